//! Hurried election tests: the leader is killed, or its successor while it asks for votes.

use super::*;

/// Ticks for one heartbeat and the turns of both survivors. Fewer than an election timeout.
const FEW_TICKS: usize = 6;

/// Replica that has received the request for its vote.
#[derive(Clone, Copy)]
enum Voter {
    Leader,
    Follower,
}

fn replica(trio: &mut Trio, node: NodeId) -> &mut Replica {
    &mut trio.replicas[usize::from(node.0) - 1]
}

/// Delivers the pending messages of one node to these nodes, and drops the others.
fn deliver(trio: &mut Trio, from: NodeId, to: &[NodeId]) {
    let mut out = Outputs::default();
    replica(trio, from).advance(Duration::ZERO, Timestamp(0), &mut out);
    for write in std::mem::take(&mut out.writes) {
        replica(trio, from).persisted(write.ticket, &mut out);
    }
    for message in out.messages {
        let node = ReplicaId(message.to).node();
        if to.contains(&node) {
            replica(trio, node).step(message);
        }
    }
}

/// Kills the target of a transfer after its request has reached these voters. Checks that a
/// survivor soon accepts commands, whichever has the first turn.
fn assert_quick_recovery(voters: &[Voter]) {
    for is_reversed in [false, true] {
        let (mut trio, leader) = Trio::led();
        let mut others: Vec<NodeId> = ALL.into_iter().filter(|node| *node != leader).collect();
        others.rotate_left(usize::from(is_reversed));
        let (target, follower) = (others[0], others[1]);
        let node_of = |voter: &Voter| match voter {
            Voter::Leader => leader,
            Voter::Follower => follower,
        };
        replica(&mut trio, leader).transfer(target);
        deliver(&mut trio, leader, &[target]);
        deliver(&mut trio, target, &voters.iter().map(node_of).collect::<Vec<_>>());
        trio.silent.push(target);
        trio.settle();
        for node in [leader, follower] {
            replica(&mut trio, node).link_lost(target, |other| other != target);
        }
        trio.tick(FEW_TICKS);
        let next = trio.leader().expect("a leader was elected");
        assert!(!replica(&mut trio, next).is_transferring(), "the leader refuses commands");
    }
}

#[test]
fn a_leader_gives_up_its_transfer_to_a_lost_node() {
    assert_quick_recovery(&[]);
}

#[test]
fn a_former_leader_campaigns_soon_if_it_has_voted_for_a_lost_node() {
    assert_quick_recovery(&[Voter::Leader]);
}

#[test]
fn a_leader_campaigns_soon_if_the_term_of_a_lost_node_deposes_it() {
    assert_quick_recovery(&[Voter::Follower]);
}

#[test]
fn an_election_begins_soon_if_all_have_voted_for_a_lost_node() {
    assert_quick_recovery(&[Voter::Leader, Voter::Follower]);
}

#[test]
fn survivors_that_notice_the_loss_one_tick_apart_elect_a_leader_soon() {
    for is_reversed in [false, true] {
        let (mut trio, killed) = Trio::led();
        let mut survivors: Vec<NodeId> = ALL.into_iter().filter(|node| *node != killed).collect();
        survivors.rotate_left(usize::from(is_reversed));
        trio.silent.push(killed);
        for node in &survivors {
            replica(&mut trio, *node).link_lost(killed, |other| other != killed);
            trio.tick(1);
        }
        trio.tick(FEW_TICKS / 2);
        assert!(survivors.iter().any(|node| replica(&mut trio, *node).role().leads));
    }
}

#[test]
fn a_lost_link_does_not_disturb_the_slow_election_of_another_node() {
    let (mut trio, leader) = Trio::led();
    let others: Vec<NodeId> = ALL.into_iter().filter(|node| *node != leader).collect();
    let (target, lost) = (others[0], others[1]);
    replica(&mut trio, leader).transfer(target);
    deliver(&mut trio, leader, &[target]);
    deliver(&mut trio, target, &[leader]);
    let voter = replica(&mut trio, leader);
    voter.link_lost(lost, |other| other != lost);
    for _ in 0..FEW_TICKS {
        voter.tick();
    }
    assert_eq!(voter.raft.raft.state, StateRole::Follower);
}
