//! Restore: writes the data directory of one node from an archive or a backup.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::channel;
use std::time::Duration;

use raft::eraftpb::{ConfState, HardState};

use super::pair_file::{CHUNK_BYTES, PairReader, log_file, shard_file};
use super::redistribution::NewShards;
use super::replay::{self, wait};
use super::restore_state::{FILE, RestoreState, RestoredCluster};
use super::{
    ArchiveError, Progress, SavedShard, Snapshot, check_owner, create_directory, failed,
    lost_values, names_in, options, remove, shard_copy,
};
use crate::ids::{NodeId, ReplicaId, ShardId};
use crate::placement::place;
use crate::shard::state::State;
use crate::shard::worker::{Disks, Storage, restore_state, split_head};
use crate::store::{
    self, Checkpoint, DiskTrust, ExpectedIdentity, LogStart, Record, Replicas, ShardImage, Store,
    StoreError, StoreId,
};

/// Size of the changed mailboxes from which a replay writes a checkpoint, in bytes.
pub(super) const REPLAYED_BYTES: usize = 32 << 20;
/// Folder of the scratch store, during a restore into another number of shards or with lost values.
const SCRATCH: &str = "scratch";
/// Contents of a data directory that a restore leaves in place.
const KEPT: [&str; 4] = ["media", "LOCK", FILE, "restore.new"];

/// Node to restore.
#[derive(Debug, Clone)]
pub struct Restore {
    /// Names and numbers from the configuration.
    pub node: ExpectedIdentity,
    /// Number of nodes that keep each shard.
    pub replicas: u16,
    /// Random number for all nodes, if one command restores them. Without it, the nodes agree on one
    /// at their first start.
    pub seed: Option<u128>,
    /// Whether the mailboxes keep their epochs. Clients then continue where they were. Only right if
    /// the cluster has accepted nothing since it was saved.
    pub keeps_epochs: bool,
    /// Policy if writes may not reach the disk.
    pub disk: DiskTrust,
}

/// Data directory during a restore. No node starts with it before [`Target::finish`].
pub struct Target {
    dir: PathBuf,
    to: Restore,
    /// Whether the directory had no earlier attempt.
    is_new: bool,
    /// Directories that this restore has created, the innermost first.
    created: Vec<PathBuf>,
}

/// Returns whether a data directory comes from a finished restore.
pub fn is_restored(dir: &Path) -> Result<bool, ArchiveError> {
    let state = RestoreState::read(dir)?;
    Ok(matches!(state, Some(RestoreState::Written(_) | RestoreState::Started(_))))
}

/// Returns whether a restore has begun in a data directory, and was interrupted.
#[must_use]
pub fn is_interrupted(dir: &Path) -> bool {
    dir.join(FILE).exists() && is_restored(dir).is_ok_and(|is_done| !is_done)
}

impl Target {
    /// Reserves a data directory. It must be empty, or have an earlier attempt that no node has used.
    pub fn reserve(dir: &Path, mut to: Restore, from: &Snapshot) -> Result<Self, ArchiveError> {
        check_owner(dir)?;
        let before = RestoreState::read(dir)?;
        let is_free = match &before {
            None | Some(RestoreState::Reserved) => {
                names_in(dir)?.iter().all(|name| KEPT.contains(&name.as_str()))
            }
            Some(RestoreState::Unfinished) => true,
            Some(RestoreState::Written(written)) => written.snapshot == from.contents.id(),
            Some(RestoreState::Started(_)) => false,
        };
        if !is_free {
            return Err(ArchiveError::NotEmpty(dir.to_owned()));
        }
        let _no_node_runs = before.as_ref().map(|_| store::lock(dir)).transpose()?;
        let full = std::path::absolute(dir).map_err(failed(dir))?;
        let created = full.ancestors().take_while(|dir| !dir.exists()).map(Into::into).collect();
        create_directory(dir)?;
        match &before {
            None => RestoreState::Reserved.write(dir)?,
            // The other nodes of that restore have the same seed.
            Some(RestoreState::Written(written)) => to.seed = to.seed.or(written.seed),
            Some(_) => {}
        }
        Ok(Self { dir: dir.to_owned(), to, is_new: before.is_none(), created })
    }

    /// Returns the data directory.
    #[must_use]
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// Returns the names and numbers of the node.
    #[must_use]
    pub const fn node(&self) -> &ExpectedIdentity {
        &self.to.node
    }

    /// Undoes [`Target::reserve`]. Only before any data is written.
    pub fn release(self) -> Result<(), ArchiveError> {
        if !self.is_new {
            return Ok(());
        }
        remove(&self.dir.join(FILE))?;
        // A directory stays if it has other content by now.
        let _not_empty = self.created.iter().try_for_each(std::fs::remove_dir);
        Ok(())
    }

    /// Writes the shards that the node keeps. Replaces those of an earlier attempt.
    pub fn write_shards(
        &self,
        from: &Snapshot,
        progress: Progress<'_>,
    ) -> Result<(), ArchiveError> {
        let Self { dir, to, .. } = self;
        let lock = store::lock(dir)?;
        if matches!(RestoreState::read(dir)?, None | Some(RestoreState::Started(_))) {
            // A node has run here during the check.
            return Err(ArchiveError::NotEmpty(dir.clone()));
        }
        RestoreState::Unfinished.write(dir)?;
        for name in names_in(dir)?.iter().filter(|name| !KEPT.contains(&name.as_str())) {
            remove(&dir.join(name))?;
        }
        drop(lock);
        let nodes: Vec<NodeId> = (1..).map(NodeId).take(to.node.members.len()).collect();
        let written = self.written(from);
        let replicas = |nodes: &[NodeId]| {
            let voters = nodes.iter().map(|node| ReplicaId::of(*node, written.incarnation).0);
            Replicas { voters: voters.collect(), learners: Vec::new() }
        };
        let mut placement = place(to.node.shards, &nodes, to.replicas);
        placement.retain(|_, nodes| nodes.contains(&to.node.node_id));
        let own = placement.iter().map(|(shard, nodes)| (*shard, replicas(nodes))).collect();
        let store = self.open(dir, to.node.shards)?;
        let result =
            match from.contents.shards == to.node.shards && !from.contents.has_lost_values() {
                true => copy_shards(&Disks::of(&store), from, &own, progress),
                false => self.redistribute(&Disks::of(&store), from, &own, progress),
            };
        store.close();
        result?;
        // Without an incarnation, the data would count as that of an earlier one.
        Ok(written.adopt(dir, StoreId::draw().0)?)
    }

    /// Lets the node start. Shards and files must be on disk.
    pub fn finish(self, from: &Snapshot) -> Result<(), ArchiveError> {
        Ok(RestoreState::Written(self.written(from)).write(&self.dir)?)
    }

    fn open(&self, dir: &Path, shards: u16) -> Result<Store, StoreError> {
        let mut options = options(self.to.disk);
        options.checkpoints.flush_every = Duration::from_millis(1);
        Ok(Store::open(dir, &ExpectedIdentity { shards, ..self.to.node.clone() }, options)?.0)
    }

    fn redistribute(
        &self,
        disks: &Disks,
        from: &Snapshot,
        own: &BTreeMap<ShardId, Replicas>,
        progress: Progress<'_>,
    ) -> Result<(), ArchiveError> {
        let dir = self.dir.join(SCRATCH);
        let scratch = self.open(&dir, from.contents.shards)?;
        let new = NewShards { disks, shards: self.to.node.shards, own };
        let result = new.write(from, &Disks::of(&scratch), progress);
        scratch.close();
        drop(scratch);
        result.and(remove(&dir))
    }

    fn written(&self, from: &Snapshot) -> RestoredCluster {
        let Restore { node, replicas, seed, keeps_epochs, .. } = &self.to;
        RestoredCluster {
            snapshot: from.contents.id(),
            seed: *seed,
            node: node.node_id,
            nodes: node.members.len(),
            replicas: *replicas,
            incarnation: from.contents.incarnation.next(),
            keeps_epochs: *keeps_epochs,
        }
    }
}

/// Writes saved shards as they are, each with a log that continues after its state.
fn copy_shards(
    disks: &Disks,
    from: &Snapshot,
    own: &BTreeMap<ShardId, Replicas>,
    progress: Progress<'_>,
) -> Result<(), ArchiveError> {
    let kept = from.contents.saved.iter().filter_map(|it| Some((it, own.get(&it.shard)?)));
    for (done, (saved, replicas)) in (1..).zip(kept) {
        let at = write_state(disks, from, saved, replicas)?;
        reset_log(disks, saved.shard, at, replicas)?;
        progress(done, own.len() as u64);
    }
    Ok(())
}

/// Writes the last state of a saved shard as a checkpoint. Returns its position.
pub(super) fn write_state(
    disks: &Disks,
    from: &Snapshot,
    saved: &SavedShard,
    replicas: &Replicas,
) -> Result<LogStart, ArchiveError> {
    let SavedShard { shard, at, .. } = *saved;
    if at.index > 0 {
        import(disks, &from.dir, saved, replicas)?;
    }
    if saved.has_lost_values() {
        lost_values::replace(disks, from, saved)?;
    }
    let mut state = restore_state(shard, from.contents.shards, disks)?;
    if let Some(checksum) = saved.log {
        let log = PairReader::open(log_file(&from.dir, shard), checksum)?;
        replay_log(disks, &mut state, log, replicas)?;
    } else if !state.is_below_floor() || state.is_new() {
        return Ok(at);
    }
    replay::detach(&mut state);
    Ok(checkpoint(disks, &mut state, replicas)?)
}

/// Writes the saved keys and values of a shard as its checkpoint.
fn import(
    disks: &Disks,
    from: &Path,
    saved: &SavedShard,
    replicas: &Replicas,
) -> Result<(), ArchiveError> {
    let SavedShard { shard, at, checksum, .. } = *saved;
    let mut file = PairReader::open(shard_file(from, shard), checksum)?;
    wait(|reply| disks.import_begin(shard, reply))?;
    let mut head = Vec::new();
    loop {
        let mut pairs = file.next_pairs(CHUNK_BYTES)?;
        if pairs.is_empty() {
            break;
        }
        if pairs[0].0.is_empty() {
            head = pairs.remove(0).1;
        }
        wait(|reply| disks.import_chunk(shard, pairs, reply))?;
    }
    let image = ShardImage { generation: 0, at, replicas: replicas.clone(), head };
    Ok(wait(|reply| disks.import_finish(shard, image, reply))?)
}

/// Applies the saved log. Writes checkpoints on the way, to free memory.
fn replay_log(
    disks: &Disks,
    state: &mut State,
    mut log: PairReader,
    replicas: &Replicas,
) -> Result<(), ArchiveError> {
    loop {
        let pairs = log.next_pairs(CHUNK_BYTES)?;
        if pairs.is_empty() {
            return Ok(());
        }
        for pair in pairs {
            let entry = shard_copy::entry(pair).ok_or_else(|| log.damaged("a key is wrong"))?;
            replay::apply(state, &entry, disks)?;
        }
        if state.weight() >= REPLAYED_BYTES {
            checkpoint(disks, state, replicas)?;
        }
    }
}

/// Writes the changes of a state to disk, and frees their memory.
pub(super) fn checkpoint(
    disks: &Disks,
    state: &mut State,
    replicas: &Replicas,
) -> Result<LogStart, StoreError> {
    let (shard, (index, term)) = (state.shard(), state.applied());
    let (head, changes, saved) = state.checkpoint();
    let ((head, chunks), at) = (split_head(head), LogStart { index, term });
    let (puts, deletes) = (changes.puts.into_iter().chain(chunks).collect(), changes.deletes);
    let replicas = replicas.clone();
    replay::store(disks, vec![Checkpoint { shard, at, replicas, head, puts, deletes }])?;
    state.checkpointed(&saved);
    state.evict(usize::MAX, |_| false);
    Ok(at)
}

/// Writes an empty log that begins after this position.
pub(super) fn reset_log(
    disks: &Disks,
    shard: ShardId,
    at: LogStart,
    replicas: &Replicas,
) -> Result<(), StoreError> {
    let hard_state = HardState { term: at.term, commit: at.index, ..HardState::default() };
    let conf_state = ConfState::from((replicas.voters.clone(), Vec::new()));
    let record = Record {
        shard,
        reset: Some(at),
        hard_state: Some(hard_state),
        conf_state: Some(conf_state),
        ..Record::default()
    };
    let (done, written) = channel();
    // The receiver waits below.
    disks.log(vec![record], Arc::new(move |_| done.send(()).unwrap_or_default()));
    written.recv().map_err(|_| StoreError::Stopped)
}
