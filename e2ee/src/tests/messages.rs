//! Messages between two users with several devices.

use super::{DAY, HOUR, World, text};
use crate::rules::{Opened, Outgoing, Readers, Refusal, Rules, Sealed, Unencrypted, Unreadable};

#[test]
fn all_devices_of_both_users_read_a_message() {
    let mut world = World::new();
    let [mut laptop, mut phone, mut bob] = world.devices(["ann/laptop", "ann/phone", "bob/phone"]);
    let first = world.send(&mut laptop, "u:bob", &[], "hello");
    assert!(!first.body.contains("hello") && first.invitations == 1, "{}", first.body);
    assert_eq!(world.read(&mut bob, &first), text("hello"));
    assert_eq!(world.read(&mut phone, &first), text("hello"));
    assert_eq!(world.read(&mut laptop, &first), text("hello"), "its own message");

    // The second device uses the group of the first one.
    let second = world.send(&mut phone, "u:bob", &[], "from my phone");
    assert_eq!(second.invitations, 1, "invites again");
    assert_eq!(world.read(&mut bob, &second), text("from my phone"));
    assert_eq!(world.read(&mut laptop, &second), text("from my phone"));

    let answer = world.send(&mut bob, "u:ann", &[], "hi ann");
    assert_eq!(world.read(&mut laptop, &answer), text("hi ann"));
    assert_eq!(world.read(&mut phone, &answer), text("hi ann"));
}

#[test]
fn a_message_can_be_opened_again() {
    let mut world = World::new();
    let [mut ann, mut bob] = world.devices(["ann/a", "bob/b"]);
    let letter = world.send(&mut ann, "u:bob", &[], "once");
    assert_eq!(world.read(&mut bob, &letter), text("once"));
    let mut bob = bob.restarted();
    assert_eq!(world.read(&mut bob, &letter), text("once"));
    bob.delete_old(world.now + 29 * DAY);
    assert_eq!(world.read(&mut bob, &letter), text("once"));
    bob.delete_old(world.now + 31 * DAY);
    assert_eq!(world.open(&mut bob, &letter), Opened::Unreadable(Unreadable::NoKey));
}

#[test]
fn messages_arrive_in_any_order() {
    let mut world = World::new();
    let [mut ann, mut bob] = world.devices(["ann/a", "bob/b"]);
    let first = world.send(&mut ann, "u:bob", &[], "0");
    assert_eq!(world.read(&mut bob, &first), text("0"));
    let letters: Vec<_> =
        (1..30).map(|n| world.send(&mut ann, "u:bob", &[], &n.to_string())).collect();
    for (n, letter) in letters.iter().enumerate().rev() {
        assert_eq!(world.read(&mut bob, letter), Some((n + 1).to_string()));
    }
}

#[test]
fn the_length_of_a_message_is_hidden_to_128_bytes() {
    let mut world = World::new();
    let [mut ann, _bob] = world.devices(["ann/a", "bob/b"]);
    world.send(&mut ann, "u:bob", &[], "the first one invites");
    let mut length = |text: &str| world.send(&mut ann, "u:bob", &[], text).body.len();
    assert_eq!(length("a"), length(&"a".repeat(90)));
    assert!(length("a") < length(&"a".repeat(128)));
}

#[test]
fn notes_to_oneself_are_encrypted() {
    let mut world = World::new();
    let [mut laptop] = world.devices(["ann/laptop"]);
    let note = world.send(&mut laptop, "u:ann", &[], "buy bread");
    assert_eq!(world.read(&mut laptop, &note), text("buy bread"));
    let [mut phone] = [world.device("ann", "phone", std::slice::from_mut(&mut laptop))];
    assert_eq!(world.read(&mut phone, &note), None, "sent before the approval");
    world.now += HOUR;
    let note = world.send(&mut laptop, "u:ann", &[], "and milk");
    assert_eq!(world.read(&mut phone, &note), text("and milk"));
}

#[test]
fn a_user_without_keys_gets_plain_messages() {
    let mut world = World::new();
    let [mut ann] = world.devices(["ann/a"]);
    let outgoing =
        Outgoing { cid: "1", conv: "u:bob", members: &[], kind: "text", body: "hi", ttl: None };
    let open = Ok(Sealed::Unencrypted(Unencrypted::NoKeys("bob".to_owned())));
    assert_eq!(world.seal(&mut ann, &outgoing), open);
    assert!(!ann.was_encrypted("u:bob"));

    // After bob has keys, no message is sent in plain text, even if a node hides them.
    let [mut bob] = world.devices(["bob/b"]);
    world.now += HOUR / 360;
    let letter = world.send(&mut ann, "u:bob", &[], "secret");
    assert_eq!(world.read(&mut bob, &letter), text("secret"));
    assert!(ann.was_encrypted("u:bob"));
    let chain = world.chains.remove("bob");
    world.now += HOUR;
    let letter = world.send(&mut ann, "u:bob", &[], "again");
    assert_eq!(world.read(&mut bob, &letter), text("again"));
    world.chains.insert("bob".to_owned(), chain.unwrap());
}

#[test]
fn a_new_member_without_keys_does_not_end_the_encryption() {
    let mut world = World::new();
    let [mut ann, mut bob] = world.devices(["ann/a", "bob/b"]);
    world.send(&mut ann, "g:nest", &["ann", "bob"], "secret");
    let letter = world.send(&mut ann, "g:nest", &["ann", "bob", "eve"], "next");
    assert_eq!(world.read(&mut bob, &letter), text("next"));
    let members = ["ann", "bob", "eve"].map(str::to_owned);
    let readers = ann.readers("g:nest", &members, world.now);
    assert!(matches!(readers, Ok(Readers::Devices { without, .. }) if without == ["eve"]));

    // Without any other reader, the message must wait.
    let members = ["ann", "eve"].map(str::to_owned);
    let (kind, body) = ("text", "alone");
    let alone = Outgoing { cid: "2", conv: "g:nest", members: &members, kind, body, ttl: None };
    let reason = Unencrypted::NoKeys("eve".to_owned());
    assert_eq!(world.seal(&mut ann, &alone), Err(Refusal::Downgrade(reason)));
}

#[test]
fn an_unreadable_message_makes_its_conversation_encrypted() {
    let mut world = World::new();
    let [mut ann, _bob, mut dan] = world.devices(["ann/a", "bob/b", "dan/d"]);
    let earlier = world.send(&mut ann, "g:nest", &["ann", "bob"], "secret");
    assert_eq!(world.read(&mut dan, &earlier), None);
    assert!(dan.restarted().was_encrypted("g:nest"));

    // The new member encrypts, although eve has no keys.
    let letter = world.send(&mut dan, "g:nest", &["ann", "bob", "dan", "eve"], "hello");
    assert_eq!(world.read(&mut ann, &letter), text("hello"));
}

#[test]
fn the_content_of_a_disappearing_message_is_deleted() {
    let mut world = World::new();
    let [mut ann, _bob] = world.devices(["ann/a", "bob/b"]);
    let ttl = Some(HOUR);
    let outgoing =
        Outgoing { cid: "1", conv: "u:bob", members: &[], kind: "text", body: "burn this", ttl };
    world.seal(&mut ann, &outgoing).unwrap();
    let has_text = |ann: &Rules| serde_json::to_string(ann).unwrap().contains("burn this");
    ann.delete_old(world.now + HOUR);
    assert!(has_text(&ann));
    ann.delete_old(world.now + 2 * HOUR);
    assert!(!has_text(&ann));
}

#[test]
fn the_content_of_an_erased_message_is_deleted() {
    let mut world = World::new();
    let [mut ann, mut bob] = world.devices(["ann/a", "bob/b"]);
    let letter = world.send(&mut ann, "u:bob", &[], "oops");
    assert_eq!(world.read(&mut bob, &letter), text("oops"));
    bob.forget(&letter.mid, world.now);
    assert_eq!(world.read(&mut bob, &letter), None);
    let next = world.send(&mut ann, "u:bob", &[], "sorry");
    assert_eq!(world.read(&mut bob, &next), text("sorry"));
}

#[test]
fn a_cleared_conversation_loses_only_its_earlier_contents() {
    let mut world = World::new();
    let [mut ann, mut bob, mut eve] = world.devices(["ann/a", "bob/b", "eve/e"]);
    // Ids begin with their time in milliseconds.
    let letters = [
        ("0000000005A", world.send(&mut ann, "u:bob", &[], "cleared text")),
        ("0000000006A", world.send(&mut ann, "u:bob", &[], "later text")),
        ("0000000004A", world.send(&mut eve, "u:bob", &[], "other text")),
    ];
    for (mid, mut letter) in letters {
        mid.clone_into(&mut letter.mid);
        assert!(world.read(&mut bob, &letter).is_some());
    }
    bob.forget_up_to("u:ann", std::time::Duration::from_millis(5));
    let stored = serde_json::to_string(&bob).unwrap();
    let kept = ["cleared text", "later text", "other text"].map(|text| stored.contains(text));
    assert_eq!(kept, [false, true, true]);
}

#[test]
fn silent_and_long_messages() {
    let mut world = World::new();
    let [mut ann, _bob] = world.devices(["ann/a", "bob/b"]);
    let outgoing = Outgoing {
        cid: "1",
        conv: "u:bob",
        members: &[],
        kind: ".reaction",
        body: "👍",
        ttl: None,
    };
    let sealed = world.seal(&mut ann, &outgoing);
    assert!(matches!(sealed, Ok(Sealed::Encrypted { kind: ".mls", .. })), "{sealed:?}");
    let long = "x".repeat(20 * 1_024);
    let long = Outgoing { cid: "2", kind: "text", body: &long, ..outgoing };
    assert_eq!(world.seal(&mut ann, &long), Err(Refusal::TooLong));
    let fits = "x".repeat(20_000);
    let fits = Outgoing { cid: "3", body: &fits, ..long };
    assert!(matches!(world.seal(&mut ann, &fits), Ok(Sealed::Encrypted { .. })));
}

#[test]
fn a_group_is_replaced_after_a_week() {
    let mut world = World::new();
    let [mut ann, mut bob] = world.devices(["ann/a", "bob/b"]);
    let old = world.send(&mut ann, "u:bob", &[], "old");
    world.now += 8 * DAY;
    let new = world.send(&mut ann, "u:bob", &[], "new");
    assert_eq!(new.invitations, 2, "invites with new keys");
    // Messages of both groups are readable, also in the wrong order.
    assert_eq!(world.read(&mut bob, &new), text("new"));
    assert_eq!(world.read(&mut bob, &old), text("old"));
}

#[test]
fn replaced_groups_are_deleted_after_30_days() {
    let mut world = World::new();
    let [mut ann, mut bob] = world.devices(["ann/a", "bob/b"]);
    let first = world.send(&mut ann, "u:bob", &[], "1");
    let late = world.send(&mut ann, "u:bob", &[], "2");
    assert_eq!(world.read(&mut bob, &first), text("1"));
    world.now += 8 * DAY;
    let new = world.send(&mut ann, "u:bob", &[], "3");
    assert_eq!(world.read(&mut bob, &new), text("3"));
    bob.delete_old(world.now + 30 * DAY);
    let mut earlier = bob.restarted();
    assert_eq!(world.read(&mut earlier, &late), text("2"));
    bob.delete_old(world.now + 31 * DAY);
    assert_eq!(world.read(&mut bob, &late), None);
}

#[test]
fn last_resort_packages_work_many_times() {
    let mut world = World::new();
    let [mut bob] = world.devices(["bob/b"]);
    let names: Vec<String> = (0..12).map(|n| format!("u{n}")).collect();
    for name in &names {
        let mut user = world.device(name, "x", &mut []);
        let letter = world.send(&mut user, "u:bob", &[], name);
        assert_eq!(world.read(&mut bob, &letter).as_ref(), Some(name));
    }
}
