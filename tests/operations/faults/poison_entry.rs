//! Poison entry: a log entry that panics twice stops its shard, and no other.

#![cfg(debug_assertions)]

use actors::ids::{UserId, shard_of};
use serde_json::json;
use testkit::client::socket::Socket;
use testkit::cluster::commands::{answers, done};
use testkit::cluster::{Cluster, SHARDS, User};

use crate::ROOKERY;

const POISON: &str = "this text is poison";

#[tokio::test]
async fn a_recurring_panic_stops_one_shard_until_the_operator_retries() {
    let cluster = Cluster::prepared(ROOKERY, 1, "");
    let start_with_bug = || {
        let mut command = ROOKERY.command();
        command.env("ROOKERY_POISON", POISON);
        cluster.start_node_by(command, "a");
    };
    let login = async |user: &User| Socket::login(&cluster.first_url(), &user.token, "phone").await;
    let shard = |user: &User| shard_of(&UserId::parse(&user.name).unwrap(), SHARDS as u16);
    start_with_bug();
    cluster.ready().await;
    let (bob, mut ann) = (cluster.user("bob").await, cluster.user("ann").await);
    while shard(&ann) == shard(&bob) {
        ann = cluster.user("ann").await;
    }
    let mut sender = login(&ann).await;
    sender
        .tell("send", json!({"to": bob.conv(), "cid": "c1", "kind": "text", "body": POISON}))
        .await;
    assert_eq!(cluster.exit("a").await.code(), Some(1));
    start_with_bug();
    assert_eq!(cluster.exit("a").await.code(), Some(1));

    cluster.start_node("a");
    assert_eq!(cluster.ready_or_ended("a").await, None);
    let finding = format!("shard {} is stopped on node a: log entry", shard(&bob));
    let status = answers(&cluster, "status", 1, &finding).await;
    assert!(!status.contains("check the network"), "{status}");
    login(&ann).await.send(&ann.conv(), "c2", "the other shards run").await;

    done(&cluster, &["verify", "--retry"]).await;
    cluster.ready().await;
    assert_eq!(login(&bob).await.event("message").await["d"]["body"], POISON);
}
