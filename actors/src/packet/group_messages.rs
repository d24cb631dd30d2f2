//! Group message requests: fetch messages of a large group from any replica of its shard.

use serde::{Deserialize, Serialize};

use crate::ids::{GroupId, Seq, ShardId};
use crate::message::Entry;

/// Request for messages of a group, on behalf of a member's shard leader.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fetch {
    /// Shard whose leader asks.
    pub from: ShardId,
    /// Request id that the answer repeats.
    pub ticket: u64,
    /// The group.
    pub group: GroupId,
    /// First requested message.
    pub first: Seq,
    /// Last requested message.
    pub last: Seq,
}

/// Answer of a replica to `Fetch`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FetchReply {
    /// Shard whose leader asked.
    pub to: ShardId,
    /// Id of the request.
    pub ticket: u64,
    /// The requested group. Used to recognise late and repeated answers.
    pub group: GroupId,
    /// The first of the requested messages, as many as fit into one packet.
    pub messages: Vec<Entry>,
    /// Newest entry of the group that is no longer stored. Only a leader reports this, and other
    /// replicas send 0.
    pub gone: Seq,
}
