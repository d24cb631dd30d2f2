//! Spool: the folder with files that wait for their upload.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};

use crate::refusal::Refusal;
use crate::store::content::{self, Place};
use crate::system;

/// Maximum size of all files, in bytes.
pub(crate) const SPOOL_MAX: u64 = 1 << 30;

pub(crate) struct Spool(PathBuf);

/// File in the spool. It is deleted when this is dropped, unless the queue has taken it.
pub(crate) struct SpoolFile {
    path: PathBuf,
    file: File,
    /// Number of bytes that the spool has left for this file.
    room: u64,
    is_kept: bool,
}

impl Spool {
    /// Opens the folder, and deletes all files but the queued ones.
    pub(crate) fn open(
        folder: PathBuf,
        queued: impl FnOnce() -> Result<BTreeSet<String>, Refusal>,
    ) -> Result<Self, Refusal> {
        fs::create_dir_all(&folder)?;
        let files = fs::read_dir(&folder)?.collect::<io::Result<Vec<_>>>()?;
        let queued = if files.is_empty() { BTreeSet::new() } else { queued()? };
        for file in files.iter().filter(|it| !queued.contains(&*it.file_name().to_string_lossy())) {
            fs::remove_file(file.path())?;
        }
        Ok(Self(folder))
    }

    /// Creates an empty file. It keeps the ending of `name`, which gives the media type.
    pub(crate) fn create(&self, name: &str) -> Result<SpoolFile, Refusal> {
        let sizes =
            fs::read_dir(&self.0)?.filter_map(|file| Some(file.ok()?.metadata().ok()?.len()));
        let room = SPOOL_MAX.saturating_sub(sizes.sum());
        let path = self.0.join(format!("{}.{}", system::random(), ending_of(name)));
        Ok(SpoolFile { file: File::create_new(&path)?, path, room, is_kept: false })
    }

    /// Creates a file with the content of a queued one.
    pub(crate) fn copy(&self, name: &str) -> Result<SpoolFile, Refusal> {
        let mut copy = self.create(name)?;
        io::copy(&mut File::open(self.path(name))?, &mut copy).map_err(full_or_failed)?;
        Ok(copy)
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.0.join(name)
    }

    pub(crate) fn remove(&self, name: &str) {
        remove(&self.path(name));
    }
}

impl SpoolFile {
    pub(crate) fn name(&self) -> String {
        self.path.file_name().unwrap_or_default().to_string_lossy().into_owned()
    }

    pub(crate) fn append(&mut self, bytes: &[u8]) -> Result<(), Refusal> {
        self.write_all(bytes).map_err(full_or_failed)
    }

    /// Opens the file for reading. The result stays readable after the file is deleted.
    pub(crate) fn reader(&self) -> io::Result<File> {
        File::open(&self.path)
    }

    /// Describes the file for a record. People see it under `name`.
    pub(crate) fn describe(&self, name: String) -> io::Result<content::File> {
        let photo = self.photo_type()?.map(str::to_owned);
        let file = content::File::new(name, photo, Place::Spool(self.name()));
        Ok(content::File { spooled_size: Some(self.file.metadata()?.len()), ..file })
    }

    /// Returns the media type, if the file begins like a picture that browsers show.
    fn photo_type(&self) -> io::Result<Option<&'static str>> {
        let mut start = Vec::new();
        self.reader()?.take(12).read_to_end(&mut start)?;
        Ok(match start.as_slice() {
            [0xff, 0xd8, 0xff, ..] => Some("image/jpeg"),
            [0x89, b'P', b'N', b'G', ..] => Some("image/png"),
            [b'G', b'I', b'F', b'8', ..] => Some("image/gif"),
            [b'R', b'I', b'F', b'F', _, _, _, _, b'W', b'E', b'B', b'P'] => Some("image/webp"),
            _ => None,
        })
    }

    /// Writes the file and its name to the disk.
    pub(crate) fn sync(&self) -> io::Result<()> {
        self.file.sync_all()?;
        self.path.parent().map_or(Ok(()), |folder| File::open(folder)?.sync_all())
    }

    pub(crate) fn keep(mut self) {
        self.is_kept = true;
    }
}

impl Write for SpoolFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if bytes.len() as u64 > self.room {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        self.file.write(bytes).inspect(|written| self.room -= *written as u64)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl Drop for SpoolFile {
    fn drop(&mut self) {
        if !self.is_kept {
            remove(&self.path);
        }
    }
}

/// Returns the ending of a file name, if that is safe in a path and in an address.
pub(crate) fn ending_of(name: &str) -> &str {
    let is_safe =
        |it: &&str| (1..=8).contains(&it.len()) && it.bytes().all(|b| b.is_ascii_alphanumeric());
    name.rsplit_once('.').map(|(_, ending)| ending).filter(is_safe).unwrap_or("bin")
}

fn full_or_failed(error: io::Error) -> Refusal {
    match error.kind() {
        io::ErrorKind::FileTooLarge => {
            Refusal::QueueFull(format!("{} MiB of files", SPOOL_MAX >> 20))
        }
        _ => error.into(),
    }
}

fn remove(path: &Path) {
    if let Err(error) = fs::remove_file(path) {
        tracing::warn!(%error, "file stays in the spool until the next start");
    }
}
