//! Unfit nodes and bad links: their lines in the status, and their effect on majorities.

use actors::node::STALLED_AFTER;

use super::view::{BadLinkView, ClusterView, MissingView, NodeView, Part, UnfitView};

/// Returns the troubles of running machines and of their links.
pub(super) fn missing(view: &ClusterView) -> Vec<MissingView> {
    let is_told = |link: &BadLinkView| {
        let blames = |node: &NodeView| {
            let peer = failing(node).and_then(|unfit| unfit.peer.as_ref());
            link.nodes.contains(&node.name) && peer.is_some_and(|peer| link.nodes.contains(peer))
        };
        view.nodes.iter().any(blames)
    };
    let links = view.bad_links.iter().filter(|link| !is_told(link)).map(bad_link);
    let nodes = view.nodes.iter().filter_map(|node| stalled_disk(node).or_else(|| unfit(node)));
    nodes.chain(links).collect()
}

/// Returns whether the disk of a node hangs, so that the node confirms no message.
pub(super) fn has_hung_disk(node: &NodeView) -> bool {
    failing(node).is_some_and(|unfit| unfit.cause == "hung_disk") || is_stalled(node)
}

/// Returns whether two running nodes have no link.
pub(super) fn is_cut(view: &ClusterView, one: &str, other: &str) -> bool {
    let is_pair = |a: &str, b: &str| (a, b) == (one, other) || (b, a) == (one, other);
    let mut cut = view.bad_links.iter().filter(|link| link.fault != "congested");
    cut.any(|link| is_pair(&link.nodes[0], &link.nodes[1]))
        || view.nodes.iter().any(|node| node.cut_off && is_pair(&node.name, &view.node))
}

/// Returns the repair that the other nodes need before one can stop.
pub(super) fn repair_before_stop(view: &ClusterView, node: &str) -> Option<String> {
    let others = || view.nodes.iter().filter(|other| other.name != node);
    let mut pairs = others().flat_map(|one| others().map(move |other| (&one.name, &other.name)));
    let link = pairs.find(|(one, other)| is_cut(view, one, other));
    let link = link.map(|(one, other)| format!("{} first", repair_link(one, other)));
    let disk = others().find(|other| has_hung_disk(other));
    link.or_else(|| disk.map(|hung| format!("repair the disk of node {} first", hung.name)))
}

/// Returns the verdict about a node whose cause persists.
fn failing(node: &NodeView) -> Option<&UnfitView> {
    node.unfit.as_ref().filter(|unfit| !unfit.recovering)
}

fn unfit(node: &NodeView) -> Option<MissingView> {
    let (unfit, name) = (node.unfit.as_ref()?, node.name.as_str());
    let handover = match (unfit.yields_shards, unfit.yields_clients) {
        (true, true) => "; other nodes take its shards and its clients",
        (true, false) => "; other nodes take its shards",
        (false, _) => "",
    };
    let state = match unfit.recovering {
        true => "on probation, because its fault has only just ended".to_owned(),
        false => format!("unfit: {}", unfit.text),
    };
    let action = match (unfit.cause.as_str(), &unfit.peer) {
        _ if unfit.recovering => {
            "wait 15 seconds, or after several faults up to 8 minutes".to_owned()
        }
        (_, Some(peer)) => repair_link(name, peer),
        ("processor", _) => {
            format!("give node {name} more processor time, or stop other programs on its machine")
        }
        _ => check_disk(name),
    };
    let nodes: Vec<&str> = [name].into_iter().chain(unfit.peer.as_deref()).collect();
    let text = format!("node {name} is {state}{handover}");
    Some(MissingView::new(Part::Settings, &nodes, text, action))
}

fn is_stalled(node: &NodeView) -> bool {
    let mut values = node.metrics.iter().flat_map(|metrics| &metrics.values);
    values.any(|(name, seconds)| {
        name.starts_with("rookery_disk_wait_seconds") && *seconds >= STALLED_AFTER.as_secs_f64()
    })
}

/// Describes a disk that hangs although its node is not unfit: too few other nodes are better.
fn stalled_disk(node: &NodeView) -> Option<MissingView> {
    let (name, seconds) = (node.name.as_str(), STALLED_AFTER.as_secs());
    let is_told = failing(node).is_some_and(|unfit| unfit.cause == "hung_disk");
    let text = format!("the disk of node {name} has not answered for more than {seconds} seconds");
    (is_stalled(node) && !is_told)
        .then(|| MissingView::new(Part::Settings, &[name], text, check_disk(name)))
}

fn bad_link(BadLinkView { nodes: [one, other], text, .. }: &BadLinkView) -> MissingView {
    let text = format!("the link between the nodes {one} and {other} {text}");
    MissingView::new(Part::Settings, &[one, other], text, repair_link(one, other))
}

fn repair_link(one: &str, other: &str) -> String {
    format!("repair the network between the nodes {} and {}", one.min(other), one.max(other))
}

fn check_disk(name: &str) -> String {
    format!(
        "stop no other node, and check the disk and the system log of node {name}; see \"An unfit \
         node\" in docs/operate/repair.md"
    )
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use crate::admin::{ClusterView, missing, needed};

    /// Returns the view of node `at`. `of_c` has further fields of node c.
    fn cluster(at: &str, of_c: &Value, bad_links: &Value) -> ClusterView {
        let node = |name| json!({"name": name, "state": "up", "leads": 0, "sessions": 0, "url": "", "admin_url": ""});
        let mut nodes = ["a", "b", "c"].map(node);
        nodes[2].as_object_mut().unwrap().extend(of_c.as_object().unwrap().clone());
        let replicas = ["a", "b", "c"].map(|name| json!({"node": name, "applied": 1, "behind": 0}));
        let shard = json!({"shard": 0, "leader": "a", "term": 1, "replicas": replicas});
        let view = json!({"cluster": "x", "node": at, "nodes": nodes, "shards": [shard],
                          "bad_links": bad_links});
        serde_json::from_value(view).unwrap()
    }

    fn verdict(cause: &str, text: &str, peer: Option<&str>) -> Value {
        json!({"cause": cause, "text": text, "peer": peer, "recovering": false,
               "yields_shards": true, "yields_clients": peer.is_some()})
    }

    #[test]
    fn a_cut_link_is_named_once_and_no_running_node_must_be_started() {
        let unfit = verdict("link", "its link to node b is cut", Some("b"));
        let of_c = json!({"unfit": unfit, "state": "down", "cut_off": true});
        let view =
            cluster("b", &of_c, &json!([{"nodes": ["b", "c"], "fault": "cut", "text": "is cut"}]));
        let all = missing(&view);
        assert_eq!(all[0].nodes, ["c", "b"]);
        assert!(all[0].text.starts_with("node c is unfit: its link to node b is cut"), "{all:?}");
        assert!(all.len() == 2 && all.iter().all(|it| !it.action.contains("start")), "{all:?}");
        assert_eq!((needed(&view, "b"), needed(&view, "c")), (None, None));
        let (_, remedy) = needed(&view, "a").unwrap();
        assert_eq!(remedy, "repair the network between the nodes b and c first");
    }

    #[test]
    fn a_node_with_a_hung_disk_counts_for_no_majority() {
        let unfit = json!({"unfit": verdict("hung_disk", "a flush of its disk hangs", None)});
        let waits = json!({"rookery_disk_wait_seconds{operation=\"flush\"}": 12.0});
        for of_c in [unfit, json!({"metrics": {"at": 0, "values": waits}})] {
            let view = cluster("a", &of_c, &json!([]));
            assert_eq!(missing(&view).len(), 1);
            assert_eq!(needed(&view, "a").unwrap().1, "repair the disk of node c first");
            assert_eq!(needed(&view, "c"), None);
        }
    }
}
