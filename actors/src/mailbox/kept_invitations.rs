//! Kept invitations: copies of a user's invitations to MLS groups, which outlast the originals.
//!
//! Messages need their invitation, and can be a week younger. So each user has a second mailbox
//! (`UserId::of_kept_invitations`) whose log has only invitations, and a longer history
//! (`Policy::history_of_keys`).
//!
//! Both mailboxes are in the same shard, and one command changes both
//! (`shard/state/kept_invitations.rs`). So the copies need no envelopes, which a large group would
//! multiply. Authors pay for the copies as for the originals (`shares`).

use super::erasure::ARRIVES_WITHIN;
use super::rules::{Mailbox, Now};
use crate::ids::MessageId;
use crate::message::{Entry, EntryKind};

/// Mailbox of kept invitations.
impl Mailbox {
    /// Appends the copy of an invitation. No device reads this log, so it counts as delivered.
    pub(crate) fn keep_invitation(&mut self, what: EntryKind, now: Now) {
        let entry = Entry { n: self.log.head().next(), at: now.wall, what };
        self.conversations.push(&entry, self.log.newest_at(), true);
        self.delivered = entry.n;
        self.log.push(entry);
        self.settle(now);
    }

    /// Returns whether the log may have a message. Most messages are newer than all invitations.
    pub(crate) fn may_keep(&self, mid: MessageId) -> bool {
        let created = ulid::Ulid(mid.0).timestamp_ms();
        self.log.low() < self.log.head() && created <= self.log.newest_at().after(ARRIVES_WITHIN).0
    }

    /// Removes the content of an invitation that was erased for everyone.
    pub(crate) fn erase_kept(&mut self, mid: MessageId) {
        if !self.erasures.contains(mid) {
            self.erase_content(mid, None);
        }
    }
}
