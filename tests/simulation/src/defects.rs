//! Defects: faults that last, and under which a machine runs on.

use std::collections::{BTreeMap, BTreeSet};

use super::environment::Event;
use super::world::{MS, SECOND, World};

/// Time for which a packet waits in the queue of a thin link, in microseconds.
const THIN_QUEUE: u64 = 300 * MS;
/// Time that log entries take to a follower under overload, in microseconds.
const SLOW_COMMIT: u64 = 3_500 * MS;

/// Lasting fault of a machine, of the link between two, or of the whole cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Defect {
    /// No disk operation ends.
    HungDisk(usize),
    /// Each flush takes several 100 ms.
    SlowDisk(usize),
    /// The node runs for about a tenth of the time.
    Starved(usize),
    /// Data waits in the queues of all links of the node.
    ThinLinks(usize),
    /// The node reaches no other one, but its clients reach it.
    Isolated(usize),
    /// The machine answers neither nodes nor clients.
    Silent(usize),
    CutLink(usize, usize),
    CutOneWay(usize, usize),
    /// The link is cut for half of the time.
    FlappingLink(usize, usize),
    /// All commits take seconds, nodes refuse messages, and the send queues of clients stall.
    Overload,
    /// All links work, but no Raft message arrives.
    LostRaftMessages,
}

/// Present defects, by number.
#[derive(Debug, Default)]
pub(crate) struct Defects {
    present: BTreeMap<u64, Defect>,
    /// Flapping links that work at the moment.
    resting: BTreeSet<u64>,
    count: u64,
}

impl Defects {
    pub(crate) fn has(&self, defect: Defect) -> bool {
        self.present.values().any(|present| *present == defect)
    }

    /// Returns the time for which data from one node to another waits, in microseconds.
    pub(crate) fn queue(&self, from: usize, to: usize) -> u64 {
        let is_thin = self.has(Defect::ThinLinks(from)) || self.has(Defect::ThinLinks(to));
        if is_thin { THIN_QUEUE } else { 0 }
    }

    /// Returns the additional time that log entries take to a follower, in microseconds.
    pub(crate) fn replication_delay(&self) -> u64 {
        if self.has(Defect::Overload) { SLOW_COMMIT } else { 0 }
    }

    /// Returns the directions in which no packet passes.
    fn broken_ways(&self, nodes: usize) -> BTreeSet<(usize, usize)> {
        let acting = self.present.iter().filter(|(number, _)| !self.resting.contains(number));
        let ways = acting.flat_map(|(_, defect)| match *defect {
            Defect::CutOneWay(from, to) => vec![(from, to)],
            Defect::CutLink(a, b) | Defect::FlappingLink(a, b) => vec![(a, b), (b, a)],
            Defect::Isolated(a) => (0..nodes).flat_map(|b| [(a, b), (b, a)]).collect(),
            _ => Vec::new(),
        });
        ways.collect()
    }
}

impl World {
    /// Begins a defect. Returns its number.
    pub(crate) fn impair(&mut self, defect: Defect) -> u64 {
        let defects = &mut self.env.defects;
        defects.count += 1;
        let number = defects.count;
        defects.present.insert(number, defect);
        defects.resting.insert(number);
        self.pulse(number);
        number
    }

    /// Begins a defect that ends after some seconds.
    pub(crate) fn impair_for_a_while(&mut self, defect: Defect) {
        let (number, span) = (self.impair(defect), self.env.rng.between(SECOND, 12 * SECOND));
        self.env.after(span, Event::Mend(number));
    }

    /// Lets a defect act, or rest if it acts in turns.
    pub(crate) fn pulse(&mut self, number: u64) {
        let Some(defect) = self.env.defects.present.get(&number).copied() else { return };
        let rested = self.env.defects.resting.remove(&number);
        match defect {
            Defect::Silent(node) => self.pause_for(node, u64::from(u32::MAX)),
            Defect::Starved(node) => {
                let span = self.env.rng.between(300 * MS, 500 * MS);
                self.pause_for(node, span);
                self.env.after(span + 50 * MS, Event::Pulse(number));
            }
            Defect::FlappingLink(..) => {
                self.env.defects.resting.extend((!rested).then_some(number));
                let span = self.env.rng.between(SECOND, 2 * SECOND);
                self.env.after(span, Event::Pulse(number));
            }
            _ => {}
        }
        self.env.network.broken = self.env.defects.broken_ways(self.nodes.len());
    }

    pub(crate) fn mend(&mut self, number: u64) {
        self.env.defects.present.remove(&number);
        self.env.network.broken = self.env.defects.broken_ways(self.nodes.len());
    }

    pub(crate) fn mend_all(&mut self) {
        self.env.defects.present.clear();
        self.env.network.broken.clear();
    }
}
