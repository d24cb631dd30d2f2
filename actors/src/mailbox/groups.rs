//! Group rules: the owner's memberships, and the group itself if the mailbox belongs to one.

mod memberships;

use std::sync::Arc;

pub(super) use memberships::{Membership, Memberships, adds_user};

use super::dedup_ledger::{Ledger, Row};
use super::rules::{Effect, Fanout, Mailbox, Now};
use crate::features::groups::{DueReceipt, Group, Watermarks};
use crate::ids::{Cid, Conversation, GroupId, MessageId, Number, Seq, UserId};
use crate::message::group::{Call, News};
use crate::message::{
    Accepted, CidUse, Entry, EntryKind, ErasureTarget, REFERENCES_MAX, Refusal, Send, privacy,
};
use crate::migration;
use crate::packet::EnvelopeKind;

/// Mailbox of a user who is a member of groups.
impl Mailbox {
    /// Applies the next entry of a group to this member's mailbox. The shard delivers each entry
    /// exactly once and in order.
    pub fn hear(
        &mut self,
        what: &EntryKind,
        cid: Option<&Cid>,
        now: Now,
        effects: &mut Vec<Effect>,
    ) {
        if self.erased {
            // An admin added the user before the group learned of the erasure. Leave again.
            if let EntryKind::Group { group, news, .. } = what
                && adds_user(news, &self.features.owner)
            {
                effects.push(leave_envelope(group, &self.features.owner));
            }
            return;
        }
        let is_writer = self.features.is_writer();
        match what {
            EntryKind::GroupMessage { from, .. } if is_writer && *from != self.features.owner => {}
            EntryKind::Referred { .. } | EntryKind::ReferredSilent { .. } if is_writer => {}
            EntryKind::GroupMessage { group, mid, from, device, seq, at, content } => {
                let has_no_receipt = self.withholds_receipt(from, what.is_silent(), now.level);
                let Some(known) = self.memberships.get_mut(group) else { return };
                match cid.filter(|_| *from == self.features.owner) {
                    Some(cid) => {
                        known.receive_own(*seq);
                        self.features.record_own_message(*mid, &content.kind, now.level);
                        let conv = Conversation::Group(group.clone());
                        let (mid, seq, at, cid, device) =
                            (*mid, *seq, *at, cid.clone(), device.clone());
                        let cid_use = CidUse::new(&cid, &conv, content);
                        let content = Arc::clone(content);
                        let copy = EntryKind::Sent { mid, conv, seq, at, cid, device, content };
                        self.record_own(copy, cid_use, now, effects);
                    }
                    None => {
                        if has_no_receipt {
                            known.withhold_receipt(*seq);
                        }
                        known.receive(self.log.head().next(), *seq, 1);
                        self.record(what.clone(), now, effects);
                    }
                }
            }
            EntryKind::Referred { group, seq, count }
            | EntryKind::ReferredSilent { group, seq, count } => {
                // A reference names no sender, so it can be from a stranger.
                let has_no_receipt = migration::withholds_receipts(now.level)
                    && self.features.hides_from_strangers();
                let Some(known) = self.memberships.get_mut(group) else { return };
                let (seq, count) = (*seq, (*count).clamp(1, REFERENCES_MAX));
                if has_no_receipt {
                    known.withhold_receipt(Seq(seq.0.saturating_add(u64::from(count - 1))));
                }
                known.receive(self.log.head().next(), seq, count);
                let reference = EntryKind::referring(group.clone(), seq, count, what.is_silent());
                self.record(reference, now, effects);
            }
            EntryKind::Group { group, seq, by, news, .. } => {
                let concerns_owner =
                    self.memberships.follow(&self.features.owner, group, *seq, by, news);
                if concerns_owner {
                    self.record(what.clone(), now, effects);
                }
                self.forget_unreported_if_left(group);
                if adds_user(news, &self.features.owner) {
                    effects.extend(self.introduce_bot(group));
                }
            }
            EntryKind::Erased { conv, mid, seq } => {
                let (conv, mid, seq) = (conv.clone(), *mid, *seq);
                self.erase_copy(ErasureTarget { conv, mid, seq }, now, effects);
            }
            EntryKind::ErasedSilent { conv, mid, seq } => {
                let (conv, mid, seq) = (conv.clone(), *mid, *seq);
                self.erase_copy_silently(ErasureTarget { conv, mid, seq }, now, effects);
            }
            _ => {}
        }
    }

    /// A former member sends no receipt that could report its expired messages.
    fn forget_unreported_if_left(&mut self, group: &GroupId) {
        if !self.is_member_of(group)
            && let Some(gaps) = self.features.gaps.used()
        {
            gaps.take_unreported(group);
        }
    }

    /// Returns the owner's groups: id, title, and whether the owner is an admin.
    #[must_use]
    pub fn groups(&self) -> Vec<(GroupId, Box<str>, bool)> {
        self.memberships.list()
    }

    /// Returns whether the delivery of a group message must cause no receipt.
    fn withholds_receipt(&self, from: &UserId, is_silent: bool, level: u8) -> bool {
        // A group learns of a block only by a receipt. Until then, the blocked sender would wait for
        // the owner.
        let reports_block =
            migration::sends_blocked_receipts(level) && !self.features.hides_from_strangers();
        migration::withholds_receipts(level)
            && !reports_block
            && self.features.hides_delivery(from, is_silent)
    }
}

/// Creates the envelope that removes an erased user from a group.
pub(super) fn leave_envelope(group: &GroupId, by: &UserId) -> Effect {
    let what = EnvelopeKind::Left { by: by.clone() };
    Effect::envelope(UserId::of_group(group), what)
}

/// Mailbox of a group.
impl Mailbox {
    /// Returns the group, or `None` for a user's mailbox.
    #[must_use]
    pub fn group(&self) -> Option<&Group> {
        self.group.as_deref()
    }

    /// Tells the group, if there is one, the number of shards after a restore.
    pub(crate) fn set_shards(&mut self, shards: u16) {
        if let Some(group) = &mut self.group {
            group.set_shards(shards);
        }
    }

    /// Stores a new message to the group if its sender is a member. The caller has already answered
    /// retries.
    pub(super) fn post(
        &mut self,
        send: Send,
        mid: MessageId,
        now: Now,
        effects: &mut Vec<Effect>,
    ) -> Result<Accepted, Refusal> {
        let (Some(held), Conversation::Group(group)) = (&mut self.group, send.to) else {
            return Err(Refusal::NotFound);
        };
        let key = Ledger::key(&send.from, &send.cid);
        held.admit(&send.from, key, send.content.kind.is_silent())?;
        if migration::checks_control(now.level) && send.content.claims_admin() {
            held.admit_as_admin(&send.from, key)?;
        }
        held.record_kind(&send.content.kind, now.level);
        let at = now.time_after(self.log.newest_at());
        let n = self.log.head().next();
        let seq = Seq(n.0);
        let (from, mut content) = (send.from, send.content);
        if migration::checks_control(now.level) && !held.may_call(&from) {
            content = content.without_urgency();
        }
        if migration::sends_blocked_receipts(now.level) {
            held.record_blocked_message(&from, seq);
        }
        let conv = Conversation::Group(group.clone());
        self.ledger.push(Row {
            key,
            fingerprint: content.fingerprint(&conv),
            mid,
            seq,
            at,
            n,
            from: from.clone(),
        });
        let device = send.device;
        let what = EntryKind::GroupMessage { group, mid, from, device, seq, at, content };
        self.spread(what, Some(send.cid), now, effects);
        Ok(Accepted { mid, seq, at, dup: false })
    }

    /// Applies a user's command to the group.
    pub(crate) fn apply_group_call(
        &mut self,
        by: &UserId,
        call: &Call,
        shards: u16,
        now: Now,
        effects: &mut Vec<Effect>,
    ) -> Result<(), Refusal> {
        match (&mut self.group, call) {
            (Some(_), Call::Link(_) | Call::OpenLink { .. }) => {
                return self.change_link(by, call, now, effects);
            }
            (Some(group), Call::AdmitAccount(hash)) => return group.admit_account(*hash, now.wall),
            (Some(group), Call::Join(hash)) => group.check_link_end(*hash, now.wall)?,
            (Some(group), Call::Expel) => group.record_expulsion(by, now.wall),
            (Some(group), Call::Close) => group.end_link(),
            _ => {}
        }
        let plan = match (&self.group, call) {
            (None, Call::Create { title, members }) => {
                let at = now.time_after(self.log.newest_at());
                let (group, news) = Group::create(by, title, members, at, shards)?;
                self.group = Some(Box::new(group));
                vec![(by.clone(), news)]
            }
            (None, Call::Enter { title, .. }) => {
                let create = Call::Create { title: title.clone(), members: Vec::new() };
                return self.apply_group_call(by, &create, shards, now, effects);
            }
            (None, _) => return Err(Refusal::NotFound),
            (Some(group), Call::Create { title, members }) => {
                return group.created_again(by, title, members);
            }
            (Some(group), call) => group.plan(by, call)?,
        };
        // A new member has read nothing, and can be a bot that has not reported itself yet.
        let is_addition = matches!(plan.first(), Some((_, News::Added { .. })));
        for (by, news) in plan {
            self.change(by, news, now, effects);
        }
        if !is_addition || !migration::knows_bots(now.level) {
            self.send_group_receipts(now, effects);
        }
        Ok(())
    }

    /// Replaces or ends the link. The members get an entry about that.
    fn change_link(
        &mut self,
        by: &UserId,
        call: &Call,
        now: Now,
        effects: &mut Vec<Effect>,
    ) -> Result<(), Refusal> {
        let group = self.group.as_mut().ok_or(Refusal::NotFound)?;
        let before = group.link();
        match *call {
            Call::OpenLink { hash, expires_at } => group.open_link(by, hash, expires_at)?,
            Call::Link(link) => group.set_link(by, link)?,
            _ => {}
        }
        let link = group.link();
        if link != before && migration::logs_link_changes(now.level) {
            self.change(by.clone(), News::Link(link.is_some()), now, effects);
        }
        Ok(())
    }

    fn change(&mut self, by: UserId, news: News, now: Now, effects: &mut Vec<Effect>) {
        let (seq, at) = (Seq(self.log.head().next().0), now.time_after(self.log.newest_at()));
        let (Some(held), Some(group)) = (&mut self.group, self.features.owner.group()) else {
            return;
        };
        let news = Arc::new(news);
        held.before(&news, seq);
        let what = EntryKind::Group { group, seq, at, by: by.clone(), news: Arc::clone(&news) };
        self.spread(what, None, now, effects);
        let low = Seq(self.log.low().0);
        if let Some(held) = &mut self.group {
            if migration::records_former_members(now.level) {
                held.remember_leaving(&by, &news, seq, low);
            }
            if migration::records_removals(now.level) {
                held.update_removals(&news, at);
            }
            held.after(&by, &news);
        }
    }

    /// Appends the next entry to the group's log and sends it to all members.
    fn spread(&mut self, what: EntryKind, cid: Option<Cid>, now: Now, effects: &mut Vec<Effect>) {
        let Some(group) = &mut self.group else { return };
        let roster = group.roster();
        let is_large = group.size() >= now.large && !now.policy.history.is_zero();
        let refers = is_large && may_refer(&what, now.level);
        if refers {
            group.refer(Seq(self.log.head().next().0));
        }
        let at = now.time_after(self.log.newest_at());
        let entry = Entry { n: self.log.head().next(), at, what: what.clone() };
        self.arrived.mark(at, entry.n, now.policy.expiry);
        // Members read the entry in their own mailboxes. So each entry of this log counts as
        // delivered at once.
        self.delivered = entry.n;
        self.log.push(entry);
        effects.push(Effect::Spread(Box::new(Fanout { roster, what, cid, refers })));
        self.settle(now);
    }

    /// Records how far a member has received and read the group's messages.
    pub(super) fn apply_member_receipt(
        &mut self,
        by: &UserId,
        had: Watermarks,
        blocked: Option<privacy::BlockList>,
        now: Now,
        effects: &mut Vec<Effect>,
    ) {
        let head = Seq(self.log.head().0);
        let Some(group) = &mut self.group else { return };
        let has_new_list =
            group.set_block_list(by, blocked) && migration::sends_blocked_receipts(now.level);
        if has_new_list {
            group.record_earlier_messages(by, &|after, to| senders(&self.ledger, after, to));
        }
        if group.advance_member(by, had, head) || has_new_list {
            self.send_group_receipts(now, effects);
        }
    }

    /// Sends the receipts that are due after a change of the members or of their progress.
    pub(super) fn send_group_receipts(&mut self, now: Now, effects: &mut Vec<Effect>) {
        let (Some(held), Some(group)) = (&mut self.group, self.features.owner.group()) else {
            return;
        };
        let posts = |after, to| senders(&self.ledger, after, to);
        for DueReceipt { to, marks, unaddressed } in held.sweep_receipts(&posts) {
            let Watermarks { delivered, read } = marks;
            let (group, mut expired) = (group.clone(), held.due_expired(&to, delivered));
            expired
                .extend(unaddressed.filter(|_| migration::reports_unaddressed_messages(now.level)));
            let what = match expired.is_empty() {
                true => EnvelopeKind::Ticks { group, delivered, read },
                false => EnvelopeKind::TicksWithExpired { group, delivered, read, expired },
            };
            effects.push(Effect::envelope(to, what));
        }
    }
}

/// Returns whether the members of a large group get a reference to this entry instead of a copy.
fn may_refer(what: &EntryKind, level: u8) -> bool {
    // A member's mailbox needs the content to keep an invitation, and to ring at once.
    let needs_content = match migration::refers_to_silent_messages(level) {
        true => what.is_invitation(),
        false => what.is_silent(),
    };
    let needs_copy =
        migration::copies_in_large_groups(level) && (needs_content || what.is_urgent());
    matches!(what, EntryKind::GroupMessage { .. }) && !needs_copy
}

/// Returns sender and sequence number of a group's messages after `after`, up to `to`.
fn senders(ledger: &Ledger, after: Seq, to: Seq) -> Vec<(UserId, Seq)> {
    let rows = ledger.between(Number(after.0), Number(to.0));
    rows.map(|row| (row.from.clone(), row.seq)).collect()
}

#[cfg(test)]
mod tests;
