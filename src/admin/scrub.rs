//! Scrub on request: makes all nodes read their stored state at once, and shows their progress.

use actors::damage::Finding;
use actors::router::Router;
use axum::extract::{RawQuery, State};
use axum::routing::get;
use axum::{Json, Router as Routes};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{ProblemView, damage};

/// Progress of the scrubs, and the damage that is not repaired yet.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct ScrubView {
    /// Number of shards that each node goes through.
    pub shards: u16,
    /// Nodes that report their progress.
    pub nodes: Vec<NodeScrubView>,
    /// Names of the nodes that are down, or run a version before 0.6.0.
    pub silent: Vec<String>,
    /// Damage that is not repaired yet.
    pub damage: Vec<ProblemView>,
    /// Whether other replicas may still repair some of the damage.
    pub repairing: bool,
}

/// Scrub of one node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct NodeScrubView {
    /// Name of the node.
    pub name: String,
    /// Number of the newest request that the node has started.
    pub request: u64,
    /// Shard that the node is reading. `None` between two passes.
    pub shard: Option<u16>,
    /// Number of findings since the start of the node, including repaired ones.
    pub found: u64,
    /// Number of replicas that the node has read, but could not compare with the others.
    pub uncompared: usize,
    /// Error that keeps the scrub from continuing. The node retries by itself.
    pub error: Option<String>,
}

/// Accepted request for a scrub.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct ScrubRequest {
    /// Number of the request. A node is done when it reports at least this number, and no `shard`.
    pub request: u64,
}

/// Returns the calls about the scrub. They check no token: the caller adds this.
pub(crate) fn routes(router: Router) -> Routes {
    Routes::new().route("/admin/verify", get(show).post(begin)).with_state(router)
}

/// Starts a full-speed scrub of the stored state on all nodes.
#[utoipa::path(
    post,
    path = "/admin/verify",
    operation_id = "verify",
    tag = "cluster",
    params((
        "retry" = Option<String>, Query,
        description = "Also restarts the shards that a poison entry has stopped. Takes no value.",
    )),
    responses((status = 200, description = "The scrub is requested.", body = ScrubRequest)),
)]
async fn begin(State(router): State<Router>, RawQuery(query): RawQuery) -> Json<ScrubRequest> {
    let retries = query.is_some_and(|query| query.split('&').any(|option| option == "retry"));
    Json(ScrubRequest { request: router.request_scrub(retries) })
}

/// Returns the progress of the scrubs, and all known damage.
#[utoipa::path(
    get,
    path = "/admin/verify",
    operation_id = "show_verification",
    tag = "cluster",
    responses((status = 200, description = "The progress.", body = ScrubView)),
)]
async fn show(State(router): State<Router>) -> Json<ScrubView> {
    let (map, reports) = (router.map(), router.damage());
    let nodes = reports.iter().map(|(node, report)| NodeScrubView {
        name: map.name(*node),
        request: report.requests.verify,
        shard: report.scrubbing.map(|shard| shard.0),
        found: report.found,
        uncompared: report.uncompared.len(),
        error: report.scrub_error.clone(),
    });
    let silent = map.nodes.keys().filter(|node| !reports.contains_key(node));
    let mut findings = reports.values().flat_map(|report| &report.shards);
    Json(ScrubView {
        shards: router.shards(),
        nodes: nodes.collect(),
        silent: silent.map(|node| map.name(*node)).collect(),
        damage: damage::problems(&router),
        repairing: findings.any(|(shard, finding)| {
            let running = map.voters(*shard).iter().filter(|node| router.is_up(**node));
            running.count() > 1
                && !matches!(finding, Finding::Poisoned(_))
                && !damage::is_stuck(&router, &reports, *shard)
        }),
    })
}
