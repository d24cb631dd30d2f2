//! Retained log: entries that have left the memory, but may still be in the journal.
//!
//! Only their terms stay in memory. The journal drops old entries without notice, so the start of
//! this part moves only after a failed read.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;

use raft::StorageError;
use raft::eraftpb::Entry;

use super::LogPosition;

/// Maximum number of remembered terms. Entries of older terms count as dropped.
const TERMS_MAX: usize = 256;

/// The part of a log before its entries in memory.
#[derive(Debug, Default)]
pub(in crate::shard) struct RetainedLog {
    /// The position before the first retained entry, then the first entry of each later term.
    terms: VecDeque<LogPosition>,
    /// Entries from the journal for Raft's next message.
    page: RefCell<Vec<Entry>>,
    /// Whether Raft has asked for retained entries.
    is_wanted: Cell<bool>,
}

impl RetainedLog {
    /// Whether Raft has asked for retained entries since the last call of `take_wanted`.
    pub(in crate::shard) const fn is_wanted(&self) -> bool {
        self.is_wanted.get()
    }

    pub(in crate::shard) fn take_wanted(&self) -> bool {
        self.is_wanted.take()
    }

    /// Sets the entries for Raft's next message.
    pub(in crate::shard) fn set_page(&mut self, page: Vec<Entry>) {
        *self.page.get_mut() = page;
    }

    /// Records that the journal lacks this retained entry, and so all earlier ones.
    pub(in crate::shard) fn drop_through(&mut self, index: u64) {
        let Some(term) = self.term(index) else { return };
        self.terms.retain(|first| first.index > index);
        self.terms.push_front(LogPosition { index, term });
    }

    /// Extends this part up to the next position.
    pub(super) fn extend_to(&mut self, position: LogPosition) {
        if self.terms.back().is_none_or(|newest| newest.term != position.term) {
            self.terms.push_back(position);
        }
        if self.terms.len() > TERMS_MAX {
            self.terms.pop_front();
        }
    }

    /// Returns the position before the first retained entry, once the log was compacted.
    pub(super) fn start(&self) -> Option<LogPosition> {
        self.terms.front().copied()
    }

    pub(super) fn term(&self, index: u64) -> Option<u64> {
        self.terms.iter().rfind(|first| first.index <= index).map(|first| first.term)
    }

    /// Returns the page if it begins at this index. Otherwise notes that Raft needs one.
    pub(super) fn take_page(&self, index: u64) -> raft::Result<Vec<Entry>> {
        if self.page.borrow().first().is_some_and(|entry| entry.index == index) {
            return Ok(self.page.take());
        }
        self.is_wanted.set(true);
        Err(StorageError::LogTemporarilyUnavailable.into())
    }
}
