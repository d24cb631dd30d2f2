//! Signal frames: the request `signal`, its reply and its event.

use actors::ids::{Conversation, DeviceId, UserId};

use super::Error;
use super::encode::outgoing;
use super::field::{self, Field, incoming, optional};
use crate::protocol::schemas::{Conv, Device, User};

/// Maximum size of a signal's body, in bytes.
const BODY_BYTES_MAX: usize = 16 * 1024;

incoming! {
    /// Signal to send.
    pub(crate) struct SignalRequest {
        /// Recipient: `u:<user>` or `g:<group>`. The caller's own name addresses the caller's other
        /// devices.
        pub to: Conversation as Conv = field::conversation,
        /// Content, opaque to the server: at most 16 KiB.
        #[schema(max_length = 16384)]
        pub body: Box<str> = field::limited_text::<BODY_BYTES_MAX>,
        /// Whether offline devices get a push notification immediately.
        pub urgent: Option<bool> = optional(field::flag),
    }

    /// Urgent signal that the client has received.
    pub(super) struct ConfirmSignalRequest {
        /// Field `ring` of the event `signal`.
        pub ring: u64 as String = read_ring,
    }
}

/// Returns the id of a signal as text, because JavaScript has no numbers of 64 bits.
pub(super) fn ring_text(id: u64) -> String {
    format!("{id:016x}")
}

fn read_ring(field: Field<'_>) -> Result<u64, Error> {
    u64::from_str_radix(&field::text(field)?, 16)
        .map_err(|_| field.must_be("the field `ring` of a signal"))
}

outgoing! {
    /// Receivers of a signal.
    pub(super) struct SignalResponse {
        /// Number of devices that received the signal, excluding users whose online status is
        /// hidden from the caller.
        pub told: u32,
    }

    /// Signal of a device.
    pub(super) struct DeviceSignal<'a> {
        /// Conversation: `u:<from>` or `g:<group>`.
        pub conv: &'a Conversation as Conv,
        /// Sending user.
        pub from: &'a UserId as User,
        /// Sending device.
        pub device: &'a DeviceId as Device,
        /// Content.
        #[schema(max_length = 16384)]
        pub body: &'a str,
        /// Id of an urgent signal, for `signal.confirm`. Only for clients that report their
        /// attention.
        #[schema(nullable = false)]
        pub ring: Option<&'a str>,
    }
}
