//! Renewals: the number of key generations that requests, restores and joins cost.

use std::time::Duration;

use serde_json::json;

use super::earlier_messages::work;
use super::{DAY, DeliveredMessage, World, text};
use crate::body::Body;
use crate::rules::Rules;
use crate::streams::GroupName;

const CLUB: &str = "g:club";
const MEMBERS: [&str; 3] = ["ann", "bob", "cy"];
const MINUTE: Duration = Duration::from_secs(60);

fn start() -> (World, [Rules; 3]) {
    let mut world = World::new();
    let devices = world.devices(["ann/a", "bob/b", "cy/c"]);
    (world, devices)
}

fn generation(message: &DeliveredMessage) -> u64 {
    let id = Body::parse(&message.body).unwrap().group().unwrap();
    GroupName::parse(&id).unwrap().generation
}

/// Sends a text to the club a minute later.
fn write(world: &mut World, author: &mut Rules) -> DeliveredMessage {
    world.now += MINUTE;
    world.send(author, CLUB, &MEMBERS, "hello")
}

/// Delivers a request for a message to its author.
fn ask(world: &mut World, asker: &mut Rules, author: &mut Rules, message: &DeliveredMessage) {
    let (to, body) = (format!("u:{}", author.user()), json!({"mids": [message.mid]}).to_string());
    let request = world.post(asker, &to, &[], ".missing", &body);
    assert!(world.read(author, &request).is_some());
}

fn names(users: &[&str]) -> Vec<String> {
    users.iter().map(|user| (*user).to_owned()).collect()
}

#[test]
fn a_new_device_costs_one_generation_however_many_authors_answer() {
    let (mut world, [mut ann, mut bob, mut cy]) = start();
    let first = write(&mut world, &mut ann);
    world.read(&mut cy, &first);
    let second = write(&mut world, &mut cy);
    let mut phone = world.device("bob", "phone", std::slice::from_mut(&mut bob));
    assert_eq!(world.read(&mut phone, &second), None);
    let body = json!({"mids": [first.mid, second.mid]}).to_string();
    let request = world.post(&mut phone.restarted(), CLUB, &MEMBERS, ".missing", &body);
    assert_eq!(generation(&request), 2);
    for author in [&mut ann, &mut cy] {
        assert!(world.read(author, &request).is_some());
        assert_eq!(work(&mut world, author, &MEMBERS).len(), 1);
        assert_eq!(generation(&write(&mut world, author)), 2);
    }
}

#[test]
fn a_lost_generation_ends_only_after_the_answer_has_left() {
    let (mut world, [mut ann, mut bob, _]) = start();
    let lost = write(&mut world, &mut ann);
    world.invitations.clear();
    ask(&mut world, &mut bob, &mut ann, &lost);
    assert!(ann.next_task(world.now).is_some(), "this answer is never sent");
    assert_eq!(generation(&write(&mut world, &mut ann)), 1);

    ask(&mut world, &mut bob, &mut ann, &lost);
    work(&mut world, &mut ann, &[]);
    let next = write(&mut world, &mut ann);
    assert_eq!(world.read(&mut bob, &next), text("hello"));
    ask(&mut world, &mut bob, &mut ann, &lost);
    work(&mut world, &mut ann, &[]);
    assert_eq!(generation(&write(&mut world, &mut ann)), 2);
}

#[test]
fn requests_cost_a_group_two_generations_a_day() {
    let (mut world, [mut ann, mut bob, mut cy]) = start();
    let mut generations = Vec::new();
    for round in 0..7 {
        let [author, other] =
            if round % 2 == 0 { [&mut ann, &mut cy] } else { [&mut cy, &mut ann] };
        world.now += if round == 5 { DAY } else { Duration::ZERO };
        let asked = write(&mut world, author);
        ask(&mut world, &mut bob, author, &asked);
        assert_eq!(work(&mut world, author, &[]).len(), 1);
        let next = write(&mut world, author);
        world.read(other, &next);
        generations.push(generation(&next));
    }
    assert_eq!(generations, [2, 3, 3, 3, 3, 4, 5]);
}

#[test]
fn a_generation_from_the_new_log_outlives_a_restore() {
    let (mut world, [mut ann, _, mut cy]) = start();
    let before = write(&mut world, &mut ann);
    for device in [&mut ann, &mut cy] {
        device.learn_epoch("first");
        device.delivery_starts("first", 0, world.now);
        world.read(device, &before);
        device.delivery_starts("second", 0, world.now);
    }
    cy.learn_epoch("second");
    let after = write(&mut world, &mut cy);
    world.read(&mut ann, &after);
    ann.learn_epoch("second");
    assert_eq!([generation(&after), generation(&write(&mut world, &mut ann))], [2, 2]);
}

#[test]
fn an_addition_keeps_a_generation_that_came_after_it() {
    let (mut world, [mut ann, _, mut cy]) = start();
    let added_at = world.now;
    let first = write(&mut world, &mut ann);
    world.read(&mut cy, &first);
    cy.joined(CLUB, &names(&["bob"]), added_at);
    assert_eq!(generation(&write(&mut world, &mut cy)), 1);
}

#[test]
fn typing_begins_no_generation_while_users_keep_joining() {
    let (mut world, [mut ann, ..]) = start();
    let mut prepares = Vec::new();
    for (user, minutes) in [("x", 1), ("y", 1), ("z", 1), ("late", 5)] {
        world.now += minutes * MINUTE;
        ann.joined(CLUB, &names(&[user]), world.now);
        prepares.push(ann.prepare(CLUB, &names(&MEMBERS), world.now).unwrap().is_some());
    }
    assert_eq!(prepares, [true, true, false, true]);
}
