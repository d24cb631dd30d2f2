//! Load limit tests: the delay is bounded at any speed, and all capacity is returned.

use std::collections::VecDeque;

use proptest::prelude::{any, prop};
use proptest::{prop_assert, prop_assert_eq, proptest};

use super::capacity::PROBES;
use super::*;

const MOST: usize = 16_384;

fn at(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

/// Takes all free capacity, and returns the number of messages.
fn fill(share: &mut Share, now: Duration) -> usize {
    std::iter::from_fn(|| share.take(MOST, now).ok()).count()
}

/// Offers ten times the `rate` of a cluster whose commits take `commit_ms`. Returns the answers per
/// second and the longest delay of the second minute.
fn overload(rate: u64, commit_ms: u64) -> (u64, Duration) {
    let (mut share, mut queue) = (Share::of(&Arc::default()), VecDeque::new());
    let (mut answers, mut longest) = (0, Duration::ZERO);
    for ms in (0..120_000).step_by(100) {
        let now = at(ms);
        queue.extend((0..rate).map_while(|_| share.take(MOST, now).ok()).map(|()| now));
        for _ in 0..rate / 10 {
            let Some(since) = queue.pop_front_if(|since| *since + at(commit_ms) <= now) else {
                break;
            };
            share.give_back(since, true, now);
            if ms >= 60_000 {
                (answers, longest) = (answers + 1, longest.max(now.saturating_sub(since)));
            }
        }
    }
    (answers / 60, longest)
}

#[test]
fn a_cluster_of_any_speed_stays_busy_with_a_short_queue() {
    for rate in [10, 100, 3_000] {
        let (answered, longest) = overload(rate, 0);
        assert!(answered == rate && longest < at(2_200), "{rate}: {answered}, {longest:?}");
    }
}

#[test]
fn slow_commits_alone_do_not_lower_the_throughput() {
    let (answered, longest) = overload(100, 3_500);
    assert!(answered == 100 && longest < at(8_500), "{answered}, {longest:?}");
}

#[test]
fn a_burst_is_admitted_unless_the_node_was_just_overloaded() {
    let load_limit = Arc::default();
    let burst = |now| {
        let mut share = Share::of(&load_limit);
        let admitted = fill(&mut share, now);
        assert_eq!(share.take(2 * MOST, now + BURST), Err(WAIT_MIN), "nothing was answered");
        admitted
    };
    assert_eq!([0, 5_000, 60_000].map(at).map(burst), [MOST / 8 * 7, PROBES, MOST / 8 * 7]);
}

#[test]
fn busy_senders_do_not_exclude_quiet_ones() {
    let load_limit = Arc::default();
    let [mut flood, mut busy] = [(); 2].map(|()| Share::of(&load_limit));
    fill(&mut flood, at(0));
    assert_eq!(fill(&mut busy, BURST), 1);
    busy.give_back(BURST, true, BURST);
    assert_eq!(fill(&mut busy, BURST), 0, "it has asked for more than one");
    let mut quiet: Vec<Share> = (0..100).map(|_| Share::of(&load_limit)).collect();
    let admitted = quiet.iter_mut().filter_map(|share| share.take(MOST, BURST).ok()).count();
    assert_eq!(admitted, PROBES, "their number follows the capacity, too");
}

#[test]
fn retry_times_grow_with_the_waiting_messages() {
    let mut share = Share::of(&Arc::default());
    for ms in (0..1_000).step_by(10) {
        share.take(1, at(ms)).unwrap();
        share.give_back(at(ms), true, at(ms + 10));
    }
    share.take(1, at(1_000)).unwrap();
    let waits = [0, 100, 100_000].map(|waiting| {
        share.without_slot(waiting);
        share.take(1, at(1_000)).unwrap_err()
    });
    assert_eq!(waits, [WAIT_MIN, WAIT_MIN + at(1_000), WAIT_MAX]);
}

proptest! {
    #[test]
    fn all_capacity_is_returned_in_any_order_of_events(
        most in prop::sample::select(vec![1_usize, 7, 300, MOST]),
        steps in prop::collection::vec((any::<u8>(), 0_usize..9, 0_usize..200), 0..200),
    ) {
        let load_limit = Arc::default();
        let mut shares: Vec<Share> = (0..9).map(|_| Share::of(&load_limit)).collect();
        let mut now = Duration::ZERO;
        for (what, who, count) in steps {
            let (share, since) = (&mut shares[who], now);
            now += at(10 * count as u64);
            match what % 8 {
                0..=3 => for wait in (0..count).filter_map(|_| share.take(most, now).err()) {
                    prop_assert!((WAIT_MIN..=WAIT_MAX).contains(&wait));
                },
                4 | 5 => for _ in 0..count.min(share.in_flight) {
                    share.give_back(since, what % 8 == 4, now);
                },
                6 => share.without_slot(count),
                _ => *share = Share::of(&load_limit),
            }
            let in_flight: usize = shares.iter().map(|share| share.in_flight).sum();
            prop_assert_eq!(load_limit.figures().in_flight, in_flight);
            prop_assert!(in_flight <= most);
        }
        shares.clear();
        let load = load_limit.lock();
        prop_assert_eq!((load.figures.in_flight, load.figures.without_slot, load.quiet), (0, 0, 0));
    }
}
