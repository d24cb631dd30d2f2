//! Load limit tests: all capacity is returned, in any order of events.

use proptest::prelude::{any, prop};
use proptest::{prop_assert, prop_assert_eq, proptest};

use super::*;

const MOST: usize = 16_384;

fn at(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

/// Takes all free capacity, and returns the number of messages.
fn fill(share: &mut Share) -> usize {
    let before = share.in_flight;
    while share.room(MOST).is_ok() {
        share.take();
    }
    share.in_flight - before
}

#[test]
fn a_refused_message_gets_a_retry_time() {
    let load_limit = Arc::default();
    let (mut one, mut other) = (Share::of(&load_limit), Share::of(&load_limit));
    assert_eq!(fill(&mut one), LIMIT_MIN);
    assert_eq!(
        other.room(MOST),
        Ok(()),
        "a connection without messages in flight can always send one"
    );
    assert_eq!(
        one.room(LIMIT_MIN + 1),
        Err(WAIT_MIN),
        "a connection with many messages in flight cannot send more"
    );
    assert_eq!(other.room(LIMIT_MIN), Err(WAIT_MIN), "the limit of the node has no exception");
    other.take();
    assert_eq!(other.room(MOST), Err(WAIT_MIN), "all connections share the limit");
    one.give_back();
    one.give_back();
    assert_eq!(other.room(MOST), Ok(()));
}

#[test]
fn the_limit_follows_the_answer_rate() {
    let load_limit = Arc::default();
    let mut share = Share::of(&load_limit);
    for second in 1..=3 {
        for _ in 0..9_000 {
            share.take();
            share.give_back();
            share.answered(at(second * 1_000));
        }
    }
    assert!((8_990..=9_001).contains(&fill(&mut share)), "{}", share.in_flight);
    drop(share);
    assert_eq!(load_limit.slots(5_000), 4_375);
    let mut share = Share::of(&load_limit);
    // For some seconds, the node answers only one message per second.
    for second in 4..=20 {
        share.take();
        share.give_back();
        share.answered(at(second * 1_000));
    }
    assert_eq!(fill(&mut share), LIMIT_MIN, "an earlier rate does not count");
}

#[test]
fn retry_times_grow_with_the_waiting_messages() {
    let load_limit = Arc::default();
    let (mut one, mut other) = (Share::of(&load_limit), Share::of(&load_limit));
    fill(&mut one);
    other.take();
    one.without_slot(LIMIT_MIN);
    assert_eq!(other.room(MOST), Err(WAIT_MIN + Duration::from_secs(1)));
    other.without_slot(LIMIT_MIN * 1_000);
    assert_eq!(other.room(MOST), Err(WAIT_MAX));
    other.without_slot(0);
    drop((one, other));
    assert_eq!(load_limit.wait(), WAIT_MIN);
    assert_eq!(load_limit.in_flight.load(Ordering::Relaxed), 0, "all capacity is returned");
}

/// Expected number of messages of a connection, in flight and waiting for capacity.
#[derive(Debug, Clone, Copy, Default)]
struct ExpectedLoad {
    in_flight: usize,
    waiting: usize,
}

/// Connections, each with its expected numbers.
struct World {
    load_limit: Arc<LoadLimit>,
    most: usize,
    now: Duration,
    sockets: Vec<(Share, ExpectedLoad)>,
}

impl World {
    fn has(&self) -> ExpectedLoad {
        let has = self.sockets.iter().map(|(_, has)| has);
        let sum = |all: ExpectedLoad, one: &ExpectedLoad| ExpectedLoad {
            in_flight: all.in_flight + one.in_flight,
            waiting: all.waiting + one.waiting,
        };
        has.fold(ExpectedLoad::default(), sum)
    }

    fn step(&mut self, what: u8, who: usize, count: usize) {
        let all = self.has();
        let who = who % self.sockets.len();
        let (share, has) = &mut self.sockets[who];
        match what % 8 {
            // Sends several messages. Those without capacity wait.
            0..=3 => {
                let mut refused = 0;
                for _ in 0..count {
                    match share.room(self.most) {
                        Ok(()) => {
                            share.take();
                            has.in_flight += 1;
                        }
                        Err(wait) => {
                            assert!((WAIT_MIN..=WAIT_MAX).contains(&wait), "{wait:?}");
                            refused += 1;
                        }
                    }
                }
                let room = self.most.saturating_sub(all.in_flight);
                assert!(
                    count - refused <= room,
                    "{count} sent, {refused} refused, capacity for {room}"
                );
                assert!(
                    room == 0 || count == 0 || has.in_flight > 0,
                    "a connection without messages in flight can send one"
                );
                has.waiting = refused;
                share.without_slot(refused);
            }
            4 | 5 => {
                for _ in 0..count.min(has.in_flight) {
                    share.give_back();
                    has.in_flight -= 1;
                    if what % 8 == 4 {
                        share.answered(self.now);
                    }
                }
            }
            6 => {
                has.waiting = count % 7 * has.waiting / 7;
                share.without_slot(has.waiting);
            }
            _ => self.sockets[who] = (Share::of(&self.load_limit), ExpectedLoad::default()),
        }
    }
}

proptest! {
    #[test]
    fn all_capacity_is_returned_in_any_order_of_events(
        most in prop::sample::select(vec![1_usize, 7, 300, LIMIT_MIN, 5_000, 16_384]),
        steps in prop::collection::vec((any::<u8>(), any::<usize>(), 0_usize..1_500), 0..200),
    ) {
        let load_limit = Arc::default();
        let sockets = (0..9).map(|_| (Share::of(&load_limit), ExpectedLoad::default())).collect();
        let mut world =
            World { load_limit: Arc::clone(&load_limit), most, now: Duration::ZERO, sockets };
        for (what, who, count) in steps {
            world.now += at(count as u64);
            world.step(what, who, count);
            let (has, figures) = (world.has(), load_limit.figures());
            prop_assert_eq!((figures.in_flight, figures.without_slot), (has.in_flight, has.waiting));
            prop_assert!(has.in_flight <= most, "{} of {}", has.in_flight, most);
            prop_assert!((WAIT_MIN..=WAIT_MAX).contains(&load_limit.wait()));
            prop_assert!(load_limit.slots(most) <= most);
        }
        world.sockets.clear();
        let figures = load_limit.figures();
        prop_assert_eq!((figures.in_flight, figures.without_slot), (0, 0));
    }
}
