//! Quiet repair: answers keep a presence hidden, and requests end.

use std::time::Duration;

use serde_json::json;

use super::earlier_messages::{asked, work};
use super::{DAY, DeliveredMessage, HOUR, World, text};
use crate::rules::{Rules, Task};

const SECOND: Duration = Duration::from_secs(1);
const CLUB: [&str; 3] = ["ann", "bob", "cy"];

/// Answers the need of the rules, as the client does.
fn tell_privacy(world: &World, rules: &mut Rules, blocked: &[&str], hidden_from: &[&str]) {
    let owned = |users: &[&str]| users.iter().map(|it| (*it).to_owned()).collect::<Vec<_>>();
    rules.learn_privacy(&owned(&CLUB), &owned(blocked), &owned(hidden_from), world.now);
}

/// Takes the due tasks of a device. Returns their conversations.
fn targets(world: &World, rules: &mut Rules) -> Vec<String> {
    let conv_of = |task| match task {
        Task::Send { conv, .. } => conv,
        other => panic!("unexpected task: {other:?}"),
    };
    std::iter::from_fn(|| rules.next_task(world.now)).map(conv_of).collect()
}

/// Returns a message of Ann to the club that Bob cannot read.
fn unreadable(world: &mut World, ann: &mut Rules, bob: &mut Rules) -> DeliveredMessage {
    let letter = world.send(ann, "g:club", &CLUB, "at eight");
    assert_eq!(world.read_alone(bob, &letter), None);
    world.now += 40 * SECOND;
    letter
}

/// Lets a device send its first four requests.
fn ask_first(world: &mut World, rules: &mut Rules) -> Vec<String> {
    let ask = |pause| {
        world.now += pause;
        targets(world, rules)
    };
    [Duration::ZERO, 60 * SECOND, 600 * SECOND, HOUR].into_iter().flat_map(ask).collect()
}

fn write(world: &mut World, rules: &mut Rules, conv: &str, members: &[&str], kind: &str) {
    let letter = world.post(rules, conv, members, kind, "hello");
    rules.placed(conv, &letter.mid);
}

#[test]
fn a_hidden_author_answers_after_her_next_message_in_that_group() {
    let mut world = World::new();
    let [mut ann, mut bob, _cy] = world.devices(["ann/a", "bob/b", "cy/c"]);
    let letter = unreadable(&mut world, &mut ann, &mut bob);
    world.now += HOUR;
    let [request] = &work(&mut world, &mut bob, &CLUB)[..] else { panic!("not one request") };
    assert!(world.read(&mut ann, request).is_some());
    assert_eq!(ann.privacy_need(world.now), Some(vec!["bob".to_owned()]));
    tell_privacy(&world, &mut ann, &[], &["bob"]);
    assert_eq!(ann.privacy_need(world.now), None);
    assert_eq!(targets(&world, &mut ann), [""; 0]);

    let mut ann = ann.restarted();
    tell_privacy(&world, &mut ann, &[], &["bob"]);
    for (conv, members, kind) in [
        ("g:other", &CLUB[..], "text"),
        ("g:club", &CLUB, ".timer"),
        ("g:club", &["ann", "cy"], "text"),
    ] {
        write(&mut world, &mut ann, conv, members, kind);
        assert_eq!(targets(&world, &mut ann), [""; 0], "{conv} {members:?} {kind}");
    }
    write(&mut world, &mut ann, "g:club", &CLUB, "text");
    let [answer] = &work(&mut world, &mut ann, &[])[..] else { panic!("not one answer") };
    assert!(world.read(&mut bob, answer).is_some());
    assert_eq!(world.read_alone(&mut bob, &letter), text("at eight"));
    assert!(!ann.holds_answers());
}

#[test]
fn a_block_stops_answers_and_requests() {
    let mut world = World::new();
    let [mut ann, mut bob, _cy] = world.devices(["ann/a", "bob/b", "cy/c"]);
    let letter = unreadable(&mut world, &mut ann, &mut bob);
    tell_privacy(&world, &mut bob, &["ann"], &[]);
    assert_eq!((targets(&world, &mut bob).len(), bob.next_task_at()), (0, None));
    bob.privacy_changed();
    assert_eq!(targets(&world, &mut bob), ["g:club"]);

    tell_privacy(&world, &mut ann, &["bob"], &[]);
    let wanted = json!({"mids": [letter.mid]});
    assert_eq!(asked(&mut world, &mut bob, "g:club", &CLUB, &wanted, &mut ann), [""; 0]);
    assert_eq!(ann.next_task_at(), None);
}

#[test]
fn a_member_keeps_no_request_for_the_message_of_another_one() {
    let mut world = World::new();
    let [mut ann, mut bob, mut cy] = world.devices(["ann/a", "bob/b", "cy/c"]);
    let letter = unreadable(&mut world, &mut ann, &mut bob);
    assert_eq!(world.read(&mut cy, &letter), text("at eight"));
    let [request] = &work(&mut world, &mut bob, &CLUB)[..] else { panic!("not one request") };
    assert!(world.read(&mut cy, request).is_some());
    assert_eq!(cy.next_task_at(), None);
}

#[test]
fn later_requests_go_to_the_author_unless_that_shows_a_presence() {
    let mut world = World::new();
    let [mut ann, mut bob, _cy] = world.devices(["ann/a", "bob/b", "cy/c"]);
    unreadable(&mut world, &mut ann, &mut bob);
    assert_eq!(ask_first(&mut world, &mut bob), ["g:club"; 4]);
    world.now += 30 * DAY;
    assert_eq!(targets(&world, &mut bob.clone()), ["u:ann"]);
    tell_privacy(&world, &mut bob, &[], &["ann"]);
    assert_eq!(targets(&world, &mut bob), ["g:club"]);
}

#[test]
fn a_hidden_user_asks_a_stranger_only_when_that_one_has_become_a_contact() {
    let mut world = World::new();
    let [mut ann, mut bob] = world.devices(["ann/a", "bob/b"]);
    let letter = world.post(&mut ann, "u:bob", &[], "text", "hello");
    assert_eq!(world.read_alone(&mut bob, &letter), None);
    world.now += HOUR;
    tell_privacy(&world, &mut bob, &[], &["ann"]);
    assert_eq!((targets(&world, &mut bob).len(), bob.next_task_at()), (0, None));
    bob.privacy_changed();
    assert_eq!(targets(&world, &mut bob), ["u:ann"]);
}

#[test]
fn only_a_message_after_the_pause_causes_a_request_and_all_requests_end() {
    let mut world = World::new();
    let [mut ann, mut bob, _cy] = world.devices(["ann/a", "bob/b", "cy/c"]);
    unreadable(&mut world, &mut ann, &mut bob);
    ask_first(&mut world, &mut bob);
    let mut hear = |world: &mut World, bob: &mut Rules, kind| {
        let letter = world.post(&mut ann, "u:bob", &[], kind, "{}");
        assert!(world.read(bob, &letter).is_some());
    };
    hear(&mut world, &mut bob, "text");
    world.now += DAY;
    hear(&mut world, &mut bob, ".missing");
    assert_eq!(targets(&world, &mut bob), [""; 0]);
    hear(&mut world, &mut bob, "text");
    assert_eq!(targets(&world, &mut bob), ["u:ann"]);

    let mut count = 0;
    for _ in 0..500 {
        world.now += DAY;
        bob.heard_at("ann", world.now);
        count += targets(&world, &mut bob).len();
    }
    assert_eq!((count, bob.next_task_at()), (11 + 12, None));
}

#[test]
fn no_device_asks_the_author_for_an_old_message_from_before_its_chain() {
    let mut world = World::new();
    let [mut ann, mut bob, _cy] = world.devices(["ann/a", "bob/b", "cy/c"]);
    let mut laptop = world.device("bob", "laptop", std::slice::from_mut(&mut bob));
    let [request] = &work(&mut world, &mut laptop, &[])[..] else { panic!("not one request") };
    assert!(world.read(&mut bob, request).is_some());
    let [answer] = &work(&mut world, &mut bob, &[])[..] else { panic!("not one answer") };
    assert!(world.read(&mut laptop, answer).is_some());

    // The id has the time 0.
    let letter = world.send(&mut ann, "g:club", &CLUB, "at eight");
    let letter = DeliveredMessage { mid: "0".repeat(26), ..letter };
    for device in [&mut bob, &mut laptop] {
        assert_eq!(world.read_alone(device, &letter), None);
        world.now += 40 * SECOND;
        assert_eq!(ask_first(&mut world, device), ["u:bob"; 4]);
        assert_eq!(device.next_task_at(), None);
    }
    // A returning device can have the message.
    let request = world.post(&mut laptop, "u:bob", &[], ".missing", r#"{"all":true}"#);
    assert!(world.read(&mut bob, &request).is_some());
    let task = bob.next_task(world.now);
    assert!(matches!(task, Some(Task::Send { kind: ".missing", conv, .. }) if conv == "u:bob"));
}
