//! Bucket: stores files in an object storage (S3, Google, Azure) instead of on the nodes' disks.
//!
//! ```text
//! files/<id>                  a file
//! records/<id>                its description. The file exists once this is written
//! until/<day>/<id>            empty: on this day, the file may have expired
//! blocked/<id>                empty: an operator has blocked the file
//! uploads/<upload>/plan       an unfinished upload: see `uploads`
//! ```
//! All nodes use the bucket at the same time, without communication between them. Objects with
//! different contents never share a name, except records. A lost update of a record can only shorten
//! the time for which a file is kept, and its client is told the shorter time with the next `keep`.

mod inventory;
mod records;
mod uploads;

use std::collections::HashMap;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use actors::clock;
use actors::files::{FileId, Plan, Progress, Stored, UploadName};
use actors::ids::Timestamp;
use bytes::Bytes;
use futures_util::{TryStreamExt, stream};
use hyper::Method;
use object_store::path::Path;
use object_store::{GetOptions, ObjectStoreExt, PutMode};

use crate::config;
use crate::media::replication::backend::Pieces;
use crate::media::replication::error::StoreError;
use crate::object_storage::{self, Backend, BadBucket};
use uploads::OpenUpload;

/// Milliseconds of a day.
const DAY: u64 = 86_400_000;
/// Days after the expiry date before a file is deleted. A `keep` at the last moment, and clocks that
/// differ, then cause no loss.
const GRACE: u64 = 1;
/// Time for which a signed address of the bucket is valid. Long enough for a slow download, which a
/// client can continue with a new address.
const SIGNED_FOR: Duration = Duration::from_secs(6 * 3_600);
/// Time in which a short object or a piece of a file must arrive, with repeated requests.
const WITHIN: Duration = Duration::from_secs(240);

/// Files in a bucket.
pub(super) struct Bucket {
    backend: Arc<dyn Backend>,
    /// Folder in the bucket.
    folder: Path,
    /// Whether the bucket has refused a conditional write since the last cleaning. The limit in time
    /// ends the effect of an error that was only temporary.
    lacks_conditions: AtomicBool,
    /// Uploads that this node is receiving.
    open: Mutex<HashMap<UploadName, Arc<tokio::sync::Mutex<OpenUpload>>>>,
}

impl Bucket {
    /// Prepares the connections. Does not connect.
    pub(super) fn new(settings: &config::Bucket) -> Result<Self, BadBucket> {
        let (backend, folder) = object_storage::open(settings)?;
        Ok(Self {
            backend,
            folder,
            lacks_conditions: AtomicBool::new(false),
            open: Mutex::default(),
        })
    }

    fn path(&self, name: &str) -> Path {
        name.split('/').fold(self.folder.clone(), |path, part| path.join(part))
    }

    /// Returns an object, or `None` if it does not exist.
    async fn get(&self, path: &Path) -> Result<Option<Bytes>, StoreError> {
        let got = async { self.backend.get(path).await?.bytes().await };
        match in_time(got).await? {
            Ok(bytes) => Ok(Some(bytes)),
            Err(object_store::Error::NotFound { .. }) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    async fn put(&self, path: &Path, bytes: impl Into<Bytes>) -> Result<(), StoreError> {
        self.backend.put(path, bytes.into().into()).await?;
        Ok(())
    }

    /// Writes a short text if there is none yet. Returns the text that is there.
    async fn choose(&self, path: &Path, text: &str) -> Result<String, StoreError> {
        use object_store::Error::{AlreadyExists, Precondition};
        let mut refusal = None;
        if !self.lacks_conditions.load(Ordering::Relaxed) {
            let (bytes, options) = (text.to_owned().into(), PutMode::Create.into());
            match self.backend.put_opts(path, bytes, options).await {
                Ok(_) => return Ok(text.to_owned()),
                Err(AlreadyExists { .. } | Precondition { .. }) => {}
                // Services refuse the condition with different statuses. The plain write decides.
                Err(error) => refusal = Some(error),
            }
        }
        if let Some(there) = self.get(path).await? {
            return Ok(String::from_utf8_lossy(&there).into_owned());
        }
        self.put(path, text.to_owned()).await?;
        if let Some(error) = refusal {
            self.lacks_conditions.store(true, Ordering::Relaxed);
            tracing::info!(%error, "bucket refuses conditional writes: using plain writes");
        }
        Ok(text.to_owned())
    }

    /// Deletes an object, if it exists.
    async fn delete(&self, path: &Path) -> Result<(), StoreError> {
        match self.backend.delete(path).await {
            Ok(()) | Err(object_store::Error::NotFound { .. }) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    /// Returns the description of a file, also of a blocked one.
    pub(super) async fn stored(&self, id: &FileId) -> Result<Option<Stored>, StoreError> {
        let record = self.get(&self.path(&format!("records/{id}"))).await?;
        let stored = record.map(|bytes| records::read(&bytes)).transpose()?;
        // An expired file may be deleted at any moment, so no client is told that it exists.
        Ok(stored.filter(|stored| stored.blocked || stored.until.0 > clock::wall().0))
    }

    /// Writes the description of a file that is not blocked.
    async fn describe(&self, id: &FileId, stored: &Stored) -> Result<(), StoreError> {
        let day = stored.until.0 / DAY;
        self.put(&self.path(&format!("until/{day}/{id}")), Bytes::new()).await?;
        self.put(&self.path(&format!("records/{id}")), records::write(stored)).await?;
        // An operator can block the file at the same moment, and this record can replace theirs.
        if self.get(&self.path(&format!("blocked/{id}"))).await?.is_some() {
            self.block(id).await?;
            return Err(StoreError::Blocked);
        }
        Ok(())
    }

    /// Moves the expiry date of a file forward. An earlier date changes nothing.
    pub(super) async fn keep(&self, id: &FileId, until: Timestamp) -> Result<Stored, StoreError> {
        let stored = self.stored(id).await?.ok_or(StoreError::Missing)?;
        if stored.blocked {
            return Err(StoreError::Blocked);
        }
        if until.0 <= stored.until.0 {
            return Ok(stored);
        }
        let stored = Stored { until, ..stored };
        self.describe(id, &stored).await?;
        Ok(stored)
    }

    /// Deletes the content of a file, and refuses the file from then on.
    pub(super) async fn block(&self, id: &FileId) -> Result<(), StoreError> {
        self.put(&self.path(&format!("blocked/{id}")), Bytes::new()).await?;
        self.put(&self.path(&format!("records/{id}")), records::write(&Stored::BLOCKED)).await?;
        self.delete(&self.path(&format!("files/{id}"))).await
    }

    /// Deletes a file unless it expires after `upto`. The bucket has one copy, so it needs no
    /// tombstone. The caller prevents uploads of the file meanwhile.
    pub(super) async fn delete_file(&self, id: &FileId, upto: Timestamp) -> Result<(), StoreError> {
        if self.stored(id).await?.is_some_and(|stored| stored.blocked || stored.until > upto) {
            return Ok(());
        }
        self.delete(&self.path(&format!("records/{id}"))).await?;
        self.delete(&self.path(&format!("files/{id}"))).await
    }

    /// Returns a part of a file as it arrives.
    pub(super) async fn read(&self, id: &FileId, part: Range<u64>) -> Result<Pieces, StoreError> {
        let options = GetOptions { range: Some(part.into()), ..GetOptions::default() };
        let path = self.path(&format!("files/{id}"));
        let pieces = in_time(self.backend.get_opts(&path, options)).await??.into_stream();
        Ok(Box::pin(stream::try_unfold(pieces, |mut pieces| async move {
            Ok(in_time(pieces.try_next()).await??.map(|piece| (piece, pieces)))
        })))
    }

    /// Returns an address at which a client can fetch the file without this node.
    pub(super) async fn address(&self, id: &FileId) -> Result<String, StoreError> {
        let path = self.path(&format!("files/{id}"));
        Ok(self.backend.signed_url(Method::GET, &path, SIGNED_FOR).await?.into())
    }

    /// Deletes files that have expired at `expiry_clock`, and uploads without progress for a day. Any
    /// number of nodes may do this at the same time. Returns the number of deleted files.
    pub(super) async fn clean(
        &self,
        expiry_clock: Timestamp,
        now: Timestamp,
    ) -> Result<usize, StoreError> {
        self.lacks_conditions.store(false, Ordering::Relaxed);
        let mut deleted = 0;
        let days = self.backend.list_with_delimiter(Some(&self.path("until"))).await?;
        for day in days.common_prefixes {
            let number: Option<u64> = day.filename().and_then(|name| name.parse().ok());
            if number.is_none_or(|day| day + GRACE >= expiry_clock.0 / DAY) {
                continue;
            }
            let marks: Vec<_> = self.backend.list(Some(&day)).try_collect().await?;
            for mark in marks {
                deleted += usize::from(self.expire(&mark.location, expiry_clock).await?);
            }
        }
        self.forget_unused();
        self.clean_uploads(now).await?;
        Ok(deleted)
    }

    /// Deletes the file of a mark if it has expired. Returns whether it had.
    async fn expire(&self, mark: &Path, now: Timestamp) -> Result<bool, StoreError> {
        let id: Option<FileId> = mark.filename().and_then(|name| name.parse().ok());
        let Some(id) = id else { return Ok(false) };
        let record = self.path(&format!("records/{id}"));
        let stored = self.get(&record).await?.map(|bytes| records::read(&bytes)).transpose()?;
        let is_expired = stored
            .is_some_and(|stored| !stored.blocked && stored.until.0 / DAY + GRACE < now.0 / DAY);
        if is_expired {
            // Without its record, the file no longer exists for clients.
            self.delete(&record).await?;
            self.delete(&self.path(&format!("files/{id}"))).await?;
        }
        self.delete(mark).await?;
        Ok(is_expired)
    }

    /// Returns the plan of an upload, and how many of its bytes are in the bucket.
    pub(super) async fn progress(&self, name: &UploadName) -> Result<Option<Progress>, StoreError> {
        let upload = self.opened(name);
        let mut upload = upload.lock().await;
        Ok(upload.load(self, name).await?.then(|| upload.progress()))
    }

    /// Starts an upload, or continues the one with this name.
    pub(super) async fn begin(
        &self,
        name: &UploadName,
        plan: &Plan,
    ) -> Result<Progress, StoreError> {
        let upload = self.opened(name);
        let mut upload = upload.lock().await;
        if !upload.load(self, name).await? {
            upload.begin(self, name, plan).await?;
        }
        let progress = upload.progress();
        if (progress.plan.length, progress.plan.sha256) != (plan.length, plan.sha256) {
            let detail = "this upload exists with another length or hash: delete it first";
            return Err(StoreError::Wrong(detail.to_owned()));
        }
        Ok(progress)
    }

    /// Receives bytes of an upload. Returns its new end.
    pub(super) async fn append(
        &self,
        name: &UploadName,
        offset: u64,
        bytes: Bytes,
    ) -> Result<u64, StoreError> {
        self.opened(name).lock().await.append(self, name, offset, bytes).await
    }

    /// Stores the bytes that do not fill a part. Returns how many bytes are in the bucket.
    pub(super) async fn flush(&self, name: &UploadName) -> Result<u64, StoreError> {
        self.opened(name).lock().await.flush(self, name).await
    }

    /// Returns the SHA-256 of a complete upload.
    pub(super) async fn hash(&self, name: &UploadName) -> Result<[u8; 32], StoreError> {
        self.opened(name).lock().await.hash(self, name).await
    }

    /// Checks the hash of a complete upload, and stores it as file `id`.
    pub(super) async fn finish(
        &self,
        name: &UploadName,
        id: &FileId,
        until: Timestamp,
    ) -> Result<Stored, StoreError> {
        let upload = self.opened(name);
        let mut upload = upload.lock().await;
        let stored = match self.stored(id).await? {
            Some(stored) if stored.blocked => return Err(StoreError::Blocked),
            Some(_) => self.keep(id, until).await?,
            None => {
                let stored = upload.store(self, name, id, until).await?;
                self.describe(id, &stored).await?;
                stored
            }
        };
        upload.discard(self, name).await?;
        self.close(name);
        Ok(stored)
    }

    /// Deletes an upload, if it exists.
    pub(super) async fn discard(&self, name: &UploadName) -> Result<(), StoreError> {
        let upload = self.opened(name);
        upload.lock().await.discard(self, name).await?;
        self.close(name);
        Ok(())
    }

    /// Forgets the uploads that were not used since the last call. Their state is in the bucket.
    fn forget_unused(&self) {
        let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        open.retain(|_, upload| match upload.try_lock() {
            Ok(mut upload) => std::mem::take(&mut upload.is_used),
            Err(_) => true,
        });
    }

    fn opened(&self, name: &UploadName) -> Arc<tokio::sync::Mutex<OpenUpload>> {
        let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(open.entry(name.clone()).or_default())
    }

    fn close(&self, name: &UploadName) {
        self.open.lock().unwrap_or_else(PoisonError::into_inner).remove(name);
    }
}

/// Ends a request whose answer stops arriving. The connection has no such timeout.
async fn in_time<T>(request: impl Future<Output = T>) -> Result<T, StoreError> {
    let late = |_| StoreError::Node("the bucket did not send all data in time".to_owned());
    tokio::time::timeout(WITHIN, request).await.map_err(late)
}

impl From<object_store::Error> for StoreError {
    fn from(error: object_store::Error) -> Self {
        match error {
            object_store::Error::NotFound { .. } => Self::Missing,
            error => Self::Node(format!("the bucket failed: {error}")),
        }
    }
}
