//! Reset links: an operator lets a user replace a forgotten password or a lost passkey, once.

use std::sync::Arc;

use actors::ids::UserId;
use actors::message::Refusal;
use actors::message::sign_in::{Attempt, Call, Refused, ResetLink};
use actors::packet::{ChangeSignIn, GetCredentials};
use axum::Json;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::{Request, StatusCode};
use axum::response::{IntoResponse, Response};
use rand::Rng;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::ToSchema;

use super::credential::NewCredential;
use super::{TokenResponse, device_login, log_in};
use crate::api::problem::of_user;
use crate::api::{Problem, input};
use crate::audit;
use crate::auth::passkeys::Purpose;
use crate::protocol::schemas::{Device, DeviceLabel, User};
use crate::rest::Rest;
use crate::rest::links::{self, LinkKey, NewLink, SecretRequest};
use crate::rest::passkeys::NewPasskey;

/// Default lifetime of a reset link, in days.
const DAYS: u16 = 1;

/// Secret of a reset link, and the new password or passkey.
#[derive(Deserialize, ToSchema)]
struct ResetRequest<'a> {
    /// Secret of the link.
    #[serde(borrow)]
    #[schema(value_type = String)]
    secret: Option<&'a RawValue>,
    /// New password: at least 8 characters, at most 256 bytes. Required without `passkey`.
    #[serde(borrow)]
    #[schema(value_type = Option<String>, min_length = 8, max_length = 256)]
    password: Option<&'a RawValue>,
    /// New passkey, for a challenge with the purpose `reset`.
    #[serde(borrow)]
    #[schema(value_type = Option<NewPasskey>)]
    passkey: Option<&'a RawValue>,
    /// Whether all other access tokens and the invitations stay valid. The default is `false`.
    #[serde(borrow)]
    #[schema(value_type = Option<bool>)]
    keep_others: Option<&'a RawValue>,
    /// Device of the client. Only this device can use the token.
    #[serde(borrow)]
    #[schema(value_type = Option<Device>)]
    device: Option<&'a RawValue>,
    /// Display name of the device and of the passkey.
    #[serde(borrow)]
    #[schema(value_type = Option<DeviceLabel>)]
    label: Option<&'a RawValue>,
}

/// Account of a reset link.
#[derive(Serialize, ToSchema)]
struct ResetPreview {
    /// Name of the user.
    #[schema(value_type = User)]
    user: String,
    /// Expiry of the link, in milliseconds since the Unix epoch.
    expires_at: u64,
}

/// Lifetime of a new reset link.
#[derive(Deserialize, ToSchema)]
struct Lifetime<'a> {
    /// Days for which the link is valid, 1 to 90. The default is 1.
    #[serde(borrow)]
    #[schema(value_type = Option<u16>)]
    days: Option<&'a RawValue>,
}

/// New reset link.
#[derive(Serialize, ToSchema)]
pub(super) struct NewResetLink {
    #[serde(flatten)]
    link: NewLink,
    /// Expiry of the link, in milliseconds since the Unix epoch.
    expires_at: u64,
}

/// Valid reset link for which a request has the secret.
pub(in crate::rest) struct FoundReset {
    user: UserId,
    link: ResetLink,
    /// Number of the user's revocations before the reset.
    revocations: u32,
}

impl FoundReset {
    pub(in crate::rest) async fn find(rest: &Rest, secret: &str) -> Result<Self, Problem> {
        Self::look_up(rest, secret).await.map_err(links::refused("secret"))
    }

    pub(in crate::rest) const fn purpose(&self) -> Purpose<'_> {
        Purpose::Reset(&self.user, self.link.hash)
    }

    async fn look_up(rest: &Rest, secret: &str) -> Result<Self, Refusal> {
        let LinkKey { owner: user, hash } = LinkKey::parse(secret)?;
        let account = rest.accounts.ask(&user, GetCredentials).await?;
        let link = account.reset.ok_or(Refused::UnknownLink)?;
        audit::about(&user);
        link.check(hash, rest.accounts.backend.now())?;
        if account.is_locked {
            return Err(Refusal::Locked);
        }
        Ok(Self { user, link, revocations: account.revocations })
    }
}

/// Previews a reset link without redeeming it.
///
/// Fails with 404 `not_found` for an unknown or replaced link, and with 410 `gone` if it is `used`
/// or `expired`, as given in `reason`. Fails with 403 `forbidden` if the account is locked.
#[utoipa::path(
    post,
    path = "/v1/reset/preview",
    operation_id = "preview_reset_link",
    tag = "invitations",
    request_body(content = SecretRequest, example = json!({"secret": "alice.5M3Q9ZK2V7T0C4W8XJ6RAB1DNE"})),
    responses((status = 200, description = "The link is valid.", body = ResetPreview)),
    security(()),
    extensions(("x-codes" = json!(["not_found", "gone", "forbidden"]))),
)]
pub(in crate::rest) async fn preview(
    State(rest): State<Arc<Rest>>,
    request: Request<Body>,
) -> Result<Response, Problem> {
    let (bytes, _permit) = rest.body(request).await?;
    let FoundReset { user, link, .. } = FoundReset::find(&rest, &links::secret_in(&bytes)?).await?;
    Ok(Json(ResetPreview { user: user.to_string(), expires_at: link.expires_at.0 }).into_response())
}

/// Redeems a reset link: replaces the password and all passkeys, and logs the user in.
///
/// Revokes the user's other tokens and invitations, unless `keep_others` is `true`. Devices keep
/// their messages. A retry after a lost response gets 410: log in instead.
///
/// Fails like the preview.
#[utoipa::path(
    post,
    path = "/v1/reset",
    operation_id = "use_reset_link",
    tag = "invitations",
    request_body(
        content = ResetRequest,
        example = json!({"secret": "alice.5M3Q9ZK2V7T0C4W8XJ6RAB1DNE", "password": "staple battery horse"}),
    ),
    responses((status = 200, description = "A new access token of the user.", body = TokenResponse)),
    security(()),
    extensions(("x-codes" = json!(["not_found", "gone", "forbidden"]))),
)]
pub(in crate::rest) async fn redeem(
    State(rest): State<Arc<Rest>>,
    request: Request<Body>,
) -> Result<Response, Problem> {
    let (bytes, _permit) = rest.body(request).await?;
    let form: ResetRequest<'_> = input::object(&bytes)?;
    let secret = input::text("secret", form.secret)?;
    let credential = NewCredential::parse(form.password, form.passkey)?;
    let keeps_tokens = input::optional_flag("keep_others", form.keep_others)?.unwrap_or_default();
    let mut login = device_login(form.device, form.label)?;

    let found = FoundReset::find(&rest, &secret).await?;
    let credential = credential.prepare(&rest, found.purpose(), &login).await?;
    let attempt = Attempt(rand::rng().random());
    let call = Call::Reset { hash: found.link.hash, attempt, credential, keeps_tokens };
    // The link works only once, so a step that can fail comes first.
    if !keeps_tokens {
        rest.accounts.end_inviting_links(&found.user).await?;
    }
    let changed = rest.accounts.revoke(&found.user, ChangeSignIn { call: Box::new(call) }).await;
    changed.map_err(links::refused("secret"))?;
    if !keeps_tokens && let Err(refusal) = rest.accounts.end_inviting_links(&found.user).await {
        tracing::warn!(user = %found.user, %refusal, "group links not checked after a reset");
    }
    // The token outlives only the revocation of this reset.
    login.revocations = found.revocations + u32::from(!keeps_tokens);
    log_in(&rest, &found.user, login, StatusCode::OK).await
}

/// Creates a reset link. It replaces the previous one.
#[utoipa::path(
    post,
    path = "/admin/users/{user}/reset",
    operation_id = "create_reset_link",
    tag = "accounts",
    params(("user" = String, Path, description = "Name of the user.")),
    request_body = Option<Lifetime>,
    responses((status = 201, description = "The link is valid.", body = NewResetLink)),
    extensions(("x-codes" = json!(["not_found", "gone"]))),
)]
pub(in crate::rest) async fn create(
    State(rest): State<Arc<Rest>>,
    Path(user): Path<String>,
    request: Request<Body>,
) -> Result<Response, Problem> {
    let user = input::named(&user)?;
    if rest.passkeys.is_none() {
        rest.takes_passwords()?;
    }
    let bytes = input::optional_json(request, rest.body_max).await?;
    let Lifetime { days } = input::object(&bytes)?;
    new_link(&rest, &user, days).await
}

/// Answers with a new reset link.
pub(super) async fn new_link(
    rest: &Rest,
    user: &UserId,
    days: Option<&RawValue>,
) -> Result<Response, Problem> {
    let expires_at = links::expiry(days, DAYS, rest.accounts.backend.now())?;
    let (link, hash) = NewLink::create(rest, "reset", user);
    set(rest, user, Some(ResetLink { hash, expires_at, used_by: None })).await?;
    Ok((StatusCode::CREATED, Json(NewResetLink { link, expires_at: expires_at.0 })).into_response())
}

/// Revokes the reset link.
#[utoipa::path(
    delete,
    path = "/admin/users/{user}/reset",
    operation_id = "end_reset_link",
    tag = "accounts",
    params(("user" = String, Path, description = "Name of the user.")),
    responses((status = 204, description = "No link is valid.")),
    extensions(("x-codes" = json!(["not_found", "gone"]))),
)]
pub(in crate::rest) async fn end(
    State(rest): State<Arc<Rest>>,
    Path(user): Path<String>,
) -> Result<StatusCode, Problem> {
    set(&rest, &input::named(&user)?, None).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn set(rest: &Rest, user: &UserId, link: Option<ResetLink>) -> Result<(), Problem> {
    let changed =
        rest.accounts.ask(user, ChangeSignIn { call: Box::new(Call::SetResetLink(link)) }).await;
    changed.map_err(|refusal| of_user(refusal, user))
}
