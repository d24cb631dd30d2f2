//! Archive: a stopped cluster saved as plain files, and data directories made from it.
//!
//! ```text
//! archive         text: cluster, number of shards, and the checksum of each shard's file
//! shard-<n>       all keys and values of one shard
//! ```
//! Owns      no state between two calls.
//! Promises  an archive has every confirmed message, if the data directories of a majority of each
//!           shard's replicas are given. A damaged archive is refused before anything is written.
//! Never     changes messages. Never writes into a directory that has content.
//! Fails by  an error that names the file, or the shards that are incomplete.

mod files;
mod restoring;
mod saving;

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustix::process::geteuid;

use crate::ids::ShardId;
use crate::store::{DiskTrust, StoreError, StoreOptions};

pub use files::{Contents, Saved};
pub use restoring::{Restore, prepare, restore};
pub use saving::save;

/// Function that gets the numbers of finished and of all shards.
pub type Progress<'a> = &'a mut dyn FnMut(usize, usize);

/// Reason why an archive was not written or not read.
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
    /// The archive is not whole.
    #[error("{} is damaged ({why}); use another copy of the archive", file.display())]
    Damaged {
        /// The file.
        file: PathBuf,
        /// Cause.
        why: &'static str,
    },
    /// The target has content.
    #[error("{} is not empty; move its content away, or choose another directory", .0.display())]
    NotEmpty(PathBuf),
    /// A directory has no data of a node.
    #[error("{} is no data directory of a node; use the `data` of its [[node]] section", .0.display())]
    NoData(PathBuf),
    /// Root would leave files that the node cannot read.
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
    /// The directories were copied while other nodes ran.
    #[error(
        "the data directories are from different moments, so messages after the first of them may be \
         missing; add --incomplete to save them, or stop all nodes first"
    )]
    Moments,
    /// The configuration has another number of shards.
    #[error(
        "the archive has {archive} shards; set `cluster.shards` to this number, not to {wanted}"
    )]
    Shards {
        /// Number in the archive.
        archive: u16,
        /// Number in the configuration.
        wanted: u16,
    },
    /// A data directory cannot be opened or written.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// Refuses root in the data directory of another user, also in one that does not exist yet.
fn check_owner(dir: &Path) -> Result<(), ArchiveError> {
    let full = std::path::absolute(dir).map_err(files::failed(dir))?;
    let nearest = full.ancestors().find_map(|dir| std::fs::metadata(dir).ok());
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

#[cfg(test)]
mod tests {
    use std::os::unix::fs::chown;

    use super::*;

    #[test]
    fn root_writes_nothing_for_other_users() {
        let dir = tempfile::tempdir().unwrap();
        check_owner(dir.path()).unwrap();
        if !geteuid().is_root() {
            testbase::skip("only root can give a directory to another user");
            return;
        }
        chown(dir.path(), Some(12_345), None).unwrap();
        for dir in [dir.path(), &dir.path().join("new/data")] {
            assert!(matches!(check_owner(dir), Err(ArchiveError::Owner(_))), "{dir:?}");
        }
    }
}
