//! Cluster map: the nodes of the cluster, and the nodes that should keep each shard.
//!
//! Owns      the desired state. The log of each shard alone decides which replicas vote.
//! Promises  the version only rises, and each version has one content. The number of a removed node
//!           is never used again.
//! Never     takes a vote away: shard leaders compare their members with the map, and make one change
//!           at a time (`shard::replica::members`).
//! Fails by  keeping the present nodes. A change needs a leader of [`SHARD`].
//!
//! Version 0 follows from the configuration, and is never stored. Each later version is a command in
//! the log of [`SHARD`], which accepts only one successor of a version. The nodes then send each
//! other the newest version, and store it in their data directories.
//!
//! A change has two versions. The first has the new placement, and marks nodes as joining or leaving.
//! The second follows when all shards have moved, and lacks the nodes that have left.
//!
//! Zones enter the map only through such a change. So neither a new program nor an edited
//! configuration lets two nodes disagree about the placement.

mod encoding;
pub mod remote_lookup;
pub mod rules;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::ids::{NodeId, ShardId};
use crate::placement::{Placement, Zones, place};
use encoding::EncodedMap;

/// Shard whose log orders the versions of the map. A separate Raft group would need agreed first
/// members, and an existing cluster has none after its nodes have replaced their disks.
pub const SHARD: ShardId = ShardId(0);

/// Nodes of a cluster, and the placement of its shards.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "EncodedMap", into = "EncodedMap")]
pub struct ClusterMap {
    /// Number of changes since the creation of the cluster.
    pub version: u64,
    /// Names of the nodes that have created the cluster, in the order of their numbers.
    pub founders: Vec<String>,
    /// Nodes by number.
    pub nodes: BTreeMap<NodeId, Member>,
    /// Highest number that a node has ever had.
    pub last: NodeId,
    /// Wanted number of replicas of each shard. A cluster with fewer nodes has fewer.
    pub copies: u16,
    /// Nodes whose replicas should vote, for each shard. The preferred leader is first.
    pub placement: Placement,
    /// Second node of a cluster that has grown from one node. Copies all shards without a vote: with
    /// two votes, the failure of either node would stop the cluster.
    pub standby: Option<NodeId>,
    /// Whether shards or files may still have to move.
    pub is_changing: bool,
    /// Number of voting replicas of each shard before the last change. 0 in version 0.
    pub replicas_before: usize,
    /// Zones of all nodes, or of none. Empty in version 0.
    pub zones: Zones,
}

/// Node in the map.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// Name for operators.
    pub name: String,
    /// Addresses from the node's configuration.
    pub contact: Contact,
    /// Part of the node in the running change.
    pub role: Role,
    /// Id of the data directory with which the node was added: its first incarnation. `None` for a
    /// founder.
    pub first_directory: Option<u128>,
}

/// Section of a node in its own configuration.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contact {
    /// Name of the section. After a rename, it is the old name until the operator edits the file.
    pub name: String,
    /// `host:port` for the links between nodes.
    pub dial: String,
    /// URL for clients.
    pub url: String,
    /// URL of the admin API.
    pub admin_url: String,
    /// Addresses for files. `None` if the node runs without files.
    pub media: Option<MediaContact>,
}

/// Addresses of a node for files.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MediaContact {
    /// `host:port` for the other nodes.
    pub dial: String,
    /// URL for clients.
    pub url: String,
}

/// Part of a node in a change of the map.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Role {
    /// The node was there before the change, and stays.
    Member,
    /// The node receives its first shards.
    Joining,
    /// The node hands over its shards, files and clients. The change waits for this.
    Leaving,
    /// The node was down when it was removed. The change does not wait for it.
    Lost,
}

/// Progress of one node in a change of the map.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Moves {
    /// Version of the node's map.
    pub version: u64,
    /// Shards that the node leads, and that have exactly the replicas of this version.
    pub settled: Vec<ShardId>,
    /// Whether a leaving node has handed over its files and clients.
    pub is_empty: bool,
}

impl Role {
    /// Returns whether the node is still there after the change.
    #[must_use]
    pub const fn stays(self) -> bool {
        matches!(self, Self::Member | Self::Joining)
    }
}

impl Member {
    /// Returns whether the node has this name in the map or in its configuration.
    #[must_use]
    pub fn is_called(&self, name: &str) -> bool {
        self.name == name || self.contact.name == name
    }

    /// Returns the address to dial first: the configured one, or else that of the map.
    #[must_use]
    pub(crate) fn first_address<'a>(&'a self, configured: &'a [Contact]) -> &'a str {
        &configured.iter().find(|other| self.is_called(&other.name)).unwrap_or(&self.contact).dial
    }
}

impl ClusterMap {
    /// Returns version 0 for the nodes of a configuration.
    #[must_use]
    pub fn first(contacts: Vec<Contact>, shards: u16, copies: u16) -> Self {
        let founders = contacts.iter().map(|contact| contact.name.clone()).collect();
        let member = |contact: Contact| Member {
            name: contact.name.clone(),
            contact,
            role: Role::Member,
            first_directory: None,
        };
        let nodes: BTreeMap<NodeId, Member> =
            (1..).map(NodeId).zip(contacts.into_iter().map(member)).collect();
        let ids: Vec<NodeId> = nodes.keys().copied().collect();
        Self {
            version: 0,
            founders,
            nodes,
            last: ids.last().copied().unwrap_or_default(),
            copies,
            placement: place(shards, &ids, copies),
            standby: None,
            is_changing: false,
            replicas_before: 0,
            zones: Zones::default(),
        }
    }

    /// Returns whether the map still follows the configuration.
    #[must_use]
    pub const fn is_first(&self) -> bool {
        self.version == 0
    }

    /// Returns the zones without which the remaining nodes, and each shard, keep a majority.
    #[must_use]
    pub fn spare_zones(&self) -> Vec<&str> {
        let [_, nodes] = self.quorums();
        let is_spare = |zone: &&str| {
            let mut groups = self.placement.values().chain([&nodes]);
            groups.all(|group| self.zones.count(zone, group) * 2 < group.len())
        };
        self.zones.names(&nodes).into_iter().filter(is_spare).collect()
    }

    /// Returns the number of the node with this name.
    #[must_use]
    pub fn find(&self, name: &str) -> Option<NodeId> {
        self.nodes.iter().find(|(_, member)| member.is_called(name)).map(|(node, _)| *node)
    }

    /// Returns the name of a node, or its number if the map lacks it.
    #[must_use]
    pub fn name(&self, node: NodeId) -> String {
        self.nodes.get(&node).map_or_else(|| node.to_string(), |member| member.name.clone())
    }

    /// Returns all nodes but one.
    pub fn others(&self, me: NodeId) -> impl Iterator<Item = (NodeId, &Member)> {
        self.nodes.iter().map(|(node, member)| (*node, member)).filter(move |(node, _)| *node != me)
    }

    /// Returns whether a node is in the map, and still there after the running change.
    #[must_use]
    pub fn stays(&self, node: NodeId) -> bool {
        self.nodes.get(&node).is_some_and(|member| member.role.stays())
    }

    /// Returns the nodes that are still there after the running change.
    #[must_use]
    pub fn staying(&self) -> Vec<NodeId> {
        self.nodes.keys().copied().filter(|node| self.stays(*node)).collect()
    }

    /// Returns the number of shards.
    #[must_use]
    pub fn shards(&self) -> u16 {
        u16::try_from(self.placement.len()).unwrap_or(u16::MAX)
    }

    /// Returns the nodes whose replicas of a shard should vote, the preferred leader first.
    #[must_use]
    pub fn voters(&self, shard: ShardId) -> &[NodeId] {
        self.placement.get(&shard).map_or(&[], Vec::as_slice)
    }

    /// Returns whether a node should have a replica of a shard.
    #[must_use]
    pub fn keeps(&self, node: NodeId, shard: ShardId) -> bool {
        self.standby == Some(node) || self.voters(shard).contains(&node)
    }

    /// Returns the number of shards that a node should keep.
    #[must_use]
    pub fn shards_of(&self, node: NodeId) -> usize {
        self.placement.keys().filter(|shard| self.keeps(node, **shard)).count()
    }

    /// Returns the number of voting replicas that each shard should have.
    #[must_use]
    pub fn replicas(&self) -> usize {
        self.voters(SHARD).len()
    }

    /// Returns the nodes that count for a majority: before the running change, and after it. A
    /// majority of either is enough, so that a change can be cancelled after new nodes have failed.
    #[must_use]
    pub fn quorums(&self) -> [Vec<NodeId>; 2] {
        let with = |counts: fn(Role) -> bool| {
            let nodes = self.nodes.iter().filter(|(_, member)| counts(member.role));
            nodes.map(|(node, _)| *node).filter(|node| self.standby != Some(*node)).collect()
        };
        [with(|role| role != Role::Joining), with(Role::stays)]
    }
}

/// Returns whether the reachable nodes are a majority of one of the [quorums](ClusterMap::quorums).
#[must_use]
pub fn is_majority(quorums: &[Vec<NodeId>; 2], is_reachable: impl Fn(NodeId) -> bool) -> bool {
    let reached = |nodes: &[NodeId]| nodes.iter().filter(|node| is_reachable(**node)).count();
    quorums.iter().any(|nodes| reached(nodes) * 2 > nodes.len())
}
