//! Purge: removes the content of erased and ended messages from the disk.
//!
//! The runs are read between two checkpoints, and the next checkpoint writes them again.

use super::{HostedShard, WorkerCore};
use crate::ids::{ShardId, Timestamp, UserId};
use crate::mailbox::change::Change;
use crate::mailbox::checkpoint::log_key;
use crate::mailbox::log::SealedRun;
use crate::message::Entry;
use crate::packet::Requester;
use crate::shard::leader::{RunPurpose, ShardLeader};

/// Returns the runs of a shard that are on disk and may contain content to remove. Only the leader
/// looks for messages whose time is over.
pub(super) fn runs(hosted: &mut HostedShard, wall: Timestamp) -> Vec<(ShardId, UserId, SealedRun)> {
    // During a checkpoint, some of the runs are not on disk yet.
    if hosted.checkpoints.is_running() || hosted.replica.is_installing() {
        return Vec::new();
    }
    let runs =
        hosted.replica.state_mut().runs_to_clean(hosted.role.serves.then_some(wall)).into_iter();
    runs.map(|(user, run)| (hosted.shard(), user, run)).collect()
}

impl WorkerCore {
    /// Loads mailboxes whose purge was interrupted. Each replica does this itself.
    pub(super) fn resume_purges(&mut self) {
        let readable = self.replicas().filter(|it| !it.is_installing() && !it.lacks_state());
        let damage = self.damage.read();
        let unloaded = readable
            .map(|it| {
                let (mut users, damage) =
                    (it.state().unloaded_to_purge(), damage.shards.get(&it.shard()));
                users.retain(|(user, _)| damage.is_none_or(|it| !it.mailboxes.contains(user)));
                (it.shard(), users)
            })
            .find(|(_, users)| !users.is_empty());
        let Some((shard, users)) = unloaded else { return };
        users.iter().for_each(|(user, chunks)| self.load(shard, user, *chunks));
    }

    /// Starts to read a run for its purge. In the place of a damaged one, takes the next that is due.
    pub(super) fn read_to_clean(&mut self, shard: ShardId, user: UserId, run: SealedRun) {
        let Some(HostedShard { replica, role, .. }) = self.shards.get(&shard) else { return };
        let (damage, now) = (self.damage.read(), role.serves.then(|| self.router.agreed()));
        let is_whole = |run: &SealedRun| {
            damage.shards.get(&shard).is_none_or(|it| !it.values.contains(&log_key(&user, *run)))
        };
        let due = replica.state().mailbox(&user).into_iter().flat_map(|it| it.runs_to_purge(now));
        let Some(run) = [run].into_iter().chain(due).find(is_whole) else { return };
        self.load_run(shard, user, run, RunPurpose::Cleaning);
    }

    /// Proposes the erasure of a message that a search has found.
    pub(super) fn propose_erasure(
        &mut self,
        shard: ShardId,
        owner: UserId,
        asker: Requester,
        change: Change,
    ) {
        let Some(hosted) = self.shards.get_mut(&shard) else { return };
        let mut out = Vec::new();
        hosted.leader.propose_erasure(&mut hosted.replica, owner, asker, change, &mut out);
        self.touch(shard);
        self.carry_out(shard, out);
    }

    /// Cleans a run that was read from disk, and starts to read the next one of the mailbox.
    pub(super) fn clean_run(
        &mut self,
        shard: ShardId,
        user: &UserId,
        run: SealedRun,
        entries: &[Entry],
    ) {
        self.runs.forget(user, run);
        let Some(hosted) = self.shards.get_mut(&shard) else { return };
        if hosted.replica.is_installing() {
            return;
        }
        let wall = self.router.agreed();
        let (ended, next) = hosted.replica.state_mut().clean_run(user, run, entries, wall);
        if hosted.role.serves {
            ShardLeader::propose_ends(&mut hosted.replica, user, ended);
            self.touch(shard);
        }
        if let Some(next) = next {
            self.load_run(shard, user.clone(), next, RunPurpose::Cleaning);
        }
    }
}
