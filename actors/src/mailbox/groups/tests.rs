//! Group tests: one order for all members, permissions, and receipts against a simple model.

use std::collections::{BTreeMap, VecDeque};

use proptest::prelude::*;

use super::*;
use crate::ids::{DeviceId, Epoch, Kind, Timestamp};
use crate::level::NEWEST;
use crate::mailbox::checkpoint::{CheckpointIndex, Loader, head_of, save};
use crate::mailbox::rules::Policy;
use crate::message::group::{MEMBERS_MAX, Progress};
use crate::message::{Content, Extra};
use crate::packet::Envelope;

mod access;
mod bots;
mod privacy;
mod references;

const NAMES: [&str; 4] = ["ann", "bob", "cat", "dan"];
const AT: Now = Now {
    level: NEWEST,
    wall: Timestamp(1_000),
    cautious: Timestamp(1_000),
    policy: POLICY,
    large: crate::mailbox::rules::LARGE_GROUP,
};
const POLICY: Policy = Policy {
    expiry: std::time::Duration::from_secs(100),
    history: std::time::Duration::from_secs(100),
};

fn user(name: &str) -> UserId {
    UserId::parse(name).unwrap()
}

fn users(names: &[&str]) -> Vec<UserId> {
    names.iter().map(|name| user(name)).collect()
}

fn id() -> GroupId {
    GroupId::parse("club").unwrap()
}

fn post(from: &str, cid: &str) -> Send {
    let kind = Kind::parse("text").unwrap();
    let content = Content { kind, body: cid.into(), reply_to: None, extra: Extra::None };
    Send {
        from: user(from),
        device: DeviceId::parse("phone").unwrap(),
        to: Conversation::Group(id()),
        cid: Cid::parse(cid).unwrap(),
        content: Arc::new(content),
    }
}

/// A group, and the mailboxes of four users. Envelopes between them are delivered at once.
struct Bench {
    group: Mailbox,
    people: BTreeMap<UserId, Mailbox>,
}

impl Bench {
    fn new() -> Self {
        let people = ["ann", "bob", "cat", "dan"].into_iter();
        let people = people.map(|name| (user(name), Mailbox::new(user(name), Epoch(1)))).collect();
        let mut club = Self { group: Mailbox::new(UserId::of_group(&id()), Epoch(2)), people };
        let phone = DeviceId::parse("phone").unwrap();
        for mailbox in club.people.values_mut() {
            mailbox.ensure_device(&phone, AT).unwrap();
        }
        club
    }

    /// Delivers all envelopes, and those that they cause, until none is left.
    fn settle(&mut self, effects: Vec<Effect>) {
        let mut effects = VecDeque::from(effects);
        while let Some(effect) = effects.pop_front() {
            let mut more = Vec::new();
            match effect {
                Effect::Spread(spreading) => {
                    let Fanout { roster, what, cid, .. } = *spreading;
                    for member in roster.iter().flat_map(|(_, members)| members.iter()) {
                        let mailbox = self.people.get_mut(member).unwrap();
                        mailbox.hear(&what, cid.as_ref(), AT, &mut more);
                    }
                }
                Effect::Enclose(Envelope { to, what }) => {
                    let is_group = to == *self.group_owner();
                    let mailbox =
                        if is_group { Some(&mut self.group) } else { self.people.get_mut(&to) };
                    mailbox.unwrap().receive(what, AT, &mut more);
                }
                _ => {}
            }
            effects.extend(more);
        }
        self.group.check();
        self.people.values().for_each(Mailbox::check);
    }

    fn group_owner(&self) -> &UserId {
        &self.group.features.owner
    }

    fn call(&mut self, by: &str, call: &Call) -> Result<(), Refusal> {
        let mut effects = Vec::new();
        let done = self.group.apply_group_call(&user(by), call, 4, AT, &mut effects);
        self.settle(effects);
        done
    }

    fn create(&mut self, by: &str, members: &[&str]) -> Result<(), Refusal> {
        self.call(by, &Call::Create { title: "Club".into(), members: users(members) })
    }

    fn write(&mut self, from: &str, cid: &str) -> Result<Accepted, Refusal> {
        let mut effects = Vec::new();
        let mid = MessageId(self.group.log.head().0.into());
        let done = self.group.append(post(from, cid), mid, AT, &mut effects);
        self.settle(effects);
        done
    }

    fn acknowledge(&mut self, who: &str, n: u64) {
        let (mut effects, phone) = (Vec::new(), DeviceId::parse("phone").unwrap());
        let mailbox = self.people.get_mut(&user(who)).unwrap();
        mailbox.acknowledge(&phone, Number(n), AT, &mut effects);
        self.settle(effects);
    }

    fn acknowledge_all(&mut self, who: &str) {
        let head = self.people[&user(who)].log.head().0;
        self.acknowledge(who, head);
    }

    fn read(&mut self, who: &str, seq: u64) {
        let mut effects = Vec::new();
        let mailbox = self.people.get_mut(&user(who)).unwrap();
        mailbox.read(&Conversation::Group(id()), Seq(seq), NEWEST, &mut effects);
        self.settle(effects);
    }

    fn log(&self, who: &str) -> Vec<EntryKind> {
        self.people[&user(who)].log.warm.iter().map(|entry| entry.what.clone()).collect()
    }

    /// Returns the sequence numbers of the group's entries in a user's log.
    fn places(&self, who: &str) -> Vec<u64> {
        let place = |what: &EntryKind| match what {
            EntryKind::GroupMessage { seq, .. }
            | EntryKind::Sent { seq, .. }
            | EntryKind::Group { seq, .. } => Some(seq.0),
            _ => None,
        };
        self.log(who).iter().filter_map(place).collect()
    }

    /// Returns the newest receipt that a user got: delivered and read.
    fn told(&self, who: &str) -> (u64, u64) {
        let ticks = |what: &EntryKind| match what {
            EntryKind::Receipt { by: None, delivered, read, .. }
            | EntryKind::ReceiptWithExpired { delivered, read, .. } => Some((delivered.0, read.0)),
            _ => None,
        };
        self.log(who).iter().filter_map(ticks).next_back().unwrap_or_default()
    }

    /// Replaces all mailboxes by their checkpoints.
    fn restore(&mut self) {
        let Self { group, people } = self;
        for mailbox in people.values_mut().chain([group]) {
            let puts: BTreeMap<_, _> =
                save(mailbox, &mut CheckpointIndex::default(), NEWEST).puts.into_iter().collect();
            let (key, head) = puts.iter().find(|(key, _)| head_of(key).is_some()).unwrap();
            assert_eq!(head_of(key).as_ref(), Some(&mailbox.features.owner));
            let loader =
                Loader::new(mailbox.features.owner.clone(), std::slice::from_ref(head)).unwrap();
            let values: Vec<_> = loader.keys().iter().map(|key| puts[key].clone()).collect();
            let (read, _) = loader.finish(&values).unwrap();
            read.check();
            assert_eq!(read, *mailbox);
            *mailbox = read;
        }
    }

    /// Takes step number `at`. `written` has sender and `seq` of the messages that can get a receipt.
    fn take(&mut self, step: Step, at: usize, written: &mut Vec<(usize, u64)>) {
        match step {
            Step::Write(who) => {
                if let Ok(accepted) = self.write(NAMES[who], &format!("c{at}")) {
                    written.push((who, accepted.seq.0));
                }
            }
            Step::Acknowledge(who, back) => {
                let head = self.people[&user(NAMES[who])].log.head().0;
                self.acknowledge(NAMES[who], head.saturating_sub(back));
            }
            Step::Read(who, back) => {
                self.read(NAMES[who], self.group.log.head().0.saturating_sub(back));
            }
            Step::Add(by, whom) => {
                // Messages for which no member has counted need no receipt when somebody joins.
                written.retain(|(who, _)| !self.counted_for(NAMES[*who]).is_empty());
                let _ = self.call(NAMES[by], &Call::Add(users(&[NAMES[whom]])));
            }
            Step::Remove(by, whom) => {
                let gone = self.call(NAMES[by], &Call::Remove(users(&[NAMES[whom]])));
                // Members who were removed get no receipts for their earlier messages, even if
                // they join again.
                if gone.is_ok() {
                    written.retain(|(who, _)| *who != whom);
                }
            }
        }
    }

    /// Returns the progress of the members who count for the receipts of a sender.
    fn counted_for(&self, sender: &str) -> Vec<Progress> {
        let mut counted = self.group.group().unwrap().progress(&user(sender)).unwrap();
        // A member who blocks the sender is shown at 0.
        counted.retain(|member| member.user != user(sender) && member.delivered > Seq(0));
        counted
    }

    fn members(&self) -> Vec<(UserId, bool)> {
        let group = self.group.group().unwrap();
        let any = ["ann", "bob", "cat", "dan"].map(user).into_iter().find(|user| group.has(user));
        any.map(|any| group.info(&any).unwrap().members).unwrap_or_default()
    }
}

#[test]
fn members_get_the_same_order_during_their_membership() {
    let mut club = Bench::new();
    club.create("ann", &["bob", "ann", "bob"]).unwrap();
    club.write("bob", "b1").unwrap();
    club.call("ann", &Call::Add(users(&["cat", "bob"]))).unwrap();
    club.write("ann", "a1").unwrap();
    club.call("ann", &Call::Remove(users(&["bob", "dan"]))).unwrap();
    assert_eq!(club.write("bob", "b2"), Err(Refusal::NotAMember));
    club.write("cat", "c1").unwrap();
    assert_eq!(club.places("ann"), [1, 2, 3, 4, 5, 6]);
    assert_eq!(club.places("bob"), [1, 2, 3, 4, 5], "bob gets all entries up to his removal");
    assert_eq!(
        club.places("cat"),
        [3, 4, 5, 6],
        "cat gets all entries from the one that added her"
    );
    assert_eq!(club.places("dan"), [0; 0]);
    assert_eq!(club.people[&user("bob")].groups(), []);
    assert_eq!(club.people[&user("cat")].groups(), [(id(), "Club".into(), false)]);
    assert!(club.people[&user("ann")].groups()[0].2, "the creator is an admin");
}

#[test]
fn a_repeated_request_gets_the_first_answer() {
    let mut club = Bench::new();
    club.create("ann", &["bob"]).unwrap();
    club.create("ann", &["bob"]).unwrap();
    assert_eq!(club.create("ann", &["cat"]), Err(Refusal::Conflict));
    let first = club.write("ann", "a1").unwrap();
    let again = club.write("ann", "a1").unwrap();
    assert_eq!(again, Accepted { dup: true, ..first });
    let update = Call::Update { title: None, icon: Some("i".into()), status: Some("".into()) };
    for call in [Call::Add(users(&["bob"])), Call::Remove(users(&["cat"])), update.clone(), update]
    {
        club.call("ann", &call).unwrap();
    }
    assert_eq!(club.places("bob"), [1, 2, 3], "only the first update has an effect");
}

/// The sender may not have received the refusal. If a retry succeeded, it would overtake later
/// messages.
#[test]
fn a_refused_message_stays_refused() {
    let mut club = Bench::new();
    club.create("ann", &[]).unwrap();
    assert_eq!(club.write("bob", "b1"), Err(Refusal::NotAMember));
    club.call("ann", &Call::Add(users(&["bob"]))).unwrap();
    club.write("bob", "b2").unwrap();
    assert_eq!(club.write("bob", "b1"), Err(Refusal::NotAMember));
    assert!(club.write("bob", "b2").unwrap().dup);
}

#[test]
fn only_admins_change_the_members() {
    let mut club = Bench::new();
    let update = Call::Update { title: None, icon: None, status: Some("away".into()) };
    assert_eq!(club.call("ann", &update), Err(Refusal::NotFound), "the group does not exist yet");
    club.create("ann", &["bob", "cat"]).unwrap();
    let role = |name: &str, admin| Call::Role { user: user(name), admin };
    for call in [
        Call::Add(users(&["dan"])),
        Call::Remove(users(&["cat"])),
        role("bob", true),
        update.clone(),
    ] {
        assert_eq!(club.call("bob", &call), Err(Refusal::NotAnAdmin));
        assert_eq!(club.call("dan", &call), Err(Refusal::NotAMember));
    }
    assert_eq!(club.call("ann", &role("dan", true)), Err(Refusal::NoSuchMember));
    assert_eq!(club.call("ann", &role("ann", false)), Err(Refusal::LastAdmin));
    club.call("ann", &update).unwrap();
    let info = club.group.group().unwrap().info(&user("cat")).unwrap();
    assert_eq!((info.status.as_deref(), info.icon), (Some("away"), None));
    assert_eq!(club.group.group().unwrap().info(&user("dan")), Err(Refusal::NotAMember));
    // Every member may remove themselves.
    club.call("cat", &Call::Remove(users(&["cat"]))).unwrap();
    assert_eq!(club.members(), [(user("ann"), true), (user("bob"), false)]);
}

#[test]
fn the_oldest_member_follows_the_last_admin() {
    let mut club = Bench::new();
    club.create("dan", &[]).unwrap();
    club.call("dan", &Call::Add(users(&["cat"]))).unwrap();
    club.call("dan", &Call::Add(users(&["ann"]))).unwrap();
    club.call("dan", &Call::Leave).unwrap();
    assert_eq!(club.members(), [(user("cat"), true), (user("ann"), false)]);
    let role = |what: &&EntryKind| matches!(what, EntryKind::Group { news, .. } if matches!(**news, News::Role { .. }));
    assert_eq!(
        club.log("ann").iter().filter(role).count(),
        1,
        "all members learn of the new admin"
    );
    club.call("cat", &Call::Leave).unwrap();
    club.call("ann", &Call::Leave).unwrap();
    assert_eq!(club.members(), []);
    assert_eq!(club.write("ann", "a1"), Err(Refusal::NotAMember));
}

#[test]
fn the_number_of_members_is_limited() {
    let mut group = Mailbox::new(UserId::of_group(&id()), Epoch(2));
    let many = |count: usize| (0..count).map(|at| user(&format!("u{at}"))).collect::<Vec<_>>();
    let create = |members| Call::Create { title: "Club".into(), members };
    let mut call = |call: Call| group.apply_group_call(&user("ann"), &call, 4, AT, &mut Vec::new());
    assert_eq!(call(create(many(MEMBERS_MAX))), Err(Refusal::GroupFull));
    assert_eq!(call(create(many(MEMBERS_MAX - 1))), Ok(()));
    assert_eq!(call(Call::Add(users(&["one-more"]))), Err(Refusal::GroupFull));
    assert_eq!(call(Call::Add(users(&["u1"]))), Ok(()), "the user is already a member");
}

#[test]
fn receipts_cover_all_other_members() {
    let mut club = Bench::new();
    club.create("ann", &["bob", "cat"]).unwrap();
    club.write("ann", "a1").unwrap();
    club.acknowledge_all("bob");
    assert_eq!(club.told("ann"), (0, 0), "cat has not received the message");
    club.acknowledge_all("cat");
    assert_eq!(
        club.told("ann"),
        (2, 1),
        "the message is delivered to all members, and read by none"
    );
    club.read("cat", 2);
    club.read("bob", 99);
    assert_eq!(club.told("ann"), (2, 2));
    // The only member without the message is removed.
    club.write("bob", "b1").unwrap();
    club.acknowledge_all("ann");
    assert_eq!(club.told("bob"), (0, 0));
    club.call("ann", &Call::Remove(users(&["cat"]))).unwrap();
    assert_eq!(club.told("bob").0, 3);
    assert_eq!(club.told("cat"), (0, 0));
}

#[test]
fn a_restored_group_equals_the_saved_one() {
    let mut club = Bench::new();
    club.create("ann", &["bob", "cat"]).unwrap();
    club.write("ann", "a1").unwrap();
    club.acknowledge_all("bob");
    club.restore();
    club.acknowledge_all("cat");
    assert_eq!(club.told("ann").0, 2);
}

#[derive(Debug, Clone)]
enum Step {
    Write(usize),
    Acknowledge(usize, u64),
    Read(usize, u64),
    Add(usize, usize),
    Remove(usize, usize),
}

fn step() -> impl Strategy<Value = Step> {
    let who = 0..4_usize;
    prop_oneof![
        6 => who.clone().prop_map(Step::Write),
        6 => (who.clone(), 0..6_u64).prop_map(|(who, back)| Step::Acknowledge(who, back)),
        4 => (who.clone(), 0..6_u64).prop_map(|(who, back)| Step::Read(who, back)),
        1 => (who.clone(), who.clone()).prop_map(|(by, whom)| Step::Add(by, whom)),
        1 => (who.clone(), who).prop_map(|(by, whom)| Step::Remove(by, whom)),
    ]
}

proptest! {
    /// After any sequence of steps, senders have a receipt for exactly the messages that all other
    /// members have.
    #[test]
    fn receipts_agree_with_a_count_of_all_members(steps in prop::collection::vec(step(), 1..80)) {
        let mut club = Bench::new();
        club.create("ann", &["bob", "cat"]).unwrap();
        let mut written: Vec<(usize, u64)> = Vec::new();
        for (at, step) in steps.into_iter().enumerate() {
            club.take(step, at, &mut written);
            let group = club.group.group().unwrap();
            let Some(any) = NAMES.into_iter().find(|name| group.has(&user(name))) else { break };
            let progress = group.progress(&user(any)).unwrap();
            for (who, seq) in &written {
                let others = || progress.iter().filter(|p| p.user != user(NAMES[*who]));
                let (receipt, alone) = (club.told(NAMES[*who]), others().count() == 0);
                let delivered = others().all(|p| p.delivered.0 >= *seq) && !alone;
                let read = others().all(|p| p.read.0 >= *seq) && !alone;
                prop_assert!(
                    receipt.0 >= *seq || !delivered,
                    "{}: the receipt lacks {seq}: {receipt:?}",
                    NAMES[*who]
                );
                prop_assert!(
                    receipt.1 >= *seq || !read,
                    "{}: the receipt lacks {seq}: {receipt:?}",
                    NAMES[*who]
                );
                prop_assert!(
                    receipt.0 < *seq || delivered || alone,
                    "{}: the receipt for {seq} is too early",
                    NAMES[*who]
                );
                prop_assert!(
                    receipt.1 < *seq || read || alone,
                    "{}: the receipt for {seq} is too early",
                    NAMES[*who]
                );
            }
        }
    }
}
