//! Membership: the cluster map of this node, and the reports of the others about theirs.
//!
//! Owns      the map in use, newer ones that are not stored yet, and the nodes that wait to be added.
//! Promises  other nodes hear of a version only after this node has stored it and uses it. Only a
//!           node with an accepted incarnation can pass on a map over a link.
//! Never     writes to the disk: the node stores `newer_map`, and then calls `adopt`.
//! Fails by  keeping the present map. Shards then stay where they are.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::Notify;

use super::Router;
use crate::codec;
use crate::facts::{self, Facts};
use crate::ids::{Incarnation, NodeId, ReplicaId, ShardId};
use crate::incarnation;
use crate::map::remote_lookup::{self, Answer, Candidate, Request};
use crate::map::rules::{self, Situation};
use crate::map::{self, ClusterMap, Contact, Moves};
use crate::message::Refusal;
use crate::packet::ChangeMap;

/// Time after its last request for which a node counts as waiting.
const WAITING_FOR: Duration = Duration::from_secs(5);

/// State of the membership.
pub(super) struct Membership {
    state: Mutex<State>,
    /// Signals that `newer_map` may have a result.
    news: Notify,
}

struct State {
    cluster: String,
    map: Arc<ClusterMap>,
    /// The map with the reported addresses.
    nodes: Arc<ClusterMap>,
    /// Last reported addresses of each node, including this one.
    contacts: BTreeMap<NodeId, Contact>,
    /// Newest map from the log of `map::SHARD`, or from a lookup.
    offered: Option<Arc<ClusterMap>>,
    /// Map of each linked node that has stored one.
    maps: BTreeMap<NodeId, Arc<ClusterMap>>,
    /// Last report of each linked node.
    moves: BTreeMap<NodeId, Moves>,
    /// Shards led here that have the replicas of a version, with that version.
    settled: BTreeMap<ShardId, u64>,
    /// Version of the map under which this node has handed over its files and clients.
    empty_at: Option<u64>,
    /// Last version of the map under which all files had their copies on the remaining nodes.
    /// `None` if this node does not count files.
    files_safe_at: Option<u64>,
    /// Nodes that have lost their data, and wait for their next incarnation.
    emptied: BTreeSet<NodeId>,
    /// Nodes for which the first start of this node waits.
    awaited: Vec<NodeId>,
    /// Whether this node has created a new cluster in the place of a founder of an existing one.
    is_duplicate: bool,
    /// Waiting nodes by name, with the time of their last request.
    waiting: BTreeMap<String, (Candidate, Duration)>,
}

impl Membership {
    pub(super) fn new(map: ClusterMap) -> Self {
        let map = Arc::new(map);
        let state = State {
            cluster: String::new(),
            nodes: Arc::clone(&map),
            map,
            contacts: BTreeMap::new(),
            offered: None,
            maps: BTreeMap::new(),
            moves: BTreeMap::new(),
            settled: BTreeMap::new(),
            empty_at: None,
            files_safe_at: None,
            emptied: BTreeSet::new(),
            awaited: Vec::new(),
            is_duplicate: false,
            waiting: BTreeMap::new(),
        };
        Self { state: Mutex::new(state), news: Notify::new() }
    }

    /// Signals that a map may have become acceptable.
    pub(super) fn notify(&self) {
        self.news.notify_one();
    }
}

impl State {
    fn own_moves(&self) -> Moves {
        let version = self.map.version;
        let settled = self.settled.iter().filter(|(_, at)| **at == version && self.map.is_changing);
        Moves {
            version,
            settled: settled.map(|(shard, _)| *shard).collect(),
            is_empty: self.empty_at == Some(version),
        }
    }

    /// Returns whether the addresses have changed.
    fn update_nodes(&mut self) -> bool {
        let nodes = rules::with_contacts(&self.map, &self.contacts);
        let has_changed = nodes != *self.nodes;
        if has_changed {
            self.nodes = Arc::new(nodes);
        }
        has_changed
    }
}

impl Router {
    fn membership(&self) -> MutexGuard<'_, State> {
        self.0.membership.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sets the name of the cluster and the addresses of this node. Must precede the links.
    pub(crate) fn set_contact(&self, cluster: String, contact: Contact) {
        let mut state = self.membership();
        state.cluster = cluster;
        state.contacts.insert(self.me(), contact);
        state.update_nodes();
    }

    /// Returns the map in use.
    #[must_use]
    pub fn map(&self) -> Arc<ClusterMap> {
        Arc::clone(&self.membership().map)
    }

    /// Returns the map in use, with the newest addresses of the nodes. The pointer changes only
    /// together with the content.
    #[must_use]
    pub fn nodes(&self) -> Arc<ClusterMap> {
        Arc::clone(&self.membership().nodes)
    }

    /// Passes on a committed map.
    pub fn offer(&self, map: Arc<ClusterMap>) {
        let mut state = self.membership();
        if map.version > state.offered.as_ref().unwrap_or(&state.map).version {
            state.offered = Some(map);
            self.0.membership.notify();
        }
    }

    /// Returns the newest known map, if it is newer than the one in use.
    #[must_use]
    pub fn newer_map(&self) -> Option<Arc<ClusterMap>> {
        let state = self.membership();
        // A node with the data of an earlier cluster can have a map with a higher version.
        let linked = state.maps.iter().filter(|(node, _)| self.replica(**node).is_some());
        let maps = linked.map(|(_, map)| map).chain(&state.offered);
        maps.filter(|map| map.version > state.map.version).max_by_key(|map| map.version).cloned()
    }

    /// Waits until a newer map is known, and returns it.
    pub(crate) async fn next_map(&self) -> Arc<ClusterMap> {
        loop {
            if let Some(map) = self.newer_map() {
                return map;
            }
            self.0.membership.news.notified().await;
        }
    }

    /// Uses a map, and tells the other nodes. A version above 0 must be on disk.
    pub fn adopt(&self, map: Arc<ClusterMap>) {
        let mut state = self.membership();
        state.map = Arc::clone(&map);
        state.offered.take_if(|offered| offered.version <= map.version);
        state.waiting.retain(|name, _| map.find(name).is_none());
        state.update_nodes();
        drop(state);
        if !map.is_first() {
            // Removed nodes hear of it, too.
            self.publish(&map);
        }
        self.set_peers(map.others(self.me()).map(|(node, _)| node).collect());
        self.tell_incarnations(incarnation::Msg::Map(map));
        self.update_links();
    }

    /// Passes the other nodes and their addresses to the links.
    pub(super) fn update_links(&self) {
        let nodes = self.nodes();
        let peers =
            nodes.others(self.me()).map(|(node, member)| (node, member.contact.dial.clone()));
        if let Some(links) = self.links() {
            links.set_peers(peers.collect());
        }
    }

    /// Adds the addresses of this node to the facts for a new link.
    pub(super) fn with_contact(&self, facts: Facts) -> Facts {
        match self.membership().contacts.get(&self.me()) {
            Some(contact) => facts.with(facts::CONTACT, contact),
            None => facts,
        }
    }

    /// Tells the other nodes which URL leads clients to this node only.
    pub fn report_node_url(&self, url: &Option<String>) {
        self.add_facts(&Facts::default().with(facts::NODE_URL, url));
    }

    /// Returns the URL that a linked node has reported, if any. `None` without a link.
    #[must_use]
    pub fn node_url_of(&self, node: NodeId) -> Option<Option<String>> {
        self.read_facts(node, |facts| facts.get(facts::NODE_URL).flatten())
    }

    /// Records the map and the progress that a node has reported.
    pub(super) fn hear_membership(&self, from: NodeId, facts: &Facts) {
        if let Some(map) = facts.get(facts::MAP) {
            let mut state = self.membership();
            // The first facts of a link can be overtaken by later ones.
            if state.maps.get(&from).is_none_or(|known| known.version < map.version) {
                state.maps.insert(from, Arc::new(map));
                self.0.membership.notify();
            }
        }
        if let Some(moves) = facts.get(facts::MOVES) {
            self.membership().moves.insert(from, moves);
        }
    }

    /// Records the addresses of a node whose incarnation is accepted.
    pub(super) fn hear_contact(&self, from: NodeId, contact: Contact) {
        let mut state = self.membership();
        state.contacts.insert(from, contact);
        let has_changed = state.update_nodes();
        drop(state);
        if has_changed {
            self.update_links();
        }
    }

    /// Discards the reports of a node after the loss of its link.
    pub(super) fn forget_membership(&self, node: NodeId) {
        let mut state = self.membership();
        state.maps.remove(&node);
        state.moves.remove(&node);
    }

    /// Sends the progress of this node to the others, while a change runs.
    pub(super) fn report_moves(&self) {
        let state = self.membership();
        if state.map.is_changing {
            let facts = Facts::default().with(facts::MOVES, &state.own_moves());
            drop(state);
            self.tell_facts(&facts);
        }
    }

    /// Returns the Raft id of a node's replicas, if the node is ready for the shards of this
    /// version. With an older map, a node would discard the shards that it receives.
    #[must_use]
    pub(crate) fn replica_for(&self, node: NodeId, version: u64) -> Option<ReplicaId> {
        let known = self.membership().maps.get(&node).map_or(0, |map| map.version);
        self.replica(node).filter(|_| node == self.me() || known >= version)
    }

    /// Sets the version of the map whose replicas a shard has. `None` if this node does not lead
    /// the shard, or if replicas must still move.
    pub(crate) fn set_settled(&self, shard: ShardId, version: Option<u64>) {
        let settled = &mut self.membership().settled;
        match version {
            Some(version) => drop(settled.insert(shard, version)),
            None => drop(settled.remove(&shard)),
        }
    }

    /// Sets the version of the map under which this node has handed over its files and clients.
    pub fn set_empty(&self, version: Option<u64>) {
        self.membership().empty_at = version;
    }

    /// Sets the version of the map under which all files have their copies on the remaining nodes,
    /// or 0. From the first call on, this node ends a removal only under that version.
    pub fn set_files_safe(&self, version: u64) {
        self.membership().files_safe_at = Some(version);
    }

    /// Sets the nodes that have lost their data, and wait for their next incarnation.
    pub(crate) fn set_emptied(&self, nodes: BTreeSet<NodeId>) {
        self.membership().emptied = nodes;
    }

    /// Returns the nodes that run with an empty data directory in the place of an earlier one.
    #[must_use]
    pub fn emptied(&self) -> BTreeSet<NodeId> {
        self.membership().emptied.clone()
    }

    pub(crate) fn set_awaited(&self, nodes: Vec<NodeId>) {
        self.membership().awaited = nodes;
    }

    /// Returns the nodes for which the first start of this node waits.
    #[must_use]
    pub fn awaited(&self) -> Vec<NodeId> {
        self.membership().awaited.clone()
    }

    /// Returns whether a cluster that has grown from this node's name is looking for the node. This
    /// node has then lost its data, and has created a second cluster alone.
    #[must_use]
    pub(crate) fn is_duplicate(&self) -> bool {
        self.membership().is_duplicate
    }

    /// Returns the progress of this node and of all linked nodes.
    #[must_use]
    pub fn moves(&self) -> BTreeMap<NodeId, Moves> {
        let state = self.membership();
        let mut all = state.moves.clone();
        all.retain(|node, _| self.replica(*node).is_some());
        all.insert(self.me(), state.own_moves());
        all
    }

    /// Returns the next version that needs no operator: the end of a change, or new addresses.
    #[must_use]
    pub(crate) fn due_map(&self) -> Option<ClusterMap> {
        let (map, nodes) = (self.map(), self.nodes());
        if map.is_changing {
            // Only a removal waits for files: if the disks are full, a node can be added meanwhile.
            let removes = map.staying().len() < map.nodes.len();
            let lacks_files = self.membership().files_safe_at.is_some_and(|at| at != map.version);
            return rules::finished(&map, &self.moves()).filter(|_| !(removes && lacks_files));
        }
        let has_moved = !map.is_first() && nodes.version == map.version && nodes != map;
        has_moved.then(|| ClusterMap { version: map.version + 1, ..(*nodes).clone() })
    }

    /// Returns the state of the cluster for a plan, without the sizes.
    #[must_use]
    pub fn situation(&self) -> Situation {
        let (map, now) = (self.map(), self.running());
        let up: BTreeSet<NodeId> =
            map.nodes.keys().copied().filter(|node| self.replica(*node).is_some()).collect();
        let leaders = map.placement.keys().map(|shard| self.serving_leader(*shard));
        let leaderless = leaders.filter(Option::is_none).count();
        let zones = self.configured_zones();
        let mut state = self.membership();
        state.waiting.retain(|_, (_, at)| now.saturating_sub(*at) < WAITING_FOR);
        let waiting = state.waiting.values().map(|(waiting, _)| waiting.clone()).collect();
        Situation { up, waiting, zones, leaderless, ..Situation::default() }
    }

    /// Commits the next version of the map. Fails with `Conflict` if another one was first.
    pub async fn change_map(&self, map: ClusterMap, within: Duration) -> Result<(), Refusal> {
        self.request_shard(map::SHARD, ChangeMap { map: Box::new(map) }, within).await
    }

    /// Answers a lookup, if this node takes part in the cluster of the asking node.
    pub(super) fn answer_lookup(&self, request: &[u8]) -> Option<Vec<u8>> {
        let request = Request::open(request)?;
        let incarnation = self.replica(self.me())?.incarnation();
        let mut state = self.membership();
        if request.cluster != state.cluster {
            return None;
        }
        // A restored cluster has a later incarnation.
        let is_new =
            state.map.is_first() && state.map.nodes.len() == 1 && incarnation == Incarnation::FIRST;
        state.is_duplicate |= is_new && request.grown_from.as_ref() == Some(&state.map.founders);
        if let Some(waiting) =
            request.waiting.filter(|it| state.nodes.find(&it.contact.name).is_none())
        {
            state.waiting.insert(waiting.contact.name.clone(), (waiting, self.running()));
        }
        let answer = Answer { node: self.me(), incarnation, map: (*state.map).clone() };
        Some(codec::seal(remote_lookup::VERSION, &answer))
    }
}
