//! Directory: search for people by name, and the choice to be listed (see `actors::directory`).

use std::sync::Arc;

use actors::directory::{Change, Matches, Person, Search, Searcher, Words};
use actors::ids::UserId;
use actors::packet::ChangeEntry;
use actors::router::ProfilePurpose;
use axum::Json;
use axum::body::Body;
use axum::extract::{Query, State};
use axum::http::Request;
use axum::response::{IntoResponse, Response};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::{IntoParams, ToSchema};

use super::authentication::{Authenticated, Caller};
use super::{Rest, history};
use crate::api::{Code, Problem, input};
use crate::protocol::schemas::User;

/// Query parameters of a search.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct SearchQuery {
    /// Words that the display name or user name must contain, in any order. Ignores case and
    /// accents.
    #[param(value_type = String, required = false, max_length = 256, example = "bo")]
    q: Option<String>,
    /// `next` from the previous response.
    #[param(value_type = User, required = false)]
    after: Option<String>,
    /// Page size, 1 to 200. Default: 50.
    #[param(value_type = u16, required = false, minimum = 1, maximum = 200, default = 50)]
    limit: Option<String>,
}

/// Page of people in the directory.
#[derive(Serialize, ToSchema)]
struct DirectoryResponse {
    /// People, in the order of their user names.
    people: Vec<DirectoryPerson>,
    /// Value of `after` for the next page. Missing on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = User, required = false)]
    next: Option<UserId>,
}

/// Person in the directory.
#[derive(Serialize, ToSchema)]
struct DirectoryPerson {
    /// Name of the user.
    #[schema(value_type = User)]
    user: UserId,
    /// Display name. Missing if the user has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    name: Option<Box<str>>,
    /// Avatar. Missing if the user has none or has blocked the caller, or if it was not available
    /// in time.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    avatar: Option<String>,
}

/// New directory setting.
#[derive(Deserialize, ToSchema)]
struct UpdateDirectorySettingRequest<'a> {
    /// Whether other users find the caller in the directory.
    #[serde(borrow)]
    #[schema(value_type = bool)]
    listed: Option<&'a RawValue>,
}

/// Directory setting of the caller.
#[derive(Serialize, ToSchema)]
struct DirectorySettingResponse {
    /// Whether other users find the caller in the directory.
    listed: bool,
}

/// Finds people by any part of their names.
///
/// Results are sorted by user name. They exclude the caller, and locked, deleted and unlisted
/// accounts.
///
/// Fails with 403 `forbidden` if the server has no directory, and with 429 `rate_limited` beyond a
/// burst of 60 searches, then 5 per second.
#[utoipa::path(
    get,
    path = "/v1/directory",
    operation_id = "search_directory",
    tag = "users",
    params(SearchQuery),
    responses((status = 200, description = "One page of the people who match.", body = DirectoryResponse)),
    extensions(("x-codes" = json!(["forbidden"]))),
)]
pub(super) async fn search(
    State(rest): State<Arc<Rest>>,
    Query(SearchQuery { q, after, limit }): Query<SearchQuery>,
    Caller(caller, _slot): Caller,
) -> Result<Response, Problem> {
    if !rest.directory {
        let detail = "this server has no directory; use the exact user name, or ask the operator \
                      to set `auth.directory`";
        return Err(Problem::new(Code::Forbidden, detail));
    }
    let search = Search {
        words: input::name("q", Words::parse(&q.unwrap_or_default()))?,
        by: Searcher::User(caller.clone()),
        after: after.map(|after| input::name("after", UserId::parse(&after))).transpose()?,
        limit: history::limit(limit.as_deref())?.into(),
    };
    rest.rate_limits.search(&caller)?;
    let Matches { people, next } =
        rest.accounts.backend.search_directory(search, rest.accounts.timeout).await?;
    let users = people.iter().map(|person| person.user.clone()).collect();
    let profiles = rest.accounts.backend.profiles(users, &caller, ProfilePurpose::Chats).await;
    let with_avatar = |Person { user, name }| {
        let avatar = profiles.get(&user).and_then(|profile| profile.avatar.as_deref());
        DirectoryPerson { avatar: avatar.map(str::to_owned), user, name }
    };
    let people = people.into_iter().map(with_avatar).collect();
    Ok(Json(DirectoryResponse { people, next }).into_response())
}

/// Returns whether the caller is listed in the directory.
#[utoipa::path(
    get,
    path = "/v1/settings/directory",
    operation_id = "get_directory_setting",
    tag = "users",
    responses((status = 200, description = "The directory setting of the caller.", body = DirectorySettingResponse)),
)]
pub(super) async fn setting(
    State(rest): State<Arc<Rest>>,
    Caller(user, _slot): Caller,
) -> Result<Response, Problem> {
    let listed = rest.accounts.entry(&user).await?.is_none_or(|entry| entry.is_listed);
    Ok(Json(DirectorySettingResponse { listed }).into_response())
}

/// Sets whether the caller is listed in the directory.
///
/// Others can still write to an unlisted user by the exact name. Works even while the server has no
/// directory.
#[utoipa::path(
    put,
    path = "/v1/settings/directory",
    operation_id = "update_directory_setting",
    tag = "users",
    request_body(content = UpdateDirectorySettingRequest, example = json!({"listed": false})),
    responses((status = 200, description = "The directory setting after the change.", body = DirectorySettingResponse)),
    extensions(("x-codes" = json!(["not_found"]))),
)]
pub(super) async fn set(
    State(rest): State<Arc<Rest>>,
    Authenticated(user): Authenticated,
    request: Request<Body>,
) -> Result<Response, Problem> {
    let (bytes, _permit) = rest.body(request).await?;
    let UpdateDirectorySettingRequest { listed } = input::object(&bytes)?;
    let listed = input::optional_flag("listed", listed)?;
    let listed = listed.ok_or_else(|| Problem::field("listed", "is missing"))?;
    rest.rate_limits.setting(&user)?;
    rest.accounts.ask(&user, ChangeEntry { change: Change::Listed(listed) }).await?;
    Ok(Json(DirectorySettingResponse { listed }).into_response())
}
