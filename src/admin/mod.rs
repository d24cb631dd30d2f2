//! Admin API: metrics, health, cluster status and accounts for operators, on a listener of its own.
//!
//! Owns      the metrics recorder.
//! Promises  metrics and status come from local state. The status waits at most a second for a count
//!           of the files, and `/admin/where` asks a shard leader.
//!           Accounts always need the admin token (`guard`).
//! Never     encrypts, so it listens on loopback by default.
//! Fails by  showing the last known state of unreachable nodes, marked `down`.

mod backup;
mod certificates;
mod cluster_problems;
mod drain;
mod guard;
mod metric_descriptions;
mod metrics_recorder;
mod missing_files;
mod nodes;
mod nodes_view;
mod settled_view;
#[cfg(test)]
mod tests;
mod token;
mod unfit_nodes;
mod view;
mod zones;

use std::sync::Arc;

use actors::ids::{GroupId, UserId};
use actors::message::Refusal;
use axum::extract::{RawQuery, State};
use axum::http::header::CONTENT_TYPE;
use axum::middleware::{from_fn, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Json, Router};

use crate::rest::{Code, Pending, Problem, Rest, audited, finish, health_routes, operator_routes};
use guard::{Subject, guard};

pub use backup::{BackupView, Backups};
pub use certificates::CertificateView;
pub use cluster_problems::{
    at_risk, joining, leaderless, lost_majority, lost_without, missing, needed,
};
pub use drain::{Drain, StopInProgress, drain_routes};
pub use guard::Guard;
pub use metrics_recorder::{Recorder, RecorderTaken};
pub use nodes::Nodes;
pub use nodes_view::{MemberState, MemberView, NodesChange, NodesView, PlanView};
pub use token::AdminTokens;
pub use view::{
    BadLinkView, ClusterView, FilesView, LevelView, MetricsView, MissingView, NodeState, NodeView,
    Part, ProblemView, ReplicaView, SessionView, ShardView, UnfitView, WhereQuery, WhereView,
};
pub use zones::{ZoneView, add_zones, zone_lines};

/// Access to the state of the node.
pub trait StatusSource: Send + Sync {
    /// Returns the status of the cluster as known to this node.
    fn cluster(&self) -> ClusterView;
    /// Counts the copies of the files again. Returns after at most a second, also without a result.
    fn count_files(&self) -> Pending<'_, ()>;
    /// Finds the shard and the replicas of a user or group, and the sockets of the user.
    fn where_is(&self, whom: WhereQuery) -> Pending<'_, Result<WhereView, Refusal>>;
    /// Returns whether load balancers should send clients to this node, or the reason why not.
    fn ready(&self) -> Result<(), String>;
}

struct Admin {
    observed: Arc<dyn StatusSource>,
    recorder: Recorder,
}

/// Returns the routes of the admin listener. `others` are calls of other services that need the admin
/// token.
pub fn router(
    observed: Arc<dyn StatusSource>,
    recorder: Recorder,
    accounts: Arc<Rest>,
    others: Router,
    rules: Guard,
) -> Router {
    let (watched, rules) = (observed.clone(), Arc::new(rules));
    let guarded = |subject, routes: Router| {
        routes.route_layer(from_fn_with_state((Arc::clone(&rules), subject), guard))
    };
    let admin = Arc::new(Admin { observed, recorder });
    let metrics = Router::new().route("/metrics", get(metrics)).with_state(Arc::clone(&admin));
    let status = Router::new()
        .route("/admin/cluster", get(cluster))
        .route("/admin/where", get(whereabouts))
        .with_state(admin);
    let changes = operator_routes(accounts).merge(others);
    let routes = guarded(Subject::Metrics, metrics)
        .merge(guarded(Subject::Status, status))
        .merge(guarded(Subject::Accounts, changes).route_layer(from_fn(audited)))
        .merge(health_routes(Arc::new(move || watched.ready())));
    finish(routes)
}

/// `GET /admin/cluster`
async fn cluster(State(admin): State<Arc<Admin>>) -> Json<ClusterView> {
    let asked = actors::clock::monotonic();
    admin.observed.count_files().await;
    Json(settled_view::settled(asked, || admin.observed.cluster()).await)
}

/// `GET /admin/where?user=` or `?group=`
async fn whereabouts(
    State(admin): State<Arc<Admin>>,
    RawQuery(query): RawQuery,
) -> Result<Json<WhereView>, Problem> {
    let whom = whom(query.as_deref().unwrap_or_default())?;
    Ok(Json(admin.observed.where_is(whom).await?))
}

/// Parses the query. Valid names need no percent encoding, so none is decoded.
fn whom(query: &str) -> Result<WhereQuery, Problem> {
    for pair in query.split('&') {
        match pair.split_once('=') {
            Some(("user", name)) => return Ok(WhereQuery::User(UserId::parse(name)?)),
            Some(("group", name)) => return Ok(WhereQuery::Group(GroupId::parse(name)?)),
            _ => {}
        }
    }
    Err(Problem::new(Code::BadRequest, "missing parameter: add `?user=NAME` or `?group=NAME`"))
}

/// `GET /metrics`
async fn metrics(State(admin): State<Arc<Admin>>) -> Response {
    let kind = "text/plain; version=0.0.4; charset=utf-8";
    ([(CONTENT_TYPE, kind)], admin.recorder.render()).into_response()
}
