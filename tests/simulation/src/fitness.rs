//! Fitness of a simulated node: the waits of its disk, and the handover of its clients.

use std::collections::BTreeMap;
use std::time::Duration;

use actors::disk_waits::{DiskWaits, Operation};
use actors::fitness::rules::EVERY;
use actors::map;

use super::defects::Defect;
use super::environment::{At, Environment, Event, Up};
use super::node::{Node, index_of};
use super::sockets::Frame;
use super::world::MS;

/// Measurements of a node. Times are in microseconds since the start of the run.
#[derive(Default)]
pub(crate) struct Vitals {
    flush_began: Option<u64>,
    last_flush: u64,
    /// Whether a flush has ended since the last assessment.
    has_flushed: bool,
    /// Start of a probe that hangs.
    probe_began: Option<u64>,
    /// Kind and start of the other unfinished operations, by number.
    operations: BTreeMap<u64, (Operation, u64)>,
    /// Ends of operations that a hung disk holds back, oldest first.
    held: Vec<At>,
    assessed_at: u64,
}

impl Vitals {
    pub(crate) fn begin(&mut self, number: u64, writes: bool, now: u64) {
        let kind = if writes { Operation::Checkpoint } else { Operation::Read };
        self.operations.insert(number, (kind, now));
    }

    pub(crate) const fn begin_flush(&mut self, now: u64) {
        self.flush_began = Some(now);
    }

    /// Probes a disk without work, as a node does.
    fn probe(&mut self, node: usize, env: &Environment) {
        let is_idle = !std::mem::take(&mut self.has_flushed) && self.flush_began.is_none();
        let hangs = env.defects.has(Defect::HungDisk(node));
        self.probe_began = self.probe_began.or(is_idle.then_some(env.now)).filter(|_| hangs);
        if is_idle && !hangs {
            self.last_flush = if env.defects.has(Defect::SlowDisk(node)) { 500 * MS } else { MS };
        }
    }

    fn waits(&self, now: u64) -> DiskWaits {
        let flush = self.probe_began.or(self.flush_began).map(|began| (Operation::Flush, began));
        // The oldest operation of each kind comes last, and stays in the map.
        let unfinished = self.operations.values().rev().copied().chain(flush);
        let age = |(kind, began)| (kind, Duration::from_micros(now - began));
        let last_flush = Duration::from_micros(self.last_flush);
        DiskWaits { unfinished: unfinished.map(age).collect(), last_flush, idle: Duration::ZERO }
    }
}

impl Node {
    /// Ends disk operations in their order, unless the disk hangs. `ended` is one more.
    pub(crate) fn end_disk_operations(&mut self, ended: Option<At>, env: &Environment) {
        self.vitals.held.extend(ended);
        if env.defects.has(Defect::HungDisk(self.index)) {
            return;
        }
        for ended in std::mem::take(&mut self.vitals.held) {
            if let At::Disk(number) = ended {
                self.vitals.operations.remove(&number);
                self.drive.end(number);
            } else {
                self.vitals.last_flush =
                    self.vitals.flush_began.take().map_or(0, |at| env.now - at);
                self.vitals.has_flushed = true;
                self.drive.synced();
            }
        }
    }

    /// Assesses the node if that is due, and closes its sockets if it must give up its clients.
    pub(crate) fn assess(&mut self, env: &mut Environment) {
        let since = Duration::from_micros(env.now - self.vitals.assessed_at);
        if since < EVERY || !env.plant.has_defects() {
            return;
        }
        self.vitals.assessed_at = env.now;
        self.links.set_queues(|peer| env.defects.queue(self.index, index_of(peer)));
        let quorums = self.router.map().quorums();
        self.router.set_ready(map::is_majority(&quorums, |node| self.router.is_up(node)));
        self.vitals.probe(self.index, env);
        let was_fit = self.router.unfit(self.router.me()).is_none();
        self.router.assess_fitness(self.vitals.waits(env.now));
        env.counts.unfit += u64::from(was_fit && self.router.unfit(self.router.me()).is_some());
        if self.router.unfit(self.router.me()).is_some_and(|unfit| unfit.yields_clients) {
            for count in self.sockets.keys().copied().collect::<Vec<_>>() {
                let socket = &self.sockets[&count];
                let gone = Event::Disconnected(socket.client, socket.connection);
                env.socket(socket.client, false, gone);
                self.frame(count, Frame::Client(Up::Gone));
                env.counts.sent_away += 1;
            }
        }
    }
}
