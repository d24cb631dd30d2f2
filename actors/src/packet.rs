//! Packets between nodes: Raft traffic, session requests, pushes and envelopes.
//!
//! Many packets travel in one frame. A *session* is one WebSocket on its gateway node. It sends
//! requests to the leader of its own user's shard, and to the leaders of the shards whose mailboxes
//! it writes to.

pub mod backup;
mod entry_fan_out;
mod envelope;
mod group_messages;
mod heartbeat;
mod presence;
mod profiles;
mod questions;
pub(crate) mod requests;
mod reservation;
mod wire;

pub use entry_fan_out::Push;
pub use envelope::{Envelope, EnvelopeKind};
pub use group_messages::{Fetch, FetchReply};
pub use heartbeat::{Beat, ShardHealth};
pub use presence::{AttentionReport, Presence, PresenceRequest, Typing};
pub use profiles::{ProfileChange, ProfilesRequest};
pub use questions::*;
pub(crate) use reservation::CID_LEASE;
pub use reservation::{Cost, GroupClaim, GroupClaimKind, MessageClaim, Reserved, Verdict};
pub(crate) use wire::Handler;
pub use wire::Wire;

pub use crate::features::request::{Address, Request, Subject};
pub use crate::message::Signal;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::ids::{Conversation, DeviceId, Number, Seq, SessionId, ShardId, Timestamp, UserId};
use crate::message::access::{Access, Grant};
use crate::message::people::{AccountPart, VisibleProfile};
use crate::message::{Accepted, CidUse, Entry, EntryMark, Position, Refusal, Resume, Send};

/// Packet from one node to another.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Packet {
    /// Raft traffic of one shard, in the format of `shard::wire`.
    Raft(ShardId, Bytes),
    /// Request of a session to the leader of a mailbox's shard.
    LeaderRequest(LeaderRequest),
    /// Answer or push of a shard leader to a session.
    Session(SessionPacket),
    /// Consecutive envelopes from the leader of one shard to the leader of another.
    Envelopes {
        /// The sending shard.
        from: ShardId,
        /// The receiving shard.
        to: ShardId,
        /// Number of the first envelope.
        first: u64,
        /// The envelopes.
        envelopes: Vec<Envelope>,
    },
    /// Acknowledgement: all envelopes up to and including `upto` are applied.
    EnvelopesTaken {
        /// The shard that sent them.
        from: ShardId,
        /// The shard that applied them.
        to: ShardId,
        /// Newest applied envelope.
        upto: u64,
    },
    /// Heartbeat, sent every `link.probe`.
    Beat(Beat),
    /// Part of a shard's checkpoint for a replica that fell behind, or the acknowledgement of such
    /// a part. The format is in `shard::worker`.
    Snapshot(ShardId, Bytes),
    /// Known incarnations of this node and others. The format is in `incarnation`.
    Incarnation(Bytes),
    /// The same entries from a shard leader to many sessions of one node.
    Push(Push),
    /// Typing notification for users whose shards this node leads.
    Typing(Box<Typing>),
    /// New messages of a large group, for the nodes that lead the shards of its members. Each
    /// message is an entry of the group's own log.
    GroupMessages(Vec<Entry>),
    /// Request of a shard leader to a replica of a large group's shard for some of the group's
    /// messages.
    Fetch(Box<Fetch>),
    /// Answer to `Fetch`.
    Fetched(Box<FetchReply>),
    /// Request for the profile summaries of users whose shards this node leads.
    ProfilesWanted(Box<ProfilesRequest>),
    /// A cached profile summary is out of date, because a user has blocked or unblocked another.
    ProfileChanged(Box<ProfileChange>),
    /// Settings and progress of a node: all of them on a new link, and later the changed ones.
    Facts(crate::facts::Facts),
}

impl Packet {
    /// Returns whether the packet may wait a moment for others to the same node, because nobody
    /// notices.
    pub(crate) fn can_wait(&self) -> bool {
        match self {
            Self::EnvelopesTaken { .. } => true,
            Self::Envelopes { envelopes, .. } => !envelopes.iter().any(Envelope::is_urgent),
            Self::LeaderRequest(request) => {
                matches!(request.ask, ShardRequest::Acknowledge { .. } | ShardRequest::Alive)
            }
            _ => false,
        }
    }
}

/// Request of a session to the leader of a mailbox's shard.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaderRequest {
    /// Shard of the mailbox.
    pub shard: ShardId,
    /// Owner of the mailbox.
    pub user: UserId,
    /// Session that asks and receives the answer.
    pub session: SessionId,
    /// The request.
    pub ask: ShardRequest,
}

/// Request of a session to a shard leader. "Own mailbox" is the mailbox of the session's user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ShardRequest {
    /// Own mailbox: push all log entries from now on. Answered by `Attached`. Replaces any other
    /// session of the same device.
    Attach {
        /// Generation of the attachment: counts this session's attachments from 1. Each push
        /// repeats it, and the session drops pushes of older generations.
        generation: u32,
        /// Device of this socket.
        device: DeviceId,
        /// Position from which delivery continues.
        start: Start,
        /// Newest entry that the client has acknowledged on this socket.
        acked: Number,
        /// Time at which the socket was opened, by the gateway's clock. Decides which of two
        /// sockets of a device is newer.
        since: Timestamp,
        /// Token of the socket.
        grant: Box<Grant>,
    },
    /// Own mailbox: the socket was closed.
    Detach {
        /// Generation of the attachment that ends.
        generation: u32,
    },
    /// Own mailbox: the device has received all entries up to `n`.
    Acknowledge {
        /// Generation of the attachment.
        generation: u32,
        /// Newest entry that the device has.
        n: Number,
    },
    /// Own mailbox: the user has read `conv` up to and including `seq`.
    Read {
        /// The conversation.
        conv: Conversation,
        /// Newest message read.
        seq: Seq,
    },
    /// Own mailbox: send the entries after `after` again, at most `limit`. Answered by `Pulled`.
    Pull {
        /// Generation of the attachment.
        generation: u32,
        /// Entry after which to start.
        after: Number,
        /// Maximum number of entries.
        limit: u16,
    },
    /// Own mailbox: the client is active. Updates the last-seen time. Each session sends this at
    /// most every 30 s.
    Alive,
    /// Recipient's mailbox: store a message. Answered by `Sent` or `Broken`.
    Send {
        /// Position in the session's stream to this mailbox.
        position: StreamPosition,
        /// The message.
        send: Box<Send>,
    },
    /// Single request with one answer. Answered by `Answer`.
    Question {
        /// Request id that the answer repeats.
        request: u32,
        /// The request.
        question: Question,
    },
    /// Presence or typing request. See `PresenceRequest`.
    PresenceRequest(PresenceRequest),
    /// Own mailbox: answer to `ShardEvent::Settle`.
    Settled {
        /// Ticket of the question.
        ticket: u64,
        /// Accepted messages whose copies have not reached the session.
        copies: Vec<CidUse>,
    },
    /// Own mailbox: answer to `ShardEvent::LeaseRecalled`, or a holder closes.
    ReturnLease {
        /// Sent messages whose copies have not reached the session.
        in_flight: Vec<CidUse>,
    },
    /// Own mailbox: whether a person attends to the client.
    Attention(AttentionReport),
    /// Own mailbox: the client has received an urgent signal.
    ConfirmRing {
        /// Id of the signal.
        id: u64,
    },
}

/// Position from which an attached session continues.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Start {
    /// The client named no position. Continue after the last entry that its device acknowledged.
    Device,
    /// The client has stored all entries up to this position. Also counts as an acknowledgement.
    Resume(Resume),
    /// The session attaches again, for example after a failover. All entries up to this position
    /// were already sent to the client.
    Continue(Resume),
    /// Like `Resume`, with the mark of the entry. A wrong mark acknowledges nothing.
    Marked(Resume, EntryMark),
}

/// Position of a message in the stream from one session to one mailbox.
///
/// The shard leader admits a stream only in order: `count` 1 opens the stream, and each message
/// must have the next number. Otherwise the leader answers with `Broken`. The session then opens a
/// new generation of the stream and repeats its unanswered messages in order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct StreamPosition {
    /// Generation of the stream. A higher one replaces a lower one. 0 marks a single message
    /// outside any stream, as sent over HTTP.
    pub generation: u32,
    /// Number of the message within the generation: 1, 2, 3 …
    pub count: u32,
}

/// Answer or push of a shard leader to a session.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionPacket {
    /// The session.
    pub session: SessionId,
    /// The answer or push.
    pub tell: ShardEvent,
}

/// Answer or push of a shard leader to a session.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ShardEvent {
    /// The session was attached, or permanently refused.
    Attached {
        /// Generation of the attachment.
        generation: u32,
        /// Position from which delivery starts, or the refusal.
        position: Result<Position, Refusal>,
    },
    /// Next log entries, in order and without gaps.
    Entries {
        /// Generation of the attachment.
        generation: u32,
        /// The entries.
        entries: Vec<Entry>,
        /// Newest entry of the log.
        head: Number,
    },
    /// All entries that were waiting when the session attached have been sent.
    CaughtUp {
        /// Generation of the attachment.
        generation: u32,
        /// Newest entry of the log.
        head: Number,
    },
    /// Entries requested with `Pull`.
    Pulled {
        /// Generation of the attachment.
        generation: u32,
        /// Requested entries that are still stored.
        entries: Vec<Entry>,
    },
    /// Result of a send.
    Sent {
        /// Owner of the recipient's mailbox.
        to: UserId,
        /// Position of the message in its stream.
        position: StreamPosition,
        /// Accepted or refused.
        result: Result<Accepted, Refusal>,
    },
    /// The stream to this mailbox is unknown, or an earlier message of the stream is missing. The
    /// session must open a new generation.
    Broken {
        /// Owner of the mailbox.
        to: UserId,
        /// Generation that is broken.
        generation: u32,
    },
    /// This node does not lead the shard. Repeat the request when the leader is known.
    NotLeader {
        /// The shard.
        shard: ShardId,
    },
    /// The attachment has ended.
    Closed {
        /// Generation of the attachment.
        generation: u32,
        /// Reason.
        why: DetachReason,
    },
    /// Answer to `ShardRequest::Question`.
    Answer {
        /// Id of the request.
        request: u32,
        /// The answer or refusal.
        answer: Result<Answer, Refusal>,
    },
    /// Whether the user has other sessions. If so, each session must ask the leader before it uses
    /// a `cid`.
    OtherSessions {
        /// Generation of the attachment.
        generation: u32,
        /// Whether other sessions are attached.
        others: bool,
    },
    /// The user sends a message with this `cid` over HTTP.
    Used {
        /// Short hash of the `cid`.
        cid: u32,
    },
    /// Presence of a watched user, or the refusal to report it.
    Presence(UserId, Result<Presence, Refusal>),
    /// A user is typing, or has stopped.
    Typing {
        /// The conversation, as this session's user names it.
        conv: Conversation,
        /// The typing user.
        from: UserId,
        /// `true` while the user is typing, `false` when they have stopped.
        on: bool,
    },
    /// Whether the user hides their presence from all users. Such a user cannot see the presence of
    /// others either. Until the first such message, the session assumes `false`.
    Hides(bool),
    /// Profile summaries of some of the users requested with `ProfilesWanted`.
    Profiles(Vec<(UserId, VisibleProfile)>),
    /// A part of the user's account has changed.
    Changed(AccountPart),
    /// Tokens of the user were revoked. A session whose token is among them ends.
    Revoked(Box<Access>),
    /// The user has asked for a list or page. The session answers with `ShardRequest::Settled`,
    /// behind all its earlier requests.
    Settle {
        /// Ticket that the answer repeats.
        ticket: u64,
    },
    /// A user sends a signal.
    Signal(Box<Signal>),
    /// The device must erase its data.
    Erase,
    /// For [`CID_LEASE`], the session may use `cid`s as if it were the only one.
    Lease {
        /// Generation of the attachment, with which the lease ends.
        generation: u32,
        /// Short hashes of the `cid`s in use that the log does not have yet.
        pending: Vec<u32>,
    },
    /// The lease has ended. The session answers with `ShardRequest::ReturnLease`.
    LeaseRecalled,
    /// Hash of a watched user's profile, as the session's user may see it.
    ProfileTag(UserId, u32),
}

/// Reason for which an attachment ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum DetachReason {
    /// A newer socket of the same device has replaced this one.
    Replaced,
    /// The device was removed.
    DeviceRemoved,
    /// The token was revoked.
    Revoked,
    /// The shard leader lost its state of the session, because an actor crashed. Attach again.
    Lost,
    /// The device must erase its data.
    Erased,
}
