//! Tests of the stored form of groups and memberships: it is complete, and a command writes only
//! what it changes.

use proptest::prelude::*;

use super::*;
use crate::ids::GroupId;
use crate::message::gaps::SeqRanges;
use crate::message::group::{Call, LinkHash, News};
use crate::message::people;
use crate::message::privacy::BlockList;

/// A mailbox with its checkpoints.
#[derive(Clone)]
struct Stored {
    mailbox: Mailbox,
    index: CheckpointIndex,
    disk: BTreeMap<Vec<u8>, Vec<u8>>,
    clock: Timestamp,
    /// Number of commands so far.
    count: u64,
}

fn group(number: u64) -> GroupId {
    GroupId::made_by(&user("ann"), &Cid::parse(&number.to_string()).unwrap())
}

fn member(number: u64) -> UserId {
    user(&format!("member{number:06}"))
}

impl Stored {
    fn new(owner: UserId) -> Self {
        let (mailbox, (index, disk)) = (Mailbox::new(owner, Epoch(1)), Default::default());
        Self { mailbox, index, disk, clock: Timestamp(1_767_225_600_000), count: 0 }
    }

    fn change<T>(&mut self, change: impl FnOnce(&mut Mailbox, Now, &mut Vec<Effect>) -> T) -> T {
        (self.count, self.clock.0) = (self.count + 1, self.clock.0 + 1_000);
        let now = Now { wall: self.clock, cautious: self.clock, ..Bench::new(30).now() };
        change(&mut self.mailbox, now, &mut Vec::new())
    }

    fn receive(&mut self, envelope: EnvelopeKind) {
        self.change(|mailbox, now, out| mailbox.receive(envelope, now, out));
    }

    /// Writes a checkpoint, and returns its size in bytes.
    fn save(&mut self) -> usize {
        let changes = checkpoint::save(&mut self.mailbox, &mut self.index, NEWEST);
        let sealed = checkpoint::sealed_to(&self.mailbox);
        checkpoint::evict(&mut self.mailbox, sealed);
        let bytes = changes.puts.iter().map(|(key, value)| key.len() + value.len()).sum();
        for key in changes.deletes {
            assert!(self.disk.remove(&key).is_some(), "only existing keys are deleted");
        }
        self.disk.extend(changes.puts);
        bytes
    }

    /// Reads the checkpoint, and compares it with the mailbox in memory.
    fn load(&self) -> Mailbox {
        let (owner, mut unread) = (&self.mailbox.features.owner, self.disk.clone());
        let mut read = |keys: Vec<Vec<u8>>| -> Vec<Vec<u8>> {
            keys.iter().map(|key| unread.remove(key).unwrap()).collect()
        };
        let head = read(checkpoint::head_keys(owner, self.index.chunks()));
        let loader = Loader::new(owner.clone(), &head).unwrap();
        let values = read(loader.keys());
        let (mailbox, index) = loader.finish(&values).unwrap();
        read(mailbox.log.sealed.iter().map(|run| checkpoint::log_key(owner, *run)).collect());
        assert_eq!(unread.keys().next(), None, "no stray key");
        mailbox.check();
        assert!(mailbox == self.mailbox, "the loaded mailbox differs");
        assert_eq!(checkpoint::digest(&mailbox), checkpoint::digest(&self.mailbox));
        assert_eq!(index, self.index);
        mailbox
    }
}

/// Commands to the mailbox of bob.
impl Stored {
    fn in_groups(groups: u64) -> Self {
        let mut stored = Self::new(user("bob"));
        stored.change(|mailbox, now, _| mailbox.ensure_device(&device("phone"), now).unwrap());
        (0..groups).for_each(|number| stored.join(number));
        stored
    }

    fn newest(&self, number: u64) -> Seq {
        self.mailbox.marks(&Conversation::Group(group(number))).received
    }

    fn hear_news(&mut self, number: u64, news: News) {
        let (group, seq, news) = (group(number), self.newest(number).next(), Arc::new(news));
        let what = EntryKind::Group { group, seq, at: self.clock, by: user("ann"), news };
        self.change(|mailbox, now, out| mailbox.hear(&what, None, now, out));
    }

    fn join(&mut self, number: u64) {
        self.hear_news(number, News::Added { title: "Club".into(), users: vec![user("bob")] });
    }

    fn leave(&mut self, number: u64) {
        self.hear_news(number, News::Removed(vec![user("bob")]));
    }

    fn hear(&mut self, number: u64, count: u32) {
        let seq = self.newest(number).next();
        let what = EntryKind::referring(group(number), seq, count, self.count.is_multiple_of(3));
        self.change(|mailbox, now, out| mailbox.hear(&what, None, now, out));
    }

    /// Hears a message. Two groups talk in turns, so no two messages share a pair.
    fn hear_in_turns(&mut self) {
        self.hear(self.mailbox.log.head().0 % 2, 1);
    }

    fn acknowledge(&mut self, n: u64) {
        self.change(|mailbox, now, out| mailbox.acknowledge(&device("phone"), Number(n), now, out));
    }

    fn read(&mut self, number: u64) {
        let conv = Conversation::Group(group(number));
        self.change(|mailbox, now, out| mailbox.read(&conv, Seq(u64::MAX), now.level, out));
    }

    fn receive_direct(&mut self) {
        let (send, mid) = (message("ann", &self.count.to_string(), "hi"), self.count.into());
        self.change(|mailbox, now, out| mailbox.append(send, MessageId(mid), now, out).unwrap());
    }

    fn change_settings(&mut self, call: people::Call) {
        self.mailbox.change_settings(call, &mut Vec::new()).unwrap();
    }
}

/// Commands to the mailbox of a group, whose admin is ann.
impl Stored {
    fn with_members(members: u64) -> Self {
        let mut stored = Self::new(UserId::of_group(&group(0)));
        let members = (0..members).map(member).collect();
        stored.call(Call::Create { title: "Club".into(), members });
        stored.call(Call::Link(Some(LinkHash([1; 32]))));
        stored
    }

    fn call(&mut self, call: Call) {
        self.change(|it, now, out| it.apply_group_call(&user("ann"), &call, 4, now, out).unwrap());
    }

    /// Returns whether the group has accepted the message.
    fn post(&mut self, from: &UserId) -> bool {
        let send = message(from.as_str(), &self.count.to_string(), "hi");
        let (send, mid) = (Send { to: Conversation::Group(group(0)), ..send }, self.count.into());
        self.change(|mailbox, now, out| mailbox.append(send, MessageId(mid), now, out).is_ok())
    }

    /// Receives the receipt of a member, who may block another one.
    fn confirm(&mut self, by: UserId, blocked: Option<UserId>) {
        let (delivered, read) = (Seq(u64::MAX), Seq(u64::MAX));
        self.receive(match BlockList::new(&blocked) {
            Some(blocked) => EnvelopeKind::RestrictedReceipt { by, delivered, read, blocked },
            None => EnvelopeKind::Receipt { by, delivered, read },
        });
    }

    fn report_expired(&mut self, by: UserId) {
        let seq = Seq(self.mailbox.log.head().0);
        let expired: SeqRanges = [(seq, seq)].into_iter().collect();
        self.receive(EnvelopeKind::ExpiredInGroup { by, expired });
    }

    fn add_and_remove(&mut self, user: UserId) {
        self.call(Call::Add(vec![user.clone()]));
        self.call(Call::Remove(vec![user]));
    }
}

/// Name, small size, and a function that returns a mailbox with a collection of that size.
type Collection = (&'static str, u64, fn(u64) -> Stored);
type Named = (&'static str, fn(&mut Stored));

fn with_waiting(count: u64) -> Stored {
    let mut stored = Stored::in_groups(2);
    (0..count).for_each(|_| stored.hear_in_turns());
    stored
}

/// Returns the mailbox after a step with each number below `count`.
fn after(mut stored: Stored, count: u64, step: fn(&mut Stored, u64)) -> Stored {
    (0..count).for_each(|number| step(&mut stored, number));
    stored
}

const OF_A_USER: [Collection; 4] = [
    ("waiting messages", 3_000, with_waiting),
    ("memberships", 50, |size| Stored::in_groups(size)),
    ("blocked users", 100, |size| {
        after(with_waiting(0), size, |it, at| it.change_settings(people::Call::Block(member(at))))
    }),
    ("muted chats", 100, |size| {
        let mute = |at| (Conversation::User(member(at)), Timestamp(1));
        let mut stored = with_waiting(0);
        stored.change_settings(people::Call::Mute((0..size).map(mute).collect()));
        stored
    }),
];

const TO_A_USER: [Named; 5] = [
    ("a group message", Stored::hear_in_turns),
    ("a direct message", Stored::receive_direct),
    ("an acknowledgement", |it| it.acknowledge(it.mailbox.delivered.0 + 1)),
    ("reading", |it| {
        it.hear(0, 1);
        it.read(0);
    }),
    ("joining and leaving", |it| {
        it.join(1_000);
        it.save();
        it.leave(1_000);
    }),
];

const OF_A_GROUP: [Collection; 5] = [
    ("members", 100, |size| Stored::with_members(size)),
    ("removed members", 100, |size| {
        after(Stored::with_members(9), size, |it, at| it.add_and_remove(member(100 + at)))
    }),
    ("block lists and blocked senders", 20, |size| {
        after(Stored::with_members(size), size, |it, at| {
            it.confirm(member(at), Some(member(at + 1)));
            it.post(&member(at));
        })
    }),
    ("expired ranges", 100, |size| {
        after(Stored::with_members(size), size, |it, at| it.report_expired(member(at)))
    }),
    ("refused messages", 50, |size| {
        after(Stored::with_members(9), size, |it, _| assert!(!it.post(&user("eve"))))
    }),
];

const TO_A_GROUP: [Named; 4] = [
    ("a message", |it| assert!(it.post(&user("ann")))),
    ("a message with a receipt", |it| {
        it.post(&user("ann"));
        it.confirm(member(it.count % it.mailbox.group().unwrap().size() as u64), None);
    }),
    ("a refused message", |it| assert!(!it.post(&user("eve")))),
    ("adding and removing", |it| it.add_and_remove(member(10_000 + it.count))),
];

/// Returns the mean size of a checkpoint after one command.
fn mean_bytes(stored: &Stored, command: fn(&mut Stored), samples: usize) -> usize {
    let mut stored = stored.clone();
    stored.save();
    let sizes = (0..samples).map(|_| {
        command(&mut stored);
        stored.save()
    });
    let bytes = sizes.sum::<usize>() / samples;
    stored.load();
    bytes
}

#[test]
fn no_command_writes_more_when_a_collection_grows_tenfold() {
    const SAMPLES: usize = 100;
    for (collections, commands) in [(&OF_A_USER[..], &TO_A_USER[..]), (&OF_A_GROUP, &TO_A_GROUP)] {
        for (collection, size, create) in collections {
            let mailboxes = [create(*size), create(10 * size)];
            for (name, command) in commands {
                let [small, large] =
                    mailboxes.each_ref().map(|it| mean_bytes(it, *command, SAMPLES));
                println!("{collection}, {name}: {small} and {large} bytes");
                assert!(large <= small * 3 / 2, "{collection}, {name}: {small} and {large} bytes");
            }
        }
    }
}

#[test]
fn a_message_for_a_member_with_a_long_backlog_costs_little_more_than_without() {
    let [none, many] =
        [0, 30_000].map(|count| mean_bytes(&with_waiting(count), Stored::hear_in_turns, 1_000));
    println!("{none} bytes without waiting messages, {many} with 30,000");
    assert!(many <= none * 3 / 2, "{none} and {many} bytes");
}

#[test]
fn a_reaction_takes_little_more_space_in_a_mailbox_than_a_text() {
    let [text, reaction] = [false, true].map(|is_silent| {
        let mut stored = Stored::in_groups(1);
        for seq in (2..1_002).map(Seq) {
            let what = EntryKind::referring(group(0), seq, 1, is_silent);
            stored.change(|mailbox, now, out| mailbox.hear(&what, None, now, out));
        }
        stored.save()
    });
    assert!(reaction <= text * 6 / 5, "{text} and {reaction} bytes");
}

/// A random command: kind, subject and number of repetitions.
type Step = (u8, u64, u32);

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let times = prop_oneof![8 => 1..4_u32, 3 => 1..90_u32];
    prop::collection::vec((0..12_u8, 0..40_u64, times), 1..50)
}

/// Runs the steps, with checkpoints, restarts and the conversion from the old form between them.
fn run(stored: &mut Stored, steps: Vec<Step>, command: fn(&mut Stored, u8, u64)) {
    for (kind, subject, times) in steps.into_iter().chain([(0, 0, 1)]) {
        match kind {
            0 | 1 => {
                stored.save();
                let loaded = stored.load();
                if subject.is_multiple_of(2) {
                    stored.mailbox = loaded;
                }
            }
            _ => {
                for more in 0..u64::from(times) {
                    command(stored, kind, subject + more * (subject % 3));
                    if (subject + more).is_multiple_of(5) {
                        stored.save();
                    }
                }
            }
        }
    }
}

fn command_to_user(stored: &mut Stored, kind: u8, subject: u64) {
    let (number, head) = (subject % 12, stored.mailbox.log.head().0);
    match kind {
        3 => stored.join(number),
        4 => stored.leave(number),
        5 => stored.acknowledge((stored.mailbox.delivered.0 + subject % 4).min(head)),
        6 => stored.read(number),
        7 => stored.receive_direct(),
        8 => {
            stored.clock = stored.clock.after(DAY / 2);
            stored.change(Mailbox::expire);
        }
        9 => stored.hear_news(number, News::Role { user: user("bob"), admin: head % 2 == 0 }),
        _ => stored.hear(subject % 3, 1 + (subject % 7 / 5) as u32),
    }
}

fn command_to_group(stored: &mut Stored, kind: u8, subject: u64) {
    let who = member(subject % 60);
    match kind {
        3 => stored.call(Call::Add(vec![who])),
        4 => stored.call(Call::Remove(vec![who])),
        5 => stored.confirm(who, Some(member(subject % 7))),
        6 => stored.report_expired(who),
        7 => stored.call(Call::Link(Some(LinkHash([subject as u8; 32])))),
        8 | 9 => stored.confirm(who, None),
        _ => drop(stored.post(&who)),
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(40))]

    #[test]
    fn memberships_are_read_as_they_were(steps in steps()) {
        let mut stored = Stored::in_groups(3);
        run(&mut stored, steps, command_to_user);
        stored.change(|mailbox, now, out| mailbox.erase(now.level, out));
        stored.save();
        stored.load();
        assert_eq!(stored.disk.len(), 1, "an erased account has only its head");
    }

    #[test]
    fn a_group_is_read_as_it_was(members in 1..30_u64, steps in steps()) {
        run(&mut Stored::with_members(members), steps, command_to_group);
    }
}

#[test]
fn a_backlog_in_sealed_runs_drains() {
    let mut stored = with_waiting(12_000);
    stored.save();
    stored.mailbox = stored.load();
    for n in (1..=6).map(|step| step * 2_001) {
        stored.acknowledge(n);
        stored.hear_in_turns();
        stored.save();
        stored.mailbox = stored.load();
    }
    assert_eq!(stored.mailbox.memberships.undelivered(), stored.mailbox.undelivered());
}

#[test]
fn the_block_list_of_a_former_member_leaves_the_disk() {
    let confirm = |it: &mut Stored, at| it.confirm(member(at), Some(member(100 + at)));
    let mut stored = after(Stored::with_members(30), 30, confirm);
    let list = crate::codec::encode(&BlockList::new([&member(107)]));
    let has_list = |stored: &mut Stored| {
        stored.save();
        stored.disk.values().any(|value| value.windows(list.len()).any(|bytes| bytes == list))
    };
    assert!(has_list(&mut stored));
    stored.receive(EnvelopeKind::Left { by: member(7) });
    assert!(!has_list(&mut stored));
}

#[test]
fn groups_that_a_user_has_left_do_not_count_against_the_limit() {
    let mut stored = Stored::in_groups(8);
    let has_room = |stored: &Stored| stored.mailbox.admit_membership(&user("ann"), 64).is_ok();
    for _ in 0..20 {
        assert!(!has_room(&stored), "a stranger has an eighth of the limit");
        stored.leave(3);
        assert!(has_room(&stored));
        stored.join(3);
    }
    assert!(stored.mailbox.shares.additions.len() <= 17, "ended additions are removed");
}
