//! Expired messages in a group: the ranges that each member never received.
//!
//! The ledger has forgotten the senders of such messages. So each sender gets each range, with the
//! first receipt that passes it. A member reports a range no later than the progress that passes it.

use serde::{Deserialize, Serialize};

use super::Group;
use crate::ids::{Seq, UserId};
use crate::message::gaps::SeqRanges;
use crate::tracked_map::TrackedMap;

/// Ranges of the members, and the progress of telling the senders.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ExpiredRanges {
    pub(super) by_member: TrackedMap<UserId, SeqRanges>,
    /// Position up to which each sender has got the ranges.
    pub(super) told: TrackedMap<UserId, Seq>,
    /// End of the newest range. Saves the search for all later receipts.
    pub(super) newest: Seq,
}

impl ExpiredRanges {
    /// Returns whether no member has ever reported a range.
    pub(crate) const fn is_empty(&self) -> bool {
        self.newest.0 == 0
    }

    /// Forgets a member who leaves.
    pub(super) fn remove(&mut self, user: &UserId) {
        self.by_member.remove(user);
        self.told.remove(user);
    }

    /// Returns the approximate memory size in bytes.
    pub(super) fn weight(&self) -> usize {
        const ROW: usize = 64;
        let ranges: usize = self.by_member.values().map(SeqRanges::weight).sum();
        (self.by_member.len() + self.told.len()) * ROW + ranges
    }
}

impl Group {
    /// Returns the ranges, to store them.
    pub(crate) const fn expired(&self) -> &ExpiredRanges {
        &self.expired
    }

    /// Restores the ranges from a checkpoint.
    pub(crate) fn restore_expired(&mut self, expired: ExpiredRanges) {
        self.expired = expired;
    }

    /// Records messages that a member never received.
    pub(crate) fn record_expired(&mut self, by: &UserId, ranges: &SeqRanges) {
        if self.has(by) {
            self.expired.by_member.get_or_default(by).extend(ranges.iter());
            self.expired.newest = self.expired.newest.max(ranges.newest());
        }
    }

    /// Returns the ranges that a sender's receipt up to `delivered` passes for the first time.
    pub(crate) fn due_expired(&mut self, sender: &UserId, delivered: Seq) -> SeqRanges {
        // A sender can have messages from an earlier membership.
        let told = self.expired.told.get(sender).copied().unwrap_or_default();
        if told >= self.expired.newest.min(delivered) {
            return SeqRanges::default();
        }
        self.expired.told.insert(sender.clone(), delivered);
        let counts = |member: &UserId| member != sender && !self.has_blocked(member, sender);
        let lists = self.expired.by_member.iter().filter(|(member, _)| counts(member));
        let ranges = lists.flat_map(|(_, ranges)| ranges.iter());
        ranges.map(|(from, to)| (from.max(told.next()), to.min(delivered))).collect()
    }

    /// Returns the ranges of a member up to `delivered`, from the entry on with which `by` joined.
    pub(super) fn expired_of(&self, member: &UserId, delivered: Seq, by: &UserId) -> SeqRanges {
        let joined = self.joined.get(by).copied().unwrap_or_default();
        let ranges = self.expired.by_member.get(member);
        ranges.map(|ranges| ranges.within(joined, delivered)).unwrap_or_default()
    }
}
