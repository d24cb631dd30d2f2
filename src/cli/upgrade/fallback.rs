//! Fallback: puts the proven program back if the machine stops before the new one has proven itself.
//!
//! A copy of the proven program lies beside the installed one, and a drop-in of the node's unit
//! renames it before each start. The lock of the running command keeps it from doing so.

use std::fs;
use std::path::PathBuf;

use super::installation::{Installation, LOCK, copy, flush_folder_of};
use super::saved_version::SavedVersion;
use crate::cli::installation::{paths, service};
use crate::cli::{Outcome, cannot};

pub(super) fn install(here: &Installation, present: &SavedVersion) -> Outcome {
    let (lock, fallback) = (here.folder(LOCK), path(here));
    copy(&present.program(), &fallback, 0o755)?;
    let [lock, fallback, program] = [&lock, &fallback, &here.program].map(|it| it.display());
    let text = format!(
        "# `rookery upgrade` removes this file at its end. After an interruption, the earlier program returns.\n\
         [Service]\nExecStartPre=-+flock --nonblock \"{lock}\" mv \"{fallback}\" \"{program}\"\n"
    );
    paths::write(&here.root.join(service::UPGRADE_DROP_IN), text.as_bytes(), 0o644)?;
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
    for file in
        [path(here), here.root.join(service::UPGRADE_DROP_IN)].iter().filter(|file| file.exists())
    {
        fs::remove_file(file).map_err(cannot("delete", file))?;
        flush_folder_of(file)?;
    }
    service::reload_units()
}

fn path(here: &Installation) -> PathBuf {
    here.program.with_file_name(".rookery-fallback")
}
