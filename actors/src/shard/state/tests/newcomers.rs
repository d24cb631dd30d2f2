//! Tests of people who join a group: the terms of its link, and the receipts for earlier messages.

use std::time::Duration;

use super::scene::*;
use super::*;
use crate::ids::Seq;
use crate::level::NEWEST;
use crate::message::EntryKind;
use crate::message::group::{LinkHash, MEMBERS_MAX, News, Posters};
use crate::message::sign_in::Refused;
use crate::packet::{DescribeGroup, GetExpired, GetGroupLink, ListReceipts};

const LINK: LinkHash = LinkHash([7; 32]);

impl Scene {
    fn open_link(&mut self) {
        self.call("ann", Call::OpenLink { hash: LINK, expires_at: self.wall.after(DAY) });
    }

    fn creates_accounts(&self) -> bool {
        self.ask(&club().owner(), GetGroupLink).unwrap().1.unwrap().creates_accounts
    }

    /// Returns the changes of the group that bob has got after its creation.
    fn news(&self) -> Vec<News> {
        let all = self.log("bob").into_iter().filter_map(|entry| match entry.what {
            EntryKind::Group { news, .. } => Some(News::clone(&news)),
            _ => None,
        });
        all.skip(1).collect()
    }
}

#[test]
fn members_get_one_entry_for_each_change_of_the_link_or_of_control() {
    let mut scene = Scene::new(NEWEST);
    let control = Call::update([None, None, None], None, Some(Posters::Admins)).unwrap();
    for _repeated in 0..2 {
        scene.open_link();
        scene.call("ann", control.clone());
    }
    let details = scene.ask(&club().owner(), DescribeGroup { by: user("bob") }).unwrap();
    assert!(details.may_call(&user("ann")) && !details.may_call(&user("bob")));
    assert!(details.has_link(scene.wall) && !details.has_link(scene.wall.after(DAY)));
    for _repeated in 0..2 {
        scene.call("ann", Call::Link(None));
    }
    assert_eq!(scene.news(), [News::Link(true), News::Control(Posters::Admins), News::Link(false)]);
}

#[test]
fn level_5_logs_no_change_of_the_link() {
    let mut scene = Scene::new(5);
    scene.call("ann", Call::Link(Some(LINK)));
    assert_eq!(scene.news(), []);
    scene.run(Command::level(NEWEST), Duration::ZERO);
    assert!(!scene.creates_accounts(), "a released link keeps its meaning");
}

#[test]
fn a_link_creates_accounts_for_one_full_group_while_its_creator_is_an_admin() {
    let mut scene = Scene::new(NEWEST);
    scene.open_link();
    let mut group = scene.mailbox("g:club").group().unwrap().clone();
    let now = scene.wall;
    assert_eq!(group.admit_account(LinkHash([8; 32]), now), Err(Refused::UnknownLink.into()));
    assert_eq!(group.admit_account(LINK, now.after(DAY)), Err(Refused::ExpiredLink.into()));
    let admitted = (0..2 * MEMBERS_MAX).filter(|_| group.admit_account(LINK, now).is_ok());
    assert_eq!(admitted.count(), MEMBERS_MAX);

    assert!(scene.creates_accounts());
    scene.call("ann", Call::Leave);
    assert!(!scene.creates_accounts());
}

#[test]
fn a_message_from_before_all_other_members_counts_as_not_received() {
    for (level, ranges) in [(NEWEST, vec![(4, 5)]), (5, vec![])] {
        let mut scene = Scene::new(level);
        scene.call("bob", Call::Leave);
        scene.call("cat", Call::Leave);
        scene.send("ann", club(), TEXT);
        scene.send("ann", club(), TEXT);
        scene.call("ann", Call::Add(vec![user("bob")]));
        scene.send("ann", club(), TEXT);
        scene.visit(&["bob"]);
        assert_eq!(scene.receipt("ann").unwrap().0, 7);
        let listed = scene.ask(&user("ann"), GetExpired { convs: vec![club()] });
        assert_eq!(pairs(&listed.unwrap()[0]), ranges);
        let members = scene.ask(&club().owner(), ListReceipts { by: user("ann") }).unwrap();
        assert_eq!(members[1].since, Some(Seq(6)));
    }
}

#[test]
fn a_later_member_does_not_change_the_receipt_of_the_earlier_ones() {
    let mut scene = Scene::new(NEWEST);
    scene.call("cat", Call::Leave);
    scene.send("ann", club(), TEXT);
    scene.call("ann", Call::Add(vec![user("cat")]));
    assert!(scene.receipt("ann").is_none_or(|(delivered, _)| delivered < 3));
    scene.visit(&["bob"]);
    let (delivered, ranges) = scene.receipt("ann").unwrap();
    assert!(delivered >= 3 && ranges.is_empty());
}
