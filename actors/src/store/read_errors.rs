//! Read errors: separates a lasting error of one file, which is damage, from a temporary one.
//!
//! Disks report a bad sector as an error, and so do btrfs and ZFS for a flipped bit. A loose cable
//! causes the same error. So the first error only makes a path a suspect, and fails its operation.
//! The next start, or a thread of the running node, then examines the path. The error lasts if one
//! place stays unreadable for `LASTS`, while the data directory accepts flushed writes.
//!
//! ```text
//! read-errors    sealed map: path in the data directory → `Verdict`; missing without suspects
//! ```
//! An unreadable record counts as empty, so a disk that fails as a whole never proves damage.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::StoreError;
use super::durable_file::replace;
use crate::file_system::is_lost;
use crate::{clock, codec};

pub(super) const FILE: &str = "read-errors";
const VERSION: u8 = 1;

/// Time for which a place must stay unreadable. A disk needs some seconds to reset its connection.
const LASTS: Duration = Duration::from_secs(15);
/// Environment variable of debug builds: replaces `LASTS`, in milliseconds.
const LASTS_MS: &str = "ROOKERY_READ_ERROR_MS";
/// Number of reads in that time.
const PROBES: u32 = 15;
/// Size of one read, in bytes.
const READ_BYTES: usize = 256 * 1024;

/// Lock for changes of the record, which all threads of the store can make.
static CHANGING: Mutex<()> = Mutex::new(());

type Record = BTreeMap<PathBuf, Verdict>;

/// Knowledge about a path whose read has failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum Verdict {
    Suspect,
    Lasting,
}

/// Place in a file, or a directory.
struct Place {
    path: PathBuf,
    at: u64,
}

/// Returns `StoreError::Unreadable` for a lasting read error, and other errors unchanged. Records the
/// path of a new read error as a suspect. Blocks.
pub(super) fn judged(data: &Path, error: StoreError) -> StoreError {
    judged_or_else(data, error, |_| ())
}

/// Like `judged`, but also passes a new suspect to a function.
pub(super) fn judged_or_else(
    data: &Path,
    error: StoreError,
    suspected: impl FnOnce(&Path),
) -> StoreError {
    let StoreError::Io(failure) = &error else { return error };
    // sled loses the number of an error when it copies the error.
    let is_possible = failure.source.raw_os_error().is_none() || is_lost(&failure.source);
    let Some(path) = failure.file.strip_prefix(data).ok().filter(|_| is_possible) else {
        return error;
    };
    match read(data).get(path) {
        Some(Verdict::Lasting) => return StoreError::Unreadable(failure.clone()),
        Some(Verdict::Suspect) => {}
        None => {
            if change(data, |all| _ = all.entry(path.to_owned()).or_insert(Verdict::Suspect)) {
                tracing::warn!(
                    file = %failure.file.display(),
                    "read error recorded: if it lasts, the file counts as damaged"
                );
                suspected(&failure.file);
            }
        }
    }
    error
}

/// Examines all paths of the record. Blocks.
pub(super) fn examine_all(data: &Path) {
    for path in read(data).keys() {
        examine(data, &data.join(path));
    }
}

/// Reads a recorded path again, and updates the record. Returns whether its error lasts. Blocks.
pub(super) fn examine(data: &Path, file: &Path) -> bool {
    let Ok(path) = file.strip_prefix(data) else { return false };
    let Some(before) = read(data).remove(path) else { return false };
    let verdict = Place::unreadable_in(file).and_then(|place| match before {
        Verdict::Lasting => Some(before),
        Verdict::Suspect => {
            tracing::warn!(
                file = %place.path.display(),
                byte = place.at,
                seconds = lasts().as_secs(),
                "cannot read a file: waiting to see whether the error lasts"
            );
            watch(|| place.is_on_disk_of(data) && change(data, |_| ()), || place.is_unreadable())
        }
    });
    let is_saved = change(data, |all| match verdict {
        Some(verdict) => _ = all.insert(path.to_owned(), verdict),
        None => _ = all.remove(path),
    });
    is_saved && verdict == Some(Verdict::Lasting)
}

/// Returns whether the record has a lasting error for a path.
pub(super) fn is_lasting(data: &Path, file: &Path) -> bool {
    file.strip_prefix(data).is_ok_and(|path| read(data).get(path) == Some(&Verdict::Lasting))
}

/// Forgets the paths that were moved away, before new files get their names. Blocks.
pub(super) fn forget_moved(data: &Path) {
    if !read(data).is_empty() {
        change(data, |all| all.retain(|path, _| data.join(path).symlink_metadata().is_ok()));
    }
}

/// Alternates writes and reads. Returns `None` as soon as a read succeeds.
fn watch(can_write: impl Fn() -> bool, is_unreadable: impl Fn() -> bool) -> Option<Verdict> {
    for _ in 0..PROBES {
        clock::pause(lasts() / PROBES);
        let is_writable = can_write();
        if !is_unreadable() {
            return None;
        }
        if !is_writable {
            return Some(Verdict::Suspect);
        }
    }
    Some(Verdict::Lasting)
}

fn lasts() -> Duration {
    if cfg!(test) {
        return Duration::ZERO;
    }
    let replaced = std::env::var(LASTS_MS).ok().filter(|_| cfg!(debug_assertions));
    replaced.and_then(|ms| ms.parse().ok()).map_or(LASTS, Duration::from_millis)
}

fn read(data: &Path) -> Record {
    codec::open(VERSION, &fs::read(data.join(FILE)).unwrap_or_default()).unwrap_or_default()
}

/// Changes the record and writes it. Returns whether the write has succeeded.
fn change(data: &Path, change: impl FnOnce(&mut Record)) -> bool {
    let _alone = CHANGING.lock().unwrap_or_else(PoisonError::into_inner);
    let mut record = read(data);
    change(&mut record);
    if record.is_empty() {
        return fs::remove_file(data.join(FILE)).is_ok();
    }
    let saved = replace(data, FILE, &codec::seal(VERSION, &record));
    saved.inspect_err(|error| tracing::error!(%error, "cannot record a read error")).is_ok()
}

impl Place {
    /// Finds the first unreadable place of a file, or of the files in a directory. Of the
    /// subdirectories, only the blobs of sled count: values and key lists have their own repairs.
    fn unreadable_in(path: &Path) -> Option<Self> {
        let mut place = Self { path: path.to_owned(), at: 0 };
        loop {
            match place.read() {
                Ok(0) => break,
                Ok(count) => place.at += count as u64,
                Err(error) => return is_lost(&error).then_some(place),
            }
        }
        let paths = fs::read_dir(path).ok()?.flatten().map(|item| item.path());
        let mut own = paths.filter(|path| !path.is_dir() || path.ends_with("blobs"));
        own.find_map(|path| Self::unreadable_in(&path))
    }

    /// Returns whether a write to the data directory shows that the disk of this place works.
    fn is_on_disk_of(&self, data: &Path) -> bool {
        let device = |dir: &Path| fs::metadata(dir).map(|found| found.dev()).ok();
        let dir = self.path.ancestors().find(|path| path.is_dir());
        dir.and_then(device) == device(data)
    }

    fn is_unreadable(&self) -> bool {
        self.read().is_err_and(|error| is_lost(&error))
    }

    /// Reads some bytes of a file, and returns their number. Lists a directory, and returns 0.
    fn read(&self) -> io::Result<usize> {
        if fs::metadata(&self.path)?.is_dir() {
            return fs::read_dir(&self.path)?.try_fold(0, |none, item| item.map(|_| none));
        }
        let (file, mut bytes, mut count) = (File::open(&self.path)?, vec![0; READ_BYTES], 0);
        // A read can end without an error just before the bad sector.
        loop {
            match file.read_at(&mut bytes[count..], self.at + count as u64)? {
                0 => return Ok(count),
                more => count += more,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    #[test]
    fn an_error_lasts_only_if_all_reads_fail_and_all_writes_succeed() {
        let first = |count| {
            let calls = Cell::new(0);
            move || calls.replace(calls.get() + 1) < count
        };
        assert_eq!(watch(|| true, || true), Some(Verdict::Lasting));
        assert_eq!(watch(|| true, first(PROBES - 1)), None);
        assert_eq!(watch(first(PROBES - 1), || true), Some(Verdict::Suspect));
    }
}
