//! Peers: the set of other nodes, and whether their packets and replicas are accepted.

use super::{Peer, Router, read, write};
use crate::ids::{Incarnation, NodeId, ReplicaId};

/// Traffic that this node accepts from a node of the map.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct PeerAccess {
    /// Only incarnation from which Raft messages are accepted.
    accepted: Option<Incarnation>,
    /// Whether packets are exchanged with the node.
    is_admitted: bool,
}

impl Router {
    /// Sets the other nodes. Removed ones count as unreachable from then on.
    pub(super) fn set_peers(&self, peers: Vec<NodeId>) {
        let gone = self.peers().into_keys().filter(|node| !peers.contains(node));
        for node in gone {
            self.dismiss(node);
            write(&self.0.access).remove(&node);
            write(&self.0.peers).remove(&node);
        }
        self.levels().set_others(&peers, self.running());
        for node in peers {
            write(&self.0.access).entry(node).or_default();
            write(&self.0.peers).entry(node).or_insert(Peer { beat: None, up: false });
        }
    }

    /// Sets the only incarnation of a node from which Raft messages are accepted. `None` rejects
    /// all.
    pub fn accept(&self, node: NodeId, incarnation: Option<Incarnation>) {
        write(&self.0.access).entry(node).and_modify(|access| access.accepted = incarnation);
        if let Some(contact) = incarnation.and_then(|_| self.contact_of(node)) {
            self.hear_contact(node, contact);
        }
        self.0.membership.notify();
    }

    /// Returns the Raft id of a node's replicas, or `None` if no incarnation of the node is
    /// accepted.
    #[must_use]
    pub fn replica(&self, node: NodeId) -> Option<ReplicaId> {
        let incarnation = read(&self.0.access).get(&node)?.accepted?;
        Some(ReplicaId::of(node, incarnation))
    }

    /// Returns whether the map has a node.
    pub(super) fn is_member(&self, node: NodeId) -> bool {
        read(&self.0.access).contains_key(&node)
    }

    /// Returns whether packets are exchanged with another node.
    pub(super) fn is_admitted(&self, node: NodeId) -> bool {
        read(&self.0.access).get(&node).is_some_and(|access| access.is_admitted)
    }

    /// Sets whether packets are exchanged with a node of the map. Returns whether this has changed.
    pub(super) fn set_admitted(&self, node: NodeId, is_admitted: bool) -> bool {
        let mut all = write(&self.0.access);
        let access = all.get_mut(&node);
        access.is_some_and(|it| std::mem::replace(&mut it.is_admitted, is_admitted) != is_admitted)
    }
}
