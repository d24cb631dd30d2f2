//! Queue delay: doubles the windows while the shard workers are prompt, and halves them otherwise.
//!
//! A timer on each worker's thread fires late by the time that all other work waits there. It runs
//! only while a heavy account sends beside others, so each flood begins with the smallest window.

use std::sync::Mutex;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::Duration;

use tokio::sync::Notify;

use super::lock;
use super::rules::DOUBLINGS_MAX;

/// Time between two measurements.
const EVERY: Duration = Duration::from_millis(5);
/// Delay from which a worker is late: 2 ms, and the resolution of its timers.
const LATE: Duration = Duration::from_millis(3);
/// Time without a late worker after which the windows double.
const CALM: Duration = Duration::from_secs(1);
/// Time after the last request of a heavy account for which the measurement goes on.
const WANTED_FOR: Duration = Duration::from_secs(3);

/// Measurement of all workers.
#[derive(Debug, Default)]
pub(super) struct QueueDelay {
    doublings: AtomicU8,
    times: Mutex<Times>,
    wanted: Notify,
}

#[derive(Debug, Default)]
struct Times {
    wanted_until: Duration,
    /// Time of the last late worker or doubling.
    calm_since: Duration,
}

impl QueueDelay {
    pub(super) fn doublings(&self) -> u8 {
        self.doublings.load(Ordering::Relaxed)
    }

    /// Starts or prolongs the measurement.
    pub(super) fn want(&self, now: Duration) {
        let mut times = lock(&self.times);
        if times.wanted_until <= now {
            times.calm_since = now;
        }
        times.wanted_until = now + WANTED_FOR;
        self.wanted.notify_waiters();
    }

    /// Measures this thread whenever that is wanted. Never returns.
    pub(super) async fn measure(&self, now: impl Fn() -> Duration) {
        loop {
            self.wanted.notified().await;
            loop {
                let due = now() + EVERY;
                tokio::time::sleep(EVERY).await;
                if !self.record(now().saturating_sub(due), now()) {
                    break;
                }
            }
        }
    }

    /// Takes one measurement. Returns whether further ones are wanted.
    fn record(&self, delay: Duration, now: Duration) -> bool {
        let mut times = lock(&self.times);
        let is_wanted = now < times.wanted_until;
        let doublings = match self.doublings() {
            _ if !is_wanted => 0,
            before if delay >= LATE => before.saturating_sub(1),
            before if now >= times.calm_since + CALM => DOUBLINGS_MAX.min(before + 1),
            _ => return true,
        };
        times.calm_since = now;
        self.doublings.store(doublings, Ordering::Relaxed);
        is_wanted
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn windows_double_after_each_calm_second_and_halve_with_each_delay() {
        let delay = QueueDelay::default();
        let steps = [(500, 0), (1_499, 0), (1_500, 0), (2_500, 2), (2_600, 3), (3_500, 0)];
        let doublings = steps.map(|(now, late)| {
            delay.want(Duration::from_millis(now));
            assert!(delay.record(Duration::from_millis(late), Duration::from_millis(now)));
            delay.doublings()
        });
        assert_eq!(doublings, [0, 0, 1, 2, 1, 1]);
        assert!(!delay.record(Duration::ZERO, Duration::from_millis(3_500) + WANTED_FOR));
        assert_eq!(delay.doublings(), 0);
    }
}
