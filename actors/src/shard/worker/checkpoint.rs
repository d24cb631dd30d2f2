//! Checkpoints: writes the state of each shard to disk in turn, then truncates its log and frees
//! memory.

pub(super) mod head;
mod memory_budget;
mod progress;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use super::connected_users::ConnectedUsers;
use super::transfer::OutgoingTransfer;
use super::{HostedShard, Msg, WorkerCore, purge};
use crate::codec::BadBytes;
use crate::ids::{ShardId, UserId};
use crate::level::UnknownLevel;
use crate::mutant::{Mutant, is_planted};
use crate::shard::raft_log::LogPosition;
use crate::store::{Checkpoint, LogStart, Record, Replicas, StoreError};
use progress::RunningCheckpoint;

pub(super) use memory_budget::MemoryBudget;
pub(super) use progress::CheckpointProgress;

impl WorkerCore {
    /// Writes checkpoints of the shards whose turn it is. Each shard has one turn per
    /// `checkpoint_every`. The turns are spread evenly, because taking many checkpoints at once
    /// would delay all waiting messages.
    pub(super) fn checkpoint_some(&mut self) {
        let tick = self.settings.tick.max(Duration::from_millis(1));
        let round = (self.settings.checkpoint_every.as_millis() / tick.as_millis()).max(1);
        let (turn, count) = (u128::from(self.ticks) % round, self.shards.len() as u128);
        if turn == 0 {
            self.measure_memory();
        }
        let (excess, wall) = (self.memory.excess_per_shard(), self.router.agreed());
        let now = self.now();
        let (mut checkpoints, mut to_clean) = (Vec::new(), Vec::new());
        for (at, hosted) in self.shards.values_mut().enumerate() {
            if hosted.replica.wants_checkpoint() {
                hosted.checkpoints.request();
            }
            let (log, state) = (hosted.replica.log(), hosted.replica.state());
            hosted.checkpoints.limit_size(log, state.applied().0, state.outbox().weight());
            let due = turn == at as u128 * round / count;
            let runs = if due { purge::runs(hosted, wall) } else { Vec::new() };
            if due && excess > 0 {
                let purged: BTreeSet<&UserId> = runs.iter().map(|(_, user, _)| user).collect();
                let is_busy = |user: &UserId| {
                    self.mailboxes.is_running(user)
                        || self.reads.is_loading(user)
                        || purged.contains(user)
                };
                evict(hosted, excess, is_busy, &self.users, now);
            }
            to_clean.extend(runs);
            if due && hosted.checkpoints.needs_entry(hosted.replica.state()) {
                hosted.leader.request_entry();
            }
            if due || hosted.checkpoints.is_requested() {
                checkpoints.extend(begin_checkpoint(hosted));
            }
        }
        self.store(checkpoints);
        for (shard, user, run) in to_clean {
            self.read_to_clean(shard, user, run);
        }
    }

    /// Writes checkpoints of all changed shards.
    pub(super) fn checkpoint_all(&mut self) {
        let checkpoints = self.shards.values_mut().filter_map(begin_checkpoint).collect();
        self.store(checkpoints);
    }

    fn store(&self, checkpoints: Vec<Checkpoint>) {
        if checkpoints.is_empty() {
            return;
        }
        let worker = Arc::clone(&self.host);
        let done = Box::new(move |stored| worker.send(Msg::Stored(stored)));
        self.storage.checkpoint(checkpoints, done);
    }

    /// Truncates the logs of these shards and frees memory, after their checkpoints have reached
    /// the disk.
    pub(super) fn stored(&mut self, stored: &[(ShardId, u64)]) {
        let (mut records, mut replaced) = (Vec::new(), Vec::new());
        for (shard, index) in stored {
            let Some(hosted) = self.shards.get_mut(shard) else { continue };
            let Some(RunningCheckpoint { at, members, saved }) = hosted.checkpoints.take_running()
            else {
                continue;
            };
            // A checkpoint from another replica is being installed, and the log restarts after it.
            let late = hosted.replica.is_installing() && !is_planted(Mutant::StoresLate);
            if at.index != *index || late {
                continue;
            }
            hosted.checkpoints.confirm(*index);
            hosted.replica.state_mut().checkpointed(&saved);
            if let Some((owner, chunks)) = hosted.repairs.mailboxes.take_written() {
                tracing::info!(%shard, user = %owner, "damaged mailbox fetched from another replica");
                hosted.replica.state_mut().mailbox_replaced(&owner, chunks);
                replaced.push((*shard, owner, chunks));
            }
            hosted.replica.keep_log_after(hosted.backups.need_after());
            let retains = members.voters.len() + members.learners.len() > 1;
            let start = hosted.replica.checkpointed(at, members);
            let compact = Some(LogStart { index: start.index, term: start.term });
            records.push(Record { shard: *shard, compact, retains, ..Record::default() });
        }
        self.storage.log(records, Arc::new(|_| ()));
        replaced.into_iter().for_each(|(shard, owner, chunks)| self.load(shard, &owner, chunks));
        self.continue_transfers_after(stored);
    }

    /// Measures the shards, and sets the evictions for the next round of checkpoints.
    fn measure_memory(&mut self) {
        for hosted in self.shards.values_mut() {
            hosted.bytes = hosted.replica.state().weight();
        }
        let sizes = self.shards.values().map(|hosted| hosted.bytes);
        if let Some(bytes) = self.memory.begin_round(sizes, self.runs.weight()) {
            tracing::warn!(
                excess_bytes = bytes,
                "memory budget exceeded by active mailboxes and the list of accounts: raise \
                 `storage.memory_budget_mib`, or add nodes"
            );
        }
    }
}

/// Evicts unused mailboxes of a shard from memory.
fn evict(
    hosted: &mut HostedShard,
    bytes: usize,
    is_busy: impl Fn(&UserId) -> bool,
    users: &ConnectedUsers,
    now: Duration,
) {
    // The data of a running checkpoint is not on disk yet. A mailbox evicted at this moment would
    // be read back in its previous state.
    if hosted.checkpoints.is_running() && !is_planted(Mutant::CoolsEarly) {
        return;
    }
    let is_in_use = |user: &UserId| {
        let is_pending = |device: &_| hosted.leader.has_pending_cursor(user, device);
        is_busy(user) || users.is_active(user, now, is_pending)
    };
    let freed = hosted.replica.evict(bytes, is_in_use);
    if freed > 0 {
        tracing::debug!(shard = %hosted.replica.shard(), bytes = freed, "mailboxes evicted");
    }
}

/// Returns the checkpoint to write for this shard, if it needs one and none is being written.
fn begin_checkpoint(hosted: &mut HostedShard) -> Option<Checkpoint> {
    let state = hosted.replica.state();
    let (index, term) = state.applied();
    let busy = hosted.checkpoints.is_running()
        || hosted.transfers.values().any(OutgoingTransfer::pauses_checkpoints)
        || hosted.backups.pin_checkpoint()
        || hosted.repairs.mailboxes.pin_checkpoint()
        || !hosted.has_state()
        || hosted.replica.lacks_state() && !hosted.checkpoints.is_forced();
    if busy || state.is_below_floor() || !hosted.checkpoints.is_needed(state) {
        return None;
    }
    let members = hosted.replica.members().clone();
    let replicas = Replicas { voters: members.voters.clone(), learners: members.learners.clone() };
    let (head, mut changes, saved) = hosted.replica.state_mut().checkpoint();
    let (head, more) = head::split(head);
    let fetched = hosted.repairs.mailboxes.take_changes();
    changes.puts.extend(more.into_iter().chain(fetched.puts));
    changes.deletes.extend(fetched.deletes);
    hosted.checkpoints.begin(RunningCheckpoint { at: LogPosition { index, term }, members, saved });
    let checkpoint = Checkpoint {
        shard: hosted.shard(),
        at: LogStart { index, term },
        replicas,
        head,
        puts: changes.puts,
        deletes: changes.deletes,
    };
    hosted.transfers.values_mut().for_each(|transfer| transfer.checkpoint_begun(&checkpoint));
    Some(checkpoint)
}

/// Returns the error for a damaged mailbox.
pub(crate) fn bad_mailbox(shard: ShardId, user: &UserId, why: BadBytes) -> StoreError {
    let key = format!("shard {shard}, mailbox of {user}");
    StoreError::BadValue { dir: "state".into(), key, why }
}

/// Returns the error for a log entry of a level that this program does not know.
pub(crate) fn newer_log(shard: ShardId, unknown: UnknownLevel) -> StoreError {
    let key = format!("shard {shard}, log");
    StoreError::BadValue { dir: "journal".into(), key, why: BadBytes::Newer(unknown) }
}
