//! History requests: filters for stored messages, and the entries of the chat list.

use serde::{Deserialize, Serialize};

use super::{Entry, EntryKind};
use crate::ids::{Conversation, Epoch, MessageId, Number, Seq, Timestamp, UserId};

/// Maximum number of conversations or messages in one answer.
pub const LIMIT_MAX: u16 = 200;
/// Filter for stored messages.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryFilter {
    /// Only messages of this conversation. All conversations if absent.
    pub conv: Option<Conversation>,
    /// Only messages from this sender.
    pub from: Option<UserId>,
    /// Only this message.
    pub mid: Option<MessageId>,
    /// Only entries after this one, oldest first.
    pub after: Option<Number>,
    /// Only entries before this one.
    pub before: Option<Number>,
    /// Number of the newest matching messages to skip.
    pub offset: u32,
    /// Newest entry that the user may not read, together with all entries before it.
    pub floor: Number,
    /// Only messages accepted at this time or later.
    pub since: Option<Timestamp>,
    /// Maximum number of messages.
    pub limit: u16,
}

/// A chat in the chat list.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConversationSummary {
    /// The conversation.
    pub conv: Conversation,
    /// Newest entry of any kind. The chat list is sorted by it.
    pub newest: Number,
    /// Newest message.
    pub last: Option<Entry>,
    /// Number of unread messages from other users.
    pub unread: u64,
    /// Newest message of the other user, or newest entry of the group.
    pub received: Seq,
    /// Newest message that the user has read.
    pub read: Seq,
    /// Newest message of the user that was delivered.
    pub sent_delivered: Seq,
    /// Newest message of the user that was read.
    pub sent_read: Seq,
    /// Title, for a group.
    pub title: Option<Box<str>>,
}

/// Page of the chat list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConversationPage {
    /// The conversations, newest first.
    pub conversations: Vec<ConversationSummary>,
    /// Epoch of the log.
    pub epoch: Epoch,
    /// Newest entry of the log at the time of the reply.
    pub head: Number,
    /// Value of `before` for the next page. `None` on the last page.
    pub more: Option<Number>,
}

/// Result of a search for stored messages.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct HistoryPage {
    /// The messages, oldest first.
    pub entries: Vec<Entry>,
    /// Newest entry of the log at the start of the search.
    pub head: Number,
    /// Whether more messages may match beyond these.
    pub more: bool,
    /// Last entry examined, if the search ran out of time before it found enough messages.
    pub searched: Option<Number>,
}

impl HistoryPage {
    /// Returns the entry from which the search continues. `None` on the last page.
    #[must_use]
    pub fn next(&self, is_forward: bool) -> Option<Number> {
        let edge = if is_forward { self.entries.last() } else { self.entries.first() };
        self.searched.or(edge.filter(|_| self.more).map(|entry| entry.n))
    }
}

impl HistoryFilter {
    /// Returns whether the search runs from the oldest message to the newest. The answer is in this
    /// order in any case.
    #[must_use]
    pub const fn forward(&self) -> bool {
        self.after.is_some() || self.mid.is_some()
    }

    /// Limits the filter to entries up to `head`. An answer names the head of the log at the start
    /// of the search, so it must not contain newer entries.
    #[must_use]
    pub(crate) fn up_to(mut self, head: Number) -> Self {
        let end = head.next();
        self.before = Some(self.before.map_or(end, |before| before.min(end)));
        self
    }

    /// Returns whether the filter needs the content of each message, and not only the conversation
    /// index.
    #[must_use]
    pub(crate) const fn looks_into(&self) -> bool {
        self.from.is_some() || self.mid.is_some() || self.since.is_some()
    }

    /// Returns whether an entry is a message that matches the filter.
    #[must_use]
    pub fn takes(&self, entry: &Entry, owner: &UserId) -> bool {
        let (mid, from) = match &entry.what {
            EntryKind::Message { mid, from, .. } | EntryKind::GroupMessage { mid, from, .. } => {
                (mid, from)
            }
            EntryKind::Sent { mid, .. } => (mid, owner),
            _ => return false,
        };
        self.mid.is_none_or(|wanted| wanted == *mid)
            && self.from.as_ref().is_none_or(|wanted| wanted == from)
            && self.since.is_none_or(|since| entry.at >= since)
    }
}
