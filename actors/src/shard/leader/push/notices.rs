//! Notices: the push notifications that a shard leader passes to the senders.

use crate::ids::{Conversation, DeviceId, Epoch, Kind, Number, Timestamp, UserId};

/// Push notification: a device has not acknowledged messages of one conversation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Notice {
    /// Owner of the device.
    pub user: UserId,
    /// Device to wake.
    pub device: DeviceId,
    /// Conversation that contains the messages.
    pub conv: Conversation,
    /// Sender of the signal or of the message in entry `n`. The group, if that is not in memory.
    pub sender: UserId,
    /// Entry number of one unreported message, usually the first.
    pub n: Number,
    /// Kind of the message in entry `n`. `None` if the message is not in memory.
    pub kind: Option<Kind>,
    /// Whether that message is urgent.
    pub urgent: bool,
    /// Signal that causes the notification. Then `n` is the newest entry of the log.
    pub signal: Option<u64>,
    /// Number of messages in this conversation that the user has not read on any device.
    pub unread: u64,
    /// Time at which entry `n` was logged.
    pub since: Timestamp,
    /// Epoch of the log to which `n` belongs.
    pub epoch: Epoch,
    /// Time of the device's last activity.
    pub seen: Timestamp,
    /// Newest entry that the device has acknowledged.
    pub acked: Number,
    /// Push subscription of the device, if it is a browser that has one.
    pub subscription: Option<Box<str>>,
    /// End of the user's mute of the conversation. 0 without one, or if the message passes it.
    pub muted_until: Timestamp,
    /// Push services that the notification is for.
    pub services: Services,
}

/// Push services that get a notification.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Services {
    /// The operator's service, and that of the browser.
    Both,
    /// Only the operator's service: the browser still shows a notification about these messages.
    Operator,
    /// Only the browser's service: the operator's gets a notification after its pause.
    Browser,
    /// Only the service of a browser that announces all unread conversations at each push.
    LookingBrowser,
}
