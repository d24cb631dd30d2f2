//! Input: parsing and validation of request headers and bodies. Errors name the wrong field.

use std::time::Duration;

use actors::ids::{Cid, UserId};
use axum::body::Body;
use axum::http::header::{AUTHORIZATION, CONTENT_LENGTH, CONTENT_TYPE};
use axum::http::{HeaderMap, HeaderName, Request, StatusCode};
use http_body_util::BodyExt;
use serde::Deserialize;
use serde_json::value::RawValue;

use super::problem::{Code, Problem};
use crate::audit;
use crate::config::{host_of, host_of_url};

/// Header that replaces the field `cid` of a body (draft-ietf-httpapi-idempotency-key-header).
pub(crate) const IDEMPOTENCY_KEY: HeaderName = HeaderName::from_static("idempotency-key");
/// Time within which a whole body must arrive.
const BODY_TIMEOUT: Duration = Duration::from_secs(10);
/// Bytes of a too large body that are read and discarded. Most clients read an answer only after
/// they have sent the body.
const DISCARDED_MAX: usize = 4 << 20;

/// Returns the token of the header `Authorization: Bearer …`.
pub(crate) fn bearer(headers: &HeaderMap) -> Result<&str, Problem> {
    let missing = || {
        let detail = "missing access token: send the header `Authorization: Bearer <token>` with a \
                      token from /v1/login";
        Problem::new(Code::Unauthenticated, detail)
    };
    let value = headers.get(AUTHORIZATION).ok_or_else(missing)?;
    let (scheme, token) =
        value.to_str().ok().and_then(|v| v.split_once(' ')).ok_or_else(missing)?;
    if !scheme.eq_ignore_ascii_case("bearer") {
        return Err(missing());
    }
    Ok(token.trim())
}

/// Returns the value of the header `Idempotency-Key: …`, with or without the quotes that the draft
/// requires.
pub(crate) fn idempotency_key(headers: &HeaderMap) -> Result<Option<Cid>, Problem> {
    let mut all = headers.get_all(IDEMPOTENCY_KEY).iter();
    let (first, second) = (all.next(), all.next());
    let Some(key) = first else { return Ok(None) };
    let key = key.to_str().unwrap_or_default().trim();
    let key = key.strip_prefix('"').and_then(|key| key.strip_suffix('"')).unwrap_or(key);
    match (Cid::parse(key), second) {
        (Ok(key), None) => Ok(Some(key)),
        (_, Some(_)) => Err(Problem::field("Idempotency-Key", "must be sent only once")),
        (Err(bad), None) => {
            Err(Problem::field("Idempotency-Key", &format!("must be {}", bad.shape)))
        }
    }
}

/// Returns the `cid` of the body or the value of the header `Idempotency-Key`. If the request has
/// both, they must be equal.
pub(crate) fn cid(raw: Option<&RawValue>, key: Option<Cid>) -> Result<Cid, Problem> {
    let must = "is missing; send this field or the header `Idempotency-Key`";
    optional_cid(raw, key)?.ok_or_else(|| Problem::field("cid", must))
}

/// Like `cid`, but `None` if the request has neither.
pub(crate) fn optional_cid(
    raw: Option<&RawValue>,
    key: Option<Cid>,
) -> Result<Option<Cid>, Problem> {
    let own = optional_text("cid", raw)?.map(|cid| name("cid", Cid::parse(&cid))).transpose()?;
    match (own, key) {
        (Some(own), Some(key)) if own != key => {
            let must = "differs from the header `Idempotency-Key`; send only one of them";
            Err(Problem::field("cid", must))
        }
        (own, key) => Ok(own.or(key)),
    }
}

/// Reads a JSON body of at most `max` bytes.
pub(crate) async fn json(request: Request<Body>, max: usize) -> Result<Vec<u8>, Problem> {
    if is_json(request.headers()) { read(request, max).await } else { Err(not_json()) }
}

/// Reads a JSON object that may be missing. Returns an empty object in that case.
pub(crate) async fn optional_json(request: Request<Body>, max: usize) -> Result<Vec<u8>, Problem> {
    let is_json = is_json(request.headers());
    let bytes = read(request, max).await?;
    match without_bom(&bytes).trim_ascii() {
        b"" | b"null" => Ok(b"{}".to_vec()),
        _ if is_json => Ok(bytes),
        _ => Err(not_json()),
    }
}

fn not_json() -> Problem {
    let detail = "the request body must be JSON: send the header `Content-Type: application/json`";
    Problem::new(Code::BadRequest, detail).status(StatusCode::UNSUPPORTED_MEDIA_TYPE)
}

async fn read(request: Request<Body>, max: usize) -> Result<Vec<u8>, Problem> {
    let (head, body) = request.into_parts();
    let length = head.headers.get(CONTENT_LENGTH).and_then(|v| v.to_str().ok()?.parse().ok());
    if length.is_some_and(|length: usize| length > DISCARDED_MAX) {
        return Err(too_large(max));
    }
    match tokio::time::timeout(BODY_TIMEOUT, collect(body, max)).await {
        Ok(read) => read,
        Err(_) => {
            let seconds = BODY_TIMEOUT.as_secs();
            let detail =
                format!("the request body did not arrive within {seconds} seconds; send it again");
            Err(Problem::new(Code::BadRequest, detail).status(StatusCode::REQUEST_TIMEOUT))
        }
    }
}

fn is_json(headers: &HeaderMap) -> bool {
    let kind = headers.get(CONTENT_TYPE).and_then(|v| v.to_str().ok()).unwrap_or_default();
    let kind = kind.split(';').next().unwrap_or_default().trim();
    kind.eq_ignore_ascii_case("application/json")
}

fn too_large(max: usize) -> Problem {
    Problem::new(
        Code::TooLarge,
        format!("the request body is too large: at most {max} bytes are allowed"),
    )
}

async fn collect(mut body: Body, max: usize) -> Result<Vec<u8>, Problem> {
    let mut bytes = Vec::new();
    let mut length = 0_usize;
    while let Some(frame) = body.frame().await {
        let Ok(frame) = frame else {
            let detail = "the connection ended before the end of the request body";
            return Err(Problem::new(Code::BadRequest, detail));
        };
        let Ok(data) = frame.into_data() else {
            continue;
        };
        length = length.saturating_add(data.len());
        if length <= max {
            bytes.extend_from_slice(&data);
        } else if length > DISCARDED_MAX {
            break;
        }
    }
    if length > max {
        return Err(too_large(max));
    }
    Ok(bytes)
}

/// Parses a JSON object. The fields stay unparsed, so that the error of a wrong field can name the
/// field.
pub(crate) fn object<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T, Problem> {
    let bytes = without_bom(bytes);
    let first = bytes.iter().find(|b| !b.is_ascii_whitespace());
    let read = serde_json::from_slice(bytes);
    let no_object = "invalid request body: must be a JSON object";
    // serde also accepts an array with one element per field.
    if read.is_ok() && first != Some(&b'{') {
        return Err(Problem::new(Code::BadRequest, no_object));
    }
    read.map_err(|error| match error.classify() {
        serde_json::error::Category::Data if first != Some(&b'{') => {
            Problem::new(Code::BadRequest, no_object)
        }
        _ => Problem::new(Code::BadRequest, format!("invalid request body: {error}")),
    })
}

/// Parses a body with any JSON value.
pub(crate) fn value<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T, Problem> {
    serde_json::from_slice(without_bom(bytes))
        .map_err(|error| Problem::new(Code::BadRequest, format!("invalid request body: {error}")))
}

/// Skips the byte order mark with which some tools of Windows begin a file.
fn without_bom(bytes: &[u8]) -> &[u8] {
    bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes)
}

/// Parses a required string field.
pub(crate) fn text(field: &'static str, raw: Option<&RawValue>) -> Result<String, Problem> {
    optional_text(field, raw)?.ok_or_else(|| Problem::field(field, "is missing"))
}

/// Parses an optional string field. `null` counts as missing.
pub(crate) fn optional_text(
    field: &'static str,
    raw: Option<&RawValue>,
) -> Result<Option<String>, Problem> {
    raw.map(|raw| serde_json::from_str(raw.get()))
        .transpose()
        .map_err(|_| Problem::field(field, "must be a string"))
}

/// Converts a parse error of a name into a problem about `field`.
pub(crate) fn name<T>(
    field: &'static str,
    parsed: Result<T, actors::ids::BadName>,
) -> Result<T, Problem> {
    parsed.map_err(|bad| Problem::field(field, &format!("must be {}", bad.shape)))
}

/// Parses an optional boolean field. `null` counts as missing.
pub(crate) fn optional_flag(
    field: &'static str,
    raw: Option<&RawValue>,
) -> Result<Option<bool>, Problem> {
    let parsed = raw.map(|raw| serde_json::from_str(raw.get())).transpose();
    parsed.map(Option::flatten).map_err(|_| Problem::field(field, "must be `true` or `false`"))
}

/// Parses an optional number from 1 to `max`. `null` counts as missing.
pub(crate) fn optional_count(
    field: &'static str,
    raw: Option<&RawValue>,
    max: u16,
) -> Result<Option<u16>, Problem> {
    let Some(raw) = raw else { return Ok(None) };
    match serde_json::from_str(raw.get()) {
        Ok(count) if (1..=max).contains(&count) => Ok(Some(count)),
        _ => Err(Problem::field(field, &format!("must be a whole number from 1 to {max}"))),
    }
}

/// Parses the user that a request is about, and names it in the audit log.
pub(crate) fn named(user: &str) -> Result<UserId, Problem> {
    let user = name("user", UserId::parse(user))?;
    audit::about(&user);
    Ok(user)
}

/// Returns the URL among `urls` at which the client has reached the node.
pub(crate) fn reached_url<'a>(headers: &HeaderMap, urls: &'a [String]) -> Option<&'a str> {
    let host = headers.get(axum::http::header::HOST)?.to_str().ok()?;
    let is_it = |url: &&String| host_of_url(url).eq_ignore_ascii_case(host_of(host));
    urls.iter().find(is_it).map(String::as_str)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[tokio::test]
    async fn a_byte_order_mark_is_no_part_of_a_body() {
        let body = "\u{feff} {\"a\": 1}".as_bytes();
        assert_eq!(object::<Value>(body).ok(), Some(json!({"a": 1})));
        assert_eq!(value::<Value>(body).ok(), Some(json!({"a": 1})));
        let empty = optional_json(Request::new(Body::from("\u{feff}")), 99).await;
        assert_eq!(empty.ok(), Some(b"{}".to_vec()));
    }
}
