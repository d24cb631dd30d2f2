//! Progress: the chat resumes in time after a killed process, and beside degraded nodes.
//!
//! Nodes and clients use the product's timers here, and the times are those of the simulated clock.

use std::cell::Cell;
use std::fmt;

use actors::ids::ShardId;
use actors::shard::replica::Replica;

use super::defects::Defect;
use super::node::{Node, index_of};
use super::world::{DRAINED_WITHIN, MS, SECOND, World};

/// Promised time from a kill to the check marks of all messages around it, in microseconds.
const RESUMED_AFTER_KILL: u64 = 2 * SECOND;
/// Promised time from the start of defects to the delivery of all messages, in microseconds.
const RESUMED_BESIDE_DEFECTS: u64 = 20 * SECOND;
/// Time for which the clients write before a kill and after it, in microseconds.
const WRITTEN_AROUND_KILL: (u64, u64) = (300 * MS, SECOND);
/// Slowdown factor of the clients around a kill. It must not delay their retries much.
const PACE_AROUND_KILL: u64 = 2;
/// Time for which the clients write beside defects, in microseconds.
const WRITTEN_FOR: u64 = 8 * SECOND;
/// Slowdown factor of the clients meanwhile.
const PACE: u64 = 5;

/// Times from the start of a fault until the chat has resumed, in microseconds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Outages {
    after_kill: u64,
    beside_defects: u64,
}

impl Outages {
    pub(crate) fn longest(self, other: Self) -> Self {
        Self {
            after_kill: self.after_kill.max(other.after_kill),
            beside_defects: self.beside_defects.max(other.beside_defects),
        }
    }

    /// Panics if an outage was longer than promised.
    pub(crate) fn check(self) {
        let Self { after_kill, beside_defects } = self;
        assert!(
            after_kill <= RESUMED_AFTER_KILL,
            "after a kill, the chat resumed too late: {self}"
        );
        assert!(
            beside_defects <= RESUMED_BESIDE_DEFECTS,
            "beside a degraded node, the chat resumed too late: {self}"
        );
    }
}

impl fmt::Display for Outages {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [kill, defects] = [self.after_kill, self.beside_defects].map(|it| it as f64 / 1e6);
        write!(f, "{kill:.2} s after a kill, {defects:.2} s beside a degraded node")
    }
}

impl World {
    /// Restarts a settled cluster with the product's timers. Then kills a node, impairs a minority,
    /// and lets the cluster settle after each. Does nothing unless each shard can spare a node.
    pub(crate) fn measure_outages(&mut self) -> Outages {
        let map = self.env.newest_map();
        let copies = (0..self.env.shards).map(|shard| map.voters(ShardId(shard)).len()).min();
        let spare = copies.unwrap_or(1).saturating_sub(1) / 2;
        if spare == 0 {
            return Outages::default();
        }
        (self.env.has_product_timers, self.env.has_prompt_clients) = (true, true);
        // The kill must be the only fault. A stalled flush on another node would be a second one.
        self.env.network.is_calm = true;
        (0..self.nodes.len()).for_each(|index| self.crash(index));
        self.settle();
        let after_kill = self.kill_node();
        self.env.network.is_calm = false;
        self.settle();
        let beside_defects = self.impair_minority(spare);
        self.env.has_prompt_clients = false;
        self.settle();
        Outages { after_kill, beside_defects }
    }

    /// Kills a node while the clients write. Returns the time until the last of their messages has
    /// its final reply. Panics if a reply never comes.
    fn kill_node(&mut self) -> u64 {
        (self.is_quiet, self.env.pace) = (false, PACE_AROUND_KILL);
        self.until(self.env.now + WRITTEN_AROUND_KILL.0, |_| false);
        let (victim, killed_at) = (self.any_victim(), self.env.now);
        if self.faults.told {
            eprintln!("{:>9.3} s  node {victim} is killed", killed_at as f64 / 1e6);
        }
        // These messages cover all pairs of shards, and the clients of all nodes.
        for client in &mut self.clients {
            for to in
                self.users.iter().filter(|to| **to != client.user).cloned().collect::<Vec<_>>()
            {
                self.env.counts.rerouted += u64::from(client.node.0 == victim);
                client.write(to, &mut self.env);
            }
        }
        self.crash(victim);
        // A start that an earlier fault has scheduled must not bring the node back.
        self.full[victim] = u64::MAX;
        self.until(killed_at + WRITTEN_AROUND_KILL.1, |_| false);
        (self.is_quiet, self.env.pace) = (true, 1);
        let is_answered = self.until(killed_at + DRAINED_WITHIN, |world| {
            world.clients.iter().all(|client| client.outbox.is_empty())
        });
        assert!(is_answered, "no progress after the kill of node {victim}");
        let replies = self.env.oracle.sendings.values().filter_map(|message| message.answered_at);
        replies.max().unwrap_or_default().saturating_sub(killed_at)
    }

    /// Returns the leader of a random shard, or sometimes any node.
    fn any_victim(&mut self) -> usize {
        let nodes = self.env.newest_map().staying();
        let any = index_of(nodes[self.env.rng.below(nodes.len())]);
        let shard = ShardId(self.env.rng.below(self.env.shards.into()) as u16);
        let leads = |node: &&Node| node.replica(shard).is_some_and(|it| it.role().leads);
        let leader = self.nodes.iter().flatten().find(leads).map(|node| node.index);
        leader.filter(|_| !self.env.rng.one_in(4)).unwrap_or(any)
    }

    /// Impairs this number of nodes until the next `heal`. Returns the time until all messages have
    /// arrived and no slow node leads a shard. Panics if that never happens.
    fn impair_minority(&mut self, count: usize) -> u64 {
        let map = self.env.newest_map();
        let mut nodes: Vec<usize> = map.staying().into_iter().map(index_of).collect();
        let mut defects = Vec::new();
        for _ in 0..count {
            let one = nodes.swap_remove(self.env.rng.below(nodes.len()));
            let other = nodes[self.env.rng.below(nodes.len())];
            defects.push(self.any_defect(one, other));
        }
        let began = self.env.now;
        if self.faults.told {
            eprintln!("{:>9.3} s  lasting: {defects:?}", began as f64 / 1e6);
        }
        for defect in &defects {
            self.impair(*defect);
        }
        (self.is_quiet, self.env.pace) = (false, PACE);
        self.until(began + WRITTEN_FOR, |_| false);
        (self.is_quiet, self.env.pace) = (true, 1);
        let led_at = Cell::new(None);
        let goes_on = self.until(self.env.now + DRAINED_WITHIN, |world| {
            let has_leaders = (0..world.env.shards).all(|it| world.fit_leader(ShardId(it)).is_ok());
            led_at.set(led_at.get().or(has_leaders.then_some(world.env.now)));
            world.delay().is_none()
        });
        if !goes_on && self.faults.told {
            self.explain();
        }
        assert!(goes_on, "no progress during {defects:?}: {}", self.delay().unwrap_or_default());
        self.env.counts.outlasted += 1;
        // Shards empty their outboxes some seconds after the delivery, which no client notices.
        let served = self.clients.iter().map(|client| client.served_at);
        served.chain(led_at.get()).max().unwrap_or(began) - began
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
        self.fit_leader(shard).map_or_else(Some, |leader| self.undelivered(leader.state()))
    }

    /// Returns the leader of a shard, or the reason why no healthy node leads it.
    fn fit_leader(&self, shard: ShardId) -> Result<&Replica, String> {
        let has =
            |node: &Node, defect: fn(usize) -> Defect| self.env.defects.has(defect(node.index));
        let awake = self.nodes.iter().flatten().filter(|node| !has(node, Defect::Silent));
        let replicas = awake.filter_map(|node| Some((node, node.replica(shard)?)));
        let leaders = replicas.filter(|(_, replica)| replica.role().serves);
        let Some((node, leader)) = leaders.max_by_key(|(_, it)| it.state().applied()) else {
            return Err(format!("{shard} has no leader"));
        };
        let slow = [Defect::HungDisk, Defect::SlowDisk, Defect::Starved, Defect::ThinLinks];
        if slow.into_iter().any(|defect| has(node, defect)) {
            return Err(format!("node {} still leads {shard}", node.index));
        }
        Ok(leader)
    }
}
