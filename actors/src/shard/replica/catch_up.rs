//! Catch-up: a leader's followers that need entries from the journal, or a checkpoint.

use std::ops::Range;

use raft::eraftpb::Entry;
use raft::{INVALID_INDEX, Progress, ProgressState, StateRole};

use super::Replica;
use crate::ids::ReplicaId;

/// Maximum number of entries in one read of the journal.
const PAGE_ENTRIES: u64 = 512;

/// A follower that needs entries from the leader's journal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Lag {
    /// The follower.
    pub follower: ReplicaId,
    /// Indexes for the next message. `None` while Raft waits for an answer.
    pub next: Option<Range<u64>>,
    /// Number of unanswered messages with entries.
    pub in_flight: usize,
}

impl Replica {
    /// Whether Raft has asked for entries from the journal. Calling this clears the flag.
    #[must_use]
    pub(crate) fn wants_journal(&self) -> bool {
        self.log().retained.take_wanted()
    }

    /// Returns the active followers of this leader that need entries from the journal.
    pub(crate) fn lags(&self) -> impl Iterator<Item = Lag> {
        let followers = self.raft.raft.prs().iter();
        let active = followers.filter(|(_, it)| it.recent_active && self.needs_journal(it));
        active.map(|(id, progress)| {
            let end = self.log().first().min(progress.next_idx + PAGE_ENTRIES);
            Lag {
                follower: ReplicaId(*id),
                next: (!progress.is_paused()).then_some(progress.next_idx..end),
                in_flight: progress.ins.count().max(usize::from(progress.is_paused())),
            }
        })
    }

    /// Sends entries that were read from index `first` on, if the follower still needs them.
    /// Without entries, the journal has dropped them, and the follower gets a checkpoint.
    pub(crate) fn send_retained(&mut self, follower: ReplicaId, first: u64, entries: Vec<Entry>) {
        let progress = self.raft.raft.prs().get(follower.0);
        if !progress.is_some_and(|it| self.needs_journal(it) && it.next_idx == first) {
            return;
        }
        // An empty follower needs only the state, and not the history with its erased texts.
        if entries.is_empty() || first == 1 {
            self.raft.mut_store().retained.drop_through(first);
        }
        self.raft.mut_store().retained.set_page(entries);
        self.raft.raft.send_append(follower.0);
        self.raft.mut_store().retained.set_page(Vec::new());
    }

    /// Whether this leader sends no entries to a follower until a checkpoint has arrived there.
    #[must_use]
    pub(crate) fn owes_checkpoint(&self, follower: ReplicaId) -> bool {
        let progress = self.raft.raft.prs().get(follower.0);
        progress.is_some_and(|progress| progress.state == ProgressState::Snapshot)
    }

    /// Reports the index of the checkpoint that a follower gets. It can be newer than the one that
    /// Raft has asked for.
    pub(crate) fn sends_checkpoint(&mut self, follower: ReplicaId, index: u64) {
        let progress = self.raft.raft.mut_prs().get_mut(follower.0);
        if let Some(progress) = progress.filter(|it| it.state == ProgressState::Snapshot) {
            progress.pending_snapshot = index;
        }
    }

    fn needs_journal(&self, progress: &Progress) -> bool {
        self.raft.raft.state == StateRole::Leader
            && progress.state != ProgressState::Snapshot
            && progress.pending_request_snapshot == INVALID_INDEX
            && self.log().retained_indexes().contains(&progress.next_idx)
    }
}
