//! Forced transfer: hands the leadership over without the uncommitted end of the log.
//!
//! An ordinary transfer waits until its target has all entries. Behind a thin link, the log can
//! grow faster than that. A forced one only starts an election, so Raft keeps all committed entries.
//! The senders of the others repeat them, as after a crash.

use raft::INVALID_INDEX;

use super::Replica;
use crate::ids::{NodeId, ReplicaId};

impl Replica {
    /// Returns the follower with the longest known log, if a majority without this leader supports
    /// it. `supports` gets a voter and that follower, which must support itself, too.
    pub(crate) fn longest_follower(
        &self,
        supports: impl Fn(NodeId, NodeId) -> bool,
    ) -> Option<NodeId> {
        let (raft, voters) = (&self.raft.raft, &self.members().voters);
        let others = || voters.iter().copied().filter(|id| *id != raft.id);
        let followers = others().filter_map(|id| Some((ReplicaId(id).node(), raft.prs().get(id)?)));
        let (node, progress) = followers.max_by_key(|(_, progress)| progress.matched)?;
        let votes = others().filter(|id| supports(ReplicaId(*id).node(), node)).count();
        // A new leader does not know the logs yet, and a follower without a state never leads.
        let is_current = progress.matched >= self.committed()
            && progress.pending_request_snapshot == INVALID_INDEX;
        (is_current && supports(node, node) && votes * 2 > voters.len()).then_some(node)
    }

    /// Lets a node start its election at once. It loses if other followers have received more
    /// entries meanwhile. An ordinary election then follows.
    pub(crate) fn force_transfer(&mut self, to: NodeId) {
        self.transfer(to);
        if let Some(to) = self.raft.raft.lead_transferee {
            self.raft.raft.send_timeout_now(to);
        }
    }
}
