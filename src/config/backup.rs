//! Backups of users: the section `[backup]` of `cluster.toml`.

use serde::Deserialize;

use super::units;

/// Encrypted backups that the devices of users write.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Backup {
    /// Whether devices can write backups.
    pub enabled: bool,
    /// Maximum size of a user's backup, in bytes.
    #[serde(rename = "mib_per_user", deserialize_with = "units::mebibytes")]
    pub bytes_max: u64,
    /// Whether the files of existing backups are kept while `enabled` is false.
    pub keep: bool,
}

impl Default for Backup {
    fn default() -> Self {
        Self { enabled: true, bytes_max: 2_048 << 20, keep: true }
    }
}
