//! Final checks: checks that need the complete history.

use std::collections::{BTreeMap, HashMap, HashSet};

use super::groups::Fact;
use super::logs::{Entry, Log, Place, Ranges, Seen};
use super::sent_message_index::{Message, MessagePosition};
use super::{Kind, Pass, Verdict};

/// Maximum difference between the clocks of nodes and clients, in microseconds.
const CLOCKS_US: u64 = 1_000_000;

/// Expired message, with the time of the first notice to its sender.
struct Expired {
    mid: u64,
    at: u64,
    known: bool,
}

/// Expired messages by sender, recipient and sequence number.
type Expiries = BTreeMap<(usize, usize, u64), Expired>;

/// State while reading one log in order.
#[derive(Default)]
struct Walk {
    /// Ids of received messages (`true`) and of the user's own messages (`false`).
    mids: HashSet<(bool, u64)>,
    senders: BTreeMap<usize, Sender>,
    ticks: HashMap<usize, (u64, u64)>,
}

/// Messages from one sender in the log of one recipient.
#[derive(Default)]
struct Sender {
    seqs: Ranges,
    highest: u64,
    at: u64,
    /// Newest message of each device, as index in the order of sending.
    newest: HashMap<u64, usize>,
}

impl Pass {
    /// Runs the remaining checks and returns the result.
    pub(super) fn end(mut self) -> Verdict {
        if self.runs == 0 {
            self.verdict
                .add(Kind::Unexpected, 0, || "the history contains no `run` line".to_owned());
        }
        self.logs.resize_with(self.users.len().max(self.logs.len()), Log::default);
        let mut expiries = self.expiries();
        for user in 0..self.logs.len() {
            self.walk(user, &expiries);
        }
        self.end_groups();
        for index in 0..self.messages.all.len() {
            self.sender_side(index);
            if !self.messages.all[index].is_post {
                self.ticked(index);
                self.recipient_side(index, &mut expiries);
            }
        }
        for ((from, to, seq), expired) in expiries.iter().filter(|(_, expired)| !expired.known) {
            let names = (self.users.name(*from), self.users.name(*to));
            let text = || {
                format!("{} got an expiry of {seq} to {}, which was never sent", names.0, names.1)
            };
            self.verdict.add(Kind::Unexpected, expired.at, text);
        }
        let counts = self.verdict.counts;
        self.verdict.excuse("message without a reply", counts.unknown);
        self.verdict.excuse("retry of a message", counts.retries);
        self.verdict.anomalies.sort_by_key(|anomaly| (anomaly.at, anomaly.kind));
        self.verdict
    }

    fn expiries(&mut self) -> Expiries {
        let mut expiries = Expiries::new();
        for (user, log) in self.logs.iter().enumerate() {
            for (n, entry) in &log.entries {
                let Seen::Expired { to, position } = entry.seen else { continue };
                let expired = Expired { mid: position.mid, at: entry.at, known: false };
                if expiries.insert((user, to, position.seq), expired).is_some() {
                    let name = self.users.name(user);
                    let text =
                        || format!("entry {n} of {name} repeats the expiry of {}", position.seq);
                    self.verdict.add(Kind::Duplicated, entry.at, text);
                }
            }
        }
        self.verdict.counts.expired = u64::try_from(expiries.len()).unwrap_or(u64::MAX);
        expiries
    }

    /// Checks one log in the order of its entries.
    fn walk(&mut self, user: usize, expiries: &Expiries) {
        let entries = std::mem::take(&mut self.logs[user].entries);
        let mut walk = Walk::default();
        for (n, Entry { at, seen }) in entries {
            let place = Place { user, n, at };
            match seen {
                Seen::Message { .. } => self.message(&mut walk, place, seen),
                Seen::Post { .. } => self.post(place, seen),
                Seen::Change { group, seq, change } => {
                    if self.saw(place, group, seq, Fact::Change(change)) {
                        self.repeats(place, group, seq);
                    }
                }
                Seen::Sent { to, position, cid } => {
                    let mut again = !walk.mids.insert((false, position.mid));
                    if self.users.is_group(to) {
                        let fact = Fact::Post { mid: position.mid, from: user };
                        again |= self.saw(place, to, position.seq, fact);
                    }
                    self.sent(place, to, position, cid, again);
                }
                Seen::Receipt { to, delivered, read } => {
                    let ticks = walk.ticks.entry(to).or_default();
                    self.receipt(ticks, place, to, delivered, read);
                }
                Seen::Expired { .. } | Seen::Other => {}
            }
        }
        for (from, sender) in &walk.senders {
            let lacks = |seq: u64| !expiries.contains_key(&(*from, user, seq));
            for (first, last) in sender.seqs.holes() {
                if let Some(seq) = (first..=last).find(|seq| lacks(*seq)) {
                    let names = (self.users.name(user), self.users.name(*from));
                    let text = || format!("{} lacks {seq} from {}", names.0, names.1);
                    self.verdict.add(Kind::Gap, sender.at, text);
                }
            }
        }
    }

    fn message(&mut self, walk: &mut Walk, place: Place, seen: Seen) {
        let Place { user, n, at } = place;
        let Seen::Message { from, position, cid, body } = seen else { return };
        let index = self.messages.find(from, cid);
        let twice = self.tie(place, from, user, index, position, body);
        let sender = walk.senders.entry(from).or_default();
        let again = !walk.mids.insert((true, position.mid)) | !sender.seqs.insert(position.seq);
        let overtaken = index.is_some_and(|index| {
            let newest = sender.newest.entry(self.messages.all[index].device).or_insert(index);
            *newest = index.max(*newest);
            index < *newest
        });
        let late = position.seq < sender.highest || overtaken;
        sender.highest = position.seq.max(sender.highest);
        sender.at = at;
        let (name, from) = (self.users.name(user), self.users.name(from));
        if again || twice {
            let text = || format!("entry {n} of {name} repeats {} from {from}", position.seq);
            self.verdict.add(Kind::Duplicated, at, text);
        } else if late {
            let text = || {
                format!("entry {n} of {name} is {} from {from}, after a later one", position.seq)
            };
            self.verdict.add(Kind::Misordered, at, text);
        }
    }

    fn post(&mut self, place: Place, seen: Seen) {
        let Seen::Post { group, from, position, cid, body } = seen else { return };
        let index = self.messages.find(from, cid);
        self.tie(place, from, group, index, position, body);
        let fact = Fact::Post { mid: position.mid, from };
        if self.saw(place, group, position.seq, fact) {
            self.repeats(place, group, position.seq);
        }
    }

    fn repeats(&mut self, Place { user, n, at }: Place, group: usize, seq: u64) {
        let (name, conv) = (self.users.name(user), self.users.name(group));
        self.verdict
            .add(Kind::Duplicated, at, || format!("entry {n} of {name} repeats {seq} of {conv}"));
    }

    /// Compares a received message with the sent one. Returns whether the message already has
    /// another entry number.
    fn tie(
        &mut self,
        Place { user, n, at }: Place,
        from: usize,
        to: usize,
        index: Option<usize>,
        position: MessagePosition,
        body: u64,
    ) -> bool {
        let (name, from) = (self.users.name(user), self.users.name(from));
        let Some(message) = index.and_then(|index| self.messages.all.get_mut(index)) else {
            let text = || format!("entry {n} of {name} is from {from}, who never sent it");
            self.verdict.add(Kind::Unexpected, at, text);
            return false;
        };
        let wrong = if message.to != to {
            Some("was sent to another recipient")
        } else if message.refused {
            Some("was refused")
        } else if message.body != body {
            Some("had a different text")
        } else {
            None
        };
        if let Some(wrong) = wrong {
            let text = || format!("entry {n} of {name} is {from}'s {}, which {wrong}", message.cid);
            self.verdict.add(Kind::Unexpected, at, text);
        }
        compare(&mut self.verdict, message, position, at, || format!("entry {n} of {name}"));
        if message.to != to {
            return false;
        }
        let twice = message.received.is_some();
        message.received.get_or_insert(n);
        twice
    }

    fn sent(
        &mut self,
        Place { user, n, at }: Place,
        to: usize,
        position: MessagePosition,
        cid: u64,
        again: bool,
    ) {
        let name = self.users.name(user);
        let Some(message) = self.messages.get_mut(user, cid) else {
            let text = || format!("entry {n} of {name} is an own message, never sent");
            self.verdict.add(Kind::Unexpected, at, text);
            return;
        };
        if message.to != to || message.refused {
            let wrong =
                if message.refused { "was refused" } else { "was sent to another recipient" };
            let text = || format!("entry {n} of {name} is their {}, which {wrong}", message.cid);
            self.verdict.add(Kind::Unexpected, at, text);
        }
        compare(&mut self.verdict, message, position, at, || format!("entry {n} of {name}"));
        if again || message.sent.is_some() {
            let text = || format!("entry {n} of {name} repeats their own {}", message.cid);
            self.verdict.add(Kind::Duplicated, at, text);
        }
        message.sent.get_or_insert(n);
    }

    fn receipt(
        &mut self,
        ticks: &mut (u64, u64),
        Place { user, n, at }: Place,
        to: usize,
        delivered: u64,
        read: u64,
    ) {
        // A group has one sequence for all senders.
        let is_group = self.users.is_group(to);
        let newest = self.messages.newest(if is_group { to } else { user }, to);
        let wrong = if delivered < ticks.0 || read < ticks.1 {
            Some("decreases")
        } else if read > delivered {
            Some("exceeds the delivered messages")
        } else if delivered > newest {
            Some("exceeds the sent messages")
        } else {
            None
        };
        if let Some(wrong) = wrong {
            let names = (self.users.name(user), self.users.name(to));
            let (had, now) = (*ticks, (delivered, read));
            let text = || {
                format!(
                    "entry {n} of {}: receipt of {} {wrong}: {had:?} to {now:?}",
                    names.0, names.1
                )
            };
            self.verdict.add(Kind::TickRegressed, at, text);
        }
        if is_group {
            self.told_of_group(user, to, at, (delivered, read));
        } else if delivered > ticks.0 {
            self.told.entry((user, to)).or_default().push((delivered, at));
        }
        *ticks = (delivered.max(ticks.0), read.max(ticks.1));
    }

    /// Counts messages without an `ok` reply. Searches for all others on the devices of the sender.
    fn sender_side(&mut self, index: usize) {
        let message = &self.messages.all[index];
        let counts = &mut self.verdict.counts;
        let Some(at) = message.marked_at else {
            counts.unknown += u64::from(!message.refused);
            counts.recovered += u64::from(!message.refused && message.received.is_some());
            return;
        };
        if message.is_post {
            counts.posts_acknowledged += 1;
            return;
        }
        let from = self.users.name(message.from);
        for device in absent(&self.logs[message.from], message.sent) {
            let text = || format!("{from}/{device} never received {from}'s own {}", message.cid);
            self.verdict.add(Kind::Lost, at, text);
        }
    }

    /// Checks that the sender got the delivery receipt after the first acknowledgement by a device.
    fn ticked(&mut self, index: usize) {
        let message = &self.messages.all[index];
        let (Some(n), Some(position)) = (message.received, message.position) else { return };
        let receipts = self.told.get(&(message.from, message.to)).map_or(&[][..], Vec::as_slice);
        let first = receipts.partition_point(|(delivered, _)| *delivered < position.seq);
        let Some((_, at)) = receipts.get(first) else { return };
        let devices = self.logs[message.to].devices.values();
        let acked = devices.filter_map(|device| device.acked_at(n)).min();
        if acked.is_none_or(|acked| acked > *at) {
            let names = (self.users.name(message.from), self.users.name(message.to));
            let text =
                || format!("{} was told too early that {} has {}", names.0, names.1, message.cid);
            self.verdict.add(Kind::TickRegressed, *at, text);
        }
    }

    /// Searches for a message on the recipient's devices, or checks that the message was allowed to
    /// expire.
    ///
    /// The lifetime counts from the first attempt: the `ok` reply may arrive long after the node
    /// accepted the message.
    fn recipient_side(&mut self, index: usize, expiries: &mut Expiries) {
        let message = &self.messages.all[index];
        let (from, to) = (self.users.name(message.from), self.users.name(message.to));
        let key = message.position.map(|position| (message.from, message.to, position.seq));
        let log = &self.logs[message.to];
        let Some(expired) = key.and_then(|key| expiries.get_mut(&key)) else {
            let Some(at) = message.marked_at else { return };
            for device in absent(log, message.received) {
                let text = || format!("{to}/{device} never received {from}'s {}", message.cid);
                self.verdict.add(Kind::Lost, at, text);
            }
            return;
        };
        expired.known = true;
        let at = expired.at;
        if message.position.is_some_and(|position| position.mid != expired.mid) {
            let text = || format!("{from}'s {} expired under another id", message.cid);
            self.verdict.add(Kind::CheckMarkDiffers, at, text);
        }
        let due = message.invoked_at.saturating_add(self.expiry_us);
        if at.saturating_add(CLOCKS_US) < due {
            let text = || format!("{from}'s {} expired {} us early", message.cid, due - at);
            self.verdict.add(Kind::ExpiredEarly, at, text);
        } else if at < due {
            self.verdict.excuse("early expiry within the clock tolerance", 1);
        }
        let acked = |n| log.devices.values().filter_map(|device| device.acked_at(n)).min();
        if message.received.and_then(acked).is_some_and(|acked| acked < at) {
            let text = || format!("{from}'s {} expired after {to} had received it", message.cid);
            self.verdict.add(Kind::ExpiredEarly, at, text);
        }
    }
}

/// Reports a message whose id or sequence number differs from the first known one.
///
/// Group messages are only compared with their `ok` reply. Different positions among members are an
/// anomaly of their own.
fn compare(
    verdict: &mut Verdict,
    message: &mut Message,
    position: MessagePosition,
    at: u64,
    whose: impl FnOnce() -> String,
) {
    let judges = !message.is_post || message.marked_at.is_some();
    if *message.position.get_or_insert(position) != position && judges {
        let text =
            || format!("{}: {} has a different mid or seq than before", whose(), message.cid);
        verdict.add(Kind::CheckMarkDiffers, at, text);
    }
}

/// Returns the names of the listed devices that lack an entry. A user without listed devices yields
/// `no device`.
pub(super) fn absent(log: &Log, n: Option<u64>) -> impl Iterator<Item = &str> {
    let listed = || log.devices.iter().filter(|(_, device)| device.listed);
    let nobody = listed().next().is_none().then_some("no device");
    let lacks = move |seen: &Ranges| n.is_none_or(|n| !seen.contains(n));
    let names = listed().filter(move |(_, device)| lacks(&device.seen));
    names.map(|(name, _)| name.as_str()).chain(nobody)
}
