//! Raft log: the in-memory log that the Raft library reads (`raft::Storage`).
//!
//! The journal writes the same entries to disk. Entries leave this copy by compaction, once a
//! checkpoint covers them. A replica that needs older entries receives them from the journal, or
//! else the checkpoint.

mod retained_log;

use std::cell::Cell;
use std::collections::VecDeque;
use std::ops::{Range, RangeInclusive};

use raft::eraftpb::{ConfState, Entry, HardState, Snapshot};
use raft::{GetEntriesContext, RaftState, Storage, StorageError};

use retained_log::RetainedLog;

/// A position in a Raft log.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LogPosition {
    /// The entry's index.
    pub index: u64,
    /// The term in which the entry was proposed.
    pub term: u64,
}

/// The log of one replica.
#[derive(Debug, Default)]
pub struct RaftLog {
    hard_state: HardState,
    conf_state: ConfState,
    /// The position before the first entry in memory.
    start: LogPosition,
    pub(super) retained: RetainedLog,
    entries: VecDeque<Entry>,
    bytes: usize,
    /// The newest checkpoint and the group's members at that position. It is sent to replicas that
    /// have fallen too far behind.
    image: Option<(LogPosition, ConfState)>,
    wanted: Cell<bool>,
    /// Index of the last applied entry that has removed a member. An older checkpoint would tell a
    /// replica that is added again that it still votes.
    removed_at: u64,
}

impl RaftLog {
    /// Restores a log from the journal, or from a checkpoint if that is newer. `conf_state` holds
    /// the members as of the last entry that is applied to the state.
    #[must_use]
    pub fn restore(
        hard_state: HardState,
        conf_state: ConfState,
        start: LogPosition,
        entries: Vec<Entry>,
    ) -> Self {
        let bytes = entries.iter().map(weight).sum();
        let entries = entries.into();
        Self { hard_state, conf_state, start, entries, bytes, ..Self::default() }
    }

    pub(super) fn append(&mut self, new: &[Entry]) {
        let Some(first) = new.first() else { return };
        // Invariant: new entries overwrite existing ones or follow directly after the last one.
        debug_assert!(first.index > self.start.index && first.index <= self.last().index + 1);
        while self.last().index >= first.index {
            let Some(gone) = self.entries.pop_back() else {
                break;
            };
            self.bytes -= weight(&gone);
        }
        self.bytes += new.iter().map(weight).sum::<usize>();
        self.entries.extend(new.iter().cloned());
    }

    pub(super) fn set_hard_state(&mut self, hard_state: HardState) {
        self.hard_state = hard_state;
    }

    /// The group's members as of the newest applied entry.
    #[must_use]
    pub const fn conf_state(&self) -> &ConfState {
        &self.conf_state
    }

    pub(super) fn set_conf_state(&mut self, conf_state: ConfState) {
        self.conf_state = conf_state;
    }

    pub(super) const fn set_removed_at(&mut self, index: u64) {
        self.removed_at = index;
    }

    /// The index of the last entry since the start that has removed a member, or 0.
    #[must_use]
    pub(crate) const fn removed_at(&self) -> u64 {
        self.removed_at
    }

    /// Drops entries up to and including `index` from memory. Returns the new start of the log.
    pub(super) fn compact(&mut self, index: u64) -> LogPosition {
        self.retained.extend_to(self.start);
        while self.entries.front().is_some_and(|entry| entry.index <= index) {
            let Some(gone) = self.entries.pop_front() else {
                break;
            };
            self.bytes -= weight(&gone);
            self.start = LogPosition { index: gone.index, term: gone.term };
            self.retained.extend_to(self.start);
        }
        self.start
    }

    /// Clears the log after installing another replica's checkpoint, which covers everything up to
    /// `position`.
    pub(super) fn reset(&mut self, position: LogPosition, conf_state: ConfState) {
        self.entries.clear();
        self.retained = RetainedLog::default();
        self.bytes = 0;
        self.start = position;
        self.image = Some((position, conf_state.clone()));
        self.conf_state = conf_state;
        self.hard_state.commit = self.hard_state.commit.max(position.index);
        self.hard_state.term = self.hard_state.term.max(position.term);
    }

    pub(super) fn set_image(&mut self, position: LogPosition, conf_state: ConfState) {
        self.image = Some((position, conf_state));
    }

    /// Whether a replica needed a checkpoint and none was new enough. Calling this clears the flag.
    pub(super) fn take_wanted(&self) -> bool {
        self.wanted.replace(false)
    }

    /// The position of the newest entry.
    #[must_use]
    pub fn last(&self) -> LogPosition {
        self.entries
            .back()
            .map_or(self.start, |entry| LogPosition { index: entry.index, term: entry.term })
    }

    /// The index of the first entry in memory.
    #[must_use]
    pub const fn first(&self) -> u64 {
        self.start.index + 1
    }

    /// The indexes of the entries that have left the memory, but may still be in the journal.
    pub(super) fn retained_indexes(&self) -> Range<u64> {
        self.retained.start().unwrap_or(self.start).index + 1..self.first()
    }

    /// Returns the lowest index behind which at most `count` entries with at most `bytes` remain.
    pub(super) fn tail_from(&self, bytes: usize, count: u64) -> u64 {
        let mut left = bytes;
        let mut from = self.last().index;
        for entry in self.entries.iter().rev() {
            let Some(rest) = left.checked_sub(weight(entry)) else {
                break;
            };
            if self.last().index - entry.index >= count {
                break;
            }
            left = rest;
            from = entry.index - 1;
        }
        from
    }

    /// Returns the approximate size of the entries in memory with these indexes, in bytes.
    pub(super) fn bytes_of(&self, indexes: RangeInclusive<u64>) -> usize {
        let in_memory = self.first().max(*indexes.start())..=*indexes.end();
        in_memory.map_while(|index| self.at(index)).map(weight).sum()
    }

    /// Approximate size of all entries, in bytes.
    #[must_use]
    pub const fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn at(&self, index: u64) -> Option<&Entry> {
        let skip = index.checked_sub(self.first())?;
        self.entries.get(usize::try_from(skip).ok()?)
    }
}

fn weight(entry: &Entry) -> usize {
    const FIXED: usize = 128;
    FIXED + entry.data.len()
}

impl Storage for RaftLog {
    fn initial_state(&self) -> raft::Result<RaftState> {
        Ok(RaftState::new(self.hard_state.clone(), self.conf_state.clone()))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        context: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        if context.can_async() && self.retained_indexes().contains(&low) {
            return self.retained.take_page(low);
        }
        if low < self.first() {
            return Err(StorageError::Compacted.into());
        }
        let most = max_size.into().unwrap_or(u64::MAX);
        let mut size = 0_u64;
        let mut found = Vec::new();
        for index in low..high {
            let Some(entry) = self.at(index) else { break };
            size += weight(entry) as u64;
            if size > most && !found.is_empty() {
                break;
            }
            found.push(entry.clone());
        }
        Ok(found)
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        if index == self.start.index {
            return Ok(self.start.term);
        }
        if index < self.start.index {
            return self.retained.term(index).ok_or_else(|| StorageError::Compacted.into());
        }
        self.at(index).map(|entry| entry.term).ok_or_else(|| StorageError::Unavailable.into())
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(self.retained_indexes().start)
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(self.last().index)
    }

    fn snapshot(&self, request_index: u64, to: u64) -> raft::Result<Snapshot> {
        let needed = request_index.max(self.start.index).max(self.removed_at);
        // A replica refuses a checkpoint whose member list does not contain it.
        let fits = |image: &&(LogPosition, ConfState)| {
            let (at, conf) = image;
            at.index >= needed && conf.voters.iter().chain(&conf.learners).any(|id| *id == to)
        };
        let Some((image, conf_state)) = self.image.as_ref().filter(fits) else {
            self.wanted.set(true);
            return Err(StorageError::SnapshotTemporarilyUnavailable.into());
        };
        let mut snapshot = Snapshot::default();
        let metadata = snapshot.mut_metadata();
        metadata.index = image.index;
        metadata.term = image.term;
        metadata.set_conf_state(conf_state.clone());
        Ok(snapshot)
    }
}
