//! Own chain: no node moves a device into another chain of its user.

use serde_json::json;

use super::World;
use super::backup::write;
use crate::{Approval, BackupError, CodeError, Rules};

fn begin_anew(world: &mut World, rules: &mut Rules) {
    world.tell_chain(rules, "bob");
    world.chains.insert("bob".to_owned(), vec![rules.begin_chain().unwrap()]);
    assert!(follows(world, rules));
}

fn follows(world: &World, rules: &mut Rules) -> bool {
    *rules = rules.restarted();
    world.tell_chain(rules, "bob");
    rules.approval() == Approval::Active
}

fn copy(world: &World) -> World {
    World { chains: world.chains.clone(), ..World::new() }
}

#[test]
fn a_branch_without_a_removal_needs_the_consent_of_the_user() {
    let [mut world, mut invented] = [World::new(), World::new()];
    invented.approved("bob", "pc", &mut []);
    let [mut phone, mut stolen] = world.devices(["bob/phone", "bob/stolen"]);
    let mut branch = copy(&world);
    branch.add_code(&mut stolen);
    world.remove(&mut phone, "stolen");
    for served in [&branch, &invented, &branch] {
        assert!(!follows(served, &mut phone));
        assert_eq!(phone.open_backup(None, 0).err(), Some(BackupError::NotActive));
    }
    assert!(follows(&world, &mut phone));
    assert!(!follows(&branch, &mut phone));
    phone.accept_keys("bob", false);
    assert!(follows(&branch, &mut phone));
}

#[test]
fn a_branch_that_loses_no_removal_is_followed() {
    let mut world = World::new();
    let [mut phone, mut laptop] = world.devices(["bob/phone", "bob/laptop"]);
    let mut restored = copy(&world);
    world.add_code(&mut phone);
    restored.add_code(&mut laptop);
    assert!(follows(&restored, &mut phone));
}

#[test]
fn a_device_that_has_begun_anew_returns_to_no_earlier_chain() {
    let mut earlier = World::new();
    let mut devices = earlier.devices(["bob/phone", "bob/laptop"]);
    let before = copy(&earlier);
    earlier.add_code(&mut devices[0].clone());
    for rules in &mut devices {
        begin_anew(&mut copy(&before), rules);
        assert!(!follows(&earlier, &mut rules.clone()));
        rules.learn_epoch("before a restore");
        rules.learn_epoch("after it");
        assert!(!follows(&World::new(), rules));
        assert!(!follows(&earlier, rules));
    }
}

#[test]
fn only_the_device_that_has_begun_anew_opens_the_backup_of_a_replaced_chain() {
    let mut world = World::new();
    let mut lost = world.approved("bob", "lost", &mut []);
    let code = world.add_code(&mut lost);
    let (heads, chains) = ([write(&mut lost, None, 0)], [world.chains["bob"].clone()]);
    let mut first = Rules::new("bob", "first");
    begin_anew(&mut world, &mut first);
    let mut second = world.approved("bob", "second", std::slice::from_mut(&mut first));
    assert_eq!(second.unlock_backup(&code, None, &heads, &chains), Err(CodeError::Replaced));
    assert!(second.rescued_roots().is_empty());
    first.unlock_backup(&code, None, &heads, &chains).unwrap();
    assert_eq!(first.rescued_roots(), [json!(1)]);
}

#[test]
fn a_device_that_has_seen_another_chain_recovers_with_fresh_keys() {
    let [mut world, mut invented] = [World::new(), World::new()];
    let mut lost = world.approved("bob", "lost", &mut []);
    let code = world.add_code(&mut lost);
    let [_, mut phone] = invented.devices(["bob/pc", "bob/phone"]);
    assert!(!follows(&world, &mut phone));
    let digits = phone.approval();
    phone.unlock_backup(&code, None, &[], &[]).unwrap();
    assert_ne!(phone.approval(), digits);
    let entry = phone.recover(&code, &[]).unwrap().unwrap();
    world.append(&mut phone, entry);
    assert!(follows(&world, &mut phone));
    assert!(!follows(&invented, &mut phone));
}
