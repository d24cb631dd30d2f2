//! Tokens: issues and verifies access tokens (JWT, RFC 7519).
//!
//! A token is signed with the secret of the cluster (HS256) or by an external issuer. The `alg` of
//! its header selects the keys: HS256 tokens are verified only with the secrets of the cluster, all
//! others only with the public keys of the issuer. So a public key is never used as an HMAC secret.

pub(super) mod sign_on;

use std::sync::Arc;
use std::time::Duration;

use actors::clock;
use actors::ids::{DeviceId, Timestamp, UserId};
use actors::message::Refusal;
use actors::message::access::{Grant, LoginId};
use jsonwebtoken::errors::{Error, ErrorKind};
use jsonwebtoken::{Algorithm, DecodingKey, EncodingKey, Header, Validation};
use rand::Rng;

use super::admission::NotSettled;
use super::claims::{Claims, login_of};
use super::identities::{Identities, Mailboxes};
use super::issuer::{Issuer, IssuerClaims};
use super::issuer_keys::KeysRefused;
use super::issuer_names::{self, Identity};
use super::refusals::{Cause, NotAdmitted, NotRenewed, RefusalLog, TokenRefused};
use crate::config::Config;

/// Accepted clock difference between the nodes.
const LEEWAY: Duration = Duration::from_secs(5);
/// Time for which a token of an operator replaces the current password.
const RESET: Duration = Duration::from_secs(24 * 60 * 60);
/// Time after a login in which its first token can destroy data for good.
pub(crate) const FRESH: Duration = Duration::from_mins(10);
/// Maximum length of a token, in bytes. Tokens of the cluster are far shorter, but issuers may add
/// many claims.
const BYTES_MAX: usize = 8_192;
/// Length of the key id (`kid`) of a secret, in characters.
const KID_CHARACTERS: usize = 8;

/// Origin of a new login.
#[derive(Debug, Clone, Default)]
pub struct NewLogin {
    /// Number of the user's revocations, read before the password was verified. A revocation in the
    /// meantime then also applies to the token.
    pub revocations: u32,
    /// The only device that may use the token. `None` for any device.
    pub device: Option<DeviceId>,
    /// Name of the device for people.
    pub label: Option<Box<str>>,
    /// Whether the holder of an older token could have made this login. It is then never fresh.
    pub is_provisional: bool,
}

/// A new token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IssuedToken {
    /// The encoded JWT.
    pub token: String,
    /// Expiry time.
    pub expires_at: Timestamp,
    /// Facts that decide whether the token was revoked.
    pub grant: Grant,
}

/// Result of verifying a token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VerifiedToken {
    /// User of the token.
    pub user: UserId,
    /// Expiry time, when sockets with this token are closed with code 4101.
    pub expires_at: Timestamp,
    /// Issuer of the token.
    pub by: TokenSource,
    /// End of the time in which the token counts as a fresh login.
    pub fresh_until: Timestamp,
    /// Facts that decide whether the token was revoked.
    pub grant: Grant,
}

/// Issuer of a token.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TokenSource {
    /// The cluster itself.
    Ourselves,
    /// An operator of the cluster, with `rookery token`.
    Operator,
    /// The external issuer. Its users may have no mailbox yet.
    Issuer,
    /// The cluster, after a login at the identity provider.
    SignOn,
}

/// A secret and its key id in the tokens.
struct NamedKey<K> {
    kid: Option<String>,
    key: K,
}

/// Returns the present time.
type Clock = Arc<dyn Fn() -> Timestamp + Send + Sync>;

/// Issues and verifies tokens.
pub struct Tokens {
    name: String,
    clock: Clock,
    encoding: NamedKey<EncodingKey>,
    /// The current secret and the old ones. Empty if only tokens of the external issuer are
    /// accepted.
    decoding: Vec<NamedKey<DecodingKey>>,
    /// Value of `auth.own_tokens`. If false, the secrets verify only tokens of single sign-on.
    own_tokens: bool,
    validation: Validation,
    issuer: Option<Issuer>,
    identities: Identities,
    refusals: RefusalLog,
}

impl std::fmt::Debug for Tokens {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Tokens").field("name", &self.name).finish_non_exhaustive()
    }
}

impl Tokens {
    /// Signs and verifies with a secret. `name` is the cluster name, used as the claim `iss`.
    #[must_use]
    pub fn new(secret: &str, name: &str) -> Self {
        let mut validation = Validation::new(Algorithm::HS256);
        validation.set_required_spec_claims(&["exp", "iss", "sub"]);
        // `verify_own` checks the expiry, so that the clock is read in one place, and `iss`. `aud` is
        // not used.
        validation.validate_exp = false;
        validation.validate_aud = false;
        let key = EncodingKey::from_secret(secret.as_bytes());
        Self {
            name: name.to_owned(),
            clock: Arc::new(clock::wall),
            encoding: NamedKey { kid: kid_of(&key), key },
            decoding: vec![verifying(secret)],
            own_tokens: true,
            validation,
            issuer: None,
            identities: Identities::default(),
            refusals: RefusalLog::default(),
        }
    }

    /// Applies the `[auth]` section of the configuration and reads the keys of the issuer.
    pub fn of(config: &Config) -> Result<Self, KeysRefused> {
        let auth = &config.auth;
        let mut tokens = Self::new(auth.token_secret.reveal(), &config.cluster.name);
        tokens.decoding.extend(auth.old_secrets.iter().map(|secret| verifying(secret.reveal())));
        tokens.own_tokens = auth.own_tokens;
        if !auth.own_tokens && auth.issuer.as_ref().is_none_or(|it| it.client_id.is_none()) {
            tokens.decoding.clear();
        }
        tokens.issuer = auth.issuer.clone().map(Issuer::open).transpose()?;
        Ok(tokens)
    }

    /// Uses this clock instead of the one of the machine.
    #[must_use]
    pub(crate) fn with_clock(self, clock: impl Fn() -> Timestamp + Send + Sync + 'static) -> Self {
        Self { clock: Arc::new(clock), ..self }
    }

    /// Reloads the key file of the issuer now, and logs the result. An invalid file changes
    /// nothing.
    pub async fn reload(&self) {
        if let Some(issuer) = &self.issuer {
            issuer.reload_now().await;
        }
    }

    /// Reloads the key file of the issuer when it changes. Returns at once if there is no issuer,
    /// otherwise never.
    pub async fn watch(&self) {
        if let Some(issuer) = &self.issuer {
            issuer.watch().await;
        }
    }

    /// Issues the first token of a login, valid for `lifetime`. Fails only if the cryptography
    /// library fails.
    pub fn log_in(
        &self,
        user: &UserId,
        lifetime: Duration,
        login: NewLogin,
    ) -> Result<IssuedToken, SigningFailed> {
        self.log_in_at(user, lifetime, login, (self.clock)())
    }

    /// Issues a token for any device of a user without revocations.
    pub fn issue(&self, user: &UserId, lifetime: Duration) -> Result<IssuedToken, SigningFailed> {
        self.log_in(user, lifetime, NewLogin::default())
    }

    /// Issues a token like `issue`, at the time `now`.
    pub fn issue_at(
        &self,
        user: &UserId,
        lifetime: Duration,
        now: Timestamp,
    ) -> Result<IssuedToken, SigningFailed> {
        self.log_in_at(user, lifetime, NewLogin::default(), now)
    }

    fn log_in_at(
        &self,
        user: &UserId,
        lifetime: Duration,
        login: NewLogin,
        now: Timestamp,
    ) -> Result<IssuedToken, SigningFailed> {
        let NewLogin { revocations, device, label, is_provisional } = login;
        let (login, revocations) = (LoginId(rand::rng().random()), Some(revocations));
        let grant = Grant { login, revocations, since: now, device, label };
        let claims =
            Claims::new(user, &self.name, now, now.after(lifetime), TokenSource::Ourselves, &grant);
        self.encode(&Claims { stale: is_provisional, ..claims }, grant)
    }

    /// Issues a token in the name of an operator. For a short time, its user can set a new password
    /// without the old one.
    pub fn issue_by_operator(
        &self,
        user: &UserId,
        lifetime: Duration,
    ) -> Result<IssuedToken, SigningFailed> {
        let now = (self.clock)();
        let grant = Grant { login: LoginId(rand::rng().random()), since: now, ..Grant::default() };
        let claims =
            Claims::new(user, &self.name, now, now.after(lifetime), TokenSource::Operator, &grant);
        self.encode(&claims, grant)
    }

    /// Issues a new token for the user of a valid one. The new token expires at the latest
    /// `session` after the login with a password; zero means no such limit.
    pub fn renew(
        &self,
        verified: &VerifiedToken,
        lifetime: Duration,
        session: Duration,
    ) -> Result<IssuedToken, NotRenewed> {
        self.renew_at(verified, lifetime, session, (self.clock)())
    }

    /// Renews a token at the time `now`.
    pub(crate) fn renew_at(
        &self,
        verified: &VerifiedToken,
        lifetime: Duration,
        session: Duration,
        now: Timestamp,
    ) -> Result<IssuedToken, NotRenewed> {
        // Such a token only confirms a step.
        if verified.by == TokenSource::SignOn && verified.grant.device.is_none() {
            return Err(NotRenewed::TooOld);
        }
        let claims = self.next_claims(verified, lifetime, session, now)?;
        Ok(self.encode(&Claims { stale: true, ..claims }, verified.grant.clone())?)
    }

    /// Issues the first token of a single sign-on, with the limits of a renewal.
    pub(crate) fn first_token(
        &self,
        ticket: &VerifiedToken,
        lifetime: Duration,
        session: Duration,
    ) -> Result<IssuedToken, NotRenewed> {
        let claims = self.next_claims(ticket, lifetime, session, (self.clock)())?;
        Ok(self.encode(&claims.fresh_until(ticket.fresh_until), ticket.grant.clone())?)
    }

    fn next_claims(
        &self,
        verified: &VerifiedToken,
        lifetime: Duration,
        session: Duration,
        now: Timestamp,
    ) -> Result<Claims, NotRenewed> {
        if verified.by == TokenSource::Issuer {
            return Err(NotRenewed::Foreign);
        }
        let mut end = now.after(lifetime);
        if !session.is_zero() {
            end = end.min(verified.grant.since.after(session));
        }
        let mut by = TokenSource::Ourselves;
        if verified.by == TokenSource::SignOn {
            let session = self.issuer.as_ref().map(|issuer| issuer.settings.session);
            end = end.min(verified.grant.since.after(session.unwrap_or_default()));
            by = TokenSource::SignOn;
        }
        if end <= now {
            return Err(NotRenewed::TooOld);
        }
        Ok(Claims::new(&verified.user, &self.name, now, end, by, &verified.grant))
    }

    fn encode(&self, claims: &Claims, grant: Grant) -> Result<IssuedToken, SigningFailed> {
        let mut header = Header::new(Algorithm::HS256);
        header.kid.clone_from(&self.encoding.kid);
        let token =
            jsonwebtoken::encode(&header, claims, &self.encoding.key).map_err(SigningFailed)?;
        Ok(IssuedToken { token, expires_at: Timestamp(claims.exp.saturating_mul(1_000)), grant })
    }

    /// Returns whether the user of a token can set a new password without the old one.
    #[must_use]
    pub(crate) fn may_reset(&self, verified: &VerifiedToken) -> bool {
        verified.by == TokenSource::Operator && (self.clock)() < verified.grant.since.after(RESET)
    }

    /// Returns whether a token comes from a login of the last ten minutes, without a renewal.
    #[must_use]
    pub fn is_fresh(&self, verified: &VerifiedToken) -> bool {
        (self.clock)() < verified.fresh_until
    }

    /// Verifies a token, and returns its user and expiry time. Logs why a token is refused.
    ///
    /// Refuses a user of the issuer whose mailbox this node does not know yet: `admit` looks it up.
    pub fn verify(&self, token: &str) -> Result<VerifiedToken, TokenRefused> {
        let (mut verified, identity) = self.examine_and_log(token, (self.clock)())?;
        if let Some(identity) = identity {
            verified.user = self.identities.name(&identity)?;
        }
        Ok(verified)
    }

    /// Verifies a token of the cluster, and logs no refusal.
    #[must_use]
    pub(crate) fn verify_quietly(&self, token: &str) -> Option<VerifiedToken> {
        let (verified, identity) = self.examine(token, (self.clock)()).ok()?;
        identity.is_none().then_some(verified)
    }

    /// Verifies a token at the time `now`, without the mailbox of an issuer's user.
    #[cfg(test)]
    pub(super) fn verify_at(
        &self,
        token: &str,
        now: Timestamp,
    ) -> Result<VerifiedToken, TokenRefused> {
        Ok(self.examine(token, now)?.0)
    }

    /// Returns the issuer and the header of a token that only the issuer can have signed.
    fn foreign(&self, token: &str) -> Option<(&Issuer, Header)> {
        let issuer = self.issuer.as_ref()?;
        let header = header_of(token).ok()?;
        (header.alg != Algorithm::HS256).then_some((issuer, header))
    }

    /// Looks up the mailbox of an issuer's user, so that `verify` knows it. Does nothing for other
    /// tokens, and logs no refusal.
    pub async fn look_up(&self, token: &str, mailboxes: &dyn Mailboxes) {
        let Some((issuer, header)) = self.foreign(token) else { return };
        issuer.prepare(&header, (self.clock)()).await;
        if let Ok(foreign) = issuer.verify_at(token, &header, (self.clock)()) {
            // If this fails, `verify` refuses the token.
            let _unknown = self.identities.settle(&foreign.identity, None, mailboxes).await;
        }
    }

    /// Returns whether only a user of the issuer may get this name. Nobody may take it before.
    #[must_use]
    pub(crate) fn reserves(&self, name: &UserId) -> bool {
        self.issuer.is_some() && issuer_names::is_derived(name)
    }

    /// Verifies a token, and finds the mailbox of its user. For a user of the issuer, loads new keys
    /// if the token needs them, and creates the mailbox at the first time.
    pub async fn admit(
        &self,
        token: &str,
        mailboxes: &dyn Mailboxes,
    ) -> Result<VerifiedToken, NotAdmitted> {
        if let Some((issuer, header)) = self.foreign(token) {
            issuer.prepare(&header, (self.clock)()).await;
        }
        let (mut verified, identity) = self.examine_and_log(token, (self.clock)())?;
        if let Some(identity) = identity {
            verified.user = match self.identities.settle(&identity, None, mailboxes).await {
                Ok(user) => user,
                Err(NotSettled::Mailbox(refusal)) => return Err(refusal.into()),
                Err(NotSettled::Stranger) => {
                    self.refusals.add(
                        &Cause::Stranger(identity.mismatch.unwrap_or_default()),
                        (self.clock)(),
                    );
                    return Err(TokenRefused::Stranger.into());
                }
            };
        }
        Ok(verified)
    }

    /// Logs that a valid token is refused because of its user: revoked, or the account is locked.
    pub(crate) fn log_refusal(&self, refusal: Refusal) {
        self.refusals.add(&Cause::NotAllowed(refusal), (self.clock)());
    }

    fn examine_and_log(
        &self,
        token: &str,
        now: Timestamp,
    ) -> Result<(VerifiedToken, Option<Identity>), TokenRefused> {
        self.examine(token, now).map_err(|cause| {
            self.refusals.add(&cause, now);
            cause.into()
        })
    }

    /// Verifies a token at the time `now`, or returns the exact reason why not.
    pub(super) fn examine(
        &self,
        token: &str,
        now: Timestamp,
    ) -> Result<(VerifiedToken, Option<Identity>), Cause> {
        let header = header_of(token)?;
        if header.alg == Algorithm::HS256 {
            return Ok((self.verify_own(token, header.kid.as_deref(), &self.name, now)?, None));
        }
        let issuer = self.issuer.as_ref().ok_or(Cause::NoIssuer(header.alg))?;
        let IssuerClaims { identity, expires_at, since } = issuer.verify_at(token, &header, now)?;
        // The mailbox may belong to somebody else. The callers replace this name.
        let user = identity.names.first().cloned().ok_or(Cause::Malformed)?;
        let grant = Grant { login: login_of(token), since, ..Grant::default() };
        let (by, fresh_until) =
            (TokenSource::Issuer, identity.login_at.unwrap_or(since).after(FRESH));
        Ok((VerifiedToken { user, expires_at, by, fresh_until, grant }, Some(identity)))
    }

    /// Verifies a token that was signed with a secret of the cluster, in the name of `signer`.
    fn verify_own(
        &self,
        token: &str,
        kid: Option<&str>,
        signer: &str,
        now: Timestamp,
    ) -> Result<VerifiedToken, Cause> {
        if self.decoding.is_empty() {
            return Err(Cause::OwnDisabled);
        }
        // Tokens of older versions have no `kid`. They are tried with every secret.
        let named = |secret: &&NamedKey<DecodingKey>| kid.is_none() || secret.kid.as_deref() == kid;
        let mut refused = Cause::OtherSecret;
        let claims = self.decoding.iter().filter(named).find_map(|secret| {
            let decoded = jsonwebtoken::decode::<Claims>(token, &secret.key, &self.validation);
            let is_other = |error: &Error| !matches!(error.kind(), ErrorKind::InvalidSignature);
            if decoded.as_ref().is_err_and(is_other) {
                refused = Cause::Claims;
            }
            decoded.ok()
        });
        let claims = claims.ok_or(refused)?.claims;
        if claims.signer() != signer {
            let found = claims.iss.as_str().into();
            return Err(Cause::OtherCluster { found, expected: self.name.clone() });
        }
        let bad_user = |_| Cause::BadUser(claims.sub.as_str().into());
        let user = UserId::parse(&claims.sub).map_err(bad_user)?;
        let expires_at = Timestamp(claims.exp.saturating_mul(1_000));
        if expires_at.after(LEEWAY) <= now {
            return Err(Cause::Expired { ago: now.since(expires_at) });
        }
        let (by, fresh_until) = (claims.by(), claims.end_of_freshness());
        if !self.own_tokens && by != TokenSource::SignOn {
            return Err(Cause::OwnDisabled);
        }
        let grant = claims.grant(token).ok_or(Cause::Claims)?;
        let fresh_until = fresh_until.min(grant.since.after(FRESH));
        Ok(VerifiedToken { user, expires_at, by, fresh_until, grant })
    }
}

/// Parses the header of a token. Critical header extensions are not supported, so such a token must
/// be refused (RFC 7515, section 4.1.11).
pub(super) fn header_of(token: &str) -> Result<Header, Cause> {
    if token.len() > BYTES_MAX {
        return Err(Cause::TooLong { max: BYTES_MAX });
    }
    let header = jsonwebtoken::decode_header(token).map_err(|_| Cause::Malformed)?;
    if header.crit.is_some() { Err(Cause::Critical) } else { Ok(header) }
}

fn verifying(secret: &str) -> NamedKey<DecodingKey> {
    let kid = kid_of(&EncodingKey::from_secret(secret.as_bytes()));
    NamedKey { kid, key: DecodingKey::from_secret(secret.as_bytes()) }
}

/// Returns the key id of a secret. It is the same on every node and does not reveal the secret.
fn kid_of(key: &EncodingKey) -> Option<String> {
    let mut kid = jsonwebtoken::crypto::sign(b"kid", key, Algorithm::HS256).ok()?;
    kid.truncate(KID_CHARACTERS);
    Some(kid)
}

/// Internal error: a token could not be signed.
#[derive(Debug, thiserror::Error)]
#[error("cannot sign a token: {0}")]
pub struct SigningFailed(#[source] jsonwebtoken::errors::Error);

#[cfg(test)]
mod tests {
    use super::*;

    const SECRET: &str = "0123456789abcdef0123456789abcdef";
    const DAY: Duration = Duration::from_secs(86_400);
    const NOW: Timestamp = Timestamp(1_800_000_000_500);

    fn alice() -> UserId {
        UserId::parse("alice").unwrap()
    }

    /// Returns claims as the first release wrote them.
    fn claims(user: &str, exp: u64) -> Claims {
        Claims { sub: user.into(), iss: "dev".into(), exp, ..Claims::default() }
    }

    fn token() -> String {
        Tokens::new(SECRET, "dev").issue_at(&alice(), DAY, NOW).unwrap().token
    }

    #[test]
    fn a_token_contains_user_and_expiry() {
        let tokens = Tokens::new(SECRET, "dev");
        let issued = tokens.issue_at(&alice(), DAY, NOW).unwrap();
        assert_eq!(issued.expires_at, Timestamp(1_800_086_400_000));
        let verified = tokens.verify_at(&issued.token, NOW).unwrap();
        assert_eq!((verified.user, verified.by), (alice(), TokenSource::Ourselves));
        assert_eq!(verified.expires_at, issued.expires_at);
    }

    #[test]
    fn a_new_token_is_valid_at_once() {
        let tokens = Tokens::new(SECRET, "dev");
        let issued = tokens.issue(&alice(), DAY).unwrap();
        assert_eq!(tokens.verify(&issued.token).unwrap().user, alice());
    }

    #[test]
    fn times_are_judged_by_the_given_clock() {
        let of = |now: Timestamp| Tokens::new(SECRET, "dev").with_clock(move || now);
        let issued = of(NOW).issue(&alice(), DAY).unwrap();
        assert_eq!(issued.expires_at.0 / 1_000, NOW.after(DAY).0 / 1_000);
        assert!(of(NOW).verify(&issued.token).is_ok());
        let late = of(NOW.after(2 * DAY));
        assert_eq!(late.verify(&issued.token), Err(TokenRefused::Expired));
    }

    #[test]
    fn a_token_expires_with_little_leeway() {
        let tokens = Tokens::new(SECRET, "dev");
        let end = NOW.after(DAY);
        assert!(tokens.verify_at(&token(), end.after(Duration::from_secs(4))).is_ok());
        let late = tokens.verify_at(&token(), end.after(Duration::from_secs(5)));
        assert_eq!(late, Err(TokenRefused::Expired));
    }

    #[test]
    fn tokens_of_others_are_refused() {
        let check = |tokens: Tokens| {
            assert_eq!(tokens.verify_at(&token(), NOW), Err(TokenRefused::Invalid));
        };
        check(Tokens::new("another secret of thirty-two bytes", "dev"));
        check(Tokens::new(SECRET, "another-cluster"));
    }

    #[test]
    fn tokens_of_an_old_secret_stay_good_and_new_ones_are_of_the_new() {
        const NEW: &str = "fedcba9876543210fedcba9876543210";
        let mut both = Tokens::new(NEW, "dev");
        both.decoding.push(verifying(SECRET));
        assert!(both.verify_at(&token(), NOW).is_ok());
        let fresh = both.issue_at(&alice(), DAY, NOW).unwrap().token;
        assert!(Tokens::new(NEW, "dev").verify_at(&fresh, NOW).is_ok());
        let old = Tokens::new(SECRET, "dev").verify_at(&fresh, NOW);
        assert_eq!(old, Err(TokenRefused::Invalid));
        let third = Tokens::new("another secret of thirty-two bytes", "dev");
        let third = third.issue_at(&alice(), DAY, NOW).unwrap().token;
        assert_eq!(both.verify_at(&third, NOW), Err(TokenRefused::Invalid));
    }

    #[test]
    fn a_token_that_names_no_secret_is_tried_with_all() {
        let mut both = Tokens::new("fedcba9876543210fedcba9876543210", "dev");
        both.decoding.push(verifying(SECRET));
        let claims = claims("alice", 9_999_999_999);
        let key = EncodingKey::from_secret(SECRET.as_bytes());
        let sign = |kid: Option<&str>| {
            let header = Header { kid: kid.map(str::to_owned), ..Header::default() };
            jsonwebtoken::encode(&header, &claims, &key).unwrap()
        };
        assert!(both.verify_at(&sign(None), NOW).is_ok());
        assert_eq!(both.verify_at(&sign(Some("other")), NOW), Err(TokenRefused::Invalid));
    }

    #[test]
    fn a_secret_is_not_in_its_name() {
        let kid = kid_of(&EncodingKey::from_secret(SECRET.as_bytes())).unwrap();
        assert_eq!(kid.len(), KID_CHARACTERS);
        assert!(!SECRET.contains(&kid));
        assert_ne!(kid_of(&EncodingKey::from_secret(b"another")).unwrap(), kid);
    }

    #[test]
    fn a_renewed_token_remembers_when_the_password_was_shown() {
        let tokens = Tokens::new(SECRET, "dev");
        let first = tokens.verify_at(&token(), NOW).unwrap();
        let week = 7 * DAY;
        let mut now = NOW;
        let mut verified = first.clone();
        for day in 1..7 {
            now = now.after(DAY);
            let issued = tokens.renew_at(&verified, 2 * DAY, week, now).unwrap();
            let end = NOW.after((day + 2) * DAY).min(NOW.after(week));
            assert_eq!(issued.expires_at.0 / 1_000, end.0 / 1_000, "on day {day}");
            verified = tokens.verify_at(&issued.token, now).unwrap();
            assert_eq!((verified.by, &verified.grant), (first.by, &first.grant));
        }
        let late = tokens.renew_at(&verified, DAY, week, NOW.after(week));
        assert!(matches!(late, Err(NotRenewed::TooOld)), "{late:?}");
        let endless = tokens.renew_at(&verified, DAY, Duration::ZERO, NOW.after(100 * week));
        assert!(endless.is_ok(), "{endless:?}");
        let foreign = VerifiedToken { by: TokenSource::Issuer, ..verified };
        let foreign = tokens.renew_at(&foreign, DAY, Duration::ZERO, NOW);
        assert!(matches!(foreign, Err(NotRenewed::Foreign)), "{foreign:?}");
    }

    #[test]
    fn a_token_names_its_login_and_device() {
        let tokens = Tokens::new(SECRET, "dev").with_clock(|| NOW);
        let device = Some(DeviceId::parse("phone").unwrap());
        let login = NewLogin {
            revocations: 7,
            device,
            label: Some("Anns Handy".into()),
            is_provisional: false,
        };
        let issued = tokens.log_in(&alice(), DAY, login.clone()).unwrap();
        let grant = tokens.verify(&issued.token).unwrap().grant;
        let NewLogin { revocations, device, label, .. } = login.clone();
        let since = Timestamp(NOW.0 / 1_000 * 1_000);
        let revocations = Some(revocations);
        assert_eq!(grant, Grant { login: grant.login, revocations, since, device, label });
        let other = tokens.log_in(&alice(), DAY, login).unwrap();
        assert_ne!(tokens.verify(&other.token).unwrap().grant.login, grant.login);
    }

    #[test]
    fn tokens_of_the_first_release_keep_their_login_when_renewed() {
        let tokens = Tokens::new(SECRET, "dev");
        let key = EncodingKey::from_secret(SECRET.as_bytes());
        let old = Claims { iat: NOW.0 / 1_000, ..claims("alice", NOW.after(DAY).0 / 1_000) };
        let old = jsonwebtoken::encode(&Header::default(), &old, &key).unwrap();
        let first = tokens.verify_at(&old, NOW).unwrap();
        assert_eq!((first.grant.revocations, first.grant.since.0), (None, NOW.0 / 1_000 * 1_000));
        let later = NOW.after(DAY / 2);
        let renewed = tokens.renew_at(&first, DAY, Duration::ZERO, later).unwrap();
        assert_eq!(tokens.verify_at(&renewed.token, later).unwrap().grant, first.grant);
        let by_operator = tokens.issue_by_operator(&alice(), DAY).unwrap().token;
        assert_eq!(tokens.verify(&by_operator).unwrap().grant.revocations, None);
    }

    #[test]
    fn damaged_and_made_up_tokens_are_refused() {
        let tokens = Tokens::new(SECRET, "dev");
        let good = token();
        let (head, sign) = good.rsplit_once('.').unwrap();
        let long = "x".repeat(9_000);
        // {"alg":"none"}
        let none = format!("eyJhbGciOiJub25lIn0.{}.", head.split_once('.').unwrap().1);
        let hs512 = jsonwebtoken::encode(
            &Header::new(Algorithm::HS512),
            &claims("alice", 9_999_999_999),
            &EncodingKey::from_secret(SECRET.as_bytes()),
        )
        .unwrap();
        let texts = ["", ".", "..", "a.b.c", head, &long, &none, &hs512];
        for text in texts {
            assert_eq!(tokens.verify_at(text, NOW), Err(TokenRefused::Invalid), "{text}");
        }
        let turned: String = sign.chars().rev().collect();
        let text = format!("{head}.{turned}");
        assert_eq!(tokens.verify_at(&text, NOW), Err(TokenRefused::Invalid));
    }

    #[test]
    fn a_token_must_name_a_user_and_an_end() {
        #[derive(serde::Serialize)]
        struct ClaimsWithoutEnd<'a> {
            sub: &'a str,
            iss: &'a str,
        }
        let key = EncodingKey::from_secret(SECRET.as_bytes());
        let tokens = Tokens::new(SECRET, "dev");
        let endless = ClaimsWithoutEnd { sub: "alice", iss: "dev" };
        let text = jsonwebtoken::encode(&Header::default(), &endless, &key).unwrap();
        assert_eq!(tokens.verify_at(&text, NOW), Err(TokenRefused::Invalid));
        let text = jsonwebtoken::encode(&Header::default(), &claims("Not A User", u64::MAX), &key);
        let text = text.unwrap();
        assert_eq!(tokens.verify_at(&text, NOW), Err(TokenRefused::Invalid));
    }
}
