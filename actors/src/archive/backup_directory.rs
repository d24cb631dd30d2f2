//! Backup directory: all backups of one cluster.
//!
//! ```text
//! 2026-03-07T020000Z/   one backup, named after its time
//! files/                content of the files of all backups
//! unfinished/           backup that is being written or deleted
//! rookery.lock          empty; locked by the process that writes here
//! ```
//! A backup gets its name only when all its data is on disk, and loses it before any is deleted.

use std::fs::{self, File, TryLockError};
use std::path::{Path, PathBuf};

use super::file_pool::{FileList, FilePool, POOL, listed};
use super::table_of_contents::CONTENTS;
use super::{
    ArchiveError, Snapshot, check_owner, create_directory, create_file, failed, flush_directory,
    names_in, remove,
};
use crate::files::DIRECTORIES;

const UNFINISHED: &str = "unfinished";
const LOCK: &str = "rookery.lock";
/// Form of a backup's name. `0` stands for any digit.
const NAME: &str = "0000-00-00T000000Z";

/// Locked directory of backups.
pub struct BackupDirectory {
    dir: PathBuf,
    _lock: File,
}

/// Result of [`BackupDirectory::prune`].
#[derive(Debug, Default)]
pub struct PruneReport {
    /// Deleted backups.
    pub deleted: Vec<PathBuf>,
    /// Old backups that stay, because they have more than twice the mailboxes of the newest one.
    pub larger: Vec<PathBuf>,
    /// Damage that has kept unused files from being deleted.
    pub damage: Option<ArchiveError>,
}

/// Returns the backups in a directory, oldest first. An archive or a single backup stands for itself.
pub fn backups_in(dir: &Path) -> Result<Vec<PathBuf>, ArchiveError> {
    let names = names_in(dir)?;
    if has_parts(dir)? {
        return Ok(vec![dir.to_owned()]);
    }

    let dirs = names.iter().filter(|name| is_backup_name(name)).map(|name| dir.join(name));
    dirs.filter_map(|dir| has_parts(&dir).map(|has| has.then_some(dir)).transpose()).collect()
}

/// Returns whether a text has the form of a backup's name.
#[must_use]
pub fn is_backup_name(name: &str) -> bool {
    let fits = |(found, form): (u8, u8)| found == form || form == b'0' && found.is_ascii_digit();
    name.len() == NAME.len() && name.bytes().zip(NAME.bytes()).all(fits)
}

/// Returns whether these names of a directory all belong to backups. True for no names.
#[must_use]
pub fn has_only_backups(names: &[String]) -> bool {
    let is_proof = |name: &String| name == LOCK || is_backup_name(name);
    let is_own = |name: &String| is_proof(name) || [POOL, UNFINISHED].contains(&name.as_str());
    names.is_empty() || names.iter().any(is_proof) && names.iter().all(is_own)
}

/// Returns whether a path has parts of a backup. Fails if it cannot be read, because a restore
/// would otherwise take an older backup without a warning.
fn has_parts(dir: &Path) -> Result<bool, ArchiveError> {
    let has = |part: &str| dir.join(part).try_exists().map_err(failed(dir));
    Ok(!dir.is_file() && (has(CONTENTS)? || has("shard-0")?))
}

impl BackupDirectory {
    /// Creates or opens the directory for the backups of a cluster, and begins an empty backup.
    pub fn open(dir: &Path, cluster: &str) -> Result<Self, ArchiveError> {
        let names = names_in(dir)?;
        let has = |wanted: &str| names.iter().any(|name| name == wanted);
        let is_foreign = !has(LOCK) && (has(POOL) || has(UNFINISHED));
        if is_foreign || has("node.id") || backups_in(dir)? == [dir] {
            return Err(ArchiveError::Occupied(dir.to_owned()));
        }
        if dir.exists() {
            check_owner(dir)?;
        }
        create_directory(dir)?;
        let lock = create_file(&dir.join(LOCK))?;
        lock.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => ArchiveError::Busy(dir.to_owned()),
            TryLockError::Error(error) => failed(&dir.join(LOCK))(error),
        })?;
        let backups = Self { dir: dir.to_owned(), _lock: lock };
        if let Some(Snapshot { contents, .. }) = backups.newest()?
            && contents.cluster != cluster
        {
            return Err(ArchiveError::OtherCluster(dir.to_owned(), contents.cluster));
        }
        remove(&backups.unfinished())?;
        create_directory(&backups.unfinished())?;
        Ok(backups)
    }

    /// Returns the directory of the backup that is being written.
    #[must_use]
    pub fn unfinished(&self) -> PathBuf {
        self.dir.join(UNFINISHED)
    }

    /// Returns the newest backup whose description and list of files are undamaged.
    pub fn newest(&self) -> Result<Option<Snapshot>, ArchiveError> {
        let has_list = |snapshot: &Snapshot| snapshot.file_list().and_then(FileList::check).is_ok();
        let mut dirs = backups_in(&self.dir)?.into_iter().rev();
        Ok(dirs.find_map(|dir| Snapshot::open(&dir).ok().filter(has_list)))
    }

    /// Gives the written backup its name.
    pub fn publish(&self, snapshot: &mut Snapshot, name: &str) -> Result<(), ArchiveError> {
        snapshot.finish()?;
        let dir = self.dir.join(name);
        fs::rename(&snapshot.dir, &dir).map_err(failed(&dir))?;
        snapshot.dir = dir;
        flush_directory(&self.dir)
    }

    /// Deletes the backups before the newest `keep` complete ones, and the files that no backup has.
    ///
    /// A much larger backup stays. A cluster that has lost its data must not displace it.
    pub fn prune(&self, keep: usize, newest: &Snapshot) -> Result<PruneReport, ArchiveError> {
        let (mut pruned, mut complete) = (PruneReport::default(), 1);
        for dir in backups_in(&self.dir)?.into_iter().rev().filter(|dir| *dir != newest.dir) {
            let contents = match Snapshot::open(&dir) {
                Ok(snapshot) => Some(snapshot.contents),
                Err(ArchiveError::Damaged { .. }) => None,
                Err(error) => return Err(error),
            };
            if complete < keep {
                complete += usize::from(contents.is_some_and(|it| it.is_complete()));
            } else if contents.is_some_and(|it| it.is_much_larger_than(&newest.contents)) {
                pruned.larger.push(dir);
            } else {
                fs::rename(&dir, self.unfinished()).map_err(failed(&dir))?;
                flush_directory(&self.dir)?;
                remove(&self.unfinished())?;
                pruned.deleted.push(dir);
            }
        }
        match self.delete_unused_files() {
            Ok(()) => {}
            Err(damage @ ArchiveError::Damaged { .. }) => pruned.damage = Some(damage),
            Err(error) => return Err(error),
        }
        Ok(pruned)
    }

    /// Removes the unfinished backup, and the files that only it has.
    pub fn abandon(&self) -> Result<(), ArchiveError> {
        remove(&self.unfinished())?;
        FilePool::within(&self.dir).abandon()?;
        self.delete_unused_files()
    }

    fn delete_unused_files(&self) -> Result<(), ArchiveError> {
        let mut lists = Vec::new();
        for dir in backups_in(&self.dir)? {
            let snapshot = Snapshot::open(&dir)?;
            // The checksum is at the end of a list, and a deletion cannot be undone.
            snapshot.file_list()?.check()?;
            lists.push(snapshot.file_list()?);
        }
        let pool = FilePool::within(&self.dir);
        (0..DIRECTORIES).try_for_each(|prefix| pool.retain(prefix, &listed(&mut lists, prefix)?))
    }
}

#[cfg(test)]
mod tests {
    use aws_lc_rs::digest::{SHA256, digest};

    use super::*;
    use crate::archive::table_of_contents::tests::sample;
    use crate::archive::{FileListWriter, verify_files};
    use crate::files::{FileId, MediaKey, Stored};

    fn file(content: u8) -> (FileId, Stored) {
        let sha256 = digest(&SHA256, &[content]).as_ref().try_into().unwrap();
        let stored = Stored { size: 1, sha256, blocked: false, ..Stored::BLOCKED };
        (MediaKey::of("cookie").id(&sha256), stored)
    }

    /// Writes the backup of a day with one file, whose content is the day, and prunes to two.
    fn back_up(dir: &Path, day: u8, mailboxes: usize, is_complete: bool) -> PruneReport {
        let backups = BackupDirectory::open(dir, "nest").unwrap();
        let mut snapshot = Snapshot { dir: backups.unfinished(), contents: sample() };
        let ((id, stored), pool) = (file(day), snapshot.pool());
        let mut new = pool.begin().unwrap();
        new.add(&[day]).unwrap();
        assert!(new.finish(&id, &stored).unwrap());
        let mut list = FileListWriter::create(&snapshot.dir).unwrap();
        list.add(&id, &stored).unwrap();
        snapshot.contents.files = Some(list.finish(is_complete).unwrap());
        snapshot.contents.saved[0].mailboxes = mailboxes;
        backups.publish(&mut snapshot, &format!("2026-03-0{day}T020000Z")).unwrap();
        if is_complete { backups.prune(2, &snapshot).unwrap() } else { PruneReport::default() }
    }

    /// Returns the days whose files are in the pool.
    fn pooled(dir: &Path) -> Vec<u8> {
        (1..=9).filter(|day| FilePool::within(dir).path(&file(*day).0).exists()).collect()
    }

    /// Returns the days of the backups, after a check of their files.
    fn days(dir: &Path) -> Vec<u8> {
        let dirs = backups_in(dir).unwrap();
        let snapshots: Vec<Snapshot> =
            dirs.iter().map(|dir| Snapshot::open(dir).unwrap()).collect();
        verify_files(&snapshots, &mut |_, _| ()).unwrap();
        dirs.iter().map(|dir| dir.file_name().unwrap().as_encoded_bytes()[9] - b'0').collect()
    }

    #[test]
    fn only_complete_backups_displace_older_ones_and_their_files() {
        let dir = tempfile::tempdir().unwrap();
        for (day, is_complete) in [(1, true), (2, true), (3, false), (4, false)] {
            back_up(dir.path(), day, 10, is_complete);
        }
        back_up(dir.path(), 5, 10, true);
        assert_eq!(pooled(dir.path()), [2, 3, 4, 5]);
        assert_eq!(days(dir.path()), [2, 3, 4, 5]);
        back_up(dir.path(), 6, 10, true);
        assert_eq!(pooled(dir.path()), [5, 6]);
        assert_eq!(days(dir.path()), [5, 6]);
    }

    #[test]
    fn a_folder_that_only_has_the_name_of_a_backup_stays() {
        let dir = tempfile::tempdir().unwrap();
        let other = dir.path().join("2020-01-01T000000Z");
        fs::create_dir(&other).unwrap();
        (1..=3).for_each(|day| drop(back_up(dir.path(), day, 10, true)));
        assert!(other.exists());
    }

    #[test]
    fn an_unreadable_backup_is_not_skipped() {
        let dir = tempfile::tempdir().unwrap();
        back_up(dir.path(), 1, 10, true);
        // A link to itself is unreadable for root, too.
        let newest = dir.path().join("2026-03-02T020000Z");
        std::os::unix::fs::symlink(&newest, &newest).unwrap();
        assert!(backups_in(dir.path()).unwrap_err().to_string().contains("2026-03-02"));
    }

    #[test]
    fn an_emptied_cluster_does_not_displace_its_backups() {
        let dir = tempfile::tempdir().unwrap();
        for (day, mailboxes) in [(1, 30), (2, 0), (3, 1), (4, 1)] {
            back_up(dir.path(), day, mailboxes, true);
        }
        assert_eq!(days(dir.path()), [1, 3, 4]);
    }

    #[test]
    fn no_file_is_deleted_while_a_kept_list_is_damaged() {
        let dir = tempfile::tempdir().unwrap();
        back_up(dir.path(), 1, 10, true);
        fs::write(dir.path().join("2026-03-01T020000Z/file-list"), [255; 8]).unwrap();
        let pruned = back_up(dir.path(), 2, 10, true);
        assert!(pruned.damage.is_some() && pooled(dir.path()) == [1, 2], "{pruned:?}");
    }

    #[test]
    fn a_directory_of_another_cluster_or_process_or_purpose_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        back_up(dir.path(), 1, 10, true);
        assert!(matches!(
            BackupDirectory::open(dir.path(), "other"),
            Err(ArchiveError::OtherCluster(..))
        ));
        let _running = BackupDirectory::open(dir.path(), "nest").unwrap();
        assert!(matches!(BackupDirectory::open(dir.path(), "nest"), Err(ArchiveError::Busy(_))));
        let home = tempfile::tempdir().unwrap();
        fs::create_dir(home.path().join(UNFINISHED)).unwrap();
        assert!(matches!(
            BackupDirectory::open(home.path(), "nest"),
            Err(ArchiveError::Occupied(_))
        ));
    }
}
