//! Flow control: limits the unconfirmed bytes to a peer, and confirms the received ones.
//!
//! Pure: times are measured from the start of the node.

use std::time::Duration;

use super::rules::Class;
use crate::fitness::rules::SLOW;
use crate::ids::millis;

/// Lowest limit for unconfirmed bytes of normal traffic.
pub const CREDIT_BYTES_MIN: u64 = 64 * 1024;
/// Highest limit for unconfirmed bytes of normal traffic. A single call can exceed it.
pub const CREDIT_BYTES_MAX: u64 = 8 * 1024 * 1024;
/// Limit for unconfirmed bytes of a new link to a near peer. Other links begin with the minimum.
pub const CREDIT_BYTES_NEAR: u64 = 1024 * 1024;
/// Round trip below which a peer is near. A thin line needs longer for a heartbeat alone.
const NEAR: Duration = Duration::from_millis(2);
/// Time for which the round trip must be long before the link is emptied, to measure it again.
const DOUBTED_AFTER: Duration = Duration::from_secs(1);
/// Shortest time between two such measurements.
const MEASURED_EVERY: Duration = Duration::from_secs(30);
/// Limit for unconfirmed bytes of control traffic. Protects the memory from a bug.
pub const CONTROL_BYTES_MAX: u64 = 1024 * 1024;

/// Flow control towards one peer: limits the bytes that are queued or sent, but not confirmed.
///
/// The limit for normal traffic is the amount that the peer receives in a round trip and 0.1 s. So a
/// heartbeat waits at most about that long behind it. Bulk traffic gets a quarter of the limit.
#[derive(Debug, Clone)]
pub struct Credit {
    sent: [u64; 3],
    taken: [u64; 3],
    limit: u64,
    starved: bool,
    sampled: Option<(Duration, u64)>,
    /// Whether the link has been full, so that the limit comes from its real speed.
    is_measured: bool,
    /// Last round trip, and the round trip without a queue.
    round_trips: Option<(Duration, Duration)>,
    distance: Distance,
}

/// Trust in the round trip without a queue. A new route looks like a queue until the link is empty.
///
/// Source: the phase "ProbeRTT" of the congestion control BBR.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Distance {
    /// It is trusted at least until this time.
    Known { until: Duration },
    /// Packets wait until a round trip has begun on the empty link.
    Doubted { full_at: Duration },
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
            round_trips: None,
            distance: Distance::Known { until: DOUBTED_AFTER },
        }
    }
}

impl Credit {
    /// Returns whether more packets of this class can be queued.
    pub fn admits(&mut self, class: Class) -> bool {
        let admitted = self.room(class) > 0;
        if !admitted && class != Class::Control {
            self.refused();
        }
        admitted
    }

    /// Returns the bytes of a class that can be sent before further confirmations.
    #[must_use]
    pub fn room(&self, class: Class) -> u64 {
        let limit = match class {
            Class::Control => CONTROL_BYTES_MAX,
            _ if self.is_doubted() => 0,
            Class::Normal => self.limit,
            Class::Bulk => self.limit / 4,
        };
        limit.saturating_sub(self.under_way(class))
    }

    /// Returns the bytes of normal packets that may wait for credit: about 0.4 s of traffic.
    #[must_use]
    pub fn queue_room(&self) -> u64 {
        (4 * self.limit).min(CREDIT_BYTES_MAX)
    }

    /// Records that a packet had no credit.
    pub const fn refused(&mut self) {
        self.starved |= !self.is_doubted();
    }

    /// Records queued bytes of a class.
    pub fn sent(&mut self, class: Class, bytes: u64) {
        self.sent[class.index()] += bytes;
    }

    /// Applies the peer's confirmations: total received bytes by class. Impossible values are
    /// corrected.
    pub fn taken(&mut self, totals: [u64; 3]) {
        for ((taken, sent), total) in self.taken.iter_mut().zip(self.sent).zip(totals) {
            *taken = (*taken).max(total.min(sent));
        }
        self.check();
    }

    /// Records a round trip. Its time is that of the last `sample`.
    pub fn round_trip(&mut self, rtt: Duration) {
        let (now, is_full) = (self.sampled.map_or(Duration::ZERO, |(at, _)| at), self.is_full());
        match self.distance {
            Distance::Doubted { .. } if is_full => {
                self.distance = Distance::Doubted { full_at: now }
            }
            Distance::Doubted { full_at } if now <= full_at + rtt => {}
            Distance::Doubted { .. } => {
                self.round_trips = Some((rtt, rtt));
                self.distance = Distance::Known { until: now + MEASURED_EVERY };
            }
            Distance::Known { until } => {
                let base = self.round_trips.filter(|_| is_full);
                self.round_trips = Some((rtt, base.map_or(rtt, |(_, base)| base.min(rtt))));
                if self.queue_delay() <= SLOW {
                    self.distance = Distance::Known { until: until.max(now + DOUBTED_AFTER) };
                } else if now > until {
                    self.distance = Distance::Doubted { full_at: now };
                }
            }
        }
        if rtt < NEAR && !self.is_measured {
            self.limit = self.limit.max(CREDIT_BYTES_NEAR);
        }
    }

    /// Returns the time for which a packet waits behind earlier ones. Distance does not count.
    #[must_use]
    pub fn queue_delay(&self) -> Duration {
        let queued = self.round_trips.filter(|_| self.is_full() || self.is_doubted());
        queued.map_or(Duration::ZERO, |(rtt, base)| rtt - base)
    }

    /// Returns whether enough bytes are on their way to form a queue.
    fn is_full(&self) -> bool {
        self.under_way(Class::Normal) + self.under_way(Class::Bulk) >= Confirmations::DUE
    }

    const fn is_doubted(&self) -> bool {
        matches!(self.distance, Distance::Doubted { .. })
    }

    /// Measures the speed of the peer and adjusts the limit. Must be called every `probe`.
    ///
    /// An idle link does not show how fast it could be, so it can only raise the limit. If packets
    /// were refused, the measured speed is the real one, and the limit can also decrease.
    pub fn sample(&mut self, now: Duration) {
        let total: u64 = self.taken.iter().sum();
        let Some((then, before)) = self.sampled.replace((now, total)) else {
            return;
        };
        let span = millis(now.saturating_sub(then));
        if span == 0 {
            return;
        }
        let distance = self.round_trips.map_or(0, |(_, base)| millis(base));
        let carried = (total - before).saturating_mul(100 + distance) / span;
        let starved = std::mem::take(&mut self.starved);
        self.is_measured |= starved;
        let wanted = if starved {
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
    pub fn under_way(&self, class: Class) -> u64 {
        self.sent[class.index()] - self.taken[class.index()]
    }

    /// Returns the unconfirmed bytes of all classes.
    #[must_use]
    pub fn under_way_in_all(&self) -> u64 {
        Class::ALL.iter().map(|class| self.under_way(*class)).sum()
    }

    /// Checks the invariants.
    pub fn check(&self) {
        // Invariant: the peer cannot confirm more than was sent.
        debug_assert!(self.taken.iter().zip(self.sent).all(|(t, s)| *t <= s));
        debug_assert!((CREDIT_BYTES_MIN..=CREDIT_BYTES_MAX).contains(&self.limit));
    }
}

/// Received bytes by class, and how many of them are confirmed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Confirmations {
    taken: [u64; 3],
    told: u64,
}

impl Confirmations {
    /// Number of unconfirmed bytes after which a confirmation is sent in a frame of its own.
    pub const DUE: u64 = 16 * 1024;

    /// Records received bytes of a class.
    pub fn took(&mut self, class: Class, bytes: u64) {
        self.taken[class.index()] += bytes;
    }

    /// Returns whether a confirmation is due.
    #[must_use]
    pub fn is_due(&self) -> bool {
        self.taken.iter().sum::<u64>() - self.told >= Self::DUE
    }

    /// Returns the totals for a confirmation, and records them as confirmed.
    pub fn take_totals(&mut self) -> [u64; 3] {
        self.told = self.taken.iter().sum();
        self.taken
    }
}
