//! Default configuration: the file that commands use without `--config`.

use std::path::{Path, PathBuf};

use super::Failure;

/// Configuration of the cluster that `rookery dev` starts by default.
pub(crate) const OF_DEV: &str = "data/dev/cluster.toml";
/// Configuration of a service.
const OF_SERVICE: &str = "/etc/rookery/cluster.toml";
/// Start of a configuration that `rookery setup` has written.
pub(crate) const SETUP_MARK: &str = "# Written by `rookery setup`.";

/// Returns the file in `ROOKERY_CONFIG`, or that of `dev`, of `setup --dir .`, or of the service.
pub(crate) fn find() -> Option<PathBuf> {
    let named = std::env::var_os("ROOKERY_CONFIG").filter(|file| !file.is_empty());
    let is_of_setup =
        |file: &&str| std::fs::read_to_string(file).is_ok_and(|text| text.contains(SETUP_MARK));
    let usual = [Some(OF_DEV), Some("cluster.toml").filter(is_of_setup), Some(OF_SERVICE)];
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
