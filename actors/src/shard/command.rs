//! Commands: entries of a shard's Raft log, and the results of applying them.
//!
//! ```text
//! header (see `level`) | wall time | elapsed time in ms, u64 | commands
//! ```

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::migration;
use crate::codec::{self, BadBytes};
use crate::features::groups::Roster;
use crate::ids::{ShardId, Timestamp, UserId, millis};
use crate::level::{self, FLOOR, Version};
use crate::mailbox::change::Change;
use crate::mailbox::rules::{Effect, Policy};
use crate::map::ClusterMap;
use crate::message::{Entry, EntryKind};
use crate::packet::{Envelope, EnvelopeKind};
use crate::register;

/// One entry of the shard's Raft log.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Batch {
    /// The leader's wall clock.
    pub wall: Timestamp,
    /// The leader's monotonic time since the previous batch, or less.
    pub elapsed: Duration,
    /// Commands, applied in this order.
    pub commands: Vec<Command>,
}

impl Batch {
    /// Visits the owners of the mailboxes that the commands need, some of them several times.
    pub(super) fn for_each_owner(&self, mut visit: impl FnMut(&UserId)) {
        let mut visit = |user: &UserId, with_kept: bool| {
            visit(user);
            if with_kept {
                visit(&UserId::of_kept_invitations(user));
            }
        };
        for command in &self.commands {
            match command {
                Command::Mailbox(user, change) => visit(user, changes_kept(change)),
                Command::Receive { envelopes, .. } => {
                    for envelope in envelopes {
                        let with_kept = brings_kept(&envelope.what);
                        envelope.owners().for_each(|user| visit(user, with_kept));
                    }
                }
                Command::Taken { .. }
                | Command::Policy(_)
                | Command::Level { .. }
                | Command::Map(_)
                | Command::SetRegister(_) => {}
            }
        }
    }

    /// Encodes the batch in the format of a level, or of the floor if that is higher.
    #[must_use]
    pub fn encode(&self, level: u8) -> Vec<u8> {
        let Self { wall, elapsed, commands } = self;
        level::encode(level.max(FLOOR), &(wall, millis(*elapsed), commands))
    }

    /// Decodes a batch. Refuses it if it needs a level that this program does not know. The size
    /// limit is higher than that of a packet, because log entries must always stay readable.
    pub fn decode(bytes: &[u8]) -> Result<Self, BadBytes> {
        let payload = level::read(bytes)?;
        let batch = migration::read_batch(payload).unwrap_or_else(|| {
            let (wall, elapsed, commands) = codec::decode_whole(payload.bytes)?;
            Ok(Self { wall, elapsed: Duration::from_millis(elapsed), commands })
        })?;
        for command in &batch.commands {
            if let Command::Level { level, version } = command {
                level::known(*level, *version)?;
            }
        }
        Ok(batch)
    }
}

/// A deterministic state change that every replica of the shard applies.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Changes one mailbox.
    Mailbox(UserId, Change),
    /// Receives envelopes `first`, `first + 1` … from another shard.
    Receive {
        /// The shard that sent them.
        from: ShardId,
        /// The number of the first envelope.
        first: u64,
        /// The envelopes, in order.
        envelopes: Vec<Envelope>,
    },
    /// Removes envelopes from the outbox: another shard has applied all up to and including `upto`.
    Taken {
        /// The shard that applied them.
        by: ShardId,
        /// The number of the newest applied envelope.
        upto: u64,
    },
    /// Sets the retention times.
    Policy(Policy),
    /// Raises the level of the shard. All later commands follow its rules.
    Level {
        /// The new level.
        level: u8,
        /// Version of the leader's program, for programs that do not know the level.
        version: Version,
    },
    /// Replaces the cluster map, unless the shard has the same or a higher version.
    Map(Box<ClusterMap>),
    /// Writes a register, if it has the expected version.
    SetRegister(Box<register::Write>),
}

impl Command {
    /// Returns the command that raises a shard to a level.
    #[must_use]
    pub const fn level(level: u8) -> Self {
        Self::Level { level, version: Version::CURRENT }
    }

    /// Whether a client waits for the outcome. Such a command is proposed at once, in an entry of
    /// its own if necessary. All other commands may wait a moment to share an entry.
    #[must_use]
    pub const fn is_awaited(&self) -> bool {
        match self {
            Self::Mailbox(_, change) => !change.is_progress(),
            Self::Map(_) | Self::SetRegister(_) => true,
            Self::Receive { .. } | Self::Taken { .. } | Self::Policy(_) | Self::Level { .. } => {
                false
            }
        }
    }

    /// Whether clients wait for the effects, although no caller waits for the outcome. This holds
    /// for group messages on their way to members. Such a command may wait, but only briefly.
    #[must_use]
    pub(crate) fn is_urgent(&self) -> bool {
        matches!(self, Self::Receive { envelopes, .. } if envelopes.iter().any(Envelope::is_urgent))
    }

    /// Approximate size in bytes.
    #[must_use]
    pub fn weight(&self) -> usize {
        const FIXED: usize = 128;
        match self {
            Self::Mailbox(_, Change::Append { send, .. }) => FIXED + send.content.weight(),
            Self::Mailbox(_, Change::People(call)) => FIXED + call.weight(),
            Self::Mailbox(_, Change::Group { call, .. }) => FIXED + call.weight(),
            Self::Mailbox(_, Change::Report { call, .. }) => FIXED + call.weight(),
            Self::Mailbox(_, Change::SignIn { call, .. }) => FIXED + call.weight(),
            Self::Mailbox(_, Change::Bots { call, .. }) => FIXED + call.weight(),
            Self::Mailbox(_, Change::Keys { call, .. }) => FIXED + call.weight(),
            Self::Receive { envelopes, .. } => {
                envelopes.iter().map(super::outbox::weight).sum::<usize>() + FIXED
            }
            Self::SetRegister(write) => FIXED + write.weight(),
            _ => FIXED,
        }
    }
}

/// Time that a command may wait on a busy node, if no caller waits for its outcome.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Urgency {
    /// Progress in groups, and times of the last visit.
    Relaxed,
    /// Progress in direct chats, and all other commands.
    Background,
    /// Group messages on their way to members.
    Urgent,
}

/// An effect of a command outside the replicated state, for the leader to carry out.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::large_enum_variant, reason = "nearly all values are of the largest variant")]
pub enum ShardEffect {
    /// An effect of a change of one mailbox.
    Mailbox(UserId, Effect),
    /// All envelopes from this shard up to this number are applied. The leader acknowledges them to
    /// that shard's leader.
    Received(ShardId, u64),
    /// The outbox has new envelopes for this shard.
    Enqueued(ShardId),
    /// A message was sent to a large group. The members' mailboxes store only references, so the
    /// leader sends the message itself to the nodes that lead the members' shards.
    GroupMessage(Roster, Box<Entry>),
}

/// Returns whether a change can concern the kept invitations of its mailbox.
fn changes_kept(change: &Change) -> bool {
    match change {
        Change::Append { send, .. } => send.content.is_invitation(),
        Change::EraseMessage { .. } | Change::EndMessages(_) | Change::Erase => true,
        _ => false,
    }
}

/// Returns whether an envelope can concern the kept invitations of its recipients.
fn brings_kept(what: &EnvelopeKind) -> bool {
    match what {
        EnvelopeKind::Sent { content, .. } => content.is_invitation(),
        EnvelopeKind::Erased(_)
        | EnvelopeKind::ErasedSilent(_)
        | EnvelopeKind::Spread {
            what: EntryKind::Erased { .. } | EntryKind::ErasedSilent { .. },
            ..
        } => true,
        EnvelopeKind::Spread { what, .. } => what.is_invitation(),
        _ => false,
    }
}
