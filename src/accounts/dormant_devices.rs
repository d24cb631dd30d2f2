//! Dormant devices: lists the silent browsers that still get push notifications, and ends them.

use actors::ids::{DeviceId, UserId};
use actors::message::{DeviceInfo, Refusal};
use actors::packet::{ListDormantDevices, Subscribe};

use super::Accounts;

impl Accounts {
    /// Returns the dormant devices of a user. Empty without a mailbox.
    pub(crate) async fn dormant_devices(&self, user: &UserId) -> Result<Vec<DeviceInfo>, Refusal> {
        match self.ask(user, ListDormantDevices).await {
            Err(Refusal::NotFound) => Ok(Vec::new()),
            devices => devices,
        }
    }

    /// Ends the push subscription of a device, if the device is dormant. Its tokens stay valid.
    pub(crate) async fn end_if_dormant(
        &self,
        user: &UserId,
        device: &DeviceId,
    ) -> Result<(), Refusal> {
        if self.dormant_devices(user).await?.iter().any(|info| info.device == *device) {
            self.find(user, Subscribe { device: device.clone(), subscription: None }).await?;
        }
        Ok(())
    }
}
