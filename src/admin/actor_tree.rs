//! Actor tree: the supervision trees of all nodes, and the actors of one user or group.
//!
//! The trees come from the metrics that the nodes report to each other every second.

use std::sync::Arc;
use std::time::Duration;

use actors::ActorKind;
use actors::ids::UserId;
use actors::message::Refusal;
use actors::packet::FindActors;
use actors::router::Router as Cluster;
use axum::extract::{RawQuery, State};
use axum::routing::{get, post};
use axum::{Json, Router};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Admin, MetricsView, NodeState, NodeView, WhereQuery, whom};
use crate::api::{Code, Problem};

/// Time in which the leader of a shard must answer.
const PATIENCE: Duration = Duration::from_secs(5);

/// Supervision trees of all nodes.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ActorTrees {
    /// The nodes.
    pub nodes: Vec<NodeActors>,
}

/// Supervision trees of one node.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct NodeActors {
    /// Name of the node.
    pub name: String,
    /// State of the node.
    pub state: NodeState,
    /// Actors without a supervisor. Empty if the node is down, or runs an older release.
    pub actors: Vec<ActorBranch>,
}

/// All actors of one kind on a node.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ActorBranch {
    /// Kind of the actors, as in the metrics.
    pub kind: String,
    /// Number of running actors.
    pub running: u64,
    /// Number of failures since the node started. A failed actor restarts immediately or on demand.
    pub restarts: u64,
    /// Supervised actors.
    #[schema(no_recursion)]
    pub children: Vec<ActorBranch>,
}

/// Actors of one user or group.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct OwnerActors {
    /// Shard of the user or group.
    pub shard: u16,
    /// Node that leads the shard, and runs the actors. `null` if it has just failed.
    pub node: Option<String>,
    /// Running actors. Idle mailboxes and groups have none.
    pub actors: Vec<ActorView>,
}

/// One actor.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ActorView {
    /// `user`, `mailbox` or `group`.
    pub kind: String,
    /// Id on its node. A restarted actor has a new one. `null` for an idle user, whose state waits
    /// without an actor.
    pub id: Option<u64>,
}

/// The cluster, and whether this node accepts the order to crash actors.
type Orders = (Cluster, bool);

/// Returns the calls about one user or group. They check no token: the caller adds this.
pub(crate) fn owner_routes(cluster: Cluster, accepts_crashes: bool) -> Router {
    Router::new()
        .route("/admin/actors/find", get(find))
        .route("/admin/actors/crash", post(crash))
        .with_state((cluster, accepts_crashes))
}

/// Returns the supervision trees of all nodes.
#[utoipa::path(
    get,
    path = "/admin/actors",
    operation_id = "show_actors",
    tag = "actors",
    responses((status = 200, description = "The trees.", body = ActorTrees)),
)]
pub(super) async fn tree(State(admin): State<Arc<Admin>>) -> Json<ActorTrees> {
    let of_node = |NodeView { name, state, metrics, .. }| {
        let metrics = metrics.filter(|_| state != NodeState::Down);
        let actors = metrics.map(|metrics| branches(None, &metrics)).unwrap_or_default();
        NodeActors { name, state, actors }
    };
    Json(ActorTrees { nodes: admin.observed.cluster().nodes.into_iter().map(of_node).collect() })
}

/// Finds the actors of a user or a group.
#[utoipa::path(
    get,
    path = "/admin/actors/find",
    operation_id = "find_actors",
    tag = "actors",
    params(
        ("user" = Option<String>, Query, description = "Name of a user."),
        ("group" = Option<String>, Query, description = "Id of a group, instead of `user`."),
    ),
    responses((status = 200, description = "The actors.", body = OwnerActors)),
    extensions(("x-codes" = json!(["not_found"]))),
)]
async fn find(
    State((cluster, _)): State<Orders>,
    RawQuery(query): RawQuery,
) -> Result<Json<OwnerActors>, Problem> {
    ask(&cluster, query, FindActors { crash: false }).await
}

/// Crashes the actors of a user or a group. Only `rookery dev` and test clusters accept this.
#[utoipa::path(
    post,
    path = "/admin/actors/crash",
    operation_id = "crash_actors",
    tag = "actors",
    params(
        ("user" = Option<String>, Query, description = "Name of a user."),
        ("group" = Option<String>, Query, description = "Id of a group, instead of `user`."),
    ),
    responses((status = 200, description = "The crashed actors.", body = OwnerActors)),
    extensions(("x-codes" = json!(["not_found"]))),
)]
async fn crash(
    State((cluster, accepts_crashes)): State<Orders>,
    RawQuery(query): RawQuery,
) -> Result<Json<OwnerActors>, Problem> {
    if !accepts_crashes {
        let detail = "only test clusters crash actors on request; start one with `rookery dev`";
        return Err(Problem::new(Code::Forbidden, detail));
    }
    ask(&cluster, query, FindActors { crash: true }).await
}

async fn ask(
    cluster: &Cluster,
    query: Option<String>,
    request: FindActors,
) -> Result<Json<OwnerActors>, Problem> {
    let (field, owner) = match whom(query.as_deref().unwrap_or_default())? {
        WhereQuery::User(user) => ("user", user),
        WhereQuery::Group(group) => ("group", UserId::of_group(&group)),
    };
    let found =
        cluster.request(&owner, request, PATIENCE).await.map_err(|refusal| match refusal {
            Refusal::NotFound => {
                let detail = format!(
                    "no such {field}; `rookery user list` and `rookery groups list` show them"
                );
                Problem::new(Code::NotFound, detail).of(field)
            }
            refusal => refusal.into(),
        })?;
    let shard = cluster.shard_of(&owner);
    let node = cluster.leader(shard).map(|(_, node)| cluster.map().name(node));
    let actors = found.iter().map(|it| ActorView { kind: it.kind.name().to_owned(), id: it.id });
    Ok(Json(OwnerActors { shard: shard.0, node, actors: actors.collect() }))
}

/// Returns the actors of a supervisor. Leaves out the kinds that a node does not report.
fn branches(supervisor: Option<ActorKind>, metrics: &MetricsView) -> Vec<ActorBranch> {
    let branch = |kind: ActorKind| {
        let value = |name| {
            Some(*metrics.values.get(&format!("{name}{{kind=\"{}\"}}", kind.name()))? as u64)
        };
        Some(ActorBranch {
            kind: kind.name().to_owned(),
            running: value("rookery_actors")?,
            restarts: value("rookery_actor_failures_total")?,
            children: branches(Some(kind), metrics),
        })
    };
    ActorKind::all().filter(|kind| kind.supervisor() == supervisor).filter_map(branch).collect()
}
