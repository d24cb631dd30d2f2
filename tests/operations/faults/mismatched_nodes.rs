//! Mismatched nodes: a node with another configuration or an older copy of its data harms nobody.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Output;
use std::time::Duration;

use hyper::Method;
use rookery::config::Config;
use serde_json::json;
use testkit::client::socket::Socket;
use testkit::client::traffic::Traffic;
use testkit::client::web;
use testkit::cluster::disks::copy_directory;
use testkit::cluster::ports::Block;
use testkit::cluster::{Cluster, SECRET};
use testkit::deadline::eventually;
use tokio::time::Instant;

use crate::ROOKERY;

/// Writes a copy of the configuration with one text replaced.
fn changed(cluster: &Cluster, from: &str, to: &str) -> PathBuf {
    let text = fs::read_to_string(cluster.config_file()).unwrap();
    assert!(text.contains(from), "{from} is not in {text}");
    let file = cluster.config_file().with_file_name("changed.toml");
    fs::write(&file, text.replacen(from, to, 1)).unwrap();
    file
}

/// Writes a copy of the configuration with the [[node]] sections in another order.
fn reordered(cluster: &Cluster, order: [usize; 3]) -> PathBuf {
    let text = fs::read_to_string(cluster.config_file()).unwrap();
    let mut parts = text.split("\n[[node]]\n");
    let head = parts.next().unwrap().to_owned();
    let nodes: Vec<&str> = parts.collect();
    let nodes = order.map(|at| format!("\n[[node]]\n{}\n", nodes[at]));
    let file = cluster.config_file().with_file_name("reordered.toml");
    fs::write(&file, head + &nodes.concat()).unwrap();
    file
}

async fn says(cluster: &Cluster, name: &str, word: &str) {
    eventually(&format!("node {name} should say `{word}`"), || async {
        cluster.log(name).contains(word).then_some(())
    })
    .await;
}

fn status(cluster: &Cluster, name: &str) -> Output {
    ROOKERY.command().args(["status", "--url", &cluster.admin_url(name)]).output().unwrap()
}

/// Expects that `status` fails on a node, and names the problem.
async fn complains(cluster: &Cluster, name: &str, word: &str) {
    eventually(&format!("status of node {name} should say `{word}`"), || async {
        let Output { status, stderr, .. } = status(cluster, name);
        (status.code() == Some(1) && String::from_utf8_lossy(&stderr).contains(word)).then_some(())
    })
    .await;
}

#[tokio::test]
async fn a_node_with_other_shards_takes_no_part() {
    let cluster = Cluster::prepared(ROOKERY, 3, "");
    let odd = changed(&cluster, "shards = 6\n", "shards = 32\n");
    cluster.start_node("a");
    cluster.start_node("b");
    cluster.start_node_with("c", &odd);
    for (name, words) in [
        ("a", "cluster.shards is 6 on node a and 32 on node c"),
        ("c", "cluster.shards is 32 on node c and 6 on node b"),
    ] {
        says(&cluster, name, words).await;
        complains(&cluster, name, words).await;
        assert_eq!(cluster.log(name).matches(words).count(), 1, "{}", cluster.log(name));
        let d = json!({"user": "bob", "password": "correct horse"});
        let refused = web::post(&format!("{}/v1/register", cluster.url(name)), &d).await.unwrap();
        assert_eq!(refused.status, 503, "{refused:?}");
    }
    // The corrected node needs no other step.
    cluster.kill9("c");
    cluster.start_node("c");
    cluster.ready().await;
    eventually("status should find no problem", || async {
        status(&cluster, "c").status.success().then_some(())
    })
    .await;
}

#[tokio::test]
async fn one_node_with_a_shorter_history_deletes_nothing() {
    let cluster = Cluster::start(ROOKERY, 3).await;
    let alice = cluster.user("alice").await;
    cluster.terminate("c").await;
    let odd = changed(&cluster, "[auth]\n", "[mailbox]\nhistory_days = 0\n\n[auth]\n");
    cluster.start_node_with("c", &odd);
    cluster.node_ready("c").await;
    let words = "mailbox.history_days is 30 on node a and 0 on node c";
    says(&cluster, "a", words).await;
    complains(&cluster, "a", words).await;
    eventually("node c should lead some shards again", || async {
        (cluster.view("c").await["nodes"][2]["leads"] != 0).then_some(())
    })
    .await;
    let bob = cluster.user_led_by("bob", "c").await;
    let mut a = Socket::login(&cluster.url("a"), &alice.token, "phone").await;
    let mut b = Socket::login(&cluster.url("c"), &bob.token, "phone").await;
    for cid in ["1", "2", "3"] {
        a.send(&bob.conv(), cid, cid).await;
    }
    for n in 1..=3 {
        b.event("message").await;
        b.ack(n).await;
    }
    a.receipt("delivered", 3).await;
    let path = format!("{}/v1/conversations/{}/messages", cluster.url("b"), alice.conv());
    let page = web::call(Method::GET, &path, Some(&bob.token), None).await.unwrap();
    assert_eq!(page.body["messages"].as_array().map(Vec::len), Some(3), "{page:?}");
}

#[tokio::test]
async fn a_wrong_cookie_is_named_once() {
    let cluster = Cluster::start(ROOKERY, 3).await;
    cluster.kill9("c");
    let odd = changed(&cluster, "cookie = \"", "cookie = \"another-");
    cluster.start_node_with("c", &odd);
    for name in ["a", "c"] {
        says(&cluster, name, "cluster.cookie differs").await;
        complains(&cluster, name, "cluster.cookie of node").await;
    }
    let refusals = |name: &str| cluster.log(name).matches("cluster.cookie differs").count();
    eventually("node c should refuse both others", || async { (refusals("c") >= 2).then_some(()) })
        .await;
    assert_eq!((refusals("a"), refusals("c")), (1, 2), "one line for each other node");
    cluster.kill9("c");
    cluster.start_node("c");
    cluster.ready().await;
}

#[tokio::test]
async fn a_node_that_does_not_encrypt_its_links_is_named() {
    let cluster = Cluster::start(ROOKERY, 3).await;
    cluster.kill9("c");
    let odd = changed(&cluster, "[link]\n", "[link]\nencrypted = false\n");
    cluster.start_node_with("c", &odd);
    for name in ["a", "c"] {
        says(&cluster, name, "or link.encrypted").await;
        complains(&cluster, name, "or link.encrypted does").await;
    }
}

#[tokio::test]
async fn a_node_that_claims_the_number_of_another_does_not_disturb_it() {
    let cluster = Cluster::start(ROOKERY, 3).await;
    let (alice, bob) = (cluster.user("alice").await, cluster.user("bob").await);
    cluster.kill9("c");
    fs::remove_dir_all(cluster.data("c")).unwrap();
    let through = [cluster.url("a"), cluster.url("b")];
    let traffic = Traffic::start(&alice, &through, &bob, &through);
    traffic.goes_on(20).await;
    // Node c is now the first one, like node a in the file of the others.
    cluster.start_node_with("c", &reordered(&cluster, [2, 0, 1]));
    says(&cluster, "c", "in the same order on all nodes").await;
    let lost = |name: &str| cluster.log(name).matches("link down").count();
    let before = (lost("a"), lost("b"));
    traffic.goes_on(200).await;
    assert_eq!((lost("a"), lost("b")), before, "the links between a and b must stay up");
    // Node a can return while c still claims its number.
    traffic.kill9(&cluster, "a").await;
    cluster.start_node("a");
    traffic.goes_on(20).await;
    says(&cluster, "b", r#"link down node=1 name="a""#).await;
    traffic.kill9(&cluster, "c").await;
    cluster.start_node("c");
    cluster.ready().await;
    traffic.finish().await;
}

#[tokio::test]
async fn an_older_copy_of_a_data_directory_is_refused() {
    let cluster = Cluster::start(ROOKERY, 3).await;
    let (alice, bob) = (cluster.user("alice").await, cluster.user("bob").await);
    let traffic = Traffic::start(&alice, &cluster.urls(), &bob, &cluster.urls());
    traffic.goes_on(50).await;
    let (data, older) = (cluster.data("b"), cluster.data("b").with_extension("older"));
    traffic.kill9(&cluster, "b").await;
    copy_directory(&data, &older).unwrap();
    cluster.start_node("b");
    cluster.node_ready("b").await;
    // Each node reports its progress once a second.
    let started = Instant::now();
    while started.elapsed() < Duration::from_secs(3) {
        traffic.goes_on(20).await;
    }
    traffic.kill9(&cluster, "b").await;
    fs::remove_dir_all(&data).unwrap();
    fs::rename(&older, &data).unwrap();
    cluster.start_node("b");
    assert_eq!(cluster.exit("b").await.code(), Some(3), "{}", cluster.log("b"));
    let log = cluster.log("b");
    let last = log.lines().rev().find(|line| line.starts_with("error: ")).expect("an error");
    assert!(last.contains("older copy") && last.contains(data.to_str().unwrap()), "{last}");
    // The remedy of the message works.
    fs::remove_dir_all(&data).unwrap();
    cluster.start_node("b");
    cluster.ready().await;
    traffic.goes_on(50).await;
    traffic.finish().await;
}

#[tokio::test]
async fn relative_data_directories_are_beside_the_configuration() {
    let dir = ROOKERY.scratch();
    let ports = Block::reserve();
    let port = ports.port();
    let text = Config::dev(1, port, Path::new("data"), SECRET, "cookie-for-tests-only");
    fs::write(dir.path().join("cluster.toml"), text).unwrap();
    let url = format!("http://127.0.0.1:{port}");
    let mut token = String::new();
    for place in ["home", "other"] {
        let working = dir.path().join(place);
        fs::create_dir(&working).unwrap();
        let log = fs::File::create(working.join("log")).unwrap();
        let mut node = ROOKERY
            .command()
            .args(["node", "--config", "../cluster.toml", "--name", "a"])
            .current_dir(&working)
            .stderr(log)
            .spawn()
            .unwrap();
        eventually("the node should be ready", || async {
            let answer = web::get(&format!("{url}/readyz")).await.ok()?;
            (answer.status == 200).then_some(())
        })
        .await;
        if token.is_empty() {
            token = web::register(&url, "ann").await;
        }
        Socket::login(&url, &token, "phone").await.leave().await;
        let d = json!({"user": "ann", "password": "another person"});
        let taken = web::post(&format!("{url}/v1/register"), &d).await.unwrap();
        assert_eq!(taken.status, 409, "the account must exist: {taken:?}");
        node.kill().unwrap();
        node.wait().unwrap();
        let log = fs::read_to_string(working.join("log")).unwrap();
        let data = dir.path().canonicalize().unwrap().join("data/a");
        let warned = log.contains("starts without data") && log.contains(data.to_str().unwrap());
        assert_eq!(warned, place == "home", "only the first start is a warning: {log}");
    }
}
