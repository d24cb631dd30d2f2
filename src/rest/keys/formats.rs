//! Formats: finds the members of a group whose devices still encrypt for bots that only write.

use std::sync::Arc;

use actors::message::Refusal;
use actors::packet::{GetFormats, GetGroup};
use axum::Json;
use axum::extract::{Path, State};
use futures_util::stream::{self, StreamExt, TryStreamExt};
use serde::Serialize;
use utoipa::ToSchema;

use crate::api::{Problem, input};
use crate::protocol::names;
use crate::protocol::schemas::{Group, User};
use crate::rest::authentication::Caller;
use crate::rest::{Rest, groups};

/// Number of key directories that are asked at the same time.
const ASKED_AT_ONCE: usize = 64;

/// Members with an outdated device.
#[derive(Serialize, ToSchema)]
pub(in crate::rest) struct OutdatedMembersResponse {
    /// Names of the members, in the order in which they joined.
    #[schema(value_type = Vec<User>)]
    users: Vec<String>,
}

/// Lists the group members who have a device with format 1. Only for members.
///
/// Such a device also encrypts for write-only bots. Counts only devices that are in their chain and
/// have key packages, and never lists a write-only bot.
#[utoipa::path(
    get,
    path = "/v1/groups/{group}/outdated",
    operation_id = "list_outdated_members",
    tag = "keys",
    params(("group" = Group, Path, description = "Id of the group.", example = "XEQFQBPNY8S2KN2NMB33Y7")),
    responses((status = 200, description = "The members.", body = OutdatedMembersResponse)),
    extensions(("x-codes" = json!(["not_found", "forbidden"]))),
)]
pub(in crate::rest) async fn outdated(
    State(rest): State<Arc<Rest>>,
    Path(group): Path<String>,
    Caller(by, _slot): Caller,
) -> Result<Json<OutdatedMembersResponse>, Problem> {
    let (accounts, group) = (&rest.accounts, input::name("group", names::group(&group))?);
    let found = accounts.ask(&group, GetGroup { by: by.clone() }).await;
    let (_, info, _) = found.map_err(|refusal| groups::of_group(refusal, &group))?;
    rest.rate_limits.formats(&by, info.members.len())?;
    let members = stream::iter(info.members).map(|(user, _)| async move {
        let is_outdated = accounts.ask(&user, GetFormats).await?.is_outdated;
        Ok::<_, Refusal>(is_outdated.then(|| user.to_string()))
    });
    let users: Vec<Option<String>> = members.buffered(ASKED_AT_ONCE).try_collect().await?;
    Ok(Json(OutdatedMembersResponse { users: users.into_iter().flatten().collect() }))
}
