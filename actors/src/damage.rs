//! Damage: unreadable stored state, as the nodes report it to each other and to the operator.
//!
//! 1. **Every reader reports** to the node's durable record (`store/damage_log.rs`). The scrub
//!    reads all values, so that damage is found before a second copy fails (`node/scrub.rs`).
//! 2. **The shard worker repairs** (`shard/worker/repair.rs`). It fetches a sealed run from a peer,
//!    and replaces the shard's state after other damage. If no replica is whole, or the disk has no
//!    room, it replaces single mailboxes. Without a good copy the shard continues, until a log entry
//!    needs the damaged value.
//! 3. **The node publishes** a [`Report`] among its facts (`node/damage_watch.rs`). Peers learn from
//!    it which replicas are whole, and the status names the remedy.
//! 4. **An operator accepts a loss** offline, by a restore (`archive/lost_values.rs`).
//!
//! A repair never changes the replicated state, so it needs no log entry and no level.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::ids::{NodeId, ShardId, Timestamp, UserId};

/// Known damage of one node, and the progress of its search.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// Worst damage of each replica that has any.
    pub shards: BTreeMap<ShardId, Finding>,
    /// Replicas that have a state and apply their log.
    pub working: BTreeSet<ShardId>,
    /// For each replica that differs from others: one such mailbox, and the nodes of the others.
    pub diverged: BTreeMap<ShardId, (UserId, BTreeSet<NodeId>)>,
    /// Replicas whose last comparison has failed, for example without a leader.
    pub uncompared: BTreeSet<ShardId>,
    /// Whether a page of sled is damaged. It can belong to any shard.
    pub has_damaged_database: bool,
    /// Number of findings since the start of the node, including repaired ones.
    pub found: u64,
    /// Newest requests that the node has taken up.
    pub requests: Requests,
    /// Shard that the scrub is reading. `None` between two passes.
    pub scrubbing: Option<ShardId>,
    /// Error that keeps the scrub from continuing, although it proves no damage.
    pub scrub_error: Option<String>,
    /// End of the last complete pass.
    pub scrubbed_at: Option<Timestamp>,
}

/// Damage of one replica.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Finding {
    /// The replica works, but cannot read the described data.
    Unreadable(String),
    /// The replica cannot apply its next entry without the described data.
    Stalled(String),
    /// The replica has no usable checkpoint.
    NoState,
    /// The replica is stopped, because the entry with this index has caused repeated panics.
    Poisoned(u64),
}

/// Requests of the operator to all nodes. Each has a higher number than the one before it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Requests {
    /// Request for a scrub at full speed.
    pub verify: u64,
    /// Request to start the replicas that a poison entry has stopped.
    pub retry: u64,
}

impl Report {
    /// Returns whether the node knows of damage to its replica of a shard.
    #[must_use]
    pub fn is_damaged(&self, shard: ShardId) -> bool {
        self.has_damaged_database || self.shards.contains_key(&shard)
    }

    /// Returns whether the node has a state of the shard that can replace a damaged one.
    #[must_use]
    pub fn is_whole(&self, shard: ShardId) -> bool {
        self.working.contains(&shard) && !self.is_damaged(shard)
    }
}
