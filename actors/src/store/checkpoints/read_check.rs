//! Read check: reads all data that sled needs to open, before sled does.
//!
//! Why: sled takes a segment or blob that it cannot read for the end of its log. It then overwrites
//! all later segments. This check finds an unreadable one first. The check costs little, because
//! sled then reads the same data from the memory of the operating system.
//!
//! ```text
//! snap.<lsn>     state up to this position in the log, 16 hexadecimal digits
//! db             segments: crc32 u32 | position in the log i64 ^ MAX, little endian | 8 bytes | log
//! blobs/<lsn>    value of the log entry at this position
//! ```

use std::fs::File;
use std::io::{self, ErrorKind, Read as _, Seek as _, SeekFrom};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use super::StoreError;
use crate::store::error;
use crate::store::start_progress::BytesRead;

const SNAPSHOT: &str = "snap.";
/// Size of the head of a segment, in bytes.
const HEAD: usize = 20;

/// Reads the newest snapshot, and all segments and blobs after it. Also deletes incomplete snapshots
/// of a killed process, because sled never opens with one of them.
pub(super) fn check(dir: &Path, segment: u64, bytes_read: &BytesRead) -> Result<(), StoreError> {
    let mut newest = None;
    for path in files(dir)? {
        let Some(position) = name(&path).strip_prefix(SNAPSHOT) else { continue };
        if position.ends_with(".generating") {
            tracing::warn!(file = %path.display(), "removing an incomplete snapshot file of sled");
            std::fs::remove_file(&path).map_err(error::io("remove", &path))?;
        } else if let Ok(position) = i64::from_str_radix(position, 16) {
            newest = newest.max(Some((position, path)));
        }
    }
    let from = newest.as_ref().map_or(0, |(position, _)| *position);
    if let Some((_, path)) = newest {
        read(&path, bytes_read)?;
    }
    let db = dir.join("db");
    read_segments(&db, from, segment, bytes_read).map_err(error::io("read", &db))?;
    let after = |path: &PathBuf| name(path).parse::<i64>().is_ok_and(|position| position >= from);
    files(&dir.join("blobs"))?
        .iter()
        .filter(|path| after(path))
        .try_for_each(|p| read(p, bytes_read))
}

/// Reads all segments that contain log entries from this position on.
fn read_segments(db: &Path, from: i64, segment: u64, bytes_read: &BytesRead) -> io::Result<()> {
    let mut file = match File::open(db) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        file => file?,
    };
    let (bytes, mut at) = (file.metadata()?.len(), 0);
    while at + HEAD as u64 <= bytes {
        let mut head = [0; HEAD];
        file.read_exact_at(&mut head, at)?;
        let position = head[4..].first_chunk().copied().map_or(0, i64::from_le_bytes) ^ i64::MAX;
        if position.saturating_add_unsigned(segment) > from {
            file.seek(SeekFrom::Start(at))?;
            bytes_read.add(io::copy(&mut (&file).take(segment), &mut io::sink())?);
        }
        at += segment;
    }
    Ok(())
}

fn read(path: &Path, bytes_read: &BytesRead) -> Result<(), StoreError> {
    let read = File::open(path).and_then(|mut file| io::copy(&mut file, &mut io::sink()));
    bytes_read.add(read.map_err(error::io("read", path))?);
    Ok(())
}

/// Returns the paths in a directory, or none if it does not exist.
fn files(dir: &Path) -> Result<Vec<PathBuf>, StoreError> {
    let items = match std::fs::read_dir(dir) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        items => items.map_err(error::io("list", dir))?,
    };
    let paths: io::Result<Vec<PathBuf>> = items.map(|item| Ok(item?.path())).collect();
    paths.map_err(error::io("list", dir))
}

fn name(path: &Path) -> &str {
    path.file_name().and_then(|name| name.to_str()).unwrap_or_default()
}
