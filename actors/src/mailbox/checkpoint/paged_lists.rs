//! Paged lists: stores the summaries of sealed ledger and `cid` runs, and reads single runs.

use super::list_reader::ListReader;
use super::list_writer::ListWriter;
use super::rows::List;
use super::run_key;
use crate::codec::{self, BadBytes};
use crate::ids::UserId;
use crate::mailbox::indexed_queue::IndexedQueue;
use crate::mailbox::paged_queue::{PagedQueue, PagedRow, Summaries};
use crate::mailbox::rules::Mailbox;

/// A sealed run that is read on demand, with the number of its first row.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RowRun {
    /// Run of the ledger.
    Ledger(u64),
    /// Run of the owner's `cid`s.
    Cids(u64),
}

impl RowRun {
    /// Returns the key of the run in the mailbox of `user`.
    #[must_use]
    pub fn key(self, user: &UserId) -> Vec<u8> {
        match self {
            Self::Ledger(first) => run_key(user, List::Ledger, first),
            Self::Cids(first) => run_key(user, List::Cids, first),
        }
    }
}

impl Mailbox {
    /// Puts a run into memory. Ignores the bytes if the run's rows were removed during the read.
    pub fn add_run(&mut self, run: RowRun, bytes: &[u8]) -> Result<(), BadBytes> {
        match run {
            RowRun::Ledger(first) => self.ledger.rows.add_run(first, bytes),
            RowRun::Cids(first) => self.cids.rows.add_run(first, bytes),
        }
    }

    /// Returns the number of rows in the value of a run, or `None` if it is malformed.
    pub(super) fn count_rows(&self, run: RowRun, bytes: &[u8]) -> Option<usize> {
        fn count<T: PagedRow>(_like: &PagedQueue<T>, bytes: &[u8]) -> Option<usize> {
            codec::decode_all::<T>(bytes).ok().map(|rows| rows.len())
        }
        match run {
            RowRun::Ledger(_) => count(&self.ledger.rows, bytes),
            RowRun::Cids(_) => count(&self.cids.rows, bytes),
        }
    }
}

/// Writes the summaries. The rows must be written first.
pub(super) fn save_summaries(mailbox: &mut Mailbox, writer: &mut ListWriter<'_>) {
    if let Some(rows) = mailbox.ledger.rows.used() {
        let summaries = rows.summarize(writer.sealed(List::Ledger));
        writer.queue(List::LedgerSummaries, summaries);
    }
    if let Some(rows) = mailbox.cids.rows.used() {
        let summaries = rows.summarize(writer.sealed(List::Cids));
        writer.queue(List::CidSummaries, summaries);
    }
}

/// Restores a list from row `first` on, with those of its sealed runs that were read.
pub(super) fn read<T: PagedRow>(
    reader: &ListReader<'_>,
    list: List,
    summaries: List,
    first: u64,
) -> Result<PagedQueue<T>, BadBytes> {
    let summaries: Summaries<T> = reader.queue(summaries)?;
    let runs = reader.stored.get(list);
    // The oldest heads have no summaries. `rows` refuses a list with unread runs.
    if summaries.is_empty() {
        let rows = IndexedQueue::restore(first, reader.rows(list, first)?);
        return Ok(PagedQueue::restore(first, summaries, rows));
    }
    let is_sound =
        summaries.iter().map(|run| (run.first, run.last)).eq(runs.sealed.iter().copied())
            && (summaries[0].first..=summaries[0].last).contains(&first);
    if !is_sound {
        return Err(BadBytes::Malformed);
    }
    let end = runs.sealed_end();
    let values = reader.values.iter().copied().filter(|((of, _), _)| *of == list);
    let (sealed, open): (Vec<_>, _) = values.partition(|((_, run), _)| *run < end);
    let unsealed = ListReader { values: open, ..*reader }.rows(list, end)?;
    let mut queue = PagedQueue::restore(first, summaries, IndexedQueue::restore(end, unsealed));
    sealed.into_iter().rev().try_for_each(|((_, run), bytes)| queue.add_run(run, bytes))?;
    Ok(queue)
}
