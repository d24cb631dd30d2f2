//! Backlog size: the number of bytes in the undelivered entries of a log.
//! Only the rules of old levels add to it. Later, `shares` counts instead.

use serde::{Deserialize, Serialize};

use crate::ids::Number;
use crate::tracked_queue::TrackedQueue;

/// Bytes per step of `BacklogSize`. A full mailbox of 64 MiB needs 4,096 steps, and a few messages
/// need one.
const STEP_BYTES: u64 = 16 * 1024;

/// Size of a log's undelivered entries, in steps of about `STEP_BYTES`.
///
/// The value depends only on the log. So it is the same on all replicas that have counted from the
/// log's beginning. The outcome of a command must not depend on it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct BacklogSize {
    bytes: u64,
    /// Newest entry of each step and the step's size in bytes, oldest first.
    pub(super) steps: TrackedQueue<(Number, u64)>,
}

impl BacklogSize {
    /// Restores the size from its stored steps.
    pub(super) fn restore(steps: TrackedQueue<(Number, u64)>) -> Self {
        Self { bytes: steps.iter().map(|(_, size)| *size).fold(0, u64::saturating_add), steps }
    }

    /// Returns the size of the undelivered entries in bytes: never too low, and at most one step
    /// too high.
    pub(super) const fn bytes(&self) -> u64 {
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
    }

    /// Returns the approximate memory size in bytes.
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
