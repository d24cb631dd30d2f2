//! Saved version: a copy of the program, the configuration and the units of this machine.
//!
//! The folder `present` has the version that a running step replaces. After an upgrade, it becomes
//! `earlier`. A folder counts only with its description, which is written last and deleted first.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use rookery::admin::ClusterView;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::installation::{Installation, clear, copy, flush_folder_of};
use super::release;
use crate::cli::installation::{config_file, paths, service};
use crate::cli::{Failure, Outcome, cannot};

const PRESENT: &str = "present";
pub(super) const EARLIER: &str = "earlier";
const DESCRIPTION: &str = "version-1.json";
const PROGRAM: &str = "rookery";
pub(super) const CONFIG: &str = "cluster.toml";

/// Direction of a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Direction {
    Forward,
    Back,
}

/// Complete copy.
#[derive(Serialize, Deserialize)]
pub(super) struct SavedVersion {
    #[serde(skip)]
    folder: PathBuf,
    pub(super) version: String,
    /// Highest level that the program is known to read. `None` if its node was down.
    level: Option<u8>,
    /// Direction of the step that has replaced this version.
    pub(super) left: Direction,
}

impl SavedVersion {
    /// Copies a program, with the configuration and the units as they are now.
    pub(super) fn save(
        here: &Installation,
        program: &Path,
        view: Option<&ClusterView>,
        left: Direction,
    ) -> Result<Self, Failure> {
        let folder = here.folder(PRESENT);
        clear(&folder)?;
        copy(program, &folder.join(PROGRAM), 0o700)?;
        copy(&here.config, &folder.join(CONFIG), 0o600)?;
        for unit in service::UNITS.iter().filter(|unit| here.root.join(unit).exists()) {
            copy(&here.root.join(unit), &folder.join(flat(unit)), 0o600)?;
        }
        let running = view.and_then(|view| here.node.version(view)).map(str::to_owned);
        let version = running
            .or_else(|| release::version_of(program).ok())
            .unwrap_or_else(|| "unknown".to_owned());
        let level =
            view.and_then(|view| view.level.as_ref()).map(|it| it.next.unwrap_or(it.current));
        let saved = Self { folder, version, level, left };
        paths::write(&saved.folder.join(DESCRIPTION), json!(saved).to_string().as_bytes(), 0o600)?;
        flush_folder_of(&saved.folder)?;
        Ok(saved)
    }

    /// Returns the version that an unfinished step has saved.
    pub(super) fn present(here: &Installation) -> Option<Self> {
        Self::read(here.folder(PRESENT))
    }

    /// Returns the version from before the last upgrade.
    pub(super) fn earlier(here: &Installation) -> Option<Self> {
        Self::read(here.folder(EARLIER))
    }

    fn read(folder: PathBuf) -> Option<Self> {
        let saved = serde_json::from_slice(&fs::read(folder.join(DESCRIPTION)).ok()?).ok()?;
        Some(Self { folder, ..saved })
    }

    pub(super) fn program(&self) -> PathBuf {
        self.folder.join(PROGRAM)
    }

    /// Returns the text of the saved configuration.
    pub(super) fn config(&self) -> Result<String, Failure> {
        let file = self.folder.join(CONFIG);
        fs::read_to_string(&file).map_err(cannot("read", &file))
    }

    /// Returns the level of the data, if this version cannot read it.
    pub(super) fn unknown_level(&self, view: &ClusterView) -> Option<u8> {
        let (known, level) = (self.level?, view.level.as_ref()?.current);
        (level > known).then_some(level)
    }

    pub(super) fn keep_as_earlier(self, here: &Installation) -> Outcome {
        let earlier = here.folder(EARLIER);
        delete(&earlier)?;
        fs::rename(&self.folder, &earlier).map_err(cannot("move", &self.folder))?;
        flush_folder_of(&earlier)
    }

    pub(super) fn delete(&self) -> Outcome {
        delete(&self.folder)
    }

    pub(super) fn restore_program(&self, here: &Installation) -> Outcome {
        copy(&self.program(), &here.program, 0o755)
    }

    /// Puts each unit back. One that did not exist then stays.
    pub(super) fn restore_units(&self, here: &Installation) -> Outcome {
        for unit in service::UNITS {
            let (saved, installed) = (self.folder.join(flat(unit)), here.root.join(unit));
            if saved.exists() && fs::read(&saved).ok() != fs::read(&installed).ok() {
                copy(&saved, &installed, 0o644)?;
            }
        }
        service::reload_units()
    }

    /// Puts the configuration back. One with later edits stays beside it.
    pub(super) fn restore_config(&self, here: &Installation) -> Outcome {
        let (saved, edited) = (self.config()?, here.config_text()?);
        if saved == edited {
            return Ok(());
        }
        let aside = here.config.with_extension("toml.replaced");
        paths::write(&aside, edited.as_bytes(), 0o600)?;
        config_file::write(&here.config, &saved).map_err(cannot("write", &here.config))?;
        tell!(
            "{} is as version {} had it. The replaced file is {}; it differs in: {}",
            here.config.display(),
            self.version,
            aside.display(),
            changed_keys(&saved, &edited)
        );
        Ok(())
    }
}

fn delete(folder: &Path) -> Outcome {
    let description = folder.join(DESCRIPTION);
    if description.exists() {
        fs::remove_file(&description).map_err(cannot("delete", &description))?;
        flush_folder_of(&description)?;
    }
    clear(folder)
}

/// Returns the name of the copy of a unit.
fn flat(unit: &str) -> String {
    unit.replace('/', "_")
}

/// Returns the keys of the lines that only one of two files has. The values can be secrets.
fn changed_keys(one: &str, other: &str) -> String {
    let [one, other] =
        [one, other].map(|text| text.lines().map(str::trim).collect::<BTreeSet<_>>());
    let is_key = |key: &&str| key.chars().all(|c| c.is_ascii_lowercase() || "._".contains(c));
    let keys =
        one.symmetric_difference(&other).filter_map(|line| Some(line.split_once('=')?.0.trim()));
    let keys: BTreeSet<&str> = keys.filter(is_key).collect();
    if keys.is_empty() { "other lines".to_owned() } else { Vec::from_iter(keys).join(", ") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_differences_of_two_files_have_no_values() {
        let saved = "[auth]\ntoken_secret = 'one'\nlogin = true\nold_secrets = [\n]";
        let edited =
            "[auth]\ntoken_secret = 'two'\nlogin = true\nold_secrets = [\n'b25l=='\n]\nnew = 1";
        assert_eq!(changed_keys(saved, edited), "new, token_secret");
    }
}
