//! Keys: signature key of a device, signatures and hashes.

use data_encoding::BASE64;
use openmls_basic_credential::SignatureKeyPair;
use openmls_rust_crypto::RustCrypto;
use openmls_traits::crypto::OpenMlsCrypto;
use openmls_traits::random::OpenMlsRand;
use openmls_traits::signatures::Signer;
use openmls_traits::types::{HashType, SignatureScheme};
use serde::{Deserialize, Serialize};

/// Public Ed25519 key of a device. Stored as Base64.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct PublicKey(Vec<u8>);

impl TryFrom<String> for PublicKey {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        Self::parse(&text).ok_or("invalid Ed25519 key")
    }
}

impl From<PublicKey> for String {
    fn from(key: PublicKey) -> Self {
        key.to_string()
    }
}

impl PublicKey {
    /// Length of an Ed25519 key.
    const BYTES: usize = 32;

    /// Reads a key from Base64. `None` if it has another length.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let bytes = BASE64.decode(text.as_bytes()).ok()?;
        (bytes.len() == Self::BYTES).then_some(Self(bytes))
    }

    pub(crate) fn from_bytes(bytes: &[u8]) -> Self {
        Self(bytes.to_vec())
    }

    pub(crate) fn verifies(&self, text: &[u8], signature: &[u8]) -> bool {
        let scheme = SignatureScheme::ED25519;
        RustCrypto::default().verify_signature(scheme, text, &self.0, signature).is_ok()
    }
}

impl std::fmt::Display for PublicKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&BASE64.encode(&self.0))
    }
}

/// Key pair of this device. It signs device chains and all MLS messages.
#[derive(Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct DeviceKey(SignatureKeyPair);

impl DeviceKey {
    pub(crate) fn generate() -> Self {
        // Invariant: the cryptography library supports Ed25519, and the system has random numbers.
        let pair = SignatureKeyPair::new(SignatureScheme::ED25519).expect("Ed25519 is supported");
        Self(pair)
    }

    pub(crate) fn from_seed(seed: &[u8; 32]) -> Self {
        let public = ed25519_dalek::SigningKey::from_bytes(seed).verifying_key().to_bytes();
        Self(SignatureKeyPair::from_raw(SignatureScheme::ED25519, seed.to_vec(), public.to_vec()))
    }

    pub(crate) fn public(&self) -> PublicKey {
        PublicKey(self.0.to_public_vec())
    }

    /// Returns a signature in Base64.
    pub(crate) fn sign(&self, text: &str) -> String {
        // Invariant: the key has the type and length that `generate` gave it.
        BASE64.encode(&self.0.sign(text.as_bytes()).expect("the device key is an Ed25519 key"))
    }

    pub(crate) fn pair(&self) -> &SignatureKeyPair {
        &self.0
    }
}

pub(crate) fn random<const N: usize>() -> [u8; N] {
    RustCrypto::default().random_array().expect("the system has random numbers")
}

pub(crate) fn sha256(bytes: &[u8]) -> Vec<u8> {
    hash(HashType::Sha2_256, bytes)
}

pub(crate) fn sha512(bytes: &[u8]) -> Vec<u8> {
    hash(HashType::Sha2_512, bytes)
}

pub(crate) fn hmac_sha256(key: &[u8], text: &[u8]) -> Vec<u8> {
    let code = RustCrypto::default().hmac(HashType::Sha2_256, key, text);
    code.expect("HMAC takes keys of any length").as_slice().to_vec()
}

fn hash(kind: HashType, bytes: &[u8]) -> Vec<u8> {
    RustCrypto::default().hash(kind, bytes).expect("SHA-2 is supported")
}
