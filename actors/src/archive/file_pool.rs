//! File pool: the content of saved photos and other files, and the list that names those of one
//! snapshot.
//!
//! A file gets its name in the pool only after it has matched its hash and is on disk. In the list,
//! the key is the id as text and the value is the encoded description. Blocked files have no content.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{Read as _, Write as _};
use std::path::{Path, PathBuf};

use aws_lc_rs::digest::{Context, SHA256};

use super::pair_file::{CHUNK_BYTES, FLUSH_BYTES, PairReader, PairWriter};
use super::{
    ArchiveError, SavedFiles, create_directory, create_file, failed, flush_directory, names_in,
    open_part, remove,
};
use crate::codec;
use crate::files::{FileId, Stored, directory_name};

/// Name of the pool's directory.
pub(super) const POOL: &str = "files";
/// Name of the file that is being written.
const UNFINISHED: &str = "unfinished";
/// Name of a snapshot's list.
pub(super) const LIST: &str = "file-list";

/// Directory with the content of files.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FilePool(PathBuf);

/// File on its way into the pool.
pub struct NewFile<'a> {
    pool: &'a FilePool,
    out: File,
    hash: Context,
    unflushed: usize,
}

/// Reader of a snapshot's list.
pub struct FileList {
    /// `None` for a snapshot without files.
    reader: Option<PairReader>,
    next: Option<(FileId, Stored)>,
}

/// Writer of a snapshot's list.
pub struct FileListWriter {
    writer: PairWriter,
    totals: SavedFiles,
}

impl FilePool {
    pub(super) fn within(dir: &Path) -> Self {
        Self(dir.join(POOL))
    }

    /// Returns the path of a file's content.
    #[must_use]
    pub fn path(&self, id: &FileId) -> PathBuf {
        self.directory(id.prefix()).join(id.to_string())
    }

    /// Returns whether the pool has a file of the right size. Does not read it.
    #[must_use]
    pub fn has(&self, id: &FileId, stored: &Stored) -> bool {
        fs::metadata(self.path(id)).is_ok_and(|found| found.len() == stored.size)
    }

    /// Reads a file, and compares it with its hash.
    pub fn check(&self, id: &FileId, stored: &Stored) -> Result<(), ArchiveError> {
        let path = self.path(id);
        if !self.has(id, stored) {
            return Err(ArchiveError::DamagedContent(path));
        }
        let (mut file, mut hash) = (open_part(&path)?, Context::new(&SHA256));
        let mut buffer = vec![0; stored.size.clamp(1, CHUNK_BYTES as u64) as usize];
        while let read @ 1.. = file.read(&mut buffer).map_err(failed(&path))? {
            hash.update(&buffer[..read]);
        }
        match hash.finish().as_ref() == stored.sha256 {
            true => Ok(()),
            false => Err(ArchiveError::DamagedContent(path)),
        }
    }

    /// Begins to write a file. Only one can be written at a time.
    pub fn begin(&self) -> Result<NewFile<'_>, ArchiveError> {
        create_directory(&self.0)?;
        let out = create_file(&self.0.join(UNFINISHED))?;
        Ok(NewFile { pool: self, out, hash: Context::new(&SHA256), unflushed: 0 })
    }

    /// Deletes a file that was begun and not finished.
    pub(super) fn abandon(&self) -> Result<(), ArchiveError> {
        remove(&self.0.join(UNFINISHED))
    }

    /// Makes the names of the new files with this placement prefix durable.
    pub fn flush(&self, prefix: u16) -> Result<(), ArchiveError> {
        flush_directory(&self.directory(prefix))?;
        flush_directory(&self.0)
    }

    /// Deletes all files with this placement prefix that are not in `kept`.
    pub(super) fn retain(
        &self,
        prefix: u16,
        kept: &BTreeMap<FileId, Stored>,
    ) -> Result<(), ArchiveError> {
        let dir = self.directory(prefix);
        for name in names_in(&dir)? {
            if name.parse().is_ok_and(|id: FileId| !kept.contains_key(&id)) {
                remove(&dir.join(name))?;
            }
        }
        Ok(())
    }

    fn directory(&self, prefix: u16) -> PathBuf {
        self.0.join(directory_name(prefix))
    }
}

impl NewFile<'_> {
    /// Adds the next bytes.
    pub fn add(&mut self, bytes: &[u8]) -> Result<(), ArchiveError> {
        self.hash.update(bytes);
        self.unflushed += bytes.len();
        let mut written = self.out.write_all(bytes);
        if self.unflushed >= FLUSH_BYTES {
            self.unflushed = 0;
            written = written.and_then(|()| self.out.sync_data());
        }
        written.map_err(failed(&self.pool.0.join(UNFINISHED)))
    }

    /// Puts the file into the pool, if it matches its hash. Returns whether it does.
    pub fn finish(self, id: &FileId, stored: &Stored) -> Result<bool, ArchiveError> {
        let unfinished = self.pool.0.join(UNFINISHED);
        if self.hash.finish().as_ref() != stored.sha256 {
            return remove(&unfinished).map(|()| false);
        }
        self.out.sync_data().map_err(failed(&unfinished))?;
        create_directory(&self.pool.directory(id.prefix()))?;
        fs::rename(&unfinished, self.pool.path(id)).map_err(failed(&unfinished))?;
        Ok(true)
    }
}

impl FileList {
    pub(super) fn open(dir: &Path, files: Option<SavedFiles>) -> Result<Self, ArchiveError> {
        let reader = files.map(|files| PairReader::open(dir.join(LIST), files.checksum));
        let mut list = Self { reader: reader.transpose()?, next: None };
        list.next = list.read()?;
        Ok(list)
    }

    /// Reads the whole list, to check it.
    pub(super) fn check(self) -> Result<(), ArchiveError> {
        self.reader.map_or(Ok(()), PairReader::check)
    }

    /// Returns the files with this placement prefix. The prefixes must rise from call to call.
    pub fn directory(&mut self, prefix: u16) -> Result<Vec<(FileId, Stored)>, ArchiveError> {
        let mut files = Vec::new();
        while let Some(file) = self.next.take_if(|(id, _)| id.prefix() <= prefix) {
            files.extend((file.0.prefix() == prefix).then_some(file));
            self.next = self.read()?;
        }
        Ok(files)
    }

    fn read(&mut self) -> Result<Option<(FileId, Stored)>, ArchiveError> {
        let Some(reader) = &mut self.reader else { return Ok(None) };
        let Some((id, stored)) = reader.next_pairs(1)?.pop() else { return Ok(None) };
        let id = std::str::from_utf8(&id).ok().and_then(|id| id.parse().ok());
        let file = id.zip(codec::decode(&stored).ok());
        file.map(Some).ok_or_else(|| reader.damaged("an entry is unreadable"))
    }
}

impl FileListWriter {
    /// Begins the list of the snapshot in this directory.
    pub fn create(dir: &Path) -> Result<Self, ArchiveError> {
        Ok(Self { writer: PairWriter::create(dir.join(LIST))?, totals: SavedFiles::default() })
    }

    /// Adds a file of the pool, or a blocked one. The ids must rise from call to call.
    pub fn add(&mut self, id: &FileId, stored: &Stored) -> Result<(), ArchiveError> {
        self.totals.count += u64::from(!stored.blocked);
        self.totals.bytes += stored.size;
        self.writer.add(id.to_string().as_bytes(), &codec::encode(stored))
    }

    /// Ends the list, and waits until it is on disk.
    pub fn finish(self, is_complete: bool) -> Result<SavedFiles, ArchiveError> {
        Ok(SavedFiles { is_complete, checksum: self.writer.finish()?, ..self.totals })
    }
}

/// Returns the files with content that some lists have with this placement prefix, each once.
pub(super) fn listed(
    lists: &mut [FileList],
    prefix: u16,
) -> Result<BTreeMap<FileId, Stored>, ArchiveError> {
    let mut files = BTreeMap::new();
    for list in lists {
        files.extend(list.directory(prefix)?.into_iter().filter(|(_, stored)| !stored.blocked));
    }
    Ok(files)
}
