//! Uploaders: the users who have uploaded a file, and the requests about them.
//!
//! `src/media/ownership.rs` describes the whole feature.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::ids::{Timestamp, UserId};

/// Time for which an attempt to delete a file can delay its uploads. A bucket cannot compare and
/// delete in one step.
pub const DELETION_LASTS: Duration = Duration::from_secs(600);

/// Bytes of a file's id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct FileKey(pub [u8; 20]);

/// Uploaders of one file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Uploaders {
    /// Known uploaders. Empty after a deletion.
    pub users: Vec<UserId>,
    /// Whether the file may have further uploaders. Then it is never deleted with a user.
    pub has_unknown: bool,
    /// Size of the file, in bytes.
    pub size: u64,
    /// Upper limit of the file's expiry date. The record ends then.
    pub until: Timestamp,
    /// Latest expiry date that a deletion covers, or 0. A new upload needs a later one.
    pub deleted_upto: Timestamp,
    /// Start of the newest attempt to delete the file. `None` unless a deletion is unfinished.
    pub deleting_since: Option<Timestamp>,
    /// Start of the newest attempt that began during another one. The slower of the two can still
    /// run after the deletion has finished.
    pub repeated_at: Option<Timestamp>,
}

impl Uploaders {
    /// Returns whether only this user has uploaded the file.
    #[must_use]
    pub fn is_only(&self, user: &UserId) -> bool {
        !self.has_unknown && self.users == std::slice::from_ref(user)
    }

    /// Returns whether the file is deleted, or its deletion has begun.
    #[must_use]
    pub fn is_deleted(&self) -> bool {
        self.deleting_since.is_some() || self.users.is_empty() && !self.has_unknown
    }
}

/// Request to the table of one placement prefix (`UserId::of_files`).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Request {
    /// Get the record of a file, as a list of at most one.
    File(FileKey),
    /// List the files of a user.
    User(UserId),
    /// Change the record of a file. Answered like `File`.
    Change(FileKey, Box<Call>),
    /// To `UserId::of_file_usage` instead: change the total of an account.
    Charge(Box<Charge>),
}

/// Change of the total size of an account's files. Each can be repeated.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Charge {
    /// Cause of the change.
    pub kind: ChargeKind,
    /// Hash of the upload's name.
    pub upload: u64,
    /// Size at which the file counts, in bytes.
    pub bytes: u64,
    /// Time until which the file counts.
    pub until: Timestamp,
    /// Limit of the total, in bytes. Replicas read no settings.
    pub bytes_max: u64,
}

/// Cause of a [`Charge`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ChargeKind {
    /// An upload begins or continues.
    Reserve,
    /// An unfinished upload is deleted.
    Cancel,
    /// An upload becomes a file.
    Store,
    /// A stored file gets a later expiry date.
    Keep,
}

/// Change of a file's record. Each can be repeated.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Call {
    /// Add an uploader, before the file is stored. Refused with `Conflict` during a deletion.
    Add {
        /// The uploader.
        user: UserId,
        /// Size of the file, in bytes.
        size: u64,
        /// Expiry date of the upload.
        until: Timestamp,
        /// Whether the cluster is known to have no such file.
        is_new: bool,
        /// Whether a bucket stores the file. Then a late deletion could hit it.
        in_bucket: bool,
    },
    /// Keep the record until a later expiry date, before the file gets it.
    Keep(Timestamp),
    /// Remove an uploader. For the only one, begin the deletion instead.
    Release {
        /// The uploader.
        user: UserId,
        /// Expiry date of an upload at this moment. After a restore, the record can have an earlier
        /// date than the file.
        until: Timestamp,
    },
    /// Finish the deletion with this `deleted_upto`: no node has a copy.
    Deleted(Timestamp),
}
