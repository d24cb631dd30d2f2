//! Deduplication ledger: records of received messages, kept for as long as a retry may arrive.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

use super::indexed_queue::{IndexedQueue, Keyed};
use super::lazy_box::LazyBox;
use crate::ids::{Cid, MessageId, Number, Seq, Timestamp, UserId};

/// Record of one received message.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Row {
    /// Hash of the sender and the `cid`.
    pub key: u128,
    /// Hash of the parts that a retry must repeat: recipient, kind and body.
    pub fingerprint: u128,
    /// Server id of the message.
    pub mid: MessageId,
    /// Sequence number in the conversation.
    pub seq: Seq,
    /// Time at which the message was accepted.
    pub at: Timestamp,
    /// Number of the message's entry in the log.
    pub n: Number,
    /// Sender.
    pub from: UserId,
}

impl Keyed for Row {
    fn key(&self) -> u128 {
        self.key
    }
}

/// The records, oldest first, indexed by key.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Ledger {
    rows: LazyBox<IndexedQueue<Row>>,
}

impl Ledger {
    /// Restores a ledger from its stored rows. `gone` is the absolute number of the first row.
    #[must_use]
    pub fn restore(gone: u64, rows: VecDeque<Row>) -> Self {
        Self { rows: IndexedQueue::restore(gone, rows).into() }
    }

    /// Returns the key of a message: a hash of the sender and the sender's `cid` (XXH3, 128 bit).
    #[must_use]
    pub fn key(from: &UserId, cid: &Cid) -> u128 {
        let mut hash = xxhash_rust::xxh3::Xxh3::new();
        hash.update(from.as_str().as_bytes());
        hash.update(b"/");
        hash.update(cid.as_str().as_bytes());
        hash.digest128()
    }

    /// Returns the record of the message that this sender sent with this `cid`.
    #[must_use]
    pub fn find(&self, from: &UserId, cid: &Cid) -> Option<&Row> {
        self.rows.find(Self::key(from, cid)).filter(|row| row.from == *from)
    }

    /// Returns the record of a message.
    pub(super) fn of(&self, mid: MessageId) -> Option<&Row> {
        self.rows.all().iter().rfind(|row| row.mid == mid)
    }

    pub(super) fn push(&mut self, row: Row) {
        self.rows.push(row);
    }

    /// Returns the rows of entries after `after`, up to and including `to`.
    pub fn between(&self, after: Number, to: Number) -> impl Iterator<Item = &Row> {
        let rows = self.rows.all();
        let from = rows.partition_point(|row| row.n <= after);
        rows.range(from..).take_while(move |row| row.n <= to)
    }

    /// Returns the number of old rows. See `IndexedQueue::count_old`.
    pub(super) fn count_old(
        &self,
        old: impl Fn(Timestamp) -> bool,
        ahead: impl Fn(Timestamp) -> bool,
    ) -> usize {
        self.rows.count_old(|row| old(row.at), |row| ahead(row.at))
    }

    /// Returns the log number of the last of the oldest `count` rows, or 0.
    pub(super) fn last_of(&self, count: usize) -> Number {
        count.checked_sub(1).and_then(|i| self.rows.all().get(i)).map_or(Number(0), |row| row.n)
    }

    /// Returns the time at which the oldest recorded message was accepted.
    #[must_use]
    pub fn oldest_at(&self) -> Option<Timestamp> {
        self.rows.all().front().map(|row| row.at)
    }

    /// Removes the oldest `count` rows, but none of entries after `done`.
    pub(super) fn forget(&mut self, count: usize, done: Number) {
        self.rows.forget(count, |row| row.n <= done);
    }

    /// Returns the absolute number of the oldest row.
    #[must_use]
    pub fn first(&self) -> u64 {
        self.rows.first()
    }

    /// Returns the absolute number that the next row will have.
    #[must_use]
    pub fn end(&self) -> u64 {
        self.rows.end()
    }

    /// Returns all rows from this absolute number on.
    pub fn from(&self, first: u64) -> impl Iterator<Item = &Row> {
        self.rows.from(first)
    }

    /// Returns the approximate memory size in bytes.
    #[must_use]
    pub fn weight(&self) -> usize {
        const ROW_AND_INDEX: usize = 152;
        self.rows.all().len() * ROW_AND_INDEX
    }

    pub(super) fn check(&self) {
        let ordered = |(a, b): (&Row, &Row)| a.n < b.n;
        let rows = self.rows.all();
        assert!(rows.iter().zip(rows.iter().skip(1)).all(ordered), "rows are sorted");
        assert_eq!(self.rows.found().count(), rows.len(), "one index entry per row");
    }
}
