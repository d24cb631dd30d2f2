//! Journal writer: thread that writes all waiting records in one batch with one flush.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use raft::eraftpb::{ConfState, Entry, HardState};
use raft_engine::{Command, LogBatch};

use super::anchor::Anchor;
use super::flush_pace::{Flush, FlushPace, PERIOD};
use super::recovery::{CONF, FIRST, HARD, START, START_VERSION};
use super::retention::{FileSpan, Retention};
use super::stats::{StatsRecorder, weight};
use super::{
    Durability, Engine, Entries, Fatal, Job, JournalOptions, LogStart, Record, Recovered,
    StoreError, Written,
};
use crate::disk_waits::{self, Operation};
use crate::hot_shard::HotShard;
use crate::ids::ShardId;
use crate::store::error::io;
use crate::store::start_progress::panic_text;
use crate::{clock, codec};

/// Size of entries after which a batch takes no more submissions, in bytes. Limits the duration of
/// a flush.
const BATCH_BYTES_MAX: u64 = 8 << 20;

/// State that the writer shares with the handles.
pub(super) struct SharedState {
    pub(super) pulse: Arc<StatsRecorder>,
    pub(super) pinned: Arc<Mutex<BTreeSet<ShardId>>>,
    pub(super) stopped: Arc<AtomicBool>,
}

pub(super) struct Writer {
    dir: PathBuf,
    engine: Arc<Engine>,
    shards: BTreeMap<ShardId, LogState>,
    sync: bool,
    fatal: Fatal,
    shared: SharedState,
    purge: Option<(Sender<()>, JoinHandle<()>)>,
    purge_every: Duration,
    wrote: Option<fn(Duration)>,
    purged: Instant,
    failed: Arc<AtomicBool>,
    /// Lock held during a purge. raft-engine copies entries from old files, and panics if their
    /// region is overwritten or reset meanwhile. All other writes can run during a purge.
    purging: Arc<Mutex<()>>,
    /// Whether the current batch overwrites or resets a region.
    rewrites: bool,
    /// Shard and first index of each record with entries in the current batch.
    appended: Vec<(ShardId, u64)>,
    files: FileSpan,
    /// Number of files above which the oldest are purged.
    files_max: u64,
    /// Size of the journal when `files` was read, in bytes. It changes with the number of files.
    used_bytes: usize,
}

/// State of a shard's log. Needed to check records, and to write the states again after a reset.
#[derive(Default)]
struct LogState {
    start: LogStart,
    last: u64,
    hard_state: HardState,
    /// Whether the newest commit index is not written yet.
    commit_waits: bool,
    conf_state: Option<ConfState>,
    retention: Retention,
}

type Submission = (Vec<Record>, Written);

impl Writer {
    pub(super) fn new(
        dir: &Path,
        engine: Arc<Engine>,
        recovered: &BTreeMap<ShardId, Recovered>,
        options: JournalOptions,
        shared: SharedState,
    ) -> Result<Self, StoreError> {
        let failed = Arc::new(AtomicBool::new(false));
        let purging = Arc::default();
        let (purge, wanted) = channel();
        let purger = Purger {
            dir: dir.to_owned(),
            engine: Arc::clone(&engine),
            fatal: Arc::clone(&options.fatal),
            pinned: Arc::clone(&shared.pinned),
            failed: Arc::clone(&failed),
            purging: Arc::clone(&purging),
            anchor: Anchor::read(dir),
        };
        let purger = std::thread::Builder::new()
            .name("journal-purge".to_owned())
            .spawn(move || purger.run(&wanted))
            .map_err(io("start a thread for", dir))?;
        Ok(Self {
            dir: dir.to_owned(),
            engine,
            shards: recovered.iter().map(|(shard, log)| (*shard, LogState::of(log))).collect(),
            sync: options.durability == Durability::Disk,
            fatal: options.fatal,
            shared,
            purge: Some((purge, purger)),
            purge_every: options.purge_every,
            wrote: options.wrote,
            purged: clock::monotonic(),
            failed,
            purging,
            rewrites: false,
            appended: Vec::new(),
            files: FileSpan::default(),
            files_max: (options.journal_bytes / options.file_bytes.max(1)).max(1),
            used_bytes: 0,
        })
    }

    pub(super) fn run(mut self, orders_in: &Receiver<Job>) {
        let ended = self.serve(orders_in);
        self.shared.stopped.store(true, Ordering::Release);
        if let Err(error) = ended {
            self.failed.store(true, Ordering::Release);
            tracing::error!(%error, "journal failed: the node must stop");
            (self.fatal)(error);
            // Dropping the engine would write to the failed disk.
            std::mem::forget(Arc::clone(&self.engine));
        }
        // The purge thread also uses the directory, so closing waits for it.
        if let Some((purge, purger)) = self.purge.take() {
            drop(purge);
            let _ = purger.join();
        }
    }

    fn serve(&mut self, orders_in: &Receiver<Job>) -> Result<(), StoreError> {
        let mut batch = LogBatch::default();
        let (mut pace, mut hot) = (FlushPace::default(), HotShard::default());
        let started = clock::monotonic();
        let running = || clock::monotonic().saturating_duration_since(started);
        while let Ok(order) = orders_in.recv() {
            let began = running();
            let (submissions, open) = gather(order, orders_in);
            for (records, _) in &submissions {
                self.stage_all(&mut batch, records)?;
            }
            if !open {
                self.stage_commits(&mut batch)?;
            }
            self.write(&mut batch)?;
            let count = u32::try_from(submissions.len()).unwrap_or(u32::MAX);
            let bytes = submissions.iter().map(|(records, _)| weight(records)).sum();
            let records = submissions.iter().flat_map(|(records, _)| records);
            hot.record(records.filter(|it| !it.entries.is_empty()).map(|it| it.shard), began);
            self.answer(submissions);
            if !open {
                break;
            }
            if self.sync && hot.get().is_none() {
                let (ended, phase) = (running(), clock::since_multiple(PERIOD));
                let flush = Flush { began, ended, phase, submissions: count, bytes };
                clock::pause(pace.pause_after(flush));
            }
        }
        Ok(())
    }

    fn stage_all(&mut self, batch: &mut LogBatch, records: &[Record]) -> Result<(), StoreError> {
        for record in records {
            let known = self.shards.entry(record.shard).or_default();
            known.check(record)?;
            self.rewrites |= known.is_rewritten_by(record);
            self.appended.extend(record.entries.first().map(|entry| (record.shard, entry.index)));
            known
                .stage(batch, record)
                .map_err(|error| write_failed(&self.dir, error.to_string()))?;
        }
        Ok(())
    }

    /// Writes the pending commit indexes at a clean end, so that Raft does not have to learn them
    /// again.
    fn stage_commits(&mut self, batch: &mut LogBatch) -> Result<(), StoreError> {
        for (shard, known) in self.shards.iter_mut().filter(|(_, known)| known.commit_waits) {
            known.commit_waits = false;
            batch
                .put_message(region(*shard), HARD.to_vec(), &known.hard_state)
                .map_err(|error| write_failed(&self.dir, error.to_string()))?;
        }
        Ok(())
    }

    fn write(&mut self, batch: &mut LogBatch) -> Result<(), StoreError> {
        if batch.is_empty() {
            return Ok(());
        }
        let now = self.flush(batch)?;
        if now.saturating_duration_since(self.purged) >= self.purge_every {
            self.purged = now;
            self.request_purge(batch)?;
        }
        Ok(())
    }

    /// Writes and flushes a batch. Returns the time of the end.
    fn flush(&mut self, batch: &mut LogBatch) -> Result<Instant, StoreError> {
        let purging = Arc::clone(&self.purging);
        let alone = std::mem::take(&mut self.rewrites)
            .then(|| purging.lock().unwrap_or_else(PoisonError::into_inner));
        let began = clock::monotonic();
        let (engine, sync) = (&self.engine, self.sync);
        // raft-engine panics if a flush fails. A panic counts as a failed write.
        let write = || disk_waits::during(Operation::Flush, || engine.write(batch, sync));
        let bytes = match catch_unwind(AssertUnwindSafe(write)) {
            Ok(Ok(bytes)) => bytes,
            Ok(Err(error)) => return Err(write_failed(&self.dir, error.to_string())),
            Err(panic) => return Err(write_failed(&self.dir, panic_text(panic.as_ref()))),
        };
        drop(alone);
        let now = clock::monotonic();
        let took = now.saturating_duration_since(began);
        let used_bytes = engine.get_used_size();
        self.shared.pulse.wrote(bytes, used_bytes, took);
        if let Some(wrote) = self.wrote {
            wrote(took);
        }
        if std::mem::replace(&mut self.used_bytes, used_bytes) != used_bytes {
            self.files = FileSpan::read(&self.dir).unwrap_or(self.files);
        }
        for (shard, index) in self.appended.drain(..) {
            self.shards.entry(shard).or_default().retention.appended(self.files.newest, index);
        }
        if self.failed.load(Ordering::Acquire) {
            return Err(write_failed(&self.dir, "a purge of old files failed".to_owned()));
        }
        Ok(now)
    }

    /// Releases the retained entries of the oldest files and starts a purge, if the journal is full.
    fn request_purge(&mut self, batch: &mut LogBatch) -> Result<(), StoreError> {
        let Some(files) = FileSpan::read(&self.dir) else { return Ok(()) };
        self.files = files;
        if files.count() <= self.files_max {
            return Ok(());
        }
        for (shard, known) in &mut self.shards {
            known
                .stage_release(batch, &self.engine, region(*shard), files)
                .map_err(|error| write_failed(&self.dir, error.to_string()))?;
        }
        if !batch.is_empty() {
            self.flush(batch)?;
        }
        // With one more file, the purge would reach entries that are not released yet.
        if let Some((purge, _)) = self.purge.as_ref().filter(|_| self.files.newest == files.newest)
        {
            let _ = purge.send(());
        }
        Ok(())
    }

    /// Calls each `done` once, with the tickets of all its submissions in order.
    fn answer(&self, submissions: Vec<Submission>) {
        let mut calls: Vec<(Written, Vec<(ShardId, u64)>)> = Vec::new();
        for (records, done) in submissions {
            let entries = records.iter().map(|record| record.entries.len() as u64).sum();
            self.shared.pulse.answered(records.len() as u64, entries, weight(&records));
            let tickets = records.iter().map(|record| (record.shard, record.ticket));
            match calls.iter_mut().find(|(known, _)| Arc::ptr_eq(known, &done)) {
                Some((_, all)) => all.extend(tickets),
                None => calls.push((done, tickets.collect())),
            }
        }
        for (done, all) in calls {
            done(all);
        }
    }
}

impl LogState {
    fn of(log: &Recovered) -> Self {
        Self {
            start: log.start,
            last: log.entries.last().map_or(log.start.index, |entry| entry.index),
            hard_state: log.hard_state.clone(),
            commit_waits: false,
            conf_state: log.conf_state.clone(),
            retention: Retention::starting_at(log.start.index),
        }
    }

    /// Refuses records that break the log's order. raft-engine panics on a log with gaps, but only
    /// after writing it.
    fn check(&self, record: &Record) -> Result<(), StoreError> {
        let (mut first, mut last) = match record.reset {
            Some(start) => (start.index + 1, start.index),
            None => (self.start.index + 1, self.last),
        };
        let shard = record.shard;
        let misuse =
            |rule, index, first, last| Err(StoreError::Misuse { shard, rule, index, first, last });
        for (at, Entry { index, .. }) in record.entries.iter().enumerate() {
            let fits =
                if at == 0 { (first..=last + 1).contains(index) } else { *index == last + 1 };
            if !fits {
                return misuse("entries must follow the log without a gap", *index, first, last);
            }
            last = *index;
        }
        if let Some(to) = record.compact {
            if to.index > last {
                return misuse("only entries of the log can be compacted", to.index, first, last);
            }
            first = first.max(to.index + 1);
        }
        // Invariant: a log is empty or begins right after its start.
        debug_assert!(first <= last + 1);
        Ok(())
    }

    fn is_rewritten_by(&self, record: &Record) -> bool {
        let overwrites = |entry: &Entry| entry.index <= self.last;
        record.reset.is_some() || record.entries.first().is_some_and(overwrites)
    }

    /// Releases the retained entries that a purge of these files would delete or copy.
    fn stage_release(
        &mut self,
        batch: &mut LogBatch,
        engine: &Engine,
        region: u64,
        files: FileSpan,
    ) -> raft_engine::Result<()> {
        let start = self.start.index;
        self.retention.expire_for_purge(files, start, self.last);
        if !self.retention.has_entries_before(start) {
            return Ok(());
        }
        batch.add_command(region, Command::Compact { index: self.retention.release(start) });
        // A key in an old file would make raft-engine copy the entries of the region with it.
        for key in [START, HARD, CONF, FIRST] {
            if let Some(value) = engine.get(region, key) {
                batch.put(region, key.to_vec(), value)?;
            }
        }
        Ok(())
    }

    fn stage(&mut self, batch: &mut LogBatch, record: &Record) -> raft_engine::Result<()> {
        let region = region(record.shard);
        let mut touched = false;
        if let Some(start) = record.reset {
            // `Clean` also deletes the term, the vote and the members. The same batch writes them
            // again.
            batch.add_command(region, Command::Clean);
            self.retention = Retention::starting_at(start.index + 1);
            (self.start, self.last, touched) = (start, start.index, true);
            batch.put(region, START.to_vec(), codec::seal(START_VERSION, &start))?;
            if let Some(conf_state) = record.conf_state.as_ref().or(self.conf_state.as_ref()) {
                batch.put_message(region, CONF.to_vec(), conf_state)?;
            }
        }
        if let Some(last) = record.entries.last() {
            batch.add_entries::<Entries>(region, &record.entries)?;
            (self.last, touched) = (last.index, true);
        }
        if let Some(start) = record.compact.filter(|start| start.index > self.start.index) {
            if !record.retains {
                self.retention.expire_before(start.index);
            }
            // The entry at the new start of the log stays. raft-engine may forget a compaction but
            // keep copies of old entries. A live entry after them shows at the next opening that
            // they are deleted.
            let index = self.retention.release(start.index);
            batch.add_command(region, Command::Compact { index });
            batch.put(region, START.to_vec(), codec::seal(START_VERSION, &start))?;
            (self.start, touched) = (start, true);
        }
        if let Some(conf_state) = &record.conf_state {
            batch.put_message(region, CONF.to_vec(), conf_state)?;
            (self.conf_state, touched) = (Some(conf_state.clone()), true);
        }
        if let Some(first_members) = &record.first_members {
            batch.put_message(region, FIRST.to_vec(), first_members)?;
            touched = true;
        }
        if let Some(hard_state) = &record.hard_state {
            let (old, new) = (&self.hard_state, hard_state);
            touched |= old.term != new.term || old.vote != new.vote;
            self.commit_waits |= old.commit != new.commit;
            self.hard_state = hard_state.clone();
        }
        if touched {
            batch.put_message(region, HARD.to_vec(), &self.hard_state)?;
            self.commit_waits = false;
        }
        Ok(())
    }
}

/// Thread that deletes old files, so that no flush waits for it.
struct Purger {
    dir: PathBuf,
    engine: Arc<Engine>,
    fatal: Fatal,
    pinned: Arc<Mutex<BTreeSet<ShardId>>>,
    failed: Arc<AtomicBool>,
    purging: Arc<Mutex<()>>,
    anchor: Anchor,
}

impl Purger {
    fn run(mut self, wanted: &Receiver<()>) {
        while wanted.recv().is_ok() {
            if let Err(error) = self.purge() {
                self.failed.store(true, Ordering::Release);
                tracing::error!(%error, "cannot purge old journal files: the node must stop");
                (self.fatal)(error);
                std::mem::forget(self.engine);
                return;
            }
        }
    }

    fn purge(&mut self) -> Result<(), StoreError> {
        let alone = self.purging.lock().unwrap_or_else(PoisonError::into_inner);
        let purge = AssertUnwindSafe(|| self.engine.purge_expired_files());
        let regions = match disk_waits::during(Operation::Checkpoint, || catch_unwind(purge)) {
            Ok(Ok(regions)) => regions,
            Ok(Err(error)) => return Err(write_failed(&self.dir, error.to_string())),
            Err(panic) => return Err(write_failed(&self.dir, panic_text(panic.as_ref()))),
        };
        drop(alone);
        self.anchor.advance(&self.dir)?;
        let shards = regions.into_iter().filter_map(|region| u16::try_from(region - 1).ok());
        *self.pinned.lock().unwrap_or_else(PoisonError::into_inner) = shards.map(ShardId).collect();
        Ok(())
    }
}

/// Collects waiting submissions up to the size limit. Returns `false` if the journal must close.
fn gather(first: Job, orders_in: &Receiver<Job>) -> (Vec<Submission>, bool) {
    let (mut submissions, mut bytes, mut next) = (Vec::new(), 0, Some(first));
    while let Some(order) = next {
        let Job::Write(records, done) = order else { return (submissions, false) };
        bytes += weight(&records);
        submissions.push((records, done));
        next = if bytes < BATCH_BYTES_MAX { orders_in.try_recv().ok() } else { None };
    }
    (submissions, true)
}

pub(super) fn region(shard: ShardId) -> u64 {
    u64::from(shard.0) + 1
}

fn write_failed(dir: &Path, why: String) -> StoreError {
    StoreError::JournalWrite { dir: dir.to_owned(), why }
}
