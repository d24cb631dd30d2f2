//! Bad links of the whole cluster, and the ends that must give way.
//!
//! Sessions and shard leaders need direct links to all leaders. So one end of each bad link gives up
//! both, and the remaining nodes have good links to each other. The choice is a greedy vertex cover.
//!
//! The end with more bad links gives way. A tie goes to the node that is already unfit, then to the
//! one with queues on more of its links, then to the receiver of a queue, and finally to the one
//! that joined later. A slow link shows only through its queues, so its node can pass its probation
//! while the link is still slow, and become unfit again.

use std::collections::BTreeMap;

use super::rules::SLOW;
use super::{Cause, LinkFault, Reports, Standing};
use crate::ids::NodeId;

/// Returns the links that at least one end reports as bad. The lower id of each pair is first.
#[must_use]
pub fn bad_links(reports: &Reports) -> BTreeMap<(NodeId, NodeId), LinkFault> {
    let all = reports.iter().flat_map(|(node, report)| {
        report.bad_links.iter().map(|(peer, fault)| ((*node.min(peer), *node.max(peer)), *fault))
    });
    all.collect()
}

/// Returns one end of each bad link, with its cause.
pub(super) fn blamed_ends(reports: &Reports) -> BTreeMap<NodeId, Cause> {
    let (mut links, mut blamed) = (bad_links(reports), BTreeMap::new());
    loop {
        let ends = links.iter().flat_map(|((a, b), fault)| [(*a, *b, *fault), (*b, *a, *fault)]);
        let worst = ends.max_by_key(|(node, ..)| {
            let count = links.keys().filter(|(a, b)| a == node || b == node).count();
            // The links of a node behind a thin line count as congested one after the other.
            let queues = reports.keys().filter(|peer| has_queue(reports, *node, **peer)).count();
            // Only the sender sees a queue, and the thin line is more likely that of the receiver.
            let named = reports.values().filter(|it| it.bad_links.contains_key(node)).count();
            // A node without reports may be unable to give way.
            (count, reports.contains_key(node), Standing::of(reports, *node), queues, named, *node)
        });
        let Some((node, peer, fault)) = worst else { return blamed };
        blamed.insert(node, Cause::Link(peer, fault));
        links.retain(|(a, b), _| *a != node && *b != node);
    }
}

/// Returns whether packets wait noticeably on a link, in either direction.
fn has_queue(reports: &Reports, a: NodeId, b: NodeId) -> bool {
    let queue = |from, to| reports.get(&from)?.links.get(&to).copied();
    queue(a, b).max(queue(b, a)) > Some(SLOW)
}
