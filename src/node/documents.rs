//! Documents: the OpenAPI documents of the two listeners, from the calls of all services.

use axum::routing::get;
use axum::{Json, Router};
use serde_json::Value;
use utoipa::OpenApi;

use crate::api::{health, problem};
use crate::{admin, media, rest};

/// Parts of the admin API's document that belong to no single call.
#[derive(OpenApi)]
#[openapi(
    info(
        title = "rookery admin API",
        description = "API for operators, at the `admin_listen` address of each node. Errors are problem documents (RFC 9457), \
            and times are milliseconds since the Unix epoch. Metrics and status need the token only if `admin.token` is set and the \
            address is not loopback.",
    ),
    servers((url = "/", description = "Server that this document was loaded from.")),
    tags(
        (name = "cluster", description = "Status, metrics and changes of the nodes."),
        (name = "actors", description = "Supervision trees."),
        (name = "accounts", description = "Accounts, invitations and the audit log."),
        (name = "moderation", description = "Reports and groups."),
        (name = "files", description = "Files of users, blocked files and lost files."),
        (name = "backup", description = "Internal calls of `rookery backup`."),
        (name = "health", description = "Health checks for load balancers and operators."),
    ),
    paths(admin_document),
    components(schemas(problem::Body<'_>)),
    security(("bearer" = [])),
)]
struct AdminApi;

/// Returns the OpenAPI document of all calls for clients, with the media service of `rookery dev`.
#[must_use]
pub fn client_api() -> Value {
    client_api_with("http://127.0.0.1:8380")
}

/// Returns that document with the address of another media service.
pub(super) fn client_api_with(media_url: &str) -> Value {
    let mut document = rest::openapi_with(media::client_calls());
    media::complete_calls(&mut document, media_url);
    document
}

/// Returns the route of the admin API's document.
pub(super) fn admin_routes() -> Router {
    Router::new().route("/admin/openapi.json", get(admin_document))
}

/// Returns the OpenAPI document of the admin API.
#[utoipa::path(
    get,
    path = "/admin/openapi.json",
    operation_id = "get_openapi_document",
    tag = "cluster",
    responses((status = 200, description = "OpenAPI 3.1 document.", body = Object)),
)]
async fn admin_document() -> Json<Value> {
    Json(admin_api())
}

/// Returns the OpenAPI document of all calls for operators.
pub(crate) fn admin_api() -> Value {
    let all = AdminApi::openapi()
        .merge_from(admin::calls())
        .merge_from(rest::operator_calls().into_openapi())
        .merge_from(media::operator_calls())
        .merge_from(health::api_routes().into_openapi());
    let mut document = rest::completed(all);
    document["components"]["securitySchemes"]["bearer"] =
        serde_json::json!({"type": "http", "scheme": "bearer", "description": "Admin token."});
    document
}
