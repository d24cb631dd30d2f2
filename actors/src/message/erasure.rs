//! Erasure of a log entry: removes its content, and tells when a message disappears.
//!
//! `mailbox::erasure` describes the whole feature.

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Entry, EntryKind};
use crate::ids::{Conversation, MessageId, Seq, Timestamp};

/// A message to erase in one mailbox.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErasureTarget {
    /// The conversation, as the mailbox's owner names it.
    pub conv: Conversation,
    /// Server id of the message.
    pub mid: MessageId,
    /// Sequence number of the message.
    pub seq: Seq,
}

impl EntryKind {
    /// Returns the id of a message. A reference and all other entries have none.
    #[must_use]
    pub const fn mid(&self) -> Option<MessageId> {
        match self {
            Self::Message { mid, .. } | Self::Sent { mid, .. } | Self::GroupMessage { mid, .. } => {
                Some(*mid)
            }
            _ => None,
        }
    }

    /// Returns the time at which the message disappears, if it does. `logged` is the time of its
    /// log entry.
    #[must_use]
    pub fn ends_after(&self, logged: Timestamp) -> Option<Timestamp> {
        let ttl_s = self.content()?.extra.ttl_s()?;
        let at = match self {
            Self::Sent { at, .. } | Self::GroupMessage { at, .. } => *at,
            _ => logged,
        };
        Some(at.after(Duration::from_secs(ttl_s.into())))
    }

    /// Returns whether this is an erased message.
    #[must_use]
    pub fn is_erased(&self) -> bool {
        self.content().is_some_and(|content| content.is_erased())
    }

    /// Removes the content of a message.
    pub fn erase(&mut self) {
        if let Self::Message { content, .. }
        | Self::Sent { content, .. }
        | Self::GroupMessage { content, .. } = self
            && !content.is_erased()
        {
            *content = Arc::new(content.erased());
        }
    }
}

impl Entry {
    /// Returns the time at which the message disappears, if it does.
    #[must_use]
    pub fn ends(&self) -> Option<Timestamp> {
        self.what.ends_after(self.at)
    }

    /// Removes the content of a message whose time is over.
    pub(crate) fn end_by(&mut self, now: Timestamp) {
        if self.ends().is_some_and(|end| end <= now) {
            self.what.erase();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Content, Extra};
    use super::*;
    use crate::ids::{DeviceId, Kind, Number, UserId};

    #[test]
    fn an_urgent_message_disappears_like_others() {
        for is_urgent in [false, true] {
            let extra = Extra::new(Some(5), None);
            let extra = if is_urgent { extra.urgent() } else { extra };
            let kind = Kind::parse("text").unwrap();
            let content = Content { kind, body: "hi".into(), reply_to: None, extra };
            let what = EntryKind::Message {
                mid: MessageId(1),
                from: UserId::parse("ann").unwrap(),
                device: DeviceId::parse("phone").unwrap(),
                seq: Seq(1),
                content: Arc::new(content),
            };
            let mut entry = Entry { n: Number(1), at: Timestamp(1_000), what };
            assert_eq!(entry.ends(), Some(Timestamp(6_000)));
            entry.end_by(Timestamp(5_999));
            assert!(!entry.what.is_erased());
            entry.end_by(Timestamp(6_000));
            assert!(entry.what.is_erased());
        }
    }
}
