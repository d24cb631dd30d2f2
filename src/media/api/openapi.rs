//! OpenAPI descriptions of the calls about files.

use serde_json::{Value, json};
use utoipa::OpenApi;

use super::{discovery, downloads, export, losses, put, recovery, takedown, tus, verification};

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
    recovery::piece,
    verification::begin,
    verification::show,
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

/// Lets the calls of the media service in a finished document name its address `url`, and describes
/// their bodies as bytes. utoipa describes them as arrays of numbers.
pub(crate) fn complete_calls(document: &mut Value, url: &str) {
    let servers = json!([{
        "url": "{media}",
        "description": "Media service. `GET /v1/media` returns its address.",
        "variables": {"media": {"default": url}},
    }]);
    for path in Calls::openapi().paths.paths.keys() {
        let operations = document["paths"][path].as_object_mut();
        for (_, operation) in operations.into_iter().flatten() {
            operation["servers"] = servers.clone();
            for at in ["/requestBody/content", "/responses/200/content", "/responses/206/content"] {
                let bodies = operation.pointer_mut(at).and_then(Value::as_object_mut);
                let bytes =
                    bodies.into_iter().flatten().filter(|it| it.0.ends_with("octet-stream"));
                bytes.for_each(|(_, body)| {
                    body["schema"] = json!({"type": "string", "format": "binary"})
                });
            }
        }
    }
}
