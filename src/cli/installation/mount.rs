//! Mount points: tells whether the disk of a path is there.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

/// Returns the mount point of the disk that has an absolute path, or would get it.
pub(crate) fn mount_of(path: &Path) -> PathBuf {
    path.ancestors().find(|dir| is_mount_point(dir)).unwrap_or(path).to_owned()
}

pub(crate) fn is_mount_point(dir: &Path) -> bool {
    device(dir).is_some() && device(dir) != dir.parent().and_then(device)
}

/// Returns the file system of a directory.
pub(crate) fn device(dir: &Path) -> Option<u64> {
    // The dot mounts a disk that is mounted on demand.
    fs::metadata(dir.join(".")).ok().map(|found| found.dev())
}
