//! Account erasure: deletes the content of a mailbox and keeps its name reserved.
//!
//! The name stays reserved, because a new owner could be mistaken for the erased user. All other
//! data leaves memory at once, and the disk with the next checkpoint. Cached pages of the log are
//! dropped within two minutes. The log keeps its numbering, so that envelopes still on their way
//! cannot be mistaken for new ones.

use std::collections::{BTreeMap, VecDeque};

use crate::mailbox::groups::left;
use crate::mailbox::rules::{Effect, ISSUER_MARK, Mailbox};
use crate::mailbox::sparse::Sparse;

impl Mailbox {
    /// Erases the account. Senders of messages that were never fetched are told that these expired.
    /// From level 2 on, a user of an external issuer stays the owner, and stays erased.
    pub fn erase(&mut self, level: u8, effects: &mut Vec<Effect>) {
        if self.erased {
            return;
        }
        self.erased = true;
        let gone = self.devices.drain(..).map(|device| Effect::DeviceGone(device.id));
        effects.extend(gone);
        self.expire_to(self.log.head(), effects);
        self.password.take_if(|stored| level < 2 || !stored.starts_with(ISSUER_MARK));
        self.peers = BTreeMap::new();
        // Leave all groups, including those whose admins have added the user again: a group must
        // not wait for receipts of an erased member.
        let groups = std::mem::take(&mut self.groups).into_keys();
        effects.extend(groups.map(|group| left(&group, &self.owner)));
        (self.people, self.access) = (Sparse::default(), Sparse::default());
        self.subscriptions = Vec::new();
        self.keys = Sparse::default();
        (self.settled, self.arrived) = (VecDeque::new(), VecDeque::new());
        self.ledger.forget(usize::MAX, self.log.head());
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
