//! Admin API: metrics, health, cluster status and accounts for operators, on a listener of its own.
//!
//! Owns      the metrics recorder.
//! Promises  metrics and status come from local state. The status waits at most a second for a count
//!           of the files, and `/admin/where` asks a shard leader.
//!           Accounts always need the admin token (`guard`).
//! Never     encrypts, so it listens on loopback by default.
//! Fails by  showing the last known state of unreachable nodes, marked `down`.

mod actor_tree;
mod alerts;
mod audit_log;
mod backup;
mod backup_schedule;
mod certificates;
mod clock_steps;
mod cluster_problems;
mod damage;
mod departure;
mod drain;
pub(crate) mod explain;
pub(crate) mod first_start;
mod full_disks;
pub(crate) mod groups;
mod guard;
mod heartbeat;
mod hints;
pub mod join;
mod json_register;
mod metric_descriptions;
mod metrics_recorder;
mod missing_files;
mod next_level;
mod nodes;
mod nodes_view;
mod rollback;
mod safety;
mod scrub;
mod send_check;
pub(crate) mod set_aside;
mod settled_view;
mod storage_warnings;
#[cfg(test)]
mod tests;
mod token;
mod unfit_nodes;
mod usage;
pub(crate) mod users;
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
use utoipa::OpenApi;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::accounts::Pending;
use crate::api::{Code, Problem, SharedApi, audited, finish, health};
use guard::{Subject, guard};

pub(crate) use actor_tree::owner_routes as actor_routes;
pub use actor_tree::{ActorBranch, ActorTrees, ActorView, NodeActors, OwnerActors};
pub use alerts::{Alerts, AlertsView};
pub use backup::BackupView;
pub(crate) use backup::Backups;
pub use backup_schedule::{
    BackupBucket, BackupRun, BackupSchedule, BackupStatus, NewBackupSchedule,
};
pub use certificates::CertificateView;
pub(crate) use clock_steps::ClockSteps;
pub(crate) use cluster_problems::at_risk;
pub use cluster_problems::{joining, leaderless, lost_majority, lost_without, missing, needed};
pub use damage::is_stopped_by_damage;
pub(crate) use damage::problems as damage_problems;
pub(crate) use drain::drain_routes;
pub use drain::{Drain, StopInProgress};
pub(crate) use guard::Guard;
pub(crate) use heartbeat::Heartbeat;
pub(crate) use hints::Hints;
pub use metrics_recorder::{Recorder, RecorderTaken};
pub use next_level::NextLevelView;
pub(crate) use next_level::{NextLevel, levels_at_start};
pub use nodes::Nodes;
pub use nodes_view::{MemberState, MemberView, NodesChange, NodesView, PlanView};
pub use rollback::RenewalView;
pub(crate) use rollback::Rollback;
pub use safety::{DomainView, LossView, record_type, warnings};
pub(crate) use safety::{outdated_address, proxy_warning, relay_warning};
pub(crate) use scrub::routes as scrub_routes;
pub use scrub::{NodeScrubView, ScrubRequest, ScrubView};
pub(crate) use send_check::SendCheck;
pub(crate) use storage_warnings::storage_warnings;
pub use token::AdminTokens;
pub use usage::{UsageView, UserUsage};
pub use view::{
    BadLinkView, ClusterView, FilesView, LevelView, MetricsView, MissingView, NodeState, NodeView,
    Part, ProblemView, ReplicaView, SessionView, ShardView, UnfitView, WhereQuery, WhereView,
};
pub(crate) use zones::add_zones;
pub use zones::{ZoneView, zone_lines};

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
pub(crate) fn routes(
    observed: Arc<dyn StatusSource>,
    recorder: Recorder,
    accounts: SharedApi,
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
        .route("/admin/actors", get(actor_tree::tree))
        .with_state(admin);
    let changes = account_calls().split_for_parts().0.with_state(accounts).merge(others);
    let routes = guarded(Subject::Metrics, metrics)
        .merge(guarded(Subject::Status, status))
        .merge(guarded(Subject::Accounts, changes).route_layer(from_fn(audited)))
        .merge(health::routes(Arc::new(move || watched.ready())));
    finish(routes)
}

/// Returns the calls about accounts and groups, with their OpenAPI descriptions.
pub(crate) fn account_calls() -> OpenApiRouter<SharedApi> {
    OpenApiRouter::new()
        .routes(routes!(users::list, users::add))
        .routes(routes!(users::show, users::erase))
        .routes(routes!(users::password))
        .routes(routes!(users::mail))
        .routes(routes!(users::lock))
        .routes(routes!(users::unlock))
        .routes(routes!(users::log_out))
        .routes(routes!(users::remove_device))
        .routes(routes!(explain::explain))
        .routes(routes!(audit_log::list))
        .routes(routes!(usage::show))
        .routes(routes!(departure::offboard))
        .routes(routes!(departure::list_files, departure::delete_files))
        .routes(routes!(groups::list))
        .routes(routes!(groups::show, groups::close))
        .routes(routes!(groups::appoint))
        .routes(routes!(groups::remove))
}

/// Calls about the cluster.
#[derive(OpenApi)]
#[openapi(paths(
    metrics,
    cluster,
    whereabouts,
    actor_tree::tree,
    actor_tree::find,
    actor_tree::crash,
    drain::begin,
    drain::undo,
    scrub::begin,
    scrub::show,
    nodes::list,
    nodes::plan,
    nodes::change,
    backup::begin,
    backup::step,
    backup::complete,
    backup::report,
    backup::schedule,
    backup::set_schedule,
    backup::end_schedule,
    alerts::list,
    alerts::add,
    alerts::remove,
    heartbeat::set,
    heartbeat::end,
    next_level::restart,
    next_level::finish,
    rollback::renew,
    join::invite,
))]
struct ClusterCalls;

/// Returns the OpenAPI descriptions of this module's calls.
pub(crate) fn calls() -> utoipa::openapi::OpenApi {
    ClusterCalls::openapi().merge_from(account_calls().into_openapi())
}

/// Returns nodes, shards and problems, as seen by this node.
///
/// `rookery status` shows this response as a table. `missing` explains why the cluster is
/// incomplete, and `losses` what the loss of each machine would cause. Waits up to a second for
/// leader elections.
#[utoipa::path(
    get,
    path = "/admin/cluster",
    operation_id = "show_cluster",
    tag = "cluster",
    responses((status = 200, description = "The status.", body = ClusterView)),
)]
async fn cluster(State(admin): State<Arc<Admin>>) -> Json<ClusterView> {
    let asked = actors::clock::monotonic();
    admin.observed.count_files().await;
    let view = settled_view::settled(asked, || admin.observed.cluster()).await;
    Json(ClusterView { losses: safety::losses(&view), ..view })
}

/// Returns shard, leader, replicas and sockets of a user or a group.
#[utoipa::path(
    get,
    path = "/admin/where",
    operation_id = "locate",
    tag = "cluster",
    params(
        ("user" = Option<String>, Query, description = "Name of a user."),
        ("group" = Option<String>, Query, description = "Id of a group, instead of `user`."),
    ),
    responses((status = 200, description = "The placement.", body = WhereView)),
)]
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

/// Returns the metrics of this node for Prometheus.
#[utoipa::path(
    get,
    path = "/metrics",
    operation_id = "show_metrics",
    tag = "cluster",
    responses((
        status = 200,
        description = "The metrics.",
        body = String, content_type = "text/plain",
    )),
)]
async fn metrics(State(admin): State<Arc<Admin>>) -> Response {
    let kind = "text/plain; version=0.0.4; charset=utf-8";
    ([(CONTENT_TYPE, kind)], admin.recorder.render()).into_response()
}
