//! Gateway: serves the WebSocket connections of this node's clients.
//!
//! Owns      the connections of this node, and their limits. Keeps no state after a connection
//!           ends.
//! Promises  every error and close code of the protocol page. An idle connection costs a few KiB; a
//!           client that does not read costs at most its window. No message overtakes an earlier
//!           one that was refused for now. The AsyncAPI document has every request and every event.
//! Never     reads a mailbox, and never lets one client wait for another.
//! Fails by  losing a connection: a panic ends only the connection in which it happened, and is
//!           counted. The user then appears offline.
//!
//! Each connection has one task, and one sweep checks the timers of all connections. A timer for
//! each connection costs thirty times as much as comparing one number. An actor for each connection
//! needs three times the memory.

mod action;
mod admission;
mod asyncapi;
mod audit_events;
#[doc(hidden)]
pub mod benchmarks;
mod close_handshake;
mod close_reason;
mod connection_registry;
mod device_limit;
mod erase_message;
mod groups;
mod handshake;
mod heartbeat;
mod in_flight;
mod leader_requests;
mod load_limit;
mod login;
mod people;
mod presence;
mod push_subscription;
mod read_throttle;
mod rules;
mod shared_rates;
mod shrinking_stream;
mod signals;
mod socket;
mod spare_list;
#[cfg(test)]
mod tests;
mod thread_affinity;
mod wire;
mod work_queue;

use std::sync::Arc;
use std::time::{Duration, Instant};

use actors::clock;
use actors::ids::{Conversation, MessageId, SessionId, ShardId, Timestamp, UserId};
use actors::inbox;
use actors::packet::{LeaderRequest, Signal};
use actors::router::{Addition, Inbound, NoLeader, Router};
use actors::session;
use futures_util::future::BoxFuture;
use tokio::runtime::Handle;

pub use crate::auth::{TokenRefused, VerifiedToken};
pub use crate::fair_admission::FairAdmission;
pub use crate::protocol::group_links::GroupLinks;
use crate::push::WebPush;
pub use asyncapi::asyncapi;
pub(crate) use connection_registry::{ConnectionRefused, Sessions};
pub use connection_registry::{ConnectionRegistry, Msg};
pub(crate) use handshake::await_turn;
pub use handshake::upgrade;
pub use socket::serve;
pub(crate) use wire::fuzz;
pub use wire::{Code, Error, Format};

/// Services and settings of the gateway.
pub struct GatewayEnv {
    /// Access to the shard leaders.
    pub backend: Arc<dyn Backend>,
    /// Runtimes of the shard workers, in their order.
    pub workers: Arc<[Handle]>,
    /// Verifier of access tokens.
    pub tokens: Arc<dyn Tokens>,
    /// Registry of all connections of this node.
    pub registry: Arc<ConnectionRegistry>,
    /// Windows of the accounts, which the HTTP API uses, too.
    pub admission: Arc<FairAdmission>,
    /// Limits and timeouts.
    pub limits: Limits,
    /// Maker of group links.
    pub group_links: GroupLinks,
    /// Sender of notifications to browsers, if the operator permits them.
    pub web_push: Option<Arc<WebPush>>,
    /// Name and version of the software, for the event `hello`.
    pub server: Box<str>,
    /// Name of this node, for the event `hello`.
    pub node: Box<str>,
    /// Start of the gateway. `Now::running` counts from here.
    pub started: Instant,
}

impl GatewayEnv {
    /// Returns the present time on both clocks.
    #[must_use]
    pub fn now(&self) -> Now {
        let running = clock::monotonic().saturating_duration_since(self.started);
        Now { running, wall: self.registry.wall(running) }
    }
}

/// Point in time on the monotonic clock and on the wall clock.
#[derive(Debug, Clone, Copy)]
pub struct Now {
    /// Time since the start of the gateway. Never decreases.
    pub running: Duration,
    /// Wall clock time.
    pub wall: Timestamp,
}

/// Limits and timeouts of connections.
#[derive(Debug, Clone)]
pub struct Limits {
    /// Maximum time between two frames of a client that requests no other interval. The connection
    /// closes after three times this time without a frame.
    pub heartbeat: Duration,
    /// Time in which a client must authenticate.
    pub auth_deadline: Duration,
    /// Time in which a client must read the frames sent to it.
    pub flush: Duration,
    /// Time after a burst until the connection's buffers shrink.
    pub burst_over: Duration,
    /// Maximum size of a frame from a client, in bytes.
    pub frame_bytes_max: usize,
    /// New groups per second and connection.
    pub groups_per_second: u32,
    /// New groups that a connection may create at once.
    pub groups_burst: u32,
    /// `typing` requests per second and connection.
    pub typings_per_second: u32,
    /// `typing` requests that a connection may send at once.
    pub typings_burst: u32,
    /// `signal` requests per second and connection. One to a group counts as 50.
    pub signals_per_second: u32,
    /// `signal` requests that a connection may send at once.
    pub signals_burst: u32,
    /// Maximum number of numbered events of a connection without acknowledgement.
    pub window: u16,
    /// Maximum number of requests of a connection that wait for a reply.
    pub requests_max: usize,
    /// Maximum number of messages of all connections that wait for a reply. The limit in force is
    /// lower while the node answers fewer messages per second.
    pub sends_max: usize,
    /// Frames per second and connection. 0: no limit.
    pub frames_per_second: u32,
    /// Frames that a connection may send at once.
    pub frames_burst: u32,
    /// Bytes per second that are read from all connections of a user.
    pub user_bytes_per_second: u32,
    /// Maximum number of connections to this node.
    pub sockets_max: usize,
    /// Maximum number of connections of one user to this node.
    pub sockets_per_user_max: usize,
    /// New connections to this node per second. 0: no limit.
    pub sockets_per_second: u32,
    /// New connections that this node accepts at once.
    pub sockets_burst: u32,
    /// Maximum number of unauthenticated connections from one address. Loopback addresses are
    /// exempt.
    pub strangers_per_address_max: usize,
    /// Time after which a client may try again if the node has too many connections.
    pub retry_after: Duration,
    /// Limits of a session.
    pub session: Arc<session::Limits>,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            heartbeat: Duration::from_secs(5),
            auth_deadline: Duration::from_secs(10),
            flush: Duration::from_secs(10),
            burst_over: Duration::from_secs(3),
            frame_bytes_max: 262_144,
            groups_per_second: 5,
            groups_burst: 100,
            typings_per_second: 2,
            typings_burst: 10,
            signals_per_second: 50,
            signals_burst: 200,
            window: 256,
            requests_max: 256,
            sends_max: 16_384,
            frames_per_second: 2_000,
            frames_burst: 4_000,
            user_bytes_per_second: 1 << 20,
            sockets_max: 20_000,
            sockets_per_user_max: 64,
            sockets_per_second: 2_000,
            sockets_burst: 10_000,
            strangers_per_address_max: 1_000,
            retry_after: Duration::from_secs(2),
            session: Arc::default(),
        }
    }
}

/// Verifier of access tokens.
pub trait Tokens: Send + Sync {
    /// Looks up what `verify` must know about a token, possibly on other machines.
    fn prepare<'a>(&'a self, token: &'a str) -> BoxFuture<'a, ()>;
    /// Verifies a token, and returns its user and expiry time.
    fn verify(&self, token: &str) -> Result<VerifiedToken, TokenRefused>;
}

/// Access to the shard leaders: the node's router, or a model in tests.
pub trait Backend: Send + Sync {
    /// Returns the number of shards of the cluster.
    fn shards(&self) -> u16;
    /// Registers a connection. `inbox` receives everything for this connection.
    fn open_session(&self, inbox: inbox::Sender<Box<Inbound>>) -> SessionId;
    /// Removes a connection.
    fn close_session(&self, id: SessionId);
    /// Sends a request to the shard leader of a mailbox. Fails if no leader can be reached.
    fn ask_leader(&self, ask: LeaderRequest) -> Result<(), NoLeader>;
    /// Checks that all users exist. The connection receives the result as `Inbound::Looked`.
    fn look_up(&self, session: SessionId, request: u32, users: Vec<UserId>, within: Duration);
    /// Checks the new members of a group. The connection receives `Inbound::Admitted`.
    fn admit(&self, session: SessionId, request: u32, addition: Addition, within: Duration);
    /// Requests the display names of users. The connection receives them as `Inbound::Named`.
    fn name(&self, session: SessionId, request: u32, users: Vec<UserId>, by: UserId);
    /// Sends a signal. The connection receives the result as `Inbound::Signalled`.
    fn signal(&self, session: SessionId, request: u32, signal: Signal, within: Duration);
    /// Erases a message for everyone. The connection receives the result as `Inbound::Erased`.
    fn erase(
        &self,
        session: SessionId,
        request: u32,
        by: UserId,
        conv: Conversation,
        mid: MessageId,
        within: Duration,
    );
    /// Starts to report leader changes of a shard to a connection.
    fn watch(&self, session: SessionId, shard: ShardId);
    /// Stops reporting leader changes of a shard to a connection.
    fn unwatch(&self, session: SessionId, shard: ShardId);
    /// Returns whether the users of a shard should try another node while its leader is out of
    /// reach. Otherwise their connections wait for one.
    fn is_cut_off(&self, _shard: Option<ShardId>) -> bool {
        true
    }
    /// Returns whether the link to a shard's leader is up. A request then fails only if it is full.
    fn reaches_leader(&self, _shard: ShardId) -> bool {
        true
    }
}

impl Backend for Router {
    fn shards(&self) -> u16 {
        self.shards()
    }

    fn open_session(&self, inbox: inbox::Sender<Box<Inbound>>) -> SessionId {
        self.open_session(inbox)
    }

    fn close_session(&self, id: SessionId) {
        self.close_session(id);
    }

    fn ask_leader(&self, ask: LeaderRequest) -> Result<(), NoLeader> {
        self.ask_leader(ask)
    }

    fn look_up(&self, session: SessionId, request: u32, users: Vec<UserId>, within: Duration) {
        self.look_up(session, request, users, within);
    }

    fn admit(&self, session: SessionId, request: u32, addition: Addition, within: Duration) {
        self.admit_for(session, request, addition, within);
    }

    fn name(&self, session: SessionId, request: u32, users: Vec<UserId>, by: UserId) {
        self.name(session, request, users, by);
    }

    fn signal(&self, session: SessionId, request: u32, signal: Signal, within: Duration) {
        self.signal_for(session, request, signal, within);
    }

    fn erase(
        &self,
        session: SessionId,
        request: u32,
        by: UserId,
        conv: Conversation,
        mid: MessageId,
        within: Duration,
    ) {
        self.erase_for(session, request, by, conv, mid, within);
    }

    fn watch(&self, session: SessionId, shard: ShardId) {
        self.watch(session, shard);
    }

    fn unwatch(&self, session: SessionId, shard: ShardId) {
        self.unwatch(session, shard);
    }

    fn is_cut_off(&self, shard: Option<ShardId>) -> bool {
        self.is_cut_off(shard)
    }

    fn reaches_leader(&self, shard: ShardId) -> bool {
        self.reaches_leader(shard)
    }
}
