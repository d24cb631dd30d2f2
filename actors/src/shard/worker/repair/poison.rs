//! Poison entries: log entries whose application panics.
//!
//! A panic can leave any state of the worker broken, so it ends the process. If it recurs at the
//! same entry, the next start leaves that replica stopped, and the other shards run.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::LazyLock;

use xxhash_rust::xxh3::xxh3_64;

use crate::ids::ShardId;
use crate::shard::replica::Replica;
use crate::shard::worker::WorkerCore;
use crate::store::{DamageLog, Poison};

/// Hash of the running binary. A corrected build need not have another version.
static PROGRAM: LazyLock<u64> = LazyLock::new(|| {
    let binary = std::env::current_exe().and_then(std::fs::read);
    xxh3_64(binary.as_deref().unwrap_or(env!("CARGO_PKG_VERSION").as_bytes()))
});

/// Runs a step of a replica. If applying an entry panics, records that entry on disk first.
pub(in crate::shard::worker) fn watch(
    log: &DamageLog,
    replica: &mut Replica,
    step: impl FnOnce(&mut Replica),
) {
    let Err(panic) = catch_unwind(AssertUnwindSafe(|| step(replica))) else { return };
    if let Some(index) = replica.applying() {
        let (shard, program) = (replica.shard(), *PROGRAM);
        tracing::error!(%shard, index, "panic while applying a log entry: please report this bug");
        log.change(shard, |damage| {
            let stops_replica = damage.poison.is_some_and(|before| before.index == index);
            damage.poison = Some(Poison { index, program, stops_replica });
        });
        log.save_or_log();
    }
    resume_unwind(panic)
}

/// Forgets the panics of another binary. Blocks.
pub(in crate::shard::worker) fn forget_other_programs(log: &DamageLog, shard: ShardId) {
    log.change(shard, |damage| damage.poison.take_if(|poison| poison.program != *PROGRAM));
}

impl WorkerCore {
    /// Returns whether a replica must not run.
    pub(in crate::shard::worker) fn is_poisoned(&self, shard: ShardId) -> bool {
        let poison = self.damage.read().shards.get(&shard).and_then(|damage| damage.poison);
        poison.is_some_and(|poison| poison.stops_replica)
    }

    /// Starts the replicas that the operator retries, and forgets entries that are applied.
    pub(super) fn follow_poison(&mut self) {
        let (mut stopped, map) = (std::mem::take(&mut self.stopped), self.router.map());
        for hosted in &mut stopped {
            // Without a state, a moved replica can run until it is discarded.
            if !map.is_changing && !map.keeps(self.router.me(), hosted.shard()) {
                hosted.replica.lose_state();
                self.damage.change(hosted.shard(), |damage| damage.poison = None);
            }
        }
        self.host(stopped);
        for (shard, damage) in &self.damage.read().shards {
            if let Some((poison, hosted)) = damage.poison.zip(self.shards.get(shard))
                && hosted.replica.state().applied().0 >= poison.index
            {
                self.damage.change(*shard, |damage| damage.poison = None);
            }
        }
    }
}
