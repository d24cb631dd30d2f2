//! Cache: the last certificate of a name with its key, as a PEM file in the data directory.

use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

const FOLDER: &str = "certificates";

/// File for one name.
#[derive(Clone)]
pub(super) struct Cache {
    folder: PathBuf,
    file: PathBuf,
}

impl Cache {
    pub(super) fn new(data: &Path, name: &str) -> Self {
        let folder = data.join(FOLDER);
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

/// Returns the names for which a data directory has a certificate.
pub(super) fn names(data: &Path) -> Vec<String> {
    let files = fs::read_dir(data.join(FOLDER)).into_iter().flatten().flatten();
    files
        .filter_map(|file| Some(file.file_name().to_str()?.strip_suffix(".pem")?.to_owned()))
        .collect()
}
