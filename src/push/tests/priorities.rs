//! Tests of the order in a queue: classes, slots, the circuit breaker, and the end of rings.

use std::time::Duration;

use actors::ids::{Conversation, GroupId, Kind, Timestamp};
use actors::shard::leader::Notice;

use super::{notice, secs, sent, then};
use crate::push::rules::{Decision, NextStep, Queue, Reply};

const ACCEPTED: Reply = Reply::Status(201, None);

fn ring(user: &str, from: &str) -> Notice {
    Notice { signal: Some(1), kind: None, ..notice(user, from, 1) }
}

fn in_group(user: &str, from: &str) -> Notice {
    Notice { conv: Conversation::Group(GroupId::parse("club").unwrap()), ..notice(user, from, 1) }
}

/// Returns the tickets of all notices that can be sent now.
fn send_all(queue: &mut Queue, now: Duration) -> Vec<u64> {
    let next = || match queue.next(now) {
        NextStep::Send { ticket, .. } => Some(ticket),
        NextStep::GiveUp(_) | NextStep::Wait(_) => None,
    };
    std::iter::from_fn(next).collect()
}

/// Adds a direct message for each number, and lets its request fail. `pair` names recipient and sender.
fn fail(queue: &mut Queue, count: usize, pair: fn(usize) -> (String, String)) {
    for (user, from) in (0..count).map(pair) {
        queue.take(notice(&user, &from, 1), secs(0));
        let (ticket, _) = sent(queue, secs(0));
        then(queue, ticket, Reply::Status(503, Some(secs(600))), secs(0));
    }
}

fn distinct(n: usize) -> (String, String) {
    (format!("u{n}"), format!("f{n}"))
}

#[test]
fn calls_go_first_then_direct_messages_then_groups() {
    let mut queue = Queue::default();
    let notices = [ring("bob", "ann"), notice("cat", "ann", 1), in_group("dan", "ann")];
    for one in notices.iter().rev() {
        queue.take(one.clone(), secs(0));
    }
    assert_eq!([(); 3].map(|()| sent(&mut queue, secs(0)).1), notices);
}

#[test]
fn a_full_queue_drops_from_its_longest_class() {
    let mut queue = Queue::default();
    queue.take(in_group("bob", "ann"), secs(0));
    for (user, from) in (0..10_000).map(distinct) {
        queue.take(notice(&user, &from, 1), secs(0));
    }
    let tickets = send_all(&mut queue, secs(0));
    assert!(tickets.contains(&1) && !tickets.contains(&2));
}

#[test]
fn no_single_recipient_or_sender_opens_the_breaker() {
    let one_recipient = |n| ("mallory".to_owned(), format!("f{n}"));
    let one_sender = |n| (format!("u{n}"), "mallory".to_owned());
    for pair in [one_recipient, one_sender] as [fn(usize) -> _; 2] {
        let mut queue = Queue::default();
        fail(&mut queue, 100, pair);
        queue.take(notice("bob", "ann", 1), secs(0));
        sent(&mut queue, secs(0));
    }
}

#[test]
fn an_open_breaker_pauses_messages_and_passes_calls() {
    let mut queue = Queue::default();
    fail(&mut queue, 32, distinct);
    for (user, from) in (100..500).map(distinct) {
        queue.take(notice(&user, &from, 1), secs(0));
    }
    queue.take(ring("bob", "ann"), secs(0));
    assert_eq!(sent(&mut queue, secs(0)).1, ring("bob", "ann"));
    let mut now = secs(0);
    for pause in [1, 2, 4, 8, 8].map(secs) {
        assert!(send_all(&mut queue, now + pause - Duration::from_millis(1)).is_empty());
        now += pause;
        let trials = send_all(&mut queue, now);
        assert_eq!(trials.len(), 32);
        for ticket in trials {
            queue.answered(ticket, Reply::Status(503, Some(secs(600))), now, 0);
        }
    }
    let (trial, _) = sent(&mut queue, now + secs(8));
    then(&mut queue, trial, ACCEPTED, now + secs(8));
    assert_eq!(send_all(&mut queue, now + secs(8)).len(), 400 - 5 * 32 - 1);
}

#[test]
fn the_operators_service_gets_more_requests_only_while_it_keeps_up() {
    let mut queue = Queue::with_slow_start(secs(4));
    for n in 0..2_000 {
        queue.take(in_group(&format!("u{n}"), "ann"), secs(0));
    }
    let (mut now, mut tickets) = (secs(0), send_all(&mut queue, secs(0)));
    let mut round = |took: u64| {
        now += secs(took);
        let count = tickets.len();
        for ticket in std::mem::take(&mut tickets) {
            queue.answered(ticket, ACCEPTED, now, 0);
            tickets.extend(send_all(&mut queue, now));
        }
        count
    };
    assert_eq!([2, 1, 1, 1, 1, 2, 2].map(&mut round), [18, 18, 38, 80, 160, 264, 20]);
}

#[test]
fn a_call_waits_for_retry_after_but_not_for_the_backoff_of_a_message() {
    for (reply, due) in [(Reply::Nothing, 0), (Reply::Status(429, Some(secs(30))), 30)] {
        let mut queue = Queue::default();
        queue.take(notice("bob", "ann", 1), secs(0));
        let (ticket, _) = sent(&mut queue, secs(0));
        then(&mut queue, ticket, reply, secs(0));
        queue.take(ring("bob", "ann"), secs(0));
        assert!(due == 0 || send_all(&mut queue, secs(due - 1)).is_empty());
        assert_eq!(sent(&mut queue, secs(due)).1, ring("bob", "ann"));
    }
}

#[test]
fn only_browsers_lose_a_ring_that_has_waited_too_long() {
    let (mut browsers, mut operator) = (Queue::with_ring_life(secs(45)), Queue::default());
    for queue in [&mut browsers, &mut operator] {
        queue.take(ring("bob", "ann"), secs(0));
        queue.take(ring("cat", "ann"), secs(0));
    }
    assert!(matches!(browsers.next(secs(40)), NextStep::Send { left, .. } if left == secs(5)));
    assert_eq!(browsers.next(secs(45)), NextStep::GiveUp(ring("cat", "ann").into()));
    assert_eq!(send_all(&mut operator, secs(45)).len(), 2);
}

#[test]
fn the_line_about_a_call_ends_its_ring() {
    let line = |since| Notice { kind: Kind::parse("call").ok(), since, ..notice("bob", "ann", 2) };
    let (earlier, later) = (line(Timestamp(0)), line(Timestamp(u64::MAX)));
    for (next, is_ended) in [(earlier, false), (notice("bob", "ann", 2), false), (later, true)] {
        let [mut waiting, mut flying] = [(); 2].map(|()| Queue::with_ring_life(secs(45)));
        waiting.take(ring("bob", "ann"), secs(0));
        waiting.take(next.clone(), secs(1));
        waiting.check();
        assert_eq!(matches!(waiting.next(secs(1)), NextStep::GiveUp(_)), is_ended);

        flying.take(ring("bob", "ann"), secs(0));
        let (ticket, _) = sent(&mut flying, secs(0));
        flying.take(next, secs(1));
        let decision = then(&mut flying, ticket, Reply::Nothing, secs(5));
        assert_eq!(decision == Decision::GiveUp, is_ended);
    }
}

#[test]
fn the_oldest_notice_ages_until_it_is_accepted() {
    let mut queue = Queue::default();
    queue.take(notice("bob", "ann", 1), secs(1));
    let (ticket, _) = sent(&mut queue, secs(1));
    assert_eq!(queue.oldest(secs(3)), Some(secs(2)));
    then(&mut queue, ticket, Reply::Nothing, secs(6));
    queue.take(notice("bob", "ann", 2), secs(6));
    assert_eq!(queue.oldest(secs(8)), Some(secs(7)), "a newer notice keeps the age");
    let (ticket, _) = sent(&mut queue, secs(8));
    then(&mut queue, ticket, ACCEPTED, secs(8));
    assert_eq!(queue.oldest(secs(8)), None);
}
