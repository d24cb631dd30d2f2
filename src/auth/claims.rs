//! Claims: content of the tokens that the cluster signs, with the login from which a token comes.

use actors::ids::{Timestamp, UserId};
use actors::message::access::{Grant, LoginId};
use actors::message::recovery::ordinary_device;
use aws_lc_rs::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};

use super::TokenSource;

/// End of the claim `iss` after a single sign-on. Earlier releases refuse such a token. They would
/// ignore a new claim, and renew the token without end.
const SIGN_ON: &str = "/sso";
/// Addition to the cluster's name in a ticket, which is no access token.
pub(super) const TICKET: &str = "/ticket";

/// Claims of a token. Times are in seconds since the Unix epoch, as in RFC 7519.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Claims {
    pub(super) sub: String,
    pub(super) iss: String,
    #[serde(default)]
    pub(super) iat: u64,
    pub(super) exp: u64,
    /// Time of the login with a password (OpenID Connect Core, section 2). Missing in a token that
    /// was never renewed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) auth_time: Option<u64>,
    /// Whether an operator made the token with `rookery token`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) operator: bool,
    /// Whether the token counts as no fresh login: it is renewed, or from a provisional spare key.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) stale: bool,
    /// End of the time in which a single sign-on is fresh, by the login at the provider.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) fresh_until: Option<u64>,
    /// Id of the login, as a hexadecimal number (OpenID Connect Front-Channel Logout, section 3).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) sid: Option<String>,
    /// Number of the user's revocations before the login.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) revocations: Option<u32>,
    /// The only device that may use the token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) device: Option<String>,
    /// Name of the device for people.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) label: Option<Box<str>>,
}

impl Claims {
    /// Creates the claims of a token that is valid from `now` to `end`. `iss` is the name of the
    /// cluster.
    pub(super) fn new(
        user: &UserId,
        iss: &str,
        now: Timestamp,
        end: Timestamp,
        by: TokenSource,
        grant: &Grant,
    ) -> Self {
        let (iat, since) = (now.0 / 1_000, grant.since.0 / 1_000);
        Self {
            sub: user.to_string(),
            iss: if by == TokenSource::SignOn { format!("{iss}{SIGN_ON}") } else { iss.to_owned() },
            iat,
            exp: end.0 / 1_000,
            auth_time: Some(since).filter(|since| *since != iat),
            operator: by == TokenSource::Operator,
            stale: false,
            fresh_until: None,
            sid: Some(format!("{:016x}", grant.login.0)),
            revocations: grant.revocations,
            device: grant.device.as_ref().map(ToString::to_string),
            label: grant.label.clone(),
        }
    }

    /// Limits the time in which the token is fresh. Earlier releases know only the claim `stale`.
    pub(super) fn fresh_until(self, end: Timestamp) -> Self {
        let end = end.0 / 1_000;
        Self { stale: end <= self.iat, fresh_until: Some(end), ..self }
    }

    /// Returns the latest time at which the claims let the token be fresh.
    pub(super) fn end_of_freshness(&self) -> Timestamp {
        let end = if self.stale { 0 } else { self.fresh_until.unwrap_or(u64::MAX) };
        Timestamp(end.saturating_mul(1_000))
    }

    /// Returns the value of `iss` that `new` was given.
    pub(super) fn signer(&self) -> &str {
        self.iss.strip_suffix(SIGN_ON).unwrap_or(&self.iss)
    }

    pub(super) fn by(&self) -> TokenSource {
        if self.iss.ends_with(SIGN_ON) {
            return TokenSource::SignOn;
        }
        if self.operator { TokenSource::Operator } else { TokenSource::Ourselves }
    }

    /// Returns the facts that decide whether the token was revoked. `None` if a claim is invalid.
    pub(super) fn grant(self, token: &str) -> Option<Grant> {
        let login = match self.sid {
            Some(sid) => LoginId(u64::from_str_radix(&sid, 16).ok()?),
            None => login_of(token),
        };
        let device = self.device.map(|device| ordinary_device(&device)).transpose().ok()?;
        let since = Timestamp(self.auth_time.unwrap_or(self.iat).saturating_mul(1_000));
        Some(Grant { login, revocations: self.revocations, since, device, label: self.label })
    }
}

/// Returns the login of a token that names none: a hash of its signed part. The signature is left
/// out, because ECDSA has several valid signatures for one text.
pub(super) fn login_of(token: &str) -> LoginId {
    let (signed, _) = token.rsplit_once('.').unwrap_or((token, ""));
    let hash = digest(&SHA256, signed.as_bytes());
    let first = hash.as_ref().first_chunk().copied().unwrap_or_default();
    LoginId(u64::from_be_bytes(first))
}
