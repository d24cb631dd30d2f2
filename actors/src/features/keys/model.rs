//! Keys: device chains and key packages, with which clients encrypt messages end to end.
//!
//! Nodes store both as they are, and cannot read any message with them. Replicas check only that
//! the entries of a chain follow each other. The HTTP API and the clients check the signatures.

use std::collections::BTreeMap;

use aws_lc_rs::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};

use crate::ids::{DeviceId, UserId};
use crate::message::{provisional, recovery};

/// Maximum size of a chain entry in bytes.
pub(crate) const ENTRY_BYTES_MAX: usize = 1_024;
/// Maximum number of entries in a chain.
pub const ENTRIES_MAX: usize = 256;
/// Maximum size of a key package in bytes.
pub const PACKAGE_BYTES_MAX: usize = 4_096;
/// Maximum number of single-use packages of a device.
pub const SINGLE_MAX: usize = 32;
/// Newest format of an upload: the device knows writers. An upload without a format has format 1.
pub const FORMAT: u8 = 2;

/// `before` of the very first entry of a user.
const NO_ENTRY: &str = "0000000000000000000000000000000000000000000000000000000000000000";

/// Key package, as a client has created it.
pub type Package = Box<[u8]>;

/// Devices with a key package for each.
pub type Packages = Vec<(DeviceId, Package)>;

/// Formats of a user's uploads.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Formats {
    /// Devices whose last upload has named a format.
    pub named: BTreeMap<DeviceId, u8>,
    /// Whether a device in the chain has packages of an older format. `false` for a writer.
    pub is_outdated: bool,
}

/// Device chains of a user, each with its entries.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Chains {
    /// Present chain. Empty for an erased account.
    pub present: Vec<Box<str>>,
    /// Ended chains, oldest first.
    pub ended: Vec<Vec<Box<str>>>,
}

/// Change of a user's key directory.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Call {
    /// Appends an entry to the device chain.
    Append(Box<str>),
    /// Replaces the key packages of a device.
    Replace {
        /// The device.
        device: DeviceId,
        /// Packages that are given out once each.
        single: Vec<Package>,
        /// Package that is given out when no other is left.
        last: Package,
    },
    /// Takes one package of each device.
    Take {
        /// Random number. A repeated request gets the same packages.
        request: u128,
        /// Device whose package is not needed, because it is the one that asks.
        except: Option<DeviceId>,
    },
    /// Replaces the key packages of a device, and stores a long-lived one.
    ReplaceWithLong {
        /// The device.
        device: DeviceId,
        /// Packages that are given out once each.
        single: Vec<Package>,
        /// Package that is given out when no other is left.
        last: Package,
        /// Package that is given out beside each other one, in case that one has expired.
        long: Package,
    },
    /// Like `Take`, but leaves single-use packages to other accounts.
    TakeShare {
        /// Random number. A repeated request uses up no further packages.
        request: u128,
        /// Device whose package is not needed, because it is the one that asks.
        except: Option<DeviceId>,
        /// Account whose share counts. `None` for a blocked one, which has no share.
        by: Option<UserId>,
    },
    /// Changes the spare keys or the backup.
    Recovery(Box<recovery::Call>),
    /// Changes the provisional keys.
    Provisional(Box<provisional::Call>),
    /// Like `Replace` or `ReplaceWithLong`, and stores the format of the device.
    ReplaceWithFormat {
        /// The device.
        device: DeviceId,
        /// Packages that are given out once each.
        single: Vec<Package>,
        /// Package that is given out when no other is left.
        last: Package,
        /// Long-lived package.
        long: Option<Package>,
        /// The format.
        format: u8,
    },
}

impl Call {
    /// Approximate size in bytes.
    #[must_use]
    pub fn weight(&self) -> usize {
        let sum = |packages: &[Package]| packages.iter().map(|one| one.len()).sum::<usize>();
        match self {
            Self::Append(entry) => entry.len(),
            Self::Replace { single, last, .. } => sum(single) + last.len(),
            Self::ReplaceWithLong { single, last, long, .. } => {
                sum(single) + last.len() + long.len()
            }
            Self::ReplaceWithFormat { single, last, long, .. } => {
                sum(single) + last.len() + sum(long.as_slice())
            }
            Self::Take { .. } | Self::TakeShare { .. } => 0,
            Self::Recovery(call) => call.weight(),
            Self::Provisional(call) => call.weight(),
        }
    }
}

/// The parts of a chain entry that nodes read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChainEntry<'a> {
    /// Position in the chain, from 1.
    pub number: u64,
    /// SHA-256 of the previous entry.
    before: &'a str,
    /// The device.
    pub device: DeviceId,
    /// Whether the entry adds the device. Otherwise it removes the device.
    pub adds: bool,
}

/// Text that is not an entry of a user's device chain. Contains what is expected instead.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BadEntry(pub &'static str);

impl<'a> ChainEntry<'a> {
    /// Reads the lines before the signatures. The replicated state depends on the result, so a
    /// changed rule needs a new level.
    pub fn parse(user: &UserId, text: &'a str) -> Result<Self, BadEntry> {
        if text.len() > ENTRY_BYTES_MAX {
            return Err(BadEntry("must have at most 1024 bytes"));
        }
        let mut lines = text.split('\n');
        let mut value = |key: &str, expected| {
            let value = lines.next().and_then(|line| line.strip_prefix(key));
            value.ok_or(BadEntry(expected))
        };
        if !value("rookery device ", "must begin with `rookery device 1`")?.eq("1") {
            return Err(BadEntry("must begin with `rookery device 1`"));
        }
        if value("user ", "must name the user in its second line")? != user.as_str() {
            return Err(BadEntry("must name you in its second line"));
        }
        let number = value("n ", "must have its number in the third line")?;
        let number = number.parse().ok().filter(|number| *number > 0);
        let before =
            value("before ", "must have the hash of the previous entry in the fourth line")?;
        let is_hash = |text: &str| {
            text.len() == NO_ENTRY.len()
                && text.bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'f'))
        };
        let change = value("", "must add or remove a device in its fifth line")?;
        let (device, adds) = match change.split_once(' ') {
            Some(("add", device)) => (device.split(' ').next().unwrap_or_default(), true),
            Some(("remove", device)) => (device, false),
            _ => return Err(BadEntry("must add or remove a device in its fifth line")),
        };
        let is_signed = value("sign ", "must be signed")?.contains(' ') && text.ends_with('\n');
        match (number, DeviceId::parse(device)) {
            (Some(number), Ok(device)) if is_hash(before) && is_signed => {
                Ok(Self { number, before, device, adds })
            }
            (_, Err(_)) => Err(BadEntry("must name a device in its fifth line")),
            _ => Err(BadEntry("must have a number, a hash and signatures in their lines")),
        }
    }

    /// Returns whether the entry follows `newest`, the newest entry of the user.
    #[must_use]
    pub fn follows(&self, newest: Option<&str>) -> bool {
        newest.map_or_else(|| self.before == NO_ENTRY, |newest| self.before == hash(newest))
    }
}

/// Returns the SHA-256 of a text in hexadecimal digits.
#[must_use]
pub fn hash(text: &str) -> String {
    hash_bytes(text.as_bytes())
}

/// Returns the SHA-256 of bytes in hexadecimal digits.
pub(super) fn hash_bytes(bytes: &[u8]) -> String {
    use std::fmt::Write as _;
    let digest = digest(&SHA256, bytes);
    digest.as_ref().iter().fold(String::new(), |mut text, byte| {
        // Writing to a string cannot fail.
        let _ = write!(text, "{byte:02x}");
        text
    })
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// Returns an entry that follows `newest`.
    pub(crate) fn entry(user: &str, n: u64, newest: Option<&str>, change: &str) -> Box<str> {
        let before = newest.map_or_else(|| NO_ENTRY.to_owned(), hash);
        format!(
            "rookery device 1\nuser {user}\nn {n}\nbefore {before}\n{change}\nsign phone AAAA\n"
        )
        .into()
    }

    #[test]
    fn entries_name_their_user_and_their_place() {
        let bob = UserId::parse("bob").unwrap();
        let first = entry("bob", 1, None, "add phone ed25519:AAAA");
        let read = ChainEntry::parse(&bob, &first).unwrap();
        assert_eq!((read.number, read.device.as_str(), read.adds), (1, "phone", true));
        assert!(read.follows(None) && !read.follows(Some(&first)));
        let second = entry("bob", 2, Some(&first), "remove phone");
        let read = ChainEntry::parse(&bob, &second).unwrap();
        assert_eq!((read.number, read.adds), (2, false));
        assert!(read.follows(Some(&first)) && !read.follows(None));
        assert!(ChainEntry::parse(&UserId::parse("ann").unwrap(), &first).is_err());
    }

    #[test]
    fn texts_in_another_form_are_refused() {
        let bob = UserId::parse("bob").unwrap();
        let good = entry("bob", 1, None, "add phone ed25519:AAAA").into_string();
        let long = "A".repeat(ENTRY_BYTES_MAX);
        for (from, to) in [
            ("device 1", "device 2"),
            ("n 1", "n 0"),
            ("n 1", "n x"),
            ("before 0", "before x"),
            ("before 0", "before "),
            ("add phone", "keep phone"),
            ("add phone", "add ph/one"),
            ("sign phone AAAA\n", ""),
            ("AAAA\n", "AAAA"),
            ("AAAA", &*long),
        ] {
            let bad = good.replace(from, to);
            assert_ne!(bad, good);
            assert!(ChainEntry::parse(&bob, &bad).is_err(), "{from} → {to}");
        }
    }
}
