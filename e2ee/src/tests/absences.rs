//! Absences: deleted events, old copies of the keys, and answers by the record of a message.

use std::time::Duration;

use data_encoding::{BASE64, HEXLOWER};
use serde_json::{Value, json};

use super::earlier_messages::{asked, work};
use super::{DAY, DeliveredMessage, HOUR, World, text};
use crate::keys::sha256;
use crate::{Incoming, Outgoing, Rules, SavedMessage, Sealed, Task};

fn incoming<'a>(letter: &'a DeliveredMessage, conv: &'a str, now: Duration) -> Incoming<'a> {
    let DeliveredMessage { mid, from, kind, body, at, .. } = letter;
    Incoming { mid, conv, from, kind, body, at: *at, ttl: None, received: now }
}

#[test]
fn skipped_events_are_a_gap_until_it_is_reported() {
    let (mut bob, now) = (Rules::new("bob", "b"), DAY);
    bob.delivery_starts("first", 5, now);
    bob.delivered(9);
    bob.delivery_starts("first", 9, now);
    assert_eq!(bob.gap_after(), None);
    bob.delivery_starts("first", 20, now);
    let mut bob = bob.restarted();
    bob.delivery_starts("first", 30, now);
    assert_eq!(bob.gap_after(), Some(9));
    bob.gap_reported();
    bob.delivery_starts("restored", 40, now);
    assert_eq!(bob.gap_after(), None);
}

#[test]
fn a_device_looks_for_an_invitation_only_after_skipped_events_and_only_once() {
    let mut world = World::new();
    let [mut ann, mut bob] = world.devices(["ann/a", "bob/b"]);
    bob.delivery_starts("first", 0, world.now);
    let letter = world.send(&mut ann, "u:bob", &[], "hello");
    world.send(&mut ann, "g:G", &["ann", "bob"], "elsewhere");
    let message = incoming(&letter, "u:ann", world.now);
    assert_eq!(bob.lacks_invitation(&message), None);

    bob.delivery_starts("first", 1, world.now);
    // The program ends before it has read the log, and the next delivery skips nothing.
    let mut bob = bob.restarted();
    bob.delivery_starts("first", 1, world.now);
    let group = bob.lacks_invitation(&message).unwrap();
    let kept = world.invitations.clone();
    let selected =
        kept.iter().map(|it| Rules::group_of_invitation(&it.body).as_ref() == Some(&group));
    assert_eq!(selected.collect::<Vec<_>>(), [true, false]);

    assert_eq!(bob.lacks_invitation(&Incoming { at: world.now + 8 * DAY, ..message }), None);

    let mut in_vain = bob.clone();
    in_vain.searched_invitations(&group, world.now);
    assert_eq!(in_vain.restarted().lacks_invitation(&message), None);
    world.open_one(&mut bob, &kept[0]);
    assert_eq!(bob.lacks_invitation(&message), None);
    assert_eq!(world.read_alone(&mut bob, &letter), text("hello"));
}

#[test]
fn an_old_copy_of_the_keys_notices_later_packages() {
    let mut world = World::new();
    let [mut ann, mut bob] = world.devices(["ann/a", "bob/b"]);
    world.send(&mut bob, "u:ann", &[], "first");
    let mut copy = bob.restarted();
    let used = world.send(&mut bob, "u:ann", &[], "with the next key");
    world.read(&mut ann, &used).unwrap();
    let upload = bob.packages(0, true, world.now).unwrap().unwrap();
    let digest = |it: &String| HEXLOWER.encode(&sha256(&BASE64.decode(it.as_bytes()).unwrap()));
    let digests: Vec<String> = upload.single.iter().chain([&upload.last]).map(digest).collect();
    assert!(bob.check_published(&digests));
    assert!(!copy.check_published(&digests));
    let letter = world.send(&mut copy, "u:ann", &[], "with new keys");
    assert_eq!(world.read(&mut ann, &letter), text("with new keys"));
}

#[test]
fn an_unreadable_edit_is_requested_with_its_target() {
    let mut world = World::new();
    let [mut ann, mut bob] = world.devices(["ann/a", "bob/b"]);
    let edit = world.post(&mut ann, "u:bob", &[], ".edit", "hello");
    assert_eq!(world.read_alone(&mut bob, &edit), None);
    let message = incoming(&edit, "u:ann", world.now);
    assert!(!bob.ask_for_silent(&message, None, world.now));
    assert!(bob.ask_for_silent(&message, Some("first"), world.now));
    let body = json!({"mids": [edit.mid], "places": {&edit.mid: {"target": "first"}}}).to_string();
    let request = Task::Send { conv: "u:ann".to_owned(), kind: ".missing", body };
    assert_eq!(bob.clone().next_task(world.now + HOUR), Some(request));
    bob.forget("first", world.now);
    assert!(!bob.is_awaited(&edit.mid));
}

#[test]
fn an_unreadable_silent_message_is_requested_once_and_only_a_change_counts() {
    let mut world = World::new();
    let [mut ann, mut bob] = world.devices(["ann/a", "bob/b"]);
    let timer = r#"{"ttl_s":60}"#;
    for (kind, body) in [(".timer", timer), (".press", "{}")] {
        let letter = world.post(&mut ann, "u:bob", &[], kind, body);
        assert_eq!(world.read_alone(&mut bob, &letter), None);
        bob.ask_once(&incoming(&letter, "u:ann", world.now), world.now);
    }
    world.now += HOUR;
    let [request] = &work(&mut world, &mut bob, &[])[..] else { panic!("not one request") };
    let mut later = bob.clone().restarted();
    world.tell_chain(&mut later, "bob");
    let newer = Incoming { mid: "new", from: "ann", ..incoming(request, "u:ann", world.now) };
    later.ask_once(&newer, world.now);
    assert_eq!(later.next_task(world.now + 20 * DAY), None);

    world.read(&mut ann, request).unwrap();
    let [answer] = &work(&mut world, &mut ann, &[])[..] else { panic!("not one answer") };
    world.read(&mut bob, answer).unwrap();
    let bodies: Vec<String> = bob.take_readable().into_iter().map(|it| it.body).collect();
    assert_eq!(bodies, [timer]);
}

/// Returns a new device of a user, with copies of these messages from another one.
fn with_copies(world: &mut World, old: &mut Rules, letters: &[(&str, &DeliveredMessage)]) -> Rules {
    let mut new = world.device("ann", "0", std::slice::from_mut(old));
    for (conv, letter) in letters {
        world.open_in(&mut new, conv, letter);
    }
    let [request] = &work(world, &mut new, &[])[..] else { panic!("not one request") };
    world.read(old, request).unwrap();
    let [answer] = &work(world, old, &[])[..] else { panic!("not one answer") };
    world.read(&mut new, answer).unwrap();
    let mut new = new.restarted();
    world.tell_chain(&mut new, "ann");
    new
}

#[test]
fn a_new_device_answers_by_the_records_of_an_older_one() {
    let mut world = World::new();
    let [mut ann, mut bob, mut eve] = world.devices(["ann/a", "bob/b", "eve/e"]);
    let direct = world.send(&mut ann, "u:bob", &[], "for bob");
    let group = world.send(&mut ann, "g:G", &["ann", "bob"], "before eve");
    let moved = world.send(&mut ann, "u:bob", &[], "moved");
    let letters = [("u:bob", &direct), ("g:G", &group), ("u:eve", &moved)];
    let mut new = with_copies(&mut world, &mut ann, &letters);
    let wanted = json!({"mids": [direct.mid, group.mid, moved.mid], "after": 1, "except": []});
    assert_eq!(asked(&mut world, &mut eve, "u:ann", &[], &wanted, &mut new), [""; 0]);
    let [answer] = &asked(&mut world, &mut bob, "u:ann", &[], &wanted, &mut new)[..] else {
        panic!("not one answer")
    };
    assert!(answer.contains("for bob") && answer.contains("before eve"), "{answer}");
    assert!(!answer.contains("audience"), "{answer}");
}

#[test]
fn only_the_recorded_chain_gets_a_message_after_30_days() {
    let mut world = World::new();
    let [mut ann, mut bob] = world.devices(["ann/a", "bob/b"]);
    let letter = world.send(&mut ann, "u:bob", &[], "old");
    world.now += 20 * DAY;
    let mut new = with_copies(&mut world, &mut ann, &[("u:bob", &letter)]);
    world.now += 11 * DAY;
    let wanted = json!({"mids": [letter.mid]});
    assert_eq!(asked(&mut world, &mut bob, "u:ann", &[], &wanted, &mut new.clone()).len(), 1);

    let mut other = world.start_over("bob", "other");
    world.tell_chain(&mut new, "bob");
    new.accept_keys("bob", false);
    assert_eq!(asked(&mut world, &mut other, "u:ann", &[], &wanted, &mut new), [""; 0]);
}

#[test]
fn a_fork_is_not_the_recorded_chain() {
    let mut world = World::new();
    let [mut ann, bob, mut thief] = world.devices(["ann/a", "bob/b", "bob/stolen"]);
    let fork = [world.chains["bob"].clone(), vec![thief.remove_device("b").unwrap()]].concat();
    world.chains.get_mut("bob").unwrap().push(bob.remove_device("stolen").unwrap());
    let letter = world.send(&mut ann, "u:bob", &[], "after the removal");
    world.now += 20 * DAY;
    let mut new = with_copies(&mut world, &mut ann, &[("u:bob", &letter)]);
    world.chains.insert("bob".to_owned(), fork);
    world.tell_chain(&mut new, "bob");
    new.accept_keys("bob", false);
    let wanted = json!({"mids": [letter.mid]});
    assert_eq!(asked(&mut world, &mut thief, "u:ann", &[], &wanted, &mut new.clone()).len(), 1);
    world.now += 11 * DAY;
    assert_eq!(asked(&mut world, &mut thief, "u:ann", &[], &wanted, &mut new), [""; 0]);

    let mut restored = Rules::new("ann", "restored");
    restored.learn_records(&new.unsaved(&[], world.now).lines, true);
    let lines = restored.restarted().unsaved(&[], world.now).lines;
    assert!(lines.iter().any(|line| line["contact"] == "bob" && line["isFork"] == true));
}

#[test]
fn a_device_that_can_have_missed_an_erasure_hands_out_nothing() {
    let mut world = World::new();
    let [mut ann, mut bob] = world.devices(["ann/a", "bob/b"]);
    let outgoing =
        Outgoing { cid: "1", conv: "u:bob", members: &[], kind: "text", body: "old", ttl: None };
    world.seal(&mut ann, &outgoing).unwrap();
    let mid = "0".repeat(26);
    ann.accepted("1", &mid);
    let wanted = json!({"mids": [mid]});
    let mut answers =
        |ann: &Rules| asked(&mut world, &mut bob, "u:ann", &[], &wanted, &mut ann.clone()).len();
    ann.delivery_starts("first", 9, DAY);
    assert_eq!(answers(&ann), 0, "the log is not read");
    ann.caught_up(DAY);
    assert_eq!(answers(&ann), 1);
    ann.events_lost();
    assert_eq!(answers(&ann), 0);
}

#[test]
fn the_backup_has_the_audience_of_own_messages_and_none_from_a_content() {
    let mut world = World::new();
    let [mut ann, mut bob] = world.devices(["ann/a", "bob/b"]);
    let own = world.send(&mut ann, "u:bob", &[], "own");
    let outgoing =
        Outgoing { cid: "1", conv: "u:ann", members: &[], kind: "text", body: "bob", ttl: None };
    let Ok(Sealed::Encrypted { body, .. }) = world.seal(&mut bob, &outgoing) else { panic!() };
    let foreign = world.letter("bob", "u:ann", body);
    world.read(&mut ann, &foreign).unwrap();
    // An older version has kept this field of a content.
    let mut state = json!(ann);
    for kept in state["messages"].as_object_mut().unwrap().values_mut() {
        kept["unknown"] = json!({"audience": ["forged", 1]});
    }
    let mut ann: Rules = serde_json::from_value(state).unwrap();
    for (letter, body) in [(&own, "own"), (&foreign, "bob")] {
        let (mid, kind, body) = (letter.mid.clone(), "text".to_owned(), body.to_owned());
        ann.keep_message(SavedMessage { mid, kind, body, ..SavedMessage::default() }, world.now);
    }
    let lines = ann.unsaved(&[], world.now).lines;
    let chain = &crate::entry_hash(&world.chains["bob"][0])[..32];
    let id = &lines[0]["audience"][0];
    assert_eq!(lines[1]["audience"], Value::Null);
    assert_eq!(lines[2], json!({"audience": id, "conv": "u:bob", "readers": {"bob": chain}}));
}
