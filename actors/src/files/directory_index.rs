//! Directory index: the descriptions of all copies of one directory, in one file.
//!
//! ```text
//! index/<ab>     lines, each: length u8 | version 1, checksum, Line
//! ```
//! The index only saves reads: the records of the copies decide. So it is not flushed, and a failed
//! write is no error. A reader compares it with the digest in memory, or after a start with its
//! stamp, and reads the records if they differ.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use serde::{Deserialize, Serialize};

use super::id::directory_name;
use super::{FileId, Stored};
use crate::codec;

/// Directory of the indexes, beside the directory `files`.
pub(super) const INDEXES: &str = "index";
const VERSION: u8 = 1;
/// Number of outdated lines that never cause a rewrite.
const OUTDATED_MIN: usize = 64;

/// Index of one directory.
pub(super) struct Index(PathBuf);

/// State of a directory that the lines before it describe completely.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Stamp {
    /// Modification time of the directory. Each change of a record moves it, also a change by a
    /// program that knows no index.
    pub(super) modified: Option<SystemTime>,
    pub(super) digest: u64,
}

/// Line of an index. A later line replaces earlier ones about the same file.
#[derive(Serialize, Deserialize)]
pub(super) enum Line {
    Stored(FileId, Stored),
    Deleted(FileId),
    Stamp(Stamp),
}

/// Content of an index.
pub(super) struct Listing {
    pub(super) files: Vec<(FileId, Stored)>,
    /// Last line, if it is a stamp.
    pub(super) stamp: Option<Stamp>,
    /// Whether most lines are outdated.
    pub(super) needs_rewrite: bool,
}

impl Index {
    pub(super) fn new(indexes: &Path, prefix: u16) -> Self {
        Self(indexes.join(directory_name(prefix)))
    }

    /// Returns the content, or `None` if the index is missing or damaged.
    pub(super) fn read(&self) -> Option<Listing> {
        let bytes = fs::read(&self.0).ok()?;
        let (mut rest, mut files, mut stamp, mut lines) = (&bytes[..], BTreeMap::new(), None, 0);
        while let Some((length, after)) = rest.split_first() {
            let (line, after) = after.split_at_checked(usize::from(*length))?;
            (rest, stamp, lines) = (after, None, lines + 1);
            match codec::open(VERSION, line).ok()? {
                Line::Stored(id, stored) => _ = files.insert(id, stored),
                Line::Deleted(id) => _ = files.remove(&id),
                Line::Stamp(last) => stamp = Some(last),
            }
        }
        let needs_rewrite = lines > 2 * files.len() + OUTDATED_MIN;
        Some(Listing { files: files.into_iter().collect(), stamp, needs_rewrite })
    }

    /// Adds a line.
    pub(super) fn append(&self, line: &Line) {
        let file = File::options().create(true).append(true).open(&self.0);
        self.report(file.and_then(|mut file| file.write_all(&line.encode())));
    }

    /// Replaces all lines. An empty directory has no index.
    pub(super) fn rewrite(&self, files: &[(FileId, Stored)]) {
        let lines = files.iter().flat_map(|(id, stored)| Line::Stored(*id, *stored).encode());
        self.report(match files {
            [] => fs::remove_file(&self.0),
            _ => fs::write(&self.0, lines.collect::<Vec<u8>>()),
        });
    }

    fn report(&self, written: io::Result<()>) {
        if let Err(error) = written
            && error.kind() != io::ErrorKind::NotFound
        {
            tracing::debug!(file = %self.0.display(), %error, "index of files not written");
        }
    }
}

impl Line {
    fn encode(&self) -> Vec<u8> {
        let mut bytes = codec::seal(VERSION, self);
        // All fields have a fixed limit, together less than 100 bytes.
        bytes.insert(0, bytes.len() as u8);
        bytes
    }
}
