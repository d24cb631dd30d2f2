//! Work queue: admits attachments, backlogs, logins, handshakes and presence by their measured delay.
//!
//! Owns      the waiting sessions of this node, and the number of those that may work at once.
//! Promises  admitted work takes about `TARGET` at most, so messages and Raft wait behind little
//!           of it. More urgent work goes first, and none starves.
//! Never     refuses work: a connection leaves the queue by its own timeout.
//! Fails by  nothing: a dropped or blocked connection returns its place, and a silent leader holds
//!           one only for `PERMIT_LIFE`.
//!
//! The window follows the rule of TCP's slow start. It doubles with each round of prompt work,
//! halves after late work, and starts small again after a pause.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::Waker;
use std::time::Duration;

use actors::session::Work;

/// Time from which work counts as late.
const TARGET: Duration = Duration::from_millis(500);
/// Time after which unfinished work loses its permit.
const PERMIT_LIFE: Duration = Duration::from_millis(1_500);
/// Smallest window, in sessions. A family or a club does not fill it.
const WINDOW_MIN: usize = 64;
/// Largest window, in sessions.
const WINDOW_MAX: usize = 2_048;
/// Time without a waiting session after which the measured window is outdated.
const OUTDATED_AFTER: Duration = Duration::from_secs(1);
/// Number of permits from which one goes to the longest wait, whatever its urgency.
const OLDEST_EVERY: u64 = 8;
/// Maximum number of permits of handshakes. Their tasks have a low rank, and so keep them for long.
const HANDSHAKES_MAX: usize = 32;
/// All kinds of work, the most urgent first, with their labels in metrics.
pub(super) const KINDS: [(Work, &str); 5] = [
    (Work::Reattachment, "reattachment"),
    (Work::CatchUp, "catch_up"),
    (Work::Login, "login"),
    (Work::Handshake, "handshake"),
    (Work::Watches, "watches"),
];

/// Waiting and working sessions of a node.
#[derive(Debug, Default)]
pub(super) struct WorkQueue(Mutex<Queue>);

#[derive(Debug, Default)]
struct Queue {
    /// Waiting sessions by the kind of their work, and by their number.
    waiting: [BTreeMap<u64, Waker>; KINDS.len()],
    last_number: u64,
    /// Number of permits in use.
    working: usize,
    /// Number of these that waiting handshakes have got and not yet used.
    handshakes: usize,
    /// Size of the window above `WINDOW_MIN`.
    growth: usize,
    /// Number of permits that waiting sessions have got.
    granted: u64,
    /// Last time at which work ended while sessions waited.
    wanted_at: Duration,
    halved_at: Duration,
}

/// Place of one connection in the queue. Returned when dropped.
#[derive(Debug)]
pub(super) struct Place {
    of: Arc<WorkQueue>,
    /// Wakes the connection when it has got a permit.
    waker: Waker,
    state: State,
}

#[derive(Debug, Clone, Copy)]
enum State {
    Idle,
    /// Has this number in the queue. Once the number is gone, the connection has a permit.
    Waiting(Work, u64),
    /// Uses a permit since this time.
    Working(Duration),
}

impl WorkQueue {
    /// Returns the number of sessions that wait with this work.
    pub(super) fn waiting(&self, work: Work) -> usize {
        self.lock().waiting[work as usize].len()
    }

    fn lock(&self) -> MutexGuard<'_, Queue> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Place {
    pub(super) fn new(queue: &Arc<WorkQueue>, waker: Waker) -> Self {
        Self { of: Arc::clone(queue), waker, state: State::Idle }
    }

    /// Returns whether this work may begin. Otherwise the connection is woken when it may, unless
    /// it still holds a permit. Only watches wait for the connection's own earlier work.
    pub(super) fn request(&mut self, work: Work, now: Duration) -> bool {
        if let State::Working(_) = self.state {
            return work != Work::Watches;
        }
        let mut queue = self.of.lock();
        let is_admitted = match self.state {
            State::Waiting(earlier, number) if earlier == work => {
                if queue.waiting[work as usize].contains_key(&number) {
                    return false;
                }
                queue.handshakes -= usize::from(work == Work::Handshake);
                true
            }
            State::Waiting(earlier, number) => {
                queue.waiting[earlier as usize].remove(&number).is_none()
            }
            State::Idle | State::Working(_) => queue.take_free_permit(now),
        };
        self.state = if is_admitted {
            State::Working(now)
        } else {
            State::Waiting(work, queue.add(work, self.waker.clone()))
        };
        is_admitted
    }

    /// Returns the time at which unfinished work must `finish`.
    pub(super) fn expiry(&self) -> Option<Duration> {
        let State::Working(since) = self.state else { return None };
        Some(since + PERMIT_LIFE)
    }

    /// Returns the permit of work that a leader has done, or that has expired.
    pub(super) fn finish(&mut self, now: Duration) {
        if let State::Working(since) = self.state {
            self.of.lock().measure(since, now);
            self.leave();
        }
    }

    /// Gives up place and permit before the connection blocks, for example on a client that does
    /// not read. Afterwards the connection is woken, and requests its work again.
    pub(super) fn step_aside(&mut self) {
        if !matches!(self.state, State::Idle) {
            self.leave();
            self.waker.wake_by_ref();
        }
    }

    /// Leaves the queue, or returns the permit of work that says nothing about the load.
    pub(super) fn leave(&mut self) {
        let state = std::mem::replace(&mut self.state, State::Idle);
        if let State::Idle = state {
            return;
        }
        let mut queue = self.of.lock();
        if let State::Waiting(work, number) = state {
            if queue.waiting[work as usize].remove(&number).is_some() {
                return;
            }
            queue.handshakes -= usize::from(work == Work::Handshake);
        }
        queue.working -= 1;
        let admitted: Vec<Waker> = std::iter::from_fn(|| queue.grant()).collect();
        drop(queue);
        admitted.into_iter().for_each(Waker::wake);
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.leave();
    }
}

impl Queue {
    fn has_waiters(&self) -> bool {
        self.waiting.iter().any(|waiters| !waiters.is_empty())
    }

    /// Takes a permit if the window has room. Only handshakes can be waiting then.
    fn take_free_permit(&mut self, now: Duration) -> bool {
        if !self.has_waiters() && now >= self.wanted_at + OUTDATED_AFTER {
            self.growth = 0;
        }
        let is_free = self.working < WINDOW_MIN + self.growth;
        self.working += usize::from(is_free);
        is_free
    }

    fn add(&mut self, work: Work, waker: Waker) -> u64 {
        self.last_number += 1;
        self.waiting[work as usize].insert(self.last_number, waker);
        self.last_number
    }

    /// Adapts the window to work that began at `since`. A window that nobody waits for stays.
    fn measure(&mut self, since: Duration, now: Duration) {
        let is_wanted = self.has_waiters();
        if is_wanted {
            self.wanted_at = now;
        }
        if now <= since + TARGET {
            self.growth = (self.growth + usize::from(is_wanted)).min(WINDOW_MAX - WINDOW_MIN);
        } else if since >= self.halved_at {
            // Earlier work was admitted by the larger window.
            self.growth = self.growth.saturating_sub(WINDOW_MIN) / 2;
            self.halved_at = now;
        }
    }

    /// Gives a permit to the next waiting session, if the window has room.
    fn grant(&mut self) -> Option<Waker> {
        if self.working >= WINDOW_MIN + self.growth {
            return None;
        }
        let oldest = |(work, _)| Some((*self.waiting[work as usize].keys().next()?, work));
        let has_room = |(work, _): &_| *work != Work::Handshake || self.handshakes < HANDSHAKES_MAX;
        let mut kinds = KINDS.into_iter().filter(has_room).filter_map(oldest);
        let is_turn_of_oldest = (self.granted + 1).is_multiple_of(OLDEST_EVERY);
        let (_, work) = if is_turn_of_oldest { kinds.min() } else { kinds.next() }?;
        let waiting = &mut self.waiting[work as usize];
        // The client of an old handshake has given up, or has dialled another node meanwhile.
        let (_, waker) =
            if work == Work::Handshake { waiting.pop_last() } else { waiting.pop_first() }?;
        self.handshakes += usize::from(work == Work::Handshake);
        self.granted += 1;
        self.working += 1;
        Some(waker)
    }
}

#[cfg(test)]
mod tests;
