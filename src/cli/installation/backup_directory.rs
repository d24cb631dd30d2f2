//! Backup directory: the directory that `rookery setup --backup-to` has chosen on this machine.
//!
//! Promises  no backup fills the system's disk because the chosen one is not mounted.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use rookery::config::FORMER_BACKUP_DIRECTORY;
use serde::{Deserialize, Serialize};

use super::mount::{device, is_mount_point, mount_of};
use super::paths;
use crate::cli::{Failure, Outcome, cannot};

/// File beside the configuration. Earlier versions would refuse a key in `cluster.toml`.
const FILE: &str = "backup-directory.json";

/// Chosen directory.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct BackupDirectory {
    pub(crate) path: PathBuf,
    /// Mount point of its disk at the time of the choice.
    mount: PathBuf,
}

impl BackupDirectory {
    /// Describes an absolute path without symbolic links.
    pub(crate) fn at(path: PathBuf) -> Self {
        Self { mount: mount_of(&path), path }
    }

    /// Returns the choice for a configuration file, if there is one.
    pub(crate) fn read(config: &Path) -> Result<Option<Self>, Failure> {
        let file = config.with_file_name(FILE);
        match fs::read(&file).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?)) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            read => read.map_err(cannot("read", &file)),
        }
    }

    /// Replaces the choice. `None` returns to the usual directory.
    pub(crate) fn store(chosen: Option<&Self>, config: &Path) -> Outcome {
        let file = config.with_file_name(FILE);
        let Some(chosen) = chosen else { return paths::remove(&file) };
        let bytes = serde_json::to_vec(chosen).map_err(io::Error::from);
        paths::write(&file, &bytes.map_err(cannot("write", &file))?, 0o644)
    }

    /// Makes the node warn that its backups no longer go to a directory. `None` ends the warning.
    pub(crate) fn store_former(former: Option<&Path>, config: &Path) -> Outcome {
        let file = config.with_file_name(FORMER_BACKUP_DIRECTORY);
        let Some(former) = former else { return paths::remove(&file) };
        paths::write(&file, format!("{}\n", paths::quoted(former)).as_bytes(), 0o644)
    }

    /// Returns whether the directory exists, on a disk that is mounted as at the time of the choice.
    pub(crate) fn is_present(&self) -> bool {
        is_mount_point(&self.mount) && self.path.is_dir()
    }

    /// Returns whether the directory is on the disk of the system or of its configuration.
    pub(crate) fn is_on_system_disk(&self, config: &Path) -> bool {
        let config = std::path::absolute(config).unwrap_or_else(|_| config.to_owned());
        let disk = device(&mount_of(&self.path));
        [Path::new("/"), &config].iter().any(|it| it.ancestors().find_map(device) == disk)
    }

    /// Returns whether another path, which may not exist yet, is on the same file system.
    pub(crate) fn shares_disk_with(&self, other: &Path) -> bool {
        other.ancestors().find_map(device) == device(&self.mount)
    }

    /// Fails unless a disk is mounted where it was at the time of the choice.
    pub(crate) fn require_mounted(&self) -> Outcome {
        if is_mount_point(&self.mount) {
            return Ok(());
        }
        Err(Failure::new(format!(
            "the disk for the backups is not mounted at {}, so nothing was written\n  to do: mount it, \
             or choose another place with `rookery setup --backup-to`",
            self.mount.display()
        )))
    }
}
