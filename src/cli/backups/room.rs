//! Room: the disk space that a backup may take, without the reserves of a node on the same disk.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use actors::store::free_bytes;
use rookery::config::{Config, Storage, disk_size};

use crate::cli::output::size;
use crate::cli::{Failure, Outcome};

/// Space on the disk of one directory.
#[derive(Debug, Clone)]
pub(crate) struct Room {
    dir: PathBuf,
    /// Space that must stay free, in bytes.
    floor: u64,
}

impl Room {
    /// Leaves the reserve for messages. Volumes can share their space invisibly, so it counts on each disk.
    pub(crate) fn for_scratch(dir: &Path, config: Option<&Config>) -> Self {
        let storage = config.map_or_else(Storage::default, |config| config.storage.clone());
        // A node that has reached its reserve goes on only with a quarter more.
        Self { dir: dir.to_owned(), floor: storage.reserve(dir) / 4 * 5 }
    }

    /// Also leaves the reserve for files, on the disk of a node.
    pub(crate) fn for_backups(dir: &Path, config: Option<&Config>) -> Self {
        let for_messages = Self::for_scratch(dir, config).floor;
        let device = |path: &Path| fs::metadata(path).ok().map(|found| found.dev());
        let is_shared =
            |config: &&Config| config.nodes.iter().any(|it| device(&it.data) == device(dir));
        let for_files = config.filter(is_shared).map(|config| config.media.free_min);
        let for_files = for_files.filter(|free_min| Some(*free_min) < disk_size(dir));
        Self { dir: dir.to_owned(), floor: for_messages.max(for_files.unwrap_or_default()) }
    }

    /// Fails unless the disk can take these further bytes.
    pub(crate) fn require(&self, bytes: u64) -> Outcome {
        match free_bytes(&self.dir) {
            Some(free) if free < self.floor.saturating_add(bytes) => Err(Failure::new(format!(
                "no room for the backup: the disk of {} has {} free, of which {} stay for the chat, \
                 and the backup needs at least {} more\n  to do: back up to another disk or to a \
                 bucket (`rookery setup --backup-to URL`), or free some space",
                self.dir.display(),
                size(free),
                size(self.floor),
                size(bytes.max(1)),
            ))),
            _ => Ok(()),
        }
    }
}
