//! Slow clients: a client that does not read or acknowledge uses limited memory and does not affect other
//! users.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::{Value, json};
use testkit::client::socket::Socket;
use testkit::client::traffic::Traffic;
use testkit::cluster::{Cluster, User};
use testkit::deadline::PATIENCE;

use crate::{ROOKERY, shared};

/// Number of events that a node sends without an acknowledgement, as announced in `hello`.
const WINDOW: u64 = 256;

/// Sends numbered messages with this text after the number, eight at a time.
async fn fill(socket: &mut Socket, to: &User, many: u64, body: &str) {
    let mut batch = Vec::new();
    for number in 1..=many {
        let (cid, body) = (format!("m{number}"), format!("{number} {body}"));
        let d = json!({"to": to.conv(), "cid": cid, "kind": "text", "body": body});
        batch.push(d);
        if batch.len() == 8 || number == many {
            socket.send_all(std::mem::take(&mut batch), 8).await;
            // The sender acknowledges its own events, as the protocol requires.
            let mut newest = 0;
            while let Some(event) = socket.take_event() {
                newest = event["n"].as_u64().unwrap_or(newest);
            }
            if newest > 0 {
                socket.ack(newest).await;
            }
        }
    }
}

fn number_of(event: &Value) -> u64 {
    let body = event["d"]["body"].as_str().unwrap_or_default();
    let number = body.split(' ').next().and_then(|number| number.parse().ok());
    number.unwrap_or_else(|| panic!("expected a number, got {event}"))
}

#[tokio::test]
async fn a_client_that_never_acknowledges_gets_one_window() {
    let cluster = shared().await;
    let (alice, bob) = (cluster.user("alice").await, cluster.user("bob").await);
    let mut a = Socket::login(&cluster.url("a"), &alice.token, "phone").await;
    let (quarter, many) = (WINDOW / 4, WINDOW + WINDOW / 4 + 44);
    fill(&mut a, &bob, many, "").await;
    let mut b = Socket::login(&cluster.url("b"), &bob.token, "laptop").await;
    for n in 1..=WINDOW {
        assert_eq!(b.event("message").await["n"], n);
    }
    no_more(&mut b).await;
    b.ack(quarter).await;
    for n in WINDOW + 1..=WINDOW + quarter {
        assert_eq!(b.event("message").await["n"], n);
    }
    no_more(&mut b).await;
    b.ack(WINDOW).await;
    for n in WINDOW + quarter + 1..=many {
        assert_eq!(b.event("message").await["n"], n);
    }
}

/// Checks that no event is in flight. An event would arrive before these two replies.
async fn no_more(socket: &mut Socket) {
    socket.request("device.list", json!({})).await.expect("the node replies");
    socket.tell("ping", json!({})).await;
    let next = socket.next_event().await;
    assert_eq!(next["ev"], "pong", "the node sent an event beyond the window");
}

/// Sends heartbeats without ever reading, until the node closes the connection.
async fn lives_on(mut socket: Socket) {
    let mut pause = tokio::time::interval(Duration::from_secs(2));
    while socket.frame(&json!({"op": "ping", "d": {}})).await.is_ok() {
        pause.tick().await;
    }
}

#[tokio::test]
async fn a_client_that_never_reads_is_disconnected_without_affecting_others() {
    /// Number of messages of 30 KiB. They need more space than a window and all buffers.
    const MANY: u64 = 300;
    /// Maximum growth of a node's memory, in bytes. Above the size of all copies of the messages,
    /// and far below unlimited growth.
    const GROWTH_MAX: u64 = 256 << 20;
    // The messages exceed the default share of a stranger.
    let cluster = Cluster::with(ROOKERY, 3, "[mailbox]\nbytes_max_mib = 128").await;
    let (alice, bob) = (cluster.user("alice").await, cluster.user("bob").await);
    let (carol, dave) = (cluster.user("carol").await, cluster.user("dave").await);
    let traffic = Traffic::start(&carol, &[cluster.url("a")], &dave, &[cluster.url("b")]);
    traffic.goes_on(20).await;
    let before: Vec<u64> = cluster.names().iter().map(|name| cluster.memory(name)).collect();
    let mut deaf = Vec::new();
    for (device, node) in [("d1", "a"), ("d2", "b"), ("d3", "c"), ("d4", "b")] {
        let mut socket = Socket::passive(&cluster.url(node)).await;
        socket.expect_hello().await;
        socket.auth(&bob.token, device, None).await;
        deaf.push(socket);
    }
    let mut a = Socket::login(&cluster.url("a"), &alice.token, "phone").await;
    let deaf: Vec<_> = deaf.into_iter().map(|socket| tokio::spawn(lives_on(socket))).collect();
    fill(&mut a, &bob, MANY, &"x".repeat(30 << 10)).await;
    traffic.goes_on(50).await;
    for (name, before) in cluster.names().iter().zip(before) {
        let grown = cluster.memory(name).saturating_sub(before);
        assert!(grown < GROWTH_MAX, "node {name} has grown by {grown} bytes");
    }
    for socket in deaf {
        let dropped = tokio::time::timeout(PATIENCE, socket).await;
        dropped.expect("the node disconnects the client").expect("the task does not panic");
    }
    traffic.goes_on(50).await;
    traffic.finish().await;
    // No message is lost: a device that reads gets each one once and in order.
    let mut b = Socket::login(&cluster.url("c"), &bob.token, "reader").await;
    let mut received = BTreeSet::new();
    for number in 1..=MANY {
        let message = b.event("message").await;
        assert_eq!(number_of(&message), number);
        assert!(received.insert(message["d"]["mid"].to_string()), "twice: {message}");
        b.ack(number).await;
    }
}
