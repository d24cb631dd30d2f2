//! Credentials: short-lived passwords and nonces, which the relay checks without storing them.
//!
//! ```text
//! user name   END:USER      END in seconds since the Unix epoch
//! password    base64(HMAC-SHA1(secret, user name)), as coturn expects it
//! ```

use std::net::SocketAddr;

use aws_lc_rs::hmac;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use crate::config::Secret;

/// Time after which a client gets a new nonce, in seconds. The previous one stays valid as long.
const NONCE_PERIOD_S: u64 = 1_800;

/// Key of passwords and nonces.
pub(crate) struct Credentials(hmac::Key);

impl Credentials {
    pub(crate) fn new(secret: &Secret) -> Self {
        Self(hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, secret.reveal().as_bytes()))
    }

    /// Returns the password of a user name.
    pub(crate) fn password(&self, username: &str) -> String {
        STANDARD.encode(hmac::sign(&self.0, username.as_bytes()))
    }

    /// Returns the nonce by which a client proves that it receives packets at its address.
    pub(super) fn nonce(&self, client: SocketAddr, now_s: u64) -> String {
        // No valid user name begins with a letter, so a nonce reveals no password.
        let text = format!("nonce {} {client}", now_s / NONCE_PERIOD_S);
        STANDARD.encode(&hmac::sign(&self.0, text.as_bytes()).as_ref()[..12])
    }

    /// Returns whether this client got a nonce recently.
    pub(super) fn is_fresh(&self, nonce: &str, client: SocketAddr, now_s: u64) -> bool {
        let times = [now_s, now_s.saturating_sub(NONCE_PERIOD_S)];
        times.into_iter().any(|time| self.nonce(client, time) == nonce)
    }
}

/// Returns the user of a user name that has not expired.
pub(super) fn user_of(username: &str, now_s: u64) -> Option<&str> {
    let (end, user) = username.split_once(':')?;
    (end.parse::<u64>().ok()? > now_s).then_some(user)
}
