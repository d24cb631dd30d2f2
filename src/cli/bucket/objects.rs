//! Objects: the requests to a bucket, and data of any size as encrypted pieces.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use object_store::path::Path;
use object_store::{ListResult, ObjectMeta, ObjectStore as _, ObjectStoreExt as _};
use rookery::admin::BackupBucket;
use rookery::cipher::{Cipher, OVERHEAD};
use rookery::config;
use rookery::object_storage::{self, Backend};

use crate::cli::{Failure, Outcome};

/// Size of the content of one piece, in bytes. The last piece of some data can be shorter.
pub(super) const PIECE: usize = 4 << 20;
/// Time for one request, with its repetitions.
pub(super) const REQUEST_WITHIN: Duration = Duration::from_secs(100);
/// Maximum length of the printed answer of a bucket, in characters.
const ANSWER_MAX: usize = 400;

/// Folder of a bucket. Names are relative to it.
#[derive(Clone)]
pub(super) struct Objects {
    backend: Arc<dyn Backend>,
    folder: Path,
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
    pub(super) fn open(access: &BackupBucket) -> Result<Self, Failure> {
        let BackupBucket { url, endpoint, region, key_id, secret, key } = access.clone();
        let region = region.unwrap_or_else(|| "us-east-1".to_owned());
        let settings =
            config::Bucket { url, key_id, secret: secret.into(), region, endpoint, direct: false };
        let (backend, folder) = object_storage::open(&settings)
            .map_err(|error| Failure::configuration(format!("{}: {error}", access.url)))?;
        let cipher = Arc::new(Cipher::new(key.as_bytes(), "backup 1"));
        Ok(Self { backend, folder, cipher, url: settings.url })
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
        self.request("list", self.backend.list_with_delimiter(Some(&self.path(folder)))).await
    }

    /// Returns an object. `None` if it is missing, or larger than a piece.
    pub(super) async fn get(&self, name: &str) -> Result<Option<Bytes>, Failure> {
        let get = async {
            match self.backend.get(&self.path(name)).await {
                Ok(found) if found.meta.size <= (PIECE + OVERHEAD) as u64 => {
                    found.bytes().await.map(Some)
                }
                Ok(_) | Err(object_store::Error::NotFound { .. }) => Ok(None),
                Err(error) => Err(error),
            }
        };
        self.request("read", get).await
    }

    pub(super) async fn put(&self, name: &str, bytes: Vec<u8>) -> Outcome {
        self.request("write to", self.backend.put(&self.path(name), bytes.into())).await.map(drop)
    }

    pub(super) async fn delete(&self, name: &str) -> Outcome {
        let delete = async {
            match self.backend.delete(&self.path(name)).await {
                Err(object_store::Error::NotFound { .. }) => Ok(()),
                deleted => deleted,
            }
        };
        self.request("delete in", delete).await
    }

    /// Passes the decrypted pieces of some data to `take`. Returns `false` at a missing or damaged one.
    pub(super) async fn read(
        &self,
        base: &str,
        size: u64,
        mut take: impl FnMut(&[u8]) -> Outcome,
    ) -> Result<bool, Failure> {
        for (name, stored) in pieces(base, size) {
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

    async fn request<T>(
        &self,
        verb: &str,
        request: impl Future<Output = object_store::Result<T>>,
    ) -> Result<T, Failure> {
        let why = match tokio::time::timeout(REQUEST_WITHIN, request).await {
            Ok(Ok(answer)) => return Ok(answer),
            Ok(Err(error)) => rookery::http::client::root_cause(&error),
            Err(_) => format!("no answer within {} s", REQUEST_WITHIN.as_secs()),
        };
        // Services of the S3 kind answer in XML.
        let message = why.split_once("<Message>").and_then(|(_, rest)| rest.split_once('<'));
        let why = message.map_or(why.as_str(), |(message, _)| message);
        let why: String = why.chars().filter(|c| !c.is_control()).take(ANSWER_MAX).collect();
        Err(Failure::new(format!(
            "cannot {verb} {}: {why}\n  to do: check that the bucket exists, and its endpoint, region \
             and access key",
            self.url
        )))
    }
}
