//! Fitness in the status: unfit nodes, bad links, and the gauges of this node.

use actors::disk_waits::{DiskWaits, Operation};
use actors::fitness::{Cause, LinkFault, Unfit, bad_links};
use actors::ids::NodeId;
use actors::map::ClusterMap;

use super::View;
use crate::admin::{BadLinkView, ClusterView, NodeState, UnfitView};

impl View {
    /// Returns whether a node sends its clients away, because it is unfit.
    pub(in crate::node) fn yields_clients(&self, node: NodeId) -> bool {
        self.router.unfit(node).is_some_and(|unfit| unfit.yields_clients)
    }

    /// Adds the reports of all running nodes. The nodes of `view` are in the order of the map.
    pub(super) fn add_fitness(&self, map: &ClusterMap, view: &mut ClusterView) {
        let reports = self.router.fitness();
        let bad_links = bad_links(&reports);
        for (id, node) in map.nodes.keys().zip(&mut view.nodes) {
            // Only a confirmed fault counts: for a moment, third nodes still report a dead peer.
            let link = (self.me.min(*id), self.me.max(*id));
            let is_cut = bad_links.get(&link).is_some_and(|fault| *fault != LinkFault::Congested);
            node.cut_off = node.state == NodeState::Down && is_cut;
            node.unfit = reports.get(id).and_then(|it| it.unfit).map(|it| described(it, map));
        }
        let link = |((a, b), fault): ((NodeId, NodeId), LinkFault)| BadLinkView {
            nodes: [map.name(a), map.name(b)],
            fault: fault.label().to_owned(),
            text: fault.text().to_owned(),
        };
        view.bad_links = bad_links.into_iter().map(link).collect();
    }

    /// Updates the gauges for the fitness of this node, its links and its disk.
    pub(super) fn record_fitness(&self, disk: &DiskWaits) {
        let reports = self.router.fitness();
        let own = reports.get(&self.me);
        let cause = own.and_then(|own| own.unfit).map(|unfit| unfit.cause.label());
        for label in Cause::LABELS {
            metrics::gauge!("rookery_unfit", "cause" => label).set(f64::from(cause == Some(label)));
        }
        for (peer, member) in self.router.map().others(self.me) {
            let is_bad = own.is_some_and(|own| own.bad_links.contains_key(&peer));
            metrics::gauge!("rookery_link_bad", "peer" => member.name.clone())
                .set(f64::from(is_bad));
        }
        let lateness = own.map(|own| own.lateness).unwrap_or_default();
        metrics::gauge!("rookery_tick_lateness_seconds").set(lateness.as_secs_f64());
        for operation in Operation::ALL {
            let wait =
                metrics::gauge!("rookery_disk_wait_seconds", "operation" => operation.label());
            wait.set(disk.of(operation).as_secs_f64());
        }
    }
}

fn described(unfit: Unfit, map: &ClusterMap) -> UnfitView {
    UnfitView {
        cause: unfit.cause.label().to_owned(),
        text: unfit.cause.text(|peer| map.name(peer)),
        peer: if let Cause::Link(peer, _) = unfit.cause { Some(map.name(peer)) } else { None },
        recovering: unfit.is_recovering,
        yields_shards: unfit.yields_shards,
        yields_clients: unfit.yields_clients,
    }
}
