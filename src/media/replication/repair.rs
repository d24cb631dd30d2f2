//! Repair: gives the repair and the census access to the files of the other nodes.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use actors::files::repair::{NoAnswer, Peers, Summary};
use actors::files::{Entries, FileId, Stored};
use actors::ids::{NodeId, Timestamp};
use actors::placement::FileLayout;
use bytes::Bytes;

use super::peer_client::Peer;
use super::peers;

/// Other nodes of the cluster.
#[derive(Clone)]
pub struct RemoteNodes {
    peers: Arc<peers::Peers>,
    /// Time that decides about deletions, in milliseconds, as known to this node.
    expiry_clock: Arc<AtomicU64>,
}

impl RemoteNodes {
    pub(crate) const fn new(peers: Arc<peers::Peers>, expiry_clock: Arc<AtomicU64>) -> Self {
        Self { peers, expiry_clock }
    }

    fn peer(&self, node: NodeId) -> Result<Arc<Peer>, NoAnswer> {
        self.peers.get(node).ok_or(NoAnswer)
    }
}

impl Peers for RemoteNodes {
    fn nodes(&self) -> Vec<NodeId> {
        self.peers.all().keys().copied().collect()
    }

    fn is_leaving(&self, node: NodeId) -> bool {
        !self.peers.stays(node)
    }

    fn copies(&self) -> usize {
        self.peers.copies()
    }

    fn layout(&self) -> Arc<FileLayout> {
        self.peers.layout()
    }

    fn now(&self) -> Timestamp {
        // All nodes follow the latest clock, so that they delete a file at the same time.
        let peers = self.peers.all();
        let others = peers.values().filter_map(|peer| Some(peer.status()?.expiry_clock));
        let own = Timestamp(self.expiry_clock.load(Ordering::Relaxed));
        others.fold(own, Timestamp::max)
    }

    async fn summary(&self, node: NodeId) -> Result<Summary, NoAnswer> {
        let peer = self.peer(node)?;
        // The status of this node shows whether the others answer.
        peer.refresh().await;
        peer.summary().await.map_err(|_| NoAnswer)
    }

    async fn list(&self, node: NodeId, directory: u16) -> Result<Vec<(FileId, Stored)>, NoAnswer> {
        self.peer(node)?.list(directory).await.map_err(|_| NoAnswer)
    }

    async fn known(&self, node: NodeId, directory: u16) -> Result<Entries, NoAnswer> {
        self.peer(node)?.catalogue(directory).await.map_err(|_| NoAnswer)
    }

    async fn read(
        &self,
        node: NodeId,
        id: FileId,
        from: u64,
        length: usize,
    ) -> Result<Bytes, NoAnswer> {
        let file = format!("files/{id}");
        self.peer(node)?.read(&file, from, length).await.map_err(|_| NoAnswer)
    }
}
