//! Redistribution: restores a snapshot into another number of shards.
//!
//! 1. Each saved shard is restored in a scratch store, because its log applies only to its own state.
//! 2. The keys of its mailboxes are copied unchanged into their new shards.
//! 3. Each new shard gets a head and a directory (`shard/state/redistribution.rs`), and loads each
//!    of its mailboxes once, which also builds its schedule.
//!
//! A new shard depends only on the snapshot. So all its replicas are equal, although each node
//! writes its own.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use super::pair_file::{CHUNK_BYTES, shard_file};
use super::replay::{load, wait};
use super::restore::{REPLAYED_BYTES, checkpoint, reset_log, write_state};
use super::{ArchiveError, Progress, Snapshot, damaged};
use crate::directory;
use crate::ids::{ShardId, UserId, shard_of};
use crate::mailbox::checkpoint::owner_of;
use crate::shard::state::{Redistribution, SCHEDULE_PREFIX};
use crate::shard::worker::{Disks, HEAD_PREFIX, Storage, restore_state, split_head};
use crate::store::{Last, LogStart, Pairs, Replicas, ShardImage, StoreError};

/// Log position of each new shard.
const START: LogStart = LogStart { index: 1, term: 1 };
/// First bytes of the keys that a new shard builds for itself.
const REBUILT: &[u8] = &[HEAD_PREFIX, SCHEDULE_PREFIX, directory::KEY_PREFIX];

/// New shards of one node.
pub(super) struct NewShards<'a> {
    pub(super) disks: &'a Disks,
    /// Number of shards of the new cluster.
    pub(super) shards: u16,
    /// Shards that the node keeps.
    pub(super) own: &'a BTreeMap<ShardId, Replicas>,
}

impl NewShards<'_> {
    /// Writes the shards. `scratch` is an empty store.
    pub(super) fn write(
        &self,
        from: &Snapshot,
        scratch: &Disks,
        progress: Progress<'_>,
    ) -> Result<(), ArchiveError> {
        let (old_shards, steps) =
            (from.contents.shards, from.contents.saved.len() + self.own.len());
        let mut parts = Redistribution::new(old_shards, self.shards, self.own.keys().copied());
        for shard in self.own.keys() {
            wait(|reply| self.disks.import_begin(*shard, reply))?;
        }
        for (done, saved) in (1..).zip(&from.contents.saved) {
            write_state(scratch, from, saved, &Replicas::default())?;
            parts.add(restore_state(saved.shard, old_shards, scratch)?);
            if scratch.image(saved.shard).is_some() {
                self.copy_mailboxes(from, scratch, saved.shard)?;
                wait(|reply| scratch.discard(saved.shard, reply))?;
            }
            progress(done, steps as u64);
        }
        parts.move_envelopes();
        for (done, (shard, replicas)) in (u64::from(old_shards) + 1..).zip(self.own) {
            self.finish(*shard, replicas, &mut parts)?;
            progress(done, steps as u64);
        }
        Ok(())
    }

    fn copy_mailboxes(
        &self,
        from: &Snapshot,
        scratch: &Disks,
        old: ShardId,
    ) -> Result<(), ArchiveError> {
        let unknown = || damaged(&shard_file(&from.dir, old), "a key is unknown");
        let is_copied = |key: &[u8]| key.first().is_none_or(|first| !REBUILT.contains(first));
        let mut after = None;
        loop {
            let chunk = wait(|reply| scratch.export(old, after.take(), CHUNK_BYTES, reply))?;
            after = chunk.pairs.last().map(|(key, _)| key.clone());
            let mut moved: BTreeMap<ShardId, Pairs> = BTreeMap::new();
            for (key, value) in chunk.pairs.into_iter().filter(|(key, _)| is_copied(key)) {
                let owner = owner_of(&key).ok_or_else(unknown)?;
                moved.entry(shard_of(&owner, self.shards)).or_default().push((key, value));
            }
            for (shard, pairs) in moved.into_iter().filter(|(it, _)| self.own.contains_key(it)) {
                wait(|reply| self.disks.import_chunk(shard, pairs, reply))?;
            }
            if chunk.last == Last::Yes || after.is_none() {
                return Ok(());
            }
        }
    }

    /// Completes a new shard that has all its mailboxes.
    fn finish(
        &self,
        shard: ShardId,
        replicas: &Replicas,
        parts: &mut Redistribution,
    ) -> Result<(), StoreError> {
        let (disks, (head, blocks)) = (self.disks, parts.take(shard));
        let (head, chunks) = split_head(head);
        wait(|reply| disks.import_chunk(shard, [chunks, blocks].concat(), reply))?;
        let image = ShardImage { generation: 0, at: START, replicas: replicas.clone(), head };
        wait(|reply| disks.import_finish(shard, image, reply))?;
        let mut state = restore_state(shard, self.shards, disks)?;
        let mut weight_max = state.weight() + REPLAYED_BYTES;
        for user in state.users().cloned().collect::<Vec<UserId>>() {
            let Some(chunks) = state.cold(&user) else { continue };
            let (mailbox, stored) = load(disks, shard, &user, chunks)?;
            state.warm(user.clone(), mailbox, stored);
            parts.adapt(&mut state, &user);
            if state.weight() >= weight_max {
                checkpoint(disks, &mut state, replicas)?;
                weight_max = state.weight() + REPLAYED_BYTES;
            }
        }
        if state.is_dirty() {
            checkpoint(disks, &mut state, replicas)?;
        }
        reset_log(disks, shard, START, replicas)
    }
}
