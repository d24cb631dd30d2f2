//! Signal frames: decode the request `signal`, and encode the event.

use std::sync::Arc;

use actors::ids::Conversation;
use actors::packet::Signal;

use super::events::conversation;
use super::raw::Raw;
use super::request::{fields, flag, parsed, text};
use super::writer::Writer;
use super::{Code, Error};
use crate::protocol::names;

/// Maximum size of a signal's body, in bytes.
const BODY_BYTES_MAX: usize = 16 * 1024;

/// Parameters of `signal`.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct SignalRequest {
    /// Recipient.
    pub to: Conversation,
    /// Content.
    pub body: Arc<str>,
    /// Whether sleeping devices get a push notification.
    pub urgent: bool,
}

pub(super) fn request(d: Raw<'_>) -> Result<SignalRequest, Error> {
    let [to, body, urgent] = fields(d, &["to", "body", "urgent"])?;
    let to = parsed("to", to, names::conversation)?;
    let body = text("body", body)?;
    if body.len() > BODY_BYTES_MAX {
        return Err(Error::new(Code::TooLarge, "body: at most 16384 bytes"));
    }
    let urgent = urgent.filter(|urgent| !urgent.is_null());
    let urgent = urgent.map(|urgent| flag("urgent", Some(urgent))).transpose()?;
    Ok(SignalRequest { to, body: body.into(), urgent: urgent.unwrap_or_default() })
}

/// Writes the content of the event `signal`.
pub(super) fn write(frame: &mut Writer, signal: &Signal) {
    frame.map(4);
    conversation(frame, &signal.conv);
    frame.key("from").text(signal.from.as_str());
    frame.key("device").text(signal.device.as_str());
    frame.key("body").text(&signal.body);
}
