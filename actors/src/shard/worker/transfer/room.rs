//! Room for a transfer: a replica receives a checkpoint only if its disk can hold it.
//!
//! The expected size is the sender's average for a shard. A transfer that reaches the disk's reserve
//! nevertheless is dropped, and the next attempt expects more. A replica that lacks room publishes
//! this fact, and its leader keeps the transfer in the queue meanwhile.

use crate::disk_space::Floor;
use crate::facts;
use crate::ids::{NodeId, ShardId};
use crate::shard::worker::{HostedShard, WorkerCore};

/// Disk space for the next checkpoint of one replica. Sizes are in bytes.
#[derive(Debug, Default)]
pub(in crate::shard::worker) struct TransferRoom {
    /// Lower limit of the size, from a transfer that did not fit.
    at_least: u64,
    /// Expected size of the last transfer, and the size that has arrived.
    expected: u64,
    received: u64,
    /// Applied index at which the replica has begun to wait for room.
    waits_at: Option<u64>,
}

impl TransferRoom {
    pub(in crate::shard::worker) const fn is_awaited(&self) -> bool {
        self.waits_at.is_some()
    }

    pub(in crate::shard::worker) const fn end_wait(&mut self) {
        self.waits_at = None;
    }
}

impl WorkerCore {
    /// Returns whether the checkpoint of a node fits. Otherwise the replica waits for room.
    pub(in crate::shard::worker) fn check_room(&mut self, shard: ShardId, from: NodeId) -> bool {
        let Some(hosted) = self.shards.get(&shard) else { return false };
        let bytes = self.router.shard_bytes(from).max(hosted.room.at_least);
        let fits = self.fits(shard, bytes);
        let Some(HostedShard { replica, room, .. }) = self.shards.get_mut(&shard) else {
            return false;
        };
        room.expected = bytes;
        room.waits_at = (!fits).then_some(replica.state().applied().0);
        fits
    }

    /// Like `check_room`, for a transfer that begins. Its sender learns of a wait before the refusal.
    pub(super) fn begin_with_room(&mut self, shard: ShardId, from: NodeId) -> bool {
        let fits = self.check_room(shard, from);
        self.shards.entry(shard).and_modify(|hosted| hosted.room.received = 0);
        self.publish_awaited_room();
        fits
    }

    /// Counts a piece of a running transfer. Returns false if the disk has no room for it.
    pub(super) fn take_room(&mut self, shard: ShardId, bytes: u64) -> bool {
        let is_free = |floor| self.router.with_room(|room| room.is_free(bytes, floor));
        let is_free = is_free(Floor::Reserve) || self.is_needed(shard) && is_free(Floor::Minimum);
        let Some(HostedShard { replica, room, .. }) = self.shards.get_mut(&shard) else {
            return false;
        };
        room.received += bytes;
        if is_free {
            let rest = room.expected.saturating_sub(room.received);
            self.router.with_room(|all| all.claim(shard, rest));
        } else {
            room.at_least = room.received.max(room.expected) / 2 * 3;
            (room.expected, room.waits_at) = (room.at_least, Some(replica.state().applied().0));
            self.publish_awaited_room();
        }
        is_free
    }

    /// Ends the wait of the replicas that have room, or have continued without a checkpoint.
    pub(in crate::shard::worker) fn review_awaited_room(&mut self) {
        let has_ended = |hosted: &&HostedShard| {
            let HostedShard { replica, room, .. } = hosted;
            let is_kept = || self.router.map().keeps(self.router.me(), hosted.shard());
            room.waits_at.is_some_and(|applied| {
                replica.state().applied().0 > applied
                    || !is_kept()
                    || self.fits(hosted.shard(), room.expected)
            })
        };
        let ended: Vec<_> =
            self.shards.values().filter(has_ended).map(HostedShard::shard).collect();
        for shard in ended {
            self.shards.entry(shard).and_modify(|hosted| hosted.room.end_wait());
        }
    }

    pub(in crate::shard::worker) fn publish_awaited_room(&self) {
        self.router.update_fact(facts::AWAITED_ROOM, |awaited| {
            for (shard, HostedShard { room, .. }) in &self.shards {
                if !room.is_awaited() {
                    awaited.remove(shard);
                } else if awaited.insert(*shard, room.expected).is_none() {
                    let bytes = room.expected;
                    tracing::warn!(%shard, bytes, "replica waits for disk space for a checkpoint");
                }
            }
        });
    }

    fn fits(&self, shard: ShardId, bytes: u64) -> bool {
        let fits = |floor| self.router.with_room(|room| room.fits(shard, bytes, floor));
        fits(Floor::Reserve) || fits(Floor::Minimum) && self.is_needed(shard)
    }
}
