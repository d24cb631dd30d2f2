//! Directory of a shard: keeps the entries equal to the mailboxes (see `crate::directory`).
//!
//! Each user's mailbox in memory has an entry. A mailbox from before the directory's level has none
//! until this replica reads its head.

use super::State;
use crate::codec::BadBytes;
use crate::directory::{AccountSummary, Entry, Index, Matches, Search};
use crate::ids::UserId;
use crate::mailbox::checkpoint::Pair;
use crate::mailbox::rules::Mailbox;
use crate::message::Refusal;
use crate::migration;

impl State {
    /// Adds the directory of its checkpoint to a restored state.
    pub fn restore_directory(&mut self, blocks: &[Pair]) -> Result<(), BadBytes> {
        self.directory = Index::restore(blocks)?;
        let users = self.slots.keys().filter(|user| user.is_user());
        if !users.clone().eq(self.directory.entries().map(|entry| &entry.user)) {
            let missing = users.filter(|user| self.directory.get(user).is_none());
            self.unindexed = missing.cloned().collect();
        }
        Ok(())
    }

    /// Returns the entries of the shard's accounts.
    #[must_use]
    pub const fn directory(&self) -> &Index {
        &self.directory
    }

    /// Searches the accounts. Refused with `Upgrading` until each account has its entry.
    pub fn search_directory(&self, search: &Search) -> Result<Matches, Refusal> {
        if !self.unindexed.is_empty() {
            return Err(Refusal::Upgrading);
        }
        Ok(self.directory.search(search))
    }

    /// Returns at most `most` users whose heads must be read, with the number of chunks of each.
    #[must_use]
    pub(crate) fn heads_to_index(&self, most: usize) -> Vec<(UserId, u16)> {
        if self.is_below_floor() {
            return Vec::new();
        }
        let users = self.unindexed.iter().take(most);
        users.filter_map(|user| Some((user.clone(), self.cold(user)?))).collect()
    }

    /// Adds the entry for a head from the disk. A mailbox that was loaded meanwhile has a newer one.
    pub(crate) fn index_head(&mut self, user: &UserId, summary: AccountSummary) {
        if self.unindexed.remove(user) {
            self.directory.update(user, summary);
        }
    }

    /// Gives each account without an entry one that other users cannot find, because its own choice
    /// is lost. Loading the mailbox completes the entry.
    pub(crate) fn hide_unindexed(&mut self) {
        for user in std::mem::take(&mut self.unindexed) {
            let summary = AccountSummary::default();
            self.directory.put(Entry {
                user,
                summary,
                is_listed: false,
                mail: None,
                created_at: None,
            });
        }
    }

    /// Updates the entry of a mailbox in memory.
    pub(in crate::shard) fn index_mailbox(&mut self, user: &UserId) {
        if let Some(summary) = self.account_summary(user) {
            self.unindexed.remove(user);
            self.directory.update(user, summary);
        }
    }

    /// Records the creation time of a new account.
    pub(super) fn date_account(&mut self, user: &UserId) {
        let now = self.now();
        if let Some(entry) =
            self.directory.get(user).filter(|_| migration::has_directory(now.level)).cloned()
        {
            self.directory.put(Entry { created_at: Some(now.wall), ..entry });
        }
    }

    /// Returns whether the next checkpoint must write a part of the directory.
    pub(super) fn is_directory_dirty(&self) -> bool {
        migration::has_directory(self.level()) && self.directory.is_dirty()
    }

    /// Panics if the entry of a mailbox in memory is outdated.
    pub(super) fn check_entry(&self, user: &UserId) {
        let copy = self.directory.get(user).map(|entry| &entry.summary);
        assert_eq!(copy, self.account_summary(user).as_ref(), "directory entry of {user}");
    }

    fn account_summary(&self, user: &UserId) -> Option<AccountSummary> {
        self.mailbox(user).filter(|_| user.is_user()).map(Mailbox::account_summary)
    }
}
