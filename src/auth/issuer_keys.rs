//! Issuer keys: public keys of a token issuer, from a PEM file or a JWK set (RFC 7517).

use std::path::{Path, PathBuf};

use jsonwebtoken::jwk::{
    AlgorithmParameters, EllipticCurve, Jwk, KeyAlgorithm, KeyOperations, PublicKeyUse,
};
use jsonwebtoken::{Algorithm, DecodingKey};
use serde::Deserialize;
use serde_json::Value;

/// Maximum size of the keys of an issuer, in bytes.
pub(super) const BYTES_MAX: usize = 1 << 20;
/// Maximum number of keys. Each may be tried for a token without a key id.
const KEYS_MAX: usize = 32;
/// Minimum length of an RSA modulus, in base64url characters: 2048 bits (RFC 7518, section 3.3).
const MODULUS_CHARACTERS_MIN: usize = 342;

/// Format of a key file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    /// One public key in PEM.
    Pem,
    /// A JWK set.
    Jwks,
}

/// Reason why a key file was refused.
#[derive(Debug, thiserror::Error)]
pub enum KeysRefused {
    /// The file or address cannot be read.
    #[error("auth.issuer: {}: cannot read the keys: {source}", path.display())]
    Unreadable {
        /// File or address.
        path: PathBuf,
        /// Error of the operating system or of the request.
        source: std::io::Error,
    },
    /// The content has no usable keys.
    #[error("auth.issuer: {}: {what}", path.display())]
    Malformed {
        /// File or address.
        path: PathBuf,
        /// Reason and allowed content.
        what: String,
    },
}

/// One public key.
pub(super) struct Key {
    kid: Option<String>,
    /// Signature algorithms that the key may be used with. Never empty, never an HMAC algorithm.
    algorithms: Vec<Algorithm>,
    /// Key in the format of the JWT library.
    pub(super) key: DecodingKey,
}

/// The usable keys of an issuer.
#[derive(Default)]
pub(super) struct Keys(Vec<Key>);

/// A JWK set. Its keys are parsed one by one, so that a key of an unknown type does not affect the
/// others.
#[derive(Deserialize)]
struct Set {
    keys: Vec<Value>,
}

/// Reads a key file.
pub(super) fn read(path: &Path) -> Result<Vec<u8>, KeysRefused> {
    let unreadable = |source| KeysRefused::Unreadable { path: path.to_owned(), source };
    let length = std::fs::metadata(path).map_err(unreadable)?.len();
    if length > BYTES_MAX as u64 {
        let what = format!("the key file must have at most {BYTES_MAX} bytes, not {length}");
        return Err(KeysRefused::Malformed { path: path.to_owned(), what });
    }
    std::fs::read(path).map_err(unreadable)
}

impl Keys {
    /// Parses the content of a key file. `path` is for error messages.
    pub(super) fn parse(form: Form, path: &Path, bytes: &[u8]) -> Result<Self, KeysRefused> {
        let parsed = match form {
            Form::Pem => pem(bytes).map(|key| vec![key]),
            Form::Jwks => set(bytes),
        };
        let malformed = |what| KeysRefused::Malformed { path: path.to_owned(), what };
        parsed.map(Self).map_err(malformed)
    }

    /// Returns the keys that fit the algorithm and, if both have one, the key id of a token.
    pub(super) fn of(&self, algorithm: Algorithm, kid: Option<&str>) -> impl Iterator<Item = &Key> {
        self.0.iter().filter(move |key| {
            let other = matches!((kid, &key.kid), (Some(asked), Some(has)) if asked != has);
            key.algorithms.contains(&algorithm) && !other
        })
    }

    /// Returns whether there are no keys, as before the first answer of a server.
    pub(super) const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the key ids; `-` for a key without one.
    pub(super) fn names(&self) -> Vec<&str> {
        self.0.iter().map(|key| key.kid.as_deref().unwrap_or("-")).collect()
    }
}

fn pem(bytes: &[u8]) -> Result<Key, String> {
    let text = String::from_utf8_lossy(bytes);
    if text.contains("PRIVATE KEY-----") {
        return Err(
            "contains a private key; use the public key and keep the private one at the issuer"
                .into(),
        );
    }
    if !text.contains("-----BEGIN PUBLIC KEY-----") && !text.contains("-----BEGIN RSA PUBLIC KEY") {
        return Err("is not a PEM file with `-----BEGIN PUBLIC KEY-----`".into());
    }
    let key = DecodingKey::from_rsa_pem(bytes)
        .or_else(|_| DecodingKey::from_ec_pem(bytes))
        .or_else(|_| DecodingKey::from_ed_pem(bytes))
        .map_err(|_| "is not a valid public key for RSA, P-256 or Ed25519".to_owned())?;
    let jwk = Jwk::from_decoding_key(&key, None);
    let jwk = jwk.map_err(|_| "is not a valid public key for RSA, P-256 or Ed25519".to_owned())?;
    usable(&jwk).map_err(str::to_owned)
}

fn set(bytes: &[u8]) -> Result<Vec<Key>, String> {
    let set: Set = serde_json::from_slice(bytes)
        .map_err(|error| format!("is not a JWK set, {{\"keys\": […]}}: {error}"))?;
    let (mut keys, mut useless) = (Vec::new(), Vec::new());
    for value in set.keys {
        if value.get("kty").is_some_and(|kty| kty != "oct") && value.get("d").is_some() {
            return Err("contains a private key; use the public keys and keep the private ones at the issuer".into());
        }
        let jwk = serde_json::from_value::<Jwk>(value).map_err(|_| "has an unknown type");
        match jwk.and_then(|jwk| usable(&jwk)) {
            Ok(key) => keys.push(key),
            // RFC 7517, section 5: keys that are not understood are ignored.
            Err(why) => useless.push(why),
        }
    }
    if keys.is_empty() {
        return Err(match useless.first() {
            Some(why) => format!("has no usable key: the first one {why}"),
            None => "has no keys".to_owned(),
        });
    }
    if keys.len() > KEYS_MAX {
        return Err(format!("must have at most {KEYS_MAX} keys, not {}", keys.len()));
    }
    Ok(keys)
}

/// Converts a JWK to a key. Returns the reason if the JWK cannot verify tokens.
fn usable(jwk: &Jwk) -> Result<Key, &'static str> {
    let common = &jwk.common;
    let signs = matches!(common.public_key_use, None | Some(PublicKeyUse::Signature));
    let verifies =
        common.key_operations.as_ref().is_none_or(|all| all.contains(&KeyOperations::Verify));
    if !signs || !verifies {
        return Err("is not for verifying signatures");
    }
    let (mut algorithms, length) = match &jwk.algorithm {
        AlgorithmParameters::RSA(rsa) if rsa.n.len() < MODULUS_CHARACTERS_MIN => {
            return Err("is an RSA key with less than 2048 bits");
        }
        AlgorithmParameters::RSA(_) => (vec![Algorithm::RS256, Algorithm::PS256], None),
        AlgorithmParameters::EllipticCurve(ec) if ec.curve == EllipticCurve::P256 => {
            (vec![Algorithm::ES256], Some(65))
        }
        AlgorithmParameters::OctetKeyPair(ed) if ed.curve == EllipticCurve::Ed25519 => {
            (vec![Algorithm::EdDSA], Some(32))
        }
        AlgorithmParameters::EllipticCurve(_) | AlgorithmParameters::OctetKeyPair(_) => {
            return Err("uses another curve than P-256 or Ed25519");
        }
        AlgorithmParameters::OctetKey(_) => return Err("is a shared secret, not a public key"),
        _ => return Err("has an unknown type"),
    };
    if let Some(only) = common.key_algorithm {
        algorithms.retain(|algorithm| KeyAlgorithm::from(*algorithm) == only);
    }
    if algorithms.is_empty() {
        return Err("is for another algorithm than RS256, PS256, ES256 or EdDSA");
    }
    let key = DecodingKey::from_jwk(jwk).map_err(|_| "is damaged")?;
    if length.is_some() && key.try_get_as_bytes().ok().map(<[u8]>::len) != length {
        return Err("is damaged");
    }
    Ok(Key { kid: common.key_id.clone(), algorithms, key })
}
