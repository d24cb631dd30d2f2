//! Layout: the paths of an installation, as a service of the system or in one directory.

use std::fs::{DirBuilder, File, Permissions};
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};

use super::Options;
use crate::cli::{Failure, Outcome, cannot};

/// Configuration of a service, below the root of the system.
pub(super) const SERVICE_CONFIG: &str = "etc/rookery/cluster.toml";
/// Local backups of a service, below the root of the system.
const SERVICE_BACKUPS: &str = "var/backups/rookery";
/// Local backups beside any other configuration.
const BACKUPS: &str = "backups";

/// Absolute paths of an installation.
pub(super) struct Layout {
    /// Root of the system; `None` without a service.
    pub(super) root: Option<PathBuf>,
    /// The running program.
    pub(super) program: PathBuf,
    pub(super) config: PathBuf,
    /// Data directory, or with a service the directory above it.
    pub(super) data: PathBuf,
    pub(super) audit_log: PathBuf,
    pub(super) backups: PathBuf,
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

impl Layout {
    /// Returns the data directory of a node.
    pub(super) fn data_of(&self, node: &str) -> PathBuf {
        if self.root.is_some() { self.data.join(node) } else { self.data.clone() }
    }

    pub(super) fn of(options: &Options) -> Result<Self, Failure> {
        let can_install =
            rustix::process::geteuid().is_root() && Path::new("/run/systemd/system").is_dir();
        let system = (can_install && options.dir.is_none()).then(|| PathBuf::from("/"));
        let root = options.root.clone().or(system);
        let base =
            root.as_deref().or(options.dir.as_deref()).unwrap_or(options.domain.name.as_ref());
        let base = std::path::absolute(base).map_err(cannot("find", base))?;
        let paths = match root {
            Some(_) => {
                [SERVICE_CONFIG, "var/lib/rookery", "var/log/rookery/audit.jsonl", SERVICE_BACKUPS]
            }
            None => ["cluster.toml", "data", "audit.jsonl", BACKUPS],
        };
        let [config, data, audit_log, backups] = paths.map(|path| base.join(path));
        let program = std::env::current_exe().map_err(cannot("find", "rookery".as_ref()))?;
        Ok(Self { root: root.and(Some(base)), program, config, data, audit_log, backups })
    }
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

/// Returns a path as one word of a shell.
pub(super) fn quoted(path: &Path) -> String {
    let text = path.to_string_lossy();
    if text.chars().all(|c| c.is_alphanumeric() || "/._-".contains(c)) {
        text.into_owned()
    } else {
        format!("'{}'", text.replace('\'', r"'\''"))
    }
}
