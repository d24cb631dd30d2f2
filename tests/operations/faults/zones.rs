//! Promise: chat and files survive the loss of a zone, in a new cluster and in an existing one.

use std::fs;

use serde_json::json;
use testkit::capacity::{self, Load};
use testkit::client::files::{serves_files, uploads};
use testkit::client::traffic::Traffic;
use testkit::cluster::Cluster;
use testkit::cluster::commands::answers;
use testkit::cluster::config_edit::edited;
use testkit::cluster::offline_fixture::Chat;
use testkit::deadline::eventually;

use crate::ROOKERY;

/// Sets few shards, and the zones of the first nodes.
fn configure(cluster: &Cluster, zones: &str) {
    let line = |(node, zone)| format!("node.{node}.zone = '{zone}'\n");
    let lines: String =
        cluster.names().into_iter().zip(zones.split_whitespace()).map(line).collect();
    let text = edited(cluster, &format!("{lines}cluster.shards = 6\nprocess.lanes = 1"));
    fs::write(cluster.config_file(), text).unwrap();
}

fn start(cluster: &Cluster, names: &[String]) {
    for name in names {
        let mut command = ROOKERY.command();
        command.env("ROOKERY_FILES_REPAIR_MS", "2000");
        cluster.start_node_by(command, name);
    }
}

async fn can_lose(cluster: &Cluster, zones: usize) {
    eventually(&format!("the cluster should survive each of {zones} zones"), || async {
        let view = cluster.view("a").await;
        let spare = view["zones"].as_array()?.iter().filter(|zone| zone["needed"].is_null());
        (spare.count() == zones && view["changing"].is_null() && view["missing"].is_null())
            .then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nine_nodes_go_on_without_one_of_three_zones() {
    let _share = capacity::reserve(Load::Heavy);
    let cluster = Cluster::prepared(ROOKERY, 9, "");
    configure(&cluster, "east east east north north north west west west");
    start(&cluster, &cluster.names());
    cluster.ready().await;
    can_lose(&cluster, 3).await;
    let (alice, bob) = (cluster.user("alice").await, cluster.user("bob").await);
    let mut files = uploads(&cluster, &alice, &[100; 12]).await;
    answers(&cluster, "status", 0, "zone west (g, h, i): the cluster can lose it").await;
    let traffic = Traffic::start(&alice, &cluster.urls(), &bob, &cluster.urls());
    traffic.goes_on(10).await;

    traffic.amid(async { ["g", "h", "i"].into_iter().for_each(|node| cluster.kill9(node)) }).await;
    traffic.goes_on(20).await;
    traffic.finish().await;
    cluster.ready().await;
    answers(&cluster, "status", 1, "zone east (a, b, c) is needed: 6 of 6 shards").await;
    answers(&cluster, "status", 1, ") is down: the cluster works without it").await;
    serves_files(&cluster, &alice, &files).await;
    eventually("node a should miss three storage nodes", || async {
        let view = cluster.view("a").await;
        (view["files"]["without"] == json!(["g", "h", "i"])).then_some(())
    })
    .await;
    files = uploads(&cluster, &alice, &[200; 4]).await;
    serves_files(&cluster, &alice, &files).await;
}

#[tokio::test]
async fn an_existing_cluster_moves_its_data_into_zones() {
    let _share = capacity::reserve(Load::Heavy);
    let cluster = Cluster::prepared(ROOKERY, 5, "");
    configure(&cluster, "");
    start(&cluster, &cluster.names());
    cluster.ready().await;
    let chat = Chat::start(cluster).await;
    let (cluster, ann) = (&chat.cluster, chat.cluster.user("ann").await);
    let files = uploads(cluster, &ann, &[100; 16]).await;
    let restart = async |zones| {
        cluster.kill9_all();
        configure(cluster, zones);
        start(cluster, &cluster.names());
        cluster.ready().await;
    };

    restart("east north north west").await;
    answers(cluster, "status", 0, "`zone` of nodes a, b, c, d is not in effect").await;
    answers(cluster, "nodes rebalance --yes", 2, "node e has no zone").await;
    restart("east north north west west").await;
    can_lose(cluster, 3).await;
    answers(cluster, "nodes rebalance --yes", 2, "changes nothing").await;
    ["d", "e"].into_iter().for_each(|node| cluster.kill9(node));
    chat.serves_all().await;
    serves_files(cluster, &ann, &files).await;

    configure(cluster, "east north north west south");
    cluster.start_all();
    let plan = "can lose one of these zones: east, north, south, west";
    answers(cluster, "nodes rebalance --dry-run", 0, plan).await;
}
