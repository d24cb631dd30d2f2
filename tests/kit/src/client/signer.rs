//! Signer: a token issuer for tests.

use aws_lc_rs::encoding::{AsDer, Pkcs8V1Der, PublicKeyX509Der};
use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::rsa::{KeyPair as RsaKeyPair, KeySize};
use aws_lc_rs::signature::{
    ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, Ed25519KeyPair, KeyPair,
};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use jsonwebtoken::jwk::Jwk;
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use serde_json::{Value, json};

/// A private key with its key id.
pub struct Signer {
    kid: String,
    algorithm: Algorithm,
    key: EncodingKey,
    public: Vec<u8>,
}

impl Signer {
    /// Generates a key for an algorithm.
    pub fn new(kid: &str, algorithm: Algorithm) -> Self {
        let rng = SystemRandom::new();
        let der = |public: PublicKeyX509Der<'_>| public.as_ref().to_vec();
        let (key, public) = match algorithm {
            Algorithm::ES256 => {
                let kind = &ECDSA_P256_SHA256_FIXED_SIGNING;
                let document = EcdsaKeyPair::generate_pkcs8(kind, &rng).unwrap();
                let pair = EcdsaKeyPair::from_pkcs8(kind, document.as_ref()).unwrap();
                let public = der(pair.public_key().as_der().unwrap());
                (EncodingKey::from_ec_der(document.as_ref()), public)
            }
            Algorithm::EdDSA => {
                let document = Ed25519KeyPair::generate_pkcs8v1(&rng).unwrap();
                let pair = Ed25519KeyPair::from_pkcs8(document.as_ref()).unwrap();
                let public = der(pair.public_key().as_der().unwrap());
                (EncodingKey::from_ed_der(document.as_ref()), public)
            }
            _ => {
                let pair = RsaKeyPair::generate(KeySize::Rsa2048).unwrap();
                let document: Pkcs8V1Der<'_> = pair.as_der().unwrap();
                // The PKCS#1 key begins after the 26 bytes of the PKCS#8 header.
                let key = EncodingKey::from_rsa_der(&document.as_ref()[26..]);
                (key, der(pair.public_key().as_der().unwrap()))
            }
        };
        Self { kid: kid.to_owned(), algorithm, key, public }
    }

    /// Returns the public key as a JWK with its key id.
    pub fn jwk(&self) -> Value {
        let jwk = Jwk::from_encoding_key(&self.key, self.algorithm).unwrap();
        let mut jwk = serde_json::to_value(jwk).unwrap();
        jwk["kid"] = json!(self.kid);
        jwk
    }

    /// Returns the public key in PEM.
    pub fn pem(&self) -> String {
        let text = STANDARD.encode(&self.public);
        format!("-----BEGIN PUBLIC KEY-----\n{text}\n-----END PUBLIC KEY-----\n")
    }

    /// Signs a token with these claims. Its header names the key.
    pub fn sign(&self, claims: &Value) -> String {
        let mut header = Header::new(self.algorithm);
        header.kid = Some(self.kid.clone());
        self.sign_as(&header, claims)
    }

    /// Signs a token with any header, also a wrong one.
    pub fn sign_as(&self, header: &Header, claims: &Value) -> String {
        jsonwebtoken::encode(header, claims, &self.key).unwrap()
    }
}

/// Returns the public keys as a JWK set.
pub fn jwks(signers: &[&Signer]) -> String {
    json!({"keys": signers.iter().map(|signer| signer.jwk()).collect::<Vec<_>>()}).to_string()
}
