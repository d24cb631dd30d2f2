//! HTTP server: accept loop, connection and header limits, and graceful shutdown.

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::http::header::{ACCESS_CONTROL_REQUEST_METHOD, CONNECTION};
use axum::http::{HeaderValue, Method, Request, StatusCode};
use axum::response::Response;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
#[cfg(target_os = "linux")]
use socket2::SockRef;
use socket2::{Domain, Protocol, Socket, Type};
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, watch};
use tokio::time::timeout;

use super::connection_limit::{ConnectionLimit, ConnectionPermit, refuse_surplus};
use super::file_threads::{Dispatcher, FileServiceSlot};
use super::handshake::{self, CertificateSource};
use super::http2;
use super::idle_timeout::{ClientStream, HeadTimer};
use super::proxies::{TrustedProxies, limited_address};
use super::proxy_protocol::{self, Preamble};
use crate::run_queue::{self, Rank};

/// Length of the kernel's accept queue, in connections: enough for a storm of reconnects.
const BACKLOG: i32 = 4_096;
/// Size of the kernel's send buffer for a WebSocket, in bytes. A small buffer reveals slow clients
/// early.
pub(super) const SEND_BUFFER: usize = 32 << 10;
/// Maximum number of unsent bytes in the kernel for other client connections. With HTTP/2, each
/// answer waits behind them.
#[cfg(target_os = "linux")]
const UNSENT_MAX: u32 = 64 << 10;
/// Maximum size of a TCP segment, in bytes. Loopback, as used to a proxy, allows longer ones. One
/// or two of those would fill the send buffer, and the receiver delays its acknowledgement for so
/// few segments by 40 ms.
const SEGMENT_MAX: u32 = 8 << 10;
/// Maximum size of a parsed request head, in bytes. `request_context` refuses heads above half this
/// size with a problem document.
pub(super) const HEAD_BYTES_MAX: usize = 32 << 10;
/// Maximum number of request headers that are parsed.
const HEADERS_MAX: usize = 128;
/// Time within which a request head must arrive, counted from its first bytes.
const HEAD_TIMEOUT: Duration = Duration::from_secs(30);
/// Time that requests in progress have to finish after the listener has closed.
const GRACE: Duration = Duration::from_secs(6);
/// Time for which idle connections stay open after the listener has closed. Requests that are on
/// their way at that moment are still answered.
const LINGER: Duration = Duration::from_millis(500);
/// Pause after a failed accept, for example when the process has no free file descriptor.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);
/// Time after which a connection is closed if the client reads nothing of the sent data. hyper has
/// no such timeout and would keep the answer in memory for ever.
pub(super) const STALLED: Duration = Duration::from_secs(30);
/// First byte of the STUN requests with which clients of the relay begin (RFC 8489, section 5).
const STUN_FIRST_BYTE: u8 = 0;
/// Answer to a connection above the limit.
const FULL: &[u8] = b"HTTP/1.1 503 Service Unavailable\r\nRetry-After: 5\r\nConnection: close\r\n\
    Content-Type: application/problem+json\r\nContent-Length: 207\r\n\r\n\
    {\"type\":\"about:blank\",\"title\":\"Service Unavailable\",\"status\":503,\
    \"detail\":\"the node has its maximum number of connections; connect again in 5 seconds\",\
    \"code\":\"unavailable\",\"retry\":true,\"retry_after_ms\":5000}";

/// Answer to an unencrypted request, if connections are encrypted.
const UNENCRYPTED: &[u8] = b"HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\
    Content-Type: application/problem+json\r\n\r\n\
    {\"type\":\"about:blank\",\"title\":\"Bad Request\",\"status\":400,\
    \"detail\":\"this port needs encryption; write https:// instead of http://\",\
    \"code\":\"bad_request\",\"retry\":false}";

/// Request extension: address of the client. Its port is 0 if a proxy has named only the address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Peer(pub SocketAddr);

/// Settings of a listener.
#[derive(Debug, Clone)]
pub struct ServerSettings {
    /// Connection slots.
    pub connections: ConnectionLimit,
    /// Time after which a connection without a request is closed.
    pub idle_timeout: Duration,
    /// The same for connections that do not come from a proxy.
    pub idle_timeout_direct: Duration,
    /// Proxies that may name the address of a client.
    pub proxies: TrustedProxies,
    /// Maximum size of the read buffer of a connection, in bytes. Bodies arrive in parts up to this
    /// size.
    pub buffer_max: usize,
    /// Certificates, if connections are encrypted.
    pub tls: Option<Arc<dyn CertificateSource>>,
    /// Routes that remain open to unencrypted connections.
    pub unencrypted: Option<Router>,
    /// Service for files that shares the port.
    pub files: FileServiceSlot,
    /// Relay for calls that shares the port. It gets the encrypted connections that speak STUN.
    pub relay: Option<RelayInbox>,
}

/// Connection in both directions.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}

/// Queue of connections for the relay, with the addresses of their clients.
pub type RelayInbox = mpsc::Sender<(Box<dyn Stream>, SocketAddr)>;

impl ServerSettings {
    /// Buffer size for small requests and answers.
    pub(crate) const SMALL: usize = HEAD_BYTES_MAX + 4_096;
}

/// Stage of a listener.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ListenerStage {
    /// Connections are accepted and stay open for further requests.
    Open,
    /// Connections are accepted, and closed after their next answer. Proxies then keep no idle
    /// connections to this node.
    Leaving,
    /// The listener is closed.
    Closed,
}

/// Opens a listener with a long accept queue. Use `try_clone` to accept on several threads.
pub fn bind(address: SocketAddr) -> io::Result<std::net::TcpListener> {
    open(address, |socket| {
        // Accepted connections inherit the send buffer size and the segment size.
        socket.set_send_buffer_size(SEND_BUFFER)?;
        socket.set_tcp_mss(SEGMENT_MAX)
    })
}

/// Opens a listener for WebSockets and files. The system chooses the size of a send buffer until
/// its connection becomes a WebSocket.
pub(crate) fn bind_for_clients(address: SocketAddr) -> io::Result<std::net::TcpListener> {
    open(address, |socket| {
        // Without this option, connections only use more memory of the kernel.
        #[cfg(target_os = "linux")]
        let _ = socket.set_tcp_notsent_lowat(UNSENT_MAX);
        socket.set_tcp_mss(SEGMENT_MAX)
    })
}

/// Opens a listener for large files. The system chooses the buffer sizes of its connections.
pub(crate) fn bind_for_files(address: SocketAddr) -> io::Result<std::net::TcpListener> {
    open(address, |_| Ok(()))
}

fn open(
    address: SocketAddr,
    configure: impl FnOnce(&Socket) -> io::Result<()>,
) -> io::Result<std::net::TcpListener> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    socket.set_reuse_address(true)?;
    socket.set_nonblocking(true)?;
    configure(&socket)?;
    socket.bind(&address.into())?;
    socket.listen(BACKLOG)?;
    Ok(socket.into())
}

/// Serves until the stage is `Closed` or its sender is dropped, then finishes the requests in
/// progress. Does not wait for upgraded connections: the gateway closes them.
pub async fn serve(
    listener: std::net::TcpListener,
    router: Router,
    settings: ServerSettings,
    mut stage: watch::Receiver<ListenerStage>,
) -> io::Result<()> {
    let listener = TcpListener::from_std(listener)?;
    // Every connection holds a sender. The receiver ends when the last sender is dropped.
    let (alive, mut all_gone) = mpsc::channel::<Infallible>(1);
    loop {
        let accepted = tokio::select! {
            biased;
            () = closed(&mut stage) => break,
            accepted = listener.accept() => accepted,
        };
        match accepted {
            Ok((stream, peer)) => admit(stream, peer, &router, &settings, &alive, &stage),
            Err(error) if is_passing(&error) => {}
            Err(error) => {
                tracing::warn!(%error, "accept failed");
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
    // The kernel resets connections that wait in the queue of a closed listener.
    let listener = listener.into_std()?;
    for _ in 0..BACKLOG {
        let Ok((stream, peer)) = listener.accept() else { break };
        if stream.set_nonblocking(true).is_ok()
            && let Ok(stream) = TcpStream::from_std(stream)
        {
            admit(stream, peer, &router, &settings, &alive, &stage);
        }
    }
    drop((listener, alive));
    // Requests that take longer than `GRACE` are aborted. Their clients repeat them.
    let _ = tokio::time::timeout(GRACE, all_gone.recv()).await;
    Ok(())
}

/// Waits until the listener closes or the sender of its stage is dropped.
async fn closed(stage: &mut watch::Receiver<ListenerStage>) {
    let _ = stage.wait_for(|stage| *stage == ListenerStage::Closed).await;
}

/// Returns whether an accept failed only because the client had already disconnected.
fn is_passing(error: &io::Error) -> bool {
    use io::ErrorKind::{ConnectionAborted, ConnectionRefused, ConnectionReset, Interrupted};
    matches!(error.kind(), ConnectionAborted | ConnectionRefused | ConnectionReset | Interrupted)
}

/// Serves a connection in a task of its own, or refuses the connection if all slots are taken.
fn admit(
    stream: TcpStream,
    peer: SocketAddr,
    router: &Router,
    settings: &ServerSettings,
    alive: &mpsc::Sender<Infallible>,
    stage: &watch::Receiver<ListenerStage>,
) {
    let Some(permit) = settings.connections.take() else {
        metrics::counter!("rookery_connections_refused_total").increment(1);
        // The send buffer of a new connection has space for the answer. If not, the connection
        // closes without one.
        let _ = stream.try_write(FULL);
        return;
    };
    // With Nagle's algorithm, a small frame would wait until the previous packet is acknowledged.
    let _ = stream.set_nodelay(true);
    give_up_after(&stream, STALLED);
    let dispatcher = Dispatcher::new(Arc::clone(&settings.files));
    let client = Client { stream, peer, permit, dispatcher: dispatcher.clone() };
    let connection = connection(client, router.clone(), settings.clone(), stage.clone());
    let connection = dispatcher.run(Box::pin(connection));
    let alive = alive.clone();
    run_queue::spawn(Rank::New, async move {
        connection.await;
        drop(alive);
    });
}

/// Sets the TCP user timeout (RFC 5482): the kernel closes a connection whose peer reads nothing
/// for `time`. Systems without this option keep the connection as long as the peer sends
/// acknowledgements.
fn give_up_after(stream: &TcpStream, time: Duration) {
    #[cfg(target_os = "linux")]
    let _ = SockRef::from(stream).set_tcp_user_timeout(Some(time));
    #[cfg(not(target_os = "linux"))]
    let _ = (stream, time);
}

/// An accepted connection.
struct Client {
    stream: TcpStream,
    peer: SocketAddr,
    permit: ConnectionPermit,
    dispatcher: Dispatcher,
}

/// Serves one connection until it ends or is upgraded.
async fn connection(
    Client { mut stream, peer, permit, dispatcher }: Client,
    router: Router,
    settings: ServerSettings,
    stage: watch::Receiver<ListenerStage>,
) {
    let share = |peer| settings.connections.take_share(peer, &settings.proxies);
    let Ok(_of_peer) = share(peer) else { return refuse_surplus(&stream) };
    let mut closing = stage.clone();
    let mut leave = pin!(async {
        closed(&mut closing).await;
        tokio::time::sleep(LINGER).await;
    });
    // Proxies may open connections before they need them. Others must send their request soon.
    let is_proxy = settings.proxies.trusts(peer.ip());
    let (idle_timeout, patience) = if is_proxy {
        (settings.idle_timeout, settings.idle_timeout)
    } else {
        (settings.idle_timeout_direct, settings.idle_timeout_direct.min(HEAD_TIMEOUT))
    };
    let begun = tokio::select! {
        begun = timeout(patience, proxy_protocol::begin(&mut stream, HEAD_TIMEOUT)) => begun,
        () = leave.as_mut() => return,
    };
    let Preamble { client, ahead } = match begun {
        Ok(Ok(beginning)) => beginning,
        Ok(Err(error)) => return tracing::debug!(%peer, %error, "connection failed"),
        Err(_idle) => return,
    };
    let peer = client.filter(|_| is_proxy).unwrap_or(peer);
    let Ok(_of_client) = is_proxy.then(|| share(peer)).transpose() else {
        return refuse_surplus(&stream);
    };
    let stream = ClientStream::new(stream, ahead);
    let ServerSettings { proxies, buffer_max, tls, unencrypted, relay, .. } = settings;
    let (timer, upgrades) = (stream.timer(HEAD_TIMEOUT), stream.upgrade_flag());
    let http1 = Http1 { idle_timeout, buffer_max, timer, upgrades };
    let handler = Handler { peer, permit, router, proxies, dispatcher, stage };
    let served = async {
        let Some(tls) = tls else { return http1.serve(stream, handler, leave).await };
        let Some(first) = timeout(patience, stream.first()).await?? else { return Ok(()) };
        if first != handshake::FIRST_BYTE {
            let Some(router) = unencrypted else { return refuse(stream).await };
            return http1.serve(stream, Handler { router, ..handler }, leave).await;
        }
        let mut stream = handshake::accept(&*tls, stream, limited_address(peer)).await?;
        if let Some(relay) = relay.filter(|_| stream.get_ref().1.alpn_protocol().is_none())
            && timeout(patience, stream.fill_buf()).await??.first() == Some(&STUN_FIRST_BYTE)
        {
            return relay
                .try_send((Box::new(stream), peer))
                .map_err(|_| io::Error::other("relay busy"));
        }
        match stream.get_ref().1.alpn_protocol() {
            None | Some(handshake::HTTP_1) => http1.serve(stream, handler, leave).await,
            Some(handshake::HTTP_2) => Box::pin(http2::serve(stream, handler, patience, leave))
                .await
                .map_err(io::Error::other),
            // A certificate authority needs only the handshake.
            Some(_) => timeout(LINGER, stream.shutdown()).await?,
        }
    };
    if let Err(error) = served.await {
        tracing::debug!(%peer, %error, "connection failed");
    }
}

/// Answers an unencrypted request, and closes the connection.
async fn refuse(mut stream: ClientStream) -> io::Result<()> {
    let exchange = async {
        stream.write_all(UNENCRYPTED).await?;
        stream.shutdown().await?;
        // With unread bytes, the system would close the connection before the answer arrives.
        tokio::io::copy(&mut stream, &mut tokio::io::sink()).await
    };
    timeout(LINGER, exchange).await?.map(drop)
}

/// Handler of the requests of one connection, for both versions of HTTP.
pub(super) struct Handler {
    peer: SocketAddr,
    permit: ConnectionPermit,
    router: Router,
    proxies: TrustedProxies,
    pub(super) dispatcher: Dispatcher,
    pub(super) stage: watch::Receiver<ListenerStage>,
}

impl Handler {
    /// Returns whether a request is a download on the connection of a single client.
    pub(super) fn is_direct_download(&self, request: &Request<Incoming>) -> bool {
        request.method() == Method::GET
            && self.dispatcher.files_at(request.uri().path()).is_some()
            && !self.proxies.trusts(self.peer.ip())
    }

    pub(super) fn answer(
        &self,
        request: Request<Incoming>,
    ) -> impl Future<Output = Response> + Send + use<> {
        let mut request = request.map(Body::new);
        let client = self.proxies.client(self.peer, request.headers());
        request.extensions_mut().insert(Peer(client));
        request.extensions_mut().insert(self.permit.clone());
        accept_options(&mut request);
        self.dispatcher.call(&self.router, request)
    }
}

/// Settings of a connection with HTTP/1.
struct Http1 {
    idle_timeout: Duration,
    buffer_max: usize,
    timer: HeadTimer,
    /// See `ClientStream::upgrade_flag`.
    upgrades: Arc<AtomicBool>,
}

impl Http1 {
    /// Answers requests until the connection ends or is upgraded, or until `leave` ends.
    async fn serve<S>(
        self,
        stream: S,
        handler: Handler,
        leave: impl Future<Output = ()>,
    ) -> io::Result<()>
    where
        S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
    {
        let Self { idle_timeout, buffer_max, timer, upgrades } = self;
        let service = service_fn(move |request: Request<Incoming>| {
            finish_answer(handler.answer(request), handler.stage.clone(), Arc::clone(&upgrades))
        });
        let connection = http1::Builder::new()
            .timer(timer)
            .header_read_timeout(idle_timeout)
            // Some clients close their sending side after the request, and wait for the answer.
            .half_close(true)
            .max_header_size(HEAD_BYTES_MAX)
            .max_headers(HEADERS_MAX)
            .max_buf_size(buffer_max)
            .serve_connection(TokioIo::new(stream), service)
            .with_upgrades();
        let mut connection = pin!(connection);
        let ended = tokio::select! {
            ended = connection.as_mut() => ended,
            () = leave => {
                connection.as_mut().graceful_shutdown();
                connection.await
            }
        };
        ended.map_err(io::Error::other)
    }
}

/// Prepares a connection with HTTP/1 for the time after an answer: as a WebSocket, or closed.
async fn finish_answer(
    answer: impl Future<Output = Response>,
    stage: watch::Receiver<ListenerStage>,
    upgrades: Arc<AtomicBool>,
) -> Result<Response, Infallible> {
    let mut response = answer.await;
    if response.status() == StatusCode::SWITCHING_PROTOCOLS {
        upgrades.store(true, Ordering::Relaxed);
    } else if *stage.borrow() != ListenerStage::Open {
        response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
    }
    Ok(response)
}

/// Answers OPTIONS on the health paths like GET, as some load balancers use it for their checks. A
/// browser's CORS preflight request stays unchanged.
fn accept_options(request: &mut Request<Body>) {
    let is_health = matches!(request.uri().path(), "/healthz" | "/readyz" | "/sendz");
    let is_preflight = request.headers().contains_key(ACCESS_CONTROL_REQUEST_METHOD);
    if request.method() == Method::OPTIONS && is_health && !is_preflight {
        *request.method_mut() = Method::GET;
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use tokio::io::AsyncWriteExt;

    use super::*;

    #[tokio::test]
    async fn a_connection_whose_client_reads_nothing_is_closed() {
        let listener =
            TcpListener::from_std(bind("127.0.0.1:0".parse().unwrap()).unwrap()).unwrap();
        let _silent = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (mut stream, _) = listener.accept().await.unwrap();
        give_up_after(&stream, Duration::from_millis(500));
        let endless = async { while stream.write_all(&[0; 64 << 10]).await.is_ok() {} };
        let ended = tokio::time::timeout(Duration::from_secs(30), endless).await;
        assert!(ended.is_ok(), "the kernel closes the connection");
    }
}
