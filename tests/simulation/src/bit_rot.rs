//! Bit rot: values of a settled cluster become unreadable while its clients write.

use actors::damage::Finding;
use actors::ids::ShardId;
use raft::Storage;

use super::disk::Drive;
use super::environment::Plant;
use super::excuses::Excuse;
use super::node::index_of;
use super::world::{MS, SECOND, World};

/// Time limit for all repairs, in microseconds.
const REPAIRED_WITHIN: u64 = 120 * SECOND;
/// Time for which an absent replica misses messages, in microseconds.
const ABSENT_FOR: u64 = 8 * SECOND;
/// Slowdown factor of the clients meanwhile.
const ABSENCE_PACE: u64 = 4;
/// Number of values that each of the other replicas loses.
const ROTTEN_VALUES: usize = 8;

impl World {
    /// Damages all replicas of each shard but one, and crashes a node. Tolerates the shards that
    /// keep their damage. Panics if damage remains although a good copy is within reach.
    pub(crate) fn rot(&mut self) {
        (self.is_quiet, self.env.reports_damage, self.env.has_probes) = (false, true, true);
        let map = self.env.newest_map();
        for shard in (0..self.env.shards).map(ShardId) {
            let mut nodes = map.voters(shard).to_vec();
            nodes.swap_remove(self.env.rng.below(nodes.len()));
            for node in nodes {
                self.env.disks[index_of(node)].rot(shard, |_| true, &mut self.env.rng);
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
        self.await_repairs();
    }

    /// Keeps one replica of a shard away while the clients write, and then damages all others, in
    /// the same mailboxes or in different ones. They restart in half of the runs, so that no good
    /// copy is left in their memory.
    pub(crate) fn rot_behind_absent_replica(&mut self, hits_same_mailboxes: bool) {
        let shard = ShardId(self.env.rng.below(self.env.shards.into()) as u16);
        let map = self.env.newest_map();
        let (absent, others) = map.voters(shard).split_first().expect("a shard has a voter");
        self.crash(index_of(*absent));
        (self.is_quiet, self.env.reports_damage, self.env.pace) = (false, true, ABSENCE_PACE);
        self.until(self.env.now + ABSENT_FOR, |_| false);
        (self.is_quiet, self.env.pace) = (true, 1);
        // A later checkpoint could overwrite the damaged values.
        self.until(self.env.now + ABSENT_FOR, |_| false);
        let restarts = hits_same_mailboxes || self.env.rng.one_in(2);
        for (turn, index) in others.iter().map(|node| index_of(*node)).enumerate() {
            // A replica that starts with other damage has no state, and can help no peer.
            let is_exposed = |owner: Option<&str>| match owner {
                Some(owner) => hits_same_mailboxes || turn_of(owner, others.len()) == turn,
                None => !restarts,
            };
            let disk = self.env.disks[index].clone();
            (0..ROTTEN_VALUES).for_each(|_| disk.rot(shard, is_exposed, &mut self.env.rng));
            if restarts {
                self.crash(index);
                self.start(index);
            }
            disk.scrub();
        }
        self.start(index_of(*absent));
        // Clients write on, so that messages and receipts wait for the damaged shard.
        self.is_quiet = false;
        self.pass_some_time();
        self.is_quiet = true;
        self.await_repairs();
    }

    fn await_repairs(&mut self) {
        let is_whole =
            |world: &mut Self| (0..world.env.shards).all(|it| world.is_whole(ShardId(it)));
        let is_repaired = self.until(self.env.now + REPAIRED_WITHIN, is_whole);
        if !is_repaired
            && let Some(fault) = (0..self.env.shards).find_map(|it| self.fault_of(ShardId(it)))
        {
            if self.env.plant == Plant::Nothing {
                self.explain();
            }
            panic!("{fault}");
        }
        let shards = (0..self.env.shards).map(ShardId);
        self.tolerated = shards.filter(|it| !is_repaired && !self.is_whole(*it)).collect();
        if !self.tolerated.is_empty() {
            self.env.oracle.excuses.record(Excuse::ToleratedDamage, 1);
        }
    }

    fn is_whole(&self, shard: ShardId) -> bool {
        self.env.disks.iter().all(|disk| disk.is_whole(shard))
    }

    /// Judges a shard after the time for repairs. It may keep its damage only if the whole replica
    /// has missed entries that the others have dropped, and no current replica can read some of the
    /// data. They must then continue as far as they can, and say so.
    fn fault_of(&self, shard: ShardId) -> Option<String> {
        if self.is_whole(shard) {
            return None;
        }
        let replicas = self.nodes.iter().flatten().filter_map(|node| {
            let finding = node.drive.report().shards.remove(&shard);
            Some((node, node.replica(shard).filter(|it| it.votes())?, finding))
        });
        let (damaged, whole): (Vec<_>, Vec<_>) = replicas.partition(|(.., it)| it.is_some());
        let first = damaged.iter().filter_map(|(_, it, _)| it.log().first_index().ok()).max();
        let can_catch_up =
            whole.iter().any(|(_, it, _)| first.is_none_or(|first| first <= it.last_index() + 1));
        let newest = damaged.iter().map(|(_, it, _)| it.state().applied().0).max();
        let current = damaged.iter().filter(|(_, it, _)| Some(it.state().applied().0) == newest);
        let rotten = current.map(|(node, ..)| node.drive.rotten_mailboxes(shard));
        let is_lost = newest == Some(0)
            || rotten.reduce(|one, other| &one & &other).is_some_and(|owners| !owners.is_empty());
        if can_catch_up || !is_lost {
            return Some(format!("the damage of {shard} was not repaired in time"));
        }
        if !damaged.iter().all(|(node, ..)| node.router.is_unrepaired(node.router.me(), shard)) {
            return Some(format!("the status advises to wait for a repair of {shard}"));
        }
        let waits = damaged.iter().any(|(_, replica, finding)| {
            replica.lacks_state() && matches!(finding, Some(Finding::Unreadable(_)))
        });
        waits.then(|| format!("{shard} waits for a state that no replica can send"))
    }

    fn pass_some_time(&mut self) {
        let span = self.env.rng.between(20 * MS, 2 * SECOND);
        self.until(self.env.now + span, |_| false);
    }
}

/// Returns the number of the replica on which a mailbox may rot.
fn turn_of(owner: &str, replicas: usize) -> usize {
    owner.bytes().map(usize::from).sum::<usize>() % replicas
}
