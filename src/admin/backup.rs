//! Backup: gives the shards to `rookery backup`, and keeps its schedule and its results.
//!
//! The command needs only this node: the router asks the leader of each shard. Each node stores the
//! time in the file `last-backup` of its data directory, in milliseconds since 1970.

use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use actors::clock;
use actors::files;
use actors::ids::{Incarnation, ShardId, Timestamp};
use actors::packet::backup::Request;
use actors::router::Router as Cluster;
use actors::store::{self, IncarnationStore};
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::{get, post, put};
use axum::{Json, Router};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::backup_schedule::{BackupRun, BackupSchedule, BackupStatus, NewBackupSchedule};
use super::json_register::{JsonRegister, restore_id};
use super::storage_warnings::former_directory;
use super::view::MissingView;
use crate::api::{Code, Problem, input};
use crate::config::{Config, FORMER_BACKUP_DIRECTORY, Node};

const FILE: &str = "last-backup";
/// Time for the answer of a shard leader.
const ANSWER_WITHIN: Duration = Duration::from_secs(10);
/// Time between two updates of the metric.
const EVERY: Duration = Duration::from_secs(1);
/// Time between two reads of the schedule.
const SCHEDULE_EVERY: Duration = Duration::from_secs(10);
/// A backup that is further in the future comes from a wrong clock, and would hide all later ones.
const AHEAD_MAX: Duration = Duration::from_secs(3_600);

/// Description of the cluster at the beginning of a backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupView {
    /// Name of the cluster.
    pub cluster: String,
    /// Number of shards.
    pub shards: u16,
    /// Highest incarnation of a node.
    pub incarnation: Incarnation,
    /// Time of the cluster clock.
    pub time: Timestamp,
    /// Whether the cluster can have files, also if this node runs without them.
    pub may_have_files: bool,
}

/// Backups of the cluster, as known to this node.
pub(crate) struct Backups {
    name: String,
    cluster: Cluster,
    incarnations: IncarnationStore,
    /// Data directory of this node.
    data: PathBuf,
    has_bucket: bool,
    /// File that names the directory of the backups before a restore, if it existed at the start.
    former: Option<PathBuf>,
    last: Mutex<Option<Timestamp>>,
    schedule: JsonRegister<BackupSchedule>,
    /// Last content of `schedule`.
    known: Mutex<BackupSchedule>,
}

impl Backups {
    /// Reads the time of the last backup from the data directory.
    #[must_use]
    pub(crate) fn open(
        config: &Config,
        own: &Node,
        cluster: Cluster,
        incarnations: IncarnationStore,
    ) -> Arc<Self> {
        let (name, data) = (config.cluster.name.clone(), own.data.clone());
        // Without a readable time, the other nodes report it.
        let text = std::fs::read_to_string(data.join(FILE)).unwrap_or_default();
        let last = text.trim().parse().ok().map(Timestamp);
        last.into_iter().for_each(|at| cluster.report_last_backup(at));
        let has_bucket = config.media.bucket.is_some();
        let (schedule, known) = (JsonRegister::new(&cluster, "backup/1"), Mutex::default());
        let last = Mutex::new(last);
        let former = config.file.as_ref().map(|file| file.with_file_name(FORMER_BACKUP_DIRECTORY));
        let former = former.filter(|file| file.exists());
        Arc::new(Self {
            name,
            cluster,
            incarnations,
            data,
            has_bucket,
            former,
            last,
            schedule,
            known,
        })
    }

    /// Returns the warning that the backups have not returned to their directory since a restore.
    pub(crate) fn warning(&self) -> Option<MissingView> {
        let directory = std::fs::read_to_string(self.former.as_ref()?).ok()?;
        former_directory(&self.status(), directory.trim())
    }

    /// Returns the state of the backups. The results of other nodes are some seconds old.
    pub(crate) fn status(&self) -> BackupStatus {
        let last = self.last.lock().unwrap_or_else(PoisonError::into_inner).map(|at| at.0);
        self.known.lock().unwrap_or_else(PoisonError::into_inner).status(last)
    }

    /// Reads the schedule regularly. Never returns.
    pub(crate) async fn follow_schedule(self: Arc<Self>) {
        loop {
            let _stays_outdated = self.change_schedule(|_, _| {}).await;
            tokio::time::sleep(clock::until_multiple(SCHEDULE_EVERY)).await;
        }
    }

    /// Changes the schedule, and returns it. `change` also gets the time.
    async fn change_schedule(
        &self,
        change: impl Fn(&mut BackupSchedule, u64),
    ) -> Result<BackupSchedule, Problem> {
        let restore = restore_id(&self.cluster);
        let changed = self.schedule.update(|schedule| {
            let now = self.cluster.agreed().0;
            schedule.note_restore(restore.as_deref(), now);
            change(schedule, now);
            Ok(schedule.clone())
        });
        let changed = changed.await?;
        self.known.lock().unwrap_or_else(PoisonError::into_inner).clone_from(&changed);
        Ok(changed)
    }

    /// Returns the calls of a backup. They check no token: the caller adds this.
    pub(crate) fn routes(self: &Arc<Self>) -> Router {
        Router::new()
            .route("/admin/backup", post(begin))
            .route("/admin/backup/shards/{shard}", post(step))
            .route("/admin/backup/last", put(complete))
            .route("/admin/backup/result", post(report))
            .route("/admin/backup/schedule", get(schedule).put(set_schedule).delete(end_schedule))
            .with_state(Arc::clone(self))
    }

    /// Adopts later backups from the other nodes, and updates the metric. Never returns.
    pub(crate) async fn keep(self: Arc<Self>) {
        loop {
            let now = self.cluster.agreed();
            let is_possible = |at: &Timestamp| at.since(now) < AHEAD_MAX;
            let own = self.last.lock().unwrap_or_else(PoisonError::into_inner).filter(is_possible);
            let peers = self.cluster.last_backups_of_peers().into_iter().filter(is_possible).max();
            match (own, peers) {
                (_, Some(later)) if peers > own => self.record(later).await,
                (Some(at), _) => set_age(now, at),
                (None, _) => {}
            }
            tokio::time::sleep(EVERY).await;
        }
    }

    async fn record(&self, at: Timestamp) {
        *self.last.lock().unwrap_or_else(PoisonError::into_inner) = Some(at);
        set_age(self.cluster.agreed(), at);
        self.cluster.report_last_backup(at);
        let data = self.data.clone();
        let write = move || store::replace(&data, FILE, format!("{}\n", at.0).as_bytes());
        if let Ok(Err(error)) = tokio::task::spawn_blocking(write).await {
            tracing::warn!(%error, "time of the last backup not stored");
        }
    }
}

fn set_age(now: Timestamp, last: Timestamp) {
    metrics::gauge!("rookery_backup_age_seconds").set(now.since(last).as_secs_f64());
}

/// Begins a backup.
#[utoipa::path(
    post,
    path = "/admin/backup",
    operation_id = "begin_backup",
    tag = "backup",
    responses((status = 200, description = "Description of the cluster.", body = Object)),
)]
async fn begin(State(backups): State<Arc<Backups>>) -> Result<Json<BackupView>, Problem> {
    let Backups { name, cluster, incarnations, data, has_bucket, .. } = &*backups;
    let record = incarnations.read();
    let record = record.map_err(|error| Problem::new(Code::Unavailable, error.to_string()))?;
    Ok(Json(BackupView {
        cluster: name.clone(),
        shards: cluster.shards(),
        incarnation: record.highest().unwrap_or(Incarnation::FIRST),
        time: cluster.agreed(),
        may_have_files: *has_bucket
            || cluster.nodes().others(cluster.me()).any(|(_, node)| node.contact.media.is_some())
            || files::has_stored(data).unwrap_or(true),
    }))
}

/// Performs the next step of reading a shard.
#[utoipa::path(
    post,
    path = "/admin/backup/shards/{shard}",
    operation_id = "read_shard",
    tag = "backup",
    params(("shard" = u16, Path, description = "Number of the shard.")),
    request_body = Object,
    responses((
        status = 200,
        description = "Encoded reply.",
        body = Vec<u8>, content_type = "application/octet-stream",
    )),
    extensions(("x-codes" = json!(["conflict"]))),
)]
async fn step(
    State(backups): State<Arc<Backups>>,
    Path(shard): Path<u16>,
    body: Bytes,
) -> Result<Vec<u8>, Problem> {
    let request: Request = input::value(&body)?;
    if shard >= backups.cluster.shards() {
        return Err(Problem::new(Code::BadRequest, "the cluster has no shard with this number"));
    }
    match backups.cluster.backup_step(ShardId(shard), request, ANSWER_WITHIN).await {
        Ok(reply) => Ok(reply.encode()),
        Err(_) => {
            let detail = format!("shard {shard} has no leader; run `rookery status`");
            Err(Problem::new(Code::Unavailable, detail))
        }
    }
}

/// Records the time of a complete backup.
#[utoipa::path(
    put,
    path = "/admin/backup/last",
    operation_id = "complete_backup",
    tag = "backup",
    request_body = u64,
    responses((status = 204, description = "The time is recorded.")),
)]
async fn complete(State(backups): State<Arc<Backups>>, body: Bytes) -> Result<StatusCode, Problem> {
    let at: Timestamp = input::value(&body)?;
    backups.record(at.min(backups.cluster.agreed())).await;
    Ok(StatusCode::NO_CONTENT)
}

/// Records the result of a backup. The first scheduled one starts the schedule.
#[utoipa::path(
    post,
    path = "/admin/backup/result",
    operation_id = "report_backup",
    tag = "backup",
    request_body = BackupRun,
    responses((status = 204, description = "The result is recorded.")),
)]
async fn report(State(backups): State<Arc<Backups>>, body: Bytes) -> Result<StatusCode, Problem> {
    let run: BackupRun = input::value(&body)?;
    let node = backups.cluster.map().name(backups.cluster.me());
    let run = |at| BackupRun { at, node: node.clone(), ..run.clone() };
    backups.change_schedule(|schedule, now| schedule.record(run(now))).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Returns the schedule of the nightly backup, with the secrets of its bucket.
#[utoipa::path(
    get,
    path = "/admin/backup/schedule",
    operation_id = "show_backup_schedule",
    tag = "backup",
    responses((status = 200, description = "The schedule.", body = BackupSchedule)),
)]
async fn schedule(State(backups): State<Arc<Backups>>) -> Result<Json<BackupSchedule>, Problem> {
    backups.change_schedule(|_, _| {}).await.map(Json)
}

/// Enables the nightly backup schedule, and sets its bucket.
#[utoipa::path(
    put,
    path = "/admin/backup/schedule",
    operation_id = "set_backup_schedule",
    tag = "backup",
    request_body = NewBackupSchedule,
    responses((status = 204, description = "The schedule is set.")),
)]
async fn set_schedule(
    State(backups): State<Arc<Backups>>,
    body: Bytes,
) -> Result<StatusCode, Problem> {
    let NewBackupSchedule { bucket } = input::value(&body)?;
    backups.change_schedule(|schedule, now| schedule.set(Some(now), bucket.clone())).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Disables the nightly backup schedule, and deletes the stored bucket and key.
#[utoipa::path(
    delete,
    path = "/admin/backup/schedule",
    operation_id = "end_backup_schedule",
    tag = "backup",
    responses((status = 204, description = "The schedule is disabled.")),
)]
async fn end_schedule(State(backups): State<Arc<Backups>>) -> Result<StatusCode, Problem> {
    backups.change_schedule(|schedule, _| schedule.set(None, None)).await?;
    Ok(StatusCode::NO_CONTENT)
}
