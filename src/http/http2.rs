//! HTTP/2: serves one connection, with the limits and timeouts of HTTP/1.
//!
//! hyper has no timeout for an idle connection, nor for a client that stops reading one answer.
//! [`Streams`] runs the task of each stream, and so can provide both.
//!
//! The node does not offer WebSockets over HTTP/2 (RFC 8441). Browsers therefore open a connection
//! with HTTP/1.1 for each socket, and no download delays a message.

use std::cell::Cell;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use axum::BoxError;
use axum::body::{Body, Bytes};
use axum::http::header::HOST;
use axum::http::{HeaderValue, Request};
use axum::response::Response;
use hyper::body::{Body as HttpBody, Frame, Incoming, SizeHint};
use hyper::rt::Executor;
use hyper::server::conn::http2;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::{Instant, sleep_until, timeout};

use super::file_threads::Dispatcher;
use super::server::{HEAD_BYTES_MAX, Handler, ListenerStage, STALLED};

/// Maximum number of simultaneous requests of a connection. Clients assume this number until they
/// have read the node's settings.
const STREAMS_MAX: u32 = 100;
/// Maximum number of simultaneous downloads of a client's connection; further ones wait. Otherwise
/// a page with many photos would exceed its user's share of `media.transfers_max`.
pub(crate) const CONNECTION_DOWNLOADS_MAX: usize = 8;
/// Maximum unread part of one request body, in bytes: 10 MB/s at a round trip of 50 ms.
const STREAM_WINDOW: u32 = 512 << 10;
/// The same for a connection. Several throttled uploads leave space for other requests.
const CONNECTION_WINDOW: u32 = 6 * STREAM_WINDOW;
/// Maximum size of one part of an answer, in bytes. A client must read one within `STALLED`.
const PART: usize = 16 << 10;
/// Maximum unsent part of one answer, in bytes.
const SEND_BUFFER: usize = 4 * PART;

tokio::task_local! {
    /// Time since which the answer of this stream waits for the client.
    static BLOCKED_SINCE: Cell<Option<Instant>>;
}

/// Answers requests until the connection ends, is idle for `idle_timeout`, or until `leave` ends.
/// An incomplete request head counts as idle time.
pub(super) async fn serve<S>(
    stream: S,
    handler: Handler,
    idle_timeout: Duration,
    leave: impl Future<Output = ()>,
) -> hyper::Result<()>
where
    S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
{
    let streams = Streams { open: watch::Sender::new(0), dispatcher: handler.dispatcher.clone() };
    let (mut stage, mut used) = (handler.stage.clone(), streams.open.subscribe());
    let handlers = Arc::new(Semaphore::new(STREAMS_MAX as usize));
    let downloads = Arc::new(Semaphore::new(CONNECTION_DOWNLOADS_MAX));
    let service = service_fn(move |request: Request<Incoming>| {
        let downloads = handler.is_direct_download(&request).then(|| Arc::clone(&downloads));
        complete(handler.answer(with_host_header(request)), Arc::clone(&handlers), downloads)
    });
    let connection = http2::Builder::new(streams.clone())
        .max_concurrent_streams(STREAMS_MAX)
        // A page can cancel all its requests before the node has read one of them.
        .max_pending_accept_reset_streams(STREAMS_MAX as usize)
        .max_header_list_size(HEAD_BYTES_MAX as u32)
        .initial_stream_window_size(STREAM_WINDOW)
        .initial_connection_window_size(CONNECTION_WINDOW)
        .max_send_buf_size(SEND_BUFFER)
        .serve_connection(TokioIo::new(stream), service);
    let mut connection = pin!(connection);
    // A leaving node still answers the first request of each connection.
    let leaving = async {
        let _first_request = used.changed().await;
        let _ = stage.wait_for(|stage| *stage != ListenerStage::Open).await;
    };
    tokio::select! {
        ended = connection.as_mut() => return ended,
        () = streams.idle_for(idle_timeout) => {}
        () = leaving => {}
        () = leave => {}
    }
    connection.as_mut().graceful_shutdown();
    // A graceful shutdown waits for the client, which may never answer.
    tokio::select! {
        ended = connection => ended,
        () = streams.idle_for(idle_timeout.min(STALLED)) => Ok(()),
    }
}

/// Runs a handler to its end, also if the client resets the stream. A cancelled handler could leave
/// half of a change, or a change without its line in the audit log.
async fn complete(
    answer: impl Future<Output = Response> + Send + 'static,
    handlers: Arc<Semaphore>,
    downloads: Option<Arc<Semaphore>>,
) -> Result<Response<WatchedBody>, BoxError> {
    let download = match downloads {
        Some(downloads) => Some(downloads.acquire_owned().await?),
        None => None,
    };
    // A reset stream does not count for `STREAMS_MAX`, but its handler does.
    let running = handlers.acquire_owned().await?;
    let task = tokio::spawn(async move {
        let _running = running;
        answer.await.map(|body| WatchedBody::new(body, download))
    });
    Ok(task.await?)
}

/// Copies the host to the header in which handlers expect it.
fn with_host_header(mut request: Request<Incoming>) -> Request<Incoming> {
    let host = request.uri().authority().and_then(|host| HeaderValue::from_str(host.as_str()).ok());
    if let Some(host) = host {
        request.headers_mut().insert(HOST, host);
    }
    request
}

/// Executor for the streams of one connection.
#[derive(Clone)]
struct Streams {
    /// Number of running tasks.
    open: watch::Sender<usize>,
    dispatcher: Dispatcher,
}

/// Counts a stream as open until it is dropped.
struct OpenStream(watch::Sender<usize>);

impl Streams {
    /// Waits until no stream has been open for `time`.
    async fn idle_for(&self, time: Duration) {
        let mut open = self.open.subscribe();
        loop {
            let is_unchanged = timeout(time, open.changed()).await.is_err();
            if is_unchanged && *open.borrow() == 0 {
                return;
            }
        }
    }
}

impl<F: Future<Output = ()> + Send + 'static> Executor<F> for Streams {
    fn execute(&self, stream: F) {
        self.open.send_modify(|open| *open += 1);
        let open = OpenStream(self.open.clone());
        self.dispatcher.threads().spawn(async move {
            unless_stalled(stream, STALLED).await;
            drop(open);
        });
    }
}

impl Drop for OpenStream {
    fn drop(&mut self) {
        self.0.send_modify(|open| *open -= 1);
    }
}

/// Runs a stream. Drops it, and so resets it, when its answer has waited for the client for `time`.
async fn unless_stalled(stream: impl Future<Output = ()>, time: Duration) {
    let stalled = async {
        let since = || BLOCKED_SINCE.with(Cell::get).unwrap_or_else(Instant::now);
        while since().elapsed() < time {
            sleep_until(since() + time).await;
        }
    };
    let either = async {
        tokio::select! {
            biased;
            () = stream => {}
            () = stalled => {}
        }
    };
    BLOCKED_SINCE.scope(Cell::new(None), either).await;
}

/// Body of an answer in small parts. hyper takes the next part when the client has space for the
/// last one.
struct WatchedBody {
    body: Body,
    /// Rest of the last frame of `body`.
    rest: Bytes,
    /// Slot among `CONNECTION_DOWNLOADS_MAX`.
    _download: Option<OwnedSemaphorePermit>,
}

impl WatchedBody {
    fn new(body: Body, download: Option<OwnedSemaphorePermit>) -> Self {
        Self { body, rest: Bytes::new(), _download: download }
    }
}

impl HttpBody for WatchedBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        BLOCKED_SINCE.with(|since| since.set(None));
        if self.rest.is_empty() {
            match ready!(Pin::new(&mut self.body).poll_frame(cx)) {
                Some(Ok(frame)) if frame.is_data() => {
                    self.rest = frame.into_data().unwrap_or_default();
                }
                other => return Poll::Ready(other),
            }
        }
        BLOCKED_SINCE.with(|since| since.set(Some(Instant::now())));
        let length = self.rest.len().min(PART);
        let mut part = self.rest.split_to(length);
        // The last parts can wait beyond the end of the stream, and must not keep the whole frame.
        if self.rest.len() < 2 * SEND_BUFFER {
            part = Bytes::copy_from_slice(&part);
        }
        Poll::Ready(Some(Ok(Frame::data(part))))
    }

    fn is_end_stream(&self) -> bool {
        self.rest.is_empty() && self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        let size = self.body.size_hint().exact().map(|size| size + self.rest.len() as u64);
        size.map_or_else(SizeHint::default, SizeHint::with_exact)
    }
}

#[cfg(test)]
mod tests {
    use futures_util::stream;
    use http_body_util::BodyExt;

    use super::*;

    const SHORT: Duration = Duration::from_millis(20);

    /// Takes one part of an answer, and then no more.
    async fn read_once(body: Body) {
        let _first = WatchedBody::new(body, None).frame().await;
        std::future::pending().await
    }

    #[tokio::test]
    async fn a_stream_ends_if_it_waits_for_the_client_but_not_if_it_waits_for_the_node() {
        let unread = unless_stalled(read_once(Body::from(vec![0; 2 * PART])), SHORT);
        assert!(timeout(Duration::from_secs(60), unread).await.is_ok());
        let slow = Body::from_stream(stream::pending::<Result<Bytes, BoxError>>());
        assert!(timeout(4 * SHORT, unless_stalled(read_once(slow), SHORT)).await.is_err());
    }
}
