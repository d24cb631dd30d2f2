//! Now: the clocks and settings with which all replicas apply a command.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::ids::Timestamp;
use crate::migration;

/// Retention times. Part of the shard's replicated state, so that all replicas agree.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Policy {
    /// Time after which an undelivered message expires, a `cid` is forgotten, and an inactive
    /// device is removed.
    pub expiry: Duration,
    /// Time for which an entry is kept after every device has acknowledged it.
    pub history: Duration,
}

impl Default for Policy {
    fn default() -> Self {
        const DAY: Duration = Duration::from_secs(86_400);
        Self { expiry: 30 * DAY, history: 30 * DAY }
    }
}

/// Clocks and settings with which a command is applied. They are the same on every replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Now {
    /// Level of the shard. Rules that have changed depend on it.
    pub level: u8,
    /// Wall clock of the shard's leaders. Used for displayed times.
    pub wall: Timestamp,
    /// Cautious clock, never later than `wall`. Used to decide deletions (`shard::expiry_clock`).
    pub cautious: Timestamp,
    /// Retention times.
    pub policy: Policy,
    /// Number of members from which a group counts as large. Messages to a large group are stored
    /// only in the group's own log. The value must be the same on all nodes.
    pub large: usize,
}

impl Now {
    /// Returns the time of new data. `newest` is the time of the newest data before it.
    ///
    /// Times follow a clock that was ahead and is set right. Only the numbers `n` and `seq` tell the
    /// order.
    #[must_use]
    pub(crate) fn time_after(&self, newest: Timestamp) -> Timestamp {
        if migration::counts_elapsed_time(self.level) { self.wall } else { self.wall.max(newest) }
    }

    /// Returns whether `span` has passed since `at`.
    pub(crate) fn is_over(&self, at: Timestamp, span: Duration) -> bool {
        at.after(span) <= self.cautious
    }
}
