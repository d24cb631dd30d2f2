//! Configuration file: finds, reads and edits it.

use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::fs::{MetadataExt, fchown};
use std::path::{Path, PathBuf};

use rookery::config::{Config, is_of_setup};
use toml_edit::{DocumentMut, Item};

use crate::cli::{Failure, Outcome, cannot};

/// Configuration of the cluster that `rookery dev` starts by default.
pub(crate) const OF_DEV: &str = "data/dev/cluster.toml";
/// Configuration of a service.
const OF_SERVICE: &str = "/etc/rookery/cluster.toml";

/// Returns the file in `ROOKERY_CONFIG`, or that of `dev`, of `setup --dir .`, or of the service.
pub(crate) fn find() -> Option<PathBuf> {
    let named = std::env::var_os("ROOKERY_CONFIG").filter(|file| !file.is_empty());
    let usual = [
        Some(OF_DEV),
        Some("cluster.toml").filter(|file| is_of_setup(file.as_ref())),
        Some(OF_SERVICE),
    ];
    named
        .map(PathBuf::from)
        .or_else(|| usual.into_iter().flatten().map(PathBuf::from).find(|it| it.exists()))
}

/// Returns the given file, or else the default one.
pub(crate) fn or_default(given: Option<&Path>) -> Result<PathBuf, Failure> {
    given.map(Path::to_owned).or_else(find).ok_or_else(|| {
        Failure::configuration(format!(
            "neither {OF_DEV} nor {OF_SERVICE} exists; add --config cluster.toml"
        ))
    })
}

/// Reads a configuration as a node does. Errors name file, line and key.
pub(crate) fn load(path: &Path) -> Result<Config, Failure> {
    let is_private =
        std::fs::File::open(path).is_err_and(|it| it.kind() == ErrorKind::PermissionDenied);
    let remedy = if is_private { "\n  to do: run the command with sudo" } else { "" };
    Config::load(path).map_err(|error| Failure::configuration(format!("{error}{remedy}")))
}

/// Reads a valid configuration for an edit that keeps its comments.
pub(crate) fn document(file: &Path) -> Result<DocumentMut, Failure> {
    let text = fs::read_to_string(file).map_err(cannot("read", file))?;
    text.parse().map_err(|_| Failure::new("the configuration has changed"))
}

/// Returns the failure after an edit, if no service can restart the node.
pub(crate) fn restart_needed() -> Failure {
    Failure::new("the node still has its old settings\n  to do: restart it, and repeat the command")
}

/// Returns the place of a setting such as `admin.token`. `Item::None` removes the setting.
pub(crate) fn item<'a>(file: &'a mut DocumentMut, key: &str) -> &'a mut Item {
    key.split('.').fold(file.as_item_mut(), |table, name| &mut table[name])
}

/// Replaces an existing file by a valid text. Its owner and its permissions stay.
pub(crate) fn replace(file: &Path, text: &str) -> Outcome {
    Config::parse("the changed configuration", text)
        .map_err(|it| Failure::configuration(it.to_string()))?;
    write(file, text).map_err(|error| {
        Failure::new(format!(
            "cannot change {}: {error}\n  to do: run the command as root",
            file.display()
        ))
    })
}

/// Replaces a file atomically. Keeps its owner and its permissions.
pub(crate) fn write(file: &Path, text: &str) -> io::Result<()> {
    let file = fs::canonicalize(file)?;
    let before = fs::metadata(&file)?;
    rookery::private_file::replace_with(&file, text.as_bytes(), |new| {
        fchown(new, Some(before.uid()), Some(before.gid()))?;
        new.set_permissions(before.permissions())
    })
}
