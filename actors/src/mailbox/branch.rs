//! Branch: tells whether a marked position belongs to this log, or to one that a rollback has lost.

use super::log::{ReadResult, SealedRun};
use super::rules::Mailbox;
use crate::ids::{DeviceId, MessageId, Number};
use crate::message::{Entry, EntryKind, EntryMark, Resume};

/// History to which a position belongs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Branch {
    /// No entry contradicts the position.
    Present,
    /// The log lacks the entry, or has another one under its number.
    Lost,
}

impl Branch {
    /// Compares a mark with the entry that has its number.
    pub(crate) fn of(entry: &Entry, mark: EntryMark) -> Self {
        // The placeholder for a damaged entry has lost its time (`checkpoint/salvage.rs`).
        let is_placeholder = matches!(entry.what, EntryKind::Expired { mid: MessageId(0), .. });
        if entry.mark() == mark || is_placeholder { Self::Present } else { Self::Lost }
    }
}

impl Mailbox {
    /// Returns the branch of a device's position, or the run on disk that has its entry.
    pub(crate) fn branch_of(
        &self,
        device: &DeviceId,
        Resume { n, epoch }: Resume,
        mark: EntryMark,
    ) -> Result<Branch, SealedRun> {
        if epoch != self.epoch || n <= self.log.low() || self.mark(n) == Some(mark) {
            return Ok(Branch::Present);
        }
        if n > self.log.head() {
            return Ok(Branch::Lost);
        }
        match self.log.read(Number(n.0 - 1), 1, 0) {
            ReadResult::Entries(entries) => {
                Ok(entries.first().map_or(Branch::Present, |entry| Branch::of(entry, mark)))
            }
            // This branch has seen the device acknowledge the entry. That spares most logins a read.
            ReadResult::OnDisk(_) if self.device(device).is_some_and(|it| it.acked >= n) => {
                Ok(Branch::Present)
            }
            ReadResult::OnDisk(run) => Err(run),
        }
    }

    /// Returns the mark of the newest entry, or of another one in memory.
    pub(crate) fn mark(&self, n: Number) -> Option<EntryMark> {
        let before = Number(n.0.checked_sub(1)?);
        if n == self.log.head() {
            return Some(EntryMark::of(self.log.newest_at()));
        }
        let ReadResult::Entries(entries) = self.log.read(before, 1, 0) else { return None };
        entries.first().filter(|entry| entry.n == n).map(Entry::mark)
    }
}
