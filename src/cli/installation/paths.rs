//! Paths: the usual places of a server's files, and the way to write them.

use std::fs::{DirBuilder, File, Permissions};
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};

use crate::cli::{Outcome, cannot};

/// Configuration of a service, below the root of the system.
pub(crate) const SERVICE_CONFIG: &str = "etc/rookery/cluster.toml";
/// Directory above the usual data directories of a service, below the root of the system.
pub(crate) const SERVICE_DATA: &str = "var/lib/rookery";
/// Local backups of a service, below the root of the system.
pub(crate) const SERVICE_BACKUPS: &str = "var/backups/rookery";
/// Local backups beside any other configuration.
pub(crate) const BACKUPS: &str = "backups";

/// Absolute paths of an installation.
pub(crate) struct Layout {
    /// Root of the system; `None` without a service.
    pub(crate) root: Option<PathBuf>,
    /// The running program.
    pub(crate) program: PathBuf,
    pub(crate) config: PathBuf,
    /// Data directory, or with a service the directory above it.
    pub(crate) data: PathBuf,
    /// Directory of `--data`, which has the data directory instead.
    pub(crate) chosen_data: Option<PathBuf>,
    pub(crate) audit_log: PathBuf,
    pub(crate) backups: PathBuf,
}

/// Returns the root of the system, if a configuration is that of a service.
pub(crate) fn root_of(config: &Path) -> Option<&Path> {
    config.ancestors().nth(3).filter(|_| config.ends_with(SERVICE_CONFIG))
}

/// Returns the usual directory for the local backups of a configuration.
pub(crate) fn backups_of(config: &Path) -> PathBuf {
    let config = std::path::absolute(config).unwrap_or_else(|_| config.to_owned());
    root_of(&config)
        .map_or_else(|| config.with_file_name(BACKUPS), |root| root.join(SERVICE_BACKUPS))
}

/// Writes a file atomically and durably, with its directory.
pub(crate) fn write(file: &Path, content: &[u8], mode: u32) -> Outcome {
    let directory = file.parent().unwrap_or(file);
    let set_mode = |new: &File| new.set_permissions(Permissions::from_mode(mode));
    let created = DirBuilder::new().recursive(true).mode(0o755).create(directory);
    created
        .and_then(|()| rookery::private_file::replace_with(file, content, set_mode))
        .map_err(cannot("write", file))
}

/// Creates a private directory, unless it exists. Everybody can enter the new ones above it.
pub(crate) fn create_directory(dir: &Path) -> Outcome {
    let new: Vec<&Path> = dir.ancestors().skip(1).take_while(|above| !above.exists()).collect();
    // The umask must not close them.
    let open = |above: &&Path| std::fs::set_permissions(above, Permissions::from_mode(0o755));
    let created = DirBuilder::new().recursive(true).mode(0o700).create(dir);
    created.and_then(|()| new.iter().try_for_each(open)).map_err(cannot("create", dir))
}

/// Deletes a file, if it exists.
pub(crate) fn remove(file: &Path) -> Outcome {
    match std::fs::remove_file(file) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(()),
        removed => removed.map_err(cannot("delete", file)),
    }
}

/// Returns a path as one word of a shell.
pub(crate) fn quoted(path: &Path) -> String {
    let text = path.to_string_lossy();
    if text.chars().all(|c| c.is_alphanumeric() || "/._-".contains(c)) {
        text.into_owned()
    } else {
        format!("'{}'", text.replace('\'', r"'\''"))
    }
}
