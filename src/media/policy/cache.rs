//! Edge cache: hot files that other nodes store. All nodes then serve them.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use actors::clock;
use actors::files::{DIRECTORIES, Disk, FileId, FilesError, Plan, Stored, UploadName};
use actors::ids::Timestamp;
use tokio::sync::OnceCell;

use super::popularity::Popularity;
use crate::media::Media;
use crate::media::replication::download::Download;
use crate::media::replication::error::StoreError;
use crate::media::replication::lookup::FileLocation;

/// Time after which a storage node is asked again whether the file is blocked.
const FRESH: Duration = Duration::from_secs(600);

/// Cached files of one node.
pub(crate) struct EdgeCache {
    /// Maximum size of all cached files, in bytes.
    bytes_max: u64,
    disk: Disk,
    /// Opened when the first file is hot.
    cache: OnceCell<Cache>,
    /// Held while a file is copied, so that two copies do not exceed the maximum size.
    copying: tokio::sync::Mutex<()>,
}

struct Cache {
    disk: Disk,
    files: Mutex<BTreeMap<FileId, CachedFile>>,
}

/// Cached file.
struct CachedFile {
    size: u64,
    /// Last time at which a storage node had the file, and had not blocked it. `None` after a start.
    confirmed: Option<Instant>,
}

impl EdgeCache {
    pub(crate) fn new(disk: Disk, bytes_max: u64) -> Self {
        Self { bytes_max, disk, cache: OnceCell::new(), copying: tokio::sync::Mutex::default() }
    }

    /// Returns a cached file that has not expired.
    pub(crate) async fn get(&self, id: &FileId, now: Timestamp) -> Option<(Stored, Disk)> {
        let cache = self.cache.get().filter(|cache| cache.is_confirmed(id))?;
        let stored = cache.disk.stored(id).await.ok().flatten();
        match stored.filter(|stored| stored.until > now) {
            Some(stored) => Some((stored, cache.disk.clone())),
            None => {
                self.remove(id).await;
                None
            }
        }
    }

    /// Removes a file from the cache.
    pub(crate) async fn remove(&self, id: &FileId) {
        let removed = match self.cache.get() {
            Some(cache) => cache.remove(id).await,
            // An earlier process can have cached the file.
            None => async { self.disk.cache()?.drop_copy(id).await }.await,
        };
        if let Err(error) = removed {
            tracing::warn!(file = %id, %error, "cached file not deleted");
        }
    }

    /// Copies a hot file into the cache, unless a copy is already in progress.
    async fn add(&self, found: &FileLocation, popularity: &Popularity) -> Result<(), StoreError> {
        let Ok(_copying) = self.copying.try_lock() else { return Ok(()) };
        let cache = self.cache.get_or_try_init(|| Cache::open(&self.disk)).await?;
        let (id, size) = (found.id, found.stored.size);
        let now = clock::monotonic();
        if let Some(cached) = cache.files().get_mut(&id) {
            cached.confirmed = Some(now);
            return Ok(());
        }
        if size > self.bytes_max {
            return Ok(());
        }
        while cache.size() + size > self.bytes_max {
            let requests = |id: &FileId| popularity.requests(id);
            let coldest = cache.files().keys().copied().min_by_key(requests);
            // A file does not replace a more popular one.
            let Some(coldest) = coldest.filter(|cold| requests(cold) <= requests(&id)) else {
                return Ok(());
            };
            cache.remove(&coldest).await?;
        }
        let Stored { sha256, sealed, until, .. } = found.stored;
        let (name, plan) =
            (UploadName::of_copy(&id), Plan { length: size, sha256: Some(sha256), sealed });
        let mut at = cache.disk.begin(&name, plan).await?.flushed;
        let mut download = Download::new(found, at..size);
        while let Some(piece) = download.next().await? {
            at = cache.disk.append(&name, at, piece).await?;
        }
        cache.disk.finish(&name, &id, until).await?;
        cache.files().insert(id, CachedFile { size, confirmed: Some(now) });
        tracing::info!(file = %id, size, "hot file cached");
        Ok(())
    }
}

impl Cache {
    async fn open(disk: &Disk) -> Result<Self, FilesError> {
        let disk = disk.cache()?;
        let mut files = BTreeMap::new();
        for directory in 0..DIRECTORIES {
            let list = disk.list(directory).await?;
            let cached = |stored: Stored| CachedFile { size: stored.size, confirmed: None };
            files.extend(list.into_iter().map(|(id, stored)| (id, cached(stored))));
        }
        Ok(Self { disk, files: Mutex::new(files) })
    }

    async fn remove(&self, id: &FileId) -> Result<(), FilesError> {
        self.files().remove(id);
        self.disk.drop_copy(id).await
    }

    fn size(&self) -> u64 {
        self.files().values().map(|cached| cached.size).sum()
    }

    fn is_confirmed(&self, id: &FileId) -> bool {
        let now = clock::monotonic();
        let confirmed = self.files().get(id).and_then(|cached| cached.confirmed);
        confirmed.is_some_and(|at| now.saturating_duration_since(at) < FRESH)
    }

    fn files(&self) -> MutexGuard<'_, BTreeMap<FileId, CachedFile>> {
        self.files.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Media {
    /// Copies a hot file into the cache of this node, in the background.
    pub(in crate::media) fn cache(self: &Arc<Self>, found: &FileLocation) {
        if self.settings.edge_max == 0 || found.is_here {
            return;
        }
        let (media, found) = (Arc::clone(self), found.clone());
        tokio::spawn(async move {
            match media.edge.add(&found, &media.popularity).await {
                // A full disk would cause a log line for each request.
                Ok(()) | Err(StoreError::Full) => {}
                Err(error) => tracing::warn!(file = %found.id, %error, "hot file not cached"),
            }
        });
    }
}
