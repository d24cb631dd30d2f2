//! Bots: writers get no keys of a group, and an unattended device has a bounded state.

use std::time::Duration;

use data_encoding::BASE64URL_NOPAD;
use serde_json::json;

use super::earlier_messages::work;
use super::{World, text};
use crate::keys::sha256;
use crate::rules::{Opened, Outgoing, Refusal, Rules, Sealed, Task, Unreadable};

const WRITER: &str = "bot/writer-0123456789abcdef01234567";
const ALL: &[&str] = &["ann", "bob", "bot"];

#[test]
fn a_writer_reads_nothing_of_its_group_and_all_members_read_it() {
    let mut world = World::new();
    let [mut ann, mut bob, mut bot] = world.devices(["ann/a", "bob/b", WRITER]);
    let alert = world.send(&mut bot, "g:G", ALL, "alert");
    assert_eq!(world.read(&mut ann, &alert), text("alert"));
    assert_eq!(world.read(&mut bob, &alert), text("alert"));

    let secret = world.send(&mut ann, "g:G", ALL, "secret");
    assert_eq!(world.read(&mut bob, &secret), text("secret"));
    assert_eq!(world.read(&mut bot, &secret), None);
    let request = json!({"mids": [secret.mid]}).to_string();
    for conv in ["g:G", "u:ann"] {
        let request = world.post(&mut bot, conv, ALL, ".missing", &request);
        assert!(world.read(&mut ann, &request).is_some());
        assert_eq!(ann.next_task(world.now), None, "request in {conv}");
    }
    let direct = world.send(&mut ann, "u:bot", &[], "/status");
    assert_eq!(world.read(&mut bot, &direct), text("/status"));
}

#[test]
fn a_member_that_becomes_a_writer_gets_no_earlier_message() {
    let mut world = World::new();
    let [mut ann, _bob] = world.devices(["ann/a", "bob/b"]);
    ann.learn_encrypted("g:G");
    let secret = world.send(&mut ann, "g:G", ALL, "secret");
    let [mut bot] = world.devices([WRITER]);
    world.now += Duration::from_secs(1);
    let request = json!({"mids": [secret.mid]}).to_string();
    let request = world.post(&mut bot, "u:ann", &[], ".missing", &request);
    assert!(world.read(&mut ann, &request).is_some());
    assert_eq!(ann.next_task(world.now), None);

    // A node serves the chain of a reader, and the user accepts it.
    world.chains.remove("bot");
    world.packages.retain(|(user, _), _| user != "bot");
    let [mut reader] = world.devices(["bot/phone"]);
    world.tell_chain(&mut ann, "bot");
    assert!(ann.accept_keys("bot", false));
    let request = json!({"mids": [secret.mid]}).to_string();
    let request = world.post(&mut reader, "u:ann", &[], ".missing", &request);
    assert!(world.read(&mut ann, &request).is_some());
    assert_eq!(ann.next_task(world.now), None);
}

#[test]
fn a_writer_does_not_hide_that_no_other_person_can_read() {
    let mut world = World::new();
    let [mut ann, _bot] = world.devices(["ann/a", WRITER]);
    world.chains.insert("bob".to_owned(), world.chains["ann"].clone());
    let members = &["ann", "bob", "bot"].map(str::to_owned);
    let outgoing = Outgoing { cid: "1", conv: "g:G", members, kind: "text", body: "hi", ttl: None };
    assert!(matches!(world.seal(&mut ann, &outgoing), Err(Refusal::InvalidChain(..))));
}

#[test]
fn a_group_with_a_writer_is_encrypted_also_beside_a_member_without_keys() {
    let mut world = World::new();
    let [mut ann, mut bot] = world.devices(["ann/a", WRITER]);
    let secret = world.send(&mut ann, "g:G", ALL, "secret");
    assert_eq!(world.read(&mut bot, &secret), None);
}

#[test]
fn members_refuse_a_writer_in_the_common_stream() {
    let mut world = World::new();
    let [mut ann, mut bot] = world.devices(["ann/a", WRITER]);
    // A changed program signs its MLS group with the writer's key, and takes itself for a person.
    let honest = world.chains["bot"].clone();
    let mut state = json!(bot);
    (state["device"], state["trust"]) = (json!("plain"), json!({}));
    bot = serde_json::from_value(state).unwrap();
    bot.learn_chain("bot", &[], world.now).unwrap();
    world.chains.insert("bot".to_owned(), vec![bot.begin_chain().unwrap()]);
    world.tell_chain(&mut bot, "bot");
    let lure = world.send(&mut bot, "g:G", &["ann", "bot"], "lure");
    world.chains.insert("bot".to_owned(), honest);
    let invitation = world.invitations[0].clone();
    assert_eq!(world.open_one(&mut ann, &invitation), Opened::Unreadable(Unreadable::WrongSender));
    assert_eq!(world.read(&mut ann, &lure), None);
}

#[test]
fn a_writer_is_asked_directly_and_hands_out_all_fields() {
    let mut world = World::new();
    let [mut ann, mut bot] = world.devices(["ann/a", WRITER]);
    world.send(&mut bot, "g:G", &["ann", "bot"], "first");
    let members = ["ann".to_owned(), "bot".to_owned()];
    let outgoing = Outgoing {
        cid: "1",
        conv: "g:G",
        members: &members,
        kind: "text",
        body: "open?",
        ttl: None,
    };
    let fields = json!({"buttons": [[{"text": "Yes", "data": "y"}]], "mid": "forged"});
    let sealed = bot.seal_with(&outgoing, fields.as_object().unwrap(), world.now);
    let Ok(Sealed::Encrypted { body, .. }) = sealed else { panic!("{sealed:?}") };
    let letter = world.letter("bot", "g:G", body);
    bot.accepted("1", &letter.mid);

    assert_eq!(world.read_alone(&mut ann, &letter), None);
    world.now += Duration::from_secs(60);
    let [request] = &work(&mut world, &mut ann, &[])[..] else { panic!("not one request") };
    assert_eq!(request.to, "u:bot");
    // A program that starts later has no other device to wait for.
    world.now += Duration::from_secs(3_600);
    world.read(&mut bot, request);
    let Some(Task::Send { body, .. }) = bot.next_task(world.now) else { panic!("no answer") };
    let expected = json!({
        "mid": letter.mid, "kind": "text", "body": "open?", "buttons": fields["buttons"],
        "conv": "g:G", "from": "bot",
    });
    assert_eq!(
        serde_json::from_str::<serde_json::Value>(&body).unwrap(),
        json!({"messages": [expected]})
    );
}

#[test]
fn the_state_of_an_unattended_device_does_not_grow() {
    let mut world = World::new();
    let [_ann, mut bot] = world.devices(["ann/a", WRITER]);
    let mut state = json!(bot);
    world.send(&mut bot, "u:ann", &[], "first");
    let kept = json!(bot)["messages"].as_object().unwrap().values().next().unwrap().clone();
    for number in 0..600 {
        let mut copy = kept.clone();
        copy["mid"] = format!("{number:03}").into();
        state["messages"][format!("digest{}", 600 - number)] = copy;
    }
    let mut bot: Rules = serde_json::from_value(state).unwrap();
    (0..600).for_each(|number| bot.keep_erasure(&format!("erased{number}"), world.now));
    bot.trim();
    let state = json!(bot);
    let count = |part: &serde_json::Value| part.as_object().unwrap().len();
    assert_eq!([&state["messages"], &state["earlier"]["erased"]].map(count), [500, 500]);
    assert_eq!(state["messages"]["digest500"]["mid"], "100");
    assert!(!bot.has_unsaved());
}

#[test]
fn a_proof_marks_only_the_keys_that_it_names_and_their_return_is_no_consent() {
    let mut world = World::new();
    let [_ann, mut bot] = world.devices(["ann/a", WRITER]);
    bot.is_unattended = true;
    world.tell_chain(&mut bot, "ann");
    let proof =
        |entry: &str| BASE64URL_NOPAD.encode(&[&sha256(entry.as_bytes())[..16], &[7; 16]].concat());
    assert_eq!(bot.answer_proof("ann", &proof("another entry")), None);
    let real = world.chains.remove("ann").unwrap();
    assert!(bot.answer_proof("ann", &proof(&real[0])).is_some());
    assert!(bot.contact("ann").unwrap().unwrap().verified);

    world.devices(["ann/forged"]);
    world.tell_chain(&mut bot, "ann");
    bot.learn_chain("ann", &real, world.now).unwrap();
    assert!(bot.contact("ann").unwrap().unwrap().new_keys);
}
