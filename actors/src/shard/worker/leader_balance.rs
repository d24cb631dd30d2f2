//! Leader balance: transfers leadership to the preferred nodes, or away from a draining node.

use super::WorkerCore;
use crate::ids::NodeId;
use crate::shard::replica::members::CAUGHT_UP;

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

    /// Transfers leadership of some shards. Normally only a shard's preferred node receives it, but
    /// while this node drains or the shard moves away, other nodes can.
    pub(super) fn move_leaders(&mut self) {
        const AT_ONCE: usize = 4;
        let peers = self.router.peers();
        let willing = |node: &NodeId| {
            let peer = peers.get(node);
            peer.is_some_and(|p| p.up && p.beat.as_ref().is_some_and(|beat| !beat.draining))
        };
        let (me, map) = (self.router.me(), self.router.map());
        let mut moved = Vec::new();
        for hosted in self.shards.values_mut() {
            let placement = map.voters(hosted.shard());
            let must_move = self.draining || !map.is_first() && !placement.contains(&me);
            let is_preferred = placement.first() == Some(&me);
            if moved.len() >= AT_ONCE || !hosted.replica.role().serves || is_preferred && !must_move
            {
                continue;
            }
            let last = hosted.replica.last_index();
            let caught_up = |node: &NodeId| {
                let progress = hosted.replica.progress(*node);
                let caught_up =
                    progress.is_some_and(|(matched, active)| active && matched + CAUGHT_UP >= last);
                caught_up && hosted.replica.could_lead(*node)
            };
            let others = hosted.replica.voting_nodes().filter(|_| self.draining);
            let nodes = placement.iter().copied().chain(others).take(if must_move {
                usize::MAX
            } else {
                1
            });
            let to = nodes.filter(|node| *node != me && willing(node)).find(caught_up);
            if let Some(to) = to {
                tracing::debug!(shard = %hosted.shard(), node = %to, "transferring leadership");
                hosted.replica.transfer(to);
                moved.push(hosted.shard());
            }
        }
        moved.into_iter().for_each(|shard| self.touch(shard));
    }
}
