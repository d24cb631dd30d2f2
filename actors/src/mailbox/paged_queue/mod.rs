//! Paged queue: numbered rows whose sealed runs are read from disk on demand.
//!
//! Owns      the rows of a ledger or of a list of `cid`s, and a summary of each sealed run.
//! Promises  the same results as with all rows in memory. A summary only rules a run out.
//! Never     reads the disk. `demand.rs` names the runs that a command or a request needs, and the
//!           shard worker reads them first (`shard/worker/disk_reads.rs`).
//! Fails by  panicking if a result needs a run on disk. A guess would make the replicas differ.
//!
//! ```text
//! first                                                                   end
//!   | older runs: on disk, or in `loaded` | `recent`: in memory, with an index |
//! ```
//! A run that was read stays until the mailbox is evicted. A run next to `recent` joins it, so a
//! busy mailbox ends up with one index and probes no filters. A partly removed run is in memory.
//!
//! False positives add up over the runs. With 100,000 rows on disk, one of six new messages reads a
//! run.

mod bloom_filter;
mod demand;

use std::collections::{BTreeMap, VecDeque};
use std::fmt::Debug;

use bloom_filter::{BloomFilter, Probes};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::indexed_queue::{IndexedQueue, Keyed};
use crate::codec::{self, BadBytes};
use crate::ids::Timestamp;
use crate::lazy_box::Empty;
use crate::tracked_queue::TrackedQueue;

/// A row of a paged queue.
pub(super) trait PagedRow: Keyed + DeserializeOwned + 'static {
    /// Ranges of the other fields by which rows are searched.
    type Bounds: Debug + Clone + Serialize + DeserializeOwned;

    /// Returns the time from which the row's age counts.
    fn at(&self) -> Timestamp;

    /// Returns the bounds of the rows of one run.
    fn bounds(rows: &[&Self]) -> Self::Bounds;
}

/// Summary of a sealed run. The oldest heads lack it.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Summary<B> {
    /// Number of the first row.
    pub(super) first: u64,
    /// Number of the last row.
    pub(super) last: u64,
    /// Time of the first row.
    first_at: Timestamp,
    /// Milliseconds from the earliest time to `first_at`. Above 0 after a clock was set back.
    set_back_ms: u64,
    bounds: B,
    keys: BloomFilter,
}

/// Summaries of all sealed runs, oldest first.
pub(super) type Summaries<T> = TrackedQueue<Summary<<T as PagedRow>::Bounds>>;

/// Rows in order of age.
#[derive(Debug, Clone)]
pub(super) struct PagedQueue<T: PagedRow> {
    /// Number of the oldest row.
    first: u64,
    summaries: Summaries<T>,
    /// Remaining rows of the older runs in memory, by `Summary::first`.
    loaded: BTreeMap<u64, VecDeque<T>>,
    recent: IndexedQueue<T>,
}

impl<B> Summary<B> {
    const fn earliest(&self) -> Timestamp {
        Timestamp(self.first_at.0.saturating_sub(self.set_back_ms))
    }
}

/// Rows and their queries.
impl<T: PagedRow> PagedQueue<T> {
    const NEW: Self = Self {
        first: 0,
        summaries: TrackedQueue::NEW,
        loaded: BTreeMap::new(),
        recent: IndexedQueue::NEW,
    };

    /// Restores a queue. The rows from `first` up to `recent` are on disk.
    pub(super) const fn restore(
        first: u64,
        summaries: Summaries<T>,
        recent: IndexedQueue<T>,
    ) -> Self {
        Self { first, summaries, loaded: BTreeMap::new(), recent }
    }

    pub(super) fn push(&mut self, row: T) {
        self.recent.push(row);
    }

    /// Returns the number of the oldest row.
    pub(super) const fn first(&self) -> u64 {
        self.first
    }

    /// Returns the newest rows. They include all rows that are in no sealed run.
    pub(super) const fn recent(&self) -> &IndexedQueue<T> {
        &self.recent
    }

    /// Returns the newest row with this key. Needs `runs_with_key`.
    pub(super) fn find(&self, key: u128) -> Option<&T> {
        self.recent.find(key).or_else(|| {
            self.older_with(key).flat_map(|run| self.rows(run)).rfind(|row| row.key() == key)
        })
    }

    /// Returns whether a row in memory has this key.
    pub(super) fn has_in_memory(&self, key: u128) -> bool {
        let mut older =
            self.older_with(key).filter_map(|run| self.loaded.get(&run.first)).flatten();
        self.recent.find(key).is_some() || older.any(|row| row.key() == key)
    }

    /// Returns the rows before `recent` in the runs with matching bounds. Needs `runs_within`.
    pub(super) fn older_rows(
        &self,
        matches: impl Fn(&T::Bounds) -> bool,
    ) -> impl DoubleEndedIterator<Item = &T> {
        self.older().filter(move |run| matches(&run.bounds)).flat_map(|run| self.rows(run))
    }

    /// Returns a row by its number. Needs the row's run.
    pub(super) fn get(&self, number: u64) -> Option<&T> {
        match self.older().find(|run| number <= run.last) {
            Some(run) => self.rows(run).iter().nth_back((run.last - number) as usize),
            None => self.recent.from(number).next(),
        }
    }

    /// Returns the time of the oldest row.
    pub(super) fn oldest_at(&self) -> Option<Timestamp> {
        self.time_of(self.first)
    }

    /// Returns the number of old rows. `old` tells whether a time is old, and `ahead` whether it is
    /// in the future. Needs `runs_to_expire`.
    ///
    /// Such a time comes from a clock that was ahead. A row before an old row is old, whatever its
    /// time.
    pub(super) fn count_old(
        &self,
        old: impl Fn(Timestamp) -> bool,
        ahead: impl Fn(Timestamp) -> bool,
    ) -> usize {
        let rows = || {
            let older = self.older().filter(|run| old(run.earliest()));
            let older = older.flat_map(|run| numbered(run.last + 1, self.rows(run)));
            older.chain(numbered(self.recent.end(), self.recent.all()))
        };
        let leading = rows().zip(self.first..);
        let count =
            leading.take_while(|((number, row), next)| number == next && old(row.at())).count();
        if self.time_of(self.first + count as u64).is_some_and(ahead) {
            let last = rows().rfind(|(_, row)| old(row.at()));
            return last.map_or(count, |(number, _)| (number + 1 - self.first) as usize);
        }
        count
    }

    /// Removes at most `most` of the oldest rows, up to the first one for which `may_go` is false.
    /// Needs the runs of these rows.
    pub(super) fn forget(&mut self, most: usize, may_go: impl Fn(&T) -> bool) {
        let rows = self.older_rows(|_| true).chain(self.recent.all());
        let count = rows.take(most).take_while(|row| may_go(row)).count();
        self.forget_before(self.first + count as u64);
    }

    /// Removes all rows.
    pub(super) fn forget_all(&mut self) {
        self.forget_before(self.recent.end());
    }

    /// Returns the approximate memory size in bytes, given that of a row.
    pub(super) fn weight(&self, row: usize) -> usize {
        let rows = self.recent.all().len() + self.loaded.values().map(VecDeque::len).sum::<usize>();
        let sealed = self.summaries.back().map_or(0, |run| run.last + 1 - self.first);
        rows * row
            + self.summaries.len() * size_of::<Summary<T::Bounds>>()
            + BloomFilter::weight(sealed as usize)
    }

    /// Removes the rows before a number. Needs its run, unless the number begins one.
    pub(super) fn forget_before(&mut self, first: u64) {
        self.first = first;
        while let Some(run) = self.summaries.pop_front_if(|run| run.last < first) {
            self.loaded.remove(&run.first);
        }
        if let Some(run) = self.summaries.front()
            && let Some(rows) = self.loaded.get_mut(&run.first)
        {
            rows.drain(..rows.len() - (run.last + 1 - first) as usize);
        }
        self.recent.forget(first.saturating_sub(self.recent.first()) as usize, |_| true);
    }

    /// Returns the time of a row that is in memory or begins a run.
    fn time_of(&self, number: u64) -> Option<Timestamp> {
        match self.older().find(|run| number <= run.last) {
            Some(run) if run.first == number => Some(run.first_at),
            _ => self.get(number).map(T::at),
        }
    }

    /// Returns the runs before `recent`.
    fn older(&self) -> std::collections::vec_deque::Iter<'_, Summary<T::Bounds>> {
        let is_older = |run: &Summary<T::Bounds>| run.last < self.recent.first();
        let count = if self.is_whole() { 0 } else { self.summaries.partition_point(is_older) };
        self.summaries.range(..count)
    }

    fn older_with(&self, key: u128) -> impl DoubleEndedIterator<Item = &Summary<T::Bounds>> {
        let mut probes = None;
        self.older()
            .filter(move |run| run.keys.may_contain(probes.get_or_insert_with(|| Probes::of(key))))
    }

    fn rows(&self, run: &Summary<T::Bounds>) -> &VecDeque<T> {
        self.loaded.get(&run.first).expect("the caller has read the runs that it needs")
    }
}

/// Runs on disk. Each is named by the number of its first row.
impl<T: PagedRow> PagedQueue<T> {
    /// Returns whether all rows are in memory.
    pub(super) const fn is_whole(&self) -> bool {
        self.first == self.recent.first()
    }

    /// Returns the runs on disk that may contain the newest row with this key.
    pub(super) fn runs_with_key(&self, key: u128) -> Vec<u64> {
        if self.is_whole() || self.recent.find(key).is_some() {
            return Vec::new();
        }
        self.on_disk(self.older_with(key))
    }

    /// Returns the runs on disk with matching bounds.
    pub(super) fn runs_within(&self, matches: impl Fn(&T::Bounds) -> bool) -> Vec<u64> {
        self.on_disk(self.older().filter(|run| matches(&run.bounds)))
    }

    /// Returns the runs on disk up to the newest old row.
    pub(super) fn runs_to_expire(&self, old: impl Fn(Timestamp) -> bool) -> Vec<u64> {
        if self.is_whole() || self.recent.all().iter().any(|row| old(row.at())) {
            return self.on_disk(self.older());
        }
        let count = self.older().rposition(|run| old(run.earliest())).map_or(0, |last| last + 1);
        self.on_disk(self.older().take(count))
    }

    /// Puts a run into memory, unless it is there or was removed during the read.
    pub(super) fn add_run(&mut self, first: u64, bytes: &[u8]) -> Result<(), BadBytes> {
        let Some(run) = self.older().find(|run| run.first == first) else { return Ok(()) };
        let mut rows = VecDeque::from(codec::decode_all::<T>(bytes)?);
        if rows.len() as u64 != run.last + 1 - first {
            return Err(BadBytes::Malformed);
        }
        rows.drain(..self.first.saturating_sub(first) as usize);
        self.loaded.insert(first, rows);
        while let Some(newest) = self.older().next_back().map(|run| run.first)
            && let Some(rows) = self.loaded.remove(&newest)
        {
            rows.into_iter().rev().for_each(|row| self.recent.push_front(row));
        }
        Ok(())
    }

    /// Adds the summaries of newly sealed runs, and returns all. `sealed` has the first and the
    /// last row of each sealed run.
    pub(super) fn summarize(&mut self, sealed: &VecDeque<(u64, u64)>) -> &mut Summaries<T> {
        for &(first, last) in sealed.iter().skip(self.summaries.len()) {
            // A run that was sealed without a summary may have lost its first rows.
            let count = last + 1 - first.max(self.first);
            let rows: Vec<&T> = self.recent.from(first).take(count as usize).collect();
            let first_at = rows[0].at();
            let earliest = rows.iter().map(|row| row.at()).fold(first_at, Ord::min);
            self.summaries.push_back(Summary {
                first,
                last,
                first_at,
                set_back_ms: first_at.0 - earliest.0,
                bounds: T::bounds(&rows),
                keys: BloomFilter::of(rows.iter().map(|row| row.key())),
            });
        }
        &mut self.summaries
    }

    fn on_disk<'a>(&self, runs: impl Iterator<Item = &'a Summary<T::Bounds>>) -> Vec<u64> {
        runs.map(|run| run.first).filter(|first| !self.loaded.contains_key(first)).collect()
    }
}

impl<T: PagedRow> Default for PagedQueue<T> {
    fn default() -> Self {
        Self::NEW
    }
}

impl<T: PagedRow> Empty for PagedQueue<T> {
    const EMPTY: &'static Self = &Self::NEW;

    fn is_unused(&self) -> bool {
        self.recent.is_unused()
    }
}

impl<T: PagedRow + PartialEq> PartialEq for PagedQueue<T> {
    /// Compares the rows in memory. The summaries differ between replicas.
    fn eq(&self, other: &Self) -> bool {
        (self.first, &self.loaded, &self.recent) == (other.first, &other.loaded, &other.recent)
    }
}

impl<T: PagedRow + Eq> Eq for PagedQueue<T> {}

/// Pairs rows with their numbers. `end` is the number after the last row.
fn numbered<T>(end: u64, rows: &VecDeque<T>) -> impl DoubleEndedIterator<Item = (u64, &T)> {
    let first = end - rows.len() as u64;
    rows.iter().enumerate().map(move |(at, row)| (first + at as u64, row))
}
