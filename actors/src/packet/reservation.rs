//! Reservations: requests for a part of an account's storage, made before anything is stored.
//! `mailbox/shares/mod.rs` describes the whole feature.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::Question;
use crate::ids::{Conversation, GroupId};
use crate::level::NEWEST;
use crate::message::group::{Call, MEMBERS_MAX, TITLE_BYTES_MAX};
use crate::message::{CidUse, Content, Send};
use crate::migration;

/// Bytes charged for each copy beside its content: header, index rows, receipts and erasure.
const COPY_BYTES: u64 = 256;
/// Duration of a session's lease on the `cid`s of its user.
pub(crate) const CID_LEASE: Duration = Duration::from_secs(600);
/// Assumed number of shards to which a group sends an entry.
const GROUP_SHARDS: u64 = 8;

/// Resources that a request can take.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cost {
    /// Maximum bytes in all mailboxes.
    pub stored: u64,
    /// Approximate bytes in the outbox of the shard that accepts the request.
    pub transit: u64,
}

impl Cost {
    /// Largest credit of a session.
    pub const CREDIT_MAX: Self = Self { stored: 16 << 20, transit: 512 << 10 };

    /// Returns the bytes that are charged for one copy of content of this size.
    #[must_use]
    pub const fn of_copy(content: usize) -> u64 {
        COPY_BYTES + content as u64
    }

    /// Returns the bytes that are charged for a message in one mailbox. An invitation has a second
    /// copy.
    #[must_use]
    pub(crate) fn of_content(content: &Content, level: u8) -> u64 {
        let copies =
            if migration::keeps_invitations(level) && content.is_invitation() { 2 } else { 1 };
        copies * Self::of_copy(content.weight())
    }

    /// Returns the cost of a message. Only a group knows its size, so the largest is assumed.
    #[must_use]
    pub fn of_message(send: &Send) -> Self {
        let copy = Self::of_copy(send.content.weight());
        let stored = Self::of_content(&send.content, NEWEST);
        match send.to {
            Conversation::User(_) => Self { stored: 2 * stored, transit: copy },
            Conversation::Group(_) => {
                Self { transit: copy * GROUP_SHARDS, ..Self::in_group(stored, MEMBERS_MAX) }
            }
        }
    }

    /// Returns the rest after `spent`, or `None` if that is more.
    #[must_use]
    pub fn without(self, spent: Self) -> Option<Self> {
        let stored = self.stored.checked_sub(spent.stored)?;
        Some(Self { stored, transit: self.transit.checked_sub(spent.transit)? })
    }

    const fn in_group(copy: u64, members: usize) -> Self {
        Self { stored: copy * (members as u64 + 1), transit: copy * GROUP_SHARDS }
    }
}

/// Request for the storage of one message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageClaim {
    /// Hashes of the `cid` and the message.
    pub cid: CidUse,
    /// Cost of the message.
    pub cost: Cost,
    /// Whether the message may use the storage that is kept for deletions and removals.
    pub is_cleanup: bool,
}

impl MessageClaim {
    /// Returns the claim of a message with these hashes.
    #[must_use]
    pub fn new(cid: CidUse, send: &Send) -> Self {
        // Encryption hides the kind of a deletion, so each silent message to oneself may be one.
        let is_to_self = matches!(&send.to, Conversation::User(to) if *to == send.from);
        let is_cleanup = is_to_self && send.content.kind.is_silent();
        Self { cid, cost: Cost::of_message(send), is_cleanup }
    }
}

/// Request for the storage of a command to a group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupClaim {
    /// The group.
    pub group: GroupId,
    /// Kind of the command.
    pub kind: GroupClaimKind,
    /// Cost of the command.
    pub cost: Cost,
}

/// Kind of a command to a group, for the limits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum GroupClaimKind {
    /// The caller creates the group.
    Create,
    /// The caller joins the group.
    Join,
    /// The caller adds members, or changes roles or the description.
    Change,
    /// The caller removes members.
    Remove,
    /// The command is never refused.
    Free,
}

impl GroupClaim {
    /// Returns the question of [`GroupClaim::new`].
    #[must_use]
    pub fn question(group: &GroupId, call: &Call) -> Question {
        Question::ReserveForGroup(Self::new(group, call).into())
    }

    /// Returns the claim at the caller's own mailbox that must precede a command.
    #[must_use]
    pub fn new(group: &GroupId, call: &Call) -> Self {
        const NAME_BYTES: usize = 24;
        let (kind, names, copies) = match call {
            Call::Create { members, .. } => {
                (GroupClaimKind::Create, members.len() + 1, members.len() + 1)
            }
            Call::Join(_) => (GroupClaimKind::Join, 1, 2 * MEMBERS_MAX),
            Call::Remove(users) => (GroupClaimKind::Remove, users.len(), MEMBERS_MAX),
            Call::Add(users) => (GroupClaimKind::Change, users.len(), MEMBERS_MAX),
            Call::Leave | Call::Link(None) => (GroupClaimKind::Free, 0, 0),
            _ => (GroupClaimKind::Change, 1, MEMBERS_MAX),
        };
        let content = call.weight().max(TITLE_BYTES_MAX + names * NAME_BYTES);
        let cost = Cost::in_group(Cost::of_copy(content), copies);
        Self { group: group.clone(), kind, cost }
    }
}

/// Decision about one message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Verdict {
    /// The message may be sent.
    Granted,
    /// The `cid` belongs to a different message.
    CidTaken,
    /// The account has used up its storage.
    StorageFull,
}

/// Answer to a reservation. Empty for a command to a group.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reserved {
    /// Decisions about the first messages of the question. The session asks again about the rest.
    pub verdicts: Vec<Verdict>,
    /// Short hashes of all `cid`s in use. `None` if not requested, or if there are too many.
    pub all: Option<Vec<u32>>,
    /// Cost of the messages that the session may send without another question.
    pub credit: Cost,
}
