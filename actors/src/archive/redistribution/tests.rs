//! Tests of the redistribution: a restored cluster goes on like the saved one.

use std::path::Path;
use std::sync::Arc;

use super::super::{Contents, Kind, Restore, ShardCopy, Target, options};
use super::*;
use crate::ids::{self, Cid, Conversation, DeviceId, Epoch, GroupId, Incarnation, MessageId};
use crate::ids::{NodeId, Timestamp};
use crate::level;
use crate::mailbox::change::{Change, Outcome};
use crate::mailbox::checkpoint::digest;
use crate::message::group::Call;
use crate::message::{Content, Extra, Send};
use crate::migration;
use crate::packet::backup::{LogEntry, PinnedCheckpoint};
use crate::register;
use crate::shard::state::{Batch, Command, State};
use crate::store::{DiskTrust, ExpectedIdentity, Store};

const OLD_SHARDS: u16 = 4;
const NOW: Timestamp = Timestamp(1_800_000_000_000);
/// Size of a real epoch. At level 1, a small one would be taken for a header.
const ULID: u128 = 1 << 120;

/// Shards in memory, each with its log.
struct Shards(Vec<(State, Vec<LogEntry>)>);

fn users(prefix: &str) -> Vec<UserId> {
    (0..8).map(|number| UserId::parse(&format!("{prefix}{number}")).unwrap()).collect()
}

fn club() -> Conversation {
    Conversation::Group(GroupId::parse("club").unwrap())
}

impl Shards {
    /// Returns a cluster with envelopes that are applied but not deleted, and with pending ones.
    fn used(level: u8) -> Self {
        let new = |shard| (State::new(ShardId(shard), OLD_SHARDS), Vec::new());
        let mut all = Self((0..OLD_SHARDS).map(new).collect());
        for shard in (0..OLD_SHARDS).map(ShardId) {
            all.apply(shard, Command::level(level));
        }
        for (epoch, user) in
            (ULID + 1..).map(Epoch).zip(["from", "to", "member"].map(users).concat())
        {
            all.change(user, Change::Register { epoch, password: "hash".into() });
        }
        let call = Box::new(Call::Create { title: "Club".into(), members: users("member") });
        let by = users("member").remove(0);
        all.change(club().owner(), Change::Group { by: by.clone(), call, epoch: Epoch(ULID) });
        if migration::has_directory(level) {
            all.change(by, Change::Directory(directory::Change::Listed(false)));
            all.set_register(0, 7);
        }
        all.chat(1);
        all.deliver();
        all.chat(2);
        all
    }

    fn shard_of(&self, user: &UserId) -> ShardId {
        shard_of(user, u16::try_from(self.0.len()).unwrap())
    }

    fn state(&self, shard: ShardId) -> &State {
        &self.0[usize::from(shard.0)].0
    }

    fn apply(&mut self, shard: ShardId, command: Command) -> Vec<Outcome> {
        self.apply_at(shard, NOW, vec![command])
    }

    fn apply_at(
        &mut self,
        shard: ShardId,
        wall: Timestamp,
        commands: Vec<Command>,
    ) -> Vec<Outcome> {
        let (state, log) = &mut self.0[usize::from(shard.0)];
        let index = state.applied().0 + 1;
        let batch = Batch { wall, commands, ..Batch::default() };
        log.push(LogEntry { index, term: 1, batch: batch.encode(state.level()).into() });
        state.apply(index, 1, batch, &mut Vec::new())
    }

    fn set_register(&mut self, expected: u64, value: u8) -> Vec<Outcome> {
        let write = register::Write { key: "key".into(), expected, value: vec![value] };
        self.apply(register::SHARD, Command::SetRegister(Box::new(write)))
    }

    fn change(&mut self, user: UserId, change: Change) {
        self.apply(self.shard_of(&user), Command::Mailbox(user, change));
    }

    /// Each mailbox gets its entries from one other, so that they have only one right order.
    fn chat(&mut self, round: u128) {
        let direct = users("from").into_iter().zip(users("to").into_iter().map(Conversation::User));
        for (number, (from, to)) in (0..).zip(direct.chain([(users("member").remove(0), club())])) {
            let (kind, body) = (ids::Kind::parse("text").unwrap(), "hi".into());
            let content = Arc::new(Content { kind, body, reply_to: None, extra: Extra::None });
            let (device, owner) = (DeviceId::parse("phone").unwrap(), to.owner());
            let cid = Cid::parse(&format!("c{round}")).unwrap();
            let send = Box::new(Send { from, device, to, cid, content });
            self.change(owner, Change::Append { mid: MessageId(100 * round + number), send });
        }
    }

    fn deliver(&mut self) {
        for from in (0..).map(ShardId).take(self.0.len()) {
            let outbox = self.state(from).outbox().clone();
            for to in outbox.waiting() {
                let envelopes = outbox.read(to, 1, usize::MAX, usize::MAX);
                self.apply(to, Command::Receive { from, first: 1, envelopes });
            }
        }
    }

    fn save(&self, dir: &Path) -> Snapshot {
        let save = |(state, log): &(State, Vec<LogEntry>)| {
            let pinned = PinnedCheckpoint { leadership: 1, index: 0, term: 0 };
            let mut copy = ShardCopy::begin(dir, state.shard(), pinned, &[], 0).unwrap();
            copy.add_entries(log).unwrap();
            copy.finish().unwrap()
        };
        let contents = Contents {
            cluster: "nest".into(),
            shards: OLD_SHARDS,
            incarnation: Incarnation::FIRST,
            kind: Kind::Backup,
            time: None,
            files: None,
            config: None,
            saved: self.0.iter().map(save).collect(),
        };
        Snapshot { dir: dir.to_owned(), contents }
    }

    fn restore(from: &Snapshot, shards: u16) -> Self {
        let (dir, disk) = (from.dir.join("data"), DiskTrust::Unsafe);
        let (cluster, members) = ("nest".into(), vec!["a".into()]);
        let node =
            ExpectedIdentity { cluster, node: "a".into(), node_id: NodeId(1), shards, members };
        let to = Restore { node: node.clone(), replicas: 1, seed: None, keeps_epochs: true, disk };
        Target::reserve(&dir, to, from).unwrap().write_shards(from, &mut |_, _| ()).unwrap();
        let (store, _) = Store::open(&dir, &node, options(disk)).unwrap();
        let disks = Disks::of(&store);
        let open = |shard| {
            let mut state = restore_state(shard, shards, &disks).unwrap();
            for user in state.users().cloned().collect::<Vec<_>>() {
                let chunks = state.cold(&user).unwrap();
                let (mailbox, stored) = load(&disks, shard, &user, chunks).unwrap();
                state.warm(user, mailbox, stored);
            }
            (state, Vec::new())
        };
        let all = Self((0..shards).map(ShardId).map(open).collect());
        store.close();
        all
    }
}

#[test]
fn a_cluster_with_other_shards_goes_on_like_the_saved_one() {
    for (level, shards) in [(level::NEWEST, 16), (level::NEWEST, 3), (2, 7), (1, 1)] {
        let (dir, mut old) = (tempfile::tempdir().unwrap(), Shards::used(level));
        let mut new = Shards::restore(&old.save(dir.path()), shards);
        old.0.iter_mut().for_each(|(state, _)| state.rise_to_floor());
        for all in [&mut old, &mut new] {
            all.chat(3);
            all.deliver();
        }
        for user in ["from", "to", "member"].map(users).concat() {
            let [old, new] = [&old, &new].map(|all| {
                let state = all.state(all.shard_of(&user));
                let mailbox = state.mailbox(&user).unwrap();
                assert!(mailbox.log().head().0 >= 3, "{user} has a message of each round");
                (digest(mailbox), state.directory().get(&user), state.now())
            });
            assert_eq!(new, old, "{user} in {shards} shards of level {level}");
        }
        if migration::has_directory(level) {
            assert_eq!(new.set_register(1, 8), [Outcome::Done], "the register has its version");
        }
    }
}

#[test]
fn an_attached_device_keeps_the_last_time_of_its_old_shard() {
    let (dir, mut old) = (tempfile::tempdir().unwrap(), Shards::used(level::NEWEST));
    let (user, device) = (users("to").remove(0), DeviceId::parse("phone").unwrap());
    old.change(user.clone(), Change::Connect { device: device.clone(), epoch: Epoch(ULID) });
    old.change(user.clone(), Change::Attach(device));
    let later = Timestamp(NOW.0 + 60_000);
    old.apply_at(old.shard_of(&user), later, Vec::new());
    let new = Shards::restore(&old.save(dir.path()), 1);
    let state = new.state(ShardId(0));
    let mailbox = state.mailbox(&user).unwrap();
    assert_eq!((mailbox.last_seen(state.terms()), mailbox.oldest_term()), (Some(later), None));
    assert_eq!((state.now().wall, state.now().cautious), (later, NOW));
}
