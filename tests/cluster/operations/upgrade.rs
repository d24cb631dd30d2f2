//! Upgrade: an older and a newer version run side by side, and the data of each release opens whole.
//!
//! `release_786f994` has the data directories of three nodes of the first release, which had no
//! levels. `record_the_first_release` shows their content.

use std::ffi::OsString;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use actors::clock;
use actors::level::NEWEST;
use hyper::Method;
use jsonwebtoken::Algorithm;
use serde_json::{Value, json};
use tempfile::TempDir;
use testkit::client::signer::{Signer, jwks};
use testkit::client::socket::Socket;
use testkit::client::traffic::Traffic;
use testkit::client::web;
use testkit::cluster::config_edit::edited;
use testkit::cluster::disks::copy_directory;
use testkit::cluster::{Cluster, User};
use testkit::deadline::eventually;

use crate::accounts::key_directory::{call, publish};
use crate::files::transfers::{download, upload};
use crate::offline_fixture::Chat;
use crate::operations::backup;
use crate::operations::stored_formats::{login, record, register};
use crate::program_under_test::ROOKERY;

/// Path of the previous release. `.ci/build-previous` builds it.
const PREVIOUS: &str = "ROOKERY_PREVIOUS";

/// Returns this program, which raises the level after `steady_ms` without a restart.
fn newer(steady_ms: u32) -> Command {
    let mut program = ROOKERY.command();
    program.env("ROOKERY_LEVEL_STEADY_MS", steady_ms.to_string());
    program
}

/// Starts three nodes by this program, and lets one user write to another all the time.
async fn in_use(program: impl Fn() -> Command) -> (Cluster, Traffic) {
    // No load balancer needs time to notice a stop.
    let cluster = Cluster::prepared(ROOKERY, 3, "[process]\ndrain_notice_s = 0");
    start_all(&cluster, program).await;
    let (alice, bob) = (cluster.user("alice").await, cluster.user("bob").await);
    let traffic = Traffic::start(&alice, &cluster.urls(), &bob, &cluster.urls());
    (cluster, traffic)
}

/// Waits until all shards have this level.
async fn rises(cluster: &Cluster, level: u8) {
    for name in cluster.names() {
        eventually(&format!("node {name} should report level {level}"), || async {
            (cluster.view(&name).await["level"]["current"] == level).then_some(())
        })
        .await;
    }
}

async fn replace(cluster: &Cluster, name: &str, program: Command) {
    assert_eq!(cluster.terminate(name).await.code(), Some(0), "{}", cluster.log(name));
    cluster.start_node_by(program, name);
    cluster.node_ready(name).await;
}

#[cfg(debug_assertions)]
mod side_by_side {
    use super::*;

    const DAY_MS: u32 = 86_400_000;

    /// Returns a program that acts like one without the newest level.
    fn older() -> Command {
        let mut program = newer(0);
        program.env("ROOKERY_LEVEL_NEWEST", "1");
        program
    }

    /// Returns the newer version in even turns and the older one in odd turns. The level stays.
    fn version(turn: usize) -> Command {
        if turn.is_multiple_of(2) { newer(DAY_MS) } else { older() }
    }

    #[tokio::test]
    async fn nodes_are_upgraded_in_every_order_until_the_level_rises() {
        let (cluster, traffic) = in_use(older).await;
        // Each order upgrades or downgrades all nodes, and the level stays.
        for (turn, order) in ["abc", "cba", "bca", "acb", "cab", "bac"].into_iter().enumerate() {
            for name in order.chars() {
                replace(&cluster, &name.to_string(), version(turn)).await;
                traffic.goes_on(10).await;
            }
        }
        rises(&cluster, 1).await;
        for name in cluster.names() {
            replace(&cluster, &name, newer(500)).await;
        }
        rises(&cluster, NEWEST).await;
        traffic.goes_on(50).await;
        // The way back is closed now.
        cluster.kill9("b");
        cluster.start_node_by(older(), "b");
        assert_eq!(cluster.exit("b").await.code(), Some(3), "{}", cluster.log("b"));
        let needed = format!("install version {}", env!("CARGO_PKG_VERSION"));
        assert!(cluster.log("b").contains(&needed), "{}", cluster.log("b"));
        cluster.start_node("b");
        cluster.node_ready("b").await;
        traffic.finish().await;
    }

    #[tokio::test]
    async fn a_lost_disk_is_filled_by_an_older_and_by_a_newer_version() {
        let (cluster, traffic) = in_use(older).await;
        traffic.goes_on(50).await;
        for (name, program) in [("b", newer(DAY_MS)), ("c", older())] {
            cluster.kill9(name);
            fs::remove_dir_all(cluster.data(name)).unwrap();
            cluster.start_node_by(program, name);
            cluster.node_ready(name).await;
            traffic.goes_on(50).await;
        }
        traffic.finish().await;
    }

    #[tokio::test]
    async fn the_status_names_the_node_that_delays_the_next_level() {
        let cluster = Cluster::prepared(ROOKERY, 3, "");
        cluster.start_node_by(newer(0), "a");
        cluster.start_node_by(older(), "b");
        cluster.start_node_by(newer(0), "c");
        cluster.ready().await;
        let expected = |view: &Value| {
            view["level"]["next"] == 2 && view["level"]["waits_for"] == serde_json::json!(["b"])
        };
        eventually("node a should wait for node b", || async {
            expected(&cluster.view("a").await).then_some(())
        })
        .await;
        let mut status = ROOKERY.command();
        let status = status.args(["status", "--url", &cluster.admin_url("a")]).output().unwrap();
        let text = String::from_utf8(status.stdout).unwrap();
        assert!(text.contains("level 1; 2 waits for b"), "{text}");
    }
}

/// Returns the path of the previous release, or skips the test.
fn previous() -> Option<OsString> {
    let previous = std::env::var_os(PREVIOUS);
    if previous.is_none() {
        testkit::skip(&format!("{PREVIOUS} is not set; .ci/build-previous prints its value"));
    }
    previous
}

async fn stop_all(cluster: &Cluster) {
    cluster.names().iter().for_each(|name| cluster.tell_to_stop(name));
    for name in cluster.names() {
        assert_eq!(cluster.exit(&name).await.code(), Some(0), "{}", cluster.log(&name));
    }
}

async fn start_all(cluster: &Cluster, program: impl Fn() -> Command) {
    cluster.names().iter().for_each(|name| cluster.start_node_by(program(), name));
    cluster.ready().await;
}

#[tokio::test]
async fn an_archive_of_the_previous_release_gets_another_number_of_shards() {
    let Some(previous) = previous() else { return };
    let with_shards = |shards: u16| {
        let cluster = Cluster::prepared(ROOKERY, 1, "");
        let text = edited(&cluster, &format!("cluster.shards = {shards}"));
        fs::write(cluster.config_file(), text).unwrap();
        cluster
    };
    let (old, new, saved) = (with_shards(4), with_shards(16), ROOKERY.scratch());
    start_all(&old, || Command::new(&previous)).await;
    let chat = Chat::start(old).await;
    chat.cluster.kill9_all();
    let mut archive = Command::new(&previous);
    archive.args(["archive", "--data"]).arg(chat.cluster.data("a")).arg("--to").arg(saved.path());
    let output = archive.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    backup::done(&new, &["restore", "--keep-epochs", saved.path().to_str().unwrap()]).await;
    start_all(&new, || newer(0)).await;
    rises(&new, NEWEST).await;
    let mut chat = chat.moved_to(new);
    chat.store(5, 10).await;
    chat.serves_all().await;
}

/// External issuer of tokens, with the user carol.
struct Issuer {
    settings: String,
    carol: String,
    _dir: TempDir,
}

impl Issuer {
    fn new() -> Self {
        let (signer, dir) = (Signer::new("k1", Algorithm::ES256), ROOKERY.scratch());
        let file = dir.path().join("jwks.json");
        fs::write(&file, jwks(&[&signer])).unwrap();
        let settings = format!("[auth.issuer]\njwks = '{}'\naudience = 'chat'", file.display());
        let end = clock::wall().after(Duration::from_secs(600)).0 / 1_000;
        let carol = signer.sign(&json!({"sub": "carol", "aud": "chat", "exp": end}));
        Self { settings, carol, _dir: dir }
    }

    async fn write_note(&self, cluster: &Cluster) {
        let mut socket = Socket::login(&cluster.first_url(), &self.carol, "phone").await;
        socket.send("u:carol", "m1", "note").await;
    }

    /// Checks carol's mailbox before and after the level has risen.
    async fn assert_note_is_kept(&self, cluster: &Cluster) {
        let page = format!("{}/v1/conversations", cluster.first_url());
        for level in [None, Some(NEWEST)] {
            if let Some(level) = level {
                rises(cluster, level).await;
            }
            let list = web::call(Method::GET, &page, Some(&self.carol), None).await.unwrap();
            assert!(list.text.contains("note"), "at level {level:?}: {list:?}");
            let mut socket = Socket::connect(&cluster.first_url()).await;
            assert_eq!(socket.auth(&self.carol, "phone", None).await["user"], "carol");
        }
    }
}

#[tokio::test]
async fn nodes_of_the_previous_release_are_upgraded_in_turn_and_together() {
    let Some(previous) = previous() else { return };
    let (cluster, traffic) = in_use(|| Command::new(&previous)).await;
    traffic.goes_on(200).await;
    replace(&cluster, "a", ROOKERY.command()).await;
    let (dir, url) = (ROOKERY.scratch(), cluster.admin_url("a"));
    let to = dir.path().to_str().unwrap();
    let (code, _, text) = backup::run(&cluster, &["backup", "--to", to, "--url", &url]).await;
    assert!(code == Some(1) && text.contains("upgrade all nodes"), "{text}");
    // The way back stays open, because the level rises only after ten minutes.
    for program in [ROOKERY.path.as_ref(), previous.as_os_str()] {
        for name in cluster.names() {
            replace(&cluster, &name, Command::new(program)).await;
            traffic.goes_on(20).await;
        }
    }
    stop_all(&cluster).await;
    start_all(&cluster, || newer(500)).await;
    rises(&cluster, NEWEST).await;
    traffic.goes_on(100).await;
    traffic.finish().await;
}

#[tokio::test]
async fn key_packages_of_the_previous_release_stay_and_long_lived_ones_wait_for_their_level() {
    let Some(previous) = previous() else { return };
    let cluster = Cluster::prepared(ROOKERY, 3, "[process]\ndrain_notice_s = 0");
    start_all(&cluster, || Command::new(&previous)).await;
    rises(&cluster, 2).await;
    let (ann, bob, url) = (cluster.user("ann").await, cluster.user("bob").await, cluster.url("a"));
    publish(&url, &ann, &["b25l", "dHdv"]).await;
    let (own, foreign) = ("/v1/devices/phone/keys", format!("/v1/users/{}/keys", ann.name));
    let has_long = async || call(&url, Method::GET, own, &ann, None).await.body["long"].clone();
    let take = async || call(&url, Method::POST, &foreign, &bob, None).await.body["keys"].clone();
    let keys = json!({"single": ["bmV3"], "last": "TEFTVA==", "long": "TE9ORw=="});
    let upload = async || call(&url, Method::PUT, own, &ann, Some(keys.clone())).await.status;

    replace(&cluster, "a", newer(0)).await;
    assert_eq!((has_long().await, upload().await), (Value::Null, 503));
    assert_eq!(take().await, json!([{"device": "phone", "package": "b25l"}]));

    for name in ["b", "c"] {
        replace(&cluster, name, newer(0)).await;
    }
    rises(&cluster, NEWEST).await;
    assert_eq!(take().await, json!([{"device": "phone", "package": "dHdv"}]));
    assert_eq!((has_long().await, upload().await), (json!(false), 204));
    stop_all(&cluster).await;
    start_all(&cluster, || newer(0)).await;
    assert_eq!(has_long().await, true);
    for package in ["bmV3", "TEFTVA=="] {
        let expected = json!([{"device": "phone", "package": package, "long": "TE9ORw=="}]);
        assert_eq!(take().await, expected);
    }
}

/// Waits until node `a` reaches the files of all nodes. Only then it reports a file as missing.
async fn file_services_answer(cluster: &Cluster, user: &User) {
    eventually("all nodes should answer about files", || async {
        (download(&cluster.media_url("a"), user, &"a".repeat(32)).await.status == 404).then_some(())
    })
    .await;
}

#[tokio::test]
async fn uploads_go_on_beside_the_previous_release_and_their_files_have_no_owner() {
    let Some(previous) = previous() else { return };
    let cluster = Cluster::prepared(ROOKERY, 3, "[process]\ndrain_notice_s = 0");
    start_all(&cluster, || Command::new(&previous)).await;
    rises(&cluster, 2).await;
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let eve = cluster.user("eve").await;
    backup::done(&cluster, &["user", "delete", &eve.name, "--yes"]).await;
    let mut files = Vec::new();
    for name in cluster.names() {
        file_services_answer(&cluster, &bob).await;
        files.extend(backup::uploads(&cluster, &bob, &[100]).await);
        replace(&cluster, &name, newer(0)).await;
    }
    rises(&cluster, NEWEST).await;
    file_services_answer(&cluster, &bob).await;
    for (_, file) in &files {
        upload(&cluster.media_url("a"), &ann, file).await;
    }
    let report = backup::done(&cluster, &["user", "delete", &ann.name, "--files", "--yes"]).await;
    assert_eq!(report["files"]["shared"], 3, "{report}");
    backup::serves_files(&cluster, &bob, &files).await;
}

#[tokio::test]
async fn an_archive_of_the_previous_release_is_restored_with_its_folder_of_files() {
    let Some(previous) = previous() else { return };
    let cluster = Cluster::prepared(ROOKERY, 1, "[process]\ndrain_notice_s = 0");
    start_all(&cluster, || Command::new(&previous)).await;
    let ann = cluster.user("ann").await;
    let files = backup::uploads(&cluster, &ann, &[100]).await;
    let chat = Chat::start(cluster).await;
    stop_all(&chat.cluster).await;
    let (dir, data) = (ROOKERY.scratch(), chat.cluster.data("a"));
    let mut save = Command::new(&previous);
    let saved = save.args(["archive", "--data"]).arg(&data).arg("--to").arg(dir.path()).output();
    assert!(saved.as_ref().unwrap().status.success(), "{saved:?}");

    let next = Cluster::prepared(ROOKERY, 3, "");
    copy_directory(&data.join("media"), &next.data("a").join("media")).unwrap();
    for (name, seed) in [("a", "1"), ("b", "1"), ("c", "2")] {
        let (from, seed) = (dir.path().to_str().unwrap(), seed.repeat(32));
        backup::done(&next, &["restore", "--from", from, "--name", name, "--seed", &seed]).await;
    }
    next.start_all();
    let chat = chat.moved_to(next);
    chat.serves_all().await;
    backup::serves_files(&chat.cluster, &ann, &files).await;
}

#[tokio::test]
async fn users_of_an_issuer_keep_their_mailbox_after_the_previous_release() {
    let Some(previous) = previous() else { return };
    let issuer = Issuer::new();
    let cluster = Cluster::prepared(ROOKERY, 1, &issuer.settings);
    start_all(&cluster, || Command::new(&previous)).await;
    issuer.write_note(&cluster).await;
    stop_all(&cluster).await;
    start_all(&cluster, || newer(500)).await;
    issuer.assert_note_is_kept(&cluster).await;
}

mod first_release {
    use super::*;

    const RECORDED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/release_786f994");
    /// Number of messages that wait for bob.
    const WAITING: u64 = 200;

    /// Starts this program on the recorded data.
    async fn upgraded(settings: &str) -> Cluster {
        let cluster = Cluster::prepared(ROOKERY, 3, settings);
        for name in cluster.names() {
            copy_directory(&Path::new(RECORDED).join(&name), &cluster.data(&name)).unwrap();
        }
        start_all(&cluster, || newer(500)).await;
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

    #[tokio::test]
    async fn all_nodes_are_upgraded_together() {
        let cluster = upgraded("").await;
        assert_bob_has_all_messages(&cluster, "phone").await;
        let (ann, dan) = (cluster.user("ann").await, cluster.user("dan").await);
        let traffic = Traffic::start(&ann, &cluster.urls(), &dan, &cluster.urls());
        traffic.goes_on(100).await;
        rises(&cluster, NEWEST).await;
        traffic.goes_on(100).await;
        cluster.kill9_all();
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
    async fn users_of_an_issuer_keep_their_mailbox() {
        let issuer = Issuer::new();
        issuer.assert_note_is_kept(&upgraded(&issuer.settings).await).await;
    }

    /// Needs `ROOKERY_PREVIOUS=$(.ci/build-previous 786f994)`.
    #[tokio::test]
    #[ignore = "writes to the source tree"]
    async fn record_the_first_release() {
        let (first, issuer) = (previous().unwrap(), Issuer::new());
        let cluster = Cluster::prepared(ROOKERY, 3, &issuer.settings);
        start_all(&cluster, || Command::new(&first)).await;
        let url = cluster.first_url();
        register(&url, &["alice", "bob"]).await;
        issuer.write_note(&cluster).await;
        let mut alice = Socket::login(&url, &login(&url, "alice").await, "phone").await;
        for n in 1..=WAITING {
            alice.send("u:bob", &format!("m{n}"), &format!("message {n}")).await;
        }
        stop_all(&cluster).await;
        for name in cluster.names() {
            record(&cluster.data(&name), &Path::new(RECORDED).join(&name));
        }
    }
}
