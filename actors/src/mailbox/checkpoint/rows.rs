//! Lists of a checkpoint: numbered rows, the runs that contain them, and their entries in the head.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

use crate::codec::BadBytes;

/// Limit of all stored counters, so that counting on cannot overflow.
pub(super) const COUNTER_END: u64 = 1 << 60;

/// A list of a mailbox. The value is the list's byte in the keys of its runs. Heads store the
/// position of the variant.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[repr(u8)]
pub(in crate::mailbox) enum List {
    /// Log entries. A row can cover several numbers.
    Log = b'l',
    /// Rows of the deduplication ledger.
    Ledger = b'd',
    /// The owner's own message ids.
    Cids = b'c',
    /// Rows of the conversation index.
    Conversations = b't',
    /// Erased messages.
    Erasures = b'e',
    /// Sealed runs of `Log`.
    LogRuns = b'r',
    /// Changes of the peer counters.
    Peers = b'p',
    /// Names in the conversation index.
    Names = b'n',
    /// Arrival times in the conversation index.
    Times = b'i',
    /// Time marks of arrivals.
    Arrived = b'a',
    /// Time marks of acknowledgements.
    Settled = b's',
    /// Steps of the backlog size.
    Backlog = b'b',
    /// Summaries of the sealed runs of `Ledger`.
    LedgerSummaries = b'D',
    /// Summaries of the sealed runs of `Cids`.
    CidSummaries = b'C',
    /// Steps of the undelivered direct messages.
    Waiting = b'w',
    /// Periods of the owner's use of storage.
    Usage = b'u',
    /// Groups to which others have added the owner.
    Additions = b'g',
    /// Dropped visible messages.
    Trimmed = b'x',
    /// Changes of the owner's groups and roles.
    Memberships = b'm',
    /// Changes of the owner's marks in groups.
    Marks = b'k',
    /// Undelivered group messages. A row can cover several numbers.
    Undelivered = b'U',
    /// Changes of a group's members, with their roles and progress.
    Members = b'M',
    /// Changes of the entries with which members joined.
    Joined = b'J',
    /// Changes of the former members.
    Former = b'F',
    /// Changes of the members' block lists.
    BlockLists = b'B',
    /// Changes of the blocked senders who wait for a receipt.
    BlockedSenders = b'S',
    /// Changes of the ranges that members never received.
    Expired = b'X',
    /// Changes of the positions up to which senders know those ranges.
    Told = b'T',
    /// Removed members.
    Removals = b'R',
    /// Members who were removed since the link was created.
    LinkRemovals = b'L',
    /// Refused messages.
    Refused = b'N',
}

impl List {
    /// Returns whether most group messages or their receipts change the list.
    pub(super) const fn is_busy(self) -> bool {
        matches!(
            self,
            Self::Log
                | Self::Conversations
                | Self::Arrived
                | Self::Settled
                | Self::Marks
                | Self::Undelivered
                | Self::Members
        )
    }
}

/// A run that will be merged with later rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct OpenRun {
    /// Number of the first row.
    pub(super) first: u64,
    /// Count of the row numbers that the run covers. 0 if unknown.
    pub(super) rows: u64,
    /// Size in bytes. 0 if unknown.
    pub(super) bytes: u32,
}

impl OpenRun {
    /// Returns a run of an old head, which stores no sizes. The next checkpoint replaces it.
    const fn unmeasured(first: u64) -> Self {
        Self { first, rows: 0, bytes: 0 }
    }

    /// Returns the number after the last row.
    pub(super) const fn end(&self) -> u64 {
        self.first.saturating_add(self.rows)
    }
}

/// Runs of one list, oldest first and without gaps.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Runs {
    /// First and last row of each sealed run. Empty for the log, which knows its sealed runs.
    pub(super) sealed: VecDeque<(u64, u64)>,
    pub(super) open: Vec<OpenRun>,
}

impl Runs {
    /// Returns the first row of each run.
    pub(super) fn firsts(&self) -> impl Iterator<Item = u64> {
        self.sealed.iter().map(|(first, _)| *first).chain(self.open.iter().map(|run| run.first))
    }

    /// Returns the number after the last sealed row, or 0.
    pub(super) fn sealed_end(&self) -> u64 {
        self.sealed.back().map_or(0, |(_, last)| last + 1)
    }

    /// Returns the number after the last row, or 0.
    pub(super) fn end(&self) -> u64 {
        self.open.last().map_or(self.sealed_end(), OpenRun::end)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.sealed.is_empty() && self.open.is_empty()
    }
}

/// Runs of all lists that have any, sorted by list.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct ListRuns(Vec<(List, Runs)>);

impl ListRuns {
    pub(super) fn get(&self, list: List) -> &Runs {
        static NONE: Runs = Runs { sealed: VecDeque::new(), open: Vec::new() };
        self.position(list).map_or(&NONE, |at| &self.0[at].1)
    }

    pub(super) fn take(&mut self, list: List) -> Runs {
        self.position(list).map(|at| self.0.remove(at).1).unwrap_or_default()
    }

    pub(super) fn set(&mut self, list: List, runs: Runs) {
        self.take(list);
        if !runs.is_empty() {
            self.0.reserve_exact(1);
            self.0.insert(self.0.partition_point(|(other, _)| *other < list), (list, runs));
        }
    }

    /// Returns list and first row of each run.
    pub(super) fn all(&self) -> impl Iterator<Item = (List, u64)> {
        self.0.iter().flat_map(|(list, runs)| runs.firsts().map(|first| (*list, first)))
    }

    fn position(&self, list: List) -> Option<usize> {
        self.0.iter().position(|(other, _)| *other == list)
    }
}

/// Runs of a list in an old head without a `ListHead`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RunList {
    pub(super) sealed: VecDeque<(u64, u64)>,
    pub(super) open: Option<u64>,
}

impl RunList {
    pub(super) fn runs(&self) -> Result<Runs, BadBytes> {
        let open = self.open.map(OpenRun::unmeasured).into_iter().collect();
        checked(Runs { sealed: self.sealed.clone(), open })
    }
}

/// A list in a head.
#[derive(Serialize, Deserialize)]
pub(super) struct ListHead {
    pub(super) list: List,
    /// Oldest valid row. The oldest run can begin before it.
    pub(super) first: u64,
    /// First row of the oldest sealed run.
    sealed_from: u64,
    /// Rows in each sealed run, with the number of consecutive runs of this length.
    sealed: Vec<(u64, u8)>,
    open: Vec<OpenRun>,
    /// Encoded rows after the last run.
    pub(super) newest: Vec<u8>,
}

impl ListHead {
    pub(super) fn new(list: List, first: u64, runs: &Runs, newest: Vec<u8>) -> Self {
        let mut sealed: Vec<(u64, u8)> = Vec::new();
        for rows in runs.sealed.iter().map(|(first, last)| last + 1 - first) {
            match sealed.last_mut() {
                Some((same, count)) if *same == rows && *count < u8::MAX => *count += 1,
                _ => sealed.push((rows, 1)),
            }
        }
        let sealed_from = runs.sealed.front().map_or(0, |(first, _)| *first);
        Self { list, first, sealed_from, sealed, open: runs.open.clone(), newest }
    }

    pub(super) fn runs(&self) -> Result<Runs, BadBytes> {
        let (mut sealed, mut first) = (VecDeque::new(), self.sealed_from);
        for (rows, count) in &self.sealed {
            for _ in 0..*count {
                let end = first.saturating_add(*rows);
                sealed.push_back((first, end.wrapping_sub(1)));
                first = end;
            }
        }
        checked(Runs { sealed, open: self.open.clone() })
    }
}

/// Refuses runs with impossible numbers.
fn checked(runs: Runs) -> Result<Runs, BadBytes> {
    let is_sound = runs.sealed.iter().all(|(first, last)| first <= last && *last < COUNTER_END)
        && runs.open.iter().all(|run| runs.sealed_end() <= run.first && run.end() < COUNTER_END)
        && runs.open.is_sorted_by(|run, next| run.end() == next.first);
    if is_sound { Ok(runs) } else { Err(BadBytes::Malformed) }
}
