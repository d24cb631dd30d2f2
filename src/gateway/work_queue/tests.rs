//! Work queue tests: order of the permits, and the window beside fast and slow leaders.

use std::collections::VecDeque;

use super::*;

impl Place {
    /// Returns a place in a queue of its own.
    pub(in crate::gateway) fn alone() -> Self {
        Self::new(&Arc::default(), Waker::noop().clone())
    }
}

const fn at(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

fn places(queue: &Arc<WorkQueue>, work: Work, count: usize, ms: u64) -> Vec<Place> {
    let place = |_| {
        let mut place = Place::new(queue, Waker::noop().clone());
        place.request(work, at(ms));
        place
    };
    (0..count).map(place).collect()
}

/// Lets a leader that needs `each` for one login serve a crowd. Returns the time until the last
/// login, and the longest time of one.
fn storm(crowd: usize, each: Duration, distance: Duration) -> (Duration, Duration) {
    let queue = Arc::default();
    let mut waiting = VecDeque::from(places(&queue, Work::Login, crowd, 0));
    let (mut working, mut now, mut free_at, mut longest) = (VecDeque::new(), at(0), at(0), at(0));
    loop {
        while let Some(place) = waiting.pop_front_if(|place| place.request(Work::Login, now)) {
            free_at = free_at.max(now) + each;
            working.push_back((free_at + distance, place));
            longest = longest.max(free_at + distance - now);
        }
        let Some((done_at, mut place)) = working.pop_front() else { break };
        now = done_at;
        place.finish(now);
    }
    assert!(waiting.is_empty() && queue.lock().working == 0);
    (now, longest)
}

#[test]
fn a_slow_leader_stays_busy_and_has_a_short_queue() {
    let (took, longest) = storm(5_000, at(4), at(50));
    assert!(took < at(21_000) && longest < PERMIT_LIFE, "{took:?}, {longest:?}");
}

#[test]
fn a_fast_leader_at_a_distance_gets_a_large_window() {
    let (took, _) = storm(20_000, Duration::from_micros(50), at(150));
    assert!(took < at(2_500), "{took:?}");
}

#[test]
fn connected_clients_go_first_and_watches_do_not_starve() {
    let queue = Arc::default();
    let working = places(&queue, Work::Login, WINDOW_MIN, 0);
    let kinds = [Work::Watches, Work::Login, Work::CatchUp, Work::Reattachment];
    let _waiting = kinds.map(|work| places(&queue, work, 20, 0));
    drop(working);
    assert_eq!(kinds.map(|work| queue.waiting(work)), [12, 4, 0, 0]);
}

#[test]
fn the_newest_handshake_goes_first() {
    let queue = Arc::default();
    let mut working = places(&queue, Work::Login, WINDOW_MIN, 0);
    let mut handshakes = places(&queue, Work::Handshake, 2, 0);
    working.pop();
    let admitted = handshakes.iter_mut().map(|place| place.request(Work::Handshake, at(1)));
    assert_eq!(admitted.collect::<Vec<_>>(), [false, true]);
}

#[test]
fn slow_handshakes_leave_permits_for_other_work() {
    let queue = Arc::default();
    let working = places(&queue, Work::Login, WINDOW_MIN, 0);
    let handshakes = places(&queue, Work::Handshake, 100, 0);
    drop(working);
    assert_eq!(queue.waiting(Work::Handshake), 100 - HANDSHAKES_MAX);
    assert!(Place::new(&queue, Waker::noop().clone()).request(Work::Reattachment, at(1)));
    drop(handshakes);
    assert_eq!(queue.lock().handshakes, 0);
}

#[test]
fn a_connection_keeps_one_place_when_its_work_changes() {
    let queue = Arc::default();
    let mut working = places(&queue, Work::Watches, WINDOW_MIN, 0);
    assert!(!working[0].request(Work::Watches, at(1)), "further watches wait for the first ones");
    assert!(working[0].request(Work::Reattachment, at(1)), "an attachment does not");
    let mut late = places(&queue, Work::Watches, 2, 0);
    assert!(!late[1].request(Work::Reattachment, at(2)));
    working.pop();
    assert!(late[1].request(Work::Reattachment, at(3)) && !late[0].request(Work::Watches, at(3)));
    late.pop();
    // The last place has a permit that it has never used.
    drop((late, working));
    assert!(queue.lock().working == 0 && !queue.lock().has_waiters());
}

#[test]
fn the_window_starts_small_after_a_pause() {
    let queue = Arc::default();
    let mut first = places(&queue, Work::Login, 200, 0);
    first.iter_mut().take(WINDOW_MIN).for_each(|place| place.finish(at(100)));
    assert_eq!(queue.waiting(Work::Login), 200 - 3 * WINDOW_MIN);
    drop(first);
    let _second = places(&queue, Work::Login, 200, 1_100);
    assert_eq!(queue.waiting(Work::Login), 200 - WINDOW_MIN);
}
