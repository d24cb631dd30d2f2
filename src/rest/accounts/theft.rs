//! Theft: the calls with which a user or an operator ends all that a thief has or has added.

use std::sync::Arc;

use actors::message::sign_in::{Credential, PASSKEY_MARK};
use actors::packet::GetPassword;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::{Request, StatusCode};
use axum::response::{IntoResponse, Response};
use serde::Deserialize;
use serde_json::value::RawValue;
use utoipa::ToSchema;

use super::credential::NewCredential;
use super::device_login;
use super::reset::{self, NewResetLink};
use crate::api::problem::of_user;
use crate::api::{Code, Problem, input};
use crate::auth::passkeys::Purpose;
use crate::auth::{Verdict, is_mark};
use crate::protocol::schemas::DeviceLabel;
use crate::rest::Rest;
use crate::rest::passkeys::NewPasskey;

/// Only way to log in after a theft. The user of an issuer sends an empty object.
#[derive(Deserialize, ToSchema)]
struct EndTheftRequest<'a> {
    /// New password: at least 8 characters, at most 256 bytes. Required without `passkey`.
    #[serde(borrow)]
    #[schema(value_type = Option<String>, min_length = 8, max_length = 256)]
    password: Option<&'a RawValue>,
    /// New passkey, for a challenge with the purpose `add`.
    #[serde(borrow)]
    #[schema(value_type = Option<NewPasskey>)]
    passkey: Option<&'a RawValue>,
    /// Display name of the passkey.
    #[serde(borrow)]
    #[schema(value_type = Option<DeviceLabel>)]
    label: Option<&'a RawValue>,
}

/// Locks a thief out of the caller's account. Requires a login within the last ten minutes.
///
/// Replaces the password and all passkeys, and removes all other devices. Revokes all tokens and
/// invitations, and the links of the groups that the caller administers. Existing spare keys can no
/// longer log in, but still open the backup. Log in afterwards, and start a new device chain. After
/// a 503, log in and retry with another password.
///
/// Fails with 403 `forbidden` and the reason `sign_in` for an older or renewed token, and with 409
/// `conflict` for the current password.
#[utoipa::path(
    post,
    path = "/v1/account/stolen",
    operation_id = "end_theft",
    tag = "accounts",
    request_body(content = EndTheftRequest, example = json!({"password": "staple battery horse"})),
    responses((status = 204, description = "Only the new password or passkey logs in.")),
    extensions(("x-codes" = json!(["forbidden", "not_found", "conflict"]))),
)]
pub(in crate::rest) async fn end(
    State(rest): State<Arc<Rest>>,
    request: Request<Body>,
) -> Result<StatusCode, Problem> {
    let caller = rest.caller(request.headers()).await?;
    let (bytes, _permit) = rest.body(request).await?;
    let form: EndTheftRequest<'_> = input::object(&bytes)?;
    if !rest.tokens.is_fresh(&caller) {
        let detail =
            "this step needs a login of the last ten minutes; log in again, then repeat it";
        return Err(Problem::new(Code::Forbidden, detail).because("sign_in"));
    }
    let user = &caller.user;
    let present = rest.accounts.ask(user, GetPassword).await?;
    let credential = if present.as_deref().is_some_and(is_mark) {
        no_credential()
    } else {
        let (new, login) =
            (NewCredential::parse(form.password, form.passkey)?, device_login(None, form.label)?);
        if let NewCredential::Password(password) = &new
            && present.as_deref().is_some_and(|hash| hash != PASSKEY_MARK)
            && rest.passwords.verify(present, password.clone()).await? == Verdict::Right
        {
            let detail =
                "this is the present password, which the thief may know; choose another one";
            return Err(Problem::new(Code::Conflict, detail).of("password"));
        }
        new.prepare(&rest, Purpose::Add(user), &login).await?
    };
    rest.accounts.end_theft(user, credential, Some(&caller.grant)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Locks a thief out of an account, like `POST /v1/account/stolen`, and creates a reset link.
#[utoipa::path(
    post,
    path = "/admin/users/{user}/stolen",
    operation_id = "end_theft",
    tag = "accounts",
    params(("user" = String, Path, description = "Name of the user.")),
    responses(
        (status = 201, description = "Only this link opens the account.", body = NewResetLink),
        (status = 204, description = "The user logs in at an issuer, or with a token."),
    ),
    extensions(("x-codes" = json!(["not_found", "gone"]))),
)]
pub(in crate::rest) async fn end_for_operator(
    State(rest): State<Arc<Rest>>,
    Path(user): Path<String>,
) -> Result<Response, Problem> {
    let user = input::named(&user)?;
    let ended = rest.accounts.end_theft(&user, no_credential(), None).await;
    ended.map_err(|refusal| of_user(refusal, &user))?;
    let is_of_issuer = rest.accounts.ask(&user, GetPassword).await?.as_deref().is_some_and(is_mark);
    if is_of_issuer || !rest.login && rest.passkeys.is_none() {
        return Ok(StatusCode::NO_CONTENT.into_response());
    }
    reset::new_link(&rest, &user, None).await
}

/// An account with this mark and without a passkey permits no login.
fn no_credential() -> Credential {
    Credential::Password(PASSKEY_MARK.into())
}
