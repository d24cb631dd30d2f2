//! Rules for node incarnations: how a data directory gets its incarnation, and which one is valid.
//!
//! A new data directory has a random id and no incarnation. The node asks the others for their
//! records about it and claims an incarnation. The claim is granted when enough of the others have
//! recorded it on disk:
//!
//! - **First incarnation:** claimed when *all* other nodes have answered and none knows an earlier
//!   data directory. Granted when all of them have recorded it.
//! - **First incarnation of an added node:** granted by the cluster map, which names the directory.
//! - **Later incarnation:** the highest one that a *majority of the others* knows, plus one.
//!   Granted when a majority of the others has recorded it.
//!
//! A node records one data directory for each incarnation, and after it only higher incarnations. A
//! claim to a later incarnation is recorded only under two conditions:
//!
//! - Every shard has a leader on another node. So no claim replaces the only replica of a shard,
//!   which is possible while a higher `cluster.replicas` is copied.
//! - The number of nodes without data does not exceed the number of replicas that a shard can lose.
//!   In a cluster of three nodes, that number is 1.
//!
//! Two majorities of the others always share a node, and that node knows the earlier incarnation.
//! So no two data directories get the same incarnation, and a node that lost its data never passes
//! for new.
//!
//! Nodes may start with empty directories because their disks are not mounted yet. If they are too
//! many to restore, no claim is recorded, and the old disks stay valid.
//!
//! With its first incarnation, a node records the number of replicas with which the cluster was
//! created. The first members of all shards follow from it. If the configuration changes meanwhile,
//! the number of the nodes that joined earlier counts.
//!
//! A node starts its replicas only after it has heard from so many others that they and the node are
//! a majority of the cluster. Notes arrive only from nodes with the same settings. So a node with
//! wrong settings or a replaced data directory changes nothing.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::ids::{BootId, Incarnation, NodeId};
use crate::map::{self, ClusterMap};
use crate::store::{Incarnations, KnownDirectory, StoreId};

/// Note: status of a node's incarnation, sent to each other node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Note {
    /// Boot id of the sender.
    pub boot: BootId,
    /// Id of the sender's data directory.
    pub directory: StoreId,
    /// Incarnation of the sender, if granted.
    pub incarnation: Option<Incarnation>,
    /// Incarnation that the sender claims while it has none.
    pub claim: Option<Incarnation>,
    /// Incarnations that the sender has recorded on disk. Its own entry is from an earlier data
    /// directory.
    pub known: BTreeMap<NodeId, KnownDirectory>,
    /// Whether the sender has a note from the receiver.
    pub heard: bool,
}

/// Action for the actor. Actions must be carried out in order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// Write the record to disk before any later effect.
    Keep(Incarnations),
    /// Send a note to a node.
    Tell(NodeId, Note),
    /// Accept Raft messages of a node from this incarnation only. `None` rejects all.
    Accepted(NodeId, Option<Incarnation>),
    /// Start this node's replicas under this incarnation.
    Settled(Incarnation),
    /// Report a node whose data directory does not match its recorded incarnation.
    Refused(NodeId, KnownDirectory),
    /// Stop this node, because a newer data directory has replaced this one.
    Superseded(KnownDirectory),
}

/// Reason why this node has no incarnation yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WaitReason {
    /// The node has an incarnation.
    ForNothing,
    /// First start of the node. These nodes have not answered or recorded it yet, and all of them must.
    FirstIncarnation(Vec<NodeId>),
    /// The node had an earlier data directory. These nodes have not recorded the new one, and a
    /// majority of the others must.
    NextIncarnation(Vec<NodeId>),
    /// The node has its data, but has not heard from a majority of the nodes since its start. These
    /// nodes are missing.
    Majority(Vec<NodeId>),
}

/// Incarnation state of one node.
#[derive(Debug, Clone)]
pub struct Rules {
    me: NodeId,
    boot: BootId,
    others: Vec<NodeId>,
    /// Nodes of which a majority must be heard before the replicas start.
    quorums: [Vec<NodeId>; 2],
    /// First data directories of the nodes that were added after the creation of the cluster.
    added: BTreeMap<NodeId, StoreId>,
    /// Number of replicas of each shard, according to the map.
    replicas: usize,
    /// Number of replicas with which the cluster was created, according to the other nodes.
    first_replicas: Option<u16>,
    /// Nodes without which every shard has a leader, at the last tick.
    spared: BTreeSet<NodeId>,
    /// The same nodes at the tick before.
    spared_before: BTreeSet<NodeId>,
    incarnations: Incarnations,
    /// Nodes with a link that is up, and their boot ids.
    up: BTreeMap<NodeId, BootId>,
    /// Newest note from each node.
    heard: BTreeMap<NodeId, Note>,
    /// Last note sent to each node.
    told: BTreeMap<NodeId, Note>,
    accepted: BTreeMap<NodeId, Incarnation>,
    refused: BTreeMap<NodeId, BootId>,
    superseded: bool,
    /// Whether the replicas of this node were started.
    takes_part: bool,
}

impl Rules {
    /// Creates the state from the record in the data directory.
    #[must_use]
    pub fn new(me: NodeId, boot: BootId, others: Vec<NodeId>, incarnations: Incarnations) -> Self {
        Self {
            me,
            boot,
            quorums: [[&others[..], &[me]].concat(), Vec::new()],
            added: BTreeMap::new(),
            replicas: others.len() + 1,
            first_replicas: None,
            spared: BTreeSet::new(),
            spared_before: BTreeSet::new(),
            others,
            incarnations,
            up: BTreeMap::new(),
            heard: BTreeMap::new(),
            told: BTreeMap::new(),
            accepted: BTreeMap::new(),
            refused: BTreeMap::new(),
            superseded: false,
            takes_part: false,
        }
    }

    /// Sets the number of replicas of each shard, if not all nodes have one.
    #[cfg(test)]
    pub(super) const fn with_replicas(mut self, replicas: usize) -> Self {
        self.replicas = replicas;
        self
    }

    /// Sets the number of replicas with which the cluster was created, as reported by the connected
    /// nodes. `None` if none of them has joined it yet.
    pub const fn learn_first_replicas(&mut self, replicas: Option<u16>) {
        self.first_replicas = replicas;
    }

    /// Handles the start of the node, and each later version of the cluster map.
    pub fn follow(&mut self, map: &ClusterMap, out: &mut Vec<Effect>) {
        self.others = map.others(self.me).map(|(node, _)| node).collect();
        (self.quorums, self.replicas) = (map.quorums(), map.replicas());
        let first = |(node, member): (&NodeId, &map::Member)| {
            Some((*node, StoreId(member.first_directory?)))
        };
        self.added = map.nodes.iter().filter_map(first).collect();
        self.up.retain(|node, _| map.nodes.contains_key(node));
        self.heard.retain(|node, _| map.nodes.contains_key(node));
        self.accepted.retain(|node, _| map.nodes.contains_key(node));
        self.start(out);
    }

    /// Handles the start of a node whose cluster has the nodes given to `new`.
    pub fn start(&mut self, out: &mut Vec<Effect>) {
        self.review(out);
    }

    /// Handles a new link to a node.
    pub fn up(&mut self, node: NodeId, boot: BootId, out: &mut Vec<Effect>) {
        self.up.insert(node, boot);
        self.told.remove(&node);
        self.forget_spared(node);
        // The node's first note can arrive before the event of its link.
        if self.heard.get(&node).is_some_and(|note| note.boot != boot) {
            self.heard.remove(&node);
        }
        self.review(out);
    }

    /// Handles the loss of a link. Discards the node's note.
    pub fn down(&mut self, node: NodeId, out: &mut Vec<Effect>) {
        self.up.remove(&node);
        self.heard.remove(&node);
        self.told.remove(&node);
        self.forget_spared(node);
        self.review(out);
    }

    /// Handles a note from a node.
    pub fn note(&mut self, from: NodeId, note: Note, out: &mut Vec<Effect>) {
        let other_start = self.up.get(&from).is_some_and(|boot| *boot != note.boot);
        if !self.others.contains(&from) || other_start {
            return;
        }
        if !note.heard {
            self.told.remove(&from);
        }
        self.heard.insert(from, note);
        self.review(out);
    }

    /// Repeats notes that may have been lost. `spared` returns whether every shard has a leader on
    /// another node than the given one.
    pub fn tick(&mut self, spared: impl Fn(NodeId) -> bool, out: &mut Vec<Effect>) {
        // Two ticks in a row, because the news of a lost leader may arrive after the claim.
        let spared = self.others.iter().copied().filter(|node| spared(*node)).collect();
        self.spared_before = std::mem::replace(&mut self.spared, spared);
        let (granted, accepted) = (self.incarnations.incarnation.is_some(), &self.accepted);
        self.told.retain(|node, _| granted && accepted.contains_key(node));
        self.review(out);
    }

    /// Returns the nodes for which this node waits before it takes part.
    #[must_use]
    pub fn waiting(&self) -> WaitReason {
        if self.takes_part || self.superseded {
            return WaitReason::ForNothing;
        }
        if self.incarnations.incarnation.is_some() {
            let missing = self.others.iter().filter(|node| !self.heard.contains_key(node));
            return WaitReason::Majority(missing.copied().collect());
        }
        let (earlier, own) = self.known_of_me();
        // The incarnation that would be claimed if all nodes had answered.
        let all = self.others.len();
        let claim = claim(all, all, earlier, own).unwrap_or(Incarnation::FIRST);
        let missing = self.others.iter().copied().filter(|node| !self.witness(*node, claim));
        let absent = self.others.iter().copied().filter(|node| !self.heard.contains_key(node));
        match claim {
            // There is no claim to record until all nodes have answered.
            Incarnation::FIRST if self.claim().is_none() => {
                WaitReason::FirstIncarnation(absent.collect())
            }
            Incarnation::FIRST => WaitReason::FirstIncarnation(missing.collect()),
            _ => WaitReason::NextIncarnation(missing.collect()),
        }
    }

    /// Returns the boot id of this node.
    #[must_use]
    pub const fn boot(&self) -> BootId {
        self.boot
    }

    /// Returns the incarnation record of this node.
    #[must_use]
    pub const fn incarnations(&self) -> &Incarnations {
        &self.incarnations
    }

    /// Checks the invariants.
    pub fn check(&self) {
        for (node, incarnation) in &self.accepted {
            // Invariant: an accepted incarnation is on record, and the link to its node is up.
            debug_assert_eq!(
                self.incarnations.known.get(node).map(|k| k.incarnation),
                Some(*incarnation)
            );
            debug_assert!(self.up.contains_key(node));
        }
    }

    /// Updates all state after a change, and repeats until nothing changes.
    fn review(&mut self, out: &mut Vec<Effect>) {
        loop {
            let before = self.incarnations.clone();
            self.take_added();
            self.learn();
            self.take_claims();
            self.settle();
            if self.incarnations != before {
                out.push(Effect::Keep(self.incarnations.clone()));
            }
            let changed = self.accept(out);
            if !changed && self.incarnations == before {
                break;
            }
        }
        self.look_for_successor(out);
        self.take_part(out);
        self.tell(out);
        self.check();
    }

    /// Updates the accepted incarnation of each node. Returns whether one has changed.
    fn accept(&mut self, out: &mut Vec<Effect>) -> bool {
        let mut changed = false;
        for node in &self.others {
            let note = self.heard.get(node).filter(|_| self.up.contains_key(node));
            let shown = note.and_then(|note| {
                let incarnation = note.incarnation?;
                Some((note.boot, KnownDirectory { incarnation, directory: Some(note.directory) }))
            });
            let good = shown.filter(|(_, shown)| self.incarnations.known.get(node) == Some(shown));
            let incarnation = good.map(|(_, shown)| shown.incarnation);
            if let (None, Some((boot, shown))) = (good, shown)
                && self.refused.insert(*node, boot) != Some(boot)
            {
                out.push(Effect::Refused(*node, shown));
            }
            if self.accepted.get(node).copied() != incarnation {
                changed = true;
                match incarnation {
                    Some(incarnation) => self.accepted.insert(*node, incarnation),
                    None => self.accepted.remove(node),
                };
                out.push(Effect::Accepted(*node, incarnation));
            }
        }
        changed
    }

    fn look_for_successor(&mut self, out: &mut Vec<Effect>) {
        let Some(mine) = self.incarnations.incarnation else { return };
        let own =
            KnownDirectory { incarnation: mine, directory: Some(self.incarnations.directory) };
        let of_me = self.heard.values().filter_map(|note| note.known.get(&self.me));
        let successor = of_me.copied().find(|known| {
            let same = known.directory.is_none() || *known == own;
            known.incarnation > mine || known.incarnation == mine && !same
        });
        if let Some(successor) = successor
            && !std::mem::replace(&mut self.superseded, true)
        {
            out.push(Effect::Superseded(successor));
        }
    }

    /// Starts the replicas of this node as soon as a majority of the nodes, including this one, has
    /// confirmed that its data directory is the newest.
    fn take_part(&mut self, out: &mut Vec<Effect>) {
        let Some(incarnation) = self.incarnations.incarnation else { return };
        let most = map::is_majority(&self.quorums, |node| {
            node == self.me || self.heard.contains_key(&node)
        });
        if most && !self.superseded && !std::mem::replace(&mut self.takes_part, true) {
            out.push(Effect::Settled(incarnation));
        }
    }

    /// Sends a note to each node that does not have the current one.
    fn tell(&mut self, out: &mut Vec<Effect>) {
        let claim = self.claim().filter(|_| self.incarnations.incarnation.is_none());
        for node in self.up.keys() {
            let note = Note {
                boot: self.boot,
                directory: self.incarnations.directory,
                incarnation: self.incarnations.incarnation,
                claim,
                known: self.incarnations.known.clone(),
                heard: self.heard.contains_key(node),
            };
            if self.told.get(node) != Some(&note) {
                self.told.insert(*node, note.clone());
                out.push(Effect::Tell(*node, note));
            }
        }
    }
}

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
    fn take_added(&mut self) {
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
    fn learn(&mut self) {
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
    fn take_claims(&mut self) {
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

    fn forget_spared(&mut self, node: NodeId) {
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
    fn known_of_me(&self) -> (Option<Incarnation>, Option<Incarnation>) {
        let of_me = self.heard.values().filter_map(|note| note.known.get(&self.me));
        let (own, others): (Vec<&KnownDirectory>, Vec<&KnownDirectory>) =
            of_me.partition(|known| known.directory == Some(self.incarnations.directory));
        let earlier = others.into_iter().chain(self.incarnations.known.get(&self.me));
        let earlier = earlier.map(|known| known.incarnation).max();
        (earlier, own.iter().map(|known| known.incarnation).max())
    }

    fn claim(&self) -> Option<Incarnation> {
        let (earlier, own) = self.known_of_me();
        claim(self.heard.len(), self.others.len(), earlier, own)
    }

    /// Returns whether a node has recorded this data directory under this incarnation.
    fn witness(&self, node: NodeId, incarnation: Incarnation) -> bool {
        let claim = KnownDirectory { incarnation, directory: Some(self.incarnations.directory) };
        self.heard.get(&node).is_some_and(|note| note.known.get(&self.me) == Some(&claim))
    }

    fn settle(&mut self) {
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
