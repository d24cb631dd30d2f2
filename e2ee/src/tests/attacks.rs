//! Attacks of a node: it stores and delivers everything, so it can change everything.

use super::{HOUR, Packages, World, text};
use crate::chain::ChainError;
use crate::rules::{Keys, Opened, Outgoing, Refusal, Rules, Unreadable};

const HI: Outgoing<'static> =
    Outgoing { cid: "1", conv: "u:bob", members: &[], kind: "text", body: "hi", ttl: None };

#[test]
fn a_swapped_key_in_a_chain_is_refused() {
    let mut world = World::new();
    let [mut ann, _bob, mallory] = world.devices(["ann/a", "bob/b", "mallory/m"]);
    let key = |entry: &str| entry.split("ed25519:").nth(1).unwrap()[..44].to_owned();
    let (theirs, own) = (key(&world.chains["bob"][0]), key(&world.chains["mallory"][0]));
    let swapped = world.chains["bob"][0].replace(&theirs, &own);
    world.chains.insert("bob".to_owned(), vec![swapped]);
    let refused = Refusal::InvalidChain("bob".to_owned(), ChainError::Signature(1));
    assert_eq!(world.seal(&mut ann, &HI), Err(refused));
    drop(mallory);
}

#[test]
fn a_swapped_key_package_is_ignored() {
    let mut world = World::new();
    let [mut ann, _bob, mut mallory] = world.devices(["ann/a", "bob/b", "mallory/m"]);
    // The package has the right names, but another key than the chain.
    let mut false_bob = Rules::new("bob", "b");
    let upload = false_bob.packages(0, false, world.now).unwrap().unwrap();
    let packages = Packages { single: upload.single, last: upload.last, long: None };
    let right = world.packages.insert(("bob".to_owned(), "b".to_owned()), packages).unwrap();
    assert_eq!(world.seal(&mut ann, &HI), Err(Refusal::NoPackages("bob".to_owned())));
    // The package belongs to another user.
    let other = mallory.packages(0, false, world.now).unwrap().unwrap();
    let packages = Packages { single: other.single, last: other.last, long: None };
    world.packages.insert(("bob".to_owned(), "b".to_owned()), packages);
    assert_eq!(world.seal(&mut ann, &HI), Err(Refusal::NoPackages("bob".to_owned())));
    world.packages.insert(("bob".to_owned(), "b".to_owned()), right);
    world.send(&mut ann, "u:bob", &[], "hi");
}

#[test]
fn a_shortened_chain_brings_no_removed_device_back() {
    let mut world = World::new();
    let [mut ann, mut bob, mut stolen] = world.devices(["ann/a", "bob/b", "bob/stolen"]);
    let removal = bob.remove_device("stolen").unwrap();
    world.chains.get_mut("bob").unwrap().push(removal.clone());
    assert_eq!(world.tell_chain(&mut ann, "bob"), Keys::Expected);
    // Without its last entry, the chain still has the stolen device.
    world.chains.get_mut("bob").unwrap().pop();
    assert_eq!(world.tell_chain(&mut ann, "bob"), Keys::Expected);
    let letter = world.send(&mut ann, "u:bob", &[], "only for bob");
    assert_eq!(ann.contact("bob").unwrap().unwrap().devices, ["b"]);
    assert_eq!(world.read(&mut stolen, &letter), None);
    assert_eq!(world.read(&mut bob, &letter), text("only for bob"));
    // The owner's device can repair the node.
    assert_eq!(bob.lost_entries(), Vec::<String>::new());
    world.chains.get_mut("bob").unwrap().push(removal.clone());
    world.tell_chain(&mut bob, "bob");
    world.chains.get_mut("bob").unwrap().pop();
    world.tell_chain(&mut bob, "bob");
    assert_eq!(bob.lost_entries(), [removal]);
}

#[test]
fn an_old_chain_causes_a_warning() {
    let mut world = World::new();
    let [mut ann, _lost] = world.devices(["ann/a", "bob/lost"]);
    let old = world.chains["bob"].clone();
    let mut bob = Rules::new("bob", "new");
    world.tell_chain(&mut bob, "bob");
    world.chains.insert("bob".to_owned(), vec![bob.begin_chain().unwrap()]);
    assert_eq!(world.tell_chain(&mut ann, "bob"), Keys::Expected);
    assert!(ann.accept_keys("bob", true));
    world.chains.insert("bob".to_owned(), old);
    assert_eq!(world.tell_chain(&mut ann, "bob"), Keys::New);
    assert_eq!(world.seal(&mut ann, &HI), Err(Refusal::NewKeys("bob".to_owned())));
}

#[test]
fn a_device_with_the_password_alone_cannot_read_along() {
    let mut world = World::new();
    let [mut phone] = world.devices(["bob/phone"]);
    let mut spy = Rules::new("bob", "spy");
    world.tell_chain(&mut spy, "bob");
    world.chains.insert("bob".to_owned(), vec![spy.begin_chain().unwrap()]);
    assert_eq!(world.tell_chain(&mut phone, "bob"), Keys::New);
    assert_eq!(phone.request_approval(), None, "the spy could approve the phone by itself");
    assert!(phone.accept_keys("bob", false));
    assert!(phone.request_approval().is_some(), "the user has begun anew");
}

#[test]
fn an_invented_device_is_refused() {
    let mut world = World::new();
    let [mut ann, _bob] = world.devices(["ann/a", "bob/b"]);
    let mut spy = Rules::new("bob", "spy");
    world.tell_chain(&mut spy, "bob");
    // Only the new device itself has signed the entry.
    let request = spy.request_approval().unwrap();
    let line = request.lines().last().unwrap().to_owned() + "\n";
    let chain = world.chains["bob"].clone();
    for entry in [request.clone(), format!("{request}{line}")] {
        let invented = [chain.clone(), vec![entry]].concat();
        world.chains.insert("bob".to_owned(), invented);
        let refused = Refusal::InvalidChain("bob".to_owned(), ChainError::Signature(2));
        assert_eq!(world.seal(&mut ann, &HI), Err(refused));
        world.now += HOUR;
    }
}

#[test]
fn a_message_cannot_get_another_sender() {
    let mut world = World::new();
    let [mut ann, mut bob, _eve] = world.devices(["ann/a", "bob/b", "eve/e"]);
    let letter = world.send(&mut ann, "u:bob", &[], "hello");
    let mut forged = world.invitations[0].clone();
    forged.from = "eve".to_owned();
    let wrong = Opened::Unreadable(Unreadable::WrongSender);
    assert_eq!(world.open(&mut bob, &forged), wrong);
    assert_eq!(world.read(&mut bob, &letter), text("hello"), "the attempt used no key");
}

#[test]
fn a_direct_message_cannot_get_another_conversation() {
    let mut world = World::new();
    let [mut ann, _bob, mut eve] = world.devices(["ann/a", "bob/b", "eve/e"]);
    let letter = world.send(&mut eve, "u:ann", &[], "this is bob");
    let invitation = world.invitations[0].clone();
    let is_refused = |world: &mut World, ann: &mut Rules, letter| {
        let wrong = Opened::Unreadable(Unreadable::WrongSender);
        ["u:bob", "u:ann", "eve>ann"].iter().all(|conv| world.open_in(ann, conv, letter) == wrong)
    };
    assert!(is_refused(&mut world, &mut ann, &invitation));
    assert!(is_refused(&mut world, &mut ann, &letter), "without keys");
    assert_eq!(ann.next_task_at(), None, "the sender could hand out the text");
    assert_eq!(world.read(&mut ann, &invitation), text(""));
    assert!(is_refused(&mut world, &mut ann, &letter), "with keys");
    assert_eq!(world.read(&mut ann, &letter), text("this is bob"));
    assert!(is_refused(&mut world, &mut ann, &letter), "with the stored content");
}

#[test]
fn an_impostor_with_a_false_chain_is_refused() {
    let mut world = World::new();
    let [_ann, mut bob] = world.devices(["ann/a", "bob/b"]);
    let right = world.chains.remove("ann").unwrap();
    let mut impostor = world.device("ann", "a", &mut []);
    let letter = world.send(&mut impostor, "u:bob", &[], "it is me");
    world.chains.insert("ann".to_owned(), right);
    let invitation = world.invitations[0].clone();
    assert_eq!(world.open(&mut bob, &invitation), Opened::Unreadable(Unreadable::WrongSender));
    assert_eq!(world.read(&mut bob, &letter), None);
}

#[test]
fn a_group_member_cannot_speak_for_another_one() {
    let mut world = World::new();
    let [mut ann, mut bob, mut eve] = world.devices(["ann/a", "bob/b", "eve/e"]);
    let members = ["ann", "bob", "eve"];
    let first = world.send(&mut ann, "g:nest", &members, "hello");
    assert_eq!(world.read(&mut bob, &first), text("hello"));
    assert_eq!(world.read(&mut eve, &first), text("hello"));
    let mut forged = world.send(&mut eve, "g:nest", &members, "ann says so");
    forged.from = "ann".to_owned();
    assert_eq!(world.open(&mut bob, &forged), Opened::Unreadable(Unreadable::WrongSender));
}

#[test]
fn a_message_cannot_be_repeated_or_moved() {
    let mut world = World::new();
    let [mut ann, mut bob] = world.devices(["ann/a", "bob/b"]);
    let letter = world.send(&mut ann, "u:bob", &[], "yes");
    assert_eq!(world.read(&mut bob, &letter), text("yes"));
    let mut repeated = letter.clone();
    repeated.mid = "another".to_owned();
    assert_eq!(world.read(&mut bob, &repeated), None);
    let mut moved = letter;
    moved.to = "g:nest".to_owned();
    assert_eq!(world.read(&mut bob, &moved), None);
}

#[test]
fn damaged_messages_are_reported() {
    let mut world = World::new();
    let [mut ann, mut bob] = world.devices(["ann/a", "bob/b"]);
    world.send(&mut ann, "u:bob", &[], "yes");
    let letter = world.invitations[0].clone();
    let (welcome, message) = letter.body.split_once(' ').unwrap();
    let middle = message.len() / 2;
    let other = if message[middle..].starts_with('A') { "B" } else { "A" };
    let changed = format!("{}{other}{}", &message[..middle], &message[middle + 1..]);
    for body in [
        String::new(),
        "hello".to_owned(),
        welcome.to_owned(),
        format!("{message} {welcome}"),
        format!("{welcome} {message} {message}"),
        format!("{welcome} {}", &message[..middle / 4 * 4]),
        format!("{welcome} {changed}"),
    ] {
        let damaged = super::DeliveredMessage { body, ..letter.clone() };
        assert_eq!(world.read(&mut bob, &damaged), None, "{}", damaged.body);
    }
    assert_eq!(world.read(&mut bob, &letter), text(""));
}
