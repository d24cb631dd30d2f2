//! Transport: HTTP requests of one order, with limits for time and size.

use std::sync::Arc;
use std::sync::atomic::{AtomicU16, AtomicU64, Ordering};
use std::time::{Duration, UNIX_EPOCH};

use actors::clock;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use http_body_util::Limited;
use hyper::header::{CONTENT_TYPE, RETRY_AFTER};
use hyper::{HeaderMap, Method, Request, StatusCode};
use instant_acme::{BodyWrapper, BytesResponse, Error, HttpClient};
use tokio::time::timeout;

use crate::http::client::HttpsClient;

/// Time within which an answer must begin.
const ANSWER_WITHIN: Duration = Duration::from_secs(30);
/// Maximum size of an answer, in bytes.
const ANSWER_BYTES_MAX: usize = 256 << 10;

/// Client for the requests of `instant_acme`.
pub(super) type Client = HttpsClient<BodyWrapper<Bytes>>;

/// Client that remembers status and `Retry-After`, which the library omits from its errors.
#[derive(Clone)]
pub(super) struct Transport {
    client: Client,
    retry_after_s: Arc<AtomicU64>,
    status: Arc<AtomicU16>,
}

impl Transport {
    pub(super) fn new(client: Client) -> Self {
        Self { client, retry_after_s: Arc::default(), status: Arc::default() }
    }

    /// Returns the pause that the last answer has asked for.
    pub(super) fn retry_after(&self) -> Duration {
        Duration::from_secs(self.retry_after_s.load(Ordering::Relaxed))
    }

    /// Returns the status of the answer to the last request, if it has one.
    pub(super) fn status(&self) -> Option<StatusCode> {
        StatusCode::from_u16(self.status.load(Ordering::Relaxed)).ok()
    }

    async fn send(self, request: Request<BodyWrapper<Bytes>>) -> Result<BytesResponse, Error> {
        let (uri, is_signed) = (request.uri().clone(), request.method() == Method::POST);
        self.status.store(0, Ordering::Relaxed);
        let failed = |why: String| Error::Other(format!("no answer from {uri}: {why}").into());
        let response = match timeout(ANSWER_WITHIN, self.client.request(request)).await {
            Ok(Ok(response)) => response,
            Ok(Err(error)) => return Err(failed(crate::http::client::root_cause(&error))),
            Err(_) => return Err(failed("timed out".to_owned())),
        };
        let seconds = retry_after_s(response.headers()).unwrap_or_default();
        self.retry_after_s.store(seconds, Ordering::Relaxed);
        let status = response.status();
        self.status.store(status.as_u16(), Ordering::Relaxed);
        // The library expects a problem document only in the answer to a signed request.
        let kind = response.headers().get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
        let is_readable = is_signed && kind.is_none_or(|kind| kind.contains("json"));
        if !status.is_success() && (!is_readable || kind.is_none() && status.is_server_error()) {
            return Err(Error::Other(format!("{uri} answers with {status}").into()));
        }
        Ok(response.map(|body| Limited::new(body, ANSWER_BYTES_MAX)).into())
    }
}

impl HttpClient for Transport {
    fn request(
        &self,
        request: Request<BodyWrapper<Bytes>>,
    ) -> BoxFuture<'static, Result<BytesResponse, Error>> {
        Box::pin(self.clone().send(request))
    }
}

/// Reads the header `Retry-After`, which has seconds or a date.
fn retry_after_s(headers: &HeaderMap) -> Option<u64> {
    let text = headers.get(RETRY_AFTER)?.to_str().ok()?.trim();
    text.parse().ok().or_else(|| {
        let date = httpdate::parse_http_date(text).ok()?.duration_since(UNIX_EPOCH).ok()?;
        date.as_secs().checked_sub(clock::wall().0 / 1_000)
    })
}
