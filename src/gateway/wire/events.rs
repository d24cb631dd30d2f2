//! Frame encoder: replies and events that a node sends to a client.

use std::sync::Arc;

use actors::ids::{Conversation, DeviceId, MessageId, Number, UserId};
use actors::message::people::AccountPart;
use actors::message::{Accepted, DeviceInfo, Entry, EntryKind};
use actors::packet::{Presence, Signal};

use super::delivery::{CatchUpPosition, NoContent, PongStatus};
use super::devices::{DevicesResponse, SubscribeResponse};
use super::encode::{Encode, Nullable, outgoing};
use super::group_events::GroupChange;
use super::group_replies::GroupBody;
use super::login::AuthResponse;
use super::messages::{
    ErasedMessage, ExpiredMessage, Message, ReadPosition, Receipt, SendMessageResponse, SentMessage,
};
use super::nodes::{ClusterNodes, Greeting, ShutdownNotice};
use super::people::{AccountChange, PeopleBody};
use super::presence::{PresenceResponse, ProfileVersion, TypingStatus, UserPresence};
use super::shape::{Shape, shape};
use super::signal::{DeviceSignal, SignalResponse, ring_text};
use super::writer::Writer;
use super::{Code, Error, Format};
use crate::protocol::expired;

/// Frame for a client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Outgoing {
    /// Successful reply: `{"re":…,"ok":…}`.
    Ok {
        /// `id` of the request.
        re: Box<str>,
        /// Result of the request.
        body: Body,
    },
    /// Error reply: `{"re":…,"err":…}`.
    Err {
        /// `id` of the request; `None` if the request had none.
        re: Option<Box<str>>,
        /// Reason of the refusal.
        error: Error,
    },
    /// Numbered event that has just happened. The sending device does not get the content of its own
    /// message again.
    Entry(Entry),
    /// Numbered event from the stored log.
    Stored(Entry),
    /// Event `caught_up`, with the number of the newest entry.
    CaughtUp(Number),
    /// Event `pong`.
    Pong(PongStatus),
    /// Event `presence`.
    Presence(UserId, Presence),
    /// Event `typing`.
    Typing(TypingStatus),
    /// Event `signal`.
    Signal(Box<Signal>),
    /// Event `signal` that the client must confirm.
    Ring(Box<Signal>),
    /// Event `profile`.
    ProfileTag(UserId, u32),
    /// Event `changed`.
    Changed(AccountPart),
    /// Event `nodes`, with the client addresses of all nodes.
    Nodes(Arc<[Arc<str>]>),
    /// Event `goaway`.
    GoAway(ShutdownNotice),
}

impl Outgoing {
    /// Returns whether the frame is a message of another user.
    pub(crate) const fn is_message(&self) -> bool {
        let (Self::Entry(entry) | Self::Stored(entry)) = self else { return false };
        matches!(entry.what, EntryKind::Message { .. } | EntryKind::GroupMessage { .. })
    }

    /// Returns whether this is a new receipt, or the copy of a message that this device has sent.
    pub(crate) fn can_wait(&self, own: Option<&DeviceId>) -> bool {
        let Self::Entry(entry) = self else { return false };
        match &entry.what {
            EntryKind::Sent { device, .. } => Some(device) == own,
            what => {
                matches!(what, EntryKind::Receipt { .. } | EntryKind::ReceiptWithExpired { .. })
            }
        }
    }
}

/// Result of a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Body {
    /// Empty object.
    Done,
    /// Result of `auth`.
    Auth(Box<AuthResponse>),
    /// Result of `send`.
    Sent(Accepted),
    /// Result of `device.list`.
    Devices(Vec<DeviceInfo>),
    /// Result of `device.push`: the key for push subscriptions.
    PushKey(Option<Box<str>>),
    /// Result of a group request.
    Group(GroupBody),
    /// Result of `signal`: the number of devices that received it.
    Told(u32),
    /// Result of `watch`.
    Presence(Vec<(UserId, Presence)>),
    /// Result of a request about blocking, settings or profiles.
    People(PeopleBody),
}

outgoing! {
    /// Empty object: the request succeeded and has no further result.
    pub(super) struct EmptyResponse {}

    /// Error of a refused request.
    pub(super) struct RequestError<'a> {
        /// Machine-readable reason.
        code: &'a str as Code,
        /// Explanation for developers. With the code `bad_request`, the text begins with the name
        /// of the wrong field.
        message: &'a str,
        /// Whether the same request can succeed later.
        retry: bool,
        /// Delay before a retry, in milliseconds, if known.
        #[schema(nullable = false)]
        retry_after_ms: Option<u64>,
        /// Name of the exceeded limit, such as `stored_bytes`, if any.
        #[schema(nullable = false)]
        limit: Option<&'a str>,
    }
}

/// Schema of the field `err` of a reply.
pub(crate) const REFUSED: Shape = shape::<RequestError>();

/// Encoder for the frames of one connection.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Encoder<'a> {
    /// Format of the connection.
    pub format: Format,
    /// Device of the client. The content of its own messages is omitted.
    pub device: Option<&'a DeviceId>,
}

impl Encoder<'_> {
    /// Encodes the event `hello`.
    #[must_use]
    pub(crate) fn hello(self, greeting: &Greeting<'_>) -> Vec<u8> {
        self.event("hello", greeting)
    }

    /// Encodes a frame.
    #[must_use]
    pub(crate) fn tell(self, outgoing: &Outgoing) -> Vec<u8> {
        match outgoing {
            Outgoing::Ok { re, body } => self.ok(re, body),
            Outgoing::Err { re, error } => self.err(re.as_deref(), error),
            Outgoing::Entry(entry) => self.entry(entry, false),
            Outgoing::Stored(entry) => self.entry(entry, true),
            Outgoing::CaughtUp(head) => self.event("caught_up", &CatchUpPosition { n: head.0 }),
            Outgoing::Pong(pong) => self.event("pong", pong),
            Outgoing::Presence(user, presence) => {
                self.event("presence", &UserPresence::new(user, *presence))
            }
            Outgoing::Typing(typing) => self.event("typing", typing),
            Outgoing::Signal(signal) => self.signal(signal, None),
            Outgoing::Ring(signal) => self.signal(signal, Some(&ring_text(signal.id))),
            Outgoing::ProfileTag(user, tag) => {
                self.event("profile", &ProfileVersion { user, tag: &format!("{tag:08x}") })
            }
            Outgoing::Changed(part) => self.event("changed", &AccountChange { what: *part }),
            Outgoing::Nodes(urls) => self.event("nodes", &ClusterNodes { urls }),
            Outgoing::GoAway(notice) => self.event("goaway", notice),
        }
    }

    fn signal(self, signal: &Signal, ring: Option<&str>) -> Vec<u8> {
        let Signal { conv, from, device, body, .. } = signal;
        self.event("signal", &DeviceSignal { conv, from, device, body, ring })
    }

    fn ok(self, re: &str, body: &Body) -> Vec<u8> {
        let ok: &dyn Encode = match body {
            Body::Done => &EmptyResponse {},
            Body::Auth(reply) => &**reply,
            Body::Sent(Accepted { mid, seq, at, dup }) => {
                &SendMessageResponse { mid: *mid, seq: seq.0, at: at.0, dup: *dup }
            }
            Body::Devices(list) => &DevicesResponse::new(list, self.device),
            Body::PushKey(key) => &SubscribeResponse { key: key.as_deref() },
            Body::Group(body) => body,
            Body::Told(told) => &SignalResponse { told: *told },
            Body::Presence(rows) => &PresenceResponse::new(rows),
            Body::People(body) => body,
        };
        self.frame(&[("re", &re), ("ok", ok)])
    }

    fn err(self, re: Option<&str>, error: &Error) -> Vec<u8> {
        let err = RequestError {
            code: error.code.as_str(),
            message: &error.message,
            retry: error.code.retry(),
            retry_after_ms: error.retry_after_ms,
            limit: error.limit,
        };
        self.frame(&[("re", &Nullable(re)), ("err", &err)])
    }

    fn entry(self, entry: &Entry, is_stored: bool) -> Vec<u8> {
        let mark = u64::from(entry.mark().0);
        let event = |name: &str, d: &dyn Encode| {
            self.frame(&[("n", &entry.n.0), ("ev", &name), ("d", d), ("mark", &mark)])
        };
        match &entry.what {
            EntryKind::Message { mid, from, device, seq, content } => {
                let conv = Conversation::User(from.clone());
                let d = Message::new(*mid, &conv, from, device, *seq, entry.at, content);
                event("message", &d)
            }
            EntryKind::GroupMessage { group, mid, from, device, seq, at, content } => {
                let conv = Conversation::Group(group.clone());
                let d = Message::new(*mid, &conv, from, device, *seq, *at, content);
                event("message", &d)
            }
            EntryKind::Sent { mid, conv, seq, at, cid, device, content } => {
                // The sending device already has the content.
                let is_own = self.device == Some(device) && !is_stored && !content.is_erased();
                let content = (!is_own).then_some(&**content);
                let d = SentMessage::new(*mid, conv, *seq, *at, cid, device, content);
                event("sent", &d)
            }
            EntryKind::Group { group, seq, at, by, news } => {
                let conv = Conversation::Group(group.clone());
                event("group", &GroupChange::new(&conv, seq.0, at.0, by, news))
            }
            // Shard leaders replace this reference by the group message. If the cluster has lost
            // that message, the client gets `expired` and can continue with the next entry.
            EntryKind::Referred { group, seq, .. }
            | EntryKind::ReferredSilent { group, seq, .. } => {
                let conv = &Conversation::Group(group.clone());
                event("expired", &ExpiredMessage { conv, mid: MessageId(0), seq: seq.0 })
            }
            EntryKind::Receipt { conv, by, delivered, read } => {
                let (by, delivered, read, at) = (by.as_ref(), delivered.0, read.0, entry.at.0);
                event("receipt", &Receipt { conv, by, delivered, read, expired: None, at })
            }
            EntryKind::ReceiptWithExpired { conv, by, delivered, read, expired } => {
                let (by, delivered, read, at) = (by.as_ref(), delivered.0, read.0, entry.at.0);
                let expired = expired::field(expired);
                event("receipt", &Receipt { conv, by, delivered, read, expired, at })
            }
            // The log has no gaps, so the device that has read gets an event without content.
            EntryKind::Read { device, .. } if self.device == Some(device) => {
                event("none", &NoContent {})
            }
            EntryKind::Read { conv, seq, .. } => event("read", &ReadPosition { conv, seq: seq.0 }),
            EntryKind::Expired { conv, mid, seq } => {
                event("expired", &ExpiredMessage { conv, mid: *mid, seq: seq.0 })
            }
            EntryKind::Erased { conv, mid, seq } | EntryKind::ErasedSilent { conv, mid, seq } => {
                event("erased", &ErasedMessage { conv, mid: *mid, seq: seq.0 })
            }
        }
    }

    /// Encodes an event without a number.
    fn event(self, name: &str, d: &dyn Encode) -> Vec<u8> {
        self.frame(&[("ev", &name), ("d", d)])
    }

    fn frame(self, fields: &[(&str, &dyn Encode)]) -> Vec<u8> {
        let mut frame = Writer::new(self.format);
        frame.object(fields);
        frame.into_bytes()
    }
}
