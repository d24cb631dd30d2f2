//! Health checks: liveness and readiness, the same on the client and the admin listener.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::State;
use axum::http::Request;
use axum::middleware::from_fn;
use axum::{Json, Router};
use serde::Serialize;
use tokio::sync::watch;
use tower::Service;
use utoipa::ToSchema;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::middleware::request_context;
use super::problem::{Code, Problem};

/// Time that requests to a starting node wait for its start.
const START_WAIT: Duration = Duration::from_secs(5);

/// Reason in the answers of a starting node.
const STARTING: &str = "the node is starting: it opens its data directory";

/// Returns whether load balancers should send clients to this node, or the reason why not.
pub type Ready = Arc<dyn Fn() -> Result<(), String> + Send + Sync>;

/// Result of a health check.
#[derive(Serialize, ToSchema)]
struct HealthResponse {
    /// `ok` from `/healthz`, `ready` from `/readyz`.
    status: &'static str,
    /// `true` if the node was built without `--release`, and so is several times slower. Otherwise missing.
    #[serde(skip_serializing_if = "Option::is_none")]
    unoptimised: Option<bool>,
}

impl HealthResponse {
    fn new(status: &'static str) -> Json<Self> {
        Json(Self { status, unoptimised: crate::IS_UNOPTIMISED.then_some(true) })
    }
}

/// Routes `GET /healthz` and `GET /readyz`.
pub(crate) fn routes(ready: Ready) -> Router {
    api_routes().split_for_parts().0.with_state(ready)
}

/// The same routes with their OpenAPI descriptions, still without state.
pub(crate) fn api_routes() -> OpenApiRouter<Ready> {
    OpenApiRouter::new().routes(routes!(healthz)).routes(routes!(readyz))
}

/// Routes of a node that is still starting. Health checks are answered at once. All other requests
/// wait up to `START_WAIT` for the routes of the started node.
pub(crate) fn while_starting(started: watch::Receiver<Option<Router>>) -> Router {
    let refuse = async || Problem::new(Code::Unavailable, STARTING).after(Duration::from_secs(1));
    let refusing = Router::new().fallback(refuse).layer(from_fn(request_context));
    let wait = move |request: Request<Body>| {
        let (mut started, refusing) = (started.clone(), refusing.clone());
        async move {
            let mut routes = match tokio::time::timeout(START_WAIT, started.changed()).await {
                Ok(Ok(())) => started.borrow().clone().unwrap_or(refusing),
                Ok(Err(_)) | Err(_) => refusing,
            };
            routes.call(request).await
        }
    };
    routes(Arc::new(|| Err(STARTING.to_owned()))).layer(from_fn(request_context)).fallback(wait)
}

/// Liveness check: succeeds while the process is running.
#[utoipa::path(
    get,
    path = "/healthz",
    operation_id = "check_liveness",
    tag = "health",
    responses((status = 200, description = "The process runs.", body = HealthResponse)),
    security(()),
)]
async fn healthz() -> Json<HealthResponse> {
    HealthResponse::new("ok")
}

/// Readiness check: whether load balancers should send clients to this node.
///
/// A node becomes ready once its replicas have caught up. It is unready (503 `unavailable`, with
/// the reason in `detail`) while it is stopping, cannot reach the other nodes, or is unfit and
/// redirects its clients. Check again after a second.
#[utoipa::path(
    get,
    path = "/readyz",
    operation_id = "check_readiness",
    tag = "health",
    responses((status = 200, description = "The node can serve clients.", body = HealthResponse)),
    security(()),
    extensions(("x-codes" = json!(["unavailable"]))),
)]
async fn readyz(State(ready): State<Ready>) -> Result<Json<HealthResponse>, Problem> {
    match ready() {
        Ok(()) => Ok(HealthResponse::new("ready")),
        Err(reason) => Err(Problem::new(Code::Unavailable, reason).after(Duration::from_secs(1))),
    }
}
