//! Releases: whole clusters of earlier releases are upgraded.
//!
//! `release_786f994` has the data directories of three nodes of version 0.1.0, which had no levels.
//! `release_aa3ab08` has those of version 0.2.0 at level 2, and their archive. The last two tests show
//! the content.

use std::fs;
use std::path::{Path, PathBuf};

use actors::level::NEWEST;
use bytes::Bytes;
use hyper::Method;
use serde_json::json;
use testkit::client::files::{File, file_services_answer, serves_files, upload};
use testkit::client::issuer::Issuer;
use testkit::client::key_directory::{call, publish};
use testkit::client::socket::Socket;
use testkit::client::traffic::Traffic;
use testkit::cluster::commands::done;
use testkit::cluster::config_edit::edited;
use testkit::cluster::disks::copy_directory;
use testkit::cluster::versions::{Release, rises, start_all, stop_all};
use testkit::cluster::{Cluster, User};

use super::ROOKERY;
use super::recording::{login, record, register};

const FIRST: &str = "786f994";
const SECOND: &str = "aa3ab08";
/// Number of messages that wait for bob.
const WAITING: u64 = 200;

fn recorded(release: &str, part: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cluster/stored_data");
    folder.join(format!("release_{release}")).join(part)
}

/// Returns the file that alice has uploaded to the second release.
fn photo() -> File {
    File::of(Bytes::from_static(b"photo of the second release"))
}

async fn user(cluster: &Cluster, name: &str) -> User {
    User { name: name.to_owned(), token: login(&cluster.first_url(), name).await }
}

/// Starts this program on the recorded data.
async fn upgraded(release: &str, settings: &str) -> Cluster {
    let cluster = Cluster::prepared(ROOKERY, 3, settings);
    for name in cluster.names() {
        copy_directory(&recorded(release, &name), &cluster.data(&name)).unwrap();
    }
    start_all(&cluster, || ROOKERY.rising_after(500)).await;
    cluster
}

async fn assert_bob_has_all_messages(cluster: &Cluster, device: &str) {
    let token = login(&cluster.first_url(), "bob").await;
    let mut bob = Socket::login(&cluster.first_url(), &token, device).await;
    for n in 1..=WAITING {
        let message = bob.event("message").await;
        let found = (&message["n"], &message["d"]["seq"], &message["d"]["body"]);
        assert_eq!(found, (&json!(n), &json!(n), &json!(format!("message {n}"))));
    }
}

/// Checks alice's file and key packages. Returns the file with its id.
async fn assert_alice_has_file_and_keys(cluster: &Cluster) -> (String, File) {
    let (bob, url) = (user(cluster, "bob").await, cluster.first_url());
    let files = [(fs::read_to_string(recorded(SECOND, "photo.id")).unwrap(), photo())];
    serves_files(cluster, &bob, &files).await;
    for package in ["b25l", "dHdv", "TEFTVA=="] {
        let keys = call(&url, Method::POST, "/v1/users/alice/keys", &bob, None).await.body;
        assert_eq!(keys["keys"], json!([{"device": "phone", "package": package}]));
    }
    let [file] = files;
    file
}

async fn upgrade_together(release: &str) {
    let cluster = upgraded(release, "").await;
    assert_bob_has_all_messages(&cluster, "phone").await;
    let (ann, dan) = (cluster.user("ann").await, cluster.user("dan").await);
    let traffic = Traffic::start(&ann, &cluster.urls(), &dan, &cluster.urls());
    traffic.goes_on(100).await;
    rises(&cluster, NEWEST).await;
    traffic.goes_on(100).await;
    traffic.kill9_all(&cluster).await;
    for name in cluster.names() {
        // The first release refuses each other format than 3, and leaves the data as it is.
        let identity = fs::read_to_string(cluster.data(&name).join("node.id")).unwrap();
        assert!(identity.starts_with("format = 4\n"), "{identity}");
    }
    cluster.start_all();
    cluster.ready().await;
    traffic.finish().await;
    assert_bob_has_all_messages(&cluster, "tablet").await;
}

#[tokio::test]
async fn all_nodes_of_the_first_release_are_upgraded_together() {
    upgrade_together(FIRST).await;
}

#[tokio::test]
async fn all_nodes_of_the_second_release_are_upgraded_together() {
    upgrade_together(SECOND).await;
}

#[tokio::test]
async fn users_of_an_issuer_keep_their_mailbox() {
    for release in [FIRST, SECOND] {
        let issuer = Issuer::new(ROOKERY);
        issuer.assert_note_is_kept(&upgraded(release, &issuer.settings).await).await;
    }
}

#[tokio::test]
async fn key_packages_and_files_of_the_second_release_stay_and_the_files_have_no_owner() {
    let cluster = upgraded(SECOND, "").await;
    rises(&cluster, NEWEST).await;
    let files = [assert_alice_has_file_and_keys(&cluster).await];
    let ann = cluster.user("ann").await;
    file_services_answer(&cluster, &ann).await;
    upload(&cluster.media_url("a"), &ann, &photo()).await;
    let report = done(&cluster, &["user", "delete", &ann.name, "--files", "--yes"]).await;
    assert_eq!(report["files"]["shared"], 1, "{report}");
    serves_files(&cluster, &user(&cluster, "bob").await, &files).await;
}

#[tokio::test]
async fn an_archive_of_the_second_release_is_restored_with_its_folders_of_files() {
    let cluster = Cluster::prepared(ROOKERY, 1, "");
    fs::write(cluster.config_file(), edited(&cluster, "cluster.shards = 16")).unwrap();
    for name in ["a", "b", "c"] {
        let media = recorded(SECOND, name).join("media");
        if media.exists() {
            copy_directory(&media, &cluster.data("a").join("media")).unwrap();
        }
    }
    let archive = recorded(SECOND, "archive");
    done(&cluster, &["restore", "--keep-epochs", archive.to_str().unwrap()]).await;
    start_all(&cluster, || ROOKERY.rising_after(0)).await;
    rises(&cluster, NEWEST).await;
    assert_bob_has_all_messages(&cluster, "phone").await;
    assert_alice_has_file_and_keys(&cluster).await;
}

/// Starts three nodes of a release, and writes the accounts and messages of each recording.
async fn filled(release: &Release, issuer: &Issuer) -> Cluster {
    let cluster = Cluster::prepared(ROOKERY, 3, &issuer.settings);
    start_all(&cluster, || release.command()).await;
    let url = cluster.first_url();
    register(&url, &["alice", "bob"]).await;
    issuer.write_note(&cluster).await;
    let mut alice = Socket::login(&url, &login(&url, "alice").await, "phone").await;
    for n in 1..=WAITING {
        alice.send("u:bob", &format!("m{n}"), &format!("message {n}")).await;
    }
    cluster
}

async fn stop_and_record(cluster: &Cluster, release: &str) {
    stop_all(cluster).await;
    for name in cluster.names() {
        record(&cluster.data(&name), &recorded(release, &name));
    }
}

/// Needs `ROOKERY_PREVIOUS=$(.ci/build-previous 786f994)`.
#[tokio::test]
#[ignore = "writes to the source tree"]
async fn record_the_first_release() {
    let (release, issuer) = (Release::previous().unwrap(), Issuer::new(ROOKERY));
    stop_and_record(&filled(&release, &issuer).await, FIRST).await;
}

/// Needs `ROOKERY_0_2=$(.ci/build-previous aa3ab08)`.
#[tokio::test]
#[ignore = "writes to the source tree"]
async fn record_the_second_release() {
    let (release, issuer) = (Release::v0_2().unwrap(), Issuer::new(ROOKERY));
    let cluster = filled(&release, &issuer).await;
    rises(&cluster, 2).await;
    let alice = user(&cluster, "alice").await;
    publish(&cluster.first_url(), &alice, &["b25l", "dHdv"]).await;
    file_services_answer(&cluster, &alice).await;
    let id = upload(&cluster.media_url("a"), &alice, &photo()).await;
    stop_and_record(&cluster, SECOND).await;
    fs::write(recorded(SECOND, "photo.id"), id).unwrap();
    release.archive(&cluster, &recorded(SECOND, "archive"));
}
