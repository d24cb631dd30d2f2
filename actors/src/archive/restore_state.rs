//! Restore state: how far a restored data directory is on its way into a cluster.
//!
//! ```text
//! restore    sealed `RestoreState`; missing in a directory that was never restored
//! ```
//! All nodes of a restored cluster need one new ULID, the *seed*. The ids of their directories and the new
//! epochs of the mailboxes follow from it. The seed must differ between two restores of one backup.
//! Otherwise a client would continue at a position of the first restore, and miss messages.
//!
//! Nodes are restored on different machines, so they get the seed at their first start
//! (`node/restored_data.rs`). Only then does each directory get its id and its epochs.

use std::collections::BTreeMap;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::replay::{load, store};
use super::{ArchiveError, damaged, failed};
use crate::codec;
use crate::ids::{Epoch, Incarnation, NodeId, ShardId, Timestamp, UserId};
use crate::level;
use crate::mailbox::checkpoint::{self, head_of};
use crate::map::remote_lookup::Origin;
use crate::shard::worker::{Disks, Storage, newer_log};
use crate::store::{
    self, Checkpoint, Incarnations, KnownDirectory, ShardImage, StoreError, StoreId,
};

/// Name of the file in the data directory.
pub(super) const FILE: &str = "restore";
const VERSION: u8 = 1;
/// Size of the renewed mailboxes that share a flush, in bytes.
const RENEWED_BYTES: usize = 16 << 20;

/// State of a restored data directory.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum RestoreState {
    /// The backup is being checked, and the directory has no data yet. No node may start.
    Reserved,
    /// The data is incomplete. No node may start.
    Unfinished,
    /// The data is complete, and no node has used it.
    Written(RestoredCluster),
    /// A node has taken part in a cluster with this data.
    Started(Origin),
}

/// Description of complete data that waits for the first start.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RestoredCluster {
    /// Id of the archive or backup.
    pub(crate) snapshot: u128,
    /// Seed of the restored cluster, if it is known.
    pub(crate) seed: Option<u128>,
    /// Number of this node, from 1.
    pub(crate) node: NodeId,
    /// Number of nodes.
    pub(super) nodes: usize,
    /// Number of nodes that keep each shard.
    pub(super) replicas: u16,
    /// Incarnation of all nodes. Nodes of the saved cluster have an earlier one, and are refused.
    pub(super) incarnation: Incarnation,
    pub(super) keeps_epochs: bool,
}

impl RestoreState {
    /// Reads the state of a data directory. Returns `None` if it was never restored.
    pub(crate) fn read(dir: &Path) -> Result<Option<Self>, ArchiveError> {
        let file = dir.join(FILE);
        match std::fs::read(&file) {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
            bytes => {
                let state = codec::open(VERSION, &bytes.map_err(failed(&file))?);
                let why = "checksum mismatch: delete it if the node has run since its restore";
                let state = state.map_err(|_| damaged(&file, why))?;
                // The operator has given up the restore, and has put the old data back.
                let is_void = state == Self::Reserved && dir.join("node.id").exists();
                Ok((!is_void).then_some(state))
            }
        }
    }

    /// Replaces the state durably and atomically.
    pub(crate) fn write(&self, dir: &Path) -> Result<(), StoreError> {
        store::replace(dir, FILE, &codec::seal(VERSION, self))
    }
}

impl RestoredCluster {
    /// Gives the closed directory its id and its incarnation. Can be repeated.
    pub(crate) fn adopt(&self, dir: &Path, seed: u128) -> Result<(), StoreError> {
        let directory = |node: NodeId| StoreId(derived(seed, &format!("directory {node}")));
        let known = |node| KnownDirectory {
            incarnation: self.incarnation,
            directory: Some(directory(node)),
        };
        let others = (1..).map(NodeId).take(self.nodes).filter(|node| *node != self.node);
        let incarnations = Incarnations {
            directory: directory(self.node),
            incarnation: Some(self.incarnation),
            known: others.map(|node| (node, known(node))).collect(),
            first_replicas: Some(self.replicas),
        };
        store::adopt(dir, &incarnations)
    }

    /// Gives each mailbox a new epoch, so that no client takes a lost entry for received. Can be
    /// repeated.
    pub(crate) fn renew(&self, disks: &Disks, shards: u16, seed: u128) -> Result<(), StoreError> {
        if self.keeps_epochs {
            return Ok(());
        }
        let (mut waiting, mut bytes) = (Vec::new(), 0);
        let restored = Timestamp(ulid::Ulid(seed).timestamp_ms());
        for shard in (0..shards).map(ShardId) {
            let Some(ShardImage { at, replicas, head, .. }) = disks.image(shard) else { continue };
            // The head begins with the number of its chunks.
            let level = level::read(head.get(2..).unwrap_or_default());
            let level = level.map_err(|unknown| newer_log(shard, unknown))?.level;
            let unchanged = Checkpoint { shard, at, replicas, head, ..Checkpoint::default() };
            let mut checkpoint = unchanged.clone();
            for (user, chunks) in mailboxes(disks, shard)? {
                let (mut mailbox, mut stored) = load(disks, shard, &user, chunks)?;
                let epoch = Epoch(derived(seed, &format!("epoch {user}")));
                mailbox.record_fork(epoch, level);
                mailbox.renew(epoch, restored);
                let changes = checkpoint::save(&mut mailbox, &mut stored, level);
                bytes += changes.puts.iter().map(|(_, value)| value.len()).sum::<usize>();
                checkpoint.puts.extend(changes.puts);
                checkpoint.deletes.extend(changes.deletes);
                if bytes >= RENEWED_BYTES {
                    waiting.push(std::mem::replace(&mut checkpoint, unchanged.clone()));
                    store(disks, std::mem::take(&mut waiting))?;
                    tracing::info!(%shard, shards, "renewing the restored mailboxes");
                    bytes = 0;
                }
            }
            waiting.push(checkpoint);
        }
        store(disks, waiting)
    }
}

/// Returns the mailboxes of a checkpoint, each with the number of chunks of its head.
fn mailboxes(disks: &Disks, shard: ShardId) -> Result<BTreeMap<UserId, u16>, StoreError> {
    let mut chunks = BTreeMap::new();
    for user in disks.listed_keys(shard)?.iter().filter_map(|key| head_of(key)) {
        *chunks.entry(user).or_default() += 1;
    }
    Ok(chunks)
}

/// Returns a number that follows from the seed and a name.
fn derived(seed: u128, name: &str) -> u128 {
    xxhash_rust::xxh3::xxh3_128(format!("{seed:032x} {name}").as_bytes())
}
