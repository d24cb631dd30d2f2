//! Bloom filter: tells that a run lacks a key, without a read of the run.
//!
//! Filters are stored, so the positions of a key's bits are part of the format.

use serde::{Deserialize, Serialize};

/// Size for each key. With `PROBES`, about one of 2,000 absent keys passes a filter.
const BYTES_PER_KEY: usize = 2;
/// Bits that each key sets.
const PROBES: usize = 11;

/// A set of keys with false positives.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct BloomFilter(Box<[u8]>);

/// Hashes of one key, valid for filters of all sizes.
pub(super) struct Probes([u32; PROBES]);

impl Probes {
    pub(super) fn of(key: u128) -> Self {
        let hash = |seed| xxhash_rust::xxh3::xxh3_64_with_seed(&key.to_le_bytes(), seed);
        Self(std::array::from_fn(|seed| hash(seed as u64) as u32))
    }

    /// Returns byte and mask of each bit, in a filter of this size.
    fn bits(&self, bytes: usize) -> impl Iterator<Item = (usize, u8)> {
        self.0
            .iter()
            .map(move |hash| (((u64::from(*hash) * bytes as u64) >> 32) as usize, 1 << (hash % 8)))
    }
}

impl BloomFilter {
    pub(super) fn of(keys: impl ExactSizeIterator<Item = u128>) -> Self {
        let mut bytes = vec![0; keys.len() * BYTES_PER_KEY];
        for key in keys {
            Probes::of(key).bits(bytes.len()).for_each(|(at, mask)| bytes[at] |= mask);
        }
        Self(bytes.into())
    }

    pub(super) fn may_contain(&self, key: &Probes) -> bool {
        key.bits(self.0.len()).all(|(at, mask)| self.0.get(at).is_none_or(|byte| byte & mask != 0))
    }

    /// Returns the size of the filters for this many keys, in bytes.
    pub(super) const fn weight(keys: usize) -> usize {
        keys * BYTES_PER_KEY
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_keys_pass_and_few_others() {
        let filter = BloomFilter::of((0..256_u32).map(u128::from));
        let passes = |key: &u128| filter.may_contain(&Probes::of(*key));
        assert_eq!((0..256).filter(passes).count(), 256);
        assert!((256..20_256).filter(passes).count() <= 20);
    }

    #[test]
    fn the_bits_of_a_key_never_change() {
        assert_eq!(*BloomFilter::of([1, 2, u128::MAX].into_iter()).0, [30, 229, 213, 139, 42, 204]);
    }
}
