//! Objects: the requests to a bucket, and data of any size as encrypted pieces.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::StreamExt as _;
use object_store::client::HttpClient;
use object_store::path::Path;
use object_store::{ListResult, ObjectMeta, ObjectStore as _, ObjectStoreExt as _};
use rookery::admin::BackupBucket;
use rookery::cipher::{Cipher, OVERHEAD};
use rookery::config;
use rookery::http::client::root_cause;
use rookery::object_storage::{self, Backend};
use tokio::sync::{Semaphore, SemaphorePermit};

use super::retry::{Purpose, Retry, Trouble};
use crate::cli::{Failure, Outcome};

/// Size of the content of one piece, in bytes. The last piece of some data can be shorter.
pub(super) const PIECE: usize = 4 << 20;
/// Maximum size of the pieces that are under way, in bytes. With more, each one would take too long on
/// a slow line.
const UNDER_WAY_MAX: usize = PIECE * 3 / 2;

/// Folder of a bucket. Names are relative to it.
#[derive(Clone)]
pub(super) struct Objects {
    backend: Arc<dyn Backend>,
    folder: Path,
    under_way: Arc<Semaphore>,
    pub(super) cipher: Arc<Cipher>,
    pub(super) url: String,
}

/// Returns the name and the stored size of each piece of some data. Empty data has one piece.
pub(super) fn pieces(base: &str, size: u64) -> impl DoubleEndedIterator<Item = (String, u64)> {
    let (piece, overhead) = (PIECE as u64, OVERHEAD as u64);
    (0..size.div_ceil(piece).max(1))
        .map(move |n| (format!("{base}-{n}"), piece.min(size - n * piece) + overhead))
}

impl Objects {
    /// Prepares the connection. Sends nothing.
    pub(super) fn open(access: &BackupBucket, purpose: Purpose) -> Result<Self, Failure> {
        let BackupBucket { url, endpoint, region, key_id, secret, key } = access.clone();
        let region = region.unwrap_or_else(|| "us-east-1".to_owned());
        let settings =
            config::Bucket { url, key_id, secret: secret.into(), region, endpoint, direct: false };
        let with_retries = |client| HttpClient::new(Retry::new(client, purpose));
        let (backend, folder) = object_storage::open_for_backups(&settings, with_retries)
            .map_err(|error| Failure::configuration(format!("{}: {error}", access.url)))?;
        let cipher = Arc::new(Cipher::new(key.as_bytes(), "backup 1"));
        let under_way = Arc::new(Semaphore::new(UNDER_WAY_MAX));
        Ok(Self { backend, folder, under_way, cipher, url: settings.url })
    }

    /// Waits until a piece of this stored size may be in memory and under way.
    pub(super) async fn admit(&self, size: u64) -> SemaphorePermit<'_> {
        self.under_way.acquire_many(size as u32).await.expect("the semaphore is never closed")
    }

    /// Passes name and size of each object below a folder to `take`, page by page.
    pub(super) async fn list_all(
        &self,
        folder: &str,
        mut take: impl FnMut(&str, u64) -> Outcome,
    ) -> Outcome {
        let folder = self.path(folder);
        let mut objects = self.backend.list(Some(&folder));
        while let Some(object) = objects.next().await {
            let ObjectMeta { location, size, .. } = object.map_err(self.failure("list"))?;
            let name = location.as_ref().strip_prefix(folder.as_ref()).unwrap_or_default();
            take(name.trim_start_matches('/'), size)?;
        }
        Ok(())
    }

    /// Returns the objects directly in a folder, by their last names.
    pub(super) async fn list(&self, folder: &str) -> Result<BTreeMap<String, ObjectMeta>, Failure> {
        let objects = self.entries(folder).await?.objects.into_iter();
        Ok(objects.filter_map(|it| Some((it.location.filename()?.to_owned(), it))).collect())
    }

    /// Returns the last names of the folders in a folder.
    pub(super) async fn folders(&self, folder: &str) -> Result<Vec<String>, Failure> {
        let folders = self.entries(folder).await?.common_prefixes;
        Ok(folders.iter().filter_map(|it| Some(it.filename()?.to_owned())).collect())
    }

    async fn entries(&self, folder: &str) -> Result<ListResult, Failure> {
        self.backend
            .list_with_delimiter(Some(&self.path(folder)))
            .await
            .map_err(self.failure("list"))
    }

    /// Returns an object. `None` if it is missing, or larger than a piece.
    pub(super) async fn get(&self, name: &str) -> Result<Option<Bytes>, Failure> {
        let found = match self.backend.get(&self.path(name)).await {
            Ok(found) if found.meta.size <= (PIECE + OVERHEAD) as u64 => {
                found.bytes().await.map(Some)
            }
            Err(error) if !is_missing(&error) => Err(error),
            _ => Ok(None),
        };
        found.map_err(self.failure("read"))
    }

    pub(super) async fn put(&self, name: &str, bytes: Vec<u8>) -> Outcome {
        let put = self.backend.put(&self.path(name), bytes.into()).await;
        put.map(drop).map_err(self.failure("write to"))
    }

    pub(super) async fn delete(&self, name: &str) -> Outcome {
        match self.backend.delete(&self.path(name)).await {
            Err(error) if !is_missing(&error) => Err(self.failure("delete in")(error)),
            _ => Ok(()),
        }
    }

    /// Passes the decrypted pieces of some data to `take`. Returns `false` at a missing or damaged one.
    pub(super) async fn read(
        &self,
        base: &str,
        size: u64,
        mut take: impl FnMut(&[u8]) -> Outcome,
    ) -> Result<bool, Failure> {
        for (name, stored) in pieces(base, size) {
            let _permit = self.admit(stored).await;
            let sealed = self.get(&name).await?.filter(|sealed| sealed.len() as u64 == stored);
            match sealed.and_then(|sealed| self.cipher.open(&name, &sealed)) {
                Some(content) => take(&content)?,
                None => return Ok(false),
            }
        }
        Ok(true)
    }

    fn path(&self, name: &str) -> Path {
        self.folder.parts().chain(name.split('/').map(Into::into)).collect()
    }

    fn failure(&self, verb: &'static str) -> impl FnOnce(object_store::Error) -> Failure {
        move |error| {
            let why = Trouble::of(&error).map_or_else(|| root_cause(&error), ToString::to_string);
            Failure::new(format!(
                "cannot {verb} {}: {why}\n  to do: check that the bucket exists, and its endpoint and \
                 region. Its access key must permit list, read, write and delete",
                self.url
            ))
        }
    }
}

fn is_missing(error: &object_store::Error) -> bool {
    Trouble::of(error).is_some_and(Trouble::is_missing_key)
}
