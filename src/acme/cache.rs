//! Cache: the last certificate of a name with its key, as a PEM file in the data directory.

use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

/// File for one name.
#[derive(Clone)]
pub(super) struct Cache {
    folder: PathBuf,
    file: PathBuf,
}

impl Cache {
    pub(super) fn new(data: &Path, name: &str) -> Self {
        let folder = data.join("certificates");
        Self { file: folder.join(format!("{name}.pem")), folder }
    }

    pub(super) fn read(&self) -> io::Result<String> {
        fs::read_to_string(&self.file)
    }

    /// Replaces the file. After a power cut, it has the old or the new content.
    pub(super) async fn write(&self, pem: String) -> io::Result<()> {
        let Self { folder, file } = self.clone();
        let write = move || {
            DirBuilder::new().recursive(true).mode(0o700).create(&folder)?;
            crate::private_file::replace(&file, pem.as_bytes())
        };
        tokio::task::spawn_blocking(write).await?
    }
}
