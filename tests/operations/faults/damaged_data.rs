//! Damaged data: a node refuses a damaged or foreign data directory with a clear error, and never ignores
//! lost data.

use std::fs;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use testkit::client::socket::Socket;
use testkit::client::traffic::Traffic;
use testkit::cluster::disks::copy_directory;
use testkit::cluster::{Cluster, bit_rot};

use crate::ROOKERY;

/// Returns all files below a directory, largest first.
fn files(below: &Path) -> Vec<PathBuf> {
    let mut found = bit_rot::files(below);
    found.sort_by_key(|path| std::cmp::Reverse(path.metadata().map_or(0, |meta| meta.len())));
    found
}

/// Returns the largest journal file of node a, which is in use.
fn journal(cluster: &Cluster) -> PathBuf {
    let is_log = |path: &PathBuf| path.extension().is_some_and(|extension| extension == "raftlog");
    files(&cluster.data("a").join("journal")).into_iter().find(is_log).expect("a journal file")
}

/// Starts a node that must refuse its data directory. The log must contain `word`.
async fn refused(cluster: &Cluster, name: &str, word: &str) {
    refused_by(cluster, ROOKERY.command(), name, word).await;
}

async fn refused_by(cluster: &Cluster, program: Command, name: &str, word: &str) {
    cluster.start_node_by(program, name);
    let status = cluster.exit(name).await;
    let log = cluster.log(name);
    assert_eq!(status.code(), Some(3), "{log}");
    let last = log.lines().rev().find(|line| line.starts_with("error: ")).expect("an error");
    let place = cluster.data(name).file_name().unwrap().to_str().unwrap().to_owned();
    assert!(last.contains(&place), "`{last}` should name the directory");
    assert!(log.to_lowercase().contains(word), "`{word}` is missing in the log: {log}");
}

/// Starts a cluster of one node, stores messages and kills the node. Returns the recipient, too.
async fn killed_with_messages(count: u64) -> (Cluster, testkit::cluster::User) {
    let cluster = Cluster::start(ROOKERY, 1).await;
    let (alice, bob) = (cluster.user("alice").await, cluster.user("bob").await);
    let mut a = Socket::login(&cluster.first_url(), &alice.token, "phone").await;
    for i in 1..=count {
        a.send(&bob.conv(), &format!("c{i}"), &format!("{i}{}", "x".repeat(1_000))).await;
    }
    cluster.kill9("a");
    (cluster, bob)
}

async fn expect_messages(cluster: &Cluster, bob: &testkit::cluster::User, count: u64) {
    let mut b = Socket::login(&cluster.first_url(), &bob.token, "phone").await;
    for n in 1..=count {
        assert_eq!(b.event("message").await["n"], n);
        b.ack(n).await;
    }
}

#[tokio::test]
async fn the_data_of_another_cluster_is_refused_and_not_changed() {
    let theirs = Cluster::start(ROOKERY, 2).await;
    theirs.kill9_all();
    let ours = Cluster::prepared(ROOKERY, 1, "");
    copy_directory(&theirs.data("a"), &ours.data("a")).unwrap();
    let before: Vec<u64> =
        files(&ours.data("a")).iter().map(|path| path.metadata().unwrap().len()).collect();
    refused(&ours, "a", "members").await;
    let after: Vec<u64> =
        files(&ours.data("a")).iter().map(|path| path.metadata().unwrap().len()).collect();
    assert_eq!(before, after, "the node changed a foreign directory");
}

#[tokio::test]
async fn the_data_of_another_node_is_refused() {
    let cluster = Cluster::start(ROOKERY, 2).await;
    cluster.kill9_all();
    fs::remove_dir_all(cluster.data("b")).unwrap();
    copy_directory(&cluster.data("a"), &cluster.data("b")).unwrap();
    refused(&cluster, "b", "node").await;
}

#[tokio::test]
async fn a_directory_in_use_is_refused() {
    let cluster = Cluster::start(ROOKERY, 1).await;
    // A second cluster with the same data directory and other ports.
    let second = Cluster::prepared(ROOKERY, 1, "");
    let text = fs::read_to_string(second.config_file()).unwrap();
    let (ours, theirs) = (second.data("a"), cluster.data("a"));
    let text = text.replace(ours.to_str().unwrap(), theirs.to_str().unwrap());
    fs::write(second.config_file(), text).unwrap();
    refused(&second, "a", "lock").await;
    cluster.node_ready("a").await;
}

/// Debug builds can act like an older program.
#[cfg(debug_assertions)]
#[tokio::test]
async fn an_older_program_refuses_the_data_of_a_newer_one_and_names_the_needed_version() {
    let (cluster, bob) = killed_with_messages(5).await;
    let needed = format!("install version {}", env!("CARGO_PKG_VERSION"));
    let mut older = ROOKERY.command();
    older.env("ROOKERY_LEVEL_NEWEST", "1");
    refused_by(&cluster, older, "a", &needed).await;
    cluster.start_node("a");
    cluster.ready().await;
    expect_messages(&cluster, &bob, 5).await;
}

#[tokio::test]
async fn a_damaged_identity_file_is_refused() {
    let (cluster, _bob) = killed_with_messages(1).await;
    let identity = cluster.data("a").join("node.id");
    let bytes = fs::read(&identity).unwrap();
    fs::write(&identity, &bytes[..bytes.len() / 2]).unwrap();
    refused(&cluster, "a", "node.id").await;
}

#[tokio::test]
async fn an_incomplete_last_write_loses_no_acknowledged_message() {
    let (cluster, bob) = killed_with_messages(50).await;
    let journal = journal(&cluster);
    // Simulates the remains of an unacknowledged write after a power failure.
    let end = journal.metadata().unwrap().len();
    let file = fs::OpenOptions::new().write(true).open(&journal).unwrap();
    file.write_all_at(&[0x5a; 777], end).unwrap();
    cluster.start_all();
    cluster.ready().await;
    expect_messages(&cluster, &bob, 50).await;
}

#[tokio::test]
async fn damage_inside_the_journal_is_an_error() {
    let (cluster, _bob) = killed_with_messages(200).await;
    let journal = journal(&cluster);
    let mut bytes = fs::read(&journal).unwrap();
    // Damages a byte inside the messages, which consist of `x`.
    let at = bytes.windows(64).position(|window| window.iter().all(|byte| *byte == b'x'));
    let end = bytes.iter().rposition(|byte| *byte != 0).expect("the journal is not empty");
    // In a journal with compressed entries, damages the middle of the written part.
    let at = at.unwrap_or(end / 2);
    bytes[at] ^= 0xff;
    fs::write(&journal, bytes).unwrap();
    cluster.start_node("a");
    let ended = cluster.exit("a").await;
    assert_eq!(ended.code(), Some(3), "{}", cluster.log("a"));
    assert!(cluster.log("a").contains("error: "), "{}", cluster.log("a"));
}

#[tokio::test]
async fn lost_checkpoints_are_restored_from_other_nodes() {
    let cluster = Cluster::start(ROOKERY, 3).await;
    let (alice, bob) = (cluster.user("alice").await, cluster.user("bob").await);
    let traffic = Traffic::start(&alice, &cluster.urls(), &bob, &cluster.urls());
    traffic.goes_on(100).await;
    traffic.kill9(&cluster, "b").await;
    for file in files(&cluster.data("b").join("state")) {
        let length = file.metadata().unwrap().len();
        fs::write(&file, vec![0xa5; usize::try_from(length.min(4_096)).unwrap()]).unwrap();
    }
    traffic.goes_on(50).await;
    cluster.start_node("b");
    cluster.node_ready("b").await;
    // Without node c, only node b completes the majority.
    traffic.kill9(&cluster, "c").await;
    traffic.goes_on(50).await;
    traffic.finish().await;
}
