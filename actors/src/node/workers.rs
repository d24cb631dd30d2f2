//! Shard workers of a node, as a group: status, draining and shutdown.

use std::sync::Arc;
use std::time::Duration;

use ractor::ActorRef;
use tokio::sync::oneshot;

use crate::ids::ShardId;
use crate::router::Router;
use crate::shard::worker::{HostedShard, Msg, ShardStatus};

/// Shard workers of a running node. Messages to a stopping worker are lost.
#[derive(Clone)]
pub struct Workers(pub(super) Arc<[ActorRef<Msg>]>);

impl Workers {
    /// Returns the status of all shards on this node. Omits workers that do not answer within 2 s.
    pub async fn status(&self) -> Vec<ShardStatus> {
        const PATIENCE_MS: u64 = 2_000;
        let mut all = Vec::new();
        for worker in self.0.iter() {
            if let Ok(status) = ractor::call_t!(worker, Msg::Inspect, PATIENCE_MS) {
                all.extend(status);
            }
        }
        all.sort_by_key(|status| status.shard);
        all
    }

    /// Crashes the actors of one user or group in each worker, to show that this loses no data.
    /// `chance` selects it.
    pub fn crash_one(&self, chance: u64) {
        self.tell(|| Msg::CrashOne(chance));
    }

    /// Hands the leadership of all shards with other replicas over to their nodes. Returns when this
    /// is done, when no other node is reachable, or after `within`.
    pub async fn hand_over(&self, router: &Router, within: Duration) {
        self.tell(|| Msg::Drain(true));
        let anybody = || router.peers().values().any(|peer| peer.up);
        // The only replica of a shard keeps the leadership.
        let can_move = |shard: &ShardStatus| shard.role.leads && shard.progress.len() > 1;
        let gone = async {
            while anybody() && self.status().await.iter().any(can_move) {
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        };
        if tokio::time::timeout(within, gone).await.is_err() {
            tracing::warn!(
                "some shard leaderships could not be handed over: \
                 these shards pause until an election"
            );
        }
    }

    /// Accepts leaderships again, after [`Workers::hand_over`].
    pub fn take_back(&self) {
        self.tell(|| Msg::Drain(false));
    }

    /// Requests a checkpoint of all changed shards.
    pub(super) fn checkpoint(&self) {
        self.tell(|| Msg::Checkpoint);
    }

    /// Compares a few mailboxes between the replicas of a shard. A failure closes the channel.
    pub(super) fn compare(&self, shard: ShardId) -> oneshot::Receiver<()> {
        let (done, ended) = oneshot::channel();
        let worker = &self.0[usize::from(shard.0) % self.0.len()];
        let _stopping = worker.cast(Msg::Compare(shard, done.into()));
        ended
    }

    /// Adds shards, given for each worker.
    pub(super) fn host(&self, hosted: Vec<Vec<HostedShard>>) {
        for (worker, shards) in self.0.iter().zip(hosted) {
            let _stopping = worker.cast(Msg::Host(shards));
        }
    }

    fn tell(&self, message: impl Fn() -> Msg) {
        for worker in self.0.iter() {
            let _stopping = worker.cast(message());
        }
    }
}
