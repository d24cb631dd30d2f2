//! Failover: after the death of any node, the chat continues and no accepted message is lost or
//! duplicated. `tests/operations/faults/failover.rs` has the longer variants.

use hyper::Method;
use testkit::client::key_directory::call;
use testkit::client::socket::Socket;
use testkit::client::traffic::Traffic;
use testkit::cluster::Cluster;
use testkit::deadline::eventually;

use crate::ROOKERY;

#[tokio::test]
async fn the_chat_survives_the_death_of_the_leader() {
    let cluster = Cluster::start(ROOKERY.with_product_timers(), 3).await;
    let alice = cluster.user_led_by("alice", "a").await;
    let bob = cluster.user_led_by("bob", "c").await;
    let traffic = Traffic::start(&alice, &[cluster.url("a")], &bob, &[cluster.url("b")]);
    traffic.goes_on(100).await;
    traffic.kill9(&cluster, "c").await;
    traffic.goes_on(200).await;
    assert_ne!(cluster.leader_of(&bob.name, "a").await, "c");
    cluster.start_node("c");
    cluster.node_ready("c").await;
    traffic.goes_on(100).await;
    traffic.finish().await;
}

#[tokio::test]
async fn a_stopping_node_sends_its_clients_the_url_of_another_node() {
    let cluster = Cluster::start(ROOKERY, 3).await;
    let alice = cluster.user("alice").await;
    cluster.kill9("b");
    eventually("node a should report node b as down", || async {
        let view = cluster.view("a").await;
        let nodes = view["nodes"].as_array().expect("nodes");
        nodes.iter().any(|node| node["name"] == "b" && node["state"] == "down").then_some(())
    })
    .await;
    let mut socket = Socket::login(&cluster.url("a"), &alice.token, "phone").await;
    let leave = async {
        let goaway = socket.event("goaway").await;
        assert_eq!(goaway["d"]["url"], cluster.url("c"), "{goaway}");
        socket.leave().await;
    };
    let (status, ()) = tokio::join!(cluster.terminate("a"), leave);
    assert_eq!(status.code(), Some(0));
}

#[tokio::test]
async fn a_settled_cluster_has_its_preferred_leaders_and_the_senders_copy() {
    let cluster = Cluster::start(ROOKERY, 3).await;
    let alice = cluster.user_led_by("alice", "b").await;
    let bob = cluster.user_led_by("bob", "c").await;
    cluster.kill9("b");
    cluster.settled().await;
    let mut socket = Socket::login(&cluster.url("a"), &alice.token, "phone").await;
    socket.send(&bob.conv(), "m1", "hello").await;
    cluster.start_node("b");
    cluster.settled().await;
    assert_eq!(cluster.leader_of(&alice.name, "a").await, "b");
    let path = format!("/v1/conversations/{}/messages", bob.conv());
    let page = call(&cluster.url("b"), Method::GET, &path, &alice, None).await;
    assert_eq!(page.body["messages"][0]["body"], "hello", "{page:?}");
}
