//! Promise: an uploaded file survives the loss of a node, and only clients that have it get its id.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use std::process::Command;

use bytes::Bytes;
use futures_util::future::join_all;
use hyper::Method;
use serde_json::json;
use testkit::client::files::{
    File, MIB, ask, copies, create, download, offset, patch, resume, stored_offset, upload,
};
use testkit::cluster::{Cluster, User};
use testkit::deadline::eventually;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

use crate::ROOKERY;

/// Waits until exactly these nodes have the right content.
async fn are_copied(cluster: &Cluster, id: &str, file: &File, count: usize) {
    eventually(&format!("{count} nodes should have file {id}"), || async {
        let right = |path: &&PathBuf| fs::read(path).is_ok_and(|bytes| bytes == file.bytes);
        let copies = copies(cluster, id);
        (copies.len() == count && copies.iter().filter(right).count() == count).then_some(())
    })
    .await;
}

/// Starts all nodes with a short time between two repairs.
async fn cluster_with_quick_repair() -> Cluster {
    cluster_with_repair(&[]).await
}

async fn cluster_with_repair(settings: &[&str]) -> Cluster {
    let cluster = Cluster::prepared(ROOKERY.with_product_timers(), 3, "");
    for node in cluster.names() {
        start(&cluster, &node, settings);
    }
    cluster.ready().await;
    cluster
}

fn start(cluster: &Cluster, node: &str, more: &[&str]) {
    let mut command = Command::new("env");
    command.arg("ROOKERY_FILES_REPAIR_MS=300").args(more).arg(ROOKERY.path);
    cluster.start_node_by(command, node);
}

#[tokio::test]
async fn an_upload_continues_through_another_node() {
    let cluster = Cluster::start(ROOKERY.with_product_timers(), 3).await;
    let (user, file) = (cluster.user("ann").await, File::new(20 * MIB));
    let [a, b, c] = ["a", "b", "c"].map(|node| cluster.media_url(node));
    let (path, _) = create(&a, &user, &file).await;
    // The node dies while it receives the second half.
    let first = patch(&format!("{a}{path}"), &user, 0, file.bytes.slice(..10 * MIB)).await;
    assert_eq!((first.status, offset(&first)), (204, 10 * MIB));
    let mut socket = TcpStream::connect(a.trim_start_matches("http://")).await.unwrap();
    let head = format!(
        "PATCH {path} HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer {}\r\nUpload-Offset: {}\r\n\
         Content-Type: application/offset+octet-stream\r\nContent-Length: {}\r\n\r\n",
        user.token,
        10 * MIB,
        10 * MIB
    );
    socket.write_all(head.as_bytes()).await.unwrap();
    socket.write_all(&file.bytes[10 * MIB..15 * MIB]).await.unwrap();
    cluster.kill9("a");
    let at = stored_offset(&format!("{b}{path}"), &user).await;
    assert!((10 * MIB..=15 * MIB).contains(&at), "{at}");
    let id = resume(&format!("{b}{path}"), &user, &file, at).await;
    assert_eq!(download(&c, &user, &id).await.bytes, file.bytes);
}

#[tokio::test]
async fn a_damaged_copy_is_not_served_and_is_replaced() {
    let cluster = cluster_with_quick_repair().await;
    let (user, file) = (cluster.user("ann").await, File::new(3 * MIB));
    let id = upload(&cluster.media_url("a"), &user, &file).await;
    are_copied(&cluster, &id, &file, 2).await;
    let damaged = copies(&cluster, &id).remove(0);
    let mut bytes = file.bytes.to_vec();
    bytes[2 * MIB + 7] ^= 1;
    fs::write(&damaged, bytes).unwrap();
    for node in cluster.names() {
        let answer = download(&cluster.media_url(&node), &user, &id).await;
        assert_eq!((answer.status, answer.bytes == file.bytes), (200, true), "node {node}");
    }
    are_copied(&cluster, &id, &file, 2).await;
}

#[tokio::test]
async fn an_emptied_disk_is_filled_again() {
    let cluster = cluster_with_quick_repair().await;
    let (user, file) = (cluster.user("ann").await, File::new(3 * MIB));
    let id = upload(&cluster.media_url("a"), &user, &file).await;
    let lost = copies(&cluster, &id).remove(0);
    let is_there = |node: &String| lost.starts_with(cluster.data(node));
    let node = cluster.names().into_iter().find(is_there).unwrap();
    cluster.kill9(&node);
    fs::remove_dir_all(cluster.data(&node).join("media")).unwrap();
    start(&cluster, &node, &[]);
    eventually("the node should have the file again", || async { lost.exists().then_some(()) })
        .await;
    are_copied(&cluster, &id, &file, 2).await;
}

#[tokio::test]
async fn a_clock_that_is_months_ahead_deletes_no_file() {
    let cluster = Cluster::prepared(ROOKERY, 3, "");
    let offset = cluster.data("a").with_file_name("clock");
    let clock = format!("ROOKERY_CLOCK_OFFSET_FILE={}", offset.display());
    for node in cluster.names() {
        start(&cluster, &node, &[&clock]);
    }
    cluster.ready().await;
    let (user, file) = (cluster.user("ann").await, File::new(MIB));
    let id = upload(&cluster.media_url("a"), &user, &file).await;
    are_copied(&cluster, &id, &file, 2).await;
    fs::write(&offset, (100 * 86_400_000_u64).to_string()).unwrap();
    // The file would have expired by this clock. A node that returns empty gets it nevertheless.
    let lost = copies(&cluster, &id).remove(0);
    let is_there = |node: &String| lost.starts_with(cluster.data(node));
    let node = cluster.names().into_iter().find(is_there).unwrap();
    cluster.kill9(&node);
    fs::remove_dir_all(cluster.data(&node).join("media")).unwrap();
    start(&cluster, &node, &[&clock]);
    are_copied(&cluster, &id, &file, 2).await;
}

#[tokio::test]
async fn the_status_shows_the_return_of_a_node_without_an_upload_or_a_repair() {
    let cluster = cluster_with_repair(&["ROOKERY_FILES_REPAIR_MS=600000"]).await;
    let alice = cluster.user("alice").await;
    let without = || async { cluster.view("a").await["files"]["without"].clone() };
    cluster.kill9("c");
    eventually("an upload should miss node c", || async {
        upload_at_last(&cluster.media_url("a"), &alice, &File::new(1_000)).await;
        (without().await == json!(["c"])).then_some(())
    })
    .await;
    cluster.start_node("c");
    eventually("node c should be back", || async { without().await[0].is_null().then_some(()) })
        .await;
}

#[tokio::test]
async fn a_lost_node_is_replaced_and_single_copies_are_reported() {
    // The node counts as lost after 10 seconds. Until then, its files have a single copy.
    let cluster = cluster_with_repair(&["ROOKERY_FILES_REPAIR_MS=2000"]).await;
    let (user, file) = (cluster.user("ann").await, File::new(3 * MIB));
    let id = upload(&cluster.media_url("a"), &user, &file).await;
    let lost = copies(&cluster, &id).remove(0);
    let is_there = |node: &&String| lost.starts_with(cluster.data(node));
    let names = cluster.names();
    let node = names.iter().find(is_there).unwrap();
    cluster.kill9(node);
    fs::remove_dir_all(cluster.data(node).join("media")).unwrap();
    let asked = cluster.others(node).remove(0);
    eventually("the single copy should be reported", || async {
        let view = cluster.view(&asked).await;
        let missing = view["missing"].to_string();
        (view["files"]["single_copies"] == 1 && missing.contains("has a single copy")).then_some(())
    })
    .await;
    are_copied(&cluster, &id, &file, 2).await;
    eventually("the report should end", || async {
        (cluster.view(&asked).await["files"]["single_copies"] == 0).then_some(())
    })
    .await;
}

/// Uploads a file like a client that repeats failed requests. Returns the id.
async fn upload_at_last(node: &str, user: &User, file: &File) -> String {
    let id = eventually("the upload should end", || async {
        let (length, metadata) = (file.bytes.len().to_string(), file.sealed());
        let headers = [("upload-length", &*length), ("upload-metadata", &*metadata)];
        let url = format!("{node}/v1/uploads");
        let mut answer = ask(Method::POST, &url, user, &headers, Bytes::new()).await;
        if answer.status == 201 && !answer.headers.contains_key("media-id") {
            let (path, from) = (answer.headers["location"].to_str().unwrap(), offset(&answer));
            let rest = file.bytes.slice(from..);
            answer = patch(&format!("{node}{path}"), user, from, rest).await;
        }
        answer.headers.get("media-id").map(|id| id.to_str().unwrap().to_owned())
    });
    id.await
}

#[tokio::test]
async fn a_node_that_fails_while_it_stores_a_file_costs_no_copy() {
    let cluster = cluster_with_quick_repair().await;
    let (user, node) = (cluster.user("ann").await, cluster.media_url("a"));
    for step in ["link_file", "rename_record", "delete_upload"] {
        cluster.kill9("b");
        let fault = format!("ROOKERY_FILES_FAULT={step}");
        start(&cluster, "b", &[&fault]);
        // The node can also fail before, while it repairs its files.
        let has_ended = cluster.ready_or_ended("b").await.is_some();
        let mut stored = Vec::new();
        // The node stores two of three files.
        for _ in 0..4 {
            let file = File::new(MIB);
            stored.push((upload_at_last(&node, &user, &file).await, file));
        }
        if !has_ended {
            cluster.kill9("b");
        }
        start(&cluster, "b", &[]);
        for (id, file) in stored {
            are_copied(&cluster, &id, &file, 2).await;
            assert_eq!(download(&node, &user, &id).await.bytes, file.bytes, "{step}");
        }
    }
}

#[tokio::test]
async fn the_hash_of_a_file_gives_neither_the_file_nor_its_id() {
    let cluster = Cluster::start(ROOKERY, 3).await;
    let (ann, eve) = (cluster.user("ann").await, cluster.user("eve").await);
    let (a, b) = (cluster.media_url("a"), cluster.media_url("b"));
    let file = File::new(MIB);
    let id = upload(&a, &ann, &file).await;
    let proof = MIB - (64 << 10);
    let (path, from) = create(&b, &eve, &file).await;
    assert_eq!(from, proof, "only the end is needed");
    let guess = patch(&format!("{b}{path}"), &eve, from, vec![0; 64 << 10].into()).await;
    assert_eq!((guess.status, &guess.body["code"]), (403, &"forbidden".into()), "{guess:?}");
    assert!(!guess.headers.contains_key("media-id"));
    let (path, _) = create(&b, &eve, &file).await;
    for (offset, length) in [(0, MIB), (proof + 1, (64 << 10) - 1), (MIB, 0)] {
        let answer = patch(&format!("{b}{path}"), &eve, offset, vec![0; length].into()).await;
        assert_eq!(answer.status, 409, "{offset}: {answer:?}");
    }
    let others = ask(Method::HEAD, &format!("{b}{path}"), &ann, &[], Bytes::new()).await;
    assert_eq!(others.status, 404, "an upload belongs to one user");
    let right = patch(&format!("{b}{path}"), &eve, proof, file.bytes.slice(proof..)).await;
    assert_eq!((right.status, &right.headers["media-id"]), (204, &id.parse().unwrap()));

    // The end of an unencrypted file can be guessed, so all of it is requested.
    let open = File::new(MIB);
    let url = |node: &str| format!("{node}/v1/media/{}", open.hex());
    let put = ask(Method::PUT, &url(&a), &ann, &[], open.bytes.clone()).await;
    assert_eq!(put.status, 201, "{put:?}");
    assert_eq!(create(&b, &eve, &open).await.1, 0);
    let again = ask(Method::PUT, &url(&b), &eve, &[], open.bytes.clone()).await;
    assert_eq!((again.status, &again.body["id"]), (200, &put.body["id"]), "{again:?}");
    let other = ask(Method::PUT, &url(&b), &eve, &[], File::new(MIB).bytes).await;
    assert_eq!((other.status, &other.body["code"]), (400, &"bad_request".into()), "{other:?}");
}

#[tokio::test]
async fn ten_uploads_of_one_file_leave_one_copy_on_each_storage_node() {
    let cluster = Cluster::start(ROOKERY, 3).await;
    // The disk threads have a low priority. On a busy machine, large files delay their answers.
    let file = File::new(MIB / 2);
    let uploads = (0..10).map(async |at: usize| {
        let names = cluster.names();
        let (user, node) = (cluster.user("ann").await, cluster.media_url(&names[at % 3]));
        let (path, mut from) = create(&node, &user, &file).await;
        // Another upload can end first, and then only the end of the file is needed.
        loop {
            let url = format!("{node}{path}");
            let answer = patch(&url, &user, from, file.bytes.slice(from..)).await;
            if let Some(id) = answer.headers.get("media-id") {
                return id.to_str().unwrap().to_owned();
            }
            assert_eq!(answer.status, 409, "{answer:?}");
            from = offset(&ask(Method::HEAD, &url, &user, &[], Bytes::new()).await);
        }
    });
    let ids: BTreeSet<String> = join_all(uploads).await.into_iter().collect();
    assert_eq!(ids.len(), 1);
    are_copied(&cluster, ids.first().unwrap(), &file, 2).await;
    for node in cluster.names() {
        let left = fs::read_dir(cluster.data(&node).join("media/in")).unwrap().count();
        assert_eq!(left, 0, "unfinished uploads on node {node}");
    }
}
