//! Verification: reads all data of archives and backups, and compares it with the checksums.

use std::path::Path;

use super::file_pool::listed;
use super::pair_file::{CHUNK_BYTES, PairReader, log_file, shard_file};
use super::{ArchiveError, Progress, SavedShard, Snapshot};
use crate::codec::BadBytes;
use crate::files::DIRECTORIES;
use crate::level::{self, UnknownLevel};
use crate::shard::command::Batch;

/// Refuses a snapshot whose checkpoints have a level that this program does not know. Reads only
/// their heads, and leaves damage to [`verify_for_restore`].
pub fn check_level(snapshot: &Snapshot) -> Result<(), ArchiveError> {
    let Snapshot { dir, contents } = snapshot;
    match contents.saved.iter().find_map(|saved| unknown_in_head(dir, saved)) {
        Some(unknown) => Err(ArchiveError::NewerLevel(dir.clone(), unknown)),
        None => Ok(()),
    }
}

/// Checks the shards, the configuration and the list of files.
pub fn verify_parts(snapshot: &Snapshot, progress: Progress<'_>) -> Result<(), ArchiveError> {
    read_parts(snapshot, progress, &mut |_| ())
}

/// Like [`verify_parts`], but also refuses a log in which a shard rises to an unknown level.
pub fn verify_for_restore(snapshot: &Snapshot, progress: Progress<'_>) -> Result<(), ArchiveError> {
    let mut unknown = None;
    read_parts(snapshot, progress, &mut |batch| {
        if let Err(BadBytes::Newer(level)) = Batch::decode(batch) {
            unknown = Some(level);
        }
    })?;
    unknown.map_or(Ok(()), |level| Err(ArchiveError::NewerLevel(snapshot.dir.clone(), level)))
}

/// Checks the parts, and passes each log entry to `inspect`.
fn read_parts(
    snapshot: &Snapshot,
    progress: Progress<'_>,
    inspect: &mut dyn FnMut(&[u8]),
) -> Result<(), ArchiveError> {
    let Snapshot { dir, contents } = snapshot;
    snapshot.config()?;
    snapshot.file_list()?.check()?;
    for (done, saved) in (1..).zip(&contents.saved) {
        PairReader::open(shard_file(dir, saved.shard), saved.checksum)?.check()?;
        if let Some(checksum) = saved.log {
            let mut log = PairReader::open(log_file(dir, saved.shard), checksum)?;
            while let entries @ [_, ..] = &log.next_pairs(CHUNK_BYTES)?[..] {
                entries.iter().for_each(|(_, batch)| inspect(batch));
            }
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

fn unknown_in_head(dir: &Path, saved: &SavedShard) -> Option<UnknownLevel> {
    let mut file = PairReader::open(shard_file(dir, saved.shard), saved.checksum).ok()?;
    let (_, head) = file.next_pairs(1).ok()?.pop().filter(|(key, _)| key.is_empty())?;
    // The head begins with the number of its chunks.
    let unknown = level::read(head.get(2..)?).err()?;
    // A flipped bit can look like a level.
    file.check().ok().map(|()| unknown)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::archive::pair_file::PairWriter;
    use crate::archive::table_of_contents::tests::sample;

    #[test]
    fn a_newer_level_is_found_in_head_and_log_and_is_not_confused_with_damage() {
        let dir = tempfile::tempdir().unwrap();
        let write = |file, value: &[u8]| {
            let mut file = PairWriter::create(file).unwrap();
            file.add(&[], value).unwrap();
            file.finish().unwrap()
        };
        let is_refused = |head: u8, log: u8, damage: u32| {
            let mut snapshot = Snapshot { dir: dir.path().to_owned(), contents: sample() };
            let saved = &mut snapshot.contents.saved[0];
            saved.checksum =
                write(shard_file(dir.path(), saved.shard), &[0, 1, head, 9, 0, 0]) ^ damage;
            saved.log = Some(write(log_file(dir.path(), saved.shard), &[log, 9, 0, 0]) ^ damage);
            let checked =
                check_level(&snapshot).and_then(|()| verify_for_restore(&snapshot, &mut |_, _| ()));
            checked.is_err_and(|it| it.to_string().contains("install version 9.0.0"))
        };
        let (known, newer) = (level::NEWEST, level::NEWEST + 1);
        assert!(is_refused(newer, known, 0) && is_refused(known, newer, 0));
        assert!(!is_refused(known, known, 0) && !is_refused(newer, newer, 1));
    }
}
