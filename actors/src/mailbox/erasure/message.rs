//! Erasure of a message for everyone: checks the permission, and reaches each copy.
//!
//! The request goes to the mailbox that has accepted the message: the recipient's or the group's.
//! Its ledger knows author and time. An envelope follows to each other mailbox with a copy, behind
//! the copy itself.

use std::sync::Arc;
use std::time::Duration;

use crate::ids::{Conversation, MessageId, Number, Seq, Timestamp, UserId};
use crate::mailbox::rules::{Effect, Fanout, Mailbox, Now};
use crate::message::{Entry, EntryKind, ErasureTarget, Refusal};
use crate::migration;
use crate::packet::EnvelopeKind;

/// Maximum difference between the time in a message id and the arrival of a copy. See `history`.
pub(in crate::mailbox) const ARRIVES_WITHIN: Duration = Duration::from_secs(3_600);

/// Effect of an erasure on a device that misses its event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum IfMissed {
    /// The device has a gap, because it keeps showing the message.
    Gap,
    /// None: the message is silent, or the device ends it by its timer.
    Nothing,
}

impl IfMissed {
    /// Returns the envelope that tells another mailbox of the erasure.
    const fn envelope(self, message: ErasureTarget, level: u8) -> EnvelopeKind {
        match self {
            Self::Nothing if migration::records_dropped_changes(level) => {
                EnvelopeKind::ErasedSilent(message)
            }
            _ => EnvelopeKind::Erased(message),
        }
    }

    /// Returns the entry that tells the members of a group of the erasure.
    fn entry(self, ErasureTarget { conv, mid, seq }: ErasureTarget, level: u8) -> EntryKind {
        match self {
            Self::Nothing if migration::records_dropped_changes(level) => {
                EntryKind::ErasedSilent { conv, mid, seq }
            }
            _ => EntryKind::Erased { conv, mid, seq },
        }
    }
}

impl Mailbox {
    /// Erases a message that this mailbox has accepted. Authors can erase the messages accepted at
    /// `since` or later, and admins all messages of their group. A repetition has no effect.
    ///
    /// `place` is the `seq` of a message that the ledger does not know any more. `since` is then 0
    /// if the user is its author and may erase it.
    pub fn erase_message(
        &mut self,
        by: &UserId,
        mid: MessageId,
        since: Timestamp,
        place: Option<Seq>,
        now: Now,
        effects: &mut Vec<Effect>,
    ) -> Result<(), Refusal> {
        let is_admin = self.group.as_ref().is_some_and(|group| group.is_admin(by));
        let is_erased = self.erasures.contains(mid);
        let row = self.ledger.of(mid);
        let is_author = match row {
            Some(row) => row.from == *by && (row.at >= since || is_erased),
            None => place.is_some() && since == Timestamp(0),
        };
        let found = row.map(|row| (row.from.clone(), row.seq));
        // Only the author of a message to a user can erase it.
        let older = place.map(|seq| (by.clone(), seq));
        let (from, seq) = found.or(older).ok_or(Refusal::NotFound)?;
        if !is_admin && !is_author {
            return Err(Refusal::MayNotErase);
        }
        if is_erased {
            return Ok(());
        }
        if let Some(group) = self.features.owner.group() {
            let message = ErasureTarget { conv: Conversation::Group(group), mid, seq };
            // Without the row, any writer can be the author.
            let has_row = row.is_some();
            let tells_writer = |writer: &UserId| !has_row || *writer == from;
            self.erase_post(message, tells_writer, IfMissed::Gap, now.level, effects);
            return Ok(());
        }
        let is_silent = row.is_some_and(|row| self.conversations.is_silent(row.n));
        let if_missed = if is_silent { IfMissed::Nothing } else { IfMissed::Gap };
        if from != self.features.owner {
            let conv = Conversation::User(self.features.owner.clone());
            let what = if_missed.envelope(ErasureTarget { conv, mid, seq }, now.level);
            effects.push(Effect::envelope(from.clone(), what));
        }
        let message = ErasureTarget { conv: Conversation::User(from), mid, seq };
        match if_missed {
            IfMissed::Gap => self.erase_copy(message, now, effects),
            IfMissed::Nothing => self.erase_copy_silently(message, now, effects),
        }
        Ok(())
    }

    /// Erases the copies of messages whose time is over. Each mailbox does that for its own copies,
    /// and a group also for the members whose mailboxes only refer to the message.
    pub(crate) fn end_messages(
        &mut self,
        ended: Vec<ErasureTarget>,
        now: Now,
        effects: &mut Vec<Effect>,
    ) {
        if self.erased {
            return;
        }
        for message in ended {
            match self.group {
                Some(_) if self.erasures.contains(message.mid) => {}
                Some(_) => {
                    self.erase_post(message, |_| false, IfMissed::Nothing, now.level, effects);
                }
                None => self.erase_copy_silently(message, now, effects),
            }
        }
    }

    /// Erases a message in the log of a group, and in the mailboxes of the members. A writer has
    /// only copies of its own messages, so `tells_writer` chooses among the writers.
    fn erase_post(
        &mut self,
        message: ErasureTarget,
        tells_writer: impl Fn(&UserId) -> bool,
        if_missed: IfMissed,
        level: u8,
        effects: &mut Vec<Effect>,
    ) {
        let Some(group) = &mut self.group else { return };
        let ErasureTarget { mid, seq, .. } = message;
        // Later members can have the message from a shared history, which has no disappearing ones.
        let tells_later = if_missed == IfMissed::Gap && migration::erases_for_later_members(level);
        let mut roster = if tells_later { group.roster() } else { group.roster_at(seq) };
        let is_told = |user: &&UserId| match group.is_writer(user) {
            true => group.had_member_at(user, seq) && tells_writer(user),
            false => tells_later || group.had_member_at(user, seq),
        };
        if !group.bots().is_empty() {
            let told = |members: &[UserId]| members.iter().filter(is_told).cloned().collect();
            let lists = roster.iter().map(|(shard, members)| (*shard, told(members)));
            roster = lists.filter(|(_, told): &(_, Arc<[UserId]>)| !told.is_empty()).collect();
        }
        for user in group.left_after(seq).filter(is_told) {
            let what = if_missed.envelope(message.clone(), level);
            effects.push(Effect::envelope(user.clone(), what));
        }
        self.erase_content(mid, Some(Number(seq.0)));
        let what = if_missed.entry(message, level);
        let fanout = Fanout { roster, what, cid: None, refers: false };
        effects.push(Effect::Spread(Box::new(fanout)));
    }

    /// Erases this mailbox's copy of a message, and tells the owner's devices. A device that misses
    /// the event has a gap. A repetition has no effect.
    pub(in crate::mailbox) fn erase_copy(
        &mut self,
        message: ErasureTarget,
        now: Now,
        effects: &mut Vec<Effect>,
    ) {
        let (conv, is_new) = (message.conv.clone(), !self.erasures.contains(message.mid));
        self.erase_copy_silently(message, now, effects);
        if is_new && migration::records_dropped_changes(now.level) {
            self.conversations.mark_erasure(conv);
        }
    }

    /// Like `erase_copy`, but a device that misses the event has no gap.
    pub(in crate::mailbox) fn erase_copy_silently(
        &mut self,
        message: ErasureTarget,
        now: Now,
        effects: &mut Vec<Effect>,
    ) {
        let ErasureTarget { conv, mid, seq } = message;
        if !self.erasures.contains(mid) {
            self.erase_content(mid, None);
            self.record(EntryKind::Erased { conv, mid, seq }, now, effects);
        }
    }

    /// Removes the content of a message from this mailbox. `n` is its entry, if known.
    pub(in crate::mailbox) fn erase_content(&mut self, mid: MessageId, n: Option<Number>) {
        self.erasures.push(mid, self.log.head());
        self.log.erase(mid);
        let (from, to) = match n {
            Some(n) => (n, n),
            None => self.conversations.around(mid, ARRIVES_WITHIN),
        };
        self.log.schedule_purge(from, to);
    }

    /// Removes the content of erased messages from entries for a reader.
    pub(crate) fn hide_erased(&self, entries: &mut [Entry]) {
        if self.erasures.is_empty() {
            return;
        }
        for entry in entries {
            if entry.what.mid().is_some_and(|mid| self.erasures.contains(mid)) {
                entry.what.erase();
            }
        }
    }
}

#[cfg(test)]
mod tests;
