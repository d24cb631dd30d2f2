//! Checkpoint reader: answers reads from the valid generation, and verifies every value.

use std::io::ErrorKind;
use std::time::Duration;

use rustix::io::Errno;

use super::layout::{self, PREFIX, Value};
use super::{CheckpointId, Chunk, Disk, Last, Pairs, Reply, StoreError, value_log};
use crate::codec::BadBytes;
use crate::disk_waits::{self, Operation};
use crate::ids::ShardId;
use crate::store::error::io;
use crate::store::read_errors;

/// Number of attempts for a read that a change interrupts.
const TRIES: usize = 3;

/// Maximum wait for missing system resources, and the pause before each new attempt.
const PATIENCE: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_millis(50);

pub(super) enum Read {
    Load {
        shard: ShardId,
        keys: Vec<Vec<u8>>,
        reply: Reply<Vec<Option<Vec<u8>>>>,
    },
    Export {
        shard: ShardId,
        after: Option<Vec<u8>>,
        bytes_max: usize,
        unreadable: Unreadable,
        reply: Reply<Chunk>,
    },
}

/// Effect of an unreadable value on an export.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Unreadable {
    Fails,
    IsEmpty,
}

impl Read {
    pub(super) fn answer(self, disk: &Disk) {
        match self {
            Self::Load { shard, keys, reply } => reply(disk.load(shard, &keys)),
            Self::Export { shard, after, bytes_max, unreadable, reply } => {
                reply(disk.export(shard, after.as_deref(), bytes_max, unreadable));
            }
        }
    }

    pub(super) fn refuse(self) {
        match self {
            Self::Load { reply, .. } => reply(Err(StoreError::Stopped)),
            Self::Export { reply, .. } => reply(Err(StoreError::Stopped)),
        }
    }
}

impl Disk {
    fn load(&self, shard: ShardId, keys: &[Vec<u8>]) -> Result<Vec<Option<Vec<u8>>>, StoreError> {
        for _ in 0..TRIES {
            let Some(CheckpointId { generation, .. }) = self.generation(shard) else { break };
            let values =
                keys.iter().map(|own| self.value(&layout::key(shard, generation, own))).collect();
            // A snapshot may have replaced the keys during the read. Then the read starts again.
            if self.generation(shard).is_some_and(|now| now.generation == generation) {
                return values;
            }
        }
        Err(StoreError::Replaced { shard })
    }

    /// Reads a value. Looks again if its record has moved, and waits for missing system resources.
    pub(super) fn value(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        for _ in 0..TRIES {
            let value = disk_waits::during(Operation::Read, || self.db.get(key));
            let value = value.map_err(self.failed())?;
            let Some(value) = value else { return Ok(None) };
            if let Some(value) = self.unseal(key, &value).map_err(self.unreadable(key))? {
                return Ok(Some(value));
            }
        }
        Err(self.unreadable(key)(self.bad(key, BadBytes::Gone)))
    }

    /// Records the damage that the error of a value shows.
    fn unreadable(&self, key: &[u8]) -> impl Fn(StoreError) -> StoreError {
        |error| {
            if let Some((shard, generation)) = layout::location(key)
                && self.generation(shard).is_some_and(|valid| valid.generation == generation)
                && error.is_unreadable()
            {
                self.damage.report_value(shard, &key[PREFIX..], &error);
            }
            error
        }
    }

    /// Returns the value that belongs to the stored bytes of a key, or `None` if its record has
    /// moved.
    fn unseal(&self, key: &[u8], value: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        let location = match layout::open(key, value).map_err(|why| self.bad(key, why))? {
            Value::Here(bytes) => return Ok(Some(bytes.to_vec())),
            Value::InLog(location) => location,
        };
        let dir = value_log::dir_of(&self.dir);
        let file = value_log::path_of(&dir, location.file);
        let bad = |why| {
            let (dir, key) = (file.clone(), layout::readable(key));
            StoreError::BadValue { dir, key, why }
        };
        let mut patience = PATIENCE;
        loop {
            match disk_waits::during(Operation::Read, || value_log::read(&dir, key, location)) {
                Ok(read) => return read.map(Some).map_err(bad),
                Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
                // Other threads will close files if too many are open.
                Err(error) if passes(&error) && !patience.is_zero() => {
                    patience = patience.saturating_sub(PAUSE);
                    pause();
                }
                Err(error) => return Err(self.judged(io("read", &file)(error))),
            }
        }
    }

    /// Returns the value of a pair from a scan, or `None` if the key was deleted meanwhile.
    fn value_seen(&self, key: &[u8], value: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        match self.unseal(key, value).map_err(self.unreadable(key))? {
            None => self.value(key),
            value => Ok(value),
        }
    }

    pub(super) fn bad(&self, key: &[u8], why: BadBytes) -> StoreError {
        StoreError::BadValue { dir: self.dir.clone(), key: layout::readable(key), why }
    }

    fn export(
        &self,
        shard: ShardId,
        after: Option<&[u8]>,
        bytes_max: usize,
        unreadable: Unreadable,
    ) -> Result<Chunk, StoreError> {
        for _ in 0..TRIES {
            let Some(CheckpointId { generation, at }) = self.generation(shard) else { break };
            let chunk = self.chunk(shard, generation, after, bytes_max, unreadable);
            if self.generation(shard) == Some(CheckpointId { generation, at }) {
                return chunk.map(|chunk| Chunk { at, ..chunk });
            }
        }
        Err(StoreError::Replaced { shard })
    }

    fn chunk(
        &self,
        shard: ShardId,
        generation: u32,
        after: Option<&[u8]>,
        bytes_max: usize,
        unreadable: Unreadable,
    ) -> Result<Chunk, StoreError> {
        let (mut chunk, mut bytes) = (Chunk::default(), 0);
        let mut items = self.pairs_after(shard, generation, after);
        while let Some(item) = disk_waits::during(Operation::Read, || items.next()) {
            let (key, value) = item.map_err(self.failed())?;
            let value = match self.value_seen(&key, &value) {
                Err(error) if unreadable == Unreadable::IsEmpty && error.is_unreadable() => {
                    Some(Vec::new())
                }
                value => value?,
            };
            let Some(value) = value else { continue };
            bytes += key.len() + value.len();
            if bytes > bytes_max && !chunk.pairs.is_empty() {
                return Ok(chunk);
            }
            chunk.pairs.push((key[PREFIX..].to_vec(), value));
        }
        chunk.last = Last::Yes;
        Ok(chunk)
    }

    pub(super) fn verify(
        &self,
        shard: ShardId,
        after: Option<&[u8]>,
        bytes_max: usize,
    ) -> Result<Option<Vec<u8>>, StoreError> {
        let Some(CheckpointId { generation, .. }) = self.generation(shard) else { return Ok(None) };
        match self.chunk(shard, generation, after, bytes_max, Unreadable::IsEmpty) {
            Ok(Chunk { mut pairs, last: Last::No, .. }) => Ok(pairs.pop().map(|(key, _)| key)),
            Ok(_) => Ok(None),
            // A scan cannot pass such a page. The whole database needs a replacement.
            Err(error) if error.proves_damage() || read_errors::examine(&self.data, &self.dir) => {
                self.damage.report_database(&error);
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }

    fn pairs_after(&self, shard: ShardId, generation: u32, after: Option<&[u8]>) -> sled::Iter {
        // The smallest key after `after` is `after` with a zero byte appended.
        let from = after.map_or_else(Vec::new, |own| [own, &[0]].concat());
        self.db
            .range(layout::key(shard, generation, &from)..layout::key(shard, generation + 1, b""))
    }

    /// Returns the rest of all keys with this prefix.
    pub(super) fn keys_after(&self, prefix: &[u8]) -> Result<Vec<Vec<u8>>, StoreError> {
        let keys = self.db.scan_prefix(prefix).keys();
        keys.map(|key| key.map(|key| key[prefix.len()..].to_vec()).map_err(self.failed())).collect()
    }

    pub(super) fn scan(&self, shard: ShardId, prefix: &[u8]) -> Result<Pairs, StoreError> {
        let Some(CheckpointId { generation, .. }) = self.generation(shard) else {
            return Ok(Vec::new());
        };
        let mut pairs = Vec::new();
        for item in self.db.scan_prefix(layout::key(shard, generation, prefix)) {
            let (key, value) = item.map_err(self.failed())?;
            let value = self.value_seen(&key, &value)?;
            pairs.extend(value.map(|value| (key[PREFIX..].to_vec(), value)));
        }
        Ok(pairs)
    }
}

/// Returns whether an error is temporary and does not concern the disk.
fn passes(error: &std::io::Error) -> bool {
    let passing = [Errno::MFILE, Errno::NFILE, Errno::NOMEM, Errno::INTR, Errno::AGAIN];
    Errno::from_io_error(error).is_some_and(|errno| passing.contains(&errno))
}

#[expect(clippy::disallowed_methods, reason = "no event reports that files were closed")]
fn pause() {
    std::thread::sleep(PAUSE);
}
