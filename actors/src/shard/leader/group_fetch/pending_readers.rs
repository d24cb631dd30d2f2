//! Pending readers: tracks which group messages are missing, and requests each range once.
//!
//! Requests are derived from the missing ranges. Readers that need the same range share one
//! request.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{Reader, Source};
use crate::ids::{GroupId, Seq, SessionId, ShardId};
use crate::message::Entry;
use crate::packet::{Fetch, Requester};
use crate::router::group_message_cache::MessageRange;
use crate::shard::leader::Output;
use crate::shard::leader::search::has_room;

/// Time without a reply after which a request is repeated. It doubles each time that both sources
/// have been tried, up to 2 s, because each reply carries bodies.
const AGAIN_AFTER: Duration = Duration::from_millis(500);
/// Maximum number of entries held by all pending readers, about 40 MiB. Further readers are
/// refused.
const ENTRIES_MAX: usize = 256 * 1024;

/// Identity of a pending reader. Each one waits for one page or answer at a time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ReaderId {
    /// Session waiting for a page. The flag tells whether the client requested the page itself
    /// (`pull`).
    Page(SessionId, bool),
    /// Sender of a question.
    Question(Requester),
}

/// Pending reader and the page or answer it waits to complete.
pub(super) struct PendingReader {
    pub(super) reader: Reader,
    pub(super) entries: Vec<Entry>,
    pub(super) ranges: Vec<MessageRange>,
    /// Start of the wait; `None` before the next tick.
    pub(super) since: Option<Duration>,
}

/// Request sent for one range of messages.
struct SentFetch {
    ticket: u64,
    source: Source,
    /// Time of the request; `None` before the next tick.
    at: Option<Duration>,
    resends: u32,
}

impl SentFetch {
    const fn new(ticket: u64, source: Source) -> Self {
        Self { ticket, source, at: None, resends: 0 }
    }

    fn is_due(&self, now: Duration) -> bool {
        self.at.is_some_and(|at| now >= at + AGAIN_AFTER * (1 << (self.resends / 2).min(2)))
    }

    /// Sends the request for a range of a group's messages.
    fn send(&self, from: ShardId, group: &GroupId, range: (Seq, Seq), out: &mut Vec<Output>) {
        let (first, last) = range;
        let (ticket, group) = (self.ticket, group.clone());
        out.push(Output::Fetch(Fetch { from, ticket, group, first, last }, self.source));
    }
}

/// Missing messages of one group.
#[derive(Default)]
struct MissingMessages {
    /// Pending readers by the first and last message they need. Of ranges with the same start, the
    /// longest comes first.
    readers: BTreeMap<(Seq, Reverse<Seq>), BTreeSet<ReaderId>>,
    /// Upper bound for the length of all ranges (last minus first message).
    longest: u64,
    sent: BTreeMap<(Seq, Seq), SentFetch>,
}

/// All pending readers.
#[derive(Default)]
pub(in crate::shard::leader) struct PendingReaders {
    last_ticket: u64,
    all: BTreeMap<ReaderId, PendingReader>,
    groups: BTreeMap<GroupId, MissingMessages>,
    entries: usize,
}

impl PendingReaders {
    pub(super) fn contains(&self, id: ReaderId) -> bool {
        self.all.contains_key(&id)
    }

    /// Returns whether a later attachment of a page's session waits for a page of its own.
    pub(super) fn has_newer(&self, reader: &Reader) -> bool {
        match (reader, self.all.get(&reader.id()).map(|pending| &pending.reader)) {
            (Reader::Page(_, read, _), Some(Reader::Page(_, pending, _))) => {
                read.generation < pending.generation
            }
            _ => false,
        }
    }

    /// Returns whether the limits permit another reader that holds this number of entries.
    pub(super) fn has_room(&self, reader: &Reader, entries: usize) -> bool {
        let searches = self.all.values().filter_map(|pending| match &pending.reader {
            Reader::Search(search) => Some(&**search),
            Reader::Page(..) => None,
        });
        let has_too_many = matches!(reader, Reader::Search(new) if !has_room(searches, new));
        !has_too_many && self.entries + entries <= ENTRIES_MAX
    }

    /// Returns the readers that need messages of this group in the received range `came`, or
    /// messages up to `gone`.
    pub(super) fn concerned(
        &self,
        group: &GroupId,
        came: Option<(Seq, Seq)>,
        gone: Seq,
    ) -> BTreeSet<ReaderId> {
        let Some(missing) = self.groups.get(group) else { return BTreeSet::new() };
        let beginning = |from: Seq, to: Seq| {
            missing.readers.range((from, Reverse(Seq(u64::MAX)))..=(to, Reverse(Seq(0))))
        };
        let came = came.into_iter().flat_map(|(first, last)| {
            let reaching = beginning(Seq(first.0.saturating_sub(missing.longest)), last);
            reaching.filter(move |((_, Reverse(end)), _)| *end >= first)
        });
        let gone = beginning(Seq(0), gone);
        came.chain(gone).flat_map(|(_, ids)| ids).copied().collect()
    }

    /// Drops the pending pages of a session's attachment that has ended.
    pub(super) fn detach(&mut self, session: SessionId, generation: u32) {
        for pull in [false, true] {
            let id = ReaderId::Page(session, pull);
            if let Some(PendingReader { reader: Reader::Page(_, read, _), .. }) = self.all.get(&id)
                && read.generation <= generation
            {
                drop(self.take(id));
            }
        }
    }

    /// Adds a reader, replacing its previous entry.
    pub(super) fn put(&mut self, id: ReaderId, pending: PendingReader) {
        drop(self.take(id));
        for (group, first, last) in &pending.ranges {
            let missing = self.groups.entry(group.clone()).or_default();
            missing.readers.entry((*first, Reverse(*last))).or_default().insert(id);
            missing.longest = missing.longest.max(last.0.saturating_sub(first.0));
        }
        self.entries += pending.entries.len();
        self.all.insert(id, pending);
    }

    /// Removes a reader, for good or before `put` adds it again with fewer missing messages.
    pub(super) fn take(&mut self, id: ReaderId) -> Option<PendingReader> {
        let pending = self.all.remove(&id)?;
        self.entries -= pending.entries.len();
        for (group, first, last) in &pending.ranges {
            let Some(missing) = self.groups.get_mut(group) else { continue };
            let range = (*first, Reverse(*last));
            let Some(ids) = missing.readers.get_mut(&range) else { continue };
            ids.remove(&id);
            if ids.is_empty() {
                missing.readers.remove(&range);
            }
            if missing.readers.is_empty() {
                missing.longest = 0;
            }
        }
        Some(pending)
    }

    /// Requests the group's missing ranges that have no request yet, and drops requests for ranges
    /// that are not needed.
    pub(super) fn fetch_missing(&mut self, from: ShardId, group: &GroupId, out: &mut Vec<Output>) {
        let Some(missing) = self.groups.get_mut(group) else { return };
        let mut outer: Vec<(Seq, Seq)> = Vec::new();
        for (first, Reverse(last)) in missing.readers.keys() {
            // A range inside another one is covered by the same request.
            if outer.last().is_none_or(|(_, covered)| last > covered) {
                outer.push((*first, *last));
            }
        }
        missing.sent.retain(|range, _| outer.binary_search(range).is_ok());
        if missing.sent.len() == outer.len() {
            return;
        }
        for range in outer {
            if missing.sent.contains_key(&range) {
                continue;
            }
            self.last_ticket += 1;
            let sent = SentFetch::new(self.last_ticket, Source::Nearest);
            sent.send(from, group, range, out);
            missing.sent.insert(range, sent);
        }
    }

    /// Asks the leader if a reply from the nearest replica left its range missing: that replica
    /// does not have the messages.
    pub(super) fn fetch_from_leader(
        &mut self,
        from: ShardId,
        group: &GroupId,
        ticket: u64,
        out: &mut Vec<Output>,
    ) {
        let Some(missing) = self.groups.get_mut(group) else { return };
        let mut sent = missing.sent.iter_mut();
        if let Some((range, sent)) = sent.find(|(_, sent)| sent.ticket == ticket)
            && sent.source == Source::Nearest
        {
            self.last_ticket += 1;
            *sent = SentFetch::new(self.last_ticket, Source::Leader);
            sent.send(from, group, *range, out);
        }
    }

    /// Repeats unanswered requests, alternating between the nearest replica and the leader: either
    /// may be missing.
    pub(super) fn retry(&mut self, from: ShardId, now: Duration, out: &mut Vec<Output>) {
        self.groups.retain(|_, missing| !missing.readers.is_empty());
        let is_due = |sent: &SentFetch| sent.is_due(now);
        let due = self.groups.iter().filter(|(_, missing)| missing.sent.values().any(is_due));
        let due: Vec<GroupId> = due.map(|(group, _)| group.clone()).collect();
        // The reader may be gone, while ranges inside its range are still needed.
        due.iter().for_each(|group| self.fetch_missing(from, group, out));
        for (group, missing) in &mut self.groups {
            for (range, sent) in &mut missing.sent {
                sent.at.get_or_insert(now);
                if !sent.is_due(now) {
                    continue;
                }
                sent.source = match sent.source {
                    Source::Nearest => Source::Leader,
                    Source::Leader => Source::Nearest,
                };
                (sent.at, sent.resends) = (Some(now), sent.resends + 1);
                sent.send(from, group, *range, out);
            }
        }
    }

    /// Returns the readers that have waited too long.
    pub(super) fn overdue(&mut self, now: Duration) -> Vec<ReaderId> {
        let mut overdue = Vec::new();
        for (id, pending) in &mut self.all {
            let since = *pending.since.get_or_insert(now);
            if pending.reader.wait_max().is_some_and(|most| now >= since + most) {
                overdue.push(*id);
            }
        }
        overdue
    }

    /// Panics if an invariant is broken.
    #[cfg(test)]
    pub(super) fn check(&self) {
        assert_eq!(self.entries, self.all.values().map(|pending| pending.entries.len()).sum());
        for (group, missing) in &self.groups {
            for ((first, Reverse(last)), ids) in &missing.readers {
                let range = (group.clone(), *first, *last);
                assert!(last.0 - first.0 <= missing.longest && !ids.is_empty());
                assert!(ids.iter().all(|id| self.all[id].ranges.contains(&range)));
            }
        }
        for (id, pending) in &self.all {
            for (group, first, last) in &pending.ranges {
                let missing = &self.groups[group].readers;
                assert!(
                    missing[&(*first, Reverse(*last))].contains(id),
                    "each reader is listed under the messages that it needs"
                );
                let mut sent = self.groups[group].sent.range(..=(*first, Seq(u64::MAX))).rev();
                assert!(sent.any(|((_, to), _)| last <= to), "each missing message is requested");
            }
        }
    }
}
