//! Tests: sending messages over HTTP.

use std::time::Duration;

use actors::ids::{MessageId, Seq, Timestamp, UserId};
use actors::message::{Accepted, Refusal};
use axum::body::Body;
use axum::http::{Request, header};
use serde_json::{Value, json};

use super::{FakeBackend, SECRET, message, stage, stage_with};
use crate::auth::Tokens;

#[tokio::test]
async fn a_message_is_sent_and_answered() {
    let stage = stage();
    let mut message = message();
    message["client"] = json!({"a": [1, {"b": 2}]});
    message["reply_to"] = json!(MessageId(9).to_string());
    let reply = stage.send(message).await;
    assert_eq!(reply.status, 201, "{}", reply.body);
    let mid = MessageId(7).to_string();
    assert_eq!(reply.body, json!({"mid": mid, "cid": "c-1", "seq": 3, "at": 1000, "dup": false}));
    let sent = stage.backend.sent.lock().unwrap();
    let sent = &sent[0];
    assert_eq!(sent.from.as_str(), "alice");
    assert_eq!(sent.device.as_str(), "http");
    assert_eq!(sent.to.to_string(), "u:bob");
    assert_eq!(sent.cid.as_str(), "c-1");
    assert_eq!(&*sent.content.body, "hi");
    assert_eq!(sent.content.reply_to, Some(MessageId(9)));
    assert_eq!(sent.content.extra.client(), Some("{\"a\":[1,{\"b\":2}]}"));
}

#[tokio::test]
async fn a_message_needs_only_recipient_and_body() {
    let (stage, message) = (stage(), json!({"to": "u:bob", "body": "disk full"}));
    let replies = [stage.send(message.clone()).await, stage.send(message).await];
    assert_ne!(replies[0].body["cid"], replies[1].body["cid"]);
    let sent = stage.backend.sent.lock().unwrap();
    assert_eq!(replies[0].body["cid"], sent[0].cid.as_str());
    assert_eq!(sent[0].content.kind.as_str(), "text");
}

#[tokio::test]
async fn a_repeated_message_is_answered_with_200() {
    let dup = Accepted { mid: MessageId(7), seq: Seq(3), at: Timestamp(1_000), dup: true };
    let stage = stage_with(FakeBackend { sends: Ok(dup), ..FakeBackend::default() }, |_| {});
    let reply = stage.send(message()).await;
    assert_eq!((reply.status, &reply.body["dup"]), (200, &json!(true)));
}

#[tokio::test]
async fn errors_name_the_wrong_field_of_a_message() {
    let stage = stage();
    let check = async |field: &str, value: Value, says: &str| {
        let mut message = message();
        message[field] = value;
        let reply = stage.send(message).await;
        assert_eq!(reply.refuses(400, "bad_request", says).body["field"], field);
    };
    for field in ["to", "body"] {
        check(field, Value::Null, "is missing").await;
    }
    for field in ["to", "cid", "kind", "body"] {
        check(field, json!(["x"]), "must be a string").await;
    }
    check("to", json!("bob"), "u:<user> or g:<group>").await;
    check("to", json!("u:Bob"), "u:<user> or g:<group>").await;
    check("to", json!("é:bob"), "u:<user> or g:<group>").await;
    check("cid", json!("c 1"), "1 to 64").await;
    check("kind", json!("Text"), "1 to 64").await;
    check("reply_to", json!("9"), "26 characters").await;
    check("reply_to", json!(9), "must be a string").await;
    check("client", json!([1]), "must be a JSON object").await;
    assert!(stage.backend.sent.lock().unwrap().is_empty());
}

#[tokio::test]
async fn client_data_that_strict_parsers_refuse_is_refused() {
    let stage = stage();
    let send = |client: &str| {
        let fields = r#""to":"u:bob","cid":"c","kind":"text","body":"hi""#;
        stage.post("/v1/messages", format!(r#"{{{fields},"client":{client}}}"#))
    };
    let deep =
        |levels: usize| format!(r#"{{"a":{}{}}}"#, "[".repeat(levels - 1), "]".repeat(levels - 1));
    for (client, cause) in [
        (r#"{"a":["\udc00"]}"#, "surrogate"),
        (r#"{"\ud83dx":1}"#, "surrogate"),
        (r#"{"a":-1e309}"#, "out of range"),
        (r#"{"a":{"b":1,"b":1}}"#, "repeated key"),
        (&deep(17), "16 levels"),
    ] {
        let reply = send(client).await;
        assert_eq!(reply.refuses(400, "bad_request", cause).body["field"], "client");
    }
    assert_eq!(send(&deep(16)).await.status, 201);
}

#[tokio::test]
async fn a_message_with_a_repeated_field_is_refused() {
    let stage = stage();
    let send = |more: &str| {
        let fields = r#""to":"u:bob","cid":"c","kind":"text","body":"hi","urgent":null"#;
        stage.post("/v1/messages", format!("{{{fields},{more}}}"))
    };
    for field in ["to", "cid", "kind", "body", "urgent"] {
        let reply = send(&format!(r#""{field}":null"#)).await;
        reply.refuses(400, "bad_request", &format!("duplicate field `{field}`"));
    }
    assert!(stage.backend.sent.lock().unwrap().is_empty());
    assert_eq!(send(r#""unknown":1,"unknown":2"#).await.status, 201);
}

#[tokio::test]
async fn the_id_of_a_group_is_enough() {
    let stage = stage();
    for to in ["XEQFQBPNY8S2KN2NMB33Y7", "g:XEQFQBPNY8S2KN2NMB33Y7"] {
        let mut message = message();
        message["to"] = json!(to);
        assert_eq!(stage.send(message).await.status, 201);
        let sent = stage.backend.sent.lock().unwrap().pop().unwrap();
        assert_eq!(sent.to.to_string(), "g:XEQFQBPNY8S2KN2NMB33Y7");
        for path in
            [format!("/v1/conversations/{to}/messages"), format!("/v1/groups/{to}/messages")]
        {
            assert_eq!(stage.get(&path, &stage.token).await.status, 200, "{path}");
        }
    }
}

#[tokio::test]
async fn too_large_fields_are_refused() {
    let stage = stage();
    let check = async |field: &str, value: Value, status: u16| {
        let mut message = message();
        message[field] = value;
        let reply = stage.send(message).await;
        assert_eq!(reply.status, status, "{}", reply.body);
        if status == 413 {
            assert_eq!(reply.refuses(413, "too_large", "at most").body["field"], field);
        }
    };
    check("body", json!("x".repeat(32_768)), 201).await;
    check("body", json!("x".repeat(32_769)), 413).await;
    check("client", json!({"a": "x".repeat(1_016)}), 201).await;
    check("client", json!({"a": "x".repeat(1_017)}), 413).await;
    let reply = stage.post("/v1/messages", " ".repeat(262_145)).await;
    reply.refuses(413, "too_large", "262144");
}

#[tokio::test]
async fn malformed_bodies_are_refused() {
    let stage = stage();
    let bodies =
        ["", "{", "nonsense", "[]", "\"x\"", "5", "{\"to\":}", "{\"to\":\"a\",\"to\":\"b\"}"];
    for body in bodies {
        stage.post("/v1/messages", body).await.refuses(400, "bad_request", "request body");
    }
    let array = r#"["u:bob","c-1","text","hi",null,null]"#;
    stage.post("/v1/messages", array).await.refuses(400, "bad_request", "must be a JSON object");
    let bytes = b"{\"to\":\"u:bob\",\"cid\":\"c\",\"kind\":\"text\",\"body\":\"\xff\"}".to_vec();
    stage.post("/v1/messages", bytes).await.refuses(400, "bad_request", "");
    let lone = r#"{"to":"u:bob","cid":"c","kind":"text","body":"\ud800"}"#;
    stage.post("/v1/messages", lone).await.refuses(400, "bad_request", "`body`");
    let deep = format!("{{\"to\":{}", "[".repeat(60_000));
    stage.post("/v1/messages", deep).await.refuses(400, "bad_request", "request body");
    let mut plain = Request::post("/v1/messages").body(Body::from("{}")).unwrap();
    let bearer = format!("Bearer {}", stage.token).parse().unwrap();
    plain.headers_mut().insert(header::AUTHORIZATION, bearer);
    stage.ask(plain).await.refuses(415, "bad_request", "application/json");
}

#[tokio::test]
async fn sending_needs_a_valid_token() {
    let stage = stage();
    let tokens = Tokens::new(SECRET, "dev");
    let alice = UserId::parse("alice").unwrap();
    let old = tokens.issue_at(&alice, Duration::from_secs(60), Timestamp(1_000)).unwrap().token;
    let check = async |authorization: Option<String>, says: &str, challenge: &str| {
        let mut request = Request::post("/v1/messages")
            .header(header::CONTENT_TYPE, "application/json")
            .body(Body::from(message().to_string()))
            .unwrap();
        if let Some(text) = authorization {
            request.headers_mut().insert(header::AUTHORIZATION, text.parse().unwrap());
        }
        let reply = stage.ask(request).await;
        reply.refuses(401, "unauthenticated", says);
        let shown = reply.headers[header::WWW_AUTHENTICATE].to_str().unwrap();
        assert!(shown.starts_with("Bearer") && shown.contains(challenge), "{shown}");
    };
    check(None, "Authorization", "").await;
    check(Some("Basic YTpi".into()), "Authorization", "").await;
    check(Some("Bearer".into()), "Authorization", "").await;
    check(Some("Bearer nonsense".into()), "not issued for this cluster", "invalid_token").await;
    check(Some(format!("Bearer {old}")), "expired", "expired").await;
    assert!(stage.backend.sent.lock().unwrap().is_empty());
}

#[tokio::test]
async fn refusals_of_the_shard_leader_keep_their_codes() {
    let check = async |refusal: Refusal, status: u16, code: &str, words: &str, retry: bool| {
        let stage =
            stage_with(FakeBackend { sends: Err(refusal), ..FakeBackend::default() }, |_| {});
        let reply = stage.send(message()).await;
        reply.refuses(status, code, words);
        assert_eq!(reply.body["retry"], retry);
        assert_eq!(reply.headers.contains_key(header::RETRY_AFTER), retry);
    };
    check(Refusal::NotFound, 404, "not_found", "no such user: bob", false).await;
    check(Refusal::Conflict, 409, "conflict", "", false).await;
    check(Refusal::MailboxFull, 507, "mailbox_full", "", true).await;
    check(Refusal::Unavailable, 503, "unavailable", "", true).await;
    check(Refusal::Overloaded, 429, "rate_limited", "", true).await;

    let unknown = FakeBackend { sends: Err(Refusal::NotFound), ..FakeBackend::default() };
    let stage = stage_with(unknown, |_| {});
    let reply = stage.send(json!({"to": "g:x", "cid": "c", "kind": "text", "body": ""})).await;
    reply.refuses(404, "not_found", "no such group: x");
}

#[tokio::test]
async fn the_message_rate_of_a_user_is_limited() {
    let stage = stage_with(FakeBackend::default(), |c| c.limits.http_messages_per_second = 1);
    for _ in 0..2 {
        assert_eq!(stage.send(message()).await.status, 201);
    }
    stage.send(message()).await.refuses(429, "rate_limited", "too many messages");
}

#[tokio::test]
async fn the_message_bytes_of_a_user_are_limited() {
    let stage = stage_with(FakeBackend::default(), |c| c.limits.user_kib_per_second = 1);
    let mut large = message();
    large["body"] = json!("x".repeat(32 << 10));
    for _ in 0..4 {
        assert_eq!(stage.send(large.clone()).await.status, 201);
    }
    stage.send(large).await.refuses(429, "rate_limited", "too many large messages");
}

#[tokio::test]
async fn requests_without_a_free_slot_are_refused() {
    let stage = stage_with(FakeBackend::default(), |c| c.limits.http_requests_in_flight_max = 0);
    stage.send(message()).await.refuses(503, "unavailable", "maximum number of requests");
}
