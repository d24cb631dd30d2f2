//! Errors of the disk storage: refusals for the caller, and failures of the disk.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::id::{FileId, UploadName};

/// Reason why an operation on stored files or uploads failed.
#[derive(Debug, Clone, thiserror::Error)]
pub enum FilesError {
    /// The bytes begin after the end of the upload. Continue at `end`.
    #[error("the upload has {end} bytes, so it cannot continue at {offset}: continue at {end}")]
    Gap {
        /// Position of the refused bytes.
        offset: u64,
        /// End of the upload.
        end: u64,
    },
    /// The bytes exceed the length of the upload.
    #[error("the upload has a length of {length} bytes: send no bytes after them")]
    TooLong {
        /// Length from the start of the upload.
        length: u64,
    },
    /// The upload is not complete. Send the remaining bytes.
    #[error("the upload has {received} of {length} bytes: send the others")]
    Incomplete {
        /// Received bytes.
        received: u64,
        /// Length from the start of the upload.
        length: u64,
    },
    /// The content does not match its hash. The upload is deleted.
    #[error("the SHA-256 of the upload does not match its content: upload the file again")]
    WrongHash,
    /// An upload with this name exists, but has another length or hash.
    #[error("upload {name} exists with another length or hash: delete it first")]
    OtherPlan {
        /// Name of the upload.
        name: UploadName,
    },
    /// No such upload. It was never started, is finished, or had no progress for a day.
    #[error("upload {name} does not exist: start it again")]
    NoUpload {
        /// Name of the upload.
        name: UploadName,
    },
    /// This node does not have the file.
    #[error("this node does not have file {id}: ask its storage nodes")]
    NoFile {
        /// Id of the file.
        id: FileId,
    },
    /// An operator has blocked the file.
    #[error("file {id} is blocked by an operator")]
    Blocked {
        /// Id of the file.
        id: FileId,
    },
    /// The copy of this node is damaged, and was set aside. Another storage node may have a good
    /// one.
    #[error("the copy of file {id} on this node is damaged: use the copy of another node")]
    Damaged {
        /// Id of the file.
        id: FileId,
    },
    /// The disk has too little free space. The node accepts no new files until it has more.
    #[error("the disk of {} is full: delete other data or add disk space", dir.display())]
    Full {
        /// Directory of the stored files.
        dir: PathBuf,
    },
    /// A newer program wrote this file. Nothing was changed.
    #[error("{} has an unknown format: install the newer program again", file.display())]
    Newer {
        /// File with the newer format.
        file: PathBuf,
    },
    /// Another error of the operating system.
    #[error("cannot {action} {}: {source}; check the disk and the system log", file.display())]
    Disk {
        /// Failed operation, as a verb phrase.
        action: &'static str,
        /// File or directory of the operation.
        file: PathBuf,
        /// Error of the operating system.
        #[source]
        source: Arc<std::io::Error>,
    },
    /// The disk hangs. The operation stays queued, and may still take effect.
    #[error("the disk of this node does not answer: use another node")]
    Hung,
    /// The threads of the disk storage have ended.
    #[error("the storage of files is closed, because the node is stopping")]
    Stopped,
}

/// Converts an error of the operating system, adding the operation and the file.
pub(super) fn io(
    action: &'static str,
    file: &Path,
) -> impl FnOnce(std::io::Error) -> FilesError + use<> {
    let file = file.to_owned();
    move |source| match source.kind() {
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => {
            FilesError::Full { dir: file.parent().map_or_else(PathBuf::new, Path::to_path_buf) }
        }
        _ => FilesError::Disk { action, file, source: Arc::new(source) },
    }
}
