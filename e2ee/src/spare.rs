//! Spare keys: entries of a device chain whose private keys come from a recovery code.
//!
//! Never     stores a code or a private key. Devices keep only the public record.

use std::fmt;
use std::str::FromStr;

use data_encoding::{BASE64, HEXLOWER};
use openmls_rust_crypto::RustCrypto;
use openmls_traits::crypto::OpenMlsCrypto;
use openmls_traits::types::HashType;

use crate::chain::{Chain, SPARE_PREFIX, Signed};
use crate::keys::{DeviceKey, random, sha256};

/// Crockford's Base32.
const ALPHABET: &[u8; 32] = b"0123456789ABCDEFGHJKMNPQRSTVWXYZ";
/// Number of characters in a code.
const LENGTH: usize = 28;

/// Recovery code: 16 random bytes, 2 zero bits and 10 bits of a checksum, in 28 characters.
#[derive(Clone, PartialEq, Eq)]
pub struct RecoveryCode([u8; 16]);

/// Error in a typed recovery code.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum CodeError {
    /// The text has this number of letters and digits.
    #[error("a recovery code has {LENGTH} letters and digits, and this one has {0}: type it again")]
    Length(usize),
    /// The checksum is wrong.
    #[error("the recovery code has a typing error: compare it character by character")]
    Mistyped,
    /// The code is no spare key of the user.
    #[error("this recovery code was removed, or is for another account: check the user name")]
    Unknown,
    /// The code opens only replaced backups.
    #[error("this recovery code was removed: it opens your backup after this device is approved")]
    Removed,
    /// The code belongs to an earlier chain, and another device has begun the present one.
    #[error("another device has begun anew: enter this code there, or begin anew on a new device")]
    Replaced,
}

/// Private keys of a spare key.
pub(crate) struct SpareSecret {
    pub(crate) name: String,
    pub(crate) sign: DeviceKey,
    /// X25519 key that opens the backup.
    pub(crate) open: [u8; 32],
}

/// Checked public record of a spare key:
///
/// ```text
/// rookery spare 1
/// user bob
/// name .spare-a7ac3627
/// kind code
/// open x25519:HswU…
/// sign .spare-a7ac3627 76Uy…
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Spare {
    /// Name in the device chain.
    pub name: String,
    /// `code` or `passkey`.
    pub kind: String,
    /// Signed text.
    pub record: String,
    /// Public X25519 key.
    pub(crate) open: [u8; 32],
}

impl RecoveryCode {
    /// Creates a random code.
    #[must_use]
    pub fn generate() -> Self {
        Self(random())
    }

    /// Returns the signature for `POST /v1/recover`.
    #[must_use]
    pub fn sign_challenge(&self, user: &str, device: &str, challenge: &str) -> String {
        let text =
            format!("rookery recover 1\nuser {user}\ndevice {device}\nchallenge {challenge}\n");
        self.secret(user).sign.sign(&text)
    }

    pub(crate) fn secret(&self, user: &str) -> SpareSecret {
        let (crypto, hash) = (RustCrypto::default(), HashType::Sha2_256);
        let salt = format!("rookery recovery 1\n{user}");
        let derive = |info: &[u8]| -> Option<[u8; 32]> {
            let key = crypto.hkdf_extract(hash, salt.as_bytes(), &self.0).ok()?;
            crypto.hkdf_expand(hash, key.as_slice(), info, 32).ok()?.as_slice().try_into().ok()
        };
        let (sign, open) = derive(b"sign").zip(derive(b"open")).expect("HKDF-SHA256 is supported");
        let sign = DeviceKey::from_seed(&sign);
        let digits = HEXLOWER.encode(&sha256(sign.pair().public())[..4]);
        SpareSecret { name: format!("{SPARE_PREFIX}{digits}"), sign, open }
    }

    /// Returns the value of each character.
    fn digits(&self) -> Vec<u8> {
        let hash = sha256(&self.0);
        let seed = (0..128).map(|index| bit(&self.0, index));
        let bits: Vec<u8> = seed.chain([0, 0]).chain((0..10).map(|at| bit(&hash, at))).collect();
        bits.chunks(5).map(number).collect()
    }
}

impl FromStr for RecoveryCode {
    type Err = CodeError;

    /// Reads a typed code, or the text of its QR code. Separators, letter case and characters that
    /// look alike do not matter.
    fn from_str(typed: &str) -> Result<Self, CodeError> {
        let scanned = typed.trim().strip_prefix("rookery-recovery-1 ");
        let typed = scanned.and_then(|rest| rest.split_once(' ')).map_or(typed, |(_, code)| code);
        let characters = typed.chars().filter(|c| c.is_alphanumeric() || *c == '|');
        let digits: Vec<_> = characters.flat_map(char::to_uppercase).map(digit).collect();
        if digits.len() != LENGTH {
            return Err(CodeError::Length(digits.len()));
        }
        let digits: Option<Vec<u8>> = digits.into_iter().collect();
        let digits = digits.ok_or(CodeError::Mistyped)?;
        let bits: Vec<u8> = (0..128).map(|at| bit(&[digits[at / 5]], 3 + at % 5)).collect();
        let code = Self(std::array::from_fn(|index| number(&bits[8 * index..][..8])));
        if code.digits() == digits { Ok(code) } else { Err(CodeError::Mistyped) }
    }
}

impl fmt::Display for RecoveryCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let character = |digit: &u8| char::from(ALPHABET[usize::from(*digit)]);
        let block = |digits: &[u8]| digits.iter().map(character).collect::<String>();
        f.write_str(&self.digits().chunks(4).map(block).collect::<Vec<_>>().join(" "))
    }
}

impl fmt::Debug for RecoveryCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("RecoveryCode(…)")
    }
}

impl SpareSecret {
    pub(crate) fn record(&self, user: &str) -> String {
        let public = x25519_dalek::x25519(self.open, x25519_dalek::X25519_BASEPOINT_BYTES);
        let (name, open) = (&self.name, BASE64.encode(&public));
        let text =
            format!("rookery spare 1\nuser {user}\nname {name}\nkind code\nopen x25519:{open}\n");
        Signed::write(&text, name, &self.sign)
    }
}

impl Spare {
    /// Reads a record. `None` unless an active spare key of the chain has signed it for itself.
    pub(crate) fn check(record: &str, user: &str, chain: &Chain) -> Option<Self> {
        let signed = Signed::parse(record)?;
        let listed = chain.spares().find(|listed| listed.device == signed.signer)?;
        let start = format!("rookery spare 1\nuser {user}\nname {}\nkind ", listed.device);
        let (kind, rest) = signed.text.strip_prefix(&start)?.split_once("\nopen x25519:")?;
        let open = BASE64.decode(rest.lines().next()?.as_bytes()).ok()?.try_into().ok()?;
        let is_valid = kind.bytes().all(|b| b.is_ascii_lowercase()) && signed.is_by(&listed.key);
        let (kind, record) = (kind.to_owned(), record.to_owned());
        is_valid.then_some(Self { name: signed.signer, kind, record, open })
    }
}

/// Returns the value of a capital letter or digit, also in full width, Cyrillic or Greek.
fn digit(typed: char) -> Option<u8> {
    const ALIKE: (&str, &str) =
        ("OIL|UАВСЕНІКМОРТХУЗΑΒΕΖΗΙΚΜΝΟΡΤΥΧ", "0111VABCEH1KM0PTXY3ABEZH1KMN0PTYX");
    let narrow = match typed {
        '０'..='Ｚ' => char::from_u32(u32::from(typed) - 0xFEE0)?,
        _ => typed,
    };
    let alike = ALIKE.0.chars().zip(ALIKE.1.chars()).find(|(other, _)| *other == narrow);
    let meant = alike.map_or(narrow, |(_, meant)| meant);
    ALPHABET.iter().position(|known| char::from(*known) == meant)?.try_into().ok()
}

fn bit(bytes: &[u8], index: usize) -> u8 {
    (bytes[index / 8] >> (7 - index % 8)) & 1
}

fn number(bits: &[u8]) -> u8 {
    bits.iter().fold(0, |number, bit| (number << 1) | bit)
}
