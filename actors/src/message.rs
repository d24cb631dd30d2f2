//! Message model: the contents of messages, the log entries they cause, and the reasons for
//! refusals.

mod content;
mod entry;
mod erasure;
pub mod group;
pub mod history;
mod limit;
mod refusal;
mod signal;

use std::sync::Arc;

use serde::{Deserialize, Serialize};

pub use content::{Content, Extra, TTL_S};
pub(crate) use entry::REFERENCES_MAX;
pub use entry::{Entry, EntryKind, EntryMark};
pub use erasure::ErasureTarget;
pub use limit::Limit;
pub use refusal::Refusal;
pub use signal::Signal;

pub use crate::features::bots::model as bots;
pub use crate::features::gaps::model as gaps;
pub use crate::features::keys::{model as keys, provisional, recovery::model as recovery};
pub use crate::features::logins::model as access;
pub use crate::features::reports::model as moderation;
pub use crate::features::settings::{model as people, privacy};
pub use crate::features::sign_in::{invitation, model as sign_in};
pub use crate::features::standing::model as standing;
pub use crate::features::uploaders::model as uploaders;

use crate::ids::{Cid, Conversation, DeviceId, Epoch, MessageId, Number, Seq, Timestamp, UserId};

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

    /// Returns the hash of a `cid`.
    pub(crate) fn hash_of(cid: &Cid) -> u64 {
        hash(cid)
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
    #[serde(deserialize_with = "Content::decode_shared")]
    pub content: Arc<Content>,
}

impl Send {
    /// Returns the hashes of the `cid` and the message.
    #[must_use]
    pub(crate) fn cid_use(&self) -> CidUse {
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
    use crate::ids::{GroupId, Kind};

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
