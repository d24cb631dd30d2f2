//! Bucket: encrypted backups of one cluster in an object storage.
//!
//! ```text
//! backups/<time>                 head of one backup; written last, deleted first
//! parts/<random>/<name>-<n>      pieces of its shards, configuration, audit logs and lists
//! pool/<prefix>/<name>-<n>       pieces of the files of all backups
//! locks/<random>                 mark of a command that writes
//! ```
//! Each `<name>` is a keyed hash. A command mirrors the descriptions and lists of all backups in a
//! scratch directory, so the rules of `actors::archive` for a directory of backups apply.
//!
//! Promises  the bucket learns only times and sizes. A command has at most a few pieces in memory.
//! Never     writes without the lock, or before the key has opened the present backups.
//! Fails by  leaving pieces without a head. The next complete backup uses or deletes them.

pub(crate) mod access;
mod head;
mod lock;
mod objects;
mod pool;
mod pool_index;
mod retry;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use actors::archive::{self, ArchiveError, INDEX_PARTS, Snapshot};
use actors::files::{FileId, Stored};
use rookery::admin::BackupBucket;
use rookery::private_file;
use tokio::time::timeout;

use super::parallel;
use super::scratch::Scratch;
use crate::cli::installation::secret;
use crate::cli::output::progress;
use crate::cli::{Failure, Outcome, cannot};
use head::{Head, Unreadable};
use lock::Lock;
use objects::{Objects, PIECE, pieces};
use pool::Pool;
use pool_index::PoolIndex;

pub(crate) use retry::Purpose;

/// Time for the check of a bucket.
const CHECK_WITHIN: Duration = Duration::from_secs(45);

/// Backups in a bucket, as they were when it was opened.
pub(crate) struct Bucket {
    objects: Objects,
    mirror: Scratch,
    /// Heads by the names of their backups. `None` for a damaged one.
    heads: BTreeMap<String, Option<Head>>,
}

/// Bucket that only this command changes.
pub(crate) struct LockedBucket {
    pub(crate) bucket: Bucket,
    lock: Lock,
    index: PoolIndex,
}

fn scratch() -> Result<Scratch, Failure> {
    Scratch::create().map_err(cannot("use TMPDIR, which is", &Scratch::parent()))
}

fn random_name() -> String {
    secret()[..32].to_owned()
}

/// Returns whether a name is a random or a hashed one. Objects with other names are never deleted.
fn is_own_name(name: &str) -> bool {
    name.len() == 32 && name.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// Reads the heads of all backups. Fails if one has another key.
async fn heads(objects: &Objects) -> Result<BTreeMap<String, Option<Head>>, Failure> {
    let names = objects.list("backups").await?.into_keys();
    let read = async |name: String| {
        let sealed = objects.get(&format!("backups/{name}")).await?.unwrap_or_default();
        match Head::open(&objects.cipher, &name, &sealed) {
            Ok(head) => Ok((name, Some(head))),
            Err(Unreadable::Damaged) => Ok((name, None)),
            Err(Unreadable::Newer) => Err(ArchiveError::Newer(objects.url.clone().into()).into()),
            Err(Unreadable::OtherKey) => Err(Failure::with_code(
                3,
                format!(
                    "wrong key: the backups in {} are encrypted with another one; nothing was written\n  \
                     to do: give their key in ROOKERY_BACKUP_KEY, or choose another folder of the bucket",
                    objects.url
                ),
            )),
        }
    };
    let heads = parallel::map(names.filter(|name| archive::is_backup_name(name)), read).await?;
    Ok(heads.into_iter().collect())
}

/// Checks that the key opens the backups of a bucket. With `may_write`, also tries each kind of
/// request that a backup needs.
pub(crate) async fn check(access: &BackupBucket, may_write: bool) -> Outcome {
    let objects = Objects::open(access, Purpose::Check)?;
    let steps = async {
        heads(&objects).await?;
        if may_write { try_object(&objects).await } else { Ok(()) }
    };
    timeout(CHECK_WITHIN, steps).await.unwrap_or_else(|_| {
        Err(Failure::new(format!(
            "{} does not answer within {} s\n  to do: check its endpoint, and repeat the command",
            objects.url,
            CHECK_WITHIN.as_secs()
        )))
    })
}

/// Writes, lists, reads and deletes an object. Its name is not that of a lock, so it blocks no backup.
async fn try_object(objects: &Objects) -> Outcome {
    let (name, content) = (format!("{}/check", lock::FOLDER), random_name().into_bytes());
    objects.put(&name, content.clone()).await?;
    let is_listed = objects.list(lock::FOLDER).await?.contains_key("check");
    let is_read = objects.get(&name).await?.is_some_and(|found| found == content);
    objects.delete(&name).await?;
    if is_listed && is_read {
        return Ok(());
    }
    let url = &objects.url;
    Err(Failure::new(format!("{url} does not show a new object at once; use another service")))
}

impl Bucket {
    /// Mirrors the descriptions of all backups. Writes nothing to the bucket.
    pub(crate) async fn open(access: &BackupBucket) -> Result<Self, Failure> {
        Self::mirror(Objects::open(access, Purpose::Typed)?).await
    }

    async fn mirror(objects: Objects) -> Result<Self, Failure> {
        let bucket = Self { mirror: scratch()?, heads: heads(&objects).await?, objects };
        let mirror = async |(name, head): (&String, &Option<Head>)| {
            let dir = bucket.dir().join(name);
            fs::create_dir(&dir).map_err(cannot("create", &dir))?;
            let is_index = |part: &str| INDEX_PARTS.contains(&part);
            if head.is_none() || bucket.download(&dir, is_index).await?.is_some() {
                // An empty description marks the backup as damaged.
                fs::write(dir.join(INDEX_PARTS[0]), "").map_err(cannot("write", &dir))?;
            }
            Ok(())
        };
        parallel::map(&bucket.heads, mirror).await?;
        Ok(bucket)
    }

    /// Returns the mirror, which is a directory of backups without shards and files.
    pub(crate) fn dir(&self) -> &Path {
        self.mirror.path()
    }

    /// Returns a text with the URL of the bucket in the place of the mirror.
    pub(crate) fn shown(&self, text: &str) -> String {
        text.replace(&*self.dir().to_string_lossy(), &self.objects.url)
    }

    /// Adds all parts of one backup to its folder in the mirror.
    pub(crate) async fn fetch(&self, dir: &Path) -> Outcome {
        match self.download(dir, |_| true).await? {
            Some(file) => {
                Err(ArchiveError::Damaged { file, why: "a piece is changed or missing" }.into())
            }
            None => Ok(()),
        }
    }

    /// Downloads parts of a backup. Returns the first damaged one.
    async fn download(
        &self,
        dir: &Path,
        is_wanted: impl Fn(&str) -> bool,
    ) -> Result<Option<PathBuf>, Failure> {
        let name = dir.file_name().unwrap_or_default().to_string_lossy();
        let Some(Some(head)) = self.heads.get(&*name) else { return Ok(Some(dir.to_owned())) };
        let parts = head.parts.iter().filter(|(part, _)| is_wanted(part) && !part.contains('/'));
        let save = async |(part, size): (&String, &u64)| {
            let file = dir.join(part);
            let is_whole = self.save(&head.base(&self.objects.cipher, part), *size, &file).await?;
            Ok((!is_whole).then_some(file))
        };
        Ok(parallel::map(parts, save).await?.into_iter().flatten().min())
    }

    /// Downloads a photo or another file. Leaves no file if it is damaged.
    pub(crate) async fn fetch_file(&self, id: &FileId, stored: &Stored, to: &Path) -> Outcome {
        fs::create_dir_all(to.parent().unwrap_or(to)).map_err(cannot("create", to))?;
        self.save(&pool::base(&self.objects, id, stored), stored.size, to).await.map(drop)
    }

    /// Reads a photo or another file, and returns whether it is whole.
    pub(crate) async fn has_undamaged(
        &self,
        id: &FileId,
        stored: &Stored,
    ) -> Result<bool, Failure> {
        self.objects.read(&pool::base(&self.objects, id, stored), stored.size, |_| Ok(())).await
    }

    async fn save(&self, base: &str, size: u64, file: &Path) -> Result<bool, Failure> {
        let mut out = private_file::create(file).map_err(cannot("write", file))?;
        let write = |piece: &[u8]| out.write_all(piece).map_err(cannot("write", file));
        let is_whole = self.objects.read(base, size, write).await?;
        if !is_whole {
            fs::remove_file(file).map_err(cannot("delete", file))?;
        }
        Ok(is_whole)
    }
}

impl LockedBucket {
    /// Locks and mirrors a bucket. Returns `None` if another command has the lock.
    pub(crate) async fn open(
        access: &BackupBucket,
        purpose: Purpose,
    ) -> Result<Option<Self>, Failure> {
        let objects = Objects::open(access, purpose)?;
        heads(&objects).await?;
        let Some(lock) = Lock::take(&objects).await? else { return Ok(None) };
        let read = async { Ok((PoolIndex::read(&objects).await?, Bucket::mirror(objects).await?)) };
        match read.await {
            Ok((index, bucket)) => Ok(Some(Self { bucket, lock, index })),
            Err(failure) => {
                lock.release().await;
                Err(failure)
            }
        }
    }

    pub(crate) fn pool(&self) -> Pool<'_> {
        Pool::new(&self.bucket.objects, &self.lock, &self.index)
    }

    /// Uploads a new backup of the mirror. With `verifies`, reads its parts back first.
    pub(crate) async fn publish(&mut self, dir: &Path, verifies: bool) -> Outcome {
        let objects = &self.bucket.objects;
        let mut head = Head { run: random_name(), parts: BTreeMap::new() };
        let entries = fs::read_dir(dir).and_then(Iterator::collect::<Result<Vec<_>, _>>);
        let entries = entries.map_err(cannot("read", dir))?;
        let progress = RefCell::new((0, progress::line("uploading", "parts")));
        let upload = async |entry: &fs::DirEntry| {
            let (file, part) = (entry.path(), entry.file_name().to_string_lossy().into_owned());
            let base = head.base(&objects.cipher, &part);
            let size = self.upload(&file, &base).await?;
            if verifies && !objects.read(&base, size, |_| Ok(())).await? {
                return Err(ArchiveError::Damaged { file, why: "the bucket has changed it" }.into());
            }
            let (done, show) = &mut *progress.borrow_mut();
            *done += 1;
            show(*done, entries.len() as u64);
            Ok((part, size))
        };
        head.parts = parallel::map(&entries, upload).await?.into_iter().collect();
        let name = dir.file_name().unwrap_or_default().to_string_lossy().into_owned();
        self.lock.put(&format!("backups/{name}"), head.seal(&objects.cipher, &name)).await?;
        self.bucket.heads.insert(name, Some(head));
        Ok(())
    }

    /// Stores a file as pieces, and returns its size.
    async fn upload(&self, path: &Path, base: &str) -> Result<u64, Failure> {
        let file = File::open(path).map_err(cannot("read", path))?;
        let size = file.metadata().map_err(cannot("read", path))?.len();
        for (name, stored) in pieces(base, size) {
            let (_permit, mut content) = (self.bucket.objects.admit(stored).await, Vec::new());
            (&file).take(PIECE as u64).read_to_end(&mut content).map_err(cannot("read", path))?;
            self.lock.put_piece(&name, &content).await?;
        }
        Ok(size)
    }

    /// Deletes the backups that the mirror has lost, and all pieces that no backup has. A damaged
    /// backup keeps all pieces, because its needs are unknown.
    pub(crate) async fn sweep(&self) -> Outcome {
        let Bucket { objects, heads, .. } = &self.bucket;
        let (mut runs, mut backups, mut has_damage) = (Vec::new(), Vec::new(), false);
        for (name, head) in heads {
            let dir = self.bucket.dir().join(name);
            if !dir.try_exists().map_err(cannot("read", &dir))? {
                self.lock.delete(&format!("backups/{name}")).await?;
            } else if let (Some(head), Ok(snapshot)) = (head, Snapshot::open(&dir)) {
                runs.push(&head.run);
                backups.push(snapshot);
            } else {
                has_damage = true;
            }
        }
        if has_damage {
            return Ok(());
        }
        for run in objects
            .folders("parts")
            .await?
            .iter()
            .filter(|run| is_own_name(run) && !runs.contains(run))
        {
            let delete =
                async |name: String| self.lock.delete(&format!("parts/{run}/{name}")).await;
            parallel::map(objects.list(&format!("parts/{run}")).await?.into_keys(), delete).await?;
        }
        self.pool().retain(&backups).await
    }

    pub(crate) async fn release(self) {
        self.lock.release().await;
    }

    /// Returns whether the lock has lapsed, as during an outage of the bucket. Nothing can be written then.
    pub(crate) fn has_lapsed(&self) -> bool {
        self.lock.has_lapsed()
    }

    /// Waits until the bucket works again, and has deleted the lock.
    pub(crate) async fn release_patiently(self) -> Outcome {
        self.lock.release_patiently().await
    }
}
