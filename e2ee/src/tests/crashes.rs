//! Crashes: the store has the state before or after each change, and nothing is lost.

use std::fs;

use super::{DeliveredMessage, World, text};
use crate::rules::{Incoming, Opened, Outgoing, Rules, Sealed};
use crate::store::{Store, StoreError};

const HI: Outgoing<'static> =
    Outgoing { cid: "1", conv: "u:bob", members: &[], kind: "text", body: "hi", ttl: None };

#[test]
fn a_crash_before_the_message_leaves_sends_the_same_bytes_later() {
    let mut world = World::new();
    let [mut ann, mut bob] = world.devices(["ann/a", "bob/b"]);
    let Ok(Sealed::Encrypted { body, .. }) = world.seal(&mut ann, &HI) else { panic!() };
    let mut ann = ann.restarted();
    let Ok(Sealed::Encrypted { body: again, .. }) = world.seal(&mut ann, &HI) else { panic!() };
    assert_eq!(body, again);
    let next = world.send(&mut ann, "u:bob", &[], "next");
    let letter = world.letter("ann", "u:bob", body);
    assert_eq!(world.read(&mut bob, &letter), text("hi"));
    assert_eq!(world.read(&mut bob, &next), text("next"));
}

#[test]
fn the_encrypted_body_is_kept_until_the_cluster_has_it() {
    let mut world = World::new();
    let [mut ann, _bob] = world.devices(["ann/a", "bob/b"]);
    let Ok(Sealed::Encrypted { body, .. }) = world.seal(&mut ann, &HI) else { panic!() };
    let has_body = |ann: &Rules| serde_json::to_string(ann).unwrap().contains(&body);
    assert!(has_body(&ann));
    ann.accepted("1", "m1");
    assert!(!has_body(&ann));
    let letter =
        DeliveredMessage { mid: "m1".to_owned(), ..world.letter("ann", "u:bob", body.clone()) };
    assert_eq!(world.read(&mut ann, &letter), text("hi"));
}

#[test]
fn a_refused_invitation_gets_another_id_and_a_refused_message_is_deleted() {
    let mut world = World::new();
    let [mut ann, _bob] = world.devices(["ann/a", "bob/b"]);
    let mut invitation = |ann: &mut Rules| loop {
        match ann.seal(&HI, world.now).unwrap() {
            Sealed::Needs(needs) => world.supply(ann, needs),
            Sealed::Invitation { cid, body } => return (cid, body),
            other => panic!("no invitation: {other:?}"),
        }
    };
    let first = invitation(&mut ann);
    ann.refused(&first.0);
    let second = invitation(&mut ann);
    assert!(first.0 != second.0 && first.1 == second.1);
    let Ok(Sealed::Encrypted { body, .. }) = world.seal(&mut ann, &HI) else { panic!() };
    ann.refused("1");
    assert!(!serde_json::to_string(&ann).unwrap().contains(&body));
}

#[test]
fn a_crash_before_the_store_is_written_uses_no_key_twice() {
    let mut world = World::new();
    let [mut ann, mut bob] = world.devices(["ann/a", "bob/b"]);
    let first = world.send(&mut ann, "u:bob", &[], "first");
    assert_eq!(world.read(&mut bob, &first), text("first"));
    // The message was never sent, so its key may encrypt another one.
    let stored = ann.restarted();
    let _lost = world.seal(&mut ann, &HI);
    let mut ann = stored;
    let second = world.send(&mut ann, "u:bob", &[], "second");
    assert_eq!(world.read(&mut bob, &second), text("second"));
}

#[test]
fn a_crash_after_reading_loses_no_message() {
    let mut world = World::new();
    let [mut ann, bob] = world.devices(["ann/a", "bob/b"]);
    let letter = world.send(&mut ann, "u:bob", &[], "hello");
    // Before the store is written, the node repeats the message to the old state.
    let mut lost = bob.restarted();
    assert_eq!(world.read(&mut lost, &letter), text("hello"));
    let mut bob = bob.restarted();
    assert_eq!(world.read(&mut bob, &letter), text("hello"));
    // After it is written, the content comes from the store.
    let mut bob = bob.restarted();
    assert_eq!(world.read(&mut bob, &letter), text("hello"));
}

#[test]
fn key_packages_survive_a_crash_during_their_upload() {
    let mut world = World::new();
    let [mut ann] = world.devices(["ann/a"]);
    let upload = ann.packages(0, true, world.now).unwrap();
    let mut ann = ann.restarted();
    assert_eq!(ann.packages(0, true, world.now).unwrap(), upload);
    ann.uploaded();
    assert_eq!(ann.packages(8, true, world.now).unwrap(), None);
}

#[test]
fn the_store_keeps_each_change() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("ann.keys");
    let mut world = World::new();
    let [mut bob] = world.devices(["bob/b"]);
    let mut store = Store::open(&path, "ann", "a").unwrap();
    assert!(matches!(Store::open(&path, "ann", "a"), Err(StoreError::InUse(_))));
    store.change(|rules| world.tell_chain(rules, "ann")).unwrap();
    let entry = store.rules().begin_chain().unwrap();
    world.chains.insert("ann".to_owned(), vec![entry]);
    store.change(|rules| world.upload(rules)).unwrap();
    let letter = world.send(&mut bob, "u:ann", &[], "hello");
    let read = |store: &mut Store, world: &mut World| {
        store.change(|rules| world.read(rules, &letter)).unwrap()
    };
    assert_eq!(read(&mut store, &mut world), text("hello"));
    drop(store);
    let mut store = Store::open(&path, "ann", "a").unwrap();
    assert_eq!(read(&mut store, &mut world), text("hello"));
    #[cfg(unix)]
    {
        use std::os::unix::fs::PermissionsExt;
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
    }
    drop(store);
    let other = Store::open(&path, "ann", "b").unwrap_err();
    assert!(other.to_string().contains("another device"), "{other}");
    fs::write(&path, "damaged").unwrap();
    let damaged = Store::open(&path, "ann", "a").unwrap_err();
    assert!(damaged.to_string().contains("no readable keys"), "{damaged}");
    assert_eq!(fs::read(&path).unwrap(), b"damaged", "a damaged file is kept");
}

#[test]
fn a_failed_write_undoes_the_change() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("sub/ann.keys");
    fs::create_dir(folder.path().join("sub")).unwrap();
    let mut world = World::new();
    let [mut bob] = world.devices(["bob/b"]);
    let mut store = Store::open(&path, "ann", "a").unwrap();
    store.change(|rules| world.tell_chain(rules, "ann")).unwrap();
    let entry = store.rules().begin_chain().unwrap();
    world.chains.insert("ann".to_owned(), vec![entry]);
    store.change(|rules| world.upload(rules)).unwrap();
    let letter = world.send(&mut bob, "u:ann", &[], "hello");
    store.change(|rules| world.tell_chain(rules, "bob")).unwrap();
    let invitation = world.invitations[0].clone();
    store.change(|rules| world.open(rules, &invitation)).unwrap();
    fs::rename(folder.path().join("sub"), folder.path().join("away")).unwrap();
    let incoming = Incoming {
        mid: &letter.mid,
        conv: "u:bob",
        from: "bob",
        kind: "mls",
        body: &letter.body,
        at: letter.at,
        ttl: None,
        received: world.now,
    };
    let before = serde_json::to_string(store.rules()).unwrap();
    let failed = store.change(|rules| rules.open(&incoming, world.now));
    assert!(matches!(failed, Err(StoreError::File { .. })), "{failed:?}");
    assert_eq!(serde_json::to_string(store.rules()).unwrap(), before);
    fs::rename(folder.path().join("away"), folder.path().join("sub")).unwrap();
    let opened = store.change(|rules| rules.open(&incoming, world.now)).unwrap();
    assert!(matches!(opened, Opened::Content { .. }), "{opened:?}");
}
