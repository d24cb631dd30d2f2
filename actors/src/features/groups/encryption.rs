//! Encryption mark: whether a group has had an end-to-end encrypted message.
//!
//! A new member cannot read earlier messages. Without the mark, it could not tell an encrypted group
//! from an unencrypted one if another member has no keys.

use super::Group;
use crate::ids::Kind;
use crate::migration;

impl Group {
    /// Returns whether the group has had an encrypted message.
    #[must_use]
    pub const fn is_encrypted(&self) -> bool {
        self.is_encrypted
    }

    /// Restores the mark from a checkpoint.
    pub(crate) const fn restore_encryption(&mut self, is_encrypted: bool) {
        self.is_encrypted = is_encrypted;
    }

    /// Records the kind of an accepted message. The mark is never removed.
    pub(crate) fn record_kind(&mut self, kind: &Kind, level: u8) {
        self.is_encrypted |=
            migration::marks_encrypted_groups(level) && matches!(kind.as_str(), "mls" | ".mls");
    }
}
