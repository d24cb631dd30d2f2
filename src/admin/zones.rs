//! Zones in the status: their nodes, and whether the cluster can lose each of them now.

use actors::ids::NodeId;
use actors::map::ClusterMap;
use actors::placement::Zones;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::cluster_problems::{down, lost_without_all, nodes};
use super::view::{ClusterView, NodeState};

/// One zone of the cluster map.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ZoneView {
    /// Name of the zone.
    pub name: String,
    /// Names of its nodes.
    pub nodes: Vec<String>,
    /// Reason why the cluster cannot lose the zone now. Omitted if it can.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub needed: Option<String>,
}

/// Adds the zones of the map to a view that has its nodes, shards and files. `configured` are the
/// zones that the reachable nodes report.
pub(crate) fn add_zones(view: &mut ClusterView, map: &ClusterMap, configured: &Zones) {
    let all: Vec<NodeId> = map.nodes.keys().copied().collect();
    let zone = |name: &str| {
        let inside = all.iter().filter(|node| map.zones.of(**node) == Some(name));
        let nodes: Vec<String> = inside.map(|node| map.name(*node)).collect();
        let needed = needed(view, name, &nodes.iter().map(String::as_str).collect::<Vec<_>>());
        ZoneView { name: name.to_owned(), nodes, needed }
    };
    view.zones = map.zones.names(&all).into_iter().map(zone).collect();
    let edited = all.iter().zip(&view.nodes).filter(|(id, node)| {
        node.state != NodeState::Down && configured.of(**id) != map.zones.of(**id)
    });
    view.edited_zones = edited.map(|(_, node)| node.name.clone()).collect();
}

/// Returns the lines about the zones for `rookery status`.
#[must_use]
pub fn zone_lines(view: &ClusterView) -> Vec<String> {
    let down = down(view);
    let line = |ZoneView { name, nodes, needed }: &ZoneView| match needed {
        None if nodes.iter().all(|node| down.contains(&node.as_str())) => {
            format!("zone {name} ({}) is down: the cluster works without it", nodes.join(", "))
        }
        None => format!("zone {name} ({}): the cluster can lose it", nodes.join(", ")),
        Some(reason) => format!("zone {name} ({}) is needed: {reason}", nodes.join(", ")),
    };
    let mut lines: Vec<String> = view.zones.iter().map(line).collect();
    if !view.edited_zones.is_empty() {
        lines.push(format!(
            "warning: the setting `zone` of {} is not in effect; run `rookery nodes rebalance` \
             when all nodes have the right one",
            nodes(&view.edited_zones.iter().map(String::as_str).collect::<Vec<_>>())
        ));
    }
    lines
}

fn needed(view: &ClusterView, zone: &str, inside: &[&str]) -> Option<String> {
    if let lost @ 1.. = lost_without_all(view, inside).len() {
        return Some(format!("{lost} of {} shards have no majority without it", view.shards.len()));
    }
    let others = view.nodes.iter().filter(|node| !inside.contains(&node.name.as_str()));
    if others.filter(|node| node.state == NodeState::Up).count() * 2 <= view.nodes.len() {
        return Some("at most half of the nodes run without it".to_owned());
    }
    let Some(files) = view.files.as_ref().filter(|files| !files.counting && files.copies > 0)
    else {
        return Some("the answering node has not counted the photos and files".to_owned());
    };
    let is_down = view
        .nodes
        .iter()
        .any(|node| node.state == NodeState::Down && inside.contains(&node.name.as_str()));
    let unreachable = if is_down { files.unreachable } else { 0 };
    let only_here = files.only_in.get(zone).unwrap_or(&0) + unreachable;
    (only_here > 0).then(|| format!("no other zone can serve {only_here} of the files"))
}
