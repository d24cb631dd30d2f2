//! Group access tests: members who can post, and joining by a link.

use super::*;
use crate::level::NEWEST;
use crate::message::group::{Access, LinkHash, Posters};

const LINK: LinkHash = LinkHash([1; 32]);
const OTHER: LinkHash = LinkHash([2; 32]);

fn posters(posters: Posters) -> Call {
    Call::Configure { title: None, icon: None, status: None, posters }
}

impl Bench {
    fn react(&mut self, from: &str, cid: &str) -> Result<Accepted, Refusal> {
        self.send_kind(from, cid, ".reaction")
    }

    fn send_kind(&mut self, from: &str, cid: &str, kind: &str) -> Result<Accepted, Refusal> {
        let mut send = post(from, cid);
        let kind = Kind::parse(kind).unwrap();
        send.content = Arc::new(Content { kind, ..(*send.content).clone() });
        let mut effects = Vec::new();
        let done = self.group.append(send, MessageId(77), AT, &mut effects);
        self.settle(effects);
        done
    }

    fn access(&self) -> Access {
        self.group.group().unwrap().access()
    }

    /// Replaces the group by its stored form.
    fn reopen(&mut self) {
        use crate::mailbox::checkpoint::{CheckpointIndex, Loader, head_of, save};
        let changes = save(&mut self.group, &mut CheckpointIndex::default(), NEWEST);
        let puts: BTreeMap<_, _> = changes.puts.into_iter().collect();
        let (_, head) = puts.iter().find(|(key, _)| head_of(key).is_some()).unwrap();
        let loader =
            Loader::new(self.group.features.owner.clone(), std::slice::from_ref(head)).unwrap();
        let values: Vec<_> = loader.keys().iter().map(|key| puts[key].clone()).collect();
        let (read, _) = loader.finish(&values).unwrap();
        assert_eq!(read, self.group);
        self.group = read;
    }
}

#[test]
fn only_admins_post_if_they_say_so_but_all_members_react() {
    let mut club = Bench::new();
    club.create("ann", &["bob"]).unwrap();
    assert_eq!(club.call("bob", &posters(Posters::Admins)), Err(Refusal::NotAnAdmin));
    club.call("ann", &posters(Posters::Admins)).unwrap();
    club.call("ann", &posters(Posters::Admins)).unwrap();
    assert_eq!(club.places("bob"), [1, 2], "the repeated request changes nothing");
    club.reopen();
    assert_eq!(club.write("bob", "b1"), Err(Refusal::OnlyAdminsPost));
    club.write("ann", "a1").unwrap();
    club.react("bob", "b2").unwrap();
    assert_eq!(club.react("cat", "c1"), Err(Refusal::NotAMember));
    club.call("ann", &posters(Posters::All)).unwrap();
    assert_eq!(club.write("bob", "b1"), Err(Refusal::OnlyAdminsPost), "b1 stays refused");
    club.write("bob", "b3").unwrap();
}

#[test]
fn only_an_admin_can_claim_to_be_one() {
    let mut club = Bench::new();
    club.create("ann", &["bob"]).unwrap();
    let mut claim = |from: &str, cid: &str, level: u8| {
        let mut send = post(from, cid);
        let extra = Extra::Client(r#"{"as_admin":true}"#.into());
        send.content = Arc::new(Content { extra, ..(*send.content).clone() });
        club.group.append(send, MessageId(77), Now { level, ..AT }, &mut Vec::new()).map(drop)
    };
    assert_eq!(claim("bob", "b1", 5), Ok(()), "older replicas accept it");
    assert_eq!(claim("bob", "b2", NEWEST), Err(Refusal::NotAnAdmin));
    assert_eq!(claim("ann", "a1", NEWEST), Ok(()));
}

#[test]
fn one_request_changes_the_title_and_the_posters() {
    let mut club = Bench::new();
    club.create("ann", &["bob"]).unwrap();
    let title = Some("News".into());
    let call = Call::Configure { title, icon: None, status: None, posters: Posters::Admins };
    club.call("ann", &call).unwrap();
    assert_eq!(club.places("bob"), [1, 2]);
    assert_eq!(club.people[&user("bob")].groups(), [(id(), "News".into(), false)]);
    assert_eq!(club.group.group().unwrap().info(&user("bob")).unwrap().title, "News".into());
    assert_eq!(club.access(), Access { posters: Posters::Admins, ..Access::default() });
}

#[test]
fn a_link_lets_users_join_until_it_is_replaced_or_ended() {
    let mut club = Bench::new();
    assert_eq!(club.call("bob", &Call::Join(LINK)), Err(Refusal::NotFound));
    club.create("ann", &["dan"]).unwrap();
    assert_eq!(club.call("bob", &Call::Join(LINK)), Err(Refusal::NotFound));
    assert_eq!(club.call("dan", &Call::Link(Some(LINK))), Err(Refusal::NotAnAdmin));
    assert_eq!(club.call("bob", &Call::Link(Some(LINK))), Err(Refusal::NotAMember));
    club.call("ann", &Call::Link(Some(LINK))).unwrap();
    assert!(club.access().has_link);
    club.reopen();
    assert_eq!(club.call("bob", &Call::Join(OTHER)), Err(Refusal::NotFound));
    club.call("bob", &Call::Join(LINK)).unwrap();
    club.call("bob", &Call::Join(LINK)).unwrap();
    assert_eq!(club.places("ann"), [1, 2, 3], "joining again changes nothing");
    assert_eq!(club.places("bob"), [3]);
    assert_eq!(club.members()[2], (user("bob"), false));
    club.call("ann", &Call::Link(Some(OTHER))).unwrap();
    for who in ["bob", "cat"] {
        assert_eq!(club.call(who, &Call::Join(LINK)), Err(Refusal::NotFound));
    }
    club.call("ann", &Call::Link(None)).unwrap();
    assert_eq!(club.call("cat", &Call::Join(OTHER)), Err(Refusal::NotFound));
    assert_eq!(club.access(), Access::default());
}

#[test]
fn removed_users_need_a_new_link_but_those_who_left_do_not() {
    let mut club = Bench::new();
    club.create("ann", &["bob", "cat"]).unwrap();
    club.call("ann", &Call::Link(Some(LINK))).unwrap();
    club.call("ann", &Call::Remove(users(&["bob"]))).unwrap();
    club.call("cat", &Call::Leave).unwrap();
    club.reopen();
    club.call("ann", &Call::Link(Some(LINK))).unwrap();
    assert_eq!(club.call("bob", &Call::Join(LINK)), Err(Refusal::Removed), "the link is the same");
    club.call("cat", &Call::Join(LINK)).unwrap();
    // An admin can change their mind.
    club.call("ann", &Call::Add(users(&["bob"]))).unwrap();
    club.call("bob", &Call::Leave).unwrap();
    club.call("bob", &Call::Join(LINK)).unwrap();
    club.call("ann", &Call::Remove(users(&["bob"]))).unwrap();
    club.call("ann", &Call::Link(Some(OTHER))).unwrap();
    club.call("bob", &Call::Join(OTHER)).unwrap();
}

#[test]
fn nobody_joins_a_full_or_an_empty_group() {
    let mut group = Mailbox::new(UserId::of_group(&id()), Epoch(2));
    let many = (1..MEMBERS_MAX).map(|at| user(&format!("u{at}"))).collect();
    let mut call =
        |by: &str, call: Call| group.apply_group_call(&user(by), &call, 4, AT, &mut Vec::new());
    call("ann", Call::Create { title: "Club".into(), members: many }).unwrap();
    call("ann", Call::Link(Some(LINK))).unwrap();
    assert_eq!(call("bob", Call::Join(LINK)), Err(Refusal::GroupFull));
    assert_eq!(call("u1", Call::Join(LINK)), Ok(()));
    let mut club = Bench::new();
    club.create("ann", &[]).unwrap();
    club.call("ann", &Call::Link(Some(LINK))).unwrap();
    club.call("ann", &Call::Leave).unwrap();
    assert_eq!(club.call("bob", &Call::Join(LINK)), Err(Refusal::NotFound));
}

#[test]
fn removed_users_need_a_new_invitation_also_after_a_new_link() {
    let admit = |name, at| Call::Admit { user: user(name), invited_at: Timestamp(at) };
    let enter = |at| Call::Enter { title: "Club".into(), invited_at: Timestamp(at) };
    let (before, after) = (AT.wall.0 - 1, AT.wall.0 + 1);
    let mut club = Bench::new();
    club.create("ann", &["bob", "cat", "dan"]).unwrap();
    club.call("ann", &Call::Remove(users(&["bob", "cat"]))).unwrap();
    club.call("ann", &Call::Link(Some(LINK))).unwrap();
    club.reopen();
    assert_eq!(club.call("ann", &admit("bob", before)), Err(Refusal::Removed));
    assert_eq!(club.call("cat", &enter(before)), Err(Refusal::Removed));
    assert_eq!(club.call("dan", &admit("bob", after)), Err(Refusal::NotAnAdmin));
    club.call("ann", &admit("bob", after)).unwrap();
    club.call("cat", &enter(after)).unwrap();
    club.call("bob", &Call::Leave).unwrap();
    club.call("ann", &admit("bob", before)).unwrap();
    assert_eq!(club.members().len(), 4);
}

#[test]
fn an_operator_appoints_expels_and_closes_and_can_repeat_each() {
    let mut club = Bench::new();
    club.create("ann", &["bob", "cat"]).unwrap();
    club.call("ann", &Call::Link(Some(LINK))).unwrap();
    assert_eq!(club.call("dan", &Call::Appoint), Err(Refusal::NoSuchMember));
    for _ in 0..2 {
        club.call("ann", &Call::Expel).unwrap();
        club.call("cat", &Call::Appoint).unwrap();
    }
    let members = club.group.group().unwrap().info(&user("bob")).unwrap().members;
    assert_eq!(members, [(user("bob"), true), (user("cat"), true)]);
    assert_eq!(club.places("bob"), [1, 2, 3, 4, 5]);
    let enter = Call::Enter { title: "Club".into(), invited_at: Timestamp(0) };
    for call in [Call::Join(LINK), enter] {
        assert_eq!(club.call("ann", &call), Err(Refusal::Removed));
    }
    for _ in 0..2 {
        club.call("dan", &Call::Close).unwrap();
    }
    assert!(club.people.values().all(|mailbox| mailbox.groups().is_empty()));
    assert!(!club.access().has_link);
}

#[test]
fn a_group_stays_encrypted_from_the_first_encrypted_message_of_a_member_on() {
    let mut club = Bench::new();
    club.create("ann", &["bob"]).unwrap();
    club.write("ann", "a1").unwrap();
    assert_eq!(club.send_kind("cat", "c1", "mls"), Err(Refusal::NotAMember));
    assert!(!club.access().is_encrypted);
    club.send_kind("bob", "b1", ".mls").unwrap();
    club.write("ann", "a2").unwrap();
    club.reopen();
    assert!(club.access().is_encrypted);
}
