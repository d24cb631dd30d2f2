//! Leaderless tests: a session without a leader costs little, and deferred work begins in its turn.

use super::*;
use crate::ids::ShardId;
use crate::packet::{Presence, PresenceRequest};
use crate::session::Work;

fn own_shard() -> ShardId {
    shard_of(&user("alice"), SHARDS)
}

/// Returns a session on a node of the majority, whose leader became unreachable at time 0.
fn leaderless() -> Session {
    let mut session = ready();
    session.set_cut_off(false, at(0));
    did(|out| session.leader_failed(own_shard(), at(0), out));
    session
}

/// Runs the timers up to `end` while no request reaches a leader. Returns the times of the ticks,
/// and the outputs for the client.
fn wait(session: &mut Session, end: u64) -> (Vec<Duration>, Vec<Output>) {
    let (mut ticks, mut told) = (Vec::new(), Vec::new());
    while let Some(now) = session.next_tick().filter(|now| *now <= at(end)) {
        ticks.push(now);
        for output in did(|out| session.tick(now, out)) {
            match output {
                Output::LeaderRequest(it) => session.leader_failed(it.shard, now, &mut told),
                output => told.push(output),
            }
        }
    }
    (ticks, told)
}

fn watched(out: &[Output]) -> usize {
    let is_watch =
        |ask: &_| matches!(ask, ShardRequest::PresenceRequest(PresenceRequest::Watch { .. }));
    out.iter().filter(|it| matches!(it, Output::LeaderRequest(it) if is_watch(&it.ask))).count()
}

#[test]
fn a_session_on_a_node_of_the_majority_waits_for_the_news_of_a_leader() {
    let mut session = leaderless();
    let (ticks, told) = wait(&mut session, 40_000);
    assert_eq!(ticks, [200, 1_000, 4_200, 14_200, 24_200, 34_200].map(at));
    assert_eq!(told, []);
    assert_eq!(starts(&did(|out| session.leader_changed(own_shard(), at(40_000), out))).len(), 1);
}

#[test]
fn a_waiting_session_ends_three_seconds_after_its_node_is_cut_off() {
    let mut session = leaderless();
    wait(&mut session, 20_000);
    session.set_cut_off(true, at(20_000));
    session.set_cut_off(false, at(21_000));
    session.set_cut_off(true, at(22_000));
    let (ticks, told) = wait(&mut session, 60_000);
    assert_eq!((ticks.last(), told), (Some(&at(25_000)), vec![Output::Unavailable]));
}

#[test]
fn a_login_ends_after_three_seconds_on_a_node_that_is_cut_off_and_after_ten_on_others() {
    for (is_cut_off, end) in [(true, 3_000), (false, 10_000)] {
        let mut session = fresh();
        did(|out| session.authenticate(alice(), Start::Device, Timestamp(9), at(0), out));
        session.set_cut_off(is_cut_off, at(100));
        let (ticks, told) = wait(&mut session, 60_000);
        assert_eq!((ticks.last(), told.len()), (Some(&at(end)), 1), "{told:?}");
    }
}

#[test]
fn after_a_long_wait_no_message_skips_the_checks_of_its_own_mailbox() {
    let mut session = leaderless();
    wait(&mut session, 10_000);
    let out = did(|out| session.send(RequestRef(1), message("bob", "c1", "hi"), at(10_000), out));
    assert_eq!(positions(&out), []);
    assert_eq!(did(|out| session.tick(at(12_900), out)), []);
    assert_eq!(refused(&did(|out| session.tick(at(13_000), out))), [(1, Refusal::Unavailable)]);
}

#[test]
fn a_read_report_outlasts_the_wait_for_a_leader() {
    let (mut session, conv) = (leaderless(), Conversation::User(user("bob")));
    did(|out| session.read(conv.clone(), Seq(7), at(100), out).unwrap());
    assert_eq!(wait(&mut session, 20_000).0.len(), 4);
    assert_eq!(session.alive_due(), Duration::MAX);
    let out = did(|out| session.leader_changed(own_shard(), at(20_000), out));
    let attached =
        ShardEvent::Attached { generation: starts(&out)[0].0, position: Ok(position(10, 10)) };
    let read = ShardRequest::Read { conv, seq: Seq(7) };
    let out = did(|out| session.tell(attached, at(20_001), out));
    assert!(
        out.iter().any(|it| matches!(it, Output::LeaderRequest(it) if it.ask == read)),
        "{out:?}"
    );
}

#[test]
fn behind_a_full_link_the_pauses_stay_short() {
    let mut session = leaderless();
    wait(&mut session, 4_199);
    did(|out| session.tick(at(4_200), out));
    did(|out| session.link_full(own_shard(), at(4_200), out));
    assert_eq!(session.next_tick(), Some(at(4_400)));
}

#[test]
fn a_watch_is_refused_only_on_a_node_that_is_cut_off() {
    let mut session = ready();
    session.set_cut_off(false, at(0));
    did(|out| session.watch(RequestRef(1), vec![user("bob")], at(0), out));
    let (ticks, told) = wait(&mut session, 60_000);
    assert!(ticks.len() <= 16 && told.is_empty(), "{ticks:?}, {told:?}");
    session.set_cut_off(true, at(60_000));
    let refusal = Output::Answered { request: RequestRef(1), answer: Err(Refusal::Unavailable) };
    assert!(wait(&mut session, 63_000).1.contains(&refusal));
}

#[test]
fn a_login_and_each_page_of_its_backlog_wait_for_their_turn() {
    let mut session = fresh().deferring();
    let out = did(|out| session.authenticate(alice(), Start::Device, Timestamp(9), at(0), out));
    assert_eq!((starts(&out).len(), session.deferred_work()), (0, Some(Work::Login)));
    assert_eq!(session.next_tick(), Some(Limits::default().first_attach));
    assert_eq!(starts(&did(|out| session.begin(at(5), out))).len(), 1);
    let attached = ShardEvent::Attached { generation: 1, position: Ok(position(10, 20)) };
    did(|out| session.tell(attached, at(6), out));
    for n in [11, 12] {
        assert!(session.is_working(), "the leader reads a page");
        let page = ShardEvent::Entries { generation: 1, entries: vec![entry(n)], head: Number(20) };
        did(|out| session.tell(page, at(n), out));
        assert!(!session.is_working());
        assert_eq!(did(|out| session.ack(Number(n), out).unwrap()), []);
        assert_eq!(session.deferred_work(), Some(Work::CatchUp));
        if n == 11 {
            assert_eq!(did(|out| session.begin(at(n), out)).len(), 1);
        }
    }
    let acknowledged = ShardRequest::Acknowledge { generation: 1, n: Number(12) };
    let out = did(|out| session.close(out));
    assert!(matches!(&out[0], Output::LeaderRequest(it) if it.ask == acknowledged), "{out:?}");
}

#[test]
fn watches_resume_after_the_attachment_and_a_few_at_a_time() {
    let mut session = ready();
    let users: Vec<UserId> = (0..40).map(|number| user(&format!("u{number}"))).collect();
    let report = |user: &UserId| ShardEvent::Presence(user.clone(), Ok(Presence::default()));
    did(|out| session.watch(RequestRef(1), users.clone(), at(0), out));
    users.iter().for_each(|user| drop(did(|out| session.tell(report(user), at(1), out))));
    let mut session = session.deferring();
    for shard in (0..SHARDS).map(ShardId) {
        assert_eq!(did(|out| session.leader_changed(shard, at(2), out)), []);
    }
    // A late report of the former leader does not replace the subscription at the new one.
    did(|out| session.tell(report(&users[0]), at(3), out));
    let steps = std::iter::from_fn(|| {
        let work = session.deferred_work()?;
        Some((work, watched(&did(|out| session.begin(at(4), out)))))
    });
    let (first, later) = (Work::Reattachment, Work::Watches);
    assert_eq!(steps.collect::<Vec<_>>(), [(first, 0), (later, 16), (later, 16), (later, 8)]);
}
