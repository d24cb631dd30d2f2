//! Tests of the placement: zones, loads and moves.

use proptest::prelude::*;

use super::*;
use crate::files::DIRECTORIES;

fn nodes(count: u16) -> Vec<NodeId> {
    (1..=count).map(NodeId).collect()
}

#[test]
fn every_shard_has_its_replicas_on_different_nodes() {
    for count in 1..8 {
        for (_, at) in place(64, &nodes(count), 3) {
            let mut different = at.clone();
            different.sort();
            different.dedup();
            assert_eq!(different.len(), usize::from(count.min(3)));
            assert_eq!(at.len(), different.len());
        }
    }
}

#[test]
fn leaders_are_spread_evenly() {
    for count in 1..8 {
        let mut leads: BTreeMap<NodeId, i32> = BTreeMap::new();
        for (_, at) in place(64, &nodes(count), 3) {
            *leads.entry(at[0]).or_default() += 1;
        }
        let (least, most) = (leads.values().min().unwrap(), leads.values().max().unwrap());
        assert!(most - least <= 3, "{leads:?}");
    }
}

#[test]
fn a_new_node_moves_only_its_own_share() {
    let (before, after) = (place(64, &nodes(5), 3), place(64, &nodes(6), 3));
    for (shard, at) in after {
        for node in at.iter().filter(|node| node.0 != 6) {
            assert!(before[&shard].contains(node), "{shard} moved to {node}");
        }
    }
}

/// Distributes the nodes over some zones, in turn.
fn zones(nodes: &[NodeId], count: u16) -> Zones {
    nodes.iter().map(|node| (*node, format!("z{}", node.0 % count))).collect()
}

fn fullest<'a>(holders: impl Iterator<Item = &'a NodeId>) -> usize {
    let mut loads = BTreeMap::<NodeId, usize>::new();
    holders.for_each(|node| *loads.entry(*node).or_default() += 1);
    loads.into_values().max().unwrap()
}

fn moves(before: &Placement, after: &Placement) -> usize {
    let new = |shard| after[shard].iter().filter(|node| !before[shard].contains(node)).count();
    after.keys().map(new).sum()
}

#[test]
fn thirty_nodes_get_equal_shares_with_and_without_zones() {
    let (nodes, first) = (nodes(30), place(64, &nodes(30), 3));
    assert_eq!(fullest(first.values().flatten()), 12, "existing clusters have this placement");
    for zones in [Zones::default(), zones(&nodes, 3)] {
        let placement = balance(&first, &nodes, &zones, 3);
        assert_eq!(fullest(placement.values().flatten()), 7);
        assert!(fullest(placement.values().map(|holders| &holders[0])) <= 4, "leaders");
    }
}

#[test]
fn a_change_of_one_node_moves_only_its_replicas() {
    let zones = zones(&nodes(10), 3);
    let nine = balance(&place(256, &nodes(9), 3), &nodes(9), &zones, 3);
    let ten = balance(&nine, &nodes(10), &zones, 3);
    assert_eq!(moves(&nine, &ten), 256 / 4);
    assert_eq!(moves(&ten, &balance(&ten, &nodes(9), &zones, 3)), 256 / 4);
}

#[test]
fn files_in_three_equal_zones_share_no_zone_and_fill_no_node() {
    for (count, copies) in [(3, 2), (9, 2), (9, 3), (30, 2), (30, 3), (60, 2), (99, 2)] {
        let (nodes, zones) = (nodes(count), zones(&nodes(count), 3));
        let layout = FileLayout::new(DIRECTORIES, &nodes, &zones, copies);
        let all: Vec<_> =
            (0..DIRECTORIES).map(|prefix| layout.storage_nodes(prefix, &nodes, copies)).collect();
        assert!(all.iter().all(|holders| zones.names(holders).len() == copies), "{count} nodes");
        let limit = all.len() * copies * 115 / (100 * nodes.len()) + 1;
        assert!(fullest(all.iter().flatten()) <= limit, "{count} nodes, {copies} copies");
    }
}

/// Returns up to 12 nodes in up to five zones of any size.
fn any_zones() -> impl Strategy<Value = (Vec<NodeId>, Zones)> {
    prop::collection::btree_map((1_u16..16).prop_map(NodeId), "[a-e]", 1..=12)
        .prop_map(|zones| (zones.keys().copied().collect(), zones.into_iter().collect()))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn shards_in_three_equal_zones_share_no_zone_and_fill_no_node(
        per_zone in 1_u16..=33,
        founders in 1_u16..=100,
        shards in 1_u16..=256,
    ) {
        let first = place(shards, &nodes(founders), 3);
        let (nodes, zones) = (nodes(3 * per_zone), zones(&nodes(3 * per_zone), 3));
        let placement = balance(&first, &nodes, &zones, 3);
        prop_assert!(placement.values().all(|at| at.len() == 3 && zones.names(at).len() == 3));
        let mean = usize::from(shards.div_ceil(per_zone));
        prop_assert_eq!(fullest(placement.values().flatten()), mean);
    }

    #[test]
    fn no_zone_has_half_of_a_shard_if_the_nodes_permit_it(
        (remaining, zones) in any_zones(),
        (before, replicas) in (1_u16..=7, 1_u16..=7),
    ) {
        let placement = balance(&place(32, &nodes(8), before), &remaining, &zones, replicas);
        let (copies, names) = (remaining.len().min(replicas.into()), zones.names(&remaining));
        let spare = (copies - 1) / 2;
        let room: usize = names.iter().map(|zone| zones.count(zone, &remaining).min(spare)).sum();
        for holders in placement.values() {
            let different = remaining.iter().filter(|node| holders.contains(node)).count();
            prop_assert_eq!((holders.len(), different), (copies, copies));
            let survives = names.iter().all(|zone| zones.count(zone, holders) <= spare);
            prop_assert_eq!(survives, room >= copies);
        }
        prop_assert_eq!(&balance(&placement, &remaining, &zones, replicas), &placement);
    }

    #[test]
    fn files_use_the_first_ranked_node_and_all_available_zones(
        (nodes, zones) in any_zones(),
        (down, copies) in (0_usize..12, 1_usize..=4),
    ) {
        let available = &nodes[down % nodes.len()..];
        let layout = FileLayout::new(32, &nodes, &zones, copies);
        let plain = FileLayout::new(32, &nodes, &Zones::default(), copies);
        for prefix in 0..32 {
            let chosen = layout.storage_nodes(prefix, available, copies);
            let ranked = &rank(prefix, available)[..copies.min(available.len())];
            prop_assert_eq!((chosen[0], chosen.len()), (ranked[0], ranked.len()));
            prop_assert_eq!(zones.names(&chosen).len(), zones.names(available).len().min(copies));
            prop_assert_eq!(plain.storage_nodes(prefix, available, copies), ranked);
        }
    }
}
