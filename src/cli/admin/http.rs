//! HTTP client: requests of the commands to nodes.

use std::io;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Incoming;
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, USER_AGENT};
use hyper::{Method, Request, Response, StatusCode, Uri};
use hyper_util::client::legacy::ResponseFuture;
use rookery::http::client::{self, HttpsClient, KeepAlive, PlainClient};

/// Maximum size of a response body, in bytes.
const ANSWER_BYTES_MAX: usize = 16 << 20;

/// Client with its open connections.
#[derive(Clone)]
pub(crate) struct Pool {
    plain: PlainClient<Full<Bytes>>,
    /// Created by the first request for `https://`, because it needs CA certificates.
    secure: Arc<OnceLock<HttpsClient<Full<Bytes>>>>,
}

impl Pool {
    pub(crate) fn new() -> Self {
        Self { plain: client::plain(KeepAlive::Default), secure: Arc::default() }
    }

    /// Returns a client for `https://` that requires the certificate for `name` at each address.
    pub(crate) fn for_name(name: &str) -> Result<Self, super::Failure> {
        let secure =
            client::https_for(name).map_err(|error| super::Failure::new(error.to_string()))?;
        Ok(Self { secure: Arc::new(secure.into()), ..Self::new() })
    }

    /// Sends a request, and returns the head of the response. Has no time limit.
    pub(crate) async fn send(
        &self,
        request: Request<Full<Bytes>>,
    ) -> Result<Response<Incoming>, RequestError> {
        let response = self.request(request).map_err(|error| unreachable(&error))?;
        response.await.map_err(|error| unreachable(&error))
    }

    fn request(&self, request: Request<Full<Bytes>>) -> io::Result<ResponseFuture> {
        if request.uri().scheme_str() == Some("http") {
            return Ok(self.plain.request(request));
        }
        if let Some(secure) = self.secure.get() {
            return Ok(secure.request(request));
        }
        let new = client::https(KeepAlive::Default)?;
        Ok(self.secure.get_or_init(|| new).request(request))
    }
}

/// Reason why a request got no response.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RequestError {
    /// The URL is not of the form `http://host:port`.
    #[error("`{0}` is not a URL such as http://127.0.0.1:8180")]
    BadAddress(String),
    /// The token cannot be sent in a header.
    #[error("the admin token must have only visible ASCII characters")]
    BadToken,
    /// The connection failed or was closed.
    #[error("cannot connect: {0}")]
    Unreachable(String),
    /// The response did not arrive in time.
    #[error("no response within {} s", .0.as_secs())]
    TimedOut(Duration),
}

/// Request to a node.
#[derive(Debug, Clone)]
pub(crate) struct NodeRequest<'a> {
    pub(crate) method: Method,
    pub(crate) path: &'a str,
    pub(crate) token: Option<&'a str>,
    /// JSON body.
    pub(crate) body: Option<serde_json::Value>,
}

/// Requests `base` + `path` and returns status and body. Adds `http://` if `base` has no scheme.
pub(crate) async fn get(
    base: &str,
    path: &str,
    within: Duration,
) -> Result<(StatusCode, Bytes), RequestError> {
    send(base, NodeRequest { method: Method::GET, path, token: None, body: None }, within).await
}

/// Sends a request on a new connection.
pub(crate) async fn send(
    base: &str,
    call: NodeRequest<'_>,
    within: Duration,
) -> Result<(StatusCode, Bytes), RequestError> {
    send_by(&Pool::new(), base, call, within).await
}

/// Sends a request and returns status and body. Adds `http://` if `base` has no scheme.
pub(crate) async fn send_by(
    client: &Pool,
    base: &str,
    call: NodeRequest<'_>,
    within: Duration,
) -> Result<(StatusCode, Bytes), RequestError> {
    let exchange = async {
        let response = open(client, base, call).await?;
        Ok((response.status(), whole(response.into_body()).await?))
    };
    in_time(within, exchange).await
}

/// Sends a request and returns the head of the response. Has no time limit.
pub(crate) async fn open(
    client: &Pool,
    base: &str,
    call: NodeRequest<'_>,
) -> Result<Response<Incoming>, RequestError> {
    let json = call.body.as_ref().map(|body| ("application/json", Bytes::from(body.to_string())));
    open_with(client, base, call, json).await
}

/// Does the same with a body of any content type, instead of the request's own.
pub(crate) async fn open_with(
    client: &Pool,
    base: &str,
    call: NodeRequest<'_>,
    body: Option<(&str, Bytes)>,
) -> Result<Response<Incoming>, RequestError> {
    let scheme = if base.contains("://") { "" } else { "http://" };
    let uri: Uri = format!("{scheme}{}{}", base.trim_end_matches('/'), call.path)
        .parse()
        .map_err(|_| RequestError::BadAddress(base.to_owned()))?;
    if !matches!(uri.scheme_str(), Some("http" | "https")) {
        return Err(RequestError::BadAddress(base.to_owned()));
    }
    let agent = concat!("rookery/", env!("CARGO_PKG_VERSION"));
    let mut request = Request::builder().method(call.method).uri(uri).header(USER_AGENT, agent);
    if let Some(token) = call.token {
        request = request.header(AUTHORIZATION, format!("Bearer {token}"));
    }
    if let Some((content_type, _)) = body {
        request = request.header(CONTENT_TYPE, content_type);
    }
    let body = body.map(|(_, bytes)| bytes).unwrap_or_default();
    client.send(request.body(Full::new(body)).map_err(|_| RequestError::BadToken)?).await
}

/// Reads a whole body.
pub(crate) async fn whole(body: Incoming) -> Result<Bytes, RequestError> {
    let body = Limited::new(body, ANSWER_BYTES_MAX).collect().await;
    Ok(body.map_err(|error| unreachable(error.as_ref()))?.to_bytes())
}

/// Reads the next bytes of a body. Returns `None` at its proper end.
pub(crate) async fn piece(body: &mut Incoming) -> Result<Option<Bytes>, RequestError> {
    let frame = body.frame().await.transpose().map_err(|error| unreachable(&error))?;
    Ok(frame.map(|frame| frame.into_data().unwrap_or_default()))
}

/// Limits the time of a step of a request.
pub(crate) async fn in_time<T>(
    within: Duration,
    step: impl Future<Output = Result<T, RequestError>>,
) -> Result<T, RequestError> {
    tokio::time::timeout(within, step).await.map_err(|_| RequestError::TimedOut(within))?
}

fn unreachable(error: &dyn std::error::Error) -> RequestError {
    RequestError::Unreachable(rookery::http::client::root_cause(error))
}
