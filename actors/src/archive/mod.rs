//! Archives and backups: a cluster saved as plain files, and data directories made from them.
//!
//! An *archive* is written from the data directories of a stopped cluster (`offline_archive`). A
//! *backup* is read from a running one, by the command `rookery backup`:
//!
//! 1. The leader of each shard gives its newest checkpoint, and from then on its log entries
//!    (`crate::packet::backup`, `shard/worker/backup.rs`). No shard waits for this.
//! 2. The leaders report how their envelopes move. `consistent_cut` chooses a log position for each
//!    shard, so that all shards agree about their envelopes. Each saved log ends there.
//! 3. New files go into the pool that all backups of a directory share (`file_pool`,
//!    `backup_directory`).
//! 4. The description with all checksums is written last (`table_of_contents`).
//!
//! `restore` checks all of it (`verification`), and applies the logs to the checkpoints (`replay`).
//! It can move the mailboxes into another number of shards (`redistribution`).
//! A restored node completes the work at its first start (`restore_state`).
//!
//! ```text
//! archive         description: cluster, time, and the checksum of each part
//! shard-<n>       all keys and values of one shard
//! log-<n>         log entries after them; only in a backup, or for a shard with `lost_values`
//! cluster.toml    configuration; only in a backup
//! audit-<node>.gz audit log of a node, with the checksum of gzip; only in a backup
//! locations       paths of data and backups, with its own checksum; only for a server of `setup`
//! file-list       id and description of each file, in the order of the ids
//! files/<ab>/<id> content of a file; for a backup, in the directory above
//! ```
//! Owns      no state between two calls.
//! Promises  an archive has every confirmed message, if the data directories of a majority of each
//!           shard's replicas are given. A backup has every message that was confirmed before it
//!           began. Damage is refused before any data is written.
//! Never     changes messages. Never overwrites the data of a node that has run.
//! Fails by  an error that names the file, or the shards that are incomplete.

mod backup_directory;
mod consistent_cut;
mod file_pool;
mod lost_values;
mod offline_archive;
mod pair_file;
mod redistribution;
mod replay;
mod restore;
mod restore_state;
mod shard_copy;
mod table_of_contents;
mod verification;

use std::fs::{self, File};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustix::process::geteuid;

use crate::file_system;
use crate::ids::ShardId;
use crate::level::UnknownLevel;
use crate::store::{DiskTrust, StoreError, StoreOptions};

pub use backup_directory::{
    BackupDirectory, PruneReport, backups_in, has_only_backups, is_backup_name,
};
pub use consistent_cut::consistent_cut;
pub use file_pool::{FileList, FileListWriter, FilePool};
pub use offline_archive::{Loss, OfflineArchive, save};
pub use restore::{Restore, Target, is_interrupted, is_restored};
pub(crate) use restore_state::{RestoreState, RestoredCluster};
pub use shard_copy::ShardCopy;
pub use table_of_contents::{Contents, Kind, SavedFiles, SavedShard, Snapshot};
pub use verification::{check_level, verify_files, verify_for_restore, verify_parts};

/// Parts that describe a backup and name its files. `BackupDirectory` needs no others.
pub const INDEX_PARTS: [&str; 2] = [table_of_contents::CONTENTS, file_pool::LIST];

/// Function that gets the numbers of finished and of all shards or files.
pub type Progress<'a> = &'a mut dyn FnMut(u64, u64);

/// Reason why an archive or a backup was not written or not read.
#[derive(Debug, thiserror::Error)]
pub enum ArchiveError {
    /// A file cannot be read or written.
    #[error("{}: {source}", file.display())]
    File {
        /// The file.
        file: PathBuf,
        /// Error of the operating system.
        #[source]
        source: std::io::Error,
    },
    /// The archive or backup is not whole.
    #[error("{} is damaged ({why}); use another copy, or an earlier backup", file.display())]
    Damaged {
        /// The file.
        file: PathBuf,
        /// Cause.
        why: &'static str,
    },
    /// The content of a photo or another file is damaged or missing.
    #[error(
        "{} is damaged or missing; use a copy of the whole directory, or repair it from the running \
         cluster with `rookery backup --to DIR --verify`. `restore --without-damaged-files` leaves it out",
        .0.display()
    )]
    DamagedContent(PathBuf),
    /// A newer program has written the archive or backup.
    #[error("{} was written by a newer version; use that version of rookery", .0.display())]
    Newer(PathBuf),
    /// A directory has neither backups nor an archive.
    #[error(
        "{} has no finished backup or archive; name the directory that `--to` has named",
        .0.display()
    )]
    NothingSaved(PathBuf),
    /// The target has content.
    #[error("{} is not empty; choose another directory, or stop its node and move its content away", .0.display())]
    NotEmpty(PathBuf),
    /// The directory for backups has another purpose.
    #[error("{} has the data of a node, an archive or other files; choose another directory", .0.display())]
    Occupied(PathBuf),
    /// Another process writes to a directory of backups.
    #[error("another backup to {} is running; wait for its end", .0.display())]
    Busy(PathBuf),
    /// A directory has the backups of another cluster.
    #[error("{} has backups of the cluster `{}`; choose another directory", .0.display(), .1)]
    OtherCluster(PathBuf, String),
    /// A directory has no data of a node.
    #[error("{} is no data directory of a node; use the `data` of its [[node]] section", .0.display())]
    NoData(PathBuf),
    /// A restore into a data directory has not ended.
    #[error(
        "a restore into {} was interrupted, or is still running; repeat `rookery restore`",
        .0.display()
    )]
    Unfinished(PathBuf),
    /// Root would leave files that the node or its nightly backup cannot read.
    #[error(
        "{} belongs to another user; run the command as this user, for example `sudo -u rookery …`",
        .0.display()
    )]
    Owner(PathBuf),
    /// The archive would be part of what it saves.
    #[error("{} is inside {}; choose another directory", .0.display(), .1.display())]
    Inside(PathBuf, PathBuf),
    /// The directories belong to different clusters.
    #[error("{} belongs to another cluster than {}", .0.display(), .1.display())]
    Mixed(PathBuf, PathBuf),
    /// Too few replicas of some shards are in the given directories. Confirmed messages may be
    /// missing.
    #[error(
        "confirmed messages of {} shards may be missing, because most of their replicas are in other \
         data directories; add a --data for each present node, or add --incomplete to save what is left",
        .0.len()
    )]
    Incomplete(Vec<ShardId>),
    /// No replica of some shards is in the given directories.
    #[error(
        "no given directory has the shards {}, so all their accounts and groups would be lost; add a \
         --data for each present node, use `rookery backup`, or add --without-shards to accept the loss",
        .0.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ")
    )]
    Absent(Vec<ShardId>),
    /// The directories were copied while other nodes ran.
    #[error(
        "the data directories are from different moments, so messages after the first of them may be \
         missing; add --incomplete to save them, or stop all nodes first"
    )]
    Moments,
    /// The newest replica of a shard in the given directories has unreadable values.
    #[error(
        "shard {0} is damaged; start the nodes and run `rookery verify` to repair it, or add \
         --incomplete to save the rest"
    )]
    Unreadable(ShardId),
    /// The head of a shard is unreadable, and no restore could replace it.
    #[error(
        "the head of shard {0} is damaged; repeat the backup after the shard's next checkpoint, or \
         see \"Damaged state\" in docs/operate/repair.md"
    )]
    LostHead(ShardId),
    /// A data directory cannot be opened or written.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The saved data has a level that this program does not know.
    #[error("cannot restore {}: {}; nothing was written", .0.display(), .1)]
    NewerLevel(PathBuf, UnknownLevel),
}

fn failed(file: &Path) -> impl Fn(std::io::Error) -> ArchiveError + use<> {
    let file = file.to_owned();
    move |source| ArchiveError::File { file: file.clone(), source }
}

fn damaged(file: &Path, why: &'static str) -> ArchiveError {
    ArchiveError::Damaged { file: file.to_owned(), why }
}

/// Opens a part of an archive for reading. A missing part is damage.
fn open_part(file: &Path) -> Result<File, ArchiveError> {
    File::open(file).map_err(|error| match error.kind() {
        std::io::ErrorKind::NotFound => damaged(file, "the file is missing"),
        _ => failed(file)(error),
    })
}

/// Creates or empties a file that only its owner can read.
fn create_file(file: &Path) -> Result<File, ArchiveError> {
    let opened = File::options().write(true).create(true).truncate(true).mode(0o600).open(file);
    opened.map_err(failed(file))
}

/// Creates a directory that only its owner can read, if it does not exist.
fn create_directory(dir: &Path) -> Result<(), ArchiveError> {
    file_system::create_private_directory(dir).map_err(failed(dir))
}

/// Flushes the entries of a directory to disk.
fn flush_directory(dir: &Path) -> Result<(), ArchiveError> {
    file_system::flush_directory(dir).map_err(failed(dir))
}

/// Returns the names in a directory, sorted. A new file system has `lost+found`, which is left out.
fn names_in(dir: &Path) -> Result<Vec<String>, ArchiveError> {
    let items = match fs::read_dir(dir) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(Vec::new()),
        items => items.map_err(failed(dir))?,
    };
    let names = items.map(|item| Ok(item?.file_name().to_string_lossy().into_owned()));
    let mut names = names.collect::<std::io::Result<Vec<_>>>().map_err(failed(dir))?;
    names.retain(|name| name != "lost+found");
    names.sort_unstable();
    Ok(names)
}

/// Deletes a file, or a directory with its content, if it exists.
fn remove(path: &Path) -> Result<(), ArchiveError> {
    let removed = if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) };
    match removed {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(failed(path)(error)),
        _ => Ok(()),
    }
}

/// Refuses root in the directory of another user, also in one that does not exist yet.
pub fn check_owner(dir: &Path) -> Result<(), ArchiveError> {
    let full = std::path::absolute(dir).map_err(failed(dir))?;
    let nearest = full.ancestors().find_map(|dir| fs::metadata(dir).ok());
    let is_of_root = nearest.is_none_or(|found| found.uid() == 0);
    match geteuid().is_root() && !is_of_root {
        true => Err(ArchiveError::Owner(dir.to_owned())),
        false => Ok(()),
    }
}

/// Returns the options to open a data directory that no node uses.
fn options(disk: DiskTrust) -> StoreOptions {
    // The caller gets the same error, and ends.
    let options = StoreOptions::new(Arc::new(|error| tracing::error!(%error, "disk failure")));
    StoreOptions { disk, ..options }
}
