//! Head chunks: divides a head among its keys, and writes only the chunks that have changed.
//!
//! A reader joins all chunks, so it does not depend on the places at which a head is divided.

use std::hash::{BuildHasher as _, RandomState};
use std::sync::LazyLock;

use super::{Changes, chunk_key};
use crate::ids::UserId;

/// Maximum size of a chunk, in bytes.
const CHUNK_BYTES: usize = 15 * 1024;

/// Has a random key, so that no user can choose two contents with the same hash. The hashes stay in
/// memory.
static HASHER: LazyLock<RandomState> = LazyLock::new(RandomState::new);

/// Chunks of a head in this replica's checkpoints.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct HeadChunks {
    count: u16,
    /// Hash of each chunk. Empty for a single chunk, which each checkpoint writes.
    hashes: Box<[u64]>,
}

impl HeadChunks {
    pub(super) fn of(chunks: &[impl AsRef<[u8]>]) -> Self {
        let hashed = if chunks.len() > 1 { chunks } else { &[] };
        let hashes = hashed.iter().map(|chunk| HASHER.hash_one(chunk.as_ref())).collect();
        Self { count: u16::try_from(chunks.len()).unwrap_or(u16::MAX), hashes }
    }

    pub(super) const fn count(&self) -> u16 {
        self.count
    }

    /// Makes the next write include all chunks.
    pub(super) fn forget_content(&mut self) {
        self.hashes = Box::default();
    }

    /// Writes a head. Each of its sections begins a chunk.
    pub(super) fn write<'a>(
        &mut self,
        owner: &UserId,
        sections: impl Iterator<Item = &'a [u8]>,
        changes: &mut Changes,
    ) {
        let chunks: Vec<&[u8]> = sections.flat_map(|bytes| bytes.chunks(CHUNK_BYTES)).collect();
        let old = std::mem::replace(self, Self::of(&chunks));
        for (at, chunk) in (0..self.count).zip(chunks) {
            let hash = self.hashes.get(usize::from(at));
            // A head of one chunk has no hash.
            if at == 0 || hash != old.hashes.get(usize::from(at)) {
                changes.puts.push((chunk_key(owner, at), chunk.to_vec()));
            }
        }
        changes.deletes.extend((self.count..old.count).map(|at| chunk_key(owner, at)));
    }
}
