//! People: profiles, privacy settings and blocked users over HTTP.
//!
//! The rules are those of the WebSocket requests `profile`, `settings`, `block` and `unblock`.

use std::sync::Arc;

use actors::ids::UserId;
use actors::message::people::{BadText, Call, Permitted, Profile, Settings};
use actors::message::privacy::Update;
use actors::message::{Refusal, privacy};
use actors::packet::{
    Address, Block, GetProfile, GetSettings, ListBlocked, SetLastSeen, SetPrivacy, SetProfile,
    Unblock, Wire,
};
use axum::Json;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::{Request, StatusCode};
use axum::response::{IntoResponse, Response};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::ToSchema;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::Rest;
use super::authentication::{Authenticated, Caller};
use super::bots::BotProfile;
use crate::api::problem::of_user;
use crate::api::{Code, Problem, input};
use crate::protocol::schemas::{AddedBy, SeenBy, User};

/// New profile values. Missing fields keep their value.
#[derive(Deserialize, ToSchema)]
struct UpdateProfileRequest<'a> {
    /// Display name: at most 128 bytes, not blank. An empty string removes it.
    #[serde(borrow)]
    #[schema(
        value_type = Option<String>,
        max_length = 128,
        pattern = "^([^\\x00-\\x1f\\x7f-\\x9f]*[^\\s\\x00-\\x1f\\x7f-\\x9f][^\\x00-\\x1f\\x7f-\\x9f]*)?$",
    )]
    name: Option<&'a RawValue>,
    /// Description: at most 512 bytes. An empty string removes it.
    #[serde(borrow)]
    #[schema(value_type = Option<String>, max_length = 512, pattern = "^[^\\x00-\\x1f\\x7f-\\x9f]*$")]
    about: Option<&'a RawValue>,
    /// Avatar, such as a picture's URL: at most 1 KiB, opaque to the server. An empty string
    /// removes it.
    #[serde(borrow)]
    #[schema(value_type = Option<String>, max_length = 1024, pattern = "^[^\\x00-\\x1f\\x7f-\\x9f]*$")]
    avatar: Option<&'a RawValue>,
}

/// New privacy settings. Missing fields keep their value.
#[derive(Deserialize, ToSchema)]
struct UpdateSettingsRequest<'a> {
    /// Users who can see the caller's online status and last-seen time.
    #[serde(borrow)]
    #[schema(value_type = Option<SeenBy>)]
    last_seen: Option<&'a RawValue>,
    /// Users who can add the caller to groups.
    #[serde(borrow)]
    #[schema(value_type = Option<AddedBy>)]
    group_add: Option<&'a RawValue>,
    /// Whether the caller sends read receipts.
    #[serde(borrow)]
    #[schema(value_type = Option<bool>)]
    read_receipts: Option<&'a RawValue>,
}

/// Profile of a user.
#[derive(Serialize, ToSchema)]
struct ProfileResponse {
    /// Name of the user.
    #[schema(value_type = User)]
    user: String,
    /// Display name. Missing if the user has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    name: Option<Box<str>>,
    /// Description. Missing if the user has none, or has blocked the caller.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    about: Option<Box<str>>,
    /// Avatar, for example the address of a picture. Missing if the user has none, or has blocked
    /// the caller.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    avatar: Option<Box<str>>,
    /// Owner, access and commands of a bot. Missing for a person.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    bot: Option<BotProfile>,
}

/// Privacy settings of the caller.
#[derive(Serialize, ToSchema)]
struct SettingsResponse {
    /// Users who can see the caller's online status and last-seen time.
    #[schema(value_type = SeenBy)]
    last_seen: &'static str,
    /// Users who can add the caller to groups. Missing for `everyone`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<AddedBy>, nullable = false)]
    group_add: Option<&'static str>,
    /// Whether the caller sends read receipts. Missing for `true`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    read_receipts: Option<bool>,
}

/// Users blocked by the caller.
#[derive(Serialize, ToSchema)]
struct BlockedUsersResponse {
    /// Names of the blocked users, in alphabetical order.
    #[schema(value_type = Vec<User>)]
    users: Vec<String>,
}

/// Returns the routes, with their OpenAPI descriptions.
pub(super) fn calls() -> OpenApiRouter<Arc<Rest>> {
    OpenApiRouter::new()
        .routes(routes!(profile_of))
        .routes(routes!(profile, describe))
        .routes(routes!(settings, set))
        .routes(routes!(blocked))
        .routes(routes!(block, unblock))
}

/// Returns the profile of a user.
///
/// If the user has blocked the caller, the profile has only the display name.
///
/// Fails with 404 `not_found` if the user does not exist.
#[utoipa::path(
    get,
    path = "/v1/users/{user}/profile",
    operation_id = "get_user_profile",
    tag = "users",
    params(("user" = User, Path, description = "Name of the user.", example = "bob")),
    responses((status = 200, description = "The profile of the user.", body = ProfileResponse)),
    extensions(("x-codes" = json!(["not_found"]))),
)]
pub(super) async fn profile_of(
    State(rest): State<Arc<Rest>>,
    Path(user): Path<String>,
    Caller(by, _slot): Caller,
) -> Result<Response, Problem> {
    let user = input::name("user", UserId::parse(&user))?;
    let answer = rest.accounts.ask(&user, GetProfile { by }).await;
    shown(&rest, &user, *answer.map_err(|refusal| of_user(refusal, &user))?).await
}

/// Returns the caller's own profile.
#[utoipa::path(
    get,
    path = "/v1/profile",
    operation_id = "get_own_profile",
    tag = "users",
    responses((status = 200, description = "The profile of the caller.", body = ProfileResponse)),
)]
pub(super) async fn profile(
    State(rest): State<Arc<Rest>>,
    Caller(user, _slot): Caller,
) -> Result<Response, Problem> {
    let profile = rest.accounts.find(&user, GetProfile { by: user.clone() }).await?;
    shown(&rest, &user, *profile.unwrap_or_default()).await
}

/// Changes the caller's profile.
///
/// Omitted fields are unchanged, and an empty string removes a value. Others may see the previous
/// display name for 30 seconds.
#[utoipa::path(
    patch,
    path = "/v1/profile",
    operation_id = "update_own_profile",
    tag = "users",
    request_body(content = UpdateProfileRequest, example = json!({"name": "Alice", "about": "at sea"})),
    responses((status = 200, description = "The whole profile after the change.", body = ProfileResponse)),
    extensions(("x-codes" = json!(["not_found"]))),
)]
pub(super) async fn describe(
    State(rest): State<Arc<Rest>>,
    Authenticated(user): Authenticated,
    request: Request<Body>,
) -> Result<Response, Problem> {
    let (bytes, _permit) = rest.body(request).await?;
    let profile = match profile_in(&bytes)? {
        // A request without fields only reads the profile.
        new if new.is_empty() => rest.accounts.ask(&user, GetProfile { by: user.clone() }).await,
        profile => rest.accounts.ask(&user, SetProfile { profile }).await,
    };
    shown(&rest, &user, *profile?).await
}

/// Returns the caller's privacy settings.
#[utoipa::path(
    get,
    path = "/v1/settings",
    operation_id = "get_settings",
    tag = "users",
    responses((status = 200, description = "The privacy settings of the caller.", body = SettingsResponse)),
)]
pub(super) async fn settings(
    State(rest): State<Arc<Rest>>,
    Caller(user, _slot): Caller,
) -> Result<Response, Problem> {
    Ok(set_so(rest.accounts.find(&user, GetSettings).await?.unwrap_or_default()))
}

/// Changes the caller's privacy settings.
///
/// Requires at least one field. Idempotent.
///
/// Fails with 429 `rate_limited` beyond a burst of 10 changes, then 1 per second.
#[utoipa::path(
    patch,
    path = "/v1/settings",
    operation_id = "update_settings",
    tag = "users",
    request_body(content = UpdateSettingsRequest, example = json!({"last_seen": "everyone"})),
    responses((status = 200, description = "The privacy settings after the change.", body = SettingsResponse)),
    extensions(("x-codes" = json!(["not_found"]))),
)]
pub(super) async fn set(
    State(rest): State<Arc<Rest>>,
    Authenticated(user): Authenticated,
    request: Request<Body>,
) -> Result<Response, Problem> {
    let (bytes, _permit) = rest.body(request).await?;
    let Some(call) = settings_in(&bytes)?.into_call() else {
        let missing = "is missing; send `last_seen`, `group_add` or `read_receipts`";
        return Err(Problem::field("last_seen", missing));
    };
    rest.rate_limits.setting(&user)?;
    let settings = match call {
        Call::Privacy(update) => rest.accounts.ask(&user, SetPrivacy { update }).await,
        Call::LastSeen(users) => rest.accounts.ask(&user, SetLastSeen { users }).await,
        _ => return Err(Problem::internal()),
    };
    Ok(set_so(settings?))
}

/// Lists the users blocked by the caller.
#[utoipa::path(
    get,
    path = "/v1/blocked",
    operation_id = "list_blocked_users",
    tag = "users",
    responses((status = 200, description = "Users blocked by the caller.", body = BlockedUsersResponse)),
)]
pub(super) async fn blocked(
    State(rest): State<Arc<Rest>>,
    Caller(user, _slot): Caller,
) -> Result<Response, Problem> {
    let users = rest.accounts.find(&user, ListBlocked).await?.unwrap_or_default();
    let users = users.iter().map(UserId::to_string).collect();
    Ok(Json(BlockedUsersResponse { users }).into_response())
}

/// Blocks a user.
///
/// The blocked user cannot message the caller directly, see the caller online, or add the caller to
/// groups. Messages in shared groups still arrive, without a notification. Idempotent.
///
/// Fails with 413 `too_large` beyond 1,000 blocked users.
#[utoipa::path(
    put,
    path = "/v1/blocked/{user}",
    operation_id = "block_user",
    tag = "users",
    params(("user" = User, Path, description = "Name of the user to block.", example = "carol")),
    responses((status = 204, description = "The user is blocked.")),
    extensions(("x-codes" = json!(["not_found", "too_large"]))),
)]
pub(super) async fn block(
    State(rest): State<Arc<Rest>>,
    Path(other): Path<String>,
    Caller(user, _slot): Caller,
) -> Result<Response, Problem> {
    let other = input::name("user", UserId::parse(&other))?;
    let looked_up =
        rest.accounts.backend.unknown_of(vec![other.clone()], rest.accounts.timeout).await?;
    if looked_up.is_some() {
        return Err(of_user(Refusal::NotFound, &other));
    }
    change(&rest, &user, Block { user: other }).await
}

/// Unblocks a user.
///
/// Idempotent. Messages refused during the block are not delivered.
#[utoipa::path(
    delete,
    path = "/v1/blocked/{user}",
    operation_id = "unblock_user",
    tag = "users",
    params(("user" = User, Path, description = "Name of the user to unblock.", example = "carol")),
    responses((status = 204, description = "The user is not blocked.")),
    extensions(("x-codes" = json!(["not_found"]))),
)]
pub(super) async fn unblock(
    State(rest): State<Arc<Rest>>,
    Path(other): Path<String>,
    Caller(user, _slot): Caller,
) -> Result<Response, Problem> {
    let other = input::name("user", UserId::parse(&other))?;
    change(&rest, &user, Unblock { user: other }).await
}

pub(super) async fn change<R>(rest: &Rest, user: &UserId, request: R) -> Result<Response, Problem>
where
    R: Wire<Owner: Address<Subject = UserId>, Reply = ()>,
{
    match rest.accounts.ask(user, request).await {
        Ok(()) => Ok(StatusCode::NO_CONTENT.into_response()),
        Err(Refusal::Oneself) => Err(Problem::field("user", "must be another user, not yourself")),
        Err(refusal) => Err(refusal.into()),
    }
}

/// Returns whether a caller hides the online status from all users, and therefore sees all users as
/// offline.
pub(super) async fn hides(rest: &Rest, user: &UserId) -> Result<bool, Problem> {
    let settings = rest.accounts.find(user, GetSettings).await?;
    Ok(settings.is_some_and(|(settings, _)| settings.last_seen == Permitted::Nobody))
}

async fn shown(rest: &Rest, user: &UserId, profile: Profile) -> Result<Response, Problem> {
    let Profile { name, about, avatar } = profile;
    let bot = rest.accounts.bot(user).await?.map(BotProfile::from);
    Ok(Json(ProfileResponse { user: user.to_string(), name, about, avatar, bot }).into_response())
}

fn set_so((settings, options): (Settings, privacy::Options)) -> Response {
    let response = SettingsResponse {
        last_seen: settings.last_seen.as_str(),
        group_add: options.group_add_field(),
        read_receipts: options.read_receipts_field(),
    };
    Json(response).into_response()
}

/// Parses and checks the new profile values of a request body.
pub(super) fn profile_in(bytes: &[u8]) -> Result<Profile, Problem> {
    let draft: UpdateProfileRequest<'_> = input::object(bytes)?;
    let text = |field, raw| Ok::<_, Problem>(input::optional_text(field, raw)?.map(Box::from));
    checked(Profile {
        name: text("name", draft.name)?,
        about: text("about", draft.about)?,
        avatar: text("avatar", draft.avatar)?,
    })
}

/// Validates the texts of a profile.
pub(super) fn checked(profile: Profile) -> Result<Profile, Problem> {
    profile.check().map_err(|bad| match bad {
        BadText::TooLong { field, max } => {
            let detail = format!("`{field}` is too long: at most {max} bytes are allowed");
            Problem::new(Code::TooLarge, detail).of(field)
        }
        BadText::Control { field } => Problem::field(field, "must not have control characters"),
        BadText::Blank => {
            let must = "must have a visible character; send \"\" to remove the name";
            Problem::field("name", must)
        }
    })?;
    Ok(profile)
}

/// Parses the new privacy settings of a request body.
pub(super) fn settings_in(bytes: &[u8]) -> Result<Update, Problem> {
    let draft: UpdateSettingsRequest<'_> = input::object(bytes)?;
    let flag = draft.read_receipts.map(|raw| serde_json::from_str(raw.get())).transpose();
    Ok(Update {
        last_seen: audience("last_seen", draft.last_seen)?,
        group_add: audience("group_add", draft.group_add)?,
        read_receipts: flag
            .map_err(|_| Problem::field("read_receipts", "must be true or false"))?,
    })
}

fn audience(field: &'static str, raw: Option<&RawValue>) -> Result<Option<Permitted>, Problem> {
    let wrong = || Problem::field(field, "must be `everyone`, `contacts` or `nobody`");
    input::optional_text(field, raw)?
        .map(|word| Permitted::parse(&word).ok_or_else(wrong))
        .transpose()
}
