//! `rookery actors`: shows the trees of all nodes, and crashed actors return without a lost message.

use serde_json::{Value, json};
use testkit::client::socket::Socket;
use testkit::cluster::Cluster;
use testkit::cluster::commands::{answers, done};
use testkit::deadline::eventually;

use crate::{ROOKERY, shared};

/// Sums a figure of one kind of actors over all nodes.
fn total(tree: &Value, kind: &str, figure: &str) -> u64 {
    let below = ["nodes", "actors", "children"].iter().filter_map(|key| tree[key].as_array());
    let own = tree[figure].as_u64().filter(|_| tree["kind"] == kind).unwrap_or_default();
    own + below.flatten().map(|branch| total(branch, kind, figure)).sum::<u64>()
}

#[tokio::test]
async fn crashed_actors_return_and_lose_no_message() {
    let cluster = Cluster::prepared(ROOKERY, 3, "");
    for name in cluster.names() {
        let mut command = ROOKERY.command();
        command.env(rookery::node::CRASH_ON_SIGNAL, "1");
        cluster.start_node_by(command, &name);
    }
    cluster.ready().await;
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let mut sender = Socket::login(&cluster.url("a"), &ann.token, "phone").await;
    let mut recipient = Socket::login(&cluster.url("b"), &bob.token, "phone").await;
    let new = json!({"title": "Club", "members": [bob.name], "cid": "club"});
    let made = sender.request("group.create", new).await.unwrap();
    let group = made["group"].as_str().unwrap();

    let owners = [("user", bob.name.as_str(), bob.conv()), ("group", group, format!("g:{group}"))];
    for (kind, name, conv) in owners {
        let option = format!("--{kind}");
        let id = |found: &Value| {
            let mut all = found["actors"].as_array()?.iter();
            all.find(|actor| actor["kind"] == kind)?["id"].as_u64()
        };
        // The actors fail while messages are on their way.
        let crash = ["actors", &option, name, "--crash"];
        sender.send(&conv, &format!("{kind}-0"), "0").await;
        let sends = async {
            for number in 1..40 {
                sender.send(&conv, &format!("{kind}-{number}"), &number.to_string()).await;
            }
        };
        let (crashed, ()) = tokio::join!(done(&cluster, &crash), sends);
        sender.send(&conv, &format!("{kind}-40"), "40").await;
        for number in 0..=40 {
            assert_eq!(recipient.event("message").await["d"]["body"], number.to_string());
        }
        assert!(id(&crashed).is_some(), "{crashed}");
        eventually("the tree should count the restart", || async {
            (total(&done(&cluster, &["actors"]).await, kind, "restarts") == 1).then_some(())
        })
        .await;
        let found = done(&cluster, &["actors", &option, name]).await;
        assert_ne!((id(&found), &found["node"]), (id(&crashed), &crashed["node"]));
    }

    assert_eq!(total(&done(&cluster, &["actors"]).await, "link", "running"), 6);
    cluster.kill9("c");
    let text = answers(&cluster, "actors", 0, "node c is down").await;
    assert!(text.contains("└─ group"), "{text}");
}

#[tokio::test]
async fn an_ordinary_cluster_finds_actors_and_crashes_none() {
    let cluster = shared().await;
    let ann = cluster.user("ann").await;
    let _socket = Socket::login(&cluster.first_url(), &ann.token, "phone").await;
    let find = format!("actors --user {}", ann.name);
    answers(&cluster, &find, 0, "\nuser ").await;
    answers(&cluster, &format!("{find} --crash"), 1, "only test clusters").await;
    answers(&cluster, "actors --user nobody-with-this-name", 4, "no such user").await;
}
