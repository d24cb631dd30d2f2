//! Disk reports: the [disk space](crate::disk_space) of this node and of the linked ones.

use super::{Router, read, write};
use crate::disk_space::{DiskSpace, ShortDisks};
use crate::facts::{self, Facts};
use crate::ids::{NodeId, UserId};

impl Router {
    /// Sets the space of this node's disk, and reports it to the other nodes.
    pub fn set_disk_space(&self, space: DiskSpace) {
        self.record_disk_space(self.me(), space);
        self.add_facts(&Facts::default().with(facts::DISK_SPACE, &space));
    }

    /// Names the account of the cluster's alerts, whose messages may use the reserve of a disk.
    pub fn set_alert_sender(&self, sender: Option<UserId>) {
        *write(&self.0.alert_sender) = sender;
    }

    /// Returns the nodes with too little space, if any. Unreachable ones store nothing.
    pub(crate) fn short_disks(&self) -> Option<ShortDisks> {
        let short = read(&self.0.short_disks).clone();
        let nodes: Vec<_> = short.into_iter().filter(|(node, _)| self.is_up(*node)).collect();
        (!nodes.is_empty()).then(|| ShortDisks {
            nodes,
            map: self.map(),
            alert_sender: read(&self.0.alert_sender).clone(),
        })
    }

    pub(super) fn record_disk_space(&self, node: NodeId, space: DiskSpace) {
        let mut short = write(&self.0.short_disks);
        if space == DiskSpace::Enough {
            short.remove(&node);
        } else {
            short.insert(node, space);
        }
    }
}
