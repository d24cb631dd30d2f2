//! HTTP client: requests of the commands to nodes.

use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::header::{AUTHORIZATION, CONTENT_TYPE};
use hyper::{Method, Request, StatusCode, Uri};
use rookery::http::client::{self, HttpsClient, KeepAlive};

/// Maximum size of a response body, in bytes.
const ANSWER_BYTES_MAX: usize = 16 << 20;

/// Client with its open connections.
pub(crate) type Pool = HttpsClient<Full<Bytes>>;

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
pub(crate) struct Call<'a> {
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
    send(base, Call { method: Method::GET, path, token: None, body: None }, within).await
}

/// Sends a request on a new connection.
pub(crate) async fn send(
    base: &str,
    call: Call<'_>,
    within: Duration,
) -> Result<(StatusCode, Bytes), RequestError> {
    send_by(&pool()?, base, call, within).await
}

/// Returns a client that keeps its connections open.
pub(crate) fn pool() -> Result<Pool, RequestError> {
    client::https(KeepAlive::Default).map_err(|error| unreachable(&error))
}

/// Sends a request and returns status and body. Adds `http://` if `base` has no scheme.
pub(crate) async fn send_by(
    client: &Pool,
    base: &str,
    call: Call<'_>,
    within: Duration,
) -> Result<(StatusCode, Bytes), RequestError> {
    let scheme = if base.contains("://") { "" } else { "http://" };
    let uri: Uri = format!("{scheme}{}{}", base.trim_end_matches('/'), call.path)
        .parse()
        .map_err(|_| RequestError::BadAddress(base.to_owned()))?;
    if !matches!(uri.scheme_str(), Some("http" | "https")) {
        return Err(RequestError::BadAddress(base.to_owned()));
    }
    let mut request = Request::builder().method(call.method).uri(uri);
    if let Some(token) = call.token {
        request = request.header(AUTHORIZATION, format!("Bearer {token}"));
    }
    if call.body.is_some() {
        request = request.header(CONTENT_TYPE, "application/json");
    }
    let body = call.body.map(|body| Bytes::from(body.to_string())).unwrap_or_default();
    let request = request.body(Full::new(body)).map_err(|_| RequestError::BadToken)?;
    let exchange = async {
        let response = client.request(request).await.map_err(|error| unreachable(&error))?;
        let status = response.status();
        let body = Limited::new(response.into_body(), ANSWER_BYTES_MAX)
            .collect()
            .await
            .map_err(|error| unreachable(error.as_ref()))?;
        Ok((status, body.to_bytes()))
    };
    match tokio::time::timeout(within, exchange).await {
        Ok(answer) => answer,
        Err(_) => Err(RequestError::TimedOut(within)),
    }
}

fn unreachable(error: &dyn std::error::Error) -> RequestError {
    RequestError::Unreachable(rookery::http::client::root_cause(error))
}
