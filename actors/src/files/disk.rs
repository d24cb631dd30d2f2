//! Disk: the files and uploads of this node, for asynchronous callers.

use std::path::{Path, PathBuf};
use std::sync::mpsc::Sender;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;

use super::catalogue::Catalogue;
use super::directory_index::INDEXES;
use super::error::io;
use super::fault_injection::{Fault, Faults};
use super::local_copies::Copies;
use super::reader::OpenFile;
use super::repair::Summary;
use super::threads::{Areas, IsHung, Threads};
use super::uploads::Uploads;
use super::{FileId, FilesError, Plan, Progress, Stored, Totals, UploadName};
use crate::file_system;
use crate::ids::Timestamp;

/// Directory of the cache, in the directory `media`.
const CACHE: &str = "edge";

/// Settings of the disk storage.
#[derive(Debug, Clone, Copy, Default)]
pub struct DiskOptions {
    /// Minimum free space after an upload, in bytes. With less, the node accepts no new files.
    pub free_min: u64,
    /// Failure that a test has planned.
    pub fault: Option<Fault>,
}

/// Files and uploads of this node, in the directory `media` of the data directory. All work runs on
/// own threads. A cancelled call still completes its work.
#[derive(Clone)]
pub struct Disk {
    pub(super) media: Arc<PathBuf>,
    free_min: u64,
    pub(super) copies: Arc<Copies>,
    /// Files of other nodes. `None` for the cache itself.
    cached: Option<Arc<Copies>>,
    pub(super) catalogue: Arc<Catalogue>,
    pub(super) threads: Arc<Threads>,
}

/// Open file. Compares each block with its checksum at the first read.
#[derive(Clone)]
pub struct Reader {
    stored: Stored,
    file: Arc<Mutex<OpenFile>>,
    threads: Arc<Threads>,
}

impl Disk {
    /// Opens the directory `media` in the data directory, or creates it.
    pub fn open(data: &Path, options: DiskOptions) -> Result<Self, FilesError> {
        let media = data.join("media");
        create_directories(&media)?;
        let faults = Faults::new(options.fault);
        let copies = Arc::new(Copies::new(&media, faults.clone()));
        let cache = media.join(CACHE);
        let cached = Arc::new(Copies::new(&cache, Faults::default()));
        let areas = |flushers: &_| Areas {
            own: Uploads::new(
                &media,
                options.free_min,
                Arc::clone(&copies),
                Sender::clone(flushers),
                faults.clone(),
            ),
            cached: Uploads::new(
                &cache,
                options.free_min,
                Arc::clone(&cached),
                Sender::clone(flushers),
                Faults::default(),
            ),
        };
        let threads = Arc::new(Threads::start(&media, areas)?);
        let (media, free_min) = (Arc::new(media), options.free_min);
        let catalogue = Arc::new(Catalogue::new(data));
        Ok(Self { media, free_min, copies, cached: Some(cached), catalogue, threads })
    }

    /// Makes calls fail with `Hung` instead of waiting, while `is_hung` says so.
    pub fn fail_while(&self, is_hung: IsHung) {
        let _set_once = self.threads.is_hung.set(is_hung);
    }

    /// Opens the cache of this node: a separate storage for files of other nodes, on the same
    /// threads. The caller limits its size. Like this storage, it accepts no files while the disk has
    /// too little free space. The cache of a cache is the same cache.
    pub fn cache(&self) -> Result<Self, FilesError> {
        let Some(cached) = &self.cached else { return Ok(self.clone()) };
        let media = self.media.join(CACHE);
        create_directories(&media)?;
        Ok(Self {
            media: Arc::new(media),
            free_min: self.free_min,
            copies: Arc::clone(cached),
            cached: None,
            catalogue: Arc::clone(&self.catalogue),
            threads: Arc::clone(&self.threads),
        })
    }

    /// Runs work on the thread of an upload, in the order of the calls.
    pub(super) fn write<T: Send + 'static, W>(
        &self,
        name: &UploadName,
        work: W,
    ) -> impl Future<Output = Result<T, FilesError>> + Send + use<T, W>
    where
        W: FnOnce(&mut Uploads) -> Result<T, FilesError> + Send + 'static,
    {
        let is_cache = self.cached.is_none();
        self.threads.write(name, move |areas| {
            work(if is_cache { &mut areas.cached } else { &mut areas.own })
        })
    }

    /// Starts an upload, or continues the one with this name. Refuses it if the disk has too little
    /// free space.
    pub async fn begin(&self, name: &UploadName, plan: Plan) -> Result<Progress, FilesError> {
        if let Some(present) = self.progress(name).await? {
            let is_same = (present.plan.length, present.plan.sha256) == (plan.length, plan.sha256);
            return is_same.then_some(present).ok_or(FilesError::OtherPlan { name: name.clone() });
        }
        if self.free() < self.free_min.saturating_add(plan.length) {
            return Err(FilesError::Full { dir: self.media.to_path_buf() });
        }
        let at = name.clone();
        self.write(name, move |uploads| uploads.begin(&at, plan)).await
    }

    /// Returns the plan of an upload, and how many of its bytes are on disk. Returns `None` if there
    /// is no such upload.
    pub async fn progress(&self, name: &UploadName) -> Result<Option<Progress>, FilesError> {
        let at = name.clone();
        self.write(name, move |uploads| uploads.progress(&at)).await
    }

    /// Writes bytes at `offset`, and skips those that the upload has. Returns the new end. Flushes
    /// after each 8 MiB.
    ///
    /// The call itself starts the work, and the future only waits for the result. So the caller can
    /// have several pieces in flight, which are written in the order of the calls.
    pub fn append(
        &self,
        name: &UploadName,
        offset: u64,
        bytes: Bytes,
    ) -> impl Future<Output = Result<u64, FilesError>> + Send + use<> {
        let at = name.clone();
        self.write(name, move |uploads| uploads.append(&at, offset, &bytes))
    }

    /// Flushes an upload. Returns how many of its bytes are on disk.
    pub async fn flush(&self, name: &UploadName) -> Result<u64, FilesError> {
        let at = name.clone();
        self.write(name, move |uploads| uploads.flush(&at)).await
    }

    /// Reads bytes of an upload, for a node that continues it. Returns fewer than `length` at the
    /// end.
    pub async fn received(
        &self,
        name: &UploadName,
        from: u64,
        length: usize,
    ) -> Result<Bytes, FilesError> {
        let at = name.clone();
        self.write(name, move |uploads| uploads.received(&at, from, length)).await
    }

    /// Returns the SHA-256 of a complete upload.
    pub async fn hash(&self, name: &UploadName) -> Result<[u8; 32], FilesError> {
        let at = name.clone();
        self.write(name, move |uploads| uploads.hash(&at)).await
    }

    /// Checks length and hash of an upload, and stores it as file `id`. If the file is already
    /// stored, only its expiry date grows. A repeated call returns the same file.
    pub async fn finish(
        &self,
        name: &UploadName,
        id: &FileId,
        until: Timestamp,
    ) -> Result<Stored, FilesError> {
        let (at, id) = (name.clone(), *id);
        self.write(name, move |uploads| uploads.finish(&at, &id, until)).await
    }

    /// Deletes an upload, if it exists.
    pub async fn discard(&self, name: &UploadName) -> Result<(), FilesError> {
        let at = name.clone();
        self.write(name, move |uploads| uploads.discard(&at)).await
    }

    /// Returns the description of a file, also of a blocked one. Returns `None` if this node has no
    /// copy.
    pub async fn stored(&self, id: &FileId) -> Result<Option<Stored>, FilesError> {
        let (copies, id) = (Arc::clone(&self.copies), *id);
        self.threads.read(move || Ok(copies.get(&id)?.map(|record| record.stored))).await
    }

    /// Opens a file for several reads.
    pub async fn reader(&self, id: &FileId) -> Result<Reader, FilesError> {
        let (copies, id) = (Arc::clone(&self.copies), *id);
        let file = self.threads.read(move || OpenFile::open(&copies, &id)).await?;
        let stored = *file.stored();
        Ok(Reader { stored, file: Arc::new(Mutex::new(file)), threads: Arc::clone(&self.threads) })
    }

    /// Reads bytes of a file like `Reader::read`.
    pub async fn read(&self, id: &FileId, from: u64, length: usize) -> Result<Bytes, FilesError> {
        self.reader(id).await?.read(from, length).await
    }

    /// Moves the expiry date of a file forward. An earlier date changes nothing.
    pub async fn keep(&self, id: &FileId, until: Timestamp) -> Result<Stored, FilesError> {
        let (copies, id) = (Arc::clone(&self.copies), *id);
        self.threads.read(move || copies.keep(&id, until)).await
    }

    /// Deletes the content of a file, and refuses the file from then on. This node need not have a
    /// copy.
    pub async fn block(&self, id: &FileId) -> Result<(), FilesError> {
        let (copies, id) = (Arc::clone(&self.copies), *id);
        self.threads.read(move || copies.remove(&id, Stored::BLOCKED)).await
    }

    /// Deletes the content of a file unless it expires after `upto`, and leaves a tombstone. This
    /// node need not have a copy.
    pub async fn delete(&self, id: &FileId, upto: Timestamp) -> Result<(), FilesError> {
        self.merge(id, Stored::tombstone(upto)).await
    }

    /// Deletes the copy of this node.
    pub async fn drop_copy(&self, id: &FileId) -> Result<(), FilesError> {
        let (copies, id) = (Arc::clone(&self.copies), *id);
        self.threads.read(move || copies.delete_if(&id, |_| true)).await.map(|_| ())
    }

    /// Returns the digest of each of the 1,024 directories. Two nodes with the same files in a
    /// directory have the same digest. An empty directory has 0.
    pub async fn digests(&self) -> Result<Vec<u64>, FilesError> {
        let copies = Arc::clone(&self.copies);
        self.threads.check(move || copies.digests()).await
    }

    /// Returns whether this node accepts new files.
    pub fn has_space(&self) -> bool {
        self.free() >= self.free_min
    }

    /// Returns the digests, and whether this node accepts new files.
    pub async fn summary(&self) -> Result<Summary, FilesError> {
        let (has_space, catalogue) = (self.has_space(), Arc::clone(&self.catalogue));
        let catalogue = self.threads.check(move || catalogue.digests()).await?;
        Ok(Summary { digests: self.digests().await?, has_space, catalogue })
    }

    /// Returns all files of a directory, also the blocked ones.
    pub async fn list(&self, directory: u16) -> Result<Vec<(FileId, Stored)>, FilesError> {
        let copies = Arc::clone(&self.copies);
        self.threads.check(move || copies.list(directory)).await
    }

    /// Adopts a later expiry date or a block from another node.
    pub(super) async fn merge(&self, id: &FileId, other: Stored) -> Result<(), FilesError> {
        let (copies, id) = (Arc::clone(&self.copies), *id);
        self.threads.read(move || copies.merge(&id, other)).await
    }

    /// Deletes the copy of this node, if it still has this description. Returns whether it had.
    pub(super) async fn delete_unchanged(
        &self,
        id: &FileId,
        seen: Stored,
    ) -> Result<bool, FilesError> {
        let (copies, id) = (Arc::clone(&self.copies), *id);
        self.threads.read(move || copies.delete_if(&id, |stored| *stored == seen)).await
    }

    /// Returns whether a directory may have expired files.
    pub(super) fn has_expired(&self, directory: u16, now: Timestamp) -> bool {
        self.copies.earliest(directory).is_some_and(|until| until < now)
    }

    /// Returns the free space of the disk, in bytes. Returns 0 if the system does not report it.
    #[must_use]
    pub fn free(&self) -> u64 {
        free_space(&self.media)
    }

    /// Returns the totals of all files. After a start, they are complete when `digests` has
    /// returned once.
    #[must_use]
    pub fn totals(&self) -> Totals {
        self.copies.totals()
    }
}

impl Reader {
    /// Returns the description of the file.
    #[must_use]
    pub const fn stored(&self) -> &Stored {
        &self.stored
    }

    /// Reads up to `length` bytes at `from`. Ends at the next multiple of 1 MiB, and at the end of
    /// the file. Aligned reads of 1 MiB are the fastest.
    pub async fn read(&self, from: u64, length: usize) -> Result<Bytes, FilesError> {
        let file = Arc::clone(&self.file);
        let read = move || file.lock().unwrap_or_else(PoisonError::into_inner).read(from, length);
        self.threads.read(read).await
    }
}

/// Returns the free space of the disk with this directory, in bytes, or 0 if it is unknown.
pub(super) fn free_space(dir: &Path) -> u64 {
    file_system::free_bytes(dir).unwrap_or(0)
}

fn create_directories(media: &Path) -> Result<(), FilesError> {
    create_directory(media)?;
    ["in", "files", INDEXES, "damaged"]
        .iter()
        .try_for_each(|dir| create_directory(&media.join(dir)))
}

/// Creates a directory that other users of the machine cannot read.
pub(super) fn create_directory(dir: &Path) -> Result<(), FilesError> {
    file_system::create_private_directory(dir).map_err(io("create directory", dir))
}
