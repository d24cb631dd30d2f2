//! Map file: the newest cluster map that this node knows.
//!
//! ```text
//! map              sealed `ClusterMap`; missing while the map follows the configuration
//! ```
//! The file is replaced atomically, and flushed before the node acts on it.

use std::path::{Path, PathBuf};

use super::StoreError;
use super::durable_file::{read_if_present, replace};
use crate::codec::{self, BadBytes};
use crate::map::{ClusterMap, Contact};

const FILE: &str = "map";
const VERSION: u8 = 1;
/// Version of a map with zones. An older program must not take it for damaged.
const WITH_ZONES: u8 = 2;

/// Storage of the cluster map.
#[derive(Debug, Clone)]
pub(crate) struct MapStore {
    dir: PathBuf,
}

impl MapStore {
    /// Returns the storage in a data directory.
    #[must_use]
    pub(crate) fn of(dir: &Path) -> Self {
        Self { dir: dir.to_owned() }
    }

    /// Replaces the map durably and atomically. Blocks until it is on disk.
    pub(crate) fn keep(&self, map: &ClusterMap) -> Result<(), StoreError> {
        let version = if map.zones.is_empty() { VERSION } else { WITH_ZONES };
        replace(&self.dir, FILE, &codec::seal(version, map))
    }

    /// Reads the map. Returns `None` if the nodes of the cluster have never changed.
    pub(crate) fn read(&self) -> Result<Option<ClusterMap>, StoreError> {
        let file = self.dir.join(FILE);
        let Some(bytes) = read_if_present(&file)? else { return Ok(None) };
        let version = if bytes.first() == Some(&VERSION) { VERSION } else { WITH_ZONES };
        codec::open(version, &bytes).map(Some).map_err(|error| match error {
            BadBytes::Version { found, newest } if found > newest => {
                StoreError::Newer { file, found: found.into(), newest: newest.into() }
            }
            _ => StoreError::IdentityDamaged { file, why: "the file is damaged" },
        })
    }
}

/// For fuzzing: decodes bytes as a map file. Returns whether it was valid.
pub(super) fn fuzz(bytes: &[u8]) -> bool {
    codec::open_anyway::<ClusterMap>(VERSION, bytes).is_some()
}

/// For fuzzing: returns a valid map file.
pub(super) fn seed() -> Vec<u8> {
    codec::seal(VERSION, &ClusterMap::first(vec![Contact::default(); 3], 4, 3))
}
