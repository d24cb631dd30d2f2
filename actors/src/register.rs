//! Compare-and-set registers: small values that all nodes share, such as certificates.
//!
//! Owns      nothing; the registers are part of the head of [`SHARD`].
//! Promises  of several writes that expect the same version, one succeeds. A write can be repeated.
//! Never     reads a value, or shows one in a log.
//! Fails by  dropping the least recently written register when all are in use. So a value must be
//!           one that its writer can obtain again, or one that is written regularly.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::ids::ShardId;

/// Shard that stores the registers.
pub const SHARD: ShardId = ShardId(0);
/// Maximum size of a key and its value together, in bytes. Each checkpoint contains all registers.
pub const BYTES_MAX: usize = 32 << 10;
/// Maximum number of registers: more than two for each node of the largest cluster.
const COUNT_MAX: usize = 256;

/// Content of a register.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Register {
    /// Number that rises with each write. 0 before the first one.
    pub version: u64,
    /// Stored bytes. Empty before the first write.
    pub value: Vec<u8>,
}

/// Conditional write to a register.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Write {
    /// Name of the register.
    pub key: String,
    /// Version that the register must have.
    pub expected: u64,
    /// New bytes.
    pub value: Vec<u8>,
}

/// All registers, by key.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Registers(BTreeMap<String, Register>);

impl Write {
    /// Returns the size of key and value, in bytes.
    #[must_use]
    pub fn weight(&self) -> usize {
        self.key.len() + self.value.len()
    }
}

impl Registers {
    pub(crate) fn get(&self, key: &str) -> Register {
        self.0.get(key).cloned().unwrap_or_default()
    }

    /// Applies a write. Returns whether the register has the written value.
    pub(crate) fn set(&mut self, Write { key, expected, value }: Write) -> bool {
        let present = self.get(&key);
        if present.version != expected {
            return present.value == value;
        }
        let versions = || self.0.values().map(|register| register.version);
        let (oldest, newest) = (versions().min(), versions().max().unwrap_or_default());
        self.0.insert(key, Register { version: newest + 1, value });
        if self.0.len() > COUNT_MAX {
            self.0.retain(|_, register| Some(register.version) != oldest);
        }
        true
    }
}

impl fmt::Debug for Register {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Register").field("version", &self.version).finish_non_exhaustive()
    }
}

impl fmt::Debug for Write {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Write").field("key", &self.key).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(key: &str, expected: u64, value: &str) -> Write {
        Write { key: key.to_owned(), expected, value: value.into() }
    }

    #[test]
    fn one_of_two_writers_succeeds_and_can_repeat_its_write() {
        let mut registers = Registers::default();
        assert!(registers.set(write("k", 0, "a")));
        assert!(!registers.set(write("k", 0, "b")));
        assert!(registers.set(write("k", 0, "a")));
        assert_eq!(registers.get("k"), Register { version: 1, value: b"a".into() });
        assert!(registers.set(write("k", 1, "b")));
        assert!(!registers.set(write("k", 0, "a")), "a late repetition changes nothing");
    }

    #[test]
    fn a_register_above_the_limit_replaces_the_least_recently_written_one() {
        let mut registers = Registers::default();
        for key in 0..COUNT_MAX {
            assert!(registers.set(write(&key.to_string(), 0, "a")));
        }
        assert!(registers.set(write("0", 1, "b")));
        assert!(registers.set(write("new", 0, "a")));
        assert_eq!(registers.0.len(), COUNT_MAX);
        assert_eq!(registers.get("0").value, b"b");
        assert_eq!(registers.get("1"), Register::default());
    }
}
