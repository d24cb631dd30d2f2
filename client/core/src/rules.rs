//! Rules: state machine of the client, without sockets, clock or random numbers.
//!
//! Owns      the phase of the connection, event order, unanswered messages and requests,
//!           watermarks.
//! Promises  to return all effects in the order in which they must happen.
//! Never     performs an effect. `connection` does that.

mod connection_state;
mod inbound;
mod outbound;

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::Value;

use super::events::{Event, Why};
use super::outbox::Outbox;
use super::protocol::{Accepted, Fault, Letter, Request, Resume, conversation_id};
use super::reconnect::{After, Backoff, Pause, after};
use super::reorder::ReorderBuffer;
use super::request_queue::RequestQueue;
use super::watermarks::{Marks, ReadReports, Watermarks};
pub(super) use inbound::unreadable_reply;

/// Timeout for `hello` after connecting, and for the reply to `auth`.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(10);
/// Duration after which a connection counts as stable. Its loss restarts the backoff.
const STABLE_AFTER: Duration = Duration::from_secs(2);
/// Time for a frame from the node after [`Rules::reconnect`]. Later, the connection counts as lost.
const PROBE_WAIT: Duration = Duration::from_secs(3);
/// Close code with which browsers report a connection that has ended without one.
const BROKEN: u16 = 1006;
/// Close code of a connection that another one of the same device has replaced.
const REPLACED: u16 = 4305;
/// Maximum number of requests that wait for a connection or may be repeated.
const QUEUED_MAX: usize = 1_024;

/// Acknowledgement of numbered events.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Acks {
    /// Acknowledges each event after the application has received it.
    #[default]
    Taken,
    /// Acknowledges events only after a call of `ack`.
    Manual,
    /// Acknowledges nothing. For tests.
    Never,
}

/// Settings of the state machine.
#[derive(Debug, Clone)]
pub struct Settings {
    /// Name of this device.
    pub device: String,
    /// Whether the client can get a new token itself.
    pub renewable: bool,
    /// Number of nodes that are tried in turn.
    pub nodes: usize,
    /// Maximum number of unanswered messages per conversation on one connection. Others wait.
    pub window: usize,
    /// Maximum number of messages in the outbox. Further ones are refused.
    pub outbox_max: usize,
    /// Acknowledgement of numbered events.
    pub acks: Acks,
}

/// Effect to perform, in the returned order.
#[derive(Debug, Clone, PartialEq)]
#[expect(missing_docs, reason = "the fields have the names of the protocol")]
pub enum Effect {
    /// Connects to a node. With `renew`, gets a new token first.
    Dial { renew: bool },
    /// Closes the connection.
    HangUp,
    /// Selects the node for the next connection by its address.
    Prefer(String),
    /// Adds addresses of nodes for later connections.
    Learn(Vec<String>),
    /// Sends a frame, encoded by [`Rules::encode`].
    Write(Request),
    /// Stores the position, before any later frame is sent.
    Store(Resume),
    /// Sends an event to the application.
    Tell(Event),
    /// Result of a message.
    Answer { number: u64, result: Result<Accepted, Fault> },
    /// Result of a request. The frame that the client is processing has the content of `ok`.
    Reply { ticket: u64, result: Result<(), Fault> },
}

/// Phase of the connection.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Phase {
    Idle,
    Waiting(Pause),
    Dialing,
    Greeting { until: Duration },
    Authenticating { until: Duration, node: String },
    Live { since: Duration, leave_at: Option<Duration> },
    Stopped,
}

/// Purpose of an unanswered request.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Purpose {
    Auth,
    Send(u64),
    Read(String, u64),
    /// Request for the events after this number.
    Pull(u64),
    Renewal,
    Other(u64),
}

/// State machine of the client. Times are durations since its start.
#[derive(Debug)]
pub struct Rules {
    settings: Settings,
    phase: Phase,
    token: String,
    renew: bool,
    skip_resume: bool,
    auth_error: Option<Fault>,
    /// Number of logins without an answer. A node that thaws can still carry each of them out.
    abandoned_logins: u32,
    backoff: Backoff,
    entries: ReorderBuffer,
    outbox: Outbox,
    watermarks: Watermarks,
    read_reports: ReadReports,
    in_flight: BTreeMap<u64, Purpose>,
    queue: RequestQueue,
    next_id: u64,
    /// Heartbeat interval that the application has chosen.
    wanted_heartbeat: Option<Duration>,
    heartbeat: Duration,
    ping_at: Duration,
    /// Time at which the connection counts as lost, unless a frame arrives.
    silent_at: Duration,
}

impl Rules {
    /// Creates a client that continues at a stored position.
    #[must_use]
    pub fn new(settings: Settings, resume: Option<Resume>) -> Self {
        let outbox = Outbox::new(settings.window);
        let backoff = Backoff::over(settings.nodes);
        Self {
            settings,
            phase: Phase::Idle,
            token: String::new(),
            renew: true,
            skip_resume: false,
            auth_error: None,
            abandoned_logins: 0,
            backoff,
            entries: ReorderBuffer::new(resume),
            outbox,
            watermarks: Watermarks::default(),
            read_reports: ReadReports::default(),
            in_flight: BTreeMap::new(),
            queue: RequestQueue::default(),
            next_id: 0,
            wanted_heartbeat: None,
            heartbeat: Duration::from_secs(5),
            ping_at: Duration::ZERO,
            silent_at: Duration::ZERO,
        }
    }

    /// Starts the first connection attempt.
    pub fn start(&mut self, fx: &mut Vec<Effect>) {
        if self.phase == Phase::Idle {
            self.dial(fx);
        }
    }

    /// Handles a new connection. `token` is the token for `auth`.
    pub fn dialed(&mut self, token: &str, now: Duration) {
        token.clone_into(&mut self.token);
        self.renew = false;
        self.auth_error = None;
        self.phase = Phase::Greeting { until: now + LOGIN_TIMEOUT };
    }

    /// Handles a failed connection attempt. `not_before` is the minimum wait that the node demands.
    pub fn dial_failed(
        &mut self,
        why: Why,
        not_before: Duration,
        now: Duration,
        chance: f64,
        fx: &mut Vec<Effect>,
    ) {
        match &why {
            Why::Refused(fault) if !fault.retry => self.stop(why, fx),
            _ => {
                let pause = Pause::new(self.backoff.next(chance), not_before, now);
                self.reconnect_after(why, pause, now, fx);
            }
        }
    }

    /// Handles the end of the connection.
    pub fn closed(
        &mut self,
        code: Option<u16>,
        reason: String,
        now: Duration,
        chance: f64,
        fx: &mut Vec<Effect>,
    ) {
        if matches!(self.phase, Phase::Idle | Phase::Waiting(_) | Phase::Stopped) {
            return;
        }
        let why = match self.auth_error.take() {
            Some(fault) => Why::Refused(fault),
            None => Why::Closed(code, reason),
        };
        let is_broken = matches!(why, Why::Closed(None | Some(BROKEN), _));
        self.abandoned_logins +=
            u32::from(is_broken && matches!(self.phase, Phase::Authenticating { .. }));
        self.detach(fx);
        let is_own_fault = code == Some(REPLACED) && self.abandoned_logins > 0;
        self.abandoned_logins -= u32::from(is_own_fault);
        match if is_own_fault { After::Resume } else { after(code) } {
            After::Stop => self.stop(why, fx),
            After::Renew if !self.settings.renewable => self.stop(why, fx),
            next => {
                self.renew |= next == After::Renew;
                self.skip_resume |= next == After::Afresh;
                let pause = self.next_pause(now, chance);
                self.reconnect_after(why, pause, now, fx);
            }
        }
    }

    /// Sends a message, or queues it until it can be sent. Shortens a long pause of the connection
    /// or of the conversation.
    ///
    /// # Errors
    /// The outbox is full, or the client has stopped. The message is not queued.
    pub fn send(
        &mut self,
        mut letter: Letter,
        now: Duration,
        fx: &mut Vec<Effect>,
    ) -> Result<u64, Fault> {
        if self.phase == Phase::Stopped {
            return Err(Fault::here("gone", "the client has stopped", false));
        }
        if self.outbox.len() >= self.settings.outbox_max {
            return Err(Fault::here("rate_limited", "too many unanswered messages", true));
        }
        letter.to = conversation_id(&letter.to);
        let to = letter.to.clone();
        if let Phase::Waiting(pause) = &mut self.phase {
            pause.shorten();
        }
        self.outbox.shorten_pause(&to);
        let number = self.outbox.push(letter);
        self.send_next(&to, now, fx);
        Ok(number)
    }

    /// Removes a message that has never been sent. Returns false if it is too late.
    pub fn withdraw(&mut self, number: u64) -> bool {
        self.outbox.withdraw(number)
    }

    /// Stores that the user has read a conversation up to `seq`, and reports it.
    pub fn read(&mut self, conv: &str, seq: u64, fx: &mut Vec<Effect>) {
        let conv = conversation_id(conv);
        if self.read_reports.read(&conv, seq) {
            self.report_read(&conv, fx);
        }
    }

    /// Sends a request without retries. Returns the ticket of the reply.
    ///
    /// # Errors
    /// Too many requests are unanswered, or the client has stopped.
    pub fn ask(
        &mut self,
        op: &str,
        d: Value,
        now: Duration,
        fx: &mut Vec<Effect>,
    ) -> Result<u64, Fault> {
        self.check_capacity()?;
        let ticket = self.queue.push(op, d);
        self.send_queued(now, fx);
        Ok(ticket)
    }

    /// Sends a request that is safe to repeat. Returns the ticket of the reply.
    ///
    /// The client repeats the request for one minute, until a node accepts it or refuses it for
    /// good. The request also shortens a long pause of the connection.
    ///
    /// # Errors
    /// Too many requests are unanswered, or the client has stopped.
    pub fn insist(
        &mut self,
        op: &str,
        d: Value,
        now: Duration,
        fx: &mut Vec<Effect>,
    ) -> Result<u64, Fault> {
        self.check_capacity()?;
        if let Phase::Waiting(pause) = &mut self.phase {
            pause.shorten();
        }
        let ticket = self.queue.push_with_retries(op, d, now);
        self.send_queued(now, fx);
        Ok(ticket)
    }

    /// Sends a request without a reply. Without a connection, the request is dropped.
    pub fn tell(&self, op: &str, d: Value, fx: &mut Vec<Effect>) {
        if self.is_live() {
            fx.push(Effect::Write(Request::Other { id: None, op: op.to_owned(), d }));
        }
    }

    /// Handles that the application has received event `n`.
    pub fn taken(&mut self, n: u64, now: Duration) {
        if self.settings.acks == Acks::Taken {
            self.entries.store(n, now);
        }
    }

    /// Handles that the application has stored all events up to `n`.
    pub fn ack(&mut self, n: u64, now: Duration) {
        if self.settings.acks == Acks::Manual {
            self.entries.store(n, now);
        }
    }

    /// Connects without a further pause. Checks an open connection: if the node sends nothing within
    /// three seconds, the client reconnects.
    pub fn reconnect(&mut self, now: Duration) {
        self.backoff.reset();
        match &mut self.phase {
            Phase::Waiting(pause) => pause.skip(),
            Phase::Live { .. } => {
                self.ping_at = now;
                self.silent_at = self.silent_at.min(now + PROBE_WAIT);
            }
            _ => {}
        }
    }

    /// Closes the connection and stops the client.
    pub fn shut(&mut self, fx: &mut Vec<Effect>) {
        if self.phase == Phase::Stopped {
            return;
        }
        if self.is_live() {
            self.acknowledge(fx);
        }
        fx.push(Effect::HangUp);
        self.detach(fx);
        self.stop(Why::Asked, fx);
    }

    /// Handles all timers that are due.
    pub fn due(&mut self, now: Duration, chance: f64, fx: &mut Vec<Effect>) {
        self.expire_queued(now, fx);
        match self.phase {
            Phase::Waiting(Pause { until, .. }) if until <= now => self.dial(fx),
            Phase::Greeting { until } | Phase::Authenticating { until, .. } if until <= now => {
                self.abandoned_logins +=
                    u32::from(matches!(self.phase, Phase::Authenticating { .. }));
                self.disconnect(Why::Silent, now, chance, fx);
            }
            Phase::Live { leave_at: Some(at), .. } if at <= now => {
                self.acknowledge(fx);
                fx.push(Effect::HangUp);
                self.detach(fx);
                let pause = Pause::new(Duration::ZERO, Duration::ZERO, now);
                self.reconnect_after(Why::GoAway, pause, now, fx);
            }
            Phase::Live { .. } if self.silent_at <= now => {
                self.disconnect(Why::Silent, now, chance, fx);
            }
            Phase::Live { .. } => self.due_live(now, fx),
            _ => {}
        }
    }

    /// Returns the earliest time at which `due` may have work.
    #[must_use]
    pub fn wake(&self) -> Option<Duration> {
        let phase = match &self.phase {
            Phase::Waiting(Pause { until, .. }) => Some(*until),
            Phase::Greeting { until } | Phase::Authenticating { until, .. } => Some(*until),
            Phase::Live { leave_at, .. } => {
                let acks =
                    if self.settings.acks == Acks::Never { None } else { self.entries.wake() };
                let times =
                    [*leave_at, Some(self.silent_at), Some(self.ping_at), acks, self.outbox.wake()];
                times.into_iter().flatten().min()
            }
            Phase::Idle | Phase::Dialing | Phase::Stopped => None,
        };
        [phase, self.queue.wake(self.is_live())].into_iter().flatten().min()
    }

    /// Returns whether the reply `re` belongs to a request of the application.
    #[must_use]
    pub fn is_question(&self, re: u64) -> bool {
        matches!(self.in_flight.get(&re), Some(Purpose::Other(_)))
    }

    /// Returns whether the connection is authenticated.
    #[must_use]
    pub fn is_live(&self) -> bool {
        matches!(self.phase, Phase::Live { .. })
    }

    /// Returns whether the client has stopped for good.
    #[must_use]
    pub fn is_stopped(&self) -> bool {
        self.phase == Phase::Stopped
    }

    /// Returns the number of unanswered messages.
    #[must_use]
    pub fn unanswered(&self) -> usize {
        self.outbox.len()
    }

    /// Returns the unanswered messages, oldest first.
    pub fn letters(&self) -> impl Iterator<Item = &Letter> {
        self.outbox.letters()
    }

    /// Returns the number of repeated events since the last call. The client drops them.
    pub fn take_duplicates(&mut self) -> u64 {
        std::mem::take(&mut self.entries.duplicates)
    }

    /// Returns the stored position without its mark, which [`Connection::position`](crate::Connection::position) adds.
    #[must_use]
    pub fn position(&self) -> Option<Resume> {
        self.entries.position()
    }

    /// Returns the number of the newest event in order.
    #[must_use]
    pub fn last(&self) -> u64 {
        self.entries.last()
    }

    /// Returns the watermarks of a conversation.
    #[must_use]
    pub fn marks(&self, conv: &str) -> Marks {
        self.watermarks.of(conv)
    }

    /// Checks the invariants.
    pub fn check(&self) {
        self.entries.check();
        self.outbox.check();
        // Invariant: only a connection has unanswered requests.
        debug_assert!(
            self.in_flight.is_empty()
                || matches!(self.phase, Phase::Live { .. } | Phase::Authenticating { .. })
        );
    }
}

fn increment(next: &mut u64) -> u64 {
    *next += 1;
    *next
}

fn connection_lost() -> Fault {
    Fault::here("unavailable", "connection lost before the reply", true)
}
