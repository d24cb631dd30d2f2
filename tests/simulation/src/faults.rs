//! Faults: kind, time and target of each fault in a run.
//!
//! Each fault has its own number and random numbers. A skipped fault does not change the others.

use std::collections::BTreeSet;

use actors::facts::Records;
use actors::ids::{NodeId, ReplicaId, ShardId};
use actors::level::FLOOR;
use actors::store::{Incarnations, StoreId};
use testbase::rng::{SimRng, mix};

use super::defects::Defect;
use super::disk::DiskCopy;
use super::environment::{At, DiskAge, Event, Minority, Plant};
use super::group_model::GroupModel;
use super::node::{Node, index_of, node_id};
use super::operator::Changes;
use super::world::{MS, SECOND, Scenario, World};

/// Kind of fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Fault {
    /// Crashes a node, which loses unsynced data.
    Crash,
    /// Crashes a node, which stays away for several checkpoints.
    LongAbsence,
    CrashTwo,
    CrashAll,
    /// Pauses a node. Its events wait.
    Pause,
    /// Blocks the packets from one node to another.
    CutOneWay,
    Isolate,
    /// Isolates less than half of the nodes from the others.
    CutOffMinority,
    Reunite,
    MoveLeaders,
    /// Changes the wall clock of a node.
    JumpClock,
    CrashActors,
    /// Crashes a node, which restarts with an empty disk.
    LoseDisk,
    /// Crashes a node, which cannot start while its disk is full.
    FullDisk,
    /// These faults begin the [`Defect`] of the same name.
    HungDisk,
    SlowDisk,
    Starved,
    ThinLinks,
    CutLink,
    FlappingLink,
    Overload,
}

/// Number of kinds.
pub(crate) const KINDS: usize = 21;

/// All kinds in the order of their counters, with their weights. The defects are last.
pub(crate) const TURNS: [(Fault, usize); KINDS] = [
    (Fault::Crash, 3),
    (Fault::LongAbsence, 1),
    (Fault::CrashTwo, 1),
    (Fault::CrashAll, 1),
    (Fault::Pause, 3),
    (Fault::CutOneWay, 2),
    (Fault::Isolate, 1),
    (Fault::CutOffMinority, 3),
    (Fault::Reunite, 3),
    (Fault::MoveLeaders, 1),
    (Fault::JumpClock, 1),
    (Fault::CrashActors, 1),
    (Fault::LoseDisk, 2),
    (Fault::FullDisk, 1),
    (Fault::HungDisk, 1),
    (Fault::SlowDisk, 1),
    (Fault::Starved, 1),
    (Fault::ThinLinks, 1),
    (Fault::CutLink, 1),
    (Fault::FlappingLink, 1),
    (Fault::Overload, 1),
];

/// Fault generator of a run.
pub(crate) struct Faults {
    seed: u64,
    skip: BTreeSet<u64>,
    pub(crate) told: bool,
    number: u64,
    pub(crate) done: [u64; KINDS],
}

impl Faults {
    pub(crate) fn new(scenario: &Scenario) -> Self {
        let Scenario { seed, skip, told, .. } = scenario.clone();
        Self { seed, skip, told, number: 0, done: [0; KINDS] }
    }

    /// Returns the number and the random generator of the next fault, even for a skipped fault.
    fn next(&mut self) -> (u64, SimRng) {
        self.number += 1;
        (self.number, SimRng::new(mix(self.seed ^ mix(self.number ^ 0xFA17))))
    }
}

impl World {
    pub(crate) fn fault(&mut self) {
        if self.healed {
            return;
        }
        let (number, mut rng) = self.faults.next();
        let span = rng.between(50 * MS, 2_500 * MS);
        self.env.after(span, Event::Fault);
        let has_defects = self.env.plant.has_defects();
        let kinds = TURNS.iter().filter(|(fault, _)| has_defects || *fault < Fault::HungDisk);
        let mut turn = rng.below(kinds.map(|(_, turns)| turns).sum());
        let kind = TURNS.iter().position(|(_, turns)| {
            let its = turn < *turns;
            turn = turn.wrapping_sub(*turns);
            its
        });
        let kind = kind.expect("the turn is below the sum of the weights");
        let fault = TURNS[kind].0;
        if self.faults.skip.contains(&number) {
            return;
        }
        if self.faults.told {
            eprintln!("{:>9.3} s  fault {number}: {fault:?}", self.env.now as f64 / 1e6);
        }
        std::mem::swap(&mut self.env.rng, &mut rng);
        if self.strike(fault) {
            self.faults.done[kind] += 1;
        }
        std::mem::swap(&mut self.env.rng, &mut rng);
    }

    /// Executes a fault. Returns `false` if the fault is not possible.
    fn strike(&mut self, fault: Fault) -> bool {
        let nodes: Vec<NodeId> = self.env.newest_map().nodes.keys().copied().collect();
        let mut any = || index_of(nodes[self.env.rng.below(nodes.len())]);
        let (one, other) = (any(), any());
        match fault {
            Fault::Crash => self.crash_some(&[one]),
            Fault::LongAbsence => self.keep_away(one),
            Fault::CrashTwo => self.crash_some(&[one, other]),
            Fault::CrashAll => self.crash_all(),
            Fault::Pause if self.nodes[one].is_none() => return false,
            Fault::Pause => self.pause(one),
            Fault::CutOneWay if one == other => return false,
            Fault::CutOneWay => self.env.network.cut(one, other),
            Fault::Isolate => self.isolate(one),
            Fault::CutOffMinority => return self.cut_off_minority(),
            Fault::Reunite => self.reunite(),
            Fault::MoveLeaders if one == other => return false,
            Fault::MoveLeaders => self.transfer(one, other),
            Fault::JumpClock => self.jump(one),
            Fault::CrashActors => self.crash_actors(one),
            Fault::LoseDisk => return self.lose_disk(one),
            Fault::FullDisk => self.fill_disk(one),
            Fault::HungDisk => self.impair_for_a_while(Defect::HungDisk(one)),
            Fault::SlowDisk => self.impair_for_a_while(Defect::SlowDisk(one)),
            Fault::Starved => self.impair_for_a_while(Defect::Starved(one)),
            Fault::ThinLinks => self.impair_for_a_while(Defect::ThinLinks(one)),
            Fault::Overload => self.impair_for_a_while(Defect::Overload),
            Fault::CutLink | Fault::FlappingLink if one == other => return false,
            Fault::CutLink => self.impair_for_a_while(Defect::CutLink(one, other)),
            Fault::FlappingLink => self.impair_for_a_while(Defect::FlappingLink(one, other)),
        }
        true
    }

    fn isolate(&mut self, one: usize) {
        for peer in 0..self.nodes.len() {
            self.env.network.cut(one, peer);
            self.env.network.cut(peer, one);
        }
    }

    fn cut_off_minority(&mut self) -> bool {
        let count = self.nodes.len();
        // A shard with few replicas can have a majority of them in the minority of the nodes.
        let mut shards = (0..self.env.shards).map(ShardId);
        let is_edited = self.env.oracle.replicas_vary;
        if is_edited && !shards.all(|shard| self.is_full(shard, usize::MAX)) {
            return false;
        }
        if self.env.minority.is_some() || count < 3 || self.env.changes.is_some() {
            return false;
        }
        let (first, size) =
            (self.env.rng.below(count), 1 + self.env.rng.below(count.div_ceil(2) - 1));
        let nodes: Vec<usize> = (first..first + size).map(|index| index % count).collect();
        for one in &nodes {
            for other in (0..count).filter(|other| !nodes.contains(other)) {
                self.env.network.cut(*one, other);
                self.env.network.cut(other, *one);
            }
        }
        let since = self.env.now;
        self.env.minority = Some(Minority { nodes, since });
        let span = self.env.rng.between(SECOND, 8 * SECOND);
        self.env.after(span, Event::Reunite(since));
        true
    }

    pub(crate) fn reunite(&mut self) {
        self.env.minority = None;
        self.env.network.heal();
    }

    fn crash_some(&mut self, indexes: &[usize]) {
        for index in indexes {
            self.crash(*index);
            let span = self.env.rng.between(20 * MS, 4 * SECOND);
            self.env.after(span, Event::Start(*index));
        }
    }

    fn keep_away(&mut self, index: usize) {
        self.crash(index);
        let span = self.env.rng.between(6 * SECOND, 15 * SECOND);
        self.env.after(span, Event::Start(index));
    }

    /// Crashes all nodes. The cluster may then be off for longer than a message is kept.
    fn crash_all(&mut self) {
        const WEEKS: u64 = 6;
        let levels = |shard| {
            let replicas = self.nodes.iter().flatten().filter_map(move |node| node.replica(shard));
            replicas.map(|replica| replica.state().level()).max()
        };
        // The oldest level counts the time in which the cluster was off.
        let counts = (0..self.env.shards).all(|shard| levels(ShardId(shard)) >= Some(FLOOR));
        self.crash_some(&(0..self.nodes.len()).collect::<Vec<_>>());
        if counts && self.env.rng.one_in(2) {
            self.env.off_ms += WEEKS * 7 * 86_400_000;
            self.env.counts.weeks_off += WEEKS;
        }
    }

    /// Crashes a node and blocks its start until the disk has space again.
    fn fill_disk(&mut self, index: usize) {
        self.crash(index);
        let now = self.env.now;
        self.full[index] = now + self.env.rng.between(SECOND, 6 * SECOND);
        self.env.after(100 * MS, Event::Start(index));
    }

    /// Crashes a node and replaces its disk by an empty one, or first by an older copy. The others
    /// must refuse the copy.
    ///
    /// The cluster only guarantees recovery if all other disks are intact and all other nodes know
    /// that every replica votes. Otherwise, the fault is not possible.
    fn lose_disk(&mut self, index: usize) -> bool {
        let mut shards = (0..self.env.shards).map(ShardId);
        let has_few = self.nodes.len() < 3 || self.env.changes == Some(Changes::OfOne);
        if has_few || !shards.all(|shard| self.is_full(shard, index)) {
            return false;
        }
        let copy = self.copies[index].take();
        self.crash(index);
        let older = copy.filter(|copy| self.is_refusable(index, copy));
        if let Some((_, copy)) = older.filter(|_| self.env.rng.one_in(2)) {
            self.env.disks[index].restore(copy);
            self.env.ages[index] = DiskAge::Older;
            self.env.after(100 * MS, Event::Start(index));
        } else {
            self.replace_disk(index);
        }
        true
    }

    /// Returns whether all other nodes know that a disk has confirmed more than its copy holds.
    fn is_refusable(&self, index: usize, (directory, copy): &(StoreId, DiskCopy)) -> bool {
        let held = copy.held();
        let knows =
            |records: &Records| records.missing(node_id(index), directory.0, held).is_some();
        let mut others = self.env.records.iter().enumerate().filter(|(at, _)| *at != index);
        *directory == self.env.incarnations[index].directory
            && others.all(|(_, records)| knows(records))
    }

    /// Replaces the older copy of a disk by an empty disk, as an operator does.
    pub(crate) fn replace_refused_disk(&mut self, index: usize) {
        if self.env.ages[index] == DiskAge::Older {
            self.env.counts.copies += 1;
            self.crash(index);
            self.replace_disk(index);
            self.env.ages[index] = DiskAge::Replaced;
        }
    }

    fn replace_disk(&mut self, index: usize) {
        self.incarnations += 1;
        self.env.ages[index] = DiskAge::Current;
        self.env.disks[index].lose();
        self.env.records[index] = Records::default();
        self.env.maps[index] = Some(self.env.newest_map());
        if self.env.plant != Plant::ForgetsIncarnation {
            self.env.incarnations[index] = Incarnations::new(StoreId(self.incarnations));
        }
        let span = self.env.rng.between(20 * MS, 4 * SECOND);
        self.env.after(span, Event::Start(index));
    }

    /// Returns whether the voters of a shard are exactly the current replicas of all its nodes.
    /// Ignores the knowledge of the node `but`.
    pub(crate) fn is_full(&self, shard: ShardId, but: usize) -> bool {
        let mut full: Vec<u64> = Vec::new();
        let map = self.env.newest_map();
        // An edit of the configuration ends with a replica on each node.
        let all: Vec<NodeId> = map.nodes.keys().copied().collect();
        let nodes = if map.is_first() { &all } else { map.voters(shard) };
        let incarnation = |node: &NodeId| self.env.incarnations[index_of(*node)].incarnation;
        if map.is_changing || all.iter().any(|node| incarnation(node).is_none()) {
            return false;
        }
        for node in nodes {
            full.extend(incarnation(node).map(|incarnation| ReplicaId::of(*node, incarnation).0));
        }
        full.sort_unstable();
        let knows = |node: &Node| {
            let replica = node.replica(shard);
            let mut voters = replica.map_or(Vec::new(), |one| one.members().voters.clone());
            voters.sort_unstable();
            voters == full
        };
        let mut others = nodes.iter().map(|node| index_of(*node)).filter(|index| *index != but);
        others.all(|index| self.nodes[index].as_ref().is_some_and(knows))
    }

    fn transfer(&mut self, from: usize, to: usize) {
        for shard in (0..self.env.shards).map(ShardId) {
            if from != to {
                self.node(from, 0, At::Transfer(shard, to));
            }
        }
    }

    fn jump(&mut self, index: usize) {
        const DAY_MS: u64 = 86_400_000;
        let mut most = [10_000, 3_600_000, DAY_MS][self.env.rng.below(3)];
        let others = self.clocks.iter().enumerate().filter(|(other, _)| *other != index);
        let mut right = others.map(|(_, clock)| clock.ahead_ms.unsigned_abs() <= DAY_MS);
        let has_median = self.clocks.len() >= 3 && self.env.changes.is_none();
        if most == DAY_MS && has_median && right.all(|right| right) {
            // The jump is longer than the lifetime of a message. If a single wrong clock could
            // expire messages, the checks would fail.
            most *= 90;
        }
        let jump = self.env.rng.between(0, 2 * most);
        self.clocks[index].ahead_ms = i64::try_from(jump).unwrap() - i64::try_from(most).unwrap();
        if let Some(node) = &mut self.nodes[index] {
            node.wall = self.clocks[index];
        }
    }

    fn crash_actors(&mut self, index: usize) {
        let group = self.env.oracle.group_model.as_ref().map(GroupModel::owner);
        let mut owners: Vec<_> = self.users.iter().cloned().chain(group).collect();
        let owner = owners.swap_remove(self.env.rng.below(owners.len()));
        self.node(index, 0, At::CrashActors(owner));
    }
}
