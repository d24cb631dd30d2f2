//! Shard copy: the checkpoint and the log of one shard, while a backup writes them.
//!
//! ```text
//! key of a log entry     index u64 BE | term u64 BE
//! value                  encoded batch, or nothing
//! ```

use std::path::Path;

use bytes::Bytes;
use raft::eraftpb::Entry;

use super::pair_file::{PairWriter, log_file, shard_file};
use super::{ArchiveError, SavedShard};
use crate::ids::ShardId;
use crate::packet::backup::{LogEntry, PinnedCheckpoint};
use crate::shard::worker::head_chunk_keys;
use crate::store::LogStart;

/// Files of one shard in an unfinished backup.
pub struct ShardCopy {
    shard: ShardId,
    at: LogStart,
    mailboxes: usize,
    pairs: PairWriter,
    log: PairWriter,
    /// Index of the last entry in checkpoint and log.
    end: u64,
    is_complete: bool,
    /// Keys of the values without which the shard cannot be restored.
    head_keys: Vec<Vec<u8>>,
}

impl ShardCopy {
    /// Begins the copy of a checkpoint with this head. Replaces an earlier copy.
    pub fn begin(
        dir: &Path,
        shard: ShardId,
        pinned: PinnedCheckpoint,
        head: &[u8],
        mailboxes: usize,
    ) -> Result<Self, ArchiveError> {
        let mut pairs = PairWriter::create(shard_file(dir, shard))?;
        pairs.add(&[], head)?;
        pairs.write_buffer()?;
        let at = LogStart { index: pinned.index, term: pinned.term };
        let log = PairWriter::create(log_file(dir, shard))?;
        Ok(Self {
            shard,
            at,
            mailboxes,
            pairs,
            log,
            end: at.index,
            is_complete: true,
            head_keys: head_chunk_keys(head),
        })
    }

    /// Adds keys and values of the checkpoint.
    pub fn add_pairs(&mut self, pairs: &[(Bytes, Bytes)]) -> Result<(), ArchiveError> {
        pairs.iter().try_for_each(|(key, value)| self.pairs.add(key, value))?;
        self.pairs.write_buffer()
    }

    /// Like `add_pairs`, but an empty value is a lost one, and makes the shard incomplete.
    pub fn add_salvaged(&mut self, pairs: &[(Bytes, Bytes)]) -> Result<(), ArchiveError> {
        for (key, _) in pairs.iter().filter(|(_, value)| value.is_empty()) {
            self.is_complete = false;
            if self.head_keys.iter().any(|head| head == key) {
                return Err(ArchiveError::LostHead(self.shard));
            }
        }
        self.add_pairs(pairs)
    }

    /// Returns whether no value is lost.
    #[must_use]
    pub const fn is_complete(&self) -> bool {
        self.is_complete
    }

    /// Adds the entries that follow [`ShardCopy::end`].
    pub fn add_entries(&mut self, entries: &[LogEntry]) -> Result<(), ArchiveError> {
        for LogEntry { index, term, batch } in entries {
            if *index != self.end + 1 {
                break;
            }
            self.log.add(&[index.to_be_bytes(), term.to_be_bytes()].concat(), batch)?;
            self.end = *index;
        }
        self.log.write_buffer()
    }

    /// Returns the index of the last entry that the copy includes.
    #[must_use]
    pub const fn end(&self) -> u64 {
        self.end
    }

    /// Ends both files, and waits until they are on disk.
    pub fn finish(self) -> Result<SavedShard, ArchiveError> {
        let Self { shard, at, mailboxes, pairs, log, is_complete, .. } = self;
        let (checksum, log) = (pairs.finish()?, Some(log.finish()?));
        Ok(SavedShard { shard, at, mailboxes, is_complete, checksum, log })
    }
}

/// Returns the log entry of a key and a value.
pub(super) fn entry((key, batch): (Vec<u8>, Vec<u8>)) -> Option<Entry> {
    let (index, term) = key.split_first_chunk::<8>()?;
    let (index, term) = (u64::from_be_bytes(*index), u64::from_be_bytes(term.try_into().ok()?));
    Some(Entry { index, term, data: batch.into(), ..Entry::default() })
}
