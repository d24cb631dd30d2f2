//! Sign-in model: passkeys, reset links, and the requests about them and about invitations.

use serde::{Deserialize, Serialize};

use super::invitation::{self, InvitationId};
use crate::ids::Timestamp;
use crate::message::Refusal;
use crate::message::access::Grant;
use crate::message::group::LinkHash;

/// Text in place of the password hash of an account that has only passkeys. A mailbox without any
/// hash would count as free for a user of an external issuer.
pub const PASSKEY_MARK: &str = "$passkey$";

/// Random id of one request of a client. It distinguishes a node's repetition from a replay.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attempt(pub u64);

/// Public part of a WebAuthn credential.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Passkey {
    /// Credential id.
    pub id: Box<[u8]>,
    /// Attestation object, which contains the public key. WebAuthn defines its format, so the
    /// stored data depends on no library.
    pub attestation: Box<[u8]>,
    /// Domain for which the passkey was created.
    pub domain: Box<str>,
    /// Name for people.
    pub label: Option<Box<str>>,
    /// Time of creation.
    pub created_at: Timestamp,
    /// Time of the last use.
    pub used_at: Timestamp,
}

impl Passkey {
    /// Returns the approximate size in bytes.
    #[must_use]
    pub fn weight(&self) -> usize {
        size_of::<Self>() + self.id.len() + self.attestation.len()
    }
}

/// Challenge that an authenticator has answered. A mailbox accepts each one once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Challenge {
    /// The random value.
    pub value: u128,
    /// End of the validity.
    pub expires_at: Timestamp,
    /// Request with the answer.
    pub attempt: Attempt,
}

/// New way to log in.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Credential {
    /// Password hash as a PHC string.
    Password(Box<str>),
    /// Passkey. Its challenge is bound to a free name or to a reset link, so it works only once.
    Passkey(Passkey),
}

/// Request that has created an account.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Registration {
    /// Id of the request.
    pub attempt: Attempt,
    /// Invitation of the request.
    pub invitation: Option<InvitationId>,
}

/// Link that replaces the credentials of an account once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResetLink {
    /// Hash of the secret.
    pub hash: LinkHash,
    /// End of the validity.
    pub expires_at: Timestamp,
    /// Request that has used the link.
    pub used_by: Option<Attempt>,
}

impl ResetLink {
    /// Checks that a secret with this hash can be used.
    pub fn check(&self, hash: LinkHash, now: Timestamp) -> Result<(), Refused> {
        if self.hash != hash {
            Err(Refused::UnknownLink)
        } else if self.used_by.is_some() {
            Err(Refused::UsedLink)
        } else if now >= self.expires_at {
            Err(Refused::ExpiredLink)
        } else {
            Ok(())
        }
    }
}

/// Change of a mailbox. A node can repeat each one, but a repeated `Register` gets `Taken`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Call {
    /// Create the account.
    Register {
        /// The first credential.
        credential: Credential,
        /// The request.
        registration: Registration,
        /// Latest time of creation. Later, the reserved use of the invitation can go to another
        /// user.
        until: Timestamp,
    },
    /// Add a passkey, unless the token of the request is revoked.
    AddPasskey(Passkey, Challenge, Grant),
    /// Record that the passkey with this id has answered a challenge.
    UsePasskey(Box<[u8]>, Challenge),
    /// Remove a passkey, unless it is the last way to log in.
    RemovePasskey {
        /// Credential id.
        id: Box<[u8]>,
        /// Domain of the passkeys that the cluster accepts.
        domain: Box<str>,
        /// Whether the cluster accepts passwords.
        takes_passwords: bool,
    },
    /// For operators: remove all passkeys, and revoke the tokens that they may have given.
    RemoveAllPasskeys,
    /// Replace the reset link, or end it.
    SetResetLink(Option<ResetLink>),
    /// Use the reset link: replace the password and all passkeys.
    Reset {
        /// Hash of the link's secret.
        hash: LinkHash,
        /// Id of the request.
        attempt: Attempt,
        /// The new credential.
        credential: Credential,
        /// Whether the tokens and invitations of the user stay valid.
        keeps_tokens: bool,
    },
    /// Change the invitations.
    Invitation(invitation::Call),
}

impl Call {
    /// Returns whether the shard must first create the mailbox. Refuses a registration that finds a
    /// mailbox or comes too late.
    pub(crate) fn creates_mailbox(&self, exists: bool, now: Timestamp) -> Result<bool, Refusal> {
        match self {
            Self::Register { .. } if exists => Err(Refusal::Taken),
            Self::Register { until, .. } if now > *until => Err(Refusal::Unavailable),
            Self::Register { .. } | Self::Invitation(invitation::Call::Create(_)) => Ok(!exists),
            _ => Ok(false),
        }
    }

    /// Returns the approximate encoded size in bytes, without the fixed part.
    #[must_use]
    pub fn weight(&self) -> usize {
        match self {
            Self::Register { credential: Credential::Passkey(passkey), .. }
            | Self::Reset { credential: Credential::Passkey(passkey), .. }
            | Self::AddPasskey(passkey, ..) => passkey.weight(),
            Self::UsePasskey(id, _) | Self::RemovePasskey { id, .. } => id.len(),
            Self::Invitation(invitation::Call::Create(invitation)) => invitation.weight(),
            _ => 0,
        }
    }
}

/// Question that changes nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Query {
    /// Get the credentials of the account.
    Account,
    /// List the invitations that are not revoked.
    Invitations,
    /// Get the invitation with this hash, as a list of one.
    Invitation(LinkHash),
    /// To a group: get the title, if the group's link has this hash.
    GroupTitle(LinkHash),
}

/// Credentials of an account at one moment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    /// Password hash, or a mark in its place.
    pub password: Option<Box<str>>,
    /// Passkeys, the oldest first.
    pub passkeys: Vec<Passkey>,
    /// Newest reset link.
    pub reset: Option<ResetLink>,
    /// Request that has created the account with an invitation or a passkey.
    pub registration: Option<Registration>,
    /// Number of revocations. New tokens carry it.
    pub revocations: u32,
    /// Whether an operator has locked the account.
    pub is_locked: bool,
}

/// Reason for which a link or a passkey was refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Refused {
    /// No link has this secret.
    #[error("this link is unknown: it is incomplete, revoked or replaced; ask for a new one")]
    UnknownLink,
    /// The link has no use left.
    #[error("this link is used up; log in if you have used it, or ask for a new one")]
    UsedLink,
    /// The time of the link is over.
    #[error("this link has expired; ask for a new one")]
    ExpiredLink,
    /// Unfinished registrations hold the remaining uses.
    #[error("this link is in use for another name; use that name, or try again in two minutes")]
    ReservedLink,
    /// The inviter has the maximum number of open invitations, or of their uses.
    #[error("too many invitations are open; revoke one first")]
    TooManyInvitations,
    /// No account has this passkey.
    #[error("no account has this passkey; use another one, or ask the operator for a reset link")]
    UnknownPasskey,
    /// The challenge was answered before.
    #[error("this challenge was already used; request a new one")]
    UsedChallenge,
    /// The time of the challenge is over.
    #[error("this challenge has expired; request a new one")]
    ExpiredChallenge,
    /// The user has the maximum number of passkeys.
    #[error("a user can have at most 16 passkeys; remove one first")]
    TooManyPasskeys,
    /// The user could not log in without this passkey.
    #[error("this passkey is your last way to log in; add another passkey or a password first")]
    LastCredential,
    /// The user belongs to an external issuer, whose locks must stay effective.
    #[error("this user logs in at the token issuer of the cluster and has no password or passkey")]
    UserOfIssuer,
    /// An operator has taken the right to invite.
    #[error("the operator does not let this account invite; ask the operator for an invitation")]
    MayNotInvite,
    /// The account is a bot.
    #[error(
        "a bot has no password, passkeys, invitations or bots; it gets a new key by a new link from \
         its owner or from `rookery bot link`"
    )]
    Bot,
}
