//! Provider: the authorization code flow of OpenID Connect, with PKCE (RFC 7636).
//!
//! Owns      no state of a flow, so each step can go to another node. The client keeps `state` and
//!           the verifier.
//! Promises  a code is useless without the verifier. The nonce is a hash of the verifier, so this
//!           also holds with a provider that ignores PKCE.
//! Never     stores or logs a token of the provider, or passes one to the client.
//! Fails by  refusing new logins while the provider is unreachable.
//!
//! Other parts: `src/rest/accounts/sign_on.rs` (HTTP), `identities` (accounts),
//! `web/chat/account/sign-on.js` (browser).

use actors::ids::Timestamp;
use actors::message::Refusal;
use aws_lc_rs::digest::{SHA256, digest};
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use hyper::header::{AUTHORIZATION, CONTENT_TYPE};
use hyper::{Request, StatusCode};
use rand::Rng;
use serde::Deserialize;
use serde_json::{Map, Value};
use tokio::sync::Semaphore;

use super::discovery::Endpoints;
use super::issuer::Issuer;
use super::issuer_http::{IssuerHttp, unexpected};
use super::issuer_keys::KeysRefused;
use super::issuer_names::Identity;
use super::refusals::{Cause, Quoted};
use crate::config::{self, Secret};

/// Maximum number of requests of one step that wait for the provider. Each has one connection.
const WAITING_MAX: usize = 64;

/// Maximum length of the provider's description of an error in the log, in characters.
const DESCRIPTION_MAX: usize = 400;

/// Beginning of a flow.
pub(crate) struct Authorization {
    /// Address of the provider's login page, with all parameters.
    pub url: String,
    /// Random value that the provider's answer must repeat.
    pub state: String,
    /// Secret without which the code of the answer is useless.
    pub verifier: String,
}

/// Answer of the provider, with the values from the beginning of its flow.
pub(crate) struct AuthorizationCode {
    /// Code from the provider.
    pub code: String,
    /// Secret of the [`Authorization`].
    pub verifier: String,
    /// Address to which the provider has sent the code.
    pub redirect_uri: String,
}

/// Reason why a single sign-on has failed. The texts in the variants are for the operator's log.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum SignOnRefused {
    /// The configuration has no client id.
    #[error("single sign-on is disabled on this cluster (`auth.issuer.client_id`)")]
    Disabled,
    /// Too many requests wait for the provider.
    #[error("too many logins wait for the identity provider; try again in a few seconds")]
    Busy,
    /// The provider gives no usable answer.
    #[error("the identity provider gives no usable answer; try again later, or tell the operator")]
    Provider(String),
    /// The settings of the cluster and of the provider differ.
    #[error(
        "the answer of the identity provider does not match `auth.issuer`; the operator finds the \
         cause in the node's log"
    )]
    Settings(String),
    /// The code is not valid.
    #[error("the code is unknown, used, expired or from another login; start the login again")]
    Code(String),
    /// The ticket is not valid.
    #[error("the ticket is unknown, used or expired; start the login again")]
    Ticket,
    /// The user has no account, and gets none.
    #[error(
        "this user has no account here, and `auth.issuer.admit` permits no new one; ask for an invitation"
    )]
    Stranger,
    /// The account is locked or deleted, or its mailbox cannot be opened.
    #[error(transparent)]
    Mailbox(#[from] Refusal),
}

/// Identity provider at which the cluster is a client.
pub(super) struct Provider {
    address: String,
    client_id: String,
    client_secret: Option<Secret>,
    /// Claims that admit users. Some providers send one only for the scope of the same name.
    admission_claims: Vec<String>,
    http: IssuerHttp,
    /// Slots of `start`. A burst of new flows must not fail those that are nearly complete.
    starts: Semaphore,
    /// Slots of `identify`.
    exchanges: Semaphore,
}

/// Answer of the token endpoint (RFC 6749, sections 5.1 and 5.2).
#[derive(Default, Deserialize)]
struct TokenAnswer {
    id_token: Option<String>,
    access_token: Option<String>,
    error: Option<String>,
    error_description: Option<String>,
}

impl TokenAnswer {
    /// Returns the provider's reason for the log. It may repeat the request, so `secrets` are removed.
    fn reason(&self, secrets: &[String]) -> String {
        let texts: Vec<&str> = [&self.error, &self.error_description]
            .into_iter()
            .flatten()
            .map(String::as_str)
            .collect();
        let text = secrets.iter().fold(texts.join(": "), |text, secret| text.replace(secret, "…"));
        format!("{:?}", Quoted::new(&text, DESCRIPTION_MAX))
    }
}

impl Provider {
    /// Returns the provider, if the settings turn single sign-on on.
    pub(super) fn of(settings: &config::Issuer) -> Result<Option<Self>, KeysRefused> {
        let (Some(address), Some(client_id)) = (&settings.issuer, &settings.client_id) else {
            return Ok(None);
        };
        let malformed = |what| KeysRefused::Malformed { path: address.into(), what };
        Ok(Some(Self {
            address: address.clone(),
            client_id: client_id.clone(),
            client_secret: settings.client_secret.clone(),
            admission_claims: settings.admission_claims().map(str::to_owned).collect(),
            http: IssuerHttp::new(address).map_err(malformed)?,
            starts: Semaphore::new(WAITING_MAX),
            exchanges: Semaphore::new(WAITING_MAX),
        }))
    }

    /// Begins a flow. The provider decides whether `redirect_uri` is permitted.
    pub(super) async fn start(&self, redirect_uri: &str) -> Result<Authorization, SignOnRefused> {
        let _slot = self.starts.try_acquire().map_err(|_| SignOnRefused::Busy)?;
        let endpoints = self.discover().await?;
        let (state, verifier) = (random_text(), random_text());
        let query = form(&[
            ("response_type", "code"),
            ("client_id", &self.client_id),
            ("redirect_uri", redirect_uri),
            ("scope", &endpoints.scope(&self.admission_claims)),
            ("state", &state),
            ("nonce", &nonce_of(&verifier)),
            ("code_challenge", &hash_text(&verifier)),
            ("code_challenge_method", "S256"),
        ]);
        let page = endpoints.authorization_endpoint;
        let separator = if page.contains('?') { '&' } else { '?' };
        Ok(Authorization { url: format!("{page}{separator}{query}"), state, verifier })
    }

    /// Ends a flow: uses the code up, and returns the user who has logged in. The second value is
    /// the outage for which claims are missing.
    pub(super) async fn identify(
        &self,
        code: &AuthorizationCode,
        issuer: &Issuer,
        now: impl Fn() -> Timestamp,
    ) -> Result<(Identity, Option<SignOnRefused>), SignOnRefused> {
        let _slot = self.exchanges.try_acquire().map_err(|_| SignOnRefused::Busy)?;
        let endpoints = self.discover().await?;
        let answer = self.exchange(code, &endpoints).await?;
        let id_token = answer.id_token.unwrap_or_default();
        let claims = issuer.verify_id_token(&id_token, &self.client_id, now()).await;
        let claims = claims.map_err(unfit)?;
        if claims.get("nonce").and_then(Value::as_str) != Some(nonce_of(&code.verifier).as_str()) {
            return Err(SignOnRefused::Code("the ID token has another nonce".to_owned()));
        }
        let identity = issuer.identity(&claims).map_err(unfit)?;
        let endpoint = endpoints.userinfo_endpoint.filter(|_| issuer.lacks_details(&claims));
        let Some((url, token)) = endpoint.zip(answer.access_token) else {
            return Ok((identity, None));
        };
        let details = self.user_info(&url, &token).await;
        match details.map_err(|why| SignOnRefused::Provider(format!("{url}: {why}"))) {
            Ok(details) if details.get("sub") == claims.get("sub") => {
                Ok((issuer.identity(&merged(claims, details)).map_err(unfit)?, None))
            }
            // A short outage must not give a new user an unreadable name for ever.
            Err(outage) if identity.readable.is_empty() => Err(outage),
            other => Ok((identity, other.err())),
        }
    }

    /// Loads the endpoints without a cache, so that no browser is sent to a provider that is down.
    async fn discover(&self) -> Result<Endpoints, SignOnRefused> {
        Endpoints::discover(&self.http, &self.address).await.map_err(SignOnRefused::Provider)
    }

    /// Trades a code for an answer with an ID token.
    async fn exchange(
        &self,
        code: &AuthorizationCode,
        endpoints: &Endpoints,
    ) -> Result<TokenAnswer, SignOnRefused> {
        let url = &endpoints.token_endpoint;
        let mut head = Request::post(url).header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        let mut fields = vec![
            ("grant_type", "authorization_code"),
            ("code", code.code.as_str()),
            ("code_verifier", code.verifier.as_str()),
            ("redirect_uri", code.redirect_uri.as_str()),
        ];
        let id = self.client_id.as_str();
        match self.client_secret.as_ref().map(Secret::reveal) {
            Some(secret) if endpoints.takes_basic() => {
                head = head.header(AUTHORIZATION, basic(id, secret));
            }
            Some(secret) => fields.extend([("client_id", id), ("client_secret", secret)]),
            None => fields.push(("client_id", id)),
        }
        let failed = |why: String| SignOnRefused::Provider(format!("{url}: {why}"));
        let response = self.http.send(head, form(&fields)).await.map_err(failed)?;
        let answer: TokenAnswer = serde_json::from_slice(response.body()).unwrap_or_default();
        let reason = answer.reason(&self.secrets_of(code));
        match answer.error.as_deref() {
            None if response.status().is_success() && answer.id_token.is_some() => Ok(answer),
            None => Err(failed(format!("no ID token: {}", unexpected(&response)))),
            Some("invalid_grant") => Err(SignOnRefused::Code(format!("{url}: {reason}"))),
            Some(_) if is_temporary(response.status()) => {
                Err(failed(format!("{}: {reason}", unexpected(&response))))
            }
            Some(_) => Err(SignOnRefused::Settings(format!(
                "{url}: {reason}; compare auth.issuer.client_id and client_secret with the provider"
            ))),
        }
    }

    /// Returns the secrets of an exchange in each form. The caller chooses the last two, so their
    /// removal must not break the others.
    fn secrets_of(&self, code: &AuthorizationCode) -> Vec<String> {
        let forms =
            |secret: &str| [basic(&self.client_id, secret), encoded(secret), secret.to_owned()];
        let own = self.client_secret.iter().flat_map(|secret| forms(secret.reveal()));
        own.chain([code.verifier.clone(), code.code.clone()]).collect()
    }

    /// Returns the claims of the UserInfo endpoint, or none if the provider withholds them. Many
    /// providers leave name and mail address out of the ID token.
    async fn user_info(&self, url: &str, token: &str) -> Result<Map<String, Value>, String> {
        let head = Request::get(url).header(AUTHORIZATION, format!("Bearer {token}"));
        let response = self.http.send(head, String::new()).await?;
        if is_temporary(response.status()) {
            return Err(unexpected(&response));
        }
        Ok(serde_json::from_slice(response.body()).unwrap_or_default())
    }
}

/// Adds the claims of the UserInfo endpoint to those of the ID token. Neither source can call the
/// address of the other one verified.
fn merged(mut claims: Map<String, Value>, mut details: Map<String, Value>) -> Map<String, Value> {
    let mail = |all: &Map<String, Value>| Some(all.get("email")?.as_str()?.to_lowercase());
    let about_another = match (mail(&claims), mail(&details)) {
        (None, Some(_)) => Some(&mut claims),
        (Some(used), Some(other)) if used != other => Some(&mut details),
        _ => None,
    };
    if let Some(all) = about_another {
        all.retain(|claim, value| {
            claim != "email_verified" || *value == false || *value == "false"
        });
    }
    details.extend(claims);
    details
}

fn unfit(cause: Cause) -> SignOnRefused {
    let why = format!("ID token refused: {cause}");
    if cause == Cause::NoKeys { SignOnRefused::Provider(why) } else { SignOnRefused::Settings(why) }
}

fn is_temporary(status: StatusCode) -> bool {
    status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS
}

/// Returns the header with the client's credentials. Both are encoded (RFC 6749, section 2.3.1).
fn basic(id: &str, secret: &str) -> String {
    format!("Basic {}", STANDARD.encode(format!("{}:{}", encoded(id), encoded(secret))))
}

fn encoded(text: &str) -> String {
    form_urlencoded::byte_serialize(text.as_bytes()).collect()
}

fn form(fields: &[(&str, &str)]) -> String {
    form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish()
}

fn random_text() -> String {
    URL_SAFE_NO_PAD.encode(rand::rng().random::<[u8; 32]>())
}

fn hash_text(text: &str) -> String {
    URL_SAFE_NO_PAD.encode(digest(&SHA256, text.as_bytes()))
}

fn nonce_of(verifier: &str) -> String {
    hash_text(&format!("nonce {verifier}"))
}
