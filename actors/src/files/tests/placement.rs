//! Property tests of the placement rules: nodes fail, fill up and see different parts of the
//! cluster.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;

use super::super::rules::{Action, Member, View};
use super::super::{FileId, Stored};
use super::key;
use crate::ids::{NodeId, Timestamp};
use crate::placement::FileLayout;

const NODES: u16 = 5;
const COPIES: usize = 2;
const NOW: Timestamp = Timestamp(1_000);

type Files = BTreeMap<FileId, Stored>;

/// Cluster of which each node holds some files.
struct Cluster {
    nodes: BTreeMap<NodeId, Files>,
    full: BTreeSet<NodeId>,
    now: Timestamp,
}

/// Event of a run. Numbers are taken modulo the number of nodes or files.
#[derive(Debug, Clone)]
enum Event {
    /// A client stores a file while only some nodes are reachable.
    Store { file: u8, until: u64, reachable: u8 },
    /// A client restarts the retention time at the reachable nodes.
    Keep { file: u8, until: u64, reachable: u8 },
    /// An operator blocks a file at the reachable nodes.
    Block { file: u8, reachable: u8 },
    /// The disk of a node gets full, or has space again.
    Fill { node: u8 },
    /// A node compares its files with those of the reachable nodes.
    Repair { node: u8, reachable: u8 },
    /// A node loses its disk, if no file has its only copy there.
    Lose { node: u8 },
}

fn event() -> impl Strategy<Value = Event> {
    let (file, until, reachable) = (0..6_u8, 1_000..9_000_u64, any::<u8>());
    let store = (file.clone(), until, reachable);
    prop_oneof![
        3 => store.clone().prop_map(|(file, until, reachable)| Event::Store { file, until, reachable }),
        2 => store.clone().prop_map(|(file, until, reachable)| Event::Keep { file, until, reachable }),
        1 => store.prop_map(|(file, _, reachable)| Event::Block { file: file / 5 * 5, reachable }),
        1 => any::<u8>().prop_map(|node| Event::Fill { node }),
        6 => any::<(u8, u8)>().prop_map(|(node, reachable)| Event::Repair { node, reachable }),
        1 => any::<u8>().prop_map(|node| Event::Lose { node }),
    ]
}

fn id(file: u8) -> FileId {
    key().id(&[file; 32])
}

fn node(number: u8) -> NodeId {
    NodeId(u16::from(number) % NODES + 1)
}

impl Cluster {
    fn new() -> Self {
        let nodes = (1..=NODES).map(|node| (NodeId(node), Files::new())).collect();
        Self { nodes, full: BTreeSet::new(), now: NOW }
    }

    fn reachable(&self, mask: u8) -> Vec<NodeId> {
        self.nodes.keys().copied().filter(|node| mask >> node.0 & 1 == 1).collect()
    }

    fn holders(&self, id: &FileId, among: &[NodeId]) -> BTreeMap<NodeId, Stored> {
        let copies = among.iter().filter_map(|node| Some((*node, *self.nodes[node].get(id)?)));
        copies.collect()
    }

    /// Lets one node apply the rules to all files, and carries out the actions. Returns whether
    /// anything changed.
    fn repair(&mut self, me: NodeId, mut reachable: Vec<NodeId>) -> bool {
        if !reachable.contains(&me) {
            reachable.push(me);
        }
        let member = |node: &NodeId| Member { node: *node, has_space: !self.full.contains(node) };
        let members: Vec<Member> = reachable.iter().map(member).collect();
        let layout = &FileLayout::default();
        let view = View { me, members: &members, copies: COPIES, layout, now: self.now };
        let ids: BTreeSet<FileId> =
            reachable.iter().flat_map(|node| self.nodes[node].keys().copied()).collect();
        let mut is_changed = false;
        for id in ids {
            let action = view.decide(id.prefix(), &self.holders(&id, &reachable));
            let mine = self.nodes.get_mut(&me).unwrap();
            is_changed |= action.is_some();
            match action {
                Some(Action::Copy(stored) | Action::Update(stored)) => {
                    mine.insert(id, stored);
                }
                Some(Action::Expire | Action::Surplus) => {
                    mine.remove(&id);
                }
                None => {}
            }
        }
        is_changed
    }

    /// Repairs with all nodes until nothing changes.
    fn settle(&mut self) {
        let all: Vec<NodeId> = self.nodes.keys().copied().collect();
        for _ in 0..20 {
            let changes = all.iter().filter(|node| self.repair(**node, all.clone())).count();
            if changes == 0 {
                return;
            }
        }
        panic!("the nodes still change their copies after 20 rounds");
    }

    /// Returns the nodes with a copy of a file.
    fn places(&self, id: &FileId) -> BTreeSet<NodeId> {
        self.holders(id, &self.reachable(u8::MAX)).into_keys().collect()
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(150))]

    #[test]
    fn every_file_ends_on_its_storage_nodes_and_nowhere_else(
        events in proptest::collection::vec(event(), 1..80),
    ) {
        let mut cluster = Cluster::new();
        let mut promised: BTreeMap<FileId, Stored> = BTreeMap::new();
        for event in events {
            match event {
                Event::Store { file, until, reachable } => {
                    let mut nodes = cluster.reachable(reachable);
                    nodes.retain(|node| !cluster.full.contains(node));
                    let (id, until) = (id(file), Timestamp(until));
                    let stored = Stored { size: 5, sha256: [file; 32], sealed: true, until, blocked: false };
                    let nodes = FileLayout::default().storage_nodes(id.prefix(), &nodes, COPIES);
                    let is_blocked = cluster.holders(&id, &nodes).values().any(|s| s.blocked);
                    if nodes.len() < COPIES || is_blocked {
                        continue;
                    }
                    for node in nodes {
                        let copy = cluster.nodes.get_mut(&node).unwrap().entry(id).or_insert(stored);
                        *copy = copy.merged(stored);
                    }
                    let all = promised.entry(id).or_insert(stored);
                    *all = all.merged(stored);
                }
                Event::Keep { file, until, reachable } => {
                    let (id, reachable) = (id(file), cluster.reachable(reachable));
                    for node in cluster.holders(&id, &reachable).into_keys() {
                        let copy = cluster.nodes.get_mut(&node).unwrap().get_mut(&id).unwrap();
                        *copy = copy.merged(Stored { until: Timestamp(until), ..*copy });
                        let all = promised.get_mut(&id).unwrap();
                        *all = all.merged(*copy);
                    }
                }
                Event::Block { file, reachable } => {
                    for node in cluster.reachable(reachable) {
                        cluster.nodes.get_mut(&node).unwrap().insert(id(file), Stored::BLOCKED);
                        promised.insert(id(file), Stored::BLOCKED);
                    }
                }
                Event::Fill { node: number } => {
                    let node = node(number);
                    if !cluster.full.remove(&node) {
                        cluster.full.insert(node);
                    }
                }
                Event::Repair { node: number, reachable } => {
                    let reachable = cluster.reachable(reachable);
                    cluster.repair(node(number), reachable);
                }
                Event::Lose { node: number } => {
                    // A loss that destroys the latest description of a file is not survivable.
                    let (lost, others) = (node(number), cluster.reachable(u8::MAX));
                    let others: Vec<_> = others.into_iter().filter(|node| *node != lost).collect();
                    let is_safe = |(id, stored): (&FileId, &Stored)| {
                        cluster.holders(id, &others).into_values().reduce(Stored::merged)
                            .is_some_and(|rest| rest.merged(*stored) == rest)
                    };
                    if cluster.nodes[&lost].iter().all(is_safe) {
                        cluster.nodes.get_mut(&lost).unwrap().clear();
                    }
                }
            }
            for id in promised.keys() {
                prop_assert!(!cluster.places(id).is_empty(), "all copies of {id} are deleted");
            }
        }
        cluster.full.clear();
        cluster.settle();
        let all: Vec<NodeId> = cluster.nodes.keys().copied().collect();
        for (id, promised) in &promised {
            let expected = FileLayout::default().storage_nodes(id.prefix(), &all, COPIES);
            prop_assert_eq!(cluster.places(id), expected.into_iter().collect::<BTreeSet<_>>());
            for stored in cluster.holders(id, &all).values() {
                prop_assert_eq!(stored, promised);
            }
        }
    }
}

#[test]
fn a_full_node_keeps_its_files_but_gets_no_others() {
    let mut cluster = Cluster::new();
    let all = cluster.reachable(u8::MAX);
    let nodes = FileLayout::default().storage_nodes(id(1).prefix(), &all, COPIES);
    let stored = Stored { size: 5, sha256: [1; 32], sealed: true, until: NOW, blocked: false };
    cluster.nodes.get_mut(&nodes[0]).unwrap().insert(id(1), stored);
    cluster.full.extend([nodes[0], nodes[1]]);
    cluster.settle();
    let places = cluster.places(&id(1));
    assert!(places.contains(&nodes[0]) && !places.contains(&nodes[1]), "{places:?}");
    assert_eq!(places.len(), COPIES);
}

#[test]
fn expired_files_are_deleted_on_all_nodes_unless_one_has_a_later_date() {
    let mut cluster = Cluster::new();
    let stored = |file, until| {
        let until = Timestamp(until);
        Stored { size: 5, sha256: [file; 32], sealed: true, until, blocked: false }
    };
    for (node, files) in &mut cluster.nodes {
        files.insert(id(1), stored(1, 2_000));
        files.insert(id(2), stored(2, if node.0 == 3 { 9_000 } else { 2_000 }));
    }
    cluster.now = Timestamp(2_000);
    cluster.settle();
    assert_eq!(cluster.places(&id(1)).len(), COPIES);
    cluster.now = Timestamp(2_001);
    cluster.settle();
    assert_eq!(cluster.places(&id(1)).len(), 0);
    assert_eq!(cluster.places(&id(2)).len(), COPIES);
}

proptest! {
    /// All holders decide at the same moment, each under another map and with other members.
    #[test]
    fn nodes_with_different_zones_never_delete_the_last_copy(
        views in prop::collection::vec(("[xyz]{5}", any::<[bool; 5]>()), 1..=5),
        prefix in 0_u16..8,
    ) {
        let all: Vec<NodeId> = (1..=NODES).map(NodeId).collect();
        let holders = all.iter().take(views.len()).map(|node| (*node, Stored::BLOCKED)).collect();
        let keeps = |(&me, (zones, sees)): (&NodeId, &(String, [bool; 5]))| {
            let zones = all.iter().copied().zip(zones.chars().map(String::from)).collect();
            let layout = &FileLayout::new(8, &all, &zones, COPIES);
            let seen = all.iter().zip(sees).filter(|(node, sees)| **sees || **node == me);
            let members: Vec<_> = seen.map(|(&node, _)| Member { node, has_space: true }).collect();
            let view = View { me, members: &members, copies: COPIES, layout, now: NOW };
            view.decide(prefix, &holders).is_none()
        };
        prop_assert!(all.iter().zip(&views).any(keeps));
    }
}
