//! Erasures: the end of disappearing messages, and erasures from the user's other devices.

use std::time::Duration;

use serde_json::{Map, Value, json};

use super::earlier_messages::work;
use super::{DAY, HOUR, World};
use crate::rules::{Outgoing, Rules, SavedMessage, Sealed};

fn stores(rules: &Rules, text: &str) -> bool {
    json!(rules).to_string().contains(text)
}

fn erasure_lines(rules: &Rules) -> Vec<Value> {
    let lines = rules.unsaved(&[], Duration::ZERO).lines;
    lines.into_iter().filter(|line| line["erased"].is_string()).collect()
}

/// Sends a message with its envelope from Ann to Bob, as the client does. Returns its id.
fn send(world: &mut World, [ann, bob]: [&mut Rules; 2], message: Value) -> String {
    let message: SavedMessage = serde_json::from_value(message).unwrap();
    let mut fields = Map::new();
    message.add_envelope(&mut fields);
    let (cid, kind, body) = (&message.body, &message.kind, &message.body);
    let ttl = message.ttl_s.map(|seconds| Duration::from_secs(seconds.into()));
    let outgoing = Outgoing { cid, conv: "u:bob", members: &[], kind, body, ttl };
    // This message makes the group.
    world.send(ann, "u:bob", &[], "hello");
    let Ok(Sealed::Encrypted { body, .. }) = ann.seal_with(&outgoing, &fields, world.now) else {
        panic!("not encrypted");
    };
    let letter = world.letter("ann", "u:bob", body);
    ann.keep_outgoing(cid, message.clone(), world.now);
    ann.accepted(cid, &letter.mid);
    world.read(bob, &letter).unwrap();
    bob.keep_message(SavedMessage { mid: letter.mid.clone(), ..message }, world.now);
    letter.mid
}

#[test]
fn a_disappearing_message_ends_with_its_edit_without_an_event() {
    let mut world = World::new();
    let [mut ann, mut bob] = world.devices(["ann/a", "bob/b"]);
    for (body, ttl_s) in [("secret", Some(60)), ("lasting", None)] {
        let message = json!({"kind": "text", "body": body, "ttl_s": ttl_s});
        let mid = send(&mut world, [&mut ann, &mut bob], message);
        let edit = json!({"kind": ".edit", "body": format!("{body} edit"), "reply_to": mid});
        send(&mut world, [&mut ann, &mut bob], edit);
    }
    let mut bot = bob.clone();
    bot.trim();
    // Earlier releases have deleted the message, and kept its edit.
    let mut released = json!(bob);
    released["messages"].as_object_mut().unwrap().retain(|_, kept| kept["body"] != "secret");
    let mut released: Rules = serde_json::from_value(released).unwrap();
    for rules in [&mut ann, &mut bob, &mut bot] {
        rules.delete_old(world.now);
        assert!(stores(rules, "secret edit"));
    }
    world.now += HOUR;
    let mut laptop = world.device("bob", "laptop", std::slice::from_mut(&mut bob));
    for question in work(&mut world, &mut laptop, &[]) {
        world.open(&mut bob, &question);
    }
    let answer = format!("{:?}", bob.next_task(world.now + HOUR));
    assert!(!answer.contains("secret") && answer.contains("lasting edit"), "{answer}");
    for rules in [&mut ann, &mut bob, &mut bot, &mut released] {
        rules.delete_old(world.now);
        let texts = json!(rules)["messages"].to_string();
        assert!(!texts.contains("secret") && texts.contains("lasting edit"));
    }
}

#[test]
fn a_new_device_keeps_an_erasure_without_its_message_and_passes_it_on() {
    let mut world = World::new();
    let mut old = world.device("bob", "old", &mut []);
    let mid = "0".repeat(26);
    old.keep_erasure_in("u:ann", &mid, world.now);
    old.forget(&"1".repeat(26), world.now);
    let story = "2".repeat(26);
    old.skip_erasure(&story, world.now);
    old.keep_erasure_in("u:ann", &story, world.now);
    for name in ["second", "third"] {
        old.delete_old(world.now + 100 * DAY);
        world.upload(&mut old);
        let mut next = world.device("bob", name, std::slice::from_mut(&mut old));
        for question in work(&mut world, &mut next, &[]) {
            world.open(&mut old, &question);
        }
        world.now += Duration::from_secs(60);
        for answer in work(&mut world, &mut old, &[]) {
            world.open(&mut next, &answer);
        }
        assert_eq!(erasure_lines(&next), [json!({"erased": mid, "conv": "u:ann"})]);
        old = next;
    }
}

#[test]
fn only_a_device_of_the_user_can_tell_an_erasure() {
    let mut world = World::new();
    let [mut ann, mut bob, mut laptop] = world.devices(["ann/a", "bob/b", "bob/laptop"]);
    let mid = send(&mut world, [&mut ann, &mut bob], json!({"kind": "text", "body": "secret"}));
    let entry =
        |erased| json!({"mid": "x", "kind": ".extra", "body": "", "extra": {"erased": erased}});
    let lasting = entry(json!({"conv": "u:ann", "mid": mid}));
    let timed = entry(json!({"conv": "u:ann", "mid": "0".repeat(26), "ttl_s": 60}));
    let body = json!({"messages": [lasting, timed, entry(json!(7))]}).to_string();
    for (sender, stays) in [(&mut ann, true), (&mut laptop, false)] {
        let answer = world.post(sender, "u:bob", &[], ".earlier", &body);
        world.open(&mut bob, &answer);
        assert_eq!(stores(&bob, "\"secret\""), stays);
    }
    assert_eq!(erasure_lines(&bob), [json!({"erased": mid, "conv": "u:ann"})]);
}
