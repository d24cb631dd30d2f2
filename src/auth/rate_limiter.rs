//! Rate limiter: limits how often each key, such as a user or an IP address, may act.
//!
//! Stores a fixed number of cells. Keys are hashed to cells with a random secret of this process.
//! So memory is bounded for any number of keys, and an attacker cannot choose a key that shares the
//! cell of another user. Two keys can share a cell by chance.
//!
//! Why not the crate `governor`: here an attempt can be returned, because a correct password is not
//! a guess, and the current time is an argument.

use std::hash::{BuildHasher, Hash, RandomState};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use actors::ids::Timestamp;
use actors::rate_limit::charge;

/// Number of cells, 8 bytes each. The operating system allocates only pages that are written.
const CELLS: usize = 1 << 16;

/// Rate limiter for any number of keys.
#[derive(Debug)]
pub(crate) struct RateLimiter {
    /// For each cell, the time at which its full burst is available again, in microseconds since
    /// the Unix epoch.
    cells: Mutex<Box<[u64]>>,
    hasher: RandomState,
    interval: Duration,
    burst: Duration,
}

impl RateLimiter {
    /// Allows `burst` attempts at once, and one more after each `interval`.
    #[must_use]
    pub(crate) fn new(interval: Duration, burst: u32) -> Self {
        let interval = interval.max(Duration::from_micros(1));
        Self {
            cells: Mutex::new(vec![0; CELLS].into_boxed_slice()),
            hasher: RandomState::new(),
            interval,
            burst: interval.saturating_mul(burst.max(1)),
        }
    }

    /// Takes one attempt. If none is left, returns the time until the next one.
    pub(crate) fn take<K: Hash>(&self, key: &K, now: Timestamp) -> Result<(), Duration> {
        self.take_many(key, 1, now)
    }

    /// Takes all of `count` attempts, or returns the time until that many are left.
    pub(crate) fn take_many<K: Hash>(
        &self,
        key: &K,
        count: u32,
        now: Timestamp,
    ) -> Result<(), Duration> {
        let (now, cost) = (Duration::from_millis(now.0), self.interval.saturating_mul(count));
        self.with_cell(key, |cell| {
            // Limits the effect of a clock that is set back: a key waits at most for the time of
            // one burst.
            let free_at = Duration::from_micros(*cell).min(now.saturating_add(self.burst));
            let (free_at, wait) = charge(free_at, now, cost, self.burst);
            if !wait.is_zero() {
                return Err(wait);
            }
            *cell = micros(free_at);
            Ok(())
        })
    }

    /// Returns an attempt that should not count.
    pub(crate) fn give_back<K: Hash>(&self, key: &K) {
        self.with_cell(key, |cell| *cell = cell.saturating_sub(micros(self.interval)));
    }

    fn with_cell<K: Hash, T>(&self, key: &K, act: impl FnOnce(&mut u64) -> T) -> T {
        let place = usize::try_from(self.hasher.hash_one(key) % CELLS as u64).unwrap_or_default();
        // A poisoned lock is safe to use: a panic cannot leave a number half written.
        let mut cells = self.cells.lock().unwrap_or_else(PoisonError::into_inner);
        act(&mut cells[place])
    }
}

fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: Timestamp = Timestamp(1_800_000_000_000);

    fn at(ms: u64) -> Timestamp {
        Timestamp(START.0 + ms)
    }

    #[test]
    fn a_burst_passes_and_then_one_each_interval() {
        let rate_limiter = RateLimiter::new(Duration::from_secs(6), 3);
        for _ in 0..3 {
            assert_eq!(rate_limiter.take(&"alice", at(0)), Ok(()));
        }
        assert_eq!(rate_limiter.take(&"alice", at(0)), Err(Duration::from_secs(6)));
        assert_eq!(rate_limiter.take(&"alice", at(5_999)), Err(Duration::from_millis(1)));
        assert_eq!(rate_limiter.take(&"alice", at(6_000)), Ok(()));
        assert_eq!(rate_limiter.take(&"alice", at(6_000)), Err(Duration::from_secs(6)));
    }

    #[test]
    fn keys_do_not_slow_each_other() {
        let rate_limiter = RateLimiter::new(Duration::from_secs(6), 1);
        assert_eq!(rate_limiter.take(&"alice", at(0)), Ok(()));
        let free =
            (0..100).filter(|i| rate_limiter.take(&format!("user-{i}"), at(0)).is_ok()).count();
        assert!(free > 95, "{free}");
    }

    #[test]
    fn a_try_given_back_can_be_taken_again() {
        let rate_limiter = RateLimiter::new(Duration::from_secs(6), 1);
        for _ in 0..10 {
            assert_eq!(rate_limiter.take(&"alice", at(0)), Ok(()));
            rate_limiter.give_back(&"alice");
        }
    }

    #[test]
    fn a_clock_set_back_locks_nobody_out_for_long() {
        let rate_limiter = RateLimiter::new(Duration::from_secs(6), 1);
        assert_eq!(rate_limiter.take(&"alice", at(86_400_000)), Ok(()));
        assert_eq!(rate_limiter.take(&"alice", at(0)), Err(Duration::from_secs(6)));
    }
}
