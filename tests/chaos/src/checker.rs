//! Checker: finds violations of the protocol's guarantees in a history of clients.
//!
//! Detects the anomalies listed in `Kind`.
//!
//! Cannot detect:
//! - a message that is not durable before the first device fetches it,
//! - a lost message without an `ok` reply,
//! - faults that only an unlisted device would notice.
//!
//! A device's acknowledgement counts from its recording, even if it never reached the node.
//!
//! Compares message ids and texts by 64-bit hashes. Two million messages contain a collision with a
//! probability of 1 in 10⁷.

mod final_checks;
mod groups;
mod logs;
mod sent_message_index;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashMap};
use std::io::BufRead;

use crate::history::{Event, Line, Occurrence};
use groups::{Change, Groups};
use logs::{Log, Seen};
use sent_message_index::{Message, MessagePosition, Messages, Users, hash};

/// Maximum number of described anomalies per kind. A frequent kind cannot displace a rare one.
const TEXTS_PER_KIND: u64 = 10;

/// Kind of anomaly.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Kind {
    /// An acknowledged message is missing on a device of its recipient, or its `sent` event on a
    /// device of its sender.
    Lost,
    /// A log contains one message under two entry numbers or two ids.
    Duplicated,
    /// Messages arrived in a different order than they were sent.
    Misordered,
    /// An event has no matching message: never sent, refused, changed, or sent to another
    /// recipient.
    Unexpected,
    /// A message expired too early, or after a device had acknowledged it.
    ExpiredEarly,
    /// A receipt goes back, exceeds the sent messages, or precedes the acknowledgement.
    TickRegressed,
    /// A log or a conversation skips a number.
    Gap,
    /// Two different events have the same entry number.
    DevicesDisagree,
    /// A message has a different id or sequence number than its `ok` reply.
    CheckMarkDiffers,
    /// The epoch of a user's log changed.
    LogRestarted,
    /// Members saw two different entries at one position of a group, or one message at two
    /// positions.
    DifferentGroupOrder,
    /// A member lacks an entry from the time of the membership.
    GroupGap,
    /// A user received an entry of a group from outside the membership.
    GroupLeak,
}

impl Kind {
    /// All kinds in order.
    pub(crate) const ALL: [Self; 13] = [
        Self::Lost,
        Self::Duplicated,
        Self::Misordered,
        Self::Unexpected,
        Self::ExpiredEarly,
        Self::TickRegressed,
        Self::Gap,
        Self::DevicesDisagree,
        Self::CheckMarkDiffers,
        Self::LogRestarted,
        Self::DifferentGroupOrder,
        Self::GroupGap,
        Self::GroupLeak,
    ];

    /// Returns the name used in reports.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Lost => "lost",
            Self::Duplicated => "duplicated",
            Self::Misordered => "misordered",
            Self::Unexpected => "unexpected",
            Self::ExpiredEarly => "expired early",
            Self::TickRegressed => "receipt regressed",
            Self::Gap => "gap",
            Self::DevicesDisagree => "devices disagree",
            Self::CheckMarkDiffers => "reply differs",
            Self::LogRestarted => "log restarted",
            Self::DifferentGroupOrder => "different group order",
            Self::GroupGap => "group gap",
            Self::GroupLeak => "group leak",
        }
    }
}

/// Single violation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Anomaly {
    pub(crate) kind: Kind,
    /// Time of the observation, in microseconds since the start of the run. For a missing message,
    /// the time of its `ok` reply.
    pub(crate) at: u64,
    /// Description with users and messages.
    pub(crate) text: String,
}

/// Counters of a history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Counts {
    /// Messages sent.
    pub(crate) invoked: u64,
    /// Messages with an `ok` reply.
    pub(crate) acknowledged: u64,
    /// Messages with a final refusal.
    pub(crate) refused: u64,
    /// Messages without a final reply.
    pub(crate) unknown: u64,
    /// Delivered messages without a final reply.
    pub(crate) recovered: u64,
    /// Different messages received, summed over devices.
    pub(crate) delivered: u64,
    /// Events that a device had already received.
    pub(crate) repeats_at_clients: u64,
    /// Repeated attempts to send a message.
    pub(crate) retries: u64,
    /// `ok` replies for messages that the node had already accepted.
    pub(crate) dup_replies: u64,
    /// Expired messages.
    pub(crate) expired: u64,
    /// Received events, including repeats.
    pub(crate) events: u64,
    /// Authenticated sockets.
    pub(crate) connections: u64,
    /// Groups.
    pub(crate) groups: u64,
    /// Messages sent to groups.
    pub(crate) posts: u64,
    /// Group messages with an `ok` reply.
    pub(crate) posts_acknowledged: u64,
    /// Group messages with a final refusal.
    pub(crate) posts_refused: u64,
    /// Different group messages received, summed over devices.
    pub(crate) posts_delivered: u64,
    /// Changes of all groups, such as creation and new members.
    pub(crate) changes: u64,
}

impl Counts {
    /// Returns each counter with its name in reports.
    pub(crate) fn named(&self) -> Vec<(String, u64)> {
        let named = [
            ("messages sent", self.invoked),
            ("acknowledged", self.acknowledged),
            ("refused", self.refused),
            ("without a reply", self.unknown),
            ("delivered without a reply", self.recovered),
            ("delivered, summed over devices", self.delivered),
            ("events received again", self.repeats_at_clients),
            ("retries", self.retries),
            ("replies to accepted messages", self.dup_replies),
            ("expired", self.expired),
            ("events", self.events),
            ("connections", self.connections),
            ("groups", self.groups),
            ("group messages sent", self.posts),
            ("group messages acknowledged", self.posts_acknowledged),
            ("group messages refused", self.posts_refused),
            ("group messages delivered, summed over devices", self.posts_delivered),
            ("group changes", self.changes),
        ];
        named.map(|(name, count)| (name.to_owned(), count)).to_vec()
    }
}

/// Result of a check.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Verdict {
    /// First anomalies of each kind, by time.
    pub(crate) anomalies: Vec<Anomaly>,
    /// Number of anomalies per kind, including those without a description.
    pub(crate) counts_by_kind: BTreeMap<Kind, u64>,
    pub(crate) counts: Counts,
    /// Number of tolerated deviations, by cause.
    excused: BTreeMap<String, u64>,
}

impl Verdict {
    /// Returns the line that counts the tolerated deviations.
    pub(crate) fn excuses(&self) -> String {
        let counts = self.excused.iter().map(|(cause, count)| format!("{cause} {count}"));
        let counts = counts.collect::<Vec<_>>().join(", ");
        format!("excused: {}", if counts.is_empty() { "nothing" } else { &counts })
    }

    fn excuse(&mut self, cause: &str, count: u64) {
        if count > 0 {
            *self.excused.entry(cause.to_owned()).or_default() += count;
        }
    }

    fn add(&mut self, kind: Kind, at: u64, text: impl FnOnce() -> String) {
        let count = self.counts_by_kind.entry(kind).or_default();
        *count += 1;
        if *count <= TEXTS_PER_KIND {
            self.anomalies.push(Anomaly { kind, at, text: text() });
        }
    }
}

/// Parses the lines of a history one by one. An error contains the line number, from 1.
pub(crate) fn lines(reader: impl BufRead) -> impl Iterator<Item = Result<Line, String>> {
    reader.lines().enumerate().map(|(before, text)| {
        let named = |error: &dyn std::fmt::Display| format!("line {}: {error}", before + 1);
        let text = text.map_err(|error| named(&error))?;
        serde_json::from_str(&text).map_err(|error| named(&error))
    })
}

/// Parses a complete history. Stops at the first invalid line.
pub(crate) fn read(reader: impl BufRead) -> Result<Vec<Line>, String> {
    lines(reader).collect()
}

/// Checks a complete history.
pub(crate) fn check(lines: impl IntoIterator<Item = Line>) -> Verdict {
    let mut pass = Pass::default();
    for line in lines {
        pass.line(line);
    }
    pass.end()
}

/// State after a part of the history.
#[derive(Default)]
struct Pass {
    verdict: Verdict,
    users: Users,
    messages: Messages,
    groups: Groups,
    /// Logs by user number.
    logs: Vec<Log>,
    /// Receipts by sender and recipient: highest delivered sequence number and time.
    told: HashMap<(usize, usize), Vec<(u64, u64)>>,
    runs: u32,
    expiry_us: u64,
}

impl Pass {
    fn line(&mut self, line: Line) {
        let at = line.at;
        match line.what {
            Occurrence::Run { users, expiry_ms, .. } => self.run(at, &users, expiry_ms),
            Occurrence::Invoke { user, device, cid, to, body } => {
                let (from, to) = (self.users.id(&user), self.users.conv(&to));
                let is_post = self.users.is_group(to);
                let message =
                    Message::new(from, to, is_post, cid.into(), hash(&device), hash(&body), at);
                self.invoke(message);
            }
            Occurrence::Ok { user, cid, mid, seq, dup, tries, .. } => {
                self.verdict.counts.dup_replies += u64::from(dup);
                self.verdict.counts.retries += u64::from(tries.saturating_sub(1));
                self.mark(at, &user, &cid, MessagePosition { mid: hash(&mid), seq });
            }
            Occurrence::Refused { user, cid, code } => self.refuse(at, &user, &cid, &code),
            Occurrence::Attached { user, device, epoch, n, .. } => {
                self.verdict.counts.connections += 1;
                let (restarted, gap) = self.log(&user).attach(&device, &epoch, n);
                if restarted {
                    let text =
                        || format!("the log of {user} restarted: {device} got epoch {epoch}");
                    self.verdict.add(Kind::LogRestarted, at, text);
                }
                if let Some(last) = gap {
                    let text = || format!("{user}/{device} resumes after {n} but only has {last}");
                    self.verdict.add(Kind::Gap, at, text);
                }
            }
            Occurrence::Event { user, device, n, event } => {
                self.event(at, &user, &device, n, &event)
            }
            Occurrence::Acked { user, device, n } => self.log(&user).device(&device).ack(n, at),
            Occurrence::Read { user, conv, seq, .. } => self.read(at, &user, &conv, seq),
            Occurrence::Excused { cause } => self.verdict.excuse(&cause, 1),
            Occurrence::Closed { .. }
            | Occurrence::Fault { .. }
            | Occurrence::Healed { .. }
            | Occurrence::Whole { .. } => {}
        }
    }

    fn log(&mut self, user: &str) -> &mut Log {
        let id = self.users.id(user);
        if self.logs.len() <= id {
            self.logs.resize_with(id + 1, Log::default);
        }
        &mut self.logs[id]
    }

    fn run(&mut self, at: u64, users: &BTreeMap<String, Vec<String>>, expiry_ms: u64) {
        self.runs += 1;
        if self.runs > 1 {
            self.verdict.add(Kind::Unexpected, at, || "the history contains two runs".to_owned());
        }
        self.expiry_us = expiry_ms.saturating_mul(1_000);
        for (user, devices) in users {
            for device in devices {
                self.log(user).device(device).listed = true;
            }
        }
    }

    fn invoke(&mut self, message: Message) {
        self.verdict.counts.invoked += 1;
        self.verdict.counts.posts += u64::from(message.is_post);
        let (at, from) = (message.invoked_at, message.from);
        if let Some(cid) = self.messages.invoke(message) {
            let text = || format!("{} used cid {cid} for two messages", self.users.name(from));
            self.verdict.add(Kind::Unexpected, at, text);
        }
    }

    fn mark(&mut self, at: u64, user: &str, cid: &str, position: MessagePosition) {
        let from = self.users.id(user);
        let Some(message) = self.messages.get_mut(from, hash(cid)) else {
            let text = || format!("{user} got an `ok` reply to {cid}, which was never sent");
            self.verdict.add(Kind::Unexpected, at, text);
            return;
        };
        if message.refused {
            let text = || format!("{user}'s {cid} was acknowledged after a refusal");
            self.verdict.add(Kind::Unexpected, at, text);
        }
        if message.position.is_some_and(|first| first != position) {
            let text = || format!("{user}'s {cid} got two different `ok` replies");
            self.verdict.add(Kind::CheckMarkDiffers, at, text);
        }
        if message.marked_at.is_none() {
            message.marked_at = Some(at);
            self.verdict.counts.acknowledged += 1;
        }
        message.position.get_or_insert(position);
        let to = message.to;
        self.exists(from, to, position.seq);
    }

    /// Records that a client knows of this sequence number. A group has one sequence for all
    /// senders.
    fn exists(&mut self, from: usize, to: usize, seq: u64) {
        let from = if self.users.is_group(to) { to } else { from };
        self.messages.exists(from, to, seq);
    }

    /// Records read markers in groups. The checker does not use those of direct messages.
    fn read(&mut self, at: u64, user: &str, conv: &str, seq: u64) {
        let key = (self.users.id(user), self.users.conv(conv));
        if self.users.is_group(key.1) {
            let reads = self.groups.reads.entry(key).or_default();
            if reads.last().is_none_or(|(last, _)| seq > *last) {
                reads.push((seq, at));
            }
        }
    }

    fn refuse(&mut self, at: u64, user: &str, cid: &str, code: &str) {
        let from = self.users.id(user);
        let Some(message) = self.messages.get_mut(from, hash(cid)) else {
            let text = || format!("{user} got a refusal ({code}) of {cid}, which was never sent");
            self.verdict.add(Kind::Unexpected, at, text);
            return;
        };
        if message.marked_at.is_some() {
            let text = || format!("{user}'s {cid} was refused ({code}) after its `ok` reply");
            self.verdict.add(Kind::Unexpected, at, text);
        }
        let is_first = u64::from(!message.refused);
        message.refused = true;
        self.verdict.counts.refused += is_first;
        self.verdict.counts.posts_refused += is_first * u64::from(message.is_post);
        let kind = if message.is_post { "group" } else { "direct" };
        self.verdict.excuse(&format!("{kind} message refused as {code}"), is_first);
    }

    fn event(&mut self, at: u64, user: &str, device: &str, n: u64, event: &Event) {
        self.verdict.counts.events += 1;
        let owner = self.users.id(user);
        let seen = self.seen(owner, event);
        let is_post = matches!(seen, Seen::Post { .. });
        let is_message = is_post || matches!(seen, Seen::Message { .. });
        let took = self.log(user).take(device, n, at, seen);
        self.verdict.counts.repeats_at_clients += u64::from(took.repeated);
        self.verdict.counts.delivered += u64::from(is_message && took.fresh);
        self.verdict.counts.posts_delivered += u64::from(is_post && took.fresh);
        if let Some(last) = took.gap_after {
            let text = || format!("{user}/{device} received entry {n} after {last}");
            self.verdict.add(Kind::Gap, at, text);
        }
        if took.disagrees {
            let text = || format!("{user}/{device} received a different entry {n}: {event:?}");
            self.verdict.add(Kind::DevicesDisagree, at, text);
        }
    }

    /// Converts an event to numbers and hashes. Records the sequence number that the event proves.
    fn seen(&mut self, owner: usize, event: &Event) -> Seen {
        match event {
            Event::Message { mid, conv, from, seq, body } => {
                let from = self.users.id(from);
                let group = conv.as_deref().map(|conv| self.users.conv(conv));
                self.exists(from, group.unwrap_or(owner), *seq);
                let cid = hash(body.split(' ').next().unwrap_or_default());
                let (position, body) = (MessagePosition::of(mid, *seq), hash(body));
                match group {
                    Some(group) => Seen::Post { group, from, position, cid, body },
                    None => Seen::Message { from, position, cid, body },
                }
            }
            Event::Group { conv, seq, .. } => {
                let group = self.users.conv(conv);
                self.exists(group, group, *seq);
                Seen::Change { group, seq: *seq, change: self.change(event) }
            }
            Event::Sent { mid, conv, seq, cid } => {
                let to = self.users.conv(conv);
                self.exists(owner, to, *seq);
                Seen::Sent { to, position: MessagePosition::of(mid, *seq), cid: hash(cid) }
            }
            Event::Receipt { conv, delivered, read } => {
                let to = self.users.conv(conv);
                Seen::Receipt { to, delivered: *delivered, read: *read }
            }
            Event::Other => Seen::Other,
            Event::Expired { conv, mid, seq } => Seen::Expired {
                to: self.users.conv(conv),
                position: MessagePosition::of(mid, *seq),
            },
        }
    }

    /// Returns the hash of a group change. Records the users that the change adds and removes.
    fn change(&mut self, event: &Event) -> u64 {
        let Event::Group { by, change, users, says, .. } = event else { return 0 };
        let key = hash(&(by, change, users, says));
        if !self.groups.changes.contains_key(&key) {
            let mut named: Vec<usize> = users.iter().map(|user| self.users.id(user)).collect();
            let mut known = Change::default();
            match change.as_str() {
                "created" | "added" => known.comes = named,
                "removed" => known.goes = named,
                "left" => {
                    named.push(self.users.id(by));
                    known.goes = named;
                }
                _ => {}
            }
            self.groups.changes.insert(key, known);
        }
        key
    }
}
