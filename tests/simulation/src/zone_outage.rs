//! Zone outage: all nodes of one zone stay down, and every shard must go on.

use actors::ids::{NodeId, ShardId};

use super::node::index_of;
use super::world::{SECOND, World};

/// Number of zones in a run with zones.
pub(crate) const ZONES: usize = 3;
/// Time after which a leader without a majority has stepped down, in microseconds.
const NOTICED_WITHIN: u64 = 3 * SECOND;
/// Time limit for the elections after that, in microseconds.
const ELECTED_WITHIN: u64 = 20 * SECOND;

/// Returns the zone in the configuration of a machine.
pub(crate) fn zone_of(node: NodeId) -> String {
    format!("z{}", index_of(node) % ZONES)
}

impl World {
    /// Crashes one zone of a settled cluster until the next `heal`. Panics if a shard stops.
    pub(crate) fn lose_zone(&mut self) {
        let nodes = self.env.newest_map().staying();
        let zone = zone_of(nodes[self.env.rng.below(nodes.len())]);
        for index in nodes.into_iter().filter(|node| zone_of(*node) == zone).map(index_of) {
            self.crash(index);
            self.full[index] = u64::MAX;
        }
        self.until(self.env.now + NOTICED_WITHIN, |_| false);
        let goes_on = self.until(self.env.now + ELECTED_WITHIN, |world| {
            (0..world.env.shards).all(|shard| world.is_served(ShardId(shard)))
        });
        assert!(goes_on, "the loss of zone {zone} has stopped a shard");
        self.env.counts.zones_lost += 1;
    }

    fn is_served(&self, shard: ShardId) -> bool {
        let mut replicas = self.nodes.iter().flatten().filter_map(|node| node.replica(shard));
        replicas.any(|replica| replica.role().serves)
    }
}
