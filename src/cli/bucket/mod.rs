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

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{Read as _, Write as _};
use std::path::{Path, PathBuf};

use actors::archive::{self, ArchiveError, INDEX_PARTS, Snapshot};
use actors::files::{FileId, Stored};
use rookery::admin::BackupBucket;
use rookery::private_file;

use super::scratch::Scratch;
use super::secrets::secret;
use super::{Failure, Outcome, cannot, progress};
use head::{Head, Unreadable};
use lock::Lock;
use objects::{Objects, PIECE, pieces};
use pool::Pool;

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
    let mut heads = BTreeMap::new();
    for name in
        objects.list("backups").await?.into_keys().filter(|name| archive::is_backup_name(name))
    {
        let sealed = objects.get(&format!("backups/{name}")).await?.unwrap_or_default();
        let head = match Head::open(&objects.cipher, &name, &sealed) {
            Ok(head) => Some(head),
            Err(Unreadable::Damaged) => None,
            Err(Unreadable::Newer) => {
                return Err(ArchiveError::Newer(objects.url.clone().into()).into());
            }
            Err(Unreadable::OtherKey) => {
                return Err(Failure::with_code(
                    3,
                    format!(
                        "wrong key: the backups in {} are encrypted with another one; nothing was written\n  \
                     to do: give their key in ROOKERY_BACKUP_KEY, or choose another folder of the bucket",
                        objects.url
                    ),
                ));
            }
        };
        heads.insert(name, head);
    }
    Ok(heads)
}

/// Checks that the key opens the backups of a bucket, and that this machine can write there.
pub(crate) async fn check(access: &BackupBucket, may_write: bool) -> Outcome {
    let objects = Objects::open(access)?;
    heads(&objects).await?;
    if may_write && let Some(lock) = Lock::take(&objects).await? {
        lock.release().await;
    }
    Ok(())
}

impl Bucket {
    /// Mirrors the descriptions of all backups. Writes nothing to the bucket.
    pub(crate) async fn open(access: &BackupBucket) -> Result<Self, Failure> {
        Self::mirror(Objects::open(access)?).await
    }

    async fn mirror(objects: Objects) -> Result<Self, Failure> {
        let mirror =
            Scratch::create().map_err(cannot("use TMPDIR, which is", &Scratch::parent()))?;
        let bucket = Self { heads: heads(&objects).await?, objects, mirror };
        for (name, head) in &bucket.heads {
            let dir = bucket.dir().join(name);
            fs::create_dir(&dir).map_err(cannot("create", &dir))?;
            let is_index = |part: &str| INDEX_PARTS.contains(&part);
            if head.is_none() || bucket.download(&dir, is_index).await?.is_some() {
                // An empty description marks the backup as damaged.
                fs::write(dir.join(INDEX_PARTS[0]), "").map_err(cannot("write", &dir))?;
            }
        }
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
        for (part, size) in
            head.parts.iter().filter(|(part, _)| is_wanted(part) && !part.contains('/'))
        {
            let file = dir.join(part);
            if !self.save(&head.base(&self.objects.cipher, part), *size, &file).await? {
                return Ok(Some(file));
            }
        }
        Ok(None)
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
    pub(crate) async fn open(access: &BackupBucket) -> Result<Option<Self>, Failure> {
        let objects = Objects::open(access)?;
        heads(&objects).await?;
        let Some(lock) = Lock::take(&objects).await? else { return Ok(None) };
        match Bucket::mirror(objects).await {
            Ok(bucket) => Ok(Some(Self { bucket, lock })),
            Err(failure) => {
                lock.release().await;
                Err(failure)
            }
        }
    }

    pub(crate) const fn pool(&self) -> Pool<'_> {
        Pool::new(&self.bucket.objects, &self.lock)
    }

    /// Uploads a new backup of the mirror. With `verifies`, reads its parts back first.
    pub(crate) async fn publish(&mut self, dir: &Path, verifies: bool) -> Outcome {
        let objects = &self.bucket.objects;
        let mut head = Head { run: random_name(), parts: BTreeMap::new() };
        let entries = fs::read_dir(dir).and_then(Iterator::collect::<Result<Vec<_>, _>>);
        let (entries, mut show) =
            (entries.map_err(cannot("read", dir))?, progress::line("uploading", "parts"));
        for (done, entry) in (1..).zip(&entries) {
            let (path, part) = (entry.path(), entry.file_name().to_string_lossy().into_owned());
            let file = File::open(&path).map_err(cannot("read", &path))?;
            let size = file.metadata().map_err(cannot("read", &path))?.len();
            let base = head.base(&objects.cipher, &part);
            for (name, _) in pieces(&base, size) {
                let mut content = Vec::new();
                (&file)
                    .take(PIECE as u64)
                    .read_to_end(&mut content)
                    .map_err(cannot("read", &path))?;
                self.lock.put_piece(&name, &content).await?;
            }
            if verifies && !objects.read(&base, size, |_| Ok(())).await? {
                return Err(
                    ArchiveError::Damaged { file: path, why: "the bucket has changed it" }.into()
                );
            }
            head.parts.insert(part, size);
            show(done, entries.len() as u64);
        }
        let name = dir.file_name().unwrap_or_default().to_string_lossy().into_owned();
        self.lock.put(&format!("backups/{name}"), head.seal(&objects.cipher, &name)).await?;
        self.bucket.heads.insert(name, Some(head));
        Ok(())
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
            for name in objects.list(&format!("parts/{run}")).await?.into_keys() {
                self.lock.delete(&format!("parts/{run}/{name}")).await?;
            }
        }
        self.pool().retain(&backups).await
    }

    pub(crate) async fn release(self) {
        self.lock.release().await;
    }
}
