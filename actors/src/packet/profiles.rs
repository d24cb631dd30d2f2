//! Profile summary requests: load many users' names and pictures with one packet per node.

use serde::{Deserialize, Serialize};

use crate::ids::{SessionId, UserId};

/// Request for the profile summaries of users whose shards the receiving node leads.
///
/// Answered by `ShardEvent::Profiles`, in several parts. The answer leaves out users whose shards
/// have another leader.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProfilesRequest {
    /// Session that receives the answer.
    pub session: SessionId,
    /// User who will see the profile summaries.
    pub by: UserId,
    /// Requested users.
    pub users: Vec<UserId>,
}

/// Notice that a user has blocked or unblocked another. Cached profile summaries of these two must
/// be requested again. The notice may be lost, because cached summaries expire soon anyway.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProfileChange {
    /// User whose profile summary has changed.
    pub of: UserId,
    /// User who sees the changed summary.
    pub by: UserId,
}
