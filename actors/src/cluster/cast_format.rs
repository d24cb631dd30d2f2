//! Cast format: the messages of `ractor_cluster` that carry frames.
//!
//! ```text
//! length u64, big endian | NetworkMessage { 2: NodeMessage { 1: Cast { 1: to, 2: frame } } }
//! ```
//! The second part is in the format of Protocol Buffers. The library passes each message through
//! five actors, which costs more than all other work for a small frame. So links write and read
//! these messages without the library.

use std::ops::Range;

use super::frame::FRAME_BYTES_MAX;

const LENGTH_BYTES: usize = 8;
/// Maximum length of the fields before the frame: three lengths of up to 5 bytes and the actor's id
/// of up to 10 bytes, each with a tag.
const FIELDS_BYTES_MAX: usize = 3 * (1 + 5) + (1 + 10);

/// Tags of the fields: number and type.
const NODE_MESSAGE: u8 = 2 << 3 | 2;
const CAST: u8 = 1 << 3 | 2;
const TO: u8 = 1 << 3;
const FRAME: u8 = 2 << 3 | 2;

/// First message in a buffer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Next {
    /// A complete message with a frame, and the position of the frame. The message ends with it.
    Frame(Range<usize>),
    /// A message of the library, with its length. It can be incomplete.
    Other(usize),
}

/// Appends a message with a frame for the actor `to`.
pub(super) fn append(out: &mut Vec<u8>, to: u64, frame: &[u8]) {
    // Protocol Buffers omit numbers that are 0.
    let receiver = if to == 0 { 0 } else { 1 + varint_bytes(to) };
    let cast = receiver + field_bytes(frame.len());
    let node_message = field_bytes(cast);
    out.extend_from_slice(&(field_bytes(node_message) as u64).to_be_bytes());
    push_field(out, NODE_MESSAGE, node_message);
    push_field(out, CAST, cast);
    if to != 0 {
        out.push(TO);
        push_varint(out, to);
    }
    push_field(out, FRAME, frame.len());
    out.extend_from_slice(frame);
}

/// Finds the first message. Returns `None` if more bytes are needed.
pub(super) fn next(bytes: &[u8]) -> Option<Next> {
    let (length, body) = bytes.split_first_chunk::<LENGTH_BYTES>()?;
    // The library refuses a message that is too long.
    let length = usize::try_from(u64::from_be_bytes(*length)).unwrap_or(usize::MAX);
    let end = length.saturating_add(LENGTH_BYTES);
    if length > FRAME_BYTES_MAX + FIELDS_BYTES_MAX {
        return Some(Next::Other(end));
    }
    if body.len() < length.min(FIELDS_BYTES_MAX) {
        return None;
    }
    match frame_start(body, length) {
        Some(start) if body.len() >= length => Some(Next::Frame(LENGTH_BYTES + start..end)),
        Some(_) => None,
        None => Some(Next::Other(end)),
    }
}

/// Returns the position of the frame in a message, or `None` if the message has other fields.
fn frame_start(body: &[u8], length: usize) -> Option<usize> {
    let at = enter(body, 0, NODE_MESSAGE, length)?;
    let mut at = enter(body, at, CAST, length)?;
    if body.get(at) == Some(&TO) {
        at = varint(body, at + 1)?.1;
    }
    enter(body, at, FRAME, length)
}

/// Returns the position of a field's content, if the field begins at `at` and ends with the message.
fn enter(body: &[u8], at: usize, tag: u8, length: usize) -> Option<usize> {
    if body.get(at) != Some(&tag) {
        return None;
    }
    let (size, start) = varint(body, at + 1)?;
    let end = usize::try_from(size).ok()?.checked_add(start)?;
    (end == length).then_some(start)
}

/// Reads a number. Returns it with the position after it.
fn varint(body: &[u8], start: usize) -> Option<(u64, usize)> {
    let mut value = 0;
    for (count, byte) in body.get(start..)?.iter().take(10).enumerate() {
        value |= u64::from(byte & 0x7f) << (7 * count);
        if byte & 0x80 == 0 {
            return Some((value, start + count + 1));
        }
    }
    None
}

fn push_varint(out: &mut Vec<u8>, mut value: u64) {
    while value >= 0x80 {
        out.push(value.to_le_bytes()[0] | 0x80);
        value >>= 7;
    }
    out.push(value.to_le_bytes()[0]);
}

fn push_field(out: &mut Vec<u8>, tag: u8, length: usize) {
    out.push(tag);
    push_varint(out, length as u64);
}

const fn varint_bytes(value: u64) -> usize {
    (70 - (value | 1).leading_zeros() as usize) / 7
}

/// Returns the length of a field with a content of this length.
const fn field_bytes(length: usize) -> usize {
    1 + varint_bytes(length as u64) + length
}

#[cfg(test)]
mod tests {
    use proptest::prelude::{any, prop_assert, prop_assert_eq};
    use proptest::proptest;

    use super::*;

    #[test]
    fn a_frame_is_written_like_the_library_does() {
        let mut bytes = Vec::new();
        append(&mut bytes, 300, &[0xaa; 200]);
        let fields = [0x12, 0xd1, 0x01, 0x0a, 0xce, 0x01, 0x08, 0xac, 0x02, 0x12, 0xc8, 0x01];
        assert_eq!(bytes[..8], 212_u64.to_be_bytes());
        assert_eq!(bytes[8..20], fields);
        assert_eq!(bytes[20..], [0xaa; 200]);
    }

    #[test]
    fn messages_with_other_fields_belong_to_the_library() {
        let mut bytes = Vec::new();
        append(&mut bytes, 3, b"frame");
        // A cast with the field `variant`, whose lengths are correct.
        let (variant, length) = ([0x1a, 1, b'x'], bytes[7]);
        bytes.extend(variant);
        (bytes[7], bytes[9], bytes[11]) = (length + 3, bytes[9] + 3, bytes[11] + 3);
        assert_eq!(next(&bytes), Some(Next::Other(bytes.len())));
        let control = [0, 0, 0, 0, 0, 0, 0, 2, 0x1a, 0];
        assert_eq!(next(&control), Some(Next::Other(10)));
        assert_eq!(next(&u64::MAX.to_be_bytes()), Some(Next::Other(usize::MAX)));
    }

    proptest! {
        #[test]
        fn a_frame_is_found_as_soon_as_it_is_complete(
            to in any::<u64>(), small in any::<bool>(), length in 0_usize..40_000,
        ) {
            let to = if small { to % 200 } else { to };
            let frame = vec![7; length];
            let mut bytes = Vec::new();
            append(&mut bytes, to, &frame);
            let end = bytes.len();
            for cut in [0, 7, 8, 9, 20, end - 1] {
                prop_assert_eq!(next(&bytes[..cut.min(end - 1)]), None);
            }
            bytes.extend([1, 2, 3]);
            prop_assert_eq!(next(&bytes), Some(Next::Frame(end - length..end)));
        }

        #[test]
        fn random_messages_never_panic(
            length in 0_u64..60, bytes in proptest::collection::vec(any::<u8>(), 0..60),
        ) {
            let mut message = length.to_be_bytes().to_vec();
            message.extend(bytes);
            if let Some(Next::Frame(at)) = next(&message) {
                prop_assert!(at.end <= message.len() && at.start <= at.end);
            }
        }
    }
}
