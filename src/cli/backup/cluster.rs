//! Cluster: the running cluster as the source of a backup, through the admin API of any one node.

use std::time::{Duration, Instant};

use actors::clock;
use actors::files::{FileId, Stored};
use actors::ids::{ShardId, Timestamp};
use actors::packet::backup::{Reply, Request, Step};
use bytes::Bytes;
use hyper::{Method, StatusCode};
use rookery::admin::BackupView;
use rookery::media::Listing;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::time::{sleep, sleep_until};

use crate::cli::Failure;
use crate::cli::admin::{AdminClient, AdminOptions, other_version};
use crate::cli::backups::file_copy::FileSource;

/// Time for which a request is repeated, while nodes restart or shards elect a leader.
const PATIENCE: Duration = Duration::from_secs(45);
/// Time for which an unreadable part waits for its repair. A leader steps down sooner for a whole replica.
const REPAIR_WAIT: Duration = Duration::from_secs(15);
/// Pause before a failed request is repeated.
const AGAIN_AFTER: Duration = Duration::from_millis(500);
/// Pause before a step is repeated that the leader has postponed.
const LATER: Duration = Duration::from_millis(5);
/// Time for a step or a piece of a file. Shorter than the time for which leaders keep the logs.
const ANSWER_WITHIN: Duration = Duration::from_secs(20);
/// Time for a list of files. After a start, a node first reads the records of all its files.
const LIST_WITHIN: Duration = Duration::from_secs(200);
/// Number of pauses for nodes with files that do not answer, in one backup.
const FILE_PAUSES: u32 = 30;
/// Call that only a node with files knows.
const DIRECTORY_0: &str = "/admin/backup/directories/0";

/// Connection to a running cluster. Changes to another node if one fails.
pub(super) struct Cluster {
    options: AdminOptions,
    node: AdminClient,
    /// Number of this backup.
    backup: u64,
    bytes_per_second: u64,
    /// Earliest time of the next request.
    next: Instant,
    may_have_files: bool,
    /// Number of pauses that are left for nodes with files.
    file_pauses: u32,
    /// Time that is left for repairs. After one wait in vain, the backup is incomplete anyway.
    repair_wait: Duration,
}

impl Cluster {
    pub(super) async fn connect(options: &AdminOptions, speed: u64) -> Result<Self, Failure> {
        Ok(Self {
            node: AdminClient::connect(options).await?,
            options: options.clone(),
            backup: rand::Rng::random(&mut rand::rng()),
            bytes_per_second: speed,
            next: clock::monotonic(),
            may_have_files: true,
            file_pauses: FILE_PAUSES,
            repair_wait: REPAIR_WAIT,
        })
    }

    /// Returns the node that has answered last.
    pub(super) const fn node(&self) -> &AdminClient {
        &self.node
    }

    /// Begins a backup. The node records this in its audit log.
    pub(super) async fn begin(&mut self) -> Result<BackupView, Failure> {
        let view = self.call(Method::POST, "/admin/backup", None, ANSWER_WITHIN).await?;
        let view: BackupView = parse(&view)?;
        self.may_have_files = view.may_have_files;
        Ok(view)
    }

    /// Reports that the backup of this time is complete.
    pub(super) async fn complete(&mut self, time: Timestamp) -> Result<(), Failure> {
        let time = Some(json!(time));
        self.call(Method::PUT, "/admin/backup/last", time, ANSWER_WITHIN).await.map(drop)
    }

    /// Asks the leader of a shard for a step. The reply is never `Later`, and `Failed` only for a `Part`.
    pub(super) async fn step(&mut self, shard: ShardId, step: Step) -> Result<Reply, Failure> {
        let (path, deadline) =
            (format!("/admin/backup/shards/{shard}"), clock::monotonic() + PATIENCE);
        let repair_end =
            matches!(step, Step::Part { .. }).then(|| clock::monotonic() + self.repair_wait);
        let mut has_warned = false;
        let request = json!(Request { backup: self.backup, step });
        loop {
            let reply =
                self.call(Method::POST, &path, Some(request.clone()), ANSWER_WITHIN).await?;
            let (pause, why) = match Reply::decode(&reply).map_err(other_version)? {
                Reply::Later => (LATER, "its leader writes nothing to disk".to_owned()),
                Reply::Failed(why) if repair_end.is_none_or(|end| clock::monotonic() < end) => {
                    if !std::mem::replace(&mut has_warned, true) {
                        eprintln!("shard {shard} is unreadable: waiting for its repair");
                    }
                    (AGAIN_AFTER, why)
                }
                failed @ Reply::Failed(_) => {
                    self.repair_wait = Duration::ZERO;
                    return Ok(failed);
                }
                reply => return Ok(reply),
            };
            if clock::monotonic() > deadline {
                return Err(Failure::new(format!("cannot read shard {shard}: {why}")));
            }
            sleep(pause).await;
        }
    }

    /// Sends a request, and repeats it while the cluster is unavailable.
    async fn call(
        &mut self,
        method: Method,
        path: &str,
        body: Option<Value>,
        within: Duration,
    ) -> Result<Bytes, Failure> {
        let (deadline, mut is_first) = (clock::monotonic() + PATIENCE, true);
        loop {
            let (status, bytes) = self.send(&method, path, body.as_ref(), within).await?;
            if status.is_success() {
                return Ok(bytes);
            }
            let refusal = self.node.refusal(status, &bytes);
            if !status.is_server_error() || clock::monotonic() > deadline {
                // The exit code for unknown users does not fit here.
                return Err(Failure { code: if refusal.code == 2 { 2 } else { 1 }, ..refusal });
            }
            if std::mem::take(&mut is_first) {
                eprintln!("waiting up to {} s: {}", PATIENCE.as_secs(), refusal.message);
            }
            self.change_node().await;
        }
    }

    /// Sends a request at the permitted speed, and repeats it until any node answers.
    async fn send(
        &mut self,
        method: &Method,
        path: &str,
        body: Option<&Value>,
        within: Duration,
    ) -> Result<(StatusCode, Bytes), Failure> {
        let deadline = clock::monotonic() + PATIENCE;
        loop {
            if self.next > clock::monotonic() {
                sleep_until(self.next.into()).await;
            }
            let began = clock::monotonic();
            match self.node.send(method.clone(), path, body.cloned(), within).await {
                Ok((status, bytes)) => {
                    let micros = bytes.len() as u64 * 1_000_000 / self.bytes_per_second;
                    self.next = began + Duration::from_micros(micros);
                    return Ok((status, bytes));
                }
                Err(failure) if clock::monotonic() > deadline => return Err(failure),
                Err(_) => self.change_node().await,
            }
        }
    }

    async fn change_node(&mut self) {
        sleep(AGAIN_AFTER).await;
        // If no node answers, the repeated request reports it.
        if let Ok(node) = AdminClient::connect(&self.options).await {
            self.node = node;
        }
    }

    /// Changes to a node that stores files. Returns whether there is one.
    async fn find_node_with_files(&mut self) -> bool {
        for node in std::iter::once(self.node.clone()).chain(self.node.all()) {
            let answer = node.send(Method::GET, DIRECTORY_0, None, LIST_WITHIN).await;
            if answer.is_ok_and(|(status, _)| status != StatusCode::NOT_FOUND) {
                self.node = node;
                return true;
            }
        }
        false
    }

    /// Returns a list of the nodes. Asks again while it is incomplete.
    async fn listed<T: DeserializeOwned>(&mut self, path: &str) -> Result<Listing<T>, Failure> {
        loop {
            let listed: Listing<T> =
                parse(&self.call(Method::GET, path, None, LIST_WITHIN).await?)?;
            if listed.is_complete || !self.waits_for_files().await {
                return Ok(listed);
            }
        }
    }

    /// Pauses for a node that may return. Returns `false` if the backup has waited long enough.
    async fn waits_for_files(&mut self) -> bool {
        let Some(left) = self.file_pauses.checked_sub(1) else { return false };
        self.file_pauses = left;
        sleep(AGAIN_AFTER).await;
        true
    }
}

impl FileSource for Cluster {
    async fn directories(&mut self) -> Result<Listing<u16>, Failure> {
        if !self.find_node_with_files().await {
            return Ok(Listing { items: Vec::new(), is_complete: !self.may_have_files });
        }
        self.listed("/admin/backup/directories").await
    }

    async fn list(&mut self, prefix: u16) -> Result<Listing<(FileId, Stored)>, Failure> {
        self.listed(&format!("/admin/backup/directories/{prefix}")).await
    }

    async fn read(&mut self, id: &FileId, from: u64) -> Result<Option<Bytes>, Failure> {
        let path = format!("/admin/backup/files/{id}?from={from}");
        loop {
            let (status, bytes) = self.send(&Method::GET, &path, None, ANSWER_WITHIN).await?;
            if !status.is_server_error() || !self.waits_for_files().await {
                return Ok(status.is_success().then_some(bytes));
            }
        }
    }
}

fn parse<T: DeserializeOwned>(answer: &[u8]) -> Result<T, Failure> {
    serde_json::from_slice(answer).map_err(other_version)
}
