//! Tests of dormant devices: they outlast silence and restarts, and end with their subscriptions.

use super::*;
use crate::level::NEWEST;
use crate::message::access::{Grant, LoginId};

fn device(name: &str) -> DeviceId {
    DeviceId::parse(name).unwrap()
}

fn subscription(name: &str, text: Option<&str>) -> Change {
    Change::Subscribe { device: device(name), subscription: text.map(Into::into) }
}

fn login(name: &str, id: u64, revocations: u32) -> Change {
    let (login, revocations, label) = (LoginId(id), Some(revocations), Some("Firefox".into()));
    let grant = Box::new(Grant { login, revocations, label, ..Grant::default() });
    Change::LogIn { device: device(name), epoch: Epoch(1 << 80), grant }
}

fn logout(name: &str) -> Change {
    Change::LogOutDevice { device: device(name), by: None }
}

impl Shard {
    /// Creates a shard in which the subscribed phone of `u0` has been silent for 40 days.
    fn after_silence(level: u8) -> Self {
        let mut shard = Self::new(level, 1);
        shard.add_browser("phone", 1);
        shard.stay_silent(40);
        shard
    }

    fn add_browser(&mut self, name: &str, id: u64) {
        self.change("u0", login(name, id, 0));
        self.change("u0", subscription(name, Some(name)));
    }

    fn stay_silent(&mut self, days: u32) {
        self.pass(days * DAY);
        self.expire();
        self.restart();
    }

    fn owner(&mut self) -> &Mailbox {
        self.load(&user("u0"));
        self.state.mailbox(&user("u0")).unwrap()
    }

    fn dormant(&mut self) -> Vec<String> {
        self.owner().dormant_devices().map(|info| info.device.to_string()).collect()
    }
}

#[test]
fn a_new_leader_finds_the_message_for_a_device_that_was_silent_for_40_or_400_days() {
    let mut shard = Shard::after_silence(NEWEST);
    for days in [0, 360] {
        shard.stay_silent(days);
        assert_eq!(shard.state.unacknowledged_after(None).count(), 0);
        shard.send("u0", Extra::None);
        shard.restart();
        assert!(shard.state.unacknowledged_after(None).eq([&user("u0")]));
        assert_eq!(shard.dormant(), ["phone"]);
        assert_eq!(shard.owner().subscription(&phone()), Some("phone"));
        assert_eq!(shard.owner().devices(), []);
    }
}

#[test]
fn a_device_is_forgotten_without_a_subscription_and_below_level_5() {
    let mut unsubscribed = Shard::new(NEWEST, 1);
    unsubscribed.stay_silent(40);
    for mut shard in [unsubscribed, Shard::after_silence(4)] {
        assert_eq!(shard.dormant(), [""; 0]);
        assert_eq!(shard.owner().subscription(&phone()), None);
    }
}

#[test]
fn a_dormant_device_keeps_no_entry_in_the_log() {
    let mut shard = Shard::after_silence(NEWEST);
    shard
        .apply(DAY, vec![Command::Policy(Policy { history: Duration::ZERO, ..Policy::default() })]);
    shard.change("u0", login("laptop", 2, 0));
    shard.send("u0", Extra::None);
    shard.change("u0", Change::Acknowledge { device: device("laptop"), n: Number(1) });
    shard.stay_silent(1);
    assert_eq!(shard.owner().log().low(), Number(1));
    assert!(shard.owner().dormant_devices().all(|info| info.acked == Number(1)));
}

#[test]
fn a_returning_device_is_ordinary_and_keeps_its_subscription() {
    let mut shard = Shard::after_silence(NEWEST);
    shard.change("u0", login("phone", 2, 0));
    assert_eq!(shard.dormant(), [""; 0]);
    assert_eq!(shard.owner().devices().len(), 1);
    assert_eq!(shard.owner().subscription(&phone()), Some("phone"));
}

#[test]
fn a_dormant_device_ends_like_the_subscription_of_an_ordinary_one() {
    let ends = [
        logout("phone"),
        subscription("phone", None),
        subscription("laptop", Some("phone")),
        Change::EndSubscription("phone".into()),
        Change::Revoke(Revocation::Login(LoginId(1))),
        Change::Revoke(Revocation::All { except: Some(LoginId(2)) }),
        Change::Revoke(Revocation::Lock),
        Change::Erase,
    ];
    for end in ends {
        let mut shard = Shard::after_silence(NEWEST);
        shard.change("u0", login("laptop", 2, 0));
        shard.change("u0", Change::Revoke(Revocation::Login(LoginId(3))));
        assert_eq!(shard.dormant(), ["phone"], "another login has ended");
        shard.change("u0", end.clone());
        assert_eq!(shard.dormant(), [""; 0], "{end:?}");
        assert_eq!(shard.owner().subscription(&phone()), None, "{end:?}");
        assert_eq!(shard.owner().access().label(&phone()), None, "{end:?}");
    }
}

#[test]
fn a_dormant_device_can_be_removed_although_its_name_was_removed_before() {
    let mut shard = Shard::after_silence(NEWEST);
    shard.change("u0", logout("phone"));
    shard.change("u0", login("phone", 2, 9));
    shard.change("u0", subscription("phone", Some("phone")));
    shard.stay_silent(40);
    assert_eq!(shard.dormant(), ["phone"]);
    shard.change("u0", logout("phone"));
    assert_eq!(shard.dormant(), [""; 0]);
}

#[test]
fn the_ninth_dormant_device_replaces_the_one_that_was_silent_longest() {
    let mut shard = Shard::after_silence(NEWEST);
    let names: Vec<_> = (2..10).map(|id| format!("d{id}")).collect();
    names.iter().zip(2..).for_each(|(name, id)| shard.add_browser(name, id));
    assert_eq!(shard.owner().devices().len(), 8, "a dormant device takes no place");
    shard.stay_silent(40);
    assert_eq!(shard.dormant(), names);
    assert_eq!(shard.owner().subscription(&phone()), None);
    assert_eq!(shard.owner().access().label(&phone()), None);
}
