//! Message encryption for Web Push (RFC 8291), in one record of `aes128gcm` (RFC 8188).
//!
//! ```text
//! salt (16) | record size (4) | key length (1) | public key (65) | text, 0x02 | tag (16)
//! ```
//!
//! Each push needs a new key pair and a key agreement, which limit the pushes per second. `aws-lc`
//! has assembly code for both, unlike `web_push_native`.

use aws_lc_rs::aead::{AES_128_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use aws_lc_rs::agreement::{ECDH_P256, PrivateKey, UnparsedPublicKey, agree};
use aws_lc_rs::hkdf::{HKDF_SHA256, Salt};

/// Maximum size of a record, in bytes. All push services accept it.
const RECORD_SIZE: u32 = 4_096;
/// Padding delimiter of the last record.
const LAST_RECORD: u8 = 2;

/// Encrypts a text for a browser, whose public key is an uncompressed point.
pub(super) fn encrypt(text: &[u8], browser: &[u8], auth: &[u8]) -> Option<Vec<u8>> {
    let private = PrivateKey::generate(&ECDH_P256).ok()?;
    let public = private.compute_public_key().ok()?;
    let public = public.as_ref();
    let mix =
        |shared: &[u8]| derive(auth, shared, &[b"WebPush: info\0", browser, public]).ok_or(());
    let secret = agree(&private, UnparsedPublicKey::new(&ECDH_P256, browser), (), mix).ok()?;

    let mut salt = [0; 16];
    aws_lc_rs::rand::fill(&mut salt).ok()?;
    let key = derive(&salt, &secret, &[b"Content-Encoding: aes128gcm\0"])?;
    let key = LessSafeKey::new(UnboundKey::new(&AES_128_GCM, &key[..AES_128_GCM.key_len()]).ok()?);
    let nonce = derive(&salt, &secret, &[b"Content-Encoding: nonce\0"])?;
    let nonce = Nonce::try_assume_unique_for_key(&nonce[..NONCE_LEN]).ok()?;
    let mut record = [text, &[LAST_RECORD]].concat();
    key.seal_in_place_append_tag(nonce, Aad::empty(), &mut record).ok()?;

    let key_length = [u8::try_from(public.len()).ok()?];
    Some([&salt[..], &RECORD_SIZE.to_be_bytes(), &key_length, public, &record].concat())
}

/// HKDF-SHA256. A shorter key is a prefix of the result.
fn derive(salt: &[u8], secret: &[u8], info: &[&[u8]]) -> Option<[u8; 32]> {
    let mut bytes = [0; 32];
    let prk = Salt::new(HKDF_SHA256, salt).extract(secret);
    prk.expand(info, HKDF_SHA256).ok()?.fill(&mut bytes).ok()?;
    Some(bytes)
}
