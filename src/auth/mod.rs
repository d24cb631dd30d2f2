//! Authentication: passwords, tokens (JWT) and the keys of an external token issuer.
//!
//! Owns      keys and rate limiters, in memory only. Accounts are stored in the mailboxes of their
//!           users.
//! Promises  a limited number of passwords is hashed at the same time. Password guessing is limited
//!           per user and per IP address, in bounded memory. Guesses from other addresses do not lock
//!           a user out at an address where the user has logged in before. An invalid key file
//!           changes nothing. A revoked token is refused within a second.
//! Never     reveals whether a user exists: an unknown user takes as long and gets the same answer
//!           as a wrong password. It never verifies an HMAC signature with a public key, and never
//!           accepts an unsigned token.
//! Fails by  forgetting the rate limits when the node stops. Refusing tokens while the shard of their
//!           user has no leader.

mod access_cache;
mod admission;
mod claims;
mod discovery;
mod identities;
mod issuer;
mod issuer_http;
mod issuer_keys;
mod issuer_names;
mod key_source;
mod known_addresses;
pub(crate) mod passkeys;
mod passwords;
mod provider;
mod rate_limiter;
mod readable_names;
pub(crate) mod recovery;
mod refusals;
#[cfg(test)]
mod tests;
mod tokens;

/// For fuzzing: parses bytes as a key file, in both formats. Returns whether one of them succeeded.
pub(crate) fn fuzz(bytes: &[u8]) -> bool {
    let read = |form| issuer_keys::Keys::parse(form, std::path::Path::new("keys"), bytes).is_ok();
    read(issuer_keys::Form::Jwks) | read(issuer_keys::Form::Pem)
}

pub use access_cache::reopen;
pub(crate) use access_cache::{AccessCache, access_of};
pub use admission::Invitation;
pub use identities::Mailboxes;
pub(crate) use identities::is_mark;
pub use issuer_keys::KeysRefused;
pub(crate) use known_addresses::KnownAddresses;
pub use passwords::Verdict;
pub(crate) use passwords::{PasswordRefused, Passwords};
pub(crate) use provider::{Authorization, AuthorizationCode, SignOnRefused};
pub(crate) use rate_limiter::RateLimiter;
pub use refusals::{NotAdmitted, NotRenewed, TokenRefused};
pub(crate) use tokens::FRESH;
pub(crate) use tokens::sign_on::SignOn;
pub use tokens::{IssuedToken, NewLogin, SigningFailed, TokenSource, Tokens, VerifiedToken};
