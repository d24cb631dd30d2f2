//! Zones: groups of nodes that can fail together.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::ids::NodeId;

/// Zone of each node that has one.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Zones(BTreeMap<NodeId, String>);

impl FromIterator<(NodeId, String)> for Zones {
    fn from_iter<I: IntoIterator<Item = (NodeId, String)>>(zones: I) -> Self {
        Self(zones.into_iter().collect())
    }
}

impl Zones {
    /// Returns whether no node has a zone.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the zone of a node.
    #[must_use]
    pub fn of(&self, node: NodeId) -> Option<&str> {
        self.0.get(&node).map(String::as_str)
    }

    /// Returns the names of the zones of these nodes.
    #[must_use]
    pub fn names(&self, nodes: &[NodeId]) -> BTreeSet<&str> {
        nodes.iter().filter_map(|node| self.of(*node)).collect()
    }

    /// Returns the number of these nodes that are in a zone.
    #[must_use]
    pub fn count(&self, zone: &str, nodes: &[NodeId]) -> usize {
        nodes.iter().filter(|node| self.of(**node) == Some(zone)).count()
    }

    /// Returns the number of `others` in the zone of a node. 0 if the node has no zone.
    pub(super) fn shared(&self, node: NodeId, others: &[NodeId]) -> usize {
        self.of(node).map_or(0, |zone| self.count(zone, others))
    }

    pub(crate) fn set(&mut self, node: NodeId, zone: String) {
        self.0.insert(node, zone);
    }

    /// Returns the zones of only these nodes.
    pub(crate) fn only(&self, nodes: &[NodeId]) -> Self {
        nodes.iter().filter_map(|node| Some((*node, self.of(*node)?.to_owned()))).collect()
    }
}
