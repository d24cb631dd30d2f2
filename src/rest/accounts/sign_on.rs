//! Single sign-on: the three calls of a login through the identity provider.

use std::sync::Arc;
use std::time::Duration;

use actors::message::invitation::Stage;
use axum::Json;
use axum::body::Body;
use axum::extract::State;
use axum::http::header::CACHE_CONTROL;
use axum::http::{Request, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::ToSchema;

use super::forms::device_login;
use super::{TokenResponse, admit, record_device};
use crate::accounts::FoundInvitation;
use crate::api::{Code, Problem, input, peer_of};
use crate::auth::{
    Authorization, AuthorizationCode, FRESH, Invitation, SignOn, SignOnRefused, reopen,
};
use crate::http::limited_address;
use crate::protocol::schemas::{Device, DeviceLabel, User};
use crate::rest::{Rest, invitations};

/// Maximum length of a code, a ticket or an address, in bytes. Some providers have codes of 2 KB.
const TEXT_BYTES_MAX: usize = 8_192;

/// Return address of a login at the identity provider.
#[derive(Deserialize, ToSchema)]
struct SsoStartRequest<'a> {
    /// Address to which the provider sends the browser back. The provider must know this address.
    #[serde(borrow)]
    #[schema(value_type = String, max_length = 8192)]
    redirect_uri: Option<&'a RawValue>,
}

/// Beginning of a login at the identity provider.
#[derive(Serialize, ToSchema)]
struct SsoStart {
    /// Address of the provider's login page, to open in a browser.
    url: String,
    /// Random value. The client must refuse a response of the provider with another `state`.
    state: String,
    /// Secret for `POST /v1/sso/code` (PKCE code verifier).
    verifier: String,
}

/// Answer of the identity provider.
#[derive(Deserialize, ToSchema)]
struct SsoCodeRequest<'a> {
    /// Query parameter `code` with which the browser has returned.
    #[serde(borrow)]
    #[schema(value_type = String, max_length = 8192)]
    code: Option<&'a RawValue>,
    /// Secret from the response to `POST /v1/sso/start`.
    #[serde(borrow)]
    #[schema(value_type = String, min_length = 43, max_length = 128)]
    verifier: Option<&'a RawValue>,
    /// The same address as in `POST /v1/sso/start`.
    #[serde(borrow)]
    #[schema(value_type = String, max_length = 8192)]
    redirect_uri: Option<&'a RawValue>,
    /// Secret of an invitation, for a user who may need one. Used only if it creates the account.
    #[serde(borrow)]
    #[schema(value_type = Option<String>, max_length = 8192)]
    invitation: Option<&'a RawValue>,
}

/// Confirmed login at the identity provider.
#[derive(Serialize, ToSchema)]
struct SsoTicket {
    /// Name of the user in this cluster.
    #[schema(value_type = User)]
    user: String,
    /// Secret for `POST /v1/sso/token`, valid for two minutes.
    ticket: String,
    /// Whether the user has redeemed the request's invitation.
    invited: bool,
}

/// Confirmed login, and the device that gets its token.
#[derive(Deserialize, ToSchema)]
struct SsoTokenRequest<'a> {
    /// Secret from the response to `POST /v1/sso/code`.
    #[serde(borrow)]
    #[schema(value_type = String, max_length = 8192)]
    ticket: Option<&'a RawValue>,
    /// Device of the client. Only this device can use the token. Without one, the token only serves
    /// to confirm a step, and ends ten minutes later.
    #[serde(borrow)]
    #[schema(value_type = Option<Device>)]
    device: Option<&'a RawValue>,
    /// Display name of the device.
    #[serde(borrow)]
    #[schema(value_type = Option<DeviceLabel>)]
    label: Option<&'a RawValue>,
}

/// Starts a single sign-on (OpenID Connect).
///
/// Store `state` and `verifier`, and open `url` in a browser.
///
/// Fails with 404 `not_found` if single sign-on is disabled, and with 503 `unavailable` if the
/// provider does not respond.
#[utoipa::path(
    post,
    path = "/v1/sso/start",
    operation_id = "start_sso",
    tag = "accounts",
    request_body(
        content = SsoStartRequest,
        example = json!({"redirect_uri": "https://chat.example.org/chat/"}),
    ),
    responses((status = 200, description = "The provider's login page.", body = SsoStart)),
    security(()),
    extensions(("x-codes" = json!(["not_found"]))),
)]
pub(in crate::rest) async fn start(
    State(rest): State<Arc<Rest>>,
    request: Request<Body>,
) -> Result<Response, Problem> {
    let bytes = limited_body(&rest, request).await?;
    let form: SsoStartRequest<'_> = input::object(&bytes)?;
    let redirect_uri = redirect_uri(form.redirect_uri)?;
    let sign_on = SignOn::of(&rest.tokens)?;
    let Authorization { url, state, verifier } = sign_on.start(&redirect_uri).await?;
    Ok(([(CACHE_CONTROL, "no-store")], Json(SsoStart { url, state, verifier })).into_response())
}

/// Exchanges the identity provider's code for a user name and a ticket.
///
/// The first login creates the account. A code works once: after any failure, start over.
///
/// Fails with 401 `unauthenticated` for an unknown, used or expired code, and for a wrong verifier.
/// Fails with 403 `forbidden` for a locked account, and, with the field `invitation`, for a user
/// who gets no account. Fails with 410 `gone` for a deleted account.
#[utoipa::path(
    post,
    path = "/v1/sso/code",
    operation_id = "exchange_sso_code",
    tag = "accounts",
    request_body(
        content = SsoCodeRequest,
        example = json!({
            "code": "kQ7vX2mPz9", "verifier": "u3Jc8nW1xTq5Lr0yHd7sBf2kZa9mVe4gPo6iNt-Xw_E",
            "redirect_uri": "https://chat.example.org/chat/",
        }),
    ),
    responses((status = 200, description = "The login is confirmed.", body = SsoTicket)),
    security(()),
    extensions(("x-codes" = json!(["unauthenticated", "forbidden", "not_found", "gone"]))),
)]
pub(in crate::rest) async fn exchange(
    State(rest): State<Arc<Rest>>,
    request: Request<Body>,
) -> Result<Response, Problem> {
    let bytes = limited_body(&rest, request).await?;
    let form: SsoCodeRequest<'_> = input::object(&bytes)?;
    let code = AuthorizationCode {
        code: short_text("code", form.code)?,
        verifier: verifier(form.verifier)?,
        redirect_uri: redirect_uri(form.redirect_uri)?,
    };
    let sign_on = SignOn::of(&rest.tokens)?;
    let found = find_invitation(&rest, form.invitation).await?;
    let invitation = found.as_ref().map(|found| -> &dyn Invitation { found });
    let login = sign_on.confirm(&code, invitation, &rest.accounts).await?;
    let found = find_invitation(&rest, form.invitation).await.ok().flatten();
    let used = match found {
        Some(found) if found.is_used_by(&login.user).await => Some(found),
        _ => None,
    };
    if let Some(used) = &used {
        // The code is spent, so the login must succeed. `POST /v1/invitations/accept` can finish this.
        let _unfinished = used.accept(&login.user).await;
        if used.invitation.stage_of(&login.user) != Some(Stage::Complete) {
            let _unknown = used.record_inviter(&login.user).await;
        }
    }
    let (user, ticket) = (login.user.to_string(), sign_on.ticket(&login)?.token);
    let ticket = SsoTicket { user, ticket, invited: used.is_some() };
    Ok(([(CACHE_CONTROL, "no-store")], Json(ticket)).into_response())
}

/// Exchanges a single sign-on ticket for an access token.
///
/// By default, the token and its renewals expire a day after the login. The same device can retry.
///
/// Fails with 401 `unauthenticated` if the ticket has expired, or another device has redeemed it.
#[utoipa::path(
    post,
    path = "/v1/sso/token",
    operation_id = "redeem_sso_ticket",
    tag = "accounts",
    request_body(
        content = SsoTokenRequest,
        example = json!({"ticket": "eyJ0eXAi", "device": "laptop", "label": "Firefox on Linux"}),
    ),
    responses((status = 200, description = "A new access token of the user.", body = TokenResponse)),
    security(()),
    extensions(("x-codes" = json!(["unauthenticated", "forbidden", "not_found", "gone"]))),
)]
pub(in crate::rest) async fn redeem(
    State(rest): State<Arc<Rest>>,
    request: Request<Body>,
) -> Result<Response, Problem> {
    let bytes = limited_body(&rest, request).await?;
    let _permit = rest.take_permit()?;
    let form: SsoTokenRequest<'_> = input::object(&bytes)?;
    let ticket = short_text("ticket", form.ticket)?;
    let login = device_login(form.device, form.label)?;
    let life = if login.device.is_some() { rest.token_life } else { FRESH };
    let login = SignOn::of(&rest.tokens)?.redeem(&ticket, login, &rest.accounts).await?;
    let issued = rest.tokens.first_token(&login, life, rest.session)?;
    reopen(&login.user, &issued.grant, &rest.accounts).await?;
    record_device(&rest, &login.user, &issued.grant).await;
    Ok(admit(TokenResponse::of(&login.user, issued), StatusCode::OK))
}

impl From<SignOnRefused> for Problem {
    fn from(refused: SignOnRefused) -> Self {
        let problem = |code| Self::new(code, refused.to_string());
        match &refused {
            SignOnRefused::Disabled => problem(Code::NotFound),
            SignOnRefused::Busy | SignOnRefused::Provider(_) => {
                problem(Code::Unavailable).after(Duration::from_secs(5))
            }
            SignOnRefused::Settings(_) => problem(Code::Internal),
            SignOnRefused::Code(_) => problem(Code::Unauthenticated).of("code"),
            SignOnRefused::Ticket => problem(Code::Unauthenticated).of("ticket"),
            SignOnRefused::Stranger => problem(Code::Forbidden).of("invitation"),
            SignOnRefused::Mailbox(refusal) => (*refusal).into(),
        }
    }
}

/// Counts a call, and reads its body. Takes no request slot, because a slow provider must not delay
/// other requests.
async fn limited_body(rest: &Rest, request: Request<Body>) -> Result<Vec<u8>, Problem> {
    let from = peer_of(&request).map(limited_address);
    let bytes = input::json(request, rest.body_max).await?;
    rest.rate_limits.sign_on(from)?;
    Ok(bytes)
}

/// Finds an invitation. A wrong link counts as none, so that it keeps no member out.
async fn find_invitation<'a>(
    rest: &'a Rest,
    secret: Option<&RawValue>,
) -> Result<Option<FoundInvitation<'a>>, Problem> {
    if secret.is_none() {
        return Ok(None);
    }
    match invitations::find_for_registration(rest, &short_text("invitation", secret)?).await {
        Err(problem) if problem.code() == Code::Unavailable => Err(problem),
        found => Ok(found.ok()),
    }
}

fn short_text(field: &'static str, raw: Option<&RawValue>) -> Result<String, Problem> {
    let text = input::text(field, raw)?;
    if text.is_empty() || text.len() > TEXT_BYTES_MAX {
        return Err(Problem::field(field, &format!("must have 1 to {TEXT_BYTES_MAX} bytes")));
    }
    Ok(text)
}

fn redirect_uri(raw: Option<&RawValue>) -> Result<String, Problem> {
    let text = short_text("redirect_uri", raw)?;
    if text.contains('#') || !text.parse::<Uri>().is_ok_and(|uri| uri.scheme().is_some()) {
        return Err(Problem::field("redirect_uri", "must be an absolute URL without a fragment"));
    }
    Ok(text)
}

/// Parses a code verifier (RFC 7636, section 4.1).
fn verifier(raw: Option<&RawValue>) -> Result<String, Problem> {
    let text = input::text("verifier", raw)?;
    let is_plain = text.bytes().all(|b| b.is_ascii_alphanumeric() || b"-._~".contains(&b));
    if !is_plain || !(43..=128).contains(&text.len()) {
        return Err(Problem::field("verifier", "must be the value from `POST /v1/sso/start`"));
    }
    Ok(text)
}
