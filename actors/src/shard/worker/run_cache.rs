//! Log run cache: runs of old log entries that were recently read from disk.
//!
//! Clients often open the same chats again, and the newest messages of many chats are spread over
//! the whole log.
//!
//! A run changes only when messages in it are erased. Their content is hidden from readers anyway, so
//! cached copies are always valid. The cache has two generations. When the
//! new one is full or a minute old, it replaces the old one. So a run is dropped if it was not
//! requested for two generations.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use crate::ids::UserId;
use crate::mailbox::log::SealedRun;
use crate::message::Entry;

/// Divisor of the memory budget for mailboxes: this cache gets one part in so many.
pub(super) const PART: usize = 16;
/// Maximum age of a cache generation.
const TURN: Duration = Duration::from_secs(60);
/// Overhead per entry and per run, in bytes.
const BESIDE: usize = 96;

/// The entries of a run, shared between the cache and its readers.
pub(crate) type Entries = Arc<Vec<Entry>>;

#[derive(Default)]
struct Generation {
    runs: HashMap<(UserId, SealedRun), Entries>,
    bytes: usize,
}

impl Generation {
    fn put(&mut self, key: (UserId, SealedRun), entries: Entries) {
        let bytes = weight(&entries);
        if self.runs.insert(key, entries).is_none() {
            self.bytes += bytes;
        }
    }

    fn take(&mut self, key: &(UserId, SealedRun)) {
        if let Some(entries) = self.runs.remove(key) {
            self.bytes -= weight(&entries);
        }
    }
}

/// The cache.
pub(super) struct RunCache {
    now: Generation,
    before: Generation,
    /// Size limit of one generation, in bytes.
    bytes_max: usize,
    ends: Duration,
}

impl RunCache {
    /// Creates a cache for about `bytes_max` bytes.
    pub(super) fn new(bytes_max: usize) -> Self {
        let (now, before) = (Generation::default(), Generation::default());
        Self { now, before, bytes_max: bytes_max / 2, ends: TURN }
    }

    /// Approximate size of the cached entries, in bytes.
    pub(super) const fn weight(&self) -> usize {
        self.now.bytes + self.before.bytes
    }

    pub(super) fn find(&mut self, user: &UserId, run: SealedRun) -> Option<Entries> {
        let key = (user.clone(), run);
        if let Some(entries) = self.now.runs.get(&key) {
            return Some(Arc::clone(entries));
        }
        let entries = Arc::clone(self.before.runs.get(&key)?);
        self.put(key, Arc::clone(&entries));
        Some(entries)
    }

    /// Caches a run, if `entries` is complete. The read may have returned only a part, or nothing,
    /// if the run was rewritten in the meantime.
    pub(super) fn keep(&mut self, user: &UserId, run: SealedRun, entries: &Entries) {
        let first = entries.first().map(|entry| entry.n);
        let last = entries.last().map(Entry::last);
        if (first, last) == (Some(run.first), Some(run.last)) && weight(entries) < self.bytes_max {
            self.put((user.clone(), run), Arc::clone(entries));
        }
    }

    /// Drops a run that changes on disk.
    pub(super) fn forget(&mut self, user: &UserId, run: SealedRun) {
        let key = (user.clone(), run);
        self.now.take(&key);
        self.before.take(&key);
    }

    fn put(&mut self, key: (UserId, SealedRun), entries: Entries) {
        if self.now.bytes + weight(&entries) > self.bytes_max {
            self.before = std::mem::take(&mut self.now);
        }
        self.now.put(key, entries);
    }

    /// Starts a new generation if the current one is too old.
    pub(super) fn tick(&mut self, now: Duration) {
        if now >= self.ends {
            self.ends = now + TURN;
            self.before = std::mem::take(&mut self.now);
        }
    }
}

fn weight(entries: &Entries) -> usize {
    BESIDE + entries.iter().map(|entry| entry.weight() + BESIDE).sum::<usize>()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{Conversation, MessageId, Number, Seq, Timestamp};
    use crate::message::EntryKind;

    fn user(name: &str) -> UserId {
        UserId::parse(name).unwrap()
    }

    fn run(first: u64) -> (SealedRun, Entries) {
        let entry = |n| Entry {
            n: Number(n),
            at: Timestamp(n),
            what: EntryKind::Expired {
                conv: Conversation::User(user("ann")),
                mid: MessageId(n.into()),
                seq: Seq(n),
            },
        };
        let run = SealedRun { first: Number(first), last: Number(first + 9) };
        (run, Arc::new((first..first + 10).map(entry).collect()))
    }

    #[test]
    fn an_unused_run_is_dropped_after_two_generations() {
        let ((one, entries), bob) = (run(1), user("bob"));
        let mut runs = RunCache::new(1 << 20);
        runs.keep(&bob, one, &entries);
        for turn in 1..=5 {
            assert!(runs.find(&bob, one).is_some());
            assert!(runs.find(&user("cat"), one).is_none());
            runs.tick(TURN * turn);
        }
        runs.tick(TURN * 6);
        assert!(runs.find(&bob, one).is_none());
        assert_eq!(runs.weight(), 0);
    }

    #[test]
    fn the_size_of_the_cache_is_limited() {
        const MOST: usize = 100_000;
        let (mut runs, bob) = (RunCache::new(MOST), user("bob"));
        for at in 0..200 {
            let (run, entries) = run(at * 10 + 1);
            runs.keep(&bob, run, &entries);
            assert!(runs.weight() <= MOST);
            assert_eq!(runs.find(&bob, run), Some(entries), "the newest run must be in the cache");
        }
    }

    #[test]
    fn an_incomplete_run_is_not_cached() {
        let ((one, entries), bob) = (run(1), user("bob"));
        let mut runs = RunCache::new(1 << 20);
        for part in [&entries[..9], &entries[1..], &[]] {
            runs.keep(&bob, one, &Arc::new(part.to_vec()));
            assert!(runs.find(&bob, one).is_none());
        }
    }
}
