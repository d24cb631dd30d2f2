//! Fallback: puts the proven program back if the machine stops before the new one has proven itself.
//!
//! A copy of the proven program lies beside the installed one, and a drop-in of the node's unit
//! renames it before each start. The lock of the running command keeps it from doing so.

use std::fs;
use std::path::{Path, PathBuf};

use super::installation::{Installation, LOCK, copy, flush_folder_of};
use super::saved_version::SavedVersion;
use crate::cli::setup::{self, service};
use crate::cli::{Outcome, cannot};

/// Drop-in, below the root of the system. It exists from before the swap to the end of the step.
const DROP_IN: &str = "etc/systemd/system/rookery@.service.d/upgrade.conf";

/// Returns whether a step has begun to change the service of a configuration, and has not ended.
pub(crate) fn is_unfinished(config: &Path) -> bool {
    setup::root_of(config).is_some_and(|root| root.join(DROP_IN).exists())
}

pub(super) fn install(here: &Installation, present: &SavedVersion) -> Outcome {
    let (lock, fallback) = (here.folder(LOCK), path(here));
    copy(&present.program(), &fallback, 0o755)?;
    let [lock, fallback, program] = [&lock, &fallback, &here.program].map(|it| it.display());
    let text = format!(
        "# `rookery upgrade` removes this file at its end. After an interruption, the earlier program returns.\n\
         [Service]\nExecStartPre=-+flock --nonblock \"{lock}\" mv \"{fallback}\" \"{program}\"\n"
    );
    setup::write(&here.root.join(DROP_IN), text.as_bytes(), 0o644)?;
    service::reload_units()
}

/// Puts the proven program back, unless a start of the node has done that. Needs no free space.
pub(super) fn fall_back(here: &Installation) -> Outcome {
    if path(here).exists() {
        fs::rename(path(here), &here.program).map_err(cannot("replace", &here.program))?;
    }
    flush_folder_of(&here.program)
}

pub(super) fn remove(here: &Installation) -> Outcome {
    for file in [path(here), here.root.join(DROP_IN)].iter().filter(|file| file.exists()) {
        fs::remove_file(file).map_err(cannot("delete", file))?;
        flush_folder_of(file)?;
    }
    service::reload_units()
}

fn path(here: &Installation) -> PathBuf {
    here.program.with_file_name(".rookery-fallback")
}
