//! Layout: the paths of an installation, as a service of the system or in one directory.

use std::path::{Path, PathBuf};

use super::{Options, directories};
use crate::cli::installation::paths::{
    BACKUPS, Layout, SERVICE_BACKUPS, SERVICE_CONFIG, SERVICE_DATA,
};
use crate::cli::{Failure, cannot};

impl Layout {
    /// Returns the data directory of a node.
    pub(super) fn data_of(&self, node: &str) -> PathBuf {
        match (&self.chosen_data, &self.root) {
            (Some(chosen), _) => chosen.join(node),
            (None, Some(_)) => self.data.join(node),
            (None, None) => self.data.clone(),
        }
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
                [SERVICE_CONFIG, SERVICE_DATA, "var/log/rookery/audit.jsonl", SERVICE_BACKUPS]
            }
            None => ["cluster.toml", "data", "audit.jsonl", BACKUPS],
        };
        let [config, data, audit_log, backups] = paths.map(|path| base.join(path));
        let program = std::env::current_exe().map_err(cannot("find", "rookery".as_ref()))?;
        let root = root.and(Some(base));
        let chosen = options.data.as_deref().map(|dir| directories::for_data(dir, root.as_deref()));
        Ok(Self {
            root,
            program,
            config,
            data,
            chosen_data: chosen.transpose()?,
            audit_log,
            backups,
        })
    }
}
