//! User settings tests: blocking, presence visibility and profiles, also after a restart and an
//! erasure.

use proptest::prelude::*;

use super::*;
use crate::ids::{
    Cid, Conversation, DeviceId, Epoch, GroupId, Kind, MessageId, Seq, ShardId, Timestamp,
};
use crate::level;
use crate::mailbox::change::{Change, Outcome};
use crate::mailbox::checkpoint::{self, CheckpointIndex, Loader};
use crate::mailbox::peer_counters::FREE_PEERS_MAX;
use crate::mailbox::rules::{Effect, Mailbox, Now};
use crate::message::group::News;
use crate::message::{Content, Extra, Limit, Send};
use crate::packet::{self, Answer, EnvelopeKind, Wire};
use crate::shard::state::{Batch, Command, ShardEffect, State};

fn user(name: &str) -> UserId {
    UserId::parse(name).unwrap()
}

/// A shard that contains bob's mailbox.
struct Bench {
    state: State,
    index: u64,
    effects: Vec<Effect>,
}

impl Bench {
    fn new() -> Self {
        let mut bench = Self { state: State::new(ShardId(0), 1), index: 0, effects: Vec::new() };
        bench.change(Change::Register { epoch: Epoch(1), password: "a".into() });
        bench
    }

    fn change(&mut self, change: Change) -> Outcome {
        self.index += 1;
        let commands = vec![Command::Mailbox(user("bob"), change)];
        let batch = Batch { wall: Timestamp(self.index), commands, ..Batch::default() };
        let mut happened = Vec::new();
        let outcome = self.state.apply(self.index, 1, batch, &mut happened)[0];
        self.state.check();
        self.effects = happened
            .into_iter()
            .filter_map(|event| match event {
                ShardEffect::Mailbox(_, effect) => Some(effect),
                _ => None,
            })
            .collect();
        outcome
    }

    fn wants(&mut self, call: Call) -> Outcome {
        self.change(Change::People(call))
    }

    fn append(&mut self, from: &str, cid: &str) -> Outcome {
        let content = Content {
            kind: Kind::parse("text").unwrap(),
            body: "hi".into(),
            reply_to: None,
            extra: Extra::None,
        };
        let send = Send {
            from: user(from),
            device: DeviceId::parse("phone").unwrap(),
            to: Conversation::User(user("bob")),
            cid: Cid::parse(cid).unwrap(),
            content: content.into(),
        };
        self.change(Change::Append { mid: MessageId(self.index.into()), send: Box::new(send) })
    }

    fn bob(&self) -> &Mailbox {
        self.state.mailbox(&user("bob")).unwrap()
    }

    /// Restores bob's mailbox from a checkpoint. Also returns the chunks of its head.
    fn stored(&self) -> (Mailbox, Vec<Vec<u8>>) {
        Self::restored(self.bob().clone())
    }

    fn restored(mut mailbox: Mailbox) -> (Mailbox, Vec<Vec<u8>>) {
        let mut stored = CheckpointIndex::default();
        let changes = checkpoint::save(&mut mailbox, &mut stored, crate::level::NEWEST);
        let value =
            |key: &Vec<u8>| changes.puts.iter().find(|(put, _)| put == key).unwrap().1.clone();
        let chunks: Vec<_> = checkpoint::head_keys(&mailbox.features.owner, stored.chunks())
            .iter()
            .map(value)
            .collect();
        let loader = Loader::new(mailbox.features.owner.clone(), &chunks).unwrap();
        let values: Vec<_> = loader.keys().iter().map(value).collect();
        (loader.finish(&values).unwrap().0, chunks)
    }

    fn again(&self) -> Mailbox {
        self.stored().0
    }

    /// Returns bob's profile summary. It must be the same from memory and from disk.
    fn profile(&self, by: &str) -> VisibleProfile {
        let (by, (_, chunks)) = (user(by), self.stored());
        let shown = self.bob().summary_for(&by);
        assert_eq!(checkpoint::profile(&chunks, &by).unwrap(), shown);
        assert!(
            checkpoint::profile(&chunks[1..], &by).is_err(),
            "a head without its first chunk is refused"
        );
        shown
    }
}

fn accepted(outcome: Outcome) -> (u64, bool) {
    match outcome {
        Outcome::Accepted(accepted) => (accepted.seq.0, accepted.dup),
        other => panic!("not accepted: {other:?}"),
    }
}

const BLOCKED: Outcome = Outcome::Refused(Refusal::Blocked);

#[test]
fn a_blocked_sender_is_refused_except_for_retries() {
    let mut bench = Bench::new();
    assert_eq!(accepted(bench.append("ann", "c1")), (1, false));
    assert_eq!(bench.wants(Call::Block(user("ann"))), Outcome::Done);
    assert_eq!(
        bench.effects,
        [Effect::Visibility(Some(user("ann"))), Effect::Changed(AccountPart::Blocked)]
    );
    assert_eq!(bench.append("ann", "c2"), BLOCKED);
    assert_eq!(bench.effects, [], "a refused message has no effect");
    assert_eq!(bench.bob().log().head().0, 1);
    assert_eq!(
        accepted(bench.append("ann", "c1")),
        (1, true),
        "a retry of an accepted message gets its first answer"
    );
    assert_eq!(accepted(bench.append("cat", "c1")), (1, false), "other users are not blocked");
    assert_eq!(bench.wants(Call::Block(user("ann"))), Outcome::Done);
    assert_eq!(bench.effects, [], "blocking a user again has no effect");
    assert_eq!(bench.wants(Call::Unblock(user("ann"))), Outcome::Done);
    assert_eq!(
        bench.effects,
        [Effect::Visibility(Some(user("ann"))), Effect::Changed(AccountPart::Blocked)]
    );
    assert_eq!(
        accepted(bench.append("ann", "c2")),
        (2, false),
        "refused messages use no sequence number"
    );
    assert_eq!(bench.wants(Call::Unblock(user("ann"))), Outcome::Done);
    assert_eq!(bench.effects, []);
}

#[test]
fn contacts_without_a_message_are_limited_but_requests_can_be_accepted() {
    let mut bob = Mailbox::new(user("bob"), Epoch(1));
    bob.features.peers.count_received(&user("ann"), &Kind::parse("text").unwrap(), level::NEWEST);
    let mut accept = |name: &str| bob.change_settings(Call::Accept(user(name)), &mut Vec::new());
    for at in 1..FREE_PEERS_MAX {
        assert_eq!(accept(&format!("u{at}")), Ok(()));
    }
    assert_eq!(accept("one-more"), Err(Refusal::Limit(Limit::Contacts)));
    assert_eq!((accept("u7"), accept("ann")), (Ok(()), Ok(())));
    let pages = std::iter::successors(Some(bob.contacts(None)), |page| {
        page.last().map(|last| bob.contacts(Some(last)))
    });
    assert_eq!(pages.flatten().count(), FREE_PEERS_MAX);
}

#[test]
fn the_block_list_is_limited_and_excludes_the_owner() {
    let mut bench = Bench::new();
    assert_eq!(bench.wants(Call::Block(user("bob"))), Outcome::Refused(Refusal::Oneself));
    for at in 0..BLOCKED_MAX {
        assert_eq!(bench.wants(Call::Block(user(&format!("u{at}")))), Outcome::Done);
    }
    let refused = Outcome::Refused(Refusal::TooManyBlocked);
    assert_eq!(bench.wants(Call::Block(user("one-more"))), refused);
    assert_eq!(
        bench.wants(Call::Block(user("u7"))),
        Outcome::Done,
        "blocking a blocked user succeeds at the limit"
    );
    assert_eq!(bench.bob().blocked().len(), BLOCKED_MAX);
    assert_eq!(&bench.again(), bench.bob(), "the checkpoint contains all settings");
    bench.wants(Call::Unblock(user("u7")));
    assert_eq!(bench.wants(Call::Block(user("one-more"))), Outcome::Done);
}

#[test]
fn the_settings_decide_who_sees_the_presence() {
    let mut bench = Bench::new();
    let sees = |bench: &Bench, name: &str| bench.bob().shows_itself_to(&user(name));
    assert!(sees(&bench, "ann"), "by default, all users see the presence");
    bench.wants(Call::LastSeen(Permitted::Contacts));
    assert_eq!(bench.effects, [Effect::Visibility(None), Effect::Changed(AccountPart::Settings)]);
    bench.append("ann", "c1");
    assert!(!sees(&bench, "ann"), "a user who has only sent a message is no contact");
    assert!(sees(&bench, "bob"), "users see their own presence");
    assert!(!bench.bob().hides());
    bench.wants(Call::LastSeen(Permitted::Nobody));
    assert!(!sees(&bench, "ann") && sees(&bench, "bob") && bench.bob().hides());
    bench.wants(Call::LastSeen(Permitted::Nobody));
    assert_eq!(bench.effects, [], "repeating the setting has no effect");
    bench.wants(Call::LastSeen(Permitted::Everyone));
    assert!(sees(&bench, "ann") && !bench.bob().hides());
    bench.wants(Call::Block(user("ann")));
    assert!(!sees(&bench, "ann") && sees(&bench, "cat"));
}

#[test]
fn the_first_message_makes_its_recipient_a_contact() {
    let mut mailbox = Mailbox::new(user("bob"), Epoch(1));
    let sent = |seq: u64| EnvelopeKind::Sent {
        mid: MessageId(1),
        conv: Conversation::User(user("ann")),
        seq: Seq(seq),
        at: Timestamp(1),
        cid: Cid::parse(&format!("c{seq}")).unwrap(),
        device: DeviceId::parse("phone").unwrap(),
        content: Content {
            kind: Kind::parse("text").unwrap(),
            body: "hi".into(),
            reply_to: None,
            extra: Extra::None,
        }
        .into(),
    };
    let now = State::new(ShardId(0), 1).now();
    let mut effects = Vec::new();
    mailbox.change_settings(Call::LastSeen(Permitted::Contacts), &mut effects).unwrap();
    for (seq, news) in [(1, true), (2, false)] {
        effects.clear();
        mailbox.receive(sent(seq), now, &mut effects);
        let became_visible = effects.contains(&Effect::Visibility(Some(user("ann"))));
        assert_eq!(became_visible, news, "{seq}");
        assert!(mailbox.shows_itself_to(&user("ann")));
    }
    assert!(!mailbox.shows_itself_to(&user("cat")));
}

#[test]
fn blocked_users_see_only_the_name() {
    let mut bench = Bench::new();
    let name = Some("Bob".into());
    let (about, avatar) = (Some("about".into()), Some("blob:1".into()));
    let whole = Profile { name: name.clone(), about, avatar };
    assert_eq!(bench.wants(Call::Describe(whole.clone())), Outcome::Done);
    assert_eq!(bench.effects, [Effect::Changed(AccountPart::Profile)]);
    assert_eq!(bench.wants(Call::Describe(whole.clone())), Outcome::Done);
    assert_eq!(bench.effects, [], "nothing has changed");
    assert_eq!(bench.bob().profile_for(&user("ann")), whole);
    bench.wants(Call::Block(user("ann")));
    assert_eq!(bench.bob().profile_for(&user("ann")), Profile { name, ..Profile::default() });
    assert_eq!(bench.bob().profile_for(&user("bob")), whole);
}

#[test]
fn a_summary_differs_between_readers_only_after_a_block() {
    let mut bench = Bench::new();
    let profile = |avatar: Option<&str>| ProfileSummary {
        name: Some("Bob".into()),
        avatar: avatar.map(Into::into),
    };
    assert_eq!(bench.profile("ann"), VisibleProfile::default());
    bench.wants(Call::Describe(Profile { name: Some("Bob".into()), ..Profile::default() }));
    bench.wants(Call::Block(user("ann")));
    assert_eq!(bench.profile("ann"), VisibleProfile { profile: profile(None), to: Audience::All });
    bench.wants(Call::Describe(Profile { avatar: Some("blob:1".into()), ..Profile::default() }));
    assert_eq!(
        bench.profile("ann"),
        VisibleProfile { profile: profile(None), to: Audience::Asker }
    );
    assert_eq!(
        bench.profile("cat"),
        VisibleProfile { profile: profile(Some("blob:1")), to: Audience::Asker }
    );
    for at in 0..BLOCKED_MAX - 1 {
        bench.wants(Call::Block(user(&format!("{at:064}"))));
    }
    assert!(bench.stored().1.len() > 1, "the head must have several chunks");
    assert_eq!(
        bench.profile("ann"),
        VisibleProfile { profile: profile(None), to: Audience::Asker }
    );
    for name in bench.bob().blocked() {
        bench.wants(Call::Unblock(name));
    }
    assert_eq!(
        bench.profile("ann"),
        VisibleProfile { profile: profile(Some("blob:1")), to: Audience::All }
    );
    bench.change(Change::Erase);
    assert_eq!(bench.profile("ann"), VisibleProfile::default());
}

#[test]
fn settings_are_deleted_with_the_account() {
    let mut bench = Bench::new();
    let name = Profile { name: Some("Bob".into()), ..Profile::default() };
    bench.wants(Call::Describe(name.clone()));
    bench.wants(Call::Block(user("ann")));
    bench.wants(Call::LastSeen(Permitted::Nobody));
    bench.change(Change::Erase);
    let bob = bench.again();
    assert_eq!((bob.blocked(), bob.settings()), (Vec::new(), Settings::default()));
    assert_eq!(bob.profile_for(&user("cat")), Profile::default());
    for call in [Call::Block(user("ann")), Call::Describe(name)] {
        assert_eq!(bench.wants(call), Outcome::Refused(Refusal::Gone));
    }
}

fn at_level(level: u8) -> Now {
    Now { level, ..State::new(ShardId(0), 1).now() }
}

/// Returns the message of ann to bob with this number.
fn letter(number: u64, kind: &str) -> Send {
    let kind = Kind::parse(kind).unwrap();
    Send {
        from: user("ann"),
        device: DeviceId::parse("phone").unwrap(),
        to: Conversation::User(user("bob")),
        cid: Cid::parse(&format!("c{number}")).unwrap(),
        content: Content { kind, body: "hi".into(), reply_to: None, extra: Extra::None }.into(),
    }
}

#[test]
fn silent_messages_neither_make_nor_end_a_contact_from_level_3_on() {
    for (messages, is_contact) in [
        ([(3, ".x"), (3, ".x")], false),
        ([(3, ".x"), (3, "text")], true),
        ([(3, "text"), (3, ".x")], true),
        ([(2, ".x"), (3, ".x")], true),
    ] {
        let mut bob = Mailbox::new(user("bob"), Epoch(1));
        for (number, (level, kind)) in (1..).zip(messages) {
            let Send { from, device, cid, content, .. } = letter(number, kind);
            let (mid, seq, at) = (MessageId(number.into()), Seq(number), Timestamp(1));
            let conv = Conversation::User(from);
            let copy = EnvelopeKind::Sent { mid, conv, seq, at, cid, device, content };
            bob.receive(copy, at_level(level), &mut Vec::new());
            bob = Bench::restored(bob).0;
        }
        assert_eq!(bob.is_contact(&user("ann")), is_contact, "{messages:?}");
    }
}

/// Sends messages of these kinds from ann, and returns whether their acknowledgement causes a receipt.
fn causes_receipt(calls: &[Call], level: u8, is_group: bool, kinds: &[&str]) -> bool {
    let (mut bob, now) = (Mailbox::new(user("bob"), Epoch(1)), at_level(level));
    let (club, at, mut effects) = (GroupId::parse("club").unwrap(), now.wall, Vec::new());
    let phone = DeviceId::parse("phone").unwrap();
    bob.ensure_device(&phone, now).unwrap();
    for call in calls {
        bob.change_settings(call.clone(), &mut effects).unwrap();
    }
    let news = News::Created { title: "Club".into(), users: vec![user("bob")] }.into();
    let created = EntryKind::Group { group: club.clone(), seq: Seq(1), at, by: user("ann"), news };
    bob.hear(&created, None, now, &mut effects);
    for (number, kind) in (2_u64..).zip(kinds) {
        let (send, mid, seq) = (letter(number, kind), MessageId(number.into()), Seq(number));
        if is_group {
            let (Send { from, device, content, .. }, group) = (send, club.clone());
            let what = EntryKind::GroupMessage { group, mid, from, device, seq, at, content };
            bob.hear(&what, None, now, &mut effects);
        } else {
            bob.append(send, mid, now, &mut effects).unwrap();
        }
    }
    effects.clear();
    bob.acknowledge(&phone, bob.log().head(), now, &mut effects);
    !effects.is_empty()
}

#[test]
fn a_hidden_user_confirms_only_visible_messages_of_contacts() {
    let stranger = [Call::LastSeen(Permitted::Contacts)];
    let contact = [Call::LastSeen(Permitted::Nobody), Call::Accept(user("ann"))];
    for is_group in [false, true] {
        assert!(!causes_receipt(&stranger, 3, is_group, &["text", ".x"]));
        assert!(!causes_receipt(&contact, 3, is_group, &[".x", ".x"]));
        assert!(causes_receipt(&contact, 3, is_group, &["text", ".x"]));
        assert!(causes_receipt(&contact, 3, is_group, &[".x", "text"]));
        assert!(causes_receipt(&stranger, 2, is_group, &[".x"]));
        assert!(causes_receipt(&[], 3, is_group, &[".x"]));
    }
}

#[test]
fn messages_from_before_a_block_get_no_receipts_from_level_3_on() {
    for (level, receipts) in [(2, 2), (3, 0)] {
        let (mut bob, now) = (Mailbox::new(user("bob"), Epoch(1)), at_level(level));
        let (phone, mut effects) = (DeviceId::parse("phone").unwrap(), Vec::new());
        bob.ensure_device(&phone, now).unwrap();
        bob.append(letter(1, "text"), MessageId(1), now, &mut Vec::new()).unwrap();
        for call in [Call::Accept(user("ann")), Call::Block(user("ann"))] {
            bob.change_settings(call, &mut Vec::new()).unwrap();
        }
        bob.acknowledge(&phone, bob.log().head(), now, &mut effects);
        bob.read(&Conversation::User(user("ann")), Seq(1), level, &mut effects);
        assert_eq!(effects.len(), receipts);
    }
}

#[test]
fn a_group_stores_the_block_lists_of_its_members() {
    let mut club = Mailbox::new(UserId::of_group(&GroupId::parse("club").unwrap()), Epoch(1));
    let (by, now) = (user("bob"), at_level(3));
    let create = crate::message::group::Call::Create { title: "Club".into(), members: Vec::new() };
    club.apply_group_call(&by, &create, 1, now, &mut Vec::new()).unwrap();
    let blocked = privacy::BlockList::new([&user("eve")]).unwrap();
    let receipt = EnvelopeKind::RestrictedReceipt { by, delivered: Seq(1), read: Seq(1), blocked };
    club.receive(receipt, now, &mut Vec::new());
    let club = Bench::restored(club).0;
    assert!(club.group().unwrap().blocks()[&user("bob")].contains(&user("eve")));
}

#[test]
fn the_options_are_stored() {
    let mut update = privacy::Update { last_seen: Some(Permitted::Nobody), ..Default::default() };
    (update.group_add, update.read_receipts) = (Some(Permitted::Nobody), Some(false));
    let mut bob = Mailbox::new(user("bob"), Epoch(1));
    bob.change_settings(Call::Privacy(update), &mut Vec::new()).unwrap();
    let options = Options { group_add: Permitted::Nobody, hides_reading: true };
    let expected = Answer::Privacy(Settings { last_seen: Permitted::Nobody }, options);
    let stored = Bench::restored(bob).0.features.privacy();
    assert_eq!(packet::GetSettings::answer(stored), expected);
}

#[derive(Debug, Clone)]
enum Step {
    Block(u8),
    Unblock(u8),
    Send(u8, u8),
    Again,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        (0..3_u8).prop_map(Step::Block),
        (0..3_u8).prop_map(Step::Unblock),
        (0..3_u8, 0..6_u8).prop_map(|(from, cid)| Step::Send(from, cid)),
        Just(Step::Again),
    ];
    prop::collection::vec(step, 1..60)
}

proptest! {
    /// Steps are blocking, sending, retrying and restarting, in any order. A new message is
    /// accepted only if its sender is not blocked at that moment. A retry gets its first answer
    /// even from a blocked sender.
    #[test]
    fn the_log_order_decides_which_messages_are_blocked(steps in steps()) {
        let mut bench = Bench::new();
        let mut blocked = BTreeSet::new();
        let mut taken: std::collections::BTreeMap<(u8, u8), u64> = Default::default();
        for step in steps {
            match step {
                Step::Block(who) => {
                    bench.wants(Call::Block(user(&format!("u{who}"))));
                    blocked.insert(who);
                }
                Step::Unblock(who) => {
                    bench.wants(Call::Unblock(user(&format!("u{who}"))));
                    blocked.remove(&who);
                }
                Step::Send(from, cid) => {
                    let outcome = bench.append(&format!("u{from}"), &format!("c{cid}"));
                    let count = taken.keys().filter(|(who, _)| *who == from).count() as u64;
                    match taken.get(&(from, cid)) {
                        Some(seq) => prop_assert_eq!(accepted(outcome), (*seq, true)),
                        None if blocked.contains(&from) => prop_assert_eq!(outcome, BLOCKED),
                        None => {
                            prop_assert_eq!(accepted(outcome), (count + 1, false));
                            taken.insert((from, cid), count + 1);
                        }
                    }
                }
                Step::Again => prop_assert_eq!(&bench.again(), bench.bob()),
            }
        }
        let names: Vec<UserId> = blocked.iter().map(|who| user(&format!("u{who}"))).collect();
        prop_assert_eq!(bench.bob().blocked(), names);
    }
}
