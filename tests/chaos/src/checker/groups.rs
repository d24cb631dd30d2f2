//! Groups: order and members of each group, and a check of each member's entries.
//!
//! The order is combined from the logs of all members. A member must have all entries from the time
//! of the membership, and no others.

use std::collections::{BTreeMap, HashMap, HashSet};

use super::final_checks::absent;
use super::logs::Place;
use super::sent_message_index::{MessagePosition, Users};
use super::{Kind, Pass, Verdict};

/// Entry of a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fact {
    /// Message from this user.
    Post { mid: u64, from: usize },
    /// Change, with the hash of its content.
    Change(u64),
}

/// Users that a change adds and removes.
#[derive(Debug, Clone, Default)]
pub(super) struct Change {
    pub(super) comes: Vec<usize>,
    pub(super) goes: Vec<usize>,
}

/// State of all groups.
#[derive(Default)]
pub(super) struct Groups {
    pub(super) all: BTreeMap<usize, Group>,
    pub(super) changes: HashMap<u64, Change>,
    /// Read markers by user and group: sequence number and time, both ascending.
    pub(super) reads: HashMap<(usize, usize), Vec<(u64, u64)>>,
}

impl Groups {
    /// Returns the time at which the user had read up to `seq`.
    fn read_at(&self, user: usize, group: usize, seq: u64) -> Option<u64> {
        let reads = self.reads.get(&(user, group))?;
        let first = reads.partition_point(|(read, _)| *read < seq);
        reads.get(first).map(|(_, at)| *at)
    }
}

/// State of one group.
#[derive(Default)]
pub(super) struct Group {
    /// Entries by sequence number, as first recorded, with the earliest time.
    order: BTreeMap<u64, (Fact, u64)>,
    /// Sequence number of each message, as first recorded.
    positions: HashMap<u64, u64>,
    /// Sequence numbers of the acknowledged messages.
    acknowledged: HashSet<u64>,
    /// Entries that each user received.
    views: BTreeMap<usize, View>,
    /// Memberships of each user.
    stints: BTreeMap<usize, Vec<Stint>>,
    /// Receipts that each user got for own messages.
    ticks: HashMap<usize, Vec<Tick>>,
}

/// Entries of a group that one user received.
#[derive(Default)]
struct View {
    /// Entry number in the user's log, time and content, by sequence number.
    entries: BTreeMap<u64, (u64, u64, Fact)>,
    mids: HashSet<u64>,
    /// Highest sequence number so far.
    newest: u64,
}

/// Membership, from the entry that adds the user up to and including the entry that removes the
/// user.
#[derive(Debug, Clone, Copy)]
struct Stint {
    from: u64,
    to: Option<u64>,
}

impl Stint {
    fn holds(self, seq: u64) -> bool {
        seq >= self.from && self.to.is_none_or(|to| seq <= to)
    }
}

/// Receipt: highest sequence numbers that all other members have received and read.
struct Tick {
    marks: (u64, u64),
    at: u64,
    /// Highest sequence number that the sender had received at this time.
    seen: u64,
}

impl Group {
    /// Records an entry in a user's log. Returns whether the user already had it, whether it came
    /// after a later one, and whether other users saw a different order.
    fn see(&mut self, Place { user, n, at }: Place, seq: u64, fact: Fact) -> (bool, bool, bool) {
        let known = self.order.entry(seq).or_insert((fact, at));
        known.1 = at.min(known.1);
        let known = known.0;
        let view = self.views.entry(user).or_default();
        let mut again = view.entries.get(&seq).is_some_and(|(_, _, seen)| *seen == fact);
        let mut elsewhere = false;
        if let Fact::Post { mid, .. } = fact {
            again |= !view.mids.insert(mid);
            elsewhere = *self.positions.entry(mid).or_insert(seq) != seq;
        }
        let late = seq < view.newest;
        view.newest = seq.max(view.newest);
        view.entries.entry(seq).or_insert((n, at, fact));
        (again, late, known != fact || elsewhere)
    }

    /// Returns the highest known sequence number.
    fn head(&self) -> u64 {
        self.order.keys().next_back().copied().unwrap_or(0)
    }

    /// Derives the memberships from the changes.
    fn settle(&mut self, changes: &HashMap<u64, Change>) {
        for (seq, (fact, _)) in &self.order {
            let Fact::Change(hash) = fact else { continue };
            let Some(Change { comes, goes }) = changes.get(hash) else { continue };
            for user in comes {
                let stints = self.stints.entry(*user).or_default();
                if stints.last().is_none_or(|last| last.to.is_some()) {
                    stints.push(Stint { from: *seq, to: None });
                }
            }
            for user in goes {
                let last = self.stints.get_mut(user).and_then(|stints| stints.last_mut());
                if let Some(last) = last.filter(|last| last.to.is_none()) {
                    last.to = Some(*seq);
                }
            }
        }
    }

    fn stint(&self, user: usize, seq: u64) -> Option<Stint> {
        let stints = self.stints.get(&user).map_or(&[][..], Vec::as_slice);
        stints.iter().copied().find(|stint| stint.holds(seq))
    }

    /// Returns whether a receipt had to wait for this user. This applies to members at the time of
    /// the message, unless the sender had already seen them leave.
    fn counts(&self, user: usize, seq: u64, tick: &Tick) -> bool {
        let stint = self.stint(user, seq);
        stint.is_some_and(|stint| stint.to.is_none_or(|to| to > tick.seen))
    }

    /// Returns the entry number of a group message in the user's log.
    fn number(&self, user: usize, position: MessagePosition) -> Option<u64> {
        let (n, _, fact) = self.views.get(&user)?.entries.get(&position.seq)?;
        matches!(fact, Fact::Post { mid, .. } if *mid == position.mid).then_some(*n)
    }
}

impl Pass {
    /// Records the next group entry of a user's log. Returns whether the user already had it.
    pub(super) fn saw(&mut self, place: Place, group: usize, seq: u64, fact: Fact) -> bool {
        let known = self.groups.all.entry(group).or_default();
        let Place { user, n, at } = place;
        let (again, late, differs) = known.see(place, seq, fact);
        let (name, conv) = (self.users.name(user), self.users.name(group));
        if differs && !again {
            let text = || format!("entry {n} of {name} differs from others at {seq} of {conv}");
            self.verdict.add(Kind::DifferentGroupOrder, at, text);
        } else if late && !again {
            let text = || format!("entry {n} of {name} is {seq} of {conv}, after a later one");
            self.verdict.add(Kind::Misordered, at, text);
        }
        again
    }

    /// Records a receipt that a user got for messages to a group.
    pub(super) fn told_of_group(&mut self, user: usize, group: usize, at: u64, marks: (u64, u64)) {
        let known = self.groups.all.entry(group).or_default();
        let seen = known.views.get(&user).map_or(0, |view| view.newest);
        known.ticks.entry(user).or_default().push(Tick { marks, at, seen });
    }

    /// Checks the groups. Requires that all logs have been processed.
    pub(super) fn end_groups(&mut self) {
        let mut groups = std::mem::take(&mut self.groups);
        for message in self.messages.all.iter().filter(|message| message.is_post) {
            let (Some(position), Some(at)) = (message.position, message.marked_at) else {
                continue;
            };
            let group = groups.all.entry(message.to).or_default();
            let fact = Fact::Post { mid: position.mid, from: message.from };
            group.order.entry(position.seq).or_insert((fact, at));
            group.acknowledged.insert(position.seq);
        }
        for (id, group) in &mut groups.all {
            group.settle(&groups.changes);
            let conv = self.users.name(*id);
            let is_change = |(fact, _): &&(Fact, u64)| matches!(fact, Fact::Change(_));
            let changes = group.order.values().filter(is_change).count();
            self.verdict.counts.changes += u64::try_from(changes).unwrap_or(u64::MAX);
            self.verdict.counts.groups += 1;
            leaks(&mut self.verdict, group, conv, &self.users);
            holes(&mut self.verdict, group, conv, &self.users);
        }
        let mut newest = HashMap::new();
        for index in 0..self.messages.all.len() {
            let to = self.messages.all[index].to;
            let Some(group) = groups.all.get(&to) else { continue };
            self.in_order_of_sending(index, &mut newest);
            self.everybody_has(index, group);
            self.ticked_in(index, group, &groups);
        }
    }

    /// Checks that the messages of one device to one group keep the order of sending.
    fn in_order_of_sending(
        &mut self,
        index: usize,
        newest: &mut HashMap<(usize, u64, usize), u64>,
    ) {
        let message = &self.messages.all[index];
        let Some(MessagePosition { seq, .. }) = message.position else { return };
        let highest = newest.entry((message.from, message.device, message.to)).or_default();
        if seq < *highest {
            let names = (self.users.name(message.from), self.users.name(message.to));
            let at = message.marked_at.unwrap_or(message.invoked_at);
            let text =
                || format!("{}'s {} overtook an earlier one in {}", names.0, message.cid, names.1);
            self.verdict.add(Kind::Misordered, at, text);
        }
        *highest = seq.max(*highest);
    }

    /// Checks that an acknowledged message is on all devices of all members at that time.
    fn everybody_has(&mut self, index: usize, group: &Group) {
        let message = &self.messages.all[index];
        let (Some(at), Some(position)) = (message.marked_at, message.position) else { return };
        let from = self.users.name(message.from);
        for user in group.stints.keys().filter(|user| group.stint(**user, position.seq).is_some()) {
            let name = self.users.name(*user);
            for device in absent(&self.logs[*user], group.number(*user, position)) {
                let text = || {
                    format!("{name}/{device} never received {from}'s group message {}", message.cid)
                };
                self.verdict.add(Kind::Lost, at, text);
            }
        }
    }

    /// Checks that the sender got each receipt after the acknowledgements of all other members.
    /// Members that the sender had already seen leave do not count.
    fn ticked_in(&mut self, index: usize, group: &Group, groups: &Groups) {
        let message = &self.messages.all[index];
        let Some(position) = message.position else { return };
        let ticks = group.ticks.get(&message.from).map_or(&[][..], Vec::as_slice);
        let delivered = ticks.iter().find(|tick| tick.marks.0 >= position.seq);
        let read = ticks.iter().find(|tick| tick.marks.1 >= position.seq);
        for (tick, what) in [(delivered, "have"), (read, "have read")] {
            let Some(tick) = tick else { continue };
            let others = group.stints.keys().filter(|user| **user != message.from);
            for user in others.filter(|user| group.counts(**user, position.seq, tick)) {
                let read = groups.read_at(*user, message.to, position.seq);
                let number = group.number(*user, position).filter(|_| what == "have");
                let devices = self.logs[*user].devices.values();
                let acked = devices.filter_map(|device| device.acked_at(number?));
                if acked.chain(read).min().is_some_and(|at| at <= tick.at) {
                    continue;
                }
                let names = (self.users.name(message.from), self.users.name(*user));
                let text =
                    format!("{} was told too early that all {what} {}", names.0, message.cid);
                self.verdict.add(Kind::TickRegressed, tick.at, || text + ": missing " + names.1);
            }
        }
    }
}

/// Finds entries that users received outside their memberships, and messages from non-members.
fn leaks(verdict: &mut Verdict, group: &Group, conv: &str, users: &Users) {
    for (user, view) in &group.views {
        for (seq, (n, at, _)) in &view.entries {
            if group.stint(*user, *seq).is_none() {
                let name = users.name(*user);
                let text =
                    || format!("{name}, not a member, received {seq} of {conv} as entry {n}");
                verdict.add(Kind::GroupLeak, *at, text);
            }
        }
    }
    for (seq, (fact, at)) in &group.order {
        let Fact::Post { from, .. } = fact else { continue };
        if group.stint(*from, *seq).is_none() {
            let text = || format!("{seq} of {conv} is from {}, not a member", users.name(*from));
            verdict.add(Kind::Unexpected, *at, text);
        }
    }
}

/// Finds entries that members lack from the time of their memberships.
///
/// After the newest entry of a member, acknowledged messages do not count: `everybody_has` reports
/// them as lost.
fn holes(verdict: &mut Verdict, group: &Group, conv: &str, users: &Users) {
    let head = group.head();
    for (user, stints) in &group.stints {
        let (name, view) = (users.name(*user), group.views.get(user));
        let newest = view.map_or(0, |view| view.newest);
        for Stint { from, to } in stints {
            let has = |seq: u64| view.is_some_and(|view| view.entries.contains_key(&seq));
            let counts = |seq: u64| seq < newest || !group.acknowledged.contains(&seq);
            let mut missing = (*from..=to.unwrap_or(head)).filter(|seq| !has(*seq));
            if let Some(seq) = missing.find(|seq| counts(*seq)) {
                // An entry that no user received gets the time of the next known entry.
                let next = group.order.range(seq..).next();
                let at = next.map_or(0, |(_, (_, at))| *at);
                verdict.add(Kind::GroupGap, at, || format!("{name} lacks {seq} of {conv}"));
            }
        }
    }
}
