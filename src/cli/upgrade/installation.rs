//! Installation: the service on this machine, with its program and the folder of its upgrades.

use std::fs::{self, DirBuilder, File};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rookery::admin::ClusterView;

use super::node::Node;
use super::saved_version::{CONFIG, EARLIER};
use crate::cli::installation::{paths, service};
use crate::cli::{Failure, cannot};

/// Folder of the upgrades, below the root of the system. The user of the node must not write there,
/// because root runs its programs.
const FOLDER: &str = "var/lib/rookery-upgrade";
/// File in that folder that a running command has locked.
pub(super) const LOCK: &str = "lock";

/// Service that one command has locked.
pub(super) struct Installation {
    pub(super) root: PathBuf,
    pub(super) config: PathBuf,
    /// Program that the unit of the node starts, without symbolic links.
    pub(super) program: PathBuf,
    pub(super) node: Node,
    _lock: File,
}

impl Installation {
    /// Finds the service of a configuration. `patience` limits each wait for its node.
    pub(super) fn open(config: &Path, patience: Duration) -> Result<Self, Failure> {
        let service = paths::root_of(config).and_then(|root| Some((root, service::program(root)?)));
        let (root, program) = service.ok_or_else(|| {
            Failure::configuration(format!(
                "{} belongs to no service of systemd\n  to do: see \"By hand\" in docs/operate/upgrade.md",
                config.display()
            ))
        })?;
        let folder = root.join(FOLDER);
        let lock = DirBuilder::new().recursive(true).mode(0o700).create(&folder);
        let lock = lock.and_then(|()| File::create(folder.join(LOCK))).map_err(|error| {
            Failure::new(format!(
                "cannot write to {}: {error}\n  to do: run the command with sudo",
                folder.display()
            ))
        })?;
        lock.try_lock().map_err(|_| {
            Failure::new("another upgrade is running on this machine; wait for its end")
        })?;
        Ok(Self {
            program: fs::canonicalize(&program).map_err(cannot("find", &program))?,
            node: Node::of(root, [config.to_owned(), folder.join(EARLIER).join(CONFIG)], patience)?,
            root: root.to_owned(),
            config: config.to_owned(),
            _lock: lock,
        })
    }

    /// Returns the text of the present configuration.
    pub(super) fn config_text(&self) -> Result<String, Failure> {
        fs::read_to_string(&self.config).map_err(cannot("read", &self.config))
    }

    /// Returns a path in the folder of the upgrades.
    pub(super) fn folder(&self, name: &str) -> PathBuf {
        self.root.join(FOLDER).join(name)
    }

    /// Returns a path of the program that the node runs. A package can have replaced the installed
    /// one since its start.
    pub(super) fn running_program(&self, view: &ClusterView) -> PathBuf {
        let pid = view.nodes.iter().find(|it| it.name == self.node.name).and_then(|it| it.pid);
        let replaced = PathBuf::from(format!("{} (deleted)", self.program.display()));
        let running = pid.map(|pid| PathBuf::from(format!("/proc/{pid}/exe")));
        running
            .filter(|link| fs::read_link(link).is_ok_and(|target| target == replaced))
            .unwrap_or_else(|| self.program.clone())
    }
}

/// Deletes a folder with its files, if it exists.
pub(super) fn clear(folder: &Path) -> Result<(), Failure> {
    if folder.exists() {
        fs::remove_dir_all(folder).map_err(cannot("delete", folder))
    } else {
        Ok(())
    }
}

/// Copies a file atomically and durably.
pub(super) fn copy(from: &Path, to: &Path, mode: u32) -> Result<(), Failure> {
    paths::write(to, &fs::read(from).map_err(cannot("read", from))?, mode)
}

/// Makes the present names in the folder of a file durable.
pub(super) fn flush_folder_of(file: &Path) -> Result<(), Failure> {
    let folder = file.parent().unwrap_or(file);
    File::open(folder).and_then(|it| it.sync_all()).map_err(cannot("flush", folder))
}
