//! Session tests: single calls of the rules, and a randomised model with failing leaders and links.

mod leaderless;
mod model;
mod reservations;

use std::sync::Arc;
use std::time::Duration;

use super::{AckedTooFar, Identity, Limits, Output, RequestRef, Session};
use crate::ids::{
    BootId, Cid, Conversation, DeviceId, Epoch, Kind, MessageId, NodeId, Number, Seq, SessionId,
    Timestamp, UserId, shard_of,
};
use crate::message::access::{Access, Grant, Revocation};
use crate::message::people::AccountPart;
use crate::message::{
    Accepted, CidUse, Content, Entry, EntryKind, Extra, Position, Refusal, Resume, Resumed, Send,
};
use crate::packet::{
    Answer, Cost, DetachReason, LeaderRequest, Question, Reserved, ShardEvent, ShardRequest, Start,
    StreamPosition, Verdict,
};

const SHARDS: u16 = 4;
const EPOCH: Epoch = Epoch(7);

fn user(name: &str) -> UserId {
    UserId::parse(name).unwrap()
}

fn device(name: &str) -> DeviceId {
    DeviceId::parse(name).unwrap()
}

fn alice() -> Identity {
    Identity::new(user("alice"), device("phone"), Grant::default())
}

fn at(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

fn id() -> SessionId {
    SessionId { node: NodeId(1), boot: BootId(1), count: 1 }
}

fn content(body: &str) -> Arc<Content> {
    let kind = Kind::parse("text").unwrap();
    Arc::new(Content { kind, body: body.into(), reply_to: None, extra: Extra::None })
}

fn message(to: &str, cid: &str, body: &str) -> Send {
    Send {
        from: user("alice"),
        device: device("phone"),
        to: Conversation::User(user(to)),
        cid: Cid::parse(cid).unwrap(),
        content: content(body),
    }
}

fn entry(n: u64) -> Entry {
    let what = EntryKind::Message {
        mid: MessageId(u128::from(n)),
        from: user("bob"),
        device: device("d"),
        seq: Seq(n),
        content: content("hi"),
    };
    Entry { n: Number(n), at: Timestamp(n), what }
}

fn position(from: u64, head: u64) -> Position {
    Position { epoch: EPOCH, from: Number(from), head: Number(head), resumed: Resumed::NotAsked }
}

fn accepted(seq: u64) -> Accepted {
    Accepted { mid: MessageId(u128::from(seq)), seq: Seq(seq), at: Timestamp(1), dup: false }
}

fn fresh() -> Session {
    Session::new(id(), SHARDS, Arc::new(Limits::default()))
}

fn attached() -> Session {
    let mut session = fresh();
    let mut out = Vec::new();
    session.authenticate(alice(), Start::Device, Timestamp(9), at(0), &mut out);
    let position = Ok(position(10, 20));
    session.tell(ShardEvent::Attached { generation: 1, position }, at(1), &mut out);
    assert!(matches!(out.last(), Some(Output::Attached(_))));
    session
}

/// Returns an attached session that has received the whole log, and whose user has used no `cid`
/// yet.
fn ready() -> Session {
    let mut session = fresh();
    let mut out = Vec::new();
    session.authenticate(alice(), Start::Device, Timestamp(9), at(0), &mut out);
    session.tell(
        ShardEvent::Attached { generation: 1, position: Ok(position(10, 10)) },
        at(0),
        &mut out,
    );
    out.clear();
    session.send(RequestRef(0), message("bob", "c0", "hi"), at(0), &mut out);
    let (request, uses, true) = asked(&out).remove(0) else {
        panic!("the first question must request all ids in use")
    };
    session.tell(cids_answered(request, &vec![true; uses.len()], Some(&[])), at(0), &mut out);
    session.check();
    session
}

/// Returns the questions about `cid`s: number, ids, and whether all ids in use were requested.
fn asked(out: &[Output]) -> Vec<(u32, Vec<CidUse>, bool)> {
    let question = |output: &Output| match output {
        Output::LeaderRequest(LeaderRequest {
            ask: ShardRequest::Question { request, question: Question::Reserve { claims, all } },
            ..
        }) => Some((*request, claims.iter().map(|claim| claim.cid).collect(), *all)),
        _ => None,
    };
    out.iter().filter_map(question).collect()
}

fn cids_answered(request: u32, taken: &[bool], all: Option<&[u32]>) -> ShardEvent {
    let verdict = |is_taken: &bool| if *is_taken { Verdict::CidTaken } else { Verdict::Granted };
    let (verdicts, all) = (taken.iter().map(verdict).collect(), all.map(<[u32]>::to_vec));
    let answer = Answer::Reserved(Box::new(Reserved { verdicts, all, credit: Cost::CREDIT_MAX }));
    ShardEvent::Answer { request, answer: Ok(answer) }
}

fn refused(out: &[Output]) -> Vec<(u32, Refusal)> {
    let refusal = |output: &Output| match output {
        Output::Sent { request, result } => result.err().map(|why| (request.0, why)),
        _ => None,
    };
    out.iter().filter_map(refusal).collect()
}

fn did(act: impl FnOnce(&mut Vec<Output>)) -> Vec<Output> {
    let mut out = Vec::new();
    act(&mut out);
    out
}

fn positions(out: &[Output]) -> Vec<(u32, u32, &str)> {
    out.iter()
        .filter_map(|output| match output {
            Output::LeaderRequest(LeaderRequest {
                ask: ShardRequest::Send { position, send },
                ..
            }) => Some((position.generation, position.count, send.cid.as_str())),
            _ => None,
        })
        .collect()
}

fn starts(out: &[Output]) -> Vec<(u32, Start)> {
    out.iter()
        .filter_map(|output| match output {
            Output::LeaderRequest(LeaderRequest {
                ask: ShardRequest::Attach { generation, start, .. },
                ..
            }) => Some((*generation, *start)),
            _ => None,
        })
        .collect()
}

fn numbers(out: &[Output]) -> Vec<u64> {
    out.iter()
        .flat_map(|output| match output {
            Output::Entries { entries, .. } => entries.iter().map(|entry| entry.n.0).collect(),
            _ => Vec::new(),
        })
        .collect()
}

fn sent(to: &str, generation: u32, count: u32, seq: u64) -> ShardEvent {
    ShardEvent::Sent {
        to: user(to),
        position: StreamPosition { generation, count },
        result: Ok(accepted(seq)),
    }
}

#[test]
fn a_shard_that_stays_without_a_leader_ends_the_session() {
    let mut session = attached();
    let (mut out, own_shard) = (Vec::new(), shard_of(&user("alice"), SHARDS));
    let limits = Limits::default();
    let since = limits.answer + at(1);
    session.tell(ShardEvent::NotLeader { shard: own_shard }, since, &mut out);
    for ms in (0..=limits.leader_wait.as_millis()).step_by(100) {
        assert!(!out.contains(&Output::Unavailable), "after {ms} ms");
        let now = since + at(u64::try_from(ms).unwrap());
        session.tick(now, &mut out);
        session.tell(ShardEvent::NotLeader { shard: own_shard }, now, &mut out);
    }
    assert!(out.contains(&Output::Unavailable));
}

#[test]
fn a_very_late_reply_of_the_old_leader_causes_no_pause() {
    let (mut session, mut out) = (attached(), Vec::new());
    let shard = shard_of(&user("alice"), SHARDS);
    session.tell(ShardEvent::NotLeader { shard }, at(10_000), &mut out);
    let attached = ShardEvent::Attached { generation: 2, position: Ok(position(10, 20)) };
    session.tell(attached, at(10_001), &mut out);
    out.clear();
    let entries = ShardEvent::Entries { generation: 2, entries: vec![entry(11)], head: Number(20) };
    session.tell(entries, at(10_002), &mut out);
    assert!(matches!(&out[..], [Output::Entries { .. }]), "{out:?}");
}

#[test]
fn a_late_reply_of_the_old_leader_does_not_detach_the_session() {
    let mut session = attached();
    let (mut out, own_shard) = (Vec::new(), shard_of(&user("alice"), SHARDS));
    session.leader_changed(own_shard, at(100), &mut out);
    let late = ShardEvent::NotLeader { shard: own_shard };
    session.tell(
        ShardEvent::Attached { generation: 2, position: Ok(position(10, 20)) },
        at(101),
        &mut out,
    );
    session.tell(late.clone(), at(102), &mut out);
    out.clear();
    let entries = ShardEvent::Entries { generation: 2, entries: vec![entry(11)], head: Number(20) };
    session.tell(entries, at(103), &mut out);
    assert!(matches!(&out[..], [Output::Entries { .. }]), "{out:?}");
    // A detached session tries again soon.
    session.leader_changed(own_shard, at(200), &mut out);
    session.tell(late, at(201), &mut out);
    out.clear();
    session.tick(at(400), &mut out);
    let again = |output: &Output| {
        matches!(
            output,
            Output::LeaderRequest(LeaderRequest {
                ask: ShardRequest::Attach { generation: 4, .. },
                ..
            })
        )
    };
    assert!(out.iter().any(again), "{out:?}");
}

#[test]
fn an_idle_session_is_small() {
    assert!(size_of::<Session>() <= 320, "{}", size_of::<Session>());
    assert!(!attached().needs_tick());
}

#[test]
fn entries_reach_the_client_once_and_without_gaps() {
    let mut session = attached();
    let mut push = |ns: &[u64], generation| {
        let entries = ns.iter().copied().map(entry).collect();
        let head = Number(20);
        did(|out| session.tell(ShardEvent::Entries { generation, entries, head }, at(900), out))
    };
    assert_eq!(numbers(&push(&[11, 12], 1)), [11, 12]);
    assert_eq!(numbers(&push(&[12, 13], 1)), [13]);
    assert_eq!(push(&[14], 9), []);
    let gap = push(&[14, 16], 1);
    assert_eq!(numbers(&gap), [14]);
    let resume = Resume { n: Number(14), epoch: EPOCH };
    assert_eq!(starts(&gap), [(2, Start::Continue(resume))]);
    assert_eq!(push(&[15], 1), []);
}

#[test]
fn caught_up_is_told_once() {
    let mut session = attached();
    let caught_up = |generation| ShardEvent::CaughtUp { generation, head: Number(20) };
    assert_eq!(
        did(|out| session.tell(caught_up(1), at(2), out)),
        [Output::CaughtUp { head: Number(20) }]
    );
    let own_shard = shard_of(&user("alice"), SHARDS);
    did(|out| session.leader_changed(own_shard, at(3), out));
    did(|out| {
        session.tell(
            ShardEvent::Attached { generation: 2, position: Ok(position(10, 20)) },
            at(4),
            out,
        )
    });
    assert_eq!(did(|out| session.tell(caught_up(2), at(5), out)), []);
}

#[test]
fn only_what_was_sent_can_be_acknowledged() {
    let mut session = attached();
    let beyond = did(|out| {
        assert_eq!(session.ack(Number(11), out), Err(AckedTooFar { newest: Number(10) }));
    });
    assert_eq!(beyond, []);
    let tell = ShardEvent::Entries { generation: 1, entries: vec![entry(11)], head: Number(20) };
    did(|out| session.tell(tell, at(2), out));
    let once = did(|out| session.ack(Number(11), out).unwrap());
    assert!(matches!(
        &once[..],
        [Output::LeaderRequest(LeaderRequest {
            ask: ShardRequest::Acknowledge { generation: 1, n: Number(11) },
            ..
        })]
    ));
    assert_eq!(did(|out| session.ack(Number(11), out).unwrap()), []);
}

#[test]
fn a_client_hears_of_changes_after_the_reply_to_its_login() {
    let change = || ShardEvent::Changed(AccountPart::Devices);
    let mut session = fresh();
    session.authenticate(alice(), Start::Device, Timestamp(9), at(0), &mut Vec::new());
    assert_eq!(did(|out| session.tell(change(), at(1), out)), []);
    let mut session = attached();
    let told = did(|out| session.tell(change(), at(2), out));
    assert_eq!(told, [Output::Changed(AccountPart::Devices)]);
}

#[test]
fn a_session_ends_when_its_token_is_revoked() {
    let mut access = Access::new();
    let mut session = attached();
    let tell = |access: &Access| ShardEvent::Revoked(Box::new(access.clone()));
    assert_eq!(did(|out| session.tell(tell(&access), at(2), out)), []);
    access.revoke(Revocation::All { except: None }, Timestamp(3));
    let told = did(|out| session.tell(tell(&access), at(3), out));
    assert_eq!(told, [Output::Close(DetachReason::Revoked)]);
    assert_eq!(did(|out| session.tell(tell(&access), at(3), out)), []);
    let mut session = attached();
    access.remove(device("phone"), None, Timestamp(4));
    let told = did(|out| session.tell(tell(&access), at(4), out));
    assert_eq!(told, [Output::Close(DetachReason::DeviceRemoved)]);
}

#[test]
fn a_session_without_a_leader_gives_up() {
    let mut session = fresh();
    let mut out = Vec::new();
    session.authenticate(alice(), Start::Device, Timestamp(9), at(0), &mut out);
    session.tick(at(9_900), &mut out);
    assert!(!out.contains(&Output::Unavailable));
    session.tick(at(10_000), &mut out);
    assert_eq!(out.last(), Some(&Output::Unavailable));
    let mut session = attached();
    let own_shard = shard_of(&user("alice"), SHARDS);
    session.leader_failed(own_shard, at(100), &mut out);
    assert_eq!(starts(&did(|out| session.tick(at(250), out))), []);
    assert_eq!(starts(&did(|out| session.tick(at(300), out))).len(), 1);
    session.leader_failed(own_shard, at(300), &mut out);
    assert_eq!(did(|out| session.tick(at(3_100), out)), [Output::Unavailable]);
    assert!(!session.needs_tick());
}

/// Returns the times up to `end` at which a check of the timers has such outputs.
fn times_of(session: &mut Session, end: u64, such: fn(&[Output]) -> bool) -> Vec<u64> {
    (0..=end).step_by(100).filter(|ms| such(&did(|out| session.tick(at(*ms), out)))).collect()
}

#[test]
fn a_session_waits_for_a_slow_leader() {
    let mut session = attached();
    did(|out| session.leader_changed(shard_of(&user("alice"), SHARDS), at(0), out));
    assert_eq!(times_of(&mut session, 8_900, |out| !out.is_empty()), [1_500, 4_500]);
    did(|out| session.leader_failed(shard_of(&user("alice"), SHARDS), at(8_900), out));
    assert_eq!(times_of(&mut session, 20_000, |out| out == [Output::Unavailable]), [17_900]);
}

#[test]
fn resends_back_off_and_a_late_answer_counts() {
    let resends: fn(&[Output]) -> bool = |out| !positions(out).is_empty();
    let mut session = ready();
    for n in 1..=2 {
        did(|out| session.send(RequestRef(n), message("bob", &format!("c{n}"), "hi"), at(0), out));
    }
    assert_eq!(times_of(&mut session, 8_000, resends), [1_500, 3_000, 6_000]);
    let out = did(|out| session.tell(sent("bob", 1, 1, 1), at(8_000), out));
    assert_eq!(out, [Output::Sent { request: RequestRef(1), result: Ok(accepted(1)) }]);
    assert_eq!(times_of(&mut session, 16_900, resends), [14_000], "the leader is known to be slow");
    assert_eq!(refused(&did(|out| session.tick(at(17_000), out))), [(2, Refusal::Unavailable)]);
}

#[test]
fn a_late_answer_about_cids_counts() {
    let mut session = attached();
    let out = did(|out| session.send(RequestRef(1), message("bob", "c1", "hi"), at(0), out));
    assert_eq!(times_of(&mut session, 4_000, |out| !asked(out).is_empty()), [1_500, 3_000]);
    let reply = cids_answered(asked(&out)[0].0, &[false], Some(&[]));
    assert_eq!(positions(&did(|out| session.tell(reply, at(4_000), out))), [(1, 1, "c1")]);
}

#[test]
fn a_replaced_socket_closes_and_a_lost_attachment_is_renewed() {
    let mut session = attached();
    let closed = |generation, why| ShardEvent::Closed { generation, why };
    let lost = did(|out| session.tell(closed(1, DetachReason::Lost), at(500), out));
    assert_eq!(starts(&lost).len(), 1);
    assert_eq!(did(|out| session.tell(closed(1, DetachReason::Replaced), at(501), out)), []);
    assert_eq!(
        did(|out| session.tell(closed(2, DetachReason::Replaced), at(502), out)),
        [Output::Close(DetachReason::Replaced)]
    );
}

#[test]
fn a_session_does_not_continue_with_another_log() {
    let mut session = attached();
    did(|out| session.leader_changed(shard_of(&user("alice"), SHARDS), at(3), out));
    let other = Position { epoch: Epoch(8), ..position(0, 0) };
    let tell = ShardEvent::Attached { generation: 2, position: Ok(other) };
    assert_eq!(did(|out| session.tell(tell, at(4), out)), [Output::Unavailable]);
}

#[test]
fn a_broken_stream_repeats_its_messages_in_order() {
    let mut session = ready();
    let mut out = Vec::new();
    for n in 1..=3 {
        session.send(RequestRef(n), message("bob", &format!("c{n}"), "hi"), at(10), &mut out);
    }
    assert_eq!(positions(&out), [(1, 1, "c1"), (1, 2, "c2"), (1, 3, "c3")]);
    out.clear();
    session.tell(sent("bob", 1, 1, 1), at(11), &mut out);
    session.tell(ShardEvent::Broken { to: user("bob"), generation: 1 }, at(12), &mut out);
    assert_eq!(positions(&out), [(2, 1, "c2"), (2, 2, "c3")]);
    // An acceptance from the first generation is valid, a refusal is not. After a second break, the
    // session waits.
    out.clear();
    let (position, result) =
        (StreamPosition { generation: 1, count: 3 }, Err(Refusal::MailboxFull));
    session.tell(ShardEvent::Sent { to: user("bob"), position, result }, at(13), &mut out);
    session.tell(sent("bob", 1, 2, 2), at(13), &mut out);
    session.tell(ShardEvent::Broken { to: user("bob"), generation: 1 }, at(13), &mut out);
    let done = Output::Sent { request: RequestRef(2), result: Ok(accepted(2)) };
    assert_eq!(out, [done]);
    out.clear();
    session.tell(ShardEvent::Broken { to: user("bob"), generation: 2 }, at(14), &mut out);
    session.tell(ShardEvent::Broken { to: user("bob"), generation: 2 }, at(14), &mut out);
    session.send(RequestRef(4), message("bob", "c4", "hi"), at(15), &mut out);
    assert_eq!(positions(&out), []);
    out.clear();
    session.leader_changed(shard_of(&user("bob"), SHARDS), at(20), &mut out);
    session.check();
    let repeated = positions(&out);
    assert_eq!(repeated.iter().map(|position| position.2).collect::<Vec<_>>(), ["c3", "c4"]);
}

#[test]
fn messages_without_a_leader_are_refused_together_and_oldest_first() {
    let mut session = ready();
    let mut out = Vec::new();
    session.send(RequestRef(1), message("bob", "c1", "hi"), at(100), &mut out);
    session.leader_failed(shard_of(&user("bob"), SHARDS), at(100), &mut out);
    session.send(RequestRef(2), message("bob", "c2", "hi"), at(2_000), &mut out);
    assert!(session.needs_tick());
    out.clear();
    session.tick(at(3_100), &mut out);
    assert_eq!(refused(&out), [(1, Refusal::Unavailable), (2, Refusal::Unavailable)]);
    assert!(session.streams_are_empty());
    // The next message starts a newer generation.
    out.clear();
    session.send(RequestRef(3), message("bob", "c3", "hi"), at(3_200), &mut out);
    assert!(positions(&out)[0].0 > 1);
}

#[test]
fn messages_behind_a_refused_one_are_refused_too() {
    let mut session = ready();
    let mut out = Vec::new();
    for n in 1..=4 {
        session.send(RequestRef(n), message("bob", &format!("c{n}"), "hi"), at(10), &mut out);
    }
    out.clear();
    let tell = |count, result| ShardEvent::Sent {
        to: user("bob"),
        position: StreamPosition { generation: 1, count },
        result,
    };
    session.tell(tell(2, Err(Refusal::MailboxFull)), at(11), &mut out);
    let full = |request| {
        let result = Err(Refusal::MailboxFull);
        Output::Sent { request: RequestRef(request), result }
    };
    assert_eq!(out, [full(2), full(3), full(4)]);
    session.check();
    // The message before the refused one keeps its turn. A permanent refusal does not affect other
    // messages.
    out.clear();
    session.tell(sent("bob", 1, 4, 9), at(12), &mut out);
    assert_eq!(out, []);
    session.send(RequestRef(5), message("bob", "c5", "hi"), at(13), &mut out);
    out.clear();
    session.tell(tell(1, Err(Refusal::NotFound)), at(14), &mut out);
    assert_eq!(out, [Output::Sent { request: RequestRef(1), result: Err(Refusal::NotFound) }]);
    out.clear();
    session.tell(tell(5, Ok(accepted(1))), at(15), &mut out);
    assert_eq!(out, [Output::Sent { request: RequestRef(5), result: Ok(accepted(1)) }]);
    assert!(session.streams_are_empty());
}

#[test]
fn an_unanswered_message_is_repeated() {
    let mut session = ready();
    did(|out| session.send(RequestRef(1), message("bob", "c1", "hi"), at(0), out));
    assert_eq!(positions(&did(|out| session.tick(at(1_400), out))), []);
    assert_eq!(positions(&did(|out| session.tick(at(1_500), out))), [(2, 1, "c1")]);
}

#[test]
fn a_cid_used_for_something_else_is_a_conflict() {
    let mut session = ready();
    did(|out| session.send(RequestRef(1), message("bob", "c1", "hi"), at(0), out));
    let conflict = |request| {
        let result = Err(Refusal::Conflict);
        vec![Output::Sent { request: RequestRef(request), result }]
    };
    for (request, other) in [(2, message("bob", "c1", "ho")), (3, message("carol", "c1", "hi"))] {
        let out = did(|out| session.send(RequestRef(request), other, at(1), out));
        assert_eq!(out, conflict(request));
    }
    let out = did(|out| session.send(RequestRef(4), message("bob", "c1", "hi"), at(2), out));
    assert_eq!(out, [], "a retry joins the attempt in flight");
    let out = did(|out| session.tell(sent("bob", 1, 1, 1), at(3), out));
    let result = Ok(Accepted { dup: true, ..accepted(1) });
    assert_eq!(out[1..], [Output::Sent { request: RequestRef(4), result }]);
}

/// Returns the log entry for a message that the user sent from another device.
fn copy(n: u64, send: Send) -> Entry {
    let what = EntryKind::Sent {
        mid: MessageId(1),
        conv: send.to,
        seq: Seq(1),
        at: Timestamp(1),
        cid: send.cid,
        device: device("laptop"),
        content: send.content,
    };
    Entry { n: Number(n), at: Timestamp(1), what }
}

#[test]
fn the_first_messages_wait_for_the_list_of_used_cids() {
    let mut session = attached();
    let mut out = Vec::new();
    let message = |n: u32, to| message(to, &format!("c{n}"), "hi");
    session.send(RequestRef(1), message(1, "bob"), at(10), &mut out);
    let [(first, uses, true)] = &asked(&out)[..] else { panic!("{out:?}") };
    assert_eq!(*uses, [message(1, "bob").cid_use()]);
    let first = *first;
    // Only one question is open at a time, and later messages wait behind the first.
    for (n, to) in [(2, "carol"), (3, "bob"), (4, "bob")] {
        session.send(RequestRef(n), message(n, to), at(11), &mut out);
    }
    assert_eq!((asked(&out).len(), positions(&out).len()), (1, 0));
    session.check();
    // The client was not sent the whole log, so other devices may have used further ids.
    out.clear();
    session.tell(cids_answered(first, &[false], Some(&[])), at(12), &mut out);
    assert_eq!(positions(&out), [(1, 1, "c1")]);
    let [(second, uses, false)] = &asked(&out)[..] else { panic!("{out:?}") };
    assert_eq!((uses.len(), session.needs_tick()), (3, true));
    let second = *second;
    // Answers to an earlier question are ignored.
    out.clear();
    session.tell(cids_answered(first, &[true, true, true], None), at(13), &mut out);
    assert_eq!(out, []);
    session.tell(cids_answered(second, &[false, true, false], None), at(13), &mut out);
    assert_eq!(positions(&out), [(2, 1, "c2"), (1, 2, "c4")]);
    assert_eq!(refused(&out), [(3, Refusal::Conflict)]);
    session.check();
}

#[test]
fn the_session_asks_only_about_doubtful_cids() {
    let mut session = ready();
    let own = did(|out| session.send(RequestRef(1), message("bob", "c1", "hi"), at(1), out));
    assert_eq!((positions(&own).len(), asked(&own).len()), (1, 0));
    let entries = vec![copy(11, message("bob", "c9", "hi"))];
    did(|out| {
        session.tell(ShardEvent::Entries { generation: 1, entries, head: Number(11) }, at(3), out)
    });
    let out = did(|out| session.send(RequestRef(2), message("bob", "c9", "no"), at(4), out));
    let [(request, _, false)] = asked(&out)[..] else { panic!("{out:?}") };
    assert_eq!(positions(&out), []);
    let out = did(|out| session.tell(cids_answered(request, &[true], None), at(5), out));
    assert_eq!(refused(&out), [(2, Refusal::Conflict)]);
    // The next `cid` is certainly unused, so the session does not ask about it.
    let out = did(|out| session.send(RequestRef(3), message("bob", "c3", "hi"), at(6), out));
    assert_eq!((positions(&out).len(), asked(&out).len()), (1, 0));
    // The log has entries that were not sent, and they may contain further ids.
    let more = ShardEvent::Entries { generation: 1, entries: vec![entry(12)], head: Number(13) };
    did(|out| session.tell(more, at(7), out));
    let out = did(|out| session.send(RequestRef(4), message("bob", "c4", "hi"), at(8), out));
    assert_eq!((positions(&out).len(), asked(&out).len()), (0, 1));
}

#[test]
fn a_user_with_two_sessions_asks_about_each_cid() {
    let mut session = ready();
    let others = |generation, others| ShardEvent::OtherSessions { generation, others };
    let asks = |session: &mut Session, cid, ms| {
        let out = did(|out| session.send(RequestRef(1), message("bob", cid, "hi"), at(ms), out));
        let asked = asked(&out);
        for (request, ..) in &asked {
            session.tell(cids_answered(*request, &[false], None), at(ms), &mut Vec::new());
        }
        !asked.is_empty()
    };
    assert!(!asks(&mut session, "c1", 1));
    session.tell(others(1, true), at(2), &mut Vec::new());
    assert!(asks(&mut session, "c2", 2));
    session.tell(others(1, false), at(3), &mut Vec::new());
    assert!(!asks(&mut session, "c3", 3));
    session.tell(others(0, true), at(4), &mut Vec::new());
    assert!(!asks(&mut session, "c4", 4), "the event belongs to an earlier attachment");
    session.tell(
        ShardEvent::Used { cid: message("bob", "c5", "").cid_use().short() },
        at(5),
        &mut vec![],
    );
    assert!(asks(&mut session, "c5", 5), "the user used it over HTTP");
}

#[test]
fn a_session_behind_the_log_asks_about_each_cid() {
    let mut session = ready();
    let more = ShardEvent::Entries { generation: 1, entries: Vec::new(), head: Number(11) };
    did(|out| session.tell(more, at(1), out));
    let out = did(|out| session.send(RequestRef(1), message("bob", "c1", "hi"), at(2), out));
    assert_eq!((positions(&out).len(), asked(&out).len()), (0, 1));
}

/// The `cid` of an unanswered message stays in use, however many later messages were answered.
#[test]
fn the_cid_of_an_unanswered_message_stays_in_use() {
    let limits = Limits { cids_max: 2, ..Limits::default() };
    let mut session = Session::new(id(), SHARDS, Arc::new(limits));
    let mut out = Vec::new();
    session.authenticate(alice(), Start::Device, Timestamp(9), at(0), &mut out);
    session.tell(
        ShardEvent::Attached { generation: 1, position: Ok(position(10, 10)) },
        at(0),
        &mut out,
    );
    out.clear();
    session.send(RequestRef(1), message("bob", "c1", "hi"), at(0), &mut out);
    session.tell(cids_answered(asked(&out)[0].0, &[false], Some(&[])), at(1), &mut out);
    for n in 2..6 {
        session.send(RequestRef(n), message("carol", &format!("c{n}"), "hi"), at(2), &mut out);
        session.tell(sent("carol", 2, n - 1, 1), at(3), &mut out);
    }
    out.clear();
    session.send(RequestRef(9), message("dave", "c1", "hi"), at(4), &mut out);
    assert_eq!(refused(&out), [(9, Refusal::Conflict)]);
}

#[test]
fn with_too_many_cids_each_one_is_checked() {
    let mut session = attached();
    let out = did(|out| session.send(RequestRef(1), message("bob", "c1", "hi"), at(1), out));
    let request = asked(&out)[0].0;
    did(|out| session.tell(cids_answered(request, &[false], None), at(2), out));
    let out = did(|out| session.send(RequestRef(2), message("bob", "c2", "hi"), at(3), out));
    let [(_, _, false)] = asked(&out)[..] else { panic!("{out:?}") };
}

#[test]
fn a_question_of_cids_survives_a_failover_or_its_messages_are_refused() {
    let mut session = attached();
    let own_shard = shard_of(&user("alice"), SHARDS);
    let out = did(|out| session.send(RequestRef(1), message("bob", "c1", "hi"), at(0), out));
    let lost = asked(&out)[0].0;
    assert_eq!(asked(&did(|out| session.tick(at(1_499), out))).len(), 0);
    assert_eq!(asked(&did(|out| session.tick(at(1_500), out))).len(), 1);
    did(|out| session.leader_changed(own_shard, at(1_600), out));
    did(|out| session.send(RequestRef(2), message("bob", "c2", "hi"), at(1_600), out));
    let tell = ShardEvent::Attached { generation: 2, position: Ok(position(10, 20)) };
    let out = did(|out| session.tell(tell, at(1_700), out));
    assert_eq!(asked(&out)[0].1.len(), 2);
    assert_eq!(did(|out| session.tell(cids_answered(lost, &[false], None), at(1_800), out)), []);
    let out = did(|out| session.tick(at(9_000), out));
    assert_eq!(refused(&out), [(1, Refusal::Unavailable), (2, Refusal::Unavailable)]);
    assert!(session.streams_are_empty() && !session.needs_tick());
}

#[test]
fn a_message_that_waits_for_its_cid_is_refused_with_the_one_before_it() {
    let mut session = ready();
    let mut out = Vec::new();
    session.send(RequestRef(1), message("bob", "c1", "hi"), at(1), &mut out);
    let entries = vec![copy(11, message("dave", "c2", "hi"))];
    session.tell(ShardEvent::Entries { generation: 1, entries, head: Number(11) }, at(2), &mut out);
    session.send(RequestRef(2), message("bob", "c2", "hi"), at(3), &mut out);
    session.send(RequestRef(3), message("carol", "c3", "hi"), at(3), &mut out);
    let question = asked(&out)[0].0;
    out.clear();
    let (position, result) =
        (StreamPosition { generation: 1, count: 1 }, Err(Refusal::MailboxFull));
    session.tell(ShardEvent::Sent { to: user("bob"), position, result }, at(4), &mut out);
    assert_eq!(refused(&out), [(1, Refusal::MailboxFull), (2, Refusal::MailboxFull)]);
    session.check();
    // The message that only waited behind the refused one is sent, and the late answer is ignored.
    assert_eq!(positions(&out), [(2, 1, "c3")]);
    assert_eq!(did(|out| session.tell(cids_answered(question, &[false], None), at(5), out)), []);
}

#[test]
fn too_much_in_flight_is_refused() {
    let mut session = attached();
    let mut out = Vec::new();
    for n in 0..300 {
        session.send(RequestRef(n), message("bob", &format!("c{n}"), "hi"), at(0), &mut out);
    }
    let refused =
        |output: &&Output| matches!(output, Output::Sent { result: Err(Refusal::Overloaded), .. });
    assert_eq!(out.iter().filter(refused).count(), 44);
    let mut session = attached();
    let body = "x".repeat(2 * 1024 * 1024);
    out.clear();
    for n in 0..3 {
        session.send(RequestRef(n), message("bob", &format!("c{n}"), &body), at(0), &mut out);
    }
    assert_eq!(out.iter().filter(refused).count(), 2);
    session.check();
}

#[test]
fn questions_and_pulls_survive_a_failover_or_are_refused() {
    let mut session = attached();
    let mut out = Vec::new();
    session.question(RequestRef(1), Question::Devices, at(0), &mut out);
    session.pull(RequestRef(2), Number(5), 3, at(0), &mut out);
    assert_eq!(out.len(), 2);
    out.clear();
    session.leader_changed(shard_of(&user("alice"), SHARDS), at(10), &mut out);
    let tell = ShardEvent::Attached { generation: 2, position: Ok(position(10, 20)) };
    session.tell(tell, at(20), &mut out);
    let repeated = |out: &[Output]| {
        out.iter()
            .filter(|output| match output {
                Output::LeaderRequest(request) => {
                    matches!(request.ask, ShardRequest::Question { .. } | ShardRequest::Pull { .. })
                }
                _ => false,
            })
            .count()
    };
    assert_eq!(repeated(&out), 2);
    out.clear();
    let entries = vec![entry(6), entry(7), entry(8)];
    session.tell(ShardEvent::Pulled { generation: 2, entries: entries.clone() }, at(30), &mut out);
    assert_eq!(out, [Output::Pulled { request: RequestRef(2), result: Ok(entries) }]);
    out.clear();
    session.tick(at(3_000), &mut out);
    let refused = Err(Refusal::Unavailable);
    assert_eq!(out, [Output::Answered { request: RequestRef(1), answer: refused }]);
    assert!(!session.needs_tick());
}

#[test]
fn client_activity_is_reported_to_the_leader_at_intervals() {
    let mut session = attached();
    assert_eq!(did(|out| session.alive(at(5_000), out)), []);
    assert!(!did(|out| session.alive(at(31_000), out)).is_empty());
    assert_eq!(did(|out| session.alive(at(36_000), out)), []);
}

#[test]
fn a_session_names_the_accepted_messages_whose_copies_have_not_come_back() {
    let mut session = ready();
    let copied = |session: &mut Session, n: u64, cid: &str| {
        let entries = vec![copy(n, message("bob", cid, "hi"))];
        session.tell(
            ShardEvent::Entries { generation: 1, entries, head: Number(n) },
            at(2),
            &mut Vec::new(),
        );
    };
    let named = |session: &mut Session| match &did(|out| {
        session.tell(ShardEvent::Settle { ticket: 7 }, at(3), out);
    })[..]
    {
        [
            Output::LeaderRequest(LeaderRequest {
                ask: ShardRequest::Settled { ticket: 7, copies },
                ..
            }),
        ] => copies.clone(),
        other => panic!("{other:?}"),
    };
    let cid = |cid: &str| message("bob", cid, "hi").cid_use();
    assert_eq!(named(&mut session), []);
    let mut out = Vec::new();
    for (request, cid) in [(1, "c1"), (2, "c2"), (3, "c3")] {
        session.send(RequestRef(request), message("bob", cid, "hi"), at(1), &mut out);
    }
    copied(&mut session, 11, "c2");
    assert_eq!(named(&mut session), [], "no message is accepted");
    for (generation, count, _) in positions(&out) {
        session.tell(sent("bob", generation, count, 1), at(2), &mut Vec::new());
    }
    assert_eq!(named(&mut session), [cid("c1"), cid("c3")]);
    copied(&mut session, 12, "c1");
    assert_eq!(named(&mut session), [cid("c3")]);
}

#[test]
fn a_refused_device_can_ask_questions_and_authenticate_again() {
    let mut session = fresh();
    let mut out = Vec::new();
    session.authenticate(alice(), Start::Device, Timestamp(9), at(0), &mut out);
    let refused = |generation| {
        let position = Err(Refusal::TooManyDevices);
        ShardEvent::Attached { generation, position }
    };
    let refusal = did(|out| session.tell(refused(1), at(1), out));
    assert_eq!(refusal, [Output::Refused(Refusal::TooManyDevices)]);
    let asked = did(|out| session.question(RequestRef(4), Question::Devices, at(2), out));
    assert!(matches!(&asked[..], [Output::LeaderRequest(_)]), "{asked:?}");
    let answer = ShardEvent::Answer { request: 4, answer: Ok(Answer::Done) };
    assert_eq!(did(|out| session.tell(answer, at(3), out)).len(), 1);
    session.authenticate(alice(), Start::Device, Timestamp(9), at(4), &mut out);
    assert_eq!(did(|out| session.tell(refused(1), at(5), out)), [], "a late refusal");
    let attached = ShardEvent::Attached { generation: 2, position: Ok(position(10, 20)) };
    let attached = did(|out| session.tell(attached, at(6), out));
    assert_eq!(attached[0], Output::Attached(position(10, 20)));
    session.check();
}

#[test]
fn a_session_with_the_lease_sends_without_a_question_and_returns_its_ids() {
    let mut session = ready();
    let mut number = 0;
    let mut is_asked = |session: &mut Session, cid: &str, now| {
        number += 1;
        let out = did(|out| session.send(RequestRef(number), message("bob", cid, "hi"), now, out));
        let questions = asked(&out);
        for (request, ..) in &questions {
            did(|out| session.tell(cids_answered(*request, &[true], None), now, out));
        }
        !questions.is_empty()
    };
    let lease = |generation| {
        let pending = vec![CidUse::short_of(&Cid::parse("theirs").unwrap())];
        ShardEvent::Lease { generation, pending }
    };
    did(|out| session.tell(ShardEvent::OtherSessions { generation: 1, others: true }, at(1), out));
    did(|out| session.tell(lease(0), at(1), out));
    assert!(is_asked(&mut session, "c1", at(1)), "the lease is that of another attachment");
    did(|out| session.tell(lease(1), at(1), out));
    assert!(!is_asked(&mut session, "c2", at(2)));
    assert!(is_asked(&mut session, "theirs", at(2)));
    let returned = did(|out| session.tell(ShardEvent::LeaseRecalled, at(3), out));
    let [Output::LeaderRequest(LeaderRequest { ask, .. })] = &returned[..] else { panic!() };
    let in_flight = vec![message("bob", "c2", "hi").cid_use()];
    assert_eq!(*ask, ShardRequest::ReturnLease { in_flight });
    assert!(is_asked(&mut session, "c3", at(3)));
    did(|out| session.tell(lease(1), at(4), out));
    assert!(is_asked(&mut session, "c4", at(4) + crate::packet::CID_LEASE));
    let closed = did(|out| session.close(out));
    let Output::LeaderRequest(LeaderRequest { ask, .. }) = &closed[0] else { panic!() };
    assert!(matches!(ask, ShardRequest::ReturnLease { .. }), "a closing session returns its lease");
}
