//! Read-ahead: while one committed entry waits for the disk, starts the reads of the next ones.

use std::collections::{BTreeSet, VecDeque};
use std::ops::RangeInclusive;

use raft::eraftpb::Entry;

use super::{Outputs, Replica, decode_batch};
use crate::ids::UserId;
use crate::mailbox::checkpoint::RowRun;
use crate::shard::state::{Batch, State};

/// Number of reads in advance at which a shard stops. More mailboxes could be evicted before their
/// turn, and would delay the reads of other shards.
const READS_MAX: usize = 32;
/// Maximum number of entries that are decoded in advance.
const ENTRIES_MAX: usize = 256;

/// Progress of the read-ahead.
#[derive(Default)]
pub(super) struct ReadAhead {
    /// Index of the newest entry whose reads were requested.
    requested: u64,
    /// Index of the waiting entry for each read in advance.
    reads: VecDeque<u64>,
}

impl ReadAhead {
    /// Requests the reads for the entries after the first one, once for each entry. An entry that
    /// still lacks data at its turn requests it again.
    pub(super) fn request(
        &mut self,
        state: &State,
        committed: &VecDeque<Entry>,
        out: &mut Outputs,
    ) {
        let Some(first) = committed.front() else { return };
        self.reads.retain(|index| *index > first.index);
        let done = committed.partition_point(|entry| entry.index <= self.requested);
        for entry in committed.iter().take(ENTRIES_MAX + 1).skip(done.max(1)) {
            if self.reads.len() >= READS_MAX {
                return;
            }
            match decode_batch(entry) {
                Ok(Some(batch)) => {
                    let count = request_reads(state, &batch, out);
                    self.reads.extend(std::iter::repeat_n(entry.index, count));
                }
                Ok(None) => {}
                // This program cannot read the entries after an unknown level.
                Err(_) => return,
            }
            self.requested = entry.index;
        }
    }
}

impl Replica {
    /// Returns the mailboxes for which the next entry waits, each with its missing runs.
    pub(crate) fn awaited_reads(&self) -> Vec<(UserId, Vec<RowRun>)> {
        let Some(Ok(Some(batch))) = self.committed.front().map(decode_batch) else {
            return Vec::new();
        };
        let cold = self.state.missing(&batch).into_iter().map(|(user, _)| (user, Vec::new()));
        cold.chain(self.state.missing_runs(&batch)).collect()
    }

    /// Returns whether all entries with these indexes are committed and in memory, and none of them
    /// names the mailbox.
    pub(crate) fn leaves(&self, owner: &UserId, mut indexes: RangeInclusive<u64>) -> bool {
        let leaves = |index| {
            let entry = self.log().at(index).filter(|_| index <= self.committed());
            let Some(Ok(batch)) = entry.map(decode_batch) else { return false };
            let mut is_named = false;
            batch.iter().for_each(|it| it.for_each_owner(|user| is_named |= user == owner));
            !is_named
        };
        indexes.all(leaves)
    }

    /// Evicts mailboxes like [`State::evict`], except those of the entry that waits for the disk.
    /// On a slow disk, it could otherwise lose one mailbox while it waits for the next, without end.
    pub(crate) fn evict(&mut self, bytes: usize, keep: impl Fn(&UserId) -> bool) -> usize {
        let mut needed = BTreeSet::new();
        if let Some(Ok(Some(batch))) = self.committed.front().map(decode_batch) {
            batch.for_each_owner(|user| {
                needed.insert(user.clone());
            });
        }
        self.state.evict(bytes, |user| needed.contains(user) || keep(user))
    }
}

/// Requests the mailboxes and runs that a batch lacks. Returns the number of reads.
pub(super) fn request_reads(state: &State, batch: &Batch, out: &mut Outputs) -> usize {
    let (mailboxes, runs) = (state.missing(batch), state.missing_runs(batch));
    let count = mailboxes.len() + runs.len();
    out.missing.extend(mailboxes);
    out.missing_runs.extend(runs);
    count
}
