//! Clock: the only code that reads the system's clocks.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use rustix::time::{ClockId, clock_gettime};

use crate::ids::{Timestamp, millis};

/// Clocks of one node. Simulations and tests have their own.
pub trait Clock: Send + Sync {
    /// Reads the monotonic clock.
    fn monotonic(&self) -> Instant;

    /// Reads the wall clock.
    fn wall(&self) -> Timestamp;

    /// Reads the processor time that the calling thread has used. Simulated threads use none.
    fn processor_time(&self) -> Duration {
        Duration::ZERO
    }
}

struct System;

impl Clock for System {
    fn monotonic(&self) -> Instant {
        monotonic()
    }

    fn wall(&self) -> Timestamp {
        wall()
    }

    fn processor_time(&self) -> Duration {
        clock_gettime(ClockId::ThreadCPUTime).try_into().unwrap_or_default()
    }
}

/// Returns the clocks of the system.
#[must_use]
pub fn system() -> Arc<dyn Clock> {
    Arc::new(System)
}

/// Offset of the wall clock in milliseconds. Only tests of wrong clocks set it.
static WALL_OFFSET_MS: AtomicI64 = AtomicI64::new(0);

/// Sets the offset of this process's wall clock from the system's, in milliseconds. For tests.
pub fn set_wall_offset(offset_ms: i64) {
    WALL_OFFSET_MS.store(offset_ms, Ordering::Relaxed);
}

/// Reads the wall clock.
#[must_use]
#[expect(clippy::disallowed_methods, reason = "the one reader of the clock")]
pub fn wall() -> Timestamp {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    Timestamp(millis(since).saturating_add_signed(WALL_OFFSET_MS.load(Ordering::Relaxed)))
}

/// Reads the monotonic clock.
#[must_use]
#[expect(clippy::disallowed_methods, reason = "the one reader of the clock")]
pub fn monotonic() -> Instant {
    Instant::now()
}

/// Returns the time until the wall clock shows the next multiple of `every`.
///
/// Periodic timers use it to expire together, also with those of other nodes. After a pause, the
/// processor's caches are cold, so one wake-up for several timers costs far less than one for each.
#[must_use]
pub fn until_multiple(every: Duration) -> Duration {
    until_phase(every, Duration::ZERO)
}

/// Like `until_multiple`, but for the times `phase` before the multiples.
#[must_use]
#[expect(clippy::disallowed_methods, reason = "the one reader of the clock")]
pub(crate) fn until_phase(every: Duration, phase: Duration) -> Duration {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    rest_of_period(since + phase, every)
}

/// Returns the time since the wall clock showed a multiple of `every`.
#[expect(clippy::disallowed_methods, reason = "the one reader of the clock")]
pub(crate) fn since_multiple(every: Duration) -> Duration {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    Duration::from_nanos_u128(since.as_nanos().checked_rem(every.as_nanos()).unwrap_or_default())
}

/// Blocks a thread so that its work collects. Unlike in a wait, new work does not wake the thread.
#[expect(clippy::disallowed_methods, reason = "the pause waits for no condition")]
pub(crate) fn pause(time: Duration) {
    if !time.is_zero() {
        std::thread::sleep(time);
    }
}

/// Returns the time from `now` to a multiple of `every`: between 1/8 and 9/8 of `every`. A closer
/// multiple is skipped, so that a timer that expires early does not expire twice.
fn rest_of_period(now: Duration, every: Duration) -> Duration {
    let passed = now.as_nanos().checked_rem(every.as_nanos()).unwrap_or_default();
    let rest = every - Duration::from_nanos_u128(passed);
    if rest < every / 8 { rest + every } else { rest }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_periodic_timer_expires_once_at_each_multiple() {
        let ms = Duration::from_millis;
        assert_eq!(rest_of_period(ms(7_000), ms(200)), ms(200));
        assert_eq!(rest_of_period(ms(7_130), ms(200)), ms(70), "after a late timer");
        assert_eq!(rest_of_period(ms(6_999), ms(200)), ms(201), "after an early timer");
        assert_eq!(rest_of_period(ms(7_000), Duration::ZERO), Duration::ZERO);
    }
}
