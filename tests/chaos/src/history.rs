//! History: client operations, received events and faults of a run, one JSON object per line.
//!
//! The lines are in the order of observation. The format does not depend on the cluster's
//! implementation, so any client of the protocol can record a history.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// Line of a history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Line {
    /// Time since the start of the run, in microseconds, from a monotonic clock.
    pub(crate) at: u64,
    /// Content of the line.
    #[serde(flatten)]
    pub(crate) what: Occurrence,
}

/// Kind of line.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "what", rename_all = "snake_case")]
pub(crate) enum Occurrence {
    /// Start of the run.
    Run {
        /// Seed of the random numbers.
        seed: u64,
        /// Command that repeats the run.
        command: String,
        /// Number of nodes.
        nodes: u16,
        /// Devices of each user.
        users: BTreeMap<String, Vec<String>>,
        /// Lifetime of an undelivered message, in milliseconds.
        expiry_ms: u64,
    },
    /// First attempt to send a message. Retries are not recorded.
    Invoke {
        /// The sender.
        user: String,
        /// Device of the sender.
        device: String,
        /// Message id chosen by the client.
        cid: String,
        /// Recipient: `u:<user>` or `g:<group>`.
        to: String,
        /// Text: the `cid`, alone or followed by a space and more text.
        body: String,
    },
    /// Successful reply to `send`: the node has accepted the message.
    Ok {
        /// The sender.
        user: String,
        /// Message id chosen by the client.
        cid: String,
        /// Message id chosen by the node.
        mid: String,
        /// Sequence number in the conversation.
        seq: u64,
        /// Whether the node had already accepted the message.
        dup: bool,
        /// Number of attempts, from 1.
        tries: u32,
        /// Node that replied.
        via: String,
    },
    /// Final refusal: the message must never appear. A message without `Ok` or `Refused` has an
    /// unknown result.
    Refused {
        /// The sender.
        user: String,
        /// Message id chosen by the client.
        cid: String,
        /// Error code.
        code: String,
    },
    /// New authenticated socket, which receives the entries after `n`.
    Attached {
        /// Owner of the log.
        user: String,
        /// Device of the owner.
        device: String,
        /// Node of the socket.
        via: String,
        /// Epoch of the log.
        epoch: String,
        /// Number of the last entry that the socket skips.
        n: u64,
        /// Whether the node accepted the resume position of the client, if any.
        resumed: bool,
    },
    /// Numbered event on a device, including repeats.
    Event {
        /// Owner of the log.
        user: String,
        /// Device that received the event.
        device: String,
        /// Number of the log entry.
        n: u64,
        /// Content of the event.
        event: Event,
    },
    /// Acknowledgement of all entries up to `n` by a device, through `ack`, `ping`, `read` or a
    /// resume.
    Acked {
        /// Owner of the log.
        user: String,
        /// Device of the owner.
        device: String,
        /// Highest acknowledged entry.
        n: u64,
    },
    /// Read marker: the user has read a conversation up to `seq`. The device has acknowledged this
    /// message before.
    Read {
        /// Reader.
        user: String,
        /// Device of the reader.
        device: String,
        /// `u:<user>` or `g:<group>`.
        conv: String,
        /// Highest read sequence number.
        seq: u64,
    },
    /// End of a socket.
    Closed {
        /// Owner of the log.
        user: String,
        /// Device of the owner.
        device: String,
        /// WebSocket close code; absent after a broken connection.
        code: Option<u16>,
    },
    /// Start of a fault.
    Fault {
        /// Number of the fault, from 1.
        id: u32,
        /// Kind, such as `kill_one`.
        kind: String,
        /// Description with nodes and duration.
        detail: String,
        /// Names of the affected nodes.
        nodes: Vec<String>,
    },
    /// End of a fault.
    Healed {
        /// Number of the fault.
        id: u32,
    },
    /// Recovery from a fault: every shard has a leader, and all replicas are nearly up to date.
    Whole {
        /// Number of the fault.
        id: u32,
    },
    /// Deviation that the run has tolerated.
    Excused {
        /// Name in the output, without a comma.
        cause: String,
    },
}

/// Content of a numbered event.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "ev", rename_all = "snake_case")]
pub(crate) enum Event {
    /// Message to the user, or to a group of the user.
    Message {
        /// Message id chosen by the node.
        mid: String,
        /// `g:<group>`; absent for a direct message.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        conv: Option<String>,
        /// The sender.
        from: String,
        /// Sequence number in the conversation.
        seq: u64,
        /// Text: the `cid`, alone or followed by a space and more text.
        body: String,
    },
    /// Message that the user has sent.
    Sent {
        /// Message id chosen by the node.
        mid: String,
        /// Recipient: `u:<user>` or `g:<group>`.
        conv: String,
        /// Sequence number in the conversation.
        seq: u64,
        /// Message id chosen by the client.
        cid: String,
    },
    /// Receipt: delivery and reading of the user's messages.
    Receipt {
        /// `u:<user>` for one recipient, or `g:<group>` for all other members together.
        conv: String,
        /// Highest delivered sequence number.
        delivered: u64,
        /// Highest read sequence number.
        read: u64,
    },
    /// Event that only takes a number here: `read`, or `none` on the device that has read.
    Other,
    /// Expiry of a message that the recipient did not fetch in time.
    Expired {
        /// Recipient: `u:<user>`.
        conv: String,
        /// Message id chosen by the node.
        mid: String,
        /// Sequence number in the conversation.
        seq: u64,
    },
    /// Change of a group. The user is a member before or after the change.
    Group {
        /// `g:<group>`.
        conv: String,
        /// Sequence number in the group.
        seq: u64,
        /// User who made the change.
        by: String,
        /// Kind of change. `created` and `added` add the `users`, `removed` removes them, and
        /// `left` removes `by`. Other kinds keep the members.
        change: String,
        /// Users that the change adds or removes; empty for `left`.
        users: Vec<String>,
        /// All other fields of the event as JSON, equal for all members.
        says: String,
    },
}
