//! Send queue: admits messages to a mailbox in order and proposes them to Raft.
//!
//! The queue exists only in the memory of the node that leads the mailbox's shard.
//!
//! **First in, first out.** A session numbers its messages to a mailbox (`StreamPosition`), and the
//! queue admits them only in that order. If a frame is lost, later messages are refused until the
//! session repeats all of them in a new generation of the stream. A temporary refusal also breaks
//! the stream. Otherwise the next message would overtake the refused message.
//!
//! **Forgetting is safe.** The queue may lose any stream at any time, because the stream was
//! unused, the actor crashed or the leadership moved. The session's next message is then answered
//! with `Broken`. The session opens a new generation and repeats its unanswered messages, oldest
//! first. Messages that had already been stored are recognised by their `cid`, and are answered
//! again instead of stored again.
//!
//! **A retry is not proposed** while an earlier attempt is in flight. It shares that outcome.

use std::collections::BTreeMap;
use std::time::Duration;

use super::in_flight::{Attempt, InFlight, MessageKey, Proposal};
use super::shares::{Room, Size};
use crate::features::change::{Change, Outcome};
use crate::ids::{Conversation, DeviceId, MessageId, Number, Seq, SessionId, UserId};
use crate::message::{Accepted, Refusal, Send};
use crate::packet::{ShardEvent, StreamPosition};

/// Maximum number of remembered streams. Above it, the least recently used quarter is forgotten.
pub const STREAMS_MAX: usize = 1024;
/// Maximum number of proposed sends without an outcome. Further sends are refused as `Overloaded`.
pub const IN_FLIGHT_MAX: usize = 4096;
/// Maximum number of devices and conversations whose acknowledgements and reads wait to be merged.
/// When it is reached, they are proposed at once.
pub const PENDING_MAX: usize = 128;
/// Merge window of reads, and of acknowledgements that cause a receipt to a sender.
pub(crate) const MERGE: Duration = Duration::from_millis(50);
/// Merge window of all other acknowledgements. Longer, because no sender waits for them.
pub(crate) const MERGE_QUIET: Duration = Duration::from_millis(500);
/// Ticket of proposals whose outcome is not needed. Tickets of other proposals start at 1.
pub(crate) const NO_TICKET: u64 = 0;

/// Value of `next` in a broken stream: all further messages of its generation are refused.
const BROKEN: u32 = 0;

/// Input of the send queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Input {
    /// A session sends a message.
    Send {
        /// Session that sends it.
        session: SessionId,
        /// Position in the session's stream to this mailbox.
        position: StreamPosition,
        /// The message.
        send: Box<Send>,
        /// Server id for the message, unless the message was stored before.
        mid: MessageId,
        /// Result of the checks that the shard leader has made before, and the room for the
        /// sender. `None` if the message takes no room.
        admission: Result<Option<Room>, Refusal>,
    },
    /// A device has received all entries up to `n`.
    Acknowledge {
        /// The device.
        device: DeviceId,
        /// Newest entry that the device has.
        n: Number,
        /// Whether a sender must get a receipt for it.
        delivers: bool,
    },
    /// The user has read a conversation.
    Read {
        /// The device on which it was read, if the session is attached.
        device: Option<DeviceId>,
        /// The conversation.
        conv: Conversation,
        /// Newest message read. All messages before it count as read, too.
        seq: Seq,
    },
    /// The outcome of a proposal is known.
    Outcome {
        /// Ticket of the proposal.
        ticket: u64,
        /// The outcome.
        outcome: Outcome,
    },
    /// The node lost its leadership before the outcome of a proposal was known.
    Lost {
        /// Ticket of the proposal.
        ticket: u64,
    },
    /// The time requested with `FlushIn` has passed.
    FlushDue,
}

/// Output of the send queue. Outputs must be carried out in order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Output {
    /// Propose a change of this mailbox. The order of proposals is the order of messages.
    Propose {
        /// Number that the outcome repeats. `NO_TICKET` if the outcome is not needed.
        ticket: u64,
        /// The change.
        change: Change,
    },
    /// Send a message to a session.
    Tell(SessionId, ShardEvent),
    /// Pass in `FlushDue` after this time.
    FlushIn(Duration),
    /// The queue is idle: the actor may be stopped, unless more inputs than `handled` were sent to
    /// it. Only the actor emits this output.
    Idle {
        /// Number of inputs handled so far.
        handled: u64,
    },
}

#[derive(Debug, Clone, Copy)]
struct Stream {
    generation: u32,
    /// Next admitted `count`, or `BROKEN`.
    next: u32,
    used: u64,
}

enum Admission {
    Admitted,
    /// No answer is due: the message is old, or its outcome follows.
    Ignored,
    Broken,
}

/// Send queue of one mailbox. Held in memory only.
#[derive(Debug)]
pub struct SendQueue {
    owner: UserId,
    streams: BTreeMap<SessionId, Stream>,
    in_flight: InFlight,
    /// Last ticket used.
    tickets: u64,
    handled: u64,
    acks: BTreeMap<DeviceId, Number>,
    /// Newest message read in each conversation, and the device on which it was read.
    reads: BTreeMap<Conversation, (Seq, Option<DeviceId>)>,
    /// Time of the last flush of acknowledgements and reads.
    flushed: Option<Duration>,
    /// Time for which the next flush is requested.
    flush_at: Option<Duration>,
}

impl SendQueue {
    /// Creates the send queue of a mailbox.
    #[must_use]
    pub const fn new(owner: UserId) -> Self {
        Self {
            owner,
            streams: BTreeMap::new(),
            in_flight: InFlight::NEW,
            tickets: NO_TICKET,
            handled: 0,
            acks: BTreeMap::new(),
            reads: BTreeMap::new(),
            flushed: None,
            flush_at: None,
        }
    }

    /// Creates a send queue whose tickets start after `tickets`. So it cannot mistake the outcomes
    /// of an earlier queue's proposals for its own.
    #[must_use]
    pub const fn numbered_from(owner: UserId, tickets: u64) -> Self {
        let mut send_queue = Self::new(owner);
        send_queue.tickets = tickets;
        send_queue
    }

    /// Handles one input. `now` is a monotonic time.
    pub fn handle(&mut self, now: Duration, input: Input, out: &mut Vec<Output>) {
        self.handled += u64::from(input != Input::FlushDue);
        match input {
            Input::Send { session, position, send, mid, admission } => {
                self.send(session, position, mid, send, admission, out);
            }
            Input::Acknowledge { device, n, delivers } => {
                self.acknowledge(device, n);
                self.merge(if delivers { MERGE } else { MERGE_QUIET }, now, out);
            }
            Input::Read { device, conv, seq } => {
                let newest = self.reads.entry(conv).or_default();
                if seq > newest.0 {
                    *newest = (seq, device);
                }
                self.merge(MERGE, now, out);
            }
            Input::Outcome { ticket, outcome } => self.answer(ticket, outcome, out),
            Input::Lost { ticket } => self.lose(ticket, out),
            Input::FlushDue => {
                self.flush_at = None;
                self.flush(now, out);
            }
        }
    }

    fn send(
        &mut self,
        session: SessionId,
        position: StreamPosition,
        mid: MessageId,
        send: Box<Send>,
        admission: Result<Option<Room>, Refusal>,
        out: &mut Vec<Output>,
    ) {
        match self.admit(session, position) {
            Admission::Admitted => {}
            Admission::Ignored => return,
            Admission::Broken => {
                out.push(self.broken(session, position));
                return;
            }
        }
        let message = MessageKey::of(&send);
        let joined = self.in_flight.find(&message).map(|first| first.join((session, position)));
        let admitted = joined.unwrap_or_else(|| {
            let (room, ticket) = (admission?, self.tickets + 1);
            if self.in_flight() >= IN_FLIGHT_MAX {
                return Err(Refusal::Overloaded);
            }
            let needs = room.map(|room| (Size::of(&send.content), room));
            self.in_flight.insert(ticket, (session, position), message, needs)?;
            self.tickets = ticket;
            out.push(Output::Propose { ticket, change: Change::Append { mid, send } });
            Ok(())
        });
        if let Err(refusal) = admitted {
            if refusal.retry() {
                self.break_stream(session, position.generation);
            }
            out.push(self.sent(session, position, Err(refusal)));
        }
    }

    fn admit(&mut self, session: SessionId, position: StreamPosition) -> Admission {
        if position.generation == 0 {
            return Admission::Admitted;
        }
        let used = self.handled;
        match self.streams.get_mut(&session) {
            Some(known) if position.generation < known.generation => Admission::Ignored,
            Some(known) if position.generation == known.generation => {
                if known.next == BROKEN || position.count > known.next {
                    return Admission::Broken;
                }
                if position.count < known.next {
                    return Admission::Ignored;
                }
                (known.next, known.used) = (known.next + 1, used);
                Admission::Admitted
            }
            _ if position.count != 1 => Admission::Broken,
            known => {
                let opened = Stream { generation: position.generation, next: 2, used };
                match known {
                    Some(known) => *known = opened,
                    None => self.remember(session, opened),
                }
                Admission::Admitted
            }
        }
    }

    fn remember(&mut self, session: SessionId, stream: Stream) {
        if self.streams.len() >= STREAMS_MAX {
            let mut used: Vec<u64> = self.streams.values().map(|s| s.used).collect();
            let (_, &mut oldest_kept, _) = used.select_nth_unstable(STREAMS_MAX / 4);
            self.streams.retain(|_, s| s.used >= oldest_kept);
        }
        self.streams.insert(session, stream);
    }

    /// Refuses all further messages of this generation.
    fn break_stream(&mut self, session: SessionId, generation: u32) {
        if let Some(known) = self.streams.get_mut(&session)
            && known.generation == generation
        {
            known.next = BROKEN;
        }
    }

    fn answer(&mut self, ticket: u64, outcome: Outcome, out: &mut Vec<Output>) {
        let Some(Proposal { first, retries, .. }) = self.in_flight.remove(ticket) else {
            return;
        };
        let result = match outcome {
            Outcome::Accepted(accepted) => Ok(accepted),
            Outcome::Refused(refusal) => Err(refusal),
            Outcome::Done => Err(Refusal::Unavailable),
        };
        out.push(self.sent(first.0, first.1, result));
        let again = result.map(|accepted| Accepted { dup: true, ..accepted });
        for (session, position) in retries {
            out.push(self.sent(session, position, again));
        }
    }

    fn lose(&mut self, ticket: u64, out: &mut Vec<Output>) {
        let Some(Proposal { first, retries, .. }) = self.in_flight.remove(ticket) else {
            return;
        };
        for attempt in [first].into_iter().chain(retries) {
            self.report_loss(attempt, out);
        }
    }

    /// Tells a session that its proposal is lost. A lost generation gets a single `Broken`.
    fn report_loss(&mut self, (session, position): Attempt, out: &mut Vec<Output>) {
        if position.generation == 0 {
            out.push(self.sent(session, position, Err(Refusal::Unavailable)));
            return;
        }
        let is_reported = self.streams.get(&session).is_some_and(|known| {
            known.generation > position.generation
                || known.generation == position.generation && known.next == BROKEN
        });
        if !is_reported {
            self.break_stream(session, position.generation);
            out.push(self.broken(session, position));
        }
    }

    fn sent(
        &self,
        session: SessionId,
        position: StreamPosition,
        result: Result<Accepted, Refusal>,
    ) -> Output {
        Output::Tell(session, ShardEvent::Sent { to: self.owner.clone(), position, result })
    }

    fn broken(&self, session: SessionId, position: StreamPosition) -> Output {
        Output::Tell(
            session,
            ShardEvent::Broken { to: self.owner.clone(), generation: position.generation },
        )
    }

    fn acknowledge(&mut self, device: DeviceId, n: Number) {
        let newest = self.acks.entry(device).or_default();
        *newest = n.max(*newest);
    }

    /// Flushes at once if the last flush was at least `wait` ago. Otherwise requests a flush for
    /// the end of that time, so that further changes are merged.
    fn merge(&mut self, wait: Duration, now: Duration, out: &mut Vec<Output>) {
        let due = self.flushed.map_or(now, |flushed| flushed + wait);
        if now >= due || self.acks.len() + self.reads.len() >= PENDING_MAX {
            self.flush(now, out);
        } else if self.flush_at.is_none_or(|at| due < at) {
            self.flush_at = Some(due);
            out.push(Output::FlushIn(due - now));
        }
    }

    fn flush(&mut self, now: Duration, out: &mut Vec<Output>) {
        if !self.has_pending() {
            return;
        }
        self.flushed = Some(now);
        let acks = std::mem::take(&mut self.acks).into_iter();
        let acks = acks.map(|(device, n)| Change::Acknowledge { device, n });
        let reads = std::mem::take(&mut self.reads).into_iter();
        let reads = reads.map(|(conv, (seq, device))| Change::read(device, conv, seq));
        out.extend(acks.chain(reads).map(|change| Output::Propose { ticket: NO_TICKET, change }));
    }

    fn has_pending(&self) -> bool {
        !self.acks.is_empty() || !self.reads.is_empty()
    }

    /// Returns whether the queue can be dropped without losing a pending outcome, acknowledgement
    /// or read.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.in_flight() == 0 && !self.has_pending()
    }

    /// Returns the number of inputs handled, without `FlushDue`.
    #[must_use]
    pub const fn handled(&self) -> u64 {
        self.handled
    }

    /// Returns the owner of the mailbox.
    #[must_use]
    pub const fn owner(&self) -> &UserId {
        &self.owner
    }

    /// Returns the number of proposed sends without an outcome.
    #[must_use]
    pub fn in_flight(&self) -> usize {
        self.in_flight.tickets().len()
    }

    /// Panics if an invariant is broken.
    pub fn check(&self) {
        assert!(self.streams.len() <= STREAMS_MAX, "at most {STREAMS_MAX} streams");
        assert!(self.in_flight() <= IN_FLIGHT_MAX, "at most {IN_FLIGHT_MAX} sends in flight");
        assert!(
            self.acks.len() + self.reads.len() < PENDING_MAX,
            "fewer than {PENDING_MAX} changes wait"
        );
        assert!(
            self.flush_at.is_some() || !self.has_pending(),
            "a flush is requested for waiting changes"
        );
        assert!(
            self.in_flight.tickets().all(|t| (1..=self.tickets).contains(t)),
            "all tickets in flight were issued"
        );
        assert!(
            self.streams.values().all(|s| s.generation > 0 && s.next != 1),
            "each remembered stream was opened"
        );
    }
}

#[cfg(test)]
mod tests;
