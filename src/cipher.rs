//! Cipher: authenticated encryption of named pieces of data, by AES-256-GCM of the library `aws-lc`.
//!
//! ```text
//! piece    random nonce, 12 bytes | ciphertext | tag, 16 bytes
//! ```
//! The name is the associated data, so no piece can stand for another one. The keys come from the
//! secret by HKDF-SHA-256, with the salt `rookery` and the purpose as context.

use aws_lc_rs::aead::{AES_256_GCM, Aad, NONCE_LEN, Nonce, RandomizedNonceKey};
use aws_lc_rs::{hkdf, hmac};

/// Bytes by which a sealed piece is longer than its content.
pub const OVERHEAD: usize = NONCE_LEN + 16;

/// Keys for one purpose.
pub struct Cipher {
    pieces: RandomizedNonceKey,
    names: hmac::Key,
}

impl Cipher {
    /// Derives the keys. The secret must be random: a password would need a slow hash.
    #[must_use]
    pub fn new(secret: &[u8], purpose: &str) -> Self {
        let source = hkdf::Salt::new(hkdf::HKDF_SHA256, b"rookery").extract(secret);
        let derive = |part: &str| {
            let (context, mut key) = ([purpose.as_bytes(), part.as_bytes()], [0; 32]);
            let derived = source.expand(&context, &AES_256_GCM).and_then(|it| it.fill(&mut key));
            derived.expect("HKDF gives 32 bytes");
            key
        };
        let pieces = RandomizedNonceKey::new(&AES_256_GCM, &derive(" pieces"));
        let names = hmac::Key::new(hmac::HMAC_SHA256, &derive(" names"));
        Self { pieces: pieces.expect("the key has 32 bytes"), names }
    }

    /// Encrypts a piece.
    #[must_use]
    pub fn seal(&self, name: &str, content: &[u8]) -> Vec<u8> {
        let mut piece = Vec::with_capacity(content.len() + OVERHEAD);
        piece.resize(NONCE_LEN, 0);
        piece.extend_from_slice(content);
        let sealed =
            self.pieces.seal_in_place_separate_tag(Aad::from(name), &mut piece[NONCE_LEN..]);
        let (nonce, tag) = sealed.expect("a piece in memory is below the limit of GCM");
        piece[..NONCE_LEN].copy_from_slice(nonce.as_ref());
        piece.extend_from_slice(tag.as_ref());
        piece
    }

    /// Decrypts a piece. Returns `None` for another key, another name, or changed bytes.
    #[must_use]
    pub fn open(&self, name: &str, piece: &[u8]) -> Option<Vec<u8>> {
        let (nonce, sealed) = piece.split_first_chunk::<NONCE_LEN>()?;
        let (nonce, mut content) = (Nonce::assume_unique_for_key(*nonce), sealed.to_vec());
        let length = self.pieces.open_in_place(nonce, Aad::from(name), &mut content).ok()?.len();
        content.truncate(length);
        Some(content)
    }

    /// Returns 32 hexadecimal digits that stand for a text, and do not reveal it.
    #[must_use]
    pub fn pseudonym(&self, text: &[u8]) -> String {
        data_encoding::HEXLOWER.encode(&hmac::sign(&self.names, text).as_ref()[..16])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_piece_opens_only_unchanged_and_with_its_key_purpose_and_name() {
        let cipher = Cipher::new(b"secret", "test");
        let piece = cipher.seal("a", b"text");
        assert_eq!(piece.len(), 4 + OVERHEAD);
        assert_ne!(piece, cipher.seal("a", b"text"));
        assert_eq!(cipher.open("a", &piece).unwrap(), b"text");
        assert_eq!(cipher.open("b", &piece), None);
        assert_eq!(Cipher::new(b"other", "test").open("a", &piece), None);
        assert_eq!(Cipher::new(b"secret", "other").open("a", &piece), None);
        for bit in 0..piece.len() * 8 {
            let mut changed = piece.clone();
            changed[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(cipher.open("a", &changed), None);
            assert_eq!(cipher.open("a", &piece[..bit / 8]), None);
        }
    }
}
