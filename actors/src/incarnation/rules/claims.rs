//! Claims: the incarnation that a new data directory asks for, and the conditions for recording it.

use std::collections::BTreeSet;

use super::Rules;
use crate::ids::{Incarnation, NodeId};
use crate::store::{Incarnations, KnownDirectory};

/// Returns how many of `others` nodes are a majority.
#[must_use]
pub const fn majority(others: usize) -> usize {
    others / 2 + 1
}

/// Returns the incarnation that a data directory can claim, or `None` if too few nodes have
/// answered.
///
/// `answered` is the number of answers from `others` nodes. `earlier` is the highest known
/// incarnation of an earlier data directory. `own` is the highest one in which a node has recorded
/// this directory.
#[must_use]
pub fn claim(
    answered: usize,
    others: usize,
    earlier: Option<Incarnation>,
    own: Option<Incarnation>,
) -> Option<Incarnation> {
    // Notes are untrusted: after the highest possible number there is no next incarnation.
    let least = match earlier {
        Some(Incarnation(earlier)) => Incarnation(earlier.checked_add(1)?),
        None => Incarnation::FIRST,
    };
    let claimed = own.map_or(least, |own| own.max(least));
    (answered >= quorum(claimed, others)).then_some(claimed)
}

/// Returns how many of the other nodes must have answered before a claim, and must record it.
#[must_use]
pub fn quorum(claimed: Incarnation, others: usize) -> usize {
    if claimed == Incarnation::FIRST { others } else { majority(others) }
}

impl Rules {
    /// Returns the connected nodes, and this one, that have lost their data and whose new data
    /// directory is not accepted yet.
    #[must_use]
    pub fn emptied(&self) -> BTreeSet<NodeId> {
        let had_data = |node: &NodeId, directory| {
            self.incarnations.known.get(node).is_some_and(|known| {
                known.incarnation > Incarnation::FIRST || known.directory != Some(directory)
            })
        };
        let waiting = self.heard.iter().filter(|(_, note)| note.incarnation.is_none());
        let others = waiting.filter(|(node, note)| had_data(node, note.directory));
        let is_emptied = self.incarnations.incarnation.is_none() && self.known_of_me().0.is_some();
        others.map(|(node, _)| *node).chain(is_emptied.then_some(self.me)).collect()
    }

    /// Records the first incarnations that the map has granted.
    pub(super) fn take_added(&mut self) {
        let incarnations = &mut self.incarnations;
        for (node, directory) in &self.added {
            if *node == self.me && *directory == incarnations.directory {
                incarnations.incarnation.get_or_insert(Incarnation::FIRST);
            } else if *node != self.me || incarnations.incarnation.is_none() {
                let first =
                    KnownDirectory { incarnation: Incarnation::FIRST, directory: Some(*directory) };
                record(incarnations, *node, first);
            }
        }
    }

    /// Copies newer records from the notes of other nodes.
    pub(super) fn learn(&mut self) {
        for note in self.heard.values() {
            for (node, theirs) in &note.known {
                let is_member = *node == self.me || self.others.contains(node);
                // Records about this node matter only while it has no incarnation, and only if they
                // are about an earlier data directory.
                let is_mine = *node == self.me
                    && (self.incarnations.incarnation.is_some()
                        || theirs.directory == Some(self.incarnations.directory));
                if is_member && !is_mine {
                    record(&mut self.incarnations, *node, *theirs);
                }
            }
        }
    }

    /// Records the incarnations and claims of the nodes that sent notes.
    pub(super) fn take_claims(&mut self) {
        for (node, note) in &self.heard {
            let claimed = |incarnation: Option<Incarnation>| {
                incarnation.map(|incarnation| KnownDirectory {
                    incarnation,
                    directory: Some(note.directory),
                })
            };
            if let Some(had) = claimed(note.incarnation) {
                record(&mut self.incarnations, *node, had);
            } else if let Some(claim) = claimed(note.claim)
                && self.admits(*node, claim)
            {
                record(&mut self.incarnations, *node, claim);
            }
        }
    }

    /// Returns whether a claim can be recorded.
    fn admits(&self, node: NodeId, claim: KnownDirectory) -> bool {
        match self.incarnations.known.get(&node) {
            None if claim.incarnation == Incarnation::FIRST => true,
            // A claim must be higher than the recorded incarnation, even if the data directory of
            // that one is unknown.
            Some(known) if known.incarnation >= claim.incarnation => false,
            _ => self.is_spared(node) && self.can_restore(self.nodes_with_data(node)),
        }
    }

    fn is_spared(&self, node: NodeId) -> bool {
        self.spared.contains(&node) && self.spared_before.contains(&node)
    }

    pub(super) fn forget_spared(&mut self, node: NodeId) {
        self.spared.remove(&node);
        self.spared_before.remove(&node);
    }

    /// Returns whether the data of all other nodes can be restored from `nodes_with_data` nodes. All
    /// nodes without data may belong to the same shard, so only as many are tolerated as one shard
    /// can lose.
    pub(in crate::incarnation) fn can_restore(&self, nodes_with_data: usize) -> bool {
        let spare = self.replicas.saturating_sub(1) / 2;
        nodes_with_data + spare > self.others.len()
    }

    /// Returns how many nodes except this one have their data, as far as this node knows.
    fn nodes_with_data(&self, besides: NodeId) -> usize {
        let accepted = self.accepted.keys().filter(|node| **node != besides).count();
        accepted + usize::from(self.incarnations.incarnation.is_some())
    }

    /// Returns the highest known incarnations of this node: of an earlier data directory, and of
    /// the current one.
    pub(super) fn known_of_me(&self) -> (Option<Incarnation>, Option<Incarnation>) {
        let of_me = self.heard.values().filter_map(|note| note.known.get(&self.me));
        let (own, others): (Vec<&KnownDirectory>, Vec<&KnownDirectory>) =
            of_me.partition(|known| known.directory == Some(self.incarnations.directory));
        let earlier = others.into_iter().chain(self.incarnations.known.get(&self.me));
        let earlier = earlier.map(|known| known.incarnation).max();
        (earlier, own.iter().map(|known| known.incarnation).max())
    }

    pub(super) fn claim(&self) -> Option<Incarnation> {
        let (earlier, own) = self.known_of_me();
        claim(self.heard.len(), self.others.len(), earlier, own)
    }

    /// Returns whether a node has recorded this data directory under this incarnation.
    pub(super) fn witness(&self, node: NodeId, incarnation: Incarnation) -> bool {
        let claim = KnownDirectory { incarnation, directory: Some(self.incarnations.directory) };
        self.heard.get(&node).is_some_and(|note| note.known.get(&self.me) == Some(&claim))
    }

    pub(super) fn settle(&mut self) {
        if self.incarnations.incarnation.is_some() {
            return;
        }
        let Some(claim) = self.claim() else { return };
        let witnesses = self.others.iter().filter(|node| self.witness(**node, claim)).count();
        if witnesses >= quorum(claim, self.others.len()) {
            self.incarnations.incarnation = Some(claim);
            if claim == Incarnation::FIRST {
                let configured = u16::try_from(self.replicas).ok();
                self.incarnations.first_replicas = self.first_replicas.or(configured);
            }
        }
    }
}

/// Records a higher incarnation, or the missing data directory id of the recorded one.
fn record(incarnations: &mut Incarnations, node: NodeId, new: KnownDirectory) {
    let known = incarnations.known.entry(node).or_insert(new);
    let same_and_named = known.incarnation == new.incarnation && known.directory.is_none();
    if known.incarnation < new.incarnation || same_and_named {
        *known = new;
    }
}
