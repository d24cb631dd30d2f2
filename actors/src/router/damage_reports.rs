//! Damage reports: the [damage](crate::damage) of this node and of the linked ones.

use std::collections::BTreeMap;

use super::Router;
use crate::damage::{Finding, Report, Requests};
use crate::facts::{self, Facts};
use crate::ids::{NodeId, ShardId};

impl Router {
    /// Reports the damage of this node to the others, if it has changed.
    pub fn set_damage(&self, report: &Report) {
        if self.fact_of(self.me(), facts::DAMAGE).as_ref() != Some(report) {
            self.add_facts(&Facts::default().with(facts::DAMAGE, report));
        }
    }

    /// Returns the reports of all reachable nodes.
    #[must_use]
    pub fn damage(&self) -> BTreeMap<NodeId, Report> {
        let map = self.map();
        let nodes = map.nodes.keys().filter(|node| self.is_up(**node));
        nodes.filter_map(|node| Some((*node, self.fact_of(*node, facts::DAMAGE)?))).collect()
    }

    /// Returns whether a node has found no good copy for its damaged replica of a shard.
    #[must_use]
    pub fn is_unrepaired(&self, node: NodeId, shard: ShardId) -> bool {
        self.fact_of(node, facts::UNREPAIRED).is_some_and(|shards| shards.contains(&shard))
    }

    /// Returns the node from which backups read a shard that damage has stopped on all its nodes.
    pub(super) fn stalled_replica(&self, shard: ShardId) -> Option<NodeId> {
        let (map, mut stalled) = (self.map(), None);
        for node in map.voters(shard) {
            match self.fact_of(*node, facts::DAMAGE)?.shards.get(&shard)? {
                Finding::Stalled(_) => stalled = stalled.or(Some(*node)),
                Finding::NoState | Finding::Poisoned(_) => {}
                Finding::Unreadable(_) => return None,
            }
        }
        stalled
    }

    /// Stops this node, because a leader has shown that it lacks entries that it has confirmed.
    pub(crate) fn report_lost_entries(&self, missing: u64) {
        self.tell_incarnations(crate::incarnation::Msg::Outdated(missing));
    }

    /// Asks all nodes for a scrub at full speed, and with `retries` to start their stopped replicas.
    /// Returns the number of the request.
    pub fn request_scrub(&self, retries: bool) -> u64 {
        let last = self.scrub_requests();
        let taken = self.damage().into_values().map(|report| report.requests.verify);
        let verify = self.agreed().0.max(taken.fold(last.verify, u64::max) + 1);
        let requests = Requests { verify, retry: if retries { verify } else { last.retry } };
        self.add_facts(&Facts::default().with(facts::SCRUB_REQUESTS, &requests));
        verify
    }

    /// Returns the newest requests that any linked node has received from an operator.
    pub(crate) fn scrub_requests(&self) -> Requests {
        let map = self.map();
        let all = map.nodes.keys().filter_map(|node| self.fact_of(*node, facts::SCRUB_REQUESTS));
        all.max_by_key(|requests| requests.verify).unwrap_or_default()
    }
}
