//! Gone devices: devices that a push service does not know, until they are active again.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use actors::ids::{DeviceId, Number, Timestamp, UserId};
use actors::shard::leader::Notice;

/// Maximum number of remembered devices. A forgotten device gets one more notice.
const GONE_MAX: usize = 100_000;

/// Devices that the service does not know, as they were at that time.
#[derive(Debug, Default)]
pub(super) struct GoneDevices(BTreeMap<(UserId, DeviceId), Activity>);

/// Last activity of a device. A push service that did not know the device may know it after the next
/// one.
#[derive(Debug, Clone, Copy)]
struct Activity {
    seen: Timestamp,
    acked: Number,
    /// Hash of the push subscription.
    subscription: u64,
}

impl GoneDevices {
    pub(super) fn insert(&mut self, notice: &Notice) {
        if self.0.len() >= GONE_MAX {
            self.0.pop_first();
        }
        self.0.insert(device_of(notice), Activity::of(notice));
    }

    /// Returns whether the device of a notice is gone, and has not been active since.
    pub(super) fn contains(&self, notice: &Notice) -> bool {
        self.0.get(&device_of(notice)).is_some_and(|last| !Activity::of(notice).is_newer_than(last))
    }

    pub(super) fn remove(&mut self, notice: &Notice) {
        self.0.remove(&device_of(notice));
    }
}

impl Activity {
    fn of(notice: &Notice) -> Self {
        let mut hasher = DefaultHasher::new();
        notice.subscription.hash(&mut hasher);
        Self { seen: notice.seen, acked: notice.acked, subscription: hasher.finish() }
    }

    fn is_newer_than(&self, other: &Self) -> bool {
        let has_subscribed = self.subscription != other.subscription;
        self.seen > other.seen || self.acked > other.acked || has_subscribed
    }
}

fn device_of(notice: &Notice) -> (UserId, DeviceId) {
    (notice.user.clone(), notice.device.clone())
}
