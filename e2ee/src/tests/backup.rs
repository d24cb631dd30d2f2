//! Backup: heads, their key, waiting lines and the keys of contacts.

use serde_json::{Value, json};

use super::{DAY, World};
use crate::{BACKUP, BackupError, Rules, SavedMessage};

/// Returns the head after the one with the number `n`. Its root is its own number.
pub(super) fn write(rules: &mut Rules, before: Option<&str>, n: u64) -> String {
    let mut open = rules.open_backup(before, n).unwrap();
    rules.renew_backup_key(&mut open);
    let head = rules.sign_head(&open, &json!(n + 1), "list", DAY).unwrap();
    assert!(rules.open_backup(Some(&head), n + 1).unwrap().is_current);
    head
}

fn root(rules: &mut Rules, head: &str) -> Result<Value, BackupError> {
    rules.open_backup(Some(head), 0).map(|open| open.root.unwrap())
}

fn message(mid: &str, kind: &str, target: Option<&str>) -> SavedMessage {
    let fields = json!({"mid": mid, "kind": kind, "conv": "u:ann", "reply_to": target});
    serde_json::from_value(fields).unwrap()
}

#[test]
fn only_own_devices_share_the_key_and_a_removed_one_opens_no_newer_head() {
    let mut world = World::new();
    let [mut phone, mut laptop, mut eve] = world.devices(["bob/phone", "bob/laptop", "eve/pc"]);
    let code = world.add_code(&mut phone);
    world.tell_chain(&mut laptop, "bob");
    let first = write(&mut phone, None, 0);
    assert_eq!(root(&mut laptop, &first), Err(BackupError::Locked));
    let mut tell = |from: &mut Rules, to: &mut Rules, body: &str| {
        let letter = world.post(from, "u:bob", &[], BACKUP, body);
        world.read(to, &letter).unwrap();
    };
    tell(&mut eve, &mut phone, "{}");
    assert_eq!(phone.take_key_answer(), None);
    tell(&mut laptop, &mut phone, "{}");
    let answer = phone.take_key_answer().unwrap();
    tell(&mut phone, &mut laptop, &answer);
    assert_eq!(root(&mut laptop, &first), Ok(json!(1)));

    world.remove(&mut phone, "laptop");
    let second = write(&mut phone, Some(&first), 1);
    // The laptop's backup keys, on a device that accepts the head.
    let mut thief = json!(phone);
    thief["backup"] = json!(laptop)["backup"].take();
    let mut thief: Rules = serde_json::from_value(thief).unwrap();
    world.tell_chain(&mut thief, "bob");
    assert_eq!(root(&mut thief, &first), Ok(json!(1)));
    assert_eq!(root(&mut thief, &second), Err(BackupError::Locked));
    assert_eq!(root(&mut world.recovered("new", &code, Some(&second)), &second), Ok(json!(2)));
}

#[test]
fn the_last_head_of_a_removed_device_counts_and_no_later_one() {
    let mut world = World::new();
    let [mut phone, mut laptop] = world.devices(["bob/phone", "bob/laptop"]);
    let code = world.add_code(&mut laptop);
    let honest = write(&mut laptop, None, 0);
    let late = write(&mut laptop, Some(&honest), 1);
    world.tell_chain(&mut phone, "bob");
    phone.unlock_backup(&code, Some(&honest), &[], &[]).unwrap();
    world.remove(&mut phone, "laptop");
    phone.expect_backup();
    assert_eq!(root(&mut phone, &honest), Ok(json!(1)));

    let mut phone = phone.restarted();
    world.tell_chain(&mut phone, "bob");
    let open = phone.open_backup(Some(&late), 2).unwrap();
    assert_eq!((open.root, open.is_older), (None, true));
    phone.unlock_backup(&code, None, std::slice::from_ref(&late), &[]).unwrap();
    assert_eq!(phone.rescued_roots(), [json!(1)]);
    assert_eq!(root(&mut phone, &honest), Ok(json!(1)));
    assert_eq!(root(&mut world.recovered("new", &code, Some(&honest)), &honest), Ok(json!(1)));
}

#[test]
fn a_chain_that_is_replaced_during_a_write_gets_no_key() {
    let [mut world, mut invented] = [World::new(), World::new()];
    let mut phone = world.approved("bob", "phone", &mut []);
    world.add_code(&mut phone);
    let mut open = phone.open_backup(None, 0).unwrap();
    phone.renew_backup_key(&mut open);
    let mut stranger = invented.approved("bob", "pc", &mut []);
    invented.add_code(&mut stranger);
    invented.tell_chain(&mut phone, "bob");
    phone.learn_spares(&[stranger.spares().remove(0).record]);
    assert_eq!(phone.sign_head(&open, &json!(1), "list", DAY), Err(BackupError::NotActive));
}

#[test]
fn damaged_foreign_and_older_heads_are_named() {
    let [(mut phone, first), (_, foreign)] = [World::new(), World::new()].map(|mut world| {
        let mut phone = world.approved("bob", "phone", &mut []);
        world.add_code(&mut phone);
        let head = write(&mut phone, None, 0);
        (phone, head)
    });
    let second = write(&mut phone, Some(&first), 1);
    for (head, error) in [
        (foreign, BackupError::Foreign),
        (second.replace("user bob", "user eve"), BackupError::Foreign),
        (second.replace("\nn 2", "\nn 3"), BackupError::Damaged),
        (second[..99].to_owned(), BackupError::Damaged),
        (second.replace("backup 1", "backup 2"), BackupError::Newer),
    ] {
        assert_eq!(root(&mut phone, &head), Err(error), "{head}");
    }
    assert!(!phone.open_backup(Some(&second), 2).unwrap().is_older);
    assert!(phone.open_backup(Some(&first), 1).unwrap().is_older);
    assert_eq!(phone.rescued_roots(), [json!(2)]);
}

#[test]
fn a_deleted_head_is_named_and_rescued() {
    let mut world = World::new();
    let mut phone = world.approved("bob", "phone", &mut []);
    world.add_code(&mut phone);
    write(&mut phone, None, 0);
    assert!(phone.open_backup(None, 1).unwrap().is_older);
    assert_eq!(phone.rescued_roots(), [json!(1)]);
}

#[test]
fn disappearing_and_erased_messages_stay_out_and_others_wait_until_they_are_saved() {
    let mut world = World::new();
    let (mut phone, now) = (world.approved("bob", "phone", &mut []), world.now);
    phone.keep_outgoing("c1", SavedMessage { ttl_s: Some(9), ..message("", "text", None) }, now);
    phone.keep_outgoing("c2", message("", "text", None), now);
    for (cid, mid) in [("c1", "1"), ("c2", "2")] {
        phone.accepted(cid, mid);
        phone.keep_sent(message(mid, "", None), now);
    }
    let received = [
        ("3", ".edit", Some("1")),
        ("4", "text", None),
        ("5", ".edit", Some("4")),
        ("6", BACKUP, Some("2")),
        ("7", "mls", None),
        ("8", ".reaction", Some("2")),
    ];
    for (mid, kind, target) in received {
        phone.keep_message(message(mid, kind, target), now);
    }
    phone.keep_erasure("4", now);
    let left = |rules: &Rules| {
        let mut rules = rules.restarted();
        rules.delete_old(now + 200 * DAY);
        let lines = rules.unsaved(&[], now).lines;
        lines.iter().map(|line| line.get("mid").unwrap_or(line).clone()).collect::<Value>()
    };
    assert_eq!(left(&phone), json!([]), "without a spare key");
    world.add_code(&mut phone);
    assert_eq!(left(&phone), json!(["2", "8", {"erased": "4"}]));
    phone.saved(phone.unsaved(&[], now));
    assert!(!phone.has_unsaved());
    assert_eq!(phone.unsaved(&[], now).lines.len(), 3, "for a repair");
    assert_eq!(left(&phone), json!([]));
}

#[test]
fn the_backup_restores_compared_contacts_and_reveals_swapped_keys() {
    let mut world = World::new();
    let [mut phone, ..] = ["bob", "ann", "cem"].map(|user| world.approved(user, "phone", &mut []));
    let code = world.add_code(&mut phone);
    for user in ["ann", "cem"] {
        world.tell_chain(&mut phone, user);
        phone.accept_keys(user, true);
    }
    let (records, head) = (phone.unsaved(&[], world.now).lines, write(&mut phone, None, 0));
    world.chains.remove("cem");
    world.approved("cem", "invented", &mut []);

    let mut new = world.recovered("phone", &code, Some(&head));
    assert!(new.open_backup(Some(&head), 1).unwrap().is_trusted, "its own recovery removed it");
    world.tell_chain(&mut new, "cem");
    assert_eq!(new.learn_records(&records, true), ["cem"]);
    assert!(new.unsaved(&records, world.now).lines.is_empty());

    let mut late = world.recovered("late", &code, Some(&head));
    assert!(!late.open_backup(Some(&head), 1).unwrap().is_trusted);
    late.learn_records(&records, false);
    late.learn_records(&records, true);
    for (rules, is_verified) in [(&mut new, true), (&mut late, false)] {
        world.tell_chain(rules, "ann");
        assert_eq!(rules.contact("ann").unwrap().unwrap().verified, is_verified);
    }
}

#[test]
fn unknown_fields_of_a_content_reach_the_backup_but_change_no_other_field() {
    let mut world = World::new();
    let [mut phone, mut laptop] = world.devices(["bob/phone", "bob/laptop"]);
    let (mid, preview) = ("7".repeat(26), json!({"url": "https://example.org", "title": "News"}));
    let handed = json!({"mid": mid, "kind": "text", "body": "look", "preview": preview,
        "erased": "another", "from": "eve", "deep": (0..124).fold(json!(1), |it, _| json!([it]))});
    let answer = json!({"messages": [handed]}).to_string();
    let letter = world.post(&mut phone, "u:bob", &[], ".earlier", &answer);
    world.open(&mut laptop, &letter);
    let message = message(&mid, "text", None);
    laptop.keep_message(message.clone(), world.now);
    let mut expected = json!(message);
    expected["preview"] = preview;
    assert_eq!(laptop.restarted().unsaved(&[], world.now).lines[0], expected);
}

#[test]
fn edits_leave_with_their_erased_message_also_late_ones() {
    let mut world = World::new();
    let [mut ann, mut bob] = world.devices(["ann/phone", "bob/phone"]);
    let target = "7".repeat(26);
    let mut edit = |bob: &mut Rules| {
        let letter = world.post(&mut ann, "u:bob", &[], ".edit", "at seven");
        world.open(bob, &letter);
        bob.keep_message(message(&letter.mid, ".edit", Some(&target)), world.now);
        world.now
    };
    let has_text = |rules: &Rules| json!(rules).to_string().contains("at seven");
    let now = edit(&mut bob);
    assert!(has_text(&bob));
    bob.keep_erasure(&target, now);
    assert!(!has_text(&bob));
    edit(&mut bob);
    assert!(!has_text(&bob));
}
