//! Challenges for spare keys. They are signed, so any node checks them and none stores them.
//!
//! ```text
//! Base64url of: expiry time u64 BE | random value u128 BE | HMAC-SHA-256 of both
//! ```

use actors::ids::Timestamp;
use actors::message::sign_in::{Attempt, Challenge};
use aws_lc_rs::hmac::{self, HMAC_SHA256};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use rand::Rng as _;

use super::passkeys::CHALLENGE_LIFE;
use crate::config::Auth;

/// Keys that sign challenges, the present one first.
pub(crate) struct Challenges(Vec<hmac::Key>);

impl Challenges {
    /// Returns `None` if only the operator or an issuer decides about tokens.
    pub(crate) fn of(auth: &Auth) -> Option<Self> {
        let keys = std::iter::once(&auth.token_secret).chain(&auth.old_secrets).map(|secret| {
            let secret = hmac::Key::new(HMAC_SHA256, secret.reveal().as_bytes());
            hmac::Key::new(HMAC_SHA256, hmac::sign(&secret, b"recovery challenge 1").as_ref())
        });
        let has_login = auth.own_tokens && (auth.login || auth.passkey_domain.is_some());
        has_login.then(|| Self(keys.collect()))
    }

    pub(crate) fn issue(&self, now: Timestamp) -> String {
        let mut bytes = now.after(CHALLENGE_LIFE).0.to_be_bytes().to_vec();
        bytes.extend(rand::rng().random::<u128>().to_be_bytes());
        let tag = hmac::sign(&self.0[0], &bytes);
        BASE64.encode([bytes.as_slice(), tag.as_ref()].concat())
    }

    /// Returns `None` for an expired challenge, and for any text that this cluster has not issued.
    pub(crate) fn open(&self, text: &str, now: Timestamp) -> Option<Challenge> {
        let bytes = BASE64.decode(text).ok()?;
        let (time, rest) = bytes.split_first_chunk()?;
        let (value, tag) = rest.split_first_chunk()?;
        let signed = bytes.strip_suffix(tag)?;
        let is_ours = self.0.iter().any(|key| hmac::verify(key, signed, tag).is_ok());
        let (value, expires_at) =
            (u128::from_be_bytes(*value), Timestamp(u64::from_be_bytes(*time)));
        let attempt = Attempt(rand::rng().random());
        (is_ours && now < expires_at).then_some(Challenge { value, expires_at, attempt })
    }
}
