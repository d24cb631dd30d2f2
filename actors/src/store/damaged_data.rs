//! Damaged data: set aside under another name, never deleted, and can be put back.
//!
//! ```text
//! journal.damaged-<n>    the directory `journal`
//! state.damaged-<n>      the directory `state`, or one database of it
//! ```
//! A journal and the checkpoints that were set aside with it have the same number. Version 0.1.0
//! could give the checkpoints a higher one.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::{MetadataExt as _, chown};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use super::StoreError;
use super::durable_file::flush_directory;
use super::error::io;
use super::identity::{self, Identity};
use super::incarnations::{self, IncarnationStore, Incarnations, KnownDirectory, marked_directory};
use super::permissions::create_private_files;
use super::size::size;

const JOURNAL: &str = "journal.damaged-";
const STATE: &str = "state.damaged-";

/// Data that was set aside together.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DamagedData {
    /// Names of the directories in the data directory. The first one names the whole.
    pub parts: Vec<String>,
    /// Size of all files, in bytes.
    pub bytes: u64,
    /// Time of the last change of the data.
    pub written: SystemTime,
}

/// Result of `restore_data`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RestoreOutcome {
    /// Data that is in use again.
    pub data: DamagedData,
    /// Directories that were in use before, and are set aside now.
    pub replaced: Vec<PathBuf>,
}

/// Returns the number in the name of a directory that was set aside.
pub(super) fn number(name: &str) -> Option<u64> {
    let number = name.strip_prefix(JOURNAL).or_else(|| name.strip_prefix(STATE));
    number.and_then(|number| number.parse().ok())
}

/// Returns the highest number of all data that was set aside, or 0.
pub(super) fn highest(data: &Path) -> Result<u64, StoreError> {
    Ok(names(data)?.iter().filter_map(|name| number(name)).max().unwrap_or(0))
}

/// Sets the directory `state` or one of its databases aside. Returns the new path.
pub(super) fn set_state_aside(data: &Path, state: &Path) -> Result<PathBuf, StoreError> {
    let to = data.join(format!("{STATE}{}", highest(data)? + 1));
    fs::rename(state, &to).map_err(io("set aside", state))?;
    Ok(to)
}

/// Sets journal and checkpoints aside. Returns their new paths.
pub(super) fn set_all_aside(data: &Path) -> Result<Vec<PathBuf>, StoreError> {
    let (highest, mut moved) = (highest(data)?, Vec::new());
    // After a crash between the two steps, the journal follows its checkpoints.
    let (state, journal) = (data.join("state"), data.join(format!("{JOURNAL}{highest}")));
    let begun = highest > 0 && !exists(&state)? && !exists(&journal)?;
    let number = if begun { highest } else { highest + 1 };
    // The journal comes last. While it is in place, the next start repeats this step.
    for (name, aside) in [("state", STATE), ("journal", JOURNAL)] {
        let (from, to) = (data.join(name), data.join(format!("{aside}{number}")));
        if exists(&from)? {
            fs::rename(&from, &to).map_err(io("set aside", &from))?;
            moved.push(to);
        }
    }
    flush_directory(data)?;
    Ok(moved)
}

/// Returns all data that was set aside. The data with the last change comes last.
pub fn data_set_aside(data: &Path) -> Result<Vec<DamagedData>, StoreError> {
    let names = names(data)?;
    let numbers = |prefix: &str| -> BTreeSet<u64> {
        let numbers = names.iter().filter_map(|name| name.strip_prefix(prefix));
        numbers.filter_map(|number| number.parse().ok()).collect()
    };
    let (journals, mut states) = (numbers(JOURNAL), numbers(STATE));
    let mut all = Vec::new();
    for journal in &journals {
        let belongs = |state: &u64| {
            let is_database = data.join(format!("{STATE}{state}/db")).is_file();
            !is_database && (state == journal || !journals.contains(state))
        };
        let state = states.range(*journal..).copied().find(belongs);
        states.retain(|other| Some(*other) != state);
        let parts = [Some(format!("{JOURNAL}{journal}")), state.map(|n| format!("{STATE}{n}"))];
        all.push(DamagedData::measured(data, parts.into_iter().flatten().collect())?);
    }
    for state in states {
        all.push(DamagedData::measured(data, vec![format!("{STATE}{state}")])?);
    }
    all.sort_by_key(|aside| aside.written);
    Ok(all)
}

impl DamagedData {
    fn measured(data: &Path, parts: Vec<String>) -> Result<Self, StoreError> {
        let (mut bytes, mut written) = (0, SystemTime::UNIX_EPOCH);
        for path in parts.iter().map(|part| data.join(part)) {
            let size = size(&path).map_err(io("read the sizes in", &path))?;
            bytes += size.bytes;
            written = written.max(size.written);
        }
        Ok(Self { parts, bytes, written })
    }
}

/// Puts data back that was set aside: the data with the last change, or with this name. Sets the
/// present data aside instead. The node must not run.
pub fn restore_data(data: &Path, name: Option<&str>) -> Result<RestoreOutcome, StoreError> {
    create_private_files();
    let _lock = identity::lock(data)?;
    let mut outdated = None;
    for aside in data_set_aside(data)?.into_iter().rev() {
        let first = data.join(&aside.parts[0]);
        if name.is_some_and(|name| name != aside.parts[0]) {
            continue;
        }
        if !aside.parts[0].starts_with(JOURNAL) {
            // Checkpoints from before a replaced journal are outdated, too.
            if outdated.is_none() {
                return put_back(data, aside);
            }
            continue;
        }
        if let Some(incarnations) = incarnations_of(data, &first)? {
            // Must precede the move. A start between the two sets the data aside again, and loses
            // nothing.
            IncarnationStore::of(data).keep(&incarnations)?;
            give_to_node(data, &data.join(incarnations::FILE))?;
            return put_back(data, aside);
        }
        outdated.get_or_insert(first);
    }
    let (dir, name) = (data.to_owned(), name.map(str::to_owned));
    Err(match outdated {
        Some(dir) => StoreError::Outdated { dir },
        None => StoreError::NothingAside { dir, name },
    })
}

fn put_back(data: &Path, aside: DamagedData) -> Result<RestoreOutcome, StoreError> {
    super::damage_log::remove(data)?;
    let mut replaced = Vec::new();
    for part in &aside.parts {
        let (from, state) = (data.join(part), data.join("state"));
        if part.starts_with(JOURNAL) {
            replaced = set_all_aside(data)?;
            rename(&from, &data.join("journal"))?;
            continue;
        }
        if exists(&state)? {
            replaced.push(set_state_aside(data, &state)?);
        }
        restore_state(data, &from, &state)?;
    }
    flush_directory(data)?;
    Ok(RestoreOutcome { data: aside, replaced })
}

/// Returns the incarnation record with which the node continues a journal that was set aside.
/// Returns `None` if the cluster has replaced the incarnation of the journal.
fn incarnations_of(data: &Path, journal: &Path) -> Result<Option<Incarnations>, StoreError> {
    let Some(identity) = Identity::read(data)? else {
        return Err(StoreError::IdentityMissing { file: identity::file(data) });
    };
    let (present, directory) = (IncarnationStore::of(data).read()?, marked_directory(journal)?);
    if directory == Some(present.directory) {
        return Ok(Some(present));
    }
    let (me, mut known) = (identity.is.node_id, present.known);
    let is_last =
        |lost: &KnownDirectory| present.incarnation.is_none() && lost.directory == directory;
    let lost = known.remove(&me).filter(is_last).zip(directory);
    Ok(lost.map(|(lost, directory)| {
        let incarnation = Some(lost.incarnation);
        Incarnations { directory, incarnation, known, first_replicas: present.first_replicas }
    }))
}

/// Renames checkpoints to `state`, or to a database in it.
fn restore_state(data: &Path, from: &Path, state: &Path) -> Result<(), StoreError> {
    if !exists(&from.join("db"))? {
        return rename(from, state);
    }
    fs::create_dir(state).map_err(io("create directory", state))?;
    give_to_node(data, state)?;
    rename(from, &state.join((highest(data)? + 1).to_string()))?;
    flush_directory(state)
}

/// Gives a new file to the owner of the data directory, because root may run the command.
fn give_to_node(data: &Path, path: &Path) -> Result<(), StoreError> {
    let given =
        fs::metadata(data).and_then(|owner| chown(path, Some(owner.uid()), Some(owner.gid())));
    given.map_err(io("change the owner of", path))
}

fn rename(from: &Path, to: &Path) -> Result<(), StoreError> {
    fs::rename(from, to).map_err(io("restore", from))
}

/// Returns whether a path exists. Unlike `Path::exists`, reports errors.
pub(super) fn exists(path: &Path) -> Result<bool, StoreError> {
    path.try_exists().map_err(io("look for", path))
}

fn names(data: &Path) -> Result<Vec<String>, StoreError> {
    let items = fs::read_dir(data).map_err(io("list", data))?;
    let names = items.map(|item| Ok(item?.file_name().to_string_lossy().into_owned()));
    names.collect::<std::io::Result<_>>().map_err(io("list", data))
}
