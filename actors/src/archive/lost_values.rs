//! Lost values: unreadable values of a saved shard, which a restore replaces.
//!
//! A backup or an archive saves such a value as an empty one, and marks its shard as incomplete. The
//! replacement depends only on the snapshot, so all restored replicas are equal. The saved log can
//! then have other results than it had, so the restore numbers all envelopes anew (`redistribution`).
//! Envelopes and erasures of that log can be lost, also those of undamaged mailboxes.

use std::collections::BTreeSet;

use super::pair_file::{CHUNK_BYTES, PairReader, shard_file};
use super::replay;
use super::restore::checkpoint;
use super::{ArchiveError, SavedShard, Snapshot};
use crate::directory;
use crate::ids::{ShardId, UserId};
use crate::mailbox::checkpoint::{Changes, PREFIX, Values, owner_of, salvage};
use crate::shard::state::SCHEDULE_PREFIX;
use crate::shard::worker::{Disks, Storage, describe_value, restore_state};
use crate::store::{Checkpoint, Replicas, ShardImage, StoreError};

impl SavedShard {
    /// Returns whether damage has kept values from being saved.
    #[must_use]
    pub const fn has_lost_values(&self) -> bool {
        // Shards that lack only their newest messages are saved without a log.
        !self.is_complete && self.log.is_some()
    }
}

impl Snapshot {
    /// Describes each value that damage has kept from being saved.
    pub fn lost_values(&self) -> Result<Vec<String>, ArchiveError> {
        let mut all = Vec::new();
        for saved in self.contents.saved.iter().filter(|saved| saved.has_lost_values()) {
            let keys = lost_keys(self, saved)?.into_iter();
            all.extend(keys.map(|key| format!("shard {}: {}", saved.shard, describe_value(&key))));
        }
        all.dedup();
        Ok(all)
    }
}

/// Replaces the lost values in an imported checkpoint.
pub(super) fn replace(
    disks: &Disks,
    from: &Snapshot,
    saved: &SavedShard,
) -> Result<(), ArchiveError> {
    let (shard, lost) = (saved.shard, lost_keys(from, saved)?);
    let blocks = lost.iter().filter(|key| key.starts_with(&[directory::KEY_PREFIX])).cloned();
    let has_lost_block = blocks.clone().next().is_some();
    // The restore builds a new schedule.
    let schedule = disks.scan(shard, &[SCHEDULE_PREFIX])?.into_iter().map(|(key, _)| key);
    write(disks, shard, Changes { puts: Vec::new(), deletes: blocks.chain(schedule).collect() })?;
    let mut state = restore_state(shard, from.contents.shards, disks)?;
    if has_lost_block {
        state.hide_unindexed();
        checkpoint(disks, &mut state, &Replicas::default())?;
    }
    for owner in lost.iter().filter_map(|key| owner_of(key)).collect::<BTreeSet<UserId>>() {
        let was_erased = state.directory().get(&owner).is_some_and(|it| it.summary.is_erased);
        let values = values_of(disks, shard, &owner)?;
        write(disks, shard, salvage(&owner, &values, was_erased, state.now()))?;
    }
    Ok(())
}

fn lost_keys(from: &Snapshot, saved: &SavedShard) -> Result<Vec<Vec<u8>>, ArchiveError> {
    let mut file = PairReader::open(shard_file(&from.dir, saved.shard), saved.checksum)?;
    let mut keys = Vec::new();
    loop {
        let pairs = file.next_pairs(CHUNK_BYTES)?;
        if pairs.is_empty() {
            return Ok(keys);
        }
        keys.extend(pairs.into_iter().filter(|(_, value)| value.is_empty()).map(|(key, _)| key));
    }
}

fn values_of(disks: &Disks, shard: ShardId, owner: &UserId) -> Result<Values, StoreError> {
    let prefix = [&[PREFIX], owner.as_str().as_bytes(), &[0]].concat();
    Ok(disks.scan(shard, &prefix)?.into_iter().collect())
}

/// Changes values of a checkpoint, and keeps its position and its head.
fn write(
    disks: &Disks,
    shard: ShardId,
    Changes { puts, deletes }: Changes,
) -> Result<(), StoreError> {
    let ShardImage { at, replicas, head, .. } = disks.image(shard).unwrap_or_default();
    replay::store(disks, vec![Checkpoint { shard, at, replicas, head, puts, deletes }])
}
