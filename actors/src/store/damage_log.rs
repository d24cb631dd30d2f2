//! Damage log: the node's one record of unreadable state. All readers report to it.
//!
//! ```text
//! damage         sealed `Damage`; missing until the first finding
//! ```
//! An unreadable file counts as empty, because the next read, scrub or panic finds the damage again.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde::{Deserialize, Serialize};

use super::StoreError;
use super::durable_file::{read_or_default, replace};
use crate::codec;
use crate::ids::{NodeId, ShardId, UserId};

const FILE: &str = "damage";
const VERSION: u8 = 1;

/// Maximum number of recorded values of a shard. With more, a new state is cheaper than repairs.
pub(crate) const VALUES_MAX: usize = 64;

/// Record of damage; clones share it. The default has no file.
#[derive(Debug, Clone, Default)]
pub struct DamageLog(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    dir: Option<PathBuf>,
    present: Mutex<Arc<Damage>>,
    /// Content of the file. Locked during a write.
    saved: Mutex<Arc<Damage>>,
    found: AtomicU64,
    suspects_journal: AtomicBool,
    working: Mutex<BTreeSet<ShardId>>,
}

/// Known damage of a data directory.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Damage {
    pub(crate) shards: BTreeMap<ShardId, ShardDamage>,
    pub(crate) database: Database,
    /// Whether the journal has lost confirmed entries with a damaged last batch.
    pub(super) has_lost_entries: bool,
}

/// Condition of the sled database.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Database {
    #[default]
    Whole,
    /// A page is unreadable. The others are still in use.
    Damaged,
    /// No node may run with the database again. An archive can still read it.
    Abandoned,
}

/// Known damage of one replica.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ShardDamage {
    /// Keys of unreadable values.
    pub(crate) values: BTreeSet<Vec<u8>>,
    /// Owners of mailboxes that cannot be loaded, or whose parts contradict each other.
    pub(crate) mailboxes: BTreeSet<UserId>,
    /// Owner of the unreadable data that the next log entry needs.
    pub(crate) stalled_by: Option<UserId>,
    /// Whether the start has found no usable checkpoint.
    pub(crate) lacks_state: bool,
    /// Mailboxes that differ on another node, each with that node.
    pub(crate) diverged: BTreeSet<(UserId, NodeId)>,
    pub(crate) poison: Option<Poison>,
}

/// Log entry that has caused a panic.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Poison {
    pub(crate) index: u64,
    /// Hash of the binary that has panicked.
    pub(crate) program: u64,
    /// Whether the panic has recurred, and the operator has not asked for a retry since.
    pub(crate) stops_replica: bool,
}

impl ShardDamage {
    /// Returns whether unreadable values keep the replica from applying its log.
    pub(crate) fn is_stalled(&self) -> bool {
        !self.values.is_empty() && (self.lacks_state || self.stalled_by.is_some())
    }
}

impl DamageLog {
    /// Reads the record of a data directory.
    pub(super) fn open(dir: &Path) -> Result<Self, StoreError> {
        let damage: Arc<Damage> = Arc::new(read_or_default(&dir.join(FILE), VERSION)?);
        let (present, saved) = (Mutex::new(Arc::clone(&damage)), Mutex::new(damage));
        Ok(Self(Arc::new(Shared {
            dir: Some(dir.to_owned()),
            present,
            saved,
            ..Shared::default()
        })))
    }

    /// Records a value that cannot be read.
    pub fn report_value(&self, shard: ShardId, key: &[u8], error: &StoreError) {
        self.report(shard, error, |it| {
            it.values.len() < VALUES_MAX && it.values.insert(key.into())
        });
    }

    /// Records a mailbox that cannot be used.
    pub(crate) fn report_mailbox(&self, shard: ShardId, owner: &UserId, error: &StoreError) {
        self.report(shard, error, |it| it.mailboxes.insert(owner.clone()));
    }

    /// Records a replica whose log begins after its checkpoint.
    pub(super) fn report_lost_state(&self, shard: ShardId) {
        self.change(shard, |damage| damage.lacks_state = true);
        self.count_finding();
        tracing::error!(%shard, "checkpoint lost");
    }

    pub(super) fn count_finding(&self) {
        self.0.found.fetch_add(1, Ordering::Relaxed);
    }

    /// Records whether another node has the same state of a mailbox.
    pub(crate) fn report_comparison(
        &self,
        shard: ShardId,
        owner: &UserId,
        node: NodeId,
        is_equal: bool,
    ) {
        let pair = (owner.clone(), node);
        if is_equal {
            self.change(shard, |damage| damage.diverged.remove(&pair));
        } else if self
            .change(shard, |it| it.diverged.len() < VALUES_MAX && it.diverged.insert(pair))
        {
            tracing::error!(%shard, user = %owner, %node, "mailbox differs between replicas");
        }
    }

    /// Records an unreadable page of sled.
    pub(super) fn report_database(&self, error: &StoreError) {
        if self.worsen(Database::Damaged) {
            self.count_finding();
            tracing::error!(%error, "checkpoint database damaged");
        }
    }

    /// Makes the next start set the database aside, or refuse it. Blocks.
    pub(crate) fn abandon_database(&self) {
        self.worsen(Database::Abandoned);
        self.save_or_log();
    }

    /// Notes that this start has cut a last batch of the journal, which was torn or damaged.
    pub(super) fn suspect_journal(&self) {
        self.0.suspects_journal.store(true, Ordering::Relaxed);
    }

    pub(crate) fn suspects_journal(&self) -> bool {
        self.0.suspects_journal.load(Ordering::Relaxed)
    }

    /// Makes the next start treat the journal as damaged. Blocks.
    pub(crate) fn abandon_journal(&self) {
        Arc::make_mut(&mut lock(&self.0.present)).has_lost_entries = true;
        self.save_or_log();
    }

    /// Sets whether a replica has a state and applies its log. This is not saved.
    pub(crate) fn set_working(&self, shard: ShardId, is_working: bool) {
        let mut working = lock(&self.0.working);
        let _has_changed = if is_working { working.insert(shard) } else { working.remove(&shard) };
    }

    pub(crate) fn working(&self) -> BTreeSet<ShardId> {
        lock(&self.0.working).clone()
    }

    /// Forgets all damage, before a new database is created. Blocks.
    pub(super) fn clear(&self) -> Result<(), StoreError> {
        *lock(&self.0.present) = Arc::default();
        self.save()
    }

    /// Changes the record of one replica.
    pub(crate) fn change<T>(
        &self,
        shard: ShardId,
        change: impl FnOnce(&mut ShardDamage) -> T,
    ) -> T {
        let mut present = lock(&self.0.present);
        let shards = &mut Arc::make_mut(&mut present).shards;
        let mut damage = shards.remove(&shard).unwrap_or_default();
        let result = change(&mut damage);
        shards.extend((damage != ShardDamage::default()).then_some((shard, damage)));
        result
    }

    pub(crate) fn read(&self) -> Arc<Damage> {
        Arc::clone(&lock(&self.0.present))
    }

    /// Returns the number of findings since the start.
    pub(crate) fn found(&self) -> u64 {
        self.0.found.load(Ordering::Relaxed)
    }

    /// Writes the record if it has changed. Blocks.
    pub(crate) fn save_or_log(&self) {
        if let Err(error) = self.save() {
            tracing::error!(%error, "cannot write the record of damage");
        }
    }

    fn save(&self) -> Result<(), StoreError> {
        let mut saved = lock(&self.0.saved);
        let present = self.read();
        if let Some(dir) = self.0.dir.as_ref().filter(|_| present != *saved) {
            replace(dir, FILE, &codec::seal(VERSION, &*present))?;
            *saved = present;
        }
        Ok(())
    }

    fn report(&self, shard: ShardId, error: &StoreError, add: impl Fn(&mut ShardDamage) -> bool) {
        if self.change(shard, add) {
            self.count_finding();
            tracing::error!(%shard, %error, "stored state damaged");
        }
    }

    /// Returns whether the database was in a better condition.
    fn worsen(&self, to: Database) -> bool {
        let mut present = lock(&self.0.present);
        let before = present.database;
        Arc::make_mut(&mut present).database = before.max(to);
        before < to
    }
}

/// Deletes the record of a closed data directory that gets other data.
pub(super) fn remove(dir: &Path) -> Result<(), StoreError> {
    let file = dir.join(FILE);
    match std::fs::remove_file(&file) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(()),
        removed => removed.map_err(super::error::io("remove", &file)),
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
