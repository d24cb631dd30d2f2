//! Issuer: verifies the tokens of an external issuer and reloads its keys.
//!
//! The keys are small and read completely each time. The modification time of a file is no reliable
//! sign of a change: container platforms replace files through links, and the new file may be older.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};
use std::time::Duration;

use actors::ids::Timestamp;
use actors::message::people::{AVATAR_BYTES_MAX, NAME_BYTES_MAX, Profile, is_visible};
use jsonwebtoken::{Header, Validation};
use serde_json::{Map, Value};

use super::issuer_keys::{self, Keys, KeysRefused};
use super::issuer_names::Identity;
use super::key_source::KeySource;
use super::provider::Provider;
use super::refusals::Cause;
use super::tokens::header_of;
use super::{RateLimiter, admission, readable_names};
use crate::config;

/// Number of times that tokens with an unknown key can reload the keys at once.
const ASKED_AT_ONCE: u32 = 5;
/// Time between two such reloads after the first `ASKED_AT_ONCE`.
const ASKED_EVERY: Duration = Duration::from_secs(30);
/// Time for which a request with an access token waits for the keys. It holds a request slot.
const ASKED_WITHIN: Duration = Duration::from_secs(8);
/// Time until the next attempt while there are no keys.
const RETRY: Duration = Duration::from_secs(5);

/// Result of reloading the key file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum ReloadOutcome {
    /// The file is unchanged.
    Same,
    /// The new keys are in use.
    Taken,
    /// The file is unreadable or invalid, for this reason. The previous keys stay in use.
    Kept(String),
}

/// Content or error of the last read. Each change is logged once.
#[derive(PartialEq, Eq)]
enum LastRead {
    /// The next read is evaluated in any case.
    Nothing,
    Bytes(Vec<u8>),
    Unreadable(String),
}

/// Content of a valid token of the issuer.
#[derive(Debug)]
pub(super) struct IssuerClaims {
    pub(super) identity: Identity,
    pub(super) expires_at: Timestamp,
    /// Time at which the token was issued.
    pub(super) since: Timestamp,
}

/// An external issuer with its current keys.
pub(super) struct Issuer {
    pub(super) settings: config::Issuer,
    /// Client for single sign-on, if that is turned on.
    pub(super) provider: Option<Provider>,
    source: KeySource,
    keys: RwLock<Arc<Keys>>,
    seen: Mutex<LastRead>,
    /// Held while a token with an unknown key reloads the keys, so that others wait for the result.
    reloading: tokio::sync::Mutex<()>,
    reloads: RateLimiter,
    /// Limits the log lines about requests that have waited in vain.
    timeouts: RateLimiter,
}

impl Issuer {
    /// Reads the keys at the start of the node. Fails without a valid key in the file. Keys from an
    /// address are loaded later, because a cluster must start while that server is down.
    pub(super) fn open(settings: config::Issuer) -> Result<Self, KeysRefused> {
        let source = KeySource::new(&settings)?;
        let (keys, seen) = match source.file() {
            Some(file) => {
                let bytes = issuer_keys::read(file)?;
                (Keys::parse(source.form, file, &bytes)?, LastRead::Bytes(bytes))
            }
            None => (Keys::default(), LastRead::Nothing),
        };
        Ok(Self {
            provider: Provider::of(&settings)?,
            settings,
            source,
            keys: RwLock::new(Arc::new(keys)),
            seen: Mutex::new(seen),
            reloading: tokio::sync::Mutex::default(),
            reloads: RateLimiter::new(ASKED_EVERY, ASKED_AT_ONCE),
            timeouts: RateLimiter::new(ASKED_EVERY, 1),
        })
    }

    fn keys(&self) -> Arc<Keys> {
        Arc::clone(&self.keys.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// Verifies a token at the time `now`.
    pub(super) fn verify_at(
        &self,
        token: &str,
        header: &Header,
        now: Timestamp,
    ) -> Result<IssuerClaims, Cause> {
        let audience = self.settings.audience.as_ref().or(self.settings.client_id.as_ref());
        self.judge(&self.signed_claims(token, header)?, audience.map(String::as_str), now)
    }

    /// Verifies an ID token except for its nonce, and returns its claims (OpenID Connect Core,
    /// section 3.1.3.7).
    pub(super) async fn verify_id_token(
        &self,
        token: &str,
        client_id: &str,
        now: Timestamp,
    ) -> Result<Map<String, Value>, Cause> {
        let header = header_of(token)?;
        self.load_unknown_key(&header, now).await;
        let claims = self.signed_claims(token, &header)?;
        self.judge(&claims, Some(client_id), now).map_err(|cause| match cause {
            Cause::OtherAudience { found, expected } => Cause::OtherClient { found, expected },
            cause => cause,
        })?;
        match claims.get("azp").and_then(Value::as_str) {
            Some(found) if found != client_id => {
                Err(Cause::OtherClient { found: found.into(), expected: client_id.to_owned() })
            }
            _ => Ok(claims),
        }
    }

    /// Returns the user whom verified claims describe.
    pub(super) fn identity(&self, claims: &Map<String, Value>) -> Result<Identity, Cause> {
        let text = |claim: &str| claims.get(claim).and_then(Value::as_str);
        let user_claim = &self.settings.user_claim;
        let subject = text(user_claim).filter(|subject| !subject.is_empty());
        let subject = subject.ok_or_else(|| Cause::NoClaim { claim: user_claim.clone() })?;
        let sources = self.settings.user_name_claims();
        // Some providers write this claim as a text.
        let is_unverified = claims.get("email_verified") == Some(&Value::Bool(false))
            || text("email_verified") == Some("false");
        if is_unverified && user_claim == "email" && self.provider.is_some() {
            return Err(Cause::UnverifiedMail);
        }
        Ok(Identity {
            is_recorded: !sources.is_empty(),
            mismatch: self
                .settings
                .admit
                .as_ref()
                .and_then(|rule| admission::mismatch(rule, claims)),
            login_at: moment(claims, "auth_time"),
            readable: readable_names::of_claims(sources.into_iter().filter_map(text)),
            mail: text("email").filter(|_| !is_unverified).map(Into::into),
            ..Identity::new(text("iss").unwrap_or_default(), subject, self.profile(claims))
        })
    }

    /// Returns whether a claim for the names, the mail address or the admission is missing.
    pub(super) fn lacks_details(&self, claims: &Map<String, Value>) -> bool {
        let others = [self.settings.name_claim.as_str(), "email", "email_verified"];
        let wanted = self.settings.user_name_claims().into_iter().chain(others);
        wanted
            .chain(self.settings.admission_claims())
            .any(|name| admission::claim(claims, name).is_none())
    }

    /// Returns the claims of a token with a valid signature.
    fn signed_claims(&self, token: &str, header: &Header) -> Result<Map<String, Value>, Cause> {
        let keys = self.keys();
        let mut fitting = keys.of(header.alg, header.kid.as_deref()).peekable();
        if fitting.peek().is_none() {
            return Err(Self::without_key(&keys, header));
        }
        let mut validation = Validation::new(header.alg);
        // `judge` checks the claims: it knows the exact cause.
        validation.validate_exp = false;
        validation.validate_aud = false;
        validation.required_spec_claims.clear();
        let claims = fitting.find_map(|key| {
            jsonwebtoken::decode::<Map<String, Value>>(token, &key.key, &validation).ok()
        });
        Ok(claims.ok_or(Cause::Signature)?.claims)
    }

    fn without_key(keys: &Keys, header: &Header) -> Cause {
        match &header.kid {
            _ if keys.is_empty() => Cause::NoKeys,
            Some(kid) if keys.of(header.alg, None).next().is_some() => Cause::UnknownKey {
                kid: kid.as_str().into(),
                known: keys.names().into_iter().map(str::to_owned).collect(),
            },
            _ => Cause::OtherAlgorithm(header.alg),
        }
    }

    fn judge(
        &self,
        claims: &Map<String, Value>,
        audience: Option<&str>,
        now: Timestamp,
    ) -> Result<IssuerClaims, Cause> {
        let config::Issuer { issuer, leeway, .. } = &self.settings;
        let missing = |claim: &str| Cause::NoClaim { claim: claim.to_owned() };
        let text = |claim: &str| claims.get(claim).and_then(Value::as_str);
        if let Some(expected) = issuer {
            let found = text("iss").ok_or_else(|| missing("iss"))?;
            if found != expected {
                return Err(Cause::OtherIssuer { found: found.into(), expected: expected.clone() });
            }
        }
        if let Some(expected) = audience {
            let found = claims.get("aud").ok_or_else(|| missing("aud"))?;
            let is_for_us = |found: &Value| found == expected;
            if !is_for_us(found) && !found.as_array().is_some_and(|all| all.iter().any(is_for_us)) {
                let found = found.as_str().map_or_else(|| found.to_string(), str::to_owned);
                let found = found.as_str().into();
                return Err(Cause::OtherAudience { found, expected: expected.to_owned() });
            }
        }
        let identity = self.identity(claims)?;
        // The expiry time includes the leeway. So a socket closes at the time from which the token
        // is refused.
        let expires_at = moment(claims, "exp").ok_or_else(|| missing("exp"))?.after(*leeway);
        if expires_at <= now {
            return Err(Cause::Expired { ago: now.since(expires_at) + *leeway });
        }
        let start = moment(claims, "nbf").unwrap_or_default();
        if start > now.after(*leeway) {
            return Err(Cause::Early { wait: start.since(now) });
        }
        // A token without this time is never older than a revocation.
        let since = moment(claims, "iat").unwrap_or(Timestamp(u64::MAX));
        Ok(IssuerClaims { identity, expires_at, since })
    }

    /// Returns the profile that the claims describe. Texts that no profile may have are left out.
    fn profile(&self, claims: &Map<String, Value>) -> Profile {
        let text = |claim: &str, max: usize| {
            let text = claims.get(claim).and_then(Value::as_str).unwrap_or_default().trim();
            let is_shown = is_visible(text) && !text.chars().any(char::is_control);
            (is_shown && text.len() <= max).then(|| text.into())
        };
        Profile {
            name: text(&self.settings.name_claim, NAME_BYTES_MAX),
            about: None,
            avatar: text(&self.settings.picture_claim, AVATAR_BYTES_MAX),
        }
    }

    /// Loads the key of an access token, if that is necessary. Waits for a limited time.
    pub(super) async fn prepare(&self, header: &Header, now: Timestamp) {
        let loaded = tokio::time::timeout(ASKED_WITHIN, self.load_unknown_key(header, now)).await;
        if loaded.is_err() && self.timeouts.take(&(), now).is_ok() {
            self.log(&ReloadOutcome::Kept(format!(
                "no answer within {} s",
                ASKED_WITHIN.as_secs()
            )));
        }
    }

    /// Reloads the keys from their address if a token names a key that is not known.
    async fn load_unknown_key(&self, header: &Header, now: Timestamp) {
        let lacks = || self.keys().of(header.alg, header.kid.as_deref()).next().is_none();
        if !self.source.is_remote() || !lacks() {
            return;
        }
        let _turn = self.reloading.lock().await;
        if lacks() && self.reloads.take(&(), now).is_ok() {
            self.log(&self.reload(self.source.read().await));
        }
    }

    /// Reloads the keys at the configured interval. Never returns.
    pub(super) async fn watch(&self) {
        let every = self.settings.reload_every();
        let mut wait = if self.source.is_remote() { Duration::ZERO } else { every };
        loop {
            tokio::time::sleep(wait).await;
            self.log(&self.reload(self.source.read().await));
            wait = if self.keys().is_empty() { RETRY.min(every) } else { every };
        }
    }

    /// Reloads the keys now. Logs the result, also if they are unchanged.
    pub(super) async fn reload_now(&self) {
        let read = self.source.read().await;
        let before = std::mem::replace(&mut *self.seen(), LastRead::Nothing);
        let reloaded = self.reload(read);
        if reloaded == ReloadOutcome::Taken && *self.seen() == before {
            tracing::info!(source = %self.source.place.display(), "issuer keys unchanged");
        } else {
            self.log(&reloaded);
        }
    }

    fn log(&self, reloaded: &ReloadOutcome) {
        match reloaded {
            ReloadOutcome::Same => {}
            ReloadOutcome::Taken => {
                let source = self.source.place.display();
                tracing::info!(%source, keys = ?self.keys().names(), "issuer keys reloaded");
            }
            ReloadOutcome::Kept(error) => {
                tracing::error!(error, "issuer keys not reloaded: the previous keys stay in use");
            }
        }
    }

    fn seen(&self) -> MutexGuard<'_, LastRead> {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Replaces the keys if they have changed and are valid.
    pub(super) fn reload(&self, read: Result<Vec<u8>, KeysRefused>) -> ReloadOutcome {
        let now = match &read {
            Ok(bytes) => LastRead::Bytes(bytes.clone()),
            Err(refused) => LastRead::Unreadable(refused.to_string()),
        };
        let mut seen = self.seen();
        if *seen == now {
            return ReloadOutcome::Same;
        }
        *seen = now;
        match read.and_then(|bytes| Keys::parse(self.source.form, &self.source.place, &bytes)) {
            Ok(keys) => {
                *self.keys.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(keys);
                ReloadOutcome::Taken
            }
            Err(refused) => ReloadOutcome::Kept(refused.to_string()),
        }
    }
}

/// A NumericDate: seconds since the epoch, which may have a fraction (RFC 7519, section 2).
fn moment(claims: &Map<String, Value>, name: &str) -> Option<Timestamp> {
    let value = claims.get(name)?;
    let whole = value.as_u64().or_else(|| {
        // Floating-point numbers above 2⁵³ are not exact. Such distant times need not be.
        let seconds = value.as_f64().filter(|seconds| (0.0..9e15).contains(seconds))?;
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "the range is checked above"
        )]
        Some(seconds as u64)
    });
    Some(Timestamp(whole?.saturating_mul(1_000)))
}
