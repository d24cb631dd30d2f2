//! Shares: counters that limit the storage of an account, and the room of senders in its mailbox.
//!
//! All replicas count. Only leaders compare the counts with their settings
//! (`shard/leader/quota.rs`), so the outcome of a command depends on no setting.
//!
//! # Storage of an account
//!
//! The author pays for all copies of a message or group change. So nobody can use up the storage of
//! another account by writing to it.
//!
//! 1. **The session reserves** the highest possible cost at its user's mailbox, together with the
//!    question about the `cid` (`session/cids.rs`, `packet/reservation.rs`).
//! 2. **The leader keeps the reservation** in memory (`shard/leader/quota/reservations.rs`). Far
//!    from the limit it adds a credit, with which the only session of a user sends without asking.
//! 3. **The author's mailbox counts** the real cost when its own copy arrives (`usage`). A group
//!    sends the cost of its fan-out ahead of that copy (`shard/envelopes.rs`).
//! 4. **The reservation ends** with the copy, or after some seconds if the request was refused.
//!
//! # Room in a mailbox
//!
//! Only undelivered direct messages take room (`waiting_messages`). A mailbox cannot refuse group
//! messages, receipts or notices, so they must not displace anything. The send queue subtracts its
//! proposals in flight from the [`Room`] that the leader has found.

mod room;
#[cfg(test)]
mod tests;
mod usage;
mod waiting_messages;

use std::collections::{BTreeMap, BTreeSet};

pub use room::Room;
pub(crate) use room::Size;
use serde::Serialize;
pub use usage::Usage;
pub(super) use usage::UsageHistory;
pub(super) use waiting_messages::WaitingMessages;

use super::rules::{Mailbox, Now};
use crate::ids::{Conversation, GroupId, Number, UserId};
use crate::lazy_box::Empty;
use crate::message::group::News;
use crate::message::{Entry, EntryKind, Limit};
use crate::migration;
use crate::packet::Cost;
use crate::tracked_queue::TrackedQueue;

/// Divisor of a limit for one stranger.
const ONE_STRANGER: u64 = 8;
/// Divisor of a limit for all strangers together.
const ALL_STRANGERS: u64 = 2;

/// Counters of one mailbox.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub(super) struct Shares {
    pub(super) waiting: WaitingMessages,
    pub(super) usage: UsageHistory,
    /// Groups to which another user has added the owner, each with that user. A row with the owner
    /// ends the earlier rows of its group.
    pub(super) additions: TrackedQueue<(GroupId, UserId)>,
}

impl Empty for Shares {
    const EMPTY: &'static Self = &Self {
        waiting: WaitingMessages::NEW,
        usage: UsageHistory(TrackedQueue::NEW),
        additions: TrackedQueue::NEW,
    };

    fn is_unused(&self) -> bool {
        self == Self::EMPTY
    }
}

impl Shares {
    /// Returns the approximate memory size in bytes.
    pub(super) fn weight(&self) -> usize {
        const ROW: usize = 48;
        let rows = self.waiting.steps.len() + self.usage.0.len() + self.additions.len();
        size_of::<Self>() + rows * ROW
    }
}

impl Mailbox {
    /// Returns the owner's use of storage.
    #[must_use]
    pub fn usage(&self, now: Now) -> Usage {
        self.shares.usage.total(now)
    }

    /// Returns whether the owner is a member of a group.
    #[must_use]
    pub(crate) fn is_member_of(&self, group: &GroupId) -> bool {
        self.memberships.get(group).is_some()
    }

    /// Returns the room that is left for a sender, in a mailbox of size `max`.
    #[must_use]
    pub(crate) fn room_for(&self, sender: &UserId, max: Size) -> Room {
        self.shares.waiting.room(self.stranger(sender), self.delivered, max)
    }

    /// Checks that `by` may add the owner to another group. Others can add a user to `max` groups.
    pub(crate) fn admit_membership(&self, by: &UserId, max: u64) -> Result<(), Limit> {
        let (mut of_contacts, mut by_stranger) = (0, BTreeMap::new());
        for (_, user) in self.present_additions() {
            match self.stranger(user) {
                Some(user) => *by_stranger.entry(user).or_insert(0_u64) += 1,
                None => of_contacts += 1,
            }
        }
        // Simultaneous requests can pass a share. The excess takes nothing from other users.
        let share = max / ONE_STRANGER;
        let of_strangers: u64 = by_stranger.values().map(|count| share.min(*count)).sum();
        let of_strangers = of_strangers.min(max / ALL_STRANGERS);
        let has_share = self.is_contact(by)
            || of_strangers < max / ALL_STRANGERS
                && by_stranger.get(by).is_none_or(|count| *count < share);
        if has_share && of_contacts + of_strangers < max { Ok(()) } else { Err(Limit::Memberships) }
    }

    /// Counts a new entry of the log.
    pub(super) fn count_entry(&mut self, entry: &Entry, now: Now) {
        if !migration::counts_shares(now.level) {
            return self.backlog.push(entry.last(), entry.weight());
        }
        match &entry.what {
            EntryKind::Message { from, content, .. } => {
                let stranger = self.stranger(from);
                self.shares.waiting.push(entry.n, stranger, Size::of(content));
            }
            EntryKind::Sent { conv: Conversation::User(_), content, .. } => {
                let bytes = 2 * Cost::of_content(content, now.level);
                self.charge(Usage { bytes, groups: 0 }, now);
            }
            EntryKind::Group { group, by, news, .. } => {
                self.count_membership(group, by, news, now.level)
            }
            _ => {}
        }
    }

    /// Adds to the owner's use of storage.
    pub(super) fn charge(&mut self, usage: Usage, now: Now) {
        if migration::counts_shares(now.level) {
            self.shares.usage.add(usage, now);
        }
    }

    /// Frees the room of the entries up to `n`, which are delivered or expired.
    pub(super) fn free_room(&mut self, n: Number) {
        self.backlog.drop_to(n);
        if let Some(shares) = self.shares.used() {
            shares.waiting.drop_to(n);
        }
    }

    fn count_membership(&mut self, group: &GroupId, by: &UserId, news: &News, level: u8) {
        if !self.is_member_of(group) {
            self.end_addition(group, level);
        } else if *by != self.features.owner && super::groups::adds_user(news, &self.features.owner)
        {
            self.shares.additions.push_back((group.clone(), by.clone()));
        }
    }

    fn end_addition(&mut self, group: &GroupId, level: u8) {
        let mut rows = self.present_additions();
        let count = rows.len();
        rows.retain(|(other, _)| other != group);
        if !migration::appends_ended_additions(level)
            || self.shares.additions.len() > 2 * rows.len()
        {
            self.shares.additions = rows.into_iter().cloned().collect();
        } else if rows.len() < count {
            self.shares.additions.push_back((group.clone(), self.features.owner.clone()));
        }
    }

    /// Returns the additions that have not ended, oldest first.
    fn present_additions(&self) -> Vec<&(GroupId, UserId)> {
        let (mut ended, mut rows) = (BTreeSet::new(), Vec::new());
        for row @ (group, by) in self.shares.additions.iter().rev() {
            if *by == self.features.owner {
                ended.insert(group);
            } else if !ended.contains(group) {
                rows.push(row);
            }
        }
        rows.reverse();
        rows
    }

    fn stranger<'a>(&self, user: &'a UserId) -> Option<&'a UserId> {
        (!self.is_contact(user)).then_some(user)
    }
}
