//! Replica placement: starts this node's replicas, and moves shards to the nodes of the cluster map.

use std::sync::Arc;

use raft::eraftpb::ConfState;

use super::hosted_shard::HostedShard;
use super::{Msg, WorkerCore};
use crate::ids::ShardId;
use crate::map::{self, ClusterMap};
use crate::shard::replica::Origin;
use crate::shard::replica::members::{Change, WantedMembers};
use crate::shard::state::{Command, State};
use crate::store::{LogStart, Record};

/// Maximum number of shards that one worker sends to new replicas at a time, after a change of the
/// map. Their checkpoints take turns (`transfer/queue.rs`).
const FILLED_AT_ONCE: usize = 16;

impl WorkerCore {
    /// Adds the replicas of this node after it has joined the cluster. Each of them immediately
    /// applies its committed entries. These can change the members, and the original members may be
    /// unable to elect a leader.
    pub(super) fn host(&mut self, shards: Vec<HostedShard>) {
        for hosted in shards {
            let shard = hosted.shard();
            if self.is_poisoned(shard) {
                self.stopped.push(hosted);
                continue;
            }
            self.shards.insert(shard, hosted);
            self.touch(shard);
        }
    }

    /// Takes the next steps towards the cluster map.
    pub(super) fn follow_map(&mut self) {
        // A replica that starts from a checkpoint has a map before it applies any entry.
        self.offer_map();
        // A leader with an outdated map would move shards back.
        if self.router.newer_map().is_some() {
            return;
        }
        let map = self.router.map();
        self.change_members(&map);
        if map.is_changing {
            self.report_settled(&map);
        } else if !map.is_first() && map.stays(self.router.me()) {
            self.discard_moved(&map);
        }
        self.propose_map();
    }

    /// Passes the newest committed map to the router.
    pub(super) fn offer_map(&self) {
        let state = self.shards.get(&map::SHARD).map(|hosted| hosted.replica.state());
        if let Some(map) = state.and_then(State::map) {
            self.router.offer(Arc::clone(map));
        }
    }

    /// Proposes the end of a change, or new addresses. A lost proposal is repeated at the next call.
    fn propose_map(&mut self) {
        let leader = self.shards.get_mut(&map::SHARD).filter(|hosted| hosted.role.serves);
        if let Some(hosted) = leader
            && let Some(map) = self.router.due_map()
            && hosted.replica.propose(Command::Map(Box::new(map)), Origin::Shard).is_ok()
        {
            self.touch(map::SHARD);
        }
    }

    /// Takes the next membership step for each shard led here.
    fn change_members(&mut self, map: &ClusterMap) {
        let is_filling = |hosted: &HostedShard| {
            hosted.role.serves && hosted.replica.is_filling(&WantedMembers::of(map, hosted.shard()))
        };
        let mut filling = self.shards.values().filter(|hosted| is_filling(hosted)).count();
        let mut changed = Vec::new();
        for (shard, hosted) in self.shards.iter_mut().filter(|(_, hosted)| hosted.role.serves) {
            let was_filling = is_filling(hosted);
            let may_fill = !map.is_changing || was_filling || filling < FILLED_AT_ONCE;
            let wanted = WantedMembers { may_fill, ..WantedMembers::of(map, *shard) };
            let present = |node| self.router.replica_for(node, map.version);
            let Some(change) = hosted.replica.change_members(&wanted, present) else { continue };
            match change {
                Change::Remove(old) if map.keeps(old.node(), *shard) => {
                    tracing::warn!(%shard, node = %old.node(), "removing the lost replica");
                }
                Change::Remove(old) => {
                    tracing::info!(%shard, node = %old.node(), "removing the moved replica");
                }
                Change::Learn(new) => {
                    tracing::info!(%shard, node = %new.node(), "adding a new replica as a learner");
                    filling += usize::from(!was_filling);
                }
                Change::Promote(new) => {
                    tracing::info!(%shard, node = %new.node(), "promoting a learner to voter");
                }
            }
            changed.push(*shard);
        }
        changed.into_iter().for_each(|shard| self.touch(shard));
    }

    /// Reports the shards that have moved. The last removal must be in a checkpoint: after a crash,
    /// the leader would otherwise need the vote of a node that has left.
    fn report_settled(&mut self, map: &ClusterMap) {
        for (shard, hosted) in &mut self.shards {
            let present = |node| self.router.replica(node);
            let is_settled = hosted.replica.is_settled(&WantedMembers::of(map, *shard), present)
                && hosted.checkpoints.require(hosted.replica.log().removed_at());
            self.router.set_settled(*shard, is_settled.then_some(map.version));
        }
    }

    /// Deletes the state of the shards that have moved away. The change has ended, so none of these
    /// replicas is a member. Each keeps its vote and the end of its log, in case the shard returns.
    fn discard_moved(&mut self, map: &ClusterMap) {
        let me = self.router.me();
        // The sender of an unfinished checkpoint has given up.
        let moved: Vec<ShardId> =
            self.shards.keys().copied().filter(|shard| !map.keeps(me, *shard)).collect();
        moved.into_iter().for_each(|shard| self.drop_unfinished_arrival(shard));
        for (shard, hosted) in self.shards.iter_mut().filter(|(shard, _)| !map.keeps(me, **shard)) {
            let replica = &hosted.replica;
            let is_busy = hosted.checkpoints.is_running()
                || hosted.arrival.is_some()
                || hosted.role.leads
                || replica.is_installing();
            if is_busy || replica.is_dormant() || replica.last_index() == 0 {
                continue;
            }
            tracing::info!(%shard, "deleting the state of a moved shard");
            hosted.replica.discard(State::new(*shard, map.shards()));
            hosted.state_replaced(0, &self.damage);
            hosted.bytes = 0;
            let (worker, shard) = (Arc::clone(&self.host), *shard);
            self.storage.discard(shard, Box::new(move |_| worker.send(Msg::Discarded(shard))));
        }
    }

    /// Truncates the log of a shard after its checkpoint is deleted. Records no members, so that the
    /// replica is dormant after a restart, too.
    pub(super) fn discarded(&mut self, shard: ShardId) {
        let replica = self.shards.get_mut(&shard).map(|hosted| &mut hosted.replica);
        let Some(replica) = replica.filter(|it| it.is_dormant() && !it.is_installing()) else {
            return;
        };
        let start = replica.drop_applied();
        let compact = Some(LogStart { index: start.index, term: start.term });
        let conf_state = Some(ConfState::default());
        let record = Record { shard, compact, conf_state, ..Record::default() };
        self.storage.log(vec![record], Arc::new(|_| ()));
    }
}
