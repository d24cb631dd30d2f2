//! Chat id: the number by which programs name a conversation.

use std::fmt;

use aws_lc_rs::digest;
use serde::{Deserialize, Serialize};

/// Number of a conversation: 52 bits of its hash, negative for a group. JavaScript keeps it exact.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ChatId(pub(crate) i64);

impl ChatId {
    pub(crate) fn of(conv: &str) -> Self {
        let hash = digest::digest(&digest::SHA256, conv.as_bytes());
        let bits = u64::from_be_bytes(std::array::from_fn(|at| hash.as_ref()[at])) >> 12;
        let number = bits.max(1).cast_signed();
        Self(if conv.starts_with("g:") { -number } else { number })
    }

    pub(crate) fn of_user(user: &str) -> Self {
        Self::of(&direct(user))
    }
}

impl fmt::Display for ChatId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Returns the conversation with a user.
pub(crate) fn direct(user: &str) -> String {
    format!("u:{user}")
}
