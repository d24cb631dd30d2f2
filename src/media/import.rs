//! Import: puts the files of a backup onto the disk of a stopped node, or into the bucket.

use std::fs::File;
use std::io::Read as _;
use std::path::Path;
use std::sync::Arc;

use actors::files::{Disk, DiskOptions, FileId, Plan, Stored, UploadName};
use actors::ids::NodeId;
use bytes::Bytes;

use super::NotOpened;
use super::bucket::Bucket;
use super::replication::backend::{PIECE, Store, Writer};
use super::replication::error::StoreError;
use crate::config;

/// Place that receives restored files.
pub struct Import(Store);

/// Reason why a file was not restored.
#[derive(Debug, thiserror::Error)]
#[error("cannot restore the file {id} to the {place}: {why}")]
pub struct NotImported {
    id: FileId,
    place: &'static str,
    why: StoreError,
}

impl Import {
    /// Opens the files in the data directory of a node.
    pub fn on_disk(node: NodeId, data: &Path) -> Result<Self, NotOpened> {
        Ok(Self(Store::Here(node, Disk::open(data, DiskOptions::default())?)))
    }

    /// Prepares the connections to a bucket.
    pub fn in_bucket(settings: &config::Bucket) -> Result<Self, NotOpened> {
        Ok(Self(Store::Bucket(Arc::new(Bucket::new(settings)?))))
    }

    /// Stores a file with the content at this path, or blocks it. Skips a file that is there already.
    pub async fn add(&self, id: FileId, stored: Stored, content: &Path) -> Result<(), NotImported> {
        let place = if self.0.node().is_some() { "disk" } else { "bucket" };
        self.store(&id, stored, content).await.map_err(|why| NotImported { id, place, why })
    }

    async fn store(&self, id: &FileId, stored: Stored, content: &Path) -> Result<(), StoreError> {
        let (store, name) = (&self.0, UploadName::of_copy(id));
        if stored.is_tombstone() {
            return store.delete(id, stored.until).await;
        }
        if stored.blocked {
            return store.block(id).await;
        }
        // A damaged copy is an error here, and is replaced below.
        match store.stored(id).await.ok().flatten() {
            Some(present) if present.merged(stored).blocked => return Ok(()),
            Some(_) if store.keep(id, stored.until).await.is_ok() => return Ok(()),
            _ => {}
        }
        store.discard(&name).await?;
        let plan = Plan { length: stored.size, sha256: Some(stored.sha256), sealed: stored.sealed };
        store.begin(&name, &plan).await?;
        let unreadable = |error| StoreError::Node(format!("{}: {error}", content.display()));
        let mut file = File::open(content).map_err(unreadable)?;
        let writer = Writer::new(std::slice::from_ref(store), &name, 0);
        loop {
            let mut piece = Vec::new();
            (&mut file).take(PIECE as u64).read_to_end(&mut piece).map_err(unreadable)?;
            if piece.is_empty() || !writer.write(&Bytes::from(piece)).await {
                break;
            }
        }
        writer.close().await?;
        store.finish(&name, id, stored.until).await.map(drop)
    }
}
