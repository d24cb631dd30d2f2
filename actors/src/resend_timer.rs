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
    /// Records the time that an answer took. An outage counts no more than the longest `timeout`.
    pub(crate) fn answered(&mut self, took: Duration, timeout: RangeInclusive<Duration>) {
        self.delay = took.min(*timeout.end()).max(self.delay / 4 * 3);
    }

    /// Returns the time of the next attempt. Like that of the `last` one, it counts from the start
    /// of the wait. `timeout` bounds the distance between both.
    pub(crate) fn next(self, last: Duration, timeout: RangeInclusive<Duration>) -> Duration {
        last + last.max(self.delay * 2).min(*timeout.end()).max(*timeout.start())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_few_fast_answers_undo_an_outage_of_any_length() {
        const TIMEOUT: RangeInclusive<Duration> = Duration::from_secs(1)..=Duration::from_secs(4);
        let mut timer = ResendTimer::default();
        timer.answered(Duration::from_secs(3_600), TIMEOUT);
        assert_eq!(timer.next(Duration::ZERO, TIMEOUT), *TIMEOUT.end());
        (0..8).for_each(|_| timer.answered(Duration::ZERO, TIMEOUT));
        assert_eq!(timer.next(Duration::ZERO, TIMEOUT), *TIMEOUT.start());
    }
}
