//! Balancer: the next placement of the shards, made from the present one with few moves.
//!
//! 1. Replicas stay where they are, unless their node leaves or their zone has too many.
//! 2. Each missing replica goes to the emptiest node that its shard may use.
//! 3. Replicas move away from the fullest nodes, while another usable node has two fewer.
//!
//! Zones count more than balance: the nodes of a small zone get more replicas than others.

use std::cmp::Reverse;

use super::{Placement, Zones, score, with_leaders};
use crate::ids::{NodeId, ShardId};

/// Nodes with their loads.
struct Balancer<'a> {
    nodes: &'a [NodeId],
    zones: &'a Zones,
    /// Number of replicas of each shard.
    copies: usize,
    /// Maximum number of a shard's replicas in one zone: the lowest that these nodes permit.
    per_zone: usize,
    /// Number of replicas on each node, by the node's number.
    loads: Vec<usize>,
}

/// Returns the placement on `nodes` that follows the present one.
#[must_use]
pub(crate) fn balance(
    present: &Placement,
    nodes: &[NodeId],
    zones: &Zones,
    replicas: u16,
) -> Placement {
    let mut balancer = Balancer::new(nodes, zones, replicas);
    let mut placement = present.clone();
    for holders in placement.values_mut() {
        holders.retain(|node| nodes.contains(node));
        holders.iter().for_each(|node| *balancer.load_mut(*node) += 1);
    }
    placement.values_mut().for_each(|holders| balancer.trim(holders));
    placement.iter_mut().for_each(|(shard, holders)| balancer.fill(*shard, holders));
    while balancer.even_out(&mut placement) > 0 {}
    with_leaders(placement)
}

impl<'a> Balancer<'a> {
    fn new(nodes: &'a [NodeId], zones: &'a Zones, replicas: u16) -> Self {
        let copies = usize::from(replicas.max(1)).min(nodes.len());
        let usable = |limit: usize| {
            (0..nodes.len()).filter(|at| zones.shared(nodes[*at], &nodes[..*at]) < limit).count()
        };
        let per_zone = (1..copies).find(|limit| usable(*limit) >= copies).unwrap_or(copies);
        let loads = vec![0; nodes.iter().max().map_or(0, |last| usize::from(last.0) + 1)];
        Self { nodes, zones, copies, per_zone, loads }
    }

    fn load(&self, node: NodeId) -> usize {
        self.loads[usize::from(node.0)]
    }

    fn load_mut(&mut self, node: NodeId) -> &mut usize {
        &mut self.loads[usize::from(node.0)]
    }

    /// Returns whether a node may join the other holders of a shard.
    fn fits(&self, node: NodeId, others: &[NodeId]) -> bool {
        !others.contains(&node) && self.zones.shared(node, others) < self.per_zone
    }

    /// Returns the emptiest node that fits, and has fewer replicas than `below`.
    fn emptiest(&self, shard: ShardId, others: &[NodeId], below: usize) -> Option<NodeId> {
        let nodes = self.nodes.iter().copied();
        nodes
            .filter(|node| self.load(*node) < below && self.fits(*node, others))
            .min_by_key(|node| (self.load(*node), Reverse(score(shard.0, *node))))
    }

    /// Removes the surplus replicas of a shard from the fullest of its nodes.
    fn trim(&mut self, holders: &mut Vec<NodeId>) {
        holders.sort_by_key(|node| self.load(*node));
        for node in std::mem::take(holders) {
            if holders.len() < self.copies && self.fits(node, holders) {
                holders.push(node);
            } else {
                *self.load_mut(node) -= 1;
            }
        }
    }

    fn fill(&mut self, shard: ShardId, holders: &mut Vec<NodeId>) {
        while holders.len() < self.copies
            && let Some(node) = self.emptiest(shard, holders, usize::MAX)
        {
            holders.push(node);
            *self.load_mut(node) += 1;
        }
    }

    /// Moves replicas to emptier nodes, and returns their number. The fullest nodes give first, so
    /// that no node gives a replica away and then needs another one.
    fn even_out(&mut self, placement: &mut Placement) -> usize {
        let mut moves = 0;
        for load in (2..=self.loads.iter().copied().max().unwrap_or_default()).rev() {
            for (shard, holders) in &mut *placement {
                moves += usize::from(self.move_one(*shard, holders, load));
            }
        }
        moves
    }

    /// Moves one replica of a shard away from a node with this load. Returns whether one has moved.
    fn move_one(&mut self, shard: ShardId, holders: &mut [NodeId], load: usize) -> bool {
        let mut full = (0..holders.len()).filter(|at| self.load(holders[*at]) == load);
        let found = full.find_map(|at| {
            let others = [&holders[..at], &holders[at + 1..]].concat();
            Some((at, self.emptiest(shard, &others, load - 1)?))
        });
        let Some((at, to)) = found else { return false };
        *self.load_mut(std::mem::replace(&mut holders[at], to)) -= 1;
        *self.load_mut(to) += 1;
        true
    }
}
