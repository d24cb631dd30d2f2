//! Flush schedule: the shards that have work, and the time of a worker's next flush.

use std::collections::BTreeSet;
use std::time::Duration;

use super::pacer::Pacer;
use crate::hot_shard::HotShard;
use crate::ids::ShardId;

/// Rate limit for flushes. The burst is large enough to serve a message or two without delay.
const RATE: Pacer = Pacer::new(Duration::from_millis(2), 8);

/// Schedule with at most one queued `Flush` message and one running timer.
#[derive(Debug)]
pub(super) struct FlushSchedule {
    /// Shards that the next flush handles.
    due: BTreeSet<ShardId>,
    pacer: Pacer,
    /// Shard whose work is exempt from the rate limit.
    hot: HotShard,
    is_queued: bool,
    is_timed: bool,
    /// Whether a flush is running. It also sends the packets that are added meanwhile.
    is_flushing: bool,
}

impl Default for FlushSchedule {
    fn default() -> Self {
        Self::new(RATE)
    }
}

impl FlushSchedule {
    fn new(pacer: Pacer) -> Self {
        let (due, hot) = Default::default();
        Self { due, pacer, hot, is_queued: false, is_timed: false, is_flushing: false }
    }

    /// Adds a shard to the next flush.
    pub(super) fn mark_due(&mut self, shard: ShardId) {
        self.due.insert(shard);
    }

    /// Returns whether work waits for another flush. An empty flush would use up the rate limit,
    /// and so delay the next message.
    pub(super) fn has_work(&self, has_packets: bool) -> bool {
        !self.is_flushing && (has_packets || !self.due.is_empty())
    }

    /// Returns whether the next flush must not wait, because it has work of a hot shard.
    pub(super) fn has_hot_work(&self) -> bool {
        self.hot.get().is_some_and(|shard| self.due.contains(&shard))
    }

    /// Returns whether a flush is queued, or its timer runs.
    pub(super) const fn is_scheduled(&self) -> bool {
        self.is_queued || self.is_timed
    }

    /// Requests a rate-limited flush. Returns the time to wait before sending it, or `None` if a
    /// flush is already scheduled.
    pub(super) fn request_paced(&mut self, now: Duration) -> Option<Duration> {
        if self.is_scheduled() {
            return None;
        }
        let wait = self.pacer.next(now);
        (self.is_queued, self.is_timed) = (wait.is_zero(), !wait.is_zero());
        Some(wait)
    }

    /// Requests a flush without rate limit. Returns whether to queue it.
    pub(super) const fn request_at_once(&mut self) -> bool {
        !std::mem::replace(&mut self.is_queued, true)
    }

    /// Requests a flush by timer, for a busy link. Returns whether to start the timer.
    pub(super) const fn request_retry(&mut self) -> bool {
        !std::mem::replace(&mut self.is_timed, true)
    }

    /// Records that the queued flush has arrived.
    pub(super) const fn message_arrived(&mut self) {
        self.is_queued = false;
    }

    /// Records that the timer's flush has arrived.
    pub(super) const fn timer_expired(&mut self) {
        self.is_timed = false;
    }

    /// Begins a flush, and returns its shards.
    pub(super) fn begin(&mut self) -> BTreeSet<ShardId> {
        self.is_flushing = true;
        std::mem::take(&mut self.due)
    }

    /// Counts a write of entries for each of these shards. Without any, only lets the time pass.
    pub(super) fn count_writes(&mut self, shards: impl Iterator<Item = ShardId>, now: Duration) {
        self.hot.record(shards, now);
    }

    /// Ends the running flush.
    pub(super) const fn end(&mut self) {
        self.is_flushing = false;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn work_that_arrives_during_a_flush_waits_for_its_end() {
        let mut flushes = FlushSchedule::default();
        assert!(!flushes.has_work(false) && flushes.has_work(true));
        flushes.mark_due(ShardId(1));
        assert_eq!(flushes.begin(), BTreeSet::from([ShardId(1)]));
        flushes.mark_due(ShardId(2));
        assert!(!flushes.has_work(true));
        flushes.end();
        assert!(flushes.has_work(false));
    }

    #[test]
    fn only_one_flush_is_scheduled_at_a_time() {
        const PACE: Duration = Duration::from_millis(2);
        let mut flushes = FlushSchedule::new(Pacer::new(PACE, 1));
        let now = Duration::from_secs(1);
        assert_eq!(flushes.request_paced(now), Some(Duration::ZERO));
        assert_eq!(flushes.request_paced(now), None, "a flush is queued");
        flushes.message_arrived();
        assert_eq!(flushes.request_paced(now), Some(PACE));
        for _ in 0..1000 {
            assert!(flushes.request_at_once());
            assert!(!flushes.request_at_once());
            flushes.message_arrived();
            assert_eq!(flushes.request_paced(now), None, "a timer is running");
            assert!(!flushes.request_retry());
        }
        flushes.timer_expired();
        assert_eq!(
            flushes.request_paced(now + PACE),
            Some(PACE),
            "the other flushes used no permits"
        );
    }
}
