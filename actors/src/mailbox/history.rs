//! History queries: select the log entries that answer a request for chats or messages.
//!
//! These rules only choose entry numbers, from the conversation index in memory
//! (`conversation_index`). The caller fetches the entries from memory or disk and filters them.

use std::collections::BTreeMap;

use super::conversation_index::Part;
use super::log::ReadResult;
use super::rules::Mailbox;
use crate::ids::{Conversation, Number, Seq, Timestamp, millis};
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
            let at = Timestamp(u64::try_from(mid.0 >> 80).unwrap_or(u64::MAX));
            let apart = millis(CLOCKS_APART);
            after = after.max(self.conversations.before(Timestamp(at.0.saturating_sub(apart))));
            before = before.min(self.conversations.after(at.after(CLOCKS_APART)));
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
    pub const fn worth(wanted: &HistoryFilter, lacking: usize) -> usize {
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
        let conversation = |(found, unread): (&super::conversation_index::ChatListRow<'_>, u64)| {
            let (conv, newest) = (found.conv.clone(), found.newest);
            let none = ConversationSummary {
                conv,
                newest,
                last: None,
                unread,
                received: Seq(0),
                read: Seq(0),
                sent_delivered: Seq(0),
                sent_read: Seq(0),
                title: None,
            };
            (self.marks_of(none), found.last)
        };
        list.iter().zip(unread).map(conversation).collect()
    }

    /// Returns the conversations that contain messages of other users after `after`, up to and
    /// including `last`. Each has the numbers of the first and the newest such message. Ignores
    /// silent messages.
    #[must_use]
    pub fn theirs(&self, after: Number, last: Number) -> BTreeMap<&Conversation, (Number, Number)> {
        self.conversations.theirs(after, last, Some(&self.mirror()))
    }

    /// Returns the owner's conversation with themselves.
    fn mirror(&self) -> Conversation {
        Conversation::User(self.owner.clone())
    }

    /// Returns an entry that arrived before `moment`, as did all entries before it.
    #[must_use]
    pub fn came_before(&self, moment: Timestamp) -> Number {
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
        let (received, read) = match conv {
            // The owner has written these messages, so none is unread.
            Conversation::User(user) if *user == self.owner => return 0,
            Conversation::User(user) => {
                let peer = self.peer(user);
                (peer.received, peer.read)
            }
            Conversation::Group(group) => {
                let Some(known) = self.groups.get(group) else { return 0 };
                (known.marks().received, known.marks().had.read)
            }
        };
        received.0.saturating_sub(read.0)
    }

    /// Fills in the fields that come from the conversation's watermarks.
    fn marks_of(&self, conversation: ConversationSummary) -> ConversationSummary {
        match &conversation.conv {
            Conversation::User(user) => {
                let peer = self.peers.get(user).copied().unwrap_or_default();
                ConversationSummary {
                    received: peer.received,
                    read: peer.read,
                    sent_delivered: peer.sent_delivered,
                    sent_read: peer.sent_read,
                    ..conversation
                }
            }
            Conversation::Group(group) => {
                let Some(known) = self.groups.get(group) else { return conversation };
                let marks = known.marks();
                ConversationSummary {
                    received: marks.received,
                    read: marks.had.read,
                    sent_delivered: marks.sent.delivered,
                    sent_read: marks.sent.read,
                    title: Some(known.title.clone()),
                    ..conversation
                }
            }
        }
    }
}

#[cfg(test)]
mod tests;
