//! Devices: the owner's devices, each with its cursor in the log.

pub mod last_seen;

use std::num::NonZeroU64;

use serde::{Deserialize, Serialize};

use super::rules::{Effect, Mailbox, Now};
use crate::ids::{DeviceId, Number, Timestamp};
use crate::message::Refusal;
use crate::mutant::{Mutant, is_planted};

/// Maximum number of devices per user.
pub const DEVICES_MAX: usize = 8;

/// A device of the user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Device {
    /// Name of the device.
    pub id: DeviceId,
    /// Newest entry that the device has acknowledged, together with all entries before it.
    pub acked: Number,
    /// Time of the device's last stored activity. See `Terms::seen`.
    pub seen: Timestamp,
    /// Raft term in which the device has attached without detaching. Stored apart from the device.
    #[serde(skip)]
    term: Option<NonZeroU64>,
}

/// Devices of a user, in the order of their registration.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct Devices(Vec<Device>);

impl Devices {
    pub(super) fn get(&self, id: &DeviceId) -> Option<&Device> {
        self.0.iter().find(|device| device.id == *id)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Device> {
        self.0.iter()
    }

    pub(super) fn is_full(&self) -> bool {
        self.0.len() >= DEVICES_MAX
    }

    /// Returns the device with the oldest activity.
    pub(super) fn least_active(&self) -> Option<&Device> {
        self.0.iter().min_by_key(|device| device.seen)
    }

    /// Returns the newest entry that every device has acknowledged, or `None` without devices.
    pub(super) fn slowest(&self) -> Option<Number> {
        self.0.iter().map(|device| device.acked).min()
    }

    /// Adds a device with its cursor at `acked`. A known device only counts as active.
    fn register(&mut self, id: &DeviceId, acked: Number, now: Now) -> Result<(), Refusal> {
        if self.touch(id, now).is_some() {
            return Ok(());
        }
        if self.is_full() {
            return Err(Refusal::TooManyDevices);
        }
        // Most users have one device. Each replica stores this list, so it must not reserve more.
        self.0.reserve_exact(1);
        self.0.push(Device { id: id.clone(), acked, seen: now.wall, term: None });
        Ok(())
    }

    /// Records that a device is active and has all entries up to `n`. Returns whether its cursor
    /// has moved.
    pub(super) fn acknowledge(&mut self, id: &DeviceId, n: Number, now: Now) -> bool {
        let Some(device) = self.touch(id, now).filter(|device| n > device.acked) else {
            return false;
        };
        device.acked = n;
        if is_planted(Mutant::CursorGoesBack) && n.0.is_multiple_of(5) {
            device.acked = Number(n.0 - 5);
        }
        true
    }

    /// Moves all cursors past the entries up to `n`, which the log has dropped.
    pub(super) fn skip_to(&mut self, n: Number) {
        for device in &mut self.0 {
            device.acked = device.acked.max(n);
        }
    }

    /// Removes the matching devices, and returns their names.
    pub(super) fn remove_if(&mut self, matches: impl Fn(&Device) -> bool) -> Vec<DeviceId> {
        self.0.extract_if(.., |device| matches(device)).map(|device| device.id).collect()
    }

    /// Panics if an invariant is broken. `delivered` is the newest delivered or dropped entry.
    pub(super) fn check(&self, delivered: Number) {
        assert!(self.0.len() <= DEVICES_MAX, "at most {DEVICES_MAX} devices");
        for device in &self.0 {
            assert!(device.acked <= delivered, "delivered covers every device");
        }
    }

    /// Records the activity of a device, and returns the device if it is known.
    fn touch(&mut self, id: &DeviceId, now: Now) -> Option<&mut Device> {
        let device = self.0.iter_mut().find(|device| device.id == *id)?;
        device.seen = now.time_after(device.seen);
        Some(device)
    }
}

impl Mailbox {
    /// Registers a device, starting at the oldest entry still kept. For a known device, updates
    /// only the time of its last activity.
    pub fn ensure_device(&mut self, device: &DeviceId, now: Now) -> Result<(), Refusal> {
        self.devices.register(device, self.log.low(), now)
    }

    /// Removes a device. Entries that it had not acknowledged need not be kept for it.
    pub fn remove_device(
        &mut self,
        device: &DeviceId,
        now: Now,
        effects: &mut Vec<Effect>,
    ) -> Result<(), Refusal> {
        if self.devices.remove_if(|known| known.id == *device).is_empty() {
            return Err(Refusal::NotFound);
        }
        self.subscriptions.retain_devices(|id| id != device);
        effects.push(Effect::DeviceGone(device.clone()));
        self.settle(now);
        Ok(())
    }

    /// Returns the newest entry that every device has acknowledged. Without devices, returns
    /// `delivered`.
    pub(super) fn slowest(&self) -> Number {
        self.devices.slowest().unwrap_or(self.delivered)
    }
}
