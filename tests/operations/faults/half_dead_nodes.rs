//! Promise: a half-dead machine costs no more than a dead one, and the operator is told.

use std::time::Duration;

use serde_json::json;
use testkit::capacity::{self, Load};
use testkit::client::files::{self, File};
use testkit::client::socket::Socket;
use testkit::client::traffic::Traffic;
use testkit::client::web;
use testkit::cluster::commands::run;
use testkit::cluster::config_edit::edited_copy;
use testkit::cluster::defects::Defect;
use testkit::cluster::faulty_cluster::FaultyCluster;
use testkit::cluster::proxy::LinkCondition;
use testkit::cluster::{Cluster, User};
use testkit::deadline::eventually;

use crate::ROOKERY;

/// Starts a cluster, with users whose shards the nodes b and c lead.
async fn start() -> (FaultyCluster, User, User) {
    let cluster = FaultyCluster::start(ROOKERY, "cluster.shards = 9").await;
    let (alice, bob) =
        (cluster.user_led_by("alice", "b").await, cluster.user_led_by("bob", "c").await);
    (cluster, alice, bob)
}

/// Waits until `status` at a node ends with this exit code and text.
async fn status_says(cluster: &Cluster, node: &str, code: i32, says: &str) {
    eventually(&format!("status at {node} should end with {code} and say `{says}`"), || async {
        let (actual, _, text) = run(cluster, &["status", "--url", &cluster.admin_url(node)]).await;
        (actual == Some(code) && text.contains(says)).then_some(())
    })
    .await;
}

/// Waits until a metric of a node has at least this value.
async fn metric_reaches(cluster: &Cluster, node: &str, name: &str, least: f64) {
    eventually(&format!("{name} of {node} should reach {least}"), || async {
        let text = web::get(&format!("{}/metrics", cluster.admin_url(node))).await.ok()?.text;
        (testkit::cluster::probe::metric(&text, name)? >= least).then_some(())
    })
    .await;
}

async fn is_ready(cluster: &Cluster, node: &str) -> bool {
    web::get(&format!("{}/readyz", cluster.url(node))).await.unwrap().status == 200
}

async fn c_leads(cluster: &FaultyCluster, shards: u64) {
    let leads = || async { (cluster.leads().await[2] == shards).then_some(()) };
    eventually(&format!("node c should lead {shards} shards"), leads).await;
}

/// Uploads files through node a, and downloads them through node b. Most belong on node c.
async fn files_go_on(cluster: &Cluster, user: &User) {
    for _ in 0..6 {
        let file = File::new(50_000);
        let id = files::upload(&cluster.media_url("a"), user, &file).await;
        assert_eq!(files::download(&cluster.media_url("b"), user, &id).await.bytes, file.bytes);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_with_a_hung_disk_hands_over_its_shards_and_gets_them_back() {
    let (cluster, alice, bob) = start().await;
    let stored = files::uploads(&cluster, &alice, &[50_000; 6]).await;
    let traffic = Traffic::start(&alice, &[cluster.url("a")], &bob, &[cluster.url("c")]);
    traffic.goes_on(10).await;
    let hung = async {
        traffic.goes_on(50).await;
        c_leads(&cluster, 0).await;
        for node in ["a", "b", "c"] {
            status_says(&cluster, node, 1, "node c is unfit: a flush of its disk hangs").await;
        }
        metric_reaches(&cluster, "c", "rookery_unfit{cause=\"hung_disk\"}", 1.0).await;
        metric_reaches(&cluster, "c", "rookery_disk_wait_seconds{operation=\"flush\"}", 2.0).await;
        metric_reaches(&cluster, "c", "rookery_journal_write_p99_seconds", 2.0).await;
        cluster.log_with("a", "node unfit: a flush of its disk hangs").await;
        assert!(is_ready(&cluster, "c").await, "sessions need no disk");
        let (code, _, text) = run(&cluster, &["drain", "a"]).await;
        assert!(code != Some(0) && text.contains("repair the disk of node c first"), "{text}");
        files_go_on(&cluster, &alice).await;
        files::serves_files(&cluster, &alice, &stored).await;
    };
    cluster.during(Defect::HungDisk, hung).await;
    status_says(&cluster, "a", 1, "node c is on probation").await;
    c_leads(&cluster, 3).await;
    status_says(&cluster, "a", 0, "").await;
    traffic.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_end_of_a_cut_link_hands_over_its_shards_and_its_clients() {
    let (cluster, alice, bob) = start().await;
    let of_a = cluster.user_led_by("carol", "a").await;
    let mut idle = Socket::login(&cluster.url("c"), &of_a.token, "tablet").await;
    let traffic = Traffic::start(&alice, &[cluster.url("b")], &bob, &[cluster.url("a")]);
    traffic.goes_on(10).await;
    let cut = async {
        traffic.goes_on(50).await;
        assert_eq!(idle.event("goaway").await["d"]["url"], cluster.url("a"));
        c_leads(&cluster, 0).await;
        let mut newcomer = Socket::login(&cluster.url("c"), &of_a.token, "phone").await;
        newcomer.event("goaway").await;
        for node in ["a", "b", "c"] {
            status_says(&cluster, node, 1, "node c is unfit: its link to node b is cut").await;
        }
        metric_reaches(&cluster, "b", "rookery_link_bad{peer=\"c\"}", 1.0).await;
        assert!(is_ready(&cluster, "b").await && !is_ready(&cluster, "c").await);
        let (code, _, text) = run(&cluster, &["drain", "a"]).await;
        assert!(code != Some(0) && text.contains("network between the nodes b and c"), "{text}");
    };
    cluster.during(Defect::CutLink, cut).await;
    traffic.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn files_go_on_while_a_node_is_silent() {
    let (cluster, alice, _) = start().await;
    let stored = files::uploads(&cluster, &alice, &[50_000; 6]).await;
    let silent = async {
        c_leads(&cluster, 0).await;
        cluster.node_ready("a").await;
        cluster.node_ready("b").await;
        files::serves_files(&cluster, &alice, &stored).await;
        files_go_on(&cluster, &alice).await;
    };
    cluster.during(Defect::Silent, silent).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_address_for_files_that_leads_to_another_node_is_not_used() {
    let cluster = Cluster::prepared(ROOKERY, 3, "");
    let of_b = cluster.media_url("b").replace("http://", "");
    let wrong = edited_copy(&cluster, &format!("node.c.media_dial = '{of_b}'"));
    cluster.names().iter().for_each(|node| cluster.start_node_with(node, &wrong));
    cluster.ready().await;
    files_go_on(&cluster, &cluster.user("alice").await).await;
    cluster.log_with("a", "address for files leads to another node").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_behind_thin_links_catches_up_after_a_burst() {
    let _share = capacity::reserve(Load::Heavy);
    let (cluster, alice, _) = start().await;
    let bob = cluster.user_led_by("bob", "a").await;
    let mut socket = Socket::login(&cluster.url("b"), &alice.token, "phone").await;
    let thin = async {
        for number in 0..30 {
            let body: String =
                File::new(15_000).bytes.iter().map(|it| format!("{it:02x}")).collect();
            socket.send(&bob.conv(), &format!("burst-{number}"), &body).await;
        }
        eventually("node c should have all entries", || async {
            let shards = cluster.view("a").await["shards"].take();
            let mut replicas = shards.as_array()?.iter().flat_map(|it| it["replicas"].as_array());
            replicas.all(|all| all.iter().all(|it| it["behind"] == json!(0))).then_some(())
        })
        .await;
    };
    cluster.during(Defect::THIN_LINKS, thin).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_distant_node_gets_its_links_back_and_is_fit() {
    let (cluster, ..) = start().await;
    let state_of_c = async |state: &str| {
        eventually(&format!("node c should be {state}"), || async {
            let views = [cluster.view("a").await, cluster.view("b").await];
            views.iter().all(|view| view["nodes"][2]["state"] == state).then_some(())
        })
        .await;
    };
    cluster.proxy.set_around(2, LinkCondition::Cut);
    state_of_c("down").await;
    cluster.proxy.set_around(2, LinkCondition::Distant(Duration::from_millis(150)));
    state_of_c("up").await;
    c_leads(&cluster, 3).await;
    status_says(&cluster, "a", 0, "").await;
}
