//! Flush pace: group commit of a busy journal, at the same times on all nodes.
//!
//! At moderate rates, a fast disk finishes each flush before the next record arrives. Each message
//! would pay for three flushes and their wake-ups. So a busy journal begins only one flush in each
//! period of the wall clock. The replicas of an entry then wait at the same time, and their answers
//! share frames. Different clocks cost only a part of this gain.
//!
//! An idle journal never pauses, nor does one whose flushes are large or take a whole period. The
//! writer also skips the pauses while a shard is hot (`crate::hot_shard`).

use std::time::Duration;

use crate::rate_limit::charge;

/// Time between the flushes of a busy journal. A message waits half of it on average.
pub(super) const PERIOD: Duration = Duration::from_millis(4);
/// Mean time between submissions below which the journal is busy.
const BUSY_EVERY: Duration = Duration::from_millis(2);
/// Number of submissions above that rate which cause no pause.
const BURST: u32 = 16;
/// Size of a flush that is efficient without a pause, in bytes.
const LARGE_BYTES: u64 = 16 * 1024;
/// Number of submissions in a flush from which a pause is useful.
const USEFUL_MIN: u32 = 3;
/// Number of useless pauses in a row that suspends them. A lone client that waits for each answer
/// would only become slower.
const USELESS_MAX: u32 = 6;
/// Time without pauses after useless ones.
const SUSPENSION: Duration = Duration::from_millis(200);

/// A finished flush.
#[derive(Debug, Clone, Copy)]
pub(super) struct Flush {
    /// Monotonic time of its beginning.
    pub(super) began: Duration,
    /// Monotonic time of its end.
    pub(super) ended: Duration,
    /// Time from the last multiple of `PERIOD` on the wall clock to its end.
    pub(super) phase: Duration,
    /// Number of submissions that shared it.
    pub(super) submissions: u32,
    /// Size of its entries, in bytes.
    pub(super) bytes: u64,
}

/// Load of the journal, which decides about its pauses.
#[derive(Debug, Default)]
pub(super) struct FlushPace {
    /// State of the rate limit for submissions.
    free_at: Duration,
    /// Number of flushes in a row that were busy, but had few submissions.
    useless: u32,
    suspended_until: Duration,
}

impl FlushPace {
    /// Returns the pause before the next flush: zero, or the rest of the period.
    pub(super) fn pause_after(&mut self, flush: Flush) -> Duration {
        let Flush { began, ended: now, phase, submissions, bytes } = flush;
        let burst = BUSY_EVERY * BURST;
        let (free_at, excess) = charge(self.free_at, now, BUSY_EVERY * submissions, burst);
        // The limit lets the pauses end soon after the load.
        self.free_at = free_at.min(now + burst * 2);
        if excess.is_zero() || bytes >= LARGE_BYTES || now < self.suspended_until {
            return Duration::ZERO;
        }
        self.useless = if submissions >= USEFUL_MIN { 0 } else { self.useless + 1 };
        if self.useless >= USELESS_MAX {
            (self.useless, self.suspended_until) = (0, now + SUSPENSION);
        }
        let began_in_period = now.saturating_sub(began) <= phase;
        if began_in_period { PERIOD.saturating_sub(phase) } else { Duration::ZERO }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FAST: Duration = Duration::from_micros(200);
    const SECOND: Duration = Duration::from_secs(1);

    fn flush(began: Duration, took: Duration, submissions: u32) -> Flush {
        let ended = began + took;
        let phase = Duration::from_nanos_u128(ended.as_nanos() % PERIOD.as_nanos());
        Flush { began, ended, phase, submissions, bytes: u64::from(submissions) * 512 }
    }

    /// Submits at a steady rate for a second. Returns the pause after each flush.
    fn pauses(pace: &mut FlushPace, from: Duration, rate: u32, took: Duration) -> Vec<Duration> {
        let mut arrivals = (0..rate).map(|n| from + SECOND * n / rate).peekable();
        let (mut now, mut pauses) = (from, Vec::new());
        while let Some(first) = arrivals.peek() {
            now = now.max(*first);
            let count = std::iter::from_fn(|| arrivals.next_if(|at| *at <= now)).count();
            let pause = pace.pause_after(flush(now, took, count.try_into().unwrap()));
            now += took + pause;
            assert!(pause.is_zero() || now.as_nanos().is_multiple_of(PERIOD.as_nanos()));
            pauses.push(pause);
        }
        pauses
    }

    #[test]
    fn three_busy_nodes_need_less_than_one_flush_for_a_message() {
        let mut pace = FlushPace::default();
        let busy = pauses(&mut pace, SECOND, 1_000, FAST);
        assert!(3 * busy.len() <= 1_000, "{} flushes", busy.len());
        assert!(busy.iter().all(|pause| *pause < PERIOD));
        let calm = pauses(&mut pace, SECOND * 2, 100, FAST);
        assert!(calm[10..].iter().all(Duration::is_zero), "the pauses end with the load");
    }

    #[test]
    fn a_low_rate_a_slow_disk_and_large_flushes_cause_no_pause() {
        for (rate, took) in [(300, FAST), (5_000, PERIOD)] {
            let pauses = pauses(&mut FlushPace::default(), SECOND, rate, took);
            assert!(pauses.iter().all(Duration::is_zero));
        }
        let pause =
            |submissions| FlushPace::default().pause_after(flush(SECOND, FAST, submissions));
        assert_eq!([31, 32].map(|count| pause(count).is_zero()), [false, true]);
    }

    #[test]
    fn a_lone_client_that_waits_for_each_answer_keeps_its_speed() {
        let (mut pace, mut now) = (FlushPace::default(), Duration::ZERO);
        for round in 0..5_000 {
            // Some flushes also have a copy or a receipt.
            now += FAST + pace.pause_after(flush(now, FAST, 1 + round % 2));
        }
        assert!(now < FAST * 6_000, "{now:?}");
    }
}
