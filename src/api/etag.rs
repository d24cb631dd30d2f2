//! ETag: conditional requests for JSON answers (RFC 9110, section 13).
//!
//! The tag is weak and a hash of the whole body, so all nodes give equal answers the same tag. The
//! server computes each answer in any case; a 304 only saves the transfer.

use axum::body::Body;
use axum::http::header::{CACHE_CONTROL, CONTENT_LENGTH, CONTENT_TYPE, ETAG, IF_NONE_MATCH};
use axum::http::{HeaderMap, HeaderValue, Method, Request, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use http_body_util::BodyExt;
use xxhash_rust::xxh3::xxh3_128;

use super::problem::Problem;

/// Adds an `ETag` to each JSON answer to a GET, or answers 304 if the client sent the same tag.
/// Answers without a `Cache-Control` header may be cached by the client only, which must revalidate
/// each time. A HEAD runs as a GET; an outer layer drops the body.
pub(crate) async fn etag(mut request: Request<Body>, next: Next) -> Response {
    match *request.method() {
        Method::GET => {}
        Method::HEAD => *request.method_mut() = Method::GET,
        _ => return next.run(request).await,
    }
    let asked: Vec<HeaderValue> =
        request.headers().get_all(IF_NONE_MATCH).iter().cloned().collect();
    let response = next.run(request).await;
    // Streams, such as an export, are not buffered for hashing.
    let json = response.headers().get(CONTENT_TYPE).is_some_and(|kind| kind == "application/json");
    if response.status() != StatusCode::OK || !json || response.headers().contains_key(ETAG) {
        return response;
    }
    let (mut head, body) = response.into_parts();
    let Ok(body) = body.collect().await else {
        return Problem::internal().into_response();
    };
    let bytes = body.to_bytes();
    let Ok(tag) = HeaderValue::try_from(format!("W/\"{:032x}\"", xxh3_128(&bytes))) else {
        return Response::from_parts(head, Body::from(bytes));
    };
    let has = asked.iter().any(|asked| names(asked, &tag));
    head.headers.insert(ETAG, tag);
    let own = HeaderValue::from_static("private, no-cache");
    head.headers.entry(CACHE_CONTROL).or_insert(own);
    if has {
        return unchanged(head.headers);
    }
    Response::from_parts(head, Body::from(bytes))
}

/// Returns a 304 with the headers of the 200, except those about the body.
fn unchanged(mut headers: HeaderMap) -> Response {
    headers.remove(CONTENT_TYPE);
    headers.remove(CONTENT_LENGTH);
    let mut response = Response::new(Body::empty());
    *response.status_mut() = StatusCode::NOT_MODIFIED;
    *response.headers_mut() = headers;
    response
}

/// Returns whether an `If-None-Match` list has this tag, by weak comparison (RFC 9110, section
/// 8.8.3.2). The server's own tags have no commas, so the list is split at each comma.
fn names(asked: &HeaderValue, tag: &HeaderValue) -> bool {
    let opaque = |tag: &str| tag.trim().trim_start_matches("W/").to_owned();
    let (Ok(asked), Ok(tag)) = (asked.to_str(), tag.to_str()) else {
        return false;
    };
    asked.trim() == "*" || asked.split(',').any(|one| opaque(one) == opaque(tag))
}
