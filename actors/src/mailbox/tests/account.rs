//! Account tests: changing passwords, mailboxes without a password, and erased accounts.

use std::sync::Arc;

use super::user;
use crate::features::change::{Change, Outcome};
use crate::ids::{Epoch, GroupId, Seq, ShardId, Timestamp, UserId};
use crate::level::Version;
use crate::mailbox::rules::{Effect, LARGE_GROUP, Mailbox, Now, Policy};
use crate::message::group::{Call, News};
use crate::message::{EntryKind, Refusal};
use crate::packet::EnvelopeKind;
use crate::shard::state::{Batch, Command, State};

/// A single shard, and the index of its last command.
struct Shard(State, u64);

impl Shard {
    fn new() -> Self {
        Self(State::new(ShardId(0), 1), 0)
    }

    fn change(&mut self, name: &str, change: Change) -> Outcome {
        self.1 += 1;
        let commands = vec![Command::Mailbox(user(name), change)];
        let batch = Batch { wall: Timestamp(self.1), commands, ..Batch::default() };
        self.0.apply(self.1, 1, batch, &mut Vec::new())[0]
    }

    fn rise(&mut self, level: u8) {
        self.1 += 1;
        let commands = vec![Command::Level { level, version: Version::CURRENT }];
        let batch = Batch { wall: Timestamp(self.1), commands, ..Batch::default() };
        self.0.apply(self.1, 1, batch, &mut Vec::new());
    }

    fn password(&self) -> Option<&str> {
        self.0.mailbox(&user("bob")).and_then(|mailbox| mailbox.password())
    }
}

fn password(old: &str, new: &str) -> Change {
    Change::Password { old: old.into(), new: new.into() }
}

#[test]
fn a_password_is_changed_only_in_place_of_the_one_that_was_verified() {
    let mut shard = Shard::new();
    assert_eq!(shard.change("bob", password("a", "b")), Outcome::Refused(Refusal::NotFound));
    shard.change("bob", Change::Register { epoch: Epoch(1), password: "a".into() });
    assert_eq!(shard.change("bob", password("a", "b")), Outcome::Done);
    assert_eq!(shard.password(), Some("b"));
    assert_eq!(
        shard.change("bob", password("a", "b")),
        Outcome::Done,
        "the repeated change succeeds"
    );
    assert_eq!(shard.change("bob", password("a", "c")), Outcome::Refused(Refusal::Conflict));
    assert_eq!(shard.password(), Some("b"));
    assert_eq!(shard.change("bob", password("b", "c")), Outcome::Done);
    assert_eq!(shard.password(), Some("c"));
}

#[test]
fn a_user_without_a_password_gets_one_from_level_2_on() {
    let mut shard = Shard::new();
    shard.change("bob", Change::Open { epoch: Epoch(1) });
    assert_eq!(shard.change("bob", password("", "b")), Outcome::Refused(Refusal::Conflict));
    assert_eq!(shard.password(), None);
    shard.rise(2);
    assert_eq!(shard.change("bob", password("a", "b")), Outcome::Refused(Refusal::Conflict));
    assert_eq!(shard.change("bob", password("", "b")), Outcome::Done);
    assert_eq!(
        shard.change("bob", password("", "b")),
        Outcome::Done,
        "the repeated change succeeds"
    );
    assert_eq!(shard.change("bob", password("", "c")), Outcome::Refused(Refusal::Conflict));
    assert_eq!(shard.password(), Some("b"));
}

#[test]
fn an_erased_user_of_an_issuer_stays_the_owner_from_level_2_on() {
    for (level, password, left) in
        [(1, "$issuer$x", None), (2, "$issuer$x", Some("$issuer$x")), (2, "$argon2id$x", None)]
    {
        let mut shard = Shard::new();
        shard.rise(level);
        shard.change("bob", Change::Register { epoch: Epoch(1), password: password.into() });
        assert_eq!(shard.change("bob", Change::Erase), Outcome::Done);
        assert_eq!(shard.password(), left, "{password} at level {level}");
    }
}

#[test]
fn opening_an_existing_mailbox_changes_nothing() {
    let mut shard = Shard::new();
    assert_eq!(shard.change("bob", Change::Open { epoch: Epoch(1) }), Outcome::Done);
    assert_eq!(shard.change("bob", Change::Open { epoch: Epoch(2) }), Outcome::Done);
    let epoch = |shard: &Shard| shard.0.mailbox(&user("bob")).map(|mailbox| mailbox.epoch);
    assert_eq!(epoch(&shard), Some(Epoch(1)));
    let register = Change::Register { epoch: Epoch(3), password: "a".into() };
    assert_eq!(shard.change("bob", register), Outcome::Refused(Refusal::Taken));
    assert_eq!((epoch(&shard), shard.password()), (Some(Epoch(1)), None));
}

#[test]
fn an_erased_user_leaves_all_groups() {
    let club = GroupId::parse("club").unwrap();
    let wall = Timestamp(7);
    let now = Now {
        level: crate::level::NEWEST,
        wall,
        cautious: wall,
        policy: Policy::default(),
        large: LARGE_GROUP,
    };
    for hears_first in [true, false] {
        let mut group = Mailbox::new(UserId::of_group(&club), Epoch(1));
        let mut bob = Mailbox::new(user("bob"), Epoch(2));
        let (title, mut effects) = ("Club".into(), Vec::new());
        let call = Call::Create { title, members: vec![user("bob")] };
        group.apply_group_call(&user("ann"), &call, 1, now, &mut effects).unwrap();
        let what = effects.into_iter().find_map(|effect| match effect {
            Effect::Spread(spreading) => Some(spreading.what),
            _ => None,
        });
        let (what, mut effects) = (what.unwrap(), Vec::new());
        if hears_first {
            bob.hear(&what, None, now, &mut effects);
            effects.clear();
            bob.erase(2, &mut effects);
        } else {
            bob.erase(2, &mut effects);
            bob.hear(&what, None, now, &mut effects);
        }
        let envelopes: Vec<_> = effects
            .iter()
            .filter_map(|effect| match effect {
                Effect::Enclose(envelope) => Some((envelope.to.clone(), envelope.what.clone())),
                _ => None,
            })
            .collect();
        let left = EnvelopeKind::Left { by: user("bob") };
        assert_eq!(envelopes, [(UserId::of_group(&club), left.clone())], "{hears_first}");
        for _ in 0..2 {
            group.receive(left.clone(), now, &mut Vec::new());
            group.check();
        }
        let members: Vec<_> = group.group().unwrap().members().cloned().collect();
        assert_eq!(members, [user("ann")]);
        assert_eq!(group.log().head().0, 2, "the log has the creation and one removal");
        // The erased user ignores changes of other members.
        let news = Arc::new(News::Removed(vec![user("bob")]));
        let other =
            EntryKind::Group { group: club.clone(), seq: Seq(3), at: wall, by: user("ann"), news };
        let mut effects = Vec::new();
        bob.hear(&other, None, now, &mut effects);
        assert_eq!(effects, []);
    }
}
