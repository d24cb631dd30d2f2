//! Purge: removes erased content from the log, and finds messages whose time is over.
//!
//! Entries in memory change at once. A run on disk is read, changed, and written with the next
//! checkpoint. Replicas may do that at different times, because they do not keep the same entries
//! in memory. Readers never notice, because `Mailbox::hide_erased` hides the content anyway.

use std::collections::BTreeMap;

use crate::codec;
use crate::ids::{Conversation, MessageId, Number, Timestamp};
use crate::lazy_box::Empty;
use crate::mailbox::log::{Log, SealedRun};
use crate::mailbox::rules::Mailbox;
use crate::message::{Entry, EntryKind, ErasureTarget};

/// Parts of a log whose content must be removed, and the times at which that is due.
#[derive(Debug, Clone, Default)]
pub(in crate::mailbox) struct PurgeSchedule {
    /// Runs on disk to read, by their first entry. The time is that at which the first message in
    /// the run disappears. `ERASED` stands for a run that may contain erased messages.
    runs: BTreeMap<Number, Timestamp>,
    /// Time at which the first of the other messages disappears.
    open: Option<Timestamp>,
    /// Changed runs for the next checkpoint.
    changed: Vec<(SealedRun, Vec<u8>)>,
}

const ERASED: Timestamp = Timestamp(0);

impl PurgeSchedule {
    /// Restores the schedule from its stored runs and the log's entries in memory.
    pub(in crate::mailbox) fn restore<'a>(
        runs: BTreeMap<Number, Timestamp>,
        open: impl IntoIterator<Item = &'a Entry>,
    ) -> Self {
        Self { runs, open: first_end(open), changed: Vec::new() }
    }

    /// Returns the runs to read, for a checkpoint.
    pub(in crate::mailbox) const fn runs(&self) -> &BTreeMap<Number, Timestamp> {
        &self.runs
    }

    /// Records a new message that will disappear at `end`.
    pub(in crate::mailbox) fn pushed(&mut self, end: Timestamp) {
        self.open = self.open.into_iter().chain([end]).min();
    }

    /// Removes a run that is deleted, or has nothing left to purge.
    pub(in crate::mailbox) fn forget_run(&mut self, run: SealedRun) {
        self.runs.remove(&run.first);
    }

    /// Returns the changed runs, for a checkpoint.
    pub(in crate::mailbox) fn take_changed(&mut self) -> Vec<(SealedRun, Vec<u8>)> {
        std::mem::take(&mut self.changed)
    }

    /// Returns the time at which the first message disappears.
    fn next_end(&self) -> Option<Timestamp> {
        self.runs.values().copied().filter(|end| *end != ERASED).chain(self.open).min()
    }

    /// Returns the first entry of each run that is due at `now`.
    fn due(&self, now: Timestamp) -> impl Iterator<Item = Number> {
        self.runs.iter().filter(move |(_, due)| **due <= now).map(|(first, _)| *first)
    }
}

impl Empty for PurgeSchedule {
    const EMPTY: &'static Self = &Self { runs: BTreeMap::new(), open: None, changed: Vec::new() };

    fn is_unused(&self) -> bool {
        self.runs.is_empty() && self.open.is_none() && self.changed.is_empty()
    }
}

/// Returns the time at which the first of these messages disappears.
fn first_end<'a>(entries: impl IntoIterator<Item = &'a Entry>) -> Option<Timestamp> {
    entries.into_iter().filter_map(Entry::ends).min()
}

impl Log {
    /// Removes the content of a message from memory.
    pub(in crate::mailbox) fn erase(&mut self, mid: MessageId) {
        for entry in self.warm.iter_mut().filter(|entry| entry.what.mid() == Some(mid)) {
            self.warm_bytes -= entry.weight();
            entry.what.erase();
            self.warm_bytes += entry.weight();
            self.has_erased = true;
        }
        self.note_removal();
    }

    /// Updates the time at which the first message outside of the sealed runs disappears, after
    /// entries were sealed, dropped or erased.
    pub(in crate::mailbox) fn note_removal(&mut self) {
        if self.purge.open.is_some() {
            self.purge.open = first_end(self.unsealed());
        }
    }

    /// Schedules the purge of the runs that contain entries from `from` to `to`.
    pub(in crate::mailbox) fn schedule_purge(&mut self, from: Number, to: Number) {
        let runs = self.sealed.iter().filter(|run| run.first <= to && run.last >= from);
        self.purge.runs.extend(runs.map(|run| (run.first, ERASED)));
    }

    /// Records a run that a checkpoint seals. Its entries are still in memory.
    pub(in crate::mailbox) fn seal(&mut self, run: SealedRun) {
        let skip = self.warm.partition_point(|entry| entry.last() < run.first);
        let entries = self.warm.range(skip..).take_while(|entry| entry.n <= run.last);
        if let Some(end) = first_end(entries) {
            self.purge.runs.insert(run.first, end);
        }
        self.sealed.push_back(run);
    }
}

impl Mailbox {
    /// Returns the time at which the first message disappears.
    #[must_use]
    pub(crate) fn next_end(&self) -> Option<Timestamp> {
        self.log.purge.next_end()
    }

    /// Returns the messages in memory whose time is over.
    #[must_use]
    pub fn ended(&self, now: Timestamp) -> Vec<ErasureTarget> {
        self.ended_in(&self.log.warm, now)
    }

    fn ended_in<'a>(
        &self,
        entries: impl IntoIterator<Item = &'a Entry>,
        now: Timestamp,
    ) -> Vec<ErasureTarget> {
        let over = entries.into_iter().filter(|entry| entry.ends().is_some_and(|end| end <= now));
        let ended = over.filter_map(|entry| {
            let (conv, mid, seq) = match &entry.what {
                EntryKind::Message { from, mid, seq, .. } => {
                    (Conversation::User(from.clone()), *mid, *seq)
                }
                EntryKind::Sent { conv, mid, seq, .. } => (conv.clone(), *mid, *seq),
                EntryKind::GroupMessage { group, mid, seq, .. } => {
                    (Conversation::Group(group.clone()), *mid, *seq)
                }
                _ => return None,
            };
            Some(ErasureTarget { conv, mid, seq })
        });
        ended.filter(|ended| !self.erasures.contains(ended.mid)).collect()
    }

    /// Returns a run on disk that may contain erased messages, or messages whose time is over at
    /// `now`. Without `now`, only the former.
    #[must_use]
    pub(crate) fn run_to_purge(&self, now: Option<Timestamp>) -> Option<SealedRun> {
        self.runs_to_purge(now).next()
    }

    pub(crate) fn runs_to_purge(&self, now: Option<Timestamp>) -> impl Iterator<Item = SealedRun> {
        let due = self.log.purge.due(now.unwrap_or(ERASED));
        due.filter_map(|first| self.log.sealed.iter().find(|run| run.first == first)).copied()
    }

    /// Removes the content of erased messages from a run that was read from disk. The next
    /// checkpoint writes the run. Returns the messages whose time is over, or `None` if the run was
    /// deleted meanwhile.
    pub(crate) fn purge_run(
        &mut self,
        run: SealedRun,
        entries: &[Entry],
        now: Timestamp,
    ) -> Option<Vec<ErasureTarget>> {
        // A repaired run lacks the entries that were dropped before the repair.
        let starts = run.first..=run.first.max(self.log.low().next());
        let is_complete = entries.first().is_some_and(|entry| starts.contains(&entry.n))
            && entries.last().map(Entry::last) == Some(run.last);
        if !self.log.sealed.contains(&run) || !is_complete {
            return None;
        }
        let mut purged = entries.to_vec();
        self.hide_erased(&mut purged);
        match first_end(&purged) {
            Some(end) => drop(self.log.purge.runs.insert(run.first, end)),
            None => self.log.purge.forget_run(run),
        }
        if purged != entries {
            let mut bytes = Vec::new();
            purged.iter().for_each(|entry| codec::append(&mut bytes, entry));
            self.log.purge.changed.push((run, bytes));
        }
        Some(self.ended_in(&purged, now))
    }
}
