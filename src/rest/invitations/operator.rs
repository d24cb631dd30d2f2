//! Invitations for operators: their own links, those of all users, and the right to invite.

use std::sync::Arc;

use actors::ids::UserId;
use actors::message::invitation::InvitationId;
use actors::message::{Refusal, standing};
use axum::Json;
use axum::body::Body;
use axum::extract::{Path, Query, State};
use axum::http::{Request, StatusCode};
use futures_util::stream::{self, StreamExt, TryStreamExt};
use serde::Deserialize;

use super::forms::NewInvitation;
use super::{InvitationList, InvitationSummary, create_for, list_for, revoke_for, summaries};
use crate::api::problem::of_user;
use crate::api::{Problem, input};
use crate::rest::Rest;

/// Maximum number of accounts whose invitations one page has.
const PAGE_ACCOUNTS: usize = 500;
/// Number of mailboxes that are asked at the same time.
const ASKED_AT_ONCE: usize = 16;

/// Query parameters of the list.
#[derive(Deserialize)]
pub(in crate::rest) struct Page {
    #[serde(default)]
    all: bool,
    after: Option<String>,
}

/// Query parameter of a revocation.
#[derive(Deserialize)]
pub(in crate::rest) struct Owner {
    by: Option<String>,
}

/// Lists the invitations of the operators, or of everybody.
#[utoipa::path(
    get,
    path = "/admin/invitations",
    operation_id = "list_invitations",
    tag = "accounts",
    params(
        ("all" = Option<bool>, Query, description = "`true` adds the invitations of users, in pages."),
        ("after" = Option<String>, Query, description = "Value of `next` from the previous page."),
    ),
    responses((status = 200, description = "The invitations.", body = InvitationList)),
)]
pub(in crate::rest) async fn list(
    State(rest): State<Arc<Rest>>,
    Query(Page { all, after }): Query<Page>,
) -> Result<Json<InvitationList>, Problem> {
    if !all {
        return list_for(&rest, &UserId::of_operators()).await;
    }
    let after = after.map(|after| input::name("after", UserId::parse(&after))).transpose()?;
    let (invitations, next) = page(&rest, after).await?;
    Ok(Json(InvitationList { invitations, next: next.as_ref().map(UserId::to_string) }))
}

/// Creates an invitation.
///
/// Takes `uses`, `days` and `note` like `POST /v1/invitations`. `groups` has titles, and the first
/// user creates each group.
#[utoipa::path(
    post,
    path = "/admin/invitations",
    operation_id = "create_invitation",
    tag = "accounts",
    request_body(content = Object, example = json!({"groups": ["Chess club"], "uses": 20})),
    responses((status = 201, description = "The invitation is valid.", body = NewInvitation)),
    extensions(("x-codes" = json!(["too_large"]))),
)]
pub(in crate::rest) async fn create(
    State(rest): State<Arc<Rest>>,
    request: Request<Body>,
) -> Result<(StatusCode, Json<NewInvitation>), Problem> {
    let (bytes, _permit) = rest.body(request).await?;
    create_for(&rest, &UserId::of_operators(), &bytes).await
}

/// Revokes an invitation of the operators or of a user.
#[utoipa::path(
    delete,
    path = "/admin/invitations/{id}",
    operation_id = "revoke_invitation",
    tag = "accounts",
    params(
        ("id" = String, Path, description = "Id of the invitation."),
        (
            "by" = Option<String>, Query,
            description = "Creator of the invitation. Avoids a search through all accounts.",
        ),
    ),
    responses((status = 204, description = "The invitation is revoked.")),
    extensions(("x-codes" = json!(["not_found", "gone"]))),
)]
pub(in crate::rest) async fn revoke(
    State(rest): State<Arc<Rest>>,
    Path(id): Path<String>,
    Query(Owner { by }): Query<Owner>,
) -> Result<StatusCode, Problem> {
    let by = match by {
        Some(by) => Some(by),
        None => find_inviter(&rest, &id).await?,
    };
    let by = by.map(|by| input::name("by", UserId::parse(&by))).transpose()?;
    revoke_for(&rest, &by.unwrap_or_else(UserId::of_operators), &id).await
}

/// Lets a user invite again, as far as `auth.invite` permits.
#[utoipa::path(
    put,
    path = "/admin/users/{user}/invitations",
    operation_id = "permit_invitations",
    tag = "accounts",
    params(("user" = String, Path, description = "Name of the user.")),
    responses((status = 204, description = "The user has the right to invite.")),
    extensions(("x-codes" = json!(["not_found", "gone"]))),
)]
pub(in crate::rest) async fn permit(
    State(rest): State<Arc<Rest>>,
    Path(user): Path<String>,
) -> Result<StatusCode, Problem> {
    set_right(&rest, &user, true).await
}

/// Revokes all invitations of a user, and refuses new ones.
#[utoipa::path(
    delete,
    path = "/admin/users/{user}/invitations",
    operation_id = "forbid_invitations",
    tag = "accounts",
    params(("user" = String, Path, description = "Name of the user.")),
    responses((status = 204, description = "The user cannot invite.")),
    extensions(("x-codes" = json!(["not_found", "gone"]))),
)]
pub(in crate::rest) async fn forbid(
    State(rest): State<Arc<Rest>>,
    Path(user): Path<String>,
) -> Result<StatusCode, Problem> {
    set_right(&rest, &user, false).await
}

async fn set_right(rest: &Rest, user: &str, may_invite: bool) -> Result<StatusCode, Problem> {
    let user = input::named(user)?;
    let changed = rest.accounts.change_standing(&user, standing::Call::MayInvite(may_invite)).await;
    changed.map_err(|refusal| of_user(refusal, &user))?;
    if !may_invite {
        rest.accounts.end_inviting_links(&user).await?;
    }
    Ok(StatusCode::NO_CONTENT)
}

/// Returns the invitations of some accounts, and the last of these if more follow. The first page
/// begins with the invitations of the operators.
async fn page(
    rest: &Rest,
    after: Option<UserId>,
) -> Result<(Vec<InvitationSummary>, Option<UserId>), Refusal> {
    let operators = after.is_none().then(UserId::of_operators);
    let page =
        rest.accounts.backend.users_after(after, PAGE_ACCOUNTS, rest.accounts.timeout).await?;
    let next = page.users.last().filter(|_| page.more).cloned();
    let lists = stream::iter(operators.into_iter().chain(page.users)).map(|owner| async move {
        let by = owner.is_user().then(|| owner.to_string());
        let add_inviter = |one| InvitationSummary { by: by.clone(), ..one };
        match summaries(rest, &owner).await {
            Err(Refusal::Gone) => Ok(Vec::new()),
            list => list.map(|list| list.into_iter().map(add_inviter).collect()),
        }
    });
    Ok((lists.buffered(ASKED_AT_ONCE).try_concat().await?, next))
}

/// Returns the user who has created an invitation. `None` for an operator, and for an unknown id.
async fn find_inviter(rest: &Rest, id: &str) -> Result<Option<String>, Refusal> {
    let Some(id) = InvitationId::parse(id).map(|id| id.to_string()) else { return Ok(None) };
    let (mut invitations, mut next) = (summaries(rest, &UserId::of_operators()).await?, Some(None));
    loop {
        if let Some(found) = invitations.into_iter().find(|one| one.id == id) {
            return Ok(found.by);
        }
        let Some(after) = next else { return Ok(None) };
        let (more, last) = page(rest, after).await?;
        (invitations, next) = (more, last.map(Some));
    }
}
