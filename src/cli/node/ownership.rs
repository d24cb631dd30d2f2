//! Ownership: names the `chown` that repairs the files of another user, as after a start as root.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use rookery::config::Config;
use rustix::process::{getegid, geteuid};

use crate::cli::Failure;
use crate::cli::installation::paths::quoted;

/// Permissions with which every user can read and write a file.
const OPEN_TO_ALL: u32 = 0o006;
/// Depth of the search below the data directory. It leaves out single photos, which can be millions.
const DEPTH_MAX: usize = 3;

/// Adds cause and remedy to the failure of a node, if another user owns some of its files.
pub(super) fn explain(mut failure: Failure, config: &Config, name: &str) -> Failure {
    let data = config.node(name).ok().map(|(_, node)| &node.data);
    let paths = data.into_iter().chain(&config.admin.audit_log).filter(|_| !geteuid().is_root());
    for path in paths {
        failure.message.extend(advice(path, geteuid().as_raw(), getegid().as_raw()));
    }
    failure
}

/// Returns the lines for a file or directory that is not entirely the user's.
fn advice(path: &Path, user: u32, group: u32) -> Option<String> {
    // `chown -R` does not follow a symbolic link.
    let path = fs::canonicalize(path).ok()?;
    let (file, owner) = foreign_file(&path, user, DEPTH_MAX)?;
    let [owner_name, user] = [owner, user].map(|id| name_in("/etc/passwd", id));
    // Another user than root is probably the right one.
    let other_way =
        if owner == 0 { String::new() } else { format!("start it as {owner_name}, or ") };
    Some(format!(
        "\n  {} belongs to the user {owner_name}, but the node runs as {user}\n  to do: \
         {other_way}run `sudo chown -R {user}:{} {}`",
        file.display(),
        name_in("/etc/group", group),
        quoted(&path)
    ))
}

/// Returns the first path that belongs to another user, with its owner.
fn foreign_file(path: &Path, user: u32, depth: usize) -> Option<(PathBuf, u32)> {
    let found = fs::symlink_metadata(path).ok()?;
    if found.uid() != user && found.mode() & OPEN_TO_ALL != OPEN_TO_ALL {
        return Some((path.to_owned(), found.uid()));
    }
    let depth = depth.checked_sub(1).filter(|_| found.is_dir())?;
    let entries = fs::read_dir(path).ok()?.flatten().filter(|it| it.file_name() != "lost+found");
    entries.map(|entry| entry.path()).find_map(|entry| foreign_file(&entry, user, depth))
}

/// Returns the name of a user or group, or else its number.
fn name_in(table: &str, id: u32) -> String {
    let (text, id) = (fs::read_to_string(table).unwrap_or_default(), id.to_string());
    let line = text.lines().find(|line| line.split(':').nth(2) == Some(&id));
    line.and_then(|line| line.split(':').next()).unwrap_or(&id).to_owned()
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn a_file_of_another_user_is_named_with_the_chown() {
        let dir = tempfile::tempdir().unwrap();
        let data = fs::canonicalize(dir.path()).unwrap();
        fs::set_permissions(&data, fs::Permissions::from_mode(0o777)).unwrap();
        fs::create_dir(data.join("lost+found")).unwrap();
        assert_eq!(advice(&data, 54_321, 54_322), None);
        rookery::private_file::replace(&data.join("progress"), b"").unwrap();
        assert_eq!(advice(&data, geteuid().as_raw(), 0), None);
        let text = advice(&data, 54_321, 54_322).unwrap();
        assert!(text.contains("/progress belongs to the user"), "{text}");
        assert!(
            text.ends_with(&format!("`sudo chown -R 54321:54322 {}`", quoted(&data))),
            "{text}"
        );
    }
}
