//! Failover: the chat survives the death of any node or of all, and loses or duplicates no message.

use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use testkit::client::traffic::Traffic;
use testkit::cluster::{Cluster, SHARDS};
use testkit::deadline::eventually;

use crate::ROOKERY;

fn via(cluster: &Cluster, first: &[&str]) -> Vec<String> {
    first.iter().map(|name| cluster.url(name)).collect()
}

#[tokio::test]
async fn the_chat_survives_the_death_of_a_follower_and_of_the_gateways() {
    let cluster = Cluster::start(ROOKERY.with_product_timers(), 3).await;
    let alice = cluster.user_led_by("alice", "b").await;
    let bob = cluster.user_led_by("bob", "a").await;
    // Bob is connected to c, a follower of his shard. Alice is connected to b, the second victim.
    let traffic = Traffic::start(
        &alice,
        &via(&cluster, &["b", "a", "c"]),
        &bob,
        &via(&cluster, &["c", "a", "b"]),
    );
    traffic.goes_on(100).await;
    for victim in ["c", "b", "a"] {
        traffic.kill9(&cluster, victim).await;
        traffic.goes_on(100).await;
        cluster.start_node(victim);
        cluster.node_ready(victim).await;
    }
    traffic.goes_on(100).await;
    traffic.finish().await;
}

/// Prints the latencies of a conversation. The test does not check them.
fn show(what: &str, mut waited: Vec<Duration>) {
    waited.sort_unstable();
    let at = |share: usize| waited[(waited.len() - 1) * share / 100];
    println!(
        "{what}: {} messages, p50 {:?}, p99 {:?}, max {:?}",
        waited.len(),
        at(50),
        at(99),
        at(100)
    );
}

#[tokio::test]
async fn clients_of_other_nodes_continue_when_a_node_dies() {
    let cluster = Cluster::start(ROOKERY.with_product_timers(), 3).await;
    let mut pairs = Vec::new();
    for leader in ["a", "b", "c", "c"] {
        let (from, to) = (cluster.user("alice").await, cluster.user_led_by("bob", leader).await);
        let roads = ["a", "b"].map(|name| cluster.url(name));
        pairs.push((leader, Traffic::start(&from, &roads[..1], &to, &roads[1..])));
    }
    for (_, traffic) in &pairs {
        traffic.goes_on(100).await;
    }
    // All pairs have messages in flight.
    let mut kill: LocalBoxFuture<()> = Box::pin(async { cluster.kill9("c") });
    for (_, traffic) in &pairs {
        kill = Box::pin(traffic.amid(kill));
    }
    kill.await;
    for (_, traffic) in &pairs {
        traffic.goes_on(200).await;
    }
    for (leader, traffic) in pairs {
        show(&format!("to a mailbox led by {leader}, c killed"), traffic.finish_timed().await);
    }
}

#[tokio::test]
async fn the_whole_cluster_can_be_killed_and_started_again() {
    let cluster = Cluster::start(ROOKERY, 3).await;
    let (alice, bob) = (cluster.user("alice").await, cluster.user("bob").await);
    let traffic = Traffic::start(&alice, &cluster.urls(), &bob, &cluster.urls());
    for _ in 0..2 {
        traffic.goes_on(100).await;
        traffic.kill9_all(&cluster).await;
        cluster.start_all();
        cluster.ready().await;
    }
    traffic.goes_on(100).await;
    traffic.finish().await;
}

#[tokio::test]
async fn nodes_can_be_restarted_one_after_the_other() {
    let cluster = Cluster::start(ROOKERY, 3).await;
    let (alice, bob) = (cluster.user("alice").await, cluster.user("bob").await);
    let traffic = Traffic::start(&alice, &cluster.urls(), &bob, &cluster.urls());
    for name in cluster.names() {
        traffic.goes_on(50).await;
        let status = traffic.amid(cluster.terminate(&name)).await;
        assert_eq!(status.code(), Some(0), "node {name} must stop without an error");
        cluster.start_node(&name);
        cluster.node_ready(&name).await;
    }
    traffic.goes_on(50).await;
    traffic.finish().await;
}

/// Waits until node b leads this number of shards, according to node a.
async fn b_leads(cluster: &Cluster, shards: u64) {
    eventually("node b should lead the right number of shards", || async {
        let view = cluster.view("a").await;
        let nodes = view["nodes"].as_array().expect("nodes");
        let b = nodes.iter().find(|node| node["name"] == "b").expect("node b");
        (b["leads"] == shards).then_some(())
    })
    .await;
}

#[tokio::test]
async fn a_restarted_node_leads_its_shards_again() {
    let cluster = Cluster::start(ROOKERY, 3).await;
    b_leads(&cluster, SHARDS / 3).await;
    cluster.kill9("b");
    b_leads(&cluster, 0).await;
    cluster.start_node("b");
    b_leads(&cluster, SHARDS / 3).await;
}
