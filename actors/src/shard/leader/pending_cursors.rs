//! Pending cursors: acknowledgements of devices that may not be committed yet.
//!
//! Cursors are merged before they are proposed. A device that reconnects in the meantime continues
//! from its pending cursor, and causes no push notification for the entries before it.

use std::collections::BTreeMap;

use super::ShardLeader;
use crate::ids::{DeviceId, Number, UserId};
use crate::mailbox::rules::Mailbox;
use crate::message::DeviceInfo;
use crate::shard::state::State;

/// Newest entry that each device has acknowledged.
#[derive(Default)]
pub(super) struct PendingCursors {
    cursors: BTreeMap<(UserId, DeviceId), Number>,
}

impl ShardLeader {
    /// Returns whether an acknowledgement of a device may not be committed yet.
    #[must_use]
    pub(crate) fn has_pending_cursor(&self, user: &UserId, device: &DeviceId) -> bool {
        self.cursors.get(user, device) > Number(0)
    }
}

impl PendingCursors {
    /// Records that a device has acknowledged the entries up to `n`.
    pub(super) fn advance(&mut self, user: &UserId, device: DeviceId, n: Number) {
        let cursor = self.cursors.entry((user.clone(), device)).or_default();
        *cursor = n.max(*cursor);
    }

    /// Returns the pending cursor of a device, or 0 if it has none.
    pub(super) fn get(&self, user: &UserId, device: &DeviceId) -> Number {
        self.cursors.get(&(user.clone(), device.clone())).copied().unwrap_or_default()
    }

    /// Returns a user's devices, with the acknowledgements that the mailbox does not contain yet.
    pub(super) fn devices(&self, user: &UserId, mailbox: &Mailbox) -> Vec<DeviceInfo> {
        let mut devices = mailbox.devices();
        for device in &mut devices {
            device.acked = device.acked.max(self.get(user, &device.device));
        }
        devices
    }

    /// Returns the devices that can get push notifications: `devices`, and the dormant ones.
    pub(super) fn reachable(&self, user: &UserId, mailbox: &Mailbox) -> Vec<DeviceInfo> {
        self.devices(user, mailbox).into_iter().chain(mailbox.dormant_devices()).collect()
    }

    /// Drops the cursors that are committed.
    pub(super) fn forget_committed(&mut self, state: &State) {
        self.cursors.retain(|(user, device), n| {
            let device = state.mailbox(user).and_then(|mailbox| mailbox.device(device));
            device.is_some_and(|device| device.acked < *n)
        });
    }
}

impl ShardLeader {
    /// Whether an acknowledgement only moves a cursor. It then causes no receipt.
    #[must_use]
    pub(crate) fn only_moves_cursor(
        &self,
        state: &State,
        user: &UserId,
        device: &DeviceId,
        n: Number,
    ) -> bool {
        state.mailbox(user).is_some_and(|mailbox| {
            mailbox.device(device).is_some_and(|known| known.acked < n) && !mailbox.delivers(n)
        })
    }
}
