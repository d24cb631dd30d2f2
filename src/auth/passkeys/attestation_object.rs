//! Attestation object: finds the public key of a passkey (WebAuthn, section 6.5).
//!
//! The statement is ignored, because the cluster trusts no maker of authenticators more than another.

use std::ops::RangeInclusive;

use ciborium::Value;
use passki::StoredPasskey;

/// Bytes before the length of the credential id: hash of the domain, flags, counter and model.
const HEADER_BYTES: usize = 53;
/// Permitted length of a credential id, in bytes.
const ID_BYTES: RangeInclusive<usize> = 16..=1_023;
/// Label of the algorithm in a COSE key.
const ALGORITHM: i8 = 3;
/// COSE ids of EdDSA, ES256, ES384 and RS256.
const ALGORITHMS: [i32; 4] = [-8, -7, -35, -257];

/// Parts of an attestation object.
pub(super) struct AttestationObject {
    authenticator_data: Vec<u8>,
    /// Credential id and public key. The counter is 0, so the library accepts any later one.
    pub(super) key: StoredPasskey,
}

impl AttestationObject {
    pub(super) fn parse(bytes: &[u8]) -> Result<Self, &'static str> {
        let data = field(bytes, &"authData".into()).and_then(|data| data.into_bytes().ok());
        let authenticator_data = data.ok_or("`attestation` is no attestation object")?;
        let key = key_in(&authenticator_data).ok_or("`attestation` has no supported public key")?;
        Ok(Self { authenticator_data, key })
    }

    /// Returns the object in the format `none`.
    pub(super) fn without_statement(&self) -> Vec<u8> {
        let object = Value::Map(vec![
            ("fmt".into(), "none".into()),
            ("attStmt".into(), Value::Map(Vec::new())),
            ("authData".into(), Value::Bytes(self.authenticator_data.clone())),
        ]);
        let mut bytes = Vec::new();
        ciborium::into_writer(&object, &mut bytes).expect("a vector takes all bytes");
        bytes
    }
}

fn key_in(authenticator_data: &[u8]) -> Option<StoredPasskey> {
    let (length, rest) = authenticator_data.get(HEADER_BYTES..)?.split_first_chunk()?;
    let (id, rest) = rest.split_at_checked(u16::from_be_bytes(*length).into())?;
    let mut extensions = rest;
    let _key: Value = ciborium::from_reader(&mut extensions).ok()?;
    let mut key = StoredPasskey::default();
    (key.credential_id, key.public_key) = (id.into(), rest.strip_suffix(extensions)?.into());
    key.algorithm = field(&key.public_key, &ALGORITHM.into())?.as_integer()?.try_into().ok()?;
    (ID_BYTES.contains(&id.len()) && ALGORITHMS.contains(&key.algorithm)).then_some(key)
}

/// Returns a value of a map in CBOR.
fn field(map: &[u8], name: &Value) -> Option<Value> {
    let map = ciborium::from_reader::<Value, _>(map).ok()?.into_map().ok()?;
    map.into_iter().find(|(key, _)| key == name).map(|(_, value)| value)
}
