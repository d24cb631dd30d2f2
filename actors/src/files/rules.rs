//! Rules of file placement: storage nodes, copies to make and to delete, and expiry dates.
//!
//! Each node applies these rules to its own copies. They are safe without agreement between the
//! nodes:
//! - A node deletes a surplus copy only if all storage nodes have one. The first of them precedes
//!   it in the ranking, and without zones all do. So the first copy in the ranking stays, even if the
//!   nodes have different views or maps.
//! - `Stored::merged` has the same result in any order. So all copies end with the same expiry date.

use std::collections::BTreeMap;

use super::record::Stored;
use crate::ids::{NodeId, Timestamp};
use crate::placement::FileLayout;

/// Node that can store files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Member {
    /// Number of the node.
    pub node: NodeId,
    /// Whether the node has enough free space for new files.
    pub has_space: bool,
}

/// View of the cluster by one node.
#[derive(Debug, Clone, Copy)]
pub struct View<'a> {
    /// Node that applies the rules.
    pub me: NodeId,
    /// Nodes that were reachable within the last minutes, and this one. Lacks leaving nodes.
    pub members: &'a [Member],
    /// Number of nodes that store each file.
    pub copies: usize,
    /// Placement under the cluster map of this node.
    pub layout: &'a FileLayout,
    /// Time of the cluster clock.
    pub now: Timestamp,
}

/// Change of this node's copy of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    /// Copy the file from a node that has it.
    Copy(Stored),
    /// Adopt a later expiry date, a tombstone, or a block by an operator.
    Update(Stored),
    /// Delete the copy: the file has expired, or a new upload has outdated the tombstone.
    Expire,
    /// Delete the copy: the storage nodes have theirs.
    Surplus,
}

impl Stored {
    /// Combines the descriptions that two nodes have of one file. The later expiry date counts, and
    /// a block counts always.
    #[must_use]
    pub fn merged(self, other: Self) -> Self {
        if self.is_block() || other.is_block() {
            return Self::BLOCKED;
        }
        if self.is_tombstone() || other.is_tombstone() {
            return std::cmp::max_by_key(self, other, |one| (one.until, one.blocked));
        }
        let (until, sealed) = (self.until.max(other.until), self.sealed && other.sealed);
        Self { until, sealed, ..self }
    }
}

impl View<'_> {
    /// Returns the storage nodes of a stored file. A full node keeps its copies, but gets no others.
    #[must_use]
    pub fn storage_nodes(&self, prefix: u16, has_copy: impl Fn(NodeId) -> bool) -> Vec<NodeId> {
        let suitable =
            self.members.iter().filter(|member| member.has_space || has_copy(member.node));
        let nodes: Vec<NodeId> = suitable.map(|member| member.node).collect();
        self.layout.storage_nodes(prefix, &nodes, self.copies)
    }

    /// Decides about this node's copy of a file. `holders` are the reachable nodes that have one.
    #[must_use]
    pub fn decide(&self, prefix: u16, holders: &BTreeMap<NodeId, Stored>) -> Option<Action> {
        let merged = holders.values().copied().reduce(Stored::merged)?;
        let mine = holders.get(&self.me);
        if merged.has_expired(self.now) {
            return mine.map(|_| Action::Expire);
        }
        let nodes = self.storage_nodes(prefix, |node| holders.contains_key(&node));
        match mine {
            Some(mine) if mine.is_tombstone() && !merged.blocked => Some(Action::Expire),
            Some(mine) if *mine != merged => Some(Action::Update(merged)),
            Some(_) if nodes.contains(&self.me) => None,
            Some(_) => {
                let is_safe = nodes.iter().all(|node| holders.get(node) == Some(&merged));
                // A leaving node is no member, and may reach none.
                (is_safe && !nodes.is_empty()).then_some(Action::Surplus)
            }
            None if !nodes.contains(&self.me) => None,
            None if merged.blocked => Some(Action::Update(merged)),
            None => Some(Action::Copy(merged)),
        }
    }
}
