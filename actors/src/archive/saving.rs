//! Saving: writes the state of each shard as its replicas would agree on it after a start.

use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::sync::mpsc::channel;

use super::files::{Contents, Saved, ShardWriter, failed};
use super::{ArchiveError, Progress, check_owner, options};
use crate::codec::BadBytes;
use crate::ids::{Incarnation, ReplicaId, ShardId, UserId};
use crate::mailbox::image::{Opening, Stored, head_keys};
use crate::mailbox::rules::Mailbox;
use crate::shard::replica::decode_batch;
use crate::shard::state::State;
use crate::shard::worker::{
    Disks, HEAD_PREFIX, Storage, bad_mailbox, newer_log, restore_state, split_head, voters,
};
use crate::store::{
    DiskTrust, Identity, Last, LogStart, Recovery, Reply, ShardRecovery, Store, StoreError,
    StoreOptions, Wholeness,
};

/// Size of a part that is read at a time, in bytes.
const CHUNK_BYTES: usize = 1 << 20;

/// Open data directory of a stopped node.
struct Source {
    store: Store,
    recovery: Recovery,
    disks: Disks,
    /// Raft id of the replicas. `None` if the node has never taken part.
    replica: Option<ReplicaId>,
}

/// Progress of the envelopes between a shard and another one.
#[derive(Clone, Copy)]
struct Mark {
    /// Last envelope that the shard has applied from the other one.
    received: u64,
    /// Oldest envelope that the shard still has for the other one.
    first: u64,
    /// Number after its newest envelope for the other one.
    end: u64,
}

impl Source {
    fn open(dir: &Path, options: &StoreOptions) -> Result<Self, ArchiveError> {
        let identity = Identity::read(dir)?.ok_or_else(|| ArchiveError::NoData(dir.to_owned()))?;
        let (store, recovery) = Store::open(dir, &identity.is, options.clone())?;
        let disks =
            Disks { journal: store.journal.clone(), checkpoints: store.checkpoints.clone() };
        let incarnation = store.incarnations.incarnation;
        let replica = incarnation.map(|own| ReplicaId::of(identity.is.node_id, own));
        Ok(Self { store, recovery, disks, replica })
    }

    /// Returns the end of a replica's log: term and index of its last entry.
    fn end(&self, shard: ShardId) -> Option<(u64, u64)> {
        let found = self.recovery.shards.get(&shard).filter(|one| one.state == Wholeness::Whole)?;
        let log = found.journal.as_ref()?;
        let last = log.entries.last().map(|entry| (entry.term, entry.index));
        Some(last.unwrap_or((log.start.term, log.start.index)))
    }
}

/// Saves a stopped cluster to `to`, from the data directories of its nodes.
///
/// With `incomplete`, shards are saved from whatever is left of them. All shards are read and
/// compared before the first one is written. Returns the contents, and the shards of which confirmed
/// messages may be missing.
pub fn save(
    dirs: &[PathBuf],
    to: &Path,
    incomplete: bool,
    disk: DiskTrust,
    (on_read, on_written): (Progress<'_>, Progress<'_>),
) -> Result<(Contents, Vec<ShardId>), ArchiveError> {
    let options = options(disk);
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
        let source = Source::open(dir, &options)?;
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
    let Some(first) = sources.first() else { return Err(ArchiveError::NoData(to.to_owned())) };
    let is = first.store.identity.is.clone();
    let all = || (0..is.shards).map(ShardId);
    let mut lacking: Vec<ShardId> = all().filter(|shard| !has_majority(&sources, *shard)).collect();
    if !lacking.is_empty() && !incomplete {
        return Err(ArchiveError::Incomplete(lacking));
    }
    let mut marks = Vec::new();
    for shard in all() {
        marks.push(marks_of(&sources, (shard, is.shards))?);
        on_read(marks.len(), usize::from(is.shards));
    }
    lacking = all().filter(|shard| lacking.contains(shard) || is_behind(&marks, *shard)).collect();
    if !lacking.is_empty() && !incomplete {
        return Err(ArchiveError::Moments);
    }
    create_empty(to)?;
    let mut saved = Vec::new();
    for shard in all() {
        let best = best(&sources, shard);
        let mut state = state_of(best, (shard, is.shards))?;
        for (other, marks) in all().zip(&marks).filter(|(other, _)| *other != shard) {
            let Mark { received, first, .. } = marks[usize::from(shard.0)];
            state.mend(other, received, first);
        }
        saved.push(Saved { is_complete: !lacking.contains(&shard), ..write(state, best, to)? });
        on_written(saved.len(), usize::from(is.shards));
    }
    let incarnations = sources.iter().flat_map(|source| {
        let record = &source.store.incarnations;
        record.known.values().map(|known| known.incarnation).chain(record.incarnation)
    });
    let incarnation = incarnations.max().unwrap_or(Incarnation::FIRST);
    let contents = Contents { cluster: is.cluster, shards: is.shards, incarnation, saved };
    contents.write(to)?;
    sources.iter().for_each(|source| source.store.close());
    Ok((contents, lacking))
}

/// Creates a private directory, if it does not exist, and refuses one with content.
pub(super) fn create_empty(dir: &Path) -> Result<(), ArchiveError> {
    // Messages and password hashes are private.
    let created = std::fs::DirBuilder::new().recursive(true).mode(0o700).create(dir);
    created.map_err(failed(dir))?;
    match is_empty(dir)? {
        false => Err(ArchiveError::NotEmpty(dir.to_owned())),
        true => Ok(()),
    }
}

/// Returns whether a directory has no content. A new file system has `lost+found`.
fn is_empty(dir: &Path) -> Result<bool, ArchiveError> {
    let content = std::fs::read_dir(dir).map_err(failed(dir))?;
    Ok(content.flatten().all(|item| item.file_name() == "lost+found"))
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

/// Returns the replica that Raft would elect.
fn best(sources: &[Source], shard: ShardId) -> Option<&Source> {
    let replicas = sources.iter().filter_map(|source| Some((source.end(shard)?, source)));
    replicas.max_by_key(|(end, _)| *end).map(|(_, source)| source)
}

/// Returns whether another shard knows of envelopes that this one has neither sent nor applied.
/// The shards of a cluster that has stopped as a whole agree with each other.
fn is_behind(marks: &[Vec<Mark>], shard: ShardId) -> bool {
    let at = usize::from(shard.0);
    marks[at]
        .iter()
        .zip(marks)
        .any(|(own, theirs)| theirs[at].received >= own.end || theirs[at].first > own.received + 1)
}

/// Returns the marks of one shard about each shard.
fn marks_of(
    sources: &[Source],
    (shard, shards): (ShardId, u16),
) -> Result<Vec<Mark>, ArchiveError> {
    let state = state_of(best(sources, shard), (shard, shards))?;
    let marks = |other: ShardId| {
        let (first, end) = state.outbox().range(other);
        Mark { received: state.received(other), first, end }
    };
    Ok((0..shards).map(ShardId).map(marks).collect())
}

/// Returns the last state of a shard. Without a source, it is empty.
fn state_of(
    source: Option<&Source>,
    (shard, shards): (ShardId, u16),
) -> Result<State, ArchiveError> {
    let mut state = State::new(shard, shards);
    if let Some(Source { disks, recovery, .. }) = source {
        state = restore_state(shard, shards, disks)?;
        replay(&mut state, recovery.shards.get(&shard), (shard, disks))?;
    }
    state.forget_map();
    if state.applied().0 == 0 {
        // Replicas without a log would wait for a leader for ever.
        state.skip(1, 1);
    }
    Ok(state)
}

/// Writes the file of one shard: its state, with the parts that only its source has.
fn write(mut state: State, source: Option<&Source>, to: &Path) -> Result<Saved, ArchiveError> {
    let (shard, (index, term)) = (state.shard(), state.applied());
    let mailboxes = state.users().count();
    let (head, changes, _) = state.checkpoint();
    let (first, chunks) = split_head(head);
    let mut changed: BTreeMap<Vec<u8>, Option<Vec<u8>>> =
        changes.deletes.into_iter().map(|key| (key, None)).collect();
    changed.extend(changes.puts.into_iter().chain(chunks).map(|(key, value)| (key, Some(value))));
    let mut file = ShardWriter::create(to, shard)?;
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
    Ok(Saved { shard, at, mailboxes, is_complete: true, checksum })
}

/// Applies the log entries after the checkpoint.
fn replay(
    state: &mut State,
    found: Option<&ShardRecovery>,
    (shard, disks): (ShardId, &Disks),
) -> Result<(), ArchiveError> {
    let entries = found.and_then(|found| found.journal.as_ref()).map(|log| &log.entries);
    for entry in entries.into_iter().flatten() {
        if entry.index <= state.applied().0 {
            continue;
        }
        let newer = |unknown| newer_log(shard, unknown);
        let Some(batch) = decode_batch(entry).map_err(newer)? else {
            state.skip(entry.index, entry.term);
            continue;
        };
        for (user, chunks) in state.missing(&batch) {
            let (mailbox, stored) = load(disks, shard, &user, chunks)?;
            state.warm(user, mailbox, stored);
        }
        state.apply(entry.index, entry.term, batch, &mut Vec::new());
    }
    Ok(())
}

/// Reads a mailbox from a checkpoint.
pub(super) fn load(
    disks: &Disks,
    shard: ShardId,
    user: &UserId,
    chunks: u16,
) -> Result<(Mailbox, Stored), StoreError> {
    let read = |keys: Vec<Vec<u8>>| -> Result<Vec<Vec<u8>>, StoreError> {
        let values = wait(|reply| disks.load(shard, keys, reply))?;
        let values: Option<Vec<Vec<u8>>> = values.into_iter().collect();
        values.ok_or_else(|| bad_mailbox(shard, user, BadBytes::Malformed))
    };
    let bad = |why| bad_mailbox(shard, user, why);
    let opening = Opening::new(user.clone(), &read(head_keys(user, chunks))?).map_err(bad)?;
    let rest = read(opening.keys())?;
    opening.finish(&rest).map_err(bad)
}

/// Waits for the answer of the storage.
pub(super) fn wait<T: Send + 'static>(ask: impl FnOnce(Reply<T>)) -> Result<T, StoreError> {
    let (answer, answered) = channel();
    // The receiver waits below.
    ask(Box::new(move |result| drop(answer.send(result))));
    answered.recv().unwrap_or(Err(StoreError::Stopped))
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
