//! HTTP requests: exchanges with one media address, with streamed bodies.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Empty, Limited};
use hyper::body::Incoming;
use hyper::client::conn::http1::{self, SendRequest};
use hyper::header::{AUTHORIZATION, HOST, HeaderName};
use hyper::{Method, Request, Response};
use hyper_util::rt::TokioIo;
use tokio::task::AbortHandle;
use tokio::time::timeout;

use super::attempts::Node;
use crate::Fault;
use crate::http::{fault_of, host_of};
use crate::stream;

/// Timeout for opening a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Time without any byte in either direction after which a connection counts as broken.
pub(super) const SILENCE_MAX: Duration = Duration::from_secs(30);
/// Maximum length of a problem document in bytes.
const PROBLEM_MAX: usize = 64 * 1024;

/// Streamed body of a request.
pub(super) type Body = UnsyncBoxBody<Bytes, io::Error>;

/// Reason why a request had no result. Another attempt may succeed.
#[derive(Debug)]
pub(super) enum Interruption {
    Broken(String),
    Refused(Fault),
}

/// Connection to a media address.
pub(super) struct Link {
    host: String,
    authorization: String,
    sender: SendRequest<Body>,
    driver: AbortHandle,
}

impl Drop for Link {
    fn drop(&mut self) {
        self.driver.abort();
    }
}

/// Returns an empty body.
pub(super) fn nothing() -> Body {
    Empty::new().map_err(|never| match never {}).boxed_unsync()
}

impl Link {
    pub(super) async fn open(node: &Node) -> Result<Self, Interruption> {
        let broken = |why: &dyn std::fmt::Display| {
            Interruption::Broken(format!("cannot reach {}: {why}", node.url))
        };
        let host = host_of(&node.url).ok_or_else(|| {
            let why = format!("{} is no address of a media service", node.url);
            Interruption::Refused(Fault::here("bad_request", &why, false))
        })?;
        let stream = timeout(CONNECT_TIMEOUT, stream::connect(&node.url)).await;
        let stream = stream.map_err(|_| broken(&"no reply within 5 s"))?.map_err(|e| broken(&e))?;
        let handshake = http1::handshake(TokioIo::new(stream)).await;
        let (sender, connection) = handshake.map_err(|e| broken(&e))?;
        let driver = tokio::spawn(connection).abort_handle();
        let authorization = format!("Bearer {}", node.token);
        Ok(Self { host: host.to_owned(), authorization, sender, driver })
    }

    /// Sends a request, and waits for the head of the response. `moved` returns the number of bytes
    /// that the body has delivered: while it grows, there is no timeout.
    pub(super) async fn send(
        &mut self,
        method: Method,
        path: &str,
        headers: &[(HeaderName, String)],
        body: Body,
        moved: impl Fn() -> u64,
    ) -> Result<Response<Incoming>, Interruption> {
        let broken = |e: hyper::Error| Interruption::Broken(format!("{}: {e}", self.host));
        let mut request = Request::builder()
            .method(method)
            .uri(path)
            .header(HOST, &self.host)
            .header(AUTHORIZATION, &self.authorization);
        for (name, value) in headers {
            request = request.header(name, value);
        }
        let request = request.body(body);
        let request = request.map_err(|e| Interruption::Broken(e.to_string()))?;
        self.sender.ready().await.map_err(broken)?;
        let mut response = Box::pin(self.sender.send_request(request));
        let mut before = moved();
        loop {
            match timeout(SILENCE_MAX, &mut response).await {
                Ok(response) => return response.map_err(broken),
                Err(_) if moved() > before => before = moved(),
                Err(_) => {
                    let why = format!("{}: no reply within 30 s", self.host);
                    return Err(Interruption::Broken(why));
                }
            }
        }
    }
}

/// Returns a successful response unchanged, and the error of any other one.
pub(super) async fn accepted(
    response: Response<Incoming>,
) -> Result<Response<Incoming>, Interruption> {
    let status = response.status();
    if status.is_success() {
        return Ok(response);
    }
    let problem = Limited::new(response.into_body(), PROBLEM_MAX).collect();
    let problem = match timeout(SILENCE_MAX, problem).await {
        Ok(Ok(problem)) => problem.to_bytes(),
        Ok(Err(_)) | Err(_) => Bytes::new(),
    };
    Err(Interruption::Refused(fault_of(status, &problem)))
}

/// Returns a header of a response, parsed.
pub(super) fn header<T: std::str::FromStr>(response: &Response<Incoming>, name: &str) -> Option<T> {
    response.headers().get(name)?.to_str().ok()?.trim().parse().ok()
}
