//! Message model: the contents of messages, the log entries they cause, and the reasons for
//! refusals.

pub mod access;
mod content;
mod erasure;
pub mod group;
pub mod history;
pub mod keys;
pub mod people;

use std::sync::Arc;

use serde::{Deserialize, Serialize};

pub use content::{Content, Extra, TTL_S};
pub use erasure::ErasureTarget;

use crate::ids::{
    Cid, Conversation, DeviceId, Epoch, GroupId, Kind, MessageId, Number, Seq, Timestamp, UserId,
};

/// Hash of a `cid`, with a hash of the message that it identifies (both XXH3). Among a million ids,
/// the probability of a collision is below 10⁻⁷.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct CidUse {
    /// Hash of the `cid`.
    pub cid: u64,
    /// Hash of the parts that a retry must repeat.
    pub meaning: u64,
}

impl CidUse {
    /// Hashes a `cid` and its message.
    #[must_use]
    pub fn new(cid: &Cid, to: &Conversation, content: &Content) -> Self {
        Self { cid: hash(cid), meaning: content.fingerprint(to) as u64 }
    }

    /// Returns the short hash of a `cid`.
    #[must_use]
    pub fn short_of(cid: &Cid) -> u32 {
        hash(cid) as u32
    }

    /// Returns the short hash of the `cid`. Two different `cid`s rarely have the same short hash.
    #[must_use]
    pub const fn short(self) -> u32 {
        self.cid as u32
    }

    /// Returns whether the two uses have the same `cid` but different messages.
    #[must_use]
    pub const fn clashes(self, other: Self) -> bool {
        self.cid == other.cid && self.meaning != other.meaning
    }
}

fn hash(cid: &Cid) -> u64 {
    xxhash_rust::xxh3::xxh3_64(cid.as_str().as_bytes())
}

/// Maximum number of group messages to which one entry or envelope may refer. More messages never
/// wait for one shard, and this many still fit into memory.
pub const REFERENCES_MAX: u32 = 1 << 20;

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
    /// One of the user's devices has read a conversation (`read`). Since level 2.
    Read {
        /// The conversation.
        conv: Conversation,
        /// Newest message read.
        seq: Seq,
        /// The device. It does not get the event.
        device: DeviceId,
    },
    /// A message was erased for everyone (`erased`). Since level 2.
    Erased {
        /// The conversation.
        conv: Conversation,
        /// Server id of the message.
        mid: MessageId,
        /// Sequence number of the message.
        seq: Seq,
    },
}

impl Entry {
    /// Returns the approximate memory size in bytes.
    #[must_use]
    pub fn weight(&self) -> usize {
        self.what.weight()
    }

    /// Returns the last log number that this entry covers.
    #[must_use]
    pub const fn last(&self) -> Number {
        match &self.what {
            EntryKind::Referred { count, .. } => {
                Number(self.n.0.saturating_add((*count as u64).saturating_sub(1)))
            }
            _ => self.n,
        }
    }

    /// Returns the part of this entry after log number `n`, or `None` if nothing is left.
    #[must_use]
    pub fn after(mut self, n: Number) -> Option<Self> {
        if self.last() <= n {
            return None;
        }
        let gone = (n.0 + 1).saturating_sub(self.n.0);
        if let EntryKind::Referred { seq, count, .. } = &mut self.what {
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
                if let EntryKind::Referred { count, .. } = &mut one.what {
                    *count = 1;
                }
            }
            Some(one)
        })
    }
}

impl EntryKind {
    /// Returns whether both share one group message or group change in memory.
    #[must_use]
    pub fn is_shared_with(&self, other: &Self) -> bool {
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

    /// Returns the kind of a message. A reference does not tell its kind.
    #[must_use]
    pub fn kind(&self) -> Option<&Kind> {
        match self {
            Self::Message { content, .. }
            | Self::Sent { content, .. }
            | Self::GroupMessage { content, .. } => Some(&content.kind),
            _ => None,
        }
    }

    /// Returns whether this is an urgent message. A reference does not tell it.
    #[must_use]
    pub fn is_urgent(&self) -> bool {
        match self {
            Self::Message { content, .. } | Self::GroupMessage { content, .. } => {
                content.is_urgent()
            }
            _ => false,
        }
    }

    /// Returns whether this is a message of a silent kind. A reference does not tell its kind.
    #[must_use]
    pub fn is_silent(&self) -> bool {
        self.kind().is_some_and(Kind::is_silent)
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
            Self::Receipt { .. }
            | Self::Expired { .. }
            | Self::Referred { .. }
            | Self::Read { .. }
            | Self::Erased { .. } => FIXED,
        }
    }
}

/// A message on its way to the recipient's mailbox.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Send {
    /// Sender.
    pub from: UserId,
    /// Device that sends it.
    pub device: DeviceId,
    /// Conversation in which it is sent.
    pub to: Conversation,
    /// Id that the sender gave to it. A retry repeats it.
    pub cid: Cid,
    /// Content of the message.
    pub content: Arc<Content>,
}

impl Send {
    /// Returns the hashes of the `cid` and the message.
    #[must_use]
    pub fn cid_use(&self) -> CidUse {
        CidUse::new(&self.cid, &self.to, &self.content)
    }
}

/// Answer to an accepted message. A retry gets the same answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Accepted {
    /// Server id of the message.
    pub mid: MessageId,
    /// Sequence number in the conversation.
    pub seq: Seq,
    /// Time at which the message was first accepted.
    pub at: Timestamp,
    /// Whether this is a retry of a message accepted before.
    pub dup: bool,
}

/// Reason for which a request to a mailbox was refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Refusal {
    /// The user, group, device or message does not exist. Check the name.
    #[error("no such user, group, device or message")]
    NotFound,
    /// The `cid` was used for a different message. Use a new one.
    #[error("this cid was already used for a different message; use a new one")]
    Conflict,
    /// The user name is taken. Choose another.
    #[error("this user name is taken; choose another")]
    Taken,
    /// Too many undelivered messages wait in the recipient's mailbox. Try again after the recipient
    /// was online.
    #[error("the recipient's mailbox is full; try again later")]
    MailboxFull,
    /// The user already has eight devices. Remove one first.
    #[error("a user can have at most 8 devices; remove one with device.remove first")]
    TooManyDevices,
    /// No majority of the shard's replicas answers. Repeat later with the same `cid`.
    #[error("no majority of the replicas answers; retry with the same cid")]
    Unavailable,
    /// The node is overloaded. Repeat later.
    #[error("the node is overloaded; retry later")]
    Overloaded,
    /// Only members may do this. Ask an admin to be added.
    #[error("you are not a member of this group; ask an admin to add you")]
    NotAMember,
    /// Only admins may do this. Ask an admin.
    #[error("only admins of the group may do this")]
    NotAnAdmin,
    /// The user is not a member of the group. Check the name.
    #[error("this user is not a member of the group")]
    NoSuchMember,
    /// The group has the maximum number of members.
    #[error("a group can have at most 1024 members")]
    GroupFull,
    /// The account was erased. Its name cannot be used again.
    #[error("this account was deleted; its name cannot be used again")]
    Gone,
    /// A group needs an admin. Make another member an admin first.
    #[error("a group needs an admin; make another member an admin first")]
    LastAdmin,
    /// The recipient has blocked this user. Only the recipient can change that.
    #[error("this user does not accept messages from you")]
    Blocked,
    /// Users cannot block themselves. Name another user.
    #[error("user: you cannot block yourself")]
    Oneself,
    /// The user has blocked the maximum number of users. Unblock one first.
    #[error("you can block at most 1000 users; unblock one first")]
    TooManyBlocked,
    /// The device was removed before. A client that repeats a request on another connection has
    /// succeeded.
    #[error("this device was removed before")]
    AlreadyRemoved,
    /// The token was revoked. Log in again.
    #[error("the token was revoked; log in again")]
    Revoked,
    /// The token belongs to another device. Log in with the name of this device.
    #[error("the token belongs to another device; log in again with `device`")]
    OtherDevice,
    /// An operator has locked the account. Only an operator can unlock it.
    #[error("this account is locked; ask the operator of the server")]
    Locked,
    /// The group accepts messages of its admins only. Ask an admin.
    #[error("only admins can post in this group; reactions and votes are open to all members")]
    OnlyAdminsPost,
    /// An admin has removed the user since the group's link was created. Ask an admin.
    #[error("an admin has removed you from this group; ask an admin to add you or for a new link")]
    Removed,
    /// The user may not erase the message. Ask its author, or an admin of the group.
    #[error("only the author can erase a message, for a limited time; in a group also an admin")]
    MayNotErase,
    /// Some nodes run an older program, which does not know the request. Repeat after the upgrade.
    #[error("the cluster is being upgraded and does not support this request yet; retry later")]
    Upgrading,
    /// The entry does not follow the newest one. Load the device chain, and create the entry again.
    #[error("another device has changed the device chain; load it and create the entry again")]
    ChainMoved,
    /// The device chain has the maximum length, or the maximum number of devices.
    #[error("a device chain has at most 8 devices and 256 entries; remove a device, or begin anew")]
    ChainFull,
}

impl Refusal {
    /// Returns whether repeating the same request can succeed.
    #[must_use]
    pub const fn retry(self) -> bool {
        matches!(self, Self::MailboxFull | Self::Unavailable | Self::Overloaded | Self::Upgrading)
    }
}

/// A device of a user, as `device.list` shows it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeviceInfo {
    /// Name of the device.
    pub device: DeviceId,
    /// Time of its last activity.
    pub last_seen: Timestamp,
    /// Newest log entry that it has acknowledged.
    pub acked: Number,
    /// Name for people, such as "Firefox on Linux".
    pub label: Option<Box<str>>,
    /// Whether a socket of the device is open.
    pub connected: bool,
}

/// Position in the log up to which a client has stored all entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resume {
    /// Newest entry that the client has stored.
    pub n: Number,
    /// Epoch of the log from which the entry came.
    pub epoch: Epoch,
}

/// Start of delivery, reported to a client after authentication.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Position {
    /// Current epoch of the log.
    pub epoch: Epoch,
    /// Delivery starts after this entry.
    pub from: Number,
    /// Newest entry of the log.
    pub head: Number,
    /// Whether delivery continues at the position that the client requested.
    pub resumed: Resumed,
}

/// Result of a client's request to continue at a certain position.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Resumed {
    /// Delivery continues at the requested position.
    Yes,
    /// The client requested no position. Delivery continues after the last entry that the device
    /// acknowledged.
    NotAsked,
    /// The log has a different epoch. The client must fetch all data again.
    UnknownEpoch,
    /// Entries that the client has not seen were dropped. The client must fetch its conversations
    /// again.
    Trimmed,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fingerprint_hashes_each_text_with_its_length() {
        let kind = Kind::parse("text").unwrap();
        let content = Content { kind, body: "hello".into(), reply_to: None, extra: Extra::None };
        let group = Conversation::Group(GroupId::parse("club").unwrap());
        let user = Conversation::User(UserId::parse("bob").unwrap());
        for (to, written) in [(group, "g:club"), (user, "u:bob")] {
            assert_eq!(to.to_string(), written);
            let mut bytes = Vec::new();
            for text in [written, "text", "hello"] {
                bytes.extend((text.len() as u64).to_le_bytes());
                bytes.extend(text.as_bytes());
            }
            assert_eq!(content.fingerprint(&to), xxhash_rust::xxh3::xxh3_128(&bytes));
        }
    }
}
