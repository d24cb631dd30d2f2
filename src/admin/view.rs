//! View: response bodies of the admin API.

use std::collections::BTreeMap;

use actors::ids::{GroupId, UserId};
use serde::{Deserialize, Serialize};

/// `GET /admin/cluster`
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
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
    /// Settings that differ between the answering node and others, and nodes that it refuses.
    /// Omitted if empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub problems: Vec<ProblemView>,
    /// Reasons why the cluster is incomplete, the most severe first. Omitted if it is complete.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing: Vec<MissingView>,
    /// Stored photos and other files. Omitted while the node starts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub files: Option<FilesView>,
    /// Clock of the answering node, in milliseconds since the Unix epoch.
    #[serde(default)]
    pub time: u64,
}

/// Stored photos and other files.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FilesView {
    /// Number of files that only one node has, although others should have them, too.
    pub single_copies: u64,
    /// Names of the nodes that run without files, or whose port for files cannot be reached.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub without: Vec<String>,
}

/// Reason why the cluster is incomplete.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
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

/// Part of the cluster that can be missing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Part {
    /// Leaders of shards: their users cannot send or receive messages.
    Leaders,
    /// Replicas on nodes that are down.
    Replicas,
    /// Replicas that are still copying data.
    Copies,
    /// Equal settings on all nodes.
    Settings,
}

/// Level of the stored data, and the next one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LevelView {
    /// Lowest level of the replicas on the answering node.
    pub current: u8,
    /// Next level that the program of the answering node knows. Omitted if there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<u8>,
    /// Names of the nodes that delay the next level: they are down or do not allow it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub waits_for: Vec<String>,
}

/// Problem between the answering node and another one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProblemView {
    /// Name of the other node.
    pub node: String,
    /// Name of the setting, or another subject.
    pub subject: String,
    /// Whether the two nodes exchange no data.
    pub separates: bool,
    /// Description with both values and the consequence.
    pub text: String,
}

/// One node.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct NodeView {
    /// Name of the node.
    pub name: String,
    /// URL for clients.
    pub url: String,
    /// URL of the admin API.
    pub admin_url: String,
    /// State as known to the answering node.
    pub state: NodeState,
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

/// Selected metrics of a node, about a second old.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct MetricsView {
    /// Time at which they were read, by the clock of the node, in milliseconds since the Unix epoch.
    pub at: u64,
    /// Values by name and labels, as in `/metrics`.
    pub values: BTreeMap<String, f64>,
}

/// State of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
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
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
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
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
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
pub enum Whom {
    /// A user.
    User(UserId),
    /// A group.
    Group(GroupId),
}

/// `GET /admin/where`
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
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
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionView {
    /// Name of the node that the socket is connected to.
    pub node: String,
    /// Name of the device.
    pub device: String,
}
