//! Answered challenges: lets each signature of a passkey or a spare key log in once.

use serde::{Deserialize, Serialize};

use crate::ids::Timestamp;
use crate::message::Refusal;
use crate::message::sign_in::{Challenge, Refused};

/// Maximum number of answered challenges that have not expired. Only the owner can add one.
pub(super) const CHALLENGES_MAX: usize = 64;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AnsweredChallenges(Vec<Challenge>);

impl AnsweredChallenges {
    pub(crate) const fn new() -> Self {
        Self(Vec::new())
    }

    /// Returns whether the same request has answered a challenge before.
    pub(crate) fn contains(&self, challenge: &Challenge) -> bool {
        self.0.contains(challenge)
    }

    /// Remembers a challenge until it expires.
    pub(crate) fn accept(&mut self, challenge: Challenge, now: Timestamp) -> Result<(), Refusal> {
        if self.0.iter().any(|known| known.value == challenge.value) {
            return Err(Refused::UsedChallenge.into());
        }
        if now >= challenge.expires_at {
            return Err(Refused::ExpiredChallenge.into());
        }
        self.0.retain(|known| now < known.expires_at);
        if self.0.len() >= CHALLENGES_MAX {
            return Err(Refusal::Overloaded);
        }
        self.0.push(challenge);
        Ok(())
    }

    pub(crate) fn weight(&self) -> usize {
        size_of_val(self.0.as_slice())
    }
}
