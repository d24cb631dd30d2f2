//! Redistribution: heads and directories for another number of shards (`archive/redistribution.rs`).
//!
//! An envelope that its receiver has not applied goes into the new shard of the mailbox that has
//! sent it. So it stays in front of that mailbox's later envelopes. All queues begin again at 1.

use std::collections::{BTreeMap, BTreeSet};

use super::State;
use crate::directory::Index;
use crate::ids::{ShardId, Timestamp, UserId, shard_of};
use crate::mailbox::checkpoint::Pair;
use crate::mailbox::rules::Mailbox;
use crate::packet::{Envelope, EnvelopeKind};
use crate::register;
use crate::shard::head::Head;
use crate::shard::outbox::Outbox;

/// State outside the mailboxes, on its way from the old shards to the new ones.
pub(crate) struct Redistribution {
    /// New number of shards.
    shards: u16,
    old_shards: u16,
    old_heads: BTreeMap<ShardId, Head>,
    new: BTreeMap<ShardId, NewShard>,
}

#[derive(Default)]
struct NewShard {
    /// Old shards of its mailboxes.
    sources: BTreeSet<ShardId>,
    directory: Index,
    outbox: Outbox,
}

impl Redistribution {
    /// Prepares the `wanted` ones of `shards` new shards.
    pub(crate) fn new(old_shards: u16, shards: u16, wanted: impl Iterator<Item = ShardId>) -> Self {
        let new = wanted.map(|shard| (shard, NewShard::default())).collect();
        Self { shards, old_shards, old_heads: BTreeMap::new(), new }
    }

    /// Takes the last state of an old shard.
    pub(crate) fn add(&mut self, old: State) {
        for user in old.users() {
            let Some(new) = self.new.get_mut(&shard_of(user, self.shards)) else { continue };
            new.sources.insert(old.shard);
            if let Some(entry) = old.directory.get(user) {
                new.directory.put(entry.clone());
            }
        }
        self.old_heads.insert(old.shard, old.head);
    }

    /// Moves the envelopes that are not applied yet. All old shards must have been added.
    pub(crate) fn move_envelopes(&mut self) {
        let heads = &self.old_heads;
        let pending = heads.iter().flat_map(|(from, head)| {
            head.outbox.waiting().flat_map(move |to| {
                let applied = heads.get(&to).map_or(0, |head| head.applied.applied(*from));
                head.outbox.read(to, applied + 1, usize::MAX, usize::MAX)
            })
        });
        for envelope in pending {
            if let Some(new) = self.new.get_mut(&shard_of(&sender(&envelope), self.shards)) {
                let parts = by_receiver(envelope, self.shards);
                parts.into_iter().for_each(|(to, part)| new.outbox.put(to, part));
            }
        }
    }

    /// Returns the encoded head of a new shard, and the keys and values of its directory.
    pub(crate) fn take(&mut self, shard: ShardId) -> (Vec<u8>, Vec<Pair>) {
        let NewShard { sources, mut directory, outbox } =
            self.new.remove(&shard).unwrap_or_default();
        let mut head = Head { outbox, ..self.merged(&sources) };
        if let Some(old) = self.old_heads.get(&shard).filter(|_| shard == register::SHARD) {
            head.registers = old.registers.clone();
        }
        (head.encode(), directory.save())
    }

    /// Adapts a loaded mailbox to its new shard. A group stores the number of shards, and an
    /// attached device a Raft term of its old shard.
    pub(crate) fn adapt(&self, state: &mut State, user: &UserId) {
        let is_affected = |it: &Mailbox| it.group().is_some() || it.oldest_term().is_some();
        if state.mailbox(user).is_some_and(is_affected)
            && let Some(old) = self.old_heads.get(&shard_of(user, self.old_shards))
            && let Some(mailbox) = state.touch(user)
        {
            mailbox.set_shards(self.shards);
            mailbox.update_seen(&old.terms, None);
            state.refresh_changed();
        }
    }

    /// Returns a head with the highest level of the cluster. Its clock and its retention times
    /// delete nothing earlier than one of the sources would.
    fn merged(&self, sources: &BTreeSet<ShardId>) -> Head {
        let all = || self.old_heads.values().filter(|old| old.clock.wall > Timestamp(0));
        let sources = || sources.iter().map(|shard| &self.old_heads[shard]);
        let slowest = sources().min_by_key(|old| old.clock.cautious());
        let Some(&Head { level, clock, policy, .. }) =
            slowest.or_else(|| all().max_by_key(|old| old.clock.cautious()))
        else {
            return Head::default();
        };
        let mut head = Head { level, clock, policy, ..Head::default() };
        for old in sources() {
            head.clock.wall = head.clock.wall.max(old.clock.wall);
            head.policy.expiry = head.policy.expiry.max(old.policy.expiry);
            head.policy.history = head.policy.history.max(old.policy.history);
        }
        all().for_each(|old| head.rise(old.level));
        head
    }
}

/// Returns the owner of the mailbox that has sent an envelope.
fn sender(envelope: &Envelope) -> UserId {
    match &envelope.what {
        EnvelopeKind::Sent { conv, .. } => conv.owner(),
        EnvelopeKind::Erased(message) | EnvelopeKind::ErasedSilent(message) => message.conv.owner(),
        EnvelopeKind::Receipt { by, .. }
        | EnvelopeKind::RestrictedReceipt { by, .. }
        | EnvelopeKind::Expired { by, .. }
        | EnvelopeKind::ExpiredInGroup { by, .. }
        | EnvelopeKind::Bot { by, .. }
        | EnvelopeKind::Left { by } => by.clone(),
        EnvelopeKind::Spread { .. } => envelope.to.clone(),
        EnvelopeKind::Ticks { group, .. }
        | EnvelopeKind::TicksWithExpired { group, .. }
        | EnvelopeKind::Charge { group, .. } => UserId::of_group(group),
    }
}

/// Returns an envelope with its receiving shard. Divides an entry of a group among its members.
fn by_receiver(envelope: Envelope, shards: u16) -> Vec<(ShardId, Envelope)> {
    let EnvelopeKind::Spread { members, what, cid } = &envelope.what else {
        return vec![(shard_of(&envelope.to, shards), envelope)];
    };
    let mut lists: BTreeMap<ShardId, Vec<UserId>> = BTreeMap::new();
    for member in &**members {
        lists.entry(shard_of(member, shards)).or_default().push(member.clone());
    }
    let part = |(shard, members): (ShardId, Vec<UserId>)| {
        let (members, what, cid) = (members.into(), what.clone(), cid.clone());
        let what = EnvelopeKind::Spread { members, what, cid };
        (shard, Envelope { to: envelope.to.clone(), what })
    };
    lists.into_iter().map(part).collect()
}
