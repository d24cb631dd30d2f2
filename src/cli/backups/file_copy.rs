//! File copy: puts the photos and other files of a cluster into an archive or a backup.

use std::collections::{BTreeMap, BTreeSet};

use actors::archive::{ArchiveError, FileListWriter, FilePool, Snapshot};
use actors::files::{DIRECTORIES, FileId, Stored};
use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use rookery::media::Listing;
use tokio::sync::Mutex;

use super::room::Room;
use crate::cli::output::progress;
use crate::cli::{Failure, Outcome};

/// Number of listed files from which they are copied. Few files share a placement prefix.
const BATCH: usize = 256;

/// Next bytes of a file, or `None` if no node gives them.
pub(crate) type Piece = Result<Option<Bytes>, Failure>;
type Files = Listing<(FileId, Stored)>;

/// Files of a running or a stopped cluster.
pub(crate) trait FileSource {
    /// Returns the placement prefixes that have files.
    async fn directories(&mut self) -> Result<Listing<u16>, Failure>;
    /// Returns the files with this placement prefix, also the blocked ones.
    async fn list(&mut self, prefix: u16) -> Result<Listing<(FileId, Stored)>, Failure>;
    async fn read(&mut self, id: &FileId, from: u64) -> Piece;
}

/// Pool that receives the files.
pub(crate) trait FileStore {
    /// Number of files that can be added at the same time.
    const FILES_AT_ONCE: usize;

    /// Returns whether a file is there with the right size. Does not read it.
    fn has(&self, id: &FileId, stored: &Stored) -> Result<bool, Failure>;
    /// Reads a file, and returns whether it has its true content.
    async fn is_undamaged(&self, id: &FileId, stored: &Stored) -> Result<bool, Failure>;
    /// Copies a file. Returns whether `read_from` gave its true content.
    async fn add(
        &self,
        id: &FileId,
        stored: &Stored,
        read_from: impl AsyncFn(u64) -> Piece,
    ) -> Result<bool, Failure>;
    /// Makes the new files with this placement prefix durable.
    fn flush(&self, prefix: u16) -> Outcome;
    /// Frees the memory for a placement prefix that is done.
    fn close(&self, _prefix: u16) {}
}

/// Pool in a directory.
pub(crate) struct LocalPool {
    pub(crate) pool: FilePool,
    /// `None` if no node runs that needs space.
    pub(crate) room: Option<Room>,
}

impl FileStore for LocalPool {
    const FILES_AT_ONCE: usize = 1;

    fn has(&self, id: &FileId, stored: &Stored) -> Result<bool, Failure> {
        Ok(self.pool.has(id, stored))
    }

    async fn is_undamaged(&self, id: &FileId, stored: &Stored) -> Result<bool, Failure> {
        Ok(self.pool.check(id, stored).is_ok())
    }

    async fn add(
        &self,
        id: &FileId,
        stored: &Stored,
        read_from: impl AsyncFn(u64) -> Piece,
    ) -> Result<bool, Failure> {
        let (mut new, mut at) = (self.pool.begin()?, 0);
        while at < stored.size {
            let piece = read_from(at).await?.filter(|piece| !piece.is_empty());
            let Some(piece) = piece else { break };
            self.room.iter().try_for_each(|room| room.require(stored.size - at))?;
            new.add(&piece)?;
            at += piece.len() as u64;
        }
        Ok(new.finish(id, stored)?)
    }

    fn flush(&self, prefix: u16) -> Outcome {
        Ok(self.pool.flush(prefix)?)
    }
}

/// Returns the size of the files that a pool lacks, in bytes.
pub(crate) async fn lacking_bytes(
    source: &mut impl FileSource,
    pool: &FilePool,
) -> Result<u64, Failure> {
    let mut bytes = 0;
    for prefix in source.directories().await?.items {
        let files = source.list(prefix).await?.items.into_iter();
        bytes +=
            files.filter(|(id, stored)| !pool.has(id, stored)).map(|(_, it)| it.size).sum::<u64>();
    }
    Ok(bytes)
}

/// Result of a copy.
#[derive(Debug, Default)]
pub(crate) struct CopyReport {
    /// Number of files that the pool did not have.
    pub(crate) new: usize,
    /// Number of new files that have replaced damaged ones.
    pub(crate) repaired: usize,
    /// Files that neither a node nor the pool has.
    pub(crate) missing: Vec<FileId>,
}

/// Copies the files that the pool lacks, and writes the snapshot's list. Where nodes do not answer, the
/// list keeps the files of the `earlier` backup. With `verifies`, reads each file of the pool instead of
/// trusting its size.
pub(crate) async fn copy(
    source: &mut impl FileSource,
    pool: &impl FileStore,
    snapshot: &mut Snapshot,
    earlier: Option<Snapshot>,
    verifies: bool,
) -> Result<CopyReport, Failure> {
    let (copied, unflushed) = (CopyReport::default(), BTreeSet::new());
    let mut copier = Copier { source, pool, verifies, copied, unflushed };
    let mut list = FileListWriter::create(&snapshot.dir)?;
    let mut earlier = earlier.as_ref().map(Snapshot::file_list).transpose()?;
    let used = copier.source.directories().await?;
    let (mut show, mut is_complete) = (progress::line("saving", "folders of files"), true);
    let mut prefixes = 0..DIRECTORIES;
    while !prefixes.is_empty() {
        for (prefix, saved) in copier.batch(&mut prefixes, &used.items).await? {
            let is_listed = used.is_complete && saved.is_complete;
            let mut files = BTreeMap::from_iter(saved.items);
            if let Some(earlier) = earlier.as_mut().filter(|_| !is_listed) {
                Stored::merge_into(&mut files, copier.present(earlier.directory(prefix)?).await?);
            }
            files.iter().try_for_each(|(id, stored)| list.add(id, stored))?;
            is_complete &= is_listed;
            pool.close(prefix);
        }
        show(prefixes.start.into(), DIRECTORIES.into());
    }
    snapshot.contents.files = Some(list.finish(is_complete && copier.copied.missing.is_empty())?);
    Ok(copier.copied)
}

struct Copier<'a, S, P> {
    source: &'a mut S,
    pool: &'a P,
    verifies: bool,
    copied: CopyReport,
    /// Placement prefixes with new files.
    unflushed: BTreeSet<u16>,
}

/// Result of the copy of one file.
enum Copied {
    Present,
    New { is_repaired: bool },
    Unavailable,
}

impl<S: FileSource, P: FileStore> Copier<'_, S, P> {
    /// Copies the files of the next placement prefixes. Returns the saved files of each.
    async fn batch(
        &mut self,
        prefixes: &mut std::ops::Range<u16>,
        used: &[u16],
    ) -> Result<Vec<(u16, Files)>, Failure> {
        let (mut batch, mut count) = (Vec::new(), 0);
        while count < BATCH
            && let Some(prefix) = prefixes.next()
        {
            let listed = match used.binary_search(&prefix) {
                Ok(_) => self.source.list(prefix).await?,
                Err(_) => Listing { items: Vec::new(), is_complete: true },
            };
            count += listed.items.len();
            batch.push((prefix, listed));
        }
        let failed = self.files(batch.iter().flat_map(|(_, listed)| &listed.items)).await?;
        for (prefix, listed) in &mut batch {
            if failed.iter().any(|id| id.prefix() == *prefix) {
                // A file can expire, be blocked, or move to another node after it was listed.
                *listed = self.source.list(*prefix).await?;
                let failed = self.files(listed.items.iter()).await?;
                listed.items.retain(|(id, _)| !failed.contains(id));
                self.copied.missing.extend(failed);
            }
        }
        std::mem::take(&mut self.unflushed).into_iter().try_for_each(|it| self.pool.flush(it))?;
        Ok(batch)
    }

    /// Returns the files that the pool has, and the blocked ones.
    async fn present(
        &self,
        files: Vec<(FileId, Stored)>,
    ) -> Result<Vec<(FileId, Stored)>, Failure> {
        let mut kept = Vec::new();
        for (id, stored) in files {
            if stored.blocked || has(self.pool, &id, &stored, self.verifies).await? {
                kept.push((id, stored));
            }
        }
        Ok(kept)
    }

    /// Copies the files that the pool lacks. Returns those that no node gives.
    async fn files(
        &mut self,
        files: impl Iterator<Item = &(FileId, Stored)>,
    ) -> Result<BTreeSet<FileId>, Failure> {
        let (source, pool, verifies) = (&Mutex::new(&mut *self.source), self.pool, self.verifies);
        let copy = async |id: &FileId, stored: &Stored| -> Result<Copied, Failure> {
            if has(pool, id, stored, verifies).await? {
                return Ok(Copied::Present);
            }
            let is_repaired = pool.has(id, stored)?;
            if !pool.add(id, stored, async |from| source.lock().await.read(id, from).await).await? {
                return Ok(Copied::Unavailable);
            }
            if !has(pool, id, stored, verifies).await? {
                return Err(ArchiveError::DamagedContent(id.to_string().into()).into());
            }
            Ok(Copied::New { is_repaired })
        };
        let files = stream::iter(files.filter(|(_, stored)| !stored.blocked));
        let copy = &copy;
        let copies = files.map(|(id, stored)| async move { (*id, copy(id, stored).await) });
        let (mut copies, mut failed) = (copies.buffer_unordered(P::FILES_AT_ONCE), BTreeSet::new());
        while let Some((id, copied)) = copies.next().await {
            match copied? {
                Copied::Present => {}
                Copied::Unavailable => drop(failed.insert(id)),
                Copied::New { is_repaired } => {
                    self.copied.new += 1;
                    self.copied.repaired += usize::from(is_repaired);
                    self.unflushed.insert(id.prefix());
                }
            }
        }
        Ok(failed)
    }
}

async fn has(
    pool: &impl FileStore,
    id: &FileId,
    stored: &Stored,
    verifies: bool,
) -> Result<bool, Failure> {
    Ok(pool.has(id, stored)? && (!verifies || pool.is_undamaged(id, stored).await?))
}
