//! Read errors: distinguishes a bad sector, which is damage, from a passing error.
//!
//! Disks report a bad sector as `EIO`, and so do file systems with checksums for a flipped bit. But
//! an unplugged disk or a network file system in trouble gives the same error for intact data.
//! So a copy or a part of the catalogue is damaged only if several reads fail, with pauses, while
//! the disk can write and read another file.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use super::error::io;
use super::record::{delete, watched};
use super::{Checked, Disk, FileId, FilesError};

/// Number of retries that must fail after the first read.
const RETRIES: usize = 3;
/// Pause before each retry.
const PAUSE: Duration = Duration::from_secs(2);
/// Maximum number of suspects. The scrub finds the others again.
const SUSPECTS_MAX: usize = 10_000;

/// Copies or parts of the catalogue that have had a read error, and wait for their retries.
pub(super) struct Suspects<T>(Mutex<BTreeSet<T>>);

impl<T: Ord + Copy> Suspects<T> {
    pub(super) const fn new() -> Self {
        Self(Mutex::new(BTreeSet::new()))
    }

    /// Notes a suspect if this error says that stored bytes are lost.
    pub(super) fn note(&self, id: &T, error: &FilesError) {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if is_read_error(error) && all.len() < SUSPECTS_MAX {
            all.insert(*id);
        }
    }

    fn take(&self) -> BTreeSet<T> {
        std::mem::take(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

impl Disk {
    /// Reads the failed copies of a check again, and sets those with a lasting read error aside.
    /// Takes some seconds if there are any. Other failures stay in the result.
    pub async fn retry_failed(&self, checked: &mut Checked) {
        let read_errors = checked.failed.extract_if(.., |(_, error)| is_read_error(error));
        let suspects = read_errors.map(|(id, _)| id).collect();
        self.retry(suspects, checked).await;
    }

    /// Retries all reads that have failed since the last call, and handles the lasting errors.
    pub(super) async fn retry_suspects(&self) -> Result<(), FilesError> {
        let mut checked = Checked::default();
        self.retry(self.copies.suspects.take(), &mut checked).await;
        self.retry_catalogue().await.and(checked.into_result())
    }

    /// Sets the parts of the catalogue with a lasting read error aside. The census fills them again.
    async fn retry_catalogue(&self) -> Result<(), FilesError> {
        let mut suspects = self.catalogue.suspects.take();
        for _ in 1..RETRIES {
            if suspects.is_empty() {
                return Ok(());
            }
            tokio::time::sleep(PAUSE).await;
            for prefix in std::mem::take(&mut suspects) {
                if self.known(prefix).await.is_err_and(|error| is_read_error(&error)) {
                    suspects.insert(prefix);
                }
            }
        }
        if !suspects.is_empty() {
            tokio::time::sleep(PAUSE).await;
        }
        for prefix in suspects {
            let catalogue = Arc::clone(&self.catalogue);
            self.threads.read(move || catalogue.set_aside_if_unreadable(prefix)).await?;
        }
        Ok(())
    }

    async fn retry(&self, mut suspects: BTreeSet<FileId>, checked: &mut Checked) {
        for retry in 1..=RETRIES {
            if suspects.is_empty() {
                return;
            }
            tokio::time::sleep(PAUSE).await;
            for id in std::mem::take(&mut suspects) {
                if retry == RETRIES {
                    checked.add(id, self.read_or_set_aside(id).await);
                    continue;
                }
                match self.read_whole(&id, None).await {
                    Err(error) if is_read_error(&error) => _ = suspects.insert(id),
                    read => checked.add(id, read),
                }
            }
        }
    }

    /// Reads a copy between two probes of the disk. Sets it aside if only the read fails.
    async fn read_or_set_aside(&self, id: FileId) -> Result<u64, FilesError> {
        let (copies, probe) = (Arc::clone(&self.copies), self.media.join("damaged/probe"));
        let (path, first_probe) = (copies.path(&id), probe.clone());
        let before = move || probe_disk(&first_probe).map(|()| inode(&path));
        let suspect = self.threads.read(before).await?;
        match self.read_whole(&id, None).await {
            Err(error) if is_read_error(&error) => {
                let after = move || {
                    probe_disk(&probe)?;
                    Err(copies.set_aside(&id, "lasting read error", |path| inode(path) == suspect))
                };
                self.threads.read(after).await
            }
            read => read,
        }
    }
}

pub(super) fn is_read_error(error: &FilesError) -> bool {
    let FilesError::Disk { source, .. } = error else { return false };
    crate::file_system::is_lost(source)
}

fn inode(path: &Path) -> Option<(u64, u64)> {
    fs::metadata(path).map(|found| (found.dev(), found.ino())).ok()
}

/// Fails unless the disk can write and read a temporary file.
pub(super) fn probe_disk(file: &Path) -> Result<(), FilesError> {
    let probe = || {
        let out = File::options().read(true).write(true).create(true).truncate(true).open(file)?;
        out.write_all_at(b"probe", 0)?;
        out.sync_all()?;
        // Without this advice, the page cache would answer the read.
        #[cfg(target_os = "linux")]
        rustix::fs::fadvise(&out, 0, None, rustix::fs::Advice::DontNeed)?;
        out.read_at(&mut [0], 0).map(drop)
    };
    let probed = watched(probe).map_err(io("test the disk with", file));
    probed.and(delete(file))
}
