//! Journal: write-ahead log with the Raft logs of all shards of this node.
//!
//! Owns      `<data>/journal`, a raft-engine with one region per shard (region = shard + 1).
//! Promises  to pass each `done` its tickets in order, and only after all records up to them
//!           are on disk. Records that arrive during a flush share the next one. Opening cuts an
//!           incomplete last batch; any damage before it is an error.
//! Never     answers after a failed write. Never keeps a file for the sake of compacted
//!           entries (`retention`).
//! Fails by  calling `fatal` and writing nothing more. The process must stop and restart from disk.
//!
//! A changed term or vote is flushed at once. A commit index alone is not, because Raft learns it
//! again; it is written with the next record of its shard. Every write is followed by a flush, so
//! only the last batch of a file can be incomplete.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Sender, channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use raft::eraftpb::{ConfState, Entry, HardState};
use raft_engine::{Config, ReadableSize, RecoveryMode};

use super::StoreError;
use super::error::io;
use super::start_progress::{self, Panic, panic_text};
use crate::codec;
use crate::ids::ShardId;

mod anchor;
mod file;
mod flush_pace;
mod preallocation;
mod reader;
mod recovery;
mod retention;
mod scan;
mod stats;
mod writer;

pub use stats::JournalStats;
use stats::StatsRecorder;

/// Callback for records that are on disk. Receives their tickets in order.
pub type Written = Arc<dyn Fn(Vec<(ShardId, u64)>) + Send + Sync>;

/// Callback for a read of entries. Receives none if the journal lacks the first one.
pub type EntriesRead = Box<dyn FnOnce(Vec<Entry>) + Send>;

/// Callback for a disk that cannot be trusted after a failure. Must stop the process.
pub type Fatal = Arc<dyn Fn(StoreError) + Send + Sync>;

/// Position before the first entry of a log.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct LogStart {
    /// Index of the last entry before the log; 0 for a new log.
    pub index: u64,
    /// Term of that entry.
    pub term: u64,
}

/// Write request for the log of one shard. The parts apply in the order of the fields, and each is
/// optional.
#[derive(Debug, Clone, Default)]
pub struct Record {
    /// Shard of the log.
    pub shard: ShardId,
    /// Number for the callback, which is called when this record and all earlier ones are on disk.
    pub ticket: u64,
    /// End of an installed snapshot. Deletes the whole log; new entries follow this position.
    pub reset: Option<LogStart>,
    /// Entries to append, without gaps. They replace entries with the same or a higher index.
    pub entries: Vec<Entry>,
    /// End of a stored checkpoint. The log up to it can be deleted.
    pub compact: Option<LogStart>,
    /// Whether the compacted entries stay readable until their file is deleted.
    pub retains: bool,
    /// Term, vote and commit index.
    pub hard_state: Option<HardState>,
    /// Replicas of the shard.
    pub conf_state: Option<ConfState>,
    /// Replicas of the shard before the first entry of its log. Written once.
    pub first_members: Option<ConfState>,
}

/// Recovered log of one shard.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Recovered {
    /// Term, vote and commit index.
    pub hard_state: HardState,
    /// Position before the first entry.
    pub start: LogStart,
    /// All entries after it, without gaps.
    pub entries: Vec<Entry>,
    /// Replicas of the shard, if recorded.
    pub conf_state: Option<ConfState>,
    /// Replicas of the shard before the first entry of its log, if recorded.
    pub first_members: Option<ConfState>,
}

/// Condition for a completed write.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Durability {
    /// The record is flushed to the disk.
    #[default]
    Disk,
    /// The record is in the memory of the operating system. A power cut loses it: for experiments
    /// only.
    Memory,
}

/// Settings of the journal.
#[derive(Clone)]
pub struct JournalOptions {
    /// Condition for a completed write.
    pub durability: Durability,
    /// Size of one file, in bytes. Limits the space that one purge frees at a time.
    pub file_bytes: u64,
    /// Total size above which old files are purged, in bytes. Limits the disk use and the time to
    /// open.
    pub journal_bytes: u64,
    /// Minimum time between two purges.
    pub purge_every: Duration,
    /// Callback for a disk failure.
    pub fatal: Fatal,
    /// Callback for each write, with its duration.
    pub wrote: Option<fn(Duration)>,
}

/// Handle to the journal; clones share it. The journal closes when the last one is dropped, or with
/// `close`.
#[derive(Clone)]
pub struct Journal(Arc<JournalState>);

struct JournalState {
    orders: Sender<Job>,
    pulse: Arc<StatsRecorder>,
    pinned: Arc<Mutex<BTreeSet<ShardId>>>,
    stopped: Arc<AtomicBool>,
    thread: Mutex<Option<JoinHandle<()>>>,
    reader: Mutex<Option<reader::Reader>>,
    has_cut_batch: bool,
}

enum Job {
    Write(Vec<Record>, Written),
    Close,
}

type Engine = raft_engine::Engine<preallocation::PreallocatedFiles>;

/// Adapter through which raft-engine reads the index of an entry.
struct Entries;

impl raft_engine::MessageExt for Entries {
    type Entry = Entry;

    fn index(entry: &Entry) -> u64 {
        entry.index
    }
}

impl JournalOptions {
    /// Returns the defaults: files of 64 MiB, purged above 256 MiB in total, flushed to disk.
    #[must_use]
    pub fn new(fatal: Fatal) -> Self {
        let (file_bytes, journal_bytes) = (64 << 20, 256 << 20);
        let purge_every = Duration::from_secs(1);
        Self {
            durability: Durability::Disk,
            file_bytes,
            journal_bytes,
            purge_every,
            fatal,
            wrote: None,
        }
    }
}

impl Journal {
    /// Opens the journal and cuts an incomplete last batch. Returns the recovered log of each
    /// shard.
    pub fn open(
        dir: &Path,
        options: JournalOptions,
    ) -> Result<(Self, BTreeMap<ShardId, Recovered>), StoreError> {
        std::fs::create_dir_all(dir).map_err(io("create directory", dir))?;
        let (place, config, durability) =
            (dir.to_owned(), config(dir, &options), options.durability);
        let opened = start_progress::reported(
            "journal-open",
            dir,
            || Ok(()),
            move |bytes_read| {
                let has_cut_batch = scan::check(&place, durability, bytes_read)?;
                recovery::open(config, &place).map(|opened| (opened, has_cut_batch))
            },
        )?;
        let panicked = |panic: Panic| Err(recovery::unexplained(dir, panic_text(panic.as_ref())));
        let ((engine, recovered), has_cut_batch) = opened.unwrap_or_else(panicked)?;
        super::durable_file::flush_directory(dir)?;
        let engine = Arc::new(engine);
        let reader = Mutex::new(Some(reader::Reader::start(dir, Arc::clone(&engine))?));
        let (orders, orders_in) = channel();
        let (pulse, pinned) = (Arc::new(StatsRecorder::default()), Arc::default());
        let stopped = Arc::new(AtomicBool::new(false));
        let writer = writer::Writer::new(
            dir,
            engine,
            &recovered,
            options,
            writer::SharedState {
                pulse: Arc::clone(&pulse),
                pinned: Arc::clone(&pinned),
                stopped: Arc::clone(&stopped),
            },
        )?;
        let thread = std::thread::Builder::new()
            .name("journal".to_owned())
            .spawn(move || writer.run(&orders_in))
            .map_err(io("start a thread for", dir))?;
        let thread = Mutex::new(Some(thread));
        let shared = JournalState { orders, pulse, pinned, stopped, thread, reader, has_cut_batch };
        Ok((Self(Arc::new(shared)), recovered))
    }

    /// Returns whether `open` has cut an invalid last batch.
    pub(super) fn has_cut_batch(&self) -> bool {
        self.0.has_cut_batch
    }

    /// Submits records. The journal's thread calls `done` once they are on disk. After a failure or
    /// a close, `done` is not called.
    pub fn write(&self, records: Vec<Record>, done: Written) {
        if records.is_empty() || self.0.stopped.load(Ordering::Acquire) {
            return;
        }
        self.0.pulse.submitted(&records);
        let _ = self.0.orders.send(Job::Write(records, done));
    }

    /// Reads the first of these entries on another thread: about `bytes_max` bytes, but at least
    /// one entry. After a close, `reply` is not called.
    ///
    /// The entries must follow the start that `open` has returned. raft-engine can bring back
    /// overwritten entries before it.
    pub fn read(&self, shard: ShardId, indexes: Range<u64>, bytes_max: usize, reply: EntriesRead) {
        if let Some(reader) = &*self.0.reader.lock().unwrap_or_else(PoisonError::into_inner) {
            reader.submit(reader::Read { shard, indexes, bytes_max, reply });
        }
    }

    /// Returns the shards whose old entries keep old files in use. A checkpoint and a compaction
    /// free them.
    #[must_use]
    pub fn pinned(&self) -> BTreeSet<ShardId> {
        self.0.pinned.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Returns counters since the start, and the write latency of the last seconds.
    #[must_use]
    pub fn stats(&self) -> JournalStats {
        self.0.pulse.stats()
    }

    /// Writes all pending records and ends the thread.
    pub fn close(&self) {
        self.0.close();
    }
}

impl JournalState {
    fn close(&self) {
        let reader = self.reader.lock().unwrap_or_else(PoisonError::into_inner).take();
        drop(reader);
        let _ = self.orders.send(Job::Close);
        let thread = self.thread.lock().unwrap_or_else(PoisonError::into_inner).take();
        // A callback on the journal's own thread can drop the last handle. A thread cannot join
        // itself.
        if let Some(thread) = thread
            && thread.thread().id() != std::thread::current().id()
        {
            let _ = thread.join();
        }
    }
}

impl Drop for JournalState {
    fn drop(&mut self) {
        self.close();
    }
}

fn config(dir: &Path, options: &JournalOptions) -> Config {
    Config {
        dir: dir.to_string_lossy().into_owned(),
        // `AbsoluteConsistency` refuses even the zeros that a killed process leaves after the last
        // batch. This mode cuts everything after the first invalid batch of the newest file, so
        // `scan` checks the files first.
        recovery_mode: RecoveryMode::TolerateTailCorruption,
        // One thread replays in order. Several threads need more special cases to merge their
        // results.
        recovery_threads: 1,
        // Processor time is scarcer than disk space, and message bodies are often encrypted.
        batch_compression_threshold: ReadableSize(0),
        target_file_size: ReadableSize(options.file_bytes),
        purge_threshold: ReadableSize(options.journal_bytes.max(options.file_bytes)),
        // A recycled file still contains old batches, and gaps in the numbering would look like
        // lost files.
        enable_log_recycle: false,
        ..Config::default()
    }
}

/// For fuzzing: parses bytes as a journal file and as the start of a log. Returns whether either
/// was valid.
pub(super) fn fuzz(bytes: &[u8]) -> bool {
    let start = codec::open_anyway::<LogStart>(recovery::START_VERSION, bytes).is_some();
    scan::fuzz(bytes) || start
}

/// For fuzzing: returns a valid file and a valid start of a log.
pub(super) fn seeds() -> Vec<Vec<u8>> {
    vec![scan::seed(), codec::seal(recovery::START_VERSION, &LogStart { index: 5, term: 2 })]
}
