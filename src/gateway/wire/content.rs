//! Content of messages: writes the fields that the sender chose.

use actors::message::Content;

use super::writer::Writer;
use crate::protocol::strict_json;

/// Returns the number of fields of a message content.
pub(super) fn written(content: &Content) -> usize {
    if content.is_erased() {
        return 1;
    }
    let extra = &content.extra;
    let optional = [content.reply_to.is_some(), extra.client().is_some(), extra.ttl_s().is_some()];
    2 + optional.into_iter().map(usize::from).sum::<usize>()
}

pub(super) fn write_content(frame: &mut Writer, content: &Content) {
    if content.is_erased() {
        return frame.key("erased").flag(true);
    }
    frame.key("kind").text(content.kind.as_str());
    frame.key("body").text(&content.body);
    if let Some(reply_to) = content.reply_to {
        super::events::ulid(frame.key("reply_to"), reply_to.0);
    }
    if let Some(client) = content.extra.client() {
        frame.key("client").json(&strict_json::mended(client));
    }
    if let Some(ttl_s) = content.extra.ttl_s() {
        frame.key("ttl_s").number(ttl_s.into());
    }
}
