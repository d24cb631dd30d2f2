//! Devices: the owner's devices, each with its cursor in the log.

pub(crate) mod dormant;
pub mod last_seen;

use std::num::NonZeroU64;

use serde::{Deserialize, Serialize};

use super::change::Change;
use super::{Applied, Events, Feature, Features, Now, Policy};
use crate::features::request::{propose, reply, requests};
use crate::ids::{DeviceId, NodeId, Number, Timestamp};
use crate::message::access::{Grant, LoginId};
use crate::message::{DeviceInfo, Refusal};
use crate::migration;
use crate::mutant::{Mutant, is_planted};

/// Maximum number of devices per user.
pub(crate) const DEVICES_MAX: usize = 8;

requests! {
    /// Lists the devices.
    ListDevices {} -> Vec<DeviceInfo>, to User;

    /// Lists the dormant devices.
    ListDormantDevices {} -> Vec<DeviceInfo>, to User, |view| {
        let all = view.account()?;
        reply(all.dormant.iter().map(|device| all.describe(device)).collect())
    };

    /// Lists the connected sockets: gateway node and device.
    ListSessions {} -> Vec<(NodeId, DeviceId)>, to User;

    /// Registers the device of a new token.
    LogIn { device: DeviceId, grant: Box<Grant> } -> (), to User,
        |view| propose(Change::LogIn { device, epoch: view.epoch, grant });

    /// Removes a device and revokes its tokens. The login `by` stays valid on other devices.
    RemoveDevice { device: DeviceId, by: Option<LoginId> } -> (), to User,
        |_| propose(Change::LogOutDevice { device, by });
}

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
pub(crate) struct Devices(Vec<Device>);

impl Devices {
    pub(crate) fn get(&self, id: &DeviceId) -> Option<&Device> {
        self.0.iter().find(|device| device.id == *id)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Device> {
        self.0.iter()
    }

    pub(crate) fn is_full(&self) -> bool {
        self.0.len() >= DEVICES_MAX
    }

    /// Returns the device with the oldest activity.
    pub(crate) fn least_active(&self) -> Option<&Device> {
        self.0.iter().min_by_key(|device| device.seen)
    }

    /// Returns the newest entry that every device has acknowledged, or `None` without devices.
    pub(crate) fn slowest(&self) -> Option<Number> {
        self.0.iter().map(|device| device.acked).min()
    }

    /// Adds a device with its cursor at `acked`. A known device only counts as active.
    pub(crate) fn register(
        &mut self,
        id: &DeviceId,
        acked: Number,
        now: Now,
    ) -> Result<(), Refusal> {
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
    pub(crate) fn acknowledge(&mut self, id: &DeviceId, n: Number, now: Now) -> bool {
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
    pub(crate) fn skip_to(&mut self, n: Number) {
        for device in &mut self.0 {
            device.acked = device.acked.max(n);
        }
    }

    /// Removes the matching devices, and returns them.
    pub(crate) fn remove_if(&mut self, matches: impl Fn(&Device) -> bool) -> Vec<Device> {
        self.0.extract_if(.., |device| matches(device)).collect()
    }

    /// Panics if an invariant is broken. `delivered` is the newest delivered or dropped entry.
    pub(crate) fn check(&self, delivered: Number) {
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

impl Features {
    /// Describes a device, with the time of its last stored activity and without its connections.
    pub(crate) fn describe(&self, device: &Device) -> DeviceInfo {
        DeviceInfo {
            device: device.id.clone(),
            last_seen: device.seen,
            acked: device.acked,
            label: self.access.label(&device.id).map(Into::into),
            connected: false,
        }
    }

    /// Removes the devices that were silent for too long. Their tokens stay valid. Those with a push
    /// subscription become [dormant].
    pub(super) fn remove_silent_devices(&mut self, now: Now, events: &mut dyn Events) {
        for device in self.devices.remove_if(|device| now.is_over(device.seen, now.policy.expiry)) {
            events.device_gone(device.id.clone());
            if migration::keeps_dormant_devices(now.level)
                && self.subscription(&device.id).is_some()
            {
                self.add_dormant(device);
            } else {
                self.forget_device(&device.id);
            }
        }
    }

    /// Removes all devices that have a cursor, without revoking their tokens.
    pub(super) fn forget_devices(&mut self, events: &mut dyn Events) {
        for device in self.devices.remove_if(|_| true) {
            self.forget_device(&device.id);
            events.device_gone(device.id);
        }
    }

    /// Forgets the logins and the push subscription of a device that is in no list any more.
    fn forget_device(&mut self, device: &DeviceId) {
        if let Some(access) = self.access.used() {
            access.forget(device);
        }
        self.subscriptions.retain_devices(|id| id != device);
    }
}

impl Feature for Devices {
    /// End of an attachment, with the last sign of life. `mailbox/readers.rs` adds and removes devices.
    type Call = (DeviceId, Timestamp);

    fn apply(
        all: &mut Features,
        (device, seen): Self::Call,
        now: Now,
        _: &mut dyn Events,
    ) -> Applied {
        all.detach(&device, seen, now);
        Ok(())
    }

    fn due(&self, policy: Policy) -> Option<Timestamp> {
        self.least_active().map(|device| device.seen.after(policy.expiry))
    }
}
