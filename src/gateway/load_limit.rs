//! Load limit: limits the messages in flight of all connections, and schedules the retries of
//! refused ones.
//!
//! Owns      counters, shared by all connections of the node.
//! Promises  an admitted message waits about one second at most, independent of the number of
//!           senders. Refused senders get a time at which capacity should be free, those refused
//!           first the earliest time. The number of waiting messages is limited.
//! Never     knows why a node is slow. The limit follows the number of messages answered per
//!           second. The refusals `unavailable` and `overloaded` do not count, because the node has
//!           done no work for them.
//! Fails by  nothing: a dropped connection returns its share.
//!
//! The limit of each connection is not enough, since a node can have twenty thousand connections.
//! Their messages together would wait longer than a session waits for an answer. The session would
//! then repeat them, and the node would work without result.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use actors::ids::millis;

/// Minimum limit: allows a burst after a quiet time, and messages that wait for a new shard leader.
const LIMIT_MIN: usize = 2_048;

/// Divisor of the maximum that gives the reserved part: 1/8 is for connections without messages in
/// flight.
const RESERVED_PART: usize = 8;
/// Interval between two measurements of the rate, in milliseconds.
const LOOK_MS: u64 = 1_000;
/// Minimum wait before a retry.
const WAIT_MIN: Duration = Duration::from_millis(200);
/// Maximum wait before a retry. Clients themselves wait up to 30 s between attempts.
const WAIT_MAX: Duration = Duration::from_secs(10);

/// Messages in flight of all connections of a node.
#[derive(Debug, Default)]
pub(super) struct LoadLimit {
    in_flight: AtomicUsize,
    /// Messages refused for lack of capacity that the clients will repeat.
    without_slot: AtomicUsize,
    /// Messages answered since the last measurement.
    answered: AtomicUsize,
    looked_ms: AtomicU64,
    /// Recent number of messages answered per second.
    pace: AtomicUsize,
    /// Number of refusals for lack of capacity since the start.
    turned_away: AtomicU64,
}

/// Metrics of the load limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Figures {
    /// Messages in flight.
    pub(super) in_flight: usize,
    /// Messages refused for lack of capacity that the clients will repeat.
    pub(super) without_slot: usize,
    /// Number of refusals for lack of capacity since the start.
    pub(super) turned_away: u64,
}

impl LoadLimit {
    /// Returns the current metrics.
    pub(super) fn figures(&self) -> Figures {
        Figures {
            in_flight: self.in_flight.load(Ordering::Relaxed),
            without_slot: self.without_slot.load(Ordering::Relaxed),
            turned_away: self.turned_away.load(Ordering::Relaxed),
        }
    }

    /// Returns the limit for connections that already have messages in flight: the number of
    /// messages answered per second, without the reserved part of `most`.
    pub(super) fn slots(&self, most: usize) -> usize {
        self.pace.load(Ordering::Relaxed).max(LIMIT_MIN).min(most - most / RESERVED_PART)
    }

    fn count(&self, now: Duration) {
        self.answered.fetch_add(1, Ordering::Relaxed);
        let now_ms = millis(now);
        let looked_ms = self.looked_ms.load(Ordering::Relaxed);
        let passed = now_ms.saturating_sub(looked_ms);
        let exchange = || {
            let (set, get) = (Ordering::Relaxed, Ordering::Relaxed);
            self.looked_ms.compare_exchange(looked_ms, now_ms, set, get).is_ok()
        };
        if passed >= LOOK_MS && exchange() {
            let answered = self.answered.swap(0, Ordering::Relaxed) as u64;
            let pace = usize::try_from(answered.saturating_mul(1_000) / passed).unwrap_or(0);
            // A second with few messages says little about the capacity.
            let before = self.pace.load(Ordering::Relaxed);
            self.pace.store(pace.max(before / 4 * 3), Ordering::Relaxed);
        }
    }

    fn wait(&self) -> Duration {
        let without = self.without_slot.load(Ordering::Relaxed) as f64;
        let pace = self.pace.load(Ordering::Relaxed).max(LIMIT_MIN) as f64;
        (WAIT_MIN + Duration::from_secs_f64(without / pace)).min(WAIT_MAX)
    }
}

/// Part of one connection in the messages in flight. Returned when dropped.
#[derive(Debug)]
pub(super) struct Share {
    of: Arc<LoadLimit>,
    in_flight: usize,
    without_slot: usize,
}

impl Share {
    pub(super) fn of(load_limit: &Arc<LoadLimit>) -> Self {
        Self { of: Arc::clone(load_limit), in_flight: 0, without_slot: 0 }
    }

    /// Checks that one more message can be in flight, of at most `most`. Otherwise returns the time
    /// to wait. The reserved part serves connections without messages in flight, so that a few busy
    /// senders exclude nobody. Two threads that check at the same time may both get the last free
    /// slot.
    pub(super) fn room(&self, most: usize) -> Result<(), Duration> {
        let taken = self.of.in_flight.load(Ordering::Relaxed);
        let has_room = taken < self.of.slots(most) || (self.in_flight == 0 && taken < most);
        if has_room {
            return Ok(());
        }
        self.of.turned_away.fetch_add(1, Ordering::Relaxed);
        Err(self.of.wait())
    }

    /// Counts a message that is now in flight.
    pub(super) fn take(&mut self) {
        self.in_flight += 1;
        self.of.in_flight.fetch_add(1, Ordering::Relaxed);
    }

    /// Counts a message that got any reply.
    pub(super) fn give_back(&mut self) {
        // Invariant: each answered message was counted by `take`.
        debug_assert!(self.in_flight > 0);
        self.release(1);
    }

    /// Counts a message that was processed: stored, or refused for its content.
    pub(super) fn answered(&mut self, now: Duration) {
        self.of.count(now);
    }

    /// Sets the number of this connection's messages that wait for capacity.
    pub(super) fn without_slot(&mut self, count: usize) {
        if count >= self.without_slot {
            self.of.without_slot.fetch_add(count - self.without_slot, Ordering::Relaxed);
        } else {
            self.of.without_slot.fetch_sub(self.without_slot - count, Ordering::Relaxed);
        }
        self.without_slot = count;
    }

    fn release(&mut self, messages: usize) {
        self.in_flight -= messages;
        self.of.in_flight.fetch_sub(messages, Ordering::Relaxed);
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.release(self.in_flight);
        self.of.without_slot.fetch_sub(self.without_slot, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests;
