//! Tests of the plans.

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::remote_lookup::Candidate;
use super::rules::{Refused, Request, Situation, finished, plan};
use super::*;
use crate::codec;
use crate::level::FLOOR;

const SHARDS: u16 = 16;

fn contact(name: &str) -> Contact {
    Contact { name: name.to_owned(), dial: format!("{name}:1"), ..Contact::default() }
}

/// Returns the names in a text: one for each letter.
fn names(letters: &str) -> Vec<String> {
    letters.chars().map(String::from).collect()
}

fn created(letters: &str) -> ClusterMap {
    ClusterMap::first(names(letters).iter().map(|name| contact(name)).collect(), SHARDS, 3)
}

fn nodes(add: &str, remove: &str) -> Request {
    Request::Nodes { add: names(add), remove: names(remove) }
}

/// Returns a situation in which all nodes but `down` are up, and all other letters wait.
fn situation(map: &ClusterMap, down: &str) -> Situation {
    let up = map.nodes.iter().filter(|(_, member)| !down.contains(&member.name));
    let waits = |name: &String| Candidate {
        contact: contact(name),
        directory: 7,
        free_bytes: Some(100 << 20),
        newest_level: FLOOR,
        zone: None,
    };
    let waiting =
        names("abcdefg").iter().filter(|name| map.find(name).is_none()).map(waits).collect();
    Situation { up: up.map(|(node, _)| *node).collect(), waiting, ..Situation::default() }
}

fn begin(map: &ClusterMap, request: &Request, down: &str) -> Result<ClusterMap, Refused> {
    plan(map, request, &situation(map, down)).map(|plan| plan.map)
}

/// Returns the reports of all nodes that are not lost, after everything has moved.
fn all_moved(map: &ClusterMap) -> BTreeMap<NodeId, Moves> {
    let moves = |node: NodeId| {
        let led = map.placement.iter().filter(|(_, voters)| voters[0] == node);
        Moves {
            version: map.version,
            settled: led.map(|(shard, _)| *shard).collect(),
            is_empty: true,
        }
    };
    let up = map.nodes.iter().filter(|(_, member)| member.role != Role::Lost);
    up.map(|(node, _)| (*node, moves(*node))).collect()
}

fn change(map: &ClusterMap, request: &Request) -> ClusterMap {
    let changing = begin(map, request, "").unwrap();
    finished(&changing, &all_moved(&changing)).unwrap()
}

#[test]
fn a_cluster_grows_and_shrinks() {
    let three = change(&created("a"), &nodes("bc", ""));
    assert_eq!((three.version, three.replicas(), three.standby), (2, 3, None));
    let five = change(&three, &nodes("de", ""));
    assert_eq!((five.nodes.len(), five.replicas()), (5, 3));
    let three = change(&five, &nodes("", "ab"));
    let too_few = Refused::TooFewNodes { nodes: 1, copies: 3 };
    assert_eq!(begin(&three, &nodes("", "cd"), ""), Err(too_few));
    let one = change(&change(&three, &Request::Copies(1)), &nodes("", "cd"));
    assert_eq!(one.voters(SHARD), [NodeId(5)]);
    assert_eq!(begin(&one, &nodes("", "e"), ""), Err(Refused::LastNode));
    assert_eq!(change(&one, &nodes("a", "")).find("a"), Some(NodeId(6)), "no number is used again");
}

#[test]
fn the_second_node_gets_no_vote_until_there_is_a_third() {
    let two = change(&created("a"), &nodes("b", ""));
    assert_eq!((two.voters(SHARD), two.standby), (&[NodeId(1)][..], Some(NodeId(2))));
    assert!(is_majority(&two.quorums(), |node| node == NodeId(1)));
    let three = begin(&two, &nodes("c", ""), "").unwrap();
    assert_eq!((three.replicas(), three.standby), (3, None));
    assert!(is_majority(&three.quorums(), |node| node == NodeId(1)), "both new voters may fail");
    assert_eq!(change(&two, &nodes("", "a")).voters(SHARD), [NodeId(2)]);
    let renamed = change(&created("ab"), &Request::Rename { from: "a".into(), to: "x".into() });
    assert_eq!((renamed.replicas(), renamed.standby), (2, None), "two founders keep their votes");
}

#[test]
fn a_plan_that_cannot_end_is_refused() {
    let map = created("abc");
    assert_eq!(begin(&map, &nodes("d", ""), "b"), Err(Refused::Down("b".into())));
    assert_eq!(begin(&map, &nodes("x", ""), ""), Err(Refused::NotWaiting("x".into())));
    assert_eq!(begin(&map, &nodes("a", ""), ""), Err(Refused::Taken("a".into())));
    assert_eq!(
        begin(&map, &nodes("", "x"), ""),
        Err(Refused::Unknown("x".into(), "a, b, c".into()))
    );
    for copies in [0, 2, 8] {
        assert_eq!(begin(&map, &Request::Copies(copies), ""), Err(Refused::Copies));
    }
    let too_many = Refused::TooManyCopies { nodes: 3, copies: 5 };
    assert_eq!(begin(&map, &Request::Copies(5), ""), Err(too_many));
    let leaderless = Situation { leaderless: 2, ..situation(&map, "") };
    assert_eq!(plan(&map, &nodes("d", ""), &leaderless), Err(Refused::Leaderless(2)));
    let large = Situation { shard_bytes: 10 << 20, ..situation(&map, "c") };
    let no_space = Refused::NoSpace { node: "d".into(), needed_mib: 160, free_mib: 100 };
    assert_eq!(plan(&map, &nodes("d", "c"), &large), Err(no_space));
}

#[test]
fn a_running_change_can_only_be_cancelled_or_repaired() {
    let growing = begin(&created("a"), &nodes("bc", ""), "").unwrap();
    for request in [nodes("d", ""), nodes("", "a"), Request::Copies(1)] {
        assert_eq!(begin(&growing, &request, ""), Err(Refused::Changing));
    }
    let cancelled = begin(&growing, &nodes("", "bc"), "c").unwrap();
    assert_eq!(cancelled.placement, created("a").placement);
    assert_eq!(finished(&cancelled, &all_moved(&cancelled)).unwrap().nodes, created("a").nodes);
    let replacing = begin(&created("abc"), &nodes("d", "c"), "").unwrap();
    let too_few = Refused::TooFewNodes { nodes: 2, copies: 3 };
    assert_eq!(begin(&replacing, &nodes("", "d"), "d"), Err(too_few));
    let undone = begin(&replacing, &nodes("c", "d"), "d").unwrap();
    assert_eq!(finished(&undone, &all_moved(&undone)).unwrap().nodes, created("abc").nodes);
    assert!(begin(&replacing, &nodes("e", ""), "").is_ok(), "the files of c may need more room");
    let shrinking = begin(&created("abcd"), &nodes("", "d"), "").unwrap();
    let repaired = begin(&shrinking, &nodes("e", "b"), "b").unwrap();
    assert_eq!(repaired.nodes[&NodeId(2)].role, Role::Lost);
}

#[test]
fn a_change_ends_only_when_everything_has_moved() {
    let map = begin(&created("abcd"), &nodes("", "d"), "").unwrap();
    let without = |edit: fn(&mut Moves), node: u16| {
        let mut moves = all_moved(&map);
        edit(moves.get_mut(&NodeId(node)).unwrap());
        finished(&map, &moves)
    };
    assert!(without(|_| (), 1).is_some());
    assert_eq!(without(|moves| moves.settled.truncate(1), 1), None);
    assert_eq!(without(|moves| moves.version -= 1, 2), None);
    assert_eq!(without(|moves| moves.is_empty = false, 4), None);
}

#[test]
fn a_renamed_node_is_found_by_both_names() {
    let rename = |from: &str, to: &str| Request::Rename { from: from.into(), to: to.into() };
    let map = change(&created("abc"), &rename("b", "berlin"));
    assert_eq!((map.find("b"), map.find("berlin")), (Some(NodeId(2)), Some(NodeId(2))));
    assert_eq!(map.placement, created("abc").placement);
    assert_eq!(begin(&map, &rename("c", "b"), ""), Err(Refused::Taken("b".into())));
    assert_eq!(begin(&map, &rename("b", "berlin"), ""), Err(Refused::Nothing));
}

/// Plans a rebalance with one letter for the zone of each of the first nodes.
fn rebalance(map: &ClusterMap, zones: &str) -> Result<ClusterMap, Refused> {
    let zones = map.nodes.keys().copied().zip(names(zones)).collect();
    let changing = plan(map, &Request::Rebalance, &Situation { zones, ..situation(map, "") })?.map;
    Ok(finished(&changing, &all_moved(&changing)).unwrap())
}

#[test]
fn a_rebalance_adopts_the_zones_of_all_nodes_or_of_none() {
    let map = created("abcdef");
    assert_eq!(rebalance(&map, "xxyyz"), Err(Refused::NoZone("f".into())));
    assert!(rebalance(&map, "xxxyyy").unwrap().spare_zones().is_empty());
    assert_eq!(rebalance(&map, "xxxyyz").unwrap().spare_zones(), ["y", "z"]);
    let zoned = rebalance(&map, "xxyyzz").unwrap();
    assert_eq!(zoned.spare_zones(), ["x", "y", "z"]);
    assert_eq!(rebalance(&zoned, "xxyyzz"), Err(Refused::Nothing));
    assert_eq!(begin(&zoned, &Request::Rebalance, "b"), Err(Refused::Down("b".into())));
    let plain = rebalance(&zoned, "").unwrap();
    assert!(plain.zones.is_empty() && plain.placement == zoned.placement);
}

#[test]
fn a_node_of_the_previous_release_joins_only_until_the_level_rises() {
    let map = created("abc");
    let add = |level| plan(&map, &nodes("d", ""), &Situation { level, ..situation(&map, "") });
    assert_eq!(add(FLOOR).err(), None);
    assert_eq!(add(FLOOR + 1), Err(Refused::Outdated("d".into(), FLOOR + 1)));
}

#[test]
fn a_node_joins_a_cluster_with_zones_only_with_its_own() {
    let map = rebalance(&created("abcdef"), "xxyyzz").unwrap();
    let replace = |newest_level, zone: Option<&str>| {
        let (mut situation, zone) = (situation(&map, "f"), zone.map(str::to_owned));
        let waiting = Some(Candidate { newest_level, zone, ..situation.waiting.remove(0) });
        let sent = remote_lookup::Request { cluster: "nest".into(), grown_from: None, waiting };
        situation.waiting.extend(remote_lookup::Request::open(&sent.seal()).unwrap().waiting);
        plan(&map, &nodes("g", "f"), &situation)
    };
    assert_eq!(replace(FLOOR - 1, Some("z")), Err(Refused::Outdated("g".into(), FLOOR)));
    assert_eq!(replace(FLOOR, None), Err(Refused::NoZone("g".into())));
    let plan = replace(FLOOR, Some("z")).unwrap();
    assert_eq!(plan.receives, [(NodeId(7), 8)].into());
    let ended = finished(&plan.map, &all_moved(&plan.map)).unwrap();
    assert_eq!((ended.spare_zones().len(), ended.zones.of(NodeId(6))), (3, None));
}

#[test]
fn a_map_without_zones_has_the_encoding_of_level_2() {
    for is_changing in [false, true] {
        let map = ClusterMap { is_changing, replicas_before: 3, ..created("abc") };
        let start = (map.version, &map.founders, &map.nodes, map.last, map.copies, &map.placement);
        assert_eq!(codec::encode(&map), codec::encode(&(start, map.standby, is_changing, 3_usize)));
        let zoned = ClusterMap { is_changing, ..rebalance(&created("abc"), "xyz").unwrap() };
        for map in [map, zoned] {
            assert_eq!(codec::decode(&codec::encode(&map)), Ok(map));
        }
    }
}

fn request() -> impl Strategy<Value = Request> {
    prop_oneof![
        4 => ("[a-g]{0,2}", "[a-g]{0,2}").prop_map(|(add, remove)| nodes(&add, &remove)),
        1 => Just(Request::Rebalance),
        1 => (0_u16..8).prop_map(Request::Copies),
    ]
}

proptest! {
    #[test]
    fn every_plan_places_all_shards_on_remaining_nodes_and_can_end(
        founders in prop::sample::select(&["a", "ab", "abc", "abcde"][..]),
        steps in prop::collection::vec((request(), "[a-g]?", any::<bool>()), 1..30),
    ) {
        let mut map = created(founders);
        for (request, down, ends) in steps {
            let Ok(next) = begin(&map, &request, &down) else { continue };
            prop_assert!(next.version == map.version + 1 && next.last >= map.last);
            prop_assert!(next.standby.is_none_or(|node| next.stays(node)));
            for voters in next.placement.values() {
                prop_assert!(!voters.is_empty() && voters.len() == next.replicas());
                prop_assert!(voters.iter().all(|node| next.stays(*node) && next.standby != Some(*node)));
            }
            if !matches!(request, Request::Copies(_)) {
                let least = map.replicas().min(next.replicas_before);
                prop_assert!(next.replicas() >= least, "only `copies` lowers the copies");
            }
            let ended = finished(&next, &all_moved(&next)).unwrap();
            map = if ends { ended } else { next };
        }
    }
}
