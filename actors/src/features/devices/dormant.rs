//! Dormant devices: silent browsers that keep only their push subscription and their logins.
//!
//! Promises  a dormant device keeps no entry in the log, and takes none of the [`DEVICES_MAX`] places.
//!           It ends with its subscription, or becomes an ordinary device when it connects.
//! Never     expires. The next one beyond [`DORMANT_MAX`] replaces the one that was silent longest.

use std::convert::Infallible;

use serde::{Deserialize, Serialize};

use super::{DEVICES_MAX, Device};
use crate::features::{Applied, Events, Feature, Features, Now};
use crate::ids::DeviceId;
use crate::lazy_box::Empty;

/// Maximum number of dormant devices per user. All devices of a user can fall silent together.
const DORMANT_MAX: usize = DEVICES_MAX;

/// Dormant devices of a user, the one that was silent longest first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct Dormant(Vec<Device>);

impl Dormant {
    pub(crate) fn has(&self, id: &DeviceId) -> bool {
        self.0.iter().any(|device| device.id == *id)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Device> {
        self.0.iter()
    }

    /// Adds a device. Returns the device that has lost its place, if there is one.
    fn add(&mut self, device: Device) -> Option<DeviceId> {
        let place = self.0.partition_point(|other| other.seen <= device.seen);
        self.0.reserve_exact(1);
        self.0.insert(place, Device { term: None, ..device });
        (self.0.len() > DORMANT_MAX).then(|| self.0.remove(0).id)
    }
}

impl Features {
    /// Makes a silent device dormant. It must have left the list of devices.
    pub(super) fn add_dormant(&mut self, device: Device) {
        if let Some(replaced) = self.dormant.add(device) {
            self.forget_device(&replaced);
        }
    }

    /// Removes a device from the dormant ones, and leaves its subscription and its logins. Returns
    /// whether it was dormant.
    pub(crate) fn take_dormant(&mut self, device: &DeviceId) -> bool {
        let is_dormant = self.dormant.has(device);
        if is_dormant {
            self.dormant.modify(|dormant| dormant.0.retain(|known| known.id != *device));
        }
        is_dormant
    }

    /// Forgets the dormant devices whose subscriptions have ended.
    pub(in crate::features) fn forget_unsubscribed(&mut self) {
        let ended = self.dormant.iter().map(|device| device.id.clone());
        let ended: Vec<_> = ended.filter(|id| self.subscription(id).is_none()).collect();
        for device in ended {
            self.take_dormant(&device);
            self.forget_device(&device);
        }
    }

    /// Panics if an invariant of the dormant devices is broken.
    pub(crate) fn check_dormant(&self) {
        assert!(self.dormant.0.len() <= DORMANT_MAX, "at most {DORMANT_MAX} dormant devices");
        for Device { id, .. } in self.dormant.iter() {
            assert!(self.subscription(id).is_some(), "a dormant device has a subscription");
            assert!(self.devices.get(id).is_none(), "a dormant device has no cursor");
        }
    }
}

impl Empty for Dormant {
    const EMPTY: &'static Self = &Self(Vec::new());

    fn is_unused(&self) -> bool {
        self.0.is_empty()
    }
}

impl Feature for Dormant {
    type Call = Infallible;

    fn apply(_: &mut Features, call: Infallible, _: Now, _: &mut dyn Events) -> Applied {
        match call {}
    }

    fn weight(&self) -> usize {
        size_of::<Self>() + self.0.capacity() * size_of::<Device>()
    }
}
