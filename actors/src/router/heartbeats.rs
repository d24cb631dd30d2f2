//! Heartbeats: status messages between nodes, and the last known status of each node.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

use super::{Inbound, Router, read, write};
use crate::cluster::Class;
use crate::fitness::LinkFault;
use crate::ids::{NodeId, ShardId, Timestamp};
use crate::map;
use crate::packet::{Beat, Packet, ShardHealth};

/// Last known status of another node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Peer {
    /// Last heartbeat of the node.
    pub beat: Option<Beat>,
    /// Whether the link to the node is up.
    pub up: bool,
}

impl Router {
    /// Sets the number of connected sessions that heartbeats report.
    pub fn set_connected(&self, sessions: u32) {
        self.0.connected.store(sessions, Ordering::Relaxed);
    }

    /// Sets the replica status of the shards that this node leads. Heartbeats report it.
    pub fn set_health(&self, health: Vec<ShardHealth>) {
        *write(&self.0.health) = health;
    }

    /// Returns the replica status of the shards that this node leads.
    #[must_use]
    pub fn health(&self) -> Vec<ShardHealth> {
        read(&self.0.health).clone()
    }

    /// Sets whether the node is draining. Heartbeats then ask the other nodes to give it no
    /// leadership.
    pub fn set_draining(&self, is_draining: bool) {
        self.0.draining.store(is_draining, Ordering::Relaxed);
    }

    /// Returns whether the node is draining.
    #[must_use]
    pub fn is_draining(&self) -> bool {
        self.0.draining.load(Ordering::Relaxed)
    }

    /// Sends a heartbeat to all peers at once, to announce which shards this node leads.
    pub fn announce(&self) {
        let beat = self.heartbeat();
        for peer in read(&self.0.peers).keys() {
            let packets = [Packet::Beat(beat.clone())];
            let _repeated_later = self.send(*peer, Class::Control, &packets);
        }
    }

    /// Returns the status of all other nodes.
    #[must_use]
    pub fn peers(&self) -> BTreeMap<NodeId, Peer> {
        read(&self.0.peers).clone()
    }

    /// Returns whether the link to a node is up. Always true for this node.
    #[must_use]
    pub fn is_up(&self, node: NodeId) -> bool {
        node == self.0.me || read(&self.0.peers).get(&node).is_some_and(|peer| peer.up)
    }

    /// Returns whether the last known leader of a shard is on a node whose link is up.
    #[must_use]
    pub fn reaches_leader(&self, shard: ShardId) -> bool {
        self.leader(shard).is_some_and(|(_, leader)| self.is_up(leader))
    }

    /// Returns whether this node has links to a majority of the nodes, including itself.
    #[must_use]
    pub(crate) fn reaches_majority(&self) -> bool {
        map::is_majority(&self.map().quorums(), |node| self.is_up(node))
    }

    /// Returns whether another node can serve a shard's users although this one cannot: this node
    /// reaches no majority, or only its own link to the leader is cut.
    #[must_use]
    pub fn is_cut_off(&self, shard: Option<ShardId>) -> bool {
        let is_cut = |(_, leader): (u64, NodeId)| {
            let fault = self.fitness().get(&self.0.me)?.bad_links.get(&leader).copied();
            fault.filter(|fault| *fault == LinkFault::Cut && !self.is_up(leader))
        };
        !self.reaches_majority() || shard.and_then(|it| self.leader(it)).and_then(is_cut).is_some()
    }

    /// Handles the admission of a node, or the loss of the link to an admitted one.
    pub(super) fn link(&self, node: NodeId, up: bool) {
        let had_majority = self.reaches_majority();
        if let Some(peer) = write(&self.0.peers).get_mut(&node) {
            peer.up = up;
        }
        if had_majority && !self.reaches_majority() {
            self.tell_sessions(&Inbound::MajorityLost);
        }
        if !up {
            write(&self.0.clocks).lost(node);
        }
        for worker in self.workers() {
            worker.link(node, up);
        }
        for shard in (0..self.0.shards).map(ShardId) {
            if up && self.leader(shard).is_some_and(|(_, leader)| leader == node) {
                self.moved(shard);
            }
        }
    }

    pub(super) fn record_heartbeat(&self, from: NodeId, beat: Beat) {
        for (shard, term) in &beat.leads {
            self.record_leader(*shard, *term, from);
        }
        let wall = beat.wall;
        let mut peers = write(&self.0.peers);
        let Some(peer) = peers.get_mut(&from) else { return };
        peer.beat = Some(beat);
        if peer.up {
            write(&self.0.clocks).heard(from, wall, self.running());
            drop(peers);
            self.compare();
        }
    }

    /// Logs when this node's clock starts to differ from the cluster clock, and when it is correct
    /// again.
    fn compare(&self) {
        let off = read(&self.0.clocks).correction(self.0.clock.wall(), self.running());
        let was_off = self.0.clock_is_off.swap(off != 0, Ordering::Relaxed);
        let seconds = off / 1000;
        match (was_off, off) {
            (true, 0) => tracing::info!("clock of this node is correct again"),
            (false, off) if off != 0 => {
                tracing::warn!(seconds, "clock of this node is wrong: adjust it by about `seconds`")
            }
            _ => {}
        }
    }

    /// Returns the time that leaders on this node must use.
    #[must_use]
    pub fn agreed(&self) -> Timestamp {
        read(&self.0.clocks).agreed(self.0.clock.wall(), self.running())
    }

    /// Returns the last known leader of a shard with its term, if it is reachable and, by its last
    /// heartbeat, still serves requests.
    #[must_use]
    pub fn serving_leader(&self, shard: ShardId) -> Option<(u64, NodeId)> {
        let (term, node) = self.leader(shard)?;
        let serves = if node == self.0.me {
            self.0.serving[usize::from(shard.0)].load(Ordering::Acquire)
        } else {
            let peers = read(&self.0.peers);
            let beat = peers.get(&node).filter(|peer| peer.up).and_then(|peer| peer.beat.as_ref());
            beat.is_some_and(|beat| beat.leads.contains(&(shard, term)))
        };
        serves.then_some((term, node))
    }

    /// Returns whether every shard has a leader on another node than this one.
    #[must_use]
    pub fn can_spare(&self, node: NodeId) -> bool {
        let mut leaders = (0..self.0.shards).map(|shard| self.serving_leader(ShardId(shard)));
        leaders.all(|leader| leader.is_some_and(|(_, leader)| leader != node))
    }

    /// Returns the content of the next heartbeat.
    pub(super) fn heartbeat(&self) -> Beat {
        let mut leads = Vec::new();
        for shard in (0..self.0.shards).map(ShardId) {
            let serves = self.0.serving[usize::from(shard.0)].load(Ordering::Acquire);
            // During a handover, this node may already know another leader with a newer term.
            if let (true, Some((term, node))) = (serves, self.leader(shard))
                && node == self.0.me
            {
                leads.push((shard, term));
            }
        }
        Beat {
            boot: self.0.boot,
            wall: self.0.clock.wall(),
            leads,
            sessions: self.0.connected.load(Ordering::Relaxed),
            version: env!("CARGO_PKG_VERSION").into(),
            draining: self.is_draining(),
            pid: std::process::id(),
            health: read(&self.0.health).clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock;
    use crate::ids::BootId;

    fn beat(wall: u64, leads: &[(ShardId, u64)]) -> Beat {
        let leads = leads.to_vec();
        Beat { wall: Timestamp(wall), leads, ..router(9).heartbeat() }
    }

    fn router(me: u16) -> Router {
        let others = (1..=3).map(NodeId).filter(|node| *node != NodeId(me));
        Router::new(NodeId(me), BootId(1), 4, others, clock::system())
    }

    #[test]
    fn leaders_use_the_median_clock_of_reachable_nodes() {
        const DAY: u64 = 24 * 3600 * 1000;
        let (router, now) = (router(1), clock::wall());
        let early = || clock::wall().0 - router.agreed().0;
        router.record_heartbeat(NodeId(2), beat(now.0 - DAY, &[]));
        assert_eq!(early(), 0, "an unreachable node does not count");
        router.link(NodeId(2), true);
        router.link(NodeId(3), true);
        for node in [NodeId(2), NodeId(3)] {
            router.record_heartbeat(node, beat(now.0 - DAY, &[]));
        }
        assert!(early().abs_diff(DAY) < 1_000, "{}", early());
        router.record_heartbeat(NodeId(3), beat(now.0, &[]));
        assert_eq!(early(), 0, "only one clock is wrong");
        router.link(NodeId(3), false);
        assert!(early().abs_diff(DAY) < 1_000, "{}", early());
    }

    #[test]
    fn every_heartbeat_lists_the_led_shards() {
        let (router, shard) = (router(1), ShardId(2));
        router.serves(shard, 5, true);
        assert_eq!(router.serving_leader(shard), Some((5, NodeId(1))));
        router.serves(shard, 5, false);
        assert_eq!(router.leader(shard), Some((5, NodeId(1))), "no other leader is known");
        assert_eq!(router.serving_leader(shard), None);
        router.record_heartbeat(NodeId(2), beat(0, &[(shard, 6)]));
        assert_eq!(router.serving_leader(shard), None, "the node is unreachable");
        router.link(NodeId(2), true);
        assert_eq!(router.serving_leader(shard), Some((6, NodeId(2))));
        router.record_heartbeat(NodeId(2), beat(0, &[]));
        assert_eq!(router.serving_leader(shard), None);
    }

    #[test]
    fn a_node_that_leads_a_shard_cannot_be_spared() {
        let router = router(1);
        (0..3).for_each(|shard| router.serves(ShardId(shard), 5, true));
        router.link(NodeId(2), true);
        router.link(NodeId(3), true);
        assert!(!router.can_spare(NodeId(3)), "shard 3 has no leader");
        router.record_heartbeat(NodeId(2), beat(0, &[(ShardId(3), 5)]));
        assert!(router.can_spare(NodeId(3)) && !router.can_spare(NodeId(2)));
        router.link(NodeId(2), false);
        assert!(!router.can_spare(NodeId(3)), "the leader of shard 3 is unreachable");
    }
}
