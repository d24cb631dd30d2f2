//! Auth: the sections `[auth]` and `[auth.issuer]` of `cluster.toml`.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer};

use super::{Node, Secret, units};

/// Authentication of users.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Auth {
    /// Secret that signs tokens, 32 to 1024 bytes. With it, a token for any user can be made.
    pub token_secret: Secret,
    /// Earlier values of `token_secret`, used only to verify tokens.
    #[serde(default)]
    pub old_secrets: Vec<Secret>,
    /// Whether everyone can create an account.
    #[serde(default)]
    pub open_registration: bool,
    /// Whether users can log in with a password.
    #[serde(default = "yes")]
    pub login: bool,
    /// People who can create invitations.
    #[serde(default)]
    pub invite: Inviters,
    /// Domain to which passkeys are bound; `None` disables passkeys.
    #[serde(default)]
    pub passkey_domain: Option<String>,
    /// Whether tokens signed with `token_secret` are accepted. If not, an issuer is required.
    #[serde(default = "yes")]
    pub own_tokens: bool,
    /// Whether users can find each other by parts of their names.
    #[serde(default)]
    pub directory: bool,
    /// Whether all accounts know each other, so that no message is a message request.
    #[serde(default)]
    pub all_known: bool,
    /// Lifetime of a token.
    #[serde(default = "token_life", rename = "token_days", deserialize_with = "units::days")]
    pub token_life: Duration,
    /// Time after a login during which its token can be renewed; zero means without end.
    #[serde(default, rename = "session_days", deserialize_with = "units::days")]
    pub session: Duration,
    /// The operator's own issuer of tokens.
    #[serde(default)]
    pub issuer: Option<Issuer>,
}

/// People who can create invitations.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Inviters {
    /// Only operators.
    #[default]
    Operators,
    /// Operators and all users.
    Users,
}

impl Auth {
    /// Returns the URL at which people open the pages of a node. Browsers refuse passkeys at an IP
    /// address, so the domain `localhost` replaces the loopback address.
    #[must_use]
    pub fn page_url(&self, node: &Node) -> String {
        match self.passkey_domain.as_deref() {
            Some("localhost") => node.url.replacen("://127.0.0.1:", "://localhost:", 1),
            _ => node.url.clone(),
        }
    }
}

const fn yes() -> bool {
    true
}

/// An external issuer of tokens, such as the operator's identity provider.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Issuer {
    /// File with one public key in PEM format. Only one of this, `jwks` and `jwks_url` is set.
    pub public_key: Option<PathBuf>,
    /// File with the public keys as a JWK set (RFC 7517).
    pub jwks: Option<PathBuf>,
    /// Address from which the nodes load the public keys as a JWK set.
    pub jwks_url: Option<String>,
    /// Required value of the claim `iss`; `None` accepts every value.
    pub issuer: Option<String>,
    /// Required value of the claim `aud`; `None` requires `client_id`, or accepts every value.
    pub audience: Option<String>,
    /// Accepted difference between the issuer's clock and ours.
    #[serde(default = "leeway", rename = "leeway_s", deserialize_with = "units::seconds")]
    pub leeway: Duration,
    /// Claim that identifies the user.
    #[serde(default = "user_claim")]
    pub user_claim: String,
    /// Claim with the display name for a new profile.
    #[serde(default = "name_claim")]
    pub name_claim: String,
    /// Claim with the picture for a new profile.
    #[serde(default = "picture_claim")]
    pub picture_claim: String,
    /// Time between two reads of the keys; `None` selects the default.
    #[serde(default, rename = "reload_s", deserialize_with = "units::optional_seconds")]
    pub reload: Option<Duration>,
    /// Id of the cluster as a client of the provider. Turns single sign-on on.
    pub client_id: Option<String>,
    /// Secret of that client; `None` for a public client.
    pub client_secret: Option<Secret>,
    /// Name of the provider on the sign-in page; `None` selects its host name.
    pub label: Option<String>,
    /// Time after a single sign-on at which its tokens end.
    #[serde(default = "session", rename = "session_hours", deserialize_with = "units::hours")]
    pub session: Duration,
    /// Claims for the user name of a new account, best first; `None` selects the default.
    pub user_name_claims: Option<Vec<String>>,
    /// Users who get a new account; `None` admits all.
    pub admit: Option<Admission>,
}

/// Users of the issuer who get a new account. One match is enough.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Admission {
    /// Whether all get one, because the provider has only the operator's people.
    pub everybody: bool,
    /// Whether those get one who have opened an invitation.
    pub invited: bool,
    /// Domains of verified mail addresses.
    pub mail_domains: Vec<String>,
    /// Accepted values, by the name of a claim. Dots separate the names of a nested claim.
    #[serde(deserialize_with = "claims")]
    pub claims: BTreeMap<String, Vec<String>>,
}

impl Issuer {
    /// Returns the time between two reads of the keys. A file is read more often than an address.
    #[must_use]
    pub(crate) fn reload_every(&self) -> Duration {
        let is_file = self.jwks.is_some() || self.public_key.is_some();
        self.reload.unwrap_or(Duration::from_secs(if is_file { 30 } else { 600 }))
    }

    /// Returns the names of the claims in `admit.claims`.
    pub(crate) fn admission_claims(&self) -> impl Iterator<Item = &str> {
        self.admit.iter().flat_map(|admit| admit.claims.keys()).map(String::as_str)
    }

    /// Returns the name of the provider on the sign-in page.
    #[must_use]
    pub fn label(&self) -> &str {
        let host = self.issuer.as_deref().and_then(|url| url.split('/').nth(2));
        self.label.as_deref().or(host).unwrap_or_default()
    }

    /// Returns the claims for the user name of a new account. Without single sign-on there are none
    /// by default, because applications address their users by `user_claim`.
    #[must_use]
    pub(crate) fn user_name_claims(&self) -> Vec<&str> {
        match &self.user_name_claims {
            Some(claims) => claims.iter().map(String::as_str).collect(),
            None if self.client_id.is_some() => vec!["preferred_username", "email", "name"],
            None => Vec::new(),
        }
    }
}

/// Reads `admit.claims`. TOML makes nested tables of a name with dots and without quotes.
fn claims<'de, D: Deserializer<'de>>(from: D) -> Result<BTreeMap<String, Vec<String>>, D::Error> {
    let mut claims = BTreeMap::new();
    let mut pending: Vec<_> = toml::Table::deserialize(from)?.into_iter().collect();
    while let Some((name, value)) = pending.pop() {
        if let toml::Value::Table(inner) = value {
            pending.extend(inner.into_iter().map(|(key, value)| (format!("{name}.{key}"), value)));
            continue;
        }
        let wrong =
            |_| D::Error::custom(format!("`{name}` must be a list of texts, such as [\"chat\"]"));
        let values = value.try_into().map_err(wrong)?;
        claims.insert(name, values);
    }
    Ok(claims)
}

const fn session() -> Duration {
    Duration::from_secs(units::DAY)
}

const fn leeway() -> Duration {
    Duration::from_secs(30)
}

fn user_claim() -> String {
    "sub".to_owned()
}

fn name_claim() -> String {
    "name".to_owned()
}

fn picture_claim() -> String {
    "picture".to_owned()
}

const fn token_life() -> Duration {
    Duration::from_secs(30 * units::DAY)
}
