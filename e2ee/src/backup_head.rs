//! Backup head: signed text that names the present files of a backup.
//!
//! ```text
//! rookery backup 1
//! user bob
//! n 41
//! at 1767225660000
//! chain 9f31…                 SHA-256 of the newest entry of the device chain
//! for .spare-a7ac3627 hP2c…   backup key, by HPKE; one line for each spare key
//! index 7Yw0…                 nonce and root, by AES-256-GCM
//! list ijvfpj3l…              file that lists the files to keep
//! sign phone Kc9x…
//! ```
//!
//! Both encryptions are bound to the first three lines.

use std::collections::BTreeMap;
use std::fmt;

use data_encoding::BASE64;
use openmls_rust_crypto::RustCrypto;
use openmls_traits::crypto::OpenMlsCrypto;
use openmls_traits::types::{AeadType, HpkeCiphertext};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::chain::{Chain, ListedDevice, Signed};
use crate::keys::random;
use crate::mls::SUITE;
use crate::spare::{Spare, SpareSecret};

/// Length of a nonce of AES-GCM, in bytes.
const NONCE: usize = 12;
/// Length of the backup key, and of an encapsulated key of HPKE, in bytes.
const KEY: usize = 32;

/// Reason why a device can neither read nor continue the backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum BackupError {
    /// The device is not in the device chain.
    #[error("this device is not approved yet: enter your recovery code, or approve the device")]
    NotActive,
    /// The user has no spare key.
    #[error("you have no backup yet: create a recovery code first")]
    NoSpare,
    /// The record of a spare key is missing or forged. A new head would lock that key out.
    #[error("the server has lost or changed a recovery code's record: remove that code")]
    NoRecord,
    /// The device lacks the backup key.
    #[error("the backup is locked: enter your recovery code, or open another device of yours")]
    Locked,
    /// The head or the index is changed or missing.
    #[error("the backup on the server is damaged: tell the operator, or replace the backup")]
    Damaged,
    /// No device of the user has signed the head.
    #[error("the backup on the server is not from your devices: tell the operator, or replace it")]
    Foreign,
    /// The head has an unknown version.
    #[error("the backup is from a newer version: update this program")]
    Newer,
}

/// Key that encrypts the root.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(crate) struct BackupKey([u8; KEY]);

/// Head without its signature.
#[derive(Debug, Clone)]
pub(crate) struct Head {
    pub(crate) user: String,
    pub(crate) n: u64,
    /// Time of the writing, in Unix milliseconds.
    pub(crate) at: u64,
    pub(crate) chain: String,
    pub(crate) list: String,
    /// Encrypted backup key, by the name of the spare key.
    pub(crate) keys: BTreeMap<String, Vec<u8>>,
    /// Nonce and encrypted root.
    pub(crate) root: Vec<u8>,
}

impl Head {
    /// Reads a head that a device of the chain has signed while it was active. Also returns that
    /// device, with its present state.
    pub(crate) fn check(
        text: &str,
        user: &str,
        chain: &Chain,
    ) -> Result<(Self, ListedDevice), BackupError> {
        let version = text.lines().next().and_then(|line| line.strip_prefix("rookery backup "));
        if version.and_then(|version| version.parse::<u32>().ok()) > Some(1) {
            return Err(BackupError::Newer);
        }
        let signed = Signed::parse(text).ok_or(BackupError::Damaged)?;
        let head = Self::parse(signed.text).ok_or(BackupError::Damaged)?;
        let then = chain.up_to(user, &head.chain).filter(|_| head.user == user);
        let then = then.ok_or(BackupError::Foreign)?;
        let signer = then.active().find(|listed| listed.device == signed.signer);
        let signer = signer.ok_or(BackupError::Foreign)?;
        if !signed.is_by(&signer.key) {
            return Err(BackupError::Damaged);
        }
        let active = chain.key(&signer.device) == Some(&signer.key);
        Ok((head, ListedDevice { active, ..signer.clone() }))
    }

    /// Encrypts the root, and the backup key for each spare key. `None` for an unusable spare key.
    pub(crate) fn seal(mut self, root: &Value, key: &BackupKey, spares: &[Spare]) -> Option<Self> {
        let (crypto, bound) = (RustCrypto::default(), self.start().into_bytes());
        for Spare { name, open, .. } in spares {
            let sealed = crypto.hpke_seal(SUITE.hpke_config(), open, &bound, &[], &key.0).ok()?;
            let bytes = [sealed.kem_output.as_slice(), sealed.ciphertext.as_slice()].concat();
            self.keys.insert(name.clone(), bytes);
        }
        let (nonce, root) = (random::<NONCE>(), root.to_string().into_bytes());
        let sealed =
            crypto.aead_encrypt(AeadType::Aes256Gcm, &key.0, &root, &nonce, &bound).ok()?;
        self.root = [&nonce[..], &sealed].concat();
        Some(self)
    }

    /// Decrypts the backup key.
    pub(crate) fn key_for(&self, spare: &SpareSecret) -> Option<BackupKey> {
        let (encapsulated, key) = self.keys.get(&spare.name)?.split_at_checked(KEY)?;
        let sealed = HpkeCiphertext { kem_output: encapsulated.into(), ciphertext: key.into() };
        let (crypto, bound) = (RustCrypto::default(), self.start().into_bytes());
        let key = crypto.hpke_open(SUITE.hpke_config(), &sealed, &spare.open, &bound, &[]).ok()?;
        key.try_into().ok().map(BackupKey)
    }

    /// Decrypts the root.
    pub(crate) fn open(&self, key: &BackupKey) -> Option<Value> {
        let (nonce, sealed) = self.root.split_at_checked(NONCE)?;
        let (crypto, bound) = (RustCrypto::default(), self.start().into_bytes());
        let root = crypto.aead_decrypt(AeadType::Aes256Gcm, &key.0, sealed, nonce, &bound);
        serde_json::from_slice(&root.ok()?).ok()
    }

    fn parse(text: &str) -> Option<Self> {
        let all = |name: &'static str| text.lines().filter_map(move |line| line.strip_prefix(name));
        let key = |line: &str| {
            let (name, key) = line.split_once(' ')?;
            Some((name.to_owned(), BASE64.decode(key.as_bytes()).ok()?))
        };
        let head = Self {
            user: all("user ").next()?.to_owned(),
            n: all("n ").next()?.parse().ok()?,
            at: all("at ").next()?.parse().ok()?,
            chain: all("chain ").next()?.to_owned(),
            list: all("list ").next()?.to_owned(),
            keys: all("for ").map(key).collect::<Option<_>>()?,
            root: BASE64.decode(all("index ").next()?.as_bytes()).ok()?,
        };
        text.starts_with(&head.start()).then_some(head)
    }

    fn start(&self) -> String {
        format!("rookery backup 1\nuser {}\nn {}\n", self.user, self.n)
    }
}

impl fmt::Display for Head {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}at {}\nchain {}", self.start(), self.at, self.chain)?;
        for (name, key) in &self.keys {
            writeln!(f, "for {name} {}", BASE64.encode(key))?;
        }
        writeln!(f, "index {}\nlist {}", BASE64.encode(&self.root), self.list)
    }
}

impl BackupKey {
    pub(crate) fn generate() -> Self {
        Self(random())
    }
}

impl TryFrom<String> for BackupKey {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let bytes = BASE64.decode(text.as_bytes()).ok().and_then(|bytes| bytes.try_into().ok());
        bytes.map(Self).ok_or("invalid backup key")
    }
}

impl From<BackupKey> for String {
    fn from(key: BackupKey) -> Self {
        BASE64.encode(&key.0)
    }
}

impl fmt::Debug for BackupKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("BackupKey(…)")
    }
}
