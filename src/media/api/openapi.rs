//! OpenAPI document of the whole HTTP API. The calls of this module name the address of the media
//! service.

use serde_json::{Value, json};
use utoipa::OpenApi;

use super::discovery;
use super::downloads;
use super::put;
use super::tus;
use crate::rest;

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

/// Returns the OpenAPI document of all calls for clients.
#[must_use]
pub fn openapi() -> Value {
    let calls = Calls::openapi();
    let own: Vec<String> = calls.paths.paths.keys().cloned().collect();
    let mut all = discovery::api_routes().into_openapi();
    all.merge(calls);
    let mut document = rest::openapi_with(all);
    let servers = json!([{
        "url": "{media}",
        "description": "Media service. `GET /v1/media` returns its address.",
        "variables": {"media": {"default": "http://127.0.0.1:8380"}},
    }]);
    for path in own {
        let operations = document["paths"][path].as_object_mut();
        for (_, operation) in operations.into_iter().flatten() {
            operation["servers"] = servers.clone();
        }
    }
    document
}
