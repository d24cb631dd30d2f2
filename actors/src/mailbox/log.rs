//! Log: the numbered entries of a mailbox, with the newest in memory and older ones in sealed runs
//! on disk.
//!
//! Consecutive messages of a large group are stored as one entry that covers several numbers, in
//! memory and on disk.
//!
//! Replicas agree on the *logical* log: its numbers (`low`, `head`) and the entries between them.
//! The *location* of an entry may differ from replica to replica: `SealedRun` lists the runs in
//! this replica's checkpoints.

use std::collections::{BTreeMap, VecDeque};

use serde::{Deserialize, Serialize};

use super::erasure::PurgeSchedule;
use crate::ids::{Number, Timestamp};
use crate::lazy_box::LazyBox;
use crate::message::Entry;
use crate::tracked_queue::TrackedQueue;

/// A run of consecutive entries, stored on disk under one key. Changes only when messages in it are
/// erased (`erasure::purge`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct SealedRun {
    /// Oldest entry of the run. Part of the run's key.
    pub first: Number,
    /// Newest entry of the run.
    pub last: Number,
}

/// Result of a read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReadResult {
    /// The entries found. Empty if the log has no newer entries.
    Entries(Vec<Entry>),
    /// The next entries are on disk, in this run.
    OnDisk(SealedRun),
}

/// The numbered entries of a mailbox.
#[derive(Debug, Clone, Default)]
pub struct Log {
    /// Newest entry that was dropped. All entries before it were dropped, too.
    low: Number,
    /// Newest entry.
    head: Number,
    newest_at: Timestamp,
    /// Runs on disk, oldest first. They may overlap with `warm`.
    pub(super) sealed: TrackedQueue<SealedRun>,
    /// Entries in memory: the newest ones, up to `head`.
    pub(super) warm: VecDeque<Entry>,
    /// Sum of the weights of `warm`.
    pub(super) warm_bytes: usize,
    /// Content to remove.
    pub(super) purge: LazyBox<PurgeSchedule>,
    /// Whether an entry in memory has lost its content since the last checkpoint.
    pub(super) has_erased: bool,
}

impl PartialEq for Log {
    /// Compares only the parts on which replicas must agree.
    fn eq(&self, other: &Self) -> bool {
        (self.low, self.head, self.newest_at) == (other.low, other.head, other.newest_at)
    }
}

impl Eq for Log {}

impl Log {
    /// Restores a log from the data of a checkpoint.
    #[must_use]
    pub(super) fn restore(
        low: Number,
        head: Number,
        newest_at: Timestamp,
        sealed: TrackedQueue<SealedRun>,
        warm: VecDeque<Entry>,
        to_purge: BTreeMap<Number, Timestamp>,
    ) -> Self {
        let purge = PurgeSchedule::restore(to_purge, &warm).into();
        let warm_bytes = warm.iter().map(Entry::weight).sum();
        Self { low, head, newest_at, sealed, warm, warm_bytes, purge, has_erased: false }
    }

    /// Returns the newest entry that was dropped. All entries before it were dropped, too.
    #[must_use]
    pub const fn low(&self) -> Number {
        self.low
    }

    /// Returns the number of the newest entry.
    #[must_use]
    pub const fn head(&self) -> Number {
        self.head
    }

    /// Returns the time at which the newest entry was accepted.
    #[must_use]
    pub const fn newest_at(&self) -> Timestamp {
        self.newest_at
    }

    pub(super) fn push(&mut self, entry: Entry) {
        // Invariant: numbers have no gaps. So a reader can distinguish "no entry yet" from "entry
        // lost".
        debug_assert_eq!(entry.n, self.head.next());
        self.head = entry.last();
        self.newest_at = entry.at;
        if let Some(end) = entry.ends() {
            self.purge.pushed(end);
        }
        self.warm_bytes += entry.weight();
        self.warm.push_back(entry);
    }

    /// Drops all entries up to and including `n`.
    pub(super) fn drop_to(&mut self, n: Number) {
        self.low = self.low.max(n.min(self.head));
        self.let_go(self.low);
        if self.warm.is_empty() {
            self.warm.shrink_to(4);
        }
        self.note_removal();
    }

    /// Removes entries up to `n` from memory.
    fn let_go(&mut self, n: Number) {
        while let Some(entry) = self.warm.pop_front_if(|entry| entry.n <= n) {
            let weight = entry.weight();
            match entry.after(n) {
                Some(rest) => self.warm.push_front(rest),
                None => self.warm_bytes -= weight,
            }
        }
    }

    /// Returns the oldest entry in memory, or the number of the next entry if memory is empty.
    pub(crate) fn warm_from(&self) -> Number {
        self.warm.front().map_or(self.head.next(), |entry| entry.n)
    }

    /// Returns entries after `after`: at most `count`, and about `bytes` in total.
    #[must_use]
    pub fn read(&self, after: Number, count: usize, bytes: usize) -> ReadResult {
        let first = after.max(self.low).next();
        if first > self.head {
            return ReadResult::Entries(Vec::new());
        }
        if first < self.warm_from() {
            let holds = |s: &&SealedRun| s.first <= first && first <= s.last;
            if let Some(segment) = self.sealed.iter().find(holds) {
                return ReadResult::OnDisk(*segment);
            }
        }
        let skip = self.warm.partition_point(|entry| entry.last() < first);
        ReadResult::Entries(page(self.warm.range(skip..), Number(first.0 - 1), count, bytes))
    }

    /// Returns the entries that are in no sealed run yet.
    pub(super) fn unsealed(&self) -> impl Iterator<Item = &Entry> {
        let sealed = self.sealed.back().map_or(Number(0), |s| s.last);
        let skip = self.warm.partition_point(|entry| entry.last() <= sealed);
        self.warm.range(skip..)
    }

    /// Returns the entries in memory that begin at `first` or later.
    pub(super) fn warm_entries_from(&self, first: Number) -> impl Iterator<Item = &Entry> {
        self.warm.range(self.warm.partition_point(|entry| entry.n < first)..)
    }

    /// Removes entries from memory that are also on disk.
    pub(super) fn evict(&mut self, sealed_to: Number) {
        if self.warm_from() <= sealed_to {
            self.let_go(sealed_to);
            self.warm.shrink_to(4);
        }
    }

    /// Returns the approximate memory size in bytes.
    #[must_use]
    pub fn weight(&self) -> usize {
        self.warm_bytes + self.sealed.len() * size_of::<SealedRun>()
    }

    pub(super) fn check(&self) {
        assert_eq!(self.warm_bytes, self.warm.iter().map(Entry::weight).sum(), "running sum");
        let mut entries = self.warm.iter();
        if let Some(first) = entries.next() {
            assert!(first.n > self.low, "no dropped entry is in memory");
            let last = entries.fold(first.last(), |before, entry| {
                assert_eq!(entry.n, before.next(), "entries have no gaps");
                entry.last()
            });
            assert_eq!(last, self.head, "the newest entry in memory is the head");
        }
        let sealed = self.sealed.back().map_or(self.low, |s| s.last);
        assert!(
            self.warm_from() <= sealed.max(self.low).next(),
            "each entry is in memory or on disk"
        );
    }
}

/// Splits `entries` into single entries and returns those after `after`: at most `count`, about
/// `bytes` in total, and at least one.
pub fn page<'a>(
    entries: impl Iterator<Item = &'a Entry>,
    after: Number,
    count: usize,
    bytes: usize,
) -> Vec<Entry> {
    let mut left = bytes;
    let mut page = Vec::new();
    let wanted = entries.filter_map(|entry| entry.clone().after(after));
    for entry in wanted.flat_map(Entry::each).take(count) {
        let weight = entry.weight();
        if weight > left && !page.is_empty() {
            break;
        }
        left = left.saturating_sub(weight);
        page.push(entry);
    }
    page
}
