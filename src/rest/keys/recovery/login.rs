//! Login with a spare key: exchanges a signed challenge for an access token.

use std::sync::Arc;

use actors::ids::{DeviceId, UserId, millis};
use actors::message::Refusal;
use actors::message::access::Access;
use actors::message::provisional::Marks;
use actors::message::recovery::{Call, Spare};
use actors::message::sign_in::Refused;
use actors::packet::{ChangeRecovery, GetPassword};
use axum::Json;
use axum::body::Body;
use axum::extract::State;
use axum::http::{Request, StatusCode};
use axum::response::Response;

use super::forms::{RecoverRequest, RecoveryChallenge};
use super::undo::Signer;
use crate::api::{Code, Problem, input, peer_of};
use crate::audit;
use crate::auth::passkeys::CHALLENGE_LIFE;
use crate::auth::recovery::Challenges;
use crate::auth::{access_of, is_mark};
use crate::http::limited_address;
use crate::rest::Rest;
use crate::rest::accounts::{self, TokenResponse};

/// Revocations of a user that decide which spare keys can log in.
pub(super) struct LoginGate {
    access: Arc<Access>,
    ended_before: u32,
    is_closed: bool,
}

impl LoginGate {
    pub(super) async fn of(rest: &Rest, user: &UserId) -> Result<Self, Refusal> {
        let access = access_of(user, &rest.accounts).await?;
        let standing = rest.accounts.standing(user).await?;
        let ended_before = standing.spares_ended_before(&access);
        Ok(Self { access, ended_before, is_closed: standing.closure.is_some() })
    }

    pub(super) fn admits(&self, name: &DeviceId, spare: &Spare, marks: &Marks) -> bool {
        // A thief can end all logins before the deletion, and no device is left to store the key again.
        let is_needed = self.is_closed && !marks.has_provisional_chain();
        (is_needed || spare.revocations >= self.ended_before)
            && !marks.excludes(name, spare, &self.access)
    }
}

/// Returns a single-use challenge for a spare key, valid for 10 minutes on any node.
#[utoipa::path(
    post,
    path = "/v1/recover/challenge",
    operation_id = "get_recovery_challenge",
    tag = "recovery",
    responses((status = 200, description = "The challenge.", body = RecoveryChallenge)),
    security(()),
    extensions(("x-codes" = json!(["forbidden"]))),
)]
pub(super) async fn challenge(
    State(rest): State<Arc<Rest>>,
) -> Result<Json<RecoveryChallenge>, Problem> {
    let challenge = challenges(&rest)?.issue(rest.accounts.backend.now());
    Ok(Json(RecoveryChallenge { challenge, timeout_ms: millis(CHALLENGE_LIFE) }))
}

/// Logs a user in with a spare key.
///
/// The key signs the lines `rookery recover 1`, `user USER`, `device DEVICE` and
/// `challenge CHALLENGE`. If an older token replaced the key's chain within the last 14 days, this
/// login restores that chain.
///
/// Fails with 401 `unauthenticated` for an unknown user as well as for a wrong key, and has the
/// rate limits of a login. With 403 `forbidden`, `reason` says why: the challenge is `used` or
/// `expired`, the call is `disabled`, or the user must `sign_in` in another way first. A locked
/// account gets 403 without a reason.
#[utoipa::path(
    post,
    path = "/v1/recover",
    operation_id = "login_with_spare_key",
    tag = "recovery",
    request_body(content = RecoverRequest, example = json!({
        "user": "alice", "device": "new-phone", "challenge": "q83v…", "signature": "Zt0a…",
    })),
    responses((status = 200, description = "A new access token of the user.", body = TokenResponse)),
    security(()),
    extensions(("x-codes" = json!(["unauthenticated", "forbidden", "gone"]))),
)]
pub(super) async fn recover(
    State(rest): State<Arc<Rest>>,
    request: Request<Body>,
) -> Result<Response, Problem> {
    let (challenges, from) = (challenges(&rest)?, peer_of(&request).map(limited_address));
    let (bytes, _permit) = rest.body(request).await?;
    let form: RecoverRequest<'_> = input::object(&bytes)?;
    let user = input::name("user", UserId::parse(&input::text("user", form.user)?))?;
    let mut login = accounts::device_login(form.device, form.label)?;
    let device = login.device.clone().ok_or_else(|| Problem::field("device", "is missing"))?;
    let text = input::text("challenge", form.challenge)?;
    let signature = input::text("signature", form.signature)?;
    audit::about(&user);
    let challenge = challenges.open(&text, rest.accounts.backend.now());
    let challenge = challenge.ok_or_else(|| problem_of(Refused::ExpiredChallenge.into()))?;
    let signed = format!("rookery recover 1\nuser {user}\ndevice {device}\nchallenge {text}\n");

    let guess = rest.rate_limits.guess(&user, from, None)?;
    // A passkey logs in by itself, and must stop doing so when it is removed from the account.
    let is_code = |key: &Signer| !key.spare.record.contains("\nkind passkey\n");
    let found =
        Signer::find(&rest, &user, &signed, &signature).await.map(|key| key.filter(is_code));
    match &found {
        Ok(Some(_)) => guess.right(),
        Ok(None) => guess.wrong()?,
        Err(_) => guess.give_back(),
    }
    let key = found?.ok_or_else(|| problem_of(Refusal::NotFound))?;
    login.revocations = admit(&rest, &user, &key).await?;
    login.is_provisional = key.marks.is_provisional(&key.name);
    key.restore_chain(&rest, &user).await.map_err(problem_of)?;
    let call = Call::LogIn { name: key.name, device, challenge };
    rest.accounts.ask(&user, ChangeRecovery { call: Box::new(call) }).await.map_err(problem_of)?;
    metrics::counter!("rookery_spare_key_logins_total").increment(1);
    accounts::log_in(&rest, &user, login, StatusCode::OK).await
}

fn challenges(rest: &Rest) -> Result<&Challenges, Problem> {
    let detail = "this cluster has no login of its own; sign in as usual, then use the spare key";
    let challenges = rest.recovery.challenges.as_ref();
    challenges.ok_or_else(|| Problem::new(Code::Forbidden, detail).because("disabled"))
}

/// Checks that a spare key may log in. Returns the number of the user's revocations.
async fn admit(rest: &Rest, user: &UserId, key: &Signer) -> Result<u32, Problem> {
    let gate = LoginGate::of(rest, user).await?;
    if gate.access.is_locked() {
        return Err(Refusal::Locked.into());
    }
    let password = match rest.accounts.ask(user, GetPassword).await {
        Err(Refusal::NotFound) => None,
        stored => stored?,
    };
    let detail = if password.as_deref().is_some_and(is_mark) {
        // The locks of the issuer must stay effective.
        "this user logs in at the token issuer of the cluster; do so, then use the spare key"
    } else if rest.accounts.bot(user).await?.is_some() {
        // Only the owner's link may decide about the logins of a bot.
        "a bot logs in only with its key; ask its owner for a new link"
    } else if !gate.admits(&key.name, &key.spare, &key.marks) {
        // The holder of a stolen token may have added the key.
        "the logins of this spare key were ended; sign in in another way, then use the key"
    } else {
        return Ok(gate.access.revocations());
    };
    Err(Problem::new(Code::Forbidden, detail).because("sign_in"))
}

fn problem_of(refusal: Refusal) -> Problem {
    match refusal {
        Refusal::NotFound => Problem::new(Code::Unauthenticated, "wrong user name or spare key"),
        Refusal::SignIn(_) => Problem::from(refusal).of("challenge"),
        _ => refusal.into(),
    }
}
