//! Middleware: request ids, metrics, header limits, cache headers, problem documents and CORS.

use actors::clock;
use axum::body::{Body, Bytes};
use axum::extract::MatchedPath;
use axum::http::header::{
    AUTHORIZATION, CACHE_CONTROL, CONTENT_LENGTH, CONTENT_TYPE, COOKIE, ETAG, IF_NONE_MATCH,
    LOCATION, RETRY_AFTER, WWW_AUTHENTICATE,
};
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, Request, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use http_body_util::BodyExt;
use rand::Rng;
use tower_http::cors::{AllowOrigin, CorsLayer};
use tracing::Instrument;
use tracing::field::display;

use super::input::IDEMPOTENCY_KEY;
use super::problem::{Code, PROBLEM, Problem};
use super::{NodeUrls, peer_of};
use crate::config::origin_of;

/// Header with the id of a request. Log lines and problem documents have the same id.
pub(crate) const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");
/// Maximum length of a request id chosen by the client.
const REQUEST_ID_CHARACTERS_MAX: usize = 64;
/// Maximum size of all request headers together, in bytes.
const HEADERS_BYTES_MAX: usize = 16 << 10;
/// Maximum number of request headers.
const HEADERS_MAX: usize = 64;
/// Maximum length of path and query together, in bytes.
const TARGET_BYTES_MAX: usize = 8 << 10;
/// Time for which a browser caches the answer to a CORS preflight request, in seconds.
const PREFLIGHT_SECONDS: u64 = 3_600;
/// Request headers that web pages may send.
const ALLOWED: [HeaderName; 5] =
    [AUTHORIZATION, CONTENT_TYPE, IF_NONE_MATCH, IDEMPOTENCY_KEY, REQUEST_ID];
/// Response headers that web pages may read.
const EXPOSED: [HeaderName; 5] = [ETAG, LOCATION, RETRY_AFTER, WWW_AUTHENTICATE, REQUEST_ID];

/// Adds the request id to log lines and answer, and the address of the client to log lines. Checks
/// the header limits, and forbids caching by default.
pub(crate) async fn request_context(request: Request<Body>, next: Next) -> Response {
    let id = request_id(request.headers());
    let client = peer_of(&request).map(|client| display(client.ip().to_canonical()));
    let span = tracing::info_span!("request", request_id = %id, client);
    let response = match within_bounds(&request) {
        Ok(()) => next.run(request).instrument(span).await,
        Err(problem) => problem.into_response(),
    };
    let mut response = named(problem_of(response).await, &id).await;
    let headers = response.headers_mut();
    // Browsers and proxies must not write private data and tokens to disk.
    headers.entry(CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    if let Ok(id) = HeaderValue::from_str(&id) {
        headers.insert(REQUEST_ID, id);
    }
    response
}

/// Returns the client's request id if it is safe for a log line, otherwise a new one.
pub(crate) fn request_id(headers: &HeaderMap) -> String {
    let sane = |id: &&str| {
        let plain = |b: u8| b.is_ascii_alphanumeric() || b"-_.".contains(&b);
        (1..=REQUEST_ID_CHARACTERS_MAX).contains(&id.len()) && id.bytes().all(plain)
    };
    let given = headers.get(REQUEST_ID).and_then(|id| id.to_str().ok()).filter(sane);
    given.map_or_else(|| format!("{:016x}", rand::rng().random::<u64>()), str::to_owned)
}

fn within_bounds(request: &Request<Body>) -> Result<(), Problem> {
    let target = request.uri().path_and_query().map_or(0, |target| target.as_str().len());
    if target > TARGET_BYTES_MAX {
        let detail =
            format!("path and query are too long: at most {TARGET_BYTES_MAX} bytes are allowed");
        return Err(Problem::new(Code::TooLarge, detail).status(StatusCode::URI_TOO_LONG));
    }
    let headers = request.headers();
    // With HTTP/2, browsers send each cookie as a header (RFC 9113, section 8.2.3).
    let more_cookies = headers.get_all(COOKIE).iter().skip(1).count();
    // Size on the wire: each header has four more bytes, `: ` and the line end.
    let bytes: usize = headers.iter().map(|(name, v)| name.as_str().len() + v.len() + 4).sum();
    let bytes = bytes - more_cookies * (COOKIE.as_str().len() + 2);
    if bytes > HEADERS_BYTES_MAX || headers.len() - more_cookies > HEADERS_MAX {
        let detail = format!(
            "too many request headers: at most {HEADERS_MAX} headers with {HEADERS_BYTES_MAX} bytes together are allowed"
        );
        let problem = Problem::new(Code::TooLarge, detail);
        return Err(problem.status(StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE));
    }
    Ok(())
}

/// Converts plain-text errors of `axum`, such as for a path that is not UTF-8, into problem
/// documents.
async fn problem_of(response: Response) -> Response {
    let status = response.status();
    let refused = status.is_client_error() || status.is_server_error();
    if !refused || response.headers().get(CONTENT_TYPE) == Some(&PROBLEM) {
        return response;
    }
    let code = if status.is_client_error() { Code::BadRequest } else { Code::Internal };
    let body = response.into_body().collect().await;
    let body = body.map(http_body_util::Collected::to_bytes).unwrap_or_default();
    let detail = String::from_utf8_lossy(&body).into_owned();
    Problem::new(code, detail).status(status).into_response()
}

/// Adds the request id to the body of a problem document. Other answers stay unchanged.
async fn named(response: Response, id: &str) -> Response {
    if response.headers().get(CONTENT_TYPE) != Some(&PROBLEM) {
        return response;
    }
    let (mut head, body) = response.into_parts();
    let bytes = body.collect().await.map(http_body_util::Collected::to_bytes).unwrap_or_default();
    let body = match bytes.strip_suffix(b"}") {
        // Request ids have no characters that JSON must escape.
        Some(open) => {
            let close = format!(",\"request_id\":\"{id}\"}}");
            Bytes::from([open, close.as_bytes()].concat())
        }
        None => bytes,
    };
    head.headers.remove(CONTENT_LENGTH);
    Response::from_parts(head, Body::from(body))
}

/// Returns an origin as browsers send it: in lower case, without the default port.
pub(crate) fn as_sent(origin: &str) -> String {
    let origin = origin.to_ascii_lowercase();
    let default = match origin.split_once("://") {
        Some(("https", _)) => ":443",
        Some(("http", _)) => ":80",
        _ => return origin,
    };
    origin.strip_suffix(default).unwrap_or(&origin).to_owned()
}

/// Allows web pages of these origins to call the API (CORS). `None` if the list is empty. `*` is
/// safe, because the API never reads cookies. `allowed` and `exposed` are headers beyond the usual
/// ones.
pub(crate) fn cors(
    origins: &[String],
    nodes: Option<&NodeUrls>,
    allowed: &[HeaderName],
    exposed: &[HeaderName],
) -> Option<CorsLayer> {
    if origins.is_empty() {
        return None;
    }
    let origins = if origins.iter().any(|origin| origin == "*") {
        AllowOrigin::any()
    } else {
        let (fixed, nodes): (Vec<String>, _) =
            (origins.iter().map(|it| as_sent(it)).collect(), nodes.cloned());
        AllowOrigin::predicate(move |origin, _| {
            let is_node =
                |nodes: &NodeUrls| nodes().iter().any(|url| *origin == as_sent(&origin_of(url)));
            fixed.iter().any(|fixed| origin == fixed) || nodes.as_ref().is_some_and(is_node)
        })
    };
    let layer = CorsLayer::new()
        .allow_origin(origins)
        .allow_methods([Method::GET, Method::POST, Method::PUT, Method::PATCH, Method::DELETE])
        .allow_headers([&ALLOWED[..], allowed].concat())
        .expose_headers([&EXPOSED[..], exposed].concat())
        .max_age(std::time::Duration::from_secs(PREFLIGHT_SECONDS));
    Some(layer)
}

/// Counts requests and measures their duration by route. The path itself never becomes a label.
pub(crate) async fn count(
    path: Option<MatchedPath>,
    request: Request<Body>,
    next: Next,
) -> Response {
    let route = path.map_or_else(|| "other".to_owned(), |path| path.as_str().to_owned());
    let start = clock::monotonic();
    let response = next.run(request).await;
    tracing::debug!(route, status = response.status().as_u16(), "request answered");
    let status = response.status().as_u16().to_string();
    metrics::counter!("rookery_http_requests_total", "route" => route.clone(), "status" => status)
        .increment(1);
    metrics::histogram!("rookery_http_request_seconds", "route" => route)
        .record(start.elapsed().as_secs_f64());
    response
}
