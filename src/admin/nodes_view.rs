//! View of the nodes: bodies of the requests to `/admin/nodes`, and of their answers.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::FilesView;

/// Nodes of the cluster map.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NodesView {
    /// Name of the answering node.
    pub node: String,
    /// Version of the cluster map. 0 while the nodes are those of the configuration.
    pub version: u64,
    /// Number of voting replicas of each shard.
    pub copies: usize,
    /// Whether a change is running.
    pub changing: bool,
    /// Number of shards.
    pub shards: usize,
    /// Number of shards that are on the nodes of this version.
    pub shards_in_place: usize,
    /// Nodes of the cluster, and then the waiting ones.
    pub nodes: Vec<MemberView>,
    /// Stored photos and other files. Omitted by earlier versions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub files: Option<FilesView>,
    /// Description of a lost majority, with the remedy. Omitted if there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lost_majority: Option<String>,
}

/// Node in a list or a plan.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct MemberView {
    /// Name of the node.
    pub name: String,
    /// Zone in the cluster map, or that of a waiting node. Omitted if there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// Membership state of the node.
    pub state: MemberState,
    /// Whether the node is reachable.
    pub up: bool,
    /// Whether the node runs with an empty data directory instead of its earlier one. `up` is then
    /// false. Omitted if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub empty: bool,
    /// Whether the node copies all shards without a vote. Omitted if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub standby: bool,
    /// `host:port` for the links between nodes.
    pub dial: String,
    /// URL of the admin API.
    pub admin_url: String,
    /// Number of shards that the node keeps after the change.
    pub shards: usize,
    /// In a plan: number of shards that the node receives. Omitted if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub receives: Option<usize>,
    /// Free disk space, in bytes. Omitted if it is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub free_bytes: Option<u64>,
}

/// Membership state of a node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum MemberState {
    /// The node belongs to the cluster.
    #[default]
    Member,
    /// The node receives its first shards.
    Joining,
    /// The node's shards and files move to the others.
    Leaving,
    /// The node was down when it was removed. The others restore its shards and files.
    Lost,
    /// The node runs, and waits to be added.
    Waiting,
}

/// Body of `POST /admin/nodes` and `POST /admin/nodes/plan`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct NodesChange {
    /// Names of waiting nodes to add, or of leaving nodes that should stay.
    pub add: Vec<String>,
    /// Names of nodes to remove.
    pub remove: Vec<String>,
    /// Current and new name of a node.
    pub rename: Option<(String, String)>,
    /// New number of replicas of each shard.
    pub copies: Option<u16>,
    /// Whether to adopt the configured zones, and to even out the replicas.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub rebalance: bool,
    /// Version from the plan. The request is refused if the map has another one.
    pub version: Option<u64>,
    /// Lost nodes of the plan. The request is refused if it would lose another one.
    pub lost: Option<Vec<String>>,
}

/// Response to `POST /admin/nodes` and `POST /admin/nodes/plan`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PlanView {
    /// Version of the map for which the plan was made.
    pub version: u64,
    /// Nodes during the change.
    pub nodes: Vec<MemberView>,
    /// Number of voting replicas of each shard before the change.
    pub copies_before: usize,
    /// Number of voting replicas of each shard after the change.
    pub copies: usize,
    /// Number of new replicas.
    pub moves: usize,
    /// Estimated size of the new replicas, in bytes. Without photos and other files.
    pub bytes: u64,
    /// Estimated duration, in seconds.
    pub seconds: u64,
    /// Number of shards that lack a replica until the change ends, because its node is down.
    pub shards_short: usize,
    /// Number of additional nodes that may fail during the change.
    pub survives_meanwhile: usize,
    /// Number of nodes that may fail after the change.
    pub survives: usize,
    /// Zones of which one may fail after the change. Omitted without zones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub spare_zones: Option<Vec<String>>,
    /// Number of copies of each photo and file before and after the change. Omitted with a bucket.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file_copies: Option<(usize, usize)>,
    /// Number of files without a copy on a running node.
    #[serde(default)]
    pub files_unreachable: u64,
}

impl NodesView {
    /// Returns whether a change is running, or files may lack copies that the nodes can still make.
    #[must_use]
    pub fn is_unfinished(&self) -> bool {
        let waits =
            |files: &FilesView| files.counting || files.short > 0 || files.in_one_zone.is_some();
        self.changing || self.files.as_ref().is_some_and(waits)
    }
}

impl PlanView {
    /// Returns the names of the nodes that are removed without waiting for their data.
    pub fn lost(&self) -> impl Iterator<Item = &String> {
        self.nodes.iter().filter(|node| node.state == MemberState::Lost).map(|node| &node.name)
    }
}
