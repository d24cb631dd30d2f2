//! Outputs of the shard leader: effects that the shard worker carries out.

use super::{Notice, Source};
use crate::features::groups::Roster;
use crate::group;
use crate::ids::{Conversation, DeviceId, NodeId, Number, Seq, SessionId, ShardId, UserId};
use crate::mailbox::change::Change;
use crate::mailbox::checkpoint::RowRun;
use crate::mailbox::log::SealedRun;
use crate::mailbox::send_queue;
use crate::message::access::Access;
use crate::message::people::AccountPart;
use crate::message::{DeviceInfo, Entry, Refusal};
use crate::packet::{
    Answer, Fetch, FetchReply, LeaderRequest, PresenceRequest, Requester, ShardEvent, Signal,
};
use crate::shard::outbox_sender::EnvelopeBatch;
use crate::user::rules as user;

/// Effects that the shard worker carries out.
#[derive(Debug)]
pub enum Output {
    /// Input for the user's `Mailbox` actor, which is started if needed.
    Mailbox(UserId, send_queue::Input),
    /// Input for the waiting messages in a group's actor, which is started if needed.
    Group(UserId, group::Input),
    /// Input for the user's `User` actor, which is started if needed.
    User(UserId, user::Input),
    /// Input for the user's `User` actor. If there is none, the session is told that its attachment
    /// is lost.
    Attached(UserId, SessionId, user::Input),
    /// Input for the user's `User` actor. If there is none, the input is dropped.
    Connected(UserId, user::Input),
    /// New entries of the user's log, for the `User` actor if there is one. Messages of large
    /// groups may have to be looked up first (`GroupMessageCache::user_inputs`).
    Logged(UserId, Vec<Entry>),
    /// Client activity reported by a session. It is recorded for the device if the session is
    /// attached.
    Alive(UserId, SessionId),
    /// Report of a session that the user has read a conversation up to this message.
    HasRead(UserId, SessionId, Conversation, Seq),
    /// Client message id (`cid`, short form) about to be used for this user. The user's sessions
    /// are told, unless the id comes from one of them.
    Used(UserId, SessionId, u32),
    /// Session whose question about client ids was answered. If it is one of several attached ones,
    /// the worker calls `lease_cids`.
    OfferLease(UserId, SessionId),
    /// Question of this user, by its ticket: the user's sessions are asked which of their messages
    /// were accepted. Afterwards the worker calls `settling`.
    Settle(UserId, u64),
    /// Presence request or typing event from a session, about or for this user.
    PresenceRequest(UserId, SessionId, PresenceRequest),
    /// Question whether the first user, who has a mailbox here, is online. The last user asked it.
    IsThere(UserId, Requester, UserId),
    /// Signal for the connected devices of this user, and the session that asks for their number.
    Signal(UserId, Requester, Box<Signal>),
    /// Reply or event for a session.
    Tell(SessionId, ShardEvent),
    /// Batch of envelopes for the leader of another shard.
    Envelopes(EnvelopeBatch),
    /// Confirmation to the leader of this other shard: its envelopes up to this number are applied.
    Taken(ShardId, u64),
    /// Request to read the mailbox's head, in this many chunks, from disk. Afterwards the worker
    /// calls `Replica::state_mut().warm` and `warmed`.
    Load(UserId, u16),
    /// Request to read runs of a mailbox's ledger and `cid`s. Afterwards the worker calls `warmed`.
    LoadRows(UserId, Vec<RowRun>),
    /// Request to read this run of the user's log from disk. Afterwards the worker calls
    /// `run_loaded`.
    LoadRun(UserId, SealedRun, RunPurpose),
    /// New message of a large group, for the caches (`GroupMessageCache`) of the nodes that lead
    /// the members' shards.
    Show(Roster, Box<Entry>),
    /// Request for group messages, to a replica of the group's shard.
    Fetch(Fetch, Source),
    /// Erasure of a message that a search has found, for the question of this session. The worker
    /// calls `propose_erasure`.
    Erase(UserId, Requester, Box<Change>),
    /// Group messages for the node and shard that requested them.
    Fetched(NodeId, FetchReply),
    /// New entry of the user with an urgent message. Afterwards the worker calls `hurry`.
    Urgent(UserId, Number),
    /// Push notification for the operator's service: a device has not fetched its messages.
    Wake(Box<Notice>),
    /// Count an urgent notification that is above its limit.
    UrgentRefused,
    /// Change of a part of the user's account. The user's sessions are told, except on this device.
    Changed(UserId, AccountPart, Option<DeviceId>),
    /// Revoked tokens of the user. The user's sessions are told.
    Revoked(UserId, Box<Access>),
    /// Device of the user that must erase its data, with the signed order.
    EraseDevice(UserId, DeviceId, Option<Box<Signal>>),
    /// The user's devices, for the session that asked. The worker knows which are connected.
    Devices(UserId, Requester, Vec<DeviceInfo>),
    /// Change in who can see this user: the given user, or everyone if `None`. The watching
    /// sessions are told.
    Visibility(UserId, Option<UserId>),
    /// Attachment from a lost branch of the log. The worker calls `propose_renewal`.
    Renew(Box<LeaderRequest>),
    /// Confirmed report of a rollback by a device of this user, for the operator.
    Rollback(UserId),
}

impl Output {
    /// Returns the answer to a question.
    pub(super) const fn answer(to: Requester, answer: Result<Answer, Refusal>) -> Self {
        Self::Tell(to.session, ShardEvent::Answer { request: to.request, answer })
    }

    /// Returns the refusal of a question.
    pub(super) const fn refusal(to: Requester, refusal: Refusal) -> Self {
        Self::answer(to, Err(refusal))
    }

    /// Returns the reply that makes a session repeat its request.
    pub(super) const fn not_leader(session: SessionId, shard: ShardId) -> Self {
        Self::Tell(session, ShardEvent::NotLeader { shard })
    }
}

/// Purpose for which a run of a log is read from disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RunPurpose {
    /// Page of the log for a session.
    Page(PageRequest),
    /// Question about chats or their messages, by its ticket.
    Search(u64),
    /// Group messages requested by the leader of a member's shard, by the ticket of the request.
    GroupMessages(u64),
    /// Purge of erased messages from the run, on every replica.
    Cleaning,
    /// Comparison of a device's mark with its entry, by the ticket of the attachment.
    BranchCheck(u64),
}

/// Page of a user's log, requested for a session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PageRequest {
    /// Session that receives the page.
    pub session: SessionId,
    /// Generation of the session's attachment.
    pub generation: u32,
    /// Number of the entry after which the page begins.
    pub after: Number,
    /// Maximum number of entries.
    pub count: u16,
    /// Approximate maximum size, in bytes.
    pub bytes: u32,
    /// Whether the client requested this page itself (`pull`).
    pub pull: bool,
}
