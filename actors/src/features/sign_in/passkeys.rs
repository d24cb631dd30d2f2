//! Passkeys of an account, and the challenges that they have answered.

use serde::{Deserialize, Serialize};

use super::challenges::AnsweredChallenges;
use crate::ids::Timestamp;
use crate::message::Refusal;
use crate::message::sign_in::{Challenge, Passkey, Refused};

/// Maximum number of passkeys of a user.
pub(super) const PASSKEYS_MAX: usize = 16;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Passkeys {
    all: Vec<Passkey>,
    answered: AnsweredChallenges,
}

impl Passkeys {
    pub(super) const fn new() -> Self {
        Self { all: Vec::new(), answered: AnsweredChallenges::new() }
    }

    pub(super) fn all(&self) -> &[Passkey] {
        &self.all
    }

    pub(super) fn replace_all(&mut self, passkey: Option<Passkey>) {
        self.all = passkey.into_iter().collect();
    }

    pub(super) fn add(
        &mut self,
        passkey: Passkey,
        challenge: Challenge,
        now: Timestamp,
    ) -> Result<(), Refusal> {
        if self.answered.contains(&challenge) {
            return Ok(());
        }
        if self.all.len() >= PASSKEYS_MAX {
            return Err(Refused::TooManyPasskeys.into());
        }
        self.answered.accept(challenge, now)?;
        self.remove(&passkey.id);
        self.all.push(passkey);
        Ok(())
    }

    /// Records a login. It brings a `removed` passkey back. Returns `false` for a repetition.
    pub(super) fn record_use(
        &mut self,
        id: &[u8],
        removed: Option<&Passkey>,
        challenge: Challenge,
        now: Timestamp,
    ) -> Result<bool, Refusal> {
        let at = self.all.iter().position(|one| *one.id == *id);
        let passkey = at.map(|at| &self.all[at]).or(removed).ok_or(Refused::UnknownPasskey)?;
        if self.answered.contains(&challenge) {
            return Ok(false);
        }
        let used = Passkey { used_at: now, ..passkey.clone() };
        self.answered.accept(challenge, now)?;
        match at {
            Some(at) => self.all[at] = used,
            None => self.all.push(used),
        }
        Ok(true)
    }

    /// Returns whether a passkey is the only one of a domain.
    pub(super) fn is_last(&self, id: &[u8], domain: &str) -> bool {
        self.all.iter().filter(|one| *one.domain == *domain).map(|one| &*one.id).eq([id])
    }

    pub(super) fn remove(&mut self, id: &[u8]) {
        self.all.retain(|one| *one.id != *id);
    }

    pub(super) fn weight(&self) -> usize {
        let passkeys: usize = self.all.iter().map(Passkey::weight).sum();
        passkeys + self.answered.weight()
    }
}
