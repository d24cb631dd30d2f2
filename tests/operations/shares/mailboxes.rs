//! Shares of mailboxes: the storage of an account, the room of strangers, and groups.

use futures_util::future::join_all;
use hyper::Method;
use serde_json::{Value, json};
use testkit::client::socket::Socket;
use testkit::client::web::{self, Answer};
use testkit::cluster::config_edit::edited_copy;
use testkit::cluster::{Cluster, User, unique};

use super::kit::Scene;
use crate::ROOKERY;

/// Size of a body with which each copy of a message counts as 32 KiB.
const LARGE: usize = (32 << 10) - 256 - ".x".len();

fn silent(to: &str, bytes: usize) -> Value {
    json!({"to": to, "cid": unique("m"), "kind": ".x", "body": "x".repeat(bytes)})
}

async fn post(url: &str, user: &User, path: &str, body: &Value) -> Answer {
    let url = format!("{url}/v1/{path}");
    web::call(Method::POST, &url, Some(&user.token), Some(body)).await.unwrap()
}

async fn login(scene: &Scene, user: &User) -> Socket {
    Socket::login(&scene.cluster.first_url(), &user.token, "phone").await
}

fn new_group(members: &[&User]) -> Value {
    let members: Vec<_> = members.iter().map(|user| &user.name).collect();
    json!({"title": "Club", "members": members, "cid": unique("group")})
}

/// Creates a group, and returns its conversation.
async fn create_group(socket: &mut Socket, members: &[&User]) -> String {
    let made = socket.request("group.create", new_group(members)).await.unwrap();
    format!("g:{}", made["group"].as_str().unwrap())
}

/// Sends silent messages, 16 at once, until `limit` refuses one. Returns the number of stored ones.
async fn flood(socket: &mut Socket, to: &str, bytes: usize, limit: &str) -> usize {
    let (mut stored, mut is_reached, mut messages) = (0, false, Vec::new());
    while !is_reached {
        messages.resize_with(16, || silent(to, bytes));
        let mut asked = Vec::new();
        for message in std::mem::take(&mut messages) {
            asked.push((socket.ask("send", message.clone()).await.unwrap(), message));
        }
        for (id, message) in asked {
            match socket.reply(&id).await {
                Ok(_) => stored += 1,
                Err(err) if err["code"] == "mailbox_full" => {
                    assert_eq!(err["limit"], limit, "{err}");
                    is_reached = true;
                }
                // A message that has waited long for its reservation gets `unavailable`.
                Err(err) if err["retry"] == true => messages.push(message),
                Err(err) => panic!("{err}"),
            }
        }
    }
    stored
}

/// Like `flood`, over HTTP and with one large message at a time.
async fn flood_by_http(url: &str, from: &User, to: &str) -> usize {
    let (mut stored, mut message) = (0, silent(to, LARGE));
    loop {
        let answer = post(url, from, "messages", &message).await;
        if answer.status < 300 {
            (stored, message) = (stored + 1, silent(to, LARGE));
        } else if answer.body["limit"] == "stored_bytes" {
            return stored;
        } else {
            assert_eq!(answer.body["retry"], true, "{answer:?}");
        }
    }
}

#[tokio::test]
async fn storage_is_limited_over_all_nodes_devices_and_recipients() {
    let scene = Scene::start(3, "[mailbox]\nstored_max_mib = 8").await;
    let (greedy, urls) = (&scene.greedy, scene.cluster.urls());
    let mut socket = login(&scene, greedy).await;
    let group = create_group(&mut socket, &[&scene.ann, &scene.bob]).await;
    let first = silent(&scene.ann.conv(), 0);
    let mid = socket.request("send", first.clone()).await.unwrap()["mid"].clone();
    let targets = [(greedy.conv(), 2), (scene.ann.conv(), 2), (group.clone(), 4)];
    let by_socket = urls.iter().zip(&targets).map(async |(url, (to, copies))| {
        let mut socket = Socket::login(url, &greedy.token, &unique("d")).await;
        copies * flood(&mut socket, to, LARGE, "stored_bytes").await
    });
    let bob = scene.bob.conv();
    let work = async { tokio::join!(join_all(by_socket), flood_by_http(&urls[1], greedy, &bob)) };
    let (by_socket, by_http) = scene.beside_ordinary_users(work).await;
    let copies = by_socket.iter().sum::<usize>() + 2 * by_http;
    assert!((224..=256).contains(&copies), "8 MiB have room for 256 copies, not {copies}");
    assert!(scene.refusals("stored_bytes").await >= 4);

    scene.cluster.kill9_all();
    scene.cluster.start_all();
    scene.cluster.ready().await;
    let mut socket = login(&scene, greedy).await;
    assert_eq!(flood(&mut socket, &bob, 0, "stored_bytes").await, 0, "a restart frees nothing");
    assert_eq!(socket.refused("group.create", new_group(&[])).await, "too_large");
    assert_eq!(
        post(&urls[0], greedy, "groups", &new_group(&[])).await.body["limit"],
        "stored_bytes"
    );
    assert_eq!(socket.request("send", first.clone()).await.unwrap()["dup"], true);
    assert_eq!(post(&urls[2], greedy, "messages", &first).await.body["mid"], mid);
    socket.request("erase", json!({"conv": scene.ann.conv(), "mid": mid})).await.unwrap();
    socket.request("group.leave", json!({"group": &group[2..]})).await.unwrap();
    login(&scene, &scene.ann).await.send(&greedy.conv(), "c1", "you can still receive").await;
}

#[tokio::test]
async fn a_full_account_can_delete_messages_and_remove_members() {
    let Scene { cluster, greedy, ann, bob, .. } =
        &Scene::start(1, "[mailbox]\nstored_max_mib = 4").await;
    let url = cluster.first_url();
    let mut socket = Socket::login(&url, &greedy.token, "phone").await;
    let group = create_group(&mut socket, &[ann]).await;
    flood_by_http(&url, greedy, &bob.conv()).await;
    socket.request("send", silent(&greedy.conv(), 100)).await.unwrap();
    let change = json!({"group": &group[2..], "users": [ann.name]});
    socket.request("group.remove", change.clone()).await.unwrap();
    assert_eq!(socket.refused("group.add", change).await, "too_large");
}

#[tokio::test]
async fn strangers_leave_half_of_a_mailbox_to_contacts() {
    let scene = Scene::start(1, "[mailbox]\nbytes_max_mib = 1\nentries_max = 160").await;
    let absent = scene.cluster.user("absent").await;
    let mut socket = login(&scene, &absent).await;
    socket.send(&scene.ann.conv(), "c1", "good night").await;
    socket.event("sent").await;
    socket.leave().await;
    let to = absent.conv();
    let work = async {
        let mut greedy = login(&scene, &scene.greedy).await;
        assert_eq!(flood(&mut greedy, &to, LARGE, "stranger_share").await, 4);
        let group = create_group(&mut greedy, &[&absent]).await;
        for _ in 0..33 {
            greedy.request("send", silent(&group, LARGE)).await.unwrap();
        }
        for room in [20, 20, 20, 16, 0] {
            let mut socket = login(&scene, &scene.cluster.user_without_account("stranger")).await;
            assert_eq!(flood(&mut socket, &to, 1, "stranger_share").await, room);
        }
    };
    scene.beside_ordinary_users(work).await;
    assert!(scene.refusals("stranger_share").await >= 6);
    assert_eq!(flood(&mut login(&scene, &scene.ann).await, &to, 1, "mailbox").await, 80);
}

#[tokio::test]
async fn groups_are_limited_for_each_account() {
    let scene = Scene::start(1, "[mailbox]\ngroups_max = 8").await;
    let mut ann = login(&scene, &scene.ann).await;
    let work = async {
        let mut greedy = login(&scene, &scene.greedy).await;
        let first = new_group(&[&scene.ann]);
        greedy.request("group.create", first.clone()).await.unwrap();
        tokio::join!(ann.event("group"), greedy.event("group"));
        let refused = greedy.request("group.create", new_group(&[&scene.ann])).await.unwrap_err();
        assert_eq!(refused["limit"], "memberships", "{refused}");
        for _ in 1..8 {
            create_group(&mut greedy, &[]).await;
            greedy.event("group").await;
        }
        let refused = greedy.request("group.create", new_group(&[])).await.unwrap_err();
        assert_eq!((&refused["limit"], &refused["retry"]), (&json!("groups"), &json!(false)));
        greedy.request("group.create", first).await.expect("a retry needs no share");
    };
    scene.beside_ordinary_users(work).await;
    let group = create_group(&mut login(&scene, &scene.bob).await, &[&scene.ann]).await;
    let url = scene.cluster.first_url();
    let link = post(&url, &scene.bob, &format!("groups/{}/link", &group[2..]), &json!({})).await;
    let secret = json!({"secret": link.body["secret"]});
    assert_eq!(post(&url, &scene.greedy, "groups/join", &secret).await.body["limit"], "groups");
    let refused = post(&url, &scene.greedy, "groups", &new_group(&[&scene.ann])).await;
    assert_eq!(refused.body["limit"], "memberships");
    assert_eq!((scene.refusals("groups").await, scene.refusals("memberships").await), (2, 2));
}

#[tokio::test]
async fn data_above_a_new_limit_stays_whole() {
    const EACH: usize = 34;
    let cluster = Cluster::prepared(ROOKERY, 1, "");
    let start = async |settings| {
        cluster.spawn_node(ROOKERY.command(), "a", &edited_copy(&cluster, settings));
        cluster.ready().await;
    };
    start("").await;
    let (url, ann, bob) =
        (cluster.first_url(), cluster.user("ann").await, cluster.user("bob").await);
    let messages: Vec<Value> = (0..2 * EACH).map(|_| silent(&bob.conv(), LARGE)).collect();
    let store = async |messages: &[Value]| {
        let mut socket = Socket::login(&url, &ann.token, "phone").await;
        let mut ids = Vec::new();
        for message in messages {
            ids.push(socket.request("send", message.clone()).await.unwrap()["mid"].clone());
        }
        ids
    };
    let ids = store(&messages).await;
    cluster.terminate("a").await;

    start("mailbox = { entries_max = 16, bytes_max_mib = 1, stored_max_mib = 1 }").await;
    assert_eq!(flood_by_http(&url, &ann, &bob.conv()).await, 0);
    assert_eq!(store(&messages[EACH - 1..=EACH]).await, ids[EACH - 1..=EACH], "retries succeed");
    let mut socket = Socket::login(&url, &bob.token, "phone").await;
    for (message, mid) in messages.iter().zip(&ids) {
        let event = socket.event("message").await;
        assert_eq!((&event["d"]["mid"], &event["d"]["body"]), (mid, &message["body"]));
        socket.ack(event["n"].as_u64().unwrap()).await;
    }
}
