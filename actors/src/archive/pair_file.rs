//! Pair file: keys and values with a checksum. Shards, logs and the list of files have this format.
//!
//! ```text
//! pair   length of the key u32 LE | length of the value u32 LE | key | value
//! end    FF FF FF FF | crc32 of all pairs u32 LE
//! ```

use std::fs::File;
use std::io::{self, BufReader, Read as _, Write as _};
use std::path::{Path, PathBuf};

use super::{ArchiveError, create_file, damaged, failed, open_part};
use crate::ids::ShardId;
use crate::store::Pairs;

/// Length of a key that marks the end of a file.
const END: u32 = u32::MAX;
/// Maximum length of a key or a value, in bytes.
const PART_MAX: u32 = 64 << 20;
/// Size of the pairs that are read or written at a time, in bytes.
pub(super) const CHUNK_BYTES: usize = 1 << 20;
/// Size after which written data is flushed, in bytes. One large flush would delay the journal of a
/// node on the same disk.
pub(super) const FLUSH_BYTES: usize = 4 << 20;

/// Returns the path of a shard's keys and values. The head of the shard has the empty key.
pub(super) fn shard_file(dir: &Path, shard: ShardId) -> PathBuf {
    dir.join(format!("shard-{shard}"))
}

/// Returns the path of a shard's log.
pub(super) fn log_file(dir: &Path, shard: ShardId) -> PathBuf {
    dir.join(format!("log-{shard}"))
}

/// Writer of a pair file. It keeps no file open, because a backup writes the logs of all shards.
pub(super) struct PairWriter {
    path: PathBuf,
    buffer: Vec<u8>,
    unflushed: usize,
    hasher: crc32fast::Hasher,
}

impl PairWriter {
    /// Creates the file, or empties it.
    pub(super) fn create(path: PathBuf) -> Result<Self, ArchiveError> {
        create_file(&path)?;
        Ok(Self { path, buffer: Vec::new(), unflushed: 0, hasher: crc32fast::Hasher::new() })
    }

    pub(super) fn add(&mut self, key: &[u8], value: &[u8]) -> Result<(), ArchiveError> {
        // Invariant: checkpoints and logs have no longer keys or values.
        let length = |part: &[u8]| u32::try_from(part.len()).unwrap_or(END).to_le_bytes();
        for part in [&length(key)[..], &length(value), key, value] {
            self.hasher.update(part);
            self.buffer.extend_from_slice(part);
        }
        if self.buffer.len() >= CHUNK_BYTES { self.write_buffer() } else { Ok(()) }
    }

    /// Writes the added pairs, and frees their memory.
    pub(super) fn write_buffer(&mut self) -> Result<(), ArchiveError> {
        if self.buffer.is_empty() {
            return Ok(());
        }
        self.append(self.unflushed + self.buffer.len() >= FLUSH_BYTES)
    }

    /// Ends the file, and waits until it is on disk. Returns its checksum.
    pub(super) fn finish(mut self) -> Result<u32, ArchiveError> {
        let checksum = self.hasher.clone().finalize();
        self.buffer.extend([END, checksum].iter().flat_map(|number| number.to_le_bytes()));
        self.append(true).map(|()| checksum)
    }

    fn append(&mut self, flushes: bool) -> Result<(), ArchiveError> {
        let bytes = std::mem::take(&mut self.buffer);
        self.unflushed = if flushes { 0 } else { self.unflushed + bytes.len() };
        let written = File::options().append(true).open(&self.path).and_then(|mut file| {
            file.write_all(&bytes)?;
            if flushes { file.sync_data() } else { Ok(()) }
        });
        written.map_err(failed(&self.path))
    }
}

/// Reader of a pair file.
pub(super) struct PairReader {
    path: PathBuf,
    input: BufReader<File>,
    hasher: crc32fast::Hasher,
    /// Checksum in the description.
    checksum: u32,
    has_ended: bool,
}

impl PairReader {
    pub(super) fn open(path: PathBuf, checksum: u32) -> Result<Self, ArchiveError> {
        let (input, hasher) = (BufReader::new(open_part(&path)?), crc32fast::Hasher::new());
        Ok(Self { path, input, hasher, checksum, has_ended: false })
    }

    /// Reads the whole file, to check it.
    pub(super) fn check(mut self) -> Result<(), ArchiveError> {
        while !self.next_pairs(CHUNK_BYTES)?.is_empty() {}
        Ok(())
    }

    /// Returns the next keys and values, about `bytes` in total. Empty at the end, if the checksum
    /// of the whole file is right.
    pub(super) fn next_pairs(&mut self, bytes: usize) -> Result<Pairs, ArchiveError> {
        const LENGTHS: usize = 8;
        let (mut pairs, mut size) = (Pairs::new(), 0);
        while size < bytes && !self.has_ended {
            let (key, value) = (self.number()?, self.number()?);
            if key == END {
                self.end(value)?;
                break;
            }
            if key > PART_MAX || value > PART_MAX {
                return Err(self.damaged("a length is wrong"));
            }
            self.hasher.update(&key.to_le_bytes());
            self.hasher.update(&value.to_le_bytes());
            let pair = (self.part(key)?, self.part(value)?);
            size += LENGTHS + pair.0.len() + pair.1.len();
            pairs.push(pair);
        }
        Ok(pairs)
    }

    fn end(&mut self, checksum: u32) -> Result<(), ArchiveError> {
        if checksum != self.hasher.clone().finalize() {
            return Err(self.damaged("checksum mismatch"));
        }
        if checksum != self.checksum {
            return Err(self.damaged("it belongs to another archive"));
        }
        self.has_ended = true;
        Ok(())
    }

    fn number(&mut self) -> Result<u32, ArchiveError> {
        let mut bytes = [0; 4];
        self.fill(&mut bytes)?;
        Ok(u32::from_le_bytes(bytes))
    }

    fn part(&mut self, length: u32) -> Result<Vec<u8>, ArchiveError> {
        let mut bytes = vec![0; length as usize];
        self.fill(&mut bytes)?;
        self.hasher.update(&bytes);
        Ok(bytes)
    }

    fn fill(&mut self, bytes: &mut [u8]) -> Result<(), ArchiveError> {
        match self.input.read_exact(bytes) {
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
                Err(self.damaged("the file is truncated"))
            }
            read => read.map_err(failed(&self.path)),
        }
    }

    pub(super) fn damaged(&self, why: &'static str) -> ArchiveError {
        damaged(&self.path, why)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHARD: ShardId = ShardId(7);

    fn written() -> (tempfile::TempDir, Pairs, u32) {
        let dir = tempfile::tempdir().unwrap();
        let pairs: Pairs =
            (0..100_u8).map(|n| (vec![n], vec![n; 1_000 * usize::from(n % 7)])).collect();
        let mut file = PairWriter::create(shard_file(dir.path(), SHARD)).unwrap();
        pairs.iter().for_each(|(key, value)| file.add(key, value).unwrap());
        let checksum = file.finish().unwrap();
        (dir, pairs, checksum)
    }

    #[test]
    fn a_shard_is_read_as_it_was_written() {
        let (dir, pairs, checksum) = written();
        let mut file = PairReader::open(shard_file(dir.path(), SHARD), checksum).unwrap();
        let mut read = Pairs::new();
        loop {
            let next = file.next_pairs(10_000).unwrap();
            if next.is_empty() {
                break;
            }
            read.extend(next);
        }
        assert!(read == pairs);
    }

    #[test]
    fn one_changed_bit_and_a_missing_end_are_found() {
        let (dir, _, checksum) = written();
        let path = shard_file(dir.path(), SHARD);
        let whole = std::fs::read(&path).unwrap();
        let check = |bytes: &[u8]| {
            std::fs::write(&path, bytes).unwrap();
            PairReader::open(path.clone(), checksum).unwrap().check()
        };
        check(&whole).unwrap();
        for at in (0..whole.len()).step_by(997).chain([whole.len() - 1]) {
            let mut changed = whole.clone();
            changed[at] ^= 4;
            assert!(check(&changed).is_err(), "the change of byte {at} was not found");
            assert!(check(&whole[..at]).is_err(), "the end after byte {at} was not found");
        }
        std::fs::write(&path, &whole).unwrap();
        let file = PairReader::open(path, checksum ^ 1).unwrap();
        assert!(file.check().is_err(), "a file of another archive");
    }
}
