//! Verification: reads all data of archives and backups, and compares it with the checksums.

use super::file_pool::listed;
use super::pair_file::{PairReader, log_file, shard_file};
use super::{ArchiveError, Progress, Snapshot};
use crate::files::DIRECTORIES;

/// Checks the shards, the configuration and the list of files.
pub fn verify_parts(snapshot: &Snapshot, progress: Progress<'_>) -> Result<(), ArchiveError> {
    let Snapshot { dir, contents } = snapshot;
    snapshot.config()?;
    snapshot.file_list()?.check()?;
    for (done, saved) in (1..).zip(&contents.saved) {
        PairReader::open(shard_file(dir, saved.shard), saved.checksum)?.check()?;
        if let Some(checksum) = saved.log {
            PairReader::open(log_file(dir, saved.shard), checksum)?.check()?;
        }
        progress(done, contents.shards.into());
    }
    Ok(())
}

/// Checks the files of snapshots that share a pool. Reads each file once.
pub fn verify_files(snapshots: &[Snapshot], progress: Progress<'_>) -> Result<(), ArchiveError> {
    let Some(pool) = snapshots.first().map(Snapshot::pool) else { return Ok(()) };
    let lists = || snapshots.iter().map(Snapshot::file_list).collect::<Result<Vec<_>, _>>();
    let (mut to_count, mut to_check) = (lists()?, lists()?);
    let (mut done, mut total) = (0, 0);
    for prefix in 0..DIRECTORIES {
        total += listed(&mut to_count, prefix)?.len() as u64;
    }
    drop(to_count);
    for prefix in 0..DIRECTORIES {
        for (id, stored) in listed(&mut to_check, prefix)? {
            pool.check(&id, &stored)?;
            done += 1;
            progress(done, total);
        }
    }
    Ok(())
}
