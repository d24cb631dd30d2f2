//! Tests of entries and requests that wait for a read.

use raft::eraftpb::{ConfState, HardState};

use super::*;
use crate::ids::{BootId, NodeId, ReplicaId, SessionId};
use crate::mailbox::rules::Policy;
use crate::mailbox::send_queue::Input;
use crate::packet::{LeaderRequest, ShardRequest, StreamPosition};
use crate::shard::leader::{Output, Quota, ShardLeader};
use crate::shard::raft_log::{LogPosition, RaftLog};
use crate::shard::replica::{Origin, Outputs, Pace, Replica};

/// Returns the only replica of a shard, after its election.
fn elected(state: State) -> Replica {
    let (index, term) = state.applied();
    let hard_state = HardState { term, commit: index, ..HardState::default() };
    let members = ConfState::from((vec![1], Vec::new()));
    let log = RaftLog::restore(hard_state, members, LogPosition { index, term }, Vec::new());
    let mut replica = Replica::new(ReplicaId(1), log, state, Pace::default());
    for _ in 0..100 {
        replica.tick();
        advance(&mut replica);
    }
    replica
}

fn advance(replica: &mut Replica) -> Outputs {
    let mut out = Outputs::default();
    replica.advance(Duration::ZERO, BEGIN, &mut out);
    while let Some(write) = std::mem::take(&mut out.writes).pop() {
        replica.persisted(write.ticket, &mut out);
        replica.advance(Duration::ZERO, BEGIN, &mut out);
    }
    out
}

#[test]
fn a_waiting_entry_starts_a_limited_number_of_loads_for_later_entries() {
    let names: Vec<String> = (0..40).map(|number| format!("user{number}")).collect();
    let mut shard = Stored::new(&names.iter().map(String::as_str).collect::<Vec<_>>());
    shard.evict();
    let mut replica = elected(shard.state);
    let mut loads = BTreeMap::new();
    for name in &names {
        replica.propose(append("dan", name, 1), Origin::Leader(1)).unwrap();
        loads.extend(advance(&mut replica).missing);
    }
    for count in [33, 7] {
        assert_eq!(loads.len(), count);
        loads.keys().for_each(|user| shard.disk.load(replica.state_mut(), user));
        let out = advance(&mut replica);
        assert_eq!(out.outcomes.len(), count);
        loads = out.missing.into_iter().collect();
    }
}

#[test]
fn eviction_leaves_a_waiting_entry_the_mailboxes_that_it_already_has() {
    let mut shard = Stored::new(&["ann", "bob", "eve"]);
    shard.evict();
    let mut replica = elected(shard.state);
    for name in ["ann", "bob"] {
        replica.propose(append("dan", name, 1), Origin::Leader(1)).unwrap();
    }
    for name in ["eve", "ann", "bob"] {
        assert!(advance(&mut replica).outcomes.is_empty());
        shard.disk.load(replica.state_mut(), &user(name));
        replica.evict(usize::MAX, |_| false);
    }
    assert_eq!(advance(&mut replica).outcomes.len(), 2);
    assert!(replica.state().cold(&user("eve")).is_some());
}

#[test]
fn a_repetition_waits_for_its_run_and_no_message_overtakes_it() {
    let Stored { state, mut disk } = filled(1_000);
    let (bob, mut replica) = (user("bob"), elected(state));
    disk.load(replica.state_mut(), &bob);
    let mut leader = ShardLeader::new(1, Quota::default(), Policy::default());
    let session = SessionId { node: NodeId(1), boot: BootId(1), count: 1 };
    let mut out = Vec::new();
    for (count, number) in [(1, 7), (2, 1_000)] {
        let position = StreamPosition { generation: 1, count };
        let ask = ShardRequest::Send { position, send: send("ann", "bob", number) };
        let request = LeaderRequest { shard: SHARD, user: bob.clone(), session, ask };
        leader.ask(&mut replica, request, Duration::ZERO, BEGIN, 1, &mut out);
    }
    let [Output::LoadRows(_, runs)] = &out[..] else { panic!("both messages must wait") };
    assert_eq!(*runs, [RowRun::Ledger(0)]);
    disk.load_runs(replica.state_mut(), &bob, runs);
    for request in leader.warmed(&bob) {
        leader.ask(&mut replica, request, Duration::ZERO, BEGIN, 1, &mut out);
    }
    let admissions = out.into_iter().filter_map(|output| match output {
        Output::Mailbox(_, Input::Send { admission, .. }) => Some(admission),
        _ => None,
    });
    let needs_room: Vec<_> = admissions.map(|room| room.unwrap().is_some()).collect();
    assert_eq!(needs_room, [false, true]);
}
