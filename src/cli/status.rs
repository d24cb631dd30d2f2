//! `rookery status`: shows nodes, shards, leaders, replication lag and client sockets of a cluster.

mod dead_node;
mod safety;
mod watch;

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use rookery::admin::{
    ClusterView, MissingView, NodeState, NodeView, ReplicaView, ShardView, joining, leaderless,
    lost_without, missing, needed, zone_lines,
};

use super::admin::Access;
use super::admin::cluster_view::ask;
use super::installation::{config_file, service};
use super::output::{align, is_up, level_line, plural};
use super::{Failure, Outcome, Status, say};
use safety::Details;

/// Admin addresses of the nodes of `rookery dev`.
const DEV_URLS: [&str; 3] =
    ["http://127.0.0.1:8180", "http://127.0.0.1:8181", "http://127.0.0.1:8182"];

/// Timeout of a request.
const ANSWER_WITHIN: Duration = Duration::from_secs(3);

/// Response of a node.
pub(crate) struct Answer {
    url: String,
    pub(crate) body: Bytes,
    pub(crate) view: ClusterView,
}

impl Answer {
    /// Returns the lines of the table, with the replication lag that the leaders report.
    pub(crate) async fn table(
        &self,
        token: Option<&str>,
        details: Option<&Details>,
    ) -> Vec<String> {
        let mut view = self.view.clone();
        ask_leaders(&mut view, &self.url, token).await;
        table(&view, &self.url, details)
    }
}

/// Prints the status reported by the first node that answers. Fails if the cluster is incomplete, or
/// if a node must not stop.
pub(crate) async fn run(options: Status) -> Outcome {
    // Without a readable file, the default addresses still answer.
    let default = || {
        config_file::find().filter(|file| options.url.is_empty() && config_file::load(file).is_ok())
    };
    let config = options.config.clone().or_else(default);
    let Access { urls, token } = Access::of(config.as_deref(), &options.url)?;
    let token = token.as_deref();
    let urls: Vec<&str> = match &*urls {
        [] => DEV_URLS.to_vec(),
        given => given.iter().map(String::as_str).collect(),
    };
    if options.watch {
        return watch::run(&urls, token, options.json).await;
    }
    let own = options.config.clone().or_else(config_file::find).filter(|_| options.url.is_empty());
    let mut answer = first_answer(&urls, token).await.map_err(|failure| match own {
        Some(file) => dead_node::explain(failure, &file),
        None => failure,
    })?;
    for _ in 1..ClusterView::COUNT_WAITS_MAX {
        if answer.view.is_counting() {
            answer = first_answer(&urls, token).await?;
        }
    }
    if let Some(node) = &options.safe_to_stop {
        ask_leaders(&mut answer.view, &answer.url, token).await;
        return safe_to_stop(&answer.view, node, options.json);
    }
    if options.json {
        say(String::from_utf8_lossy(&answer.body).trim_end());
    } else {
        let usage = safety::usage(&answer.view, &answer.url, token).await;
        let own = config.as_deref().filter(|_| options.url.is_empty());
        let details = Details { usage, backup_place: own.and_then(safety::backup_place) };
        answer.table(token, Some(&details)).await.into_iter().for_each(say);
        if config.as_deref().is_some_and(service::has_unfinished_upgrade) {
            say(
                "hint: an upgrade of this machine has not ended\n  to do: unless it is running, repeat its command",
            );
        }
        if config.is_some_and(|file| service::has_outdated_units(&file)) {
            say(
                "hint: the backup unit is from an earlier version\n  to do: `sudo rookery setup --update-units`",
            );
        }
    }
    match complaints(&answer.view).as_slice() {
        [] => Ok(()),
        complaints => Err(Failure::new(complaints.join("\n"))),
    }
}

/// Requests the status from the first node that answers.
pub(crate) async fn first_answer(urls: &[&str], token: Option<&str>) -> Result<Answer, Failure> {
    let mut tried = Vec::new();
    for &url in urls {
        match ask(url, token, ANSWER_WITHIN).await {
            Ok((body, view)) => {
                return Ok(Answer { url: url.to_owned(), body, view });
            }
            Err(why) => tried.push(format!("\n  {url}: {why}")),
        }
    }
    let tried = tried.concat();
    Err(Failure::new(format!(
        "no node answers; start the nodes, or `rookery dev` for a trial, or set --url to the \
         `admin_listen` address of a running node{tried}"
    )))
}

/// Reports whether every shard keeps a majority, and every file a copy, without a node.
fn safe_to_stop(view: &ClusterView, name: &str, json: bool) -> Outcome {
    let Some(node) = view.nodes.iter().find(|node| node.name == name) else {
        return Err(Failure::configuration(format!("the cluster has no node `{name}`")));
    };
    // If all others go on without the node, its stop changes nothing.
    let is_down = node.state == NodeState::Down && !node.cut_off;
    let is_missed = !is_down || leaderless(view) > 0;
    // The only node has no better moment to wait for.
    let is_alone = view.nodes.len() == 1;
    let needed = needed(view, name).filter(|_| is_missed && !is_alone);
    if json {
        let shards = if needed.is_some() { lost_without(view, name) } else { Vec::new() };
        let files = view.files.as_ref().and_then(|files| files.only_on.get(name)).unwrap_or(&0);
        let is_safe = needed.is_none();
        say(
            serde_json::json!({"node": name, "safe_to_stop": is_safe, "shards": shards, "files": files}),
        );
    } else if needed.is_none() {
        say(match (is_down, is_alone) {
            (true, _) => format!("node {name} is down: every shard goes on without it"),
            (_, true) => {
                format!(
                    "node {name} can stop and loses nothing; as the only node, it pauses the chat"
                )
            }
            _ => format!("node {name} can stop: every shard keeps a majority"),
        });
    }
    match needed {
        None => Ok(()),
        Some((reason, remedy)) => {
            Err(Failure::new(format!("node {name} must not stop now: {reason}\n  to do: {remedy}")))
        }
    }
}

/// Adds the present replication lag of each shard, which only its leader knows. The asked node has
/// the lag only from the leaders' last heartbeats.
async fn ask_leaders(view: &mut ClusterView, asked: &str, token: Option<&str>) {
    let others = view
        .nodes
        .iter()
        .filter(|node| node.leads > 0 && node.state != NodeState::Down && node.admin_url != asked);
    let others: Vec<NodeView> = others.cloned().collect();
    for node in others {
        if let Ok((_, theirs)) = ask(&node.admin_url, token, ANSWER_WITHIN).await {
            take_own_shards(view, &node.name, theirs);
        }
    }
}

fn take_own_shards(view: &mut ClusterView, leader: &str, theirs: ClusterView) {
    let led = |shard: &ShardView| shard.leader.as_deref() == Some(leader);
    let mut theirs: BTreeMap<u16, Vec<ReplicaView>> =
        theirs.shards.into_iter().filter(led).map(|shard| (shard.shard, shard.replicas)).collect();
    for shard in view.shards.iter_mut().filter(|shard| led(shard)) {
        if let Some(replicas) = theirs.remove(&shard.shard) {
            shard.replicas = replicas;
        }
    }
}

/// Returns a message for each reason why the cluster is incomplete.
fn complaints(view: &ClusterView) -> Vec<String> {
    let message = |missing: MissingView| match missing.action.as_str() {
        "" => missing.text,
        action => format!("{}\n  to do: {action}", missing.text),
    };
    missing(view).into_iter().map(message).collect()
}

/// Returns, for each node, the number of entries that its replicas lag behind their leaders.
fn behind(view: &ClusterView) -> BTreeMap<&str, u64> {
    let mut behind: BTreeMap<&str, u64> = BTreeMap::new();
    for replica in view.shards.iter().flat_map(|shard| &shard.replicas) {
        *behind.entry(&replica.node).or_default() += replica.behind.unwrap_or_default();
    }
    behind
}

fn table(view: &ClusterView, url: &str, details: Option<&Details>) -> Vec<String> {
    let behind = behind(view);
    let (_, filling) = joining(view);
    let mut rows = vec![
        ["node", "state", "leads", "replicas", "behind", "sessions", "pid", "version", "url"]
            .map(str::to_owned),
    ];
    let on = |name: &str| {
        let here = |shard: &&ShardView| shard.replicas.iter().any(|replica| replica.node == name);
        view.shards.iter().filter(here).count()
    };
    for node in &view.nodes {
        rows.push([
            node.name.clone(),
            if node.empty {
                "empty".to_owned()
            } else if node.unfit.is_some() && node.state == NodeState::Up {
                "unfit".to_owned()
            } else {
                format!("{:?}", node.state).to_lowercase()
            },
            node.leads.to_string(),
            on(&node.name).to_string(),
            match node.state {
                NodeState::Down => "-".to_owned(),
                _ if node.empty => "-".to_owned(),
                // The leaders do not know the position of a replica that does not vote yet.
                _ if filling.contains(&node.name.as_str()) => "copying".to_owned(),
                _ => behind.get(node.name.as_str()).copied().unwrap_or_default().to_string(),
            },
            node.sessions.to_string(),
            node.pid.map_or_else(|| "-".to_owned(), |pid| pid.to_string()),
            node.version.clone().unwrap_or_else(|| "-".to_owned()),
            node.url.clone(),
        ]);
    }
    let mut lines = vec![format!("cluster {}, reported by {url}", view.cluster)];
    lines.extend(align(&rows));
    // The term is 0 as long as the node knows no leader of the shard.
    let terms = || view.shards.iter().map(|shard| shard.term).filter(|term| *term > 0);
    let terms = terms().min().zip(terms().max());
    let terms = terms.map_or_else(
        || ", Raft terms unknown".to_owned(),
        |(from, to)| format!(", Raft terms {from} to {to}"),
    );
    lines.push(format!(
        "{}, {} with a leader{terms}",
        plural(view.shards.len(), "shard"),
        view.shards.len() - leaderless(view),
    ));
    let lost = view.shards.iter().filter(|shard| shard.leader.is_none());
    let lost: Vec<String> = lost.map(|shard| shard.shard.to_string()).collect();
    if !lost.is_empty() && lost.len() < view.shards.len() {
        lines.push(format!("shards without a leader: {}", lost.join(" ")));
    }
    lines.extend(file_lines(view));
    lines.extend(zone_lines(view));
    lines.extend(view.certificates.iter().map(|certificate| certificate.summary(view.time)));
    lines.extend(safety::lines(view, details.unwrap_or(&Details::default())));
    if view.changing {
        lines.push("a change of the nodes is running: `rookery nodes wait` follows it".to_owned());
    }
    lines.extend(view.level.as_ref().map(|level| level_line(view, level)));
    lines
}

/// Returns the number of stored files, and the running nodes that serve none.
fn file_lines(view: &ClusterView) -> Vec<String> {
    let Some(files) = &view.files else { return Vec::new() };
    let mut lines = Vec::new();
    if files.stored > 0 {
        let (stored, whole) = (plural(files.stored as usize, "file"), files.stored - files.short);
        lines.push(format!("{stored}, {whole} on {}", plural(files.copies, "node")));
    }
    let without = files.without.iter().filter(|name| is_up(view, name));
    let without: Vec<&str> = without.map(String::as_str).collect();
    if !without.is_empty() {
        lines.push(format!("no photos and files through: {} (see its log)", without.join(", ")));
    }
    lines
}

#[cfg(test)]
mod tests {
    use rookery::admin::LevelView;
    use serde_json::{Value, json};

    use super::{ClusterView, ShardView, behind, complaints, leaderless, table, take_own_shards};

    fn cluster(state_of_c: &str, leader: Value, behind_of_c: Value) -> ClusterView {
        let node = |name: &str, state: &str| {
            json!({"name": name, "state": state, "leads": 1, "sessions": 0, "url": "", "admin_url": "",
                   "pid": 7, "version": null})
        };
        let view = json!({
            "cluster": "dev",
            "nodes": [node("a", "up"), node("b", "up"), node("c", state_of_c)],
            "shards": [{"shard": 7, "leader": leader, "term": 4, "replicas": [
                {"node": "a", "applied": 9, "behind": 0},
                {"node": "b", "applied": null, "behind": null},
                {"node": "c", "applied": 2, "behind": behind_of_c},
            ]}],
        });
        serde_json::from_value(view).unwrap()
    }

    #[test]
    fn a_whole_cluster_has_no_complaints_even_when_a_replica_is_behind() {
        let view = cluster("up", json!("a"), json!(7));
        assert_eq!(leaderless(&view), 0);
        assert_eq!(complaints(&view), Vec::<String>::new());
        assert_eq!(behind(&view)["c"], 7);
    }

    #[test]
    fn a_shard_without_a_leader_is_named() {
        let view = cluster("up", Value::Null, json!(0));
        assert_eq!(leaderless(&view), 1);
        assert!(complaints(&view)[0].starts_with("1 shard without a leader"));
        let lost = "shards without a leader: 7".to_owned();
        assert!(!table(&view, "here", None).contains(&lost), "no list if all shards lack a leader");
        let mut view = view;
        let led = cluster("up", json!("a"), json!(0)).shards.remove(0);
        view.shards.push(ShardView { shard: 8, ..led });
        assert!(table(&view, "here", None).contains(&lost));
    }

    #[test]
    fn a_lost_majority_is_not_blamed_on_the_network() {
        let mut view = cluster("down", Value::Null, json!(null));
        view.nodes[1].empty = true;
        let text = complaints(&view).remove(0);
        assert!(text.contains("start node c") && text.contains("empty disk of node b"), "{text}");
        let mut view = cluster("up", Value::Null, json!(null));
        view.nodes[1..].iter_mut().for_each(|node| node.empty = true);
        let text = complaints(&view).concat();
        assert!(
            text.starts_with("lost majority: nodes b, c") && !text.contains("network"),
            "{text}"
        );
    }

    #[test]
    fn different_settings_are_a_complaint() {
        let mut view = cluster("up", json!("a"), json!(0));
        let text = "mailbox.history_days is 30 on node a and 0 on node c";
        let problem = json!({"node": "c", "subject": "mailbox.history_days", "separates": false,
                             "text": text});
        view.problems = vec![serde_json::from_value(problem).unwrap()];
        let to_do = "use the same value on all nodes, and restart the corrected node";
        assert_eq!(complaints(&view), [format!("{text}\n  to do: {to_do}")]);
    }

    #[test]
    fn the_level_line_names_what_delays_the_next_level() {
        let mut view = cluster("down", json!("a"), json!(0));
        let mut line = |next: Option<u8>, waits_for: &[&str]| {
            let waits_for = waits_for.iter().copied().map(str::to_owned).collect();
            view.level = Some(LevelView { current: 6, next, waits_for });
            table(&view, "here", None).pop().unwrap()
        };
        assert_eq!(line(None, &[]), "level 6");
        let waits = "level 6; 7 waits for b (older version or cluster.level_max), c (down)";
        assert_eq!(line(Some(7), &["b", "c"]), waits);
        assert!(line(Some(7), &[]).starts_with("level 6; 7 follows ten minutes after"));
    }

    #[test]
    fn a_node_that_is_down_leaves_too_few_replicas() {
        let view = cluster("down", json!("a"), json!(7));
        let complaint = "no connection to node c: 1 shard has too few replicas\n  \
                         to do: start node c, or restore its network connection; stop no other \
                         node until then";
        assert_eq!(complaints(&view), [complaint]);
        let row = table(&view, "here", None).into_iter().find(|row| row.starts_with("c ")).unwrap();
        assert!(
            row.split_whitespace().nth(4) == Some("-"),
            "the lag of an unreachable replica is unknown: {row}"
        );
    }

    #[test]
    fn a_replica_that_is_being_filled_does_not_count() {
        let mut view = cluster("up", json!("a"), json!(null));
        view.shards[0].replicas[2].joining = true;
        let complaint = "still copying data to node c: 1 shard has too few replicas\n  \
                         to do: wait until the copy is complete, and stop no node until then";
        assert_eq!(complaints(&view), [complaint]);
        let row = table(&view, "here", None).into_iter().find(|row| row.starts_with("c ")).unwrap();
        assert_eq!(row.split_whitespace().nth(4), Some("copying"), "{row}");
    }

    #[test]
    fn terms_that_nobody_knows_are_not_numbers() {
        let mut view = cluster("up", Value::Null, json!(null));
        let known = "1 shard, 0 with a leader, Raft terms 4 to 4".to_owned();
        assert!(table(&view, "here", None).contains(&known));
        view.shards[0].term = 0;
        let unknown = "1 shard, 0 with a leader, Raft terms unknown".to_owned();
        assert!(table(&view, "here", None).contains(&unknown));
    }

    #[test]
    fn the_leader_knows_how_far_its_replicas_are() {
        let mut view = cluster("up", json!("a"), Value::Null);
        take_own_shards(&mut view, "b", cluster("up", json!("b"), json!(3)));
        assert_eq!(behind(&view)["c"], 0, "b does not lead this shard");
        take_own_shards(&mut view, "a", cluster("up", json!("a"), json!(3)));
        assert_eq!(behind(&view)["c"], 3);
    }
}
