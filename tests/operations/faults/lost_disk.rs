//! Lost disk: a node that lost its disk never votes with its old identity, and the other nodes restore
//! its data.

use std::fs;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::process::Stdio;

use serde_json::{Value, json};
use testkit::client::socket::Socket;
use testkit::client::traffic::Traffic;
use testkit::cluster::commands::answers;
use testkit::cluster::{Cluster, User};
use testkit::deadline::eventually;

use crate::ROOKERY;

/// Log message of a node that must not join the cluster yet.
const WAITS: &str = "this node lost its data";

async fn says(cluster: &Cluster, name: &str, word: &str) {
    eventually(&format!("node {name} should say `{word}`"), || async {
        cluster.log(name).contains(word).then_some(())
    })
    .await;
}

/// Kills a node and deletes its data.
fn lose(cluster: &Cluster, name: &str) {
    cluster.kill9(name);
    fs::remove_dir_all(cluster.data(name)).unwrap();
}

/// Returns the path to which a test moves the data of a node temporarily.
fn aside(cluster: &Cluster, name: &str) -> PathBuf {
    cluster.data(name).with_extension("away")
}

/// Waits until every shard has all its replicas and none is far behind. Works beside traffic.
async fn whole(cluster: &Cluster, asked: &str) {
    eventually("every shard should have all its replicas", || async {
        let view = cluster.view(asked).await;
        let shards = view["shards"].as_array().expect("shards");
        let good = |replica: &Value| {
            let is_current = replica["behind"].as_u64().is_some_and(|behind| behind <= 64);
            is_current && replica.get("joining").is_none()
        };
        let whole = |shard: &Value| {
            let replicas = shard["replicas"].as_array().expect("replicas");
            shard["leader"].is_string() && replicas.len() == 3 && replicas.iter().all(good)
        };
        shards.iter().all(whole).then_some(())
    })
    .await;
    eventually("`rookery status` should find no error", || async {
        let mut status = ROOKERY.command();
        status.args(["status", "--url", &cluster.admin_url(asked)]).stdout(Stdio::null());
        status.status().unwrap().success().then_some(())
    })
    .await;
}

/// Stores large messages without fetching them, so that nodes compact their logs.
pub(super) async fn store(cluster: &Cluster, via: &str, from: &User, to: &User, count: u64) {
    let mut socket = Socket::login(&cluster.url(via), &from.token, "phone").await;
    for i in 0..count {
        let body = format!("{i} {}", "x".repeat(12_000));
        socket.send(&to.conv(), &format!("{via}-{count}-{i}"), &body).await;
    }
    socket.leave().await;
}

/// Fetches the messages and checks that all arrive once and in order.
pub(super) async fn fetch(cluster: &Cluster, via: &str, user: &User, count: u64) {
    let mut socket = Socket::login(&cluster.url(via), &user.token, "phone").await;
    for n in 1..=count {
        let event = socket.event("message").await;
        assert_eq!((&event["n"], &event["d"]["seq"]), (&json!(n), &json!(n)));
        socket.ack(n).await;
    }
    socket.leave().await;
}

#[tokio::test]
async fn a_node_with_a_lost_disk_is_restored_and_votes_again() {
    let cluster = Cluster::with(ROOKERY, 3, "[storage]\ncheckpoint_seconds = 1").await;
    let (alice, bob) = (cluster.user("alice").await, cluster.user("bob").await);
    let carol = cluster.user("carol").await;
    store(&cluster, "a", &alice, &carol, 150).await;
    let traffic = Traffic::start(&alice, &cluster.urls(), &bob, &cluster.urls());
    traffic.goes_on(100).await;
    for (lost, gone) in [("b", "c"), ("b", "a")] {
        traffic.amid(async { lose(&cluster, lost) }).await;
        traffic.goes_on(50).await;
        cluster.start_node(lost);
        cluster.node_ready(lost).await;
        whole(&cluster, lost).await;
        traffic.goes_on(50).await;
        // Without this node, only the restored one completes the majority.
        traffic.kill9(&cluster, gone).await;
        traffic.goes_on(100).await;
        cluster.start_node(gone);
        cluster.node_ready(gone).await;
        whole(&cluster, gone).await;
    }
    traffic.kill9_all(&cluster).await;
    cluster.start_all();
    cluster.ready().await;
    traffic.goes_on(50).await;
    traffic.finish().await;
    fetch(&cluster, "b", &carol, 150).await;
}

#[tokio::test]
async fn a_restored_node_is_ready_when_it_votes_in_all_shards() {
    let cluster = Cluster::start(ROOKERY, 3).await;
    let (alice, bob) = (cluster.user("alice").await, cluster.user("bob").await);
    store(&cluster, "a", &alice, &bob, 20).await;
    lose(&cluster, "c");
    cluster.start_node("c");
    cluster.node_ready("c").await;
    let view = cluster.view("c").await;
    for shard in view["shards"].as_array().unwrap() {
        let replicas = shard["replicas"].as_array().unwrap();
        let own = replicas.iter().find(|replica| replica["node"] == "c").unwrap();
        // Leaders move back to the ready node. A new leader reports progress a little later.
        let is_current = own["behind"].as_u64().is_none_or(|behind| behind <= 64);
        assert!(is_current && own.get("joining").is_none(), "{shard}");
    }
}

#[tokio::test]
async fn all_disks_may_be_lost_one_after_another() {
    let cluster = Cluster::start(ROOKERY, 3).await;
    let (alice, bob) = (cluster.user("alice").await, cluster.user("bob").await);
    let traffic = Traffic::start(&alice, &cluster.urls(), &bob, &cluster.urls());
    for name in cluster.names() {
        traffic.goes_on(50).await;
        traffic.amid(async { lose(&cluster, &name) }).await;
        cluster.start_node(&name);
        cluster.node_ready(&name).await;
        whole(&cluster, &name).await;
    }
    // All original replicas have been replaced.
    traffic.kill9_all(&cluster).await;
    cluster.start_all();
    cluster.ready().await;
    traffic.goes_on(50).await;
    traffic.finish().await;
}

#[tokio::test]
async fn a_node_with_a_damaged_journal_is_restored() {
    let cluster = Cluster::start(ROOKERY, 3).await;
    let (alice, bob) = (cluster.user("alice").await, cluster.user("bob").await);
    let traffic = Traffic::start(&alice, &cluster.urls(), &bob, &cluster.urls());
    traffic.goes_on(100).await;
    traffic.kill9(&cluster, "b").await;
    let journal = cluster.data("b").join("journal");
    let logs = fs::read_dir(&journal).unwrap().map(|entry| entry.unwrap().path());
    let log = logs.into_iter().find(|path| path.extension().is_some_and(|e| e == "raftlog"));
    let log = log.expect("a journal file");
    let bytes = fs::read(&log).unwrap();
    let end = bytes.iter().rposition(|byte| *byte != 0).expect("the journal is not empty");
    let file = fs::OpenOptions::new().write(true).open(&log).unwrap();
    file.write_all_at(&[!bytes[end / 2]], end as u64 / 2).unwrap();
    traffic.goes_on(50).await;
    cluster.start_node("b");
    cluster.node_ready("b").await;
    whole(&cluster, "b").await;
    let kept = cluster.data("b").join("journal.damaged-1").join(log.file_name().unwrap());
    let mut damaged = bytes;
    damaged[end / 2] = !damaged[end / 2];
    assert_eq!(fs::read(kept).unwrap(), damaged, "the damaged journal must be kept unchanged");
    says(&cluster, "b", "set aside").await;
    traffic.kill9(&cluster, "c").await;
    traffic.goes_on(100).await;
    traffic.finish().await;
}

#[tokio::test]
async fn an_empty_node_and_an_outdated_node_form_no_majority() {
    let cluster = Cluster::start(ROOKERY.with_product_timers(), 3).await;
    let alice = cluster.user("alice").await;
    let bob = cluster.user("bob").await;
    cluster.kill9("c");
    // Only a and b have stored these messages.
    store(&cluster, "a", &alice, &bob, 20).await;
    cluster.kill9("a");
    lose(&cluster, "b");
    cluster.start_node("b");
    cluster.start_node("c");
    says(&cluster, "b", WAITS).await;
    let view = cluster.view("c").await;
    let shards = view["shards"].as_array().expect("shards");
    assert!(shards.iter().all(|shard| shard["leader"].is_null()), "{view}");
    for name in ["b", "c"] {
        let mut socket = Socket::connect(&cluster.url(name)).await;
        let d = json!({"token": alice.token, "device": "phone"});
        let entered = socket.request("auth", d).await;
        let d = json!({"to": bob.conv(), "cid": name, "kind": "text", "body": "no"});
        let err = match entered {
            Ok(_) => socket.request("send", d).await.expect_err("there is no majority"),
            Err(err) => err,
        };
        assert_eq!((&err["code"], &err["retry"]), (&json!("unavailable"), &json!(true)));
    }
    cluster.start_node("a");
    cluster.ready().await;
    fetch(&cluster, "c", &bob, 20).await;
    whole(&cluster, "b").await;
}

#[tokio::test]
async fn temporarily_missing_disks_lose_no_data() {
    let cluster = Cluster::start(ROOKERY, 3).await;
    let (alice, bob) = (cluster.user("alice").await, cluster.user("bob").await);
    store(&cluster, "a", &alice, &bob, 10).await;
    cluster.kill9_all();
    for name in ["b", "c"] {
        fs::rename(cluster.data(name), aside(&cluster, name)).unwrap();
    }
    cluster.start_all();
    for name in ["b", "c"] {
        says(&cluster, name, WAITS).await;
    }
    let of_b = format!("status --url {}", cluster.admin_url("b"));
    for words in ["status", &of_b, "nodes"] {
        answers(&cluster, words, 1, "lost majority: nodes b, c have started with empty disks")
            .await;
    }
    for name in ["b", "c"] {
        lose(&cluster, name);
        fs::rename(aside(&cluster, name), cluster.data(name)).unwrap();
        cluster.start_node(name);
    }
    cluster.ready().await;
    fetch(&cluster, "b", &bob, 10).await;
}

#[tokio::test]
async fn the_old_disk_of_a_replaced_node_is_refused() {
    let cluster = Cluster::start(ROOKERY, 3).await;
    cluster.kill9("b");
    fs::rename(cluster.data("b"), aside(&cluster, "b")).unwrap();
    cluster.start_node("b");
    // This message proves that a new incarnation has replaced the old one. A healthy cluster does
    // not, because the other nodes may not have noticed the loss.
    says(&cluster, "b", "node joined the cluster incarnation=2").await;
    whole(&cluster, "a").await;
    lose(&cluster, "b");
    fs::rename(aside(&cluster, "b"), cluster.data("b")).unwrap();
    cluster.start_node("b");
    assert_eq!(cluster.exit("b").await.code(), Some(3), "{}", cluster.log("b"));
    let log = cluster.log("b");
    let last = log.lines().rev().find(|line| line.starts_with("error: ")).expect("an error");
    assert!(last.contains(cluster.data("b").to_str().unwrap()), "{last}");
}

#[tokio::test]
async fn a_new_cluster_starts_even_if_nodes_are_killed_meanwhile() {
    let cluster = Cluster::prepared(ROOKERY, 3, "");
    cluster.start_node("a");
    says(&cluster, "a", "first start: waiting").await;
    cluster.start_node("b");
    says(&cluster, "b", "first start: waiting").await;
    cluster.kill9("a");
    cluster.start_node("c");
    says(&cluster, "c", "first start: waiting").await;
    cluster.kill9("b");
    cluster.start_all();
    cluster.ready().await;
    whole(&cluster, "a").await;
    for name in cluster.names() {
        assert!(
            !cluster.log(&name).contains("removing the lost replica"),
            "a replica was replaced"
        );
    }
}
