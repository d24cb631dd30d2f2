//! Reorder buffer: puts numbered events in order, and acknowledges them.
//!
//! Owns      the newest event in order, the events behind a gap, and the next acknowledgement.
//! Promises  each event once, in the order of `n`. Only stored events are acknowledged.
//! Never     keeps a list of processed events: the newest number is enough.

use std::collections::BTreeMap;
use std::time::Duration;

use super::protocol::{Entry, Resume, Welcome};

/// Time to wait for missing events before they are requested again.
const GAP_WAIT: Duration = Duration::from_millis(500);
/// Maximum number of times that the wait doubles between two `pull` requests, which gives 8 s.
const DOUBLINGS_MAX: u32 = 4;
/// Time to wait for further events, so that one acknowledgement covers them all.
const ACK_WAIT: Duration = Duration::from_millis(20);
/// Number of stored events that are acknowledged without waiting.
const ACK_EVERY: u64 = 64;
/// Maximum number of events kept behind a gap. Others are dropped and requested again.
const HELD_MAX: usize = 1_024;
/// Number of events in one `pull`, the maximum of the protocol.
pub(super) const PULL_LIMIT: u32 = 256;

/// Request that is due.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DueRequest {
    /// Store the position, then acknowledge all events up to this number.
    Ack(u64),
    /// Request the events after this number again.
    Pull(u64),
}

/// Reorder buffer for the numbered events of one user.
#[derive(Debug, Default)]
pub(super) struct ReorderBuffer {
    epoch: Option<String>,
    last: u64,
    stored: u64,
    acked: u64,
    held: BTreeMap<u64, Entry>,
    head: u64,
    stuck_at: Option<u64>,
    pull_at: Option<Duration>,
    /// Number of `pull` requests since the last event in order, at most `DOUBLINGS_MAX`.
    pulls: u32,
    ack_at: Option<Duration>,
    /// Error of the newest frame since the last `pull` that may have been an event, but has no
    /// readable number.
    unreadable: Option<String>,
    /// Number of dropped repetitions.
    pub(super) duplicates: u64,
}

impl ReorderBuffer {
    /// Creates a buffer that continues at a stored position.
    #[must_use]
    pub(super) fn new(resume: Option<Resume>) -> Self {
        let Some(Resume { n, epoch, .. }) = resume else {
            return Self::default();
        };
        Self { epoch: Some(epoch), last: n, stored: n, ..Self::default() }
    }

    /// Returns the position to resume at. `None` before the first login.
    #[must_use]
    pub(super) fn position(&self) -> Option<Resume> {
        let epoch = self.epoch.clone()?;
        Some(Resume { n: self.stored, epoch, mark: None })
    }

    /// Returns the number of the newest event in order.
    #[must_use]
    pub(super) fn last(&self) -> u64 {
        self.last
    }

    /// Starts on a new connection. Returns whether the stored position is lost.
    pub(super) fn attach(&mut self, welcome: &Welcome, now: Duration) -> bool {
        let known = self.epoch.as_ref() == Some(&welcome.epoch);
        let skipped = known && welcome.n > self.last;
        let refused = welcome.reason.is_some();
        let fresh = self.epoch.is_some() && (!known || skipped || refused);
        if self.epoch.is_none() || fresh {
            self.last = welcome.n;
            self.stored = welcome.n;
            self.held.clear();
        }
        // The last acknowledgement may have been lost with the old connection, so the client
        // repeats it.
        self.acked = 0;
        self.ack_at = (self.stored > 0).then_some(now + ACK_WAIT);
        self.pull_at = None;
        self.pulls = 0;
        self.stuck_at = None;
        self.unreadable = None;
        self.head = welcome.head;
        self.epoch = Some(welcome.epoch.clone());
        fresh
    }

    /// Stops all timers after the connection is lost.
    pub(super) fn detach(&mut self) {
        self.ack_at = None;
        self.pull_at = None;
    }

    /// Adds an event. Returns the events that are in order after it.
    pub(super) fn arrive(&mut self, n: u64, entry: Entry, now: Duration) -> Vec<(u64, Entry)> {
        if n <= self.last || self.held.contains_key(&n) {
            self.duplicates += 1;
            return Vec::new();
        }
        self.head = self.head.max(n);
        if n > self.last + 1 {
            if self.held.len() < HELD_MAX {
                self.held.insert(n, entry);
            }
            self.pull_at.get_or_insert(now + GAP_WAIT);
            return Vec::new();
        }
        self.last = n;
        self.pulls = 0;
        let mut ready = vec![(n, entry)];
        while let Some(next) = self.held.remove(&(self.last + 1)) {
            self.last += 1;
            ready.push((self.last, next));
        }
        // If another gap is left, it gets the full time to close.
        self.pull_at = (!self.held.is_empty()).then_some(now + GAP_WAIT);
        ready
    }

    /// Handles a frame without a readable number. If it was an event, that event is missing, and is
    /// requested again.
    pub(super) fn unreadable(&mut self, why: String, now: Duration) {
        self.unreadable = Some(why);
        self.pull_at.get_or_insert(now + GAP_WAIT);
    }

    /// Handles the reply to the `pull` after `after`. Returns the events that are in order.
    ///
    /// The node repeats the missing events before the reply. If the next one is still missing, and
    /// another frame without a readable number has arrived instead, the next one is unreadable.
    pub(super) fn pulled(&mut self, after: u64, now: Duration) -> Vec<(u64, Entry)> {
        let Some(why) = self.unreadable.take() else { return Vec::new() };
        if after != self.last || self.last >= self.head {
            return Vec::new();
        }
        let ready = self.arrive(self.last + 1, Entry::Unreadable { why }, now);
        self.pull_at = (self.last < self.head).then_some(now);
        ready
    }

    /// Handles a `caught_up` event: the node has sent all events up to `n`.
    pub(super) fn caught_up(&mut self, n: u64, now: Duration) {
        self.head = self.head.max(n);
        if n > self.last {
            self.pull_at.get_or_insert(now + GAP_WAIT);
        }
    }

    /// Handles a `pong` event. If two in a row name a newer event although everything is
    /// acknowledged, events were lost.
    pub(super) fn pong(&mut self, head: u64, now: Duration) {
        self.head = self.head.max(head);
        let idle = self.acked == self.last && self.held.is_empty();
        if head <= self.last || !idle {
            self.stuck_at = None;
        } else if self.stuck_at == Some(self.last) {
            self.pull_at.get_or_insert(now);
        } else {
            self.stuck_at = Some(self.last);
        }
    }

    /// Marks all events up to `n` as stored. An acknowledgement follows.
    pub(super) fn store(&mut self, n: u64, now: Duration) {
        let n = n.min(self.last);
        if n <= self.stored {
            return;
        }
        self.stored = n;
        let at = if n - self.acked.min(n) >= ACK_EVERY { now } else { now + ACK_WAIT };
        let at = self.ack_at.map_or(at, |earlier| earlier.min(at));
        self.ack_at = Some(at);
    }

    /// Returns the number to acknowledge, if any. Also used for pings.
    pub(super) fn take_ack(&mut self) -> Option<u64> {
        self.ack_at = None;
        if self.stored <= self.acked {
            return None;
        }
        self.acked = self.stored;
        Some(self.stored)
    }

    /// Repeats the last acknowledgement after `until`. The node refused a request without an id,
    /// which may have been an `ack`.
    pub(super) fn repeat_ack(&mut self, until: Duration) {
        if self.stored > 0 {
            self.acked = 0;
            self.ack_at = Some(until.max(self.ack_at.unwrap_or_default()));
        }
    }

    /// Returns the requests that are due.
    pub(super) fn due(&mut self, now: Duration) -> Vec<DueRequest> {
        let mut due = Vec::new();
        if self.ack_at.is_some_and(|at| at <= now) {
            due.extend(self.take_ack().map(DueRequest::Ack));
        }
        if self.pull_at.is_some_and(|at| at <= now) {
            // The reply may be lost, too. Retries back off, because a slow node answers them all.
            self.pulls = (self.pulls + 1).min(DOUBLINGS_MAX);
            self.pull_at =
                (self.last < self.head).then_some(now + GAP_WAIT * 2_u32.pow(self.pulls));
            self.unreadable = None;
            due.push(DueRequest::Pull(self.last));
        }
        due
    }

    /// Returns the time at which the next request is due.
    #[must_use]
    pub(super) fn wake(&self) -> Option<Duration> {
        [self.ack_at, self.pull_at].into_iter().flatten().min()
    }

    /// Checks the invariants.
    pub(super) fn check(&self) {
        // Invariant: acknowledged ≤ stored ≤ in order, and all kept events are behind a gap.
        debug_assert!(self.acked <= self.stored && self.stored <= self.last);
        debug_assert!(self.held.keys().next().is_none_or(|first| *first > self.last + 1));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::Expired;
    use proptest::prelude::*;

    fn entry(n: u64) -> Entry {
        Entry::Expired(Expired { conv: "u:a".into(), mid: format!("m{n}"), seq: n })
    }

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    fn welcome(epoch: &str, n: u64) -> Welcome {
        Welcome { epoch: epoch.into(), n, head: n, resumed: true, reason: None, heartbeat_ms: None }
    }

    fn numbers(ready: &[(u64, Entry)]) -> Vec<u64> {
        ready.iter().map(|(n, _)| *n).collect()
    }

    #[test]
    fn a_gap_is_requested_again_after_500_ms() {
        let mut buffer = ReorderBuffer::default();
        buffer.attach(&welcome("e", 0), ms(0));
        assert_eq!(numbers(&buffer.arrive(1, entry(1), ms(0))), [1]);
        assert!(buffer.arrive(3, entry(3), ms(10)).is_empty());
        assert_eq!(buffer.due(ms(509)), []);
        assert_eq!(buffer.due(ms(510)), [DueRequest::Pull(1)]);
        assert_eq!(numbers(&buffer.arrive(2, entry(2), ms(600))), [2, 3]);
        assert_eq!(buffer.wake(), None);
        assert!(buffer.arrive(2, entry(2), ms(601)).is_empty());
        assert_eq!(buffer.duplicates, 1);
    }

    #[test]
    fn a_possibly_refused_ack_is_repeated() {
        let mut buffer = ReorderBuffer::default();
        buffer.attach(&welcome("e", 0), ms(0));
        buffer.repeat_ack(ms(1));
        assert_eq!(buffer.wake(), None, "nothing was acknowledged");
        buffer.arrive(1, entry(1), ms(0));
        buffer.store(1, ms(0));
        assert_eq!(buffer.due(ACK_WAIT), [DueRequest::Ack(1)]);
        buffer.repeat_ack(ms(700));
        assert_eq!(buffer.due(ms(699)), []);
        assert_eq!(buffer.due(ms(700)), [DueRequest::Ack(1)]);
        assert_eq!(buffer.wake(), None);
    }

    #[test]
    fn a_closed_gap_is_not_requested() {
        let mut buffer = ReorderBuffer::default();
        buffer.attach(&welcome("e", 0), ms(0));
        buffer.arrive(2, entry(2), ms(0));
        buffer.arrive(1, entry(1), ms(400));
        assert_eq!(buffer.due(ms(5_000)), []);
    }

    #[test]
    fn acks_wait_20_ms_and_cover_only_stored_events() {
        let mut buffer = ReorderBuffer::default();
        buffer.attach(&welcome("e", 0), ms(0));
        for n in 1..=10 {
            buffer.arrive(n, entry(n), ms(n));
        }
        assert_eq!(buffer.due(ms(100)), []);
        for n in 1..=5 {
            buffer.store(n, ms(100 + n));
        }
        assert_eq!(buffer.due(ms(120)), []);
        assert_eq!(buffer.due(ms(121)), [DueRequest::Ack(5)]);
        assert_eq!(buffer.due(ms(1_000)), []);
        buffer.store(999, ms(1_000));
        assert_eq!(buffer.take_ack(), Some(10));
    }

    #[test]
    fn sixty_four_stored_events_are_acknowledged_at_once() {
        let mut buffer = ReorderBuffer::default();
        buffer.attach(&welcome("e", 0), ms(0));
        for n in 1..=64 {
            buffer.arrive(n, entry(n), ms(0));
            buffer.store(n, ms(0));
        }
        assert_eq!(buffer.due(ms(0)), [DueRequest::Ack(64)]);
    }

    #[test]
    fn a_new_epoch_or_a_trimmed_log_resets_the_position() {
        let mut buffer =
            ReorderBuffer::new(Some(Resume { n: 40, epoch: "old".into(), mark: None }));
        assert!(!buffer.attach(&welcome("old", 40), ms(0)));
        assert!(!buffer.attach(&welcome("old", 30), ms(0)));
        assert_eq!(buffer.last(), 40);
        assert!(buffer.attach(&welcome("new", 7), ms(0)));
        assert_eq!(buffer.last(), 7);
        let trimmed = Welcome { reason: Some("trimmed".into()), ..welcome("new", 90) };
        assert!(buffer.attach(&trimmed, ms(0)));
        assert_eq!(buffer.position(), Some(Resume { n: 90, epoch: "new".into(), mark: None }));
        buffer.check();
    }

    #[test]
    fn two_pongs_reveal_lost_events_at_the_end() {
        let mut buffer = ReorderBuffer::default();
        buffer.attach(&welcome("e", 0), ms(0));
        buffer.pong(3, ms(0));
        assert_eq!(buffer.due(ms(1)), []);
        buffer.pong(3, ms(5_000));
        assert_eq!(buffer.due(ms(5_000)), [DueRequest::Pull(0)]);
    }

    #[test]
    fn an_event_without_a_readable_number_is_skipped_after_its_repetition() {
        let mut buffer = ReorderBuffer::default();
        buffer.attach(&welcome("e", 0), ms(0));
        let garbage = |buffer: &mut ReorderBuffer, at: u64| buffer.unreadable("why".into(), ms(at));
        // Events 1, 2 and 5 are unreadable.
        garbage(&mut buffer, 0);
        assert!(buffer.pulled(0, ms(1)).is_empty(), "no event is known to be missing");
        garbage(&mut buffer, 2);
        assert!(buffer.arrive(3, entry(3), ms(3)).is_empty());
        assert!(buffer.arrive(4, entry(4), ms(3)).is_empty());
        assert_eq!(buffer.due(ms(500)), [DueRequest::Pull(0)]);
        assert!(buffer.pulled(0, ms(600)).is_empty(), "nothing unreadable was repeated");
        garbage(&mut buffer, 601);
        assert!(buffer.pulled(7, ms(602)).is_empty(), "the reply to another request");
        garbage(&mut buffer, 603);
        assert_eq!(buffer.pulled(0, ms(604)), [(1, Entry::Unreadable { why: "why".into() })]);
        assert_eq!(buffer.due(ms(604)), [DueRequest::Pull(1)]);
        garbage(&mut buffer, 700);
        assert_eq!(numbers(&buffer.pulled(1, ms(701))), [2, 3, 4]);
        // The newest event: only `pong` events show that it exists.
        garbage(&mut buffer, 800);
        assert_eq!(buffer.due(ms(1_300)), [DueRequest::Pull(4)]);
        garbage(&mut buffer, 1_301);
        assert!(buffer.pulled(4, ms(1_302)).is_empty());
        buffer.store(4, ms(1_303));
        assert_eq!(buffer.take_ack(), Some(4));
        buffer.pong(5, ms(4_000));
        buffer.pong(5, ms(8_000));
        assert!(buffer.due(ms(8_000)).contains(&DueRequest::Pull(4)));
        garbage(&mut buffer, 8_001);
        assert_eq!(numbers(&buffer.pulled(4, ms(8_002))), [5]);
        buffer.check();
    }

    proptest! {
        #[test]
        fn each_event_is_returned_once_and_in_order_despite_all_faults(
            arrivals in proptest::collection::vec(1..60_u64, 0..400),
        ) {
            let mut buffer = ReorderBuffer::default();
            buffer.attach(&welcome("e", 0), ms(0));
            let mut returned = Vec::new();
            let mut now = 0;
            for n in arrivals {
                now += 7;
                returned.extend(numbers(&buffer.arrive(n, entry(n), ms(now))));
                buffer.store(n, ms(now));
                buffer.due(ms(now));
                buffer.check();
            }
            // The simulated node answers each `pull` until nothing is missing.
            buffer.caught_up(59, ms(now));
            while let Some(at) = buffer.wake() {
                for due in buffer.due(at) {
                    let DueRequest::Pull(after) = due else { continue };
                    for n in after + 1..60 {
                        returned.extend(numbers(&buffer.arrive(n, entry(n), at)));
                    }
                }
                buffer.check();
            }
            prop_assert_eq!(returned, (1..60).collect::<Vec<_>>());
        }
    }
}
