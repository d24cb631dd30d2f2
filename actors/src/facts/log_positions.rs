//! Progress records: highest confirmed log positions that the nodes have reported.
//!
//! A data directory that holds less than it once reported is an older copy, such as a machine
//! snapshot. It lacks confirmed entries and votes, so its node must not take part.
//!
//! A node reports two sums over all its shards. `CONFIRMED` counts only entries that are confirmed
//! and flushed. No restart loses such an entry. `HELD` counts all entries, so it is never lower than
//! an earlier `CONFIRMED` of the same directory.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::ids::NodeId;

/// Progress of one data directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// Id of the data directory.
    pub directory: u128,
    /// Highest reported sum of its confirmed log positions.
    pub confirmed: u64,
}

/// Progress of the newest data directory of each node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Records(BTreeMap<NodeId, Record>);

impl Records {
    /// Records the progress of a node. Returns whether the record has changed.
    pub fn record(&mut self, node: NodeId, new: Record) -> bool {
        let is_newer = self.0.get(&node).is_none_or(|known| {
            known.directory != new.directory || known.confirmed < new.confirmed
        });
        if is_newer {
            self.0.insert(node, new);
        }
        is_newer
    }

    /// Returns the number of confirmed entries that a data directory lacks. `held` is the sum of its
    /// last log positions.
    #[must_use]
    pub fn missing(&self, node: NodeId, directory: u128, held: u64) -> Option<u64> {
        let known = self.0.get(&node).filter(|known| known.directory == directory)?;
        known.confirmed.checked_sub(held).filter(|missing| *missing > 0)
    }
}
