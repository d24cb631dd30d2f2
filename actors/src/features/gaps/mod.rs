//! Gaps: records of the messages that expired before delivery, or left the log.
//!
//! # Expired ranges
//!
//! Receipts are cumulative, so they pass a message that has expired. Ranges name such messages.
//!
//! 1. A member's mailbox records the group messages that expire (`mailbox/expiry.rs`).
//! 2. The ranges leave with the member's next receipt (`mailbox/receipts.rs`). So they reveal no more
//!    than a receipt does.
//! 3. The group stores them, and adds them to the first receipt of each sender that passes them
//!    (`features/groups/expired.rs`).
//! 4. The sender's mailbox keeps them, together with the expired direct messages. Each later receipt
//!    of the conversation repeats them, because a device may never see the earlier ones.
//!
//! # Trimmed messages
//!
//! A mailbox records the newest visible message of each conversation that its log has dropped. A
//! device whose position is before that message has a gap in the conversation.
//!
//! It also records the newest dropped change: a group change, or an erasure that a
//! user has requested. Changes are listed apart from messages, because a new device needs none.

pub mod model;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;

use model::{DroppedEntry, EXPIRED_MAX, Loss, SeqRanges, TRIMMED_KEPT, Trimmed};
use serde::{Deserialize, Serialize};

use super::request::{reply, requests};
use super::{Applied, Events, Feature, Features, Now};
use crate::ids::{Conversation, GroupId, Number, Seq};
use crate::lazy_box::Empty;
use crate::tracked_queue::TrackedQueue;

/// Number of outdated rows of dropped messages that never cause a compaction.
const SPARE_ROWS: usize = 16;

requests! {
    /// Gets the owner's expired messages in these conversations, in the order of the request.
    GetExpired { convs: Vec<Conversation> } -> Vec<SeqRanges>, to User, |view| {
        let gaps = &view.account()?.gaps;
        reply(convs.iter().map(|conv| gaps.expired(conv)).collect())
    };

    /// Lists the conversations with a dropped message after `after`: all, or only `conv`.
    ListTrimmed { after: Number, conv: Option<Conversation> } -> Box<Trimmed>,
        to User;

    /// Lists the conversations with a dropped erasure or group change after `after`.
    ListTrimmedChanges { after: Number } -> Box<Trimmed>, to User;
}

/// Gaps that a user's mailbox knows.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Gaps {
    /// Group messages that the owner never received, until the next receipt reports them.
    unreported: BTreeMap<GroupId, SeqRanges>,
    /// Messages that a recipient never received, with the log's head at the last change.
    expired: BTreeMap<Conversation, (Number, SeqRanges)>,
    /// Dropped visible messages and changes, in ascending order.
    /// Stored as a list, so that a checkpoint writes only the new rows.
    #[serde(skip)]
    pub(crate) trimmed: TrackedQueue<(Conversation, DroppedEntry)>,
    /// Number of rows in `trimmed` after its last compaction.
    compacted: usize,
    /// Entry after which `trimmed` is complete.
    since: Number,
    /// Newest dropped entry that `trimmed` covers.
    covered: Number,
}

impl Gaps {
    /// Records group messages that expired. `delivered` is the newest one that reached the owner.
    pub(crate) fn add_unreported(&mut self, group: GroupId, range: (Seq, Seq), delivered: Seq) {
        let ranges = self.unreported.entry(group).or_default();
        // Without a delivery in between, only group changes and own messages separate two ranges.
        let continues = !ranges.is_empty() && ranges.newest() >= delivered;
        let from = if continues { ranges.newest() } else { range.0 };
        ranges.extend([(from.min(range.0), range.1)]);
    }

    /// Removes and returns the expired messages that a group does not know of.
    pub(crate) fn take_unreported(&mut self, group: &GroupId) -> Option<SeqRanges> {
        self.unreported.remove(group)
    }

    /// Records messages of the owner that a recipient never received. A full record forgets the
    /// conversation whose last change is the oldest.
    pub(crate) fn add_expired(&mut self, conv: Conversation, new: &SeqRanges, head: Number) {
        if self.expired.len() >= EXPIRED_MAX && !self.expired.contains_key(&conv) {
            let oldest = self.expired.iter().min_by_key(|(_, (changed, _))| *changed);
            if let Some(oldest) = oldest.map(|(conv, _)| conv.clone()) {
                self.expired.remove(&oldest);
            }
        }
        let (changed, ranges) = self.expired.entry(conv).or_default();
        *changed = head;
        ranges.extend(new.iter());
    }

    /// Returns the ranges in which a recipient never received the owner's messages.
    pub(crate) fn expired(&self, conv: &Conversation) -> SeqRanges {
        self.expired.get(conv).map(|(_, ranges)| ranges.clone()).unwrap_or_default()
    }

    /// Records that the log has dropped the entries after `after`, up to `low`. `newest` has the
    /// newest visible message and change of each conversation among them, in ascending order.
    pub(crate) fn add_trimmed(
        &mut self,
        after: Number,
        low: Number,
        newest: Vec<(Conversation, DroppedEntry)>,
    ) {
        (self.since, self.covered) = (self.complete_since(after), low);
        newest.into_iter().for_each(|row| self.trimmed.push_back(row));
        if self.trimmed.len() <= self.compacted.saturating_mul(2).saturating_add(SPARE_ROWS) {
            return;
        }
        let (mut convs, mut seen, mut kept) = (BTreeSet::new(), BTreeSet::new(), Vec::new());
        for (conv, entry) in self.trimmed.iter().rev() {
            if convs.insert(conv) && convs.len() > TRIMMED_KEPT {
                self.since = self.since.max(entry.n());
                break;
            }
            if seen.insert((conv, entry.loss())) {
                kept.push((conv.clone(), *entry));
            }
        }
        (self.compacted, self.trimmed) = (kept.len(), kept.into_iter().rev().collect());
    }

    /// Returns the newest dropped entry of one kind in each conversation, or only in `only`, if it
    /// is after `after`. In ascending order.
    pub(crate) fn trimmed_after(
        &self,
        loss: Loss,
        after: Number,
        only: Option<&Conversation>,
    ) -> Vec<(Conversation, Number)> {
        let rows = self.trimmed.iter().rev().take_while(|(_, entry)| entry.n() > after);
        let mut rows = rows.filter(|(_, entry)| entry.loss() == loss);
        let numbered = |(conv, entry): &(Conversation, DroppedEntry)| (conv.clone(), entry.n());
        if let Some(only) = only {
            return rows.find(|(conv, _)| conv == only).into_iter().map(numbered).collect();
        }
        let mut seen = BTreeSet::new();
        let mut newest: Vec<_> =
            rows.filter(|&(conv, _)| seen.insert(conv)).map(numbered).collect();
        newest.reverse();
        newest
    }

    /// Returns the entry after which `trimmed` is complete, for a log that has dropped `low`.
    /// Lower levels drop entries without a record.
    pub(crate) fn complete_since(&self, low: Number) -> Number {
        if self.covered < low { low } else { self.since }
    }
}

impl Empty for Gaps {
    const EMPTY: &'static Self = &Self {
        unreported: BTreeMap::new(),
        expired: BTreeMap::new(),
        trimmed: TrackedQueue::NEW,
        compacted: 0,
        since: Number(0),
        covered: Number(0),
    };

    fn is_unused(&self) -> bool {
        self == Self::EMPTY
    }
}

/// The queue changes the records, so the feature has no command.
impl Feature for Gaps {
    type Call = Infallible;

    fn apply(_: &mut Features, call: Infallible, _: Now, _: &mut dyn Events) -> Applied {
        match call {}
    }

    fn weight(&self) -> usize {
        const ROW: usize = 96;
        let expired = self.expired.values().map(|(_, ranges)| ranges);
        let ranges = self.unreported.values().chain(expired).map(|it| ROW + it.weight());
        let trimmed = self.trimmed.len() * size_of::<(Conversation, DroppedEntry)>();
        size_of::<Self>() + trimmed + ranges.sum::<usize>()
    }
}
