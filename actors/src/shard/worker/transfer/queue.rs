//! Transfer queue: limits the checkpoints that a node sends at a time.

use std::collections::VecDeque;

use raft::eraftpb::Message;

use crate::ids::{NodeId, ReplicaId, ShardId};

/// Maximum number of transfers to one peer. The workers share it, but each gets at least one.
const PER_PEER: usize = 4;
/// Number of peers that can have this maximum at once. One slow peer then blocks no other.
const PEERS: usize = 2;

/// A worker's transfers that have not begun: at most one for each shard and peer.
#[derive(Debug)]
pub(in crate::shard::worker) struct TransferQueue {
    per_peer: usize,
    /// Raft's snapshot messages, oldest first.
    waiting: VecDeque<(ShardId, Message)>,
}

impl TransferQueue {
    /// Creates the queue for one of a node's workers.
    pub(in crate::shard::worker) fn new(workers: usize) -> Self {
        Self { per_peer: (PER_PEER / workers.max(1)).max(1), waiting: VecDeque::new() }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    pub(super) fn push(&mut self, shard: ShardId, message: Message) {
        self.waiting.retain(|(other, old)| (*other, peer(old)) != (shard, peer(&message)));
        self.waiting.push_back((shard, message));
    }

    /// Removes the oldest transfer that may begin. `running` has the peer of each running one.
    pub(super) fn pop(
        &mut self,
        running: &[NodeId],
        is_ready: impl Fn(ShardId, NodeId) -> bool,
    ) -> Option<(ShardId, Message)> {
        if running.len() >= self.per_peer * PEERS {
            return None;
        }
        let has_room = |node| running.iter().filter(|to| **to == node).count() < self.per_peer;
        let mut waiting = self.waiting.iter();
        let at = waiting.position(|(shard, message)| {
            has_room(peer(message)) && is_ready(*shard, peer(message))
        })?;
        self.waiting.remove(at)
    }

    /// Removes all transfers to a peer, and returns their shards.
    pub(super) fn remove_to(&mut self, node: NodeId) -> Vec<ShardId> {
        let to_node = self.waiting.iter().filter(|(_, message)| peer(message) == node);
        let shards = to_node.map(|(shard, _)| *shard).collect();
        self.waiting.retain(|(_, message)| peer(message) != node);
        shards
    }
}

fn peer(message: &Message) -> NodeId {
    ReplicaId(message.to).node()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_sends_four_checkpoints_to_a_peer_and_eight_in_all() {
        let (mut queue, mut running) = (TransferQueue::new(1), Vec::new());
        for to in [2, 2, 3, 4] {
            for shard in 0..6 {
                queue.push(ShardId(shard), Message { to, ..Message::default() });
            }
        }
        while let Some((_, message)) = queue.pop(&running, |shard, _| shard != ShardId(0)) {
            running.push(peer(&message));
        }
        assert_eq!(running, [2, 2, 2, 2, 3, 3, 3, 3].map(NodeId));
        assert_eq!(queue.remove_to(NodeId(2)), [ShardId(0), ShardId(5)]);
        let (shard, message) = queue.pop(&running[4..], |_, _| true).unwrap();
        assert_eq!((shard, peer(&message)), (ShardId(0), NodeId(4)));
    }
}
