//! Group links over HTTP: creating and ending a link, and joining by it.

use std::sync::Arc;

use actors::message::Refusal;
use actors::message::group::Call;
use actors::packet::{ChangeGroup, GetGroupTitle};
use axum::Json;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::{Request, StatusCode};
use axum::response::{IntoResponse, Response};

use super::ask;
use super::forms::{CreateGroupResponse, EmptyResponse, GroupLinkResponse, JoinGroupRequest};
use crate::api::{Code, Problem, input};
use crate::protocol::group_links;
use crate::protocol::schemas::Group;
use crate::rest::authentication::{Authenticated, Caller};
use crate::rest::{InvitedGroup, Rest, links};

/// Creates a link by which users can join a group. Only for admins.
///
/// The new link ends the previous one. Everyone who knows the secret can join, without an admin.
/// The server stores only a hash: no call returns the secret again.
#[utoipa::path(
    post,
    path = "/v1/groups/{group}/link",
    operation_id = "create_group_link",
    tag = "groups",
    params(("group" = Group, Path, description = "Id of the group.", example = "XEQFQBPNY8S2KN2NMB33Y7")),
    responses((status = 201, description = "The link is valid.", body = GroupLinkResponse)),
    extensions(("x-codes" = json!(["not_found", "forbidden"]))),
)]
pub(in crate::rest) async fn create(
    State(rest): State<Arc<Rest>>,
    Path(group): Path<String>,
    Caller(by, _slot): Caller,
) -> Result<Response, Problem> {
    let group = input::name("group", crate::protocol::names::group(&group))?;
    let link = rest.links.create(&group);
    ask(&rest, &group, by, Call::Link(Some(link.hash()))).await?;
    let link = GroupLinkResponse { secret: link.secret, url: link.url };
    Ok((StatusCode::CREATED, Json(link)).into_response())
}

/// Ends the link of a group. Only for admins.
///
/// Members who have joined by the link stay. Without a link, the request changes nothing.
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
/// Fails with 404 `not_found` if the link is unknown, replaced or ended.
#[utoipa::path(
    post,
    path = "/v1/groups/preview",
    operation_id = "preview_group_link",
    tag = "groups",
    request_body(
        content = JoinGroupRequest,
        example = json!({"secret": "XEQFQBPNY8S2KN2NMB33Y75M3Q9ZK2V7T0C4W8XJ6RAB1DNE"}),
    ),
    responses((status = 200, description = "The link is valid.", body = InvitedGroup)),
    security(()),
    extensions(("x-codes" = json!(["not_found"]))),
)]
pub(in crate::rest) async fn preview(
    State(rest): State<Arc<Rest>>,
    request: Request<Body>,
) -> Result<Json<InvitedGroup>, Problem> {
    let (bytes, _permit) = rest.body(request).await?;
    let refused = links::refused("secret");
    let link = group_links::read(&links::secret_in(&bytes)?);
    let (group, hash) = link.ok_or(Refusal::NotFound).map_err(refused)?;
    let title = rest.accounts.ask(&group, GetGroupTitle { hash }).await.map_err(refused)?;
    Ok(Json(InvitedGroup { group: group.to_string(), title: title.into() }))
}

/// Joins a group by the secret of its link.
///
/// Members get the same answer, so the request may be repeated. Fails with 404 `not_found` if the
/// link is unknown, replaced or ended, with 403 `forbidden` if an admin has removed the caller since
/// the link was created, and with 413 `too_large` if the group is full.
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
    extensions(("x-codes" = json!(["not_found", "forbidden", "too_large"]))),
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
