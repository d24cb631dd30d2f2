//! Scrub: reads all files of this node once in a period, so that damage is found in time.

use std::sync::Arc;
use std::time::Duration;

use super::pace::Pace;
use super::{BLOCK_BYTES, DIRECTORIES, Disk, FilesError};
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
            self.check((part % all) as u16).await?;
        }
        Ok(())
    }

    /// Reads all files of a directory. The reader sets damaged copies aside.
    async fn check(&self, directory: u16) -> Result<(), FilesError> {
        let copies = Arc::clone(&self.disk.copies);
        for (id, stored) in self.disk.threads.check(move || copies.list_checked(directory)).await? {
            let Ok(reader) = self.disk.reader(&id).await else { continue };
            let mut at = 0;
            while at < stored.size {
                self.pace.wait(BLOCK_BYTES).await;
                match reader.read(at, BLOCK_BYTES).await {
                    Ok(bytes) => at += bytes.len() as u64,
                    Err(FilesError::Damaged { .. }) => break,
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(())
    }
}
