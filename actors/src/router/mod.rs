//! Router: finds the leader of each shard, and delivers packets to shard workers and sessions.
//!
//! Owns      the last known leader of each shard with its Raft term, and the channels to this
//!           node's sessions.
//! Promises  a session that watches a shard is notified when the leader changes or is reachable
//!           again.
//! Never     blocks or resends. A packet that cannot be sent is refused or lost, and its sender
//!           repeats it.
//! Fails by  nothing of its own, because it is only shared memory.

mod backup;
pub mod cluster_clock;
mod damage_reports;
mod disk_reports;
mod erase_message;
mod fitness_reports;
pub mod group_message_cache;
mod heartbeats;
mod leader_changes;
mod leader_requests;
mod membership;
mod new_members;
mod node_admission;
mod peers;
mod profile_cache;
mod registers;
mod rollback_reports;
mod session_events;
mod signals;
mod user_list;

pub use heartbeats::Peer;
pub use new_members::{Addition, NotAdded};
pub use node_admission::Introduction;
pub use profile_cache::ProfilePurpose;
pub use session_events::Inbound;
pub use user_list::UserPage;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError, RwLock};
use std::time::{Duration, Instant};

use hashbrown::HashMap;
use ractor::ActorRef;

use self::cluster_clock::ClusterClock;
use self::fitness_reports::Fitness;
use self::group_message_cache::GroupMessageCache;
use self::membership::Membership;
use self::node_admission::Admission;
use self::peers::PeerAccess;
use crate::clock::Clock;
use crate::cluster::{Class, Inbound as LinksInbound, Outbound, Refused};
use crate::disk_space::{Room, ShortDisk};
use crate::ids::{BootId, NodeId, SessionId, ShardId, Timestamp, UserId, shard_of};
use crate::inbox;
use crate::incarnation;
use crate::map::remote_lookup::Origin;
use crate::map::{ClusterMap, Contact};
use crate::packet::{Beat, LeaderRequest, Packet, SessionPacket, ShardHealth};

/// The leader of a shard is unknown or unreachable.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the leader of the shard is unknown or unreachable")]
pub struct NoLeader;

/// Shard worker of this node. Messages to a stopping worker are lost.
pub trait Worker: Send + Sync {
    /// Passes a request to the leader of a shard.
    fn ask(&self, request: LeaderRequest);

    /// Passes packets from a node, which can be this one.
    fn packets(&self, from: NodeId, packets: Vec<Packet>);

    /// Reports that a shard, which can belong to any worker, has a new leader.
    fn leader_changed(&self, shard: ShardId);

    /// Reports that a link to another node was established (`true`) or lost.
    fn link(&self, node: NodeId, up: bool);
}

/// Router of a node. Clones share the same state.
#[derive(Clone)]
pub struct Router(Arc<RouterState>);

struct RouterState {
    me: NodeId,
    boot: BootId,
    shards: u16,
    /// Last known leader of each shard: term (upper 48 bits) and node (lower 16 bits), 0 if
    /// unknown.
    leaders: Vec<AtomicU64>,
    /// Whether this node leads each shard and serves requests for it.
    serving: Vec<AtomicBool>,
    workers: OnceLock<Vec<Box<dyn Worker>>>,
    links: OnceLock<Box<dyn Outbound>>,
    incarnations: OnceLock<ActorRef<incarnation::Msg>>,
    /// Accepted traffic of each node of the map, including this one.
    access: RwLock<BTreeMap<NodeId, PeerAccess>>,
    membership: Membership,
    admission: Mutex<Admission>,
    /// Held while a node is admitted or dismissed, so that all parts see these events in one order.
    admitting: Mutex<()>,
    /// Held while a fact that several threads change is updated and sent.
    updating: Mutex<()>,
    /// Index up to which this node has confirmed entries of each shard on its disk.
    confirmed: Vec<AtomicU64>,
    sessions: RwLock<HashMap<u64, LocalSession>>,
    next_session: AtomicU64,
    connected: AtomicU32,
    draining: AtomicBool,
    fitness: Fitness,
    /// Nodes with too little disk space.
    short_disks: RwLock<BTreeMap<NodeId, ShortDisk>>,
    /// Space for checkpoints from other nodes.
    room: RwLock<Room>,
    /// Account that sends the alerts of the cluster.
    alert_sender: RwLock<Option<UserId>>,
    /// Users whose devices have reported a rollback, until the node takes them.
    rollback_reports: RwLock<BTreeMap<UserId, Timestamp>>,
    health: RwLock<Vec<ShardHealth>>,
    watchers: Vec<RwLock<BTreeSet<u64>>>,
    /// Time of the last leader change of each shard, in milliseconds since the router's creation. 0
    /// if there was none.
    moved: Vec<AtomicU64>,
    peers: RwLock<BTreeMap<NodeId, Peer>>,
    clocks: RwLock<ClusterClock>,
    group_messages: GroupMessageCache,
    profile_cache: profile_cache::ProfileCache,
    clock: Arc<dyn Clock>,
    /// Creation time of the router.
    since: Instant,
    /// Whether the log says that this node's clock is wrong.
    clock_is_off: AtomicBool,
    /// Restore from which the data of this node comes.
    origin: OnceLock<Origin>,
}

/// Client session of this node.
struct LocalSession {
    inbox: inbox::Sender<Box<Inbound>>,
    /// Watched shards. A list, because they are few.
    watches: Vec<ShardId>,
}

impl Router {
    /// Creates the router. `boot` identifies this start of the node. `peers` count until the first
    /// call of `adopt`.
    #[must_use]
    pub fn new(
        me: NodeId,
        boot: BootId,
        shards: u16,
        peers: impl Iterator<Item = NodeId>,
        clock: Arc<dyn Clock>,
    ) -> Self {
        let peers: Vec<NodeId> = peers.collect();
        let nodes = peers.iter().copied().chain([me]);
        let contacts = vec![Contact::default(); peers.len() + 1];
        let unknown = Peer { beat: None, up: false };
        Self(Arc::new(RouterState {
            me,
            boot,
            shards,
            leaders: (0..shards).map(|_| AtomicU64::new(0)).collect(),
            serving: (0..shards).map(|_| AtomicBool::new(false)).collect(),
            workers: OnceLock::new(),
            links: OnceLock::new(),
            incarnations: OnceLock::new(),
            access: RwLock::new(nodes.map(|node| (node, PeerAccess::default())).collect()),
            membership: Membership::new(ClusterMap::first(contacts, shards, u16::MAX)),
            admission: Mutex::default(),
            admitting: Mutex::default(),
            updating: Mutex::default(),
            confirmed: (0..shards).map(|_| AtomicU64::new(0)).collect(),
            sessions: RwLock::default(),
            next_session: AtomicU64::new(1),
            connected: AtomicU32::new(0),
            draining: AtomicBool::new(false),
            fitness: Fitness::new(me),
            short_disks: RwLock::default(),
            room: RwLock::default(),
            alert_sender: RwLock::default(),
            rollback_reports: RwLock::default(),
            health: RwLock::default(),
            watchers: (0..shards).map(|_| RwLock::default()).collect(),
            moved: (0..shards).map(|_| AtomicU64::new(0)).collect(),
            peers: RwLock::new(peers.into_iter().map(|peer| (peer, unknown.clone())).collect()),
            clocks: RwLock::default(),
            group_messages: GroupMessageCache::default(),
            profile_cache: profile_cache::ProfileCache::default(),
            since: clock.monotonic(),
            clock,
            clock_is_off: AtomicBool::new(false),
            origin: OnceLock::new(),
        }))
    }

    /// Connects the shard workers. Requests before this call are refused.
    pub fn set_workers(&self, workers: Vec<Box<dyn Worker>>) {
        let _set_once = self.0.workers.set(workers);
    }

    /// Connects the links. Packets before this call are refused.
    pub fn set_links(&self, links: Box<dyn Outbound>) {
        let _set_once = self.0.links.set(links);
        self.update_links();
        self.greet_all();
    }

    /// Connects the incarnation service. Events before this call are lost.
    pub(crate) fn set_incarnations(&self, incarnations: ActorRef<incarnation::Msg>) {
        let _set_once = self.0.incarnations.set(incarnations);
    }

    fn tell_incarnations(&self, message: incarnation::Msg) {
        if let Some(incarnations) = self.0.incarnations.get() {
            let _stopping = incarnations.cast(message);
        }
    }

    /// Returns the id of this node.
    #[must_use]
    pub fn me(&self) -> NodeId {
        self.0.me
    }

    /// Returns the boot id of this node.
    #[must_use]
    pub fn boot(&self) -> BootId {
        self.0.boot
    }

    /// Returns the number of shards in the cluster.
    #[must_use]
    pub fn shards(&self) -> u16 {
        self.0.shards
    }

    /// Returns the shard of a user's mailbox.
    #[must_use]
    pub fn shard_of(&self, user: &UserId) -> ShardId {
        shard_of(user, self.0.shards)
    }

    /// Returns the cache of recent messages in large groups.
    #[must_use]
    pub(crate) fn group_messages(&self) -> &GroupMessageCache {
        &self.0.group_messages
    }

    /// Registers a session. Its events are sent to `inbox`.
    pub fn open_session(&self, inbox: inbox::Sender<Box<Inbound>>) -> SessionId {
        let count = self.0.next_session.fetch_add(1, Ordering::Relaxed);
        let session = LocalSession { inbox, watches: Vec::new() };
        write(&self.0.sessions).insert(count, session);
        SessionId { node: self.0.me, boot: self.0.boot, count }
    }

    /// Removes a session and its watches.
    pub fn close_session(&self, id: SessionId) {
        let gone = write(&self.0.sessions).remove(&id.count);
        for shard in gone.map(|gone| gone.watches).unwrap_or_default() {
            self.unwatch(id, shard);
        }
    }

    /// Sends a request to the leader of a mailbox's shard. Fails if the leader is unknown or
    /// unreachable.
    pub fn ask_leader(&self, ask: LeaderRequest) -> Result<(), NoLeader> {
        let leader = self.leader(ask.shard).map(|(_, leader)| leader);
        let leader = self.backup_source(&ask).or(leader).ok_or(NoLeader)?;
        if leader == self.0.me {
            self.worker(ask.shard).ok_or(NoLeader)?.ask(ask);
            return Ok(());
        }
        if self.refuse_too_new(leader, &ask) {
            return Ok(());
        }
        self.send(leader, Class::Normal, &[Packet::LeaderRequest(ask)]).map_err(|_| NoLeader)
    }

    /// Sends packets to another node.
    pub fn send(&self, to: NodeId, class: Class, packets: &[Packet]) -> Result<(), Refused> {
        if !self.is_admitted(to) {
            return Err(Refused::Down);
        }
        self.0.links.get().ok_or(Refused::Down)?.send(to, class, packets)
    }

    /// Delivers an answer or push from the shard leader on node `from` to a session of this node.
    /// Drops it if the session has ended or the message is outdated.
    pub fn tell(&self, from: NodeId, to: SessionPacket) {
        if to.session.boot == self.0.boot && !self.is_outdated(from, &to.tell) {
            self.put(to.session.count, Inbound::Tell(self.without_ended(to.tell)));
        }
    }

    fn put(&self, number: u64, inbound: Inbound) {
        if let Some(session) = read(&self.0.sessions).get(&number) {
            session.inbox.send(Box::new(inbound));
        }
    }

    /// Asks the clients of all sessions to reconnect. `farewell` returns the wait and the address
    /// for each one.
    pub fn drain_sessions(&self, mut farewell: impl FnMut() -> (u64, Option<Arc<str>>)) {
        for session in read(&self.0.sessions).values() {
            let (wait_ms, elsewhere) = farewell();
            let drain = Inbound::Drain { wait_ms, elsewhere };
            session.inbox.send(Box::new(drain));
        }
    }

    /// Tells the clients of all sessions the addresses of the nodes.
    pub fn announce_nodes(&self, urls: &Arc<[Arc<str>]>) {
        self.tell_sessions(&Inbound::Nodes(Arc::clone(urls)));
    }

    fn tell_sessions(&self, inbound: &Inbound) {
        for session in read(&self.0.sessions).values() {
            session.inbox.send(Box::new(inbound.clone()));
        }
    }

    /// Returns the last known leader of a shard, with its term.
    #[must_use]
    pub fn leader(&self, shard: ShardId) -> Option<(u64, NodeId)> {
        let packed = self.0.leaders.get(usize::from(shard.0))?.load(Ordering::Acquire);
        (packed != 0).then(|| unpack(packed))
    }

    /// Returns the worker of a shard, or `None` while the node starts.
    #[must_use]
    pub fn worker(&self, shard: ShardId) -> Option<&dyn Worker> {
        let workers = self.0.workers.get()?;
        workers.get(usize::from(shard.0) % workers.len().max(1)).map(Box::as_ref)
    }

    /// Returns all shard workers of this node.
    #[must_use]
    pub fn workers(&self) -> &[Box<dyn Worker>] {
        self.0.workers.get().map_or(&[], Vec::as_slice)
    }

    /// Records that a node leads a shard in a term. Ignores terms that are not newer.
    fn record_leader(&self, shard: ShardId, term: u64, node: NodeId) {
        let Some(known) = self.0.leaders.get(usize::from(shard.0)) else { return };
        let new = pack(term, node);
        let newer = |old: u64| (old == 0 || unpack(old).0 < term).then_some(new);
        if known.fetch_update(Ordering::AcqRel, Ordering::Acquire, newer).is_ok() {
            self.moved(shard);
        }
    }

    /// Records whether this node leads a shard and serves requests for it.
    pub fn serves(&self, shard: ShardId, term: u64, serves: bool) {
        if let Some(serving) = self.0.serving.get(usize::from(shard.0)) {
            serving.store(serves, Ordering::Release);
        }
        if serves {
            self.record_leader(shard, term, self.0.me);
        }
    }

    /// Returns the links, once they are started.
    #[must_use]
    pub fn links(&self) -> Option<&dyn Outbound> {
        self.0.links.get().map(Box::as_ref)
    }

    /// Returns the time since the router's creation.
    #[must_use]
    pub fn running(&self) -> Duration {
        self.0.clock.monotonic().saturating_duration_since(self.0.since)
    }
}

impl LinksInbound for Router {
    fn packets(&self, from: NodeId, packets: Vec<Packet>) {
        let workers = self.workers();
        let mut sorted: Vec<Vec<Packet>> = workers.iter().map(|_| Vec::new()).collect();
        for packet in packets {
            let shard = match packet {
                Packet::Facts(facts) => {
                    self.learn(from, facts);
                    continue;
                }
                other if !self.is_admitted(from) => {
                    self.dropped(from, &other);
                    continue;
                }
                Packet::Session(to) => {
                    self.tell(from, to);
                    continue;
                }
                Packet::Push(push) => {
                    push.each().for_each(|to| self.tell(from, to));
                    continue;
                }
                Packet::Beat(beat) => {
                    self.record_heartbeat(from, beat);
                    continue;
                }
                Packet::Incarnation(note) => {
                    self.tell_incarnations(incarnation::Msg::Note(from, note));
                    continue;
                }
                // The recipients of a typing notification can belong to any shard worker.
                Packet::Typing(typing) => {
                    sorted
                        .iter_mut()
                        .for_each(|worker| worker.push(Packet::Typing(typing.clone())));
                    continue;
                }
                Packet::GroupMessages(posts) => {
                    self.group_messages().put(&posts);
                    continue;
                }
                Packet::ProfileChanged(changed) => {
                    self.profile_changed(&changed);
                    continue;
                }
                Packet::ProfilesWanted(wanted) => {
                    let wanted = self.by_worker(*wanted);
                    sorted
                        .iter_mut()
                        .zip(wanted)
                        .for_each(|(worker, wanted)| worker.extend(wanted));
                    continue;
                }
                Packet::Fetch(ref fetch) => self.shard_of(&UserId::of_group(&fetch.group)),
                Packet::Fetched(ref fetched) => fetched.to,
                Packet::Raft(shard, _) | Packet::Snapshot(shard, _) => shard,
                Packet::LeaderRequest(LeaderRequest { shard, .. }) => shard,
                Packet::Envelopes { to, .. } => to,
                // The acknowledgement goes to the shard that sent the envelopes.
                Packet::EnvelopesTaken { from, .. } => from,
            };
            let count = sorted.len().max(1);
            if let Some(worker) = sorted.get_mut(usize::from(shard.0) % count) {
                worker.push(packet);
            }
        }
        for (worker, packets) in workers.iter().zip(sorted) {
            if !packets.is_empty() {
                worker.packets(from, packets);
            }
        }
    }

    fn up(&self, peer: NodeId, boot: BootId) {
        tracing::info!(node = %peer, name = self.map().name(peer), "link up");
        self.greet(peer, boot);
    }

    fn down(&self, peer: NodeId) {
        if let Some(member) = self.map().nodes.get(&peer) {
            tracing::warn!(node = %peer, name = member.name, "link down");
        } else {
            tracing::info!(node = %peer, "link closed: the node is not in the cluster map");
        }
        // The incarnation is rejected at once, because the next link can belong to another data
        // directory of the node.
        self.accept(peer, None);
        self.dismiss(peer);
    }

    fn beat(&self) -> Beat {
        self.report_progress();
        self.heartbeat()
    }

    fn look_up(&self, request: &[u8]) -> Option<Vec<u8>> {
        self.answer_lookup(request).or_else(|| self.answer_origin(request))
    }
}

const fn pack(term: u64, node: NodeId) -> u64 {
    term << 16 | node.0 as u64
}

fn unpack(packed: u64) -> (u64, NodeId) {
    (packed >> 16, NodeId(u16::try_from(packed & 0xffff).unwrap_or_default()))
}

fn read<T>(lock: &RwLock<T>) -> std::sync::RwLockReadGuard<'_, T> {
    lock.read().unwrap_or_else(PoisonError::into_inner)
}

fn write<T>(lock: &RwLock<T>) -> std::sync::RwLockWriteGuard<'_, T> {
    lock.write().unwrap_or_else(PoisonError::into_inner)
}
