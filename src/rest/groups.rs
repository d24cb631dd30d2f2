//! Groups: creating groups, managing members and roles, and group receipts over HTTP.
//!
//! The rules are those of the WebSocket requests `group.*`: both send the same commands to the
//! group's shard leader.

mod forms;
pub(super) mod invitations;
pub(super) mod links;

use std::sync::Arc;

use actors::ids::{GroupId, UserId};
use actors::message::Refusal;
use actors::message::group::{
    Call, Details, Info, MEMBERS_MAX, Receipts, TEXT_BYTES_MAX, TITLE_BYTES_MAX,
};
use actors::message::people::is_visible;
use actors::packet::{
    ChangeGroup, DescribeGroup, GroupClaim, ListGroups, ListReceipts, ReserveForGroup,
};
use actors::router::{Addition, NotAdded, ProfilePurpose};
use axum::Json;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::{Request, StatusCode};
use axum::response::{IntoResponse, Response};
use serde_json::value::RawValue;

use super::Rest;
use super::authentication::{Authenticated, Caller};
use crate::api::{Code, Problem, input};
use crate::protocol::schemas::{self, Group, User};
use crate::protocol::{expired, names};
use forms::{
    AddMembersRequest, CreateGroupRequest, CreateGroupResponse, EmptyResponse, GroupDetails,
    GroupMember, GroupReceiptsResponse, GroupSummary, GroupsResponse, MemberReceipt,
    SetMemberRoleRequest, UpdateGroupRequest,
};

/// Creates a group with the caller as admin. Requires `cid` or an `Idempotency-Key` header.
///
/// A retry with the same `cid`, title and members returns the same group.
///
/// Fails with 409 `conflict` if the `cid` was used with another title or other members.
#[utoipa::path(
    post,
    path = "/v1/groups",
    operation_id = "create_group",
    tag = "groups",
    params((
        "Idempotency-Key" = Option<schemas::Cid>, Header,
        description = "Replaces the field `cid` of the body. If the request has both, their values must be equal.",
    )),
    request_body(
        content = CreateGroupRequest,
        example = json!({"title": "Holidays", "members": ["bob"], "cid": "holidays"}),
    ),
    responses((
        status = 201,
        description = "The group exists. The response has its id.",
        body = CreateGroupResponse,
    )),
    extensions(("x-codes" = json!(["not_found", "forbidden", "blocked", "conflict", "too_large"]))),
)]
pub(super) async fn create(
    State(rest): State<Arc<Rest>>,
    Authenticated(by): Authenticated,
    request: Request<Body>,
) -> Result<Response, Problem> {
    rest.rate_limits.group(&by)?;
    let key = input::idempotency_key(request.headers())?;
    let (bytes, _permit) = rest.body(request).await?;
    let draft: CreateGroupRequest<'_> = input::object(&bytes)?;
    let title = title(&input::text("title", draft.title)?)?;
    let members =
        draft.members.map(|raw| user_names("members", raw)).transpose()?.unwrap_or_default();
    let group = GroupId::made_by(&by, &input::cid(draft.cid, key)?);
    let call = Call::Create { title, members };
    add_members(&rest, Addition { by, group: group.clone(), call }, "members").await?;
    let created = CreateGroupResponse { group: group.to_string() };
    Ok((StatusCode::CREATED, Json(created)).into_response())
}

/// Lists the groups that the caller is a member of.
///
/// A change appears here shortly after its response.
#[utoipa::path(
    get,
    path = "/v1/groups",
    operation_id = "list_groups",
    tag = "groups",
    responses((
        status = 200,
        description = "All groups of the caller, each with the caller's role.",
        body = GroupsResponse,
    )),
)]
pub(super) async fn list(
    State(rest): State<Arc<Rest>>,
    Caller(by, _slot): Caller,
) -> Result<Response, Problem> {
    let groups = rest.accounts.find(&by, ListGroups).await?.unwrap_or_default();
    let groups = groups.into_iter().map(|(group, title, admin)| GroupSummary {
        group: group.to_string(),
        title,
        role: names::role(admin),
    });
    Ok(Json(GroupsResponse { groups: groups.collect() }).into_response())
}

/// Returns a group and its members. Only for members.
///
/// Fails with 403 `forbidden` if the caller is not a member, and with 404 `not_found` if the group
/// does not exist.
#[utoipa::path(
    get,
    path = "/v1/groups/{group}",
    operation_id = "get_group",
    tag = "groups",
    params(("group" = Group, Path, description = "Id of the group.", example = "XEQFQBPNY8S2KN2NMB33Y7")),
    responses((status = 200, description = "The group and its members.", body = GroupDetails)),
    extensions(("x-codes" = json!(["not_found", "forbidden"]))),
)]
pub(super) async fn info(
    State(rest): State<Arc<Rest>>,
    Path(group): Path<String>,
    Caller(by, _slot): Caller,
) -> Result<Response, Problem> {
    let group = input::name("group", names::group(&group))?;
    let found = rest.accounts.ask(&group, DescribeGroup { by: by.clone() }).await;
    let found = found.map_err(|refusal| of_group(refusal, &group))?;
    let link = found.has_link(rest.accounts.backend.now());
    let Details { info, access, control, .. } = found;
    let Info { title, icon, status, members, created_at } = *info;
    let count = members.len();
    let users = members.iter().map(|(user, _)| user.clone()).collect();
    let mut profiles = rest.accounts.backend.profiles(users, &by, ProfilePurpose::Members).await;
    let member = |(user, admin): (UserId, bool)| {
        let name = profiles.remove(&user).and_then(|profile| profile.name);
        GroupMember { user: user.to_string(), role: names::role(admin), name }
    };
    let members = members.into_iter().map(member).collect();
    let (group, created_at) = (group.to_string(), created_at.0);
    let (post, control) = (names::post(access.posters), names::control(control));
    let encrypted = access.is_encrypted.then_some(true);
    let details = GroupDetails {
        group,
        title,
        icon,
        status,
        post,
        control,
        link,
        encrypted,
        members,
        created_at,
        count,
    };
    Ok(Json(details).into_response())
}

/// Returns the delivery and read positions of all group members. Only for members.
///
/// A new member's positions start at `since`, and say nothing about earlier messages.
#[utoipa::path(
    get,
    path = "/v1/groups/{group}/receipts",
    operation_id = "get_group_receipts",
    tag = "groups",
    params(("group" = Group, Path, description = "Id of the group.", example = "XEQFQBPNY8S2KN2NMB33Y7")),
    responses((
        status = 200,
        description = "One entry for each member except bots, including the caller.",
        body = GroupReceiptsResponse,
    )),
    extensions(("x-codes" = json!(["not_found", "forbidden"]))),
)]
pub(super) async fn receipts(
    State(rest): State<Arc<Rest>>,
    Path(group): Path<String>,
    Caller(by, _slot): Caller,
) -> Result<Response, Problem> {
    let group = input::name("group", names::group(&group))?;
    let members = rest.accounts.ask(&group, ListReceipts { by }).await;
    let members = members.map_err(|refusal| of_group(refusal, &group))?;
    let receipt = |Receipts { progress: member, expired: ranges, since, .. }| MemberReceipt {
        user: member.user.to_string(),
        delivered: member.delivered.0,
        read: member.read.0,
        expired: expired::field(&ranges),
        since: since.map(|since| since.0),
    };
    let receipts = members.into_iter().map(receipt).collect();
    Ok(Json(GroupReceiptsResponse { receipts }).into_response())
}

/// Changes a group's title, icon, status text or permissions. Only for admins.
///
/// Omitted fields are unchanged. Idempotent.
#[utoipa::path(
    patch,
    path = "/v1/groups/{group}",
    operation_id = "update_group",
    tag = "groups",
    params(("group" = Group, Path, description = "Id of the group.", example = "XEQFQBPNY8S2KN2NMB33Y7")),
    request_body(content = UpdateGroupRequest, example = json!({"title": "Holidays!", "icon": "palm"})),
    responses((status = 200, description = "The group has the new values.", body = EmptyResponse)),
    extensions(("x-codes" = json!(["not_found", "forbidden", "too_large"]))),
)]
pub(super) async fn update(
    State(rest): State<Arc<Rest>>,
    Path(group): Path<String>,
    Authenticated(by): Authenticated,
    request: Request<Body>,
) -> Result<Response, Problem> {
    let group = input::name("group", names::group(&group))?;
    let (bytes, _permit) = rest.body(request).await?;
    let draft: UpdateGroupRequest<'_> = input::object(&bytes)?;
    let text = |name, raw| input::optional_text(name, raw);
    let bounded_text =
        |name, raw| text(name, raw)?.map(|text| bounded(name, &text, TEXT_BYTES_MAX)).transpose();
    let new_title = text("title", draft.title)?.map(|text| title(&text)).transpose()?;
    let (icon, status) = (bounded_text("icon", draft.icon)?, bounded_text("status", draft.status)?);
    let permission = |name, raw| {
        let unknown = || Problem::field(name, "must be `all` or `admins`");
        text(name, raw)?.map(|value| names::posters(&value).ok_or_else(unknown)).transpose()
    };
    let (post, control) = (permission("post", draft.post)?, permission("control", draft.control)?);
    let missing = "is missing; send `title`, `icon`, `status`, `post` or `control`";
    let call = Call::update([new_title, icon, status], post, control)
        .ok_or_else(|| Problem::field("title", missing))?;
    ask(&rest, &group, by, call).await
}

/// Adds users to a group. Only for admins.
///
/// Adds all users or none. Existing members are unchanged.
///
/// Fails with 404 `not_found` if a user does not exist, and with 413 `too_large` beyond 1,024
/// members. Fails with 403 `blocked` or `forbidden` if the caller may not add a user.
#[utoipa::path(
    post,
    path = "/v1/groups/{group}/members",
    operation_id = "add_group_members",
    tag = "groups",
    params(("group" = Group, Path, description = "Id of the group.", example = "XEQFQBPNY8S2KN2NMB33Y7")),
    request_body(content = AddMembersRequest, example = json!({"users": ["carol"]})),
    responses((
        status = 200,
        description = "Users added. Existing members are unchanged.",
        body = EmptyResponse,
    )),
    extensions(("x-codes" = json!(["not_found", "forbidden", "blocked", "too_large"]))),
)]
pub(super) async fn add(
    State(rest): State<Arc<Rest>>,
    Path(group): Path<String>,
    Authenticated(by): Authenticated,
    request: Request<Body>,
) -> Result<Response, Problem> {
    let group = input::name("group", names::group(&group))?;
    let (bytes, _permit) = rest.body(request).await?;
    let draft: AddMembersRequest<'_> = input::object(&bytes)?;
    let users = draft.users.map(|raw| user_names("users", raw)).transpose()?.unwrap_or_default();
    if users.is_empty() {
        return Err(Problem::field("users", "must be an array with at least one user name"));
    }
    add_members(&rest, Addition { by, group, call: Call::Add(users) }, "users").await
}

/// Removes a member. Only for admins, or for that member.
///
/// Idempotent. If no admin remains, the longest-standing member becomes admin.
#[utoipa::path(
    delete,
    path = "/v1/groups/{group}/members/{user}",
    operation_id = "remove_group_member",
    tag = "groups",
    params(
        ("group" = Group, Path, description = "Id of the group.", example = "XEQFQBPNY8S2KN2NMB33Y7"),
        ("user" = User, Path, description = "Name of the user to remove.", example = "carol"),
    ),
    responses((status = 200, description = "The user is not a member of the group.", body = EmptyResponse)),
    extensions(("x-codes" = json!(["not_found", "forbidden", "too_large"]))),
)]
pub(super) async fn remove(
    State(rest): State<Arc<Rest>>,
    Path((group, user)): Path<(String, String)>,
    Caller(by, _slot): Caller,
) -> Result<Response, Problem> {
    let group = input::name("group", names::group(&group))?;
    let user = input::name("user", UserId::parse(&user))?;
    ask(&rest, &group, by, Call::Remove(vec![user])).await
}

/// Sets the role of a group member. Only for admins.
///
/// Fails with 404 `not_found` if the user is not a member, and with 409 `conflict` if the group
/// would be left without an admin: make another member admin first. Idempotent.
#[utoipa::path(
    put,
    path = "/v1/groups/{group}/members/{user}",
    operation_id = "set_group_member_role",
    tag = "groups",
    params(
        ("group" = Group, Path, description = "Id of the group.", example = "XEQFQBPNY8S2KN2NMB33Y7"),
        ("user" = User, Path, description = "Name of the member.", example = "carol"),
    ),
    request_body(content = SetMemberRoleRequest, example = json!({"role": "admin"})),
    responses((status = 200, description = "The member has the role.", body = EmptyResponse)),
    extensions(("x-codes" = json!(["not_found", "forbidden", "conflict", "too_large"]))),
)]
pub(super) async fn set_role(
    State(rest): State<Arc<Rest>>,
    Path((group, user)): Path<(String, String)>,
    Authenticated(by): Authenticated,
    request: Request<Body>,
) -> Result<Response, Problem> {
    let group = input::name("group", names::group(&group))?;
    let user = input::name("user", UserId::parse(&user))?;
    let (bytes, _permit) = rest.body(request).await?;
    let draft: SetMemberRoleRequest<'_> = input::object(&bytes)?;
    let admin = names::is_admin(&input::text("role", draft.role)?)
        .ok_or_else(|| Problem::field("role", "must be `admin` or `member`"))?;
    ask(&rest, &group, by, Call::Role { user, admin }).await
}

/// Removes the caller from a group.
///
/// If no admin remains, the longest-standing member becomes admin.
///
/// Fails with 403 `forbidden` if the caller is not a member, and so does a retry.
#[utoipa::path(
    post,
    path = "/v1/groups/{group}/leave",
    operation_id = "leave_group",
    tag = "groups",
    params(("group" = Group, Path, description = "Id of the group.", example = "XEQFQBPNY8S2KN2NMB33Y7")),
    responses((status = 200, description = "The caller has left the group.", body = EmptyResponse)),
    extensions(("x-codes" = json!(["not_found", "forbidden"]))),
)]
pub(super) async fn leave(
    State(rest): State<Arc<Rest>>,
    Path(group): Path<String>,
    Caller(by, _slot): Caller,
) -> Result<Response, Problem> {
    let group = input::name("group", names::group(&group))?;
    ask(&rest, &group, by, Call::Leave).await
}

async fn ask(rest: &Rest, group: &GroupId, by: UserId, call: Call) -> Result<Response, Problem> {
    reserve(rest, group, &by, &call).await?;
    let changed = rest.accounts.ask(group, ChangeGroup { by, call: Box::new(call) }).await;
    changed.map_err(|refusal| of_group(refusal, group))?;
    Ok(Json(EmptyResponse {}).into_response())
}

/// Reserves the storage for a user's command to a group.
pub(super) async fn reserve(
    rest: &Rest,
    group: &GroupId,
    by: &UserId,
    call: &Call,
) -> Result<(), Problem> {
    rest.accounts.ask(by, ReserveForGroup { claim: GroupClaim::new(group, call).into() }).await?;
    Ok(())
}

/// Converts a refusal into a problem. `NotFound` names the group.
pub(super) fn of_group(refusal: Refusal, group: &GroupId) -> Problem {
    match refusal {
        Refusal::NotFound => {
            Problem::new(Code::NotFound, format!("no such group: {group}")).of("group")
        }
        refusal => refusal.into(),
    }
}

/// Sends a command if all its users exist and let the caller add them. Each name costs as much as a
/// request to a shard leader.
async fn add_members(
    rest: &Rest,
    addition: Addition,
    field: &'static str,
) -> Result<Response, Problem> {
    let group = addition.group.clone();
    match rest.accounts.backend.admit(addition, rest.accounts.timeout).await {
        Ok(Addition { by, call, .. }) => ask(rest, &group, by, call).await,
        Err(NotAdded { user: None, refusal }) => Err(of_group(refusal, &group)),
        Err(NotAdded { user: Some(user), refusal: Refusal::NotFound }) => {
            Err(Problem::new(Code::NotFound, format!("no such user: {user}")).of(field))
        }
        Err(NotAdded { user: Some(user), refusal }) => {
            let problem = Problem::new(refusal.into(), format!("{user}: {refusal}")).of(field);
            Err(match refusal.limit() {
                Some(limit) => problem.limit(limit),
                None => problem,
            })
        }
    }
}

pub(super) fn title(title: &str) -> Result<Box<str>, Problem> {
    if !is_visible(title) {
        return Err(Problem::field("title", "must have a visible character"));
    }
    bounded("title", title, TITLE_BYTES_MAX)
}

fn bounded(name: &'static str, text: &str, max: usize) -> Result<Box<str>, Problem> {
    if text.len() > max {
        let detail = format!("`{name}` is too long: at most {max} bytes are allowed");
        return Err(Problem::new(Code::TooLarge, detail).of(name));
    }
    Ok(text.into())
}

fn user_names(field: &'static str, raw: &RawValue) -> Result<Vec<UserId>, Problem> {
    let names: Result<Vec<String>, _> = serde_json::from_str(raw.get());
    let names = names.map_err(|_| Problem::field(field, "must be an array of user names"))?;
    if names.len() > MEMBERS_MAX {
        let detail = format!("`{field}` is too long: at most {MEMBERS_MAX} users are allowed");
        return Err(Problem::new(Code::TooLarge, detail).of(field));
    }
    names.iter().map(|name| input::name(field, UserId::parse(name))).collect()
}
