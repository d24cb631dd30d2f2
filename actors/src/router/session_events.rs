//! Inbound events: everything that a client session receives from the cluster.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{Addition, NotAdded};
use crate::ids::{ShardId, UserId};
use crate::message::Refusal;
use crate::packet::ShardEvent;

/// Event for a client session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Inbound {
    /// Answer or push of a shard leader.
    Tell(ShardEvent),
    /// A watched shard has another leader, or its leader is reachable again.
    LeaderChanged(ShardId),
    /// Result of a check whether users exist.
    Looked {
        /// Number of the session's request.
        request: u32,
        /// Name of a user who does not exist, or `None` if all exist.
        unknown: Result<Option<UserId>, Refusal>,
    },
    /// Result of the check of a group's new members.
    Admitted {
        /// Number of the session's request.
        request: u32,
        /// Command to send to the group.
        result: Result<Box<Addition>, NotAdded>,
    },
    /// Display names of users, as far as they are known.
    Named {
        /// Number of the session's request.
        request: u32,
        /// Known display names.
        names: BTreeMap<UserId, Arc<str>>,
    },
    /// Result of a request to erase a message.
    Erased {
        /// Number of the session's request.
        request: u32,
        /// Refusal, if the message was not erased.
        result: Result<(), Refusal>,
    },
    /// Result of a signal.
    Signalled {
        /// Number of the session's request.
        request: u32,
        /// Number of devices that received the signal.
        told: Result<u32, Refusal>,
    },
    /// The nodes of the cluster have changed. Has their addresses for clients.
    Nodes(Arc<[Arc<str>]>),
    /// The node is draining. The client must reconnect to another node.
    Drain {
        /// Time before the client reconnects, in milliseconds.
        wait_ms: u64,
        /// Address of another node for clients, if one is known to accept them.
        elsewhere: Option<Arc<str>>,
    },
    /// The node has lost its links to a majority of the nodes.
    MajorityLost,
}
