//! Link supervisor: starts and restarts the node server, its actors, the accept guard and the links.

use std::collections::{BTreeMap, HashMap};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use ractor::registry::pid_registry;
use ractor::{Actor, ActorCell, ActorId, ActorProcessingErr, ActorRef, SpawnErr, SupervisionEvent};
use ractor_cluster::node::{NodeConnectionMode, NodeServerSessionInformation};
use ractor_cluster::{
    IncomingEncryptionMode, NodeEventSubscription, NodeServer, NodeServerMessage,
    NodeSessionMessage, RactorMessage,
};
use tokio::net::TcpListener;

use super::accept_guard::Acceptor;
use super::control::{self, Control};
use super::frame::FRAME_BYTES_MAX;
use super::link::{self, Link};
use super::peer_session::ControlConnection;
use super::rules::CookieCheck;
use super::shared_state::SharedState;
use crate::ids::NodeId;
use crate::restart::{Restarts, Verdict};
use crate::supervision::{ActorKind, Running};

/// Maximum number of bytes that `ractor_cluster` adds to a frame.
const WRAPPING_BYTES: u64 = 1024;
/// Listen address of the node server. No TCP connection can have a broadcast address, so only the
/// accept guard accepts connections.
const NOWHERE: IpAddr = IpAddr::V4(Ipv4Addr::BROADCAST);
/// Maximum number of restarts within `RESTART_WINDOW`. After that, the supervisor fails, too.
const RESTARTS_MAX: usize = 10;
const RESTART_WINDOW: Duration = Duration::from_secs(10);
/// Time for which the link to a removed node stays, so that the node hears of its removal.
const LINGER: Duration = Duration::from_secs(3);
/// Time for which an unknown node may connect without an error in the log. A new node connects
/// before it has found the cluster, and an added one before all others have the new map.
const UNKNOWN_FOR: Duration = Duration::from_secs(10);
/// Time after which connections of unknown nodes are logged again.
const LOG_AGAIN_AFTER: Duration = Duration::from_secs(3_600);

/// Event from the node server.
#[derive(RactorMessage)]
pub(super) enum Msg {
    /// A connection was opened. Its peer is not authenticated yet.
    Opened(ActorId),
    /// The peer of a session has proved that it knows the cookie.
    Authenticated(Box<NodeServerSessionInformation>),
    /// A session is authenticated, and each end knows the actors of the other. Has the address of
    /// the peer if this node has dialed it.
    Ready(Box<NodeServerSessionInformation>, Option<SocketAddr>),
    /// A session has ended.
    Gone(Box<NodeServerSessionInformation>),
    /// A connection has failed, because this node has another cookie.
    OtherCookie(NodeId),
    /// The other nodes or their addresses have changed.
    Peers(BTreeMap<NodeId, String>),
    /// The time `LINGER` has passed since the removal of a node.
    RemovalDue(NodeId),
}

/// Supervisor actor.
pub(super) struct Supervisor;

/// Start arguments of the supervisor.
pub(super) struct Arguments {
    pub(super) shared: Arc<SharedState>,
    pub(super) cookie: String,
    pub(super) listener: std::net::TcpListener,
    pub(super) addresses: BTreeMap<NodeId, String>,
}

pub(super) struct State {
    myself: ActorRef<Msg>,
    shared: Arc<SharedState>,
    cookie: String,
    listener: Arc<TcpListener>,
    /// Addresses from the start of the links.
    configured: BTreeMap<NodeId, String>,
    /// Newest address of each peer.
    addresses: BTreeMap<NodeId, String>,
    children: HashMap<ActorId, (Child, Running)>,
    /// Ready sessions by actor. For a short time, one peer can have several.
    sessions: HashMap<ActorId, (NodeId, ActorRef<NodeSessionMessage>)>,
    /// Sessions without authentication, and the times at which they were opened.
    opened: HashMap<ActorId, Duration>,
    cookies: BTreeMap<NodeId, CookieCheck>,
    /// Time of the first connection of each unknown process, by its announced name.
    unknown: BTreeMap<String, Duration>,
    /// Time of the last log line about an unknown node.
    stranger_logged: Option<Duration>,
    restarts: Restarts,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Child {
    Server,
    Control,
    Acceptor,
    Link(NodeId),
}

impl Child {
    const fn kind(self) -> ActorKind {
        match self {
            Self::Server => ActorKind::NodeServer,
            Self::Control => ActorKind::Control,
            Self::Acceptor => ActorKind::AcceptGuard,
            Self::Link(_) => ActorKind::Link,
        }
    }
}

impl Actor for Supervisor {
    type Msg = Msg;
    type State = State;
    type Arguments = Arguments;

    async fn pre_start(
        &self,
        myself: ActorRef<Msg>,
        arguments: Arguments,
    ) -> Result<State, ActorProcessingErr> {
        arguments.listener.set_nonblocking(true)?;
        let _set_once = arguments.shared.supervisor.set(myself.clone());
        let listener = Arc::new(TcpListener::from_std(arguments.listener)?);
        let mut state = State {
            myself,
            cookie: arguments.cookie,
            listener,
            configured: arguments.addresses.clone(),
            addresses: arguments.addresses,
            children: HashMap::new(),
            sessions: HashMap::new(),
            opened: HashMap::new(),
            cookies: BTreeMap::new(),
            unknown: BTreeMap::new(),
            stranger_logged: None,
            restarts: Restarts::new(RESTARTS_MAX, RESTART_WINDOW),
            shared: arguments.shared,
        };
        state.start(Child::Control).await?;
        state.start(Child::Server).await?;
        let links: Vec<_> = state.addresses.keys().copied().collect();
        for node in links {
            state.start(Child::Link(node)).await?;
        }
        state.start(Child::Acceptor).await?;
        Ok(state)
    }

    async fn handle(
        &self,
        _myself: ActorRef<Msg>,
        message: Msg,
        state: &mut State,
    ) -> Result<(), ActorProcessingErr> {
        match message {
            Msg::Opened(id) => drop(state.opened.insert(id, state.shared.now())),
            Msg::Authenticated(session) => state.authenticated(&session),
            Msg::Ready(session, dialed) => state.ready(&session, dialed),
            Msg::Gone(session) => state.gone(&session),
            Msg::OtherCookie(node) => state.other_cookie(node),
            Msg::Peers(peers) => state.set_peers(peers).await?,
            Msg::RemovalDue(node) => state.remove(node),
        }
        Ok(())
    }

    async fn handle_supervisor_evt(
        &self,
        _myself: ActorRef<Msg>,
        event: SupervisionEvent,
        state: &mut State,
    ) -> Result<(), ActorProcessingErr> {
        match event {
            SupervisionEvent::ActorFailed(cell, why) => state.died(&cell, &why.to_string()).await,
            SupervisionEvent::ActorTerminated(cell, _, why) => {
                state.died(&cell, why.as_deref().unwrap_or("stopped")).await
            }
            _ => Ok(()),
        }
    }
}

impl State {
    async fn died(&mut self, cell: &ActorCell, why: &str) -> Result<(), ActorProcessingErr> {
        let Some((child, _)) = self.children.remove(&cell.get_id()) else {
            return Ok(());
        };
        child.kind().failed();
        tracing::error!(?child, why, "actor of the links failed");
        if self.restarts.allow(self.shared.now()) == Verdict::GiveUp {
            return Err(format!("{child:?} fails too often: {why}").into());
        }
        self.tidy_after(child);
        self.start(child).await?;
        Ok(())
    }

    /// Ends the sessions that depended on a failed child, so that both ends start over.
    fn tidy_after(&mut self, child: Child) {
        match child {
            Child::Server => {
                self.sessions.clear();
                self.opened.clear();
                for buffer in self.shared.buffers() {
                    buffer.tell(link::Msg::AllLost);
                }
            }
            Child::Control => self.stop_sessions(|_| true),
            Child::Link(dead) => self.stop_sessions(|node| node == dead),
            Child::Acceptor => {}
        }
    }

    fn stop_sessions(&self, whose: impl Fn(NodeId) -> bool) {
        for (node, session) in self.sessions.values() {
            if whose(*node) {
                session.stop(Some("restart".to_owned()));
            }
        }
    }

    async fn start(&mut self, child: Child) -> Result<(), SpawnErr> {
        let me = self.myself.get_cell();
        let shared = self.shared.clone();
        let cell = match child {
            Child::Control => {
                let name = Some(control::name(shared.boot));
                Actor::spawn_linked(name, Control, shared, me).await?.0.get_cell()
            }
            Child::Server => self.start_server().await?.get_cell(),
            Child::Acceptor => {
                let arguments = (self.listener.clone(), shared);
                let (acceptor, _) = Actor::spawn_linked(None, Acceptor, arguments, me).await?;
                acceptor.get_cell()
            }
            Child::Link(node) => {
                let (buffer, addresses) = (shared.add_peer(node), self.addresses_of(node));
                let arguments = link::Arguments { shared, buffer, addresses };
                let starting = Actor::spawn_linked(None, Link, arguments, me);
                let started = self.shared.lane(node).spawn(starting).await;
                let (link, _) =
                    started.map_err(|ended| SpawnErr::StartupFailed(ended.into()))??;
                link.get_cell()
            }
        };
        self.children.insert(cell.get_id(), (child, child.kind().started()));
        Ok(())
    }

    /// Returns the addresses at which a node is dialed in turn.
    fn addresses_of(&self, node: NodeId) -> Vec<String> {
        let both = self.configured.get(&node).into_iter().chain(self.addresses.get(&node));
        let mut addresses: Vec<String> = both.cloned().collect();
        addresses.dedup();
        addresses
    }

    async fn set_peers(&mut self, peers: BTreeMap<NodeId, String>) -> Result<(), SpawnErr> {
        let before = std::mem::replace(&mut self.addresses, peers.clone());
        for node in before.into_keys().filter(|node| !peers.contains_key(node)) {
            self.myself.send_after(LINGER, move || Msg::RemovalDue(node));
        }
        for node in peers.into_keys() {
            match self.shared.buffer(node) {
                Some(buffer) => buffer.tell(link::Msg::Addresses(self.addresses_of(node))),
                None => self.start(Child::Link(node)).await?,
            }
        }
        Ok(())
    }

    fn remove(&mut self, node: NodeId) {
        self.shared.remove_peer(node);
        self.stop_sessions(|other| other == node);
        for link in self.myself.get_children() {
            if self
                .children
                .get(&link.get_id())
                .is_some_and(|(child, _)| *child == Child::Link(node))
            {
                self.children.remove(&link.get_id());
                link.stop(Some("node was removed".to_owned()));
            }
        }
    }

    async fn start_server(&self) -> Result<ActorRef<NodeServerMessage>, SpawnErr> {
        let me = self.myself.get_cell();
        let nowhere = self.node_server(NOWHERE);
        let server = match Actor::spawn_linked(None, nowhere, (), me.clone()).await {
            Ok((server, _)) => server,
            // Some systems cannot bind to a broadcast address. With loopback, other machines still
            // cannot connect.
            Err(_) => {
                let loopback = self.node_server(IpAddr::V4(Ipv4Addr::LOCALHOST));
                Actor::spawn_linked(None, loopback, (), me).await?.0
            }
        };
        let subscription =
            Box::new(Events { shared: self.shared.clone(), supervisor: self.myself.clone() });
        let subscribed = server
            .cast(NodeServerMessage::SubscribeToEvents { id: "links".to_owned(), subscription });
        subscribed
            .map_err(|_| SpawnErr::StartupFailed("node server failed during its start".into()))?;
        let mut shared = self.shared.server.lock().unwrap_or_else(PoisonError::into_inner);
        *shared = Some(server.clone());
        Ok(server)
    }

    fn node_server(&self, listen: IpAddr) -> NodeServer {
        let (name, host) = self.shared.names();
        NodeServer::new(
            0,
            self.cookie.clone(),
            name,
            host,
            Some(IncomingEncryptionMode::Raw),
            Some(NodeConnectionMode::Isolated),
        )
        .with_listen_addr(listen)
        .with_max_inbound_frame_size(FRAME_BYTES_MAX as u64 + WRAPPING_BYTES)
    }

    fn authenticated(&mut self, session: &NodeServerSessionInformation) {
        self.opened.remove(&session.actor.get_id());
        if let Some((buffer, _)) = self.shared.peer_of(session) {
            self.cookies.remove(&buffer.node);
            buffer.count(|counts| counts.cookie_differs = false);
        }
    }

    fn ready(&mut self, session: &NodeServerSessionInformation, dialed: Option<SocketAddr>) {
        if let Some((buffer, boot)) = self.shared.peer_of(session) {
            let actor = session.actor.clone();
            // The library would wake each session for every mailbox actor that starts or stops. The
            // peer needs no such news, because a restart of an announced actor ends the session.
            pid_registry::demonitor(actor.get_id());
            self.sessions.insert(actor.get_id(), (buffer.node, actor.clone()));
            buffer.tell(link::Msg::SessionReady(ControlConnection { actor, boot, dialed }));
            return;
        }
        self.shared.refused.fetch_add(1, Ordering::Relaxed);
        session.actor.stop(Some("unknown node".to_owned()));
        let now = self.shared.now();
        let name = session.peer_name.as_ref().map_or("", |name| name.name.as_str());
        self.unknown.retain(|_, since| now.saturating_sub(*since) < LOG_AGAIN_AFTER);
        let since = *self.unknown.entry(name.to_owned()).or_insert(now);
        let is_logged =
            self.stranger_logged.is_some_and(|at| now.saturating_sub(at) < LOG_AGAIN_AFTER);
        if now.saturating_sub(since) < UNKNOWN_FOR {
            tracing::debug!(node = name, "connection of an unknown node rejected");
        } else if !is_logged {
            self.stranger_logged = Some(now);
            tracing::error!(
                node = name,
                "rejected a connection with the correct cookie from a node that is no member, or has \
                 the same number as this node. If it was removed or replaced, leave it stopped. \
                 Otherwise use the same cluster.name and the same [[node]] sections in the same \
                 order on all nodes"
            );
        }
    }

    fn gone(&mut self, session: &NodeServerSessionInformation) {
        let id = session.actor.get_id();
        if let Some((node, _)) = self.sessions.remove(&id)
            && let Some(buffer) = self.shared.buffer(node)
        {
            buffer.tell(link::Msg::SessionLost(id));
        }
        let now = self.shared.now();
        let Some(opened) = self.opened.remove(&id) else { return };
        // A connection that takes longer has failed for lack of time.
        if let Some((buffer, _)) = self.shared.peer_of(session)
            && now.saturating_sub(opened) < self.shared.timing.ready / 5
        {
            self.other_cookie(buffer.node);
        }
    }

    /// Handles a connection that has failed because of the cookie.
    fn other_cookie(&mut self, node: NodeId) {
        let Some(buffer) = self.shared.buffer(node) else { return };
        let cookie = self.cookies.entry(node).or_default();
        let logs = cookie.failed(self.shared.now());
        if cookie.differs() {
            buffer.count(|counts| counts.cookie_differs = true);
            buffer.tell(link::Msg::CookieDiffers);
        }
        if logs {
            tracing::error!(
                %node,
                "connection refused: cluster.cookie differs, or link.encrypted does. Use the same values on \
                 both nodes"
            );
        }
    }
}

/// Forwards events of the node server.
struct Events {
    shared: Arc<SharedState>,
    supervisor: ActorRef<Msg>,
}

impl NodeEventSubscription for Events {
    fn node_session_opened(&self, session: NodeServerSessionInformation) {
        let _ = self.supervisor.cast(Msg::Opened(session.actor.get_id()));
    }

    fn node_session_authenticated(&self, session: NodeServerSessionInformation) {
        let _ = self.supervisor.cast(Msg::Authenticated(Box::new(session)));
    }

    fn node_session_ready(&self, session: NodeServerSessionInformation) {
        let dialed = self.shared.guard.pass(&session.peer_addr);
        // Sending fails only if the supervisor has ended. Its children then end, too.
        let _ = self.supervisor.cast(Msg::Ready(Box::new(session), dialed));
    }

    fn node_session_disconnected(&self, session: NodeServerSessionInformation) {
        let _ = self.supervisor.cast(Msg::Gone(Box::new(session)));
    }
}
