//! Encoding of the cluster map, in logs, files and packets.
//!
//! ```text
//! version | founders | nodes | last | copies | placement | standby | phase | replicas before
//! phase:   0 settled, 1 changing, or 2 | is changing | zones
//! ```
//! Without zones, the phase is encoded like a `bool`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{ClusterMap, Member};
use crate::ids::NodeId;
use crate::placement::{Placement, Zones};

#[derive(Serialize, Deserialize)]
pub(super) struct EncodedMap {
    version: u64,
    founders: Vec<String>,
    nodes: BTreeMap<NodeId, Member>,
    last: NodeId,
    copies: u16,
    placement: Placement,
    standby: Option<NodeId>,
    phase: Phase,
    replicas_before: usize,
}

#[derive(Serialize, Deserialize)]
enum Phase {
    Settled,
    Changing,
    WithZones { is_changing: bool, zones: Zones },
}

impl From<ClusterMap> for EncodedMap {
    fn from(map: ClusterMap) -> Self {
        let phase = match (map.zones.is_empty(), map.is_changing) {
            (true, false) => Phase::Settled,
            (true, true) => Phase::Changing,
            (false, is_changing) => Phase::WithZones { is_changing, zones: map.zones },
        };
        let ClusterMap { version, founders, nodes, last, copies, placement, standby, .. } = map;
        let replicas_before = map.replicas_before;
        Self { version, founders, nodes, last, copies, placement, standby, phase, replicas_before }
    }
}

impl From<EncodedMap> for ClusterMap {
    fn from(map: EncodedMap) -> Self {
        let (is_changing, zones) = match map.phase {
            Phase::Settled => (false, Zones::default()),
            Phase::Changing => (true, Zones::default()),
            Phase::WithZones { is_changing, zones } => (is_changing, zones),
        };
        Self {
            version: map.version,
            founders: map.founders,
            nodes: map.nodes,
            last: map.last,
            copies: map.copies,
            placement: map.placement,
            standby: map.standby,
            is_changing,
            replicas_before: map.replicas_before,
            zones,
        }
    }
}
