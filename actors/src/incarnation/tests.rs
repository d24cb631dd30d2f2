//! Tests of node incarnations: no two data directories get the same one, whatever is lost.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use proptest::prelude::*;

use super::rules::{Effect, Note, Rules, WaitReason, claim, majority, quorum};
use crate::ids::{BootId, Incarnation, NodeId};
use crate::store::{Incarnations, KnownDirectory, StoreId};

/// Simulated nodes, their disks, and notes in transit.
struct Cluster {
    nodes: BTreeMap<NodeId, Rules>,
    disks: BTreeMap<NodeId, Incarnations>,
    links: BTreeSet<(NodeId, NodeId)>,
    notes: BTreeMap<(NodeId, NodeId), VecDeque<Note>>,
    boots: u64,
    incarnations: u128,
    /// Data directory that took part under each incarnation of a node.
    took_part: BTreeMap<(NodeId, Incarnation), StoreId>,
    accepted: BTreeMap<(NodeId, NodeId), Incarnation>,
    superseded: BTreeSet<NodeId>,
    /// Nodes with the only replica of a shard.
    alone: BTreeSet<NodeId>,
    /// Number of effects after which the next active node crashes.
    dies_after: Option<usize>,
}

fn ids(count: u16) -> Vec<NodeId> {
    (1..=count).map(NodeId).collect()
}

impl Cluster {
    fn new(count: u16) -> Self {
        let mut cluster = Self {
            nodes: BTreeMap::new(),
            disks: BTreeMap::new(),
            links: BTreeSet::new(),
            notes: BTreeMap::new(),
            boots: 0,
            incarnations: 0,
            took_part: BTreeMap::new(),
            accepted: BTreeMap::new(),
            superseded: BTreeSet::new(),
            alone: BTreeSet::new(),
            dies_after: None,
        };
        ids(count).into_iter().for_each(|node| cluster.empty(node));
        cluster
    }

    fn others(&self, node: NodeId) -> Vec<NodeId> {
        self.disks.keys().filter(|other| **other != node).copied().collect()
    }

    fn empty(&mut self, node: NodeId) {
        self.crash(node);
        self.incarnations += 1;
        self.disks.insert(node, Incarnations::new(StoreId(self.incarnations)));
    }

    fn granted(&self, node: NodeId) -> Option<Incarnation> {
        self.disks[&node].incarnation
    }

    fn start(&mut self, node: NodeId) {
        if self.nodes.contains_key(&node) {
            return;
        }
        self.boots += 1;
        let incarnations = self.disks[&node].clone();
        let rules = Rules::new(node, BootId(self.boots), self.others(node), incarnations);
        self.nodes.insert(node, rules);
        self.act(node, Rules::start);
    }

    fn crash(&mut self, node: NodeId) {
        self.nodes.remove(&node);
        for other in self.links.clone().into_iter().filter(|(a, b)| *a == node || *b == node) {
            self.cut(other.0, other.1);
        }
    }

    fn link(&mut self, a: NodeId, b: NodeId) {
        let (Some(one), Some(other)) = (self.nodes.get(&a), self.nodes.get(&b)) else { return };
        let (one, other) = (boot(one), boot(other));
        if a != b && self.links.insert((a.min(b), a.max(b))) {
            self.act(a, |rules, out| rules.up(b, other, out));
            self.act(b, |rules, out| rules.up(a, one, out));
        }
    }

    fn cut(&mut self, a: NodeId, b: NodeId) {
        if self.links.remove(&(a.min(b), a.max(b))) {
            self.notes.remove(&(a, b));
            self.notes.remove(&(b, a));
            self.act(a, |rules, out| rules.down(b, out));
            self.act(b, |rules, out| rules.down(a, out));
        }
    }

    fn deliver(&mut self, from: NodeId, to: NodeId) -> bool {
        let Some(note) = self.notes.get_mut(&(from, to)).and_then(VecDeque::pop_front) else {
            return false;
        };
        self.act(to, |rules, out| rules.note(from, note, out));
        true
    }

    fn tick(&mut self, node: NodeId) {
        let alone = self.alone.clone();
        self.act(node, |rules, out| rules.tick(|node| !alone.contains(&node), out));
    }

    fn act(&mut self, node: NodeId, act: impl FnOnce(&mut Rules, &mut Vec<Effect>)) {
        let Some(rules) = self.nodes.get_mut(&node) else { return };
        let mut out = Vec::new();
        act(rules, &mut out);
        rules.check();
        for effect in out {
            if self.dies_after.as_mut().is_some_and(|left| {
                left.checked_sub(1).is_none_or(|l| {
                    *left = l;
                    false
                })
            }) {
                self.dies_after = None;
                return self.crash(node);
            }
            self.perform(node, effect);
        }
    }

    fn perform(&mut self, node: NodeId, effect: Effect) {
        match effect {
            Effect::Keep(incarnations) => drop(self.disks.insert(node, incarnations)),
            Effect::Tell(to, note) => {
                if self.links.contains(&(node.min(to), node.max(to))) {
                    self.notes.entry((node, to)).or_default().push_back(note);
                }
            }
            Effect::Accepted(of, Some(incarnation)) => {
                self.accepted.insert((node, of), incarnation);
            }
            Effect::Accepted(of, None) => drop(self.accepted.remove(&(node, of))),
            Effect::Settled(incarnation) => self.takes_part(node, incarnation),
            Effect::Refused(..) => {}
            Effect::Superseded(_) => drop(self.superseded.insert(node)),
        }
    }

    fn takes_part(&mut self, node: NodeId, incarnation: Incarnation) {
        let directory = self.disks[&node].directory;
        assert_eq!(self.granted(node), Some(incarnation), "the incarnation is on disk first");
        let known = *self.took_part.entry((node, incarnation)).or_insert(directory);
        assert_eq!(
            known, directory,
            "{node}: two data directories share incarnation {incarnation}"
        );
        let newest = self.took_part.keys().filter(|(n, _)| *n == node).map(|(_, i)| *i).max();
        assert_eq!(newest, Some(incarnation), "{node}: a replaced incarnation takes part");
    }

    /// Starts and connects all nodes, and delivers notes until none is left.
    fn heal(&mut self) {
        self.dies_after = None;
        let nodes: Vec<NodeId> = self.disks.keys().copied().collect();
        nodes.iter().for_each(|node| self.start(*node));
        for round in 0..4 {
            for (a, b) in pairs(&nodes) {
                self.link(a, b);
            }
            nodes.iter().for_each(|node| self.tick(*node));
            let mut left = 10_000;
            while pairs(&nodes).into_iter().any(|(a, b)| self.deliver(a, b)) {
                left -= 1;
                assert!(left > 0, "nodes send notes without end, round {round}");
            }
        }
    }

    fn all_take_part(&self) -> bool {
        let nodes: Vec<NodeId> = self.disks.keys().copied().collect();
        pairs(&nodes).into_iter().all(|(a, b)| {
            let incarnation = self.granted(b);
            incarnation.is_some() && self.accepted.get(&(a, b)).copied() == incarnation
        })
    }
}

fn boot(rules: &Rules) -> BootId {
    rules.boot()
}

fn pairs(nodes: &[NodeId]) -> Vec<(NodeId, NodeId)> {
    let all = nodes.iter().flat_map(|a| nodes.iter().map(move |b| (*a, *b)));
    all.filter(|(a, b)| a != b).collect()
}

/// Returns a cluster whose nodes all have an incarnation.
fn grown(count: u16) -> Cluster {
    let mut cluster = Cluster::new(count);
    cluster.heal();
    assert!(cluster.all_take_part());
    cluster
}

const A: NodeId = NodeId(1);
const B: NodeId = NodeId(2);
const C: NodeId = NodeId(3);

#[test]
fn a_new_cluster_starts_without_the_operator() {
    for count in [2, 3, 5] {
        let cluster = grown(count);
        assert!(ids(count).iter().all(|n| cluster.granted(*n) == Some(Incarnation::FIRST)));
    }
    let mut alone = Cluster::new(1);
    alone.start(A);
    assert_eq!(alone.granted(A), Some(Incarnation::FIRST));
}

#[test]
fn a_first_incarnation_waits_for_the_last_node() {
    let mut cluster = Cluster::new(3);
    cluster.start(A);
    cluster.start(B);
    cluster.link(A, B);
    while cluster.deliver(A, B) || cluster.deliver(B, A) {}
    assert_eq!((cluster.granted(A), cluster.granted(B)), (None, None));
    assert_eq!(cluster.nodes[&A].waiting(), WaitReason::FirstIncarnation(vec![C]));
    cluster.heal();
    assert!(cluster.all_take_part());
}

#[test]
fn a_node_with_its_data_takes_part_with_a_majority() {
    let mut cluster = grown(3);
    ids(3).into_iter().for_each(|node| cluster.crash(node));
    cluster.took_part.clear();
    cluster.start(A);
    assert_eq!(cluster.nodes[&A].waiting(), WaitReason::Majority(vec![B, C]));
    assert!(cluster.took_part.is_empty(), "its settings may be wrong");
    cluster.start(B);
    cluster.link(A, B);
    while cluster.deliver(A, B) || cluster.deliver(B, A) {}
    assert!(cluster.took_part.contains_key(&(A, Incarnation::FIRST)));
    assert_eq!(cluster.nodes[&A].waiting(), WaitReason::ForNothing);
}

#[test]
fn a_node_without_data_gets_the_next_incarnation() {
    let mut cluster = grown(3);
    cluster.empty(B);
    cluster.heal();
    assert_eq!(cluster.granted(B), Some(Incarnation(2)));
    assert!(cluster.all_take_part());
    cluster.empty(B);
    cluster.heal();
    assert_eq!(cluster.granted(B), Some(Incarnation(3)));
}

#[test]
fn a_node_without_data_waits_until_enough_nodes_have_theirs() {
    let mut cluster = grown(3);
    cluster.crash(C);
    cluster.empty(B);
    let before = cluster.disks[&A].clone();
    cluster.start(A);
    cluster.start(B);
    cluster.link(A, B);
    for _ in 0..10 {
        cluster.tick(A);
        cluster.tick(B);
        while cluster.deliver(A, B) || cluster.deliver(B, A) {}
    }
    assert_eq!(cluster.granted(B), None);
    assert_eq!(cluster.disks[&A], before, "no record has changed");
    cluster.heal();
    assert_eq!(cluster.granted(B), Some(Incarnation(2)));
}

#[test]
fn the_only_replica_of_a_shard_is_never_replaced() {
    let mut cluster = grown(3);
    let old = cluster.disks[&C].clone();
    cluster.alone.insert(C);
    cluster.empty(C);
    cluster.heal();
    assert_eq!(cluster.granted(C), None, "the disk may only be unmounted");
    cluster.crash(C);
    cluster.disks.insert(C, old);
    cluster.heal();
    assert!(cluster.all_take_part() && cluster.superseded.is_empty());
    cluster.alone.clear();
    cluster.empty(C);
    cluster.heal();
    assert_eq!(cluster.granted(C), Some(Incarnation(2)), "the others have copied the shard");
}

#[test]
fn a_leader_that_may_be_lost_together_with_a_node_does_not_count() {
    let mut cluster = grown(3);
    cluster.empty(C);
    cluster.start(C);
    for node in [A, B] {
        cluster.link(node, C);
    }
    cluster.tick(A);
    while pairs(&ids(3)).into_iter().any(|(a, b)| cluster.deliver(a, b)) {}
    let known = |cluster: &Cluster| cluster.disks[&A].known[&C].incarnation;
    assert_eq!(known(&cluster), Incarnation::FIRST, "only one tick has passed since the link");
    cluster.tick(A);
    assert_eq!(known(&cluster), Incarnation(2));
}

#[test]
fn nodes_that_join_after_an_edit_know_the_first_number_of_replicas() {
    let incarnations = Incarnations::new(StoreId(1));
    let first = |reported| {
        let rules = Rules::new(A, BootId(1), Vec::new(), incarnations.clone());
        let mut rules = rules.with_replicas(3);
        rules.learn_first_replicas(reported);
        rules.start(&mut Vec::new());
        rules.incarnations().first_replicas
    };
    assert_eq!((first(Some(1)), first(None)), (Some(1), Some(3)));
}

#[test]
fn two_empty_nodes_change_no_record_and_old_disks_stay_valid() {
    let mut cluster = grown(3);
    let (old_b, old_c) = (cluster.disks[&B].clone(), cluster.disks[&C].clone());
    cluster.empty(B);
    cluster.empty(C);
    cluster.heal();
    assert_eq!((cluster.granted(B), cluster.granted(C)), (None, None));
    assert_eq!(cluster.nodes[&B].waiting(), WaitReason::NextIncarnation(vec![A, C]));
    assert!(cluster.nodes.values().all(|rules| rules.emptied() == [B, C].into()));
    for (node, disk) in [(B, old_b), (C, old_c)] {
        cluster.crash(node);
        cluster.disks.insert(node, disk);
    }
    cluster.heal();
    assert!(cluster.all_take_part());
    assert!(cluster.nodes.values().all(|rules| rules.emptied().is_empty()));
}

#[test]
fn a_replaced_disk_is_refused_with_a_reason() {
    let mut cluster = grown(3);
    let old = cluster.disks[&B].clone();
    cluster.empty(B);
    cluster.heal();
    cluster.crash(B);
    cluster.disks.insert(B, old);
    cluster.nodes.clear();
    cluster.links.clear();
    for node in [A, C] {
        cluster.start(node);
    }
    cluster.took_part.clear();
    cluster.heal();
    assert!(cluster.superseded.contains(&B));
    assert!(cluster.took_part.keys().all(|(node, _)| *node != B), "the old disk takes part");
    assert!(!cluster.accepted.contains_key(&(A, B)) && !cluster.accepted.contains_key(&(C, B)));
}

#[test]
fn an_upgraded_node_is_accepted_after_its_first_note() {
    let mut cluster = grown(3);
    let unknown = KnownDirectory { incarnation: Incarnation::FIRST, directory: None };
    for node in ids(3) {
        for known in cluster.disks.get_mut(&node).unwrap().known.values_mut() {
            *known = unknown;
        }
        cluster.crash(node);
    }
    // C lost its data before the others knew the id of its data directory.
    cluster.empty(C);
    cluster.heal();
    assert_eq!(cluster.granted(C), Some(Incarnation(2)));
    assert!(cluster.all_take_part());
    let incarnations = [cluster.disks[&A].known[&B], cluster.disks[&B].known[&A]];
    assert!(incarnations.iter().all(|known| known.directory.is_some()));
}

#[test]
fn raft_messages_are_accepted_only_after_the_record_is_on_disk() {
    let mut rules = Rules::new(
        A,
        BootId(1),
        vec![B, C],
        Incarnations { incarnation: Some(Incarnation::FIRST), ..Incarnations::new(StoreId(1)) },
    );
    let mut out = Vec::new();
    rules.up(B, BootId(2), &mut out);
    out.clear();
    let note = Note {
        boot: BootId(2),
        directory: StoreId(2),
        incarnation: Some(Incarnation::FIRST),
        claim: None,
        known: BTreeMap::new(),
        heard: true,
    };
    rules.note(B, note, &mut out);
    let kept = out.iter().position(|effect| matches!(effect, Effect::Keep(_)));
    let accepted = out.iter().position(|effect| matches!(effect, Effect::Accepted(..)));
    assert!(kept.unwrap() < accepted.unwrap(), "{out:?}");
}

proptest! {
    #[test]
    fn any_two_quorums_of_a_claim_share_a_node(others in 1_usize..30, later in 1_u32..9, any in 1_u32..9) {
        // Nodes asked for the new claim, and nodes that recorded any earlier one.
        let (asked, recorded) = (quorum(Incarnation(later), others), quorum(Incarnation(any), others));
        prop_assert!(asked + recorded > others);
        prop_assert!(asked <= others && asked >= majority(others));
    }

    #[test]
    fn a_claim_is_higher_than_all_known_incarnations(
        others in 0_usize..9, answered in 0_usize..9, earlier in proptest::option::of(1_u32..5), own in proptest::option::of(1_u32..5),
    ) {
        let (earlier, own) = (earlier.map(Incarnation), own.map(Incarnation));
        if let Some(claimed) = claim(answered, others, earlier, own) {
            prop_assert!(earlier.is_none_or(|earlier| claimed > earlier));
            prop_assert!(own.is_none_or(|own| claimed >= own));
            let needed = if claimed == Incarnation::FIRST { others } else { majority(others) };
            prop_assert!(answered >= needed);
        }
    }

    #[test]
    fn no_two_data_directories_share_an_incarnation(
        count in prop_oneof![Just(2_u16), Just(3), Just(3), Just(3), Just(5)],
        begins_whole in any::<bool>(),
        steps in prop::collection::vec((0_u8..24, 0_u16..5, 0_u16..5), 0..400),
    ) {
        let mut cluster = if begins_whole { grown(count) } else { Cluster::new(count) };
        let (mut lost, mut nobody_lost) = (0, true);
        for (what, one, other) in steps {
            let (a, b) = (NodeId(one % count + 1), NodeId(other % count + 1));
            let nodes_with_data = |n: &NodeId| cluster.granted(*n).is_some();
            let left = cluster.others(a).iter().filter(|n| nodes_with_data(n)).count();
            match what {
                0 => cluster.crash(a),
                1 | 2 => cluster.start(a),
                3 => cluster.cut(a, b),
                4..9 => cluster.link(a, b),
                9 => cluster.tick(a),
                10 => cluster.dies_after = Some(usize::from(other)),
                // With fewer remaining nodes, too many incarnation records would be lost to keep
                // the numbers apart. The test with two emptied nodes covers that case.
                11 if left >= if count == 5 { 3 } else { 1 } => {
                    cluster.empty(a);
                    lost += 1;
                    nobody_lost = false;
                }
                _ => drop(cluster.deliver(a, b)),
            }
        }
        let nodes_with_data = cluster.disks.keys().filter(|n| cluster.granted(**n).is_some()).count();
        cluster.heal();
        if nobody_lost || nodes_with_data >= majority(usize::from(count)) {
            prop_assert!(cluster.all_take_part(), "{lost} lost, {nodes_with_data} of {count} have data");
        }
    }
}

#[test]
fn shards_on_few_of_many_nodes_spare_fewer_disks() {
    let node = |n: u16| NodeId(n);
    let whole_of_five = |replicas: usize, nodes_with_data: u16| {
        let incarnations =
            Incarnations { incarnation: Some(Incarnation::FIRST), ..Incarnations::new(StoreId(1)) };
        let others = (2..=5).map(node).collect();
        let rules = Rules::new(node(1), BootId(1), others, incarnations).with_replicas(replicas);
        rules.can_restore(usize::from(nodes_with_data))
    };
    assert!(whole_of_five(3, 4), "one of five nodes can be restored");
    assert!(!whole_of_five(3, 3), "both lost replicas may belong to one shard");
    assert!(whole_of_five(5, 3));
    assert!(!whole_of_five(2, 4) && !whole_of_five(1, 4), "no majority is left");
}

proptest! {
    #[test]
    fn no_note_makes_a_node_panic(
        note in prop::collection::vec((any::<u32>(), prop::option::of(0_u128..4)), 0..5),
        own in prop::option::of(prop_oneof![0_u32..3, Just(u32::MAX)]),
        last in any::<bool>(),
    ) {
        let known = |(incarnation, directory): &(u32, Option<u128>)| {
            let incarnation = if last { u32::MAX } else { *incarnation };
            crate::store::KnownDirectory { incarnation: Incarnation(incarnation), directory: directory.map(StoreId) }
        };
        let known = (0..).map(NodeId).zip(note.iter().map(known)).collect();
        let own = own.map(Incarnation);
        let (incarnation, claim) = if last { (own, None) } else { (None, own) };
        let note = Note {
            boot: BootId(2),
            directory: StoreId(3),
            incarnation,
            claim,
            known,
            heard: true,
        };
        prop_assert!(super::fuzz(&crate::codec::seal(super::VERSION, &note)));
    }
}
