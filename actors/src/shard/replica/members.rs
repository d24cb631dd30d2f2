//! Raft membership changes: moves a shard to other nodes, and replaces the replica of a lost disk.
//!
//! A node that comes back without its data has a new incarnation, and so a new replica id. The
//! shard's leader compares the members with the cluster map, and takes the first possible step.
//! Each is a committed entry of the shard's log:
//!
//! 1. Remove the replica of an old incarnation, or a learner that the map does not want.
//! 2. Add a wanted replica as a learner, which does not count towards majorities.
//! 3. Give the learner a vote when it has caught up.
//! 4. When all wanted voters have caught up, remove another voter. A leader does not propose its
//!    own removal, but hands over its leadership first. If it commits such a proposal of an
//!    earlier leader, it steps down.
//!
//! Only one change is in progress at a time. So every majority of voters has all confirmed entries.
//! A shard that has lost too many replicas has no leader, rather than a smaller majority.
//!
//! The change is stored in our own encoding in the entry's context. The library's encoding in the
//! entry's data is ignored.
//!
//! Source: Ongaro, "Consensus: Bridging Theory and Practice", chapter 4, single-server changes.

use raft::eraftpb::{
    ConfChange, ConfChangeType, ConfState, Entry, EntryType, Message, MessageType,
};
use raft::{ProgressState, StateRole};
use serde::{Deserialize, Serialize};

use super::{Outputs, Replica, Write};
use crate::codec;
use crate::ids::{NodeId, ReplicaId, ShardId};
use crate::map::ClusterMap;
use crate::mutant::{Mutant, is_planted};

/// Maximum number of entries that a replica may lack when it receives its vote or the leadership.
pub const CAUGHT_UP: u64 = 64;

/// One membership change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// Removes a replica whose incarnation is outdated, or whose shard has moved.
    Remove(ReplicaId),
    /// Adds a replica as a learner.
    Learn(ReplicaId),
    /// Gives a vote to a learner that has caught up.
    Promote(ReplicaId),
}

/// Members that a shard should have.
#[derive(Debug, Clone, Copy)]
pub struct WantedMembers<'a> {
    /// Nodes whose replicas should vote.
    pub voters: &'a [NodeId],
    /// Node whose replica should stay a learner.
    pub standby: Option<NodeId>,
    /// Whether the replicas of all other nodes are removed. An edited configuration removes none.
    pub is_exact: bool,
    /// Whether a replica may be added at this moment.
    pub may_fill: bool,
}

impl<'a> WantedMembers<'a> {
    /// Returns the members that a map wants for a shard.
    #[must_use]
    pub fn of(map: &'a ClusterMap, shard: ShardId) -> Self {
        let (voters, standby) = (map.voters(shard), map.standby);
        Self { voters, standby, is_exact: !map.is_first(), may_fill: true }
    }

    fn nodes(&self) -> impl Iterator<Item = NodeId> {
        self.voters.iter().copied().chain(self.standby)
    }
}

fn ids(ids: &[u64]) -> impl Iterator<Item = ReplicaId> + Clone {
    ids.iter().map(|id| ReplicaId(*id))
}

/// Returns the next membership change that the shard needs, if any. `present` returns the current
/// replica id of a node, if known.
#[must_use]
pub fn next(
    conf: &ConfState,
    leader: ReplicaId,
    wanted: &WantedMembers<'_>,
    present: impl Fn(NodeId) -> Option<ReplicaId>,
    caught_up: impl Fn(ReplicaId) -> bool,
) -> Option<Change> {
    let (voters, learners) = (ids(&conf.voters), ids(&conf.learners));
    let members = || voters.clone().chain(learners.clone());
    let is_over = |id: &ReplicaId| {
        present(id.node()).is_some_and(|present| present.incarnation() > id.incarnation())
    };
    let is_unwanted =
        |id: &ReplicaId| wanted.is_exact && wanted.nodes().all(|node| node != id.node());
    if let Some(over) = members().find(is_over).or_else(|| learners.clone().find(is_unwanted)) {
        return Some(Change::Remove(over));
    }
    let missing = wanted.nodes().filter(|node| members().all(|id| id.node() != *node));
    if let Some(new) = missing.filter_map(&present).next().filter(|_| wanted.may_fill) {
        return Some(Change::Learn(new));
    }
    let is_ready = |id: &ReplicaId| present(id.node()) == Some(*id) && caught_up(*id);
    let mut ready = learners.clone().filter(|id| is_ready(id) && wanted.standby != Some(id.node()));
    // Two voters stop at the failure of either, so the third must be able to follow at once.
    let needs_third = wanted.is_exact && conf.voters.len() == 1 && wanted.voters.len() > 2;
    if let Some(learner) = ready.next().filter(|_| !needs_third || ready.next().is_some()) {
        return Some(Change::Promote(learner));
    }
    let votes = |node: &NodeId| voters.clone().any(|id| id.node() == *node && is_ready(&id));
    let are_replaced = wanted.voters.iter().all(votes) || is_planted(Mutant::RemovesEarly);
    let surplus = voters.clone().filter(|id| *id != leader && !wanted.voters.contains(&id.node()));
    // Unreachable voters go first, so that the reachable ones stay a majority.
    let surplus = surplus.min_by_key(|id| present(id.node()).is_some());
    surplus.filter(|_| wanted.is_exact && are_replaced).map(Change::Remove)
}

impl Change {
    fn for_raft(self) -> ConfChange {
        let (kind, id) = match self {
            Self::Remove(id) => (ConfChangeType::RemoveNode, id),
            Self::Learn(id) => (ConfChangeType::AddLearnerNode, id),
            Self::Promote(id) => (ConfChangeType::AddNode, id),
        };
        let mut change = ConfChange::default();
        change.set_change_type(kind);
        change.node_id = id.0;
        change
    }
}

impl Replica {
    /// The group's members as of the newest applied entry.
    #[must_use]
    pub fn members(&self) -> &ConfState {
        self.raft.store().conf_state()
    }

    /// Returns the nodes whose replicas vote. These can be others than the configured ones.
    pub(crate) fn voting_nodes(&self) -> impl Iterator<Item = NodeId> {
        self.members().voters.iter().map(|id| ReplicaId(*id).node())
    }

    /// Returns whether this replica votes, as far as it knows.
    #[must_use]
    pub fn votes(&self) -> bool {
        !self.is_dormant && self.members().voters.contains(&self.raft.raft.id)
    }

    /// Returns the id of a node's newest replica among the members.
    fn id_of(&self, node: NodeId) -> Option<u64> {
        let members = self.members();
        let all = members.voters.iter().chain(&members.learners).copied();
        all.filter(|id| ReplicaId(*id).node() == node).max()
    }

    /// Returns whether this replica serves requests, and no membership change is in progress.
    fn may_change_members(&self) -> bool {
        let leads = self.raft.raft.state == StateRole::Leader && self.role.serves;
        leads && !self.installing && !self.raft.raft.has_pending_conf()
    }

    /// Returns whether a member has a state and nearly all entries of this leader.
    fn has_caught_up(&self, id: ReplicaId) -> bool {
        // `recent_active` is no use here, because Raft resets it at each election timeout.
        self.raft.raft.prs().get(id.0).is_some_and(|progress| {
            let has_state = progress.pending_request_snapshot == raft::INVALID_INDEX;
            has_state && progress.matched > 0 && progress.matched + CAUGHT_UP >= self.last_index()
        })
    }

    /// Proposes the next membership change. Does nothing unless this replica serves requests and no
    /// other change is in progress.
    pub(crate) fn change_members(
        &mut self,
        wanted: &WantedMembers<'_>,
        present: impl Fn(NodeId) -> Option<ReplicaId>,
    ) -> Option<Change> {
        if !self.may_change_members() {
            return None;
        }
        let leader = ReplicaId(self.raft.raft.id);
        let change = next(self.members(), leader, wanted, present, |id| self.has_caught_up(id))?;
        let proposed = self.raft.propose_conf_change(codec::encode(&change), change.for_raft());
        proposed.ok().map(|()| change)
    }

    /// Returns whether this leader has a learner that still needs data or its vote.
    #[must_use]
    pub(crate) fn is_filling(&self, wanted: &WantedMembers<'_>) -> bool {
        let is_complete =
            |id: ReplicaId| wanted.standby == Some(id.node()) && self.has_caught_up(id);
        !ids(&self.members().learners).all(is_complete)
    }

    /// Returns whether this replica leads exactly the wanted members, and all have caught up.
    #[must_use]
    pub fn is_settled(
        &self,
        wanted: &WantedMembers<'_>,
        present: impl Fn(NodeId) -> Option<ReplicaId>,
    ) -> bool {
        let are = |members: &[u64], nodes: &[NodeId]| {
            let is_there = |id: ReplicaId| members.contains(&id.0) && self.has_caught_up(id);
            members.len() == nodes.len()
                && nodes.iter().all(|node| present(*node).is_some_and(is_there))
        };
        self.may_change_members()
            && are(&self.members().voters, wanted.voters)
            && are(&self.members().learners, wanted.standby.as_slice())
    }

    /// Applies an entry that is not a batch of commands.
    pub(super) fn apply_other(&mut self, entry: &Entry, out: &mut Outputs) {
        if entry.get_entry_type() != EntryType::EntryNormal {
            // If this version cannot read a committed change, the replica must stop. Skipping the
            // change would make the replicas differ.
            let change: Change = codec::decode(&entry.context)
                .expect("this version can read all committed membership changes");
            let conf_state = self
                .raft
                .apply_conf_change(&change.for_raft())
                .expect("at least the proposing leader remains a member");
            // The library would leave it in office, and panic at its next write.
            let raft = &mut self.raft.raft;
            if raft.state == StateRole::Leader && change == Change::Remove(ReplicaId(raft.id)) {
                raft.become_follower(raft.term, raft::INVALID_ID);
            }
            self.raft.mut_store().set_conf_state(conf_state.clone());
            if let Change::Remove(_) = change {
                self.raft.mut_store().set_removed_at(entry.index);
            }
            // The commit index is written with the new members. After a restart, the replica must
            // know them before the next election: the original members may be unable to elect a
            // leader.
            self.kept.commit = self.kept.commit.max(entry.index);
            let hard_state = Some(self.kept.clone());
            let (ticket, conf_state) = (self.ticket, Some(conf_state));
            out.writes.push(Write { ticket, hard_state, conf_state, ..Write::default() });
        }
        self.state.skip(entry.index, entry.term);
        if entry.get_entry_type() == EntryType::EntryNormal {
            self.state.probe(&entry.context);
        }
        self.raft.advance_apply_to(entry.index);
    }

    /// Transfers leadership to another node, if this replica leads.
    pub fn transfer(&mut self, to: NodeId) {
        if let Some(to) = self.id_of(to)
            && self.role.leads
            && !self.installing
        {
            self.raft.transfer_leader(to);
        }
    }

    /// Returns whether a transfer of the leadership is in progress.
    #[must_use]
    pub(crate) fn is_transferring(&self) -> bool {
        self.raft.raft.lead_transferee.is_some()
    }

    /// Reports that messages to a node were lost.
    pub fn unreachable(&mut self, node: NodeId) {
        if let Some(id) = self.id_of(node)
            && !self.installing
        {
            self.raft.report_unreachable(id);
        }
    }

    /// Reports a lost link. `linked` returns whether there is a link to another node.
    ///
    /// A leader without links to a majority steps down at once. A follower that has lost the link
    /// to its leader starts an election within a few ticks. Links notice a dead, frozen or
    /// disconnected node sooner than Raft's election timeout, so that timeout can be long. Replicas
    /// that still hear the leader refuse their vote.
    ///
    /// A leader also gives up its transfer to that node, because a transfer blocks all proposals.
    pub(crate) fn link_lost(&mut self, node: NodeId, linked: impl Fn(NodeId) -> bool) {
        self.unreachable(node);
        if self.installing {
            return;
        }
        if self.raft.raft.lead_transferee.is_some_and(|to| ReplicaId(to).node() == node) {
            self.raft.raft.abort_leader_transfer();
        }
        if self.role.leads && !self.reaches_majority(linked) {
            let term = self.raft.raft.term;
            self.raft.raft.become_follower(term, raft::INVALID_ID);
        }
        if is_planted(Mutant::AwaitsElectionTimeout) {
            return;
        }
        if self.role.leader == Some(node) {
            self.hurry(node);
        }
        self.lost_link = Some((node, self.pace.election_ticks));
    }

    /// Starts an election soon if a term has no leader, and a lost node may be its candidate. Must
    /// be called at each tick.
    ///
    /// A leader can learn of that term only from the reply to its next heartbeat, so a lost link
    /// counts for one election timeout. A vote for another node means that an election is running.
    pub(super) fn hurry_after_lost_candidate(&mut self) {
        let Some((node, ticks)) = self.lost_link.take() else { return };
        let raft = &self.raft.raft;
        let lacks_leader = raft.state == StateRole::Follower && raft.leader_id == raft::INVALID_ID;
        let lacks_candidate = raft.vote == raft::INVALID_ID || ReplicaId(raft.vote).node() == node;
        if lacks_leader && lacks_candidate && !self.is_new() {
            self.hurry(node);
        } else if ticks > 1 {
            self.lost_link = Some((node, ticks - 1));
        }
    }

    /// Repeats an election soon if it has a rival in the same term, shortly after a lost link.
    ///
    /// The turns of two survivors can coincide, because they notice the loss at different ticks.
    /// Only the one with the better log repeats the election, so their votes do not split again.
    pub(super) fn hurry_after_split_vote(&mut self, message: &Message) {
        let raft = &self.raft.raft;
        if message.get_msg_type() == MessageType::MsgRequestVote
            && (raft.state, raft.term) == (StateRole::Candidate, message.term)
            && (raft.raft_log.last_term(), self.last_index(), raft.id)
                > (message.log_term, message.index, message.from)
            && let Some((node, _)) = self.lost_link.take()
        {
            self.hurry(node);
        }
    }

    /// Reports a new link. Starts an election soon if there is no leader and the linked nodes are a
    /// majority again. This saves waiting for the election timeout.
    pub(crate) fn link_found(&mut self, linked: impl Fn(NodeId) -> bool) {
        if !self.installing
            && !self.role.leads
            && self.role.leader.is_none()
            && self.reaches_majority(linked)
        {
            self.hurry(NodeId(0));
        }
    }

    pub(super) fn reaches_majority(&self, linked: impl Fn(NodeId) -> bool) -> bool {
        let voters = &self.members().voters;
        let reached = voters
            .iter()
            .filter(|voter| **voter == self.raft.raft.id || linked(ReplicaId(**voter).node()));
        reached.count() > voters.len() / 2
    }

    /// Starts an election within a few ticks. The voters take turns, so that they do not split the
    /// votes. The order depends on the shard, so that the leaders are spread over the nodes.
    fn hurry(&mut self, gone: NodeId) {
        self.draw_timeout();
        let shard = usize::from(self.shard().0);
        let voters = self.members().voters.iter().filter(|id| ReplicaId(**id).node() != gone);
        let voters: Vec<u64> = voters.copied().collect();
        let raft = &mut self.raft.raft;
        let Some(placement) = voters.iter().position(|id| *id == raft.id) else { return };
        let (turn, timeout) = ((placement + shard) % voters.len(), raft.election_timeout());
        raft.election_elapsed = timeout;
        raft.set_randomized_election_timeout((timeout + 1 + turn).min(2 * timeout - 1));
    }

    /// Whether leadership can be transferred to a node. Its replica must be receiving entries, and
    /// must not need a checkpoint.
    #[must_use]
    pub(crate) fn could_lead(&self, node: NodeId) -> bool {
        let progress = self.id_of(node).and_then(|id| self.raft.raft.prs().get(id));
        progress.is_some_and(|progress| {
            // After a lost link, Raft sends nothing to a replica that has all entries. Its state
            // then changes only with the next entry.
            let receives =
                progress.state == ProgressState::Replicate || progress.matched == self.last_index();
            receives && progress.pending_request_snapshot == raft::INVALID_INDEX
        })
    }

    /// Reports whether a checkpoint has arrived at a node.
    pub(crate) fn snapshot_sent(&mut self, node: NodeId, arrived: bool) {
        use raft::SnapshotStatus::{Failure, Finish};
        if let Some(id) = self.id_of(node)
            && !self.installing
        {
            self.raft.report_snapshot(id, if arrived { Finish } else { Failure });
        }
    }

    /// Returns the last index at which a node's log is known to match this leader's, and whether
    /// the node was active recently. Returns `None` for a learner.
    #[must_use]
    pub fn progress(&self, node: NodeId) -> Option<(u64, bool)> {
        let id = self.id_of(node).filter(|id| self.members().voters.contains(id))?;
        let progress = self.raft.raft.prs().get(id)?;
        Some((progress.matched, progress.recent_active))
    }

    /// Returns the index up to which this replica has confirmed entries on its disk. No restart
    /// loses any of them.
    #[must_use]
    pub fn confirmed(&self) -> u64 {
        let log = &self.raft.raft.raft_log;
        log.committed.min(log.persisted)
    }
}

/// For fuzzing: decodes bytes as a membership change. Returns whether they were valid.
pub(crate) fn fuzz(bytes: &[u8]) -> bool {
    codec::decode::<Change>(bytes).is_ok_and(|change| change.for_raft().node_id > 0)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::ids::Incarnation;

    fn id(node: u16, incarnation: u32) -> ReplicaId {
        ReplicaId::of(NodeId(node), Incarnation(incarnation))
    }

    fn conf(voters: &[ReplicaId], learners: &[ReplicaId]) -> ConfState {
        let ids = |of: &[ReplicaId]| of.iter().map(|id| id.0).collect::<Vec<_>>();
        ConfState::from((ids(voters), ids(learners)))
    }

    const PLACE: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
    const CONFIGURED: WantedMembers<'_> =
        WantedMembers { voters: &PLACE, standby: None, is_exact: false, may_fill: true };
    const LEADER: ReplicaId = ReplicaId(1);

    #[test]
    fn in_its_first_incarnation_a_replica_has_the_number_of_its_node() {
        assert_eq!(id(7, 1), ReplicaId(7));
        assert_eq!((id(7, 9).node(), id(7, 9).incarnation()), (NodeId(7), Incarnation(9)));
        // The largest possible replica id has incarnation 0, which no node ever has.
        assert_eq!(ReplicaId(u64::MAX).incarnation(), Incarnation(0));
    }

    #[test]
    fn a_lost_replica_is_replaced_by_a_learner() {
        let present = |node: NodeId| Some(id(node.0, if node.0 == 2 { 2 } else { 1 }));
        let (never, always) = (|_: ReplicaId| false, |_: ReplicaId| true);
        let whole = [id(1, 1), id(2, 1), id(3, 1)];
        let next_of = |voters: &[ReplicaId], learners: &[ReplicaId], caught_up: bool| {
            let conf = conf(voters, learners);
            next(&conf, LEADER, &CONFIGURED, present, if caught_up { always } else { never })
        };
        assert_eq!(next_of(&whole, &[], true), Some(Change::Remove(id(2, 1))));
        let two = [id(1, 1), id(3, 1)];
        assert_eq!(next_of(&two, &[], true), Some(Change::Learn(id(2, 2))));
        assert_eq!(next_of(&two, &[id(2, 2)], false), None);
        assert_eq!(next_of(&two, &[id(2, 2)], true), Some(Change::Promote(id(2, 2))));
        assert_eq!(next_of(&[id(1, 1), id(3, 1), id(2, 2)], &[], true), None);
    }

    #[test]
    fn a_learner_that_lost_its_disk_again_is_replaced_too() {
        let present = |node: NodeId| Some(id(node.0, if node.0 == 2 { 3 } else { 1 }));
        let conf = conf(&[id(1, 1), id(3, 1)], &[id(2, 2)]);
        let change = next(&conf, LEADER, &CONFIGURED, present, |_| true);
        assert_eq!(change, Some(Change::Remove(id(2, 2))));
    }

    #[test]
    fn an_unreachable_node_keeps_its_replica() {
        let present = |node: NodeId| (node.0 != 2).then(|| id(node.0, 1));
        let conf = conf(&[id(1, 1), id(2, 1), id(3, 1)], &[]);
        assert_eq!(next(&conf, LEADER, &CONFIGURED, present, |_| true), None);
    }

    #[test]
    fn an_edited_configuration_removes_no_voter() {
        let conf = conf(&[id(1, 1), id(2, 1), id(3, 1)], &[]);
        let (present, one) = (|node: NodeId| Some(id(node.0, 1)), &PLACE[..1]);
        let edited = WantedMembers { voters: one, ..CONFIGURED };
        assert_eq!(next(&conf, LEADER, &edited, present, |_| true), None);
        let changed = WantedMembers { is_exact: true, ..edited };
        assert_eq!(
            next(&conf, LEADER, &changed, present, |_| true),
            Some(Change::Remove(id(2, 1)))
        );
    }

    #[test]
    fn a_single_voter_waits_until_two_learners_are_filled() {
        let conf = conf(&[LEADER], &[id(2, 1), id(3, 1)]);
        let (wanted, present) =
            (WantedMembers { is_exact: true, ..CONFIGURED }, |node: NodeId| Some(id(node.0, 1)));
        assert_eq!(next(&conf, LEADER, &wanted, present, |one| one != id(3, 1)), None);
        assert_eq!(
            next(&conf, LEADER, &wanted, present, |_| true),
            Some(Change::Promote(id(2, 1)))
        );
    }

    fn nodes() -> impl Strategy<Value = Vec<u16>> {
        prop::sample::subsequence((1..=7).collect::<Vec<u16>>(), 1..=5)
    }

    proptest! {
        #[test]
        fn any_members_become_those_of_the_map_and_no_vote_ends_early(
            from in nodes(),
            learning in nodes(),
            to in nodes(),
            standby in prop::option::of(1_u16..=7),
        ) {
            let mut voters: Vec<ReplicaId> = from.iter().map(|node| id(*node, 1)).collect();
            let learning = learning.iter().filter(|node| !from.contains(node));
            let mut learners: Vec<ReplicaId> = learning.map(|node| id(*node, 1)).collect();
            let standby = standby.filter(|node| !to.contains(node)).map(NodeId);
            let (to, goal): (Vec<NodeId>, Vec<ReplicaId>) = to.iter().map(|node| (NodeId(*node), id(*node, 1))).unzip();
            let wanted = WantedMembers { voters: &to, standby, is_exact: true, may_fill: true };
            for _ in 0..25 {
                // The leadership moves to the preferred node as soon as that one votes.
                let leader = *voters.iter().find(|id| **id == goal[0]).unwrap_or(&voters[0]);
                let present = |node: NodeId| Some(id(node.0, 1));
                match next(&conf(&voters, &learners), leader, &wanted, present, |_| true) {
                    Some(Change::Remove(gone)) if voters.contains(&gone) => {
                        prop_assert!(gone != leader && goal.iter().all(|id| voters.contains(id)));
                        voters.retain(|id| *id != gone);
                    }
                    Some(Change::Remove(gone)) => learners.retain(|id| *id != gone),
                    Some(Change::Learn(new)) => learners.push(new),
                    Some(Change::Promote(new)) => {
                        learners.retain(|id| *id != new);
                        voters.push(new);
                    }
                    None => break,
                }
            }
            voters.sort();
            prop_assert_eq!(voters, goal);
            prop_assert_eq!(learners, Vec::from_iter(standby.map(|node| id(node.0, 1))));
        }

        #[test]
        fn all_present_replicas_vote_in_the_end(
            incarnations in prop::collection::vec(1_u32..4, 3),
            before in prop::collection::vec((1_u32..4, any::<bool>()), 3),
        ) {
            let present = |node: NodeId| Some(id(node.0, incarnations[usize::from(node.0) - 1]));
            let (mut voters, mut learners) = (Vec::new(), Vec::new());
            for (at, (incarnation, votes)) in before.iter().enumerate() {
                let member = id(at as u16 + 1, (*incarnation).min(incarnations[at]));
                if *votes { voters.push(member) } else { learners.push(member) }
            }
            for _ in 0..20 {
                let Some(change) = next(&conf(&voters, &learners), LEADER, &CONFIGURED, present, |_| true) else { break };
                match change {
                    Change::Remove(gone) => {
                        prop_assert!(present(gone.node()) > Some(gone), "only outdated replicas are removed");
                        voters.retain(|id| *id != gone);
                        learners.retain(|id| *id != gone);
                    }
                    Change::Learn(new) => learners.push(new),
                    Change::Promote(new) => {
                        prop_assert!(learners.contains(&new), "only learners are promoted");
                        learners.retain(|id| *id != new);
                        voters.push(new);
                    }
                }
            }
            voters.sort();
            let mut all: Vec<ReplicaId> = PLACE.iter().filter_map(|node| present(*node)).collect();
            all.sort();
            prop_assert_eq!(voters, all);
            prop_assert!(learners.is_empty());
        }
    }
}
