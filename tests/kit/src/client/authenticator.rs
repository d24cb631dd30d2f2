//! Authenticator: a browser with one passkey, which answers challenges as WebAuthn describes.

use aws_lc_rs::digest::{SHA256, digest};
use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use serde_json::{Value, json};

/// Flags of the authenticator data.
pub const PRESENT: u8 = 0x01;
const VERIFIED: u8 = 0x04;
const HAS_KEY: u8 = 0x40;
const HAS_EXTENSIONS: u8 = 0x80;
/// CBOR of the extensions that a security key reports.
const EXTENSIONS: &[u8] = b"\xa3\x6bcredProtect\x02\x6bhmac-secret\xf5\x6ehmac-secret-mc\x41x";
/// CBOR of the secret in an answer with PIN protocol 1.
const SECRET: &[u8] = b"\xa1\x6bhmac-secret\x58\x20thirty-two bytes of cipher text.";
/// CBOR of an Ed25519 key (RFC 9053), up to its 32 bytes.
const KEY_START: &[u8] = b"\xa4\x01\x01\x03\x27\x20\x06\x21\x58\x20";
/// CBOR of an attestation object with a statement that nobody can verify, up to the length of its data.
const OBJECT_START: &[u8] = b"\xa3\x63fmt\x66packed\x67attStmt\xa1\x63x5c\x81\x41x\x68authData\x58";

#[derive(Clone)]
pub struct Authenticator {
    pub id: [u8; 16],
    pub seed: u8,
    pub origin: &'static str,
    pub domain: &'static str,
    pub flags: u8,
    pub user_handle: Value,
}

impl Authenticator {
    /// Creates a passkey, with an odd seed like a security key. Returns the field `passkey`, too.
    pub fn create(seed: u8, challenge: &Value) -> (Self, Value) {
        let new = Self {
            id: [seed; 16],
            seed,
            origin: "https://localhost",
            domain: "localhost",
            flags: PRESENT | VERIFIED,
            user_handle: challenge["user_handle"].clone(),
        };
        let (model, id_length, key) = ([0; 16], [0, 16], new.key());
        let key = key.public_key().as_ref();
        let (flag, extensions) =
            if seed % 2 == 1 { (HAS_EXTENSIONS, EXTENSIONS) } else { (0, &[][..]) };
        let data = [
            &new.data(HAS_KEY | flag)[..],
            &model,
            &id_length,
            &new.id,
            KEY_START,
            key,
            extensions,
        ]
        .concat();
        let object = [OBJECT_START, &[u8::try_from(data.len()).unwrap()], &data].concat();
        let passkey = json!({
            "state": challenge["state"],
            "client_data": BASE64.encode(new.client_data("webauthn.create", challenge)),
            "attestation": BASE64.encode(object),
        });
        (new, passkey)
    }

    pub fn id(&self) -> String {
        BASE64.encode(self.id)
    }

    /// Answers a challenge for a login.
    pub fn sign(&self, challenge: &Value) -> Value {
        let is_security_key = self.seed % 2 == 1;
        let data = if is_security_key {
            [&self.data(HAS_EXTENSIONS), SECRET].concat()
        } else {
            self.data(0)
        };
        let client_data = self.client_data("webauthn.get", challenge);
        let signed = [&data[..], digest(&SHA256, client_data.as_bytes()).as_ref()].concat();
        json!({
            "state": challenge["state"],
            "id": self.id(),
            "client_data": BASE64.encode(client_data),
            "authenticator_data": BASE64.encode(data),
            "signature": BASE64.encode(self.key().sign(&signed)),
            "user_handle": self.user_handle,
        })
    }

    fn key(&self) -> Ed25519KeyPair {
        Ed25519KeyPair::from_seed_unchecked(&[self.seed; 32]).unwrap()
    }

    fn data(&self, flags: u8) -> Vec<u8> {
        [digest(&SHA256, self.domain.as_bytes()).as_ref(), &[self.flags | flags], &[0; 4]].concat()
    }

    fn client_data(&self, kind: &str, challenge: &Value) -> String {
        json!({"type": kind, "challenge": challenge["challenge"], "origin": self.origin})
            .to_string()
    }
}
