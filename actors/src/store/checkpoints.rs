//! Checkpoints: recent state of all shards on disk, so that older log entries can be deleted.
//!
//! Owns      `<data>/state/<n>`: a sled database with the value log beside it. The newest `<n>` is
//!           in use; older ones have been set aside.
//! Promises  to store a shard's changes and their log index atomically. `done` is called after a
//!           real flush. A damaged value is an error, never an answer. A received snapshot is
//!           invisible until it is complete.
//! Never     holds the only copy of data confirmed since the last `done`: the journal has it too.
//! Fails by  setting a damaged database aside; other replicas then send the state again. Calls
//!           `fatal` if a write fails.
//!
//! Why `<n>`: after sled has refused a database, its threads can still write to the path for some
//! time. So no path is used for a second database.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex, PoisonError, RwLock};
use std::thread::JoinHandle;
use std::time::Duration;

use super::error::{self, io};
use super::{DamageLog, Database, Fatal, LogStart, StoreError, read_errors};
use crate::ids::ShardId;

mod gc;
mod key_list;
pub(super) mod layout;
mod read_check;
mod reader;
mod recovery;
pub(super) mod value_log;
mod writer;

pub(crate) use layout::VALUE_BYTES_MAX;
pub(super) use recovery::{OpenDatabase, open};

/// Keys of a shard with their values.
pub type Pairs = Vec<(Vec<u8>, Vec<u8>)>;

/// Replicas of a shard.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Replicas {
    /// Raft ids of the voters.
    pub voters: Vec<u64>,
    /// Raft ids of the learners, which receive the log without a vote.
    pub learners: Vec<u64>,
}

/// Changes of one shard since its last checkpoint. `head` and each value have at most
/// `VALUE_BYTES_MAX` bytes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Checkpoint {
    /// Shard of the changes.
    pub shard: ShardId,
    /// Last log entry that the checkpoint includes.
    pub at: LogStart,
    /// Replicas of the shard after that entry.
    pub replicas: Replicas,
    /// Head of the shard's state, stored beside the log index.
    pub head: Vec<u8>,
    /// Keys with their new values.
    pub puts: Pairs,
    /// Keys to delete.
    pub deletes: Vec<Vec<u8>>,
}

/// Description of a shard's checkpoint, kept in memory.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct ShardImage {
    /// Number of the valid key range of the shard. Each received snapshot gets a new one.
    pub generation: u32,
    /// Last log entry that the checkpoint includes.
    pub at: LogStart,
    /// Replicas of the shard after that entry.
    pub replicas: Replicas,
    /// Head of the shard's state.
    pub head: Vec<u8>,
}

impl ShardImage {
    const fn id(&self) -> CheckpointId {
        CheckpointId { generation: self.generation, at: self.at }
    }
}

/// Identity of one checkpoint of a shard.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct CheckpointId {
    generation: u32,
    at: LogStart,
}

/// Part of a shard's checkpoint, for a transfer to another node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Chunk {
    /// Log position of the checkpoint. If it differs from the first chunk's, earlier keys may have
    /// changed.
    pub at: LogStart,
    /// Keys and values, in the order of the keys.
    pub pairs: Pairs,
    /// Whether this is the last chunk.
    pub last: Last,
}

/// Whether a chunk is the last.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Last {
    /// More chunks follow, starting after the last key of this one.
    #[default]
    No,
    /// This is the last chunk.
    Yes,
}

/// Callback for checkpoints that are on disk. Receives the shards and their log indexes.
pub type Stored = Box<dyn FnOnce(Vec<(ShardId, u64)>) + Send>;

/// Callback for the answer to one request.
pub type Reply<T> = Box<dyn FnOnce(Result<T, StoreError>) + Send>;

/// Handle to the checkpoints; clones share it. The checkpoints close when the last one is dropped,
/// or with `close`.
#[derive(Clone)]
pub struct Checkpoints(Arc<StoreState>);

struct StoreState {
    disk: Disk,
    orders: Sender<writer::WriteJob>,
    reads: Mutex<Option<Sender<reader::Read>>>,
    threads: Mutex<Vec<JoinHandle<()>>>,
}

/// State shared by all threads: the database, and the valid generation of each shard.
#[derive(Clone)]
struct Disk {
    db: sled::Db,
    /// Data directory of the node.
    data: PathBuf,
    dir: PathBuf,
    images: Arc<RwLock<BTreeMap<ShardId, ShardImage>>>,
    damage: DamageLog,
}

/// Settings of the checkpoints.
#[derive(Clone)]
pub struct CheckpointOptions {
    /// Size of sled's cache, in bytes. A small cache is enough, because the shards keep active
    /// state in memory.
    pub cache_bytes: u64,
    /// Minimum time between two flushes. Checkpoints that arrive meanwhile share the next flush.
    pub flush_every: Duration,
    /// Size at which a file of the value log is complete, in bytes.
    pub value_file_bytes: u64,
    /// Number of threads that read values, at least 1.
    pub readers: usize,
    /// Callback for a failed write.
    pub fatal: Fatal,
}

impl CheckpointOptions {
    /// Returns the defaults: 6 MiB of cache, two flushes a second, value log files of 64 MiB.
    #[must_use]
    pub fn new(fatal: Fatal) -> Self {
        Self {
            cache_bytes: 6 << 20,
            flush_every: Duration::from_millis(500),
            value_file_bytes: 64 << 20,
            readers: 2,
            fatal,
        }
    }
}

impl Checkpoints {
    fn start(
        disk: Disk,
        log: value_log::ValueLog,
        found: recovery::Contents,
        options: CheckpointOptions,
    ) -> Result<Self, StoreError> {
        let (orders, orders_in) = channel();
        let (reads, questions) = channel::<reader::Read>();
        let questions = Arc::new(Mutex::new(questions));
        let (dir, mut threads) = (disk.dir.clone(), Vec::new());
        let mut spawn = |name: &str, run: Box<dyn FnOnce() + Send>| {
            let thread = std::thread::Builder::new().name(name.to_owned()).spawn(run);
            thread.map(|thread| threads.push(thread)).map_err(io("start a thread for", &dir))
        };
        let readers = options.readers;
        let writer = writer::Writer::new(disk.clone(), log, found, options);
        spawn("checkpoints", Box::new(move || writer.run(&orders_in)))?;
        for _ in 0..readers {
            let (disk, questions) = (disk.clone(), Arc::clone(&questions));
            spawn("checkpoint-reads", Box::new(move || answer_all(&disk, &questions)))?;
        }
        let (reads, threads) = (Mutex::new(Some(reads)), Mutex::new(threads));
        Ok(Self(Arc::new(StoreState { disk, orders, reads, threads })))
    }

    /// Writes the changes of some shards with the next flush, atomically for each shard. If the
    /// store has failed or is closed, `done` is never called.
    pub fn write(&self, checkpoints: Vec<Checkpoint>, done: Stored) {
        self.order(writer::WriteJob::Write(checkpoints, done));
    }

    /// Reads values. The answer is `None` for missing keys.
    pub fn load(&self, shard: ShardId, keys: Vec<Vec<u8>>, reply: Reply<Vec<Option<Vec<u8>>>>) {
        self.ask(reader::Read::Load { shard, keys, reply });
    }

    /// Reads the next keys and values of a checkpoint: about `bytes_max` bytes, but at least one
    /// pair. `Chunk::at` shows whether a checkpoint of the shard was written between two chunks.
    pub fn export(
        &self,
        shard: ShardId,
        after: Option<Vec<u8>>,
        bytes_max: usize,
        reply: Reply<Chunk>,
    ) {
        let unreadable = reader::Unreadable::Fails;
        self.ask(reader::Read::Export { shard, after, bytes_max, unreadable, reply });
    }

    /// Like `export`, but returns an empty value for each unreadable one.
    pub fn salvage(
        &self,
        shard: ShardId,
        after: Option<Vec<u8>>,
        bytes_max: usize,
        reply: Reply<Chunk>,
    ) {
        let unreadable = reader::Unreadable::IsEmpty;
        self.ask(reader::Read::Export { shard, after, bytes_max, unreadable, reply });
    }

    /// Returns the current description of a shard's checkpoint.
    #[must_use]
    pub fn image(&self, shard: ShardId) -> Option<ShardImage> {
        self.0.disk.image(shard)
    }

    /// Returns the keys in which `h` follows the first zero byte. The first call after an upgrade
    /// reads all values, later calls only a list of these keys. Blocks until all are read.
    pub fn listed_keys(&self, shard: ShardId) -> Result<Vec<Vec<u8>>, StoreError> {
        let disk = &self.0.disk;
        let Some(checkpoint) = disk.generation(shard) else { return Ok(Vec::new()) };
        let keys = match disk.list(shard, checkpoint)? {
            Some(list) if !list.is_wasteful => return Ok(list.keys),
            Some(list) => list.keys,
            None => disk.find_listed(shard, checkpoint.generation)?,
        };
        self.order(writer::WriteJob::List { shard, checkpoint, keys: keys.clone() });
        Ok(keys)
    }

    /// Returns all keys with this prefix and their values. Blocks until all are read.
    pub fn scan(&self, shard: ShardId, prefix: &[u8]) -> Result<Pairs, StoreError> {
        self.0.disk.scan(shard, prefix)
    }

    /// Reads about `bytes_max` bytes after a key, and records their damage. Returns the last key,
    /// or `None` at the end of the shard. Blocks.
    pub(crate) fn verify(
        &self,
        shard: ShardId,
        after: Option<&[u8]>,
        bytes_max: usize,
    ) -> Result<Option<Vec<u8>>, StoreError> {
        self.0.disk.verify(shard, after, bytes_max)
    }

    /// Returns the record to which all readers of the checkpoints report.
    #[must_use]
    pub fn damage(&self) -> DamageLog {
        self.0.disk.damage.clone()
    }

    /// Fails if the database is too damaged for a running node.
    pub(crate) fn require_writable(&self) -> Result<(), StoreError> {
        let Disk { dir, damage, .. } = &self.0.disk;
        if damage.read().database == Database::Abandoned {
            let why = recovery::abandoned(dir).to_string();
            return Err(StoreError::CheckpointsDamaged { dir: dir.clone(), why });
        }
        Ok(())
    }

    /// Replaces a value, if it is still unreadable after all earlier writes.
    pub fn repair(&self, shard: ShardId, key: Vec<u8>, value: Vec<u8>) {
        self.order(writer::WriteJob::Repair { shard, key, value });
    }

    /// Starts to receive a snapshot beside the valid checkpoint. Discards an earlier unfinished
    /// one.
    pub fn import_begin(&self, shard: ShardId, reply: Reply<()>) {
        self.order(writer::WriteJob::ImportBegin { shard, reply });
    }

    /// Stores one part of the snapshot.
    pub fn import_chunk(&self, shard: ShardId, pairs: Pairs, reply: Reply<()>) {
        self.order(writer::WriteJob::ImportChunk { shard, pairs, reply });
    }

    /// Deletes keys of earlier parts of the snapshot. The answer to the next part covers this, too.
    pub fn import_delete(&self, shard: ShardId, keys: Vec<Vec<u8>>) {
        self.order(writer::WriteJob::ImportDelete { shard, keys });
    }

    /// Replaces the shard's checkpoint with the received snapshot, durably and atomically. Ignores
    /// `image.generation`.
    pub fn import_finish(&self, shard: ShardId, image: ShardImage, reply: Reply<()>) {
        self.order(writer::WriteJob::ImportFinish { shard, image, reply });
    }

    /// Discards the unfinished snapshot.
    pub fn import_abort(&self, shard: ShardId) {
        self.order(writer::WriteJob::ImportAbort { shard });
    }

    /// Deletes a shard's checkpoint. Answers when no start can find it any more.
    pub fn discard(&self, shard: ShardId, reply: Reply<()>) {
        self.order(writer::WriteJob::Discard { shard, reply });
    }

    /// Writes all pending data and ends the threads.
    pub fn close(&self) {
        self.0.close();
    }

    fn order(&self, order: writer::WriteJob) {
        if let Err(refused) = self.0.orders.send(order) {
            refused.0.refuse();
        }
    }

    fn ask(&self, read: reader::Read) {
        let reads = self.0.reads.lock().unwrap_or_else(PoisonError::into_inner).clone();
        match reads {
            Some(reads) => {
                if let Err(refused) = reads.send(read) {
                    refused.0.refuse();
                }
            }
            None => read.refuse(),
        }
    }
}

impl Disk {
    fn image(&self, shard: ShardId) -> Option<ShardImage> {
        self.images.read().unwrap_or_else(PoisonError::into_inner).get(&shard).cloned()
    }

    fn generation(&self, shard: ShardId) -> Option<CheckpointId> {
        let images = self.images.read().unwrap_or_else(PoisonError::into_inner);
        images.get(&shard).map(ShardImage::id)
    }

    /// Converts an error of sled, and records damage.
    fn failed(&self) -> impl Fn(sled::Error) -> StoreError {
        |source| {
            let error = self.judged(error::from_sled(&self.dir, source));
            if error.proves_damage() {
                self.damage.report_database(&error);
            }
            error
        }
    }

    /// Tells a lasting read error from other errors. Starts a thread that examines a new one.
    fn judged(&self, error: StoreError) -> StoreError {
        read_errors::judged_or_else(&self.data, error, |file| {
            // The thread must not keep the database open.
            let (data, file, damage) = (self.data.clone(), file.to_owned(), self.damage.clone());
            let is_database = file == self.dir;
            let examine = move || {
                if read_errors::examine(&data, &file) && is_database {
                    damage.report_database(&recovery::unreadable(&file));
                }
            };
            let thread = std::thread::Builder::new().name("read-errors".to_owned());
            let _left_to_the_next_start = thread.spawn(examine);
        })
    }
}

impl StoreState {
    fn close(&self) {
        let _ = self.orders.send(writer::WriteJob::Close);
        self.reads.lock().unwrap_or_else(PoisonError::into_inner).take();
        let mut held = self.threads.lock().unwrap_or_else(PoisonError::into_inner);
        let threads = std::mem::take(&mut *held);
        drop(held);
        // A callback on one of these threads can drop the last handle. A thread cannot join itself.
        let here = std::thread::current().id();
        for thread in threads.into_iter().filter(|thread| thread.thread().id() != here) {
            let _ = thread.join();
        }
    }
}

impl Drop for StoreState {
    fn drop(&mut self) {
        self.close();
    }
}

fn answer_all(disk: &Disk, questions: &Mutex<Receiver<reader::Read>>) {
    loop {
        let next = questions.lock().unwrap_or_else(PoisonError::into_inner).recv();
        let Ok(read) = next else { return };
        read.answer(disk);
    }
}

#[cfg(test)]
impl Checkpoints {
    /// Creates a database without shards.
    pub(crate) fn empty(data: &std::path::Path) -> Self {
        let options = CheckpointOptions::new(Arc::new(|error| panic!("{error}")));
        open(data, options, super::LostJournal::Refuse).expect("a new directory").checkpoints
    }

    /// Returns the number of all keys in the database, including leftovers and images.
    pub(super) fn raw_keys(&self) -> usize {
        self.0.disk.db.iter().count()
    }

    /// Handles a read error of sled, as a reader does.
    pub(super) fn raw_fail_read(&self) -> StoreError {
        self.0.disk.failed()(sled::Error::Io(rustix::io::Errno::IO.into()))
    }

    /// Damages a stored value without changing its checksum.
    pub(super) fn raw_damage(&self, shard: ShardId, own: &[u8]) {
        let generation = self.image(shard).map_or(0, |image| image.generation);
        self.raw_flip(&layout::key(shard, generation, own));
    }

    /// Damages a shard's image without changing its checksum.
    pub(super) fn raw_damage_image(&self, shard: ShardId) {
        self.raw_flip(&layout::prefix(shard, layout::IMAGE));
    }

    /// Returns the key list of a shard, or `None` if it is not complete.
    pub(super) fn raw_list(&self, shard: ShardId) -> Option<Vec<Vec<u8>>> {
        let checkpoint = self.0.disk.generation(shard)?;
        self.0.disk.list(shard, checkpoint).ok()?.map(|list| list.keys)
    }

    /// Writes a checkpoint as a program without key lists does.
    pub(super) fn raw_write_unlisted(
        &self,
        shard: ShardId,
        image: &ShardImage,
        values: Vec<(Vec<u8>, Option<Vec<u8>>)>,
    ) {
        let (db, mut batch) = (&self.0.disk.db, sled::Batch::default());
        for (own, value) in values {
            let key = layout::key(shard, image.generation, &own);
            match value {
                Some(value) => batch.insert(key.as_slice(), layout::seal(&key, &value)),
                None => batch.remove(key),
            }
        }
        batch.insert(&layout::prefix(shard, layout::IMAGE), layout::seal_image(shard, image));
        assert!(db.apply_batch(batch).is_ok() && db.flush().is_ok());
    }

    /// Deletes the mark of a shard's key list.
    pub(super) fn raw_delete_mark(&self, shard: ShardId) {
        assert!(self.0.disk.db.remove(layout::prefix(shard, layout::LIST)).is_ok());
    }

    fn raw_flip(&self, key: &[u8]) {
        let db = &self.0.disk.db;
        let mut value = db.get(key).ok().flatten().map(|value| value.to_vec()).unwrap_or_default();
        if let Some(byte) = value.last_mut() {
            *byte ^= 1;
        }
        assert!(db.insert(key, value).is_ok() && db.flush().is_ok());
    }
}
