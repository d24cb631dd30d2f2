//! Groups for operators: search, description, and changes without being a member.

use actors::directory::Words;
use actors::ids::{GroupId, UserId};
use actors::message::Refusal;
use actors::message::group::{Call, Posters};
use actors::message::moderation::OwnerKind;
use actors::packet::{ChangeGroup, GetAccess, InspectGroup, ListGroups};
use axum::Json;
use axum::extract::{self, Path, State};
use axum::http::StatusCode;
use futures_util::stream::{self, StreamExt, TryStreamExt};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::api::input::named;
use crate::api::problem::of_user;
use crate::api::{ASKED_AT_ONCE, Api, Code, ListPage, Position, Problem, SharedApi, input};
use crate::protocol::names;

/// Group in the operator's list.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct GroupOverview {
    /// Id of the group.
    pub group: String,
    /// Title of the group.
    pub title: String,
    /// Number of members.
    pub member_count: usize,
    /// Time of creation, in milliseconds since the Unix epoch.
    pub created_at: u64,
    /// Time of the newest message or change, in milliseconds since the Unix epoch.
    pub active_at: u64,
}

/// Group, as operators see it.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct GroupDetails {
    /// Id, title and times.
    #[serde(flatten)]
    pub overview: GroupOverview,
    /// Status text.
    pub status: Option<String>,
    /// Whether users can join by a link.
    pub has_link: bool,
    /// Whether only admins can post.
    pub only_admins_post: bool,
    /// Members, in the order in which they joined.
    pub members: Vec<GroupMember>,
}

/// Member of a group.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct GroupMember {
    /// Name of the user.
    pub user: String,
    /// Whether the member is an admin.
    pub admin: bool,
    /// Whether the account is locked. Only for admins.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub locked: Option<bool>,
}

/// Conditions of the list.
#[derive(Deserialize)]
pub(super) struct Filter {
    q: Option<String>,
    member: Option<String>,
}

/// Lists the groups with members, in the order of their ids.
#[utoipa::path(
    get,
    path = "/admin/groups",
    operation_id = "list_groups",
    tag = "moderation",
    params(
        ("q" = Option<String>, Query, description = "Words of the title."),
        ("member" = Option<String>, Query, description = "Only the groups of this user."),
        ("after" = Option<String>, Query, description = "Value of `next` from the previous page."),
    ),
    responses((status = 200, description = "One page.", body = ListPage<GroupOverview>)),
    extensions(("x-codes" = json!(["not_found", "gone"]))),
)]
pub(super) async fn list(
    State(api): State<SharedApi>,
    extract::Query(Filter { q, member }): extract::Query<Filter>,
    extract::Query(position): extract::Query<Position>,
) -> Result<Json<ListPage<GroupOverview>>, Problem> {
    let words = input::name("q", Words::parse(&q.unwrap_or_default()))?;
    let (ids, next) = if let Some(member) = member {
        (groups_of(&api, &named(&member)?).await?, None)
    } else {
        let owners = position.owners(&api.accounts, OwnerKind::Groups).await?;
        (owners.items.iter().filter_map(UserId::group).collect(), owners.next)
    };
    let groups = stream::iter(ids).map(|id| overview(&api, id)).buffered(ASKED_AT_ONCE);
    let groups: Vec<Option<GroupOverview>> = groups.try_collect().await?;
    let found = groups.into_iter().flatten().filter(|group| words.matches(&group.title));
    Ok(Json(ListPage { items: found.collect(), next }))
}

/// Returns a group with its members.
#[utoipa::path(
    get,
    path = "/admin/groups/{group}",
    operation_id = "show_group",
    tag = "moderation",
    params(("group" = String, Path, description = "Id of the group.")),
    responses((status = 200, description = "The group.", body = GroupDetails)),
    extensions(("x-codes" = json!(["not_found"]))),
)]
pub(super) async fn show(
    State(api): State<SharedApi>,
    Path(group): Path<String>,
) -> Result<Json<GroupDetails>, Problem> {
    let mut group = details(&api, &names::group(&group)?).await.map_err(of_group)?;
    let members = stream::iter(group.members).map(|member| with_lock(&api, member));
    group.members = members.buffered(ASKED_AT_ONCE).try_collect().await?;
    Ok(Json(group))
}

/// Makes a member an admin.
#[utoipa::path(
    put,
    path = "/admin/groups/{group}/admins/{user}",
    operation_id = "appoint_admin",
    tag = "moderation",
    params(
        ("group" = String, Path, description = "Id of the group."),
        ("user" = String, Path, description = "Name of the user."),
    ),
    responses((status = 204, description = "The member is an admin.")),
    extensions(("x-codes" = json!(["not_found"]))),
)]
pub(super) async fn appoint(
    State(api): State<SharedApi>,
    Path((group, user)): Path<(String, String)>,
) -> Result<StatusCode, Problem> {
    change(&api, &group, named(&user)?, Call::Appoint).await
}

/// Removes a member.
#[utoipa::path(
    delete,
    path = "/admin/groups/{group}/members/{user}",
    operation_id = "remove_member",
    tag = "moderation",
    params(
        ("group" = String, Path, description = "Id of the group."),
        ("user" = String, Path, description = "Name of the user."),
    ),
    responses((status = 204, description = "The member is removed.")),
    extensions(("x-codes" = json!(["not_found"]))),
)]
pub(super) async fn remove(
    State(api): State<SharedApi>,
    Path((group, user)): Path<(String, String)>,
) -> Result<StatusCode, Problem> {
    let user = named(&user)?;
    // The group accepts the removal of any name, so a mistyped one would look like a success.
    let GroupDetails { members, .. } =
        details(&api, &names::group(&group)?).await.map_err(of_group)?;
    if members.iter().all(|member| member.user != user.as_str()) {
        return Err(of_group(Refusal::NoSuchMember));
    }
    change(&api, &group, user, Call::Expel).await
}

/// Closes a group: removes all members and revokes its link.
#[utoipa::path(
    delete,
    path = "/admin/groups/{group}",
    operation_id = "close_group",
    tag = "moderation",
    params(("group" = String, Path, description = "Id of the group.")),
    responses((status = 204, description = "The group is closed.")),
    extensions(("x-codes" = json!(["not_found"]))),
)]
pub(super) async fn close(
    State(api): State<SharedApi>,
    Path(group): Path<String>,
) -> Result<StatusCode, Problem> {
    change(&api, &group, UserId::of_operators(), Call::Close).await
}

/// Applies an operator's command. `by` is the member whom it concerns.
async fn change(api: &Api, group: &str, by: UserId, call: Call) -> Result<StatusCode, Problem> {
    let question = ChangeGroup { by, call: Box::new(call) };
    api.accounts.ask(&names::group(group)?, question).await.map_err(of_group)?;
    Ok(StatusCode::NO_CONTENT)
}

async fn groups_of(api: &Api, user: &UserId) -> Result<Vec<GroupId>, Problem> {
    match api.accounts.ask(user, ListGroups).await {
        Ok(groups) => Ok(groups.into_iter().map(|(id, ..)| id).collect()),

        Err(refusal) => Err(of_user(refusal, user)),
    }
}

/// Returns a group, if it has members.
async fn overview(api: &Api, id: GroupId) -> Result<Option<GroupOverview>, Refusal> {
    match details(api, &id).await {
        // A refused creation can leave a mailbox without a group.
        Err(Refusal::NotFound) => Ok(None),
        group => Ok(Some(group?.overview).filter(|group| group.member_count > 0)),
    }
}

async fn details(api: &Api, id: &GroupId) -> Result<GroupDetails, Refusal> {
    let (info, access, active_at) = api.accounts.ask(id, InspectGroup).await?;
    let member =
        |(user, admin): (UserId, bool)| GroupMember { user: user.to_string(), admin, locked: None };
    Ok(GroupDetails {
        overview: GroupOverview {
            group: id.to_string(),
            title: info.title.into(),
            member_count: info.members.len(),
            created_at: info.created_at.0,
            active_at: active_at.0,
        },
        status: info.status.map(String::from),
        has_link: access.has_link,
        only_admins_post: access.posters == Posters::Admins,
        members: info.members.into_iter().map(member).collect(),
    })
}

/// Adds whether an admin is locked. Asking for all members would load up to 1,024 mailboxes.
async fn with_lock(api: &Api, member: GroupMember) -> Result<GroupMember, Problem> {
    if !member.admin {
        return Ok(member);
    }
    match api.accounts.ask(&UserId::parse(&member.user)?, GetAccess).await {
        Ok(access) => Ok(GroupMember { locked: Some(access.is_locked()), ..member }),
        Err(Refusal::Gone | Refusal::NotFound) => Ok(member),
        Err(refusal) => Err(refusal.into()),
    }
}

fn of_group(refusal: Refusal) -> Problem {
    let (field, detail) = match refusal {
        Refusal::NotFound => {
            ("group", "no group has this id; `rookery groups list TITLE` finds it")
        }
        Refusal::NoSuchMember => {
            ("user", "this user is not a member; `rookery groups show` lists the members")
        }
        refusal => return refusal.into(),
    };
    Problem::new(Code::NotFound, detail).of(field)
}
