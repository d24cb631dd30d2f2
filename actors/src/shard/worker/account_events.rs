//! Account events: tells the connected sessions of a user about changes of the account.

use super::WorkerCore;
use crate::ids::{DeviceId, UserId};
use crate::message::DeviceInfo;
use crate::message::access::Access;
use crate::message::people::AccountPart;
use crate::packet::{Answer, Requester, ShardEvent, Signal};

impl WorkerCore {
    /// Tells the sessions of a user, except on the device `by`, that a part of the account has
    /// changed. Watchers hear of a changed profile, too.
    pub(super) fn tell_changed(&mut self, user: &UserId, part: AccountPart, by: Option<&DeviceId>) {
        if part == AccountPart::Profile {
            self.tell_profile_watchers(user);
        }
        for session in self.users.sessions_at(user) {
            let device = self.users.device_of(user, session);
            if device.as_ref() != by {
                self.outgoing.tell(session, ShardEvent::Changed(part));
            }
        }
    }

    /// Tells the sessions of a user which tokens were revoked.
    pub(super) fn tell_revoked(&mut self, user: &UserId, access: &Access) {
        for session in self.users.sessions_at(user) {
            self.outgoing.tell(session, ShardEvent::Revoked(Box::new(access.clone())));
        }
    }

    /// Gives the sessions of a device an order, and tells them to erase its data.
    pub(super) fn tell_erase(
        &mut self,
        user: &UserId,
        device: &DeviceId,
        order: Option<Box<Signal>>,
    ) {
        let events: Vec<_> =
            order.map(ShardEvent::Signal).into_iter().chain([ShardEvent::Erase]).collect();
        for session in self.users.sessions_at(user) {
            if self.users.device_of(user, session).as_ref() == Some(device) {
                events.iter().for_each(|event| self.outgoing.tell(session, event.clone()));
            }
        }
    }

    /// Answers a question about the devices of a user, with the state of their connections.
    pub(super) fn tell_devices(
        &mut self,
        user: &UserId,
        Requester { session, request }: Requester,
        mut devices: Vec<DeviceInfo>,
    ) {
        let connected = self.users.sessions_of(user);
        for info in &mut devices {
            info.connected = connected.iter().any(|(_, device)| *device == info.device);
        }
        let answer = Ok(Answer::Devices(devices));
        self.outgoing.tell(session, ShardEvent::Answer { request, answer });
    }
}
