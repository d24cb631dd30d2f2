//! Tests of read-your-writes: questions wait for what was received before them, and only for that.

use std::sync::Arc;

use super::*;
use crate::ids::{
    BootId, Cid, DeviceId, GroupId, Kind, MessageId, NodeId, SessionId, ShardId, Timestamp,
};
use crate::mailbox::rules::Policy;
use crate::message::group::News;
use crate::message::history::HistoryFilter;
use crate::message::{CidUse, Content, EntryKind, Extra, Send};
use crate::packet::{Envelope, EnvelopeKind, LeaderRequest, Question, ShardEvent, ShardRequest};
use crate::shard::leader::Quota;
use crate::shard::leader::deferred_reads::SETTLED_WITHIN;
use crate::shard::leader::tests::{serving_replica, settle};

const WALL: Timestamp = Timestamp(1);

fn user(name: &str) -> UserId {
    UserId::parse_owner(name).unwrap()
}

fn content(body: &str) -> Arc<Content> {
    let kind = Kind::parse("text").unwrap();
    Arc::new(Content { kind, body: body.into(), reply_to: None, extra: Extra::None })
}

fn session() -> SessionId {
    SessionId { node: NodeId(1), boot: BootId(1), count: 1 }
}

/// Returns ann's own copy of a message to bob, with its body as `cid`.
fn copy(body: &str) -> Envelope {
    let what = EnvelopeKind::Sent {
        mid: MessageId(body.bytes().map(u128::from).sum()),
        conv: Conversation::User(user("bob")),
        seq: Seq(1),
        at: Timestamp(1),
        cid: Cid::parse(body).unwrap(),
        device: DeviceId::parse("phone").unwrap(),
        content: content(body),
    };
    Envelope { to: user("ann"), what }
}

fn history() -> Question {
    Question::History(Box::new(HistoryFilter { limit: 10, ..HistoryFilter::default() }))
}

fn conversations() -> Question {
    Question::Conversations { before: None, limit: 10 }
}

/// Leader of the only shard.
struct Bench {
    leader: ShardLeader,
    replica: Replica,
    envelopes: u64,
    /// Number of ann's and bob's sessions.
    sessions: usize,
}

impl Bench {
    fn new() -> Self {
        let leader = ShardLeader::new(1, Quota::default(), Policy::default());
        Self { leader, replica: serving_replica(), envelopes: 0, sessions: 0 }
    }

    /// A leader that has all copies in transit.
    fn complete() -> Self {
        let mut bench = Self::new();
        for ms in [0, 1_000] {
            bench.leader.tick(
                &mut bench.replica,
                Duration::from_millis(ms),
                Vec::new,
                &mut Vec::new(),
            );
        }
        bench
    }

    /// Applies all commands that are due. Returns the answers.
    fn apply(&mut self) -> Vec<Result<Answer, Refusal>> {
        let done = settle(&mut self.replica, WALL);
        let mut out = Vec::new();
        for (origin, outcome) in done.outcomes {
            self.leader.outcome(&self.replica, origin, outcome, &mut out);
        }
        self.leader.happened(&self.replica, done.happened, Duration::ZERO, &mut out);
        answers(out)
    }

    fn receive(&mut self, envelope: Envelope) {
        self.envelopes += 1;
        let (from, first) = (ShardId(9), self.envelopes);
        self.leader.envelopes(&mut self.replica, from, first, vec![envelope], &mut Vec::new());
    }

    fn say(&mut self, who: &str, ask: ShardRequest) -> Vec<Output> {
        let request = LeaderRequest { shard: ShardId(0), user: user(who), session: session(), ask };
        let mut out = Vec::new();
        self.leader.ask(&mut self.replica, request, Duration::ZERO, WALL, 1, &mut out);
        if let Some(Output::Settle(_, ticket)) = out.last() {
            let ticket = *ticket;
            out.pop();
            self.leader.settling(
                &mut self.replica,
                ticket,
                self.sessions,
                Duration::ZERO,
                &mut out,
            );
        }
        out
    }

    fn ask(&mut self, who: &str, question: Question) -> Vec<Result<Answer, Refusal>> {
        answers(self.say(who, ShardRequest::Question { request: 1, question }))
    }
}

fn answers(out: Vec<Output>) -> Vec<Result<Answer, Refusal>> {
    let answers = out.into_iter().filter_map(|output| match output {
        Output::Tell(_, ShardEvent::Answer { answer, .. }) => Some(answer),
        _ => None,
    });
    answers.collect()
}

fn bodies(answers: &[Result<Answer, Refusal>]) -> Vec<&str> {
    let [Ok(Answer::History { entries, .. })] = answers else { panic!("{answers:?}") };
    let bodies = entries.iter().filter_map(|entry| match &entry.what {
        EntryKind::Sent { content, .. } => Some(&*content.body),
        _ => None,
    });
    bodies.collect()
}

fn unread(answers: &[Result<Answer, Refusal>]) -> u64 {
    let [Ok(Answer::Conversations { conversations, .. })] = answers else { panic!("{answers:?}") };
    conversations[0].unread
}

#[test]
fn a_page_contains_all_copies_that_arrived_before_the_question() {
    let mut bench = Bench::complete();
    bench.receive(copy("one"));
    assert_eq!(bench.ask("ann", history()), [], "the copy is not applied yet");
    assert_eq!(bodies(&bench.apply()), ["one"]);
    bench.receive(copy("two"));
    bench.replica.release();
    bench.apply();
    assert_eq!(bodies(&bench.ask("ann", history())), ["one", "two"], "nothing is pending");
}

#[test]
fn a_page_waits_for_the_messages_that_the_sessions_know() {
    let mut bench = Bench::complete();
    bench.sessions = 2;
    assert_eq!(bench.ask("ann", history()), []);
    let cid = |body: &str| {
        let (cid, conv) = (Cid::parse(body).unwrap(), Conversation::User(user("bob")));
        CidUse::new(&cid, &conv, &content(body))
    };
    let settled = |copies| ShardRequest::Settled { ticket: 1, copies };
    assert_eq!(answers(bench.say("ann", settled(vec![cid("one")]))), []);
    assert_eq!(answers(bench.say("ann", settled(Vec::new()))), []);
    bench.receive(copy("zero"));
    assert_eq!(bench.apply(), []);
    bench.receive(copy("one"));
    assert_eq!(bodies(&bench.apply()), ["zero", "one"]);
    assert!(bench.leader.deferred_reads.tickets().is_empty());
}

#[test]
fn a_lost_session_delays_a_page_only_briefly() {
    let mut bench = Bench::complete();
    bench.receive(copy("one"));
    bench.replica.release();
    bench.apply();
    bench.sessions = 1;
    assert_eq!(bench.ask("ann", history()), []);
    let mut out = Vec::new();
    let soon = SETTLED_WITHIN - Duration::from_millis(1);
    bench.leader.settle_overdue(&mut bench.replica, soon, &mut out);
    assert!(out.is_empty());
    bench.leader.settle_overdue(&mut bench.replica, SETTLED_WITHIN, &mut out);
    assert_eq!(bodies(&answers(out)), ["one"]);
}

#[test]
fn questions_of_other_users_do_not_wait() {
    let mut bench = Bench::complete();
    bench.receive(copy("one"));
    bench.ask("ann", history());
    bench.apply();
    bench.receive(copy("two"));
    assert_eq!(bench.ask("bob", history()), [Err(Refusal::NotFound)]);
}

#[test]
fn a_list_has_the_unread_count_after_all_reports() {
    let mut bench = Bench::complete();
    let send = Send {
        from: user("ann"),
        device: DeviceId::parse("phone").unwrap(),
        to: Conversation::User(user("bob")),
        cid: Cid::parse("c").unwrap(),
        content: content("hi"),
    };
    let open = Change::Open { epoch: crate::ids::Epoch(1) };
    let append = Change::Append { mid: MessageId(1), send: Box::new(send) };
    for change in [open, append] {
        bench.replica.propose(Command::Mailbox(user("bob"), change), Origin::Shard).unwrap();
    }
    bench.apply();
    assert_eq!(unread(&bench.ask("bob", conversations())), 1);
    let conv = Conversation::User(user("ann"));
    // The mailbox's queue proposes the report later. A number above the newest message is allowed.
    let out = bench.say("bob", ShardRequest::Read { conv, seq: Seq(7) });
    let [Output::HasRead(reader, _, conv, seq)] = &out[..] else { panic!("{out:?}") };
    bench.leader.has_read(reader, conv, *seq, None);
    assert_eq!(bench.ask("bob", conversations()), []);
    assert_eq!(unread(&bench.apply()), 0);
    assert_eq!(unread(&bench.ask("bob", conversations())), 0, "the report is applied");
    assert!(bench.leader.read_reports.is_empty());
}

#[test]
fn a_list_of_groups_contains_a_group_that_was_just_created() {
    let mut bench = Bench::complete();
    bench.receive(copy("one"));
    bench.ask("ann", history());
    bench.apply();
    let group = GroupId::parse("club").unwrap();
    let (to, members) = (UserId::of_group(&group), [user("ann")].into());
    let news = Arc::new(News::Created { title: "Club".into(), users: vec![user("ann")] });
    let what = EntryKind::Group { group, seq: Seq(1), at: Timestamp(1), by: user("ann"), news };
    bench.receive(Envelope { to, what: EnvelopeKind::Spread { members, what, cid: None } });
    assert_eq!(bench.ask("ann", Question::Groups), []);
    let answers = bench.apply();
    let [Ok(Answer::Groups(groups))] = &answers[..] else { panic!("{answers:?}") };
    assert_eq!(groups.len(), 1);
}

#[test]
fn a_new_leader_answers_after_it_has_the_copies_in_transit() {
    let mut bench = Bench::new();
    let out = bench.say("ann", ShardRequest::Question { request: 1, question: history() });
    assert!(matches!(out[..], [Output::Tell(_, ShardEvent::NotLeader { .. })]), "{out:?}");
}

#[test]
fn the_arrival_of_a_copy_can_be_checked() {
    let mut bench = Bench::complete();
    let cid = Cid::parse("one").unwrap();
    let cid = CidUse::new(&cid, &Conversation::User(user("bob")), &content("one"));
    assert_eq!(bench.ask("ann", Question::Copied(cid)), [Err(Refusal::NotFound)]);
    bench.receive(copy("one"));
    assert_eq!(bench.ask("ann", Question::Copied(cid)), [Ok(Answer::Done)], "not applied yet");
    bench.replica.release();
    bench.apply();
    assert_eq!(bench.ask("ann", Question::Copied(cid)), [Ok(Answer::Done)]);
}
