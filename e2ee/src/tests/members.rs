//! Members: messages that are encrypted before a change of a group, and arrive after it.

use std::collections::BTreeSet;
use std::time::Duration;

use proptest::prelude::*;
use serde_json::json;

use super::earlier_messages::work;
use super::{DeliveredMessage, World};
use crate::rules::Rules;

const GROUP: &str = "g:group";
const USERS: [&str; 4] = ["ann", "bob", "cem", "dan"];

/// Group whose messages and changes reach its members in one order.
struct TestGroup {
    world: World,
    devices: [Rules; 4],
    members: BTreeSet<usize>,
    /// Number of invitations that were delivered.
    invitations: usize,
    /// Messages that each device has received.
    received: [Vec<DeliveredMessage>; 4],
}

impl TestGroup {
    /// Creates a group of the first two users.
    fn new() -> Self {
        let mut world = World::new();
        let devices = world.devices(["ann/a", "bob/b", "cem/c", "dan/d"]);
        Self {
            world,
            devices,
            members: [0, 1].into(),
            invitations: 0,
            received: Default::default(),
        }
    }

    fn names(&self) -> Vec<&'static str> {
        self.members.iter().map(|at| USERS[*at]).collect()
    }

    /// Encrypts a text for the present members.
    fn write(&mut self, at: usize) -> DeliveredMessage {
        let names = self.names();
        self.world.send(&mut self.devices[at], GROUP, &names, "text")
    }

    /// Adds a user, or removes a member.
    fn change(&mut self, at: usize) {
        let (users, now) = ([USERS[at].to_owned()], self.world.now);
        let is_added = self.members.insert(at);
        for device in self.members.iter().copied() {
            let tell = if is_added { Rules::joined } else { Rules::left };
            tell(&mut self.devices[device], GROUP, &users, now);
        }
        if !is_added {
            self.members.remove(&at);
        }
    }

    /// Delivers a message, and the invitations before it, to the present participants.
    fn deliver(&mut self, letter: &DeliveredMessage) {
        let invitations = self.world.invitations[self.invitations..].to_vec();
        self.invitations += invitations.len();
        for letter in invitations.iter().chain([letter]) {
            for (at, (device, user)) in self.devices.iter_mut().zip(USERS).enumerate() {
                let is_member = letter.to == GROUP && self.members.contains(&at);
                if letter.from == user {
                    device.placed(&letter.to, &letter.mid);
                } else if is_member || letter.to == format!("u:{user}") {
                    self.world.open_one(device, letter);
                    self.received[at].extend((letter.kind == "mls").then(|| letter.clone()));
                }
            }
        }
    }

    /// Lets all devices ask for unreadable messages, and answer.
    fn settle(&mut self) {
        for at in (0..USERS.len()).cycle().take(3 * USERS.len()) {
            self.world.now += Duration::from_secs(1);
            let names = self.names();
            for letter in work(&mut self.world, &mut self.devices[at], &names) {
                self.deliver(&letter);
            }
        }
    }

    fn can_read(&mut self, at: usize, letter: &DeliveredMessage) -> bool {
        self.world.read_alone(&mut self.devices[at], letter).is_some()
    }
}

#[test]
fn a_member_who_joins_before_a_message_arrives_gets_it_and_a_later_one_does_not() {
    let mut group = TestGroup::new();
    let letter = group.write(1);
    group.change(2);
    group.deliver(&letter);
    group.change(3);
    // The sender leaves, so the questions must reach it directly.
    group.change(1);
    assert!(!group.can_read(2, &letter));
    let body = json!({"mids": [letter.mid]}).to_string();
    let question = group.world.post(&mut group.devices[3], "u:bob", &[], ".missing", &body);
    group.deliver(&question);
    assert!(work(&mut group.world, &mut group.devices[1], &[]).is_empty(), "an answer to dan");
    group.settle();
    assert!(group.can_read(2, &letter));
}

#[test]
fn a_returning_member_gets_a_message_whose_sender_has_left() {
    for sender_leaves_first in [true, false] {
        let mut group = TestGroup::new();
        let letter = group.write(1);
        group.change(2);
        group.deliver(&letter);
        for leaving in if sender_leaves_first { [1, 2] } else { [2, 1] } {
            group.change(leaving);
        }
        group.change(2);
        group.devices[2] = group.devices[2].restarted();
        group.world.tell_chain(&mut group.devices[2], "cem");
        group.settle();
        assert!(group.can_read(2, &letter), "{sender_leaves_first}");
    }
}

#[test]
fn a_reader_without_a_recorded_chain_gets_nothing_if_another_device_can_have_declined() {
    for (has_restarted, has_phone) in [(false, true), (true, false), (true, true)] {
        let mut group = TestGroup::new();
        if has_phone {
            group.world.device("bob", "phone", &mut group.devices);
        }
        if has_restarted {
            group.devices[2] = group.world.start_over("cem", "new");
        }
        let letter = group.write(1);
        group.change(2);
        group.deliver(&letter);
        group.settle();
        let is_refused = has_restarted && has_phone;
        assert_eq!(group.can_read(2, &letter), !is_refused, "{has_restarted} {has_phone}");
    }
}

#[test]
fn a_node_that_repeats_an_old_message_gets_it_for_no_later_member() {
    let mut group = TestGroup::new();
    let letter = group.write(1);
    group.deliver(&letter);
    group.change(3);
    group.devices[1].placed(GROUP, &letter.mid);
    let body = json!({"mids": [letter.mid]}).to_string();
    let question = group.world.post(&mut group.devices[3], "u:bob", &[], ".missing", &body);
    group.deliver(&question);
    assert!(work(&mut group.world, &mut group.devices[1], &[]).is_empty(), "an answer to dan");
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(12))]

    /// In each step, a member encrypts a message. Others join or leave before it arrives.
    #[test]
    fn no_message_stays_unreadable_while_members_change(
        steps in prop::collection::vec((0_usize..4, prop::collection::vec(1_usize..4, 0..3)), 1..7),
    ) {
        let mut group = TestGroup::new();
        for (writer, changes) in steps {
            if !group.members.contains(&writer) {
                group.change(writer);
            }
            let letter = group.write(writer);
            changes.into_iter().for_each(|distance| group.change((writer + distance) % USERS.len()));
            group.deliver(&letter);
        }
        group.settle();
        for (at, letters) in group.received.clone().into_iter().enumerate() {
            for letter in letters {
                prop_assert!(group.can_read(at, &letter), "{} cannot read {letter:?}", USERS[at]);
            }
        }
    }
}
