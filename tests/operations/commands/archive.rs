//! Archive: a stopped cluster continues with another number of nodes or shards, from files alone.

use std::path::Path;
use std::process::{Command, Output};

use testkit::client::files::{serves_files, uploads};
use testkit::client::socket::Socket;
use testkit::client::traffic::Traffic;
use testkit::cluster::Cluster;
use testkit::cluster::config_edit::{edited, edited_copy};
use testkit::cluster::disks::copy_directory;
use testkit::cluster::offline_fixture::Chat;

use crate::ROOKERY;

/// Saves these data directories to `to`. Returns the exit code, and the output with the errors.
fn archive(data: &[&Path], to: &Path) -> (Option<i32>, String) {
    let mut command = ROOKERY.command();
    command.arg("archive").arg("--to").arg(to);
    run(data.iter().fold(&mut command, |command, data| command.arg("--data").arg(data)))
}

fn run(command: &mut Command) -> (Option<i32>, String) {
    let Output { status, stdout, stderr } = command.output().unwrap();
    (status.code(), String::from_utf8([stdout, stderr].concat()).unwrap())
}

async fn stop_all(cluster: &Cluster) {
    cluster.names().iter().for_each(|name| cluster.tell_to_stop(name));
    for name in cluster.names() {
        assert_eq!(cluster.exit(&name).await.code(), Some(0), "{name}");
    }
}

#[tokio::test]
async fn an_archive_moves_a_cluster_to_another_number_of_nodes_and_shards() {
    let dir = ROOKERY.scratch();
    let mut chat = Chat::start(Cluster::start(ROOKERY, 3).await).await;
    let ann = chat.cluster.user("ann").await;
    let files = uploads(&chat.cluster, &ann, &[100; 8]).await;
    for (step, (nodes, shards)) in [(1, 256), (5, 12), (3, 12)].into_iter().enumerate() {
        stop_all(&chat.cluster).await;
        let names = chat.cluster.names();
        let data: Vec<_> = names.iter().map(|name| chat.cluster.data(name)).collect();
        let data: Vec<&Path> = data.iter().map(|data| data.as_path()).collect();
        // Two of three copies have each confirmed message.
        let most = if step == 0 { &data[..2] } else { &data };
        let saved = dir.path().join(format!("saved-{step}"));
        let (code, text) = archive(most, &saved);
        let warns = text.contains("files of the other nodes are missing");
        assert!(code == Some(0) && warns == (step == 0), "{text}");
        let (code, text) = archive(&data, &saved);
        assert!(code == Some(2) && text.contains("is not empty"), "{text}");

        let next = Cluster::prepared(ROOKERY, nodes, "");
        std::fs::write(next.config_file(), edited(&next, &format!("cluster.shards = {shards}")))
            .unwrap();
        let names = next.names();
        let mut arguments = vec!["restore", "--from", saved.to_str().unwrap()];
        names.iter().for_each(|name| arguments.extend(["--name", name]));
        let (code, text) = next.run(&arguments);
        assert_eq!(code, Some(0), "{text}");
        next.start_all();
        chat = chat.moved_to(next);
        chat.serves_all().await;
        let (code, text) = chat.cluster.run(&arguments);
        assert!(code == Some(2) && text.contains("is not empty"), "{text}");
        serves_files(&chat.cluster, &ann, &files).await;
        chat.store(5, 10).await;
        chat.serves_all().await;
    }
}

#[tokio::test]
async fn one_machine_of_several_restores_an_archive_with_a_file_without_peers() {
    let (dir, cluster) = (ROOKERY.scratch(), Cluster::start(ROOKERY, 1).await);
    stop_all(&cluster).await;
    let saved = dir.path().join("saved");
    assert_eq!(archive(&[&cluster.data("a")], &saved).0, Some(0));

    let next = Cluster::prepared(ROOKERY, 1, "");
    let copy = edited_copy(&next, "");
    std::fs::write(next.config_file(), edited(&next, r#"cluster.peers = ["127.0.0.1:9"]"#))
        .unwrap();
    let (code, text) = next.run(&["restore", saved.to_str().unwrap()]);
    let names_remedy = text.contains("a copy of this file") && !text.contains("setup --restore");
    assert!(code == Some(2) && names_remedy, "{text}");
    let (code, text) = run(ROOKERY.command().arg("restore").arg(&saved).arg("--config").arg(copy));
    assert_eq!(code, Some(0), "{text}");
    next.start_all();
    next.ready().await;
}

#[tokio::test]
async fn one_stopped_node_is_a_backup_of_a_running_cluster() {
    let dir = ROOKERY.scratch();
    let mut chat = Chat::start(Cluster::start(ROOKERY, 3).await).await;
    let (saved, data) = (dir.path().join("saved"), chat.cluster.data("c"));
    let (code, text) = archive(&[&data], &saved);
    assert!(code != Some(0) && text.contains("is locked: a node or an archive"), "{text}");
    chat.cluster.terminate("c").await;
    let mut command = ROOKERY.command();
    command.args(["archive", "--incomplete", "--data"]).arg(&data).arg("--to").arg(&saved);
    let (code, text) = run(&mut command);
    assert!(code == Some(0) && text.contains("confirmed messages may be missing"), "{text}");
    chat.cluster.start_node("c");
    chat.serves_all().await;

    let next = Cluster::prepared(ROOKERY, 1, "");
    let (code, text) = next.run(&["restore", "--from", saved.to_str().unwrap(), "--name", "a"]);
    assert!(code == Some(0) && text.contains("may lack confirmed messages"), "{text}");
    next.start_all();
    chat = chat.moved_to(next);
    chat.serves_all().await;
    chat.store(5, 10).await;
    chat.serves_all().await;
}

#[tokio::test]
async fn copies_of_five_nodes_in_turn_are_a_backup_of_a_running_cluster() {
    let dir = ROOKERY.scratch();
    let mut chat = Chat::start(Cluster::start(ROOKERY, 5).await).await;
    let saved = dir.path().join("saved");
    let mut command = ROOKERY.command();
    command.arg("archive").arg("--to").arg(&saved);
    let (alice, bob) = (chat.cluster.user("alice").await, chat.cluster.user("bob").await);
    let traffic = Traffic::start(&alice, &chat.cluster.urls(), &bob, &chat.cluster.urls());
    for name in chat.cluster.names() {
        traffic.goes_on(10).await;
        traffic.amid(chat.cluster.terminate(&name)).await;
        copy_directory(&chat.cluster.data(&name), &dir.path().join(&name)).unwrap();
        command.arg("--data").arg(dir.path().join(&name));
        chat.cluster.start_node(&name);
        chat.cluster.node_ready(&name).await;
    }
    traffic.finish().await;
    let (code, text) = run(command.arg("--incomplete"));
    assert_eq!(code, Some(0), "{text}");

    // One of five nodes lacks whole shards.
    let mut command = ROOKERY.command();
    command
        .args(["archive", "--incomplete", "--data", "a", "--to", "part"])
        .current_dir(dir.path());
    let (code, text) = run(&mut command);
    assert!(code == Some(1) && text.contains("--without-shards"), "{text}");
    let (code, text) = run(command.arg("--without-shards"));
    assert!(code == Some(0) && text.contains("all accounts and groups of the shards"), "{text}");

    let next = Cluster::prepared(ROOKERY, 1, "");
    let (code, text) = next.run(&["restore", "--from", saved.to_str().unwrap(), "--name", "a"]);
    assert_eq!(code, Some(0), "{text}");
    next.start_all();
    chat = chat.moved_to(next);
    chat.serves_all().await;
    // The copies for the sender must flow again between the two shards.
    let mut socket = Socket::login(&chat.cluster.first_url(), &alice.token, "tablet").await;
    socket.send(&bob.conv(), "after", "after the restore").await;
    loop {
        let sent = socket.event("sent").await;
        socket.ack(sent["n"].as_u64().unwrap()).await;
        if sent["d"]["cid"] == "after" {
            break;
        }
    }
}

#[tokio::test]
async fn an_archive_that_may_lack_messages_must_be_asked_for() {
    let dir = ROOKERY.scratch();
    let mut chat = Chat::start(Cluster::start(ROOKERY, 3).await).await;
    chat.cluster.kill9_all();
    let (saved, data) = (dir.path().join("saved"), chat.cluster.data("b"));
    let (code, text) = archive(&[&data], &saved);
    assert!(code == Some(1) && text.contains("may be missing"), "{text}");
    let (code, text) = archive(&[&data], &data.join("saved"));
    assert!(code == Some(2) && text.contains("is inside"), "{text}");
    let (code, text) = archive(&[ROOKERY.scratch().path()], &saved);
    assert!(code == Some(2) && text.contains("no data directory"), "{text}");
    // The other nodes can still start with their data.
    chat.recovers().await;
}
