//! Outbox: numbered queues of envelopes between shards, with exactly-once processing.
//!
//! There is one queue for each pair of shards, numbered from 1 without gaps. The queue is part of
//! the sending shard's replicated state. The number of the last applied envelope is part of the
//! receiving shard's replicated state. So each envelope is applied exactly once, even after crashes
//! and resends.
//!
//! Nearly all queues are empty. Such a queue is only a number in memory, and causes no periodic work.
//!
//! ```text
//! stored for each receiving shard:   shard | number of the oldest envelope | envelopes | bytes
//! ```

use std::borrow::Cow;
use std::collections::{BTreeMap, VecDeque};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::ids::ShardId;
use crate::mutant::{Mutant, is_planted};
use crate::packet::{Envelope, EnvelopeKind};

/// The queue of envelopes from one shard to another.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Queue {
    /// The number of the oldest envelope in the queue.
    first: u64,
    waiting: VecDeque<Envelope>,
    bytes: usize,
}

impl Queue {
    const fn empty(first: u64) -> Self {
        Self { first, waiting: VecDeque::new(), bytes: 0 }
    }
}

/// The queues of one sending shard, by receiving shard.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Outbox {
    /// Queues with envelopes.
    queues: BTreeMap<ShardId, Queue>,
    /// Number of the next envelope of each other queue that was ever used.
    empty: BTreeMap<ShardId, u64>,
    /// Sum of the bytes of all queues.
    bytes: usize,
}

impl Serialize for Outbox {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let empty = self.empty.iter().map(|(to, next)| (to, Cow::Owned(Queue::empty(*next))));
        let others = self.queues.iter().map(|(to, queue)| (to, Cow::Borrowed(queue)));
        empty.chain(others).collect::<BTreeMap<_, _>>().serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Outbox {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut outbox = Self::default();
        for (to, queue) in BTreeMap::<ShardId, Queue>::deserialize(deserializer)? {
            if queue.waiting.is_empty() {
                outbox.empty.insert(to, queue.first);
            } else {
                outbox.bytes = outbox.bytes.saturating_add(queue.bytes);
                outbox.queues.insert(to, queue);
            }
        }
        Ok(outbox)
    }
}

impl Outbox {
    pub(super) fn put(&mut self, to: ShardId, envelope: Envelope) {
        let empty = || Queue::empty(self.empty.remove(&to).unwrap_or(1));
        let queue = self.queues.entry(to).or_insert_with(empty);
        let bytes = weight(&envelope);
        queue.bytes += bytes;
        queue.waiting.push_back(envelope);
        self.bytes += bytes;
    }

    pub(super) fn taken(&mut self, by: ShardId, upto: u64) {
        let Some(queue) = self.queues.get_mut(&by) else {
            return;
        };
        while queue.first <= upto {
            let Some(envelope) = queue.waiting.pop_front() else {
                break;
            };
            let bytes = weight(&envelope).min(queue.bytes);
            queue.bytes -= bytes;
            queue.first += 1;
            self.bytes = self.bytes.saturating_sub(bytes);
        }
        if queue.waiting.is_empty() {
            let next = queue.first;
            self.clear(by, next);
        }
    }

    /// Replaces a queue by the number of its next envelope.
    fn clear(&mut self, to: ShardId, next: u64) {
        let bytes = self.queues.remove(&to).map_or(0, |queue| queue.bytes);
        self.bytes = self.bytes.saturating_sub(bytes);
        self.empty.insert(to, next);
    }

    /// Continues the numbers of a queue after envelopes that this shard has lost.
    pub(super) fn continue_after(&mut self, to: ShardId, upto: u64) {
        let (first, end) = self.range(to);
        if upto >= end {
            self.clear(to, first.max(upto + 1));
        }
    }

    /// Returns the number of the oldest envelope queued for a shard, and the number after the
    /// newest.
    #[must_use]
    pub fn range(&self, to: ShardId) -> (u64, u64) {
        if let Some(queue) = self.queues.get(&to) {
            return (queue.first, queue.first + queue.waiting.len() as u64);
        }
        let next = self.empty.get(&to).copied().unwrap_or(1);
        (next, next)
    }

    /// Returns envelopes for a shard, beginning with number `first`: at most `count` and about
    /// `bytes`, but at least one if there is any.
    #[must_use]
    pub fn read(&self, to: ShardId, first: u64, count: usize, bytes: usize) -> Vec<Envelope> {
        let Some(queue) = self.queues.get(&to) else {
            return Vec::new();
        };
        let skip = usize::try_from(first.saturating_sub(queue.first)).unwrap_or(usize::MAX);
        let mut left = bytes;
        let mut read = Vec::new();
        for envelope in queue.waiting.iter().skip(skip).take(count) {
            let weight = weight(envelope);
            if weight > left && !read.is_empty() {
                break;
            }
            left = left.saturating_sub(weight);
            read.push(envelope.clone());
        }
        read
    }

    /// Returns the shards whose queues are not empty.
    pub fn waiting(&self) -> impl Iterator<Item = ShardId> {
        self.queues.keys().copied()
    }

    /// Approximate number of bytes queued for one shard.
    #[must_use]
    pub fn bytes_for(&self, to: ShardId) -> usize {
        self.queues.get(&to).map_or(0, |queue| queue.bytes)
    }

    /// Approximate number of bytes in all queues.
    #[must_use]
    pub const fn weight(&self) -> usize {
        self.bytes
    }

    pub(super) fn check(&self) {
        let sum: usize = self.queues.values().map(|queue| queue.bytes).sum();
        assert_eq!(sum, self.bytes, "the byte count of the outbox is wrong");
        for (to, queue) in &self.queues {
            assert!(!queue.waiting.is_empty(), "an empty queue is only a number");
            assert!(!self.empty.contains_key(to), "a queue is either empty or not");
            let bytes: usize = queue.waiting.iter().map(weight).sum();
            assert_eq!(bytes, queue.bytes, "the byte count of a queue is wrong");
        }
    }
}

/// Per sending shard: the number of the last envelope applied here.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AppliedEnvelopes {
    applied: BTreeMap<ShardId, u64>,
}

impl AppliedEnvelopes {
    /// Returns the number of the last envelope applied from a shard.
    #[must_use]
    pub(crate) fn applied(&self, from: ShardId) -> u64 {
        self.applied.get(&from).copied().unwrap_or(0)
    }

    /// Skips envelopes that are lost, so that later ones are applied.
    pub(super) fn skip_to(&mut self, from: ShardId, upto: u64) {
        let applied = self.applied.entry(from).or_default();
        *applied = upto.max(*applied);
    }

    /// Returns the envelopes that have not been applied yet, in order, and records them as applied.
    /// Returns none if there is a gap before `first`.
    pub(super) fn admit(
        &mut self,
        from: ShardId,
        first: u64,
        envelopes: Vec<Envelope>,
    ) -> Vec<Envelope> {
        let applied = self.applied.entry(from).or_default();
        if first > *applied + 1 {
            return Vec::new();
        }
        let known = *applied + 1 - first;
        let mut known = if is_planted(Mutant::LosesWatermark) { 0 } else { known };
        let mut new = envelopes;
        if known > 0 {
            let rest = |envelope: Envelope| {
                let skipped = known.min(envelope.count());
                known -= skipped;
                envelope.without(skipped)
            };
            new = new.into_iter().filter_map(rest).collect();
        }
        *applied += new.iter().map(Envelope::count).sum::<u64>();
        new
    }
}

pub(super) fn weight(envelope: &Envelope) -> usize {
    const FIXED: usize = 160;
    match &envelope.what {
        EnvelopeKind::Sent { content, .. } => FIXED + content.weight(),
        EnvelopeKind::Spread { members, what, .. } => {
            const MEMBER: usize = 24;
            what.weight() + members.len() * MEMBER
        }
        EnvelopeKind::RestrictedReceipt { blocked, .. } => FIXED + blocked.weight(),
        EnvelopeKind::ExpiredInGroup { expired, .. }
        | EnvelopeKind::TicksWithExpired { expired, .. } => FIXED + expired.weight(),
        EnvelopeKind::Receipt { .. }
        | EnvelopeKind::Expired { .. }
        | EnvelopeKind::Ticks { .. }
        | EnvelopeKind::Left { .. }
        | EnvelopeKind::Charge { .. }
        | EnvelopeKind::Bot { .. }
        | EnvelopeKind::Erased(_)
        | EnvelopeKind::ErasedSilent(_) => FIXED,
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::{any, prop, prop_assert, prop_assert_eq, proptest};

    use super::*;
    use crate::codec;
    use crate::ids::{GroupId, Seq, UserId};
    use crate::message::{EntryKind, REFERENCES_MAX};

    /// Builds receipts, with references to group messages between them. Consecutive references are
    /// merged for sending.
    fn envelope(seq: u64) -> Envelope {
        let user = UserId::parse("bob").unwrap();
        let what = if seq.is_multiple_of(4) {
            EnvelopeKind::Receipt { by: user.clone(), delivered: Seq(seq), read: Seq(0) }
        } else {
            let group = GroupId::parse("club").unwrap();
            let what = EntryKind::Referred { group, seq: Seq(seq), count: 1 };
            EnvelopeKind::Spread { members: [user.clone()].into(), what, cid: None }
        };
        Envelope { to: user, what }
    }

    /// Returns the numbers of all envelopes that a merged envelope stands for.
    fn said(envelope: &Envelope) -> Vec<u64> {
        let first = match &envelope.what {
            EnvelopeKind::Receipt { delivered, .. } => delivered.0,
            EnvelopeKind::Spread { what: EntryKind::Referred { seq, .. }, .. } => seq.0,
            _ => 0,
        };
        (first..first + envelope.count()).collect()
    }

    #[test]
    fn an_empty_queue_is_a_number_in_memory_and_a_queue_on_disk() {
        let mut outbox = Outbox::default();
        for to in (0..3).map(ShardId) {
            outbox.put(to, envelope(4));
        }
        outbox.taken(ShardId(0), 1);
        outbox.continue_after(ShardId(2), 8);
        outbox.check();
        assert_eq!(outbox.waiting().collect::<Vec<_>>(), [ShardId(1)]);
        let stored: BTreeMap<ShardId, (u64, Vec<Envelope>, usize)> = BTreeMap::from([
            (ShardId(0), (2, vec![], 0)),
            (ShardId(1), (1, vec![envelope(4)], outbox.weight())),
            (ShardId(2), (9, vec![], 0)),
        ]);
        assert_eq!(codec::encode(&outbox), codec::encode(&stored));
        assert_eq!(codec::decode::<Outbox>(&codec::encode(&stored)).unwrap(), outbox);
        outbox.put(ShardId(2), envelope(8));
        assert_eq!(outbox.range(ShardId(2)), (9, 10));
    }

    #[test]
    fn merged_references_are_limited() {
        let places = |seq, count| {
            let group = GroupId::parse("club").unwrap();
            let what = EntryKind::Referred { group, seq: Seq(seq), count };
            let what = EnvelopeKind::Spread { members: Vec::new().into(), what, cid: None };
            Envelope { to: UserId::parse("bob").unwrap(), what }
        };
        let most = u64::from(REFERENCES_MAX);
        let joined = |all: [Envelope; 2]| Envelope::joined(all.into()).len();
        assert_eq!(joined([places(1, REFERENCES_MAX - 1), places(most, 1)]), 1);
        assert_eq!(joined([places(1, REFERENCES_MAX), places(most + 1, 1)]), 2);
        assert_eq!(joined([places(1, u32::MAX), places(1 << 32, u32::MAX)]), 2);
        assert_eq!(joined([places(u64::MAX, 1), places(0, 1)]), 2);
    }

    #[test]
    fn silent_references_merge_only_with_each_other_and_raise_the_receiver() {
        let reference = |(seq, is_silent)| {
            let what =
                EntryKind::referring(GroupId::parse("club").unwrap(), Seq(seq), 1, is_silent);
            let what = EnvelopeKind::Spread { members: Vec::new().into(), what, cid: None };
            Envelope { to: UserId::parse("bob").unwrap(), what }
        };
        let all = (1..).zip([false, true, true, false]).map(reference).collect();
        let joined = Envelope::joined(all).into_iter().map(|it| it.count());
        assert_eq!(joined.collect::<Vec<_>>(), [1, 2, 1]);
    }

    proptest! {
        /// Each envelope is applied once and in order, despite resends, losses and reordering.
        #[test]
        fn envelopes_are_applied_exactly_once_and_in_order(
            steps in prop::collection::vec((any::<u8>(), any::<u8>(), any::<bool>()), 1..200),
        ) {
            let (from, to) = (ShardId(1), ShardId(2));
            let (mut outbox, mut incoming) = (Outbox::default(), AppliedEnvelopes::default());
            let (mut put, mut applied) = (0, Vec::new());
            let mut flying: Vec<(u64, Vec<Envelope>)> = Vec::new();
            for (what, pick, ack) in steps {
                match what % 3 {
                    0 => { put += 1; outbox.put(to, envelope(put)); }
                    1 => {
                        let (first, end) = outbox.range(to);
                        let at = first + u64::from(pick) % (end - first + 1);
                        let batch = Envelope::joined(outbox.read(to, at, 6, 2_000));
                        prop_assert!(batch.len() <= 4, "consecutive references are merged");
                        flying.push((at, batch));
                    }
                    _ if flying.is_empty() => {}
                    _ => {
                        let (first, envelopes) = flying[usize::from(pick) % flying.len()].clone();
                        applied.extend(incoming.admit(from, first, envelopes).iter().flat_map(said));
                        if ack { outbox.taken(to, incoming.applied(from)); }
                    }
                }
                outbox.check();
            }
            prop_assert_eq!(&applied, &(1..=applied.len() as u64).collect::<Vec<_>>());
            let (first, _) = outbox.range(to);
            let rest = outbox.read(to, incoming.applied(from) + 1, usize::MAX, usize::MAX);
            applied.extend(incoming.admit(from, incoming.applied(from) + 1, rest).iter().flat_map(said));
            prop_assert_eq!(applied, (1..=put).collect::<Vec<_>>());
            prop_assert_eq!(first <= incoming.applied(from) + 1, true);
        }
    }
}
