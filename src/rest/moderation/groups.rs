//! Groups for operators: search, description, and changes without being a member.

use std::sync::Arc;

use actors::directory::Words;
use actors::ids::{GroupId, UserId};
use actors::message::Refusal;
use actors::message::group::{Call, Posters};
use actors::message::moderation::{OwnerKind, Query, Reply};
use actors::packet::{Answer, Question};
use axum::Json;
use axum::extract::{self, Path, State};
use axum::http::StatusCode;
use futures_util::stream::{self, StreamExt, TryStreamExt};
use serde::{Deserialize, Serialize};

use super::{ASKED_AT_ONCE, ListPage, Position, ask};
use crate::protocol::names;
use crate::rest::operators::named;
use crate::rest::people::of_user;
use crate::rest::problem::{Code, Problem};
use crate::rest::{Rest, input};

/// Group in the operator's list.
#[derive(Debug, Serialize, Deserialize)]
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
#[derive(Debug, Serialize, Deserialize)]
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
#[derive(Debug, Serialize, Deserialize)]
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

/// `GET /admin/groups?q=&member=&after=`: groups with members, in the order of their ids.
pub(super) async fn list(
    State(rest): State<Arc<Rest>>,
    extract::Query(Filter { q, member }): extract::Query<Filter>,
    extract::Query(position): extract::Query<Position>,
) -> Result<Json<ListPage<GroupOverview>>, Problem> {
    let words = input::name("q", Words::parse(&q.unwrap_or_default()))?;
    let (ids, next) = if let Some(member) = member {
        (groups_of(&rest, &named(&member)?).await?, None)
    } else {
        let owners = position.owners(&rest, OwnerKind::Groups).await?;
        (owners.items.iter().filter_map(UserId::group).collect(), owners.next)
    };
    let groups = stream::iter(ids).map(|id| overview(&rest, id)).buffered(ASKED_AT_ONCE);
    let groups: Vec<Option<GroupOverview>> = groups.try_collect().await?;
    let found = groups.into_iter().flatten().filter(|group| words.matches(&group.title));
    Ok(Json(ListPage { items: found.collect(), next }))
}

/// `GET /admin/groups/{group}`
pub(super) async fn show(
    State(rest): State<Arc<Rest>>,
    Path(group): Path<String>,
) -> Result<Json<GroupDetails>, Problem> {
    let mut group = details(&rest, &names::group(&group)?).await.map_err(of_group)?;
    let members = stream::iter(group.members).map(|member| with_lock(&rest, member));
    group.members = members.buffered(ASKED_AT_ONCE).try_collect().await?;
    Ok(Json(group))
}

/// `PUT /admin/groups/{group}/admins/{user}`
pub(super) async fn appoint(
    State(rest): State<Arc<Rest>>,
    Path((group, user)): Path<(String, String)>,
) -> Result<StatusCode, Problem> {
    change(&rest, &group, named(&user)?, Call::Appoint).await
}

/// `DELETE /admin/groups/{group}/members/{user}`
pub(super) async fn remove(
    State(rest): State<Arc<Rest>>,
    Path((group, user)): Path<(String, String)>,
) -> Result<StatusCode, Problem> {
    let user = named(&user)?;
    // The group accepts the removal of any name, so a mistyped one would look like a success.
    let GroupDetails { members, .. } =
        details(&rest, &names::group(&group)?).await.map_err(of_group)?;
    if members.iter().all(|member| member.user != user.as_str()) {
        return Err(of_group(Refusal::NoSuchMember));
    }
    change(&rest, &group, user, Call::Expel).await
}

/// `DELETE /admin/groups/{group}`
pub(super) async fn close(
    State(rest): State<Arc<Rest>>,
    Path(group): Path<String>,
) -> Result<StatusCode, Problem> {
    change(&rest, &group, UserId::of_operators(), Call::Close).await
}

/// Applies an operator's command. `by` is the member whom it concerns.
async fn change(rest: &Rest, group: &str, by: UserId, call: Call) -> Result<StatusCode, Problem> {
    let owner = UserId::of_group(&names::group(group)?);
    let question = Question::Group { by, call: Box::new(call) };
    rest.backend.ask(&owner, question, rest.timeout).await.map_err(of_group)?;
    Ok(StatusCode::NO_CONTENT)
}

async fn groups_of(rest: &Rest, user: &UserId) -> Result<Vec<GroupId>, Problem> {
    match rest.backend.ask(user, Question::Groups, rest.timeout).await {
        Ok(Answer::Groups(groups)) => Ok(groups.into_iter().map(|(id, ..)| id).collect()),
        Ok(_) => Err(Problem::internal()),
        Err(refusal) => Err(of_user(refusal, user)),
    }
}

/// Returns a group, if it has members.
async fn overview(rest: &Rest, id: GroupId) -> Result<Option<GroupOverview>, Refusal> {
    match details(rest, &id).await {
        // A refused creation can leave a mailbox without a group.
        Err(Refusal::NotFound) => Ok(None),
        group => Ok(Some(group?.overview).filter(|group| group.member_count > 0)),
    }
}

async fn details(rest: &Rest, id: &GroupId) -> Result<GroupDetails, Refusal> {
    let reply = ask(rest, &UserId::of_group(id), Query::Group).await?;
    let Reply::Group(info, access, active_at) = reply else { return Err(Refusal::Unavailable) };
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
async fn with_lock(rest: &Rest, member: GroupMember) -> Result<GroupMember, Problem> {
    if !member.admin {
        return Ok(member);
    }
    match rest.backend.ask(&UserId::parse(&member.user)?, Question::Access, rest.timeout).await {
        Ok(Answer::Access(access)) => {
            Ok(GroupMember { locked: Some(access.is_locked()), ..member })
        }
        Ok(_) | Err(Refusal::Gone | Refusal::NotFound) => Ok(member),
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
