//! Presence: online status and last-seen time of a user.

use std::sync::Arc;

use actors::ids::UserId;
use actors::packet::{GetPresence, Presence};
use axum::Json;
use axum::extract::{Path, State};
use axum::http::header::CACHE_CONTROL;
use axum::response::{IntoResponse, Response};
use serde::Serialize;
use utoipa::ToSchema;

use super::authentication::Caller;
use super::{Rest, people};
use crate::api::problem::of_user;
use crate::api::{Problem, input};
use crate::protocol::schemas::User;

/// Online status of a user, as the caller may see it.
#[derive(Serialize, ToSchema)]
struct PresenceResponse {
    /// Name of the user.
    #[schema(value_type = User)]
    user: String,
    /// Whether a device of the user is connected.
    online: bool,
    /// Time at which a device of the user was last connected, in milliseconds since the Unix epoch,
    /// accurate to 30 seconds. `null` if the time is unknown or hidden from the caller.
    #[schema(required = true)]
    last_seen_ms: Option<u64>,
}

/// Returns whether a user is online, and when the user was last online.
///
/// A hidden status appears as `online: false` and `last_seen_ms: null`. For live updates, use
/// `watch` on the WebSocket.
#[utoipa::path(
    get,
    path = "/v1/users/{user}/presence",
    operation_id = "get_presence",
    tag = "users",
    params(("user" = User, Path, description = "Name of the user.", example = "bob")),
    responses((status = 200, description = "The online status of the user.", body = PresenceResponse)),
    extensions(("x-codes" = json!(["not_found"]))),
)]
pub(super) async fn get(
    State(rest): State<Arc<Rest>>,
    Path(user): Path<String>,
    Caller(by, _slot): Caller,
) -> Result<Response, Problem> {
    let user = input::name("user", UserId::parse(&user))?;
    let question = GetPresence { by: by.clone() };
    let asked = rest.accounts.ask(&user, question);
    let (asked, hides) = tokio::join!(asked, people::hides(&rest, &by));
    let rows = asked.map_err(|refusal| of_user(refusal, &user))?;

    let Some((_, presence)) = rows.into_iter().next() else { return Err(Problem::internal()) };
    let presence = if hides? && by != user { Presence::default() } else { presence };
    let presence = PresenceResponse {
        user: user.to_string(),
        online: presence.online,
        last_seen_ms: presence.last_seen.map(|at| at.0),
    };
    Ok(([(CACHE_CONTROL, "no-store")], Json(presence)).into_response())
}
