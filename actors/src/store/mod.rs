//! Store: durable storage of one node.
//!
//! Owns      the data directory: `node.id` (identity), `births` (incarnation record),
//!           `progress` (records of the other nodes), `map` (cluster map), `LOCK`, `journal/` (Raft
//!           logs of all shards), `state/` (their checkpoints) and `damage` (unreadable state).
//!           Only one process uses it at a time.
//! Promises  confirmed writes survive a power cut. Unreadable data is an error that names the file
//!           and says what to do. The data of another node is refused and never changed.
//!           Other users of the machine cannot read the files.
//! Never     blocks an actor, except while a shard is restored: separate threads read and write,
//!           and answer by callback. Knows nothing of mailboxes: it stores Raft entries, keys and
//!           bytes. Never deletes damaged data, and calls data damaged only after a checksum, a
//!           scan of the files or a lasting read error. A slow disk or a missing resource is no
//!           damage.
//! Fails by  calling `fatal` and confirming no further write. The process must stop and restart
//!           from disk. Damaged checkpoints are set aside, and other replicas send the state again.
//!           A lost journal ends this incarnation of the node: journal and checkpoints are set
//!           aside, and the node starts as a new replica. If too few other replicas exist to
//!           refill it, the directory is refused and not changed.
//!
//! Why two storage engines: the journal is flushed for every confirmed message and is read
//! rarely. raft-engine does that in a few µs per entry. Checkpoints are written every few seconds
//! and read by key, which suits sled.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raft::eraftpb::{ConfState, HardState};

use crate::ids::ShardId;
use crate::map::ClusterMap;

mod checkpoints;
mod damage_log;
mod damaged_data;
mod durable_file;
mod error;
mod fsync;
mod identity;
mod incarnations;
mod journal;
mod map;
mod peer_progress;
mod permissions;
mod read_errors;
mod resource_check;
mod size;
mod start_progress;
#[cfg(test)]
mod tests;

pub use crate::file_system::free_bytes;
use checkpoints::OpenDatabase;
pub(crate) use checkpoints::VALUE_BYTES_MAX;
pub use checkpoints::{
    Checkpoint, CheckpointOptions, Checkpoints, Chunk, Last, Pairs, Replicas, Reply, ShardImage,
    Stored,
};
pub use damage_log::DamageLog;
pub(crate) use damage_log::{Database, Poison, ShardDamage, VALUES_MAX};
pub use damaged_data::{DamagedData, RestoreOutcome, data_set_aside, restore_data};
pub(crate) use durable_file::read_or_default;
pub use durable_file::replace;
pub use error::{StoreError, SystemError};
pub use fsync::install_real_fsync;
pub(crate) use fsync::real_fsync_installed;
pub(crate) use identity::lock;
pub use identity::{ClusterId, ExpectedIdentity, FORMAT, Identity, StoreId, is_in_use};
pub use incarnations::{IncarnationStore, Incarnations, KnownDirectory};
pub use journal::{
    Durability, EntriesRead, Fatal, Journal, JournalOptions, JournalStats, LogStart, Record,
    Recovered, Written,
};
pub(crate) use map::MapStore;
pub(crate) use peer_progress::ProgressStore;
pub use resource_check::check_resources;

/// Minimum number of replicas with which a shard can restore a lost one.
pub(crate) const REPLICAS_TO_SPARE_ONE: u16 = 3;

/// Policy if sled's writes may not reach the disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum DiskTrust {
    /// Refuse to open the store.
    #[default]
    Proven,
    /// Open it anyway. A power cut can lose checkpoints whose log entries are already deleted.
    Unsafe,
}

/// Policy for damaged data, and for a missing journal.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum LostJournal {
    /// Refuse to open the store, because too few other replicas exist to refill this node.
    #[default]
    Refuse,
    /// Set the data aside, and let the other nodes refill this one. Without its journal, the node
    /// starts as a new replica.
    NewIncarnation,
}

/// Settings of the store.
#[derive(Clone)]
pub struct StoreOptions {
    /// Settings of the journal.
    pub journal: JournalOptions,
    /// Settings of the checkpoints.
    pub checkpoints: CheckpointOptions,
    /// Policy if sled's writes may not reach the disk.
    pub disk: DiskTrust,
    /// Policy for damaged data, and for a missing journal.
    pub lost_journal: LostJournal,
}

impl StoreOptions {
    /// Returns the default settings. `fatal` is called when the disk fails, and must stop the
    /// process.
    #[must_use]
    pub fn new(fatal: Fatal) -> Self {
        Self {
            journal: JournalOptions::new(Fatal::clone(&fatal)),
            checkpoints: CheckpointOptions::new(fatal),
            disk: DiskTrust::Proven,
            lost_journal: LostJournal::Refuse,
        }
    }
}

/// Open data directory.
pub struct Store {
    /// Identity of the data directory.
    pub identity: Identity,
    /// Incarnation record, as of opening.
    pub incarnations: Incarnations,
    /// Storage of the incarnation record.
    pub incarnation_store: IncarnationStore,
    /// Raft logs of all shards.
    pub journal: Journal,
    /// Checkpoints of all shards.
    pub checkpoints: Checkpoints,
    _lock: File,
    dir: PathBuf,
}

/// Recovered state of one shard.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ShardRecovery {
    /// Votes and log. `None` if this replica never wrote any.
    pub journal: Option<Recovered>,
    /// Description of the checkpoint.
    pub image: Option<ShardImage>,
    /// Whether checkpoint and log together are the complete state.
    pub state: Wholeness,
}

/// Whether a replica can rebuild its state from its own disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Wholeness {
    /// Yes: the log continues where the checkpoint (or an empty state) ends.
    #[default]
    Whole,
    /// No: the beginning of the log and the checkpoint are lost. The votes stay valid, but another
    /// replica must send the state.
    Lost,
}

/// Contents of the data directory.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Recovery {
    /// All shards with stored data.
    pub shards: BTreeMap<ShardId, ShardRecovery>,
    /// `true` if the checkpoints could not be opened and were set aside.
    pub checkpoints_lost: bool,
}

impl Store {
    /// Locks the directory, checks its identity, and opens journal and checkpoints.
    pub fn open(
        dir: &Path,
        wanted: &ExpectedIdentity,
        options: StoreOptions,
    ) -> Result<(Self, Recovery), StoreError> {
        if options.disk == DiskTrust::Proven && !real_fsync_installed() {
            return Err(StoreError::FlushNotReal);
        }
        check_resources(dir)?;
        permissions::create_private_files();
        std::fs::create_dir_all(dir).map_err(error::io("create directory", dir))?;
        let lock = identity::lock(dir)?;
        read_errors::examine_all(dir);
        let incarnation_store = IncarnationStore::of(dir);
        let journal_dir = dir.join("journal");
        let (identity, incarnations, data) = match Identity::read(dir)? {
            Some(mut identity) => {
                match identity.check(dir, wanted) {
                    // A first start with a wrong configuration leaves such a directory.
                    Err(_) if incarnation_store.is_unused() => identity.replace(dir, wanted)?,
                    checked => checked?,
                }
                permissions::correct(dir);
                let mut incarnations = incarnation_store
                    .open(&mut identity, wanted, &journal_dir)
                    .map_err(|error| read_errors::judged(dir, error).in_identity())?;
                let mut options = options;
                if incarnations.first_replicas.is_some_and(|first| first < REPLICAS_TO_SPARE_ONE) {
                    // After an edit of the number, this node may still have the only replica of a
                    // shard.
                    options.lost_journal = LostJournal::Refuse;
                }
                let data = Data::open_of(
                    dir,
                    &mut incarnations,
                    &incarnation_store,
                    wanted.node_id,
                    &options,
                )?;
                (identity, incarnations, data)
            }
            None => {
                let identity = Identity::draw(wanted)?;
                // Data of an unknown node is never set aside.
                let options = StoreOptions { lost_journal: LostJournal::Refuse, ..options.clone() };
                let data = Data::open(dir, &options)?;
                if !data.is_empty() {
                    return Err(StoreError::IdentityMissing { file: identity::file(dir) });
                }
                let incarnations = Incarnations::new(identity.store_id);
                incarnations::mark(&journal_dir, incarnations.directory)?;
                incarnation_store.keep(&incarnations)?;
                // The identity is written last, so a directory with an identity is complete.
                identity.write(dir)?;
                (identity, incarnations, data)
            }
        };
        let Data { journal, logs, checkpoints: opened } = data;
        let mut repeats = Vec::new();
        let shards = recover(logs, opened.images, &mut repeats);
        journal.write(repeats, Arc::new(|_| ()));
        for (shard, _) in shards.iter().filter(|(_, found)| has_lost_state(found)) {
            opened.checkpoints.damage().report_lost_state(*shard);
        }
        let recovery = Recovery { shards, checkpoints_lost: opened.set_aside.is_some() };
        let checkpoints = opened.checkpoints;
        let (_lock, dir) = (lock, dir.to_owned());
        let store =
            Self { identity, incarnations, incarnation_store, journal, checkpoints, _lock, dir };
        Ok((store, recovery))
    }

    /// Gives an unused directory the number that the cluster has for its node.
    pub fn renumber(&mut self, dir: &Path, wanted: &ExpectedIdentity) -> Result<(), StoreError> {
        self.identity.replace(dir, wanted)
    }

    /// Opens a file without content, whose flushes show whether the disk works.
    pub(crate) fn file_for_probes(&self) -> Option<File> {
        File::open(self.dir.join(identity::LOCK)).ok()
    }

    /// Writes all pending data and ends all threads.
    pub fn close(&self) {
        self.journal.close();
        self.checkpoints.close();
    }
}

/// Reads the identity and the map for a start of the node. A lasting read error is damage. Blocks.
pub(crate) fn read_place(dir: &Path) -> Result<(Option<Identity>, Option<ClusterMap>), StoreError> {
    let read = || Ok((Identity::read(dir)?, MapStore::of(dir).read()?));
    read().or_else(|_: StoreError| {
        read_errors::examine_all(dir);
        read().map_err(|error| read_errors::judged(dir, error).in_identity())
    })
}

/// Returns whether a checkpoint is missing. A shard that has moved away needs none, and has no members.
fn has_lost_state(found: &ShardRecovery) -> bool {
    let members = found.journal.as_ref().and_then(|log| log.conf_state.as_ref());
    found.state == Wholeness::Lost && members.is_none_or(|it| !it.voters.is_empty())
}

/// Open journal and checkpoints.
struct Data {
    journal: Journal,
    logs: BTreeMap<ShardId, Recovered>,
    checkpoints: OpenDatabase,
}

impl Data {
    fn open(dir: &Path, options: &StoreOptions) -> Result<Self, StoreError> {
        let (file, options) = (dir.join("journal"), options.clone());
        let (journal, logs) = Journal::open(&file, options.journal)
            .map_err(|error| read_errors::judged(dir, error).in_journal())?;
        let checkpoints = checkpoints::open(dir, options.checkpoints, options.lost_journal)?;
        let data = Self { journal, logs, checkpoints };
        let damage = data.checkpoints.checkpoints.damage();
        let can_be_refilled = options.lost_journal == LostJournal::NewIncarnation;
        if can_be_refilled && data.journal.has_cut_batch() {
            damage.suspect_journal();
        }
        let why = if data.logs.is_empty() && !data.checkpoints.images.is_empty() {
            "the journal is empty, but checkpoints exist"
        } else if can_be_refilled && damage.read().has_lost_entries {
            "an earlier start has cut a batch with confirmed entries"
        } else {
            return Ok(data);
        };
        data.close();
        Err(StoreError::JournalDamaged { file, at: 0, why: why.to_owned() })
    }

    /// Opens the data of an existing directory. If the journal is lost and the options allow it,
    /// sets the data aside and starts a new incarnation. Data in a directory without an incarnation
    /// belongs to an earlier one, and is also set aside.
    fn open_of(
        dir: &Path,
        incarnations: &mut Incarnations,
        incarnation_store: &IncarnationStore,
        me: crate::ids::NodeId,
        options: &StoreOptions,
    ) -> Result<Self, StoreError> {
        let journal = dir.join("journal");
        if journal.is_symlink() {
            // The disk behind the link may only lack its mount.
            let first = std::fs::read_dir(&journal).map(|mut items| items.next());
            let is_mounted = |first: Option<_>| match first {
                None if incarnations.incarnation.is_some() => Err(std::io::Error::other(
                    "its target is empty: mount that disk, or remove the link if the journal is lost",
                )),
                _ => Ok(()),
            };
            first.and_then(is_mounted).map_err(error::io("follow the link", &journal))?;
        }
        let is_foreign = |owner: Option<StoreId>| match incarnations.incarnation {
            Some(_) => owner != Some(incarnations.directory),
            // A new journal has no mark yet.
            None => owner.is_some_and(|owner| owner != incarnations.directory),
        };
        let opened = match incarnations::marked_directory(&journal).map(is_foreign) {
            Ok(true) => Err(StoreError::JournalMissing { dir: journal.clone() }),
            Ok(false) => Self::open(dir, options),
            Err(error) => Err(read_errors::judged(dir, error).in_journal()),
        };
        match (opened, incarnations.incarnation) {
            (Ok(data), Some(_)) => return Ok(data),
            (Ok(data), None) if data.is_empty() => {
                incarnations::mark(&journal, incarnations.directory)?;
                return Ok(data);
            }
            (Ok(data), None) => data.close(),
            (Err(error), _) if !error.is_lost_journal() => return Err(error),
            (Err(error), Some(_)) if options.lost_journal == LostJournal::Refuse => {
                return Err(error);
            }
            (Err(error), _) => {
                tracing::error!(%error, "journal lost: this node has no votes and no log")
            }
        }
        // The old incarnation ends on disk before its data moves. After a crash during the move,
        // the next start continues it.
        if incarnations.incarnation.is_some() {
            incarnations.begin_next(me);
            incarnation_store.keep(incarnations)?;
        }
        let aside = damaged_data::set_all_aside(dir)?;
        read_errors::forget_moved(dir);
        tracing::error!(
            ?aside,
            "old data set aside: this node starts as a new replica and is refilled by the others. \
             The command `restore-data` puts the old data back"
        );
        let data = Self::open(dir, options)?;
        data.checkpoints.checkpoints.damage().count_finding();
        incarnations::mark(&journal, incarnations.directory)?;
        Ok(data)
    }

    fn is_empty(&self) -> bool {
        self.logs.is_empty() && self.checkpoints.images.is_empty()
    }

    fn close(&self) {
        self.journal.close();
        self.checkpoints.checkpoints.close();
    }
}

/// Combines the stored logs and checkpoints of all shards. Adds records that the journal still needs to
/// `repeats`.
pub fn recover(
    mut logs: BTreeMap<ShardId, Recovered>,
    images: BTreeMap<ShardId, ShardImage>,
    repeats: &mut Vec<Record>,
) -> BTreeMap<ShardId, ShardRecovery> {
    let mut shards = BTreeMap::new();
    for (shard, image) in images {
        // A new replica can receive a snapshot before its first vote.
        let log = logs.remove(&shard).unwrap_or_default();
        shards.insert(shard, fit(shard, log, image, repeats));
    }
    for (shard, log) in logs {
        let state = if log.start.index == 0 { Wholeness::Whole } else { Wholeness::Lost };
        shards.insert(shard, ShardRecovery { journal: Some(log), image: None, state });
    }
    shards
}

/// Gives a closed data directory another id and an incarnation, for data that was written without a
/// running node. After a crash, call it again before the directory is opened.
pub(crate) fn adopt(dir: &Path, incarnations: &Incarnations) -> Result<(), StoreError> {
    incarnations::mark(&dir.join("journal"), incarnations.directory)?;
    IncarnationStore::of(dir).keep(incarnations)
}

/// Returns whether a data directory exists, but has never taken part in a cluster.
#[must_use]
pub fn is_unused(dir: &Path) -> bool {
    IncarnationStore::of(dir).is_unused()
}

/// Returns the size of all checkpoints in a data directory, in bytes. Blocks.
pub fn checkpoint_bytes(dir: &Path) -> std::io::Result<u64> {
    size::size(&dir.join("state")).map(|size| size.bytes)
}

/// Returns the sum of the last log positions of all shards. No restart makes it lower than the sum of
/// the confirmed positions at any earlier time.
#[must_use]
pub fn held(shards: &BTreeMap<ShardId, ShardRecovery>) -> u64 {
    let logs = shards.values().filter_map(|shard| shard.journal.as_ref());
    logs.map(|log| log.start.index + log.entries.len() as u64).sum()
}

/// Combines log and checkpoint of one shard. The checkpoint has priority, because it contains only
/// committed state.
fn fit(
    shard: ShardId,
    mut log: Recovered,
    image: ShardImage,
    repeats: &mut Vec<Record>,
) -> ShardRecovery {
    let at = image.at;
    if at.index < log.start.index {
        tracing::error!(
            %shard,
            image = at.index,
            log = log.start.index,
            "checkpoint older than the log: another replica must send the state"
        );
        return ShardRecovery { journal: Some(log), image: None, state: Wholeness::Lost };
    }
    if log.hard_state.term < at.term {
        log.hard_state = HardState { term: at.term, ..HardState::default() };
    }
    // The journal writes the commit index late. All entries in a checkpoint are committed.
    log.hard_state.commit = log.hard_state.commit.max(at.index);
    if log.term(at.index) != Some(at.term) {
        // The node stopped after it stored a received snapshot, and before it reset the log.
        tracing::warn!(%shard, index = at.index, "log reset to the end of a received snapshot");
        (log.start, log.hard_state.commit) = (at, at.index);
        log.entries.clear();
        let hard_state = Some(log.hard_state.clone());
        let Replicas { voters, learners } = image.replicas.clone();
        let conf_state = Some(ConfState::from((voters, learners)));
        repeats.push(Record {
            shard,
            reset: Some(at),
            hard_state,
            conf_state,
            ..Record::default()
        });
    }
    ShardRecovery { journal: Some(log), image: Some(image), state: Wholeness::Whole }
}

impl Recovered {
    /// Returns the term of the entry at this index, if the log still has it.
    #[must_use]
    pub fn term(&self, index: u64) -> Option<u64> {
        if index == self.start.index {
            return Some(self.start.term);
        }
        let at = index.checked_sub(self.start.index + 1)?;
        self.entries.get(usize::try_from(at).ok()?).map(|entry| entry.term)
    }
}

/// For fuzzing: parses bytes as each kind of file and value in a data directory. Returns whether
/// any was valid.
pub(crate) fn fuzz(bytes: &[u8]) -> bool {
    let record = checkpoints::value_log::fuzz(bytes);
    let (image, log) = (checkpoints::layout::fuzz(bytes), journal::fuzz(bytes));
    let own = identity::fuzz(bytes) || incarnations::fuzz(bytes) || peer_progress::fuzz(bytes);
    own || map::fuzz(bytes) || record || image || log
}

/// For fuzzing: returns valid files and values.
pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let mut seeds = journal::seeds();
    seeds.extend([identity::seed(), incarnations::seed(), peer_progress::seed(), map::seed()]);
    seeds.push(checkpoints::layout::seed());
    seeds
}
