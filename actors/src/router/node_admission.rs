//! Admission of nodes: nothing is accepted from a node or sent to it before its settings are known.
//!
//! Owns      the facts of all nodes, and the record of how far their data directories had confirmed.
//! Promises  a link counts as up only after both nodes have exchanged their facts, and no
//!           difference can lose or mix up data.
//! Never     closes a link: the operator corrects the settings and restarts the node.
//! Fails by  treating the node as unreachable. The log and `status` name the reason.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;
use std::sync::{MutexGuard, PoisonError};
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{Router, read};
use crate::cluster::Class;
use crate::facts::rules::{self, Problem};
use crate::facts::{self, Facts, Field, Metrics, Record, Records};
use crate::ids::{BootId, NodeId, ShardId};
use crate::incarnation;
use crate::level::{self, KnownLevels};
use crate::map::{ClusterMap, Contact};
use crate::mutant::{Mutant, is_planted};
use crate::packet::Packet;
use crate::placement::Zones;

/// Time between two reports of this node's progress.
const REPORT_EVERY: Duration = Duration::from_secs(1);
/// Time that a node has to report its settings.
const SILENT_FOR: Duration = Duration::from_secs(5);
/// Time after which a problem that persists is logged again.
const LOG_AGAIN_AFTER: Duration = Duration::from_secs(3600);

/// Facts about this node, and its records about the others.
#[derive(Debug, Clone, Default)]
pub struct Introduction {
    /// Settings of this node.
    pub settings: Facts,
    /// Id of the data directory, and the sum of the last log positions that it held at the start.
    /// `None` if the node does not flush its writes.
    pub directory: Option<(u128, u64)>,
    /// Progress of the other nodes, as read from the data directory.
    pub records: Records,
    /// Levels that the nodes know. The router records those of the other nodes.
    pub levels: KnownLevels,
}

/// State of the admission of all nodes.
#[derive(Debug, Default)]
pub(super) struct Admission {
    own: Introduction,
    peers: BTreeMap<NodeId, Greeting>,
    /// Logged problems: text, and the time of the last log line.
    logged: BTreeMap<(NodeId, &'static str), (String, Duration)>,
    reported_at: Duration,
    /// Whether the records have changed since the last call of `changed_records`.
    changed: bool,
}

/// State of the exchange with one node.
#[derive(Debug, Default)]
struct Greeting {
    /// Boot id of the node, while the link is up.
    boot: Option<BootId>,
    /// Time of the link's start.
    since: Duration,
    facts: Option<Facts>,
    problems: Vec<Problem>,
    /// Progress that was last reported to the node.
    reported: u64,
}

impl Admission {
    /// Returns all facts about this node. `confirmed` is its present progress.
    fn introduction(&self, confirmed: u64) -> Facts {
        let facts = self.own.settings.clone().with(facts::RECORDS, &self.own.records);
        match self.own.directory {
            Some((directory, held)) => facts
                .with(facts::DIRECTORY, &directory)
                .with(facts::HELD, &held.max(confirmed))
                .with(facts::CONFIRMED, &confirmed),
            None => facts,
        }
    }

    /// Returns the number of confirmed entries that this node's data directory lacks, according to
    /// another node. `confirmed` is this node's present progress.
    fn lacks(&self, me: NodeId, theirs: &Facts, confirmed: u64) -> Option<u64> {
        let (directory, held) = self.own.directory?;
        let missing = theirs.get(facts::RECORDS)?.missing(me, directory, held.max(confirmed));
        missing.filter(|_| !is_planted(Mutant::AcceptsOldCopies))
    }

    /// Compares the settings of a node with those of this one.
    fn problems(&self, me: NodeId, node: NodeId, theirs: &Facts) -> Vec<Problem> {
        let other = theirs.name(node).unwrap_or_else(|| self.name(node));
        rules::compare(&self.own.settings, theirs, &self.name(me), &other)
    }

    /// Returns a problem if a node has started with an older copy of its data directory.
    fn outdated(&self, node: NodeId, theirs: &Facts) -> Option<Problem> {
        let (directory, held) = theirs.get(facts::DIRECTORY).zip(theirs.get(facts::HELD))?;
        let missing = self.own.records.missing(node, directory, held);
        let missing = missing.filter(|_| !is_planted(Mutant::AcceptsOldCopies))?;
        Some(rules::outdated(&self.name(node), missing))
    }

    fn name(&self, node: NodeId) -> String {
        self.own.settings.name(node).unwrap_or_else(|| node.to_string())
    }

    /// Returns the problems with a node that are new or have not been logged for a long time.
    fn due_for_log(&mut self, node: NodeId, now: Duration) -> Vec<Problem> {
        let problems = self.peers.get(&node).map(|peer| peer.problems.clone()).unwrap_or_default();
        let persists = |subject| problems.iter().any(|problem| problem.subject == subject);
        self.logged.retain(|(other, subject), _| *other != node || persists(*subject));
        let mut due = Vec::new();
        for problem in problems {
            let last = self.logged.get(&(node, problem.subject));
            let is_logged = last.is_some_and(|(text, at)| {
                *text == problem.text && now.saturating_sub(*at) < LOG_AGAIN_AFTER
            });
            if !is_logged {
                self.logged.insert((node, problem.subject), (problem.text.clone(), now));
                due.push(problem);
            }
        }
        due
    }
}

impl Router {
    fn admission(&self) -> MutexGuard<'_, Admission> {
        self.0.admission.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sets the facts about this node. Must precede the links.
    pub fn introduce(&self, mut own: Introduction) {
        let newest = own.levels.newest();
        own.settings = own
            .settings
            .with(facts::OLDEST_LEVEL, &level::FLOOR)
            .with(facts::NEWEST_LEVEL, &newest)
            .with(facts::ON_RESERVE, &BTreeSet::new());
        self.admission().own = own;
    }

    /// Sets the number of replicas with which the cluster was created. Nodes that connect later
    /// learn it.
    pub fn set_first_replicas(&self, replicas: u16) {
        let mut admission = self.admission();
        let settings = std::mem::take(&mut admission.own.settings);
        admission.own.settings = settings.with(facts::FIRST_REPLICAS, &replicas);
    }

    /// Returns the number of replicas with which the cluster was created, if a connected node
    /// reports it.
    #[must_use]
    pub fn first_replicas(&self) -> Option<u16> {
        self.facts().values().find_map(|facts| facts.get(facts::FIRST_REPLICAS))
    }

    /// Handles a new link: sends all facts about this node, before any other packet.
    pub(super) fn greet(&self, node: NodeId, boot: BootId) {
        if !self.is_member(node) {
            return;
        }
        let confirmed = self.confirmed();
        let mut admission = self.admission();
        let facts = admission.introduction(confirmed);
        let peer = admission.peers.entry(node).or_default();
        (peer.boot, peer.since, peer.reported) = (Some(boot), self.running(), confirmed);
        drop(admission);
        self.send_facts(node, self.with_fitness(self.with_contact(facts)));
        self.review(node);
    }

    /// Sends the facts about this node to nodes whose links were up before this router knew the
    /// links.
    pub(super) fn greet_all(&self) {
        let admission = self.admission();
        let linked = admission.peers.iter().filter_map(|(node, peer)| Some((*node, peer.boot?)));
        let linked: Vec<(NodeId, BootId)> = linked.collect();
        drop(admission);
        linked.into_iter().for_each(|(node, boot)| self.greet(node, boot));
    }

    /// Handles the loss of a link.
    pub(super) fn dismiss(&self, node: NodeId) {
        let _in_order = self.0.admitting.lock().unwrap_or_else(PoisonError::into_inner);
        let mut admission = self.admission();
        admission.peers.remove(&node);
        admission.own.levels.lost(node, self.running());
        drop(admission);
        self.forget_membership(node);
        if self.set_admitted(node, false) {
            self.tell_incarnations(incarnation::Msg::Down(node));
            self.link(node, false);
        }
    }

    /// Handles facts from a node.
    pub(super) fn learn(&self, from: NodeId, newer: Facts) {
        if !self.is_member(from) {
            return;
        }
        self.hear_membership(from, &newer);
        let has_settings = newer.has(facts::SHARDS) || newer.has(facts::MAP);
        let mut admission = self.admission();
        let known = admission.peers.entry(from).or_default().facts.get_or_insert_default();
        known.update(newer);
        drop(admission);
        self.record_disk_space(from);
        if has_settings || !self.is_admitted(from) {
            self.review(from);
        }
    }

    /// Handles a packet of a node that is not admitted, and drops it. A node that sends heartbeats
    /// but no facts runs a program that does not know them.
    pub(super) fn dropped(&self, from: NodeId, packet: &Packet) {
        if !matches!(packet, Packet::Beat(_)) {
            return;
        }
        let mut admission = self.admission();
        let name = admission.name(from);
        let Some(peer) = admission.peers.get_mut(&from) else { return };
        let late = self.running().saturating_sub(peer.since) >= SILENT_FOR;
        if peer.boot.is_some() && peer.facts.is_none() && peer.problems.is_empty() && late {
            peer.problems.push(rules::silent(&name));
            let due = admission.due_for_log(from, self.running());
            drop(admission);
            log(from, &due);
        }
    }

    /// Compares the facts of a node, and admits it if nothing speaks against it.
    fn review(&self, node: NodeId) {
        let _in_order = self.0.admitting.lock().unwrap_or_else(PoisonError::into_inner);
        let (me, confirmed, was_admitted) = (self.me(), self.confirmed(), self.is_admitted(node));
        let mut admission = self.admission();
        let Some(Greeting { boot: Some(boot), facts: Some(facts), .. }) =
            admission.peers.get(&node)
        else {
            return;
        };
        let boot = *boot;
        let mut problems = admission.problems(me, node, facts);
        let lacks = admission.lacks(me, facts, confirmed);
        if !was_admitted {
            // Later the records are newer than the node's report about its directory.
            problems.extend(admission.outdated(node, facts));
        }
        let names = facts.name(node).zip(admission.own.settings.name(node));
        // A node with a map has its number from the cluster. Its name may have changed.
        let is_expected =
            facts.has(facts::MAP) || names.is_none_or(|(name, expected)| name == expected);
        let newest_level = facts.get(facts::NEWEST_LEVEL).unwrap_or(level::READABLE);
        let separated = lacks.is_some() || problems.iter().any(|problem| problem.separates);
        if let Some(peer) = admission.peers.get_mut(&node) {
            peer.problems = problems;
        }
        if !separated {
            admission.own.levels.reported(node, newest_level, self.running());
        }
        let due = admission.due_for_log(node, self.running());
        drop(admission);
        log(node, &due);
        if let Some(missing) = lacks {
            self.tell_incarnations(incarnation::Msg::Outdated(missing));
        }
        if let Some(links) = self.links().filter(|_| !is_expected) {
            // The number belongs to another node, which must be able to connect.
            links.allow_replacement(node);
        }
        if !separated && self.set_admitted(node, true) {
            self.tell_incarnations(incarnation::Msg::Up(node, boot));
            self.link(node, true);
        }
    }

    /// Returns the addresses that a linked node has reported.
    pub(super) fn contact_of(&self, node: NodeId) -> Option<Contact> {
        self.read_facts(node, |facts| facts.get(facts::CONTACT))?
    }

    /// Returns the zones in the configurations of this node and of the linked nodes.
    #[must_use]
    pub fn configured_zones(&self) -> Zones {
        let admission = self.admission();
        let peers = admission.peers.iter();
        let linked = peers.filter_map(|(node, peer)| Some((*node, peer.facts.as_ref()?)));
        let all = linked.chain([(self.me(), &admission.own.settings)]);
        all.filter_map(|(node, facts)| Some((node, facts.get(facts::ZONE)?))).collect()
    }

    /// Returns a fact about this node or a linked one.
    #[must_use]
    pub fn fact_of<T: DeserializeOwned>(&self, node: NodeId, field: Field<T>) -> Option<T> {
        if node == self.me() {
            return self.admission().own.settings.get(field);
        }
        self.read_facts(node, |facts| facts.get(field))?
    }

    /// Reads the facts that a linked node has reported.
    pub(super) fn read_facts<T>(&self, node: NodeId, read: impl FnOnce(&Facts) -> T) -> Option<T> {
        self.admission().peers.get(&node)?.facts.as_ref().map(read)
    }

    /// Makes a stored map part of the facts about this node, and compares all nodes again.
    pub(super) fn publish(&self, map: &ClusterMap) {
        self.add_facts(&Facts::default().with(facts::MAP, map));
        let linked: Vec<NodeId> = self.admission().peers.keys().copied().collect();
        linked.into_iter().for_each(|node| self.review(node));
    }

    /// Changes facts about this node, and sends them to all linked nodes.
    pub fn add_facts(&self, news: &Facts) {
        self.admission().own.settings.update(news.clone());
        self.tell_facts(news);
    }

    /// Changes one fact about this node, and sends it if it differs. Any thread may call this.
    pub(crate) fn update_fact<T>(&self, field: Field<T>, change: impl FnOnce(&mut T))
    where
        T: Clone + Default + PartialEq + Serialize + DeserializeOwned,
    {
        let _in_order = self.0.updating.lock().unwrap_or_else(PoisonError::into_inner);
        let before = self.fact_of(self.me(), field).unwrap_or_default();
        let mut value = before.clone();
        change(&mut value);
        if value != before {
            self.add_facts(&Facts::default().with(field, &value));
        }
    }

    /// Sends changed facts to all linked nodes.
    pub(super) fn tell_facts(&self, facts: &Facts) {
        let admission = self.admission();
        let linked = admission.peers.iter().filter(|(_, peer)| peer.boot.is_some());
        let linked: Vec<NodeId> = linked.map(|(node, _)| *node).collect();
        drop(admission);
        linked.into_iter().for_each(|node| self.send_facts(node, facts.clone()));
    }

    fn send_facts(&self, to: NodeId, facts: Facts) {
        if let Some(links) = self.links() {
            // The link is new or idle, so its buffer has space.
            let _down = links.send(to, Class::Control, &[Packet::Facts(facts)]);
        }
    }

    /// Sets the index up to which this node has confirmed entries of a shard on its disk.
    pub(crate) fn set_confirmed(&self, shard: ShardId, index: u64) {
        if let Some(confirmed) = self.0.confirmed.get(usize::from(shard.0)) {
            confirmed.fetch_max(index, Ordering::Relaxed);
        }
    }

    fn confirmed(&self) -> u64 {
        self.0.confirmed.iter().map(|index| index.load(Ordering::Relaxed)).sum()
    }

    /// Reports this node's progress to the others, and records theirs. Does nothing if less than
    /// `REPORT_EVERY` has passed since the last call.
    pub(super) fn report_progress(&self) {
        let (now, confirmed) = (self.running(), self.confirmed());
        let mut admission = self.admission();
        if now.saturating_sub(admission.reported_at) < REPORT_EVERY {
            return;
        }
        admission.reported_at = now;
        let reports = admission.own.directory.is_some();
        let Admission { own, peers, changed, .. } = &mut *admission;
        let mut to = Vec::new();
        for (node, peer) in peers.iter_mut().filter(|(node, _)| self.is_admitted(**node)) {
            if reports && peer.reported != confirmed {
                peer.reported = confirmed;
                to.push(*node);
            }
            // Only the accepted data directory of a node replaces an earlier one.
            let Some(facts) = peer.facts.as_ref().filter(|_| self.replica(*node).is_some()) else {
                continue;
            };
            let progress = facts.get(facts::DIRECTORY).zip(facts.get(facts::CONFIRMED));
            if let Some((directory, confirmed)) = progress {
                *changed |= own.records.record(*node, Record { directory, confirmed });
            }
        }
        drop(admission);
        for node in to {
            self.send_facts(node, Facts::default().with(facts::CONFIRMED, &confirmed));
        }
        self.report_moves();
    }

    /// Returns the progress of the other nodes, if it has changed since the last call.
    #[must_use]
    pub fn changed_records(&self) -> Option<Records> {
        let mut admission = self.admission();
        std::mem::take(&mut admission.changed).then(|| admission.own.records.clone())
    }

    /// Returns the retention times (expiry and history) in the configuration of each other node.
    /// `None` if the node is unreachable.
    #[must_use]
    pub(crate) fn retention_times(&self) -> Vec<Option<(Duration, Duration)>> {
        let peers: Vec<NodeId> = read(&self.0.peers).keys().copied().collect();
        let admission = self.admission();
        let times = |node: &NodeId| {
            let facts = admission.peers.get(node)?.facts.as_ref()?;
            let times = facts.get(facts::EXPIRY).zip(facts.get(facts::HISTORY));
            let (expiry, history) = times.filter(|_| self.is_admitted(*node))?;
            Some((Duration::from_millis(expiry), Duration::from_millis(history)))
        };
        peers.iter().map(times).collect()
    }

    /// Returns the facts of each linked node.
    #[must_use]
    pub fn facts(&self) -> BTreeMap<NodeId, Facts> {
        let admission = self.admission();
        let known = admission.peers.iter().filter(|(_, peer)| peer.boot.is_some());
        known.filter_map(|(node, peer)| Some((*node, peer.facts.clone()?))).collect()
    }

    /// Sends selected metrics of this node to the other nodes.
    pub fn report_metrics(&self, metrics: &Metrics) {
        let packets = [Packet::Facts(Facts::default().with(facts::METRICS, metrics))];
        let peers: Vec<NodeId> = read(&self.0.peers).keys().copied().collect();
        for node in &peers {
            let _replaced_by_the_next_report = self.send(*node, Class::Normal, &packets);
        }
    }

    /// Returns the last metrics of each linked node.
    #[must_use]
    pub fn metrics(&self) -> BTreeMap<NodeId, Metrics> {
        let admission = self.admission();
        let known = admission
            .peers
            .iter()
            .filter_map(|(node, peer)| Some((*node, peer.facts.as_ref()?.get(facts::METRICS)?)));
        known.collect()
    }

    /// Returns the levels that the nodes know.
    #[must_use]
    pub fn levels(&self) -> KnownLevels {
        self.admission().own.levels.clone()
    }

    /// Returns the present problems with the settings of other nodes.
    #[must_use]
    pub fn problems(&self) -> Vec<(NodeId, Problem)> {
        let links = self.links().map(|links| links.status()).unwrap_or_default();
        let admission = self.admission();
        let mut all = Vec::new();
        for (node, peer) in &admission.peers {
            all.extend(peer.problems.iter().map(|problem| (*node, problem.clone())));
        }
        let cookies = links.iter().filter(|link| link.cookie_differs);
        let other = |node| rules::cookie(&admission.name(self.me()), &admission.name(node));
        all.extend(cookies.map(|link| (link.node, other(link.node))));
        all
    }
}

fn log(node: NodeId, problems: &[Problem]) {
    for problem in problems {
        if problem.separates {
            tracing::error!(%node, "no data is exchanged with this node: {}", problem.text);
        } else {
            tracing::warn!(%node, "settings differ: {}", problem.text);
        }
    }
}
