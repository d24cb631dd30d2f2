//! HTTP requests: exchanges with one media address, with streamed bodies.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Empty, Limited};
use hyper::body::Incoming;
use hyper::client::conn::http1::{self, SendRequest};
use hyper::header::{AUTHORIZATION, HOST, HeaderName, USER_AGENT};
use hyper::{Method, Request, Response};
use hyper_util::rt::TokioIo;
use tokio::task::AbortHandle;
use tokio::time::timeout;

use super::attempts::Node;
use crate::Fault;
use crate::http::{self, host_of};
use crate::stream;
use crate::verdict::{Verdict, judge};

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

impl Interruption {
    /// Whether a node has refused the request with this code.
    pub(super) fn is(&self, code: &str) -> bool {
        matches!(self, Self::Refused(fault) if fault.code == code)
    }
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
            .header(USER_AGENT, http::USER_AGENT)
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

/// Returns a successful response of a node unchanged, and the error of any other one.
pub(super) async fn accepted(
    response: Response<Incoming>,
) -> Result<Response<Incoming>, Interruption> {
    let (head, mut body) = response.into_parts();
    let problem = if head.status.is_success() { Bytes::new() } else { problem(&mut body).await };
    match judge(head.status, &head.headers, &problem) {
        Verdict::Accepted => Ok(Response::from_parts(head, body)),
        Verdict::Refused(fault) => Err(Interruption::Refused(fault)),
        Verdict::Foreign(why) => Err(Interruption::Broken(why)),
    }
}

/// Reads the body of an error. Empty if it is too long, or does not arrive.
async fn problem(body: &mut Incoming) -> Bytes {
    match timeout(SILENCE_MAX, Limited::new(body, PROBLEM_MAX).collect()).await {
        Ok(Ok(problem)) => problem.to_bytes(),
        Ok(Err(_)) | Err(_) => Bytes::new(),
    }
}

/// Returns a header of a response, parsed.
pub(super) fn header<T: std::str::FromStr>(response: &Response<Incoming>, name: &str) -> Option<T> {
    response.headers().get(name)?.to_str().ok()?.trim().parse().ok()
}
