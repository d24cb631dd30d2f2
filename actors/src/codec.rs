//! Binary codec: size-limited decoding of untrusted bytes, with versions and checksums.
//!
//! ```text
//! sealed value:   version u8 | crc32 of the rest, u32 LE | bincode (varint) of the value
//! ```

use std::cell::Cell;
use std::fmt;

use serde::{Deserialize, Serialize, de::DeserializeOwned};

/// Maximum memory that one decoded value may allocate, in bytes. Far above any valid packet or
/// stored value.
pub(crate) const DECODED_BYTES_MAX: usize = 8 * 1024 * 1024;

/// Maximum memory that decoding a shard's head or a log entry may allocate, in bytes. Both may be
/// very long. Only this cluster writes them, and their parts carry checksums.
const DECODED_WHOLE_BYTES_MAX: usize = 512 * 1024 * 1024;

const HEAD: usize = 5;
/// Maximum size of the buffer that each thread keeps for encoding. Reusing it avoids growing a new
/// vector step by step.
const SCRATCH_BYTES_MAX: usize = 256 * 1024;

thread_local! {
    static SCRATCH: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}

/// Reason for which bytes were refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BadBytes {
    /// The input is too short for a version and a checksum.
    #[error("too short: {0} bytes")]
    Short(usize),
    /// The format version is not supported. If it is newer than `newest`, upgrade this node.
    #[error("unsupported format version {found}; this program reads versions up to {newest}")]
    Version {
        /// Version in the bytes.
        found: u8,
        /// Newest version that this program reads.
        newest: u8,
    },
    /// The bytes are damaged.
    #[error("checksum mismatch")]
    Checksum,
    /// The bytes do not encode a value of this type.
    #[error("malformed value")]
    Malformed,
    /// The file with the bytes is missing.
    #[error("its file is missing")]
    Gone,
    /// A newer program wrote the bytes. They are not damaged.
    #[error(transparent)]
    Newer(#[from] UnknownLevel),
}

/// Version of a program.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Version(pub [u8; 3]);

impl Version {
    /// Version of this program.
    pub const CURRENT: Self = Self([
        number(env!("CARGO_PKG_VERSION_MAJOR")),
        number(env!("CARGO_PKG_VERSION_MINOR")),
        number(env!("CARGO_PKG_VERSION_PATCH")),
    ]);
}

const fn number(text: &str) -> u8 {
    match u8::from_str_radix(text, 10) {
        Ok(number) => number,
        Err(_) => u8::MAX,
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self([major, minor, patch]) = self;
        write!(f, "{major}.{minor}.{patch}")
    }
}

/// Data with a level that this program does not know. The data is not damaged: install the newer
/// program.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "the data has level {found}, but this program knows levels up to {newest}: install version \
     {version} or newer"
)]
pub struct UnknownLevel {
    /// Level of the data.
    pub found: u8,
    /// Newest level that this program knows.
    pub newest: u8,
    /// Version of the program that wrote the data.
    pub version: Version,
}

/// Writer that appends to a vector. Faster than `std::io::Write` for many small fields.
struct VecWriter<'a>(&'a mut Vec<u8>);

impl bincode::enc::write::Writer for VecWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> Result<(), bincode::error::EncodeError> {
        self.0.extend_from_slice(bytes);
        Ok(())
    }
}

fn config() -> impl bincode::config::Config {
    bincode::config::standard().with_limit::<DECODED_BYTES_MAX>()
}

/// Encodes a value without version and checksum, for use inside a sealed value.
pub fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    encode_after(&[], value)
}

/// Encodes a value like `encode`, with `prefix` in front of it.
pub(crate) fn encode_after<T: Serialize>(prefix: &[u8], value: &T) -> Vec<u8> {
    collect(|bytes| {
        bytes.extend_from_slice(prefix);
        append(bytes, value);
    })
}

/// Returns the bytes that `write` appends to an empty vector, with one allocation.
pub(crate) fn collect(write: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
    with_scratch(write, <[u8]>::to_vec)
}

/// Returns the XXH3 hash of the bytes that `write` appends to an empty vector. For a few small parts,
/// this costs less than a hash in several steps.
pub(crate) fn hash(write: impl FnOnce(&mut Vec<u8>)) -> u128 {
    with_scratch(write, xxhash_rust::xxh3::xxh3_128)
}

fn with_scratch<T>(write: impl FnOnce(&mut Vec<u8>), read: impl FnOnce(&[u8]) -> T) -> T {
    let mut scratch = SCRATCH.take();
    scratch.clear();
    write(&mut scratch);
    let result = read(&scratch);
    if scratch.capacity() <= SCRATCH_BYTES_MAX {
        SCRATCH.set(scratch);
    }
    result
}

/// Decodes a value written by `encode`. Refuses trailing bytes.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, BadBytes> {
    let (value, rest) = decode_start(bytes)?;
    if rest.is_empty() { Ok(value) } else { Err(BadBytes::Malformed) }
}

/// Decodes a value written by `encode`. Also returns the bytes after it.
pub(crate) fn decode_start<T: DeserializeOwned>(bytes: &[u8]) -> Result<(T, &[u8]), BadBytes> {
    let (value, used) =
        bincode::serde::decode_from_slice(bytes, config()).map_err(|_| BadBytes::Malformed)?;
    Ok((value, bytes.get(used..).unwrap_or_default()))
}

/// Decodes the next value, and advances `bytes`. Returns the default at their end.
pub(crate) fn take_or_default<T: DeserializeOwned + Default>(
    bytes: &mut &[u8],
) -> Result<T, BadBytes> {
    if bytes.is_empty() {
        return Ok(T::default());
    }
    let (value, rest) = decode_start(bytes)?;
    *bytes = rest;
    Ok(value)
}

/// Decodes a value like `decode`, but with the higher size limit for a shard's head and its log.
pub fn decode_whole<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, BadBytes> {
    let config = bincode::config::standard().with_limit::<DECODED_WHOLE_BYTES_MAX>();
    let (value, used) =
        bincode::serde::decode_from_slice(bytes, config).map_err(|_| BadBytes::Malformed)?;
    if used == bytes.len() { Ok(value) } else { Err(BadBytes::Malformed) }
}

/// Encodes a value and appends it to `bytes`.
pub fn append<T: Serialize>(bytes: &mut Vec<u8>, value: &T) {
    bincode::serde::encode_into_writer(value, VecWriter(bytes), bincode::config::standard())
        .expect("types of this crate always encode, and writing to memory cannot fail");
}

/// Decodes all values that `append` has written to `bytes`.
pub(crate) fn decode_all<T: DeserializeOwned>(mut bytes: &[u8]) -> Result<Vec<T>, BadBytes> {
    let mut values = Vec::new();
    while !bytes.is_empty() {
        let (value, used) =
            bincode::serde::decode_from_slice(bytes, config()).map_err(|_| BadBytes::Malformed)?;
        if used == 0 {
            return Err(BadBytes::Malformed);
        }
        values.push(value);
        bytes = &bytes[used..];
    }
    Ok(values)
}

/// Encodes a value with a format version and a checksum in front.
pub fn seal<T: Serialize>(version: u8, value: &T) -> Vec<u8> {
    let mut bytes = vec![version, 0, 0, 0, 0];
    append(&mut bytes, value);
    let crc = crc32fast::hash(&bytes[HEAD..]);
    bytes[1..HEAD].copy_from_slice(&crc.to_le_bytes());
    bytes
}

/// Decodes a value written by `seal` with exactly this version.
pub fn open<T: DeserializeOwned>(version: u8, bytes: &[u8]) -> Result<T, BadBytes> {
    let (Some((head, body)), Some(&found)) = (bytes.split_at_checked(HEAD), bytes.first()) else {
        return Err(BadBytes::Short(bytes.len()));
    };
    if found != version {
        return Err(BadBytes::Version { found, newest: version });
    }
    if head[1..] != crc32fast::hash(body).to_le_bytes() {
        return Err(BadBytes::Checksum);
    }
    decode(body)
}

/// For fuzzing: decodes like `open`, but ignores a wrong version or checksum. So mutated bytes
/// reach the decoder.
pub(crate) fn open_anyway<T: DeserializeOwned>(version: u8, bytes: &[u8]) -> Option<T> {
    let opened = open(version, bytes);
    opened.or_else(|_| decode(bytes.get(HEAD..).unwrap_or_default())).ok()
}

/// Start of the last line of a sealed text.
const CHECKSUM_KEY: &str = "crc = ";

/// Appends a line with the CRC-32 of a text, in 8 hexadecimal digits.
pub(crate) fn seal_text(body: &str) -> String {
    format!("{body}{CHECKSUM_KEY}{:08x}\n", crc32fast::hash(body.as_bytes()))
}

/// Returns a sealed text without its checksum. The text is intact if `seal_text` reproduces it.
pub(crate) fn text_body(text: &str) -> Option<&str> {
    text.rsplit_once(CHECKSUM_KEY).map(|(body, _)| body)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn damaged_or_foreign_bytes_are_refused() {
        let bytes = seal(1, &(7_u32, "hi"));
        assert_eq!(open::<(u32, String)>(1, &bytes), Ok((7, "hi".to_owned())));
        assert_eq!(
            open::<(u32, String)>(2, &bytes),
            Err(BadBytes::Version { found: 1, newest: 2 })
        );
        assert_eq!(open::<(u32, String)>(1, &bytes[..3]), Err(BadBytes::Short(3)));
        for at in 5..bytes.len() {
            let mut bad = bytes.clone();
            bad[at] ^= 1;
            assert_eq!(open::<(u32, String)>(1, &bad), Err(BadBytes::Checksum));
        }
    }

    #[test]
    fn a_huge_length_does_not_allocate() {
        let mut bytes = vec![253];
        bytes.extend(u64::MAX.to_le_bytes());
        assert_eq!(decode::<Vec<u8>>(&bytes), Err(BadBytes::Malformed));
    }
}
