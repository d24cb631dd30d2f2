//! Promise: `rookery status` tells whether the chat is safe, and named accounts get its problems.

use std::fs;

use hyper::Method;
use testkit::client::files::{MIB, uploads};
use testkit::client::web;
use testkit::cluster::Cluster;
use testkit::cluster::commands::{answers, done, run};
use testkit::deadline::eventually;

use crate::ROOKERY;

#[tokio::test]
async fn the_status_names_losses_files_and_reports() {
    let cluster = Cluster::start(ROOKERY, 3).await;
    let (ann, eve) = (cluster.user("ann").await, cluster.user("eve").await);
    uploads(&cluster, &ann, &[3 * MIB]).await;
    let report =
        serde_json::json!({"cid": "r", "conv": format!("u:{}", eve.name), "reason": "spam"});
    let url = format!("{}/v1/reports", cluster.first_url());
    assert_eq!(
        web::call(Method::POST, &url, Some(&ann.token), Some(&report)).await.unwrap().status,
        201
    );
    let text = answers(&cluster, "status", 0, &format!("most files: {} 3 MiB", ann.name)).await;
    for part in ["survives the loss of c", "last backup: none", "disk of b:", "1 open report"] {
        assert!(text.contains(part), "{part}: {text}");
    }
    answers(&cluster, &format!("user show {}", ann.name), 0, "files    3 MiB").await;
    cluster.kill9("c");
    answers(&cluster, "status", 1, "does not survive the loss of a: without node a").await;
}

#[tokio::test]
async fn only_a_failed_nightly_backup_is_an_error_and_an_alert() {
    let (dir, cluster) = (ROOKERY.scratch(), Cluster::start(ROOKERY, 1).await);
    let ann = cluster.user("ann").await;
    fs::write(dir.path().join("node.id"), "").unwrap();
    let (wrong, right) = (dir.path().to_str().unwrap(), dir.path().join("backups"));
    assert_eq!(run(&cluster, &["user", "alerts", "nobody"]).await.0, Some(4));
    done(&cluster, &["user", "alerts", &ann.name]).await;

    assert_eq!(run(&cluster, &["backup", "--to", wrong]).await.0, Some(2));
    answers(&cluster, "status", 0, "a backup on a failed just now").await;
    assert_eq!(run(&cluster, &["backup", "--nightly", "--to", wrong]).await.0, Some(2));
    answers(&cluster, "status", 1, "the nightly backup has failed on node a").await;
    answers(&cluster, "status --safe-to-stop a", 0, "can stop").await;
    let url = format!("{}/v1/conversations", cluster.first_url());
    eventually("the alert arrives", || async {
        let list = web::call(Method::GET, &url, Some(&ann.token), None).await.unwrap().text;
        (list.contains("Problem: the nightly backup has failed") && list.contains("Rookery server"))
            .then_some(())
    })
    .await;
    done(&cluster, &["backup", "--nightly", "--to", right.to_str().unwrap()]).await;
    answers(&cluster, "status", 0, "last backup: just now; every night").await;
}

#[tokio::test]
async fn a_backup_leaves_the_reserve_and_takes_no_remote_address_for_a_folder() {
    let (dir, cluster) = (ROOKERY.scratch(), Cluster::start(ROOKERY, 1).await);
    uploads(&cluster, &cluster.user("ann").await, &[MIB]).await;
    for address in ["sftp://host/chat", "me@host:chat"] {
        let (code, _, text) = run(&cluster, &["backup", "--to", address]).await;
        assert!(code == Some(2) && text.contains("only buckets are supported"), "{text}");
    }
    // Only the command reads the changed file.
    let free_mib = actors::store::free_bytes(dir.path()).unwrap() >> 20;
    let text = fs::read_to_string(cluster.config_file()).unwrap();
    fs::write(cluster.config_file(), format!("{text}\n[storage]\nfree_min_mib = {free_mib}\n"))
        .unwrap();
    let (code, _, text) = run(&cluster, &["backup", "--to", dir.path().to_str().unwrap()]).await;
    assert!(code == Some(1) && text.contains("no room for the backup"), "{text}");
    let left: Vec<_> =
        fs::read_dir(dir.path()).unwrap().map(|it| it.unwrap().file_name()).collect();
    assert_eq!(left, ["rookery.lock"]);
}
