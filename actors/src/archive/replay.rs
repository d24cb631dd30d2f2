//! Replay: applies log entries to the checkpoint of a shard, without a running node.

use std::sync::mpsc::channel;

use raft::eraftpb::Entry;

use crate::codec::BadBytes;
use crate::ids::{ShardId, UserId};
use crate::mailbox::checkpoint::{CheckpointIndex, Loader, head_keys};
use crate::mailbox::rules::Mailbox;
use crate::shard::replica::decode_batch;
use crate::shard::state::State;
use crate::shard::worker::{Disks, Storage, bad_mailbox, newer_log};
use crate::store::{Checkpoint, Reply, StoreError};

/// Applies an entry, unless the state includes it.
pub(super) fn apply(state: &mut State, entry: &Entry, disks: &Disks) -> Result<(), StoreError> {
    let shard = state.shard();
    if entry.index <= state.applied().0 {
        return Ok(());
    }
    let Some(batch) = decode_batch(entry).map_err(|unknown| newer_log(shard, unknown))? else {
        state.skip(entry.index, entry.term);
        return Ok(());
    };
    for (user, chunks) in state.missing(&batch) {
        let (mailbox, stored) = load(disks, shard, &user, chunks)?;
        state.warm(user, mailbox, stored);
    }
    state.apply(entry.index, entry.term, batch, &mut Vec::new());
    Ok(())
}

/// Prepares the last state of a shard for a new cluster.
pub(super) fn detach(state: &mut State) {
    state.forget_map();
    // A new shard rises through its log, because only a batch sets its clocks.
    if !state.is_new() {
        state.rise_to_floor();
    }
    if state.applied().0 == 0 {
        // Replicas without a log would wait for a leader for ever.
        state.skip(1, 1);
    }
}

/// Reads a mailbox from a checkpoint.
pub(super) fn load(
    disks: &Disks,
    shard: ShardId,
    user: &UserId,
    chunks: u16,
) -> Result<(Mailbox, CheckpointIndex), StoreError> {
    let read = |keys: Vec<Vec<u8>>| -> Result<Vec<Vec<u8>>, StoreError> {
        let values = wait(|reply| disks.load(shard, keys, reply))?;
        let values: Option<Vec<Vec<u8>>> = values.into_iter().collect();
        values.ok_or_else(|| bad_mailbox(shard, user, BadBytes::Malformed))
    };
    let bad = |why| bad_mailbox(shard, user, why);
    let opening = Loader::new(user.clone(), &read(head_keys(user, chunks))?).map_err(bad)?;
    let rest = read(opening.keys())?;
    opening.finish(&rest).map_err(bad)
}

/// Writes checkpoints, and waits until they are on disk.
pub(super) fn store(disks: &Disks, checkpoints: Vec<Checkpoint>) -> Result<(), StoreError> {
    wait(|reply| disks.checkpoint(checkpoints, Box::new(move |_| reply(Ok(())))))
}

/// Waits for the answer of the storage.
pub(super) fn wait<T: Send + 'static>(ask: impl FnOnce(Reply<T>)) -> Result<T, StoreError> {
    let (answer, answered) = channel();
    // The receiver waits below.
    ask(Box::new(move |result| drop(answer.send(result))));
    answered.recv().unwrap_or(Err(StoreError::Stopped))
}
