//! Reader: reads a stored file, and compares each block with its checksum.

use std::fs::{self, File};
use std::io::ErrorKind;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use xxhash_rust::xxh3::xxh3_64;

use super::FilesError;
use super::error::io;
use super::hashes::BLOCK_BYTES;
use super::id::FileId;
use super::local_copies::Copies;
use super::record::{Record, Stored, watched};

/// Reason in the log line about a copy with a wrong size or checksum.
const DAMAGED: &str = "damaged content";

/// Open file with the blocks that were checked since it was opened.
pub(super) struct OpenFile {
    id: FileId,
    file: File,
    record: Record,
    /// Checked blocks, each with one bit.
    checked: Vec<u64>,
    copies: Arc<Copies>,
}

impl OpenFile {
    /// Opens a file.
    pub(super) fn open(copies: &Arc<Copies>, id: &FileId) -> Result<Self, FilesError> {
        let record = copies.get(id)?.ok_or(FilesError::NoFile { id: *id })?;
        if record.stored.blocked {
            return Err(FilesError::Blocked { id: *id });
        }
        let path = copies.path(id);
        let opened = File::open(&path).and_then(|file| Ok((file.metadata()?.len(), file)));
        let file = match opened {
            Ok((size, file)) if size == record.stored.size => file,
            Err(error) if error.kind() != ErrorKind::NotFound => {
                return Err(failed(copies, id, "open", error));
            }
            // The file can be deleted between the reads of record and content.
            _ if copies.get(id)?.is_none() => return Err(FilesError::NoFile { id: *id }),
            _ => {
                let size = record.stored.size;
                let differs =
                    |path: &Path| fs::metadata(path).map_or(0, |found| found.len()) != size;
                return Err(copies.set_aside(id, DAMAGED, differs));
            }
        };
        let checked = vec![0; record.blocks.len().div_ceil(64)];
        Ok(Self { id: *id, file, record, checked, copies: Arc::clone(copies) })
    }

    /// Returns the description of the file.
    pub(super) const fn stored(&self) -> &Stored {
        &self.record.stored
    }

    /// Reads up to `length` bytes, but not beyond the block of the first one.
    pub(super) fn read(&mut self, from: u64, length: usize) -> Result<Bytes, FilesError> {
        let block_bytes = BLOCK_BYTES as u64;
        let block = from / block_bytes;
        let start = block * block_bytes;
        let end = self.record.stored.size.min(start + block_bytes);
        let length = (length as u64).min(end.saturating_sub(from));
        if length == 0 {
            return Ok(Bytes::new());
        }
        let (at, bit) = ((block / 64) as usize, 1 << (block % 64));
        if self.checked[at] & bit != 0 {
            return self.bytes(from, length);
        }
        let whole = self.bytes(start, end - start)?;
        if self.record.blocks.get(block as usize) != Some(&xxh3_64(&whole)) {
            return Err(self.set_aside());
        }
        self.checked[at] |= bit;
        let skipped = (from - start) as usize;
        let wanted = skipped..skipped + length as usize;
        // A small part must not keep the memory of the whole block.
        let is_most = wanted.len() * 2 > whole.len();
        Ok(if is_most { whole.slice(wanted) } else { Bytes::copy_from_slice(&whole[wanted]) })
    }

    /// Reads at most one block.
    fn bytes(&self, from: u64, length: u64) -> Result<Bytes, FilesError> {
        let mut bytes = vec![0; length as usize];
        match watched(|| self.file.read_exact_at(&mut bytes, from)) {
            Ok(()) => Ok(bytes.into()),
            // Something has shortened the file.
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => Err(self.set_aside()),
            Err(error) => Err(failed(&self.copies, &self.id, "read", error)),
        }
    }

    /// Sets this copy aside, unless another one has replaced it.
    fn set_aside(&self) -> FilesError {
        let inode = |found: fs::Metadata| (found.dev(), found.ino());
        let mine = self.file.metadata().map(inode).ok();
        self.copies.set_aside(&self.id, DAMAGED, |path| fs::metadata(path).map(inode).ok() == mine)
    }
}

/// Converts an error of the operating system. After a read error, the copy is a suspect.
fn failed(copies: &Copies, id: &FileId, action: &'static str, error: std::io::Error) -> FilesError {
    let error = io(action, &copies.path(id))(error);
    copies.suspects.note(id, &error);
    error
}
