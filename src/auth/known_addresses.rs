//! Known login addresses: remembers from which IP addresses each user has logged in.
//!
//! Guesses from other addresses do not lock a user out at a known address.
//!
//! Each pair of user and address has a fingerprint in one of a fixed number of cells, chosen with a
//! random secret of this process. A new fingerprint overwrites the old one in its cell. So memory
//! is bounded; a forgotten user is only subject to the usual rate limits again.

use std::hash::{BuildHasher, Hash, RandomState};
use std::sync::{Mutex, PoisonError};

/// Number of cells, 8 bytes each. The operating system allocates only pages that are written.
const CELLS: usize = 1 << 16;

/// Set of keys with bounded memory, here pairs of user and IP address.
#[derive(Debug)]
pub(crate) struct KnownAddresses {
    cells: Mutex<Box<[u64]>>,
    hasher: RandomState,
}

impl Default for KnownAddresses {
    fn default() -> Self {
        let cells = Mutex::new(vec![0; CELLS].into_boxed_slice());
        Self { cells, hasher: RandomState::new() }
    }
}

impl KnownAddresses {
    /// Adds a key.
    pub(crate) fn remember<K: Hash>(&self, key: &K) {
        self.with_cell(key, |cell, print| *cell = print);
    }

    /// Whether a key was added. Wrongly returns true for another key with a probability of 2⁻⁴⁷.
    pub(crate) fn knows<K: Hash>(&self, key: &K) -> bool {
        self.with_cell(key, |cell, print| *cell == print)
    }

    fn with_cell<K: Hash, T>(&self, key: &K, act: impl FnOnce(&mut u64, u64) -> T) -> T {
        let hash = self.hasher.hash_one(key);
        let place = usize::try_from(hash % CELLS as u64).unwrap_or_default();
        // A poisoned lock is safe to use: a panic cannot leave a number half written.
        let mut cells = self.cells.lock().unwrap_or_else(PoisonError::into_inner);
        // The highest bit distinguishes fingerprints from empty cells.
        act(&mut cells[place], hash | 1 << 63)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_used_addresses_are_known() {
        let known_addresses = KnownAddresses::default();
        known_addresses.remember(&("alice", 7));
        assert!(known_addresses.knows(&("alice", 7)));
        assert!(!known_addresses.knows(&("alice", 8)) && !known_addresses.knows(&("bob", 7)));
        let false_matches = (0..100_000).filter(|i| known_addresses.knows(&("mallory", i))).count();
        assert_eq!(false_matches, 0);
    }
}
