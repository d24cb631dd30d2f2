//! Signals: messages to the connected devices only, and credentials for the relay of calls.

use std::time::Duration;

use hyper::Method;
use rookery::client::{Client, Credential, Event, Options};
use serde_json::{Value, json};
use testkit::client::socket::{MSGPACK, Over, Socket};
use testkit::client::web;
use testkit::cluster::{Cluster, User};

use crate::shared;

/// Time in which a wrong event would have arrived.
const QUIET: Duration = Duration::from_millis(500);

async fn signal(socket: &mut Socket, to: &str, body: &str) -> Value {
    socket.request("signal", json!({"to": to, "body": body})).await.expect("an answer")
}

/// Checks that no signal arrives.
async fn hears_none(socket: &mut Socket) {
    loop {
        match socket.try_event(QUIET).await {
            Ok(event) => assert_ne!(event["ev"], "signal", "{event}"),
            Err(Over::Silent) => return,
            Err(over) => panic!("the socket is gone: {over:?}"),
        }
    }
}

#[tokio::test]
async fn a_signal_reaches_the_connected_devices_and_is_not_stored() {
    let cluster = shared().await;
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let mut a = Socket::login(&cluster.url("a"), &ann.token, "phone").await;
    assert_eq!(signal(&mut a, &bob.conv(), "too early").await, json!({"told": 0}));

    let mut phone = Socket::login(&cluster.url("b"), &bob.token, "phone").await;
    let mut laptop = Socket::open(&cluster.url("c"), Some(MSGPACK)).await.unwrap();
    laptop.expect_hello().await;
    laptop.auth(&bob.token, "laptop", None).await;
    assert_eq!(signal(&mut a, &bob.conv(), "offer \u{1f4de}").await, json!({"told": 2}));
    let expected =
        json!({"conv": ann.conv(), "from": ann.name, "device": "phone", "body": "offer \u{1f4de}"});
    for socket in [&mut phone, &mut laptop] {
        let event = socket.event("signal").await;
        assert!(event.get("n").is_none(), "signals have no entry number: {event}");
        assert_eq!(event["d"], expected);
    }
    // With the user's own name, the other devices are told.
    assert_eq!(signal(&mut phone, &bob.conv(), "taken").await, json!({"told": 1}));
    assert_eq!(laptop.event("signal").await["d"]["body"], "taken");
    hears_none(&mut phone).await;
}

#[tokio::test]
async fn signals_to_a_group_reach_its_other_members_only() {
    let cluster = shared().await;
    let users = [cluster.user("ann").await, cluster.user("bob").await, cluster.user("cat").await];
    let [ann, bob, cat] = &users;
    let mut a = Socket::login(&cluster.url("a"), &ann.token, "phone").await;
    let mut b = Socket::login(&cluster.url("b"), &bob.token, "phone").await;
    let mut c = Socket::login(&cluster.url("c"), &cat.token, "phone").await;
    let d = json!({"title": "Calls", "members": [bob.name], "cid": "calls"});
    let group = a.request("group.create", d).await.unwrap()["group"].as_str().unwrap().to_owned();
    let conv = format!("g:{group}");
    assert_eq!(signal(&mut a, &conv, "ring").await, json!({"told": 1}));
    let d = b.event("signal").await["d"].clone();
    assert_eq!((&d["conv"], &d["from"]), (&json!(conv), &json!(ann.name)));
    assert_eq!(c.refused("signal", json!({"to": conv, "body": "let me in"})).await, "forbidden");
    hears_none(&mut a).await;
}

#[tokio::test]
async fn refused_signals_name_their_cause() {
    let cluster = shared().await;
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let mut a = Socket::login(&cluster.url("a"), &ann.token, "phone").await;
    let mut b = Socket::login(&cluster.url("b"), &bob.token, "phone").await;
    let to = bob.conv();
    for (d, code) in [
        (json!({"to": "u:nobody-at-all", "body": "x"}), "not_found"),
        (json!({"to": "g:NOSUCHGROUP", "body": "x"}), "not_found"),
        (json!({"to": to, "body": "x".repeat(16_385)}), "too_large"),
        (json!({"to": to}), "bad_request"),
        (json!({"to": to, "body": 5}), "bad_request"),
        (json!({"to": to, "body": "x", "urgent": "yes"}), "bad_request"),
    ] {
        assert_eq!(
            a.refused("signal", d.clone()).await,
            code,
            "{}",
            &d.to_string()[..40.min(d.to_string().len())]
        );
    }
    b.request("block", json!({"user": ann.name})).await.unwrap();
    assert_eq!(a.refused("signal", json!({"to": to, "body": "x"})).await, "blocked");
    hears_none(&mut b).await;
    b.request("unblock", json!({"user": ann.name})).await.unwrap();
    assert_eq!(signal(&mut a, &to, &"x".repeat(16_384)).await, json!({"told": 1}));
}

#[tokio::test]
async fn the_rust_client_sends_and_receives_signals() {
    let cluster = shared().await;
    let connect = async |user: &User| {
        let login = Credential::Token(user.token.clone());
        let (client, mut events) =
            Client::connect(Options::new(&cluster.urls(), &user.name, login));
        while !matches!(events.recv().await, Some(Event::CaughtUp { .. })) {}
        (client, events)
    };
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let ((a, _), (_b, mut heard)) = (connect(&ann).await, connect(&bob).await);
    assert_eq!(a.signal(&bob.conv(), "offer", false).await, Ok(1));
    loop {
        if let Event::Signal { ev, d } = heard.recv().await.unwrap() {
            assert_eq!((ev.as_str(), &d["body"]), ("signal", &json!("offer")));
            return;
        }
    }
}

/// Requests the credentials for the relay.
async fn turn(cluster: &Cluster, user: &User) -> web::Answer {
    let url = format!("{}/v1/turn", cluster.url("a"));
    web::call(Method::GET, &url, Some(&user.token), None).await.expect("an answer")
}

#[tokio::test]
async fn a_cluster_without_a_relay_says_so() {
    let cluster = shared().await;
    let answer = turn(&cluster, &cluster.user("ann").await).await;
    assert_eq!(
        (answer.status, &answer.body["code"]),
        (404, &json!("not_found")),
        "{}",
        answer.body
    );
}
