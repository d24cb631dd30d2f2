//! Receipts: tell senders that their messages were delivered or read.
//!
//! An acknowledgement or a read report of the owner sends an envelope to the sender, or to the
//! group. The receipts for the owner's own messages become entries of the owner's log.
//!
//! These receipts are withheld:
//!
//! - Read receipts, if the owner has turned them off.
//! - All receipts to blocked users. A group gets the block list, and applies it (`group::blocks`).
//! - Delivery receipts that would reveal a hidden presence. Contacts still get them for messages
//!   that are not silent.
//! - All receipts of a bot to a group.
//!
//! Receipts also carry the ranges of expired messages (`features/gaps`).

use smallvec::SmallVec;

use super::dedup_ledger::Row;
use super::groups::Membership;
use super::rules::{Effect, Mailbox, Now};
use crate::features::contacts::{Marks, Peer};
use crate::features::groups::Watermarks;
use crate::ids::{Conversation, DeviceId, Number, Seq, UserId};
use crate::message::EntryKind;
use crate::message::privacy::{self, BlockList};
use crate::migration;
use crate::packet::EnvelopeKind;

impl Mailbox {
    /// Records that a device is active and has all entries up to `n`. The acknowledged number never
    /// decreases.
    pub fn acknowledge(
        &mut self,
        device: &DeviceId,
        n: Number,
        now: Now,
        effects: &mut Vec<Effect>,
    ) {
        let n = n.min(self.log.head());
        if self.features.devices.acknowledge(device, n, now) {
            self.deliver(n, now.level, effects);
            self.settle(now);
        }
    }

    /// Records that the user has read a conversation on a device. The other devices get an event.
    pub(crate) fn read_on(
        &mut self,
        device: DeviceId,
        conv: Conversation,
        seq: Seq,
        now: Now,
        effects: &mut Vec<Effect>,
    ) {
        let read = self.read(&conv, seq, now.level, effects);
        let others = self.features.devices.iter().any(|other| other.id != device);
        if let Some(seq) = read.filter(|_| others) {
            self.record(EntryKind::Read { conv, seq, device }, now, effects);
        }
    }

    /// Records that the user has read a conversation up to and including `seq`. Reading implies
    /// delivery. Returns the newest message read, or `None` if nothing has changed.
    pub fn read(
        &mut self,
        conv: &Conversation,
        seq: Seq,
        level: u8,
        effects: &mut Vec<Effect>,
    ) -> Option<Seq> {
        let before = self.marks(conv).had;
        let had = match conv {
            Conversation::User(from) => self.features.peers.read(from, seq)?,
            Conversation::Group(group) => self.memberships.get_mut(group)?.read(seq)?,
        };
        let is_hidden =
            matches!(conv, Conversation::User(from) if self.features.hides_delivery(from, false));
        let tells_delivery = had.delivered > before.delivered && !is_hidden;
        if !self.features.settings.options.hides_reading || tells_delivery {
            self.send_receipt(conv.owner(), had, level, effects);
        }
        Some(had.read)
    }

    /// Applies a receipt for the owner's messages, and tells the owner's devices if it changes
    /// anything.
    pub(super) fn apply_receipt(
        &mut self,
        conv: Conversation,
        new: Watermarks,
        now: Now,
        effects: &mut Vec<Effect>,
    ) {
        let (by, sent) = match &conv {
            Conversation::User(user) => {
                (Some(user.clone()), self.features.peers.apply_receipt(user, new))
            }
            Conversation::Group(group) => {
                (None, self.memberships.get_mut(group).and_then(|known| known.apply_receipt(new)))
            }
        };
        let Some(Watermarks { delivered, read }) = sent else { return };
        let expired = self.features.gaps.expired(&conv);
        let receipt = match expired.is_empty() {
            true => EntryKind::Receipt { conv, by, delivered, read },
            false => EntryKind::ReceiptWithExpired { conv, by, delivered, read, expired },
        };
        self.record(receipt, now, effects);
    }

    /// Returns the progress of a conversation. An unknown conversation is at 0.
    pub(super) fn marks(&self, conv: &Conversation) -> Marks {
        let marks = match conv {
            Conversation::User(user) => self.features.peers.get(user).map(Peer::marks),
            Conversation::Group(group) => self.memberships.get(group).map(Membership::marks),
        };
        marks.unwrap_or_default()
    }

    /// Sends delivery receipts to the senders of all entries up to `n`.
    fn deliver(&mut self, n: Number, level: u8, effects: &mut Vec<Effect>) {
        if n <= self.delivered {
            return;
        }
        // Most acknowledgements cover few messages.
        let mut rows: SmallVec<[&Row; 8]> = self.ledger.between(self.delivered, n).collect();
        rows.sort_by_key(|row| &row.from);
        let senders = rows.chunk_by(|one, next| one.from == next.from);
        for &&Row { ref from, seq, .. } in senders.filter_map(<[_]>::last) {
            let is_silent = self.peer(from).has_only_silent_waiting();
            let is_told = !migration::withholds_receipts(level)
                || !self.features.hides_delivery(from, is_silent);
            if let Some(had) = self.features.peers.deliver(from, seq).filter(|_| is_told) {
                effects.extend(self.receipt_for(from.clone(), had, level));
            }
        }
        drop(rows);
        let mut groups = Vec::new();
        self.memberships.deliver(n, |group, had| groups.push((UserId::of_group(group), had)));
        groups.into_iter().for_each(|(to, had)| self.send_receipt(to, had, level, effects));
        self.delivered = n;
        self.free_room(n);
    }

    /// Sends a receipt, unless it is withheld. A group first learns which messages have expired.
    fn send_receipt(&mut self, to: UserId, had: Watermarks, level: u8, effects: &mut Vec<Effect>) {
        let Some(receipt) = self.receipt_for(to.clone(), had, level) else { return };
        let gaps = self.features.gaps.used();
        if let Some(expired) = gaps.and_then(|gaps| gaps.take_unreported(&to.group()?)) {
            let by = self.features.owner.clone();
            effects.push(Effect::envelope(to, EnvelopeKind::ExpiredInGroup { by, expired }));
        }
        effects.push(receipt);
    }

    /// Returns the receipt that a sender or a group may get.
    fn receipt_for(&self, to: UserId, had: Watermarks, level: u8) -> Option<Effect> {
        let had = shown(had, self.features.settings.options);
        if migration::withholds_receipts(level) {
            if self.blocks(&to) || !to.is_user() && self.features.bot().is_some() {
                return None;
            }
            if !to.is_user()
                && let Some(blocked) = BlockList::new(&self.features.settings.blocked)
            {
                let (by, Watermarks { delivered, read }) = (self.features.owner.clone(), had);
                let what = EnvelopeKind::RestrictedReceipt { by, delivered, read, blocked };
                return Some(Effect::envelope(to, what));
            }
        }
        Some(receipt(to, &self.features.owner, had))
    }
}

/// Returns the watermarks as other users may see them. Their receivers keep an earlier, higher one.
const fn shown(had: Watermarks, options: privacy::Options) -> Watermarks {
    if options.hides_reading { Watermarks { read: Seq(0), ..had } } else { had }
}

/// Creates the envelope that tells a sender, or a group, how far `by` has received and read.
pub(super) fn receipt(to: UserId, by: &UserId, had: Watermarks) -> Effect {
    let Watermarks { delivered, read } = had;
    Effect::envelope(to, EnvelopeKind::Receipt { by: by.clone(), delivered, read })
}
