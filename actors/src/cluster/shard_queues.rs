//! Shard queues: normal packets that wait for credit, served in turn by bytes.
//!
//! So a shard with much traffic delays its own packets, and those of other shards pass it. A queue
//! that holds more than its part of the room refuses further packets.
//!
//! Source: Goyal, Vin and Cheng, "Start-time Fair Queuing".

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::packet::Packet;

/// Queue of a packet. The normal packets of one queue keep their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct QueueId(u16);

impl QueueId {
    /// Queue of the messages of large groups. They should arrive before the references to them.
    const GROUPS: u16 = 0;
    /// Number of queues for shards.
    const SHARDS: u16 = 256;
    /// Queue of all other packets, such as those for sessions.
    const OTHERS: u16 = Self::SHARDS + 1;
    pub(super) const COUNT: usize = Self::OTHERS as usize + 1;

    /// Returns the queue of the shard that receives a packet.
    pub(crate) const fn of(packet: &Packet) -> Self {
        let shard = match packet {
            Packet::Raft(shard, _)
            | Packet::Envelopes { to: shard, .. }
            | Packet::EnvelopesTaken { from: shard, .. } => *shard,
            Packet::LeaderRequest(request) => request.shard,
            Packet::GroupMessages(_) | Packet::Fetch(_) | Packet::Fetched(_) => {
                return Self(Self::GROUPS);
            }
            _ => return Self(Self::OTHERS),
        };
        Self(1 + shard.0 % Self::SHARDS)
    }

    pub(super) fn all() -> impl Iterator<Item = Self> {
        (0..=Self::OTHERS).map(Self)
    }

    pub(super) const fn index(self) -> usize {
        self.0 as usize
    }
}

/// Encoded packets for one peer.
#[derive(Default)]
pub(super) struct ShardQueues {
    /// Queues with packets.
    queues: BTreeMap<QueueId, Queue>,
    /// Each of these queues, by the virtual time of its next packet, in bytes.
    turns: BTreeSet<(u64, QueueId)>,
    /// Virtual time of the last packet that has left.
    time: u64,
}

#[derive(Default)]
struct Queue {
    packets: VecDeque<Box<[u8]>>,
    bytes: u64,
}

impl ShardQueues {
    pub(super) fn push(&mut self, id: QueueId, packet: &[u8]) {
        let queue = self.queues.entry(id).or_default();
        if queue.packets.is_empty() {
            // Queues that already wait for this time go first.
            self.turns.insert((self.time + 1, id));
        }
        queue.bytes += packet.len() as u64;
        queue.packets.push_back(packet.into());
    }

    /// Removes the next packet of the queue that has sent the fewest bytes.
    pub(super) fn pop(&mut self) -> Option<Box<[u8]>> {
        let (time, id) = self.turns.pop_first()?;
        let queue = self.queues.get_mut(&id)?;
        let packet = queue.packets.pop_front()?;
        queue.bytes -= packet.len() as u64;
        self.time = time;
        if queue.packets.is_empty() {
            self.queues.remove(&id);
        } else {
            self.turns.insert((time + packet.len() as u64, id));
        }
        Some(packet)
    }

    /// Returns whether a queue holds its part of `room`, in bytes.
    pub(super) fn is_full(&self, id: QueueId, room: u64) -> bool {
        self.queues.get(&id).is_some_and(|queue| queue.bytes >= room / self.queues.len() as u64)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.queues.is_empty()
    }

    pub(super) fn bytes(&self) -> u64 {
        self.queues.values().map(|queue| queue.bytes).sum()
    }
}

#[cfg(test)]
mod tests {
    use std::iter::from_fn;

    use proptest::collection::vec;
    use proptest::{prop_assert_eq, proptest};

    use super::*;

    #[test]
    fn busy_queues_get_the_same_bytes_and_a_new_one_goes_next() {
        let mut queues = ShardQueues::default();
        for _ in 0..100 {
            queues.push(QueueId(1), &[1; 1_000]);
            queues.push(QueueId(2), &[2; 100]);
        }
        let first: Vec<u8> = from_fn(|| queues.pop()).take(55).flatten().collect();
        assert_eq!(first.iter().filter(|byte| **byte == 1).count(), 5_000);
        assert_eq!(first.len(), 10_000);
        queues.push(QueueId(3), &[3]);
        assert_eq!(queues.pop().unwrap()[0], 3);
        assert_eq!([1, 2, 3].map(|id| queues.is_full(QueueId(id), 100_000)), [true, false, false]);
    }

    proptest! {
        #[test]
        fn each_queue_keeps_its_order(steps in vec((0..4_u8, 2..99_usize, 0..3_usize), 0..200)) {
            let (mut queues, mut sent, mut left) = (ShardQueues::default(), Vec::new(), Vec::new());
            for (number, (id, length, pops)) in (0..=u8::MAX).zip(steps) {
                let mut packet = vec![number; length];
                packet[0] = id;
                queues.push(QueueId(id.into()), &packet);
                sent.push(packet.into_boxed_slice());
                left.extend(from_fn(|| queues.pop()).take(pops));
            }
            left.extend(from_fn(|| queues.pop()));
            sent.sort_by_key(|packet| packet[0]);
            left.sort_by_key(|packet| packet[0]);
            prop_assert_eq!((left, queues.bytes()), (sent, 0));
        }
    }
}
