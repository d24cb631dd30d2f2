//! Erased ids: the list of the messages whose content a mailbox does not show.
//!
//! Copies of a message can be in other places than the log in memory: in runs on disk that are not
//! purged yet (`purge`), in caches, and in the log of a large group. This list hides all of them.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

use crate::ids::{MessageId, Number};
use crate::lazy_box::LazyBox;
use crate::mailbox::indexed_queue::{IndexedQueue, Keyed};

/// An erased message.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::mailbox) struct Row {
    /// Server id of the message.
    mid: MessageId,
    /// Newest entry of the log when the message was erased. The message is not after it.
    n: Number,
}

impl Keyed for Row {
    fn key(&self) -> u128 {
        self.mid.0
    }
}

/// The erased messages that the log may contain, in the order in which they were erased.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(in crate::mailbox) struct ErasedIds {
    rows: LazyBox<IndexedQueue<Row>>,
}

impl ErasedIds {
    /// Restores the list from its stored rows. `gone` is the absolute number of the first row.
    pub(in crate::mailbox) fn restore(gone: u64, rows: VecDeque<Row>) -> Self {
        Self { rows: IndexedQueue::restore(gone, rows).into() }
    }

    pub(in crate::mailbox) fn push(&mut self, mid: MessageId, n: Number) {
        self.rows.push(Row { mid, n });
    }

    /// Returns whether a message was erased.
    pub(in crate::mailbox) fn contains(&self, mid: MessageId) -> bool {
        self.rows.find(mid.0).is_some()
    }

    /// Returns whether no message was erased.
    pub(in crate::mailbox) fn is_empty(&self) -> bool {
        self.rows.all().is_empty()
    }

    /// Removes the messages that the log has dropped. `low` is the newest dropped entry.
    pub(in crate::mailbox) fn drop_to(&mut self, low: Number) {
        self.rows.forget(usize::MAX, |row| row.n <= low);
    }

    /// Returns the absolute number of the oldest row.
    pub(in crate::mailbox) fn first(&self) -> u64 {
        self.rows.first()
    }

    /// Returns all rows from this absolute number on.
    pub(in crate::mailbox) fn from(&self, first: u64) -> impl Iterator<Item = &Row> {
        self.rows.from(first)
    }

    /// Returns the approximate memory size in bytes.
    pub(in crate::mailbox) fn weight(&self) -> usize {
        const ROW_AND_INDEX: usize = 48;
        self.rows.all().len() * ROW_AND_INDEX
    }
}
