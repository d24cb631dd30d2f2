//! Passkeys over HTTP: challenges, login, and the list of a user's passkeys.

mod forms;

use std::sync::Arc;

use actors::ids::{UserId, millis};
use actors::message::sign_in::{Account, Call, Challenge, PASSKEY_MARK, Passkey, Refused};
use actors::message::{Refusal, standing};
use actors::packet::{ChangeSignIn, GetCredentials, GetStanding};
use axum::Json;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::header::{AUTHORIZATION, HOST, ORIGIN};
use axum::http::{HeaderMap, Request, StatusCode};
use axum::response::{IntoResponse, Response};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;

use super::Rest;
use super::accounts::reset::FoundReset;
use super::accounts::{self, TokenResponse, registration};
use super::authentication::CallerToken;
use crate::api::middleware::as_sent;
use crate::api::{Code, Problem, input, peer_of};
use crate::audit;
use crate::auth::passkeys::{
    Assertion, Attestation, CHALLENGE_LIFE, CeremonyFailed, Purpose, RelyingParty, handle_of,
};
use crate::auth::{FRESH, is_mark};
use crate::config::{host_of_url, origin_of};
use crate::http::limited_address;
use forms::{
    AddPasskeyRequest, ChallengeRequest, ChallengeResponse, PasskeyList, PasskeyLoginRequest,
};

pub(super) use forms::{NewPasskey, PasskeyAssertion, PasskeySummary, assertion, attestation};

/// COSE ids of EdDSA, ES256 and RS256.
const ALGORITHMS: [i32; 3] = [-8, -7, -257];

/// Returns a single-use challenge for `navigator.credentials`, valid for 10 minutes on any node.
///
/// For `register` and `reset`, fails early if the later request would fail, so that the
/// authenticator stores no useless passkey. The purpose `add` needs a token.
///
/// Fails with 403 `forbidden` if passkeys are disabled.
#[utoipa::path(
    post,
    path = "/v1/passkeys/challenge",
    operation_id = "get_passkey_challenge",
    tag = "passkeys",
    request_body(content = ChallengeRequest, example = json!({"purpose": "login"})),
    responses((status = 200, description = "Values for the authenticator.", body = ChallengeResponse)),
    security((), ("bearer" = [])),
    extensions(("x-codes" = json!(["forbidden", "unauthenticated", "conflict", "not_found", "gone"]))),
)]
pub(super) async fn challenge(
    State(rest): State<Arc<Rest>>,
    request: Request<Body>,
) -> Result<Response, Problem> {
    let party = rest.party_of_page(request.headers())?;
    let (from, headers) = (peer_of(&request).map(limited_address), request.headers().clone());
    let (bytes, _permit) = rest.body(request).await?;
    let form: ChallengeRequest<'_> = input::object(&bytes)?;
    match input::text("purpose", form.purpose)?.as_str() {
        "login" if !headers.contains_key(AUTHORIZATION) => {
            begin(&rest, party, Purpose::Login, &[]).await
        }
        "login" => {
            let user = rest.user(&headers).await?;
            begin(&rest, party, Purpose::Login, &local_account(&rest, &user).await?.passkeys).await
        }
        "add" => {
            let user = rest.user(&headers).await?;
            begin(&rest, party, Purpose::Add(&user), &local_account(&rest, &user).await?.passkeys)
                .await
        }
        "register" => {
            let user = input::name("user", UserId::parse(&input::text("user", form.user)?))?;
            let secret = input::optional_text("invitation", form.invitation)?;
            registration::check(&rest, &user, secret.as_deref(), from).await?;
            begin(&rest, party, Purpose::Register(&user), &[]).await
        }
        "reset" => {
            let found = FoundReset::find(&rest, &input::text("secret", form.secret)?).await?;
            begin(&rest, party, found.purpose(), &[]).await
        }
        _ => Err(Problem::field("purpose", "must be `login`, `register`, `add` or `reset`")),
    }
}

/// Logs a user in with a passkey.
///
/// Fails with 403 `forbidden`, and `reason` says why: the passkey is `unknown`, the challenge is
/// `used` or `expired`, or the response is `invalid`. A locked account gets 403 without a reason.
#[utoipa::path(
    post,
    path = "/v1/passkeys/login",
    operation_id = "login_with_passkey",
    tag = "passkeys",
    request_body(
        content = PasskeyLoginRequest,
        example = json!({"device": "laptop", "passkey": {
            "state": "q83v…", "id": "3q2-…", "client_data": "eyJ0…",
            "authenticator_data": "SZYN…", "signature": "MEUC…", "user_handle": "YWxp…",
        }}),
    ),
    responses((status = 200, description = "A new access token of the user.", body = TokenResponse)),
    security(()),
    extensions(("x-codes" = json!(["forbidden", "gone"]))),
)]
pub(super) async fn login(
    State(rest): State<Arc<Rest>>,
    request: Request<Body>,
) -> Result<Response, Problem> {
    let (bytes, _permit) = rest.body(request).await?;
    let form: PasskeyLoginRequest<'_> = input::object(&bytes)?;
    let mut login = accounts::device_login(form.device, form.label)?;
    let assertion = assertion("passkey", form.passkey)?;
    let user = assertion.user.clone();
    audit::about(&user);
    login.revocations = authenticate(&rest, &user, assertion).await?.revocations;
    accounts::log_in(&rest, &user, login, StatusCode::OK).await
}

/// Lists the caller's passkeys, and tells whether the caller has a password.
#[utoipa::path(
    get,
    path = "/v1/passkeys",
    operation_id = "list_passkeys",
    tag = "passkeys",
    responses((status = 200, description = "The caller's ways to log in.", body = PasskeyList)),
    extensions(("x-codes" = json!(["not_found"]))),
)]
pub(super) async fn list(
    State(rest): State<Arc<Rest>>,
    CallerToken(caller, _slot): CallerToken,
) -> Result<Response, Problem> {
    let account = rest.accounts.ask(&caller.user, GetCredentials).await?;
    let fresh_ms = millis(caller.fresh_until.since(rest.accounts.backend.now()).min(FRESH));
    let issuer = account.password.as_deref().is_some_and(is_mark);
    let password = !issuer && account.password.is_some_and(|hash| *hash != *PASSKEY_MARK);
    let passkeys = account.passkeys.iter().map(PasskeySummary::of).collect();
    Ok(Json(PasskeyList { password, issuer, passkeys, fresh_ms }).into_response())
}

/// Adds a passkey to the caller's account. Requires the password or another passkey.
///
/// Fails with 403 `forbidden` for a wrong password or proof, and for a user of an external issuer.
/// Fails with 413 `too_large` if the user has 16 passkeys. A stolen token alone cannot add a
/// passkey.
#[utoipa::path(
    post,
    path = "/v1/passkeys",
    operation_id = "add_passkey",
    tag = "passkeys",
    request_body(
        content = AddPasskeyRequest,
        example = json!({
            "passkey": {"state": "q83v…", "client_data": "eyJ0…", "attestation": "o2Nm…"},
            "label": "Firefox on Linux", "password": "correct horse battery",
        }),
    ),
    responses((status = 201, description = "The passkey is added.", body = PasskeySummary)),
    extensions(("x-codes" = json!(["forbidden", "too_large", "not_found"]))),
)]
pub(super) async fn add(
    State(rest): State<Arc<Rest>>,
    request: Request<Body>,
) -> Result<Response, Problem> {
    let caller = rest.caller(request.headers()).await?;
    let (user, origin) = (&caller.user, rest.origin_of(&request));
    let (bytes, _permit) = rest.body(request).await?;
    let form: AddPasskeyRequest<'_> = input::object(&bytes)?;
    let (mut passkey, challenge) =
        verify_new(&rest, Purpose::Add(user), attestation(form.passkey)?)?;
    passkey.label = accounts::device_login(None, form.label)?.label;
    if form.proof.is_some() {
        authenticate(&rest, user, assertion("proof", form.proof)?).await?;
    } else if !rest.tokens.may_reset(&caller) {
        accounts::confirm(&rest, user, form.password, &origin).await?;
    }
    let summary = PasskeySummary::of(&passkey);
    let call = Call::AddPasskey(passkey, challenge, caller.grant.clone());
    rest.accounts.ask(user, ChangeSignIn { call: Box::new(call) }).await?;
    Ok((StatusCode::CREATED, Json(summary)).into_response())
}

/// Removes a passkey of the caller. Access tokens stay valid.
///
/// If the token was renewed or is older than ten minutes, a login with the passkey within 14 days
/// undoes the removal.
///
/// Fails with 409 `conflict` if the passkey is the caller's last login method.
#[utoipa::path(
    delete,
    path = "/v1/passkeys/{id}",
    operation_id = "remove_passkey",
    tag = "passkeys",
    params(("id" = String, Path, description = "Id of the passkey.", example = "3q2-7wABAgMEBQYHCAkKCw")),
    responses((status = 204, description = "The caller has no passkey with this id.")),
    extensions(("x-codes" = json!(["conflict", "forbidden", "not_found"]))),
)]
pub(super) async fn remove(
    State(rest): State<Arc<Rest>>,
    Path(id): Path<String>,
    CallerToken(caller, _slot): CallerToken,
) -> Result<StatusCode, Problem> {
    let (accounts, user, takes_passwords) = (&rest.accounts, &caller.user, rest.login);
    let id: Box<[u8]> = forms::binary("id", &id)?.into();
    let domain: Box<str> = rest.relying_party()?.domain().into();
    let was_valid = accounts.ask(user, GetCredentials).await?.passkeys.iter().any(|it| it.id == id);
    let aside =
        standing::Call::SetPasskeyAside { id: id.clone(), domain: domain.clone(), takes_passwords };
    if rest.if_older(&caller, accounts.change_standing(user, aside)).await?.is_none() {
        let call = Box::new(Call::RemovePasskey { id, domain, takes_passwords });
        accounts.ask(user, ChangeSignIn { call }).await?;
    }
    if was_valid {
        accounts.tell_devices(user, &caller.grant, "passkey_removed").await;
    }
    Ok(StatusCode::NO_CONTENT)
}

/// Verifies a new passkey.
pub(super) fn verify_new(
    rest: &Rest,
    purpose: Purpose<'_>,
    attestation: Attestation,
) -> Result<(Passkey, Challenge), Problem> {
    let verify = |party: &RelyingParty| {
        let now = rest.accounts.backend.now();
        party.verify_new(purpose, &attestation, &origins(rest, party), now)
    };
    let former = |failed| rest.former_passkeys.iter().find_map(|it| verify(it).ok()).ok_or(failed);
    Ok(verify(rest.relying_party()?).or_else(former)?)
}

/// Verifies that a passkey of `user` has answered a challenge, and uses the challenge up. Returns
/// the account as it was before.
pub(super) async fn authenticate(
    rest: &Rest,
    user: &UserId,
    assertion: Assertion,
) -> Result<Account, Problem> {
    let mut parties = std::iter::once(rest.relying_party()?).chain(&rest.former_passkeys);
    let account = match rest.accounts.ask(user, GetCredentials).await {
        // The answer must not reveal whether the account exists.
        Err(Refusal::NotFound | Refusal::Gone) => return Err(Refused::UnknownPasskey.into()),
        account => account?,
    };
    let standing = rest.accounts.standing(user).await?;
    let passkey = account.passkeys.iter().find(|known| *known.id == *assertion.id);
    let passkey =
        passkey.or_else(|| standing.removed_passkey(&assertion.id, rest.accounts.backend.now()));
    let passkey = passkey.filter(|_| assertion.user == *user).ok_or(Refused::UnknownPasskey)?;
    let party = parties.find(|party| *party.domain() == *passkey.domain);
    let party = party.ok_or(Refused::UnknownPasskey)?;
    let challenge =
        party.verify(&assertion, passkey, &origins(rest, party), rest.accounts.backend.now())?;
    rest.accounts
        .ask(user, ChangeSignIn { call: Box::new(Call::UsePasskey(passkey.id.clone(), challenge)) })
        .await?;
    Ok(*account)
}

async fn begin(
    rest: &Rest,
    party: &RelyingParty,
    purpose: Purpose<'_>,
    known: &[Passkey],
) -> Result<Response, Problem> {
    let serial = match purpose {
        Purpose::Login | Purpose::Register(_) => 0,
        Purpose::Add(user) | Purpose::Reset(user, _) => {
            rest.accounts.ask(user, GetStanding).await?.credential_serial.wrapping_add(2)
        }
    };
    let ceremony = party.begin(purpose, rest.accounts.backend.now());
    let response = ChallengeResponse {
        state: BASE64.encode(ceremony.state),
        challenge: BASE64.encode(ceremony.challenge),
        domain: party.domain().to_owned(),
        timeout_ms: millis(CHALLENGE_LIFE),
        algorithms: ALGORITHMS.to_vec(),
        user: purpose.user().map(UserId::to_string),
        user_handle: purpose.user().map(|user| BASE64.encode(handle_of(user, serial))),
        passkeys: known.iter().map(|passkey| BASE64.encode(&passkey.id)).collect(),
    };
    Ok(Json(response).into_response())
}

/// Returns the account of a user, unless the user belongs to an external issuer.
async fn local_account(rest: &Rest, user: &UserId) -> Result<Account, Refusal> {
    let account = rest.accounts.ask(user, GetCredentials).await?;
    if account.password.as_deref().is_some_and(is_mark) {
        return Err(Refused::UserOfIssuer.into());
    }
    Ok(*account)
}

/// Returns the origins of the pages that may use passkeys. Other subdomains may belong to others.
fn origins(rest: &Rest, party: &RelyingParty) -> Vec<String> {
    let mut urls = rest.nodes.as_ref().map_or_else(Vec::new, |nodes| nodes());
    urls.extend([format!("https://{}", party.domain()), rest.chat_url.clone()]);
    urls.extend(rest.cors_origins.iter().filter(|origin| *origin != "*").cloned());
    urls.iter().map(|url| as_sent(&origin_of(url))).collect()
}

impl Rest {
    /// Returns the party for the page that has sent a request. A page at a former name keeps its own.
    pub(super) fn party_of_page(&self, headers: &HeaderMap) -> Result<&RelyingParty, Problem> {
        let present = self.relying_party()?;
        let page = headers.get(ORIGIN).or(headers.get(HOST)).and_then(|page| page.to_str().ok());
        let host = host_of_url(page.unwrap_or_default());
        let is_covered = format!(".{host}").ends_with(&format!(".{}", present.domain()));
        let former = self.former_passkeys.iter().find(|party| party.domain() == host);
        Ok(former.filter(|_| !is_covered).unwrap_or(present))
    }

    fn relying_party(&self) -> Result<&RelyingParty, Problem> {
        let detail =
            "passkeys are disabled on this cluster (`auth.passkey_domain`); use a password";
        self.passkeys.as_ref().ok_or_else(|| Problem::new(Code::Forbidden, detail))
    }
}

impl From<CeremonyFailed> for Problem {
    fn from(failed: CeremonyFailed) -> Self {
        match failed {
            CeremonyFailed::Expired => Refused::ExpiredChallenge.into(),
            CeremonyFailed::Invalid(cause) => {
                let detail = format!("invalid passkey: {cause}; begin again with a new challenge");
                Self::new(Code::Forbidden, detail).of("passkey").because("invalid")
            }
        }
    }
}
