//! Signal frames: the request `signal`, its reply and its event.

use actors::ids::{Conversation, DeviceId, UserId};

use super::Error;
use super::encode::outgoing;
use super::field::{self, incoming, optional};
use crate::protocol::schemas::{Conv, Device, User};

/// Maximum size of a signal's body, in bytes.
const BODY_BYTES_MAX: usize = 16 * 1024;

incoming! {
    /// Signal to send.
    pub(crate) struct SignalRequest {
        /// Recipient: `u:<user>` for a user, `g:<group>` for the other members of a group. With the
        /// caller's own name, the caller's other devices.
        pub to: Conversation as Conv = field::conversation,
        /// Content, which the server does not interpret: at most 16 KiB.
        #[schema(max_length = 16384)]
        pub body: Box<str> = field::limited_text::<BODY_BYTES_MAX>,
        /// Whether sleeping devices get a push notification at once.
        pub urgent: Option<bool> = optional(field::flag),
    }
}

outgoing! {
    /// Receivers of a signal.
    pub(super) struct SignalResponse {
        /// Number of devices that received the signal, without those of users whose online status
        /// is hidden from the caller.
        pub told: u32,
    }

    /// Signal of a device.
    pub(super) struct DeviceSignal<'a> {
        /// Conversation that the signal belongs to: `u:<from>` or `g:<group>`.
        pub conv: &'a Conversation as Conv,
        /// User who has sent the signal.
        pub from: &'a UserId as User,
        /// Device that has sent the signal.
        pub device: &'a DeviceId as Device,
        /// Content.
        #[schema(max_length = 16384)]
        pub body: &'a str,
    }
}
