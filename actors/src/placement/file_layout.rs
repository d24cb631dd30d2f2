//! File layout: storage nodes of each placement prefix, in different zones and with bounded loads.
//!
//! The first storage node is always the first available one in the [`rank`], whatever the map says.
//! Deletions of surplus copies rely on this (`files/rules.rs`).

use std::collections::BTreeMap;

use super::{Zones, rank};
use crate::ids::NodeId;

/// Load of a node, in percent of the mean, above which further copies go to other nodes. A lower
/// limit would move more files at each change of the nodes.
const LOAD_PERCENT_MAX: usize = 115;

/// Placement of the files under one cluster map. The default has no zones, and follows the rank.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FileLayout {
    zones: Zones,
    /// Storage nodes of each prefix while all nodes are available. Empty without zones.
    preferred: Vec<Vec<NodeId>>,
}

impl FileLayout {
    /// Places the prefixes on these nodes. Without zones, the result is the default: older programs
    /// may run in such a cluster, and all nodes must choose the same storage nodes.
    #[must_use]
    pub fn new(prefixes: u16, nodes: &[NodeId], zones: &Zones, copies: usize) -> Self {
        if zones.is_empty() || nodes.is_empty() {
            return Self::default();
        }
        let limit = usize::from(prefixes) * copies * LOAD_PERCENT_MAX / (100 * nodes.len());
        let ranks: Vec<Vec<NodeId>> = (0..prefixes).map(|prefix| rank(prefix, nodes)).collect();
        let mut loads: BTreeMap<NodeId, usize> = nodes.iter().map(|node| (*node, 0)).collect();
        ranks.iter().for_each(|ranked| *loads.entry(ranked[0]).or_default() += 1);
        let place = |ranked: &Vec<NodeId>| {
            let chosen = choose(ranked, zones, copies, |node| loads[&node].saturating_sub(limit));
            chosen.iter().skip(1).for_each(|node| *loads.entry(*node).or_default() += 1);
            chosen
        };
        Self { zones: zones.clone(), preferred: ranks.iter().map(place).collect() }
    }

    /// Returns the storage nodes of a prefix among the available nodes. Returns fewer than `copies`
    /// only if there are fewer nodes.
    #[must_use]
    pub fn storage_nodes(&self, prefix: u16, available: &[NodeId], copies: usize) -> Vec<NodeId> {
        let preferred = self.preferred.get(usize::from(prefix)).map_or(&[][..], Vec::as_slice);
        let penalty = |node| usize::from(!preferred.contains(&node));
        choose(&rank(prefix, available), &self.zones, copies, penalty)
    }
}

/// Takes the first ranked node. Chooses each further one by the fewest copies in its zone, then by
/// the lowest penalty, and then by rank.
fn choose(
    ranked: &[NodeId],
    zones: &Zones,
    copies: usize,
    penalty: impl Fn(NodeId) -> usize,
) -> Vec<NodeId> {
    let mut chosen: Vec<NodeId> = ranked.iter().copied().take(copies.min(1)).collect();
    for _ in 1..copies {
        let others = ranked.iter().copied().filter(|node| !chosen.contains(node));
        let next = others.min_by_key(|node| (zones.shared(*node, &chosen), penalty(*node)));
        chosen.extend(next);
    }
    chosen
}
