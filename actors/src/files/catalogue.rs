//! Catalogue: descriptions of all files of the cluster, so that a node notices the loss of a last copy.
//!
//! ```text
//! catalogue/<ab>     version 1, checksum, list of FileId and CatalogueEntry
//! ```
//! The catalogue is beside the directory `media`, which can be on a disk of its own. Writes are not
//! flushed: the census fills a damaged part again from the copies and from the other catalogues.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde::{Deserialize, Serialize};

use super::directory_digest::hash;
use super::error::io;
use super::id::directory_name;
use super::read_errors::{Suspects, is_read_error, probe_disk};
use super::record::{self, Read};
use super::{DIRECTORIES, Disk, FileId, FilesError, Stored};
use crate::ids::Timestamp;

/// Entry of the catalogue.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct CatalogueEntry {
    /// Description of the file.
    pub stored: Stored,
    /// Whether an operator has accepted the loss of the file. A later upload ends this.
    pub is_forgotten: bool,
}

/// Entries of one directory, in the order of their ids.
pub type Entries = Vec<(FileId, CatalogueEntry)>;

/// Catalogue of one node.
pub(super) struct Catalogue {
    dir: PathBuf,
    /// Digest of each directory. `None` until the directory is read.
    digests: Vec<Mutex<Option<u64>>>,
    pub(super) suspects: Suspects<u16>,
}

impl From<Stored> for CatalogueEntry {
    fn from(stored: Stored) -> Self {
        Self { stored, is_forgotten: false }
    }
}

impl CatalogueEntry {
    /// Combines two entries of one file. The result is the same in any order.
    pub(super) fn merged(self, other: Self) -> Self {
        let stored = self.stored.merged(other.stored);
        let stays_forgotten = |one: Self| one.is_forgotten && one.stored.until == stored.until;
        Self { stored, is_forgotten: stays_forgotten(self) || stays_forgotten(other) }
    }
}

impl Disk {
    /// Adds a file to the catalogue of this node.
    pub async fn remember(&self, id: &FileId, stored: Stored) -> Result<(), FilesError> {
        self.update_catalogue(id.prefix(), vec![(*id, stored.into())], Timestamp(0)).await
    }

    /// Returns the entries of the catalogue for one directory.
    pub async fn known(&self, directory: u16) -> Result<Entries, FilesError> {
        let catalogue = Arc::clone(&self.catalogue);
        self.threads.read(move || catalogue.read(directory % DIRECTORIES)).await
    }

    /// Adds entries to one directory of the catalogue, and drops those that have expired at `now`.
    pub(super) async fn update_catalogue(
        &self,
        directory: u16,
        entries: Entries,
        now: Timestamp,
    ) -> Result<(), FilesError> {
        let catalogue = Arc::clone(&self.catalogue);
        self.threads.read(move || catalogue.update(directory, entries, now)).await
    }
}

impl Catalogue {
    pub(super) fn new(data: &Path) -> Self {
        let digests = (0..DIRECTORIES).map(|_| Mutex::default()).collect();
        Self { dir: data.join("catalogue"), digests, suspects: Suspects::new() }
    }

    /// Returns the digest of each directory.
    pub(super) fn digests(&self) -> Result<Vec<u64>, FilesError> {
        let of_directory = |prefix| {
            let mut known = self.lock(prefix);
            match *known {
                Some(known) => Ok(known),
                None => Ok(*known.insert(digest(&self.read(prefix)?))),
            }
        };
        (0..DIRECTORIES).map(of_directory).collect()
    }

    /// Renames the part for one directory if its read fails between two probes of the disk.
    pub(super) fn set_aside_if_unreadable(&self, prefix: u16) -> Result<(), FilesError> {
        let (mut known, probe) = (self.lock(prefix), self.dir.join("probe"));
        probe_disk(&probe)?;
        if self.read(prefix).is_err_and(|error| is_read_error(&error)) {
            probe_disk(&probe)?;
            let file = self.dir.join(directory_name(prefix));
            fs::rename(&file, file.with_extension("damaged")).map_err(io("set aside", &file))?;
            *known = None;
            tracing::warn!(file = %file.display(), "unreadable part of the catalogue set aside");
        }
        Ok(())
    }

    fn read(&self, prefix: u16) -> Result<Entries, FilesError> {
        let file = self.dir.join(directory_name(prefix));
        match record::read(&file).inspect_err(|error| self.suspects.note(&prefix, error))? {
            Read::Valid(entries) => Ok(entries),
            Read::Missing => Ok(Vec::new()),
            Read::Damaged => {
                tracing::warn!(file = %file.display(), "damaged part of the catalogue ignored");
                Ok(Vec::new())
            }
        }
    }

    fn update(&self, prefix: u16, entries: Entries, now: Timestamp) -> Result<(), FilesError> {
        let mut known = self.lock(prefix);
        let before = self.read(prefix)?;
        let mut all: BTreeMap<FileId, CatalogueEntry> = before.iter().copied().collect();
        for (id, new) in entries {
            all.entry(id).and_modify(|old| *old = old.merged(new)).or_insert(new);
        }
        let after: Entries =
            all.into_iter().filter(|(_, it)| !it.stored.has_expired(now)).collect();
        if after != before {
            let file = self.dir.join(directory_name(prefix));
            let fresh = file.with_extension("new");
            super::disk::create_directory(&self.dir)?;
            record::write(&fresh, &after)?;
            fs::rename(&fresh, file).map_err(io("rename", &fresh))?;
        }
        *known = Some(digest(&after));
        Ok(())
    }

    fn lock(&self, prefix: u16) -> MutexGuard<'_, Option<u64>> {
        self.digests[usize::from(prefix)].lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns the digest of entries. A directory with copies of exactly these files has the same one.
pub(super) fn digest(entries: &[(FileId, CatalogueEntry)]) -> u64 {
    let one = |(id, known): &(FileId, CatalogueEntry)| {
        hash(id, &known.stored) ^ u64::from(known.is_forgotten)
    };
    entries.iter().map(one).fold(0, u64::wrapping_add)
}
