//! Presence packets: online status and typing notifications. They are not stored and may be lost.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::ids::{Conversation, GroupId, Timestamp, UserId};

/// Online status and last-seen time of a user.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Presence {
    /// Whether a session of the user is connected and active.
    pub online: bool,
    /// Time of the last known activity, or `None` if there was none.
    pub last_seen: Option<Timestamp>,
}

/// Report whether a person attends to a client. Its times count from the arrival.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum AttentionReport {
    /// The client counts as attended for this time.
    For(Duration),
    /// Nobody has attended to the client for this time.
    NotFor(Duration),
}

impl AttentionReport {
    /// Time for which a client counts as attended after its report.
    pub const LEASE: Duration = Duration::from_secs(45);
}

/// Request of a session that concerns the presence of a mailbox owner, or a typing notification to
/// them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PresenceRequest {
    /// Subscribe to the owner's presence for a limited time. Answered by `ShardEvent::Presence`, at
    /// once and after each change.
    Watch {
        /// User who subscribes.
        by: UserId,
        /// Online status that the client was told last, if any.
        knows: Option<bool>,
    },
    /// End the subscription.
    Unwatch,
    /// A user is typing in this group, or has stopped. Older versions send this for users, too.
    Typing {
        /// The typing user.
        from: UserId,
        /// `true` while the user is typing, `false` when they have stopped.
        on: bool,
    },
    /// The session's own user is typing to another user, or has stopped. Blocked users are not
    /// notified.
    TypingTo {
        /// The other user.
        to: UserId,
        /// `true` while the user is typing, `false` when they have stopped.
        on: bool,
    },
    /// The session's own user is typing in a group, or has stopped.
    TypingIn {
        /// The group.
        group: GroupId,
        /// `true` while the user is typing, `false` when they have stopped.
        on: bool,
    },
    /// Like `Typing`, from the leader of the typing user's shard.
    TypingExcept {
        /// The typing user.
        from: UserId,
        /// `true` while the user is typing, `false` when they have stopped.
        on: bool,
        /// Users who are not notified, in alphabetical order.
        blocked: Box<[UserId]>,
    },
}

/// Typing notification for connected users whose shards the receiving node leads.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Typing {
    /// The conversation, as its recipients name it.
    pub conv: Conversation,
    /// The typing user.
    pub from: UserId,
    /// `true` while the user is typing, `false` when they have stopped.
    pub on: bool,
    /// Users to notify.
    pub to: Vec<UserId>,
}
