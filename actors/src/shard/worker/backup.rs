//! Backup reads: a shard leader gives its checkpoint, log and marks to backups.
//!
//! The shard goes on meanwhile. It only writes no checkpoint while a backup reads the present one,
//! and keeps log entries until the backup has them. `crate::archive` describes the whole backup.
//!
//! If damage has stopped all replicas, one of them gives its checkpoint and its whole log, but no marks.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use raft::eraftpb::{Entry, EntryType};
use raft::{GetEntriesContext, Storage as _};

use super::{HostedShard, Msg, WorkerCore};
use crate::ids::ShardId;
use crate::packet::backup::{LogEntry, PinnedCheckpoint, Reply, Request, Step, Trace};
use crate::packet::{Answer, Requester, ShardEvent};
use crate::shard::replica::{Origin, Replica};
use crate::shard::state::{Command, State};
use crate::store::{Chunk, Last, ShardDamage, ShardImage, StoreError};

/// Approximate size of one reply, in bytes. Raft messages wait behind it on the link.
const REPLY_BYTES: usize = 128 * 1024;
/// Time after its last step at which the leader forgets a backup.
const LEASE: Duration = Duration::from_secs(60);
/// Maximum number of backups that read a shard. Another one displaces the least recent.
const BACKUPS_MAX: usize = 4;
/// Maximum number of changed marks in one reply.
const CHANGES_MAX: usize = 4_096;

/// Backups that read a shard from this leader, by their numbers.
#[derive(Default)]
pub(super) struct Backups(BTreeMap<u64, Lease>);

/// Data that the leader keeps for one backup.
#[derive(Default)]
struct Lease {
    /// Time of the last step.
    used: Duration,
    pinned: Option<PinnedCheckpoint>,
    /// Index of the last entry that the backup has.
    has: Option<u64>,
    /// Index of an entry that this leader has proposed after the first `Marks`. Once it is applied,
    /// no other leader can have confirmed a message that this one lacks.
    barrier: Option<u64>,
    trace: Option<Trace>,
}

impl Backups {
    /// Returns whether a backup reads the checkpoint.
    pub(super) fn pin_checkpoint(&self) -> bool {
        self.0.values().any(|lease| lease.pinned.is_some())
    }

    /// Returns the index after which backups need the log.
    pub(super) fn need_after(&self) -> Option<u64> {
        self.0.values().filter_map(|lease| lease.has).min()
    }

    /// Forgets the backups that have stopped without `End`.
    pub(super) fn expire(&mut self, now: Duration) {
        self.0.retain(|_, lease| now < lease.used + LEASE);
    }

    /// Records the marks. Must follow each application of entries, before any envelope leaves.
    pub(super) fn observe(&mut self, state: &State) {
        let (index, _) = state.applied();
        let traces = self.0.values_mut().filter_map(|lease| lease.trace.as_mut());
        for trace in traces.filter(|trace| trace.index < index) {
            trace.advance(index, state.marks());
            if trace.earlier.len() > 2 * CHANGES_MAX {
                shorten(trace);
            }
        }
    }

    fn end(&mut self, backup: u64) {
        self.0.remove(&backup);
    }

    fn renew(&mut self, backup: u64, now: Duration) -> &mut Lease {
        if self.0.len() >= BACKUPS_MAX && !self.0.contains_key(&backup) {
            let oldest = self.0.values().map(|lease| lease.used).min();
            self.0.retain(|_, lease| Some(lease.used) != oldest);
        }
        let lease = self.0.entry(backup).or_default();
        lease.used = now;
        lease
    }
}

impl Lease {
    fn begin(&mut self, replica: &Replica, image: ShardImage) -> Reply {
        let (index, term) = (image.at.index, image.at.term);
        let pinned = PinnedCheckpoint { leadership: replica.role().term, index, term };
        (self.pinned, self.has) = (Some(pinned), Some(index));
        Reply::Begun { pinned, head: image.head.into(), mailboxes: replica.state().users().len() }
    }

    fn log(&mut self, replica: &Replica, after: u64, upto: u64) -> Reply {
        // The end of a stalled log may be uncommitted, so it must not continue the copy of a leader.
        if replica.lacks_state() && self.has.is_none() {
            return Reply::Gone;
        }
        (self.pinned, self.has) = (None, Some(after));
        let applied =
            if replica.lacks_state() { replica.last_index() } else { replica.state().applied().0 };
        let (low, high) = (after.saturating_add(1), upto.min(applied) + 1);
        let context = GetEntriesContext::empty(false);
        let Ok(entries) = replica.log().entries(low, high, REPLY_BYTES as u64, context) else {
            return Reply::Gone;
        };
        Reply::Log { entries: entries.into_iter().map(log_entry).collect(), applied }
    }

    fn marks(&mut self, replica: &mut Replica) -> Reply {
        if replica.lacks_state() {
            return Reply::Marks(Trace {
                index: replica.last_index(),
                marks: Vec::new(),
                earlier: Vec::new(),
            });
        }
        if self.barrier.is_none() {
            let without_effect = Command::Taken { by: replica.shard(), upto: 0 };
            let proposed = replica.propose(without_effect, Origin::Shard);
            self.barrier = proposed.ok().map(|()| replica.last_index() + 1);
            replica.release();
        }
        let (index, _) = replica.state().applied();
        if self.barrier.is_none_or(|barrier| index < barrier) {
            return Reply::Later;
        }
        let next = Trace { index, marks: replica.state().marks(), earlier: Vec::new() };
        let mut trace = self.trace.replace(next.clone()).unwrap_or(next);
        shorten(&mut trace);
        Reply::Marks(trace)
    }
}

impl WorkerCore {
    /// Carries out one step of a backup.
    pub(super) fn backup_step(&mut self, shard: ShardId, asker: Requester, request: Request) {
        let (Request { backup, step }, now) = (request, self.now());
        let is_stalled = self.damage.read().shards.get(&shard).is_some_and(ShardDamage::is_stalled);
        let can_answer =
            |it: &&mut HostedShard| it.role.serves || is_stalled && it.replica.lacks_state();
        let Some(hosted) = self.shards.get_mut(&shard).filter(can_answer) else {
            self.outgoing.tell(asker.session, ShardEvent::NotLeader { shard });
            return self.schedule();
        };
        let HostedShard { backups, replica, checkpoints, .. } = hosted;
        let lease = backups.renew(backup, now);
        let salvages = matches!(step, Step::Salvage { .. });
        let reply = match step {
            Step::Begin => {
                // The pin also keeps the next checkpoint from starting before the repeated step.
                let begun = lease.begin(replica, self.storage.image(shard).unwrap_or_default());
                if checkpoints.is_running() { Reply::Later } else { begun }
            }
            Step::Part { of, after } | Step::Salvage { of, after } if lease.pinned == Some(of) => {
                let worker = Arc::clone(&self.host);
                let done = move |chunk| worker.send(Msg::BackupPart(shard, asker, of, chunk));
                let after = after.map(Vec::from);
                return match salvages {
                    true => self.storage.salvage(shard, after, REPLY_BYTES, Box::new(done)),
                    false => self.storage.export(shard, after, REPLY_BYTES, Box::new(done)),
                };
            }
            Step::Part { .. } | Step::Salvage { .. } => Reply::Gone,
            Step::Log { after, upto } => lease.log(replica, after, upto),
            Step::Marks => lease.marks(replica),
            Step::End => {
                backups.end(backup);
                Reply::Ended
            }
        };
        self.answer_backup(shard, asker, reply);
    }

    /// Sends a part of a checkpoint that was read from disk.
    pub(super) fn backup_part(
        &mut self,
        shard: ShardId,
        asker: Requester,
        of: PinnedCheckpoint,
        chunk: Result<Chunk, StoreError>,
    ) {
        let reply = match chunk {
            Ok(Chunk { at, pairs, last }) if at.index == of.index => {
                let pairs = pairs.into_iter().map(|(key, value)| (key.into(), value.into()));
                Reply::Part { pairs: pairs.collect(), is_last: last == Last::Yes }
            }
            Ok(_) | Err(StoreError::Replaced { .. }) => Reply::Gone,
            // The storage has recorded any damage. The backup retries while it is repaired.
            Err(error) => Reply::Failed(error.to_string()),
        };
        self.answer_backup(shard, asker, reply);
    }

    fn answer_backup(
        &mut self,
        shard: ShardId,
        Requester { session, request }: Requester,
        reply: Reply,
    ) {
        let answer = Ok(Answer::Backup(Box::new(reply)));
        self.outgoing.tell(session, ShardEvent::Answer { request, answer });
        self.touch_if_due(shard);
    }
}

pub(crate) fn log_entry(entry: Entry) -> LogEntry {
    let is_batch = entry.get_entry_type() == EntryType::EntryNormal;
    let batch = if is_batch { entry.data } else { Bytes::new() };
    LogEntry { index: entry.index, term: entry.term, batch }
}

/// Forgets the oldest positions of a trace with more than `CHANGES_MAX` changed marks.
fn shorten(trace: &mut Trace) {
    let mut changes = 0;
    let too_old = trace.earlier.iter().rposition(|(_, changed)| {
        changes += changed.len();
        changes > CHANGES_MAX
    });
    trace.earlier.drain(..too_old.map_or(0, |at| at + 1));
}
