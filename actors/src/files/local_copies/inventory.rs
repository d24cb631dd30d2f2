//! Inventory: finds the copies of a directory, in its index if that is current, or else in their records.

use std::sync::MutexGuard;
use std::time::{Duration, SystemTime};

use super::{Copies, names};
use crate::clock;
use crate::files::directory_digest::Directory;
use crate::files::directory_index::{Index, Line, Listing};
use crate::files::{DIRECTORIES, FileId, FilesError, Stored, directory_name};

/// Age from which a modification time differs from that of any later change, on all file systems.
const DISTINCT_AFTER: Duration = Duration::from_secs(3);

impl Copies {
    /// Returns all files of a directory.
    pub(crate) fn list(&self, prefix: u16) -> Result<Vec<(FileId, Stored)>, FilesError> {
        self.load(prefix, &mut self.lock(prefix))
    }

    /// Returns all files of a directory whose records are readable, and renews its index.
    pub(crate) fn list_checked(&self, prefix: u16) -> Result<Vec<(FileId, Stored)>, FilesError> {
        self.read_records(prefix, &mut self.lock(prefix))
    }

    /// Returns the digest of each directory. Directories with the same files have the same digest.
    /// Stamps the indexes of quiet directories, so that the next start can use them.
    pub(crate) fn digests(&self) -> Result<Vec<u64>, FilesError> {
        let now = SystemTime::UNIX_EPOCH + Duration::from_millis(clock::wall().0);
        let digest = |prefix| {
            let mut directory = self.directory(prefix)?;
            let is_quiet = directory.modified.is_some_and(|at| at + DISTINCT_AFTER < now);
            if is_quiet && !directory.is_stamped && !directory.is_incomplete {
                self.index(prefix).append(&Line::Stamp(directory.stamp()));
                directory.is_stamped = true;
            }
            Ok(directory.digest)
        };
        (0..DIRECTORIES).map(digest).collect()
    }

    /// Locks a directory. Reads it at the first call, and again if another program has changed it,
    /// and may have deleted copies.
    pub(super) fn directory(&self, prefix: u16) -> Result<MutexGuard<'_, Directory>, FilesError> {
        let mut directory = self.lock(prefix);
        if !directory.is_loaded
            || directory.files > 0 && directory.modified != self.modified(prefix)
        {
            self.load(prefix, &mut directory)?;
        }
        Ok(directory)
    }

    pub(super) fn index(&self, prefix: u16) -> Index {
        Index::new(&self.indexes, prefix)
    }

    /// Returns the files of a locked directory, and renews its summary.
    fn load(
        &self,
        prefix: u16,
        directory: &mut Directory,
    ) -> Result<Vec<(FileId, Stored)>, FilesError> {
        let index = self.index(prefix);
        let Some(Listing { files, stamp, needs_rewrite }) = index.read() else {
            return self.read_records(prefix, directory);
        };
        let listed = Directory { modified: self.modified(prefix), ..Directory::of(&files) };
        let expected = if directory.is_loaded { Some(directory.stamp()) } else { stamp };
        if directory.is_incomplete || expected != Some(listed.stamp()) {
            return self.read_records(prefix, directory);
        }
        if needs_rewrite {
            index.rewrite(&files);
        }
        *directory = Directory { is_stamped: stamp == expected && !needs_rewrite, ..listed };
        Ok(files)
    }

    /// Reads all records of a directory. Sets copies aside that have no content or a
    /// damaged record.
    fn read_records(
        &self,
        prefix: u16,
        directory: &mut Directory,
    ) -> Result<Vec<(FileId, Stored)>, FilesError> {
        let modified = self.modified(prefix);
        let mut names = names(&self.files.join(directory_name(prefix)))?;
        names.sort_unstable();
        let (mut found, mut is_incomplete) = (Vec::new(), false);
        for id in names.iter().filter_map(|name| name.strip_suffix(".is")?.parse().ok()) {
            let record = match self.present(&id, directory) {
                Ok(Some(record)) => record,
                Ok(None) => continue,
                // The others of the directory stay in use.
                Err(error) => {
                    tracing::warn!(file = %id, %error, "file skipped");
                    is_incomplete = true;
                    continue;
                }
            };
            if record.stored.blocked || names.binary_search(&id.to_string()).is_ok() {
                found.push((id, record.stored));
            } else {
                self.move_aside(&id, "missing content", directory)?;
            }
        }
        *directory = Directory { modified, is_incomplete, ..Directory::of(&found) };
        found.sort_unstable_by_key(|(id, _)| *id);
        self.index(prefix).rewrite(&found);
        Ok(found)
    }
}
