//! Journal retention: compacted entries stay readable until their file is due for deletion.
//!
//! A replica that was away then gets them instead of a whole checkpoint. They need no more disk
//! space, because raft-engine deletes no file before the journal is full. A start ignores them.
//!
//! Retained entries can contain erased text, so a purge must never copy them to a newer file. The
//! writer therefore releases them before each purge. raft-engine 0.4 copies the live data of a
//! region in two cases:
//!
//! - The region has data in the oldest 20 % of the files, or data that was copied before.
//! - The region has fewer than 32 entries in the oldest 70 % of the files.

use std::collections::VecDeque;
use std::path::Path;

use super::scan;

/// Number of old entries from which raft-engine leaves a region in its files.
const MANY_ENTRIES: u64 = 32;

/// Numbers of the files with appended records.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct FileSpan {
    oldest: u64,
    pub(super) newest: u64,
}

/// Ages of the entries of one shard.
#[derive(Debug, Default)]
pub(super) struct Retention {
    /// Index before which raft-engine has no entries.
    released: u64,
    /// Index before which no entry may be retained.
    expired: u64,
    /// Number of each file, with the index of its first entry. Entries from before the node's
    /// start have no file here, and count as the oldest.
    files: VecDeque<(u64, u64)>,
}

impl FileSpan {
    /// Lists the directory. Returns `None` if that fails, for example with too many open files.
    pub(super) fn read(dir: &Path) -> Option<Self> {
        let files = scan::files(dir, scan::APPEND).ok()?;
        Some(Self { oldest: files.first()?.0, newest: files.last()?.0 })
    }

    pub(super) const fn count(self) -> u64 {
        self.newest - self.oldest + 1
    }
}

impl Retention {
    /// Begins the retention at the start of a log.
    pub(super) fn starting_at(start: u64) -> Self {
        Self { expired: start, ..Self::default() }
    }

    /// Records that the entries from `index` on are in this file.
    pub(super) fn appended(&mut self, file: u64, index: u64) {
        while self.files.pop_back_if(|(_, first)| *first >= index).is_some() {}
        if self.files.back().is_none_or(|(newest, _)| *newest < file) {
            self.files.push_back((file, index));
        }
    }

    /// Ends the retention of the entries before an index.
    pub(super) fn expire_before(&mut self, index: u64) {
        self.expired = self.expired.max(index);
    }

    /// Ends the retention of the entries that the next purge would delete or copy. The log has the
    /// entries after `start`, up to `last`.
    pub(super) fn expire_for_purge(&mut self, span: FileSpan, start: u64, last: u64) {
        let stays = span.oldest + span.count().div_ceil(5);
        let young = span.newest.min(span.oldest + (span.count() * 7).div_ceil(10));
        self.files.retain(|(file, _)| *file >= stays);
        let [stays, young, newest] = [stays, young, span.newest].map(|from| {
            let found = self.files.iter().find(|(file, _)| *file >= from);
            found.map_or(last + 1, |(_, index)| *index)
        });
        self.expire_before(stays);
        if start < self.expired || young < self.expired + MANY_ENTRIES {
            self.expire_before(newest);
        }
    }

    /// Whether raft-engine may have entries before the start of the log.
    pub(super) const fn has_entries_before(&self, start: u64) -> bool {
        self.released < start
    }

    /// Returns the index before which raft-engine must drop the entries.
    pub(super) fn release(&mut self, start: u64) -> u64 {
        self.released = self.expired.min(start);
        self.released
    }
}
