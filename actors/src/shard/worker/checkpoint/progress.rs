//! Checkpoint progress of one shard: the checkpoint on disk, and the one that is being written.

use raft::eraftpb::ConfState;

use crate::ids::{Number, UserId};
use crate::shard::raft_log::LogPosition;
use crate::shard::state::State;

/// Number of applied entries after which a checkpoint is written even if no mailbox changed, so
/// that the log can be truncated.
const QUIET_ENTRIES: u64 = 256;

/// Checkpoint progress of one shard.
#[derive(Debug)]
pub(in crate::shard::worker) struct CheckpointProgress {
    /// Index of the newest checkpoint on disk.
    durable: u64,
    running: Option<RunningCheckpoint>,
    /// Whether a checkpoint is needed before the shard's next turn.
    is_requested: bool,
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
        Self { durable, running: None, is_requested: false }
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
        self.durable = durable;
        self.running = None;
    }

    /// Requests a checkpoint before the shard's next turn.
    pub(super) const fn request(&mut self) {
        self.is_requested = true;
    }

    pub(super) const fn is_requested(&self) -> bool {
        self.is_requested
    }

    /// Returns whether a checkpoint of this state is worth writing.
    pub(super) fn is_needed(&self, state: &State) -> bool {
        let (index, _) = state.applied();
        let is_log_long = index >= self.durable + QUIET_ENTRIES;
        index != self.durable && (self.is_requested || is_log_long || state.is_dirty())
    }

    /// Returns whether changes outside of commands, such as a purge, wait for a log entry. Each
    /// checkpoint needs an index of its own.
    pub(super) fn needs_entry(&self, state: &State) -> bool {
        state.applied().0 == self.durable && state.is_dirty()
    }

    /// Records the start of a write, which serves all earlier requests.
    pub(super) fn begin(&mut self, checkpoint: RunningCheckpoint) {
        self.is_requested = false;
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
