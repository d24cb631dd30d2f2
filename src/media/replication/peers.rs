//! Peers: the media services of the other nodes, according to the cluster map.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use actors::files::DIRECTORIES;
use actors::ids::NodeId;
use actors::map::{ClusterMap, Member, Role};
use actors::placement::FileLayout;

use super::peer_client::{Condition, Peer, PeerEnv};
use crate::config;

/// Returns the cluster map with the newest addresses. The pointer changes with the content.
pub type Nodes = Arc<dyn Fn() -> Arc<ClusterMap> + Send + Sync>;

type PeerMap = Arc<BTreeMap<NodeId, Arc<Peer>>>;

/// Other nodes that have a media service.
pub(crate) struct Peers {
    me: NodeId,
    nodes: Nodes,
    env: PeerEnv,
    settings: config::Media,
    /// Peers of the map that was seen last.
    known: Mutex<Option<(Arc<ClusterMap>, PeerMap)>>,
    /// Layout of the map that was seen last.
    layout: Mutex<Option<(Arc<ClusterMap>, Arc<FileLayout>)>>,
}

impl Peers {
    pub(crate) fn new(me: NodeId, nodes: Nodes, env: PeerEnv, settings: config::Media) -> Self {
        Self { me, nodes, env, settings, known: Mutex::default(), layout: Mutex::default() }
    }

    /// Returns the present peers, including those that leave.
    pub(crate) fn all(&self) -> PeerMap {
        let map = (self.nodes)();
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        let before = match &*known {
            Some((seen, all)) if Arc::ptr_eq(seen, &map) => return Arc::clone(all),
            known => known.clone(),
        };
        let peer = |(node, Member { contact, .. }): (NodeId, &Member)| {
            // An unchanged peer keeps its status.
            let same = before.as_ref().and_then(|(seen, all)| {
                all.get(&node).filter(|_| seen.nodes[&node].contact == *contact).cloned()
            });
            let (name, dial) = (&contact.name, &contact.media.as_ref()?.dial);
            let new = || Peer::new(node, name, dial, self.env.clone());
            Some((node, same.unwrap_or_else(new)))
        };
        let all: PeerMap = Arc::new(map.others(self.me).filter_map(peer).collect());
        *known = Some((map, Arc::clone(&all)));
        all
    }

    /// Returns the placement of the files under the present map.
    pub(crate) fn layout(&self) -> Arc<FileLayout> {
        let map = (self.nodes)();
        let mut known = self.layout.lock().unwrap_or_else(PoisonError::into_inner);
        known.take_if(|(seen, _)| !Arc::ptr_eq(seen, &map));
        let (_, layout) = known.get_or_insert_with(|| {
            let copies = self.settings.copies_under(&map);
            let layout = FileLayout::new(DIRECTORIES, &map.staying(), &map.zones, copies);
            (map, Arc::new(layout))
        });
        Arc::clone(layout)
    }

    /// Returns the node with this name, which can be this one.
    pub(crate) fn find(&self, name: &str) -> Option<NodeId> {
        (self.nodes)().find(name)
    }

    /// Returns one peer.
    pub(crate) fn get(&self, node: NodeId) -> Option<Arc<Peer>> {
        self.all().get(&node).cloned()
    }

    /// Returns the condition of a node, which can be this one.
    pub(crate) fn condition(&self, node: NodeId) -> Condition {
        (self.env.conditions)(node)
    }

    /// Returns whether a node, which can be this one, may receive files.
    pub(crate) fn stays(&self, node: NodeId) -> bool {
        (self.nodes)().stays(node)
    }

    /// Returns whether an operator has removed a node without its files.
    pub(crate) fn is_lost(&self, node: NodeId) -> bool {
        (self.nodes)().nodes.get(&node).is_some_and(|member| member.role == Role::Lost)
    }

    /// Returns the number of nodes that should store each file.
    pub(crate) fn copies(&self) -> usize {
        self.settings.copies_under(&(self.nodes)())
    }
}
