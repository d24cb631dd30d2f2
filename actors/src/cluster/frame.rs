//! Frame format: a header and packets, sent as one message to another node.
//!
//! ```text
//!  0 version u8        1
//!  1 kind u8           0 hello, 1 credit only, 2 control, 3 normal, 4 bulk packets
//!  2 flags u8          bit 0: the last packet continues in the next frame of this kind
//!  3 reserved u8       0
//!  4 crc32 u32         checksum of all other bytes
//!  8 from u16          id of the sending node
//! 10 reserved u16      0
//! 12 boot u64          boot id of the sending node
//! 20 generation u32    number of the sender's session, unique within its boot id
//! 24 echo u32          newest generation of the receiver that the sender knows, 0 if none
//! 28 clock u32         monotonic clock of the sender in microseconds, wraps around, never 0
//! 32 clock echo u32    receiver's newest clock plus the time since its arrival, 0 if none
//! 36 taken 3 × u64     received body bytes of control, normal and bulk frames in generation `echo`
//! 60 body              hello: a `Hello`; packets: (length u32 | packet in the format of `codec`)*
//! ```
//! All numbers are little endian. A packet that is too long for one frame is split over several
//! frames of the same kind, which hold nothing else. Frames of one session arrive in order. Each
//! new session has a new generation and starts without the state of the old one.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::cluster::rules::Class;
use crate::codec::{self, DECODED_BYTES_MAX};
use crate::ids::{BootId, NodeId};
use crate::packet::Packet;

/// Maximum length of a frame in bytes, including the header.
pub(crate) const FRAME_BYTES_MAX: usize = 256 * 1024;
/// Maximum length of an encoded packet in bytes.
pub(crate) const PACKET_BYTES_MAX: usize = DECODED_BYTES_MAX - 1024;
/// Length of the header in bytes.
pub const HEAD_BYTES: usize = 60;

const VERSION: u8 = 1;
const MORE: u8 = 1;
const LENGTH_BYTES: usize = 4;
/// Maximum size of a buffer that a link keeps for the next frames. A busy link fills whole frames,
/// and a vector can grow to twice its content.
pub(super) const SPARE_BYTES_MAX: usize = 2 * FRAME_BYTES_MAX;

/// Kind of a frame, which determines its body.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// First frame of a session. Identifies the sender and the receiver.
    Hello,
    /// Empty body. The header confirms received bytes.
    Credit,
    /// Packets of one class.
    Packets(Class),
}

/// Whether the last packet of a frame is complete.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rest {
    /// The last packet of the frame is complete.
    Whole,
    /// The last packet continues in the next frame of the same kind.
    More,
}

/// Header of a frame, as in the table above.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Head {
    /// Kind of the frame.
    pub kind: Kind,
    /// Whether the last packet is complete.
    pub rest: Rest,
    /// Id of the sending node.
    pub from: NodeId,
    /// Boot id of the sending node.
    pub boot: BootId,
    /// Generation of the sender's session.
    pub generation: u32,
    /// Newest generation of the receiver that the sender knows, 0 if none.
    pub echo: u32,
    /// Monotonic clock of the sender in microseconds.
    pub clock: u32,
    /// Newest clock of the receiver plus the time since its arrival, 0 if none.
    pub clock_echo: u32,
    /// Body bytes that the sender has received, by class.
    pub taken: [u64; 3],
}

/// Body of a hello frame.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hello {
    /// Name of the sender's cluster.
    pub cluster: Box<str>,
    /// Id of the intended receiver.
    pub to: NodeId,
}

/// Reason why a frame was rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum BadFrame {
    /// The frame is shorter than a header or longer than the maximum.
    #[error("invalid frame length: {0} bytes")]
    Length(usize),
    /// The frame comes from an incompatible software version.
    #[error("unsupported frame version {0}")]
    Version(u8),
    /// This version does not know the kind of the frame.
    #[error("unknown frame kind {0}")]
    Kind(u8),
    /// The frame is damaged.
    #[error("frame checksum mismatch")]
    Checksum,
}

/// The packet exceeds the maximum length. Split it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("packet of {0} bytes exceeds the maximum length")]
pub struct TooLong(pub usize);

/// Writes the header into the reserved first bytes of a frame. Keeps a `More` flag that is already
/// set.
pub(crate) fn stamp(frame: &mut [u8], head: &Head) {
    let kind = match head.kind {
        Kind::Hello => 0,
        Kind::Credit => 1,
        Kind::Packets(Class::Control) => 2,
        Kind::Packets(Class::Normal) => 3,
        Kind::Packets(Class::Bulk) => 4,
    };
    frame[0] = VERSION;
    frame[1] = kind;
    frame[2] |= u8::from(head.rest == Rest::More) * MORE;
    frame[8..10].copy_from_slice(&head.from.0.to_le_bytes());
    frame[12..20].copy_from_slice(&head.boot.0.to_le_bytes());
    frame[20..24].copy_from_slice(&head.generation.to_le_bytes());
    frame[24..28].copy_from_slice(&head.echo.to_le_bytes());
    frame[28..32].copy_from_slice(&head.clock.to_le_bytes());
    frame[32..36].copy_from_slice(&head.clock_echo.to_le_bytes());
    for (class, taken) in head.taken.iter().enumerate() {
        frame[36 + 8 * class..44 + 8 * class].copy_from_slice(&taken.to_le_bytes());
    }
    let crc = checksum(frame);
    frame[4..8].copy_from_slice(&crc.to_le_bytes());
}

/// Converts a time to the format of the header: microseconds, wrapping, never 0.
pub(super) fn clock(span: Duration) -> u32 {
    let micros = span.as_micros() & u128::from(u32::MAX);
    u32::try_from(micros).unwrap_or_default().max(1)
}

/// Returns the microseconds by which one wrapping time exceeds another, or 0 if it is lower.
pub(super) fn excess(time: u32, over: u32) -> u32 {
    time.wrapping_sub(over).cast_signed().max(0).cast_unsigned()
}

/// Builds a frame without packets.
#[must_use]
pub fn bare(head: &Head, hello: Option<&Hello>) -> Vec<u8> {
    let mut frame = vec![0; HEAD_BYTES];
    if let Some(hello) = hello {
        frame.extend(codec::encode(hello));
    }
    stamp(&mut frame, head);
    frame
}

/// Decodes and checks the header of a frame.
pub fn read(frame: &[u8]) -> Result<Head, BadFrame> {
    if !(HEAD_BYTES..=FRAME_BYTES_MAX).contains(&frame.len()) {
        return Err(BadFrame::Length(frame.len()));
    }
    if frame[0] != VERSION {
        return Err(BadFrame::Version(frame[0]));
    }
    if frame[4..8] != checksum(frame).to_le_bytes() {
        return Err(BadFrame::Checksum);
    }
    let kind = match frame[1] {
        0 => Kind::Hello,
        1 => Kind::Credit,
        2 => Kind::Packets(Class::Control),
        3 => Kind::Packets(Class::Normal),
        4 => Kind::Packets(Class::Bulk),
        other => return Err(BadFrame::Kind(other)),
    };
    let rest = if frame[2] & MORE == 0 { Rest::Whole } else { Rest::More };
    Ok(Head {
        kind,
        rest,
        from: NodeId(u16::from_le_bytes(array(frame, 8))),
        boot: BootId(u64::from_le_bytes(array(frame, 12))),
        generation: u32::from_le_bytes(array(frame, 20)),
        echo: u32::from_le_bytes(array(frame, 24)),
        clock: u32::from_le_bytes(array(frame, 28)),
        clock_echo: u32::from_le_bytes(array(frame, 32)),
        taken: [36, 44, 52].map(|at| u64::from_le_bytes(array(frame, at))),
    })
}

/// Decodes the packets of a body. Returns them and the number of undecodable ones.
#[must_use]
pub fn unpack(mut body: &[u8]) -> (Vec<Packet>, u64) {
    let mut packets = Vec::new();
    let mut undecodable = 0;
    while !body.is_empty() {
        let Some((length, rest)) = body.split_at_checked(LENGTH_BYTES) else {
            return (packets, undecodable + 1);
        };
        let length = u32::from_le_bytes(array(length, 0));
        let split = usize::try_from(length).ok().and_then(|length| rest.split_at_checked(length));
        let Some((packet, rest)) = split else {
            return (packets, undecodable + 1);
        };
        match codec::decode(packet) {
            Ok(packet) => packets.push(packet),
            Err(_) => undecodable += 1,
        }
        body = rest;
    }
    (packets, undecodable)
}

/// Decodes the body of a hello frame.
#[must_use]
pub(crate) fn unpack_hello(body: &[u8]) -> Option<Hello> {
    codec::decode(body).ok()
}

/// Appends a packet in the form of a frame's body.
pub(super) fn append(out: &mut Vec<u8>, packet: &Packet) -> Result<(), TooLong> {
    let start = out.len();
    out.extend([0; LENGTH_BYTES]);
    codec::append(out, packet);
    let length = out.len() - start - LENGTH_BYTES;
    let Some(prefix) = u32::try_from(length).ok().filter(|_| length <= PACKET_BYTES_MAX) else {
        out.truncate(start);
        return Err(TooLong(length));
    };
    out[start..start + LENGTH_BYTES].copy_from_slice(&prefix.to_le_bytes());
    Ok(())
}

/// Packs packets of one class into frames.
#[derive(Debug, Default)]
pub struct Packer {
    open: Vec<u8>,
    full: Vec<Vec<u8>>,
    /// Memory of a sent frame, for the next one.
    spare: Vec<u8>,
}

impl Packer {
    /// Adds a packet. Returns the number of bytes that it adds to frame bodies.
    pub fn push(&mut self, packet: &Packet) -> Result<u64, TooLong> {
        let mut encoded = Vec::new();
        append(&mut encoded, packet)?;
        self.push_encoded(&encoded);
        Ok(encoded.len() as u64)
    }

    /// Adds a packet in the form of [`append`].
    pub(super) fn push_encoded(&mut self, packet: &[u8]) {
        if self.open.is_empty() {
            self.open = std::mem::take(&mut self.spare);
            self.open.resize(HEAD_BYTES, 0);
        }
        if self.open.len() + packet.len() > FRAME_BYTES_MAX {
            self.overflow(packet);
        } else {
            self.open.extend_from_slice(packet);
        }
    }

    /// Returns the frames packed so far, with empty headers, and removes them.
    pub fn take(&mut self) -> Vec<Vec<u8>> {
        if self.open.len() > HEAD_BYTES {
            self.full.push(std::mem::take(&mut self.open));
        }
        std::mem::take(&mut self.full)
    }

    /// Removes all packets.
    pub fn clear(&mut self) {
        *self = Self::default();
    }

    /// Keeps the memory of a sent frame for the next one, unless it is large.
    pub fn reuse(&mut self, mut frame: Vec<u8>) {
        if (self.spare.capacity() + 1..=SPARE_BYTES_MAX).contains(&frame.capacity()) {
            frame.clear();
            self.spare = frame;
        }
    }

    /// Puts a packet into new frames, because the present frame has no room for it.
    fn overflow(&mut self, packet: &[u8]) {
        if self.open.len() > HEAD_BYTES {
            self.full.push(std::mem::take(&mut self.open));
        }
        let mut pieces = packet.chunks(FRAME_BYTES_MAX - HEAD_BYTES).peekable();
        while let Some(piece) = pieces.next() {
            let mut frame = Vec::with_capacity(HEAD_BYTES + piece.len());
            frame.resize(HEAD_BYTES, 0);
            frame.extend_from_slice(piece);
            frame[2] = u8::from(pieces.peek().is_some()) * MORE;
            self.full.push(frame);
        }
        self.open.clear();
        // Further packets can only be added to a frame that holds a complete packet.
        if packet.len() <= FRAME_BYTES_MAX - HEAD_BYTES {
            self.open = self.full.pop().unwrap_or_default();
        }
    }
}

/// Reassembles packets that were split over several frames.
#[derive(Debug, Default)]
pub(crate) struct Joiner([Vec<u8>; 3]);

impl Joiner {
    /// Adds the body of a frame. Returns the complete packets and the number of undecodable ones,
    /// or `None` while the last packet is incomplete.
    ///
    /// A packet that exceeds the maximum length is dropped and counts as undecodable.
    pub(crate) fn join(
        &mut self,
        class: Class,
        rest: Rest,
        body: &[u8],
    ) -> Option<(Vec<Packet>, u64)> {
        let parts = &mut self.0[class.index()];
        if parts.is_empty() && rest == Rest::Whole {
            return Some(unpack(body));
        }
        if parts.len() + body.len() > PACKET_BYTES_MAX + LENGTH_BYTES {
            *parts = Vec::new();
            return Some((Vec::new(), 1));
        }
        parts.extend_from_slice(body);
        match rest {
            Rest::More => None,
            Rest::Whole => Some(unpack(&std::mem::take(parts))),
        }
    }
}

/// For fuzzing: decodes a frame and its body, even if the header is invalid. Returns the packets,
/// and whether any part was valid.
pub(crate) fn fuzz(bytes: &[u8]) -> (Vec<Packet>, bool) {
    let mut mended = bytes.to_vec();
    if mended.len() >= HEAD_BYTES {
        mended[0] = VERSION;
        let crc = checksum(&mended);
        mended[4..8].copy_from_slice(&crc.to_le_bytes());
    }
    let known = read(bytes).or_else(|_| read(&mended)).is_ok();
    let body = bytes.get(HEAD_BYTES..).unwrap_or_default();
    let hello = unpack_hello(body).is_some();
    let mut joiner = Joiner::default();
    let _more = joiner.join(Class::Bulk, Rest::More, body);
    let _twice = joiner.join(Class::Bulk, Rest::Whole, body);
    let (packets, _) = unpack(body);
    let something = known || hello || !packets.is_empty();
    (packets, something)
}

fn checksum(frame: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&frame[..4]);
    hasher.update(&frame[8..]);
    hasher.finalize()
}

/// Returns the `N` bytes at `at`. The caller has checked the length.
fn array<const N: usize>(bytes: &[u8], at: usize) -> [u8; N] {
    let mut array = [0; N];
    array.copy_from_slice(&bytes[at..at + N]);
    array
}
