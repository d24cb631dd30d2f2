//! Forms: bodies of the requests and answers about spare keys and backups.

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::ToSchema;

use crate::protocol::schemas::{Device, DeviceLabel, User};

/// Spare keys of the caller.
#[derive(Serialize, ToSchema)]
pub(super) struct SpareKeyList {
    /// Whether the cluster can store spare keys. `false` until an upgrade is complete.
    pub(super) enabled: bool,
    /// Active spare keys that have a record.
    pub(super) spares: Vec<SpareKey>,
}

/// Spare key: an offline key in the device chain that can approve a new device, and open the
/// backup.
#[derive(Serialize, ToSchema)]
pub(in crate::rest) struct SpareKey {
    /// Name in the device chain.
    pub(super) name: String,
    /// Signed text with the public key for the backup. Verify it against the device chain.
    pub(super) record: String,
    /// Time at which the record was first stored, in milliseconds since the Unix epoch.
    pub(super) added_at: u64,
    /// Time of the last login with the key, in milliseconds since the Unix epoch, or `null`.
    #[schema(required = true)]
    pub(super) used_at: Option<u64>,
    /// Device of the last login with the key, or `null`.
    #[schema(required = true)]
    pub(super) used_by: Option<String>,
    /// Whether the key can log in. `false` after all logins of the user were ended, for example.
    pub(super) signs_in: bool,
}

/// Record of a spare key.
#[derive(Deserialize, ToSchema)]
pub(super) struct StoreSpareKeyRequest<'a> {
    /// Text of at most 1 KiB that the spare key has signed.
    #[serde(borrow)]
    #[schema(value_type = String, max_length = 1024)]
    pub(super) record: Option<&'a RawValue>,
}

/// Request of a spare key to bring its chain back.
#[derive(Deserialize, ToSchema)]
pub(super) struct UndoRequest<'a> {
    /// Ed25519 signature of the spare key, in Base64.
    #[serde(borrow)]
    #[schema(value_type = String)]
    pub(super) signature: Option<&'a RawValue>,
}

/// Challenge for a spare key.
#[derive(Serialize, ToSchema)]
pub(super) struct RecoveryChallenge {
    /// Opaque text to sign.
    pub(super) challenge: String,
    /// Time for which the challenge is valid, in milliseconds.
    pub(super) timeout_ms: u64,
}

/// Login with a spare key.
#[derive(Deserialize, ToSchema)]
pub(super) struct RecoverRequest<'a> {
    /// Name of the user.
    #[serde(borrow)]
    #[schema(value_type = User)]
    pub(super) user: Option<&'a RawValue>,
    /// Name of the only device that may use the token.
    #[serde(borrow)]
    #[schema(value_type = Device)]
    pub(super) device: Option<&'a RawValue>,
    /// Display name of the device.
    #[serde(borrow)]
    #[schema(value_type = DeviceLabel, required = false)]
    pub(super) label: Option<&'a RawValue>,
    /// Text from `POST /v1/recover/challenge`.
    #[serde(borrow)]
    #[schema(value_type = String)]
    pub(super) challenge: Option<&'a RawValue>,
    /// Ed25519 signature of the spare key, in Base64.
    #[serde(borrow)]
    #[schema(value_type = String)]
    pub(super) signature: Option<&'a RawValue>,
}

/// Backup of the caller, and its limits.
#[derive(Serialize, ToSchema)]
pub(super) struct BackupResponse {
    /// Whether the cluster accepts new heads.
    pub(super) enabled: bool,
    /// Number of the newest head, even after its deletion. 0 before the first head.
    pub(super) n: u64,
    /// Signed text of the newest head, or `null`.
    #[schema(required = true)]
    pub(super) head: Option<String>,
    /// Time at which the head was stored, in milliseconds since the Unix epoch, or `null`.
    #[schema(required = true)]
    pub(super) stored_at: Option<u64>,
    /// Size of the listed files, in bytes.
    pub(super) bytes: u64,
    /// Maximum size of the listed files, in bytes.
    pub(super) bytes_max: u64,
    /// Maximum number of lines in all lists of a head.
    pub(super) files_max: usize,
}

/// Newest head of a user's encrypted backup.
#[derive(Serialize, ToSchema)]
pub(in crate::rest) struct BackupSummary {
    /// Signed text of the head.
    pub(super) head: String,
    /// Time at which the head was stored, in milliseconds since the Unix epoch.
    pub(super) stored_at: u64,
    /// Size of the listed files, in bytes.
    pub(super) bytes: u64,
}

/// Next head of the caller's backup.
#[derive(Deserialize, ToSchema)]
pub(super) struct WriteBackupRequest<'a> {
    /// Text of at most 4 KiB that an active device has signed.
    #[serde(borrow)]
    #[schema(value_type = String, max_length = 4096)]
    pub(super) head: Option<&'a RawValue>,
}

/// Result of a stored head.
#[derive(Serialize, ToSchema)]
pub(super) struct WriteBackupResponse {
    /// Size of the listed files, in bytes.
    pub(super) bytes: u64,
    /// Ids of files that were found to be gone, or larger than listed.
    pub(super) missing: Vec<String>,
}

/// Heads and device chains that were replaced within 30 days.
#[derive(Serialize, ToSchema)]
pub(super) struct EarlierBackups {
    /// Replaced heads, newest first.
    pub(super) heads: Vec<EarlierHead>,
    /// Replaced chains that had a spare key, newest first.
    pub(super) chains: Vec<EarlierChain>,
}

/// Replaced head of a backup.
#[derive(Serialize, ToSchema)]
pub(super) struct EarlierHead {
    /// Signed text of the head.
    pub(super) head: String,
    /// Time at which the head was stored, in milliseconds since the Unix epoch.
    pub(super) stored_at: u64,
    /// Time of the replacement, in milliseconds since the Unix epoch.
    pub(super) replaced_at: u64,
}

/// Replaced device chain.
#[derive(Serialize, ToSchema)]
pub(super) struct EarlierChain {
    /// Entries, oldest first.
    pub(super) entries: Vec<String>,
    /// Time of the replacement, in milliseconds since the Unix epoch.
    pub(super) replaced_at: u64,
}
