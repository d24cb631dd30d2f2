//! Events: notifications from the client to the application.

use std::fmt;
use std::time::Duration;

use serde_json::Value;

use super::protocol::{Change, Erased, Expired, Fault, Message, Presence, Receipt, Sent, Typing};
use super::watermarks::Marks;

/// Cause of a lost connection or of a failed attempt to connect.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Why {
    /// The connection ended. The close code is missing if the connection broke without one.
    Closed(Option<u16>, String),
    /// No connection to the node was possible. The text has the address and the cause.
    Unreachable(String),
    /// The node sent nothing for too long.
    Silent,
    /// The node is stopping.
    GoAway,
    /// The node refused the user or the request to log in.
    Refused(Fault),
    /// The application closed the client.
    Asked,
}

impl fmt::Display for Why {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Closed(Some(code), text) if text.is_empty() => {
                write!(f, "connection closed with code {code}")
            }
            Self::Closed(Some(code), text) => {
                write!(f, "connection closed with code {code}: {text}")
            }
            Self::Closed(None, _) => f.write_str("connection lost"),
            Self::Unreachable(text) => f.write_str(text),
            Self::Silent => f.write_str("no reply from the node"),
            Self::GoAway => f.write_str("the node is stopping"),
            Self::Refused(fault) => fault.fmt(f),
            Self::Asked => f.write_str("closed by the application"),
        }
    }
}

/// Event for the application.
#[derive(Debug, Clone, PartialEq)]
#[expect(missing_docs, reason = "the fields have the names of the protocol")]
pub enum Event {
    /// The client has logged in. Delivery continues after event `n`.
    Connected { node: String, n: u64, head: u64, resumed: bool },
    /// The connection ended. Without `retry_in`, the client has stopped, and this is the last
    /// event.
    Disconnected { why: Why, retry_in: Option<Duration> },
    /// The stored position is lost: the log has a new id, or events were deleted.
    ///
    /// `docs/protocol/delivery.md` says what to reload for each `reason`. Delivery continues after
    /// event `n`.
    Fresh { n: u64, reason: String },
    /// Message to the user.
    Message { n: u64, message: Message },
    /// Message that the user has sent from any device.
    Sent { n: u64, sent: Sent },
    /// Progress of the user's own messages, as reported by the node.
    Receipt { n: u64, receipt: Receipt },
    /// Change of a group.
    Group { n: u64, change: Change },
    /// Message that is gone.
    Expired { n: u64, expired: Expired },
    /// Message that was erased for everyone.
    Erased { n: u64, erased: Erased },
    /// Numbered event that this version of the client does not know. An event `group` about `control` or
    /// `link` arrives here, too.
    Other { n: u64, ev: String, d: Value },
    /// Frame that the client could not decode and has skipped. Without a number `n`, it was a reply
    /// or an event that may be lost.
    Unreadable { n: Option<u64>, why: String },
    /// All events that waited at the login have arrived.
    CaughtUp { n: u64 },
    /// A node refuses the messages of a conversation temporarily. The client repeats them after
    /// `retry_in` or earlier.
    Delayed { conv: String, fault: Fault, retry_in: Duration },
    /// The watermarks of a conversation rose.
    Ticks { conv: String, marks: Marks },
    /// Change in the presence of a watched user.
    Presence(Presence),
    /// A user is typing, or has stopped.
    Typing(Typing),
    /// Event without a number that this version of the client does not know.
    Signal { ev: String, d: Value },
    /// A request without an id failed.
    Fault(Fault),
}

impl Event {
    /// Returns the number of the event in the user's log. `None` for events without a number.
    #[must_use]
    pub fn n(&self) -> Option<u64> {
        match self {
            Self::Message { n, .. }
            | Self::Sent { n, .. }
            | Self::Receipt { n, .. }
            | Self::Group { n, .. }
            | Self::Expired { n, .. }
            | Self::Erased { n, .. }
            | Self::Other { n, .. } => Some(*n),
            Self::Unreadable { n, .. } => *n,
            _ => None,
        }
    }
}
