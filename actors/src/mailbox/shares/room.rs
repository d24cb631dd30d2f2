//! Room: the messages that a mailbox can still take from a sender.

use serde::{Deserialize, Serialize};

use crate::message::{Content, Limit, Refusal};
use crate::packet::Cost;

/// Number and size of messages.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Size {
    /// Number of messages.
    pub messages: u64,
    /// Size of the messages in bytes.
    pub bytes: u64,
}

impl Size {
    pub(in crate::mailbox) const ZERO: Self = Self { messages: 0, bytes: 0 };

    pub(in crate::mailbox) fn of(content: &Content) -> Self {
        Self { messages: 1, bytes: Cost::of_copy(content.weight()) }
    }

    pub(in crate::mailbox) const fn plus(self, other: Self) -> Self {
        let messages = self.messages.saturating_add(other.messages);
        Self { messages, bytes: self.bytes.saturating_add(other.bytes) }
    }

    pub(in crate::mailbox) const fn minus(self, other: Self) -> Self {
        let messages = self.messages.saturating_sub(other.messages);
        Self { messages, bytes: self.bytes.saturating_sub(other.bytes) }
    }

    pub(super) const fn part(self, divisor: u64) -> Self {
        Self { messages: self.messages / divisor, bytes: self.bytes / divisor }
    }

    pub(super) const fn fits(self, room: Self) -> bool {
        self.messages <= room.messages && self.bytes <= room.bytes
    }
}

/// Room for one sender, by the applied state of a mailbox.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Room {
    pub(in crate::mailbox) mailbox: Size,
    /// `None` for a contact.
    pub(super) stranger: Option<StrangerRoom>,
}

/// Rest of the shares that limit a stranger.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct StrangerRoom {
    /// Rest for this stranger.
    pub(super) own: Size,
    /// Rest for all strangers.
    pub(super) all: Size,
}

impl Room {
    pub(in crate::mailbox) const fn is_for_stranger(self) -> bool {
        self.stranger.is_some()
    }

    /// Checks that messages fit: those of all senders, of all strangers, and of this sender.
    pub(in crate::mailbox) fn admit(
        self,
        all: Size,
        of_strangers: Size,
        own: Size,
    ) -> Result<(), Refusal> {
        if self.stranger.is_some_and(|room| !own.fits(room.own) || !of_strangers.fits(room.all)) {
            return Err(Limit::StrangerShare.into());
        }
        if all.fits(self.mailbox) { Ok(()) } else { Err(Refusal::MailboxFull) }
    }
}
