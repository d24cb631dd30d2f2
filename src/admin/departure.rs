//! Departure: calls of operators for a person who leaves. Each can be repeated.

use actors::ids::UserId;
use actors::message::Refusal;
use actors::packet::GetAccess;
use axum::Json;
use axum::extract::{Path, Query, State};
use serde::Deserialize;

use crate::accounts::files::UserFiles;
use crate::accounts::{Accounts, Offboarded};
use crate::api::input::named;
use crate::api::problem::of_user;
use crate::api::{Code, Problem, SharedApi, input};

/// Query parameters of an offboarding.
#[derive(Deserialize)]
pub(super) struct Successor {
    groups_to: Option<String>,
}

/// Query parameters of the calls about files.
#[derive(Deserialize)]
pub(super) struct Page {
    #[serde(default)]
    from: u16,
    /// Whether a deletion takes all files. Otherwise it only finishes those that are `deleting`.
    #[serde(default)]
    all: bool,
}

/// Locks an account, removes its devices, and hands its groups over.
#[utoipa::path(
    post,
    path = "/admin/users/{user}/offboard",
    operation_id = "offboard_user",
    tag = "accounts",
    params(
        ("user" = String, Path, description = "Name of the user."),
        ("groups_to" = Option<String>, Query, description = "Member who should become the admin."),
    ),
    responses((status = 200, description = "The changes.", body = Offboarded)),
    extensions(("x-codes" = json!(["not_found", "gone"]))),
)]
pub(super) async fn offboard(
    State(api): State<SharedApi>,
    Path(user): Path<String>,
    Query(Successor { groups_to }): Query<Successor>,
) -> Result<Json<Offboarded>, Problem> {
    let user = named(&user)?;
    let successor = groups_to.map(|to| input::name("groups_to", UserId::parse(&to))).transpose()?;
    if let Some(successor) = &successor
        && (*successor == user || !api.accounts.is_active(successor).await?)
    {
        return Err(Problem::field(
            "groups_to",
            "must be another account that exists and is not locked",
        ));
    }
    let offboarded = api.accounts.offboard(&user, successor.as_ref()).await;
    offboarded.map(Json).map_err(|refusal| of_user(refusal, &user))
}

/// Lists the files that a user has uploaded.
///
/// The `state` of a file is `own`, `shared` or `deleting`.
#[utoipa::path(
    get,
    path = "/admin/users/{user}/files",
    operation_id = "list_user_files",
    tag = "files",
    params(
        ("user" = String, Path, description = "Name of the user."),
        ("from" = Option<u16>, Query, description = "Value of `next` from the previous page."),
    ),
    responses((status = 200, description = "One page.", body = UserFiles)),
    extensions(("x-codes" = json!(["not_found"]))),
)]
pub(super) async fn list_files(
    State(api): State<SharedApi>,
    Path(user): Path<String>,
    Query(Page { from, .. }): Query<Page>,
) -> Result<Json<UserFiles>, Problem> {
    let user = named(&user)?;
    is_deleted(&api.accounts, &user).await?;
    Ok(Json(api.accounts.files(&user, from).await?))
}

/// Deletes one page of a deleted account's files.
///
/// Returns the page, with the `state` `deleted` for each finished file.
#[utoipa::path(
    delete,
    path = "/admin/users/{user}/files",
    operation_id = "delete_user_files",
    tag = "files",
    params(
        ("user" = String, Path, description = "Name of the user."),
        ("from" = Option<u16>, Query, description = "Value of `next` from the previous page."),
        (
            "all" = Option<bool>, Query,
            description = "Deletes all of the user's own files. Otherwise only finishes those that are `deleting`.",
        ),
    ),
    responses((status = 200, description = "The page afterwards.", body = UserFiles)),
    extensions(("x-codes" = json!(["not_found", "conflict"]))),
)]
pub(super) async fn delete_files(
    State(api): State<SharedApi>,
    Path(user): Path<String>,
    Query(Page { from, all }): Query<Page>,
) -> Result<Json<UserFiles>, Problem> {
    let user = named(&user)?;
    if !is_deleted(&api.accounts, &user).await? {
        let detail = format!("the account {user} exists; delete it before its files");
        return Err(Problem::new(Code::Conflict, detail).of("user"));
    }
    Ok(Json(api.accounts.delete_files(&user, from, all).await?))
}

/// Returns whether an account is deleted. Refuses an unknown one.
async fn is_deleted(accounts: &Accounts, user: &UserId) -> Result<bool, Problem> {
    match accounts.ask(user, GetAccess).await {
        Ok(_) => Ok(false),
        Err(Refusal::Gone) => Ok(true),
        Err(refusal) => Err(of_user(refusal, user)),
    }
}
