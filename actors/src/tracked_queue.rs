//! Tracked queue: a queue that knows which of its items a checkpoint has written.

use std::collections::VecDeque;
use std::ops::Deref;

use serde::{Deserialize, Serialize};

/// A queue with a change mark. Comparison and encoding ignore the mark, because it differs between
/// replicas. A new queue counts as wholly changed.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct TrackedQueue<T> {
    items: VecDeque<T>,
    /// Number of leading items that equal the last rows in the runs on disk.
    #[serde(skip)]
    pub(crate) written: usize,
}

impl<T> TrackedQueue<T> {
    pub(crate) const NEW: Self = Self { items: VecDeque::new(), written: 0 };

    pub(crate) const fn items(&self) -> &VecDeque<T> {
        &self.items
    }

    pub(crate) fn push_back(&mut self, item: T) {
        self.items.push_back(item);
    }

    pub(crate) fn pop_front(&mut self) -> Option<T> {
        self.pop_front_if(|_| true)
    }

    pub(crate) fn pop_front_if(&mut self, goes: impl FnOnce(&T) -> bool) -> Option<T> {
        let item = self.items.pop_front_if(|item| goes(item))?;
        self.written = self.written.saturating_sub(1);
        if self.items.is_empty() {
            self.items.shrink_to(4);
        }
        Some(item)
    }

    /// Removes the oldest items until at most `count` are left.
    pub(crate) fn keep_newest(&mut self, count: usize) {
        while self.items.len() > count {
            self.pop_front();
        }
    }

    /// Keeps the items for which `keep` returns true. After a removal, all runs are written again.
    pub(crate) fn retain(&mut self, keep: impl FnMut(&T) -> bool) {
        let before = self.items.len();
        self.items.retain(keep);
        if self.items.len() < before {
            self.written = 0;
        }
    }

    pub(crate) fn pop_back_if(&mut self, goes: impl FnOnce(&T) -> bool) -> Option<T> {
        self.items.back().filter(|item| goes(item))?;
        self.mark_back();
        self.items.pop_back()
    }

    pub(crate) fn back_mut(&mut self) -> Option<&mut T> {
        self.mark_back();
        self.items.back_mut()
    }

    /// Returns the items that are in no run, oldest first.
    pub(crate) fn unwritten(&self) -> impl DoubleEndedIterator<Item = &T> {
        self.items.range(self.written..)
    }

    /// Converts the items and keeps the mark.
    pub(crate) fn map<U>(self, convert: impl FnMut(T) -> U) -> TrackedQueue<U> {
        TrackedQueue { items: self.items.into_iter().map(convert).collect(), written: self.written }
    }

    /// Marks the last item as changed. If a run contains it, all runs must be written again.
    fn mark_back(&mut self) {
        if self.written == self.items.len() {
            self.written = 0;
        }
    }
}

impl<T> Default for TrackedQueue<T> {
    fn default() -> Self {
        Self::NEW
    }
}

impl<T> FromIterator<T> for TrackedQueue<T> {
    fn from_iter<I: IntoIterator<Item = T>>(items: I) -> Self {
        Self { items: items.into_iter().collect(), written: 0 }
    }
}

impl<T> Deref for TrackedQueue<T> {
    type Target = VecDeque<T>;

    fn deref(&self) -> &VecDeque<T> {
        &self.items
    }
}

impl<T: PartialEq> PartialEq for TrackedQueue<T> {
    fn eq(&self, other: &Self) -> bool {
        self.items == other.items
    }
}

impl<T: Eq> Eq for TrackedQueue<T> {}
