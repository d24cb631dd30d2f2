//! Digest and totals of one directory of stored files.

use std::time::SystemTime;

use xxhash_rust::xxh3::xxh3_64;

use super::directory_index::Stamp;
use super::id::FileId;
use super::record::Stored;
use crate::codec;
use crate::ids::Timestamp;

/// Summary of one directory, kept in memory.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Directory {
    /// Whether the directory was read since the start.
    pub(super) is_loaded: bool,
    /// Sum of the hashes of all files. 0 for an empty directory.
    pub(super) digest: u64,
    /// Number of files with content.
    pub(super) files: u64,
    /// Total size of the files, in bytes.
    pub(super) bytes: u64,
    /// Lower limit of all expiry dates. `None` if no file has one.
    pub(super) earliest: Option<Timestamp>,
    /// Modification time of the directory after the last read or change by this node.
    pub(super) modified: Option<SystemTime>,
    /// Whether the index ends with the stamp of this state.
    pub(super) is_stamped: bool,
    /// Whether a record could not be read. Then the index lacks it, too.
    pub(super) is_incomplete: bool,
}

impl Directory {
    /// Summarises these files.
    pub(super) fn of(files: &[(FileId, Stored)]) -> Self {
        let mut directory = Self { is_loaded: true, ..Self::default() };
        for (id, stored) in files {
            directory.replace(id, None, Some(stored));
        }
        directory
    }

    /// Returns the stamp of this state.
    pub(super) const fn stamp(&self) -> Stamp {
        Stamp { modified: self.modified, digest: self.digest }
    }

    /// Notes that a file was added, changed or deleted.
    pub(super) fn replace(&mut self, id: &FileId, before: Option<&Stored>, after: Option<&Stored>) {
        self.is_stamped = false;
        if let Some(before) = before {
            self.digest = self.digest.wrapping_sub(hash(id, before));
            self.files -= u64::from(!before.blocked);
            self.bytes -= before.size;
        }
        if let Some(after) = after {
            self.digest = self.digest.wrapping_add(hash(id, after));
            self.files += u64::from(!after.blocked);
            self.bytes += after.size;
            let until = (!after.is_block()).then_some(after.until);
            self.earliest = self.earliest.into_iter().chain(until).min();
        }
    }
}

/// Returns the part of one file in a digest.
pub(super) fn hash(id: &FileId, stored: &Stored) -> u64 {
    xxh3_64(&codec::encode(&(id, stored)))
}
