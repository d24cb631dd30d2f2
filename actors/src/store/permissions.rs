//! File permissions: keep other users of the machine from reading messages and passwords.

use std::fs;
use std::io;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::Path;

use rustix::fs::Mode;

use super::damaged_data;

/// Permissions of the group and of all other users.
const OTHERS: u32 = 0o077;
const DIRECTORY: u32 = 0o700;
const FILE: u32 = 0o600;

/// Makes this process create only private files and directories. sled and raft-engine choose other
/// permissions, so the limit applies to the whole process.
pub(super) fn create_private_files() {
    rustix::process::umask(Mode::RWXG | Mode::RWXO);
}

/// Corrects the permissions of the data directory and of all files that a node writes in it. Earlier
/// versions have created them with the permissions of the system. A failure is only logged.
pub(super) fn correct(data: &Path) {
    let mut done = Corrections::default();
    done.visit(data);
    for item in fs::read_dir(data).into_iter().flatten().flatten() {
        if is_own(&item.file_name().to_string_lossy()) {
            done.visit_all(&item.path());
        }
    }
    if done.files > 0 {
        tracing::info!(files = done.files, "other users could read files of this node: corrected");
    }
    if let Some(error) = done.error {
        tracing::warn!(
            %error,
            data = %data.display(),
            "other users may read files of this node: correct their owner and permissions"
        );
    }
}

/// Returns whether a node writes this file or directory in its data directory.
fn is_own(name: &str) -> bool {
    let known = ["node.id", "births", "progress", "LOCK", "journal", "state"];
    known.contains(&name.trim_end_matches(".new")) || damaged_data::number(name).is_some()
}

#[derive(Default)]
struct Corrections {
    files: usize,
    /// First failure.
    error: Option<String>,
}

impl Corrections {
    fn visit_all(&mut self, path: &Path) {
        self.visit(path);
        for item in fs::read_dir(path).into_iter().flatten().flatten() {
            // Files outside the data directory, behind a link, belong to someone else.
            match item.file_type() {
                Ok(found) if found.is_dir() => self.visit_all(&item.path()),
                Ok(found) if found.is_file() => self.visit(&item.path()),
                _ => {}
            }
        }
    }

    fn visit(&mut self, path: &Path) {
        match make_private(path) {
            Ok(changed) => self.files += usize::from(changed),
            Err(error) => {
                self.error.get_or_insert_with(|| format!("{}: {error}", path.display()));
            }
        }
    }
}

/// Removes the permissions of other users. Returns whether there were any.
fn make_private(path: &Path) -> io::Result<bool> {
    let found = fs::metadata(path)?;
    let is_ours = found.is_dir() || found.is_file();
    if !is_ours || found.mode() & OTHERS == 0 {
        return Ok(false);
    }
    if found.uid() != rustix::process::geteuid().as_raw() {
        return Err(io::Error::other("the file belongs to another user"));
    }
    let most = if found.is_dir() { DIRECTORY } else { FILE };
    fs::set_permissions(path, fs::Permissions::from_mode(found.mode() & most))?;
    Ok(true)
}
