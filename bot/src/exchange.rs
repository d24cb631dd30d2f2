//! Exchange: the bodies of HTTP requests and responses.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Full, LengthLimitError, Limited};
use hyper::body::{Body, Incoming};
use hyper::header::{self, HeaderValue};
use hyper::{HeaderMap, StatusCode};

use crate::refusal::Refusal;

/// Maximum size of a body without files, and of the text of a command, in bytes.
pub(crate) const BODY_MAX: usize = 256 << 10;
/// Maximum time for such a body, or for a part of a longer one.
pub(crate) const BODY_TIMEOUT: Duration = Duration::from_secs(30);
/// Seconds after which a caller can try a full queue again.
pub(crate) const RETRY_AFTER_S: u32 = 10;

pub(crate) type Request = hyper::Request<Incoming>;
pub(crate) type Response = hyper::Response<UnsyncBoxBody<Bytes, io::Error>>;

/// Reads a body without files. A declared size beyond the limit is refused at once.
pub(crate) async fn read(body: Incoming) -> Result<Bytes, Refusal> {
    let too_large = || Refusal::TooLarge(format!("the body can have {} KiB", BODY_MAX >> 10));
    if body.size_hint().lower() > BODY_MAX as u64 {
        return Err(too_large());
    }
    match tokio::time::timeout(BODY_TIMEOUT, Limited::new(body, BODY_MAX).collect()).await {
        Ok(Ok(body)) => Ok(body.to_bytes()),
        Ok(Err(error)) if error.is::<LengthLimitError>() => Err(too_large()),
        _ => Err(Refusal::invalid("the body is incomplete")),
    }
}

pub(crate) fn content_type(headers: &HeaderMap) -> &str {
    headers.get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

/// Returns whether a content type begins with a media type.
pub(crate) fn is_type(content_type: &str, media_type: &str) -> bool {
    content_type.split(';').next().is_some_and(|it| it.trim().eq_ignore_ascii_case(media_type))
}

/// Returns the key by which the caller marks a repeated request.
pub(crate) fn idempotency_key(headers: &HeaderMap) -> Option<String> {
    headers.get("idempotency-key").map(|key| String::from_utf8_lossy(key.as_bytes()).into_owned())
}

pub(crate) fn text(status: StatusCode, text: impl Into<Bytes>) -> Response {
    respond(status, "text/plain; charset=utf-8", Full::new(text.into()).map_err(io::Error::other))
}

pub(crate) fn json(status: StatusCode, value: &serde_json::Value) -> Response {
    respond(status, "application/json", Full::from(value.to_string()).map_err(io::Error::other))
}

pub(crate) fn respond(
    status: StatusCode,
    content_type: &'static str,
    body: impl Body<Data = Bytes, Error = io::Error> + Send + 'static,
) -> Response {
    let mut response = Response::new(body.boxed_unsync());
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(content_type));
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    if status == StatusCode::TOO_MANY_REQUESTS {
        headers.insert(header::RETRY_AFTER, RETRY_AFTER_S.into());
    }
    response
}
