//! Checkpoint recovery: opens the sled database, or sets a damaged one aside and creates an empty
//! one.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, RwLock};

use rustix::io::Errno;

use super::layout::{self, IMAGE, LIST};
use super::value_log::{self, ValueLog};
use super::{CheckpointOptions, Checkpoints, Disk, ShardImage, StoreError, read_check};
use crate::codec::BadBytes;
use crate::ids::ShardId;
use crate::store::durable_file::flush_directory;
use crate::store::error::{self, io};
use crate::store::resource_check::sled_has_threads;
use crate::store::start_progress::{self, panic_text};
use crate::store::{DamageLog, Database, LostJournal, damaged_data, read_errors};

/// Size of sled's segments, in bytes. sled keeps buffers of this size in memory.
///
/// A leaf of sled's tree holds up to 16 values, and the longest have 34 KiB (`IMAGE_HEAD_BYTES_MAX`).
/// If a leaf exceeds a quarter of a segment, sled writes it to a separate file (a *blob*) at each
/// change. Blobs cost more than all other work here, and they are not safe. After a kill, sled deletes
/// blobs that are newer than its log, and silently uses the older leaf. Only a part of the checkpoint
/// is then new.
const SEGMENT_BYTES: usize = 4 * 1024 * 1024;

/// Opened checkpoints.
pub(in crate::store) struct OpenDatabase {
    pub(in crate::store) checkpoints: Checkpoints,
    pub(in crate::store) images: BTreeMap<ShardId, ShardImage>,
    /// New path of a damaged database. The opened one is then empty.
    pub(in crate::store) set_aside: Option<PathBuf>,
}

/// Contents of the database.
#[derive(Default)]
pub(super) struct Contents {
    pub(super) images: BTreeMap<ShardId, ShardImage>,
    /// Leftover generations, from unfinished snapshots and replaced checkpoints.
    pub(super) trash: Vec<(ShardId, u32)>,
}

/// Opens the newest database below `<data>/state`. Sets a damaged one aside and creates an empty
/// one, if `lost` allows it.
pub(in crate::store) fn open(
    data: &Path,
    options: CheckpointOptions,
    lost: LostJournal,
) -> Result<OpenDatabase, StoreError> {
    let state = data.join("state");
    std::fs::create_dir_all(&state).map_err(io("create directory", &state))?;
    let newest = numbers(&state)?.into_iter().max();
    let dir = match newest {
        Some(newest) => state.join(newest.to_string()),
        None => state.join((1 + damaged_data::highest(data)?).to_string()),
    };
    let damage = DamageLog::open(data)?;
    if newest.is_none() {
        damage.clear()?;
    }
    let mut set_aside = None;
    // sled reads most pages only on demand, so it would open an abandoned database again.
    let mut opened = match (damage.read().database, lost) {
        (Database::Abandoned, LostJournal::NewIncarnation) => Err(abandoned(&dir)),
        _ => attempt(data, &dir, &options, &damage),
    };
    if let Err(error) = &opened
        && is_damage(error)?
    {
        if lost == LostJournal::Refuse {
            return Err(StoreError::CheckpointsDamaged { dir, why: error.to_string() });
        }
        let moved = damaged_data::set_state_aside(data, &dir)?;
        read_errors::forget_moved(data);
        tracing::error!(
            %error,
            aside = %moved.display(),
            "damaged checkpoints set aside: the other nodes send them again. \
             The command `restore-data` puts the old ones back"
        );
        let next = 1 + damaged_data::highest(data)?.max(newest.unwrap_or(0));
        damage.clear()?;
        damage.count_finding();
        set_aside = Some(moved);
        opened = attempt(data, &state.join(next.to_string()), &options, &damage);
    }
    let (disk, found) = opened?;
    if read_errors::is_lasting(data, &disk.dir) {
        damage.report_database(&unreadable(&disk.dir));
    }
    flush_directory(&state)?;
    flush_directory(data)?;
    let images = found.images.clone();
    let log = ValueLog::open(value_log::dir_of(&disk.dir), options.value_file_bytes)?;
    flush_directory(&disk.dir)?;
    let checkpoints = Checkpoints::start(disk, log, found, options)?;
    Ok(OpenDatabase { checkpoints, images, set_aside })
}

/// Returns whether a checksum, sled's scan of its files or a lasting read error has proved damage.
/// Other errors of the operating system prove none.
fn is_damage(error: &StoreError) -> Result<bool, StoreError> {
    Ok(match error {
        // sled refuses unknown settings. They are damaged, or from another version of sled.
        StoreError::Checkpoints { dir, source: sled::Error::Unsupported(_) } => {
            !is_sealed(&settings(dir)?)
        }
        error => error.proves_damage(),
    })
}

pub(super) fn abandoned(dir: &Path) -> StoreError {
    let why = std::io::Error::other("an earlier run has found an unreadable page");
    StoreError::Checkpoints { dir: dir.to_owned(), source: sled::Error::Io(why) }
}

/// Returns the error for a database with a lasting read error.
pub(super) fn unreadable(dir: &Path) -> StoreError {
    let why = std::io::Error::other("a read error in its files lasts");
    StoreError::Checkpoints { dir: dir.to_owned(), source: sled::Error::Io(why) }
}

fn attempt(
    data: &Path,
    dir: &Path,
    options: &CheckpointOptions,
    damage: &DamageLog,
) -> Result<(Disk, Contents), StoreError> {
    let db = open_database(dir, options.cache_bytes).map_err(|it| read_errors::judged(data, it))?;
    let (data, dir) = (data.to_owned(), dir.to_owned());
    let disk = Disk { db, data, dir, images: Arc::default(), damage: damage.clone() };
    let found = look(&disk)?;
    Ok((Disk { images: Arc::new(RwLock::new(found.images.clone())), ..disk }, found))
}

/// Opens sled on a separate thread, because sled's threads inherit its priority. There is no time
/// limit: a large database on a slow disk takes minutes.
fn open_database(dir: &Path, cache_bytes: u64) -> Result<sled::Db, StoreError> {
    let segment_bytes = segment_size(&settings(dir)?);
    let config = sled::Config::new().path(dir).cache_capacity(cache_bytes).flush_every_ms(None);
    let config = config.segment_size(segment_bytes);
    let (place, sled_runs) = (dir.to_owned(), Arc::new(AtomicBool::new(false)));
    let (begun, reports) = (Arc::clone(&sled_runs), Cell::new(0));
    let is_stuck = || {
        reports.set(reports.get() + u32::from(begun.load(Ordering::Acquire)));
        if reports.get() < 2 || sled_has_threads() {
            return Ok(());
        }
        Err(io("start the threads of sled for", dir)(Errno::AGAIN.into()))
    };
    let opened = start_progress::reported("checkpoints-open", dir, is_stuck, move |bytes_read| {
        super::writer::yield_to_others();
        wait_for_lock(&place.join("db"))?;
        read_check::check(&place, segment_bytes as u64, bytes_read)?;
        sled_runs.store(true, Ordering::Release);
        config.open().map_err(|source| error::from_sled(&place, source))
    })?;
    // sled panics on contradictions, but also if the system refuses memory.
    opened.unwrap_or_else(|panic| {
        let why = format!("sled panicked: {}", panic_text(panic.as_ref()));
        Err(StoreError::Unexplained { dir: dir.to_owned(), why })
    })
}

/// Reads the settings with which a database was created. Returns nothing for a new one.
fn settings(dir: &Path) -> Result<Vec<u8>, StoreError> {
    let file = dir.join("conf");
    match std::fs::read(&file) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(Vec::new()),
        read => read.map_err(io("read", &file)),
    }
}

/// Returns whether the settings have a valid checksum at their end.
fn is_sealed(settings: &[u8]) -> bool {
    let sealed = settings.split_last_chunk::<4>();
    sealed.is_some_and(|(text, crc)| crc32fast::hash(text).to_le_bytes() == *crc)
}

/// Returns the segment size of the existing database, or `SEGMENT_BYTES` for a new one. sled opens
/// a database only with its original size.
fn segment_size(settings: &[u8]) -> usize {
    let settings = String::from_utf8_lossy(settings);
    let known = settings.lines().find_map(|line| line.split_once("segment_size:"));
    let known = known.and_then(|(_, size)| size.trim().parse().ok());
    // sled panics on segment sizes that it does not support. Such a size comes from a damaged file.
    // With the default size, sled reports the damage.
    let fits = |size: &usize| size.is_power_of_two() && (256..=1 << 24).contains(size);
    known.filter(fits).unwrap_or(SEGMENT_BYTES)
}

/// Waits until an earlier database in this process has released its file. Its threads do so some
/// time after it is dropped, and sled refuses a locked file. The lock of the data directory keeps
/// other processes out.
fn wait_for_lock(file: &Path) -> Result<(), StoreError> {
    let locked = match std::fs::File::open(file) {
        Ok(file) => file.lock().and_then(|()| file.unlock()),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(error),
    };
    locked.map_err(io("lock", file))
}

/// Finds the image of each shard and the leftover generations, with one read for each.
fn look(disk: &Disk) -> Result<Contents, StoreError> {
    let (mut found, mut from) = (Contents::default(), Vec::new());
    let mut generations = Vec::new();
    while let Some(item) = disk.db.range(from..).next() {
        let (key, value) = item.map_err(disk.failed())?;
        let (shard, generation) =
            layout::location(&key).ok_or_else(|| disk.bad(&key, BadBytes::Malformed))?;
        if generation == IMAGE {
            let image = layout::open_image(shard, &value).map_err(|why| disk.bad(&key, why))?;
            found.images.insert(shard, image);
            let Some(next) = shard.0.checked_add(1) else { break };
            from = layout::key(ShardId(next), 0, b"");
        } else if generation == LIST {
            from = layout::key(shard, LIST + 1, b"");
        } else {
            generations.push((shard, generation));
            from = layout::key(shard, generation + 1, b"");
        }
    }
    generations.retain(|(shard, generation)| {
        found.images.get(shard).is_none_or(|image| image.generation != *generation)
    });
    found.trash = generations;
    Ok(found)
}

/// Returns the numbers of all databases.
fn numbers(state: &Path) -> Result<Vec<u64>, StoreError> {
    let mut numbers = Vec::new();
    for item in std::fs::read_dir(state).map_err(io("list", state))? {
        let name = item.map_err(io("list", state))?.file_name();
        numbers.extend(name.to_str().and_then(|name| name.parse::<u64>().ok()));
    }
    Ok(numbers)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_database_keeps_its_segment_size() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("1");
        let before = sled::Config::new().path(&path).segment_size(512 * 1024).open().unwrap();
        before.insert(b"key", b"value").unwrap();
        before.flush().unwrap();
        drop(before);
        let settings = settings(&path).unwrap();
        assert!(is_sealed(&settings) && !is_sealed(&settings[1..]));
        assert_eq!(segment_size(&settings), 512 * 1024);
        let db = open_database(&path, 1 << 20).unwrap();
        assert_eq!(db.get(b"key").unwrap().unwrap(), b"value");
        for (settings, size) in [("", SEGMENT_BYTES), ("segment_size: 7", SEGMENT_BYTES)] {
            assert_eq!(segment_size(settings.as_bytes()), size);
        }
    }
}
