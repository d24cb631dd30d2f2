//! Scene: one shard with three users and their group.
//!
//! Each command finds all mailboxes on disk, so the tests also cover the stored form.

use std::time::Duration;

use super::*;
use crate::features::request::{Failure, Plan, Rule};
use crate::mailbox::log::ReadResult;
use crate::message::gaps::SeqRanges;
use crate::message::{Entry, EntryKind, group};
use crate::packet::Wire;

pub(super) const DAY: Duration = Duration::from_secs(86_400);
pub(super) const EPOCH: Epoch = Epoch(1 << 80);
pub(super) const TEXT: (&str, &str) = ("text", "hi there");

/// One shard with ann, bob and cat, who are members of the group `club`.
pub(super) struct Scene {
    pub(super) state: State,
    disk: BTreeMap<Vec<u8>, Vec<u8>>,
    pub(super) wall: Timestamp,
}

pub(super) fn club() -> Conversation {
    "g:club".parse().unwrap()
}

pub(super) fn with(name: &str) -> Conversation {
    Conversation::User(user(name))
}

pub(super) fn phone() -> DeviceId {
    DeviceId::parse("phone").unwrap()
}

pub(super) fn pairs(ranges: &SeqRanges) -> Vec<(u64, u64)> {
    ranges.iter().map(|(from, to)| (from.0, to.0)).collect()
}

impl Scene {
    pub(super) fn new(level: u8) -> Self {
        let state = State::new(ShardId(0), 1);
        let mut scene = Self { state, disk: BTreeMap::new(), wall: Timestamp(1 << 40) };
        scene.run(Command::level(level), Duration::ZERO);
        for name in ["ann", "bob", "cat"] {
            scene.change(user(name), Change::Open { epoch: EPOCH });
        }
        let members = vec![user("bob"), user("cat")];
        scene.call("ann", Call::Create { title: "Club".into(), members });
        scene
    }

    fn load(&mut self, owners: Vec<(UserId, u16)>) {
        for (owner, chunks) in owners {
            let values = |keys: Vec<Vec<u8>>| -> Vec<_> {
                keys.iter().map(|key| self.disk[key].clone()).collect()
            };
            let head = values(checkpoint::head_keys(&owner, chunks));
            let loader = checkpoint::Loader::new(owner.clone(), &head).unwrap();
            let runs = values(loader.keys());
            let (mailbox, stored) = loader.finish(&runs).unwrap();
            self.state.warm(owner, mailbox, stored);
        }
    }

    /// Applies a command with only the mailboxes that it names, and then loads all.
    pub(super) fn run(&mut self, command: Command, elapsed: Duration) {
        let (digest, (_, changes, _)) = (self.state.digest(), self.state.checkpoint());
        changes.deletes.iter().for_each(|key| drop(self.disk.remove(key)));
        self.disk.extend(changes.puts);
        self.state.evict(usize::MAX, |_| false);
        self.load_all();
        assert_eq!(self.state.digest(), digest, "the checkpoint is complete");
        self.state.evict(usize::MAX, |_| false);

        self.wall = self.wall.after(elapsed);
        let batch = Batch { wall: self.wall, elapsed, commands: vec![command] };
        self.load(self.state.missing(&batch));
        let outcomes = self.state.apply(self.state.applied().0 + 1, 1, batch, &mut Vec::new());
        assert!(!matches!(outcomes[0], Outcome::Refused(_)), "{outcomes:?}");
        self.load_all();
        self.state.check();
    }

    fn load_all(&mut self) {
        let cold = |owner: &UserId| Some((owner.clone(), self.state.cold(owner)?));
        let owners = self.state.users().filter_map(cold).collect();
        self.load(owners);
    }

    /// Applies a change, and all envelopes that it causes.
    pub(super) fn change(&mut self, owner: UserId, change: Change) {
        self.run(Command::Mailbox(owner, change), Duration::ZERO);
        let from = ShardId(0);
        loop {
            let first = self.state.received(from) + 1;
            let envelopes = self.state.outbox().read(from, first, 1, usize::MAX);
            if envelopes.is_empty() {
                return self.run(Command::Taken { by: from, upto: first - 1 }, Duration::ZERO);
            }
            self.run(Command::Receive { from, first, envelopes }, Duration::ZERO);
        }
    }

    pub(super) fn call(&mut self, by: &str, call: group::Call) {
        let change = Change::Group { by: user(by), call: call.into(), epoch: EPOCH };
        self.change(club().owner(), change);
    }

    pub(super) fn send(
        &mut self,
        from: &str,
        to: Conversation,
        (kind, body): (&str, &str),
    ) -> MessageId {
        let (kind, number) = (Kind::parse(kind).unwrap(), self.state.applied().0);
        let content =
            Content { kind, body: body.into(), reply_to: None, extra: Extra::None }.into();
        let cid = Cid::parse(&format!("c{number}")).unwrap();
        let send = Box::new(Send { from: user(from), device: phone(), to, cid, content });
        let mid = MessageId::new(self.wall, number.into());
        self.change(send.to.owner(), Change::Append { mid, send });
        mid
    }

    /// Lets users fetch their logs.
    pub(super) fn visit(&mut self, names: &[&str]) {
        for name in names {
            self.change(user(name), Change::Connect { device: phone(), epoch: EPOCH });
            self.change(user(name), Change::Acknowledge { device: phone(), n: Number(u64::MAX) });
        }
    }

    /// Lets time pass, and expires only the mailboxes that the schedule names.
    pub(super) fn wait(&mut self, days: u32) {
        for _ in 0..days {
            self.run(Command::Policy(Policy::default()), DAY);
            for owner in self.state.due(usize::MAX) {
                self.change(owner, Change::Expire);
            }
        }
    }

    pub(super) fn mailbox(&self, name: &str) -> &Mailbox {
        self.state.mailbox(&UserId::parse_owner(name).unwrap()).unwrap()
    }

    pub(super) fn log(&self, name: &str) -> Vec<Entry> {
        let read = self.mailbox(name).log().read(Number(0), usize::MAX, usize::MAX);
        let ReadResult::Entries(entries) = read else { panic!("{read:?}") };
        entries
    }

    pub(super) fn ask<R: Rule + Wire>(
        &self,
        owner: &UserId,
        request: R,
    ) -> Result<R::Reply, Refusal> {
        match request.plan(&self.state.view(owner)).map_err(Failure::refusal)? {
            Plan::Reply(reply) => R::result(Ok(R::answer(reply))),
            Plan::Change(..) => Err(Refusal::Unavailable),
        }
    }

    /// Returns `delivered` and the ranges of a user's newest receipt.
    pub(super) fn receipt(&self, name: &str) -> Option<(u64, Vec<(u64, u64)>)> {
        self.log(name).iter().rev().find_map(|entry| match &entry.what {
            EntryKind::Receipt { delivered, .. } => Some((delivered.0, Vec::new())),
            EntryKind::ReceiptWithExpired { delivered, expired, .. } => {
                Some((delivered.0, pairs(expired)))
            }
            _ => None,
        })
    }
}
