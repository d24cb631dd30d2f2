//! Tests of the fitness rules, with the rules of several nodes and their exchange of reports.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use proptest::prelude::{ProptestConfig, prop, prop_assert, proptest};

use super::rules::{EVERY, Link, Observation, Rules, Tick};
use super::{Cause, LinkFault, Reports, Unfit, bad_links};
use crate::disk_waits::{DiskWaits, Operation};
use crate::ids::{BootId, NodeId};

const fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

/// Node with its faults.
struct Machine {
    rules: Rules,
    /// Reports of all nodes after the last assessment.
    reports: Reports,
    boot: u64,
    runs: bool,
    /// Whether the node runs a release without reports.
    is_silent: bool,
    is_ready: bool,
    hung: Option<(Operation, Duration)>,
    flush: Duration,
    tick: Tick,
}

struct Cluster {
    now: Duration,
    machines: BTreeMap<u16, Machine>,
    cuts: BTreeSet<(u16, u16)>,
    /// Queue delay by sender and receiver.
    queues: BTreeMap<(u16, u16), Duration>,
}

impl Cluster {
    fn of(nodes: u16) -> Self {
        let machine = |node| Machine {
            rules: Rules::new(NodeId(node)),
            reports: Reports::new(),
            boot: 1,
            runs: true,
            is_silent: false,
            is_ready: true,
            hung: None,
            flush: ms(2),
            tick: Tick { lateness: ms(1), was_busy: false },
        };
        let machines = (1..=nodes).map(|node| (node, machine(node))).collect();
        let mut cluster =
            Self { now: Duration::ZERO, machines, cuts: BTreeSet::new(), queues: BTreeMap::new() };
        cluster.pass(6_000);
        cluster
    }

    fn node(&mut self, node: u16) -> &mut Machine {
        self.machines.get_mut(&node).unwrap()
    }

    fn hang(&mut self, node: u16, operation: Operation) {
        self.node(node).hung = Some((operation, self.now));
    }

    fn is_linked(&self, a: u16, b: u16) -> bool {
        let is_cut = self.cuts.contains(&(a.min(b), a.max(b)));
        a != b && self.machines[&a].runs && self.machines[&b].runs && !is_cut
    }

    fn observation(&self, me: u16) -> Observation {
        let own = &self.machines[&me];
        let others = || self.machines.iter().filter(move |(node, _)| **node != me);
        let link = |node: u16, boot| {
            let queue = self.queues.get(&(me, node)).copied().unwrap_or_default();
            self.is_linked(me, node).then_some(Link { boot: BootId(boot), queue })
        };
        let is_heard = |node: u16| {
            let relays = |third: &u16| self.is_linked(me, *third) && self.is_linked(*third, node);
            self.is_linked(me, node) || self.machines.keys().any(relays)
        };
        let reports = others().filter(|(node, it)| !it.is_silent && is_heard(**node));
        let unfinished = own.hung.map(|(operation, since)| (operation, self.now - since));
        Observation {
            disk: DiskWaits {
                unfinished: unfinished.into_iter().collect(),
                last_flush: own.flush,
                idle: Duration::ZERO,
            },
            tick: Some(own.tick),
            is_ready: own.is_ready,
            peers: others().map(|(node, it)| (NodeId(*node), link(*node, it.boot))).collect(),
            reports: reports
                .filter_map(|(node, it)| {
                    Some((NodeId(*node), it.reports.get(&NodeId(*node))?.clone()))
                })
                .collect(),
        }
    }

    /// Lets time pass. All nodes assess at the same moments, so each sees only earlier reports.
    fn pass(&mut self, span_ms: u64) {
        let end = self.now + ms(span_ms);
        while self.now + EVERY <= end {
            self.now += EVERY;
            let running = self.machines.iter().filter(|(_, it)| it.runs && !it.is_silent);
            let seen: Vec<_> = running.map(|(node, _)| (*node, self.observation(*node))).collect();
            for (node, seen) in seen {
                let (now, machine) = (self.now, self.node(node));
                machine.reports = machine.rules.assess(seen, now);
            }
        }
    }

    /// Lets time pass, and fails if a node is unfit at any moment.
    fn stays_fit(&mut self, span_ms: u64) {
        for _ in 0..span_ms / 300 {
            self.pass(300);
            assert_eq!(self.causes(), [], "at {:?}", self.now);
        }
    }

    fn unfit(&self, node: u16) -> Option<Unfit> {
        self.machines[&node].reports.get(&NodeId(node))?.unfit
    }

    fn causes(&self) -> Vec<(u16, Cause)> {
        self.machines.keys().filter_map(|node| Some((*node, self.unfit(*node)?.cause))).collect()
    }

    fn nodes_that(&self, does: fn(Unfit) -> bool) -> Vec<u16> {
        self.machines.keys().copied().filter(|node| self.unfit(*node).is_some_and(does)).collect()
    }

    /// Returns the nodes that give up their shards, and those that give up their clients.
    fn yielding(&self) -> (Vec<u16>, Vec<u16>) {
        (self.nodes_that(|it| it.yields_shards), self.nodes_that(|it| it.yields_clients))
    }

    /// Returns the whole seconds until a node is fit.
    fn seconds_until_fit(&mut self, node: u16) -> u64 {
        let began = self.now;
        while self.unfit(node).is_some() {
            self.pass(300);
        }
        (self.now - began).as_secs()
    }
}

#[test]
fn a_node_with_a_hung_disk_gives_up_its_shards_and_keeps_its_clients() {
    use Operation::{Checkpoint, File, Flush, Read};
    for (operation, after_ms) in
        [(Flush, 2_100), (Read, 2_700), (File, 4_800), (Checkpoint, 10_800)]
    {
        let mut cluster = Cluster::of(3);
        cluster.hang(2, operation);
        cluster.stays_fit(after_ms - 300);
        cluster.pass(300);
        assert_eq!(cluster.causes(), [(2, Cause::HungDisk(operation))]);
        assert_eq!(cluster.yielding(), (vec![2], vec![]));
    }
}

#[test]
fn a_slow_disk_and_a_starved_processor_are_found_within_ten_seconds() {
    let mut cluster = Cluster::of(5);
    cluster.node(1).flush = ms(800);
    cluster.node(4).tick.lateness = ms(400);
    cluster.stays_fit(5_000);
    cluster.pass(5_000);
    assert_eq!(cluster.causes(), [(1, Cause::SlowDisk), (4, Cause::Starved)]);
    assert_eq!(cluster.yielding(), (vec![1, 4], vec![4]));
}

#[test]
fn a_starved_node_is_found_although_it_loses_its_links_meanwhile() {
    let mut cluster = Cluster::of(3);
    cluster.node(1).tick.lateness = ms(400);
    cluster.stays_fit(4_500);
    cluster.cuts = [(1, 2), (1, 3)].into();
    // Without reports to compare, it gives no verdict.
    cluster.stays_fit(4_500);
    cluster.cuts.clear();
    cluster.pass(300);
    assert_eq!(cluster.causes(), [(1, Cause::Starved)]);
}

#[test]
fn a_suspicion_ends_when_the_only_reachable_node_is_slow_too() {
    let mut cluster = Cluster::of(3);
    cluster.node(1).tick.lateness = ms(400);
    cluster.stays_fit(4_500);
    cluster.node(3).runs = false;
    cluster.node(2).tick.lateness = ms(400);
    cluster.stays_fit(6_000);
    cluster.node(2).tick.lateness = ms(1);
    cluster.stays_fit(3_000);
    cluster.node(3).runs = true;
    cluster.node(3).boot += 1;
    // The first node counts anew from the return of the third one.
    cluster.stays_fit(4_500);
    cluster.pass(1_500);
    assert_eq!(cluster.causes(), [(1, Cause::Starved)]);
}

#[test]
fn a_node_that_is_late_because_of_its_own_work_is_fit() {
    let mut cluster = Cluster::of(3);
    cluster.node(1).tick = Tick { lateness: ms(900), was_busy: true };
    cluster.stays_fit(60_000);
}

#[test]
fn a_single_node_two_nodes_and_a_slow_majority_move_nothing() {
    for (nodes, slow) in [(1, 1), (2, 1), (3, 2), (3, 3), (4, 2), (5, 3)] {
        let mut cluster = Cluster::of(nodes);
        for node in 1..=slow {
            cluster.node(node).flush = ms(500 * u64::from(node));
            cluster.node(node).tick.lateness = ms(300 * u64::from(node));
        }
        cluster.stays_fit(30_000);
        (1..=slow).for_each(|node| cluster.hang(node, Operation::Flush));
        cluster.stays_fit(30_000);
    }
}

#[test]
fn a_slow_node_is_needed_when_another_is_down() {
    let mut cluster = Cluster::of(3);
    (cluster.node(1).runs, cluster.node(2).flush) = (false, ms(800));
    cluster.stays_fit(60_000);
}

#[test]
fn a_disk_that_still_hangs_does_not_recover_because_another_one_hangs() {
    let mut cluster = Cluster::of(3);
    cluster.hang(1, Operation::Flush);
    cluster.pass(5_000);
    cluster.hang(2, Operation::Flush);
    cluster.pass(60_000);
    assert_eq!(cluster.nodes_that(Unfit::has_hung_disk), [1]);
}

#[test]
fn the_probation_doubles_with_each_relapse_until_an_hour_of_health() {
    let mut cluster = Cluster::of(3);
    let mut probation = |after_ms| {
        cluster.stays_fit(after_ms);
        cluster.hang(3, Operation::Flush);
        cluster.pass(2_100);
        cluster.node(3).hung = None;
        cluster.pass(300);
        assert!(cluster.unfit(3).is_some_and(|it| it.is_recovering && it.yields_shards));
        cluster.seconds_until_fit(3) + 1
    };
    let times = [0, 0, 600_000, 0, 0, 0, 0, 3_601_000].map(&mut probation);
    let expected = [15, 30, 60, 120, 240, 480, 480, 15];
    assert!(times.iter().zip(expected).all(|(time, at)| (at..at + 2).contains(time)), "{times:?}");
}

#[test]
fn one_end_of_a_cut_link_gives_way_and_all_nodes_know_both_ends() {
    let mut cluster = Cluster::of(3);
    cluster.cuts.insert((2, 3));
    cluster.stays_fit(2_400);
    cluster.pass(900);
    assert_eq!(cluster.yielding(), (vec![3], vec![3]));
    cluster.pass(60_000);
    assert_eq!(cluster.causes(), [(3, Cause::Link(NodeId(2), LinkFault::Cut))]);
    for machine in cluster.machines.values() {
        let links = Vec::from_iter(bad_links(&machine.reports));
        assert_eq!(links, [((NodeId(2), NodeId(3)), LinkFault::Cut)]);
    }
}

#[test]
fn the_end_with_more_bad_links_or_another_cause_gives_way() {
    let mut cluster = Cluster::of(5);
    cluster.cuts.extend([(1, 4), (1, 5)]);
    cluster.pass(10_000);
    assert_eq!(cluster.yielding(), (vec![1], vec![1]));
    let mut cluster = Cluster::of(3);
    cluster.node(1).flush = ms(800);
    cluster.pass(10_000);
    cluster.cuts.insert((1, 3));
    cluster.pass(10_000);
    assert_eq!(cluster.causes(), [(1, Cause::Link(NodeId(3), LinkFault::Cut))]);
}

#[test]
fn restarts_and_a_slow_return_are_no_fault_of_a_link() {
    let mut cluster = Cluster::of(3);
    for boot in 2..10 {
        cluster.node(3).runs = false;
        cluster.stays_fit(1_500);
        (cluster.node(3).runs, cluster.node(3).boot) = (true, boot);
        (cluster.node(3).rules, cluster.node(3).reports) = (Rules::new(NodeId(3)), Reports::new());
        cluster.cuts.insert((2, 3));
        cluster.stays_fit(4_500);
        cluster.cuts.clear();
        cluster.stays_fit(600);
    }
}

#[test]
fn a_flapping_link_counts_from_its_third_loss() {
    let mut cluster = Cluster::of(3);
    for loss in 1..=3 {
        assert_eq!(cluster.causes(), [], "before loss {loss}");
        cluster.cuts.insert((1, 2));
        cluster.pass(900);
        cluster.cuts.clear();
        cluster.pass(2_100);
    }
    assert_eq!(cluster.causes(), [(2, Cause::Link(NodeId(1), LinkFault::Flapping))]);
    assert!(cluster.seconds_until_fit(2) < 25);
}

#[test]
fn the_receiver_behind_a_thin_link_gives_way_unless_all_links_are_thin() {
    let mut cluster = Cluster::of(3);
    cluster.queues.insert((3, 1), ms(300));
    cluster.pass(10_000);
    assert_eq!(cluster.causes(), [(1, Cause::Link(NodeId(3), LinkFault::Congested))]);
    let mut cluster = Cluster::of(3);
    cluster.queues.extend([((3, 1), ms(900)), ((1, 2), ms(300)), ((2, 3), ms(200))]);
    cluster.stays_fit(60_000);
}

#[test]
fn the_peer_of_a_node_behind_a_thin_line_stays_fit() {
    let mut cluster = Cluster::of(3);
    cluster.queues.insert((3, 1), ms(300));
    cluster.pass(2_100);
    cluster.queues.insert((3, 2), ms(300));
    for _ in 0..40 {
        cluster.pass(300);
        assert!(cluster.causes().iter().all(|(node, _)| *node == 3));
    }
    assert_eq!(cluster.yielding(), (vec![3], vec![3]));
}

#[test]
fn the_last_ready_node_keeps_its_clients() {
    let mut cluster = Cluster::of(5);
    [1, 2].into_iter().for_each(|node| cluster.node(node).tick.lateness = ms(400));
    cluster.pass(10_000);
    assert_eq!(cluster.yielding(), (vec![1, 2], vec![1, 2]));
    (3..=5).for_each(|node| cluster.node(node).is_ready = false);
    cluster.pass(600);
    for _ in 0..10 {
        cluster.pass(300);
        assert_eq!(cluster.yielding(), (vec![1, 2], vec![2]));
    }
}

#[test]
fn a_failing_node_takes_the_place_of_a_recovering_one() {
    let mut cluster = Cluster::of(3);
    cluster.hang(3, Operation::Flush);
    cluster.pass(2_100);
    cluster.node(3).hung = None;
    cluster.pass(3_000);
    cluster.hang(1, Operation::Flush);
    cluster.pass(2_700);
    assert_eq!((cluster.causes().len(), cluster.yielding().0), (2, vec![1]));
}

#[test]
fn a_hung_disk_is_found_among_nodes_without_reports() {
    let mut cluster = Cluster::of(3);
    [1, 2].into_iter().for_each(|node| cluster.node(node).is_silent = true);
    cluster.node(3).flush = ms(500);
    cluster.stays_fit(30_000);
    cluster.hang(3, Operation::Flush);
    cluster.pass(2_100);
    assert_eq!(cluster.yielding(), (vec![3], vec![]));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(testbase::cases(256)))]

    #[test]
    fn at_most_a_minority_gives_way_and_a_ready_node_keeps_its_clients(
        nodes in 1_u16..=6,
        faults in prop::collection::vec((0_u8..6, 0_u16..6, 0_u16..6, 0_u64..12_000), 1..8),
    ) {
        let mut cluster = Cluster::of(nodes);
        for (kind, one, other, span_ms) in faults {
            let (one, other) = (1 + one % nodes, 1 + other % nodes);
            match kind {
                0 => cluster.hang(one, Operation::Flush),
                1 => cluster.node(one).flush = ms(700),
                2 => cluster.node(one).tick.lateness = ms(700),
                3 => cluster.node(one).is_ready = false,
                4 => drop(cluster.queues.insert((one, other), ms(700))),
                // With one link cut, each node still hears all reports.
                _ => cluster.cuts = BTreeSet::from([(one.min(other), one.max(other))]),
            }
            cluster.pass(span_ms);
        }
        cluster.pass(600_000);
        let (shards, clients) = cluster.yielding();
        prop_assert!(shards.len() * 2 < usize::from(nodes), "{:?}", cluster.causes());
        let mut ready = cluster.machines.iter().filter(|(_, it)| it.is_ready);
        prop_assert!(clients.is_empty() || ready.any(|(node, _)| !clients.contains(node)));
    }
}
