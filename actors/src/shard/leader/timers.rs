//! Timers: order of the shard leader's periodic work.

use std::time::Duration;

use super::{Output, ShardLeader};
use crate::mailbox::rules::Policy;
use crate::shard::replica::Replica;

impl ShardLeader {
    /// Runs all due work. The worker calls it about every 50 ms; it does nothing on a replica that
    /// does not serve. `policies` returns the retention times of each other node, `None` if it is
    /// unreachable.
    pub fn tick(
        &mut self,
        replica: &mut Replica,
        now: Duration,
        policies: impl FnOnce() -> Vec<Option<Policy>>,
        out: &mut Vec<Output>,
    ) {
        if !replica.role().serves {
            return;
        }
        self.pending_cids.tick(now);
        self.cid_leases.tick(now);
        self.read_reports.tick(replica.state(), now);
        self.settle_overdue(replica, now, out);
        self.reservations.tick(now);
        self.retry_cids(replica.state(), out);
        self.retry_fetches(replica, now, out);
        self.release_group_messages(replica, now, out);
        self.push.tick(replica.state(), &self.cursors, &self.group_messages, now, out);
        self.push_unconfirmed_rings(replica.state(), now, out);
        replica.tick_piggyback(now);
        let batches = self.outbox_sender.resend(replica.state().outbox(), now);
        out.extend(batches.into_iter().map(Output::Envelopes));
        if self.expiry.is_search_due(now) {
            self.cursors.forget_committed(replica.state());
        }
        self.expiry.tick(replica, now, policies);
    }
}
