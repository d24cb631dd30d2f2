//! Source: the place of each file of the pages, in the program or in a directory.

use std::path::{Path, PathBuf};

use axum::body::Bytes;
use rookery_pages::file_list;

/// The page of the web chat.
pub(super) const PAGE: &str = "chat/index.html";

/// The encryption, for other clients and for open tabs of the unbundled chat.
pub(super) const SEAL: &str = "chat/parts/seal.js";

/// Largest file that is read from a directory, in bytes.
const BYTES_MAX: u64 = 16 << 20;

/// Files of the program, and the directory that replaces them.
#[derive(Clone)]
pub(super) struct Source {
    /// Paths and contents of the files in the program.
    pub(super) embedded: &'static [(&'static str, &'static [u8])],
    /// Reason why the program has no web chat.
    pub(super) chat_missing: Option<&'static str>,
    /// Setting `http.chat_files`.
    pub(super) directory: Option<PathBuf>,
}

impl Source {
    pub(super) fn new(directory: Option<PathBuf>) -> Self {
        let (embedded, chat_missing) = (rookery_pages::FILES, rookery_pages::CHAT_MISSING);
        Self { embedded, chat_missing, directory }
    }

    /// Returns the content of a file, such as `chat/index.html`.
    pub(super) fn read(&self, path: &str) -> Option<Bytes> {
        let embedded = || {
            let (_, bytes) = self.embedded.iter().find(|(known, _)| *known == path)?;
            Some(Bytes::from_static(bytes))
        };
        let directory =
            if path.starts_with("chat/") { self.chat_directory() } else { self.directory.clone() };
        match directory {
            // A copy of the unbundled chat can lack the encryption.
            Some(directory) if path == SEAL => read(&directory, path).or_else(embedded),
            Some(directory) => read(&directory, path),
            None => embedded(),
        }
    }

    /// Returns the paths of all files of the chat and of the library.
    pub(super) fn list(&self) -> Vec<String> {
        match self.chat_directory() {
            Some(directory) => file_list::list(&directory, &["chat", "client"]),
            None => self.embedded.iter().map(|(path, _)| (*path).to_owned()).collect(),
        }
    }

    /// Returns the cause and the remedy if there is no web chat. The text names no path.
    pub(super) fn why_no_chat(&self) -> Option<String> {
        match self.chat_directory() {
            Some(directory) if directory.join(PAGE).is_file() => None,
            Some(_) => Some(format!(
                "The directory `http.chat_files` has no `{PAGE}`. Remove this setting, or name the \
                 result of `npm run bundle`."
            )),
            None => self.chat_missing.map(|reason| {
                format!(
                    "When this program was built, {reason}. Install Node.js 20 or newer with npm, \
                     and build the program again with access to the npm registry."
                )
            }),
        }
    }

    /// Whether the directory has the sources of the chat, but no bundle of them.
    pub(super) fn is_unbuilt(&self) -> bool {
        self.directory.is_some() && self.chat_directory().is_none()
    }

    /// Returns the directory with the folder `chat`. Browsers cannot run the sources in `web/`, so
    /// their bundle stands in for them, or else the chat of the program.
    fn chat_directory(&self) -> Option<PathBuf> {
        let directory = self.directory.as_ref()?;
        if !directory.join("bundler/main.js").exists() {
            return Some(directory.clone());
        }
        Some(directory.join("dist")).filter(|bundle| bundle.join(PAGE).exists())
    }
}

/// Reads a file of a directory. Refuses hidden files and paths that leave the directory.
fn read(directory: &Path, path: &str) -> Option<Bytes> {
    let is_plain = |part: &str| !part.is_empty() && !part.starts_with('.') && !part.contains('\\');
    if !path.split('/').all(is_plain) || path.contains('\0') {
        return None;
    }
    let path = directory.join(path);
    let known = std::fs::metadata(&path).ok()?;
    (known.is_file() && known.len() <= BYTES_MAX)
        .then(|| std::fs::read(path).ok())?
        .map(Bytes::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_outside_the_folders_are_not_read() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir(dir.path().join("chat")).unwrap();
        std::fs::write(dir.path().join("chat/a b.js"), "1").unwrap();
        std::fs::write(dir.path().join("chat/.hidden"), "1").unwrap();
        assert!(read(dir.path(), "chat/a b.js").is_some());
        for path in ["chat/../chat/a b.js", "chat/.hidden", "chat//a b.js", "chat", "", "chat/\0"] {
            assert!(read(dir.path(), path).is_none(), "{path}");
        }
    }
}
