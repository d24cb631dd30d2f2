//! Rewrite: makes the next checkpoint replace a damaged value whose content is in memory.

use super::{SCHEDULE_PREFIX, State};
use crate::directory;
use crate::ids::UserId;
use crate::mailbox::checkpoint::owner_of;

impl State {
    /// Marks the value of a key for the next checkpoint. Returns false for a mailbox that is
    /// only on disk. Sealed runs of a mailbox are not written again.
    pub(in crate::shard) fn rewrite(&mut self, key: &[u8]) -> bool {
        match (owner_of(key), key.first()) {
            (Some(owner), _) => return self.rewrite_mailbox(&owner),
            (None, Some(&directory::KEY_PREFIX)) => self.directory.mark_all(),
            (None, Some(&SCHEDULE_PREFIX)) => self.schedule.mark_all(),
            // Each checkpoint writes the chunks of the shard's head that are in use.
            (None, _) => self.obsolete.push(key.to_vec()),
        }
        true
    }

    /// Records that a checkpoint has replaced a mailbox that is only on disk.
    pub(in crate::shard) fn mailbox_replaced(&mut self, owner: &UserId, chunks: u16) {
        // Invariant: nothing loads a mailbox while its copy is written.
        debug_assert!(self.cold(owner).is_some(), "{owner}");
        self.slots.insert(owner.clone(), chunks);
    }

    fn rewrite_mailbox(&mut self, owner: &UserId) -> bool {
        let Some(warm) = self.warm.get_mut(owner) else { return false };
        self.obsolete.extend(warm.stored.forget_loaded(owner));
        self.dirty.insert(owner.clone());
        true
    }
}
