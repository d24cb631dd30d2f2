//! Shrinking stream: detects when a connection's read buffer holds no partial frame, so that it can
//! be replaced.
//!
//! The buffers of the WebSocket library grow with the largest burst and never shrink, and the
//! library does not tell whether they are empty. This stream therefore follows the frame headers
//! (RFC 6455, section 5.2). Between two messages, the connection gets a new WebSocket with small
//! buffers.
//!
//! The library reads only as many bytes at a time as an idle connection may keep. So this stream
//! reads ahead through a buffer of the thread, and keeps the surplus until the library has taken
//! it.

use std::cell::RefCell;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Maximum size of one read from the connection, in bytes.
const READ_BYTES: usize = 16 * 1024;

thread_local! {
    static SCRATCH: RefCell<Vec<u8>> = RefCell::new(vec![0; READ_BYTES]);
}

/// Connection that counts bytes and follows the frames of its client.
#[derive(Debug)]
pub(super) struct ShrinkingStream<Io> {
    io: Io,
    /// Bytes that were read, but not passed on.
    ahead: Bytes,
    frames: Frames,
    /// Bytes read and written since the last call of `take_moved`.
    moved: usize,
}

impl<Io> ShrinkingStream<Io> {
    pub(super) fn new(io: Io) -> Self {
        Self { io, ahead: Bytes::new(), frames: Frames::default(), moved: 0 }
    }

    /// Returns whether all received messages are complete.
    pub(super) fn between_messages(&self) -> bool {
        self.frames.between_messages()
    }

    /// Returns the number of bytes read and written since the last call.
    pub(super) fn take_moved(&mut self) -> usize {
        std::mem::take(&mut self.moved)
    }
}

/// Read position within the frames of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
struct Frames {
    /// Remaining bytes of the payload.
    left: u64,
    head: [u8; 14],
    have: u8,
    /// Whether a fragmented message lacks its last frame.
    parts: bool,
}

impl Frames {
    fn between_messages(self) -> bool {
        self.left == 0 && self.have == 0 && !self.parts
    }

    fn read(&mut self, mut bytes: &[u8]) {
        while let Some((first, rest)) = bytes.split_first() {
            let skipped = usize::try_from(self.left).unwrap_or(usize::MAX).min(bytes.len());
            if skipped > 0 {
                self.left -= skipped as u64;
                bytes = &bytes[skipped..];
                continue;
            }
            self.head[usize::from(self.have)] = *first;
            self.have += 1;
            bytes = rest;
            self.begin();
        }
    }

    /// Starts the payload if the header is complete.
    fn begin(&mut self) {
        let short = self.head[1] & 0x7f;
        let wide: u8 = match short {
            126 => 2,
            127 => 8,
            _ => 0,
        };
        let mask = if self.head[1] & 0x80 == 0 { 0 } else { 4 };
        if self.have < 2 || self.have < 2 + wide + mask {
            return;
        }
        let long = &self.head[2..usize::from(2 + wide)];
        let length = long.iter().fold(0, |length, byte| length << 8 | u64::from(*byte));
        self.left = if wide == 0 { u64::from(short) } else { length };
        let (last, opcode) = (self.head[0] & 0x80 != 0, self.head[0] & 0x0f);
        // Control frames may come between the fragments of a message.
        if opcode < 8 {
            self.parts = !last;
        }
        self.have = 0;
    }
}

impl<Io: AsyncRead + Unpin> AsyncRead for ShrinkingStream<Io> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        if self.ahead.is_empty() {
            ready!(SCRATCH.with_borrow_mut(|scratch| self.read(context, scratch, buffer)))?;
        } else {
            let length = self.ahead.len().min(buffer.remaining());
            buffer.put_slice(&self.ahead[..length]);
            self.ahead.advance(length);
            if self.ahead.is_empty() {
                // An empty part would keep the memory of the whole.
                self.ahead = Bytes::new();
            }
        }
        let new = &buffer.filled()[before..];
        self.moved += new.len();
        self.frames.read(new);
        Poll::Ready(Ok(()))
    }
}

impl<Io: AsyncRead + Unpin> ShrinkingStream<Io> {
    /// Reads from the connection, and keeps the bytes for which `buffer` has no room.
    fn read(
        &mut self,
        context: &mut Context<'_>,
        scratch: &mut [u8],
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let mut read = ReadBuf::new(scratch);
        ready!(Pin::new(&mut self.io).poll_read(context, &mut read))?;
        let (now, later) = read.filled().split_at(read.filled().len().min(buffer.remaining()));
        buffer.put_slice(now);
        self.ahead = Bytes::copy_from_slice(later);
        Poll::Ready(Ok(()))
    }
}

impl<Io: AsyncWrite + Unpin> AsyncWrite for ShrinkingStream<Io> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let polled = Pin::new(&mut self.io).poll_write(context, bytes);
        if let Poll::Ready(Ok(written)) = polled {
            self.moved += written;
        }
        polled
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::{any, prop};
    use proptest::{prop_assert, proptest};

    /// Returns a masked frame, as clients send it.
    fn frame(first: u8, length: usize) -> Vec<u8> {
        let mut bytes = vec![first];
        match length {
            0..=125 => bytes.push(0x80 | u8::try_from(length).unwrap()),
            126..=65_535 => {
                bytes.push(0x80 | 126);
                bytes.extend(u16::try_from(length).unwrap().to_be_bytes());
            }
            _ => {
                bytes.push(0x80 | 127);
                bytes.extend((length as u64).to_be_bytes());
            }
        }
        bytes.extend([0xff; 4]);
        bytes.extend(std::iter::repeat_n(0x81, length));
        bytes
    }

    #[test]
    fn a_message_in_parts_is_not_over_before_its_last() {
        let mut frames = Frames::default();
        frames.read(&frame(0x01, 5));
        assert!(!frames.between_messages());
        frames.read(&frame(0x89, 3));
        assert!(!frames.between_messages());
        frames.read(&frame(0x80, 0));
        assert!(frames.between_messages());
    }

    proptest! {
        #[test]
        fn the_end_of_each_message_is_seen(
            lengths in prop::collection::vec(0_usize..70_000, 1..5),
            cuts in prop::collection::vec(any::<prop::sample::Index>(), 0..6),
        ) {
            let bytes: Vec<u8> = lengths.iter().flat_map(|length| frame(0x82, *length)).collect();
            let mut ends = vec![0];
            for length in &lengths {
                ends.push(ends[ends.len() - 1] + frame(0x82, *length).len());
            }
            let mut cuts: Vec<usize> = cuts.iter().map(|cut| cut.index(bytes.len())).collect();
            cuts.push(bytes.len());
            cuts.sort_unstable();
            let (mut frames, mut from) = (Frames::default(), 0);
            for cut in cuts {
                frames.read(&bytes[from..cut]);
                from = cut;
                prop_assert!(frames.between_messages() == ends.contains(&cut));
            }
        }
    }
}
