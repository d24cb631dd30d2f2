//! Priority classes: calls, direct messages and group messages.

use actors::ids::Conversation;
use actors::shard::leader::Notice;

/// Priority of a notice. The smallest is the most urgent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::push) enum Class {
    /// Urgent signal, to a user or to a group.
    Call,
    /// Message in a conversation of two users.
    Direct,
    /// Message in a group.
    Group,
}

impl Class {
    /// All classes, the most urgent first.
    pub(super) const ALL: [Self; 3] = [Self::Call, Self::Direct, Self::Group];

    pub(in crate::push) const fn of(notice: &Notice) -> Self {
        match (notice.signal, &notice.conv) {
            (Some(_), _) => Self::Call,
            (None, Conversation::User(_)) => Self::Direct,
            (None, Conversation::Group(_)) => Self::Group,
        }
    }

    /// Returns the position in [`Self::ALL`].
    pub(super) const fn index(self) -> usize {
        self as usize
    }
}
