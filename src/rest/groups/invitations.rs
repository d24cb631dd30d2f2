//! Ways into a group: its link, and the invitations of its admins. Each admin sees and can end them.
//!
//! An invitation adds people only while its creator is an admin, so their mailboxes have all that count.

use std::sync::Arc;

use actors::ids::{GroupId, UserId};
use actors::message::Refusal;
use actors::message::invitation::Invitation;
use actors::packet::{DescribeGroup, GetGroupLink, ListInvitations};
use axum::Json;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use futures_util::{StreamExt, TryStreamExt, stream};

use super::forms::{GroupInvitation, GroupLinksResponse};
use super::{links, of_group};
use crate::api::{Code, Problem, input};
use crate::config::Inviters;
use crate::protocol::names;
use crate::protocol::schemas::Group;
use crate::rest::authentication::Caller;
use crate::rest::{Rest, invitations};

/// Number of admins whose mailboxes are asked at the same time.
const AT_ONCE: usize = 16;

/// Returns a group's link and open invitations, without secrets. Only for admins.
///
/// Counts as a directory search for the rate limit.
#[utoipa::path(
    get,
    path = "/v1/groups/{group}/links",
    operation_id = "list_group_links",
    tag = "groups",
    params(("group" = Group, Path, description = "Id of the group.", example = "XEQFQBPNY8S2KN2NMB33Y7")),
    responses((status = 200, description = "The link and the invitations.", body = GroupLinksResponse)),
    extensions(("x-codes" = json!(["not_found", "forbidden"]))),
)]
pub(in crate::rest) async fn list(
    State(rest): State<Arc<Rest>>,
    Path(group): Path<String>,
    Caller(by, _slot): Caller,
) -> Result<Json<GroupLinksResponse>, Problem> {
    let group = input::name("group", names::group(&group))?;
    let (admins, has_link) = admins_of(&rest, &group, by).await?;
    let link = match rest.accounts.ask(&group, GetGroupLink).await.map(|found| found.1) {
        Ok(Some(link)) if has_link => Some(links::state_of(&rest, &link).await?),
        Ok(_) => None,
        Err(refusal) => return Err(of_group(refusal, &group)),
    };
    let describe = |(by, invitation): (UserId, Invitation)| GroupInvitation {
        id: invitation.id().to_string(),
        by: by.to_string(),
        uses_left: usize::from(invitation.uses_max) - invitation.used_by().count(),
        expires_at: invitation.expires_at.0,
    };
    let invitations = open_invitations(&rest, &group, admins).await?;
    Ok(Json(GroupLinksResponse {
        link,
        invitations: invitations.into_iter().map(describe).collect(),
    }))
}

/// Revokes any admin's open invitation to a group. Only for admins.
///
/// Revokes the invitation for its other groups too. Accounts created with it remain.
#[utoipa::path(
    delete,
    path = "/v1/groups/{group}/invitations/{id}",
    operation_id = "revoke_group_invitation",
    tag = "invitations",
    params(
        ("group" = Group, Path, description = "Id of the group.", example = "XEQFQBPNY8S2KN2NMB33Y7"),
        ("id" = String, Path, description = "Id of the invitation.", example = "5d41402abc4b2a76"),
    ),
    responses((status = 204, description = "The invitation is revoked.")),
    extensions(("x-codes" = json!(["not_found", "forbidden"]))),
)]
pub(in crate::rest) async fn revoke(
    State(rest): State<Arc<Rest>>,
    Path((group, id)): Path<(String, String)>,
    Caller(by, _slot): Caller,
) -> Result<StatusCode, Problem> {
    let group = input::name("group", names::group(&group))?;
    let (admins, _) = admins_of(&rest, &group, by).await?;
    let all = open_invitations(&rest, &group, admins).await?;
    let Some((owner, _)) = all.iter().find(|(_, it)| it.id().to_string() == id) else {
        let detail = "no such open invitation; take its id from the list of the group's links";
        return Err(Problem::new(Code::NotFound, detail).of("id"));
    };
    invitations::revoke_for(&rest, owner, &id).await
}

/// Returns the admins of a group, and whether it has a link. Refuses a caller who is none of them.
async fn admins_of(
    rest: &Rest,
    group: &GroupId,
    by: UserId,
) -> Result<(Vec<UserId>, bool), Problem> {
    rest.rate_limits.search(&by)?;
    let details = rest.accounts.ask(group, DescribeGroup { by: by.clone() }).await;
    let details = details.map_err(|refusal| of_group(refusal, group))?;
    let has_link = details.has_link(rest.accounts.backend.now());
    let admins = details.info.members.into_iter().filter(|(_, admin)| *admin);
    let admins: Vec<UserId> = admins.map(|(user, _)| user).collect();
    if admins.contains(&by) { Ok((admins, has_link)) } else { Err(Refusal::NotAnAdmin.into()) }
}

async fn open_invitations(
    rest: &Rest,
    group: &GroupId,
    admins: Vec<UserId>,
) -> Result<Vec<(UserId, Invitation)>, Refusal> {
    if rest.inviters != Inviters::Users {
        return Ok(Vec::new());
    }
    let now = rest.accounts.backend.now();
    let of_admin = |admin: UserId| async move {
        let mut all = match rest.accounts.ask(&admin, ListInvitations).await {
            Err(Refusal::NotFound | Refusal::Gone) => Vec::new(),
            all => all?,
        };
        // People who have left can return by an invitation that has no use left.
        all.retain(|it| !it.is_revoked && now < it.expires_at);
        all.retain(|it| it.groups.iter().any(|(id, _)| id == group));
        Ok(all.into_iter().map(|it| (admin.clone(), it)).collect::<Vec<_>>())
    };
    stream::iter(admins).map(of_admin).buffered(AT_ONCE).try_concat().await
}
