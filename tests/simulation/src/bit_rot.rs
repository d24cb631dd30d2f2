//! Bit rot: values of a settled cluster become unreadable while its clients write.

use actors::ids::ShardId;

use super::disk::Drive;
use super::node::index_of;
use super::world::{MS, SECOND, World};

/// Time limit for all repairs, in microseconds.
const REPAIRED_WITHIN: u64 = 120 * SECOND;

impl World {
    /// Damages all replicas of each shard but one, and crashes a node. Panics unless all are repaired.
    pub(crate) fn rot(&mut self) {
        (self.is_quiet, self.env.has_rot, self.env.has_probes) = (false, true, true);
        let map = self.env.newest_map();
        for shard in (0..self.env.shards).map(ShardId) {
            let mut nodes = map.voters(shard).to_vec();
            nodes.swap_remove(self.env.rng.below(nodes.len()));
            for node in nodes {
                self.env.disks[index_of(node)].rot(shard, &mut self.env.rng);
            }
        }
        self.pass_some_time();
        self.env.disks.iter().for_each(Drive::scrub);
        self.pass_some_time();
        let node = self.env.rng.below(self.nodes.len());
        self.crash(node);
        self.pass_some_time();
        self.start(node);
        self.pass_some_time();
        (self.is_quiet, self.env.has_probes) = (true, false);
        let is_whole = |world: &mut Self| world.env.disks.iter().all(Drive::is_whole);
        if !self.until(self.env.now + REPAIRED_WITHIN, is_whole) {
            self.explain();
            panic!("the damage was not repaired in time");
        }
    }

    fn pass_some_time(&mut self) {
        let span = self.env.rng.between(20 * MS, 2 * SECOND);
        self.until(self.env.now + span, |_| false);
    }
}
