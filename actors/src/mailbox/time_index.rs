//! Time index: coarse records of when a log reached which entry.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::ids::{Number, Timestamp};
use crate::tracked_queue::TrackedQueue;

/// Marks per time span. Sets the precision of expiry and history limits.
pub(super) const MARKS_PER_SPAN: u32 = 120;

/// Progress of a log during a short time span.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct TimeMark {
    /// Beginning of the time span.
    pub(super) since: Timestamp,
    /// Newest entry reached at the end of the time span.
    pub(super) n: Number,
}

/// Returns `span` plus the length of one mark. After this time, all entries of a mark are older
/// than `span`.
pub(super) fn to_the_end_of(span: Duration) -> Duration {
    span.saturating_add(span / MARKS_PER_SPAN)
}

/// Time marks of a log, oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct TimeIndex(pub(super) TrackedQueue<TimeMark>);

impl TimeIndex {
    /// Records that entry `n` was reached at `at`. Keeps at most `MARKS_PER_SPAN` marks per `span`.
    ///
    /// After a clock that was ahead is set right, the new mark replaces those with a later time.
    /// Their entries are older than `n`, so `at` is late enough for them, too.
    pub(super) fn mark(&mut self, at: Timestamp, n: Number, span: Duration) {
        while self.0.pop_back_if(|last| at < last.since).is_some() {}
        match self.0.back_mut() {
            Some(last) if at < last.since.after(span / MARKS_PER_SPAN) => last.n = n,
            _ => self.0.push_back(TimeMark { since: at, n }),
        }
    }

    pub(super) fn oldest(&self) -> Option<TimeMark> {
        self.0.front().copied()
    }

    pub(super) fn newest(&self) -> Option<TimeMark> {
        self.0.back().copied()
    }

    /// Returns the newest entry of the leading marks whose time is old, or 0.
    pub(super) fn newest_old(&self, is_old: impl Fn(Timestamp) -> bool) -> Number {
        self.0.iter().take_while(|mark| is_old(mark.since)).last().map_or(Number(0), |mark| mark.n)
    }

    pub(super) fn drop_oldest(&mut self) {
        self.0.pop_front();
    }

    /// Removes the leading marks that end at entry `n` or before it.
    pub(super) fn drop_to(&mut self, n: Number) {
        while self.0.pop_front_if(|mark| mark.n <= n).is_some() {}
    }

    /// Returns the approximate memory size in bytes.
    pub(super) fn weight(&self) -> usize {
        self.0.len() * size_of::<TimeMark>()
    }
}
