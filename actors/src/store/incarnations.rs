//! Incarnation record: id and incarnation of this data directory, and those known of the other
//! nodes.
//!
//! ```text
//! births           sealed `Incarnations`; version 1 has no `first_replicas`
//! journal/birth    sealed `StoreId`: id of the data directory to which the journal belongs
//! ```
//! A node that lost its data must not act as if it still had it: it may have voted and confirmed
//! messages. Every data directory therefore has a random id, and each new directory of a node gets
//! the next incarnation, counted from 1. The incarnation is part of the Raft ids of its replicas. A
//! node never chooses its incarnation alone: all nodes agree on it (see `crate::incarnation`).
//!
//! The file is replaced atomically, and flushed before the node relies on it.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::StoreError;
use super::damaged_data::exists;
use super::durable_file::{read_if_present, replace};
use super::error::io;
use super::identity::{ExpectedIdentity, Identity, StoreId};
use crate::codec::{self, BadBytes};
use crate::ids::{Incarnation, NodeId};

/// Name of the file with the record.
pub(super) const FILE: &str = "births";
const MARK: &str = "birth";
const VERSION: u8 = 2;
const MARK_VERSION: u8 = 1;

/// Newest known data directory of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownDirectory {
    /// Incarnation of the node with this data directory.
    pub incarnation: Incarnation,
    /// Id of the data directory. `None` after an upgrade from format 1, until the node reports it.
    pub directory: Option<StoreId>,
}

/// Incarnation record of a data directory.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Incarnations {
    /// Id of this data directory.
    pub directory: StoreId,
    /// Incarnation of this node. `None` until the nodes have agreed on one. Without it, the node
    /// takes part in no shard.
    pub incarnation: Option<Incarnation>,
    /// Newest known data directories of the other nodes. The entry of this node is its directory
    /// before a loss of data.
    pub known: BTreeMap<NodeId, KnownDirectory>,
    /// Number of replicas of each shard when the cluster was created, the same on all nodes. `None`
    /// if an older program has created the directory.
    pub first_replicas: Option<u16>,
}

/// Version 1 of `Incarnations`.
#[derive(Deserialize)]
struct Version1 {
    directory: StoreId,
    incarnation: Option<Incarnation>,
    known: BTreeMap<NodeId, KnownDirectory>,
}

/// Storage of the incarnation record.
#[derive(Debug, Clone)]
pub struct IncarnationStore {
    dir: PathBuf,
}

impl Incarnations {
    /// Returns the record of a new data directory.
    #[must_use]
    pub const fn new(directory: StoreId) -> Self {
        Self { directory, incarnation: None, known: BTreeMap::new(), first_replicas: None }
    }

    /// Returns whether the directory has never taken part in a cluster, so that it has no data.
    #[must_use]
    pub fn is_unused(&self) -> bool {
        self.incarnation.is_none() && self.known.is_empty()
    }

    /// Returns the highest incarnation of any node.
    #[must_use]
    pub fn highest(&self) -> Option<Incarnation> {
        self.known.values().map(|known| known.incarnation).chain(self.incarnation).max()
    }

    /// Returns the record of a data directory of format 1. All nodes of its cluster have their
    /// first incarnation.
    fn before_incarnations(identity: &Identity, wanted: &ExpectedIdentity) -> Self {
        let unknown = KnownDirectory { incarnation: Incarnation::FIRST, directory: None };
        let nodes = (1..).map(NodeId).take(wanted.members.len());
        Self {
            directory: identity.store_id,
            incarnation: Some(Incarnation::FIRST),
            known: nodes.filter(|node| *node != wanted.node_id).map(|n| (n, unknown)).collect(),
            first_replicas: None,
        }
    }

    /// Ends the current incarnation after a loss of data. Remembers it and draws a new directory
    /// id.
    pub(super) fn begin_next(&mut self, me: NodeId) {
        if let Some(incarnation) = self.incarnation.take() {
            self.known.insert(me, KnownDirectory { incarnation, directory: Some(self.directory) });
        }
        self.directory = StoreId::draw();
    }
}

impl IncarnationStore {
    /// Returns the storage in a data directory.
    pub(super) fn of(dir: &Path) -> Self {
        Self { dir: dir.to_owned() }
    }

    /// Replaces the record durably and atomically. Blocks until it is on disk.
    pub fn keep(&self, incarnations: &Incarnations) -> Result<(), StoreError> {
        replace(&self.dir, FILE, &codec::seal(VERSION, incarnations))
    }

    /// Returns whether the record is readable and [unused](Incarnations::is_unused).
    pub(super) fn is_unused(&self) -> bool {
        self.read().is_ok_and(|record| record.is_unused())
    }

    /// Reads the record. Upgrades a data directory of an older format.
    pub(super) fn open(
        &self,
        identity: &mut Identity,
        wanted: &ExpectedIdentity,
        journal: &Path,
    ) -> Result<Incarnations, StoreError> {
        let incarnations = if identity.format > 1 {
            self.read()?
        } else {
            let incarnations = Incarnations::before_incarnations(identity, wanted);
            self.keep(&incarnations)?;
            if exists(journal)? {
                mark(journal, incarnations.directory)?;
            }
            incarnations
        };
        if identity.format < super::FORMAT {
            // The new format is written last. It makes the incarnation record mandatory, and keeps
            // older programs out.
            identity.format = super::FORMAT;
            identity.write(&self.dir)?;
        }
        Ok(incarnations)
    }

    /// Reads the record of a directory with the current format.
    pub fn read(&self) -> Result<Incarnations, StoreError> {
        let file = self.dir.join(FILE);
        let damaged = |why| StoreError::IdentityDamaged { file: file.clone(), why };
        let Some(bytes) = read_if_present(&file)? else {
            return Err(damaged("the file is missing"));
        };
        decode(&bytes).map_err(|error| match error {
            BadBytes::Version { found, newest } if found > newest => {
                let (found, newest) = (u32::from(found), u32::from(newest));
                StoreError::Newer { file: file.clone(), found, newest }
            }
            _ => damaged("the file is damaged"),
        })
    }
}

fn decode(bytes: &[u8]) -> Result<Incarnations, BadBytes> {
    if bytes.first() != Some(&1) {
        return codec::open(VERSION, bytes);
    }
    let Version1 { directory, incarnation, known } = codec::open(1, bytes)?;
    Ok(Incarnations { directory, incarnation, known, first_replicas: None })
}

/// For fuzzing: decodes bytes as an incarnation record, and as the id of a data directory. Returns
/// whether either was valid.
pub(super) fn fuzz(bytes: &[u8]) -> bool {
    codec::open_anyway::<Incarnations>(VERSION, bytes).is_some()
        || codec::open_anyway::<Version1>(1, bytes).is_some()
        || codec::open_anyway::<StoreId>(MARK_VERSION, bytes).is_some()
}

/// For fuzzing: returns a valid incarnation record.
pub(super) fn seed() -> Vec<u8> {
    let known = KnownDirectory { incarnation: Incarnation::FIRST, directory: Some(StoreId(9)) };
    let known =
        [(NodeId(2), known), (NodeId(3), KnownDirectory { directory: None, ..known })].into();
    let first_replicas = Some(3);
    let incarnations = Incarnations { known, first_replicas, ..Incarnations::new(StoreId(7)) };
    codec::seal(VERSION, &incarnations)
}

/// Writes the id of the data directory into the journal. This distinguishes an emptied journal from
/// a new one.
pub(super) fn mark(journal: &Path, directory: StoreId) -> Result<(), StoreError> {
    replace(journal, MARK, &codec::seal(MARK_VERSION, &directory))
}

/// Returns the id of the data directory to which a journal belongs. Returns `None` if the journal is
/// missing or has no readable id.
pub(super) fn marked_directory(journal: &Path) -> Result<Option<StoreId>, StoreError> {
    let file = journal.join(MARK);
    match std::fs::read(&file) {
        Ok(bytes) => Ok(codec::open(MARK_VERSION, &bytes).ok()),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(io("read", &file)(error)),
    }
}
