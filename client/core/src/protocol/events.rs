//! Events: notifications from a node, with and without a number in the user's log.

use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use super::Change;

/// Numbered event in the user's log.
#[derive(Debug, Clone, PartialEq)]
#[expect(missing_docs, reason = "the fields have the names of the protocol")]
pub enum Entry {
    /// Message to the user.
    Message(Message),
    /// Message that the user has sent from any device.
    Sent(Sent),
    /// Progress of the user's own messages.
    Receipt(Receipt),
    /// Change of a group.
    Group(Change),
    /// Message that is gone.
    Expired(Expired),
    /// Message that was erased for everyone.
    Erased(Erased),
    /// Event that this version of the client does not know, unchanged.
    Other { ev: String, d: serde_json::Value },
    /// Event that this client cannot decode.
    Unreadable { why: String },
}

/// Message to the user or to one of the user's groups.
#[derive(Debug, Clone, PartialEq)]
pub struct Message {
    /// Id that the cluster gave to the message.
    pub mid: String,
    /// Conversation: `u:<sender>` or `g:<group>`.
    pub conv: String,
    /// Sender.
    pub from: String,
    /// Device of the sender. `http` for messages sent over HTTP.
    pub device: String,
    /// Number of the message. Each group, and each direction between two users, counts separately.
    pub seq: u64,
    /// Time of acceptance, in milliseconds since the Unix epoch.
    pub at: u64,
    /// Type of the body, such as `text`.
    pub kind: String,
    /// Content.
    pub body: String,
    /// `mid` of the message that this one answers.
    pub reply_to: Option<String>,
    /// Additional data from the sending client.
    pub client: Option<serde_json::Value>,
    /// Seconds after `at` at which the message disappears. `None` if it does not.
    pub ttl_s: Option<u32>,
    /// Whether the message was erased for everyone. Its content is then empty.
    pub erased: bool,
}

/// Message that the user has sent from any device. All devices of the user get this event.
#[derive(Debug, Clone, PartialEq)]
pub struct Sent {
    /// Id that the cluster gave to the message.
    pub mid: String,
    /// Conversation: `u:<recipient>` or `g:<group>`.
    pub conv: String,
    /// Number of the message. Each group, and each direction between two users, counts separately.
    pub seq: u64,
    /// Time of acceptance, in milliseconds since the Unix epoch.
    pub at: u64,
    /// Id that the sending client gave to the message.
    pub cid: String,
    /// Sending device. `http` for messages sent over HTTP.
    pub device: String,
    /// Type of the body. Missing on the sending device.
    pub kind: Option<String>,
    /// Content. Missing on the sending device.
    pub body: Option<String>,
    /// `mid` of the message that this one answers. Missing on the sending device.
    pub reply_to: Option<String>,
    /// Additional data from the sending client. Missing on the sending device.
    pub client: Option<serde_json::Value>,
    /// Seconds after `at` at which the message disappears. `None` if it does not.
    pub ttl_s: Option<u32>,
    /// Whether the message was erased for everyone. Its content is then empty.
    pub erased: bool,
}

/// Progress of the user's own messages. In a group, the slowest other member counts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Receipt {
    /// Conversation.
    pub conv: String,
    /// Recipient. Missing in groups.
    pub by: Option<String>,
    /// All messages up to this `seq` are on a device of the recipient.
    pub delivered: u64,
    /// The recipient has read all messages up to this `seq`.
    pub read: u64,
    /// Time of the change, in milliseconds since the Unix epoch.
    pub at: u64,
    /// Ranges of `seq` that the watermarks pass, although a recipient never got these messages.
    pub expired: Vec<RangeInclusive<u64>>,
}

/// Message that is gone: usually because no device of the recipient fetched it in time.
///
/// A `mid` of 26 zeros means that the cluster has lost a message to the user's group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Expired {
    /// Conversation.
    pub conv: String,
    /// Id that the cluster gave to the message.
    pub mid: String,
    /// Number of the message.
    pub seq: u64,
}

/// Message that was erased for everyone, or whose time is over. Delete its stored content.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Erased {
    /// Conversation.
    pub conv: String,
    /// Id that the cluster gave to the message.
    pub mid: String,
    /// Number of the message.
    pub seq: u64,
}

/// Event without a number. May be lost.
#[derive(Debug, Clone, PartialEq)]
#[expect(missing_docs, reason = "the fields have the names of the protocol")]
pub enum Signal {
    /// First frame of the node.
    Hello(Hello),
    /// Reply to a ping.
    Pong { head: u64, server_time_ms: u64 },
    /// All events that waited at the login have been sent.
    CaughtUp { n: u64 },
    /// The node is stopping. The client reconnects after `wait_ms`, if possible to `url`.
    GoAway { wait_ms: u64, url: Option<String> },
    /// Change in the presence of a watched user.
    Presence(Presence),
    /// A user is typing, or has stopped.
    Typing(Typing),
    /// Event that this version of the client does not know, unchanged.
    Other { ev: String, d: serde_json::Value },
}

/// First frame of the node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hello {
    /// Name of the node.
    pub node: String,
    /// Interval in which the client must send at least one frame, in milliseconds.
    pub heartbeat_ms: u64,
    /// Number of unacknowledged events after which the node stops sending.
    pub window: u64,
    /// Addresses of the nodes that are up, this one first. Empty if the node does not tell them.
    pub nodes: Vec<String>,
}

/// Presence of a user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Presence {
    /// Name of the user.
    pub user: String,
    /// Whether the user is online.
    pub online: bool,
    /// Last activity, in milliseconds since the Unix epoch. `None` if hidden or unknown.
    #[serde(default)]
    pub last_seen_ms: Option<u64>,
}

/// A user is typing, or has stopped.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Typing {
    /// Conversation: `u:<from>` or `g:<group>`.
    pub conv: String,
    /// Name of the user.
    pub from: String,
    /// `true` while typing, `false` after stopping.
    pub on: bool,
}
