//! Logins: which tokens of the owner are valid, and on which devices they are used.

pub mod model;

use super::change::Change;
use super::{Applied, Events, Feature, Features, Now};
use crate::features::request::{propose, reply, requests};
use crate::ids::Timestamp;
use crate::lazy_box::Empty;
use crate::message::access::{Access, Revocation};

requests! {
    /// Gets the logins and revoked tokens. The time of the reply does not tell whether a user exists.
    GetAccess {} -> Box<Access>, to User,
        |view| reply(Access::clone(&view.live()?.any()?.access).into());

    /// Revokes tokens, or locks the account. Ends the push subscriptions of the revoked logins.
    Revoke { revocation: Revocation } -> (), to User,
        |_| propose(Change::Revoke(revocation));
}

impl Empty for Access {
    const EMPTY: &'static Self = &Self::new();

    fn is_unused(&self) -> bool {
        self == Self::EMPTY
    }
}

impl Features {
    /// Tells the sessions about revoked logins, and ends their push subscriptions.
    pub(super) fn announce_revocation(&mut self, events: &mut dyn Events) {
        events.revoked(&self.access);
        self.subscriptions.retain_devices(|device| self.access.has_login(device));
        self.forget_unsubscribed();
    }
}

impl Feature for Access {
    type Call = Revocation;

    fn apply(
        all: &mut Features,
        revocation: Self::Call,
        now: Now,
        events: &mut dyn Events,
    ) -> Applied {
        if all.record_bot_lock(revocation) {
            all.access.revoke(revocation, now.wall);
            all.announce_revocation(events);
        }
        Ok(())
    }

    fn weight(&self) -> usize {
        Self::weight(self)
    }

    fn renew(&mut self, restored: Timestamp) {
        self.skip_lost(restored);
    }
}

#[cfg(test)]
mod tests {
    use crate::ids::{DeviceId, Epoch, Timestamp, UserId};
    use crate::mailbox::devices::DEVICES_MAX;
    use crate::mailbox::rules::{Effect, LARGE_GROUP, Mailbox, Now, Policy};
    use crate::message::Refusal;
    use crate::message::access::{Grant, LoginId};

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
