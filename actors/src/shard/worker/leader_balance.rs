//! Leader balance: transfers leadership to the preferred nodes, or away from a draining or unfit node.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use super::{HostedShard, WorkerCore};
use crate::fitness::{Reports, Standing};
use crate::ids::{NodeId, ShardId};
use crate::map::ClusterMap;
use crate::router::{Peer, Router};
use crate::shard::replica::members::CAUGHT_UP;
use crate::shard::replica::{Pace, Replica};

/// Maximum number of transfers at a time, unless the node is unfit. Each pauses its shard briefly.
const AT_ONCE: usize = 4;

impl WorkerCore {
    /// Begins or ends a drain. Proposes the piggybacked commands, which a transfer would lose.
    pub(super) fn drain(&mut self, is_draining: bool) {
        self.draining = is_draining;
        for (shard, hosted) in &mut self.shards {
            hosted.replica.propose_piggybacked();
            hosted.replica.release();
            self.flushes.mark_due(*shard);
        }
        self.schedule();
    }

    /// Starts the first election of the new shards that prefer this node. Their leaders then need
    /// no election timeout and no transfer.
    pub(super) fn campaign_for_new_shards(&mut self) {
        if self.draining || !self.replicas().any(Replica::is_new) {
            return;
        }
        let (me, map) = (self.router.me(), self.router.map());
        for (shard, hosted) in &mut self.shards {
            let is_preferred = map.voters(*shard).first() == Some(&me) && !hosted.pause.is_paused();
            if is_preferred && hosted.replica.campaign_if_new(|node| self.router.is_up(node)) {
                self.flushes.mark_due(*shard);
            }
        }
        self.schedule();
    }

    /// Forces the transfers that a failing node has not achieved in an election timeout. Must be
    /// called at each tick, before `move_leaders`.
    pub(super) fn force_transfers(&mut self) {
        let unfit = self.router.unfit(self.router.me());
        let is_failing = unfit.is_some_and(|unfit| unfit.yields_shards && !unfit.is_recovering);
        let Pace { election_ticks, heartbeat_ticks, .. } = self.settings.pace;
        let mut overdue = Vec::new();
        for (shard, HostedShard { replica, failing_ticks, .. }) in &mut self.shards {
            *failing_ticks =
                if is_failing && replica.role().leads { *failing_ticks + 1 } else { 0 };
            // A leader takes several ticks at once, so Raft can give a transfer up that much earlier.
            let is_late = *failing_ticks > election_ticks.saturating_sub(heartbeat_ticks);
            if is_late && !replica.is_transferring() {
                overdue.push(*shard);
            }
        }
        for shard in overdue {
            let successors = Successors::of(&self.router, self.draining, true);
            if let Some(HostedShard { replica, .. }) = self.shards.get_mut(&shard)
                && let Some(to) = replica.longest_follower(|by, node| successors.supports(by, node))
            {
                tracing::debug!(%shard, node = %to, "forcing a transfer of the leadership");
                replica.force_transfer(to);
                self.touch(shard);
            }
        }
    }

    /// Transfers the leadership of a shard to any node with disk space that has caught up.
    pub(super) fn hand_over(&mut self, shard: ShardId) {
        let Some(HostedShard { replica, .. }) = self.shards.get_mut(&shard) else { return };
        let to = Successors::of(&self.router, true, false).choose(replica);
        let to = to.filter(|to| self.router.has_disk_space(*to) && !replica.is_transferring());
        if let Some(to) = to {
            tracing::debug!(%shard, node = %to, "transferring leadership");
            replica.transfer(to);
            self.touch(shard);
        }
    }

    /// Transfers the leadership of some shards if `is_due`, and on an unfit node of all at once.
    pub(super) fn move_leaders(&mut self, is_due: bool) {
        let yields = self.router.unfit(self.router.me()).is_some_and(|unfit| unfit.yields_shards);
        let can_move = |replica: &Replica| match yields {
            // A leader with a hung disk may never begin to serve.
            true => replica.role().leads && !replica.is_transferring(),
            false => is_due && replica.role().serves,
        };
        if !self.replicas().any(can_move) {
            return;
        }
        let successors = Successors::of(&self.router, self.draining, yields);
        let moves = self.replicas().filter(|replica| can_move(replica));
        let moves =
            moves.filter_map(|replica| Some((replica.shard(), successors.choose(replica)?)));
        let moves: Vec<_> = moves.take(if yields { usize::MAX } else { AT_ONCE }).collect();
        for (shard, to) in moves {
            tracing::debug!(%shard, node = %to, "transferring leadership");
            self.shards.entry(shard).and_modify(|hosted| hosted.replica.transfer(to));
            self.touch(shard);
        }
    }
}

/// State of the nodes that decides where a leadership goes.
struct Successors {
    me: NodeId,
    is_draining: bool,
    /// Standing of this node if it gives up its shards, otherwise `Fit`.
    standing: Standing,
    map: Arc<ClusterMap>,
    peers: BTreeMap<NodeId, Peer>,
    reports: Arc<Reports>,
    /// Nodes with a nearly full disk.
    full: Vec<NodeId>,
}

impl Successors {
    fn of(router: &Router, is_draining: bool, yields: bool) -> Self {
        let (me, reports) = (router.me(), router.fitness());
        let standing = if yields { Standing::of(&reports, me) } else { Standing::Fit };
        let peers = router.peers();
        let full = peers.keys().copied().filter(|node| !router.has_disk_space(*node)).collect();
        Self { me, is_draining, standing, map: router.map(), peers, reports, full }
    }

    /// Returns the next leader of a shard. Normally only its preferred node, and only if that is fit.
    /// A node that must give the shard away takes the fittest other one.
    fn choose(&self, replica: &Replica) -> Option<NodeId> {
        let placement = self.map.voters(replica.shard());
        let is_failing = self.standing == Standing::Failing;
        let has_moved = !self.map.is_first() && !placement.contains(&self.me);
        let (count, worst) = match self.standing {
            _ if self.is_draining => (usize::MAX, Standing::Failing),
            _ if is_failing || has_moved => (usize::MAX, Standing::Recovering),
            Standing::Fit => (1, Standing::Fit),
            _ => (usize::MAX, Standing::Fit),
        };
        let others = replica.voting_nodes().filter(|_| self.is_draining || is_failing);
        let nodes = placement.iter().copied().chain(others).take(count);
        let able: Vec<NodeId> = nodes.filter(|node| self.is_able(*node, replica)).collect();
        let must_leave = self.is_draining || is_failing || has_moved;
        let is_full = |node: &NodeId| self.full.contains(node);
        let willing =
            able.iter().filter(|node| !self.drains(**node) && (must_leave || !is_full(node)));
        // A transfer pauses the shard until its target has all entries. Behind a thin link, only the
        // follower that makes the majority gets there in time.
        let matched = |node| replica.progress(node).filter(|_| is_failing).map(|(index, _)| index);
        let best = willing
            .filter(|node| self.standing_of(**node) <= worst)
            .min_by_key(|node| (is_full(node), self.standing_of(**node), Reverse(matched(**node))));
        best.or_else(|| able.iter().find(|node| is_failing && self.is_relay(**node, replica)))
            .copied()
    }

    /// Returns whether a node has caught up, and has links to a majority of the shard's voters.
    fn is_able(&self, node: NodeId, replica: &Replica) -> bool {
        // The followers of an unfit leader may never come close to the end of its log.
        let goal =
            if self.standing == Standing::Fit { replica.last_index() } else { replica.committed() };
        let has_caught_up = |(matched, is_active)| is_active && matched + CAUGHT_UP >= goal;
        let reached = replica.voting_nodes().filter(|voter| self.reaches(node, *voter));
        self.peers.get(&node).is_some_and(|peer| peer.up && peer.beat.is_some())
            // The standing of a node is known only after an assessment with its link.
            && self.reaches(self.me, node)
            && replica.progress(node).is_some_and(has_caught_up)
            && replica.could_lead(node)
            && reached.count() * 2 > replica.voting_nodes().count()
    }

    /// Returns whether a voter is fit and ready, and a forced transfer to a node would reach it.
    fn supports(&self, voter: NodeId, node: NodeId) -> bool {
        let is_fit = self.reports.get(&voter).is_some_and(|it| it.is_ready && it.unfit.is_none());
        is_fit && self.reaches(self.me, node) && self.reaches(node, voter)
    }

    /// Returns whether a node can pass the leadership on to a fit one that this node cannot reach.
    fn is_relay(&self, node: NodeId, replica: &Replica) -> bool {
        replica.voting_nodes().any(|voter| {
            let is_ready = self.reports.get(&voter).is_some_and(|report| report.is_ready);
            let is_beyond = !self.reaches(self.me, voter) && self.reaches(node, voter);
            is_beyond && is_ready && self.standing_of(voter) == Standing::Fit
        })
    }

    /// Returns whether one node has a link to another. Without a report, it is taken to have one.
    fn reaches(&self, from: NodeId, to: NodeId) -> bool {
        from == to || self.reports.get(&from).is_none_or(|report| report.links.contains_key(&to))
    }

    fn drains(&self, node: NodeId) -> bool {
        self.peers.get(&node).and_then(|peer| peer.beat.as_ref()).is_some_and(|beat| beat.draining)
    }

    fn standing_of(&self, node: NodeId) -> Standing {
        Standing::of(&self.reports, node)
    }
}
