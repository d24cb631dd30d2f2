//! Fitness rules: decide whether this node is unfit, what it gives up, and when it returns.
//!
//! Pure: times are measured from the start of the node.

use std::collections::BTreeMap;
use std::time::Duration;

use super::bad_links::blamed_ends;
use super::link_history::LinkHistory;
use super::series::{Series, upper_median};
use super::{Cause, Report, Reports, Standing, Unfit};
use crate::disk_waits::{DiskWaits, Operation};
use crate::ids::{BootId, NodeId};
use crate::mutant::{Mutant, is_planted};

/// Time between two assessments. A multiple of the links' heartbeats, so that both share a wake-up.
pub const EVERY: Duration = Duration::from_millis(300);
/// Delay below which a disk, a processor or a link is never slow. People do not notice less.
pub const SLOW: Duration = Duration::from_millis(100);
/// Factor by which a figure must exceed that of most nodes.
const FACTOR: u32 = 5;
/// Time for which a node must be slow. A checkpoint or a burst of logins is shorter.
pub(super) const SLOW_FOR: Duration = Duration::from_secs(5);
/// Time for which any other cause must last, so that the reports of the others can arrive.
const CONFIRMED_AFTER: Duration = Duration::from_millis(550);
/// Age from which a flush no longer counts, and a report shows that its node is late.
const OUTDATED_AFTER: Duration = Duration::from_secs(2);
/// Time of health after which a node is fit again. Doubles with each relapse.
const PROBATION: Duration = Duration::from_secs(15);
const PROBATION_MAX: Duration = Duration::from_secs(480);
/// Time as a fit node after which a cause is no relapse.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(3_600);

/// Fitness of one node.
#[derive(Debug, Clone)]
pub struct Rules {
    me: NodeId,
    flush: Series,
    lateness: Series,
    starvation: Series,
    links: BTreeMap<NodeId, LinkHistory>,
    /// Time of each node's last report by its own clock, and the time of its arrival.
    heard: BTreeMap<NodeId, (Duration, Duration)>,
    /// Present and unrefuted causes, each with the time since which it lasts.
    suspected: BTreeMap<Cause, Duration>,
    unfit: Option<Unfit>,
    /// Time at which the node last had a cause.
    failed_at: Option<Duration>,
    probation: Duration,
}

/// Measurements of a node at one moment.
#[derive(Debug, Clone, Default)]
pub struct Observation {
    /// State of the disk.
    pub disk: DiskWaits,
    /// Latest tick since the last assessment, if there was a tick.
    pub tick: Option<Tick>,
    /// Whether the node can serve clients, apart from its fitness.
    pub is_ready: bool,
    /// All other nodes of the cluster, each with its link if that is up.
    pub peers: BTreeMap<NodeId, Option<Link>>,
    /// Last reports of the running other nodes. A new link has none yet.
    pub reports: Reports,
}

/// Tick of a shard worker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Tick {
    /// Time by which the tick was late.
    pub lateness: Duration,
    /// Whether the worker had the processor meanwhile. Its work is then the cause, and would make
    /// any other node late, too.
    pub was_busy: bool,
}

/// Link that is up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Link {
    /// Process of the peer.
    pub boot: BootId,
    /// Time for which packets to the peer and their confirmations wait behind others.
    pub queue: Duration,
}

impl Rules {
    /// Creates the rules of a fit node.
    #[must_use]
    pub fn new(me: NodeId) -> Self {
        Self {
            me,
            flush: Series::default(),
            lateness: Series::default(),
            starvation: Series::default(),
            links: BTreeMap::new(),
            heard: BTreeMap::new(),
            suspected: BTreeMap::new(),
            unfit: None,
            failed_at: None,
            probation: PROBATION,
        }
    }

    /// Judges this node. Returns the reports of all nodes, with the new one of this node.
    pub fn assess(&mut self, mut seen: Observation, now: Duration) -> Reports {
        self.note_ages(&mut seen.reports, now);
        let mut own = self.measure(&seen, now);
        seen.reports.insert(self.me, own.clone());
        for (peer, history) in &mut self.links {
            let is_long = has_long_queue(self.me, *peer, &seen.reports);
            own.bad_links.extend(history.fault(is_long, now).map(|fault| (*peer, fault)));
        }
        seen.reports.insert(self.me, own.clone());
        let cause = self.confirm(&self.causes(&seen), &self.unrefuted(&seen), now);
        self.unfit = self.verdict(cause, now).map(|unfit| self.with_handover(unfit, &seen));
        seen.reports.insert(self.me, Report { unfit: self.unfit, ..own });
        seen.reports
    }

    /// Counts the age of an outdated report as lateness, so that a common overload stays common.
    fn note_ages(&mut self, reports: &mut Reports, now: Duration) {
        self.heard.retain(|node, (at, _)| reports.get(node).is_some_and(|it| it.at == *at));
        for (node, report) in reports {
            let (_, arrived) = *self.heard.entry(*node).or_insert((report.at, now));
            if now >= arrived + OUTDATED_AFTER {
                report.lateness = report.lateness.max(now - arrived);
            }
        }
    }

    /// Records the measurements. Returns a report with the last verdict, and without bad links.
    fn measure(&mut self, seen: &Observation, now: Duration) -> Report {
        let Observation { disk, peers, reports, .. } = seen;
        let last_flush = if disk.idle < OUTDATED_AFTER { disk.last_flush } else { Duration::ZERO };
        self.flush.add(now, last_flush.max(disk.of(Operation::Flush)));
        if let Some(Tick { lateness, was_busy }) = seen.tick {
            self.lateness.add(now, lateness);
            self.starvation.add(now, if was_busy { Duration::ZERO } else { lateness });
        }
        self.links.retain(|peer, _| peers.contains_key(peer));
        for (peer, link) in peers {
            let is_reached = reports.values().any(|third| third.links.contains_key(peer));
            self.links.entry(*peer).or_default().observe(*link, is_reached, now);
        }
        let links = self.links.iter().filter_map(|(peer, link)| Some((*peer, link.queue()?)));
        Report {
            at: now,
            is_ready: seen.is_ready,
            wait: disk.unfinished.values().copied().fold(last_flush, Duration::max),
            flush: self.flush.median(),
            lateness: self.lateness.median(),
            links: links.collect(),
            bad_links: BTreeMap::new(),
            unfit: self.unfit,
        }
    }

    /// Returns all present causes.
    fn causes(&self, Observation { disk, peers, reports, .. }: &Observation) -> Vec<Cause> {
        // A disk that hangs for seconds stands out even among nodes that send no figures.
        let silent =
            peers.iter().filter(|(peer, link)| link.is_some() && !reports.contains_key(peer));
        let waits = reports.values().map(|report| report.wait);
        let usual_wait = upper_median(waits.chain(silent.map(|_| Duration::ZERO)));
        let still_hangs = self.unfit.is_some_and(Unfit::has_hung_disk);
        let hung = disk.unfinished.iter().filter(|(operation, age)| {
            **age >= hangs_after(**operation) && (still_hangs || stands_out(**age, usual_wait))
        });
        let mut causes: Vec<Cause> =
            hung.map(|(operation, _)| Cause::HungDisk(*operation)).collect();
        causes.extend(self.slowness_among(&reports.values()));
        let blamed = blamed_ends(reports);
        causes.extend(blamed.get(&self.me).filter(|_| is_minority(blamed.len(), peers.len() + 1)));
        causes
    }

    /// Returns the ways in which this node is much slower than most of these reports say.
    fn slowness_among<'a>(
        &self,
        reports: &(impl Iterator<Item = &'a Report> + Clone),
    ) -> Vec<Cause> {
        let usual = |figure: fn(&Report) -> Duration| upper_median(reports.clone().map(figure));
        let mut causes = Vec::new();
        if stands_out(self.flush.median(), usual(|report| report.flush)) {
            causes.push(Cause::SlowDisk);
        }
        if stands_out(self.starvation.median(), usual(|report| report.lateness)) {
            causes.push(Cause::Starved);
        }
        causes
    }

    /// Returns the slowness that the remaining reports do not refute, while some are missing. A
    /// starved node loses its links again and again, and must not begin to count anew each time.
    fn unrefuted(&self, Observation { peers, reports, .. }: &Observation) -> Vec<Cause> {
        if peers.keys().all(|peer| reports.contains_key(peer)) {
            return Vec::new();
        }
        self.slowness_among(&peers.keys().filter_map(|peer| reports.get(peer)))
    }

    /// Returns the first present cause that has lasted long enough. A persisting one has.
    fn confirm(&mut self, causes: &[Cause], unrefuted: &[Cause], now: Duration) -> Option<Cause> {
        self.suspected.retain(|cause, _| causes.contains(cause) || unrefuted.contains(cause));
        for cause in causes {
            self.suspected.entry(*cause).or_insert(now);
        }
        let has_lasted = |(cause, since): &(&Cause, &Duration)| match cause {
            _ if self.unfit.is_some_and(|it| it.cause == **cause && !it.is_recovering) => true,
            Cause::Starved | Cause::SlowDisk => now >= **since + SLOW_FOR,
            Cause::Link(..) | Cause::HungDisk(_) => now >= **since + CONFIRMED_AFTER,
        };
        let mut present = self.suspected.iter().filter(|(cause, _)| causes.contains(cause));
        present.find(has_lasted).map(|(cause, _)| *cause)
    }

    /// Returns the verdict, still without a handover.
    fn verdict(&mut self, cause: Option<Cause>, now: Duration) -> Option<Unfit> {
        let healthy_for = self.failed_at.map_or(Duration::MAX, |at| now.saturating_sub(at));
        let (cause, is_recovering) = match (cause, self.unfit) {
            (Some(cause), Some(_)) => (cause, false),
            (Some(cause), None) => {
                let is_relapse = healthy_for < self.probation + FORGOTTEN_AFTER;
                let longer = (self.probation * 2).min(PROBATION_MAX);
                self.probation = if is_relapse { longer } else { PROBATION };
                (cause, false)
            }
            (None, Some(before)) if healthy_for < self.probation => (before.cause, true),
            (None, _) => return None,
        };
        if !is_recovering {
            self.failed_at = Some(now);
        }
        Some(Unfit { cause, is_recovering, yields_shards: false, yields_clients: false })
    }

    /// Decides what an unfit node gives up.
    fn with_handover(&self, unfit: Unfit, seen: &Observation) -> Unfit {
        let others = || seen.reports.iter().filter(|(node, _)| **node != self.me);
        let standing = if unfit.is_recovering { Standing::Recovering } else { Standing::Failing };
        let own = (standing, self.unfit.is_some_and(|before| before.yields_shards), self.me);
        // The worst nodes give way first, and among equals those that do it already.
        let worse = others().filter(|(node, report)| {
            let rank = |it: Unfit| (Standing::of(&seen.reports, **node), it.yields_shards, **node);
            report.unfit.is_some_and(|other| rank(other) > own)
        });
        let yields_shards = is_minority(worse.count() + 1, seen.peers.len() + 1)
            && others().count() + seen.peers.values().flatten().count() > 0
            && !is_planted(Mutant::KeepsShardsWhenUnfit);
        // If all ready nodes would send their clients away, the one with the lowest id keeps them.
        let has_successor = others().any(|(node, report)| {
            report.is_ready
                && (*node < self.me || !report.unfit.is_some_and(|it| it.yields_clients))
        });
        let yields_clients = yields_shards && unfit.cause.affects_clients() && has_successor;
        Unfit { yields_shards, yields_clients, ..unfit }
    }
}

/// Returns the age from which an operation hangs. It is higher for kinds that delay no message.
const fn hangs_after(operation: Operation) -> Duration {
    Duration::from_millis(match operation {
        Operation::Flush => 1_500,
        Operation::Read => 2_000,
        Operation::File => 4_000,
        Operation::Checkpoint => 10_000,
    })
}

/// Returns whether the queue to a peer is much longer than that of the best link, and than the
/// lateness of both ends. A late node makes its links look slow.
fn has_long_queue(me: NodeId, peer: NodeId, reports: &Reports) -> bool {
    let queue = |from: &NodeId, to: &NodeId| reports.get(from)?.links.get(to).copied();
    let both_ways = reports.iter().flat_map(|(from, report)| {
        report.links.iter().map(move |(to, there)| queue(to, from).unwrap_or_default().max(*there))
    });
    let lateness = [me, peer].into_iter().filter_map(|end| Some(reports.get(&end)?.lateness));
    let usual = lateness.chain(both_ways.min()).max().unwrap_or_default();
    queue(&me, &peer).is_some_and(|queue| stands_out(queue, usual))
}

fn stands_out(figure: Duration, usual: Duration) -> bool {
    figure > SLOW && figure > usual.saturating_mul(FACTOR)
}

const fn is_minority(count: usize, of: usize) -> bool {
    count * 2 < of
}
