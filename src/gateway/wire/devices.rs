//! Device frames: list and remove devices, and subscribe to push notifications.

use actors::ids::DeviceId;
use actors::message::DeviceInfo;

use super::Error;
use super::encode::outgoing;
use super::field::{self, Field, incoming, optional};
use crate::protocol::schemas::{Device, DeviceLabel};

/// Maximum size of a push subscription, in bytes.
const SUBSCRIPTION_BYTES_MAX: usize = 2_048;

incoming! {
    /// Device to remove.
    pub(super) struct RemoveDeviceRequest {
        /// Name of the device.
        pub device: DeviceId as Device = read_device,
    }

    /// Push subscription of the client's browser.
    pub(super) struct SubscribeRequest {
        /// The browser's `PushSubscription` as JSON text, at most 2 KiB. An empty string
        /// unsubscribes. If omitted, nothing changes.
        #[schema(max_length = 2048)]
        pub subscription: Option<Box<str>> =
            optional(field::limited_text::<SUBSCRIPTION_BYTES_MAX>),
    }
}

fn read_device(field: Field<'_>) -> Result<DeviceId, Error> {
    field.parse(DeviceId::parse)
}

outgoing! {
    /// Key of the server for push subscriptions.
    pub(super) struct SubscribeResponse<'a> {
        /// Public key in base64url, for `applicationServerKey` of `PushManager.subscribe`. Missing
        /// if Web Push is disabled.
        #[schema(nullable = false)]
        pub key: Option<&'a str>,
    }

    /// Devices of the caller.
    pub(super) struct DevicesResponse<'a> {
        /// All devices of the caller except dormant ones, at most 8.
        devices: Vec<DeviceStatus<'a>>,
    }

    /// Device with its last activity and its position in the user's log.
    struct DeviceStatus<'a> {
        /// Name of the device.
        device: &'a DeviceId as Device,
        /// Display name of the device, if a login has set one.
        #[schema(nullable = false)]
        label: Option<&'a str> as Option<DeviceLabel>,
        /// Time of the device's last activity, in milliseconds since the Unix epoch.
        last_seen_ms: u64,
        /// Number of the newest log entry that the device has acknowledged.
        acked_n: u64,
        /// Whether the device has an open connection.
        connected: bool,
        /// Whether this is the device of this connection.
        current: bool,
    }
}

impl<'a> DevicesResponse<'a> {
    /// `current` is the device of the connection.
    pub(super) fn new(list: &'a [DeviceInfo], current: Option<&DeviceId>) -> Self {
        let status = |info: &'a DeviceInfo| DeviceStatus {
            device: &info.device,
            label: info.label.as_deref(),
            last_seen_ms: info.last_seen.0,
            acked_n: info.acked.0,
            connected: info.connected,
            current: current == Some(&info.device),
        };
        Self { devices: list.iter().map(status).collect() }
    }
}
