//! Room for data from other nodes: the free space of a disk, less what the node has yet to write.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::ids::ShardId;

/// Space for one byte of missed entries: in the journal, and in the mailboxes of both sides.
const BACKLOG_FACTOR: u64 = 3;
/// Time in which received entries reach a checkpoint, so that the measured space includes them.
const BACKLOG_STORED_WITHIN: Duration = Duration::from_secs(15);
/// Space that missed entries leave free on a disk with a large reserve, in bytes.
const BACKLOG_FLOOR_MAX: u64 = 16 << 20;

/// Space that a transfer must leave free.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Floor {
    /// The whole reserve, so that the transfer causes no shortage.
    Reserve,
    /// A quarter of the reserve. For a replica without which its shard has no majority.
    Minimum,
}

/// Free space of a node's disk, and the claims to it. All sizes are in bytes.
#[derive(Debug, Default)]
pub(crate) struct Room {
    /// Free space and reserve. `None` before the first measurement.
    disk: Option<(u64, u64)>,
    /// Size that the running transfer of each shard has yet to write.
    claims: BTreeMap<ShardId, u64>,
    /// Space for the missed entries that were taken lately, and the time until which it counts.
    backlog: (u64, Duration),
}

impl Room {
    pub(crate) const fn measured(&mut self, free: u64, reserve: u64) {
        self.disk = Some((free, reserve));
    }

    /// Returns whether a checkpoint of this size fits beside the transfers of other shards.
    pub(crate) fn fits(&self, shard: ShardId, bytes: u64, floor: Floor) -> bool {
        let others = self.claims.iter().filter(|(other, _)| **other != shard);
        self.is_free(others.fold(bytes, |sum, (_, rest)| sum.saturating_add(*rest)), floor)
    }

    /// Returns whether the disk has this much space above the floor.
    pub(crate) fn is_free(&self, bytes: u64, floor: Floor) -> bool {
        self.disk.is_none_or(|(free, reserve)| {
            let floor = match floor {
                Floor::Reserve => reserve + super::margin(reserve),
                Floor::Minimum => reserve / 4,
            };
            free >= floor.saturating_add(bytes)
        })
    }

    /// Counts a batch of missed entries. Returns false if it could fill the disk, which would stop
    /// the node.
    pub(crate) fn take_backlog(&mut self, bytes: u64, now: Duration) -> bool {
        let (taken, until) = self.backlog;
        let needed = bytes * BACKLOG_FACTOR + if now < until { taken } else { 0 };
        let fits = self
            .disk
            .is_none_or(|(free, reserve)| free >= needed + (reserve / 8).min(BACKLOG_FLOOR_MAX));
        if fits {
            self.backlog = (needed, now + BACKLOG_STORED_WITHIN);
        }
        fits
    }

    /// Sets the size that the transfer of a shard has yet to write.
    pub(crate) fn claim(&mut self, shard: ShardId, bytes: u64) {
        self.claims.insert(shard, bytes);
    }

    pub(crate) fn release(&mut self, shard: ShardId) {
        self.claims.remove(&shard);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missed_entries_leave_room_for_their_checkpoints() {
        let (mut room, at) = (Room::default(), Duration::from_secs);
        room.measured(110, 160);
        assert!(room.take_backlog(20, at(0)) && room.take_backlog(10, at(1)));
        assert!(!room.take_backlog(1, at(15)));
        room.measured(50, 160);
        assert!(!room.take_backlog(11, at(16)) && room.take_backlog(10, at(16)));
    }

    #[test]
    fn transfers_share_the_space_above_the_reserve() {
        let (mut room, [one, other]) = (Room::default(), [0, 1].map(ShardId));
        assert!(room.fits(one, u64::MAX, Floor::Reserve), "nothing is measured");
        room.measured(270, 160);
        assert!(room.fits(one, 100, Floor::Reserve) && !room.fits(one, 101, Floor::Reserve));
        room.claim(one, 60);
        assert!(room.fits(one, 100, Floor::Reserve), "a transfer that begins again");
        assert!(room.fits(other, 40, Floor::Reserve) && !room.fits(other, 41, Floor::Reserve));
        assert!(room.fits(other, 170, Floor::Minimum) && !room.fits(other, 171, Floor::Minimum));
        room.release(one);
        assert!(room.fits(other, 100, Floor::Reserve));
    }
}
