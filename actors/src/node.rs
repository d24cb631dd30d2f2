//! Node: starts the components of one node in order and stops them in reverse.

mod bootstrap;
mod damage_watch;
mod data_dir;
mod fitness_watch;
mod introduction;
mod map_sync;
mod peer_progress;
mod restored_data;
mod scrub;
mod worker_runtime;
mod workers;

use std::net::TcpListener;
use std::path::PathBuf;
use std::sync::Arc;
use std::thread;

use ractor::{Actor, ActorProcessingErr, ActorRef, SupervisionEvent};
use rand::Rng;
use tokio::runtime::Handle;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinHandle;

use crate::archive::ArchiveError;
use crate::cluster::{Links, LinksConfig, LinksError, Timing};
use crate::facts::Facts;
use crate::ids::{BootId, NodeId};
use crate::incarnation::{self, IncarnationService};
use crate::level::UnknownLevel;
use crate::map::{ClusterMap, Contact, Member};
use crate::router::{self, Router};
use crate::shard::worker::{self, Disks, Settings, Worker};
use crate::store::{Durability, MapStore, Store, StoreError, StoreOptions};
use crate::supervision::{ActorKind, Running};
use bootstrap::{PendingReplicas, Port, Replicas};
use data_dir::DataDir;
use map_sync::MapSync;
use peer_progress::Progress;

pub use fitness_watch::STALLED_AFTER;
pub use workers::Workers;

/// Options for the start of a node.
pub struct Options {
    /// Name of the cluster.
    pub cluster: String,
    /// Position of this node in `members`, from 1. Its id, unless the cluster map has changed.
    pub me: NodeId,
    /// Nodes of the configuration, in its order.
    pub members: Vec<Contact>,
    /// Whether the cluster is known to exist, so that an empty node waits for one of its nodes.
    pub joins: bool,
    /// Link addresses of further nodes. With one, an empty node waits instead of creating a cluster.
    pub peers: Vec<String>,
    /// Secret that all nodes share.
    pub cookie: String,
    /// Whether the links between the nodes are encrypted.
    pub encrypts: bool,
    /// Listener for links from other nodes.
    pub listener: TcpListener,
    /// Data directory.
    pub data: PathBuf,
    /// Number of shards in the cluster.
    pub shards: u16,
    /// Wanted number of replicas of each shard, unless the cluster map has changed.
    pub replicas: u16,
    /// Number of shard workers. Each has its own thread.
    pub workers: usize,
    /// Settings of the shards.
    pub settings: Settings,
    /// Further settings that must be equal on all nodes.
    pub facts: Facts,
    /// Options of the storage.
    pub store: StoreOptions,
    /// Intervals and timeouts of the links.
    pub timing: Timing,
}

impl Options {
    /// Returns the name and the addresses of this node.
    fn contact(&self) -> &Contact {
        &self.members[usize::from(self.me.0) - 1]
    }
}

/// Error at the start of a node.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The data directory cannot be used.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The data directory has an unfinished or damaged restore.
    #[error(transparent)]
    Restore(#[from] ArchiveError),
    /// The links could not be started.
    #[error(transparent)]
    Links(#[from] LinksError),
    /// The cluster map lacks the node of this data directory.
    #[error(
        "this node was removed from the cluster; to add the machine again, start it with an empty \
         data directory and run `rookery nodes add`"
    )]
    Removed,
    /// The node cannot be added, because the running cluster has another number of shards.
    #[error("cluster.shards is {own} here and {theirs} in the running cluster; set it to {theirs}")]
    Shards {
        /// Number in the configuration.
        own: u16,
        /// Number of the cluster.
        theirs: u16,
    },
    /// A thread or an actor could not be started.
    #[error("cannot start the threads and actors of the node: {0}")]
    Actors(String),
}

/// Health of a running node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Health {
    /// The node works.
    Well,
    /// A component has failed for good.
    Failed,
    /// A newer data directory of this node has replaced the present one in the cluster.
    Superseded,
    /// The data directory is an older copy. It lacks entries that it has confirmed.
    Outdated,
    /// Only a newer program can read the data of this node.
    Newer(UnknownLevel),
    /// The node has handed over its data, and has left the cluster.
    Left,
    /// An operator has removed this node while it was unreachable.
    Removed,
    /// The node has no data, and a running cluster does not know it by its number in the
    /// configuration. It must start again with [`Options::joins`].
    Misplaced,
    /// The node has created a cluster alone, although it is the founder of a running one.
    Duplicate,
}

impl Health {
    /// Returns the health after a component has failed for good.
    fn after(error: &ActorProcessingErr) -> Self {
        let error = error.downcast_ref::<StoreError>();
        error.and_then(StoreError::unknown_level).map_or(Self::Failed, Self::Newer)
    }
}

/// Running node.
pub struct Node {
    router: Router,
    workers: Workers,
    store: Store,
    handles: Vec<Handle>,
    threads: Vec<(oneshot::Sender<()>, thread::JoinHandle<()>)>,
    root: ActorRef<()>,
    health: watch::Receiver<Health>,
    /// Root, incarnation service and link supervisor. They run as long as the node.
    _running: [Running; 3],
    progress: Progress,
    /// Tasks that follow the cluster map, the fitness and the damage.
    tasks: Vec<JoinHandle<()>>,
}

/// Root supervisor: watches the shard workers, the links and the incarnation service. Data on disk
/// survives a failure, but only a start reads it back. So any failure stops the node.
struct Root;

impl Actor for Root {
    type Msg = ();
    type State = Arc<watch::Sender<Health>>;
    type Arguments = Arc<watch::Sender<Health>>;

    async fn pre_start(
        &self,
        _myself: ActorRef<()>,
        health: Arc<watch::Sender<Health>>,
    ) -> Result<Arc<watch::Sender<Health>>, ActorProcessingErr> {
        Ok(health)
    }

    async fn handle_supervisor_evt(
        &self,
        _myself: ActorRef<()>,
        event: SupervisionEvent,
        health: &mut Arc<watch::Sender<Health>>,
    ) -> Result<(), ActorProcessingErr> {
        if let SupervisionEvent::ActorFailed(_, error) = event {
            tracing::error!(%error, "component failed: stopping the node");
            health.send_replace(Health::after(&error));
        }
        Ok(())
    }
}

impl Node {
    /// Opens the data directory, then starts the shard workers and the links.
    pub async fn start(options: Options) -> Result<Self, StartError> {
        let (DataDir { me, map, store, recovery }, origin) = restored_data::open(&options).await?;
        let (boot, map) = (BootId(rand::rng().random()), Arc::new(map));
        let clock = Arc::clone(&options.settings.clock);
        let router = Router::new(me, boot, options.shards, [].into_iter(), clock);
        let (progress, records) = Progress::start(&router, &options.data)?;
        router.introduce(introduction::of(&options, &map, &store, &recovery, records));
        router.set_contact(options.cluster.clone(), options.contact().clone());
        router.adopt(Arc::clone(&map));
        origin.into_iter().for_each(|origin| router.set_origin(origin));
        let disks = Disks::of(&store);
        let replicas = Replicas::new(&options, router.clone(), disks.clone(), recovery.shards);
        let hosted = replicas.none();
        let replicas = match store.incarnations.incarnation {
            Some(_) => PendingReplicas::Opened(replicas.open(&store.incarnations)?),
            None => PendingReplicas::Closed(Box::new(replicas)),
        };
        let (health_tx, health) = watch::channel(Health::Well);
        let health_tx = Arc::new(health_tx);
        let (root, _) = Actor::spawn(None, Root, Arc::clone(&health_tx)).await.map_err(text)?;
        let mut node = Self {
            router: router.clone(),
            workers: Workers(Arc::default()),
            store,
            handles: Vec::new(),
            threads: Vec::new(),
            root,
            health,
            progress,
            _running: [ActorKind::Root, ActorKind::IncarnationService, ActorKind::LinkSupervisor]
                .map(ActorKind::started),
            tasks: Vec::new(),
        };
        let mut workers = Vec::new();
        for shards in hosted {
            let arguments = worker::Arguments {
                shards,
                disks: disks.clone(),
                router: router.clone(),
                settings: options.settings.clone(),
                workers: options.workers,
            };
            workers.push(node.start_worker(arguments).await?);
        }
        router.set_workers(workers.iter().cloned().map(address).collect());
        node.workers = Workers(workers.into());
        let (settled_tx, granted) = watch::channel(None);
        let (checkpoints, damage) = (disks.checkpoints.clone(), disks.checkpoints.damage());
        let port = Port {
            router: router.clone(),
            damage: damage.clone(),
            granted: settled_tx,
            health: Arc::clone(&health_tx),
        };
        node.start_incarnations(Arc::clone(&map), port).await?;
        tokio::spawn(replicas.follow(granted, node.workers.clone(), Arc::clone(&health_tx)));
        let flushes = options.store.journal.durability == Durability::Disk;
        let probed = node.store.file_for_probes().filter(|_| flushes);
        let scrub = scrub::Scrub::open(&options.data, checkpoints, options.shards)?;
        let (workers, health) = (node.workers.clone(), Arc::clone(&health_tx));
        node.tasks.push(damage_watch::start(router.clone(), workers, damage, scrub, health));
        node.start_links(options, &map, health_tx).await?;
        node.tasks.push(tokio::spawn(fitness_watch::run(router, probed)));
        Ok(node)
    }

    /// Starts the links, and follows the cluster map from then on.
    async fn start_links(
        &mut self,
        options: Options,
        map: &ClusterMap,
        health: Arc<watch::Sender<Health>>,
    ) -> Result<(), StartError> {
        let (router, name) = (self.router.clone(), options.contact().name.clone());
        let dial = |member: &Member| member.first_address(&options.members).to_owned();
        let config = LinksConfig {
            me: router.me(),
            boot: router.boot(),
            cluster: options.cluster.clone(),
            peers: map.others(router.me()).map(|(node, member)| (node, dial(member))).collect(),
            cookie: options.cookie,
            encrypts: options.encrypts,
            listener: options.listener,
            timing: options.timing,
            lanes: self.handles.clone(),
        };
        let root = self.root.get_cell();
        let links = Links::start(config, Arc::new(router.clone()), Some(root)).await?;
        let map_sync = MapSync {
            router,
            maps: MapStore::of(&options.data),
            incarnations: self.store.incarnation_store.clone(),
            lookup: links.lookup(),
            cluster: options.cluster,
            name,
            configured: options.members,
            health,
        };
        self.router.set_links(Box::new(links));
        self.tasks.push(tokio::spawn(map_sync.run()));
        Ok(())
    }

    /// Starts the incarnation service. Must precede the links, because the service needs every
    /// event of a link.
    async fn start_incarnations(&self, map: Arc<ClusterMap>, port: Port) -> Result<(), StartError> {
        let arguments = incarnation::Arguments {
            me: self.router.me(),
            boot: self.router.boot(),
            map,
            incarnations: self.store.incarnations.clone(),
            incarnation_store: self.store.incarnation_store.clone(),
            port: Arc::new(port),
        };
        let root = self.root.get_cell();
        let (incarnations, _) =
            Actor::spawn_linked(None, IncarnationService, arguments, root).await.map_err(text)?;
        self.router.set_incarnations(incarnations);
        Ok(())
    }

    /// Starts a shard worker on a new thread with its own runtime.
    async fn start_worker(
        &mut self,
        arguments: worker::Arguments,
    ) -> Result<ActorRef<worker::Msg>, StartError> {
        let runtime = worker_runtime::build(arguments.workers).map_err(text)?;
        let handle = runtime.handle().clone();
        let (stop, stopped) = oneshot::channel();
        let name = format!("worker-{}", self.threads.len());
        let body = move || {
            let _dropped_is_stop_too = runtime.block_on(stopped);
            runtime.shutdown_background();
        };
        let joined = thread::Builder::new().name(name).spawn(body).map_err(text)?;
        self.threads.push((stop, joined));
        let root = self.root.get_cell();
        let spawned = handle.spawn(Actor::spawn_linked(None, Worker, arguments, root));
        let (worker, _) = spawned.await.map_err(text)?.map_err(text)?;
        self.handles.push(handle);
        Ok(worker)
    }

    /// Returns the router, which connects the node's components.
    #[must_use]
    pub const fn router(&self) -> &Router {
        &self.router
    }

    /// Returns the shard workers.
    #[must_use]
    pub const fn workers(&self) -> &Workers {
        &self.workers
    }

    /// Returns the runtimes of the shard workers. A client socket on such a runtime reaches the
    /// worker without a thread switch.
    #[must_use]
    pub fn runtimes(&self) -> &[Handle] {
        &self.handles
    }

    /// Returns the open data directory.
    #[must_use]
    pub const fn store(&self) -> &Store {
        &self.store
    }

    /// Returns the health of the node, with notification of changes.
    #[must_use]
    pub fn health(&self) -> watch::Receiver<Health> {
        self.health.clone()
    }

    /// Writes a last checkpoint and stops the node: first the workers, then the storage.
    pub async fn stop(self) {
        self.tasks.iter().for_each(JoinHandle::abort);
        self.workers.checkpoint();
        // The workers answer this request after the checkpoint request. By then, the storage has
        // queued the checkpoint.
        let _status = self.workers.status().await;
        // The supervisor of the links must end before their threads, or it would restart them.
        let _already_stopped = self.root.stop_and_wait(None, None).await;
        for (stop, joined) in self.threads {
            let _thread_ended = stop.send(());
            let _joined = tokio::task::spawn_blocking(move || joined.join()).await;
        }
        self.progress.stop().await;
        let store = self.store;
        let _closed = tokio::task::spawn_blocking(move || store.close()).await;
    }
}

/// Returns the function by which the router sends messages to a worker.
fn address(worker: ActorRef<worker::Msg>) -> Box<dyn router::Worker> {
    Box::new(move |message| {
        let _stopping = worker.cast(message);
    })
}

fn text(error: impl ToString) -> StartError {
    StartError::Actors(error.to_string())
}
