//! Group rules: the owner's memberships, and the group itself if the mailbox belongs to one.

use std::collections::VecDeque;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::ledger::{Ledger, Row};
use super::rules::{Effect, Fanout, Mailbox, Now};
use super::time_index::mark;
use crate::group::{Group, Watermarks};
use crate::ids::{Cid, Conversation, GroupId, MessageId, Number, Seq, UserId};
use crate::message::group::{Call, News};
use crate::message::{
    Accepted, CidUse, Entry, EntryKind, ErasureTarget, REFERENCES_MAX, Refusal, Send,
};
use crate::packet::{Envelope, EnvelopeKind};

/// Membership of the owner in a group.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Membership {
    pub(super) title: Box<str>,
    pub(super) admin: bool,
    /// Newest entry of the group that has arrived in this mailbox.
    received: Seq,
    /// Messages of other members that were delivered to the owner and read.
    had: Watermarks,
    /// Messages of the owner that were delivered to and read by all other members.
    sent: Watermarks,
    /// Undelivered messages of other members: pairs of log number and sequence number in the group.
    /// See `wait` for the compressed form.
    waiting: VecDeque<(Number, Seq)>,
}

/// Progress of a group's messages.
#[derive(Debug, Clone, Copy)]
pub(super) struct Marks {
    pub(super) received: Seq,
    pub(super) had: Watermarks,
    pub(super) sent: Watermarks,
}

impl Membership {
    /// Returns whether the owner has read the group's messages up to `seq`.
    pub(super) fn has_read(&self, seq: Seq) -> bool {
        seq.min(self.received) <= self.had.read
    }

    /// Returns whether all counters are below `end` and in order. Otherwise the stored data is
    /// damaged.
    pub(super) fn is_sound(&self, end: u64) -> bool {
        self.received.0 < end
            && self.waiting.iter().all(|(n, seq)| n.0 < end && seq.0 < end)
            && self.waiting.iter().is_sorted_by(|(n, seq), next| *n < next.0 && *seq < next.1)
    }

    /// Returns the progress of the group's messages.
    pub(super) const fn marks(&self) -> Marks {
        Marks { received: self.received, had: self.had, sent: self.sent }
    }

    pub(super) fn weight(&self) -> usize {
        const FIXED: usize = 192;
        FIXED + self.waiting.len() * size_of::<(Number, Seq)>()
    }

    /// Adds `count` undelivered messages, starting at log entry `n` and at `seq` in the group. Of a
    /// series in which both numbers rise together, only the first and the last pair are stored.
    fn wait(&mut self, n: Number, seq: Seq, count: u32) {
        let more = u64::from(count.saturating_sub(1));
        let step = |(n, seq): &(Number, Seq)| n.0.wrapping_sub(seq.0);
        let last = (Number(n.0.saturating_add(more)), Seq(seq.0.saturating_add(more)));
        for new in [(n, seq), last] {
            let mut newest = self.waiting.iter().rev();
            let last = newest.next().copied();
            if last == Some(new) {
                continue;
            }
            let mut ends = last.iter().chain(newest.next());
            if self.waiting.len() > 1 && ends.all(|end| step(end) == step(&new)) {
                self.waiting.pop_back();
            }
            self.waiting.push_back(new);
        }
    }

    /// Returns the number of undelivered messages.
    fn waits(&self) -> u64 {
        let mut before: Option<(Number, Seq)> = None;
        let mut count = 0;
        for (n, seq) in &self.waiting {
            // Log number and sequence number rise together: all entries between the two pairs are
            // undelivered, too.
            let in_step = before.filter(|(at, place)| n.0 - at.0 == seq.0.wrapping_sub(place.0));
            count += in_step.map_or(1, |(at, _)| n.0 - at.0);
            before = Some((*n, *seq));
        }
        count
    }

    /// Marks all messages up to log entry `n` as delivered. Returns the newest of them.
    fn take_to(&mut self, n: Number) -> Option<Seq> {
        let mut newest = None;
        while let Some((at, seq)) = self.waiting.pop_front_if(|(at, _)| *at <= n) {
            newest = Some(seq);
            let Some((end, place)) = self.waiting.front().copied().filter(|(end, _)| *end > n)
            else {
                continue;
            };
            // Log number and sequence number rise together: all entries between the two pairs
            // belong to this group. Some may be the owner's own messages.
            if end.0 - at.0 == place.0.wrapping_sub(seq.0) {
                let had = Seq(seq.0.saturating_add(n.0 - at.0));
                newest = Some(had);
                if n.next() < end {
                    self.waiting.push_front((n.next(), had.next()));
                }
            }
            break;
        }
        if self.waiting.is_empty() {
            self.waiting.shrink_to(4);
        }
        newest
    }
}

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
                && takes_in(news, &self.owner)
            {
                effects.push(left(group, &self.owner));
            }
            return;
        }
        match what {
            EntryKind::GroupMessage { group, mid, from, device, seq, at, content } => {
                let Some(known) = self.groups.get_mut(group) else { return };
                known.received = *seq;
                match cid.filter(|_| *from == self.owner) {
                    Some(cid) => {
                        let conv = Conversation::Group(group.clone());
                        let (mid, seq, at, cid, device) =
                            (*mid, *seq, *at, cid.clone(), device.clone());
                        let cid_use = CidUse::new(&cid, &conv, content);
                        let content = Arc::clone(content);
                        let copy = EntryKind::Sent { mid, conv, seq, at, cid, device, content };
                        self.record(copy, now, effects);
                        self.cids.push(cid_use, self.log.newest_at(), now.policy.expiry);
                    }
                    None => {
                        known.wait(self.log.head().next(), *seq, 1);
                        self.record(what.clone(), now, effects);
                    }
                }
            }
            EntryKind::Referred { group, seq, count } => {
                let Some(known) = self.groups.get_mut(group) else { return };
                let (seq, count) = (*seq, (*count).clamp(1, REFERENCES_MAX));
                known.received = Seq(seq.0.saturating_add(u64::from(count - 1)));
                known.wait(self.log.head().next(), seq, count);
                let group = group.clone();
                self.record(EntryKind::Referred { group, seq, count }, now, effects);
            }
            EntryKind::Group { group, seq, by, news, .. } => {
                let concerns_them = self.follow(group, *seq, by, news);
                if concerns_them {
                    self.record(what.clone(), now, effects);
                }
            }
            EntryKind::Erased { conv, mid, seq } => {
                let (conv, mid, seq) = (conv.clone(), *mid, *seq);
                self.erase_copy(ErasureTarget { conv, mid, seq }, now, effects);
            }
            _ => {}
        }
    }

    /// Updates the membership after a group change. Returns whether the owner is a member and must
    /// see the change.
    fn follow(&mut self, group: &GroupId, seq: Seq, by: &UserId, news: &News) -> bool {
        if takes_in(news, &self.owner) {
            let from = Watermarks { delivered: seq, read: seq };
            let new = Membership { had: from, ..Membership::default() };
            self.groups.insert(group.clone(), new);
        }
        let Some(known) = self.groups.get_mut(group) else { return false };
        known.received = seq;
        match news {
            News::Created { title, .. } => {
                known.title = title.clone();
                known.admin = *by == self.owner;
            }
            News::Added { title, .. } => known.title = title.clone(),
            News::Updated { title: Some(title), .. }
            | News::Configured { title: Some(title), .. } => known.title = title.clone(),
            News::Role { user, admin } if *user == self.owner => known.admin = *admin,
            News::Removed(users) if users.contains(&self.owner) => drop(self.groups.remove(group)),
            News::Left if *by == self.owner => drop(self.groups.remove(group)),
            _ => {}
        }
        true
    }

    /// Sends delivery receipts to groups for all entries up to `n`.
    pub(super) fn deliver_groups(&mut self, n: Number, effects: &mut Vec<Effect>) {
        for (group, known) in &mut self.groups {
            if let Some(seq) = known.take_to(n)
                && seq > known.had.delivered
            {
                known.had.delivered = seq;
                effects.push(receipt(group, &self.owner, known.had));
            }
        }
    }

    /// Returns whether an acknowledgement up to `n` causes a delivery receipt to a group.
    pub(super) fn delivers_groups(&self, n: Number) -> bool {
        self.groups.values().any(|known| known.waiting.front().is_some_and(|(at, _)| *at <= n))
    }

    /// Returns the number of group messages that no device has acknowledged.
    pub(super) fn posts_undelivered(&self) -> u64 {
        self.groups.values().map(Membership::waits).sum()
    }

    /// Removes expired messages up to entry `n` from the undelivered ones, without a receipt.
    pub(super) fn expire_groups(&mut self, n: Number) {
        for known in self.groups.values_mut() {
            let _no_receipt = known.take_to(n);
        }
    }

    /// See `read`.
    pub(super) fn read_group(
        &mut self,
        group: &GroupId,
        seq: Seq,
        effects: &mut Vec<Effect>,
    ) -> Option<Seq> {
        let known = self.groups.get_mut(group).filter(|known| !known.has_read(seq))?;
        let seq = seq.min(known.received);
        known.had = Watermarks { delivered: known.had.delivered.max(seq), read: seq };
        effects.push(receipt(group, &self.owner, known.had));
        Some(seq)
    }

    /// Records how far all other members have received and read the owner's messages.
    pub(super) fn ticks(
        &mut self,
        group: GroupId,
        new: Watermarks,
        now: Now,
        effects: &mut Vec<Effect>,
    ) {
        let Some(known) = self.groups.get_mut(&group) else { return };
        let old = known.sent;
        // Invariant: watermarks never decrease.
        known.sent.delivered = old.delivered.max(new.delivered);
        known.sent.read = old.read.max(new.read);
        let Watermarks { delivered, read } = known.sent;
        if known.sent != old {
            let conv = Conversation::Group(group);
            self.record(EntryKind::Receipt { conv, by: None, delivered, read }, now, effects);
        }
    }

    /// Returns the owner's groups: id, title, and whether the owner is an admin.
    #[must_use]
    pub fn groups(&self) -> Vec<(GroupId, Box<str>, bool)> {
        let summary = |(group, known): (&GroupId, &Membership)| {
            (group.clone(), known.title.clone(), known.admin)
        };
        self.groups.iter().map(summary).collect()
    }
}

/// Returns whether a change adds this user to the group.
fn takes_in(news: &News, user: &UserId) -> bool {
    match news {
        News::Created { users, .. } | News::Added { users, .. } => users.contains(user),
        _ => false,
    }
}

/// Creates the envelope that removes an erased user from a group.
pub(super) fn left(group: &GroupId, by: &UserId) -> Effect {
    let what = EnvelopeKind::Left { by: by.clone() };
    Effect::Enclose(Envelope { to: UserId::of_group(group), what })
}

fn receipt(to: &GroupId, by: &UserId, had: Watermarks) -> Effect {
    let Watermarks { delivered, read } = had;
    let what = EnvelopeKind::Receipt { by: by.clone(), delivered, read };
    Effect::Enclose(Envelope { to: UserId::of_group(to), what })
}

/// Mailbox of a group.
impl Mailbox {
    /// Returns the group, or `None` for a user's mailbox.
    #[must_use]
    pub fn group(&self) -> Option<&Group> {
        self.group.as_deref()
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
        let at = now.time_after(self.log.newest_at());
        let n = self.log.head().next();
        let seq = Seq(n.0);
        let (from, content) = (send.from, send.content);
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
    pub fn call(
        &mut self,
        by: &UserId,
        call: &Call,
        shards: u16,
        now: Now,
        effects: &mut Vec<Effect>,
    ) -> Result<(), Refusal> {
        if let (Some(group), Call::Link(link)) = (&mut self.group, call) {
            return group.set_link(by, *link);
        }
        let plan = match (&self.group, call) {
            (None, Call::Create { title, members }) => {
                let at = now.time_after(self.log.newest_at());
                let (group, news) = Group::create(by, title, members, at, shards)?;
                self.group = Some(Box::new(group));
                vec![(by.clone(), news)]
            }
            (None, _) => return Err(Refusal::NotFound),
            (Some(group), Call::Create { title, members }) => {
                return group.created_again(by, title, members);
            }
            (Some(group), call) => group.plan(by, call)?,
        };
        for (by, news) in plan {
            self.change(by, news, now, effects);
        }
        self.tell_ticks(effects);
        Ok(())
    }

    fn change(&mut self, by: UserId, news: News, now: Now, effects: &mut Vec<Effect>) {
        let (seq, at) = (Seq(self.log.head().next().0), now.time_after(self.log.newest_at()));
        let (Some(held), Some(group)) = (&mut self.group, self.owner.group()) else { return };
        let news = Arc::new(news);
        held.before(&news, seq);
        let what = EntryKind::Group { group, seq, at, by: by.clone(), news: Arc::clone(&news) };
        self.spread(what, None, now, effects);
        let low = Seq(self.log.low().0);
        if let Some(held) = &mut self.group {
            if now.level >= 2 {
                held.remember_leaving((&by, &news), seq, low);
            }
            held.after(&by, &news);
        }
    }

    /// Appends the next entry to the group's log and sends it to all members.
    fn spread(&mut self, what: EntryKind, cid: Option<Cid>, now: Now, effects: &mut Vec<Effect>) {
        let Some(group) = &mut self.group else { return };
        let roster = group.roster();
        let is_large = group.size() >= now.large && !now.policy.history.is_zero();
        // A reference does not tell whether its message is silent or urgent. From level 2 on,
        // members get such messages as copies. Most of them are short.
        let refers = is_large
            && matches!(what, EntryKind::GroupMessage { .. })
            && (now.level < 2 || !what.is_silent() && !what.is_urgent());
        if refers {
            group.refer(Seq(self.log.head().next().0));
        }
        let at = now.time_after(self.log.newest_at());
        let entry = Entry { n: self.log.head().next(), at, what: what.clone() };
        mark(&mut self.arrived, at, entry.n, now.policy.expiry);
        // Members read the entry in their own mailboxes. So each entry of this log counts as
        // delivered at once.
        self.delivered = entry.n;
        self.log.push(entry);
        effects.push(Effect::Spread(Box::new(Fanout { roster, what, cid, refers })));
        self.settle(now);
    }

    /// Records how far a member has received and read the group's messages.
    pub(super) fn got(
        &mut self,
        by: &UserId,
        delivered: Seq,
        read: Seq,
        effects: &mut Vec<Effect>,
    ) {
        let head = Seq(self.log.head().0);
        if self.group.as_mut().is_some_and(|group| group.got(by, delivered, read, head)) {
            self.tell_ticks(effects);
        }
    }

    fn tell_ticks(&mut self, effects: &mut Vec<Effect>) {
        let (Some(held), Some(group)) = (&mut self.group, self.owner.group()) else { return };
        let ledger = &self.ledger;
        let posts = |after: Seq, to: Seq| {
            let rows = ledger.between(Number(after.0), Number(to.0));
            rows.map(|row| (row.from.clone(), row.seq)).collect()
        };
        for (to, Watermarks { delivered, read }) in held.to_tell(&posts) {
            let what = EnvelopeKind::Ticks { group: group.clone(), delivered, read };
            effects.push(Effect::Enclose(Envelope { to, what }));
        }
    }
}

#[cfg(test)]
mod tests;
