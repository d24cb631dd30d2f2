//! Accept guard: limits the number, time and input of connections that are not authenticated.
//!
//! Why: `ractor_cluster` sets no deadline for authentication and buffers up to a whole frame for
//! each connection. So this module accepts the connections itself. Until its session is ready, a
//! connection can deliver only a few bytes and has a deadline. If too many are waiting, the oldest
//! is closed.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use ractor::{Actor, ActorProcessingErr, ActorRef};
use ractor_cluster::{BoxRead, BoxWrite, ClusterBidiStream, NodeServerMessage, RactorMessage};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::oneshot;

use super::connection::{
    EARLY_BYTES_MAX, HandshakeLimits, OtherCookie, ReadHalf, WriteHalf, split,
};
use super::encryption::Tls;
use super::shared_state::SharedState;
use super::{bulk_connection, unlinked_lookup};

/// Maximum number of incoming connections that wait for authentication.
pub(super) const WAITING_MAX: usize = 16;
/// Pause after a failed accept. Prevents a busy loop while the process has no free file
/// descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Connections whose sessions are not ready yet.
#[derive(Default)]
pub(super) struct AcceptGuard {
    waiting: Mutex<VecDeque<PendingConnection>>,
}

struct PendingConnection {
    label: String,
    /// Address that this node has dialed. `None` for an incoming connection.
    dialed: Option<SocketAddr>,
    pass: oneshot::Sender<()>,
}

/// Completes when the session of a dialed connection is ready or gone. Its value tells a reason.
pub(super) type HandshakeOutcome = oneshot::Receiver<OtherCookie>;

impl AcceptGuard {
    /// Adds the limits to a connection. `label` must be unique, because
    /// `pass` finds the connection by it.
    pub(super) fn guard(
        &self,
        stream: TcpStream,
        tls: Option<Tls>,
        label: String,
        dialed: Option<SocketAddr>,
        ready: Duration,
    ) -> (GuardedConnection, HandshakeOutcome) {
        let (early, fate) = self.enter(label.clone(), dialed, ready);
        (GuardedConnection::new(stream, tls, label, early), fate)
    }

    /// Counts a connection as waiting, and starts its deadline.
    fn enter(
        &self,
        label: String,
        dialed: Option<SocketAddr>,
        ready: Duration,
    ) -> (HandshakeLimits, HandshakeOutcome) {
        let (pass, passed) = oneshot::channel();
        let (settle, fate) = oneshot::channel();
        let early = HandshakeLimits {
            passed,
            deadline: Box::pin(tokio::time::sleep(ready)),
            bytes_left: EARLY_BYTES_MAX,
            settle,
        };
        let mut waiting = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        waiting.retain(|stream| !stream.pass.is_closed());
        while waiting.iter().filter(|stream| stream.dialed.is_none()).count() >= WAITING_MAX {
            // Closes the oldest waiting connection. A handshake takes milliseconds, so the other
            // end is probably not a node.
            let oldest = waiting.iter().position(|stream| stream.dialed.is_none());
            oldest.map(|at| waiting.remove(at));
        }
        waiting.push_back(PendingConnection { label, dialed, pass });
        (early, fate)
    }

    /// Lifts the limits of a connection whose session is ready. Returns the address of the peer, if
    /// this node has dialed it.
    pub(super) fn pass(&self, label: &str) -> Option<SocketAddr> {
        let mut waiting = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        let at = waiting.iter().position(|stream| stream.label == label)?;
        let stream = waiting.remove(at)?;
        // Sending fails only if the connection is already closed.
        let _ = stream.pass.send(());
        stream.dialed
    }

    /// Returns the number of connections whose sessions are not ready yet.
    pub(super) fn waiting(&self) -> usize {
        let mut waiting = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        waiting.retain(|stream| !stream.pass.is_closed());
        waiting.len()
    }
}

/// Connection with limits, as passed to the node server.
pub(super) struct GuardedConnection {
    label: String,
    reading: ReadHalf,
    writing: WriteHalf,
}

impl GuardedConnection {
    fn new(stream: TcpStream, tls: Option<Tls>, label: String, early: HandshakeLimits) -> Self {
        let (reading, writing) = split(stream, tls, Some(early));
        Self { label, reading, writing }
    }
}

impl ClusterBidiStream for GuardedConnection {
    fn split(self: Box<Self>) -> (BoxRead, BoxWrite) {
        (Box::new(self.reading), Box::new(self.writing))
    }

    fn peer_label(&self) -> Option<String> {
        Some(self.label.clone())
    }
}

/// Message to the accept guard.
#[derive(RactorMessage)]
pub(super) enum Msg {
    /// Accepts the next connection.
    Next,
}

/// Actor that accepts connections one after the other.
pub(super) struct Acceptor;

pub(super) struct State {
    listener: Arc<TcpListener>,
    shared: Arc<SharedState>,
    count: u64,
}

impl Actor for Acceptor {
    type Msg = Msg;
    type State = State;
    type Arguments = (Arc<TcpListener>, Arc<SharedState>);

    async fn pre_start(
        &self,
        myself: ActorRef<Msg>,
        (listener, shared): Self::Arguments,
    ) -> Result<State, ActorProcessingErr> {
        myself.cast(Msg::Next)?;
        Ok(State { listener, shared, count: 0 })
    }

    async fn handle(
        &self,
        myself: ActorRef<Msg>,
        Msg::Next: Msg,
        state: &mut State,
    ) -> Result<(), ActorProcessingErr> {
        match state.listener.accept().await {
            Ok((stream, from)) => state.admit(stream, from),
            Err(refused) => {
                tracing::warn!(%refused, "cannot accept a connection from another node");
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
        myself.cast(Msg::Next)?;
        Ok(())
    }
}

impl State {
    fn admit(&mut self, stream: TcpStream, from: SocketAddr) {
        self.count += 1;
        let label = format!("in {} {from}", self.count);
        if stream.set_nodelay(true).is_err() {
            return;
        }
        let (early, _) = self.shared.guard.enter(label.clone(), None, self.shared.timing.ready);
        tokio::spawn(serve(Arc::clone(&self.shared), stream, label, early));
    }
}

/// Serves a lookup, a bulk connection or a control connection. The first byte tells which one it is.
async fn serve(
    shared: Arc<SharedState>,
    stream: TcpStream,
    label: String,
    mut early: HandshakeLimits,
) {
    let mut first = [0];
    let Some(Ok(1)) = in_time(&mut early, stream.peek(&mut first)).await else { return };
    if first == [unlinked_lookup::MARK] {
        let _asked_again =
            in_time(&mut early, shared.lookup.answer(stream, &*shared.inbound)).await;
    } else if first == [bulk_connection::MARK] {
        if let Some(Err(error)) = in_time(&mut early, bulk_connection::accept(shared, stream)).await
        {
            tracing::debug!(label, %error, "bulk connection rejected");
        }
    } else if let Ok(tls) = shared.begin(false) {
        shared.hand_over(GuardedConnection::new(stream, tls, label, early), true);
    }
}

/// Returns `None` if the deadline of a waiting connection passes first, or if newer ones displace it.
async fn in_time<T>(early: &mut HandshakeLimits, work: impl Future<Output = T>) -> Option<T> {
    tokio::select! {
        done = work => Some(done),
        _displaced = &mut early.passed => None,
        () = &mut early.deadline => None,
    }
}

impl SharedState {
    /// Passes a connection to the node server.
    pub(super) fn hand_over(&self, stream: GuardedConnection, is_server: bool) {
        let stream = Box::new(stream);
        if let Some(server) = self.server() {
            // If the node server has just failed, the connection is dropped. The peer then dials
            // again.
            let _ = server.cast(NodeServerMessage::ConnectionOpenedExternal { stream, is_server });
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io;

    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    const LONG: Duration = Duration::from_secs(30);

    /// Returns the two ends of a connection.
    async fn pair() -> (TcpStream, TcpStream) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let (near, far) = tokio::join!(listener.accept(), TcpStream::connect(address));
        (near.unwrap().0, far.unwrap())
    }

    fn split(stream: GuardedConnection) -> (BoxRead, BoxWrite) {
        Box::new(stream).split()
    }

    async fn refused(read: &mut BoxRead) -> io::ErrorKind {
        let mut bytes = Vec::new();
        let read = tokio::time::timeout(LONG / 3, read.read_to_end(&mut bytes));
        read.await.expect("the read ends in time").unwrap_err().kind()
    }

    #[tokio::test]
    async fn a_silent_stream_is_closed_in_time() {
        let guard = AcceptGuard::default();
        let (near, _far) = pair().await;
        let (stream, fate) = guard.guard(near, None, "a".into(), None, Duration::from_millis(50));
        let (mut read, _write) = split(stream);
        assert_eq!(refused(&mut read).await, io::ErrorKind::TimedOut);
        drop(read);
        assert!(fate.await.is_err(), "the wait for the session must be over");
        assert_eq!(guard.waiting(), 0);
    }

    #[tokio::test]
    async fn input_before_authentication_is_limited() {
        let guard = AcceptGuard::default();
        let (near, mut far) = pair().await;
        let (stream, _fate) = guard.guard(near, None, "a".into(), None, LONG);
        let (mut read, _write) = split(stream);
        far.write_all(&vec![7; 4 * EARLY_BYTES_MAX]).await.unwrap();
        assert_eq!(refused(&mut read).await, io::ErrorKind::InvalidData);
    }

    #[tokio::test]
    async fn a_ready_stream_has_no_limits() {
        let guard = AcceptGuard::default();
        let (near, mut far) = pair().await;
        let (stream, fate) = guard.guard(near, None, "a".into(), far.local_addr().ok(), LONG);
        let (mut read, _write) = split(stream);
        assert_eq!(guard.pass("a"), far.local_addr().ok());
        far.write_all(&vec![7; 4 * EARLY_BYTES_MAX]).await.unwrap();
        let mut bytes = vec![0; 4 * EARLY_BYTES_MAX];
        read.read_exact(&mut bytes).await.unwrap();
        assert!(fate.await.is_err(), "the wait for the session must be over");
    }

    #[tokio::test]
    async fn the_oldest_waiting_connection_is_closed() {
        let guard = AcceptGuard::default();
        let mut streams = Vec::new();
        for count in 0..=WAITING_MAX {
            let (near, far) = pair().await;
            let (stream, _fate) = guard.guard(near, None, count.to_string(), None, LONG);
            streams.push((split(stream), far));
        }
        assert_eq!(guard.waiting(), WAITING_MAX);
        let ((oldest, _), _) = &mut streams[0];
        assert_eq!(refused(oldest).await, io::ErrorKind::ConnectionAborted);
    }
}
