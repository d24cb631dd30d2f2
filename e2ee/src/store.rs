//! Store: keeps the rules in one file.
//!
//! Owns      the file, and a lock against other programs that use the same keys.
//! Promises  that a change is on disk before its result is returned, and that no foreign JSON in
//!           the rules makes the file unreadable.
//! Fails by  undoing the change. The file always has the state before or after a change.
//!
//! ```text
//! {"version":2,"rules":{…}}               state of the rules
//! [[["messages","9f31…"],{…}],…]          each further line: the parts that one change has replaced
//! ```
//!
//! A line without an end is ignored, because its change was interrupted. The file is written anew when
//! the changes are longer than the state.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::json_sanitizer::sanitize;
use crate::rules::{Change, Rules};

/// Version of the file format. Version 1 has no further lines.
const VERSION: u32 = 2;
/// Length of the changes, in bytes, for which even a short file is not written anew.
const CHANGES_MIN: usize = 64 * 1_024;

/// Error of the file with the keys.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// The file cannot be read or written.
    #[error("cannot use the keys in {path}: {why}", path = path.display())]
    File {
        /// Path of the file.
        path: PathBuf,
        /// Cause.
        why: io::Error,
    },
    /// Another program uses the keys.
    #[error("the keys in {path} are in use: close the other program, or choose another device name", path = .0.display())]
    InUse(PathBuf),
    /// The file has no readable keys.
    #[error("{path} has no readable keys ({why}): restore the file, or move it away", path = path.display())]
    Unreadable {
        /// Path of the file.
        path: PathBuf,
        /// Cause.
        why: String,
    },
}

#[derive(Deserialize)]
struct StoredState {
    version: u32,
    rules: Value,
}

#[derive(Serialize)]
struct StateRef<'a> {
    version: u32,
    rules: &'a Rules,
}

/// Rules with their file.
#[derive(Debug)]
pub struct Store {
    rules: Rules,
    path: PathBuf,
    /// Number of bytes that were added since the file was written anew.
    added: usize,
    /// Maximum of `added`.
    added_max: usize,
    /// Locked as long as the store exists.
    _lock: File,
}

impl Store {
    /// Opens the keys of a device. Creates them if the file is missing.
    ///
    /// # Errors
    /// The file cannot be read or written, is in use, or belongs to another device.
    pub fn open(path: &Path, user: &str, device: &str) -> Result<Self, StoreError> {
        let failed = |why| StoreError::File { path: path.to_owned(), why };
        let lock = private_file(&beside(path, "lock")).map_err(failed)?;
        lock.try_lock().map_err(|_| StoreError::InUse(path.to_owned()))?;
        let unreadable = |why: String| StoreError::Unreadable { path: path.to_owned(), why };
        let rules = match fs::read(path) {
            Ok(bytes) => {
                let rules = parse(&bytes).map_err(unreadable)?;
                if (rules.user(), rules.device()) != (user, device) {
                    return Err(unreadable("they belong to another device".to_owned()));
                }
                rules
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => Rules::new(user, device),
            Err(error) => return Err(failed(error)),
        };
        let (path, added) = (path.to_owned(), 0);
        let added_max = rewrite(&path, &rules).map_err(failed)?;
        Ok(Self { rules, path, added, added_max, _lock: lock })
    }

    /// Returns the rules, to read their state.
    #[must_use]
    pub fn rules(&self) -> &Rules {
        &self.rules
    }

    /// Lets the rules refuse messages that they cannot encrypt. This setting is not stored.
    pub const fn forbid_clear_text(&mut self) {
        self.rules.never_clear_text = true;
    }

    /// Adapts the rules to a program without a person. This setting is not stored.
    ///
    /// The rules refuse clear text, keep only the newest 500 messages, and collect none for a backup.
    /// The keys of a contact count as new until [`Rules::accept_keys`], also if the former ones return.
    pub const fn run_unattended(&mut self) {
        self.forbid_clear_text();
        self.rules.is_unattended = true;
    }

    /// Changes the rules. Returns the result after the change is on disk.
    ///
    /// The file can still contain keys and texts that the change has deleted. [`Store::erase`] removes
    /// them.
    ///
    /// # Errors
    /// The file cannot be written. The change is undone.
    pub fn change<T>(&mut self, change: impl FnOnce(&mut Rules) -> T) -> Result<T, StoreError> {
        self.write(change, false)
    }

    /// Changes the rules like [`Store::change`], and removes all deleted keys and texts from the file.
    ///
    /// # Errors
    /// The file cannot be written. The change is undone.
    pub fn erase<T>(&mut self, change: impl FnOnce(&mut Rules) -> T) -> Result<T, StoreError> {
        self.write(change, true)
    }

    fn write<T>(
        &mut self,
        change: impl FnOnce(&mut Rules) -> T,
        erases: bool,
    ) -> Result<T, StoreError> {
        let mut rules = self.rules.clone();
        let result = change(&mut rules);
        if rules.is_unattended {
            rules.trim();
        }
        let written = self.try_write(&rules, erases);
        written.map_err(|why| StoreError::File { path: self.path.clone(), why })?;
        self.rules = rules;
        Ok(result)
    }

    fn try_write(&mut self, rules: &Rules, erases: bool) -> io::Result<()> {
        let changes = rules.changes_since(&self.rules)?;
        if changes.is_empty() && !(erases && self.added > 0) {
            return Ok(());
        }
        let mut line = sanitize(&serde_json::to_vec(&changes)?);
        line.push(b'\n');
        // A failed attempt can leave a part of the line. Then the next one writes the file anew.
        let added = std::mem::replace(&mut self.added, usize::MAX).saturating_add(line.len());
        if !erases && added <= self.added_max && append(&self.path, &line).is_ok() {
            self.added = added;
        } else {
            self.added_max = rewrite(&self.path, rules)?;
            self.added = 0;
        }
        Ok(())
    }
}

/// Reads the rules from the content of a file. Versions up to 0.7.0 did not sanitize it.
fn parse(bytes: &[u8]) -> Result<Rules, String> {
    let mut lines = bytes.split_inclusive(|byte| *byte == b'\n');
    let first = lines.next().unwrap_or_default();
    let StoredState { version, mut rules } =
        serde_json::from_slice(&sanitize(first)).map_err(|e| e.to_string())?;
    if !(1..=VERSION).contains(&version) {
        return Err(format!("format {version} is unknown"));
    }
    for line in lines.filter(|line| line.ends_with(b"\n")) {
        let changes: Vec<Change> =
            serde_json::from_slice(&sanitize(line)).map_err(|e| e.to_string())?;
        if !changes.into_iter().all(|change| change.apply(&mut rules)) {
            return Err("a change does not fit".to_owned());
        }
    }
    serde_json::from_value(rules).map_err(|e| e.to_string())
}

/// Returns the path of a file with an additional ending.
fn beside(path: &Path, ending: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".");
    name.push(ending);
    name.into()
}

/// Opens or creates a file that only this user can read.
fn private_file(path: &Path) -> io::Result<File> {
    let mut options = OpenOptions::new();
    options.write(true).create(true).truncate(true);
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    options.open(path)
}

/// Writes the file anew. Returns the maximum length of the changes that are then added.
fn rewrite(path: &Path, rules: &Rules) -> io::Result<usize> {
    let mut bytes = sanitize(&serde_json::to_vec(&StateRef { version: VERSION, rules })?);
    bytes.push(b'\n');
    replace(path, &bytes)?;
    Ok(bytes.len().max(CHANGES_MIN))
}

/// Adds bytes to an existing file.
fn append(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file = OpenOptions::new().append(true).open(path)?;
    file.write_all(bytes)?;
    file.sync_data()
}

/// Replaces a file in one step, which a power failure cannot interrupt.
fn replace(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let next = beside(path, "new");
    let mut file = private_file(&next)?;
    file.write_all(bytes)?;
    file.sync_all()?;
    fs::rename(&next, path)?;
    // The new name is safe after the folder is on disk, too.
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty());
    if cfg!(unix) {
        File::open(folder.unwrap_or(Path::new(".")))?.sync_all()?;
    }
    Ok(())
}
