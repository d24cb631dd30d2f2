//! Frame encoder: replies and events that a node sends to a client.

use std::sync::Arc;
use std::time::Duration;

use actors::ids::{Conversation, DeviceId, MessageId, Number, Seq, Timestamp, UserId, millis};
use actors::message::people::AccountPart;
use actors::message::{Accepted, Content, DeviceInfo, Entry, EntryKind, Position, Resumed};
use actors::packet::{
    Answer, GetPresence, GetProfile, GetProgress, GetSettings, ListBlocked, ListDevices,
    ListGroups, Presence, SendSignal, Signal, Wire,
};

use super::content::{write_content, written};
use super::group::{self, GroupBody};
use super::nodes::{self, Greeting};
use super::people::{self, PeopleBody};
use super::writer::Writer;
use super::{Error, Format, devices, presence, signal};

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
    Pong {
        /// Number of the newest entry.
        head: Number,
        /// Wall clock time of the node.
        server_time: Timestamp,
    },
    /// Event `presence`.
    Presence(UserId, Presence),
    /// Event `typing`.
    Typing {
        /// Conversation in which the user types.
        conv: Conversation,
        /// User who types.
        from: UserId,
        /// Whether the user still types.
        on: bool,
    },
    /// Event `signal`.
    Signal(Box<Signal>),
    /// Event `changed`.
    Changed(AccountPart),
    /// Event `nodes`, with the client addresses of all nodes.
    Nodes(Arc<[Arc<str>]>),
    /// Event `goaway`.
    GoAway {
        /// Time to wait before the client reconnects, in milliseconds.
        wait_ms: u64,
        /// Address of another node, if one is known.
        url: Option<Arc<str>>,
    },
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
            what => matches!(what, EntryKind::Receipt { .. }),
        }
    }
}

/// Result of a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Body {
    /// Empty object.
    Done,
    /// Result of `auth`.
    Auth {
        /// Authenticated user.
        user: UserId,
        /// Device of the client.
        device: DeviceId,
        /// Position from which delivery continues.
        position: Position,
        /// Time in which the client must send at least one frame.
        heartbeat: Duration,
    },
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

impl From<Answer> for Body {
    fn from(answer: Answer) -> Self {
        // `Connection::told` adds the members' names to a group. All other replies have no content.
        ListDevices::reply(answer)
            .map(Self::Devices)
            .or_else(|it| ListGroups::reply(it).map(GroupBody::List).map(Self::Group))
            .or_else(|it| GetProgress::reply(it).map(GroupBody::Receipts).map(Self::Group))
            .or_else(|it| GetPresence::reply(it).map(Self::Presence))
            .or_else(|it| ListBlocked::reply(it).map(PeopleBody::Blocked).map(Self::People))
            .or_else(|it| GetProfile::reply(it).map(PeopleBody::Profile).map(Self::People))
            .or_else(|it| {
                GetSettings::reply(it)
                    .map(|(set, more)| Self::People(PeopleBody::Settings(set, more)))
            })
            .or_else(|it| SendSignal::reply(it).map(Self::Told))
            .unwrap_or(Self::Done)
    }
}

/// Encoder for the frames of one connection.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Encoder<'a> {
    /// Format of the connection.
    pub format: Format,
    /// Device of the client. The content of its own messages is omitted.
    pub device: Option<&'a DeviceId>,
}

/// Message fields besides the content.
struct MessageHeader<'a> {
    mid: MessageId,
    conv: Conversation,
    from: &'a UserId,
    device: &'a DeviceId,
    seq: Seq,
    at: Timestamp,
}

/// Approximate size of a frame without names and content, in bytes.
const FRAME_ABOUT: usize = 240;

impl Encoder<'_> {
    /// Encodes the event `hello`.
    #[must_use]
    pub(crate) fn hello(self, greeting: &Greeting<'_>) -> Vec<u8> {
        let mut frame = self.event("hello", None, FRAME_ABOUT);
        nodes::write_greeting(&mut frame, greeting);
        finish(frame)
    }

    /// Encodes a frame.
    #[must_use]
    pub(crate) fn tell(self, outgoing: &Outgoing) -> Vec<u8> {
        match outgoing {
            Outgoing::Ok { re, body } => self.ok(re, body),
            Outgoing::Err { re, error } => self.err(re.as_deref(), error),
            Outgoing::Entry(entry) => self.entry(entry, false),
            Outgoing::Stored(entry) => self.entry(entry, true),
            Outgoing::CaughtUp(head) => {
                let mut frame = self.event("caught_up", None, 64);
                frame.map(1);
                frame.key("n").number(head.0);
                finish(frame)
            }
            Outgoing::Pong { head, server_time } => {
                let mut frame = self.event("pong", None, 80);
                frame.map(2);
                frame.key("server_time_ms").number(server_time.0);
                frame.key("head").number(head.0);
                finish(frame)
            }
            Outgoing::Presence(user, told) => {
                let mut frame = self.event("presence", None, 120);
                presence::write(&mut frame, user, *told);
                finish(frame)
            }
            Outgoing::Typing { conv, from, on } => {
                let mut frame = self.event("typing", None, 160);
                frame.map(3);
                conversation(&mut frame, conv);
                frame.key("from").text(from.as_str());
                frame.key("on").flag(*on);
                finish(frame)
            }
            Outgoing::Signal(signal) => {
                let mut frame = self.event("signal", None, FRAME_ABOUT + signal.body.len());
                signal::write(&mut frame, signal);
                finish(frame)
            }
            Outgoing::Changed(part) => {
                let mut frame = self.event("changed", None, 64);
                people::write_change(&mut frame, *part);
                finish(frame)
            }
            Outgoing::Nodes(urls) => {
                let mut frame = self.event("nodes", None, FRAME_ABOUT);
                nodes::write_members(&mut frame, urls);
                finish(frame)
            }
            Outgoing::GoAway { wait_ms, url } => {
                let mut frame = self.event("goaway", None, 80);
                nodes::write_farewell(&mut frame, *wait_ms, url.as_deref());
                finish(frame)
            }
        }
    }

    fn ok(self, re: &str, body: &Body) -> Vec<u8> {
        let mut frame = Writer::new(self.format, FRAME_ABOUT);
        frame.map(2);
        frame.key("re").text(re);
        frame.key("ok");
        match body {
            Body::Done => frame.map(0),
            Body::Auth { user, device, position, heartbeat } => {
                authenticated(&mut frame, user, device, position, *heartbeat);
            }
            Body::Sent(accepted) => {
                frame.map(4);
                mid(&mut frame, accepted.mid);
                frame.key("seq").number(accepted.seq.0);
                frame.key("at").number(accepted.at.0);
                frame.key("dup").flag(accepted.dup);
            }
            Body::Devices(list) => devices::write_body(&mut frame, list, self.device),
            Body::PushKey(key) => {
                frame.map(usize::from(key.is_some()));
                if let Some(key) = key {
                    frame.key("key").text(key);
                }
            }
            Body::Group(body) => group::write_body(&mut frame, body),
            Body::Told(devices) => {
                frame.map(1);
                frame.key("told").number((*devices).into());
            }
            Body::Presence(rows) => presence::write_body(&mut frame, rows),
            Body::People(body) => people::write_body(&mut frame, body),
        }
        finish(frame)
    }

    fn err(self, re: Option<&str>, error: &Error) -> Vec<u8> {
        let mut frame = Writer::new(self.format, FRAME_ABOUT);
        frame.map(2);
        frame.key("re");
        match re {
            Some(re) => frame.text(re),
            None => frame.null(),
        }
        frame.key("err");
        error.write(&mut frame);
        finish(frame)
    }

    fn event(self, name: &str, n: Option<Number>, about: usize) -> Writer {
        let mut frame = Writer::new(self.format, about);
        frame.map(2 + usize::from(n.is_some()));
        if let Some(n) = n {
            frame.key("n").number(n.0);
        }
        frame.key("ev").text(name);
        frame.key("d");
        frame
    }

    fn entry(self, entry: &Entry, is_stored: bool) -> Vec<u8> {
        match &entry.what {
            EntryKind::Message { mid, from, device, seq, content } => {
                let conv = Conversation::User(from.clone());
                let message =
                    MessageHeader { mid: *mid, conv, from, device, seq: *seq, at: entry.at };
                self.message(entry.n, &message, content)
            }
            EntryKind::GroupMessage { group, mid, from, device, seq, at, content } => {
                let conv = Conversation::Group(group.clone());
                let message = MessageHeader { mid: *mid, conv, from, device, seq: *seq, at: *at };
                self.message(entry.n, &message, content)
            }
            EntryKind::Group { group, seq, at, by, news } => {
                let mut frame = self.event("group", Some(entry.n), FRAME_ABOUT + news.weight());
                frame.map(5 + group::fields_of(news));
                conversation(&mut frame, &Conversation::Group(group.clone()));
                frame.key("seq").number(seq.0);
                frame.key("at").number(at.0);
                frame.key("by").text(by.as_str());
                frame.key("change").text(group::name_of(news));
                group::write_news(&mut frame, news);
                finish(frame)
            }
            // Shard leaders replace this reference by the group message. If the cluster has lost
            // that message, the client gets `expired` and can continue with the next entry.
            EntryKind::Referred { group, seq, .. } => {
                let (conv, mid) = (Conversation::Group(group.clone()), MessageId(0));
                let what = EntryKind::Expired { conv, mid, seq: *seq };
                self.entry(&Entry { what, ..*entry }, is_stored)
            }
            EntryKind::Sent { .. } => self.sent(entry, is_stored),
            EntryKind::Receipt { conv, by, delivered, read } => {
                let mut frame = self.event("receipt", Some(entry.n), FRAME_ABOUT);
                frame.map(4 + usize::from(by.is_some()));
                conversation(&mut frame, conv);
                if let Some(by) = by {
                    frame.key("by").text(by.as_str());
                }
                frame.key("delivered").number(delivered.0);
                frame.key("read").number(read.0);
                frame.key("at").number(entry.at.0);
                finish(frame)
            }
            // The log has no gaps, so the device that has read gets an event without content.
            EntryKind::Read { device, .. } if self.device == Some(device) => {
                let mut frame = self.event("none", Some(entry.n), 48);
                frame.map(0);
                finish(frame)
            }
            EntryKind::Read { conv, seq, .. } => {
                let mut frame = self.event("read", Some(entry.n), FRAME_ABOUT);
                frame.map(2);
                conversation(&mut frame, conv);
                frame.key("seq").number(seq.0);
                finish(frame)
            }
            EntryKind::Expired { conv, mid: id, seq } => {
                let mut frame = self.event("expired", Some(entry.n), FRAME_ABOUT);
                frame.map(3);
                conversation(&mut frame, conv);
                mid(&mut frame, *id);
                frame.key("seq").number(seq.0);
                finish(frame)
            }
            EntryKind::Erased { conv, mid: id, seq } => {
                let mut frame = self.event("erased", Some(entry.n), FRAME_ABOUT);
                frame.map(3);
                conversation(&mut frame, conv);
                mid(&mut frame, *id);
                frame.key("seq").number(seq.0);
                finish(frame)
            }
        }
    }

    fn message(self, n: Number, message: &MessageHeader<'_>, content: &Content) -> Vec<u8> {
        let mut frame = self.event("message", Some(n), FRAME_ABOUT + content.weight());
        frame.map(6 + written(content));
        mid(&mut frame, message.mid);
        conversation(&mut frame, &message.conv);
        frame.key("from").text(message.from.as_str());
        frame.key("device").text(message.device.as_str());
        frame.key("seq").number(message.seq.0);
        frame.key("at").number(message.at.0);
        write_content(&mut frame, content);
        finish(frame)
    }

    /// Encodes the event `sent`. The sending device already has the content.
    fn sent(self, entry: &Entry, is_stored: bool) -> Vec<u8> {
        let EntryKind::Sent { mid: id, conv, seq, at, cid, device, content } = &entry.what else {
            return Vec::new();
        };
        let own = self.device == Some(device) && !is_stored && !content.is_erased();
        let about = if own { FRAME_ABOUT } else { FRAME_ABOUT + content.weight() };
        let mut frame = self.event("sent", Some(entry.n), about);
        frame.map(6 + if own { 0 } else { written(content) });
        mid(&mut frame, *id);
        conversation(&mut frame, conv);
        frame.key("seq").number(seq.0);
        frame.key("at").number(at.0);
        frame.key("cid").text(cid.as_str());
        frame.key("device").text(device.as_str());
        if !own {
            write_content(&mut frame, content);
        }
        finish(frame)
    }
}

fn authenticated(
    frame: &mut Writer,
    user: &UserId,
    device: &DeviceId,
    position: &Position,
    heartbeat: Duration,
) {
    let reason = match position.resumed {
        Resumed::Yes | Resumed::NotAsked => None,
        Resumed::UnknownEpoch => Some("unknown_epoch"),
        Resumed::Trimmed => Some("trimmed"),
    };
    frame.map(7 + usize::from(reason.is_some()));
    frame.key("user").text(user.as_str());
    frame.key("device").text(device.as_str());
    ulid(frame.key("epoch"), position.epoch.0);
    frame.key("n").number(position.from.0);
    frame.key("head").number(position.head.0);
    frame.key("resumed").flag(position.resumed == Resumed::Yes);
    frame.key("heartbeat_ms").number(millis(heartbeat));
    if let Some(reason) = reason {
        frame.key("reason").text(reason);
    }
}

fn mid(frame: &mut Writer, mid: MessageId) {
    ulid(frame.key("mid"), mid.0);
}

pub(super) fn ulid(frame: &mut Writer, id: u128) {
    let mut text = [0; ulid::ULID_LEN];
    frame.text(ulid::Ulid(id).array_to_str(&mut text));
}

pub(super) fn conversation(frame: &mut Writer, conv: &Conversation) {
    frame.key("conv").text(&conv.to_string());
}

/// Closes the inner and the outer map.
fn finish(mut frame: Writer) -> Vec<u8> {
    frame.end_map();
    frame.end_map();
    frame.into_bytes()
}
