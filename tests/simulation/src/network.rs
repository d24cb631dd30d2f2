//! Network: simulated links between nodes, which delay packets, break and reconnect.

use std::collections::{BTreeMap, BTreeSet};

use testbase::rng::SimRng;

/// Silence after which a link breaks, in microseconds.
pub(crate) const SUSPECT: u64 = 600_000;

#[derive(Debug, Clone, Copy, Default)]
struct Link {
    generation: u64,
    up: bool,
    /// Start of the current silence.
    silent: Option<u64>,
}

/// Links between nodes, by node index from 0.
#[derive(Debug, Default)]
pub(crate) struct Network {
    links: BTreeMap<(usize, usize), Link>,
    cuts: BTreeSet<(usize, usize)>,
    /// Directions that defects cut. `heal` leaves them.
    pub(crate) broken: BTreeSet<(usize, usize)>,
    /// Directions in which a packet was lost. All later packets are lost, too, until the link
    /// reconnects.
    doomed: BTreeSet<(usize, usize)>,
    newest: BTreeMap<(usize, usize, u8), u64>,
    pub(crate) loss_in_1000: u64,
    /// Whether links, disks and clients are free of random stalls and disconnects.
    pub(crate) is_calm: bool,
}

fn pair(a: usize, b: usize) -> (usize, usize) {
    (a.min(b), a.max(b))
}

impl Network {
    pub(crate) fn new(nodes: usize) -> Self {
        let pairs = (0..nodes).flat_map(|a| (a + 1..nodes).map(move |b| (a, b)));
        let links = pairs.map(|pair| (pair, Link::default())).collect();
        Self { links, ..Self::default() }
    }

    /// Returns a random packet delay, in microseconds.
    pub(crate) fn delay(&self, rng: &mut SimRng) -> u64 {
        if !self.is_calm && rng.one_in(50) {
            rng.between(4_000, 250_000)
        } else {
            rng.between(200, 4_000)
        }
    }

    /// Returns the arrival time of a packet. Packets of one class keep their order.
    pub(crate) fn arrival(
        &mut self,
        way: (usize, usize),
        class: u8,
        now: u64,
        rng: &mut SimRng,
    ) -> u64 {
        let delay = self.delay(rng);
        let newest = self.newest.entry((way.0, way.1, class)).or_default();
        *newest = (now + delay).max(*newest + 1);
        *newest
    }

    /// Returns the arrival time of a packet that precedes all later ones, whatever their class. The
    /// first packet of a link does so, because all classes share a connection.
    pub(crate) fn arrival_of_all(
        &mut self,
        way: (usize, usize),
        now: u64,
        rng: &mut SimRng,
    ) -> u64 {
        let arrivals = [0, 1, 2].map(|class| self.arrival(way, class, now, rng));
        let last = arrivals.into_iter().max().unwrap_or(now);
        for class in 0..3 {
            self.newest.insert((way.0, way.1, class), last);
        }
        last
    }

    /// Returns whether a packet from this generation of the link arrives.
    pub(crate) fn passes(&mut self, from: usize, to: usize, generation: u64) -> bool {
        let link = self.links[&pair(from, to)];
        if self.is_cut(from, to) {
            self.doomed.insert((from, to));
        }
        link.up && link.generation == generation && !self.doomed.contains(&(from, to))
    }

    pub(crate) fn is_cut(&self, from: usize, to: usize) -> bool {
        self.cuts.contains(&(from, to)) || self.broken.contains(&(from, to))
    }

    pub(crate) fn cut(&mut self, from: usize, to: usize) {
        self.cuts.insert((from, to));
    }

    pub(crate) fn heal(&mut self) {
        self.cuts.clear();
    }

    /// Updates all links and returns the changes: both nodes, generation, and whether the link is
    /// up.
    pub(crate) fn look(
        &mut self,
        now: u64,
        can_link: impl Fn(usize, usize) -> bool,
        awake: &[bool],
        rng: &mut SimRng,
    ) -> Vec<(usize, usize, u64, bool)> {
        let mut changed = Vec::new();
        for (&(a, b), link) in &mut self.links {
            let is_cut = |way| self.cuts.contains(way) || self.broken.contains(way);
            let cut = [(a, b), (b, a)].iter().any(is_cut);
            let dead = !can_link(a, b);
            let silent = cut
                || dead
                || !awake[a]
                || !awake[b]
                || self.doomed.contains(&(a, b))
                || self.doomed.contains(&(b, a));
            if link.up {
                link.silent = silent.then(|| link.silent.unwrap_or(now));
                let late = link.silent.is_some_and(|since| now - since >= SUSPECT);
                if dead || late || !self.is_calm && rng.one_in(2_000) {
                    (link.up, link.silent) = (false, None);
                    changed.push((a, b, link.generation, false));
                }
            } else if !cut && !dead && awake[a] && awake[b] && rng.one_in(3) {
                self.doomed.remove(&(a, b));
                self.doomed.remove(&(b, a));
                *link = Link { generation: link.generation + 1, up: true, silent: None };
                changed.push((a, b, link.generation, true));
            }
        }
        changed
    }
}
