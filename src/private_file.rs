//! Private files: writes files that can contain secrets, such as configurations and keys.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

/// Creates or empties a file that only its owner can read.
pub fn create(file: &Path) -> io::Result<File> {
    File::options().write(true).create(true).truncate(true).mode(0o600).open(file)
}

/// Replaces a file, which only its owner can read then. After a power cut, it has the old or the new
/// content.
pub fn replace(file: &Path, content: &[u8]) -> io::Result<()> {
    replace_with(file, content, |_| Ok(()))
}

/// Replaces a file like [`replace`]. `set_access` can change owner and permissions before the new
/// file gets its name.
pub fn replace_with(
    file: &Path,
    content: &[u8],
    set_access: impl FnOnce(&File) -> io::Result<()>,
) -> io::Result<()> {
    let file = std::path::absolute(file)?;
    let draft = file.with_extension(format!("{}.new", std::process::id()));
    let write = || {
        let mut out = File::options().write(true).create_new(true).mode(0o600).open(&draft)?;
        out.write_all(content)?;
        set_access(&out)?;
        out.sync_all()?;
        fs::rename(&draft, &file)?;
        File::open(file.parent().unwrap_or(&file))?.sync_all()
    };
    // A killed process with the same number can have left its draft.
    let _usually_missing = fs::remove_file(&draft);
    // The caller reports the first error.
    write().inspect_err(|_| drop(fs::remove_file(&draft)))
}
