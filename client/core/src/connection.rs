//! Connection: performs the effects of the rules, with a real socket and clock.
//!
//! Owns      the socket or the attempts to open one, the frames to send, and one timer.
//! Promises  that `step` is cancel-safe: dropping its future loses nothing.
//! Never     decides: `Rules` and `Watchdog` do. Never spawns a task: all work happens inside `step`.
//!
//! A load generator runs thousands of connections, each in its own loop. So this is no task.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use futures_util::{Sink, Stream};
use serde_json::{Value, json};
use tokio::time::Sleep;
use tokio_tungstenite::tungstenite::{self, Message as Packet};

use super::dial::{Credential, Dial, DialError, Socket, packet};
use super::dial_race::{self, AfterFailure, Race, Winner};
use super::event_marks::EventMarks;
use super::events::Event;
use super::expired_ranges::ExpiredRanges;
use super::nodes::Nodes;
use super::options::{Options, Seen};
use super::protocol::{Accepted, Entry, Fault, Frame, Letter, Request, Resume};
use super::rules::{Effect, Rules, Settings, unreadable_reply};
use super::watchdog::{Step, Watchdog};
use super::{clock, frames};

/// Result of a step.
#[derive(Debug, Clone, PartialEq)]
#[expect(missing_docs, reason = "the fields have the names of the protocol")]
pub enum Happened {
    /// Event for the application.
    Event(Event),
    /// Result of a message, by the number that [`Connection::send`] returned.
    Answered { number: u64, result: Result<Accepted, Fault> },
    /// Result of a request, by the ticket that [`Connection::ask`] or [`Connection::insist`]
    /// returned.
    Replied { ticket: u64, result: Result<Value, Fault> },
}

enum Transport {
    None,
    Dialing(Race),
    Open(Box<Socket>),
    /// The client has closed the connection. The close frame still has to be sent.
    Closing(Box<Socket>),
}

/// Client without a background task, for applications that drive it themselves.
///
/// [`Client`](crate::Client) is easier to use.
pub struct Connection {
    options: Options,
    rules: Rules,
    start: Instant,
    transport: Transport,
    watchdog: Watchdog,
    /// Attempt to replace a silent connection.
    standby: Option<Race>,
    pub(super) nodes: Nodes,
    pub(super) token: Option<String>,
    pub(super) expired: ExpiredRanges,
    marks: EventMarks,
    unsent: VecDeque<Packet>,
    unflushed: bool,
    results: VecDeque<Happened>,
    events: VecDeque<Event>,
    timer: Option<Pin<Box<Sleep>>>,
    timer_at: Option<Duration>,
    effects: Vec<Effect>,
}

impl Connection {
    /// Creates a client. Its first step connects.
    #[must_use]
    pub fn new(options: Options) -> Self {
        let settings = Settings {
            device: options.device.clone(),
            renewable: matches!(options.credential, Credential::Password { .. }),
            nodes: options.urls.len(),
            window: options.window,
            outbox_max: options.outbox_max,
            acks: options.acks,
        };
        let mut marks = EventMarks::default();
        if let Some(Resume { n, mark: Some(mark), .. }) = options.resume {
            marks.add(n, mark);
        }
        let mut connection = Self {
            rules: Rules::new(settings, options.resume.clone()).with_heartbeat(options.heartbeat),
            nodes: Nodes::new(options.urls.clone()),
            options,
            start: clock::monotonic(),
            transport: Transport::None,
            watchdog: Watchdog::default(),
            standby: None,
            token: None,
            expired: ExpiredRanges::default(),
            marks,
            unsent: VecDeque::new(),
            unflushed: false,
            results: VecDeque::new(),
            events: VecDeque::new(),
            timer: None,
            timer_at: None,
            effects: Vec::new(),
        };
        connection.with_rules(|rules, _, _, fx| rules.start(fx));
        connection
    }

    /// Returns the position at which a later client can resume. `None` before the first login.
    #[must_use]
    pub fn position(&self) -> Option<Resume> {
        self.rules.position().map(|position| self.marks.marked(position))
    }

    /// Returns the state machine, to read its state.
    #[must_use]
    pub fn rules(&self) -> &Rules {
        &self.rules
    }

    /// Returns the known addresses of nodes, the present one first.
    #[must_use]
    pub fn nodes(&self) -> Vec<String> {
        self.nodes.all()
    }

    /// Waits for the next event or result. `None` after the client has stopped.
    pub async fn step(&mut self) -> Option<Happened> {
        self.step_if(true).await
    }

    /// Like [`Connection::step`], but returns events only if `room` is true.
    pub async fn step_if(&mut self, room: bool) -> Option<Happened> {
        poll_fn(|cx| self.poll_step(cx, room)).await
    }

    /// Returns a waiting event or result without doing any work. A returned event is acknowledged
    /// later.
    pub fn take(&mut self, room: bool) -> Option<Happened> {
        if let Some(answer) = self.results.pop_front() {
            return Some(answer);
        }
        if !room {
            return None;
        }
        let event = self.events.pop_front()?;
        if let Some(n) = event.n() {
            self.rules.taken(n, self.start.elapsed());
        }
        Some(Happened::Event(event))
    }

    /// Returns the number of repeated events since the last call. The client drops them.
    pub fn take_duplicates(&mut self) -> u64 {
        self.rules.take_duplicates()
    }

    /// Sends a message. Returns its number, which the result repeats.
    ///
    /// # Errors
    /// The outbox is full, or the client has stopped.
    pub fn send(&mut self, letter: Letter) -> Result<u64, Fault> {
        self.with_rules(|rules, now, _, fx| rules.send(letter, now, fx))
    }

    /// Removes a message that has never been sent, by its number. Returns false if it is too late.
    pub fn withdraw(&mut self, number: u64) -> bool {
        self.rules.withdraw(number)
    }

    /// Reports that the user has read a conversation up to `seq`.
    pub fn read(&mut self, conv: &str, seq: u64) {
        self.with_rules(|rules, _, _, fx| rules.read(conv, seq, fx));
    }

    /// Sends a request without retries. Returns its ticket, which the result repeats.
    ///
    /// # Errors
    /// Too many requests are unanswered, or the client has stopped.
    pub fn ask(&mut self, op: &str, d: Value) -> Result<u64, Fault> {
        self.with_rules(|rules, now, _, fx| rules.ask(op, d, now, fx))
    }

    /// Sends a request that is safe to repeat, with retries for one minute. Returns its ticket.
    ///
    /// # Errors
    /// Too many requests are unanswered, or the client has stopped.
    pub fn insist(&mut self, op: &str, d: Value) -> Result<u64, Fault> {
        self.with_rules(|rules, now, _, fx| rules.insist(op, d, now, fx))
    }

    /// Sends a request without a reply. Without a connection, the request is dropped.
    pub fn tell(&mut self, op: &str, d: Value) {
        self.with_rules(|rules, _, _, fx| rules.tell(op, d, fx));
    }

    /// Acknowledges all events up to `n`. Only needed with [`Acks::Manual`](crate::Acks::Manual).
    pub fn ack(&mut self, n: u64) {
        self.with_rules(|rules, now, _, _| rules.ack(n, now));
    }

    /// Uses a newer access token of the same user, also for the open connection.
    pub fn renew_token(&mut self, token: &str) {
        self.token = Some(token.to_owned());
        if let Credential::Token(old) = &mut self.options.credential {
            token.clone_into(old);
        }
        self.with_rules(|rules, _, _, fx| rules.renew_token(token, fx));
    }

    /// Connects without a further pause, or checks the open connection, after the device wakes up.
    pub fn reconnect(&mut self) {
        self.with_rules(|rules, now, _, _| rules.reconnect(now));
    }

    /// Closes the connection. Further steps send the close frame, until one returns `None`.
    pub fn shut(&mut self) {
        self.with_rules(|rules, _, _, fx| rules.shut(fx));
    }

    /// Breaks the connection like a network failure, for tests. The client reconnects.
    pub fn cut(&mut self) {
        if matches!(self.transport, Transport::Open(_)) {
            self.transport = Transport::None;
            self.ended(None, "cut".to_owned());
        }
    }

    fn with_rules<T>(
        &mut self,
        act: impl FnOnce(&mut Rules, Duration, f64, &mut Vec<Effect>) -> T,
    ) -> T {
        let mut effects = std::mem::take(&mut self.effects);
        let now = self.start.elapsed();
        let chance = rand::Rng::random(&mut rand::rng());
        let answer = act(&mut self.rules, now, chance, &mut effects);
        for effect in effects.drain(..) {
            self.perform(effect, None);
        }
        self.effects = effects;
        answer
    }

    fn perform(&mut self, effect: Effect, frame: Option<&[u8]>) {
        match effect {
            Effect::Dial { renew } => self.dial(renew),
            Effect::HangUp => self.hang_up(),
            Effect::Prefer(url) => self.nodes.prefer(&url),
            Effect::Learn(urls) => self.nodes.greeted(&urls),
            Effect::Write(mut request) => {
                if self.rules.is_waiting() || matches!(request, Request::Ping { .. }) {
                    self.watchdog.asked(self.start.elapsed());
                }
                if let Request::Auth { resume, .. } = &mut request {
                    *resume = resume.take().map(|stored| self.marks.for_login(stored));
                }
                let bytes = self.rules.encode(&request, self.options.format);
                self.observe(Seen::Out(&bytes));
                self.unsent.push_back(packet(bytes, self.options.format));
            }
            Effect::Store(position) => {
                self.marks.forget_before(position.n);
                if let Some(keeper) = &self.options.keeper {
                    keeper(&self.marks.marked(position));
                }
            }
            Effect::Tell(event) => self.tell_application(event),
            Effect::Answer { number, result } => {
                self.results.push_back(Happened::Answered { number, result });
            }
            Effect::Reply { ticket, result } => {
                let format = self.options.format;
                let result = match (result, frame) {
                    (Ok(()), Some(bytes)) => frames::decode_ok(bytes, format)
                        .map_err(|error| unreadable_reply(&error.to_string())),
                    (result, _) => result.map(|()| Value::Null),
                };
                self.results.push_back(Happened::Replied { ticket, result });
            }
        }
    }

    /// Adds an event for the application. If too many wait, events without a number are dropped.
    /// The node limits the number of the others.
    fn tell_application(&mut self, event: Event) {
        if let Event::Signal { ev, d } = &event
            && ev == "nodes"
            && let Ok(urls) = serde_json::from_value::<Vec<String>>(d["urls"].clone())
        {
            self.nodes.replace(&urls);
        }
        if let Event::Fresh { reason, .. } = &event {
            self.marks = EventMarks::default();
            if reason == "unknown_epoch" {
                self.expired.clear();
            }
        }
        let ephemeral = matches!(
            event,
            Event::Presence(_)
                | Event::Typing(_)
                | Event::Signal { .. }
                | Event::Fault(_)
                | Event::Unreadable { n: None, .. }
                | Event::Delayed { .. }
        );
        if !ephemeral || self.events.len() < self.options.events_max {
            self.events.push_back(event);
        }
    }

    fn dial(&mut self, renew: bool) {
        let dial = self.dial_to(self.nodes.current(), self.token.clone().filter(|_| !renew));
        // A login by password is expensive for the nodes, so only one at a time gets it.
        let has_token = dial.token.is_some() || matches!(dial.credential, Credential::Token(_));
        let others = self.nodes.all().into_iter().skip(1).filter(|_| has_token).collect();
        self.unsent.clear();
        self.transport = Transport::Dialing(dial_race::start(dial, others, AfterFailure::GiveUp));
    }

    fn dial_to(&self, url: &str, token: Option<String>) -> Dial {
        Dial {
            url: url.to_owned(),
            user: self.options.user.clone(),
            device: self.options.device.clone(),
            label: self.options.label.clone(),
            credential: self.options.credential.clone(),
            token,
            format: self.options.format,
        }
    }

    fn hang_up(&mut self) {
        self.stop_watching();
        self.transport = match std::mem::replace(&mut self.transport, Transport::None) {
            Transport::Open(socket) => {
                self.unsent.push_back(Packet::Close(None));
                self.observe(Seen::Ended);
                self.nodes.lost();
                Transport::Closing(socket)
            }
            _ => Transport::None,
        };
    }

    fn ended(&mut self, code: Option<u16>, reason: String) {
        self.stop_watching();
        self.observe(Seen::Ended);
        self.unsent.clear();
        self.nodes.lost();
        self.with_rules(|rules, now, chance, fx| rules.closed(code, reason, now, chance, fx));
    }

    fn stop_watching(&mut self) {
        self.watchdog.closed();
        self.standby = None;
    }

    fn observe(&self, seen: Seen<'_>) {
        if let Some(observer) = &self.options.observer {
            observer(seen);
        }
    }
}

/// Maximum number of frames to read before their events are returned.
const READ_BATCH: usize = 64;

impl Connection {
    fn poll_step(&mut self, cx: &mut Context<'_>, room: bool) -> Poll<Option<Happened>> {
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
        let (frame, mark) = frames::decode_marked(bytes, format)
            .unwrap_or_else(|error| (frames::outline(bytes, format, &error), None));
        if let (Frame::Entry { n, .. }, Some(mark)) = (&frame, mark)
            && !self.marks.add(*n, mark)
        {
            self.transport = Transport::None;
            return self.ended(None, "the server has gone back to an older state".to_owned());
        }
        match &frame {
            Frame::Entry { entry: Entry::Receipt(receipt), .. } => {
                self.expired.add(&receipt.conv, &receipt.expired);
            }
            Frame::Entry { entry: Entry::Expired(it), .. } if it.conv.starts_with("u:") => {
                self.expired.add(&it.conv, &[it.seq..=it.seq]);
            }
            _ => {}
        }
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
