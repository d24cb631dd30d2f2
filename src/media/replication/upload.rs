//! Replicated upload: sends the bytes of an upload to its storage nodes, and completes it.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use actors::clock;
use actors::files::{FileId, FilesError, Plan, Progress, Stored, UploadName};
use actors::ids::{Timestamp, UserId};
use actors::message::uploaders::ChargeKind;
use axum::body::Body;
use axum::http::StatusCode;
use futures_util::future::join_all;
use http_body_util::BodyExt;
use tokio::time::timeout;

use super::backend::{Store, Writer};
use super::error::StoreError;
use crate::api::{Code, Problem};
use crate::media::Media;

/// Time in which a client must send the next bytes.
pub(crate) const IDLE: Duration = Duration::from_secs(30);
/// Time for which a node remembers a completed upload, for clients that missed the answer.
const REMEMBERED: Duration = Duration::from_secs(600);
/// Maximum number of remembered uploads.
const REMEMBERED_MAX: usize = 4_096;

/// Unfinished upload with the same bytes on all of its storage nodes.
pub(crate) struct OngoingUpload {
    pub(crate) name: UploadName,
    pub(crate) plan: Plan,
    pub(crate) stores: Vec<Store>,
    /// Number of bytes on disk.
    pub(crate) offset: u64,
}

/// Completed upload.
#[derive(Debug, Clone, Copy)]
pub(crate) struct CompletedUpload {
    pub(crate) id: FileId,
    pub(crate) size: u64,
    pub(crate) until: Timestamp,
}

/// Recently completed uploads.
#[derive(Default)]
pub(crate) struct RecentUploads(Mutex<HashMap<UploadName, (Instant, CompletedUpload)>>);

impl RecentUploads {
    pub(crate) fn get(&self, name: &UploadName) -> Option<CompletedUpload> {
        let (at, done) = self.known().get(name).copied()?;
        (clock::monotonic().saturating_duration_since(at) < REMEMBERED).then_some(done)
    }

    pub(crate) fn forget(&self, name: &UploadName) {
        self.known().remove(name);
    }

    pub(crate) fn remember(&self, name: UploadName, done: CompletedUpload) {
        let (now, mut known) = (clock::monotonic(), self.known());
        if known.len() >= REMEMBERED_MAX {
            known.retain(|_, (at, _)| now.saturating_duration_since(*at) < REMEMBERED);
        }
        if known.len() >= REMEMBERED_MAX {
            known.clear();
        }
        known.insert(name, (now, done));
    }

    fn known(&self) -> MutexGuard<'_, HashMap<UploadName, (Instant, CompletedUpload)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Media {
    /// Starts an upload on its storage nodes, or continues the one with this name.
    pub(in crate::media) async fn begin(
        &self,
        name: UploadName,
        plan: Plan,
        stores: Vec<Store>,
    ) -> Result<OngoingUpload, Problem> {
        let begun = join_all(stores.iter().map(|store| store.begin(&name, &plan))).await;
        let states: Result<Vec<_>, StoreError> =
            begun.into_iter().map(|state| state.map(Some)).collect();
        let (states, started) = (states?, Progress { plan, flushed: 0 });
        let furthest = states.iter().flatten().max_by_key(|state| state.flushed);
        let furthest = *furthest.unwrap_or(&started);
        self.align(name, stores, &states, furthest, None).await
    }

    /// Finds an unfinished upload. If a storage node lacks a part, copies it from another node.
    pub(in crate::media) async fn resume(
        &self,
        name: UploadName,
    ) -> Result<Option<OngoingUpload>, Problem> {
        let stores = self.storage(name.prefix()).await?;
        let states = join_all(stores.iter().map(|store| store.progress(&name))).await;
        let states = states.into_iter().collect::<Result<Vec<_>, StoreError>>()?;
        let furthest = states.iter().flatten().max_by_key(|state| state.flushed).copied();
        if let Some(furthest) = furthest {
            return self.align(name, stores, &states, furthest, None).await.map(Some);
        }
        // A node that was a storage node before can have the upload.
        for store in self.others(name.prefix()).into_iter().chain([self.here()]) {
            if let Ok(Some(state)) = store.progress(&name).await {
                return self.align(name, stores, &states, state, Some(store)).await.map(Some);
            }
        }
        Ok(None)
    }

    /// Copies the bytes that some storage nodes lack. `furthest` is the best known state, on the node
    /// `source` or on one of the storage nodes.
    async fn align(
        &self,
        name: UploadName,
        stores: Vec<Store>,
        states: &[Option<Progress>],
        Progress { plan, flushed: offset }: Progress,
        source: Option<Store>,
    ) -> Result<OngoingUpload, Problem> {
        let at = |state: &Option<Progress>| state.as_ref().map(|state| state.flushed);
        let best = states.iter().position(|state| at(state) == Some(offset));
        let source = source.or_else(|| best.map(|best| stores[best].clone()));
        for (store, state) in stores.iter().zip(states) {
            let Some(source) = source.as_ref().filter(|_| at(state) != Some(offset)) else {
                continue;
            };
            if state.is_none() && offset == plan.length && self.has_file(store, &plan).await {
                continue;
            }
            tracing::info!(upload = %name, to = %store, "copying an unfinished upload");
            if state.is_none() {
                store.begin(&name, &plan).await?;
            }
            let from = at(state).unwrap_or_default();
            copy(&name, source, store, from..offset).await?;
        }
        Ok(OngoingUpload { name, plan, stores, offset })
    }

    /// Returns whether a storage node has completed an upload already.
    async fn has_file(&self, store: &Store, plan: &Plan) -> bool {
        let Some(sha256) = plan.sha256 else { return false };
        matches!(store.stored(&self.key.id(&sha256)).await, Ok(Some(it)) if !it.is_tombstone())
    }

    /// Receives bytes of an upload until the body ends. Returns how many bytes are on disk on all
    /// storage nodes. `count` gets the size of each received part.
    pub(in crate::media) async fn receive(
        &self,
        upload: &OngoingUpload,
        offset: u64,
        mut body: Body,
        count: impl Fn(u64),
    ) -> Result<u64, Problem> {
        let writer = Writer::new(&upload.stores, &upload.name, offset);
        let (mut end, mut refused) = (offset, None);
        loop {
            let frame = match timeout(IDLE, body.frame()).await {
                Ok(Some(Ok(frame))) => frame,
                Ok(None) => break,
                // The client continues with a new request.
                Ok(Some(Err(_))) => {
                    refused = Some(Problem::new(Code::BadRequest, "the connection ended early"));
                    break;
                }
                Err(_) => {
                    let detail = "no data for 30 seconds; continue the upload at its offset";
                    let problem = Problem::new(Code::BadRequest, detail);
                    refused = Some(problem.status(StatusCode::REQUEST_TIMEOUT));
                    break;
                }
            };
            let Ok(bytes) = frame.into_data() else { continue };
            end += bytes.len() as u64;
            if end > upload.plan.length {
                let detail = "the body is longer than the rest of the upload; see `Upload-Length`";
                refused = Some(Problem::new(Code::TooLarge, detail));
                break;
            }
            count(bytes.len() as u64);
            metrics::counter!("rookery_media_bytes_total", "way" => "in")
                .increment(bytes.len() as u64);
            self.throttle.wait(bytes.len()).await;
            if !writer.write(&bytes).await {
                break;
            }
        }
        let flushed = writer.close().await?;
        refused.map_or(Ok(flushed), Err)
    }

    /// Stores a complete upload as a file on all of its storage nodes. Continues if the request is
    /// cancelled.
    pub(in crate::media) async fn complete(
        self: &Arc<Self>,
        user: &UserId,
        upload: OngoingUpload,
    ) -> Result<CompletedUpload, Problem> {
        let (media, user) = (Arc::clone(self), user.clone());
        let completing = tokio::spawn(async move { media.finish(&user, upload).await });
        completing.await.unwrap_or_else(|error| {
            tracing::error!(%error, "completing an upload failed");
            Err(Problem::internal())
        })
    }

    async fn finish(
        self: &Arc<Self>,
        user: &UserId,
        upload: OngoingUpload,
    ) -> Result<CompletedUpload, Problem> {
        let id = self.key.id(&self.checked_hash(user, &upload).await?);
        let OngoingUpload { name, plan, stores, .. } = upload;
        let claim = self.record_uploader(user, &id, plan.length).await?;
        self.charge(ChargeKind::Store, user, &name, plan.length).await?;
        let until = claim.until;
        let finished = join_all(stores.iter().map(|store| store.finish(&name, &id, until))).await;
        let stored = finished.into_iter().collect::<Result<Vec<Stored>, StoreError>>();
        if let Err(StoreError::Wrong(_) | StoreError::Blocked) = &stored {
            self.discard(&name).await;
        }
        let stored = stored?.into_iter().reduce(Stored::merged);
        let until = stored.map_or(until, |stored| stored.until);
        if let Some(stored) = stored.filter(|_| self.bucket.is_none()) {
            self.announce(id, stored);
        }
        self.confirm_uploader(&id, claim).await?;
        // A leaving node may have reported that it has no files.
        if stores.iter().filter_map(Store::node).any(|node| !self.peers.stays(node)) {
            let detail =
                "a node with this upload leaves the cluster; ask for the offset, and continue";
            return Err(Problem::new(Code::Unavailable, detail).after(Duration::from_secs(1)));
        }
        let done = CompletedUpload { id, size: plan.length, until };
        self.finished.remember(name, done);
        Ok(done)
    }

    /// Returns the SHA-256 of a complete upload. Deletes an upload that differs from its plan, so
    /// that the hash alone makes no uploader.
    async fn checked_hash(
        &self,
        user: &UserId,
        upload: &OngoingUpload,
    ) -> Result<[u8; 32], StoreError> {
        for store in &upload.stores {
            match store.hash(&upload.name).await {
                // This store has completed the upload before.
                Err(StoreError::Missing) => {}
                Ok(hash) if upload.plan.sha256.is_some_and(|expected| expected != hash) => {
                    self.cancel(user, &upload.name).await;
                    return Err(FilesError::WrongHash.into());
                }
                hash => return hash,
            }
        }
        upload.plan.sha256.ok_or(StoreError::Missing)
    }

    /// Returns the expiry date of a file that is uploaded or kept at this moment.
    pub(in crate::media) fn until(&self) -> Timestamp {
        (self.clock)().after(self.retention)
    }

    /// Deletes an upload on all nodes that answer. The others delete it after a day.
    pub(in crate::media) async fn discard(&self, name: &UploadName) {
        let stores = self.others(name.prefix()).into_iter().chain([self.here()]);
        let stores = stores.chain(self.bucket());
        for discarded in join_all(stores.map(async |store| store.discard(name).await)).await {
            if let Err(error) = discarded {
                tracing::debug!(upload = %name, %error, "upload not deleted on a node");
            }
        }
    }
}

/// Copies bytes of an upload from one node to another.
async fn copy(
    name: &UploadName,
    from: &Store,
    to: &Store,
    bytes: std::ops::Range<u64>,
) -> Result<(), StoreError> {
    let writer = Writer::new(std::slice::from_ref(to), name, bytes.start);
    let mut at = bytes.start;
    while at < bytes.end {
        let piece = from.received(name, at).await?;
        at += piece.len() as u64;
        if piece.is_empty() || !writer.write(&piece).await {
            break;
        }
    }
    let flushed = writer.close().await?;
    if flushed < bytes.end {
        return Err(StoreError::Node("an upload changed while a node copied it".to_owned()));
    }
    Ok(())
}
