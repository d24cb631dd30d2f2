//! Messages to a shard worker, its settings, and the status that it reports.

use std::sync::Arc;
use std::time::Duration;

use ractor::{ActorId, RpcReplyPort};
use raft::eraftpb::Entry;

use super::disk_reads::RowRunBytes;
use super::repair::MailboxRead;
use super::transfer::Exported;
use super::{HostedShard, StateVersion, child_actors, directory, profiles, run_cache};
use crate::clock::Clock;
use crate::group;
use crate::ids::{NodeId, ReplicaId, SessionId, ShardId, Timestamp, UserId};
use crate::level::KnownLevels;
use crate::mailbox::checkpoint::CheckpointIndex;
use crate::mailbox::log::SealedRun;
use crate::mailbox::rules::{Mailbox, Policy};
use crate::mailbox::send_queue;
use crate::packet::backup::PinnedCheckpoint;
use crate::packet::{LeaderRequest, Packet, Requester};
use crate::router;
use crate::shard::leader::{MentionReader, Notice, Quota, RunPurpose};
use crate::shard::replica::{Pace, Role};
use crate::store::{Chunk, StoreError};
use crate::user;

/// Settings of a shard worker.
#[derive(Clone)]
pub struct Settings {
    /// Raft timing, in ticks.
    pub pace: Pace,
    /// Length of one Raft tick.
    pub tick: Duration,
    /// Size limits of mailboxes.
    pub quota: Quota,
    /// Retention times.
    pub policy: Policy,
    /// Number of members from which a group counts as large. The same on all nodes.
    pub large_group: usize,
    /// Limits for the data in flight to one session.
    pub limits: user::rules::Limits,
    /// Time between two checkpoints of a changed shard.
    pub checkpoint_every: Duration,
    /// Memory for mailboxes on the whole node, in bytes. Above it, unused mailboxes are evicted.
    pub memory_budget: usize,
    /// Clocks of this node.
    pub clock: Arc<dyn Clock>,
    /// Levels that the nodes of the cluster know. They decide when a shard may rise.
    pub levels: KnownLevels,
    /// Push notifications for inactive devices. `None` disables them.
    pub push: Option<Push>,
}

/// Push notifications for devices that do not fetch their messages.
#[derive(Clone)]
pub struct Push {
    /// Time in which a device must acknowledge a message before a notification is sent.
    pub after: Duration,
    /// Whether leaders notify browsers before `after` if no device of their user is attended.
    pub is_prompt: bool,
    /// Reader of mentions. Without one, only replies pass a mute.
    pub mention_reader: Option<MentionReader>,
    /// Sends a notification. Runs on the worker's thread and must not block.
    pub tell: Arc<dyn Fn(Notice) + Send + Sync>,
    /// Counts an urgent notification that is above its limit.
    pub refused: fn(),
}

/// Messages to a shard worker.
pub enum Msg {
    /// A request of a session on this node to the leader of a shard.
    Ask(Box<LeaderRequest>),
    /// Packets from a node, which can be this one.
    Packets(NodeId, Vec<Packet>),
    /// Writes that the journal has put on disk: shard and ticket.
    Written(Vec<(ShardId, u64)>),
    /// Checkpoints that are on disk: shard and index.
    Stored(Vec<(ShardId, u64)>),
    /// Outputs of a mailbox's send queue, with the term in which its actor was started.
    SendQueue(ShardId, u64, UserId, Vec<send_queue::Output>),
    /// Output about the waiting messages of a group, with the serial number of its actor.
    Group(ShardId, u64, UserId, group::Output),
    /// Outputs of a connected user's actor, with the term in which it was started.
    User(ShardId, u64, UserId, Vec<user::rules::Output>),
    /// State of an idle user's actor, so that the actor can stop.
    UserIdle(ActorId, UserId, user::rules::User),
    /// A mailbox loaded from disk.
    Warmed(StateVersion, Box<Result<(Mailbox, CheckpointIndex), StoreError>>, UserId),
    /// Runs of a ledger and of `cid`s were read from disk.
    RowsRead(StateVersion, Box<Result<Vec<RowRunBytes>, StoreError>>, UserId),
    /// A run of log entries loaded from disk.
    RunRead(ShardId, UserId, SealedRun, Result<run_cache::Entries, StoreError>, RunPurpose),
    /// Profile summaries loaded from disk for a session.
    ProfilesRead(StateVersion, SessionId, profiles::ReadOutcome),
    /// Account summaries loaded from disk for the directory.
    SummariesRead(StateVersion, directory::Summaries),
    /// A piece of a checkpoint read for a node, with the number of the transfer.
    Exported(ShardId, NodeId, u64, Result<Exported, StoreError>),
    /// Entries read from the journal for a follower, with the first requested index.
    LogRead(ShardId, ReplicaId, u64, Vec<Entry>),
    /// A part of a checkpoint read for a backup.
    BackupPart(ShardId, Requester, PinnedCheckpoint, Result<Chunk, StoreError>),
    /// The result of one step of receiving a checkpoint, with the number of the transfer.
    Imported(ShardId, u64, Result<(), StoreError>),
    /// The checkpoint of a shard that has moved away is deleted.
    Discarded(ShardId),
    /// One tick of Raft's clock.
    Tick,
    /// Handles all shards that are due.
    Flush,
    /// Handles all shards that are due, like `Flush`, but is sent by a timer.
    FlushDue,
    /// Proposes the commands that were deferred to share an entry.
    Release,
    /// The link to a node was lost.
    LinkLost(NodeId),
    /// A link to another node was established.
    LinkFound,
    /// A shard, which can belong to any worker, has a new leader.
    LeaderChanged(ShardId),
    /// A mailbox, group or user actor failed or stopped.
    ChildGone(child_actors::Kind, ActorId),
    /// Transfers all leaderships to other nodes, or accepts leaderships again.
    Drain(bool),
    /// Requests the status of all shards of this worker.
    Inspect(RpcReplyPort<Vec<ShardStatus>>),
    /// Writes checkpoints of all changed shards at once.
    Checkpoint,
    /// Adds shards to this worker.
    Host(Vec<HostedShard>),
    /// Makes the actors of a user or a group fail, to show that this loses no data.
    Crash(UserId),
    /// Makes the actors of a random user or group fail. The number selects it.
    CrashOne(u64),
    /// The value of this key was recorded as damaged, and no longer is.
    Readable(ShardId, Vec<u8>),
    /// Compares a few mailboxes between the replicas of a shard. Replies only after a success.
    Compare(ShardId, RpcReplyPort<()>),
    /// Data read from disk for the fetch of a damaged mailbox, by this node or another one.
    MailboxRead(StateVersion, Box<MailboxRead>),
    /// Handles the next batch of the sessions' requests.
    RequestsDue,
}

impl ractor::Message for Msg {}

/// Status of a shard on this node.
#[derive(Debug, Clone)]
pub struct ShardStatus {
    /// The shard's id.
    pub shard: ShardId,
    /// This replica's role in its Raft group.
    pub role: Role,
    /// Level of the shard, as far as it is applied here.
    pub level: u8,
    /// The index of the newest applied entry.
    pub applied: u64,
    /// The index of the newest log entry.
    pub last: u64,
    /// On the leader: for each replica its node, the last index known to match, and whether it was
    /// active recently.
    pub progress: Vec<(NodeId, u64, bool)>,
    /// Number of mailboxes.
    pub mailboxes: usize,
    /// Approximate size of the state in memory, in bytes.
    pub state_bytes: usize,
    /// Approximate size of the envelopes that wait for other shards, in bytes.
    pub outbox_bytes: usize,
    /// Time that decides about deletions. It also counts only while the cluster runs.
    pub expiry_clock: Timestamp,
}

/// A worker is known to the router by a function that sends it a message.
impl<F: Fn(Msg) + Send + Sync> router::Worker for F {
    fn ask(&self, request: LeaderRequest) {
        self(Msg::Ask(Box::new(request)));
    }

    fn packets(&self, from: NodeId, packets: Vec<Packet>) {
        self(Msg::Packets(from, packets));
    }

    fn leader_changed(&self, shard: ShardId) {
        self(Msg::LeaderChanged(shard));
    }

    fn link(&self, node: NodeId, up: bool) {
        self(if up { Msg::LinkFound } else { Msg::LinkLost(node) });
    }
}
