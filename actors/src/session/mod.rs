//! Client session: state of one client connection, with its attachment and unanswered requests.
//!
//! Owns      volatile state only: entries sent and acknowledged, requests in flight, subscriptions.
//! Promises  entries reach the client once and in order. Each request is answered once. Of two
//!           messages to one recipient, the later never overtakes the earlier, even when leaders,
//!           links or nodes fail. Without a leader, the session waits for the news of one, and
//!           ends only if its node is cut off.
//! Never     reads a clock, draws a random number, or uses a socket: the gateway and the simulation
//!           drive it.
//! Fails by  ending with its socket. The client reconnects with `resume` and repeats unanswered
//!           messages with the same `cid`s.
//!
//! Generations: each attachment and each stream of sends carries a number that grows whenever the
//! session starts over. Late packets of an earlier attempt have an older number and are dropped.

mod cids;
#[doc(hidden)]
pub mod message_order;
mod rules;
mod streams;
#[cfg(test)]
mod tests;

use std::ops::RangeInclusive;
use std::time::Duration;

pub use rules::{Identity, Session};

use crate::ids::{Conversation, Number, ShardId, UserId};
use crate::message::people::AccountPart;
use crate::message::{Accepted, Entry, Position, Refusal};
use crate::mutant::{Mutant, is_planted};
use crate::packet::{Answer, DetachReason, LeaderRequest, Presence, Signal};

/// Client request, identified by a number from the gateway: unique within the session and below 2³¹
/// (see `cids`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestRef(pub u32);

/// Work that can wait while a node is busy, the most urgent first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Work {
    /// Attachment of a connected client to a new leader.
    Reattachment,
    /// Next page of a client's backlog.
    CatchUp,
    /// First attachment of a client, with the first page of its backlog.
    Login,
    /// Handshake of a new socket, which has no session yet.
    Handshake,
    /// Presence events, new subscriptions, and those that a new leader lacks.
    Watches,
}

/// Maximum time between two attempts while no news of a leader arrives.
const RETRY_MAX: Duration = Duration::from_secs(10);

/// Time-outs and size limits of a session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// Maximum duration of the first attachment. Afterwards the client is told `unavailable`.
    pub first_attach: Duration,
    /// Maximum wait for the answer to a question, and of a send for a reachable leader. Sends wait
    /// three times as long for a leader that is only slow. On a node that is cut off, the same
    /// times limit attachments and watches.
    pub leader_wait: Duration,
    /// Time without an answer after which the session first repeats a request.
    pub answer: Duration,
    /// First delay before the session tries again after a leader refused a request or could not be
    /// reached. For attachments and watches, each further one is four times as long.
    pub retry: Duration,
    /// Minimum interval between reports of client activity to the leader.
    pub alive: Duration,
    /// Maximum number of sends in flight.
    pub sends_max: usize,
    /// Maximum size of the sends in flight, in bytes of content.
    pub send_bytes_max: usize,
    /// Maximum number of waiting requests of each kind: questions, pulls, read reports.
    pub asks_max: usize,
    /// Maximum number of users whose presence the session watches.
    pub watched_max: usize,
    /// Lifetime of a presence subscription that is not renewed.
    pub watch: Duration,
    /// Number of client message ids (`cid`) of this socket whose use is remembered.
    pub cids_max: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            first_attach: Duration::from_secs(10),
            leader_wait: Duration::from_secs(3),
            answer: Duration::from_millis(1_500),
            retry: Duration::from_millis(200),
            alive: Duration::from_secs(30),
            sends_max: 256,
            send_bytes_max: 4 * 1024 * 1024,
            asks_max: 256,
            watched_max: 1_000,
            watch: Duration::from_secs(600),
            cids_max: 256,
        }
    }
}

impl Limits {
    /// Returns the maximum wait for a leader. Giving up on a slow one only causes a retry.
    fn patience(&self, is_reachable: bool) -> Duration {
        self.leader_wait * if is_reachable { 3 } else { 1 }
    }

    /// Returns the bounds of the time between two attempts of a message.
    fn resend_timeout(&self) -> RangeInclusive<Duration> {
        self.answer..=self.leader_wait * 2
    }
}

/// Returns the pause before the next attempt, after this number of failed retries. The news of a
/// leader ends it, so the retry is only a safety net.
fn backoff(first: Duration, retries: u8) -> Duration {
    if is_planted(Mutant::PollsForLeader) {
        return first;
    }
    first.saturating_mul(4_u32.saturating_pow(retries.into())).min(RETRY_MAX)
}

/// Effects of the session rules, to be carried out in this order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Output {
    /// Send this request to the leader of the mailbox's shard. If that fails, report it with
    /// `leader_failed`.
    LeaderRequest(LeaderRequest),
    /// Start reporting new leaders of this shard.
    Watch(ShardId),
    /// Stop reporting new leaders of this shard.
    Unwatch(ShardId),
    /// The client is authenticated. Entries after `from` follow.
    Attached(Position),
    /// The leader refuses this device permanently.
    Refused(Refusal),
    /// No leader was available in time. The client should reconnect later and resume.
    Unavailable,
    /// Push these to the client.
    Entries {
        /// Entries in order and without gaps.
        entries: Vec<Entry>,
        /// Number of the newest entry of the log.
        head: Number,
    },
    /// The initial backlog has been pushed. Sent once per session.
    CaughtUp {
        /// Number of the newest entry of the log.
        head: Number,
    },
    /// Reply to a send.
    Sent {
        /// Request that is answered.
        request: RequestRef,
        /// Accepted, or the reason of the refusal.
        result: Result<Accepted, Refusal>,
    },
    /// Reply to a pull. Its entries are pushed before the reply.
    Pulled {
        /// Request that is answered.
        request: RequestRef,
        /// Requested entries.
        result: Result<Vec<Entry>, Refusal>,
    },
    /// Reply to a question.
    Answered {
        /// Request that is answered.
        request: RequestRef,
        /// Answer, or the reason of the refusal.
        answer: Result<Answer, Refusal>,
    },
    /// Reply to a refused `watch` request: one of its users does not exist.
    Unknown {
        /// Request that is refused.
        request: RequestRef,
        /// User who does not exist.
        user: UserId,
    },
    /// A watched user's presence has changed.
    Presence(UserId, Presence),
    /// A user is typing, or has stopped.
    Typing {
        /// Conversation in which the user types.
        conv: Conversation,
        /// User who types.
        from: UserId,
        /// `true` while typing, `false` after stopping.
        on: bool,
    },
    /// A part of the user's account has changed.
    Changed(AccountPart),
    /// A user sends a signal.
    Signal(Box<Signal>),
    /// The hash of a watched user's profile is known, or has changed.
    ProfileTag(UserId, u32),
    /// The attachment has ended permanently: close the socket.
    Close(DetachReason),
}

/// The client requested more presence subscriptions than one session may have.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("users: one session can watch at most {most} users; unwatch some first")]
pub struct TooManyWatches {
    /// Maximum number of watched users.
    pub most: usize,
}

/// The client acknowledged an entry that this socket never sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("n is greater than {newest}, the newest entry sent on this socket")]
pub struct AckedTooFar {
    /// Newest entry sent on this socket.
    pub newest: Number,
}
