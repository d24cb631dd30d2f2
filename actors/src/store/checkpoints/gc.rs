//! Garbage collection of the value log: frees files with little live data, and old files with any
//! dead data, step by step with each flush.
//!
//! The collector copies the live records of a file to the newest file, and then deletes the old
//! one. To find files worth freeing, it first counts the live bytes of each file by reading all
//! keys. Changes to keys that are already counted update the counts. A file is deleted only if no
//! key points to any of its records, and its count is zero.

use std::collections::BTreeSet;

use super::layout;
use super::value_log::{self, ValueLocation, Walk};
use super::writer::Writer;
use crate::store::StoreError;
use crate::store::error::io;

/// Number of keys counted with each flush.
const COUNTED_KEYS: usize = 8_192;
/// Minimum number of records examined with each flush.
const RECORDS: usize = 8_192;
/// Records examined for each new value. Half of a file can be live, so less than 2 falls behind.
const RECORDS_PER_VALUE: usize = 3;
/// Approximate size of the records moved with each flush, in bytes.
const MOVED_BYTES: u64 = 16 << 20;

/// Progress of counting and freeing.
pub(super) struct Collector {
    counted: UsageCount,
    walk: Option<Walk>,
    /// Files with unreadable records or a wrong count. They stay until the next repair or start.
    stuck: BTreeSet<u64>,
}

enum UsageCount {
    /// All keys before this one are counted.
    Before(Vec<u8>),
    All,
    /// A damaged page of sled hides some keys, so no file can be freed.
    Impossible,
}

/// Copied record. Its key does not point to the copy yet.
pub(super) struct Move {
    key: Vec<u8>,
    from: ValueLocation,
    to: ValueLocation,
}

/// Records copied with a flush, and the file that has no live records left after it.
#[derive(Default)]
pub(super) struct FinishedMove {
    pub(super) moves: Vec<Move>,
    pub(super) emptied: Option<u64>,
}

impl Collector {
    pub(super) const fn new() -> Self {
        Self { counted: UsageCount::Before(Vec::new()), walk: None, stuck: BTreeSet::new() }
    }

    /// Frees no further file, because a page of sled is damaged.
    pub(super) fn stop(&mut self) {
        (self.counted, self.walk) = (UsageCount::Impossible, None);
    }

    pub(super) fn retry_stuck(&mut self) {
        self.stuck.clear();
    }

    fn is_counted(&self, key: &[u8]) -> bool {
        match &self.counted {
            UsageCount::Before(next) => key < next.as_slice(),
            UsageCount::All => true,
            UsageCount::Impossible => false,
        }
    }
}

impl Writer {
    /// Updates the counts before the stored value of a key changes to `new`.
    pub(super) fn count_change(
        &mut self,
        key: &[u8],
        new: Option<&[u8]>,
    ) -> Result<(), StoreError> {
        if !self.collector.is_counted(key) {
            return Ok(());
        }
        if let Some(location) = self.location_under(key)? {
            self.log.dies(location);
        }
        if let Some(location) = new.and_then(|new| layout::location_of(key, new)) {
            self.log.lives(location);
        }
        Ok(())
    }

    /// Returns the position of a key's record in the value log, if the value is there.
    fn location_under(&self, key: &[u8]) -> Result<Option<ValueLocation>, StoreError> {
        let value = self.disk.db.get(key).map_err(self.disk.failed())?;
        Ok(value.and_then(|value| layout::location_of(key, &value)))
    }

    /// Counts the next keys, unless all are counted.
    pub(super) fn count_some(&mut self) -> Result<(), StoreError> {
        let UsageCount::Before(from) = &self.collector.counted else { return Ok(()) };
        let mut next = None;
        for item in self.disk.db.range(from.clone()..).take(COUNTED_KEYS) {
            let (key, value) = match item.map_err(self.disk.failed()) {
                Err(error) if error.proves_damage() => {
                    self.collector.stop();
                    return Ok(());
                }
                item => item?,
            };
            if let Some(location) = layout::location_of(&key, &value) {
                self.log.lives(location);
            }
            next = Some(key);
        }
        // The smallest key after another one is that key with a zero byte appended.
        self.collector.counted =
            next.map_or(UsageCount::All, |last| UsageCount::Before([last.as_ref(), &[0]].concat()));
        Ok(())
    }

    /// Copies some live records of a file with little live data. Must run before the flush adds
    /// other records: no key points to those yet, so they would look dead.
    pub(super) fn move_some(&mut self) -> Result<FinishedMove, StoreError> {
        let mut moved = FinishedMove::default();
        let Some(mut walk) = self.next_walk() else { return Ok(moved) };
        let (number, mut bytes) = (walk.number, 0);
        for _ in 0..RECORDS.max(RECORDS_PER_VALUE * self.waiting_values()) {
            if bytes >= MOVED_BYTES {
                break;
            }
            let (key, from) = match walk.next() {
                Ok(Some(record)) => record,
                // Data after the last valid record may never have reached the disk. The count
                // decides whether the file is free of live records.
                Ok(None) => {
                    moved.emptied = Some(number);
                    return Ok(moved);
                }
                Err(error) => {
                    let file = value_log::path_of(&value_log::dir_of(&self.disk.dir), number);
                    match self.disk.judged(io("read", &file)(error)) {
                        // A bad sector ends the walk like an invalid record.
                        StoreError::Unreadable(_) => moved.emptied = Some(number),
                        error => self.give_up(number, &error),
                    }
                    return Ok(moved);
                }
            };
            let present = self.location_under(&key);
            if present.as_ref().is_err_and(StoreError::proves_damage) {
                self.collector.stop();
                return Ok(moved);
            }
            if present? != Some(from) {
                continue;
            }
            let value = match self.disk.value(&key) {
                Ok(Some(value)) => value,
                Ok(None) => continue,
                // Readers of the damaged value get the error, so its file must stay complete.
                Err(why) => {
                    self.give_up(number, &why);
                    return Ok(moved);
                }
            };
            let to = self.log.add(&key, &value)?;
            bytes += u64::from(to.length);
            moved.moves.push(Move { key, from, to });
        }
        self.collector.walk = Some(walk);
        Ok(moved)
    }

    fn next_walk(&mut self) -> Option<Walk> {
        if let Some(walk) = self.collector.walk.take() {
            return Some(walk);
        }
        let number = self.worth_freeing()?;
        let walk = Walk::begin(&value_log::dir_of(&self.disk.dir), number);
        walk.inspect_err(|error| self.give_up(number, error)).ok()
    }

    /// Returns the next file to free. Returns `None` until all keys are counted, and while
    /// leftovers exist: these can point to records that never reached the disk.
    fn worth_freeing(&self) -> Option<u64> {
        let is_counted = matches!(self.collector.counted, UsageCount::All) && !self.has_trash();
        let is_stuck = |number: u64| self.collector.stuck.contains(&number);
        // sled can lose the keys of a shard. Its values may then be the only copy of its messages.
        let has_all_keys = !self.disk.damage.read().shards.values().any(|it| it.lacks_state);
        (is_counted && has_all_keys)
            .then(|| self.log.emptiest(is_stuck).or_else(|| self.log.overdue(is_stuck)))
            .flatten()
    }

    /// Returns whether there are keys to count or files to free.
    pub(super) fn can_collect(&self) -> bool {
        let is_under_way = self.collector.walk.is_some()
            || matches!(self.collector.counted, UsageCount::Before(_));
        is_under_way || self.worth_freeing().is_some()
    }

    /// Points the keys of copied records to the copies, unless the keys have changed since.
    pub(super) fn redirect(&mut self, moves: Vec<Move>) -> Result<(), StoreError> {
        let mut batch = sled::Batch::default();
        for Move { key, from, to } in moves {
            if self.location_under(&key)? == Some(from) {
                let value = layout::seal_location(&key, to);
                self.count_change(&key, Some(&value))?;
                batch.insert(key, value);
            }
        }
        self.disk.db.apply_batch(batch).map_err(self.disk.failed())
    }

    /// Deletes a file without live records. Must run after the flush: until then, keys on disk
    /// point to the file.
    pub(super) fn free(&mut self, emptied: Option<u64>) -> Result<(), StoreError> {
        let Some(number) = emptied else { return Ok(()) };
        if self.log.usage(number).live > 0 {
            self.give_up(number, &"its number of live bytes does not match its records");
            return Ok(());
        }
        self.log.remove(number)
    }

    fn give_up(&mut self, number: u64, why: &dyn std::fmt::Display) {
        let file = value_log::path_of(&value_log::dir_of(&self.disk.dir), number);
        tracing::warn!(
            file = %file.display(),
            %why,
            "cannot free a value log file before the next start"
        );
        self.collector.stuck.insert(number);
    }
}
