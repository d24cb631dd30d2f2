//! Value log: append-only files for long values. sled holds only their positions.
//!
//! Owns      `<data>/state/<n>/values/<file>`. New records go to the newest file until it is full.
//!           A full file never changes, and is deleted when it has no live records.
//! Promises  records added before a `sync` are on disk after it. A damaged value is an error, never
//!           an answer.
//! Never     decides which records are live. A record is dead if no key points to it.
//! Fails by  returning an error of the operating system. No record may be added after it.
//!
//! Why: a leaf of sled's tree holds 16 values, and sled rewrites the whole leaf at each split. With
//! runs of 16 KiB in the leaves, sled writes each byte three times, and a checkpoint takes four
//! times the processor time. Separating long values from keys is the idea of WiscKey (Lu and
//! others, FAST 2016).
//!
//! ```text
//! record  crc32 of key and value, u32 LE | length of the key u16 LE | length of the value u32 LE
//!         | key | value
//! ```

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Write as _};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use super::layout;
use crate::codec::BadBytes;
use crate::disk_waits::{self, Operation};
use crate::store::StoreError;
use crate::store::durable_file::flush_directory;
use crate::store::error;

/// Minimum size of a value in the value log, in bytes. sled rewrites a leaf after ten changes, so a
/// value in a leaf also makes each change of its neighbours more expensive.
const LONG: usize = 512;

const HEAD: usize = 10;
/// Maximum size of a key, in bytes. Keys contain a shard, a name and a number.
const KEY_BYTES_MAX: usize = 1024;
/// Maximum size of a value, in bytes. Far above all written values, so a scan can reject invalid
/// data.
const RECORD_VALUE_BYTES_MAX: usize = 16 << 20;
/// Size of buffered records that triggers a write to the file, in bytes.
const WRITE_BYTES: usize = 256 * 1024;

/// Returns whether a key and its value can form a record.
fn is_record(key: &[u8], value: &[u8]) -> bool {
    (LONG..=RECORD_VALUE_BYTES_MAX).contains(&value.len()) && key.len() <= KEY_BYTES_MAX
}

/// Position of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ValueLocation {
    pub(super) file: u64,
    pub(super) at: u64,
    pub(super) length: u32,
}

/// Space usage of a file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Usage {
    /// Size of the file, in bytes.
    pub(super) bytes: u64,
    /// Size of the records with a counted key, in bytes.
    pub(super) live: u64,
}

/// All files of the value log, with the newest open for writing.
pub(super) struct ValueLog {
    dir: PathBuf,
    file_bytes: u64,
    files: BTreeMap<u64, Usage>,
    newest: Option<Newest>,
    /// Number of the next file. No number is used twice: otherwise a reader could find another
    /// record at the old position of a moved one.
    next: u64,
}

struct Newest {
    number: u64,
    path: PathBuf,
    file: File,
    waiting: Vec<u8>,
    /// Whether records were added since the last `sync`.
    changed: bool,
}

/// Returns the directory of a database's value log.
pub(super) fn dir_of(database: &Path) -> PathBuf {
    database.join("values")
}

pub(super) fn path_of(dir: &Path, number: u64) -> PathBuf {
    dir.join(format!("{number:016}"))
}

impl ValueLog {
    /// Finds the existing files. New records go to a new file, because an earlier process may have
    /// stopped in the middle of a record.
    pub(super) fn open(dir: PathBuf, file_bytes: u64) -> Result<Self, StoreError> {
        std::fs::create_dir_all(&dir).map_err(error::io("create directory", &dir))?;
        let mut files = BTreeMap::new();
        for item in std::fs::read_dir(&dir).map_err(error::io("list", &dir))? {
            let item = item.map_err(error::io("list", &dir))?;
            let number = item.file_name().to_str().and_then(|name| name.parse().ok());
            let Some(number) = number else { continue };
            let bytes = item.metadata().map_err(error::io("read the size of", &item.path()))?.len();
            files.insert(number, Usage { bytes, live: 0 });
        }
        let next = files.keys().next_back().map_or(1, |last| last + 1);
        Ok(Self { dir, file_bytes, files, newest: None, next })
    }

    /// Returns whether the value log stores this value.
    pub(super) fn takes(key: &[u8], value: &[u8]) -> bool {
        value.len() >= LONG && is_record(key, value)
    }

    /// Adds a record. The record is on disk after the next `sync`.
    pub(super) fn add(&mut self, key: &[u8], value: &[u8]) -> Result<ValueLocation, StoreError> {
        let newest = match &mut self.newest {
            Some(newest) => newest,
            None => {
                let number = self.next;
                self.next += 1;
                self.files.insert(number, Usage::default());
                self.newest.insert(Newest::create(&self.dir, number)?)
            }
        };
        let usage = self.files.entry(newest.number).or_default();
        let (file, at) = (newest.number, usage.bytes);
        let length = newest.append(key, value);
        usage.bytes += u64::from(length);
        if newest.waiting.len() >= WRITE_BYTES {
            newest.write()?;
        }
        if usage.bytes >= self.file_bytes {
            self.sync()?;
            self.newest = None;
        }
        Ok(ValueLocation { file, at, length })
    }

    /// Flushes the added records to disk.
    pub(super) fn sync(&mut self) -> Result<(), StoreError> {
        let Some(newest) = &mut self.newest else { return Ok(()) };
        if std::mem::take(&mut newest.changed) {
            newest.write()?;
            let synced = disk_waits::during(Operation::Checkpoint, || newest.file.sync_data());
            synced.map_err(error::io("sync", &newest.path))?;
        }
        Ok(())
    }

    /// Counts a record as live, because a key points to it.
    pub(super) fn lives(&mut self, location: ValueLocation) {
        if let Some(usage) = self.files.get_mut(&location.file) {
            usage.live += u64::from(location.length);
        }
    }

    /// Counts a record as dead, because no key points to it.
    pub(super) fn dies(&mut self, location: ValueLocation) {
        if let Some(usage) = self.files.get_mut(&location.file) {
            usage.live = usage.live.saturating_sub(u64::from(location.length));
        }
    }

    /// Returns the space usage of a file.
    pub(super) fn usage(&self, file: u64) -> Usage {
        self.files.get(&file).copied().unwrap_or_default()
    }

    /// Returns the file with the fewest live bytes. Considers only full files of which at least
    /// half is dead.
    pub(super) fn emptiest(&self, skipped: impl Fn(u64) -> bool) -> Option<u64> {
        let newest = self.newest.as_ref().map(|newest| newest.number);
        let candidates = self.files.iter().filter(|(number, usage)| {
            Some(**number) != newest && usage.live * 2 <= usage.bytes && !skipped(**number)
        });
        candidates.min_by_key(|(_, usage)| usage.live).map(|(number, _)| *number)
    }

    /// Returns the oldest file with a dead record, once the log has written twice its size since.
    /// Otherwise erased data could stay for ever between the records of unused mailboxes.
    pub(super) fn overdue(&self, skipped: impl Fn(u64) -> bool) -> Option<u64> {
        let mut old = self.files.range(..self.next.saturating_sub(2 * self.files.len() as u64 + 2));
        let found = old.find(|(number, usage)| usage.live < usage.bytes && !skipped(**number));
        found.map(|(number, _)| *number)
    }

    /// Deletes a file.
    pub(super) fn remove(&mut self, file: u64) -> Result<(), StoreError> {
        let path = path_of(&self.dir, file);
        self.files.remove(&file);
        match std::fs::remove_file(&path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                Err(error::io("remove", &path)(error))
            }
            _ => Ok(()),
        }
    }
}

impl Newest {
    /// Creates a file, and flushes its directory entry before any key points to the file.
    fn create(dir: &Path, number: u64) -> Result<Self, StoreError> {
        let path = path_of(dir, number);
        let file = File::create_new(&path).map_err(error::io("create", &path))?;
        disk_waits::during(Operation::Checkpoint, || flush_directory(dir))?;
        Ok(Self { number, path, file, waiting: Vec::new(), changed: false })
    }

    fn append(&mut self, key: &[u8], value: &[u8]) -> u32 {
        // Invariant: both lengths fit into the record's head.
        debug_assert!(is_record(key, value));
        self.changed = true;
        self.waiting.extend(layout::checksum(key, value).to_le_bytes());
        self.waiting.extend((key.len() as u16).to_le_bytes());
        self.waiting.extend((value.len() as u32).to_le_bytes());
        self.waiting.extend(key);
        self.waiting.extend(value);
        (HEAD + key.len() + value.len()) as u32
    }

    fn write(&mut self) -> Result<(), StoreError> {
        let written =
            disk_waits::during(Operation::Checkpoint, || self.file.write_all(&self.waiting));
        written.map_err(error::io("write", &self.path))?;
        self.waiting.clear();
        Ok(())
    }
}

/// Reads the value that a key points to.
///
/// # Errors
/// The outer error is one of the operating system. `NotFound` can also mean that the record was
/// moved. The inner error means that the record is damaged or belongs to another key.
pub(super) fn read(
    dir: &Path,
    key: &[u8],
    location: ValueLocation,
) -> io::Result<Result<Vec<u8>, BadBytes>> {
    let longest = HEAD + KEY_BYTES_MAX + RECORD_VALUE_BYTES_MAX;
    if location.length as usize > longest {
        return Ok(Err(BadBytes::Malformed));
    }
    let mut record = vec![0; location.length as usize];
    match File::open(path_of(dir, location.file))?.read_exact_at(&mut record, location.at) {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
            return Ok(Err(BadBytes::Short(record.len())));
        }
        read => read?,
    }
    let fits = |header: Header| header.key == key.len() && header.length() == record.len();
    if !Header::of(&record).is_some_and(fits) || !record[HEAD..].starts_with(key) {
        return Ok(Err(BadBytes::Malformed));
    }
    let value = record.split_off(HEAD + key.len());
    if record[..4] != layout::checksum(key, &value).to_le_bytes() {
        return Ok(Err(BadBytes::Checksum));
    }
    Ok(Ok(value))
}

struct Header {
    key: usize,
    value: usize,
}

impl Header {
    /// Parses the head of a record. Returns `None` if the lengths are invalid.
    fn of(bytes: &[u8]) -> Option<Self> {
        let (key, value) = (bytes.get(4..6)?, bytes.get(6..HEAD)?);
        let key = usize::from(u16::from_le_bytes(key.try_into().ok()?));
        let value = u32::from_le_bytes(value.try_into().ok()?) as usize;
        let can_be = (1..=KEY_BYTES_MAX).contains(&key) && value <= RECORD_VALUE_BYTES_MAX;
        can_be.then_some(Self { key, value })
    }

    const fn length(&self) -> usize {
        HEAD + self.key + self.value
    }
}

/// Iterator over the records of a file, without their values.
pub(super) struct Walk {
    pub(super) number: u64,
    file: File,
    at: u64,
    bytes: u64,
}

impl Walk {
    pub(super) fn begin(dir: &Path, number: u64) -> io::Result<Self> {
        let file = File::open(path_of(dir, number))?;
        let bytes = file.metadata()?.len();
        Ok(Self { number, file, at: 0, bytes })
    }

    /// Returns the key and position of the next record, or `None` at the end or before invalid
    /// data.
    pub(super) fn next(&mut self) -> io::Result<Option<(Vec<u8>, ValueLocation)>> {
        if self.at >= self.bytes {
            return Ok(None);
        }
        let mut start = [0; HEAD + KEY_BYTES_MAX];
        let there = usize::try_from(self.bytes - self.at).unwrap_or(usize::MAX).min(start.len());
        self.file.read_exact_at(&mut start[..there], self.at)?;
        let Some(header) = Header::of(&start[..there]) else { return Ok(None) };
        let length = header.length();
        if self.at + length as u64 > self.bytes {
            return Ok(None);
        }
        let location = ValueLocation { file: self.number, at: self.at, length: length as u32 };
        self.at += length as u64;
        Ok(Some((start[HEAD..HEAD + header.key].to_vec(), location)))
    }
}

/// For fuzzing: parses the head of a record.
pub(in crate::store) fn fuzz(bytes: &[u8]) -> bool {
    Header::of(bytes).is_some_and(|header| header.length() <= bytes.len())
}
