//! Group links over HTTP: creating, describing and ending a link, and joining by it.

use std::sync::Arc;

use actors::message::Refusal;
use actors::message::group::{Call, LinkState};
use actors::message::sign_in::Refused;
use actors::packet::ChangeGroup;
use axum::Json;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::{Request, StatusCode};
use axum::response::{IntoResponse, Response};

use super::ask;
use super::forms::{
    CreateGroupLinkRequest, CreateGroupResponse, EmptyResponse, GroupLinkPreview,
    GroupLinkResponse, GroupLinkState, JoinGroupRequest,
};
use crate::api::{Code, Problem, input};
use crate::config::Inviters;
use crate::protocol::group_links;
use crate::protocol::schemas::Group;
use crate::rest::authentication::{Authenticated, Caller};
use crate::rest::{InvitedGroup, Rest, invitations, links};

/// Maximum size of the body of a request for a link, in bytes.
const TERMS_BYTES_MAX: usize = 1_024;

/// Creates a join link for a group. Only for admins.
///
/// Revokes the previous link. Anyone with the secret can join, and no call returns the secret
/// again. `days` is available once a cluster upgrade is complete.
#[utoipa::path(
    post,
    path = "/v1/groups/{group}/link",
    operation_id = "create_group_link",
    tag = "groups",
    params(("group" = Group, Path, description = "Id of the group.", example = "XEQFQBPNY8S2KN2NMB33Y7")),
    request_body(content = Option<CreateGroupLinkRequest>, example = json!({"days": 30})),
    responses((status = 201, description = "The link is valid.", body = GroupLinkResponse)),
    extensions(("x-codes" = json!(["not_found", "forbidden", "too_large"]))),
)]
pub(in crate::rest) async fn create(
    State(rest): State<Arc<Rest>>,
    Path(group): Path<String>,
    Caller(by, _slot): Caller,
    request: Request<Body>,
) -> Result<Response, Problem> {
    let group = input::name("group", crate::protocol::names::group(&group))?;
    let bytes = input::optional_json(request, TERMS_BYTES_MAX).await?;
    let CreateGroupLinkRequest { days } = input::object(&bytes)?;
    let link = rest.links.create(&group);
    let (hash, now) = (link.hash(), rest.accounts.backend.now());
    let call = match days {
        Some(_) => Call::OpenLink { hash, expires_at: links::expiry(days, 1, now)? },
        None => Call::Link(Some(hash)),
    };
    ask(&rest, &group, by, call).await?;
    let link = GroupLinkResponse { secret: link.secret, url: link.url };
    Ok((StatusCode::CREATED, Json(link)).into_response())
}

/// Revokes a group's link. Only for admins.
///
/// Idempotent. Members who joined by the link remain.
#[utoipa::path(
    delete,
    path = "/v1/groups/{group}/link",
    operation_id = "end_group_link",
    tag = "groups",
    params(("group" = Group, Path, description = "Id of the group.", example = "XEQFQBPNY8S2KN2NMB33Y7")),
    responses((status = 200, description = "The group has no link.", body = EmptyResponse)),
    extensions(("x-codes" = json!(["not_found", "forbidden"]))),
)]
pub(in crate::rest) async fn end(
    State(rest): State<Arc<Rest>>,
    Path(group): Path<String>,
    Caller(by, _slot): Caller,
) -> Result<Response, Problem> {
    let group = input::name("group", crate::protocol::names::group(&group))?;
    ask(&rest, &group, by, Call::Link(None)).await
}

/// Returns the group of a link, without joining it.
///
/// Fails with 404 `not_found` if the link is unknown, replaced or revoked, and with 410 `gone` if
/// it has expired.
#[utoipa::path(
    post,
    path = "/v1/groups/preview",
    operation_id = "preview_group_link",
    tag = "groups",
    request_body(
        content = JoinGroupRequest,
        example = json!({"secret": "XEQFQBPNY8S2KN2NMB33Y75M3Q9ZK2V7T0C4W8XJ6RAB1DNE"}),
    ),
    responses((status = 200, description = "The link is valid.", body = GroupLinkPreview)),
    security(()),
    extensions(("x-codes" = json!(["not_found", "gone"]))),
)]
pub(in crate::rest) async fn preview(
    State(rest): State<Arc<Rest>>,
    request: Request<Body>,
) -> Result<Json<GroupLinkPreview>, Problem> {
    let (bytes, _permit) = rest.body(request).await?;
    let refused = links::refused("secret");
    let link = group_links::read(&links::secret_in(&bytes)?);
    let (group, hash) = link.ok_or(Refusal::NotFound).map_err(refused)?;
    let (title, link) = rest.accounts.find_group_link(&group, hash).await.map_err(refused)?;
    if link.has_expired(rest.accounts.backend.now()) {
        return Err(refused(Refused::ExpiredLink.into()));
    }
    let link = state_of(&rest, &link).await?;
    let group = InvitedGroup { group: group.to_string(), title: title.into() };
    Ok(Json(GroupLinkPreview { group, link }))
}

/// Describes a link, with the right of its creator to invite.
pub(super) async fn state_of(rest: &Rest, link: &LinkState) -> Result<GroupLinkState, Refusal> {
    let Some(creator) = &link.by else { return Ok(GroupLinkState::default()) };
    let by = match invitations::inviter(rest, creator).await {
        Err(Refusal::NotFound | Refusal::Gone) => None,
        by => Some(by?),
    };
    let creates_accounts =
        rest.inviters == Inviters::Users && rest.accounts.link_inviter(link).await?.is_some();
    let expires_at = link.expires_at.map(|end| end.0);
    Ok(GroupLinkState { by, expires_at, creates_accounts: creates_accounts.then_some(true) })
}

/// Joins a group by the secret of its link.
///
/// Fails with 404 `not_found` if the link is unknown, replaced or revoked, with 403 `forbidden` if
/// an admin has removed the caller since the link was created, with 410 `gone` if the link has
/// expired, and with 413 `too_large` if the group is full. Idempotent.
#[utoipa::path(
    post,
    path = "/v1/groups/join",
    operation_id = "join_group",
    tag = "groups",
    request_body(
        content = JoinGroupRequest,
        example = json!({"secret": "XEQFQBPNY8S2KN2NMB33Y75M3Q9ZK2V7T0C4W8XJ6RAB1DNE"}),
    ),
    responses((status = 200, description = "The caller is a member.", body = CreateGroupResponse)),
    extensions(("x-codes" = json!(["not_found", "forbidden", "gone", "too_large"]))),
)]
pub(in crate::rest) async fn join(
    State(rest): State<Arc<Rest>>,
    Authenticated(by): Authenticated,
    request: Request<Body>,
) -> Result<Response, Problem> {
    let (bytes, _permit) = rest.body(request).await?;
    let draft: JoinGroupRequest<'_> = input::object(&bytes)?;
    let secret = input::text("secret", draft.secret)?;
    let unknown = || Problem::new(Code::NotFound, group_links::UNKNOWN_SECRET).of("secret");
    let (group, hash) = group_links::read(&secret).ok_or_else(unknown)?;
    super::reserve(&rest, &group, &by, &Call::Join(hash)).await?;
    let call = ChangeGroup { by, call: Box::new(Call::Join(hash)) };
    match rest.accounts.ask(&group, call).await {
        Ok(()) => Ok(Json(CreateGroupResponse { group: group.to_string() }).into_response()),
        Err(Refusal::NotFound) => Err(unknown()),
        Err(refusal) => Err(refusal.into()),
    }
}
