//! Group model: checks of the order, the members and the receipts of a group.
//!
//! Some runs have one group.

use std::collections::BTreeMap;

use actors::ids::{Cid, Conversation, GroupId, MessageId, Seq, UserId};
use actors::mailbox::rules::Mailbox;
use actors::message::EntryKind;
use actors::message::group::{Call, News};
use actors::shard::state::State;

use super::excuses::{Excuse, Excuses};

/// Entry of the group.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Fact {
    Post(MessageId, UserId),
    Change(UserId, News),
}

/// State of the group, combined from the logs of its members.
#[derive(Debug)]
pub(crate) struct GroupModel {
    pub(crate) group: GroupId,
    founder: UserId,
    /// Entries by sequence number.
    order: BTreeMap<u64, Fact>,
    /// Newest entry of each member; `None` for former members.
    place: BTreeMap<UserId, Option<u64>>,
    /// Newest message that each member has acknowledged or read.
    had: BTreeMap<UserId, Seq>,
    /// Newest entry whose receipt has reached the group, by member and the entry that added them.
    confirmed: BTreeMap<(UserId, u64), u64>,
    /// Log index of the newest committed request to remove each user.
    put_out: BTreeMap<UserId, u64>,
    /// Log index of the newest state of the group, and the entry that added each of its members.
    joined: (u64, BTreeMap<UserId, Seq>),
    ticks: BTreeMap<UserId, (Seq, Seq)>,
    pub(crate) excuses: Excuses,
}

impl GroupModel {
    /// Returns the group that `founder` will create.
    pub(crate) fn of(founder: &UserId) -> Self {
        Self {
            group: GroupId::made_by(founder, &Cid::parse("club").unwrap()),
            founder: founder.clone(),
            order: BTreeMap::new(),
            place: BTreeMap::new(),
            had: BTreeMap::new(),
            confirmed: BTreeMap::new(),
            put_out: BTreeMap::new(),
            joined: (0, BTreeMap::new()),
            ticks: BTreeMap::new(),
            excuses: Excuses::default(),
        }
    }

    pub(crate) fn owner(&self) -> UserId {
        UserId::of_group(&self.group)
    }

    pub(crate) fn conv(&self) -> Conversation {
        Conversation::Group(self.group.clone())
    }

    /// Returns whether any user has received the creation of the group.
    pub(crate) fn is_made(&self) -> bool {
        !self.order.is_empty()
    }

    /// Returns whether the user is a member, according to the log of the user.
    pub(crate) fn has(&self, user: &UserId) -> bool {
        self.place.get(user).is_some_and(Option::is_some)
    }

    pub(crate) fn was_put_out(&self, user: &UserId) -> bool {
        self.put_out.contains_key(user)
    }

    /// Returns the entry that added a user, if the user is certainly a member at the newest commit.
    pub(crate) fn membership(&self, user: &UserId) -> Option<Seq> {
        let (index, members) = &self.joined;
        let is_current = self.put_out.get(user).is_none_or(|removal| removal <= index);
        members.get(user).copied().filter(|_| is_current)
    }

    /// Records a group request that was committed at this log index.
    pub(crate) fn committed(&mut self, call: &Call, index: u64) {
        let Call::Remove(users) = call else { return };
        for user in users {
            let newest = self.put_out.entry(user.clone()).or_default();
            *newest = index.max(*newest);
        }
    }

    /// Records the members and the receipts that the group has applied, if it is in this shard.
    pub(crate) fn applied(&mut self, state: &State) {
        let Some(group) = state.mailbox(&self.owner()).and_then(Mailbox::group) else { return };
        if state.applied().0 > self.joined.0 {
            self.joined = (state.applied().0, group.joined().clone());
        }
        let Some(any) = group.joined().keys().next() else { return };
        for member in group.progress(any).unwrap() {
            let since = group.joined()[&member.user].0;
            let confirmed = self.confirmed.entry((member.user, since)).or_default();
            *confirmed = member.delivered.0.max(*confirmed);
        }
    }

    /// Checks a new entry in the log of a user.
    pub(crate) fn saw(&mut self, user: &UserId, what: &EntryKind) {
        let (seq, fact) = match what {
            EntryKind::GroupMessage { mid, from, seq, .. } => {
                (seq.0, Fact::Post(*mid, from.clone()))
            }
            EntryKind::Sent { mid, seq, .. } => (seq.0, Fact::Post(*mid, user.clone())),
            EntryKind::Group { seq, by, news, .. } => {
                (seq.0, Fact::Change(by.clone(), News::clone(news)))
            }
            EntryKind::Receipt { delivered, read, .. } => {
                return self.told(user, *delivered, *read);
            }
            EntryKind::ReceiptWithExpired { delivered, read, expired, .. } => {
                expired.iter().for_each(|(_, last)| self.check_unaddressed(user, last));
                return self.told(user, *delivered, *read);
            }
            other => panic!("not a group entry: {other:?}"),
        };
        let known = self.order.entry(seq).or_insert_with(|| fact.clone());
        assert_eq!(*known, fact, "members received different entries at {seq}");
        let place = self.place.entry(user.clone()).or_default();
        if fact.brings(user) {
            assert_eq!(*place, None, "{user} was already a member");
        } else {
            assert_eq!(*place, Some(seq - 1), "{user} received {seq} without the previous entry");
        }
        *place = (!fact.puts_out(user)).then_some(seq);
    }

    /// Records that a device of the user has this entry.
    pub(crate) fn acknowledged(&mut self, user: &UserId, seq: Seq) {
        let had = self.had.entry(user.clone()).or_default();
        *had = seq.max(*had);
    }

    fn told(&mut self, user: &UserId, delivered: Seq, read: Seq) {
        assert!(self.has(user), "a former member got a receipt");
        assert!(read <= delivered, "more read than delivered");
        let ticks = self.ticks.entry(user.clone()).or_default();
        assert!(ticks.0 <= delivered && ticks.1 <= read, "the receipt decreased");
        assert!(*ticks != (delivered, read), "the receipt has no change");
        *ticks = (delivered, read);
        for (other, since) in self.members() {
            let had = self.had.get(&other).copied().unwrap_or_default().0.max(since);
            if other != *user && delivered.0 > had {
                let has_left =
                    self.was_put_out(&other) && self.membership(&other) != Some(Seq(since));
                assert!(has_left, "{user} got a receipt for {delivered}: {other} has {had}");
                self.excuses.record(Excuse::RemovedMember, 1);
            }
        }
    }

    /// No message expires in a run, so a range ends just before the addition of another member.
    fn check_unaddressed(&self, sender: &UserId, last: Seq) {
        if let Some(next) = self.order.get(&(last.0 + 1)) {
            let is_addition = matches!(next, Fact::Change(_, News::Added { .. }));
            assert!(is_addition, "a message of {sender} up to {last} expired too early");
        }
    }

    /// Returns the current members, each with the sequence number of the entry that added them.
    ///
    /// Ignores entries after the first unknown one. A new member receives later entries, possibly
    /// before the others have received all earlier ones.
    fn members(&self) -> BTreeMap<UserId, u64> {
        self.members_after(u64::MAX)
    }

    /// Returns the members after an entry, like `members`.
    fn members_after(&self, last: u64) -> BTreeMap<UserId, u64> {
        let mut members = BTreeMap::new();
        let seen = (1..).zip(self.order.range(..=last)).take_while(|(at, (seq, _))| at == *seq);
        for (_, (seq, fact)) in seen {
            let (by, news) = match fact {
                Fact::Change(by, news) => (by, news),
                Fact::Post(_, from) => {
                    assert!(members.contains_key(from), "{from} sent {seq} without being a member");
                    continue;
                }
            };
            match news {
                News::Created { users, .. } | News::Added { users, .. } => {
                    members.extend(users.iter().map(|user| (user.clone(), *seq)));
                }
                News::Removed(users) => members.retain(|user, _| !users.contains(user)),
                News::Left => members.retain(|user, _| user != by),
                _ => {}
            }
        }
        members
    }

    /// Returns whether a message is at the acknowledged position.
    pub(crate) fn holds(&self, seq: Seq, mid: MessageId, from: &UserId) -> bool {
        self.order.get(&seq.0) == Some(&Fact::Post(mid, from.clone()))
    }

    /// Final check: every member has all entries, and every sender has all receipts. Omits only
    /// the results that need a mailbox for which `is_judged` returns `false`.
    pub(crate) fn at_the_end(&self, is_judged: impl Fn(&UserId) -> bool) {
        if !is_judged(&self.owner()) {
            return;
        }
        let (members, head) = (self.members(), self.order.keys().next_back().copied());
        let is_complete = head.is_none_or(|head| self.order.len() as u64 == head);
        // Only the founder is a member all the time, and so receives every entry.
        assert!(is_complete || !is_judged(&self.founder), "some group entries never arrived");
        for (user, place) in self.place.iter().filter(|(user, _)| is_judged(user)) {
            let is_member = if is_complete { members.contains_key(user) } else { place.is_some() };
            assert_eq!(*place, head.filter(|_| is_member), "{user} must have all group entries");
        }
        // A receipt needs the acknowledgements of all members.
        if !members.keys().all(is_judged) {
            return;
        }
        for (user, since) in &members {
            let mut own = self.order.range(since..).filter(|(_, fact)| fact.is_by(user));
            if let Some((newest, _)) = own.rfind(|(seq, _)| self.is_receipt_due(user, **seq)) {
                let reported = self.ticks.get(user).map_or(0, |ticks| ticks.0.0);
                assert!(
                    reported >= *newest,
                    "the last receipt of {user} must cover {newest}: {reported}"
                );
            }
        }
    }

    /// Returns whether the message of a present member must get a receipt.
    ///
    /// Only a sender who is alone gets none: at the message, or after the removal of the last other
    /// member, whose receipt the group did not have.
    fn is_receipt_due(&self, sender: &UserId, seq: u64) -> bool {
        let mut later = self.order.range(seq..).map(|(at, _)| *at);
        let Some(alone) = later.find(|at| self.members_after(*at).len() == 1) else { return true };
        let has_it = |member: (UserId, u64)| {
            let confirmed = self.confirmed.get(&member).copied().unwrap_or_default();
            member.0 == *sender || confirmed.max(member.1) >= seq
        };
        alone > seq && self.members_after(alone - 1).into_iter().all(has_it)
    }
}

impl Fact {
    fn brings(&self, user: &UserId) -> bool {
        matches!(self, Self::Change(_, News::Created { users, .. } | News::Added { users, .. })
            if users.contains(user))
    }

    fn puts_out(&self, user: &UserId) -> bool {
        match self {
            Self::Change(_, News::Removed(users)) => users.contains(user),
            Self::Change(by, News::Left) => by == user,
            _ => false,
        }
    }

    fn is_by(&self, user: &UserId) -> bool {
        matches!(self, Self::Post(_, from) if from == user)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_receipt_stays_due_after_its_member_was_removed() {
        let [ann, bob, cat] = ["ann", "bob", "cat"].map(|name| UserId::parse(name).unwrap());
        let change = |news| Fact::Change(ann.clone(), news);
        let created = News::Created { title: "Club".into(), users: vec![ann.clone(), bob.clone()] };
        let post = Fact::Post(MessageId(1), ann.clone());
        let mut model = GroupModel::of(&ann);
        let facts = [change(created), post.clone(), change(News::Removed(vec![bob.clone()])), post];
        model.order = (1..).zip(facts).collect();
        model.order.insert(5, change(News::Added { title: "Club".into(), users: vec![cat] }));
        assert!(!model.is_receipt_due(&ann, 2), "the group never had bob's receipt");
        model.confirmed.insert((bob, 1), 2);
        assert!(model.is_receipt_due(&ann, 2));
        assert!(!model.is_receipt_due(&ann, 4), "ann was alone");
    }
}
