//! Key list: the keys that a start needs, stored apart from the values.
//!
//! Owns      `<data>/state/<n>/keys/<shard>`: additions and removals of listed keys. Also owns a mark
//!           for each shard in the database.
//! Promises  a list is complete if its mark names the shard's present checkpoint and the checksum
//!           of the file. The mark changes in one atomic batch with the shard's image.
//! Never     holds the only copy of a key, or waits for the disk.
//! Fails by  returning no list. The caller then reads all keys, and the writer stores a new list.
//!
//! Why: a leaf of sled's tree holds up to 16 keys together with their values. To find the keys
//! without the list, sled reads all values. In the database, the list would need 800 bytes of
//! memory for each key.
//!
//! Earlier programs delete the marks, because their generation looks like the leftovers of a
//! snapshot. No mark names a checkpoint that such a program has written.
//!
//! ```text
//! record  `+` or `-` | length of the key u16 LE | the shard's own key
//! ```

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::layout::{self, LIST, PREFIX, Value};
use super::writer::{Values, Writer};
use super::{CheckpointId, Disk, LogStart, ShardImage, StoreError};
use crate::codec;
use crate::ids::ShardId;

const ADDED: u8 = b'+';
const REMOVED: u8 = b'-';
const HEAD: usize = 3;

/// Size that a file may reach before its outdated records are worth removing, in bytes.
const SMALL: u64 = 64 * 1024;

/// Checkpoint of a complete list, and the valid part of its file. Data after this part belongs to a
/// checkpoint that was never written.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
struct Mark {
    generation: u32,
    at: LogStart,
    bytes: u64,
    checksum: u32,
}

/// Complete list of a shard.
pub(super) struct KeyList {
    pub(super) keys: Vec<Vec<u8>>,
    /// Whether most of the file is outdated.
    pub(super) is_wasteful: bool,
}

impl Disk {
    /// Returns the listed keys of a checkpoint, or `None` if the list is not complete.
    pub(super) fn list(
        &self,
        shard: ShardId,
        checkpoint: CheckpointId,
    ) -> Result<Option<KeyList>, StoreError> {
        Ok(self.mark(shard, checkpoint)?.and_then(|mark| {
            let mut records = vec![0; usize::try_from(mark.bytes).ok()?];
            let file = File::open(self.list_file(shard));
            file.and_then(|file| file.read_exact_at(&mut records, 0)).ok()?;
            if crc32fast::hash(&records) != mark.checksum {
                return None;
            }
            let keys = replay(&records)?;
            let needed: usize = keys.iter().map(|own| HEAD + own.len()).sum();
            let is_wasteful = mark.bytes > SMALL + 2 * needed as u64;
            Some(KeyList { keys: keys.into_iter().map(<[u8]>::to_vec).collect(), is_wasteful })
        }))
    }

    /// Returns the listed keys of a generation without the list.
    pub(super) fn find_listed(
        &self,
        shard: ShardId,
        generation: u32,
    ) -> Result<Vec<Vec<u8>>, StoreError> {
        let prefix = layout::prefix(shard, generation);
        let mut keys = self.keys_after(&prefix)?;
        keys.retain(|own| layout::is_listed(own));
        Ok(keys)
    }

    /// Returns the mark of a checkpoint.
    fn mark(
        &self,
        shard: ShardId,
        CheckpointId { generation, at }: CheckpointId,
    ) -> Result<Option<Mark>, StoreError> {
        let key = layout::prefix(shard, LIST);
        let mark = self.db.get(key).map_err(self.failed())?.and_then(|sealed| {
            let Value::Here(bytes) = layout::open(&key, &sealed).ok()? else { return None };
            codec::decode::<Mark>(bytes).ok()
        });
        Ok(mark.filter(|mark| (mark.generation, mark.at) == (generation, at)))
    }

    fn list_file(&self, shard: ShardId) -> PathBuf {
        self.dir.join("keys").join(shard.0.to_string())
    }
}

impl Writer {
    /// Adds a shard's image to the batch with its changes. If the list is complete, also adds the
    /// changed keys to it.
    pub(super) fn put_image(
        &self,
        batch: &mut sled::Batch,
        shard: ShardId,
        image: &ShardImage,
        changes: &Values,
    ) -> Result<(), StoreError> {
        batch.insert(&layout::prefix(shard, layout::IMAGE), layout::seal_image(shard, image));
        let mark = match self.disk.generation(shard) {
            Some(before) => self.disk.mark(shard, before)?,
            // The first checkpoint contains all keys of its shard.
            None => Some(Mark::default()),
        };
        let Some(mark) = mark else { return Ok(()) };
        let mut records = Vec::new();
        for (key, value) in changes.iter().filter(|(key, _)| layout::is_listed(&key[PREFIX..])) {
            let is_known = self.disk.db.contains_key(key).map_err(self.disk.failed())?;
            if is_known != value.is_some() {
                add(&mut records, if is_known { REMOVED } else { ADDED }, &key[PREFIX..]);
            }
        }
        self.extend_list(batch, shard, image.id(), mark, &records);
        Ok(())
    }

    /// Stores the list of a checkpoint, unless the shard has a newer checkpoint.
    pub(super) fn store_list(
        &self,
        shard: ShardId,
        checkpoint: CheckpointId,
        keys: &[Vec<u8>],
    ) -> Result<(), StoreError> {
        if self.disk.generation(shard) != Some(checkpoint) {
            return Ok(());
        }
        let (mut records, mut batch) = (Vec::new(), sled::Batch::default());
        keys.iter().for_each(|own| add(&mut records, ADDED, own));
        self.extend_list(&mut batch, shard, checkpoint, Mark::default(), &records);
        self.disk.db.apply_batch(batch).map_err(self.disk.failed())
    }

    /// Writes records after the valid part of the file, and adds the new mark to the batch.
    fn extend_list(
        &self,
        batch: &mut sled::Batch,
        shard: ShardId,
        CheckpointId { generation, at }: CheckpointId,
        Mark { bytes, checksum, .. }: Mark,
        records: &[u8],
    ) {
        let (file, key) = (self.disk.list_file(shard), layout::prefix(shard, LIST));
        if let Err(error) = write_at(&file, bytes, records) {
            tracing::warn!(%error, file = %file.display(), "no key list: the next start takes longer");
            return batch.remove(&key);
        }
        let mut hasher = crc32fast::Hasher::new_with_initial(checksum);
        hasher.update(records);
        let bytes = bytes + records.len() as u64;
        let mark = Mark { generation, at, bytes, checksum: hasher.finalize() };
        batch.insert(&key, layout::seal(&key, &codec::encode(&mark)));
    }
}

fn write_at(file: &Path, at: u64, records: &[u8]) -> io::Result<()> {
    if records.is_empty() && at > 0 {
        return Ok(());
    }
    if let Some(dir) = file.parent() {
        fs::create_dir_all(dir)?;
    }
    let file = File::options().create(true).truncate(false).write(true).open(file)?;
    file.set_len(at)?;
    file.write_all_at(records, at)
}

fn add(records: &mut Vec<u8>, kind: u8, own: &[u8]) {
    // Invariant: keys contain a name and a number, so their length fits.
    debug_assert!(own.len() <= usize::from(u16::MAX));
    records.push(kind);
    records.extend((own.len() as u16).to_le_bytes());
    records.extend(own);
}

/// Returns the keys that are left after all records, or `None` if a record is invalid.
fn replay(mut records: &[u8]) -> Option<BTreeSet<&[u8]>> {
    let mut keys = BTreeSet::new();
    while let Some((head, rest)) = records.split_first_chunk::<HEAD>() {
        let (own, rest) =
            rest.split_at_checked(usize::from(u16::from_le_bytes([head[1], head[2]])))?;
        match head[0] {
            ADDED => keys.insert(own),
            REMOVED => keys.remove(own),
            _ => return None,
        };
        records = rest;
    }
    records.is_empty().then_some(keys)
}
