//! Password: the stored hash of the owner's password.

use serde::{Deserialize, Serialize};

use super::change::Change;
use super::{Applied, Events, Feature, Features, Now};
use crate::features::request::{propose, reply, requests};
use crate::message::Refusal;
use crate::message::access::{Access, Revocation};
use crate::migration;

/// Beginning of the text that marks the owner of a mailbox as a user of an external issuer. It is
/// stored in place of a password hash.
pub const ISSUER_MARK: &str = "$issuer$";

requests! {
    /// Creates an account or a name record. A repetition is refused with `Taken`, too.
    CreateAccount { password: Box<str> } -> (), to Any, |view| match view.features {
        Some(_) => Err(Refusal::Taken.into()),
        None => propose(Change::Register { epoch: view.epoch, password }),
    };

    /// Gets the password hash, or the text in its place.
    GetPassword {} -> Option<Box<str>>, to Any,
        |view| reply(view.any()?.password.hash().map(Into::into));

    /// Replaces the hash `old`, which is empty for none. Refused with `Conflict` if it is another.
    ChangePassword { old: Box<str>, new: Box<str>, revocation: Option<Revocation> } -> (),
        to Any, |_| propose(Change::ChangePassword { old, new, revocation });
}

/// Password hash as a PHC string, or the mark of an external issuer. Empty for an owner without a
/// password.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct Password(Option<Box<str>>);

impl Password {
    pub(crate) const fn new(hash: Box<str>) -> Self {
        Self(Some(hash))
    }

    pub(crate) fn hash(&self) -> Option<&str> {
        self.0.as_deref()
    }

    /// Replaces the hash `old` with `new`. An empty `old` stands for a user
    /// without a password. Repeating a successful change succeeds. Returns `Conflict` if the
    /// current password is a different one.
    pub(crate) fn change(&mut self, old: &str, new: Box<str>, level: u8) -> Result<(), Refusal> {
        let is_first = migration::sets_first_password(level) && old.is_empty() && self.0.is_none();
        let is_done = self.0.as_ref() == Some(&new);
        if !is_first && !is_done && self.hash() != Some(old) {
            return Err(Refusal::Conflict);
        }
        self.0 = Some(new);
        Ok(())
    }
}

impl Feature for Password {
    /// Old hash, new hash, and the tokens to revoke.
    type Call = (Box<str>, Box<str>, Option<Revocation>);

    fn apply(
        all: &mut Features,
        (old, new, revocation): Self::Call,
        now: Now,
        events: &mut dyn Events,
    ) -> Applied {
        all.refuse_bot()?;
        let is_repeated = all.password.hash() == Some(&new);
        all.password.change(&old, new, now.level)?;
        if is_repeated {
            return Ok(());
        }
        if let Some(sign_in) = all.sign_in.used() {
            sign_in.end_reset_link();
        }
        revocation.map_or(Ok(()), |revocation| Access::apply(all, revocation, now, events))
    }

    /// Deletes the hash of an erased account. The mark of an issuer stays.
    fn erase(&mut self, level: u8) {
        self.0.take_if(|stored| {
            !migration::keeps_issuer_mark(level) || !stored.starts_with(ISSUER_MARK)
        });
    }
}
