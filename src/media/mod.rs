//! Media: HTTP service for photos, videos and other files, on its own port and on the client port.
//!
//! Owns      the listener, its threads, and the limits of users. `actors::files` owns the disk.
//! Promises  an offset counts only bytes that all storage nodes have flushed. A file gets its id when
//!           all of them have stored it. Any node can continue an upload and serve a file.
//! Never     works on a thread of the chat. Gives an id to a client that knows only the hash. Stores
//!           the recipients, the name or the type of a file.
//! Fails by  answering `unavailable`. Clients continue at the last offset, at any node.
//!
//! # The life of a file
//!
//! The content of files never passes through Raft. A file is immutable and named after its content,
//! so its copies need no agreement, and a large upload delays no message. A message carries only
//! the file's description, with its id and its key.
//! Nodes read no message bodies, so they do not know which
//! messages refer to a file. For that reason a file has an expiry date, and no reference count.
//!
//! 1. **Encryption.** The sender's device encrypts the file in chunks that can be decrypted alone,
//!    and hashes the result. `api::discovery` tells the device the address of this service.
//! 2. **Upload.** `api::tus` receives a resumable upload, and `api::put` a whole file.
//!    `policy::quota` reserves the user's bytes, and `policy::throttle` slows uploads down while
//!    messages are slow. For a file that is stored already, `api::possession` asks only for the
//!    last bytes, as a proof that the client has the file.
//! 3. **Placement.** The id is a keyed hash of the file's SHA-256. Its prefix ranks the nodes in
//!    the same order everywhere. `replication::lookup` chooses the first nodes that answer, are
//!    fit and have space: the *storage nodes*, two by default.
//! 4. **Storage.** `replication::upload` writes the bytes to all storage nodes at once.
//!    `replication::backend` hides whether a store is this node's disk, another node or a `bucket`.
//!    Signed requests to another node go from `replication::peer_client` to its
//!    `replication::peer_server`. The client then gets the id, and sends its message.
//! 5. **Download.** `api::downloads` serves byte ranges at any node, for a token or a signed link.
//!    `replication::lookup` finds a copy. `policy::scanner` can have a service of the operator check
//!    the file first. `policy::popularity` detects hot files, and `policy::cache` keeps them on
//!    further nodes.
//! 6. **Repair.** Each node compares its files with those of the others, and fetches the ones that
//!    it should have (`replication::repair`). `replication::census` counts the copies for
//!    `rookery status`, and `api::losses` lists the files without any copy. `verification` reads
//!    all copies for `rookery verify`, and `api::recovery` takes lost files back from a backup.
//! 7. **Deletion.** A file expires one day after the longest life of a message (`retention`). A
//!    client that forwards the file moves this date, and the latest date of all copies counts.
//!    `user_backups` moves the date for as long as a user's backup lists the file.
//!    Files and messages expire by the same clock (`Media::set_expiry_clock`). With
//!    `api::takedown`, an operator deletes a file at once, and blocks its id. `ownership` deletes
//!    the files of a deleted account.
//!
//! A bucket replaces the storage nodes of new files, and has no repair and no census. A backup
//! reads the files through `api::export`, and a restore writes them through `import`.
//!
//! # Parts outside this module
//!
//! | path | part |
//! |---|---|
//! | `actors/src/files/id.rs` | ids of files, names of uploads |
//! | `actors/src/files/disk.rs` | uploads and copies on this node's disk |
//! | `actors/src/files/rules.rs` | storage nodes, copies to make and to delete |
//! | `actors/src/files/repair.rs` | repair, and deletion of expired and surplus copies |
//! | `actors/src/files/census.rs` | count of the copies, and the catalogue of all files |
//! | `actors/src/files/scrub.rs` | regular search for damaged copies |
//! | `actors/src/files/read_errors.rs` | difference between a bad sector and a passing error |
//! | `actors/src/files/gc.rs` | deletion of abandoned uploads |
//! | `actors/src/archive/file_pool.rs` | files in a backup |
//! | `src/node/files.rs` | start and stop of this service |
//! | `src/node/status/files.rs` | files in the status of the cluster |
//! | `src/cli/backups/file_copy.rs` | copy of the files for `rookery backup` and `rookery archive` |
//! | `src/cli/files/recovery.rs` | return of lost files from a backup |
//! | `client/core/src/media/` | Rust client: encryption, upload and download |
//! | `web/client/media/` | JavaScript client: the same, and the files kept on the device |
//! | `web/chat/media/` | web chat: attachments, viewer and voice messages |

mod api;
mod bucket;
mod import;
mod ownership;
mod policy;
mod replication;
mod server;
mod user_backups;
mod verification;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use actors::files::census::Census;
use actors::files::repair::{Repair, RepairCounts, RepairOptions};
use actors::files::{Disk, DiskOptions, Fault, FilesError, MediaKey};
use actors::ids::{NodeId, Timestamp};
use axum::Router;
use axum::middleware::from_fn_with_state;
use axum::routing::{get, head, post};

use crate::api::SharedApi;
use crate::cipher::Cipher;
use crate::config::{self, Config};
use api::{downloads, export, headers, losses, put, takedown, tus};
use bucket::Bucket;
use policy::cache::EdgeCache;
use policy::limits::Limits;
use policy::popularity::Popularity;
use policy::quota::Quota;
use policy::scanner::Scanner;
use policy::throttle::Throttle;
use replication::backend::Store;
use replication::census::CensusRunner;
use replication::peer_client::{ClusterClock, NodeStatus, PeerEnv};
use replication::peers::Peers;
use replication::upload::RecentUploads;
use verification::Verifier;

pub use api::discovery::Information;
pub(crate) use api::discovery::routes as information_routes;
pub use api::export::Listing;
pub use api::losses::{LostFile, LostFiles};
pub(crate) use api::openapi::{client_calls, complete_calls, operator_calls};
pub use api::recovery::RECOVERY_PIECE_MAX;
pub use api::verification::FileVerification;
pub use import::{Import, NotImported};
pub use replication::census::{CensusResult, Roster};
pub use replication::peer_client::{Condition, Conditions};
pub use replication::peers::Nodes;
pub use replication::repair::RemoteNodes;
pub(crate) use server::unavailable_routes;
pub use server::{Listener, Server};
pub use verification::{NodeVerification, VerificationState};

/// Time between two updates of the metrics.
const MEASURE_EVERY: Duration = Duration::from_secs(10);
/// Time between two searches for expired files in the bucket.
const CLEAN_EVERY: Duration = Duration::from_secs(3_600);
/// Time for which a file is kept beyond the longest life of a message that refers to it.
const RESERVE: Duration = Duration::from_secs(86_400);

/// Media service of one node.
pub struct Media {
    settings: config::Media,
    information: Information,
    me: NodeId,
    name: String,
    disk: Disk,
    bucket: Option<Arc<Bucket>>,
    key: MediaKey,
    audit_cipher: Cipher,
    clock: ClusterClock,
    peers: Arc<Peers>,
    limits: Limits,
    quota: Quota,
    throttle: Throttle,
    finished: RecentUploads,
    popularity: Popularity,
    edge: EdgeCache,
    scanner: Option<Scanner>,
    /// Time for which a file is kept after its upload.
    retention: Duration,
    repair: Arc<RepairCounts>,
    counter: CensusRunner,
    verifier: Verifier,
    expiry_clock: Arc<AtomicU64>,
    faults: TestFaults,
    api: SharedApi,
}

/// Parts of the node that the media service uses.
pub struct MediaEnv {
    /// Id of this node.
    pub me: NodeId,
    /// Source of the cluster map.
    pub nodes: Nodes,
    /// Source of the nodes' conditions.
    pub conditions: Conditions,
    /// Cluster clock.
    pub clock: ClusterClock,
    /// Address and limits of the service, for clients.
    pub information: Information,
    /// HTTP API, which authenticates the clients.
    pub rest: SharedApi,
}

/// Reason why the media service cannot start.
#[derive(Debug, thiserror::Error)]
pub enum NotOpened {
    /// The directory of the files was refused.
    #[error(transparent)]
    Files(#[from] FilesError),
    /// The bucket cannot be used as configured.
    #[error("[media.bucket] cannot be used: {0}")]
    Bucket(#[from] crate::object_storage::BadBucket),
    /// The service in `media.scan_url` needs encrypted connections.
    #[error("media.scan_url cannot be used: {0}")]
    Scanner(std::io::Error),
}

/// Settings that only tests change.
#[derive(Debug, Clone, Copy, Default)]
pub struct TestFaults {
    /// Failure of the disk storage.
    pub fault: Option<Fault>,
    /// Time between two repairs, and time without an answer after which a node counts as lost.
    pub repair: Option<(Duration, Duration)>,
    /// Whether files expire by the cluster clock, which a test can advance.
    pub expires_by_clock: bool,
}

/// Returns the calls of operators. They check no token, and record nothing: the caller adds both.
pub(crate) fn operator_routes(media: Arc<Media>) -> Router {
    takedown::routes(Arc::clone(&media))
        .merge(export::routes(Arc::clone(&media)))
        .merge(api::audit_logs::routes(Arc::clone(&media)))
        .merge(api::recovery::routes(Arc::clone(&media)))
        .merge(api::verification::routes(Arc::clone(&media)))
        .merge(losses::routes(media))
}

/// Returns the time for which a file is kept after its upload.
#[must_use]
pub(crate) fn retention(config: &Config) -> Duration {
    config.mailbox.expiry + config.mailbox.history + RESERVE
}

impl Media {
    /// Opens the files of a node. Returns the service and the repair of its files.
    pub fn open(
        config: &Config,
        own: &config::Node,
        env: MediaEnv,
        faults: TestFaults,
    ) -> Result<(Arc<Self>, Repair<RemoteNodes>), NotOpened> {
        let MediaEnv { me, nodes, conditions, clock, information, rest } = env;
        let mut settings = config.media.clone();
        settings.free_min = settings.free_min.max(config.storage.reserve(&own.data));
        settings.user_stored_max = settings.user_total_on(config::disk_size(&own.data));
        let options = DiskOptions { free_min: settings.free_min, fault: faults.fault };
        let disk = Disk::open(&own.data, options)?;
        let key = MediaKey::of(config.cluster.cookie.reveal());
        let own_condition = Arc::clone(&conditions);
        disk.fail_while(Arc::new(move || own_condition(me) == Condition::Hung));
        let env = PeerEnv { key: key.clone(), clock: Arc::clone(&clock), conditions };
        let peers = Arc::new(Peers::new(me, nodes, env, settings.clone()));
        let usual = RepairOptions::default();
        let (pause, patience) = faults.repair.unwrap_or((usual.pause, usual.patience));
        let options = RepairOptions {
            bytes_per_second: settings.repair_bytes_per_second,
            pause,
            patience,
            ..usual
        };
        let scanner = settings.scan_url.as_deref().map(Scanner::new).transpose();
        let scanner = scanner.map_err(NotOpened::Scanner)?;
        let expiry_clock = Arc::default();
        let others = RemoteNodes::new(Arc::clone(&peers), Arc::clone(&expiry_clock));
        let census = Census::new(me, disk.clone(), others.clone());
        let repair = Repair::new(me, disk.clone(), others, options);
        let bucket = settings.bucket.as_ref().map(Bucket::new).transpose()?.map(Arc::new);
        let media = Self {
            information,
            me,
            name: own.name.clone(),
            bucket,
            peers,
            limits: Limits::new(&settings),
            quota: Quota::new(&settings),
            throttle: Throttle::new(),
            finished: RecentUploads::default(),
            popularity: Popularity::new(settings.hot_after),
            edge: EdgeCache::new(disk.clone(), settings.edge_max),
            verifier: Verifier::new(disk.clone(), repair.trigger()),
            disk,
            scanner,
            retention: retention(config),
            repair: repair.counts(),
            counter: CensusRunner::new(census, repair.trigger()),
            expiry_clock,
            faults,
            key,
            audit_cipher: Cipher::new(config.cluster.cookie.reveal().as_bytes(), "audit log 1"),
            clock,
            api: rest,
            settings,
        };
        let media = Arc::new(media);
        media.api.accounts.file_storage.get_or_init(|| Arc::<Self>::downgrade(&media));
        Ok((media, repair))
    }

    /// Returns the routes for clients.
    fn client_routes(self: &Arc<Self>) -> Router {
        let uploads = Router::new()
            .route("/v1/uploads", post(tus::create).options(tus::options))
            .route(
                "/v1/uploads/{upload}",
                head(tus::head)
                    .patch(tus::patch)
                    .delete(tus::delete)
                    .post(tus::other_method)
                    .options(tus::options),
            )
            .with_state(Arc::clone(self));
        let files = Router::new()
            .route("/v1/media/{id}", get(downloads::get).put(put::put))
            .route("/v1/media/{id}/keep", post(downloads::keep))
            .route("/v1/media/{id}/link", post(downloads::link));
        let shares = from_fn_with_state(Arc::clone(&self.api), crate::api::within_shares);
        let files = files.with_state(Arc::clone(self)).merge(uploads).route_layer(shares);
        let files = files.merge(crate::probe::upload_routes());
        let files =
            files.merge(api::discovery::routes_of(&self.api, Some(self.information.clone())));
        // Refusals get the headers of CORS, too. The outermost layer also changes answers to OPTIONS
        // requests, which the layer of CORS gives.
        let clients = crate::api::finish(files);
        crate::api::with_cors(clients, &self.api, &headers::ALLOWED, &headers::EXPOSED)
            .layer(from_fn_with_state(Arc::clone(self), tus::add_version))
    }

    fn status(&self) -> NodeStatus {
        let room = self.disk.free().checked_sub(self.settings.free_min);
        let expiry_clock = Timestamp(self.expiry_clock.load(Ordering::Relaxed));
        NodeStatus {
            has_space: room.is_some(),
            room: room.or(Some(0)),
            single_copies: self.single_copies(),
            expiry_clock,
        }
    }

    /// Sets the time that decides about deletions. Messages follow the same clock, so no file is
    /// deleted before the messages that refer to it.
    pub(crate) fn set_expiry_clock(&self, now: Timestamp) {
        let now = if self.faults.expires_by_clock { (self.clock)() } else { now };
        self.expiry_clock.store(now.0, Ordering::Relaxed);
    }

    /// Returns whether uploads or downloads of clients are in progress.
    #[must_use]
    pub(crate) fn has_transfers(&self) -> bool {
        self.limits.has_transfers()
    }

    /// Returns the nodes whose media service does not answer.
    #[must_use]
    pub fn silent(&self) -> Vec<NodeId> {
        self.peers.all().values().filter(|peer| peer.is_silent()).map(|peer| peer.id).collect()
    }

    /// Returns the number of nodes that should store each file.
    #[must_use]
    pub fn copies(&self) -> usize {
        self.peers.copies()
    }

    /// Updates the metrics of the stored files, and reports a full disk. Never returns.
    async fn measure(self: Arc<Self>) {
        let mut had_space = true;
        if self.bucket.is_none() {
            metrics::gauge!("rookery_media_free_min_bytes").set(number(self.settings.free_min));
        }
        loop {
            let has_space = self.status().has_space;
            if had_space && !has_space && self.bucket.is_none() {
                let free_min_mib = self.settings.free_min >> 20;
                tracing::warn!(free_min_mib, "disk almost full: node accepts no new files");
            }
            had_space = has_space;
            let totals = self.disk.totals();
            metrics::gauge!("rookery_media_stored_bytes").set(number(totals.bytes));
            metrics::counter!("rookery_media_damaged_total").absolute(totals.damaged);
            metrics::counter!("rookery_media_repaired_total").absolute(self.repair.repaired());
            tokio::time::sleep(MEASURE_EVERY).await;
        }
    }

    /// Returns the bucket that stores new files, if there is one.
    fn bucket(&self) -> Option<Store> {
        self.bucket.clone().map(Store::Bucket)
    }

    /// Deletes expired files from the bucket, if there is one.
    async fn clean_bucket(self: Arc<Self>) {
        let Some(bucket) = &self.bucket else { return };
        loop {
            let expiry_clock = Timestamp(self.expiry_clock.load(Ordering::Relaxed));
            match bucket.clean(expiry_clock, (self.clock)()).await {
                Ok(0) => {}
                Ok(files) => tracing::info!(files, "expired files deleted from the bucket"),
                Err(error) => tracing::warn!(%error, "bucket not cleaned; trying again in an hour"),
            }
            tokio::time::sleep(CLEAN_EVERY).await;
        }
    }

    fn here(&self) -> Store {
        Store::Here(self.me, self.disk.clone())
    }

    /// Returns the files of a node. `None` if the node has no media service.
    fn store(&self, node: NodeId) -> Option<Store> {
        if node == self.me {
            return Some(self.here());
        }
        self.peers.get(node).map(Store::There)
    }
}

#[expect(clippy::cast_precision_loss, reason = "a gauge")]
const fn number(count: u64) -> f64 {
    count as f64
}
