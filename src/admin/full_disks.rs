//! Full disks in the status: nodes that refuse messages, have paused, or cannot fetch shards.

use super::cluster_problems::leaderless;
use super::view::{ClusterView, MissingView, NodeView, Part};

const MANUAL: &str = "see \"A nearly full disk\" in docs/operate/repair.md";

/// Returns the nodes that lack disk space.
pub(super) fn missing(view: &ClusterView) -> impl Iterator<Item = MissingView> {
    let has_leaders = leaderless(view) == 0;
    view.nodes
        .iter()
        .flat_map(move |node| [full_disk(node, has_leaders), awaited_room(node)])
        .flatten()
}

/// Returns whether shards refuse messages because of a node's disk.
pub(super) fn refuses_messages(node: &NodeView) -> bool {
    is_full(node) && !is_paused(node)
}

/// Returns whether a node takes no new entries. Releases before 0.7.0 never pause.
pub(super) fn is_paused(node: &NodeView) -> bool {
    is_full(node) && node.metric("rookery_disk_refusing_shards") == Some(0.0)
}

/// Returns whether some replicas of a node wait for disk space.
pub(super) fn waits_for_space(node: &NodeView) -> bool {
    is_paused(node) || waiting_shards(node).is_some()
}

fn is_full(node: &NodeView) -> bool {
    node.metric("rookery_disk_full").is_some_and(|is_full| is_full > 0.0)
}

fn waiting_shards(node: &NodeView) -> Option<u64> {
    node.metric("rookery_disk_waiting_shards").map(|count| count as u64).filter(|count| *count > 0)
}

fn full_disk(node: &NodeView, has_leaders: bool) -> Option<MissingView> {
    let (part, effect) = match is_paused(node) {
        true if !has_leaders => (Part::Copies, "it takes no new data"),
        true => (
            Part::Copies,
            "the chat continues without it, but no other node may fail. Erasure and expiry wait on \
             that disk",
        ),
        false => (Part::Settings, "its shards refuse new messages"),
    };
    let text = format!("the disk of node {} is nearly full: {effect}", node.name);
    let action =
        format!("free disk space until it is a sixteenth above `storage.free_min_mib`; {MANUAL}");
    is_full(node).then(|| MissingView::new(part, &[&node.name], text, action))
}

fn awaited_room(node: &NodeView) -> Option<MissingView> {
    let shards = waiting_shards(node)?;
    let mib = (node.metric("rookery_disk_waiting_bytes")? as u64).div_ceil(1 << 20).max(1);
    let text = format!("node {} lacks the disk space to fetch {shards} of its shards", node.name);
    let action = format!(
        "free up to {mib} MiB beyond `storage.free_min_mib`. The node then \
         continues by itself; {MANUAL}"
    );
    Some(MissingView::new(Part::Copies, &[&node.name], text, action))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn said(values: &Value) -> String {
        let node = json!({"name": "c", "state": "up", "leads": 0, "sessions": 0, "url": "",
            "admin_url": "", "metrics": {"at": 0, "values": values}});
        let nodes = vec![serde_json::from_value(node).unwrap()];
        let view = ClusterView { nodes, ..ClusterView::default() };
        missing(&view).map(|it| format!("{}; {}", it.text, it.action)).collect()
    }

    #[test]
    fn the_status_says_what_a_lack_of_space_stops() {
        let full = |shards| json!({"rookery_disk_full": 1, "rookery_disk_refusing_shards": shards});
        assert!(said(&full(0)).contains("Erasure and expiry wait"));
        assert!(said(&full(1)).contains("refuse new messages"));
        assert!(said(&json!({"rookery_disk_full": 1})).contains("refuse"), "an older release");
        let waiting = |shards| {
            said(&json!({"rookery_disk_full": 0, "rookery_disk_refusing_shards": 0,
                "rookery_disk_waiting_shards": shards, "rookery_disk_waiting_bytes": shards << 27}))
        };
        assert!(waiting(3).contains("fetch 3 of its shards; free up to 384 MiB"));
        assert_eq!(waiting(0), "");
    }
}
