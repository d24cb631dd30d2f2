//! Promise: a nearly full disk refuses new messages and files, while everything else goes on.
//! Before that, it refuses the files of the largest accounts. One full disk of three refuses nothing.

use bytes::Bytes;
use hyper::Method;
use serde_json::{Value, json};
use testkit::client::files::{File, MIB, ask, download, upload};
use testkit::client::key_directory::publish;
use testkit::client::socket::Socket;
use testkit::client::web::{self, PASSWORD};
use testkit::cluster::commands::answers;
use testkit::cluster::config_edit::edited_copy;
use testkit::cluster::disks::SmallDisk;
use testkit::cluster::{Cluster, User, unique};
use testkit::deadline::eventually;

use crate::ROOKERY;

fn message(to: &User, kind: &str) -> Value {
    json!({"to": to.conv(), "cid": unique("c"), "kind": kind, "body": "hello"})
}

/// Waits until new notes of a user are refused because of this limit, or else accepted.
async fn notes_meet(limit: Option<&str>, cluster: &Cluster, user: &User) {
    let url = format!("{}/v1/messages", cluster.first_url());
    eventually(&format!("new messages should meet the limit {limit:?}"), || async {
        let note = message(user, "text");
        let answer = web::call(Method::POST, &url, Some(&user.token), Some(&note)).await.unwrap();
        limit.map_or(answer.status < 300, |limit| answer.body["limit"] == limit).then_some(())
    })
    .await;
}

#[tokio::test]
async fn a_nearly_full_disk_stops_only_new_messages_and_files() {
    let cluster = Cluster::prepared(ROOKERY, 1, "[media]\nfree_min_mib = 0");
    let Some(disk) = SmallDisk::mount(&cluster.data("a"), 256) else {
        testkit::skip("mounting a small file system needs root rights");
        return;
    };
    cluster.start_all();
    cluster.ready().await;
    let (ann, bob, node) = (cluster.user("ann").await, cluster.user("bob").await, cluster.url("a"));
    let mut sender = Socket::login(&node, &ann.token, "phone").await;
    let sent = sender.send(&bob.conv(), "before", "hello").await;
    let file = upload(&node, &ann, &File::new(100)).await;

    disk.leave(60 << 20).unwrap();
    notes_meet(Some("disk_space"), &cluster, &ann).await;
    assert_eq!(sender.send(&bob.conv(), "before", "hello").await["mid"], sent["mid"], "a retry");
    let waiting = message(&bob, "text");
    let refused = sender.request("send", waiting.clone()).await.unwrap_err();
    assert_eq!((&refused["limit"], &refused["retry"]), (&json!("disk_space"), &json!(true)));
    let uploads = format!("{node}/v1/uploads");
    let refused = ask(Method::POST, &uploads, &ann, &[("upload-length", "1")], Bytes::new()).await;
    assert_eq!((refused.status, &refused.body["limit"]), (503, &json!("disk_space")));

    let eve = cluster.user("eve").await;
    let mut greedy = Socket::login(&node, &eve.token, "phone").await;
    let mut large = message(&eve, ".state");
    large["body"] = "x".repeat((32 << 10) - 256 - ".state".len()).into();
    for number in 0..=64 {
        large["cid"] = unique("c").into();
        let limit = greedy.request("send", large.clone()).await.err().map(|it| it["limit"].clone());
        assert_eq!(limit, (number == 64).then(|| json!("disk_space")), "note {number}");
    }

    let login = json!({"user": bob.name, "password": PASSWORD});
    let login = web::post(&format!("{node}/v1/login"), &login).await.unwrap().body;
    let mut reader = Socket::login(&node, login["token"].as_str().unwrap(), "phone").await;
    let n = reader.event("message").await["n"].as_u64().unwrap();
    reader.ack(n).await;
    sender.receipt("delivered", 1).await;
    assert_eq!(download(&node, &bob, &file).await.status, 200);
    publish(&node, &bob, &["MQ=="]).await;
    reader.request("send", message(&bob, ".device")).await.unwrap();
    reader.request("send", message(&bob, ".delete")).await.unwrap();
    sender.request("erase", json!({"conv": bob.conv(), "mid": sent["mid"]})).await.unwrap();
    reader.event("erased").await;

    disk.free().unwrap();
    notes_meet(None, &cluster, &ann).await;
    assert_eq!(sender.request("send", waiting).await.unwrap()["seq"], 2);
    upload(&node, &ann, &File::new(100)).await;
}

#[tokio::test]
async fn one_full_disk_of_three_stops_messages_only_while_a_majority_needs_it() {
    let cluster = Cluster::start(ROOKERY, 3).await;
    let (ann, bob) = (cluster.user_led_by("ann", "c").await, cluster.user("bob").await);
    cluster.kill9("c");
    cluster.start_node_with("c", &edited_copy(&cluster, "storage.free_min_mib = 1073741824"));
    cluster.node_ready("c").await;
    answers(&cluster, "status", 1, "Erasure and expiry wait on that disk").await;
    answers(&cluster, "status --safe-to-stop a", 1, "free some disk space on node c").await;
    let mut socket = Socket::login(&cluster.url("c"), &ann.token, "phone").await;
    socket.send(&bob.conv(), "first", "beside a full disk").await;
    socket.leave().await;

    cluster.kill9("b");
    answers(&cluster, "status", 1, "its shards refuse new messages").await;
    notes_meet(Some("disk_space"), &cluster, &ann).await;
    let mut socket = Socket::login(&cluster.first_url(), &ann.token, "phone").await;
    let refused =
        socket.request("group.create", json!({"cid": "g", "title": "Club"})).await.unwrap_err();
    assert_eq!((&refused["code"], &refused["retry"]), (&json!("unavailable"), &json!(true)));
    let enter = async |path: &str, user: &str| {
        let body = json!({"user": user, "password": PASSWORD});
        web::post(&format!("{}/v1/{path}", cluster.first_url()), &body).await.unwrap()
    };
    eventually("all leaders should refuse new accounts", || async {
        (enter("register", &unique("new")).await.body["limit"] == "disk_space").then_some(())
    })
    .await;
    assert_eq!(enter("login", &ann.name).await.status, 200);

    cluster.start_node("b");
    answers(&cluster, "status", 1, "Erasure and expiry wait on that disk").await;
    notes_meet(None, &cluster, &ann).await;
    cluster.kill9("c");
    cluster.start_node("c");
    answers(&cluster, "status", 0, "").await;
    cluster.kill9("a");
    let mut reader = Socket::login(&cluster.url("c"), &bob.token, "phone").await;
    assert_eq!(reader.event("message").await["d"]["body"], "beside a full disk");
}

#[tokio::test]
async fn a_filling_disk_refuses_the_files_of_the_largest_accounts_first() {
    let cluster = Cluster::prepared(ROOKERY, 1, "[media]\nfree_min_mib = 128");
    let Some(disk) = SmallDisk::mount(&cluster.data("a"), 256) else {
        testkit::skip("mounting a small file system needs root rights");
        return;
    };
    cluster.start_all();
    cluster.ready().await;
    let (node, mut stored) = (cluster.url("a"), Vec::new());
    disk.leave((128 + 36) << 20).unwrap();
    let put = async |user: &User, file: &File| {
        let url = format!("{node}/v1/media/{}", file.hex());
        ask(Method::PUT, &url, user, &[], file.bytes.clone()).await
    };
    for _ in 0..2 {
        let (large, mut ids) = (cluster.user("large").await, Vec::new());
        let refused = loop {
            let answer = put(&large, &File::new(MIB)).await;
            match answer.body["id"].as_str() {
                Some(id) => ids.push(id.to_owned()),
                None => break answer,
            }
        };
        assert_eq!((refused.status, &refused.body["limit"]), (413, &json!("stored_files")));
        stored.push((large, ids));
    }
    assert!(stored[0].1.len() > stored[1].1.len() && !stored[1].1.is_empty());
    let small = cluster.user("small").await;
    upload(&node, &small, &File::new(100_000)).await;
    upload(&node, &small, &File::new(100_000)).await;
    let (large, ids) = &stored[0];
    assert_eq!(put(large, &File::new(100)).await.status, 413);
    assert_eq!(download(&node, &small, &ids[0]).await.bytes.len(), MIB);
}
