//! Deduplication ledger: records of received messages, kept for as long as a retry may arrive.

use serde::{Deserialize, Serialize};

use super::indexed_queue::Keyed;
use super::paged_queue::{PagedQueue, PagedRow};
use crate::codec;
use crate::ids::{Cid, MessageId, Number, Seq, Timestamp, UserId};
use crate::lazy_box::LazyBox;
use crate::message::Accepted;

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

impl Row {
    pub(super) const fn answer_to_retry(&self) -> Accepted {
        Accepted { mid: self.mid, seq: self.seq, at: self.at, dup: true }
    }
}

impl Keyed for Row {
    fn key(&self) -> u128 {
        self.key
    }
}

/// Ranges of the rows in a sealed run, with both ends included.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Bounds {
    entries: (Number, Number),
    /// Upper halves of the message ids, which begin with a time.
    mids: (u64, u64),
}

impl Bounds {
    pub(super) fn may_contain(&self, mid: MessageId) -> bool {
        (self.mids.0..=self.mids.1).contains(&upper_half(mid))
    }

    fn overlaps(&self, after: Number, to: Number) -> bool {
        after < to && after < self.entries.1 && self.entries.0 <= to
    }
}

const fn upper_half(mid: MessageId) -> u64 {
    (mid.0 >> 64) as u64
}

impl PagedRow for Row {
    type Bounds = Bounds;

    fn at(&self) -> Timestamp {
        self.at
    }

    fn bounds(rows: &[&Self]) -> Bounds {
        let mids = rows.iter().map(|row| upper_half(row.mid));
        Bounds {
            entries: (rows[0].n, rows[rows.len() - 1].n),
            mids: mids.fold((u64::MAX, 0), |(low, high), mid| (mid.min(low), mid.max(high))),
        }
    }
}

/// The records, oldest first, indexed by key.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Ledger {
    pub(super) rows: LazyBox<PagedQueue<Row>>,
}

impl Ledger {
    /// Returns the key of a message: a hash of the sender and the sender's `cid` (XXH3, 128 bit).
    #[must_use]
    pub fn key(from: &UserId, cid: &Cid) -> u128 {
        let parts = [from.as_str(), "/", cid.as_str()];
        codec::hash(|bytes| parts.iter().for_each(|part| bytes.extend(part.as_bytes())))
    }

    /// Returns the record of the message that this sender sent with this `cid`.
    #[must_use]
    pub fn find(&self, from: &UserId, cid: &Cid) -> Option<&Row> {
        self.rows.find(Self::key(from, cid)).filter(|row| row.from == *from)
    }

    /// Returns the record of a message.
    pub(super) fn of(&self, mid: MessageId) -> Option<&Row> {
        let older = self.rows.older_rows(move |run| run.may_contain(mid));
        older.chain(self.rows.recent().all()).rfind(|row| row.mid == mid)
    }

    pub(super) fn push(&mut self, row: Row) {
        self.rows.push(row);
    }

    /// Returns the rows of entries after `after`, up to and including `to`.
    pub fn between(&self, after: Number, to: Number) -> impl Iterator<Item = &Row> {
        let older = self.rows.older_rows(move |run| run.overlaps(after, to));
        let recent = self.rows.recent().all();
        let recent = recent.range(recent.partition_point(|row| row.n <= after)..);
        older.filter(move |row| row.n > after).chain(recent).take_while(move |row| row.n <= to)
    }

    /// Returns the runs on disk that `between` needs.
    pub(super) fn runs_between(&self, after: Number, to: Number) -> Vec<u64> {
        self.rows.runs_within(|run| run.overlaps(after, to))
    }

    /// Returns the number of old rows. See `PagedQueue::count_old`.
    pub(super) fn count_old(
        &self,
        old: impl Fn(Timestamp) -> bool,
        ahead: impl Fn(Timestamp) -> bool,
    ) -> usize {
        self.rows.count_old(old, ahead)
    }

    /// Returns the log number of the last of the oldest `count` rows, or 0.
    pub(super) fn last_of(&self, count: usize) -> Number {
        let last = count.checked_sub(1).and_then(|at| self.rows.get(self.first() + at as u64));
        last.map_or(Number(0), |row| row.n)
    }

    /// Returns the time at which the oldest recorded message was accepted.
    #[must_use]
    pub(crate) fn oldest_at(&self) -> Option<Timestamp> {
        self.rows.oldest_at()
    }

    /// Removes the oldest `count` rows, but none of entries after `done`.
    pub(super) fn forget(&mut self, count: usize, done: Number) {
        if let Some(rows) = self.rows.used() {
            rows.forget(count, |row| row.n <= done);
        }
    }

    /// Removes all rows.
    pub(super) fn forget_all(&mut self) {
        if let Some(rows) = self.rows.used() {
            rows.forget_all();
        }
    }

    /// Returns the absolute number of the oldest row.
    #[must_use]
    pub fn first(&self) -> u64 {
        self.rows.first()
    }

    /// Returns the absolute number that the next row will have.
    #[must_use]
    pub fn end(&self) -> u64 {
        self.rows.recent().end()
    }

    /// Returns the rows from this absolute number on, as far as they follow all runs on disk.
    pub fn from(&self, first: u64) -> impl Iterator<Item = &Row> {
        self.rows.recent().from(first)
    }

    /// Returns the approximate memory size in bytes.
    #[must_use]
    pub fn weight(&self) -> usize {
        const ROW_AND_INDEX: usize = 152;
        self.rows.weight(ROW_AND_INDEX)
    }

    pub(super) fn check(&self) {
        let ordered = |(a, b): (&Row, &Row)| a.n < b.n;
        let rows = self.rows.recent().all();
        assert!(rows.iter().zip(rows.iter().skip(1)).all(ordered), "rows are sorted");
        assert_eq!(self.rows.recent().found().count(), rows.len(), "one index entry per row");
    }
}
