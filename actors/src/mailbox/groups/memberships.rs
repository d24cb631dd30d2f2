//! Memberships: the groups of a user, each with the progress of its messages.

mod stored_form;

use std::collections::{BTreeMap, VecDeque};

use serde::{Deserialize, Serialize};
use stored_form::{ChangedGroups, ShortId};

use crate::features::contacts::Marks;
use crate::features::groups::Watermarks;
use crate::ids::{GroupId, Number, Seq, UserId};
use crate::lazy_box::LazyBox;
use crate::message::group::News;

/// Groups that the owner of a mailbox is a member of.
///
/// Digests and old heads have its encoding. `stored_form` has the present form.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub(in crate::mailbox) struct Memberships {
    all: BTreeMap<GroupId, Membership>,
    #[serde(skip)]
    changed: LazyBox<ChangedGroups>,
}

impl PartialEq for Memberships {
    /// Ignores the stored rows, because they differ between replicas.
    fn eq(&self, other: &Self) -> bool {
        self.all == other.all
    }
}

impl Eq for Memberships {}

impl Memberships {
    pub(in crate::mailbox) fn get(&self, group: &GroupId) -> Option<&Membership> {
        self.all.get(group)
    }

    /// Returns a membership for a change of its marks or its undelivered messages.
    pub(in crate::mailbox) fn get_mut(&mut self, group: &GroupId) -> Option<&mut Membership> {
        let count = self.all.len();
        self.all.get_mut(group).inspect(|_| self.changed.moved.mark(group, count))
    }

    /// Returns id and title of each group, and whether the owner is an admin.
    pub(super) fn list(&self) -> Vec<(GroupId, Box<str>, bool)> {
        self.all
            .iter()
            .map(|(group, known)| (group.clone(), known.title.clone(), known.admin))
            .collect()
    }

    /// Updates the membership after a group change. Returns whether the owner is a member and must
    /// see the change.
    pub(super) fn follow(
        &mut self,
        owner: &UserId,
        group: &GroupId,
        seq: Seq,
        by: &UserId,
        news: &News,
    ) -> bool {
        let is_added = adds_user(news, owner);
        if is_added {
            let from = Watermarks { delivered: seq, read: seq };
            let new = Membership { had: from, ..Membership::default() };
            self.all.insert(group.clone(), new);
        }
        let Some(known) = self.get_mut(group) else { return false };
        known.received = seq;
        let is_changed = match news {
            News::Created { title, .. } => {
                (known.title, known.admin) = (title.clone(), by == owner);
                true
            }
            News::Added { title, .. }
            | News::Updated { title: Some(title), .. }
            | News::Configured { title: Some(title), .. } => {
                std::mem::replace(&mut known.title, title.clone()) != *title
            }
            News::Role { user, admin } if user == owner => {
                std::mem::replace(&mut known.admin, *admin) != *admin
            }
            News::Removed(users) if users.contains(owner) => self.all.remove(group).is_some(),
            News::Left if by == owner => self.all.remove(group).is_some(),
            _ => false,
        };
        if self.all.is_empty() {
            *self = Self::default();
        } else if is_added || is_changed {
            self.changed.described.mark(group, self.all.len());
        }
        true
    }

    /// Marks all messages up to log entry `n` as delivered. Calls `report` for each group whose
    /// watermarks have moved.
    pub(in crate::mailbox) fn deliver(
        &mut self,
        n: Number,
        mut report: impl FnMut(&GroupId, Watermarks),
    ) {
        let count = self.all.len();
        for (group, known) in &mut self.all {
            let Some(seq) = known.take_to(n) else { continue };
            self.changed.moved.mark(group, count);
            if seq > known.had.delivered {
                known.had.delivered = seq;
                report(group, known.had);
            }
        }
    }

    /// Returns whether an undelivered message is at log entry `n` or before it.
    pub(in crate::mailbox) fn has_undelivered_to(&self, n: Number) -> bool {
        self.all.values().any(|known| known.waiting.front().is_some_and(|(at, _)| *at <= n))
    }

    /// Returns the number of group messages that no device has acknowledged.
    #[cfg(test)]
    pub(in crate::mailbox) fn undelivered(&self) -> u64 {
        self.all.values().map(Membership::waits).sum()
    }

    /// Removes expired messages up to entry `n` from the undelivered ones, without a receipt.
    /// Calls `report` with each group's first and last such message, and its newest delivered one.
    pub(in crate::mailbox) fn expire_to(
        &mut self,
        n: Number,
        mut report: impl FnMut(&GroupId, (Seq, Seq), Seq),
    ) {
        let count = self.all.len();
        for (group, known) in &mut self.all {
            let Some(&(_, oldest)) = known.waiting.front() else { continue };
            // Reading implies delivery, also without an acknowledgement.
            let from = oldest.max(Seq(known.had.read.0.saturating_add(1)));
            let Some(to) = known.take_to(n) else { continue };
            self.changed.moved.mark(group, count);
            if to >= from {
                report(group, (from, to), known.had.delivered);
            }
        }
    }

    /// Ends all memberships, and returns their groups.
    pub(in crate::mailbox) fn leave_all(&mut self) -> impl Iterator<Item = GroupId> + use<> {
        std::mem::take(self).all.into_keys()
    }

    /// Returns the approximate memory size in bytes.
    pub(in crate::mailbox) fn weight(&self) -> usize {
        let changed = self.changed.used_weight(ChangedGroups::weight);
        self.all.values().map(Membership::weight).sum::<usize>() + changed
    }

    /// Returns whether all counters are below `end` and in order. Otherwise the stored data is
    /// damaged.
    pub(in crate::mailbox) fn is_sound(&self, end: u64) -> bool {
        self.all.values().all(|known| known.is_sound(end))
    }
}

/// Membership of the owner in a group.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::mailbox) struct Membership {
    title: Box<str>,
    admin: bool,
    /// Newest entry of the group that has arrived in this mailbox.
    received: Seq,
    /// Messages of other members that were delivered to the owner and read.
    had: Watermarks,
    /// Messages of the owner that were delivered to and read by all other members.
    sent: Watermarks,
    /// Undelivered messages of other members: pairs of log number and sequence number in the group.
    /// See `wait` for the compressed form.
    waiting: VecDeque<(Number, Seq)>,
    #[serde(skip)]
    short_id: ShortId,
}

impl Membership {
    pub(in crate::mailbox) fn title(&self) -> &str {
        &self.title
    }

    /// Returns the progress of the group's messages.
    pub(in crate::mailbox) const fn marks(&self) -> Marks {
        Marks { received: self.received, had: self.had, sent: self.sent }
    }

    /// Counts a message of the owner.
    pub(super) fn receive_own(&mut self, seq: Seq) {
        self.received = seq;
    }

    /// Keeps the next messages, up to `seq`, from causing a receipt, unless an earlier one needs it.
    pub(super) fn withhold_receipt(&mut self, seq: Seq) {
        if self.waiting.back().is_none_or(|(_, newest)| *newest <= self.had.delivered) {
            self.had.delivered = seq;
        }
    }

    /// Counts `count` messages of other members, at least one. They start at log entry `n` and at
    /// `seq` in the group.
    pub(super) fn receive(&mut self, n: Number, seq: Seq, count: u32) {
        self.received = Seq(seq.0.saturating_add(u64::from(count - 1)));
        self.wait(n, seq, count);
    }

    /// Marks the messages up to `seq` as read and delivered. Returns the watermarks for a receipt
    /// if they have moved.
    pub(in crate::mailbox) fn read(&mut self, seq: Seq) -> Option<Watermarks> {
        if self.marks().has_read(seq) {
            return None;
        }
        let read = seq.min(self.received);
        self.had = Watermarks { delivered: self.had.delivered.max(read), read };
        // `withhold_receipt` can have moved the watermark beyond the messages that a device has.
        let fetched = self.waiting.front().map_or(u64::MAX, |(_, next)| next.0.saturating_sub(1));
        Some(Watermarks { delivered: self.had.delivered.min(Seq(fetched)).max(read), read })
    }

    /// Applies the group's receipt for the owner's messages. Returns the watermarks if they have
    /// moved. They never decrease.
    pub(in crate::mailbox) fn apply_receipt(&mut self, new: Watermarks) -> Option<Watermarks> {
        let old = self.sent;
        self.sent.delivered = old.delivered.max(new.delivered);
        self.sent.read = old.read.max(new.read);
        (self.sent != old).then_some(self.sent)
    }

    /// Returns the number of pairs that stand for the undelivered messages.
    #[cfg(test)]
    pub(super) fn pairs(&self) -> usize {
        self.waiting.len()
    }

    fn is_sound(&self, end: u64) -> bool {
        self.received.0 < end
            && self.waiting.iter().all(|(n, seq)| n.0 < end && seq.0 < end)
            && self.waiting.iter().is_sorted_by(|(n, seq), next| *n < next.0 && *seq < next.1)
    }

    fn weight(&self) -> usize {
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
    #[cfg(test)]
    pub(super) fn waits(&self) -> u64 {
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

/// Returns whether a change adds this user to the group.
pub(in crate::mailbox) fn adds_user(news: &News, user: &UserId) -> bool {
    match news {
        News::Created { users, .. } | News::Added { users, .. } => users.contains(user),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn impossible_numbers_are_refused() {
        let end = 1_000;
        let membership = |waiting: &[(u64, u64)]| {
            let waiting = waiting.iter().map(|(n, seq)| (Number(*n), Seq(*seq))).collect();
            Membership { waiting, ..Membership::default() }
        };
        assert!(membership(&[(1, 5), (4, 8), (5, 20)]).is_sound(end));
        for broken in [[(4, 8), (1, 9)], [(1, 8), (4, 5)], [(1, 5), (end, 9)], [(1, 5), (4, end)]] {
            assert!(!membership(&broken).is_sound(end), "{broken:?}");
        }
    }

    proptest! {
        /// The compressed list of undelivered messages gives the same results as a full list.
        #[test]
        fn the_compressed_list_counts_like_a_full_one(
            steps in prop::collection::vec((1..5_u64, 0..3_u64, 1..9_u32, any::<u8>()), 1..60),
        ) {
            let (mut known, mut model) = (Membership::default(), VecDeque::new());
            let (mut n, mut seq) = (1, 1);
            for (others, own, count, take) in steps {
                known.wait(Number(n), Seq(seq), count);
                model.extend((0..u64::from(count)).map(|more| (n + more, seq + more)));
                n += u64::from(count);
                seq += u64::from(count);
                if take % 4 == 0 {
                    let to = n.saturating_sub(u64::from(take / 4));
                    let mut had = None;
                    while let Some((_, seq)) = model.pop_front_if(|(at, _)| *at <= to) {
                        had = Some(seq);
                    }
                    let reported = known.take_to(Number(to)).map(|seq| seq.0);
                    // Between two messages of others, only the owner's own messages may be reported
                    // as well.
                    let own = model.front().map(|(_, next)| next - 1);
                    prop_assert!(
                        reported == had || reported.is_some() && reported <= own && reported >= had,
                        "{reported:?}, not {had:?}"
                    );
                }
                // Further entries arrive. Some are the owner's own messages, which have sequence
                // numbers in the group, too.
                n += others / 4 + own / 2;
                seq += own / 2;
            }
            prop_assert!(known.waiting.len() <= 2 * model.len() + 2);
            prop_assert!(known.waits() >= model.len() as u64);
        }
    }
}
