//! Group message cache: recent messages of large groups, for delivery to their members.
//!
//! The mailboxes of a large group's members hold only references to messages
//! (`EntryKind::Referred`). The leader of the group's shard sends each message once to every node
//! that leads shards of members. It arrives there before the references do. A message that is
//! missing here is fetched from a replica of the group's shard and then cached, because other
//! members will need it, too.
//!
//! All shard workers of a node share this cache in memory. Losing it only costs fetches.
//! `shard::leader::group_fetch` describes the whole feature.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::ids::{Conversation, GroupId, Seq};
use crate::message::{Entry, EntryKind};
use crate::mutant::{Mutant, is_planted};
use crate::user::rules::Input;

/// Approximate size limit of the cache, in bytes per node.
const BYTES_MAX: usize = 16 * 1024 * 1024;

type CacheGeneration = BTreeMap<GroupId, BTreeMap<Seq, EntryKind>>;

/// A range of consecutive group messages to fetch: group, first, last.
pub(crate) type MessageRange = (GroupId, Seq, Seq);

/// The cache handle. Clones share one cache.
#[derive(Debug, Clone, Default)]
pub struct GroupMessageCache(Arc<Mutex<CachedMessages>>);

/// Two generations of cached messages. When the new one reaches half of `BYTES_MAX`, it replaces
/// the old one, whose messages are dropped.
#[derive(Debug, Default)]
struct CachedMessages {
    new: CacheGeneration,
    old: CacheGeneration,
    bytes: usize,
}

impl GroupMessageCache {
    fn lock(&self) -> MutexGuard<'_, CachedMessages> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds group messages to the cache. Ignores all other entries.
    pub fn put<'a>(&self, posts: impl IntoIterator<Item = &'a Entry>) {
        let mut cache = self.lock();
        for post in posts {
            let EntryKind::GroupMessage { group, seq, .. } = &post.what else { continue };
            if cache.bytes >= BYTES_MAX / 2 {
                (cache.old, cache.bytes) = (std::mem::take(&mut cache.new), 0);
            }
            let known = match cache.new.get_mut(group) {
                Some(known) => known,
                None => cache.new.entry(group.clone()).or_default(),
            };
            if known.insert(*seq, post.what.clone()).is_none() {
                cache.bytes += post.weight();
            }
        }
    }

    /// Removes the content of a group message, if this entry reports its erasure.
    pub fn erase(&self, what: &EntryKind) {
        let EntryKind::Erased { conv: Conversation::Group(group), seq, .. } = what else { return };
        let mut cache = self.lock();
        let CachedMessages { new, old, .. } = &mut *cache;
        for generation in [new, old] {
            let message = generation.get_mut(group).and_then(|known| known.get_mut(seq));
            message.into_iter().for_each(EntryKind::erase);
        }
    }

    /// Replaces references by the messages themselves, where those are cached.
    pub fn fill(&self, entries: &mut [Entry]) {
        if !entries.iter().any(is_reference) {
            return;
        }
        let cache = self.lock();
        for entry in entries {
            if let Some((group, seq, _)) = entry.what.reference()
                && let Some(post) = cache.find(group, seq)
            {
                entry.what = post.clone();
            }
        }
    }

    /// Converts new log entries into inputs for the `User` actor of a connected user. The entries
    /// end before the first reference that is not cached. If any are left out, a `Grown` input
    /// tells the actor that the log continues.
    pub(crate) fn user_inputs(&self, entries: Vec<Entry>) -> impl Iterator<Item = Input> + use<> {
        let head = entries.last().map(Entry::last);
        let (entries, more) = self.complete_prefix(entries);
        let grown = head.filter(|_| more).map(|head| Input::Grown { head });
        head.map(|_| Input::Logged { entries }).into_iter().chain(grown)
    }

    /// Expands combined entries into single ones and fills in cached messages. Returns the entries
    /// before the first missing message, and whether any were left out.
    fn complete_prefix(&self, entries: Vec<Entry>) -> (Vec<Entry>, bool) {
        if !entries.iter().any(is_reference) {
            return (entries, false);
        }
        let mut entries: Vec<Entry> = entries.into_iter().flat_map(Entry::each).collect();
        self.fill(&mut entries);
        let Some(whole) = entries.iter().position(is_reference) else { return (entries, false) };
        entries.truncate(whole);
        (entries, true)
    }
}

/// Whether an entry holds only a reference to a group message.
#[must_use]
pub(crate) const fn is_reference(entry: &Entry) -> bool {
    entry.what.reference().is_some()
}

/// Returns the ranges of messages to fetch for these references. Short gaps between two references
/// are included: they are mostly the reader's own messages.
#[must_use]
pub(crate) fn missing_ranges(entries: &[Entry]) -> Vec<MessageRange> {
    const BETWEEN: u64 = 8;
    let mut ranges: Vec<MessageRange> = Vec::new();
    let mut newest: BTreeMap<&GroupId, usize> = BTreeMap::new();
    for entry in entries {
        let Some((group, seq, _)) = entry.what.reference() else { continue };
        let known = newest.get(group).and_then(|at| ranges.get_mut(*at));
        match known {
            Some((_, _, last)) if *last < seq && seq.0 - last.0 <= BETWEEN => *last = seq,
            _ => {
                newest.insert(group, ranges.len());
                ranges.push((group.clone(), seq, seq));
            }
        }
    }
    ranges
}

impl CachedMessages {
    fn find(&self, group: &GroupId, seq: Seq) -> Option<&EntryKind> {
        let on = |generation: &'_ CacheGeneration| {
            generation.get(group).is_some_and(|known| known.contains_key(&seq))
        };
        let generation = if on(&self.new) { &self.new } else { &self.old };
        let known = generation.get(group)?;
        let other = is_planted(Mutant::FetchesNext).then(|| known.get(&seq.next())).flatten();
        other.or_else(|| known.get(&seq))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{DeviceId, Kind, MessageId, Number, Timestamp, UserId};
    use crate::message::{Content, Extra};

    fn club() -> GroupId {
        GroupId::parse("club").unwrap()
    }

    fn post(seq: u64, body: usize) -> Entry {
        let kind = Kind::parse("text").unwrap();
        let body = "x".repeat(body).into();
        let what = EntryKind::GroupMessage {
            group: club(),
            mid: MessageId(seq.into()),
            from: UserId::parse("ann").unwrap(),
            device: DeviceId::parse("phone").unwrap(),
            seq: Seq(seq),
            at: Timestamp(5),
            content: Arc::new(Content { kind, body, reply_to: None, extra: Extra::None }),
        };
        Entry { n: Number(seq), at: Timestamp(5), what }
    }

    fn places(n: u64, seq: u64, count: u32) -> Entry {
        let what = EntryKind::Referred { group: club(), seq: Seq(seq), count };
        Entry { n: Number(n), at: Timestamp(9), what }
    }

    #[test]
    fn missing_messages_are_listed_for_fetching() {
        let posts = GroupMessageCache::default();
        posts.put(&[post(1, 2), post(2, 2), post(6, 2)]);
        let mut entries: Vec<Entry> = places(11, 1, 6).each().collect();
        posts.fill(&mut entries);
        assert_eq!(missing_ranges(&entries), [(club(), Seq(3), Seq(5))]);
        let whole = [(11, 1), (12, 2), (16, 6)];
        for (n, seq) in whole {
            let entry = &entries[usize::try_from(n - 11).unwrap()];
            assert_eq!((entry.n, entry.at), (Number(n), Timestamp(9)), "keeps its own position");
            assert_eq!(entry.what, post(seq, 2).what);
        }
        let (complete, more) = posts.complete_prefix(vec![places(11, 1, 6)]);
        assert_eq!((complete.len(), more), (2, true), "stops at a missing message");
        assert_eq!(posts.complete_prefix(vec![places(11, 1, 2)]), (complete, false));
        let other = Entry { what: post(9, 2).what, ..places(1, 9, 1) };
        assert_eq!(posts.complete_prefix(vec![other.clone()]), (vec![other], false));
    }

    #[test]
    fn nearby_ranges_of_a_group_are_fetched_together() {
        let other = |n, seq| {
            let group = GroupId::parse("team").unwrap();
            Entry {
                what: EntryKind::Referred { group, seq: Seq(seq), count: 1 },
                ..places(n, seq, 1)
            }
        };
        let entries = [places(1, 3, 1), other(2, 9), places(3, 5, 1), post(4, 1), places(5, 40, 1)];
        let team = GroupId::parse("team").unwrap();
        let all = [(club(), Seq(3), Seq(5)), (team, Seq(9), Seq(9)), (club(), Seq(40), Seq(40))];
        assert_eq!(missing_ranges(&entries), all);
    }

    #[test]
    fn the_cache_is_limited_and_keeps_the_newest_messages() {
        let posts = GroupMessageCache::default();
        let (body, count) = (30_000, 4 * BYTES_MAX as u64 / 30_000);
        for seq in 1..=count {
            posts.put([&post(seq, body)]);
        }
        let is_there = |seq: &u64| posts.complete_prefix(vec![places(1, *seq, 1)]).0.len() == 1;
        let kept: Vec<u64> = (1..=count).filter(is_there).collect();
        let bytes = kept.len() * body;
        assert!((BYTES_MAX / 3..=BYTES_MAX + body).contains(&bytes), "{bytes}");
        assert_eq!(kept.last(), Some(&count));
        assert!(kept.iter().is_sorted_by(|a, b| **a + 1 == **b), "the cached range has no gaps");
    }
}
