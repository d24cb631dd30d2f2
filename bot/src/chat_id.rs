//! Chat id: the number by which programs name a conversation.

use std::fmt;

use aws_lc_rs::{digest, hmac};
use serde::{Deserialize, Serialize};

/// Ids that Telegram permits for both people and groups, above those with a special meaning.
const SHORT: std::ops::Range<u64> = 2_000_000_000..1_000_000_000_000;

/// Number of a conversation, negative for a group. JavaScript keeps it exact.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ChatId(pub(crate) i64);

impl ChatId {
    /// Returns the long id: 52 bits of a hash. It is the same for all bots, and the key of the store.
    pub(crate) fn of(conv: &str) -> Self {
        let hash = digest::digest(&digest::SHA256, conv.as_bytes());
        Self::signed(conv, (first_bits(hash.as_ref()) >> 12).max(1))
    }

    /// Returns a short id. Without the key, nobody can search for a name with a certain id.
    pub(crate) fn short(key: &str, conv: &str, attempt: u32) -> Self {
        let key = hmac::Key::new(hmac::HMAC_SHA256, key.as_bytes());
        let code = hmac::sign(&key, format!("{attempt} {conv}").as_bytes());
        Self::signed(conv, SHORT.start + first_bits(code.as_ref()) % (SHORT.end - SHORT.start))
    }

    fn signed(conv: &str, number: u64) -> Self {
        Self(if conv.starts_with("g:") { -number.cast_signed() } else { number.cast_signed() })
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

fn first_bits(hash: &[u8]) -> u64 {
    u64::from_be_bytes(std::array::from_fn(|at| hash[at]))
}
