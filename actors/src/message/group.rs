//! Group model: commands to a group, and the changes reported to its members.

use serde::{Deserialize, Serialize};

use crate::ids::{GroupId, Seq, Timestamp, UserId};
use crate::message::gaps::SeqRanges;

/// Maximum number of members of a group.
pub const MEMBERS_MAX: usize = 1_024;

/// Maximum length of a title in bytes.
pub const TITLE_BYTES_MAX: usize = 256;
/// Maximum length of an icon, and of a status, in bytes.
pub const TEXT_BYTES_MAX: usize = 1024;

/// Members who can post in a group. Silent messages, such as reactions, are open to all members.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Posters {
    /// All members.
    #[default]
    All,
    /// Admins only.
    Admins,
}

/// Hash of the secret in a group's link (SHA-256).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkHash(pub [u8; 32]);

/// Command of a user to a group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Call {
    /// Create the group. The caller becomes a member, too.
    Create {
        /// Title of the group.
        title: Box<str>,
        /// Further members.
        members: Vec<UserId>,
    },
    /// Change the given fields. An empty icon or status is removed.
    Update {
        /// New title.
        title: Option<Box<str>>,
        /// New icon: an opaque reference.
        icon: Option<Box<str>>,
        /// New status text.
        status: Option<Box<str>>,
    },
    /// Add members. Existing members are unchanged.
    Add(Vec<UserId>),
    /// Remove members. Other users are ignored.
    Remove(Vec<UserId>),
    /// Leave the group.
    Leave,
    /// Grant or revoke the admin role.
    Role {
        /// The member.
        user: UserId,
        /// Whether the member becomes an admin.
        admin: bool,
    },
    /// Change the given fields like `Update`, and the members who can post.
    Configure {
        /// New title.
        title: Option<Box<str>>,
        /// New icon.
        icon: Option<Box<str>>,
        /// New status text.
        status: Option<Box<str>>,
        /// Members who can post.
        posters: Posters,
    },
    /// Replace the link by which users can join, or end it.
    Link(Option<LinkHash>),
    /// Join by the link.
    Join(LinkHash),
    /// Join by an operator's invitation, which the node has checked. The first user creates the
    /// group.
    Enter {
        /// Title for a new group.
        title: Box<str>,
        /// Time at which the invitation was created.
        invited_at: Timestamp,
    },
    /// Add a user who has accepted the caller's invitation.
    Admit {
        /// The invited user.
        user: UserId,
        /// Time at which the invitation was created.
        invited_at: Timestamp,
    },
    /// For operators, in the name of a member: make this member an admin.
    Appoint,
    /// For operators, in the name of a member: remove this member.
    Expel,
    /// For operators, in any name: remove all members, and end the link.
    Close,
    /// Change the given fields like `Configure`, and the members who can set timers, pin messages and
    /// start calls.
    Control {
        /// New title.
        title: Option<Box<str>>,
        /// New icon.
        icon: Option<Box<str>>,
        /// New status text.
        status: Option<Box<str>>,
        /// Members who can post.
        posters: Option<Posters>,
        /// Members who can set timers, pin messages and start calls.
        control: Posters,
    },
    /// Replace the link with one that ends, and that can create accounts.
    OpenLink {
        /// Hash of the secret.
        hash: LinkHash,
        /// End of the validity.
        expires_at: Timestamp,
    },
    /// In the name of an account that does not exist yet: let the link create it.
    AdmitAccount(LinkHash),
}

impl Call {
    /// Returns the simplest command that changes the given fields. `None` without any.
    #[must_use]
    pub fn update(
        [title, icon, status]: [Option<Box<str>>; 3],
        posters: Option<Posters>,
        control: Option<Posters>,
    ) -> Option<Self> {
        Some(match (posters, control) {
            (posters, Some(control)) => Self::Control { title, icon, status, posters, control },
            (Some(posters), None) => Self::Configure { title, icon, status, posters },
            (None, None) if title.is_none() && icon.is_none() && status.is_none() => return None,
            (None, None) => Self::Update { title, icon, status },
        })
    }

    /// Returns the approximate encoded size in bytes, without the fixed part.
    #[must_use]
    pub fn weight(&self) -> usize {
        let names = |users: &[UserId]| users.iter().map(|user| user.as_str().len() + 1).sum();
        match self {
            Self::Create { title, members } => title.len() + names(members),
            Self::Add(users) | Self::Remove(users) => names(users),
            Self::Update { title, icon, status }
            | Self::Configure { title, icon, status, .. }
            | Self::Control { title, icon, status, .. } => {
                [title, icon, status].into_iter().flatten().map(|text| text.len()).sum()
            }
            Self::Enter { title, .. } => title.len(),
            Self::Admit { user, .. } => user.as_str().len(),
            Self::Leave
            | Self::Role { .. }
            | Self::Link(_)
            | Self::Join(_)
            | Self::Appoint
            | Self::Expel
            | Self::Close
            | Self::OpenLink { .. }
            | Self::AdmitAccount(_) => 0,
        }
    }

    /// Returns whether the command names many users. Its effects can then be large, because every
    /// shard with members gets the whole list.
    #[must_use]
    pub(crate) const fn names_users(&self) -> bool {
        matches!(self, Self::Create { .. } | Self::Add(_) | Self::Remove(_) | Self::Close)
    }
}

/// Change of a group, as reported to its members.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum News {
    /// The group was created.
    Created {
        /// Title of the group.
        title: Box<str>,
        /// All members.
        users: Vec<UserId>,
    },
    /// The given fields were changed. An empty icon or status was removed.
    Updated {
        /// New title.
        title: Option<Box<str>>,
        /// New icon.
        icon: Option<Box<str>>,
        /// New status text.
        status: Option<Box<str>>,
    },
    /// Members were added.
    Added {
        /// Title of the group, for the new members.
        title: Box<str>,
        /// New members.
        users: Vec<UserId>,
    },
    /// Members were removed.
    Removed(Vec<UserId>),
    /// The user who made the change has left the group.
    Left,
    /// A member's admin role was granted or revoked.
    Role {
        /// The member.
        user: UserId,
        /// Whether the member is an admin.
        admin: bool,
    },
    /// The given fields were changed as in `Updated`, and the members who can post.
    Configured {
        /// New title.
        title: Option<Box<str>>,
        /// New icon.
        icon: Option<Box<str>>,
        /// New status text.
        status: Option<Box<str>>,
        /// Members who can post.
        posters: Posters,
    },
    /// These members can set timers, pin messages and start calls.
    Control(Posters),
    /// The link was turned on or replaced, or was turned off.
    Link(bool),
}

impl News {
    /// Returns the approximate size in bytes.
    #[must_use]
    pub fn weight(&self) -> usize {
        const NAME: usize = 24;
        match self {
            Self::Created { title, users } | Self::Added { title, users } => {
                title.len() + users.len() * NAME
            }
            Self::Removed(users) => users.len() * NAME,
            Self::Updated { title, icon, status }
            | Self::Configured { title, icon, status, .. } => {
                [title, icon, status].into_iter().flatten().map(|text| text.len()).sum()
            }
            Self::Left | Self::Role { .. } | Self::Control(_) | Self::Link(_) => NAME,
        }
    }
}

/// Description of a group, as its members see it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Info {
    /// Title of the group.
    pub title: Box<str>,
    /// Icon: an opaque reference.
    pub icon: Option<Box<str>>,
    /// Status text.
    pub status: Option<Box<str>>,
    /// Members in the order in which they joined, each with whether they are an admin.
    pub members: Vec<(UserId, bool)>,
    /// Time at which the group was created.
    pub created_at: Timestamp,
}

/// Access to a group, as its members see it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Access {
    /// Members who can post.
    pub posters: Posters,
    /// Whether users can join by a link.
    pub has_link: bool,
    /// Whether the group has had an encrypted message. Between nodes, the type of the answer tells it.
    #[serde(skip)]
    pub is_encrypted: bool,
}

/// All that a member sees of a group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Details {
    /// Id of the group.
    pub id: GroupId,
    /// Description and members.
    pub info: Box<Info>,
    /// Members who can post, and whether the group has a link.
    pub access: Access,
    /// Members who can set timers, pin messages and start calls, if they can post.
    pub control: Posters,
    /// End of the link, if it has one.
    pub link_ends_at: Option<Timestamp>,
}

impl Details {
    /// Returns the details of a group without control and without an end of its link.
    #[must_use]
    pub const fn new(id: GroupId, info: Box<Info>, access: Access) -> Self {
        Self { id, info, access, control: Posters::All, link_ends_at: None }
    }

    /// Returns whether users can join by a link.
    #[must_use]
    pub fn has_link(&self, now: Timestamp) -> bool {
        self.access.has_link && self.link_ends_at.is_none_or(|end| now < end)
    }

    /// Returns whether a member can start calls.
    pub(crate) fn may_call(&self, user: &UserId) -> bool {
        (self.access.posters, self.control) == (Posters::All, Posters::All)
            || self.info.members.iter().any(|(member, admin)| *admin && member == user)
    }
}

/// Link of a group, without its secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct LinkState {
    /// Hash of the secret.
    pub hash: LinkHash,
    /// Admin who has created a link with an end.
    pub by: Option<UserId>,
    /// End of the validity.
    pub expires_at: Option<Timestamp>,
    /// Whether the group lets the link create accounts. The node must also let `by` invite.
    pub creates_accounts: bool,
}

impl LinkState {
    /// Returns whether the validity has ended.
    #[must_use]
    pub fn has_expired(&self, now: Timestamp) -> bool {
        self.expires_at.is_some_and(|end| now >= end)
    }
}

/// Progress of a member, with all that tells which messages the member has got.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Receipts {
    /// Positions of the member.
    pub progress: Progress,
    /// Messages that the member never received, although the positions pass them.
    pub expired: SeqRanges,
    /// Entry that has added the member. Old data can lack it.
    pub since: Option<Seq>,
}

/// Progress of a member in a group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// The member.
    pub user: UserId,
    /// Newest message of other members that was delivered to this member.
    pub delivered: Seq,
    /// Newest message of other members that this member has read.
    pub read: Seq,
}
