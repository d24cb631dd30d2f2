//! Sender's message ids: detects a `cid` that the owner uses for two different messages.
//!
//! The recipient's mailbox recognises a retry (`dedup_ledger`). Only the sender's mailbox detects
//! that a `cid` was already used for another recipient: it receives a copy of each message that its
//! owner sends.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::indexed_queue::Keyed;
use super::paged_queue::{PagedQueue, PagedRow};
use super::rules::Now;
use crate::ids::Timestamp;
use crate::lazy_box::LazyBox;
use crate::message::CidUse;

/// Maximum number of `cid`s sent to a session at once. If the user has used more in 30 days, the
/// session asks about each one.
pub const LISTED_MAX: usize = 8_192;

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

impl PagedRow for Row {
    type Bounds = ();

    fn at(&self) -> Timestamp {
        self.at
    }

    fn bounds(_: &[&Self]) {}
}

/// The owner's recent `cid`s, oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Cids {
    pub(super) rows: LazyBox<PagedQueue<Row>>,
}

impl Cids {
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

    /// Returns whether the `cid` belongs to a message. Ignores runs on disk.
    #[must_use]
    pub fn contains(&self, cid: CidUse) -> bool {
        self.rows.has_in_memory(cid.cid.into())
    }

    /// Returns whether the `cid` already belongs to a different message.
    #[must_use]
    pub(crate) fn clash(&self, cid: CidUse, now: Now) -> bool {
        self.unexpired(cid, now).is_some_and(|row| row.cid.clashes(cid))
    }

    /// Returns whether this message is stored, so that its recipient recognises a retry.
    #[must_use]
    pub fn is_stored(&self, cid: CidUse, now: Now) -> bool {
        self.unexpired(cid, now).is_some_and(|row| row.cid == cid)
    }

    fn unexpired(&self, cid: CidUse, now: Now) -> Option<&Row> {
        self.find(cid).filter(|row| row.at.after(now.policy.expiry) > now.cautious)
    }

    /// Returns the short hashes of all `cid`s, or `None` if there are more than `max`.
    #[must_use]
    pub fn short(&self, max: usize) -> Option<Vec<u32>> {
        let rows = self.rows.older_rows(|()| true).chain(self.rows.recent().all());
        (self.count() <= max).then(|| rows.map(|row| row.cid.short()).collect())
    }

    /// Returns the number of rows, including those on disk.
    pub(super) fn count(&self) -> usize {
        (self.rows.recent().end() - self.first()) as usize
    }

    /// Returns the arrival time of the oldest row.
    #[must_use]
    pub(crate) fn oldest_at(&self) -> Option<Timestamp> {
        self.rows.oldest_at()
    }

    /// Removes old rows. See `PagedQueue::count_old`.
    pub(super) fn forget_old(
        &mut self,
        old: impl Fn(Timestamp) -> bool,
        ahead: impl Fn(Timestamp) -> bool,
    ) {
        if let Some(rows) = self.rows.used() {
            rows.forget(rows.count_old(old, ahead), |_| true);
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

    /// Returns the rows from this absolute number on, as far as they follow all runs on disk.
    pub fn from(&self, first: u64) -> impl Iterator<Item = &Row> {
        self.rows.recent().from(first)
    }

    /// Returns the approximate memory size in bytes.
    #[must_use]
    pub fn weight(&self) -> usize {
        const ROW_AND_INDEX: usize = 40;
        self.rows.weight(ROW_AND_INDEX)
    }

    pub(super) fn check(&self) {
        assert!(
            self.rows.recent().found().all(|at| at >= self.rows.first()),
            "the index has no removed rows"
        );
    }
}
