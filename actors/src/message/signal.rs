//! Signals: short messages to the connected devices of a user. They are never stored.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::ids::{Conversation, DeviceId, UserId};

/// Short message to the connected devices of a user, for example to set up a call.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Signal {
    /// Random number. A repeated request has the same one, and reaches each device once.
    pub id: u64,
    /// The conversation, as its recipient names it.
    pub conv: Conversation,
    /// User who sends the signal.
    pub from: UserId,
    /// Device that sends the signal. It does not receive the signal itself.
    pub device: DeviceId,
    /// Content. Nodes do not interpret it.
    pub body: Arc<str>,
    /// Whether devices without a connection get a push notification at once.
    pub urgent: bool,
}
