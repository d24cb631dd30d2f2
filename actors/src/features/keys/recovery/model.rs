//! Recovery: spare keys and the heads of a user's backup, as the key directory stores them.
//!
//! `src/rest/keys/recovery/mod.rs` describes the whole feature.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::ids::{BadName, DeviceId, Timestamp, UserId};
use crate::message::sign_in::Challenge;
use crate::message::uploaders::FileKey;

/// Beginning of the name of each spare key.
pub(crate) const SPARE_PREFIX: &str = ".spare-";
/// Maximum number of active spare keys in a chain.
pub(crate) const SPARES_MAX: usize = 4;
/// Time for which replaced heads and chains are kept.
pub(crate) const REPLACED_KEPT: Duration = Duration::from_hours(30 * 24);

/// Data of an active spare key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Spare {
    /// Text that the key has signed.
    pub record: Box<str>,
    /// Number of the user's revocations when the record was last stored.
    pub revocations: u32,
    /// Time at which the record was first stored.
    pub added_at: Timestamp,
    /// Time and device of the last login.
    pub used: Option<(Timestamp, DeviceId)>,
}

/// Head of a backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Head {
    /// Text that a device has signed.
    pub text: Box<str>,
    /// Number of the head, from 1.
    pub n: u64,
    /// File that lists the other files.
    pub list: FileKey,
    /// Size of all listed files, in bytes.
    pub bytes: u64,
    /// Time at which a node accepted the head.
    pub stored_at: Timestamp,
    /// Time from which the files need later expiry dates. They outlast it by over `REPLACED_KEPT`.
    pub renew_at: Timestamp,
}

/// Head that was replaced or deleted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplacedHead {
    /// The head.
    pub head: Head,
    /// Time of the replacement.
    pub at: Timestamp,
    /// Whether the successor is closed to one of the head's spare keys.
    pub is_last_of_spare: bool,
}

/// Device chain that was replaced by a new one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplacedChain {
    /// Entries, oldest first.
    pub entries: Vec<Box<str>>,
    /// Time of the replacement.
    pub at: Timestamp,
}

/// Present backup of a user.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backup {
    /// Number of the newest head, also after its deletion. 0 before the first one.
    pub n: u64,
    /// Newest head, unless it was deleted.
    pub head: Option<Box<Head>>,
    /// State of the rate limiter for newly listed files: time at which the whole allowance is back.
    pub refilled_at: Timestamp,
}

/// Replaced heads and chains, oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replaced {
    /// The heads.
    pub heads: Vec<ReplacedHead>,
    /// The chains.
    pub chains: Vec<ReplacedChain>,
}

/// Change of a key directory. Each can be repeated. `chain` is the hash of the newest entry at the
/// check of a signature: after another entry, the change is refused with `ChainMoved`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Call {
    /// Append the entry of a spare key, or store its record, or both.
    Spare {
        /// Entry that adds the key.
        entry: Option<Box<str>>,
        /// Hash of the newest entry, including `entry`.
        chain: Box<str>,
        /// Name of the key.
        name: DeviceId,
        /// Text that the key has signed.
        record: Option<Box<str>>,
        /// Number of the user's revocations.
        revocations: u32,
    },
    /// Record a login by a spare key, and use its challenge up.
    LogIn {
        /// Name of the key.
        name: DeviceId,
        /// Device that logs in.
        device: DeviceId,
        /// Challenge that the key has signed.
        challenge: Challenge,
    },
    /// Store the next head. Refused with `Conflict` if it has another number.
    Write {
        /// The head.
        head: Head,
        /// Hash of the newest entry.
        chain: Box<str>,
        /// New value of `Backup::refilled_at`.
        refilled_at: Timestamp,
    },
    /// Delete the head with this number. It is kept like a replaced one.
    Delete(u64),
    /// Record that the files of a head have later expiry dates.
    Renewed {
        /// Number of the head.
        n: u64,
        /// Time of the next renewal.
        next: Timestamp,
    },
}

/// Question that changes nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Query {
    /// Get chain, spare keys and backup.
    Present,
    /// Get the replaced heads and chains.
    Replaced,
    /// Get the heads that need a renewal at this time.
    DueHeads(Timestamp),
    /// To a shard: list key directories with such heads, by name. Answered by `Answer::Users`.
    DueOwners {
        /// Latest time of the renewal.
        at: Timestamp,
        /// Owner after which the page begins.
        after: Option<UserId>,
    },
}

/// Answer to `Query::Present`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Present {
    /// Entries of the device chain.
    pub chain: Vec<Box<str>>,
    /// Active spare keys that have a record.
    pub spares: Vec<(DeviceId, Spare)>,
    /// The backup.
    pub backup: Backup,
}

/// Answer to a `Query`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// Chain, spare keys and backup.
    Present(Present),
    /// Replaced heads and chains.
    Replaced(Replaced),
    /// Heads that need a renewal, newest first.
    DueHeads(Vec<Head>),
}

impl Call {
    /// Approximate size in bytes.
    #[must_use]
    pub fn weight(&self) -> usize {
        match self {
            Self::Spare { entry, record, .. } => {
                entry.iter().chain(record).map(|it| it.len()).sum()
            }
            Self::Write { head, .. } => head.text.len(),
            Self::LogIn { .. } | Self::Delete(_) | Self::Renewed { .. } => 0,
        }
    }
}

/// Returns whether a name in a device chain belongs to a spare key.
#[must_use]
pub fn is_spare(name: &str) -> bool {
    name.starts_with(SPARE_PREFIX)
}

/// Parses the name of a device that logs in or has key packages. A spare key does neither.
pub fn ordinary_device(name: &str) -> Result<DeviceId, BadName> {
    if is_spare(name) {
        return Err(BadName { what: "device", shape: "a name that does not begin with .spare-" });
    }
    DeviceId::parse(name)
}
