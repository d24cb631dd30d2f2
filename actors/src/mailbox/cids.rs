//! Sender's message ids: detects a `cid` that the owner uses for two different messages.
//!
//! The recipient's mailbox recognises a retry (`dedup_ledger`). Only the sender's mailbox detects
//! that a `cid` was already used for another recipient: it receives a copy of each message that its
//! owner sends.

use std::collections::VecDeque;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::indexed_queue::{IndexedQueue, Keyed};
use super::lazy_box::LazyBox;
use super::rules::Now;
use crate::ids::Timestamp;
use crate::message::CidUse;

/// A `cid` of the owner, and the time at which the copy of its message arrived.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Row {
    /// Hashes of the `cid` and of its message.
    pub cid: CidUse,
    /// Time at which the copy of the message arrived in this mailbox.
    pub at: Timestamp,
}

impl Keyed for Row {
    fn key(&self) -> u128 {
        u128::from(self.cid.cid)
    }
}

/// The owner's recent `cid`s, oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Cids {
    rows: LazyBox<IndexedQueue<Row>>,
}

impl Cids {
    /// Restores the list from its stored rows. `gone` is the absolute number of the first row.
    #[must_use]
    pub fn restore(gone: u64, rows: VecDeque<Row>) -> Self {
        Self { rows: IndexedQueue::restore(gone, rows).into() }
    }

    /// Records the `cid` of an accepted message. If the same `cid` still belongs to another
    /// message, that older record is kept.
    pub(super) fn push(&mut self, cid: CidUse, at: Timestamp, expiry: Duration) {
        let known = self.find(cid);
        if known.is_none_or(|row| row.cid == cid || row.at.after(expiry) <= at) {
            self.rows.push(Row { cid, at });
        }
    }

    fn find(&self, cid: CidUse) -> Option<&Row> {
        self.rows.find(u128::from(cid.cid))
    }

    /// Returns whether the `cid` belongs to a message.
    #[must_use]
    pub fn contains(&self, cid: CidUse) -> bool {
        self.find(cid).is_some()
    }

    /// Returns whether the `cid` already belongs to a different message.
    #[must_use]
    pub fn clash(&self, cid: CidUse, now: Now) -> bool {
        let known = self.find(cid).filter(|row| row.at.after(now.policy.expiry) > now.cautious);
        known.is_some_and(|row| row.cid.clashes(cid))
    }

    /// Returns the short hashes of all `cid`s, or `None` if there are more than `max`.
    #[must_use]
    pub fn short(&self, max: usize) -> Option<Vec<u32>> {
        let rows = self.rows.all();
        (rows.len() <= max).then(|| rows.iter().map(|row| row.cid.short()).collect())
    }

    /// Returns the arrival time of the oldest row.
    #[must_use]
    pub fn oldest_at(&self) -> Option<Timestamp> {
        self.rows.all().front().map(|row| row.at)
    }

    /// Removes old rows. See `IndexedQueue::count_old`.
    pub(super) fn forget_old(
        &mut self,
        old: impl Fn(Timestamp) -> bool,
        ahead: impl Fn(Timestamp) -> bool,
    ) {
        let count = self.rows.count_old(|row| old(row.at), |row| ahead(row.at));
        self.rows.forget(count, |_| true);
    }

    /// Removes all rows.
    pub(super) fn forget_all(&mut self) {
        self.rows.forget(usize::MAX, |_| true);
    }

    /// Returns the absolute number of the oldest row.
    #[must_use]
    pub fn first(&self) -> u64 {
        self.rows.first()
    }

    /// Returns all rows from this absolute number on.
    pub fn from(&self, first: u64) -> impl Iterator<Item = &Row> {
        self.rows.from(first)
    }

    /// Returns the approximate memory size in bytes.
    #[must_use]
    pub fn weight(&self) -> usize {
        const ROW_AND_INDEX: usize = 40;
        self.rows.all().len() * ROW_AND_INDEX
    }

    pub(super) fn check(&self) {
        assert!(
            self.rows.found().all(|at| at >= self.rows.first()),
            "the index has no removed rows"
        );
    }
}
