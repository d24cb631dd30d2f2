//! View: response bodies of the admin API.

use std::collections::BTreeMap;
use std::net::IpAddr;

use actors::ids::{GroupId, UserId};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::backup_schedule::BackupStatus;
use super::certificates::CertificateView;
use super::next_level::NextLevelView;
use super::safety::{DomainView, LossView};
use super::zones::ZoneView;

/// Status of the cluster, as one node knows it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ClusterView {
    /// Name of the cluster.
    pub cluster: String,
    /// Name of the answering node. Omitted by earlier versions.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub node: String,
    /// All nodes, in the order in which they have joined the cluster.
    pub nodes: Vec<NodeView>,
    /// All shards, ordered by number.
    pub shards: Vec<ShardView>,
    /// Whether nodes are being added or removed. Omitted if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub changing: bool,
    /// Level of the stored data. Omitted by earlier versions and while it is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub level: Option<LevelView>,
    /// Features and activation time of the pending level. Omitted if there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_level: Option<NextLevelView>,
    /// Settings that differ between the answering node and others, nodes that it refuses or awaits, and
    /// damaged state on any node. Omitted if empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub problems: Vec<ProblemView>,
    /// Bad links between running nodes, anywhere in the cluster. Omitted if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub bad_links: Vec<BadLinkView>,
    /// Reasons why the cluster is incomplete, most severe first. Omitted if it is complete.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing: Vec<MissingView>,
    /// Stored photos and other files. Omitted while the node starts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub files: Option<FilesView>,
    /// Zones of the cluster map, ordered by name. Omitted if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub zones: Vec<ZoneView>,
    /// Names of the nodes whose configured zone differs from that in the map. Omitted if empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub edited_zones: Vec<String>,
    /// Certificates of the answering node. Omitted without `[acme]`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub certificates: Vec<CertificateView>,
    /// Age and last error of the backups. Omitted by earlier versions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup: Option<BackupStatus>,
    /// DNS records of the name of the server. Omitted without `[acme]`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub domain: Option<DomainView>,
    /// Effect of the loss of each machine. Omitted by earlier versions.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub losses: Vec<LossView>,
    /// Risks that do not make the cluster incomplete. Omitted if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<MissingView>,
    /// Advice that causes no alert, and does not stop the heartbeat. Omitted if there is none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hints: Vec<MissingView>,
    /// Clock of the answering node, in milliseconds since the Unix epoch.
    #[serde(default)]
    pub time: u64,
}

impl ClusterView {
    /// Maximum number of waits for a count of the files. A node ends each wait after a second.
    pub const COUNT_WAITS_MAX: usize = 15;

    /// Returns whether the copies of the files are not counted yet.
    #[must_use]
    pub fn is_counting(&self) -> bool {
        self.files.as_ref().is_some_and(|files| files.counting)
    }
}

/// Stored photos and other files, without those in a bucket. Earlier versions report only
/// `single_copies` and `without`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct FilesView {
    /// Number of nodes that should store each file. 0 if the answering node runs without files.
    pub copies: usize,
    /// Whether a valid count is missing. All numbers of files are then 0. Omitted if false.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub counting: bool,
    /// Number of files with a copy on a reachable node.
    pub stored: u64,
    /// Lowest number of reachable copies among the stored files. Omitted if there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fewest_copies: Option<usize>,
    /// Number of stored files with too few reachable copies.
    pub short: u64,
    /// Number of files that only one node has, although others should have them, too.
    pub single_copies: u64,
    /// Number of files that only nodes without a response can have.
    pub unreachable: u64,
    /// Number of files without a copy on any node.
    pub lost: u64,
    /// Number of files that would be unreachable without a node, by its name. Omitted if empty.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub only_on: BTreeMap<String, u64>,
    /// Number of files that would be unreachable without a zone, by its name. Omitted if empty.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub only_in: BTreeMap<String, u64>,
    /// Number of files that should get a copy in a second zone. Omitted if there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub in_one_zone: Option<u64>,
    /// Names of the nodes that run without files, or whose port for files cannot be reached.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub without: Vec<String>,
}

/// Reason why the cluster is incomplete.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct MissingView {
    /// Missing part of the cluster.
    pub part: Part,
    /// Names of the nodes that cause it, if they are known.
    pub nodes: Vec<String>,
    /// Description, the same as in `rookery status`.
    pub text: String,
    /// Action for the operator. Omitted if the description contains it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub action: String,
    /// Time since which the answering node observes it, in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<u64>,
}

impl MissingView {
    pub(super) fn new(part: Part, nodes: &[&str], text: String, action: String) -> Self {
        let nodes = nodes.iter().map(|name| (*name).to_owned()).collect();
        Self { part, nodes, text, action, since: None }
    }
}

/// Part of the cluster that can be missing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Part {
    /// Leaders of shards: their users cannot send or receive messages.
    Leaders,
    /// Replicas on nodes that are down.
    Replicas,
    /// Replicas that are damaged or still copying data, and copies of files.
    Copies,
    /// Equal settings on all nodes, and fit machines, links and certificates.
    Settings,
}

/// Level of the stored data, and the next one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LevelView {
    /// Lowest level of the replicas on the answering node.
    pub current: u8,
    /// Next level that the binary of the answering node knows. Omitted if there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<u8>,
    /// Names of the nodes that delay the next level: they are down or do not allow it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub waits_for: Vec<String>,
}

/// Problem between the answering node and another one, or damage on a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ProblemView {
    /// Name of the other node, or of the damaged one.
    pub node: String,
    /// Name of the setting, or another subject, such as `damaged shard 3` or `divergence`.
    pub subject: String,
    /// Whether the two nodes exchange no data.
    pub separates: bool,
    /// Description with both values and the consequence.
    pub text: String,
}

/// One node.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct NodeView {
    /// Name of the node.
    pub name: String,
    /// URL for clients.
    pub url: String,
    /// URL that leads to this node only. Omitted until its DNS record and its certificate exist.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node_url: Option<String>,
    /// Present IP address of the machine. Omitted if it is unknown, and the other nodes dial a name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub address: Option<IpAddr>,
    /// URL of the admin API.
    pub admin_url: String,
    /// State as known to the answering node.
    pub state: NodeState,
    /// Whether the node has lost its data, and the others have not accepted its new data directory.
    /// Omitted if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub empty: bool,
    /// Whether the node is down only for the answering node, and runs for others. Omitted if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub cut_off: bool,
    /// Verdict if the node runs, but works badly. Omitted otherwise.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unfit: Option<UnfitView>,
    /// Process id; `None` until the first heartbeat of the node.
    pub pid: Option<u32>,
    /// Version of rookery; `None` until the first heartbeat of the node.
    pub version: Option<String>,
    /// Number of shards that the node leads.
    pub leads: u32,
    /// Number of client sockets.
    pub sessions: u32,
    /// Time since which the node is down, in milliseconds since the Unix epoch. Omitted if it is up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub down_since: Option<u64>,
    /// Selected metrics. Omitted while the node is unreachable.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metrics: Option<MetricsView>,
}

impl NodeView {
    /// Returns the last value of a selected metric without labels.
    #[must_use]
    pub fn metric(&self, name: &str) -> Option<f64> {
        self.metrics.as_ref()?.values.get(name).copied()
    }
}

/// Verdict about an unfit node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct UnfitView {
    /// `hung_disk`, `slow_disk`, `processor` or `link`.
    pub cause: String,
    /// Cause as a clause, such as "its disk is slow".
    pub text: String,
    /// Name of the node at the other end of the link. Omitted for other causes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub peer: Option<String>,
    /// Whether the cause has ended, and the node waits out its probation.
    pub recovering: bool,
    /// Whether the node transfers its shard leaderships.
    pub yields_shards: bool,
    /// Whether the node sends its clients to other nodes.
    pub yields_clients: bool,
}

/// Bad link between two running nodes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BadLinkView {
    /// Names of both ends.
    pub nodes: [String; 2],
    /// `cut`, `flapping` or `congested`.
    pub fault: String,
    /// Fault as a predicate, such as "is cut".
    pub text: String,
}

/// Selected metrics of a node, about a second old.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct MetricsView {
    /// Time at which they were read, by the clock of the node, in milliseconds since the Unix epoch.
    pub at: u64,
    /// Values by name and labels, as in `/metrics`.
    pub values: BTreeMap<String, f64>,
}

/// State of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum NodeState {
    /// The node is reachable.
    Up,
    /// The node is stopping and accepts no shard leaderships.
    Draining,
    /// The node is unreachable.
    Down,
}

/// One shard.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ShardView {
    /// Number of the shard, from 0.
    pub shard: u16,
    /// Name of the leading node, if known.
    pub leader: Option<String>,
    /// Replicas of the shard.
    pub replicas: Vec<ReplicaView>,
    /// Raft term of the leader; 0 if no leader is known.
    pub term: u64,
}

/// One replica of a shard.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ReplicaView {
    /// Name of the node.
    pub node: String,
    /// Index of the newest log entry that the replica has; `None` if the answering node does not
    /// know it.
    pub applied: Option<u64>,
    /// Number of log entries that the replica lags behind the leader; `None` if unknown.
    pub behind: Option<u64>,
    /// Whether the replica is still copying data after its disk was lost. It does not vote yet.
    /// Omitted if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub joining: bool,
}

/// Parameter of `GET /admin/where`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WhereQuery {
    /// A user.
    User(UserId),
    /// A group.
    Group(GroupId),
}

/// Placement of a user or a group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct WhereView {
    /// Number of the shard that stores the user or group.
    pub shard: u16,
    /// Name of the node that leads the shard, if known.
    pub leader: Option<String>,
    /// Replicas of the shard.
    pub replicas: Vec<ReplicaView>,
    /// Sockets of the user.
    pub sessions: Vec<SessionView>,
}

/// One socket of a user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SessionView {
    /// Name of the node that the socket is connected to.
    pub node: String,
    /// Name of the device.
    pub device: String,
}
