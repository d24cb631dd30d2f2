//! Connection storm: many simultaneous connections succeed or get a retry delay, without affecting other
//! users.

use std::time::Duration;

use futures_util::future::join_all;
use rookery::client::{Client, Credential, Event, Options, Why};
use serde_json::json;
use testkit::capacity::{self, Load};
use testkit::client::socket::{Batch, Socket};
use testkit::client::traffic::{Traffic, enter};
use testkit::cluster::resource_limits::raise_file_limit;
use testkit::cluster::{Cluster, User};
use testkit::deadline::PATIENCE;
use tokio::time::Instant;

use crate::ROOKERY;

/// Connects and authenticates, and retries until both succeed.
async fn come_in(url: &str, user: &User) -> Socket {
    let come = async {
        let mut pause = tokio::time::interval(Duration::from_millis(500));
        loop {
            pause.tick().await;
            match enter(url, user, None).await {
                Ok((socket, _)) => return socket,
                Err(over) => println!("{} retries: {over:?}", user.name),
            }
        }
    };
    tokio::time::timeout(PATIENCE, come).await.expect("every client connects before the timeout")
}

#[tokio::test]
async fn a_thousand_simultaneous_connections_do_not_affect_other_users() {
    let _share = capacity::reserve(Load::Heavy);
    const MANY: usize = 1_000;
    raise_file_limit(4 * MANY as u64);
    let cluster = Cluster::start(ROOKERY, 3).await;
    let (carol, dave) = (cluster.user("carol").await, cluster.user("dave").await);
    let traffic = Traffic::start(&carol, &[cluster.url("a")], &dave, &[cluster.url("b")]);
    traffic.goes_on(20).await;
    let users: Vec<User> = (0..MANY).map(|_| cluster.user_without_account("crowd")).collect();
    let urls = cluster.urls();
    let come = users.iter().zip(urls.iter().cycle()).map(|(user, url)| come_in(url, user));
    let mut sockets: Vec<Socket> = traffic.amid(join_all(come)).await;
    traffic.goes_on(20).await;
    // Each client writes to the next client, on another node, and receives a message from the
    // previous one.
    let chat = sockets.iter_mut().enumerate().map(|(at, socket)| {
        let (to, from) = (&users[(at + 1) % MANY], &users[(at + MANY - 1) % MANY]);
        async move {
            let d = json!({"to": to.conv(), "cid": "hi", "kind": "text", "body": from.name});
            let batch = socket.send_all([d], 1).await;
            let message = socket.event("message").await;
            assert_eq!(
                (&message["d"]["from"], &message["d"]["seq"]),
                (&json!(from.name), &json!(1))
            );
            batch
        }
    });
    let began = Instant::now();
    let batches = join_all(chat).await;
    assert!(batches.iter().all(|batch| batch.stored[0]["seq"] == 1));
    let retries = Batch::retries_of_burst(&batches, began);
    assert!(retries < MANY, "{retries} retries of {MANY} messages");
    traffic.goes_on(20).await;
    traffic.finish().await;
}

#[tokio::test]
async fn a_refused_connection_gets_a_retry_delay() {
    let _share = capacity::reserve(Load::Heavy);
    let settings = "[limits]\nsockets_per_second = 1\nsockets_burst = 3";
    let cluster = Cluster::with(ROOKERY, 1, settings).await;
    let alice = cluster.user("alice").await;
    let url = cluster.first_url();
    let mut taken = Vec::new();
    let status = loop {
        match Socket::open(&url, None).await {
            Ok(socket) => taken.push(socket),
            Err(status) => break status,
        }
        assert!(taken.len() < 100, "the limit was never reached");
    };
    assert_eq!(status, 503);
    assert!(taken.len() >= 3, "the burst is accepted");
    // The project's client library waits for the announced delay and then connects.
    let credential = Credential::Token(alice.token.clone());
    let (client, mut events) = Client::connect(Options::new(&[url], &alice.name, credential));
    loop {
        match events.recv().await.expect("the client continues") {
            Event::Connected { .. } => break,
            Event::Disconnected { why: Why::Unreachable(why), retry_in } if why.contains("503") => {
                assert!(retry_in >= Some(Duration::from_secs(1)), "{why}: {retry_in:?}");
            }
            other => panic!("expected a connection or a retry delay, got {other:?}"),
        }
    }
    drop(client);
}
