//! Indexed queue: numbered rows, found by key and removed in order of age.
//!
//! The index costs about nine bytes per row, because it holds row numbers instead of keys. A tree
//! of keys took three times the memory and missed the CPU cache at each level.
//!
//! Clients can influence the keys. So each process draws a random hash seed, which protects against
//! provoked collisions. The seed has no visible effect on the content.

use std::collections::VecDeque;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::LazyLock;

use hashbrown::HashTable;

use crate::lazy_box::{Empty, LazyBox};

static SEED: LazyLock<RandomState> = LazyLock::new(RandomState::new);

/// A row that can be found by a key.
pub(super) trait Keyed {
    /// Returns the key.
    fn key(&self) -> u128;
}

/// Rows in order of age, with an index by key. If several rows have the same key, the newest is
/// found.
#[derive(Debug, Clone)]
pub(super) struct IndexedQueue<T> {
    rows: VecDeque<T>,
    /// Number of rows removed so far. It is also the absolute number of `rows[0]`.
    gone: u64,
    by_key: HashTable<u64>,
}

impl<T> IndexedQueue<T> {
    pub(super) const NEW: Self = Self { rows: VecDeque::new(), gone: 0, by_key: HashTable::new() };
}

impl<T> Default for IndexedQueue<T> {
    fn default() -> Self {
        Self::NEW
    }
}

impl<T: 'static> Empty for IndexedQueue<T> {
    const EMPTY: &'static Self = &Self::NEW;

    fn is_unused(&self) -> bool {
        self.gone == 0 && self.rows.is_empty()
    }
}

impl<T: PartialEq> PartialEq for IndexedQueue<T> {
    /// Compares the rows only, because the index is derived from them.
    fn eq(&self, other: &Self) -> bool {
        (self.gone, &self.rows) == (other.gone, &other.rows)
    }
}

impl<T: Eq> Eq for IndexedQueue<T> {}

impl<T: Keyed + 'static> LazyBox<IndexedQueue<T>> {
    /// Removes old rows (`IndexedQueue::forget`). A queue that never had rows takes no memory for
    /// it.
    pub(super) fn forget(&mut self, most: usize, may_go: impl Fn(&T) -> bool) {
        if let Some(rows) = self.used() {
            rows.forget(most, may_go);
        }
    }
}

impl<T: Keyed> IndexedQueue<T> {
    /// Restores the queue from its stored rows. `gone` is the absolute number of the first row.
    pub(super) fn restore(gone: u64, rows: VecDeque<T>) -> Self {
        let mut restored = Self { rows, gone, by_key: HashTable::new() };
        (gone..restored.end()).for_each(|at| restored.note(at));
        restored
    }

    pub(super) fn push(&mut self, row: T) {
        self.rows.push_back(row);
        self.note(self.end() - 1);
    }

    /// Adds the row before the oldest one.
    pub(super) fn push_front(&mut self, row: T) {
        let has_newer = self.find(row.key()).is_some();
        self.rows.push_front(row);
        self.gone -= 1;
        if !has_newer {
            self.note(self.gone);
        }
    }

    /// Adds a row to the index, in place of an older row with the same key.
    fn note(&mut self, at: u64) {
        let Self { rows, gone, by_key } = self;
        let key_of = |at: u64| rows[(at - *gone) as usize].key();
        let key = key_of(at);
        let hash = SEED.hash_one(key);
        match by_key.find_mut(hash, |known| key_of(*known) == key) {
            Some(known) => *known = at,
            None => drop(by_key.insert_unique(hash, at, |at| SEED.hash_one(key_of(*at)))),
        }
    }

    /// Returns the newest row with this key.
    pub(super) fn find(&self, key: u128) -> Option<&T> {
        let row = |at: u64| &self.rows[(at - self.gone) as usize];
        self.by_key.find(SEED.hash_one(key), |at| row(*at).key() == key).map(|at| row(*at))
    }

    /// Removes at most `most` of the oldest rows, up to the first one for which `may_go` is false.
    pub(super) fn forget(&mut self, mut most: usize, may_go: impl Fn(&T) -> bool) {
        let Self { rows, gone, by_key } = self;
        while let Some(row) = rows.pop_front_if(|row| most > 0 && may_go(row)) {
            most -= 1;
            if let Ok(known) = by_key.find_entry(SEED.hash_one(row.key()), |at| *at == *gone) {
                known.remove();
            }
            *gone += 1;
        }
        if by_key.len() * 4 < by_key.capacity() {
            by_key.shrink_to_fit(|at| SEED.hash_one(rows[(*at - *gone) as usize].key()));
        }
    }

    /// Returns the absolute number of the oldest row.
    pub(super) const fn first(&self) -> u64 {
        self.gone
    }

    /// Returns the absolute number that the next row will have.
    pub(super) fn end(&self) -> u64 {
        self.gone + self.rows.len() as u64
    }

    /// Returns all rows from this absolute number on.
    pub(super) fn from(&self, first: u64) -> impl Iterator<Item = &T> {
        let skip = usize::try_from(first.saturating_sub(self.gone)).unwrap_or(usize::MAX);
        self.rows.range(skip.min(self.rows.len())..)
    }

    /// Returns all rows.
    pub(super) const fn all(&self) -> &VecDeque<T> {
        &self.rows
    }

    /// Returns the absolute numbers of all rows in the index, in no particular order.
    pub(super) fn found(&self) -> impl Iterator<Item = u64> {
        self.by_key.iter().copied()
    }
}
