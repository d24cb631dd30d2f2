//! Storage backend: files on this node's disk, on another node, or in a bucket.

use std::fmt;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use actors::files::{Disk, FileId, Plan, Progress, Reader, Stored, UploadName};
use actors::ids::{NodeId, Timestamp};
use axum::body::Body;
use bytes::Bytes;
use futures_util::stream::{self, BoxStream, FuturesOrdered, StreamExt};
use tokio::sync::mpsc::{self, Receiver, Sender};
use tokio::task::JoinHandle;
use tokio::time::timeout;

use super::error::StoreError;
use super::peer_client::{Finish, Peer};
use crate::media::bucket::Bucket;

/// Blocks of an upload that may wait for one store.
const IN_FLIGHT: usize = 4;
/// Time in which a store must accept a block. Its disk may be flushing 8 MiB.
const PATIENCE: Duration = Duration::from_secs(20);
/// Bytes that a node copies from another one in one piece.
pub(crate) const PIECE: usize = 1 << 20;

/// Bytes of a file, in order.
pub(crate) type Pieces = BoxStream<'static, Result<Bytes, StoreError>>;

/// Place for files.
#[derive(Clone)]
pub(crate) enum Store {
    /// This node.
    Here(NodeId, Disk),
    /// Another node.
    There(Arc<Peer>),
    /// Bucket, which all nodes use.
    Bucket(Arc<Bucket>),
}

impl fmt::Display for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Here(id, _) => write!(f, "node {}", id.0),
            Self::There(peer) => write!(f, "node {}", peer.id.0),
            Self::Bucket(_) => f.write_str("bucket"),
        }
    }
}

impl Store {
    /// Returns the node of this storage. `None` for the bucket.
    pub(crate) fn node(&self) -> Option<NodeId> {
        match self {
            Self::Here(node, _) => Some(*node),
            Self::There(peer) => Some(peer.id),
            Self::Bucket(_) => None,
        }
    }

    pub(crate) async fn begin(
        &self,
        name: &UploadName,
        plan: &Plan,
    ) -> Result<Progress, StoreError> {
        match self {
            Self::Here(_, disk) => Ok(disk.begin(name, *plan).await?),
            Self::There(peer) => peer.begin(name, plan).await,
            Self::Bucket(bucket) => bucket.begin(name, plan).await,
        }
    }

    pub(crate) async fn progress(&self, name: &UploadName) -> Result<Option<Progress>, StoreError> {
        match self {
            Self::Here(_, disk) => Ok(disk.progress(name).await?),
            Self::There(peer) => peer.progress(name).await,
            Self::Bucket(bucket) => bucket.progress(name).await,
        }
    }

    pub(crate) async fn hash(&self, name: &UploadName) -> Result<[u8; 32], StoreError> {
        match self {
            Self::Here(_, disk) => Ok(disk.hash(name).await?),
            Self::There(peer) => peer.hash(name).await,
            Self::Bucket(bucket) => bucket.hash(name).await,
        }
    }

    /// Stores a complete upload as a file.
    pub(crate) async fn finish(
        &self,
        name: &UploadName,
        id: &FileId,
        until: Timestamp,
    ) -> Result<Stored, StoreError> {
        match self {
            Self::Here(_, disk) => Ok(disk.finish(name, id, until).await?),
            Self::There(peer) => peer.finish(name, &Finish { id: id.to_string(), until }).await,
            Self::Bucket(bucket) => bucket.finish(name, id, until).await,
        }
    }

    /// Adds a file to the catalogue of a node. A bucket has none.
    pub(crate) async fn remember(&self, id: &FileId, stored: Stored) -> Result<(), StoreError> {
        match self {
            Self::Here(_, disk) => Ok(disk.remember(id, stored).await?),
            Self::There(peer) => peer.remember(id, stored).await,
            Self::Bucket(_) => Ok(()),
        }
    }

    pub(crate) async fn discard(&self, name: &UploadName) -> Result<(), StoreError> {
        match self {
            Self::Here(_, disk) => Ok(disk.discard(name).await?),
            Self::There(peer) => peer.discard(name).await,
            Self::Bucket(bucket) => bucket.discard(name).await,
        }
    }

    /// Reads bytes of an upload.
    pub(crate) async fn received(&self, name: &UploadName, from: u64) -> Result<Bytes, StoreError> {
        match self {
            Self::Here(_, disk) => Ok(disk.received(name, from, PIECE).await?),
            Self::There(peer) => peer.read(&format!("uploads/{name}"), from, PIECE).await,
            // The parts of an unfinished upload cannot be read, and no store needs them.
            Self::Bucket(_) => Err(StoreError::Missing),
        }
    }

    pub(crate) async fn stored(&self, id: &FileId) -> Result<Option<Stored>, StoreError> {
        match self {
            Self::Here(_, disk) => Ok(disk.stored(id).await?),
            Self::There(peer) => peer.stored(&id.to_string()).await,
            Self::Bucket(bucket) => bucket.stored(id).await,
        }
    }

    pub(crate) async fn keep(&self, id: &FileId, until: Timestamp) -> Result<Stored, StoreError> {
        match self {
            Self::Here(_, disk) => Ok(disk.keep(id, until).await?),
            Self::There(peer) => peer.keep(&id.to_string(), until).await,
            Self::Bucket(bucket) => bucket.keep(id, until).await,
        }
    }

    pub(crate) async fn block(&self, id: &FileId) -> Result<(), StoreError> {
        match self {
            Self::Here(_, disk) => Ok(disk.block(id).await?),
            Self::There(peer) => peer.block(&id.to_string()).await,
            Self::Bucket(bucket) => bucket.block(id).await,
        }
    }

    /// Deletes a file unless it expires after `upto`.
    pub(crate) async fn delete(&self, id: &FileId, upto: Timestamp) -> Result<(), StoreError> {
        match self {
            Self::Here(_, disk) => Ok(disk.delete(id, upto).await?),
            Self::There(peer) => peer.delete(id, upto).await,
            Self::Bucket(bucket) => bucket.delete_file(id, upto).await,
        }
    }

    /// Returns a part of a file as it arrives. The stream can end before the part does.
    pub(crate) async fn read(&self, id: &FileId, part: Range<u64>) -> Result<Pieces, StoreError> {
        match self {
            Self::Here(_, disk) => Ok(read_here(disk.reader(id).await?, part)),
            Self::There(peer) => peer.stream(id, part).await,
            Self::Bucket(bucket) => bucket.read(id, part).await,
        }
    }

    /// Writes the blocks of an upload as they arrive, until their sender is dropped. The task
    /// flushes the received bytes even if the request of the client is cancelled. Returns the number
    /// of bytes on disk.
    fn write(&self, name: &UploadName, offset: u64, blocks: Receiver<Bytes>) -> WriteTask {
        let name = name.clone();
        match self {
            Self::Here(_, disk) => tokio::spawn(write_here(disk.clone(), name, offset, blocks)),
            Self::There(peer) => {
                let peer = Arc::clone(peer);
                let body = stream::unfold(blocks, |mut blocks| async {
                    let block = blocks.recv().await?;
                    Some((Ok::<_, std::convert::Infallible>(block), blocks))
                });
                tokio::spawn(
                    async move { peer.append(&name, offset, Body::from_stream(body)).await },
                )
            }
            Self::Bucket(bucket) => {
                tokio::spawn(write_bucket(Arc::clone(bucket), name, offset, blocks))
            }
        }
    }
}

/// Writes blocks to this node's disk.
async fn write_here(
    disk: Disk,
    name: UploadName,
    mut offset: u64,
    mut blocks: Receiver<Bytes>,
) -> Result<u64, StoreError> {
    let mut writes = FuturesOrdered::new();
    while let Some(block) = blocks.recv().await {
        if writes.len() >= IN_FLIGHT {
            writes.next().await.transpose()?;
        }
        let length = block.len() as u64;
        writes.push_back(disk.append(&name, offset, block));
        offset += length;
    }
    while writes.next().await.transpose()?.is_some() {}
    Ok(disk.flush(&name).await?)
}

/// Task that writes blocks to one store and returns the number of bytes on its disk.
type WriteTask = JoinHandle<Result<u64, StoreError>>;

/// Writes blocks to a bucket.
async fn write_bucket(
    bucket: Arc<Bucket>,
    name: UploadName,
    mut offset: u64,
    mut blocks: Receiver<Bytes>,
) -> Result<u64, StoreError> {
    while let Some(block) = blocks.recv().await {
        let length = block.len() as u64;
        bucket.append(&name, offset, block).await?;
        offset += length;
    }
    bucket.flush(&name).await
}

/// Upload whose bytes go to several stores at the same time.
pub(crate) struct Writer(Vec<(Sender<Bytes>, WriteTask)>);

impl Writer {
    /// Continues an upload at `offset` on all stores.
    pub(crate) fn new(stores: &[Store], name: &UploadName, offset: u64) -> Self {
        let open = |store: &Store| {
            let waiting = match store {
                Store::Here(..) | Store::Bucket(_) => 1,
                Store::There(_) => IN_FLIGHT,
            };
            let (sender, blocks) = mpsc::channel(waiting);
            (sender, store.write(name, offset, blocks))
        };
        Self(stores.iter().map(open).collect())
    }

    /// Sends a block to all stores. The slowest one sets the pace. Returns whether all accept more
    /// blocks; if not, `close` has the reason.
    pub(crate) async fn write(&self, block: &Bytes) -> bool {
        for (sender, _) in &self.0 {
            if !matches!(timeout(PATIENCE, sender.send(block.clone())).await, Ok(Ok(()))) {
                return false;
            }
        }
        true
    }

    /// Waits until all stores have flushed. Returns the number of bytes that are on disk everywhere.
    pub(crate) async fn close(self) -> Result<u64, StoreError> {
        // All stores flush at the same time.
        let (senders, tasks): (Vec<_>, Vec<_>) = self.0.into_iter().unzip();
        drop(senders);
        let mut flushed = u64::MAX;
        for mut task in tasks {
            let Ok(written) = timeout(PATIENCE, &mut task).await else {
                task.abort();
                return Err(StoreError::Node("a storage node does not answer".to_owned()));
            };
            let written = written.map_err(|error| StoreError::Node(error.to_string()))?;
            flushed = flushed.min(written?);
        }
        Ok(flushed)
    }
}

/// Reads a part of a file on this node's disk, in pieces that end at multiples of [`PIECE`].
fn read_here(reader: Reader, part: Range<u64>) -> Pieces {
    Box::pin(stream::try_unfold((reader, part), |(reader, part)| async move {
        let length = usize::try_from(part.end - part.start).unwrap_or(PIECE).min(PIECE);
        let piece = reader.read(part.start, length).await?;
        let rest = part.start + piece.len() as u64..part.end;
        Ok((!piece.is_empty()).then_some((piece, (reader, rest))))
    }))
}
