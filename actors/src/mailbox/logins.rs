//! Logins: which tokens of the owner are valid, and on which devices they are used.

use std::time::Duration;

use super::lazy_box::Empty;
use super::rules::{Effect, Mailbox, Now};
use crate::ids::DeviceId;
use crate::message::Refusal;
use crate::message::access::{Access, Grant, LoginId, Revocation};

/// Time after which a silent device makes room for another one.
const REPLACED_AFTER: Duration = Duration::from_secs(7 * 86_400);

impl Empty for Access {
    const EMPTY: &'static Self = &Self::new();

    fn is_unused(&self) -> bool {
        self == Self::EMPTY
    }
}

impl Mailbox {
    /// Returns the owner's logins and revoked tokens.
    #[must_use]
    pub fn access(&self) -> &Access {
        &self.access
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
        if self.device(device).is_none() && self.devices.is_full() {
            let silent = self.devices.least_active();
            let silent = silent.filter(|device| now.wall.since(device.seen) >= REPLACED_AFTER);
            let silent = silent.map(|device| device.id.clone()).ok_or(Refusal::TooManyDevices)?;
            self.log_out_device(silent, Some(grant.login), now, effects)?;
        }
        self.ensure_device(device, now)?;
        self.access.connected(device, grant);
        Ok(())
    }

    /// Removes a device and revokes its tokens. `by` is the login of the request.
    pub fn log_out_device(
        &mut self,
        device: DeviceId,
        by: Option<LoginId>,
        now: Now,
        effects: &mut Vec<Effect>,
    ) -> Result<(), Refusal> {
        if self.device(&device).is_none() && self.access().has_removed(&device) {
            return Err(Refusal::AlreadyRemoved);
        }
        self.remove_device(&device, now, effects)?;
        self.access.remove(device, by, now.wall);
        effects.push(Effect::Revoked(Box::new(self.access().clone())));
        Ok(())
    }

    /// Revokes tokens of the owner, or locks the account. Ends the push subscriptions of the
    /// revoked logins.
    pub fn revoke(&mut self, revocation: Revocation, now: Now, effects: &mut Vec<Effect>) {
        self.access.revoke(revocation, now.wall);
        effects.push(Effect::Revoked(Box::new(self.access().clone())));
        let (devices, access) = (&self.devices, &self.access);
        self.subscriptions.retain_devices(|id| devices.get(id).is_some() && access.has_login(id));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{Epoch, Timestamp, UserId};
    use crate::mailbox::devices::DEVICES_MAX;
    use crate::mailbox::rules::{LARGE_GROUP, Policy};

    const DAY: u64 = 86_400_000;

    fn at(day: u64) -> Now {
        let wall = Timestamp(day * DAY);
        Now { level: 2, wall, cautious: wall, policy: Policy::default(), large: LARGE_GROUP }
    }

    fn device(name: &str) -> DeviceId {
        DeviceId::parse(name).unwrap()
    }

    #[test]
    fn a_ninth_device_replaces_the_one_that_was_silent_for_a_week() {
        let mut mailbox = Mailbox::new(UserId::parse("ann").unwrap(), Epoch::default());
        let grant = |id| Grant { login: LoginId(id), revocations: Some(0), ..Grant::default() };
        let mut effects = Vec::new();
        for day in 1..=8 {
            let name = device(&format!("d{day}"));
            mailbox.log_in(&name, &grant(day), at(day), &mut effects).unwrap();
        }
        assert_eq!(effects, []);
        let mut log_in =
            |name, id, day| mailbox.log_in(&device(name), &grant(id), at(day), &mut effects);
        assert_eq!(log_in("d9", 9, 7), Err(Refusal::TooManyDevices));
        assert_eq!(log_in("d3", 3, 8), Ok(()), "a known device needs no room");
        assert_eq!(log_in("d9", 9, 8), Ok(()));
        assert_eq!(log_in("d1", 1, 20), Err(Refusal::Revoked), "its token ended with it");
        assert_eq!(effects[0], Effect::DeviceGone(device("d1")));
        let mut remove = |name| mailbox.log_out_device(device(name), None, at(20), &mut Vec::new());
        assert_eq!(remove("d1"), Err(Refusal::AlreadyRemoved));
        assert_eq!(remove("d0"), Err(Refusal::NotFound));

        assert_eq!(mailbox.devices().len(), DEVICES_MAX);
        mailbox.check();
    }
}
