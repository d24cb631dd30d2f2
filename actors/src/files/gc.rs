//! Garbage collection: deletes abandoned uploads, unfinished copies, and expired damaged copies.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};

use super::local_copies::names;
use super::read_errors::is_read_error;
use super::record::{self, Read, Record, delete};
use super::{DIRECTORIES, Disk, FilesError, UploadName};
use crate::clock;
use crate::ids::{Timestamp, millis};

/// Time after the last received byte for which an upload can continue.
const UPLOAD_KEPT: Duration = Duration::from_secs(24 * 60 * 60);

impl Disk {
    /// Deletes uploads without progress for a day, and files without a record of the same age. Also
    /// deletes damaged copies of files that have expired at `now`.
    pub async fn clean(&self, now: Timestamp) -> Result<(), FilesError> {
        let dir = self.media.join("in");
        let abandoned = self.threads.check(move || abandoned(&dir)).await?;
        for name in abandoned {
            let at = name.clone();
            self.write(&name, move |uploads| uploads.discard_abandoned(&at)).await?;
        }
        // Separate jobs, because the census waits for the same thread.
        for prefix in 0..DIRECTORIES {
            let copies = self.copies.clone();
            self.threads.check(move || copies.clean(prefix)).await?;
        }
        let damaged = self.media.join("damaged");
        self.threads.check(move || clean_damaged(&damaged, now)).await
    }
}

/// Returns whether a file exists, and was not changed for a day.
pub(super) fn is_abandoned(file: &Path) -> bool {
    let changed = std::fs::metadata(file).and_then(|found| found.modified()).ok();
    let changed = changed.and_then(|changed| changed.duration_since(UNIX_EPOCH).ok());
    changed.is_some_and(|changed| clock::wall().since(Timestamp(millis(changed))) > UPLOAD_KEPT)
}

/// Returns the uploads that have a file without a change for a day.
fn abandoned(dir: &Path) -> Result<BTreeSet<UploadName>, FilesError> {
    let old = names(dir)?.into_iter().filter(|name| is_abandoned(&dir.join(name)));
    Ok(old.map(|name| UploadName::of_file(name.trim_end_matches(".is"))).collect())
}

fn clean_damaged(dir: &Path, now: Timestamp) -> Result<(), FilesError> {
    for name in names(dir)? {
        let Some(copy) = name.strip_suffix(".is") else { continue };
        let record = match record::read::<Record>(&dir.join(&name)) {
            Ok(Read::Valid(record)) => record,
            Err(error) if !is_read_error(&error) => return Err(error),
            // The record itself is the damaged part.
            _ => continue,
        };
        if record.stored.until < now {
            delete(&dir.join(copy))?;
            delete(&dir.join(&name))?;
            tracing::info!(copy, "damaged copy of an expired file deleted");
        }
    }
    Ok(())
}
