//! Memory of a shard: counts the loaded mailboxes, and evicts those that are also on disk.
//!
//! The work follows the changes, not the number of mailboxes. A command only marks its mailbox, and
//! `refresh_changed` later updates the sum of the sizes and the schedule. Eviction uses the clock
//! algorithm: a mailbox that has changed since its last turn gets a second chance.

use std::collections::VecDeque;

use super::{State, WarmMailbox};
use crate::ids::UserId;
use crate::mailbox::checkpoint::CheckpointIndex;
use crate::mailbox::rules::Mailbox;

/// Approximate size of a slot with its name, in bytes.
const SLOT_BYTES: usize = 52;

/// Accounting for the mailboxes in memory.
#[derive(Default)]
pub(super) struct Loaded {
    /// All mailboxes in memory, in the order of their turns for eviction.
    turns: VecDeque<UserId>,
    /// Mailboxes with `Usage::is_stale`.
    stale: Vec<UserId>,
    /// Sum of `Usage::bytes`.
    bytes: usize,
}

/// Accounting for one mailbox in memory.
#[derive(Default)]
pub(super) struct Usage {
    /// Size at the last refresh.
    bytes: usize,
    /// Whether the mailbox has changed since the last `refresh_changed`.
    is_stale: bool,
    /// Whether the mailbox has changed since its last turn for eviction.
    is_used: bool,
}

impl Loaded {
    /// Records a change of a mailbox.
    pub(super) fn touch(&mut self, user: &UserId, usage: &mut Usage) {
        usage.is_used = true;
        if !std::mem::replace(&mut usage.is_stale, true) {
            self.stale.push(user.clone());
        }
    }
}

impl State {
    /// Evicts mailboxes from memory until about `bytes` are free. Mailboxes with changes that no
    /// checkpoint has yet stay, and those for which `keep` returns true. Returns the number of bytes
    /// freed.
    pub(crate) fn evict(&mut self, bytes: usize, keep: impl Fn(&UserId) -> bool) -> usize {
        let (mut freed, mut kept) = (0, Vec::new());
        while freed < bytes
            && let Some(user) = self.loaded.turns.pop_front()
        {
            let Some(warm) = self.warm.get_mut(&user) else { continue };
            let chunks = warm.stored.chunks();
            let is_unsaved = chunks == 0 || self.dirty.contains(&user);
            if is_unsaved || self.schedule.to_purge.contains(&user) || keep(&user) {
                kept.push(user);
            } else if std::mem::take(&mut warm.usage.is_used) {
                self.loaded.turns.push_back(user);
            } else {
                freed += warm.usage.bytes;
                self.warm.remove(&user);
                self.slots.insert(user, chunks);
            }
        }
        self.loaded.turns.extend(kept);
        self.warm.shrink_to(2 * self.warm.len());
        self.loaded.bytes -= freed;
        freed
    }

    /// Approximate size in memory, in bytes.
    #[must_use]
    pub fn weight(&self) -> usize {
        let correct = |sum: usize, user| match self.warm.get(user) {
            Some(warm) => sum + weight(&warm.mailbox) - warm.usage.bytes,
            None => sum,
        };
        self.loaded.stale.iter().fold(self.loaded.bytes, correct)
            + self.slots.len() * SLOT_BYTES
            + self.schedule.weight()
            + self.head.outbox.weight()
            + self.directory.weight()
    }

    /// Updates the sizes and the schedule for the mailboxes that commands have changed.
    pub(crate) fn refresh_changed(&mut self) {
        for user in std::mem::take(&mut self.loaded.stale) {
            if let Some(warm) = self.warm.get_mut(&user) {
                warm.usage.is_stale = false;
            }
            self.refresh(&user);
        }
    }

    /// Updates the size and the schedule for a mailbox in memory.
    pub(super) fn refresh(&mut self, user: &UserId) {
        let now = self.now();
        let Some(warm) = self.warm.get_mut(user) else { return };
        let before = std::mem::replace(&mut warm.usage.bytes, weight(&warm.mailbox));
        self.loaded.bytes = self.loaded.bytes + warm.usage.bytes - before;
        self.schedule.update(user, &warm.mailbox, now);
    }

    /// Puts a mailbox into memory that is not there yet.
    pub(super) fn insert(&mut self, user: &UserId, mailbox: Mailbox, stored: CheckpointIndex) {
        let warm = WarmMailbox { mailbox, stored, usage: Usage::default(), is_dirty: false };
        self.warm.insert(user.clone(), Box::new(warm));
        self.slots.insert(user.clone(), 0);
        self.loaded.turns.push_back(user.clone());
        self.index_mailbox(user);
        self.refresh(user);
    }

    /// Panics if the accounting differs from the mailboxes.
    pub(super) fn check_memory(&self) {
        let (mut count, mut bytes) = (0, 0);
        for (user, warm) in &self.warm {
            (count, bytes) = (count + 1, bytes + warm.usage.bytes);
            if let Some(due) = warm.mailbox.due(self.head.policy).filter(|_| !warm.usage.is_stale) {
                let scheduled = self.schedule.expiries.get(user);
                assert!(scheduled.is_some_and(|at| at <= due), "the expiry of {user} is not late");
            }
        }
        assert_eq!((count, bytes), (self.loaded.turns.len(), self.loaded.bytes), "running sums");
    }
}

fn weight(mailbox: &Mailbox) -> usize {
    const NAMES: usize = 160;
    size_of::<WarmMailbox>() + NAMES + mailbox.log().weight() + mailbox.weight_of_memory()
}
