//! Preallocation: writes zeros ahead of the journal's end, so that a flush writes only data.
//!
//! If the space is only reserved, each flush must also mark the blocks as used. On ext4, flushes
//! then wait for the disk about twice as often and take 50 % more processor time.

use std::io::{Error, ErrorKind, Result, Seek, SeekFrom, Write};
use std::path::Path;
use std::sync::Arc;

use raft_engine::env::{FileSystem, Handle as _, Permission, WriteExt};

use super::file::{Events, LogFile, Reader};

/// Number of bytes that zeros reach beyond a write. Limits the work of the flush that writes them.
const STEP: usize = 256 * 1024;

/// File system for the journal.
#[derive(Debug, Default)]
pub(super) struct PreallocatedFiles {
    pub(super) events: Arc<Events>,
}

/// Writer for one journal file.
pub(super) struct Writer {
    file: Arc<LogFile>,
    /// Offset of the next byte.
    at: usize,
    /// End of the reserved space, as an offset.
    reserved: usize,
    /// End of the space that already contains data or zeros, as an offset.
    written: usize,
}

impl FileSystem for PreallocatedFiles {
    type Handle = LogFile;
    type Reader = Reader;
    type Writer = Writer;

    fn create<P: AsRef<Path>>(&self, path: P) -> Result<LogFile> {
        LogFile::create(path.as_ref(), &self.events)
    }

    fn open<P: AsRef<Path>>(&self, path: P, permission: Permission) -> Result<LogFile> {
        LogFile::open(path.as_ref(), permission, &self.events)
    }

    fn delete<P: AsRef<Path>>(&self, path: P) -> Result<()> {
        std::fs::remove_file(path)
    }

    fn rename<P: AsRef<Path>>(&self, from: P, to: P) -> Result<()> {
        std::fs::rename(from, to)
    }

    fn new_reader(&self, file: Arc<LogFile>) -> Result<Reader> {
        Ok(Reader::new(file))
    }

    fn new_writer(&self, file: Arc<LogFile>) -> Result<Writer> {
        Ok(Writer { file, at: 0, reserved: 0, written: 0 })
    }
}

impl Write for Writer {
    fn write(&mut self, bytes: &[u8]) -> Result<usize> {
        self.file.write(self.at, bytes)?;
        self.at += bytes.len();
        let ahead = self.reserved.min(self.at + STEP);
        if self.at > self.written && ahead > self.at {
            self.written = ahead;
            self.file.fill(self.at, ahead - self.at);
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> Result<()> {
        Ok(())
    }
}

impl Seek for Writer {
    fn seek(&mut self, to: SeekFrom) -> Result<u64> {
        // raft-engine moves a writer only to known offsets.
        let SeekFrom::Start(at) = to else { return Err(Error::from(ErrorKind::Unsupported)) };
        self.at = usize::try_from(at).map_err(Error::other)?;
        Ok(at)
    }
}

impl WriteExt for Writer {
    fn truncate(&mut self, offset: usize) -> Result<()> {
        self.file.truncate(offset)?;
        (self.at, self.reserved, self.written) = (offset, offset, offset);
        Ok(())
    }

    fn allocate(&mut self, offset: usize, size: usize) -> Result<()> {
        self.file.allocate(offset, size)?;
        self.reserved = offset + size;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_space_after_a_write_is_filled_with_zeros() {
        const RESERVED: usize = 3 * STEP;
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("file");
        let files = PreallocatedFiles::default();
        let mut writer = files.new_writer(Arc::new(files.create(&path).unwrap())).unwrap();
        writer.allocate(0, RESERVED).unwrap();
        let mut expected = Vec::new();
        while expected.len() < RESERVED {
            let bytes = vec![1; 100_000.min(RESERVED - expected.len())];
            writer.write_all(&bytes).unwrap();
            expected.extend(bytes);
            let file = std::fs::File::open(&path).unwrap();
            let hole = rustix::fs::seek(&file, rustix::fs::SeekFrom::Hole(0)).unwrap();
            assert!(hole > expected.len() as u64 || hole == RESERVED as u64, "a hole at {hole}");
            let read = std::fs::read(&path).unwrap();
            assert_eq!(read.len(), RESERVED);
            assert_eq!(read[..expected.len()], expected);
            assert!(read[expected.len()..].iter().all(|byte| *byte == 0));
        }
        writer.truncate(10).unwrap();
        writer.write_all(b"end").unwrap();
        assert_eq!(std::fs::read(&path).unwrap(), [&expected[..10], b"end"].concat());
    }
}
