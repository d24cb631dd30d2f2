//! Spare list: memory that the connections of a thread use in turn.
//!
//! A new list for each turn would cost an allocation, and one for each connection idle memory.

use std::cell::Cell;

/// Maximum size of the memory that is kept, in bytes.
const BYTES_MAX: usize = 64 * 1024;

/// Empty list, for a `thread_local!`.
pub(super) struct SpareList<T>(Cell<Vec<T>>);

impl<T> SpareList<T> {
    pub(super) const fn new() -> Self {
        Self(Cell::new(Vec::new()))
    }

    /// Returns an empty list. It has no memory yet if another connection has the spare one.
    pub(super) fn take(&self) -> Vec<T> {
        self.0.take()
    }

    /// Empties a list, and keeps its memory unless it is large.
    pub(super) fn keep(&self, mut list: Vec<T>) {
        if list.capacity() * size_of::<T>() <= BYTES_MAX {
            list.clear();
            self.0.set(list);
        }
    }
}
