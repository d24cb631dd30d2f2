//! Bot envelopes: bots follow the state of their owner, and groups learn which members are bots.
//!
//! The command that locks an owner also puts the envelopes into the outbox. So no crash can leave the
//! bots of a locked owner running.

use super::rules::{Effect, Mailbox, Now};
use crate::ids::{GroupId, UserId};
use crate::message::bots::Notice;
use crate::message::sign_in::Attempt;
use crate::packet::EnvelopeKind;

/// Part of an account that its bots follow.
#[derive(Clone, Copy)]
pub(super) struct OwnerState {
    is_shut: bool,
    secured_by: Option<Attempt>,
}

impl Mailbox {
    /// Returns the state that the owner's bots follow. `None` without bots.
    pub(super) fn owner_state(&self) -> Option<OwnerState> {
        let all = &self.features;
        let state = || OwnerState { is_shut: all.is_shut(), secured_by: all.standing.secured_by };
        (!all.bots.owned.is_empty()).then(state)
    }

    /// Tells the owner's bots about the changes since `before`.
    pub(super) fn update_bots(&self, before: OwnerState, effects: &mut Vec<Effect>) {
        let Some(now) = self.owner_state() else { return };
        // The keys end first, so that a bot of the thief is never unlocked with its key.
        if now.secured_by != before.secured_by {
            self.tell_bots(Notice::OwnerSecured, effects);
        }
        if now.is_shut != before.is_shut {
            self.tell_bots(Notice::OwnerShut(now.is_shut), effects);
        }
    }

    /// Sends a notice to all bots of the owner.
    pub(super) fn tell_bots(&self, notice: Notice, effects: &mut Vec<Effect>) {
        let bots = self.features.bots.owned.iter();
        effects.extend(bots.map(|bot| self.bot_envelope(bot.user.clone(), notice)));
    }

    /// Returns the envelope that tells a group about its new member, if that is a bot.
    pub(super) fn introduce_bot(&self, group: &GroupId) -> Option<Effect> {
        let notice = Notice::Member(self.features.bot()?.access);
        Some(self.bot_envelope(UserId::of_group(group), notice))
    }

    /// Applies a notice from a bot to its group, or from an owner to its bot.
    pub(super) fn apply_bot_notice(
        &mut self,
        by: &UserId,
        notice: Notice,
        now: Now,
        effects: &mut Vec<Effect>,
    ) {
        if let (Some(group), Notice::Member(access)) = (&mut self.group, notice) {
            group.mark_bot(by, access, now.level);
            self.send_group_receipts(now, effects);
        } else {
            self.features.follow_owner(by, notice, now, effects);
        }
    }

    fn bot_envelope(&self, to: UserId, notice: Notice) -> Effect {
        Effect::envelope(to, EnvelopeKind::Bot { by: self.features.owner.clone(), notice })
    }
}
