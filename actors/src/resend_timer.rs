//! Resend timer: the timeout of requests that are resent until an answer comes.
//!
//! A fixed timeout turns delay into load. This one follows the delay of recent answers, and doubles
//! while none comes.

use std::ops::RangeInclusive;
use std::time::Duration;

/// Recent peak of the time until an answer.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct ResendTimer {
    delay: Duration,
}

impl ResendTimer {
    /// Records the time that an answer took.
    pub(crate) fn answered(&mut self, took: Duration) {
        self.delay = took.max(self.delay / 4 * 3);
    }

    /// Returns the time of the next attempt. Like that of the `last` one, it counts from the start
    /// of the wait. `timeout` bounds the distance between both.
    pub(crate) fn next(self, last: Duration, timeout: RangeInclusive<Duration>) -> Duration {
        last + last.max(self.delay * 2).min(*timeout.end()).max(*timeout.start())
    }
}
