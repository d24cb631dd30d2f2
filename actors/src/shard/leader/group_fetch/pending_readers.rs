//! Pending readers: tracks which group messages are missing, and requests each range once. Pure.
//!
//! Requests are derived from the missing ranges. Readers that need the same range share one
//! request.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{Lacking, Source};
use crate::ids::{GroupId, Seq, SessionId, ShardId};
use crate::message::Entry;
use crate::packet::Fetch;
use crate::router::group_messages::Wanted;

/// Time without a reply after which a request is repeated.
const AGAIN_AFTER: Duration = Duration::from_millis(500);
/// Maximum number of entries held by all pending readers, about 40 MiB. Further readers are
/// refused.
const ENTRIES_MAX: usize = 256 * 1024;

/// Identity of a pending reader. Each one waits for one page or answer at a time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Whom {
    /// Session waiting for a page. The flag tells whether the client requested the page itself
    /// (`pull`).
    Session(SessionId, bool),
    /// Session and request number of a question.
    Asker(SessionId, u32),
}

/// Pending reader and the page or answer it waits to complete.
pub(super) struct Waiting {
    pub(super) lacking: Lacking,
    pub(super) entries: Vec<Entry>,
    pub(super) wanted: Vec<Wanted>,
    /// Start of the wait; `None` before the next tick.
    pub(super) since: Option<Duration>,
}

/// Request sent for one range of messages.
struct Asked {
    ticket: u64,
    source: Source,
    /// Time of the request; `None` before the next tick.
    at: Option<Duration>,
}

impl Asked {
    /// Sends the request for a range of a group's messages.
    fn tell(
        &self,
        from: ShardId,
        group: &GroupId,
        (first, last): (Seq, Seq),
        ask: &mut impl FnMut(Fetch, Source),
    ) {
        let (ticket, group) = (self.ticket, group.clone());
        ask(Fetch { from, ticket, group, first, last }, self.source);
    }
}

/// Missing messages of one group.
#[derive(Default)]
struct Of {
    /// Pending readers by the first and last message they need. Of ranges with the same start, the
    /// longest comes first.
    waiting: BTreeMap<(Seq, Reverse<Seq>), BTreeSet<Whom>>,
    /// Upper bound for the length of all ranges (last minus first message).
    longest: u64,
    asked: BTreeMap<(Seq, Seq), Asked>,
}

/// All pending readers.
#[derive(Default)]
pub(super) struct Waiters {
    tickets: u64,
    all: BTreeMap<Whom, Waiting>,
    groups: BTreeMap<GroupId, Of>,
    entries: usize,
}

impl Waiters {
    pub(super) fn waits(&self, whom: Whom) -> bool {
        self.all.contains_key(&whom)
    }

    /// Returns the number of pending questions.
    pub(super) fn askers(&self) -> usize {
        let asks = |whom: &&Whom| matches!(whom, Whom::Asker(..));
        self.all.keys().filter(asks).count()
    }

    pub(super) const fn has_room(&self, entries: usize) -> bool {
        self.entries + entries <= ENTRIES_MAX
    }

    /// Returns the readers that need messages of this group in the received range `came`, or
    /// messages up to `gone`.
    pub(super) fn concerned(
        &self,
        group: &GroupId,
        came: Option<(Seq, Seq)>,
        gone: Seq,
    ) -> BTreeSet<Whom> {
        let Some(of) = self.groups.get(group) else { return BTreeSet::new() };
        let beginning = |from: Seq, to: Seq| {
            of.waiting.range((from, Reverse(Seq(u64::MAX)))..=(to, Reverse(Seq(0))))
        };
        let came = came.into_iter().flat_map(|(first, last)| {
            let reaching = beginning(Seq(first.0.saturating_sub(of.longest)), last);
            reaching.filter(move |((_, Reverse(end)), _)| *end >= first)
        });
        let gone = beginning(Seq(0), gone);
        came.chain(gone).flat_map(|(_, whoms)| whoms).copied().collect()
    }

    pub(super) fn get(&self, whom: Whom) -> Option<&Waiting> {
        self.all.get(&whom)
    }

    /// Adds a reader, replacing its previous entry.
    pub(super) fn put(&mut self, whom: Whom, waiting: Waiting) {
        drop(self.take(whom));
        for (group, first, last) in &waiting.wanted {
            let of = self.groups.entry(group.clone()).or_default();
            of.waiting.entry((*first, Reverse(*last))).or_default().insert(whom);
            of.longest = of.longest.max(last.0.saturating_sub(first.0));
        }
        self.entries += waiting.entries.len();
        self.all.insert(whom, waiting);
    }

    /// Removes a reader, for good or before `put` adds it again with fewer missing messages.
    pub(super) fn take(&mut self, whom: Whom) -> Option<Waiting> {
        let waiting = self.all.remove(&whom)?;
        self.entries -= waiting.entries.len();
        for (group, first, last) in &waiting.wanted {
            let Some(of) = self.groups.get_mut(group) else { continue };
            let range = (*first, Reverse(*last));
            let Some(whoms) = of.waiting.get_mut(&range) else { continue };
            whoms.remove(&whom);
            if whoms.is_empty() {
                of.waiting.remove(&range);
            }
            if of.waiting.is_empty() {
                of.longest = 0;
            }
        }
        Some(waiting)
    }

    /// Requests the group's missing ranges that have no request yet, and drops requests for ranges
    /// that are not needed.
    pub(super) fn ask(
        &mut self,
        from: ShardId,
        group: &GroupId,
        ask: &mut impl FnMut(Fetch, Source),
    ) {
        let Some(of) = self.groups.get_mut(group) else { return };
        let mut outer: Vec<(Seq, Seq)> = Vec::new();
        for (first, Reverse(last)) in of.waiting.keys() {
            // A range inside another one is covered by the same request.
            if outer.last().is_none_or(|(_, covered)| last > covered) {
                outer.push((*first, *last));
            }
        }
        of.asked.retain(|range, _| outer.binary_search(range).is_ok());
        if of.asked.len() == outer.len() {
            return;
        }
        for range in outer {
            if of.asked.contains_key(&range) {
                continue;
            }
            self.tickets += 1;
            let asked = Asked { ticket: self.tickets, source: Source::Nearest, at: None };
            asked.tell(from, group, range, ask);
            of.asked.insert(range, asked);
        }
    }

    /// Asks the leader if a reply from the nearest replica left its range missing: that replica
    /// does not have the messages.
    pub(super) fn ask_leader_instead(
        &mut self,
        from: ShardId,
        (group, ticket): (&GroupId, u64),
        ask: &mut impl FnMut(Fetch, Source),
    ) {
        let Some(of) = self.groups.get_mut(group) else { return };
        let mut asked = of.asked.iter_mut();
        if let Some((range, asked)) = asked.find(|(_, asked)| asked.ticket == ticket)
            && asked.source == Source::Nearest
        {
            self.tickets += 1;
            *asked = Asked { ticket: self.tickets, source: Source::Leader, at: None };
            asked.tell(from, group, *range, ask);
        }
    }

    /// Repeats unanswered requests, alternating between the nearest replica and the leader: either
    /// may be missing.
    pub(super) fn again(
        &mut self,
        from: ShardId,
        now: Duration,
        ask: &mut impl FnMut(Fetch, Source),
    ) {
        self.groups.retain(|_, of| !of.waiting.is_empty());
        let is_due = |asked: &Asked| asked.at.is_some_and(|at| now >= at + AGAIN_AFTER);
        let due = self.groups.iter().filter(|(_, of)| of.asked.values().any(is_due));
        let due: Vec<GroupId> = due.map(|(group, _)| group.clone()).collect();
        // The reader may be gone, while ranges inside its range are still needed.
        due.iter().for_each(|group| self.ask(from, group, ask));
        for (group, of) in &mut self.groups {
            for (range, asked) in &mut of.asked {
                let at = *asked.at.get_or_insert(now);
                if now < at + AGAIN_AFTER {
                    continue;
                }
                asked.source = match asked.source {
                    Source::Nearest => Source::Leader,
                    Source::Leader => Source::Nearest,
                };
                asked.at = Some(now);
                asked.tell(from, group, *range, ask);
            }
        }
    }

    /// Returns the readers that have waited longer than `most` allows for them.
    pub(super) fn overdue(
        &mut self,
        now: Duration,
        most: impl Fn(&Lacking) -> Option<Duration>,
    ) -> Vec<Whom> {
        let mut overdue = Vec::new();
        for (whom, waiting) in &mut self.all {
            let since = *waiting.since.get_or_insert(now);
            if most(&waiting.lacking).is_some_and(|most| now >= since + most) {
                overdue.push(*whom);
            }
        }
        overdue
    }

    /// Panics if an invariant is broken.
    #[cfg(test)]
    pub(super) fn check(&self) {
        assert_eq!(self.entries, self.all.values().map(|waiting| waiting.entries.len()).sum());
        for (group, of) in &self.groups {
            for ((first, Reverse(last)), whoms) in &of.waiting {
                let range = (group.clone(), *first, *last);
                assert!(last.0 - first.0 <= of.longest && !whoms.is_empty());
                assert!(whoms.iter().all(|whom| self.all[whom].wanted.contains(&range)));
            }
        }
        for (whom, waiting) in &self.all {
            for (group, first, last) in &waiting.wanted {
                let of = &self.groups[group].waiting;
                assert!(
                    of[&(*first, Reverse(*last))].contains(whom),
                    "each reader is listed under the messages that it needs"
                );
                let mut asked = self.groups[group].asked.keys();
                assert!(
                    asked.any(|(from, to)| from <= first && last <= to),
                    "each missing message is requested"
                );
            }
        }
    }
}
