//! Tests: tokens that are bound to a device, revoked tokens, and dormant devices.

use actors::ids::{DeviceId, Number, Timestamp};
use actors::message::access::{LoginId, Revocation};
use actors::message::{DeviceInfo, Refusal};
use axum::body::Body;
use axum::http::{Request, header};
use serde_json::{Value, json};

use super::{FakeBackend, SECRET, Stage, account, stage, stage_with};
use crate::auth::Tokens;

const PASSWORD: &str = "correct horse";

async fn token(stage: &Stage, path: &str, more: Value) -> String {
    let mut body = json!({"user": "bob", "password": PASSWORD});
    body.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    let reply = stage.post(path, body.to_string()).await;
    assert!(reply.status < 300, "{}", reply.body);
    reply.body["token"].as_str().unwrap().to_owned()
}

/// Returns the status of a request with a token.
async fn status(stage: &Stage, token: &str) -> u16 {
    stage.get("/v1/settings", token).await.status
}

#[tokio::test]
async fn a_login_can_name_its_device() {
    let stage = stage();
    let tokens = Tokens::new(SECRET, "dev");
    let named = json!({"device": "tv", "label": "Fernseher im Wohnzimmer 📺"});
    for path in ["/v1/register", "/v1/login"] {
        let token = token(&stage, path, named.clone()).await;
        let grant = tokens.verify(&token).unwrap().grant;
        assert_eq!(grant.device.unwrap().as_str(), "tv");
        assert_eq!(grant.label.as_deref(), named["label"].as_str());
    }
    for (field, value, status, says) in [
        ("device", json!("a b"), 400, "1 to 32"),
        ("device", json!(5), 400, "must be a string"),
        ("label", json!("\u{200b} "), 400, "visible"),
        ("label", json!("a\nb"), 400, "control"),
        ("label", json!("ü".repeat(33)), 413, "64 bytes"),
    ] {
        let mut body = json!({"user": "bob", "password": PASSWORD});
        body[field] = value;
        let reply = stage.post("/v1/login", body.to_string()).await;
        let code = if status == 413 { "too_large" } else { "bad_request" };
        assert_eq!(reply.refuses(status, code, says).body["field"], field);
    }
}

#[tokio::test]
async fn a_logout_revokes_one_login_or_all() {
    let stage = stage();
    let first = token(&stage, "/v1/register", json!({})).await;
    let [second, third] =
        [token(&stage, "/v1/login", json!({})).await, token(&stage, "/v1/login", json!({})).await];
    let renewed = stage.post_as(&first, "/v1/token", "").await.body["token"].clone();
    let empty =
        Request::post("/v1/logout").header(header::AUTHORIZATION, format!("Bearer {first}"));
    assert_eq!(stage.ask(empty.body(Body::empty()).unwrap()).await.status, 204);
    for token in [&first, renewed.as_str().unwrap()] {
        stage.get("/v1/settings", token).await.refuses(401, "unauthenticated", "revoked");
        stage.post_as(token, "/v1/token", "").await.refuses(401, "unauthenticated", "revoked");
    }
    let wrong = stage.post_as(&second, "/v1/logout", r#"{"everywhere": 1}"#).await;
    wrong.refuses(400, "bad_request", "`true` or `false`");
    assert_eq!(status(&stage, &third).await, 200);
    let all = json!({"everywhere": true}).to_string();
    assert_eq!(stage.post_as(&second, "/v1/logout", all).await.status, 204);
    assert_eq!((status(&stage, &second).await, status(&stage, &third).await), (401, 401));
    let fresh = token(&stage, "/v1/login", json!({})).await;
    assert_eq!(status(&stage, &fresh).await, 200);
}

#[tokio::test]
async fn a_new_password_revokes_all_other_tokens() {
    let stage = stage();
    let mine = token(&stage, "/v1/register", json!({})).await;
    let other = token(&stage, "/v1/login", json!({})).await;
    let change = async |old: &str, new: &str, keep_others: bool| {
        let body = json!({"old": old, "new": new, "keep_others": keep_others}).to_string();
        assert_eq!(stage.post_as(&mine, "/v1/password", body).await.status, 204);
    };
    change(PASSWORD, "battery staple", true).await;
    assert_eq!(status(&stage, &other).await, 200);
    change("battery staple", PASSWORD, false).await;
    assert_eq!((status(&stage, &mine).await, status(&stage, &other).await), (200, 401));
}

#[tokio::test]
async fn only_the_right_password_shows_that_an_account_is_locked() {
    let stage = stage();
    let token = token(&stage, "/v1/register", json!({})).await;
    let bob = Tokens::new(SECRET, "dev").verify(&token).unwrap().user;
    stage.backend.revoke(&bob, Revocation::Lock);
    let wrong = stage.post("/v1/login", account("bob", "wrong horse!")).await;
    wrong.refuses(401, "unauthenticated", "wrong user name or password");
    let right = stage.post("/v1/login", account("bob", PASSWORD)).await;
    right.refuses(403, "forbidden", "locked");
    stage.get("/v1/settings", &token).await.refuses(403, "forbidden", "locked");
    stage.backend.revoke(&bob, Revocation::Unlock);
    stage.backend.revoke(&bob, Revocation::Login(LoginId(1)));
    assert_eq!(stage.post("/v1/login", account("bob", PASSWORD)).await.status, 200);
}

#[tokio::test]
async fn a_user_without_a_mailbox_has_no_devices() {
    let stage =
        stage_with(FakeBackend { asks: Err(Refusal::NotFound), ..FakeBackend::default() }, |_| {});
    let reply = stage.get("/v1/devices", &stage.token).await;
    assert_eq!((reply.status, &reply.body), (200, &json!({"devices": []})));
}

#[tokio::test]
async fn a_dormant_device_is_listed_apart_until_it_leaves_the_device_chain() {
    let recorded: Value =
        serde_json::from_str(include_str!("../../../tests/e2ee/chains.json")).unwrap();
    let mut chain: Vec<Box<str>> = serde_json::from_value(recorded["chain"].clone()).unwrap();
    let at = chain.iter().position(|entry| entry.contains("\nremove ")).unwrap();
    let removal = chain.split_off(at).remove(0);
    let name = removal.lines().find_map(|line| line.strip_prefix("remove ")).unwrap();
    let dormant = vec![DeviceInfo {
        device: DeviceId::parse(name).unwrap(),
        last_seen: Timestamp(5),
        acked: Number(3),
        label: None,
        connected: false,
    }];
    let backend =
        FakeBackend { dormant: dormant.into(), chain: Some(chain), ..FakeBackend::default() };
    let stage = stage_with(backend, |_| {});
    let token = token(&stage, "/v1/register", json!({"user": "ann"})).await;
    let listed = stage.get("/v1/devices", &token).await.body;
    assert_eq!((&listed["devices"], &listed["dormant"][0]["device"]), (&json!([]), &json!(name)));
    let removed = stage.post_as(&token, "/v1/devices", json!({"entry": removal}).to_string()).await;
    assert_eq!(removed.status, 204, "{}", removed.body);
    assert_eq!(stage.get("/v1/devices", &token).await.body, json!({"devices": []}));
}
