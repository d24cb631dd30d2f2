//! History queries: select the log entries that answer a request for chats or messages.
//!
//! These rules only choose entry numbers, from the conversation index in memory
//! (`conversation_index`). The caller fetches the entries from memory or disk and filters them.

use std::collections::BTreeMap;

use super::conversation_index::{ChatListRow, Part};
use super::log::ReadResult;
use super::rules::Mailbox;
use crate::features::contacts::Marks;
use crate::ids::{Conversation, Number, Timestamp};
use crate::message::gaps::{Loss, Trimmed, TrimmedConversation};
use crate::message::history::{ConversationSummary, HistoryFilter};

/// Maximum difference between an entry's time and the time in its message id. Two shards with
/// different clocks set them.
const CLOCKS_APART: std::time::Duration = std::time::Duration::from_secs(600);

impl Mailbox {
    /// Returns the numbers of the next entries to examine, at most `most`, in search order.
    /// `searched` is the last entry examined before.
    ///
    /// A group's own log holds a single conversation, so all its entries are candidates.
    #[must_use]
    pub fn candidates(
        &self,
        wanted: &HistoryFilter,
        searched: Option<Number>,
        most: usize,
    ) -> Vec<Number> {
        let low = self.log.low();
        let mut after = wanted.after.unwrap_or_default().max(low).max(wanted.floor);
        let mut before = wanted.before.unwrap_or(Number(u64::MAX)).min(self.log.head().next());
        if let Some(since) = wanted.since {
            after = after.max(self.conversations.before(since));
        }
        if let Some(mid) = wanted.mid {
            let (from, to) = self.conversations.around(mid, CLOCKS_APART);
            (after, before) = (after.max(from), before.min(to));
        }
        let (forward, offset) = (wanted.forward(), wanted.offset as usize);
        let skip = if searched.is_none() && !forward { offset } else { 0 };
        match searched {
            Some(n) if forward => after = after.max(n),
            Some(n) => before = before.min(n),
            None => {}
        }
        if self.group.is_some() {
            let (from, to) = (after.0 + 1, before.0.max(after.0 + 1));
            return match forward {
                true => (from..to).take(most).map(Number).collect(),
                false => (from..to).rev().skip(skip).take(most).map(Number).collect(),
            };
        }
        let mirror = self.mirror();
        let messages = self.conversations.back(wanted.conv.as_ref(), after, before, Some(&mirror));
        let messages = messages.filter(|(_, part)| *part != Part::Change).map(|(n, _)| n);
        match forward {
            true => messages.rev().take(most).collect(),
            false => messages.skip(skip).take(most).collect(),
        }
    }

    /// Returns how many candidates to fetch at once if the answer still lacks `lacking` messages.
    #[must_use]
    pub(crate) const fn worth(wanted: &HistoryFilter, lacking: usize) -> usize {
        const SEARCH: usize = 256;
        if wanted.looks_into() && lacking < SEARCH { SEARCH } else { lacking }
    }

    /// Returns the owner's conversations, newest first, each with the number of its last message.
    /// If `before` is given, only conversations whose newest entry is older than it.
    #[must_use]
    pub fn conversations(
        &self,
        before: Option<Number>,
        most: usize,
    ) -> Vec<(ConversationSummary, Option<Number>)> {
        let before = before.unwrap_or(Number(u64::MAX));
        let list = self.conversations.list(before, most, Some(&self.mirror()));
        let unread = self.unread_in(list.iter().map(|found| found.conv));
        list.iter().zip(unread).map(|(row, unread)| (self.summary(row, unread), row.last)).collect()
    }

    /// Returns the conversations that contain messages of other users after `after`, up to and
    /// including `last`. Each has the numbers of the first and the newest such message. Ignores
    /// silent messages.
    #[must_use]
    pub fn theirs(&self, after: Number, last: Number) -> BTreeMap<&Conversation, (Number, Number)> {
        self.conversations.theirs(after, last, Some(&self.mirror()))
    }

    /// Returns the conversations with a dropped visible message after `after`: all, or only `only`.
    #[must_use]
    pub fn trimmed(&self, after: Number, only: Option<&Conversation>) -> Trimmed {
        self.dropped(Loss::Message, after, only)
    }

    /// Returns the conversations with a dropped erasure or group change after `after`.
    pub(crate) fn trimmed_changes(&self, after: Number) -> Trimmed {
        self.dropped(Loss::Change, after, None)
    }

    fn dropped(&self, loss: Loss, after: Number, only: Option<&Conversation>) -> Trimmed {
        let (gaps, low) = (&self.features.gaps, self.log.low());
        let rows = gaps.trimmed_after(loss, after, only).into_iter();
        let titled = |(conv, n)| TrimmedConversation { title: self.title(&conv), conv, n };
        let (since, conversations) = (gaps.complete_since(low), rows.map(titled).collect());
        Trimmed { epoch: self.epoch, low, since, conversations }
    }

    /// Returns the title of a group of which the owner is a member.
    fn title(&self, conv: &Conversation) -> Option<Box<str>> {
        let Conversation::Group(group) = conv else { return None };
        self.memberships.get(group).map(|known| known.title().into())
    }

    /// Returns the owner's conversation with themselves.
    pub(super) fn mirror(&self) -> Conversation {
        Conversation::User(self.features.owner.clone())
    }

    /// Returns an entry that arrived before `moment`, as did all entries before it.
    #[must_use]
    pub(crate) fn came_before(&self, moment: Timestamp) -> Number {
        self.conversations.before(moment)
    }

    /// Returns the arrival time of an entry. For an entry on disk, returns the time of the newest
    /// entry.
    #[must_use]
    pub fn came(&self, n: Number) -> Timestamp {
        let found = match self.log.read(Number(n.0.saturating_sub(1)), 1, 0) {
            ReadResult::Entries(entries) => {
                entries.first().filter(|entry| entry.n == n).map(|e| e.at)
            }
            ReadResult::OnDisk(_) => None,
        };
        found.unwrap_or(self.log.newest_at())
    }

    /// Returns the number of unread messages of other users in a conversation that are still
    /// stored, without silent ones.
    #[must_use]
    pub fn unread(&self, conv: &Conversation) -> u64 {
        self.unread_in(std::iter::once(conv)).first().copied().unwrap_or(0)
    }

    /// Returns the unread count of several conversations.
    ///
    /// The watermarks tell how many messages are unread. The log may have dropped the oldest of
    /// them, because they expired or their history time is over. Dropped messages are not counted.
    fn unread_in<'a>(&self, convs: impl Iterator<Item = &'a Conversation>) -> Vec<u64> {
        let behind: Vec<(&Conversation, u64)> =
            convs.map(|conv| (conv, self.behind(conv))).collect();
        let kept = self.conversations.theirs_among(&behind);
        // The index of a mailbox from an older version may begin later than its log.
        let all_noted = self.conversations.first() <= self.log.low().next().0;
        let unread = |((conv, behind), kept): (&(&Conversation, u64), u64)| match conv {
            Conversation::User(_) if !all_noted => *behind,
            _ => kept,
        };
        behind.iter().zip(kept).map(unread).collect()
    }

    /// Returns the number of entries between the owner's read watermark and the end of the
    /// conversation. In a group this includes the owner's own messages and group changes.
    fn behind(&self, conv: &Conversation) -> u64 {
        // The owner has written the notes to themselves, so none is unread.
        if matches!(conv, Conversation::User(user) if *user == self.features.owner) {
            return 0;
        }
        let Marks { received, had, .. } = self.marks(conv);
        received.0.saturating_sub(had.read.0)
    }

    /// Returns the summary of a conversation in the chat list, without its last message.
    fn summary(&self, row: &ChatListRow<'_>, unread: u64) -> ConversationSummary {
        let Marks { received, had, sent } = self.marks(row.conv);
        ConversationSummary {
            conv: row.conv.clone(),
            newest: row.newest,
            last: None,
            unread,
            received,
            read: had.read,
            sent_delivered: sent.delivered,
            sent_read: sent.read,
            title: self.title(row.conv),
        }
    }
}

#[cfg(test)]
mod tests;
