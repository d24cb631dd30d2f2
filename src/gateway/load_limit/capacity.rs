//! Capacity: measures how many messages of this node the cluster answers within the tolerated delay.

use std::time::Duration;

/// Tolerated delay. A shorter one makes the batches of a slow machine small, and costs throughput.
const DELAY: Duration = Duration::from_secs(2);
/// Maximum tolerated delay, for a cluster whose commits are slow even without a queue.
const DELAY_MAX: Duration = Duration::from_secs(8);
/// Messages in flight that count as no queue. They are always admitted, and keep the rate measured.
pub(super) const PROBES: usize = 8;
/// Time for each message in retry times, until the first answer.
const UNMEASURED: Duration = Duration::from_micros(500);

/// Moving average of the answers per second. Idle time does not count.
#[derive(Debug, Default)]
pub(super) struct Capacity {
    answers: f64,
    /// Time with messages in flight, in seconds. It fades like `answers`.
    busy: f64,
    updated: Duration,
    /// Time for each message at the last answer. An outage must not prolong retry times.
    each: Option<Duration>,
    /// First and last arrival in the newest run of messages that found no queue.
    unqueued: (Duration, Duration),
    has_queue: bool,
    /// Delay of the last answered message that found no queue, or a shorter one since.
    unqueued_delay: Duration,
}

impl Capacity {
    /// Counts the time since the last call, during which this many messages were in flight.
    pub(super) fn advance(&mut self, in_flight: usize, now: Duration) {
        let passed = now.saturating_sub(self.updated);
        self.updated += passed;
        if in_flight > 0 {
            let span = self.delay().as_secs_f64();
            let kept = (-passed.as_secs_f64() / span).exp();
            self.answers *= kept;
            self.busy = self.busy * kept + span * (1.0 - kept);
        }
    }

    /// Records a message that is admitted behind this many others.
    pub(super) const fn admitted(&mut self, ahead: usize, now: Duration) {
        if ahead < PROBES {
            self.unqueued = (if self.has_queue { now } else { self.unqueued.0 }, now);
        }
        self.has_queue = ahead >= PROBES;
    }

    /// Counts the answer to a message that arrived at `since`.
    pub(super) fn answered(&mut self, since: Duration, now: Duration) {
        self.answers += 1.0;
        let took = now.saturating_sub(since);
        if (self.unqueued.0..=self.unqueued.1).contains(&since) || took < self.unqueued_delay {
            self.unqueued_delay = took;
        }
        self.each = Some(self.delay().div_f64(self.limit() as f64));
    }

    /// Returns the number of messages that are answered within the tolerated delay.
    pub(super) fn limit(&self) -> usize {
        let rate = self.answers / self.busy.max(0.001);
        ((rate * self.delay().as_secs_f64()) as usize).max(PROBES)
    }

    /// Returns the time that this many messages take.
    pub(super) fn time_for(&self, messages: usize) -> Duration {
        self.each.unwrap_or(UNMEASURED).mul_f64(messages as f64)
    }

    /// Returns the tolerated delay. Fewer messages would not speed up a slow disk or a long link.
    fn delay(&self) -> Duration {
        (self.unqueued_delay * 2).clamp(DELAY, DELAY_MAX)
    }
}
