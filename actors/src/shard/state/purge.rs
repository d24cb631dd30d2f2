//! Purge: finds messages whose time is over, and runs on disk that contain erased messages.
//!
//! This changes no replicated state. Each replica purges its own disk.

use super::State;
use crate::ids::{Timestamp, UserId};
use crate::mailbox::log::SealedRun;
use crate::mailbox::rules::Effect;
use crate::message::{Entry, EntryKind, ErasureTarget};

/// Maximum number of mailboxes that one search asks to load. Commands wait behind these reads.
const LOADS_MAX: usize = 16;

impl State {
    /// Updates the time at which the first message of a mailbox disappears.
    pub(in crate::shard) fn note_end(&mut self, user: &UserId, effect: &Effect) {
        let (what, at) = match effect {
            Effect::Logged(entry) => (&entry.what, entry.at),
            Effect::Spread(fanout) => (&fanout.what, Timestamp(0)),
            _ => return,
        };
        if matches!(what, EntryKind::Erased { .. } | EntryKind::ErasedSilent { .. }) {
            self.find_end(user);
        } else if let Some(end) = what.ends_after(at) {
            let first = self.schedule.ends.get(user).map_or(end, |first| first.min(end));
            self.schedule.set_end(user, Some(first));
        }
    }

    fn find_end(&mut self, user: &UserId) {
        let Some(warm) = self.warm.get(user) else { return };
        self.schedule.set_end(user, warm.mailbox.next_end());
    }

    /// Returns the mailboxes with messages whose time is over, with those messages in memory.
    /// Only a few of the mailboxes are on disk.
    pub fn ended(&mut self, now: Timestamp) -> Vec<(UserId, Vec<ErasureTarget>)> {
        let due: Vec<UserId> = self.schedule.ends.up_to(now).cloned().collect();
        let (mut all, mut loads) = (Vec::new(), 0);
        for user in due {
            let mut ended = Vec::new();
            if let Some(warm) = self.warm.get(&user) {
                ended = warm.mailbox.ended(now);
                self.find_end(&user);
            } else if loads < LOADS_MAX {
                loads += 1;
            } else {
                continue;
            }
            all.push((user, ended));
        }
        all
    }

    /// Returns a few mailboxes to load because their purge was interrupted, by a restart for
    /// example, with the number of chunks of each head.
    #[must_use]
    pub(crate) fn unloaded_to_purge(&self) -> Vec<(UserId, u16)> {
        let cold = |user: &UserId| self.cold(user).map(|chunks| (user.clone(), chunks));
        self.schedule.to_purge.iter().filter_map(cold).take(LOADS_MAX).collect()
    }

    /// Returns runs on disk to read, at most one of each mailbox in memory. See
    /// `Mailbox::run_to_purge`.
    pub(crate) fn runs_to_clean(&mut self, now: Option<Timestamp>) -> Vec<(UserId, SealedRun)> {
        self.refresh_changed();
        let mut users = self.schedule.to_purge.clone();
        if let Some(now) = now {
            users.extend(self.schedule.ends.up_to(now).cloned());
        }
        let run = |user| self.mailbox(&user)?.run_to_purge(now).map(|run| (user, run));
        users.into_iter().filter_map(run).collect()
    }

    /// Cleans a run that was read from disk. The next checkpoint writes it. Returns the messages in
    /// it whose time is over, and the next run of the mailbox with erased messages.
    pub(crate) fn clean_run(
        &mut self,
        user: &UserId,
        run: SealedRun,
        entries: &[Entry],
        now: Timestamp,
    ) -> (Vec<ErasureTarget>, Option<SealedRun>) {
        let Some(warm) = self.warm.get_mut(user) else { return (Vec::new(), None) };
        let Some(ended) = warm.mailbox.purge_run(run, entries, now) else {
            return (Vec::new(), None);
        };
        let next = warm.mailbox.run_to_purge(None);
        self.dirty.insert(user.clone());
        self.refresh(user);
        (ended, next)
    }
}
