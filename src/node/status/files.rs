//! Files: copies of photos and other files in the status, and their part in a change of the nodes.

use actors::ids::NodeId;
use actors::map::ClusterMap;

use super::View;
use crate::admin::{FilesView, NodeState, NodeView};
use crate::media::{CensusResult, Media, Roster};

impl View {
    fn running_media(&self) -> Option<&Media> {
        self.media.get()?.as_deref()
    }

    fn roster(&self, map: &ClusterMap) -> Roster {
        let up = self.router.peers().into_iter().filter(|(_, peer)| peer.up);
        let up = up.map(|(node, peer)| (node, peer.beat.map(|beat| beat.boot)));
        Roster { version: map.version, up: up.collect() }
    }

    /// Counts the files again, unless the last count is fresh.
    pub(super) async fn recount(&self) {
        if let Some(media) = self.running_media() {
            media.recount(&self.roster(&self.router.map())).await;
        }
    }

    /// Tells the router whether the files permit the end of a change of the nodes.
    pub(super) fn report_files(&self) {
        let Some(media) = self.running_media() else { return };
        let map = self.router.map();
        let roster = self.roster(&map);
        let are_up = map.staying().iter().all(|it| *it == self.me || roster.up.contains_key(it));
        let counted = media.counted(&roster).filter(|_| are_up);
        let is_safe = counted.is_some_and(|counted| have_moved(&counted, &map, media.copies()));
        self.router.set_files_safe(if is_safe { map.version } else { 0 });
    }

    /// Returns the state of the files. `nodes` are in the order of the map, and have their metrics.
    pub(super) fn files(&self, map: &ClusterMap, nodes: &[NodeView]) -> Option<FilesView> {
        let media = self.media.get()?.as_deref();
        let silent = media.map(Media::silent).unwrap_or_default();
        let without = map.nodes.iter().filter(|(id, node)| {
            let is_off = **id == self.me && media.is_none();
            is_off || node.contact.media.is_none() || silent.contains(id)
        });
        let without = without.map(|(_, node)| node.name.clone()).collect();
        let Some(media) = media else { return Some(FilesView { without, ..reported(nodes) }) };
        let view = match media.counted(&self.roster(map)) {
            Some(counted) => described(&counted, media.copies(), map, nodes),
            None => FilesView { counting: true, ..FilesView::default() },
        };
        Some(FilesView { without, copies: media.copies(), ..view })
    }
}

/// Returns whether all remaining files have their copies on the nodes that stay. A node that runs
/// without files cannot receive any.
fn have_moved(counted: &CensusResult, map: &ClusterMap, copies: usize) -> bool {
    let staying = |nodes: &[NodeId]| nodes.iter().filter(|node| map.stays(**node)).count();
    let copies = copies.min(staying(&counted.count.nodes));
    counted.count.tally.files(|holders| !holders.is_empty() && staying(holders) < copies) == 0
}

fn described(
    counted: &CensusResult,
    copies: usize,
    map: &ClusterMap,
    nodes: &[NodeView],
) -> FilesView {
    let tally = &counted.count.tally;
    let all = || map.nodes.keys().copied().zip(nodes);
    // A draining node soon stops.
    let up: Vec<NodeId> =
        all().filter(|(_, node)| node.state == NodeState::Up).map(|(id, _)| id).collect();
    let only_on = all().filter_map(|(id, node)| {
        let is_elsewhere = |holder: &NodeId| *holder != id && up.contains(holder);
        let files =
            tally.files(|holders| holders.contains(&id) && !holders.iter().any(is_elsewhere));
        (files > 0 && copies > 1).then(|| (node.name.clone(), files))
    });
    let zones = map.zones.names(&counted.count.nodes);
    let only_in = zones.iter().filter_map(|zone| {
        let is_elsewhere = |node: &NodeId| map.zones.of(*node) != Some(*zone) && up.contains(node);
        let files = tally.files(|at| map.zones.count(zone, at) > 0 && !at.iter().any(is_elsewhere));
        (files > 0).then(|| ((*zone).to_owned(), files))
    });
    let in_one_zone = tally.files(|holders| map.zones.names(holders).len() == 1);
    FilesView {
        stored: tally.files(|holders| !holders.is_empty()),
        fewest_copies: tally.fewest_copies(),
        short: tally.short_of(copies),
        single_copies: tally.short_of(copies.min(2)),
        unreachable: tally.files(<[NodeId]>::is_empty) - counted.lost(),
        lost: counted.lost(),
        only_on: only_on.collect(),
        only_in: only_in.collect(),
        in_one_zone: (in_one_zone > 0 && copies > 1 && zones.len() > 1).then_some(in_one_zone),
        ..FilesView::default()
    }
}

/// Returns the counts of the other nodes, for a node that runs without files.
fn reported(nodes: &[NodeView]) -> FilesView {
    let values = |name| nodes.iter().filter_map(move |node| Some(node.metric(name)? as u64));
    FilesView {
        short: values("rookery_media_short_files").max().unwrap_or_default(),
        single_copies: values("rookery_media_single_copies").sum(),
        lost: values("rookery_media_lost_files").max().unwrap_or_default(),
        ..FilesView::default()
    }
}
