//! Usage: the storage that the messages and groups of an account take in all mailboxes.
//!
//! The author's mailbox does not learn when other mailboxes delete their copies. So a charge lasts
//! for the longest time that a copy can be kept.

use serde::{Deserialize, Serialize};

use crate::ids::Timestamp;
use crate::mailbox::rules::Now;
use crate::tracked_queue::TrackedQueue;

/// Number of periods within the time that a copy can be kept. Each takes about 15 bytes of the head.
const PERIODS: u32 = 8;

/// Use of storage.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Usage {
    /// Size of all copies.
    pub bytes: u64,
    /// Number of groups created or joined.
    pub groups: u64,
}

impl Usage {
    /// Returns the sum of both.
    #[must_use]
    pub(crate) const fn plus(self, other: Self) -> Self {
        let bytes = self.bytes.saturating_add(other.bytes);
        Self { bytes, groups: self.groups.saturating_add(other.groups) }
    }
}

/// Start and usage of each period, oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub(in crate::mailbox) struct UsageHistory(pub(in crate::mailbox) TrackedQueue<(Timestamp, Usage)>);

impl UsageHistory {
    pub(super) fn add(&mut self, mut usage: Usage, now: Now) {
        while self.0.pop_front_if(|(start, _)| is_over(*start, now)).is_some() {}
        // Periods in the future come from a clock that was ahead.
        while let Some((_, ahead)) = self.0.pop_back_if(|(start, _)| *start > now.wall) {
            usage = usage.plus(ahead);
        }
        let period = now.policy.history_of_references() / PERIODS;
        match self.0.back_mut() {
            Some((start, sum)) if now.wall < start.after(period) => *sum = sum.plus(usage),
            _ => self.0.push_back((now.wall, usage)),
        }
    }

    pub(super) fn total(&self, now: Now) -> Usage {
        let current = self.0.iter().filter(|(start, _)| !is_over(*start, now));
        current.fold(Usage::default(), |sum, (_, usage)| sum.plus(*usage))
    }
}

/// Returns whether all copies from the period with this start are deleted.
fn is_over(start: Timestamp, now: Now) -> bool {
    let kept = now.policy.history_of_references();
    now.is_over(start, kept.saturating_add(kept / PERIODS))
}
