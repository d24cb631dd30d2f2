//! Sign-in: tells clients how this cluster lets people in.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::HeaderMap;
use serde::Serialize;
use utoipa::ToSchema;

use super::Rest;
use crate::auth::SignOn;
use crate::config::Inviters;

/// Available registration and login methods.
#[derive(Serialize, ToSchema)]
pub(super) struct SignInOptions {
    /// Whether everyone can create an account, without an invitation.
    registration: bool,
    /// Whether users can log in with a password.
    password: bool,
    /// Settings of passkeys, or `null` if they are disabled.
    #[schema(required = true)]
    passkeys: Option<PasskeyOptions>,
    /// Whether users can log in with a spare key.
    recover: bool,
    /// People who can create invitations: only `operators`, or also `users`.
    invite: &'static str,
    /// Name of the person who runs the server, or `null` if `admin.name` is not set.
    #[schema(required = true)]
    operator: Option<String>,
    /// Whether users can add bots.
    bots: bool,
    /// Whether users can search the directory of people.
    directory: bool,
    /// Whether this node fetches link previews.
    previews: bool,
    /// Hours within which authors can erase a message for everyone: `mailbox.erase_hours`.
    erase_hours: u64,
    /// Settings of single sign-on, or `null` if it is disabled.
    #[schema(required = true)]
    sso: Option<SsoOptions>,
}

/// Settings of single sign-on.
#[derive(Serialize, ToSchema)]
struct SsoOptions {
    /// Display name of the identity provider.
    label: String,
}

/// Settings of passkeys.
#[derive(Serialize, ToSchema)]
struct PasskeyOptions {
    /// Relying party id. Passkeys work only on pages of this domain and its subdomains.
    domain: String,
}

/// Returns the available registration and login methods.
#[utoipa::path(
    get,
    path = "/v1/sign-in",
    operation_id = "get_sign_in_options",
    tag = "accounts",
    responses((status = 200, description = "Settings of this cluster.", body = SignInOptions)),
    security(()),
)]
pub(super) async fn options(
    State(rest): State<Arc<Rest>>,
    headers: HeaderMap,
) -> Json<SignInOptions> {
    let domain = rest.party_of_page(&headers).ok().map(|party| party.domain().to_owned());
    Json(SignInOptions {
        registration: rest.open_registration,
        password: rest.login,
        recover: rest.recovery.has_login(),
        operator: rest.operator.clone(),
        bots: rest.has_bots(),
        directory: rest.directory,
        previews: rest.previews.is_some(),
        erase_hours: rest.erase_within.as_secs() / 3_600,
        sso: SignOn::of(&rest.tokens).ok().map(|it| SsoOptions { label: it.label().to_owned() }),
        passkeys: domain.map(|domain| PasskeyOptions { domain }),
        invite: match rest.inviters {
            Inviters::Operators => "operators",
            Inviters::Users => "users",
        },
    })
}
