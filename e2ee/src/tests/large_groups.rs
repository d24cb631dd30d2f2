//! Large groups: invitations in files, and limits.
//!
//! With `ROOKERY_DEVICES=2048`, and in an optimised build, this measures the largest groups:
//!
//! ```text
//! ROOKERY_DEVICES=2048 cargo test --release -p rookery-e2ee large -- --nocapture
//! ```

use std::time::Instant;

use super::{DeliveredMessage, World, text};
use crate::rules::{GroupSize, Outgoing, Refusal, Rules, Sealed, SizeLimits, Unencrypted};
use crate::store::Store;

/// Number of devices for which an invitation is too long for a message.
const DEVICES: usize = 80;

/// Runs a step, and prints its time.
fn timed<T>(name: &str, step: impl FnOnce() -> T) -> T {
    #[expect(clippy::disallowed_methods, reason = "measures the time of the real machine")]
    let start = Instant::now();
    let result = step();
    eprintln!("{name}: {:.1} ms", start.elapsed().as_secs_f64() * 1_000.0);
    result
}

#[test]
fn a_large_group_changes_its_members() {
    let count = std::env::var("ROOKERY_DEVICES").ok().and_then(|count| count.parse().ok());
    let users: Vec<String> = (0..count.unwrap_or(DEVICES)).map(|n| format!("u{n:03}")).collect();
    let mut world = World::new();
    let mut devices: Vec<Rules> =
        users.iter().map(|user| world.device(user, "x", &mut [])).collect();
    let [admin, reader, removed, .., late] = &mut devices[..] else { panic!("too few devices") };
    let all: Vec<&str> = users.iter().map(String::as_str).collect();
    let before = &all[..all.len() - 1];

    admin.learn_encrypted("g:big");
    let first = timed("create the group", || world.send(admin, "g:big", before, "hello"));
    assert!(world.invitations[0].body.starts_with("file:"));
    assert!(world.invitations[0].body.len() < 1_024);
    eprintln!("invitation: {} bytes", world.files.values().map(Vec::len).sum::<usize>());
    let read = timed("join", || world.read(reader, &first));
    assert_eq!(read, text("hello"));
    assert_eq!(world.read(removed, &first), text("hello"));

    let second = timed("add a device", || world.send(admin, "g:big", &all, "welcome"));
    assert_eq!(world.read(late, &second), text("welcome"));
    assert_eq!(world.read(late, &first), None);
    assert_eq!(world.read(reader, &second), text("welcome"));

    let rest: Vec<&str> = all.iter().copied().filter(|user| *user != removed.user()).collect();
    let third = timed("remove a device", || world.send(admin, "g:big", &rest, "without u002"));
    assert_eq!(world.read(reader, &third), text("without u002"));
    assert_eq!(world.read(removed, &third), None);
    let fourth = timed("encrypt", || world.send(admin, "g:big", &rest, "as usual"));
    assert_eq!(timed("decrypt", || world.read(reader, &fourth)), text("as usual"));
    keeps_a_large_group(&mut world, admin, &rest, &fourth);
}

/// Stores a device in a large group, and measures the store.
fn keeps_a_large_group(
    world: &mut World,
    rules: &mut Rules,
    members: &[&str],
    read: &DeliveredMessage,
) {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("keys");
    let mut store = Store::open(&path, rules.user(), rules.device()).unwrap();
    timed("write the whole file", || store.change(|stored| stored.clone_from(rules)).unwrap());
    let file = || std::fs::metadata(&path).unwrap().len();
    let before = file();
    let members: Vec<String> = members.iter().map(|user| (*user).to_owned()).collect();
    let (conv, kind, body) = ("g:big", "text", "stored");
    let outgoing = Outgoing { cid: "stored", conv, members: &members, kind, body, ttl: None };
    let seal = |rules: &mut Rules| rules.seal(&outgoing, world.now);
    let sealed = timed("encrypt and store", || store.change(seal).unwrap());
    assert!(matches!(sealed, Ok(Sealed::Encrypted { .. })), "{sealed:?}");
    eprintln!("file: {before} bytes, and {} for the message", file() - before);
    assert!(file() - before < before / 2, "the whole state was written for one message");
    drop(store);
    let mut store = Store::open(&path, rules.user(), rules.device()).unwrap();
    assert_eq!(store.change(seal).unwrap(), sealed, "the message is lost after a restart");
    assert_eq!(store.change(|rules| world.read(rules, read)).unwrap(), text("as usual"));
}

#[test]
fn a_missing_file_makes_only_its_group_unreadable() {
    let mut world = World::new();
    let [mut ann, mut bob] = world.devices(["ann/a", "bob/b"]);
    world.send(&mut ann, "u:bob", &[], "hello");
    let invitation = world.invitations[0].clone();
    let (_, message) = invitation.body.split_once(' ').unwrap();
    let file = "f".repeat(32);
    for (body, content) in [
        (format!("file:{file} {message}"), None),
        (format!("file:{file} {message}"), Some(b"not a Welcome".to_vec())),
        (format!("file:../{file} {message}"), None),
    ] {
        world.files = content.map(|content| (file.clone(), content)).into_iter().collect();
        let damaged = DeliveredMessage { body, ..invitation.clone() };
        assert_eq!(world.read(&mut bob, &damaged), None);
    }
    assert_eq!(world.read(&mut bob, &invitation), text(""));
}

#[test]
fn a_large_group_is_encrypted_only_by_choice_and_up_to_the_limit() {
    let mut world = World::new();
    let [mut ann, mut bob, _, _] = world.devices(["ann/a", "bob/b", "bob/c", "cem/c"]);
    for device in [&mut ann, &mut bob] {
        device.size_limits = SizeLimits { usual: 2, large: 3 };
    }
    let members = ["ann", "bob", "cem"].map(str::to_owned);
    let (kind, body, too_many) = ("text", "hi", Unencrypted::TooManyDevices);
    let large = Outgoing { cid: "1", conv: "g:big", members: &members[..2], kind, body, ttl: None };
    assert_eq!(world.seal(&mut ann, &large), Ok(Sealed::Unencrypted(too_many.clone())));
    bob.never_clear_text = true;
    assert_eq!(world.seal(&mut bob, &large), Err(Refusal::ClearText(too_many.clone())));

    ann.learn_encrypted("g:big");
    let first = world.send(&mut ann, "g:big", &["ann", "bob"], "hello");
    assert_eq!(world.read(&mut bob, &first), text("hello"));
    let answer = world.send(&mut bob, "g:big", &["ann", "bob"], "hello ann");
    assert_eq!(world.read(&mut ann, &answer), text("hello ann"));

    // An encrypted group that grows too large does not lose its encryption silently.
    let too_large = Outgoing { members: &members, ..large };
    assert_eq!(world.seal(&mut ann, &too_large), Err(Refusal::Downgrade(too_many)));
    let sizes = [1, 2, 3].map(|count| ann.group_size(&members[..count], world.now));
    assert_eq!(sizes, [GroupSize::Usual, GroupSize::Large, GroupSize::TooLarge].map(Ok));
}

#[test]
fn a_prepared_generation_invites_only_to_a_group_that_was_encrypted() {
    let mut world = World::new();
    let [mut ann, _bob] = world.devices(["ann/a", "bob/b"]);
    let members = ["bob".to_owned()];
    while let Some(step) = ann.prepare("g:club", &members, world.now).unwrap() {
        let Sealed::Needs(needs) = step else { panic!("a step that members notice: {step:?}") };
        world.supply(&mut ann, needs);
    }
    ann.learn_encrypted("g:club");
    let step = ann.prepare("g:club", &members, world.now);
    assert!(matches!(step, Ok(Some(Sealed::Invitation { .. }))), "{step:?}");
}

#[test]
fn an_admins_choice_counts_only_from_the_invitation_on() {
    let mut world = World::new();
    let [mut ann, _bob] = world.devices(["ann/a", "bob/b"]);
    let members = ["bot", "bob"].map(str::to_owned);
    for (members, has_reader) in [(&members[..1], false), (&members[..], true)] {
        let last = loop {
            assert!(!ann.was_encrypted("g:club"));
            match ann.begin_encryption("g:club", members, world.now) {
                Ok(Some(Sealed::Needs(needs))) => world.supply(&mut ann, needs),
                last => break last,
            }
        };
        assert_eq!(matches!(last, Ok(Some(Sealed::Invitation { .. }))), has_reader, "{last:?}");
        assert_eq!(ann.was_encrypted("g:club"), has_reader);
    }
}
