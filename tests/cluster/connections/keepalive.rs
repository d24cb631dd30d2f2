//! Keepalive: WebSocket pings keep a connection open, and newer tokens extend its life.

use std::time::Duration;

use serde_json::{Value, json};
use testkit::client::socket::{Over, Socket};
use testkit::cluster::{Cluster, SECRET, User};

use crate::shared;

/// Time after which a client with the shortest heartbeat is closed if it is silent.
const CLOSED_AFTER: Duration = Duration::from_secs(4);

/// Logs in with the shortest heartbeat. The socket answers pings only while the test reads it.
async fn login(cluster: &Cluster, user: &User, device: &str) -> Socket {
    let mut socket = Socket::passive(&cluster.first_url()).await;
    socket.expect_hello().await;
    let d = json!({"token": user.token, "device": device, "heartbeat_ms": 1_000});
    assert_eq!(socket.request("auth", d).await.unwrap()["heartbeat_ms"], 1_000);
    assert_eq!(socket.next_event().await["ev"], "caught_up");
    socket
}

#[tokio::test]
async fn a_client_that_answers_pings_stays_online_and_a_silent_one_is_closed() {
    let cluster = shared().await;
    let (alice, bob) = (cluster.user("alice").await, cluster.user("bob").await);
    let mut watcher = Socket::login(&cluster.url("b"), &bob.token, "phone").await;
    let mut hidden = login(&cluster, &alice, "hidden").await;
    let mut silent = login(&cluster, &alice, "silent").await;
    assert_eq!(hidden.next_event().await["ev"], "changed");
    let d = json!({"users": [alice.name]});
    assert_eq!(watcher.request("watch", d).await.unwrap()["presence"][0]["online"], true);
    // Reading is enough, because the WebSocket library answers the pings.
    assert_eq!(hidden.try_event(CLOSED_AFTER).await, Err(Over::Silent));
    assert_eq!(silent.expect_close().await, 4002);
    let event = watcher.take_event().filter(|event| event["ev"] == "presence");
    assert_eq!(event, None, "the user stays online");
    assert_eq!(hidden.request("ping", json!({})).await, Ok(json!({})));
}

#[tokio::test]
async fn a_newer_token_replaces_one_that_expires() {
    let cluster = shared().await;
    let (alice, bob) = (cluster.user("alice").await, cluster.user("bob").await);
    let tokens = rookery::auth::Tokens::new(SECRET, "dev");
    let user = actors::ids::UserId::parse(&alice.name).unwrap();
    let brief = tokens.issue(&user, Duration::from_secs(8)).unwrap().token;
    let mut kept = Socket::login(&cluster.first_url(), &brief, "kept").await;
    let mut ended = Socket::login(&cluster.first_url(), &brief, "ended").await;
    let auth = |token: &str, device: &str| json!({"token": token, "device": device});
    assert_eq!(kept.refused("auth", auth(&bob.token, "kept")).await, "bad_request");
    assert_eq!(kept.refused("auth", auth(&alice.token, "ended")).await, "bad_request");
    assert_eq!(kept.refused("auth", auth("nonsense", "kept")).await, "unauthenticated");
    let ok: Value = kept.request("auth", auth(&alice.token, "kept")).await.unwrap();
    assert_eq!((&ok["user"], &ok["n"]), (&json!(alice.name), &json!(0)));
    assert_eq!(ended.expect_close().await, 4101);
    assert_eq!(kept.request("ping", json!({})).await, Ok(json!({})));
}
