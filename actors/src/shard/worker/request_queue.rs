//! Request queue: divides the requests of sessions into batches, so that Raft runs between them.
//!
//! A worker has one queue of messages. Without batches, a tick or a vote would wait there for the
//! requests of thousands of sessions. Requests keep their order, except that subscriptions to
//! presence let all others pass.

use std::collections::VecDeque;

use crate::ids::NodeId;
use crate::packet::{LeaderRequest, PresenceRequest, ShardRequest};

/// Number of requests in a batch: a few milliseconds of work.
const BATCH: usize = 128;
/// Number of places in a batch that waiting subscriptions get in any case.
const SUBSCRIPTIONS_MIN: usize = 16;

/// Requests that have found their batch full. The windows of the gateways limit their number.
#[derive(Debug, Default)]
pub(super) struct RequestQueue {
    /// Number of requests in the present batch.
    taken: usize,
    urgent: VecDeque<LeaderRequest>,
    subscriptions: VecDeque<LeaderRequest>,
}

impl RequestQueue {
    /// Returns a request if it fits into the present batch. Otherwise keeps it.
    pub(super) fn admit(&mut self, request: LeaderRequest) -> Option<LeaderRequest> {
        if !self.is_batch_full() {
            // Invariant: requests wait only behind a full batch.
            debug_assert!(self.urgent.is_empty() && self.subscriptions.is_empty());
            self.taken += 1;
            return Some(request);
        }
        match request.ask {
            ShardRequest::PresenceRequest(
                PresenceRequest::Watch { .. } | PresenceRequest::Unwatch,
            ) => self.subscriptions.push_back(request),
            _ => self.urgent.push_back(request),
        }
        None
    }

    pub(super) const fn is_batch_full(&self) -> bool {
        self.taken >= BATCH
    }

    /// Begins a batch. The caller must then `take` all requests that fit.
    pub(super) const fn begin_batch(&mut self) {
        self.taken = 0;
    }

    /// Returns the next waiting request that fits into the present batch.
    pub(super) fn take(&mut self) -> Option<LeaderRequest> {
        let (first, second) = match self.taken {
            BATCH.. => return None,
            taken if taken < BATCH - SUBSCRIPTIONS_MIN => {
                (&mut self.urgent, &mut self.subscriptions)
            }
            _ => (&mut self.subscriptions, &mut self.urgent),
        };
        let request = first.pop_front().or_else(|| second.pop_front());
        if request.is_some() {
            self.taken += 1;
        } else {
            first.shrink_to(BATCH);
            second.shrink_to(BATCH);
        }
        request
    }

    /// Drops the requests of a node whose link is lost, so that none outlives the end of its leases.
    /// Their sessions repeat them, like those that the link has lost.
    pub(super) fn drop_from(&mut self, node: NodeId) {
        for queue in [&mut self.urgent, &mut self.subscriptions] {
            queue.retain(|request| request.session.node != node);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{BootId, SessionId, ShardId, UserId};

    const UNWATCH: ShardRequest = ShardRequest::PresenceRequest(PresenceRequest::Unwatch);

    fn request(node: u16, count: usize, ask: ShardRequest) -> LeaderRequest {
        let session = SessionId { node: NodeId(node), boot: BootId(1), count: count as u64 };
        LeaderRequest { shard: ShardId(0), user: UserId::parse("bob").unwrap(), session, ask }
    }

    fn full() -> RequestQueue {
        let mut queue = RequestQueue::default();
        assert!((0..BATCH).all(|count| queue.admit(request(1, count, UNWATCH)).is_some()));
        queue
    }

    fn batch(queue: &mut RequestQueue) -> Vec<usize> {
        queue.begin_batch();
        std::iter::from_fn(|| queue.take()).map(|it| it.session.count.try_into().unwrap()).collect()
    }

    #[test]
    fn subscriptions_let_other_requests_pass_and_keep_a_share() {
        let mut queue = full();
        for count in 0..400 {
            let ask = if count < 200 { UNWATCH } else { ShardRequest::Alive };
            assert_eq!(queue.admit(request(1, count, ask)), None);
        }
        assert_eq!(batch(&mut queue), (200..312).chain(0..16).collect::<Vec<_>>());
        assert_eq!(batch(&mut queue), (312..400).chain(16..56).collect::<Vec<_>>());
        assert_eq!(batch(&mut queue), (56..184).collect::<Vec<_>>());
        assert_eq!(batch(&mut queue), (184..200).collect::<Vec<_>>());
        assert!(queue.admit(request(1, 400, UNWATCH)).is_some(), "the last batch has room");
    }

    #[test]
    fn requests_end_with_the_link_that_has_brought_them() {
        let mut queue = full();
        for (node, count) in [(1, 0), (2, 1), (3, 2)] {
            queue.admit(request(node, count, ShardRequest::Alive));
        }
        queue.drop_from(NodeId(2));
        assert_eq!(batch(&mut queue), [0, 2]);
    }
}
