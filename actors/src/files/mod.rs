//! Files: storage of photos, videos and other files on this node's disk.
//!
//! Owns      the directory `media` in the data directory: uploads, stored files, damaged copies.
//!           Also the catalogue of the files of all nodes.
//! Promises  a flushed position of an upload, and a stored file, survive a power cut. A stored file
//!           is complete and matches its hash. Its expiry date never moves backwards. A reader gets
//!           only bytes that match their checksum.
//! Never     works on a thread of the chat. Never deletes damaged data without a log line. Knows no
//!           users and no names of files.
//! Fails by  returning an error to the caller. A full or damaged disk stops no chat.

mod backup_inventory;
mod catalogue;
pub mod census;
mod copy_tally;
mod directory_digest;
mod directory_index;
mod disk;
mod error;
mod fault_injection;
mod gc;
mod hashes;
mod id;
mod local_copies;
mod pace;
mod read_errors;
mod reader;
mod record;
pub mod repair;
pub mod rules;
mod scrub;
#[cfg(test)]
mod tests;
mod threads;
mod uploads;

use serde::{Deserialize, Serialize};

pub use catalogue::{CatalogueEntry, Entries};
pub use copy_tally::Tally;
pub use disk::{Disk, DiskOptions, Reader};
pub use error::FilesError;
pub use fault_injection::{Fault, Step};
pub use hashes::BLOCK_BYTES;
pub use id::{DIRECTORIES, FileId, MediaKey, Purpose, UploadName, directory_name};
pub use local_copies::has_stored;
pub use record::{Plan, Stored};
pub use scrub::Checked;
pub use threads::IsHung;

/// Progress of an upload.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// Description from the start of the upload.
    pub plan: Plan,
    /// Number of bytes on disk. The upload continues here.
    pub flushed: u64,
}

/// Totals of the stored files of one node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Totals {
    /// Number of files, without blocked ones.
    pub files: u64,
    /// Size of the files, in bytes.
    pub bytes: u64,
    /// Number of damaged copies found since the start.
    pub damaged: u64,
}
