//! Readers: the devices that read the queue. Each keeps entries from being dropped.

use std::time::Duration;

use super::rules::{Effect, Mailbox, Now};
use crate::features::Events;
use crate::features::devices::Device;
use crate::features::devices::last_seen::Terms;
use crate::ids::{DeviceId, Number};
use crate::message::access::{Grant, LoginId};
use crate::message::{DeviceInfo, Position, Refusal, Resume, Resumed};
use crate::packet::Start;

/// Time after which a silent device makes room for another one.
const REPLACED_AFTER: Duration = Duration::from_secs(7 * 86_400);

impl Mailbox {
    /// Registers a device, starting at the oldest entry still kept. For a known device, updates
    /// only the time of its last activity. A dormant device keeps its push subscription.
    pub fn ensure_device(&mut self, device: &DeviceId, now: Now) -> Result<(), Refusal> {
        self.features.devices.register(device, self.log.low(), now)?;
        self.features.take_dormant(device);
        Ok(())
    }

    /// Removes a device. Entries that it had not acknowledged need not be kept for it.
    pub fn remove_device(
        &mut self,
        device: &DeviceId,
        now: Now,
        effects: &mut Vec<Effect>,
    ) -> Result<(), Refusal> {
        if !self.knows_device(device) {
            return Err(Refusal::NotFound);
        }
        self.features.devices.remove_if(|known| known.id == *device);
        self.features.take_dormant(device);
        self.features.subscriptions.retain_devices(|id| id != device);
        effects.push(Effect::DeviceGone(device.clone()));
        self.settle(now);
        Ok(())
    }

    /// Returns the newest entry that every device has acknowledged. Without devices, returns
    /// `delivered`.
    pub(super) fn slowest(&self) -> Number {
        self.features.devices.slowest().unwrap_or(self.delivered)
    }

    /// Registers a device that connects with a token. If the owner has too many devices, this one
    /// replaces the device that was silent for the longest time.
    pub fn log_in(
        &mut self,
        device: &DeviceId,
        grant: &Grant,
        now: Now,
        effects: &mut Vec<Effect>,
    ) -> Result<(), Refusal> {
        self.access().check(grant, Some(device))?;
        self.features.may_reopen(grant, now)?;
        if self.device(device).is_none() && self.features.devices.is_full() {
            let silent = self.features.devices.least_active();
            let silent = silent.filter(|device| now.wall.since(device.seen) >= REPLACED_AFTER);
            let silent = silent.map(|device| device.id.clone()).ok_or(Refusal::TooManyDevices)?;
            self.log_out_device(silent, Some(grant.login), now, effects)?;
        }
        self.ensure_device(device, now)?;
        self.features.access.connected(device, grant);
        self.features.reopen();
        Ok(())
    }

    /// Removes a device and revokes its tokens. `by` is the login of the request.
    pub(crate) fn log_out_device(
        &mut self,
        device: DeviceId,
        by: Option<LoginId>,
        now: Now,
        effects: &mut Vec<Effect>,
    ) -> Result<(), Refusal> {
        if !self.knows_device(&device) && self.access().has_removed(&device) {
            return Err(Refusal::AlreadyRemoved);
        }
        self.remove_device(&device, now, effects)?;
        self.features.access.remove(device, by, now.wall);
        effects.revoked(self.access());
        Ok(())
    }

    /// Returns the position in the log from which delivery to a device continues.
    #[must_use]
    pub fn position(&self, device: &DeviceId, start: Start) -> Position {
        let (low, head) = (self.log.low(), self.log.head());
        let acked = self.device(device).map_or(low, |d| d.acked);
        let (from, resumed) = match start {
            Start::Device => (acked.max(low), Resumed::NotAsked),
            Start::Resume(Resume { epoch, n })
            | Start::Continue(Resume { epoch, n })
            | Start::Marked(Resume { epoch, n }, _) => {
                if epoch != self.epoch || n > head {
                    (low, Resumed::UnknownEpoch)
                } else if n < low {
                    (low, Resumed::Trimmed)
                } else {
                    (n, Resumed::Yes)
                }
            }
        };
        Position { epoch: self.epoch, from, head, resumed }
    }

    /// Returns a device by its name.
    #[must_use]
    pub fn device(&self, device: &DeviceId) -> Option<&Device> {
        self.features.devices.get(device)
    }

    /// Returns whether a device is dormant: silent for too long, but with a push subscription.
    #[must_use]
    pub(crate) fn is_dormant(&self, device: &DeviceId) -> bool {
        self.features.dormant.has(device)
    }

    /// Returns whether the owner has a device, which can be dormant.
    pub(super) fn knows_device(&self, device: &DeviceId) -> bool {
        self.device(device).is_some() || self.is_dormant(device)
    }

    /// Returns all devices except dormant ones, with the times of their last stored activity.
    #[must_use]
    pub fn devices(&self) -> Vec<DeviceInfo> {
        self.features.devices.iter().map(|device| self.features.describe(device)).collect()
    }

    /// Returns the dormant devices. Dropped entries count as acknowledged.
    pub(crate) fn dormant_devices(&self) -> impl Iterator<Item = DeviceInfo> {
        self.features.dormant.iter().map(|device| DeviceInfo {
            acked: device.acked.max(self.log.low()),
            ..self.features.describe(device)
        })
    }

    /// Returns whether a device may lack a message that causes a push notification.
    #[must_use]
    pub(crate) fn may_be_unacknowledged(&self) -> bool {
        /// Maximum number of entries examined.
        const EXAMINED_MAX: u64 = 64;
        let head = self.log.head();
        let dormant = self.features.dormant.iter().map(|device| device.acked.max(self.log.low()));
        let slowest = dormant.chain(self.features.devices.slowest()).min().filter(|n| *n < head);
        slowest.is_some_and(|n| head.0 - n.0 > EXAMINED_MAX || !self.theirs(n, head).is_empty())
    }

    /// Returns all devices as clients see them, but without their connections.
    #[must_use]
    pub(crate) fn devices_seen(&self, terms: &Terms) -> Vec<DeviceInfo> {
        let devices = self.devices().into_iter().zip(self.features.devices.iter());
        devices.map(|(info, device)| DeviceInfo { last_seen: terms.seen(device), ..info }).collect()
    }
}
