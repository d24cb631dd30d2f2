//! Groups: members that come and go, concurrent generations, and large groups.

use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed};

use super::{DeliveredMessage, HOUR, World, text};
use crate::body::Body;
use crate::rules::Rules;

#[test]
fn a_removed_member_reads_nothing_new() {
    let mut world = World::new();
    let [mut ann, mut bob, mut eve] = world.devices(["ann/a", "bob/b", "eve/e"]);
    let before = world.send(&mut ann, "g:nest", &["ann", "bob", "eve"], "all");
    assert_eq!(world.read(&mut eve, &before), text("all"));
    let after = world.send(&mut ann, "g:nest", &["ann", "bob"], "without eve");
    assert_eq!(world.read(&mut bob, &after), text("without eve"));
    assert_eq!(world.read(&mut eve, &after), None);
    // The other members continue with the new keys.
    let next = world.send(&mut bob, "g:nest", &["ann", "bob"], "fine");
    assert_eq!(next.invitations, after.invitations);
    assert_eq!(world.read(&mut ann, &next), text("fine"));
    assert_eq!(world.read(&mut eve, &next), None);
}

#[test]
fn a_removed_device_reads_nothing_new() {
    let mut world = World::new();
    let [mut ann, mut bob, mut stolen] = world.devices(["ann/a", "bob/b", "bob/stolen"]);
    let before = world.send(&mut ann, "u:bob", &[], "to both");
    assert_eq!(world.read(&mut stolen, &before), text("to both"));
    world.tell_chain(&mut bob, "bob");
    let removal = bob.remove_device("stolen").unwrap();
    world.chains.get_mut("bob").unwrap().push(removal);
    world.now += HOUR;
    let after = world.send(&mut ann, "u:bob", &[], "to one");
    assert_eq!(world.read(&mut bob, &after), text("to one"));
    assert_eq!(world.read(&mut stolen, &after), None);
}

#[test]
fn concurrent_generations_are_readable_and_end_in_one() {
    let mut world = World::new();
    let names = ["ann/a", "ann/b", "bob/c", "eve/d"];
    let mut devices = world.devices(names);
    let members = ["ann", "bob", "eve"];
    // No device has seen the message of another one yet.
    let letters: Vec<DeliveredMessage> = devices
        .iter_mut()
        .map(|device| {
            let name = device.device().to_owned();
            world.send(device, "g:nest", &members, &name)
        })
        .collect();
    assert_eq!(world.invitations.len(), 4);
    for device in &mut devices {
        for letter in &letters {
            assert!(world.read(device, letter).is_some());
        }
    }
    let next: Vec<String> = devices
        .iter_mut()
        .map(|device| {
            let letter = world.send(device, "g:nest", &members, "next");
            assert_eq!(letter.invitations, 4, "creates a further generation");
            Body::parse(&letter.body).unwrap().group().unwrap()
        })
        .collect();
    assert!(next.iter().all(|id| *id == next[0]), "{next:?}");
}

#[test]
fn a_device_without_key_packages_is_tried_again_after_an_hour() {
    let mut world = World::new();
    let [mut ann, mut bob, mut slow] = world.devices(["ann/a", "bob/b", "bob/slow"]);
    let name = ("bob".to_owned(), "slow".to_owned());
    let packages = world.packages.remove(&name).unwrap();
    let first = world.send(&mut ann, "u:bob", &[], "1");
    assert_eq!(world.read(&mut bob, &first), text("1"));
    assert_eq!(world.read(&mut slow, &first), None);
    // While it has none, the others keep their group.
    world.now += HOUR;
    assert_eq!(world.send(&mut ann, "u:bob", &[], "still one").invitations, 1);
    world.packages.insert(name, packages);
    let second = world.send(&mut ann, "u:bob", &[], "2");
    assert_eq!(second.invitations, 1, "tried again too early");
    world.now += HOUR;
    let third = world.send(&mut ann, "u:bob", &[], "3");
    assert_eq!(world.read(&mut slow, &third), text("3"));
}

/// Step of a random conversation in a group.
#[derive(Debug, Clone)]
enum Step {
    /// A device sends a message.
    Send(usize),
    /// A device reads everything that has arrived.
    Read(usize),
    /// A device restarts with the state of its store.
    Restart(usize),
    /// A user leaves the group or comes back.
    Toggle(usize),
    /// Time passes.
    Wait(u32),
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        4 => (0..4_usize).prop_map(Step::Send),
        3 => (0..4_usize).prop_map(Step::Read),
        1 => (0..4_usize).prop_map(Step::Restart),
        1 => (0..3_usize).prop_map(Step::Toggle),
        1 => (1..20_u32).prop_map(Step::Wait),
    ]
}

proptest! {
    #![proptest_config(Config { rng_seed: RngSeed::Fixed(1), ..Config::with_cases(8) })]

    #[test]
    fn exactly_the_members_read_each_message(steps in proptest::collection::vec(step(), 1..40)) {
        let mut world = World::new();
        let mut devices = world.devices(["ann/a", "ann/b", "bob/c", "eve/d"]);
        let users = ["ann", "bob", "eve"];
        let mut is_member = [true; 3];
        let mut sent: Vec<(DeliveredMessage, [bool; 3])> = Vec::new();
        for step in steps {
            let members: Vec<&str> =
                users.iter().zip(is_member).filter(|(_, is)| *is).map(|(user, _)| *user).collect();
            match step {
                Step::Send(index) if members.contains(&devices[index].user()) => {
                    let text = sent.len().to_string();
                    let letter = world.send(&mut devices[index], "g:nest", &members, &text);
                    sent.push((letter, is_member));
                }
                Step::Send(_) => {}
                Step::Read(index) => check(&mut world, &mut devices[index], &sent),
                Step::Restart(index) => devices[index] = devices[index].restarted(),
                Step::Toggle(user) => is_member[user] = !is_member[user],
                Step::Wait(hours) => world.now += HOUR * hours,
            }
            for device in &mut devices {
                world.upload(device);
            }
        }
        for device in &mut devices {
            check(&mut world, device, &sent);
        }
    }
}

/// Checks that a device can read exactly the messages that were sent to its user.
fn check(world: &mut World, device: &mut Rules, sent: &[(DeliveredMessage, [bool; 3])]) {
    let user = ["ann", "bob", "eve"].iter().position(|user| *user == device.user()).unwrap();
    for (number, (letter, members)) in sent.iter().enumerate() {
        let expected = members[user].then(|| number.to_string());
        assert_eq!(world.read(device, letter), expected, "message {number} on {}", device.device());
    }
}
