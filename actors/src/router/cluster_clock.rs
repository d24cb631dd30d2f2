//! Cluster clock: median of the reachable nodes' wall clocks.
//!
//! A leader uses the cluster clock if its own clock differs too much. With three nodes, one wrong
//! clock is never the median. Such a clock cannot delete messages too early or give them a date in
//! the future. Of two clocks the earlier one counts, because keeping messages too long does no
//! lasting harm.
//!
//! Source: Marzullo and Owicki, "Maintaining the Time in a Distributed System" (1983).

use std::collections::BTreeMap;
use std::time::Duration;

use crate::ids::{NodeId, Timestamp};
use crate::mutant::{Mutant, is_planted};

/// Difference from the cluster clock up to which a node uses its own clock. Much longer than the
/// delay of a heartbeat, and much shorter than any retention time.
const TOLERANCE: Duration = Duration::from_secs(10);

/// Wall clocks of the reachable nodes.
///
/// Each clock is stored as its distance in milliseconds from this node's monotonic clock. So a jump
/// of this node's wall clock is noticed when the clock is read, and not only at the next heartbeat.
#[derive(Debug, Default)]
pub struct ClusterClock {
    others: BTreeMap<NodeId, i64>,
}

impl ClusterClock {
    /// Records the wall clock of another node. `running` is this node's monotonic clock at that
    /// moment.
    pub fn heard(&mut self, node: NodeId, wall: Timestamp, running: Duration) {
        self.others.insert(node, distance(wall, running));
    }

    /// Removes the clock of an unreachable node.
    pub fn lost(&mut self, node: NodeId) {
        self.others.remove(&node);
    }

    /// Returns the correction in milliseconds to add to this node's wall clock. `own` and `running`
    /// are this node's present wall clock and monotonic clock.
    #[must_use]
    pub(crate) fn correction(&self, own: Timestamp, running: Duration) -> i64 {
        let own = distance(own, running);
        let is_near = |other: &i64| u128::from(other.abs_diff(own)) <= TOLERANCE.as_millis();
        // Each request reads the clock, so the usual case needs no allocation.
        if self.others.values().all(is_near) {
            return 0;
        }
        let mut clocks: Vec<i64> = self.others.values().copied().chain([own]).collect();
        clocks.sort_unstable();
        let median = clocks[(clocks.len() - 1) / 2];
        if is_near(&median) || is_planted(Mutant::ExpiresByLocalClock) {
            0
        } else {
            median.saturating_sub(own)
        }
    }

    /// Returns the time that leaders on this node must use, from the node's present clocks.
    #[must_use]
    pub fn agreed(&self, own: Timestamp, running: Duration) -> Timestamp {
        Timestamp(own.0.saturating_add_signed(self.correction(own, running)))
    }
}

fn distance(wall: Timestamp, running: Duration) -> i64 {
    let running = i64::try_from(running.as_millis()).unwrap_or(i64::MAX);
    i64::try_from(wall.0).unwrap_or(i64::MAX).saturating_sub(running)
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: i64 = 24 * 3600 * 1000;
    const NOON: Timestamp = Timestamp(1_800_000_000_000);
    const RUNNING: Duration = Duration::from_secs(77);

    fn of(ahead: &[i64]) -> i64 {
        let mut clocks = ClusterClock::default();
        for (node, ahead) in (2..).map(NodeId).zip(ahead) {
            clocks.heard(node, Timestamp(NOON.0.saturating_add_signed(*ahead)), RUNNING);
        }
        clocks.correction(NOON, RUNNING)
    }

    #[test]
    fn a_node_uses_its_own_clock_unless_the_median_differs() {
        for good in [&[][..], &[0], &[9_000, -9_000], &[40 * DAY, 3], &[-40 * DAY, 3], &[DAY]] {
            assert_eq!(of(good), 0, "{good:?}");
        }
        assert_eq!(of(&[40 * DAY, 40 * DAY + 5]), 40 * DAY, "this node's clock is late");
        assert_eq!(of(&[-40 * DAY, -40 * DAY - 5]), -40 * DAY, "this node's clock is early");
        assert_eq!(of(&[-DAY]), -DAY, "the earlier of two clocks counts");
        assert_eq!(of(&[DAY, -DAY, DAY, -DAY]), 0, "two of five clocks may be wrong");
    }

    #[test]
    fn clock_jumps_are_noticed_and_unreachable_nodes_ignored() {
        let mut clocks = ClusterClock::default();
        clocks.heard(NodeId(2), NOON, RUNNING);
        clocks.heard(NodeId(3), NOON, RUNNING);
        let later = RUNNING + Duration::from_secs(1);
        let right = NOON.after(Duration::from_secs(1));
        let wrong = NOON.after(Duration::from_secs(60 * 86_400));
        assert_eq!(clocks.agreed(right, later), right);
        assert_eq!(clocks.agreed(wrong, later), right);
        clocks.lost(NodeId(2));
        assert_eq!(clocks.agreed(wrong, later), right, "the earlier of two clocks counts");
        clocks.lost(NodeId(3));
        assert_eq!(clocks.agreed(wrong, later), wrong, "no other clock is reachable");
    }
}
