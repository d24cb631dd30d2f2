//! List writer: writes the new rows of a mailbox's lists, and merges small runs.
//!
//! The newest rows stay in the head until they are worth a key. Then they become an open run, which
//! takes in each open run before it that is less than twice its size. So a list has few open runs,
//! and a row is written only a few times before its run is full and sealed. All rows of open runs
//! are in memory, so a merge reads nothing.

use std::cell::Cell;
use std::collections::VecDeque;

use serde::Serialize;

use super::rows::{List, ListHead, ListRuns, OpenRun, Runs};
use super::{Changes, TrackedQueue, log_key, run_key};
use crate::codec;
use crate::ids::{Number, UserId};
use crate::mailbox::erasure::PurgeSchedule;
use crate::mailbox::log::{Log, SealedRun};
use crate::tracked_map::TrackedMap;

/// Size at which a run is sealed, in bytes.
const RUN_BYTES: usize = 16 * 1024;
/// Rows in a sealed run of the ledger and of the message ids: about `RUN_BYTES`. These lists have
/// many runs, and runs of equal length share their entry in the head.
const LEDGER_RUN_ROWS: u64 = 256;
const CID_RUN_ROWS: u64 = 640;
/// Size at which the newest log entries leave the head, in bytes.
const HEAD_ENTRY_BYTES: usize = 512;
/// Size at which the newest rows of another list leave the head, in bytes.
const HEAD_ROW_BYTES: usize = 192;

thread_local! {
    static RUN_ROWS: Cell<Option<u64>> = const { Cell::new(None) };
}

/// Sets the rows in the ledger and `cid` runs that this thread seals, or the default with `None`.
/// With short runs, the small mailboxes of a simulation have runs on disk.
pub fn set_run_rows(rows: Option<u64>) {
    RUN_ROWS.set(rows);
}

/// Writer of one checkpoint of one mailbox.
pub(in crate::mailbox) struct ListWriter<'a> {
    owner: &'a UserId,
    stored: &'a mut ListRuns,
    heads: Vec<ListHead>,
    changes: Changes,
}

/// Consecutive rows in their stored form.
struct EncodedRows {
    rows: u64,
    bytes: Vec<u8>,
}

impl<'a> ListWriter<'a> {
    pub(super) fn new(owner: &'a UserId, stored: &'a mut ListRuns) -> Self {
        Self { owner, stored, heads: Vec::new(), changes: Changes::default() }
    }

    /// Writes the new and the changed entries of the log, and deletes dropped ones.
    pub(super) fn log(&mut self, log: &mut Log) {
        self.update_sealed(log);
        let mut runs = self.stored.take(List::Log);
        let first = log.unsealed().next().map_or(log.head().next(), |entry| entry.n).0;
        // Erased and expired text must leave the open runs with this checkpoint.
        let has_dropped = runs.open.first().is_some_and(|run| run.first < first);
        if std::mem::take(&mut log.has_erased) || has_dropped {
            runs.open.drain(..).for_each(|run| self.delete(List::Log, run.first));
        }
        let newest = self.append(List::Log, &mut runs, first, |start| {
            log.warm_entries_from(Number(start))
                .map(|entry| (entry.last().0 + 1 - entry.n.0, entry))
        });
        for (first, last) in std::mem::take(&mut runs.sealed) {
            log.seal(SealedRun { first: Number(first), last: Number(last) });
        }
        log.note_removal();
        self.record(List::Log, first, runs, newest);
    }

    /// Writes a list whose rows never change. `first` is its oldest row, and `from` returns the rows
    /// from a number on.
    pub(super) fn rows<R: Iterator<Item: Serialize>>(
        &mut self,
        list: List,
        first: u64,
        from: impl Fn(u64) -> R,
    ) {
        self.spans(list, first, |start| from(start).map(|row| (1, row)));
    }

    /// Like `rows`, but `from` returns each row with the count of numbers that it covers.
    pub(in crate::mailbox) fn spans<T: Serialize, R: Iterator<Item = (u64, T)>>(
        &mut self,
        list: List,
        first: u64,
        from: impl Fn(u64) -> R,
    ) {
        let mut runs = self.stored.take(list);
        let newest = self.append(list, &mut runs, first, from);
        self.record(list, first, runs, newest);
    }

    /// Writes a row for each changed key of a map. The row of a removed key has no value.
    pub(super) fn map<K: Serialize + Ord + Clone, V: Serialize>(
        &mut self,
        list: List,
        map: &mut TrackedMap<K, V>,
    ) {
        let (changed, entries) = map.rows();
        self.queue_as(list, changed, |key| (key.clone(), entries.get(key)));
    }

    /// Writes a queue.
    pub(super) fn queue<T: Serialize + Clone>(&mut self, list: List, queue: &mut TrackedQueue<T>) {
        self.queue_as(list, queue, T::clone);
    }

    /// Writes a queue, with the result of `row` for each item.
    pub(in crate::mailbox) fn queue_as<T, R: Serialize>(
        &mut self,
        list: List,
        queue: &mut TrackedQueue<T>,
        row: impl Fn(&T) -> R,
    ) {
        let mut runs = self.stored.take(list);
        let first = runs.end().saturating_sub(queue.written as u64);
        // The last item of these lists changes often, so it stays in the head.
        let changing = usize::from(matches!(
            list,
            List::Arrived | List::Settled | List::Backlog | List::Waiting | List::Usage
        ));
        let stable = queue.len().saturating_sub(changing).max(queue.written);
        let mut newest = self.append(list, &mut runs, first, |start| {
            queue.range(..stable).skip((start - first) as usize).map(|item| (1, row(item)))
        });
        queue.range(stable..).for_each(|item| codec::append(&mut newest, &row(item)));
        queue.written = runs.end().saturating_sub(first) as usize;
        self.record(list, first, runs, newest);
    }

    /// Returns the first and the last row of each sealed run of a list.
    pub(super) fn sealed(&self, list: List) -> &VecDeque<(u64, u64)> {
        &self.stored.get(list).sealed
    }

    /// Returns the lists for the head, and the changes of all runs.
    pub(super) fn finish(self) -> (Vec<ListHead>, Changes) {
        (self.heads, self.changes)
    }

    /// Deletes the sealed runs that the log has dropped, and writes the purged ones.
    fn update_sealed(&mut self, log: &mut Log) {
        let low = log.low();
        while let Some(run) = log.sealed.pop_front_if(|run| run.last <= low) {
            self.delete(List::Log, run.first.0);
            if let Some(purge) = log.purge.used() {
                purge.forget_run(run);
            }
        }
        for (run, bytes) in log.purge.used().map(PurgeSchedule::take_changed).unwrap_or_default() {
            if log.sealed.contains(&run) {
                self.changes.puts.push((log_key(self.owner, run), bytes));
            }
        }
    }

    /// Deletes the runs before row `first`, and writes the rows after the last run. Returns those
    /// that stay in the head. `from` returns each row with the count of numbers that it covers.
    fn append<T: Serialize, R: Iterator<Item = (u64, T)>>(
        &mut self,
        list: List,
        runs: &mut Runs,
        first: u64,
        from: impl Fn(u64) -> R,
    ) -> Vec<u8> {
        while let Some((gone, _)) = runs.sealed.pop_front_if(|(_, last)| *last < first) {
            self.delete(list, gone);
        }
        for run in runs.open.extract_if(.., |run| run.rows == 0 || run.end() <= first) {
            self.delete(list, run.first);
        }
        let new = encode_run(list, &mut from(runs.end().max(first)));
        let limit = if list == List::Log { HEAD_ENTRY_BYTES } else { HEAD_ROW_BYTES };
        if new.bytes.len() < limit && !is_full(list, new.rows, new.bytes.len()) {
            return new.bytes;
        }
        self.delete_merged(list, &mut runs.open, &new);
        let mut first = runs.end().max(first);
        let mut rest = from(first);
        while let EncodedRows { rows: rows @ 1.., bytes } = encode_run(list, &mut rest) {
            // Rows of peers can grow, and fill a run while an older one is still open.
            if runs.open.is_empty() && is_full(list, rows, bytes.len()) {
                runs.sealed.push_back((first, first + rows - 1));
            } else {
                runs.open.push(OpenRun { first, rows, bytes: bytes.len() as u32 });
            }
            self.put(list, first, bytes);
            first += rows;
        }
        Vec::new()
    }

    /// Deletes the open runs whose rows are written again together with the new rows.
    fn delete_merged(&mut self, list: List, open: &mut Vec<OpenRun>, new: &EncodedRows) {
        let rows = new.rows + open.iter().map(|run| run.rows).sum::<u64>();
        let bytes = new.bytes.len() + open.iter().map(|run| run.bytes as usize).sum::<usize>();
        let fills_run = is_full(list, rows, bytes);
        let mut merged = new.bytes.len();
        while let Some(run) = open.pop_if(|run| fills_run || (run.bytes as usize) < 2 * merged) {
            merged += run.bytes as usize;
            self.delete(list, run.first);
        }
    }

    fn record(&mut self, list: List, first: u64, runs: Runs, newest: Vec<u8>) {
        if !runs.is_empty() || !newest.is_empty() {
            self.heads.push(ListHead::new(list, first, &runs, newest));
        }
        self.stored.set(list, runs);
    }

    fn put(&mut self, list: List, first: u64, bytes: Vec<u8>) {
        let key = run_key(self.owner, list, first);
        self.changes.deletes.retain(|deleted| *deleted != key);
        self.changes.puts.push((key, bytes));
    }

    fn delete(&mut self, list: List, first: u64) {
        self.changes.deletes.push(run_key(self.owner, list, first));
    }
}

/// Encodes rows until they fill a run.
fn encode_run<T: Serialize>(list: List, rows: &mut impl Iterator<Item = (u64, T)>) -> EncodedRows {
    let mut count = 0;
    let bytes = codec::collect(|bytes| {
        for (numbers, row) in rows {
            codec::append(bytes, &row);
            count += numbers;
            if is_full(list, count, bytes.len()) {
                break;
            }
        }
    });
    EncodedRows { rows: count, bytes }
}

fn is_full(list: List, rows: u64, bytes: usize) -> bool {
    match list {
        List::Ledger => rows >= RUN_ROWS.get().unwrap_or(LEDGER_RUN_ROWS),
        List::Cids => rows >= RUN_ROWS.get().unwrap_or(CID_RUN_ROWS),
        _ => bytes >= RUN_BYTES,
    }
}
