//! Identifiers: names and numbers of users, groups, devices, messages, nodes and shards.
//!
//! Names of up to 24 bytes are stored inline, without a heap allocation. Each message decodes and
//! copies names many times.

use std::fmt;
use std::str::FromStr;

use compact_str::{CompactString, format_compact};
use serde::{Deserialize, Serialize};

/// Reason for which a name was refused. The text describes a valid name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("{what} must be {shape}")]
pub struct BadName {
    /// Kind of name, in the words of the protocol.
    pub what: &'static str,
    /// Description of a valid name.
    pub shape: &'static str,
}

macro_rules! name {
    ($(#[$doc:meta])* $type:ident, $what:literal, $max:literal, $shape:literal, $ok:expr) => {
        $(#[$doc])*
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        pub struct $type(CompactString);

        impl $type {
            /// Checks `name` against the format of the protocol.
            pub fn parse(name: &str) -> Result<Self, BadName> {
                let ok: fn(u8) -> bool = $ok;
                if name.is_empty() || name.len() > $max || !name.bytes().all(ok) {
                    return Err(BadName { what: $what, shape: $shape });
                }
                Ok(Self(name.into()))
            }

            /// Returns the name as text.
            #[must_use]
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl fmt::Display for $type {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }

        impl fmt::Debug for $type {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }
    };
}

name!(
    /// User name, `[a-z0-9._-]{1,64}`.
    UserId,
    "user",
    64,
    "1 to 64 of a-z 0-9 . _ -",
    |b| b.is_ascii_lowercase() || b.is_ascii_digit() || b"._-".contains(&b)
);
name!(
    /// Name of a user's device, `[A-Za-z0-9._-]{1,32}`. Unique within its user.
    DeviceId,
    "device",
    32,
    "1 to 32 of A-Z a-z 0-9 . _ -",
    |b| b.is_ascii_alphanumeric() || b"._-".contains(&b)
);
name!(
    /// Client id (`cid`): id that the sender gives to a message, `[A-Za-z0-9_-]{1,64}`. Unique per
    /// user, and makes a retry safe.
    Cid,
    "cid",
    64,
    "1 to 64 of A-Z a-z 0-9 _ -",
    |b| b.is_ascii_alphanumeric() || b"_-".contains(&b)
);
name!(
    /// Group id, `[A-Za-z0-9._-]{1,64}`.
    GroupId,
    "group",
    64,
    "1 to 64 of A-Z a-z 0-9 . _ -",
    |b| b.is_ascii_alphanumeric() || b"._-".contains(&b)
);
name!(
    /// Type of a message's body, `[a-z0-9./+-]{1,64}`. Nodes interpret only a dot at its start.
    Kind,
    "kind",
    64,
    "1 to 64 of a-z 0-9 . / + -",
    |b| b.is_ascii_lowercase() || b.is_ascii_digit() || b"./+-".contains(&b)
);

impl Kind {
    /// Returns whether the messages are silent: they are never unread, never the last message of a
    /// conversation, and wake no device. Such a kind begins with a dot, like `.reaction`.
    #[must_use]
    pub fn is_silent(&self) -> bool {
        self.as_str().starts_with('.')
    }

    /// Returns the type of an erased message. Only push notifications name it.
    #[must_use]
    pub(crate) fn of_erased(is_silent: bool) -> Self {
        Self(CompactString::const_new(if is_silent { ".erased" } else { "erased" }))
    }
}

/// Kind of a mailbox's owner. Inside a node, each owner has a [`UserId`]: the prefix of its kind,
/// and a subject. No user name can contain the colon of a prefix.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Owner {
    /// User, without a prefix.
    User,
    /// Group, `g:<group>`.
    Group,
    /// Key directory of a user, `k:<user>`.
    Keys,
    /// Reports that a user has sent, `r:<user>`.
    Reports,
    /// Uploaders of the files with one placement prefix, `f:<prefix>`.
    Files,
    /// Total size of a user's files, `q:<user>`.
    FileUsage,
    /// Name of an external issuer's user, `n:<hash>`.
    NameRecord,
    /// Invitations of the operators, `o:invitations`.
    Operators,
    /// Kept invitations of a user to MLS groups, `i:<user>`.
    KeptInvitations,
}

impl Owner {
    /// Returns the kind and the subject of a name.
    fn split(name: &str) -> (Self, &str) {
        match name.split_at_checked(2) {
            Some(("g:", group)) => (Self::Group, group),
            Some(("k:", user)) => (Self::Keys, user),
            Some(("r:", user)) => (Self::Reports, user),
            Some(("f:", prefix)) => (Self::Files, prefix),
            Some(("q:", user)) => (Self::FileUsage, user),
            Some(("n:", hash)) => (Self::NameRecord, hash),
            Some(("o:", subject)) => (Self::Operators, subject),
            Some(("i:", user)) => (Self::KeptInvitations, user),
            _ => (Self::User, name),
        }
    }

    /// Returns the owner of this kind for a subject. With an empty one, it sorts before all others.
    pub(crate) fn of(self, subject: impl fmt::Display) -> UserId {
        let prefix = match self {
            Self::User => "",
            Self::Group => "g:",
            Self::Keys => "k:",
            Self::Reports => "r:",
            Self::Files => "f:",
            Self::FileUsage => "q:",
            Self::NameRecord => "n:",
            Self::Operators => "o:",
            Self::KeptInvitations => "i:",
        };
        UserId(format_compact!("{prefix}{subject}"))
    }
}

impl UserId {
    /// Returns the kind of this owner of a mailbox.
    #[must_use]
    pub fn kind(&self) -> Owner {
        Owner::split(&self.0).0
    }

    /// Returns the subject, if the owner has this kind.
    fn subject(&self, wanted: Owner) -> Option<&str> {
        let (kind, subject) = Owner::split(&self.0);
        (kind == wanted).then_some(subject)
    }

    /// Returns the owner of a group's mailbox.
    #[must_use]
    pub fn of_group(group: &GroupId) -> Self {
        Owner::Group.of(group)
    }

    /// Returns the owner of a user's key directory.
    #[must_use]
    pub fn of_keys(user: &Self) -> Self {
        Owner::Keys.of(user)
    }

    /// Returns the owner of a user's kept invitations to MLS groups.
    #[must_use]
    pub(crate) fn of_kept_invitations(user: &Self) -> Self {
        Owner::KeptInvitations.of(user)
    }

    /// Returns the owner of the reports that a user has sent.
    #[must_use]
    pub(crate) fn of_reports(user: &Self) -> Self {
        Owner::Reports.of(user)
    }

    /// Returns the owner of the uploaders of the files with a placement prefix.
    #[must_use]
    pub fn of_files(prefix: u16) -> Self {
        Owner::Files.of(prefix)
    }

    /// Returns the owner of the total size of a user's files.
    #[must_use]
    pub(crate) fn of_file_usage(user: &Self) -> Self {
        Owner::FileUsage.of(user)
    }

    /// Returns the owner of a name record. `hash` has the characters of a user name.
    #[must_use]
    pub fn of_name_record(hash: &str) -> Self {
        Owner::NameRecord.of(hash)
    }

    /// Returns the owner of the operators' invitations.
    #[must_use]
    pub fn of_operators() -> Self {
        Owner::Operators.of("invitations")
    }

    /// Returns whether this is a user, and no other kind of owner.
    #[must_use]
    pub fn is_user(&self) -> bool {
        self.kind() == Owner::User
    }

    /// Returns whether this is the owner of a name record.
    #[must_use]
    pub fn is_name_record(&self) -> bool {
        self.kind() == Owner::NameRecord
    }

    /// Returns the group, if this is the owner of a group's mailbox.
    #[must_use]
    pub fn group(&self) -> Option<GroupId> {
        GroupId::parse(self.subject(Owner::Group)?).ok()
    }

    /// Returns the user, if this is the owner of a key directory.
    #[must_use]
    pub fn user_of_keys(&self) -> Option<Self> {
        Self::parse(self.subject(Owner::Keys)?).ok()
    }

    /// Returns the reporter, if this is the owner of reports.
    #[must_use]
    pub fn user_of_reports(&self) -> Option<Self> {
        Self::parse(self.subject(Owner::Reports)?).ok()
    }

    /// Parses the owner of a mailbox: a user name, or a name with a prefix such as `g:<group>`.
    pub fn parse_owner(name: &str) -> Result<Self, BadName> {
        match Owner::split(name) {
            (Owner::Group, group) => GroupId::parse(group).map(|group| Self::of_group(&group)),
            (Owner::Files, prefix) => {
                prefix.parse().map(Self::of_files).or_else(|_| Self::parse(name))
            }
            (Owner::Operators, subject) if subject != "invitations" => Self::parse(name),
            (kind, subject) => Self::parse(subject).map(|subject| kind.of(subject)),
        }
    }
}

impl GroupId {
    /// Returns the id of the group that a user creates with this `cid`. A repeated request yields
    /// the same id.
    ///
    /// The id is a hash (XXH3, 128 bit). Only 110 bits of it are kept, as 22 characters, so that
    /// the name of the mailbox's owner is stored inline, too.
    #[must_use]
    pub fn made_by(creator: &UserId, cid: &Cid) -> Self {
        let hash = xxhash_rust::xxh3::xxh3_128(format!("{creator}/{cid}").as_bytes());
        Self(CompactString::from(&ulid::Ulid(hash).to_string()[4..]))
    }
}

/// Conversation, as one of its participants names it: `u:<user>` or `g:<group>`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Conversation {
    /// Conversation of two users, named after the other one.
    User(UserId),
    /// Group conversation.
    Group(GroupId),
}

impl Conversation {
    /// Returns the two parts of the text form: prefix and name.
    #[must_use]
    pub fn parts(&self) -> (&'static str, &str) {
        match self {
            Self::User(user) => ("u:", user.as_str()),
            Self::Group(group) => ("g:", group.as_str()),
        }
    }

    /// Returns the owner of the mailbox that receives messages to this conversation.
    #[must_use]
    pub fn owner(&self) -> UserId {
        match self {
            Self::User(user) => user.clone(),
            Self::Group(group) => UserId::of_group(group),
        }
    }
}

impl FromStr for Conversation {
    type Err = BadName;

    fn from_str(text: &str) -> Result<Self, BadName> {
        match text.split_at_checked(2) {
            Some(("u:", user)) => UserId::parse(user).map(Self::User),
            Some(("g:", group)) => GroupId::parse(group).map(Self::Group),
            _ => Err(BadName { what: "conversation", shape: "u:<user> or g:<group>" }),
        }
    }
}

impl fmt::Display for Conversation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (prefix, name) = self.parts();
        f.write_str(prefix)?;
        f.write_str(name)
    }
}

macro_rules! number {
    ($(#[$doc:meta])* $type:ident($inner:ty)) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        pub struct $type(pub $inner);

        impl $type {
            /// Returns the next number.
            #[must_use]
            pub const fn next(self) -> Self {
                Self(self.0 + 1)
            }
        }

        impl fmt::Display for $type {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }
    };
}

number!(
    /// `n`: number of an entry in a user's log: 1, 2, 3 … without gaps. 0 is the position before
    /// the first entry.
    Number(u64)
);
number!(
    /// `seq`: sequence number inside a conversation. 0 is the position before the first one.
    Seq(u64)
);
number!(
    /// Number of a shard, from 0. Users and groups are hashed to a fixed number of shards.
    ShardId(u16)
);
number!(
    /// Number of a node: its position in the cluster's initial list of nodes, from 1.
    NodeId(u16)
);
number!(
    /// Incarnation of a node: counts its data directories from 1. A node that lost its data
    /// directory continues with the next incarnation.
    Incarnation(u32)
);
number!(
    /// Raft id of a replica, made from a node and its incarnation. Never used again after that
    /// incarnation has ended.
    ReplicaId(u64)
);
number!(
    /// Random id of one start of a node. Distinguishes a restarted node from its earlier process.
    BootId(u64)
);

impl Incarnation {
    /// Incarnation of a node with its first data directory.
    pub const FIRST: Self = Self(1);
}

impl ReplicaId {
    /// Returns the Raft id of a node's replicas. The lowest 16 bits hold the node, the higher bits
    /// the number of earlier incarnations. So in the first incarnation the id equals the node's
    /// number.
    #[must_use]
    pub const fn of(node: NodeId, incarnation: Incarnation) -> Self {
        Self((incarnation.0.saturating_sub(1) as u64) << 16 | node.0 as u64)
    }

    /// Returns the node.
    #[must_use]
    pub fn node(self) -> NodeId {
        NodeId(u16::try_from(self.0 & 0xffff).unwrap_or_default())
    }

    /// Returns the node's incarnation, or an incarnation that no node has if `of` cannot have made
    /// this id.
    #[must_use]
    pub fn incarnation(self) -> Incarnation {
        Incarnation(u32::try_from(self.0 >> 16).ok().and_then(|n| n.checked_add(1)).unwrap_or(0))
    }
}

/// Returns a time span in milliseconds.
#[must_use]
pub fn millis(span: std::time::Duration) -> u64 {
    u64::try_from(span.as_millis()).unwrap_or(u64::MAX)
}

/// Wall clock time in milliseconds since the Unix epoch.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Timestamp(pub u64);

impl Timestamp {
    /// Returns this time plus a time span.
    #[must_use]
    pub fn after(self, span: std::time::Duration) -> Self {
        Self(self.0.saturating_add(millis(span)))
    }

    /// Returns the distance to another time, earlier or later.
    #[must_use]
    pub const fn distance(self, other: Self) -> std::time::Duration {
        std::time::Duration::from_millis(self.0.abs_diff(other.0))
    }

    /// Returns the time elapsed since `earlier`, or zero if `earlier` is later.
    #[must_use]
    pub fn since(self, earlier: Self) -> std::time::Duration {
        std::time::Duration::from_millis(self.0.saturating_sub(earlier.0))
    }
}

macro_rules! ulid_id {
    ($(#[$doc:meta])* $type:ident) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        pub struct $type(pub u128);

        impl $type {
            /// Builds a ULID from a time (upper 48 bits) and 80 random bits.
            #[must_use]
            pub const fn new(at: Timestamp, random: u128) -> Self {
                Self(ulid::Ulid::from_parts(at.0, random).0)
            }

            /// Parses the 26 characters of a ULID.
            pub fn parse(text: &str) -> Result<Self, BadName> {
                ulid::Ulid::from_string(text)
                    .map(|id| Self(id.0))
                    .map_err(|_| BadName { what: "id", shape: "26 characters of a ULID" })
            }
        }

        impl fmt::Display for $type {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                ulid::Ulid(self.0).fmt(f)
            }
        }

        impl fmt::Debug for $type {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                ulid::Ulid(self.0).fmt(f)
            }
        }
    };
}

ulid_id!(
    /// `mid`: the server's id for a message. A ULID: 26 characters that sort by time.
    MessageId
);
ulid_id!(
    /// Epoch of a user's log. Changes only if the log was lost or restored from a backup. Entry
    /// numbers are valid within one epoch.
    Epoch
);

/// Id of a session (one WebSocket): its node, that node's boot id, and a counter.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct SessionId {
    /// The gateway node.
    pub node: NodeId,
    /// Boot id of the gateway node.
    pub boot: BootId,
    /// Counter of the sessions since this start of the gateway node.
    pub count: u64,
}

/// Returns the shard of a user's or group's mailbox (XXH3, 64 bit, modulo the cluster's number of
/// shards). Kept invitations are in the shard of their user.
#[must_use]
pub fn shard_of(user: &UserId, shards: u16) -> ShardId {
    let name = user.subject(Owner::KeptInvitations).unwrap_or(user.as_str());
    let hash = xxhash_rust::xxh3::xxh3_64(name.as_bytes());
    ShardId(u16::try_from(hash % u64::from(shards.max(1))).unwrap_or_default())
}
