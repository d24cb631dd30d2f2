//! Cluster status: state of the cluster as known to this node, for the admin API and metrics.

mod client_urls;
pub(super) mod domain;
mod empty_disks;
mod files;
mod fitness;
mod gauges;
mod outages;
mod settings;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, RwLock};
use std::time::Duration;

use actors::damage::Finding;
use actors::facts::rules::Problem;
use actors::facts::{self, Metrics};
use actors::ids::{NodeId, ShardId, Timestamp};
use actors::map::{self, ClusterMap, Member};
use actors::message::Refusal;
use actors::packet::{ListSessions, ShardHealth};
use actors::router::Router;
use actors::shard::worker::ShardStatus;
use actors::store::Journal;
use actors::{clock, level, node as chat};

use super::certificates::Certificates;
use super::drain::Probes;
use super::readiness::{NotReady, Readiness, ShardObservation};
use crate::accounts::Pending;
use crate::admin::{
    self, Backups, ClusterView, Hints, LevelView, NextLevel, NodeState, NodeView, ProblemView,
    Recorder, ReplicaView, SessionView, ShardView, StatusSource, WhereQuery, WhereView,
};
use crate::config::Config;
use crate::gateway::ConnectionRegistry;
use crate::media::Media;
use client_urls::Announced;
use domain::Lookups;
use outages::Outages;

/// Time between two updates from the workers.
const EVERY: Duration = Duration::from_secs(1);
/// The same until the node is ready, so that a start takes no longer than necessary.
const EVERY_AT_START: Duration = Duration::from_millis(200);
/// Number of entries that an up-to-date replica may lack: the leader's reports are up to a second
/// old.
const CAUGHT_UP: u64 = 64;
/// Timeout for asking a shard leader for the sockets of a user.
const PATIENCE: Duration = Duration::from_secs(2);

/// Status of the cluster as known to this node.
pub(super) struct View {
    config: Config,
    me: NodeId,
    router: Router,
    workers: chat::Workers,
    registry: Arc<ConnectionRegistry>,
    /// Section of this node in the configuration.
    node: crate::config::Node,
    backups: Arc<Backups>,
    next_level: Arc<NextLevel>,
    rollback: Arc<admin::Rollback>,
    hints: Hints,
    lookups: Mutex<Lookups>,
    own: RwLock<Vec<ShardStatus>>,
    readiness: Mutex<Readiness>,
    probes: Mutex<Probes>,
    outages: Mutex<Outages>,
    announced: Mutex<Announced>,
    /// Last `node_url` of each node. That of a node without a link stays.
    node_urls: Mutex<BTreeMap<NodeId, Option<String>>>,
    certificates: Certificates,
    recorder: Recorder,
    /// Last selected metrics of this node.
    metrics: Mutex<Metrics>,
    /// Media service of this node. Not set during the start. `None` if the node runs without files.
    media: OnceLock<Option<Arc<Media>>>,
    /// Start of the process, by the clock of this machine.
    started: Timestamp,
}

impl View {
    pub(super) fn new(
        config: Config,
        own: &crate::config::Node,
        node: &chat::Node,
        registry: Arc<ConnectionRegistry>,
        recorder: Recorder,
        certificates: Certificates,
    ) -> Arc<Self> {
        let (router, workers) = (node.router().clone(), node.workers().clone());
        let incarnations = node.store().incarnation_store.clone();
        let view = Self {
            backups: Backups::open(&config, own, router.clone(), incarnations),
            next_level: NextLevel::new(&config, &router),
            rollback: admin::Rollback::new(&router),
            config,
            me: router.me(),
            router,
            workers,
            registry,
            node: own.clone(),
            hints: Hints::default(),
            lookups: Mutex::default(),
            own: RwLock::default(),
            readiness: Mutex::default(),
            probes: Mutex::default(),
            outages: Mutex::default(),
            announced: Mutex::default(),
            node_urls: Mutex::default(),
            recorder,
            certificates,
            metrics: Mutex::default(),
            media: OnceLock::new(),
            started: clock::wall(),
        };
        view.begin_lookups();
        view.publish_urls();
        Arc::new(view)
    }

    pub(super) const fn backups(&self) -> &Arc<Backups> {
        &self.backups
    }

    pub(super) const fn next_level(&self) -> &Arc<NextLevel> {
        &self.next_level
    }

    pub(super) const fn rollback(&self) -> &Arc<admin::Rollback> {
        &self.rollback
    }

    pub(super) const fn hints(&self) -> &Hints {
        &self.hints
    }

    /// Updates the status and the clock of the gateway every second. Never returns.
    pub(super) async fn keep(self: Arc<Self>, journal: Journal) {
        loop {
            let own = self.workers.status().await;
            self.record(&own, &journal);
            let led = own.iter().filter(|shard| shard.role.leads);
            let health = led.map(|shard| ShardHealth {
                shard: shard.shard,
                last: shard.last,
                replicas: shard.progress.iter().map(|(node, at, _)| (*node, *at)).collect(),
            });
            self.router.set_health(health.collect());
            let sockets = u32::try_from(self.registry.sockets()).unwrap_or(u32::MAX);
            self.router.set_connected(sockets);
            self.registry.set_clock(self.router.agreed());
            if let Some(Some(media)) = self.media.get() {
                let clocks = own.iter().map(|shard| shard.expiry_clock);
                media.set_expiry_clock(clocks.max().unwrap_or_default());
            }
            self.publish_urls();
            let has_started = self.observe_readiness(&own);
            self.router.set_ready(self.readiness().is_ok());
            *self.own.write().unwrap_or_else(PoisonError::into_inner) = own;
            self.report_files();
            self.report();
            let every = if has_started { EVERY } else { EVERY_AT_START };
            tokio::time::sleep(clock::until_multiple(every)).await;
        }
    }

    /// Evaluates the readiness of the node. `own` is in the order of the shards. Returns whether the
    /// node has been ready once.
    fn observe_readiness(&self, own: &[ShardStatus]) -> bool {
        let health = self.health();
        let seen = |(shard, nodes): (&ShardId, &Vec<NodeId>)| {
            let is_led = self.router.serving_leader(*shard).is_some();
            let reachable = nodes.iter().filter(|node| self.router.is_up(**node)).count();
            let lost_link =
                self.router.leader(*shard).is_some_and(|(_, leader)| !self.router.is_up(leader));
            let status = own.binary_search_by_key(shard, |status| status.shard).map(|at| &own[at]);
            // Users must not wait for a replica that waits for the operator.
            let counts = nodes.contains(&self.me) && !self.router.lacks_space_for(self.me, *shard);
            ShardObservation {
                shard: *shard,
                is_led,
                is_cut_off: lost_link && reachable * 2 > nodes.len(),
                is_current: !counts
                    || status.is_ok_and(|own| self.is_current(own, health.get(shard))),
                is_below_floor: counts && status.is_ok_and(|own| own.level < level::FLOOR),
            }
        };
        let mut shards: Vec<ShardObservation> =
            self.router.map().placement.iter().map(seen).collect();
        // The users of other shards must not wait for a replica that cannot recover.
        let damage = self.router.fact_of(self.me, facts::DAMAGE).unwrap_or_default();
        shards.retain(|seen| match damage.shards.get(&seen.shard) {
            Some(Finding::Poisoned(_) | Finding::Stalled(_)) => false,
            Some(Finding::NoState) => self.router.map().replicas() > 1,
            Some(Finding::Unreadable(_)) | None => true,
        });
        let mut readiness = lock(&self.readiness);
        let had_started = readiness.has_started();
        readiness.observe(&shards, self.router.running());
        if readiness.has_started() && !had_started {
            tracing::info!("node ready");
        }
        readiness.has_started()
    }

    /// Returns whether a replica of this node votes and lacks at most a few entries, according to
    /// the shard's leader.
    fn is_current(&self, own: &ShardStatus, health: Option<&ShardHealth>) -> bool {
        // After the loss of a disk, the leader still knows the progress of the lost replica. The new
        // one is empty.
        let is_close = |at: u64, last: u64| at > 0 && at.saturating_add(CAUGHT_UP) >= last;
        own.role.serves
            || health.is_some_and(|health| {
                let matched = health.replicas.iter().find(|(node, _)| *node == self.me);
                matched.is_some_and(|(_, at)| is_close(*at, health.last))
                    && is_close(own.applied, health.last)
            })
    }

    /// Returns whether something asks `readyz` at regular intervals.
    pub(super) fn is_probed(&self) -> bool {
        lock(&self.probes).are_regular(clock::monotonic())
    }

    /// Returns whether the node can serve clients, apart from its fitness.
    fn readiness(&self) -> Result<(), NotReady> {
        if self.router.is_draining() {
            return Err(NotReady::Stopping);
        }
        let map = self.router.map();
        if !map::is_majority(&map.quorums(), |node| self.router.is_up(node)) {
            let nodes = map.nodes.keys().filter(|node| self.router.is_up(**node)).count();
            return Err(NotReady::Isolated { nodes, of: map.nodes.len() });
        }
        lock(&self.readiness).result()
    }

    fn name(&self, node: NodeId) -> String {
        self.router.map().name(node)
    }

    fn node(&self, id: NodeId, node: &Member) -> NodeView {
        let mut view = NodeView {
            name: node.name.clone(),
            url: node.contact.url.clone(),
            node_url: self.node_url(id),
            address: self.address_of(id, node),
            admin_url: node.contact.admin_url.clone(),
            state: NodeState::Down,
            empty: false,
            cut_off: false,
            unfit: None,
            pid: None,
            version: None,
            leads: 0,
            sessions: 0,
            down_since: None,
            metrics: None,
        };
        let leads = (0..self.router.shards())
            .filter(|shard| self.router.serving_leader(ShardId(*shard)).is_some_and(|l| l.1 == id));
        view.leads = u32::try_from(leads.count()).unwrap_or(u32::MAX);
        if id == self.me {
            let draining = self.router.is_draining();
            view.state = if draining { NodeState::Draining } else { NodeState::Up };
            view.pid = Some(std::process::id());
            view.version = Some(env!("CARGO_PKG_VERSION").to_owned());
            view.sessions = u32::try_from(self.registry.sockets()).unwrap_or(u32::MAX);
            return view;
        }
        let Some(peer) = self.router.peers().remove(&id) else { return view };
        let Some(beat) = peer.beat else { return view };
        view.state = match (peer.up, beat.draining) {
            (false, _) => NodeState::Down,
            (true, true) => NodeState::Draining,
            (true, false) => NodeState::Up,
        };
        view.pid = Some(beat.pid);
        view.version = Some(beat.version.into());
        view.sessions = if peer.up { beat.sessions } else { 0 };
        view
    }

    /// Returns the level of the replicas on this node, and the nodes that delay the next one.
    fn level(&self) -> Option<LevelView> {
        let own = self.own.read().unwrap_or_else(PoisonError::into_inner);
        let current = own.iter().map(|shard| shard.level).min()?;
        let next = Some(level::FLOOR.max(current + 1)).filter(|next| *next <= level::newest());
        let levels = self.router.levels();
        let delaying = next.map(|next| {
            let me = (levels.newest() < next).then_some(self.me);
            levels.without(next).into_iter().chain(me).map(|node| self.name(node)).collect()
        });
        Some(LevelView { current, next, waits_for: delaying.unwrap_or_default() })
    }

    /// Adds the media service to the status. `None` if the node runs without files.
    pub(super) fn add_media(&self, media: Option<Arc<Media>>) {
        let _added_once = self.media.set(media);
        self.report_files();
    }

    fn problems(&self) -> Vec<ProblemView> {
        let view = |(node, problem): (NodeId, Problem)| ProblemView {
            node: self.name(node),
            subject: problem.subject.to_owned(),
            separates: problem.separates,
            text: problem.text,
        };
        let damage = admin::damage_problems(&self.router);
        let problems = self.router.problems().into_iter().map(view);
        let awaited = self.router.awaited().into_iter().map(|node| self.name(node));
        let first_start = awaited.map(admin::first_start::problem);
        problems.chain(self.different_settings()).chain(damage).chain(first_start).collect()
    }

    fn shard(
        &self,
        map: &ClusterMap,
        shard: ShardId,
        health: &BTreeMap<ShardId, ShardHealth>,
    ) -> ShardView {
        let leader = self.router.serving_leader(shard);
        let health = health.get(&shard).filter(|_| leader.is_some());
        // After an edit of `cluster.replicas`, a shard can have more replicas than configured. While
        // a shard moves, only its present voters count: their successors are not missing.
        let placed = if map.is_changing && health.is_some() { &[] } else { map.voters(shard) };
        let voting =
            health.into_iter().flat_map(|health| health.replicas.iter().map(|(node, _)| node));
        let nodes = placed.iter().chain(voting.filter(|node| !placed.contains(node)));
        let replica = |node: &NodeId| {
            let known = health.and_then(|h| h.replicas.iter().find(|(known, _)| known == node));
            let applied = known.filter(|_| self.router.is_up(*node)).map(|(_, matched)| *matched);
            // The leader reports progress only for voting replicas.
            let joining = health.is_some() && known.is_none();
            ReplicaView {
                node: map.name(*node),
                applied,
                joining,
                behind: applied.zip(health).map(|(at, health)| health.last.saturating_sub(at)),
            }
        };
        ShardView {
            shard: shard.0,
            leader: leader.map(|(_, node)| self.name(node)),
            replicas: nodes.map(replica).collect(),
            term: leader.map_or(0, |(term, _)| term),
        }
    }

    /// Returns the replication progress of each shard, as reported by its leader: by this node or
    /// in the last heartbeat of another one.
    fn health(&self) -> BTreeMap<ShardId, ShardHealth> {
        let mut all = BTreeMap::new();
        let mut take = |node: NodeId, health: Vec<ShardHealth>| {
            for shard in health {
                if self.router.serving_leader(shard.shard).is_some_and(|(_, leader)| leader == node)
                {
                    all.insert(shard.shard, shard);
                }
            }
        };
        take(self.me, self.router.health());
        for (node, peer) in self.router.peers() {
            take(node, peer.beat.map(|beat| beat.health).unwrap_or_default());
        }
        all
    }
}

impl StatusSource for View {
    fn cluster(&self) -> ClusterView {
        let (health, map) = (self.health(), self.router.nodes());
        let mut view = ClusterView {
            cluster: self.config.cluster.name.clone(),
            node: self.name(self.me),
            nodes: map.nodes.iter().map(|(id, node)| self.node(*id, node)).collect(),
            shards: map.placement.keys().map(|shard| self.shard(&map, *shard, &health)).collect(),
            changing: map.is_changing,
            level: self.level(),
            problems: self.problems(),
            certificates: self.certificates.views(),
            backup: Some(self.backups.status()),
            time: clock::wall().0,
            ..ClusterView::default()
        };
        view.next_level = view.level.as_ref().and_then(|level| self.next_level.view(level));
        self.add_metrics(&map, &mut view);
        self.mark_empty_disks(&map, &mut view);
        self.add_fitness(&map, &mut view);
        view.files = self.files(&map, &view.nodes);
        admin::add_zones(&mut view, &map, &self.router.configured_zones());
        view.missing = admin::missing(&view);
        self.add_domain(&map, &mut view);
        view.warnings.extend(admin::storage_warnings(&view));
        view.warnings.extend(admin::relay_warning(&self.node));
        view.warnings.extend(self.rollback.warning());
        view.warnings.extend(self.backups.warning());
        view.hints = self.hints.all(&view, &self.config);
        view.hints.extend(admin::set_aside::hints(&view, &self.router));
        lock(&self.outages).add_to(&mut view);
        view
    }

    fn count_files(&self) -> Pending<'_, ()> {
        Box::pin(self.recount())
    }

    fn where_is(&self, whom: WhereQuery) -> Pending<'_, Result<WhereView, Refusal>> {
        Box::pin(async move {
            let user = match whom {
                WhereQuery::User(user) => user,
                WhereQuery::Group(group) => actors::ids::UserId::of_group(&group),
            };
            let shard = self.shard(&self.router.map(), self.router.shard_of(&user), &self.health());
            let sessions =
                self.router.request(&user, ListSessions, PATIENCE).await.unwrap_or_default();
            let session = |(node, device): (NodeId, actors::ids::DeviceId)| SessionView {
                node: self.name(node),
                device: device.to_string(),
            };
            Ok(WhereView {
                shard: shard.shard,
                leader: shard.leader,
                replicas: shard.replicas,
                sessions: sessions.into_iter().map(session).collect(),
            })
        })
    }

    fn ready(&self) -> Result<(), String> {
        lock(&self.probes).asked(clock::monotonic());
        let fitness = if self.yields_clients(self.me) { Err(NotReady::Unfit) } else { Ok(()) };
        self.readiness().and(fitness).map_err(|reason| reason.to_string())
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
