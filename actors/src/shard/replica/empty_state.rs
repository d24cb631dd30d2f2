//! Empty state: replicas that are new or damaged, or whose shard has moved away.

use super::{LogPosition, Replica, State};

impl Replica {
    /// Marks the state as lost. From then on this replica votes and stores entries, but applies
    /// none and does not lead. It asks the leader for a checkpoint.
    pub const fn lose_state(&mut self) {
        self.lacks_state = true;
    }

    /// Whether the state is lost and no other checkpoint is installed yet.
    #[must_use]
    pub const fn lacks_state(&self) -> bool {
        self.lacks_state
    }

    /// Marks this replica as one that has never had a state. It neither votes nor leads until a
    /// leader has sent a checkpoint.
    pub const fn begin_blank(&mut self) {
        (self.lacks_state, self.is_blank, self.is_dormant) = (true, true, true);
    }

    /// Whether this replica has never had a state.
    #[must_use]
    pub const fn is_blank(&self) -> bool {
        self.is_blank
    }

    /// Replaces the state by an empty one, after the replica was removed from its group. The vote
    /// and the log stay.
    pub fn discard(&mut self, empty: State) {
        self.state = empty;
        (self.lacks_state, self.is_dormant) = (true, true);
    }

    /// Whether this replica has no state and is no member, as far as it knows.
    #[must_use]
    pub const fn is_dormant(&self) -> bool {
        self.is_dormant
    }

    /// Drops the applied entries of a discarded replica. Returns the new start of the log.
    pub fn drop_applied(&mut self) -> LogPosition {
        let applied = self.raft.raft.raft_log.applied;
        self.raft.mut_store().compact(applied)
    }

    /// Makes a dormant replica answer each message of a leader with a request for a checkpoint.
    pub(super) fn refuse_entries(&mut self) {
        if self.is_dormant {
            let raft = &mut self.raft.raft;
            raft.pending_request_snapshot = raft.raft_log.committed.max(1);
        }
    }
}
