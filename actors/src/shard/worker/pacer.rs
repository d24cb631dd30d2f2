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
}
