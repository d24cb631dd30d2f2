//! Series: the measurements of the last seconds, and their median.

use std::collections::VecDeque;
use std::time::Duration;

/// Age up to which a measurement counts.
const WINDOW: Duration = Duration::from_secs(5);

/// Measurements with their times, oldest first.
#[derive(Debug, Clone, Default)]
pub(super) struct Series(VecDeque<(Duration, Duration)>);

impl Series {
    pub(super) fn add(&mut self, now: Duration, value: Duration) {
        self.0.retain(|(at, _)| now.saturating_sub(*at) < WINDOW);
        self.0.push_back((now, value));
    }

    /// Returns the median, or zero without measurements.
    pub(super) fn median(&self) -> Duration {
        upper_median(self.0.iter().map(|(_, value)| *value))
    }
}

/// Returns the median, and of two middle values the higher one. Fewer than half exceed it.
pub(super) fn upper_median(values: impl Iterator<Item = Duration>) -> Duration {
    let mut values: Vec<Duration> = values.collect();
    values.sort_unstable();
    values.get(values.len() / 2).copied().unwrap_or_default()
}
