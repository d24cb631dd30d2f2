//! Rollback reports: users whose devices have resumed from a lost branch at a leader on this node.

use super::{Router, write};
use crate::ids::{Timestamp, UserId};

/// Maximum number of waiting reports. One is enough for an alert.
const REPORTS_MAX: usize = 64;

impl Router {
    /// Removes and returns the reports since the last call, each with its time.
    #[must_use]
    pub fn take_rollback_reports(&self) -> Vec<(UserId, Timestamp)> {
        std::mem::take(&mut *write(&self.0.rollback_reports)).into_iter().collect()
    }

    pub(crate) fn report_rollback(&self, user: UserId) {
        tracing::warn!(%user, "device reports a rollback");
        let now = self.agreed();
        let mut reports = write(&self.0.rollback_reports);
        if reports.len() < REPORTS_MAX {
            reports.insert(user, now);
        }
    }
}
