//! Device chain: signed list of a user's devices, in which each entry contains the hash of the
//! previous one.
//!
//! Promises  to accept a chain only if all its signatures, hashes and numbers are correct.
//! Never     decides whether a correct chain is the right one. `trust` does.

use data_encoding::{BASE64, HEXLOWER};

use crate::keys::{DeviceKey, PublicKey, sha256};

/// Maximum size of an entry, in bytes.
const ENTRY_MAX: usize = 1_024;
/// Maximum number of entries in a chain.
const ENTRIES_MAX: usize = 256;
/// Value of `before` in the first entry of a user.
const NOTHING_BEFORE: &str = "0000000000000000000000000000000000000000000000000000000000000000";
/// Beginning of the name of a spare key. It approves devices, and neither reads nor sends messages.
pub(crate) const SPARE_PREFIX: &str = ".spare-";
/// Beginning of the name of a writer's first device, and the number of hexadecimal digits after it.
const WRITER: (&str, usize) = ("writer-", 24);

/// Error in a device chain.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ChainError {
    /// The chain has too many entries.
    #[error("the device chain has more than {ENTRIES_MAX} entries")]
    TooLong,
    /// An entry does not have the lines of the format.
    #[error("entry {0} of the device chain is malformed")]
    Malformed(usize),
    /// An entry belongs to another user, or does not follow the previous one.
    #[error("entry {0} of the device chain does not follow the previous one")]
    Gap(usize),
    /// A signature is missing or wrong.
    #[error("entry {0} of the device chain has no valid signature")]
    Signature(usize),
    /// An entry adds an active device or an old key, or removes a device that is not active.
    #[error("entry {0} of the device chain does not fit the devices before it")]
    Device(usize),
}

/// Change of a device.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Change {
    Add(String, PublicKey),
    Remove(String),
}

impl Change {
    fn line(&self) -> String {
        match self {
            Self::Add(device, key) => format!("add {device} ed25519:{key}\n"),
            Self::Remove(device) => format!("remove {device}\n"),
        }
    }

    fn parse(line: &str) -> Option<Self> {
        if let Some(device) = line.strip_prefix("remove ") {
            return is_device(device).then(|| Self::Remove(device.to_owned()));
        }
        let (device, key) = line.strip_prefix("add ")?.split_once(" ed25519:")?;
        is_device(device).then_some(Self::Add(device.to_owned(), PublicKey::parse(key)?))
    }
}

/// Parsed entry:
///
/// ```text
/// rookery device 1
/// user ann
/// n 2
/// before 9f31…              SHA-256 of the whole previous entry
/// add laptop ed25519:7c0e…  or: remove laptop
/// sign laptop x8Yb…         one or two lines, over all lines before the first one
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(crate) user: String,
    pub(crate) n: usize,
    pub(crate) before: String,
    pub(crate) change: Change,
    signed: String,
    /// Devices with their signatures.
    signatures: Vec<(String, Vec<u8>)>,
}

impl Entry {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let rest = text.strip_prefix("rookery device 1\nuser ")?;
        let (user, rest) = rest.split_once("\nn ")?;
        let (n, rest) = rest.split_once("\nbefore ")?;
        let (before, rest) = rest.split_once('\n')?;
        let (change, rest) = rest.split_once('\n')?;
        let signed = text.strip_suffix(rest)?.to_owned();
        let lines = rest.strip_suffix('\n')?.split('\n');
        let signatures: Option<Vec<_>> = lines.map(signature).collect();
        let is_hash = before.len() == NOTHING_BEFORE.len()
            && before.bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'f'));
        let entry = Self {
            user: user.to_owned(),
            n: n.parse().ok()?,
            before: before.to_owned(),
            change: Change::parse(change)?,
            signed,
            signatures: signatures?,
        };
        let canonical = !user.contains('\n') && entry.n.to_string() == n && is_hash;
        (canonical && text.len() <= ENTRY_MAX && entry.signatures.len() <= 2).then_some(entry)
    }

    /// Returns the device with the last signature.
    pub(crate) fn approver(&self) -> &str {
        self.signatures.last().map_or("", |(signer, _)| signer)
    }

    /// Returns whether the signature with this index is from this device and key.
    pub(crate) fn is_signed(&self, index: usize, device: &str, key: &PublicKey) -> bool {
        self.signatures.get(index).is_some_and(|(signer, signature)| {
            signer == device && key.verifies(self.signed.as_bytes(), signature)
        })
    }
}

/// Text whose last line is `sign DEVICE SIGNATURE`, over all lines before it.
pub(crate) struct Signed<'a> {
    pub(crate) text: &'a str,
    pub(crate) signer: String,
    signature: Vec<u8>,
}

impl<'a> Signed<'a> {
    pub(crate) fn write(text: &str, device: &str, key: &DeviceKey) -> String {
        sign(text, text, device, key)
    }

    pub(crate) fn parse(whole: &'a str) -> Option<Self> {
        let (before, last) = whole.strip_suffix('\n')?.rsplit_once('\n')?;
        let (signer, signature) = signature(last)?;
        Some(Self { text: &whole[..=before.len()], signer, signature })
    }

    pub(crate) fn is_by(&self, key: &PublicKey) -> bool {
        key.verifies(self.text.as_bytes(), &self.signature)
    }
}

pub(crate) fn is_spare(name: &str) -> bool {
    name.starts_with(SPARE_PREFIX)
}

/// Returns whether verified entries are those of a bot that only writes in groups.
pub(crate) fn is_writer(entries: &[String]) -> bool {
    let first = entries.first().and_then(|entry| Entry::parse(entry));
    let Some(Entry { change: Change::Add(device, _), .. }) = first else { return false };
    device.strip_prefix(WRITER.0).is_some_and(|digits| {
        digits.len() == WRITER.1 && digits.bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'f'))
    })
}

fn signature(line: &str) -> Option<(String, Vec<u8>)> {
    let (device, signature) = line.strip_prefix("sign ")?.split_once(' ')?;
    Some((device.to_owned(), BASE64.decode(signature.as_bytes()).ok()?))
}

fn is_device(name: &str) -> bool {
    let allowed = |b: u8| b.is_ascii_alphanumeric() || b"._-".contains(&b);
    (1..=32).contains(&name.len()) && name.bytes().all(allowed)
}

/// Returns the unsigned part of an entry.
fn unsigned(user: &str, n: usize, before: &str, change: &Change) -> String {
    format!("rookery device 1\nuser {user}\nn {n}\nbefore {before}\n{}", change.line())
}

/// Adds a signature line to an entry.
fn sign(unsigned: &str, entry: &str, device: &str, key: &DeviceKey) -> String {
    format!("{entry}sign {device} {}\n", key.sign(unsigned))
}

/// Returns the hash by which the next entry, and a request for changed chains, name an entry.
#[must_use]
pub fn hash(entry: &str) -> String {
    HEXLOWER.encode(&sha256(entry.as_bytes()))
}

/// Device that the chain has added.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ListedDevice {
    pub(crate) device: String,
    pub(crate) key: PublicKey,
    pub(crate) active: bool,
}

/// Verified device chain of a user.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Chain {
    entries: Vec<String>,
    devices: Vec<ListedDevice>,
}

impl Chain {
    /// Verifies all entries of a chain.
    pub(crate) fn verify(user: &str, entries: &[String]) -> Result<Self, ChainError> {
        Self::verify_beyond(user, entries, &[])
    }

    /// Verifies a chain, except the signatures of the first entries that it shares with a verified
    /// chain of this user.
    pub(crate) fn verify_beyond(
        user: &str,
        entries: &[String],
        verified: &[String],
    ) -> Result<Self, ChainError> {
        if entries.len() > ENTRIES_MAX {
            return Err(ChainError::TooLong);
        }
        let mut chain = Self { entries: Vec::new(), devices: Vec::new() };
        let shared = entries.iter().zip(verified).take_while(|(new, old)| new == old).count();
        for (index, text) in entries.iter().enumerate() {
            chain.append(user, text, index < shared)?;
        }
        Ok(chain)
    }

    fn append(&mut self, user: &str, text: &str, is_verified: bool) -> Result<(), ChainError> {
        let n = self.entries.len() + 1;
        let entry = Entry::parse(text).ok_or(ChainError::Malformed(n))?;
        // The first entry can refer to an earlier chain, whose devices were all lost.
        let follows = self.entries.last().is_none_or(|last| hash(last) == entry.before);
        if entry.user != user || entry.n != n || !follows {
            return Err(ChainError::Gap(n));
        }
        let is_signed = match &entry.change {
            _ if is_verified => true,
            Change::Add(device, key) => {
                let by_other = if n == 1 { 0 } else { 1 };
                entry.signatures.len() == 1 + by_other
                    && entry.is_signed(0, device, key)
                    && (n == 1 || self.is_approved(&entry, 1))
            }
            Change::Remove(_) => entry.signatures.len() == 1 && self.is_approved(&entry, 0),
        };
        if !is_signed {
            return Err(ChainError::Signature(n));
        }
        match entry.change {
            Change::Add(device, key) if self.key(&device).is_some() || self.has_had(&key) => {
                return Err(ChainError::Device(n));
            }
            Change::Add(device, key) => {
                self.devices.push(ListedDevice { device, key, active: true })
            }
            Change::Remove(device) => {
                let mut devices = self.devices.iter_mut();
                let listed = devices.find(|listed| listed.active && listed.device == device);
                listed.ok_or(ChainError::Device(n))?.active = false;
            }
        }
        self.entries.push(text.to_owned());
        Ok(())
    }

    /// Checks whether an entry continues the chain.
    pub(crate) fn extended(&self, user: &str, entry: &str) -> Result<(), ChainError> {
        self.clone().append(user, entry, false)
    }

    fn is_approved(&self, entry: &Entry, index: usize) -> bool {
        self.approvers().any(|listed| entry.is_signed(index, &listed.device, &listed.key))
    }

    /// Returns the active devices, without spare keys.
    pub(crate) fn active(&self) -> impl Iterator<Item = &ListedDevice> {
        self.approvers().filter(|listed| !is_spare(&listed.device))
    }

    /// Returns the active spare keys.
    pub(crate) fn spares(&self) -> impl Iterator<Item = &ListedDevice> {
        self.approvers().filter(|listed| is_spare(&listed.device))
    }

    /// Returns the active devices and spare keys.
    pub(crate) fn approvers(&self) -> impl Iterator<Item = &ListedDevice> {
        self.devices.iter().filter(|listed| listed.active)
    }

    /// Returns the key of an active device or spare key.
    pub(crate) fn key(&self, device: &str) -> Option<&PublicKey> {
        self.approvers().find(|listed| listed.device == device).map(|listed| &listed.key)
    }

    /// Returns whether the chain has ever had this key.
    pub(crate) fn has_had(&self, key: &PublicKey) -> bool {
        self.devices.iter().any(|listed| listed.key == *key)
    }

    /// Returns whether the device has, or had before its removal, this key.
    ///
    /// Messages that were sent before a removal can arrive after it.
    pub(crate) fn had(&self, device: &str, key: &PublicKey) -> bool {
        self.devices.iter().any(|listed| listed.device == device && listed.key == *key)
    }

    pub(crate) fn first(&self) -> Option<&str> {
        self.entries.first().map(String::as_str)
    }

    pub(crate) fn newest(&self) -> Option<&str> {
        self.entries.last().map(String::as_str)
    }

    pub(crate) fn newest_hash(&self) -> String {
        self.newest().map_or_else(|| NOTHING_BEFORE.to_owned(), hash)
    }

    /// Returns the number of entries up to the one with this hash.
    pub(crate) fn length_at(&self, newest: &str) -> Option<usize> {
        self.entries.iter().position(|entry| hash(entry) == newest).map(|index| index + 1)
    }

    /// Returns the chain up to the entry with this hash.
    pub(crate) fn up_to(&self, user: &str, newest: &str) -> Option<Self> {
        Self::verify(user, &self.entries[..self.length_at(newest)?]).ok()
    }

    /// Returns whether a removal follows the entry with this hash.
    pub(crate) fn removes_after(&self, newest: &str) -> bool {
        let later = self.entries.iter().skip(self.length_at(newest).unwrap_or(0));
        later.filter_map(|text| Entry::parse(text)).any(|it| matches!(it.change, Change::Remove(_)))
    }

    pub(crate) fn entries(&self) -> &[String] {
        &self.entries
    }

    /// Returns the first entry of a new chain that replaces this one.
    pub(crate) fn begin(&self, user: &str, device: &str, key: &DeviceKey) -> String {
        let before = self.newest_hash();
        let change = Change::Add(device.to_owned(), key.public());
        let unsigned = unsigned(user, 1, &before, &change);
        sign(&unsigned, &unsigned, device, key)
    }

    /// Returns whether a node with this chain accepts these entries as the beginning of a new one.
    pub(crate) fn precedes(&self, entries: &[String]) -> bool {
        let before = self.newest_hash();
        let first = entries.first().and_then(|entry| Entry::parse(entry));
        first.is_some_and(|first| first.before == before)
    }

    /// Returns the next entry, signed by one device. An `add` entry needs a second signature.
    pub(crate) fn next(
        &self,
        user: &str,
        change: &Change,
        device: &str,
        key: &DeviceKey,
    ) -> String {
        let before = self.newest_hash();
        let unsigned = unsigned(user, self.entries.len() + 1, &before, change);
        sign(&unsigned, &unsigned, device, key)
    }

    /// Adds the signature of an active device to the entry of a new one.
    pub(crate) fn countersign(entry: &str, device: &str, key: &DeviceKey) -> Option<String> {
        let parsed = Entry::parse(entry)?;
        Some(sign(&parsed.signed, entry, device, key))
    }
}
