//! Sign-in: the owner's passkeys, reset link and invitations.

pub(crate) mod challenges;
pub mod invitation;
mod invitation_list;
pub mod model;
mod passkeys;
#[cfg(test)]
mod tests;

use serde::{Deserialize, Serialize};

use super::change::Change;
use super::password::{ISSUER_MARK, Password};
use super::{Applied, Events, Feature, Features, Now};
use crate::features::request::{propose, reply, requests};
use crate::ids::Timestamp;
use crate::lazy_box::Empty;
use crate::message::Refusal;
use crate::message::access::{Access, Revocation};
use crate::message::group::LinkHash;
use crate::message::sign_in::{
    Account, Call, Credential, PASSKEY_MARK, Passkey, Refused, Registration, ResetLink,
};
use crate::migration;
use invitation::Invitation;
use invitation_list::Invitations;
use passkeys::Passkeys;

requests! {
    /// Gets the credentials. The time of the reply does not tell whether a user exists.
    GetCredentials {} -> Box<Account>, to User, |view| {
        let Features { password, sign_in, access, .. } = view.live()?.any()?;
        reply(Box::new(Account {
            password: password.hash().map(Into::into),
            passkeys: sign_in.passkeys.all().to_vec(),
            reset: sign_in.reset,
            registration: sign_in.registration,
            revocations: access.revocations(),
            is_locked: access.is_locked(),
        }))
    };

    /// Lists the invitations of a user or of the operators that are not revoked, the oldest first.
    ListInvitations {} -> Vec<Invitation>, to Any,
        |view| reply(view.live()?.any()?.sign_in.invitations.listed().cloned().collect());

    /// Gets the invitation with this hash.
    FindInvitation { hash: LinkHash } -> Invitation, to Any, |view| {
        let all = view.live()?.any()?;
        let found = all.sign_in.invitations.listed().find(|one| one.hash == hash);
        reply(found.filter(|_| !all.is_shut()).ok_or(Refused::UnknownLink)?.clone())
    };

    /// Changes credentials or links.
    ChangeSignIn { call: Box<Call> } -> (), to Any,
        |view| propose(Change::SignIn { call, epoch: view.epoch });
}

/// Part of a mailbox.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SignIn {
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
    /// Ends the reset link, because the owner has a new password.
    pub(crate) fn end_reset_link(&mut self) {
        self.reset = None;
    }

    pub(super) fn passkey(&self, id: &[u8]) -> Option<&Passkey> {
        self.passkeys.all().iter().find(|one| *one.id == *id)
    }

    pub(super) fn end_invitations(&mut self) {
        self.invitations = Invitations::new();
    }
}

impl Features {
    fn change_sign_in(
        &mut self,
        call: Call,
        now: Now,
        events: &mut dyn Events,
    ) -> Result<(), Refusal> {
        self.permit(&call, now)?;
        match call {
            Call::Register { credential, registration, .. } => {
                self.sign_in.registration = Some(registration);
                self.replace_credentials(credential);
            }
            Call::AddPasskey(passkey, challenge, grant) => {
                self.access.check(&grant, None)?;
                let id = passkey.id.clone();
                self.sign_in.passkeys.add(passkey, challenge, now.wall)?;
                self.forget_removed_passkeys(Some(&id));
                self.count_credential(now);
                if self.password.hash().is_none() {
                    self.password = Password::new(PASSKEY_MARK.into());
                }
            }
            Call::UsePasskey(id, challenge) => {
                let removed = self.standing.removed_passkey(&id, now.wall);
                if self.sign_in.passkeys.record_use(&id, removed, challenge, now.wall)? {
                    self.forget_removed_passkeys(Some(&id));
                }
            }
            Call::RemovePasskey { id, domain, takes_passwords } => {
                let has_password = self.password.hash().is_some_and(|hash| hash != PASSKEY_MARK);
                let can_use_password = has_password && takes_passwords;
                if !can_use_password && self.sign_in.passkeys.is_last(&id, &domain) {
                    return Err(Refused::LastCredential.into());
                }
                self.sign_in.passkeys.remove(&id);
                self.forget_removed_passkeys(Some(&id));
            }
            Call::RemoveAllPasskeys => {
                self.forget_removed_passkeys(None);
                if !self.sign_in.passkeys.all().is_empty() {
                    self.sign_in.passkeys.replace_all(None);
                    Access::apply(self, Revocation::All { except: None }, now, events)?;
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
                self.count_credential(now);
                if !keeps_tokens {
                    // The holder of a stolen token may have created some.
                    self.sign_in.end_invitations();
                    Access::apply(self, Revocation::All { except: None }, now, events)?;
                }
            }
            Call::Invitation(call) => {
                self.sign_in.invitations.apply(call, &self.owner, now.wall)?;
            }
        }
        Ok(())
    }

    /// Refuses the changes that a bot, a locked account or an issuer's user does not permit.
    fn permit(&self, call: &Call, now: Now) -> Result<(), Refusal> {
        self.refuse_bot()?;
        match call {
            Call::Invitation(invitation::Call::Revoke(_))
                if migration::knows_standing(now.level) =>
            {
                Ok(())
            }
            Call::Invitation(invitation::Call::Create(_)) if self.standing.may_not_invite => {
                Err(Refused::MayNotInvite.into())
            }
            Call::Invitation(_) if self.is_shut() => Err(Refused::UnknownLink.into()),
            Call::Invitation(_) => Ok(()),
            _ if self.is_of_issuer() => Err(Refused::UserOfIssuer.into()),
            Call::SetResetLink(_) | Call::RemoveAllPasskeys => Ok(()),
            _ if self.access.is_locked() => Err(Refusal::Locked),
            _ => Ok(()),
        }
    }

    fn is_of_issuer(&self) -> bool {
        self.password.hash().is_some_and(|hash| hash.starts_with(ISSUER_MARK))
    }

    /// Ends all links, and makes a credential the only one. The user of an issuer gets none.
    pub(super) fn start_sign_in_anew(&mut self, credential: Credential, now: Now) {
        self.sign_in.end_reset_link();
        self.sign_in.end_invitations();
        if !self.is_of_issuer() {
            self.replace_credentials(credential);
            self.count_credential(now);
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
        self.forget_removed_passkeys(None);
    }
}

impl Feature for SignIn {
    type Call = Call;

    fn apply(all: &mut Features, call: Self::Call, now: Now, events: &mut dyn Events) -> Applied {
        all.change_sign_in(call, now, events)
    }

    fn weight(&self) -> usize {
        size_of::<Self>() + self.passkeys.weight() + self.invitations.weight()
    }

    /// Ends all links, because their newest uses and revocations are lost.
    fn renew(&mut self, _: Timestamp) {
        (self.reset, self.invitations) = (None, Invitations::new());
    }
}
