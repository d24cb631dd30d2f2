//! Client URLs: the addresses of the nodes that this node gives to its clients.

use std::collections::BTreeSet;
use std::sync::Arc;

use actors::ids::NodeId;

use super::{View, lock};
use crate::admin::NodeState;

/// Content of the last event `nodes`.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Announced {
    members: Arc<[Arc<str>]>,
    /// Members that a `hello` has named. Clients from before the first one may lack the address.
    named: BTreeSet<Arc<str>>,
}

impl View {
    /// Updates the addresses for new connections, and tells open ones of a change of the nodes.
    pub(super) fn publish_urls(&self) {
        let map = self.router.nodes();
        let shared = |node| Some(map.nodes.get(&node)?.contact.url.clone());
        let url = |node| self.node_url(node).or_else(|| shared(node)).map(Arc::<str>::from);
        let usable: Vec<Arc<str>> = url(self.me).into_iter().chain(self.elsewhere()).collect();
        let members: Arc<[Arc<str>]> = map.staying().into_iter().filter_map(url).collect();
        let mut announced = lock(&self.announced);
        let named =
            members.iter().filter(|it| usable.contains(it) || announced.named.contains(*it));
        let present = Announced { named: named.cloned().collect(), members };
        self.registry.set_nodes(usable);
        if *announced != present {
            self.router.announce_nodes(&present.members);
            *announced = present;
        }
    }

    /// Returns the client URLs of the other nodes that accept clients.
    pub(in crate::node) fn elsewhere(&self) -> Vec<Arc<str>> {
        let map = self.router.nodes();
        let views = map
            .others(self.me)
            .filter(|(id, _)| map.stays(*id) && !self.yields_clients(*id))
            .map(|(id, node)| self.node(id, node));
        let running = views.filter(|view| view.state == NodeState::Up);
        running.map(|view| view.node_url.unwrap_or(view.url).into()).collect()
    }

    /// Returns the client URLs of all nodes that stay in the cluster.
    pub(in crate::node) fn member_urls(&self) -> Vec<String> {
        lock(&self.announced).members.iter().map(ToString::to_string).collect()
    }

    /// Returns the URL that leads to one node only, if clients can use it.
    pub(super) fn node_url(&self, node: NodeId) -> Option<String> {
        if node == self.me {
            return lock(&self.lookups).node_url.clone();
        }
        let (reported, mut known) = (self.router.node_url_of(node), lock(&self.node_urls));
        known.extend(reported.map(|url| (node, url)));
        known.get(&node).cloned().flatten()
    }
}
