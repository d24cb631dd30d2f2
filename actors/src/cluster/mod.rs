//! Links between nodes: authenticated connections that carry all packets.
//!
//! Owns      the `ractor_cluster` node server and the actors that other nodes address, on a thread of
//!           their own. Also a `Link` actor per peer, on the thread of a shard worker.
//! Promises  between `up` and `down`, packets of one class and shard arrive in order and without
//!           gaps. Bytes on their way to a peer are limited, and further packets are refused. A
//!           silent peer is disconnected within about a second and dialed until it is back.
//! Never     blocks, and never resends packets. Senders that need an answer set their own
//!           timeout.
//! Fails by  losing unconfirmed packets when a session ends. `down` reports the loss, and `up`
//!           reports the next session.
//!
//! A link outlives its *sessions*. Each session has two connections to the same port:
//!
//! - The *control connection* belongs to `ractor_cluster`. It carries calls between actors
//!   (`control`): settings, cluster map, incarnations, changes of leadership, and drains.
//! - The *bulk connection* carries all other packets, of all three classes (`bulk_connection`). A
//!   ticket from the control connection admits it.
//!
//! The receiver handles the frames of both in the order of the sender (`reorder_buffer`).
//!
//! This module adds protections that `ractor_cluster` lacks. The library detects a killed peer at
//! once, but never a silent one. Its queues are unbounded, and it returns `Ok` for packets that it
//! drops. Connections are trusted before they are authenticated. At log level `debug` the library
//! logs payloads, so keep it at `info` or above.

mod accept_guard;
mod bulk_connection;
mod connection;
mod control;
mod dialer;
mod encryption;
pub mod flow_control;
pub mod frame;
mod intake;
mod link;
mod links;
mod peer_session;
mod reorder_buffer;
pub mod rules;
mod send_buffer;
mod shard_queues;
mod shared_state;
mod substitute_heartbeat;
#[cfg(test)]
mod tests;
mod tickets;
mod unlinked_lookup;

use std::collections::BTreeMap;
use std::fmt;
use std::net::TcpListener;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use ractor::{Actor, ActorCell, ActorRef};
use tokio::runtime::Handle;
use tokio::sync::{oneshot, watch};

use crate::ids::{BootId, NodeId};
use crate::packet::{Beat, Packet};

pub use rules::{Class, Timing};
pub(crate) use shard_queues::QueueId;
pub use unlinked_lookup::Lookup;

/// Time that `stop` waits for hanging name lookups.
const LOOKUP_PATIENCE: Duration = Duration::from_millis(100);

/// Configuration of the links.
#[derive(Debug)]
pub struct LinksConfig {
    /// Id of this node.
    pub me: NodeId,
    /// Boot id of this node, drawn at random at each start.
    pub boot: BootId,
    /// Name of the cluster. Nodes of other clusters are refused even if they have the same cookie.
    pub cluster: String,
    /// Secret that all nodes share.
    pub cookie: String,
    /// Whether the links are encrypted. Must be the same on all nodes.
    pub encrypts: bool,
    /// Listener for connections from other nodes.
    pub listener: TcpListener,
    /// Id and address (`host:port`) of each other node. These addresses stay in use beside those of
    /// `set_peers`, because a node can have another address for each of its peers.
    pub peers: Vec<(NodeId, String)>,
    /// Intervals and timeouts of the links.
    pub timing: Timing,
    /// Runtimes of the shard workers, over which the links are spread by peer. If there is none, the
    /// links share the thread of `ractor_cluster`.
    pub lanes: Vec<Handle>,
}

/// Receiver of packets and link events. Calls must not block. They are in order for one peer, and can
/// run at the same time for different peers.
pub trait Inbound: Send + Sync + 'static {
    /// Handles packets of one class from a peer. Those for one shard are in the order of the
    /// sender.
    fn packets(&self, from: NodeId, packets: Vec<Packet>);
    /// Handles a new link. `boot` identifies the peer's process.
    fn up(&self, peer: NodeId, boot: BootId);
    /// Handles the loss of a link. Recent packets in both directions may be lost.
    fn down(&self, peer: NodeId);
    /// Returns the content of the next heartbeat.
    fn beat(&self) -> Beat;
    /// Returns the answer to a [`Lookup`], if there is one.
    fn look_up(&self, _request: &[u8]) -> Option<Vec<u8>> {
        None
    }
}

/// Sender of packets to other nodes.
pub trait Outbound: Send + Sync {
    /// Queues packets for a node, without blocking.
    fn send(&self, to: NodeId, class: Class, packets: &[Packet]) -> Result<(), Refused>;

    /// Returns the status of the link to each peer.
    fn status(&self) -> Vec<PeerStatus>;

    /// Allows another process to take the place of the connected one, which has the number of a node
    /// but is not that node.
    fn allow_replacement(&self, node: NodeId);

    /// Sets the other nodes and their addresses. Links to all others end after a moment.
    fn set_peers(&self, _peers: BTreeMap<NodeId, String>) {}
}

/// Reason why packets were refused. With `TooLong`, only the packets that are too long are lost. In
/// the other cases, none is sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Refused {
    /// The node has no link at present. Wait for `up`.
    #[error("no link to the node")]
    Down,
    /// Too many bytes wait, in all or for the shard of one of the packets. Try again later, or
    /// refuse new work.
    #[error("too many unconfirmed bytes on the link to the node")]
    NoCredit,
    /// A packet exceeds the maximum length. Split it.
    #[error("packet exceeds the maximum length")]
    TooLong,
}

/// Error at the start of the links.
#[derive(Debug, thiserror::Error)]
pub enum LinksError {
    /// The thread or its runtime could not be created.
    #[error("cannot start the thread for links to other nodes")]
    Thread(#[source] std::io::Error),
    /// The key for the encryption could not be derived from the cookie.
    #[error("cannot encrypt the links to other nodes")]
    Key(#[source] rustls::Error),
    /// The actors could not be started.
    #[error("cannot start the actors for links to other nodes")]
    Actors(#[source] Box<ractor::SpawnErr>),
    /// The thread ended without a result.
    #[error("the thread for links to other nodes ended during its start")]
    Ended,
}

/// Status of the link to one peer. All counters start at 0 when this node starts.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PeerStatus {
    /// Id of the peer.
    pub node: NodeId,
    /// Whether the link is up.
    pub up: bool,
    /// Boot id of the peer, while the link is up.
    pub boot: Option<BootId>,
    /// Last measured round trip time, without the time that the peer held the measurement.
    pub rtt: Option<Duration>,
    /// Time for which a packet and its confirmation wait behind others.
    pub queue_delay: Duration,
    /// Bytes queued or sent that the peer has not confirmed.
    pub bytes_queued: u64,
    /// Number of frames received from the peer.
    pub frames_in: u64,
    /// Number of frames sent to the peer.
    pub frames_out: u64,
    /// Number of calls with reports that the peer has answered.
    pub reports: u64,
    /// Number of packets received from the peer.
    pub packets_in: u64,
    /// Number of received packets that could not be decoded.
    pub undecodable: u64,
    /// Number of frames dropped because they belong to an earlier session.
    pub stale: u64,
    /// Number of times the peer was disconnected because it was silent.
    pub reaped: u64,
    /// Number of refused sends because too many bytes were unconfirmed.
    pub no_credit: u64,
    /// Number of packets dropped because they exceed the maximum length. More than 0 means a bug.
    pub too_long: u64,
    /// Whether the peer has another cookie.
    pub cookie_differs: bool,
}

/// Links of this node to all others. Cheap to clone, and usable from any thread.
#[derive(Clone)]
pub struct Links {
    shared: Arc<shared_state::SharedState>,
    supervisor: ActorRef<links::Msg>,
    ended: watch::Receiver<()>,
}

impl fmt::Debug for Links {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Links").field("status", &self.status()).finish()
    }
}

impl Links {
    /// Starts the links on their own thread. Notifies `supervisor` if they fail for good.
    pub async fn start(
        config: LinksConfig,
        inbound: Arc<dyn Inbound>,
        supervisor: Option<ActorCell>,
    ) -> Result<Self, LinksError> {
        let (say, started) = oneshot::channel();
        let lookup = Lookup::new(&config.cookie)?;
        std::thread::Builder::new()
            .name("links".to_owned())
            .spawn(move || thread(config, lookup, inbound, supervisor, say))
            .map_err(LinksError::Thread)?;
        let links = started.await.unwrap_or(Err(LinksError::Ended))?;
        tokio::spawn(substitute_heartbeat::run(Arc::downgrade(&links.shared)));
        Ok(links)
    }

    /// Queues packets for a node, without blocking. The link sends them as soon as it can.
    ///
    /// Control packets must be few and small. A fixed limit replaces flow control.
    pub fn send(
        &self,
        to: NodeId,
        class: Class,
        packets: impl AsRef<[Packet]>,
    ) -> Result<(), Refused> {
        let send_buffer = self.shared.buffer(to).ok_or(Refused::Down)?;
        send_buffer.send(class, packets.as_ref())
    }

    /// Returns whether the link to a node is up.
    #[must_use]
    pub fn is_up(&self, node: NodeId) -> bool {
        self.shared.buffer(node).is_some_and(|send_buffer| send_buffer.is_up())
    }

    /// Returns the status of the link to each peer.
    #[must_use]
    pub fn status(&self) -> Vec<PeerStatus> {
        self.shared.buffers().iter().map(|buffer| buffer.status()).collect()
    }

    /// Returns the number of rejected frames and sessions: damaged, of another version, or from
    /// unknown nodes.
    #[must_use]
    pub fn refused(&self) -> u64 {
        self.shared.refused.load(Ordering::Relaxed)
    }

    /// Returns the number of connections, in both directions, whose sessions are not ready yet.
    #[must_use]
    pub fn unready(&self) -> usize {
        self.shared.guard.waiting()
    }

    /// Returns a client for lookups.
    #[must_use]
    pub fn lookup(&self) -> Lookup {
        self.shared.lookup.clone()
    }

    /// Stops all links and their thread. From then on, all clones refuse packets with `Down`.
    pub async fn stop(mut self) {
        self.supervisor.stop(Some("links are stopped".to_owned()));
        // The sending half of this channel exists as long as the thread.
        while self.ended.changed().await.is_ok() {}
    }
}

impl Outbound for Links {
    fn send(&self, to: NodeId, class: Class, packets: &[Packet]) -> Result<(), Refused> {
        Self::send(self, to, class, packets)
    }

    fn status(&self) -> Vec<PeerStatus> {
        Self::status(self)
    }

    fn allow_replacement(&self, node: NodeId) {
        if let Some(send_buffer) = self.shared.buffer(node) {
            send_buffer.tell(link::Msg::AllowReplacement);
        }
    }

    fn set_peers(&self, peers: BTreeMap<NodeId, String>) {
        let _stopped = self.supervisor.cast(links::Msg::Peers(peers));
    }
}

type StartReply = oneshot::Sender<Result<Links, LinksError>>;

/// Runs the links until their supervisor ends.
fn thread(
    config: LinksConfig,
    lookup: Lookup,
    inbound: Arc<dyn Inbound>,
    supervisor: Option<ActorCell>,
    say: StartReply,
) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = match runtime {
        Ok(runtime) => runtime,
        Err(error) => {
            // Sending fails only if the caller has stopped waiting.
            let _ = say.send(Err(LinksError::Thread(error)));
            return;
        }
    };
    runtime.block_on(run(config, lookup, inbound, supervisor, say));
    runtime.shutdown_timeout(LOOKUP_PATIENCE);
}

async fn run(
    config: LinksConfig,
    lookup: Lookup,
    inbound: Arc<dyn Inbound>,
    supervisor: Option<ActorCell>,
    say: StartReply,
) {
    let shared = Arc::new(shared_state::SharedState::new(&config, lookup, inbound));
    let me = config.me;
    let others = config.peers.into_iter().filter(|(node, _)| *node != me);
    let addresses: BTreeMap<_, _> = others.collect();
    let arguments = links::Arguments {
        shared: shared.clone(),
        cookie: config.cookie,
        listener: config.listener,
        addresses,
    };
    let spawned = match supervisor {
        Some(above) => Actor::spawn_linked(None, links::Supervisor, arguments, above).await,
        None => Actor::spawn(None, links::Supervisor, arguments).await,
    };
    let (supervisor, handle) = match spawned {
        Ok(spawned) => spawned,
        Err(error) => {
            let _ = say.send(Err(LinksError::Actors(Box::new(error))));
            return;
        }
    };
    let (_ending, ended) = watch::channel(());
    let links = Links { shared: shared.clone(), supervisor, ended };
    let _ = say.send(Ok(links));
    // The handle completes however the supervisor ends: by a stop, a failure or a kill.
    let _ = handle.await;
    for send_buffer in shared.buffers() {
        send_buffer.close();
    }
}
