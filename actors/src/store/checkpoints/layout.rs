//! Checkpoint format: keys and values in the sled database.
//!
//! ```text
//! key    shard u16 BE | generation u32 BE | the shard's own key
//!        shard u16 BE | FF FF FF FF                               its ShardImage
//!        shard u16 BE | 00 00 00 00                               mark of its key list
//! value  version u8 = 1 | crc32 of key and bytes, u32 LE | bytes
//!        version u8 = 2 | crc32 of key and bytes, u32 LE | file u64 LE | at u64 LE | length u32 LE
//!                                        long value: position of its record in the value log
//! ```
//! The checksum includes the key, so it also detects a value under a wrong key. A `ShardImage` is
//! encoded with bincode, and so is a mark.

use crate::codec::{self, BadBytes};
use crate::ids::ShardId;

use super::ShardImage;
use super::value_log::ValueLocation;

/// Maximum size of a value, in bytes, for writers and readers alike. Far above all written values:
/// a run ends with a whole row, which can have the names of all members of a group. A transfer
/// must decode a value together with the rest of its piece.
pub(crate) const VALUE_BYTES_MAX: usize = codec::DECODED_BYTES_MAX / 2;

const HERE: u8 = 1;
const IN_LOG: u8 = 2;
const HEAD: usize = 5;

/// Stored value of a key.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Value<'a> {
    /// The value itself.
    Here(&'a [u8]),
    /// Position of the value's record in the value log.
    InLog(ValueLocation),
}

/// Size of the prefix before the shard's own key, in bytes.
pub(super) const PREFIX: usize = 6;

/// Generation number that marks the key of the shard's image.
pub(super) const IMAGE: u32 = u32::MAX;

/// Generation number that marks the key list. Generations of data begin with 1.
pub(super) const LIST: u32 = 0;

/// Returns whether the key list contains a shard's own key: one in which `h` follows the first zero
/// byte.
pub(super) fn is_listed(own: &[u8]) -> bool {
    own.iter().position(|byte| *byte == 0).is_some_and(|end| own.get(end + 1) == Some(&b'h'))
}

pub(super) fn prefix(shard: ShardId, generation: u32) -> [u8; PREFIX] {
    let mut prefix = [0; PREFIX];
    prefix[..2].copy_from_slice(&shard.0.to_be_bytes());
    prefix[2..].copy_from_slice(&generation.to_be_bytes());
    prefix
}

pub(super) fn key(shard: ShardId, generation: u32, own: &[u8]) -> Vec<u8> {
    let mut key = Vec::with_capacity(PREFIX + own.len());
    key.extend_from_slice(&prefix(shard, generation));
    key.extend_from_slice(own);
    key
}

/// Returns the shard and the generation of a key.
pub(super) fn location(key: &[u8]) -> Option<(ShardId, u32)> {
    let (shard, rest) = key.split_first_chunk::<2>()?;
    let (generation, _) = rest.split_first_chunk::<4>()?;
    Some((ShardId(u16::from_be_bytes(*shard)), u32::from_be_bytes(*generation)))
}

pub(super) fn seal(key: &[u8], bytes: &[u8]) -> Vec<u8> {
    sealed(HERE, key, bytes)
}

pub(super) fn seal_location(key: &[u8], location: ValueLocation) -> Vec<u8> {
    let ValueLocation { file, at, length } = location;
    let mut bytes = [0; 20];
    bytes[..8].copy_from_slice(&file.to_le_bytes());
    bytes[8..16].copy_from_slice(&at.to_le_bytes());
    bytes[16..].copy_from_slice(&length.to_le_bytes());
    sealed(IN_LOG, key, &bytes)
}

fn sealed(version: u8, key: &[u8], bytes: &[u8]) -> Vec<u8> {
    let mut value = Vec::with_capacity(HEAD + bytes.len());
    value.push(version);
    value.extend_from_slice(&checksum(key, bytes).to_le_bytes());
    value.extend_from_slice(bytes);
    value
}

pub(super) fn open<'a>(key: &[u8], value: &'a [u8]) -> Result<Value<'a>, BadBytes> {
    let (head, bytes) = value.split_at_checked(HEAD).ok_or(BadBytes::Short(value.len()))?;
    if !(HERE..=IN_LOG).contains(&head[0]) {
        return Err(BadBytes::Version { found: head[0], newest: IN_LOG });
    }
    if head[1..] != checksum(key, bytes).to_le_bytes() {
        return Err(BadBytes::Checksum);
    }
    if head[0] == HERE {
        return Ok(Value::Here(bytes));
    }
    let location = bytes.split_first_chunk::<8>().and_then(|(file, rest)| {
        let (at, length) = rest.split_first_chunk::<8>()?;
        let (file, at) = (u64::from_le_bytes(*file), u64::from_le_bytes(*at));
        Some(ValueLocation { file, at, length: u32::from_le_bytes(length.try_into().ok()?) })
    });
    location.map(Value::InLog).ok_or(BadBytes::Malformed)
}

/// Returns the position of the value's record, if the value is in the value log and its position is
/// readable.
pub(super) fn location_of(key: &[u8], value: &[u8]) -> Option<ValueLocation> {
    if value.first() != Some(&IN_LOG) {
        return None;
    }
    match open(key, value) {
        Ok(Value::InLog(location)) => Some(location),
        _ => None,
    }
}

pub(super) fn seal_image(shard: ShardId, image: &ShardImage) -> Vec<u8> {
    seal(&prefix(shard, IMAGE), &codec::encode(image))
}

pub(super) fn open_image(shard: ShardId, value: &[u8]) -> Result<ShardImage, BadBytes> {
    match open(&prefix(shard, IMAGE), value)? {
        Value::Here(bytes) => codec::decode(bytes),
        Value::InLog(_) => Err(BadBytes::Malformed),
    }
}

/// For fuzzing: decodes bytes as a key and as an image, also without a valid head. Returns whether
/// either was valid.
pub(in crate::store) fn fuzz(bytes: &[u8]) -> bool {
    let (location, shard) = (location(bytes).is_some(), ShardId(1));
    let image = open_image(shard, bytes);
    let image =
        image.or_else(|_| codec::decode::<ShardImage>(bytes.get(HEAD..).unwrap_or_default()));
    image.is_ok() || location
}

/// For fuzzing: returns a valid image.
pub(in crate::store) fn seed() -> Vec<u8> {
    let mut image = ShardImage { generation: 3, head: b"head".to_vec(), ..ShardImage::default() };
    image.replicas.voters = vec![1, 2, 65_539];
    seal_image(ShardId(1), &image)
}

pub(super) fn checksum(key: &[u8], bytes: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(key);
    hasher.update(bytes);
    hasher.finalize()
}

/// Returns a key in hexadecimal, for error messages and searches.
pub(super) fn readable(key: &[u8]) -> String {
    key.iter().map(|byte| format!("{byte:02x}")).collect()
}
