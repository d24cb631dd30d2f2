//! Invitation: a link that permits a number of registrations, and the record of its uses.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::model::Refused;
use crate::ids::{GroupId, Timestamp, UserId};
use crate::message::group::LinkHash;

/// Public id of an invitation: the beginning of the hash of its secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct InvitationId(u64);

impl InvitationId {
    /// Returns the id of the invitation or link with this hash.
    #[must_use]
    pub fn of(hash: LinkHash) -> Self {
        Self(u64::from_be_bytes(std::array::from_fn(|at| hash.0[at])))
    }

    /// Parses the hexadecimal form.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        u64::from_str_radix(text.trim(), 16).ok().map(Self)
    }
}

impl fmt::Display for InvitationId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// Invitation, as the inviter's mailbox stores it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invitation {
    /// Hash of the secret.
    pub hash: LinkHash,
    /// Reminder for the inviter.
    pub note: Option<Box<str>>,
    /// Groups that invited users join, with their titles at the time of creation.
    pub groups: Vec<(GroupId, Box<str>)>,
    /// Maximum number of uses.
    pub uses_max: u16,
    /// Uses, the oldest first.
    pub uses: Vec<Use>,
    /// Time of creation.
    pub created_at: Timestamp,
    /// End of the validity.
    pub expires_at: Timestamp,
    /// Whether the inviter has revoked the invitation.
    pub is_revoked: bool,
}

/// Use of an invitation by one user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Use {
    /// The invited user.
    pub user: UserId,
    /// Progress of the use.
    pub stage: Stage,
}

/// Progress of a use. It only advances, in the order of this type.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Stage {
    /// The use is held for an account that can be created until this time.
    Reserved(Timestamp),
    /// The user has an account, and is joining the groups.
    Accepted,
    /// The user has joined the groups.
    Complete,
}

/// Change of the invitations of a mailbox. Each can be repeated.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Call {
    /// Store a new invitation.
    Create(Invitation),
    /// Revoke an invitation.
    Revoke(InvitationId),
    /// Take a use for a user, or advance the use that the user has.
    Advance(InvitationId, Use),
    /// Give a reserved use back, unless it has advanced.
    Release(InvitationId, Use),
}

impl Invitation {
    /// Returns the public id.
    #[must_use]
    pub fn id(&self) -> InvitationId {
        InvitationId::of(self.hash)
    }

    /// Returns the progress of a user, if the user has a use.
    #[must_use]
    pub fn stage_of(&self, user: &UserId) -> Option<Stage> {
        self.uses.iter().find(|one| one.user == *user).map(|one| one.stage)
    }

    /// Returns the users with a complete use.
    pub fn used_by(&self) -> impl Iterator<Item = &UserId> {
        self.uses.iter().filter(|one| one.stage == Stage::Complete).map(|one| &one.user)
    }

    /// Checks that the invitation is open. An unfinished use leaves it open, so that its user can
    /// try again.
    pub fn check(&self, now: Timestamp) -> Result<(), Refused> {
        if self.is_revoked {
            Err(Refused::UnknownLink)
        } else if self.used_by().count() >= self.uses_max.into() {
            Err(Refused::UsedLink)
        } else if now >= self.expires_at {
            Err(Refused::ExpiredLink)
        } else {
            Ok(())
        }
    }

    /// Returns the approximate size in bytes.
    #[must_use]
    pub fn weight(&self) -> usize {
        let titles: usize = self.groups.iter().map(|(_, title)| title.len()).sum();
        let note = self.note.as_deref().map_or(0, str::len);
        size_of::<Self>() + titles + note + self.uses.len() * size_of::<Use>()
    }
}
