//! Sign-in: the owner's passkeys, reset link and invitations.

pub(super) mod challenges;
mod invitations;
mod passkeys;
#[cfg(test)]
mod tests;

use invitations::Invitations;
use passkeys::Passkeys;
use serde::{Deserialize, Serialize};

use super::lazy_box::Empty;
use super::password::Password;
use super::rules::{Effect, ISSUER_MARK, Mailbox, Now};
use crate::message::Refusal;
use crate::message::access::Revocation;
use crate::message::sign_in::{
    Account, Call, Credential, PASSKEY_MARK, Query, Refused, Registration, ResetLink,
};
use crate::packet::Answer;

/// Part of a mailbox. Since level 3.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct SignIn {
    registration: Option<Registration>,
    passkeys: Passkeys,
    reset: Option<ResetLink>,
    invitations: Invitations,
}

impl Empty for SignIn {
    const EMPTY: &'static Self = &Self {
        registration: None,
        passkeys: Passkeys::new(),
        reset: None,
        invitations: Invitations::new(),
    };

    fn is_unused(&self) -> bool {
        self == Self::EMPTY
    }
}

impl SignIn {
    /// Ends all links after a restore, which has lost their newest uses and revocations.
    pub(super) fn end_links(&mut self) {
        (self.reset, self.invitations) = (None, Invitations::new());
    }

    /// Ends the reset link, because the owner has a new password.
    pub(super) fn end_reset_link(&mut self) {
        self.reset = None;
    }

    /// Returns the approximate memory size in bytes.
    pub(super) fn weight(&self) -> usize {
        size_of::<Self>() + self.passkeys.weight() + self.invitations.weight()
    }
}

impl Mailbox {
    /// Answers a question about credentials or links.
    pub fn answer_sign_in(&self, query: Query) -> Result<Answer, Refusal> {
        let invitations = &self.sign_in.invitations;
        Ok(match query {
            Query::Account => Answer::Account(Box::new(Account {
                password: self.password().map(Into::into),
                passkeys: self.sign_in.passkeys.all().to_vec(),
                reset: self.sign_in.reset,
                registration: self.sign_in.registration,
                revocations: self.access.revocations(),
                is_locked: self.access.is_locked(),
            })),
            Query::Invitations => Answer::Invitations(invitations.listed().cloned().collect()),
            Query::Invitation(hash) => {
                let found = invitations.listed().find(|one| one.hash == hash);
                let found = found.filter(|_| !self.access.is_locked());
                Answer::Invitations(vec![found.ok_or(Refused::UnknownLink)?.clone()])
            }
            Query::GroupTitle(hash) => {
                let title = self.group().and_then(|group| group.title_by_link(hash));
                Answer::Title(title.ok_or(Refused::UnknownLink)?.into())
            }
        })
    }

    pub(super) fn change_sign_in(
        &mut self,
        call: Call,
        now: Now,
        effects: &mut Vec<Effect>,
    ) -> Result<(), Refusal> {
        self.permit(&call)?;
        match call {
            Call::Register { credential, registration, .. } => {
                self.sign_in.registration = Some(registration);
                self.replace_credentials(credential);
            }
            Call::AddPasskey(passkey, challenge, grant) => {
                self.access.check(&grant, None)?;
                self.sign_in.passkeys.add(passkey, challenge, now.wall)?;
                if self.password().is_none() {
                    self.password = Password::new(PASSKEY_MARK.into());
                }
            }
            Call::UsePasskey(id, challenge) => {
                self.sign_in.passkeys.record_use(&id, challenge, now.wall)?;
            }
            Call::RemovePasskey { id, domain, takes_passwords } => {
                let has_password = self.password().is_some_and(|hash| hash != PASSKEY_MARK);
                let can_use_password = has_password && takes_passwords;
                if !can_use_password && self.sign_in.passkeys.is_last(&id, &domain) {
                    return Err(Refused::LastCredential.into());
                }
                self.sign_in.passkeys.remove(&id);
            }
            Call::RemoveAllPasskeys => {
                if !self.sign_in.passkeys.all().is_empty() {
                    self.sign_in.passkeys.replace_all(None);
                    self.revoke(Revocation::All { except: None }, now, effects);
                }
            }
            Call::SetResetLink(link) => {
                // A late repetition must not make a used link valid again.
                if self.sign_in.reset.map(|old| old.hash) != link.map(|new| new.hash) {
                    self.sign_in.reset = link;
                }
            }
            Call::Reset { hash, attempt, credential, keeps_tokens } => {
                let link = self.sign_in.reset.ok_or(Refused::UnknownLink)?;
                if link.used_by == Some(attempt) {
                    return Ok(());
                }
                link.check(hash, now.wall)?;
                self.sign_in.reset = Some(ResetLink { used_by: Some(attempt), ..link });
                self.replace_credentials(credential);
                if !keeps_tokens {
                    // The holder of a stolen token may have created some.
                    self.sign_in.invitations = Invitations::new();
                    self.revoke(Revocation::All { except: None }, now, effects);
                }
            }
            Call::Invitation(call) => {
                self.sign_in.invitations.apply(call, &self.owner, now.wall)?;
            }
        }
        Ok(())
    }

    /// Refuses the changes that a locked account, or that of an issuer's user, does not permit.
    fn permit(&self, call: &Call) -> Result<(), Refusal> {
        let is_of_issuer = self.password().is_some_and(|hash| hash.starts_with(ISSUER_MARK));
        match call {
            Call::Invitation(_) if self.access.is_locked() => Err(Refused::UnknownLink.into()),
            Call::Invitation(_) => Ok(()),
            _ if is_of_issuer => Err(Refused::UserOfIssuer.into()),
            Call::SetResetLink(_) | Call::RemoveAllPasskeys => Ok(()),
            _ if self.access.is_locked() => Err(Refusal::Locked),
            _ => Ok(()),
        }
    }

    /// Makes a credential the only one.
    fn replace_credentials(&mut self, credential: Credential) {
        let (hash, passkey) = match credential {
            Credential::Password(hash) => (hash, None),
            Credential::Passkey(passkey) => (PASSKEY_MARK.into(), Some(passkey)),
        };
        self.password = Password::new(hash);
        self.sign_in.passkeys.replace_all(passkey);
    }
}
