//! Empty state: replicas that are new or damaged, or whose shard has moved away.

use std::collections::BTreeSet;

use raft::eraftpb::{EntryType, Message, MessageType};
use raft::{INVALID_ID, INVALID_INDEX, StateRole};

use super::members::Change;
use super::{LogPosition, Replica, State};
use crate::codec;

/// Number of election timeouts without a leader after which a replica without state campaigns.
const TIMEOUTS_BEFORE_CAMPAIGN: usize = 3;

impl Replica {
    /// Marks the state as lost. From then on this replica votes, but applies no entries. It
    /// hands its leadership over, and asks the leader for a checkpoint.
    pub(crate) const fn lose_state(&mut self) {
        self.lacks_state = true;
    }

    /// Undoes `lose_state` for a replica whose state is still in memory.
    pub(crate) fn regain_state(&mut self) {
        self.lacks_state = false;
        let raft = &mut self.raft.raft;
        raft.pending_request_snapshot = INVALID_INDEX;
        // Sessions notice a leader only by its new term.
        if raft.state == StateRole::Leader {
            raft.become_follower(raft.term, INVALID_ID);
        }
    }

    /// Whether the state is lost and no other checkpoint is installed yet.
    #[must_use]
    pub const fn lacks_state(&self) -> bool {
        self.lacks_state
    }

    /// Marks this replica as one that has never had a state. It neither votes nor leads until a
    /// leader has sent a checkpoint.
    pub(crate) const fn begin_blank(&mut self) {
        (self.lacks_state, self.is_blank, self.is_dormant) = (true, true, true);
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
    pub(crate) fn drop_applied(&mut self) -> LogPosition {
        let applied = self.raft.raft.raft_log.applied;
        self.raft.mut_store().compact(applied)
    }

    /// Advances the clock of a replica without state.
    ///
    /// Its log can be the longest of the running replicas, and then no other can be elected. So it
    /// campaigns late, and leads only until a follower has its entries.
    pub(super) fn tick_without_state(&mut self) {
        if self.raft.raft.state == StateRole::Leader {
            self.raft.tick();
            return self.step_down();
        }
        // The lease of a silent leader must end, or this replica would ignore all candidates.
        let raft = &mut self.raft.raft;
        raft.election_elapsed += 1;
        if raft.election_elapsed >= TIMEOUTS_BEFORE_CAMPAIGN * raft.election_timeout() {
            raft.election_elapsed = 0;
            if raft.promotable() {
                self.campaign_without_state();
            }
        }
        self.request_state();
    }

    /// Whether a checkpoint is older than the log that this replica has confirmed. The library
    /// would drop the confirmed entries after it.
    pub(super) fn is_outdated_checkpoint(&self, message: &Message) -> bool {
        super::carries_image(message)
            && !self.is_dormant
            && message.get_snapshot().get_metadata().index < self.raft.raft.pending_request_snapshot
    }

    /// The library campaigns only after all committed membership changes are applied. A start
    /// without state takes its members from the journal, which usually has those changes already.
    fn campaign_without_state(&mut self) {
        let applied = self.raft.raft.raft_log.applied;
        if let Some(last) = self.committed.back().filter(|_| self.knows_committed_members()) {
            self.raft.raft.raft_log.applied = last.index;
        }
        let _tried_again = self.raft.campaign();
        self.raft.raft.raft_log.applied = applied;
    }

    /// Whether the unapplied entries would lead to the present members.
    fn knows_committed_members(&self) -> bool {
        let (members, mut seen) = (self.members(), BTreeSet::new());
        let changes =
            self.committed.iter().filter(|it| it.get_entry_type() != EntryType::EntryNormal);
        changes.rev().all(|entry| {
            let (id, roles) = match codec::decode(&entry.context) {
                Ok(Change::Remove(id)) => (id.0, (false, false)),
                Ok(Change::Learn(id)) => (id.0, (false, true)),
                Ok(Change::Promote(id)) => (id.0, (true, false)),
                Err(_) => return false,
            };
            !seen.insert(id)
                || roles == (members.voters.contains(&id), members.learners.contains(&id))
        })
    }

    fn step_down(&mut self) {
        let me = crate::ids::ReplicaId(self.raft.raft.id).node();
        let able = self.voting_nodes().filter(|node| *node != me && self.could_lead(*node));
        let active = able.filter(|node| self.progress(*node).is_some_and(|(_, active)| active));
        if let Some(to) = active.max_by_key(|node| self.progress(*node))
            && !self.is_transferring()
        {
            self.transfer(to);
        }
    }

    /// Asks the leader for a checkpoint at the end of this log.
    ///
    /// The library refuses entries during a request, and the leader has no such checkpoint before it
    /// commits that end. The leader may need this replica for its majority. So a new leader first
    /// gets its own entry accepted, and the confirmation is repeated in case it was lost.
    fn request_state(&mut self) {
        let raft = &mut self.raft.raft;
        let (index, log) = (raft.pending_request_snapshot, &raft.raft_log);
        if log.last_term() != raft.term || raft.leader_id == INVALID_ID {
            return;
        }
        if index == INVALID_INDEX {
            let _tried_again = self.raft.request_snapshot();
        } else if (log.committed + 1..=log.persisted).contains(&index) {
            let (from, to, term, commit) = (raft.id, raft.leader_id, raft.term, log.committed);
            let mut confirmation = Message { from, to, term, index, commit, ..Message::default() };
            confirmation.set_msg_type(MessageType::MsgAppendResponse);
            raft.msgs.push(confirmation);
        }
    }

    /// Makes a dormant replica answer each message of a leader with a request for a checkpoint. The
    /// request of any other replica ends with its term.
    pub(super) fn renew_request(&mut self, message: &Message) {
        let raft = &mut self.raft.raft;
        if self.is_dormant {
            raft.pending_request_snapshot = raft.raft_log.committed.max(1);
        } else if self.lacks_state && message.term > raft.raft_log.last_term() {
            raft.pending_request_snapshot = INVALID_INDEX;
        }
    }
}
