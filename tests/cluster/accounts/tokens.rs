//! Promise: a revoked token is refused within a second, on every node and after every crash.

use std::time::Duration;

use actors::clock;
use hyper::Method;
use jsonwebtoken::Algorithm;
use serde_json::{Value, json};
use testkit::client::signer::{Signer, jwks};
use testkit::client::socket::Socket;
use testkit::client::web::{self, Answer, PASSWORD};
use testkit::cluster::{Cluster, unique};
use tokio::time::{Instant, sleep_until};

use crate::{ROOKERY, shared};

/// Time after the answer of a revocation from which on the token is refused.
const WITHIN: Duration = Duration::from_secs(1);

async fn call(url: &str, method: Method, path: &str, token: &str, body: Option<Value>) -> Answer {
    web::call(method, &format!("{url}{path}"), Some(token), body.as_ref()).await.unwrap()
}

/// Logs a user in. `more` are additional fields of the request.
async fn login(url: &str, user: &str, password: &str, more: Value) -> String {
    let mut body = json!({"user": user, "password": password});
    body.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    let answer = web::post(&format!("{url}/v1/login"), &body).await.unwrap();
    assert_eq!(answer.status, 200, "{answer:?}");
    answer.body["token"].as_str().unwrap().to_owned()
}

/// Returns the status of a request with this token.
async fn status(url: &str, token: &str) -> u16 {
    call(url, Method::GET, "/v1/settings", token, None).await.status
}

/// Sends `auth` and returns the close code of the refusal, or `None` after a login.
async fn socket_refusal(url: &str, token: &str, device: &str) -> Option<u16> {
    let mut socket = Socket::connect(url).await;
    let id = socket.ask("auth", json!({"token": token, "device": device})).await.unwrap();
    let refused = socket.reply(&id).await.err()?;
    assert_eq!(refused["code"], "unauthenticated", "{refused}");
    Some(socket.expect_close().await)
}

/// Checks that no node accepts a token a second after the answer of its revocation.
async fn is_refused_everywhere(urls: &[String], token: &str, device: &str, answered: Instant) {
    sleep_until(answered + WITHIN).await;
    for url in urls {
        assert_eq!(status(url, token).await, 401, "by HTTP on {url}");
        assert_eq!(call(url, Method::POST, "/v1/token", token, None).await.status, 401);
        assert_eq!(socket_refusal(url, token, device).await, Some(4303), "by socket on {url}");
    }
}

#[tokio::test]
async fn a_thief_is_locked_out_by_a_new_password() {
    let cluster = shared().await;
    let (urls, bob) = (cluster.urls(), cluster.user("bob").await);
    let mine = login(&urls[0], &bob.name, PASSWORD, json!({})).await;
    let mut thief = Socket::login(&urls[1], &bob.token, "thief").await;
    let mut laptop = Socket::login(&urls[2], &mine, "laptop").await;
    for url in &urls {
        assert_eq!(status(url, &bob.token).await, 200);
    }
    let body = json!({"old": PASSWORD, "new": "battery staple"});
    let changed = call(&urls[0], Method::POST, "/v1/password", &mine, Some(body)).await;
    assert_eq!(changed.status, 204, "{changed:?}");
    let answered = Instant::now();
    assert_eq!(thief.expect_close().await, 4303);
    is_refused_everywhere(&urls, &bob.token, "thief", answered).await;
    laptop.request("device.list", json!({})).await.expect("the own login stays");
    assert_eq!(status(&urls[1], &mine).await, 200);
}

#[tokio::test]
async fn a_logout_of_the_others_keeps_this_login_and_removes_no_device() {
    let cluster = shared().await;
    let (urls, bob) = (cluster.urls(), cluster.user("bob").await);
    let mut phone = Socket::login(&urls[1], &bob.token, "phone").await;
    let mine = login(&urls[0], &bob.name, PASSWORD, json!({"device": "laptop"})).await;
    let mut laptop = Socket::login(&urls[2], &mine, "laptop").await;
    rookery::client::http::logout_others(&urls[0], &mine).await.unwrap();
    let answered = Instant::now();
    assert_eq!(phone.expect_close().await, 4303);
    is_refused_everywhere(&urls, &bob.token, "phone", answered).await;
    let list = laptop.request("device.list", json!({})).await.expect("the own login stays");
    assert_eq!(list["devices"].as_array().map(Vec::len), Some(2));
}

#[tokio::test]
async fn a_removed_device_needs_a_new_login() {
    let cluster = shared().await;
    let (urls, bob) = (cluster.urls(), cluster.user("bob").await);
    let bound = json!({"device": "phone", "label": "Bobs Handy"});
    let stolen = login(&urls[0], &bob.name, PASSWORD, bound.clone()).await;
    let mut phone = Socket::login(&urls[1], &stolen, "phone").await;
    assert_eq!(socket_refusal(&urls[2], &stolen, "tablet").await, Some(4303), "another device");
    let _laptop = Socket::login(&urls[2], &bob.token, "laptop").await;
    let list = call(&urls[0], Method::GET, "/v1/devices", &stolen, None).await;
    let of = |name: &str| {
        let devices = list.body["devices"].as_array().unwrap();
        devices.iter().find(|device| device["device"] == name).unwrap().clone()
    };
    let (one, other) = (of("phone"), of("laptop"));
    assert_eq!((&one["label"], &one["current"]), (&json!("Bobs Handy"), &json!(true)));
    assert_eq!((&other["connected"], &other["current"]), (&json!(true), &json!(false)));
    let remove =
        async || call(&urls[0], Method::DELETE, "/v1/devices/phone", &bob.token, None).await.status;
    assert_eq!(remove().await, 204);
    let answered = Instant::now();
    assert_eq!(phone.expect_close().await, 4304);
    is_refused_everywhere(&urls, &stolen, "phone", answered).await;
    assert_eq!(remove().await, 404);
    let fresh = login(&urls[0], &bob.name, PASSWORD, bound).await;
    Socket::login(&urls[1], &fresh, "phone").await;
}

#[tokio::test]
async fn a_logout_holds_after_all_nodes_have_crashed() {
    let cluster = Cluster::start(ROOKERY.with_product_timers(), 3).await;
    let (urls, bob) = (cluster.urls(), cluster.user("bob").await);
    let leader = cluster.leader_of(&bob.name, "a").await;
    let other = cluster.others(&leader).remove(0);
    let next = login(&urls[0], &bob.name, PASSWORD, json!({})).await;
    for url in &urls {
        assert_eq!(status(url, &bob.token).await, 200);
    }
    let out = call(&cluster.url(&other), Method::POST, "/v1/logout", &bob.token, None).await;
    assert_eq!(out.status, 204, "{out:?}");
    let answered = Instant::now();
    cluster.kill9(&leader);
    let alive: Vec<String> = cluster.others(&leader).iter().map(|name| cluster.url(name)).collect();
    is_refused_everywhere(&alive, &bob.token, "phone", answered).await;
    cluster.start_node(&leader);
    cluster.ready().await;
    let everywhere = Some(json!({"everywhere": true}));
    assert_eq!(status(&urls[2], &next).await, 200);
    let out = call(&urls[2], Method::POST, "/v1/logout", &next, everywhere).await;
    assert_eq!(out.status, 204, "{out:?}");
    cluster.kill9_all();
    cluster.start_all();
    cluster.ready().await;
    for token in [&bob.token, &next] {
        is_refused_everywhere(&urls, token, "phone", Instant::now()).await;
    }
    let fresh = login(&urls[0], &bob.name, PASSWORD, json!({})).await;
    assert_eq!(status(&urls[1], &fresh).await, 200);
}

#[tokio::test]
async fn a_user_with_too_many_devices_can_make_room_with_a_new_one() {
    let cluster = shared().await;
    let (url, bob) = (cluster.first_url(), cluster.user("bob").await);
    for count in 1..=8 {
        Socket::login(&url, &bob.token, &format!("old-{count}")).await.leave().await;
    }
    let fresh = login(&url, &bob.name, PASSWORD, json!({"device": "new"})).await;
    let auth = json!({"token": fresh, "device": "new"});
    let mut socket = Socket::connect(&url).await;
    assert_eq!(socket.refused("auth", auth.clone()).await, "forbidden");
    assert_eq!(socket.expect_close().await, 4306);
    let mut socket = Socket::connect(&url).await;
    assert_eq!(socket.refused("auth", auth.clone()).await, "forbidden");
    let list = socket.request("device.list", json!({})).await.unwrap();
    assert_eq!(list["devices"].as_array().map(Vec::len), Some(8));
    socket.request("device.remove", json!({"device": "old-1"})).await.unwrap();
    socket.request("auth", auth).await.unwrap();
    socket.send(&bob.conv(), "c1", "note").await;
    let list = call(&url, Method::GET, "/v1/devices", &fresh, None).await;
    assert_eq!(list.body["devices"].as_array().map(Vec::len), Some(8));
}

#[tokio::test]
async fn a_newer_token_keeps_the_socket_open_and_can_be_revoked() {
    let cluster = shared().await;
    let (urls, bob) = (cluster.urls(), cluster.user("bob").await);
    let mut socket = Socket::login(&urls[0], &bob.token, "phone").await;
    let next = login(&urls[1], &bob.name, PASSWORD, json!({})).await;
    socket.request("auth", json!({"token": next, "device": "phone"})).await.unwrap();
    let out = call(&urls[1], Method::POST, "/v1/logout", &bob.token, None).await;
    assert_eq!(out.status, 204, "{out:?}");
    socket.send(&bob.conv(), "c1", "the first token is not used any more").await;
    let old = json!({"token": bob.token, "device": "phone"});
    assert_eq!(socket.refused("auth", old).await, "unauthenticated");
    let ann = cluster.user("ann").await;
    let other = json!({"token": ann.token, "device": "phone"});
    assert_eq!(socket.refused("auth", other).await, "bad_request");
    assert_eq!(call(&urls[1], Method::POST, "/v1/logout", &next, None).await.status, 204);
    assert_eq!(socket.expect_close().await, 4303);
}

#[tokio::test]
async fn a_logout_everywhere_refuses_older_tokens_of_an_issuer() {
    let (signer, dir) = (Signer::new("k1", Algorithm::ES256), ROOKERY.scratch());
    let file = dir.path().join("jwks.json");
    std::fs::write(&file, jwks(&[&signer])).unwrap();
    let issuer = format!("[auth.issuer]\njwks = '{}'\naudience = 'chat'", file.display());
    let cluster = Cluster::with(ROOKERY, 1, &issuer).await;
    let (url, name) = (cluster.first_url(), unique("carol"));
    let token = |issued_s: Option<u64>| {
        let now = clock::wall().0 / 1_000;
        let mut claims = json!({"sub": name, "aud": "chat", "exp": now + 600});
        if let Some(issued) = issued_s {
            claims["iat"] = json!(issued);
        }
        signer.sign(&claims)
    };
    let now = clock::wall().0 / 1_000;
    let (old, undated) = (token(Some(now - 60)), token(None));
    let mut socket = Socket::login(&url, &old, "phone").await;
    let everywhere = Some(json!({"everywhere": true}));
    let out = call(&url, Method::POST, "/v1/logout", &old, everywhere).await;
    assert_eq!(out.status, 204, "{out:?}");
    assert_eq!(socket.expect_close().await, 4303);
    is_refused_everywhere(std::slice::from_ref(&url), &old, "phone", Instant::now()).await;
    assert_eq!(status(&url, &undated).await, 200, "a token without `iat` has no age");
    assert_eq!(status(&url, &token(Some(now + 5))).await, 200, "a newer token");
}
