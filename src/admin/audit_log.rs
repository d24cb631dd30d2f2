//! Audit log for operators: the newest events of this node.

use actors::ids::UserId;
use axum::Json;
use axum::extract::Query;
use serde::Deserialize;

use super::users::PAGE_MAX;
use crate::api::{Code, Problem, input};
use crate::audit::{self, EventPage, Filter};

/// Default number of events in one page.
const PAGE_USUAL: usize = 100;

/// Query parameters of the list.
#[derive(Deserialize)]
pub(super) struct EventQuery {
    user: Option<String>,
    by: Option<String>,
    before: Option<u64>,
    limit: Option<usize>,
}

/// Returns events from the audit log of this node, newest first.
///
/// Reads only the current log file. Each request scans 1 MiB, so a page can be empty even if more
/// follow.
#[utoipa::path(
    get,
    path = "/admin/audit",
    operation_id = "list_events",
    tag = "accounts",
    params(
        ("user" = Option<String>, Query, description = "Only events about this user."),
        ("by" = Option<String>, Query, description = "Only events by `user` or `operator`."),
        ("before" = Option<u64>, Query, description = "Value of `next` from the previous page."),
        ("limit" = Option<usize>, Query, description = "Page size, 1 to 500."),
    ),
    responses((status = 200, description = "One page.", body = EventPage)),
)]
pub(super) async fn list(
    Query(EventQuery { user, by, before, limit }): Query<EventQuery>,
) -> Result<Json<EventPage>, Problem> {
    if let Some(user) = &user {
        input::name("user", UserId::parse(user))?;
    }
    if !matches!(by.as_deref(), None | Some("user" | "operator")) {
        return Err(Problem::field("by", "must be `user` or `operator`"));
    }
    let filter = Filter { user, by, before, limit: limit.unwrap_or(PAGE_USUAL).clamp(1, PAGE_MAX) };
    let read = tokio::task::spawn_blocking(move || audit::read(&filter)).await;
    read.map_err(|_| Problem::internal())?.map(Json).map_err(|error| {
        let detail = format!(
            "cannot read the audit log: {error}; check `admin.audit_log`, and send SIGHUP after a \
             rotation"
        );
        Problem::new(Code::Unavailable, detail)
    })
}
