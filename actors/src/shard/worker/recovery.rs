//! Recovery: builds the replicas of a node from its disk.

mod first_members;

use std::collections::BTreeMap;
use std::sync::Arc;

use super::checkpoint::head::restore;
use super::repair::poison;
use super::{HostedShard, Settings, Storage};
use crate::ids::{NodeId, ReplicaId, ShardId};
use crate::map::ClusterMap;
use crate::shard::leader::ShardLeader;
use crate::shard::raft_log::{LogPosition, RaftLog};
use crate::shard::replica::Replica;
use crate::shard::state::State;
use crate::store::{Incarnations, ShardRecovery, StoreError, Wholeness};
use first_members::{members_of, record_first_members};

pub(crate) use first_members::voters;

/// Builds a replica of every shard. `found` is the content of the disk. Blocks while it reads more.
pub fn open(
    map: &ClusterMap,
    node: NodeId,
    incarnations: &Incarnations,
    mut found: BTreeMap<ShardId, ShardRecovery>,
    storage: &dyn Storage,
    settings: &Settings,
) -> Result<Vec<HostedShard>, StoreError> {
    let me = ReplicaId::of(node, incarnations.incarnation.unwrap_or_default());
    // Later writes to the journal, such as votes, are on disk only after these.
    storage.log(record_first_members(map, node, incarnations, &mut found), Arc::new(|_| ()));
    let (mut all, damage) = (Vec::new(), storage.damage());
    for shard in map.placement.keys().copied() {
        let mut recovered = found.remove(&shard).unwrap_or_default();
        let mut state = State::new(shard, map.shards());
        // After damage, sled can fall back to a checkpoint from before the start of the log.
        if recovered.state == Wholeness::Whole {
            match restore(shard, map.shards(), storage) {
                Err(error) if error.proves_damage() => {
                    tracing::error!(%shard, %error, "checkpoint damaged");
                    recovered.state = Wholeness::Lost;
                }
                restored => state = restored?,
            }
        }
        state.set_large(settings.large_group);
        let replica = replica(me, state, recovered, settings);
        damage.change(shard, |it| it.lacks_state = replica.lacks_state() && !replica.is_dormant());
        poison::forget_other_programs(&damage, shard);
        if replica.is_dormant() && map.keeps(node, shard) {
            tracing::info!(%shard, "no record of this shard; waiting for a checkpoint from its leader");
        }
        let leader = ShardLeader::new(map.shards(), settings.quota, settings.policy);
        all.push(HostedShard::new(replica, leader));
    }
    Ok(all)
}

fn replica(me: ReplicaId, state: State, recovered: ShardRecovery, settings: &Settings) -> Replica {
    let (shard, shards) = (state.shard(), state.shards);
    let mut log = recovered.journal.unwrap_or_default();
    // The journal writes the commit index late. All truncated entries were committed.
    log.hard_state.commit = log.hard_state.commit.max(log.start.index);
    let start = LogPosition { index: log.start.index, term: log.start.term };
    let whole = recovered.state == Wholeness::Whole;
    // With a state, the members are those of its checkpoint, because the log is applied from there.
    // Without a state, they are the newest members in the journal.
    let image = recovered.image.filter(|_| whole);
    let is_blank = image.is_none()
        && log.conf_state.is_none()
        && log.first_members.as_ref().is_some_and(|members| members.voters.is_empty());
    let members = match &image {
        Some(image) => Some(members_of(&image.replicas)),
        None if whole => log.first_members,
        None => log.conf_state.or(log.first_members),
    };
    let log = RaftLog::restore(log.hard_state, members.unwrap_or_default(), start, log.entries);
    let mut replica = Replica::new(me, log, state, settings.pace);
    if is_blank {
        replica.begin_blank();
    } else if let Some(image) = image {
        let at = LogPosition { index: image.at.index, term: image.at.term };
        replica.checkpointed(at, members_of(&image.replicas));
    } else if replica.members().voters.is_empty() {
        replica.discard(State::new(shard, shards));
    } else if !whole {
        tracing::warn!(%shard, "state lost; requesting a checkpoint from the leader");
        replica.lose_state();
    }
    replica
}
