//! File system: operations on directories that store, files and archives share.
//!
//! Each caller converts the error of the operating system into its own type.

use std::fs::{DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::Path;

use rustix::io::Errno;

/// Errors for stored bytes that are lost. ext4 and XFS use the last two for their own structures.
const LOST_BYTES: [Errno; 3] = [Errno::IO, Errno::BADMSG, Errno::UCLEAN];

/// Creates a directory and its missing parents. Only their owner can read them.
pub(crate) fn create_private_directory(dir: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(dir)
}

/// Flushes the entries of a directory to disk, so that new and renamed files survive a power cut.
pub(crate) fn flush_directory(dir: &Path) -> io::Result<()> {
    File::open(dir)?.sync_all()
}

/// Returns the free space on the disk of a directory, in bytes.
#[must_use]
pub fn free_bytes(dir: &Path) -> Option<u64> {
    let disk = rustix::fs::statvfs(dir).ok()?;
    Some(disk.f_bavail.saturating_mul(disk.f_frsize))
}

/// Returns whether an error says that stored bytes are lost.
pub(crate) fn is_lost(error: &io::Error) -> bool {
    Errno::from_io_error(error).is_some_and(|errno| LOST_BYTES.contains(&errno))
}
