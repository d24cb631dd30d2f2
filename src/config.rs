//! Config: reads and validates the configuration file `cluster.toml`.
//!
//! Owns      nothing; the `Config` is read once, at the start, and never changes.
//! Promises  every number is in its range (`ranges`); no two nodes share a name, an address or a
//!           data directory.
//! Never     guesses: an unknown key is an error, and no secret has a fixed default.
//! Fails by  returning all errors of the file at once, each with line and key.

mod acme;
mod admin;
mod auth;
mod backup;
mod check;
mod dev;
mod http;
mod loader;
mod lookalikes;
mod media;
mod node;
mod node_names;
mod paths;
mod problem;
mod published_secrets;
mod push;
mod ranges;
mod reader;
mod secret;
mod shared_settings;
mod storage;
#[cfg(test)]
mod tests;
mod tls;
mod turn;
mod units;

use std::path::{Path, PathBuf};
use std::time::Duration;

use actors::ids::NodeId;
use actors::level::LAST as LEVEL_MAX;
use serde::Deserialize;

pub use acme::Acme;
pub use admin::Admin;
pub use auth::{Admission, Auth, Inviters, Issuer};
pub use backup::Backup;
pub use check::is_log_filter;
pub(crate) use check::{is_name, not_a_name};
pub(crate) use http::origin_of;
pub use http::{DemoAccount, Http};
pub use media::{Bucket, Media};
pub use node::{MediaAddress, Node, host_of, host_of_url, port_of_url};
pub use problem::{ConfigError, Problem, Warning};
pub use published_secrets::{PUBLISHED_BUCKET_SECRET, PUBLISHED_SECRETS};
pub use push::Push;
pub use secret::Secret;
pub(crate) use shared_settings::setting_of;
pub use storage::{Storage, disk_size};
pub use tls::Tls;
pub use turn::Turn;

/// Comment at the start of a file that `rookery setup` has written.
#[doc(hidden)]
pub const SETUP_MARK: &str = "# Written by `rookery setup`.";

/// File beside the configuration of a restored server. It names the directory of the backups before
/// the restore, until the operator chooses their place again.
#[doc(hidden)]
pub const FORMER_BACKUP_DIRECTORY: &str = "former-backup-directory";

/// Returns whether `rookery setup` has written a file.
#[doc(hidden)]
#[must_use]
pub fn is_of_setup(file: &Path) -> bool {
    std::fs::read_to_string(file).is_ok_and(|text| text.contains(SETUP_MARK))
}

/// All settings of `cluster.toml`. The nodes of a cluster can share one file.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// Settings of the whole cluster, fixed at its first start.
    pub cluster: Cluster,
    /// Nodes of the cluster, in the order of their ids: the first is node 1.
    #[serde(rename = "node", default)]
    pub nodes: Vec<Node>,
    /// Authentication.
    pub auth: Auth,
    /// Name, token and audit log of operators.
    #[serde(default)]
    pub admin: Admin,
    /// Retention and size of mailboxes.
    #[serde(default)]
    pub mailbox: Mailbox,
    /// Limits for clients.
    #[serde(default)]
    pub limits: Limits,
    /// Durability, checkpoints and memory.
    #[serde(default)]
    pub storage: Storage,
    /// Timing of Raft elections.
    #[serde(default)]
    pub raft: Raft,
    /// Timing and encryption of the links between nodes.
    #[serde(default)]
    pub link: Link,
    /// Web pages, proxies and connections of the client listener.
    #[serde(default)]
    pub http: Http,
    /// Notifications for devices that have not acknowledged a message.
    #[serde(default)]
    pub push: Push,
    /// Files of messages: limits, copies and caches.
    #[serde(default)]
    pub media: Media,
    /// Encrypted backups of users.
    #[serde(default)]
    pub backup: Backup,
    /// Certificate for the connections of clients; `None` if they are not encrypted here.
    pub tls: Option<Tls>,
    /// Authority that issues the certificates, instead of `tls`.
    pub acme: Option<Acme>,
    /// Settings of the relay for calls; `None` for the defaults.
    pub turn: Option<Turn>,
    /// Worker threads, shutdown and log.
    #[serde(default)]
    pub process: Process,
    /// Settings that are valid but risky; shown by `rookery check`.
    #[serde(skip)]
    pub warnings: Vec<Warning>,
    /// Absolute path of the file, if the configuration was read from one.
    #[serde(skip)]
    pub file: Option<PathBuf>,
}

/// Settings of the whole cluster.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Cluster {
    /// Name of the cluster, stored in data directories and in tokens (`iss`).
    pub name: String,
    /// Number of shards that users and groups are hashed to; fixed at the first start.
    #[serde(default = "shards")]
    pub shards: u16,
    /// Secret by which nodes authenticate each other. A single node needs none.
    #[serde(default = "Secret::missing")]
    pub cookie: Secret,
    /// Number of replicas of each shard; limited by the number of nodes.
    #[serde(default = "replicas")]
    pub replicas: u16,
    /// Newest level of rules and formats that this node allows; see `actors::level`.
    #[serde(default = "level_max")]
    pub level_max: u8,
    /// `host:port` of nodes that have no section in this file.
    #[serde(default)]
    pub peers: Vec<String>,
}

const fn level_max() -> u8 {
    LEVEL_MAX
}

const fn shards() -> u16 {
    64
}

const fn replicas() -> u16 {
    3
}

/// Retention and size of mailboxes.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Mailbox {
    /// Time for which a message stays readable after all devices have it; zero deletes it at once.
    #[serde(rename = "history_days", deserialize_with = "units::days")]
    pub history: Duration,
    /// Time after which undelivered messages, `cid`s and devices that do not connect are removed.
    #[serde(rename = "expiry_days", deserialize_with = "units::days")]
    pub expiry: Duration,
    /// Time within which authors can erase a message for everyone.
    #[serde(rename = "erase_hours", deserialize_with = "units::hours")]
    pub erase_within: Duration,
    /// Maximum number of undelivered direct messages in one mailbox.
    pub entries_max: u32,
    /// Maximum size of these messages, in bytes.
    #[serde(rename = "bytes_max_mib", deserialize_with = "units::mebibytes")]
    pub bytes_max: u64,
    /// Maximum storage of one account, in bytes. 0 stands for 32 times `bytes_max`.
    #[serde(rename = "stored_max_mib", deserialize_with = "units::mebibytes")]
    pub stored_max: u64,
    /// Maximum number of groups that an account has lately created or joined, or was added to.
    pub groups_max: u32,
}

impl Default for Mailbox {
    fn default() -> Self {
        Self {
            history: Duration::from_secs(30 * units::DAY),
            expiry: Duration::from_secs(30 * units::DAY),
            erase_within: Duration::from_secs(48 * units::HOUR),
            entries_max: 20_000,
            bytes_max: 64 << 20,
            stored_max: 0,
            groups_max: 2_000,
        }
    }
}

/// Limits for clients. Rates are averages; a `_burst` is allowed at once after a quiet time.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Limits {
    /// Maximum time between two frames of a client that requests no other interval.
    #[serde(rename = "heartbeat_ms", deserialize_with = "units::milliseconds")]
    pub heartbeat: Duration,
    /// Maximum size of a WebSocket frame and of an HTTP request body, in bytes.
    pub frame_bytes_max: u32,
    /// Maximum size of the `body` of a message sent over HTTP, in bytes.
    pub body_bytes_max: u32,
    /// Maximum number of unacknowledged durable events on one socket.
    pub window: u32,
    /// Maximum number of client connections of one node.
    pub connections_max: u32,
    /// Maximum number of sockets of one user on one node.
    pub sockets_per_user_max: u32,
    /// New sockets of one node per second.
    pub sockets_per_second: u32,
    /// New sockets of one node at once.
    pub sockets_burst: u32,
    /// Maximum number of unauthenticated sockets of one IP address; loopback is exempt.
    pub strangers_per_address_max: u32,
    /// Maximum number of unanswered requests of one socket.
    pub requests_in_flight_max: u32,
    /// Maximum number of unanswered messages of all sockets of one node.
    pub sends_in_flight_max: u32,
    /// Frames of one socket per second.
    pub frames_per_second: u32,
    /// Frames of one socket at once.
    pub frames_burst: u32,
    /// Rate at which one node reads from all sockets of one user, in KiB per second.
    pub user_kib_per_second: u32,
    /// Maximum number of passwords hashed at the same time; zero means one for each core.
    pub logins_parallel: u32,
    /// Wrong passwords per minute for one user from one IP address.
    pub login_failures_per_minute: u32,
    /// Wrong passwords per minute for one user from all IP addresses together.
    pub login_failures_per_user_per_minute: u32,
    /// Logins and registrations per minute from one IP address; loopback is exempt.
    pub logins_per_address_per_minute: u32,
    /// Maximum number of HTTP requests that one node handles at the same time.
    pub http_requests_in_flight_max: u32,
    /// HTTP requests of one user per second.
    pub http_requests_per_second: u32,
    /// HTTP requests from one IP address per second; loopback is exempt.
    pub http_requests_per_address_per_second: u32,
    /// Messages of one user over HTTP per second.
    pub http_messages_per_second: u32,
    /// Time that an HTTP request waits for the shard leader.
    #[serde(rename = "http_timeout_s", deserialize_with = "units::seconds")]
    pub http_timeout: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            heartbeat: Duration::from_secs(5),
            frame_bytes_max: 262_144,
            body_bytes_max: 32_768,
            window: 256,
            connections_max: 20_000,
            sockets_per_user_max: 64,
            sockets_per_second: 2_000,
            sockets_burst: 10_000,
            strangers_per_address_max: 1_000,
            requests_in_flight_max: 256,
            sends_in_flight_max: 16_384,
            frames_per_second: 2_000,
            frames_burst: 4_000,
            user_kib_per_second: 1_024,
            logins_parallel: 0,
            login_failures_per_minute: 10,
            login_failures_per_user_per_minute: 60,
            logins_per_address_per_minute: 120,
            http_requests_in_flight_max: 1_024,
            http_requests_per_second: 400,
            http_requests_per_address_per_second: 2_000,
            http_messages_per_second: 200,
            http_timeout: Duration::from_secs(5),
        }
    }
}

/// Where a message must be stored before it is confirmed to its sender.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Durability {
    /// On the disks of a majority of its replicas.
    Disk,
    /// In the memory of a majority of its replicas; for experiments only.
    Memory,
}

/// Timing of Raft elections.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Raft {
    /// Length of one Raft tick.
    #[serde(rename = "tick_ms", deserialize_with = "units::milliseconds")]
    pub tick: Duration,
    /// Minimum number of ticks without a heartbeat before an election. Raft draws one to two times
    /// this.
    pub election_ticks: u32,
    /// Number of ticks between two heartbeats of a leader.
    pub heartbeat_ticks: u32,
}

impl Default for Raft {
    fn default() -> Self {
        Self { tick: Duration::from_millis(100), election_ticks: 15, heartbeat_ticks: 5 }
    }
}

/// Timing and encryption of the links between nodes.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Link {
    /// Time between two heartbeats on a link.
    #[serde(rename = "probe_ms", deserialize_with = "units::milliseconds")]
    pub probe: Duration,
    /// Silence after which a link is closed and dialled again.
    #[serde(rename = "suspect_ms", deserialize_with = "units::milliseconds")]
    pub suspect: Duration,
    /// Whether the links are encrypted. Must be the same on all nodes.
    pub encrypted: bool,
}

impl Default for Link {
    fn default() -> Self {
        let (probe, suspect) = (Duration::from_millis(150), Duration::from_millis(600));
        Self { probe, suspect, encrypted: true }
    }
}

/// Worker threads, shutdown and log.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Process {
    /// Number of worker threads; each runs a part of the shards and sockets. 0: by the cores.
    pub lanes: u16,
    /// Time that a stopping node has to move its clients to other nodes.
    #[serde(rename = "drain_timeout_s", deserialize_with = "units::seconds")]
    pub drain_timeout: Duration,
    /// Time for which a stopping node still accepts clients, so that load balancers notice.
    #[serde(rename = "drain_notice_s", deserialize_with = "units::seconds")]
    pub drain_notice: Duration,
    /// Log filter, unless the environment variable `RUST_LOG` is set.
    pub log: String,
    /// Format of the log lines.
    pub log_format: LogFormat,
}

/// Format of the log lines.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    /// Text for people.
    #[default]
    Text,
    /// One JSON object per line, for programs.
    Json,
}

impl Process {
    /// Returns the number of worker threads for a process that may use this many cores. The other
    /// half of the cores serves the journal, checkpoints, files and the kernel.
    #[must_use]
    pub(crate) fn workers_on(&self, cores: usize) -> usize {
        /// One journal writer serves about this many busy workers.
        const DEFAULT_MAX: usize = 8;
        if self.lanes == 0 { (cores / 2).clamp(1, DEFAULT_MAX) } else { self.lanes.into() }
    }
}

impl Default for Process {
    fn default() -> Self {
        Self {
            lanes: 0,
            drain_timeout: Duration::from_secs(30),
            drain_notice: Duration::from_secs(5),
            log: "info".to_owned(),
            log_format: LogFormat::default(),
        }
    }
}

/// The configuration has no node with this name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("no [[node]] has the name {name:?}; use one of: {known}")]
pub struct UnknownNode {
    /// Requested name.
    pub name: String,
    /// Names in the configuration, separated by commas.
    pub known: String,
}

impl Config {
    /// Returns whether the nodes have no certificate, so that only a proxy can encrypt for them.
    #[doc(hidden)]
    #[must_use]
    pub const fn is_behind_proxy(&self) -> bool {
        self.acme.is_none() && self.tls.is_none()
    }

    /// Returns whether the file has one node, and names no other machine.
    #[doc(hidden)]
    #[must_use]
    pub const fn is_single(&self) -> bool {
        self.nodes.len() == 1 && self.cluster.peers.is_empty()
    }

    /// Returns the configuration text of a development cluster on loopback. Node `i`, from 0,
    /// listens at `port + i` for clients, `port + 100 + i` for operators, `port + 200 + i` for the
    /// other nodes, and `port + 300 + i` for files.
    #[must_use]
    pub fn dev(nodes: u16, port: u16, data: &Path, secret: &str, cookie: &str) -> String {
        dev::render(nodes, port, data, secret, cookie)
    }

    /// Finds a node by its name and returns it with its id.
    pub fn node(&self, name: &str) -> Result<(NodeId, &Node), UnknownNode> {
        self.ids().find(|(_, node)| node.name == name).ok_or_else(|| UnknownNode {
            name: name.to_owned(),
            known: self.nodes.iter().map(|n| n.name.as_str()).collect::<Vec<_>>().join(", "),
        })
    }

    /// Returns the nodes with their ids, from 1.
    pub fn ids(&self) -> impl Iterator<Item = (NodeId, &Node)> {
        (1..).map(NodeId).zip(&self.nodes)
    }

    /// Returns the hosts for which a node needs a certificate, each once. That of `url` is the first.
    #[must_use]
    pub(crate) fn https_hosts(&self, own: &Node) -> Vec<String> {
        let mut hosts = own.https_hosts();
        for host in node::https_hosts(own.node_url.iter().chain(&self.http.former_urls)) {
            if !hosts.contains(&host) {
                hosts.push(host);
            }
        }
        hosts
    }

    /// Returns the maximum number of passwords hashed at the same time.
    #[must_use]
    pub(crate) fn logins_parallel(&self) -> usize {
        match self.limits.logins_parallel {
            0 => std::thread::available_parallelism().map_or(1, std::num::NonZero::get),
            n => n as usize,
        }
    }

    /// Returns the number of replicas that each shard has in this cluster.
    #[must_use]
    pub fn replicas(&self) -> usize {
        usize::from(self.cluster.replicas).min(self.nodes.len())
    }
}
