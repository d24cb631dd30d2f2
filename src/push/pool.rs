//! Connection pool: HTTP/1.1 connections to one push service, with a limit on their number.
//!
//! The pool of `hyper_util` limits only the idle connections of each host, and continues abandoned
//! connection attempts without a timeout. Accounts choose the hosts below a wildcard, so that would
//! leave the sockets unbounded.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::{Duration, UNIX_EPOCH};

use actors::clock;
use actors::ids::{Timestamp, millis};
use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Incoming;
use hyper::client::conn::http1::{self, SendRequest};
use hyper::header::{self, HeaderValue};
use hyper::http::uri::PathAndQuery;
use hyper::rt::{Read, Write};
use hyper::{HeaderMap, Request, Response, Uri};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::JoinSet;

use super::rules::Reply;

/// Time between two sweeps. A connection that stays unused from one to the next is closed.
const SWEEP_EVERY: Duration = Duration::from_secs(15);
/// Maximum size of a response body, in bytes. The body is read only so that the connection can be
/// reused.
const ANSWER_MAX: usize = 64 * 1024;

/// Connections that the connector `C` has opened.
pub(super) struct Pool<C> {
    connector: C,
    /// One permit for each connection or connection attempt.
    permits: Arc<Semaphore>,
    idle: Arc<Mutex<Idle>>,
}

#[derive(Default)]
struct Idle {
    /// Unused connections, the least recently used first.
    connections: VecDeque<Connection>,
    has_sweeper: bool,
}

/// Open connection. Closed when dropped.
struct Connection {
    /// Value of the header `Host`. All hosts of a pool have the same scheme.
    host: HeaderValue,
    sender: SendRequest<Full<Bytes>>,
    is_used_since_sweep: bool,
    permit: OwnedSemaphorePermit,
    _task: JoinSet<hyper::Result<()>>,
}

impl<C> Pool<C>
where
    C: tower::Service<Uri, Response: Read + Write + Unpin + Send + 'static> + Clone,
{
    pub(super) fn new(connector: C, connections_max: usize) -> Self {
        Self { connector, permits: Arc::new(Semaphore::new(connections_max)), idle: Arc::default() }
    }

    /// Sends a request and waits for the response until the timeout.
    pub(super) async fn exchange(&self, request: Request<Full<Bytes>>, timeout: Duration) -> Reply {
        let exchange = async {
            let (connection, response) = self.send(request).await?;
            let status = response.status().as_u16();
            let retry_after = retry_after(response.headers(), clock::wall());
            if Limited::new(response.into_body(), ANSWER_MAX).collect().await.is_ok() {
                self.keep(connection);
            }
            Some(Reply::Status(status, retry_after))
        };
        let answer = tokio::time::timeout(timeout, exchange).await;
        answer.ok().flatten().unwrap_or(Reply::Nothing)
    }

    async fn send(
        &self,
        mut request: Request<Full<Bytes>>,
    ) -> Option<(Connection, Response<Incoming>)> {
        let url = request.uri().clone();
        let host = host_header(&url)?;
        request.headers_mut().insert(header::HOST, host.clone());
        *request.uri_mut() = origin_form(&url)?;
        while let Some(mut connection) = self.reuse(&host) {
            if connection.sender.ready().await.is_err() {
                continue;
            }
            match connection.sender.try_send_request(request).await {
                Ok(response) => return Some((connection, response)),
                // The request comes back if the service had closed the connection before.
                Err(mut error) => request = error.take_message()?,
            }
        }
        let mut connection = self.connect(url, host).await?;
        let response = connection.sender.send_request(request).await.ok()?;
        Some((connection, response))
    }

    fn reuse(&self, host: &HeaderValue) -> Option<Connection> {
        let mut idle = lock(&self.idle);
        let newest = idle.connections.iter().rposition(|connection| connection.host == *host)?;
        idle.connections.remove(newest)
    }

    /// Opens a connection. At the limit, it replaces an idle one to another host.
    async fn connect(&self, url: Uri, host: HeaderValue) -> Option<Connection> {
        let free = Arc::clone(&self.permits).try_acquire_owned().ok();
        let permit = free.or_else(|| Some(lock(&self.idle).connections.pop_front()?.permit))?;
        let mut connector = self.connector.clone();
        std::future::poll_fn(|context| connector.poll_ready(context)).await.ok()?;
        let stream = connector.call(url).await.ok()?;
        let (sender, driver) = http1::handshake(stream).await.ok()?;
        let mut task = JoinSet::new();
        task.spawn(driver);
        Some(Connection { host, sender, is_used_since_sweep: true, permit, _task: task })
    }

    fn keep(&self, connection: Connection) {
        let mut idle = lock(&self.idle);
        idle.connections.push_back(Connection { is_used_since_sweep: true, ..connection });
        if !std::mem::replace(&mut idle.has_sweeper, true) {
            tokio::spawn(sweep(Arc::downgrade(&self.idle)));
        }
    }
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

/// Closes unused connections, until none is idle or the pool is dropped.
async fn sweep(idle: Weak<Mutex<Idle>>) {
    loop {
        tokio::time::sleep(SWEEP_EVERY).await;
        let Some(idle) = idle.upgrade() else { return };
        let mut idle = lock(&idle);
        idle.connections.retain_mut(|it| std::mem::take(&mut it.is_used_since_sweep));
        if idle.connections.is_empty() {
            idle.has_sweeper = false;
            return;
        }
    }
}

fn lock(idle: &Mutex<Idle>) -> MutexGuard<'_, Idle> {
    idle.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns host and port, without the default port of `http`. An `https` address has no port.
fn host_header(url: &Uri) -> Option<HeaderValue> {
    match (url.host()?, url.port_u16()) {
        (host, None | Some(80)) => host.try_into().ok(),
        (host, Some(port)) => format!("{host}:{port}").try_into().ok(),
    }
}

/// Returns path and query. An empty path becomes `/`.
fn origin_form(url: &Uri) -> Option<Uri> {
    url.path_and_query().map_or_else(|| "/".to_owned(), PathAndQuery::to_string).parse().ok()
}
