//! Tests of a leader whose entries reach only some followers.

use super::*;

/// Returns a leader, a follower that has its committed entry, and one that lacks it. The leader has
/// a further entry that reaches nobody.
fn behind_thin_links() -> (Trio, [NodeId; 3]) {
    let (mut trio, leader) = Trio::led();
    let [ahead, behind] = [0, 1].map(|step| NodeId((leader.0 + step) % 3 + 1));
    for (user, node) in [behind, ahead].into_iter().enumerate() {
        trio.without_entries.push(node);
        at(&mut trio, leader).propose(register(user, String::new()), Origin::Shard).unwrap();
        trio.settle();
    }
    (trio, [leader, ahead, behind])
}

fn at(trio: &mut Trio, node: NodeId) -> &mut Replica {
    &mut trio.replicas[usize::from(node.0) - 1]
}

#[test]
fn a_forced_transfer_keeps_the_committed_entries_and_waits_for_no_others() {
    let (mut trio, [leader, ahead, _]) = behind_thin_links();
    at(&mut trio, leader).transfer(ahead);
    trio.tick(2 * Pace::default().election_ticks);
    assert_eq!(trio.leader(), Some(leader), "an ordinary transfer waits for the entry");
    assert_eq!(at(&mut trio, leader).longest_follower(|_, _| true), Some(ahead));
    at(&mut trio, leader).force_transfer(ahead);
    trio.without_entries.retain(|node| *node == ahead);
    trio.tick(Pace::default().heartbeat_ticks);
    assert_eq!(trio.leader(), Some(ahead));
    assert_eq!((trio.outcomes.len(), trio.lost), (1, 1));
    assert!(trio.replicas.iter().all(|replica| replica.state().users().len() == 1));
}

#[test]
fn a_forced_transfer_to_a_shorter_log_elects_nobody() {
    let (mut trio, [leader, _, behind]) = behind_thin_links();
    at(&mut trio, leader).force_transfer(behind);
    trio.settle();
    assert!(trio.replicas.iter().all(|replica| !replica.role().leads));
    trio.without_entries.clear();
    trio.tick(4 * Pace::default().election_ticks);
    assert!(trio.leader().is_some_and(|node| node != behind));
}

#[test]
fn no_transfer_is_forced_that_needs_the_vote_of_the_leader() {
    let (mut trio, [leader, ahead, behind]) = behind_thin_links();
    for absent in [ahead, behind] {
        assert_eq!(at(&mut trio, leader).longest_follower(|voter, _| voter != absent), None);
    }
}
