//! Request decoder: reads the requests of clients from their frames.

use std::borrow::Cow;
use std::ops::RangeInclusive;
use std::time::Duration;

use actors::ids::{BadName, Cid, Conversation, DeviceId, Epoch, MessageId, Number, Seq};
use actors::message::Resume;
use actors::message::recovery::ordinary_device;

use super::group::{self, GroupRequest};
use super::people::{self, PeopleRequest};
use super::presence::{self, PresenceRequest};
use super::raw::Raw;
use super::signal::{self, SignalRequest};
use super::{Code, Error, Format};
use crate::protocol::draft::{Draft, DraftFields, Fault, FieldValue, InvalidField};
use crate::protocol::names;

/// Maximum length of an `id`, in characters.
const ID_CHARACTERS_MAX: usize = 64;
/// Maximum size of a message body, in bytes.
const BODY_BYTES_MAX: usize = 32 * 1024;
/// Maximum size of a push subscription, in bytes.
const SUBSCRIPTION_BYTES_MAX: usize = 2_048;
/// Maximum number of entries in one `pull`.
const PULL_MAX: u64 = 256;
/// Heartbeat intervals that a client can choose, in milliseconds.
const HEARTBEAT_MS: RangeInclusive<u64> = 1_000..=300_000;

/// Error in a WebSocket message that is no frame. The connection closes with code 4300.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FrameError {
    /// The message violates the rules of the format.
    Malformed(Format),
    /// The message is valid, but no object.
    NotAnObject,
}

/// Frame with its `id`, and with the request or the error in it.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Frame {
    /// Id that the reply repeats. Without an id, there is no reply to a successful request.
    pub id: Option<Box<str>>,
    /// Whether the request is an `auth`, even with an error.
    pub auth: bool,
    /// Decoded request, or the reason why it is invalid.
    pub request: Result<Request, Error>,
}

/// Request of a client.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Request {
    /// `auth`
    Auth(Box<Login>),
    /// `ack`
    Ack(Number),
    /// `ping`, with an optional acknowledgement.
    Ping(Option<Number>),
    /// `pull`
    Pull {
        /// Number of the entry before the first requested one.
        after: Number,
        /// Maximum number of entries.
        limit: u16,
    },
    /// `send`
    Send(Box<Draft>),
    /// `read`
    Read {
        /// Conversation that the user has read.
        conv: Conversation,
        /// Number of the newest message that the user has read.
        seq: Seq,
    },
    /// `erase`
    Erase(Conversation, MessageId),
    /// `device.list`
    Devices,
    /// `device.remove`
    RemoveDevice(DeviceId),
    /// `device.push`. An empty text ends the subscription; `None` only requests the key.
    Subscribe(Option<Box<str>>),
    /// `group.…`, `receipts`
    Group(Box<GroupRequest>),
    /// `watch`, `unwatch`, `typing`
    Presence(PresenceRequest),
    /// `signal`
    Signal(SignalRequest),
    /// `block`, `unblock`, `blocked`, `settings`, `profile`
    People(Box<PeopleRequest>),
}

/// Parameters of `auth`.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Login {
    /// Access token.
    pub token: Box<str>,
    /// Device of the client.
    pub device: DeviceId,
    /// Position up to which the client has stored the log.
    pub resume: Option<Resume>,
    /// Time in which the client will send at least one frame.
    pub heartbeat: Option<Duration>,
}

/// Decodes a frame. Fails only if the message is no frame; other errors are in `Frame::request`.
pub(crate) fn decode(format: Format, bytes: &[u8]) -> Result<Frame, FrameError> {
    let raw = match format {
        Format::Json => {
            let malformed = |_| FrameError::Malformed(format);
            Raw::Json(std::str::from_utf8(bytes).map_err(malformed)?)
        }
        Format::Msgpack => Raw::Msgpack(bytes),
    };
    let [id, op, d] = raw.fields(&["id", "op", "d"]).ok_or_else(|| match raw.is_no_object() {
        true => FrameError::NotAnObject,
        false => FrameError::Malformed(format),
    })?;
    let op = text("op", op);
    let auth = op.as_deref() == Ok("auth");
    let id = match id.filter(|id| !id.is_null()) {
        None => None,
        Some(id) => match id.text() {
            Some(id) if id.chars().count() <= ID_CHARACTERS_MAX => Some(id.into()),
            _ => {
                let request = Err(wrong("id", "a string of at most 64 characters"));
                return Ok(Frame { id: None, auth, request });
            }
        },
    };
    let request = op.and_then(|op| request(&op, d, format));
    Ok(Frame { id, auth, request })
}

fn request(op: &str, d: Option<Raw<'_>>, format: Format) -> Result<Request, Error> {
    let empty = match format {
        Format::Json => Raw::Json("{}"),
        Format::Msgpack => Raw::Msgpack(&[0x80]),
    };
    let d = d.filter(|d| !d.is_null()).unwrap_or(empty);
    match op {
        "auth" => auth(d),
        "ack" => fields(d, &["n"]).and_then(|[n]| Ok(Request::Ack(number("n", n)?))),
        "ping" => fields(d, &["n"]).and_then(|[n]| {
            let n = n.filter(|n| !n.is_null());
            Ok(Request::Ping(n.map(|n| number("n", Some(n))).transpose()?))
        }),
        "pull" => pull(d),
        "send" => send(d),
        "read" => fields(d, &["conv", "seq"]).and_then(|[conv, seq]| {
            let conv = parsed("conv", conv, names::conversation)?;
            Ok(Request::Read { conv, seq: Seq(whole("seq", seq)?) })
        }),
        "erase" => fields(d, &["conv", "mid"]).and_then(|[conv, mid]| {
            let conv = parsed("conv", conv, names::conversation)?;
            Ok(Request::Erase(conv, parsed("mid", mid, MessageId::parse)?))
        }),
        "device.list" => fields(d, &[]).map(|[]| Request::Devices),
        "device.remove" => fields(d, &["device"]).and_then(|[device]| {
            Ok(Request::RemoveDevice(parsed("device", device, DeviceId::parse)?))
        }),
        "device.push" => subscribe(d),
        "signal" => signal::request(d).map(Request::Signal),
        _ => {
            let asked = group::request(op, d).or_else(|| presence::request(op, d));
            asked
                .or_else(|| people::request(op, d))
                .unwrap_or_else(|| Err(Error::new(Code::UnknownOp, "op: unknown operation")))
        }
    }
}

fn subscribe(d: Raw<'_>) -> Result<Request, Error> {
    let [subscription] = fields(d, &["subscription"])?;
    let subscription = subscription.filter(|subscription| !subscription.is_null());
    let subscription = subscription.map(|given| text("subscription", Some(given))).transpose()?;
    if subscription.as_ref().is_some_and(|text| text.len() > SUBSCRIPTION_BYTES_MAX) {
        return Err(Error::new(Code::TooLarge, "subscription: at most 2048 bytes"));
    }
    Ok(Request::Subscribe(subscription.map(Into::into)))
}

fn auth(d: Raw<'_>) -> Result<Request, Error> {
    let names = ["token", "device", "resume", "heartbeat_ms"];
    let [token, device, resume, heartbeat_ms] = fields(d, &names)?;
    let token = text("token", token)?.into();
    let device = parsed("device", device, ordinary_device)?;
    let resume = match resume.filter(|resume| !resume.is_null()) {
        None => None,
        Some(resume) => {
            let names = ["n", "epoch"];
            let [n, epoch] = resume.fields(&names).ok_or_else(|| wrong("resume", "an object"))?;
            let n = number("resume.n", n)?;
            // Text that is no valid epoch counts as an unknown epoch.
            let epoch = Epoch::parse(&text("resume.epoch", epoch)?).unwrap_or_default();
            Some(Resume { n, epoch })
        }
    };
    let heartbeat_ms = heartbeat_ms.filter(|interval| !interval.is_null());
    let heartbeat = heartbeat_ms.map(|interval| {
        let ms = interval.number().filter(|ms| HEARTBEAT_MS.contains(ms));
        ms.ok_or_else(|| wrong("heartbeat_ms", "an integer from 1000 to 300000"))
    });
    let heartbeat = heartbeat.transpose()?.map(Duration::from_millis);
    Ok(Request::Auth(Box::new(Login { token, device, resume, heartbeat })))
}

fn pull(d: Raw<'_>) -> Result<Request, Error> {
    let [after, limit] = fields(d, &["after", "limit"])?;
    let after = number("after", after)?;
    let limit = match limit.filter(|limit| !limit.is_null()) {
        None => PULL_MAX,
        Some(limit) => whole("limit", Some(limit))?,
    };
    if limit == 0 || limit > PULL_MAX {
        return Err(wrong("limit", "an integer from 1 to 256"));
    }
    Ok(Request::Pull { after, limit: u16::try_from(limit).unwrap_or(u16::MAX) })
}

fn send(d: Raw<'_>) -> Result<Request, Error> {
    let names = ["to", "cid", "kind", "body", "reply_to", "client", "ttl_s", "urgent"];
    let found = d.scan(&names).ok_or_else(|| wrong("d", "an object"))?;
    if let Some(index) = found.repeated {
        return Err(wrong(names[index], "sent only once"));
    }
    let [to, cid, kind, body, reply_to, client, ttl_s, urgent] =
        found.values.map(|value| value.filter(|value| !value.is_null()));
    let fields = DraftFields { to, kind, body, reply_to, client, ttl_s, urgent };
    let draft = fields.validate(parsed("cid", cid, Cid::parse), BODY_BYTES_MAX)?;
    Ok(Request::Send(Box::new(draft)))
}

impl From<InvalidField> for Error {
    fn from(InvalidField { field, fault }: InvalidField) -> Self {
        match fault {
            Fault::Missing => missing(field),
            Fault::MustBe(shape) => wrong(field, &shape),
            Fault::NoConversation(bad) => wrong(field, bad.shape),
            Fault::NoObject => {
                wrong(field, "an object with strings as keys and with values that JSON has")
            }
            Fault::NoFlag => wrong(field, "true or false"),
            Fault::TooLarge(max) => {
                Self::new(Code::TooLarge, format!("{field}: at most {max} bytes"))
            }
        }
    }
}

pub(super) fn fields<'a, const N: usize>(
    d: Raw<'a>,
    names: &[&str; N],
) -> Result<[Option<Raw<'a>>; N], Error> {
    d.fields(names).ok_or_else(|| wrong("d", "an object"))
}

/// Returns a required field. `null` counts as missing.
pub(super) fn present<'a>(name: &str, value: Option<Raw<'a>>) -> Result<Raw<'a>, Error> {
    value.filter(|value| !value.is_null()).ok_or_else(|| missing(name))
}

pub(super) fn text<'a>(name: &str, value: Option<Raw<'a>>) -> Result<Cow<'a, str>, Error> {
    present(name, value)?.text().ok_or_else(|| wrong(name, "a string"))
}

pub(super) fn whole(name: &str, value: Option<Raw<'_>>) -> Result<u64, Error> {
    present(name, value)?
        .number()
        .ok_or_else(|| wrong(name, "an integer from 0 to 9007199254740991"))
}

pub(super) fn flag(name: &str, value: Option<Raw<'_>>) -> Result<bool, Error> {
    present(name, value)?.flag().ok_or_else(|| wrong(name, "true or false"))
}

fn number(name: &str, value: Option<Raw<'_>>) -> Result<Number, Error> {
    whole(name, value).map(Number)
}

pub(super) fn parsed<T>(
    name: &str,
    value: Option<Raw<'_>>,
    parse: impl FnOnce(&str) -> Result<T, BadName>,
) -> Result<T, Error> {
    parse(&text(name, value)?).map_err(|bad| wrong(name, bad.shape))
}

fn missing(name: &str) -> Error {
    Error::new(Code::BadRequest, format!("{name}: is missing"))
}

pub(super) fn wrong(name: &str, shape: &str) -> Error {
    Error::new(Code::BadRequest, format!("{name}: must be {shape}"))
}
