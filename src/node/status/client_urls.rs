//! Client URLs: the addresses of the nodes that this node gives to its clients.

use std::collections::BTreeSet;
use std::sync::Arc;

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
        let url = |node| Some(Arc::<str>::from(map.nodes.get(&node)?.contact.url.as_str()));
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
        views.filter(|view| view.state == NodeState::Up).map(|view| view.url.into()).collect()
    }
}
