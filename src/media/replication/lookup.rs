//! Lookup: chooses the storage nodes of a file, and finds the nodes that have it.

use std::sync::Arc;
use std::time::Duration;

use actors::files::{FileId, FilesError, Stored};
use actors::ids::NodeId;
use actors::placement::rank;
use futures_util::future::join_all;

use super::backend::Store;
use super::error::blocked;
use super::peer_client::{Condition, FRESH, Peer};
use crate::api::{Code, Problem};
use crate::media::Media;

/// Time between two status requests to a node that does not answer. `refresh` skips earlier ones.
const RETRY_EVERY: Duration = FRESH;
/// Time for which a client's request waits for a node that did not answer the last time.
const SILENT_WITHIN: Duration = Duration::from_millis(250);

/// Stored file, and the nodes that can serve it, the best one first.
#[derive(Clone)]
pub(crate) struct FileLocation {
    pub(crate) id: FileId,
    pub(crate) stored: Stored,
    pub(crate) stores: Vec<Store>,
    /// Whether this node has the file, stored or cached.
    pub(crate) is_here: bool,
}

/// Result of a search on all nodes.
pub(crate) enum Search {
    Found(FileLocation),
    /// An operator has blocked the file.
    Blocked,
    /// No node has the file.
    Missing,
    /// No reachable node has the file, but others do not answer.
    Unknown,
}

impl Media {
    /// Returns the stores for new files with this placement prefix: the bucket, or storage nodes.
    pub(in crate::media) async fn storage(&self, prefix: u16) -> Result<Vec<Store>, Problem> {
        match self.bucket() {
            Some(bucket) => Ok(vec![bucket]),
            None => self.storage_nodes(prefix).await,
        }
    }

    /// Returns the storage nodes for files with this placement prefix, chosen among the nodes
    /// that answer and have space, and if possible are fit. Refuses if there are too few, because a
    /// single copy does not count as safe.
    pub(in crate::media) async fn storage_nodes(&self, prefix: u16) -> Result<Vec<Store>, Problem> {
        self.refresh().await;
        let others = self.peers.all();
        let usable =
            others.values().filter(|peer| peer.status().is_some_and(|status| status.has_space));
        let mut members: Vec<NodeId> = usable.map(|peer| peer.id).collect();
        members.extend(self.status().has_space.then_some(self.me));
        members.retain(|node| self.peers.stays(*node));
        let copies = self.copies();
        let mut conditions: Vec<_> = members.iter().map(|it| self.peers.condition(*it)).collect();
        conditions.sort_unstable();
        let needed = conditions.get(copies.saturating_sub(1)).unwrap_or(&Condition::Unlinked);
        members.retain(|node| self.peers.condition(*node) <= *needed);
        let chosen = self.peers.layout().storage_nodes(prefix, &members, copies);
        if chosen.len() < copies {
            let detail = "too few nodes are up and have disk space for a new file; try again later";
            let problem = Problem::new(Code::Unavailable, detail).after(Duration::from_secs(5));
            let states = others.values().filter_map(|peer| peer.status());
            let is_full = states.chain([self.status()]).any(|status| !status.has_space);
            return Err(if is_full { problem.limit("disk_space") } else { problem });
        }
        Ok(chosen.into_iter().filter_map(|node| self.store(node)).collect())
    }

    /// Asks the other nodes for their status, if the last answers are old.
    pub(in crate::media) async fn refresh(&self) {
        join_all(self.peers.all().values().map(|peer| refresh_briefly(peer))).await;
    }

    /// Asks nodes again that did not answer, so that the status soon shows their return. Never
    /// returns.
    pub(in crate::media) async fn retry_silent(self: Arc<Self>) {
        loop {
            tokio::time::sleep(RETRY_EVERY).await;
            let peers = self.peers.all();
            let silent = peers.values().filter(|peer| peer.is_silent());
            join_all(silent.map(|peer| peer.refresh())).await;
        }
    }

    /// Returns all other nodes with a media service, by their condition and the rank of this prefix.
    pub(in crate::media) fn others(&self, prefix: u16) -> Vec<Store> {
        let members: Vec<NodeId> = self.peers.all().keys().copied().collect();
        let mut ranked = rank(prefix, &members);
        ranked.sort_by_cached_key(|node| self.peers.condition(*node));
        ranked.into_iter().filter_map(|node| self.store(node)).collect()
    }

    /// Finds a file. `None` if every node reports that it is missing.
    pub(in crate::media) async fn find(
        &self,
        id: &FileId,
    ) -> Result<Option<FileLocation>, Problem> {
        match self.search(id).await {
            Search::Found(found) => Ok(Some(found)),
            Search::Blocked => Err(blocked()),
            Search::Missing => Ok(None),
            Search::Unknown => {
                let detail = "a node that may have this file does not answer; try again later";
                let problem = Problem::new(Code::Unavailable, detail);
                Err(problem.after(Duration::from_secs(2)))
            }
        }
    }

    /// Looks for a file in the bucket, if there is one, then on this node, then on the others. The
    /// nodes still have files from before there was a bucket.
    pub(in crate::media) async fn search(&self, id: &FileId) -> Search {
        let mut is_bucket_silent = false;
        if let Some(bucket) = self.bucket() {
            match bucket.stored(id).await {
                Ok(Some(stored)) if stored.blocked => return Search::Blocked,
                Ok(Some(stored)) => {
                    let stores = vec![bucket];
                    return Search::Found(FileLocation { id: *id, stored, stores, is_here: true });
                }
                Ok(None) => {}
                Err(error) => {
                    tracing::warn!(file = %id, %error, "file not readable in the bucket");
                    is_bucket_silent = true;
                }
            }
        }
        match self.search_nodes(id).await {
            Search::Missing if is_bucket_silent => Search::Unknown,
            found => found,
        }
    }

    async fn search_nodes(&self, id: &FileId) -> Search {
        let others = self.others(id.prefix());
        let (mut deleted_upto, mut silent) = (None, 0);
        match self.disk.stored(id).await {
            // Other nodes can have a new upload of the file.
            Ok(Some(stored)) if stored.is_tombstone() => deleted_upto = Some(stored.until),
            Ok(Some(stored)) if stored.blocked => return Search::Blocked,
            Ok(Some(stored)) => {
                let stores = std::iter::once(self.here()).chain(others).collect();
                return Search::Found(FileLocation { id: *id, stored, stores, is_here: true });
            }
            Ok(None) => {}
            Err(FilesError::Hung) => silent += 1,
            // Another node may have a good copy.
            Err(error) => tracing::warn!(file = %id, %error, "file not readable on this node"),
        }
        if let Some((stored, disk)) = self.edge.get(id, (self.clock)()).await {
            let stores = std::iter::once(Store::Here(self.me, disk)).chain(others).collect();
            return Search::Found(FileLocation { id: *id, stored, stores, is_here: true });
        }
        self.refresh().await;
        let answers = join_all(others.iter().map(|store| store.stored(id))).await;
        let tombstones = answers.iter().flatten().flatten().filter(|stored| stored.is_tombstone());
        let deleted_upto = tombstones.map(|stored| stored.until).chain(deleted_upto).max();
        let (mut found, mut stores) = (None, Vec::new());
        for (answer, store) in answers.into_iter().zip(others) {
            match answer {
                Ok(Some(stored)) if stored.is_block() => {
                    self.edge.remove(id).await;
                    return Search::Blocked;
                }
                Ok(Some(stored)) if Some(stored.until) <= deleted_upto => {
                    self.edge.remove(id).await
                }
                Ok(Some(stored)) => {
                    found.get_or_insert(stored);
                    stores.push(store);
                }
                Ok(None) => {}
                Err(_) => silent += 1,
            }
        }
        match found {
            Some(stored) => Search::Found(FileLocation { id: *id, stored, stores, is_here: false }),
            None if deleted_upto.is_some() && silent < self.copies() => Search::Missing,
            None if silent > 0 => Search::Unknown,
            None => Search::Missing,
        }
    }
}

async fn refresh_briefly(peer: &Peer) {
    let within = if peer.is_silent() { SILENT_WITHIN } else { Duration::MAX };
    let _still_silent = tokio::time::timeout(within, peer.refresh()).await;
}
