//! Checkpoint writer: the only thread that changes the checkpoints. Deletes leftovers while no
//! request waits.

use std::collections::{BTreeMap, VecDeque};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::PoisonError;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use super::gc::{Collector, FinishedMove};
use super::layout::{self, IMAGE, LIST, VALUE_BYTES_MAX};
use super::recovery::Contents;
use super::value_log::ValueLog;
use super::{
    Checkpoint, CheckpointId, CheckpointOptions, Disk, Pairs, Reply, ShardImage, StoreError, Stored,
};
use crate::clock;
use crate::disk_waits::{self, Operation};
use crate::ids::ShardId;
use crate::store::Fatal;

/// Number of leftover keys deleted at a time. Small, so that a checkpoint never waits long.
const TRASH_KEYS: usize = 256;

/// Niceness of the writing threads; the others have 0 (on Linux, each thread has its own). At 5, a
/// thread still gets a quarter of a core that another thread could use fully.
const NICENESS: i32 = 5;

pub(super) enum WriteJob {
    Write(Vec<Checkpoint>, Stored),
    ImportBegin { shard: ShardId, reply: Reply<()> },
    ImportChunk { shard: ShardId, pairs: Pairs, reply: Reply<()> },
    ImportDelete { shard: ShardId, keys: Vec<Vec<u8>> },
    ImportFinish { shard: ShardId, image: ShardImage, reply: Reply<()> },
    ImportAbort { shard: ShardId },
    Discard { shard: ShardId, reply: Reply<()> },
    List { shard: ShardId, checkpoint: CheckpointId, keys: Vec<Vec<u8>> },
    Repair { shard: ShardId, key: Vec<u8>, value: Vec<u8> },
    Close,
}

impl WriteJob {
    pub(super) fn refuse(self) {
        match self {
            Self::ImportBegin { reply, .. }
            | Self::ImportChunk { reply, .. }
            | Self::ImportFinish { reply, .. }
            | Self::Discard { reply, .. } => reply(Err(StoreError::Stopped)),
            Self::Write(..)
            | Self::ImportDelete { .. }
            | Self::ImportAbort { .. }
            | Self::List { .. }
            | Self::Repair { .. }
            | Self::Close => {}
        }
    }
}

pub(super) struct Writer {
    pub(super) disk: Disk,
    pub(super) log: ValueLog,
    pub(super) collector: Collector,
    fatal: Fatal,
    /// Generation of each shard's newest checkpoint, written or waiting.
    generations: BTreeMap<ShardId, u32>,
    /// Generation for each shard's incoming snapshot.
    staging: BTreeMap<ShardId, u32>,
    /// Highest generation that each shard ever used, so that none is used twice.
    highest: BTreeMap<ShardId, u32>,
    trash: VecDeque<(ShardId, u32)>,
    /// Checkpoints for the next flush. Records of the value log must be on disk before a key points
    /// to them.
    waiting: Vec<(Vec<Checkpoint>, Stored)>,
    /// Minimum time between two flushes. Each flush of sled causes several disk flushes, which
    /// delay the journal.
    flush_every: Duration,
    flushed: Instant,
}

/// Changes of one shard, with its new image.
struct Change {
    shard: ShardId,
    image: ShardImage,
    values: Values,
}

/// Keys with their new stored values. `None` deletes a key.
pub(super) type Values = BTreeMap<Vec<u8>, Option<Vec<u8>>>;

enum Next {
    Go,
    End,
}

impl Writer {
    pub(super) fn new(
        disk: Disk,
        log: ValueLog,
        found: Contents,
        options: CheckpointOptions,
    ) -> Self {
        let images = found.images.iter().map(|(shard, image)| (*shard, image.generation));
        let generations: BTreeMap<_, _> = images.collect();
        let mut highest = generations.clone();
        for (shard, generation) in found.trash.iter().copied() {
            let known = highest.entry(shard).or_insert(generation);
            *known = generation.max(*known);
        }
        Self {
            disk,
            log,
            collector: Collector::new(),
            fatal: options.fatal,
            generations,
            staging: BTreeMap::new(),
            highest,
            trash: found.trash.into(),
            waiting: Vec::new(),
            flush_every: options.flush_every,
            flushed: clock::monotonic(),
        }
    }

    pub(super) fn run(mut self, orders_in: &Receiver<WriteJob>) {
        yield_to_others();
        // sled panics on some disk failures. A panic counts as a failed write.
        let served = catch_unwind(AssertUnwindSafe(|| self.serve(orders_in)));
        let panicked = || sled::Error::Io(std::io::Error::other("sled panicked"));
        if let Err(error) = served.unwrap_or_else(|_| Err(self.disk.failed()(panicked()))) {
            tracing::error!(%error, "cannot write checkpoints: the node must stop");
            if error.proves_damage() {
                self.disk.damage.abandon_database();
            }
            (self.fatal)(error);
        }
    }

    fn serve(&mut self, orders_in: &Receiver<WriteJob>) -> Result<(), StoreError> {
        loop {
            let Some(order) = self.next(orders_in)? else { continue };
            if let Next::End = self.perform(order)? {
                return self.flush();
            }
        }
    }

    /// Returns the next request, or `None` after other work.
    fn next(&mut self, orders_in: &Receiver<WriteJob>) -> Result<Option<WriteJob>, StoreError> {
        let due = self.flushed + self.flush_every;
        let left = due.saturating_duration_since(clock::monotonic());
        if !self.waiting.is_empty() && left.is_zero() {
            self.flush()?;
        }
        let next = match (self.trash.is_empty(), self.waiting.is_empty()) {
            (false, _) => orders_in.recv_timeout(Duration::ZERO),
            (true, false) => orders_in.recv_timeout(left),
            (true, true) if self.can_collect() => orders_in.recv_timeout(self.flush_every),
            (true, true) => orders_in.recv().map_err(|_| RecvTimeoutError::Disconnected),
        };
        match next {
            Ok(order) => return Ok(Some(order)),
            Err(RecvTimeoutError::Disconnected) => return Ok(Some(WriteJob::Close)),
            Err(RecvTimeoutError::Timeout) if self.has_trash() => match self.remove_some() {
                Err(error) if error.proves_damage() => {
                    self.trash.pop_front();
                    self.collector.stop();
                }
                removed => removed?,
            },
            Err(RecvTimeoutError::Timeout) if self.waiting.is_empty() => self.flush()?,
            Err(RecvTimeoutError::Timeout) => {}
        }
        Ok(None)
    }

    /// Returns the number of values that the next flush writes.
    pub(super) fn waiting_values(&self) -> usize {
        self.waiting.iter().flat_map(|(all, _)| all).map(|one| one.puts.len()).sum()
    }

    /// Returns whether leftovers remain.
    pub(super) fn has_trash(&self) -> bool {
        !self.trash.is_empty()
    }

    fn perform(&mut self, order: WriteJob) -> Result<Next, StoreError> {
        match order {
            WriteJob::Write(checkpoints, done) => self.waiting.push((checkpoints, done)),
            WriteJob::ImportBegin { shard, reply } => {
                self.begin(shard);
                reply(Ok(()));
            }
            WriteJob::ImportChunk { shard, pairs, reply } => reply(self.chunk(shard, &pairs)?),
            WriteJob::ImportDelete { shard, keys } => self.delete_imported(shard, &keys)?,
            WriteJob::ImportFinish { shard, image, reply } => reply(self.finish(shard, image)?),
            WriteJob::ImportAbort { shard } => self.abort(shard),
            WriteJob::Discard { shard, reply } => {
                self.discard(shard)?;
                reply(Ok(()));
            }
            WriteJob::List { shard, checkpoint, keys } => {
                self.store_list(shard, checkpoint, &keys)?
            }
            WriteJob::Repair { shard, key, value } => self.repair(shard, key, value)?,
            WriteJob::Close => return Ok(Next::End),
        }
        Ok(Next::Go)
    }

    /// Writes and flushes the waiting checkpoints, and then calls their callbacks.
    fn flush(&mut self) -> Result<(), StoreError> {
        let FinishedMove { moves, emptied } = self.move_some()?;
        let (mut changes, mut answers) = (Vec::new(), Vec::new());
        for (checkpoints, done) in std::mem::take(&mut self.waiting) {
            let stored: Vec<_> = checkpoints.iter().map(|one| (one.shard, one.at.index)).collect();
            for checkpoint in checkpoints {
                changes.push(self.prepare(checkpoint)?);
            }
            answers.push((stored, done));
        }
        self.log.sync()?;
        for change in changes {
            self.apply(change)?;
        }
        self.redirect(moves)?;
        self.count_some()?;
        let flushed = disk_waits::during(Operation::Checkpoint, || self.disk.db.flush());
        flushed.map_err(self.disk.failed())?;
        self.flushed = clock::monotonic();
        self.free(emptied)?;
        for (stored, done) in answers {
            done(stored);
        }
        Ok(())
    }

    /// Prepares the changes of one shard, and adds its long values to the value log.
    fn prepare(&mut self, checkpoint: Checkpoint) -> Result<Change, StoreError> {
        let Checkpoint { shard, at, replicas, head, puts, deletes } = checkpoint;
        let known = self.generations.get(&shard).copied();
        let generation = known.unwrap_or_else(|| self.fresh(shard));
        self.generations.insert(shard, generation);
        let deletes = deletes.iter().map(|own| (layout::key(shard, generation, own), None));
        let mut values: Values = deletes.collect();
        values.extend(self.seal_all(shard, generation, &puts)?);
        Ok(Change { shard, image: ShardImage { generation, at, replicas, head }, values })
    }

    /// Returns the keys with their stored values.
    fn seal_all(
        &mut self,
        shard: ShardId,
        generation: u32,
        pairs: &[(Vec<u8>, Vec<u8>)],
    ) -> Result<Values, StoreError> {
        let sealed = pairs.iter().map(|(own, bytes)| {
            let key = layout::key(shard, generation, own);
            let value = self.seal(&key, bytes)?;
            Ok((key, Some(value)))
        });
        sealed.collect()
    }

    /// Returns the stored value of a key: the value itself, or its position in the value log.
    fn seal(&mut self, key: &[u8], bytes: &[u8]) -> Result<Vec<u8>, StoreError> {
        // Invariant: callers split longer data into several values.
        debug_assert!(bytes.len() <= VALUE_BYTES_MAX, "a value of {} bytes", bytes.len());
        if !ValueLog::takes(key, bytes) {
            return Ok(layout::seal(key, bytes));
        }
        self.log.add(key, bytes).map(|location| layout::seal_location(key, location))
    }

    /// Writes one shard's changes and its image in one atomic batch.
    fn apply(&mut self, Change { shard, image, values }: Change) -> Result<(), StoreError> {
        // Invariant: the log index of a shard's checkpoint never decreases.
        debug_assert!(
            self.disk.image(shard).is_none_or(|before| before.at.index <= image.at.index),
            "{shard}"
        );
        let mut batch = sled::Batch::default();
        self.put_image(&mut batch, shard, &image, &values)?;
        self.fill(&mut batch, values)?;
        self.write(batch)?;
        self.show(shard, image);
        Ok(())
    }

    fn write(&self, batch: sled::Batch) -> Result<(), StoreError> {
        let written = disk_waits::during(Operation::Checkpoint, || self.disk.db.apply_batch(batch));
        written.map_err(self.disk.failed())
    }

    fn fill(&mut self, batch: &mut sled::Batch, values: Values) -> Result<(), StoreError> {
        for (key, value) in values {
            self.count_change(&key, value.as_deref())?;
            match value {
                Some(value) => batch.insert(key, value),
                None => batch.remove(key),
            }
        }
        Ok(())
    }

    /// Writes a good copy of a run. The checkpoint keeps its index, because no reader sees a change.
    fn repair(&mut self, shard: ShardId, own: Vec<u8>, value: Vec<u8>) -> Result<(), StoreError> {
        self.flush()?;
        let Some(generation) = self.generations.get(&shard).copied() else { return Ok(()) };
        let present = self.disk.value(&layout::key(shard, generation, &own));
        if !present.is_err_and(|error| error.is_unreadable()) {
            return Ok(());
        }
        let values = self.seal_all(shard, generation, &[(own, value)])?;
        self.log.sync()?;
        let mut batch = sled::Batch::default();
        self.fill(&mut batch, values)?;
        self.write(batch)?;
        self.collector.retry_stuck();
        self.flush()
    }

    fn begin(&mut self, shard: ShardId) {
        self.abort(shard);
        let generation = self.fresh(shard);
        self.staging.insert(shard, generation);
    }

    fn chunk(
        &mut self,
        shard: ShardId,
        pairs: &[(Vec<u8>, Vec<u8>)],
    ) -> Result<Result<(), StoreError>, StoreError> {
        let Some(generation) = self.staging.get(&shard).copied() else {
            return Ok(Err(StoreError::NotImporting { shard }));
        };
        let values = self.seal_all(shard, generation, pairs)?;
        // Keys may point to records that are not on disk yet. Until they are, no image makes these
        // keys valid.
        let mut batch = sled::Batch::default();
        self.fill(&mut batch, values)?;
        self.write(batch)?;
        Ok(Ok(()))
    }

    fn delete_imported(&mut self, shard: ShardId, keys: &[Vec<u8>]) -> Result<(), StoreError> {
        let Some(generation) = self.staging.get(&shard).copied() else { return Ok(()) };
        let deletes = keys.iter().map(|own| (layout::key(shard, generation, own), None));
        let mut batch = sled::Batch::default();
        self.fill(&mut batch, deletes.collect())?;
        self.write(batch)
    }

    fn finish(
        &mut self,
        shard: ShardId,
        image: ShardImage,
    ) -> Result<Result<(), StoreError>, StoreError> {
        let Some(generation) = self.staging.remove(&shard) else {
            return Ok(Err(StoreError::NotImporting { shard }));
        };
        let image = ShardImage { generation, ..image };
        // The image is written last, after all data that it refers to is on disk.
        self.flush()?;
        let sealed = layout::seal_image(shard, &image);
        self.disk.db.insert(layout::prefix(shard, IMAGE), sealed).map_err(self.disk.failed())?;
        self.flush()?;
        let before = self.generations.insert(shard, generation);
        let checkpoint = CheckpointId { generation, at: image.at };
        self.show(shard, image);
        self.store_list(shard, checkpoint, &self.disk.find_listed(shard, generation)?)?;
        self.collector.retry_stuck();
        self.trash.extend(before.map(|before| (shard, before)));
        Ok(Ok(()))
    }

    fn abort(&mut self, shard: ShardId) {
        let staged = self.staging.remove(&shard);
        self.trash.extend(staged.map(|generation| (shard, generation)));
    }

    /// Deletes the image and the key list. All other keys then are leftovers.
    fn discard(&mut self, shard: ShardId) -> Result<(), StoreError> {
        self.flush()?;
        self.disk.images.write().unwrap_or_else(PoisonError::into_inner).remove(&shard);
        let mut batch = sled::Batch::default();
        batch.remove(&layout::prefix(shard, IMAGE));
        for key in self.disk.db.scan_prefix(layout::prefix(shard, LIST)).keys() {
            batch.remove(key.map_err(self.disk.failed())?);
        }
        self.write(batch)?;
        self.flush()?;
        self.trash.extend(self.generations.remove(&shard).map(|generation| (shard, generation)));
        Ok(())
    }

    fn remove_some(&mut self) -> Result<(), StoreError> {
        let Some((shard, generation)) = self.trash.front().copied() else { return Ok(()) };
        let keys = self.disk.db.scan_prefix(layout::prefix(shard, generation)).keys();
        let keys: Result<Vec<_>, _> = keys.take(TRASH_KEYS).collect();
        let keys = keys.map_err(self.disk.failed())?;
        let (mut batch, count) = (sled::Batch::default(), keys.len());
        self.fill(&mut batch, keys.iter().map(|key| (key.to_vec(), None)).collect())?;
        self.write(batch)?;
        if count < TRASH_KEYS {
            self.trash.pop_front();
        }
        Ok(())
    }

    fn fresh(&mut self, shard: ShardId) -> u32 {
        let highest = self.highest.entry(shard).or_default();
        *highest += 1;
        *highest
    }

    fn show(&self, shard: ShardId, image: ShardImage) {
        self.disk.images.write().unwrap_or_else(PoisonError::into_inner).insert(shard, image);
    }
}

/// Lowers the priority of this thread and of the threads that it starts, such as sled's writers.
/// Messages then never wait for a checkpoint.
pub(super) fn yield_to_others() {
    // Other systems have one priority for the whole process.
    if cfg!(target_os = "linux")
        && let Err(error) = rustix::process::setpriority_process(None, NICENESS)
    {
        tracing::debug!(%error, "cannot lower the priority of a checkpoint thread");
    }
}
