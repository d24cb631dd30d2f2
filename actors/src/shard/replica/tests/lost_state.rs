//! Lost state: one whole replica and one without state are a majority.

use super::*;

/// Returns three replicas of which one follower is silent, the leader's position, and the other follower.
fn two_of_three() -> (Trio, usize, NodeId) {
    let (mut trio, leader) = Trio::led();
    let at = usize::from(leader.0) - 1;
    trio.silent.push(ALL[(at + 1) % 3]);
    (trio, at, ALL[(at + 2) % 3])
}

fn command() -> Command {
    Command::Policy(crate::mailbox::rules::Policy::default())
}

#[test]
fn a_leader_without_state_hands_over_and_votes() {
    let (mut trio, at, whole) = two_of_three();
    trio.replicas[at].lose_state();
    trio.tick(40);
    assert_eq!(trio.leader(), Some(whole));
}

#[test]
fn a_replica_without_state_passes_on_the_longest_log() {
    let (mut trio, at, whole) = two_of_three();
    trio.without_entries.push(whole);
    trio.replicas[at].propose(command(), Origin::Shard).unwrap();
    trio.replicas[at].release();
    trio.settle();
    trio.replicas[at].link_lost(whole, |_| false);
    trio.replicas[at].lose_state();
    trio.without_entries.clear();
    trio.tick(80);
    assert_eq!(trio.leader(), Some(whole));
}

#[test]
fn a_request_for_a_checkpoint_does_not_block_the_next_leader() {
    let (mut trio, leader) = Trio::led();
    let at = usize::from(leader.0);
    trio.replicas[at % 3].lose_state();
    trio.tick(2);
    trio.silent.push(leader);
    trio.tick(80);
    assert_eq!(trio.leader(), Some(ALL[(at + 1) % 3]));
}

#[test]
fn replicas_that_have_all_given_up_their_states_can_continue() {
    let (mut trio, _) = Trio::led();
    trio.replicas.iter_mut().for_each(Replica::lose_state);
    trio.tick(40);
    assert_eq!(trio.leader(), None);
    trio.replicas.iter_mut().for_each(Replica::regain_state);
    trio.tick(40);
    let at = usize::from(trio.leader().unwrap().0) - 1;
    let before = trio.replicas[at].state().applied();
    trio.raise(at);
    assert!(trio.replicas[at].state().applied() > before);
}

#[test]
fn a_replica_without_state_campaigns_only_if_it_knows_the_members() {
    use raft::eraftpb::{Entry, EntryType};
    for (voters, campaigns) in [(vec![1, 2, 3], true), (vec![1, 2], false)] {
        let changes =
            [members::Change::Learn(ReplicaId(3)), members::Change::Promote(ReplicaId(3))];
        let entries = (1..).zip(changes).map(|(index, change)| {
            let context = crate::codec::encode(&change).into();
            let mut entry = Entry { index, term: 1, context, ..Entry::default() };
            entry.set_entry_type(EntryType::EntryConfChange);
            entry
        });
        let hard_state = HardState { term: 1, commit: 2, ..HardState::default() };
        let members = ConfState::from((voters, Vec::new()));
        let log = RaftLog::restore(hard_state, members, LogPosition::default(), entries.collect());
        let mut replica =
            Replica::new(ReplicaId(1), log, State::at_floor(ShardId(0), 1), Pace::default());
        let mut out = Outputs::default();
        replica.lose_state();
        for _ in 0..200 {
            replica.advance(Duration::ZERO, Timestamp(1), &mut out);
            replica.tick();
        }
        assert_eq!(!out.messages.is_empty(), campaigns);
    }
}
