//! Queue meter: the time for which frames wait in one direction of a link.
//!
//! The delay of a frame is the receiver's clock at its arrival minus the sender's clock at its
//! departure. It includes the distance and the offset of the clocks. Both are steady, so a delay
//! above that of the empty direction is a queue.
//!
//! Source: the "base delay" of the congestion control LEDBAT, RFC 6817.

use std::time::Duration;

use super::Trip;
use crate::cluster::frame::excess;

/// Meter for one direction.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct QueueMeter {
    /// Delay without a queue, in microseconds, wrapping.
    base: Option<u32>,
    queue: Duration,
    /// Whether the direction has been full since the last round trip.
    was_full: bool,
    /// End of the last round trip before which the direction was full.
    full_at: Option<Duration>,
}

impl QueueMeter {
    /// Records that enough bytes were on their way to form a queue.
    pub(super) const fn mark_full(&mut self) {
        self.was_full = true;
    }

    /// Records the delay of this direction in a round trip. Returns whether the direction was empty
    /// for the whole trip. Only then can a longer delay be a new distance.
    pub(super) fn measure(&mut self, delay: u32, trip: Trip) -> bool {
        if std::mem::take(&mut self.was_full) {
            self.full_at = Some(trip.ended);
        }
        let is_empty = self.full_at.is_none_or(|at| trip.ended > at + trip.duration);
        let base = self.base.filter(|_| !is_empty).unwrap_or(delay);
        let queue = excess(delay, base);
        self.base = Some(delay.wrapping_sub(queue));
        self.queue = Duration::from_micros(queue.into());
        is_empty
    }

    /// Returns the wait of the last measured frame.
    pub(super) const fn queue(&self) -> Duration {
        self.queue
    }
}
