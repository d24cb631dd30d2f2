//! Tests of erased and disappearing messages: permissions, copies, and the content on disk.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use super::*;
use crate::ids::{Cid, DeviceId, Epoch, GroupId, Kind};
use crate::level::NEWEST;
use crate::mailbox::checkpoint::{self, CheckpointIndex, Loader};
use crate::mailbox::log::{ReadResult, SealedRun};
use crate::mailbox::rules::{LARGE_GROUP, Policy};
use crate::message::group::Call;
use crate::message::{Content, Extra, Send};
use crate::packet::Envelope;

const BEGIN: Timestamp = Timestamp(1_767_225_600_000);
const SECRET: &str = "the-secret-text";

fn user(name: &str) -> UserId {
    UserId::parse(name).unwrap()
}

fn club() -> GroupId {
    GroupId::parse("club").unwrap()
}

/// Mailboxes of some users and of a group. Envelopes are delivered at once, unless they are held.
struct World {
    mailboxes: BTreeMap<UserId, Mailbox>,
    clock: Timestamp,
    sent: u64,
    held: Vec<Effect>,
    holds: bool,
    level: u8,
}

impl World {
    fn new() -> Self {
        let names = [user("ann"), user("bob"), user("cat"), user("dan"), UserId::of_group(&club())];
        let mailboxes = names.map(|name| (name.clone(), Mailbox::new(name, Epoch(1))));
        let (held, holds) = (Vec::new(), false);
        let mailboxes = mailboxes.into();
        let mut world = Self { mailboxes, clock: BEGIN, sent: 0, held, holds, level: NEWEST };
        world.call(&Call::Create { title: "Club".into(), members: vec![user("bob"), user("cat")] });
        world
    }

    fn now(&self) -> Now {
        let policy = Policy::default();
        Now {
            level: self.level,
            wall: self.clock,
            cautious: self.clock,
            policy,
            large: LARGE_GROUP,
        }
    }

    fn of(&self, name: &str) -> &Mailbox {
        self.mailboxes.iter().find(|(owner, _)| owner.as_str() == name).unwrap().1
    }

    fn of_mut(&mut self, name: &str) -> &mut Mailbox {
        self.mailboxes.iter_mut().find(|(owner, _)| owner.as_str() == name).unwrap().1
    }

    fn change<T>(
        &mut self,
        name: &str,
        change: impl FnOnce(&mut Mailbox, Now, &mut Vec<Effect>) -> T,
    ) -> T {
        let (now, mut effects) = (self.now(), Vec::new());
        let done = change(self.of_mut(name), now, &mut effects);
        self.deliver(effects);
        done
    }

    fn deliver(&mut self, effects: Vec<Effect>) {
        let (now, mut effects) = (self.now(), VecDeque::from(effects));
        while let Some(effect) = effects.pop_front() {
            let mut more = Vec::new();
            match effect {
                effect @ Effect::Enclose(_) if self.holds => self.held.push(effect),
                Effect::Enclose(Envelope { to, what }) => {
                    self.mailboxes.get_mut(&to).unwrap().receive(what, now, &mut more);
                }
                Effect::Spread(spreading) => {
                    for member in spreading.roster.iter().flat_map(|(_, members)| members.iter()) {
                        let (what, cid) = (&spreading.what, spreading.cid.as_ref());
                        self.mailboxes.get_mut(member).unwrap().hear(what, cid, now, &mut more);
                    }
                }
                _ => {}
            }
            effects.extend(more);
        }
        self.mailboxes.values().for_each(Mailbox::check);
    }

    fn send(&mut self, from: &str, to: &str, body: &str, ttl_s: Option<u32>) -> MessageId {
        self.sent += 1;
        let mid = MessageId::new(self.clock, self.sent.into());
        let conv =
            if to == "g:club" { Conversation::Group(club()) } else { Conversation::User(user(to)) };
        let kind = Kind::parse("text").unwrap();
        let extra = Extra::new(ttl_s, Some("{\"a\":1}".into()));
        let content = Arc::new(Content { kind, body: body.into(), reply_to: None, extra });
        let cid = Cid::parse(&format!("c{}", self.sent)).unwrap();
        let device = DeviceId::parse("phone").unwrap();
        let send = Send { from: user(from), device, to: conv, cid, content };
        self.change(to, |mailbox, now, effects| mailbox.append(send, mid, now, effects)).unwrap();
        mid
    }

    /// Erases a message within an hour of its acceptance.
    fn erase(&mut self, by: &str, of: &str, mid: MessageId) -> Result<(), Refusal> {
        let since = Timestamp(self.clock.0 - 3_600_000);
        self.change(of, |mailbox, now, effects| {
            mailbox.erase_message(&user(by), mid, since, None, now, effects)
        })
    }

    /// Lets ann change the group.
    fn call(&mut self, call: &Call) {
        let done = self.change("g:club", |group, now, effects| {
            group.apply_group_call(&user("ann"), call, 4, now, effects)
        });
        assert_eq!(done, Ok(()));
    }

    fn entries(&self, name: &str) -> Vec<Entry> {
        match self.of(name).log().read(Number(0), usize::MAX, usize::MAX) {
            ReadResult::Entries(entries) => entries,
            ReadResult::OnDisk(_) => panic!("the log is in memory"),
        }
    }

    /// Returns the number of copies with and without content, and of events about the erasure.
    fn copies(&self, name: &str, mid: MessageId) -> (usize, usize, usize) {
        let entries = self.entries(name);
        let copies = entries.iter().filter(|entry| entry.what.mid() == Some(mid));
        let (erased, whole): (Vec<_>, Vec<_>) = copies.partition(|entry| {
            let mut purged = (*entry).clone();
            purged.what.erase();
            purged == **entry
        });
        let told =
            |entry: &&Entry| matches!(entry.what, EntryKind::Erased { mid: of, .. } if of == mid);
        (whole.len(), erased.len(), entries.iter().filter(told).count())
    }
}

#[test]
fn an_author_erases_all_copies_of_a_message() {
    let mut world = World::new();
    let other = world.send("ann", "bob", "hi", None);
    let mid = world.send("ann", "bob", SECRET, None);
    assert_eq!(world.erase("bob", "bob", mid), Err(Refusal::MayNotErase), "the recipient");
    assert_eq!(world.erase("cat", "bob", mid), Err(Refusal::MayNotErase), "a stranger");
    assert_eq!(world.erase("ann", "bob", MessageId(7)), Err(Refusal::NotFound));
    assert_eq!(world.copies("bob", mid), (1, 0, 0));
    for _repetition in 0..2 {
        assert_eq!(world.erase("ann", "bob", mid), Ok(()));
        for name in ["ann", "bob"] {
            assert_eq!(world.copies(name, mid), (0, 1, 1), "{name}");
            assert_eq!(world.copies(name, other), (1, 0, 0), "{name}");
        }
    }
    assert_eq!(world.of("bob").unread(&Conversation::User(user("ann"))), 2);
}

#[test]
fn an_author_can_erase_a_message_only_for_a_limited_time() {
    let mut world = World::new();
    let [late, early] = [SECRET, "hi"].map(|body| world.send("ann", "bob", body, None));
    world.clock = BEGIN.after(Duration::from_secs(3_600));
    assert_eq!(world.erase("ann", "bob", early), Ok(()));
    world.clock = BEGIN.after(Duration::from_secs(3_601));
    assert_eq!(world.erase("ann", "bob", late), Err(Refusal::MayNotErase));
    assert_eq!(world.erase("ann", "bob", early), Ok(()), "a repetition is harmless");
}

#[test]
fn an_admin_can_erase_each_message_of_the_group_at_any_time() {
    let mut world = World::new();
    let [one, two, old] = ["1", "2", "3"].map(|body| world.send("bob", "g:club", body, None));
    assert_eq!(world.erase("cat", "g:club", one), Err(Refusal::MayNotErase));
    assert_eq!(world.erase("bob", "g:club", one), Ok(()));
    world.clock = BEGIN.after(Duration::from_secs(3_601));
    assert_eq!(world.erase("bob", "g:club", two), Err(Refusal::MayNotErase), "too late");
    assert_eq!(world.erase("ann", "g:club", two), Ok(()));
    for name in ["ann", "bob", "cat"] {
        assert_eq!(world.copies(name, one), (0, 1, 1), "{name}");
        assert_eq!(world.copies(name, two), (0, 1, 1), "{name}");
    }
    // The ledger forgets messages after a month, but the log still has them.
    let seq = Seq(world.of("g:club").log().head().0);
    world.of_mut("g:club").ledger.forget(usize::MAX, Number(u64::MAX));
    for (by, result) in [("bob", Err(Refusal::MayNotErase)), ("ann", Ok(()))] {
        let erased = world.change("g:club", |mailbox, now, effects| {
            mailbox.erase_message(&user(by), old, Timestamp(u64::MAX), Some(seq), now, effects)
        });
        assert_eq!(erased, result, "{by}");
    }
    assert_eq!((world.copies("cat", old), world.copies("g:club", old)), ((0, 1, 1), (0, 1, 0)));
}

#[test]
fn an_author_can_erase_a_message_that_the_ledger_has_forgotten() {
    let mut world = World::new();
    let posted = world.send("bob", "g:club", SECRET, None);
    let seq = Seq(world.of("g:club").log().head().0);
    let sent = world.send("bob", "cat", SECRET, None);
    for (of, mid, seq) in [("g:club", posted, seq), ("cat", sent, Seq(1))] {
        world.of_mut(of).ledger.forget(usize::MAX, Number(u64::MAX));
        let erased = world.change(of, |mailbox, now, effects| {
            mailbox.erase_message(&user("bob"), mid, Timestamp(0), Some(seq), now, effects)
        });
        assert_eq!(erased, Ok(()), "{of}");
        for name in ["bob", "cat"] {
            assert_eq!(world.copies(name, mid), (0, 1, 1), "{name}");
        }
    }
}

#[test]
fn a_late_copy_of_an_erased_note_has_no_content() {
    let mut world = World::new();
    world.holds = true;
    let mid = world.send("ann", "ann", SECRET, None);
    assert_eq!(world.erase("ann", "ann", mid), Ok(()));
    world.holds = false;
    let held = std::mem::take(&mut world.held);
    world.deliver(held);
    assert_eq!(world.copies("ann", mid), (0, 2, 1));
}

#[test]
fn a_message_disappears_when_its_time_is_over() {
    let mut world = World::new();
    let mid = world.send("ann", "bob", SECRET, Some(60));
    let post = world.send("ann", "g:club", SECRET, Some(90));
    assert_eq!(world.of("ann").next_end(), Some(BEGIN.after(Duration::from_secs(60))));
    world.clock = BEGIN.after(Duration::from_secs(59));
    for mailbox in world.mailboxes.values() {
        assert_eq!(mailbox.ended(world.clock), []);
    }
    world.clock = BEGIN.after(Duration::from_secs(90));
    for name in ["ann", "bob", "cat", "g:club"] {
        let ended = world.of(name).ended(world.clock);
        assert_eq!(ended.len(), if name == "ann" { 2 } else { 1 + usize::from(name == "bob") });
        for _repetition in 0..2 {
            let ended = ended.clone();
            world.change(name, |mailbox, now, effects| mailbox.end_messages(ended, now, effects));
        }
        assert_eq!((world.of(name).ended(world.clock), world.of(name).next_end()), (vec![], None));
    }
    assert_eq!((world.copies("ann", mid), world.copies("bob", mid)), ((0, 1, 1), (0, 1, 1)));
    for name in ["ann", "bob", "cat"] {
        assert_eq!(world.copies(name, post), (0, 1, 1), "{name}");
    }
}

/// Checkpoints of a mailbox.
#[derive(Default)]
struct Disk {
    values: BTreeMap<Vec<u8>, Vec<u8>>,
    stored: CheckpointIndex,
}

impl Disk {
    fn checkpoint(&mut self, mailbox: &mut Mailbox) {
        let changes = checkpoint::save(mailbox, &mut self.stored, NEWEST);
        changes.deletes.iter().for_each(|key| drop(self.values.remove(key)));
        self.values.extend(changes.puts);
        checkpoint::evict(mailbox, checkpoint::sealed_to(mailbox));
    }

    /// Reads a mailbox again, as after a restart.
    fn restart(&mut self, mailbox: &mut Mailbox) {
        let read = |keys: Vec<Vec<u8>>| -> Vec<Vec<u8>> {
            keys.iter().map(|key| self.values[key].clone()).collect()
        };
        let keys = checkpoint::head_keys(&mailbox.features.owner, self.stored.chunks());
        let loader = Loader::new(mailbox.features.owner.clone(), &read(keys)).unwrap();
        let runs = read(loader.keys());
        let (restored, stored) = loader.finish(&runs).unwrap();
        assert_eq!(restored, *mailbox);
        (*mailbox, self.stored) = (restored, stored);
    }

    fn entries(&self, mailbox: &Mailbox, run: SealedRun) -> Vec<Entry> {
        checkpoint::entries(&self.values[&checkpoint::log_key(&mailbox.features.owner, run)])
            .unwrap()
    }

    fn contains_the_secret(&self) -> bool {
        let secret = SECRET.as_bytes();
        self.values.values().any(|value| value.windows(secret.len()).any(|part| part == secret))
    }
}

#[test]
fn the_content_of_an_erased_message_leaves_the_disk() {
    for ttl_s in [None, Some(60)] {
        let mut world = World::new();
        let mid = world.send("ann", "bob", SECRET, ttl_s);
        let long = "x".repeat(9_000);
        for _ in 0..6 {
            world.send("ann", "bob", &long, None);
        }
        let now = BEGIN.after(Duration::from_secs(60));
        let mut disks = ["ann", "bob"].map(|name| {
            let mut disk = Disk::default();
            disk.checkpoint(world.of_mut(name));
            disk.restart(world.of_mut(name));
            assert!(disk.contains_the_secret() && world.of(name).run_to_purge(None).is_none());
            assert_eq!(world.of(name).next_end().is_some(), ttl_s.is_some());
            (name, disk)
        });
        if ttl_s.is_none() {
            assert_eq!(world.erase("ann", "bob", mid), Ok(()));
        }
        for (name, disk) in &mut disks {
            if ttl_s.is_some() {
                let run = world.of(name).run_to_purge(Some(now)).unwrap();
                let entries = disk.entries(world.of(name), run);
                let ended = world.of_mut(name).purge_run(run, &entries, now).unwrap();
                assert_eq!(ended.len(), 1);
                world.change(name, |it, now, effects| it.end_messages(ended, now, effects));
            }
            // A restart in the meantime loses nothing.
            disk.checkpoint(world.of_mut(name));
            disk.restart(world.of_mut(name));
            let run = world.of(name).run_to_purge(None).unwrap();
            let mut entries = disk.entries(world.of(name), run);
            world.of(name).hide_erased(&mut entries);
            assert!(!format!("{entries:?}").contains(SECRET), "readers never see the content");
            while let Some(run) = world.of(name).run_to_purge(None) {
                let entries = disk.entries(world.of(name), run);
                world.of_mut(name).purge_run(run, &entries, now).unwrap();
            }
            disk.checkpoint(world.of_mut(name));
            assert!(!disk.contains_the_secret(), "{name}");
            disk.restart(world.of_mut(name));
            let mailbox = world.of(name);
            assert_eq!((mailbox.next_end(), mailbox.run_to_purge(None)), (None, None));
        }
    }
}

/// Returns a world with a group message. Bob has left since, and dan has joined. Cat had left before.
fn with_changed_members(ttl_s: Option<u32>) -> (World, MessageId) {
    let mut world = World::new();
    world.call(&Call::Remove(vec![user("cat")]));
    let mid = world.send("ann", "g:club", SECRET, ttl_s);
    world.call(&Call::Remove(vec![user("bob")]));
    world.call(&Call::Add(vec![user("dan")]));
    (world, mid)
}

#[test]
fn an_erasure_reaches_former_members_and_from_level_7_later_ones() {
    for (level, events) in [(6, 0), (NEWEST, 1)] {
        for has_left_again in [false, true] {
            let (mut world, mid) = with_changed_members(None);
            world.level = level;
            if has_left_again {
                world.call(&Call::Remove(vec![user("dan")]));
            }
            assert_eq!(world.erase("ann", "g:club", mid), Ok(()));
            let copies = ["bob", "cat", "dan"].map(|name| world.copies(name, mid));
            assert_eq!(copies, [(0, 1, 1), (0, 0, 0), (0, 0, events)], "level {level}");
        }
    }
}

#[test]
fn the_end_of_a_timer_reaches_no_later_member() {
    let (mut world, mid) = with_changed_members(Some(60));
    world.call(&Call::Add(vec![user("cat")]));
    world.call(&Call::Remove(vec![user("dan")]));
    world.clock = BEGIN.after(Duration::from_secs(60));
    let ended = world.of("g:club").ended(world.clock);
    world.change("g:club", |group, now, effects| group.end_messages(ended, now, effects));
    assert_eq!((world.copies("ann", mid), world.copies("bob", mid)), ((0, 1, 1), (0, 1, 1)));
    assert_eq!(world.copies("dan", mid), (0, 0, 0));
    assert_eq!(world.copies("cat", mid), (0, 0, 0));
}
