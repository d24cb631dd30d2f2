//! Data mark: a file beside the configuration, by which a single node remembers that it has had data.
//!
//! In a cluster, the other nodes remember this. A single node whose disk is not mounted would
//! otherwise create an empty server.

use std::fs;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;

use actors::store::Identity;
use rookery::config::{Config, is_of_setup};

use super::mount::{is_mount_point, mount_of};
use super::paths::{self, quoted};
use crate::cli::{Failure, Outcome};

const FILE: &str = "has-data";
/// Text of the file. The mount point of the data follows.
const TEXT: &str = "The node does not start without its data, which is on the disk at ";
/// Time between two looks at a data directory that the node is about to create.
const LOOK_EVERY: Duration = Duration::from_millis(50);

/// Returns whether a data directory belongs to a node. A damaged one does, too.
pub(crate) fn has_data(data: &Path) -> bool {
    !matches!(Identity::read(data), Ok(None))
}

/// Writes the mark, if a single server of `setup` has data.
pub(crate) fn record(config: &Config) -> Outcome {
    let Some((file, data)) = file_and_data(config).filter(|(_, data)| has_data(data)) else {
        return Ok(());
    };
    let mount = mount_of(data);
    if recorded_mount(file).as_ref() == Some(&mount) {
        return Ok(());
    }
    paths::write(&mark_of(file), format!("{TEXT}{}\n", mount.display()).as_bytes(), 0o644)
}

/// Writes the mark for a starting node, at its first start as soon as it has created its data.
/// A service cannot write beside its configuration, so `setup` and `upgrade` do that for it.
#[expect(clippy::disallowed_methods, reason = "no event reports that the data was created")]
pub(crate) fn record_at_start(config: &Config) {
    let Some((_, data)) = file_and_data(config) else { return };
    let (config, data) = (config.clone(), data.to_owned());
    let _left_to_setup = thread::Builder::new().spawn(move || {
        while !has_data(&data) {
            thread::sleep(LOOK_EVERY);
        }
        record(&config)
    });
}

/// Fails if the data directory belongs on a disk that is not mounted. A restore would otherwise
/// write to the system's disk, and vanish when the other one returns.
pub(crate) fn require_disk(config: &Config) -> Outcome {
    let mount = file_and_data(config)
        .and_then(|(file, data)| recorded_mount(file).filter(|mount| data.starts_with(mount)));
    match mount.filter(|mount| !is_mount_point(mount)) {
        Some(mount) => Err(Failure::new(format!(
            "the disk of the data is not mounted at {}\n  to do: mount it, and start the node. If it \
             is lost, mount a new one there, or give `rookery setup --restore` another `--data DIR`",
            mount.display()
        ))),
        None => Ok(()),
    }
}

/// Fails if a server with the mark lacks its data.
pub(crate) fn require_data(config: &Config) -> Outcome {
    let is_missing = |(file, data): &(&Path, &Path)| is_set(file) && !has_data(data);
    let Some((file, data)) = file_and_data(config).filter(is_missing) else { return Ok(()) };
    require_disk(config)?;
    Err(Failure::new(format!(
        "the data of this server is missing in {}, so the node does not start\n  to do: mount its \
         disk, or restore a backup with `rookery setup --restore`. To begin again without any \
         account, delete {}",
        data.display(),
        quoted(&mark_of(file))
    )))
}

/// Returns whether the server of a configuration file has had data.
pub(crate) fn is_set(config: &Path) -> bool {
    mark_of(config).exists()
}

/// Deletes the mark of an earlier server.
pub(crate) fn remove(config: &Path) -> Outcome {
    paths::remove(&mark_of(config))
}

fn recorded_mount(config: &Path) -> Option<PathBuf> {
    let text = fs::read_to_string(mark_of(config)).ok()?;
    Some(text.strip_prefix(TEXT)?.trim_end_matches('\n').into())
}

fn mark_of(config: &Path) -> PathBuf {
    config.with_file_name(FILE)
}

fn file_and_data(config: &Config) -> Option<(&Path, &Path)> {
    let file = config.file.as_deref().filter(|file| config.is_single() && is_of_setup(file))?;
    Some((file, &config.nodes[0].data))
}
