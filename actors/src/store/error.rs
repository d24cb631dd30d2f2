//! Store errors: failures of the data directory, each with a remedy for the operator or the caller.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustix::io::Errno;

use crate::codec::BadBytes;
use crate::ids::ShardId;
use crate::level::UnknownLevel;

/// Way to the configured number of shards.
const OTHER_SHARDS: &str =
    "restore this node from a backup; see \"Another number of shards\" in docs/operate/backup.md";

/// Reason why the store did not open, or why it stopped.
#[derive(Debug, Clone, thiserror::Error)]
pub enum StoreError {
    /// Another process uses this directory. Stop it first, or configure another directory.
    #[error(
        "{} is locked: a node or an archive command uses this data directory; stop it first, or \
         choose another directory",
        file.display()
    )]
    Locked {
        /// Lock file.
        file: PathBuf,
    },
    /// The file was written by a newer program. Upgrade this one. Nothing was changed.
    #[error(
        "{} has format {found}, but this program reads formats up to {newest}: upgrade the program",
        file.display()
    )]
    Newer {
        /// File with the newer format.
        file: PathBuf,
        /// Format of the file.
        found: u32,
        /// Newest format that this program reads.
        newest: u32,
    },
    /// The directory belongs to another cluster, node or layout. Correct the configuration or the
    /// path.
    #[error(
        "{} has {what} {found}, but the configuration has {wanted}: correct the configuration or \
         {}",
        file.display(),
        if *what == "shards" { OTHER_SHARDS } else { "use another data directory" }
    )]
    Foreign {
        /// Identity file.
        file: PathBuf,
        /// Name of the line that differs.
        what: &'static str,
        /// Value in the identity file.
        found: String,
        /// Value in the configuration.
        wanted: String,
    },
    /// The identity file cannot store this name. Choose another one.
    #[error(
        "invalid {what} name {name:?}: use 1 to 200 bytes without control characters or \
         surrounding spaces"
    )]
    Unwritable {
        /// Kind of name: cluster, node or member.
        what: &'static str,
        /// Invalid name.
        name: String,
    },
    /// The identity file or the incarnation record is damaged or missing. Restore it from a copy,
    /// or move the whole data directory away. In a cluster of three, the node then starts empty and
    /// the other two refill it.
    #[error(
        "invalid {}: {why}; {}", file.display(), identity_remedy(file)
    )]
    IdentityDamaged {
        /// Damaged or missing file.
        file: PathBuf,
        /// Description of the damage.
        why: &'static str,
    },
    /// The directory has data but no identity file. Restore the file, or move the directory away.
    #[error(
        "{} is missing, but the directory has data; {}", file.display(), identity_remedy(file)
    )]
    IdentityMissing {
        /// Identity file.
        file: PathBuf,
    },
    /// The journal is missing, or belongs to another data directory. This node must return as a new
    /// replica.
    #[error(
        "the journal {} is missing or belongs to another data directory: if no other nodes can \
         refill this one, restore a backup",
        dir.display()
    )]
    JournalMissing {
        /// Expected directory of the journal.
        dir: PathBuf,
    },
    /// The journal is damaged before its end. This node must return as a new replica.
    #[error(
        "the journal is damaged: {why} ({}, byte {at}); if no other nodes can refill this one, \
         restore a backup",
        file.display()
    )]
    JournalDamaged {
        /// Damaged file, or the directory of the journal if the file is unknown.
        file: PathBuf,
        /// Offset of the damage in bytes, or 0 if unknown.
        at: u64,
        /// Description of the damage.
        why: String,
    },
    /// A write to the journal failed. The process must stop; after a restart, only data on disk
    /// counts.
    #[error(
        "cannot write to the journal {}: {why}; check the disk, then restart the node",
        dir.display()
    )]
    JournalWrite {
        /// Directory of the journal.
        dir: PathBuf,
        /// Error of the disk or of raft-engine.
        why: String,
    },
    /// A record broke a rule of the journal. This is a bug, and the process must stop.
    #[error(
        "bug in the journal of shard {shard}: {rule} (index {index}, log from {first} to {last}); \
         please report it"
    )]
    Misuse {
        /// Shard of the record.
        shard: ShardId,
        /// Broken rule.
        rule: &'static str,
        /// Index that broke the rule.
        index: u64,
        /// First index of the log.
        first: u64,
        /// Last index of the log.
        last: u64,
    },
    /// sled failed. The process must stop. The journal still has all entries since the last
    /// checkpoint.
    #[error("checkpoint database {} failed: {source}", dir.display())]
    Checkpoints {
        /// Directory of the database.
        dir: PathBuf,
        /// Error of sled.
        #[source]
        source: sled::Error,
    },
    /// A stored value cannot be read. Another replica must send the state of this shard again.
    #[error("cannot read the value of key {key} in {}: {why}", dir.display())]
    BadValue {
        /// Directory of the database, or file of the value log.
        dir: PathBuf,
        /// Key in hexadecimal.
        key: String,
        /// Reason why the value is invalid.
        #[source]
        why: BadBytes,
    },
    /// A snapshot replaced the checkpoint during the read, or the shard has no checkpoint. Try
    /// again.
    #[error(
        "shard {shard} has no checkpoint, or a snapshot replaced it during the read: try again"
    )]
    Replaced {
        /// Shard of the read.
        shard: ShardId,
    },
    /// The shard is not receiving a snapshot. Start the transfer again.
    #[error("shard {shard} is not receiving a snapshot: start the transfer again")]
    NotImporting {
        /// Shard of the transfer.
        shard: ShardId,
    },
    /// The threads of the store have ended, because the node is stopping or its disk failed.
    #[error("the store is closed, because the node is stopping or its disk failed")]
    Stopped,
    /// The system-call filter is not installed. Call `install_real_fsync` first in `main`.
    #[error(
        "sled's writes may not reach the disk, because the system-call filter is missing: see \
         storage.unsafe_disk in cluster.toml"
    )]
    FlushNotReal,
    /// This system does not allow the system-call filter. Run the node on another system, or set
    /// `storage.unsafe_disk`.
    #[error(
        "cannot install the system-call filter for durable writes: {why}; see storage.unsafe_disk \
         in cluster.toml"
    )]
    NoFilter {
        /// Error of the kernel or of the filter library.
        why: String,
    },
    /// The checkpoints are damaged, and too few other replicas exist to set them aside. Nothing was
    /// changed.
    #[error(
        "the checkpoints {} are damaged: {why}; nothing was changed. If the other nodes have all \
         data, move this directory away, and they send it again. Otherwise restore a backup",
        dir.display()
    )]
    CheckpointsDamaged {
        /// Directory of the database.
        dir: PathBuf,
        /// Description of the damage.
        why: String,
    },
    /// A storage library stopped for a reason that proves no damage. Nothing was changed.
    #[error(
        "cannot open {}: {why}; nothing was changed. Start the node again. If the error returns, \
         and the other nodes have all data, move this directory away, and they send it again",
        dir.display()
    )]
    Unexplained {
        /// Directory of the journal or of the checkpoint database.
        dir: PathBuf,
        /// Error or panic of the library.
        why: String,
    },
    /// No data was set aside, or not under this name.
    #[error(
        "{} has no data that was set aside{}; nothing was changed",
        dir.display(),
        name.as_ref().map_or_else(String::new, |name| format!(" as {name}"))
    )]
    NothingAside {
        /// Data directory.
        dir: PathBuf,
        /// Requested name.
        name: Option<String>,
    },
    /// The node has a newer incarnation than this data, so the other nodes would refuse it.
    #[error(
        "{} is outdated: the node has replaced this data, and the other nodes refuse it; nothing \
         was changed",
        dir.display()
    )]
    Outdated {
        /// Journal that was set aside.
        dir: PathBuf,
    },
    /// The disk is full, or a quota is used up.
    #[error("{0}; free disk space or raise the quota, then start the node again")]
    DiskFull(#[source] SystemError),
    /// The process, or the whole system, has too many open files.
    #[error(
        "{0}; raise the limit of open files (`ulimit -n`, LimitNOFILE in systemd), then start the \
         node again"
    )]
    TooManyFiles(#[source] SystemError),
    /// The system starts no more threads for this process.
    #[error(
        "{0}; raise the limit of threads (`ulimit -u`, TasksMax in systemd, the pids limit of a \
         container), then start the node again"
    )]
    TooManyThreads(#[source] SystemError),
    /// The system has no more memory for this process.
    #[error("{0}; give the node more memory, then start it again")]
    OutOfMemory(#[source] SystemError),
    /// The user of the node may not use this file, or the file system is read-only.
    #[error(
        "{0}; give the user of the node access to this path, on a file system that is mounted for \
         writing, then start the node again"
    )]
    NoAccess(#[source] SystemError),
    /// Another error of the operating system, such as an unreadable disk sector.
    #[error("{0}; check the disk and the system log, then start the node again")]
    Io(#[source] SystemError),
    /// A read error of one file has lasted while the rest of the disk worked. The file is damaged.
    #[error("{0}; the error lasts, so the file is damaged")]
    Unreadable(#[source] SystemError),
}

/// Failed operation with the error of the operating system.
#[derive(Debug, Clone, thiserror::Error)]
#[error("cannot {action} {}: {source}", file.display())]
pub struct SystemError {
    /// Failed operation, as a verb phrase.
    pub action: &'static str,
    /// File or directory of the operation.
    pub file: PathBuf,
    /// Error of the operating system.
    #[source]
    pub source: Arc<std::io::Error>,
}

/// Returns the repair of a data directory whose identity cannot be read from `file`.
fn identity_remedy(file: &Path) -> String {
    let dir = file.parent().unwrap_or(file).display().to_string().replace('\'', r"'\''");
    format!(
        "if the other nodes have all data, run `mv '{dir}' '{dir}.damaged'` and start the node \
         with an empty directory. Otherwise restore the file from a copy, or run `rookery restore`"
    )
}

impl StoreError {
    /// Returns whether only a newer program can read this directory.
    #[must_use]
    pub(crate) const fn needs_newer_program(&self) -> bool {
        matches!(self, Self::Newer { .. }) || self.unknown_level().is_some()
    }

    /// Returns the level of the data, if this program does not know it.
    #[must_use]
    pub const fn unknown_level(&self) -> Option<UnknownLevel> {
        match self {
            Self::BadValue { why: BadBytes::Newer(unknown), .. } => Some(*unknown),
            _ => None,
        }
    }

    /// Returns whether the content of the data directory prevents the start. A start without a
    /// change by the operator then fails again.
    #[must_use]
    pub const fn refuses_data(&self) -> bool {
        matches!(
            self,
            Self::Locked { .. }
                | Self::Newer { .. }
                | Self::Foreign { .. }
                | Self::IdentityDamaged { .. }
                | Self::IdentityMissing { .. }
                | Self::JournalMissing { .. }
                | Self::JournalDamaged { .. }
                | Self::CheckpointsDamaged { .. }
                | Self::BadValue { .. }
                | Self::Unreadable(_)
                | Self::Checkpoints { source: sled::Error::Unsupported(_), .. }
        )
    }

    /// Returns whether the configuration does not fit this system, or has an invalid name.
    #[must_use]
    pub const fn refuses_configuration(&self) -> bool {
        matches!(self, Self::Unwritable { .. } | Self::FlushNotReal | Self::NoFilter { .. })
    }

    /// Returns whether a checksum, a scan or a lasting read error has proved damage of the checkpoints.
    pub(crate) fn proves_damage(&self) -> bool {
        match self {
            // The end of a file in the middle of a record is the only `Io` that `from_sled` leaves.
            Self::Checkpoints { source, .. } => {
                matches!(source, sled::Error::Corruption { .. } | sled::Error::Io(_))
            }
            Self::BadValue { why: BadBytes::Version { found, newest }, .. } => found <= newest,
            Self::BadValue { .. } => !self.needs_newer_program(),
            Self::Unreadable(_) => true,
            _ => false,
        }
    }

    /// Returns whether a value is damaged or on a bad sector, so that another copy must replace it.
    pub(crate) fn is_unreadable(&self) -> bool {
        self.proves_damage() || matches!(self, Self::Io(_))
    }

    /// Converts a lasting read error in the journal into the error for a wrong checksum.
    pub(super) fn in_journal(self) -> Self {
        let Self::Unreadable(SystemError { file, source, .. }) = self else { return self };
        Self::JournalDamaged { file, at: 0, why: format!("a lasting read error, {source}") }
    }

    /// Does the same for a file that identifies the data.
    pub(super) fn in_identity(self) -> Self {
        let Self::Unreadable(SystemError { file, .. }) = self else { return self };
        Self::IdentityDamaged { file, why: "the disk cannot read the file" }
    }

    /// Returns whether votes and log are lost.
    pub(super) const fn is_lost_journal(&self) -> bool {
        matches!(self, Self::JournalMissing { .. } | Self::JournalDamaged { .. })
    }
}

/// Converts an error of the operating system, adding the operation and the file. The variant names
/// the cause.
pub(super) fn io(
    action: &'static str,
    file: &Path,
) -> impl FnOnce(std::io::Error) -> StoreError + use<> {
    let file = file.to_owned();
    move |source| {
        let (kind, errno) = (source.kind(), Errno::from_io_error(&source));
        let error = SystemError { action, file, source: Arc::new(source) };
        match (kind, errno) {
            (ErrorKind::StorageFull | ErrorKind::QuotaExceeded, _) => StoreError::DiskFull(error),
            (_, Some(Errno::MFILE | Errno::NFILE)) => StoreError::TooManyFiles(error),
            // Regular files never return this error. The start of a thread does.
            (_, Some(Errno::AGAIN)) => StoreError::TooManyThreads(error),
            (ErrorKind::OutOfMemory, _) => StoreError::OutOfMemory(error),
            (ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem, _) => {
                StoreError::NoAccess(error)
            }
            _ => StoreError::Io(error),
        }
    }
}

/// Converts an error of sled. Its errors of the operating system prove no damage, except the end of
/// a file in the middle of a record.
pub(super) fn from_sled(dir: &Path, source: sled::Error) -> StoreError {
    match source {
        sled::Error::Io(source) if source.kind() != ErrorKind::UnexpectedEof => {
            io("use the checkpoint database", dir)(source)
        }
        source => StoreError::Checkpoints { dir: dir.to_owned(), source },
    }
}
