//! Frame codec: converts WebSocket messages into requests, and replies and events into WebSocket
//! messages.
//!
//! Owns      nothing.
//! Promises  an invalid frame and an invalid request are different errors; the latter names the
//!           field. Clients get `body` and `client` exactly as the sender wrote them.
//! Never     builds a tree of values. Requests are read in place, events are written directly into
//!           the output buffer.
//! Fails by  returning an error.
//!
//! Each request, reply and event is one type in the file of its subject. The macros in `field` and
//! `encode` give such a type its schema, and its decoding or encoding. `operations` and
//! `event_list` list the types with their names.

mod delivery;
mod devices;
mod encode;
mod event_list;
mod events;
mod field;
mod group_events;
mod group_replies;
mod group_requests;
mod login;
mod messages;
mod msgpack;
mod nodes;
mod operations;
mod people;
mod presence;
mod raw;
mod request;
mod shape;
mod signal;
#[cfg(test)]
mod tests;
mod writer;

use std::borrow::Cow;
use std::time::Duration;

pub(crate) use delivery::PongStatus;
pub(crate) use event_list::{EVENTS, Event};
pub(crate) use events::{Body, Encoder, Outgoing, REFUSED};
pub(crate) use group_replies::GroupBody;
pub(crate) use group_requests::{CreateGroupRequest, GroupRequest};
pub(crate) use login::{AuthResponse, Login};
pub(crate) use nodes::{Greeting, ShutdownNotice};
pub(crate) use operations::{COMMON_ERRORS, OPS, Op};
pub(crate) use people::{PeopleBody, PeopleRequest};
pub(crate) use presence::{PresenceRequest, TypingRequest, TypingStatus};
pub(crate) use request::{Frame, FrameError, Request, decode};
pub(crate) use shape::Shape;
pub(crate) use signal::SignalRequest;

use actors::ids::{DeviceId, MessageId, Number, Seq, Timestamp, millis};
use actors::message::{Entry, EntryKind, Refusal};

pub use crate::protocol::codes::Code;
pub(crate) use crate::protocol::draft::Draft;

/// Frame format of a connection, selected by the subprotocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Format {
    /// `rookery.v1.json`: text messages.
    #[default]
    Json,
    /// `rookery.v1.msgpack`: binary messages.
    Msgpack,
}

impl Format {
    /// Returns the format of a subprotocol.
    #[must_use]
    pub fn of(protocol: &str) -> Option<Self> {
        [Self::Json, Self::Msgpack].into_iter().find(|format| format.protocol() == protocol)
    }

    /// Returns the name of the subprotocol.
    #[must_use]
    pub const fn protocol(self) -> &'static str {
        match self {
            Self::Json => "rookery.v1.json",
            Self::Msgpack => "rookery.v1.msgpack",
        }
    }
}

/// Error reply to a refused request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Error {
    /// Machine-readable reason.
    pub code: Code,
    /// Explanation for developers. Names the wrong field of a `bad_request`.
    pub message: Cow<'static, str>,
    /// Time to wait before a retry, in milliseconds.
    pub retry_after_ms: Option<u64>,
    /// Name of the limit that was reached.
    pub limit: Option<&'static str>,
}

impl Error {
    /// Creates an error without a retry time.
    #[must_use]
    pub fn new(code: Code, message: impl Into<Cow<'static, str>>) -> Self {
        Self { code, message: message.into(), retry_after_ms: None, limit: None }
    }

    /// Creates a `rate_limited` error with a retry time.
    #[must_use]
    pub(crate) fn too_fast(message: &'static str, wait: Duration) -> Self {
        Self { retry_after_ms: Some(millis(wait).max(1)), ..Self::new(Code::RateLimited, message) }
    }

    /// Adds the name of the limit that was reached.
    #[must_use]
    pub fn limit(self, limit: &'static str) -> Self {
        Self { limit: Some(limit), ..self }
    }
}

impl From<Refusal> for Error {
    fn from(refusal: Refusal) -> Self {
        let retry_after_ms = match refusal {
            Refusal::Overloaded => Some(500),
            Refusal::Upgrading => Some(60_000),
            _ => None,
        };
        let limit = refusal.limit();
        Self { retry_after_ms, limit, ..Self::new(refusal.into(), refusal.to_string()) }
    }
}

/// Fuzzing entry point: decodes a frame in both formats, and encodes a reply in both formats.
/// Returns whether the input was a frame.
pub(crate) fn fuzz(bytes: &[u8]) -> bool {
    let read = [Format::Json, Format::Msgpack].map(|format| decode(format, bytes));
    let frames: Vec<Frame> = read.into_iter().flatten().collect();
    let known = !frames.is_empty();
    for Frame { id, request, .. } in frames {
        let outgoing = match request {
            Ok(Request::Send(draft, _)) => copy_of(*draft),
            Ok(_) => Outgoing::Ok { re: id.unwrap_or_default(), body: Body::Done },
            Err(error) => Outgoing::Err { re: id, error },
        };
        for format in [Format::Json, Format::Msgpack] {
            let _told = Encoder { format, device: None }.tell(&outgoing);
        }
    }
    known
}

/// Returns the event `sent` for a message.
fn copy_of(draft: Draft) -> Outgoing {
    let Ok(device) = DeviceId::parse("phone") else { return Outgoing::CaughtUp(Number(0)) };
    let (Draft { to: conv, cid, content }, at) = (draft, Timestamp(1));
    let what = EntryKind::Sent { mid: MessageId(1), conv, seq: Seq(1), at, cid, device, content };
    Outgoing::Entry(Entry { n: Number(1), at, what })
}
