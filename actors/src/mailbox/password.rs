//! Password: the stored hash of the owner's password.

use serde::{Deserialize, Serialize};

use super::rules::ISSUER_MARK;
use crate::message::Refusal;

/// Password hash as a PHC string, or the mark of an external issuer. Empty for an owner without a
/// password.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct Password(Option<Box<str>>);

impl Password {
    pub(super) const fn new(hash: Box<str>) -> Self {
        Self(Some(hash))
    }

    pub(super) fn hash(&self) -> Option<&str> {
        self.0.as_deref()
    }

    /// Replaces the hash `old` with `new`. From level 2 on, an empty `old` stands for a user
    /// without a password. Repeating a successful change succeeds. Returns `Conflict` if the
    /// current password is a different one.
    pub(super) fn change(&mut self, old: &str, new: Box<str>, level: u8) -> Result<(), Refusal> {
        let is_first = level >= 2 && old.is_empty() && self.0.is_none();
        let is_done = self.0.as_ref() == Some(&new);
        if !is_first && !is_done && self.hash() != Some(old) {
            return Err(Refusal::Conflict);
        }
        self.0 = Some(new);
        Ok(())
    }

    /// Deletes the hash of an erased account. From level 2 on, the mark of an issuer stays.
    pub(super) fn erase(&mut self, level: u8) {
        self.0.take_if(|stored| level < 2 || !stored.starts_with(ISSUER_MARK));
    }
}
