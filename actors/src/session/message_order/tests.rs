//! Message order tests: no message overtakes a refused one, and every conversation continues.

use std::collections::VecDeque;

use proptest::prelude::{any, prop};
use proptest::{prop_assert_eq, proptest};

use super::*;
use crate::ids::millis;

type Order = super::Order<Busy>;

/// Temporary refusal.
#[derive(Debug, Clone)]
struct Busy {
    retry_after_ms: Option<u64>,
}

impl SendError for Busy {
    fn missing_predecessor() -> Self {
        busy(None)
    }

    fn retry_after(&self) -> Option<Duration> {
        Some(at(self.retry_after_ms.unwrap_or_default()))
    }

    fn with_retry_after(&self, wait: Duration) -> Self {
        busy(Some(millis(wait)))
    }
}

fn mark(to: &str, cid: u64) -> Mark {
    Mark { to: hash(&to), cid, turn: cid, after: None, joins: false }
}

/// Returns a message that names the one with the previous number.
fn chained(to: &str, cid: u64) -> Mark {
    Mark { after: Some(mark(to, cid - 1).id()), ..mark(to, cid) }
}

fn busy(retry_after_ms: Option<u64>) -> Busy {
    Busy { retry_after_ms }
}

fn at(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

/// Sends a message. Returns whether the connection admits it.
fn send(order: &mut Order, mark: Mark, now: Duration) -> bool {
    match order.may(mark, now) {
        Ok(()) => order.under_way(mark),
        Err(error) => {
            assert!(error.retry_after_ms > Some(0));
            order.check();
            return false;
        }
    }
    order.check();
    true
}

#[test]
fn a_message_waits_for_its_predecessor_however_late_it_arrives() {
    const DAY: u64 = 86_400_000;
    let mut order = Order::default();
    assert!(send(&mut order, mark("bob", 1), at(0)));
    assert!(send(&mut order, chained("bob", 2), at(0)), "the predecessor is in flight");
    assert!(!send(&mut order, chained("carol", 2), at(0)), "it is in another conversation");
    order.answered(mark("bob", 1), Some(&busy(None)), at(1));
    order.answered(chained("bob", 2), Some(&busy(None)), at(1));
    assert!(!send(&mut order, chained("bob", 3), at(DAY)));
    assert!(send(&mut order, mark("bob", 1), at(DAY)));
    assert!(!send(&mut order, chained("bob", 3), at(DAY)));
    order.answered(mark("bob", 1), None, at(DAY));
    assert!(send(&mut order, chained("bob", 2), at(2 * DAY)), "the predecessor is stored");
    assert!(send(&mut order, chained("bob", 3), at(2 * DAY)));
}

#[test]
fn a_stored_message_that_is_queued_again_passes_a_refusal_on() {
    let mut order = Order::default();
    order.answered(mark("bob", 2), None, at(0));
    let queue = [mark("bob", 1), chained("bob", 2)];
    assert!(queue.iter().all(|mark| send(&mut order, *mark, at(1))));
    queue.iter().for_each(|mark| order.answered(*mark, Some(&busy(None)), at(2)));
    assert!(!send(&mut order, chained("bob", 3), at(3)));
}

#[test]
fn an_early_answer_to_a_stored_message_lets_no_successor_overtake() {
    let mut order = Order::default();
    order.answered(mark("bob", 0), None, at(0));
    assert!([1, 2].into_iter().all(|cid| send(&mut order, chained("bob", cid), at(1))));
    order.answered(chained("bob", 2), None, at(2));
    order.answered(chained("bob", 1), Some(&busy(None)), at(3));
    assert!(!send(&mut order, chained("bob", 3), at(4)));
    assert!(send(&mut order, chained("bob", 1), at(4)), "earlier messages still count");
}

#[test]
fn refused_messages_with_a_predecessor_never_close_the_connection() {
    let mut order = Order::default();
    order.answered(mark("bob", 1), Some(&busy(None)), at(0));
    assert!((2..2 * REFUSED_MAX as u64).all(|cid| !send(&mut order, chained("bob", cid), at(0))));
    assert!(!order.is_overrun() && order.count == 1);
}

#[test]
fn new_messages_wait_for_the_oldest_refused_one() {
    let mut order = Order::default();
    assert!(send(&mut order, mark("bob", 1), at(0)));
    order.answered(mark("bob", 1), Some(&busy(Some(3_000))), at(0));
    for cid in 2..=3 {
        assert!(!send(&mut order, mark("bob", cid), at(10)));
    }
    let error = order.may(mark("bob", 2), at(10)).unwrap_err();
    assert_eq!(error.retry_after_ms, Some(2_990));
    assert!(send(&mut order, mark("carol", 9), at(10)), "other conversations are not affected");
    assert!(!send(&mut order, mark("bob", 3), at(20)));
    assert!(!send(&mut order, mark("bob", 4), at(20)), "new messages wait, too");
    assert!(send(&mut order, mark("bob", 1), at(30)));
    assert!(!send(&mut order, mark("bob", 3), at(30)), "message 2 must come first");
    assert!(send(&mut order, mark("bob", 2), at(30)));
    assert!(send(&mut order, mark("bob", 3), at(30)));
    // After another refusal, the message keeps its place.
    order.answered(mark("bob", 1), Some(&busy(None)), at(40));
    assert!(!send(&mut order, mark("bob", 4), at(40)));
    order.answered(mark("bob", 2), Some(&busy(None)), at(40));
    order.answered(mark("bob", 3), Some(&busy(None)), at(40));
    for cid in 1..=4 {
        assert!(send(&mut order, mark("bob", cid), at(50)), "{cid}");
        order.answered(mark("bob", cid), None, at(60));
    }
    assert!(send(&mut order, mark("bob", 5), at(60)));
    assert!(order.holds.is_empty());
}

#[test]
fn a_message_that_is_never_repeated_holds_the_others_for_a_while_only() {
    let mut order = Order::default();
    order.answered(mark("bob", 1), Some(&busy(None)), at(0));
    // Messages refused because of an earlier one do not extend the wait.
    assert!(!send(&mut order, mark("bob", 2), at(1_999)));
    assert!(send(&mut order, mark("bob", 3), at(2_000)));
    order.answered(mark("bob", 1), Some(&busy(Some(5_000))), at(3_000));
    assert!(!send(&mut order, mark("bob", 2), at(9_999)));
    assert!(send(&mut order, mark("bob", 2), at(10_000)));
}

#[test]
fn a_repetition_that_crosses_its_check_mark_holds_no_other_message() {
    let mut order = Order::default();
    assert!(send(&mut order, mark("bob", 1), at(0)));
    order.put_off(mark("bob", 2), &busy(Some(200)), Cause::NoSlot, at(0));
    order.answered(mark("bob", 1), None, at(200));
    assert!(!send(&mut order, Mark { turn: 3, ..mark("bob", 1) }, at(201)));
    assert!(send(&mut order, mark("bob", 2), at(202)));
    assert!(send(&mut order, mark("bob", 4), at(202)), "the client has no message 1 to repeat");

    order.answered(mark("bob", 2), None, at(300));
    order.put_off(Mark { turn: 5, ..mark("bob", 2) }, &busy(Some(200)), Cause::NoSlot, at(301));
    assert!(send(&mut order, mark("bob", 6), at(302)), "a late repetition begins no new hold");
}

#[test]
fn a_message_repeated_in_flight_keeps_the_place_of_its_first_attempt() {
    let mut order = Order::default();
    assert!(send(&mut order, mark("bob", 1), at(0)));
    order.put_off(mark("bob", 2), &busy(Some(200)), Cause::NoSlot, at(0));
    assert!(!send(&mut order, Mark { turn: 3, ..mark("bob", 1) }, at(200)));
    order.answered(mark("bob", 1), Some(&busy(None)), at(300));
    assert!(!send(&mut order, mark("bob", 2), at(400)), "message 1 must come first");
    assert!(send(&mut order, mark("bob", 1), at(400)));
    assert!(send(&mut order, mark("bob", 2), at(400)));
}

#[test]
fn a_message_on_a_slow_line_does_not_overtake_a_refused_one() {
    let mut order = Order::default();
    assert!(!order.needs_ping(at(0)));
    order.answered(mark("bob", 1), Some(&busy(None)), at(0));
    assert!(order.needs_ping(at(0)));
    assert!(!order.needs_ping(at(0)), "one ping is enough for all refusals before it");
    // Sent before the client knew of the refusal.
    assert!(!send(&mut order, mark("bob", 2), at(8_000)));
    order.ponged(0, at(8_500));
    order.ponged(order.ping_number(), at(9_000));
    assert!(order.needs_ping(at(9_000)), "the client may not know of the second refusal");
    assert!(!send(&mut order, mark("bob", 3), at(17_000)));
    assert!(send(&mut order, mark("bob", 1), at(18_000)));
    assert!(send(&mut order, mark("bob", 2), at(18_000)));
}

#[test]
fn a_pong_ends_no_hold_with_a_later_refusal() {
    for pong_at in [2_000, 3_500, 29_000] {
        let mut order = Order::default();
        order.answered(mark("bob", 1), Some(&busy(None)), at(0));
        assert!(order.needs_ping(at(0)));
        assert!(!send(&mut order, mark("bob", 2), at(1_000)));
        order.ponged(order.ping_number(), at(pong_at));
        assert!(!send(&mut order, mark("bob", 3), at(pong_at)), "it arrives with the pong");
        assert!(order.needs_ping(at(pong_at)));
        order.ponged(order.ping_number(), at(pong_at + 10));
        assert!(!send(&mut order, mark("bob", 4), at(2 * pong_at)), "the slow pong counts");
        for cid in 1..=4 {
            assert!(send(&mut order, mark("bob", cid), at(2 * pong_at)), "{cid}");
        }
    }
}

#[test]
fn pongs_do_not_keep_an_abandoned_message_for_ever() {
    let seconds_held = |cid_at: fn(u64) -> u64| {
        let mut order = Order::default();
        order.answered(mark("bob", 1), Some(&busy(None)), at(0));
        let admitted = (0..2_000).find(|step| {
            let now = at(100 * step);
            order.ponged(order.ping_number(), now);
            order.needs_ping(now);
            send(&mut order, mark("bob", cid_at(*step)), now)
        });
        admitted.map(|step| step / 10)
    };
    assert_eq!(seconds_held(|step| 2 + step % 3), Some(2), "retries behind it");
    assert_eq!(seconds_held(|step| 2 + step), Some(92), "a new message after each ping");
}

#[test]
fn an_early_retry_gets_its_ping_when_the_earlier_message_is_stored() {
    let mut order = Order::default();
    order.answered(mark("bob", 1), Some(&busy(None)), at(0));
    assert!(!send(&mut order, mark("bob", 2), at(0)));
    assert!(order.needs_ping(at(0)));
    order.ponged(order.ping_number(), at(10));
    assert!(!send(&mut order, mark("bob", 2), at(20)));
    assert!(send(&mut order, mark("bob", 1), at(20)));
    order.answered(mark("bob", 1), None, at(30));
    assert!(order.needs_ping(at(30)));
    assert!(!send(&mut order, mark("bob", 3), at(9_000)), "the line has become slow");
}

#[test]
fn a_client_that_sends_no_pong_can_continue() {
    let mut order = Order::default();
    order.answered(mark("bob", 1), Some(&busy(None)), at(0));
    assert!(order.needs_ping(at(0)));
    assert!(!send(&mut order, mark("bob", 2), at(29_999)));
    assert!(send(&mut order, mark("bob", 2), at(30_000)));
}

#[test]
fn a_message_repeated_at_the_announced_time_is_not_overtaken() {
    let mut order = Order::default();
    order.answered(mark("bob", 1), Some(&busy(Some(5_000))), at(0));
    // The client repeats the messages 1 and 2 at the announced time. Message 3 is new and arrives
    // before them.
    let error = order.may(mark("bob", 2), at(4_000)).unwrap_err();
    assert_eq!(error.retry_after_ms, Some(1_000));
    let error = order.may(mark("bob", 3), at(5_100)).unwrap_err();
    assert_eq!(error.retry_after_ms, Some(200), "a late new message gets a short retry time");
    for cid in 1..=3 {
        assert!(send(&mut order, mark("bob", cid), at(6_900)), "{cid}");
    }
    let mut order = Order::default();
    order.pause(&busy(None), at(5_000), at(0));
    assert!(!send(&mut order, mark("bob", 1), at(0)));
    assert!(!send(&mut order, mark("bob", 2), at(6_900)), "after a pause, the order is the same");
    assert!(send(&mut order, mark("bob", 1), at(6_900)));
}

#[test]
fn refusals_expire_without_further_messages() {
    let mut order = Order::default();
    assert_eq!(order.due(), None);
    for (cid, wait) in [(1, 3_000), (2, 1_000)] {
        let to = format!("user-{cid}");
        order.put_off(mark(&to, cid), &busy(Some(wait)), Cause::NoSlot, at(0));
        assert!(
            !send(&mut order, mark(&to, cid + 10), at(10)),
            "an earlier message waits for capacity"
        );
    }
    order.answered(mark("dave", 3), Some(&busy(Some(1_500))), at(0));
    assert_eq!((order.without_slot(), order.due()), (4, Some(at(3_000))));
    assert!(send(&mut order, mark("user-1", 1), at(2_900)));
    assert_eq!(order.without_slot(), 3, "message 1 no longer waits for capacity");
    for (now, without_slot, due) in [(3_000, 1, Some(3_500)), (3_500, 1, None), (9_000, 1, None)] {
        order.forget_old(at(now));
        order.check();
        let left = (order.without_slot(), order.due());
        assert_eq!(left, (without_slot, due.map(at)), "at {now}");
    }
    order.answered(mark("user-1", 1), None, at(9_000));
    order.forget_old(at(11_000));
    assert_eq!((order.without_slot(), order.due()), (0, None));
}

#[test]
fn a_pause_is_for_all_conversations_and_ends() {
    let mut order = Order::default();
    order.pause(&busy(None), at(20), at(0));
    assert!(!send(&mut order, mark("bob", 1), at(5)));
    assert!(!send(&mut order, mark("carol", 2), at(19)));
    assert!(send(&mut order, mark("dave", 3), at(20)));
    assert!(!send(&mut order, mark("carol", 4), at(20)), "message 2 must come first");
    assert!(send(&mut order, mark("carol", 2), at(20)));
}

#[test]
fn memory_is_bounded() {
    let mut order = Order::default();
    for cid in 1..=REFUSED_MAX as u64 {
        assert!(!order.is_overrun());
        let name = format!("user-{}", cid % 400);
        order.answered(mark(&name, cid), Some(&busy(None)), at(0));
    }
    order.check();
    // Repeating a remembered message needs no further memory. Expired refusals free memory.
    order.answered(mark("user-7", 7), Some(&busy(None)), at(0));
    assert!(!order.is_overrun());
    assert!(send(&mut order, mark("bob", 1), at(2_000)));
    assert!(order.holds.is_empty() && order.count == 0);
}

#[test]
fn forgotten_refusals_end_the_connection() {
    let mut order = Order::default();
    order.answered(mark("bob", 1), Some(&busy(None)), at(0));
    for cid in 2..=REFUSED_MAX as u64 + 1 {
        assert!(!order.is_overrun());
        assert!(order.may(mark("bob", cid), at(10)).is_err());
    }
    assert!(order.is_overrun());
    let mut order = Order::default();
    order.pause(&busy(None), at(10), at(0));
    for cid in 1..=REFUSED_MAX as u64 + 1 {
        assert!(!order.is_overrun());
        assert!(order.may(mark(&format!("user-{cid}"), cid), at(1)).is_err());
    }
    assert!(order.is_overrun());
}

/// Client that repeats refused messages at once, and a shard leader that refuses messages at
/// random. A refusal also applies to all later messages in flight, as in a session.
#[derive(Default)]
struct World {
    order: Order,
    now: Duration,
    next: u64,
    wire: VecDeque<u64>,
    under_way: VecDeque<u64>,
    refusals: VecDeque<u64>,
    accepted: Vec<u64>,
}

impl World {
    fn step(&mut self, die: u8) {
        // The whole test takes less time than the wait for a missing message.
        self.now += at(u64::from(die % 2));
        match die % 16 {
            0..=4 => {
                self.next += 1;
                self.wire.push_back(self.next);
            }
            5..=7 => self.arrive(),
            8 => self.find_no_slot(),
            9 | 10 => self.accept(),
            11 => self.refuse(),
            12 => self.order.pause(&busy(None), at(3), self.now),
            _ => self.wire.extend(self.refusals.pop_front()),
        }
        self.order.check();
    }

    fn arrive(&mut self) {
        let Some(cid) = self.wire.pop_front() else { return };
        match send(&mut self.order, mark("bob", cid), self.now) {
            true => self.under_way.push_back(cid),
            false => self.refusals.push_back(cid),
        }
    }

    fn find_no_slot(&mut self) {
        let Some(cid) = self.wire.pop_front() else { return };
        if self.order.may(mark("bob", cid), self.now).is_ok() {
            self.order.put_off(mark("bob", cid), &busy(Some(1)), Cause::NoSlot, self.now);
        }
        self.refusals.push_back(cid);
    }

    fn accept(&mut self) {
        let Some(cid) = self.under_way.pop_front() else { return };
        self.order.answered(mark("bob", cid), None, self.now);
        self.accepted.push(cid);
    }

    fn refuse(&mut self) {
        for cid in std::mem::take(&mut self.under_way) {
            self.order.answered(mark("bob", cid), Some(&busy(None)), self.now);
            self.refusals.push_back(cid);
        }
    }
}

proptest! {
    #[test]
    fn the_order_of_first_sending_is_the_order_of_acceptance(
        dice in prop::collection::vec(any::<u8>(), 0..400),
    ) {
        let mut world = World::default();
        for die in dice {
            world.step(die);
        }
        while world.accepted.len() < usize::try_from(world.next).unwrap() {
            world.now += at(1);
            world.wire.extend(std::mem::take(&mut world.refusals));
            for _ in 0..world.wire.len() {
                world.arrive();
            }
            world.accept();
            world.order.check();
        }
        prop_assert_eq!(world.accepted, (1..=world.next).collect::<Vec<_>>());
        prop_assert_eq!((world.order.without_slot(), world.order.due()), (0, None));
    }
}
