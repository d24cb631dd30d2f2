//! Pause: a replica on a nearly full disk takes no entries while its shard can spare it.
//!
//! Promises  a paused replica writes nothing new, and resumes when a majority needs it. Leaders
//!           refuse messages only for the replicas that [write to the reserve](crate::disk_space).
//! Never     changes the members or a rule of Raft. A paused replica drops all messages of Raft and
//!           has no ticks, so the others treat it like one on a stopped node.

mod rules;

use std::collections::BTreeMap;
use std::sync::Arc;

use super::repair::peers;
use super::{HostedShard, WorkerCore};
use crate::damage::Report;
use crate::fitness::{Cause, Reports};
use crate::ids::{NodeId, ShardId};
use crate::map::ClusterMap;
use crate::mutant::{Mutant, is_planted};
use crate::router::{Peer, Router};
use crate::shard::replica::Replica;
use crate::shard::replica::members::CAUGHT_UP;
use rules::{Need, Step};

pub(super) use rules::Pause;

/// Size from which a message of Raft counts as a batch of missed entries, in bytes.
const BACKLOG_BYTES: usize = 16 * 1024;

impl WorkerCore {
    /// Returns whether a replica takes a message of Raft with this size. One that has resumed on a
    /// nearly full disk catches up only as far as the disk has room.
    pub(super) fn takes_raft_message(&self, shard: ShardId, bytes: usize) -> bool {
        self.shards.get(&shard).is_some_and(|hosted| !hosted.pause.is_paused())
            && (bytes < BACKLOG_BYTES
                || self.router.has_disk_space(self.router.me())
                || self.router.with_room(|room| room.take_backlog(bytes as u64, self.now())))
    }

    /// Pauses and resumes the replicas of this node. Must be called at each tick.
    pub(super) fn follow_disk_space(&mut self) {
        let is_short = !self.router.has_disk_space(self.router.me());
        if !is_short && self.shards.values().all(|hosted| hosted.pause == Pause::default()) {
            return;
        }
        let (now, others) = (self.now(), is_short.then(|| Others::of(&self.router)));
        let mut steps = Vec::new();
        for (shard, HostedShard { replica, pause, .. }) in &mut self.shards {
            let need = others.as_ref().map(|others| others.need(replica));
            steps.extend(pause.update(need, now).map(|step| (*shard, step)));
        }
        self.router.update_on_reserve(|shards| {
            for (shard, hosted) in &self.shards {
                let is_kept = others.as_ref().is_some_and(|it| it.keeps(*shard));
                let is_on_reserve = is_kept && hosted.pause.is_on_reserve(now);
                let _has_changed =
                    if is_on_reserve { shards.insert(*shard) } else { shards.remove(shard) };
            }
        });
        for (shard, step) in steps {
            match step {
                Step::HandOver => self.hand_over(shard),
                Step::Pause => self.drop_unfinished_arrival(shard),
            }
        }
    }

    /// Returns whether the other replicas of a shard are no majority with disk space.
    pub(super) fn is_needed(&self, shard: ShardId) -> bool {
        let replica = self.shards.get(&shard).map(|hosted| &hosted.replica);
        replica.is_some_and(|it| it.votes() && Others::of(&self.router).majority(it).is_none())
    }
}

/// State of the other nodes that decides whether a shard can spare its replica on this one.
struct Others {
    router: Router,
    map: Arc<ClusterMap>,
    peers: BTreeMap<NodeId, Peer>,
    damage: BTreeMap<NodeId, Report>,
    fitness: Arc<Reports>,
}

impl Others {
    fn of(router: &Router) -> Self {
        Self {
            router: router.clone(),
            map: router.map(),
            peers: router.peers(),
            damage: router.damage(),
            fitness: router.fitness(),
        }
    }

    fn keeps(&self, shard: ShardId) -> bool {
        self.map.keeps(self.router.me(), shard)
    }

    fn need(&self, replica: &Replica) -> Need {
        if replica.is_installing() {
            return Need::Wait;
        }
        if !replica.votes() || is_planted(Mutant::StaysPaused) && !replica.role().leads {
            return Need::None;
        }
        if self.map.is_changing && self.keeps(replica.shard()) {
            return Need::Change;
        }
        let Some(mut able) = self.majority(replica) else { return Need::Majority };
        if replica.role().leads {
            return Need::Leadership;
        }
        let Some((_, leader)) = self.router.serving_leader(replica.shard()) else {
            return Need::Election;
        };
        able.retain(|node| self.reaches(leader, *node));
        if !is_majority(&able, replica) {
            return Need::Majority;
        }
        able.retain(|node| self.has_caught_up(*node, leader, replica.shard()));
        if is_majority(&able, replica) { Need::None } else { Need::Wait }
    }

    /// Returns the other voters that can store entries, if they are a majority and one is whole.
    fn majority(&self, replica: &Replica) -> Option<Vec<NodeId>> {
        let shard = replica.shard();
        let can_store = |node: &NodeId| {
            let unfit = self.fitness.get(node).and_then(|report| report.unfit);
            self.router.has_disk_space(*node)
                && self.damage.get(node).is_some_and(|report| report.working.contains(&shard))
                && !unfit
                    .is_some_and(|it| matches!(it.cause, Cause::HungDisk(_)) && !it.is_recovering)
        };
        let able: Vec<NodeId> = peers(&self.router, replica).filter(can_store).collect();
        let has_whole = able.iter().any(|node| self.damage[node].is_whole(shard));
        (has_whole && is_majority(&able, replica)).then_some(able)
    }

    /// Returns whether one node has a link to another. Without a report, it is taken to have one.
    fn reaches(&self, from: NodeId, to: NodeId) -> bool {
        from == to || self.fitness.get(&from).is_none_or(|report| report.links.contains_key(&to))
    }

    /// Returns whether a node has nearly all entries of the leader, unless that is unknown.
    fn has_caught_up(&self, node: NodeId, leader: NodeId, shard: ShardId) -> bool {
        let beat = self.peers.get(&leader).and_then(|peer| peer.beat.as_ref());
        let health = beat.and_then(|beat| beat.health.iter().find(|it| it.shard == shard));
        health.is_none_or(|health| {
            let mut replicas = health.replicas.iter();
            replicas.any(|(other, matched)| *other == node && matched + CAUGHT_UP >= health.last)
        })
    }
}

fn is_majority(nodes: &[NodeId], replica: &Replica) -> bool {
    nodes.len() * 2 > replica.voting_nodes().count()
}
