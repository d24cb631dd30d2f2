//! Default configuration: the file that commands use without `--config`.

use std::path::{Path, PathBuf};

use rookery::config::is_of_setup;

use super::Failure;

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
