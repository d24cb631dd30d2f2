//! Bad members: a group names a member with bad keys, and goes on encrypted.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::Deserialize;

use super::recorded_streams::recorded;
use super::{DAY, Packages, World, text};
use crate::rules::{Outgoing, Readers, Refusal, Rules};
use crate::streams::GENERATION_MAX;

const CLUB: &str = "g:club";
const ALL: [&str; 3] = ["ann", "bob", "eve"];
const MINUTE: Duration = Duration::from_secs(60);

fn phone(user: &str) -> (String, String) {
    (user.to_owned(), "phone".to_owned())
}

fn club() -> (World, [Rules; 3]) {
    let mut world = World::new();
    let devices = world.devices(["ann/phone", "bob/phone", "eve/phone"]);
    (world, devices)
}

fn left_out(world: &World, rules: &Rules) -> Vec<String> {
    match rules.readers(CLUB, &ALL.map(str::to_owned), world.now) {
        Ok(Readers::Devices { without, .. }) => without,
        other => panic!("not encrypted: {other:?}"),
    }
}

#[test]
fn each_recorded_bad_package_costs_only_its_member() {
    #[derive(Deserialize)]
    struct Record {
        at: u64,
        chains: BTreeMap<String, Vec<String>>,
        last: String,
        long: Option<String>,
        good: String,
        refused: BTreeMap<String, String>,
    }
    let Record { at, chains, last, long, good, refused } = recorded("packages/flaws");
    let mut world = World { now: Duration::from_millis(at), chains, ..World::new() };
    world.packages.insert(phone("bob"), Packages { single: Vec::new(), last, long });
    let ann = world.approved("ann", "phone", &mut []);
    let mut left_out_with = |last| {
        world.packages.insert(phone("eve"), Packages { last, ..Packages::default() });
        let mut ann = ann.clone();
        world.send(&mut ann, CLUB, &ALL, "hello");
        left_out(&world, &ann)
    };
    assert!(left_out_with(good).is_empty());
    for (flaw, package) in refused {
        assert_eq!(left_out_with(package), ["eve"], "{flaw}");
    }
}

#[test]
fn a_member_without_packages_uses_up_none_of_the_others_and_is_taken_in_later() {
    let (mut world, [mut ann, mut bob, mut eve]) = club();
    let good = world.packages.remove(&phone("eve")).unwrap();
    for _ in 0..3 {
        let letter = world.send(&mut ann, CLUB, &ALL, "some");
        assert_eq!(world.read(&mut bob, &letter), text("some"));
        assert_eq!(left_out(&world, &ann), ["eve"]);
        world.now += MINUTE;
    }
    assert_eq!(world.packages[&phone("bob")].single.len(), 7);
    world.packages.insert(phone("eve"), good);
    let letter = world.send(&mut ann, CLUB, &ALL, "all");
    assert_eq!(world.read(&mut eve, &letter), text("all"));
    assert!(left_out(&world, &ann).is_empty());
}

#[test]
fn a_member_with_a_forged_chain_is_left_out_until_it_is_good_and_gets_no_clear_text() {
    let (mut world, [mut ann, mut bob, mut eve]) = club();
    let forged = world.chains["bob"][0].replace("user bob", "user eve");
    let good = world.chains.insert("eve".to_owned(), vec![forged]).unwrap();
    let letter = world.send(&mut ann, CLUB, &ALL, "some");
    assert_eq!(world.read(&mut bob, &letter), text("some"));
    assert_eq!(world.read(&mut eve, &letter), None);
    assert_eq!(left_out(&world, &ann), ["eve"]);
    let members = &["ann", "eve"].map(str::to_owned);
    let pair = Outgoing { cid: "1", conv: "g:pair", members, kind: "text", body: "hi", ttl: None };
    assert!(matches!(world.seal(&mut ann, &pair), Err(Refusal::InvalidChain(..))));

    world.chains.insert("eve".to_owned(), good);
    world.now += MINUTE;
    let letter = world.send(&mut ann, CLUB, &ALL, "all");
    assert_eq!(world.read(&mut eve, &letter), text("all"));
}

#[test]
fn a_lifetime_between_the_clocks_of_cluster_and_sender_stops_no_group() {
    let (mut world, [mut ann, mut bob, mut eve]) = club();
    let last = eve.packages(0, false, world.now - 70 * DAY).unwrap().unwrap().last;
    world.packages.insert(phone("eve"), Packages { last, ..Packages::default() });
    let letter = world.send(&mut ann, CLUB, &ALL, "some");
    assert_eq!(world.read(&mut bob, &letter), text("some"));
    assert_eq!(left_out(&world, &ann), ["eve"]);
}

#[test]
fn a_jump_to_the_last_generation_stops_no_group() {
    let (mut world, [mut ann, mut bob, mut eve]) = club();
    world.send(&mut eve, CLUB, &["eve"], "alone");
    let mut state = serde_json::to_value(&eve).unwrap();
    for group in state["groups"].as_object_mut().unwrap().values_mut() {
        group["generation"] = (GENERATION_MAX - 1).into();
    }
    let last = world.send(&mut serde_json::from_value(state).unwrap(), CLUB, &ALL, "last");
    assert_eq!(world.read(&mut ann, &last), text("last"));
    let next = world.send(&mut ann, CLUB, &["ann", "bob"], "next");
    assert_eq!(world.read(&mut bob, &next), text("next"));
    let reply = world.send(&mut bob, CLUB, &["ann", "bob"], "reply");
    assert_eq!(reply.invitations, next.invitations, "both use the new group");
}
