//! Offline archive: writes the state of each shard as its replicas would agree on it after a start.

use std::borrow::Borrow;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use raft::eraftpb::Entry;

use super::pair_file::{CHUNK_BYTES, PairWriter, shard_file};
use super::replay::{self, wait};
use super::{
    ArchiveError, Contents, Kind, Progress, RestoreState, SavedShard, ShardCopy, Snapshot,
    check_owner, create_directory, failed, names_in, options,
};
use crate::clock;
use crate::ids::{Incarnation, NodeId, ReplicaId, ShardId};
use crate::mailbox::checkpoint::head_of;
use crate::packet::backup::{Mark, PinnedCheckpoint};
use crate::shard::state::State;
use crate::shard::worker::{
    Disks, HEAD_PREFIX, Storage, head_chunk_keys, log_entry, restore_state, split_head, voters,
};
use crate::store::{
    DiskTrust, Identity, Last, LogStart, MapStore, Recovery, ShardImage, Store, StoreOptions,
    Wholeness,
};

/// Loss that the operator accepts in an archive.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Loss {
    /// No loss.
    Nothing,
    /// The newest confirmed messages of some shards, and unreadable values.
    Messages,
    /// Also whole shards, with their accounts and groups.
    Shards,
}

/// Saved shards of a stopped cluster. The caller adds the files, and finishes the snapshot.
pub struct OfflineArchive {
    /// The unfinished archive.
    pub snapshot: Snapshot,
    /// Shards of which no directory has a replica. They are empty in the archive.
    pub absent: Vec<ShardId>,
    /// Whether the directories of all nodes were given.
    pub has_all_nodes: bool,
}

/// Open data directory of a stopped node.
struct Source {
    store: Store,
    recovery: Recovery,
    disks: Disks,
    /// Raft id of the replicas. `None` if the node has never taken part.
    replica: Option<ReplicaId>,
    /// Shards with unreadable values that a restore can replace.
    damaged: BTreeSet<ShardId>,
}

impl Source {
    fn open(dir: &Path, options: &StoreOptions) -> Result<Self, ArchiveError> {
        if RestoreState::read(dir)? == Some(RestoreState::Unfinished) {
            return Err(ArchiveError::Unfinished(dir.to_owned()));
        }
        let identity = Identity::read(dir)?.ok_or_else(|| ArchiveError::NoData(dir.to_owned()))?;
        let (store, recovery) = Store::open(dir, &identity.is, options.clone())?;
        let disks = Disks::of(&store);
        let incarnation = store.incarnations.incarnation;
        let replica = incarnation.map(|own| ReplicaId::of(identity.is.node_id, own));
        Ok(Self { store, recovery, disks, replica, damaged: BTreeSet::new() })
    }

    /// Reads all values of a shard, and notes their damage. Returns whether there is none.
    fn examine(&mut self, shard: ShardId) -> Result<bool, ArchiveError> {
        let head = head_chunk_keys(&self.disks.image(shard).unwrap_or_default().head);
        let (mut is_damaged, mut is_unusable) = (false, false);
        let read = self.read_all(shard, |pairs| {
            for (key, _) in pairs.iter().filter(|(_, value)| value.is_empty()) {
                is_damaged = true;
                is_unusable |= head.iter().any(|chunk| chunk == key);
            }
            Ok(())
        });
        match read {
            Err(ArchiveError::Store(error)) if error.proves_damage() => is_unusable = true,
            read => read?,
        }
        if is_unusable {
            self.recovery.shards.entry(shard).and_modify(|found| found.state = Wholeness::Lost);
        } else if is_damaged {
            self.damaged.insert(shard);
        }
        Ok(!is_unusable && !is_damaged)
    }

    /// Saves a damaged shard like a backup, because its log may need the unreadable values.
    fn salvage(&self, shard: ShardId, to: &Path) -> Result<SavedShard, ArchiveError> {
        let ShardImage { at: LogStart { index, term }, head, .. } =
            self.disks.image(shard).unwrap_or_default();
        let owners: BTreeSet<_> =
            self.disks.listed_keys(shard)?.iter().filter_map(|key| head_of(key)).collect();
        let pinned = PinnedCheckpoint { leadership: term, index, term };
        let mut copy = ShardCopy::begin(to, shard, pinned, &head, owners.len())?;
        self.read_all(shard, |pairs| copy.add_salvaged(pairs))?;
        let later = self.entries(shard).iter().filter(|entry| entry.index > index);
        copy.add_entries(&later.cloned().map(log_entry).collect::<Vec<_>>())?;
        copy.finish()
    }

    /// Passes all keys and values of a shard to `take`. Unreadable values are empty.
    fn read_all(
        &self,
        shard: ShardId,
        mut take: impl FnMut(&[(Bytes, Bytes)]) -> Result<(), ArchiveError>,
    ) -> Result<(), ArchiveError> {
        let (mut after, mut is_read) = (None, self.disks.image(shard).is_none());
        while !is_read {
            let chunk = wait(|reply| self.disks.salvage(shard, after.take(), CHUNK_BYTES, reply))?;
            after = chunk.pairs.last().map(|(key, _)| key.clone());
            is_read = chunk.last == Last::Yes;
            let pairs = chunk.pairs.into_iter().map(|(key, value)| (key.into(), value.into()));
            take(&pairs.collect::<Vec<_>>())?;
        }
        Ok(())
    }

    fn entries(&self, shard: ShardId) -> &[Entry] {
        let log = self.recovery.shards.get(&shard).and_then(|found| found.journal.as_ref());
        log.map_or(&[], |log| &log.entries)
    }

    /// Returns the end of a replica's log: term and index of its last entry.
    fn end(&self, shard: ShardId) -> Option<(u64, u64)> {
        let found = self.recovery.shards.get(&shard).filter(|one| one.state == Wholeness::Whole)?;
        let log = found.journal.as_ref()?;
        let last = log.entries.last().map(|entry| (entry.term, entry.index));
        Some(last.unwrap_or((log.start.term, log.start.index)))
    }
}

/// Saves the shards of a stopped cluster to `to`, from the data directories of its nodes.
///
/// All shards are read and compared before the first one is written.
pub fn save(
    dirs: &[PathBuf],
    to: &Path,
    accepted: Loss,
    disk: DiskTrust,
    on_read: Progress<'_>,
    on_written: Progress<'_>,
) -> Result<OfflineArchive, ArchiveError> {
    let mut sources = open_all(dirs, to, &options(disk))?;
    let Some(first) = sources.first() else { return Err(ArchiveError::NoData(to.to_owned())) };
    let is = first.store.identity.is.clone();
    let all = || (0..is.shards).map(ShardId);
    let mut marks = Vec::new();
    for shard in all() {
        examine_best(&mut sources, shard)?;
        let source = best(&sources, shard);
        let is_damaged = source.is_some_and(|it| it.damaged.contains(&shard));
        if is_damaged && accepted < Loss::Messages {
            return Err(ArchiveError::Unreadable(shard));
        }
        marks.push(if is_damaged {
            Vec::new()
        } else {
            state_of(source, shard, is.shards)?.marks()
        });
        on_read(marks.len() as u64, is.shards.into());
    }
    let mut lacking: Vec<ShardId> = all().filter(|shard| !has_majority(&sources, *shard)).collect();
    let absent: Vec<ShardId> =
        lacking.iter().copied().filter(|shard| !has_replica(&sources, *shard)).collect();
    if !lacking.is_empty() && accepted < Loss::Messages {
        return Err(ArchiveError::Incomplete(lacking));
    }
    if !absent.is_empty() && accepted < Loss::Shards {
        return Err(ArchiveError::Absent(absent));
    }
    lacking = all().filter(|shard| lacking.contains(shard) || is_behind(&marks, *shard)).collect();
    if !lacking.is_empty() && accepted < Loss::Messages {
        return Err(ArchiveError::Moments);
    }
    if !names_in(to)?.is_empty() {
        return Err(ArchiveError::NotEmpty(to.to_owned()));
    }
    create_directory(to)?;
    let mut saved = Vec::new();
    for shard in all() {
        saved.push(match best(&sources, shard) {
            Some(source) if source.damaged.contains(&shard) => source.salvage(shard, to)?,
            source => {
                let state = mended(state_of(source, shard, is.shards)?, &marks);
                SavedShard { is_complete: !lacking.contains(&shard), ..write(state, source, to)? }
            }
        });
        on_written(saved.len() as u64, is.shards.into());
    }
    let incarnations = sources.iter().filter_map(|source| source.store.incarnations.highest());
    let contents = Contents {
        cluster: is.cluster,
        shards: is.shards,
        incarnation: incarnations.max().unwrap_or(Incarnation::FIRST),
        kind: Kind::Archive,
        time: Some(clock::wall()),
        files: None,
        config: None,
        saved,
    };
    let has_all_nodes = has_all_nodes(dirs, &sources)?;
    sources.iter().for_each(|source| source.store.close());
    Ok(OfflineArchive {
        snapshot: Snapshot { dir: to.to_owned(), contents },
        absent,
        has_all_nodes,
    })
}

/// Opens the data directories of one cluster. Refuses one that contains the archive `to`.
fn open_all(
    dirs: &[PathBuf],
    to: &Path,
    options: &StoreOptions,
) -> Result<Vec<Source>, ArchiveError> {
    // The same directory can have several names.
    let full = |dir: &PathBuf| dir.canonicalize().unwrap_or_else(|_| dir.clone());
    let dirs: BTreeSet<PathBuf> = dirs.iter().map(full).collect();
    let target = std::path::absolute(to).map_err(failed(to))?;
    let nearest = target.ancestors().find_map(|dir| dir.canonicalize().ok()).unwrap_or_default();
    for dir in &dirs {
        check_owner(dir)?;
        if nearest.starts_with(dir) {
            return Err(ArchiveError::Inside(to.to_owned(), dir.clone()));
        }
    }
    let mut sources: Vec<Source> = Vec::new();
    for dir in &dirs {
        let source = Source::open(dir, options)?;
        let is_same = |first: &Source| {
            let (first, other) = (&first.store.identity.is, &source.store.identity.is);
            (&first.cluster, first.shards) == (&other.cluster, other.shards)
        };
        if let Some(first) = sources.first().filter(|first| !is_same(first)) {
            first.store.close();
            let other = dirs.first().cloned().unwrap_or_default();
            return Err(ArchiveError::Mixed(dir.clone(), other));
        }
        sources.push(source);
    }
    Ok(sources)
}

/// Returns whether each node of the newest cluster map is among the sources.
fn has_all_nodes(dirs: &[PathBuf], sources: &[Source]) -> Result<bool, ArchiveError> {
    let maps = dirs.iter().filter_map(|dir| MapStore::of(dir).read().transpose());
    let newest = maps.collect::<Result<Vec<_>, _>>()?.into_iter().max_by_key(|map| map.version);
    let founders = (1..).map(NodeId).take(sources[0].store.identity.is.members.len());
    let nodes: Vec<NodeId> = match newest {
        Some(map) => map.nodes.into_keys().collect(),
        None => founders.collect(),
    };
    let is_given = |node: &NodeId| sources.iter().any(|it| it.store.identity.is.node_id == *node);
    Ok(nodes.iter().all(is_given))
}

/// Returns whether a source has a replica of a shard with at least one entry.
fn has_replica(sources: &[Source], shard: ShardId) -> bool {
    sources.iter().any(|source| source.end(shard).is_some_and(|(_, index)| index > 0))
}

/// Returns whether a majority of a shard's voters is there. Then no confirmed message can be missing.
fn has_majority(sources: &[Source], shard: ShardId) -> bool {
    let Some(newest) = best(sources, shard) else {
        // Nobody has ever written to the shard.
        return sources.iter().all(|source| !source.recovery.shards.contains_key(&shard))
            && sources.len() * 2 > sources[0].store.identity.is.members.len();
    };
    let voters = newest.recovery.shards.get(&shard).map(voters).unwrap_or_default();
    let has_log = |source: &&Source| source.end(shard).is_some();
    let here = sources.iter().filter(has_log).filter_map(|source| source.replica);
    // Two copies of a directory are one vote.
    let here: BTreeSet<u64> = here.map(|one| one.0).filter(|one| voters.contains(one)).collect();
    here.len() * 2 > voters.len()
}

/// Returns a replica that Raft would elect, by preference one without known damage.
fn best<S: Borrow<Source>>(sources: impl IntoIterator<Item = S>, shard: ShardId) -> Option<S> {
    let rank = |source: &Source| Some((source.end(shard)?, !source.damaged.contains(&shard)));
    let replicas = sources.into_iter().filter_map(|source| Some((rank(source.borrow())?, source)));
    replicas.max_by_key(|(rank, _)| *rank).map(|(_, source)| source)
}

/// Reads replicas of a shard until the condition of the best one is known.
fn examine_best(sources: &mut [Source], shard: ShardId) -> Result<(), ArchiveError> {
    while let Some(source) = best(&mut *sources, shard) {
        if source.damaged.contains(&shard) || source.examine(shard)? {
            break;
        }
    }
    Ok(())
}

/// Adapts the envelopes of a shard to the marks of the others. A damaged shard has no marks.
fn mended(mut state: State, marks: &[Vec<Mark>]) -> State {
    let shard = state.shard();
    for (other, marks) in (0..).map(ShardId).zip(marks).filter(|(other, _)| *other != shard) {
        if let Some(Mark { received, first, .. }) = marks.get(usize::from(shard.0)) {
            state.mend(other, *received, *first);
        }
    }
    state
}

/// Returns whether another shard knows of envelopes that this one has neither sent nor applied.
/// The shards of a cluster that has stopped as a whole agree with each other.
fn is_behind(marks: &[Vec<Mark>], shard: ShardId) -> bool {
    let at = usize::from(shard.0);
    marks[at]
        .iter()
        .zip(marks)
        .filter_map(|(own, theirs)| Some((own, theirs.get(at)?)))
        .any(|(own, theirs)| theirs.received >= own.end || theirs.first > own.received + 1)
}

/// Returns the last state of a shard. Without a source, it is empty.
fn state_of(source: Option<&Source>, shard: ShardId, shards: u16) -> Result<State, ArchiveError> {
    let mut state = State::new(shard, shards);
    if let Some(source @ Source { disks, .. }) = source {
        state = restore_state(shard, shards, disks)?;
        for entry in source.entries(shard) {
            replay::apply(&mut state, entry, disks)?;
        }
    }
    replay::detach(&mut state);
    Ok(state)
}

/// Writes the file of one shard: its state, with the parts that only its source has.
fn write(mut state: State, source: Option<&Source>, to: &Path) -> Result<SavedShard, ArchiveError> {
    let (shard, (index, term)) = (state.shard(), state.applied());
    let mailboxes = state.users().count();
    let (head, changes, _) = state.checkpoint();
    let (first, chunks) = split_head(head);
    let mut changed: BTreeMap<Vec<u8>, Option<Vec<u8>>> =
        changes.deletes.into_iter().map(|key| (key, None)).collect();
    changed.extend(changes.puts.into_iter().chain(chunks).map(|(key, value)| (key, Some(value))));
    let mut file = PairWriter::create(shard_file(to, shard))?;
    file.add(&[], &first)?;
    let (mut after, disks) = (None, source.map(|source| &source.disks));
    while let Some(disks) = disks.filter(|disks| disks.image(shard).is_some()) {
        let asked = after.take();
        let chunk = wait(|reply| disks.export(shard, asked, CHUNK_BYTES, reply))?;
        for (key, value) in &chunk.pairs {
            // The chunks of the old head are outdated.
            if !changed.contains_key(key) && key.first() != Some(&HEAD_PREFIX) {
                file.add(key, value)?;
            }
        }
        after = chunk.pairs.last().map(|(key, _)| key.clone());
        if chunk.last == Last::Yes || after.is_none() {
            break;
        }
    }
    for (key, value) in changed {
        if let Some(value) = value {
            file.add(&key, &value)?;
        }
    }
    let (at, checksum) = (LogStart { index, term }, file.finish()?);
    Ok(SavedShard { shard, at, mailboxes, is_complete: true, checksum, log: None })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns which of two shards are behind. The first has the envelopes `first..end` for the
    /// second, which has applied `received`.
    fn behind(first: u64, end: u64, received: u64) -> [bool; 2] {
        let unused = Mark { received: 0, first: 1, end: 1 };
        let sender = vec![unused, Mark { first, end, ..unused }];
        let receiver = vec![Mark { received, ..unused }, unused];
        let marks = [sender, receiver];
        [0, 1].map(|shard| is_behind(&marks, ShardId(shard)))
    }

    #[test]
    fn shards_from_different_moments_disagree_about_their_envelopes() {
        for received in 4..8 {
            assert_eq!(behind(5, 8, received), [false, false], "{received} received");
        }
        assert_eq!(behind(5, 8, 8), [true, false], "envelope 8 was sent later");
        assert_eq!(behind(5, 8, 3), [false, true], "envelope 4 was applied later");
    }
}
