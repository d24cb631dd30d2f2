//! Figures: latencies, stalls and recovery times in a history.
//!
//! All times are in microseconds. The latency of a message is the time from the first attempt to
//! the `ok` reply. An unanswered message waits until the end of the history. A refused message
//! waits until the refusal, but has no latency.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use crate::history::{Event, Line, Occurrence};

/// Microseconds per second.
pub(crate) const SECOND: u64 = 1_000_000;

/// Figures of a history.
#[derive(Debug, Default)]
pub(crate) struct Figures {
    /// Configuration of the run, if the history contains it.
    pub(crate) run: Option<Run>,
    /// Time of the first line.
    pub(crate) begin: u64,
    /// Time of the last line.
    pub(crate) end: u64,
    /// Messages with an `ok` reply.
    pub(crate) acknowledged: u64,
    /// Messages with a final refusal.
    pub(crate) refused: u64,
    /// Messages without a final reply.
    pub(crate) unanswered: u64,
    /// Latencies of all messages.
    pub(crate) waits: Option<Spread>,
    /// Direct messages.
    pub(crate) letters: Way,
    /// Group messages.
    pub(crate) posts: Way,
    /// Number of groups.
    pub(crate) groups: usize,
    /// Number of group changes, such as creation and new members.
    pub(crate) changes: usize,
    /// Latencies outside all faults.
    pub(crate) calm: Option<Spread>,
    /// Latencies that overlap a fault.
    pub(crate) troubled: Option<Spread>,
    /// Activity by second; idle seconds are absent.
    pub(crate) seconds: BTreeMap<u64, Second>,
    /// Faults in the order of their start.
    pub(crate) faults: Vec<FaultEffect>,
    /// Faults by kind.
    pub(crate) kinds: Vec<Kind>,
    /// All faults together.
    pub(crate) together: Kind,
}

/// Figures of direct or of group messages.
#[derive(Debug, Default)]
pub(crate) struct Way {
    pub(crate) sent: u64,
    pub(crate) acknowledged: u64,
    pub(crate) refused: u64,
    /// Events with a received message, summed over devices, including repeats.
    pub(crate) delivered: u64,
    pub(crate) waits: Option<Spread>,
}

impl Way {
    fn of(messages: &[Message<'_>], is_post: bool, delivered: u64) -> Self {
        let mut way = Self { delivered, ..Self::default() };
        let mut waits = Vec::new();
        for message in messages.iter().filter(|message| message.is_post == is_post) {
            way.sent += 1;
            way.acknowledged += u64::from(matches!(message.fate, Fate::Marked(_)));
            way.refused += u64::from(message.fate == Fate::Refused);
            waits.extend(message.wait());
        }
        way.waits = Spread::of(waits);
        way
    }
}

/// Configuration of a run.
#[derive(Debug)]
pub(crate) struct Run {
    pub(crate) seed: u64,
    pub(crate) command: String,
    pub(crate) nodes: u16,
    pub(crate) users: usize,
    pub(crate) devices: usize,
}

/// Activity in one second.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Second {
    /// Number of `ok` replies.
    pub(crate) marks: u64,
    /// Number of received events.
    pub(crate) delivered: u64,
    /// Longest latency of the messages acknowledged in this second.
    pub(crate) longest: Option<u64>,
}

/// Percentiles of a set of times, by nearest rank.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Spread {
    pub(crate) count: usize,
    pub(crate) p50: u64,
    pub(crate) p99: u64,
    pub(crate) p999: u64,
    pub(crate) max: u64,
}

impl Spread {
    /// Returns `None` for an empty set.
    fn of(mut times: Vec<u64>) -> Option<Self> {
        times.sort_unstable();
        let (count, max) = (times.len(), *times.last()?);
        let at = |permille: usize| {
            let rank = count.saturating_mul(permille).div_ceil(1_000);
            times.get(rank.saturating_sub(1)).copied().unwrap_or(max)
        };
        Some(Self { count, p50: at(500), p99: at(990), p999: at(999), max })
    }
}

/// Fault with its effect on clients.
#[derive(Debug)]
pub(crate) struct FaultEffect {
    pub(crate) id: u32,
    pub(crate) kind: String,
    pub(crate) detail: String,
    pub(crate) nodes: Vec<String>,
    pub(crate) begin: u64,
    pub(crate) healed: Option<u64>,
    pub(crate) whole: Option<u64>,
    /// End of the fault: the recovery, or else the next fault, or else the end of the history.
    pub(crate) until: u64,
    /// Effect on all messages.
    pub(crate) all: Option<Impact>,
    /// Effect on messages that an unaffected node acknowledged.
    pub(crate) elsewhere: Option<Impact>,
}

impl FaultEffect {
    /// Returns the time from the end of the fault injection to the recovery.
    pub(crate) fn heal(&self) -> Option<u64> {
        Some(self.whole?.saturating_sub(self.healed?))
    }
}

/// Effect of a fault on messages in flight.
#[derive(Debug)]
pub(crate) struct Impact {
    /// Longest time in which a message waited and no `ok` reply arrived.
    pub(crate) stall: u64,
    /// Latencies of the messages in flight during the fault.
    pub(crate) waits: Vec<u64>,
}

/// Faults of one kind.
#[derive(Debug, Default)]
pub(crate) struct Kind {
    pub(crate) name: String,
    pub(crate) count: usize,
    /// Number of faults without a recovery.
    pub(crate) broken: usize,
    pub(crate) heal: Option<Spread>,
    pub(crate) all: Impacts,
    pub(crate) elsewhere: Impacts,
}

/// Effects of several faults.
#[derive(Debug, Default)]
pub(crate) struct Impacts {
    /// Stalls, one for each fault.
    pub(crate) stalls: Option<Spread>,
    /// Latencies, one for each message and fault.
    pub(crate) waits: Option<Spread>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fate<'a> {
    Unknown,
    Refused,
    /// `ok` reply from this node.
    Marked(&'a str),
}

struct Message<'a> {
    is_post: bool,
    invoked: u64,
    end: u64,
    fate: Fate<'a>,
}

impl Message<'_> {
    fn wait(&self) -> Option<u64> {
        (self.fate != Fate::Refused).then(|| self.end.saturating_sub(self.invoked))
    }
}

/// Calculates the figures of a history.
pub(crate) fn figures(lines: &[Line]) -> Figures {
    let mut figures = Figures {
        begin: lines.iter().map(|line| line.at).min().unwrap_or(0),
        end: lines.iter().map(|line| line.at).max().unwrap_or(0),
        ..Figures::default()
    };
    let messages = messages(lines, figures.end);
    for line in lines {
        figures.count(line);
    }
    figures.fates(&messages);
    figures.ways(lines, &messages);
    figures.faults = faults(lines, figures.end);
    figures.split_waits(&messages);
    measure_impact(&mut figures.faults, &messages, figures.end);
    let mut kinds: BTreeMap<&str, Vec<&FaultEffect>> = BTreeMap::new();
    for fault in &figures.faults {
        kinds.entry(&fault.kind).or_default().push(fault);
    }
    figures.kinds = kinds.iter().map(|(name, faults)| kind(name, faults)).collect();
    figures.together = kind("all kinds", &figures.faults.iter().collect::<Vec<_>>());
    figures
}

impl Figures {
    fn count(&mut self, line: &Line) {
        match &line.what {
            Occurrence::Run { seed, command, nodes, users, .. } => {
                self.run = Some(Run {
                    seed: *seed,
                    command: command.clone(),
                    nodes: *nodes,
                    users: users.len(),
                    devices: users.values().map(Vec::len).sum(),
                });
            }
            Occurrence::Event { .. } => {
                self.seconds.entry(line.at / SECOND).or_default().delivered += 1;
            }
            _ => {}
        }
    }

    fn fates(&mut self, messages: &[Message<'_>]) {
        for message in messages {
            match message.fate {
                Fate::Unknown => self.unanswered += 1,
                Fate::Refused => self.refused += 1,
                Fate::Marked(_) => {
                    self.acknowledged += 1;
                    let second = self.seconds.entry(message.end / SECOND).or_default();
                    second.marks += 1;
                    second.longest = second.longest.max(message.wait());
                }
            }
        }
    }

    fn ways(&mut self, lines: &[Line], messages: &[Message<'_>]) {
        let (mut letters, mut posts) = (0, 0);
        let (mut groups, mut changes) = (BTreeSet::new(), BTreeSet::new());
        for line in lines {
            let Occurrence::Event { event, .. } = &line.what else { continue };
            match event {
                Event::Message { conv: None, .. } => letters += 1,
                Event::Message { .. } => posts += 1,
                Event::Group { conv, seq, .. } => {
                    groups.insert(conv);
                    changes.insert((conv, seq));
                }
                Event::Sent { .. }
                | Event::Receipt { .. }
                | Event::Expired { .. }
                | Event::Other => {}
            }
        }
        self.letters = Way::of(messages, false, letters);
        self.posts = Way::of(messages, true, posts);
        (self.groups, self.changes) = (groups.len(), changes.len());
    }

    fn split_waits(&mut self, messages: &[Message<'_>]) {
        let reach = reach(self.faults.iter().map(|fault| fault.until));
        let (mut calm, mut troubled) = (Vec::new(), Vec::new());
        for message in messages {
            let begun = self.faults.partition_point(|fault| fault.begin <= message.end);
            let until = begun.checked_sub(1).and_then(|last| reach.get(last));
            let touched = until.is_some_and(|until| *until >= message.invoked);
            if touched { &mut troubled } else { &mut calm }.extend(message.wait());
        }
        self.waits = Spread::of(calm.iter().chain(&troubled).copied().collect());
        (self.calm, self.troubled) = (Spread::of(calm), Spread::of(troubled));
    }
}

/// Returns the messages in the order of their first attempt. Only the first reply counts.
fn messages(lines: &[Line], end: u64) -> Vec<Message<'_>> {
    let mut indexes: HashMap<(&str, &str), usize> = HashMap::new();
    let mut messages: Vec<Message<'_>> = Vec::new();
    for line in lines {
        let (user, cid, fate) = match &line.what {
            Occurrence::Invoke { user, cid, to, .. } => {
                indexes.entry((user, cid)).or_insert_with(|| {
                    let (is_post, fate) = (to.starts_with("g:"), Fate::Unknown);
                    messages.push(Message { is_post, invoked: line.at, end, fate });
                    messages.len() - 1
                });
                continue;
            }
            Occurrence::Ok { user, cid, via, .. } => (user, cid, Fate::Marked(via)),
            Occurrence::Refused { user, cid, .. } => (user, cid, Fate::Refused),
            _ => continue,
        };
        let index = indexes.get(&(user.as_str(), cid.as_str()));
        let message = index.and_then(|index| messages.get_mut(*index));
        if let Some(message) = message.filter(|message| message.fate == Fate::Unknown) {
            (message.end, message.fate) = (line.at, fate);
        }
    }
    messages.sort_by_key(|message| message.invoked);
    messages
}

/// Returns the faults in the order of their start, without their effects.
fn faults(lines: &[Line], end: u64) -> Vec<FaultEffect> {
    let mut indexes: BTreeMap<u32, usize> = BTreeMap::new();
    let mut faults: Vec<FaultEffect> = Vec::new();
    for line in lines {
        let begin = line.at;
        match &line.what {
            Occurrence::Fault { id, kind, detail, nodes } => {
                indexes.insert(*id, faults.len());
                faults.push(FaultEffect {
                    id: *id,
                    kind: kind.clone(),
                    detail: detail.clone(),
                    nodes: nodes.clone(),
                    begin,
                    healed: None,
                    whole: None,
                    until: end,
                    all: None,
                    elsewhere: None,
                });
            }
            Occurrence::Healed { id } => {
                if let Some(fault) = indexes.get(id).and_then(|index| faults.get_mut(*index)) {
                    fault.healed.get_or_insert(line.at);
                }
            }
            Occurrence::Whole { id } => {
                if let Some(fault) = indexes.get(id).and_then(|index| faults.get_mut(*index)) {
                    fault.whole.get_or_insert(line.at);
                }
            }
            _ => {}
        }
    }
    faults.sort_by_key(|fault| fault.begin);
    let mut next = end;
    for fault in faults.iter_mut().rev() {
        fault.until = fault.whole.unwrap_or(next).max(fault.begin);
        next = fault.begin;
    }
    faults
}

/// Returns the maximum so far at each position.
fn reach(ends: impl Iterator<Item = u64>) -> Vec<u64> {
    ends.scan(0, |greatest, end| {
        *greatest = end.max(*greatest);
        Some(*greatest)
    })
    .collect()
}

/// Time range for the stalls of one fault.
#[derive(Clone, Copy)]
struct Window {
    begin: u64,
    /// Latest start of a stall.
    until: u64,
    /// Latest end of a stall: the start of the next fault.
    limit: u64,
}

impl Window {
    fn part(self, from: u64, to: u64) -> u64 {
        if from > self.until || to < self.begin {
            return 0;
        }
        to.min(self.limit).saturating_sub(from.max(self.begin))
    }
}

fn measure_impact(faults: &mut [FaultEffect], messages: &[Message<'_>], end: u64) {
    let reach = reach(messages.iter().map(|message| message.end));
    let mut next = end;
    for fault in faults.iter_mut().rev() {
        let window =
            Window { begin: fault.begin, until: fault.until, limit: fault.until.max(next) };
        next = fault.begin;
        let first = reach.partition_point(|end| *end < window.begin);
        let last = messages.partition_point(|message| message.invoked <= window.limit);
        let near: Vec<&Message<'_>> = messages
            .get(first..last)
            .unwrap_or_default()
            .iter()
            .filter(|message| message.end >= window.begin)
            .collect();
        let elsewhere: Vec<&Message<'_>> = near
            .iter()
            .copied()
            .filter(|message| match message.fate {
                Fate::Marked(via) => fault.nodes.iter().all(|node| node != via),
                Fate::Refused | Fate::Unknown => false,
            })
            .collect();
        fault.all = impact(&near, window);
        fault.elsewhere = impact(&elsewhere, window);
    }
}

/// Returns the effect on these messages, or `None` if no message was in flight.
fn impact(messages: &[&Message<'_>], window: Window) -> Option<Impact> {
    let sent = |message: &&&Message<'_>| message.invoked <= window.until;
    messages.iter().find(sent)?;
    let waits = messages.iter().filter(sent).filter_map(|message| message.wait()).collect();
    Some(Impact { stall: stall(messages, window), waits })
}

/// Change of the number of waiting messages. Simultaneous changes count in this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Change {
    Sent,
    Refused,
    Marked,
}

/// Returns the longest time in which a message waited and no `ok` reply arrived.
fn stall(messages: &[&Message<'_>], window: Window) -> u64 {
    let mut changes: Vec<(u64, Change)> = Vec::new();
    for message in messages {
        changes.push((message.invoked, Change::Sent));
        match message.fate {
            Fate::Unknown => {}
            Fate::Refused => changes.push((message.end, Change::Refused)),
            Fate::Marked(_) => changes.push((message.end, Change::Marked)),
        }
    }
    changes.sort_unstable();
    let (mut waiting, mut since, mut longest) = (0_usize, 0, 0);
    for (at, change) in changes {
        if change == Change::Sent {
            since = if waiting == 0 { at } else { since };
            waiting += 1;
            continue;
        }
        waiting = waiting.saturating_sub(1);
        if change == Change::Marked || waiting == 0 {
            longest = window.part(since, at).max(longest);
            since = at;
        }
    }
    if waiting > 0 { window.part(since, window.limit).max(longest) } else { longest }
}

fn kind(name: &str, faults: &[&FaultEffect]) -> Kind {
    Kind {
        name: name.to_owned(),
        count: faults.len(),
        broken: faults.iter().filter(|fault| fault.whole.is_none()).count(),
        heal: Spread::of(faults.iter().filter_map(|fault| fault.heal()).collect()),
        all: impacts(faults.iter().filter_map(|fault| fault.all.as_ref())),
        elsewhere: impacts(faults.iter().filter_map(|fault| fault.elsewhere.as_ref())),
    }
}

fn impacts<'a>(impacts: impl Iterator<Item = &'a Impact> + Clone) -> Impacts {
    Impacts {
        stalls: Spread::of(impacts.clone().map(|impact| impact.stall).collect()),
        waits: Spread::of(impacts.flat_map(|impact| impact.waits.iter().copied()).collect()),
    }
}
