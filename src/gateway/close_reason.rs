//! Close reasons: close codes of the WebSocket, with texts for developers.

use actors::packet::DetachReason;

use super::TokenRefused;
use super::wire::{Format, FrameError};

/// Reason why a login was refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum NotAdmitted {
    /// The access token is invalid or expired.
    #[error(transparent)]
    Token(#[from] TokenRefused),
    /// The user has the maximum number of connections to this node.
    #[error("this user has too many connections to this node; close another one first")]
    TooMany,
}

/// Reason why the node closes a connection. The protocol page lists the close codes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CloseReason {
    GoAway,
    HeartbeatLost,
    SlowConsumer,
    Overloaded,
    Unavailable,
    TokenExpired,
    BadFrame(BadFrame),
    TooBig,
    AuthenticationFailed,
    /// No `auth` before the deadline.
    NoAuth,
    DeviceRemoved,
    /// The device is removed, and must erase its data.
    Erased,
    Revoked,
    Replaced,
    TooManyDevices,
    TooManyConnections,
}

impl From<DetachReason> for CloseReason {
    fn from(closed: DetachReason) -> Self {
        match closed {
            DetachReason::DeviceRemoved => Self::DeviceRemoved,
            DetachReason::Erased => Self::Erased,
            DetachReason::Revoked => Self::Revoked,
            DetachReason::Replaced => Self::Replaced,
            DetachReason::Lost => Self::Unavailable,
        }
    }
}

/// Error in a frame that closes the connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum BadFrame {
    /// The bytes are no frame of the connection's format.
    Unparsable(FrameError),
    /// The WebSocket message is binary on a JSON connection, or text on a MessagePack connection.
    OtherKind(Format),
    /// The client violates the WebSocket protocol.
    WebSocket,
}

impl BadFrame {
    /// Returns an explanation for developers. A close frame has room for 123 bytes (RFC 6455,
    /// section 5.5).
    const fn reason(self) -> &'static str {
        match self {
            Self::Unparsable(FrameError::Malformed(Format::Json)) => "bad frame: not valid JSON",
            Self::Unparsable(FrameError::Malformed(Format::Msgpack)) => {
                "bad frame: not valid msgpack"
            }
            Self::Unparsable(FrameError::NotAnObject) => "bad frame: not an object",
            Self::OtherKind(Format::Json) => {
                "bad frame: this connection uses JSON in text messages"
            }
            Self::OtherKind(Format::Msgpack) => {
                "bad frame: this connection uses msgpack in binary messages"
            }
            Self::WebSocket => "bad frame: WebSocket protocol violation",
        }
    }
}

impl CloseReason {
    pub(super) const fn code(self) -> u16 {
        match self {
            Self::GoAway => 4001,
            Self::HeartbeatLost | Self::NoAuth => 4002,
            Self::SlowConsumer => 4008,
            Self::Overloaded => 4009,
            Self::Unavailable => 4010,
            Self::TokenExpired => 4101,
            Self::BadFrame(_) => 4300,
            Self::TooBig => 4302,
            Self::AuthenticationFailed | Self::Revoked => 4303,
            Self::DeviceRemoved | Self::Erased => 4304,
            Self::Replaced => 4305,
            Self::TooManyDevices => 4306,
            Self::TooManyConnections => 4307,
        }
    }

    pub(super) const fn reason(self) -> &'static str {
        match self {
            Self::GoAway => "node shuts down: reconnect to another node",
            Self::HeartbeatLost => "no frame within three times heartbeat_ms",
            Self::SlowConsumer => "client reads too slowly",
            Self::Overloaded => "too many refused messages: log in again and repeat them",
            Self::Unavailable => "mailbox unavailable or renewed: reconnect",
            Self::TokenExpired => "access token expired",
            Self::BadFrame(why) => why.reason(),
            Self::TooBig => "frame larger than frame_bytes_max",
            Self::AuthenticationFailed => "authentication failed",
            Self::NoAuth => "no auth within auth_deadline_ms",
            Self::DeviceRemoved => "device signed out",
            // Clients compare this text. Released ones erase their data after it.
            Self::Erased => "device removed",
            Self::Revoked => "access token revoked",
            Self::Replaced => "replaced by a newer connection of this device",
            Self::TooManyDevices => "too many devices",
            Self::TooManyConnections => "too many connections of this user",
        }
    }
}
