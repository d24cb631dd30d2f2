//! Checkpoint progress of one shard: the checkpoint on disk, and the one that is being written.

use raft::eraftpb::ConfState;

use crate::ids::{Number, UserId};
use crate::shard::raft_log::{LogPosition, RaftLog};
use crate::shard::state::State;

/// Number of applied entries after which a checkpoint is written even if no mailbox changed, so
/// that the log can be truncated.
const QUIET_ENTRIES: u64 = 256;
/// Size of newly applied entries from which a checkpoint precedes the shard's turn, in bytes. The
/// worker encodes a checkpoint in one step, so a large one would delay the users of all shards.
const LOG_BYTES_MAX: usize = 2 * 1024 * 1024;

/// Checkpoint progress of one shard.
#[derive(Debug)]
pub(in crate::shard::worker) struct CheckpointProgress {
    /// Index of the newest checkpoint on disk.
    durable: u64,
    running: Option<RunningCheckpoint>,
    /// Whether a checkpoint is needed before the shard's next turn.
    is_requested: bool,
    /// Whether a repair needs a checkpoint, even at the index of the last one.
    is_forced: bool,
}

/// A checkpoint that is being written.
#[derive(Debug)]
pub(super) struct RunningCheckpoint {
    pub(super) at: LogPosition,
    pub(super) members: ConfState,
    /// The mailboxes in this checkpoint. Their log entries up to the given number can leave memory
    /// when it is on disk.
    pub(super) saved: Vec<(UserId, Number)>,
}

impl CheckpointProgress {
    pub(in crate::shard::worker) const fn new(durable: u64) -> Self {
        Self { durable, running: None, is_requested: false, is_forced: false }
    }

    pub(in crate::shard::worker) const fn is_running(&self) -> bool {
        self.running.is_some()
    }

    /// Returns whether a checkpoint on disk contains this entry. Requests one if not.
    pub(in crate::shard::worker) const fn require(&mut self, index: u64) -> bool {
        self.is_requested |= self.durable < index;
        self.durable >= index
    }

    /// Continues after a checkpoint that has replaced the shard's own.
    pub(in crate::shard::worker) fn restart_at(&mut self, durable: u64) {
        (self.durable, self.running, self.is_forced) = (durable, None, false);
    }

    /// Requests a checkpoint for a repair. It needs no new log entry, which a damaged shard may be
    /// unable to commit.
    pub(in crate::shard::worker) const fn force(&mut self) {
        (self.is_requested, self.is_forced) = (true, true);
    }

    pub(in crate::shard::worker) const fn is_forced(&self) -> bool {
        self.is_forced
    }

    /// Requests a checkpoint before the shard's next turn.
    pub(super) const fn request(&mut self) {
        self.is_requested = true;
    }

    /// Requests a checkpoint if many bytes were applied since the last one. A large outbox raises
    /// that limit, because each checkpoint repeats it.
    pub(super) fn limit_size(&mut self, log: &RaftLog, applied: u64, outbox_bytes: usize) {
        let most = LOG_BYTES_MAX + outbox_bytes;
        self.is_requested |= !self.is_running()
            && log.bytes() > most
            && log.bytes_of(self.durable + 1..=applied) > most;
    }

    pub(super) const fn is_requested(&self) -> bool {
        self.is_requested
    }

    /// Returns whether a checkpoint of this state is worth writing.
    pub(super) fn is_needed(&self, state: &State) -> bool {
        let (index, _) = state.applied();
        let is_log_long = index >= self.durable + QUIET_ENTRIES;
        self.is_forced
            || index != self.durable && (self.is_requested || is_log_long || state.is_dirty())
    }

    /// Returns whether changes outside of commands, such as a purge, wait for a log entry. Each
    /// checkpoint needs an index of its own.
    pub(super) fn needs_entry(&self, state: &State) -> bool {
        state.applied().0 == self.durable && state.is_dirty()
    }

    /// Records the start of a write, which serves all earlier requests.
    pub(super) fn begin(&mut self, checkpoint: RunningCheckpoint) {
        (self.is_requested, self.is_forced) = (false, false);
        self.running = Some(checkpoint);
    }

    /// Records the end of a write, and returns its checkpoint.
    pub(super) const fn take_running(&mut self) -> Option<RunningCheckpoint> {
        self.running.take()
    }

    /// Records that the checkpoint with this index is the newest on disk.
    pub(super) const fn confirm(&mut self, index: u64) {
        self.durable = index;
    }
}

#[cfg(test)]
mod tests {
    use raft::eraftpb::{Entry, HardState};

    use super::*;

    #[test]
    fn a_flood_gets_checkpoints_before_the_turn_of_its_shard() {
        let entry = |index| Entry { index, data: vec![0; 32_000].into(), ..Entry::default() };
        let (start, entries) = (LogPosition::default(), (1..=100).map(entry).collect());
        let log = RaftLog::restore(HardState::default(), ConfState::default(), start, entries);
        let is_requested = |durable, applied, outbox_bytes| {
            let mut progress = CheckpointProgress::new(durable);
            progress.limit_size(&log, applied, outbox_bytes);
            progress.is_requested()
        };
        assert!(is_requested(0, 100, 0));
        assert!(!is_requested(50, 100, 0), "entries before the last checkpoint do not count");
        assert!(!is_requested(0, 1, 0), "a checkpoint cannot cover unapplied entries");
        assert!(!is_requested(0, 100, LOG_BYTES_MAX), "it would mostly repeat the outbox");
    }
}
