//! Throttle: slows uploads down while messages take longer than usual.
//!
//! Owns      the speed limit of all uploads to this node, and the usual time of a message.
//! Promises  messages get the processors and the disk first. Uploads keep at least `SLOWEST`.
//! Never     slows uploads down while nobody sends messages.
//! Fails by  nothing: an upload only waits.

use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use actors::clock;
use actors::rate_limit::charge;

use crate::traffic_metrics;

/// Minimum speed of all uploads together, in bytes per second.
const SLOWEST: f64 = 16.0 * 1_048_576.0;
/// Speed from which there is no limit.
const UNLIMITED: f64 = 4.0 * 1_073_741_824.0;
/// Interval between two comparisons.
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// Time without uploads after which the mean time of the messages counts as usual.
const UNDISTURBED: Duration = Duration::from_secs(1);
/// Number of messages in an interval from which their mean time says something.
const ENOUGH: u64 = 5;
/// A message takes too long beyond this multiple of the usual time, plus `TOLERATED`.
const LONGER: f64 = 1.25;
const TOLERATED: Duration = Duration::from_micros(500);
/// Part of the speed that remains after an interval with slow messages.
const SLOWER: f64 = 0.7;
/// Growth of the speed after an interval with quick messages, and after one without messages.
const FASTER: f64 = 1.02;
const MUCH_FASTER: f64 = 1.5;
/// Growth of the usual time in an interval. The time follows a change of the load in a few minutes.
const FORGETTING: f64 = 1.000_5;

/// Speed limit of uploads.
pub(crate) struct Throttle {
    start: Instant,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    speed: Speed,
    looked: Duration,
    /// Messages at the last look, and the sum of their times.
    seen: (u64, Duration),
    /// Bytes since the last look.
    bytes: usize,
    free_at: Duration,
}

struct Speed {
    /// Bytes per second. `UNLIMITED` or more means no limit.
    limit: f64,
    /// Usual mean time of a message in seconds: the one before the uploads, or a shorter one since.
    usual: f64,
}

impl Default for Speed {
    fn default() -> Self {
        Self { limit: UNLIMITED, usual: f64::INFINITY }
    }
}

impl Speed {
    /// Adapts the limit after an interval with this many messages and this mean time, in which the
    /// uploads had this speed.
    fn adapt(&mut self, messages: u64, mean: Duration, speed: f64) {
        if messages < ENOUGH {
            self.limit = (self.limit * MUCH_FASTER).min(UNLIMITED);
            return;
        }
        let mean = mean.as_secs_f64();
        self.usual = mean.min(self.usual * FORGETTING);
        self.limit = if mean > self.usual * LONGER + TOLERATED.as_secs_f64() {
            (self.limit.min(speed) * SLOWER).max(SLOWEST)
        } else {
            (self.limit * FASTER).min(UNLIMITED)
        };
    }
}

impl Throttle {
    pub(crate) fn new() -> Self {
        Self { start: clock::monotonic(), state: Mutex::default() }
    }

    /// Waits until an upload may continue with these bytes.
    pub(crate) async fn wait(&self, bytes: usize) {
        let now = clock::monotonic().saturating_duration_since(self.start);
        let wait = self.take(bytes, now, traffic_metrics::accepted);
        if !wait.is_zero() {
            tokio::time::sleep(wait).await;
        }
    }

    /// Returns the time to wait for these bytes. `accepted` returns the number of all messages, and
    /// the sum of their times.
    fn take(
        &self,
        bytes: usize,
        now: Duration,
        accepted: impl FnOnce() -> (u64, Duration),
    ) -> Duration {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let passed = now.saturating_sub(state.looked);
        if passed >= LOOK_EVERY {
            let (before, next) = (state.seen, accepted());
            let messages = next.0.saturating_sub(before.0);
            let mean = next.1.saturating_sub(before.1).div_f64(messages.max(1) as f64);
            let speed = state.bytes as f64 / passed.as_secs_f64();
            if passed >= UNDISTURBED {
                state.speed.usual = f64::INFINITY;
            }
            state.speed.adapt(messages, mean, speed);
            (state.looked, state.seen, state.bytes) = (now, next, 0);
        }
        state.bytes += bytes;
        if state.speed.limit >= UNLIMITED {
            return Duration::ZERO;
        }
        let cost = Duration::from_secs_f64(bytes as f64 / state.speed.limit);
        let (free_at, wait) = charge(state.free_at, now, cost, cost);
        state.free_at = free_at;
        wait
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: f64 = 1_048_576.0;
    const QUICK: Duration = Duration::from_millis(4);

    /// Uploads at the permitted speed, at most 1,000 MiB per second, beside messages.
    struct Bench {
        throttle: Throttle,
        now: Duration,
        sent: (u64, Duration),
    }

    impl Bench {
        /// Runs for some seconds, with this many messages per millisecond. `time` returns the time of
        /// a message at a speed of the uploads. Returns the mean speed in MiB per second.
        fn run(&mut self, seconds: u32, messages: u32, time: impl Fn(f64) -> Duration) -> f64 {
            let (begin, mut pieces) = (self.now, 0.0);
            while self.now < begin + Duration::from_secs(seconds.into()) {
                let wait = self.throttle.take(1 << 20, self.now, || self.sent);
                let step = wait.max(Duration::from_millis(1));
                let more = messages * u32::try_from(step.as_millis()).unwrap();
                self.now += step;
                self.sent.0 += u64::from(more);
                self.sent.1 += time(1.0 / step.as_secs_f64()) * more;
                pieces += 1.0;
            }
            pieces / (self.now - begin).as_secs_f64()
        }
    }

    #[test]
    fn uploads_are_slow_while_they_delay_messages() {
        let throttle = Throttle::new();
        let mut bench = Bench { throttle, now: Duration::ZERO, sent: (0, Duration::ZERO) };
        assert!(bench.run(2, 0, |_| QUICK) > 900.0, "without messages");
        // A time without uploads.
        bench.now += Duration::from_secs(10);
        bench.sent = (10_000, QUICK * 10_000);
        // Each 100 MiB/s delay the messages by a further millisecond.
        let speed = bench.run(20, 2, |speed| QUICK + Duration::from_secs_f64(speed / 100_000.0));
        assert!((60.0..200.0).contains(&speed), "{speed} MiB/s");
        let speed = bench.run(10, 2, |_| QUICK * 10);
        assert!(
            (15.0..30.0).contains(&speed),
            "{speed} MiB/s, and the minimum is {}",
            SLOWEST / MIB
        );
        bench.run(5, 0, |_| QUICK);
        assert!(bench.run(2, 0, |_| QUICK) > 900.0, "after the messages");
    }
}
