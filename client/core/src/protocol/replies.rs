//! Replies: frames from a node, and results of requests.

use serde::Deserialize;

use super::{Entry, Signal};

/// Frame from a node to the client.
#[derive(Debug, Clone, PartialEq)]
#[expect(missing_docs, reason = "the fields have the names of the protocol")]
pub enum Frame {
    /// Reply to a successful request.
    Ok { re: u64, with: Reply },
    /// Reply to a failed request. `re` is missing if the request had no id.
    Err { re: Option<u64>, fault: Fault },
    /// Numbered event. Nodes repeat it until the device acknowledges it.
    Entry { n: u64, entry: Entry },
    /// Event without a number. May be lost.
    Signal(Signal),
    /// Frame that this client cannot decode, with the fields that it could read.
    Unreadable { re: Option<u64>, n: Option<u64>, why: String },
}

/// Result of a successful request, as far as the client itself interprets it.
#[derive(Debug, Clone, PartialEq)]
pub enum Reply {
    /// Result of `send`.
    Accepted(Accepted),
    /// Result of `auth`.
    Welcome(Welcome),
    /// Result of any other request.
    Other,
}

/// Confirmation that a majority of the replicas has the message on disk: the first check mark.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Accepted {
    /// Id that the cluster gave to the message.
    pub mid: String,
    /// Number of the message. Each group, and each direction between two users, counts separately.
    pub seq: u64,
    /// Time of acceptance, in milliseconds since the Unix epoch.
    pub at: u64,
    /// Whether an earlier request with the same `cid` had stored the message.
    pub dup: bool,
}

/// Result of a successful `auth`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Welcome {
    /// Id of the user's log.
    pub epoch: String,
    /// Position at which delivery starts: event `n + 1` comes next.
    pub n: u64,
    /// Number of the newest entry in the log.
    pub head: u64,
    /// Whether delivery continues at the position that the client sent.
    pub resumed: bool,
    /// Reason why delivery cannot continue at the requested position: `trimmed` or `unknown_epoch`.
    pub reason: Option<String>,
    /// Interval in which the client must send at least one frame, in milliseconds. Missing in
    /// replies of older nodes.
    pub heartbeat_ms: Option<u64>,
}

/// Error of a request, reported by a node or by this client.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, thiserror::Error)]
#[error("{code}: {message}")]
pub struct Fault {
    /// Error code of the protocol, such as `not_found`.
    pub code: String,
    /// Explanation in English.
    #[serde(default)]
    pub message: String,
    /// Whether the same request can succeed later.
    #[serde(default)]
    pub retry: bool,
    /// Time to wait before the retry, in milliseconds.
    #[serde(default)]
    pub retry_after_ms: Option<u64>,
}

impl Fault {
    /// Creates an error that this client reports itself.
    #[must_use]
    pub fn here(code: &str, message: &str, retry: bool) -> Self {
        Self { code: code.to_owned(), message: message.to_owned(), retry, retry_after_ms: None }
    }
}

/// Device of the user.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Device {
    /// Name of the device.
    pub device: String,
    /// Name of the device for people.
    #[serde(default)]
    pub label: Option<String>,
    /// Last activity of the device, in milliseconds since the Unix epoch.
    #[serde(default)]
    pub last_seen_ms: Option<u64>,
    /// Number of the newest event that the device has acknowledged.
    #[serde(default)]
    pub acked_n: u64,
    /// Whether the device is connected.
    #[serde(default)]
    pub connected: bool,
    /// Whether this is the device of the request.
    #[serde(default)]
    pub current: bool,
}
