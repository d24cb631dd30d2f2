//! Blocks in a group: the users from whom each member's progress is hidden.
//!
//! Each receipt of a member carries that member's block list. So the group has the list that
//! belongs to the progress, and blocking needs no envelope to each group.
//!
//! The receipts of a blocked sender count the other members only. They do not follow
//! the lowest watermark of the group, so the group keeps the open messages of each such sender.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::{Group, SenderLookup, Watermarks};
use crate::ids::{Seq, UserId};
use crate::message::privacy::BlockList;
use crate::tracked_map::TrackedMap;

/// Block lists of the members who have one.
pub type Blocks = BTreeMap<UserId, BlockList>;

/// Blocked senders who wait for a receipt.
pub(crate) type BlockedSenders = TrackedMap<UserId, OpenMessages>;

/// Messages of a blocked sender that lack a receipt.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct OpenMessages {
    /// Positions up to which no receipt is due.
    reported: Watermarks,
    /// Newest message.
    newest: Seq,
}

impl OpenMessages {
    fn add(&mut self, seq: Seq) {
        if seq <= self.newest {
            return;
        }
        for mark in [&mut self.reported.delivered, &mut self.reported.read] {
            if *mark >= self.newest {
                *mark = Seq(seq.0 - 1);
            }
        }
        self.newest = seq;
    }

    /// Records the progress of the counted members. Returns whether it needs a receipt.
    fn advance(&mut self, to: Watermarks) -> bool {
        let (old, newest) = (self.reported, self.newest);
        self.reported.delivered = old.delivered.max(to.delivered.min(newest));
        self.reported.read = old.read.max(to.read.min(newest));
        self.reported != old
    }
}

impl Group {
    /// Returns the block lists, to store them.
    #[must_use]
    pub const fn blocks(&self) -> &Blocks {
        self.blocks.entries()
    }

    /// Returns the blocked senders, to store them.
    #[must_use]
    pub(crate) const fn blocked_senders(&self) -> &BlockedSenders {
        &self.blocked_senders
    }

    /// Restores the block lists from a checkpoint.
    pub(crate) fn restore_blocks(&mut self, blocks: Blocks) {
        self.blocks = blocks.into();
    }

    /// Restores the blocked senders from a checkpoint.
    pub(crate) fn restore_blocked_senders(&mut self, senders: BlockedSenders) {
        self.blocked_senders = senders;
    }

    /// Replaces the block list of a member. Returns whether it has changed.
    pub(crate) fn set_block_list(&mut self, member: &UserId, list: Option<BlockList>) -> bool {
        let list = list.filter(|_| self.has(member));
        let is_new = self.blocks.get(member) != list.as_ref();
        match list {
            Some(list) if is_new => self.blocks.insert(member.clone(), list),
            Some(_) => {}
            None => drop(self.blocks.remove(member)),
        }
        is_new
    }

    /// Records a new message, if a member has blocked its sender.
    pub(crate) fn record_blocked_message(&mut self, from: &UserId, seq: Seq) {
        if self.is_blocked(from) {
            self.blocked_senders.get_or_default(from).add(seq);
        }
    }

    /// Records the unreported messages of the senders on a member's new block list.
    pub(crate) fn record_earlier_messages(&mut self, member: &UserId, posts: SenderLookup<'_>) {
        let Some(list) = self.blocks.get(member) else { return };
        let (after, to) = self.unreported();
        for (from, seq) in posts(after, to) {
            if list.contains(&from) && self.joined.get(&from).is_some_and(|joined| *joined < seq) {
                self.blocked_senders.get_or_default(&from).add(seq);
            }
        }
    }

    /// Returns the receipts that blocked senders must get after a change.
    pub(super) fn due_to_blocked_senders(&mut self) -> Vec<(UserId, Watermarks)> {
        let (mut senders, mut receipts) = (std::mem::take(&mut self.blocked_senders), Vec::new());
        senders.retain(|sender, open| {
            let progress = self.progress_without_blockers(sender);
            receipts.extend(progress.filter(|to| open.advance(*to)).map(|to| (sender.clone(), to)));
            open.reported.read < open.newest
        });
        self.blocked_senders = senders;
        receipts
    }

    /// Returns whether any member has blocked a user.
    pub(super) fn is_blocked(&self, user: &UserId) -> bool {
        self.blocks.values().any(|list| list.contains(user))
    }

    /// Returns whether a member has blocked a user.
    pub(super) fn has_blocked(&self, member: &UserId, user: &UserId) -> bool {
        self.blocks.get(member).is_some_and(|list| list.contains(user))
    }

    /// Returns the lowest progress of the other people who have not blocked a sender.
    fn progress_without_blockers(&self, sender: &UserId) -> Option<Watermarks> {
        let counts = |member: &UserId| member != sender && !self.has_blocked(member, sender);
        let lowest = |marks: &BTreeSet<(Seq, UserId)>| {
            marks.iter().find(|(_, member)| counts(member)).map(|(seq, _)| *seq)
        };
        Some(Watermarks {
            delivered: lowest(&self.index.delivered)?,
            read: lowest(&self.index.read)?,
        })
    }
}
