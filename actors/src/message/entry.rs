//! Log entry: a numbered event in the log of a mailbox, and its kinds.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::gaps::SeqRanges;
use super::{Content, group};
use crate::ids::{
    Cid, Conversation, DeviceId, GroupId, Kind, MessageId, Number, Seq, Timestamp, UserId,
};

/// Maximum number of group messages to which one entry or envelope may refer. More messages never
/// wait for one shard, and this many still fit into memory.
pub(crate) const REFERENCES_MAX: u32 = 1 << 20;

/// Numbered entry of a user's log. Clients receive it as a durable event of the protocol.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// Number of the entry. Numbers have no gaps within an epoch.
    pub n: Number,
    /// Time at which the shard accepted the entry. Decreases after a clock that was ahead is set
    /// right, so only `n` tells the order.
    pub at: Timestamp,
    /// Content of the entry.
    pub what: EntryKind,
}

/// Mark of a log entry: a hash of its time. It differs from that of a lost entry with the same number,
/// and stays the same when the message is erased.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct EntryMark(pub u32);

/// Content of a log entry. The event's name in the protocol is in parentheses.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum EntryKind {
    /// Another user has sent a message to this user (`message`).
    Message {
        /// Server id of the message.
        mid: MessageId,
        /// Sender.
        from: UserId,
        /// Device that sent it.
        device: DeviceId,
        /// Sequence number among the messages from this sender to this user.
        seq: Seq,
        /// Content of the message.
        #[serde(deserialize_with = "Content::decode_shared")]
        content: Arc<Content>,
    },
    /// This user has sent a message (`sent`).
    Sent {
        /// Server id of the message.
        mid: MessageId,
        /// Conversation in which it was sent.
        conv: Conversation,
        /// Sequence number among the messages from this user to the recipient, or in the group.
        seq: Seq,
        /// Time at which the recipient's shard accepted it.
        at: Timestamp,
        /// Id that the sender gave to it.
        cid: Cid,
        /// Device that sent it.
        device: DeviceId,
        /// Content of the message.
        #[serde(deserialize_with = "Content::decode_shared")]
        content: Arc<Content>,
    },
    /// Messages of this user were delivered or read (`receipt`).
    Receipt {
        /// The conversation.
        conv: Conversation,
        /// User who received or read them. `None` in a group, where the watermarks cover all other
        /// members.
        by: Option<UserId>,
        /// Newest delivered message.
        delivered: Seq,
        /// Newest read message. Never above `delivered`.
        read: Seq,
    },
    /// A message of this user expired, because the recipient did not fetch it in time (`expired`).
    Expired {
        /// The conversation.
        conv: Conversation,
        /// Server id of the message.
        mid: MessageId,
        /// Sequence number of the message.
        seq: Seq,
    },
    /// Another member has sent a message to a group (`message`).
    GroupMessage {
        /// The group.
        group: GroupId,
        /// Server id of the message.
        mid: MessageId,
        /// Sender.
        from: UserId,
        /// Device that sent it.
        device: DeviceId,
        /// Sequence number in the group.
        seq: Seq,
        /// Time at which the group's shard accepted it.
        at: Timestamp,
        /// Content of the message.
        #[serde(deserialize_with = "Content::decode_shared")]
        content: Arc<Content>,
    },
    /// A group has changed (`group`).
    Group {
        /// The group.
        group: GroupId,
        /// Sequence number in the group.
        seq: Seq,
        /// Time at which the group's shard accepted the change.
        at: Timestamp,
        /// User who made the change.
        by: UserId,
        /// The change.
        news: Arc<group::News>,
    },
    /// Reference to consecutive messages of other members in a large group (`message`). The
    /// messages are stored only in the group's own log, and are fetched from there before delivery.
    /// Such an entry covers `count` numbers of this log, starting with its own.
    Referred {
        /// The group.
        group: GroupId,
        /// Sequence number of the first message in the group.
        seq: Seq,
        /// Number of messages.
        count: u32,
    },
    /// One of the user's devices has read a conversation (`read`).
    Read {
        /// The conversation.
        conv: Conversation,
        /// Newest message read.
        seq: Seq,
        /// The device. It does not get the event.
        device: DeviceId,
    },
    /// A message was erased for everyone (`erased`).
    Erased {
        /// The conversation.
        conv: Conversation,
        /// Server id of the message.
        mid: MessageId,
        /// Sequence number of the message.
        seq: Seq,
    },
    /// Like `Receipt`, in a conversation with expired messages (`receipt`).
    ReceiptWithExpired {
        /// The conversation.
        conv: Conversation,
        /// User who received or read the messages. `None` in a group.
        by: Option<UserId>,
        /// Newest delivered message.
        delivered: Seq,
        /// Newest read message. Never above `delivered`.
        read: Seq,
        /// Messages that a recipient never received.
        expired: SeqRanges,
    },
    /// Like `Referred`, for silent messages (`message`).
    ReferredSilent {
        /// The group.
        group: GroupId,
        /// Sequence number of the first message in the group.
        seq: Seq,
        /// Number of messages.
        count: u32,
    },
    /// Like `Erased`, for a group message that has disappeared. Only envelopes contain it: members
    /// log it as `Erased`, which then leaves no gap.
    ErasedSilent {
        /// The conversation.
        conv: Conversation,
        /// Server id of the message.
        mid: MessageId,
        /// Sequence number of the message.
        seq: Seq,
    },
}

impl EntryMark {
    /// Returns the mark of the entries with this time. Clients store marks, so it must never change.
    pub(crate) fn of(at: Timestamp) -> Self {
        Self(xxhash_rust::xxh3::xxh3_64(&at.0.to_le_bytes()) as u32)
    }
}

impl Entry {
    /// Returns the mark that clients store with their position.
    #[must_use]
    pub fn mark(&self) -> EntryMark {
        EntryMark::of(self.at)
    }

    /// Returns the approximate memory size in bytes.
    #[must_use]
    pub fn weight(&self) -> usize {
        self.what.weight()
    }

    /// Returns the last log number that this entry covers.
    #[must_use]
    pub const fn last(&self) -> Number {
        match self.what.reference() {
            Some((_, _, count)) => {
                Number(self.n.0.saturating_add((count as u64).saturating_sub(1)))
            }
            None => self.n,
        }
    }

    /// Returns the part of this entry after log number `n`, or `None` if nothing is left.
    #[must_use]
    pub fn after(mut self, n: Number) -> Option<Self> {
        if self.last() <= n {
            return None;
        }
        let gone = (n.0 + 1).saturating_sub(self.n.0);
        if let Some((seq, count)) = self.what.referred_range() {
            self.n.0 += gone;
            seq.0 = seq.0.saturating_add(gone);
            *count -= u32::try_from(gone).unwrap_or(*count);
        }
        Some(self)
    }

    /// Splits this entry into one entry for each log number.
    pub fn each(self) -> impl Iterator<Item = Self> {
        let mut rest = Some(self);
        std::iter::from_fn(move || {
            let mut one = rest.take()?;
            if one.last() > one.n {
                rest = one.clone().after(one.n);
                if let Some((_, count)) = one.what.referred_range() {
                    *count = 1;
                }
            }
            Some(one)
        })
    }
}

impl EntryKind {
    /// Creates a reference to `count` messages of a group, which are all silent or all not.
    pub(crate) const fn referring(group: GroupId, seq: Seq, count: u32, is_silent: bool) -> Self {
        match is_silent {
            true => Self::ReferredSilent { group, seq, count },
            false => Self::Referred { group, seq, count },
        }
    }

    /// Returns group, first message and number of messages, if this is a reference.
    pub(crate) const fn reference(&self) -> Option<(&GroupId, Seq, u32)> {
        match self {
            Self::Referred { group, seq, count } | Self::ReferredSilent { group, seq, count } => {
                Some((group, *seq, *count))
            }
            _ => None,
        }
    }

    /// Returns first message and number of messages for a change, if this is a reference.
    pub(crate) const fn referred_range(&mut self) -> Option<(&mut Seq, &mut u32)> {
        match self {
            Self::Referred { seq, count, .. } | Self::ReferredSilent { seq, count, .. } => {
                Some((seq, count))
            }
            _ => None,
        }
    }

    /// Returns whether both share one group message or group change in memory.
    #[must_use]
    pub(crate) fn is_shared_with(&self, other: &Self) -> bool {
        match (self, other) {
            (
                Self::GroupMessage { content: ours, .. },
                Self::GroupMessage { content: theirs, .. },
            ) => Arc::ptr_eq(ours, theirs),
            (Self::Group { news: ours, .. }, Self::Group { news: theirs, .. }) => {
                Arc::ptr_eq(ours, theirs)
            }
            _ => false,
        }
    }

    /// Returns the content of a message. A reference and all other entries have none.
    pub(super) const fn content(&self) -> Option<&Arc<Content>> {
        match self {
            Self::Message { content, .. }
            | Self::Sent { content, .. }
            | Self::GroupMessage { content, .. } => Some(content),
            _ => None,
        }
    }

    /// Returns the kind of a message. A reference does not tell its kind.
    #[must_use]
    pub fn kind(&self) -> Option<&Kind> {
        self.content().map(|content| &content.kind)
    }

    /// Returns whether this is an urgent message. A reference does not tell it.
    #[must_use]
    pub(crate) fn is_urgent(&self) -> bool {
        match self {
            Self::Message { content, .. } | Self::GroupMessage { content, .. } => {
                content.is_urgent()
            }
            _ => false,
        }
    }

    /// Returns whether this is an invitation to an MLS group.
    #[must_use]
    pub(crate) fn is_invitation(&self) -> bool {
        self.content().is_some_and(|content| content.is_invitation())
    }

    /// Returns whether this is a message of a silent kind, or a reference that says so.
    #[must_use]
    pub fn is_silent(&self) -> bool {
        matches!(self, Self::ReferredSilent { .. }) || self.kind().is_some_and(Kind::is_silent)
    }

    /// Returns the approximate memory size in bytes.
    #[must_use]
    pub fn weight(&self) -> usize {
        const FIXED: usize = 160;
        match self {
            Self::Message { content, .. }
            | Self::Sent { content, .. }
            | Self::GroupMessage { content, .. } => FIXED + content.weight(),
            Self::Group { news, .. } => FIXED + news.weight(),
            Self::ReceiptWithExpired { expired, .. } => FIXED + expired.weight(),
            Self::Receipt { .. }
            | Self::Expired { .. }
            | Self::Referred { .. }
            | Self::ReferredSilent { .. }
            | Self::Read { .. }
            | Self::Erased { .. }
            | Self::ErasedSilent { .. } => FIXED,
        }
    }
}
