//! Accounts: login, token renewal and password change.

mod credential;
mod forms;
pub(super) mod registration;
pub(super) mod reset;
pub(super) mod sign_on;
pub(super) mod theft;

use std::net::IpAddr;
use std::sync::Arc;

use actors::ids::UserId;
use actors::message::Refusal;
use actors::message::access::{Grant, Revocation};
use actors::message::sign_in::PASSKEY_MARK;
use actors::packet::{ChangePassword, GetPassword, LogIn};
use axum::Json;
use axum::body::Body;
use axum::extract::State;
use axum::http::header::CACHE_CONTROL;
use axum::http::{Request, StatusCode};
use axum::response::{IntoResponse, Response};
use serde::Serialize;
use serde_json::value::RawValue;
use utoipa::ToSchema;

use super::authentication::CallerToken;
use super::{Rest, passkeys};
use crate::api::password_field::current_password;
use crate::api::{Code, Problem, input, peer_of};
use crate::audit;
use crate::auth::{IssuedToken, NewLogin, Verdict, VerifiedToken, access_of, is_mark, reopen};
use crate::http::limited_address;
use crate::protocol::schemas::User;
use forms::{Change, ChangePasswordRequest, Login, LoginRequest};

pub(super) use forms::{LogoutRequest, change_of, device_login, login_of};

/// Access token of a user.
#[derive(Serialize, ToSchema)]
pub(super) struct TokenResponse {
    /// Name of the user to whom the token belongs.
    #[schema(value_type = User)]
    user: String,
    /// JSON Web Token for the `Authorization: Bearer` header and for the `auth` request of the
    /// WebSocket.
    token: String,
    /// Expiry time of the token, in milliseconds since the Unix epoch.
    expires_at: u64,
}

/// Logs a user in with a password.
///
/// Earlier tokens stay valid. If others have exhausted the limit on wrong passwords, send a valid
/// token of the user as `Authorization: Bearer` to bypass it.
///
/// Fails with 401 `unauthenticated` for an unknown user or a wrong password, and with 429
/// `rate_limited` after too many wrong passwords. Fails with 403 `forbidden` if password login is
/// disabled or the account is locked.
#[utoipa::path(
    post,
    path = "/v1/login",
    operation_id = "login",
    tag = "accounts",
    request_body(
        content = LoginRequest,
        example = json!({"user": "alice", "password": "correct horse battery"}),
    ),
    responses((status = 200, description = "A new access token of the user.", body = TokenResponse)),
    security(()),
    extensions(("x-codes" = json!(["unauthenticated", "forbidden", "gone"]))),
)]
pub(super) async fn login(
    State(rest): State<Arc<Rest>>,
    request: Request<Body>,
) -> Result<Response, Problem> {
    rest.takes_passwords()?;
    let mut origin = rest.origin_of(&request);
    let (bytes, _permit) = rest.body(request).await?;
    let Login { user, password, login } = login_of(&bytes)?;
    origin.forget_revoked(&rest).await;
    let Some(account) = judge(&rest, &user, password, &origin).await? else {
        return Err(Problem::new(Code::Unauthenticated, "wrong user name or password"));
    };
    if account.is_locked {
        return Err(Refusal::Locked.into());
    }
    let login = NewLogin { revocations: account.revocations, ..login };
    log_in(&rest, &user, login, StatusCode::OK).await
}

/// Renews an access token.
///
/// The old token stays valid until it expires, and revoking either revokes both. Renewals stop
/// `session_days` after the login. Renew an external issuer's token at that issuer.
///
/// Fails with 401 `unauthenticated` if the token was revoked or the session has ended, and with 403
/// `forbidden` for an external issuer's token.
#[utoipa::path(
    post,
    path = "/v1/token",
    operation_id = "renew_token",
    tag = "accounts",
    responses((status = 200, description = "A new access token of the caller.", body = TokenResponse)),
    extensions(("x-codes" = json!(["forbidden"]))),
)]
pub(super) async fn renew(
    State(rest): State<Arc<Rest>>,
    CallerToken(caller, _slot): CallerToken,
) -> Result<Response, Problem> {
    let issued = rest.tokens.renew(&caller, rest.token_life, rest.session)?;
    Ok(admit(TokenResponse::of(&caller.user, issued), StatusCode::OK))
}

/// Changes the caller's password. Requires the current password, or a passkey as `proof`.
///
/// For 24 hours, a token from `rookery token` can set a password without `old`.
///
/// Revokes the tokens of all other logins, unless `keep_others` is `true`. A retry after a lost
/// response gets 403, because `old` is outdated.
///
/// Fails with 403 `forbidden` if `old` is wrong, and with 409 `conflict` after a concurrent change.
#[utoipa::path(
    post,
    path = "/v1/password",
    operation_id = "change_password",
    tag = "accounts",
    request_body(
        content = ChangePasswordRequest,
        example = json!({"old": "correct horse battery", "new": "staple battery horse"}),
    ),
    responses((status = 204, description = "The password is changed.")),
    extensions(("x-codes" = json!(["forbidden", "conflict"]))),
)]
pub(super) async fn password(
    State(rest): State<Arc<Rest>>,
    request: Request<Body>,
) -> Result<Response, Problem> {
    // The setting `auth.login` is checked before the token: if passwords are disabled, no token
    // helps.
    rest.takes_passwords()?;
    let caller = rest.caller(request.headers()).await?;
    let origin = rest.origin_of(&request);
    let (bytes, _permit) = rest.body(request).await?;
    let Change { old, proof, new, keep_others } = change_of(&bytes)?;
    let except = Some(caller.grant.login);
    let revocation = (!keep_others).then_some(Revocation::All { except });
    let changed = match (old, proof) {
        (None, Some(proof)) => {
            let old = passkeys::authenticate(&rest, &caller.user, proof).await?.password;
            let new = rest.passwords.hash(new).await?;
            replace(&rest, &caller.user, old.unwrap_or_default(), new, revocation).await
        }
        (Some(old), _) => {
            let Some(account) = judge(&rest, &caller.user, old, &origin).await? else {
                // The status is not 401, because clients would discard their token, which is valid.
                let detail = "`old` is not the current password of this user";
                return Err(Problem::new(Code::Forbidden, detail).of("old"));
            };
            let new = rest.passwords.hash(new).await?;
            replace(&rest, &caller.user, account.password, new, revocation).await
        }
        (None, None) if rest.tokens.may_reset(&caller) => {
            reset(&rest, &caller.user, new, revocation).await
        }
        (None, None) => Err(Problem::field("old", "is missing")),
    };
    rest.accounts.access.forget(&caller.user);
    changed.map(|()| StatusCode::NO_CONTENT.into_response())
}

/// Answers with the first token of a login.
pub(super) async fn log_in(
    rest: &Rest,
    user: &UserId,
    new: NewLogin,
    status: StatusCode,
) -> Result<Response, Problem> {
    Ok(admit(first_token(rest, user, new).await?, status))
}

/// Returns the first token of a login. The login undoes a closure of the account.
pub(super) async fn first_token(
    rest: &Rest,
    user: &UserId,
    new: NewLogin,
) -> Result<TokenResponse, Problem> {
    let issued = rest.tokens.log_in(user, rest.token_life, new)?;
    reopen(user, &issued.grant, &rest.accounts).await?;
    record_device(rest, user, &issued.grant).await;
    Ok(TokenResponse::of(user, issued))
}

/// Checks that the field `password` has the password of a user who is logged in.
pub(super) async fn confirm(
    rest: &Rest,
    user: &UserId,
    raw: Option<&RawValue>,
    origin: &Origin,
) -> Result<(), Problem> {
    rest.takes_passwords()?;
    let account = judge(rest, user, current_password(raw)?, origin).await?;
    let detail = "`password` is not the current password of this user";
    account.map(drop).ok_or_else(|| Problem::new(Code::Forbidden, detail).of("password"))
}

/// Adds the device of a new token to the list of the user's devices, so that the user can remove it.
async fn record_device(rest: &Rest, user: &UserId, grant: &Grant) {
    if let Some(device) = grant.device.clone() {
        let question = LogIn { device, grant: Box::new(grant.clone()) };
        // If this fails, the device is added when it connects. With too many devices, the user has to
        // remove one first, and needs this token to do so.
        let _added_later = rest.accounts.ask(user, question).await;
    }
}

/// Replaces a password hash. An empty old hash stands for a user without a password.
async fn replace(
    rest: &Rest,
    user: &UserId,
    old: Box<str>,
    new: Box<str>,
    revocation: Option<Revocation>,
) -> Result<(), Problem> {
    match rest.accounts.ask(user, ChangePassword { old, new, revocation }).await {
        Err(Refusal::Conflict) => {
            let detail = "another request changed the password at the same time; log in with the new \
                          password and try again";
            Err(Problem::new(Code::Conflict, detail))
        }
        changed => Ok(changed?),
    }
}

/// Sets a password without the old one. Creates the account if the user has none.
async fn reset(
    rest: &Rest,
    user: &UserId,
    password: String,
    revocation: Option<Revocation>,
) -> Result<(), Problem> {
    let new = rest.passwords.hash(password).await?;
    match rest.accounts.ask(user, GetPassword).await {
        Ok(Some(mark)) if is_mark(&mark) => {
            let detail = "this user logs in at the token issuer of the cluster and has no password";
            Err(Problem::new(Code::Forbidden, detail))
        }
        Ok(old) => replace(rest, user, old.unwrap_or_default(), new, revocation).await,
        Err(Refusal::NotFound) => Ok(rest.accounts.create_with_password(user, new).await?),
        Err(refusal) => Err(refusal.into()),
    }
}

/// Origin of a password, for the rate limits.
pub(super) struct Origin {
    address: Option<IpAddr>,
    /// Valid token in the request, with its text.
    token: Option<(VerifiedToken, String)>,
}

impl Origin {
    /// Ignores the token of the request if it was revoked, or if that is unknown.
    async fn forget_revoked(&mut self, rest: &Rest) {
        if let Some((verified, _)) = &self.token
            && rest.accounts.access.check(verified, &rest.accounts).await.is_err()
        {
            self.token = None;
        }
    }
}

/// Account whose password was verified.
struct Account {
    /// Hash of the password.
    password: Box<str>,
    /// Number of revocations before the password was read.
    revocations: u32,
    is_locked: bool,
}

impl Rest {
    pub(super) fn origin_of(&self, request: &Request<Body>) -> Origin {
        let token = input::bearer(request.headers()).ok();
        Origin {
            address: peer_of(request).map(limited_address),
            token: token
                .and_then(|token| Some((self.tokens.verify_quietly(token)?, token.to_owned()))),
        }
    }
}

/// Verifies a password within the rate limits. Returns the account if the password is right.
async fn judge(
    rest: &Rest,
    user: &UserId,
    password: String,
    origin: &Origin,
) -> Result<Option<Account>, Problem> {
    let token = origin.token.as_ref().filter(|(owner, _)| owner.user == *user);
    let token = token.map(|(_, token)| token.as_str());
    audit::about(user);
    let guess = rest.rate_limits.guess(user, origin.address, token)?;
    let judged = compare(rest, user, password).await;
    match &judged {
        Ok(Some(_)) => guess.right(),
        Ok(None) => guess.wrong()?,
        Err(_) => guess.give_back(),
    }
    judged
}

async fn compare(rest: &Rest, user: &UserId, password: String) -> Result<Option<Account>, Problem> {
    // Read before the password: if another request changes the password in the meantime, the new
    // token is revoked, too.
    let access = match access_of(user, &rest.accounts).await {
        // The answer must not reveal that the account existed.
        Err(Refusal::Gone) => Arc::default(),
        access => access?,
    };
    let stored = credentials(rest, user).await?;
    let verdict = rest.passwords.verify(stored.clone(), password).await?;
    let is_right = matches!(verdict, Verdict::Right);
    Ok(stored.filter(|_| is_right).map(|password| Account {
        password,
        revocations: access.revocations(),
        is_locked: access.is_locked(),
    }))
}

/// Returns the stored hash of a user's password; `None` for an unknown user and for a user without
/// a password.
async fn credentials(rest: &Rest, user: &UserId) -> Result<Option<Box<str>>, Problem> {
    match rest.accounts.ask(user, GetPassword).await {
        Err(Refusal::NotFound) => Ok(None),
        stored => Ok(stored?.filter(|stored| !is_mark(stored) && **stored != *PASSKEY_MARK)),
    }
}

impl TokenResponse {
    fn of(user: &UserId, issued: IssuedToken) -> Self {
        Self { user: user.to_string(), token: issued.token, expires_at: issued.expires_at.0 }
    }
}

fn admit(token: TokenResponse, status: StatusCode) -> Response {
    (status, [(CACHE_CONTROL, "no-store")], Json(token)).into_response()
}
