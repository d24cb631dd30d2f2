//! Room for received checkpoints: the free space of a disk, less the rest of the running transfers.

use std::collections::BTreeMap;

use crate::ids::ShardId;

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
