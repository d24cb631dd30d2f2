//! Frames: encodes requests and decodes replies and events, as JSON or MessagePack.
//!
//! Promises  to decode frames with unknown events and fields.
//!
//! All known fields are in one flat struct. So a frame is decoded in one pass, without a tree of
//! values.

mod fields;
mod outline;

use std::fmt;

use rmp_serde::decode::ReadRefReader;
use serde::de::{DeserializeOwned, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;

use self::fields::{Fields, Name};
pub(super) use self::outline::outline;
use super::protocol::{Change, Entry, Fault, Frame, Letter, News, Reply, Request, Resume, Signal};

/// Encoding of frames.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Format {
    /// JSON in text messages.
    #[default]
    Json,
    /// MessagePack maps in binary messages.
    Msgpack,
}

impl Format {
    /// Returns the WebSocket subprotocol that selects this encoding.
    #[must_use]
    pub fn subprotocol(self) -> &'static str {
        match self {
            Self::Json => "rookery.v1.json",
            Self::Msgpack => "rookery.v1.msgpack",
        }
    }
}

/// Error of a frame that cannot be decoded.
#[derive(Debug, thiserror::Error)]
pub enum Unreadable {
    /// The bytes are no JSON, or no frame.
    #[error("invalid JSON frame: {0}")]
    Json(#[from] serde_json::Error),
    /// The bytes are no MessagePack, or no frame.
    #[error("invalid MessagePack frame: {0}")]
    Msgpack(#[from] rmp_serde::decode::Error),
    /// The frame is neither a reply nor an event.
    #[error("frame is neither a reply nor an event")]
    Shapeless,
}

/// Encodes a request.
#[must_use]
pub fn encode(request: &Request, format: Format) -> Vec<u8> {
    match request {
        Request::Auth { id, token, device, resume, heartbeat_ms } => {
            let body =
                AuthBody { token, device, resume: resume.as_ref(), heartbeat_ms: *heartbeat_ms };
            pack(format, Some(*id), "auth", &body)
        }
        Request::Send { id, letter } => pack(format, Some(*id), "send", letter.as_ref()),
        Request::Ack { n } => pack(format, None, "ack", &Position { n: *n }),
        Request::Ping { n: Some(n) } => pack(format, None, "ping", &Position { n: *n }),
        Request::Ping { n: None } => pack(format, None, "ping", &Nothing {}),
        Request::Pull { id, after, limit } => {
            pack(format, Some(*id), "pull", &PullBody { after: *after, limit: *limit })
        }
        Request::Read { id, conv, seq } => {
            pack(format, Some(*id), "read", &ReadBody { conv, seq: *seq })
        }
        Request::Other { id, op, d } => pack(format, *id, op, d),
    }
}

/// Encodes a `send` that names the `cid` of its unanswered predecessor.
pub(super) fn encode_send_after(id: u64, letter: &Letter, after: &str, format: Format) -> Vec<u8> {
    pack(format, Some(id), "send", &SendBody { letter, after })
}

/// Decodes a frame from a node.
///
/// # Errors
/// The bytes are no frame in this encoding.
pub fn decode(bytes: &[u8], format: Format) -> Result<Frame, Unreadable> {
    decode_marked(bytes, format).map(|(frame, _)| frame)
}

/// Decodes a frame, and the mark of a numbered event.
pub(super) fn decode_marked(
    bytes: &[u8],
    format: Format,
) -> Result<(Frame, Option<u32>), Unreadable> {
    match parse::<Flat>(bytes, format) {
        Ok(flat @ Flat { mark, .. }) => Ok((flat.into_frame(bytes, format)?, mark)),
        // A known field may have another type in a later version. Then the frame is decoded as a
        // tree.
        Err(unreadable) => {
            let Ok(whole) = parse::<Whole>(bytes, format) else {
                return Err(unreadable);
            };
            Ok((whole.into_frame()?, outline::field("mark", bytes, format)))
        }
    }
}

/// Decodes the `ok` of a reply as `T`. [`decode`] skips most of its fields.
///
/// # Errors
/// The bytes are no successful reply with these fields.
pub fn decode_ok<T: DeserializeOwned>(bytes: &[u8], format: Format) -> Result<T, Unreadable> {
    parse::<OkOnly<T>>(bytes, format).map(|reply| reply.ok)
}

fn parse<'a, T: Deserialize<'a>>(bytes: &'a [u8], format: Format) -> Result<T, Unreadable> {
    Ok(match format {
        Format::Json => serde_json::from_slice(bytes)?,
        Format::Msgpack => T::deserialize(&mut msgpack_reader(bytes))?,
    })
}

/// Returns a reader with the limit of nesting that JSON has. The library's own limit of 1,024 levels
/// overflows the stack of a program without optimisation.
fn msgpack_reader(bytes: &[u8]) -> rmp_serde::Deserializer<ReadRefReader<'_, [u8]>> {
    let mut reader = rmp_serde::Deserializer::from_read_ref(bytes);
    reader.set_max_depth(128);
    reader
}

fn pack<D: Serialize + ?Sized>(format: Format, id: Option<u64>, op: &str, d: &D) -> Vec<u8> {
    let envelope = Envelope { id: id.map(Id), op, d };
    match format {
        Format::Json => serde_json::to_vec(&envelope).expect("requests have only text keys"),
        Format::Msgpack => {
            let mut bytes = Vec::with_capacity(128);
            let mut writer = rmp_serde::Serializer::new(&mut bytes).with_struct_map();
            envelope.serialize(&mut writer).expect("writing to a vector cannot fail");
            bytes
        }
    }
}

#[derive(Serialize)]
struct Envelope<'a, D: ?Sized> {
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<Id>,
    op: &'a str,
    d: &'a D,
}

#[derive(Serialize)]
struct SendBody<'a> {
    #[serde(flatten)]
    letter: &'a Letter,
    after: &'a str,
}

#[derive(Serialize)]
struct AuthBody<'a> {
    token: &'a str,
    device: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    resume: Option<&'a Resume>,
    #[serde(skip_serializing_if = "Option::is_none")]
    heartbeat_ms: Option<u64>,
}

#[derive(Serialize)]
struct Position {
    n: u64,
}

#[derive(Serialize)]
struct Nothing {}

#[derive(Serialize)]
struct PullBody {
    after: u64,
    limit: u32,
}

#[derive(Serialize)]
struct ReadBody<'a> {
    conv: &'a str,
    seq: u64,
}

/// Id of a request: a number here, a text in frames.
#[derive(Clone, Copy)]
struct Id(u64);

impl Serialize for Id {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&self.0)
    }
}

impl<'de> Deserialize<'de> for Id {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_str(IdText)
    }
}

struct IdText;

impl Visitor<'_> for IdText {
    type Value = Id;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the id of a request")
    }

    fn visit_str<E: serde::de::Error>(self, text: &str) -> Result<Id, E> {
        // Another id belongs to no request of this client.
        Ok(Id(text.parse().unwrap_or(u64::MAX)))
    }
}

#[derive(Deserialize)]
struct OkOnly<T> {
    ok: T,
}

#[derive(Deserialize)]
struct DOnly<T> {
    d: T,
}

#[derive(Deserialize)]
struct Whole {
    #[serde(default)]
    re: Option<Id>,
    #[serde(default)]
    ok: Option<Value>,
    #[serde(default)]
    n: Option<u64>,
    #[serde(default)]
    ev: Option<String>,
    #[serde(default)]
    d: Value,
}

impl Whole {
    fn into_frame(self) -> Result<Frame, Unreadable> {
        match (self.re, self.ok, self.ev, self.n) {
            (Some(re), Some(_), _, _) => Ok(Frame::Ok { re: re.0, with: Reply::Other }),
            (_, _, Some(ev), Some(n)) => {
                Ok(Frame::Entry { n, entry: Entry::Other { ev, d: self.d } })
            }
            (_, _, Some(ev), None) => Ok(Frame::Signal(Signal::Other { ev, d: self.d })),
            _ => Err(Unreadable::Shapeless),
        }
    }
}

#[derive(Deserialize)]
struct Flat {
    #[serde(default)]
    re: Option<Id>,
    #[serde(default)]
    ok: Option<Fields>,
    #[serde(default)]
    err: Option<Fault>,
    #[serde(default)]
    n: Option<u64>,
    #[serde(default)]
    ev: Option<Name>,
    #[serde(default)]
    d: Option<Box<Fields>>,
    #[serde(default)]
    mark: Option<u32>,
}

impl Flat {
    fn into_frame(self, bytes: &[u8], format: Format) -> Result<Frame, Unreadable> {
        if let Some(fault) = self.err {
            return Ok(Frame::Err { re: self.re.map(|id| id.0), fault });
        }
        if let (Some(re), Some(ok)) = (self.re, self.ok) {
            return Ok(Frame::Ok { re: re.0, with: ok.reply() });
        }
        let Some(name) = self.ev else {
            return Err(Unreadable::Shapeless);
        };
        let fields = self.d.map(|fields| *fields).unwrap_or_default();
        let known = match self.n {
            // Group changes are rare and have other fields. So they are decoded a second time.
            Some(n) if matches!(name, Name::Group) => {
                let change = parse::<DOnly<Change>>(bytes, format).ok();
                let change = change.filter(|change| has_known_fields(&change.d));
                change.map(|change| Frame::Entry { n, entry: Entry::Group(change.d) })
            }
            Some(n) => fields.entry(name).map(|entry| Frame::Entry { n, entry }),
            None => fields.signal(name).map(Frame::Signal),
        };
        match known {
            Some(frame) => Ok(frame),
            None => parse::<Whole>(bytes, format)?.into_frame(),
        }
    }
}

/// Returns whether [`News`] tells what has changed. The application gets other changes with all fields.
const fn has_known_fields(change: &Change) -> bool {
    !matches!(change.news, News::Updated { title: None, icon: None, status: None, post: None })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Frame {
        let value: Value = serde_json::from_str(text).unwrap();
        let packed = rmp_serde::to_vec_named(&value).unwrap();
        let json = decode(text.as_bytes(), Format::Json).unwrap();
        assert_eq!(json, decode(&packed, Format::Msgpack).unwrap());
        json
    }

    #[test]
    fn requests_have_the_documented_form() {
        let request = Request::Send {
            id: 17,
            letter: std::sync::Arc::new(Letter::text("u:bob", "c1".into(), "hi")),
        };
        assert_eq!(
            String::from_utf8(encode(&request, Format::Json)).unwrap(),
            r#"{"id":"17","op":"send","d":{"to":"u:bob","cid":"c1","kind":"text","body":"hi"}}"#
        );
        let packed = encode(&request, Format::Msgpack);
        let value: Value = rmp_serde::from_slice(&packed).unwrap();
        assert_eq!(value["d"]["to"], "u:bob");
    }

    #[test]
    fn both_encodings_decode_to_the_same_frame() {
        let text = r#"{"n":7,"ev":"message","d":{"mid":"M","conv":"u:a","from":"a","device":"d",
            "seq":3,"at":9,"kind":"text","body":"hi","later":[1,2]}}"#;
        let Frame::Entry { n: 7, entry: Entry::Message(message) } = read(text) else {
            panic!("a message")
        };
        assert_eq!((message.seq, message.body.as_str()), (3, "hi"));
        let reply = read(r#"{"re":"4","ok":{"mid":"M","seq":3,"at":9,"dup":false}}"#);
        assert!(matches!(reply, Frame::Ok { re: 4, with: Reply::Accepted(_) }));
        let fault = read(r#"{"re":null,"err":{"code":"bad_request","message":"n","retry":false}}"#);
        assert!(matches!(fault, Frame::Err { re: None, .. }));
    }

    #[test]
    fn a_receipt_has_its_expired_ranges() {
        let text = r#"{"n":1,"ev":"receipt","d":{"conv":"g:G","expired":[{"from":3,"to":5}]}}"#;
        let Frame::Entry { entry: Entry::Receipt(receipt), .. } = read(text) else {
            panic!("a receipt")
        };
        assert_eq!(receipt.expired, [3..=5]);
    }

    #[test]
    fn unknown_events_and_changed_fields_are_decoded() {
        let poll = read(r#"{"n":8,"ev":"poll","d":{"conv":"g:x","seq":"later"}}"#);
        assert!(matches!(poll, Frame::Entry { n: 8, entry: Entry::Other { .. } }));
        let changed = read(r#"{"ev":"presence","d":{"user":{"name":"bob"}}}"#);
        assert!(matches!(changed, Frame::Signal(Signal::Other { .. })));
        assert!(decode(b"{\"x\":1}", Format::Json).is_err());
        assert!(decode(b"nonsense", Format::Json).is_err());
    }

    #[test]
    fn group_changes_are_decoded_even_if_their_type_is_unknown() {
        use crate::protocol::Role;
        let change = |rest: &str| {
            let head =
                r#"{"n":8,"ev":"group","d":{"conv":"g:x","seq":3,"at":9,"by":"a","later":[1]"#;
            match read(&format!("{head},{rest}}}}}")) {
                Frame::Entry { n: 8, entry: Entry::Group(change) } => change,
                other => panic!("a change, not {other:?}"),
            }
        };
        let added = change(r#""change":"added","title":"t","users":["b"]"#);
        assert_eq!((added.conv.as_str(), added.seq, added.by.as_str()), ("g:x", 3, "a"));
        assert_eq!(added.news, News::Added { title: "t".into(), users: vec!["b".into()] });
        let role = change(r#""change":"role","user":"b","role":"admin""#);
        assert_eq!(role.news, News::Role { user: "b".into(), role: Role::Admin });
        let role = change(r#""change":"role","user":"b","role":"moderator""#);
        assert_eq!(role.news, News::Role { user: "b".into(), role: Role::Member });
        assert_eq!(change(r#""change":"left""#).news, News::Left);
        let link = r#"{"n":8,"ev":"group","d":{"conv":"g:x","seq":3,"by":"a","change":"updated","link":true}}"#;
        assert!(
            matches!(read(link), Frame::Entry { entry: Entry::Other { d, .. }, .. } if d["link"] == true)
        );
        let merged = change(r#""change":"merged","with":"g:y""#);
        assert_eq!((merged.seq, merged.news), (3, News::Other));
    }

    #[test]
    fn a_reply_can_be_decoded_as_any_type() {
        #[derive(Deserialize)]
        struct Devices {
            devices: Vec<crate::protocol::Device>,
        }
        let text = br#"{"re":"4","ok":{"devices":[{"device":"phone","acked_n":3}]}}"#;
        let devices: Devices = decode_ok(text, Format::Json).unwrap();
        assert_eq!(devices.devices[0].acked_n, 3);
    }
}
