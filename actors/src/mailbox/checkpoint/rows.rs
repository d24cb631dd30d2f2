//! Rows of a checkpoint: lists whose items are numbered, in runs of about `RUN_BYTES`.
//!
//! A full run is sealed and never changes. The rest forms the open run, which each checkpoint
//! writes again.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

use super::{Changes, run_key};
use crate::codec;
use crate::ids::UserId;
use crate::mailbox::lazy_box::Empty;

const RUN_BYTES: usize = 16 * 1024;

/// Runs of each kind of rows.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct RowRuns {
    pub(super) ledger: RunList,
    pub(super) cids: RunList,
    pub(super) conversations: RunList,
    pub(super) erasures: RunList,
}

impl Empty for RowRuns {
    const EMPTY: &'static Self = &Self {
        ledger: RunList::NEW,
        cids: RunList::NEW,
        conversations: RunList::NEW,
        erasures: RunList::NEW,
    };

    fn is_unused(&self) -> bool {
        self == Self::EMPTY
    }
}

/// Runs of one kind of rows, each with the absolute numbers of its first and last row.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RunList {
    pub(super) sealed: VecDeque<(u64, u64)>,
    pub(super) open: Option<u64>,
}

impl RunList {
    const NEW: Self = Self { sealed: VecDeque::new(), open: None };

    /// Returns the first row of each run, oldest first.
    pub(super) fn firsts(&self) -> impl Iterator<Item = u64> {
        self.sealed.iter().map(|(first, _)| *first).chain(self.open)
    }
}

/// Writes the rows that are in no sealed run yet, and deletes the runs that end before `first`, the
/// oldest row kept.
pub(super) fn save_rows<'a, T: Serialize + 'a, R: Iterator<Item = &'a T>>(
    owner: &UserId,
    part: u8,
    kept: &mut RunList,
    first: u64,
    from: impl FnOnce(u64) -> R,
    changes: &mut Changes,
) {
    while let Some((gone, _)) = kept.sealed.pop_front_if(|(_, last)| *last < first) {
        changes.deletes.push(run_key(owner, part, gone));
    }
    let before = kept.open.take();
    let start = kept.sealed.back().map_or(0, |(_, last)| last + 1).max(first);
    let mut runs = Runs::default();
    for (at, row) in (start..).zip(from(start)) {
        runs.add(at, at, row);
    }
    let (sealed, open) = runs.finish();
    for (first, last, bytes) in sealed {
        changes.puts.push((run_key(owner, part, first), bytes));
        kept.sealed.push_back((first, last));
    }
    if let Some((first, _, bytes)) = open {
        changes.puts.push((run_key(owner, part, first), bytes));
        kept.open = Some(first);
    }
    drop_unless_put(before.map(|first| run_key(owner, part, first)), changes);
}

/// Deletes the previous open run, unless this checkpoint writes its key again.
pub(super) fn drop_unless_put(before: Option<Vec<u8>>, changes: &mut Changes) {
    if let Some(key) = before
        && !changes.puts.iter().any(|(put, _)| *put == key)
    {
        changes.deletes.push(key);
    }
}

/// Collects values into runs of about `RUN_BYTES`.
#[derive(Default)]
pub(super) struct Runs {
    sealed: Vec<(u64, u64, Vec<u8>)>,
    open: Option<(u64, u64, Vec<u8>)>,
}

impl Runs {
    pub(super) fn add<T: Serialize>(&mut self, first: u64, last: u64, value: &T) {
        let (_, newest, bytes) = self.open.get_or_insert_with(|| (first, last, Vec::new()));
        codec::append(bytes, value);
        *newest = last;
        if bytes.len() >= RUN_BYTES {
            self.sealed.extend(self.open.take());
        }
    }

    #[expect(clippy::type_complexity, reason = "sealed runs, and the open one")]
    pub(super) fn finish(self) -> (Vec<(u64, u64, Vec<u8>)>, Option<(u64, u64, Vec<u8>)>) {
        (self.sealed, self.open)
    }
}
