//! Mailbox queries: read-only access to the state of a mailbox.

use super::cids::Cids;
use super::log::Log;
use super::rules::Mailbox;
use super::shares::Shares;
use crate::ids::{Conversation, DeviceId, Epoch, GroupId, MessageId, Number, Seq, Timestamp};
use crate::message::{Accepted, Send};
use crate::mutant::{Mutant, is_planted};

impl Mailbox {
    /// Returns whether an acknowledgement up to `n` causes a delivery receipt. Assumes that it does
    /// if the rows are on disk: the answer only decides how soon the acknowledgement is proposed.
    #[must_use]
    pub(crate) fn delivers(&self, n: Number) -> bool {
        self.delivers_direct(n) || n > self.delivered && self.memberships.has_undelivered_to(n)
    }

    /// Like `delivers`, for direct messages only.
    pub(crate) fn delivers_direct(&self, n: Number) -> bool {
        n > self.delivered
            && (!self.ledger.runs_between(self.delivered, n).is_empty()
                || self.ledger.between(self.delivered, n).next().is_some())
    }

    /// Returns whether a message with this sender and `cid` was stored before.
    #[must_use]
    pub(crate) fn remembers(&self, send: &Send) -> bool {
        self.ledger.find(&send.from, &send.cid).is_some()
    }

    /// Returns the answer to a retry of a stored message, if its record is in memory.
    pub(crate) fn answer_to_retry(&self, send: &Send) -> Option<Accepted> {
        if self.erased || (self.is_partial() && !self.runs_for_send(send).is_empty()) {
            return None;
        }
        let row = self.ledger.find(&send.from, &send.cid)?;
        let is_same = row.fingerprint == send.content.fingerprint(&send.to);
        (is_same && !is_planted(Mutant::ForgetsMessages)).then(|| row.answer_to_retry())
    }

    /// Returns whether the ledger knows a message.
    #[must_use]
    pub(crate) fn has_accepted(&self, mid: MessageId) -> bool {
        self.ledger.of(mid).is_some()
    }

    /// Returns whether a message is one of the owner's newest in groups.
    pub(crate) fn has_lately_written(&self, mid: MessageId) -> bool {
        self.features.own_messages.contains(mid)
    }

    /// Returns the end of a group's mute, if mentions and replies pass it. Otherwise 0.
    pub(crate) fn mentions_excepted_until(&self, group: &GroupId) -> Timestamp {
        self.features.mentions_excepted_until(group)
    }

    /// Returns whether mentions and replies may pass one of the owner's mutes.
    pub(crate) fn excepts_any_mentions(&self) -> bool {
        !self.features.settings.mention_exceptions.is_empty()
    }

    /// Returns the subscribed devices that have reported a look.
    pub(crate) fn looking_browsers(&self) -> &[DeviceId] {
        self.features.looking_browsers()
    }

    /// Returns whether a message was erased.
    #[must_use]
    pub(crate) fn has_erased(&self, mid: MessageId) -> bool {
        self.erasures.contains(mid)
    }

    /// Returns the recent `cid`s of the owner's own messages.
    #[must_use]
    pub(crate) const fn cids(&self) -> &Cids {
        &self.cids
    }

    /// Returns the epoch of the log. Entry numbers are valid only within one epoch.
    #[must_use]
    pub const fn epoch(&self) -> Epoch {
        self.epoch
    }

    /// Returns the log.
    #[must_use]
    pub const fn log(&self) -> &Log {
        &self.log
    }

    /// Returns whether a report that the owner has read a conversation up to `seq` would change
    /// nothing.
    #[must_use]
    pub fn has_read(&self, conv: &Conversation, seq: Seq) -> bool {
        self.marks(conv).has_read(seq)
    }

    /// Returns the approximate memory size in bytes, without the log and the fixed part.
    #[must_use]
    pub(crate) fn weight_of_memory(&self) -> usize {
        self.ledger.weight()
            + self.cids.weight()
            + self.conversations.weight()
            + self.erasures.weight()
            + self.arrived.weight()
            + self.settled.weight()
            + self.backlog.weight()
            + self.shares.used_weight(Shares::weight)
            + self.memberships.weight()
            + self.group.as_ref().map_or(0, |group| group.weight())
            + self.features.weight()
    }

    /// Returns the number of entries that no device has acknowledged.
    #[must_use]
    pub fn undelivered(&self) -> u64 {
        self.log.head().0 - self.delivered.max(self.log.low()).0
    }

    /// Returns the approximate size of the undelivered entries in bytes: never too low, and at most
    /// 16 KiB too high. Counts only entries of old levels.
    #[must_use]
    pub const fn undelivered_bytes(&self) -> u64 {
        self.backlog.bytes()
    }
}
