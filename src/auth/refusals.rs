//! Refusals: reasons for which a token is refused, for clients and for the log of the operator.

use std::fmt;
use std::time::Duration;

use actors::ids::Timestamp;
use actors::message::Refusal;
use jsonwebtoken::Algorithm;

use super::{RateLimiter, SigningFailed};
use crate::audit::{self, Event};

/// Maximum length of a text from a token in the log, in characters.
const SHOWN_MAX: usize = 80;
/// Number of refused tokens that are logged at once.
const LOGGED_AT_ONCE: u32 = 100;

/// Reason why a token was refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum TokenRefused {
    /// The token has expired.
    #[error("the token has expired; log in again")]
    Expired,
    /// The token is malformed, or no key of this cluster signed it.
    #[error("invalid token: not issued for this cluster; log in again")]
    Invalid,
    /// The issuer signed the token, but its claims do not match the configuration.
    #[error(
        "the token has a valid signature, but its claim `iss`, `aud` or `sub` does not match the `auth.issuer` settings of the cluster"
    )]
    Unfit,
    /// The token is not valid yet (`nbf`).
    #[error("the token is not valid yet; check the clock of its issuer")]
    Early,
    /// The issuer's user has no account, and gets none.
    #[error(
        "this user has no account here, and `auth.issuer.admit` permits no new one; ask the operator"
    )]
    Stranger,
    /// The mailbox of the issuer's user could not be looked up.
    #[error("the mailbox of this user cannot be opened at the moment; try again in a few seconds")]
    NoMailbox,
    /// The node has no keys of the issuer yet.
    #[error("the node has not loaded the keys of the token issuer yet; try again in a few seconds")]
    NoKeys,
}

/// Reason why the user of a token is not admitted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum NotAdmitted {
    /// The token was refused.
    #[error(transparent)]
    Token(#[from] TokenRefused),
    /// The mailbox of the user cannot be opened.
    #[error(transparent)]
    Mailbox(#[from] Refusal),
}

/// Reason why a token was not renewed.
#[derive(Debug, thiserror::Error)]
pub enum NotRenewed {
    /// The external issuer made the token.
    #[error("the token is from an external issuer; get a new one there")]
    Foreign,
    /// The login is longer ago than `auth.session_days` or `auth.issuer.session_hours`.
    #[error("the session has ended; log in again")]
    TooOld,
    /// The new token could not be signed.
    #[error(transparent)]
    Failed(#[from] SigningFailed),
}

/// Text from a token, quoted and shortened.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Quoted(String);

impl From<&str> for Quoted {
    fn from(text: &str) -> Self {
        Self::new(text, SHOWN_MAX)
    }
}

impl Quoted {
    /// Keeps at most `max` characters.
    pub(super) fn new(text: &str, max: usize) -> Self {
        let mut shown: String = text.chars().take(max).collect();
        if shown.len() < text.len() {
            shown.push('…');
        }
        Self(shown)
    }
}

impl fmt::Debug for Quoted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.0, f)
    }
}

/// Reason for which a token was refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum Cause {
    #[error("it is longer than {max} bytes")]
    TooLong { max: usize },
    #[error("it is not a JWT")]
    Malformed,
    #[error("its header has the extension `crit`, which is not supported")]
    Critical,
    #[error("it is signed with {0:?} by an issuer, but the configuration has no [auth.issuer]")]
    NoIssuer(Algorithm),
    #[error("it is signed with a secret of the cluster, but auth.own_tokens is false")]
    OwnDisabled,
    #[error("its signature fits neither auth.token_secret nor auth.old_secrets")]
    OtherSecret,
    #[error("it lacks `exp`, `iss` or `sub`, or has an invalid claim")]
    Claims,
    #[error("it was issued for the cluster {found:?}, not {expected:?}")]
    OtherCluster { found: Quoted, expected: String },
    #[error("the keys of the issuer are not loaded yet")]
    NoKeys,
    #[error("the issuer has no key for {0:?}")]
    OtherAlgorithm(Algorithm),
    #[error("the issuer has no key {kid:?}, only {known:?}")]
    UnknownKey { kid: Quoted, known: Vec<String> },
    #[error("its signature is wrong")]
    Signature,
    #[error("its claim `{claim}` is missing or has a wrong type")]
    NoClaim { claim: String },
    #[error("its claim `iss` is {found:?}, but auth.issuer.issuer is {expected:?}")]
    OtherIssuer { found: Quoted, expected: String },
    #[error("its claim `aud` is {found:?}, but auth.issuer.audience is {expected:?}")]
    OtherAudience { found: Quoted, expected: String },
    #[error("its claim `aud` or `azp` is {found:?}, but auth.issuer.client_id is {expected:?}")]
    OtherClient { found: Quoted, expected: String },
    #[error("its claim `email_verified` is false, and auth.issuer.user_claim is \"email\"")]
    UnverifiedMail,
    #[error("its user has no account, and its claims match nothing in auth.issuer.admit: {0}")]
    Stranger(String),
    #[error("its claim `sub` is no user name: {0:?}")]
    BadUser(Quoted),
    #[error("it has expired {} s ago", .ago.as_secs())]
    Expired { ago: Duration },
    #[error("{0}")]
    NotAllowed(Refusal),
    #[error("it is valid only in {} s: compare the clocks", .wait.as_secs())]
    Early { wait: Duration },
}

impl From<Cause> for TokenRefused {
    fn from(cause: Cause) -> Self {
        match cause {
            Cause::Expired { .. } => Self::Expired,
            Cause::Early { .. } => Self::Early,
            Cause::NoKeys => Self::NoKeys,
            Cause::NoClaim { .. } | Cause::OtherIssuer { .. } | Cause::OtherAudience { .. } => {
                Self::Unfit
            }
            _ => Self::Invalid,
        }
    }
}

/// Log of refused tokens. Limited, because everyone can send any number of them.
pub(super) struct RefusalLog(RateLimiter);

impl Default for RefusalLog {
    fn default() -> Self {
        Self(RateLimiter::new(Duration::from_secs(1), LOGGED_AT_ONCE))
    }
}

impl RefusalLog {
    /// Counts a line. Returns whether the limit permits it.
    pub(super) fn has_room(&self, now: Timestamp) -> bool {
        self.0.take(&(), now).is_ok()
    }

    pub(super) fn add(&self, cause: &Cause, now: Timestamp) {
        if self.has_room(now) {
            tracing::info!(%cause, "token refused");
            let (event, result, reason) = ("use_token", "unauthenticated", cause.to_string());
            audit::record(Event {
                by: "user",
                event,
                result,
                reason: Some(&reason),
                ..Event::default()
            });
        }
    }
}
