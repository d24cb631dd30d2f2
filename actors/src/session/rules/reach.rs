//! Reach: decides whether a session waits for a leader, or sends its client to another node.
//!
//! An election takes equally long for all nodes of the majority. A reconnect would then only add a
//! login to the work that delays it.

use std::time::Duration;

use super::Session;

impl Session {
    /// Reports whether the node is cut off from the user's mailbox: see `Router::is_cut_off`.
    /// Before the first call, the session assumes that it is, and gives up after `Limits`' times.
    pub fn set_cut_off(&mut self, is_cut_off: bool, now: Duration) {
        self.cut_off_since = is_cut_off.then(|| self.cut_off_since.unwrap_or(now));
        self.is_reach_known = true;
    }

    /// Returns the time to give up a login that began at `since`. A client that has left a degraded
    /// node can come to one that is cut off, and must not wait there as long as behind a crowd.
    pub(super) fn login_deadline(&self, since: Duration) -> Duration {
        let latest = since + self.limits.first_attach;
        let early = self.deadline(since, self.limits.leader_wait).filter(|_| self.is_reach_known);
        early.map_or(latest, |early| early.min(latest))
    }

    /// Returns the time to give up a wait that began at `since`. `None` unless the node is cut off.
    pub(super) fn deadline(&self, since: Duration, patience: Duration) -> Option<Duration> {
        self.cut_off_since.map(|cut| (cut + self.limits.leader_wait).max(since + patience))
    }
}
