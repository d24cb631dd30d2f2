//! Damage in the status: names the node, the shard and the remedy for each finding.
//!
//! Findings are among the `problems` of a [`ClusterView`], where earlier releases show them, too.

use std::collections::BTreeMap;

use actors::damage::{Finding, Report};
use actors::ids::{NodeId, ShardId};
use actors::map::ClusterMap;
use actors::router::Router;

use super::view::{ClusterView, MissingView, Part, ProblemView, ShardView};

/// Start of the `subject` of findings about unreadable state.
const SUBJECT: &str = "damaged ";
/// `subject` of a finding that concerns all shards of a node.
const DATABASE: &str = "damaged database";
/// `subject` of a difference between replicas. All of them still count for a majority.
const DIVERGENCE: &str = "divergence";
const MANUAL: &str = "see \"Damaged state\" in docs/operate/repair.md";

/// Returns the findings of all reachable nodes. Each text ends with the remedy.
pub(crate) fn problems(router: &Router) -> Vec<ProblemView> {
    let (map, reports, mut all) = (&*router.map(), &router.damage(), Vec::new());
    for (id, report) in reports {
        let node = map.name(*id);
        let mut add = |subject, text| {
            all.push(ProblemView { node: node.clone(), subject, separates: false, text });
        };
        if report.has_damaged_database {
            let remedy = match map.replicas() {
                3.. => "the node restarts with a new one as soon as the other nodes can fill it",
                _ => "keep your backups",
            };
            let text =
                format!("the checkpoint database of node {node} is damaged: {remedy}; {MANUAL}");
            add(DATABASE.to_owned(), text);
        }
        for (shard, (owner, others)) in &report.diverged {
            let others: Vec<String> = others.iter().map(|other| map.name(*other)).collect();
            let text = format!(
                "shard {shard} on node {node} differs from its replica on {}: the mailbox of {owner} \
                 has another state; nothing repairs this by itself, so {MANUAL}",
                others.join(" and ")
            );
            add(DIVERGENCE.to_owned(), text);
        }
        for (shard, finding) in &report.shards {
            let is_stuck = is_stuck(router, reports, *shard);
            let text =
                describe(finding, &node, *shard, &remedy(map, reports, *id, *shard, is_stuck));
            add(subject(shard.0), text);
        }
    }
    all
}

/// Returns one reason for each damaged node, by preference about a shard without a leader.
pub(super) fn missing(view: &ClusterView) -> impl Iterator<Item = MissingView> {
    let stops_shard = |problem: &&&ProblemView| {
        view.shards.iter().any(|it| it.leader.is_none() && problem.subject == subject(it.shard))
    };
    view.nodes.iter().filter_map(move |node| {
        let own: Vec<_> =
            view.problems.iter().filter(|it| it.node == node.name && is_damage(it)).collect();
        let (part, first) = match own.iter().find(stops_shard) {
            Some(first) => (Part::Leaders, first),
            None => (Part::Copies, own.first()?),
        };
        let text = match own.len() {
            1 => first.text.clone(),
            count => {
                format!("{} (`rookery verify` lists all {count} affected replicas)", first.text)
            }
        };
        Some(MissingView::new(part, &[&node.name], text, String::new()))
    })
}

pub(super) fn is_damage(problem: &ProblemView) -> bool {
    problem.subject.starts_with(SUBJECT) || problem.subject == DIVERGENCE
}

/// Returns whether a node has reported damage to its replica of a shard.
pub(super) fn is_damaged(view: &ClusterView, node: &str, shard: &ShardView) -> bool {
    let mut own = view.problems.iter().filter(|problem| problem.node == node);
    own.any(|problem| problem.subject == DATABASE || problem.subject == subject(shard.shard))
}

/// Returns whether damage to most of its replicas explains why a shard has no leader.
#[must_use]
pub fn is_stopped_by_damage(view: &ClusterView, shard: &ShardView) -> bool {
    let damaged = shard.replicas.iter().filter(|one| is_damaged(view, &one.node, shard));
    shard.leader.is_none() && damaged.count() * 2 > shard.replicas.len()
}

/// Returns whether no damaged replica of a shard has found a good copy for some time.
pub(super) fn is_stuck(
    router: &Router,
    reports: &BTreeMap<NodeId, Report>,
    shard: ShardId,
) -> bool {
    let mut damaged = reports.iter().filter(|(_, report)| report.shards.contains_key(&shard));
    damaged.all(|(node, _)| router.is_unrepaired(*node, shard))
}

fn subject(shard: u16) -> String {
    format!("{SUBJECT}shard {shard}")
}

fn describe(finding: &Finding, node: &str, shard: ShardId, remedy: &str) -> String {
    let damaged = format!("shard {shard} is damaged on node {node}");
    match finding {
        Finding::Unreadable(data) => format!("{damaged}: cannot read {data}; {remedy}"),
        Finding::Stalled(data) => format!("{damaged}: cannot continue without {data}; {remedy}"),
        Finding::NoState => format!("{damaged}: its stored state is unusable; {remedy}"),
        Finding::Poisoned(index) => format!(
            "shard {shard} is stopped on node {node}: log entry {index} has crashed the node twice; \
             report this bug and install a corrected version, or run `rookery verify --retry`"
        ),
    }
}

fn remedy(
    map: &ClusterMap,
    reports: &BTreeMap<NodeId, Report>,
    of: NodeId,
    shard: ShardId,
    is_stuck: bool,
) -> String {
    let others = || map.voters(shard).iter().filter(|node| **node != of);
    let has_whole = others().any(|node| reports.get(node).is_some_and(|it| it.is_whole(shard)));
    if has_whole && !is_stuck {
        "wait for the automatic repair, and check the disk".to_owned()
    } else if let Some(silent) = others().find(|node| !reports.contains_key(node)) {
        format!("make sure that node {} runs, which may have a good copy", map.name(*silent))
    } else if is_stuck && others().next().is_some() {
        format!(
            "no current replica can read it, so restore a backup or the readable data; {MANUAL}"
        )
    } else {
        format!("no replica is whole, so keep your backups and {MANUAL}")
    }
}
