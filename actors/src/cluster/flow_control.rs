//! Flow control: limits the unconfirmed bytes to a peer, and confirms the received ones.
//!
//! Pure: times are measured from the start of the node.

mod queue_meter;
#[cfg(test)]
mod tests;

use std::time::Duration;

use super::frame::{clock, excess};
use super::rules::Class;
use crate::fitness::rules::SLOW;
use crate::ids::millis;
use queue_meter::QueueMeter;

/// Lowest limit for unconfirmed bytes of normal traffic.
pub(crate) const CREDIT_BYTES_MIN: u64 = 64 * 1024;
/// Highest limit for unconfirmed bytes of normal traffic. A single call can exceed it.
pub(crate) const CREDIT_BYTES_MAX: u64 = 8 * 1024 * 1024;
/// Limit for unconfirmed bytes of a new link to a near peer. Other links begin with the minimum.
pub(crate) const CREDIT_BYTES_NEAR: u64 = 1024 * 1024;
/// Round trip below which a peer is near. A thin line needs longer for a heartbeat alone.
const NEAR: Duration = Duration::from_millis(2);
/// Least time beyond the distance for which a link gets credit.
const HORIZON_MIN: Duration = Duration::from_millis(100);
/// Longest such time. The late thread of a busy node looks like a queue, but less credit would not
/// shorten it. So the credit covers a measured queue up to this time.
const HORIZON_MAX: Duration = Duration::from_millis(300);
/// Time for which the round trip must be long before the link is emptied, to measure it again.
const DOUBTED_AFTER: Duration = Duration::from_secs(1);
/// Shortest time between two such measurements.
const MEASURED_EVERY: Duration = Duration::from_secs(30);
/// Limit for unconfirmed bytes of control traffic. Protects the memory from a bug.
pub(crate) const CONTROL_BYTES_MAX: u64 = 1024 * 1024;

/// Flow control towards one peer: limits the bytes that are queued or sent, but not confirmed.
///
/// The limit for normal traffic on a full link is twice the amount that the peer receives in the
/// round trip of the empty link and `HORIZON_MAX`. So a heartbeat waits about 0.6 s behind it.
/// Bulk traffic gets a quarter of the limit.
#[derive(Debug, Clone)]
pub(crate) struct Credit {
    sent: [u64; 3],
    taken: [u64; 3],
    limit: u64,
    starved: bool,
    sampled: Option<(Duration, u64)>,
    /// Whether the link has been full, so that the limit comes from its real speed.
    is_measured: bool,
    /// Last round trip.
    rtt: Duration,
    /// Queues towards the peer and from it. If one of them counted as distance, each end would
    /// answer the queue of the other with a higher limit.
    outward: QueueMeter,
    inward: QueueMeter,
    /// Received bytes since `inward` was last marked as full.
    received: u64,
    distance: Distance,
}

/// Round trip, measured by a frame from the peer.
#[derive(Debug, Clone, Copy)]
pub(super) struct Trip {
    /// Time of the frame's arrival.
    ended: Duration,
    pub(super) duration: Duration,
    /// Own clock at the arrival minus the clock in the frame, in microseconds, wrapping.
    inward_delay: u32,
    /// Size of the frame's body.
    bytes: u64,
}

/// Trust in the round trip without a queue. A new route looks like a queue until each end has
/// emptied its direction.
///
/// Source: the phase "ProbeRTT" of the congestion control BBR.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Distance {
    /// It is trusted at least until this time.
    Known { until: Duration },
    /// Packets wait until a round trip has begun with no others on their way to the peer.
    Doubted,
}

impl Trip {
    /// Returns the trip that a frame ends, from the `clock` and the `clock_echo` of its header.
    pub(super) fn new(ended: Duration, sent: u32, echo: u32, bytes: u64) -> Self {
        // A fast clock of the peer can put its echo ahead of the own clock.
        let duration = Duration::from_micros(excess(clock(ended), echo).into());
        Self { ended, duration, inward_delay: clock(ended).wrapping_sub(sent), bytes }
    }
}

impl Default for Credit {
    fn default() -> Self {
        Self {
            sent: [0; 3],
            taken: [0; 3],
            limit: CREDIT_BYTES_MIN,
            starved: false,
            sampled: None,
            is_measured: false,
            rtt: Duration::ZERO,
            outward: QueueMeter::default(),
            inward: QueueMeter::default(),
            received: 0,
            distance: Distance::Known { until: DOUBTED_AFTER },
        }
    }
}

impl Credit {
    /// Returns whether more packets of this class can be queued.
    pub(crate) fn admits(&mut self, class: Class) -> bool {
        let admitted = self.room(class) > 0;
        if !admitted && class != Class::Control {
            self.refused();
        }
        admitted
    }

    /// Returns the bytes of a class that can be sent before further confirmations.
    #[must_use]
    pub(crate) fn room(&self, class: Class) -> u64 {
        let limit = match class {
            Class::Control => CONTROL_BYTES_MAX,
            _ if self.is_doubted() => 0,
            Class::Normal => self.limit,
            Class::Bulk => self.limit / 4,
        };
        limit.saturating_sub(self.under_way(class))
    }

    /// Returns the bytes of normal packets that may wait for credit.
    #[must_use]
    pub(crate) fn queue_room(&self) -> u64 {
        (4 * self.limit).min(CREDIT_BYTES_MAX)
    }

    /// Records that a packet had no credit.
    pub(crate) const fn refused(&mut self) {
        self.starved |= !self.is_doubted();
    }

    /// Records queued bytes of a class.
    pub(crate) fn sent(&mut self, class: Class, bytes: u64) {
        self.sent[class.index()] += bytes;
    }

    /// Applies the peer's confirmations: total received bytes by class. Impossible values are
    /// corrected.
    pub(crate) fn taken(&mut self, totals: [u64; 3]) {
        self.note_fullness();
        for ((taken, sent), total) in self.taken.iter_mut().zip(self.sent).zip(totals) {
            *taken = (*taken).max(total.min(sent));
        }
        self.check();
    }

    /// Records a round trip, after the confirmations of its frame.
    pub(super) fn measure(&mut self, trip: Trip) {
        self.received += trip.bytes;
        if self.received >= Confirmations::DUE {
            self.received = 0;
            self.inward.mark_full();
        }
        self.rtt = trip.duration;
        self.inward.measure(trip.inward_delay, trip);
        let outward_delay = clock(trip.duration).wrapping_sub(trip.inward_delay);
        let (is_empty, now) = (self.outward.measure(outward_delay, trip), trip.ended);
        self.distance = match self.distance {
            Distance::Doubted if is_empty => Distance::Known { until: now + MEASURED_EVERY },
            Distance::Known { until } if self.queue_delay() <= SLOW => {
                Distance::Known { until: until.max(now + DOUBTED_AFTER) }
            }
            Distance::Known { until } if now > until => Distance::Doubted,
            unchanged => unchanged,
        };
        if self.rtt < NEAR && !self.is_measured {
            self.limit = self.limit.max(CREDIT_BYTES_NEAR);
        }
    }

    /// Returns the time for which a packet and its confirmation wait behind others. Distance does
    /// not count.
    #[must_use]
    pub(crate) fn queue_delay(&self) -> Duration {
        if self.is_full() || self.is_doubted() { self.queues() } else { Duration::ZERO }
    }

    /// Returns the part of the last round trip that was spent in queues.
    fn queues(&self) -> Duration {
        (self.outward.queue() + self.inward.queue()).min(self.rtt)
    }

    fn note_fullness(&mut self) {
        if self.is_full() {
            self.outward.mark_full();
        }
    }

    /// Returns whether enough bytes are on their way to form a queue.
    fn is_full(&self) -> bool {
        self.under_way(Class::Normal) + self.under_way(Class::Bulk) >= Confirmations::DUE
    }

    const fn is_doubted(&self) -> bool {
        matches!(self.distance, Distance::Doubted)
    }

    /// Measures the speed of the peer and adjusts the limit. Must be called every `probe`.
    ///
    /// An idle link does not show how fast it could be, so it can only raise the limit. If packets
    /// were refused or wait in a queue, the measured speed is the real one, and the limit can also
    /// decrease.
    pub(crate) fn sample(&mut self, now: Duration) {
        let total: u64 = self.taken.iter().sum();
        let (then, before) = *self.sampled.get_or_insert((now, total));
        let span = millis(now.saturating_sub(then));
        // A long frame is confirmed at once, so a span within a round trip shows too high a speed.
        if span == 0 || span < millis(self.rtt) {
            return;
        }
        self.sampled = Some((now, total));
        let distance = self.rtt.saturating_sub(self.queues());
        let horizon = distance + self.queues().clamp(HORIZON_MIN, HORIZON_MAX);
        let carried = (total - before).saturating_mul(millis(horizon)) / span;
        let starved = std::mem::take(&mut self.starved);
        self.is_measured |= starved;
        let is_queued = self.queue_delay() > SLOW && !self.is_doubted();
        let wanted = if starved || is_queued {
            // The limit approaches twice the measured amount, which leaves room to discover a
            // higher speed.
            self.limit / 2 + carried
        } else {
            self.limit.max(carried)
        };
        self.limit = wanted.clamp(CREDIT_BYTES_MIN, CREDIT_BYTES_MAX);
    }

    /// Returns the unconfirmed bytes of one class.
    #[must_use]
    pub(crate) fn under_way(&self, class: Class) -> u64 {
        self.sent[class.index()] - self.taken[class.index()]
    }

    /// Returns the unconfirmed bytes of all classes.
    #[must_use]
    pub(crate) fn under_way_in_all(&self) -> u64 {
        Class::ALL.iter().map(|class| self.under_way(*class)).sum()
    }

    /// Checks the invariants.
    pub(crate) fn check(&self) {
        // Invariant: the peer cannot confirm more than was sent.
        debug_assert!(self.taken.iter().zip(self.sent).all(|(t, s)| *t <= s));
        debug_assert!((CREDIT_BYTES_MIN..=CREDIT_BYTES_MAX).contains(&self.limit));
    }
}

/// Received bytes by class, and how many of them are confirmed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Confirmations {
    taken: [u64; 3],
    told: u64,
}

impl Confirmations {
    /// Number of unconfirmed bytes after which a confirmation is sent in a frame of its own.
    pub(crate) const DUE: u64 = 16 * 1024;

    /// Records received bytes of a class.
    pub(crate) fn took(&mut self, class: Class, bytes: u64) {
        self.taken[class.index()] += bytes;
    }

    /// Returns whether a confirmation is due.
    #[must_use]
    pub(crate) fn is_due(&self) -> bool {
        self.taken.iter().sum::<u64>() - self.told >= Self::DUE
    }

    /// Returns the totals for a confirmation, and records them as confirmed.
    pub(crate) fn take_totals(&mut self) -> [u64; 3] {
        self.told = self.taken.iter().sum();
        self.taken
    }
}
