//! Scratch: a private directory for the unencrypted parts of a backup on their way to or from a bucket.

use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::cli::installation::secret;

const PREFIX: &str = "rookery-scratch-";
/// Age from which a directory without a lock has lost its process.
const LOCKED_WITHIN: Duration = Duration::from_secs(60);

/// Locked directory. It is deleted when this is dropped, or else by a later command.
pub(crate) struct Scratch {
    dir: PathBuf,
    _lock: File,
}

impl Scratch {
    /// Returns the directory for all of them. `/tmp` is often in memory. The image has no
    /// `/var/tmp`, and its working directory is its volume.
    pub(crate) fn parent() -> PathBuf {
        let usual = if Path::new("/var/tmp").is_dir() { "/var/tmp" } else { "." };
        std::env::var_os("TMPDIR")
            .filter(|dir| !dir.is_empty())
            .unwrap_or_else(|| usual.into())
            .into()
    }

    pub(crate) fn create() -> io::Result<Self> {
        let parent = Self::parent().canonicalize()?;
        for entry in fs::read_dir(&parent).into_iter().flatten().flatten() {
            if entry.file_name().to_string_lossy().starts_with(PREFIX) {
                let _in_use_or_foreign = remove_if_abandoned(&entry.path());
            }
        }
        let dir = parent.join(format!("{PREFIX}{}", &secret()[..16]));
        DirBuilder::new().mode(0o700).create(&dir)?;
        let lock = File::open(&dir)?;
        lock.lock()?;
        Ok(Self { dir, _lock: lock })
    }

    pub(crate) fn path(&self) -> &Path {
        &self.dir
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_dir_all(&self.dir) {
            eprintln!("warning: cannot delete {}: {error}", self.dir.display());
        }
    }
}

fn remove_if_abandoned(dir: &Path) -> io::Result<()> {
    let found = fs::symlink_metadata(dir)?;
    let is_own = found.is_dir() && found.uid() == rustix::process::geteuid().as_raw();
    if is_own && found.modified()?.elapsed().is_ok_and(|age| age > LOCKED_WITHIN) {
        File::open(dir)?.try_lock()?;
        fs::remove_dir_all(dir)?;
    }
    Ok(())
}
