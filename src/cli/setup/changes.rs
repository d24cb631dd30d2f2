//! Changes: the options of `rookery setup` that change single settings of an existing server.

use std::path::{Path, PathBuf};

use serde_json::json;

use super::{Options, address, heartbeat, nightly_backup};
use crate::cli::admin::{AdminClient, AdminOptions};
use crate::cli::backups::schedule;
use crate::cli::installation::{config_file, data_mark, paths, service};
use crate::cli::{Failure, Outcome, cannot, say};

/// Makes each requested change.
pub(super) async fn run(options: &Options, config: &Path) -> Outcome {
    let root = paths::root_of(config);
    if options.update_units {
        update_units(options, root)?;
        if !options.dry_run {
            data_mark::record(&config_file::load(config)?)?;
        }
    }
    let mut key = None;
    let is_asked = options.backup_to.is_some() || options.heartbeat.is_some();
    if is_asked {
        let admin = AdminClient::connect(&AdminOptions::of_file(config)).await?;
        if options.backup_to.is_some() {
            let known = schedule::read(&admin).await?.and_then(|present| present.bucket);
            let destination = nightly_backup::choose(options, config, known.as_ref()).await?;
            if !options.dry_run {
                key = nightly_backup::schedule(options, config, &admin, destination).await?;
            }
        }
        if !options.dry_run {
            heartbeat::set(options, &admin).await?;
        }
    }
    if let Some(new) = options.address {
        address::change(options, config, new).await?;
    }
    if options.dry_run {
        options.tell("nothing was changed");
    }
    if options.json {
        let running = is_asked.then_some(true);
        say(json!({"config": config.to_string_lossy(), "running": running, "backup_key": key}));
    }
    Ok(())
}

/// Returns the configuration of a command without a domain.
pub(super) fn config(options: &Options) -> Result<PathBuf, Failure> {
    let given = match (&options.root, &options.dir) {
        (Some(root), _) => Some(root.join(paths::SERVICE_CONFIG)),
        (None, dir) => dir.as_ref().map(|dir| dir.join("cluster.toml")),
    };
    let config = config_file::or_default(given.as_deref())?;
    std::path::absolute(&config).map_err(cannot("find", &config))
}

fn update_units(options: &Options, root: Option<&Path>) -> Outcome {
    let root =
        root.ok_or_else(|| Failure::configuration("this server has no service, and so no units"))?;
    options.tell(match service::updated_unit(root) {
        None => "ok  the units are up to date",
        Some(_) if options.dry_run => "would update rookery-backup.service",
        Some(_) => service::update_units(root).map(|()| "ok  updated rookery-backup.service")?,
    });
    Ok(())
}
