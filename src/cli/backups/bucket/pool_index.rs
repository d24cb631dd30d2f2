//! Pool index: one listing of the whole pool, in a scratch file for each folder.
//!
//! So a command needs few requests, and has only the folders in memory that it works on.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{ErrorKind, Write as _};

use actors::files::directory_name;

use super::is_own_name;
use super::objects::Objects;
use crate::cli::backups::scratch::Scratch;
use crate::cli::{Failure, cannot};

pub(super) const POOL: &str = "pool";

/// Pieces in the pool at the time of the listing.
pub(super) struct PoolIndex(Scratch);

impl PoolIndex {
    /// Lists the pool. Leaves out the objects that no backup has written.
    pub(super) async fn read(objects: &Objects) -> Result<Self, Failure> {
        let index = Self(super::scratch()?);
        let add = |name: &str, size| {
            let Some(folder) = folder_of_piece(name) else { return Ok(()) };
            let path = index.0.path().join(folder);
            let file = File::options().create(true).append(true).open(&path);
            let line = format!("{POOL}/{name} {size}\n");
            file.and_then(|mut file| file.write_all(line.as_bytes()))
                .map_err(cannot("write", &path))
        };
        objects.list_all(POOL, add).await?;
        Ok(index)
    }

    /// Returns the sizes of the pieces with a placement prefix, by their whole names.
    pub(super) fn sizes(&self, prefix: u16) -> Result<BTreeMap<String, u64>, Failure> {
        let path = self.0.path().join(directory_name(prefix));
        let text = match fs::read_to_string(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
            read => read.map_err(cannot("read", &path))?,
        };
        let lines = text.lines().filter_map(|line| line.split_once(' '));
        Ok(lines.filter_map(|(name, size)| Some((name.to_owned(), size.parse().ok()?))).collect())
    }
}

/// Returns the folder in a name like `<folder>/<file>-<n>`.
fn folder_of_piece(name: &str) -> Option<&str> {
    let (folder, piece) = name.split_once('/')?;
    let (file, number) = piece.split_once('-')?;
    let is_folder = folder.len() == 2 && folder.bytes().all(|byte| byte.is_ascii_alphanumeric());
    (is_folder && is_own_name(file) && number.parse::<u64>().is_ok()).then_some(folder)
}
