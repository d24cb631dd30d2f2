//! Drain: an operator moves everything from this node to the others, or takes it back.

use std::sync::Arc;

use axum::Router;
use axum::extract::{RawQuery, State};
use axum::http::StatusCode;
use axum::routing::post;

use super::{ClusterView, NodeState, NodeView, StatusSource, needed};
use crate::api::{Code, Problem};

/// Drain of a running node.
pub trait Drain: Send + Sync {
    /// Moves load balancers, shard leaderships and clients to the other nodes. Returns at once.
    fn begin(self: Arc<Self>);
    /// Accepts clients and leaderships again. Clients that were told to leave still do.
    ///
    /// # Errors
    /// The node is stopping.
    fn undo(&self) -> Result<(), StopInProgress>;
}

/// The node is stopping, so its drain cannot be undone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StopInProgress;

type Node = (Arc<dyn StatusSource>, Arc<dyn Drain>);

/// Returns the calls about the drain. They check no token: the caller adds this.
pub(crate) fn drain_routes<O: StatusSource + 'static, D: Drain + 'static>(
    observed: &Arc<O>,
    drain: &Arc<D>,
) -> Router {
    let node: Node = (Arc::clone(observed) as _, Arc::clone(drain) as _);
    Router::new().route("/admin/drain", post(begin).delete(undo)).with_state(node)
}

/// Drains this node: moves its shard leaderships and clients to the others.
#[utoipa::path(
    post,
    path = "/admin/drain",
    operation_id = "drain",
    tag = "cluster",
    params((
        "anyway" = Option<String>, Query,
        description = "Drains the node even if the cluster needs it. Takes no value.",
    )),
    responses((status = 202, description = "The drain has begun.")),
    extensions(("x-codes" = json!(["conflict"]))),
)]
async fn begin(
    State((observed, drain)): State<Node>,
    RawQuery(query): RawQuery,
) -> Result<StatusCode, Problem> {
    let is_forced = query.is_some_and(|query| query.split('&').any(|option| option == "anyway"));
    for _ in 0..ClusterView::COUNT_WAITS_MAX {
        observed.count_files().await;
        if is_forced || !observed.cluster().is_counting() {
            break;
        }
    }
    let view = observed.cluster();
    let takes_over = |node: &NodeView| node.name != view.node && node.state == NodeState::Up;
    let can_move = view.nodes.iter().any(takes_over);
    if let Some((reason, remedy)) = needed(&view, &view.node).filter(|_| !is_forced || !can_move) {
        let detail = match can_move {
            true => format!("{reason}: {remedy}. `drain --anyway` drains it nevertheless"),
            false => format!("no other node accepts the clients of node {}: {remedy}", view.node),
        };
        return Err(Problem::new(Code::Conflict, detail));
    }
    drain.begin();
    Ok(StatusCode::ACCEPTED)
}

/// Ends a drain.
#[utoipa::path(
    delete,
    path = "/admin/drain",
    operation_id = "undo_drain",
    tag = "cluster",
    responses((status = 204, description = "The node accepts clients.")),
    extensions(("x-codes" = json!(["conflict"]))),
)]
async fn undo(State((_, drain)): State<Node>) -> Result<StatusCode, Problem> {
    let stopping =
        |StopInProgress| Problem::new(Code::Conflict, "the node is stopping; start it again");
    drain.undo().map_err(stopping)?;
    Ok(StatusCode::NO_CONTENT)
}
