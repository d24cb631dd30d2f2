//! Webhook: sends each notice as one signed request to the operator's push service.

use std::time::Duration;

use actors::clock;
use actors::ids::{Kind, Timestamp};
use actors::shard::leader::Notice;
use aws_lc_rs::hmac;
use bytes::Bytes;
use http_body_util::Full;
use hyper::{Request, Uri, header};
use hyper_util::client::legacy::connect::HttpConnector;
use serde::Serialize;

use super::Settings;
use super::pool::Pool;
use super::resolver::Resolver;
use super::rules::{IN_FLIGHT_MAX, Reply};
use super::signature::{id, key, sign};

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
    pub(super) timeout: Duration,
    pool: Pool<HttpConnector<Resolver>>,
}

impl Service {
    pub(super) fn new(settings: &Settings) -> Result<Self, BadAddress> {
        let bad = || BadAddress(settings.url.clone());
        let url: Uri = settings.url.parse().map_err(|_| bad())?;
        if url.scheme_str() != Some("http") || url.host().is_none() {
            return Err(bad());
        }
        let (key, pool) = (key(&settings.secret), Pool::new(Resolver::connector(), IN_FLIGHT_MAX));
        Ok(Self { url, key, timeout: settings.timeout, pool })
    }

    /// Sends a notice and waits for the response until the timeout.
    pub(super) async fn post(&self, notice: &Notice) -> Reply {
        let Some(request) = self.request(notice, clock::wall()) else { return Reply::Nothing };
        self.pool.exchange(request, self.timeout).await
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
