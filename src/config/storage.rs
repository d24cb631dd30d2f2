//! Storage: the section `[storage]` of `cluster.toml`.

use std::path::Path;
use std::time::Duration;

use serde::Deserialize;

use super::{Durability, units};

/// Default of `free_min_mib`, in bytes: space for the journal, and as much for pending checkpoints.
const RESERVE: u64 = 512 << 20;

/// Durability, checkpoints and memory.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Storage {
    /// Where a message must be stored before it is confirmed.
    pub durability: Durability,
    /// Time between two checkpoints, which write changed mailboxes to sled.
    #[serde(rename = "checkpoint_seconds", deserialize_with = "units::seconds")]
    pub checkpoint: Duration,
    /// Size of the journal above which its oldest files are deleted, in bytes.
    #[serde(rename = "journal_mib", deserialize_with = "units::mebibytes")]
    pub journal: u64,
    /// Free disk space below which no new messages are accepted, in MiB; see `reserve`.
    pub free_min_mib: Option<u32>,
    /// Memory for the mailboxes of one node, in bytes.
    #[serde(rename = "memory_budget_mib", deserialize_with = "units::mebibytes")]
    pub memory_budget: u64,
    /// Whether a node starts without the system-call filter that makes sled's writes durable.
    pub unsafe_disk: bool,
}

impl Default for Storage {
    fn default() -> Self {
        Self {
            durability: Durability::Disk,
            checkpoint: Duration::from_secs(5),
            journal: 256 << 20,
            free_min_mib: None,
            memory_budget: 512 << 20,
            unsafe_disk: false,
        }
    }
}

impl Storage {
    /// Returns the space that messages and files leave free on the disk of a directory, in bytes.
    #[must_use]
    pub fn reserve(&self, data: &Path) -> u64 {
        if let Some(mib) = self.free_min_mib {
            return u64::from(mib) << 20;
        }
        disk_size(data).map_or(0, |size| RESERVE.min(size / 4))
    }
}

/// Returns the size of the disk of a directory, in bytes.
#[must_use]
pub fn disk_size(data: &Path) -> Option<u64> {
    rustix::fs::statvfs(data).ok().map(|disk| disk.f_blocks.saturating_mul(disk.f_frsize))
}
