//! Rollback: after all nodes go back to snapshots, returning devices get every new message.

use std::fs;
use std::sync::{Arc, Mutex};

use rookery_client::{Bookmark, Client, Credential, Event, Options};
use serde_json::{Value, json};
use testkit::client::socket::Socket;
use testkit::cluster::commands::{answers, done};
use testkit::cluster::disks::copy_directory;
use testkit::cluster::versions::{start_all, stop_all};
use testkit::cluster::{Cluster, User};

use crate::ROOKERY;

async fn write(cluster: &Cluster, from: &User, to: &User, word: &str, count: usize) {
    let mut socket = Socket::login(&cluster.url("a"), &from.token, "phone").await;
    for i in 0..count {
        socket.send(&to.conv(), &format!("{word}{i}"), word).await;
    }
    socket.leave().await;
}

/// Runs the Rust client from its bookmark until it has caught up. Returns whether it had to start
/// anew, and the texts of the messages.
async fn visit(
    cluster: &Cluster,
    user: &User,
    bookmark: &Arc<Mutex<Option<Bookmark>>>,
) -> (bool, Vec<String>) {
    let options = Options::new(&cluster.urls(), &user.name, Credential::Token(user.token.clone()));
    let (start, kept) = (bookmark.lock().unwrap().clone(), Arc::clone(bookmark));
    let keeper = move |new: &Bookmark| *kept.lock().unwrap() = Some(new.clone());
    let (client, mut events) = Client::resume(options, start, keeper);
    let (mut is_fresh, mut texts) = (false, Vec::new());
    while let Some(event) = events.recv().await {
        match event {
            Event::Fresh { .. } => is_fresh = true,
            Event::Message { message, .. } => texts.push(message.body),
            Event::CaughtUp { .. } => client.close(),
            _ => {}
        }
    }
    (is_fresh, texts)
}

/// Returns the socket of a device that has no position, and the reply to its login.
async fn open(cluster: &Cluster, user: &User) -> (Socket, Value) {
    let mut socket = Socket::connect(&cluster.url("b")).await;
    let welcome = socket.auth(&user.token, "tablet", None).await;
    (socket, welcome)
}

#[tokio::test]
async fn a_device_from_a_lost_branch_renews_its_mailbox_and_misses_nothing() {
    let (cluster, snapshots) = (Cluster::start(ROOKERY, 3).await, ROOKERY.scratch());
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let (bookmark, names) = (Arc::default(), cluster.names());
    write(&cluster, &ann, &bob, "old", 2).await;
    assert_eq!(visit(&cluster, &bob, &bookmark).await.1, ["old"; 2]);
    stop_all(&cluster).await;
    for name in &names {
        copy_directory(&cluster.data(name), &snapshots.path().join(name)).unwrap();
    }
    start_all(&cluster, || ROOKERY.command()).await;
    write(&cluster, &ann, &bob, "lost", 3).await;
    assert_eq!(visit(&cluster, &bob, &bookmark).await, (false, vec!["lost".to_owned(); 3]));

    stop_all(&cluster).await;
    for name in &names {
        fs::remove_dir_all(cluster.data(name)).unwrap();
        copy_directory(&snapshots.path().join(name), &cluster.data(name)).unwrap();
    }
    start_all(&cluster, || ROOKERY.command()).await;
    write(&cluster, &ann, &bob, "new", 8).await;
    // The restart moves the entry with the device's number to the disk.
    stop_all(&cluster).await;
    start_all(&cluster, || ROOKERY.command()).await;
    let (mut of_ann, untouched) = open(&cluster, &ann).await;
    let (mut of_bob, before) = open(&cluster, &bob).await;
    let (is_fresh, texts) = visit(&cluster, &bob, &bookmark).await;
    assert!(is_fresh);
    assert_eq!(texts, [&["old"; 2][..], &["new"; 8]].concat());
    of_bob.expect_close().await;
    let renewed = open(&cluster, &bob).await.1;
    assert_ne!(renewed["epoch"], before["epoch"]);
    answers(&cluster, "status", 0, "devices report a rollback").await;

    let forged = json!({"n": 3, "epoch": renewed["epoch"], "mark": 1});
    let mut socket = Socket::connect(&cluster.url("c")).await;
    let limited = socket.auth(&bob.token, "laptop", Some(forged)).await;
    assert_eq!((&limited["reason"], &limited["n"]), (&json!("unknown_epoch"), &json!(0)));
    assert_eq!(limited["epoch"], renewed["epoch"], "one renewal is enough");

    of_ann.request("device.list", json!({})).await.expect("Ann's socket stays open");
    let (mut of_ann, welcome) = open(&cluster, &ann).await;
    assert_eq!(welcome["epoch"], untouched["epoch"], "only Bob's mailbox is renewed");
    assert!(done(&cluster, &["renew", "--yes"]).await["renewed"].as_u64() >= Some(2));
    of_ann.expect_close().await;
    assert_ne!(open(&cluster, &ann).await.1["epoch"], untouched["epoch"]);
    let status = answers(&cluster, "status", 0, "").await;
    assert!(!status.contains("rollback"), "{status}");
}
