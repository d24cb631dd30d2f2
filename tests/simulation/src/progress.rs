//! Progress: a minority of a settled cluster gets defects, and the chat must go on while they last.

use actors::ids::ShardId;

use super::defects::Defect;
use super::node::{Node, index_of};
use super::world::{DRAINED_WITHIN, SECOND, World};

/// Time for which the clients write, in microseconds.
const WRITTEN_FOR: u64 = 8 * SECOND;
/// Slowdown factor of the clients meanwhile.
const PACE: u64 = 5;

impl World {
    /// Impairs as many nodes as each shard can spare, until the next `heal`. Panics if a message
    /// does not arrive meanwhile, or if an impaired node keeps a shard.
    pub(crate) fn impair_minority(&mut self) {
        let map = self.env.newest_map();
        let mut nodes: Vec<usize> = map.staying().into_iter().map(index_of).collect();
        let copies = (0..self.env.shards).map(|shard| map.voters(ShardId(shard)).len()).min();
        let mut defects = Vec::new();
        for _ in 0..copies.unwrap_or(1).saturating_sub(1) / 2 {
            let one = nodes.swap_remove(self.env.rng.below(nodes.len()));
            let other = nodes[self.env.rng.below(nodes.len())];
            defects.push(self.any_defect(one, other));
        }
        if defects.is_empty() {
            return;
        }
        if self.faults.told {
            eprintln!("{:>9.3} s  lasting: {defects:?}", self.env.now as f64 / 1e6);
        }
        for defect in &defects {
            self.impair(*defect);
        }
        (self.is_quiet, self.env.pace) = (false, PACE);
        self.until(self.env.now + WRITTEN_FOR, |_| false);
        (self.is_quiet, self.env.pace) = (true, 1);
        let goes_on = self.until(self.env.now + DRAINED_WITHIN, |world| world.delay().is_none());
        if !goes_on && self.faults.told {
            self.explain();
        }
        assert!(goes_on, "no progress during {defects:?}: {}", self.delay().unwrap_or_default());
        self.env.counts.outlasted += 1;
    }

    fn any_defect(&mut self, one: usize, other: usize) -> Defect {
        let all = [
            Defect::HungDisk(one),
            Defect::SlowDisk(one),
            Defect::Starved(one),
            Defect::ThinLinks(one),
            Defect::Isolated(one),
            Defect::Silent(one),
            Defect::CutLink(one, other),
            Defect::CutOneWay(one, other),
            Defect::FlappingLink(one, other),
        ];
        all[self.env.rng.below(all.len())]
    }

    /// Returns the reason why a message has not arrived, or is slower than without the defects.
    fn delay(&self) -> Option<String> {
        let mut shards = (0..self.env.shards).map(ShardId);
        self.waiting_client().or_else(|| shards.find_map(|shard| self.delay_in(shard)))
    }

    fn delay_in(&self, shard: ShardId) -> Option<String> {
        let has =
            |node: &Node, defect: fn(usize) -> Defect| self.env.defects.has(defect(node.index));
        let awake = self.nodes.iter().flatten().filter(|node| !has(node, Defect::Silent));
        let replicas = awake.filter_map(|node| Some((node, node.replica(shard)?)));
        let leaders = replicas.filter(|(_, replica)| replica.role().serves);
        let Some((node, leader)) = leaders.max_by_key(|(_, it)| it.state().applied()) else {
            return Some(format!("{shard} has no leader"));
        };
        let slow = [Defect::HungDisk, Defect::SlowDisk, Defect::Starved, Defect::ThinLinks];
        if slow.into_iter().any(|defect| has(node, defect)) {
            return Some(format!("node {} still leads {shard}", node.index));
        }
        self.undelivered(leader.state())
    }
}
