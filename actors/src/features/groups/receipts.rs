//! Group receipts: track the members' progress and find the senders that must get a receipt.

use std::collections::{BTreeMap, BTreeSet};

use super::{Group, Member, Roster, Watermarks};
use crate::ids::{Seq, UserId};
use crate::mutant::{Mutant, is_planted};

/// Indexes derived from the members, without the progress of bots. They do not take part in
/// comparisons of groups.
#[derive(Debug, Clone, Default)]
pub(super) struct Index {
    pub(super) roster: Option<Roster>,
    pub(super) delivered: BTreeSet<(Seq, UserId)>,
    pub(super) read: BTreeSet<(Seq, UserId)>,
}

impl PartialEq for Index {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Index {}

impl Index {
    pub(super) fn enter(&mut self, user: &UserId, at: Watermarks) {
        self.roster = None;
        self.delivered.insert((at.delivered, user.clone()));
        self.read.insert((at.read, user.clone()));
    }

    pub(super) fn leave(&mut self, user: &UserId, at: Watermarks) {
        self.roster = None;
        self.delivered.remove(&(at.delivered, user.clone()));
        self.read.remove(&(at.read, user.clone()));
    }

    pub(super) fn check<'a>(&self, people: impl Iterator<Item = (&'a UserId, &'a Member)> + Clone) {
        let of = |mark: fn(&Watermarks) -> Seq| -> BTreeSet<(Seq, UserId)> {
            people.clone().map(|(user, member)| (mark(&member.at), user.clone())).collect()
        };
        assert_eq!(self.delivered, of(|at| at.delivered), "the delivery index matches the members");
        assert_eq!(self.read, of(|at| at.read), "the read index matches the members");
    }
}

/// Function that returns sender and sequence number of the messages in a range, in order. The range
/// excludes the first argument and includes the second.
pub(crate) type SenderLookup<'a> = &'a dyn Fn(Seq, Seq) -> Vec<(UserId, Seq)>;

/// Senders who get a receipt, each with the oldest message that it passes for the first time.
type Senders = BTreeMap<UserId, Seq>;

/// Receipt for one sender.
pub(crate) struct DueReceipt {
    pub(crate) to: UserId,
    /// Progress of all other people.
    pub(crate) marks: Watermarks,
    /// Messages that the progress passes only because all these people have joined later.
    pub(crate) unaddressed: Option<(Seq, Seq)>,
}

impl Group {
    /// Rebuilds the indexes after the group was decoded.
    pub(crate) fn restore_index(&mut self) {
        let mut index = Index::default();
        for (user, member) in self.people() {
            index.enter(user, member.at);
        }
        self.index = index;
    }

    /// Updates the progress of a member. Returns whether it has changed.
    pub(crate) fn advance_member(&mut self, by: &UserId, had: Watermarks, head: Seq) -> bool {
        let Some(member) = self.members.get_mut(by).filter(|_| !self.bots.contains_key(by)) else {
            return false;
        };
        let old = member.at;
        member.at.read = old.read.max(had.read.min(head));
        member.at.delivered = old.delivered.max(had.delivered.min(head)).max(member.at.read);
        let new = member.at;
        if new == old {
            return false;
        }
        let roster = self.index.roster.take();
        self.index.leave(by, old);
        self.index.enter(by, new);
        self.index.roster = roster;
        true
    }

    /// Returns the senders that must get a receipt after a change, with the progress of all other
    /// people and the messages that had none of them as a recipient. Each progress is reported once.
    pub(crate) fn sweep_receipts(&mut self, posts: SenderLookup<'_>) -> Vec<DueReceipt> {
        let mut senders = Senders::new();
        for kind in KINDS {
            self.sweep(kind, posts, &mut senders);
        }
        let receipts = senders.into_iter().filter_map(|(user, oldest)| {
            let delivered = lowest_except(&self.index.delivered, &user)?;
            let read = lowest_except(&self.index.read, &user)?;
            let is_told = self.has(&user) && !self.is_blocked(&user);
            let unaddressed = self.before_all_others(&user, oldest);
            let marks = Watermarks { delivered, read };
            is_told.then_some(DueReceipt { to: user, marks, unaddressed })
        });
        let mut receipts: Vec<_> = receipts.collect();
        let blocked = self.due_to_blocked_senders().into_iter();
        receipts.extend(blocked.map(|(to, marks)| DueReceipt { to, marks, unaddressed: None }));
        receipts
    }

    /// Returns the range from a message up to the first entry that has added another present person.
    /// `None` if one of them was a member at that message.
    fn before_all_others(&self, sender: &UserId, message: Seq) -> Option<(Seq, Seq)> {
        let others = self.joined.iter().filter(|(user, _)| *user != sender && !self.is_bot(user));
        let mut starts = others.map(|(_, since)| (*since > message).then_some(*since));
        let first = starts.try_fold(Seq(u64::MAX), |first, since| Some(first.min(since?)))?;
        (first.0 < u64::MAX).then(|| (message, Seq(first.0 - 1)))
    }

    /// Returns a range that covers the lookups of `sweep_receipts` after any change.
    #[must_use]
    pub(crate) fn unreported(&self) -> (Seq, Seq) {
        (self.reported.read.min(self.reported.delivered), Seq(u64::MAX))
    }

    /// Returns ranges that cover the lookups of `sweep_receipts` after a member's receipt. For
    /// several receipts, their ranges together do: lookups begin only when one of the two slowest
    /// members moves.
    #[must_use]
    pub(crate) fn lookups_after_receipt(&self, by: &UserId, had: Watermarks) -> Vec<(Seq, Seq)> {
        let had = Watermarks { delivered: had.delivered.max(had.read), ..had };
        let mut ranges = Vec::new();
        for kind in KINDS {
            let mark = |marks| kind.mark(marks);
            let mut lowest = (kind.set)(&self.index).iter();
            let (Some(slowest), second) = (lowest.next(), lowest.next()) else { continue };
            if second.is_none() && self.bots.is_empty() {
                continue;
            }
            let end = |(at, user): &(Seq, UserId)| {
                if user == by && mark(had) > *at { Seq(u64::MAX) } else { *at }
            };
            ranges.push((mark(self.reported), end(slowest)));
            let ahead = mark(self.members[&slowest.1].ahead).max(slowest.0);
            ranges.extend(second.map(|second| (ahead, end(second))));
        }
        ranges
    }

    fn sweep(&mut self, kind: Kind, posts: SenderLookup<'_>, senders: &mut Senders) {
        let mut pass = |user: UserId, seq: Seq| {
            senders.entry(user).and_modify(|oldest| *oldest = seq.min(*oldest)).or_insert(seq);
        };
        let mut lowest = (kind.set)(&self.index).iter();
        let Some((mut low, last)) = lowest.next().cloned() else {
            return;
        };
        if is_planted(Mutant::TicksOfTheFastest) {
            low = (kind.set)(&self.index).last().map_or(low, |(seq, _)| *seq);
        }
        let next = match lowest.next() {
            Some((next, _)) => *next,
            // A single person gets no receipts, but gives them to bots.
            None if self.bots.is_empty() => return,
            None => low,
        };
        let reported = (kind.of)(&mut self.reported);
        let from = std::mem::replace(reported, low.max(*reported));
        if low > from {
            for (user, seq) in posts(from, low) {
                if self.members.get(&user).is_some_and(|member| kind.mark(member.ahead) < seq) {
                    pass(user, seq);
                }
            }
        }
        if next > low
            && self.members.get(&last).is_some_and(|member| kind.mark(member.ahead) < next)
            && let Some(member) = self.members.get_mut(&last)
        {
            let from = std::mem::replace((kind.of)(&mut member.ahead), next).max(low);
            if let Some((user, seq)) = posts(from, next).into_iter().find(|it| it.0 == last) {
                pass(user, seq);
            }
        }
    }
}

/// Kind of progress: delivered or read.
#[derive(Clone, Copy)]
struct Kind {
    of: fn(&mut Watermarks) -> &mut Seq,
    set: fn(&Index) -> &BTreeSet<(Seq, UserId)>,
}

impl Kind {
    fn mark(self, mut marks: Watermarks) -> Seq {
        *(self.of)(&mut marks)
    }
}

const KINDS: [Kind; 2] = [
    Kind { of: |marks| &mut marks.delivered, set: |index| &index.delivered },
    Kind { of: |marks| &mut marks.read, set: |index| &index.read },
];

/// Returns the lowest progress of all members except one. `None` if there are no others.
fn lowest_except(marks: &BTreeSet<(Seq, UserId)>, but: &UserId) -> Option<Seq> {
    let mut others = marks.iter().filter(|(_, user)| user != but).map(|(seq, _)| *seq);
    if is_planted(Mutant::TicksOfTheFastest) { others.next_back() } else { others.next() }
}
