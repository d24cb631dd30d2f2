//! Frame codec tests: valid and invalid frames in both formats.

mod recorded;

use std::sync::{Arc, LazyLock};
use std::time::Duration;

use actors::ids::{
    Cid, Conversation, DeviceId, Epoch, GroupId, Kind, MessageId, Number, Seq, Timestamp, UserId,
};
use actors::message::group::{Access, Call, Details, Info, News, Posters, Progress};
use actors::message::{
    Accepted, Content, DeviceInfo, Entry, EntryKind, Extra, Position, Resume, Resumed,
};
use actors::packet::Presence;
use actors::packet::Start;
use proptest::prelude::{any, prop};
use proptest::{prop_assert_eq, proptest};
use serde_json::{Value, json};
use testkit::client::schema_check::ApiDocument;

use super::delivery::PullRequest;
use super::messages::MarkReadRequest;
use super::people::PeopleBody;
use super::{AuthResponse, CreateGroupRequest, PongStatus, ShutdownNotice, TypingStatus};
use super::{Body, Code, Draft, Error, Format, Greeting, GroupBody, GroupRequest, Outgoing};
use super::{Encoder, Login, PresenceRequest, Request, TypingRequest, decode};
use crate::protocol::group_links::GroupLinks;

fn ask(text: &str) -> Result<Request, Error> {
    decode(Format::Json, text.as_bytes()).expect("a frame").request
}

fn code(text: &str) -> (Code, String) {
    let error = ask(text).expect_err("a refusal");
    (error.code, error.message.into_owned())
}

fn pack(value: &Value) -> Vec<u8> {
    rmp_serde::to_vec(value).expect("packs")
}

fn unpack(bytes: &[u8]) -> Value {
    rmp_serde::from_slice(bytes).expect("unpacks")
}

#[test]
fn invalid_frames_are_rejected() {
    for bad in
        ["", "{", "[]", "7", "\"x\"", "{\"op\":}", "{\"op\":\"ping\"} x", "{\"op\":\"p", "nul"]
    {
        assert!(decode(Format::Json, bad.as_bytes()).is_err(), "{bad}");
    }
    assert!(decode(Format::Json, b"{\"op\":\"\xff\"}").is_err());
    for bad in
        [&[][..], &[0x80, 0x80], &[0x81, 0xa1], &[0xc1], &[0xdf, 255, 255, 255, 255], &[0x93]]
    {
        assert!(decode(Format::Msgpack, bad).is_err(), "{bad:?}");
    }
}

#[test]
fn a_message_with_a_repeated_field_is_refused() {
    let fields = [("to", "u:bob"), ("cid", "c"), ("kind", "text"), ("body", "hi")];
    let in_both_formats = |more: &[(&str, &str)]| {
        let all: Vec<_> = fields.iter().chain(more).collect();
        let members: Vec<String> =
            all.iter().map(|(key, text)| format!("{key:?}:{text:?}")).collect();
        let json = format!(r#"{{"op":"send","d":{{{}}}}}"#, members.join(","));
        let mut packed = b"\x82\xa2op\xa4send\xa1d".to_vec();
        packed.push(0x80 + u8::try_from(all.len()).unwrap());
        for (key, text) in all {
            packed.extend([pack(&json!(key)), pack(&json!(text))].concat());
        }
        [ask(&json), decode(Format::Msgpack, &packed).expect("a frame").request]
    };
    for (key, text) in fields {
        let refusal = Error::new(Code::BadRequest, format!("{key}: must be sent only once"));
        assert_eq!(in_both_formats(&[(key, text)]), [Err(refusal.clone()), Err(refusal)]);
    }
    assert!(in_both_formats(&[("unknown", "a"), ("unknown", "b")]).iter().all(Result::is_ok));
}

#[test]
fn requests_are_understood() {
    assert_eq!(ask(r#"{"op":"ping"}"#), Ok(Request::Ping(None)));
    assert_eq!(ask(r#"{"op":"ping","d":{"n":7}}"#), Ok(Request::Ping(Some(Number(7)))));
    assert_eq!(ask(r#"{"op":"ack","d":{"n":7,"more":[1,{}]}}"#), Ok(Request::Ack(Number(7))));
    let pull = Request::Pull(PullRequest { after: 3, limit: 256 });
    assert_eq!(ask(r#"{"op":"pull","d":{"after":3}}"#), Ok(pull));
    let conv = Conversation::User(UserId::parse("al").unwrap());
    let read = Request::Read(MarkReadRequest { conv, seq: 57 });
    assert_eq!(ask(r#"{"op":"read","d":{"conv":"u:al","seq":57}}"#), Ok(read));
    assert_eq!(ask(r#"{"op":"device.list"}"#), Ok(Request::Devices));
    let auth = |heartbeat_ms: Option<u64>| {
        let (token, device) = ("t".into(), DeviceId::parse("d").unwrap());
        let resume = Some(Start::Resume(Resume { n: Number(4), epoch: Epoch::default() }));
        Ok(Request::Auth(Box::new(Login { token, device, resume, heartbeat_ms, attended: None })))
    };
    let login = r#"{"op":"auth","d":{"token":"t","device":"d","resume":{"n":4,"epoch":"what"}"#;
    assert_eq!(ask(&format!("{login}}}}}")), auth(None));
    for ms in [1_000, 300_000] {
        assert_eq!(ask(&format!(r#"{login},"heartbeat_ms":{ms}}}}}"#)), auth(Some(ms)));
    }
    for wrong in ["999", "300001", "\"5000\"", "5000.5"] {
        let (code, message) = code(&format!(r#"{login},"heartbeat_ms":{wrong}}}}}"#));
        assert_eq!(code, Code::BadRequest, "{wrong}");
        assert!(message.starts_with("heartbeat_ms: must be"), "{message}");
    }
}

#[test]
fn a_message_comes_through_in_both_formats() {
    let value = json!({"id": "c\u{e9}17", "op": "send", "d": {
        "to": "u:bob", "cid": "c1", "kind": "text", "body": "hi \"there\"\n\u{1F600}",
        "reply_to": null, "client": {"a": [1, -2, 2.5, true, null], "b": {"c": "d\u{1}"}},
    }});
    let json = decode(Format::Json, value.to_string().as_bytes()).unwrap();
    let packed = decode(Format::Msgpack, &pack(&value)).unwrap();
    assert_eq!(json.id.as_deref(), Some("c\u{e9}17"));
    for frame in [json, packed] {
        let Ok(Request::Send(draft, _)) = frame.request else { panic!("a message") };
        let Draft { to, cid, content } = *draft;
        assert_eq!((to.to_string().as_str(), cid.as_str()), ("u:bob", "c1"));
        assert_eq!(&*content.body, "hi \"there\"\n\u{1F600}");
        assert_eq!(content.reply_to, None);
        let client: Value = serde_json::from_str(content.extra.client().unwrap()).unwrap();
        assert_eq!(client, value["d"]["client"]);
    }
}

#[test]
fn a_message_can_disappear_after_5_seconds_to_30_days() {
    let send = |ttl_s: &str| {
        let d = format!(r#"{{"to":"u:b","cid":"c","kind":"k","body":"b","ttl_s":{ttl_s}}}"#);
        format!(r#"{{"id":"7","op":"send","d":{d}}}"#)
    };
    for (ttl_s, expected) in [("null", None), ("5", Some(5)), ("2592000", Some(2_592_000))] {
        let Ok(Request::Send(draft, _)) = ask(&send(ttl_s)) else { panic!("a message") };
        assert_eq!(draft.content.extra.ttl_s(), expected);
    }
    for wrong in ["4", "2592001", "5.5", "\"5\"", "-5", "4294967301"] {
        let (code, message) = code(&send(wrong));
        assert_eq!(code, Code::BadRequest, "{wrong}");
        assert!(message.starts_with("ttl_s: must be an integer from 5"), "{wrong}: {message}");
    }
}

#[test]
fn client_data_that_strict_parsers_refuse_is_refused_in_both_formats() {
    let send = |client: &str| {
        let d = format!(r#"{{"to":"u:b","cid":"c","kind":"k","body":"b","client":{client}}}"#);
        format!(r#"{{"id":"7","op":"send","d":{d},"\ud83d":1}}"#)
    };
    let deep =
        |levels: usize| format!(r#"{{"a":{}{}}}"#, "[".repeat(levels - 1), "]".repeat(levels - 1));
    assert!(ask(&send(&deep(16))).is_ok());
    for client in
        [r#"{"a":"\udead"}"#, r#"{"\ud83d":1}"#, r#"{"a":1e309}"#, r#"{"a":1,"a":1}"#, &deep(17)]
    {
        let (code, message) = code(&send(client));
        assert_eq!(code, Code::BadRequest, "{client}");
        assert!(message.starts_with("client: must be strict JSON: "), "{client}: {message}");
    }
    // The same as MessagePack: half a surrogate pair, binary data, NaN, a repeated key, 17 levels.
    let surrogate = b"\x81\xa1a\xa3\xed\xa0\xbd";
    let nan = b"\x81\xa1a\xcb\x7f\xf8\0\0\0\0\0\0";
    let lists = [&b"\x81\xa1a"[..], &[0x91; 15], &[0x90]].concat();
    let clients: [&[u8]; 6] =
        [surrogate, b"\x81\xa1a\xc4\x01x", nan, b"\x82\xa1a\x01\xa1a\x02", &lists, b"\x81\x01\x01"];
    for client in clients {
        let message = json!({"to": "u:b", "cid": "c", "kind": "k", "body": "b"});
        let mut d = pack(&message);
        d[0] += 1;
        let head = b"\x83\xa2id\xa17\xa2op\xa4send\xa1d";
        let bytes = [&head[..], &d, b"\xa6client", client].concat();
        let frame = decode(Format::Msgpack, &bytes).expect("a frame");
        let error = frame.request.expect_err("a refusal");
        assert_eq!((frame.id.as_deref(), error.code), (Some("7"), Code::BadRequest), "{client:?}");
        assert!(error.message.starts_with("client: must be "), "{client:?}: {error:?}");
    }
}

#[test]
fn stored_client_data_is_mended_in_both_formats() {
    for (client, mended) in [
        (r#"{"a":"\ud83d","b":1}"#, json!({"a": "\u{fffd}", "b": 1})),
        (r#"{"a":[1e400,2]}"#, json!({"a": [null, 2]})),
        (r#"{"a":1,"a":{"b":2}}"#, json!({"a": {"b": 2}})),
    ] {
        let (mut entry, _) = entries().remove(0);
        let EntryKind::Message { content: stored, .. } = &mut entry.what else {
            panic!("a message")
        };
        *stored = content(Some(client));
        assert_eq!(told(&Outgoing::Entry(entry), None)["d"]["client"], mended, "{client}");
    }
}

#[test]
fn a_wrong_field_is_named() {
    let send = |change: fn(&mut Value)| {
        let mut value = json!({"op": "send", "d": {
            "to": "u:bob", "cid": "c1", "kind": "text", "body": "hi",
        }});
        change(&mut value["d"]);
        let json = code(&value.to_string());
        let packed = decode(Format::Msgpack, &pack(&value)).unwrap().request.unwrap_err();
        assert_eq!((packed.code, packed.message.as_ref()), (json.0, json.1.as_str()));
        (json.0, json.1.split(':').next().unwrap_or_default().to_owned())
    };
    let bad = |field: &str| (Code::BadRequest, field.to_owned());
    assert_eq!(send(|d| d["to"] = json!("bob")), bad("to"));
    assert_eq!(send(|d| d["to"] = json!("u:BOB")), bad("to"));
    assert_eq!(send(|d| d["cid"] = json!("")), bad("cid"));
    assert_eq!(send(|d| d["cid"] = json!("x".repeat(65))), bad("cid"));
    assert_eq!(send(|d| d["cid"] = json!(5)), bad("cid"));
    assert_eq!(send(|d| d["kind"] = json!("Text")), bad("kind"));
    assert_eq!(send(|d| drop(d.as_object_mut().unwrap().remove("body"))), bad("body"));
    assert_eq!(send(|d| d["body"] = json!({})), bad("body"));
    assert_eq!(send(|d| d["client"] = json!("text")), bad("client"));
    assert_eq!(send(|d| d["reply_to"] = json!("short")), bad("reply_to"));
    let large = |field: &str| (Code::TooLarge, field.to_owned());
    assert_eq!(send(|d| d["body"] = json!("x".repeat(32 * 1024 + 1))), large("body"));
    assert_eq!(send(|d| d["client"] = json!({"a": "x".repeat(1024)})), large("client"));
    assert_eq!(code(r#"{"op":"what"}"#).0, Code::UnknownOp);
    for (text, field) in [
        (r#"{"d":{}}"#, "op"),
        (r#"{"op":5}"#, "op"),
        (r#"{"op":"ack"}"#, "n"),
        (r#"{"op":"ack","d":[]}"#, "d"),
        (r#"{"op":"ack","d":{"n":-1}}"#, "n"),
        (r#"{"op":"ack","d":{"n":1.5}}"#, "n"),
        (r#"{"op":"ack","d":{"n":9007199254740992}}"#, "n"),
        (r#"{"op":"pull","d":{"after":1,"limit":257}}"#, "limit"),
        (r#"{"op":"auth","d":{"token":"t"}}"#, "device"),
        (r#"{"op":"auth","d":{"token":"t","device":"d","resume":{"n":1}}}"#, "resume.epoch"),
        (
            r#"{"op":"auth","d":{"token":"t","device":"d","resume":{"n":1,"epoch":"e","mark":-1}}}"#,
            "resume.mark",
        ),
        (r#"{"id":7,"op":"ping"}"#, "id"),
        (r#"{"op":"send","d":{"to":"u:b","cid":"c","kind":"k","body":"\ud800"}}"#, "body"),
    ] {
        let (found, message) = code(text);
        assert_eq!((found, message.split(':').next()), (Code::BadRequest, Some(field)), "{text}");
    }
    for text in [
        r#"{"op":"send","d":{"to":"u:b","kind":"text","body":"hi"}}"#,
        r#"{"op":"send","d":{"to":"u:b","cid":null,"kind":"text","body":"hi"}}"#,
    ] {
        let value: Value = serde_json::from_str(text).unwrap();
        let packed = decode(Format::Msgpack, &pack(&value)).unwrap().request.unwrap_err();
        let missing = (Code::BadRequest, "cid: is missing".to_owned());
        assert_eq!((packed.code, packed.message.into_owned()), missing);
        assert_eq!(code(text), missing);
    }
    for (text, message) in [
        (r#"{"d":{}}"#, "op: is missing"),
        (r#"{"op":"ack"}"#, "n: is missing"),
        (r#"{"op":"ack","d":{"n":-1}}"#, "n: must be an integer from 0 to 9007199254740991"),
        (r#"{"op":"read","d":{"conv":"u:b"}}"#, "seq: is missing"),
        (r#"{"op":"pull"}"#, "after: is missing"),
        (r#"{"op":"device.remove","d":{"device":5}}"#, "device: must be a string"),
        (r#"{"op":"device.push","d":{"subscription":{}}}"#, "subscription: must be a string"),
    ] {
        assert_eq!(code(text), (Code::BadRequest, message.to_owned()), "{text}");
    }
    let long = format!(r#"{{"id":"{}","op":"ping"}}"#, "x".repeat(65));
    assert_eq!(code(&long).0, Code::BadRequest);
}

fn content(client: Option<&str>) -> Arc<Content> {
    Arc::new(Content {
        kind: Kind::parse("text").unwrap(),
        body: "a\"\u{7}\n\u{e9}".into(),
        reply_to: client.map(|_| MessageId(1)),
        extra: Extra::new(None, client.map(Into::into)),
    })
}

fn entries() -> Vec<(Entry, Value)> {
    let user = |name| UserId::parse(name).unwrap();
    let device = DeviceId::parse("phone").unwrap();
    let mid = MessageId(2);
    let id = "00000000000000000000000002";
    let conv = || Conversation::User(user("bob"));
    let sent = |client| EntryKind::Sent {
        mid,
        conv: conv(),
        seq: Seq(3),
        at: Timestamp(70),
        cid: Cid::parse("c1").unwrap(),
        device: device.clone(),
        content: content(client),
    };
    let message = EntryKind::Message {
        mid,
        from: user("bob"),
        device: device.clone(),
        seq: Seq(300),
        content: content(Some(r#"{"a": [1, {"b": -1}]}"#)),
    };
    let by = Some(user("bob"));
    let receipt = EntryKind::Receipt { conv: conv(), by, delivered: Seq(57), read: Seq(55) };
    let expired = EntryKind::Expired { conv: conv(), mid, seq: Seq(9) };
    let read = |device: &str| {
        let device = DeviceId::parse(device).unwrap();
        EntryKind::Read { conv: conv(), seq: Seq(9), device }
    };
    let all = [
        (
            message,
            "message",
            json!({"mid": id, "conv": "u:bob", "from": "bob", "device": "phone",
            "seq": 300, "at": 1_700_000_000_000_u64, "kind": "text", "body": "a\"\u{7}\n\u{e9}",
            "reply_to": "00000000000000000000000001", "client": {"a": [1, {"b": -1}]}}),
        ),
        (
            sent(None),
            "sent",
            json!({"mid": id, "conv": "u:bob", "seq": 3, "at": 70, "cid": "c1",
            "device": "phone", "kind": "text", "body": "a\"\u{7}\n\u{e9}"}),
        ),
        (
            receipt,
            "receipt",
            json!({"conv": "u:bob", "by": "bob", "delivered": 57, "read": 55,
            "at": 1_700_000_000_000_u64}),
        ),
        (expired, "expired", json!({"conv": "u:bob", "mid": id, "seq": 9})),
        (read("laptop"), "read", json!({"conv": "u:bob", "seq": 9})),
    ];
    let number = |(what, ev, d)| {
        let entry = Entry { n: Number(70_000), at: Timestamp(1_700_000_000_000), what };
        (entry, json!({"n": 70_000, "ev": ev, "d": d}))
    };
    all.into_iter().map(number).collect()
}

/// Returns the content of a frame, after a check that it is the same in both formats.
fn told(outgoing: &Outgoing, device: Option<&DeviceId>) -> Value {
    let json = Encoder { format: Format::Json, device }.tell(outgoing);
    let packed = Encoder { format: Format::Msgpack, device }.tell(outgoing);
    let mut json: Value = serde_json::from_slice(&json).expect("JSON");
    assert_eq!(unpack(&packed), json);
    static API: LazyLock<ApiDocument> =
        LazyLock::new(|| ApiDocument::new(crate::gateway::asyncapi()));
    API.wrong_with_frame(&json, op_of(outgoing)).unwrap_or_else(|wrong| panic!("{wrong}"));
    if let Outgoing::Entry(entry) | Outgoing::Stored(entry) = outgoing {
        assert_eq!(json.as_object_mut().unwrap().remove("mark"), Some(entry.mark().0.into()));
    }
    json
}

/// Returns the name of a request with this kind of result.
fn op_of(outgoing: &Outgoing) -> Option<&'static str> {
    let Outgoing::Ok { body, .. } = outgoing else { return None };
    Some(match body {
        Body::Done => "ack",
        Body::Auth(_) => "auth",
        Body::Sent(_) => "send",
        Body::Devices(_) => "device.list",
        Body::PushKey(_) => "device.push",
        Body::Told(_) => "signal",
        Body::Group(GroupBody::Made(_)) => "group.create",
        Body::Group(GroupBody::Info(..)) => "group.info",
        Body::Group(GroupBody::Link(_)) => "group.link",
        Body::Group(GroupBody::List(_)) => "group.list",
        Body::Group(GroupBody::Receipts(_)) => "receipts",
        Body::Presence(_) => "watch",
        Body::People(PeopleBody::Blocked(_)) => "blocked",
        Body::People(PeopleBody::Settings(..)) => "settings",
        Body::People(PeopleBody::Profile(_)) => "profile",
    })
}

#[test]
fn events_are_as_the_protocol_says() {
    for (entry, expected) in entries() {
        assert_eq!(told(&Outgoing::Entry(entry), None), expected);
    }
    let caught_up = told(&Outgoing::CaughtUp(Number(5)), None);
    assert_eq!(caught_up, json!({"ev": "caught_up", "d": {"n": 5}}));
    let pong = Outgoing::Pong(PongStatus { head: 5, server_time_ms: 9 });
    assert_eq!(told(&pong, None), json!({"ev": "pong", "d": {"server_time_ms": 9, "head": 5}}));
    let goaway =
        told(&Outgoing::GoAway(ShutdownNotice { reason: "drain", wait_ms: 2310, url: None }), None);
    assert_eq!(goaway, json!({"ev": "goaway", "d": {"reason": "drain", "wait_ms": 2310}}));
    let goaway = told(
        &Outgoing::GoAway(ShutdownNotice {
            reason: "drain",
            wait_ms: 2310,
            url: Some("http://b".into()),
        }),
        None,
    );
    let d = json!({"reason": "drain", "wait_ms": 2310, "url": "http://b"});
    assert_eq!(goaway, json!({"ev": "goaway", "d": d}));
    let nodes = told(&Outgoing::Nodes(["http://a".into(), "http://b".into()].into()), None);
    assert_eq!(nodes, json!({"ev": "nodes", "d": {"urls": ["http://a", "http://b"]}}));
}

#[test]
fn the_sending_device_is_not_told_its_own_words() {
    let phone = DeviceId::parse("phone").unwrap();
    for (entry, expected) in entries() {
        let told = told(&Outgoing::Entry(entry), Some(&phone));
        assert_eq!(told["d"].get("body").is_none(), expected["ev"] != "message");
    }
}

#[test]
fn replies_are_as_the_protocol_says() {
    let ok = |body| told(&Outgoing::Ok { re: "c\"1".into(), body }, None);
    assert_eq!(ok(Body::Done), json!({"re": "c\"1", "ok": {}}));
    let accepted = Accepted { mid: MessageId(2), seq: Seq(1), at: Timestamp(5), dup: true };
    assert_eq!(
        ok(Body::Sent(accepted))["ok"],
        json!({"mid": "00000000000000000000000002", "seq": 1, "at": 5, "dup": true})
    );
    let (user, device) = (UserId::parse("al").unwrap(), DeviceId::parse("d").unwrap());
    let auth = |resumed| {
        let position = Position { epoch: Epoch(1), from: Number(4), head: Number(9), resumed };
        let (user, device) = (user.clone(), device.clone());
        let heartbeat = Duration::from_secs(60);
        ok(Body::Auth(AuthResponse::new(user, device, position, heartbeat).into()))["ok"].clone()
    };
    assert_eq!(
        auth(Resumed::Trimmed),
        json!({"user": "al", "device": "d", "epoch": "00000000000000000000000001", "n": 4,
            "head": 9, "resumed": false, "heartbeat_ms": 60_000, "reason": "trimmed"})
    );
    assert_eq!(auth(Resumed::Yes)["resumed"], json!(true));
    assert_eq!(auth(Resumed::UnknownEpoch)["reason"], json!("unknown_epoch"));
    let info = DeviceInfo {
        device,
        last_seen: Timestamp(8),
        acked: Number(3),
        label: Some("Bobs \"Handy\"".into()),
        connected: true,
    };
    assert_eq!(
        ok(Body::Devices(vec![info.clone(), info]))["ok"]["devices"][1],
        json!({"device": "d", "label": "Bobs \"Handy\"", "last_seen_ms": 8, "acked_n": 3,
            "connected": true, "current": false})
    );
    assert_eq!(ok(Body::PushKey(Some("BAN".into())))["ok"], json!({"key": "BAN"}));
    assert_eq!(ok(Body::PushKey(None))["ok"], json!({}));
    let error = Error { retry_after_ms: Some(1200), ..Error::new(Code::RateLimited, "slow") };
    assert_eq!(
        told(&Outgoing::Err { re: None, error }, None),
        json!({"re": null, "err": {"code": "rate_limited", "message": "slow", "retry": true,
            "retry_after_ms": 1200}})
    );
    let greeting = Greeting {
        server: "rookery/0.1.0",
        node: "a",
        protocol: 1,
        heartbeat_ms: 5000,
        auth_deadline_ms: 10000,
        frame_bytes_max: 262_144,
        window: 256,
        server_time_ms: 7,
        nodes: &["http://a:1".into(), "http://b:1".into()],
    };
    let hello = Encoder { format: Format::Msgpack, device: None }.hello(&greeting);
    assert_eq!(
        unpack(&hello),
        json!({"ev": "hello", "d": {"server": "rookery/0.1.0", "node": "a", "protocol": 1,
            "heartbeat_ms": 5000, "auth_deadline_ms": 10000, "frame_bytes_max": 262_144,
            "window": 256, "server_time_ms": 7, "nodes": ["http://a:1", "http://b:1"]}})
    );
}

fn users(names: &[&str]) -> Vec<UserId> {
    names.iter().map(|name| UserId::parse(name).unwrap()).collect()
}

#[test]
fn requests_about_groups_are_understood_in_both_formats() {
    let group = GroupId::parse("G1").unwrap();
    let call = |call| GroupRequest::Call(group.clone(), call);
    let create = GroupRequest::Create(CreateGroupRequest {
        cid: Cid::parse("c1").unwrap(),
        title: "Club".into(),
        members: users(&["bob", "cat"]),
    });
    let update = Call::Update { title: None, icon: Some("".into()), status: Some("s".into()) };
    let bob = UserId::parse("bob").unwrap();
    let (title, icon, status) = (Some("T".into()), None, None);
    let posters = Call::Configure { title, icon, status, posters: Posters::Admins };
    let link = GroupLinks::default().create(&group);
    for (op, d, asked) in [
        ("group.update", json!({"group": "G1", "title": "T", "post": "admins"}), call(posters)),
        ("group.link", json!({"group": "G1", "on": true}), GroupRequest::CreateLink(group.clone())),
        ("group.link", json!({"group": "G1", "on": false}), call(Call::Link(None))),
        (
            "group.join",
            json!({"secret": link.secret}),
            GroupRequest::Join(group.clone(), link.hash()),
        ),
        ("group.create", json!({"title": "Club", "members": ["bob", "cat"], "cid": "c1"}), create),
        ("group.info", json!({"group": "G1"}), GroupRequest::Info(group.clone())),
        ("group.list", json!({}), GroupRequest::List),
        ("group.update", json!({"group": "G1", "icon": "", "status": "s"}), call(update)),
        ("group.add", json!({"group": "G1", "users": ["bob"]}), call(Call::Add(users(&["bob"])))),
        ("group.leave", json!({"group": "G1"}), call(Call::Leave)),
        (
            "group.role",
            json!({"group": "G1", "user": "bob", "role": "admin"}),
            call(Call::Role { user: bob, admin: true }),
        ),
        ("receipts", json!({"conv": "g:G1", "seq": 3}), GroupRequest::Receipts(group.clone())),
    ] {
        let value = json!({"op": op, "d": d});
        let asked = Ok(Request::Group(Box::new(asked)));
        assert_eq!(ask(&value.to_string()), asked);
        assert_eq!(decode(Format::Msgpack, &pack(&value)).unwrap().request, asked);
    }
    for (op, d, field) in [
        ("group.create", json!({"title": " ", "cid": "c"}), "title"),
        ("group.create", json!({"title": "t", "cid": "c", "members": ["bob", 5]}), "members"),
        ("group.add", json!({"group": "G1", "users": []}), "users"),
        ("group.add", json!({"group": "G 1", "users": ["bob"]}), "group"),
        ("group.role", json!({"group": "G1", "user": "bob", "role": "king"}), "role"),
        ("group.update", json!({"group": "G1", "post": "none"}), "post"),
        ("group.link", json!({"group": "G1"}), "on"),
        ("group.join", json!({"secret": 5}), "secret"),
        ("receipts", json!({"conv": "u:bob"}), "conv"),
    ] {
        let value = json!({"op": op, "d": d});
        let (code, message) = code(&value.to_string());
        assert_eq!((code, message.split(':').next()), (Code::BadRequest, Some(field)), "{op}");
        let packed = decode(Format::Msgpack, &pack(&value)).unwrap().request.unwrap_err();
        assert_eq!(packed.message, message);
    }
}

#[test]
fn a_link_has_an_address_if_the_operator_has_set_one() {
    let group = GroupId::parse("G1").unwrap();
    for url in [None, Some("https://a.example/#")] {
        let link = GroupLinks::new(url).create(&group);
        let mut expected = json!({"secret": link.secret});
        if let Some(url) = &link.url {
            expected["url"] = json!(url);
        }
        let body = Body::Group(GroupBody::Link(Box::new(link)));
        assert_eq!(told(&Outgoing::Ok { re: "r".into(), body }, None)["ok"], expected);
    }
}

#[test]
fn group_events_and_replies_match_the_protocol() {
    let group = GroupId::parse("G1").unwrap();
    let (seq, at, by) = (Seq(4), Timestamp(70), UserId::parse("al").unwrap());
    let told_news = |news: News| {
        let (group, by, news) = (group.clone(), by.clone(), Arc::new(news));
        let what = EntryKind::Group { group, seq, at, by, news };
        told(&Outgoing::Entry(Entry { n: Number(9), at: Timestamp(71), what }), None)
    };
    for (news, change, more) in [
        (
            News::Created { title: "Club".into(), users: users(&["al", "bob"]) },
            "created",
            json!({"title": "Club", "users": ["al", "bob"]}),
        ),
        (
            News::Updated { title: None, icon: Some("i".into()), status: None },
            "updated",
            json!({"icon": "i"}),
        ),
        (
            News::Configured {
                title: Some("T".into()),
                icon: None,
                status: None,
                posters: Posters::Admins,
            },
            "updated",
            json!({"title": "T", "post": "admins"}),
        ),
        (News::Removed(users(&["bob"])), "removed", json!({"users": ["bob"]})),
        (News::Left, "left", json!({})),
        (
            News::Role { user: by.clone(), admin: false },
            "role",
            json!({"user": "al", "role": "member"}),
        ),
    ] {
        let mut d = json!({"conv": "g:G1", "seq": 4, "at": 70, "by": "al", "change": change});
        d.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        assert_eq!(told_news(news), json!({"n": 9, "ev": "group", "d": d}));
    }
    let ok = |body| told(&Outgoing::Ok { re: "r".into(), body: Body::Group(body) }, None);
    assert_eq!(ok(GroupBody::Made(group.clone()))["ok"], json!({"group": "G1"}));
    let info = Info {
        title: "Club".into(),
        icon: None,
        status: Some("s".into()),
        members: vec![(by.clone(), true), (UserId::parse("bob").unwrap(), false)],
        created_at: at,
    };
    let names = [(by.clone(), "Al".into())].into();
    let access = Access { posters: Posters::Admins, has_link: true, is_encrypted: true };
    assert_eq!(
        ok(GroupBody::Info(Details::new(group.clone(), info.into(), access).into(), names))["ok"],
        json!({"group": "G1", "title": "Club", "status": "s", "created_at": 70, "count": 2,
            "post": "admins", "link": true, "encrypted": true,
            "members": [{"user": "al", "role": "admin", "name": "Al"},
                {"user": "bob", "role": "member"}]})
    );
    let listed = ok(GroupBody::List(vec![(group, "Club".into(), false)]));
    let entry = json!({"group": "G1", "title": "Club", "role": "member"});
    assert_eq!(listed["ok"], json!({"groups": [entry]}));
    let progress = Progress { user: by, delivered: Seq(4), read: Seq(3) };
    let receipts = ok(GroupBody::Receipts(vec![actors::message::group::Receipts {
        progress,
        expired: [(Seq(2), Seq(3))].into_iter().collect(),
        since: None,
    }]));
    let entry = json!({"user": "al", "delivered": 4, "read": 3, "expired": [{"from": 2, "to": 3}]});
    assert_eq!(receipts["ok"], json!({"receipts": [entry]}));
}

#[test]
fn a_receipt_names_its_expired_ranges() {
    let (conv, expired) = ("g:G1".parse().unwrap(), [(Seq(3), Seq(7))].into_iter().collect());
    let (delivered, read) = (Seq(9), Seq(8));
    let what = EntryKind::ReceiptWithExpired { conv, by: None, delivered, read, expired };
    let frame = told(&Outgoing::Entry(Entry { n: Number(5), at: Timestamp(70), what }), None);
    let ranges = json!([{"from": 3, "to": 7}]);
    let d = json!({"conv": "g:G1", "delivered": 9, "read": 8, "expired": ranges, "at": 70});
    assert_eq!(frame, json!({"n": 5, "ev": "receipt", "d": d}));
}

#[test]
fn requests_about_presence_are_understood_in_both_formats() {
    let to = Conversation::Group(GroupId::parse("G1").unwrap());
    let many: Vec<String> = (0..100).map(|i| format!("u{i}")).collect();
    let named: Vec<&str> = many.iter().map(String::as_str).collect();
    for (op, d, asked) in [
        ("watch", json!({"users": many}), PresenceRequest::Watch(users(&named), false)),
        ("watch", json!({"users": []}), PresenceRequest::Watch(Vec::new(), false)),
        ("unwatch", json!({"users": ["bob"]}), PresenceRequest::Unwatch(users(&["bob"]))),
        (
            "typing",
            json!({"to": "g:G1", "on": true}),
            PresenceRequest::Typing(TypingRequest { to: to.clone(), on: true }),
        ),
        (
            "typing",
            json!({"to": "g:G1", "on": false}),
            PresenceRequest::Typing(TypingRequest { to, on: false }),
        ),
    ] {
        let value = json!({"op": op, "d": d});
        let asked = Ok(Request::Presence(asked));
        assert_eq!(ask(&value.to_string()), asked);
        assert_eq!(decode(Format::Msgpack, &pack(&value)).unwrap().request, asked);
    }
    let too_many: Vec<String> = (0..101).map(|i| format!("u{i}")).collect();
    for (op, d, field) in [
        ("watch", json!({"users": too_many}), "users"),
        ("watch", json!({"users": null}), "users"),
        ("unwatch", json!({"users": ["bob", 1]}), "users"),
        ("unwatch", json!({"users": ["g:G1"]}), "users"),
        ("typing", json!({"to": "bob", "on": true}), "to"),
        ("typing", json!({"to": "u:bob", "on": 1}), "on"),
        ("typing", json!({"to": "u:bob", "on": "true"}), "on"),
        ("typing", json!({"to": "u:bob"}), "on"),
    ] {
        let value = json!({"op": op, "d": d});
        let (code, message) = code(&value.to_string());
        assert_eq!((code, message.split(':').next()), (Code::BadRequest, Some(field)), "{op} {d}");
        let packed = decode(Format::Msgpack, &pack(&value)).unwrap().request.unwrap_err();
        assert_eq!(packed.message, message);
    }
}

#[test]
fn presence_events_and_replies_match_the_protocol() {
    let [bob, cat] = ["bob", "cat"].map(|name| UserId::parse(name).unwrap());
    let there = Presence { online: true, last_seen: Some(Timestamp(8)) };
    let event = told(&Outgoing::Presence(bob.clone(), there), None);
    let d = json!({"user": "bob", "online": true, "last_seen_ms": 8});
    assert_eq!(event, json!({"ev": "presence", "d": d}));
    let body = Body::Presence(vec![(bob.clone(), there), (cat, Presence::default())]);
    let never = json!({"user": "cat", "online": false, "last_seen_ms": null});
    assert_eq!(
        told(&Outgoing::Ok { re: "r".into(), body }, None),
        json!({"re": "r", "ok": {"presence": [d, never]}})
    );
    let typing = Outgoing::Typing(TypingStatus {
        conv: Conversation::User(bob.clone()),
        from: bob,
        on: false,
    });
    let d = json!({"conv": "u:bob", "from": "bob", "on": false});
    assert_eq!(told(&typing, None), json!({"ev": "typing", "d": d}));
}

proptest! {
    #[test]
    fn any_body_comes_through(body in any::<String>(), size in 0_usize..70_000) {
        let body = if size < 32_000 { body } else { "\u{e9}".repeat(16_000) };
        let value = json!({"op": "send", "d": {
            "to": "u:bob", "cid": "c", "kind": "k", "body": body,
        }});
        let frames = [
            decode(Format::Json, value.to_string().as_bytes()),
            decode(Format::Msgpack, &pack(&value)),
        ];
        for frame in frames {
            let Ok(Request::Send(draft, _)) = frame.unwrap().request else { panic!("a message") };
            prop_assert_eq!(&*draft.content.body, &body);
            let what = EntryKind::Message {
                mid: MessageId(1),
                from: UserId::parse("bob").unwrap(),
                device: DeviceId::parse("d").unwrap(),
                seq: Seq(u64::try_from(size).unwrap()),
                content: draft.content,
            };
            let entry = Entry { n: Number(1), at: Timestamp(1), what };
            let told = told(&Outgoing::Entry(entry), None);
            prop_assert_eq!(told["d"]["body"].as_str(), Some(body.as_str()));
        }
    }

    #[test]
    fn no_bytes_make_it_panic(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
        let _ = decode(Format::Json, &bytes);
        let _ = decode(Format::Msgpack, &bytes);
    }
}
