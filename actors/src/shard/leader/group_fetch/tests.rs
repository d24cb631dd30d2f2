//! Group fetch tests: each reader gets its group messages, in any order of requests and replies.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use proptest::prelude::{any, prop};
use proptest::{prop_assert_eq, proptest};

use super::server::REQUESTS_MAX;
use super::*;
use crate::ids::{BootId, Cid, DeviceId, Epoch, Kind, ShardId, Timestamp};
use crate::mailbox::change::Change;
use crate::mailbox::rules::Policy;
use crate::message::group::{Call, News};
use crate::message::history::HistoryFilter;
use crate::message::{Content, Extra, Send};
use crate::packet::{
    Answer, DetachReason, Envelope, EnvelopeKind, LeaderRequest, Question, ShardEvent, ShardRequest,
};
use crate::router::group_message_cache::GroupMessageCache;
use crate::shard::leader::search::WAITING_PER_USER;
use crate::shard::leader::tests::{serving_replica, settle};
use crate::shard::leader::{Quota, RunPurpose};
use crate::shard::replica::Origin;
use crate::shard::state::Command;
use crate::user::rules::Input;

fn user(name: &str) -> UserId {
    UserId::parse(name).unwrap()
}

fn group(name: &str) -> GroupId {
    GroupId::parse(name).unwrap()
}

fn session(count: u64) -> SessionId {
    SessionId { node: NodeId(1), boot: BootId(1), count }
}

fn post(name: &str, seq: u64, bytes: usize) -> Entry {
    let content = Content {
        kind: Kind::parse("text").unwrap(),
        body: "x".repeat(bytes).into(),
        reply_to: None,
        extra: Extra::None,
    };
    let what = EntryKind::GroupMessage {
        group: group(name),
        mid: MessageId(seq.into()),
        from: user("ann"),
        device: DeviceId::parse("phone").unwrap(),
        seq: Seq(seq),
        at: Timestamp(5),
        content: Arc::new(content),
    };
    Entry { n: Number(seq), at: Timestamp(5), what }
}

fn posts(name: &str, seqs: std::ops::RangeInclusive<u64>) -> Vec<Entry> {
    seqs.map(|seq| post(name, seq, 10)).collect()
}

/// Leader of bob's shard. Bob's log contains references to messages of groups in another shard.
struct Bench {
    leader: ShardLeader,
    replica: Replica,
    envelopes: u64,
    now: Duration,
}

impl Bench {
    fn new() -> Self {
        let leader = ShardLeader::new(1, Quota::default(), Policy::default())
            .sharing(GroupMessageCache::default());
        let mut bench =
            Self { leader, replica: serving_replica(), envelopes: 0, now: Duration::ZERO };
        for ms in [0, 1_000] {
            bench.leader.pending_cids.tick(Duration::from_millis(ms));
        }
        bench.change(Command::Mailbox(user("bob"), Change::Open { epoch: Epoch(1) }));
        bench
    }

    fn settle(&mut self) {
        self.replica.release();
        settle(&mut self.replica, Timestamp(1));
    }

    fn change(&mut self, command: Command) {
        self.replica.propose(command, Origin::Shard).unwrap();
        self.settle();
    }

    fn hear(&mut self, what: EntryKind) {
        let members = [user("bob")].into();
        let to = UserId::of_group(&group("club"));
        let envelope = Envelope { to, what: EnvelopeKind::Spread { members, what, cid: None } };
        let (from, first) = (ShardId(9), self.envelopes + 1);
        self.envelopes += envelope.count();
        self.change(Command::Receive { from, first, envelopes: vec![envelope] });
    }

    /// Adds bob to groups, as entries 1, 2 … of his log. Each group then has `count` messages, from
    /// `seq` 2 on.
    fn with(groups: &[(&str, u32)]) -> Self {
        let mut bench = Self::new();
        for (name, _) in groups {
            let news = Arc::new(News::Created { title: "Club".into(), users: vec![user("bob")] });
            let (group, by) = (group(name), user("ann"));
            bench.hear(EntryKind::Group { group, seq: Seq(1), at: Timestamp(1), by, news });
        }
        for (name, count) in groups {
            bench.hear(EntryKind::Referred { group: group(name), seq: Seq(2), count: *count });
        }
        bench
    }

    fn read(&mut self, at: u64, generation: u32, after: u64, bytes: u32) -> Vec<Output> {
        let (session, after) = (session(at), Number(after));
        let read = PageRequest { session, generation, after, count: 256, bytes, pull: false };
        let mut out = Vec::new();
        self.leader.read(&self.replica, &user("bob"), read, &mut out);
        self.leader.readers.check();
        out
    }

    fn ask(&mut self, request: u32, question: Question) -> Vec<Output> {
        let ask = ShardRequest::Question { request, question };
        self.say(7, ask)
    }

    fn say(&mut self, at: u64, ask: ShardRequest) -> Vec<Output> {
        let mut out = Vec::new();
        let ask = LeaderRequest { shard: ShardId(0), user: user("bob"), session: session(at), ask };
        self.leader.ask(&mut self.replica, ask, self.now, Timestamp(1), 1, &mut out);
        if let Some(Output::Settle(_, ticket)) = out.last() {
            let ticket = *ticket;
            out.pop();
            // No session is attached.
            self.leader.settling(&mut self.replica, ticket, 0, self.now, &mut out);
        }
        self.leader.readers.check();
        out
    }

    fn answer(&mut self, ticket: u64, name: &str, posts: Vec<Entry>, gone: u64) -> Vec<Output> {
        let (to, group, gone) = (ShardId(0), group(name), Seq(gone));
        let mut out = Vec::new();
        let fetched = FetchReply { to, ticket, group, messages: posts, gone };
        self.leader.fetched(&self.replica, fetched, &mut out);
        self.leader.readers.check();
        out
    }

    /// Returns the readers that wait for messages of a group.
    fn waiting(&self, name: &str) -> BTreeSet<ReaderId> {
        let all = Some((Seq(0), Seq(u64::MAX)));
        self.leader.readers.concerned(&group(name), all, Seq(0))
    }

    fn pass(&mut self, span: Duration) -> Vec<Output> {
        self.now += span;
        let mut out = Vec::new();
        self.leader.retry_fetches(&self.replica, self.now, &mut out);
        self.leader.readers.check();
        out
    }
}

/// Returns the requests sent: ticket, group, first, last and source.
fn asked(out: &[Output]) -> Vec<(u64, String, u64, u64, Source)> {
    let asked = out.iter().filter_map(|output| match output {
        Output::Fetch(Fetch { ticket, group, first, last, .. }, source) => {
            Some((*ticket, group.to_string(), first.0, last.0, *source))
        }
        _ => None,
    });
    asked.collect()
}

fn ticket(out: &[Output]) -> u64 {
    asked(out)[0].0
}

/// Returns the pages sent: each session with the contents of its page.
fn pages(out: &[Output]) -> Vec<(u64, Vec<EntryKind>)> {
    let pages = out.iter().filter_map(|output| match output {
        Output::Connected(_, Input::Page { session, entries, .. }) => {
            Some((session.count, entries.iter().map(|entry| entry.what.clone()).collect()))
        }
        _ => None,
    });
    pages.collect()
}

fn whats(entries: &[Entry]) -> Vec<EntryKind> {
    entries.iter().map(|entry| entry.what.clone()).collect()
}

fn answers(out: &[Output]) -> Vec<(u32, Result<Answer, Refusal>)> {
    let answers = out.iter().filter_map(|output| match output {
        Output::Tell(_, ShardEvent::Answer { request, answer }) => Some((*request, answer.clone())),
        _ => None,
    });
    answers.collect()
}

#[test]
fn a_reply_about_one_group_leaves_others_missing() {
    let mut bench = Bench::with(&[("club", 2), ("team", 2)]);
    let first = bench.read(1, 1, 2, 100_000);
    let all = [("club", 2, 3), ("team", 2, 3)];
    let near = |(at, (name, first, last)): (usize, (&str, u64, u64))| {
        (at as u64 + 1, name.to_string(), first, last, Source::Nearest)
    };
    assert_eq!(asked(&first), all.into_iter().enumerate().map(near).collect::<Vec<_>>());
    let club = ticket(&first);
    // Reply of a leader that is about to delete these messages and has just read them.
    let out = bench.answer(club, "club", posts("club", 2..=3), 900);
    assert_eq!((pages(&out), asked(&out)), (vec![], vec![]), "the other group is still missing");
    // The same reply again, late, and a reply about a group that was not requested.
    let out = bench.answer(club, "club", posts("club", 2..=3), 900);
    assert!(out.is_empty(), "{out:?}");
    let out = bench.answer(club, "crew", Vec::new(), 900);
    assert!(out.is_empty(), "{out:?}");
    let out = bench.answer(club, "team", posts("team", 2..=3), 0);
    let page = [whats(&posts("club", 2..=3)), whats(&posts("team", 2..=3))].concat();
    assert_eq!(pages(&out), [(1, page)], "a reply with another ticket completes the page, too");
    assert!(
        bench.answer(club + 1, "team", posts("team", 2..=3), 0).is_empty(),
        "a repeated reply has no effect"
    );
}

#[test]
fn one_reply_serves_all_waiting_readers() {
    let mut bench = Bench::with(&[("club", 4)]);
    let ticket = ticket(&bench.read(1, 1, 1, 100_000));
    assert!(bench.read(2, 1, 1, 100_000).is_empty(), "already requested");
    assert!(bench.read(3, 1, 3, 100_000).is_empty(), "part of a requested range");
    let out = bench.answer(ticket, "club", posts("club", 2..=3), 0);
    assert_eq!(asked(&out).len(), 1, "{out:?}");
    let out = bench.answer(asked(&out)[0].0, "club", posts("club", 4..=5), 0);
    let (all, rest) = (whats(&posts("club", 2..=5)), whats(&posts("club", 4..=5)));
    assert_eq!(pages(&out), [(1, all.clone()), (2, all), (3, rest)]);
    assert!(bench.pass(AGES).is_empty(), "no message is missing");
}

const AGES: Duration = Duration::from_secs(100);
const HALF: Duration = Duration::from_millis(500);

#[test]
fn requests_alternate_between_replica_and_leader() {
    let mut bench = Bench::with(&[("club", 1)]);
    let first = ticket(&bench.read(1, 1, 1, 100_000));
    let sources = |out: Vec<Output>| asked(&out).into_iter().map(|ask| ask.4).collect::<Vec<_>>();
    assert_eq!(sources(bench.pass(HALF)), [], "the first tick starts the measurement");
    for wait in [HALF, HALF * 2] {
        for source in [Source::Leader, Source::Nearest] {
            assert_eq!(sources(bench.pass(wait / 2)), []);
            assert_eq!(sources(bench.pass(wait / 2)), [source]);
        }
    }
    let out = bench.answer(first, "club", Vec::new(), 0);
    assert_eq!(sources(out), [Source::Leader], "an empty reply causes a request to the leader");
    assert!(
        bench.answer(first, "club", Vec::new(), 0).is_empty(),
        "a repeated reply has no effect"
    );
    let out = bench.answer(first, "club", Vec::new(), 2);
    let (conv, mid, seq) = (Conversation::Group(group("club")), MessageId(0), Seq(2));
    assert_eq!(
        pages(&out),
        [(1, vec![EntryKind::Expired { conv, mid, seq }])],
        "the leader has deleted the message"
    );
}

#[test]
fn a_page_requests_only_messages_that_fit() {
    let mut bench = Bench::with(&[("club", 200)]);
    // A message never weighs less than the reference to it.
    let out = bench.read(1, 1, 1, 1_700);
    let last = asked(&out)[0].3;
    assert_eq!((asked(&out)[0].2, last), (2, 11), "{out:?}");
    let large: Vec<Entry> = (2..=4).map(|seq| post("club", seq, 700)).collect();
    let out = bench.answer(ticket(&out), "club", large.clone(), 0);
    assert_eq!(pages(&out), [(1, whats(&large[..1]))], "the page has space for one message");
    assert_eq!(asked(&out), []);
    let out = bench.read(1, 1, 2, 3_000);
    let out = bench.answer(ticket(&out), "club", vec![post("club", 5, 3_000)], 0);
    assert_eq!(pages(&out), [(1, whats(&large[1..]))], "{out:?}");
}

#[test]
fn a_session_waits_for_one_page_and_only_while_it_is_there() {
    let mut bench = Bench::with(&[("club", 9), ("team", 1)]);
    for generation in 1..1_000 {
        bench.read(1, generation, 1 + u64::from(generation % 9), 100_000);
    }
    assert_eq!(bench.waiting("club").len(), 1);
    assert!(
        bench.say(1, ShardRequest::Detach { generation: 3 }).len() <= 1,
        "an earlier attachment has already ended"
    );
    assert_eq!(bench.waiting("club").len(), 1);
    bench.say(1, ShardRequest::Detach { generation: 999 });
    assert_eq!(bench.waiting("club").len(), 0);
    assert_eq!(asked(&bench.pass(AGES)), []);
}

#[test]
fn a_late_page_of_an_earlier_attachment_displaces_no_newer_one() {
    let mut bench = Bench::with(&[("club", 9)]);
    let request = ticket(&bench.read(1, 5, 1, 100_000));
    bench.read(1, 4, 1, 100_000);
    let out = bench.answer(request, "club", posts("club", 2..=10), 0);
    let is_newer =
        |it: &Output| matches!(it, Output::Connected(_, Input::Page { generation: 5, .. }));
    assert!(out.iter().any(is_newer));
}

#[test]
fn a_detached_session_waits_for_no_page() {
    let mut bench = Bench::with(&[("club", 9)]);
    bench.read(1, 5, 1, 100_000);
    bench.leader.ended(session(1), 4);
    assert_eq!(bench.waiting("club").len(), 1, "the session has attached again in the meantime");
    bench.leader.ended(session(1), 5);
    assert_eq!((bench.waiting("club").len(), asked(&bench.pass(AGES))), (0, vec![]));
}

#[test]
fn a_reply_is_checked_only_for_readers_in_its_range() {
    let mut bench = Bench::with(&[("club", 10_300)]);
    for at in 1..=1_000 {
        bench.read(at, 1, at * 10, 100_000);
    }
    assert_eq!(bench.waiting("club").len(), 1_000);
    let readers = &bench.leader.readers;
    for first in [2, 5_000, 10_000] {
        let came = Some((Seq(first), Seq(first + 255)));
        let concerned = readers.concerned(&group("club"), came, Seq(0)).len();
        assert!((25..=52).contains(&concerned), "{concerned} from {first} on");
    }
    for at in 1..=1_000 {
        let first = at * 10 + 1;
        bench.answer(1, "club", posts("club", first..=first + 255), 0);
    }
    assert_eq!(bench.waiting("club").len(), 0);
}

#[test]
fn further_readers_are_refused_at_the_limit() {
    let mut bench = Bench::with(&[("club", 256)]);
    let lost = |out: &[Output]| {
        let closed = |output: &Output| match output {
            Output::Tell(_, tell) => {
                matches!(tell, ShardEvent::Closed { generation: 1, why: DetachReason::Lost })
            }
            _ => false,
        };
        out.iter().any(closed)
    };
    let waits = (1..2_000).take_while(|at| !lost(&bench.read(*at, 1, 1, 100_000))).count();
    assert_eq!(waits, 1_024);
    let out = bench.ask(5, Question::Conversations { before: None, limit: 9 });
    assert_eq!(answers(&out), [(5, Err(Refusal::Overloaded))]);
    bench.say(1, ShardRequest::Detach { generation: 1 });
    assert!(!lost(&bench.read(5_000, 1, 1, 100_000)), "further readers are accepted again");
}

#[test]
fn pending_questions_are_limited_and_unique() {
    let mut bench = Bench::with(&[("club", 2)]);
    let sought =
        || Question::History(Box::new(HistoryFilter { limit: 9, ..HistoryFilter::default() }));
    let out = bench.ask(1, sought());
    for _ in 0..1_000 {
        assert!(bench.ask(1, sought()).is_empty(), "a repeated question causes no further request");
    }
    let waits = (2..500).take_while(|at| answers(&bench.ask(*at, sought())).is_empty()).count();
    assert_eq!(1 + waits, WAITING_PER_USER);
    bench.pass(HALF);
    let refused = answers(&bench.pass(SEARCH_WITHIN));
    assert_eq!(refused.len(), WAITING_PER_USER);
    assert!(refused.iter().all(|(_, answer)| *answer == Err(Refusal::Unavailable)));
    assert_eq!(answers(&bench.ask(1, sought())), [], "further readers are accepted again");
    let found = answers(&bench.answer(ticket(&out), "club", posts("club", 2..=3), 0));
    let [(1, Ok(Answer::History { entries, .. }))] = &found[..] else { panic!("{found:?}") };
    assert_eq!(whats(entries), whats(&posts("club", 2..=3)));
}

#[test]
fn an_overdue_chat_list_omits_missing_messages() {
    let mut bench = Bench::with(&[("club", 1), ("team", 1), ("crew", 1)]);
    let question = || Question::Conversations { before: None, limit: 9 };
    let out = bench.ask(1, question());
    let groups: Vec<String> = asked(&out).into_iter().map(|ask| ask.1).collect();
    assert_eq!(groups, ["club", "team", "crew"], "all groups must be requested together");
    bench.pass(HALF);
    assert!(bench.answer(asked(&out)[1].0, "team", posts("team", 2..=2), 0).is_empty());
    assert!(bench.ask(1, question()).is_empty(), "a repeated question must not extend the wait");
    let out = bench.pass(LIST_WITHIN);
    let [(1, Ok(Answer::Conversations { conversations, .. }))] = &answers(&out)[..] else {
        panic!("{out:?}")
    };
    let row = |conversation: &crate::message::history::ConversationSummary| {
        (conversation.conv.to_string(), conversation.last.as_ref().map(|last| last.what.clone()))
    };
    let rows: Vec<_> = conversations.iter().map(row).collect();
    let team = Some(post("team", 2, 10).what);
    let all = [("g:crew", None), ("g:team", team), ("g:club", None)];
    assert_eq!(rows, all.map(|(conv, last)| (conv.to_string(), last)));
    assert!(bench.pass(AGES).is_empty());
}

/// Returns a replica of a group with its older messages on disk, and a request for two of them.
fn group_on_disk() -> (Bench, Fetch) {
    let mut bench = Bench::new();
    let (club, ann) = (group("club"), user("ann"));
    let owner = UserId::of_group(&club);
    let call = Box::new(Call::Create { title: "Club".into(), members: Vec::new() });
    let made = Change::Group { by: ann.clone(), call, epoch: Epoch(1) };
    bench.change(Command::Mailbox(owner.clone(), made));
    for at in 0..20 {
        let EntryKind::GroupMessage { content, device, .. } = post("club", 1, 2_000).what else {
            panic!()
        };
        let (cid, to) =
            (Cid::parse(&format!("c-{at}")).unwrap(), Conversation::Group(club.clone()));
        let send = Box::new(Send { from: ann.clone(), device, to, cid, content });
        let change = Change::Append { mid: MessageId(at), send };
        bench.change(Command::Mailbox(owner.clone(), change));
    }
    let (_, _, saved) = bench.replica.state_mut().checkpoint();
    bench.replica.state_mut().checkpointed(&saved);
    (bench, Fetch { from: ShardId(0), ticket: 1, group: club, first: Seq(2), last: Seq(3) })
}

#[test]
fn a_group_that_leaves_memory_during_a_read_has_no_deleted_messages() {
    let (mut bench, fetch) = group_on_disk();
    let mut out = Vec::new();
    bench.leader.fetch(&bench.replica, NodeId(1), fetch, &mut out);
    let Some(Output::LoadRun(owner, _, RunPurpose::GroupMessages(ticket))) = out.pop() else {
        panic!("the run is not read");
    };
    bench.replica.state_mut().evict(usize::MAX, |_| false);
    assert!(bench.replica.state().cold(&owner).is_some());
    bench.leader.fetch_server.run_loaded(&bench.replica, ticket, &posts("club", 2..=2), &mut out);
    let Some(Output::Fetched(_, fetched)) = out.pop() else { panic!("there is no reply") };
    assert_eq!((fetched.messages.len(), fetched.gone), (1, Seq(0)));
}

#[test]
fn an_unreadable_run_does_not_block_other_requests() {
    let (mut bench, fetch) = group_on_disk();
    for at in 0..=REQUESTS_MAX {
        let mut out = Vec::new();
        bench.leader.fetch(&bench.replica, NodeId(1), fetch.clone(), &mut out);
        let Some(Output::LoadRun(.., wanted @ RunPurpose::GroupMessages(_))) = out.pop() else {
            panic!("the run is not read for request {at}");
        };
        for _ in 0..3 {
            bench.leader.fetch(&bench.replica, NodeId(1), fetch.clone(), &mut out);
        }
        assert!(out.is_empty(), "a repeated request must not start another read");
        bench.leader.run_lost(wanted);
    }
}

/// Returns a reader that waits for these ranges of a group's messages.
fn waiting_for(ranges: &[(u64, u64)]) -> PendingReader {
    let (session, after) = (session(1), Number(0));
    let read = PageRequest { session, generation: 1, after, count: 9, bytes: 9, pull: false };
    let wanted = |(first, last): &(u64, u64)| (group("club"), Seq(*first), Seq(*last));
    PendingReader {
        reader: Reader::Page(user("bob"), read, after),
        entries: Vec::new(),
        ranges: ranges.iter().map(wanted).collect(),
        since: None,
    }
}

proptest! {
    #[test]
    fn all_readers_in_the_received_range_are_found(
        steps in prop::collection::vec(
            (0_u64..12, 1_u64..200, 0_u64..40, 0_u64..60, any::<bool>()),
            1..60,
        ),
        came in (1_u64..260, 0_u64..60),
        gone in 0_u64..120,
    ) {
        let mut readers = PendingReaders::default();
        let mut model: BTreeMap<ReaderId, Vec<(u64, u64)>> = BTreeMap::new();
        for (who, first, length, gap, stays) in steps {
            let id = ReaderId::Page(session(who), false);
            let second = first + length + 1 + gap;
            let ranges = vec![(first, first + length), (second, second + length / 2)];
            if stays {
                readers.put(id, waiting_for(&ranges));
                model.insert(id, ranges);
            } else {
                readers.take(id);
                model.remove(&id);
            }
            readers.fetch_missing(ShardId(0), &group("club"), &mut Vec::new());
            readers.check();
        }
        let (first, last) = (came.0, came.0 + came.1);
        let concerns = |ranges: &Vec<(u64, u64)>| {
            ranges.iter().any(|(from, to)| from <= &gone || from <= &last && to >= &first)
        };
        let all = model.iter().filter(|(_, ranges)| concerns(ranges)).map(|(id, _)| *id);
        let came = Some((Seq(first), Seq(last)));
        let found = readers.concerned(&group("club"), came, Seq(gone));
        prop_assert_eq!(found, all.collect::<BTreeSet<_>>());
    }
}
