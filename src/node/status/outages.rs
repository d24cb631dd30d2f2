//! Outages: times since which nodes are down and parts of the cluster are missing.

use std::collections::BTreeMap;

use crate::admin::{ClusterView, MissingView, NodeState, Part};

/// First observation of each present trouble, in milliseconds since the Unix epoch. A node that is
/// down counts as missing replicas, with its name.
#[derive(Debug, Default)]
pub(super) struct Outages(BTreeMap<(Part, String), u64>);

impl Outages {
    /// Records the troubles of this moment, and forgets all others.
    pub(super) fn observe(&mut self, view: &ClusterView) {
        let down = view.nodes.iter().filter(|node| node.state == NodeState::Down);
        let down = down.map(|node| (Part::Replicas, node.name.clone()));
        let others = view.missing.iter().filter(|missing| missing.part != Part::Replicas);
        let present: Vec<(Part, String)> = down.chain(others.map(key)).collect();
        self.0.retain(|known, _| present.contains(known));
        for trouble in present {
            self.0.entry(trouble).or_insert(view.time);
        }
    }

    /// Adds the times to a view.
    pub(super) fn add_to(&self, view: &mut ClusterView) {
        let since = |node: &String| self.0.get(&(Part::Replicas, node.clone())).copied();
        for node in &mut view.nodes {
            node.down_since = since(&node.name);
        }
        for missing in &mut view.missing {
            missing.since = match missing.part {
                Part::Replicas => missing.nodes.iter().filter_map(since).min(),
                _ => self.0.get(&key(missing)).copied(),
            };
        }
    }
}

/// Identifies a missing part. Each difference between settings is a trouble of its own.
fn key(missing: &MissingView) -> (Part, String) {
    let text = if missing.part == Part::Settings { missing.text.as_str() } else { "" };
    (missing.part, text.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn view(time: u64, down: &[&str], leaderless: bool) -> ClusterView {
        let node = |name: &&str| {
            let state = if down.contains(name) { "down" } else { "up" };
            serde_json::json!({"name": name, "url": "", "admin_url": "", "state": state, "pid": null,
                               "version": null, "leads": 0, "sessions": 0})
        };
        let nodes: Vec<_> = ["a", "b", "c"].iter().map(node).collect();
        let leader = if leaderless { None } else { Some("a") };
        let replica = |name| serde_json::json!({"node": name, "applied": 1, "behind": 0});
        let replicas = ["a", "b", "c"].map(replica);
        let shard = serde_json::json!({"shard": 0, "leader": leader, "term": 1,
                                       "replicas": replicas});
        let view =
            serde_json::json!({"cluster": "x", "nodes": nodes, "shards": [shard], "time": time});
        let mut view: ClusterView = serde_json::from_value(view).unwrap();
        view.missing = crate::admin::missing(&view);
        view
    }

    #[test]
    fn a_trouble_keeps_the_time_of_its_beginning() {
        let mut outages = Outages::default();
        outages.observe(&view(10, &["c"], false));
        outages.observe(&view(20, &["b", "c"], true));
        let mut now = view(30, &["b", "c"], true);
        outages.add_to(&mut now);
        let down: Vec<_> = now.nodes.iter().map(|node| node.down_since).collect();
        assert_eq!(down, [None, Some(20), Some(10)]);
        let since: Vec<_> =
            now.missing.iter().map(|missing| (missing.part, missing.since)).collect();
        assert_eq!(since, [(Part::Leaders, Some(20)), (Part::Replicas, Some(10))]);
        outages.observe(&view(40, &[], false));
        outages.observe(&view(50, &["c"], false));
        let mut again = view(60, &["c"], false);
        outages.add_to(&mut again);
        assert_eq!(again.missing[0].since, Some(50), "the earlier failure is over");
    }
}
