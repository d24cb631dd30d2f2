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
        /// Name of the client's device. Each device of a user needs its own name.
        pub device: DeviceId as Device = read_device,
        /// Position up to which the client has stored the log. Without a position, delivery
        /// continues after the last entry that this device has acknowledged.
        pub resume: Option<Start> as Option<LogPosition> = optional(read_resume),
        /// Maximum time between two frames of the client, in milliseconds. Replaces the value from
        /// the event `hello`.
        #[schema(minimum = 1_000, maximum = 300_000)]
        pub heartbeat_ms: Option<u64> = optional(read_heartbeat),
        /// Whether a person attends to the client. With this field, the client must report its
        /// attention by `attention`, and confirm urgent signals by `signal.confirm`.
        pub attended: Option<bool> = optional(field::flag),
    }

    /// Position in the user's log.
    struct LogPosition {
        /// Number of the newest entry that the client has stored. Acknowledges all entries up to
        /// and including this number.
        n: u64 = field::whole,
        /// Epoch of the log that `n` belongs to, from the reply to `auth`. An unknown epoch starts
        /// delivery again with the oldest stored entry.
        epoch: Box<str> = field::text,
        /// Field `mark` of the event `n`. With the mark, the server detects a rollback of its data,
        /// and answers as for an unknown epoch.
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
        /// Name of the client's device, from the request.
        pub device: DeviceId as Device,
        /// Epoch of the user's log. Send the value in `resume` at the next login.
        epoch: Epoch as schemas::Epoch,
        /// Number of the entry after which delivery starts: event `n + 1` comes next.
        pub n: u64,
        /// Number of the newest entry in the user's log. The event `caught_up` follows after this
        /// entry.
        pub head: u64,
        /// Whether delivery continues at the position in `resume`. Always `false` without `resume`.
        resumed: bool,
        /// Maximum time between two frames of the client, in milliseconds. The server closes the
        /// connection after three times this time without a frame.
        heartbeat_ms: u64,
        /// Reason why the log lacks entries that the client has not received. Missing if the log
        /// has all of them.
        #[schema(nullable = false)]
        reason: Option<ResetReason>,
        /// Time for which a report of attention lasts, in milliseconds. Missing if the client has
        /// sent no report, or if the node is too old for them.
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
