//! One message: returns it, and erases it for everyone.

use std::sync::Arc;

use actors::ids::{Conversation, MessageId};
use actors::message::{EntryKind, Refusal};
use axum::Json;
use axum::extract::{Path, Query, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use serde::Deserialize;
use utoipa::IntoParams;

use super::Rest;
use super::authentication::Caller;
use super::history::{Message, exported};
use crate::api::{Code, Problem, input};
use crate::protocol::schemas::Mid;

/// Query parameter of the erasure.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct Scope {
    /// Must be `true`.
    #[param(value_type = String, required = true, pattern = "^true$", example = "true")]
    everyone: Option<String>,
}

/// Returns one message that the caller has sent or received.
///
/// Fails with 404 `not_found` if the caller's log has no such message.
#[utoipa::path(
    get,
    path = "/v1/messages/{mid}",
    operation_id = "get_message",
    tag = "messages",
    params(("mid" = Mid, Path, description = "Id of the message.", example = "01ARZ3NDEKTSV4RRFFQ69G5FAV")),
    responses((status = 200, description = "The message.", body = Message)),
    extensions(("x-codes" = json!(["not_found"]))),
)]
pub(super) async fn one(
    State(rest): State<Arc<Rest>>,
    Path(mid): Path<String>,
    Caller(user, _slot): Caller,
) -> Result<Response, Problem> {
    let mid = input::name("mid", MessageId::parse(&mid))?;
    let entry = rest.accounts.message(&user, mid).await?;
    let message = entry.as_ref().and_then(|entry| exported(entry, &user));
    message.map(|message| Json(message).into_response()).ok_or_else(|| no_such_message(mid))
}

/// Erases a message for everyone.
///
/// All copies lose their content, and devices get an `erased` event. Authors can erase a message
/// for 48 hours by default, and admins any message in their group. Idempotent.
#[utoipa::path(
    delete,
    path = "/v1/messages/{mid}",
    operation_id = "erase_message",
    tag = "messages",
    params(("mid" = Mid, Path, description = "Id of the message.", example = "01ARZ3NDEKTSV4RRFFQ69G5FAV"), Scope),
    responses((status = 204, description = "The message is erased.")),
    extensions(("x-codes" = json!(["not_found", "forbidden", "gone"]))),
)]
pub(super) async fn erase(
    State(rest): State<Arc<Rest>>,
    Path(mid): Path<String>,
    Query(Scope { everyone }): Query<Scope>,
    Caller(user, _slot): Caller,
) -> Result<Response, Problem> {
    let mid = input::name("mid", MessageId::parse(&mid))?;
    if everyone.as_deref() != Some("true") {
        return Err(Problem::field("everyone", "must be `true`"));
    }
    let conv = match rest.accounts.message(&user, mid).await?.map(|entry| entry.what) {
        Some(EntryKind::Sent { conv, .. }) => conv,
        Some(EntryKind::GroupMessage { group, .. }) => Conversation::Group(group),
        Some(_) => return Err(Refusal::MayNotErase.into()),
        None => return Err(no_such_message(mid)),
    };
    match rest.accounts.backend.erase(&user, &conv, mid, rest.accounts.timeout).await {
        Ok(()) => Ok(StatusCode::NO_CONTENT.into_response()),
        Err(Refusal::NotFound) => Err(no_such_message(mid)),
        Err(refusal) => Err(refusal.into()),
    }
}

fn no_such_message(mid: MessageId) -> Problem {
    let detail = format!("no such message in the conversations of this user: {mid}");
    Problem::new(Code::NotFound, detail).of("mid")
}
