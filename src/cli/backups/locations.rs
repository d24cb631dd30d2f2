//! Locations: the part of a backup that says where its machine kept data and backups.
//!
//! ```text
//! locations   one line of JSON, then its XXH3 checksum as 16 hexadecimal digits
//! ```
//! The table of contents does not list this part, so that earlier versions can read the backup.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use actors::archive::ArchiveError;
use actors::store::Identity;
use rookery::config::{Config, is_of_setup};
use rookery::private_file;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use crate::cli::installation::backup_directory::BackupDirectory;
use crate::cli::installation::mount::mount_of;
use crate::cli::{Failure, Outcome, cannot};

const FILE: &str = "locations";

/// Paths on the machine that made a backup.
#[derive(Serialize, Deserialize)]
pub(crate) struct Locations {
    /// Configuration file.
    pub(crate) config: PathBuf,
    /// Data directory, if the configuration has only one node.
    pub(crate) data: Option<DataLocation>,
    /// Directory of `rookery setup --backup-to`.
    pub(crate) backups: Option<BackupDirectory>,
}

/// Data directory of a node.
#[derive(Serialize, Deserialize)]
pub(crate) struct DataLocation {
    /// Absolute path without symbolic links.
    pub(crate) path: PathBuf,
    /// Mount point of its disk, unless the configuration is on the same one.
    pub(crate) disk: Option<PathBuf>,
    /// Random id in its identity file.
    pub(crate) store_id: String,
}

impl Locations {
    /// Describes this machine. Returns `None` unless `rookery setup` has installed it.
    pub(crate) fn of(config: &Config) -> Option<Self> {
        let file = config.file.clone().filter(|file| is_of_setup(file))?;
        let data = match &config.nodes[..] {
            [node] => DataLocation::of(&node.data, &file),
            _ => None,
        };
        Some(Self { data, backups: BackupDirectory::read(&file).ok().flatten(), config: file })
    }

    /// Adds the part to an unfinished backup.
    pub(crate) fn save(&self, backup: &Path) -> Outcome {
        // JSON cannot hold a path that is not UTF-8, and a restore works without this part.
        let Ok(line) = serde_json::to_string(self) else { return Ok(()) };
        let file = backup.join(FILE);
        private_file::replace(&file, sealed(&line).as_bytes()).map_err(cannot("write", &file))
    }

    /// Reads and checks the part. Returns `None` for a backup without it.
    pub(crate) fn read(backup: &Path) -> Result<Option<Self>, Failure> {
        let file = backup.join(FILE);
        let bytes = match fs::read(&file) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            read => read.map_err(cannot("read", &file))?,
        };
        let text = String::from_utf8_lossy(&bytes);
        let line = text.lines().next().filter(|line| sealed(line).as_bytes() == bytes);
        let line = line.ok_or(ArchiveError::Damaged { file, why: "checksum mismatch" })?;
        Ok(serde_json::from_str(line).ok())
    }
}

impl DataLocation {
    fn of(data: &Path, config: &Path) -> Option<Self> {
        let path = fs::canonicalize(data).ok()?;
        let store_id = Identity::read(&path).ok()??.store_id.to_string();
        let disk = Some(mount_of(&path)).filter(|disk| *disk != mount_of(config));
        Some(Self { path, disk: disk.filter(|disk| disk.parent().is_some()), store_id })
    }
}

fn sealed(line: &str) -> String {
    format!("{line}\n{:016x}\n", xxh3_64(line.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_changed_bit_is_found() {
        let dir = tempfile::tempdir().unwrap();
        assert!(Locations::read(dir.path()).unwrap().is_none());
        let config = PathBuf::from("/etc/rookery/cluster.toml");
        Locations { config: config.clone(), data: None, backups: None }.save(dir.path()).unwrap();
        assert_eq!(Locations::read(dir.path()).unwrap().unwrap().config, config);
        let whole = fs::read(dir.path().join(FILE)).unwrap();
        for bit in 0..whole.len() * 8 {
            let mut changed = whole.clone();
            changed[bit / 8] ^= 1 << (bit % 8);
            fs::write(dir.path().join(FILE), changed).unwrap();
            assert!(Locations::read(dir.path()).is_err(), "bit {bit}");
        }
    }
}
