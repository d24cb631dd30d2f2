//! Disk: simulated storage of a node, which may lose unsynced data in a power failure.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard};

use actors::codec::BadBytes;
use actors::damage::Report;
use actors::ids::{ShardId, UserId};
use actors::level;
use actors::mailbox::checkpoint::{self, Loader};
use actors::mailbox::rules::Mailbox;
use actors::shard::state::State;
use actors::shard::worker::{Storage, damage_report};
use actors::store::{
    self, Checkpoint, Chunk, DamageLog, EntriesRead, Last, LogStart, Pairs, Record, Recovered,
    Reply, ShardImage, ShardRecovery, StoreError, Stored, Written,
};
use raft::eraftpb::Entry;
use testbase::rng::{SimRng, mix};

use super::environment::{Counts, Plant};

/// Checkpoint of one shard.
#[derive(Debug, Clone, Default)]
struct Image {
    head: ShardImage,
    pairs: BTreeMap<Vec<u8>, Vec<u8>>,
    /// Keys whose values only the checks of the simulation can read.
    rotten: BTreeSet<Vec<u8>>,
}

/// Operation on checkpoints, or read of the journal, that has not ended yet.
enum Operation {
    ReadLog(ShardId, Range<u64>, EntriesRead),
    Write(Vec<Checkpoint>, Stored),
    Load(ShardId, Vec<Vec<u8>>, Reply<Vec<Option<Vec<u8>>>>),
    Export(ShardId, Option<Vec<u8>>, usize, Unreadable, Reply<Chunk>),
    ImportBegin(ShardId, Reply<()>),
    ImportChunk(ShardId, Pairs, Reply<()>),
    ImportDelete(ShardId, Vec<Vec<u8>>),
    ImportFinish(ShardId, ShardImage, Reply<()>),
    ImportAbort(ShardId),
    Discard(ShardId, Reply<()>),
    Repair(ShardId, Vec<u8>, Vec<u8>),
}

/// Effect of an unreadable value on an export.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Unreadable {
    Fails,
    IsEmpty,
}

impl Operation {
    fn shards(&self) -> Vec<ShardId> {
        match self {
            Self::Write(checkpoints, _) => checkpoints.iter().map(|one| one.shard).collect(),
            Self::ReadLog(shard, ..)
            | Self::Load(shard, ..)
            | Self::Export(shard, ..)
            | Self::ImportBegin(shard, _)
            | Self::ImportChunk(shard, ..)
            | Self::ImportDelete(shard, _)
            | Self::ImportFinish(shard, ..)
            | Self::ImportAbort(shard)
            | Self::Discard(shard, _)
            | Self::Repair(shard, ..) => vec![*shard],
        }
    }
}

/// Answer to a completed operation. It must be given without the lock of the disk, because the
/// receiver may start the next operation at once.
type Answer = Box<dyn FnOnce()>;

/// Records for the journal that belong together.
struct Submission {
    records: VecDeque<Record>,
    tickets: Vec<(ShardId, u64)>,
    done: Written,
}

/// Contents and pending operations of a disk. A crash of the node keeps the contents.
struct Disk {
    shards: u16,
    plant: Plant,
    /// Last entry of each shard on earlier, lost disks of this node.
    lost: BTreeMap<ShardId, u64>,
    logs: BTreeMap<ShardId, Recovered>,
    /// Compacted entries that the journal still has, and their maximum number for a shard.
    retained: BTreeMap<ShardId, Vec<Entry>>,
    retained_max: usize,
    /// Size limit of a part of a checkpoint, in bytes. Small parts make transfers last.
    chunk_bytes: usize,
    /// Submissions that are not durable, oldest first.
    pending: VecDeque<Submission>,
    /// Number of pending submissions in the current sync.
    syncing: usize,
    /// Earlier journals, which return after a power failure if the disk lies about syncs.
    undo: VecDeque<BTreeMap<ShardId, Recovered>>,
    images: BTreeMap<ShardId, Image>,
    /// Received parts of checkpoints from other nodes.
    imports: BTreeMap<ShardId, BTreeMap<Vec<u8>, Vec<u8>>>,
    /// Shards whose checkpoint has had an unreadable value, or whose deletion has begun.
    harmed: BTreeSet<ShardId>,
    /// The previous checkpoint. A planted bug restores its position and head after a power failure.
    replaced: Option<(ShardId, ShardImage)>,
    /// Operations that have begun, by number. `fresh` is the first one without an end time.
    operations: BTreeMap<u64, Operation>,
    fresh: u64,
    next: u64,
    counts: Counts,
    damage: DamageLog,
}

/// Copy of a disk, like a snapshot of the machine.
#[derive(Clone)]
pub(crate) struct DiskCopy {
    logs: BTreeMap<ShardId, Recovered>,
    images: BTreeMap<ShardId, Image>,
}

impl DiskCopy {
    /// Returns the sum of the last log positions of all shards.
    pub(crate) fn held(&self) -> u64 {
        let images = self.images.iter().map(|(shard, image)| (*shard, image.head.clone()));
        store::held(&store::recover(self.logs.clone(), images.collect(), &mut Vec::new()))
    }
}

/// Disk of one node, shared by the node and the checks of the simulation.
#[derive(Clone)]
pub(crate) struct Drive(Arc<Mutex<Disk>>);

impl Drive {
    pub(crate) fn new(plant: Plant, shards: u16, seed: u64) -> Self {
        let mut rng = SimRng::new(mix(seed ^ 0x4E7A));
        Self(Arc::new(Mutex::new(Disk {
            shards,
            plant,
            lost: BTreeMap::new(),
            logs: BTreeMap::new(),
            retained: BTreeMap::new(),
            retained_max: [0, 20, 400][rng.below(3)],
            chunk_bytes: [2_048, usize::MAX][rng.below(2)],
            pending: VecDeque::new(),
            syncing: 0,
            undo: VecDeque::new(),
            images: BTreeMap::new(),
            imports: BTreeMap::new(),
            harmed: BTreeSet::new(),
            replaced: None,
            operations: BTreeMap::new(),
            fresh: 0,
            next: 0,
            counts: Counts::default(),
            damage: DamageLog::default(),
        })))
    }

    /// Stores the log and the checkpoint of a shard before the first start.
    pub(crate) fn fill(&self, record: Record, checkpoint: Option<Checkpoint>) {
        let mut disk = self.disk();
        disk.keep(record);
        if let Some(Checkpoint { shard, at, replicas, head, puts, .. }) = checkpoint {
            let head = ShardImage { generation: 1, at, replicas, head };
            disk.images.insert(
                shard,
                Image { head, pairs: puts.into_iter().collect(), ..Image::default() },
            );
        }
    }

    fn disk(&self) -> MutexGuard<'_, Disk> {
        self.0.lock().expect("no thread panics with this lock")
    }

    fn begin(&self, operation: Operation) {
        let mut disk = self.disk();
        let number = disk.next;
        disk.next += 1;
        disk.operations.insert(number, operation);
    }

    /// Returns the numbers of the operations that have begun since the last call, and whether each
    /// changes the checkpoints.
    pub(crate) fn begun(&self) -> Vec<(u64, bool)> {
        let mut disk = self.disk();
        let fresh = disk.fresh;
        disk.fresh = disk.next;
        let reads = |operation: &Operation| {
            matches!(
                operation,
                Operation::Load(..) | Operation::Export(..) | Operation::ReadLog(..)
            )
        };
        disk.operations.range(fresh..).map(|(number, one)| (*number, !reads(one))).collect()
    }

    /// Ends an operation and answers it.
    pub(crate) fn end(&self, number: u64) {
        let answer = self.disk().end(number);
        answer();
    }

    /// Returns whether operations on checkpoints have not ended, apart from those of some shards.
    pub(crate) fn is_busy(&self, ignored: &[ShardId]) -> bool {
        let is_ignored = |one: &Operation| {
            !ignored.is_empty() && one.shards().iter().all(|shard| ignored.contains(shard))
        };
        !self.disk().operations.values().all(is_ignored)
    }

    /// Returns whether this disk has damaged the state of a shard, or has begun to delete it.
    pub(crate) fn may_lack_state(&self, shard: ShardId) -> bool {
        self.disk().harmed.contains(&shard)
    }

    /// Returns whether a sync of the journal must start.
    pub(crate) fn begins_sync(&self) -> bool {
        let mut disk = self.disk();
        let begins = disk.syncing == 0 && !disk.pending.is_empty();
        if begins {
            disk.syncing = disk.pending.len();
        }
        begins
    }

    /// Completes a sync of the journal and reports the durable records.
    pub(crate) fn synced(&self) {
        let durable = self.disk().synced();
        for Submission { tickets, done, .. } in durable {
            done(tickets);
        }
    }

    /// Simulates a power failure.
    pub(crate) fn cut(&self, rng: &mut SimRng) {
        self.disk().cut(rng);
    }

    /// Replaces the disk by an empty one.
    pub(crate) fn lose(&self) {
        self.disk().lose();
    }

    /// Makes a random value of a shard unreadable, among those that `is_exposed` accepts by the
    /// owner of their mailbox.
    pub(crate) fn rot(
        &self,
        shard: ShardId,
        is_exposed: impl Fn(Option<&str>) -> bool,
        rng: &mut SimRng,
    ) {
        self.disk().harmed.insert(shard);
        if let Some(Image { pairs, rotten, .. }) = self.disk().images.get_mut(&shard) {
            let keys: Vec<_> = pairs.keys().filter(|key| is_exposed(owner_of(key))).collect();
            rotten.extend(keys.get(rng.below(keys.len().max(1))).map(|key| (*key).clone()));
        }
    }

    /// Returns the owners of a shard's mailboxes with an unreadable value.
    pub(crate) fn rotten_mailboxes(&self, shard: ShardId) -> BTreeSet<String> {
        let disk = self.disk();
        let keys = disk.images.get(&shard).into_iter().flat_map(|image| &image.rotten);
        keys.filter_map(|key| owner_of(key)).map(str::to_owned).collect()
    }

    /// Finds all unreadable values.
    pub(crate) fn scrub(&self) {
        let disk = self.disk();
        for (shard, image) in &disk.images {
            image.rotten.iter().for_each(|key| _ = disk.verify(*shard, key));
        }
    }

    pub(crate) fn report(&self) -> Report {
        damage_report(&self.damage())
    }

    /// Returns whether all values of a shard are readable, and the node knows it.
    pub(crate) fn is_whole(&self, shard: ShardId) -> bool {
        !self.report().shards.contains_key(&shard)
            && self.disk().images.get(&shard).is_none_or(|it| it.rotten.is_empty())
    }

    /// Copies the durable contents.
    pub(crate) fn copy(&self) -> DiskCopy {
        let disk = self.disk();
        DiskCopy { logs: disk.logs.clone(), images: disk.images.clone() }
    }

    /// Replaces the contents by an earlier copy.
    pub(crate) fn restore(&self, copy: DiskCopy) {
        let mut disk = self.disk();
        disk.lose();
        (disk.logs, disk.images) = (copy.logs, copy.images);
    }

    /// Returns the stored data of all shards, as a starting node reads it.
    pub(crate) fn recover(&self) -> BTreeMap<ShardId, ShardRecovery> {
        let mut disk = self.disk();
        for (shard, image) in &disk.images {
            let start = disk.logs.get(shard).map_or(0, |log| log.start.index);
            assert!(
                start <= image.head.at.index,
                "the log was compacted before its checkpoint was durable"
            );
        }
        let images = disk.images.iter().map(|(shard, image)| (*shard, image.head.clone()));
        let mut repeats = Vec::new();
        let shards = store::recover(disk.logs.clone(), images.collect(), &mut repeats);
        repeats.into_iter().for_each(|record| disk.keep(record));
        for log in shards.values().filter_map(|shard| shard.journal.as_ref()) {
            let last = log.start.index + log.entries.len() as u64;
            assert!(log.hard_state.commit <= last, "the log lacks committed entries");
        }
        shards
    }

    /// Returns whether an earlier, lost disk may have held this entry.
    pub(crate) fn has_lost(&self, shard: ShardId, index: u64) -> bool {
        self.disk().lost.get(&shard).is_some_and(|last| index <= *last)
    }

    /// Returns whether an entry or its effect is durable on this disk.
    pub(crate) fn holds(&self, shard: ShardId, index: u64, term: u64) -> bool {
        let disk = self.disk();
        let in_image = disk.images.get(&shard).is_some_and(|image| index <= image.head.at.index);
        in_image || disk.logs.get(&shard).is_some_and(|log| log.term(index) == Some(term))
    }

    /// Reads a mailbox at once, given the number of chunks of its head.
    pub(crate) fn mailbox(
        &self,
        shard: ShardId,
        user: &UserId,
        chunks: u16,
    ) -> Option<(Mailbox, checkpoint::CheckpointIndex)> {
        let disk = self.disk();
        let pairs = &disk.images.get(&shard)?.pairs;
        let read = |keys: Vec<Vec<u8>>| -> Option<Vec<Vec<u8>>> {
            keys.iter().map(|key| pairs.get(key).cloned()).collect()
        };
        let opening =
            Loader::new(user.clone(), &read(checkpoint::head_keys(user, chunks))?).ok()?;
        let values = read(opening.keys())?;
        opening.finish(&values).ok()
    }

    /// Reads a value of a checkpoint at once.
    pub(crate) fn value(&self, shard: ShardId, key: &[u8]) -> Option<Vec<u8>> {
        self.disk().images.get(&shard)?.pairs.get(key).cloned()
    }

    /// Returns the counters since the last call.
    pub(crate) fn take_counts(&self) -> Counts {
        std::mem::take(&mut self.disk().counts)
    }
}

impl Storage for Drive {
    fn log(&self, records: Vec<Record>, done: Written) {
        if records.is_empty() {
            return;
        }
        let tickets: Vec<_> = records.iter().map(|record| (record.shard, record.ticket)).collect();
        let early = self.disk().plant == Plant::PersistsEarly;
        if early {
            done(tickets.clone());
        }
        self.disk().pending.push_back(Submission { records: records.into(), tickets, done });
    }

    fn read_log(&self, shard: ShardId, indexes: Range<u64>, _bytes: usize, reply: EntriesRead) {
        self.begin(Operation::ReadLog(shard, indexes, reply));
    }

    fn checkpoint(&self, checkpoints: Vec<Checkpoint>, done: Stored) {
        for Checkpoint { shard, head, .. } in &checkpoints {
            // The head begins with the number of its chunks.
            let level = level::read(&head[2..]).unwrap().level;
            assert!(level >= level::FLOOR, "{shard} writes a checkpoint below the floor");
        }
        if self.disk().plant == Plant::CompactsEarly {
            let compact = |one: &Checkpoint| Record {
                shard: one.shard,
                compact: Some(one.at),
                ..Record::default()
            };
            self.log(checkpoints.iter().map(compact).collect(), Arc::new(|_| ()));
        }
        self.begin(Operation::Write(checkpoints, done));
    }

    fn load(&self, shard: ShardId, keys: Vec<Vec<u8>>, reply: Reply<Vec<Option<Vec<u8>>>>) {
        self.begin(Operation::Load(shard, keys, reply));
    }

    fn export(
        &self,
        shard: ShardId,
        after: Option<Vec<u8>>,
        bytes_max: usize,
        reply: Reply<Chunk>,
    ) {
        self.begin(Operation::Export(shard, after, bytes_max, Unreadable::Fails, reply));
    }

    fn salvage(&self, shard: ShardId, after: Option<Vec<u8>>, bytes: usize, reply: Reply<Chunk>) {
        self.begin(Operation::Export(shard, after, bytes, Unreadable::IsEmpty, reply));
    }

    fn image(&self, shard: ShardId) -> Option<ShardImage> {
        self.disk().images.get(&shard).map(|image| image.head.clone())
    }

    fn listed_keys(&self, shard: ShardId) -> Result<Vec<Vec<u8>>, StoreError> {
        Ok(self
            .disk()
            .images
            .get(&shard)
            .into_iter()
            .flat_map(|it| it.pairs.keys())
            .cloned()
            .collect())
    }

    fn scan(&self, shard: ShardId, prefix: &[u8]) -> Result<Pairs, StoreError> {
        let disk = self.disk();
        let pairs = disk.images.get(&shard).into_iter().flat_map(|image| &image.pairs);
        let found = pairs.filter(|(key, _)| key.starts_with(prefix));
        found
            .map(|(key, value)| disk.verify(shard, key).map(|()| (key.clone(), value.clone())))
            .collect()
    }

    fn import_begin(&self, shard: ShardId, reply: Reply<()>) {
        self.begin(Operation::ImportBegin(shard, reply));
    }

    fn import_chunk(&self, shard: ShardId, pairs: Pairs, reply: Reply<()>) {
        self.begin(Operation::ImportChunk(shard, pairs, reply));
    }

    fn import_delete(&self, shard: ShardId, keys: Vec<Vec<u8>>) {
        self.begin(Operation::ImportDelete(shard, keys));
    }

    fn import_finish(&self, shard: ShardId, image: ShardImage, reply: Reply<()>) {
        self.begin(Operation::ImportFinish(shard, image, reply));
    }

    fn import_abort(&self, shard: ShardId) {
        self.begin(Operation::ImportAbort(shard));
    }

    fn discard(&self, shard: ShardId, reply: Reply<()>) {
        self.disk().harmed.insert(shard);
        self.begin(Operation::Discard(shard, reply));
    }

    fn damage(&self) -> DamageLog {
        self.disk().damage.clone()
    }

    fn repair(&self, shard: ShardId, key: Vec<u8>, value: Vec<u8>) {
        self.begin(Operation::Repair(shard, key, value));
    }
}

impl Disk {
    /// Refuses an unreadable value, and reports it.
    fn verify(&self, shard: ShardId, key: &[u8]) -> Result<(), StoreError> {
        if !self.images[&shard].rotten.contains(key) {
            return Ok(());
        }
        let (dir, why) = ("state".into(), BadBytes::Checksum);
        let error = StoreError::BadValue { dir, key: key.escape_ascii().to_string(), why };
        self.damage.report_value(shard, key, &error);
        Err(error)
    }

    fn repair(&mut self, shard: ShardId, key: Vec<u8>, value: Vec<u8>) {
        if let Some(image) = self.images.get_mut(&shard)
            && image.rotten.remove(&key)
        {
            image.pairs.insert(key, value);
            self.counts.repaired_runs += 1;
        }
    }

    fn end(&mut self, number: u64) -> Answer {
        let Some(operation) = self.operations.remove(&number) else { return Box::new(|| ()) };
        match operation {
            Operation::ReadLog(shard, indexes, reply) => {
                let entries = self.read_log(shard, &indexes);
                Box::new(move || reply(entries))
            }
            Operation::Write(checkpoints, done) => {
                let stored = checkpoints.iter().map(|one| (one.shard, one.at.index)).collect();
                checkpoints.into_iter().for_each(|one| self.store(one));
                Box::new(move || done(stored))
            }
            Operation::Load(shard, keys, reply) => {
                let values = self.load(shard, &keys);
                Box::new(move || reply(values))
            }
            Operation::Export(shard, after, bytes_max, unreadable, reply) => {
                let chunk = self.export(shard, after, bytes_max.min(self.chunk_bytes), unreadable);
                Box::new(move || reply(chunk))
            }
            Operation::ImportBegin(shard, reply) => {
                self.imports.insert(shard, BTreeMap::new());
                Box::new(move || reply(Ok(())))
            }
            Operation::ImportChunk(shard, pairs, reply) => {
                let result = self.import(shard, pairs);
                Box::new(move || reply(result))
            }
            Operation::ImportDelete(shard, keys) => {
                if let Some(import) = self.imports.get_mut(&shard) {
                    import.retain(|key, _| !keys.contains(key));
                }
                Box::new(|| ())
            }
            Operation::ImportFinish(shard, image, reply) => {
                let result = self.install(shard, image);
                Box::new(move || reply(result))
            }
            Operation::Discard(shard, reply) => {
                self.images.remove(&shard);
                self.counts.discards += 1;
                Box::new(move || reply(Ok(())))
            }
            Operation::Repair(shard, key, value) => {
                self.repair(shard, key, value);
                Box::new(|| ())
            }
            Operation::ImportAbort(shard) => {
                self.imports.remove(&shard);
                Box::new(|| ())
            }
        }
    }

    /// Returns a short page of entries, or none if the journal lacks the first one.
    fn read_log(&mut self, shard: ShardId, indexes: &Range<u64>) -> Vec<Entry> {
        let log = self.logs.get(&shard).map(|log| &log.entries);
        let all = self.retained.get(&shard).into_iter().chain(log).flatten();
        let wanted = all.skip_while(|entry| entry.index != indexes.start).take(24);
        let page: Vec<Entry> = wanted.filter(|entry| entry.index < indexes.end).cloned().collect();
        self.counts.log_reads += u64::from(!page.is_empty());
        page
    }

    /// Writes a checkpoint atomically.
    fn store(&mut self, checkpoint: Checkpoint) {
        let Checkpoint { shard, at, replicas, head, puts, deletes } = checkpoint;
        let before = self.images.remove(&shard).unwrap_or_default();
        assert!(before.head.at.index <= at.index, "the checkpoint is older than the previous one");
        let Image { head: before, mut pairs, mut rotten } = before;
        let count = rotten.len();
        rotten.retain(|key| !deletes.contains(key) && puts.iter().all(|(put, _)| put != key));
        self.counts.rewritten += if before.at == at { (count - rotten.len()) as u64 } else { 0 };
        let generation = before.generation;
        self.replaced = Some((shard, before));
        for key in &deletes {
            pairs.remove(key);
        }
        pairs.extend(puts);
        self.images.insert(
            shard,
            Image { head: ShardImage { generation, at, replicas, head }, pairs, rotten },
        );
    }

    fn load(
        &mut self,
        shard: ShardId,
        keys: &[Vec<u8>],
    ) -> Result<Vec<Option<Vec<u8>>>, StoreError> {
        let image = self.images.get(&shard).ok_or(StoreError::Replaced { shard })?;
        keys.iter().try_for_each(|key| self.verify(shard, key))?;
        let heads = keys.iter().any(|key| checkpoint::head_of(key).is_some());
        self.counts.loads += u64::from(heads);
        self.counts.runs += u64::from(!heads);
        Ok(keys.iter().map(|key| image.pairs.get(key).cloned()).collect())
    }

    fn export(
        &self,
        shard: ShardId,
        after: Option<Vec<u8>>,
        bytes_max: usize,
        unreadable: Unreadable,
    ) -> Result<Chunk, StoreError> {
        let image = self.images.get(&shard).ok_or(StoreError::Replaced { shard })?;
        let mut chunk = Chunk { at: image.head.at, ..Chunk::default() };
        let mut bytes = 0;
        for (key, value) in &image.pairs {
            if after.as_ref().is_some_and(|after| key <= after) {
                continue;
            }
            bytes += key.len() + value.len();
            if bytes > bytes_max && !chunk.pairs.is_empty() {
                return Ok(chunk);
            }
            let value = match self.verify(shard, key) {
                Err(_) if unreadable == Unreadable::IsEmpty => Vec::new(),
                verified => verified.map(|()| value.clone())?,
            };
            chunk.pairs.push((key.clone(), value));
        }
        chunk.last = Last::Yes;
        Ok(chunk)
    }

    fn import(&mut self, shard: ShardId, mut pairs: Pairs) -> Result<(), StoreError> {
        let import = self.imports.get_mut(&shard).ok_or(StoreError::NotImporting { shard })?;
        if self.plant == Plant::SkipsMailbox
            && import.is_empty()
            && let Some(at) = pairs.iter().position(|(key, _)| checkpoint::head_of(key).is_some())
        {
            pairs.remove(at);
        }
        let resent = pairs.iter().filter(|(key, _)| import.contains_key(key));
        self.counts.resent_keys += resent.count() as u64;
        import.extend(pairs);
        Ok(())
    }

    /// Replaces a shard's checkpoint by the received one.
    fn install(&mut self, shard: ShardId, image: ShardImage) -> Result<(), StoreError> {
        let pairs = self.imports.remove(&shard).ok_or(StoreError::NotImporting { shard })?;
        let generation = self.images.get(&shard).map_or(0, |image| image.head.generation + 1);
        let mut head = ShardImage { generation, ..image };
        if self.plant == Plant::SendsHalf {
            head.head = [vec![0, 0], State::new(shard, self.shards).checkpoint().0].concat();
        }
        self.images.insert(shard, Image { head, pairs, rotten: BTreeSet::new() });
        self.counts.installs += 1;
        Ok(())
    }

    /// Makes the submissions of the current sync durable and returns them.
    fn synced(&mut self) -> Vec<Submission> {
        if self.plant == Plant::DiskLies {
            self.undo.push_back(self.logs.clone());
            if self.undo.len() > 3 {
                self.undo.pop_front();
            }
        }
        let syncing = std::mem::take(&mut self.syncing);
        let mut durable: Vec<Submission> = self.pending.drain(..syncing).collect();
        for submission in &mut durable {
            std::mem::take(&mut submission.records).into_iter().for_each(|one| self.keep(one));
        }
        durable
    }

    /// Ends all operations without an answer. Of the pending records, a random number of the oldest
    /// becomes durable.
    fn cut(&mut self, rng: &mut SimRng) {
        let pending = std::mem::take(&mut self.pending);
        let records: Vec<Record> = pending.into_iter().flat_map(|one| one.records).collect();
        let durable = rng.below(records.len() + 1);
        records.into_iter().take(durable).for_each(|record| self.keep(record));
        self.syncing = 0;
        self.operations.clear();
        self.imports.clear();
        self.retained.clear();
        if let Some(before) = self.undo.pop_front() {
            self.logs = before;
        }
        self.undo.clear();
        if self.plant == Plant::AppliesTwice {
            for (shard, image) in &mut self.images {
                let before = image.head.at.index.saturating_sub(20);
                if let Some(term) = self.logs.get(shard).and_then(|log| log.term(before)) {
                    image.head.at = LogStart { index: before, term };
                }
            }
        }
        if self.plant == Plant::TearsCheckpoint
            && let Some((shard, before)) = self.replaced.take()
            && let Some(image) = self.images.get_mut(&shard)
            && self.logs.get(&shard).is_some_and(|log| log.start.index <= before.at.index)
            && before.at.index > 0
        {
            (image.head.at, image.head.head) = (before.at, before.head);
        }
    }

    fn lose(&mut self) {
        let last = |log: &Recovered| log.start.index + log.entries.len() as u64;
        let logs = self.logs.iter().map(|(shard, log)| (*shard, last(log)));
        let images = self.images.iter().map(|(shard, image)| (*shard, image.head.at.index));
        for (shard, last) in logs.chain(images).collect::<Vec<_>>() {
            let known = self.lost.entry(shard).or_default();
            *known = last.max(*known);
        }
        self.logs.clear();
        self.images.clear();
        self.replaced = None;
    }

    /// Makes a record of the journal durable.
    fn keep(&mut self, record: Record) {
        let log = self.logs.entry(record.shard).or_default();
        if let Some(start) = record.reset {
            (log.start, log.entries, log.first_members) = (start, Vec::new(), None);
            self.retained.remove(&record.shard);
        }
        if let Some(first) = record.entries.first() {
            let keep = usize::try_from(first.index - 1 - log.start.index).unwrap();
            assert!(keep <= log.entries.len(), "the write leaves a gap in the journal");
            log.entries.truncate(keep);
            log.entries.extend(record.entries);
        }
        if let Some(start) = record.compact
            && let Some(gone) = start.index.checked_sub(log.start.index)
        {
            let gone = usize::try_from(gone).unwrap();
            assert!(gone <= log.entries.len(), "compaction beyond the end of the log");
            let retained = self.retained.entry(record.shard).or_default();
            retained.extend(log.entries.drain(..gone));
            let stay = if record.retains { self.retained_max } else { 0 };
            retained.drain(..retained.len().saturating_sub(stay));
            log.start = start;
            self.counts.compactions += u64::from(gone > 0);
        }
        if let Some(hard_state) = record.hard_state {
            log.hard_state = hard_state;
        }
        if let Some(conf_state) = record.conf_state {
            log.conf_state = Some(conf_state);
        }
        if let Some(first_members) = record.first_members {
            log.first_members = Some(first_members);
        }
    }
}

/// Returns the owner of the mailbox to which a key belongs.
fn owner_of(key: &[u8]) -> Option<&str> {
    let name = key.strip_prefix(&[checkpoint::PREFIX])?.split(|byte| *byte == 0).next()?;
    str::from_utf8(name).ok()
}

/// Returns the users with a mailbox that is only on disk, with the number of chunks of each head.
pub(crate) fn cold_users(state: &State) -> Vec<(UserId, u16)> {
    state.users().filter_map(|user| Some((user.clone(), state.cold(user)?))).collect()
}
