//! Recorded frames: the codec gives the bytes and the errors that version 0.4.0 gave.

use std::fmt::Write;
use std::sync::Arc;
use std::time::Duration;

use actors::ids::{Conversation, DeviceId, Epoch, GroupId, MessageId, Number, Seq, Timestamp};
use actors::message::gaps::SeqRanges;
use actors::message::group::{Access, Details, Info, News, Posters, Progress};
use actors::message::people::{AccountPart, Permitted, Profile, Settings};
use actors::message::privacy::Options;
use actors::message::{
    Accepted, Content, DeviceInfo, Entry, EntryKind, Extra, Position, Refusal, Resumed,
};
use actors::packet::{Presence, Signal};
use serde_json::{Value, json};

use super::super::{AuthResponse, PeopleBody, PongStatus, ShutdownNotice, TypingStatus};
use super::super::{Body, Code, Encoder, Error, Format, GroupBody, Outgoing, decode};
use super::{content, entries, pack, users};
use crate::protocol::group_links::GroupLink;

/// Text with each kind of character that JSON escapes.
const TEXT: &str = "\"\\\u{8}\u{c}\n\r\t\u{1}\u{7f}\u{e9}\u{1f99c}";

/// Replaces `{"times": N, "of": X}` by a string or a list that has X so many times.
fn expand(value: &mut Value) {
    if let Some(times) = value["times"].as_u64().map(|times| usize::try_from(times).unwrap()) {
        *value = match &value["of"] {
            Value::String(text) => text.repeat(times).into(),
            list => vec![list[0].clone(); times].into(),
        };
    } else if let Value::Object(fields) = value {
        fields.values_mut().for_each(expand);
    }
}

/// Each line has `op`, `d` and the outcome: `accepted`, or the code and the text of the error.
#[test]
fn requests_get_the_recorded_errors_in_both_formats() {
    for line in include_str!("errors-0.4.0.txt").lines() {
        let (op, mut d, recorded): (String, Value, String) = serde_json::from_str(line).unwrap();
        expand(&mut d);
        let frame = json!({"op": op, "d": d});
        let json = frame.to_string().into_bytes();
        for (format, bytes) in [(Format::Json, json), (Format::Msgpack, pack(&frame))] {
            let outcome = match decode(format, &bytes).unwrap().request {
                Ok(_) => "accepted".to_owned(),
                Err(error) => format!("{} {}", error.code.as_str(), error.message),
            };
            assert_eq!(outcome, recorded, "{format:?} {line}");
        }
    }
}

/// Each line has one frame as JSON, and after a tab as MessagePack in hexadecimal.
#[test]
fn replies_and_events_have_the_recorded_bytes() {
    let replies = bodies().into_iter().chain(group_bodies().into_iter().map(Body::Group));
    let replies = replies.map(|body| Outgoing::Ok { re: "7".into(), body });
    let logged = logged().into_iter();
    let logged = logged.flat_map(|entry| [Outgoing::Entry(entry.clone()), Outgoing::Stored(entry)]);
    let phone = DeviceId::parse("phone").unwrap();
    let line = |outgoing: Outgoing| {
        let tell = |format| Encoder { format, device: Some(&phone) }.tell(&outgoing);
        let (mut json, mut packed) = (tell(Format::Json), tell(Format::Msgpack));
        if matches!(outgoing, Outgoing::Entry(_) | Outgoing::Stored(_)) {
            cut_last_field(&mut json, b",\"mark\":");
            json.push(b'}');
            cut_last_field(&mut packed, b"\xa4mark");
            packed[0] -= 1;
        }
        let mut line = String::from_utf8(json).unwrap() + "\t";
        packed.iter().for_each(|byte| write!(line, "{byte:02x}").unwrap());
        line
    };
    let mut lines: Vec<String> = replies.chain(others()).chain(logged).map(line).collect();
    lines.dedup();
    let recorded: Vec<&str> = include_str!("frames-0.4.0.txt").lines().collect();
    lines.iter().zip(&recorded).for_each(|(line, recorded)| assert_eq!(line, recorded));
    assert_eq!(lines.len(), recorded.len());
}

/// Removes a field that later versions have appended.
fn cut_last_field(frame: &mut Vec<u8>, key: &[u8]) {
    frame.truncate(frame.windows(key.len()).rposition(|window| window == key).unwrap());
}

fn bodies() -> Vec<Body> {
    let [ann, bob] = users(&["ann", "bob"]).try_into().unwrap();
    let auth = |resumed| {
        let position = Position { epoch: Epoch(1), from: Number(4), head: Number(300), resumed };
        let (device, heartbeat) = (DeviceId::parse("phone").unwrap(), Duration::from_secs(70));
        Body::Auth(AuthResponse::new(ann.clone(), device, position, heartbeat).into())
    };
    let device = |name, label: Option<&str>| DeviceInfo {
        device: DeviceId::parse(name).unwrap(),
        last_seen: Timestamp(1_700_000_000_000),
        acked: Number(3),
        label: label.map(Into::into),
        connected: label.is_some(),
    };
    let seen = Presence { online: true, last_seen: Some(Timestamp(8)) };
    let settings = |last_seen, options| PeopleBody::Settings(Settings { last_seen }, options);
    let private = Options { group_add: Permitted::Contacts, hides_reading: true };
    let text = || Some(TEXT.into());
    let people = [
        PeopleBody::Blocked(vec![bob.clone(); 16]),
        settings(Permitted::Everyone, Options::default()),
        settings(Permitted::Nobody, private),
        PeopleBody::Profile(Box::default()),
        PeopleBody::Profile(Box::new(Profile { name: text(), about: text(), avatar: text() })),
    ];
    let mut all = vec![
        Body::Done,
        Body::Sent(Accepted { mid: MessageId(2), seq: Seq(1), at: Timestamp(5), dup: true }),
        Body::Devices(vec![device("phone", Some(TEXT)), device("tablet", None)]),
        Body::PushKey(None),
        Body::PushKey(text()),
        Body::Told(2),
        Body::Presence(vec![(ann.clone(), seen), (bob, Presence::default())]),
    ];
    all.extend(people.map(Body::People));
    all.extend(
        [Resumed::Yes, Resumed::NotAsked, Resumed::UnknownEpoch, Resumed::Trimmed].map(auth),
    );
    all
}

fn group_bodies() -> Vec<GroupBody> {
    let group = || GroupId::parse("G1").unwrap();
    let [ann, bob] = users(&["ann", "bob"]).try_into().unwrap();
    let info = |text: Option<&str>, posters| {
        let (icon, status) = (text.map(Into::into), text.map(Into::into));
        let members = vec![(ann.clone(), true), (bob.clone(), false)];
        let info = Info { title: "Club".into(), icon, status, members, created_at: Timestamp(7) };
        let access = Access { posters, has_link: text.is_some(), is_encrypted: text.is_some() };
        let details = Details::new(group(), info.into(), access);
        GroupBody::Info(details.into(), [(ann.clone(), "Ann".into())].into())
    };
    let link = |url: Option<&str>| {
        GroupBody::Link(Box::new(GroupLink { secret: "S".into(), url: url.map(Into::into) }))
    };
    vec![
        GroupBody::Made(group()),
        info(None, Posters::All),
        info(Some(TEXT), Posters::Admins),
        link(None),
        link(Some("https://a.example/#S")),
        GroupBody::List(Vec::new()),
        GroupBody::List(vec![(group(), "A".into(), true), (group(), "B".into(), false)]),
        GroupBody::Receipts(vec![actors::message::group::Receipts {
            progress: Progress { user: ann.clone(), delivered: Seq(4), read: Seq(3) },
            expired: SeqRanges::default(),
            since: None,
        }]),
    ]
}

/// Returns error replies, and events without a number.
fn others() -> Vec<Outgoing> {
    use AccountPart::{Blocked, Contacts, Devices, Profile, Settings};
    let from = users(&["bob"]).remove(0);
    let (conv, device) = (Conversation::User(from.clone()), DeviceId::parse("tablet").unwrap());
    let (typing, presence) = (
        Outgoing::Typing(TypingStatus { conv: conv.clone(), from: from.clone(), on: true }),
        Outgoing::Presence(from.clone(), Presence::default()),
    );
    let signal = Signal { id: 1, conv, from, device, body: TEXT.into(), urgent: true };
    let mut all = vec![
        Outgoing::Err { re: None, error: Error::new(Code::BadRequest, TEXT) },
        Outgoing::Err { re: Some(TEXT.into()), error: Error::from(Refusal::Upgrading).limit("l") },
        Outgoing::CaughtUp(Number(5)),
        Outgoing::Pong(PongStatus { head: 5, server_time_ms: 9 }),
        presence,
        typing,
        Outgoing::Signal(Box::new(signal)),
        Outgoing::Nodes(["http://a".into(), "http://b".into()].into()),
        Outgoing::GoAway(ShutdownNotice { reason: "drain", wait_ms: 2310, url: None }),
        Outgoing::GoAway(ShutdownNotice {
            reason: "drain",
            wait_ms: 0,
            url: Some("http://b".into()),
        }),
    ];
    all.extend([Profile, Settings, Blocked, Devices, Contacts].map(Outgoing::Changed));
    all
}

fn logged() -> Vec<Entry> {
    let [ann, bob] = users(&["ann", "bob"]).try_into().unwrap();
    let (group, phone) = (GroupId::parse("G1").unwrap(), DeviceId::parse("phone").unwrap());
    let (mid, seq, at, text) = (MessageId(2), Seq(4), Timestamp(70), || Some(TEXT.into()));
    let conv = || Conversation::Group(group.clone());
    let change = |news| EntryKind::Group {
        group: group.clone(),
        seq,
        at,
        by: ann.clone(),
        news: Arc::new(news),
    };
    let message = |content: Content| {
        let (group, from, device) = (group.clone(), bob.clone(), phone.clone());
        EntryKind::GroupMessage { group, mid, from, device, seq, at, content: Arc::new(content) }
    };
    let timed = Content { extra: Extra::new(Some(60), None), ..(*content(None)).clone() };
    let kinds = [
        change(News::Created { title: "Club".into(), users: users(&["ann", "bob"]) }),
        change(News::Updated { title: text(), icon: text(), status: text() }),
        change(News::Configured { title: None, icon: None, status: None, posters: Posters::All }),
        change(News::Added { title: "Club".into(), users: users(&["bob"]) }),
        change(News::Removed(users(&["bob"]))),
        change(News::Left),
        change(News::Role { user: bob.clone(), admin: true }),
        message(Content { body: TEXT.into(), ..timed.clone() }),
        message(Content { extra: Extra::Erased, ..timed }),
        EntryKind::Referred { group: group.clone(), seq, count: 1 },
        EntryKind::Receipt { conv: conv(), by: None, delivered: seq, read: Seq(0) },
        EntryKind::Read { conv: conv(), seq, device: phone.clone() },
        EntryKind::Erased { conv: conv(), mid, seq },
    ];
    let more = kinds.map(|what| Entry { n: Number(9), at: Timestamp(71), what });
    entries().into_iter().map(|(entry, _)| entry).chain(more).collect()
}
