//! Local copies: the immutable files of this node, each with a record.
//!
//! ```text
//! files/<ab>/<id>        content
//! files/<ab>/<id>.is     record: the copy exists once this file exists
//! files/<ab>/<id>.new    unfinished record
//! damaged/<id>[.<n>]     damaged copy, with its record
//! ```

use std::collections::BTreeSet;
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use super::directory_digest::Directory;
use super::directory_index::{INDEXES, Index, Line, Listing};
use super::error::io;
use super::fault_injection::{Faults, Step};
use super::gc::is_abandoned;
use super::id::{DIRECTORIES, FileId, directory_name};
use super::read_errors::Suspects;
use super::record::{self, Read, Record, Stored, delete, flush_directory, watched};
use super::{FilesError, Totals};
use crate::clock;
use crate::ids::Timestamp;

/// All copies of one node.
pub(super) struct Copies {
    files: PathBuf,
    indexes: PathBuf,
    damaged: PathBuf,
    directories: Vec<Mutex<Directory>>,
    /// Number of copies that were found damaged since the start.
    found_damaged: AtomicU64,
    pub(super) suspects: Suspects<FileId>,
    faults: Faults,
}

impl Copies {
    pub(super) fn new(media: &Path, faults: Faults) -> Self {
        Self {
            files: media.join("files"),
            indexes: media.join(INDEXES),
            damaged: media.join("damaged"),
            directories: (0..DIRECTORIES).map(|_| Mutex::default()).collect(),
            found_damaged: AtomicU64::new(0),
            suspects: Suspects::new(),
            faults,
        }
    }

    /// Returns the path of a file's content.
    pub(super) fn path(&self, id: &FileId) -> PathBuf {
        self.files.join(directory_name(id.prefix())).join(id.to_string())
    }

    /// Returns the record of a file, or `None` if this node has no copy.
    pub(super) fn get(&self, id: &FileId) -> Result<Option<Record>, FilesError> {
        match self.read_record(id)? {
            Read::Valid(record) => Ok(Some(record)),
            Read::Missing if self.damaged.join(id.to_string()).exists() => {
                Err(FilesError::Damaged { id: *id })
            }
            Read::Missing => Ok(None),
            Read::Damaged => {
                // The record can be replaced meanwhile. The locked read decides.
                self.present(id, &mut *self.directory(id.prefix())?)?;
                Err(FilesError::Damaged { id: *id })
            }
        }
    }

    /// Stores the complete and flushed file `from`, which keeps its name, too. If the file is
    /// already stored, only its expiry date grows.
    pub(super) fn insert(
        &self,
        id: &FileId,
        record: Record,
        from: &Path,
    ) -> Result<Stored, FilesError> {
        let (path, mut directory) = (self.path(id), self.directory(id.prefix())?);
        let present = self.present(id, &mut directory)?;
        let before = present.as_ref().map(|present| present.stored);
        let is_outdated =
            before.is_some_and(|old| old.is_tombstone() && old.until < record.stored.until);
        if let Some(present) = present.filter(|_| !is_outdated) {
            return self.grow(id, &mut directory, present, record.stored.until);
        }
        self.create_directory(id.prefix())?;
        // A file without a record remains if the node stopped between the next two steps.
        delete(&path)?;
        self.faults.pass(Step::LinkFile)?;
        // The second name keeps the upload until the record exists. Some file systems have no
        // second names. There, a node that stops between the two steps loses the upload.
        fs::hard_link(from, &path)
            .or_else(|_| fs::rename(from, &path))
            .map_err(io("store", &path))?;
        self.write(id, &mut directory, before.as_ref(), &record)?;
        Ok(record.stored)
    }

    /// Moves the expiry date of a file forward.
    pub(super) fn keep(&self, id: &FileId, until: Timestamp) -> Result<Stored, FilesError> {
        let mut directory = self.directory(id.prefix())?;
        let present = self.present(id, &mut directory)?.filter(|it| !it.stored.is_tombstone());
        let present = present.ok_or(FilesError::NoFile { id: *id })?;
        self.grow(id, &mut directory, present, until)
    }

    /// Adopts a later expiry date or a block from another node.
    pub(super) fn merge(&self, id: &FileId, other: Stored) -> Result<(), FilesError> {
        if other.blocked {
            return self.remove(id, other);
        }
        let mut directory = self.directory(id.prefix())?;
        let present = self.present(id, &mut directory)?.filter(|it| !it.stored.blocked);
        let Some(present) = present else { return Ok(()) };
        let stored = present.stored.merged(other);
        self.replace(id, &mut directory, present, stored).map(|_| ())
    }

    fn grow(
        &self,
        id: &FileId,
        directory: &mut Directory,
        present: Record,
        until: Timestamp,
    ) -> Result<Stored, FilesError> {
        if present.stored.blocked {
            return Err(FilesError::Blocked { id: *id });
        }
        let stored = Stored { until: present.stored.until.max(until), ..present.stored };
        self.replace(id, directory, present, stored)
    }

    /// Changes the description of a file, if it differs.
    fn replace(
        &self,
        id: &FileId,
        directory: &mut Directory,
        present: Record,
        stored: Stored,
    ) -> Result<Stored, FilesError> {
        if stored != present.stored {
            let record = Record { stored, blocks: present.blocks };
            self.write(id, directory, Some(&present.stored), &record)?;
        }
        Ok(stored)
    }

    /// Deletes the content of a file, and leaves a block or a tombstone. A copy that expires after
    /// the tombstone stays.
    pub(super) fn remove(&self, id: &FileId, mark: Stored) -> Result<(), FilesError> {
        let mut directory = self.directory(id.prefix())?;
        let before = self.present(id, &mut directory)?.map(|record| record.stored);
        let stored = before.map_or(mark, |before| before.merged(mark));
        if !stored.blocked {
            return Ok(());
        }
        if before != Some(stored) {
            self.create_directory(id.prefix())?;
            let record = Record { stored, blocks: Vec::new() };
            self.write(id, &mut directory, before.as_ref(), &record)?;
        }
        for aside in self.names_aside(id).collect::<Vec<_>>() {
            delete(&aside)?;
            delete(&record_path(&aside))?;
        }
        delete(&self.path(id))
    }

    /// Deletes the copy of a file, if its description fits. Returns whether it did.
    pub(super) fn delete_if(
        &self,
        id: &FileId,
        fits: impl FnOnce(&Stored) -> bool,
    ) -> Result<bool, FilesError> {
        let (path, mut directory) = (self.path(id), self.directory(id.prefix())?);
        match self.present(id, &mut directory)? {
            Some(record) if fits(&record.stored) => {
                delete(&record_path(&path))?;
                directory.replace(id, Some(&record.stored), None);
                self.index(id.prefix()).append(&Line::Deleted(*id));
                delete(&path)?;
                directory.modified = self.modified(id.prefix());
                Ok(true)
            }
            _ => Ok(false),
        }
    }

    /// Moves a damaged copy to the directory `damaged`. Returns the error for the reader. `is_same`
    /// returns whether the damage is in the file with this path, and not in an earlier one.
    pub(super) fn set_aside(
        &self,
        id: &FileId,
        reason: &'static str,
        is_same: impl FnOnce(&Path) -> bool,
    ) -> FilesError {
        let moved = self.directory(id.prefix()).and_then(|mut directory| {
            let is_same = is_same(&self.path(id));
            if is_same { self.move_aside(id, reason, &mut directory) } else { Ok(()) }
        });
        moved.err().unwrap_or(FilesError::Damaged { id: *id })
    }

    /// Deletes files without a record that were not changed for a day.
    pub(super) fn clean(&self, prefix: u16) -> Result<(), FilesError> {
        let _directory = self.lock(prefix);
        let dir = self.files.join(directory_name(prefix));
        let names: BTreeSet<String> = names(&dir)?.into_iter().collect();
        for name in &names {
            let file = dir.join(name);
            let has_record = name.ends_with(".is") || names.contains(&format!("{name}.is"));
            if !has_record && is_abandoned(&file) {
                delete(&file)?;
            }
        }
        Ok(())
    }

    fn read_record(&self, id: &FileId) -> Result<Read<Record>, FilesError> {
        record::read(&record_path(&self.path(id)))
            .inspect_err(|error| self.suspects.note(id, error))
    }

    /// Returns the record of a file in a locked directory. Sets a damaged one aside.
    fn present(
        &self,
        id: &FileId,
        directory: &mut Directory,
    ) -> Result<Option<Record>, FilesError> {
        match self.read_record(id)? {
            Read::Valid(record) => Ok(Some(record)),
            Read::Missing => Ok(None),
            Read::Damaged => {
                self.move_aside(id, "damaged record", directory)?;
                Ok(None)
            }
        }
    }

    fn move_aside(
        &self,
        id: &FileId,
        reason: &'static str,
        directory: &mut Directory,
    ) -> Result<(), FilesError> {
        // The next access reads the directory again.
        directory.is_loaded = false;
        self.faults.pass(Step::SetAside)?;
        let path = self.path(id);
        let to = match self.names_aside(id).count() {
            0 => self.damaged.join(id.to_string()),
            n => self.damaged.join(format!("{id}.{n}")),
        };
        // The record comes first, because the copy exists while its record exists.
        for (from, to) in [(record_path(&path), record_path(&to)), (path, to)] {
            match fs::rename(&from, &to) {
                Err(error) if error.kind() != ErrorKind::NotFound => {
                    return Err(io("set aside", &from)(error));
                }
                _ => {}
            }
        }
        self.found_damaged.fetch_add(1, Ordering::Relaxed);
        tracing::warn!(file = %id, reason, "copy of a file set aside");
        Ok(())
    }

    /// Returns the names of all damaged copies of a file.
    fn names_aside(&self, id: &FileId) -> impl Iterator<Item = PathBuf> {
        let names = std::iter::once(id.to_string()).chain((1..).map(move |n| format!("{id}.{n}")));
        let paths = names.map(|name| self.damaged.join(name));
        paths.take_while(|path| path.exists() || record_path(path).exists())
    }

    /// Returns a lower limit of the expiry dates in a directory.
    pub(super) fn earliest(&self, prefix: u16) -> Option<Timestamp> {
        self.lock(prefix).earliest
    }

    /// Returns the totals of the directories that were read since the start.
    pub(super) fn totals(&self) -> Totals {
        let mut totals =
            Totals { damaged: self.found_damaged.load(Ordering::Relaxed), ..Totals::default() };
        for prefix in 0..DIRECTORIES {
            let directory = self.lock(prefix);
            totals.files += directory.files;
            totals.bytes += directory.bytes;
        }
        totals
    }

    /// Writes the record of a file durably and atomically.
    fn write(
        &self,
        id: &FileId,
        directory: &mut Directory,
        before: Option<&Stored>,
        record: &Record,
    ) -> Result<(), FilesError> {
        // After a failure, the next access reads the directory again.
        directory.is_loaded = false;
        let (path, dir) = (self.path(id), self.files.join(directory_name(id.prefix())));
        let fresh = path.with_extension("new");
        let out = record::write(&fresh, record)?;
        self.faults.pass(Step::FlushRecord)?;
        watched(|| out.sync_all()).map_err(io("flush", &fresh))?;
        self.faults.pass(Step::RenameRecord)?;
        fs::rename(&fresh, record_path(&path)).map_err(io("rename", &fresh))?;
        self.faults.pass(Step::FlushDirectory)?;
        flush_directory(&dir)?;
        directory.is_loaded = true;
        directory.replace(id, before, Some(&record.stored));
        self.index(id.prefix()).append(&Line::Stored(*id, record.stored));
        directory.modified = self.modified(id.prefix());
        Ok(())
    }

    /// Returns the modification time of a directory, or `None` if the directory is gone.
    fn modified(&self, prefix: u16) -> Option<SystemTime> {
        fs::metadata(self.files.join(directory_name(prefix))).and_then(|it| it.modified()).ok()
    }

    fn create_directory(&self, prefix: u16) -> Result<(), FilesError> {
        let dir = self.files.join(directory_name(prefix));
        match fs::create_dir(&dir) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(()),
            created => {
                created.map_err(io("create directory", &dir))?;
                flush_directory(&self.files)
            }
        }
    }

    fn lock(&self, prefix: u16) -> MutexGuard<'_, Directory> {
        let directory = &self.directories[usize::from(prefix % DIRECTORIES)];
        directory.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns the path of the record that belongs to a file or an upload.
pub(super) fn record_path(path: &Path) -> PathBuf {
    let mut path = path.as_os_str().to_owned();
    path.push(".is");
    path.into()
}

/// Returns the ids of the records among the names of a directory.
fn with_record(names: &[String]) -> impl Iterator<Item = FileId> {
    names.iter().filter_map(|name| name.strip_suffix(".is")?.parse().ok())
}

/// Returns the names in a directory, or none if the directory does not exist.
pub(super) fn names(dir: &Path) -> Result<Vec<String>, FilesError> {
    let items = match fs::read_dir(dir) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        items => items.map_err(io("list", dir))?,
    };
    let names = items.map(|item| Ok(item?.file_name().to_string_lossy().into_owned()));
    names.collect::<std::io::Result<_>>().map_err(io("list", dir))
}

/// Returns whether a data directory has a stored file, also if the media service is off. Blocks.
pub fn has_stored(data: &Path) -> std::io::Result<bool> {
    let files = data.join("media").join("files");
    if !files.try_exists()? {
        return Ok(false);
    }
    for directory in fs::read_dir(files)? {
        for file in fs::read_dir(directory?.path())? {
            let file = file?.path();
            if file.extension().is_none() && record_path(&file).try_exists()? {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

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

    /// Returns the ids of all files of a directory that have a record. Reads no record.
    pub(super) fn ids(&self, prefix: u16) -> Result<Vec<FileId>, FilesError> {
        Ok(with_record(&names(&self.files.join(directory_name(prefix)))?).collect())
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
    fn directory(&self, prefix: u16) -> Result<MutexGuard<'_, Directory>, FilesError> {
        let mut directory = self.lock(prefix);
        if !directory.is_loaded
            || directory.files > 0 && directory.modified != self.modified(prefix)
        {
            self.load(prefix, &mut directory)?;
        }
        Ok(directory)
    }

    fn index(&self, prefix: u16) -> Index {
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
        for id in with_record(&names) {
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
