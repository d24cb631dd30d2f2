//! Contacts: the facts that clients need for message requests, and the acceptance of a request.
//!
//! Nodes deliver the messages of strangers like all others. Clients decide how to show them.

use std::collections::BTreeSet;
use std::sync::Arc;

use actors::ids::{GroupId, UserId};
use actors::message::Refusal;
use actors::packet::{AcceptContact, ListContacts, ListGroups, SelectStrangers};
use axum::Json;
use axum::extract::{Path, Query, State};
use axum::response::{IntoResponse, Response};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::authentication::Caller;
use super::{Rest, people};
use crate::api::problem::of_user;
use crate::api::{Problem, input};
use crate::protocol::schemas::{Group, User};

/// Maximum number of users in one request for strangers.
const USERS_MAX: usize = 100;
/// Precision of the creation time of an account, in milliseconds.
const HOUR_MS: u64 = 3_600_000;

/// Query parameters of a request for strangers.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct StrangersQuery {
    /// Names of 1 to 100 users, separated by commas.
    #[param(value_type = String, required = true, example = "bob,carol")]
    users: Option<String>,
}

/// Users whose messages to the caller are message requests.
#[derive(Serialize, ToSchema)]
struct StrangersResponse {
    /// Names of the users, in the order of the request.
    #[schema(value_type = Vec<User>)]
    users: Vec<UserId>,
    /// Given users who are not contacts of the caller. Only on a server with `auth.all_known`,
    /// where `users` is empty. Use it for everything that only contacts may get.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Vec<User>, required = false)]
    non_contacts: Option<Vec<UserId>>,
}

/// Facts that help to judge a message request.
#[derive(Serialize, ToSchema)]
struct IntroductionResponse {
    /// Creation of the account in milliseconds since the Unix epoch, rounded down to the hour.
    /// Missing for deleted accounts, and for accounts from the first releases.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    created_at: Option<u64>,
    /// Groups of which both the user and the caller are members.
    groups: Vec<CommonGroup>,
}

/// Group of which two users are members.
#[derive(Serialize, ToSchema)]
struct CommonGroup {
    /// Id of the group.
    #[schema(value_type = Group)]
    group: String,
    /// Title of the group.
    title: Box<str>,
}

/// Returns which of the given users are strangers, whose messages are message requests.
///
/// The list is empty on a server with `auth.all_known`. The response does not reveal whether a user
/// exists.
#[utoipa::path(
    get,
    path = "/v1/strangers",
    operation_id = "list_strangers",
    tag = "users",
    params(StrangersQuery),
    responses((status = 200, description = "The strangers among the given users.", body = StrangersResponse)),
)]
pub(super) async fn strangers(
    State(rest): State<Arc<Rest>>,
    Query(StrangersQuery { users }): Query<StrangersQuery>,
    Caller(caller, _slot): Caller,
) -> Result<Response, Problem> {
    let given = users_in(&users.unwrap_or_default())?;
    let users = match rest.accounts.ask(&caller, SelectStrangers { users: given.clone() }).await {
        Err(Refusal::NotFound) => given,
        users => users?,
    };
    let response = match rest.all_known {
        true => StrangersResponse { users: Vec::new(), non_contacts: Some(users) },
        false => StrangersResponse { users, non_contacts: None },
    };
    Ok(Json(response).into_response())
}

/// Accepts a message request, which makes the user a contact.
///
/// The caller's devices get a `changed` event, and the user is not notified. Idempotent. Counts as
/// a message for the rate limit.
#[utoipa::path(
    put,
    path = "/v1/contacts/{user}",
    operation_id = "add_contact",
    tag = "users",
    params(("user" = User, Path, description = "Name of the user to accept.", example = "bob")),
    responses((status = 204, description = "The user is a contact of the caller.")),
    extensions(("x-codes" = json!(["not_found", "too_large"]))),
)]
pub(super) async fn add(
    State(rest): State<Arc<Rest>>,
    Path(user): Path<String>,
    Caller(caller, _slot): Caller,
) -> Result<Response, Problem> {
    let user = input::name("user", UserId::parse(&user))?;
    rest.rate_limits.message(&caller)?;
    if rest.accounts.backend.unknown_of(vec![user.clone()], rest.accounts.timeout).await?.is_some()
    {
        return Err(of_user(Refusal::NotFound, &user));
    }
    people::change(&rest, &caller, AcceptContact { user }).await
}

/// Returns the age of a user's account, and the groups that the user shares with the caller.
///
/// `created_at` is accurate to the hour. A block hides neither fact, so that the sender of a
/// message request cannot withhold them.
///
/// Fails with 404 `not_found` if the user does not exist.
#[utoipa::path(
    get,
    path = "/v1/users/{user}/introduction",
    operation_id = "get_user_introduction",
    tag = "users",
    params(("user" = User, Path, description = "Name of the user.", example = "bob")),
    responses((status = 200, description = "Facts about the user.", body = IntroductionResponse)),
    extensions(("x-codes" = json!(["not_found"]))),
)]
pub(super) async fn introduction(
    State(rest): State<Arc<Rest>>,
    Path(user): Path<String>,
    Caller(caller, _slot): Caller,
) -> Result<Response, Problem> {
    let user = input::name("user", UserId::parse(&user))?;
    rest.rate_limits.search(&caller)?;
    let theirs = rest.accounts.ask(&user, ListGroups).await.map_err(|why| of_user(why, &user))?;
    let theirs: BTreeSet<GroupId> = theirs.into_iter().map(|(group, ..)| group).collect();
    let own = rest.accounts.find(&caller, ListGroups).await?.unwrap_or_default();
    let groups = own
        .into_iter()
        .filter(|(group, ..)| theirs.contains(group))
        .map(|(group, title, _)| CommonGroup { group: group.to_string(), title })
        .collect();
    let created_at = rest.accounts.entry(&user).await?.and_then(|entry| entry.created_at);
    let created_at = created_at.map(|at| at.0 - at.0 % HOUR_MS);
    Ok(Json(IntroductionResponse { created_at, groups }).into_response())
}

/// Returns all contacts of a user.
pub(super) async fn all(rest: &Rest, user: &UserId) -> Result<Vec<UserId>, Refusal> {
    let mut all = Vec::new();
    loop {
        let page = rest.accounts.ask(user, ListContacts { after: all.last().cloned() }).await?;
        if page.is_empty() {
            return Ok(all);
        }
        all.extend(page);
    }
}

fn users_in(list: &str) -> Result<Vec<UserId>, Problem> {
    let names: Vec<&str> = list.split(',').map(str::trim).filter(|it| !it.is_empty()).collect();
    if !(1..=USERS_MAX).contains(&names.len()) {
        return Err(Problem::field("users", "must be 1 to 100 user names, separated by commas"));
    }
    names.into_iter().map(|name| input::name("users", UserId::parse(name))).collect()
}
