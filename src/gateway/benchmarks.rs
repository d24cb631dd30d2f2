//! Benchmark entry points: encode and decode frames without a connection, for `benches/`.

use actors::message::{Accepted, Entry};

use super::wire::{Body, Encoder, Outgoing, Request, decode};
use super::{Error, Format};

/// Decodes a frame. Returns whether the frame is a `send` request.
#[must_use]
pub fn reads_send(format: Format, bytes: &[u8]) -> bool {
    let frame = decode(format, bytes);
    matches!(frame.map(|frame| frame.request), Ok(Ok(Request::Send(..))))
}

/// Decodes a frame. Returns whether the frame is an `ack` request.
#[must_use]
pub fn reads_ack(format: Format, bytes: &[u8]) -> bool {
    let frame = decode(format, bytes);
    matches!(frame.map(|frame| frame.request), Ok(Ok(Request::Ack(_))))
}

/// Encodes a numbered event.
#[must_use]
pub fn writes_event(format: Format, entry: Entry) -> Vec<u8> {
    Encoder { format, device: None }.tell(&Outgoing::Entry(entry))
}

/// Encodes the reply to a `send` request.
#[must_use]
pub fn writes_answer(format: Format, re: &str, result: Result<Accepted, Error>) -> Vec<u8> {
    let outgoing = match result {
        Ok(accepted) => Outgoing::Ok { re: re.into(), body: Body::Sent(accepted) },
        Err(error) => Outgoing::Err { re: Some(re.into()), error },
    };
    Encoder { format, device: None }.tell(&outgoing)
}
