//! Progress file: how far the data directories of the other nodes have confirmed entries.
//!
//! ```text
//! progress         sealed `Records`
//! ```
//! With these records, a node recognises an older copy of another node's data directory. A missing
//! file only means that nothing is known.

use std::path::{Path, PathBuf};

use super::StoreError;
use super::durable_file::{read_or_default, replace};
use crate::codec;
use crate::facts::{Record, Records};
use crate::ids::NodeId;

const FILE: &str = "progress";
const VERSION: u8 = 1;

/// Storage of the progress records.
#[derive(Debug, Clone)]
pub(crate) struct ProgressStore {
    dir: PathBuf,
}

impl ProgressStore {
    /// Returns the storage in a data directory.
    #[must_use]
    pub(crate) fn of(dir: &Path) -> Self {
        Self { dir: dir.to_owned() }
    }

    /// Replaces the records durably and atomically. Blocks until they are on disk.
    pub(crate) fn keep(&self, records: &Records) -> Result<(), StoreError> {
        replace(&self.dir, FILE, &codec::seal(VERSION, records))
    }

    /// Reads the records. Logs a damaged file and returns no records, because the next report of
    /// each node restores them.
    pub(crate) fn read(&self) -> Result<Records, StoreError> {
        read_or_default(&self.dir.join(FILE), VERSION)
    }
}

/// For fuzzing: decodes bytes as a progress file. Returns whether it was valid.
pub(super) fn fuzz(bytes: &[u8]) -> bool {
    codec::open_anyway::<Records>(VERSION, bytes).is_some()
}

/// For fuzzing: returns a valid progress file.
pub(super) fn seed() -> Vec<u8> {
    let mut records = Records::default();
    records.record(NodeId(2), Record { directory: 7, confirmed: 9 });
    codec::seal(VERSION, &records)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_survive_a_restart_and_damage_is_no_error() {
        let dir = tempfile::tempdir().unwrap();
        let store = ProgressStore::of(dir.path());
        assert_eq!(store.read().unwrap(), Records::default());
        let records = codec::open(VERSION, &seed()).unwrap();
        store.keep(&records).unwrap();
        assert_eq!(store.read().unwrap(), records);
        std::fs::write(dir.path().join(FILE), [VERSION, 0, 0, 0, 0, 9]).unwrap();
        assert_eq!(store.read().unwrap(), Records::default());
    }
}
