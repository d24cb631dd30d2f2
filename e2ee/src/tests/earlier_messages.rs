//! Earlier messages: requests for unreadable ones, and the answers.

use std::time::Duration;

use serde_json::json;

use super::{DAY, DeliveredMessage, HOUR, World, text};
use crate::rules::{Outgoing, Readable, Rules, Sealed, Task, split_answer};

const SECOND: Duration = Duration::from_secs(1);

/// Carries out the tasks of a device that are due. Returns the sent messages.
pub(super) fn work(
    world: &mut World,
    rules: &mut Rules,
    members: &[&str],
) -> Vec<DeliveredMessage> {
    let mut sent = Vec::new();
    while let Some(task) = rules.next_task(world.now) {
        match task {
            Task::Send { conv, kind, body } => {
                sent.push(world.post(rules, &conv, members, kind, &body));
            }
            Task::SendFile { conv, lines } => {
                let file = world.store(lines.into_bytes());
                let body = json!({"file": {"id": file}}).to_string();
                sent.push(world.post(rules, &conv, members, ".earlier", &body));
            }
            Task::Load { mid, file } => {
                let file: serde_json::Value = serde_json::from_str(&file).unwrap();
                let lines = world.files[file["id"].as_str().unwrap()].clone();
                rules.learn_file(&mid, Some(std::str::from_utf8(&lines).unwrap()), world.now);
            }
        }
    }
    sent
}

/// Returns the tasks of a device as text, without carrying them out.
fn tasks(world: &World, rules: &Rules) -> Vec<String> {
    let mut rules = rules.clone();
    let tasks = std::iter::from_fn(|| rules.next_task(world.now));
    tasks.map(|task| format!("{task:?}")).collect()
}

/// Creates two users, one with a second device that no message reaches.
fn with_unreachable(world: &mut World) -> [Rules; 3] {
    let devices = world.devices(["ann/a", "bob/b", "bob/late"]);
    world.packages.remove(&("bob".to_owned(), "late".to_owned()));
    devices
}

#[test]
fn an_unreadable_message_becomes_readable() {
    let mut world = World::new();
    let [mut ann, mut bob, mut late] = with_unreachable(&mut world);
    work(&mut world, &mut late, &[]);
    let letter = world.send(&mut ann, "u:bob", &[], "hello");
    assert_eq!(world.read(&mut bob, &letter), text("hello"));
    world.now += 40 * SECOND;
    assert_eq!(world.read(&mut late, &letter), None);
    assert_eq!(tasks(&world, &late), [""; 0], "the device must collect messages first");
    assert_eq!(late.next_task_at(), Some(world.now + 2 * SECOND));

    // The device has key packages again, so that the answer can reach it.
    world.upload(&mut late);
    world.now += 2 * SECOND;
    let body = json!({"mids": [letter.mid]}).to_string();
    let task = Task::Send { conv: "u:ann".to_owned(), kind: ".missing", body };
    assert_eq!(late.clone().next_task(world.now), Some(task));
    let [request] = &work(&mut world, &mut late, &[])[..] else { panic!("not one request") };
    assert!(world.read(&mut ann, request).is_some());

    let message =
        json!({"mid": letter.mid, "kind": "text", "body": "hello", "conv": "u:ann", "from": "ann"});
    let body = json!({"messages": [message]}).to_string();
    let task = Task::Send { conv: "u:bob".to_owned(), kind: ".earlier", body };
    assert_eq!(ann.clone().next_task(world.now), Some(task));
    let [answer] = &work(&mut world, &mut ann, &[])[..] else { panic!("not one answer") };
    assert!(world.read(&mut late, answer).is_some());
    assert_eq!(late.take_readable().len(), 1);
    assert_eq!(world.read(&mut late.restarted(), &letter), text("hello"));
}

#[test]
fn a_device_that_lacks_the_keys_of_a_group_gets_new_ones() {
    let mut world = World::new();
    let [mut ann, mut eve, mut bob] = world.devices(["ann/a", "eve/e", "bob/b"]);
    let packages = world.packages.clone();
    let first = world.send(&mut eve, "u:bob", &[], "first");
    assert_eq!(world.read(&mut bob, &first), text("first"));
    // A node gives out the same package again, but the device has deleted its keys.
    world.packages = packages;
    let lost = world.send(&mut ann, "u:bob", &[], "lost");
    assert_eq!(world.read(&mut bob, &lost), None);
    world.now += 2 * SECOND;
    let [request] = &work(&mut world, &mut bob, &[])[..] else { panic!("not one request") };
    assert!(world.read(&mut ann, request).is_some());
    let [answer] = &work(&mut world, &mut ann, &[])[..] else { panic!("not one answer") };
    assert!(world.read(&mut bob, answer).is_some());
    assert_eq!(world.read(&mut bob, &lost), text("lost"));
    let next = world.send(&mut ann, "u:bob", &[], "next");
    assert_eq!(world.read(&mut bob, &next), text("next"), "needs no further request");
}

#[test]
fn a_new_device_gets_all_messages_of_its_user() {
    let mut world = World::new();
    let [mut ann, mut bob] = world.devices(["ann/a", "bob/b"]);
    let theirs = world.send(&mut ann, "u:bob", &[], "question");
    assert_eq!(world.read(&mut bob, &theirs), text("question"));
    let mine = world.send(&mut bob, "u:ann", &[], &"answer ".repeat(2_800));
    world.send(&mut bob, "u:ann", &[], &"more ".repeat(3_000));
    let erased = world.send(&mut ann, "u:bob", &[], "oops");
    assert_eq!(world.read(&mut bob, &erased), text("oops"));
    bob.forget(&erased.mid, world.now);

    let mut new = world.device("bob", "new", std::slice::from_mut(&mut bob));
    assert_eq!(world.read(&mut new, &theirs), None);
    let [request] = &work(&mut world, &mut new, &[])[..] else { panic!("not one request") };
    assert_eq!(world.read(&mut bob, request), text(r#"{"all":true}"#));
    assert!(world.read(&mut ann, request).is_none());
    let [answer] = &work(&mut world, &mut bob, &[])[..] else { panic!("not one answer") };
    assert_eq!(world.files.len(), 1, "long answers are in files");
    assert!(world.read(&mut new, answer).is_some());
    assert!(work(&mut world, &mut new, &[]).is_empty());
    let [Readable { mid, conv, from, kind, body }] = &new.take_readable()[..] else {
        panic!("the message on the screen did not change");
    };
    assert_eq!([mid, conv, from, kind, body], [&theirs.mid, "u:ann", "ann", "text", "question"]);
    let mut new = new.restarted();
    assert_eq!(world.read(&mut new, &theirs), text("question"));
    assert_eq!(world.read(&mut new, &mine), Some("answer ".repeat(2_800)));
    assert_eq!(world.read(&mut new, &erased), None);
    // Neither the device nor the others begin again.
    world.now += HOUR;
    assert_eq!(tasks(&world, &new).iter().filter(|task| task.contains("all")).count(), 0);
    assert!(tasks(&world, &bob).is_empty());
}

/// Sends a request, and returns the tasks of the asked device.
pub(super) fn asked(
    world: &mut World,
    asker: &mut Rules,
    conv: &str,
    members: &[&str],
    body: &serde_json::Value,
    asked: &mut Rules,
) -> Vec<String> {
    let request = world.post(asker, conv, members, ".missing", &body.to_string());
    assert!(world.read(asked, &request).is_some(), "the request is unreadable");
    let tasks = std::iter::from_fn(|| asked.next_task(world.now));
    tasks.map(|task| format!("{task:?}")).collect()
}

#[test]
fn strangers_get_nothing() {
    let mut world = World::new();
    let [mut ann, mut eve, _bob] = world.devices(["ann/a", "eve/e", "bob/b"]);
    let secret = world.send(&mut ann, "u:bob", &[], "secret");
    let own = world.send(&mut ann, "u:eve", &[], "for eve");
    let group = world.send(&mut ann, "g:nest", &["ann", "bob"], "for the nest");
    for wanted in [
        json!({"all": true}),
        json!({"mids": []}),
        json!({"mids": [secret.mid, group.mid]}),
        json!({"mids": (0..200).map(|n| n.to_string()).collect::<Vec<_>>()}),
        json!("all"),
    ] {
        let found = asked(&mut world, &mut eve, "u:ann", &[], &wanted, &mut ann);
        assert_eq!(found, [""; 0], "{wanted}");
    }
    let both = json!({"mids": [secret.mid, own.mid]});
    let found = asked(&mut world, &mut eve, "u:ann", &[], &both, &mut ann);
    assert!(found.len() == 1 && found[0].contains("for eve"), "{found:?}");
    assert!(!found[0].contains("secret"), "{found:?}");
}

#[test]
fn a_request_in_the_conversation_of_another_user_gets_nothing() {
    let mut world = World::new();
    let [mut ann, mut eve, _bob] = world.devices(["ann/a", "eve/e", "bob/b"]);
    let secret = world.send(&mut ann, "u:bob", &[], "secret");
    let hello = world.send(&mut eve, "u:ann", &[], "hello");
    assert_eq!(world.read(&mut ann, &hello), text("hello"));
    let wanted = json!({"mids": [secret.mid]}).to_string();
    let request = world.post(&mut eve, "u:ann", &[], ".missing", &wanted);
    world.open_in(&mut ann, "u:bob", &request);
    assert_eq!(tasks(&world, &ann), [""; 0]);

    // The store of an earlier version can have such a request.
    assert!(world.read(&mut ann, &request).is_some());
    let stored = serde_json::to_string(&ann).unwrap();
    let moved = stored.replace(r#""conv":"u:eve","user":"eve""#, r#""conv":"u:bob","user":"eve""#);
    assert_ne!(moved, stored);
    assert_eq!(tasks(&world, &serde_json::from_str(&moved).unwrap()), [""; 0]);
}

#[test]
fn new_keys_get_nothing_until_the_user_accepts_them() {
    let mut world = World::new();
    let [mut ann, _bob] = world.devices(["ann/a", "bob/b"]);
    let letter = world.send(&mut ann, "u:bob", &[], "secret");
    // Somebody with the password of bob begins a new chain.
    let mut spy = Rules::new("bob", "spy");
    world.tell_chain(&mut spy, "bob");
    world.chains.insert("bob".to_owned(), vec![spy.begin_chain().unwrap()]);
    world.tell_chain(&mut spy, "bob");
    world.upload(&mut spy);
    world.now += HOUR;
    let wanted = json!({"mids": [letter.mid]});
    let found = asked(&mut world, &mut spy, "u:ann", &[], &wanted, &mut ann);
    assert_eq!(found, [""; 0]);
    assert!(ann.next_task_at() > Some(world.now), "looks again and again");
    assert!(ann.accept_keys("bob", false));
    assert_eq!(tasks(&world, &ann).len(), 1);
}

#[test]
fn a_new_member_gets_no_message_from_before() {
    let mut world = World::new();
    let [mut ann, mut bob, mut eve] = world.devices(["ann/a", "bob/b", "eve/e"]);
    let before = world.send(&mut ann, "g:nest", &["ann", "bob"], "about eve");
    let members = ["ann", "bob", "eve"];
    let after = world.send(&mut ann, "g:nest", &members, "hello eve");
    let wanted = json!({"mids": [before.mid, after.mid]});
    let found = asked(&mut world, &mut eve, "g:nest", &members, &wanted, &mut ann);
    assert!(found.len() == 1 && found[0].contains("hello eve"), "{found:?}");
    assert!(!found[0].contains("about eve"), "{found:?}");
    // The answer goes only to the asking user.
    assert!(found[0].contains("u:eve"), "{found:?}");
    let found = asked(&mut world, &mut bob, "g:nest", &members, &wanted, &mut ann);
    assert!(found[0].contains("about eve"), "{found:?}");
    // Only the sender answers.
    assert_eq!(world.read(&mut bob, &after), text("hello eve"));
    let found = asked(&mut world, &mut eve, "g:nest", &members, &wanted, &mut bob);
    assert_eq!(found, [""; 0]);
}

#[test]
fn a_foreign_message_in_an_answer_is_ignored() {
    let mut world = World::new();
    let [mut ann, mut eve, mut bob] = world.devices(["ann/a", "eve/e", "bob/b"]);
    world.packages.remove(&("bob".to_owned(), "b".to_owned()));
    let mut phone = world.device("bob", "phone", std::slice::from_mut(&mut bob));
    let unreadable = world.send(&mut ann, "u:bob", &[], "from ann");
    assert_eq!(world.read(&mut bob, &unreadable), None);
    let answer = |body: &str| {
        let message = json!({"mid": unreadable.mid, "kind": "text", "body": body});
        json!({"messages": [message]}).to_string()
    };
    world.upload(&mut bob);
    let forged = world.post(&mut eve, "u:bob", &[], ".earlier", &answer("from eve"));
    assert!(world.read(&mut bob, &forged).is_some());
    assert_eq!(world.read(&mut bob, &unreadable), None);
    assert!(bob.take_readable().is_empty());

    // The user's own device can hand out everything.
    let right = world.post(&mut phone, "u:bob", &[], ".earlier", &answer("from ann"));
    assert!(world.read(&mut bob, &right).is_some());
    assert_eq!(bob.take_readable().len(), 1);
    assert_eq!(world.read(&mut bob, &unreadable), text("from ann"));
    let other = world.post(&mut phone, "u:bob", &[], ".earlier", &answer("changed"));
    assert!(world.read(&mut bob, &other).is_some());
    assert_eq!(world.read(&mut bob, &unreadable), text("from ann"), "a readable message changed");
}

#[test]
fn devices_answer_in_turn() {
    let mut world = World::new();
    let [mut first, mut second, mut eve] = world.devices(["ann/1", "ann/2", "eve/e"]);
    work(&mut world, &mut second, &[]);
    let letter = world.send(&mut first, "u:eve", &[], "hello");
    assert_eq!(world.read(&mut second, &letter), text("hello"));
    let wanted = json!({"mids": [letter.mid]}).to_string();
    let request = world.post(&mut eve, "u:ann", &[], ".missing", &wanted);
    for device in [&mut first, &mut second] {
        assert!(world.read(device, &request).is_some());
    }
    assert_eq!(tasks(&world, &second), [""; 0]);
    let mut alone = second.clone();
    let [answer] = &work(&mut world, &mut first, &[])[..] else { panic!("not one answer") };
    assert!(world.read(&mut second, answer).is_some());
    world.now += 3 * SECOND;
    assert_eq!(tasks(&world, &second), [""; 0], "both devices have answered");
    assert_eq!(work(&mut world, &mut alone, &[]).len(), 1, "the first device is offline");

    // Within half a minute, the same user gets the message only once.
    let again = |world: &mut World, eve: &mut Rules, first: &mut Rules| {
        asked(world, eve, "u:ann", &[], &json!({"mids": [letter.mid]}), first).len()
    };
    assert_eq!(again(&mut world, &mut eve, &mut first), 0);
    world.now += 30 * SECOND;
    assert_eq!(again(&mut world, &mut eve, &mut first), 1);
}

#[test]
fn after_four_requests_a_device_asks_when_the_author_is_heard_from() {
    let mut world = World::new();
    let [mut ann, _bob, mut late] = with_unreachable(&mut world);
    work(&mut world, &mut late, &[]);
    world.now += HOUR;
    let letters: Vec<DeliveredMessage> =
        (0..150).map(|n| world.send(&mut ann, "u:bob", &[], &n.to_string())).collect();
    for letter in &letters {
        assert_eq!(world.read(&mut late, letter), None);
    }
    world.now += 2 * SECOND;
    for pause in [60 * SECOND, 600 * SECOND, HOUR, HOUR] {
        assert_eq!(work(&mut world, &mut late, &[]).len(), 2, "at most 100 in one request");
        world.now += pause - SECOND;
        assert_eq!(tasks(&world, &late), [""; 0], "asks too early");
        world.now += SECOND;
    }
    assert_eq!(tasks(&world, &late), [""; 0]);
    assert_eq!(late.next_task_at(), Some(world.now - HOUR + 30 * DAY));

    let ask = |late: &mut Rules, now| std::iter::from_fn(|| late.next_task(now)).count();
    for hours in [2, 4, 8, 16, 24, 24] {
        late.heard_from("eve");
        assert_eq!(ask(&mut late, world.now), 0);
        late.heard_from("ann");
        assert_eq!(ask(&mut late, world.now), 2);
        let mut heard = late.clone();
        heard.heard_from("ann");
        world.now += hours * HOUR;
        assert_eq!(heard.next_task_at(), Some(world.now));
    }
    world.now += 60 * DAY;
    late.delete_old(world.now);
    assert_eq!(ask(&mut late, world.now), 2, "an unfetched request has expired");
}

#[test]
fn a_disappeared_message_is_not_handed_out() {
    let mut world = World::new();
    let [mut ann, mut bob] = world.devices(["ann/a", "bob/b"]);
    let (conv, kind, body) = ("u:bob", "text", "burn this");
    let outgoing = Outgoing { cid: "1", conv, members: &[], kind, body, ttl: Some(HOUR) };
    assert!(matches!(world.seal(&mut ann, &outgoing), Ok(Sealed::Encrypted { .. })));
    ann.accepted("1", "burnt");
    let wanted = json!({"mids": ["burnt"]});
    assert_eq!(asked(&mut world, &mut bob, "u:ann", &[], &wanted, &mut ann.clone()).len(), 1);
    world.now += HOUR + SECOND;
    assert_eq!(asked(&mut world, &mut bob, "u:ann", &[], &wanted, &mut ann), [""; 0]);
}

#[test]
fn a_long_answer_needs_no_file() {
    let line = |n: usize, length| json!({"mid": n.to_string(), "kind": "text", "body": "\"".repeat(length)});
    let lines: Vec<String> = (0..40).map(|n| line(n, 1_000).to_string()).collect();
    let with_long = [lines.clone(), vec![line(40, 30_000).to_string()]].concat();
    let parts = split_answer(&with_long.join("\n"));
    assert!(parts.len() > 1 && parts.iter().all(|part| part.len() < 20 * 1_024));
    let messages = parts.iter().flat_map(|part| {
        let answer: serde_json::Value = serde_json::from_str(part).unwrap();
        answer["messages"].as_array().unwrap().clone()
    });
    let texts: Vec<String> = messages.map(|message| message.to_string()).collect();
    assert!(texts.iter().eq(lines.iter().rev()), "all messages, the newest first");
}
