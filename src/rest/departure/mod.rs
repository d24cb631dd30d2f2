//! Departure: calls of operators for a person who leaves. Each can be repeated.

pub(super) mod files;

use std::sync::Arc;

use actors::ids::{GroupId, UserId};
use actors::message::Refusal;
use actors::message::access::Revocation;
use actors::message::group::Call;
use actors::packet::{Answer, Question};
use axum::extract::{Path, Query, State};
use axum::response::Response;
use axum::routing::{get, post};
use axum::{Json, Router};
use futures_util::future::try_join_all;
use serde::{Deserialize, Serialize};

use super::operators::named;
use super::people::of_user;
use super::{Problem, Rest, account_data, input};

/// Number of groups, files or tables that one request works on at the same time.
const AT_ONCE: u16 = 16;

/// Changes by one request to offboard a user.
#[derive(Debug, Serialize, Deserialize)]
pub struct Offboarded {
    /// Number of removed devices.
    pub devices: usize,
    /// Groups that the user has left.
    pub groups: Vec<LeftGroup>,
}

/// Group that an offboarded user has left.
#[derive(Debug, Serialize, Deserialize)]
pub struct LeftGroup {
    /// Id of the group.
    pub group: String,
    /// Title of the group.
    pub title: String,
    /// Member who has become an admin, or `null`.
    pub new_admin: Option<String>,
    /// Whether the link of the group was ended.
    pub link_ended: bool,
}

/// Query parameters of an offboarding.
#[derive(Deserialize)]
struct Successor {
    groups_to: Option<String>,
}

/// Returns the routes of the admin API.
pub(super) fn routes() -> Router<Arc<Rest>> {
    Router::new()
        .route("/admin/users/{user}/export", get(export))
        .route("/admin/users/{user}/offboard", post(offboard))
        .route("/admin/users/{user}/files", get(files::list).delete(files::delete))
}

/// `GET /admin/users/{user}/export`
async fn export(
    State(rest): State<Arc<Rest>>,
    Path(user): Path<String>,
) -> Result<Response, Problem> {
    let user = named(&user)?;
    let known = rest.backend.ask(&user, Question::Access, rest.timeout).await;
    known.map_err(|refusal| of_user(refusal, &user))?;
    account_data::export_of(rest, user, None).await
}

/// `POST /admin/users/{user}/offboard?groups_to=`
async fn offboard(
    State(rest): State<Arc<Rest>>,
    Path(user): Path<String>,
    Query(Successor { groups_to }): Query<Successor>,
) -> Result<Json<Offboarded>, Problem> {
    let user = named(&user)?;
    let successor = groups_to.map(|to| input::name("groups_to", UserId::parse(&to))).transpose()?;
    if let Some(successor) = &successor
        && (*successor == user || !is_active(&rest, successor).await?)
    {
        return Err(Problem::field(
            "groups_to",
            "must be another account that exists and is not locked",
        ));
    }
    let locked = rest.backend.ask(&user, Question::Revoke(Revocation::Lock), rest.timeout).await;
    rest.access.forget(&user);
    locked.map_err(|refusal| of_user(refusal, &user))?;
    let devices = remove_devices(&rest, &user).await?;
    let Answer::Groups(all) = rest.backend.ask(&user, Question::Groups, rest.timeout).await? else {
        return Err(Problem::internal());
    };
    let mut groups = Vec::new();
    for some in all.chunks(AT_ONCE.into()) {
        let left = some.iter().map(|(group, ..)| leave(&rest, group, &user, successor.as_ref()));
        groups.extend(try_join_all(left).await?.into_iter().flatten());
    }
    Ok(Json(Offboarded { devices, groups }))
}

async fn remove_devices(rest: &Rest, user: &UserId) -> Result<usize, Refusal> {
    let Answer::Devices(devices) = rest.backend.ask(user, Question::Devices, rest.timeout).await?
    else {
        return Err(Refusal::Unavailable);
    };
    for device in &devices {
        let question = Question::RemoveDevice { device: device.device.clone(), by: None };
        match rest.backend.ask(user, question, rest.timeout).await {
            Ok(_) | Err(Refusal::NotFound | Refusal::AlreadyRemoved) => {}
            Err(refusal) => return Err(refusal),
        }
    }
    Ok(devices.len())
}

/// Hands a group over and leaves it, in the name of the user. Returns `None` if the user has left.
async fn leave(
    rest: &Rest,
    group: &GroupId,
    user: &UserId,
    successor: Option<&UserId>,
) -> Result<Option<LeftGroup>, Refusal> {
    let owner = UserId::of_group(group);
    let question = Question::GroupInfo { by: user.clone() };
    let (_, info, access) = match rest.backend.ask(&owner, question, rest.timeout).await {
        Err(Refusal::NotAMember | Refusal::NotFound) => return Ok(None),
        answer => answer?.into_group().ok_or(Refusal::Unavailable)?,
    };
    let is_admin = info.members.contains(&(user.clone(), true));
    let heir = if is_admin { heir(rest, info.members, successor).await? } else { None };
    // An admin can know the secret of the link.
    let link_ended = is_admin && access.has_link;
    let role = heir.clone().map(|user| Call::Role { user, admin: true });
    let link = link_ended.then_some(Call::Link(None));
    for call in role.into_iter().chain(link).chain([Call::Leave]) {
        let question = Question::Group { by: user.clone(), call: Box::new(call) };
        match rest.backend.ask(&owner, question, rest.timeout).await {
            Ok(_) | Err(Refusal::NotAMember) => {}
            Err(refusal) => return Err(refusal),
        }
    }
    let new_admin = heir.map(|heir| heir.to_string());
    Ok(Some(LeftGroup {
        group: group.to_string(),
        title: info.title.into(),
        new_admin,
        link_ended,
    }))
}

/// Chooses a new admin, unless an admin can log in: the successor, or else the longest-standing
/// member who can log in. Never adds a member, who could then read the group.
async fn heir(
    rest: &Rest,
    mut members: Vec<(UserId, bool)>,
    successor: Option<&UserId>,
) -> Result<Option<UserId>, Refusal> {
    members.sort_by_key(|(member, is_admin)| (!is_admin, Some(member) != successor));
    for (member, is_admin) in members {
        if is_active(rest, &member).await? {
            return Ok((!is_admin).then_some(member));
        }
    }
    Ok(None)
}

async fn is_active(rest: &Rest, user: &UserId) -> Result<bool, Refusal> {
    match rest.backend.ask(user, Question::Access, rest.timeout).await {
        Ok(Answer::Access(access)) => Ok(!access.is_locked()),
        Ok(_) | Err(Refusal::NotFound | Refusal::Gone) => Ok(false),
        Err(refusal) => Err(refusal),
    }
}
