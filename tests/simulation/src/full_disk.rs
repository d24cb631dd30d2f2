//! Full disk: one node has no space, and the chat continues while the others are a majority.

use actors::disk_space::DiskSpace;
use actors::ids::ShardId;

use super::node::{Node, index_of};
use super::world::{SECOND, World};

/// Time in which a node hands over its shards and pauses, or resumes, in microseconds.
const REACTS_WITHIN: u64 = 10 * SECOND;
/// Time for which the clients write beside the paused node, in microseconds.
const PAUSED_FOR: u64 = 4 * SECOND;
/// Time in which a resumed node has caught up, in microseconds.
const CAUGHT_UP_WITHIN: u64 = 60 * SECOND;
/// Slowdown factor of the clients.
const PACE: u64 = 9;
/// Disk reserve, in bytes.
const RESERVE: u64 = 1 << 20;

impl World {
    /// Fills one disk of a settled cluster of three, then kills another node until the next `heal`,
    /// and frees the disk again. Does nothing in other clusters.
    pub(crate) fn run_out_of_space(&mut self) {
        let map = self.env.newest_map();
        if map.replicas() != 3 || map.staying().len() != 3 {
            return;
        }
        let mut nodes: Vec<usize> = map.staying().into_iter().map(index_of).collect();
        let full = nodes.swap_remove(self.env.rng.below(3));
        (self.env.reports_damage, self.env.network.is_calm, self.env.pace) = (true, true, PACE);
        self.until(self.env.now + SECOND, |_| false);
        self.is_quiet = false;
        self.set_space(full, DiskSpace::Low, RESERVE * 3 / 4);
        self.check_pause(full);
        self.crash(nodes[0]);
        self.check_return(full);
        self.set_space(full, DiskSpace::Enough, u64::MAX);
        self.env.network.is_calm = false;
    }

    fn check_pause(&mut self, full: usize) {
        self.until(self.env.now + REACTS_WITHIN, |_| false);
        let (ends, accepted) = (self.log_ends(full), self.accepted());
        self.until(self.env.now + PAUSED_FOR, |_| false);
        assert_eq!(self.log_ends(full), ends, "a node with a full disk has taken entries");
        assert!(self.accepted() > accepted, "no message was confirmed beside a full disk");
        assert_eq!(self.env.counts.lacked_space, 0, "a full disk of three has refused messages");
    }

    /// The node must give each shard a leader that commits, and then refuse messages.
    fn check_return(&mut self, full: usize) {
        let is_back = self.until(self.env.now + CAUGHT_UP_WITHIN, |world| {
            let router = &world.running(full).router;
            let mut shards = (0..world.env.shards).map(ShardId);
            shards.all(|shard| router.serving_leader(shard).is_some())
                && world.env.counts.lacked_space > 0
        });
        assert!(is_back, "a node with a full disk has not rejoined its majority");
    }

    fn set_space(&self, index: usize, space: DiskSpace, free: u64) {
        let router = &self.running(index).router;
        router.set_free_bytes(free, RESERVE);
        router.set_disk_space(space);
    }

    fn running(&self, index: usize) -> &Node {
        self.nodes[index].as_ref().expect("a settled cluster has all nodes")
    }

    fn log_ends(&self, index: usize) -> Vec<u64> {
        let shards = (0..self.env.shards).map(ShardId);
        shards.filter_map(|shard| Some(self.running(index).replica(shard)?.last_index())).collect()
    }

    fn accepted(&self) -> usize {
        self.env.oracle.sendings.values().filter(|sent| sent.answered_at.is_some()).count()
    }
}
