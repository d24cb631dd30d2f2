//! Run copy: rebuilds a damaged sealed run from the rows of other replicas.
//!
//! Replicas agree on the numbers of rows, but can divide their logs into different runs. So a log
//! run is collected entry by entry. Runs of the ledger and of `cid`s have a fixed number of rows,
//! and are taken whole.

use super::rows::List;
use super::{CheckpointIndex, RowRun, entries, log_key, owner_of, run_key};
use crate::codec;
use crate::ids::{Number, UserId};
use crate::mailbox::log::{ReadResult, SealedRun};
use crate::mailbox::rules::Mailbox;
use crate::message::Entry;

/// Approximate size of the entries that a replica sends from its memory at a time, in bytes.
const PAGE_BYTES: usize = 16 * 1024;

/// Decoded key of a run that is read on demand.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RunKey {
    pub(crate) owner: UserId,
    list: List,
    first: u64,
}

/// Place of requested rows on the replica that is asked.
pub(crate) enum RowSource {
    /// The encoded rows.
    Memory(Vec<u8>),
    /// Key of the run that contains the first of them.
    Disk(Vec<u8>),
}

/// Unfinished copy of a sealed run.
pub(crate) enum RunCopy {
    Log { run: SealedRun, entries: Vec<Entry> },
    Rows { run: RowRun, count: u64 },
}

impl RunKey {
    pub(crate) fn parse(key: &[u8]) -> Option<Self> {
        let (owner, first) = (owner_of(key)?, u64::from_be_bytes(*key.last_chunk()?));
        let mut lists = [List::Log, List::Ledger, List::Cids].into_iter();
        let list = lists.find(|list| run_key(&owner, *list, first) == key)?;
        Some(Self { owner, list, first })
    }

    /// Describes the run for an operator.
    pub(crate) fn describe(&self) -> String {
        let Self { owner, list, first } = self;
        match list {
            List::Log => format!("a run of messages of {owner}, from entry {first}"),
            _ => format!("a run of deduplication records of {owner}"),
        }
    }

    /// Finds the rows that another replica needs for its copy of this run.
    pub(crate) fn source(&self, mailbox: &Mailbox, after: Number) -> RowSource {
        if self.list != List::Log {
            return RowSource::Disk(run_key(&self.owner, self.list, self.first));
        }
        let after = after.min(mailbox.log.head());
        if let ReadResult::OnDisk(run) = mailbox.log.read(after, 1, 0) {
            return RowSource::Disk(log_key(&self.owner, run));
        }
        let mut rest = mailbox.log.warm.iter().skip_while(|entry| entry.last() <= after);
        let mut bytes = Vec::new();
        while let Some(entry) = rest.next().filter(|_| bytes.len() < PAGE_BYTES) {
            codec::append(&mut bytes, entry);
        }
        RowSource::Memory(bytes)
    }
}

impl RunCopy {
    /// Begins a copy. Returns `None` unless the run is sealed in this mailbox.
    pub(crate) fn begin(key: &RunKey, mailbox: &Mailbox, stored: &CheckpointIndex) -> Option<Self> {
        let run = match key.list {
            List::Ledger => RowRun::Ledger(key.first),
            List::Cids => RowRun::Cids(key.first),
            _ => {
                let run = *mailbox.log.sealed.iter().find(|run| run.first.0 == key.first)?;
                return Some(Self::Log { run, entries: Vec::new() });
            }
        };
        let (first, last) =
            stored.lists.get(key.list).sealed.iter().find(|it| it.0 == key.first)?;
        Some(Self::Rows { run, count: last + 1 - first })
    }

    /// Returns the log entry after which the copy continues. Dropped entries are left out.
    pub(crate) fn position(&self, mailbox: &Mailbox) -> Number {
        let Self::Log { run, entries } = self else { return Number(0) };
        let before = Number(run.first.0.saturating_sub(1));
        entries.last().map_or(before, Entry::last).max(mailbox.log.low())
    }

    /// Adds the rows of a peer, as far as they continue the copy. Returns the value of the run once
    /// it is complete.
    pub(crate) fn add(&mut self, mailbox: &Mailbox, bytes: &[u8]) -> Option<Vec<u8>> {
        let mut position = self.position(mailbox);
        let (run, copied) = match self {
            Self::Log { run, entries } => (run, entries),
            Self::Rows { run, count } => {
                return (mailbox.count_rows(*run, bytes)? as u64 == *count).then(|| bytes.to_vec());
            }
        };
        for entry in entries(bytes).ok()? {
            let fits = |entry: &Entry| entry.n == position.next() && entry.last() <= run.last;
            if let Some(entry) = entry.after(position).filter(fits) {
                position = entry.last();
                copied.push(entry);
            }
        }
        if position < run.last {
            return None;
        }
        // The peer may not have purged its run yet. Erasures of dropped entries are forgotten.
        copied.retain(|entry| entry.last() > mailbox.log.low());
        mailbox.hide_erased(copied);
        Some(codec::collect(|bytes| copied.iter().for_each(|entry| codec::append(bytes, entry))))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use super::*;
    use crate::ids::{Epoch, GroupId, Kind, MessageId, Seq, Timestamp};
    use crate::mailbox::checkpoint::{evict, save, sealed_to};
    use crate::message::{Content, EntryKind, Extra};

    struct Replica(Mailbox, CheckpointIndex, BTreeMap<Vec<u8>, Vec<u8>>);

    fn bob() -> UserId {
        UserId::parse("bob").unwrap()
    }

    fn entry(n: u64) -> Entry {
        let (kind, body) = (Kind::parse("text").unwrap(), format!("{n:.>2100}").into());
        let content = Arc::new(Content { kind, body, reply_to: None, extra: Extra::None });
        let (group, mid, at) = (GroupId::parse("club").unwrap(), MessageId(n.into()), Timestamp(n));
        let device = crate::ids::DeviceId::parse("phone").unwrap();
        let what =
            EntryKind::GroupMessage { group, from: bob(), device, mid, seq: Seq(n), at, content };
        Entry { n: Number(n), at, what }
    }

    /// Returns a log of 18 entries in runs of eight, which begin after `dropped` entries.
    fn replica(dropped: u64) -> Replica {
        let (mut mailbox, mut stored) = (Mailbox::new(bob(), Epoch(1)), CheckpointIndex::default());
        (1..=18).for_each(|n| mailbox.log.push(entry(n)));
        mailbox.log.drop_to(Number(dropped));
        let disk = save(&mut mailbox, &mut stored, crate::level::NEWEST).puts.into_iter().collect();
        let sealed = sealed_to(&mailbox);
        evict(&mut mailbox, sealed);
        Replica(mailbox, stored, disk)
    }

    fn copy(own: &Replica, first: u64, peer: &Replica) -> Option<Vec<Entry>> {
        let key = RunKey::parse(&run_key(&bob(), List::Log, first)).unwrap();
        let mut copy = RunCopy::begin(&key, &own.0, &own.1)?;
        let value = (0..3).find_map(|_| match key.source(&peer.0, copy.position(&own.0)) {
            RowSource::Memory(bytes) => copy.add(&own.0, &bytes),
            RowSource::Disk(key) => copy.add(&own.0, &peer.2[&key]),
        });
        value.map(|value| entries(&value).unwrap())
    }

    #[test]
    fn a_run_is_collected_from_other_runs_and_from_memory() {
        let (own, peer) = (replica(0), replica(3));
        assert_eq!(copy(&own, 9, &peer), Some((9..=16).map(entry).collect()));
        assert_eq!(copy(&own, 1, &peer), None, "the peer lacks the first entries");
        assert_eq!(copy(&own, 17, &peer), None, "this run is open");
    }

    #[test]
    fn a_copy_has_no_erased_or_dropped_text_and_can_be_purged() {
        let mut own = replica(0);
        own.0.log.drop_to(Number(2));
        own.0.erasures.push(MessageId(5), Number(18));
        let mut expected: Vec<Entry> = (3..=8).map(entry).collect();
        expected[2].what.erase();
        assert_eq!(copy(&own, 1, &replica(0)).as_ref(), Some(&expected));
        let run = SealedRun { first: Number(1), last: Number(8) };
        assert!(own.0.purge_run(run, &expected, Timestamp(0)).is_some());
    }
}
