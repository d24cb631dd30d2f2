//! Promise: an operator exports, offboards and deletes an account, and deletes no file of others.

use std::fs;

use bytes::Bytes;
use hyper::Method;
use serde_json::{Value, json};
use testkit::client::files::{File, ask, copies, download, upload};
use testkit::client::files::{serves_files, uploads};
use testkit::client::socket::Socket;
use testkit::client::web;
use testkit::cluster::commands::answers;
use testkit::cluster::commands::done;
use testkit::cluster::config_edit::edited;
use testkit::cluster::{Cluster, User, unique};
use testkit::deadline::eventually;

use crate::ROOKERY;

fn prepared(nodes: u16) -> Cluster {
    let cluster = Cluster::prepared(
        ROOKERY.with_product_timers(),
        nodes,
        "[admin]\naudit_log = 'audit.jsonl'",
    );
    fs::write(cluster.config_file(), edited(&cluster, "cluster.shards = 4")).unwrap();
    cluster
}

async fn started(cluster: Cluster) -> Cluster {
    cluster.start_all();
    cluster.ready().await;
    cluster
}

async fn call(cluster: &Cluster, user: &User, request: &str, body: Option<Value>) -> Value {
    let (method, path) = request.split_once(' ').unwrap();
    let url = format!("{}{path}", cluster.first_url());
    let answer =
        web::call(method.parse().unwrap(), &url, Some(&user.token), body.as_ref()).await.unwrap();
    assert!(answer.status < 300, "{request}: {answer:?}");
    answer.body
}

async fn set_picture(cluster: &Cluster, user: &User, id: &str) {
    let avatar = format!("media:{}", json!({"id": id}));
    call(cluster, user, "PATCH /v1/profile", Some(json!({"avatar": avatar}))).await;
}

#[track_caller]
fn ends(cluster: &Cluster, arguments: &[&str], code: i32, says: &str) {
    let (actual, text) = cluster.run(arguments);
    assert!(actual == Some(code) && text.contains(says), "{arguments:?}: {actual:?} {text}");
}

async fn is_audited(cluster: &Cluster, event: &str, subject: &str) {
    let path = cluster.config_file().with_file_name("audit.jsonl");
    let words = [event, subject, "operator", "ok"].map(|word| format!("\"{word}\""));
    eventually(&format!("the audit log should have {words:?}"), || async {
        let text = fs::read_to_string(&path).unwrap();
        text.lines().any(|line| words.iter().all(|word| line.contains(word))).then_some(())
    })
    .await;
}

#[tokio::test]
async fn an_offboarded_user_hands_over_the_groups_and_is_exported() {
    let cluster = started(prepared(1)).await;
    let (eve, old) = (cluster.user("eve").await, cluster.user("old").await);
    let (ann, joe) = (cluster.user("ann").await, cluster.user("joe").await);
    let mut groups = Vec::new();
    for (first, heir) in [(&ann, &joe), (&old, &ann)] {
        let body = json!({"title": "Team", "members": [first.name], "cid": unique("group")});
        let made = call(&cluster, &eve, "POST /v1/groups", Some(body)).await;
        let group = format!("/v1/groups/{}", made["group"].as_str().unwrap());
        let link = call(&cluster, &eve, &format!("POST {group}/link"), None).await;
        let secret = json!({"secret": link["secret"]});
        call(&cluster, heir, "POST /v1/groups/join", Some(secret.clone())).await;
        groups.push((group, heir, secret));
    }
    let mut phone = Socket::login(&cluster.first_url(), &eve.token, "phone").await;
    phone.send(&eve.conv(), "note", "my last note").await;
    let (id, file) = uploads(&cluster, &eve, &[1_000]).await.remove(0);
    done(&cluster, &["user", "lock", &old.name]).await;

    let offboard = |to| ["user", "offboard", &eve.name, "--groups-to", to, "--yes"];
    ends(&cluster, &["user", "offboard", &eve.name], 2, "--yes");
    ends(&cluster, &offboard(&old.name), 2, "--groups-to must be another account");
    ends(&cluster, &["user", "show", &eve.name], 0, "active");
    ends(&cluster, &offboard(&joe.name), 0, "left 2 groups; 2 group links ended");
    ends(&cluster, &offboard(&joe.name), 0, "0 devices removed; left 0 groups");
    assert_eq!(phone.expect_close().await, 4303);
    for (group, heir, secret) in groups {
        let info = call(&cluster, heir, &format!("GET {group}"), None).await;
        let roles: Vec<_> =
            info["members"].as_array().unwrap().iter().map(|it| &it["role"]).collect();
        assert_eq!(roles, ["member", "admin"], "{info}");
        let url = format!("{}/v1/groups/preview", cluster.first_url());
        assert_eq!(web::post(&url, &secret).await.unwrap().status, 404);
    }

    let dir = ROOKERY.scratch();
    let folder = dir.path().to_str().unwrap();
    let to = format!("{folder}/eve.jsonl");
    ends(&cluster, &["user", "export", "nobody", "--to", &to], 4, "no such user");
    assert_eq!(fs::read_dir(folder).unwrap().count(), 0);
    let export = ["user", "export", &eve.name, "--to", &to, "--files-to", folder];
    ends(&cluster, &export, 0, "1 uploaded file");
    ends(&cluster, &export, 2, "exists");
    let lines = fs::read_to_string(&to).unwrap();
    assert!(lines.contains("my last note") && lines.contains(&id), "{lines}");
    assert_eq!(fs::read(dir.path().join(id)).unwrap(), file.bytes);
    is_audited(&cluster, "offboard", &eve.name).await;
    is_audited(&cluster, "export", &eve.name).await;
}

#[tokio::test]
async fn a_deletion_takes_only_the_files_of_this_user_also_after_a_restore() {
    let cluster = started(prepared(1)).await;
    let node = cluster.media_url("a");
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let (cat, eve) = (cluster.user("cat").await, cluster.user("eve").await);
    let files = uploads(&cluster, &ann, &[100, 200, 70_000]).await;
    let [picture, own, shared] = &files[..] else { unreachable!() };
    upload(&node, &bob, &shared.1).await;
    call(&cluster, &bob, &format!("POST /v1/media/{}/keep", picture.0), None).await;
    let by_hash = format!("{node}/v1/media/{}", own.1.hex());
    assert_eq!(ask(Method::PUT, &by_hash, &bob, &[], Bytes::from(vec![0; 200])).await.status, 400);

    set_picture(&cluster, &eve, &own.0).await;
    ends(&cluster, &["user", "delete", &eve.name, "--files", "--yes"], 0, "0 other files");
    let (of_cat, _) = uploads(&cluster, &cat, &[100]).await.remove(0);
    set_picture(&cluster, &cat, &of_cat).await;
    call(&cluster, &cat, &format!("DELETE /v1/account?confirm={}", cat.name), None).await;
    set_picture(&cluster, &ann, &picture.0).await;
    ends(&cluster, &["user", "delete", &ann.name, "--yes"], 0, "1 file kept until expiry");
    assert!(copies(&cluster, &of_cat).is_empty() && copies(&cluster, &picture.0).is_empty());

    let (dir, restored) = (ROOKERY.scratch(), prepared(1));
    done(&cluster, &["backup", "--to", dir.path().to_str().unwrap()]).await;
    done(&restored, &["restore", dir.path().to_str().unwrap(), "--name", "a"]).await;
    let cluster = started(restored).await;
    let node = cluster.media_url("a");
    serves_files(&cluster, &bob, &files[1..]).await;
    ends(&cluster, &["user", "delete", &ann.name, "--files", "--yes"], 0, "1 other file deleted");
    let mut again = Vec::new();
    for (id, file) in [picture, own] {
        assert_eq!(download(&node, &bob, id).await.status, 404);
        again.push(upload(&node, &bob, file).await);
    }
    ends(&cluster, &["user", "delete", &ann.name, "--files", "--yes"], 0, "have no owner");
    for id in again.iter().chain([&shared.0]) {
        assert_eq!(download(&node, &bob, id).await.status, 200);
    }
    let blocked = upload(&node, &bob, &File::new(9)).await;
    done(&cluster, &["files", "block", &blocked, "--yes"]).await;
    ends(&cluster, &["user", "delete", &bob.name, "--files", "--yes"], 0, "3 other files deleted");
    is_audited(&cluster, "delete_files", &ann.name).await;
}

#[tokio::test]
async fn deletion_and_block_succeed_only_when_no_node_has_a_copy() {
    let cluster = started(prepared(3)).await;
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let (node, file) = (cluster.media_url("a"), File::new(1_000));
    let (own, bad) = (upload(&node, &ann, &file).await, upload(&node, &bob, &File::new(9)).await);
    ends(&cluster, &["files", "block", &bad], 2, "--yes");
    ends(&cluster, &["files", "block", "photo.jpg", "--yes"], 2, "file id");
    let is_on_b = copies(&cluster, &own).iter().any(|it| it.starts_with(cluster.data("b")));
    let absent = if is_on_b { "b" } else { "c" };
    cluster.kill9(absent);
    let delete = format!("user delete {} --files --yes", ann.name);
    let block = format!("files block {node}/v1/media/{bad} --yes");
    answers(&cluster, &delete, 1, "has not confirmed the deletion of 1 file").await;
    answers(&cluster, &block, 1, "a copy can remain").await;
    assert_eq!(download(&node, &bob, &own).await.status, 404);
    assert_eq!(download(&node, &bob, &bad).await.status, 410);

    cluster.start_node(absent);
    cluster.ready().await;
    answers(&cluster, &delete, 0, "1 other file deleted").await;
    answers(&cluster, &block, 0, "deleted on all nodes").await;
    assert!(copies(&cluster, &own).is_empty() && copies(&cluster, &bad).is_empty());
    is_audited(&cluster, "block_file", &bad).await;
    assert_eq!(upload(&node, &bob, &file).await, own);
    for name in cluster.names() {
        eventually("each node should serve the new upload", || async {
            (download(&cluster.media_url(&name), &bob, &own).await.status == 200).then_some(())
        })
        .await;
    }
    answers(&cluster, "status", 0, "1 file, 1 on 2 nodes").await;
}
