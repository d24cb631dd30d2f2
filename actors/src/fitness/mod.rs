//! Fitness: failure detector for nodes that run, but work badly (gray failures).
//!
//! Owns      the verdict of each node about itself, and the reports that the nodes compare.
//! Promises  a node is unfit only if it is much worse than most others. At most a minority gives up
//!           its shards, and a node gives up its clients only while another one is ready.
//! Never     stops a node, takes its vote, or keeps it from winning an election.
//! Fails by  calling nobody unfit: a node without the reports of others has nothing to compare.
//!
//! Each node measures its disk, the lateness of its ticks and its links, and sends a [`Report`] to
//! the others ([`rules::EVERY`]). A node with links to both ends of a cut link passes their reports
//! on. So all nodes apply [`rules`] to the same figures, and `status` has one answer everywhere.
//!
//! | part | place |
//! |---|---|
//! | measurements | `disk_waits`, `node/fitness_watch.rs`, `tick_meter` |
//! | exchange of the reports | `router/fitness_reports.rs` |
//! | handover of the shards | `shard/worker/leader_balance.rs` |
//! | handover of the clients | `src/node/drain.rs` |

mod bad_links;
mod link_history;
pub mod rules;
mod series;
#[cfg(test)]
mod tests;
mod tick_meter;

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::disk_waits::Operation;
use crate::ids::NodeId;

pub use bad_links::bad_links;
pub(crate) use tick_meter::TickMeter;

/// Reports by node.
pub type Reports = BTreeMap<NodeId, Report>;

/// Figures of a node, and its verdict about itself. A wire format: another needs a new fact.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// Time of the report since the start of the node.
    pub at: Duration,
    /// Whether the node can serve clients, apart from its fitness.
    pub is_ready: bool,
    /// Age of the oldest unfinished disk operation, or duration of the last flush if that is longer.
    pub wait: Duration,
    /// Median duration of a flush.
    pub flush: Duration,
    /// Median lateness of the shard workers' ticks.
    pub lateness: Duration,
    /// Linked nodes, each with the median wait of a packet and its confirmation in queues.
    pub links: BTreeMap<NodeId, Duration>,
    /// Running nodes to which the link is bad.
    pub bad_links: BTreeMap<NodeId, LinkFault>,
    /// Verdict. `None` if the node is fit.
    pub unfit: Option<Unfit>,
}

/// Verdict about an unfit node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unfit {
    /// Present or last cause.
    pub cause: Cause,
    /// Whether the cause has ended, and the node waits out its probation.
    pub is_recovering: bool,
    /// Whether the node hands over its shard leaderships.
    pub yields_shards: bool,
    /// Whether the node sends its clients to other nodes.
    pub yields_clients: bool,
}

/// Reason why a node is unfit. Of several, the first one counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Cause {
    /// The link to this node is bad.
    Link(NodeId, LinkFault),
    /// The node gets too little processor time.
    Starved,
    /// A disk operation does not end.
    HungDisk(Operation),
    /// Flushes take much longer than on the other nodes.
    SlowDisk,
}

/// Fault of a link between two running nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum LinkFault {
    /// The link is down, although a third node reaches both ends.
    Cut,
    /// The link is lost again and again.
    Flapping,
    /// The link carries less than the nodes send.
    Congested,
}

/// Fitness as an order, the best first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Standing {
    /// The node is fit, or sends no reports.
    Fit,
    /// The node is on probation.
    Recovering,
    /// The node has a cause at present.
    Failing,
}

impl Standing {
    /// Returns the standing of a node.
    #[must_use]
    pub fn of(reports: &Reports, node: NodeId) -> Self {
        match reports.get(&node).and_then(|report| report.unfit) {
            None => Self::Fit,
            Some(Unfit { is_recovering: true, .. }) => Self::Recovering,
            Some(_) => Self::Failing,
        }
    }
}

impl Unfit {
    /// Returns whether a disk operation of the node hangs at present.
    #[must_use]
    pub const fn has_hung_disk(self) -> bool {
        matches!(self.cause, Cause::HungDisk(_)) && !self.is_recovering
    }
}

impl Cause {
    /// Labels of all causes, for metrics and the admin API.
    pub const LABELS: [&str; 4] = ["link", "processor", "hung_disk", "slow_disk"];

    /// Returns one of `LABELS`.
    #[must_use]
    pub const fn label(self) -> &'static str {
        Self::LABELS[match self {
            Self::Link(..) => 0,
            Self::Starved => 1,
            Self::HungDisk(_) => 2,
            Self::SlowDisk => 3,
        }]
    }

    /// Returns a clause about the node, such as "its disk is slow". `name` names another node.
    #[must_use]
    pub fn text(self, name: impl FnOnce(NodeId) -> String) -> String {
        let text = match self {
            Self::Link(peer, fault) => {
                return format!("its link to node {} {}", name(peer), fault.text());
            }
            Self::Starved => "it gets too little processor time",
            Self::HungDisk(Operation::Flush) => "a flush of its disk hangs",
            Self::HungDisk(Operation::Read) => "a read of its disk hangs",
            Self::HungDisk(Operation::Checkpoint) => "a checkpoint on its disk hangs",
            Self::HungDisk(Operation::File) => "a file operation on its disk hangs",
            Self::SlowDisk => "its disk is slow",
        };
        text.to_owned()
    }

    /// Returns whether the clients of the node suffer, too. Sessions need no disk.
    const fn affects_clients(self) -> bool {
        matches!(self, Self::Link(..) | Self::Starved)
    }
}

impl LinkFault {
    /// Returns the label for the admin API.
    #[must_use]
    pub const fn label(self) -> &'static str {
        match self {
            Self::Cut => "cut",
            Self::Flapping => "flapping",
            Self::Congested => "congested",
        }
    }

    /// Returns the predicate of a sentence about the link.
    #[must_use]
    pub const fn text(self) -> &'static str {
        match self {
            Self::Cut => "is cut",
            Self::Flapping => "breaks again and again",
            Self::Congested => "is too thin for its traffic",
        }
    }
}
