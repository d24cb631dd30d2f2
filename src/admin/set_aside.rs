//! Set-aside data in the status: its size, and the command that deletes it.

use actors::facts;
use actors::router::Router;

use super::damage::is_damage;
use super::view::{ClusterView, MissingView, NodeState, NodeView, Part, ReplicaView};

/// Returns a hint for each reachable node that keeps damaged data.
pub(crate) fn hints(view: &ClusterView, router: &Router) -> Vec<MissingView> {
    let map = router.map();
    let reachable = map.nodes.keys().filter(|id| router.is_up(**id));
    let hints = reachable.filter_map(|id| {
        let (paths, bytes) = router.fact_of(*id, facts::SET_ASIDE)?;
        hint(view, &map.name(*id), &paths, bytes)
    });
    hints.collect()
}

fn hint(view: &ClusterView, node: &str, paths: &[String], bytes: u64) -> Option<MissingView> {
    let mib = bytes.div_ceil(1 << 20);
    let text = format!("node {node} keeps {mib} MiB of damaged data that it has set aside");
    let words: Vec<String> =
        paths.iter().map(|path| format!("'{}'", path.replace('\'', r"'\''"))).collect();
    let command = format!(
        "`sudo rm -r {}` on the machine, or in the container, of node {node}",
        words.join(" ")
    );
    // A node without room for its repair has findings, and needs exactly this space.
    let has_copy = |replica: &ReplicaView| {
        let is_up = |it: &NodeView| it.name == replica.node && it.state != NodeState::Down;
        replica.node == node || !replica.joining && view.nodes.iter().any(is_up)
    };
    let is_copied =
        view.shards.iter().all(|it| {
            it.leader.is_some() && it.replicas.len() > 1 && it.replicas.iter().all(has_copy)
        }) && !view.problems.iter().any(|it| it.node != node && is_damage(it));
    let action = match is_copied {
        true => format!("the other nodes have all data. To free the space, run {command}"),
        false => format!(
            "keep it until the chat works and lacks nothing, because it may hold the last copy of \
             some data. Then run {command}"
        ),
    };
    (!paths.is_empty()).then(|| MissingView::new(Part::Settings, &[node], text, action))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn said(leader: &Value, damaged: &str, paths: &[&str]) -> Option<String> {
        let node = |name| json!({"name": name, "state": "up", "leads": 0, "sessions": 0, "url": "", "admin_url": ""});
        let view = json!({"cluster": "x", "nodes": [node("a"), node("b"), node("c")],
            "shards": [{"shard": 0, "leader": leader, "replicas": [{"node": "a"}, {"node": "c"}], "term": 1}],
            "problems": [{"node": damaged, "subject": "damaged shard 0", "separates": false, "text": ""}]});
        let paths: Vec<String> = paths.iter().map(|path| (*path).to_owned()).collect();
        let hint = hint(&serde_json::from_value(view).unwrap(), "c", &paths, (3 << 20) + 1)?;
        Some(format!("{}; {}", hint.text, hint.action))
    }

    #[test]
    fn the_deletion_is_advised_only_while_the_other_nodes_have_all_data() {
        let paths = ["/d/journal.damaged-1", "/it's/state.damaged-1"];
        let safe = said(&json!("a"), "c", &paths).unwrap();
        assert!(safe.contains("4 MiB") && !safe.contains("keep it"), "{safe}");
        assert!(safe.contains(r"rm -r '/d/journal.damaged-1' '/it'\''s/state.damaged-1'`"));
        assert!(said(&json!(null), "c", &paths).unwrap().contains("keep it"));
        assert!(said(&json!("a"), "b", &paths).unwrap().contains("keep it"));
        assert_eq!(said(&json!("a"), "c", &[]), None);
    }
}
