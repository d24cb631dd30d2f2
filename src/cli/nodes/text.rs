//! Text of `rookery nodes`: the list and a plan.

use rookery::admin::{MemberState, MemberView, NodesView, PlanView};

use crate::cli::admin::node_change::{names, progress};
use crate::cli::output::{align, plural, size};

/// Returns the table of the nodes, and the state of the cluster.
pub(super) fn list(view: &NodesView) -> Vec<String> {
    let row = |node: &MemberView| {
        [node.name.clone(), state(node), node.shards.to_string(), node.dial.clone(), zone(node)]
    };
    let head = ["NODE", "STATE", "SHARDS", "ADDRESS", zone_head(&view.nodes)].map(str::to_owned);
    let mut lines = align(&[vec![head], view.nodes.iter().map(row).collect()].concat());
    lines.push(progress(view));
    if is_uneven(view) {
        lines.push("to even out the shards: rookery nodes rebalance".to_owned());
    }
    let waiting = names(view, |node| node.state == MemberState::Waiting).join(" ");
    if !waiting.is_empty() {
        lines.push(format!("to add the waiting nodes: rookery nodes add {waiting}"));
        let down = names(view, |node| node.state == MemberState::Member && !node.up).join(" ");
        if !down.is_empty() {
            lines.push(format!(
                "first start {down}, or replace what is lost: rookery nodes replace {down} --by {waiting}"
            ));
        }
    }
    lines
}

/// Returns the description of a plan.
pub(super) fn plan(plan: &PlanView) -> Vec<String> {
    let row = |node: &MemberView| {
        let receives = node.receives.unwrap_or_default().to_string();
        let free = node.free_bytes.map_or_else(|| "-".to_owned(), size);
        [node.name.clone(), state(node), node.shards.to_string(), receives, free, zone(node)]
    };
    let head = ["NODE", "STATE", "SHARDS AFTER", "RECEIVES", "FREE DISK", zone_head(&plan.nodes)]
        .map(str::to_owned);
    let mut lines = align(&[vec![head], plan.nodes.iter().map(row).collect()].concat());
    lines.push(match plan.moves {
        0 => "no shard is copied".to_owned(),
        moves => {
            let (replicas, bytes, time) =
                (plural(moves, "replica"), size(plan.bytes), time(plan.seconds));
            format!(
                "{replicas} to copy: about {bytes} in {time}; photos and files move in addition"
            )
        }
    });
    if plan.copies != plan.copies_before {
        lines.push(format!(
            "copies of each shard: {} instead of {}",
            plan.copies, plan.copies_before
        ));
        if plan.copies.is_multiple_of(2) {
            let warning = "warning: each write needs a majority, so an even number of copies \
                           survives the same failures as one copy less; prefer an odd number";
            lines.push(warning.to_owned());
        }
    }
    if let Some((before, after)) = plan.file_copies.filter(|(before, after)| before != after) {
        lines.push(format!(
            "copies of each photo and file (media.copies): {after} instead of {before}"
        ));
    }
    if plan.shards_short > 0 {
        lines.push(format!(
            "one copy is missing in {} until then",
            plural(plan.shards_short, "shard")
        ));
    }
    let (meanwhile, after) = (failures(plan.survives_meanwhile), failures(plan.survives));
    lines.push(format!("the cluster survives {meanwhile} during the change, and {after} after it"));
    lines.extend(plan.spare_zones.as_deref().map(spare_zones));
    lines.extend(file_warnings(plan));
    if plan.copies == 1 && !plan.nodes.iter().any(|node| node.standby) {
        lines.push(
            "warning: each message is then on one disk only, and is lost with that disk".to_owned(),
        );
    }
    lines
}

/// Returns whether a node has more than 1.15 times the mean of the replicas, plus one. With zones,
/// this follows from their sizes.
fn is_uneven(view: &NodesView) -> bool {
    let members = || view.nodes.iter().filter(|node| node.state == MemberState::Member);
    let all: usize = members().map(|node| node.shards).sum();
    let limit = all * 115 / (100 * members().count().max(1)) + 1;
    !view.changing && members().any(|node| node.zone.is_none() && node.shards > limit)
}

fn zone(node: &MemberView) -> String {
    node.zone.clone().unwrap_or_default()
}

fn zone_head(nodes: &[MemberView]) -> &'static str {
    if nodes.iter().any(|node| node.zone.is_some()) { "ZONE" } else { "" }
}

fn spare_zones(zones: &[String]) -> String {
    match zones {
        [] => "warning: the cluster then needs every zone; see \"Zones\" in docs/operate/nodes.md"
            .to_owned(),
        zones => format!("then the cluster can lose one of these zones: {}", zones.join(", ")),
    }
}

fn file_warnings(plan: &PlanView) -> Vec<String> {
    let mut lines = Vec::new();
    if plan.files_unreachable > 0 {
        let files = plural(plan.files_unreachable as usize, "file");
        lines.push(format!("warning: this change loses {files} without a copy on a running node"));
    } else if plan.shards_short > 0 {
        lines.push("warning: if a file has no copy on a running node, it is lost".to_owned());
    }
    if plan.copies > 1 && plan.file_copies.is_some_and(|(_, after)| after == 1) {
        let warning = "warning: with media.copies = 1, each photo and file is lost with its disk";
        lines.push(warning.to_owned());
    }
    lines
}

fn state(node: &MemberView) -> String {
    let state = match node.state {
        MemberState::Member => "member",
        MemberState::Joining => "joining",
        MemberState::Leaving | MemberState::Lost => "leaving",
        MemberState::Waiting => "waiting",
    };
    let standby = if node.standby { ", without a vote" } else { "" };
    let trouble = match (node.empty, node.up) {
        (true, _) => ", empty disk",
        (false, false) => ", down",
        (false, true) => "",
    };
    format!("{state}{standby}{trouble}")
}

fn failures(nodes: usize) -> String {
    match nodes {
        0 => "no failed node".to_owned(),
        nodes => plural(nodes, "failed node"),
    }
}

fn time(seconds: u64) -> String {
    match seconds {
        ..120 => format!("{seconds} s"),
        _ => format!("{} min", seconds.div_ceil(60)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_list_recommends_a_rebalance_only_for_uneven_loads() {
        let recommends = |loads: [usize; 4]| {
            let nodes = loads.map(|shards| MemberView { shards, ..MemberView::default() }).into();
            list(&NodesView { nodes, ..NodesView::default() }).concat().contains("rebalance")
        };
        assert!(recommends([12, 4, 4, 4]));
        assert!(!recommends([7, 7, 5, 5]));
    }

    #[test]
    fn the_list_offers_a_replacement_only_for_a_member_that_is_down() {
        let node = |name: &str, state, up| MemberView {
            name: name.to_owned(),
            state,
            up,
            ..MemberView::default()
        };
        let advice = |is_up| {
            let nodes = vec![
                node("a", MemberState::Member, true),
                node("b", MemberState::Member, is_up),
                node("c", MemberState::Waiting, true),
            ];
            list(&NodesView { nodes, ..NodesView::default() }).pop().unwrap()
        };
        assert!(advice(true).ends_with("rookery nodes add c"));
        assert!(advice(false).ends_with("rookery nodes replace b --by c"));
    }

    #[test]
    fn a_plan_warns_of_a_change_to_an_even_number_of_copies() {
        let warns = |copies_before, copies| {
            let lines = plan(&PlanView { copies_before, copies, ..PlanView::default() });
            lines.iter().any(|line| line.contains("an even number of copies"))
        };
        assert!(warns(3, 4));
        assert!(!warns(3, 5));
        assert!(!warns(4, 4));
    }
}
