//! Head of a shard in its checkpoint: the state outside the mailboxes, divided into chunks.

use std::collections::BTreeMap;

use crate::codec::BadBytes;
use crate::directory;
use crate::ids::{ShardId, UserId};
use crate::mailbox::checkpoint;
use crate::shard::state::{SCHEDULE_PREFIX, State};
use crate::shard::worker::Storage;
use crate::store::StoreError;

/// Size of the part of a shard's head that is stored in the checkpoint's record (`ShardImage`), in
/// bytes. The rest is stored in chunks with keys of their own.
const HEAD_BYTES: usize = 32 * 1024;
/// Size of one such chunk, in bytes. Values of this size stay in sled, longer ones go to the value
/// log.
const HEAD_CHUNK_BYTES: usize = 15 * 1024;
/// Size limit of the head in a checkpoint's record: the number of chunks (2 bytes), followed by the
/// first part.
pub(in crate::shard::worker) const IMAGE_HEAD_BYTES_MAX: usize = 2 + HEAD_BYTES;
/// First byte of the keys of these chunks.
pub(crate) const HEAD_PREFIX: u8 = b'o';

/// Splits a shard's head into the part for the checkpoint's record and the chunks. The first part
/// begins with the number of chunks.
pub(crate) fn split(head: Vec<u8>) -> (Vec<u8>, Vec<checkpoint::Pair>) {
    let (first, rest) = head.split_at(head.len().min(HEAD_BYTES));
    let chunks: Vec<&[u8]> = rest.chunks(HEAD_CHUNK_BYTES).collect();
    let count = u16::try_from(chunks.len()).unwrap_or(u16::MAX);
    let mut image = count.to_be_bytes().to_vec();
    image.extend(first);
    let pairs = (0..count).zip(chunks).map(|(at, chunk)| (chunk_key(at), chunk.to_vec()));
    (image, pairs.collect())
}

fn chunk_key(at: u16) -> Vec<u8> {
    let [high, low] = at.to_be_bytes();
    vec![HEAD_PREFIX, high, low]
}

/// Returns the keys of the chunks in use. Those of an earlier, longer head can follow them.
pub(crate) fn chunk_keys(image: &[u8]) -> Vec<Vec<u8>> {
    (0..image.first_chunk().copied().map_or(0, u16::from_be_bytes)).map(chunk_key).collect()
}

/// Reassembles a head that `split` has divided.
fn join(image: &[u8], storage: &dyn Storage, shard: ShardId) -> Result<Vec<u8>, StoreError> {
    let Some((_count, first)) = image.split_first_chunk::<2>() else {
        return Err(bad_head(shard, BadBytes::Short(image.len())));
    };
    let mut head = first.to_vec();
    for key in chunk_keys(image) {
        let pair = storage.scan(shard, &key)?.pop();
        head.extend(pair.ok_or_else(|| bad_head(shard, BadBytes::Malformed))?.1);
    }
    Ok(head)
}

/// Restores the state of a shard from its newest checkpoint. The mailboxes stay on disk.
pub(crate) fn restore(
    shard: ShardId,
    shards: u16,
    storage: &dyn Storage,
) -> Result<State, StoreError> {
    let Some(found) = storage.image(shard) else { return Ok(State::new(shard, shards)) };
    let mut mailboxes: BTreeMap<UserId, u16> = BTreeMap::new();
    for key in storage.listed_keys(shard)? {
        if let Some(user) = checkpoint::head_of(&key) {
            *mailboxes.entry(user).or_default() += 1;
        }
    }
    let head = join(&found.head, storage, shard)?;
    let at = (found.at.index, found.at.term);
    let mut state =
        State::restore(shard, shards, at, &head, mailboxes).map_err(|why| bad_head(shard, why))?;
    state.restore_directory(&storage.scan(shard, &[directory::KEY_PREFIX])?).map_err(|why| {
        StoreError::BadValue { dir: "state".into(), key: format!("shard {shard}, directory"), why }
    })?;
    state.restore_schedule(&storage.scan(shard, &[SCHEDULE_PREFIX])?).map_err(|why| {
        StoreError::BadValue { dir: "state".into(), key: format!("shard {shard}, schedule"), why }
    })?;
    Ok(state)
}

fn bad_head(shard: ShardId, why: BadBytes) -> StoreError {
    StoreError::BadValue { dir: "state".into(), key: format!("shard {shard}, head"), why }
}
