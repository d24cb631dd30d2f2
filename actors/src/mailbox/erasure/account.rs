//! Account erasure: deletes the content of a mailbox and keeps its name reserved.
//!
//! The name stays reserved, because a new owner could be mistaken for the erased user. All other
//! data leaves memory at once, and the disk with the next checkpoint. Cached pages of the log are
//! dropped within two minutes. The log keeps its numbering, so that envelopes still on their way
//! cannot be mistaken for new ones.

use crate::lazy_box::LazyBox;
use crate::mailbox::groups::leave_envelope;
use crate::mailbox::rules::{Effect, Mailbox};
use crate::mailbox::time_index::TimeIndex;
use crate::message::bots::Notice;

impl Mailbox {
    /// Erases the account. Senders of messages that were never fetched are told that these expired.
    /// A user of an external issuer stays the owner, and stays erased.
    pub fn erase(&mut self, level: u8, effects: &mut Vec<Effect>) {
        if self.erased {
            return;
        }
        self.erased = true;
        let devices = self.features.devices.remove_if(|_| true);
        effects.extend(devices.into_iter().map(|device| Effect::DeviceGone(device.id)));
        self.expire_to(self.log.head(), level, effects);
        self.tell_bots(Notice::OwnerShut(true), effects);
        self.features.erase(level);
        // Leave all groups, including those whose admins have added the user again: a group must
        // not wait for receipts of an erased member.
        let groups = self.memberships.leave_all();
        effects.extend(groups.map(|group| leave_envelope(&group, &self.features.owner)));

        (self.settled, self.arrived) = (TimeIndex::default(), TimeIndex::default());
        self.shares = LazyBox::default();
        self.ledger.forget_all();
        self.cids.forget_all();
        if let Some(conversations) = self.conversations.used() {
            conversations.forget_names();
        }
    }

    /// Returns whether the account was erased.
    #[must_use]
    pub const fn is_erased(&self) -> bool {
        self.erased
    }
}
