//! Promise: nodes are added, removed, replaced, renamed and moved while the cluster serves its users.

use std::cell::Cell;
use std::fs;
use std::path::PathBuf;

use hyper::Method;
use serde_json::{Value, json};
use testkit::capacity::{self, Load};
use testkit::client::files::{self, File};
use testkit::client::socket::Socket;
use testkit::client::traffic::Traffic;
use testkit::client::web;
use testkit::cluster::commands::answers;
use testkit::cluster::config_edit::FULL_DISK;
use testkit::cluster::config_edit::{edited, edited_copy};
use testkit::cluster::ports::Block;
use testkit::cluster::{Cluster, User};
use testkit::deadline::eventually;
use toml::Table;

use crate::ROOKERY;

/// Prepares five machines. Few shards keep the moves short.
fn machines() -> Cluster {
    let cluster = Cluster::prepared(ROOKERY.with_product_timers(), 5, "");
    fs::write(cluster.config_file(), edited(&cluster, "cluster.shards = 8\nhttp.chat = true"))
        .unwrap();
    cluster
}

/// Writes a configuration with the sections of some nodes: one for each letter.
fn file(cluster: &Cluster, nodes: &str) -> PathBuf {
    let mut config: Table = fs::read_to_string(cluster.config_file()).unwrap().parse().unwrap();
    let all = config["node"].as_array().unwrap().clone();
    let section =
        |name: char| all.iter().find(|node| node["name"].as_str() == Some(&name.to_string()));
    config["node"] = nodes.chars().filter_map(section).cloned().collect::<Vec<_>>().into();
    let file = cluster.config_file().with_file_name(format!("{nodes}.toml"));
    // Another node may be reading the file.
    if !file.exists() {
        fs::write(&file, config.to_string()).unwrap();
    }
    file
}

/// Starts a node that knows the sections of these nodes.
fn start(cluster: &Cluster, name: &str, knows: &str) {
    let mut command = ROOKERY.command();
    command.env("ROOKERY_FILES_REPAIR_MS", "500");
    cluster.spawn_node(command, name, &file(cluster, knows));
}

async fn create(nodes: &str) -> (Cluster, User, User) {
    let cluster = machines();
    nodes.chars().for_each(|name| start(&cluster, &name.to_string(), nodes));
    cluster.ready().await;
    let (alice, bob) = (cluster.user("alice").await, cluster.user("bob").await);
    (cluster, alice, bob)
}

/// Runs `rookery nodes` without blocking the traffic of the test.
async fn nodes(cluster: &Cluster, words: &str) -> (Option<i32>, String) {
    let mut command = tokio::process::Command::new(ROOKERY.path);
    command.arg("nodes").args(words.split_whitespace()).arg("--config").arg(cluster.config_file());
    let output =
        command.stdin(std::process::Stdio::null()).kill_on_drop(true).output().await.unwrap();
    (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

/// Begins a change. Repeats the command while it may succeed later.
async fn begin(cluster: &Cluster, words: &str) {
    let may_have_begun = Cell::new(false);
    eventually(&format!("`nodes {words}` should begin"), || async {
        let (code, text) = nodes(cluster, &format!("{words} --yes --no-wait --json")).await;
        // An attempt that fails after its plan can have made the change. Later ones are refused.
        let has_begun = code == Some(0) || (code == Some(2) && may_have_begun.get());
        assert!(has_begun || code == Some(1), "{words}: {text}");
        may_have_begun.set(may_have_begun.get() || text.contains(r#""copies_before""#));
        has_begun.then_some(())
    })
    .await;
}

/// Repeats a command until it ends with this exit code and text. On a busy machine, a temporary
/// refusal can come first. Returns the whole output.
async fn refused(cluster: &Cluster, words: &str, code: i32, says: &str) -> String {
    eventually(&format!("`nodes {words}` should say `{says}`"), || async {
        let (actual, text) = nodes(cluster, words).await;
        assert_ne!(actual, Some(0), "{words}: {text}");
        (actual == Some(code) && text.contains(says)).then_some(text)
    })
    .await
}

/// Waits until a node has exactly these members, and no change is running.
async fn settles(cluster: &Cluster, asked: &str, members: &str) {
    eventually(&format!("the nodes should be {members}"), || async {
        let (_, text) = nodes(cluster, &format!("--json --url {}", cluster.admin_url(asked))).await;
        let view: Value = serde_json::from_str(&text).ok()?;
        let all = view["nodes"].as_array()?.iter().filter(|node| node["state"] != "waiting");
        let names: Vec<&str> = all.filter_map(|node| node["name"].as_str()).collect();
        (view["changing"] == false && names.join(" ") == members).then_some(())
    })
    .await;
}

fn restart(cluster: &Cluster, name: &str, knows: &str) {
    cluster.kill9(name);
    start(cluster, name, knows);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_grows_from_one_node_to_five_and_shrinks_to_another_one() {
    let _share = capacity::reserve(Load::Heavy);
    let (cluster, alice, bob) = create("a").await;
    let photo = File::new(100_000);
    let id = files::upload(&cluster.media_url("a"), &alice, &photo).await;
    let traffic = Traffic::start(&alice, &cluster.urls(), &bob, &cluster.urls());
    traffic.goes_on(50).await;

    // The sections of the new nodes may be appended before they are added.
    traffic.amid(async { restart(&cluster, "a", "abc") }).await;
    start(&cluster, "b", "ba");
    start(&cluster, "c", "abc");
    // Otherwise the command asks node b, which takes itself for a founder until it finds node a.
    cluster.node_ready("a").await;
    begin(&cluster, "add b c").await;
    traffic.amid(async { restart(&cluster, "a", "a") }).await;
    settles(&cluster, "b", "a b c").await;
    traffic.goes_on(50).await;

    start(&cluster, "d", "dc");
    start(&cluster, "e", "abcde");
    begin(&cluster, "add d e").await;
    traffic.amid(async { restart(&cluster, "d", "dc") }).await;
    traffic.amid(async { restart(&cluster, "b", "ba") }).await;
    settles(&cluster, "e", "a b c d e").await;
    traffic.goes_on(50).await;

    begin(&cluster, "remove a b").await;
    traffic.amid(async { restart(&cluster, "c", "abc") }).await;
    settles(&cluster, "e", "c d e").await;
    for name in ["a", "b"] {
        assert_eq!(cluster.exit(name).await.code(), Some(0), "node {name}");
    }
    traffic.goes_on(50).await;

    refused(&cluster, "remove c d --yes", 2, "rookery nodes copies").await;
    begin(&cluster, "copies 1").await;
    traffic.amid(async { restart(&cluster, "e", "e") }).await;
    settles(&cluster, "e", "c d e").await;
    begin(&cluster, "remove c d").await;
    settles(&cluster, "e", "e").await;
    for name in ["c", "d"] {
        assert_eq!(cluster.exit(name).await.code(), Some(0), "node {name}");
    }
    traffic.amid(async { restart(&cluster, "e", "e") }).await;
    traffic.goes_on(50).await;
    traffic.finish().await;
    assert_eq!(files::copies(&cluster, &id).len(), 1);
    assert_eq!(files::download(&cluster.media_url("e"), &bob, &id).await.bytes, photo.bytes);
}

#[tokio::test]
async fn a_dead_node_is_replaced_and_refused_when_it_returns() {
    let _share = capacity::reserve(Load::Heavy);
    let (cluster, alice, bob) = create("abc").await;
    let mut phone = Socket::login(&cluster.url("a"), &alice.token, "phone").await;
    phone.send(&bob.conv(), "c1", "before").await;
    cluster.kill9("c");
    start(&cluster, "d", "ad");
    eventually("node d should wait", || async {
        nodes(&cluster, "").await.1.contains("rookery nodes add d").then_some(())
    })
    .await;
    refused(&cluster, "add d --dry-run", 1, "node c is down").await;
    let plan = refused(&cluster, "replace c --by d", 2, "add --yes").await;
    assert!(plan.contains("8 replicas to copy"), "{plan}");
    assert!(plan.contains("survives no failed node during the change"), "{plan}");
    // A plan from the time when the node was up promised to wait for its files.
    let url = format!("{}/admin/nodes", cluster.admin_url("a"));
    let (token, earlier) =
        (cluster.admin_token(), json!({"add": ["d"], "remove": ["c"], "lost": []}));
    eventually("the earlier plan should be refused", || async {
        let answer = web::call(Method::POST, &url, Some(&token), Some(&earlier)).await.unwrap();
        assert_eq!(answer.status, 409, "{}", answer.text);
        answer.text.contains("node c has gone down").then_some(())
    })
    .await;
    begin(&cluster, "replace c --by d").await;
    settles(&cluster, "d", "a b d").await;
    cluster.node_ready("d").await;

    // The page of the old node must be allowed to connect to the new one, and to call it.
    let page = web::get(&format!("{}/chat/", cluster.url("a"))).await.unwrap();
    assert!(page.headers["content-security-policy"].to_str().unwrap().contains(&cluster.url("d")));
    for _ in 0..2 {
        start(&cluster, "c", "abc");
        assert_eq!(cluster.exit("c").await.code(), Some(3));
    }
    assert!(cluster.log("c").contains("this node was removed from the cluster"));

    // The new node has its data and its vote, and gets both back after the loss of its disk.
    cluster.kill9("d");
    fs::remove_dir_all(cluster.data("d")).unwrap();
    start(&cluster, "d", "ad");
    eventually("node a should not be needed", || async {
        let is_ready = web::get(&format!("{}/readyz", cluster.url("d"))).await.ok()?.status == 200;
        (is_ready && cluster.run(&["status", "--safe-to-stop", "a"]).0 == Some(0)).then_some(())
    })
    .await;
    cluster.kill9("a");
    cluster.node_ready("d").await;
    let mut phone = Socket::login(&cluster.url("d"), &bob.token, "phone").await;
    assert_eq!(phone.event("message").await["d"]["body"], "before");

    // Two nodes lose their disks, and the map with them.
    cluster.kill9_all();
    for name in ["b", "d"] {
        fs::remove_dir_all(cluster.data(name)).unwrap();
    }
    ["a", "b"].into_iter().for_each(|name| start(&cluster, name, "abd"));
    let status = format!("status --url {}", cluster.admin_url("a"));
    let text = answers(&cluster, &status, 1, "check the empty disk of node b").await;
    assert!(text.contains("Lost majority") && !text.contains("order of the"), "{text}");
}

#[tokio::test]
async fn five_copies_include_the_files_and_a_removal_waits_for_them() {
    let _share = capacity::reserve(Load::Heavy);
    let (cluster, alice, _) = create("abcde").await;
    let id = files::upload(&cluster.media_url("a"), &alice, &File::new(1_000)).await;
    let plan = refused(&cluster, "copies 5", 2, "add --yes").await;
    assert!(plan.contains("3 instead of 2") && plan.contains("2 failed nodes after it"), "{plan}");
    begin(&cluster, "copies 5").await;
    assert_eq!(nodes(&cluster, "wait").await.0, Some(0));
    assert_eq!(files::copies(&cluster, &id).len(), 3);
    begin(&cluster, "copies 3").await;
    eventually("the third copy should be deleted", || async {
        (files::copies(&cluster, &id).len() == 2).then_some(())
    })
    .await;
    settles(&cluster, "a", "a b c d e").await;

    // A node with a copy dies, and the others have no room for another one.
    let copy = files::copies(&cluster, &id).remove(0);
    let dead =
        cluster.names().into_iter().find(|node| copy.starts_with(cluster.data(node))).unwrap();
    let (others, full) = (cluster.others(&dead), edited_copy(&cluster, FULL_DISK));
    cluster.kill9_all();
    fs::remove_dir_all(cluster.data(&dead)).unwrap();
    others.iter().for_each(|node| cluster.start_node_with(node, &full));
    begin(&cluster, &format!("remove {dead}")).await;
    answers(&cluster, "nodes", 0, "8 of 8 shards are in place; waiting for the copies of 1 file")
        .await;
    answers(&cluster, "status", 1, "1 file has a single copy").await;
    cluster.kill9_all();
    others.iter().for_each(|node| start(&cluster, node, "abcde"));
    settles(&cluster, &others[0], &others.join(" ")).await;
    assert_eq!(files::copies(&cluster, &id).len(), 2);
}

#[tokio::test]
async fn a_node_gets_another_name_and_another_address() {
    let _share = capacity::reserve(Load::Heavy);
    let (cluster, ..) = create("abc").await;
    refused(&cluster, "rename b Berlin --yes", 2, "characters of a-z").await;
    begin(&cluster, "rename b berlin").await;
    let (code, text) = nodes(&cluster, "wait").await;
    assert!(code == Some(0) && text.contains("no change is running"), "{text}");
    settles(&cluster, "b", "a berlin c").await;

    cluster.kill9("b");
    let ports = Block::reserve();
    let address = format!("127.0.0.1:{}", ports.port());
    let edit = format!("node.b = {{ name = 'berlin', cluster_listen = '{address}' }}");
    let moved = cluster.config_file().with_file_name("moved.toml");
    fs::write(&moved, edited(&cluster, &edit)).unwrap();
    cluster.start_node_with("berlin", &moved);
    eventually("node c should store the new address", || async {
        let map = fs::read(cluster.data("c").join("map")).unwrap();
        String::from_utf8_lossy(&map).contains(&address).then_some(())
    })
    .await;
    restart(&cluster, "c", "abc");
    cluster.kill9("a");
    cluster.node_ready("c").await;
}

#[tokio::test]
async fn a_second_node_is_a_copy_without_a_vote() {
    let _share = capacity::reserve(Load::Heavy);
    let (cluster, alice, bob) = create("a").await;
    // The new machine starts while the cluster is off, and finds it later.
    cluster.kill9("a");
    start(&cluster, "b", "ab");
    eventually("node b should start", || async {
        cluster.log("b").contains("node started").then_some(())
    })
    .await;
    start(&cluster, "a", "a");
    // Until node a is ready, the command asks node b, which counts itself as a member.
    cluster.node_ready("a").await;
    begin(&cluster, "add b").await;
    settles(&cluster, "a", "a b").await;
    assert!(nodes(&cluster, "").await.1.contains("without a vote"));

    cluster.kill9("b");
    restart(&cluster, "a", "a");
    cluster.node_ready("a").await;
    let mut phone = Socket::login(&cluster.url("a"), &alice.token, "phone").await;
    phone.send(&bob.conv(), "c1", "without b").await;
    phone.leave().await;
    start(&cluster, "b", "ab");

    // Without its disk, the founder must not serve a second cluster.
    cluster.kill9("a");
    let aside = cluster.data("a").with_extension("aside");
    fs::rename(cluster.data("a"), &aside).unwrap();
    start(&cluster, "a", "a");
    assert_eq!(cluster.exit("a").await.code(), Some(3));
    fs::remove_dir_all(cluster.data("a")).unwrap();
    fs::rename(&aside, cluster.data("a")).unwrap();
    start(&cluster, "a", "a");

    begin(&cluster, "remove a").await;
    settles(&cluster, "b", "b").await;
    let mut phone = Socket::login(&cluster.url("b"), &bob.token, "phone").await;
    assert_eq!(phone.event("message").await["d"]["body"], "without b");
}
