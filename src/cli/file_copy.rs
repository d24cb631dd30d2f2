//! File copy: puts the photos and other files of a cluster into an archive or a backup.

use std::collections::BTreeMap;

use actors::archive::{ArchiveError, FileListWriter, FilePool, Snapshot};
use actors::files::{DIRECTORIES, FileId, Stored};
use bytes::Bytes;
use rookery::media::Listing;

use super::room::Room;
use super::{Failure, Outcome, progress};

/// Files of a running or a stopped cluster.
pub(crate) trait FileSource {
    /// Returns the placement prefixes that have files.
    async fn directories(&mut self) -> Result<Listing<u16>, Failure>;
    /// Returns the files with this placement prefix, also the blocked ones.
    async fn list(&mut self, prefix: u16) -> Result<Listing<(FileId, Stored)>, Failure>;
    /// Returns the next bytes of a file, or `None` if no node gives them.
    async fn read(&mut self, id: &FileId, from: u64) -> Result<Option<Bytes>, Failure>;
}

/// Pool that receives the files.
pub(crate) trait FileStore {
    /// Returns whether a file is there with the right size. Does not read it.
    async fn has(&mut self, id: &FileId, stored: &Stored) -> Result<bool, Failure>;
    /// Reads a file, and returns whether it has its true content.
    async fn is_undamaged(&mut self, id: &FileId, stored: &Stored) -> Result<bool, Failure>;
    /// Copies a file. Returns whether the source gave its true content.
    async fn add(
        &mut self,
        id: &FileId,
        stored: &Stored,
        source: &mut impl FileSource,
    ) -> Result<bool, Failure>;
    /// Makes the new files with this placement prefix durable.
    fn flush(&mut self, prefix: u16) -> Outcome;
}

/// Pool in a directory.
pub(crate) struct LocalPool {
    pub(crate) pool: FilePool,
    /// `None` if no node runs that needs space.
    pub(crate) room: Option<Room>,
}

impl FileStore for LocalPool {
    async fn has(&mut self, id: &FileId, stored: &Stored) -> Result<bool, Failure> {
        Ok(self.pool.has(id, stored))
    }

    async fn is_undamaged(&mut self, id: &FileId, stored: &Stored) -> Result<bool, Failure> {
        Ok(self.pool.check(id, stored).is_ok())
    }

    async fn add(
        &mut self,
        id: &FileId,
        stored: &Stored,
        source: &mut impl FileSource,
    ) -> Result<bool, Failure> {
        let (mut new, mut at) = (self.pool.begin()?, 0);
        while at < stored.size {
            let piece = source.read(id, at).await?.filter(|piece| !piece.is_empty());
            let Some(piece) = piece else { break };
            self.room.iter().try_for_each(|room| room.require(stored.size - at))?;
            new.add(&piece)?;
            at += piece.len() as u64;
        }
        Ok(new.finish(id, stored)?)
    }

    fn flush(&mut self, prefix: u16) -> Outcome {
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
    pool: &mut impl FileStore,
    snapshot: &mut Snapshot,
    earlier: Option<Snapshot>,
    verifies: bool,
) -> Result<CopyReport, Failure> {
    let mut copier = Copier { source, pool, verifies, copied: CopyReport::default() };
    let mut list = FileListWriter::create(&snapshot.dir)?;
    let mut earlier = earlier.as_ref().map(Snapshot::file_list).transpose()?;
    let used = copier.source.directories().await?;
    let (mut show, mut is_complete) = (progress::line("saving", "folders of files"), true);
    for prefix in 0..DIRECTORIES {
        let (mut files, mut is_listed) = (BTreeMap::new(), used.is_complete);
        if let Ok(done) = used.items.binary_search(&prefix) {
            let saved = copier.directory(prefix).await?;
            files.extend(saved.items);
            is_listed &= saved.is_complete;
            show(done as u64 + 1, used.items.len() as u64);
        }
        if let Some(earlier) = earlier.as_mut().filter(|_| !is_listed) {
            let mut kept = Vec::new();
            for (id, stored) in earlier.directory(prefix)? {
                kept.extend(
                    (stored.blocked || copier.has(&id, &stored).await?).then_some((id, stored)),
                );
            }
            Stored::merge_into(&mut files, kept);
        }
        files.iter().try_for_each(|(id, stored)| list.add(id, stored))?;
        is_complete &= is_listed;
    }
    snapshot.contents.files = Some(list.finish(is_complete && copier.copied.missing.is_empty())?);
    Ok(copier.copied)
}

struct Copier<'a, S, P> {
    source: &'a mut S,
    pool: &'a mut P,
    verifies: bool,
    copied: CopyReport,
}

impl<S: FileSource, P: FileStore> Copier<'_, S, P> {
    /// Copies the files with this placement prefix. Returns those that are saved.
    async fn directory(&mut self, prefix: u16) -> Result<Listing<(FileId, Stored)>, Failure> {
        let (before, mut listed) = (self.copied.new, self.source.list(prefix).await?);
        let mut failed = self.files(&listed.items).await?;
        if !failed.is_empty() {
            // A file can expire, be blocked, or move to another node after it was listed.
            listed = self.source.list(prefix).await?;
            failed = self.files(&listed.items).await?;
        }
        if self.copied.new > before {
            self.pool.flush(prefix)?;
        }
        listed.items.retain(|(id, _)| failed.binary_search(id).is_err());
        self.copied.missing.extend(failed);
        Ok(listed)
    }

    async fn has(&mut self, id: &FileId, stored: &Stored) -> Result<bool, Failure> {
        Ok(self.pool.has(id, stored).await?
            && (!self.verifies || self.pool.is_undamaged(id, stored).await?))
    }

    /// Copies the files that the pool lacks. Returns those that no node gives.
    async fn files(&mut self, files: &[(FileId, Stored)]) -> Result<Vec<FileId>, Failure> {
        let mut failed = Vec::new();
        for (id, stored) in files.iter().filter(|(_, stored)| !stored.blocked) {
            if self.has(id, stored).await? {
                continue;
            }
            let is_there = self.pool.has(id, stored).await?;
            if !self.pool.add(id, stored, self.source).await? {
                failed.push(*id);
                continue;
            }
            if !self.has(id, stored).await? {
                return Err(ArchiveError::DamagedContent(id.to_string().into()).into());
            }
            self.copied.new += 1;
            self.copied.repaired += usize::from(is_there);
        }
        Ok(failed)
    }
}
