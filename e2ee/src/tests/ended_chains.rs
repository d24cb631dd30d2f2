//! Ended chains: messages of a sender who has started over, or has deleted the account.

use std::time::Duration;

use super::{DAY, World, text};
use crate::{Keys, Outgoing, Refusal, Rules, Unencrypted};

impl World {
    /// Ends the chain of a user, as the deletion of the account does.
    fn end_chain(&mut self, user: &str) {
        let chain = self.chains.remove(user).unwrap();
        self.ended.entry(user.to_owned()).or_default().push(chain);
    }

    /// Returns a device that has begun a new chain.
    pub(super) fn start_over(&mut self, user: &str, device: &str) -> Rules {
        let mut rules = Rules::new(user, device);
        self.tell_chain(&mut rules, user);
        self.end_chain(user);
        self.chains.insert(user.to_owned(), vec![rules.begin_chain().unwrap()]);
        self.tell_chain(&mut rules, user);
        self.upload(&mut rules);
        rules
    }
}

#[test]
fn a_compared_chain_counts_after_its_end_until_the_log_is_read() {
    let mut world = World::new();
    let [mut ann, mut bob] = world.devices(["ann/a", "bob/old"]);
    world.tell_chain(&mut ann, "bob");
    ann.accept_keys("bob", true);
    let [first, second] = ["first", "second"].map(|it| world.send(&mut bob, "u:ann", &[], it));
    world.start_over("bob", "new");
    world.now += 20 * DAY;
    assert_eq!(world.tell_chain(&mut ann, "bob"), Keys::New);
    let mut ann = ann.restarted();
    assert_eq!(world.read(&mut ann, &first), text("first"));
    assert!(ann.has_former_keys(&first.mid));
    ann.caught_up(world.now);
    assert_eq!(world.read(&mut ann.restarted(), &second), None);
}

#[test]
fn unknown_chains_count_by_their_hashes_and_keep_the_invitation_of_a_group() {
    let mut world = World::new();
    let [mut ann, mut bob, mut dora] = world.devices(["ann/a", "bob/1", "dora/d"]);
    let all = ["ann", "bob", "dora"];
    let first = world.send(&mut bob, "g:G", &all, "from bob");
    world.read(&mut dora, &first).unwrap();
    let second = world.send(&mut dora, "g:G", &all, "from dora");
    assert_eq!(world.invitations.len(), 1);
    world.start_over("bob", "2");
    world.start_over("bob", "3");
    assert_eq!(world.read(&mut ann, &second), text("from dora"));
    assert_eq!(world.read(&mut ann, &first), text("from bob"));
    assert_eq!([&first, &second].map(|it| ann.has_former_keys(&it.mid)), [true, false]);
    let next = world.send(&mut ann, "g:G", &all, "for the new keys");
    assert_eq!(world.read(&mut bob, &next), None);
}

#[test]
fn an_invented_ended_chain_is_refused() {
    let mut world = World::new();
    let [mut ann, mut impostor] = world.devices(["ann/a", "bob/impostor"]);
    let letter = world.send(&mut impostor, "u:ann", &[], "it is me");
    world.end_chain("bob");
    world.devices(["bob/b"]);
    assert_eq!(world.read(&mut ann, &letter), None);
    // The claim that the account is deleted makes no first contact of a known user.
    world.end_chain("bob");
    world.ended.get_mut("bob").unwrap().reverse();
    assert_eq!(world.read(&mut ann.restarted(), &letter), None);
}

#[test]
fn a_later_chain_does_not_bring_back_the_keys_of_an_ended_one() {
    let mut world = World::new();
    let [mut ann, mut thief] = world.devices(["ann/a", "bob/stolen"]);
    let letter = world.send(&mut thief, "u:ann", &[], "late");
    world.start_over("bob", "2");
    world.tell_chain(&mut ann, "bob");
    ann.caught_up(world.now);
    world.start_over("bob", "3");
    assert_eq!(world.read(&mut ann.restarted(), &letter), None);
}

#[test]
fn a_deleted_stranger_is_a_first_contact_that_gets_nothing() {
    let mut world = World::new();
    let [mut ann, mut bob, _] = world.devices(["ann/a", "bob/b", "dora/d"]);
    let letter = world.send(&mut bob, "g:G", &["ann", "bob"], "bye");
    world.end_chain("bob");
    assert_eq!(world.read(&mut ann, &letter), text("bye"));
    assert!(ann.has_former_keys(&letter.mid));

    let mut ann = ann.restarted();
    let direct =
        Outgoing { cid: "1", conv: "u:bob", members: &[], kind: "text", body: "hi", ttl: None };
    let refusal = Refusal::Downgrade(Unencrypted::NoKeys("bob".to_owned()));
    assert_eq!(world.seal(&mut ann, &direct), Err(refusal), "neither keys nor clear text");
    let next = world.send(&mut ann, "g:H", &["ann", "bob", "dora"], "without bob");
    assert_eq!(world.read(&mut bob, &next), None);
    assert!(!ann.accept_keys("bob", true));
    assert_eq!(ann.contact("bob"), Ok(None));
    assert!(ann.unsaved(&[], world.now).lines.iter().all(|line| line["contact"] != "bob"));

    world.now += Duration::from_secs(60);
    world.devices(["bob/other"]);
    assert_eq!(world.tell_chain(&mut ann, "bob"), Keys::New);
}

#[test]
fn a_chain_that_returns_by_an_undo_is_the_present_one_again() {
    let mut world = World::new();
    let [mut ann, mut bob] = world.devices(["ann/a", "bob/b"]);
    world.tell_chain(&mut ann, "bob");
    let chain = world.chains["bob"].clone();
    world.start_over("bob", "thief");
    world.tell_chain(&mut ann, "bob");
    ann.caught_up(world.now);
    world.chains.insert("bob".to_owned(), chain);
    world.now += DAY;
    let letter = world.send(&mut bob, "u:ann", &[], "back");
    assert_eq!(world.read(&mut ann, &letter), text("back"));
    assert!(!ann.has_former_keys(&letter.mid));
}

#[test]
fn the_predecessor_of_a_known_chain_does_not_count_after_a_further_one() {
    let mut world = World::new();
    let [mut ann, mut thief] = world.devices(["ann/a", "bob/stolen"]);
    let letter = world.send(&mut thief, "u:ann", &[], "late");
    world.start_over("bob", "2");
    world.tell_chain(&mut ann, "bob");
    ann.caught_up(world.now);
    world.start_over("bob", "3");
    world.tell_chain(&mut ann, "bob");
    assert_eq!(world.read(&mut ann, &letter), None);
}

#[test]
fn a_further_chain_with_an_ended_key_does_not_bring_it_back() {
    for user in ["bob", "eve"] {
        let mut world = World::new();
        let [mut ann, mut thief] = world.devices(["ann/a", "bob/stolen"]);
        let letter = world.send(&mut thief, "u:ann", &[], "late");
        world.tell_chain(&mut ann, "bob");
        world.start_over("bob", "2");
        world.tell_chain(&mut ann, "bob");
        ann.caught_up(world.now);

        let mut state = serde_json::json!(Rules::new(user, "stolen"));
        state["key"] = serde_json::json!(thief)["key"].take();
        let mut copy: Rules = serde_json::from_value(state).unwrap();
        world.tell_chain(&mut copy, user);
        world.chains.insert(user.to_owned(), vec![copy.begin_chain().unwrap()]);
        world.start_over(user, "3");
        world.tell_chain(&mut ann, user);
        ann.learn_ended_chains(user, &world.ended[user], world.now);
        assert_eq!(world.read(&mut ann, &letter), None, "{user}");
    }
}

#[test]
fn a_known_chain_ends_with_its_account() {
    let mut world = World::new();
    let [mut ann, mut bob, second] = world.devices(["ann/a", "bob/b", "bob/second"]);
    world.tell_chain(&mut ann, "bob");
    ann.accept_keys("bob", true);
    let known = world.chains["bob"].clone();
    let [first, late] = ["first", "late"].map(|it| world.send(&mut bob, "u:ann", &[], it));
    world.chains.get_mut("bob").unwrap().push(second.remove_device("b").unwrap());
    world.end_chain("bob");
    world.tell_chain(&mut ann, "bob");
    assert!(ann.can_end("bob") && !ann.can_end("ann") && !ann.can_end("eve"));
    ann.learn_ended_chains("bob", &world.ended["bob"], world.now);
    assert!(!ann.can_end("bob") && ann.has_only_ended_chain("bob"));
    let refusal = Refusal::Downgrade(Unencrypted::NoKeys("bob".to_owned()));
    assert_eq!(ann.readers("u:bob", &[], world.now).err(), Some(refusal));
    assert_eq!(ann.contact("bob"), Ok(None));
    assert_eq!(world.read(&mut ann, &first), text("first"));
    assert!(ann.has_former_keys(&first.mid));
    ann.caught_up(world.now);
    assert_eq!(world.read(&mut ann.restarted(), &late), None);

    ann.learn_chain("bob", &known, world.now).unwrap();
    assert_eq!(ann.active_devices("bob"), ["second"], "a seen removal stays");
}
