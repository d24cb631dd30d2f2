//! Push subscriptions: addresses at which the owner's browsers receive notifications (RFC 8030).
//!
//! A subscription is the JSON text of a browser. Only the sender of notifications reads it.
//!
//! A browser can report *looks*: at each push, its service worker announces all
//! unread conversations. The first report is stored with the subscription, so that the leader knows
//! which browsers need only some of their pushes (`shard/leader/push/backoff.rs`).

use serde::{Deserialize, Serialize};

use super::change::Change;
use super::{Applied, Events, Feature, Features, Now};
use crate::features::request::{propose, reply, requests};
use crate::ids::{DeviceId, Epoch, Number};
use crate::message::Refusal;

requests! {
    /// Replaces the push subscription of a device. `None` ends it.
    Subscribe { device: DeviceId, subscription: Option<Box<str>> } -> (), to User, |view| {
        // Browsers repeat this request at each login.
        let stored = view.features.and_then(|all| all.subscription(&device));
        match stored.is_some() && stored == subscription.as_deref() {
            true => reply(()),
            false => propose(Change::Subscribe { device, subscription }),
        }
    };

    /// Ends a push subscription that its push service does not know.
    EndSubscription { subscription: Box<str> } -> (), to User,
        |_| propose(Change::EndSubscription(subscription));

    /// Reports that a browser has announced the unread messages, up to an entry if that is known.
    ReportLook { device: DeviceId, upto: Option<(Epoch, Number)> } -> (), to User;
}

/// Push subscription of each device that has one.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct Subscriptions {
    texts: Vec<(DeviceId, Box<str>)>,
    /// Devices among these that have reported a look. Stored separately.
    #[serde(skip)]
    pub(super) looking: Vec<DeviceId>,
}

impl Subscriptions {
    /// Returns the devices that have a subscription.
    pub(crate) fn devices(&self) -> impl Iterator<Item = &DeviceId> {
        self.texts.iter().map(|(device, _)| device)
    }

    fn get(&self, device: &DeviceId) -> Option<&str> {
        self.texts.iter().find(|(of, _)| of == device).map(|(_, subscription)| &**subscription)
    }

    fn replace(&mut self, device: DeviceId, subscription: Option<Box<str>>) {
        // A browser that gets another device name keeps its subscription.
        self.texts.retain(|(of, known)| *of != device && Some(known) != subscription.as_ref());
        self.texts.reserve_exact(1);
        self.texts.extend(subscription.map(|subscription| (device, subscription)));
        self.forget_looks();
    }

    fn end(&mut self, subscription: &str) {
        self.texts.retain(|(_, known)| **known != *subscription);
        self.forget_looks();
    }

    /// Ends the subscriptions of all devices that do not match.
    pub(crate) fn retain_devices(&mut self, matches: impl Fn(&DeviceId) -> bool) {
        self.texts.retain(|(device, _)| matches(device));
        self.forget_looks();
    }

    /// Forgets the looks of the devices without a subscription.
    fn forget_looks(&mut self) {
        self.looking.retain(|device| self.texts.iter().any(|(of, _)| of == device));
    }
}

impl Features {
    /// Returns the push subscription of a device.
    pub(crate) fn subscription(&self, device: &DeviceId) -> Option<&str> {
        self.subscriptions.get(device)
    }

    /// Returns whether any device has a push subscription.
    pub(crate) const fn has_subscriptions(&self) -> bool {
        !self.subscriptions.texts.is_empty()
    }

    /// Replaces the push subscription of a device. `None` ends it.
    pub(crate) fn subscribe(
        &mut self,
        device: DeviceId,
        subscription: Option<Box<str>>,
    ) -> Result<(), Refusal> {
        if self.devices.get(&device).is_none() && !self.dormant.has(&device) {
            return Err(Refusal::NotFound);
        }
        self.subscriptions.replace(device, subscription);
        self.forget_unsubscribed();
        Ok(())
    }

    /// Returns the subscribed devices that have reported a look.
    pub(crate) fn looking_browsers(&self) -> &[DeviceId] {
        &self.subscriptions.looking
    }

    /// Records that a subscribed device reports its looks.
    pub(crate) fn add_looking_browser(&mut self, device: DeviceId) {
        if self.subscription(&device).is_some() && !self.looking_browsers().contains(&device) {
            self.subscriptions.looking.reserve_exact(1);
            self.subscriptions.looking.push(device);
        }
    }

    /// Ends a subscription that its push service does not know. A newer one stays.
    pub(super) fn end_subscription(&mut self, subscription: &str) {
        self.subscriptions.end(subscription);
        self.forget_unsubscribed();
    }
}

impl Feature for Subscriptions {
    type Call = (DeviceId, Option<Box<str>>);

    fn apply(
        all: &mut Features,
        (device, subscription): Self::Call,
        _: Now,
        _: &mut dyn Events,
    ) -> Applied {
        all.subscribe(device, subscription)
    }

    fn weight(&self) -> usize {
        let texts = self.texts.iter().map(|(_, subscription)| subscription.len());
        texts.sum::<usize>()
            + self.texts.capacity() * size_of::<(DeviceId, Box<str>)>()
            + size_of_val(self.looking.as_slice())
    }
}

#[cfg(test)]
mod tests {
    use crate::ids::{DeviceId, Epoch, Timestamp, UserId};
    use crate::level::NEWEST;
    use crate::mailbox::checkpoint::{self, CheckpointIndex, Loader};
    use crate::mailbox::rules::{LARGE_GROUP, Mailbox, Now, Policy};
    use crate::message::Refusal;
    use crate::message::access::{Grant, LoginId, Revocation};

    const NOW: Now = Now {
        level: NEWEST,
        wall: Timestamp(1),
        cautious: Timestamp(1),
        policy: Policy { expiry: std::time::Duration::MAX, history: std::time::Duration::MAX },
        large: LARGE_GROUP,
    };

    fn device(name: &str) -> DeviceId {
        DeviceId::parse(name).unwrap()
    }

    /// Returns the mailbox of a user with three devices, each with its login and subscription.
    fn mailbox() -> Mailbox {
        let mut mailbox = Mailbox::new(UserId::parse("ann").unwrap(), Epoch(1));
        for (name, id) in [("phone", 1), ("laptop", 2), ("tv", 3)] {
            let grant = Grant { login: LoginId(id), revocations: Some(0), ..Grant::default() };
            mailbox.log_in(&device(name), &grant, NOW, &mut Vec::new()).unwrap();
            mailbox.subscribe(device(name), Some(format!("of {name}").into())).unwrap();
        }
        mailbox
    }

    fn subscribed(mailbox: &Mailbox) -> Vec<&str> {
        mailbox.check();
        mailbox.features.subscriptions.devices().map(DeviceId::as_str).collect()
    }

    #[test]
    fn a_subscription_ends_with_its_device_and_its_login() {
        let mut mailbox = mailbox();
        assert_eq!(mailbox.subscription(&device("tv")), Some("of tv"));
        mailbox.remove_device(&device("tv"), NOW, &mut Vec::new()).unwrap();
        assert_eq!(subscribed(&mailbox), ["phone", "laptop"]);
        mailbox.revoke(Revocation::Login(LoginId(1)), NOW, &mut Vec::new());
        assert_eq!(subscribed(&mailbox), ["laptop"]);
        mailbox.revoke(Revocation::All { except: Some(LoginId(2)) }, NOW, &mut Vec::new());
        assert_eq!(subscribed(&mailbox), ["laptop"]);
        mailbox.revoke(Revocation::Lock, NOW, &mut Vec::new());
        assert_eq!(subscribed(&mailbox), [""; 0]);
    }

    #[test]
    fn a_browser_has_one_subscription() {
        let mut mailbox = mailbox();
        assert_eq!(mailbox.subscribe(device("pc"), None), Err(Refusal::NotFound));
        mailbox.subscribe(device("tv"), Some("of phone".into())).unwrap();
        assert_eq!(subscribed(&mailbox), ["laptop", "tv"], "the phone is called tv");
        mailbox.subscribe(device("laptop"), None).unwrap();
        assert_eq!(subscribed(&mailbox), ["tv"]);
        mailbox.features.end_subscription("of tv");
        assert_eq!(subscribed(&mailbox), ["tv"], "an older subscription has ended");
        mailbox.features.end_subscription("of phone");
        assert_eq!(subscribed(&mailbox), [""; 0]);
    }

    #[test]
    fn a_browser_counts_as_looking_as_long_as_it_has_a_subscription() {
        let mut mailbox = mailbox();
        for name in ["phone", "phone", "laptop", "tv", "unknown"] {
            mailbox.features.add_looking_browser(device(name));
        }
        mailbox.subscribe(device("phone"), Some("renewed".into())).unwrap();
        assert_eq!(mailbox.looking_browsers(), ["phone", "laptop", "tv"].map(device));
        mailbox.subscribe(device("phone"), None).unwrap();
        mailbox.features.end_subscription("of laptop");
        mailbox.remove_device(&device("tv"), NOW, &mut Vec::new()).unwrap();
        assert_eq!(mailbox.looking_browsers(), []);
    }

    #[test]
    fn a_checkpoint_has_the_subscriptions() {
        let mut looking = mailbox();
        looking.features.add_looking_browser(device("tv"));
        for mut mailbox in
            [mailbox(), looking, Mailbox::new(UserId::parse("ann").unwrap(), Epoch(1))]
        {
            let changes = checkpoint::save(&mut mailbox, &mut CheckpointIndex::default(), NEWEST);
            let head: Vec<_> =
                changes.puts.iter().filter(|(key, _)| checkpoint::head_of(key).is_some()).collect();
            let chunks: Vec<_> = head.into_iter().map(|(_, value)| value.clone()).collect();
            let loader = Loader::new(mailbox.features.owner.clone(), &chunks).unwrap();
            let runs = loader.keys().iter().map(|_| Vec::new()).collect::<Vec<_>>();
            let (restored, _) = loader.finish(&runs).unwrap();
            assert_eq!(restored.features.subscriptions, mailbox.features.subscriptions);
            assert_eq!(checkpoint::digest(&restored), checkpoint::digest(&mailbox));
        }
    }
}
