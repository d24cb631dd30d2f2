//! Records: stored descriptions of uploads and files.
//!
//! ```text
//! in/<upload>.is     version 1, checksum, Plan
//! <ab>/<id>.is       version 1, checksum, Stored, XXH3 of each MiB
//! ```
//! `codec::seal` writes version and checksum.

use std::fs::File;
use std::io::{ErrorKind, Write as _};
use std::path::Path;

use serde::{Deserialize, Serialize, de::DeserializeOwned};

use super::FilesError;
use super::error::io;
use crate::codec::{self, BadBytes};
use crate::disk_waits::{self, Operation};
use crate::file_system;
use crate::ids::Timestamp;

const VERSION: u8 = 1;

/// Description of an upload, given at its start.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    /// Length of the file in bytes.
    pub length: u64,
    /// SHA-256 of the file, if the client knows it.
    pub sha256: Option<[u8; 32]>,
    /// Whether the client has encrypted the file.
    pub sealed: bool,
}

/// Description of a stored file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stored {
    /// Length of the file in bytes.
    pub size: u64,
    /// SHA-256 of the file.
    pub sha256: [u8; 32],
    /// Whether a client has encrypted the file. Only then its last bytes prove possession.
    pub sealed: bool,
    /// Expiry date. It never moves backwards.
    pub until: Timestamp,
    /// Whether an operator has blocked the file. Then no bytes are stored, and the other fields are
    /// zero. With an expiry date, the description is a [tombstone](Self::tombstone) instead.
    pub blocked: bool,
}

/// Stored file with the checksums of its blocks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Record {
    pub(super) stored: Stored,
    /// XXH3 of each MiB.
    pub(super) blocks: Vec<u64>,
}

/// Result of reading a record.
pub(super) enum Read<T> {
    Valid(T),
    Missing,
    Damaged,
}

impl Stored {
    /// Description of a blocked file.
    pub const BLOCKED: Self =
        Self { size: 0, sha256: [0; 32], sealed: false, until: Timestamp(0), blocked: true };

    /// Returns the description of a deleted file. It replaces the copies that expire at `upto` or
    /// earlier, and expires with them.
    #[must_use]
    pub const fn tombstone(upto: Timestamp) -> Self {
        Self { until: if upto.0 == 0 { Timestamp(1) } else { upto }, ..Self::BLOCKED }
    }

    /// Returns whether the file is deleted, and can be uploaded again.
    #[must_use]
    pub const fn is_tombstone(&self) -> bool {
        self.blocked && self.until.0 > 0
    }

    /// Returns whether the file is refused for ever.
    #[must_use]
    pub const fn is_block(&self) -> bool {
        self.blocked && !self.is_tombstone()
    }

    /// Returns whether the nodes delete the file. A block never expires.
    pub(super) fn has_expired(&self, now: Timestamp) -> bool {
        !self.is_block() && self.until < now
    }
}

/// Runs system calls on a file, so that the node notices if they hang.
pub(super) fn watched<T>(calls: impl FnOnce() -> T) -> T {
    disk_waits::during(Operation::File, calls)
}

/// Reads the record in a file.
pub(super) fn read<T: DeserializeOwned>(file: &Path) -> Result<Read<T>, FilesError> {
    let bytes = match watched(|| std::fs::read(file)) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Read::Missing),
        Err(error) => return Err(io("read", file)(error)),
    };
    match codec::open(VERSION, &bytes) {
        Ok(record) => Ok(Read::Valid(record)),
        Err(BadBytes::Version { found, .. }) if found > VERSION => {
            Err(FilesError::Newer { file: file.to_owned() })
        }
        Err(_) => Ok(Read::Damaged),
    }
}

/// Writes a record to a file. Does not flush it.
pub(super) fn write<T: Serialize>(file: &Path, record: &T) -> Result<File, FilesError> {
    let bytes = codec::seal(VERSION, record);
    let written =
        watched(|| File::create(file).and_then(|mut out| out.write_all(&bytes).map(|()| out)));
    written.map_err(io("write", file))
}

/// Flushes the entries of a directory to disk.
pub(super) fn flush_directory(dir: &Path) -> Result<(), FilesError> {
    watched(|| file_system::flush_directory(dir)).map_err(io("flush directory", dir))
}

/// Deletes a file, if it exists.
pub(super) fn delete(file: &Path) -> Result<(), FilesError> {
    match watched(|| std::fs::remove_file(file)) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(io("delete", file)(error)),
        _ => Ok(()),
    }
}
