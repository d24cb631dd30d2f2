//! Tracked map: a map that checkpoints store as a list of its changes.
//!
//! Each change appends a row with the key, and the last row of a key is valid. When half of the
//! rows are outdated, the list starts anew. So a change costs about two rows, whatever the size of
//! the map.

use std::collections::BTreeMap;
use std::ops::Deref;

use serde::{Deserialize, Serialize};

use crate::tracked_queue::TrackedQueue;

/// Number of the newest unwritten rows that are searched for a key, to save a second row.
const SEARCHED_ROWS: usize = 16;

/// A map with a record of its changed keys. Comparison and encoding ignore that record, because it
/// differs between replicas.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(transparent, bound(deserialize = "K: Ord + Deserialize<'de>, V: Deserialize<'de>"))]
pub(crate) struct TrackedMap<K, V> {
    entries: BTreeMap<K, V>,
    #[serde(skip)]
    changed: ChangedKeys<K>,
}

/// Key of each stored row of a map. Empty if the next checkpoint must write the whole map.
#[derive(Debug, Clone)]
pub(crate) struct ChangedKeys<K>(TrackedQueue<K>);

impl<K, V> TrackedMap<K, V> {
    pub(crate) const fn entries(&self) -> &BTreeMap<K, V> {
        &self.entries
    }
}

impl<K: Ord + Clone, V> TrackedMap<K, V> {
    /// Restores a map from its stored rows. A row without a value removes its key.
    pub(crate) fn restore(rows: TrackedQueue<(K, Option<V>)>) -> Self {
        let mut entries = BTreeMap::new();
        let keys = rows.map(|(key, value)| {
            match value {
                Some(value) => entries.insert(key.clone(), value),
                None => entries.remove(&key),
            };
            key
        });
        Self { entries, changed: keys.into() }
    }

    pub(crate) fn insert(&mut self, key: K, value: V) {
        self.changed.mark(&key, self.entries.len());
        self.entries.insert(key, value);
    }

    pub(crate) fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        let count = self.entries.len();
        self.entries.get_mut(key).inspect(|_| self.changed.mark(key, count))
    }

    /// Returns a value for a change. Inserts the default if the key is new.
    pub(crate) fn get_or_default(&mut self, key: &K) -> &mut V
    where
        V: Default,
    {
        self.changed.mark(key, self.entries.len());
        self.entries.entry(key.clone()).or_default()
    }

    pub(crate) fn remove(&mut self, key: &K) -> Option<V> {
        self.entries.remove(key).inspect(|_| self.changed.mark(key, self.entries.len()))
    }

    /// Removes a key together with its earlier rows. The next checkpoint writes the whole map.
    pub(crate) fn erase(&mut self, key: &K) {
        if self.entries.remove(key).is_some() {
            self.changed = ChangedKeys::NEW;
        }
    }

    /// Keeps the entries for which `keep` returns true. It can change their values.
    pub(crate) fn retain(&mut self, mut keep: impl FnMut(&K, &mut V) -> bool)
    where
        V: Copy + PartialEq,
    {
        let mut count = self.entries.len();
        self.entries.retain(|key, value| {
            let before = *value;
            let stays = keep(key, value);
            count -= usize::from(!stays);
            if !stays || *value != before {
                self.changed.mark(key, count);
            }
            stays
        });
    }

    /// Returns the key of each row for a checkpoint, and the entries.
    pub(crate) fn rows(&mut self) -> (&mut TrackedQueue<K>, &BTreeMap<K, V>) {
        (self.changed.rows(&self.entries), &self.entries)
    }

    /// Returns the memory size of the record of changes, in bytes.
    pub(crate) fn weight_of_changes(&self) -> usize {
        self.changed.weight()
    }
}

impl<K> ChangedKeys<K> {
    pub(crate) const NEW: Self = Self(TrackedQueue::NEW);
}

impl<K: Ord + Clone> ChangedKeys<K> {
    /// Records a change of a key, in a map with `count` keys.
    pub(crate) fn mark(&mut self, key: &K, count: usize) {
        if self.0.len() > 2 * count {
            *self = Self::NEW;
        }
        let has_row = self.0.unwritten().rev().take(SEARCHED_ROWS).any(|row| row == key);
        if !has_row && !self.0.is_empty() {
            self.0.push_back(key.clone());
        }
    }

    /// Returns the key of each row for a checkpoint of this map.
    pub(crate) fn rows<V>(&mut self, map: &BTreeMap<K, V>) -> &mut TrackedQueue<K> {
        if self.0.is_empty() {
            self.0 = map.keys().cloned().collect();
        }
        &mut self.0
    }

    /// Returns the approximate memory size in bytes.
    pub(crate) fn weight(&self) -> usize {
        self.0.len() * size_of::<K>()
    }
}

impl<K> Default for ChangedKeys<K> {
    fn default() -> Self {
        Self::NEW
    }
}

impl<K> From<TrackedQueue<K>> for ChangedKeys<K> {
    fn from(rows: TrackedQueue<K>) -> Self {
        Self(rows)
    }
}

impl<K, V> Default for TrackedMap<K, V> {
    fn default() -> Self {
        BTreeMap::new().into()
    }
}

impl<K, V> From<BTreeMap<K, V>> for TrackedMap<K, V> {
    fn from(entries: BTreeMap<K, V>) -> Self {
        Self { entries, changed: ChangedKeys::NEW }
    }
}

impl<K, V> Deref for TrackedMap<K, V> {
    type Target = BTreeMap<K, V>;

    fn deref(&self) -> &BTreeMap<K, V> {
        &self.entries
    }
}

impl<K: PartialEq, V: PartialEq> PartialEq for TrackedMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.entries == other.entries
    }
}

impl<K: Eq, V: Eq> Eq for TrackedMap<K, V> {}
