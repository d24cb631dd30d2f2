//! Release 0.2.0: upgrades from its running program. `.ci/nightly upgrades` runs them.

use actors::level::NEWEST;
use hyper::Method;
use serde_json::{Value, json};
use testkit::client::files::{file_services_answer, serves_files, upload, uploads};
use testkit::client::key_directory::{call, publish};
use testkit::cluster::Cluster;
use testkit::cluster::commands::{done, run};
use testkit::cluster::disks::copy_directory;
use testkit::cluster::offline_fixture::Chat;
use testkit::cluster::versions::{Release, replace, rises, start_all, stop_all};

use crate::ROOKERY;
use crate::procedures::{self, NO_NOTICE};

#[tokio::test]
async fn nodes_are_upgraded_in_turn_and_together() {
    let Some(release) = Release::v0_2() else { return };
    procedures::upgrade_in_turn_and_together(&release).await;
}

#[tokio::test]
async fn an_archive_gets_another_number_of_shards() {
    let Some(release) = Release::v0_2() else { return };
    procedures::restore_to_more_shards(&release).await;
}

#[tokio::test]
async fn users_of_an_issuer_keep_their_mailbox() {
    let Some(release) = Release::v0_2() else { return };
    procedures::upgrade_with_an_issuer(&release).await;
}

#[tokio::test]
async fn a_backup_waits_until_all_nodes_are_upgraded() {
    let Some(release) = Release::v0_2() else { return };
    let cluster = Cluster::prepared(ROOKERY, 3, NO_NOTICE);
    start_all(&cluster, || release.command()).await;
    replace(&cluster, "a", ROOKERY.command()).await;
    let (dir, url) = (ROOKERY.scratch(), cluster.admin_url("a"));
    let to = dir.path().to_str().unwrap();
    let (code, _, text) = run(&cluster, &["backup", "--to", to, "--url", &url]).await;
    assert!(code == Some(1) && text.contains("upgrade all nodes"), "{text}");
}

#[tokio::test]
async fn key_packages_stay_and_long_lived_ones_wait_for_their_level() {
    let Some(release) = Release::v0_2() else { return };
    let cluster = Cluster::prepared(ROOKERY, 3, NO_NOTICE);
    start_all(&cluster, || release.command()).await;
    rises(&cluster, 2).await;
    let (ann, bob, url) = (cluster.user("ann").await, cluster.user("bob").await, cluster.url("a"));
    publish(&url, &ann, &["b25l", "dHdv"]).await;
    let (own, foreign) = ("/v1/devices/phone/keys", format!("/v1/users/{}/keys", ann.name));
    let has_long = async || call(&url, Method::GET, own, &ann, None).await.body["long"].clone();
    let take = async || call(&url, Method::POST, &foreign, &bob, None).await.body["keys"].clone();
    let keys = json!({"single": ["bmV3"], "last": "TEFTVA==", "long": "TE9ORw=="});
    let upload = async || call(&url, Method::PUT, own, &ann, Some(keys.clone())).await.status;

    replace(&cluster, "a", ROOKERY.rising_after(0)).await;
    assert_eq!((has_long().await, upload().await), (Value::Null, 503));
    assert_eq!(take().await, json!([{"device": "phone", "package": "b25l"}]));

    for name in ["b", "c"] {
        replace(&cluster, name, ROOKERY.rising_after(0)).await;
    }
    rises(&cluster, NEWEST).await;
    assert_eq!(take().await, json!([{"device": "phone", "package": "dHdv"}]));
    assert_eq!((has_long().await, upload().await), (json!(false), 204));
    stop_all(&cluster).await;
    start_all(&cluster, || ROOKERY.rising_after(0)).await;
    assert_eq!(has_long().await, true);
    for package in ["bmV3", "TEFTVA=="] {
        let expected = json!([{"device": "phone", "package": package, "long": "TE9ORw=="}]);
        assert_eq!(take().await, expected);
    }
}

#[tokio::test]
async fn uploads_go_on_beside_the_release_and_their_files_have_no_owner() {
    let Some(release) = Release::v0_2() else { return };
    let cluster = Cluster::prepared(ROOKERY, 3, NO_NOTICE);
    start_all(&cluster, || release.command()).await;
    rises(&cluster, 2).await;
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let eve = cluster.user("eve").await;
    done(&cluster, &["user", "delete", &eve.name, "--yes"]).await;
    let mut files = Vec::new();
    for name in cluster.names() {
        file_services_answer(&cluster, &bob).await;
        files.extend(uploads(&cluster, &bob, &[100]).await);
        replace(&cluster, &name, ROOKERY.rising_after(0)).await;
    }
    rises(&cluster, NEWEST).await;
    file_services_answer(&cluster, &bob).await;
    for (_, file) in &files {
        upload(&cluster.media_url("a"), &ann, file).await;
    }
    let report = done(&cluster, &["user", "delete", &ann.name, "--files", "--yes"]).await;
    assert_eq!(report["files"]["shared"], 3, "{report}");
    serves_files(&cluster, &bob, &files).await;
}

#[tokio::test]
async fn an_archive_is_restored_with_its_folder_of_files() {
    let Some(release) = Release::v0_2() else { return };
    let cluster = Cluster::prepared(ROOKERY, 1, NO_NOTICE);
    start_all(&cluster, || release.command()).await;
    let ann = cluster.user("ann").await;
    let files = uploads(&cluster, &ann, &[100]).await;
    let chat = Chat::start(cluster).await;
    stop_all(&chat.cluster).await;
    let (dir, data) = (ROOKERY.scratch(), chat.cluster.data("a"));
    release.archive(&chat.cluster, dir.path());

    let next = Cluster::prepared(ROOKERY, 3, "");
    copy_directory(&data.join("media"), &next.data("a").join("media")).unwrap();
    for (name, seed) in [("a", "1"), ("b", "1"), ("c", "2")] {
        let (from, seed) = (dir.path().to_str().unwrap(), seed.repeat(32));
        done(&next, &["restore", "--from", from, "--name", name, "--seed", &seed]).await;
    }
    next.start_all();
    let chat = chat.moved_to(next);
    chat.serves_all().await;
    serves_files(&chat.cluster, &ann, &files).await;
}
