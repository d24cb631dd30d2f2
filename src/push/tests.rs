//! Tests of push notifications: queue, retries and the format of requests.

mod connections;
mod priorities;
mod simulation;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use actors::ids::{Conversation, DeviceId, Epoch, Kind, Number, Timestamp, UserId};
use actors::shard::leader::{Notice, Services};
use http_body_util::BodyExt;
use hyper::HeaderMap;
use proptest::prelude::*;

use super::pool::retry_after;
use super::rules::{Decision, NextStep, Queue, Reply};
use super::signature::{id, key, sign};
use super::webhook::Service;
use super::{Settings, start};

const HOUR: Duration = Duration::from_secs(3_600);

pub(super) fn notice(user: &str, from: &str, n: u64) -> Notice {
    Notice {
        user: UserId::parse(user).unwrap(),
        device: DeviceId::parse("phone").unwrap(),
        conv: Conversation::User(UserId::parse(from).unwrap()),
        sender: UserId::parse(from).unwrap(),
        n: Number(n),
        kind: Some(Kind::parse("text").unwrap()),
        urgent: false,
        signal: None,
        unread: 2,
        since: Timestamp(1_700_000_000_123),
        epoch: Epoch(7),
        seen: Timestamp(1_000),
        acked: Number(3),
        subscription: None,
        muted_until: Timestamp(0),
        services: Services::Both,
    }
}

fn secs(secs: u64) -> Duration {
    Duration::from_secs(secs)
}

/// Returns the notice to send now, with its ticket.
#[track_caller]
fn sent(queue: &mut Queue, now: Duration) -> (u64, Notice) {
    match queue.next(now) {
        NextStep::Send { ticket, notice, .. } => (ticket, *notice),
        other => panic!("no notice to send: {other:?}"),
    }
}

#[track_caller]
fn then(queue: &mut Queue, ticket: u64, answer: Reply, now: Duration) -> Decision {
    let (_, then) = queue.answered(ticket, answer, now, u32::MAX).expect("the ticket is in flight");
    queue.check();
    then
}

#[test]
fn a_signature_is_the_hmac_of_timestamp_and_body() {
    // printf '1700000000123.{"n":1}' | openssl dgst -sha256 -hmac 'whsec-for-tests-only'
    let signed = sign(&key("whsec-for-tests-only"), Timestamp(1_700_000_000_123), br#"{"n":1}"#);
    assert_eq!(signed, "sha256=be71de0c01afe3b64f67d1987a42e69f01ea7a6f7a7cdb952be77d18da8cdf23");
}

#[test]
fn an_id_is_that_of_one_entry_in_one_conversation_on_one_device() {
    let one = notice("bob", "ann", 5);
    let same = Notice { unread: 9, since: Timestamp(0), seen: Timestamp(9), ..one.clone() };
    assert_eq!(id(&one), id(&same));
    // printf 'bob\nphone\nu:ann\n00000000000000000000000007\n5' | openssl dgst -sha256
    assert_eq!(id(&one), "475548d0f711a51a330b741778a79d13");
    let laptop = Notice { device: DeviceId::parse("laptop").unwrap(), ..one.clone() };
    let anew = Notice { epoch: Epoch(8), ..one.clone() };
    let others = [notice("bob", "ann", 6), notice("bob", "cat", 5), notice("dan", "ann", 5)];
    let ids: BTreeSet<String> = others.iter().chain([&one, &laptop, &anew]).map(id).collect();
    assert_eq!(ids.len(), 6);
}

#[tokio::test]
async fn a_request_contains_no_message_text() {
    let settings = Settings {
        url: "http://127.0.0.1:9/wake?x=1".to_owned(),
        secret: "0123456789abcdef".to_owned(),
        timeout: secs(1),
    };
    let (service, one) = (Service::new(&settings).unwrap(), notice("bob", "ann", 5));
    let request = service.request(&one, Timestamp(42)).unwrap();
    assert_eq!(request.uri(), "http://127.0.0.1:9/wake?x=1");
    let (parts, body) = request.into_parts();
    let body = body.collect().await.unwrap().to_bytes();
    let header = |name: &str| parts.headers[name].to_str().unwrap().to_owned();
    let name = id(&one);
    let expected = format!(
        r#"{{"user":"bob","device":"phone","conv":"u:ann","kind":"message","message_kind":"text","n":5,"unread":2,"since_ms":1700000000123,"id":"{name}"}}"#
    );
    assert_eq!(body, expected.as_bytes());
    assert_eq!((header("x-rookery-id"), header("x-rookery-timestamp")), (name, "42".to_owned()));
    let signature = sign(&key("0123456789abcdef"), Timestamp(42), &body);
    assert_eq!(header("x-rookery-signature"), signature);
    assert_eq!(header("content-type"), "application/json");
}

#[tokio::test]
async fn only_http_is_an_address() {
    for url in ["https://127.0.0.1/", "127.0.0.1:80", "/push", "http://", "nonsense here"] {
        let (url, secret) = (url.to_owned(), "0123456789abcdef".to_owned());
        let settings = Settings { url: url.clone(), secret, timeout: secs(1) };
        let refused = start(&settings).err().unwrap_or_else(|| panic!("{url}")).to_string();
        assert!(refused.contains(&url) && refused.contains("http://host:port/path"), "{refused}");
    }
}

#[test]
fn retry_after_is_seconds_or_a_date() {
    let read = |text: &str| {
        let mut headers = HeaderMap::new();
        headers.insert("retry-after", text.parse().unwrap());
        // Sun, 06 Nov 1994 08:49:37 GMT, the example of the RFC.
        retry_after(&headers, Timestamp(784_111_777_000))
    };
    assert_eq!(read("120"), Some(secs(120)));
    assert_eq!(read("Sun, 06 Nov 1994 08:50:37 GMT"), Some(secs(60)));
    assert_eq!(read("Sun, 06 Nov 1994 08:40:00 GMT"), Some(secs(0)), "a past date means no wait");
    assert_eq!((read("soon"), read("-1")), (None, None));
    assert_eq!(retry_after(&HeaderMap::new(), Timestamp(0)), None);
}

#[test]
fn an_accepted_notice_is_sent_once() {
    let mut queue = Queue::default();
    assert_eq!(queue.take(notice("bob", "ann", 1), secs(0)), None);
    let (ticket, sent_notice) = sent(&mut queue, secs(0));
    assert_eq!(sent_notice, notice("bob", "ann", 1));
    assert_eq!(then(&mut queue, ticket, Reply::Status(204, None), secs(1)), Decision::Done);
    assert_eq!(queue.next(secs(9_999)), NextStep::Wait(None));
}

#[test]
fn failed_notices_are_retried_for_an_hour() {
    let (mut queue, mut now, mut waits) = (Queue::default(), secs(0), Vec::new());
    queue.take(notice("bob", "ann", 1), now);
    let failures =
        [Reply::Nothing, Reply::Status(500, None), Reply::Status(408, None)].iter().cycle();
    for failure in failures {
        let (ticket, _) = sent(&mut queue, now);
        match then(&mut queue, ticket, *failure, now) {
            Decision::Again(wait) => {
                assert_eq!(queue.next(now), NextStep::Wait(Some(wait)), "no retry before its time");
                waits.push(wait.as_secs());
                now += wait;
            }
            end => {
                assert_eq!(end, Decision::GiveUp);
                break;
            }
        }
    }
    assert_eq!(waits[..11], [1, 2, 4, 8, 16, 32, 64, 128, 256, 300, 300]);
    assert!(now <= HOUR && now + secs(300) > HOUR, "{now:?}");
    assert_eq!(queue.next(HOUR * 2), NextStep::Wait(None));
}

#[test]
fn retry_after_is_respected() {
    let mut queue = Queue::default();
    queue.take(notice("bob", "ann", 1), secs(0));
    let (ticket, _) = sent(&mut queue, secs(0));
    let busy = |after: u64| Reply::Status(429, Some(secs(after)));
    assert_eq!(then(&mut queue, ticket, busy(77), secs(0)), Decision::Again(secs(77)));
    assert_eq!(queue.next(secs(76)), NextStep::Wait(Some(secs(1))));
    let (ticket, _) = sent(&mut queue, secs(77));
    assert_eq!(
        then(&mut queue, ticket, busy(0), secs(77)),
        Decision::Again(secs(2)),
        "the backoff is the minimum"
    );
    let (ticket, _) = sent(&mut queue, secs(79));
    assert_eq!(then(&mut queue, ticket, busy(7_200), secs(79)), Decision::GiveUp);
}

#[test]
fn what_is_refused_is_dropped() {
    for status in [301, 400, 401, 403, 404, 422] {
        let mut queue = Queue::default();
        queue.take(notice("bob", "ann", 1), secs(0));
        let (ticket, _) = sent(&mut queue, secs(0));
        let refused = then(&mut queue, ticket, Reply::Status(status, None), secs(0));
        assert_eq!(refused, Decision::Refuse(status));
        assert_eq!(queue.next(HOUR), NextStep::Wait(None));
    }
}

#[test]
fn an_unknown_device_gets_no_notice_until_it_is_active() {
    let mut queue = Queue::default();
    queue.take(notice("bob", "ann", 5), secs(0));
    queue.take(notice("bob", "cat", 6), secs(0));
    queue.take(notice("dan", "cat", 6), secs(0));
    let (first, _) = sent(&mut queue, secs(0));
    let (second, _) = sent(&mut queue, secs(0));
    queue.take(notice("bob", "eve", 7), secs(0));
    assert_eq!(then(&mut queue, first, Reply::Status(410, None), secs(1)), Decision::Forget);
    // The notice being sent, the waiting one and the next one are for the same device.
    assert_eq!(then(&mut queue, second, Reply::Nothing, secs(1)), Decision::Forget);
    assert_eq!(queue.take(notice("bob", "ann", 8), secs(2)), Some("gone"));
    let (_, other) = sent(&mut queue, secs(2));
    assert_eq!(other, notice("dan", "cat", 6));
    assert_eq!(queue.next(HOUR), NextStep::Wait(None));
    let again = || notice("bob", "ann", 9);
    let active = [
        Notice { seen: Timestamp(1_001), ..again() },
        Notice { acked: Number(4), ..again() },
        Notice { subscription: Some("a new one".into()), ..again() },
    ];
    for newer in active {
        let mut queue = Queue::default();
        queue.take(notice("bob", "ann", 5), secs(0));
        let (ticket, _) = sent(&mut queue, secs(0));
        then(&mut queue, ticket, Reply::Status(410, None), secs(1));
        assert_eq!(queue.take(again(), secs(2)), Some("gone"));
        assert_eq!(queue.take(newer.clone(), secs(2)), None);
        assert_eq!(sent(&mut queue, secs(2)).1, newer);
    }
}

#[test]
fn a_newer_notice_replaces_the_waiting_one() {
    let mut queue = Queue::default();
    queue.take(notice("bob", "ann", 1), secs(0));
    let (ticket, _) = sent(&mut queue, secs(0));
    assert_eq!(
        queue.take(notice("bob", "ann", 5), secs(1)),
        None,
        "the first notice is being sent, not waiting"
    );
    assert_eq!(queue.take(notice("bob", "ann", 9), secs(1)), Some("replaced"));
    assert_eq!(then(&mut queue, ticket, Reply::Nothing, secs(1)), Decision::Replaced);
    assert_eq!(sent(&mut queue, secs(1)).1, notice("bob", "ann", 9));
    assert_eq!(queue.next(HOUR), NextStep::Wait(None));
}

#[test]
fn waiting_and_parallel_notices_are_limited() {
    let mut queue = Queue::default();
    for n in 1..=10_000 {
        assert_eq!(queue.take(notice(&format!("u{n}"), &format!("f{n}"), n), secs(0)), None);
    }
    assert_eq!(queue.take(notice("bob", "ann", 1), secs(0)), Some("dropped"));
    queue.check();
    let flying: Vec<(u64, Notice)> = (0..256 + 32).map(|_| sent(&mut queue, secs(0))).collect();
    assert_eq!(flying[0].1, notice("u2", "f2", 2), "the oldest was dropped");
    assert_eq!(queue.next(secs(0)), NextStep::Wait(Some(HOUR)));
    then(&mut queue, flying[3].0, Reply::Status(200, None), secs(0));
    sent(&mut queue, secs(0));
}

#[test]
fn the_notices_of_one_sender_do_not_displace_those_of_others() {
    let mut queue = Queue::default();
    queue.take(notice("bob", "ann", 1), secs(0));
    for n in 0..20_000 {
        queue.take(notice(&format!("u{n}"), "greedy", 1), secs(0));
    }
    queue.take(notice("eve", "ann", 1), secs(0));
    queue.check();
    let turns_of_ann = (0..10_000).filter(|_| {
        let (ticket, notice) = sent(&mut queue, secs(0));
        queue.answered(ticket, Reply::Status(200, None), secs(0), 0);
        notice.sender.as_str() == "ann"
    });
    assert_eq!(turns_of_ann.collect::<Vec<_>>(), [0, 2]);
}

/// One step of a random test.
#[derive(Debug, Clone)]
enum Step {
    Take(u8, u8),
    Reply(u8, u16),
    Pass(u16),
}

/// Returns the notice to send now, after dropping the expired ones.
fn next_request(queue: &mut Queue, now: Duration) -> Option<(u64, Box<Notice>)> {
    loop {
        match queue.next(now) {
            NextStep::Send { ticket, notice, .. } => return Some((ticket, notice)),
            NextStep::GiveUp(_) => {}
            NextStep::Wait(_) => return None,
        }
    }
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let statuses = prop::sample::select(vec![0, 200, 400, 408, 410, 429, 500, 503]);
    let step = prop_oneof![
        3 => (0..2u8, 0..12u8).prop_map(|(user, from)| Step::Take(user, from)),
        2 => (any::<u8>(), statuses).prop_map(|(which, status)| Step::Reply(which, status)),
        1 => (0..600u16).prop_map(Step::Pass),
    ];
    prop::collection::vec(step, 0..200)
}

proptest! {
    /// For all responses in any order: accepted and refused notices are not sent again, retries
    /// wait for their time, and the queue becomes empty.
    #[test]
    fn every_notice_is_accepted_refused_or_dropped(steps in steps()) {
        let (mut queue, mut now, mut n) = (Queue::default(), secs(0), 0);
        let mut flying: BTreeMap<u64, Notice> = BTreeMap::new();
        let (mut over, mut not_before) = (BTreeSet::new(), BTreeMap::new());
        for step in steps {
            match step {
                Step::Take(user, from) => {
                    n += 1;
                    queue.take(notice(&format!("u{user}"), &format!("f{from}"), n), now);
                }
                Step::Pass(span) => now += secs(span.into()),
                Step::Reply(which, status) => {
                    let Some(ticket) = flying.keys().nth(usize::from(which) % flying.len().max(1)) else { continue };
                    let ticket = *ticket;
                    flying.remove(&ticket);
                    let answer = match status {
                        0 => Reply::Nothing,
                        429 => Reply::Status(429, Some(secs(50))),
                        status => Reply::Status(status, None),
                    };
                    let (notice, then) = queue.answered(ticket, answer, now, 1 << 30).unwrap();
                    if let Decision::Again(wait) = then {
                        prop_assert!(wait >= Duration::from_millis(500) && wait <= secs(300));
                        prop_assert!(status != 429 || wait >= secs(50));
                        not_before.insert(notice.n, now + wait);
                    } else {
                        over.insert(notice.n);
                    }
                }
            }
            queue.check();
            while let Some((ticket, notice)) = next_request(&mut queue, now) {
                prop_assert!(!over.contains(&notice.n), "{:?} was over", notice);
                prop_assert!(not_before.get(&notice.n).is_none_or(|at| *at <= now));
                flying.insert(ticket, *notice);
            }
            prop_assert!(flying.len() <= 2 * 8);
        }
        let mut rounds = 0;
        while !flying.is_empty() || queue.waiting() > 0 {
            rounds += 1;
            prop_assert!(rounds < 1_000, "the queue becomes empty");
            for ticket in std::mem::take(&mut flying).into_keys() {
                queue.answered(ticket, Reply::Nothing, now, 1 << 30);
            }
            now += secs(300);
            while let Some((ticket, notice)) = next_request(&mut queue, now) {
                flying.insert(ticket, *notice);
            }
        }
    }
}

#[test]
fn a_ring_is_not_repeated_after_the_caller_has_given_up() {
    for (signal, decision) in [(Some(1), Decision::GiveUp), (None, Decision::Again(secs(50)))] {
        let mut queue = Queue::with_ring_life(secs(45));
        queue.take(Notice { signal, ..notice("bob", "ann", 5) }, secs(0));
        let (ticket, _) = sent(&mut queue, secs(0));
        let busy = Reply::Status(429, Some(secs(50)));
        assert_eq!(queue.answered(ticket, busy, secs(0), 0).unwrap().1, decision);
    }
}

#[test]
fn a_short_lived_ring_replaces_no_message() {
    for (mut queue, waiting) in [(Queue::with_ring_life(secs(45)), 2), (Queue::default(), 1)] {
        for signal in [None, Some(1), Some(2)] {
            queue.take(Notice { signal, ..notice("bob", "ann", 5) }, secs(0));
        }
        queue.check();
        assert_eq!(queue.waiting(), waiting);
    }
}
