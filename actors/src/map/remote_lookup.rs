//! Remote lookup: a node without a link asks another node for the map.
//!
//! ```text
//! request    sealed `Request`      or, for a restored node, nothing sealed with `ORIGIN`
//!            with `WITH_ZONE`, the zone of the waiting node follows
//! answer     sealed `Answer`       or a sealed `Option<Origin>`
//! ```
//! A link needs the numbers of both nodes. A new node has none yet, and the number of a removed node
//! is refused. So both ask outside the links (`cluster::Lookup`).

use serde::{Deserialize, Serialize};

use super::{ClusterMap, Contact};
use crate::codec;
use crate::ids::{Incarnation, NodeId};

/// Version of both formats.
pub const VERSION: u8 = 1;
/// Version of the request of a waiting node that has a zone.
const WITH_ZONE: u8 = 2;
/// Version of the question for the [`Origin`], and of its answer.
pub const ORIGIN: u8 = 128;

/// Restore from which the data of a node comes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// Id of the archive or backup.
    pub snapshot: u128,
    /// Random number that all nodes of the restored cluster share.
    pub seed: u128,
}

/// Question for the map.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    /// Name of the cluster. Nodes of other clusters do not answer.
    pub cluster: String,
    /// Founders of the asking node's cluster, if its map has changed.
    pub grown_from: Option<Vec<String>>,
    /// Description of the asking node, if it waits to be added.
    pub waiting: Option<Candidate>,
}

impl Request {
    /// Encodes the request in the oldest format that can hold it.
    pub(crate) fn seal(&self) -> Vec<u8> {
        match self.waiting.as_ref().and_then(|waiting| waiting.zone.as_ref()) {
            Some(zone) => codec::seal(WITH_ZONE, &(self, zone)),
            None => codec::seal(VERSION, self),
        }
    }

    /// Decodes a request of either format.
    pub(crate) fn open(bytes: &[u8]) -> Option<Self> {
        codec::open(VERSION, bytes).ok().or_else(|| {
            let (mut request, zone): (Self, String) = codec::open(WITH_ZONE, bytes).ok()?;
            request.waiting.as_mut()?.zone = Some(zone);
            Some(request)
        })
    }
}

/// Node that waits to be added.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Candidate {
    /// Name and addresses of the node.
    pub contact: Contact,
    /// Id of its empty data directory.
    pub directory: u128,
    /// Free space on its disk, in bytes.
    pub free_bytes: Option<u64>,
    /// Newest level that its program knows.
    pub newest_level: u8,
    /// Zone in its configuration. Encoded after the request.
    #[serde(skip)]
    pub zone: Option<String>,
}

/// Map of a node that takes part in the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answer {
    /// Number of the answering node.
    pub node: NodeId,
    /// Incarnation of the answering node. Exposes a node that was started with replaced data.
    pub incarnation: Incarnation,
    /// Map of the answering node.
    pub map: ClusterMap,
}
