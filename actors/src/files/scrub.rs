//! Scrub: reads all files of this node once in a period, so that damage is found in time.

use std::sync::Arc;
use std::time::Duration;

use super::pace::Pace;
use super::{BLOCK_BYTES, DIRECTORIES, Disk, FileId, FilesError};
use crate::clock;

/// Regular checks of all files. Each directory has its own part of the period, given by the clock.
/// So the checks continue after a restart without a stored position.
pub(super) struct Scrubber {
    disk: Disk,
    pace: Arc<Pace>,
    /// Time for one directory.
    part: Duration,
    /// Number of the last checked part since 1970.
    last: u64,
}

/// Result of reading files.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Checked {
    /// Number of intact files.
    pub files: u64,
    /// Size of the intact files, in bytes.
    pub bytes: u64,
    /// Copies that could not be read, and are still in their place.
    pub failed: Vec<(FileId, FilesError)>,
}

impl Scrubber {
    pub(super) fn new(disk: Disk, pace: Arc<Pace>, period: Duration) -> Self {
        let part = (period / u32::from(DIRECTORIES)).max(Duration::from_millis(1));
        Self { disk, pace, part, last: 0 }
    }

    /// Checks the directories whose part of the period has begun since the last call.
    pub(super) async fn due(&mut self) -> Result<(), FilesError> {
        let part = clock::wall().0 / self.part.as_millis() as u64;
        let all = u64::from(DIRECTORIES);
        let first =
            if self.last == 0 { part } else { (self.last + 1).max(part.saturating_sub(all)) };
        for part in first..=part {
            self.last = part;
            self.disk.check_at((part % all) as u16, Some(&self.pace)).await?.into_result()?;
        }
        Ok(())
    }
}

impl Checked {
    /// Adds the result of another check.
    pub fn extend(&mut self, other: Self) {
        self.files += other.files;
        self.bytes += other.bytes;
        self.failed.extend(other.failed);
    }

    /// Adds the result of `Disk::read_whole`.
    pub(super) fn add(&mut self, id: FileId, read: Result<u64, FilesError>) {
        match read {
            Ok(bytes) => (self.files, self.bytes) = (self.files + 1, self.bytes + bytes),
            Err(
                FilesError::Damaged { .. } | FilesError::NoFile { .. } | FilesError::Blocked { .. },
            ) => {}
            Err(error) => self.failed.push((id, error)),
        }
    }

    /// Returns the first failure.
    pub(super) fn into_result(self) -> Result<(), FilesError> {
        self.failed.into_iter().next().map_or(Ok(()), |(_, error)| Err(error))
    }
}

impl Disk {
    /// Reads all files of a directory at full speed, and sets those with a wrong checksum aside.
    /// `Totals::damaged` counts them.
    pub async fn check(&self, directory: u16) -> Result<Checked, FilesError> {
        self.check_at(directory, None).await
    }

    async fn check_at(&self, directory: u16, pace: Option<&Pace>) -> Result<Checked, FilesError> {
        let copies = Arc::clone(&self.copies);
        // The list lacks the copies whose records cannot be read.
        let ids = move || copies.list_checked(directory).and_then(|_| copies.ids(directory));
        let mut checked = Checked::default();
        for id in self.threads.check(ids).await? {
            match self.read_whole(&id, pace).await {
                Err(error @ (FilesError::Hung | FilesError::Stopped)) => return Err(error),
                read => checked.add(id, read),
            }
        }
        Ok(checked)
    }

    /// Reads a whole file, and returns its size. The reader sets a damaged copy aside.
    pub(super) async fn read_whole(
        &self,
        id: &FileId,
        pace: Option<&Pace>,
    ) -> Result<u64, FilesError> {
        let (reader, mut at) = (self.reader(id).await?, 0);
        while at < reader.stored().size {
            if let Some(pace) = pace {
                pace.wait(BLOCK_BYTES).await;
            }
            at += reader.read(at, BLOCK_BYTES).await?.len() as u64;
        }
        Ok(at)
    }
}
