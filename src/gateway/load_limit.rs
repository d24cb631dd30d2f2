//! Load limit: limits the messages in flight of all connections, and schedules the retries of
//! refused ones.
//!
//! Owns      counters, shared by all connections of the node.
//! Promises  an admitted message waits for a few seconds, however slow the cluster is and however
//!           much is offered. Refused senders get a time at which capacity should be free, those
//!           refused first the earliest time. Busy senders cannot exclude quiet ones.
//! Never     knows why a node is slow.
//! Fails by  nothing: a dropped connection returns its share.
//!
//! By Little's law, the delay of a message is the number in flight divided by the rate of answers.
//! So the limit is the measured rate times the tolerated delay (`capacity`). An idle node has not
//! shown its rate, so a burst may exceed the limit for a moment.

mod capacity;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use capacity::Capacity;

/// Divisor of the maximum that gives the reserved part: 1/8 is for connections without messages in
/// flight.
const RESERVED_PART: usize = 8;
/// Time for which the limit can be exceeded, unless the node was overloaded shortly before.
const BURST: Duration = Duration::from_secs(1);
/// Minimum wait before a retry.
const WAIT_MIN: Duration = Duration::from_millis(200);
/// Maximum wait before a retry. Clients themselves wait up to 30 s between attempts.
const WAIT_MAX: Duration = Duration::from_secs(10);
/// Time after a refusal for which the node counts as overloaded, and the sender as busy.
const OVERLOADED_FOR: Duration = WAIT_MAX.saturating_mul(2);

/// Messages in flight of all connections of a node.
#[derive(Debug, Default)]
pub(super) struct LoadLimit(Mutex<Load>);

#[derive(Debug, Default)]
struct Load {
    figures: Figures,
    capacity: Capacity,
    /// Quiet connections that have a message in flight beyond the limit.
    quiet: usize,
    /// Time since which each arriving message has found the limit reached.
    full_since: Option<Duration>,
    overloaded_until: Duration,
}

/// Metrics of the load limit.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Figures {
    /// Messages in flight.
    pub(super) in_flight: usize,
    /// Messages refused for lack of capacity that the clients will repeat.
    pub(super) without_slot: usize,
    /// Number of refusals for lack of capacity since the start.
    pub(super) turned_away: u64,
}

/// Part of one connection in the messages in flight. Returned when dropped.
#[derive(Debug)]
pub(super) struct Share {
    of: Arc<LoadLimit>,
    in_flight: usize,
    without_slot: usize,
    /// Time until which the connection counts as busy, because it had a message in flight when
    /// another one was refused.
    busy_until: Duration,
    /// Whether the connection counts in `Load::quiet`.
    has_quiet_slot: bool,
}

impl LoadLimit {
    /// Returns the current metrics.
    pub(super) fn figures(&self) -> Figures {
        self.lock().figures
    }

    fn lock(&self) -> MutexGuard<'_, Load> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Load {
    /// Returns the limit for an arriving message, or `None` during a burst.
    fn limit(&mut self, now: Duration) -> Option<usize> {
        self.capacity.advance(self.figures.in_flight, now);
        let limit = self.capacity.limit();
        self.full_since = (self.figures.in_flight >= limit).then(|| self.full_since.unwrap_or(now));
        let is_burst = self.full_since.is_some_and(|since| now < since + BURST);
        (!is_burst || now < self.overloaded_until).then_some(limit)
    }

    /// Counts a refusal. Returns the time until the waiting messages should have been answered.
    fn refuse(&mut self, limit: Option<usize>, now: Duration) -> Duration {
        self.figures.turned_away += 1;
        if limit.is_some_and(|limit| self.figures.in_flight >= limit) {
            self.overloaded_until = now + OVERLOADED_FOR;
        }
        (WAIT_MIN + self.capacity.time_for(self.figures.without_slot)).min(WAIT_MAX)
    }
}

impl Share {
    pub(super) fn of(load_limit: &Arc<LoadLimit>) -> Self {
        Self {
            of: Arc::clone(load_limit),
            in_flight: 0,
            without_slot: 0,
            busy_until: Duration::ZERO,
            has_quiet_slot: false,
        }
    }

    /// Counts one more message in flight, of at most `most`. Otherwise returns the time to wait.
    ///
    /// The first message of a connection may exceed the limit by half, so that busy senders take
    /// turns. Beyond that, quiet connections have a limit of their own.
    pub(super) fn take(&mut self, most: usize, now: Duration) -> Result<(), Duration> {
        let mut load = self.of.lock();
        let (limit, taken, is_first) =
            (load.limit(now), load.figures.in_flight, self.in_flight == 0);
        let fits = limit.is_none_or(|limit| taken < limit + if is_first { limit / 2 } else { 0 });
        let is_quiet = is_first && now >= self.busy_until;
        let fits_as_quiet = is_quiet && limit.is_some_and(|limit| load.quiet < limit);
        let most = if is_first { most } else { most - most / RESERVED_PART };
        if taken >= most || !(fits || fits_as_quiet) {
            if !is_quiet {
                self.busy_until = now + OVERLOADED_FOR;
            }
            return Err(load.refuse(limit, now));
        }
        if !fits {
            load.quiet += 1;
            self.has_quiet_slot = true;
        }
        load.capacity.admitted(taken, now);
        load.figures.in_flight += 1;
        self.in_flight += 1;
        Ok(())
    }

    /// Counts the reply to a message that arrived at `since`. `is_processed` is false for the
    /// refusals `unavailable` and `overloaded`, because the cluster has done no work for them.
    pub(super) fn give_back(&mut self, since: Duration, is_processed: bool, now: Duration) {
        let load = &mut *self.of.lock();
        load.capacity.advance(load.figures.in_flight, now);
        if is_processed {
            load.capacity.answered(since, now);
        }
        load.quiet -= usize::from(std::mem::take(&mut self.has_quiet_slot));
        load.figures.in_flight -= 1;
        self.in_flight -= 1;
    }

    /// Sets the number of this connection's messages that wait for capacity.
    pub(super) fn without_slot(&mut self, count: usize) {
        if count != self.without_slot {
            let figures = &mut self.of.lock().figures;
            figures.without_slot = figures.without_slot + count - self.without_slot;
            self.without_slot = count;
        }
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        let mut load = self.of.lock();
        load.quiet -= usize::from(self.has_quiet_slot);
        load.figures.in_flight -= self.in_flight;
        load.figures.without_slot -= self.without_slot;
    }
}

#[cfg(test)]
mod tests;
