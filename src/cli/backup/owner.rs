//! Owner: lets root back up as the user of the node.
//!
//! The nightly backup runs as that user, and could neither read nor delete files of root.

use std::fs::{self, DirBuilder, Metadata, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, PermissionsExt as _, lchown};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use rookery::config::Config;

use crate::cli::installation::paths;
use crate::cli::{Failure, Outcome, cannot};

/// Starts the command anew as the user of the node, if root runs it for a directory of that user.
/// Returns otherwise. The usual directory is first created for that user.
pub(super) fn continue_as_node(dir: &Path, config: &Config) -> Outcome {
    let data = config.nodes.iter().find_map(|node| fs::metadata(&node.data).ok());
    let is_root = rustix::process::geteuid().is_root();
    let Some(node) = data.filter(|data| is_root && data.uid() != 0) else { return Ok(()) };
    let dir = std::path::absolute(dir).map_err(cannot("find", dir))?;
    let owner = || dir.ancestors().find_map(|dir| fs::metadata(dir).ok()).map(|found| found.uid());
    let is_usual = config.file.as_deref().is_some_and(|file| paths::backups_of(file) == dir);
    if is_usual && !dir.exists() && owner() == Some(0) {
        create_for(&dir, &node).map_err(cannot("create", &dir))?;
    }
    if owner() != Some(node.uid()) {
        return Ok(());
    }
    // On Linux, this path also leads to a program in a folder that only root can enter.
    let own = Some(PathBuf::from("/proc/self/exe")).filter(|own| own.exists());
    let program =
        own.map_or_else(std::env::current_exe, Ok).map_err(cannot("find", "rookery".as_ref()))?;
    let mut command = Command::new(program);
    command.arg0("rookery").args(std::env::args_os().skip(1)).uid(node.uid()).gid(node.gid());
    Err(Failure::new(format!(
        "cannot continue as the owner of {}: {}\n  to do: repeat the command with `sudo -u rookery`",
        dir.display(),
        command.exec()
    )))
}

/// Creates a private directory with the owner of another one.
fn create_for(dir: &Path, other: &Metadata) -> io::Result<()> {
    if let Some(parent) = dir.parent().filter(|parent| !parent.exists()) {
        fs::create_dir_all(parent)?;
        fs::set_permissions(parent, Permissions::from_mode(0o755))?;
    }
    DirBuilder::new().mode(0o700).create(dir)?;
    lchown(dir, Some(other.uid()), Some(other.gid()))
}
