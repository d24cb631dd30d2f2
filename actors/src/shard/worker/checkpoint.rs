//! Checkpoints: writes checkpoints, and loads mailboxes and old log entries from disk.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use raft::eraftpb::ConfState;

use super::child_actors::ChildActors;
use super::hosted_shard::HostedShard;
use super::purge;
use super::run_cache::Entries;
use super::{Host, Msg, Storage, WorkerCore};
use crate::codec::BadBytes;
use crate::ids::{Number, ShardId, UserId};
use crate::level::UnknownLevel;
use crate::mailbox::checkpoint::{self, CheckpointIndex, Loader};
use crate::mailbox::log::SealedRun;
use crate::mailbox::rules::Mailbox;
use crate::mutant::{Mutant, is_planted};
use crate::shard::leader::RunPurpose;
use crate::shard::raft_log::LogPosition;
use crate::shard::state::State as Agreed;
use crate::store::StoreError;
use crate::store::{Checkpoint, Replicas};
use crate::store::{LogStart, Record};

/// Number of applied entries after which a checkpoint is written even if no mailbox changed, so
/// that the log can be truncated.
const QUIET_ENTRIES: u64 = 256;
/// Size of the part of a shard's head that is stored in the checkpoint's record (`ShardImage`), in
/// bytes. The rest is stored in chunks with keys of their own.
const HEAD_BYTES: usize = 32 * 1024;
/// Size of one such chunk, in bytes. Values of this size stay in sled, longer ones go to the value
/// log.
const HEAD_CHUNK_BYTES: usize = 15 * 1024;
/// Size limit of the head in a checkpoint's record: the number of chunks (2 bytes), followed by the
/// first part.
pub(super) const IMAGE_HEAD_BYTES_MAX: usize = 2 + HEAD_BYTES;
/// First byte of the keys of these chunks.
pub(crate) const HEAD_PREFIX: u8 = b'o';

/// Checkpoint progress of one shard.
#[derive(Debug, Default)]
pub(super) struct CheckpointProgress {
    /// The index of the newest checkpoint on disk.
    durable: u64,
    /// The checkpoint that is being written.
    running: Option<RunningCheckpoint>,
    wanted: bool,
}

#[derive(Debug)]
struct RunningCheckpoint {
    at: LogPosition,
    members: ConfState,
    /// The mailboxes in this checkpoint. Their log entries up to the given number can leave memory
    /// when it is on disk.
    saved: Vec<(UserId, Number)>,
}

impl CheckpointProgress {
    pub(super) const fn new(durable: u64) -> Self {
        Self { durable, running: None, wanted: false }
    }

    pub(super) const fn is_running(&self) -> bool {
        self.running.is_some()
    }

    /// Returns whether a checkpoint on disk contains this entry. Requests one if not.
    pub(super) const fn require(&mut self, index: u64) -> bool {
        self.wanted |= self.durable < index;
        self.durable >= index
    }

    pub(super) fn restart_at(&mut self, durable: u64) {
        self.durable = durable;
        self.running = None;
    }
}

impl WorkerCore {
    /// Writes checkpoints of the shards whose turn it is. Each shard has one turn per
    /// `checkpoint_every`. The turns are spread evenly, because taking many checkpoints at once
    /// would delay all waiting messages.
    pub(super) fn checkpoint_some(&mut self) {
        let tick = self.settings.tick.max(Duration::from_millis(1));
        let round = (self.settings.checkpoint_every.as_millis() / tick.as_millis()).max(1);
        let (turn, count) = (u128::from(self.ticks) % round, self.shards.len() as u128);
        if turn == 0 {
            self.excess = self.excess();
        }
        let (children, excess, wall) = (&self.children, self.excess, self.router.agreed());
        let (mut checkpoints, mut to_clean) = (Vec::new(), Vec::new());
        for (at, hosted) in self.shards.values_mut().enumerate() {
            hosted.storing.wanted |= hosted.replica.wants_checkpoint();
            let due = turn == at as u128 * round / count;
            if due && excess > 0 {
                evict(hosted, excess, children);
            }
            if due {
                to_clean.extend(purge::runs(hosted, wall));
            }
            if due || hosted.storing.wanted {
                checkpoints.extend(checkpoint(hosted));
            }
        }
        self.store(checkpoints);
        for (shard, user, run) in to_clean {
            self.load_run(shard, user, run, RunPurpose::Cleaning);
        }
    }

    /// Writes checkpoints of all changed shards.
    pub(super) fn checkpoint_all(&mut self) {
        let checkpoints = self.shards.values_mut().filter_map(checkpoint).collect();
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
        let mut records = Vec::new();
        for (shard, index) in stored {
            let Some(hosted) = self.shards.get_mut(shard) else { continue };
            let Some(RunningCheckpoint { at, members, saved }) = hosted.storing.running.take()
            else {
                continue;
            };
            // A checkpoint from another replica is being installed, and the log restarts after it.
            let late = hosted.replica.is_installing() && !is_planted(Mutant::StoresLate);
            if at.index != *index || late {
                continue;
            }
            hosted.storing.durable = *index;
            hosted.replica.state_mut().checkpointed(&saved);
            hosted.replica.keep_log_after(hosted.backups.need_after());
            let start = hosted.replica.checkpointed(at, members);
            let compact = Some(LogStart { index: start.index, term: start.term });
            records.push(Record { shard: *shard, compact, ..Record::default() });
        }
        self.storage.log(records, Arc::new(|_| ()));
    }

    /// Returns the number of bytes that each shard should evict to meet the memory budget.
    fn excess(&mut self) -> usize {
        for hosted in self.shards.values_mut() {
            hosted.bytes = hosted.replica.state().weight();
        }
        let mailboxes: usize = self.shards.values().map(|hosted| hosted.bytes).sum();
        let total = mailboxes + self.runs.weight();
        let over = total.saturating_sub(self.memory_budget);
        over.div_ceil(self.shards.values().filter(|hosted| hosted.bytes > 0).count().max(1))
    }

    /// Starts loading a mailbox that is only on disk.
    pub(super) fn load(&mut self, shard: ShardId, user: &UserId, chunks: u16) {
        if !self.children.start_loading(user) {
            return;
        }
        let (worker, storage) = (Arc::clone(&self.host), Arc::clone(&self.storage));
        let user = user.clone();
        let Some(image) = self.shards.get(&shard).map(|hosted| hosted.images) else { return };
        let keys = checkpoint::head_keys(&user, chunks);
        let from = (shard, image);
        let reply = Box::new(move |head| load_rest(worker, &*storage, from, user, head));
        self.storage.load(shard, keys, reply);
    }

    /// Puts a loaded mailbox into memory and continues the requests that wait for it.
    pub(super) fn warmed(
        &mut self,
        (shard, image): (ShardId, u64),
        read: Result<(Mailbox, CheckpointIndex), StoreError>,
        user: UserId,
    ) {
        self.children.end_loading(&user);
        let Some(hosted) = self.shards.get_mut(&shard) else { return };
        // During the installation of a checkpoint, the disk is ahead of the state.
        let is_current = hosted.images == image && !hosted.replica.is_installing();
        if is_current || is_planted(Mutant::WarmsLate) {
            match read {
                Ok((mailbox, stored)) => {
                    hosted.replica.state_mut().warm(user.clone(), mailbox, stored);
                }
                Err(StoreError::Replaced { .. }) => {}
                Err(error) => {
                    hosted.leader.fetch_lost(&user);
                    return self.damaged(shard, &error);
                }
            }
        }
        // If another checkpoint was installed during the read, the loaded data is discarded. The
        // waiting requests then start another read.
        let mut out = Vec::new();
        hosted.leader.fetch_warmed(&hosted.replica, &user, &mut out);
        let waited = hosted.leader.warmed(&user);
        self.carry_out(shard, out);
        waited.into_iter().for_each(|ask| self.ask(ask));
        self.touch(shard);
    }

    /// Discards a shard's state because its checkpoint is damaged. Another replica sends a new one.
    /// Data of a newer program is not damaged.
    pub(super) fn damaged(&mut self, shard: ShardId, error: &StoreError) {
        if error.needs_newer_program() {
            self.refused = Some(error.clone());
            return;
        }
        tracing::error!(%shard, %error, "checkpoint damaged; requesting another from the leader");
        if let Some(hosted) = self.shards.get_mut(&shard) {
            hosted.replica.lose_state();
        }
        self.touch(shard);
    }

    /// Returns a run of log entries from the cache, or starts reading it from disk.
    pub(super) fn load_run(
        &mut self,
        shard: ShardId,
        user: UserId,
        run: SealedRun,
        read: RunPurpose,
    ) {
        let worker = Arc::clone(&self.host);
        if let Some(entries) = self.runs.find(&user, run) {
            worker.send(Msg::RunRead(shard, (user, run), Ok(entries), read));
            return;
        }
        let keys = vec![checkpoint::log_key(&user, run)];
        let reply = Box::new(move |values: Result<Vec<Option<Vec<u8>>>, StoreError>| {
            let entries = values.and_then(|values| match values.into_iter().next().flatten() {
                Some(bytes) => checkpoint::entries(&bytes).map_err(|why| bad(shard, &user, why)),
                // The run was deleted with old history after the page was requested.
                None => Ok(Vec::new()),
            });
            let entries = entries.map(Arc::new);
            worker.send(Msg::RunRead(shard, (user, run), entries, read));
        });
        self.storage.load(shard, keys, reply);
    }

    pub(super) fn run_read(
        &mut self,
        shard: ShardId,
        (user, run): &(UserId, SealedRun),
        entries: Result<Entries, StoreError>,
        read: RunPurpose,
    ) {
        let Some(hosted) = self.shards.get_mut(&shard) else { return };
        let entries = match entries {
            Ok(entries) => entries,
            Err(error) => {
                hosted.leader.run_lost(read);
                let is_current = !hosted.replica.is_installing();
                if is_current && !matches!(error, StoreError::Replaced { .. }) {
                    self.damaged(shard, &error);
                }
                return;
            }
        };
        if read == RunPurpose::Cleaning {
            return self.clean_run(shard, (user, *run), &entries);
        }
        self.runs.keep(user, *run, &entries);
        let mut out = Vec::new();
        hosted.leader.run_loaded(&hosted.replica, user, &entries, read, &mut out);
        self.carry_out(shard, out);
    }
}

/// Evicts unused mailboxes of a shard from memory.
fn evict(hosted: &mut HostedShard, bytes: usize, children: &ChildActors) {
    // The data of a running checkpoint is not on disk yet. A mailbox evicted at this moment would
    // be read back in its previous state.
    if hosted.storing.is_running() && !is_planted(Mutant::CoolsEarly) {
        return;
    }
    let state = hosted.replica.state_mut();
    let freed = state.evict(bytes, |user| children.has(user));
    if freed > 0 {
        tracing::debug!(shard = %state.shard(), bytes = freed, "mailboxes evicted");
    }
}

/// Returns the checkpoint to write for this shard, if it needs one and none is being written.
fn checkpoint(hosted: &mut HostedShard) -> Option<Checkpoint> {
    let state = hosted.replica.state();
    let (index, term) = state.applied();
    let quiet = index < hosted.storing.durable + QUIET_ENTRIES && !hosted.storing.wanted;
    let busy = hosted.storing.is_running()
        || !hosted.transfers.is_empty()
        || hosted.backups.pin_checkpoint()
        || hosted.replica.is_installing()
        || hosted.replica.lacks_state();
    if busy || index == hosted.storing.durable || (quiet && !state.is_dirty()) {
        return None;
    }
    hosted.storing.wanted = false;
    let members = hosted.replica.members().clone();
    let replicas = Replicas { voters: members.voters.clone(), learners: members.learners.clone() };
    let (head, mut changes, saved) = hosted.replica.state_mut().checkpoint();
    let (head, more) = split(head);
    changes.puts.extend(more);
    hosted.storing.running =
        Some(RunningCheckpoint { at: LogPosition { index, term }, members, saved });
    Some(Checkpoint {
        shard: hosted.shard(),
        at: LogStart { index, term },
        replicas,
        head,
        puts: changes.puts,
        deletes: changes.deletes,
    })
}

/// Splits a shard's head into the part for the checkpoint's record and the chunks. The first part
/// begins with the number of chunks.
pub(crate) fn split(head: Vec<u8>) -> (Vec<u8>, Vec<checkpoint::Pair>) {
    let (first, rest) = head.split_at(head.len().min(HEAD_BYTES));
    let chunks: Vec<&[u8]> = rest.chunks(HEAD_CHUNK_BYTES).collect();
    let count = u16::try_from(chunks.len()).unwrap_or(u16::MAX);
    let mut image = count.to_be_bytes().to_vec();
    image.extend(first);
    let pairs = (0..count).zip(chunks).map(|(at, chunk)| (chunk_key(at), chunk.to_vec()));
    (image, pairs.collect())
}

fn chunk_key(at: u16) -> Vec<u8> {
    let [high, low] = at.to_be_bytes();
    vec![HEAD_PREFIX, high, low]
}

/// Reassembles a head that `split` has divided.
fn join(image: &[u8], storage: &dyn Storage, shard: ShardId) -> Result<Vec<u8>, StoreError> {
    let Some((count, first)) = image.split_first_chunk::<2>() else {
        return Err(bad_head(shard, BadBytes::Short(image.len())));
    };
    let mut head = first.to_vec();
    if u16::from_be_bytes(*count) > 0 {
        let chunks: BTreeMap<Vec<u8>, Vec<u8>> =
            storage.scan(shard, &[HEAD_PREFIX])?.into_iter().collect();
        for at in 0..u16::from_be_bytes(*count) {
            let chunk = chunks.get(&chunk_key(at));
            head.extend(chunk.ok_or_else(|| bad_head(shard, BadBytes::Malformed))?);
        }
    }
    Ok(head)
}

/// Restores the state of a shard from its newest checkpoint. The mailboxes stay on disk.
pub(crate) fn restore(
    shard: ShardId,
    shards: u16,
    storage: &dyn Storage,
) -> Result<Agreed, StoreError> {
    let Some(found) = storage.image(shard) else { return Ok(Agreed::new(shard, shards)) };
    let mut mailboxes: BTreeMap<UserId, u16> = BTreeMap::new();
    for key in storage.listed_keys(shard)? {
        if let Some(user) = checkpoint::head_of(&key) {
            *mailboxes.entry(user).or_default() += 1;
        }
    }
    let head = join(&found.head, storage, shard)?;
    let at = (found.at.index, found.at.term);
    Agreed::restore(shard, shards, at, &head, mailboxes).map_err(|why| bad_head(shard, why))
}

/// Reads the rest of a mailbox after its head, and sends the whole mailbox to the worker.
fn load_rest(
    worker: Arc<dyn Host>,
    storage: &dyn Storage,
    from: (ShardId, u64),
    user: UserId,
    head: Result<Vec<Option<Vec<u8>>>, StoreError>,
) {
    let (shard, _) = from;
    let opening = head.and_then(|chunks| {
        let chunks: Option<Vec<Vec<u8>>> = chunks.into_iter().collect();
        let chunks = chunks.ok_or_else(|| bad(shard, &user, BadBytes::Malformed))?;
        Loader::new(user.clone(), &chunks).map_err(|why| bad(shard, &user, why))
    });
    let opening = match opening {
        Ok(opening) => opening,
        Err(error) => {
            worker.send(Msg::Warmed(from, Box::new(Err(error)), user));
            return;
        }
    };
    let keys = opening.keys();
    let reply = Box::new(move |values: Result<Vec<Option<Vec<u8>>>, StoreError>| {
        let read = values.and_then(|values| {
            let values: Option<Vec<Vec<u8>>> = values.into_iter().collect();
            let values = values.ok_or_else(|| bad(shard, &user, BadBytes::Malformed))?;
            opening.finish(&values).map_err(|why| bad(shard, &user, why))
        });
        worker.send(Msg::Warmed(from, Box::new(read), user));
    });
    storage.load(shard, keys, reply);
}

/// Returns the error for a damaged mailbox.
pub(crate) fn bad(shard: ShardId, user: &UserId, why: BadBytes) -> StoreError {
    let key = format!("shard {shard}, mailbox of {user}");
    StoreError::BadValue { dir: "state".into(), key, why }
}

/// Returns the error for a log entry of a level that this program does not know.
pub(crate) fn newer_log(shard: ShardId, unknown: UnknownLevel) -> StoreError {
    let key = format!("shard {shard}, log");
    StoreError::BadValue { dir: "journal".into(), key, why: BadBytes::Newer(unknown) }
}

fn bad_head(shard: ShardId, why: BadBytes) -> StoreError {
    StoreError::BadValue { dir: "state".into(), key: format!("shard {shard}, head"), why }
}
