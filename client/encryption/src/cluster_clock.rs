//! Cluster clock: the time for keys. The clock of a device can be days off, and all devices must agree
//! on lifetimes.

use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::time::Duration;

use crate::clock;

/// Difference between two readings that counts as a change of the device's clock, in milliseconds.
const TOLERANCE_MS: u64 = 60_000;

/// Clock of this device, corrected by the last answer of a node.
#[derive(Default)]
pub(super) struct ClusterClock {
    /// Milliseconds by which the cluster is ahead of this device.
    offset_ms: AtomicI64,
    is_set: AtomicBool,
}

impl ClusterClock {
    /// Returns the cluster's time since the Unix epoch. Before the first answer, that of the device.
    pub(super) fn now(&self) -> Duration {
        let offset_ms = self.offset_ms.load(Ordering::Relaxed);
        Duration::from_millis(own_ms().saturating_add_signed(offset_ms))
    }

    /// Returns whether a node has answered.
    pub(super) fn is_set(&self) -> bool {
        self.is_set.load(Ordering::Acquire)
    }

    /// Takes the time in the answer of a node. Older versions of the nodes send none.
    pub(super) fn set(&self, server_time_ms: Option<u64>) {
        let offset_ms = server_time_ms.and_then(|time| time.checked_signed_diff(own_ms()));
        let known = self.offset_ms.load(Ordering::Relaxed);
        if let Some(offset_ms) = offset_ms.filter(|new| new.abs_diff(known) >= TOLERANCE_MS) {
            self.offset_ms.store(offset_ms, Ordering::Relaxed);
        }
        self.is_set.store(true, Ordering::Release);
    }
}

fn own_ms() -> u64 {
    u64::try_from(clock::since_epoch().as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_clock_follows_the_nodes_in_both_directions() {
        const DAY_MS: u64 = 86_400_000;
        let cluster = ClusterClock::default();
        for time in [own_ms() + 3 * DAY_MS, own_ms() - 3 * DAY_MS] {
            cluster.set(Some(time));
            cluster.set(None);
            assert!(cluster.now().abs_diff(Duration::from_millis(time)).as_secs() < 3_600);
        }
    }
}
