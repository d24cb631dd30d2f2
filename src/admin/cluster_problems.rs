//! Cluster problems: reasons why a cluster is incomplete, for `rookery status` and the operator's page.

use super::view::{
    ClusterView, MissingView, NodeState, NodeView, Part, ProblemView, ReplicaView, ShardView,
};
use super::{
    backup_schedule, certificates, damage, first_start, full_disks, missing_files, unfit_nodes,
};

/// Returns the reasons why a cluster is incomplete, the most severe first.
#[must_use]
pub fn missing(view: &ClusterView) -> Vec<MissingView> {
    let is_setting =
        |it: &&ProblemView| !damage::is_damage(it) && it.subject != first_start::SUBJECT;
    let settings = view.problems.iter().filter(is_setting).map(different_setting);
    if let Some(waiting) = first_start::missing(view) {
        return [waiting].into_iter().chain(full_disks::missing(view)).chain(settings).collect();
    }
    let mut all = Vec::new();
    let mut add = |part, nodes: &[&str], text, action| {
        all.push(MissingView::new(part, nodes, text, action));
    };
    let (down, start) = (down(view), start(view));
    if view.shards.is_empty() {
        let action = "wait until the node has started, or read its log";
        add(Part::Leaders, &[], "the node reports no shards".to_owned(), action.to_owned());
    }
    let lost = leaderless(view)
        - view.shards.iter().filter(|it| damage::is_stopped_by_damage(view, it)).count();
    let has_lost_majority = lost_majority(view);
    if let Some((text, action)) = has_lost_majority.clone() {
        add(Part::Leaders, &emptied(view), text, action);
    } else if lost > 0 {
        add(Part::Leaders, &down, without_leader(lost), for_leaders(view));
    }
    let short = |count: usize| match count {
        1 => "1 shard has too few replicas".to_owned(),
        count => format!("{count} shards have too few replicas"),
    };
    let (copying, on) = joining(view);
    if copying > 0 && has_lost_majority.is_none() {
        let text = format!("still copying data to {}: {}", nodes(&on), short(copying));
        let is_full =
            |it: &NodeView| on.contains(&it.name.as_str()) && full_disks::waits_for_space(it);
        let action = match view.nodes.iter().any(is_full) {
            true => {
                "free the disk space that the copy needs, and stop no node until it is complete"
            }
            false => "wait until the copy is complete, and stop no node until then",
        };
        add(Part::Copies, &on, text, action.to_owned());
    }
    let without = short_of_replicas(view, &down);
    if without > 0 {
        let text = format!("no connection to {}: {}", nodes(&down), short(without));
        let action = format!("{start}; stop no other node until then");
        // The same action brings missing leaders back.
        add(Part::Replicas, &down, text, if lost > 0 { String::new() } else { action });
    }
    all.extend(damage::missing(view));
    all.sort_by_key(|missing| missing.part != Part::Leaders);
    let after_leaders = all.iter().take_while(|missing| missing.part == Part::Leaders).count();
    all.splice(after_leaders..after_leaders, unfit_nodes::missing(view));
    all.extend(full_disks::missing(view));
    all.extend(view.files.iter().flat_map(|files| missing_files::missing(view, files)));
    all.extend(settings);
    all.extend(view.nodes.iter().filter_map(wrong_certificate));
    all.extend(certificates::missing(view));
    all.extend(backup_schedule::missing(view));
    all
}

/// Place in the manual for disks that are lost for ever.
const LOST_MAJORITY: &str = "see \"Lost majority\" in docs/operate/repair.md";

/// Returns the description and the remedy if shards cannot have a majority, because too many of
/// their nodes run with empty data directories.
#[must_use]
pub fn lost_majority(view: &ClusterView) -> Option<(String, String)> {
    let empty = emptied(view);
    let lost = without_majority(view, &empty);
    let (have, their) = if empty.len() == 1 { ("has", "its") } else { ("have", "their") };
    let text = format!(
        "lost majority: {} {have} started with empty disks, so {lost} of {} shards have lost the \
         majority of their replicas",
        nodes(&empty),
        view.shards.len()
    );
    let action = format!(
        "stop {}, mount {their} disks and start again; if the data is gone, {LOST_MAJORITY}",
        nodes(&empty)
    );
    (lost > 0).then_some((text, action))
}

/// Returns the number of shards without a leader that have no majority without these nodes.
fn without_majority(view: &ClusterView, gone: &[&str]) -> usize {
    let lacks_it = |shard: &&ShardView| {
        let gone = shard.replicas.iter().filter(|one| gone.contains(&one.node.as_str())).count();
        shard.leader.is_none() && gone > 0 && gone * 2 >= shard.replicas.len()
    };
    view.shards.iter().filter(lacks_it).count()
}

fn without_leader(shards: usize) -> String {
    format!(
        "{shards} shard{} without a leader: a majority of the replicas must be up and connected",
        if shards == 1 { "" } else { "s" }
    )
}

/// Returns the action for shards without a leader.
fn for_leaders(view: &ClusterView) -> String {
    let (down, empty) = (down(view), emptied(view));
    let start = start(view);
    if without_majority(view, &[&down[..], &empty[..]].concat()) == 0 {
        return start;
    }
    let mount = match empty.as_slice() {
        [] => String::new(),
        empty => format!("; check the empty disk of {}", nodes(empty)),
    };
    format!("{start}{mount}; if the data is gone, {LOST_MAJORITY}")
}

/// Returns the action that brings nodes back.
pub(super) fn start(view: &ClusterView) -> String {
    match (&stopped(view)[..], &down(view)[..]) {
        ([], []) => "check the network between the nodes".to_owned(),
        ([], running) => {
            format!(
                "restore the connection from node {} to the running {}",
                view.node,
                nodes(running)
            )
        }
        ([one], _) => format!("start node {one}, or restore its network connection"),
        (more, _) => format!("start the nodes {}, or restore their connections", more.join(", ")),
    }
}

/// Returns the names of the nodes that are down for all others, too.
pub(super) fn stopped(view: &ClusterView) -> Vec<&str> {
    let stopped = view.nodes.iter().filter(|node| node.state == NodeState::Down && !node.cut_off);
    stopped.map(|node| node.name.as_str()).collect()
}

/// Returns the action that makes a draining node count again.
pub(super) fn end_drain(node: &str) -> String {
    format!("restart node {node}, or end its drain with `rookery drain {node} --undo`")
}

fn wrong_certificate(node: &NodeView) -> Option<MissingView> {
    node.metric("rookery_certificate_wrong_names").filter(|names| *names > 0.0)?;
    let text = format!(
        "the certificate file of node {} is for another name than its `url` ({}) or `media_url`",
        node.name, node.url
    );
    let action = "install a certificate with these names, or correct the addresses; `rookery check` \
                  on that machine shows the names";
    Some(MissingView::new(Part::Settings, &[&node.name], text, action.to_owned()))
}

fn different_setting(problem: &ProblemView) -> MissingView {
    // The descriptions of other subjects contain the action.
    let is_setting = problem.subject.contains('.') || problem.subject.starts_with("the order");
    let action = "use the same value on all nodes, and restart the corrected node";
    MissingView {
        part: Part::Settings,
        nodes: vec![problem.node.clone()],
        text: problem.text.clone(),
        action: if is_setting { action.to_owned() } else { String::new() },
        since: None,
    }
}

/// Returns the number of shards without a leader, as known to the node that answered.
#[must_use]
pub fn leaderless(view: &ClusterView) -> usize {
    view.shards.iter().filter(|shard| shard.leader.is_none()).count()
}

/// Returns the number of shards with a replica that is restored after a lost disk, and the names of
/// the nodes. Such a replica does not vote yet.
#[must_use]
pub fn joining(view: &ClusterView) -> (usize, Vec<&str>) {
    let down = down(view);
    let is_copied = |shard: &&ShardView, node: Option<&str>| {
        shard.replicas.iter().any(|replica| {
            let is_here = node.is_none_or(|node| node == replica.node);
            replica.joining && is_here && !down.contains(&replica.node.as_str())
        })
    };
    let on = |node: &&NodeView| view.shards.iter().any(|shard| is_copied(&shard, Some(&node.name)));
    let names = view.nodes.iter().filter(on).map(|node| node.name.as_str()).collect();
    (view.shards.iter().filter(|shard| is_copied(shard, None)).count(), names)
}

/// Returns the number of shards that have a leader and lose it with one more node. A shard without
/// other replicas always counts.
#[must_use]
pub(crate) fn at_risk(view: &ClusterView) -> usize {
    let idle = view.nodes.iter().filter(|node| stores_nothing(node));
    let down: Vec<&str> = idle.map(|node| node.name.as_str()).chain(down(view)).collect();
    let is_at_risk = |shard: &&ShardView| {
        let votes =
            |replica: &&ReplicaView| !replica.joining && !down.contains(&replica.node.as_str());
        let is_whole = |one: &&ReplicaView| !damage::is_damaged(view, &one.node, shard);
        let voting = shard.replicas.iter().filter(votes).filter(is_whole).count();
        shard.leader.is_some() && voting.saturating_sub(1) * 2 <= shard.replicas.len()
    };
    view.shards.iter().filter(is_at_risk).count()
}

/// Returns whether a running node confirms no entries, because its disk hangs or is nearly full.
fn stores_nothing(node: &NodeView) -> bool {
    unfit_nodes::has_hung_disk(node) || full_disks::is_paused(node)
}

/// Number of log entries up to which a replica takes over within moments.
const BEHIND_MAX: u64 = 1_000;

/// Returns the shards that would lose their majority if a node stopped. Draining nodes count as
/// stopped, because they soon will be. Replicas that are damaged, far behind their leader, on a hung
/// or full disk, or behind a cut link do not count.
#[must_use]
pub fn lost_without(view: &ClusterView, node: &str) -> Vec<u16> {
    lost_without_all(view, &[node])
}

/// Returns the shards that would lose their majority if all these nodes stopped.
pub(super) fn lost_without_all(view: &ClusterView, stopped: &[&str]) -> Vec<u16> {
    let stays = |name: &str| {
        let works = |node: &NodeView| {
            (node.state == NodeState::Up || node.cut_off) && !stores_nothing(node)
        };
        !stopped.contains(&name) && view.nodes.iter().any(|node| node.name == name && works(node))
    };
    let is_lost = |shard: &&ShardView| {
        let votes = |one: &&ReplicaView| {
            !one.joining && one.behind.is_none_or(|behind| behind <= BEHIND_MAX) && stays(&one.node)
        };
        let is_whole = |one: &&ReplicaView| !damage::is_damaged(view, &one.node, shard);
        let voters = || shard.replicas.iter().filter(votes).filter(is_whole);
        let reached_from = |leader: &ReplicaView| {
            voters().filter(|one| !unfit_nodes::is_cut(view, &leader.node, &one.node)).count()
        };
        let voting = voters().map(reached_from).max().unwrap_or_default();
        shard.replicas.iter().any(|one| stopped.contains(&one.node.as_str()))
            && voting * 2 <= shard.replicas.len()
    };
    view.shards.iter().filter(is_lost).map(|shard| shard.shard).collect()
}

/// Returns the reason why a node must not stop now, and the remedy. `None` if it can.
#[must_use]
pub fn needed(view: &ClusterView, node: &str) -> Option<(String, String)> {
    let (lost, of) = (lost_without(view, node), view.shards.len());
    if lost.is_empty() {
        return missing_files::needed(view, node);
    }
    let reason =
        format!("without node {node}, {} of {of} shards would have no majority", lost.len());
    let has_few = |shard: &ShardView| shard.replicas.len() < 3 && lost.contains(&shard.shard);
    let is_drained = |other: &&NodeView| {
        other.name != node && other.state == NodeState::Draining && other.unfit.is_none()
    };
    let is_full = |other: &&NodeView| other.name != node && full_disks::waits_for_space(other);
    let remedy = if let Some(drained) = view.nodes.iter().find(is_drained) {
        end_drain(&drained.name)
    } else if let Some(down) = stopped(view).into_iter().find(|other| *other != node) {
        format!("start node {down} first")
    } else if let Some(repair) = unfit_nodes::repair_before_stop(view, node) {
        repair
    } else if let Some(full) = view.nodes.iter().find(is_full) {
        format!("free some disk space on node {} first", full.name)
    } else if view.problems.iter().any(|it| it.node != node && damage::is_damage(it)) {
        "wait for the repair of the damage that `rookery status` names".to_owned()
    } else if view.shards.iter().any(has_few) {
        "with fewer than 3 copies, choose a time at which the users can wait".to_owned()
    } else {
        "wait until the other nodes have caught up".to_owned()
    };
    Some((reason, remedy))
}

/// Returns the names of the nodes that run with an empty data directory instead of their earlier one.
fn emptied(view: &ClusterView) -> Vec<&str> {
    view.nodes.iter().filter(|node| node.empty).map(|node| node.name.as_str()).collect()
}

pub(super) fn down(view: &ClusterView) -> Vec<&str> {
    let down = view.nodes.iter().filter(|node| node.state == NodeState::Down);
    down.map(|node| node.name.as_str()).collect()
}

/// Returns the number of shards with a replica on a node that is down. Replicas that only lag behind
/// do not count.
fn short_of_replicas(view: &ClusterView, down: &[&str]) -> usize {
    let short = view.shards.iter().filter(|shard| {
        let is_down = |node: &str| down.contains(&node);
        shard.replicas.is_empty() || shard.replicas.iter().any(|replica| is_down(&replica.node))
    });
    short.count()
}

/// Returns `node a`, or `nodes a, b`.
pub(super) fn nodes(names: &[&str]) -> String {
    format!("node{} {}", if names.len() == 1 { "" } else { "s" }, names.join(", "))
}
