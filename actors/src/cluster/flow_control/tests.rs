//! Tests of the flow control: of one end, and of both ends with a simulated line between them.

use std::collections::VecDeque;

use proptest::prelude::{prop_assert, prop_assert_eq};
use proptest::proptest;
use xxhash_rust::xxh3::xxh3_64;

use super::*;
use crate::cluster::frame::FRAME_BYTES_MAX;

impl Credit {
    /// Records a round trip whose way back has no queue. Its time is that of the last `sample`.
    fn round_trip(&mut self, rtt: Duration) {
        let ended = self.sampled.map_or(Duration::ZERO, |(at, _)| at);
        self.note_fullness();
        self.measure(Trip { ended, duration: rtt, inward_delay: 0, bytes: 0 });
    }
}

fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

#[test]
fn a_frozen_peer_gets_no_more_than_the_credit() {
    let mut credit = Credit::default();
    let mut queued = [0_u64; 3];
    for class in Class::ALL {
        while credit.admits(class) {
            credit.sent(class, 1_000);
            queued[class.index()] += 1_000;
        }
    }
    assert!(queued[0] < CONTROL_BYTES_MAX + 1_000);
    assert!(queued[1] < CREDIT_BYTES_MIN + 1_000);
    assert!(queued[2] < CREDIT_BYTES_MIN / 4 + 1_000);
    assert_eq!(credit.under_way_in_all(), queued.iter().sum::<u64>());
}

#[test]
fn credit_follows_what_the_peer_drains() {
    let mut credit = Credit::default();
    let limit = |credit: &mut Credit| {
        let mut queued = 0;
        while credit.admits(Class::Normal) {
            credit.sent(Class::Normal, 1_024);
            queued += 1_024;
        }
        queued
    };
    let mut total = limit(&mut credit);
    credit.sample(ms(0));
    // The peer receives nothing while packets are refused. The limit falls to its minimum.
    for tick in 1..20 {
        assert!(!credit.admits(Class::Normal));
        credit.sample(ms(150 * tick));
    }
    credit.taken([0, total, 0]);
    let least = limit(&mut credit);
    assert_eq!(least, CREDIT_BYTES_MIN);
    total += least;
    // The peer receives 100 MB/s. The limit rises to its maximum.
    let mut now = 150 * 20;
    for _ in 0..40 {
        for _ in 0..15 {
            credit.taken([0, total, 0]);
            total += limit(&mut credit);
        }
        now += 10;
        credit.sample(ms(now));
    }
    credit.taken([0, total, 0]);
    assert_eq!(limit(&mut credit), CREDIT_BYTES_MAX);
}

#[test]
fn an_idle_link_keeps_its_credit() {
    let mut credit = Credit::default();
    credit.round_trip(ms(1));
    for tick in 0..100 {
        credit.sample(ms(150 * tick));
    }
    credit.sent(Class::Normal, CREDIT_BYTES_NEAR - 1);
    assert!(credit.admits(Class::Normal));
}

#[test]
fn a_queue_is_a_delay_and_a_distance_is_none() {
    let mut credit = Credit::default();
    credit.round_trip(ms(300));
    credit.sent(Class::Normal, CREDIT_BYTES_MIN);
    assert!(!credit.admits(Class::Normal), "a distant link begins with the minimum");
    credit.round_trip(ms(300));
    assert_eq!(credit.queue_delay(), ms(0));
    credit.round_trip(ms(550));
    assert_eq!(credit.queue_delay(), ms(250));
}

#[test]
fn a_busy_link_is_emptied_once_to_tell_a_new_distance_from_a_queue() {
    for (of_empty_link, queue) in [(300, 0), (20, 280)] {
        let (mut credit, mut total, mut refusals) = (Credit::default(), 0, 0);
        credit.round_trip(ms(1));
        for tick in 0..100 {
            credit.sample(ms(150 * tick));
            credit.taken([0, total, 0]);
            let admits = credit.admits(Class::Normal);
            let bytes = if admits { CREDIT_BYTES_MIN } else { 0 };
            credit.sent(Class::Normal, bytes);
            (total, refusals) = (total + bytes, refusals + u32::from(!admits));
            credit.round_trip(ms(if admits { 300 } else { of_empty_link }));
        }
        assert_eq!(credit.queue_delay(), ms(queue));
        assert!((1..=4).contains(&refusals), "{refusals} refusals");
    }
}

#[test]
fn the_credit_of_a_distant_link_grows() {
    let (mut credit, mut total) = (Credit::default(), 0);
    credit.round_trip(ms(300));
    for trip in 0..20 {
        credit.taken([0, total, 0]);
        credit.sample(ms(300 * trip));
        while credit.admits(Class::Normal) {
            credit.sent(Class::Normal, 1_024);
            total += 1_024;
        }
    }
    assert_eq!(credit.under_way_in_all(), CREDIT_BYTES_MAX);
}

#[test]
fn confirmations_are_sent_after_16_kib() {
    let mut confirmations = Confirmations::default();
    confirmations.took(Class::Normal, Confirmations::DUE - 1);
    assert!(!confirmations.is_due());
    confirmations.took(Class::Bulk, 1);
    assert!(confirmations.is_due());
    assert_eq!(confirmations.take_totals(), [0, Confirmations::DUE - 1, 1]);
    assert!(!confirmations.is_due());
}

proptest! {
    #[test]
    fn credit_stays_within_its_bounds(
        steps in proptest::collection::vec((0_u8..4, 0_usize..3, 0_u64..3_000_000), 0..200),
    ) {
        let mut credit = Credit::default();
        let mut sent = [0_u64; 3];
        let mut now = 0;
        for (what, class, amount) in steps {
            let class = Class::ALL[class];
            match what {
                0 | 1 => {
                    let before = credit.under_way(class);
                    if credit.admits(class) {
                        prop_assert!(before < CREDIT_BYTES_MAX);
                        credit.sent(class, amount);
                        sent[class.index()] += amount;
                    }
                }
                2 => credit.taken([amount, amount * 2, amount / 2]),
                _ => {
                    now += amount / 1_000;
                    credit.sample(ms(now));
                }
            }
            credit.check();
            prop_assert!(credit.under_way(class) <= sent[class.index()]);
        }
        credit.taken(sent);
        prop_assert_eq!(credit.under_way_in_all(), 0);
        prop_assert!(credit.admits(Class::Bulk));
    }
}

/// Bytes per millisecond of a line with 2 Mbit/s.
const THIN: u64 = 250;
/// The same of a line with 1 Gbit/s.
const FAST: u64 = 125_000;

/// Header and size of a frame.
struct Frame {
    arrives: Duration,
    bytes: u64,
    clock: u32,
    echo: Option<u32>,
    taken: [u64; 3],
}

/// End of a link, with its direction of the line.
#[derive(Default)]
struct End {
    credit: Credit,
    confirmations: Confirmations,
    /// Bytes per millisecond that the end wants to send, and those that wait for credit.
    load: u64,
    waiting: u64,
    /// Start of the clock, and the millionths by which it runs fast.
    offset: Duration,
    drift: u32,
    /// Newest clock of the peer minus the own one.
    heard: Option<u32>,
    frames: VecDeque<Frame>,
    busy_until: Duration,
    /// Average time between two runs of the link's thread, in milliseconds, and the next run.
    pause: u64,
    runs_at: Duration,
    probes_at: Duration,
}

/// Both ends of a link.
#[derive(Default)]
struct Line {
    ends: [End; 2],
    now: Duration,
}

/// Figures of the first end over some time.
#[derive(Debug)]
struct Seen {
    longest_trip: Duration,
    median_queue: Duration,
    /// Confirmed bytes per millisecond.
    speed: u64,
}

impl End {
    fn time(&self, now: Duration) -> Duration {
        self.offset + now + now * self.drift / 1_000_000
    }

    /// Does the work of one millisecond.
    fn step(
        &mut self,
        inward: &mut VecDeque<Frame>,
        speed: u64,
        distance: Duration,
        now: Duration,
    ) {
        self.waiting = (self.waiting + self.load).min(self.credit.queue_room());
        if now < self.runs_at {
            return;
        }
        let chance = xxh3_64(&self.time(now).as_micros().to_le_bytes());
        self.runs_at = now + ms(self.pause / 2 + chance % (self.pause + 1));
        while let Some(frame) = inward.pop_front_if(|frame| frame.arrives <= now) {
            self.receive(&frame, now);
            self.send(speed, distance, now);
        }
        self.send(speed, distance, now);
    }

    fn receive(&mut self, frame: &Frame, now: Duration) {
        self.heard = Some(frame.clock.wrapping_sub(clock(self.time(now))));
        self.credit.taken(frame.taken);
        if let Some(echo) = frame.echo {
            self.credit.measure(Trip::new(self.time(now), frame.clock, echo, frame.bytes));
        }
        self.confirmations.took(Class::Normal, frame.bytes);
    }

    fn send(&mut self, speed: u64, distance: Duration, now: Duration) {
        let is_probe = now >= self.probes_at;
        if is_probe {
            self.probes_at = now + ms(150);
            self.credit.sample(self.time(now));
        }
        let admits = self.waiting > 0 && self.credit.admits(Class::Normal);
        let room = self.credit.room(Class::Normal).min(FRAME_BYTES_MAX as u64);
        let bytes = if admits { self.waiting.min(room) } else { 0 };
        if bytes == 0 && !is_probe && !self.confirmations.is_due() {
            return;
        }
        self.waiting -= bytes;
        self.credit.sent(Class::Normal, bytes);
        self.busy_until = self.busy_until.max(now) + Duration::from_micros(bytes * 1_000 / speed);
        let (clock, taken) = (clock(self.time(now)), self.confirmations.take_totals());
        let echo = self.heard.map(|ahead| clock.wrapping_add(ahead));
        let arrives = self.busy_until + distance / 2;
        self.frames.push_back(Frame { arrives, bytes, clock, echo, taken });
    }
}

impl Line {
    /// Returns a link that has carried these loads on a fast, short line.
    fn with_loads(loads: [u64; 2]) -> Self {
        let ends = loads.map(|load| End { load, ..End::default() });
        let mut line = Self { ends, ..Self::default() };
        // The clock in the frames of this end wraps after 15 s.
        (line.ends[1].offset, line.ends[1].drift) = (Duration::from_secs(4_280), 100);
        line.run(3, FAST, ms(0));
        line
    }

    /// Runs the link for some seconds, on a line with this speed and this round trip.
    fn run(&mut self, seconds: u64, speed: u64, distance: Duration) -> Seen {
        let before = self.ends[0].credit.taken[1];
        let (mut longest_trip, mut queues) = (ms(0), Vec::new());
        for _ in 0..seconds * 1_000 {
            self.now += ms(1);
            let [first, second] = &mut self.ends;
            first.step(&mut second.frames, speed, distance, self.now);
            second.step(&mut first.frames, speed, distance, self.now);
            longest_trip = longest_trip.max(self.ends[0].credit.rtt);
            queues.push(self.ends[0].credit.queue_delay());
        }
        queues.sort_unstable();
        let speed = (self.ends[0].credit.taken[1] - before) / (seconds * 1_000);
        Seen { longest_trip, median_queue: queues[queues.len() / 2], speed }
    }
}

#[test]
fn a_line_that_becomes_thin_keeps_its_queues_short() {
    for speed in [THIN, 4 * THIN, 40 * THIN] {
        for loads in [[2, 0], [2, 2], [2, 5], [5, 2]] {
            let mut line = Line::with_loads(loads.map(|times| times * speed));
            for _ in 0..10 {
                let seen = line.run(10, speed, ms(0));
                let goes_on = seen.longest_trip < ms(1_000) && seen.speed > speed / 4;
                assert!(goes_on && seen.median_queue > SLOW, "{speed} {loads:?}: {seen:?}");
            }
        }
    }
}

#[test]
fn a_new_distance_of_a_busy_link_is_no_queue() {
    for loads in [[1_000, 0], [1_000, 1_000], [100, 1_000]] {
        let mut line = Line::with_loads(loads);
        line.run(5, FAST, ms(300));
        let seen = line.run(5, FAST, ms(300));
        assert!(
            seen.median_queue < ms(20) && seen.speed > loads[0] * 9 / 10,
            "{loads:?}: {seen:?}"
        );
    }
}

#[test]
fn late_threads_do_not_slow_a_fast_line_down() {
    for pauses in [[100, 100], [200, 200], [300, 300], [0, 400], [400, 0]] {
        let mut line = Line::with_loads([3_000, 3_000]);
        (line.ends[0].pause, line.ends[1].pause) = pauses.into();
        let seen = line.run(40, FAST, ms(0));
        assert!(seen.speed > 2_700, "{pauses:?}: {seen:?}");
    }
}

#[test]
fn drifting_clocks_make_no_queue_on_a_link_that_is_never_empty() {
    let mut line = Line::with_loads([1_000, 1_000]);
    line.ends[1].drift = 1_000;
    line.run(10, FAST, ms(300));
    for _ in 0..60 {
        let seen = line.run(5, FAST, ms(300));
        assert!(seen.median_queue <= SLOW && seen.speed > 700, "{seen:?}");
    }
}
