//! Restore: the cluster has gone back in time, and encrypted conversations go on.

use super::{World, text};
use crate::rules::{Approval, Keys, Rules};

/// Returns a new device of ann that has begun a chain of its own.
fn begun_anew(world: &mut World) -> Rules {
    let mut phone = Rules::new("ann", "phone");
    world.tell_chain(&mut phone, "ann");
    world.chains.insert("ann".to_owned(), vec![phone.begin_chain().unwrap()]);
    world.tell_chain(&mut phone, "ann");
    phone
}

#[test]
fn a_new_epoch_replaces_a_group_whose_invitation_is_lost() {
    let mut world = World::new();
    let [mut ann, mut bob] = world.devices(["ann/laptop", "bob/phone"]);
    ann.learn_epoch("first");
    world.send(&mut ann, "u:bob", &[], "lost");
    world.invitations.clear();
    ann.learn_epoch("first");
    let unreadable = world.send(&mut ann, "u:bob", &[], "in the old group");
    assert_eq!(world.read(&mut bob, &unreadable), None);

    let mut ann = ann.restarted();
    ann.learn_epoch("second");
    let letter = world.send(&mut ann, "u:bob", &[], "after the restore");
    assert_eq!(world.read(&mut bob, &letter), text("after the restore"));
}

#[test]
fn a_chain_that_began_after_the_backup_is_appended_again() {
    let mut world = World::new();
    let [_lost] = world.devices(["ann/laptop"]);
    let backup = world.chains.clone();
    let mut phone = begun_anew(&mut world);
    let present = std::mem::replace(&mut world.chains, backup);
    assert_eq!(world.tell_chain(&mut phone, "ann"), Keys::Expected);
    assert_eq!(phone.approval(), Approval::Active);
    assert_eq!(phone.lost_entries(), present["ann"]);
}

#[test]
fn a_chain_that_no_node_accepts_any_more_is_begun_again_only_after_a_restore() {
    let mut world = World::new();
    let [_lost] = world.devices(["ann/laptop"]);
    let mut phone = begun_anew(&mut world);
    world.chains.clear();
    phone.learn_epoch("first");
    world.tell_chain(&mut phone, "ann");
    assert_eq!(phone.approval(), Approval::Active);
    phone.learn_epoch("second");
    world.tell_chain(&mut phone, "ann");
    assert_eq!(phone.approval(), Approval::First);
}
