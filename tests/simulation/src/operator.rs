//! Operator: adds and removes nodes with the production planner, while the faults go on.

use std::sync::Arc;

use actors::ids::{NodeId, SessionId, UserId};
use actors::level::NEWEST;
use actors::map::remote_lookup::Candidate;
use actors::map::rules::{Request, Situation, plan};
use actors::map::{self, ClusterMap, Contact};
#[cfg(debug_assertions)]
use actors::mutant::Mutant;
use actors::packet::{LeaderRequest, Question, ShardRequest};

use super::environment::{At, Event, Plant};
use super::node::{index_of, node_id};
use super::old_cluster::begins_old;
use super::world::{MS, World};
use super::zone_outage::{ZONES, zone_of};
use testbase::rng::mix;

/// Number of machines in a run with an operator. Each added node takes the next one.
pub(crate) const MACHINES: usize = 9;

/// Changes that the operator makes in a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Changes {
    /// The cluster begins with three nodes and keeps at least three copies. Disks are lost, too.
    OfThree,
    /// The cluster begins with one node, and can have any number of copies.
    OfOne,
    /// The cluster begins with six nodes, and first gets zones. The run ends with the loss of one.
    InZones,
}

impl Changes {
    /// Returns the changes of a run, or `None` if its nodes stay the same.
    pub(crate) fn of(seed: u64, plant: Plant) -> Option<Self> {
        let turn = mix(seed ^ 0x3A9) % 8;
        let has_operator = match plant {
            Plant::Nothing => turn < 4,
            #[cfg(debug_assertions)]
            Plant::Rule(Mutant::EndsChangeEarly | Mutant::RemovesEarly) => true,
            _ => false,
        };
        let changes = match turn {
            3 => Self::InZones,
            0 | 2 | 4 | 6 => Self::OfOne,
            _ => Self::OfThree,
        };
        (has_operator && !begins_old(seed)).then_some(changes)
    }

    pub(crate) const fn founders(self) -> usize {
        match self {
            Self::OfThree => 3,
            Self::OfOne => 1,
            Self::InZones => 2 * ZONES,
        }
    }
}

pub(crate) fn contact(node: NodeId) -> Contact {
    Contact { name: format!("n{node}"), ..Contact::default() }
}

/// Returns the request that commits a map. Nobody reads the answer.
pub(crate) fn commit(map: ClusterMap, session: SessionId) -> LeaderRequest {
    let ask = ShardRequest::Question { request: 1, question: Question::ChangeMap(Box::new(map)) };
    LeaderRequest { shard: map::SHARD, user: UserId::parse("-").unwrap(), session, ask }
}

impl World {
    /// Starts added nodes, stops removed ones, answers lookups, and sometimes requests a change.
    pub(crate) fn operate(&mut self) {
        self.env.after(300 * MS, Event::Operator);
        let newest = self.env.newest_map();
        for index in 0..self.nodes.len() {
            let is_known = |map: &ClusterMap| map.nodes.contains_key(&node_id(index));
            match &self.env.maps[index] {
                None if is_known(&newest) => {
                    self.env.maps[index] = Some(Arc::clone(&newest));
                    self.start(index);
                }
                Some(own) if !is_known(own) => self.crash(index),
                _ => self.look_up(index),
            }
        }
        if (!self.healed || self.lacks_zones(&newest)) && self.env.rng.one_in(3) {
            self.request();
        }
    }

    /// Gives a node the map of another one that it can reach without a link.
    fn look_up(&mut self, index: usize) {
        let other = self.env.rng.below(self.nodes.len());
        let network = &self.env.network;
        if let Some(node) = &self.nodes[other]
            && !network.is_cut(index, other)
            && !network.is_cut(other, index)
        {
            self.node(index, 0, At::Offer(node.router.map()));
        }
    }

    fn request(&mut self) {
        let running: Vec<usize> = self.nodes.iter().flatten().map(|node| node.index).collect();
        let Some(index) = running.get(self.env.rng.below(running.len().max(1))) else {
            return;
        };
        let router = self.nodes[*index].as_ref().unwrap().router.clone();
        let map = router.map();
        let spare = (usize::from(map.last.0)..MACHINES).take(2);
        let waiting = spare.map(|index| Candidate {
            contact: contact(node_id(index)),
            directory: self.env.incarnations[index].directory.0,
            free_bytes: None,
            newest_level: NEWEST,
            zone: Some(zone_of(node_id(index))),
        });
        let zones = map.nodes.keys().map(|node| (*node, zone_of(*node))).collect();
        let situation = Situation { waiting: waiting.collect(), zones, ..router.situation() };
        let request = self.choose(&map, &situation);
        if let Ok(plan) = plan(&map, &request, &situation) {
            let is_wanted = match self.env.changes {
                Some(Changes::OfThree) => plan.map.replicas() >= 3,
                Some(Changes::InZones) => plan.map.spare_zones().len() == ZONES,
                _ => true,
            };
            if is_wanted {
                self.node(*index, 0, At::Commit(Box::new(plan.map)));
            }
        }
    }

    fn lacks_zones(&self, map: &ClusterMap) -> bool {
        self.env.changes == Some(Changes::InZones) && map.zones.is_empty()
    }

    fn choose(&mut self, map: &ClusterMap, situation: &Situation) -> Request {
        if self.lacks_zones(map) {
            return Request::Rebalance;
        }
        let rng = &mut self.env.rng;
        if rng.one_in(4) {
            return Request::Copies([1, 3, 5][rng.below(3)]);
        }
        let names: Vec<&String> = map.nodes.values().map(|member| &member.name).collect();
        let add = situation.waiting.iter().take(rng.below(3));
        let add = add.map(|waiting| waiting.contact.name.clone()).collect();
        let remove = (0..rng.below(3)).map(|_| names[rng.below(names.len())].clone());
        Request::Nodes { add, remove: remove.collect() }
    }

    /// Returns the reason why the nodes do not have one settled map, if any.
    pub(crate) fn unsettled_map(&self) -> Option<String> {
        let newest = self.env.newest_map();
        let uses_it = |index: usize| {
            self.nodes[index].as_ref().is_some_and(|node| node.router.map() == newest)
        };
        let all_use_it = newest.nodes.keys().all(|node| uses_it(index_of(*node)));
        (newest.is_changing || !all_use_it || self.lacks_zones(&newest))
            .then(|| format!("the map has not settled: {newest:?}"))
    }
}
