//! Step: the work of a connection between two waits. Connects, reads, writes and handles timers.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures_util::{Sink, Stream};
use serde_json::json;
use tokio_tungstenite::tungstenite::{self, Message as Packet};

use super::{Connection, Happened, Transport};
use crate::dial::DialError;
use crate::dial_race::{self, AfterFailure, Winner};
use crate::frames;
use crate::options::Seen;
use crate::protocol::Frame;
use crate::rules::Rules;
use crate::watchdog::Step;

/// Maximum number of frames to read before their events are returned.
const READ_BATCH: usize = 64;

impl Connection {
    pub(super) fn poll_step(&mut self, cx: &mut Context<'_>, room: bool) -> Poll<Option<Happened>> {
        loop {
            let moved = self.poll_transport(cx) || self.poll_standby(cx);
            self.poll_write(cx);
            if let Some(happened) = self.take(room) {
                return Poll::Ready(Some(happened));
            }
            let over = self.rules.is_stopped() && self.events.is_empty();
            if over && matches!(self.transport, Transport::None) {
                return Poll::Ready(None);
            }
            if !moved && self.poll_timer(cx).is_pending() {
                return Poll::Pending;
            }
        }
    }

    /// Connects or reads. Returns whether there may be more to do.
    fn poll_transport(&mut self, cx: &mut Context<'_>) -> bool {
        match &mut self.transport {
            Transport::None => false,
            Transport::Dialing(dialing) => match dialing.as_mut().poll(cx) {
                Poll::Pending => false,
                Poll::Ready(outcome) => {
                    self.dialed(outcome);
                    true
                }
            },
            Transport::Closing(_) => false,
            Transport::Open(_) => self.poll_read(cx),
        }
    }

    fn dialed(&mut self, outcome: Result<Winner, DialError>) {
        self.transport = Transport::None;
        match outcome {
            Ok(winner) => {
                let token = winner.token.clone();
                self.adopt(winner);
                self.token = Some(token.clone());
                self.with_rules(|rules, now, _, _| rules.dialed(&token, now));
            }
            Err(DialError { why, not_before }) => {
                self.nodes.failed();
                self.with_rules(|rules, now, chance, fx| {
                    rules.dial_failed(why, not_before, now, chance, fx);
                });
            }
        }
    }

    /// Changes to the standby connection if that is open. Returns whether it did.
    fn poll_standby(&mut self, cx: &mut Context<'_>) -> bool {
        let Some(Poll::Ready(outcome)) = self.standby.as_mut().map(|race| race.as_mut().poll(cx))
        else {
            return false;
        };
        self.standby = None;
        // After a failure, the timeout of the heartbeat ends the connection.
        let Ok(mut winner) = outcome else { return false };
        winner.silent.push(self.nodes.current().to_owned());
        self.with_rules(|rules, now, _, fx| rules.switch(now, fx));
        self.unsent.clear();
        self.adopt(winner);
        true
    }

    fn adopt(&mut self, Winner { socket, url, silent, .. }: Winner) {
        self.nodes.reached(&url, &silent);
        self.observe(Seen::Opened(&url));
        self.transport = Transport::Open(Box::new(socket));
    }

    fn poll_read(&mut self, cx: &mut Context<'_>) -> bool {
        for _ in 0..READ_BATCH {
            let Transport::Open(socket) = &mut self.transport else {
                return true;
            };
            match Pin::new(socket.as_mut()).poll_next(cx) {
                Poll::Pending => return false,
                Poll::Ready(Some(Ok(packet))) => self.received(packet),
                Poll::Ready(Some(Err(e))) => {
                    self.transport = Transport::None;
                    self.ended(None, e.to_string());
                }
                Poll::Ready(None) => {
                    self.transport = Transport::None;
                    self.ended(None, "the connection ended".to_owned());
                }
            }
        }
        true
    }

    fn received(&mut self, packet: Packet) {
        match packet {
            Packet::Text(text) => self.frame(text.as_bytes()),
            Packet::Binary(bytes) => self.frame(&bytes),
            Packet::Close(frame) => {
                let (code, reason) = frame.map_or((None, String::new()), |frame| {
                    (Some(frame.code.into()), frame.reason.as_str().to_owned())
                });
                // The WebSocket library has queued the reply to the close frame. It must still be
                // sent.
                if let Transport::Open(socket) =
                    std::mem::replace(&mut self.transport, Transport::None)
                {
                    self.transport = Transport::Closing(socket);
                }
                self.unflushed = true;
                self.ended(code, reason);
            }
            Packet::Ping(_) | Packet::Pong(_) | Packet::Frame(_) => self.unflushed = true,
        }
    }

    fn frame(&mut self, bytes: &[u8]) {
        self.observe(Seen::In(bytes));
        let format = self.options.format;
        let frame = frames::decode(bytes, format)
            .unwrap_or_else(|error| frames::outline(bytes, format, &error));
        let mut effects = std::mem::take(&mut self.effects);
        let now = self.start.elapsed();
        let chance = match &frame {
            Frame::Err { .. } | Frame::Unreadable { .. } => rand::Rng::random(&mut rand::rng()),
            _ => 0.5,
        };
        self.rules.arrived(frame, now, chance, &mut effects);
        self.watchdog.heard(self.rules.is_waiting(), now);
        self.standby = None;
        for effect in effects.drain(..) {
            self.perform(effect, Some(bytes));
        }
        self.effects = effects;
    }

    /// Sends waiting frames, as far as the socket accepts them.
    fn poll_write(&mut self, cx: &mut Context<'_>) {
        match self.poll_send(cx) {
            Poll::Pending | Poll::Ready(Ok(())) => {}
            Poll::Ready(Err(e)) => {
                let was_open = matches!(self.transport, Transport::Open(_));
                self.transport = Transport::None;
                self.unsent.clear();
                if was_open {
                    self.ended(None, e.to_string());
                }
                cx.waker().wake_by_ref();
            }
        }
        // The close frame gets one attempt. The client does not wait for a slow node.
        if matches!(self.transport, Transport::Closing(_)) {
            self.transport = Transport::None;
            self.unsent.clear();
        }
    }

    fn poll_send(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), tungstenite::Error>> {
        let (Transport::Open(socket) | Transport::Closing(socket)) = &mut self.transport else {
            self.unflushed = false;
            return Poll::Ready(Ok(()));
        };
        let mut socket = Pin::new(socket.as_mut());
        while !self.unsent.is_empty() {
            ready!(socket.as_mut().poll_ready(cx))?;
            let Some(packet) = self.unsent.pop_front() else {
                break;
            };
            socket.as_mut().start_send(packet)?;
            self.unflushed = true;
        }
        if self.unflushed {
            ready!(socket.as_mut().poll_flush(cx))?;
            self.unflushed = false;
        }
        Poll::Ready(Ok(()))
    }

    fn start_standby(&mut self) {
        let mut urls = self.nodes.for_standby().into_iter();
        let first = urls.next().map(|url| self.dial_to(&url, self.token.clone()));
        self.standby =
            first.map(|first| dial_race::start(first, urls.collect(), AfterFailure::GoOn));
    }

    /// Handles the timers of the rules. Ready if one was due.
    fn poll_timer(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let Some(wake) = self.rules.wake().into_iter().chain(self.watchdog.wake()).min() else {
            return Poll::Pending;
        };
        let now = self.start.elapsed();
        if wake <= now {
            self.with_rules(Rules::due);
            match self.watchdog.due(now) {
                Some(Step::Probe) => self.tell("ping", json!({})),
                Some(Step::Standby) => self.start_standby(),
                None => {}
            }
            return Poll::Ready(());
        }
        // An earlier timer stays: setting it again costs more than one unnecessary wake-up.
        if self.timer_at.is_none_or(|armed| armed > wake || armed <= now) {
            let deadline = tokio::time::Instant::from_std(self.start + wake);
            match &mut self.timer {
                Some(timer) => timer.as_mut().reset(deadline),
                None => self.timer = Some(Box::pin(tokio::time::sleep_until(deadline))),
            }
            self.timer_at = Some(wake);
        }
        let Some(timer) = &mut self.timer else {
            return Poll::Pending;
        };
        ready!(timer.as_mut().poll(cx));
        self.timer_at = None;
        Poll::Ready(())
    }
}
