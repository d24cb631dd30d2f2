//! Time index: coarse records of when a log reached which entry, and the size of its undelivered
//! part.

use std::collections::VecDeque;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::ids::{Number, Timestamp};

/// Marks per time span. Sets the precision of expiry and history limits.
pub(super) const MARKS_PER_SPAN: u32 = 120;

/// Bytes per step of `BacklogSize`. A full mailbox of 64 MiB needs 4,096 steps, and a few messages need
/// one.
const STEP_BYTES: u64 = 16 * 1024;

/// Progress of a log during a short time span.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimeMark {
    /// Beginning of the time span.
    pub since: Timestamp,
    /// Newest entry reached at the end of the time span.
    pub n: Number,
}

/// Returns `span` plus the length of one mark. After this time, all entries of a mark are older
/// than `span`.
pub(super) fn to_the_end_of(span: Duration) -> Duration {
    span.saturating_add(span / MARKS_PER_SPAN)
}

/// Records that entry `n` was reached at `at`. Keeps at most `MARKS_PER_SPAN` marks per `span`.
///
/// After a clock that was ahead is set right, the new mark replaces those with a later time. Their
/// entries are older than `n`, so `at` is late enough for them, too.
pub(super) fn mark(marks: &mut VecDeque<TimeMark>, at: Timestamp, n: Number, span: Duration) {
    while marks.pop_back_if(|last| at < last.since).is_some() {}
    match marks.back_mut() {
        Some(last) if at < last.since.after(span / MARKS_PER_SPAN) => last.n = n,
        _ => marks.push_back(TimeMark { since: at, n }),
    }
}

/// Size of a log's undelivered entries, in steps of about `STEP_BYTES`.
///
/// The value depends only on the log. So it is the same on all replicas that have counted from the
/// log's beginning. Only the leader's quota check uses it. The outcome of a command must not depend
/// on it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BacklogSize {
    bytes: u64,
    /// Newest entry of each step and the step's size in bytes, oldest first.
    steps: VecDeque<(Number, u64)>,
}

impl BacklogSize {
    /// Returns the size of the undelivered entries in bytes: never too low, and at most one step
    /// too high.
    #[must_use]
    pub const fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Adds an undelivered entry.
    pub(super) fn push(&mut self, n: Number, bytes: usize) {
        let bytes = bytes as u64;
        self.bytes += bytes;
        match self.steps.back_mut() {
            Some((newest, size)) if *size + bytes <= STEP_BYTES => {
                (*newest, *size) = (n, *size + bytes);
            }
            _ => self.steps.push_back((n, bytes)),
        }
    }

    /// Removes entries up to `n`. A step that is only partly delivered still counts in full.
    pub(super) fn drop_to(&mut self, n: Number) {
        while let Some((newest, size)) = self.steps.front()
            && *newest <= n
        {
            self.bytes -= size;
            self.steps.pop_front();
        }
        if self.steps.is_empty() {
            self.steps.shrink_to(1);
        }
    }

    /// Returns the approximate memory size in bytes.
    #[must_use]
    pub(super) fn weight(&self) -> usize {
        self.steps.len() * size_of::<(Number, u64)>()
    }

    /// Panics if an invariant is broken. `entries` is the number of undelivered entries.
    pub(super) fn check(&self, entries: u64) {
        assert_eq!(
            self.bytes,
            self.steps.iter().map(|(_, size)| size).sum::<u64>(),
            "the total equals the sum of all steps"
        );
        assert!(self.steps.iter().is_sorted_by(|(a, _), (b, _)| a < b), "steps are sorted");
        assert!(entries > 0 || self.bytes == 0, "no undelivered bytes without undelivered entries");
    }
}
