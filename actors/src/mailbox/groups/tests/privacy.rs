//! Group privacy tests: the receipts of members who block others or hide their presence.

use super::*;
use crate::message::people::{self, Permitted};

impl Bench {
    pub(super) fn set(&mut self, who: &str, call: people::Call) {
        self.people.get_mut(&user(who)).unwrap().change_settings(call, &mut Vec::new()).unwrap();
    }

    /// Returns the progress of ann as a member sees it: delivered and read.
    fn ann_as_seen_by(&self, who: &str) -> (u64, u64) {
        let all = self.group.group().unwrap().progress(&user(who)).unwrap();
        (all[0].delivered.0, all[0].read.0)
    }
}

#[test]
fn a_blocked_member_learns_nothing_of_the_progress_of_the_blocker() {
    let mut club = Bench::new();
    club.create("ann", &["bob", "cat"]).unwrap();
    club.set("ann", people::Call::Block(user("bob")));
    club.write("bob", "b1").unwrap();
    club.write("cat", "c1").unwrap();
    for who in ["ann", "bob", "cat"] {
        club.acknowledge_all(who);
        club.read(who, 3);
    }
    assert_eq!((club.told("bob"), club.ann_as_seen_by("bob")), ((3, 3), (0, 0)));
    assert_eq!((club.told("cat"), club.ann_as_seen_by("cat")), ((3, 3), (3, 3)));

    club.set("ann", people::Call::Unblock(user("bob")));
    club.write("bob", "b2").unwrap();
    club.acknowledge_all("ann");
    club.acknowledge_all("cat");
    assert_eq!((club.told("bob"), club.ann_as_seen_by("bob")), ((4, 3), (4, 3)));
}

#[test]
fn a_blocked_sender_gets_the_receipts_of_the_other_members() {
    let mut club = Bench::new();
    club.create("ann", &["bob", "cat"]).unwrap();
    club.set("ann", people::Call::Block(user("bob")));
    club.write("bob", "b1").unwrap();
    club.read("cat", 2);
    club.acknowledge_all("ann");
    assert_eq!(club.told("bob"), (2, 2), "ann has not read the message");
    club.write("bob", "b2").unwrap();
    club.acknowledge_all("cat");
    assert_eq!(club.told("bob"), (3, 2), "ann has not received the message");
}

#[test]
fn a_sender_whom_all_others_block_gets_no_receipt() {
    let mut club = Bench::new();
    club.create("ann", &["bob"]).unwrap();
    club.set("ann", people::Call::Block(user("bob")));
    club.write("bob", "b1").unwrap();
    club.read("ann", 2);
    assert_eq!(club.told("bob"), (0, 0));
}

#[test]
fn a_block_list_leaves_with_its_member() {
    let mut club = Bench::new();
    club.create("cat", &["ann", "bob"]).unwrap();
    club.set("ann", people::Call::Block(user("bob")));
    club.write("bob", "b1").unwrap();
    club.read("ann", 2);
    club.call("ann", &Call::Leave).unwrap();
    club.read("cat", 2);
    assert_eq!(club.told("bob"), (2, 2));
}

#[test]
fn a_stranger_learns_only_what_a_hidden_member_has_read() {
    let mut club = Bench::new();
    club.create("bob", &["ann"]).unwrap();
    club.set("ann", people::Call::LastSeen(Permitted::Contacts));
    club.write("bob", "b1").unwrap();
    club.acknowledge_all("ann");
    assert_eq!((club.told("bob"), club.ann_as_seen_by("bob")), ((0, 0), (1, 1)));
    club.write("bob", "b2").unwrap();
    club.read("ann", 2);
    assert_eq!(club.told("bob"), (2, 2), "no device has the second message");
}
