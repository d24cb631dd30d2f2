//! Catch-up: sends entries from the journal to followers that have fallen behind.
//!
//! 1. Entries leave the memory after a checkpoint, but stay in the journal of each replica
//!    (`store/journal/retention.rs`). The log remembers their terms (`raft_log/retained_log.rs`).
//! 2. Raft asks for such an entry, and learns that it is unavailable for now.
//! 3. The worker reads a page of entries on another thread. Raft sends it as an ordinary message
//!    (`replica/catch_up.rs`), so a follower of any version understands it.
//! 4. The follower confirms the page when it has applied most of it (`replica/back_pressure.rs`).
//! 5. If the journal has dropped the entry, the follower gets a checkpoint.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use raft::eraftpb::Entry;

use crate::ids::{NodeId, ReplicaId, ShardId};
use crate::shard::replica::Lag;
use crate::shard::worker::{Msg, WorkerCore};

/// Approximate size of the entries in one page, in bytes.
const PAGE_BYTES: usize = 96 * 1024;
/// Maximum number of pages on their way to one peer. More would use up the credit of a new link,
/// which then drops the entries of other shards, too.
const PAGES_PER_PEER: usize = 8;
/// Number of ticks after which a follower with unanswered pages gets one beyond that limit. Raft
/// notices a lost message only by the answer to a later one.
const PROBE_TICKS: u64 = 5;

/// A worker's reads of the journal.
#[derive(Debug)]
pub(in crate::shard::worker) struct CatchUp {
    pages_per_peer: usize,
    /// Shards that may have a lagging follower.
    shards: BTreeSet<ShardId>,
    /// The running read of each shard, with the follower's node.
    reads: BTreeMap<ShardId, NodeId>,
    /// Tick of the last probe.
    probed: u64,
}

impl CatchUp {
    /// Creates the state for one of a node's workers.
    pub(in crate::shard::worker) fn new(workers: usize) -> Self {
        let pages_per_peer = PAGES_PER_PEER.div_ceil(workers.max(1));
        Self { pages_per_peer, shards: BTreeSet::new(), reads: BTreeMap::new(), probed: 0 }
    }

    /// Notes that a shard has a lagging follower.
    pub(in crate::shard::worker) fn add(&mut self, shard: ShardId) {
        self.shards.insert(shard);
    }

    /// Returns the reads to start.
    fn plan(
        &mut self,
        lags: Vec<(ShardId, Lag)>,
        tick: u64,
    ) -> Vec<(ShardId, ReplicaId, Range<u64>)> {
        let probes = tick >= self.probed + PROBE_TICKS;
        if probes {
            self.probed = tick;
        }
        self.shards = lags.iter().map(|(shard, _)| *shard).collect();
        let mut pages = BTreeMap::<NodeId, usize>::new();
        let sent = lags.iter().map(|(_, lag)| (lag.follower.node(), lag.in_flight));
        for (node, count) in sent.chain(self.reads.values().map(|node| (*node, 1))) {
            *pages.entry(node).or_default() += count;
        }
        let mut planned = Vec::new();
        for (shard, Lag { follower, next, in_flight }) in lags {
            let pages = pages.entry(follower.node()).or_default();
            let has_room = *pages < self.pages_per_peer || probes && in_flight > 0;
            if let Some(indexes) = next.filter(|_| has_room && !self.reads.contains_key(&shard)) {
                *pages += 1;
                self.reads.insert(shard, follower.node());
                planned.push((shard, follower, indexes));
            }
        }
        planned
    }
}

impl WorkerCore {
    /// Starts to read the next pages for lagging followers.
    pub(in crate::shard::worker) fn read_journal(&mut self) {
        if self.catch_up.shards.is_empty() {
            return;
        }
        let shards = self.catch_up.shards.iter().filter_map(|shard| self.shards.get(shard));
        let lags = shards.flat_map(|it| it.replica.lags().map(move |lag| (it.shard(), lag)));
        let lags = lags.collect();
        for (shard, follower, indexes) in self.catch_up.plan(lags, self.ticks) {
            let (worker, first) = (Arc::clone(&self.host), indexes.start);
            let reply = move |entries| worker.send(Msg::LogRead(shard, follower, first, entries));
            self.storage.read_log(shard, indexes, PAGE_BYTES, Box::new(reply));
        }
    }

    /// Sends a page that was read from the journal.
    pub(in crate::shard::worker) fn log_read(
        &mut self,
        shard: ShardId,
        follower: ReplicaId,
        first: u64,
        entries: Vec<Entry>,
    ) {
        self.catch_up.reads.remove(&shard);
        if let Some(hosted) = self.shards.get_mut(&shard) {
            hosted.replica.send_retained(follower, first, entries);
            self.touch(shard);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lag(shard: u16, node: u64, in_flight: usize) -> (ShardId, Lag) {
        (ShardId(shard), Lag { follower: ReplicaId(node), next: Some(1..9), in_flight })
    }

    #[test]
    fn each_peer_has_its_own_limit_of_pages() {
        let mut catch_up = CatchUp::new(1);
        let lags = || (0..20).map(|shard| lag(shard, 2, 0)).chain([lag(20, 3, 0)]).collect();
        assert_eq!(catch_up.plan(lags(), 0).len(), PAGES_PER_PEER + 1);
        assert_eq!(catch_up.plan(lags(), 0), [], "running reads count");
    }

    #[test]
    fn lost_pages_do_not_block_a_peer() {
        let mut catch_up = CatchUp::new(1);
        let lags = || vec![lag(0, 2, 0), lag(1, 2, PAGES_PER_PEER)];
        assert_eq!(catch_up.plan(lags(), PROBE_TICKS - 1), []);
        assert_eq!(catch_up.plan(lags(), PROBE_TICKS), [(ShardId(1), ReplicaId(2), 1..9)]);
    }
}
