//! Discovery: address and limits of the media service. The chat port has it, too.

use std::ops::Deref;
use std::sync::Arc;

use actors::ids::millis;
use axum::extract::State;
use axum::http::HeaderMap;
use axum::{Json, Router};
use serde::Serialize;
use utoipa::ToSchema;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::api::{Api, Code, Problem, SharedApi, input};
use crate::config::{Config, MediaAddress};
use crate::media::retention;

/// Address and limits of the media service.
#[derive(Debug, Clone, Serialize, ToSchema)]
pub struct Information {
    /// Address of the media service of this node. Paths such as `/v1/uploads` follow.
    #[schema(value_type = String, example = "http://127.0.0.1:8380")]
    url: Arc<str>,
    /// Maximum size of a file, in bytes.
    size_max: u64,
    /// Time for which a file is kept after its upload, in milliseconds.
    keep_ms: u64,
    /// URL that leads to the files of this node only.
    #[serde(skip)]
    alias: Option<String>,
}

impl Information {
    /// Returns the information about a node that runs the media service.
    #[must_use]
    pub fn new(config: &Config, address: &MediaAddress) -> Self {
        Self {
            url: address.url.as_str().into(),
            size_max: config.media.size_max,
            keep_ms: millis(retention(config)),
            alias: None,
        }
    }

    /// Lets clients that have reached this URL use it for files, too.
    pub(crate) fn with_alias(self, alias: Option<String>) -> Self {
        Self { alias, ..self }
    }

    /// Returns the URL of a path of the media service.
    pub(crate) fn address(&self, path: &str) -> String {
        format!("{}{path}", self.url)
    }
}

/// State of the route.
type RouteState = (SharedApi, Option<Information>);

/// Returns the route. `None`: this node runs without the media service.
pub(crate) fn routes(
    rest: &Arc<impl Deref<Target = Api> + Send + Sync + 'static>,
    information: Option<Information>,
) -> Router {
    routes_of(&(Arc::clone(rest) as SharedApi), information)
}

pub(in crate::media) fn routes_of(rest: &SharedApi, information: Option<Information>) -> Router {
    let routes = api_routes().split_for_parts().0;
    crate::api::in_common(routes, rest).with_state((Arc::clone(rest), information))
}

/// The same route with its OpenAPI description, still without state.
pub(crate) fn api_routes() -> OpenApiRouter<RouteState> {
    OpenApiRouter::new().routes(routes!(information))
}

/// Returns the URL of the media service.
///
/// A node without the service responds with 503 `unavailable`: ask another node.
#[utoipa::path(
    get,
    path = "/v1/media",
    operation_id = "get_media_service",
    tag = "files",
    responses((status = 200, description = "Address and limits.", body = Information)),
    extensions(("x-codes" = json!(["unavailable"]))),
)]
async fn information(
    State((rest, information)): State<RouteState>,
    headers: HeaderMap,
) -> Result<Json<Information>, Problem> {
    rest.user(&headers).await?;
    let for_client = |all: Information| match input::reached_url(&headers, all.alias.as_slice()) {
        Some(url) => Json(Information { url: url.into(), ..all }),
        None => Json(all),
    };
    information.map(for_client).ok_or_else(|| {
        let detail = "this node runs without the media service; ask another node";
        Problem::new(Code::Unavailable, detail)
    })
}
