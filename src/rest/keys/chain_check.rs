//! Chain check: verifies a new entry of a device chain before it is stored.
//!
//! The entry has the hash of the checked chain's newest entry. So the key directory refuses it if
//! the chain has changed since the check. Clients do not rely on this check: a node can lie.

use std::collections::{BTreeMap, BTreeSet};

use actors::ids::UserId;
use actors::message::keys::ChainEntry;
use actors::message::recovery::is_spare;
use aws_lc_rs::signature::{ED25519, ED25519_PUBLIC_KEY_LEN, UnparsedPublicKey};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;

/// Number of lines that the signatures cover.
const SIGNED_LINES: usize = 5;

type Key = [u8; ED25519_PUBLIC_KEY_LEN];

/// Reason for which an entry, or the head of a backup, is not stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Refused {
    /// The entry does not follow the newest one.
    Moved,
    /// Clients would refuse the entry. The text continues the sentence "The entry …".
    Invalid(&'static str),
}

/// Keys of a chain.
#[derive(Default)]
pub(super) struct Keys<'a> {
    active: BTreeMap<&'a str, Key>,
    /// Also the keys of removed devices.
    all: BTreeSet<Key>,
}

impl<'a> Keys<'a> {
    pub(super) fn of(chain: &'a [Box<str>]) -> Self {
        let mut keys = Self::default();
        for line in chain.iter().map(|entry| change_line(entry)) {
            if let Some((device, key)) = addition(line) {
                keys.active.insert(device, key);
                keys.all.insert(key);
            } else if let Some(device) = line.strip_prefix("remove ") {
                keys.active.remove(device);
            }
        }
        keys
    }

    /// Returns the public key of an active device, in Base64.
    pub(super) fn key_of(&self, device: &str) -> Option<String> {
        self.active.get(device).map(|key| STANDARD.encode(key))
    }

    pub(super) fn has_spare(&self) -> bool {
        self.active.keys().copied().any(is_spare)
    }

    /// Returns whether an active device has made this signature, which is in Base64.
    pub(super) fn has_signed(&self, device: &str, signed: &str, signature: &str) -> bool {
        is_signed(signed, Some(&format!("sign {device} {signature}")), &self.active)
    }

    /// Returns the active device that has signed a text in its last line.
    pub(super) fn signer<'t>(&self, text: &'t str) -> Option<&'t str> {
        let (signed, line) = text.split_at(text.find("\nsign ")? + 1);
        let line = line.strip_suffix('\n')?;
        line.split(' ').nth(1).filter(|_| is_signed(signed, Some(line), &self.active))
    }
}

/// Checks that `text` continues the stored chain, begins a new one, or repeats the newest entry.
pub(super) fn check<'t>(
    user: &UserId,
    chain: &[Box<str>],
    text: &'t str,
) -> Result<ChainEntry<'t>, Refused> {
    let entry = ChainEntry::parse(user, text).map_err(|bad| Refused::Invalid(bad.0))?;
    let newest = chain.last().map(|newest| &**newest);
    if newest == Some(text) {
        return Ok(entry);
    }
    let is_first = entry.number == 1;
    if !entry.follows(newest) || !is_first && entry.number != chain.len() as u64 + 1 {
        return Err(Refused::Moved);
    }
    if is_first && is_spare(entry.device.as_str()) {
        return Err(Refused::Invalid("must begin the chain with a device, not with a spare key"));
    }
    let keys = if is_first { Keys::default() } else { Keys::of(chain) };
    verify(&entry, text, &keys).map_err(Refused::Invalid)?;
    Ok(entry)
}

fn verify(entry: &ChainEntry<'_>, text: &str, keys: &Keys<'_>) -> Result<(), &'static str> {
    let length = text.split_inclusive('\n').take(SIGNED_LINES).map(str::len).sum();
    let (signed, signatures) = text.split_at(length);
    if !signed.contains(&format!("\nn {}\n", entry.number)) {
        return Err("must have its number without a sign or leading zeros");
    }
    let mut signatures = signatures.split_terminator('\n');
    let is_active = keys.active.contains_key(entry.device.as_str());
    if entry.adds {
        let (device, key) = addition(change_line(text))
            .ok_or("must add a device with `ed25519:` and a key of 32 bytes in Base64")?;
        if is_active || keys.all.contains(&key) {
            return Err("must add a device that is not active, with a key that is new");
        }
        if !is_signed(signed, signatures.next(), &BTreeMap::from([(device, key)])) {
            return Err("must first have a valid signature of the added device");
        }
    } else if !is_active {
        return Err("must remove an active device");
    }
    if entry.number > 1 && !is_signed(signed, signatures.next(), &keys.active) {
        return Err("must have a valid signature of an active device");
    }
    signatures.next().map_or(Ok(()), |_| Err("must end after its required signatures"))
}

fn change_line(entry: &str) -> &str {
    entry.split('\n').nth(SIGNED_LINES - 1).unwrap_or_default()
}

/// Reads the line `add DEVICE ed25519:KEY`.
fn addition(line: &str) -> Option<(&str, Key)> {
    let (device, key) = line.strip_prefix("add ")?.split_once(' ')?;
    Some((device, STANDARD.decode(key.strip_prefix("ed25519:")?).ok()?.try_into().ok()?))
}

/// Returns whether the line `sign DEVICE SIGNATURE` comes from one of these devices.
fn is_signed(signed: &str, line: Option<&str>, signers: &BTreeMap<&str, Key>) -> bool {
    let verified = line.and_then(|line| {
        let (device, signature) = line.strip_prefix("sign ")?.split_once(' ')?;
        let key = UnparsedPublicKey::new(&ED25519, signers.get(device)?);
        key.verify(signed.as_bytes(), &STANDARD.decode(signature).ok()?).ok()
    });
    verified.is_some()
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    fn append_all(chain: &Value) -> Result<(), Refused> {
        let chain: Vec<Box<str>> = serde_json::from_value(chain.clone()).unwrap();
        let ann = UserId::parse("ann").unwrap();
        chain
            .iter()
            .enumerate()
            .try_for_each(|(n, entry)| check(&ann, &chain[..n], entry).map(drop))
    }

    #[test]
    fn nodes_judge_the_recorded_chains_like_the_clients() {
        let recorded = include_str!("../../../tests/e2ee/chains.json");
        let recorded: Value = serde_json::from_str(recorded).unwrap();
        assert_eq!(append_all(&recorded["chain"]), Ok(()));
        for refused in recorded["refused"].as_array().unwrap() {
            assert!(append_all(&refused["chain"]).is_err(), "{}", refused["reason"]);
        }
    }
}
