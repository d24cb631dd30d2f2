//! Placement: nodes of each shard and of each file.
//!
//! A cluster begins with [`place`], which each node computes for itself. Every later placement of the
//! shards comes from [`balance`], and is stored in the cluster map. Files follow a [`FileLayout`].

mod balancer;
mod file_layout;
#[cfg(test)]
mod tests;
mod zones;

use std::collections::BTreeMap;

use crate::ids::{NodeId, ShardId};

pub(crate) use balancer::balance;
pub use file_layout::FileLayout;
pub use zones::Zones;

/// Nodes that keep each shard, the preferred leader first.
pub type Placement = BTreeMap<ShardId, Vec<NodeId>>;

/// Returns the first placement of a cluster. The result must be the same in all versions of the
/// program, because the first members of each Raft group follow from it.
#[must_use]
pub fn place(shards: u16, nodes: &[NodeId], replicas: u16) -> Placement {
    let first = |shard| rank(shard, nodes).into_iter().take(replicas.max(1).into()).collect();
    with_leaders((0..shards).map(|shard| (ShardId(shard), first(shard))).collect())
}

/// Orders nodes by their suitability for a key: a shard, or the placement prefix of a file.
///
/// Rendezvous hashing (Thaler and Ravishankar, 1998): a node that joins or leaves moves only its
/// own share of the keys.
#[must_use]
pub fn rank(key: u16, nodes: &[NodeId]) -> Vec<NodeId> {
    let mut ranked = nodes.to_vec();
    ranked.sort_by_cached_key(|node| std::cmp::Reverse(score(key, *node)));
    ranked
}

/// Orders the nodes of each shard, so that the preferred leaders are spread evenly.
fn with_leaders(mut placement: Placement) -> Placement {
    let mut leads: BTreeMap<NodeId, u32> = BTreeMap::new();
    for (shard, nodes) in &mut placement {
        *nodes = rank(shard.0, nodes);
        if let Some(at) = (0..nodes.len()).min_by_key(|at| leads.get(&nodes[*at]).copied()) {
            *leads.entry(nodes[at]).or_default() += 1;
            nodes[..=at].rotate_right(1);
        }
    }
    placement
}

fn score(key: u16, node: NodeId) -> u64 {
    let mut bytes = [0; 4];
    bytes[..2].copy_from_slice(&key.to_le_bytes());
    bytes[2..].copy_from_slice(&node.0.to_le_bytes());
    xxhash_rust::xxh3::xxh3_64(&bytes)
}
