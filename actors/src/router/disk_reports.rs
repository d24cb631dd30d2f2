//! Disk reports: the [disk space](crate::disk_space) of this node and of the linked ones.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::{Router, read, write};
use crate::disk_space::{DiskSpace, Floor, Room, ShortDisk, ShortDisks};
use crate::facts::{self, Facts};
use crate::ids::{NodeId, ShardId, UserId};

impl Router {
    /// Sets the space of this node's disk, and reports it to the other nodes.
    pub fn set_disk_space(&self, space: DiskSpace) {
        self.add_facts(&Facts::default().with(facts::DISK_SPACE, &space));
        self.record_disk_space(self.me());
    }

    /// Sets the free space and the reserve of this node's disk, in bytes. Until the first call, the
    /// disk has room for any checkpoint.
    pub fn set_free_bytes(&self, free: u64, reserve: u64) {
        write(&self.0.room).measured(free, reserve);
    }

    /// Reports the size of this node's checkpoints on disk, in bytes.
    pub fn set_checkpoint_bytes(&self, bytes: u64) {
        self.update_fact(facts::CHECKPOINT_BYTES, |known| *known = bytes);
    }

    /// Reports the paths and the total size of the damaged data that this node has set aside.
    pub fn report_set_aside(&self, paths: Vec<String>, bytes: u64) {
        self.update_fact(facts::SET_ASIDE, |known| *known = (paths, bytes));
    }

    /// Names the account of the cluster's alerts, whose messages may use the reserve of a disk.
    pub fn set_alert_sender(&self, sender: Option<UserId>) {
        *write(&self.0.alert_sender) = sender;
    }

    /// Returns whether a node has at least its reserve of disk space, as far as it has reported.
    #[must_use]
    pub(crate) fn has_disk_space(&self, node: NodeId) -> bool {
        !read(&self.0.short_disks).contains_key(&node)
    }

    /// Returns whether the replica of a shard on a node is short of disk space, or waits for room.
    #[must_use]
    pub fn lacks_space_for(&self, node: NodeId, shard: ShardId) -> bool {
        !self.has_disk_space(node) || self.awaited_room(node).contains_key(&shard)
    }

    /// Returns whether this node's disk has room for a second copy of its checkpoints.
    pub(crate) fn has_room_for_all_shards(&self) -> bool {
        let bytes = self.fact_of(self.me(), facts::CHECKPOINT_BYTES).unwrap_or(0);
        self.with_room(|room| room.is_free(bytes, Floor::Reserve))
    }

    /// Returns the number of shards that refuse messages because of this node's disk.
    #[must_use]
    pub fn shards_on_reserve(&self) -> usize {
        let Some(ShortDisks { nodes, map, .. }) = self.short_disks() else { return 0 };
        let Some(own) = nodes.iter().find(|disk| disk.node == self.me()) else { return 0 };
        map.placement.keys().filter(|shard| own.stores(&map, **shard)).count()
    }

    /// Returns the shards for whose checkpoints a node lacks room, with their sizes in bytes.
    #[must_use]
    pub fn awaited_room(&self, node: NodeId) -> BTreeMap<ShardId, u64> {
        self.fact_of(node, facts::AWAITED_ROOM).unwrap_or_default()
    }

    /// Returns the nodes that store new messages although they have too little space, if any.
    /// Unreachable ones store nothing.
    pub(crate) fn short_disks(&self) -> Option<ShortDisks> {
        let short: Vec<ShortDisk> = read(&self.0.short_disks).values().cloned().collect();
        if short.is_empty() {
            return None;
        }
        let map = self.map();
        let nodes: Vec<_> = short
            .into_iter()
            .map(|disk| disk.within(&map))
            .filter(|disk| self.is_up(disk.node) && !disk.is_paused())
            .collect();
        let alert_sender = read(&self.0.alert_sender).clone();
        (!nodes.is_empty()).then_some(ShortDisks { nodes, map, alert_sender })
    }

    /// Changes the set of this node's replicas that write to the reserve.
    pub(crate) fn update_on_reserve(&self, change: impl FnOnce(&mut BTreeSet<ShardId>)) {
        self.update_fact(facts::ON_RESERVE, change);
        self.record_disk_space(self.me());
    }

    /// Returns the approximate size of one shard's checkpoint on a node, or 0 if it is unknown.
    pub(crate) fn shard_bytes(&self, node: NodeId) -> u64 {
        let map = self.map();
        let shards = map.placement.keys().filter(|shard| map.keeps(node, **shard)).count();
        self.fact_of(node, facts::CHECKPOINT_BYTES).unwrap_or(0) / shards.max(1) as u64
    }

    /// Uses the room on this node's disk, which all shard workers share.
    pub(crate) fn with_room<T>(&self, act: impl FnOnce(&mut Room) -> T) -> T {
        act(&mut write(&self.0.room))
    }

    /// Takes the disk space of a node from its facts.
    pub(super) fn record_disk_space(&self, node: NodeId) {
        let mut short = write(&self.0.short_disks);
        match self.fact_of(node, facts::DISK_SPACE).unwrap_or_default() {
            DiskSpace::Enough => short.remove(&node),
            space => {
                let on_reserve = self.fact_of(node, facts::ON_RESERVE).map(Arc::new);
                short.insert(node, ShortDisk { node, space, on_reserve })
            }
        };
    }
}
