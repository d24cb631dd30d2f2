//! Shared state of the links: peers, identity of this node, and the way to the node server.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, RwLock};
use std::time::{Duration, Instant};

use bytes::Bytes;
use ractor::ActorRef;
use ractor_cluster::NodeServerMessage;
use ractor_cluster::node::NodeServerSessionInformation;
use tokio::runtime::Handle;

use super::accept_guard::AcceptGuard;
use super::encryption::Tls;
use super::links::Msg;
use super::peer_session::Position;
use super::rules::Timing;
use super::send_buffer::SendBuffer;
use super::tickets::Tickets;
use super::{Inbound, LinksConfig, Lookup, frame, link};
use crate::clock;
use crate::ids::{BootId, NodeId};

/// State shared by the actors of this module and the `Links` handles.
pub(super) struct SharedState {
    pub(super) me: NodeId,
    pub(super) boot: BootId,
    pub(super) cluster: String,
    pub(super) timing: Timing,
    pub(super) inbound: Arc<dyn Inbound>,
    pub(super) guard: AcceptGuard,
    /// Runtime of the supervisor and of `ractor_cluster`.
    pub(super) runtime: Handle,
    lanes: Vec<Handle>,
    tickets: Mutex<Tickets>,
    /// Lookups, with the key of the cluster.
    pub(super) lookup: Lookup,
    /// Whether the links are encrypted.
    encrypts: bool,
    pub(super) supervisor: OnceLock<ActorRef<Msg>>,
    peers: RwLock<BTreeMap<NodeId, Arc<SendBuffer>>>,
    /// Number of frames and sessions that were rejected: damaged, or from unknown nodes.
    pub(super) refused: AtomicU64,
    started: Instant,
    dials: AtomicU64,
    pub(super) server: Mutex<Option<ActorRef<NodeServerMessage>>>,
}

impl SharedState {
    /// Creates the state. Must run on the runtime of the supervisor.
    pub(super) fn new(config: &LinksConfig, lookup: Lookup, inbound: Arc<dyn Inbound>) -> Self {
        Self {
            me: config.me,
            boot: config.boot,
            cluster: config.cluster.clone(),
            timing: config.timing,
            inbound,
            guard: AcceptGuard::default(),
            runtime: Handle::current(),
            lanes: config.lanes.clone(),
            tickets: Mutex::default(),
            lookup,
            encrypts: config.encrypts,
            supervisor: OnceLock::new(),
            peers: RwLock::default(),
            refused: AtomicU64::new(0),
            started: clock::monotonic(),
            dials: AtomicU64::new(0),
            server: Mutex::new(None),
        }
    }

    /// Returns the send buffer of a peer.
    pub(super) fn buffer(&self, node: NodeId) -> Option<Arc<SendBuffer>> {
        self.peers.read().unwrap_or_else(PoisonError::into_inner).get(&node).cloned()
    }

    /// Returns the send buffers of all peers.
    pub(super) fn buffers(&self) -> Vec<Arc<SendBuffer>> {
        self.peers.read().unwrap_or_else(PoisonError::into_inner).values().cloned().collect()
    }

    /// Returns the send buffer of a node, and makes the node a peer if it is none.
    pub(super) fn add_peer(&self, node: NodeId) -> Arc<SendBuffer> {
        // Generations start at a different number for each boot id. So an echo from the last start
        // of this node does not match the present session.
        let first_generation = u32::try_from(self.boot.0 & 0x7fff_ffff).unwrap_or_default();
        let mut peers = self.peers.write().unwrap_or_else(PoisonError::into_inner);
        let new = || Arc::new(SendBuffer::new(node, first_generation));
        Arc::clone(peers.entry(node).or_insert_with(new))
    }

    /// Refuses all further frames and sessions of a node.
    pub(super) fn remove_peer(&self, node: NodeId) {
        self.peers.write().unwrap_or_else(PoisonError::into_inner).remove(&node);
    }

    /// Returns the time since the links started.
    pub(super) fn now(&self) -> Duration {
        clock::monotonic().saturating_duration_since(self.started)
    }

    /// Begins the encryption of a connection. `None` if the operator has turned it off.
    pub(super) fn begin(&self, is_dialing: bool) -> Result<Option<Tls>, rustls::Error> {
        let begun = self.encrypts.then(|| self.lookup.0.begin(is_dialing)).transpose();
        if let Err(error) = &begun {
            tracing::error!(%error, "cannot encrypt a connection to another node");
        }
        begun
    }

    /// Reports that a node has another cookie.
    pub(super) fn refuse(&self, node: NodeId) {
        if let Some(supervisor) = self.supervisor.get() {
            // Sending fails only if the supervisor has ended.
            let _ = supervisor.cast(Msg::OtherCookie(node));
        }
    }

    /// Returns a label for an outgoing connection, unique on this node.
    pub(super) fn label(&self, to: NodeId) -> String {
        let count = self.dials.fetch_add(1, Ordering::Relaxed);
        format!("out {count} to {to}")
    }

    /// Returns the runtime for the link and the bulk connection of a peer.
    pub(super) fn lane(&self, node: NodeId) -> &Handle {
        let lane = usize::from(node.0).checked_rem(self.lanes.len());
        lane.map_or(&self.runtime, |lane| &self.lanes[lane])
    }

    pub(super) fn tickets(&self) -> MutexGuard<'_, Tickets> {
        self.tickets.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Passes a frame to the link of its sender. Returns whether it is a valid frame of a peer.
    pub(super) fn receive(&self, bytes: Bytes, position: Option<Position>) -> bool {
        let head =
            frame::read(&bytes).inspect_err(|bad| tracing::debug!(%bad, "invalid frame rejected"));
        let Some((head, buffer)) = head.ok().and_then(|head| Some((head, self.buffer(head.from)?)))
        else {
            self.refused.fetch_add(1, Ordering::Relaxed);
            return false;
        };
        // A link that is restarting misses this frame. Its session ends, too, which informs the peer.
        buffer.tell(link::Msg::Arrived { head, bytes, position });
        true
    }

    pub(super) fn server(&self) -> Option<ActorRef<NodeServerMessage>> {
        let server = self.server.lock().unwrap_or_else(PoisonError::into_inner);
        server.clone()
    }

    /// Returns the node name and host name for `ractor_cluster`: `<node>-<boot>` and
    /// `<node>.<cluster>`.
    ///
    /// The boot id distinguishes a restarted node from its earlier process, whose sessions its
    /// peers may still hold. The host names must differ between nodes, because `ractor_cluster`
    /// compares connection strings to detect connections to itself.
    pub(super) fn names(&self) -> (String, String) {
        let node = self.me;
        (format!("{node}-{:016x}", self.boot.0), format!("{node}.{}", self.cluster))
    }

    /// Parses the name that another node announces. Returns `None` unless the node is a peer of
    /// this cluster.
    fn peer(&self, announced: &str) -> Option<(Arc<SendBuffer>, BootId)> {
        let (name, host) = announced.split_once('@')?;
        let (node, boot) = name.split_once('-')?;
        let node = NodeId(node.parse().ok()?);
        let boot = BootId(u64::from_str_radix(boot, 16).ok()?);
        if host != format!("{node}.{}", self.cluster) {
            return None;
        }
        Some((self.buffer(node)?, boot))
    }

    /// Returns the peer of a session and its boot id, as far as the peer has announced them.
    pub(super) fn peer_of(
        &self,
        session: &NodeServerSessionInformation,
    ) -> Option<(Arc<SendBuffer>, BootId)> {
        self.peer(&session.peer_name.as_ref()?.name)
    }
}
