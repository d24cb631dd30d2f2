//! OpenAPI descriptions of the calls about files.

use serde_json::{Value, json};
use utoipa::OpenApi;

use super::{discovery, downloads, export, losses, put, takedown, tus};

/// Calls on the media port.
#[derive(OpenApi)]
#[openapi(paths(
    tus::create,
    tus::head,
    tus::patch,
    tus::delete,
    put::put,
    downloads::get,
    downloads::keep,
    downloads::link,
))]
struct Calls;

/// Calls on the admin listener.
#[derive(OpenApi)]
#[openapi(paths(
    takedown::block,
    losses::list,
    losses::forget,
    export::directories,
    export::files,
    export::piece,
    super::audit_logs::piece,
))]
struct OperatorCalls;

/// Returns the calls for operators.
pub(crate) fn operator_calls() -> utoipa::openapi::OpenApi {
    OperatorCalls::openapi()
}

/// Returns the calls for clients.
pub(crate) fn client_calls() -> utoipa::openapi::OpenApi {
    discovery::api_routes().into_openapi().merge_from(Calls::openapi())
}

/// Lets the calls of the media service in a finished document name its address.
pub(crate) fn add_servers(document: &mut Value) {
    let servers = json!([{
        "url": "{media}",
        "description": "Media service. `GET /v1/media` returns its address.",
        "variables": {"media": {"default": "http://127.0.0.1:8380"}},
    }]);
    for path in Calls::openapi().paths.paths.keys() {
        let operations = document["paths"][path].as_object_mut();
        for (_, operation) in operations.into_iter().flatten() {
            operation["servers"] = servers.clone();
        }
    }
}
