//! Durable files: small files of the data directory that are read and replaced as a whole.

use std::fs::{self, File};
use std::io::{ErrorKind, Write as _};
use std::path::Path;

use serde::de::DeserializeOwned;

use super::error::{StoreError, io};
use super::read_errors;
use crate::{codec, file_system};

/// Replaces the contents of a file durably and atomically. After a power cut, the file has either
/// the old or the new contents.
pub fn replace(dir: &Path, name: &str, bytes: &[u8]) -> Result<(), StoreError> {
    let (file, fresh) = (dir.join(name), dir.join(format!("{name}.new")));
    File::create(&fresh)
        .and_then(|mut out| out.write_all(bytes).and_then(|()| out.sync_all()))
        .map_err(io("write", &fresh))?;
    fs::rename(&fresh, &file).map_err(io("rename", &fresh))?;
    flush_directory(dir)
}

/// Reads a file. Returns `None` if it does not exist.
pub(super) fn read_if_present(file: &Path) -> Result<Option<Vec<u8>>, StoreError> {
    match fs::read(file) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        read => read.map(Some).map_err(io("read", file)),
    }
}

/// Reads a sealed file of the data directory that the node can do without. Logs a damaged file, and
/// ignores it.
pub(crate) fn read_or_default<T: DeserializeOwned + Default>(
    file: &Path,
    version: u8,
) -> Result<T, StoreError> {
    let data = file.parent().unwrap_or(file);
    let bytes = match read_if_present(file).map_err(|error| read_errors::judged(data, error)) {
        Err(error @ StoreError::Unreadable(_)) => {
            tracing::error!(file = %file.display(), %error, "damaged file ignored");
            // The next write would replace the file, too, but may never come.
            fs::remove_file(file).map_err(io("remove", file))?;
            read_errors::forget_moved(data);
            None
        }
        read => read?,
    };
    let Some(bytes) = bytes else { return Ok(T::default()) };
    Ok(codec::open(version, &bytes).unwrap_or_else(|error| {
        tracing::error!(file = %file.display(), %error, "damaged file ignored");
        T::default()
    }))
}

pub(super) fn flush_directory(dir: &Path) -> Result<(), StoreError> {
    file_system::flush_directory(dir).map_err(io("sync directory", dir))
}
