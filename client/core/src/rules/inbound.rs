//! Inbound: reactions to frames from the node.

use std::time::Duration;

use super::{Effect, LOGIN_TIMEOUT, Phase, Purpose, Rules, increment};
use crate::events::{Event, Why};
use crate::outbox::Refusal;
use crate::protocol::{Accepted, Entry, Fault, Frame, Hello, Reply, Signal, Welcome};
use crate::watermarks::{ReadReports, Watermarks};

impl Rules {
    /// Handles a frame from the node.
    pub fn arrived(&mut self, frame: Frame, now: Duration, chance: f64, fx: &mut Vec<Effect>) {
        self.silent_at = now + self.silence_timeout();
        match frame {
            Frame::Ok { re, with } => self.succeeded(re, with, now, fx),
            Frame::Err { re: Some(re), fault } => self.failed(re, fault, now, chance, fx),
            Frame::Err { re: None, fault } => {
                if fault.retry {
                    let wait = Duration::from_millis(fault.retry_after_ms.unwrap_or_default());
                    self.entries.repeat_ack(now + wait);
                }
                fx.push(Effect::Tell(Event::Fault(fault)));
            }
            Frame::Entry { n, entry } => {
                for (n, entry) in self.entries.arrive(n, entry, now) {
                    self.deliver(n, entry, fx);
                }
            }
            Frame::Signal(signal) => self.signal_received(signal, now, fx),
            Frame::Unreadable { n: Some(n), why, .. } => {
                for (n, entry) in self.entries.arrive(n, Entry::Unreadable { why }, now) {
                    self.deliver(n, entry, fx);
                }
            }
            Frame::Unreadable { re, why, .. } => self.unreadable(re, why, now, chance, fx),
        }
    }

    /// Handles a frame that cannot be decoded and has no readable `n`.
    fn unreadable(
        &mut self,
        re: Option<u64>,
        why: String,
        now: Duration,
        chance: f64,
        fx: &mut Vec<Effect>,
    ) {
        fx.push(Effect::Tell(Event::Unreadable { n: None, why: why.clone() }));
        match re {
            Some(re) => self.failed(re, unreadable_reply(&why), now, chance, fx),
            None => self.entries.unreadable(why, now),
        }
    }

    fn succeeded(&mut self, re: u64, with: Reply, now: Duration, fx: &mut Vec<Effect>) {
        let Some(purpose) = self.in_flight.remove(&re) else {
            return;
        };
        match (purpose, with) {
            (Purpose::Auth, Reply::Welcome(welcome)) => self.logged_in(&welcome, now, fx),
            (Purpose::Send(number), Reply::Accepted(accepted)) => {
                self.accepted(number, accepted, now, fx);
            }
            (Purpose::Read(conv, seq), _) => {
                if self.read_reports.answered(&conv, seq) {
                    self.report_read(&conv, fx);
                }
            }
            (Purpose::Other(ticket), _) => {
                self.queue.answered(ticket);
                fx.push(Effect::Reply { ticket, result: Ok(()) });
            }
            (Purpose::Renewal, Reply::Welcome(welcome)) => self.set_heartbeat(&welcome, now),
            (Purpose::Pull(after), _) => {
                for (n, entry) in self.entries.pulled(after, now) {
                    self.deliver(n, entry, fx);
                }
            }
            // An unexpected result counts as no reply. The timeouts of `auth` and `send` handle it.
            (Purpose::Auth | Purpose::Send(_) | Purpose::Renewal, _) => {}
        }
    }

    fn failed(&mut self, re: u64, fault: Fault, now: Duration, chance: f64, fx: &mut Vec<Effect>) {
        let Some(purpose) = self.in_flight.remove(&re) else {
            return;
        };
        match purpose {
            Purpose::Auth if fault.retry => self.disconnect(Why::Refused(fault), now, chance, fx),
            // The client sent a wrong field. The same `auth` would fail again.
            Purpose::Auth if fault.code == "bad_request" => {
                fx.push(Effect::HangUp);
                self.detach(fx);
                self.stop(Why::Refused(fault), fx);
            }
            // The node closes the connection next. The close code selects the reaction.
            Purpose::Auth => self.auth_error = Some(fault),
            Purpose::Send(number) => {
                let to = self.outbox.letter(number).map(|letter| letter.to.clone());
                let refusal = self.outbox.refused(number, re, fault, now, chance);
                match (refusal, to) {
                    (Refusal::Final(fault), Some(to)) => {
                        fx.push(Effect::Answer { number, result: Err(fault) });
                        self.send_next(&to, now, fx);
                    }
                    (Refusal::Paused(fault, retry_in), Some(conv)) => {
                        fx.push(Effect::Tell(Event::Delayed { conv, fault, retry_in }));
                    }
                    _ => {}
                }
            }
            Purpose::Read(conv, seq) => {
                // After a temporary refusal, the next `read` or login repeats the report.
                self.read_reports.answered(&conv, if fault.retry { 0 } else { seq });
            }
            Purpose::Pull(_) => {}
            Purpose::Renewal => fx.push(Effect::Tell(Event::Fault(fault))),
            Purpose::Other(ticket) => {
                let error = self.queue.refused(ticket, fault, now, chance);
                fx.extend(error.map(|fault| Effect::Reply { ticket, result: Err(fault) }));
            }
        }
    }

    fn logged_in(&mut self, welcome: &Welcome, now: Duration, fx: &mut Vec<Effect>) {
        let Phase::Authenticating { node, .. } = &self.phase else {
            return;
        };
        let node = node.clone();
        self.phase = Phase::Live { since: now, leave_at: None };
        self.skip_resume = false;
        self.set_heartbeat(welcome, now);
        self.ping_at = now + self.ping_interval();
        let fresh = self.entries.attach(welcome, now);
        let Welcome { n, head, resumed, .. } = *welcome;
        fx.push(Effect::Tell(Event::Connected { node, n, head, resumed }));
        if fresh {
            let reason = welcome.reason.clone().unwrap_or_else(|| "unknown_epoch".to_owned());
            if reason == "unknown_epoch" {
                // The new log gives the same numbers to other messages.
                self.watermarks = Watermarks::default();
                self.read_reports = ReadReports::default();
            }
            fx.push(Effect::Tell(Event::Fresh { n, reason }));
        }
        let mut sends = Vec::new();
        let next_id = &mut self.next_id;
        self.outbox.send_all(now, &mut || increment(next_id), &mut sends);
        self.write_sends(sends, fx);
        for conv in self.read_reports.unconfirmed() {
            self.report_read(&conv, fx);
        }
        self.send_queued(now, fx);
    }

    fn set_heartbeat(&mut self, welcome: &Welcome, now: Duration) {
        if let Some(interval_ms) = welcome.heartbeat_ms {
            self.heartbeat = Duration::from_millis(interval_ms.max(10));
            self.silent_at = now + self.silence_timeout();
        }
    }

    fn accepted(&mut self, number: u64, accepted: Accepted, now: Duration, fx: &mut Vec<Effect>) {
        let Some(to) = self.outbox.letter(number).map(|letter| letter.to.clone()) else {
            return;
        };
        self.outbox.accepted(number, now);
        let seq = accepted.seq;
        fx.push(Effect::Answer { number, result: Ok(accepted) });
        self.raise_watermarks(to.clone(), seq, 0, 0, fx);
        self.send_next(&to, now, fx);
    }

    fn deliver(&mut self, n: u64, entry: Entry, fx: &mut Vec<Effect>) {
        match entry {
            Entry::Message(message) => fx.push(Effect::Tell(Event::Message { n, message })),
            Entry::Sent(sent) => {
                let (conv, seq) = (sent.conv.clone(), sent.seq);
                fx.push(Effect::Tell(Event::Sent { n, sent }));
                self.raise_watermarks(conv, seq, 0, 0, fx);
            }
            Entry::Receipt(receipt) => {
                let (conv, delivered, read) =
                    (receipt.conv.clone(), receipt.delivered, receipt.read);
                fx.push(Effect::Tell(Event::Receipt { n, receipt }));
                self.raise_watermarks(conv, 0, delivered, read, fx);
            }
            Entry::Group(change) => fx.push(Effect::Tell(Event::Group { n, change })),
            Entry::Expired(expired) => fx.push(Effect::Tell(Event::Expired { n, expired })),
            Entry::Erased(erased) => fx.push(Effect::Tell(Event::Erased { n, erased })),
            Entry::Other { ev, d } => fx.push(Effect::Tell(Event::Other { n, ev, d })),
            Entry::Unreadable { why } => {
                fx.push(Effect::Tell(Event::Unreadable { n: Some(n), why }));
            }
        }
    }

    fn raise_watermarks(
        &mut self,
        conv: String,
        sent: u64,
        delivered: u64,
        read: u64,
        fx: &mut Vec<Effect>,
    ) {
        if let Some(marks) = self.watermarks.raise(&conv, sent, delivered, read) {
            fx.push(Effect::Tell(Event::Ticks { conv, marks }));
        }
    }

    fn signal_received(&mut self, signal: Signal, now: Duration, fx: &mut Vec<Effect>) {
        match signal {
            Signal::Hello(hello) => self.hello_received(hello, now, fx),
            Signal::Pong { head, .. } => self.entries.pong(head, now),
            Signal::CaughtUp { n } => {
                self.entries.caught_up(n, now);
                fx.push(Effect::Tell(Event::CaughtUp { n }));
            }
            Signal::GoAway { wait_ms, url } => {
                fx.extend(url.map(Effect::Prefer));
                if let Phase::Live { leave_at, .. } = &mut self.phase {
                    leave_at.get_or_insert(now + Duration::from_millis(wait_ms));
                }
            }
            Signal::Presence(presence) => fx.push(Effect::Tell(Event::Presence(presence))),
            Signal::Typing(typing) => fx.push(Effect::Tell(Event::Typing(typing))),
            Signal::Other { ev, d } => fx.push(Effect::Tell(Event::Signal { ev, d })),
        }
    }

    fn hello_received(&mut self, hello: Hello, now: Duration, fx: &mut Vec<Effect>) {
        if !matches!(self.phase, Phase::Greeting { .. }) {
            return;
        }
        self.heartbeat = Duration::from_millis(hello.heartbeat_ms.max(10));
        self.phase = Phase::Authenticating { until: now + LOGIN_TIMEOUT, node: hello.node };
        if !hello.nodes.is_empty() {
            fx.push(Effect::Learn(hello.nodes));
        }
        let resume = if self.skip_resume { None } else { self.entries.position() };
        self.authenticate(Purpose::Auth, resume, fx);
    }
}

/// Returns the error of a request whose reply cannot be decoded.
pub(crate) fn unreadable_reply(why: &str) -> Fault {
    Fault::here("internal", &format!("unreadable reply: {why}"), true)
}
