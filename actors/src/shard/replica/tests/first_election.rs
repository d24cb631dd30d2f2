//! First election of a shard: the preferred replica does not wait for the election timeout.

use super::*;

/// Index and node of the preferred replica.
const PREFERRED: (usize, NodeId) = (2, NodeId(3));

/// Lets the preferred replica campaign with all links up. Returns whether it did.
fn campaign(trio: &mut Trio) -> bool {
    let has_begun = trio.replicas[PREFERRED.0].campaign_if_new(|_| true);
    trio.settle();
    has_begun
}

fn terms(trio: &Trio) -> Vec<u64> {
    trio.replicas.iter().map(|replica| replica.role().term).collect()
}

#[test]
fn the_preferred_replica_of_a_new_shard_leads_without_a_tick() {
    let mut trio = Trio::new();
    assert!(campaign(&mut trio));
    assert_eq!((trio.leader(), terms(&trio)), (Some(PREFERRED.1), vec![1, 1, 1]));
}

#[test]
fn the_first_election_waits_for_links_to_a_majority() {
    let replica = &mut Trio::new().replicas[PREFERRED.0];
    assert!(!replica.campaign_if_new(|_| false));
    assert!(replica.campaign_if_new(|node| node == NodeId(1)));
}

#[test]
fn dropped_requests_are_repeated_without_a_write() {
    let mut trio = Trio::new();
    trio.silent = vec![NodeId(1), NodeId(2)];
    assert!(campaign(&mut trio) && campaign(&mut trio));
    assert_eq!((trio.writes, terms(&trio)), (0, vec![0, 0, 0]));
    trio.silent.clear();
    assert!(campaign(&mut trio));
    assert_eq!(trio.leader(), Some(PREFERRED.1));
}

#[test]
fn a_late_preferred_replica_does_not_depose_the_leader() {
    let mut trio = Trio::new();
    trio.silent.push(PREFERRED.1);
    trio.tick(100);
    let (leader, term) = (trio.leader().expect("two replicas are a majority"), terms(&trio)[0]);
    trio.silent.clear();
    assert!(campaign(&mut trio));
    assert_eq!((trio.leader(), terms(&trio)), (Some(leader), vec![term; 3]));
    assert!(!campaign(&mut trio), "the refusals have told it of the election");
}

#[test]
fn a_replica_without_a_state_starts_no_first_election() {
    let losses: [fn(&mut Replica); 3] = [Replica::begin_blank, Replica::lose_state, |replica| {
        replica.discard(State::at_floor(ShardId(0), 1));
    }];
    for lose in losses {
        let mut trio = Trio::new();
        lose(&mut trio.replicas[PREFERRED.0]);
        assert!(!campaign(&mut trio));
    }
}

#[test]
fn a_learner_starts_no_first_election() {
    let members = ConfState::from((vec![1, 2], vec![3]));
    let log = RaftLog::restore(HardState::default(), members, LogPosition::default(), Vec::new());
    let mut learner =
        Replica::new(ReplicaId(3), log, State::at_floor(ShardId(0), 1), Pace::default());
    assert!(!learner.campaign_if_new(|_| true));
}

#[test]
fn blank_replicas_give_no_vote_in_the_first_election() {
    let mut trio = Trio::new();
    trio.replicas[0].begin_blank();
    trio.replicas[1].begin_blank();
    assert!(campaign(&mut trio));
    assert_eq!((trio.leader(), terms(&trio)), (None, vec![0, 0, 0]));
}
