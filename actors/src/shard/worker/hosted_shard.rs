//! Hosted shard: the replica of one shard on this node, with the worker's state for it.

use std::collections::BTreeMap;

use super::ShardStatus;
use super::backup::Backups;
use super::checkpoint::CheckpointProgress;
use super::pause::Pause;
use super::repair::Repairs;
use super::transfer::{IncomingTransfer, OutgoingTransfer, TransferRoom};
use crate::ids::{NodeId, ShardId};
use crate::shard::leader::ShardLeader;
use crate::shard::replica::{Replica, Role};
use crate::store::{DamageLog, Record};
use crate::user::presence::Watchers;

/// A shard on this node.
pub struct HostedShard {
    pub(super) replica: Replica,
    pub(super) leader: ShardLeader,
    pub(super) role: Role,
    pub(super) checkpoints: CheckpointProgress,
    pub(super) transfers: BTreeMap<NodeId, OutgoingTransfer>,
    pub(super) arrival: Option<IncomingTransfer>,
    pub(super) room: TransferRoom,
    pub(super) pause: Pause,
    pub(super) backups: Backups,
    pub(super) repairs: Repairs,
    /// Presence subscriptions for the shard's users. They last as long as this node's leadership.
    pub(super) watchers: Watchers,
    /// Approximate size of the state in memory at the last count, in bytes.
    pub(super) bytes: usize,
    /// Journal writes that wait until the data of a received checkpoint is on disk.
    pub(super) held: Vec<Record>,
    /// Number of ticks for which this node has led the shard although it has a fault.
    pub(super) failing_ticks: usize,
    /// Number of times that the state was replaced or deleted.
    replacements: u64,
}

/// State of a shard between two replacements. A disk read that began in an earlier one is outdated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StateVersion {
    pub(super) shard: ShardId,
    replacements: u64,
}

impl HostedShard {
    /// Creates a shard from its restored replica.
    #[must_use]
    pub fn new(replica: Replica, leader: ShardLeader) -> Self {
        Self {
            role: replica.role(),
            checkpoints: CheckpointProgress::new(replica.state().applied().0),
            replica,
            leader,
            transfers: BTreeMap::new(),
            arrival: None,
            room: TransferRoom::default(),
            pause: Pause::default(),
            backups: Backups::default(),
            repairs: Repairs::default(),
            watchers: Watchers::default(),
            failing_ticks: 0,
            replacements: 0,
            bytes: 0,
            held: Vec::new(),
        }
    }

    /// The shard's id.
    #[must_use]
    pub const fn shard(&self) -> ShardId {
        self.replica.shard()
    }

    pub(super) const fn version(&self) -> StateVersion {
        StateVersion { shard: self.shard(), replacements: self.replacements }
    }

    /// Returns whether the state in memory and its checkpoint belong together, even if a repair has
    /// suspended the replica.
    pub(super) const fn has_state(&self) -> bool {
        !self.replica.is_installing() && (!self.replica.lacks_state() || self.repairs.is_suspended)
    }

    /// Returns whether the replica has a state, and takes and applies new entries.
    pub(super) const fn is_working(&self) -> bool {
        !self.replica.lacks_state() && !self.pause.is_paused() && !self.room.is_awaited()
    }

    /// Records that the state was replaced by the checkpoint with this index, or deleted (0).
    pub(super) fn state_replaced(&mut self, index: u64, damage: &DamageLog) {
        damage.change(self.shard(), std::mem::take);
        (self.repairs, self.room) = Default::default();
        self.checkpoints.restart_at(index);
        self.replacements += 1;
    }

    pub(super) fn status(&self) -> ShardStatus {
        let progress = self.replica.voting_nodes().filter_map(|node| {
            self.replica.progress(node).map(|(matched, active)| (node, matched, active))
        });
        let state = self.replica.state();
        ShardStatus {
            shard: self.shard(),
            role: self.role,
            level: state.level(),
            applied: state.applied().0,
            last: self.replica.last_index(),
            progress: progress.collect(),
            mailboxes: state.users().len(),
            state_bytes: self.bytes,
            outbox_bytes: state.outbox().weight(),
            expiry_clock: state.now().cautious,
        }
    }
}
