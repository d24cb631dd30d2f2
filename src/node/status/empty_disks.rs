//! Empty disks: marks the nodes in the status that run without their earlier data.

use std::collections::BTreeSet;

use actors::facts::{self, Facts};
use actors::ids::NodeId;
use actors::map::ClusterMap;

use super::View;
use crate::admin::{ClusterView, NodeState};

impl View {
    /// Marks the nodes with an empty disk, and their replicas.
    pub(super) fn mark_empty_disks(&self, map: &ClusterMap, view: &mut ClusterView) {
        let emptied = self.emptied(map);
        for (_, node) in map.nodes.keys().zip(&mut view.nodes).filter(|it| emptied.contains(it.0)) {
            (node.empty, node.state) = (true, NodeState::Up);
            // The leaders still know the progress of the lost replicas.
            let led = view.shards.iter_mut().filter(|shard| shard.leader.is_some());
            for one in led.flat_map(|shard| &mut shard.replicas).filter(|it| it.node == node.name) {
                (one.joining, one.applied, one.behind) = (true, None, None);
            }
        }
        // Without the lost map, the order of the nodes in the configuration counts again.
        view.problems.retain(|problem| {
            let is_about = |name: &str| name == problem.node || name == view.node;
            let is_consequence = view.nodes.iter().any(|node| node.empty && is_about(&node.name));
            !(is_consequence && problem.subject.starts_with("the order"))
        });
    }

    /// Returns the nodes that have lost their data. Nodes that have also lost a changed cluster map
    /// are refused before they report their incarnation, so their facts decide.
    fn emptied(&self, map: &ClusterMap) -> BTreeSet<NodeId> {
        let mut emptied = self.router.emptied();
        let linked = self.router.facts();
        let has_map = |facts: &Facts| facts.has(facts::MAP);
        let has_lost_map = map.is_first()
            && self.router.replica(self.me).is_none()
            && linked.iter().any(|(node, facts)| has_map(facts) && !self.router.is_up(*node));
        if has_lost_map || !map.is_first() {
            let empty =
                linked.iter().filter(|(_, it)| !has_map(it) && it.get(facts::HELD) == Some(0));
            emptied.extend(empty.map(|(node, _)| *node).chain(has_lost_map.then_some(self.me)));
        }
        emptied
    }
}
