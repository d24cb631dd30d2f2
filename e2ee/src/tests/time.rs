//! Time: devices whose clocks are wrong, and people who are away for a year.
//!
//! `World::now` is the cluster's time. The clock of the system, which openmls reads, is the wrong one
//! here.

use std::time::Duration;

use super::earlier_messages::work;
use super::{DAY, HOUR, World, text};
use crate::rules::{Outgoing, Refusal, Sealed};

const HI: Outgoing<'_> =
    Outgoing { cid: "1", conv: "u:bob", members: &[], kind: "text", body: "hi", ttl: None };

/// Returns a cluster that stores long-lived packages, and the time of the system.
fn world() -> (World, Duration) {
    let world = World { takes_long: true, ..World::new() };
    let system = world.now + 40 * DAY;
    (world, system)
}

#[test]
fn a_first_message_arrives_although_the_clock_of_the_sender_is_wrong() {
    let (_, system) = world();
    for now in [system + 2 * HOUR, system + 100 * DAY, system - 3 * DAY, system - 100 * DAY] {
        let mut world = World { now, ..world().0 };
        let [mut ann, mut bob] = world.devices(["ann/a", "bob/b"]);
        let letter = world.send(&mut ann, "u:bob", &[], "are you there");
        assert_eq!(world.read(&mut bob, &letter), text("are you there"));
    }
}

#[test]
fn without_a_long_lived_package_the_refusal_names_the_wrong_clock() {
    let (_, system) = world();
    let mut world = World { now: system + 3 * DAY, ..World::new() };
    let [mut ann, mut bob] = world.devices(["ann/a", "bob/b"]);
    assert_eq!(world.seal(&mut ann, &HI), Err(Refusal::OwnClock));
    // An older client has made the same packages by its own clock.
    world.now = system;
    assert_eq!(world.seal(&mut ann, &HI), Err(Refusal::ForeignClock("bob".to_owned())));
    // After its update, it replaces them.
    world.upload(&mut bob);
    assert!(matches!(world.seal(&mut ann, &HI), Ok(Sealed::Encrypted { .. })));
}

#[test]
fn a_device_publishes_its_long_lived_package_when_the_cluster_can_store_one() {
    let mut world = World::new();
    let [mut bob] = world.devices(["bob/b"]);
    let long = |world: &World| world.packages.values().next().unwrap().long.clone();
    assert_eq!(long(&world), None);
    world.takes_long = true;
    world.upload(&mut bob);
    let first = long(&world).unwrap();
    world.upload(&mut bob);
    assert_eq!(long(&world), Some(first.clone()));
    world.now += 8 * DAY;
    world.upload(&mut bob);
    assert_ne!(long(&world).unwrap(), first);
}

#[test]
fn a_person_who_is_away_for_a_year_gets_messages_and_answers() {
    let (mut world, system) = world();
    world.now = system - 365 * DAY;
    let [mut ann, bob] = world.devices(["ann/a", "bob/b"]);
    world.now = system - 32 * DAY;
    world.upload(&mut ann);
    world.send(&mut ann, "u:bob", &[], "expires in the mailbox, with its invitation");
    world.now += 5 * DAY;
    let uninvited = world.send(&mut ann, "u:bob", &[], "in time");
    let party = world.send(&mut ann, "g:party", &["ann", "bob"], "a party for Bob");
    let invitation = world.invitations.last().unwrap().clone();

    world.now = system;
    let mut bob = bob.restarted();
    bob.delete_old(world.now);
    world.tell_chain(&mut bob, "bob");
    world.upload(&mut bob);
    let mut later = bob.clone();
    world.open_one(&mut bob, &invitation);
    assert_eq!(world.read_alone(&mut bob, &party), text("a party for Bob"));
    assert_eq!(world.read_alone(&mut bob, &uninvited), None);
    world.now += Duration::from_secs(2);
    let [request] = &work(&mut world, &mut bob, &[])[..] else { panic!("not one request") };
    world.read(&mut ann, request);
    let [answer] = &work(&mut world, &mut ann, &[])[..] else { panic!("not one answer") };
    let invitation_of_answer = world.invitations.last().unwrap().clone();
    world.open_one(&mut bob, &invitation_of_answer);
    world.open_one(&mut bob, answer);
    assert_eq!(world.read_alone(&mut bob, &uninvited), text("in time"));
    let thanks = world.send(&mut bob, "g:party", &["ann", "bob"], "I will come");
    assert_eq!(world.read(&mut ann, &thanks), text("I will come"));

    // The keys of the replaced long-lived package are deleted, after the log is read.
    later.delete_old(world.now + 31 * DAY);
    assert_eq!(world.read(&mut later.clone(), &party), text("a party for Bob"));
    later.caught_up(world.now + 31 * DAY);
    later.delete_old(world.now + 31 * DAY);
    assert_eq!(world.read(&mut later, &party), None);
}

#[test]
fn a_group_is_renewed_after_a_week_although_the_time_of_the_cluster_stands_still() {
    let (mut world, system) = world();
    let [mut ann, mut bob] = world.devices(["ann/a", "bob/b"]);
    world.send(&mut ann, "u:bob", &[], "first");
    for (days, invitations) in [(0_u32, 1), (6, 1), (8, 2)] {
        ann.retire_groups(system + days * DAY);
        let letter = world.send(&mut ann, "u:bob", &[], "next");
        assert_eq!(world.invitations.len(), invitations, "after {days} days");
        assert_eq!(world.read(&mut bob, &letter), text("next"));
    }
}
