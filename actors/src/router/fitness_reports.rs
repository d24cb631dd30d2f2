//! Fitness reports: applies the [fitness rules](crate::fitness) to this node, and exchanges the
//! results with the other nodes.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::watch;

use super::Router;
use crate::cluster::Class;
use crate::disk_waits::DiskWaits;
use crate::facts::{self, Facts};
use crate::fitness::rules::{Link, Observation, Rules, Tick};
use crate::fitness::{Reports, Unfit};
use crate::ids::NodeId;
use crate::packet::Packet;

/// Fitness of this node, and the last reports of all.
pub(super) struct Fitness {
    rules: Mutex<Rules>,
    /// Measurements that other threads add until the next assessment.
    pending: Mutex<Observation>,
    reports: watch::Sender<Arc<Reports>>,
}

impl Fitness {
    pub(super) fn new(me: NodeId) -> Self {
        let (rules, reports) = (Mutex::new(Rules::new(me)), watch::Sender::default());
        Self { rules, pending: Mutex::default(), reports }
    }
}

impl Router {
    /// Sets whether this node can serve clients, apart from its fitness.
    pub fn set_ready(&self, is_ready: bool) {
        lock(&self.0.fitness.pending).is_ready = is_ready;
    }

    /// Records a tick of a shard worker.
    pub(crate) fn record_tick(&self, tick: Tick) {
        let latest = &mut lock(&self.0.fitness.pending).tick;
        *latest = Some(tick).max(*latest);
    }

    /// Judges this node, and sends its report. Must be called every
    /// [`EVERY`](crate::fitness::rules::EVERY).
    pub fn assess_fitness(&self, disk: DiskWaits) {
        let seen = self.observe(disk);
        let reports = Arc::new(lock(&self.0.fitness.rules).assess(seen, self.running()));
        let before = self.0.fitness.reports.send_replace(Arc::clone(&reports));
        self.log_verdicts(&before, &reports);
        let Some(own) = reports.get(&self.me()) else { return };
        for peer in own.links.keys() {
            // Only reports from a direct link are passed on, so none outlives its node.
            let is_missed = |node: &NodeId| {
                let lacks_link = reports.get(peer).is_some_and(|it| !it.links.contains_key(node));
                node != peer && own.links.contains_key(node) && lacks_link
            };
            let sent = reports.iter().filter(|(node, _)| **node == self.me() || is_missed(node));
            let sent: Reports = sent.map(|(node, report)| (*node, report.clone())).collect();
            let packets = [Packet::Facts(Facts::default().with(facts::FITNESS, &sent))];
            let _replaced_by_the_next_report = self.send(*peer, Class::Control, &packets);
        }
    }

    /// Returns the last reports of this node and of the running other ones.
    #[must_use]
    pub fn fitness(&self) -> Arc<Reports> {
        Arc::clone(&self.0.fitness.reports.borrow())
    }

    /// Returns the reports like `fitness`, with a notification of each assessment.
    #[must_use]
    pub fn watch_fitness(&self) -> watch::Receiver<Arc<Reports>> {
        self.0.fitness.reports.subscribe()
    }

    /// Returns the verdict about a node, if the node is unfit.
    #[must_use]
    pub fn unfit(&self, node: NodeId) -> Option<Unfit> {
        self.0.fitness.reports.borrow().get(&node)?.unfit
    }

    /// Adds this node's report to a greeting, so that an unfit node never seems fit on a new link.
    pub(super) fn with_fitness(&self, greeting: Facts) -> Facts {
        match self.fitness().get(&self.me()) {
            Some(own) => greeting.with(facts::FITNESS, &Reports::from([(self.me(), own.clone())])),
            None => greeting,
        }
    }

    fn observe(&self, disk: DiskWaits) -> Observation {
        let mut pending = lock(&self.0.fitness.pending);
        let (tick, is_ready) = (pending.tick.take(), pending.is_ready && !self.is_draining());
        drop(pending);
        let mut seen = Observation { disk, tick, is_ready, ..Observation::default() };
        let links = self.links().map(|links| links.status()).unwrap_or_default();
        for (peer, _) in self.map().others(self.me()) {
            let status = links.iter().find(|link| link.node == peer && self.is_up(peer));
            let link = status.and_then(|it| Some(Link { boot: it.boot?, queue: it.queue_delay }));
            seen.peers.insert(peer, link);
            let reports = link.and_then(|_| self.read_facts(peer, |it| it.get(facts::FITNESS))?);
            for (node, report) in reports.unwrap_or_default() {
                // A passed-on report counts until the node's own one has arrived.
                let is_missing = !seen.reports.contains_key(&node) && self.is_member(node);
                seen.reports.extend((node == peer || is_missing).then_some((node, report)));
            }
        }
        seen
    }

    fn log_verdicts(&self, before: &Reports, after: &Reports) {
        let map = self.map();
        let verdict = |unfit: Unfit| (unfit.cause, unfit.is_recovering);
        for (node, report) in after {
            let before = before.get(node).and_then(|report| report.unfit);
            if before.map(verdict) == report.unfit.map(verdict) {
                continue;
            }
            let name = map.name(*node);
            match report.unfit {
                None => tracing::info!(%node, name, "node fit again"),
                Some(Unfit { is_recovering: true, .. }) => {
                    tracing::info!(%node, name, "node on probation: its fault has ended");
                }
                Some(Unfit { cause, yields_shards: shards, yields_clients: clients, .. }) => {
                    let cause = cause.text(|peer| map.name(peer));
                    tracing::warn!(%node, name, shards, clients, "node unfit: {cause}");
                }
            }
        }
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
