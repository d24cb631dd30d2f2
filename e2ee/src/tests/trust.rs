//! Trust: the rules around the keys that need a clock. `web/tests/trust` has those for both libraries.

use std::time::Duration;

use serde_json::{Map, json};

use super::{DAY, HOUR, World, text};
use crate::{Outgoing, ReaderCheck, ReaderWarning, Refusal, Rules, SavedMessage};

fn names(users: &[&str]) -> Vec<String> {
    users.iter().map(|user| (*user).to_owned()).collect()
}

/// Lets a connected device check its new groups.
fn warning(world: &mut World, rules: &mut Rules) -> Option<ReaderWarning> {
    rules.caught_up(world.now);
    world.now += Duration::from_secs(61);
    while let ReaderCheck::Needs(needs) = rules.check_readers(world.now) {
        world.supply(rules, needs);
    }
    rules.take_warning()
}

#[test]
fn an_envelope_has_at_most_100_bytes() {
    let import =
        json!({"import": {"at": 1_767_225_660_000_u64, "from": "\"Ölmühle\" ".repeat(20)}});
    let (reply_to, ttl_s) = (Some("7".repeat(26)), Some(2_592_000));
    let message = SavedMessage { reply_to, ttl_s, client: Some(import), ..SavedMessage::default() };
    let mut fields = Map::new();
    message.add_envelope(&mut fields);
    assert!((95..=100).contains(&format!(r#","e":{}"#, fields["e"]).len()), "{fields:?}");
}

#[test]
fn an_answer_is_not_encrypted_for_keys_that_became_new_after_its_request() {
    let mut world = World::new();
    let [mut ann, _] = world.devices(["ann/phone", "bob/phone"]);
    world.send(&mut ann, "u:bob", &[], "secret");
    world.chains.remove("bob");
    world.device("bob", "thief", &mut []);
    world.now += 2 * HOUR;
    let answer =
        Outgoing { cid: "1", conv: "u:bob", members: &[], kind: ".earlier", body: "{}", ttl: None };
    assert_eq!(world.seal(&mut ann, &answer), Err(Refusal::NewKeys("bob".to_owned())));
}

#[test]
fn a_removed_key_counts_for_a_device_that_was_away_until_it_has_caught_up() {
    let mut world = World::new();
    let [mut phone, mut laptop, mut bob] = world.devices(["ann/phone", "ann/laptop", "bob/pc"]);
    let [first, second] = ["first", "second"].map(|it| world.send(&mut laptop, "u:bob", &[], it));
    world.remove(&mut phone, "laptop");
    world.now += 20 * DAY;
    world.tell_chain(&mut bob, "ann");
    let mut bob = bob.restarted();
    assert_eq!(world.read(&mut bob, &first), text("first"));
    bob.caught_up(world.now);
    assert_eq!(world.read(&mut bob.restarted(), &second), None);
}

#[test]
fn a_reader_has_joined_while_away_only_after_a_gap_and_an_absence_by_the_own_clock() {
    // Each case has the days of the connections, and the positions at which their delivery starts.
    let cases: [(&[(u32, u64)], bool); 5] = [
        (&[(35, 9)], true),
        (&[(6, 9)], false),
        (&[(5, 1), (10, 9)], false),
        (&[(35, 1), (36, 9)], false),
        (&[(35, 9), (40, 9), (45, 9)], false),
    ];
    for (connections, is_away) in cases {
        let mut world = World::new();
        let all = ["ann", "bob", "carl", "eve"];
        let [mut ann, mut bob, ..] = world.devices(["ann/pc", "bob/pc", "carl/pc", "eve/pc"]);
        bob.learn_members("g:G", &names(&all[..2]));
        for (day, n) in [(0, 1)].iter().chain(connections) {
            bob = bob.restarted();
            bob.connected_at(*day * DAY);
            bob.delivery_starts("first", *n, world.now);
            bob.caught_up(world.now);
        }
        assert_eq!(bob.group_after_absence().is_some(), is_away, "{connections:?}");
        bob.learn_members_after_absence("g:G", &names(&all[..3]));
        let letter = world.send(&mut ann, "g:G", &all, "welcome");
        world.read(&mut bob, &letter).unwrap();
        let warnings = [warning(&mut world, &mut bob), bob.take_warning()].into_iter().flatten();
        let found: Vec<_> = warnings.map(|it| (it.unannounced, it.while_away)).collect();
        let expected = match is_away {
            true => vec![(names(&["carl"]), true), (names(&["eve"]), false)],
            false => vec![(names(&["carl", "eve"]), false)],
        };
        assert_eq!(found, expected, "{connections:?}");
    }
}

#[test]
fn a_removed_member_is_explained_only_in_keys_from_the_time_of_the_removal() {
    let mut world = World::new();
    let [mut ann, mut bob, _] = world.devices(["ann/phone", "bob/phone", "carl/phone"]);
    let all = ["ann", "bob", "carl"];
    bob.learn_members("g:G", &names(&all));
    bob.left("g:G", &names(&["carl"]), world.now);
    let letter = world.send(&mut ann, "g:G", &all, "on its way");
    world.read(&mut bob, &letter).unwrap();
    assert_eq!(warning(&mut world, &mut bob), None);
    assert_eq!(bob.present_readers("g:G"), ["ann", "bob"]);

    world.now += 8 * DAY;
    let letter = world.send(&mut ann, "g:G", &all, "a week later");
    world.read(&mut bob, &letter).unwrap();
    assert_eq!(warning(&mut world, &mut bob).unwrap().unannounced, ["carl"]);
    let letter = world.send(&mut bob, "g:G", &all, "without Carl");
    assert_eq!(bob.present_readers("g:G"), all);

    world.read(&mut ann, &letter).unwrap();
    ann.removed_here("g:G", "carl", world.now);
    world.send(&mut ann, "g:G", &all, "without Carl, too");
    assert_eq!(ann.present_readers("g:G"), ["ann", "bob"]);
}
