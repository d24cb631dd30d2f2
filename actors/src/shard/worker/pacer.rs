//! Pacer: no delay while a shard worker is idle, a steady rate while it is busy.

use std::time::Duration;

use crate::rate_limit::charge;

/// Rate limiter for one kind of work.
#[derive(Debug)]
pub(super) struct Pacer {
    /// Time between two permits under load.
    every: Duration,
    /// Number of permits available at once after an idle time.
    burst: u32,
    /// Time at which the permits granted so far would be used up at the steady rate.
    due: Duration,
}

impl Pacer {
    pub(super) const fn new(every: Duration, burst: u32) -> Self {
        Self { every, burst, due: Duration::ZERO }
    }

    /// Grants the next permit. Returns the time to wait before using it.
    pub(super) fn next(&mut self, now: Duration) -> Duration {
        let (due, wait) = charge(self.due, now, self.every, self.every * self.burst);
        self.due = due;
        wait
    }
}

/// Flush scheduling: at most one queued `Flush` message and one running timer.
#[derive(Debug)]
pub(super) struct Flushes {
    pacer: Pacer,
    queued: bool,
    timed: bool,
}

impl Flushes {
    pub(super) const fn new(pacer: Pacer) -> Self {
        Self { pacer, queued: false, timed: false }
    }

    /// Requests a rate-limited flush. Returns the time to wait before sending it, or `None` if a
    /// flush is already scheduled.
    pub(super) fn paced(&mut self, now: Duration) -> Option<Duration> {
        if self.queued || self.timed {
            return None;
        }
        let wait = self.pacer.next(now);
        (self.queued, self.timed) = (wait.is_zero(), !wait.is_zero());
        Some(wait)
    }

    /// Requests a flush without rate limit. Returns whether to queue it.
    pub(super) const fn at_once(&mut self) -> bool {
        !std::mem::replace(&mut self.queued, true)
    }

    /// Requests a flush by timer. Returns whether to start the timer.
    pub(super) const fn later(&mut self) -> bool {
        !std::mem::replace(&mut self.timed, true)
    }

    /// Records that the queued flush has arrived.
    pub(super) const fn came(&mut self) {
        self.queued = false;
    }

    /// Records that the timer's flush has arrived.
    pub(super) const fn came_in_time(&mut self) {
        self.timed = false;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_idle_worker_has_no_delay_and_a_busy_one_a_steady_rate() {
        const EVERY: Duration = Duration::from_millis(2);
        const BURST: u32 = 8;
        let (mut pacer, mut now) = (Pacer::new(EVERY, BURST), Duration::from_secs(1));
        for _ in 0..BURST {
            assert_eq!(pacer.next(now), Duration::ZERO);
        }
        let (from, mut granted) = (now, 0);
        while now - from < Duration::from_secs(1) {
            now += pacer.next(now);
            granted += 1;
        }
        assert!((490..=520).contains(&granted), "{granted} in a second");
        now += EVERY * BURST;
        assert_eq!(pacer.next(now), Duration::ZERO);
    }

    #[test]
    fn only_one_flush_is_scheduled_at_a_time() {
        const PACE: Duration = Duration::from_millis(2);
        let mut flushes = Flushes::new(Pacer::new(PACE, 1));
        let now = Duration::from_secs(1);
        assert_eq!(flushes.paced(now), Some(Duration::ZERO));
        assert_eq!(flushes.paced(now), None, "a flush is queued");
        flushes.came();
        assert_eq!(flushes.paced(now), Some(PACE));
        for _ in 0..1000 {
            assert!(flushes.at_once());
            assert!(!flushes.at_once());
            flushes.came();
            assert_eq!(flushes.paced(now), None, "a timer is running");
            assert!(!flushes.later());
        }
        flushes.came_in_time();
        assert_eq!(flushes.paced(now + PACE), Some(PACE), "the other flushes used no permits");
    }
}
