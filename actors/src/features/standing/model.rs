//! Standing: the steps of an older token that the owner can undo, and the origin of an account.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::ids::{Timestamp, UserId};
use crate::message::access::{Access, Grant};
use crate::message::sign_in::{Attempt, Credential, Passkey};

/// Time in which the owner can undo a step of an older token.
const UNDO_WITHIN: Duration = Duration::from_hours(14 * 24);
/// Environment variable of debug builds: replaces `UNDO_WITHIN` on all nodes, in milliseconds.
#[cfg(debug_assertions)]
const UNDO_MS: &str = "ROOKERY_UNDO_MS";

/// Returns the end of the time in which a step can be undone. The wall clock ends the right to do so.
/// Only the cautious clock deletes, so a clock that is wrong for a while destroys nothing.
#[must_use]
pub fn undo_ends(step: Timestamp) -> Timestamp {
    #[cfg(debug_assertions)]
    if let Some(ms) = std::env::var(UNDO_MS).ok().and_then(|value| value.parse().ok()) {
        return step.after(Duration::from_millis(ms));
    }
    step.after(UNDO_WITHIN)
}

/// Part of a user's mailbox.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Standing {
    /// Deletion of the account by an older token.
    pub closure: Option<Closure>,
    /// Passkeys that an older token has removed, each with the time of that.
    pub removed_passkeys: Vec<(Passkey, Timestamp)>,
    /// Number that rises with each new credential after the registration.
    pub credential_serial: u32,
    /// Owner of the invitation that has created the account.
    pub inviter: Option<UserId>,
    /// Whether an operator has taken the right to invite.
    pub may_not_invite: bool,
    /// Values of `Access::ended_before` after and before the last closure.
    pub(super) closure_revocations: (u32, u32),
    /// Request that has last ended a theft.
    pub(crate) secured_by: Option<Attempt>,
}

/// Deletion that a login undoes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Closure {
    /// Time of the request.
    pub at: Timestamp,
    /// Whether the time to undo it is over. A node then erases the account.
    pub is_final: bool,
}

/// Change of a standing. Each can be repeated.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Call {
    /// Close the account and end all logins, unless this one has ended.
    Close(Grant),
    /// Undo the closure for a later login.
    Reopen(Grant),
    /// Like `sign_in::Call::RemovePasskey`, but a login with the passkey undoes it.
    SetPasskeyAside {
        /// Credential id.
        id: Box<[u8]>,
        /// Domain of the passkeys that the cluster accepts.
        domain: Box<str>,
        /// Whether the cluster accepts passwords.
        takes_passwords: bool,
    },
    /// End all logins, credentials and links for good, and undo a closure.
    EndTheft {
        /// Id of the request.
        attempt: Attempt,
        /// The only credential afterwards. The user of an issuer gets none.
        credential: Credential,
        /// Token of the request, which must still be valid. An operator has none.
        by: Option<Grant>,
    },
    /// Record the inviter of a new account.
    Inviter(UserId),
    /// Give the right to invite, or take it and revoke all invitations.
    MayInvite(bool),
}

impl Standing {
    /// Returns the number of the revocation that has last ended the logins of all spare keys. A
    /// closure does not count, because a spare key can undo it.
    #[must_use]
    pub const fn spares_ended_before(&self, access: &Access) -> u32 {
        let (after, before) = self.closure_revocations;
        if access.ended_before() == after { before } else { access.ended_before() }
    }

    /// Returns a passkey whose removal can be undone.
    #[must_use]
    pub fn removed_passkey(&self, id: &[u8], now: Timestamp) -> Option<&Passkey> {
        let found =
            self.removed_passkeys.iter().find(|(one, at)| *one.id == *id && now < undo_ends(*at));
        found.map(|(passkey, _)| passkey)
    }
}
