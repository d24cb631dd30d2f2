//! Session with a peer: a control connection in `ractor_cluster`, and its bulk connection.
//!
//! Owns      the bulk connection, and the sequence numbers that order the frames of both connections.
//! Promises  a failed call or the end of either connection ends the whole session.
//! Never     stops a remote actor, because that would crash the library's session.
//! Fails by  stopping the library's session. Its end then reaches the link as `SessionLost`.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;
use std::{fmt, io};

use bytes::Bytes;
use ractor::{ActorId, ActorRef, ActorStatus};
use ractor_cluster::NodeSessionMessage;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::bulk_connection::{self, BulkConnection, UNORDERED};
use super::connection::{ReadHalf, Wire, WriteHalf};
use super::control::{self, RemoteControl};
use super::frame::Head;
use super::link;
use super::reorder_buffer::ReorderBuffer;
use super::send_buffer::{Route, SendBuffer};
use super::shared_state::SharedState;
use super::tickets::Ticket;
use crate::ids::{BootId, millis};

/// Authenticated session of the library.
pub(super) struct ControlConnection {
    pub(super) actor: ActorRef<NodeSessionMessage>,
    pub(super) boot: BootId,
    /// Address of the peer, if this node has dialed it. This node then dials the bulk connection,
    /// too, because the opposite direction may be blocked.
    pub(super) dialed: Option<SocketAddr>,
}

/// Place of a frame in the order of its session.
#[derive(Clone, Copy)]
pub(super) struct Position {
    /// Used ticket of the session.
    pub(super) ticket: Ticket,
    pub(super) sequence: u64,
}

/// Session as its link holds it. Dropping it closes the bulk connection.
pub(super) struct PeerSession {
    context: Context,
    pub(super) boot: BootId,
    is_incoming: bool,
    transport: Transport,
    received: ReorderBuffer,
    /// Tasks that dial and read the bulk connection.
    tasks: JoinSet<()>,
}

enum Transport {
    /// The bulk connection is not open yet.
    Opening(RemoteControl),
    /// Both connections are open. `sent` is the sequence number of the last frame.
    Open { control: RemoteControl, ticket: Ticket, writing: WriteHalf, sent: u64 },
}

/// Handles for the tasks of a session.
#[derive(Clone)]
struct Context {
    actor: ActorRef<NodeSessionMessage>,
    shared: Arc<SharedState>,
    buffer: Arc<SendBuffer>,
    /// Time of the last bytes on the bulk connection, in milliseconds since the start of the links.
    received_ms: Arc<AtomicU64>,
}

impl PeerSession {
    /// Begins the session. Ends the connection if the peer has announced no control actor.
    pub(super) fn start(
        connection: ControlConnection,
        shared: Arc<SharedState>,
        buffer: Arc<SendBuffer>,
    ) -> Option<Self> {
        let ControlConnection { actor, boot, dialed } = connection;
        let name = Some(control::name(boot));
        let cell = actor.get_children().into_iter().find(|cell| cell.get_name() == name);
        let context = Context { actor, shared, buffer, received_ms: Arc::default() };
        let Some(cell) = cell else {
            context.stop("the peer has announced no control actor");
            return None;
        };
        let control = RemoteControl::new(cell.into(), context.shared.timing.call());
        let mut tasks = JoinSet::new();
        if let Some(address) = dialed {
            tasks.spawn(context.clone().dial(control.clone(), address));
        }
        let transport = Transport::Opening(control);
        let (is_incoming, received) = (dialed.is_none(), ReorderBuffer::default());
        Some(Self { context, boot, is_incoming, transport, received, tasks })
    }

    pub(super) fn id(&self) -> ActorId {
        self.context.actor.get_id()
    }

    /// Returns the time of the last bytes from the peer, even if their frame is incomplete.
    pub(super) fn received_at(&self) -> Duration {
        Duration::from_millis(self.context.received_ms.load(Ordering::Relaxed))
    }

    /// Returns whether the session waits for its bulk connection.
    pub(super) const fn is_opening(&self) -> bool {
        matches!(self.transport, Transport::Opening(_))
    }

    /// Returns whether the session waits for a bulk connection that this process of the peer dials.
    pub(super) fn expects(&self, boot: BootId) -> bool {
        self.is_incoming && self.is_opening() && self.boot == boot
    }

    /// Returns whether this ticket has admitted the bulk connection.
    pub(super) fn has_ticket(&self, wanted: Ticket) -> bool {
        matches!(self.transport, Transport::Open { ticket, .. } if ticket == wanted)
    }

    /// Adds the bulk connection, and begins to read it.
    pub(super) fn attach(&mut self, connection: BulkConnection) {
        let Transport::Opening(control) = &self.transport else { return };
        let BulkConnection { ticket, reading, writing } = connection;
        self.tasks.spawn(self.context.clone().read(reading, ticket));
        self.transport = Transport::Open { control: control.clone(), ticket, writing, sent: 0 };
    }

    /// Sends frames in order. Drops them while the session is opening.
    pub(super) fn send<'a>(&mut self, frames: impl Iterator<Item = (Route, &'a [u8])>) {
        let context = &self.context;
        let is_sent = match &mut self.transport {
            Transport::Opening(_) => return,
            Transport::Open { control, ticket, writing, sent } => {
                let mut send = |out: &mut Vec<u8>, (route, frame): (Route, &[u8])| {
                    *sent += 1;
                    let position = Position { ticket: *ticket, sequence: *sent };
                    match route {
                        Route::Bulk => bulk_connection::append(out, *sent, frame),
                        Route::Call => context.report(control.clone(), position, frame.to_vec()),
                    }
                };
                writing.wire().send(|out| frames.for_each(|frame| send(out, frame))).is_ok()
            }
        };
        if !is_sent {
            context.stop("cannot send to the peer");
        }
    }

    /// Returns the destination of substitute heartbeats.
    pub(super) fn destination(&self) -> Option<Weak<Wire>> {
        match &self.transport {
            Transport::Opening(_) => None,
            Transport::Open { writing, .. } => Some(Arc::downgrade(writing.wire())),
        }
    }

    /// Takes a frame from either connection.
    pub(super) fn receive(&mut self, sequence: u64, head: Head, frame: Bytes) {
        if let Err(error) = self.received.push(sequence, head, frame) {
            self.context.fail(error);
        }
    }

    /// Returns the next received frame in the order of the sender.
    pub(super) fn next_frame(&mut self) -> Option<(Head, Bytes)> {
        self.received.pop()
    }

    pub(super) fn stop(&self, reason: &str) {
        self.context.stop(reason);
    }
}

impl Context {
    /// Requests a ticket, and opens the bulk connection with it.
    async fn dial(self, control: RemoteControl, address: SocketAddr) {
        let shared = &*self.shared;
        let dialing = async {
            let ticket = control.ticket(shared.me, shared.boot).await.map_err(io::Error::other)?;
            bulk_connection::dial(shared, address, ticket).await
        };
        match timeout(shared.timing.bulk_open(), dialing).await {
            Ok(Ok(connection)) => {
                self.buffer.tell(link::Msg::BulkDialed(self.actor.get_id(), Box::new(connection)));
            }
            // Also happens when the peer rejects the session, and then logs the reason itself.
            Ok(Err(error)) => self.stop(error),
            Err(_) => self.fail("the second connection to the peer did not open in time"),
        }
    }

    /// Passes the frames of the bulk connection to the link, until the connection ends.
    async fn read(self, mut reading: ReadHalf, ticket: Ticket) {
        let received = || self.received_ms.store(millis(self.shared.now()), Ordering::Relaxed);
        loop {
            let (sequence, frame) = match bulk_connection::read(&mut reading, received).await {
                Ok(record) => record,
                Err(error) => return self.stop(error),
            };
            let position = (sequence != UNORDERED).then_some(Position { ticket, sequence });
            if !self.shared.receive(frame, position) {
                // All later frames would wait for this one.
                return self.stop("frame rejected");
            }
        }
    }

    /// Calls the peer on the thread of the library, where no shard worker delays the answer.
    fn report(&self, control: RemoteControl, position: Position, frame: Vec<u8>) {
        let context = self.clone();
        self.shared.runtime.spawn(async move {
            match control.report(position, frame).await {
                Ok(()) => context.buffer.count(|counts| counts.reports += 1),
                Err(error) => context.fail(error),
            }
        });
    }

    /// Ends the session with a warning, unless it is ending already.
    fn fail(&self, reason: impl fmt::Display) {
        if self.actor.get_status() < ActorStatus::Stopping {
            tracing::warn!(node = %self.buffer.node, %reason, "link failed: connecting again");
            self.stop(reason);
        }
    }

    fn stop(&self, reason: impl fmt::Display) {
        tracing::debug!(node = %self.buffer.node, %reason, "session with a peer ends");
        self.actor.stop(Some(reason.to_string()));
    }
}
