//! Leases of client ids: one of a user's several sessions sends without asking first.
//!
//! Two sessions must not use one `cid` for different messages, so each would ask the mailbox before
//! each message. People write on one device at a time. So the session that has asked gets a lease,
//! unless another one has just sent. A question of another session recalls the lease, and waits
//! until the holder has named its messages in flight. Their ids are then reserved.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{Output, ShardLeader};
use crate::ids::{NodeId, SessionId, UserId};
use crate::message::CidUse;
use crate::packet::{CID_LEASE, ShardEvent};
use crate::shard::state::State;

/// Time for which the leader keeps a lease beyond its end, because the holder counts from its
/// arrival.
const MARGIN: Duration = Duration::from_secs(60);
/// Time for which questions wait for a holder that does not answer a recall.
const RECALL_WITHIN: Duration = Duration::from_secs(1);

struct Lease {
    holder: SessionId,
    until: Duration,
    recalled_at: Option<Duration>,
}

/// Leases of a shard's users.
#[derive(Default)]
pub(super) struct CidLeases {
    by_user: BTreeMap<UserId, Lease>,
    /// Time of the last tick.
    now: Duration,
    sweep_due: Duration,
}

impl CidLeases {
    /// Returns whether a question must wait for the lease of another session. Recalls that lease.
    pub(super) fn holds_up(&mut self, user: &UserId, by: SessionId, out: &mut Vec<Output>) -> bool {
        let is_valid = |lease: &&mut Lease| lease.holder != by && self.now < lease.until;
        let Some(lease) = self.by_user.get_mut(user).filter(is_valid) else { return false };
        let is_late = lease.recalled_at.is_some_and(|at| self.now >= at + RECALL_WITHIN);
        // The recall or its answer may be lost. Until the holder answers, nobody else gets a lease.
        if is_late || lease.recalled_at.is_none() {
            out.push(Output::Tell(lease.holder, ShardEvent::LeaseRecalled));
        }
        lease.recalled_at.get_or_insert(self.now);
        !is_late
    }

    /// Gives a lease, or renews it. Returns whether it did.
    fn grant(&mut self, user: &UserId, holder: SessionId) -> bool {
        let known = self.by_user.get(user).filter(|lease| self.now < lease.until);
        let is_free =
            known.is_none_or(|lease| lease.holder == holder && lease.recalled_at.is_none());
        if is_free {
            let until = self.now + CID_LEASE + MARGIN;
            self.by_user.insert(user.clone(), Lease { holder, until, recalled_at: None });
        }
        is_free
    }

    /// Ends a recalled lease. A late answer to an earlier recall ends none.
    fn returned(&mut self, user: &UserId, holder: SessionId) {
        if self.by_user.get(user).is_some_and(|lease| lease.recalled_at.is_some()) {
            self.end(user, holder);
        }
    }

    /// Ends the lease of a session, if it has one.
    pub(super) fn end(&mut self, user: &UserId, holder: SessionId) {
        if self.by_user.get(user).is_some_and(|lease| lease.holder == holder) {
            self.by_user.remove(user);
        }
    }

    pub(super) fn tick(&mut self, now: Duration) {
        self.now = now;
        if now >= self.sweep_due {
            self.sweep_due = now + MARGIN;
            self.by_user.retain(|_, lease| now < lease.until);
        }
    }
}

impl ShardLeader {
    /// Gives a lease to an attached session, if no other one has just sent. Returns the event for
    /// it.
    pub(crate) fn lease_cids(
        &mut self,
        user: &UserId,
        session: SessionId,
        generation: u32,
    ) -> Option<ShardEvent> {
        let is_granted = !self.pending_cids.is_reserved_beside(user, session)
            && self.cid_leases.grant(user, session);
        let pending = self.pending_cids.of(user).map(CidUse::short);
        is_granted.then(|| ShardEvent::Lease { generation, pending: pending.collect() })
    }

    /// Ends the leases on an unreachable node. Its sessions attach again, which ends theirs.
    pub(crate) fn end_leases_on(&mut self, node: NodeId) {
        self.cid_leases.by_user.retain(|_, lease| lease.holder.node != node);
    }

    /// Reserves the ids that a holder has in flight, and answers the questions that have waited.
    pub(super) fn lease_returned(
        &mut self,
        state: &State,
        user: &UserId,
        holder: SessionId,
        in_flight: Vec<CidUse>,
        out: &mut Vec<Output>,
    ) {
        for cid in in_flight {
            self.pending_cids.reserve(user.clone(), holder, cid);
        }
        self.cid_leases.returned(user, holder);
        self.retry_cids(state, out);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::BootId;

    fn setup() -> (CidLeases, UserId, [SessionId; 2]) {
        let sessions = [1, 2].map(|count| SessionId { node: NodeId(1), boot: BootId(1), count });
        let (mut leases, ann) = (CidLeases::default(), UserId::parse("ann").unwrap());
        assert!(leases.grant(&ann, sessions[0]));
        (leases, ann, sessions)
    }

    #[test]
    fn a_question_of_another_session_waits_for_the_return_of_the_lease() {
        let ((mut leases, ann, [phone, laptop]), mut out) = (setup(), Vec::new());
        leases.returned(&ann, phone);
        assert!(!leases.holds_up(&ann, phone, &mut out) && !leases.grant(&ann, laptop));
        assert!(leases.holds_up(&ann, laptop, &mut out) && leases.holds_up(&ann, laptop, &mut out));
        assert!(matches!(out[..], [Output::Tell(to, ShardEvent::LeaseRecalled)] if to == phone));
        assert!(!leases.grant(&ann, phone), "a recalled lease is not renewed");
        leases.returned(&ann, phone);
        assert!(!leases.holds_up(&ann, laptop, &mut out) && leases.grant(&ann, laptop));
    }

    #[test]
    fn a_silent_holder_is_asked_again_and_its_lease_ends_only_with_its_time() {
        let ((mut leases, ann, [_, laptop]), mut out) = (setup(), Vec::new());
        leases.tick(CID_LEASE);
        assert!(leases.holds_up(&ann, laptop, &mut out));
        leases.tick(CID_LEASE + RECALL_WITHIN);
        assert!(!leases.holds_up(&ann, laptop, &mut out) && !leases.grant(&ann, laptop));
        assert_eq!(out.len(), 2);
        leases.tick(CID_LEASE + MARGIN);
        assert!(leases.by_user.is_empty());
    }
}
