//! Delivery: waiting messages arrive once and in order, on every node.

use std::time::Duration;

use serde_json::{Value, json};
use testkit::client::socket::{Over, Socket};
use testkit::cluster::{Cluster, User};

use crate::{ROOKERY, shared};

/// Creates a user who sends the texts `1`, `2` … to `to`.
async fn fill(cluster: &Cluster, to: &User, count: u64) -> User {
    let sender = cluster.user("sender").await;
    let mut socket = Socket::login(&cluster.url("c"), &sender.token, "phone").await;
    for i in 1..=count {
        socket.send(&to.conv(), &format!("c{i}"), &i.to_string()).await;
    }
    sender
}

fn numbers(events: &[Value]) -> Vec<u64> {
    events.iter().map(|event| event["n"].as_u64().unwrap()).collect()
}

#[tokio::test]
async fn messages_wait_for_offline_users() {
    let cluster = shared().await;
    let bob = cluster.user("bob").await;
    let sender = fill(&cluster, &bob, 20).await;
    let mut socket = Socket::connect(&cluster.url("b")).await;
    let ok = socket.auth(&bob.token, "phone", None).await;
    assert_eq!((ok["n"].as_u64(), ok["head"].as_u64()), (Some(0), Some(20)));
    let backlog = socket.backlog().await;
    assert_eq!(numbers(&backlog), (1..=20).collect::<Vec<_>>());
    for (i, event) in (1..).zip(&backlog) {
        assert_eq!((&event["d"]["seq"], &event["d"]["body"]), (&json!(i), &json!(i.to_string())));
        assert_eq!(event["d"]["from"], sender.name);
    }
}

#[tokio::test]
async fn delivery_continues_after_the_last_acknowledged_entry() {
    let cluster = shared().await;
    let bob = cluster.user("bob").await;
    fill(&cluster, &bob, 10).await;
    let mut socket = Socket::login(&cluster.url("b"), &bob.token, "phone").await;
    socket.backlog().await;
    socket.tell("ping", json!({"n": 4})).await;
    socket.event("pong").await;
    // This request follows the acknowledgement to the leader. A login elsewhere could overtake it.
    socket.request("device.list", json!({})).await.unwrap();
    socket.leave().await;
    // Nodes store acknowledgements with a delay. Without a crash, no entry is repeated.
    let mut socket = Socket::connect(&cluster.url("c")).await;
    let ok = socket.auth(&bob.token, "phone", None).await;
    assert_eq!(ok["n"], 4);
    assert_eq!(numbers(&socket.backlog().await), [5, 6, 7, 8, 9, 10]);
}

#[tokio::test]
async fn a_client_resumes_on_any_node_after_its_last_stored_entry() {
    let cluster = shared().await;
    let bob = cluster.user("bob").await;
    fill(&cluster, &bob, 10).await;
    let mut socket = Socket::connect(&cluster.url("a")).await;
    let epoch = socket.auth(&bob.token, "phone", None).await["epoch"].clone();
    socket.backlog().await;
    socket.leave().await;
    for (node, n) in [("b", 7), ("c", 10)] {
        let mut socket = Socket::connect(&cluster.url(node)).await;
        let resume = json!({"n": n, "epoch": epoch});
        let ok = socket.auth(&bob.token, "phone", Some(resume)).await;
        assert_eq!((&ok["resumed"], &ok["n"], &ok["epoch"]), (&json!(true), &json!(n), &epoch));
        assert_eq!(numbers(&socket.backlog().await), (n + 1..=10).collect::<Vec<_>>());
    }
}

#[tokio::test]
async fn an_unknown_epoch_starts_from_the_oldest_entry_kept() {
    let cluster = shared().await;
    let bob = cluster.user("bob").await;
    fill(&cluster, &bob, 3).await;
    let mut socket = Socket::connect(&cluster.url("a")).await;
    let resume = json!({"n": 2, "epoch": "01ARZ3NDEKTSV4RRFFQ69G5FAV"});
    let ok = socket.auth(&bob.token, "phone", Some(resume)).await;
    assert_eq!((&ok["resumed"], &ok["reason"]), (&json!(false), &json!("unknown_epoch")));
    assert_eq!(numbers(&socket.backlog().await), [1, 2, 3]);
}

#[tokio::test]
async fn at_most_one_window_is_unacknowledged() {
    let cluster = shared().await;
    let bob = cluster.user("bob").await;
    fill(&cluster, &bob, 300).await;
    let mut socket = Socket::login(&cluster.url("b"), &bob.token, "phone").await;
    for n in 1..=256_u64 {
        assert_eq!(socket.next_event().await["n"], n);
    }
    let more = socket.try_event(Duration::from_millis(700)).await;
    assert_eq!(more, Err(Over::Silent), "the window is full");
    socket.ack(100).await;
    let rest = socket.backlog().await;
    assert_eq!(numbers(&rest), (257..=300).collect::<Vec<_>>());
}

#[tokio::test]
async fn entries_can_be_pulled_again() {
    let cluster = shared().await;
    let bob = cluster.user("bob").await;
    fill(&cluster, &bob, 9).await;
    let mut socket = Socket::login(&cluster.url("b"), &bob.token, "phone").await;
    let first = socket.backlog().await;
    socket.tell("pull", json!({"after": 3, "limit": 4})).await;
    for expected in &first[3..7] {
        assert_eq!(&socket.next_event().await, expected);
    }
}

#[tokio::test]
async fn a_pong_contains_the_time_and_the_newest_entry_number() {
    let cluster = shared().await;
    let bob = cluster.user("bob").await;
    fill(&cluster, &bob, 2).await;
    let mut socket = Socket::login(&cluster.url("b"), &bob.token, "phone").await;
    socket.backlog().await;
    socket.tell("ping", json!({})).await;
    let pong = socket.event("pong").await;
    assert_eq!(pong["d"]["head"], 2);
    assert!(pong["d"]["server_time_ms"].is_u64());
}

#[tokio::test]
async fn delivered_messages_are_removed_without_history_days() {
    let cluster = Cluster::with(ROOKERY, 1, "[mailbox]\nhistory_days = 0").await;
    let url = cluster.first_url();
    let (alice, bob) = (cluster.user("alice").await, cluster.user("bob").await);
    let mut a = Socket::login(&url, &alice.token, "phone").await;
    let mut b = Socket::connect(&url).await;
    let epoch = b.auth(&bob.token, "phone", None).await["epoch"].clone();
    for i in 1..=5 {
        a.send(&bob.conv(), &format!("c{i}"), "gone soon").await;
    }
    for n in 1..=5_u64 {
        assert_eq!(b.event("message").await["n"], n);
    }
    b.ack(5).await;
    a.receipt("delivered", 5).await;
    a.send(&bob.conv(), "c6", "still here").await;
    assert_eq!(b.event("message").await["n"], 6, "entry numbers must not restart");
    b.leave().await;
    // A resume after removed entries gets the reason `trimmed`.
    let mut b = Socket::connect(&url).await;
    let resume = json!({"n": 1, "epoch": epoch});
    let ok = b.auth(&bob.token, "new", Some(resume)).await;
    assert_eq!((&ok["resumed"], &ok["reason"]), (&json!(false), &json!("trimmed")));
    let left = b.backlog().await;
    assert_eq!(left.last().map(|event| &event["d"]["body"]), Some(&json!("still here")));
    assert!(left.len() < 6, "{left:?}");
}
