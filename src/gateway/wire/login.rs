//! Login frames: the request `auth` and its reply.

use std::ops::RangeInclusive;
use std::time::Duration;

use actors::ids::{DeviceId, Epoch, Number, UserId, millis};
use actors::message::recovery::ordinary_device;
use actors::message::{EntryMark, Position, Resume, Resumed};
use actors::packet::Start;
use utoipa::ToSchema;

use super::Error;
use super::encode::{Encode, outgoing};
use super::field::{self, Field, incoming, optional};
use super::writer::Writer;
use crate::protocol::draft::FieldValue;
use crate::protocol::schemas::{self, Device, User};

/// Heartbeat intervals that a client can choose, in milliseconds.
const HEARTBEAT_MS: RangeInclusive<u64> = 1_000..=300_000;

incoming! {
    /// Access token, device name and position of a client that logs in.
    #[schema(as = AuthRequest)]
    pub(crate) struct Login {
        /// Access token from `/v1/register`, `/v1/login`, `/v1/token` or the operator's external
        /// issuer.
        pub token: Box<str> = field::text,
        /// Name of the client's device, unique among the user's devices.
        pub device: DeviceId as Device = read_device,
        /// Stored position in the log. By default, delivery resumes after the device's last
        /// acknowledged entry.
        pub resume: Option<Start> as Option<LogPosition> = optional(read_resume),
        /// Heartbeat interval, in milliseconds. Overrides the value in `hello`.
        #[schema(minimum = 1_000, maximum = 300_000)]
        pub heartbeat_ms: Option<u64> = optional(read_heartbeat),
        /// Whether the user is actively using the client. A client that sets this field must also
        /// send `attention` and `signal.confirm`.
        pub attended: Option<bool> = optional(field::flag),
    }

    /// Position in the user's log.
    struct LogPosition {
        /// Number of the newest stored entry. Acts as an `ack`.
        n: u64 = field::whole,
        /// Epoch that `n` belongs to, from the reply to `auth`. With an unknown epoch, delivery
        /// restarts at the oldest entry.
        epoch: Box<str> = field::text,
        /// `mark` of the event `n`. Lets the server detect a rollback of its data.
        mark: Option<u32> = optional(read_mark),
    }
}

impl Login {
    /// Returns the time in which the client will send at least one frame, if it has chosen one.
    pub(crate) fn heartbeat(&self) -> Option<Duration> {
        self.heartbeat_ms.map(Duration::from_millis)
    }
}

fn read_device(field: Field<'_>) -> Result<DeviceId, Error> {
    field.parse(ordinary_device)
}

fn read_resume(field: Field<'_>) -> Result<Start, Error> {
    let LogPosition { n, epoch, mark } = field::object(field)?;
    // Text that is no valid epoch counts as an unknown epoch.
    let resume = Resume { n: Number(n), epoch: Epoch::parse(&epoch).unwrap_or_default() };
    Ok(mark.map_or(Start::Resume(resume), |mark| Start::Marked(resume, EntryMark(mark))))
}

fn read_mark(field: Field<'_>) -> Result<u32, Error> {
    let mark = field.value()?.number().and_then(|mark| u32::try_from(mark).ok());
    mark.ok_or_else(|| field.must_be("the `mark` of an event: an integer from 0 to 4294967295"))
}

fn read_heartbeat(field: Field<'_>) -> Result<u64, Error> {
    let ms = field.value()?.number().filter(|ms| HEARTBEAT_MS.contains(ms));
    ms.ok_or_else(|| field.must_be("an integer from 1000 to 300000"))
}

outgoing! {
    /// Identity of the client, and position at which delivery starts.
    pub(crate) struct AuthResponse {
        /// Name of the user, from the access token.
        pub user: UserId as User,
        /// Name of the device, from the request.
        pub device: DeviceId as Device,
        /// Epoch of the user's log. Send the value in `resume` at the next login.
        epoch: Epoch as schemas::Epoch,
        /// Position after which delivery starts: event `n + 1` comes next.
        pub n: u64,
        /// Number of the newest entry in the log. `caught_up` follows this entry.
        pub head: u64,
        /// Whether delivery continues at `resume`. Always `false` without `resume`.
        resumed: bool,
        /// Heartbeat interval, in milliseconds. The server closes the connection after three
        /// intervals without a frame.
        heartbeat_ms: u64,
        /// Why the client has missed entries that the log no longer has. Missing otherwise.
        #[schema(nullable = false)]
        reason: Option<ResetReason>,
        /// Lifetime of an attention report, in milliseconds. Missing if the client sent no report,
        /// or the node does not support them.
        #[schema(nullable = false)]
        pub attention_ms: Option<u64>,
    }
}

/// Reason why delivery does not continue at the requested position.
///
/// `unknown_epoch`: the position belongs to another epoch of the log, or to entries that the server
/// has lost. `trimmed`: the server has deleted entries after the position.
#[derive(Debug, Clone, PartialEq, Eq, ToSchema)]
#[schema(rename_all = "snake_case")]
enum ResetReason {
    /// The position belongs to another epoch of the log.
    UnknownEpoch,
    /// The server has deleted entries after the position.
    Trimmed,
}

impl Encode for ResetReason {
    fn encode(&self, frame: &mut Writer) {
        frame.text(match self {
            Self::UnknownEpoch => "unknown_epoch",
            Self::Trimmed => "trimmed",
        });
    }
}

impl AuthResponse {
    pub(crate) fn new(
        user: UserId,
        device: DeviceId,
        position: Position,
        heartbeat: Duration,
    ) -> Self {
        Self {
            user,
            device,
            epoch: position.epoch,
            n: position.from.0,
            head: position.head.0,
            resumed: position.resumed == Resumed::Yes,
            heartbeat_ms: millis(heartbeat),
            attention_ms: None,
            reason: match position.resumed {
                Resumed::Yes | Resumed::NotAsked => None,
                Resumed::UnknownEpoch => Some(ResetReason::UnknownEpoch),
                Resumed::Trimmed => Some(ResetReason::Trimmed),
            },
        }
    }
}
