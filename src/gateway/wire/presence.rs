//! Presence frames: decode requests about online status and typing, and encode their results.

use actors::ids::{Conversation, UserId};
use actors::packet::Presence;

use super::Error;
use super::raw::Raw;
use super::request::{Request, fields, flag, parsed, present, wrong};
use super::writer::Writer;
use crate::protocol::names;

/// Maximum number of users in one request.
const NAMED_MAX: usize = 100;

/// Request about online status or typing.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum PresenceRequest {
    /// `watch`
    Watch(Vec<UserId>),
    /// `unwatch`
    Unwatch(Vec<UserId>),
    /// `typing`
    Typing {
        /// Recipient.
        to: Conversation,
        /// Whether the user still types.
        on: bool,
    },
}

impl PresenceRequest {
    /// Returns the number of users in the request.
    pub(crate) fn names(&self) -> u32 {
        match self {
            Self::Watch(users) | Self::Unwatch(users) => {
                u32::try_from(users.len()).unwrap_or(u32::MAX)
            }
            Self::Typing { .. } => 0,
        }
    }
}

/// Decodes a request about presence; `None` if `op` is no such request.
pub(super) fn request(op: &str, d: Raw<'_>) -> Option<Result<Request, Error>> {
    let asked = match op {
        "watch" => users(d).map(PresenceRequest::Watch),
        "unwatch" => users(d).map(PresenceRequest::Unwatch),
        "typing" => typing(d),
        _ => return None,
    };
    Some(asked.map(Request::Presence))
}

fn users(d: Raw<'_>) -> Result<Vec<UserId>, Error> {
    let [users] = fields(d, &["users"])?;
    let users =
        present("users", users)?.texts().ok_or_else(|| wrong("users", "a list of user names"))?;
    if users.len() > NAMED_MAX {
        return Err(wrong("users", "a list of at most 100 user names"));
    }
    let user = |user: &String| UserId::parse(user).map_err(|bad| wrong("users", bad.shape));
    users.iter().map(user).collect()
}

fn typing(d: Raw<'_>) -> Result<PresenceRequest, Error> {
    let [to, on] = fields(d, &["to", "on"])?;
    let to = parsed("to", to, names::conversation)?;
    Ok(PresenceRequest::Typing { to, on: flag("on", on)? })
}

/// Writes the online status of a user.
pub(super) fn write(frame: &mut Writer, user: &UserId, presence: Presence) {
    frame.map(3);
    frame.key("user").text(user.as_str());
    frame.key("online").flag(presence.online);
    frame.key("last_seen_ms");
    match presence.last_seen {
        Some(at) => frame.number(at.0),
        None => frame.null(),
    }
}

/// Writes the result of `watch`.
pub(super) fn write_body(frame: &mut Writer, rows: &[(UserId, Presence)]) {
    frame.map(1);
    frame.key("presence").list(rows.len());
    for (user, presence) in rows {
        frame.item();
        write(frame, user, *presence);
        frame.end_map();
    }
    frame.end_list();
}
