//! Directories: checks those that `--data` and `--backup-to` name.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use actors::archive::has_only_backups;

use crate::cli::installation::paths::{SERVICE_DATA, quoted};
use crate::cli::{Failure, Outcome, cannot};

/// Folders that the units hide from the node and from its backup.
const HIDDEN: [&str; 6] = ["home", "root", "run/user", "tmp", "var/tmp", "dev"];

/// Returns a directory as an absolute path without symbolic links. Only its last part may be
/// missing. With a `root`, the units below that one must be able to reach it.
pub(super) fn resolve(option: &str, given: &Path, root: Option<&Path>) -> Result<PathBuf, Failure> {
    let refused = |why: String, remedy: &str| {
        Failure::configuration(format!("{option} {}: {why}\n  to do: {remedy}", quoted(given)))
    };
    let full = std::path::absolute(given).map_err(cannot("find", given))?;
    let new = || Some(fs::canonicalize(full.parent()?).ok()?.join(full.file_name()?));
    let dir = fs::canonicalize(&full).ok().or_else(new);
    let dir =
        dir.filter(|dir| dir.is_dir() || !dir.exists() && dir.parent().is_some_and(Path::is_dir));
    let dir = dir.ok_or_else(|| {
        refused("no such directory".to_owned(), "mount the disk, or create the directory")
    })?;
    if dir.to_str().is_none_or(|text| text.contains(|c: char| c.is_control() || "\"\\".contains(c)))
    {
        let why = "the path has a quote, a backslash or an unprintable character";
        return Err(refused(why.to_owned(), "choose another name"));
    }
    let Some(root) = root.filter(|root| dir.starts_with(root)) else { return Ok(dir) };
    let remedy = "mount the disk in another place, such as below /mnt or /srv";
    if let Some(hidden) = HIDDEN.iter().find(|hidden| dir.starts_with(root.join(hidden))) {
        return Err(refused(format!("the service cannot see /{hidden}"), remedy));
    }
    match dir.ancestors().skip(1).take_while(|above| *above != root).find(|above| is_closed(above))
    {
        Some(closed) => Err(refused(cannot_enter(closed), remedy)),
        None => Ok(dir),
    }
}

/// Returns the directory of `--data`. The data directory will be a folder in it.
pub(super) fn for_data(given: &Path, root: Option<&Path>) -> Result<PathBuf, Failure> {
    let dir = resolve("--data", given, root)?;
    if root.is_some_and(|root| dir != root.join(SERVICE_DATA)) && is_closed(&dir) {
        return Err(Failure::configuration(format!(
            "{}\n  to do: run `chmod o+x {}`",
            cannot_enter(&dir),
            quoted(&dir)
        )));
    }
    Ok(dir)
}

/// Refuses a directory with other files than backups, because the user of the node becomes its owner.
pub(super) fn require_only_backups(dir: &Path) -> Outcome {
    let names = fs::read_dir(dir).into_iter().flatten().flatten().map(|it| it.file_name());
    let names = names.map(|name| name.to_string_lossy().into_owned());
    if has_only_backups(&names.filter(|name| name != "lost+found").collect::<Vec<_>>()) {
        return Ok(());
    }
    Err(Failure::configuration(format!(
        "{} has other files than backups\n  to do: use --backup-to {}",
        dir.display(),
        quoted(&dir.join("rookery"))
    )))
}

/// Returns whether only its owner and its group can enter a directory.
fn is_closed(dir: &Path) -> bool {
    fs::metadata(dir).is_ok_and(|it| it.mode() & 0o001 == 0)
}

fn cannot_enter(dir: &Path) -> String {
    format!("the user rookery cannot enter {}", dir.display())
}
