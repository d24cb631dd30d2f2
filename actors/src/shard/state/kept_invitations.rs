//! Kept invitations of a shard: changes them in the same command as their user's mailbox.
//!
//! `mailbox::kept_invitations` describes the feature. `Batch::for_each_owner` names the mailboxes
//! that these methods read, so that they are in memory.

use super::State;
use crate::ids::{Epoch, UserId};
use crate::message::EntryKind;
use crate::migration;

impl State {
    /// Follows a new entry of a user's log: copies an invitation, or erases a copy.
    pub(in crate::shard) fn update_kept(&mut self, user: &UserId, what: &EntryKind) {
        match what {
            EntryKind::Erased { mid, .. } => {
                let owner = UserId::of_kept_invitations(user);
                // Invariant: the caller has loaded all mailboxes that the batch names.
                assert!(self.cold(&owner).is_none(), "read a mailbox that is not in memory");
                if self.mailbox(&owner).is_some_and(|kept| kept.may_keep(*mid))
                    && let Some(kept) = self.touch(&owner)
                {
                    kept.erase_kept(*mid);
                }
            }
            // A note to oneself is in the log twice. Its sent copy follows.
            EntryKind::Message { from, .. } if from == user => {}
            what if what.is_invitation() && migration::keeps_invitations(self.rules()) => {
                self.keep(user, what)
            }
            _ => {}
        }
    }

    /// Deletes the invitations of an erased account.
    pub(super) fn erase_kept(&mut self, user: &UserId) {
        let level = self.rules();
        if let Some(kept) = self.touch(&UserId::of_kept_invitations(user)) {
            kept.erase(level, &mut Vec::new());
        }
    }

    fn keep(&mut self, user: &UserId, invitation: &EntryKind) {
        let (owner, now) = (UserId::of_kept_invitations(user), self.now());
        if !self.knows(&owner) {
            self.create(&owner, Epoch::new(now.wall, 0));
        }
        if let Some(kept) = self.touch(&owner) {
            kept.keep_invitation(invitation.clone(), now);
        }
    }
}
