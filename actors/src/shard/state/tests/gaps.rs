//! Tests of long absences: expired ranges, dropped messages, kept invitations and ended chains.

use std::time::Duration;

use super::scene::*;
use super::*;
use crate::ids::{Seq, shard_of};
use crate::level::NEWEST;
use crate::message::keys::tests::entry;
use crate::message::{Entry, EntryKind, ErasureTarget};
use crate::packet::{Cost, GetChains, GetExpired, ListReceipts};

const INVITATION: (&str, &str) = (".mls", "WELCOME MESSAGE");

impl Scene {
    /// Returns the ranges in a user's list of conversations.
    fn listed(&self, name: &str, conv: Conversation) -> Vec<(u64, u64)> {
        pairs(&self.ask(&user(name), GetExpired { convs: vec![conv] }).unwrap()[0])
    }

    /// Returns the ranges of ann as a member sees them.
    fn ann_as_seen_by(&self, name: &str) -> Vec<(u64, u64)> {
        pairs(&self.ask(&club().owner(), ListReceipts { by: user(name) }).unwrap()[0].expired)
    }

    /// Lets bob write the messages 2 and 3, which expire only for ann.
    fn expire_for_ann(&mut self) {
        for _ in 0..2 {
            self.send("bob", club(), TEXT);
            self.visit(&["bob", "cat"]);
            self.wait(2);
        }
        self.wait(30);
    }

    fn erase(&mut self, by: &str, to: &Conversation, mid: MessageId) {
        let (by, since) = (user(by), Timestamp(0));
        self.change(to.owner(), Change::EraseMessage { by, mid, since, place: None });
    }

    /// Returns the conversations in which a user's log has dropped a change after `after`.
    fn changed(&self, name: &str, after: Number) -> Vec<Conversation> {
        let rows = self.mailbox(name).trimmed_changes(after).conversations;
        rows.into_iter().map(|row| row.conv).collect()
    }

    fn kept(&self, name: &str) -> Vec<MessageId> {
        let whole = self.log(&format!("i:{name}")).into_iter().filter(|it| !it.what.is_erased());
        whole.filter_map(|entry| entry.what.mid()).collect()
    }

    /// Appends a first entry to the chain of ann, and returns it.
    fn begin_chain(&mut self, device: &str) -> Box<str> {
        let owner = UserId::of_keys(&user("ann"));
        let newest = self.state.mailbox(&owner).and_then(|it| it.keys().chain().last().cloned());
        let first = entry("ann", 1, newest.as_deref(), &format!("add {device} ed25519:AAAA"));
        self.change(owner, Change::Keys { call: keys::Call::Append(first.clone()), epoch: EPOCH });
        first
    }

    fn chains(&self) -> keys::Chains {
        self.ask(&UserId::of_keys(&user("ann")), GetChains).unwrap()
    }
}

#[test]
fn a_receipt_that_passes_expired_group_messages_names_them() {
    let mut scene = Scene::new(NEWEST);
    scene.expire_for_ann();
    assert_eq!((scene.listed("bob", club()), scene.ann_as_seen_by("bob")), (vec![], vec![]));
    for seq in [4, 5] {
        scene.send("bob", club(), TEXT);
        scene.visit(&["ann", "cat"]);
        assert_eq!(scene.receipt("bob"), Some((seq, vec![(2, 3)])));
    }
    assert_eq!(scene.ann_as_seen_by("cat"), [(2, 3)]);
    scene.send("ann", club(), TEXT);
    scene.visit(&["bob", "cat"]);
    assert_eq!(scene.receipt("ann"), Some((6, vec![])), "her own range does not concern her");
    scene.wait(100);
    assert_eq!((scene.log("bob"), scene.listed("bob", club())), (vec![], vec![(2, 3)]));
}

#[test]
fn level_4_has_no_ranges_and_keeps_no_keys() {
    let mut scene = Scene::new(4);
    scene.expire_for_ann();
    scene.send("bob", club(), INVITATION);
    scene.visit(&["ann", "cat"]);
    assert_eq!(scene.receipt("bob"), Some((4, vec![])));
    assert!(!scene.state.knows(&UserId::of_kept_invitations(&user("ann"))));
    scene.begin_chain("old");
    scene.begin_chain("new");

    scene.run(Command::level(NEWEST), Duration::ZERO);
    assert!(scene.chains().ended.is_empty());
    let dropped = scene.mailbox("ann").log().low();
    assert_eq!(
        (dropped, scene.mailbox("ann").trimmed(Number(0), None).since),
        (Number(3), dropped)
    );
    scene.send("bob", club(), TEXT);
    scene.wait(70);
    let trimmed = scene.mailbox("ann").trimmed(Number(0), None);
    assert_eq!((trimmed.since, trimmed.conversations[0].n), (dropped, Number(5)));
}

#[test]
fn a_range_is_hidden_from_blocked_senders_and_its_member_from_later_ones() {
    let mut scene = Scene::new(NEWEST);
    scene.expire_for_ann();
    scene.change(user("ann"), Change::People(people::Call::Block(user("bob"))));
    scene.change(user("dan"), Change::Open { epoch: EPOCH });
    scene.call("ann", Call::Add(vec![user("dan")]));
    for name in ["bob", "cat", "dan"] {
        scene.send(name, club(), TEXT);
    }
    scene.visit(&["ann", "bob", "cat", "dan"]);
    for (name, ranges) in [("bob", vec![]), ("cat", vec![(2, 3)])] {
        assert_eq!(scene.receipt(name).unwrap().1, ranges, "{name}");
        assert_eq!(scene.ann_as_seen_by(name), ranges, "{name}");
    }
    assert_eq!(scene.ann_as_seen_by("dan"), []);
}

#[test]
fn a_sender_who_has_left_and_returned_gets_the_earlier_ranges() {
    let mut scene = Scene::new(NEWEST);
    scene.expire_for_ann();
    scene.call("bob", Call::Leave);
    scene.call("ann", Call::Add(vec![user("bob")]));
    scene.send("bob", club(), TEXT);
    scene.visit(&["ann", "cat"]);
    assert_eq!(scene.receipt("bob"), Some((6, vec![(2, 3)])));
}

#[test]
fn the_range_of_a_hidden_member_waits_for_her_read_receipt() {
    let mut scene = Scene::new(NEWEST);
    scene.change(user("ann"), Change::People(people::Call::LastSeen(people::Permitted::Contacts)));
    scene.send("bob", club(), TEXT);
    scene.visit(&["cat"]);
    scene.wait(32);
    scene.send("bob", club(), TEXT);
    scene.visit(&["ann", "cat"]);
    assert_eq!((scene.receipt("bob"), scene.ann_as_seen_by("bob")), (None, vec![]));
    scene.change(user("ann"), Change::Read { conv: club(), seq: Seq(3) });
    assert_eq!(scene.receipt("bob"), Some((3, vec![(2, 2)])));
}

#[test]
fn a_message_that_was_read_or_delivered_is_in_no_range() {
    let mut scene = Scene::new(NEWEST);
    for _ in 2..=4 {
        scene.send("bob", club(), TEXT);
    }
    scene.change(user("ann"), Change::Read { conv: club(), seq: Seq(3) });
    for _ in 0..2 {
        scene.visit(&["cat"]);
        scene.wait(32);
        scene.send("bob", club(), TEXT);
        scene.visit(&["ann", "cat"]);
        scene.send("bob", club(), TEXT);
    }
    assert_eq!(scene.receipt("bob"), Some((7, vec![(4, 4), (6, 6)])));
}

#[test]
fn expired_direct_messages_stay_in_the_list_and_in_later_receipts() {
    let mut scene = Scene::new(NEWEST);
    scene.send("bob", with("ann"), TEXT);
    scene.send("bob", with("ann"), TEXT);
    scene.wait(70);
    assert_eq!(scene.listed("bob", with("ann")), [(1, 2)]);
    scene.send("bob", with("ann"), TEXT);
    scene.visit(&["ann"]);
    assert_eq!(scene.receipt("bob"), Some((3, vec![(1, 2)])));
}

#[test]
fn a_mailbox_remembers_the_newest_dropped_visible_message_of_each_conversation() {
    let mut scene = Scene::new(NEWEST);
    scene.send("bob", club(), TEXT);
    scene.send("ann", with("bob"), TEXT);
    scene.visit(&["ann", "bob"]);
    scene.send("bob", club(), TEXT);
    let newest = scene.mailbox("ann").log().head();
    scene.send("bob", club(), INVITATION);
    scene.send("cat", with("ann"), (".reaction", "x"));
    scene.call("cat", Call::Leave);
    assert_eq!(scene.mailbox("ann").trimmed(Number(0), None).conversations, []);
    scene.wait(32);

    let ann = scene.mailbox("ann");
    let rows = |after: u64, only: Option<&Conversation>| -> Vec<_> {
        let found = ann.trimmed(Number(after), only).conversations.into_iter();
        found.map(|row| (row.conv, row.n, row.title)).collect()
    };
    let all = [(with("bob"), Number(3), None), (club(), newest, Some("Club".into()))];
    assert_eq!(rows(0, None), all);
    assert_eq!(rows(3, None), all[1..]);
    assert_eq!(rows(0, Some(&with("bob"))), all[..1]);
    let trimmed = ann.trimmed(Number(0), None);
    assert_eq!((trimmed.since, trimmed.low), (Number(0), ann.log().head()));
}

#[test]
fn dropped_erasures_and_group_changes_are_listed_apart_from_messages() {
    for level in [5, NEWEST] {
        let mut scene = Scene::new(level);
        let sent = [with("ann"), club()].map(|to| (scene.send("bob", to.clone(), TEXT), to));
        let before = scene.mailbox("ann").log().head();
        sent.iter().for_each(|(mid, to)| scene.erase("bob", to, *mid));
        let erased = scene.mailbox("ann").log().head();
        assert_eq!(scene.mailbox("ann").unread(&club()), 1);
        assert_eq!(scene.mailbox("ann").conversations(None, 1)[0].0.newest, before);
        scene.wait(32);
        let listed = |all: &[Conversation]| if level < 6 { vec![] } else { all.to_vec() };
        assert_eq!(scene.changed("ann", before), listed(&[with("bob"), club()]));
        assert_eq!(scene.changed("bob", before), listed(&[with("ann"), club()]));
        assert_eq!(scene.changed("ann", erased), []);

        scene.call("cat", Call::Leave);
        scene.wait(32);
        assert_eq!(scene.changed("ann", erased), listed(&[club()]));
        assert_eq!(scene.mailbox("ann").trimmed(before, None).conversations, []);
    }
}

#[test]
fn a_disappearance_and_the_erasure_of_a_silent_message_are_no_dropped_changes() {
    let mut scene = Scene::new(NEWEST);
    let story = scene.send("bob", with("ann"), (".story", "x"));
    let (direct, post) = (scene.send("bob", with("ann"), TEXT), scene.send("bob", club(), TEXT));
    scene.send("ann", with("ann"), TEXT);
    scene.call("cat", Call::Leave);
    let names = ["ann", "bob", "cat"];
    let heads = names.map(|name| scene.mailbox(name).log().head());
    scene.erase("bob", &with("ann"), story);
    scene.send("ann", with("ann"), TEXT);
    for (owner, conv, mid) in [(user("ann"), with("bob"), direct), (club().owner(), club(), post)] {
        scene.change(owner, Change::EndMessages(vec![ErasureTarget { conv, mid, seq: Seq(2) }]));
    }
    let is_erasure = |entry: &&Entry| matches!(entry.what, EntryKind::Erased { .. });
    assert_eq!(names.map(|name| scene.log(name).iter().filter(is_erasure).count()), [3, 2, 1]);
    scene.wait(70);
    for (name, head) in names.into_iter().zip(heads) {
        assert!(scene.log(name).is_empty() && scene.changed(name, head).is_empty(), "{name}");
    }
}

#[test]
fn an_invitation_outlasts_its_messages_its_sender_and_the_membership() {
    let mut scene = Scene::new(NEWEST);
    scene.send("bob", club(), TEXT);
    scene.send("bob", club(), (".mls", "MESSAGE"));
    assert!(!scene.state.knows(&UserId::of_kept_invitations(&user("ann"))));
    let sent = [("bob", club()), ("bob", with("ann")), ("ann", with("cat")), ("ann", with("ann"))];
    let mids = sent.map(|(from, to)| scene.send(from, to, INVITATION));
    assert_eq!(scene.kept("bob"), mids[..2]);
    scene.change(user("bob"), Change::Erase);
    scene.call("ann", Call::Leave);
    assert_eq!(scene.kept("bob"), []);
    scene.wait(100);
    assert_eq!((scene.log("ann"), scene.kept("ann")), (vec![], mids.to_vec()));
    assert_eq!(scene.state.user_page(None, 9).0, ["ann", "bob", "cat"].map(user));
    scene.wait(5);
    assert_eq!(scene.kept("ann"), []);
}

#[test]
fn an_erased_invitation_is_not_kept() {
    let mut scene = Scene::new(NEWEST);
    let kept = scene.send("bob", club(), INVITATION);
    for to in [club(), with("ann")] {
        let mid = scene.send("bob", to.clone(), INVITATION);
        scene.erase("bob", &to, mid);
    }
    assert_eq!(["ann", "bob", "cat"].map(|name| scene.kept(name)), [[kept]; 3]);
}

#[test]
fn the_author_pays_for_kept_invitations() {
    let mut scene = Scene::new(NEWEST);
    let copy = Cost::of_copy(INVITATION.0.len() + INVITATION.1.len());
    for (to, copies) in [(with("ann"), 4), (club(), 4 + 8)] {
        scene.send("bob", to, INVITATION);
        assert_eq!(scene.mailbox("bob").usage(scene.state.now()).bytes, copies * copy);
    }
}

#[test]
fn kept_invitations_are_in_the_shard_of_their_user() {
    for (name, shards) in [("ann", 2), ("bob", 64), ("cat", 1_000)] {
        let kept = UserId::of_kept_invitations(&user(name));
        assert_eq!(shard_of(&kept, shards), shard_of(&user(name), shards));
        assert_eq!(UserId::parse_owner(kept.as_str()), Ok(kept));
    }
}

#[test]
fn an_ended_chain_outlasts_its_successor_and_the_account() {
    let mut scene = Scene::new(NEWEST);
    let old = vec![scene.begin_chain("old")];
    let new = vec![scene.begin_chain("new")];
    assert_eq!(scene.chains(), keys::Chains { present: new.clone(), ended: vec![old.clone()] });
    scene.wait(10);
    for _repeated in 0..2 {
        scene.change(UserId::of_keys(&user("ann")), Change::Erase);
    }
    scene.wait(90);
    assert_eq!(scene.chains(), keys::Chains { present: vec![], ended: vec![old, new.clone()] });
    scene.wait(5);
    assert_eq!(scene.chains().ended, [new]);
    scene.wait(10);
    assert_eq!(scene.chains(), keys::Chains::default());
}

#[test]
fn the_oldest_ended_chain_makes_room() {
    let mut scene = Scene::new(NEWEST);
    let chains: Vec<_> = (0..70).map(|at| vec![scene.begin_chain(&format!("d{at}"))]).collect();
    assert_eq!(scene.chains().ended, chains[5..69]);
}
