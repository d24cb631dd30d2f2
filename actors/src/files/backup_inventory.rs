//! Backup inventory: the files that an archive or a backup must have.

use std::collections::BTreeMap;

use super::{Disk, FileId, FilesError, Stored};

impl Disk {
    /// Returns the files of a directory that this node has, or knows from the other nodes. A file
    /// can occur twice.
    pub async fn expected(&self, directory: u16) -> Result<Vec<(FileId, Stored)>, FilesError> {
        let mut files = self.list(directory).await?;
        let known = self.known(directory).await?.into_iter().filter(|(_, it)| !it.is_forgotten);
        files.extend(known.map(|(id, known)| (id, known.stored)));
        Ok(files)
    }
}

impl Stored {
    /// Adds files to a list, and combines the descriptions of the same file.
    pub fn merge_into(all: &mut BTreeMap<FileId, Self>, files: Vec<(FileId, Self)>) {
        for (id, stored) in files {
            all.entry(id).and_modify(|other| *other = other.merged(stored)).or_insert(stored);
        }
    }
}
