//! Last error: the reason why the node of a server of `setup` has stopped, for `rookery status`.
//!
//! The file is beside the audit log, because the data directory can be the cause.

use std::fs;
use std::path::PathBuf;
use std::time::UNIX_EPOCH;

use rookery::config::{Config, is_of_setup};

use super::paths;
use crate::cli::Outcome;

/// Error with which a node has exited.
pub(crate) struct LastError {
    pub(crate) message: String,
    /// Time of the exit, in milliseconds since the Unix epoch.
    pub(crate) at_ms: u64,
}

/// Runs the node, and records its error. The earlier one is deleted first.
pub(crate) fn record(config: &Config, node: impl FnOnce() -> Outcome) -> Outcome {
    let Some(file) = file_of(config) else { return node() };
    // The log has the error, too, so a full or read-only disk must not replace it by another one.
    let _stays = paths::remove(&file);
    node().inspect_err(|failure| {
        let _unrecorded = paths::write(&file, failure.message.as_bytes(), 0o600);
    })
}

/// Returns the error, unless the node has started since.
pub(crate) fn read(config: &Config) -> Option<LastError> {
    let file = file_of(config)?;
    let at = fs::metadata(&file).ok()?.modified().ok()?.duration_since(UNIX_EPOCH).ok()?;
    Some(LastError { message: fs::read_to_string(file).ok()?, at_ms: at.as_secs() * 1_000 })
}

fn file_of(config: &Config) -> Option<PathBuf> {
    config.file.as_deref().filter(|file| config.nodes.len() == 1 && is_of_setup(file))?;
    Some(config.admin.audit_log.as_ref()?.with_file_name("last-error.txt"))
}
