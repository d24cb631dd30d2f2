//! Media: the section `[media]` of `cluster.toml`.

#[cfg(test)]
mod tests;

use actors::map::ClusterMap;
use serde::Deserialize;

use super::{Secret, units};

/// Default total of a user's files on a large disk, in bytes.
const USER_TOTAL: u64 = 32 << 30;

/// Limits, copies and caches of the files that clients upload.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Media {
    /// Maximum size of a file, in bytes.
    #[serde(rename = "size_max_mib", deserialize_with = "units::mebibytes")]
    pub size_max: u64,
    /// Number of nodes that store each file; see `copies_under`.
    pub copies: u16,
    /// Bytes that one user can upload to one node in a day.
    #[serde(rename = "user_mib_per_day", deserialize_with = "units::mebibytes")]
    pub user_bytes_per_day: u64,
    /// Total size of one user's files in the cluster, in bytes, or 0; see `user_total_on`.
    #[serde(rename = "user_stored_max_mib", deserialize_with = "units::mebibytes")]
    pub user_stored_max: u64,
    /// Maximum number of simultaneous uploads of one user to one node.
    pub uploads_per_user: u32,
    /// Maximum number of simultaneous uploads and downloads of one node.
    pub transfers_max: u32,
    /// Free disk space below which a node accepts no new files, in bytes.
    #[serde(rename = "free_min_mib", deserialize_with = "units::mebibytes")]
    pub free_min: u64,
    /// Speed at which a node copies files from other nodes, in bytes per second.
    #[serde(rename = "repair_mib_per_second", deserialize_with = "units::mebibytes")]
    pub repair_bytes_per_second: u64,
    /// Number of requests to one node within ten minutes after which a file is hot.
    pub hot_after: u32,
    /// Disk space of a node for copies of hot files of other nodes, in bytes.
    #[serde(rename = "edge_mib", deserialize_with = "units::mebibytes")]
    pub edge_max: u64,
    /// Address of a content delivery network that serves hot files.
    pub cdn_url: Option<String>,
    /// Address of a service that checks files before their first download.
    pub scan_url: Option<String>,
    /// Whether files declared as encrypted are also checked before a download with a token.
    pub scan_sealed: bool,
    /// Bucket that stores all files instead of the nodes' disks.
    pub bucket: Option<Bucket>,
}

/// Bucket of an object storage.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Bucket {
    /// `s3://bucket/folder`, `gs://…` or `az://…`.
    pub url: String,
    /// Name of the access key, or of the storage account.
    #[serde(default)]
    pub key_id: String,
    /// Secret access key.
    pub secret: Secret,
    /// Region of the bucket.
    #[serde(default = "region")]
    pub region: String,
    /// Address of another service with the same protocol.
    pub endpoint: Option<String>,
    /// Whether clients fetch files from the bucket itself.
    #[serde(default = "direct")]
    pub direct: bool,
}

impl Media {
    /// Returns the limit for all files of a user, on a node with a disk of this size. In bytes.
    #[must_use]
    pub(crate) fn user_total_on(&self, disk: Option<u64>) -> u64 {
        if self.user_stored_max > 0 {
            return self.user_stored_max;
        }
        let of_disk = disk.filter(|_| self.bucket.is_none()).map_or(u64::MAX, |size| size / 4);
        USER_TOTAL.max(8 * self.user_bytes_per_day).min(of_disk).max(self.size_max)
    }

    /// Returns the number of nodes that store each file. Files survive as many failed nodes as the
    /// shards, unless the operator has chosen a single copy.
    #[must_use]
    pub fn copies_under(&self, map: &ClusterMap) -> usize {
        let least = if self.copies == 1 { 1 } else { map.replicas().div_ceil(2) };
        usize::from(self.copies).max(least).min(map.staying().len())
    }
}

impl Bucket {
    /// Returns the address from which browsers fetch files, if they do.
    #[must_use]
    pub fn origin(&self) -> Option<String> {
        let provider = || match self.url.split("://").next() {
            Some("gs") => "https://storage.googleapis.com".to_owned(),
            Some("az") => format!("https://{}.blob.core.windows.net", self.key_id),
            _ => format!("https://s3.{}.amazonaws.com", self.region),
        };
        self.direct.then(|| self.endpoint.clone().unwrap_or_else(provider))
    }
}

fn region() -> String {
    "us-east-1".to_owned()
}

const fn direct() -> bool {
    true
}

impl Default for Media {
    fn default() -> Self {
        Self {
            size_max: 2_048 << 20,
            copies: 2,
            user_bytes_per_day: 4_096 << 20,
            user_stored_max: 0,
            uploads_per_user: 8,
            transfers_max: 256,
            free_min: 2_048 << 20,
            repair_bytes_per_second: 20 << 20,
            hot_after: 20,
            edge_max: 1_024 << 20,
            cdn_url: None,
            scan_url: None,
            scan_sealed: true,
            bucket: None,
        }
    }
}
