//! Request decoder: reads the requests of clients from their frames.

use actors::ids::{DeviceId, Number};
use actors::message::group;

use super::delivery::PullRequest;
use super::field::{Field, wrong};
use super::group_requests::GroupRequest;
use super::login::Login;
use super::messages::{EraseMessageRequest, MarkReadRequest};
use super::operations::OPS;
use super::people::PeopleRequest;
use super::presence::PresenceRequest;
use super::raw::Raw;
use super::signal::SignalRequest;
use super::{Code, Error, Format};
use crate::protocol::draft::{Draft, FieldValue};

/// Maximum length of an `id`, in characters.
const ID_CHARACTERS_MAX: usize = 64;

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
    Pull(PullRequest),
    /// `send`, with the `cid` of the predecessor that it names.
    Send(Box<Draft>, Option<Box<str>>),
    /// `read`
    Read(MarkReadRequest),
    /// `erase`
    Erase(EraseMessageRequest),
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

impl Request {
    /// Returns the number of named users. Each costs the gateway a request to a shard leader.
    pub(crate) fn names(&self) -> u32 {
        let users = match self {
            Self::Presence(PresenceRequest::Watch(users, _) | PresenceRequest::Unwatch(users)) => {
                users
            }
            Self::Group(asked) => match &**asked {
                GroupRequest::Create(create) => &create.members,
                GroupRequest::Call(_, group::Call::Add(users)) => users,
                _ => return 0,
            },
            Self::People(asked) => return matches!(**asked, PeopleRequest::Block(_)).into(),
            _ => return 0,
        };
        u32::try_from(users.len()).unwrap_or(u32::MAX)
    }
}

impl From<GroupRequest> for Request {
    fn from(request: GroupRequest) -> Self {
        Self::Group(Box::new(request))
    }
}

impl From<PeopleRequest> for Request {
    fn from(request: PeopleRequest) -> Self {
        Self::People(Box::new(request))
    }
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
    let op = Field::new("op", op).string();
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
    let op = OPS.iter().find(|known| known.name == op);
    let op = op.ok_or_else(|| Error::new(Code::UnknownOp, "op: unknown operation"))?;
    (op.decode)(Field::new("d", Some(d)))
}
