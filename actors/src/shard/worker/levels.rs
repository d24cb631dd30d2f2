//! Levels of the shards: proposes the next level where this node leads.

use super::WorkerCore;
use crate::ids::ShardId;

impl WorkerCore {
    /// Raises the shards that may rise now.
    pub(super) fn raise_levels(&mut self) {
        let shards: Vec<ShardId> = self.shards.keys().copied().collect();
        shards.into_iter().for_each(|shard| self.raise_level(shard));
    }

    /// Raises a shard if it is led here and may rise now. A lost proposal is repeated at the next
    /// call.
    pub(super) fn raise_level(&mut self, shard: ShardId) {
        let now = self.router.running();
        let Some(hosted) = self.shards.get_mut(&shard).filter(|hosted| hosted.role.leads) else {
            return;
        };
        let state = hosted.replica.state();
        let Some(next) = self.settings.levels.next(state.level(), state.is_new(), now) else {
            return;
        };
        if hosted.replica.propose_level(next) {
            tracing::debug!(%shard, level = next, "raising the level");
            self.touch(shard);
        }
    }
}
