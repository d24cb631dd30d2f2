//! Transfer cursor: the keys that a receiver still lacks, while checkpoints change them.
//!
//! The cursor first scans all keys in order. Checkpoints continue, and the cursor notes the keys
//! that they change behind it. After the scan, checkpoints pause while these keys are sent again.
//! The receiver then has exactly the newest checkpoint. The meaning of the keys plays no part.

use std::collections::BTreeMap;

use crate::store::{Checkpoint, Chunk, Last};

/// Approximate size of the keys and values in one piece, in bytes. A single value has at most 64
/// KiB.
pub(super) const PIECE_BYTES: usize = 64 * 1024;
/// Number of noted keys from which checkpoints pause before the end of the scan. They take about 10
/// MiB of memory.
const CHANGED_KEYS_MAX: usize = 100_000;

/// The read for the next piece.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Read {
    /// The next keys and values after this key.
    Scan(Option<Vec<u8>>),
    /// The values of these keys. Keys without a value are deleted.
    Changed(Vec<Vec<u8>>),
}

/// Position of a transfer. It must begin while no checkpoint is being written.
#[derive(Debug, Default)]
pub(super) struct Cursor {
    /// Last scanned key.
    after: Option<Vec<u8>>,
    is_scanned: bool,
    /// Keys to send again, with the sizes of their values.
    changed: BTreeMap<Vec<u8>, usize>,
    /// The same for the checkpoint that is being written. A read may or may not see its values.
    writing: Option<Vec<(Vec<u8>, usize)>>,
}

impl Cursor {
    pub(super) fn pauses_checkpoints(&self) -> bool {
        self.is_scanned || self.changed.len() >= CHANGED_KEYS_MAX
    }

    pub(super) fn checkpoint_begun(&mut self, checkpoint: &Checkpoint) {
        let deletes = checkpoint.deletes.iter().map(|key| (key.clone(), 0));
        let puts = checkpoint.puts.iter().map(|(key, value)| (key.clone(), value.len()));
        self.writing = Some(deletes.chain(puts).collect());
    }

    pub(super) fn checkpoint_stored(&mut self) {
        self.changed.extend(self.writing.take().into_iter().flatten());
    }

    /// Returns the next read, or `None` while the last checkpoint is being written. The previous
    /// read must have ended.
    pub(super) fn next_read(&mut self) -> Option<Read> {
        if self.is_scanned {
            return self.writing.is_none().then(|| Read::Changed(self.take_changed()));
        }
        // The scan finds the stored changes of all later keys by itself.
        while let Some(last) = self.changed.last_entry()
            && Some(last.key()) > self.after.as_ref()
        {
            last.remove();
        }
        Some(Read::Scan(self.after.clone()))
    }

    pub(super) fn scanned(&mut self, chunk: &Chunk) {
        self.after = chunk.pairs.last().map(|(key, _)| key.clone());
        self.is_scanned = chunk.last == Last::Yes;
    }

    /// Whether the reads so far add up to the checkpoint on disk.
    pub(super) fn is_complete(&self) -> bool {
        self.is_scanned && self.writing.is_none() && self.changed.is_empty()
    }

    fn take_changed(&mut self) -> Vec<Vec<u8>> {
        let (mut keys, mut bytes) = (Vec::new(), 0);
        while let Some(first) = self.changed.first_entry() {
            bytes += first.key().len() + first.get();
            if bytes > PIECE_BYTES && !keys.is_empty() {
                break;
            }
            keys.push(first.remove_entry().0);
        }
        keys
    }
}
