//! Disk reads: loads evicted mailboxes, their rows and old log entries from the checkpoints.

use std::collections::HashSet;
use std::sync::Arc;

use super::checkpoint::bad_mailbox;
use super::run_cache::Entries;
use super::{Host, HostedShard, Msg, StateVersion, Storage, WorkerCore};
use crate::codec::BadBytes;
use crate::ids::{ShardId, UserId};
use crate::mailbox::checkpoint::{self, CheckpointIndex, Loader, RowRun};
use crate::mailbox::log::SealedRun;
use crate::mailbox::rules::Mailbox;
use crate::mutant::{Mutant, is_planted};
use crate::shard::leader::RunPurpose;
use crate::shard::state::State;
use crate::store::StoreError;

/// Maximum number of reads of profile summaries at the same time. Further requests are dropped, and
/// the requesting node repeats them.
const PROFILE_READS_MAX: usize = 1_000;

/// A run with its value, which is empty if the disk lacks the run.
pub(super) type RowRunBytes = (RowRun, Vec<u8>);

/// The disk reads that a worker waits for.
#[derive(Debug, Default)]
pub(super) struct DiskReads {
    mailboxes: HashSet<UserId>,
    /// Mailboxes among these whose read can see a mix of their old keys and a fetched copy.
    discarded: HashSet<UserId>,
    profiles: usize,
    has_backfill: bool,
}

impl DiskReads {
    /// Counts a read of profile summaries. Returns false if too many are running.
    pub(super) fn begin_profiles(&mut self) -> bool {
        let has_room = self.profiles < PROFILE_READS_MAX;
        self.profiles += usize::from(has_room);
        has_room
    }

    pub(super) const fn end_profiles(&mut self) {
        self.profiles -= 1;
    }

    /// Records a read of the directory backfill. Returns false if one is running.
    pub(super) const fn begin_backfill(&mut self) -> bool {
        !std::mem::replace(&mut self.has_backfill, true)
    }

    pub(super) const fn end_backfill(&mut self) {
        self.has_backfill = false;
    }

    /// Returns whether a mailbox, or a run of its rows, is being read.
    pub(super) fn is_loading(&self, user: &UserId) -> bool {
        self.mailboxes.contains(user)
    }

    /// Marks a mailbox as being loaded. Returns false if it was already marked.
    fn begin_mailbox(&mut self, user: &UserId) -> bool {
        self.mailboxes.insert(user.clone())
    }

    /// Makes the running read of a mailbox count as outdated, if there is one.
    pub(super) fn discard_running(&mut self, user: &UserId) {
        self.discarded.extend(self.mailboxes.get(user).cloned());
    }

    /// Ends the read of a mailbox. Returns whether its result may be used.
    fn end_mailbox(&mut self, user: &UserId) -> bool {
        self.mailboxes.remove(user);
        self.discarded.is_empty() || !self.discarded.remove(user)
    }
}

impl WorkerCore {
    /// Starts loading a mailbox that is only on disk.
    pub(super) fn load(&mut self, shard: ShardId, user: &UserId, chunks: u16) {
        let Some(hosted) = self.shards.get(&shard) else { return };
        if hosted.repairs.mailboxes.replaces(user) || !self.reads.begin_mailbox(user) {
            return;
        }
        let (worker, storage) = (Arc::clone(&self.host), Arc::clone(&self.storage));
        let (user, version) = (user.clone(), hosted.version());
        let keys = checkpoint::head_keys(&user, chunks);
        let reply = Box::new(move |head| load_rest(worker, &*storage, version, user, head));
        self.storage.load(shard, keys, reply);
    }

    /// Puts a loaded mailbox into memory and continues the requests that wait for it.
    pub(super) fn warmed(
        &mut self,
        version: StateVersion,
        read: Result<(Mailbox, CheckpointIndex), StoreError>,
        user: UserId,
    ) {
        let loaded = self.finish_load(version, &user, |state| {
            read.map(|(mailbox, stored)| state.warm(user.clone(), mailbox, stored))
        });
        match loaded {
            Ok(()) => _ = self.damage.change(version.shard, |it| it.mailboxes.remove(&user)),
            Err(error) => self.mailbox_failed(version.shard, &user, &error),
        }
    }

    /// Starts reading runs of a ledger and of `cid`s. A mailbox has one read at a time. At its end,
    /// the waiting entries and requests ask again.
    pub(super) fn load_rows(&mut self, shard: ShardId, user: UserId, mut runs: Vec<RowRun>) {
        let Some(version) = self.shards.get(&shard).map(HostedShard::version) else { return };
        if !self.reads.begin_mailbox(&user) {
            return;
        }
        runs.sort_unstable();
        runs.dedup();
        let keys = runs.iter().map(|run| run.key(&user)).collect();
        let worker = Arc::clone(&self.host);
        let reply = Box::new(move |values: Result<Vec<Option<Vec<u8>>>, StoreError>| {
            let values = values.map(|values| values.into_iter().map(Option::unwrap_or_default));
            let read = values.map(|values| runs.into_iter().zip(values).collect());
            worker.send(Msg::RowsRead(version, Box::new(read), user));
        });
        self.storage.load(shard, keys, reply);
    }

    /// Puts runs into their mailbox and continues the requests that wait for them.
    pub(super) fn rows_read(
        &mut self,
        version: StateVersion,
        read: Result<Vec<RowRunBytes>, StoreError>,
        user: &UserId,
    ) {
        let loaded = self.finish_load(version, user, |state| {
            let added = read?.iter().try_for_each(|(run, bytes)| state.add_run(user, *run, bytes));
            added.map_err(|why| bad_mailbox(version.shard, user, why))
        });
        if let Err(error) = loaded {
            self.run_failed(version.shard, user, &error);
        }
    }

    /// Ends the read of a mailbox. `insert` puts the data into the state.
    fn finish_load(
        &mut self,
        version: StateVersion,
        user: &UserId,
        insert: impl FnOnce(&mut State) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let is_usable = self.reads.end_mailbox(user);
        let shard = version.shard;
        let Some(hosted) = self.shards.get_mut(&shard) else { return Ok(()) };
        // During the installation of a checkpoint, the disk is ahead of the state.
        let is_current = hosted.version() == version && !hosted.replica.is_installing();
        if is_usable && (is_current || is_planted(Mutant::WarmsLate)) {
            match insert(hosted.replica.state_mut()) {
                Ok(()) => hosted.repairs.mailboxes.loaded(user),
                Err(StoreError::Replaced { .. }) => {}
                Err(error) => {
                    hosted.leader.fetch_lost(user);
                    let _resent_by_sessions = hosted.leader.warmed(user);
                    self.resume_events(shard, user);
                    return Err(error);
                }
            }
        }
        // If another checkpoint was installed during the read, the loaded data is discarded. The
        // waiting requests then start another read.
        let mut out = Vec::new();
        hosted.leader.fetch_warmed(&hosted.replica, user, &mut out);
        let waited = hosted.leader.warmed(user);
        self.carry_out(shard, out);
        self.resume_events(shard, user);
        waited.into_iter().for_each(|ask| self.ask(ask));
        self.touch(shard);
        Ok(())
    }

    /// Returns a run of log entries from the cache, or starts reading it from disk.
    pub(super) fn load_run(
        &mut self,
        shard: ShardId,
        user: UserId,
        run: SealedRun,
        purpose: RunPurpose,
    ) {
        let worker = Arc::clone(&self.host);
        if let Some(entries) = self.runs.find(&user, run) {
            worker.send(Msg::RunRead(shard, user, run, Ok(entries), purpose));
            return;
        }
        let keys = vec![checkpoint::log_key(&user, run)];
        let reply = Box::new(move |values: Result<Vec<Option<Vec<u8>>>, StoreError>| {
            let entries = values.and_then(|values| match values.into_iter().next().flatten() {
                Some(bytes) => {
                    checkpoint::entries(&bytes).map_err(|why| bad_mailbox(shard, &user, why))
                }
                // The run was deleted with old history after the page was requested.
                None => Ok(Vec::new()),
            });
            let entries = entries.map(Arc::new);
            worker.send(Msg::RunRead(shard, user, run, entries, purpose));
        });
        self.storage.load(shard, keys, reply);
    }

    /// Passes a run of log entries to the request or the purge that waits for it.
    pub(super) fn run_read(
        &mut self,
        shard: ShardId,
        user: &UserId,
        run: SealedRun,
        entries: Result<Entries, StoreError>,
        purpose: RunPurpose,
    ) {
        let Some(hosted) = self.shards.get_mut(&shard) else { return };
        let entries = match entries {
            Ok(entries) => entries,
            Err(error) => {
                hosted.leader.run_lost(purpose);
                if let RunPurpose::Page(page) = purpose {
                    hosted.repairs.defer(user.clone(), checkpoint::log_key(user, run), page);
                }
                let is_current = !hosted.replica.is_installing();
                if is_current && !matches!(error, StoreError::Replaced { .. }) {
                    self.run_failed(shard, user, &error);
                }
                return;
            }
        };
        if purpose == RunPurpose::Cleaning {
            return self.clean_run(shard, user, run, &entries);
        }
        self.runs.keep(user, run, &entries);
        let mut out = Vec::new();
        hosted.leader.run_loaded(&hosted.replica, user, &entries, purpose, &mut out);
        self.carry_out(shard, out);
    }
}

/// Reads the rest of a mailbox after its head, and sends the mailbox to the worker.
fn load_rest(
    worker: Arc<dyn Host>,
    storage: &dyn Storage,
    version: StateVersion,
    user: UserId,
    head: Result<Vec<Option<Vec<u8>>>, StoreError>,
) {
    let shard = version.shard;
    let loader = head.and_then(|chunks| {
        let chunks: Option<Vec<Vec<u8>>> = chunks.into_iter().collect();
        let chunks = chunks.ok_or_else(|| bad_mailbox(shard, &user, BadBytes::Malformed))?;
        Loader::new(user.clone(), &chunks).map_err(|why| bad_mailbox(shard, &user, why))
    });
    let loader = match loader {
        Ok(loader) => loader.partial(),
        Err(error) => {
            worker.send(Msg::Warmed(version, Box::new(Err(error)), user));
            return;
        }
    };
    let keys = loader.keys();
    let reply = Box::new(move |values: Result<Vec<Option<Vec<u8>>>, StoreError>| {
        let read = values.and_then(|values| {
            let values: Option<Vec<Vec<u8>>> = values.into_iter().collect();
            let values = values.ok_or_else(|| bad_mailbox(shard, &user, BadBytes::Malformed))?;
            loader.finish(&values).map_err(|why| bad_mailbox(shard, &user, why))
        });
        worker.send(Msg::Warmed(version, Box::new(read), user));
    });
    storage.load(shard, keys, reply);
}
