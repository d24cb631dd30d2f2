//! Settled view: the state of the cluster, without the moments in which a shard changes its leader.
//!
//! After each start, leaders hand their shards to the preferred nodes. Such a shard has no leader
//! for a few round trips, which is no fault that an operator could mend.

use std::time::{Duration, Instant};

use actors::clock;

use super::ClusterView;
use super::cluster_problems::{down, leaderless};

/// Pause between two looks at the cluster.
const PAUSE: Duration = Duration::from_millis(50);
/// Time from a request until a missing leader is reported. Commands wait three seconds for the answer.
const PATIENCE: Duration = Duration::from_secs(1);

/// Returns a result of `look` for a request at `asked`. Waits briefly if leaders are missing while all
/// nodes are up.
pub(super) async fn settled(asked: Instant, mut look: impl FnMut() -> ClusterView) -> ClusterView {
    loop {
        let (view, is_late) = (look(), clock::monotonic() >= asked + PATIENCE);
        if is_late || leaderless(&view) == 0 || !down(&view).is_empty() {
            return view;
        }
        tokio::time::sleep(PAUSE).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admin::ShardView;

    /// Returns the number of missing leaders in the result, if the first looks find none.
    async fn reported(asked: Instant, looks_without_leader: usize) -> usize {
        let mut looks = 0;
        let view = settled(asked, || {
            looks += 1;
            let leader = (looks > looks_without_leader).then(|| "a".to_owned());
            let shard = ShardView { shard: 0, leader, replicas: Vec::new(), term: 1 };
            ClusterView { shards: vec![shard], ..ClusterView::default() }
        });
        leaderless(&view.await)
    }

    #[tokio::test]
    async fn a_handover_is_not_reported_but_a_lasting_lack_is() {
        let now = clock::monotonic();
        assert_eq!(reported(now + Duration::from_secs(60), 3).await, 0);
        assert_eq!(reported(now, usize::MAX).await, 1);
    }
}
