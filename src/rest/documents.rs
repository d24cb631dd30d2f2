//! API documentation: the OpenAPI and AsyncAPI documents, and pages that show them in a browser.
//!
//! `#[utoipa::path]` on a handler describes a call. `routes!` puts the handler into the router and
//! into the OpenAPI document. This file adds the parts that all calls share, such as error answers.
//! A handler therefore lists in `x-codes` only its specific error codes, with the HTTP status if it
//! is not the usual one of the code (`"426 bad_request"`).

mod protocol;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use axum::extract::{Path, State};
use axum::http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, HOST, LOCATION, X_CONTENT_TYPE_OPTIONS,
};
use axum::http::uri::Authority;
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use serde_json::{Map, Value, json};
use utoipa::OpenApi;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::account_data;
use crate::api::problem::{Code, Problem, status};
use crate::api::{health, problem};

/// Reference to the error answer that all calls share.
const PROBLEM: &str = "#/components/responses/Problem";
/// Scheme of the client's request, as a proxy reports it.
const FORWARDED_PROTO: HeaderName = HeaderName::from_static("x-forwarded-proto");
/// Content security policy of the API page: nothing from other hosts. Swagger UI needs inline
/// styles.
const POLICY: HeaderValue = HeaderValue::from_static(
    "default-src 'none'; script-src 'self'; style-src 'self' 'unsafe-inline'; img-src 'self' data:; connect-src 'self'",
);
/// API page. Scripts and styles are separate files below `/v1/docs/`.
const PAGE: &str = include_str!("documents/page.html");
/// Script that starts Swagger UI on the API page.
const START: &str = include_str!("documents/start.js");

/// Documents served by this node.
pub(super) struct Documents {
    /// OpenAPI document, as JSON.
    openapi: Bytes,
    /// AsyncAPI document. Its server address is set for each request.
    asyncapi: Value,
}

impl Documents {
    /// Takes the OpenAPI document, and the AsyncAPI document of the gateway, as JSON.
    pub(super) fn new(openapi: &Value, asyncapi: &[u8]) -> Arc<Self> {
        let asyncapi = serde_json::from_slice(asyncapi).unwrap_or_default();
        Arc::new(Self { openapi: openapi.to_string().into(), asyncapi })
    }
}

/// Parts of the OpenAPI document that belong to no single call.
#[derive(OpenApi)]
#[openapi(
    info(
        title = "rookery",
        description = "HTTP API of a rookery chat cluster. All nodes of the cluster serve the \
            same API and the same data.\n\n\
            **Real-time clients** use the WebSocket at `/v1/socket` and need HTTP only for \
            accounts and history. `/v1/docs/protocol` explains the WebSocket protocol, \
            `/v1/asyncapi.json` describes all frames.\n\n\
            **Errors** are `application/problem+json` documents (RFC 9457). The field `code` \
            has the reason, and `retry` whether the same request can succeed later. The field \
            `x-codes` of an operation lists its possible codes by HTTP status.\n\n\
            **Conventions:** Times are milliseconds since the Unix epoch. Integers are below \
            2^53. Ignore unknown fields: later versions may add some. Every response has an \
            `X-Request-Id` header, which also appears in the server's log.\n\n\
            **Caching:** JSON responses to GET requests below `/v1` have an `ETag`. Send the \
            value in `If-None-Match`; the response is 304 without a body if nothing has \
            changed."
    ),
    servers((url = "/", description = "Server that this document was loaded from.")),
    tags(
        (name = "messages", description = "Sending messages, and reading conversations and stored messages."),
        (name = "files", description = "Photos, videos and other files. Send all other calls to the URL that `GET /v1/media` returns."),
        (name = "groups", description = "Groups, their members, roles and messages."),
        (name = "accounts", description = "Registration, login, access tokens, data export and account deletion."),
        (name = "invitations", description = "Links that create an account, and links that replace a forgotten password."),
        (name = "bots", description = "Bot accounts."),
        (name = "passkeys", description = "Login without a password (WebAuthn)."),
        (name = "recovery", description = "Spare keys and encrypted backups, for users who lose all their devices."),
        (name = "users", description = "Profiles, presence, privacy settings and blocking."),
        (name = "calls", description = "Relay for voice and video calls."),
        (name = "push", description = "Notifications for browsers (Web Push)."),
        (name = "socket", description = "WebSocket for real-time clients."),
        (name = "documents", description = "API documentation for developers and code generators."),
        (name = "health", description = "Health checks for load balancers and operators."),
    ),
    components(schemas(problem::Body<'_>, account_data::Line<'_>)),
    security(("bearer" = [])),
)]
struct Common;

/// Returns the OpenAPI document of all calls of this module and of another service.
pub(crate) fn openapi_with(others: utoipa::openapi::OpenApi) -> Value {
    let mut all = Common::openapi();
    all.merge(others);
    all.merge(super::calls().into_openapi());
    all.merge(super::sockets().into_openapi());
    all.merge(routes().into_openapi());
    all.merge(health::api_routes().into_openapi());
    completed(all)
}

/// Returns a document with the parts that all calls share.
pub(crate) fn completed(all: utoipa::openapi::OpenApi) -> Value {
    // Never fails: the document has only strings, lists and maps with string keys.
    let mut document = serde_json::to_value(all).unwrap_or_default();
    complete(&mut document);
    document
}

/// Routes of the API documentation.
pub(super) fn routes() -> OpenApiRouter<Arc<Documents>> {
    OpenApiRouter::new()
        .routes(routes!(openapi_document))
        .routes(routes!(asyncapi_document))
        .routes(routes!(page))
        .routes(routes!(protocol::page))
        .routes(routes!(page_with_slash))
        .routes(routes!(part_of_page))
}

/// Returns the OpenAPI document of the HTTP API.
#[utoipa::path(
    get,
    path = "/v1/openapi.json",
    operation_id = "get_openapi_document",
    tag = "documents",
    responses((status = 200, description = "OpenAPI 3.1 document.", body = Object)),
    security(()),
)]
async fn openapi_document(State(documents): State<Arc<Documents>>) -> Response {
    json_of(documents.openapi.clone())
}

/// Returns the AsyncAPI document of the WebSocket protocol.
///
/// `servers` has the address that this request was sent to.
#[utoipa::path(
    get,
    path = "/v1/asyncapi.json",
    operation_id = "get_asyncapi_document",
    tag = "documents",
    responses((status = 200, description = "AsyncAPI 3.0 document.", body = Object)),
    security(()),
)]
async fn asyncapi_document(
    State(documents): State<Arc<Documents>>,
    headers: HeaderMap,
) -> Response {
    let mut document = documents.asyncapi.clone();
    set_server(&mut document, &headers);
    json_of(document.to_string().into())
}

/// Replaces host and scheme of the servers in an AsyncAPI document by those that the client used.
/// AsyncAPI knows no relative server addresses.
fn set_server(document: &mut Value, headers: &HeaderMap) {
    let text = |name| headers.get(name).and_then(|value| value.to_str().ok());
    let Some(host) = text(HOST).filter(|host| host.parse::<Authority>().is_ok()) else { return };
    let secure = text(FORWARDED_PROTO).is_some_and(|scheme| scheme.eq_ignore_ascii_case("https"));
    let servers = document.get_mut("servers").and_then(Value::as_object_mut);
    for (_, server) in servers.into_iter().flatten() {
        server["host"] = host.into();
        server["protocol"] = if secure { "wss" } else { "ws" }.into();
    }
}

/// Shows the HTTP API in a browser, with forms to try each call.
#[utoipa::path(
    get,
    path = "/v1/docs",
    operation_id = "get_api_page",
    tag = "documents",
    responses((status = 200, description = "HTML page.", body = String, content_type = "text/html")),
    security(()),
)]
async fn page() -> Response {
    let kind = (CONTENT_TYPE, HeaderValue::from_static("text/html; charset=utf-8"));
    ([kind, (CONTENT_SECURITY_POLICY, POLICY)], PAGE).into_response()
}

/// Redirects to `/v1/docs`.
#[utoipa::path(
    get,
    path = "/v1/docs/",
    operation_id = "redirect_to_api_page",
    tag = "documents",
    responses((status = 308, description = "Redirect to `/v1/docs`.")),
    security(()),
)]
async fn page_with_slash() -> Response {
    // A relative address also works behind a proxy that adds a path prefix.
    (StatusCode::PERMANENT_REDIRECT, [(LOCATION, HeaderValue::from_static("../docs"))])
        .into_response()
}

/// Returns a script or style sheet of the documentation pages.
#[utoipa::path(
    get,
    path = "/v1/docs/{file}",
    operation_id = "get_page_file",
    tag = "documents",
    params(("file" = String, Path, description = "Name of the file.", example = "start.js")),
    responses((
        status = 200,
        description = "Content of the file.",
        content((String = "text/javascript"), (String = "text/css")),
    )),
    security(()),
    extensions(("x-codes" = json!(["not_found"]))),
)]
async fn part_of_page(Path(file): Path<String>) -> Result<Response, Problem> {
    let own = |kind: &'static str| (CONTENT_TYPE, HeaderValue::from_static(kind));
    let kind = match &*file {
        "start.js" => return Ok(([own("text/javascript")], START).into_response()),
        "protocol.css" => return Ok(([own("text/css")], protocol::STYLE).into_response()),
        "swagger-ui.css" => own("text/css"),
        "swagger-ui-bundle.js" => own("text/javascript"),
        _ => return Err(Problem::new(Code::NotFound, "no such file in the documentation")),
    };
    // The settings only apply to the start script of Swagger UI, which `start.js` replaces.
    let found = utoipa_swagger_ui::serve(&file, Arc::default()).ok().flatten();
    let Some(found) = found else { return Err(Problem::internal()) };
    let cached = (CACHE_CONTROL, HeaderValue::from_static("public, max-age=86400"));
    let sniff = (X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    // Invariant: the files are embedded uncompressed, since not every client accepts gzip (RFC
    // 9110, section 12.5.3).
    debug_assert!(!found.gzpipped);
    Ok(([kind, cached, sniff], found.bytes).into_response())
}

fn json_of(document: Bytes) -> Response {
    ([(CONTENT_TYPE, HeaderValue::from_static("application/json"))], document).into_response()
}

/// Adds the parts that all calls share.
fn complete(document: &mut Value) {
    document["components"]["securitySchemes"] = json!({"bearer": {
        "type": "http", "scheme": "bearer", "bearerFormat": "JWT",
        "description": "Access token from `/v1/register`, `/v1/login` or `/v1/token`, or from the operator's external issuer.",
    }});
    let list = |code: &Code| format!("- `{}`: {}", code.as_str(), code.meaning());
    let list: Vec<String> = Code::ALL.iter().map(list).collect();
    document["components"]["schemas"]["ErrorCode"]["description"] =
        format!("Machine-readable reason of a refused request.\n\n{}", list.join("\n")).into();
    document["components"]["responses"] = json!({"Problem": {
        "description": "The request was refused. The body names the reason.",
        "content": {"application/problem+json": {"schema": {"$ref": "#/components/schemas/Problem"}}},
        "headers": {
            "X-Request-Id": {
                "description": "Id of the request in the server's log.",
                "schema": {"type": "string"},
            },
            "Retry-After": {
                "description": "Time to wait before a retry, in seconds. Missing if no time is known.",
                "schema": {"type": "integer"},
            },
            "WWW-Authenticate": {
                "description": "Authentication scheme, `Bearer`. Only with status 401.",
                "schema": {"type": "string"},
            },
        },
    }});
    name_export_lines(&mut document["components"]["schemas"]);
    let schemas = document["components"]["schemas"].as_object_mut().into_iter().flatten();
    schemas.for_each(|(_, schema)| describe_properties(schema));
    let paths = document["paths"].as_object_mut().into_iter().flatten();
    for (path, item) in paths {
        for (method, operation) in item.as_object_mut().into_iter().flatten() {
            if let Some(operation) = operation.as_object_mut() {
                finish(path, method, operation);
            }
        }
    }
}

/// Gives each line of an export that extends another schema a name. openapi-python-client cannot read
/// an `allOf` with a reference inside a `oneOf`.
fn name_export_lines(schemas: &mut Value) {
    let mut named = Vec::new();
    let lines = schemas.pointer_mut("/ExportLine/oneOf").and_then(Value::as_array_mut);
    for line in lines.into_iter().flatten() {
        if let Some(base) = line["allOf"][0]["$ref"].as_str().and_then(|it| it.rsplit('/').next()) {
            let name = format!("Exported{base}");
            let reference = json!({"$ref": format!("#/components/schemas/{name}")});
            named.push((name, std::mem::replace(line, reference)));
        }
    }
    named.into_iter().for_each(|(name, line)| schemas[name] = line);
}

/// Moves the descriptions of optional properties to the properties themselves. utoipa adds them to
/// the reference inside `oneOf`, where most tools do not look for them.
fn describe_properties(schema: &mut Value) {
    let properties = schema.get_mut("properties").and_then(Value::as_object_mut);
    for (_, property) in properties.into_iter().flatten() {
        let variants = property.get_mut("oneOf").and_then(Value::as_array_mut);
        let texts = variants.into_iter().flatten().filter_map(Value::as_object_mut);
        if let Some(text) = texts.filter_map(|variant| variant.remove("description")).next() {
            property["description"] = text;
        }
    }
}

/// Adds the error answers of one call, and the 304 answer of calls with an `ETag`.
fn finish(path: &str, method: &str, operation: &mut Map<String, Value>) {
    let codes = codes(path, operation);
    let takes_json = takes_json(operation);
    let mut listed = Map::new();
    let responses = operation.entry("responses").or_insert_with(|| json!({}));
    for (status, codes) in codes {
        let reason =
            |code: &Code| format!("`{}`: {}.", code.as_str(), meaning(status, *code, takes_json));
        let reasons: Vec<String> = codes.iter().map(reason).collect();
        let codes: Vec<&str> = codes.iter().map(|code| code.as_str()).collect();
        let status = status.to_string();
        responses[&status] = json!({"$ref": PROBLEM, "description": reasons.join(" ")});
        listed.insert(status, json!(codes));
    }
    if method == "get" && path.starts_with("/v1") && json_is_at(responses, "/200") {
        let unchanged = "The response has not changed since the version named in `If-None-Match`.";
        responses["304"] = json!({"description": unchanged});
    }
    operation.insert("x-codes".to_owned(), listed.into());
    let parameters = operation.get_mut("parameters").and_then(Value::as_array_mut);
    for parameter in parameters.into_iter().flatten() {
        // utoipa describes an `Option` as nullable, but a header or query parameter is never null.
        if let Some(given) = parameter["schema"]["oneOf"].get(0).cloned() {
            parameter["schema"] = given;
        }
    }
}

/// Returns whether the body of a request is JSON. Other bodies are the bytes of a file.
fn takes_json(operation: &Map<String, Value>) -> bool {
    operation.get("requestBody").is_some_and(|body| json_is_at(body, ""))
}

fn json_is_at(responses: &Value, place: &str) -> bool {
    responses.pointer(&format!("{place}/content/application~1json")).is_some()
}

/// Returns the meaning of an error code under a certain HTTP status.
const fn meaning(status: u16, code: Code, takes_json: bool) -> &'static str {
    match status {
        408 if !takes_json => "no data arrived for 30 seconds; continue the upload at its offset",
        411 => "the request has no `Content-Length`",
        412 => "the request names another version of the tus protocol",
        415 if !takes_json => "the request has no `Content-Type: application/offset+octet-stream`",
        416 => "the range begins after the end of the file",
        408 => "the request body did not arrive within 10 seconds",
        414 => "path and query are longer than 8 KiB",
        415 => "the request has no `Content-Type: application/json`",
        426 => "the request does not ask for a WebSocket upgrade",
        431 => "the request has more than 64 headers or 16 KiB of headers",
        _ => code.meaning(),
    }
}

/// Returns the error codes that a call can answer with, by HTTP status: those in its `x-codes`, and
/// those that follow from its parameters, body and security.
fn codes(path: &str, operation: &Map<String, Value>) -> BTreeMap<u16, BTreeSet<Code>> {
    let mut codes: BTreeMap<u16, BTreeSet<Code>> = BTreeMap::new();
    let mut add = |code: Code, at: Option<StatusCode>| {
        codes.entry(at.unwrap_or(status(code)).as_u16()).or_default().insert(code);
    };
    // Connections above the limit get this answer to every request.
    add(Code::Unavailable, None);
    // Limits of the middleware `request_context`.
    add(Code::TooLarge, Some(StatusCode::URI_TOO_LONG));
    add(Code::TooLarge, Some(StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE));
    let limited = path.starts_with("/v1") && path != "/v1/socket";
    if limited {
        add(Code::RateLimited, None);
        add(Code::Internal, None);
    }
    if operation.contains_key("requestBody") {
        add(Code::BadRequest, None);
        add(Code::BadRequest, Some(StatusCode::REQUEST_TIMEOUT));
        add(Code::TooLarge, None);
    }
    if takes_json(operation) {
        add(Code::BadRequest, Some(StatusCode::UNSUPPORTED_MEDIA_TYPE));
    }
    if operation.contains_key("parameters") {
        add(Code::BadRequest, None);
    }
    // Calls without `security` of their own need a token.
    if !operation.contains_key("security") {
        add(Code::Unauthenticated, None);
        if limited {
            add(Code::Gone, None);
        }
        // An operator can lock the account, and the admin API refuses web pages.
        add(Code::Forbidden, None);
    }
    let own = operation.get("x-codes").and_then(Value::as_array).into_iter().flatten();
    for text in own.filter_map(Value::as_str) {
        let (at, name) = text.split_once(' ').map_or((None, text), |(at, name)| (Some(at), name));
        let at = at.and_then(|at| StatusCode::from_bytes(at.as_bytes()).ok());
        let code = Code::ALL.into_iter().find(|code| code.as_str() == name);
        // Invariant: every entry of `x-codes` is an error code, so none is dropped here.
        debug_assert!(code.is_some(), "`{text}` in the `x-codes` of {path} is no code");
        if let Some(code) = code {
            add(code, at);
        }
    }
    codes
}
