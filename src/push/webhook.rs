//! Webhook: sends each notice as one signed request to the operator's push service.

use std::time::{Duration, UNIX_EPOCH};

use actors::clock;
use actors::ids::{Kind, Timestamp, millis};
use actors::shard::leader::Notice;
use aws_lc_rs::hmac;
use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::{HeaderMap, Request, Uri, header};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::Connect;
use serde::Serialize;

use super::Settings;
use super::rules::Reply;
use super::signature::{id, key, sign};
use crate::http::client::{self, KeepAlive, PlainClient};

/// Reuse of connections to push services.
pub(super) const KEEP_ALIVE: KeepAlive = KeepAlive::For(Duration::from_secs(30));
/// Maximum size of a response body, in bytes. The body is read only so that the connection can be
/// reused.
const ANSWER_MAX: usize = 64 * 1024;

/// Value of the header `User-Agent`.
pub(super) const AGENT: &str = concat!("rookery/", env!("CARGO_PKG_VERSION"));

/// The URL of the push service is invalid.
#[derive(Debug, thiserror::Error)]
#[error("push.url must be http://host:port/path, not {0:?}")]
pub struct BadAddress(String);

/// Body of a request: the position of the message, but not its content.
#[derive(Debug, Serialize)]
struct Body<'a> {
    user: &'a str,
    device: &'a str,
    conv: String,
    kind: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    message_kind: Option<&'a str>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    urgent: bool,
    n: u64,
    unread: u64,
    since_ms: u64,
    id: &'a str,
}

/// The push service.
pub(super) struct Service {
    url: Uri,
    key: hmac::Key,
    timeout: Duration,
    client: PlainClient<Full<Bytes>>,
}

impl Service {
    pub(super) fn new(settings: &Settings) -> Result<Self, BadAddress> {
        let bad = || BadAddress(settings.url.clone());
        let url: Uri = settings.url.parse().map_err(|_| bad())?;
        if url.scheme_str() != Some("http") || url.host().is_none() {
            return Err(bad());
        }
        let (key, client) = (key(&settings.secret), client::plain(KEEP_ALIVE));
        Ok(Self { url, key, timeout: settings.timeout, client })
    }

    /// Sends a notice and waits for the response until the timeout.
    pub(super) async fn post(&self, notice: &Notice) -> Reply {
        let Some(request) = self.request(notice, clock::wall()) else { return Reply::Nothing };
        exchange(&self.client, request, self.timeout).await
    }

    pub(super) fn request(&self, notice: &Notice, at: Timestamp) -> Option<Request<Full<Bytes>>> {
        let body = body(notice)?;
        let request = Request::post(self.url.clone())
            .header(header::CONTENT_TYPE, "application/json")
            .header(header::USER_AGENT, AGENT)
            .header("x-rookery-id", id(notice))
            .header("x-rookery-timestamp", at.0)
            .header("x-rookery-signature", sign(&self.key, at, &body));
        request.body(Full::new(Bytes::from(body))).ok()
    }
}

/// Returns the JSON text about a notice.
pub(super) fn body(notice: &Notice) -> Option<Vec<u8>> {
    let body = Body {
        user: notice.user.as_str(),
        device: notice.device.as_str(),
        conv: notice.conv.to_string(),
        kind: if notice.signal.is_some() { "signal" } else { "message" },
        message_kind: notice.kind.as_ref().map(Kind::as_str),
        urgent: notice.urgent,
        n: notice.n.0,
        unread: notice.unread,
        since_ms: notice.since.0,
        id: &id(notice),
    };
    serde_json::to_vec(&body).ok()
}

/// Sends a request and waits for the response until the timeout.
pub(super) async fn exchange<C: Connect + Clone + Send + Sync + 'static>(
    client: &Client<C, Full<Bytes>>,
    request: Request<Full<Bytes>>,
    timeout: Duration,
) -> Reply {
    let exchange = async {
        let response = client.request(request).await.ok()?;
        let status = response.status().as_u16();
        let retry_after = retry_after(response.headers(), clock::wall());
        let _body = Limited::new(response.into_body(), ANSWER_MAX).collect().await;
        Some(Reply::Status(status, retry_after))
    };
    let answer = tokio::time::timeout(timeout, exchange).await;
    answer.ok().flatten().unwrap_or(Reply::Nothing)
}

/// Parses the header `Retry-After`: seconds or a date (RFC 9110, section 10.2.3).
pub(super) fn retry_after(headers: &HeaderMap, now: Timestamp) -> Option<Duration> {
    let text = headers.get(header::RETRY_AFTER)?.to_str().ok()?.trim();
    if let Ok(seconds) = text.parse::<u32>() {
        return Some(Duration::from_secs(seconds.into()));
    }
    let date = httpdate::parse_http_date(text).ok()?.duration_since(UNIX_EPOCH).ok()?;
    let date = Timestamp(millis(date));
    Some(date.since(now))
}
