//! Replica tests: three replicas in one thread, with manual clock and message delivery.

mod catch_up;
mod first_election;
mod forced_transfer;
mod hurried_election;
mod lost_state;
mod removed_leader;

use raft::eraftpb::{ConfState, HardState, MessageType};
use raft::{GetEntriesContext, Storage};

use super::*;
use crate::ids::UserId;
use crate::ids::{DeviceId, Epoch, Number, Timestamp};
use crate::level::NEWEST;
use crate::mailbox::change::{Change, Outcome};
use crate::message::group::Call;

const ALL: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

struct Trio {
    replicas: Vec<Replica>,
    /// Nodes that neither receive nor send messages.
    silent: Vec<NodeId>,
    /// Nodes that receive all messages except those with entries.
    without_entries: Vec<NodeId>,
    /// Number of commands that were reported as lost.
    lost: usize,
    writes: usize,
    heartbeats: usize,
    outcomes: Vec<(Origin, Outcome)>,
}

impl Trio {
    fn new() -> Self {
        let replica = |me: &NodeId| {
            let members = ConfState::from((vec![1, 2, 3], Vec::new()));
            let log =
                RaftLog::restore(HardState::default(), members, LogPosition::default(), Vec::new());
            let id = ReplicaId(u64::from(me.0));
            Replica::new(id, log, State::at_floor(ShardId(0), 1), Pace::default())
        };
        let replicas = ALL.iter().map(replica).collect();
        let (silent, without_entries, outcomes) = Default::default();
        Self { replicas, silent, without_entries, lost: 0, writes: 0, heartbeats: 0, outcomes }
    }

    /// Delivers messages and confirms writes until there is no more work.
    fn settle(&mut self) {
        loop {
            let mut messages = Vec::new();
            for (replica, node) in self.replicas.iter_mut().zip(ALL) {
                let mut out = Outputs::default();
                replica.advance(Duration::ZERO, Timestamp(0), &mut out);
                self.writes += out.writes.len();
                for write in std::mem::take(&mut out.writes) {
                    replica.persisted(write.ticket, &mut out);
                }
                self.outcomes.append(&mut out.outcomes);
                self.lost += out.lost.len();
                if !self.silent.contains(&node) {
                    messages.append(&mut out.messages);
                }
            }
            if messages.is_empty() {
                return;
            }
            for message in messages {
                let to = ReplicaId(message.to).node();
                self.heartbeats += usize::from(message.get_msg_type() == MessageType::MsgHeartbeat);
                let is_dropped = !message.entries.is_empty() && self.without_entries.contains(&to);
                if !self.silent.contains(&to) && !is_dropped {
                    self.replicas[usize::from(to.0) - 1].step(message);
                }
            }
        }
    }

    fn tick(&mut self, times: usize) {
        for _ in 0..times {
            for replica in &mut self.replicas {
                replica.tick();
            }
            self.settle();
        }
    }

    fn leader(&self) -> Option<NodeId> {
        let leads = self
            .replicas
            .iter()
            .zip(ALL)
            .find(|(replica, node)| replica.role().serves && !self.silent.contains(node));
        leads.map(|(_, node)| node)
    }

    /// Returns three replicas with an elected leader and no pending work, and that leader's node.
    fn led() -> (Self, NodeId) {
        let mut trio = Self::new();
        trio.tick(40);
        let leader = trio.leader().expect("a leader was elected");
        (trio, leader)
    }
}

#[test]
fn heartbeats_are_answered_without_a_write() {
    let (mut trio, _) = Trio::led();
    (trio.writes, trio.heartbeats) = (0, 0);
    trio.tick(30);
    assert!(trio.heartbeats >= 10, "{} heartbeats", trio.heartbeats);
    assert_eq!(trio.writes, 0);
}

#[test]
fn a_step_without_a_write_waits_for_the_write_before_it() {
    let (mut trio, leader) = Trio::led();
    let follower = ALL.into_iter().find(|node| *node != leader).expect("there are two followers");
    let at = usize::from(leader.0) - 1;
    let command = Command::Policy(crate::mailbox::rules::Policy::default());
    trio.replicas[at].propose(command, Origin::Shard).expect("the leader accepts proposals");
    trio.replicas[at].release();
    let mut out = Outputs::default();
    trio.replicas[at].advance(Duration::ZERO, Timestamp(0), &mut out);
    let of_follower = out.messages.iter().filter(|m| ReplicaId(m.to).node() == follower);
    let append: Vec<_> = of_follower.cloned().collect();
    let replica = &mut trio.replicas[usize::from(follower.0) - 1];
    let mut out = Outputs::default();
    append.into_iter().for_each(|message| replica.step(message));
    replica.advance(Duration::ZERO, Timestamp(0), &mut out);
    let written = out.writes.last().expect("entries are written").ticket;
    // The reply to a heartbeat belongs to a step without a write.
    let (from, to) = (u64::from(leader.0), u64::from(follower.0));
    let term = replica.role().term;
    let mut heartbeat = Message { from, to, term, ..Message::default() };
    heartbeat.set_msg_type(MessageType::MsgHeartbeat);
    replica.step(heartbeat);
    replica.advance(Duration::ZERO, Timestamp(0), &mut out);
    assert_eq!(out.messages, [], "no reply before the earlier write is on disk");
    replica.persisted(written, &mut out);
    assert_eq!(out.messages.len(), 2);
}

#[test]
fn the_followers_of_a_leader_out_of_reach_elect_another_within_a_few_ticks() {
    let (mut trio, dead) = Trio::led();
    trio.silent.push(dead);
    for (replica, node) in trio.replicas.iter_mut().zip(ALL) {
        if node != dead {
            replica.link_lost(dead, |other| other != dead);
        }
    }
    trio.tick(2);
    assert!(trio.leader().is_some(), "no leader was elected");
}

#[test]
fn one_broken_link_does_not_depose_a_leader_whom_the_others_hear() {
    let (mut trio, leader) = Trio::led();
    let follower = ALL.into_iter().find(|node| *node != leader).expect("there are two followers");
    trio.replicas[usize::from(follower.0) - 1].link_lost(leader, |other| other != leader);
    trio.replicas[usize::from(leader.0) - 1].link_lost(follower, |other| other != follower);
    let term = trio.replicas[usize::from(leader.0) - 1].role().term;
    trio.tick(5);
    assert_eq!(trio.leader(), Some(leader));
    assert_eq!(trio.replicas[usize::from(leader.0) - 1].role().term, term);
}

#[test]
fn a_leader_without_links_to_a_majority_steps_down_at_once() {
    let (mut trio, leader) = Trio::led();
    trio.silent.push(leader);
    let replica = &mut trio.replicas[usize::from(leader.0) - 1];
    for other in ALL.into_iter().filter(|node| *node != leader) {
        replica.link_lost(other, |_| false);
    }
    replica.advance(Duration::ZERO, Timestamp(0), &mut Outputs::default());
    assert!(!replica.role().leads && !replica.role().serves);
}

#[test]
fn deferred_commands_share_the_entry_of_an_urgent_one() {
    let (mut trio, leader) = Trio::led();
    let at = usize::from(leader.0) - 1;
    let deferred = || Command::Policy(crate::mailbox::rules::Policy::default());
    let epoch = Epoch::new(Timestamp(0), 1);
    let change = Change::Register { epoch, password: "hash".into() };
    let awaited = Command::Mailbox(UserId::parse("ann").expect("a name"), change);
    trio.writes = 0;
    trio.replicas[at].propose(deferred(), Origin::Shard).expect("the leader accepts proposals");
    trio.settle();
    assert_eq!((trio.writes, trio.replicas[at].has_deferred()), (0, true));
    trio.replicas[at].propose(awaited, Origin::Shard).expect("the leader accepts proposals");
    trio.settle();
    assert_eq!((trio.writes, trio.replicas[at].has_deferred()), (3, false), "one entry for both");
    trio.replicas[at].propose(deferred(), Origin::Shard).expect("the leader accepts proposals");
    trio.replicas[at].release();
    trio.settle();
    assert_eq!(trio.writes, 6);
}

#[test]
fn piggybacked_commands_cause_no_entry_and_precede_the_next_command() {
    let (mut trio, leader) = Trio::led();
    let replica = &mut trio.replicas[usize::from(leader.0) - 1];
    let (user, device) = (UserId::parse("ann").unwrap(), DeviceId::parse("phone").unwrap());
    for n in [1, 3, 2] {
        replica.piggyback_taken(ShardId(7), n);
        replica.piggyback_cursor(user.clone(), device.clone(), Number(n));
    }
    let mut out = Outputs::default();
    replica.release();
    replica.advance(Duration::ZERO, Timestamp(0), &mut out);
    assert_eq!(out.writes, []);
    let next = Command::Mailbox(user.clone(), Change::Erase);
    replica.propose(next.clone(), Origin::Shard).unwrap();
    replica.advance(Duration::ZERO, Timestamp(0), &mut out);
    let batch = decode_batch(&out.writes[0].entries[0]).unwrap().unwrap();
    let cursor = Command::Mailbox(user, Change::Acknowledge { device, n: Number(3) });
    assert_eq!(batch.commands, [Command::Taken { by: ShardId(7), upto: 3 }, cursor, next]);
}

#[test]
fn piggybacked_commands_are_limited_in_time_and_number() {
    let (mut trio, leader) = Trio::led();
    let replica = &mut trio.replicas[usize::from(leader.0) - 1];
    replica.piggyback_taken(ShardId(7), 1);
    for halves in 4..=6 {
        assert!(!replica.has_pending());
        replica.tick_piggyback(piggyback::WAIT_MAX * halves / 2);
    }
    assert_eq!(replica.pending.len(), 1);
    for number in 0..piggyback::CURSORS_MAX {
        let user = UserId::parse(&format!("user{number}")).unwrap();
        replica.piggyback_cursor(user, DeviceId::parse("phone").unwrap(), Number(1));
    }
    assert_eq!(replica.pending.len(), 1 + piggyback::CURSORS_MAX);
}

#[test]
fn a_replica_that_waits_for_a_checkpoint_takes_no_leadership() {
    let (mut trio, leader) = Trio::led();
    let term = trio.replicas[usize::from(leader.0) - 1].role().term;
    let follower = ALL.into_iter().find(|node| *node != leader).expect("there are two followers");
    let replica = &mut trio.replicas[usize::from(follower.0) - 1];
    replica.lose_state();
    let (from, to) = (u64::from(leader.0), u64::from(follower.0));
    let mut now = Message { from, to, term, ..Message::default() };
    now.set_msg_type(MessageType::MsgTimeoutNow);
    replica.step(now);
    trio.settle();
    assert_eq!(trio.leader(), Some(leader));
    assert_eq!(trio.replicas[usize::from(leader.0) - 1].role().term, term);
}

#[test]
fn a_leader_that_stepped_down_sends_no_checkpoint() {
    let (mut trio, leader) = Trio::led();
    trio.tick(3);
    let follower = ALL.into_iter().find(|node| *node != leader).expect("there are two followers");
    let mut out = Outputs::default();
    let replica = &mut trio.replicas[usize::from(follower.0) - 1];
    replica.lose_state();
    replica.tick();
    replica.advance(Duration::ZERO, Timestamp(0), &mut out);
    let replica = &mut trio.replicas[usize::from(leader.0) - 1];
    let asks = |message: &Message| message.request_snapshot > 0;
    let (index, term) = replica.state().applied();
    replica.checkpointed(LogPosition { index, term }, replica.members().clone());
    replica.step(out.messages.into_iter().find(asks).expect("the follower requests a checkpoint"));
    assert!(replica.raft.raft.msgs.iter().any(carries_image), "a checkpoint is about to be sent");
    let (from, to, term) = (u64::from(follower.0), u64::from(leader.0), replica.role().term + 1);
    let mut newer = Message { from, to, term, ..Message::default() };
    newer.set_msg_type(MessageType::MsgHeartbeat);
    replica.step(newer);
    let mut out = Outputs::default();
    replica.advance(Duration::ZERO, Timestamp(0), &mut out);
    let written = out.writes.last().expect("the term is written").ticket;
    replica.persisted(written, &mut out);
    let kinds: Vec<_> = out.messages.iter().map(Message::get_msg_type).collect();
    assert_eq!(kinds, [MessageType::MsgHeartbeatResponse]);
}

impl Trio {
    /// Proposes commands at the same moment. Returns their outcomes, in the order of the commands.
    fn propose(&mut self, at: usize, commands: Vec<Command>) -> Vec<Outcome> {
        for (ticket, command) in (0..).zip(commands) {
            let replica = &mut self.replicas[at];
            replica.propose(command, Origin::Leader(ticket)).expect("the leader accepts proposals");
        }
        self.outcomes.clear();
        self.settle();
        let tickets: Vec<_> = self.outcomes.iter().map(|(origin, _)| origin.clone()).collect();
        let all = (0..tickets.len() as u64).map(Origin::Leader);
        assert_eq!(tickets, all.collect::<Vec<_>>());
        self.outcomes.drain(..).map(|(_, outcome)| outcome).collect()
    }

    /// Raises the shard to the newest level.
    fn raise(&mut self, at: usize) {
        let level = Command::level(NEWEST);
        self.replicas[at].propose(level, Origin::Shard).expect("the leader accepts proposals");
        self.replicas[at].release();
        self.settle();
    }

    fn entries(&self, at: usize) -> Vec<Entry> {
        let (log, context) = (self.replicas[at].log(), GetEntriesContext::empty(false));
        log.entries(log.first(), log.last().index + 1, None, context).expect("the log is complete")
    }

    /// Returns the state after a replay of a replica's log.
    fn replay(&self, at: usize) -> State {
        let members = ConfState::from((vec![1], Vec::new()));
        let (start, entries) = (LogPosition::default(), self.entries(at));
        let commit = entries.len() as u64;
        let hard_state = HardState { term: 1_000, commit, ..HardState::default() };
        let log = RaftLog::restore(hard_state, members, start, entries);
        let mut replica =
            Replica::new(ReplicaId(1), log, State::at_floor(ShardId(0), 1), Pace::default());
        replica.advance(Duration::ZERO, Timestamp(0), &mut Outputs::default());
        assert_eq!(replica.state().applied().0, commit);
        replica.state
    }
}

fn register(user: usize, password: String) -> Command {
    let epoch = Epoch::new(Timestamp(1), user as u128);
    let user = UserId::parse(&format!("u{user}")).expect("a name");
    Command::Mailbox(user, Change::Register { epoch, password: password.into() })
}

/// Returns the creation of a group with 1,000 members, whose names have the maximum length.
fn large_group(number: usize) -> Command {
    let name = |member| UserId::parse(&format!("{member:064}")).expect("a name");
    let members: Vec<UserId> = (0..1_000).map(name).collect();
    let group = crate::ids::GroupId::parse(&format!("group-{number}")).expect("a name");
    let call = Box::new(Call::Create { title: "Large".into(), members });
    let epoch = Epoch::new(Timestamp(1), number as u128);
    let by = UserId::parse("ann").expect("a name");
    Command::Mailbox(UserId::of_group(&group), Change::Group { by, call, epoch })
}

#[test]
fn many_changes_of_large_groups_at_once_can_be_read_again() {
    let (mut trio, leader) = Trio::led();
    let at = usize::from(leader.0) - 1;
    let outcomes = trio.propose(at, (0..200).map(large_group).collect());
    assert_eq!(outcomes, vec![Outcome::Done; 200]);
    let largest = trio.entries(at).iter().map(|entry| entry.data.len()).max();
    assert!(largest < Some(256 * 1024), "{largest:?} bytes do not fit into a frame of a link");
    // Followers learn the new commit index with the next heartbeat.
    trio.tick(4);
    let digest = trio.replicas[at].state().digest();
    assert!(trio.replicas.iter().all(|replica| replica.state().digest() == digest));
    assert_eq!(trio.replay((at + 1) % 3).digest(), digest);
}

#[test]
fn a_batch_that_is_larger_than_estimated_is_split() {
    let (mut trio, leader) = Trio::led();
    let at = usize::from(leader.0) - 1;
    let before = trio.entries(at).len();
    let commands = (0..40).map(|user| register(user, "x".repeat(100_000)));
    assert_eq!(trio.propose(at, commands.collect()), vec![Outcome::Done; 40]);
    let sizes: Vec<usize> = trio.entries(at)[before..].iter().map(|one| one.data.len()).collect();
    assert!((4..8).contains(&sizes.len()), "{sizes:?}");
    assert!(sizes.iter().all(|size| *size <= 1024 * 1024), "{sizes:?}");
    assert_eq!(trio.replay(at).digest(), trio.replicas[at].state().digest());
}

#[test]
fn an_entry_of_a_newer_level_stops_a_replica_without_a_panic() {
    let (mut trio, leader) = Trio::led();
    let at = usize::from(leader.0) - 1;
    let follower = (at + 1) % 3;
    let (before, _) = trio.replicas[follower].state().applied();
    trio.replicas[at].propose(Command::level(NEWEST + 1), Origin::Shard).expect("it leads");
    trio.replicas[at].release();
    trio.settle();
    // Followers learn the new commit index with the next heartbeat.
    trio.tick(4);
    let mut out = Outputs::default();
    trio.replicas[follower].advance(Duration::ZERO, Timestamp(0), &mut out);
    let unknown = out.unknown_level.expect("the replica reports the level");
    assert_eq!((unknown.found, unknown.newest), (NEWEST + 1, NEWEST));
    let replica = &trio.replicas[follower];
    assert_eq!((replica.state().applied().0, replica.lacks_state()), (before, false));
}

#[test]
fn replicas_without_a_record_of_their_shard_elect_no_leader() {
    let mut trio = Trio::new();
    trio.replicas[1].begin_blank();
    trio.replicas[2].begin_blank();
    trio.tick(100);
    assert_eq!(trio.leader(), None, "only one replica has the data");
    let mut trio = Trio::new();
    trio.replicas[2].begin_blank();
    trio.tick(100);
    assert!(trio.leader().is_some_and(|leader| leader != NodeId(3)));
}

#[test]
fn the_time_between_batches_counts_once() {
    let (mut trio, leader) = Trio::led();
    let at = usize::from(leader.0) - 1;
    trio.raise(at);
    let (mut user, seconds) = (0, Duration::from_secs);
    for now in [10, 10, 25, 90] {
        user += 1;
        let command = register(user, "hash".into());
        trio.replicas[at].propose(command, Origin::Shard).expect("the leader accepts proposals");
        trio.replicas[at].advance(seconds(now), Timestamp(now * 1_000), &mut Outputs::default());
    }
    let batches = trio.entries(at).into_iter().filter_map(|entry| decode_batch(&entry).ok()?);
    let elapsed: Vec<u64> = batches.map(|batch| batch.elapsed.as_secs()).collect();
    assert_eq!(elapsed[elapsed.len() - 4..], [10, 0, 15, 65]);
}

#[test]
fn the_only_voter_leads_after_its_first_tick() {
    let members = ConfState::from((vec![1], Vec::new()));
    let log = RaftLog::restore(HardState::default(), members, LogPosition::default(), Vec::new());
    let mut replica =
        Replica::new(ReplicaId(1), log, State::at_floor(ShardId(0), 1), Pace::default());
    replica.tick();
    while replica.has_steps() {
        let mut out = Outputs::default();
        replica.advance(Duration::ZERO, Timestamp(0), &mut out);
        for write in std::mem::take(&mut out.writes) {
            replica.persisted(write.ticket, &mut out);
        }
    }
    assert!(replica.role().serves);
}

#[test]
fn the_only_voter_leads_after_the_entries_of_a_removed_leader_are_on_disk() {
    let members = ConfState::from((vec![1], Vec::new()));
    let log = RaftLog::restore(HardState::default(), members, LogPosition::default(), Vec::new());
    let mut replica =
        Replica::new(ReplicaId(1), log, State::at_floor(ShardId(0), 1), Pace::default());
    let mut out = Outputs::default();
    let entries = vec![Entry { index: 1, term: 1, ..Entry::default() }];
    for (kind, entries) in [(MessageType::MsgAppend, entries), (MessageType::MsgTimeoutNow, vec![])]
    {
        let mut message = Message { from: 2, to: 1, term: 1, ..Message::default() };
        message.set_msg_type(kind);
        message.entries = entries.into();
        replica.step(message);
    }
    replica.tick();
    replica.advance(Duration::ZERO, Timestamp(0), &mut out);
    assert!(!replica.role().leads);
    replica.persisted(out.writes[0].ticket, &mut out);
    replica.tick();
    replica.advance(Duration::ZERO, Timestamp(0), &mut out);
    assert!(replica.role().leads);
}

#[test]
fn a_leader_keeps_the_entries_that_another_replica_lacks() {
    let (mut trio, leader) = Trio::led();
    let add_entries = |trio: &mut Trio| {
        for _ in 0..2_000 {
            let leader = &mut trio.replicas[usize::from(leader.0) - 1];
            let command = Command::Policy(crate::mailbox::rules::Policy::default());
            leader.propose(command, Origin::Shard).expect("the leader accepts proposals");
            leader.release();
            trio.settle();
        }
    };
    // Stores a checkpoint on each replica, and returns the new start of the log.
    let store = |trio: &mut Trio, node: NodeId| {
        let replica = &mut trio.replicas[usize::from(node.0) - 1];
        let (index, term) = replica.state().applied();
        let members = replica.members().clone();
        replica.checkpointed(LogPosition { index, term }, members).index
    };
    let others: Vec<_> = ALL.into_iter().filter(|node| *node != leader).collect();
    add_entries(&mut trio);
    let all_had = trio.replicas[0].last_index();
    let start = store(&mut trio, leader);
    assert!(start > all_had / 4, "entries that all replicas have leave the log");

    trio.silent.push(others[0]);
    add_entries(&mut trio);
    assert!(store(&mut trio, others[1]) > all_had, "the other follower needs no long log");
    assert!(store(&mut trio, leader) <= all_had);
    trio.silent.clear();
    trio.tick(30);
    let last = trio.replicas.iter().map(Replica::last_index);
    assert!(last.min() >= Some(all_had + 2_000), "the replica catches up without a checkpoint");
}

#[test]
fn a_follower_with_a_hung_disk_neither_collects_answers_nor_starts_an_election() {
    let mut follower = Trio::new().replicas.remove(1);
    for _ in 0..10 * back_pressure::HELD_MAX {
        let mut heartbeat = Message { from: 1, to: 2, term: 1, ..Message::default() };
        heartbeat.set_msg_type(MessageType::MsgHeartbeat);
        follower.step(heartbeat);
        follower.tick();
        follower.advance(Duration::ZERO, Timestamp(0), &mut Outputs::default());
    }
    assert_eq!(follower.held.len(), back_pressure::HELD_MAX);
    assert_eq!(follower.role().leader, Some(NodeId(1)));
}
